//! A failing execution: its simplification and its report.

use std::time::{Duration, Instant};

use super::budget::{self, N_COMPLETE_MIN};
use super::notes::Note;
use super::probe_budget::{LimitReached, ProbeBudget};
use super::runs::{Ending, Run, Runs};
use super::signature::Signature;
use super::steps::{Row, Rows, StepKind};
use super::story::Cause;
use super::symptom::Symptom;
use super::table::{self, Names, Table};
use super::token::Schedule;
use super::{
    all_steps, divergence, faults, hang, nearby, one_thread, output, probe, protocol, scenarios,
    task_order,
};
use crate::faults::FAULTS_MAX;
use crate::json::json;
use crate::shared::{Actor, Choice, Plan, Policy, Seen};

/// The budget for removing the deviations of a failure, and that for shortening its delays.
const SIMPLIFY_EXECUTIONS: u64 = 300;
const SIMPLIFY_WORK: u64 = 3_000_000;
const DELAY_EXECUTIONS: u64 = 100;
const DELAY_WORK: u64 = 500_000;
/// The number of executions that are spent on a failure which is only a note.
const LATE_EXECUTIONS: u64 = 12;
/// The range of the time that is left for a failure after the search. It is only an outer limit.
const REPORT_TIME_MIN: Duration = Duration::from_secs(20);
const REPORT_TIME_MAX: Duration = Duration::from_secs(60);

/// Reports a failure that the search found, under a simpler schedule.
pub(super) fn report(runs: &mut Runs<'_>, mut run: Run) {
    // A saved schedule keeps its token.
    if runs.is_regression {
        return report_as_it_is(runs, run);
    }
    let output = runs.server.output();
    begin_report(runs, &run);
    let cut = simplify(runs, &mut run, None).err();
    examine_and_write(runs, &run, &output, cut.map(Note::NotSimplified));
}

/// Leaves time and work to examine a failure, even if the search has used all of its own.
pub(super) fn begin_report(runs: &mut Runs<'_>, run: &Run) {
    let time = runs.settings.budget.clamp(REPORT_TIME_MIN, REPORT_TIME_MAX);
    runs.deadline = runs.deadline.max(Instant::now() + time);
    let work = budget::work_of(runs.settings);
    runs.report_work_max = runs.work.saturating_add(work);

    if runs.settings.token.is_some() && run.harm().is_none() {
        one_thread::learn_for_replay(runs, run);
    }
    if runs.control.is_some() || run.harm().is_some() || run.ending == Ending::Steps {
        return;
    }
    let default = Schedule::of(Plan {
        policy: Policy::RoundRobin,
        work_max: (work / N_COMPLETE_MIN).max(2 * run.outcome.work()),
        ..run.schedule.plan
    });
    runs.seems_endless = runs.totals.n_truncated > 0
        || runs
            .run(&default)
            .is_some_and(|it| matches!(it.ending, Ending::Steps | Ending::Threads));
}

/// Reports the failure of the last execution under its own schedule.
pub(super) fn report_as_it_is(runs: &mut Runs<'_>, run: Run) {
    let output = runs.server.output();
    begin_report(runs, &run);
    examine_and_write(runs, &run, &output, None);
}

fn examine_and_write(runs: &mut Runs<'_>, run: &Run, first_output: &str, note: Option<Note>) {
    match examine(runs, run) {
        Ok((output, mut table)) => {
            table.notes.extend(note);
            write(runs, run, &output, table);
        }
        Err(Note::NotRepeated) if runs.settings.token.is_none() => {
            let cause = format!(
                "an execution failed, but not when its schedule was repeated: {}",
                message(run, first_output, &runs.settings.test)
            );
            protocol::end(
                runs,
                &json!({"kind": "not-deterministic", "cause": cause}),
                &[],
            );
        }
        // A lack of time says nothing about the failure.
        Err(reason) => write(runs, run, first_output, Table::without_steps(reason)),
    }
}

