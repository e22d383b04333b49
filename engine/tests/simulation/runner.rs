//! Runs one seed of the simulated cluster on its own thread. A thread that blocks forever on a lock
//! is abandoned.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use interlock_engine::mutation::{self, Mutation, Regression};
use interlock_engine::sim::plan::{self, Failure, RunStats};

/// Time after which a thread counts as hung if its runtime has not parked. A working run parks
/// thousands of times per second.
const LIMIT: Duration = Duration::from_secs(5);

/// Runs a seed, optionally with a mutation enabled, and with the calling thread's regression.
///
/// # Errors
/// Returns the violation and the log that led to it. A panic or a hung thread is also an error.
pub(crate) fn run(seed: u64, bug: Option<Mutation>) -> Result<RunStats, (String, Vec<String>)> {
    let (sender, receiver) = mpsc::channel();
    // Send the run's logs to the calling thread's subscriber.
    let listener = tracing::dispatcher::get_default(Clone::clone);
    let n_parks = Arc::new(AtomicU64::new(0));
    let counted = n_parks.clone();
    let regression = Regression::active();

    let running = move || {
        let _listening = tracing::dispatcher::set_default(&listener);
        mutation::set(bug);
        Regression::set(regression);
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        runtime
            .enable_time()
            .start_paused(true)
            .on_thread_park(move || {
                counted.fetch_add(1, Ordering::Relaxed);
            });
        let runtime = runtime
            .build()
            .expect("a runtime of one thread needs nothing");
        // The receiver is gone if the run was abandoned as hung.
        let _late = sender.send(runtime.block_on(plan::run(seed)));
    };
    let started = std::thread::Builder::new().spawn(running);
    started.expect("the system has a thread left");

    let mut n_seen = 0;
    loop {
        match receiver.recv_timeout(LIMIT) {
            Ok(Ok(figures)) => return Ok(figures),
            Ok(Err(Failure { violation, log })) => return Err((violation.to_string(), log)),
            Err(RecvTimeoutError::Timeout) => {
                let n_now = n_parks.load(Ordering::Relaxed);
                if n_now == std::mem::replace(&mut n_seen, n_now) {
                    return Err(("a thread hangs".to_owned(), Vec::new()));
                }
            }
            Err(RecvTimeoutError::Disconnected) => {
                return Err(("the run panicked".to_owned(), Vec::new()));
            }
        }
    }
}
