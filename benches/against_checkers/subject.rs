//! The tests that every tool runs. A feature chooses the threads and locks, and the way to repeat a test.

#[cfg(not(any(feature = "loom", feature = "shuttle")))]
mod cluster;

use std::collections::BTreeMap;
#[cfg(not(any(feature = "loom", feature = "shuttle")))]
use std::{sync, thread};

#[cfg(feature = "loom")]
use loom::{sync, thread};
#[cfg(feature = "shuttle")]
use shuttle::{sync, thread};

#[test]
fn tiny() {
    run(|| share(1, |count: &mut u32, _| *count += 1));
}

#[test]
fn locks() {
    run(|| share(100, |count: &mut u32, _| *count += 1));
}

#[test]
fn store() {
    run(|| {
        share(50, |store: &mut BTreeMap<String, u32>, round| {
            let record = format!("{:?}", Vec::from_iter(round..round + 50));
            let sum = record.bytes().map(u32::from).sum();
            store.insert(record, sum);
        })
    });
}

#[test]
fn long() {
    run(|| {
        let rows = BTreeMap::from_iter((0..50_000).map(|key: u32| (key, key.to_string())));
        share(20_000, |count: &mut u32, _| *count += 1);
        assert_eq!(rows.len(), 50_000);
    });
}

/// Has two threads update one value under a lock.
fn share<T: Default + Send + 'static>(n_rounds: u32, update: fn(&mut T, u32)) {
    let value = std::sync::Arc::new(sync::Mutex::new(T::default()));
    let work = move || (0..n_rounds).for_each(|round| update(&mut value.lock().unwrap(), round));
    let other = thread::spawn(work.clone());
    work();
    other.join().unwrap();
}

#[cfg(not(any(feature = "loom", feature = "shuttle")))]
fn run(test: fn()) {
    test();
}

/// Repeats a test for about a second, and prints the number of executions.
#[cfg(any(feature = "loom", feature = "shuttle"))]
fn run(test: fn()) {
    use std::sync::atomic::{AtomicU64, Ordering};

    static N_EXECUTIONS: AtomicU64 = AtomicU64::new(0);
    let counted = move || {
        test();
        N_EXECUTIONS.fetch_add(1, Ordering::SeqCst);
    };
    let start = std::time::Instant::now();
    while start.elapsed().as_secs() == 0 {
        #[cfg(feature = "shuttle")]
        shuttle::check_random(counted, 100);
        #[cfg(feature = "loom")]
        {
            let mut model = loom::model::Builder::new();
            model.checkpoint_interval = 100;
            model.max_permutations = Some(100);
            model.check(counted);
        }
    }
    eprintln!("{}", N_EXECUTIONS.load(Ordering::SeqCst));
}
