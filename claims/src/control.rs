//! Controls: put the bug back in memory and run the checks again. The analysed tree is never written.
//!
//! A control counts when the checks that it names fail, or, when it names none, when at least one check of the
//! claim does. Only checks that pass without the control can be made to fail by it.

mod batches;
mod plan;

use std::cell::RefCell;
use std::collections::BTreeSet;

use crate::analysis::Analysis;
use crate::doubts::Inquiry;
use crate::outcome::Status;
use crate::{CheckResult, Control, Evidence, Excerpt, Place, check};
pub(crate) use batches::{Trial, run_all};
pub(crate) use plan::Plan;

/// What a control did.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ControlResult {
    /// What it puts back.
    pub title: Option<String>,
    /// The edits as they were made; empty when they could not be.
    pub edits: Vec<AppliedEdit>,
    /// Positions of the checks that passed without it and failed with it.
    pub failed_checks: Vec<usize>,
    /// What made them fail, in the edited source.
    pub evidence: Vec<Evidence>,
    /// Whether it did what a control must do.
    pub verdict: ControlVerdict,
}

/// Whether a control did what it must do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ControlVerdict {
    /// The checks noticed.
    MadeFail,
    /// The checks did not notice.
    DidNotFail(String),
    /// The edit does not fit the source.
    CouldNotApply(String),
    /// It was not run.
    NotRun(String),
}

/// An edit of one function, as it was made.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AppliedEdit {
    /// The symbol as the manifest names it.
    pub symbol: String,
    /// The function, in the unedited source.
    pub place: Place,
    /// How many places of the function it changed.
    pub matches: usize,
    /// The changed lines, before this edit.
    pub before: Excerpt,
    /// The changed lines, after it.
    pub after: Excerpt,
}

/// The result of a control that was not applied.
pub(crate) fn without_edits(control: &Control, verdict: ControlVerdict) -> ControlResult {
    ControlResult {
        title: control.title.clone(),
        edits: Vec::new(),
        failed_checks: Vec::new(),
        evidence: Vec::new(),
        verdict,
    }
}

/// Runs the checks that pass without a control in a workspace that has its edits.
fn run(original: &Analysis<'_>, edited: &Analysis<'_>, trial: &Trial<'_>) -> ControlResult {
    let Trial {
        control,
        checks,
        plan,
        ..
    } = trial;
    let inquiry = Inquiry {
        analysis: edited,
        assumes: &[],
        builds: &[],
        trail: &RefCell::default(),
    };
    let mut failed_checks = Vec::new();
    let mut evidence = Vec::new();
    let mut unnoticed = Vec::new();
    for (idx, check) in checks
        .iter()
        .enumerate()
        .filter(|(_, check)| check.outcome.status == Status::Pass)
    {
        let outcome = check::run(&inquiry, &check.check.kind);
        if outcome.status == Status::Fail {
            failed_checks.push(idx);
            evidence.extend(outcome.evidence);
        } else {
            unnoticed.push((idx, outcome.status));
        }
    }
    let mut verdict = judge(control, &failed_checks, &unnoticed, checks);
    if verdict == ControlVerdict::MadeFail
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

fn judge(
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
            let why = missing.iter().map(|check| still(*check, unnoticed, checks));
            ControlVerdict::DidNotFail(why.collect::<Vec<_>>().join("; "))
        }
    }
}

fn all_unnoticed(unnoticed: &[(usize, Status)]) -> String {
    let statuses = unnoticed
        .iter()
        .map(|(idx, status)| with_control(*idx, status));
    match statuses.collect::<Vec<_>>() {
        statuses if statuses.is_empty() => "no check passes without it".to_owned(),
        statuses => statuses.join("; "),
    }
}

fn still(check: usize, unnoticed: &[(usize, Status)], checks: &[CheckResult]) -> String {
    match unnoticed.iter().find(|(idx, _)| *idx == check) {
        Some((idx, status)) => with_control(*idx, status),
        None => format!(
            "check {} is {} without it already",
            check + 1,
            checks[check].outcome.status.word()
        ),
    }
}

fn with_control(idx: usize, status: &Status) -> String {
    let why = status
        .reason()
        .map_or(String::new(), |why| format!(" ({why})"));
    format!("check {} is {} with it{why}", idx + 1, status.word())
}
