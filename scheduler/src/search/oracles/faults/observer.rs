//! The link between executions and the rules. It writes the record, and makes the control runs that the
//! rules ask for.

use super::cancel::FinalState;
use super::record::{ControlRun, Observation, Record};
use super::verdict::{self, FAILED_ASSERTION};
use crate::cancel::Control;
use crate::faults::FaultKind;
use crate::search::executor::fault_verdict::Verdict;
use crate::search::executor::run::{Ending, Run};
use crate::search::executor::symptom::Symptom;
use crate::search::oracles::Oracle;
use crate::shared::{Recording, Seen};

/// Judges the last execution, which may be repeated for that. Returns `None` if the time is up.
pub(crate) fn judge(oracle: &mut Oracle<'_>, run: &Run) -> Option<Verdict> {
    // A note quotes the output, which a control run would replace.
    let output = oracle.runs.server.output();
    let observed = observe(oracle, run, Recording::Off);
    let mut locations = oracle.runs.places.locate(observed.addresses());
    let mut controls = Vec::new();
    let mut verdict = loop {
        let record = Record {
            run: &observed,
            controls: &controls,
            locations,
        };
        let control = match verdict::judge(&record) {
            Ok(verdict) => break verdict,
            Err(control) => control,
        };
        let observation = run_control(oracle, run, control)?;
        locations = oracle.runs.places.locate(observation.addresses());
        controls.push((control, observation));
    };

    if let Verdict::Survives(notes) = &mut verdict
        && let Some(note) = notes.iter_mut().find(|note| note.id == FAILED_ASSERTION)
    {
        let symptom = Symptom::of(run.ending, &output, &oracle.runs.settings.test);
        note.text += &format!(": {}", symptom.first_cause());
    }
    Some(verdict)
}

fn run_control(oracle: &mut Oracle<'_>, run: &Run, control: ControlRun) -> Option<Observation> {
    let mut schedule = run.schedule.clone();
    let faults = &mut schedule.plan.faults;
    match control {
        ControlRun::Faultless | ControlRun::FaultlessTraced => faults.given.clear(),
        ControlRun::Traced | ControlRun::Repeated => {}
        ControlRun::Cancel(variation) => {
            faults.control = variation;
            if variation != Control::LongDrain {
                faults.given.retain(|fault| fault.kind != FaultKind::Cancel);
            }
        }
    }
    let (again, recording) = match control {
        ControlRun::Traced | ControlRun::FaultlessTraced => {
            (oracle.trace(&schedule)?, Recording::Traces)
        }
        _ => (oracle.execute(&schedule, Recording::Off)?, Recording::Off),
    };
    Some(observe(oracle, &again, recording))
}

/// Copies the last execution out of the shared memory.
fn observe(oracle: &mut Oracle<'_>, run: &Run, recording: Recording) -> Observation {
    let shared = oracle.runs.server.shared();
    let log = &shared.faults;
    let trace = shared
        .trace
        .entries()
        .filter(|_| recording == Recording::Traces);
    Observation {
        ending: run.ending,
        main: run.main_waiter(),
        // The oracle of a scenario has shown that the error does not explain the wait.
        is_tolerated: run.schedule.plan.faults.is_tolerated
            || (run.violation().is_some()
                && run
                    .injected_faults
                    .iter()
                    .all(|it| it.fault.kind == FaultKind::Io)),
        has_cycle: run.has_cycle(),
        is_cut: run.outcome.is_cut,
        is_at_limit: is_at_limit(run),
        injected_faults: run.injected_faults.clone(),
        facts: log.facts.to_vec(),
        lacks_facts: log.facts.is_cut,
        trace: trace.map(<[_]>::to_vec),
        start_of_code: shared.trace.start_of_code,
        cancel: FinalState {
            phase: log.cancel.phase,
            target: log.cancel.target,
            drain: log.cancel.drain,
            tasks: log.cancel.tasks.to_vec(),
            main: log.cancel.main,
        },
    }
}

/// Returns `true` if the execution's end may be due to the scheduler.
fn is_at_limit(run: &Run) -> bool {
    let is_skewed = run.outcome.seen.has(Seen::CLOCK_SKEW);
    match run.ending {
        Ending::Passed => false,
        Ending::Spins | Ending::Ticks => false,
        Ending::Steps => run.outcome.is_cut || (is_skewed && run.schedule.plan.limit_shift > 0),
        Ending::Failed(_) | Ending::Killed(_) | Ending::Deadlock | Ending::OnlyTimers => is_skewed,
        Ending::WaitsOutside
        | Ending::Threads
        | Ending::NeedsCurrentThread
        | Ending::Unsupported => true,
    }
}
