//! The waits for several descriptors: poll(2), epoll_wait(2) and their variants. The kernel is asked
//! with a timeout of zero, and the thread blocks in the scheduler between two attempts.

use super::signals::{self, Restart};
use super::time;
use crate::execution::{self, Wait};
use crate::sys::linux::c::{self, c_int, pollfd};
use crate::sys::linux::kernel::{self, Arguments, Result};
use crate::sys::linux::memory;

#[cfg(target_arch = "x86_64")]
pub(super) unsafe fn epoll_wait([epoll, events, n, timeout_ms, ..]: Arguments) -> Result {
    // SAFETY: the caller guarantees the buffer.
    unsafe { epoll_pwait([epoll, events, n, timeout_ms, 0, 0]) }
}

pub(super) unsafe fn epoll_pwait(arguments: Arguments) -> Result {
    let [_, _, _, timeout_ms, ..] = arguments;
    // SAFETY: the caller guarantees the call.
    unsafe { epoll_until(arguments, time::deadline_after_ms(timeout_ms as c_int)) }
}

pub(super) unsafe fn epoll_pwait2(arguments: Arguments) -> Result {
    let [_, _, _, timeout, ..] = arguments;
    // SAFETY: the caller guarantees the call.
    unsafe { epoll_until(arguments, time::read_deadline(timeout)?) }
}

unsafe fn epoll_until(arguments: Arguments, deadline_ns: Option<u64>) -> Result {
    let [epoll, events, n, _, mask, mask_size] = arguments;
    // An epoll descriptor is itself readable while it has events (epoll(7)).
    let requests = [kernel::readable(epoll as c_int)];
    // SAFETY: the caller guarantees the buffer and the mask.
    unsafe {
        loop {
            let n_ready = kernel::call(c::SYS_epoll_pwait, [epoll, events, n, 0, mask, mask_size])?;
            if n_ready > 0 || time::has_passed(deadline_ns) {
                return Ok(n_ready);
            }
            signals::with_mask(mask, mask_size, || {
                block_on(requests.to_vec(), deadline_ns, Restart::Never)
            })?;
        }
    }
}

#[cfg(target_arch = "x86_64")]
pub(super) unsafe fn poll([requests, n, timeout_ms, ..]: Arguments) -> Result {
    let deadline_ns = time::deadline_after_ms(timeout_ms as c_int);
    // SAFETY: the caller guarantees the requests.
    unsafe { poll_until([requests, n, 0, 0, 0, 0], deadline_ns) }
}

pub(super) unsafe fn ppoll(arguments: Arguments) -> Result {
    let [_, _, timeout, ..] = arguments;
    // SAFETY: the caller guarantees the call.
    unsafe {
        let deadline_ns = time::read_deadline(timeout)?;
        let is_immediate = time::has_passed(deadline_ns);
        let result = poll_until(arguments, deadline_ns);
        if let Some(deadline_ns) = deadline_ns
            && !is_immediate
        {
            // The kernel stores the time that is left, and ignores a failure to do so.
            let _ = memory::write_time_ns(timeout, time::time_until(deadline_ns));
        }
        result
    }
}

unsafe fn poll_until(arguments: Arguments, deadline_ns: Option<u64>) -> Result {
    let [start, n, _, mask, mask_size, _] = arguments;
    let n = n as u32 as usize;
    // SAFETY: the caller guarantees the call. The requests are read only after the kernel has
    // accepted their address.
    unsafe {
        if n == 0 {
            return signals::with_mask(mask, mask_size, || {
                time::sleep(deadline_ns, Restart::Never)
            });
        }
        loop {
            let n_ready =
                kernel::call(c::SYS_ppoll, [start, n, kernel::no_wait(), mask, mask_size])?;
            if n_ready > 0 || time::has_passed(deadline_ns) {
                return Ok(n_ready);
            }
            let first = start as *const pollfd;
            let requests = (0..n)
                .map(|index| first.add(index).read_unaligned())
                .collect();
            signals::with_mask(mask, mask_size, || {
                block_on(requests, deadline_ns, Restart::Never)
            })?;
        }
    }
}

/// Blocks until a descriptor may be ready, or until the deadline. Another thread can take the input
/// first, so the caller must check again.
pub(super) fn block_on(
    requests: Vec<pollfd>,
    deadline_ns: Option<u64>,
    restart: Restart,
) -> Result {
    execution::block(Wait::Descriptors(requests), deadline_ns);
    signals::check_interruption(restart)?;
    Ok(0)
}
