//! The static half of a control, which reruns the checks on code with a bug put back. The analysed
//! tree is never modified.
//!
//! A control succeeds if all checks that it names fail. If it names none, at least one check of the
//! claim must fail. Only checks that pass on the unedited code count.

mod batches;
mod hiding;
pub(crate) mod new_names;
mod plan;
pub(crate) mod removed_lines;
pub(crate) mod swapped_lines;
pub(crate) mod undo;
pub(crate) mod watch;
pub(crate) mod watched_bugs;
mod watched_objects;

use std::cell::RefCell;
use std::collections::BTreeSet;

use crate::base::analysis::Analysis;
use crate::checks::check;
use crate::checks::context::CheckContext;
use crate::checks::outcome::Status;
use crate::internal::{CheckResult, Evidence};
use crate::{Control, ControlEdit, Excerpt, Place};
pub(crate) use batches::{Trial, run_all};
pub(crate) use plan::Plan;

/// The result of running a control: a source edit that puts a bug back, so that the claim's checks
/// should fail.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ControlResult {
    /// The control's description of the bug that it restores.
    pub title: Option<String>,
    /// The applied edits. Empty if they could not be applied.
    pub edits: Vec<AppliedEdit>,
    /// Indices of the checks that passed without the control and failed with it.
    pub failed_checks: Vec<usize>,
    /// The counterexamples that made those checks fail, located in the edited source.
    pub evidence: Vec<Evidence>,
    /// The verdict on the control.
    pub verdict: ControlVerdict,
}

/// The verdict on a control: a source edit that puts a bug back, and so must make the claim's
/// checks fail.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ControlVerdict {
    /// The checks failed, as required.
    MadeFail,
    /// The checks did not detect the restored bug.
    DidNotFail(String),
    /// The edit does not match the source.
    CouldNotApply(String),
    /// The control was not run.
    NotRun(String),
    /// The control was not run, because the models and tests that must notice it did not pass.
    AwaitsExecution,
}

impl ControlVerdict {
    /// Returns `noticed`, `not noticed`, `could not be applied` or `not run`.
    #[must_use]
    pub fn word(&self) -> &'static str {
        match self {
            ControlVerdict::MadeFail => "noticed",
            ControlVerdict::DidNotFail(_) => "not noticed",
            ControlVerdict::CouldNotApply(_) => "could not be applied",
            ControlVerdict::NotRun(_) | ControlVerdict::AwaitsExecution => "not run",
        }
    }

    /// Returns the verdict as the rest of a sentence about its control.
    #[must_use]
    pub fn predicate(&self) -> String {
        match self {
            ControlVerdict::CouldNotApply(_) => self.word().to_owned(),
            _ => format!("was {}", self.word()),
        }
    }

    pub(crate) fn was_tried(&self) -> bool {
        *self == ControlVerdict::MadeFail || self.has_lapsed()
    }

    /// Returns `true` if the control was tried, and did not apply or was not noticed.
    #[must_use]
    pub fn has_lapsed(&self) -> bool {
        matches!(
            self,
            ControlVerdict::DidNotFail(_) | ControlVerdict::CouldNotApply(_)
        )
    }

    /// Returns the reason why the control was not noticed.
    #[must_use]
    pub fn reason(&self) -> Option<&str> {
        match self {
            ControlVerdict::MadeFail => None,
            ControlVerdict::AwaitsExecution => {
                Some("no model or test has passed before the bug is put back")
            }
            ControlVerdict::DidNotFail(why)
            | ControlVerdict::CouldNotApply(why)
            | ControlVerdict::NotRun(why) => Some(why),
        }
    }
}

/// An edit that was applied to one function.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AppliedEdit {
    /// The symbol as the manifest names it.
    pub symbol: String,
    /// The location of the function in the unedited source.
    pub place: Place,
    /// The number of places in the function that the edit changed.
    pub matches: usize,
    /// The changed lines, before this edit.
    pub before: Excerpt,
    /// The changed lines, after this edit.
    pub after: Excerpt,
}

/// Creates the result for a control whose source edits were not applied.
pub(crate) fn without_edits(control: &Control, verdict: ControlVerdict) -> ControlResult {
    ControlResult {
        title: control.title.clone(),
        edits: Vec::new(),
        failed_checks: Vec::new(),
        evidence: Vec::new(),
        verdict,
    }
}

/// Returns a control's edits as text, for a digest.
pub(crate) fn described(control: &Control) -> String {
    let edit = |edit: &ControlEdit| format!("{} {} {:?}\n", edit.symbol, edit.matches, edit.change);
    control.edits.iter().map(edit).collect()
}

