//! The functions that the test binary calls in place of atomic instructions and of the C library.

mod allocations;
mod atomics;
mod branches;
mod c_library;
mod calls;
mod cancel;
mod environment;
mod files;
mod harness;
mod io_faults;
mod original;
mod processes;
mod pthread_locks;
mod real_time;
mod scenarios;
mod semaphores;
mod threads;
mod tokio;
#[cfg(target_arch = "x86_64")]
mod traps;

#[cfg(target_arch = "x86_64")]
pub(super) use calls::{__sanitizer_cov_trace_pc, __tsan_func_entry, __tsan_func_exit};
pub(super) use original::bind_common_functions;
#[cfg(target_arch = "x86_64")]
pub(super) use original::{Original, c_string};
pub(super) use traps::trap_system_calls;

/// On aarch64 nothing is trapped: most kernels lack the means. The compiler wrapper makes `rustix`
/// call the C library instead.
#[cfg(target_arch = "aarch64")]
mod traps {
    pub(super) fn install(_end_of_code: usize) {}
    pub(in crate::sys) fn trap_system_calls() {}
    pub(super) fn allow_processor_clock() {}
}

/// Prepares the first thread of an execution. `end_of_code` is the end of the test binary's code.
pub(crate) fn install(end_of_code: usize) {
    threads::install();
    traps::install(end_of_code);
}
