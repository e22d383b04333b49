//! Computes the text of each function after a control has edited it to put a bug back.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use interlock_source::{Edit, EditError, Function, Name, Span, Workspace};

use crate::base::analysis::Analysis;
use crate::base::callee::bare_name;
use crate::base::place::changed_lines;
use crate::base::traversal::callees;
use crate::base::words::tokens;
use crate::manifest::subject::{counted, no_function};
use crate::upkeep::suggestions::{for_pattern, renamed_in, with_text};
use crate::{AppliedEdit, Change, Control, ControlEdit, Excerpt, Place, Undo};

/// The reason why edits with overlapping spans cannot be applied.
pub(super) const OVERLAP: &str = "it edits both a function and another function inside it";

/// The new source text that results from a control, which edits functions to put a bug back.
#[derive(Debug, Default)]
pub(crate) struct Plan {
    /// The new text of each function.
    pub(super) texts: BTreeMap<Span, String>,
    pub(crate) edits: Vec<AppliedEdit>,
    /// An explanation, if an edit was applied at a different location than the manifest specifies.
    pub(crate) moved: Option<String>,
}

impl Plan {
    /// Applies the control's edits in order. `followed` holds the functions that the claim's checks
    /// examined.
    pub(crate) fn of(
        analysis: &Analysis<'_>,
        control: &Control,
        followed: &BTreeSet<Name>,
    ) -> Result<Plan, String> {
        let workspace = analysis.workspace;
        let mut plan = Plan::default();
        for edit in &control.edits {
            let functions = workspace.find_functions(&edit.symbol);
            if functions.is_empty() {
                return Err(no_function(workspace, &edit.symbol));
            }

            let mut n_matches = 0;
            for function in functions {
                let original = workspace.text(function.span);
                let before = plan
                    .texts
                    .get(&function.span)
                    .map_or(original, String::as_str);
                let (after, matches) =
                    match workspace.edit_text(function, before, &edit_of(&edit.change)) {
                        Err(error @ EditError::NoMatch(_)) => {
                            let moved = moved(analysis, function, &edit.change, followed)
                                .filter(|_| control.edits.len() == 1);
                            let advice = || {
                                for_pattern(workspace, function, &edit.change)
                                    .map(|advice| format!("; {advice}"))
                            };
                            let (text, line) = moved.ok_or_else(|| {
                                format!("{error}{}", advice().unwrap_or_default())
                            })?;
                            plan.moved = Some(format!(
                                "{error}, so the buggy code was inserted where the lock is \
                                 held, at line {line}"
                            ));
                            (text, 1)
                        }
                        made => made.map_err(|error| error.to_string())?,
                    };

                plan.edits.push(AppliedEdit {
                    matches,
                    ..applied(workspace, (&edit.symbol, function), [before, &after])
                });
                plan.texts.insert(function.span, after);
                n_matches += matches;
            }
            check_matches(edit, n_matches)?;
        }

        if plan.edits.is_empty() {
            Err("the control has no edit".to_owned())
        } else {
            Ok(plan)
        }
    }

    /// Sets functions back to the code that the manifest keeps.
    pub(crate) fn of_undo(workspace: &Workspace, undo: &Undo) -> Result<Plan, String> {
        let undone = undo.undone(workspace)?;
        let edits = undone.functions.iter().map(|(span, (symbol, function))| {
            applied(
                workspace,
                (symbol, function),
                [workspace.text(*span), &undone.texts[span]],
            )
        });
        Ok(Plan {
            edits: edits.collect(),
            texts: undone.texts,
            moved: None,
        })
    }

    /// Describes a changed copy of the workspace by the functions that differ in it: those at `paths`
    /// and their callees, or all if there are no paths.
    pub(crate) fn between(original: &Workspace, copy: &Workspace, paths: &BTreeSet<Name>) -> Plan {
        let mut all = paths.clone();
        for workspace in [original, copy] {
            all.extend(callees(workspace, paths.iter().map(|path| &**path)));
        }
        if paths.is_empty() {
            all.extend(original.functions().iter().map(|function| function.path));
        }

        let edit = |path: &Name| {
            let (old, new) = (function_at(original, path)?, function_at(copy, path)?);
            if original.text(old.span) == copy.text(new.span) {
                return None;
            }
            let (before, after) = changed_lines(
                &Excerpt::of(original, old.span),
                &Excerpt::of(copy, new.span),
            );
            (original.digest_text(old.span) != copy.digest_text(new.span)).then(|| AppliedEdit {
                symbol: path.to_string(),
                place: Place::of_function(original, old),
                matches: 1,
                before,
                after,
            })
        };
        let mut edits: Vec<AppliedEdit> = all.iter().filter_map(edit).collect();
        edits.sort_by(|one, other| one.place.cmp(&other.place));
        Plan {
            edits,
            ..Plan::default()
        }
    }

