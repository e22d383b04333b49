//! The search for a failure near a schedule that no longer leads to it.
//!
//! A deviation names a decision by its index in a thread, so each step that logging or an edit adds
//! moves that thread's later ones. The search moves the indices, and samples on from a prefix.

use std::collections::BTreeSet;

use crate::panic_report::PANIC;
use crate::random::{Random, mix};
use crate::search::base::notes::LimitReached;
use crate::search::base::token::Schedule;
use crate::search::executor::panics::Panics;
use crate::search::executor::run::Run;
use crate::search::executor::symptom::Symptom;
use crate::search::explain::probe_budget::ProbeBudget;
use crate::search::oracles::{Oracle, faults};
use crate::search::trace::fingerprints::fingerprints;
use crate::search::trace::signature::{Kind, Signature};
use crate::search::trace::steps::Rows;
use crate::shared::{Choice, Seen, Strategy};

/// The work of taking an event's stack trace.
const EVENT_WORK: u64 = 20;

/// The result of a search that did not find the failure.
pub(crate) struct Missed {
    pub(crate) cut: LimitReached,
    pub(crate) n_executions: u64,
    /// The first execution that failed in another way.
    pub(crate) other: Option<Box<Run>>,
}

/// Returns an execution with the wanted failure, and the number of executions up to it. Without a
/// signature, any failure will do. `exact` is the execution that `schedule` gives today.
pub(crate) fn find(
    oracle: &mut Oracle<'_>,
    mut probe_budget: ProbeBudget,
    schedule: &Schedule,
    exact: &Run,
    wanted: Option<Signature>,
) -> Result<(Run, u64), Missed> {
    let mut random = Random(schedule.plan.seed);
    let mut other = None;
    let mut n_executions = 0_u64;
    loop {
        let has_faults = !schedule.plan.faults.given.is_empty();
        let candidate = if has_faults && n_executions.is_multiple_of(2) {
            with_moved_faults(&mut random, schedule)
        } else if n_executions.is_multiple_of(3) && !schedule.deviations.is_empty() {
            shifted(&mut random, schedule)
        } else {
            resampled(oracle, &mut random, schedule, exact)
        };
        let run = match probe_budget.run(oracle, &candidate) {
            Ok(run) => run,
            Err(cut) => {
                return Err(Missed {
                    cut,
                    n_executions,
                    other,
                });
            }
        };
        n_executions += 1;

        let is_match = match wanted {
            Some(wanted) => has_signature(oracle, &run, wanted),
            None => counts_as_failure(oracle, &run),
        };
        if is_match {
            return Ok((run, n_executions));
        }
        // The signature of a hang has cost two further executions.
        if let n_events @ 1.. = oracle.runs.server.shared().outcome.n_events as u64 {
            probe_budget.spend(2 * run.outcome.work() + n_events * EVENT_WORK);
        }
        if other.is_none() && counts_as_failure(oracle, &run) {
            other = Some(Box::new(run));
        }
    }
}

/// Returns `true` if the last execution has this failure.
pub(crate) fn has_signature(oracle: &mut Oracle<'_>, run: &Run, wanted: Signature) -> bool {
    let has_fingerprints = wanted.of_fingerprints.is_some();
    Kind::of(run) == Some(wanted.kind)
        && identify(oracle, run, has_fingerprints).is_some_and(|(it, _)| it == wanted)
}

/// Returns the signature and the fingerprints of the last execution, if the request needs those.
pub(crate) fn fingerprinted(
    oracle: &mut Oracle<'_>,
    run: &Run,
) -> Option<(Signature, BTreeSet<u32>)> {
    let is_needed = oracle.runs.settings.search.needs_fingerprints();
    is_needed.then(|| identify(oracle, run, true))?
}

fn identify(
    oracle: &mut Oracle<'_>,
    run: &Run,
    has_fingerprints: bool,
) -> Option<(Signature, BTreeSet<u32>)> {
    let kind = Kind::of(run)?;
    let output = oracle.runs.server.output();
    let symptom = Symptom::of(run.ending, &output, &oracle.runs.settings.test);
    let mut silent_panics = Vec::new();
    if has_fingerprints && !output.contains(PANIC) {
        silent_panics.extend(Panics::of_last_execution(&mut oracle.runs, run).places());
    }
    let mut rows = Vec::new();
    if kind.needs_steps() || (has_fingerprints && kind == Kind::Livelock) {
        let again = oracle.record(&run.schedule)?;
        rows = Rows::of_last_execution(&mut oracle.runs, faults::describe)
            .ending_in(oracle.runs.server.shared(), &again);
    }
    let mut signature = Signature::of(&oracle.runs.places, run, &symptom, &rows)?;
    let mut all = BTreeSet::new();
    if has_fingerprints {
        all = fingerprints(
            &oracle.runs.places,
            (kind, run),
            &symptom,
            &rows,
            &silent_panics,
        );
        signature.of_fingerprints = Some(all.iter().fold(0, |hash, it| mix(hash, (*it).into())));
    }
    Some((signature, all))
}

