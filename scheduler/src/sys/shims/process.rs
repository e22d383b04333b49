//! The calls about the process's surroundings: processors, entropy and children.

use super::signals::Restart;
use super::time;
use crate::execution::{self, N_PROCESSORS, with};
use crate::shared::Seen;
use crate::sys::linux::c::{self, c_int, c_long};
use crate::sys::linux::kernel::{self, Arguments, Errno, Result};

/// The number of random bytes with which `std` seeds its hash maps.
pub(in crate::sys) const HASH_KEY_BYTES: usize = 16;
/// The virtual time between two attempts of a call that has no descriptor to wait for.
const RETRY_MS: c_int = 2;

pub(super) fn sched_yield() -> Result {
    if with(|execution, me| execution.counts_yield(me)) == Some(true) {
        execution::yield_now();
    }
    Ok(0)
}

/// Reports the same processors on every machine, because pools are sized by their number.
pub(super) unsafe fn sched_getaffinity(arguments: Arguments) -> Result {
    let set = arguments[2] as *mut u8;
    let n_processors = with(|execution, me| execution.n_processors(me)).unwrap_or(N_PROCESSORS);
    // SAFETY: only the bytes that the kernel has filled are replaced. It fills at least one word.
    unsafe {
        let n_bytes = kernel::call(c::SYS_sched_getaffinity, arguments)?;
        set.write_bytes(0, n_bytes);
        set.write((1 << n_processors) - 1);
        Ok(n_bytes)
    }
}

/// Replaces the kernel's random bytes by the execution's.
pub(super) unsafe fn getrandom(arguments: Arguments) -> Result {
    let buffer = arguments[0] as *mut u8;
    // SAFETY: the caller guarantees the call.
    let n_bytes = unsafe { kernel::call(c::SYS_getrandom, arguments) }?;
    let purpose = if n_bytes == HASH_KEY_BYTES {
        Seen::HASHER
    } else {
        Seen::RANDOM
    };
    with(|execution, me| {
        if execution.is_in_user_code(me) {
            execution.saw(purpose);
        }
        for index in 0..n_bytes {
            // SAFETY: the kernel has just written this byte.
            unsafe { buffer.add(index).write(execution.random_byte(me)) };
        }
    });
    Ok(n_bytes)
}

/// Makes a call that sets up asynchronous input and output, which would complete in real time. If the
/// kernel refuses it, the test can go on without.
pub(super) unsafe fn set_up_queue(name: &str, number: c_long, arguments: Arguments) -> Result {
    // SAFETY: the caller guarantees the call.
    let result = unsafe { kernel::call(number, arguments) }?;
    with(|execution, _| {
        if execution.uses_extended_emulation() {
            execution.unsupported(name);
        }
    });
    Ok(result)
}

/// Refuses io_uring as an old kernel would, so that the program's own fallback runs.
pub(super) unsafe fn set_up_ring(arguments: Arguments) -> Result {
    if with(|execution, me| execution.refuse_ring(me)) == Some(true) {
        return Err(Errno(c::ENOSYS));
    }
    // SAFETY: the caller guarantees the call.
    unsafe { kernel::call(c::SYS_io_uring_setup, arguments) }
}

pub(super) unsafe fn wait4([process, status, options, usage, ..]: Arguments) -> Result {
    let attempt = [process, status, options | c::WNOHANG as usize, usage];
    // SAFETY: the caller guarantees both pointers.
    wait_for_child(options, || unsafe { kernel::call(c::SYS_wait4, attempt) })
}

pub(super) unsafe fn waitid([kind, id, info, options, usage, _]: Arguments) -> Result {
    // With `WNOHANG`, only `si_pid` tells whether a child was found (wait(2)). Linux lets the caller
    // go without that structure.
    // SAFETY: zero bytes are a valid `siginfo_t`.
    let mut fallback: c::siginfo_t = unsafe { std::mem::zeroed() };
    let info = if info == 0 {
        &raw mut fallback
    } else {
        info as *mut c::siginfo_t
    };
    let attempt = [
        kind,
        id,
        info as usize,
        options | c::WNOHANG as usize,
        usage,
    ];
    // SAFETY: the caller guarantees both pointers, and a successful call fills the field.
    wait_for_child(options, || unsafe {
        kernel::call(c::SYS_waitid, attempt)?;
        Ok(c::siginfo_t::si_pid(info) as usize)
    })?;
    Ok(0)
}

/// Repeats `attempt`, which returns 0 while it finds no child.
fn wait_for_child(options: usize, attempt: impl Fn() -> Result) -> Result {
    if options as c_int & c::WNOHANG != 0 {
        return attempt();
    }
    // The number of attempts must not depend on how fast the child works.
    with(|execution, me| {
        execution.outside.awaiting_children.push(me);
        if execution.uses_extended_emulation() {
            execution.settle_children();
        }
    });
    let result = retry(|| Some(attempt()).filter(|result| *result != Ok(0)));
    with(|execution, me| {
        execution
            .outside
            .awaiting_children
            .retain(|other| *other != me);
        execution.catch_up();
    });
    result
}

/// Repeats an attempt until it has a result, and lets the other threads run in between.
pub(super) fn retry(attempt: impl Fn() -> Option<Result>) -> Result {
    if let Some(result) = attempt() {
        return result;
    }
    with(|execution, me| execution.outside.start_retrying(me));
    let result = loop {
        if let Err(error) = time::sleep(time::deadline_after_ms(RETRY_MS), Restart::IfRequested) {
            break Err(error);
        }
        if let Some(result) = attempt() {
            break result;
        }
    };
    with(|execution, me| execution.outside.stop_retrying(me));
    result
}
