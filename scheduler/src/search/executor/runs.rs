//! Single executions, as the search sees them.

use std::hash::{BuildHasher, RandomState};
use std::time::{Duration, Instant};

use super::files::{Changing, Settled};
use super::run::{Ending, Run, ending};
use crate::class::Name;
use crate::search::base::places::Places;
use crate::search::base::token::Schedule;
use crate::search::base::{output, protocol};
use crate::settings::Settings;
use crate::shared::{
    Backtraces, DECISIONS_MAX, Emulation, Event, Numbers, Outcome, Plan, REAL_DAY, Recording,
    ScenarioLog, Seen, Shared, Stop, Tally,
};
use crate::subject::Subject;
use crate::sys::{ForkServer, Ports};

/// The work that a hang with sockets counts as, because it waits for late data in real time.
pub(crate) const SOCKET_WAIT_WORK: u64 = 100_000;
/// The work of a shared set-up from which the report of a failure goes without its steps.
const UNRECORDED_SET_UP_WORK: u64 = 200_000;

/// A reader of events.
pub(crate) type EventSink<'s> = dyn FnMut(&mut Places<'_>, &[Event]) + 's;

/// All that the steps of a set-up depend on.
#[derive(Clone, Copy, PartialEq, Eq)]
struct SetUpKey {
    seed: Option<u64>,
    has_basic_emulation: bool,
    numbers: Numbers,
    day: u16,
    backtraces: Backtraces,
}

/// The executions of one test, with their costs and limits.
pub(crate) struct Runs<'a> {
    pub(crate) settings: &'a Settings,
    pub(crate) server: ForkServer,
    pub(crate) places: Places<'a>,
    pub(crate) started: Instant,
    pub(crate) deadline: Instant,
    /// The number of executions of the search, without those that examine a failure.
    pub(crate) n_executions: u64,
    /// The work of all executions so far, without the set-ups that they share.
    pub(crate) work: u64,
    /// The value of `work` at which the examination of a failure ends.
    pub(crate) report_work_max: u64,
    /// The step count of all executions so far.
    pub(crate) counted_steps: u64,
    /// The work of the shared set-ups.
    pub(crate) set_up_work: u64,
    /// The set-up after which the server forks, and its work.
    shared_set_up: Option<(SetUpKey, u64)>,
    last_progress: Instant,
    /// `true` once any execution has passed.
    pub(super) has_passed: bool,
    /// `true` once one has used a socket or named pipe of the user's.
    pub(crate) has_used_server: bool,
    /// `true` once one has failed, unless that was the scheduler's doing.
    pub(crate) has_failed: bool,
    pub(super) changing: Changing,
    /// `true` once the shared memory has the thread-locals.
    knows_thread_locals: bool,
}

impl<'a> Runs<'a> {
    pub(crate) fn new(settings: &'a Settings, mut server: ForkServer) -> Runs<'a> {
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
            work: 0,
            counted_steps: 0,
            set_up_work: 0,
            shared_set_up: None,
            last_progress: started,
            has_passed: false,
            has_used_server: false,
            has_failed: false,
            changing: Changing::of(settings),
            knows_thread_locals: false,
            report_work_max: u64::MAX,
        }
    }

    pub(crate) fn keeps_order(&self) -> bool {
        self.settings.keeps_runtime && !self.places.hints.reorders
    }

    /// Runs a schedule, and leaves its judgement to an oracle. Returns `None` if the time is up.
    pub(crate) fn execute(&mut self, schedule: &Schedule, recording: Recording) -> Option<Run> {
        self.execute_streaming(schedule, recording, None)
    }

    /// Like [`Runs::execute`], but hands each full buffer of events to `stream` while the execution runs.
    pub(crate) fn execute_streaming(
        &mut self,
        schedule: &Schedule,
        recording: Recording,
        mut stream: Option<&mut EventSink<'_>>,
    ) -> Option<Run> {
        if self.server.is_abandoned() || Instant::now() >= self.deadline {
            return None;
        }
        if schedule.plan.shares_thread_locals && !self.knows_thread_locals {
            self.list_thread_locals();
        }
        let key = SetUpKey::of(&schedule.plan, self.server.shared());
        let shares_set_up = self.shared_set_up.is_some_and(|(known, work)| {
            known == key
                && !self.server.refuses_set_ups
                && schedule.plan.faults.kinds.is_empty()
                && !schedule.plan.tracks_heap()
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
        // No other execution has this number.
        shared.salt = RandomState::new().hash_one(());

        // An execution that calls no function writes no lines, so that the runner sees it hang.
        let mut n_calls_before = 0;
        let events = self.server.event_stream();
        let status = self.server.run(|n_calls| {
            if let Some(sink) = &mut stream {
                events.drain(|events| sink(&mut self.places, events));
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
        let has_passed = ending(&shared.outcome, status) == Ending::Passed;
        let has_passed = has_passed && shared.faults.injected_faults.is_empty();
        let files = self.settle_files(has_passed);
        if self.last_progress.elapsed() > Duration::from_millis(500) {
            self.last_progress = Instant::now();
            protocol::progress(self.settings, self.n_executions, self.started);
        }

        let shared = self.server.shared();
        if shared.outcome.starts_again || files == Settled::StartsAgain {
            return self.execute_streaming(schedule, recording, stream);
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
        let mut run = Run::read(shared, schedule, status);
        if self.settings.subject == Subject::Pair
            && matches!(run.ending, Ending::Failed(_))
            && let Some(at) = output::failed_test(&self.server.output(), &self.settings.test)
        {
            run.outcome.test_thread = run.outcome.pair_threads[at];
        }
        run.schedule.plan.is_optimised = self.settings.is_optimised;
        run.schedule.plan.is_built_together = self.settings.is_built_together;
        Some(run)
    }

    fn list_thread_locals(&mut self) {
        let tested = &self.settings.tested_crates;
        let variables = self.places.symbolizer.thread_locals().into_iter();
        self.server.shared().thread_locals = variables
            .filter(|(name, _)| Name::parse(name).is_shared_by_tasks(tested))
            .map(|(_, bytes)| (bytes.start, bytes.end))
            .collect();
        self.knows_thread_locals = true;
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
