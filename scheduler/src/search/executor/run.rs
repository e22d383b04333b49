//! A finished execution, and the way in which it ended.

use super::fault_verdict::Verdict;
use super::scenario_run::ScenarioRun;
use crate::faults::{FaultPlan, InjectedFault};
use crate::search::base::token::Schedule;
use crate::shared::{
    Certainty, Decision, Deviation, Emulation, Numbers, Outcome, Plan, REAL_DAY, Seen, Shared,
    Stop, Strategy,
};
use crate::sys::Signal;

/// A finished execution.
#[derive(Clone)]
pub(crate) struct Run {
    /// The schedule that repeats this execution.
    pub(crate) schedule: Schedule,
    pub(crate) outcome: Outcome,
    pub(crate) ending: Ending,
    pub(crate) decisions: Vec<Decision>,
    pub(crate) injected_faults: Vec<InjectedFault>,
    /// The seed of the new random numbers, if the test got any.
    pub(crate) salt: u64,
    /// The meaning of the ending, if a fault was injected. A recording has none.
    pub(crate) verdict: Option<Verdict>,
    pub(crate) scenario_run: Option<Box<ScenarioRun>>,
}

/// The way in which an execution ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ending {
    Passed,
    /// The test's process exited with this code.
    Failed(i32),
    /// The test's process was killed by this signal.
    Killed(Signal),
    Deadlock,
    OnlyTimers,
    Spins,
    Ticks,
    WaitsOutside,
    Steps,
    Threads,
    NeedsCurrentThread,
    Unsupported,
}

impl Ending {
    /// Returns `true` if a failure with this ending is that the test never ends.
    pub(crate) fn is_hang(self) -> bool {
        self.repeats() || matches!(self, Ending::Deadlock | Ending::OnlyTimers | Ending::Steps)
    }

    /// Returns `true` if the threads kept running, but their state repeated.
    pub(crate) fn repeats(self) -> bool {
        matches!(self, Ending::Spins | Ending::Ticks)
    }
}

impl Run {
    /// Reads the execution of `schedule` that has just ended.
    pub(super) fn read(
        shared: &Shared,
        schedule: &Schedule,
        status: std::process::ExitStatus,
    ) -> Run {
        let decisions = shared.decisions[..shared.outcome.n_decisions].to_vec();
        let deviations = decisions.iter().filter(|decision| !decision.is_default);
        let deviations = deviations.map(|decision| Deviation {
            key: decision.key,
            value: decision.value,
        });
        let numbers = match schedule.plan.numbers {
            Numbers::Any if shared.outcome.has_salted_numbers => Numbers::Fresh,
            numbers => numbers,
        };
        let day = if shared.has_real_date {
            REAL_DAY
        } else {
            schedule.plan.day.max(shared.outcome.day)
        };
        let emulation = if shared.outcome.has_extended_emulation {
            Emulation::Extended
        } else {
            schedule.plan.emulation
        };
        let injected_faults = shared.faults.injected_faults.to_vec();
        let faults = FaultPlan {
            given: injected_faults
                .iter()
                .map(|injected_fault| injected_fault.fault)
                .collect(),
            ..schedule.plan.faults
        };
        let given = Plan {
            mutes_loggers: shared.outcome.has_muted,
            ..schedule.plan
        };
        let needs_set_up_seed = shared.outcome.forked_work > 0 || !given.continues_set_up();
        // The deviations hold all that the sampler decided, so a replay needs no sampler.
        let plan = Plan {
            emulation,
            numbers,
            day,
            faults,
            strategy: Strategy::Given,
            doubts_end: false,
            doubts_clock: false,
            first_free: None,
            held_back: None,
            hang_after_ns: None,
            may_pause_clock: shared.outcome.is_clock_paused,
            keeps_workers: given.keeps_workers
                && (shared.outcome.is_clock_paused || shared.outcome.has_helper_runtime),
            max_delay_ns: 0,
            n_choices: 0,
            steps_max: 0,
            work_max: 0,
            counted_steps_max: 0,
            set_up_seed: schedule.plan.set_up_seed.filter(|_| needs_set_up_seed),
            ..given
        };
        Run {
            schedule: Schedule {
                plan,
                deviations: deviations.collect(),
            },
            outcome: shared.outcome,
            ending: ending(&shared.outcome, status),
            decisions,
            injected_faults,
            salt: shared.salt,
            verdict: None,
            scenario_run: shared
                .outcome
                .seen
                .has(Seen::SCENARIOS)
                .then(|| Box::new(ScenarioRun::of(shared))),
        }
    }

    /// Returns the decisions that are not the default ones.
    pub(crate) fn deviations(&self) -> Vec<Decision> {
        let all = self.decisions.iter().copied();
        all.filter(|decision| !decision.is_default).collect()
    }

    /// Returns `true` if the execution ended in a cycle of waits.
    pub(crate) fn has_cycle(&self) -> bool {
        self.ending == Ending::Deadlock && self.outcome.cycle != Certainty::None
    }

    /// Returns `true` if timers or other threads could go on beside that cycle.
    pub(crate) fn goes_on_beside_cycle(&self) -> bool {
        self.has_cycle() && self.outcome.stop != Stop::Deadlock
    }
}

pub(super) fn ending(outcome: &Outcome, status: std::process::ExitStatus) -> Ending {
    let is_endless = matches!(outcome.stop, Stop::OnlyTimers | Stop::Spins | Stop::Ticks)
        || (outcome.stop == Stop::Steps
            && !outcome.is_cut
            && outcome.cycle_step < outcome.n_steps / 2);
    match (outcome.stop, status.code()) {
        _ if is_endless && outcome.cycle != Certainty::None => Ending::Deadlock,
        (Stop::None, _) if outcome.cycle >= Certainty::Likely => Ending::Deadlock,
        (Stop::None, Some(0)) => Ending::Passed,
        (Stop::None, Some(code)) => Ending::Failed(code),
        (Stop::None, None) => Ending::Killed(Signal::of(status)),
        (Stop::Deadlock | Stop::Cycle, _) => Ending::Deadlock,
        // Tokio's own clock would go on beside a busy thread.
        (Stop::Steps, _) if outcome.has_held_clock && !outcome.is_cut => Ending::NeedsCurrentThread,
        (Stop::OnlyTimers, _) => Ending::OnlyTimers,
        (Stop::Spins, _) => Ending::Spins,
        (Stop::Ticks, _) => Ending::Ticks,
        (Stop::WaitsOutside, _) => Ending::WaitsOutside,
        (Stop::Steps, _) => Ending::Steps,
        (Stop::Unsupported, _) => Ending::Unsupported,
        (Stop::Threads, _) => Ending::Threads,
        (Stop::NeedsCurrentThread, _) => Ending::NeedsCurrentThread,
    }
}
