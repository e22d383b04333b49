//! The receiver, which handles the heartbeat and data frames of all peer connections. All
//! connections share one timeout monitor and one election worker.

use std::collections::BTreeSet;
use std::sync::Arc;

use interlock_sync::task::Tracker;
use interlock_sync::time::Instant;
use interlock_sync::token::CancellationToken;

use super::monitor::{MonitorStatus, TimeoutMonitor};
use super::{ElectionWorker, Elector, Partition, Table, Timing, triggers};

/// The receiving side of failure detection. It owns one timeout monitor and one election worker,
/// which all connections share (G-18). Both stop when the receiver does.
pub struct Receiver {
    table: Arc<Table>,
    monitor: TimeoutMonitor,
    quit: CancellationToken,
    tasks: Tracker,
}

/// A snapshot of a receiver's counters.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReceiverStatus {
    /// The number of watched partitions.
    pub n_watched: usize,
    /// The counters of the timeout monitor.
    pub monitor: MonitorStatus,
}

impl Receiver {
    /// Starts the monitor and the worker. They stop when `quit` is cancelled or the receiver is
    /// dropped.
    pub fn start(elector: Arc<dyn Elector>, timing: Timing, quit: &CancellationToken) -> Self {
        let (table, quit, tasks) = (
            Arc::new(Table::default()),
            quit.child_token(),
            Tracker::default(),
        );
        let (sender, queue) = triggers(timing.max_queued);
        let monitor = TimeoutMonitor::new(table.clone(), sender, timing);
        #[cfg(feature = "mutation")]
        let monitor = monitor.with_elector(elector.clone());
        let worker = ElectionWorker::new(elector, table.clone(), timing);
        let is_started = tasks.spawn(monitor.clone().run(quit.clone()))
            && tasks.spawn(worker.run(queue, quit.clone()));
        debug_assert!(
            is_started,
            "nobody closes the tracker before the receiver ends"
        );
        Self {
            table,
            monitor,
            quit,
            tasks,
        }
    }

    /// Registers a connection from a peer.
    pub fn connect(&self) -> Connection {
        #[cfg(feature = "mutation")]
        if crate::mutant!(MonitorPerConnection) {
            interlock_sync::task::spawn(self.monitor.clone().run(self.quit.clone()));
        }
        Connection {
            table: self.table.clone(),
            partitions: BTreeSet::new(),
        }
    }

    /// Returns the table of watched partitions.
    pub fn table(&self) -> &Arc<Table> {
        &self.table
    }

    /// Returns the receiver's counters.
    pub fn status(&self) -> ReceiverStatus {
        ReceiverStatus {
            n_watched: self.table.n_watched(),
            monitor: self.monitor.status(),
        }
    }

    /// Stops the monitor and the worker, and waits until they have exited.
    pub async fn stop(&self) {
        self.quit.cancel();
        self.tasks.close();
        self.tasks.wait().await;
    }
}

impl Drop for Receiver {
    fn drop(&mut self) {
        self.quit.cancel();
    }
}

/// A peer connection and the partitions that the peer sends over it. The partitions stay in the
/// heartbeat table after the connection is dropped, so that their silence is noticed.
pub struct Connection {
    table: Arc<Table>,
    partitions: BTreeSet<Partition>,
}

impl Connection {
    /// Handles a data frame: updates the partition's last-seen time and associates the partition
    /// with this connection.
    pub fn data_frame(&mut self, partition: &Partition, now: Instant) {
        if self.table.refresh(partition, now).is_some() {
            tracing::debug!(%partition, "watched");
        }
        if !self.partitions.contains(partition) {
            self.partitions.insert(partition.clone());
        }
    }

    /// Replaces the set of partitions that this connection's heartbeats cover. New partitions are
    /// added to the heartbeat table. Omitted partitions are no longer kept alive by this
    /// connection.
    pub fn carries(&mut self, partitions: BTreeSet<Partition>, now: Instant) {
        for partition in partitions.difference(&self.partitions) {
            self.table.watch(partition, now);
        }
        self.partitions = partitions;
    }

    /// Handles a heartbeat frame by updating the last-seen time of every partition on this
    /// connection (G-16).
    pub fn heartbeat_frame(&self, now: Instant) {
        if crate::mutant!(HeartbeatSkipsRefresh) {
            return;
        }
        for partition in &self.partitions {
            self.table.refresh(partition, now);
        }
    }
}
