//! Single executions, as the search sees them.

use std::os::unix::process::ExitStatusExt;
use std::time::{Duration, Instant, SystemTime};

use super::protocol;
use super::token::Schedule;
use crate::fork_server::ForkServer;
use crate::settings::Settings;
use crate::shared::{
    DECISIONS_MAX, Decision, Deviation, Outcome, Plan, Recording, Stop, Strategy, Tally,
};

/// The executions of one test, with their time budget.
pub(super) struct Runs<'a> {
    pub(super) settings: &'a Settings,
    pub(super) server: ForkServer,
    pub(super) started: Instant,
    pub(super) deadline: Instant,
    /// The number of executions of the search, without those that examine a failure.
    pub(super) n_executions: u64,
    last_progress: Instant,
    /// `true` once an execution was abandoned, which leaves the server unusable.
    is_abandoned: bool,
}

/// A finished execution.
pub(super) struct Run {
    /// The schedule that repeats this execution.
    pub(super) schedule: Schedule,
    pub(super) outcome: Outcome,
    pub(super) ending: Ending,
    pub(super) decisions: Vec<Decision>,
}

/// The way in which an execution ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ending {
    Passed,
    /// The test's process exited with this code.
    Failed(i32),
    /// The test's process was killed by this signal.
    Killed(i32),
    Deadlock,
    OnlyTimers,
    WaitsOutside,
    Steps,
    Threads,
    NeedsCurrentThread,
}

impl<'a> Runs<'a> {
    pub(super) fn new(settings: &'a Settings, mut server: ForkServer) -> Runs<'a> {
        let started = Instant::now();
        server.shared().epoch_s = SystemTime::UNIX_EPOCH
            .elapsed()
            .map_or(0, |time| time.as_secs() + 1);
        Runs {
            settings,
            server,
            started,
            deadline: started + settings.budget,
            n_executions: 0,
            last_progress: started,
            is_abandoned: false,
        }
    }

    /// Runs a schedule. Returns `None` if the budget is spent.
    pub(super) fn run(&mut self, schedule: &Schedule) -> Option<Run> {
        self.execute(schedule, Recording::Off)
    }

    /// Runs a schedule twice: to count its events, and to record the last ones.
    pub(super) fn record(&mut self, schedule: &Schedule) -> Option<Run> {
        self.server.shared().tally = Tally::ZERO;
        self.execute(schedule, Recording::Counts)?;
        let shared = self.server.shared();
        shared.totals = std::mem::replace(&mut shared.tally, Tally::ZERO);
        self.execute(schedule, Recording::Records)
    }

    fn execute(&mut self, schedule: &Schedule, recording: Recording) -> Option<Run> {
        if self.is_abandoned || Instant::now() >= self.deadline {
            return None;
        }
        let shared = self.server.shared();
        let n_given = schedule.deviations.len().min(DECISIONS_MAX);
        shared.given[..n_given].copy_from_slice(&schedule.deviations[..n_given]);
        shared.given[..n_given].sort_unstable();
        shared.plan = Plan {
            n_given,
            recording,
            ..schedule.plan
        };
        shared.outcome = Outcome::default();

        // An execution that calls no function writes no lines, so that the runner sees it hang.
        let (settings, n_executions, started, deadline) = (
            self.settings,
            self.n_executions,
            self.started,
            self.deadline,
        );
        let mut n_calls_before = 0;
        let status = self.server.run(|n_calls| {
            let is_alive = std::mem::replace(&mut n_calls_before, n_calls) != n_calls;
            if is_alive {
                protocol::progress(settings, n_executions, started);
            }
            !is_alive || Instant::now() < deadline
        });
        self.is_abandoned = status.is_none();
        let status = status?;
        if self.last_progress.elapsed() > Duration::from_millis(500) {
            self.last_progress = Instant::now();
            protocol::progress(settings, n_executions, started);
        }

        let shared = self.server.shared();
        let decisions = shared.decisions[..shared.outcome.n_decisions].to_vec();
        let deviations = decisions.iter().filter(|decision| !decision.is_default);
        let deviations = deviations.map(|decision| Deviation {
            key: decision.key,
            value: decision.value,
        });
        let plan = Plan {
            strategy: Strategy::Given,
            max_delay_ns: 0,
            n_choices: 0,
            ..schedule.plan
        };
        Some(Run {
            schedule: Schedule {
                plan,
                deviations: deviations.collect(),
            },
            outcome: shared.outcome,
            ending: ending(shared.outcome.stop, status),
            decisions,
        })
    }
}

fn ending(stop: Stop, status: std::process::ExitStatus) -> Ending {
    match (stop, status.code()) {
        (Stop::None, Some(0)) => Ending::Passed,
        (Stop::None, Some(code)) => Ending::Failed(code),
        (Stop::None, None) => Ending::Killed(status.signal().unwrap_or_default()),
        (Stop::Deadlock, _) => Ending::Deadlock,
        (Stop::OnlyTimers, _) => Ending::OnlyTimers,
        (Stop::WaitsOutside, _) => Ending::WaitsOutside,
        (Stop::Steps, _) => Ending::Steps,
        (Stop::Threads, _) => Ending::Threads,
        (Stop::NeedsCurrentThread, _) => Ending::NeedsCurrentThread,
    }
}