    /// Returns the path and new text of each edited file.
    pub(crate) fn files(&self, workspace: &Workspace) -> Result<Vec<(PathBuf, String)>, String> {
        let edited = workspace.with_texts(&self.texts).ok_or(OVERLAP)?;
        let ids: BTreeSet<_> = self.texts.keys().map(|span| span.file).collect();
        let files = ids.into_iter().map(|id| edited.file(id));
        Ok(files
            .map(|file| (file.absolute.clone(), file.text().to_owned()))
            .collect())
    }
}

/// Describes the change of a function from one text to another.
fn applied(
    workspace: &Workspace,
    (symbol, function): (&str, &Function),
    texts: [&str; 2],
) -> AppliedEdit {
    let lines = Excerpt::of(workspace, function.span);
    let [before, after] = texts.map(|text| Excerpt {
        text: lines.text.replacen(workspace.text(function.span), text, 1),
        ..lines.clone()
    });
    let (before, after) = changed_lines(&before, &after);
    AppliedEdit {
        symbol: symbol.to_owned(),
        place: Place::of_function(workspace, function),
        matches: 1,
        before,
        after,
    }
}

fn function_at<'w>(workspace: &'w Workspace, path: &Name) -> Option<&'w Function> {
    let all = workspace.functions();
    let first = all.get(all.partition_point(|function| *function.path < **path))?;
    (first.path == *path).then_some(first)
}

/// Finds a new location for an edit whose pattern is no longer in `function`. This handles two
/// refactorings: the code moved into a callee that the checks follow, or the expression was
/// rewritten but uses the same variable.
///
/// Returns the function's text with the edit's code inserted where the guard is held, and the line
/// of the insertion.
fn moved(
    analysis: &Analysis<'_>,
    function: &Function,
    change: &Change,
    followed: &BTreeSet<Name>,
) -> Option<(String, u32)> {
    let workspace = analysis.workspace;
    let (_, pattern, with) = change.anchor()?;
    let has_word = |span: Span, word: &str| {
        workspace
            .digest_text(span)
            .split(' ')
            .any(|own| own == word)
    };

    let mut guarded = analysis.prover().guarded_code(function).into_iter();
    let at = match with_text(workspace, pattern).as_slice() {
        [callee] if followed.contains(&callee.path) => {
            guarded.rfind(|code| has_word(*code, bare_name(&callee.path)))?
        }
        [] if !matches!(change, Change::Replace { .. })
            && renamed_in(workspace, function, pattern).is_none() =>
        {
            let tokens = tokens(pattern);
            let variable = tokens
                .split_once(" . ")
                .map(|(variable, _)| variable)
                .filter(|variable| *variable != "self")?;
            guarded
                .next()
                .filter(|_| has_word(function.span, variable))?
        }
        _ => return None,
    };

    let file = workspace.file(function.span.file);
    let (whole, code) = (file.bytes(function.span.range), file.bytes(at.range));
    let (before, after) = (
        file.text().get(whole.start..code.start)?,
        file.text().get(code.end..whole.end)?,
    );
    let text = format!(
        "{before}{{ {}; {} }}{after}",
        with.trim().trim_end_matches(';'),
        workspace.text(at)
    );
    Some((text, at.range.start.line))
}

/// Checks that an edit changed as many places, across all its functions, as the manifest states.
fn check_matches(edit: &ControlEdit, n_matches: usize) -> Result<(), String> {
    if n_matches == edit.matches {
        return Ok(());
    }
    let expected = counted(edit.matches, "place");
    Err(format!(
        "the edit of `{}` must change {expected}, it changes {n_matches}",
        edit.symbol
    ))
}

fn edit_of(change: &Change) -> Edit {
    match change.clone() {
        Change::Replace { pattern, with } => Edit::Replace { pattern, with },
        Change::InsertBefore { pattern, with } => Edit::InsertBefore {
            pattern,
            text: with,
        },
        Change::InsertAfter { pattern, with } => Edit::InsertAfter {
            pattern,
            text: with,
        },
        Change::InsertAtStart(text) => Edit::InsertAtStart { text },
        Change::InsertAtEnd(text) => Edit::InsertAtEnd { text },
    }
}
