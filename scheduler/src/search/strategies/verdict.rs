//! The verdict of a search without a failure, and the notes on what it left out.

use std::collections::BTreeSet;
use std::time::Duration;

use super::Search;
use super::stress_loop::N_THOROUGH;
use super::systematic::Searched;
use crate::busy_calls::{BusyCalls, Computation};
use crate::execution::WAIT_MAX_NS;
use crate::explore_result::{ExploreResult, SearchEnd};
use crate::json::json;
use crate::search::base::notes::{Listing, NONDETERMINISM, Note};
use crate::search::base::places;
use crate::search::base::protocol::{self, Conclusion};
use crate::search::executor::runs::Runs;
use crate::shared::{CodeAddresses, Rest, Seen};

/// The factor by which one schedule must take longer than another to be worth a warning.
const RARE_WAIT_FACTOR: u64 = 10;

/// The things that a systematic search does not vary.
const NOT_VARIED: [Seen; 12] = [
    Seen::LOCAL_TASKS,
    Seen::TOKIO,
    Seen::OUTPUT_LOCK,
    Seen::OUTSIDE,
    Seen::BLOCKING_TASKS,
    Seen::TIME,
    Seen::RANDOM,
    Seen::HASHER,
    Seen::QUEUED_TASKS,
    Seen::SOCKET,
    Seen::PROCESS,
    Seen::FOREIGN_THREAD,
];

/// The part of a test's behaviour that a search has covered.
#[derive(Debug, Default)]
pub(super) struct Coverage {
    pub(super) seen: Seen,
    pub(super) has_native_code: bool,
    pub(super) has_choice: bool,
    /// `true` if the test fails whenever its tasks run on other threads.
    pub(super) needs_one_thread: bool,
    /// `true` if the test's runtime has `start_paused`.
    pub(super) starts_paused: bool,
    /// `true` if the test uses a paused clock in a way that rules out workers.
    pub(super) needs_own_clock: bool,
    /// `true` if tasks have had workers before that.
    pub(super) has_had_workers: bool,
    /// `true` if a paused test fails whenever tasks overtake its own calls.
    pub(super) needs_head_start: bool,
    /// `true` if tasks have stayed on one thread in an execution that offers workers.
    pub(super) has_local_tasks: bool,
    /// The test makes a `LocalSet`, so none of its tasks gets workers.
    pub(super) has_local_set: bool,
    pub(super) has_parallel_children: bool,
    /// `true` if an execution has passed although another process had one of its ports.
    pub(super) copes_with_taken_port: bool,
    pub(super) has_datagram_socket: bool,
    pub(super) has_panicked: bool,
    pub(super) has_failed: bool,
    /// The computation that costs most of the first execution.
    pub(super) computation: Option<Computation>,
    /// `true` if a program has come to rest.
    pub(super) has_rested: bool,
    pub(super) has_refused_ring: bool,
    /// The failure of a test that no schedule passes without io_uring.
    pub(super) failure_without_ring: Option<String>,
    pub(super) n_sampled: u64,
    /// `true` if any execution had a choice of threads, tasks or futures, random numbers or a delay.
    pub(super) has_varied: bool,
    /// The number of the workspace's call sites that have had no stall, if the budget has ended their sweep.
    pub(super) n_unswept_sites: Option<u64>,
    /// The cost of a run without the scheduler, if a loop of those is harmless.
    pub(super) plain_work: Option<u64>,
    /// The lines at which a test that is too long spends its steps.
    pub(super) long_loop: Option<Listing>,
    /// The busiest calls of the last execution that was cut.
    pub(super) calls_when_cut: BusyCalls,
    /// The line at which a test that has not ended waits all the while.
    pub(super) open_wait: Option<String>,
    /// The line at which it seems to hang on a paused clock, beside too many ticks to be sure.
    pub(super) paused_wait: Option<String>,
    /// `true` if no change is seen in that loop.
    pub(super) may_repeat: bool,
    /// `true` if the test seems endless, and has failed without a whole first execution.
    pub(super) fails_on_doubt: bool,
    /// The virtual time for which the test waits, if that would usually count as a hang.
    pub(super) long_wait: Option<Duration>,
    /// The least and the most virtual time that a pass has taken at the normal pace.
    pub(super) pass_times_ns: Option<(u64, u64)>,
    /// The lines of a loop that a timer ends, with the steps of a usual execution and of a prolonged one.
    pub(super) timed_loop: Option<(Listing, [u64; 2])>,
    /// The message of a panic after which the test has not ended within the budget.
    pub(super) open_panic: Option<String>,
    /// The number of shared set-ups after the first, and whether more were too expensive.
    pub(super) n_further_set_ups: u64,
    pub(super) lacks_set_ups: bool,
    pub(super) searched: Searched,
    /// The lowest bound that the coarse search has not finished, and about its number of schedules.
    pub(super) next_bound: Option<(u32, u64)>,
    /// `true` if the systematic search was not offered every choice.
    pub(super) is_pruned: bool,
    /// `true` if one schedule gave two different executions.
    pub(super) is_nondeterministic: bool,
    /// The note on a failure that needs a longer delay than is allowed.
    pub(super) late_failure: Option<String>,
    /// The message of a failure under a fast clock, whose execution is too long for a steady one.
    pub(super) hurried_failure: Option<String>,
    /// The note on a schedule that has not ended, although others do.
    pub(super) endless_schedule: Option<Note>,
    /// `true` if the workspace's code has run for long without a step, while another thread could have run too.
    pub(super) computes_in_parallel: bool,
    /// The start function of a thread that foreign code started, or 0.
    pub(super) foreign_start: usize,
}

