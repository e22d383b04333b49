//! Runs the controls of all claims.
//!
//! A control has a static half, which analyses the code with the bug put back, and an executed
//! half, which runs models and tests against it. Each half that applies must notice the bug.

use std::collections::BTreeSet;

use super::checked::Checked;
use super::{Activity, ControlMode, Means};
use crate::analysis::Analysis;
use crate::control::{self, Plan, Trial};
use crate::copies::{ChangedCopy, Copies, TreeChange};
use crate::execution::Runner;
use crate::listing::Origin;
use crate::manifest::sha256;
use crate::outcome::Status;
use crate::verdict::WAITS_FOR_EXECUTION;
use crate::{
    CheckResult, Control, ControlResult, ControlVerdict, Execution, Method, Restoration,
    RestoredBug,
};

/// A control, split by the kind of check that must notice it.
struct Halves {
    /// The control, naming only its static checks. `None` if no static check is concerned.
    analysed: Option<Control>,
    /// The control, naming only its executed checks.
    executed: Control,
    /// The indices of the executed checks to run.
    to_run: Vec<usize>,
}

pub(super) fn run(
    analysis: &Analysis<'_>,
    claims: &mut [Checked<'_>],
    means: &mut Means<'_>,
    report_progress: &mut dyn FnMut(usize, Activity),
) {
    let mode = means.control_mode;
    let mut positions = Vec::new();
    for (at, claim) in claims.iter_mut().enumerate() {
        for (idx, control) in claim.claim.controls.iter().enumerate() {
            let why = why_not_run(claim, idx, mode);
            let verdict = why.map_or(ControlVerdict::MadeFail, |why| {
                ControlVerdict::NotRun(why.to_owned())
            });
            claim
                .controls
                .push(control::without_edits(control, verdict));
            claim.control_digests.push(digest(claim, idx));
            if why.is_none() {
                positions.push((at, idx, Halves::of(claim, idx)));
            }
        }
    }

    if let Some(runner) = means.runner.as_deref_mut() {
        prepare(runner, claims, &positions);
    }
    run_edits(analysis, claims, &positions, report_progress);

    let mut passing_in_copy = Vec::new();
    for (at, idx, halves) in &positions {
        let claim = &mut claims[*at];
        let is_done = claim.claim.bugs[*idx].by == Restoration::Edits && halves.to_run.is_empty();
        if !is_done {
            report_progress(*at, Activity::Control(idx + 1));
            let done = run_rest(analysis, claim, (*idx, halves), means)
                .and_then(|()| confirm(claim, *idx, means, &mut passing_in_copy));
            if let Err(verdict) = done {
                claim.controls[*idx].verdict = verdict;
            }
        }
        // Every control starts as noticed, so one that no half concerns must not stay that way.
        let result = &mut claim.controls[*idx];
        if result.verdict == ControlVerdict::MadeFail && result.failed_checks.is_empty() {
            let why = "no check that passes without it can notice it";
            result.verdict = ControlVerdict::DidNotFail(why.to_owned());
        }
    }
}

impl Halves {
    /// Splits a control. A change of the source needs a build before an executed check can notice
    /// it, so that check runs only if the control names it, or no static check passes.
    fn of(claim: &Checked<'_>, idx: usize) -> Halves {
        let (control, methods) = (&claim.claim.controls[idx], &claim.claim.methods);
        let is_switch = matches!(claim.claim.bugs[idx].by, Restoration::Switch { .. });
        let split = |checks: Vec<usize>| -> (Vec<usize>, Vec<usize>) {
            let checks = checks.into_iter();
            checks.partition(|check| methods[*check].is_executed())
        };
        let passing = (0..methods.len()).filter(|at| passes(&claim.checks[*at]));
        let (passing_executed, passing_static) = split(passing.collect());
        let (executed, analysed) = split(control.checks.clone());

        let (is_analysed, to_run) = match control.checks.is_empty() {
            true if is_switch || passing_static.is_empty() => (false, passing_executed),
            true => (true, Vec::new()),
            false => (!analysed.is_empty(), executed.clone()),
        };
        let naming = |checks| Control {
            checks,
            ..control.clone()
        };
        Halves {
            analysed: is_analysed.then(|| naming(analysed)),
            executed: naming(executed),
            to_run,
        }
    }
}

fn passes(check: &CheckResult) -> bool {
    check.outcome.status == Status::Pass
}

fn why_not_run(claim: &Checked<'_>, idx: usize, mode: ControlMode) -> Option<&'static str> {
    let (checks, methods) = (&claim.checks, &claim.claim.methods);
    let named = &claim.claim.controls[idx].checks;
    let is_switch = matches!(claim.claim.bugs[idx].by, Restoration::Switch { .. });
    let is_concerned = |at: &usize| match named.is_empty() {
        true => !is_switch || methods[*at].is_executed(),
        false => named.contains(at),
    };
    let concerned: Vec<usize> = (0..checks.len()).filter(is_concerned).collect();
    let is_waiting = |at: &usize| methods[*at].is_executed() && !passes(&checks[*at]);

    if mode == ControlMode::Skip {
        Some("the audit was told not to run controls")
    } else if checks.iter().any(|own| own.outcome.status == Status::Fail) {
        Some("a check fails without it")
    } else if !concerned.is_empty() && concerned.iter().all(is_waiting) {
        Some(WAITS_FOR_EXECUTION)
    } else if !checks.iter().any(passes) {
        Some("no check passes without it")
    } else {
        None
    }
}

/// Returns the identity of the change that a control makes, if the manifest determines it.
fn digest(claim: &Checked<'_>, idx: usize) -> Option<String> {
    match &claim.claim.bugs[idx].by {
        Restoration::Edits => Some(sha256(&control::described(&claim.claim.controls[idx]))),
        Restoration::Patch { text, .. } => text.as_deref().map(sha256),
        Restoration::Commit { .. } | Restoration::Switch { .. } => None,
    }
}

/// Runs the tests with switched bugs in parallel, and reserves the build directory for copies if a
/// control needs it.
fn prepare(runner: &mut Runner, claims: &[Checked<'_>], positions: &[(usize, usize, Halves)]) {
    let runs = positions.iter().flat_map(|(at, idx, halves)| {
        let claim = &claims[*at];
        let checks = halves.to_run.iter();
        checks
            .filter(|check| passes(&claim.checks[**check]))
            .map(|check| (&claim.claim.methods[*check], &claim.claim.bugs[*idx]))
    });
    let (switched, built): (Vec<_>, Vec<_>) =
        runs.partition(|(_, bug)| matches!(bug.by, Restoration::Switch { .. }));
    runner.prepare_switched(&switched);
    if !built.is_empty() {
        runner.reserve_copies();
    }
}

/// Runs the static half of every control that edits functions, in memory.
fn run_edits(
    analysis: &Analysis<'_>,
    claims: &mut [Checked<'_>],
    positions: &[(usize, usize, Halves)],
    report_progress: &mut dyn FnMut(usize, Activity),
) {
    let (mut trials, mut tried, mut results) = (Vec::new(), Vec::new(), Vec::new());
    for (at, idx, halves) in positions {
        let claim = &claims[*at];
        let is_edit = claim.claim.bugs[*idx].by == Restoration::Edits;
        let Some(control) = halves.analysed.as_ref().filter(|_| is_edit) else {
            continue;
        };
        match Plan::of(analysis, control, &claim.trail.followed) {
            Ok(plan) => {
                tried.push((*at, *idx, plan.moved.clone()));
                trials.push(claim.trial(control, plan));
            }
            Err(why) => {
                let result = control::without_edits(control, ControlVerdict::CouldNotApply(why));
                results.push(((*at, *idx, None), result));
            }
        }
    }

    let announce = &mut |trial: usize| {
        report_progress(tried[trial].0, Activity::Control(tried[trial].1 + 1));
    };
    let ran = control::run_all(analysis, &trials, announce, &|trial, edited, result| {
        let (claim, control) = (&claims[tried[trial].0], (tried[trial].1, Origin::Edit));
        let versions = [edited, analysis.workspace];
        claim
            .listing
            .offer(versions, &claim.claim.methods, control, result);
    });
    results.extend(tried.into_iter().zip(ran));
    for ((at, idx, moved), result) in results {
        let remark = moved.map(|moved| format!("control {}: {moved}", idx + 1));
        claims[at].remarks.extend(remark);
        claims[at].controls[idx] = result;
    }
}

/// Runs the halves of a control that need a switch or a copy of the target.
fn run_rest(
    analysis: &Analysis<'_>,
    claim: &mut Checked<'_>,
    (idx, halves): (usize, &Halves),
    means: &mut Means<'_>,
) -> Result<(), ControlVerdict> {
    let bug = &claim.claim.bugs[idx];
    let copy = match &bug.by {
        Restoration::Switch { .. } if halves.analysed.is_some() => {
            let why = "it names a static check, which cannot see a run-time switch";
            return Err(ControlVerdict::CouldNotApply(why.to_owned()));
        }
        Restoration::Switch { .. } => None,
        _ => {
            let no_copy = || ControlVerdict::NotRun("the target cannot be copied".to_owned());
            let copies = means.copies.as_deref_mut().ok_or_else(no_copy)?;
            let copy = change_copy(analysis, claim, (idx, halves), copies);
            Some(copy.map_err(ControlVerdict::CouldNotApply)?)
        }
    };
    if halves.to_run.is_empty() || claim.controls[idx].verdict != ControlVerdict::MadeFail {
        return Ok(());
    }

    let to_run = halves.to_run.iter().copied();
    let to_run: Vec<usize> = to_run.filter(|at| passes(&claim.checks[*at])).collect();
    let (Some(runner), false) = (means.runner.as_deref(), to_run.is_empty()) else {
        return Err(ControlVerdict::NotRun(WAITS_FOR_EXECUTION.to_owned()));
    };
    let in_copy = copy.map(|copy| {
        let methods: Vec<&Method> = to_run.iter().map(|at| &claim.claim.methods[*at]).collect();
        let mut in_copy = runner.for_copy(&copy.root);
        in_copy.prepare(&methods, ControlMode::Skip);
        in_copy
    });
    let runner = in_copy.as_ref().unwrap_or(runner);
    execute(runner, claim, (idx, halves), &to_run, bug);
    Ok(())
}

/// Confirms that the models and tests which failed in a changed copy pass in an unchanged one. A
/// test that needs a file which is not copied would otherwise seem to notice every bug. `passing`
/// lists those that are confirmed already.
fn confirm(
    claim: &mut Checked<'_>,
    idx: usize,
    means: &mut Means<'_>,
    passing: &mut Vec<Method>,
) -> Result<(), ControlVerdict> {
    let (methods, result) = (&claim.claim.methods, &mut claim.controls[idx]);
    let failed = result.failed_checks.iter().map(|check| &methods[*check]);
    let new: Vec<&Method> = failed
        .filter(|own| own.is_executed() && !passing.contains(own))
        .collect();
    let is_switch = matches!(claim.claim.bugs[idx].by, Restoration::Switch { .. });
    let (Some(runner), Some(copies), false) = (
        &means.runner,
        &mut means.copies,
        is_switch || new.is_empty(),
    ) else {
        return Ok(());
    };

    let copy = copies.change(TreeChange::Files(&[]));
    let mut runner = runner.for_copy(&copy.map_err(ControlVerdict::CouldNotApply)?.root);
    runner.prepare(&new, ControlMode::Skip);
    for method in new {
        if runner.observed(method, None).status != Status::Pass {
            result
                .failed_checks
                .retain(|check| !methods[*check].is_executed());
            return Err(ControlVerdict::CouldNotApply(format!(
                "an unchanged copy fails the check that {method}: it may need a file that is not copied"
            )));
        }
        passing.push(method.clone());
    }
    Ok(())
}

/// Puts the bug back in a copy of the target. For a patch or commit, also runs the static half.
fn change_copy(
    analysis: &Analysis<'_>,
    claim: &mut Checked<'_>,
    (idx, halves): (usize, &Halves),
    copies: &mut dyn Copies,
) -> Result<ChangedCopy, String> {
    let copy = match &claim.claim.bugs[idx].by {
        Restoration::Patch { file, text } => {
            let text = text.as_ref().ok_or(format!("`{file}` was not read"))?;
            copies.change(TreeChange::Patch(text))?
        }
        Restoration::Commit { revision, files } => {
            copies.change(TreeChange::Commit { revision, files })?
        }
        _ => {
            let control = &claim.claim.controls[idx];
            let plan = Plan::of(analysis, control, &claim.trail.followed)?;
            let files = plan.files(analysis.workspace)?;
            claim.controls[idx].edits = plan.edits;
            return copies.change(TreeChange::Files(&files));
        }
    };
    if copy.commit.is_some() {
        claim.control_digests[idx].clone_from(&copy.commit);
    }

    let workspace = copies.analyse(&copy.root)?;
    let named: BTreeSet<_> = claim.named_functions(analysis.workspace).collect();
    let plan = Plan::between(analysis.workspace, &workspace, &named);
    match &halves.analysed {
        Some(control) => {
            let changed = Analysis::of(&workspace, Some(analysis.workspace));
            claim.controls[idx] = control::run(analysis, &changed, &claim.trial(control, plan));
        }
        None => claim.controls[idx].edits = plan.edits,
    }
    let (versions, result) = ([&workspace, analysis.workspace], &claim.controls[idx]);
    claim
        .listing
        .offer(versions, &claim.claim.methods, (idx, Origin::Copy), result);
    Ok(copy)
}

/// Adds the results of the executed checks `to_run` to a control's result.
fn execute(
    runner: &Runner,
    claim: &mut Checked<'_>,
    (idx, halves): (usize, &Halves),
    to_run: &[usize],
    bug: &RestoredBug,
) {
    let (mut failed, mut unnoticed) = (Vec::new(), Vec::new());
    for check in to_run {
        let observed = runner.observed(&claim.claim.methods[*check], Some(bug));
        let execution = observed.execution.map(|execution| Execution {
            check: check + 1,
            control: Some(idx + 1),
            ..execution
        });
        claim.executions.extend(execution);
        match observed.status {
            Status::Fail => failed.push(*check),
            status => unnoticed.push((*check, status)),
        }
    }

    let result: &mut ControlResult = &mut claim.controls[idx];
    result.verdict = control::judge(&halves.executed, &failed, &unnoticed, &claim.checks);
    result.failed_checks.extend(failed);
    result.failed_checks.sort_unstable();
}

impl Checked<'_> {
    fn trial<'a>(&'a self, control: &'a Control, plan: Plan) -> Trial<'a> {
        Trial {
            control,
            checks: &self.checks,
            methods: &self.claim.methods,
            plan,
            followed: &self.trail.followed,
        }
    }
}
