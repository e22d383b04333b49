//! Single executions, as the search sees them.

use std::time::{Duration, Instant};

use super::faults::{self, Account, Verdict};
use super::files::{Changing, Settled};
use super::one_thread::Outline;
use super::places::Places;
use super::probe_budget::SOCKET_WAIT_WORK;
use super::protocol;
use super::scenarios::{Knowledge, ScenarioRun};
use super::steps::Rows;
use super::token::Schedule;
use super::verdict::Totals;
use super::{numbers, output};
use crate::faults::{FaultPlan, InjectedFault};
use crate::settings::Settings;
use crate::shared::{
    Backtraces, Certainty, DECISIONS_MAX, Decision, Deviation, Emulation, Numbers, Outcome, Plan,
    REAL_DAY, Recording, ScenarioLog, Seen, Shared, Stop, Strategy, Tally,
};
use crate::subject::Subject;
use crate::sys::{ForkServer, Ports, Signal};

/// The work of a shared set-up from which the report of a failure goes without its steps.
const UNRECORDED_SET_UP_WORK: u64 = 200_000;

/// All that the steps of a set-up depend on.
#[derive(Clone, Copy, PartialEq, Eq)]
struct SetUpKey {
    seed: Option<u64>,
    has_basic_emulation: bool,
    numbers: Numbers,
    day: u16,
    backtraces: Backtraces,
}

/// The executions of one test, with their time budget.
pub(super) struct Runs<'a> {
    pub(super) settings: &'a Settings,
    pub(super) server: ForkServer,
    pub(super) places: Places<'a>,
    pub(super) started: Instant,
    pub(super) deadline: Instant,
    /// The number of executions of the search, without those that examine a failure.
    pub(super) n_executions: u64,
    pub(super) totals: Totals,
    /// The work of all executions so far, without the set-ups that they share, and their step count.
    pub(super) work: u64,
    pub(super) counted_steps: u64,
    /// The work of those set-ups.
    pub(super) set_up_work: u64,
    /// The set-up after which the server forks, and its work.
    shared_set_up: Option<(SetUpKey, u64)>,
    /// `true` if the failure is that of a schedule which had failed in an earlier run.
    pub(super) is_regression: bool,
    last_progress: Instant,
    /// The steps so far of an execution that streams its events.
    pub(super) stream: Option<Rows>,
    /// `true` if the test takes locks through more calls than the search can aim at.
    pub(super) has_missed_aims: bool,
    /// The first execution that passed without a delay. A delay also helps a test whose only trouble is
    /// the virtual clock.
    pub(super) control: Option<Run>,
    /// `true` once any execution has passed.
    pub(super) has_passed: bool,
    pub(super) changing: Changing,
    /// `true` once the test has failed in another way when it got the same random numbers again.
    pub(super) has_lasting_names: bool,
    pub(super) faults: Account,
    /// The value of `work` at which the examination of a failure ends.
    pub(super) report_work_max: u64,
    /// `true` if the default schedule of a failed test does not end.
    pub(super) seems_endless: bool,
    /// The way in which the test fails merely because its tasks run on other threads.
    pub(super) moved_failure: Option<Outline>,
    pub(super) scenarios: Knowledge,
}

/// A finished execution.
#[derive(Clone)]
pub(super) struct Run {
    /// The schedule that repeats this execution.
    pub(super) schedule: Schedule,
    pub(super) outcome: Outcome,
    pub(super) ending: Ending,
    pub(super) decisions: Vec<Decision>,
    pub(super) injected_faults: Vec<InjectedFault>,
    /// The seed of the new random numbers, if the test got any.
    pub(super) salt: u64,
    /// The meaning of the ending, if a fault was injected. A recording has none.
    pub(super) verdict: Option<Verdict>,
    pub(super) scenario_run: Option<Box<ScenarioRun>>,
}

/// The way in which an execution ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ending {
    Passed,
    /// The test's process exited with this code.
    Failed(i32),
    /// The test's process was killed by this signal.
    Killed(Signal),
    Deadlock,
    OnlyTimers,
    WaitsOutside,
    Steps,
    Threads,
    NeedsCurrentThread,
    Unsupported,
}

