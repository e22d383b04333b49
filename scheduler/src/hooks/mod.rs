//! The functions that the test binary calls in place of atomic instructions and of the C library.

mod atomics;
mod c_library;
mod calls;
mod pthread_locks;
mod system_calls;
mod threads;
mod tokio;
mod traps;

/// Prepares the first thread of an execution. `end_of_code` is the end of the test binary's code.
pub(crate) fn install(end_of_code: usize) {
    threads::install();
    traps::install(end_of_code);
}
