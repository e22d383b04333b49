//! Suggests fixes for a manifest that no longer matches the audited code. A suggestion gives the
//! new name of a function or lock, and the manifest line to write.

use std::collections::BTreeSet;

use interlock_source::{Function, LockClass, Workspace};

use crate::base::analysis::Analysis;
use crate::base::nearest::last_two_segments;
use crate::base::points::{held_of, points};
use crate::base::words::tokens;
use crate::checks::lint_absent::locks_of;
use crate::internal::CheckResult;
use crate::manifest::subject;
use crate::manifest::subject::symbol_of;
use crate::upkeep::rename::relocation::names_mut;
use crate::{Change, CheckKind, Claim, Method, Status};

/// Returns suggestions for the functions and locks that a claim's checks name but the target no
/// longer has.
pub(crate) fn for_names(analysis: &Analysis<'_>, claim: &Claim) -> BTreeSet<String> {
    let kinds = || claim.checks.iter().map(|check| &check.kind);
    let functions = claim
        .methods
        .iter()
        .filter_map(|method| for_function(analysis, claim, method));
    functions
        .chain(kinds().filter_map(|kind| for_lock(analysis, kind)))
        .collect()
}

/// Advises the command that follows a rename, if a check names something that is gone.
pub(crate) fn for_rename(
    analysis: &Analysis<'_>,
    claim: &Claim,
    checks: &[CheckResult],
) -> Option<String> {
    let is_lost = |(method, check): (&Method, &CheckResult)| {
        method.is_pin() && matches!(check.outcome.status, Status::Vacuous(_))
            || names_mut(&mut method.clone()).is_some_and(|(symbol, locks)| {
                analysis
                    .workspace
                    .find_functions(&symbol.pattern)
                    .is_empty()
                    || locks
                        .iter()
                        .any(|lock| subject::locks(analysis, lock).is_empty())
            })
    };
    let advice = "if the code was renamed, `cargo interlock audit rename` updates the manifest";
    claim
        .methods
        .iter()
        .zip(checks)
        .any(is_lost)
        .then(|| advice.to_owned())
}

/// Suggests the new name of a function that was renamed or moved. The new function either contains
/// the code that the claim's edits look for, or is the only method of the type that holds the lock.
fn for_function(analysis: &Analysis<'_>, claim: &Claim, method: &Method) -> Option<String> {
    let (workspace, old, kind) = (analysis.workspace, &method.symbol()?.pattern, method.kind());
    let lock = kind
        .lock()
        .and_then(|name| subject::lock(analysis, name).ok());
    let holds = |function: &&Function| {
        lock.is_some_and(|lock| {
            points(workspace, &[function])
                .any(|(_, point)| held_of(point, &lock.lock.class).is_some())
        })
    };
    let is_from = matches!(kind, CheckKind::LockNotReachable { .. });
    let named = workspace.find_functions(old);
    if !named.is_empty() && (lock.is_none() || is_from || named.iter().any(holds)) {
        return None;
    }

    let mut edits = claim
        .controls
        .iter()
        .flat_map(|control| &control.edits)
        .filter(|edit| edit.symbol == *old);
    let mut patterns = edits
        .clone()
        .filter_map(|edit| Some(edit.change.anchor()?.1));
    let (owner, name) = last_two_segments(old)
        .split_once("::")
        .unwrap_or(("*", old));
    let siblings = workspace.find_functions(&format!("{owner}::*"));
    let found = patterns
        .find_map(|pattern| {
            let is_like = |function: &&Function| renamed_in(workspace, function, pattern).is_some();
            only(with_text(workspace, pattern))
                .or_else(|| only(siblings.iter().copied().filter(is_like).collect()))
        })
        .or_else(|| only(workspace.find_functions(name)))
        .or_else(|| {
            only(
                siblings
                    .iter()
                    .copied()
                    .filter(holds)
                    .filter(|_| !is_from)
                    .collect(),
            )
        })
        .filter(|found| !named.contains(found))?;

    let (new, key) = (
        symbol_of(workspace, found),
        if is_from { "from" } else { "within" },
    );
    let edit = edits
        .next()
        .map(|_| format!(" and `edit = \"{new}\"`"))
        .unwrap_or_default();
    Some(format!(
        "the code of `{old}` is in `{new}` now: write `{key} = \"{new}\"`{edit}"
    ))
}

