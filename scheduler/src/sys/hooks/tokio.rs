//! The hooks that an overlay adds to tokio (`model-runner/src/build/patches/tokio/schedule.rs`).

use crate::execution::{Execution, with};
use crate::shared::Seen;

/// Returns the number of workers to give to a current-thread runtime, or 0.
#[unsafe(no_mangle)]
extern "C" fn __interlock_tokio_workers(starts_paused: bool) -> usize {
    with(|execution, me| execution.workers_for_runtime(me, starts_paused)).unwrap_or(0)
}

/// Returns `true` if a task that another task wakes may run on any worker at once.
#[unsafe(no_mangle)]
extern "C" fn __interlock_tokio_is_parallel() -> bool {
    let is_parallel = with(|execution, me| {
        execution.pass_fork_point(me);
        execution.saw(Seen::RUNTIME);
        execution.shared.plan.is_parallel
    });
    is_parallel.unwrap_or(false)
}

#[unsafe(no_mangle)]
extern "C" fn __interlock_tokio_next_task(n_queued: usize) -> usize {
    with(|execution, me| execution.next_task(me, n_queued)).unwrap_or(0)
}

#[unsafe(no_mangle)]
extern "C" fn __interlock_tokio_ends_batch() -> bool {
    with(Execution::ends_batch).unwrap_or(false)
}

#[unsafe(no_mangle)]
extern "C" fn __interlock_tokio_spends_budget() -> bool {
    with(Execution::spends_budget).unwrap_or(false)
}

#[unsafe(no_mangle)]
extern "C" fn __interlock_tokio_acquires(semaphore: usize, is_ready: bool) {
    with(|execution, me| execution.polled_semaphore(me, semaphore, is_ready));
}

#[unsafe(no_mangle)]
extern "C" fn __interlock_tokio_releases(semaphore: usize) {
    with(|execution, me| execution.released_semaphore(me, semaphore));
}

/// Returns the size of the pool of `spawn_blocking`.
#[unsafe(no_mangle)]
extern "C" fn __interlock_tokio_blocking_threads(real: usize) -> usize {
    with(|execution, me| execution.size_blocking_pool(me, real)).unwrap_or(real)
}
