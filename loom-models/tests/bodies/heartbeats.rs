//! Model bodies for the heartbeat table (`engine/src/heartbeat`), shared by shuttle and loom.

use std::sync::Arc;

use interlock_engine::heartbeat::{Partition, Table, TimeoutMonitor, Timing, triggers};
use interlock_sync::model::{block_on, name_task};
use interlock_sync::task::{JoinHandle, spawn};
use interlock_sync::time::Instant;

/// Sweeps the table while one partition sends a heartbeat and another stays silent.
pub(crate) fn one_sweep() {
    block_on(async {
        let timing = Timing::default();
        let (started, later) = (Instant::now(), Instant::now() + timing.silence);
        let table = Arc::new(Table::default());
        let [heard, silent] = ["heard", "silent"].map(|topic| Partition::new(topic, 0));
        for known in [&heard, &silent] {
            table.refresh(known, started);
        }
        let (sender, queue) = triggers(2);
        let monitor = TimeoutMonitor::new(table.clone(), sender, timing);

        let frames = spawn({
            let (table, heard) = (table.clone(), heard.clone());
            async move {
                name_task("frames");
                table.refresh(&heard, later);
            }
        });
        monitor.scan(later).await;
        frames.await.expect("it does not panic");

        assert_eq!(
            table.last_seen(&heard),
            Some(later),
            "heard of, and not watched"
        );
        assert!(table.last_seen(&silent).is_none(), "silent, and watched on");
        drop(queue);
    });
}

/// Spawns a task that records a frame of `partition` at the time `at`, and then reads the table.
/// The task returns `true` if the partition was new.
fn refresher(
    name: &'static str,
    table: &Arc<Table>,
    partition: &Partition,
    at: Instant,
) -> JoinHandle<bool> {
    let (table, partition) = (table.clone(), partition.clone());
    spawn(async move {
        name_task(name);
        let is_new = table.refresh(&partition, at).is_some();
        let seen = table.last_seen(&partition);
        assert!(seen.is_none_or(|seen| seen >= at), "the time went back");
        is_new
    })
}

/// Lets two connections record the first frames of one partition, with different times.
pub(crate) fn two_refreshers() {
    block_on(async {
        let (older, newer) = (Instant::now(), Instant::now() + Timing::default().silence);
        let (table, partition) = (Arc::new(Table::default()), Partition::new("a", 0));

        let first = refresher("older frame", &table, &partition, older);
        let second = refresher("newer frame", &table, &partition, newer);
        let is_first_new = first.await.expect("it does not panic");
        let is_second_new = second.await.expect("it does not panic");

        let seen = table.last_seen(&partition);
        assert_eq!(seen, Some(newer), "the time went back");
        assert_ne!(is_first_new, is_second_new, "not new exactly once");
    });
}

/// Sweeps the table while two connections record frames of a watched partition. The older frame
/// is so old that it would leave the partition silent.
pub(crate) fn sweep_and_two_refreshers() {
    block_on(async {
        let timing = Timing::default();
        let started = Instant::now();
        let older = started + timing.silence;
        let newer = older + timing.silence;
        let (table, partition) = (Arc::new(Table::default()), Partition::new("a", 0));
        table.refresh(&partition, started);
        let (sender, queue) = triggers(1);
        let monitor = TimeoutMonitor::new(table.clone(), sender, timing);

        let first = refresher("older frame", &table, &partition, older);
        let second = refresher("newer frame", &table, &partition, newer);
        monitor.scan(newer).await;
        first.await.expect("it does not panic");
        second.await.expect("it does not panic");

        let seen = table.last_seen(&partition);
        assert!(seen.is_some(), "heard of, and not watched");
        assert_eq!(seen, Some(newer), "the time went back");
        drop(queue);
    });
}