/// Returns `true` for a failure that is due neither to a limit nor to the virtual clock.
fn counts_as_failure(oracle: &Oracle<'_>, run: &Run) -> bool {
    match Kind::of(run) {
        None | Some(Kind::Livelock) => false,
        Some(Kind::Cycle) => true,
        Some(Kind::Exit | Kind::Signal | Kind::Wait | Kind::Victim) => {
            run.outcome.delay_ns <= oracle.runs.settings.max_delay_ns
                && !run.outcome.seen.has_any(&[Seen::SPED_UP, Seen::CLOCK_SKEW])
        }
    }
}

/// Moves a fault to another visit, together with the later ones of its kind.
fn with_moved_faults(random: &mut Random, schedule: &Schedule) -> Schedule {
    let mut moved = if schedule.deviations.is_empty() || random.one_in(2) {
        schedule.clone()
    } else {
        shifted(random, schedule)
    };
    let faults = &mut moved.plan.faults.given;
    let from = random.among(faults);
    let reach = random.among(&[2, 8, 32, from.index as usize + 1]);
    let distance = (1 + random.below(reach) as i32) * random.among(&[1, -1]);
    for fault in faults.iter_mut() {
        if fault.kind == from.kind && fault.index >= from.index {
            fault.point = 0;
            fault.index = fault.index.saturating_add_signed(distance);
        }
    }
    moved
}

/// Moves some deviations, each together with the later ones of its thread.
fn shifted(random: &mut Random, schedule: &Schedule) -> Schedule {
    let mut shifted = schedule.clone();
    for _ in 0..=random.below(schedule.deviations.len().min(3)) {
        let from = random.among(&shifted.deviations).key;
        let reach = random.among(&[2, 8, 32, from.index as usize + 1]);
        let distance = 1 + random.below(reach) as u32;
        let has_lost_steps = random.one_in(4);
        for deviation in &mut shifted.deviations {
            let key = &mut deviation.key;
            if (key.kind, key.thread) == (from.kind, from.thread) && key.index >= from.index {
                key.index = if has_lost_steps {
                    key.index.saturating_sub(distance)
                } else {
                    key.index.saturating_add(distance)
                };
            }
        }
    }
    shifted
}

/// Keeps the execution up to one of its deviations, or none of it, and leaves the rest to a sampler.
fn resampled(
    oracle: &Oracle<'_>,
    random: &mut Random,
    schedule: &Schedule,
    exact: &Run,
) -> Schedule {
    use Strategy::{Nested, Pct, Pos, Sites};
    let mut sample = Schedule::of(schedule.plan);
    let plan = &mut sample.plan;
    if !exact.decisions.is_empty() && random.one_in(2) {
        let n_kept = random.below(exact.decisions.len());
        plan.n_fixed = exact.decisions[n_kept].number - 1;
        sample
            .deviations
            .extend(exact.schedule.deviations.iter().take(n_kept));
    } else if random.one_in(3) {
        // A logger may have drawn the random numbers that the failure needs.
        plan.seed = random.next();
    }
    // A fault's point stays valid under another schedule, and a token has only its index.
    if exact.injected_faults.len() == plan.faults.given.len() {
        plan.faults = exact.schedule.plan.faults;
    }
    plan.variant = random.next();
    plan.strategy = if exact.outcome.seen.has(Seen::NESTING) && random.one_in(4) {
        Nested
    } else {
        random.among(&[Strategy::Random, Pct, Pos, Sites])
    };
    plan.n_choices = exact.outcome.n_choices;
    plan.keeps_order = oracle.runs.keeps_order();
    for deviation in &schedule.deviations {
        if deviation.key.kind == Choice::Delay {
            plan.max_delay_ns = plan.max_delay_ns.saturating_add(deviation.value);
        }
    }
    if plan.max_delay_ns > 0 {
        // The same timer may now be a little further away.
        let delay_ns = plan.max_delay_ns.saturating_add(plan.max_delay_ns / 100);
        plan.max_delay_ns = delay_ns.max(oracle.runs.settings.max_delay_ns);
    }
    sample
}
