//! The judgement of executions whose exit code does not say whether they are right: those with a fault,
//! with a scenario, or with tasks that have left their thread.

pub(super) mod faults;
mod numbers;
pub(super) mod scenarios;

use self::scenarios::Knowledge;
use crate::json::Value;
use crate::search::base::token::Schedule;
use crate::search::executor::panics::FineOutline;
use crate::search::executor::run::{Ending, Run};
use crate::search::executor::runs::Runs;
use crate::search::trace::signature::Signature;
use crate::shared::{Recording, Seen};

/// A source of judged executions, with all that earlier ones have shown about the test.
pub(crate) struct Oracle<'a> {
    pub(crate) runs: Runs<'a>,
    /// The first execution that passed without a delay. A delay also helps a test whose only trouble is
    /// the virtual clock.
    pub(crate) control: Option<Run>,
    /// `true` once the test has failed in another way when it got the same random numbers again.
    has_lasting_names: bool,
    /// `true` if the default schedule of a failed test does not end.
    pub(crate) seems_endless: bool,
    /// The virtual time for which a test that repeats itself has run at first, or 0.
    pub(crate) simulated_ns: u64,
    /// The wait after which an execution that examines a hang beside timers is taken to hang too.
    pub(crate) hang_after_ns: Option<u64>,
    /// The way in which the test fails merely because its tasks run on other threads.
    pub(crate) moved_failure: Option<FineOutline>,
    /// The ways in which it has failed although that move does it no harm.
    pub(crate) real_failures: Vec<FineOutline>,
    /// Those in which a race has failed it, and in which that move may do so too.
    pub(crate) racing_failures: Vec<FineOutline>,
    pub(crate) scenarios: Knowledge,
    /// The failures after the first, as the runner gets them.
    pub(crate) further_failures: Vec<Value>,
    /// `true` if the search for those was cut short.
    pub(crate) may_have_further_failures: bool,
    /// Whether the rest of the search has passed, if it has gone on after each failure.
    pub(crate) has_passed_otherwise: Option<bool>,
    /// The failure to report, if the search has gone on after it.
    pub(crate) put_aside: Option<Sighting>,
    /// The fingerprints of the races behind accepted failures that are not accepted themselves.
    pub(crate) new_races: Vec<u32>,
    /// The number of accepted failures whose race is not known.
    pub(crate) n_untraced_failures: u32,
}

/// What a failing execution has shown. A test that depends on something outside may not show it again.
pub(crate) struct Sighting {
    pub(crate) signature: Signature,
    pub(crate) fingerprints: Vec<u32>,
    pub(crate) output: String,
}

impl<'a> Oracle<'a> {
    pub(crate) fn new(runs: Runs<'a>) -> Oracle<'a> {
        Oracle {
            runs,
            control: None,
            has_lasting_names: false,
            seems_endless: false,
            simulated_ns: 0,
            hang_after_ns: None,
            moved_failure: None,
            real_failures: Vec::new(),
            racing_failures: Vec::new(),
            scenarios: Knowledge::default(),
            further_failures: Vec::new(),
            may_have_further_failures: false,
            has_passed_otherwise: None,
            put_aside: None,
            new_races: Vec::new(),
            n_untraced_failures: 0,
        }
    }

    /// Runs a schedule. Returns `None` if the budget is spent.
    pub(crate) fn run(&mut self, schedule: &Schedule) -> Option<Run> {
        let run = self.execute(schedule, Recording::Off)?;
        let mut run = self.fix_numbers(run)?;
        if !run.injected_faults.is_empty() {
            run.verdict = Some(faults::judge(self, &run)?);
        } else if run.ending == Ending::Passed
            && run.outcome.delay_ns == 0
            && self.control.is_none()
        {
            self.control = Some(run.clone());
        }
        Some(run)
    }

    /// Runs a schedule to count its events, and again to record the last ones and those around its
    /// focus. The steps after a cycle has closed are left out.
    pub(crate) fn record(&mut self, schedule: &Schedule) -> Option<Run> {
        let mut schedule = schedule.clone();
        schedule.plan.hang_after_ns = self.hang_after_ns;
        let whole = self.execute(&schedule, Recording::Counts)?;
        if whole.goes_on_beside_cycle() {
            let shared = self.runs.server.shared();
            shared.whole = shared.tally;
            schedule.plan.steps_max = whole.outcome.cycle_step;
            self.execute(&schedule, Recording::Counts)?;
        }
        let shared = self.runs.server.shared();
        shared.totals = shared.tally;
        shared.focus = whole.outcome.focus;
        let recorded = self.execute(&schedule, Recording::Records)?;
        Some(if whole.goes_on_beside_cycle() {
            whole
        } else {
            recorded
        })
    }

    /// Runs a schedule, and records only its events around the focus of the last recording.
    pub(crate) fn record_focus(&mut self, schedule: &Schedule) -> Option<Run> {
        let totals = &mut self.runs.server.shared().totals;
        totals.all = usize::MAX;
        totals.each.fill(usize::MAX);
        self.execute(schedule, Recording::Records)
    }

    /// Runs a schedule, and has it write the trace of a hang.
    pub(crate) fn trace(&mut self, schedule: &Schedule) -> Option<Run> {
        self.execute(schedule, Recording::Traces)
    }

    /// Runs a schedule, and judges only its scenario.
    pub(crate) fn execute(&mut self, schedule: &Schedule, recording: Recording) -> Option<Run> {
        let run = self.runs.execute(schedule, recording)?;
        self.judge_scenario(run, recording)
    }

    /// Returns `true` if the last execution has failed as the test does whenever its tasks move.
    pub(crate) fn has_only_moved(&mut self, run: &Run) -> bool {
        may_have_moved(run)
            && self.moved_failure.is_some()
            && Some(FineOutline::of_last_execution(&mut self.runs, run)) == self.moved_failure
    }
}

/// Returns `true` if an execution may have failed only because its tasks ran on other threads.
pub(crate) fn may_have_moved(run: &Run) -> bool {
    run.outcome.seen.has(Seen::MADE_PARALLEL)
        && !run.has_cycle()
        && !run.schedule.plan.shares_thread_locals
}
