//! Schedules the snapshots of one raft group. Adds a timer to the policy of `core::snapshot`, and
//! tracks the snapshot in progress.

use std::future::pending;
use std::sync::Arc;

use bytes::Bytes;
use interlock_sync::channel::oneshot;
use interlock_sync::random::Random;
use interlock_sync::time::{Duration, Instant};

use crate::context::Context;
use crate::core::snapshot::{Facts, Kind, SnapshotTrigger, Snapshots, TIMER_JITTER, Verdict};
use crate::raft::{Checkpoint, InstallError, Node};

/// The position that a snapshot covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Covered {
    /// The last log index in the snapshot.
    pub(crate) index: u64,
    /// The number of rejected messages up to that index.
    pub(crate) clfs: u64,
}

/// The result of installing a snapshot.
pub(crate) struct Installed {
    covered: Covered,
    result: Result<(), InstallError>,
}

/// The snapshot timer and counters of one raft group's local replica.
pub(crate) struct Schedule {
    decisions: Snapshots,
    random: Random,
    is_recovering: bool,
    n_entries: u64,
    bytes: u64,
    /// The values of `n_entries` and `bytes` when the snapshot in progress began.
    in_flight_covers: (u64, u64),
    last: Covered,
    last_at: Option<Instant>,
    in_flight: Option<oneshot::Receiver<Installed>>,
    every: Option<Duration>,
    due: Instant,
}

impl Schedule {
    pub(crate) fn new(context: &Context, kind: Kind, owner: &str) -> Self {
        let mut schedule = Self {
            decisions: Snapshots::new(kind),
            random: Random::split(context.settings.seed, owner),
            is_recovering: true,
            n_entries: 0,
            bytes: 0,
            in_flight_covers: (0, 0),
            last: Covered { index: 0, clfs: 0 },
            last_at: None,
            in_flight: None,
            every: context.settings.snapshot_every,
            due: Instant::now(),
        };
        schedule.rearm();
        schedule
    }

    fn rearm(&mut self) {
        let longest = self.every.unwrap_or(TIMER_JITTER);
        let bound = u64::try_from(longest.as_millis()).unwrap_or(u64::MAX);
        let jitter = Duration::from_millis(self.random.below(bound));
        self.due = Instant::now()
            + self
                .every
                .map_or_else(|| self.decisions.timer(jitter), |every| every + jitter);
    }

    /// Returns the time at which the snapshot timer fires.
    pub(crate) fn due(&self) -> Instant {
        self.due
    }

    /// Records that the log has been replayed.
    pub(crate) fn recovered(&mut self) {
        self.is_recovering = false;
    }

    /// Records an applied entry of `n_bytes`.
    pub(crate) fn count(&mut self, n_bytes: usize) {
        self.n_entries += 1;
        self.bytes += n_bytes as u64;
    }

    /// Decides whether to take a snapshot.
    pub(crate) fn judge(&mut self, occasion: SnapshotTrigger, node: &Node, clfs: u64) -> Verdict {
        let facts = Facts {
            n_entries: self.n_entries,
            bytes: self.bytes,
            clfs_grew: clfs > self.last.clfs,
            is_recovering: self.is_recovering,
            is_in_progress: self.in_flight.is_some(),
            is_closed: node.is_closed(),
            has_write_error: node.write_error().is_some(),
            since_last: self.last_at.map(|at| at.elapsed()),
        };
        let verdict = self.decisions.judge(occasion, &facts);
        if occasion == SnapshotTrigger::Timer {
            self.rearm();
        }
        verdict
    }

    /// Writes `data` as the snapshot that `checkpoint` started. The write normally runs in its own
    /// task, so that entries are applied meanwhile, and the result is `None`.
    ///
    /// If the previous snapshot failed, the write runs inline, so that another failure is seen
    /// immediately. The result is then that of [`Self::settle`].
    pub(crate) async fn install(
        &mut self,
        context: &Arc<Context>,
        checkpoint: Checkpoint,
        data: Bytes,
        covered: Covered,
    ) -> Option<u64> {
        self.in_flight_covers = (self.n_entries, self.bytes);
        if self.decisions.n_failures() > 0 {
            let result = checkpoint.install(data).await;
            return self.settle(Installed { covered, result });
        }
        let (sender, receiver) = oneshot::channel();
        let installing = async move {
            let result = checkpoint.install(data).await;
            // The monitor may have exited. The snapshot is installed regardless.
            let _left = sender.send(Installed { covered, result });
        };
        if context.tasks.spawn(installing) {
            self.in_flight = Some(receiver);
        }
        None
    }

    /// Waits for the snapshot in flight. Never completes if there is none.
    pub(crate) async fn finished(&mut self) -> Option<Installed> {
        match &mut self.in_flight {
            Some(receiver) => receiver.await.ok(),
            None => pending().await,
        }
    }

    /// Records the result of writing a snapshot. On success, returns the index up to which the log
    /// is no longer needed.
    pub(crate) fn settle(&mut self, installed: impl Into<Option<Installed>>) -> Option<u64> {
        self.in_flight = None;
        let Installed { covered, result } = installed.into()?;
        match result {
            Ok(()) => {
                self.decisions.installed();
                self.last = covered;
                self.last_at = Some(Instant::now());
                // Entries applied during the write are not in the snapshot, so they stay counted.
                self.n_entries -= self.in_flight_covers.0;
                self.bytes -= self.in_flight_covers.1;
                self.rearm();
                Some(covered.index)
            }
            Err(InstallError::Closed | InstallError::Aborted) => None,
            Err(error) => {
                self.failed(&error.to_string());
                None
            }
        }
    }

    /// Records a failed snapshot.
    pub(crate) fn failed(&mut self, why: &str) {
        tracing::warn!("no snapshot: {why}");
        if let Some(wait) = self.decisions.failed() {
            self.due = Instant::now() + wait;
        }
    }
}