/// The sums of a search, without the executions that examine a failure.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Totals {
    /// The number of executions that reached the test's end and passed.
    pub(super) n_complete: u64,
    /// The number of executions that a limit ended.
    pub(super) n_truncated: u64,
    pub(super) counted_steps: u64,
    /// `true` if the budget has ended a search that still had sites or new orders to try.
    pub(super) wants_more: bool,
    pub(super) end: SearchEnd,
}

/// The reason why a search did less than was asked.
#[derive(Debug)]
pub(super) enum TruncationReason {
    Time,
    Executions,
    /// An execution reached the limit on steps.
    Steps,
    /// The search needs this value of `--steps`.
    Work(u64),
    Threads,
    /// An execution has not ended, and may never do so.
    MayRepeat,
    /// An execution has failed while its clock was sped up, and has not ended at the normal pace.
    Hurried,
    /// Another process or a foreign thread wakes the test's threads.
    Outside,
    TaskOrder,
    NotInstrumented,
    /// The file of changed functions cannot be read.
    LostChanges,
    /// A program has come to rest, in this many executions.
    Rest(Rest, u64),
    /// The default schedule does not pass while its fault points are listed.
    NoDryRun,
    /// The scheduler cannot emulate this call.
    Unsupported(String),
    /// The canary did not enter these known functions.
    Unrecognised(Vec<&'static str>),
    /// This many pairs of a list's operations have had no scenario.
    UntriedPairs(usize),
    /// No call of this operation has returned.
    NeverReturns(String),
    /// The oracle has no verdict on most executions.
    UndecidedScenarios,
}

impl TruncationReason {
    /// Returns the protocol's `reason`.
    fn reason(&self, coverage: &Coverage) -> String {
        match self {
            TruncationReason::Time => "budget".into(),
            TruncationReason::Executions => "executions".into(),
            TruncationReason::Steps | TruncationReason::Work(_) => "steps".into(),
            TruncationReason::Threads => "threads".into(),
            TruncationReason::MayRepeat => "it keeps running, and may never end".into(),
            TruncationReason::Hurried => {
                "it fails with a fast clock, and is too long for the normal one".into()
            }
            TruncationReason::Outside => gap(coverage),
            TruncationReason::TaskOrder => {
                "the order of tasks on one thread was not explored".into()
            }
            TruncationReason::NotInstrumented => {
                "the test was built without instrumentation".into()
            }
            TruncationReason::LostChanges => {
                "the list of changed functions could not be read".into()
            }
            TruncationReason::Rest(rest, n_executions) => {
                let state = match rest {
                    Rest::Clients => "only waits for clients",
                    Rest::Signal => "only waits for a signal",
                    Rest::Timers | Rest::None => "only runs its timers",
                };
                let plural = if *n_executions == 1 { "" } else { "s" };
                format!("no failure in {n_executions} start{plural}, after which it {state}")
            }
            TruncationReason::UntriedPairs(n_pairs) => format!(
                "the budget left {n_pairs} of the pairs of operations untried; raise --steps or --executions"
            ),
            TruncationReason::NeverReturns(name) => {
                format!("`{name}` has not returned in any scenario")
            }
            TruncationReason::UndecidedScenarios => {
                "the same calls give other results each time, so most waits could not be judged"
                    .into()
            }
            TruncationReason::NoDryRun => "no fault was tried: the test did not pass again".into(),
            TruncationReason::Unsupported(call) => format!("not supported: {call}"),
            TruncationReason::Unrecognised(names) => {
                format!("no function is recognised as `{}`", names.join("`, `"))
            }
        }
    }

