//! The calls about the process's surroundings: processors, entropy, children and file locks.

use super::signals::Restart;
use super::time;
use crate::execution::{self, N_PROCESSORS, step_outside, with};
use crate::shared::Seen;
use crate::sys::linux::c::{self, c_int};
use crate::sys::linux::kernel::{self, Arguments, Errno, Result};

/// The number of random bytes with which `std` seeds its hash maps.
const HASH_KEY_BYTES: usize = 16;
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
    // SAFETY: only the bytes that the kernel has filled are replaced. It fills at least one word.
    unsafe {
        let n_bytes = kernel::call(c::SYS_sched_getaffinity, arguments)?;
        set.write_bytes(0, n_bytes);
        set.write((1 << N_PROCESSORS) - 1);
        Ok(n_bytes)
    }
}

/// Replaces the kernel's random bytes by ones that the schedule's seed determines.
pub(super) unsafe fn getrandom(arguments: Arguments) -> Result {
    let buffer = arguments[0] as *mut u8;
    // SAFETY: the caller vouches for the call.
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
            unsafe { buffer.add(index).write(execution.entropy.next() as u8) };
        }
    });
    Ok(n_bytes)
}

pub(super) unsafe fn flock([file, operation, ..]: Arguments) -> Result {
    let blocks = operation as c_int & c::LOCK_NB == 0;
    if blocks {
        step_outside();
    }
    loop {
        // SAFETY: the call takes no pointer.
        let result = unsafe { kernel::call(c::SYS_flock, [file, operation | c::LOCK_NB as usize]) };
        if !blocks || result != Err(Errno(c::EWOULDBLOCK)) {
            return result;
        }
        back_off()?;
    }
}

pub(super) unsafe fn wait4([process, status, options, usage, ..]: Arguments) -> Result {
    let attempt = [process, status, options | c::WNOHANG as usize, usage];
    loop {
        // SAFETY: the caller vouches for both pointers.
        let child = unsafe { kernel::call(c::SYS_wait4, attempt) }?;
        if child != 0 || options as c_int & c::WNOHANG != 0 {
            return Ok(child);
        }
        back_off()?;
    }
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
    loop {
        // SAFETY: the caller vouches for both pointers, and a successful call fills the field.
        let child = unsafe {
            kernel::call(c::SYS_waitid, attempt)?;
            c::siginfo_t::si_pid(info)
        };
        if child != 0 || options as c_int & c::WNOHANG != 0 {
            return Ok(0);
        }
        back_off()?;
    }
}

fn back_off() -> Result {
    time::sleep(time::deadline_after_ms(RETRY_MS), Restart::IfRequested)
}
