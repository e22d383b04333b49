//! The return of old code in which fields, variables or callees have other names by now.
//!
//! Code is *alike* if it differs only in names. A name may change only if it is no longer in use, and only into one
//! that the watch does not know, so that a neighbouring line about another object is not taken for the old one.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use interlock_source::{Function, Workspace};

use crate::base::words::{is_name, replace_words, tokens, words};
use crate::manifest::diff::key;
use crate::manifest::{RemovedLine, Watch};

/// The old name for each new one.
type OldNames = BTreeMap<String, String>;

/// A function of today, in which the code of a watch is looked for.
pub(super) struct Candidate<'w> {
    workspace: &'w Workspace,
    pub(super) function: &'w Function,
    /// The tokens of the function.
    code: Vec<String>,
    /// Those of its file, which few candidates need.
    file: OnceCell<Vec<String>>,
    /// The names in the old and the fixed code.
    known: BTreeSet<String>,
    /// `true` if the function has the name of the watched one.
    is_named: bool,
}

impl Watch {
    /// Returns the functions that may have this watch's code under new names, unless one has the fixed code.
    pub(super) fn candidates<'w>(&self, workspace: &'w Workspace) -> Vec<Candidate<'w>> {
        if self.diff.is_none() && self.removed_lines.is_empty() {
            return Vec::new();
        }
        let mut functions = self.functions(workspace);
        let is_named = !functions.is_empty();
        if !is_named {
            functions.extend(self.neighbours(workspace));
        }
        functions.retain(|function| !self.is_lookalike(function));

        let hunks = Vec::from_iter(self.diff.iter().flat_map(|diff| diff.sides()));
        let removed = self.removed_lines.iter().map(|line| &line.code);
        let old_code = hunks.iter().map(|(_, old)| old).chain(removed);
        let names = old_code
            .flat_map(|code| words(code))
            .chain(self.fixed_names());
        let known = BTreeSet::from_iter(names.map(str::to_owned));
        let candidates = Vec::from_iter(functions.into_iter().map(|function| Candidate {
            workspace,
            function,
            code: split(workspace.text(function.span)),
            file: OnceCell::new(),
            known: known.clone(),
            is_named,
        }));

        let is_fixed = |candidate: &Candidate<'_>| {
            !hunks.is_empty() && hunks.iter().all(|(fixed, _)| candidate.resembles(fixed))
        };
        if candidates.iter().any(is_fixed) {
            return Vec::new();
        }
        candidates
    }

    /// Returns the text of a candidate in the old names, if its lines are alike to all old ones with their context.
    pub(super) fn old_hunks_in(&self, candidate: &Candidate<'_>) -> Option<String> {
        let mut old_names = OldNames::new();
        for (_, old) in self.diff.as_ref()?.sides() {
            old_names.extend(candidate.renamings(&old).next()?);
        }
        (!old_names.is_empty()).then(|| candidate.text_with(&old_names))
    }

    /// Returns a removed line to which one of the candidate's is alike, while none is to its replacement.
    pub(super) fn old_line_in(&self, candidate: &Candidate<'_>) -> Option<&RemovedLine> {
        let fixed = BTreeSet::from_iter(self.fixed_names());
        let is_back = |line: &RemovedLine, old_names: &OldNames| {
            let text = candidate.text_with(old_names);
            // Any other name may have gone with the fix.
            let has_lasted = |name: &String| fixed.contains(name.as_str()) || binds(line, name);
            let is_confirmed = |name: &String| {
                let mut context = self.diff.iter().flat_map(|diff| diff.expected_lines());
                binds(line, name)
                    || line.replacement.is_some()
                    || context.any(|it| {
                        words(it).any(|word| word == name) && key(&text).contains(&key(it))
                    })
            };
            !old_names.is_empty()
                && old_names
                    .values()
                    .all(|name| has_lasted(name) && is_confirmed(name))
                && line.is_back_in(&text)
        };

        let lines = self.removed_lines.iter().filter(|_| candidate.is_named);
        lines
            .filter(|line| !line.replacement.iter().any(|new| candidate.resembles(new)))
            .find(|line| {
                candidate
                    .renamings(&line.code)
                    .any(|old_names| is_back(line, &old_names))
            })
    }

    fn fixed_names(&self) -> impl Iterator<Item = &str> {
        let context = self.diff.iter().flat_map(|diff| diff.expected_lines());
        let replacements = self
            .removed_lines
            .iter()
            .filter_map(|line| line.replacement.as_deref());
        context.chain(replacements).flat_map(words)
    }
}