    fn end(&self) -> SearchEnd {
        match self {
            TruncationReason::Time => SearchEnd::TimeLimit,
            TruncationReason::Executions => SearchEnd::Executions,
            TruncationReason::Work(needed) => SearchEnd::Steps { needed: *needed },
            TruncationReason::Threads => SearchEnd::Threads,
            _ => SearchEnd::Other,
        }
    }
}

impl Coverage {
    /// Returns the time of a pass that would usually count as a hang, if others are far quicker.
    pub(super) fn rare_wait(&self) -> Option<Duration> {
        let (least_ns, most_ns) = self.pass_times_ns?;
        (most_ns > WAIT_MAX_NS.max(least_ns.saturating_mul(RARE_WAIT_FACTOR)))
            .then(|| Duration::from_nanos(most_ns))
    }

    /// Returns the reason why an execution that went wrong has been neither confirmed nor excused.
    pub(super) fn open_failure(&self) -> Option<TruncationReason> {
        match () {
            () if self.open_panic.is_some() => Some(TruncationReason::Steps),
            () if self.hurried_failure.is_some() => Some(TruncationReason::Hurried),
            () => (self.endless_schedule.as_ref()).map(|_| TruncationReason::MayRepeat),
        }
    }

    pub(super) fn is_complete(&self) -> bool {
        self.searched == Searched::All
            && !self.has_native_code
            && !self.is_pruned
            && !self.is_nondeterministic
            && !self.seen.has_any(&NOT_VARIED)
    }
}

/// Describes the source of wake-ups that the scheduler does not control.
fn gap(coverage: &Coverage) -> String {
    let source = match coverage.foreign_start {
        0 => "another process".to_owned(),
        start => format!("the foreign thread `{}`", places::function_at(start)),
    };
    format!("wake-ups through {source} were not explored")
}

impl Search<'_> {
    /// Writes the line that ends the search.
    pub(super) fn conclude(&self, conclusion: &Conclusion) {
        let runs = &self.oracle.runs;
        let result = ExploreResult {
            end: self.totals.end,
            n_complete: self.totals.n_complete,
            n_truncated: self.totals.n_truncated,
            n_scenarios: self.oracle.scenarios.n_scenarios,
            counted_steps: self.totals.counted_steps,
            work: runs.work,
            is_regression: self.is_regression,
            wants_more: self.totals.wants_more,
            n_unswept_sites: self.coverage.n_unswept_sites.unwrap_or(0),
            n_plain_runs: self.n_plain_runs(),
            plain_ms: self.plain_ms(),
            bears_panics: self.coverage.has_panicked,
            fails_on_doubt: self.coverage.fails_on_doubt,
            has_claims: crate::sys::claims::has_any(),
        };
        let mut line =
            protocol::end_line(self.settings, runs.n_executions, runs.started, conclusion);
        line["explore"] = json!(result.to_string());
        if !self.faults.kinds.is_empty() {
            line["fault_search"] = self.faults.to_json();
        }
        protocol::write(self.settings, &line);
    }

    /// Returns the reason why a search that did all that was asked is still no pass.
    pub(super) fn lack_of_verdict(&self) -> Option<TruncationReason> {
        let seen = self.coverage.seen;
        let has_fixed_order = seen.has(Seen::LOCAL_TASKS)
            && !seen.has(Seen::RUN_QUEUE)
            && !self.oracle.runs.keeps_order();
        match () {
            () if seen.has(Seen::FOREIGN_THREAD) => Some(TruncationReason::Outside),
            () => (self.coverage.open_failure())
                .or(has_fixed_order.then_some(TruncationReason::TaskOrder)),
        }
    }

    /// Returns the verdict of a search that did all that was asked.
    pub(super) fn passed(&mut self) -> Conclusion {
        if let Some(reason) = self.lack_of_verdict() {
            return self.cut_off(&reason);
        }
        self.totals.end = if self.coverage.is_complete() {
            SearchEnd::Complete
        } else {
            SearchEnd::Sampled
        };
        let mut notes = self.notes();
        notes.extend(self.lack_of_loop());
        notes.extend(
            (self.coverage.has_choice && !self.coverage.has_varied).then_some(Note::OneOrder),
        );
        let verdict = match (self.settings.search.preemptions, self.coverage.searched) {
            _ if !self.coverage.has_choice => {
                notes.push(Note::NoChoice);
                json!({"kind": "nothing-explored"})
            }
            _ if self.coverage.is_complete() => json!({"kind": "complete"}),
            (None, _) => json!({"kind": "sampled", "schedules": self.totals.n_complete}),
            (Some(_), _) if self.coverage.is_nondeterministic => {
                json!({"kind": "not-deterministic", "cause": NONDETERMINISM})
            }
            (Some(bound), Searched::All) => json!({"kind": "complete-up-to", "preemptions": bound}),
            (Some(bound), Searched::UpTo(done)) if done >= bound => {
                json!({"kind": "complete-up-to", "preemptions": bound})
            }
            (Some(_), _) => return self.cut_off(&TruncationReason::Executions),
        };
        Conclusion::new(verdict, notes)
    }