/// Returns the note on a failure that needs a longer delay than is allowed.
pub(super) fn late(runs: &mut Runs<'_>, run: &Run) -> String {
    let message = message(run, &runs.server.output(), &runs.settings.test);
    let mut simple = run.clone();
    let probe_budget = ProbeBudget::new(runs, LATE_EXECUTIONS, DELAY_WORK);
    // After a cut the delay is longer than it needs to be, but it still shows the failure.
    let _ = remove_deviations(runs, probe_budget, &mut simple, None);
    let delay_ms = simple.outcome.delay_ns.div_ceil(1_000_000);
    let summary = message.lines().next().unwrap_or_default();
    format!(
        "a failure that needs a long delay is not counted: {summary} (--max-delay {delay_ms}ms counts it)"
    )
}

/// Replaces a failing execution by a simpler one, which keeps the signature if one is given.
pub(super) fn simplify(
    runs: &mut Runs<'_>,
    run: &mut Run,
    signature: Option<Signature>,
) -> Result<(), LimitReached> {
    // Each check of a hang's signature records the execution.
    let share = if signature.is_some_and(|signature| signature.kind.needs_steps()) {
        4
    } else {
        1
    };
    let probe_budget = ProbeBudget::new(runs, FAULTS_MAX as u64, SIMPLIFY_WORK);
    let reduced = remove_faults(runs, probe_budget, run, signature);
    let probe_budget = ProbeBudget::new(runs, SIMPLIFY_EXECUTIONS / share, SIMPLIFY_WORK / share);
    let removed = remove_deviations(runs, probe_budget, run, signature);
    let probe_budget = ProbeBudget::new(runs, DELAY_EXECUTIONS / share, DELAY_WORK / share);
    reduced
        .and(removed)
        .and(shorten_delays(runs, probe_budget, run, signature))
}

/// Removes each fault without which a schedule fails alike.
fn remove_faults(
    runs: &mut Runs<'_>,
    mut probe_budget: ProbeBudget,
    run: &mut Run,
    signature: Option<Signature>,
) -> Result<(), LimitReached> {
    let all = run.schedule.plan.faults.given;
    for fault in all.iter() {
        let mut schedule = run.schedule.clone();
        let given = &mut schedule.plan.faults.given;
        *given = given
            .iter()
            .copied()
            .filter(|other| other.point != fault.point)
            .collect();
        if given.is_empty() {
            continue;
        }
        let again = probe_budget.run(runs, &schedule)?;
        if fails_alike(runs, run, &again, signature) {
            *run = again;
        }
    }
    Ok(())
}

/// Removes deviations from a failing schedule, in ever smaller chunks, while it fails alike. This is
/// delta debugging: Zeller and Hildebrandt, "Simplifying and isolating failure-inducing input" (2002).
fn remove_deviations(
    runs: &mut Runs<'_>,
    mut probe_budget: ProbeBudget,
    run: &mut Run,
    signature: Option<Signature>,
) -> Result<(), LimitReached> {
    let mut size = run.schedule.deviations.len();
    let mut end = size;
    loop {
        let mut schedule = run.schedule.clone();
        let n = schedule.deviations.len();
        if end == 0 {
            size = if size > 1 { size.div_ceil(2) } else { 0 };
            end = n;
        }
        if size == 0 || n == 0 {
            return Ok(());
        }
        let stop = end.min(n);
        end = stop.saturating_sub(size);
        schedule.deviations.drain(end..stop);
        limit_steps(runs, run, &mut schedule);
        let again = probe_budget.run(runs, &schedule)?;
        if fails_alike(runs, run, &again, signature) {
            *run = again;
        }
    }
}

