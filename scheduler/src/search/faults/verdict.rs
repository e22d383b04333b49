//! The verdict on an execution in which a fault has struck. The test's own result says little, because
//! a test that is handed an error usually fails.

use std::collections::BTreeSet;

use super::evidence::Evidence;
use super::hangs::Blame;
use super::{FaultNote, Harm, Rules, Victim, cancel, deaths, hangs, rules};
use crate::faults::{Fact, FactKind, FaultKind, Strike};
use crate::search::history::History;
use crate::search::runs::{Ending, Run, Runs};
use crate::search::symptom::Symptom;
use crate::shared::{Actor, Recording, Seen};
use crate::sys::Signal;

/// The meaning of an execution with faults.
#[derive(Clone, Debug)]
pub(in crate::search) enum Verdict {
    /// The way in which the test has ended is a failure.
    Fails(Harm),
    Harms(Victim),
    Survives(Vec<FaultNote>),
    /// The execution has reached a limit, or could not be repeated.
    Unknown,
}

impl Run {
    /// Returns the reason why the execution's faults make it a failure.
    pub(in crate::search) fn harm(&self) -> Option<Harm> {
        match self.verdict.as_ref()? {
            Verdict::Fails(harm) => Some(*harm),
            Verdict::Harms(victim) => Some(victim.harm),
            Verdict::Survives(_) | Verdict::Unknown => None,
        }
    }

    pub(in crate::search) fn victim(&self) -> Option<&Victim> {
        match &self.verdict {
            Some(Verdict::Harms(victim)) => Some(victim),
            _ => None,
        }
    }

    pub(super) fn has_shrunk(&self) -> bool {
        self.strikes
            .iter()
            .any(|strike| strike.fault.kind == FaultKind::Capacity)
    }

    /// Returns `true` if the test has passed, and nothing is noted.
    pub(super) fn is_unaffected(&self) -> bool {
        self.ending == Ending::Passed
            && match &self.verdict {
                Some(Verdict::Survives(notes)) => notes.is_empty(),
                verdict => verdict.is_none(),
            }
    }

    /// Returns `true` if the test has passed, or has ended in a way that its faults excuse.
    pub(in crate::search) fn is_acceptable(&self) -> bool {
        match &self.verdict {
            Some(verdict) => matches!(verdict, Verdict::Survives(_)),
            None => self.ending == Ending::Passed,
        }
    }
}

/// Judges the last execution, which may be repeated for that. Returns `None` if the time is up.
pub(in crate::search) fn judge(runs: &mut Runs<'_>, run: &Run) -> Option<Verdict> {
    // After an edit, a token may name another point.
    for strike in &run.strikes {
        if !rules(strike.fault.kind).is_worth_trying(&mut runs.places, &strike.point) {
            return Some(Verdict::Survives(Vec::new()));
        }
    }
    if run
        .strikes
        .iter()
        .any(|strike| strike.fault.kind == FaultKind::Cancel)
    {
        cancel::judge(runs, run, judge_ending)
    } else {
        judge_ending(runs, run)
    }
}

fn judge_ending(runs: &mut Runs<'_>, run: &Run) -> Option<Verdict> {
    if run.has_cycle() {
        return Some(Verdict::Fails(Harm::Hang));
    }
    if is_at_limit(run) {
        return Some(Verdict::Unknown);
    }

    let is_traced = needs_trace(run, &runs.server.shared().faults.facts);
    let mut baseline = Vec::new();
    let mut baseline_entries = None;
    if is_traced {
        let mut faultless = run.schedule.clone();
        faultless.plan.faults.given.clear();
        if run.ending.is_hang()
            && run
                .strikes
                .iter()
                .any(|strike| strike.fault.kind.is_lasting())
        {
            runs.trace(&faultless)?;
            baseline_entries = runs.server.shared().trace.entries().map(<[_]>::to_vec);
        } else {
            runs.execute(&faultless, Recording::Off)?;
        }
        baseline = runs.server.shared().faults.facts.to_vec();
        let again = runs.trace(&run.schedule)?;
        if again.ending != run.ending || again.strikes.len() != run.strikes.len() {
            return Some(Verdict::Unknown);
        }
    }

    let output = runs.server.output();
    let shared = runs.server.shared();
    if shared.faults.facts.is_cut {
        return Some(Verdict::Unknown);
    }
    let history = shared
        .trace
        .entries()
        .filter(|_| is_traced)
        .map(History::of);
    let baseline_history = baseline_entries.as_deref().map(History::of);
    let mut evidence = Evidence {
        run,
        output: &output,
        strikes: &shared.faults.strikes,
        facts: &shared.faults.facts,
        baseline: &baseline,
        history: history.as_ref(),
        baseline_history: baseline_history.as_ref(),
        start_of_code: shared.trace.start_of_code,
        places: &mut runs.places,
    };
    Some(weigh(&mut evidence, &runs.settings.test))
}

/// Returns `true` if the execution's end may be due to the scheduler.
fn is_at_limit(run: &Run) -> bool {
    let is_skewed = run.outcome.seen.has(Seen::CLOCK_SKEW);
    match run.ending {
        Ending::Passed => false,
        Ending::Steps => run.outcome.is_cut || (is_skewed && run.schedule.plan.limit_shift > 0),
        Ending::Failed(_) | Ending::Killed(_) | Ending::Deadlock | Ending::OnlyTimers => is_skewed,
        Ending::WaitsOutside
        | Ending::Threads
        | Ending::NeedsCurrentThread
        | Ending::Unsupported => true,
    }
}

fn needs_trace(run: &Run, facts: &[Fact]) -> bool {
    let main = Actor::Thread(run.outcome.test_thread);
    let has_other_panic = facts
        .iter()
        .any(|fact| fact.kind.is_panic() && fact.actor != main);
    run.ending.is_hang()
        || (has_other_panic && deaths::may_go_unnoticed(run))
        || rules_of(&run.strikes).any(|rules| rules.needs_trace(facts))
}

/// Returns the rules of the kinds that have struck.
fn rules_of(strikes: &[Strike]) -> impl Iterator<Item = &'static dyn Rules> {
    FaultKind::ALL
        .into_iter()
        .filter(|kind| strikes.iter().any(|strike| strike.fault.kind == *kind))
        .map(rules)
}

fn weigh(evidence: &mut Evidence<'_, '_>, test: &str) -> Verdict {
    let run = evidence.run;
    let kinds = Vec::from_iter(rules_of(&run.strikes));
    if let Some(victim) = kinds.iter().find_map(|rules| rules.victim(evidence)) {
        return Verdict::Harms(victim);
    }

    // Code may rely on the sizes that it has chosen, so a smaller one is no reason to blame a panic.
    // The search also tries each other fault without it.
    let has_shrunk = run.has_shrunk();
    let is_tolerated = run.schedule.plan.faults.is_tolerated && !has_shrunk;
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
                notes.push(failed_assertion(evidence, test));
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
fn failed_assertion(evidence: &mut Evidence<'_, '_>, test: &str) -> FaultNote {
    let symptom = Symptom::of(evidence.run.ending, evidence.output, test);
    let panics = evidence
        .aftermath()
        .iter()
        .filter(|fact| fact.kind == FactKind::Panicked);
    let origin = panics
        .map(|panic| &panic.stack)
        .find_map(|stack| evidence.origin(stack));
    FaultNote {
        id: "failed-assertion",
        place: origin.map(|origin| origin.place),
        text: format!("the test fails: {}", symptom.first_cause()),
    }
}
