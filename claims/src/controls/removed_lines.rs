//! The lines of synchronisation that a fix has removed or changed, and their return.

use std::cell::OnceCell;
use std::collections::BTreeSet;

use interlock_source::{Function, NodeKind, Span, Workspace};

use super::new_names::{Tokens, is_field_of};
use crate::base::callee::bare_name;
use crate::base::traversal::callees;
use crate::base::words::words;
use crate::events::{Role, Trace, statement_of};
use crate::manifest::diff::{is_code, key};
use crate::manifest::{AlikeLines, RemovedLine, Watch};

/// The number of lines up to which a wrapped statement counts as one.
const N_WRAPPED_MAX: u32 = 6;
/// The length below which a line of one word, such as `.await`, could be any.
const N_CHARS_MIN: usize = 10;

/// Returns the lines that only the `old` version of a function has, each with the span of its event.
pub(crate) fn removed_lines(
    (before, after): (&Workspace, &Workspace),
    (old, new): (&Function, &Function),
    touched: &[Span],
) -> Vec<(RemovedLine, Span)> {
    let [old_text, new_text] = [before.text(old.span), after.text(new.span)];
    let [old_code, new_code] = [old_text, new_text].map(key);
    let added = Vec::from_iter(
        new_text
            .lines()
            .map(str::trim)
            .filter(|line| is_code(line) && n_copies(&new_code, line) > n_copies(&old_code, line)),
    );
    let n_in_file = |workspace: &Workspace, function: &Function, line: &str| {
        n_copies_in_file(workspace, &workspace.file(function.span.file).path, line)
    };

    let called = callees(after, std::iter::once(new.path.as_str()));
    let trees = before.trees();
    let trace = Trace::of(&trees, old);
    let own = || trace.events().filter(|event| event.depth() == 0);
    let edited =
        own().filter(|it| it.strength() >= Role::Release && touched.contains(&it.node().span()));
    let edited = edited.map(|event| (event.node().span(), statement_of(event.node())));
    // The condition of a wait or a signal decides as much as that does.
    let around = own()
        .filter(|it| it.strength() >= Role::Wait)
        .flat_map(|it| it.node().enclosing());
    let choices = around.filter(|it| matches!(it.kind(), NodeKind::If | NodeKind::While));
    let conditions = choices
        .filter_map(|it| it.child(0))
        .map(|it| (it.span(), it));

    let mut removed = Vec::<(RemovedLine, Span)>::new();
    for (span, statement) in edited.chain(conditions) {
        let parts = || {
            statement
                .descendants()
                .chain([statement])
                .map(|node| node.span())
                .filter(|it| it.file == old.span.file && old.span.range.contains(it.range))
        };
        let first = parts().map(|it| it.range.start.line).min();
        let Some((first, last)) = first.zip(parts().map(|it| it.range.end.line).max()) else {
            continue;
        };
        let numbers = if last - first < N_WRAPPED_MAX {
            first..=last
        } else {
            span.range.start.line..=span.range.start.line
        };
        let lines = (old.span.range.start.line..).zip(old_text.lines());
        let lines = lines.filter(|(number, line)| numbers.contains(number) && is_code(line));
        let code = Vec::from_iter(lines.map(|(_, line)| line.trim())).join("\n");

        let replacement = most_similar(&added, &code);
        let line = RemovedLine {
            replacement: replacement.map(str::to_owned),
            n_replacements: replacement.map_or(1, |line| n_copies(&new_code, line)),
            n_kept: n_copies(&new_code, &code),
            n_in_file: n_in_file(after, new, &code),
            also_in: (after.functions().iter())
                .filter(|it| !it.is_test && *it != new)
                .filter(|it| {
                    it.span.file == new.span.file
                        || called.contains(&it.path)
                        || owner(&it.path) == owner(&new.path)
                })
                .filter(|it| n_copies(&key(after.text(it.span)), &code) > 0)
                .map(|it| bare_name(&it.path).to_owned())
                .collect(),
            alike: alike_lines((before, old), (after, new), &code, replacement),
            is_claimed: false,
            code,
        };
        // A line that has moved to a helper may be inlined again.
        if (key(&line.code).len() >= N_CHARS_MIN || words(&line.code).count() > 1)
            && line.n_kept < n_copies(&old_code, &line.code)
            && line.n_in_file < n_in_file(before, old, &line.code)
        {
            removed.push((line, span));
        }
    }
    removed
}