    /// Returns the verdict of a search that the test does not need, for a reason.
    pub(super) fn passed_once(&mut self, reason: Note, end: SearchEnd) -> Conclusion {
        if let Some(failure) = self.coverage.open_failure() {
            return self.cut_off(&failure);
        }
        let mut notes = vec![reason];
        notes.extend(
            self.coverage
                .has_parallel_children
                .then_some(Note::ParallelChildren),
        );
        notes.extend(self.coverage.has_refused_ring.then_some(Note::RefusedRing));
        notes.extend(lock_notes(&mut self.oracle.runs));
        notes.extend(self.coverage.late_failure.clone().map(Note::LateFailure));
        self.totals.end = end;
        notes.extend(self.lack_of_loop());
        protocol::describe(self.settings, 1);
        Conclusion::new(
            json!({"kind": "sampled", "schedules": self.totals.n_complete}),
            notes,
        )
    }

    /// Returns the verdict of a search that did less than was asked.
    pub(super) fn cut_off(&mut self, cut: &TruncationReason) -> Conclusion {
        let done = match self.coverage.searched {
            Searched::UpTo(done)
                if self.settings.search.preemptions.is_some()
                    && !self.coverage.is_nondeterministic =>
            {
                Some(done)
            }
            _ => None,
        };
        let reason = cut.reason(&self.coverage);
        let mut verdict = json!({"kind": "cut-off", "reason": reason, "preemptions_done": done});
        if let TruncationReason::Unsupported(call) = cut {
            verdict["unsupported"] = json!(call);
        }
        self.totals.end = cut.end();
        let notes = self.notes();
        Conclusion::new(verdict, notes)
    }

    /// Returns the note on a call that has left the test few executions.
    fn costly_call(&mut self) -> Option<Note> {
        let Computation { call, callee, .. } = self
            .coverage
            .computation
            .filter(|_| self.totals.n_complete < N_THOROUGH)?;
        let places = &mut self.oracle.runs.places;
        let (file, line) = places.place(call)?;
        let callee = (callee != 0).then(|| places.function(callee));
        Some(Note::CostlyCall {
            place: format!("{file}:{line}"),
            callee,
        })
    }

