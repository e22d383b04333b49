//! Writes the text of a claim that comes from a fix: the symptom, the root cause, and why the fix
//! works.

use interlock_source::Function;

use super::DraftClaim;
use super::candidates::Trial;
use super::fix::Change;
use crate::callee::{Callee, bare_name};
use crate::checks::lint_absent::REENTRIES;
use crate::events::difference::{ChangeKind, ChangedPlace, EventChange};
use crate::internal::Evidence;
use crate::nearest::last_two_segments;
use crate::points::points;
use crate::subject::counted;
use crate::{CheckKind, Method};

/// The number of words of a commit's message that the symptom takes, besides the subject.
const N_WORDS_MAX: usize = 50;
/// The number of changed events that the text of a claim names.
const N_PINS_MAX: usize = 3;
const ACROSS_AWAIT: &str = "guard-across-await";

/// Completes a claim that has told a fix from its parent.
pub(super) fn told(change: &Change<'_, '_>, trial: &Trial) -> DraftClaim {
    let (mut claim, found) = (trial.claim.clone(), &trial.counterexample);
    claim.title = plain_title(claim.check.unguarded()).unwrap_or(claim.title);
    claim.root_cause.get_or_insert_with(|| root_cause(found));
    let why = why_it_works(change, claim.check.unguarded(), found);
    claim.fix = match &trial.remaining {
        Some(Evidence { primary, .. }) => Some(format!(
            "This is not shown. The old path is gone, but the bug may remain in {}:{}, or in a \
             function that this line calls: read that code.",
            primary.file, primary.range.start.line
        )),
        None if trial.is_proof => why,
        None => why.map(|why| format!("In the code that was followed, {why}")),
    };
    // The manifest's reader has a report of the finding in `root_cause`, and needs no advice on it.
    (claim.notes, claim.assumption) = (None, None);
    claim
}

/// Describes the pinned changes, each of which comes after the symbol of its function.
pub(super) fn add_pins(claim: &mut DraftClaim, pins: &[(String, &EventChange)]) {
    let Some((symbol, first)) = pins.first() else {
        return;
    };
    claim.root_cause.get_or_insert_with(|| {
        let cause = format!("`{symbol}` {}", old_state(first));
        // The steps of a root cause are lines of the old code.
        match &first.at {
            ChangedPlace::Old(at) => format!(
                "{cause}\n{}:{}: the fix removes this",
                at.file, at.range.start.line
            ),
            ChangedPlace::New(_) => cause,
        }
    });

    let mut sentences = Vec::new();
    for (symbol, pin) in pins {
        let sentence = format!("`{symbol}` {}.", pin.predicate());
        sentences.extend((!sentences.contains(&sentence)).then_some(sentence));
    }
    if let Some(n_more @ 1..) = sentences.len().checked_sub(N_PINS_MAX) {
        sentences.truncate(N_PINS_MAX);
        sentences.push(format!(
            "The checks keep {} in place.",
            counted(n_more, "more change")
        ));
    }
    sentences.extend(claim.fix.take());
    claim.fix = Some(sentences.join(" "));
}

/// Gives a claim the id and title of one change of the function `symbol`.
pub(super) fn name_after(claim: &mut DraftClaim, symbol: &str, pin: &EventChange) {
    let object = pin.event.object.as_deref().unwrap_or_default();
    let negation = if pin.kind == ChangeKind::Removed {
        "no"
    } else {
        ""
    };
    let parts = [symbol, negation, &pin.event.operation, object].map(bare_name);
    claim.id = DraftClaim::new(&parts, claim.check.clone()).id;
    claim.title = format!("`{symbol}` {}", pin.predicate());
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

/// Describes the code before a change, as the rest of a sentence about its function.
fn old_state(pin: &EventChange) -> String {
    let event = pin.event.quoted();
    match &pin.kind {
        ChangeKind::Added => format!("lacked {event} where the fix has it"),
        ChangeKind::Removed => format!("had {event}"),
        ChangeKind::Gained(qualifier) => format!("had {event}, but not {qualifier}"),
        ChangeKind::Lost(qualifier) => format!("had {event} {qualifier}"),
        ChangeKind::MovedBefore(other) => format!("had {event} only after {}", other.quoted()),
    }
}

fn root_cause(found: &Evidence) -> String {
    let steps = found.steps.iter().map(|step| {
        let (file, line) = (&step.place.file, step.place.range.start.line);
        format!("\n{file}:{line}: {}", step.message)
    });
    found.message.clone() + &steps.collect::<String>()
}

fn why_it_works(change: &Change<'_, '_>, check: &Method, found: &Evidence) -> Option<String> {
    let function = &check.symbol()?.pattern;
    let under = |lock: &str, what: String| {
        how_it_changed(change, function, lock, found)
            .unwrap_or(format!("`{function}` no longer holds `{lock}` {what}"))
    };
    Some(match check {
        Method::Function(CheckKind::LockNotAcquiredWhile { lock, .. }) => {
            let how = under(lock, "where it is acquired again".to_owned());
            format!("{how}, so it cannot wait for a lock that it holds itself.")
        }
        Method::AcquiredBefore { first, second, .. } => {
            let how = under(second, format!("where `{first}` is acquired"));
            format!("{how}, so it cannot block a thread that holds `{first}` and needs `{second}`.")
        }
        _ => match lint_and_lock(check)? {
            (ACROSS_AWAIT, lock) => format!(
                "`{function}` no longer holds a blocking guard of {lock} across an await, so a suspended task cannot block the threads that need the lock."
            ),
            (lint, lock) if REENTRIES.contains(&lint) => format!(
                "`{function}` no longer acquires {lock} under its own guard, so it cannot wait for itself."
            ),
            (lint, _) => {
                format!("`{function}` no longer has the code that the lint `{lint}` reported.")
            }
        },
    })
}

/// Describes what became of the call at which `function` had its counterexample, if that was a call.
fn how_it_changed(
    change: &Change<'_, '_>,
    function: &str,
    lock: &str,
    found: &Evidence,
) -> Option<String> {
    let (before, after) = (change.before.workspace, change.after.workspace);
    let old: Vec<&Function> = before.find_functions(function);
    if !change.has_changed(&old.first()?.path) {
        let mut items = found.steps.iter().map(|step| &step.place.item);
        let callee = last_two_segments(items.find(|own| change.has_changed(own))?);
        return Some(format!(
            "`{callee}` has changed: `{function}` no longer reaches that acquisition under its guard of `{lock}`"
        ));
    }

    let mut calls = points(before, &old).map(|(_, point)| point);
    let call = calls.find(|own| own.span.range == found.primary.range)?;
    let is_call = matches!(call.kind, interlock_source::PointKind::Call(_));
    let callee = Callee::at(call).filter(|_| is_call)?.short_name();
    let new = after.find_functions(function);
    let mut calls = points(after, &new).filter_map(|(_, point)| Callee::at(point));
    (!calls.any(|own| own.short_name() == callee))
        .then(|| format!("`{function}` no longer calls `{callee}` under its guard of `{lock}`"))
}