impl Candidate<'_> {
    /// Returns the renamings by which a part of the function becomes `code`.
    fn renamings(&self, code: &str) -> impl Iterator<Item = OldNames> {
        let wanted = split(code);
        let parts = self.code.windows(wanted.len().max(1));
        parts.filter_map(move |part| {
            let changes = || {
                wanted
                    .iter()
                    .zip(part)
                    .enumerate()
                    .filter(|(_, (old, new))| old != new)
            };
            if !changes().all(|(_, (old, new))| self.is_new(old, new)) {
                return None;
            }
            let mut old_names = OldNames::new();
            for (idx, (old, new)) in changes() {
                if !self.is_rename(&wanted, idx, new)
                    || old_names.entry(new.clone()).or_insert(old.clone()) != old
                {
                    return None;
                }
            }
            let is_one_to_one = BTreeSet::from_iter(old_names.values()).len() == old_names.len();
            is_one_to_one.then_some(old_names)
        })
    }

    /// Returns `true` if a part of the function is `code`, with any new names in the place of those that it lacks.
    fn resembles(&self, code: &str) -> bool {
        let wanted = split(code);
        let fits = |(old, new): (&String, &String)| {
            old == new || (self.is_new(old, new) && !self.code.contains(old))
        };
        let mut parts = self.code.windows(wanted.len().max(1));
        parts.any(|part| wanted.iter().zip(part).all(fits))
    }

    /// Returns `true` if `new` can be today's name for the token at `idx` of the `old` code.
    fn is_rename(&self, old: &[String], idx: usize, new: &str) -> bool {
        let name = &old[idx];
        if is_call(old, idx) {
            // Another method of a library does something else.
            !self.code.contains(name) && !self.workspace.find_functions(new).is_empty()
        } else if is_field(old, idx) {
            let file = self.file();
            !(0..file.len()).any(|at| file[at] == *name && is_field(file, at))
        } else if self.is_named && !name.starts_with(char::is_uppercase) {
            !self.code.contains(name)
        } else {
            !self.file().contains(name)
        }
    }

    fn file(&self) -> &[String] {
        self.file
            .get_or_init(|| split(self.workspace.file(self.function.span.file).text()))
    }

    fn is_new(&self, old: &str, new: &str) -> bool {
        is_name(old) && is_name(new) && !self.known.contains(new)
    }

    fn text_with(&self, old_names: &OldNames) -> String {
        replace_words(self.workspace.text(self.function.span), |word| {
            old_names.get(word).cloned()
        })
    }
}

/// Returns the tokens of `code`, without the commas that a formatter adds and removes.
fn split(code: &str) -> Vec<String> {
    let all = tokens(code);
    all.split(' ')
        .filter(|token| *token != ",")
        .map(str::to_owned)
        .collect()
}

fn is_call(code: &[String], idx: usize) -> bool {
    code.get(idx + 1)
        .is_some_and(|next| next == "(" || next == "!")
}

fn is_field(code: &[String], idx: usize) -> bool {
    idx > 0 && code[idx - 1] == "." && !is_call(code, idx)
}

/// Returns `true` if a line is a `let` whose pattern has `name`.
fn binds(line: &RemovedLine, name: &str) -> bool {
    let pattern = line
        .code
        .strip_prefix("let ")
        .and_then(|rest| rest.split('=').next());
    pattern.is_some_and(|pattern| words(pattern).any(|word| word == name))
}
