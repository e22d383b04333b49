//! Turns a finding into the claim that its bug is absent.

use std::collections::BTreeSet;

use interlock_lints::Place;
use interlock_lints::internal::{Finding, Step, StepKind};
use interlock_source::{Span, Workspace};

use super::candidates::Candidate;
use super::names::Names;
use super::{DraftClaim, DraftControl, Head, effects};
use crate::base::analysis::{Analysis, LintGroup, REENTRIES};
use crate::base::callee::bare_name;
use crate::checks::lint_absent::EXHAUSTIVE;
use crate::{Assumed, CheckKind, Method, Undo};

/// Returns the claims that rule a finding out, or `None` if no symbol names one of its functions.
/// The last one is a `lint-absent` check.
pub(super) fn candidate(
    names: &Names<'_, '_>,
    workspace: &Workspace,
    finding: &Finding,
) -> Option<Candidate> {
    let lint = finding.lint.id;
    let within = places(finding).find_map(|place| names.function(&place.item))?;
    let name = within.pattern.clone();
    let parts = [bare_name(&name), "no", lint];
    let class = finding.locks.first().filter(|_| finding.locks.len() == 1);
    let is_reentry = REENTRIES.contains(&lint);
    let holder = &culprit(finding).item;
    let once = class.filter(|_| is_reentry);
    let mut claims = Vec::from_iter(once.and_then(|own| no_reentry(names, holder, own)));

    let of_lock = class
        .and_then(|own| names.lock(own))
        .map(|lock| Method::LintAbsentFor {
            lint: lint.to_owned(),
            lock,
            within: within.clone(),
        });
    let of_any = Method::Function(CheckKind::LintAbsent {
        lint: lint.to_owned(),
        within,
    });
    claims.extend(
        of_lock
            .into_iter()
            .chain([of_any])
            .map(|own| DraftClaim::new(&parts, own)),
    );

    let at = location(workspace, &finding.primary);
    for claim in &mut claims {
        let is_exhaustive = is_reentry || EXHAUSTIVE.contains(&lint);
        claim.assumption = (!is_exhaustive).then(|| Assumed::Call(lint.to_owned()));
        claim.account = effects::of_finding(finding, holder);
        claim.symptom = Some(finding.message.clone());
        claim.root_cause = Some(root_cause(workspace, finding));
        let help = finding
            .help
            .text()
            .map_or_else(String::new, |help| format!("\nHelp: {help}"));
        claim.notes = Some(format!("`{lint}` reported {at}.{help}"));
    }
    Some(Candidate(claims))
}

/// Returns a finding's message, and then its steps, one on each line.
pub(super) fn root_cause(workspace: &Workspace, finding: &Finding) -> String {
    let line = |place, text: &str| format!("\n{}: {text}", location(workspace, place));
    // A step names its function, unless an earlier one has led there.
    let mut steps = String::new();
    let mut previous: Option<&Step> = None;
    for step in finding.story().0 {
        let item = &step.place.item;
        let is_known = previous.map_or(item.is_empty(), |previous| {
            previous.place.item == *item
                || matches!(&previous.kind, StepKind::Call(callee) if callee == item)
        });
        let text = if matches!(&step.kind, StepKind::Call(callee) if callee == item) {
            format!("in `{item}`, calls one of its closures, or itself")
        } else if is_known {
            step.message()
        } else {
            format!("in `{item}`, {}", step.description)
        };
        steps += &line(&step.place, &text);
        previous = Some(step);
    }
    match steps.is_empty() {
        true => finding.message.clone() + &line(&finding.primary, finding.lint.summary),
        false if is_lost_update(finding) => {
            format!("the lock is released between the read and the write{steps}")
        }
        false => finding.message.clone() + &steps,
    }
}

pub(super) fn is_lost_update(finding: &Finding) -> bool {
    (finding.steps.iter()).any(|step| step.kind == StepKind::LostUpdate)
}