    fn notes(&mut self) -> Vec<Note> {
        let seen = self.coverage.seen;
        let is_bounded = self.settings.search.preemptions.is_some();
        let max_delay = Duration::from_nanos(self.settings.max_delay_ns);
        let cut = Note::CutExecutions {
            n_truncated: self.totals.n_truncated,
            n_executions: self.oracle.runs.n_executions,
        };
        let candidates = [
            (seen.has(Seen::TOKIO) && is_bounded, Note::AtomicTokio),
            (
                seen.has(Seen::OUTPUT_LOCK) && self.coverage.has_choice,
                Note::OutputLock,
            ),
            (seen.has(Seen::SETTLED), Note::SettledYield),
            (
                seen.has(Seen::TIME) && !is_bounded && self.coverage.late_failure.is_none(),
                Note::MaxDelay(max_delay),
            ),
            (seen.has(Seen::TIME) && is_bounded, Note::NoDelay),
            (
                seen.has_any(&[Seen::RANDOM, Seen::HASHER]) && is_bounded,
                Note::FixedRandom,
            ),
            (seen.has(Seen::QUEUED_TASKS), Note::QueuedTasks),
            (self.coverage.is_pruned && is_bounded, Note::Pruned),
            (seen.has(Seen::SOCKET), Note::RealSockets),
            (seen.has(Seen::PROCESS), Note::OtherProcesses),
            (self.coverage.has_parallel_children, Note::ParallelChildren),
            (self.coverage.is_nondeterministic, Note::Nondeterministic),
            (self.oracle.runs.places.hints.are_lost, Note::LostHints),
            (self.has_missed_aims, Note::MissedAims),
            (self.coverage.has_refused_ring, Note::RefusedRing),
            (
                seen.has(Seen::LOCAL_TASKS) && self.oracle.runs.keeps_order(),
                Note::KeptOrder,
            ),
            (self.coverage.needs_one_thread, Note::OneThread),
            (
                self.coverage.needs_own_clock
                    && !self.coverage.has_had_workers
                    && seen.has(Seen::TASKS),
                Note::PausedClock,
            ),
            (
                self.coverage.needs_own_clock
                    && self.coverage.has_had_workers
                    && !self.coverage.needs_one_thread,
                Note::WorkersInPart,
            ),
            (
                self.coverage.needs_head_start && !self.coverage.needs_one_thread,
                Note::HeadStart,
            ),
            (
                // The calls of a scenario list have a thread each.
                (self.coverage.has_local_tasks || self.coverage.has_local_set)
                    && !(self.coverage.needs_one_thread || self.coverage.needs_own_clock)
                    && !(self.oracle.runs.keeps_order() || seen.has(Seen::SCENARIOS)),
                Note::LocalTasks,
            ),
            (
                self.coverage.lacks_set_ups,
                Note::FewSetUps(1 + self.coverage.n_further_set_ups),
            ),
            (
                self.coverage.has_rested && seen.has(Seen::SOCKET),
                Note::NoClients,
            ),
            (
                self.oracle.scenarios.n_undecided > 0,
                Note::UndecidedScenarios(self.oracle.scenarios.n_undecided),
            ),
            (self.coverage.n_unswept_sites.is_some(), Note::UnsweptSites),
            (
                self.totals.n_truncated > 0
                    && self.coverage.long_loop.is_none()
                    && !self.coverage.has_rested,
                cut,
            ),
        ];
        let mut notes = Vec::from_iter(
            self.coverage
                .failure_without_ring
                .clone()
                .map(Note::NeedsRing),
        );
        for (applies, note) in candidates {
            if applies {
                notes.push(note);
            }
        }
        notes.extend(lock_notes(&mut self.oracle.runs));
        notes.extend(
            self.oracle
                .runs
                .places
                .symbolizer
                .problem()
                .map(Note::NoLines),
        );
        notes.extend(self.coverage.open_panic.clone().map(Note::OpenPanic));
        notes.extend(
            self.coverage
                .hurried_failure
                .clone()
                .map(Note::HurriedFailure),
        );
        notes.extend(self.coverage.endless_schedule.take());
        notes.extend(self.coverage.open_wait.clone().map(Note::OpenWait));
        let of_loop = match self.coverage.may_repeat {
            true => Note::IdleLoop,
            false => Note::LongLoop,
        };
        notes.extend(self.coverage.long_loop.clone().map(of_loop));
        notes.extend(self.costly_call());
        notes.extend(self.coverage.long_wait.map(Note::LongWait));
        notes.extend(self.coverage.rare_wait().map(Note::RareWait));
        notes.extend(
            self.coverage
                .timed_loop
                .clone()
                .map(|(lines, n_steps)| Note::TimedLoop(lines, n_steps)),
        );
        notes.extend(self.coverage.late_failure.clone().map(Note::LateFailure));
        notes
    }
}

/// Returns the verdict of a search whose first schedule passed, and then failed.
pub(super) fn not_repeatable(failure: &str) -> Conclusion {
    let cause = format!(
        "the test passed, and then failed under the same schedule, perhaps over something that it had left \
         in another program; its hash keys and its clock repeat, and so do names that are made from them: {failure}"
    );
    Conclusion::new(
        json!({"kind": "not-deterministic", "cause": cause}),
        Vec::new(),
    )
}

/// Returns the notes on the cycles that the wait-for graph could not judge.
fn lock_notes(runs: &mut Runs<'_>) -> Vec<Note> {
    let shared = runs.server.shared();
    let places = &mut runs.places;
    let methods = listing(&shared.unknown_methods, |address| places.function(address));
    let lines = listing(&shared.left_waits, |call| match places.place(call) {
        Some((file, line)) => format!("{file}:{line}"),
        None => places.function(call),
    });
    let mut notes = Vec::from_iter(methods.map(Note::UnknownMethods));
    notes.extend(lines.map(Note::LeftCycle));
    notes
}

fn listing(addresses: &CodeAddresses, name: impl FnMut(usize) -> String) -> Option<Listing> {
    // The instances of a generic function share a name.
    let names = BTreeSet::from_iter(addresses.all().iter().copied().map(name));
    (!names.is_empty()).then(|| Listing {
        names: Vec::from_iter(names),
        is_cut: addresses.is_cut,
    })
}
