//! Runs the controls of all claims.
//!
//! A control has a static half, which analyses the code with the bug put back, and an executed
//! half, which runs models and tests against it. Each half that applies must notice the bug.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use super::checked::Checked;
use super::{Activity, Means};
use crate::audit::listing::Origin;
use crate::base::analysis::Analysis;
use crate::base::digests::sha256;
use crate::checks::outcome::Status;
use crate::controls::{self, Plan, Trial};
use crate::execution::copies::{Copies, TreeChange, confirm_in_copy, observe_old_code};
use crate::execution::{ControlMode, ExecutionResult, Observed, Runner, expects_hang};
use crate::internal::{CheckResult, ControlResult, ControlVerdict, Execution, Remark};
use crate::{Control, Method, Restoration};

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
        fail_by_known_hangs(claim);
        for (idx, control) in claim.claim.controls.iter().enumerate() {
            let not_run = why_not_run(claim, idx, mode);
            let verdict = not_run.clone().unwrap_or(ControlVerdict::MadeFail);
            claim
                .controls
                .push(controls::without_edits(control, verdict));
            claim.control_digests.push(digest(claim, idx));
            if not_run.is_none() {
                positions.push((at, idx, Halves::of(claim, idx)));
            }
        }
    }

    if let Some(runner) = means.runner.as_deref_mut() {
        prepare(runner, claims, &positions);
    }
    run_edits(analysis, claims, &positions, report_progress);

    run_whole_undos(analysis, claims, &positions, report_progress);
    run_commits(analysis, claims, &positions, means, report_progress);

    let mut failures = BTreeMap::new();
    for (at, idx, halves) in &positions {
        let claim = &mut claims[*at];
        let by = &claim.claim.bugs[*idx].by;
        let is_analysed = *by == Restoration::Edits || by.commit().is_some() || by.undo().is_some();
        if !is_analysed || !halves.to_run.is_empty() {
            report_progress(*at, Activity::Control(idx + 1));
            match run_rest(analysis, claim, (*idx, halves), means) {
                Ok(failed) => _ = failures.insert((*at, *idx), failed),
                Err(verdict) => claim.controls[*idx].verdict = verdict,
            }
        }
    }

    // The unchanged copy comes last, so that it is built once.
    for (at, idx, _) in &positions {
        let claim = &mut claims[*at];
        let failed = failures.remove(&(*at, *idx)).unwrap_or_default();
        if let Some(runner) = means.runner.as_deref_mut() {
            search_as_hard(runner, claim, &failed);
        }
        if let Err(verdict) = confirm(claim, (*idx, &failed), means) {
            claim.controls[*idx].verdict = verdict;
        }
        // Every control starts as noticed, so one that no half concerns must not stay that way.
        let result = &mut claim.controls[*idx];
        if result.verdict == ControlVerdict::MadeFail && result.failed_checks.is_empty() {
            let why = "none of the passing checks can detect the bug that it puts back";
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

/// Fails the checks whose test hangs, if a control that keeps the test says that the bug does that.
fn fail_by_known_hangs(claim: &mut Checked<'_>) {
    for run in claim
        .executions
        .iter()
        .filter(|own| own.result == ExecutionResult::Hung)
    {
        let why = run.failure.as_ref().unwrap_or(&run.summary);
        let mut bugs = claim.claim.bugs.iter();
        if bugs.any(|bug| bug.by.keeps_tests() && expects_hang(Some(bug), why)) {
            claim.checks[run.check - 1].outcome.status = Status::Fail;
        }
    }
}

fn passes(check: &CheckResult) -> bool {
    check.outcome.status == Status::Pass
}

fn why_not_run(claim: &Checked<'_>, idx: usize, mode: ControlMode) -> Option<ControlVerdict> {
    let checks = &claim.checks;
    let why = if mode == ControlMode::Skip {
        "`--no-controls` skips putting the bug back"
    } else if checks
        .iter()
        .any(|check| check.outcome.status == Status::Fail)
    {
        "a check already fails before the bug is put back"
    } else if only_awaits_execution(claim, idx) {
        return Some(ControlVerdict::AwaitsExecution);
    } else if !checks.iter().any(passes) {
        "no check passes even before the bug is put back"
    } else {
        return None;
    };
    Some(ControlVerdict::NotRun(why.to_owned()))
}

/// Returns `true` if a control, or its executed half, lacks a model or test that passes.
pub(super) fn awaits_execution(claim: &Checked<'_>, idx: usize) -> bool {
    let to_run = Halves::of(claim, idx).to_run;
    let is_half_waiting = claim.checks.iter().any(passes)
        && !to_run.is_empty()
        && !to_run.iter().any(|check| passes(&claim.checks[*check]));
    is_half_waiting || only_awaits_execution(claim, idx)
}

/// Returns `true` if all checks that could notice a control are models or tests that did not pass.
fn only_awaits_execution(claim: &Checked<'_>, idx: usize) -> bool {
    let (checks, methods) = (&claim.checks, &claim.claim.methods);
    let named = &claim.claim.controls[idx].checks;
    let is_switch = matches!(claim.claim.bugs[idx].by, Restoration::Switch { .. });
    let is_concerned = |at: &usize| match named.is_empty() {
        true => !is_switch || methods[*at].is_executed(),
        false => named.contains(at),
    };
    let concerned: Vec<usize> = (0..checks.len()).filter(is_concerned).collect();
    let is_waiting = |at: &usize| methods[*at].is_executed() && !passes(&checks[*at]);
    !concerned.is_empty() && concerned.iter().all(is_waiting)
}

/// Returns the identity of the change that a control makes, if the manifest determines it.
fn digest(claim: &Checked<'_>, idx: usize) -> Option<String> {
    match &claim.claim.bugs[idx].by {
        Restoration::Edits => Some(sha256(&controls::described(&claim.claim.controls[idx]))),
        Restoration::Undo(undo) => Some(sha256(&undo.described())),
        Restoration::Patch { text, .. } => text.as_deref().map(sha256),
        Restoration::Commit { .. }
        | Restoration::CommitWithTests { .. }
        | Restoration::Switch { .. } => None,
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
        let Some(control) = &halves.analysed else {
            continue;
        };
        let plan = match &claim.claim.bugs[*idx].by {
            Restoration::Edits => Plan::of(analysis, control, &claim.trail.followed),
            Restoration::Undo(undo) if undo.edits_functions() => {
                Plan::of_undo(analysis.workspace, undo)
            }
            _ => continue,
        };
        match plan {
            Ok(plan) => {
                tried.push((*at, *idx, plan.moved.clone()));
                trials.push(claim.trial(control, plan));
            }
            Err(why) => {
                let result = controls::without_edits(control, ControlVerdict::CouldNotApply(why));
                results.push(((*at, *idx, None), result));
            }
        }
    }

    let announce = &mut |trial: usize| {
        report_progress(tried[trial].0, Activity::Control(tried[trial].1 + 1));
    };
    let ran = controls::run_all(analysis, &trials, announce, &|trial, edited, result| {
        let (claim, control) = (&claims[tried[trial].0], (tried[trial].1, Origin::Edit));
        let versions = [edited, analysis.workspace];
        claim
            .listing
            .offer(versions, &claim.claim.methods, control, result);
    });
    results.extend(tried.into_iter().zip(ran));
    for ((at, idx, moved), result) in results {
        let remark = moved.map(|moved| format!("control {}: {moved}", idx + 1));
        claims[at].remarks.extend(remark.map(Remark::new));
        claims[at].controls[idx] = result;
    }
}

/// Runs the static half of the undos that `run_edits` leaves: those of whole files, and those that
/// only a test must notice. Controls with the same edits share one analysis.
fn run_whole_undos(
    analysis: &Analysis<'_>,
    claims: &mut [Checked<'_>],
    positions: &[(usize, usize, Halves)],
    report_progress: &mut dyn FnMut(usize, Activity),
) {
    let mut undos = BTreeMap::new();
    for position @ (at, idx, halves) in positions {
        let undo = claims[*at].claim.bugs[*idx].by.undo();
        if let Some(undo) = undo.filter(|undo| !undo.edits_functions() || halves.analysed.is_none())
        {
            undos
                .entry(&undo.id)
                .or_insert((undo, Vec::new()))
                .1
                .push(position);
        }
    }

    for (undo, positions) in undos.into_values() {
        let workspace = undo.applied_to(analysis.workspace);
        let changed = workspace
            .as_ref()
            .map(|changed| Analysis::of(changed, Some(analysis.workspace)));
        for (at, idx, halves) in positions {
            if halves.to_run.is_empty() {
                report_progress(*at, Activity::Control(idx + 1));
            }
            let claim = &mut claims[*at];
            match &changed {
                Ok(changed) => run_static_half((analysis, changed), claim, (*idx, halves)),
                Err(why) => {
                    claim.controls[*idx].verdict = ControlVerdict::CouldNotApply((*why).clone())
                }
            }
        }
    }
}

/// Runs the static half of every control that goes back to a commit. Controls with the same change
/// share one analysis.
fn run_commits(
    analysis: &Analysis<'_>,
    claims: &mut [Checked<'_>],
    positions: &[(usize, usize, Halves)],
    means: &mut Means<'_>,
    report_progress: &mut dyn FnMut(usize, Activity),
) {
    let mut changes: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for position @ (at, idx, _) in positions {
        let claim = claims[*at].claim;
        if let Some(change) = claim.bugs[*idx].by.commit() {
            changes.entry(change).or_default().push(position);
        }
    }

    for ((revision, files), positions) in changes {
        let copies = means.copies.as_deref_mut();
        let commit = copies.as_ref().and_then(|own| own.commit(revision));
        let workspace = copies.ok_or_else(no_copy).and_then(|copies| {
            let analysed = copies.analyse_commit(revision, files);
            analysed.map_err(ControlVerdict::CouldNotApply)
        });
        let changed = workspace
            .as_deref()
            .map(|own| Analysis::of(own, Some(analysis.workspace)));
        for (at, idx, halves) in positions {
            let claim = &mut claims[*at];
            claim.control_digests[*idx].clone_from(&commit);
            match &changed {
                Ok(changed) => {
                    if halves.to_run.is_empty() {
                        report_progress(*at, Activity::Control(idx + 1));
                    }
                    run_static_half((analysis, changed), claim, (*idx, halves));
                }
                // A test may notice a change outside the sources.
                Err(_) if halves.analysed.is_none() && !halves.to_run.is_empty() => {}
                Err(verdict) => claim.controls[*idx].verdict = (*verdict).clone(),
            }
        }
    }
}

fn no_copy() -> ControlVerdict {
    ControlVerdict::NotRun("the audited code cannot be copied".to_owned())
}

/// Runs the halves of a control that need a switch or a whole copy of the target. Returns the runs
/// that failed, each with the index of its check.
fn run_rest(
    analysis: &Analysis<'_>,
    claim: &mut Checked<'_>,
    (idx, halves): (usize, &Halves),
    means: &mut Means<'_>,
) -> Result<Vec<(usize, Observed)>, ControlVerdict> {
    let (bug, methods) = (&claim.claim.bugs[idx], &claim.claim.methods);
    let mut copy = None;
    match &bug.by {
        Restoration::Switch { .. } if halves.analysed.is_some() => {
            let why =
                "it turns the bug on at run time, but names a check that only reads the source";
            return Err(ControlVerdict::CouldNotApply(why.to_owned()));
        }
        Restoration::Edits | Restoration::Patch { .. } => {
            let copies = means.copies.as_deref_mut().ok_or_else(no_copy)?;
            let changed = change_copy(analysis, claim, (idx, halves), copies);
            copy = Some(changed.map_err(ControlVerdict::CouldNotApply)?);
        }
        _ => {}
    }
    if halves.to_run.is_empty() || claim.controls[idx].verdict != ControlVerdict::MadeFail {
        return Ok(Vec::new());
    }

    let to_run = halves.to_run.iter().copied();
    let to_run: Vec<usize> = to_run.filter(|at| passes(&claim.checks[*at])).collect();
    let (Some(runner), false) = (means.runner.as_deref_mut(), to_run.is_empty()) else {
        return Err(ControlVerdict::AwaitsExecution);
    };
    let methods: Vec<&Method> = to_run.iter().map(|at| &methods[*at]).collect();
    let observed = match (copy, &bug.by) {
        (Some(root), _) => runner.observe_in_copy(&methods, Some(bug), || Ok(root)),
        (None, Restoration::Switch { .. }) => Ok(methods
            .iter()
            .map(|own| runner.observed(own, Some(bug)))
            .collect()),
        (None, _) => {
            let copies = means.copies.as_deref_mut().ok_or_else(no_copy)?;
            observe_old_code((runner, copies), analysis.workspace, &methods, bug)
        }
    };
    let observed = observed.map_err(ControlVerdict::CouldNotApply)?;
    let mut runs = Vec::from_iter(to_run.into_iter().zip(observed));
    add_executed(claim, (idx, halves), runs.iter().cloned());
    runs.retain(|(_, run)| run.status == Status::Fail);
    Ok(runs)
}

/// Gives the audited code the schedule and the number of executions that made a control fail. A
/// counted search may otherwise pass before it comes to them.
fn search_as_hard(runner: &mut Runner, claim: &mut Checked<'_>, failed: &[(usize, Observed)]) {
    for (check, failure) in failed.iter().filter(|(_, run)| run.search.is_some()) {
        let method = failure.demand_on(&claim.claim.methods[*check]);
        runner.prepare(&[&method], ControlMode::Skip);
        let observed = runner.observed(&method, None);
        claim.checks[*check].outcome.status = observed.status;

        let mut runs = claim.executions.iter_mut();
        let earlier = runs.find(|run| run.check == check + 1 && run.control.is_none());
        if let (Some(earlier), Some(run)) = (earlier, observed.execution) {
            *earlier = Execution {
                check: check + 1,
                ..run
            };
        }
    }
}

/// Withdraws the failures of a control's models and tests, if one of them fails in any copy.
fn confirm(
    claim: &mut Checked<'_>,
    (idx, failed): (usize, &[(usize, Observed)]),
    means: &mut Means<'_>,
) -> Result<(), ControlVerdict> {
    let (methods, result) = (&claim.claim.methods, &mut claim.controls[idx]);
    let is_switch = matches!(claim.claim.bugs[idx].by, Restoration::Switch { .. });
    let (Some(runner), Some(copies), false) = (&mut means.runner, &mut means.copies, is_switch)
    else {
        return Ok(());
    };

    for (check, failure) in failed {
        if let Err(why) = confirm_in_copy((runner, *copies), &methods[*check], failure) {
            result
                .failed_checks
                .retain(|check| !methods[*check].is_executed());
            return Err(ControlVerdict::CouldNotApply(why));
        }
    }
    Ok(())
}

/// Applies a control's patch or edits to a copy of the target, and returns the copy's root. For a
/// patch, also runs the static half.
fn change_copy(
    analysis: &Analysis<'_>,
    claim: &mut Checked<'_>,
    (idx, halves): (usize, &Halves),
    copies: &mut dyn Copies,
) -> Result<PathBuf, String> {
    let Restoration::Patch { file, text } = &claim.claim.bugs[idx].by else {
        let control = &claim.claim.controls[idx];
        let plan = Plan::of(analysis, control, &claim.trail.followed)?;
        let files = plan.files(analysis.workspace)?;
        claim.controls[idx].edits = plan.edits;
        return Ok(copies.change(TreeChange::Files(&files))?.root);
    };

    let text = text.as_ref().ok_or(format!("`{file}` was not read"))?;
    let root = copies.change(TreeChange::Patch(text))?.root;
    let workspace = copies.analyse(&root)?;
    let changed = Analysis::of(&workspace, Some(analysis.workspace));
    run_static_half((analysis, &changed), claim, (idx, halves));
    Ok(root)
}

/// Runs a control's static checks in a changed copy, and records the functions that differ in it.
fn run_static_half(
    (analysis, changed): (&Analysis<'_>, &Analysis<'_>),
    claim: &mut Checked<'_>,
    (idx, halves): (usize, &Halves),
) {
    let named: BTreeSet<_> = claim.named_functions(analysis.workspace).collect();
    let plan = Plan::between(analysis.workspace, changed.workspace, &named);
    match &halves.analysed {
        Some(control) => {
            claim.controls[idx] = controls::run(analysis, changed, &claim.trial(control, plan));
        }
        None => claim.controls[idx].edits = plan.edits,
    }
    let (versions, result) = (
        [changed.workspace, analysis.workspace],
        &claim.controls[idx],
    );
    claim
        .listing
        .offer(versions, &claim.claim.methods, (idx, Origin::Copy), result);
}

/// Adds the results of executed checks, each with its index, to a control's result.
fn add_executed(
    claim: &mut Checked<'_>,
    (idx, halves): (usize, &Halves),
    results: impl Iterator<Item = (usize, Observed)>,
) {
    let (mut failed, mut unnoticed) = (Vec::new(), Vec::new());
    for (check, observed) in results {
        let execution = observed.execution.map(|execution| Execution {
            check: check + 1,
            control: Some(idx + 1),
            ..execution
        });
        claim.executions.extend(execution);
        match observed.status {
            Status::Fail => failed.push(check),
            status => unnoticed.push((check, status)),
        }
    }

    let result: &mut ControlResult = &mut claim.controls[idx];
    result.verdict = controls::judge(&halves.executed, &failed, &unnoticed, &claim.checks);
    result.failed_checks.extend(failed);
    result.failed_checks.sort_unstable();
}

impl Checked<'_> {
    fn trial<'a>(&'a self, control: &'a Control, plan: Plan) -> Trial<'a> {
        Trial {
            control,
            checks: &self.checks,
            methods: &self.claim.methods,
            assumed: &self.assumed,
            plan,
            followed: &self.trail.followed,
        }
    }
}