/// Notes a further finding that the candidate's check rules out too.
pub(super) fn add_place(candidate: &mut Candidate, workspace: &Workspace, finding: &Finding) {
    let at = location(workspace, &finding.primary);
    for notes in candidate.0.iter_mut().flat_map(|claim| &mut claim.notes) {
        notes.push_str(&format!("\nAlso {at}: {}", finding.message));
    }
}

/// Makes `head` the control if it has the finding's code, because the fix may come to lie anywhere.
/// Otherwise the control keeps the present code of the finding's functions.
pub(super) fn add_control(
    candidate: &mut Candidate,
    (names, workspace): (&Names<'_, '_>, &Workspace),
    finding: &Finding,
    head: Option<&Head<'_>>,
) {
    let mut files = places(finding).map(|place| workspace.file(place.span.file));
    let head = head.filter(|head| files.all(head.has_file));
    let control = head.map(|head| DraftControl::parent(head.id));

    let paths = BTreeSet::from_iter(places(finding).map(|place| &place.item));
    let undos = paths.into_iter().filter_map(|path| {
        let symbol = names.function(path)?.pattern;
        Some(Undo::of_function(
            workspace,
            workspace.find_functions(&symbol).first()?,
            &symbol,
        ))
    });
    let undo = undos.reduce(|mut all, next| {
        all.id = format!("{}, {}", all.id, next.id);
        all.edits.extend(next.edits);
        all
    });
    let undo = undo.filter(|_| control.is_none());
    for claim in &mut candidate.0 {
        claim.control.clone_from(&control);
        claim
            .undos
            .extend(undo.clone().map(|undo| (undo, Vec::new())));
    }
}

/// Returns the findings of the quiet lints that `before` has and `after` lacks, most severe first.
/// Suppressing a finding does not remove it.
pub(super) fn gone_notes<'a>(
    (before, after): (&'a Analysis<'_>, &Analysis<'_>),
    is_wanted: impl Fn(&Finding) -> bool,
) -> Vec<&'a Finding> {
    let group = LintGroup::Quiet;
    let mut gone: Vec<&Finding> = before.findings_of(group).map(|(own, _)| own).collect();
    gone.retain(|own| is_wanted(own));
    // The lints need not run a second time.
    if gone.is_empty() {
        return gone;
    }
    let key = |own: &Finding| (own.lint.id, culprit(own).item.clone(), own.locks.clone());
    let remaining: BTreeSet<_> = after.findings_of(group).map(|(own, _)| key(own)).collect();
    gone.retain(|own| !remaining.contains(&key(own)));
    gone.sort_by_key(|own| std::cmp::Reverse(own.level.min(own.lint.level)));
    gone
}

/// Returns the claim that the holder of a re-entered lock does not acquire it again.
pub(super) fn no_reentry(names: &Names<'_, '_>, holder: &str, class: &str) -> Option<DraftClaim> {
    let (within, lock) = (names.function(holder)?, names.lock(class)?);
    let function = within.pattern.clone();
    let parts = [bare_name(&function), "locks", bare_name(class), "once"];
    let check = CheckKind::LockNotAcquiredWhile { lock, within };
    Some(DraftClaim {
        account: effects::of_possible_reentry(class),
        ..DraftClaim::new(&parts, Method::Function(check))
    })
}

/// Returns the location of the bug. A reentry is reported at the second acquisition, which may be
/// in a harmless callee, so its bug is in the function that holds the guard.
pub(super) fn culprit(finding: &Finding) -> &Place {
    match finding.steps.first() {
        Some(first) if REENTRIES.contains(&finding.lint.id) => &first.place,
        _ => &finding.primary,
    }
}

/// Returns the location of the bug, and then those of the finding's steps.
pub(super) fn places(finding: &Finding) -> impl Iterator<Item = &Place> {
    let steps = finding.steps.iter().map(|step| &step.place);
    std::iter::once(culprit(finding)).chain(steps)
}

pub(super) fn overlap(one: Span, other: Span) -> bool {
    one.file == other.file && one.range.start < other.range.end && other.range.start < one.range.end
}

fn location(workspace: &Workspace, place: &Place) -> String {
    let file = &workspace.file(place.span.file).path;
    format!("{file}:{}", place.span.range.start.line)
}