/// Reruns the static checks that passed on the original code, this time on the code with the bug put back.
pub(crate) fn run(
    original: &Analysis<'_>,
    edited: &Analysis<'_>,
    trial: &Trial<'_>,
) -> ControlResult {
    let Trial {
        control,
        checks,
        methods,
        plan,
        ..
    } = trial;
    let trail = RefCell::default();
    let context = CheckContext::bare(edited, &trail);

    let mut failed_checks = Vec::new();
    let mut evidence = Vec::new();
    let mut unnoticed = Vec::new();
    let mut hidden_by = None;
    for (idx, (check, method)) in checks.iter().zip(*methods).enumerate() {
        if check.outcome.status != Status::Pass || method.is_executed() {
            continue;
        }
        let outcome = check::run(&context, method);
        if outcome.status == Status::Fail {
            failed_checks.push(idx);
            let found = (method, &outcome.evidence[..]);
            hidden_by = hidden_by.or(hiding::hiding(edited.workspace, found, trial.assumed));
            evidence.extend(outcome.evidence);
        } else {
            unnoticed.push((idx, outcome.status));
        }
    }

    let mut verdict = judge(control, &failed_checks, &unnoticed, checks);
    if let ControlVerdict::DidNotFail(why) = &mut verdict
        && unnoticed.iter().any(|(_, status)| *status == Status::Pass)
    {
        why.push_str(" (only a certain violation counts as catching it)");
    }
    let is_unresolved = |(_, status): &(usize, Status)| matches!(status, Status::Unresolved(_));
    if let ControlVerdict::DidNotFail(why) = &mut verdict
        && control.edits.is_empty()
        && unnoticed.iter().any(is_unresolved)
    {
        why.push_str(": if the code was renamed since, replace the control with an `edit` or a `patch` that undoes the fix");
    }
    if verdict == ControlVerdict::MadeFail
        && let Some(assume) = hidden_by
    {
        verdict = ControlVerdict::DidNotFail(format!(
            "the assumption `{}` on line {} declares the code with the bug harmless, so it \
             would hide the bug if it came back",
            assume.about, assume.line
        ));
    }
    // A patch or commit may add and remove functions, so only an edit is checked for typing errors.
    if verdict == ControlVerdict::MadeFail
        && !control.edits.is_empty()
        && let Some(callee) = missing_callees(edited, plan)
            .difference(&missing_callees(original, plan))
            .next()
    {
        verdict = ControlVerdict::CouldNotApply(format!(
            "the edited code calls `{callee}`, which is declared nowhere"
        ));
    }

    ControlResult {
        title: control.title.clone(),
        edits: plan.edits.clone(),
        failed_checks,
        evidence,
        verdict,
    }
}

fn missing_callees(analysis: &Analysis<'_>, plan: &Plan) -> BTreeSet<interlock_source::Name> {
    let functions = plan
        .edits
        .iter()
        .flat_map(|edit| analysis.workspace.find_functions(&edit.place.item));
    functions
        .flat_map(|function| analysis.prover().missing_callees(function))
        .collect()
}

/// Decides whether the checks that failed are those that the control requires.
pub(crate) fn judge(
    control: &Control,
    failed: &[usize],
    unnoticed: &[(usize, Status)],
    checks: &[CheckResult],
) -> ControlVerdict {
    let missing: Vec<usize> = control
        .checks
        .iter()
        .copied()
        .filter(|check| !failed.contains(check))
        .collect();
    match (control.checks.as_slice(), missing.as_slice()) {
        ([], _) if !failed.is_empty() => ControlVerdict::MadeFail,
        ([], _) => ControlVerdict::DidNotFail(all_unnoticed(unnoticed)),
        (_, []) => ControlVerdict::MadeFail,
        (_, missing) => {
            let why = missing
                .iter()
                .map(|check| why_not_failed(*check, unnoticed, checks));
            ControlVerdict::DidNotFail(why.collect::<Vec<_>>().join("; "))
        }
    }
}

fn all_unnoticed(unnoticed: &[(usize, Status)]) -> String {
    let statuses = unnoticed
        .iter()
        .map(|(idx, status)| with_control(*idx, status));
    match statuses.collect::<Vec<_>>() {
        statuses if statuses.is_empty() => {
            "no check passes even before the bug is put back".to_owned()
        }
        statuses => statuses.join("; "),
    }
}

fn why_not_failed(check: usize, unnoticed: &[(usize, Status)], checks: &[CheckResult]) -> String {
    match unnoticed.iter().find(|(idx, _)| *idx == check) {
        Some((idx, status)) => with_control(*idx, status),
        None => format!(
            "check {} has the result `{}` even before the bug is put back",
            check + 1,
            checks[check].outcome.status.word()
        ),
    }
}

fn with_control(idx: usize, status: &Status) -> String {
    let why = status
        .reason()
        .map_or(String::new(), |why| format!(" ({why})"));
    format!(
        "check {} has the result `{}` with the bug put back{why}",
        idx + 1,
        status.word()
    )
}
