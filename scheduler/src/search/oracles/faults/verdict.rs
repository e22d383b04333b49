//! The verdict on an execution in which a fault was injected. The test's own result says little, because
//! a test that is handed an error usually fails.

use std::collections::BTreeSet;

use super::evidence::Evidence;
use super::hangs::{self, Blame};
use super::record::{ControlRun, Observation, Record};
use super::{Rules, cancel, deaths, rules};
use crate::faults::{FactKind, FaultKind, InjectedFault};
use crate::search::executor::fault_verdict::{FaultNote, Harm, Verdict};
use crate::search::executor::run::Ending;
use crate::search::trace::history::History;
use crate::sys::Signal;

/// The id of the note on a test that has failed without being told of the fault.
pub(super) const FAILED_ASSERTION: &str = "failed-assertion";

/// Returns the verdict on a record, or the control run that the record still lacks for that.
pub(super) fn judge(record: &Record<'_>) -> Result<Verdict, ControlRun> {
    // After an edit, a token may name another point.
    for injected_fault in &record.run.injected_faults {
        if !rules(injected_fault.fault.kind)
            .is_worth_trying(record.locations, &injected_fault.point)
        {
            return Ok(Verdict::Survives(Vec::new()));
        }
    }
    if record.run.has_injected(FaultKind::Cancel) {
        cancel::judge(record, judge_ending)
    } else {
        judge_ending(record)
    }
}

fn judge_ending(record: &Record<'_>) -> Result<Verdict, ControlRun> {
    let mut run = record.run;
    if run.has_cycle {
        return Ok(Verdict::Fails(Harm::Hang));
    }
    if run.is_at_limit {
        return Ok(Verdict::Unknown);
    }

    let mut baseline = None;
    if needs_trace(run) {
        let faultless = if run.ending.is_hang() && run.has_shrunk() {
            ControlRun::FaultlessTraced
        } else {
            ControlRun::Faultless
        };
        baseline = Some(record.control(faultless)?);
        let traced = record.control(ControlRun::Traced)?;
        if traced.ending != run.ending || traced.injected_faults.len() != run.injected_faults.len()
        {
            return Ok(Verdict::Unknown);
        }
        run = traced;
    }
    if run.lacks_facts {
        return Ok(Verdict::Unknown);
    }

    let history = run.trace.as_deref().map(History::of);
    let baseline_trace = baseline.and_then(|baseline| baseline.trace.as_deref());
    Ok(weigh(&Evidence {
        run,
        baseline: baseline.map_or(&[], |baseline| &baseline.facts),
        history: history.as_ref(),
        baseline_history: baseline_trace.map(History::of).as_ref(),
        locations: record.locations,
    }))
}

fn needs_trace(run: &Observation) -> bool {
    run.ending.is_hang()
        || (run.has_background_panic() && deaths::may_go_unnoticed(run))
        || rules_of(&run.injected_faults).any(|rules| rules.needs_trace(&run.facts))
}

/// Returns the rules of the kinds that were injected.
fn rules_of(injected_faults: &[InjectedFault]) -> impl Iterator<Item = &'static dyn Rules> {
    FaultKind::ALL
        .into_iter()
        .filter(|kind| {
            injected_faults
                .iter()
                .any(|injected_fault| injected_fault.fault.kind == *kind)
        })
        .map(rules)
}

fn weigh(evidence: &Evidence<'_>) -> Verdict {
    let run = evidence.run;
    let kinds = Vec::from_iter(rules_of(&run.injected_faults));
    if let Some(victim) = kinds.iter().find_map(|rules| rules.victim(evidence)) {
        return Verdict::Harms(victim);
    }

    // Code may rely on the sizes that it has chosen, so a smaller one is no reason to blame a panic.
    // The search also tries each other fault without it.
    let has_shrunk = run.has_shrunk();
    let is_tolerated = run.is_tolerated && !has_shrunk;
    let handed = BTreeSet::from_iter(kinds.iter().flat_map(|rules| rules.handed_to(evidence)));
    let mut notes = Vec::from_iter(kinds.iter().flat_map(|rules| rules.notes(evidence)));
    match run.ending {
        Ending::Passed => {}
        Ending::Failed(_) if is_tolerated => return Verdict::Fails(Harm::Assertion),
        // An abort is a deliberate answer to an error, or a second panic while the test unwinds.
        Ending::Killed(signal) if is_tolerated || !(has_shrunk || signal == Signal::ABORT) => {
            return Verdict::Fails(Harm::Crash);
        }
        Ending::Failed(_) | Ending::Killed(_) => {
            if handed.is_empty() {
                notes.push(failed_assertion(evidence));
            }
        }
        _ if kinds.iter().any(|rules| rules.excuses_hang(evidence)) => {}
        _ if is_tolerated => return Verdict::Fails(Harm::Hang),
        _ => match hangs::blame(evidence, handed) {
            Blame::Code => return Verdict::Fails(Harm::Hang),
            Blame::Unclear(note) => notes.push(note),
            Blame::Test => {}
        },
    }
    match deaths::find(evidence, &mut notes) {
        Some(victim) => Verdict::Harms(victim),
        None => Verdict::Survives(notes),
    }
}

/// Returns the note on a test that has failed without being told of the fault.
fn failed_assertion(evidence: &Evidence<'_>) -> FaultNote {
    let panics = evidence
        .final_state()
        .iter()
        .filter(|fact| fact.kind == FactKind::Panicked);
    let origin = panics
        .map(|panic| &panic.stack)
        .find_map(|stack| evidence.origin(stack));
    FaultNote {
        id: FAILED_ASSERTION,
        place: origin.map(|origin| origin.place),
        text: "the test fails".to_owned(),
    }
}
