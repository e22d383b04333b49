//! Writes the text of a claim that comes from a fix: the symptom, the root cause, and why the fix
//! works.

use interlock_source::{Function, LockFamily, PointKind, Workspace};

use super::DraftClaim;
use super::candidates::Trial;
use super::fix::Change;
use crate::base::analysis::REENTRIES;
use crate::base::callee::{Callee, bare_name};
use crate::base::nearest::field_name;
use crate::base::points::points;
use crate::events::difference::FunctionChange;
use crate::internal::Evidence;
use crate::{CheckKind, Method};

/// The number of words of a commit's message that the symptom takes, besides the subject.
const N_WORDS_MAX: usize = 50;
const ACROSS_AWAIT: &str = "guard-across-await";

/// Completes a claim that has told a fix from its parent. The bug lay in the `fixed` functions.
pub(super) fn told(
    change: &Change<'_, '_>,
    trial: &Trial,
    fixed: &[&FunctionChange<'_>],
) -> DraftClaim {
    let (mut claim, found) = (trial.claim.clone(), &trial.counterexample);
    claim.title = plain_title(claim.check.unguarded()).unwrap_or(claim.title);
    claim.root_cause.get_or_insert_with(|| root_cause(found));
    let fix = why_it_works(change, claim.check.unguarded(), found);
    claim.fix = match &trial.remaining {
        Some(Evidence { primary, .. }) => Some(format!(
            "The old path is gone. The bug may remain in {}:{}, or in a function that this line calls.",
            primary.file, primary.range.start.line
        )),
        None => fix.or_else(|| edits(fixed)),
    };
    // The manifest's reader has a report of the finding in `root_cause`, and needs no advice on it.
    (claim.notes, claim.assumption) = (None, None);
    claim
}

/// Says what the most telling edit of each function does.
fn edits(functions: &[&FunctionChange<'_>]) -> Option<String> {
    let (mut sentences, mut previous) = (Vec::new(), None);
    for function in functions {
        let Some(predicate) = function.changes.iter().find_map(|it| it.predicate.as_ref()) else {
            continue;
        };
        let name = bare_name(&function.function().path);
        sentences.push(match previous.replace(predicate) {
            Some(same) if same == predicate => format!("The same goes for `{name}`."),
            _ => format!("`{name}` {predicate}."),
        });
    }
    (!sentences.is_empty()).then(|| sentences.join(" "))
}

/// Returns the subject of a commit's message and the start of its body, without trailers such as
/// `Signed-off-by`.
pub(super) fn symptom(message: &str) -> Option<String> {
    let is_trailer = |line: &&str| {
        let key = line.split_once(": ").map_or("", |(key, _)| key);
        key.contains('-') && !key.contains(' ')
    };
    let mut lines = message.lines().map(str::trim);
    let subject = lines.next().filter(|own| !own.is_empty())?;
    let body = lines.filter(|own| !is_trailer(own) && own.contains(char::is_alphanumeric));
    let mut words = body.flat_map(str::split_whitespace);
    let start: Vec<&str> = words.by_ref().take(N_WORDS_MAX).collect();
    let more = if words.next().is_some() { " …" } else { "" };
    Some(
        format!("{subject}\n\n{}{more}", start.join(" "))
            .trim()
            .to_owned(),
    )
}

/// Returns the lint of a `lint-absent` check, and its lock in words.
fn lint_and_lock(check: &Method) -> Option<(&str, String)> {
    match check {
        Method::LintAbsentFor { lint, lock, .. } => Some((lint, format!("`{lock}`"))),
        Method::Function(CheckKind::LintAbsent { lint, .. }) => Some((lint, "a lock".to_owned())),
        _ => None,
    }
}

/// States a `lint-absent` check for a reader who does not know the lint.
fn plain_title(check: &Method) -> Option<String> {
    let ((lint, lock), function) = (lint_and_lock(check)?, &check.symbol()?.pattern);
    match lint {
        ACROSS_AWAIT => Some(format!(
            "`{function}` holds no blocking guard of {lock} across an await"
        )),
        _ => REENTRIES
            .contains(&lint)
            .then(|| format!("`{function}` does not wait for {lock} while it holds it")),
    }
}

fn root_cause(found: &Evidence) -> String {
    let steps = found.steps.iter().map(|step| {
        let (file, line) = (&step.place.file, step.place.range.start.line);
        format!("\n{file}:{line}: {}", step.message)
    });
    found.message.clone() + &steps.collect::<String>()
}

/// Says how a bug of locks was fixed.
fn why_it_works(change: &Change<'_, '_>, check: &Method, found: &Evidence) -> Option<String> {
    let function = &check.symbol()?.pattern;
    let (held, wanted) = match check {
        Method::Function(CheckKind::LockNotAcquiredWhile { lock, .. }) => (lock, lock),
        Method::AcquiredBefore { first, second, .. } => (second, first),
        Method::LintAbsentFor { lint, lock, .. } if REENTRIES.contains(&&**lint) => (lock, lock),
        Method::LintAbsentFor { lint, lock, .. } if lint == ACROSS_AWAIT => {
            let (name, lock) = (bare_name(function), field_name(lock));
            return Some(format!(
                "`{name}` no longer holds a blocking guard of `{lock}` when it awaits."
            ));
        }
        _ => return None,
    };
    let (name, held, wanted) = (bare_name(function), field_name(held), field_name(wanted));
    let plain = match held == wanted {
        true => format!("`{name}` no longer locks `{held}` again while it holds it."),
        false => format!("`{name}` no longer locks `{wanted}` while it holds `{held}`."),
    };
    Some(how_it_changed(change, function, held, found).unwrap_or(plain))
}

/// Describes what became of the call at which `function` had its counterexample, if that was a call.
fn how_it_changed(
    change: &Change<'_, '_>,
    function: &str,
    lock: &str,
    found: &Evidence,
) -> Option<String> {
    let (before, after) = (change.before.workspace, change.after.workspace);
    let name = bare_name(function);
    let old: Vec<&Function> = before.find_functions(function);
    if !change.has_changed(&old.first()?.path) {
        let mut items = found.steps.iter().map(|step| &step.place.item);
        let callee = bare_name(items.find(|own| change.has_changed(own))?);
        return Some(format!(
            "`{callee}` has changed, so `{name}` no longer reaches that lock while it holds `{lock}`."
        ));
    }

    let mut calls = points(before, &old).map(|(_, point)| point);
    let call = calls.find(|own| own.span.range == found.primary.range)?;
    let is_call = match &call.kind {
        PointKind::Acquire(acquisition) => acquisition.family == LockFamily::Map,
        kind => matches!(kind, PointKind::Call(_)),
    };
    let callee = Callee::at(call).filter(|_| is_call)?.short_name();
    let new = after.find_functions(function);
    let mut calls = points(after, &new).filter_map(|(_, point)| Callee::at(point));
    Some(match calls.any(|own| own.short_name() == callee) {
        true if is_unguarded(after, &new, &callee) => {
            format!("`{name}` now calls `{callee}` only when it does not hold `{lock}`.")
        }
        true => return None,
        false => format!("`{name}` no longer calls `{callee}` while it holds `{lock}`."),
    })
}

fn is_unguarded(workspace: &Workspace, functions: &[&Function], callee: &str) -> bool {
    points(workspace, functions)
        .filter(|(_, point)| Callee::at(point).is_some_and(|it| it.short_name() == callee))
        .all(|(_, point)| point.held.is_empty())
}
