//! Tests of the atomics, which run under both model checkers.

use std::sync::Arc;

use interlock_sync::atomic::Ordering::{self, Acquire, Relaxed, Release, SeqCst};
use interlock_sync::atomic::{AtomicBool, AtomicU32};
use interlock_sync::lock::Mutex;
use interlock_sync::model::block_on;
use interlock_sync::task::spawn;

use crate::every;

/// Runs two tasks on one value in every order, and then checks the value.
fn race<T: Default + Send + Sync + 'static>(
    first: impl Fn(&T) + Send + Sync + 'static,
    second: fn(&T),
    check: fn(&T),
) -> Result<usize, String> {
    every(move || {
        let value = Arc::new(T::default());
        let shared = value.clone();
        let task = spawn(async move { second(&shared) });
        first(&value);
        block_on(task).unwrap();
        check(&value);
    })
}

fn count(bump: fn(&AtomicU32)) -> Result<usize, String> {
    race(bump, bump, |n| assert_eq!(n.load(SeqCst), 2, "lost update"))
}

#[test]
fn a_load_and_a_store_lose_an_update() {
    let failure = count(|n| n.store(n.load(SeqCst) + 1, SeqCst)).unwrap_err();
    assert!(failure.contains("lost update"), "{failure}");
}

#[test]
fn a_read_modify_write_loses_no_update() {
    assert!(count(|n| _ = n.fetch_add(1, SeqCst)).unwrap() > 1);
    assert!(count(|n| _ = n.fetch_update(SeqCst, SeqCst, |n| Some(n + 1))).unwrap() > 1);
    assert!(count(|n| _ = n.try_update(SeqCst, SeqCst, |n| Some(n + 1))).unwrap() > 1);
    assert!(count(|n| _ = n.update(SeqCst, SeqCst, |n| n + 1)).unwrap() > 1);
}

#[test]
fn a_task_can_run_between_an_access_and_a_lock() {
    let result = race::<(AtomicBool, Mutex<bool>, AtomicBool)>(
        |(flag, data, _)| {
            flag.store(true, SeqCst);
            *data.lock() = true;
        },
        |(flag, data, early)| early.store(flag.load(SeqCst) && !*data.lock(), SeqCst),
        |(.., early)| assert!(!early.load(SeqCst), "early"),
    );
    assert_eq!(result.unwrap_err(), "early");
}

#[test]
fn only_loom_sees_weak_memory() {
    let publish = |order: Ordering| {
        race::<[AtomicBool; 3]>(
            move |[data, flag, _]| {
                data.store(true, Release);
                flag.store(true, order);
            },
            |[data, flag, stale]| stale.store(flag.load(Acquire) && !data.load(Acquire), SeqCst),
            |[.., stale]| assert!(!stale.load(SeqCst), "stale"),
        )
    };
    publish(Release).unwrap();
    // A relaxed store of the flag does not publish the data.
    let expected = cfg!(feature = "model-loom").then_some("stale");
    assert_eq!(publish(Relaxed).err().as_deref(), expected);
}
