//! The threads that /proc shows. A thread that has ended keeps its kernel thread, until the test looks.

use std::ffi::CStr;

use crate::execution::with;
use crate::sys::linux::memory;
use crate::sys::running;

/// Ends the kernel threads of ended threads, if the file at `path` may list or count them.
///
/// # Safety
/// A readable path must be a C string.
pub(in crate::sys) unsafe fn before_opening(path: usize) {
    let has_ended = with(|execution, _| execution.ended_threads().next().is_some());
    if has_ended != Some(true) || memory::check_readable(path).is_err() {
        return;
    }
    // SAFETY: the caller guarantees the path.
    let path = unsafe { CStr::from_ptr(path as *const _) }.to_bytes();
    let has_part = |name: &[u8]| path.split(|byte| *byte == b'/').any(|part| part == name);
    if has_part(b"task") || (has_part(b"proc") && (has_part(b"status") || has_part(b"stat"))) {
        running::use_kernel_threads();
        with(|execution, _| {
            for thread in execution.ended_threads() {
                // SAFETY: the thread has ended, and so has the carrier.
                unsafe { running::retire(thread) };
            }
        });
    }
}
