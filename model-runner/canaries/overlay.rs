//! The overlay's canary: races that it must find, and their twins, which it must pass.
//!
//! The user's compiler builds this file against the user's tokio, with tokio's features as its own.

use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
use std::sync::{Condvar, Mutex, RwLock};
use std::time::{Duration, Instant};

static COUNT: AtomicU32 = AtomicU32::new(0);
static LOCK: Mutex<()> = Mutex::new(());

fn count() {
    COUNT.store(COUNT.load(SeqCst) + 1, SeqCst);
}

fn count_locked() {
    let _guard = LOCK.lock();
    count();
}

fn on_two_threads(work: fn()) {
    let other = std::thread::spawn(work);
    work();
    other.join().unwrap();
    assert!(COUNT.load(SeqCst) == 2, "the known race");
}

#[test]
fn threads_race() {
    on_two_threads(count);
}

#[test]
fn threads_twin() {
    on_two_threads(count_locked);
}

#[test]
fn virtual_time() {
    let (start, hour) = (Instant::now(), Duration::from_secs(3_600));
    std::thread::sleep(hour);
    drop(Condvar::new().wait_timeout(LOCK.lock().unwrap(), hour));
    assert!(start.elapsed() >= 2 * hour);
}

/// Calls every function of `scheduler/src/known_functions.rs`.
#[test]
fn roll_call() {
    drop(Condvar::new().wait_timeout(LOCK.lock().unwrap(), Duration::from_millis(1)));
    drop(RwLock::new(()).read());
    drop(std::sync::Arc::new(()));
    drop(std::io::stdout().lock());
    std::thread::scope(|_| ());
    std::collections::hash_map::RandomState::new();
    std::env::var_os("missing");
    drop(std::fs::File::open("missing"));
    COUNT.fetch_max(1, SeqCst);
    #[cfg(feature = "rt")]
    tasks::call_known_functions();
}

#[cfg(feature = "rt")]
mod tasks {
    use tokio::runtime::{Builder, Runtime};

    use super::*;

    async fn on_two_tasks(first: fn(), second: fn()) {
        let first = tokio::spawn(async move { first() });
        let second = tokio::spawn(async move { second() });
        first.await.unwrap();
        second.await.unwrap();
        assert!(COUNT.load(SeqCst) == 2, "the known race");
    }

    #[test]
    fn parallel_race() {
        let runtime = Builder::new_current_thread().build().unwrap();
        runtime.block_on(on_two_tasks(count, count));
    }

    #[test]
    fn parallel_twin() {
        let runtime = Builder::new_current_thread().build().unwrap();
        runtime.block_on(on_two_tasks(count_locked, count_locked));
    }

    /// Returns a runtime that keeps its one thread, because the test's thread does not build it.
    fn one_thread() -> Runtime {
        let mut builder = Builder::new_current_thread();
        #[cfg(feature = "time")]
        builder.enable_time();
        std::thread::spawn(move || builder.build().unwrap())
            .join()
            .unwrap()
    }

    #[test]
    fn order_race() {
        one_thread().block_on(on_two_tasks(|| COUNT.store(1, SeqCst), count));
    }

    #[test]
    fn order_twin() {
        one_thread().block_on(on_two_tasks(count, count));
    }

    pub(super) fn call_known_functions() {
        one_thread().block_on(async {
            tokio::spawn(tokio::task::yield_now()).await.unwrap();
            tokio::task::spawn_blocking(|| ()).await.unwrap();
            #[cfg(feature = "sync")]
            drop(tokio::sync::Mutex::new(()).lock().await);
            #[cfg(feature = "macros")]
            tokio::select! { _ = async { tokio::join!(async {}, async {}) } => {} }
            #[cfg(feature = "time")]
            {
                let never = std::future::pending::<()>();
                drop(tokio::time::timeout(Duration::from_millis(1), never).await);
                #[cfg(feature = "test-util")]
                tokio::time::pause();
            }
        });
        #[cfg(feature = "rt-multi-thread")]
        {
            let runtime = Builder::new_multi_thread().build().unwrap();
            runtime.block_on(runtime.spawn(async {})).unwrap();
        }
    }
}
