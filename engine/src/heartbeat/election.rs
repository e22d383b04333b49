//! The election worker, which receives triggers (requests to elect a leader) and is the only caller
//! of the [`Elector`]. It runs at most one election per partition, each with a timeout.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;

use interlock_sync::map::{ConcurrentMap, Entry};
use interlock_sync::select;
use interlock_sync::task::JoinSet;
use interlock_sync::time::{Duration, Instant, timeout};
use interlock_sync::token::CancellationToken;

use super::trigger::TriggerQueue;
use super::{Partition, Table, Timing};

/// The error for an election that produced no leader, with a description of the cause.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("no leader elected: {0}")]
pub struct ElectionFailed(pub String);

/// Runs leader elections. A server that cannot propose a leader does nothing.
pub trait Elector: Send + Sync + 'static {
    /// Elects a new leader for `partition`.
    fn elect<'a>(
        &'a self,
        partition: &'a Partition,
    ) -> Pin<Box<dyn Future<Output = Result<(), ElectionFailed>> + Send + 'a>>;
}

/// The partitions that have an election in progress.
type Marks = Arc<ConcurrentMap<Partition, ()>>;

/// The task that starts an election for each partition that is reported as silent.
pub struct ElectionWorker {
    elector: Arc<dyn Elector>,
    table: Arc<Table>,
    timing: Timing,
    marks: Marks,
    elections: JoinSet<()>,
}

/// A guard for a running election. Dropping it clears the partition's "election in progress" mark,
/// even after a timeout or a panic. If the election did not succeed, the partition is watched
/// again, so that continued silence triggers another attempt.
struct Election {
    marks: Marks,
    table: Arc<Table>,
    partition: Partition,
    is_done: bool,
}

impl Drop for Election {
    fn drop(&mut self) {
        self.marks.remove(&self.partition);
        if !self.is_done {
            self.table.watch(&self.partition, Instant::now());
        }
    }
}

impl ElectionWorker {
    /// Creates an idle worker. If an election fails, the worker puts the partition back into
    /// `table`, so that the election is retried later.
    pub fn new(elector: Arc<dyn Elector>, table: Arc<Table>, timing: Timing) -> Self {
        Self {
            elector,
            table,
            timing,
            marks: Marks::default(),
            elections: JoinSet::new(),
        }
    }

    /// Returns the number of running elections.
    pub fn n_running(&self) -> usize {
        self.marks.len()
    }

    /// Starts an election for each queued partition until `quit` is cancelled. Elections that are
    /// still running are then dropped.
    pub async fn run(mut self, mut queue: TriggerQueue, quit: CancellationToken) {
        loop {
            let has_room = self.elections.len() < self.timing.max_elections.max(1);
            select! {
                biased;
                () = quit.cancelled() => return,
                Some(ended) = self.elections.join_next() => {
                    if let Err(error) = ended {
                        tracing::error!(%error, "an election panicked");
                    }
                }
                trigger = queue.next(), if has_room => match trigger {
                    Some(partition) => self.start(partition),
                    None => return,
                },
            }
        }
    }

    /// Starts an election, unless the partition already has one running or does not need one.
    pub fn start(&mut self, partition: Partition) {
        if partition.is_internal() {
            return;
        }
        let is_free = if crate::mutant!(NonAtomicCheckAndInsert) {
            !self.marks.contains_key(&partition)
        } else {
            self.mark(&partition)
        };
        if !is_free {
            return;
        }
        let election = Election {
            marks: self.marks.clone(),
            table: self.table.clone(),
            partition,
            is_done: false,
        };
        self.elections
            .spawn(elect(election, self.elector.clone(), self.timing));
    }

    /// Atomically marks a partition as having an election in progress (G-19). Returns `false` if it
    /// was already marked.
    fn mark(&self, partition: &Partition) -> bool {
        match self.marks.entry(partition.clone()) {
            Entry::Occupied(_) => false,
            Entry::Vacant(unmarked) => {
                unmarked.insert(());
                true
            }
        }
    }
}

async fn elect(mut election: Election, elector: Arc<dyn Elector>, timing: Timing) {
    if crate::mutant!(NonAtomicCheckAndInsert) {
        election.marks.insert(election.partition.clone(), ());
    }
    let limit = if crate::mutant!(ElectionWithoutTimeout) {
        Duration::MAX
    } else {
        timing.election
    };
    match timeout(limit, elector.elect(&election.partition)).await {
        Ok(Ok(())) => election.is_done = true,
        Ok(Err(error)) => tracing::warn!(partition = %election.partition, %error, "watched again"),
        Err(_elapsed) => {
            tracing::warn!(partition = %election.partition, ?limit, "election timed out; watched again")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{ElectionFailed, ElectionWorker, Elector};
    use crate::heartbeat::{Partition, Table, Timing, triggers};
    use interlock_sync::lock::Mutex;
    use interlock_sync::task;
    use interlock_sync::time::{Duration, sleep};
    use interlock_sync::token::CancellationToken;
    use std::future::Future;
    use std::pin::Pin;
    use std::sync::Arc;

    /// A mock elector whose outcome depends on the topic's name.
    #[derive(Default)]
    struct ByTopic {
        asked: Mutex<Vec<Partition>>,
    }

    impl Elector for ByTopic {
        fn elect<'a>(
            &'a self,
            partition: &'a Partition,
        ) -> Pin<Box<dyn Future<Output = Result<(), ElectionFailed>> + Send + 'a>> {
            Box::pin(async move {
                self.asked.lock().push(partition.clone());
                match &*partition.topic {
                    "panics" => panic!("as the test wants it"),
                    "fails" => Err(ElectionFailed("no quorum".to_owned())),
                    "hangs" => std::future::pending().await,
                    _ => Ok(()),
                }
            })
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_mark_goes_on_every_way_out_and_a_failure_is_watched_again() {
        for (topic, is_watched) in [
            ("fine", false),
            ("fails", true),
            ("hangs", true),
            ("panics", true),
        ] {
            let (elector, table) = (Arc::new(ByTopic::default()), Arc::new(Table::default()));
            let mut worker = ElectionWorker::new(elector.clone(), table.clone(), Timing::default());
            let partition = Partition::new(topic, 0);
            for n_asked in 1..=2 {
                worker.start(partition.clone());
                assert_eq!(worker.n_running(), 1, "{topic}");
                sleep(Duration::from_secs(31)).await;
                assert_eq!(
                    (worker.n_running(), elector.asked.lock().len()),
                    (0, n_asked),
                    "{topic}"
                );
                assert_eq!(table.last_seen(&partition).is_some(), is_watched, "{topic}");
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_worker_outlives_panics_passes_over_internal_topics_and_ends_with_its_owner() {
        let (elector, table) = (Arc::new(ByTopic::default()), Arc::new(Table::default()));
        let (sender, queue) = triggers(8);
        let quit = CancellationToken::new();
        let worker = ElectionWorker::new(elector.clone(), table, Timing::default());
        let running = task::spawn(worker.run(queue, quit.clone()));
        let asked = ["panics", "fine"].map(|topic| Partition::new(topic, 0));
        for partition in [&asked[0], &Partition::new("__offsets", 0), &asked[1]] {
            sender.offer(partition);
            sleep(Duration::from_millis(1)).await;
        }
        assert_eq!(*elector.asked.lock(), asked);
        quit.cancel();
        running.await.expect("the worker ends");
    }
}