/// Halves the longest delay of a failing schedule while it fails alike.
fn shorten_delays(
    runs: &mut Runs<'_>,
    mut probe_budget: ProbeBudget,
    run: &mut Run,
    signature: Option<Signature>,
) -> Result<(), LimitReached> {
    loop {
        let mut schedule = run.schedule.clone();
        let delays = schedule
            .deviations
            .iter_mut()
            .filter(|deviation| deviation.key.kind == Choice::Delay);
        let Some(longest) = delays.max_by_key(|delay| delay.value) else {
            return Ok(());
        };
        longest.value /= 2;
        limit_steps(runs, run, &mut schedule);
        let again = probe_budget.run(runs, &schedule)?;
        if !fails_alike(runs, run, &again, signature) {
            return Ok(());
        }
        *run = again;
    }
}

/// Ends an execution of a test that never ends once it is well past the failure.
fn limit_steps(runs: &Runs<'_>, failed: &Run, schedule: &mut Schedule) {
    if runs.seems_endless {
        schedule.plan.steps_max = probe::well_past(failed);
    }
}

/// Returns `true` if the last execution, `again`, fails as `run` does, without a longer delay.
fn fails_alike(runs: &mut Runs<'_>, run: &Run, again: &Run, signature: Option<Signature>) -> bool {
    again.ending == run.ending
        && !one_thread::has_only_moved(runs, again)
        && again.harm() == run.harm()
        && again.has_cycle() == run.has_cycle()
        && again.outcome.seen.has(Seen::CLOCK_SKEW) == run.outcome.seen.has(Seen::CLOCK_SKEW)
        && again.outcome.delay_ns <= run.outcome.delay_ns
        && signature.is_none_or(|wanted| nearby::has_signature(runs, again, wanted))
}

/// Records a failure, and returns its output and its table, or the reason why it has none.
pub(super) fn examine(runs: &mut Runs<'_>, run: &Run) -> Result<(String, Table), Note> {
    // The holders of a cycle need no passing schedule to explain them, and neither does a fault.
    let cause = (!run.has_cycle() && run.harm().is_none()).then(|| Cause::find(runs, run));
    let nearest = cause.as_ref().and_then(|cause| cause.nearest.as_ref());
    let mut schedule = run.schedule.clone();
    schedule.plan.focus = nearest.map_or(0, |nearest| nearest.decision);
    let mut again = runs.record(&schedule).ok_or(Note::NoTimeToRecord)?;
    if again.ending != run.ending {
        return Err(Note::NotRepeated);
    }
    again.verdict.clone_from(&run.verdict);
    let run = &again;
    let output = runs.server.output();
    let rows = Rows::of_last_execution(runs).ending_in(runs.server.shared(), run);
    let shared = runs.server.shared();
    let is_partial = shared.outcome.n_events < shared.tally.all;
    let threads = table::thread_names(shared, run, &runs.settings.test);

    let divergence = nearest.and_then(|nearest| divergence::compare(runs, nearest, &rows));
    let names = Names::new(&threads, &rows, divergence.as_ref());
    let mut table = table::render(&names, &rows, divergence.as_ref());
    let symptom = Symptom::of(run.ending, &output, &runs.settings.test);
    table.signature = Signature::of(&runs.places, run, &symptom, &rows);
    let cause = cause.unwrap_or_else(|| Cause::without_race(runs, run, &in_cycle(run, &rows)));
    table.story = cause.story(runs, run, &names);
    table.notes.extend(cause.note());
    if let Some(note) = task_order::change(run).and_then(|change| cause.note_on_order(change)) {
        match task_order::settles(runs, run) {
            Ok(is_settled) => table.notes.extend(is_settled.then_some(note)),
            Err(cut) => table.notes.push(Note::OrderUndecided(cut)),
        }
    }
    if run.ending.is_hang() && !run.has_cycle() {
        table.explanation = hang::explain(runs, run, names.clone());
    }
    table.notes.extend(all_steps::write(runs, run, Some(names)));

    if let Some(problem) = runs.places.symbolizer.problem() {
        table.notes.push(Note::NoLines(problem));
    } else if rows.is_empty() {
        table.notes.push(Note::NoStepInSource);
    }
    if is_partial {
        table.notes.push(Note::PartialSteps);
    }
    Ok((output, table))
}

