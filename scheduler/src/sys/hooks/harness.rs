//! The hooks that spare `std` and the test harness some work at the start of every execution.

use std::ffi::{CStr, c_char, c_int};

use super::environment::note_variable;
use super::original::Original;
use crate::execution::{Execution, reads_variable, with};
use crate::sys::linux::c::{self, pthread_attr_t, pthread_t};
use crate::sys::shims::HASH_KEY_BYTES;
use crate::uses::Effect;

/// Hides the terminal from the harness. It would read its description into hash maps, whose seeds would
/// shift the test's random numbers: a token from a machine without a terminal would not fit.
/// The hook also sees the reads by which a test pauses faults.
#[unsafe(no_mangle)]
unsafe extern "C" fn getenv(name: *const c_char) -> *mut c_char {
    static ORIGINAL: Original = Original::new(c"getenv");
    // SAFETY: the original has this signature, and the caller passes a C string.
    unsafe {
        reads_variable(CStr::from_ptr(name));
        note_variable(name, Effect::Reads);
        if CStr::from_ptr(name) == c"TERM" && with(hide_terminal) == Some(true) {
            return std::ptr::null_mut();
        }
        ORIGINAL.get::<unsafe extern "C" fn(_) -> *mut c_char>()(name)
    }
}

/// Fails for `std`'s question about the first thread's stack, as it does without /proc. The answer takes
/// a reading of /proc/self/maps, and only serves the message about an overflow of that stack.
#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_getattr_np(
    thread: pthread_t,
    attributes: *mut pthread_attr_t,
) -> c_int {
    static ORIGINAL: Original = Original::new(c"pthread_getattr_np");
    // The constructors of native code run before any function has been entered.
    if with(|execution, me| is_harness(execution, me) && execution.shared.outcome.n_calls > 0)
        == Some(true)
    {
        return c::ENOSYS;
    }
    // SAFETY: the original has this signature, and the caller guarantees the arguments.
    unsafe { ORIGINAL.get::<unsafe extern "C" fn(_, _) -> c_int>()(thread, attributes) }
}

/// Returns `true` if the terminal is hidden from this caller.
fn hide_terminal(execution: &mut Execution, me: usize) -> bool {
    if !is_harness(execution, me) || !execution.uses_extended_emulation() {
        return false;
    }
    // A seed then gives the test the numbers that it gives with the basic emulations in a terminal.
    for _ in 0..HASH_KEY_BYTES {
        execution.random_byte(me);
    }
    true
}

fn is_harness(execution: &Execution, me: usize) -> bool {
    me == 0 && !execution.is_under_test(me)
}