/// Counts the lines that are alike to a removed one, if it can be told from the fixed code under any names.
fn alike_lines(
    (before, old): (&Workspace, &Function),
    (after, new): (&Workspace, &Function),
    code: &str,
    replacement: Option<&str>,
) -> Option<AlikeLines> {
    let versions = [before.text(old.span), after.text(new.span)].map(Tokens::of);
    let counts = |line: &str| {
        let line = Tokens::of(line);
        versions
            .each_ref()
            .map(|version| version.count_alike(&line))
    };
    let [n_old, n_kept] = counts(code);
    let replacements = replacement
        .map(counts)
        .filter(|[n_old, n_new]| n_old < n_new);
    let (file, line) = (
        shipped_code(after, &after.file(new.span.file).path),
        Tokens::of(code),
    );
    let is_swapped = replacement.is_some_and(|new| Tokens::of(new).swaps_field_of(&line));
    ((n_kept < n_old || is_swapped) && line.has_objects_in(&versions[1], &file)).then(|| {
        AlikeLines {
            n_kept,
            n_in_file: file.count_alike(&line),
            n_replacements: replacements.map_or(0, |[_, n_new]| n_new),
        }
    })
}

/// Returns the functions outside tests in a file.
fn shipped_code(workspace: &Workspace, file: &str) -> Tokens {
    let functions = workspace.functions().iter();
    let own = functions.filter(|it| !it.is_test && workspace.file(it.span.file).path == file);
    Tokens::of(&Vec::from_iter(own.map(|function| workspace.text(function.span))).join("\n"))
}

impl Watch {
    /// Returns a removed line that is back in place of its replacement, and the function that has it.
    pub(crate) fn returned_line<'w>(
        &self,
        workspace: &'w Workspace,
    ) -> Option<(&RemovedLine, &'w Function)> {
        let named = self.functions(workspace);
        let mut lines = Vec::from_iter(&self.removed_lines);
        lines.sort_by_key(|line| line.is_claimed);
        lines.into_iter().find_map(|line| {
            let has_it = |function: &&Function| line.is_back_in(workspace, &[function]);
            let growth = OnceCell::new();
            let has_grown = || *growth.get_or_init(|| line.has_grown_in(workspace, &self.file));
            let function = match named[..] {
                [only] if self.lookalikes.is_empty() => Some(only)
                    .filter(has_it)
                    .or_else(|| self.helper_with(workspace, only, line)),
                // The function has been renamed or moved.
                [] => match self.successor(workspace, line) {
                    Some(successor) => Some(successor).filter(has_it),
                    None => self
                        .neighbours(workspace)
                        .filter(|it| !line.was_in(it) && has_grown())
                        .find(has_it)
                        .or_else(|| self.helper_of_renamed(workspace, line))
                        .or_else(|| self.method_with(workspace, line)),
                },
                _ => named.iter().copied().filter(|_| has_grown()).find(has_it),
            };
            let is_harmful = |it: &&Function| !self.is_cured_otherwise(workspace, it, &line.code);
            Some((line, function.filter(is_harmful)?))
        })
    }

    /// Returns the function, of any name and file, that has a line or its replacement among most of the lines that
    /// were around it.
    fn successor<'w>(&self, workspace: &'w Workspace, line: &RemovedLine) -> Option<&'w Function> {
        let is_context = |known: &&str| {
            words(known).count() > 1 && line.replacement.as_deref() != Some(known.trim())
        };
        let context = Vec::from_iter(self.diff.as_ref()?.expected_lines().filter(is_context));
        // A function that always had the line may share a neighbouring one by chance.
        let n_needed = if line.n_in_file == 0 {
            1
        } else {
            context.len().div_ceil(2).max(1)
        };
        let others = workspace
            .functions()
            .iter()
            .filter(|it| !it.is_test && !self.is_lookalike(it) && !line.was_in(it));
        let ranked = others.filter_map(|function| {
            let text = workspace.text(function.span);
            let n_present = context
                .iter()
                .filter(|known| text.contains(known.trim()))
                .count();
            let has = |code: &str| n_present >= n_needed && n_copies(&key(text), code) > 0;
            let is_fixed = line.replacement.as_deref().is_some_and(has);
            (is_fixed || has(&line.code)).then_some(((n_present, is_fixed), function))
        });
        ranked
            .max_by_key(|(rank, _)| *rank)
            .map(|(_, function)| function)
    }

    /// Returns a method of the watched function's type, in any file, that has a line whose replacement none has.
    fn method_with<'w>(
        &self,
        workspace: &'w Workspace,
        line: &RemovedLine,
    ) -> Option<&'w Function> {
        let own = owner(&self.function).filter(|name| name.starts_with(char::is_uppercase))?;
        let methods = workspace
            .functions()
            .iter()
            .filter(|it| !it.is_test && owner(&it.path) == Some(own));
        let mut methods = methods.filter(|it| !line.was_in(it));
        let replacement = line.replacement.as_deref()?;
        if methods
            .clone()
            .any(|it| n_copies(&key(workspace.text(it.span)), replacement) > 0)
        {
            return None;
        }
        methods.find(|it| n_copies(&key(workspace.text(it.span)), &line.code) > line.n_kept)
    }

    /// Returns a helper that has a line, if its replacement has left the file, and the caller is none that always had it.
    fn helper_of_renamed<'w>(
        &self,
        workspace: &'w Workspace,
        line: &RemovedLine,
    ) -> Option<&'w Function> {
        let replacement = Tokens::of(line.replacement.as_deref()?);
        if shipped_code(workspace, &self.file).count_alike(&replacement) > 0 {
            return None;
        }
        let mut callers = self.neighbours(workspace).filter(|it| !line.was_in(it));
        callers.find_map(|caller| self.helper_with(workspace, caller, line))
    }

    /// Returns a function to which `caller` leaves a line, in place of its replacement.
    fn helper_with<'w>(
        &self,
        workspace: &'w Workspace,
        caller: &Function,
        line: &RemovedLine,
    ) -> Option<&'w Function> {
        let called = callees(workspace, std::iter::once(caller.path.as_str()));
        workspace.functions().iter().find(|helper| {
            helper.path != caller.path
                && !helper.is_test
                && !line.was_in(helper)
                && called.contains(&helper.path)
                // Another type may have a field of the same name.
                && (owner(&helper.path) == owner(&caller.path) || words(&line.code).all(|word| word != "self"))
                && line.is_back_in(workspace, &[caller, helper])
        })
    }
}

