//! The threads on which the analysis runs.

use std::sync::OnceLock;

/// The stack size of the parser threads. Nested code is parsed and lowered recursively.
const STACK_BYTES: usize = 64 << 20;

/// The size of the thread pool, if the user has chosen one.
static N_THREADS: OnceLock<usize> = OnceLock::new();

/// Sets the number of threads of the analysis. It has no effect after the first analysis.
pub fn limit_threads(n_threads: usize) {
    N_THREADS.get_or_init(|| n_threads);
}

/// Runs `work` on a thread pool with stacks large enough for recursion over deeply nested code.
pub fn in_pool<T: Send>(work: impl FnOnce() -> T + Send) -> T {
    static POOL: OnceLock<Option<rayon::ThreadPool>> = OnceLock::new();
    let build = || {
        rayon::ThreadPoolBuilder::new()
            .num_threads(N_THREADS.get().copied().unwrap_or(0))
            .stack_size(STACK_BYTES)
            .build()
            .ok()
    };
    match POOL.get_or_init(build) {
        Some(pool) => pool.install(work),
        None => work(),
    }
}