/// Suggests the new name of a lock that was renamed or moved. The new lock is either reached
/// through the old field, or is the only lock of the same type or function.
fn for_lock(analysis: &Analysis<'_>, kind: &CheckKind) -> Option<String> {
    let old = kind
        .lock()
        .filter(|old| subject::locks(analysis, old).is_empty())?;
    let (owner, field) = last_two_segments(old)
        .split_once("::")
        .unwrap_or(("*", old));
    let workspace = analysis.workspace;

    let all = workspace
        .bodies()
        .iter()
        .flat_map(|body| &body.points)
        .flat_map(|point| &point.held)
        .map(|held| &held.acquisition.lock);
    let behind = all.filter(|lock| {
        lock.path
            .as_ref()
            .is_some_and(|path| path.to_string().split('.').any(|step| step == field))
    });
    let behind: BTreeSet<&LockClass> = behind.map(|lock| &lock.class).collect();
    if let Some(class) = only(behind.into_iter().collect()) {
        return Some(format!(
            "the lock behind `{field}` is `{class}` now: write `lock = \"{class}\"`"
        ));
    }

    let used = locks_of(
        workspace,
        &workspace.find_functions(&kind.symbol()?.pattern),
    );
    let siblings: Vec<String> = subject::locks(analysis, &format!("{owner}::*"))
        .iter()
        .map(|lock| lock.lock.class.to_string())
        .collect();
    let new = only(siblings.iter().collect())
        .or_else(|| only(siblings.iter().filter(|own| used.contains(*own)).collect()))?;
    let (new, new_field) = (last_two_segments(new), new.rsplit("::").next()?);
    Some(format!(
        "`{old}` seems to be `{new}` now: write `lock = \"{new}\"`, and `{new_field}` for `{field}` in the controls"
    ))
}

/// Suggests a fix if `function` no longer contains the code that `change` is meant to edit.
pub(crate) fn for_pattern(
    workspace: &Workspace,
    function: &Function,
    change: &Change,
) -> Option<String> {
    let (key, pattern, _) = change.anchor()?;
    if let Some(other) = only(with_text(workspace, pattern)) {
        let other = symbol_of(workspace, other);
        return Some(format!(
            "that code is in `{other}` now: write `edit = \"{other}\"`"
        ));
    }

    let (old, new) = renamed_in(workspace, function, pattern)?;
    let is_word = |c: char| c == '_' || c.is_alphanumeric();
    let pieces = pattern.split_inclusive(|c| !is_word(c));
    let fixed: String = pieces
        .map(|piece| {
            if piece.trim_end_matches(|c| !is_word(c)) == old {
                piece.replacen(&old, &new, 1)
            } else {
                piece.to_owned()
            }
        })
        .collect();
    Some(format!(
        "`{old}` seems to be `{new}` now: write `{key} = {fixed:?}`"
    ))
}

/// Returns the old and new identifier if `function` contains `pattern` with exactly one identifier
/// renamed.
pub(crate) fn renamed_in(
    workspace: &Workspace,
    function: &Function,
    pattern: &str,
) -> Option<(String, String)> {
    let (wanted, text) = (tokens(pattern), workspace.digest_text(function.span));
    let (wanted, text): (Vec<&str>, Vec<&str>) =
        (wanted.split(' ').collect(), text.split(' ').collect());
    let is_name = |word: &str| word.starts_with(|c: char| c == '_' || c.is_alphabetic());
    let renamed = text.windows(wanted.len()).filter_map(|window| {
        let differing: BTreeSet<_> = wanted
            .iter()
            .zip(window)
            .filter(|(old, new)| old != new)
            .collect();
        only(differing.into_iter().collect())
            .filter(|(old, new)| is_name(old) && is_name(new) && !text.contains(old))
    });
    let (old, new) = only(renamed.collect::<BTreeSet<_>>().into_iter().collect())?;
    Some(((*old).to_owned(), (*new).to_owned()))
}

/// Returns the functions that contain the tokens of `pattern`.
pub(crate) fn with_text<'w>(workspace: &'w Workspace, pattern: &str) -> Vec<&'w Function> {
    let wanted = format!(" {} ", tokens(pattern));
    let longest = wanted
        .split(' ')
        .max_by_key(|word| word.len())
        .unwrap_or_default();
    let may_have: Vec<bool> = workspace
        .files()
        .iter()
        .map(|file| file.text().contains(longest))
        .collect();
    let has = |function: &&Function| {
        may_have[function.span.file.0 as usize]
            && format!(" {} ", workspace.digest_text(function.span)).contains(&wanted)
    };
    workspace.functions().iter().filter(has).collect()
}

fn only<T>(mut candidates: Vec<T>) -> Option<T> {
    candidates.pop().filter(|_| candidates.is_empty())
}
