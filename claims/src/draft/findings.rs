//! Turns a finding into the claim that its bug is absent.

use std::collections::BTreeSet;

use interlock_lints::{Finding, Level, Place};
use interlock_source::Workspace;

use super::candidates::Candidate;
use super::names::Names;
use super::{DraftClaim, DraftControl, Head};
use crate::analysis::Analysis;
use crate::callee::bare_name;
use crate::checks::lint_absent::{EXHAUSTIVE, REENTRIES};
use crate::{Assumed, CheckKind, Method};

/// The lint whose bug `lock-not-acquired-while` rules out. The other reentries involve locks that
/// may be acquired twice in some modes.
const REENTRANT_LOCK: &str = "reentrant-lock";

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
    let check = CheckKind::LintAbsent {
        lint: lint.to_owned(),
        within,
    };
    let mut absent = DraftClaim::new(&[bare_name(&name), "no", lint], Method::Function(check));
    let is_exhaustive = REENTRIES.contains(&lint) || EXHAUSTIVE.contains(&lint);
    absent.assumption = (!is_exhaustive).then(|| Assumed::Call(lint.to_owned()));

    let mut claims = Vec::from_iter(no_reentry(names, finding));
    claims.push(absent);
    let story = finding.story().0.into_iter();
    let story: Vec<String> = story
        .map(|step| format!("{}: {}", location(workspace, &step.place), step.message))
        .collect();
    let at = location(workspace, &finding.primary);
    for claim in &mut claims {
        claim.symptom = Some(finding.message.clone());
        claim.root_cause = Some(match story.is_empty() {
            true => format!("{at}: {}", finding.lint.summary),
            false => story.join("\n"),
        });
        let help = finding.help.iter().map(|help| format!("\nHelp: {help}"));
        let help: String = help.collect();
        claim.notes = Some(format!("`{lint}` reported {at}.{help}"));
    }
    Some(Candidate(claims))
}

/// Notes a further finding that the candidate's check rules out too.
pub(super) fn add_place(candidate: &mut Candidate, workspace: &Workspace, finding: &Finding) {
    let at = location(workspace, &finding.primary);
    for notes in candidate.0.iter_mut().flat_map(|claim| &mut claim.notes) {
        notes.push_str(&format!("\nAlso {at}: {}", finding.message));
    }
}

/// Makes `head` the control if it has the finding's code, and otherwise says how to get one.
pub(super) fn add_control(
    candidate: &mut Candidate,
    workspace: &Workspace,
    finding: &Finding,
    head: Option<&Head<'_>>,
) {
    let mut files = places(finding).map(|place| workspace.file(place.span.file));
    let control = match head {
        None => Err("The target has no git commit".to_owned()),
        Some(head) => match files.find(|file| !(head.has_file)(file)) {
            Some(file) => Err(format!("{} has uncommitted changes", file.path)),
            None => Ok(DraftControl::Commit {
                id: head.id.to_owned(),
                files: Vec::new(),
            }),
        },
    };
    for claim in &mut candidate.0 {
        match &control {
            Ok(control) => claim.control = Some(control.clone()),
            Err(why) => claim.advice.push(format!(
                "{why}, so this claim has no control and cannot become VERIFIED.\n\
                 Commit the bug before you fix it, and add a `[[claim.control]]` with that `commit`.\n\
                 Or fix it, and add one with an `edit` or a `patch` that undoes the fix."
            )),
        }
    }
}

/// Returns the findings of `before` that `after` lacks, most severe first. Suppressing a finding
/// does not remove it.
pub(super) fn gone<'a>(before: &'a Analysis<'_>, after: &Analysis<'_>) -> Vec<&'a Finding> {
    let key = |own: &Finding| (own.lint.id, culprit(own).item.clone(), own.locks.clone());
    let remaining: BTreeSet<_> = after.findings().map(|(own, _)| key(own)).collect();
    let all = before.findings().map(|(finding, _)| finding);
    let mut gone: Vec<&Finding> = all
        .filter(|own| own.lint.level > Level::Allow && !remaining.contains(&key(own)))
        .collect();
    gone.sort_by_key(|own| std::cmp::Reverse(own.level.min(own.lint.level)));
    gone
}

/// Returns the claim that the holder of a re-entered lock does not acquire it again.
fn no_reentry(names: &Names<'_, '_>, finding: &Finding) -> Option<DraftClaim> {
    let (REENTRANT_LOCK, [class]) = (finding.lint.id, &finding.locks[..]) else {
        return None;
    };
    let (within, lock) = (names.function(&culprit(finding).item)?, names.lock(class)?);
    let function = within.pattern.clone();
    let parts = [bare_name(&function), "locks", bare_name(class), "once"];
    let check = CheckKind::LockNotAcquiredWhile { lock, within };
    Some(DraftClaim::new(&parts, Method::Function(check)))
}

/// Returns the location of the bug. A reentry is reported at the second acquisition, which may be
/// in a harmless callee, so its bug is in the function that holds the guard.
fn culprit(finding: &Finding) -> &Place {
    match finding.steps.first() {
        Some(first) if REENTRIES.contains(&finding.lint.id) => &first.place,
        _ => &finding.primary,
    }
}

/// Returns the location of the bug, and then those of the finding's steps.
fn places(finding: &Finding) -> impl Iterator<Item = &Place> {
    let steps = finding.steps.iter().map(|step| &step.place);
    std::iter::once(culprit(finding)).chain(steps)
}

fn location(workspace: &Workspace, place: &Place) -> String {
    let file = &workspace.file(place.span.file).path;
    format!("{file}:{}", place.span.range.start.line)
}