/// Returns the actors from whose waits a cycle is told.
fn in_cycle(run: &Run, rows: &[Row]) -> Vec<Actor> {
    let mut stuck = Vec::from_iter(
        rows.iter()
            .filter(|row| run.has_cycle() && row.kind == StepKind::Stuck),
    );
    let holders = Vec::from_iter(
        stuck
            .iter()
            .flat_map(|row| &row.holders)
            .map(|hold| hold.holder),
    );
    // Bystanders only queue behind the holders.
    if stuck
        .iter()
        .any(|row| holders.contains(&row.actor) && row.lock.is_some())
    {
        stuck.retain(|row| holders.contains(&row.actor));
    } else if !holders.is_empty() {
        stuck.retain(|row| row.lock.is_some());
    }
    stuck.iter().map(|row| row.actor).collect()
}

/// Writes a failure and the verdict.
pub(super) fn write(runs: &mut Runs<'_>, run: &Run, output: &str, table: Table) {
    let symptom = Symptom::of_run(run, output, &runs.settings.test);
    // The table of a scenario's calls says who waits.
    let stuck = if run.scenario_run.is_some() {
        &[]
    } else {
        &table.stuck[..]
    };
    let message =
        symptom.message(stuck) + &faults::message_lines(&mut runs.places, &run.injected_faults);
    let token = match table.signature {
        Some(signature) => format!("{}~{signature}", run.schedule.token()),
        None => run.schedule.token(),
    };
    let mut line = json!({
        "line": "failure", "kind": symptom.id(), "message": message,
        "execution": runs.n_executions, "scheduler": "overlay",
        "preemptions": run.outcome.n_preemptions, "token": token,
        "steps_total": table.steps.len(), "steps": table.steps, "classes": table.classes,
    });
    if run.ending.is_hang() {
        line["explanation"] = json!(table.explanation);
    }
    if let Some(story) = table.story {
        line["story"] = story;
    }
    if run.scenario_run.is_some() {
        line["scenario"] = json!(scenarios::report::describe(runs, run));
        line["further"] = json!(runs.scenarios.further_failures);
    }
    if let Some(harm) = run.harm() {
        line["harm"] = json!(harm.id());
        line["faults"] = faults::injected_faults_to_json(&mut runs.places, &run.injected_faults);
    }
    if let Some(end) = output::end(output, &runs.settings.test) {
        line["output"] = json!(end);
        line["repeats_message"] = json!(output::repeats_message(output, &runs.settings.test));
    }
    protocol::write(runs.settings, &line);

    let mut notes = table.notes;
    let seen = run.outcome.seen;
    if runs.n_executions == 1 && !runs.is_regression && runs.settings.token.is_none() {
        notes.push(Note::FirstExecution);
    }
    if run.schedule.plan.varies_date
        && !seen.has(Seen::CONCURRENCY)
        && run.injected_faults.is_empty()
    {
        notes.push(Note::ClockSeed);
    }
    notes.extend(runs.scenarios.shrinking_cut.map(Note::NotShrunk));
    notes.extend(
        runs.scenarios
            .may_have_further_failures
            .then_some(Note::NotAllFailures),
    );
    notes.extend(run.outcome.has_stray_panic.then_some(Note::StrayPanic));
    notes.extend(seen.has(Seen::INPUT).then_some(Note::EmptyInput));
    notes.extend(task_order::change(run).map(Note::ChangedOrder));
    if run.outcome.delay_ns > 0 {
        notes.push(Note::Delay {
            delay: Duration::from_nanos(run.outcome.delay_ns),
            is_limited: !run.has_cycle(),
        });
    }
    if seen.has(Seen::TIME) && seen.has_any(&[Seen::SOCKET, Seen::PROCESS]) {
        notes.push(Note::VirtualClock);
    }
    protocol::end(runs, &json!({"kind": "failed"}), &notes);
}

/// Describes a failure, given the output of its execution.
pub(super) fn message(run: &Run, output: &str, test: &str) -> String {
    Symptom::of_run(run, output, test).message(&[])
}