impl<'a> Runs<'a> {
    pub(super) fn new(settings: &'a Settings, mut server: ForkServer) -> Runs<'a> {
        let started = Instant::now();
        server.shared().default_day = crate::execution::default_day();
        server.shared().ports = Ports::reserve(&settings.test).unwrap_or_default();
        server.shared().subject = settings.subject;
        let places = Places::new(settings);
        server.shared().acquisitions.are_wanted = places.hints.has_aims();
        Runs {
            settings,
            server,
            places,
            started,
            deadline: started + settings.budget,
            n_executions: 0,
            totals: Totals::default(),
            work: 0,
            counted_steps: 0,
            set_up_work: 0,
            shared_set_up: None,
            is_regression: false,
            last_progress: started,
            stream: None,
            has_missed_aims: false,
            control: None,
            has_passed: false,
            changing: Changing::of(settings),
            has_lasting_names: false,
            faults: Account::default(),
            report_work_max: u64::MAX,
            seems_endless: false,
            moved_failure: None,
            scenarios: Knowledge::default(),
        }
    }

    /// Runs a schedule. Returns `None` if the budget is spent.
    pub(super) fn run(&mut self, schedule: &Schedule) -> Option<Run> {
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
    pub(super) fn record(&mut self, schedule: &Schedule) -> Option<Run> {
        let whole = self.execute(schedule, Recording::Counts)?;
        let mut schedule = schedule.clone();
        if whole.goes_on_beside_cycle() {
            let shared = self.server.shared();
            shared.whole = shared.tally;
            schedule.plan.steps_max = whole.outcome.cycle_step;
            self.execute(&schedule, Recording::Counts)?;
        }
        let shared = self.server.shared();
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
    pub(super) fn record_focus(&mut self, schedule: &Schedule) -> Option<Run> {
        let totals = &mut self.server.shared().totals;
        totals.all = usize::MAX;
        totals.each.fill(usize::MAX);
        self.execute(schedule, Recording::Records)
    }

    /// Runs a schedule, and has it write the trace of a hang.
    pub(super) fn trace(&mut self, schedule: &Schedule) -> Option<Run> {
        self.execute(schedule, Recording::Traces)
    }

    pub(super) fn keeps_order(&self) -> bool {
        self.settings.keeps_runtime && !self.places.hints.reorders
    }

    /// Marks the calls that have taken a lock in a line of a finding. Returns `true` if there may be one.
    pub(super) fn aim(&mut self) -> bool {
        if !self.places.hints.has_aims() {
            return false;
        }
        self.has_missed_aims = self.server.shared().acquisitions.is_full();
        let calls = self.server.shared().acquisitions.all();
        for call in calls.iter_mut().filter(|call| !call.is_located) {
            call.is_located = true;
            call.is_aimed = self.places.is_aimed(call.address);
        }
        self.has_missed_aims || calls.iter().any(|call| call.is_aimed)
    }

    pub(super) fn execute(&mut self, schedule: &Schedule, recording: Recording) -> Option<Run> {
        let run = self.execute_unjudged(schedule, recording)?;
        self.judge_scenario(run, recording)
    }

    /// Runs a schedule. A scenario ends as a deadlock here even if its calls are right to wait.
    pub(super) fn execute_unjudged(
        &mut self,
        schedule: &Schedule,
        recording: Recording,
    ) -> Option<Run> {
        if self.server.is_abandoned() || Instant::now() >= self.deadline {
            return None;
        }
        let key = SetUpKey::of(&schedule.plan, self.server.shared());
        let shares_set_up = self.shared_set_up.is_some_and(|(known, work)| {
            known == key
                && !self.server.refuses_set_ups
                && schedule.plan.faults.kinds.is_empty()
                && (recording == Recording::Off || work >= UNRECORDED_SET_UP_WORK)
        });
        if !shares_set_up {
            self.server.drop_set_up()?;
        }
        let shared = self.server.shared();
        let n_given = schedule.deviations.len().min(DECISIONS_MAX);
        shared.given[..n_given].copy_from_slice(&schedule.deviations[..n_given]);
        // The execution looks its decisions up by binary search.
        shared.given[..n_given].sort_unstable();
        shared.plan = Plan {
            n_given,
            recording,
            ..schedule.plan
        };
        shared.outcome = Outcome::default();
        shared.tally = Tally::ZERO;
        shared.scenario = ScenarioLog::default();
        shared.faults.clear();
        shared.salt = numbers::new_salt();

        // An execution that calls no function writes no lines, so that the runner sees it hang.
        let mut n_calls_before = 0;
        let events = self.server.event_stream();
        let status = self.server.run(|n_calls| {
            if let Some(rows) = &mut self.stream {
                events.drain(|events| rows.add_events(&mut self.places, events));
            }
            let is_alive = std::mem::replace(&mut n_calls_before, n_calls) != n_calls;
            if is_alive {
                protocol::progress(self.settings, self.n_executions, self.started);
            }
            !is_alive || Instant::now() < self.deadline
        })?;
        let forked_work = self.server.shared().outcome.forked_work;
        self.shared_set_up = self.server.has_set_up().then_some((key, forked_work));
        let shared = self.server.shared();
        let is_whole = status.success() && shared.outcome.stop == Stop::None;
        let has_passed = ending(&shared.outcome, status) == Ending::Passed;
        let has_passed = has_passed && shared.faults.injected_faults.is_empty();
        let files = self.settle_files(has_passed);
        if self.last_progress.elapsed() > Duration::from_millis(500) {
            self.last_progress = Instant::now();
            protocol::progress(self.settings, self.n_executions, self.started);
        }

        let shared = self.server.shared();
        if shared.outcome.starts_again || files == Settled::StartsAgain {
            return self.execute_unjudged(schedule, recording);
        }
        self.work += shared.outcome.total_work() - forked_work;
        self.set_up_work += if shares_set_up { 0 } else { forked_work };
        self.counted_steps += shared.outcome.counted_steps();
        if !shared.faults.injected_faults.is_empty()
            && shared.outcome.stop == Stop::Deadlock
            && shared.outcome.seen.has(Seen::SOCKET)
        {
            self.work += SOCKET_WAIT_WORK;
        }
        if shared.outcome.has_wrong_date && !is_whole {
            // All further executions have the real date.
            return self.execute_unjudged(schedule, recording);
        }
        let mut run = Run::read(shared, schedule, status);
        if self.settings.subject == Subject::Pair
            && matches!(run.ending, Ending::Failed(_))
            && let Some(at) = output::failed_test(&self.server.output(), &self.settings.test)
        {
            run.outcome.test_thread = run.outcome.pair_threads[at];
        }
        run.schedule.plan.is_optimised = self.settings.is_optimised;
        Some(run)
    }
}

impl SetUpKey {
    fn of(plan: &Plan, shared: &Shared) -> SetUpKey {
        SetUpKey {
            seed: plan.set_up_seed,
            has_basic_emulation: plan.emulation == Emulation::Basic,
            numbers: plan.numbers,
            day: match plan.day {
                _ if shared.has_real_date => REAL_DAY,
                0 => shared.default_day,
                day => day,
            },
            backtraces: shared.backtraces,
        }
    }
}

impl Ending {
    /// Returns `true` if a failure with this ending is that the test never ends.
    pub(super) fn is_hang(self) -> bool {
        matches!(self, Ending::Deadlock | Ending::OnlyTimers | Ending::Steps)
    }
}

impl Run {
    /// Reads the execution of `schedule` that has just ended.
    fn read(shared: &Shared, schedule: &Schedule, status: std::process::ExitStatus) -> Run {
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
        let needs_set_up_seed = shared.outcome.forked_work > 0 || !schedule.plan.continues_set_up();
        // The deviations hold all that the sampler decided, so a replay needs no sampler.
        let plan = Plan {
            emulation,
            numbers,
            day,
            faults,
            strategy: Strategy::Given,
            first_free: None,
            may_pause_clock: shared.outcome.is_clock_paused,
            max_delay_ns: 0,
            n_choices: 0,
            steps_max: 0,
            work_max: 0,
            counted_steps_max: 0,
            set_up_seed: schedule.plan.set_up_seed.filter(|_| needs_set_up_seed),
            ..schedule.plan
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
    pub(super) fn deviations(&self) -> Vec<Decision> {
        let all = self.decisions.iter().copied();
        all.filter(|decision| !decision.is_default).collect()
    }

    /// Returns `true` if the execution ended in a cycle of waits.
    pub(super) fn has_cycle(&self) -> bool {
        self.ending == Ending::Deadlock && self.outcome.cycle != Certainty::None
    }

    /// Returns `true` if timers or other threads could go on beside that cycle.
    pub(super) fn goes_on_beside_cycle(&self) -> bool {
        self.has_cycle() && self.outcome.stop != Stop::Deadlock
    }
}

fn ending(outcome: &Outcome, status: std::process::ExitStatus) -> Ending {
    let is_endless = outcome.stop == Stop::OnlyTimers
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
        // Tokio's own clock would go on beside a busy thread, and through any number of timers.
        (Stop::OnlyTimers | Stop::Steps, _) if outcome.is_clock_paused && !outcome.is_cut => {
            Ending::NeedsCurrentThread
        }
        (Stop::OnlyTimers, _) => Ending::OnlyTimers,
        (Stop::WaitsOutside, _) => Ending::WaitsOutside,
        (Stop::Steps, _) => Ending::Steps,
        (Stop::Unsupported, _) => Ending::Unsupported,
        (Stop::Threads, _) => Ending::Threads,
        (Stop::NeedsCurrentThread, _) => Ending::NeedsCurrentThread,
    }
}