impl RemovedLine {
    fn was_in(&self, function: &Function) -> bool {
        self.also_in
            .iter()
            .any(|name| name == bare_name(&function.path))
    }

    /// Returns `true` if a function and its helpers have the line more often than the fix left it, and its replacement less often.
    fn is_back_in(&self, workspace: &Workspace, functions: &[&Function]) -> bool {
        let text = Vec::from_iter(functions.iter().map(|it| workspace.text(it.span))).join("\n");
        let code = key(&text);
        let is_back_as_written = n_copies(&code, &self.code) > self.n_kept
            && (self.replacement.iter()).all(|new| n_copies(&code, new) < self.n_replacements);
        let Some(alike) = self.alike else {
            return is_back_as_written;
        };

        let (tokens, line) = (Tokens::of(&text), Tokens::of(&self.code));
        let replacement = self.replacement.as_deref().map(Tokens::of);
        let has_renamed = |part: &Tokens| {
            tokens.has_renamed(part, &|name| is_field_of(workspace, functions[0], name))
        };
        if let Some(new) = replacement.as_ref().filter(|new| new.swaps_field_of(&line)) {
            return is_back_as_written
                || (self.n_kept == 0 && has_renamed(&line) && !has_renamed(new));
        }

        let has_more = tokens.count_alike(&line) > alike.n_kept;
        if is_back_as_written {
            // The replacement itself may have taken the old line's names.
            return has_more || replacement.is_none_or(|new| new.count_alike(&line) == 0);
        }
        let lacks_replacement = match replacement {
            Some(new) if alike.n_replacements > 0 => {
                tokens.count_alike(&new) < alike.n_replacements
            }
            _ => self.n_kept == 0,
        };
        has_more && lacks_replacement && has_renamed(&line)
    }

    /// Returns `true` if a file has the line more often than the fix left it. A renamed one must have names that are gone from
    /// all of the file, which must lack the replacement under any such names.
    fn has_grown_in(&self, workspace: &Workspace, file: &str) -> bool {
        n_copies_in_file(workspace, file, &self.code) > self.n_in_file
            || self.alike.is_some_and(|alike| {
                let file = shipped_code(workspace, file);
                let has = |line: &str| file.has_renamed(&Tokens::of(line), &|_| false);
                file.count_alike(&Tokens::of(&self.code)) > alike.n_in_file
                    && has(&self.code)
                    && !self.replacement.as_deref().is_some_and(has)
            })
    }
}

/// Returns the type or module of the function with this path.
fn owner(path: &str) -> Option<&str> {
    path.rsplit("::").nth(1)
}

/// Returns the line that shares the most words with `old`, if any shares one.
fn most_similar<'t>(lines: &[&'t str], old: &str) -> Option<&'t str> {
    let old =
        BTreeSet::from_iter(words(old).filter(|word| !matches!(*word, "self" | "let" | "mut")));
    let n_shared = |line: &&str| BTreeSet::from_iter(words(line)).intersection(&old).count();
    lines
        .iter()
        .copied()
        .filter(|line| n_shared(line) > 0)
        .max_by_key(n_shared)
}

fn n_copies(code: &str, line: &str) -> usize {
    code.matches(&key(line)).count()
}

fn n_copies_in_file(workspace: &Workspace, file: &str, line: &str) -> usize {
    let functions = workspace.functions().iter();
    let own = functions.filter(|it| !it.is_test && workspace.file(it.span.file).path == file);
    // Most functions lack the line's longest word, which is quicker to tell.
    let word = words(line)
        .max_by_key(|word| word.len())
        .unwrap_or_default();
    let texts = own
        .map(|function| workspace.text(function.span))
        .filter(|text| text.contains(word));
    texts.map(|text| n_copies(&key(text), line)).sum()
}
