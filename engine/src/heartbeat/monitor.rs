//! The timeout monitor, which scans the heartbeat table. For each silent partition it queues a
//! *trigger*, a request to elect a new leader.

use std::sync::Arc;

use interlock_sync::lock::Mutex;
use interlock_sync::select;
use interlock_sync::time::{Instant, MissedTickBehavior, interval};
use interlock_sync::token::CancellationToken;

#[cfg(feature = "mutation")]
use super::Elector;
use super::trigger::{Offer, TriggerSender};
use super::{Table, Timing};

/// Counters for the timeout monitors of a table.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MonitorStatus {
    /// The number of running scan tasks.
    pub n_running: usize,
    /// The number of election requests that were queued.
    pub n_queued: u64,
    /// The number of election requests that were dropped because the queue was full or closed.
    /// Their partitions stay in the heartbeat table.
    pub n_refused: u64,
}

/// Scans a heartbeat table for silent partitions. Each heartbeat receiver has one monitor, and the
/// two stop together.
#[derive(Clone)]
pub struct TimeoutMonitor {
    table: Arc<Table>,
    triggers: TriggerSender,
    timing: Timing,
    /// A leaf lock, held for a single counter update.
    status: Arc<Mutex<MonitorStatus>>,
    #[cfg(feature = "mutation")]
    elector: Option<Arc<dyn Elector>>,
}

/// A guard that counts a monitor as running.
struct Running(Arc<Mutex<MonitorStatus>>);

impl Running {
    fn enter(status: Arc<Mutex<MonitorStatus>>) -> Self {
        status.lock().n_running += 1;
        Self(status)
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.0.lock().n_running -= 1;
    }
}

impl TimeoutMonitor {
    /// Creates a monitor without starting it.
    pub fn new(table: Arc<Table>, triggers: TriggerSender, timing: Timing) -> Self {
        Self {
            table,
            triggers,
            timing,
            status: Arc::default(),
            #[cfg(feature = "mutation")]
            elector: None,
        }
    }

    /// Gives the monitor direct access to the elector. Only a bug that tests switch on (a mutation)
    /// uses this access.
    #[cfg(feature = "mutation")]
    pub fn with_elector(self, elector: Arc<dyn Elector>) -> Self {
        Self {
            elector: Some(elector),
            ..self
        }
    }

    /// Returns the counters, which are shared with all clones.
    pub fn status(&self) -> MonitorStatus {
        *self.status.lock()
    }

    /// Scans periodically until `quit` is cancelled.
    pub async fn run(self, quit: CancellationToken) {
        let _running = Running::enter(self.status.clone());
        let mut scans = interval(self.timing.scan);
        scans.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            select! {
                biased;
                () = quit.cancelled() => return,
                _ = scans.tick() => self.scan(Instant::now()).await,
            }
        }
    }

    /// Scans the table once and requests an election for each silent partition. The table is
    /// modified only after the iteration has released its locks. A partition is removed after its
    /// request is queued, and stays if the queue is full (O-34, G-19).
    pub async fn scan(&self, now: Instant) {
        #[cfg(feature = "mutation")]
        if crate::mutant!(MonitorCallsElectorInline) {
            if let Some(elector) = &self.elector {
                self.table
                    .elect_within_iteration(elector.as_ref(), now, self.timing.silence)
                    .await;
            }
            return;
        }
        for (partition, observed) in self.table.silent(now, self.timing.silence) {
            let offer = self.triggers.offer(&partition);
            self.count(offer);
            crate::failpoint!("after_scan_before_remove");
            if offer == Offer::Queued || crate::mutant!(IgnoreTriggerSendError) {
                self.table.remove_observed(&partition, observed);
            } else {
                tracing::warn!(%partition, ?offer, "silent partition stays watched");
            }
        }
    }

    fn count(&self, offer: Offer) {
        let mut status = self.status.lock();
        match offer {
            Offer::Queued => status.n_queued += 1,
            Offer::Full | Offer::Closed => status.n_refused += 1,
            Offer::AlreadyQueued => {}
        }
    }

    /// The former name of [`Self::with_elector`].
    #[cfg(feature = "mutation")]
    #[deprecated(note = "renamed to `with_elector`")]
    pub fn knowing(self, elector: Arc<dyn Elector>) -> Self {
        self.with_elector(elector)
    }
}

#[cfg(test)]
mod tests {
    use super::TimeoutMonitor;
    use crate::heartbeat::{Partition, Table, Timing, triggers};
    use interlock_sync::random::Random;
    use interlock_sync::time::{Duration, Instant, sleep};
    use std::collections::BTreeMap;
    use std::sync::Arc;

    /// Checks that a silent partition is never forgotten (I-S21) and eventually gets an election
    /// request (I-L7). Frames arrive at random times, and requests are dequeued at random times.
    #[tokio::test(start_paused = true)]
    async fn a_partition_is_watched_or_was_triggered_since_it_was_heard_of() {
        let partitions: Vec<Partition> = (0..8).map(|number| Partition::new("t", number)).collect();
        for seed in 0..100 {
            let mut random = Random::from_seed(seed);
            let (table, timing) = (Arc::new(Table::default()), Timing::default());
            let (sender, mut queue) = triggers(2);
            let monitor = TimeoutMonitor::new(table.clone(), sender, timing);
            let mut heard: BTreeMap<&Partition, Instant> = BTreeMap::new();
            let mut triggered: BTreeMap<Partition, Instant> = BTreeMap::new();
            let mut n_gone = 0;

            for second in 0..400 {
                let is_quiet = second >= 200;
                for partition in partitions.iter().filter(|_| !is_quiet) {
                    if random.chance(4) {
                        table.refresh(partition, Instant::now());
                        heard.insert(partition, Instant::now());
                    }
                }

                if second % 5 == 0 {
                    let before = table.silent(Instant::now(), timing.silence);
                    monitor.scan(Instant::now()).await;
                    let is_gone =
                        |silent: &(Partition, Instant)| table.last_seen(&silent.0).is_none();
                    let gone: Vec<_> = before.into_iter().filter(is_gone).collect();
                    n_gone += gone.len() as u64;
                    triggered.extend(gone);
                    assert_eq!(
                        monitor.status().n_queued,
                        n_gone,
                        "seed {seed}: gone without a trigger"
                    );
                }
                if is_quiet || random.chance(10) {
                    interlock_sync::select! {
                        biased;
                        taken = queue.next() => assert!(taken.is_some_and(|taken| triggered.contains_key(&taken))),
                        () = std::future::ready(()) => {}
                    }
                }

                for (partition, heard) in &heard {
                    let is_covered = triggered
                        .get(*partition)
                        .is_some_and(|observed| observed >= heard);
                    assert!(
                        is_covered || table.last_seen(partition) == Some(*heard),
                        "seed {seed}, second {second}"
                    );
                }
                sleep(Duration::from_secs(1)).await;
            }
            assert_eq!(
                table.n_watched(),
                0,
                "seed {seed}: all are silent, and each one was triggered"
            );
        }
    }
}
