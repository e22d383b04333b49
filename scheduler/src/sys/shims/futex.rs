//! The waits and wake-ups of futex(2), on which the locks of `std` and `parking_lot` are built.

use std::sync::atomic::{AtomicU32, Ordering};

use super::time;
use crate::execution::{self, Wait, step_if_due, with};
use crate::shared::Seen;
use crate::sys::linux::c::{self, c_int};
use crate::sys::linux::kernel::{self, Arguments, Errno, Result};
use crate::sys::linux::memory;

pub(super) unsafe fn futex(arguments: Arguments) -> Result {
    let [address, operation, value, timeout, _, bitset] = arguments;
    let operation = operation as c_int;
    let command = operation & c::FUTEX_CMD_MASK;
    let is_real_time = operation & c::FUTEX_CLOCK_REALTIME != 0;
    let bitset = bitset as u32;

    // SAFETY: the caller guarantees the call.
    unsafe {
        match command {
            c::FUTEX_WAIT | c::FUTEX_WAKE | c::FUTEX_WAKE_BITSET if is_real_time => {
                Err(Errno(c::ENOSYS))
            }
            c::FUTEX_WAIT_BITSET | c::FUTEX_WAKE_BITSET if bitset == 0 => Err(Errno(c::EINVAL)),
            c::FUTEX_WAIT => wait(address, value as u32, time::read_deadline(timeout)?),
            c::FUTEX_WAIT_BITSET => {
                // Unlike that of `FUTEX_WAIT`, this timeout is absolute.
                let clock = if is_real_time {
                    c::CLOCK_REALTIME
                } else {
                    c::CLOCK_MONOTONIC
                };
                let reading_ns = memory::read_timeout_ns(timeout)?;
                let deadline_ns = reading_ns.map(|reading_ns| time::deadline_at(clock, reading_ns));
                wait(address, value as u32, deadline_ns)
            }
            // The waiters' bitsets are not kept. Waking all loses no wake-up, and futex(2) tells
            // callers to expect spurious ones.
            c::FUTEX_WAKE_BITSET if bitset != u32::MAX => wake(arguments, usize::MAX),
            // The kernel compares the signed count only after it has woken a waiter.
            c::FUTEX_WAKE | c::FUTEX_WAKE_BITSET => {
                wake(arguments, (value as c_int).max(1) as usize)
            }
            c::FUTEX_REQUEUE | c::FUTEX_CMP_REQUEUE => requeue(arguments),
            c::FUTEX_WAKE_OP => {
                // The second futex's waiters are woken whatever the comparison gave.
                let [_, _, _, n_second, second, _] = arguments;
                let mut n_woken = kernel::call(c::SYS_futex, arguments)?;
                n_woken += wake_scheduled(address, (value as c_int).max(1) as usize);
                Ok(n_woken + wake_scheduled(second, (n_second as c_int).max(1) as usize))
            }
            _ => kernel::call(c::SYS_futex, arguments),
        }
    }
}

unsafe fn wait(address: usize, expected: u32, deadline_ns: Option<u64>) -> Result {
    check_alignment(address)?;
    memory::check_readable(address)?;
    // SAFETY: the word is aligned and mapped, and its other users treat it as an atomic.
    let word = unsafe { &*(address as *const AtomicU32) };
    // The turn orders the accesses, and only a relaxed load is allowed on a read-only page.
    if word.load(Ordering::Relaxed) != expected {
        return Err(Errno(c::EAGAIN));
    }
    // No step lies between the comparison and the wait, which makes them atomic.
    if execution::block(Wait::Futex(address), deadline_ns) {
        Ok(0)
    } else {
        Err(Errno(c::ETIMEDOUT))
    }
}

unsafe fn wake(arguments: Arguments, n: usize) -> Result {
    let [address, operation, ..] = arguments;
    check_alignment(address)?;
    step_if_due();
    let n_woken = wake_scheduled(address, n);

    // Other processes, and threads that are not scheduled, wait in the kernel.
    let is_shared = operation as c_int & c::FUTEX_PRIVATE_FLAG == 0;
    if is_shared || with(|execution, _| execution.has_seen(Seen::FOREIGN_THREAD)) == Some(true) {
        // SAFETY: the caller guarantees the call.
        let n_others = unsafe { kernel::call(c::SYS_futex, arguments) }?;
        return Ok(n.min(n_woken + n_others));
    }
    Ok(n_woken)
}

/// Wakes the waiters that the kernel would move to the second futex, too. To them, that is a
/// spurious wake-up.
unsafe fn requeue(arguments: Arguments) -> Result {
    let [address, _, n_to_wake, n_to_move, ..] = arguments;
    // SAFETY: the caller guarantees the call.
    let n_others = unsafe { kernel::call(c::SYS_futex, arguments) }?;
    let n = n_to_wake as u32 as usize + n_to_move as u32 as usize;
    Ok(n_others + wake_scheduled(address, n.saturating_sub(n_others)))
}

fn wake_scheduled(address: usize, n: usize) -> usize {
    with(|execution, me| execution.wake_futex(me, address, n)).unwrap_or(0)
}

fn check_alignment(address: usize) -> Result<()> {
    if address.is_multiple_of(align_of::<AtomicU32>()) {
        Ok(())
    } else {
        Err(Errno(c::EINVAL))
    }
}
