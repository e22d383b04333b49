//! Signals that a test sends to itself, and their effect on a blocked call (signal(7)).

use std::ptr;

use crate::execution::with;
use crate::sys::Signal;
use crate::sys::linux::c::{self, c_int};
use crate::sys::linux::kernel::{self, Arguments, Errno, Result};

/// The condition under which a blocked call goes on after a signal handler.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Restart {
    Never,
    /// The handler was installed with `SA_RESTART`.
    IfRequested,
}

impl Restart {
    /// A socket's timeout keeps a call from being restarted.
    pub(super) fn of_transfer(deadline_ns: Option<u64>) -> Restart {
        match deadline_ns {
            Some(_) => Restart::Never,
            None => Restart::IfRequested,
        }
    }
}

pub(super) unsafe fn kill(arguments: Arguments) -> Result {
    let process = arguments[0] as c::pid_t;
    let signal = arguments[1] as c_int;
    // SAFETY: the caller guarantees the signal's effect.
    unsafe {
        // The kernel would pick a thread that waits for its turn, and run the handler at any time.
        if process == c::getpid() && is_unblocked(signal) && c::raise(signal) == 0 {
            return Ok(0);
        }
        kernel::call(c::SYS_kill, arguments)?;
    }
    with(|execution, _| execution.settle_signals());
    Ok(0)
}

/// Fails with `EINTR` if the thread was woken by a signal that would have ended the real call.
pub(super) fn check_interruption(restart: Restart) -> Result<()> {
    let signal = with(|execution, me| execution.take_interruption(me)).flatten();
    match signal {
        Some(Signal(signal)) if interrupts(signal, restart) => Err(Errno(c::EINTR)),
        _ => Ok(()),
    }
}

fn interrupts(signal: c_int, restart: Restart) -> bool {
    // SAFETY: zero bytes are a valid `sigaction`, and the call only fills it.
    let action = unsafe {
        let mut action: c::sigaction = std::mem::zeroed();
        c::sigaction(signal, ptr::null(), &raw mut action);
        action
    };
    // A one-shot handler is gone by now, but its flags remain.
    let is_handled = !matches!(action.sa_sigaction, c::SIG_DFL | c::SIG_IGN)
        || action.sa_flags & c::SA_RESETHAND != 0;
    let restarts = restart == Restart::IfRequested && action.sa_flags & c::SA_RESTART != 0;
    is_handled && !restarts && is_unblocked(signal)
}

/// Runs `wait` under the signal mask at an address, as ppoll(2) does. Null keeps the thread's mask.
pub(super) unsafe fn with_mask(
    mask: usize,
    mask_size: usize,
    wait: impl FnOnce() -> Result,
) -> Result {
    if mask == 0 {
        return wait();
    }
    crate::sys::running::use_kernel_threads();
    let how = c::SIG_SETMASK as usize;
    let mut previous = 0_u64;
    let previous = (&raw mut previous) as usize;
    // SAFETY: the kernel checks the mask, and accepts only the size of `previous`.
    unsafe {
        // A pending signal that the mask admits ends the call at once.
        kernel::call(c::SYS_ppoll, [0, 0, kernel::no_wait(), mask, mask_size])?;
        kernel::call(c::SYS_rt_sigprocmask, [how, mask, previous, mask_size])?;
    }
    let result = wait();
    // SAFETY: the kernel only reads the local variable.
    unsafe { kernel::call(c::SYS_rt_sigprocmask, [how, previous, 0, mask_size]) }?;
    result
}

/// Returns `true` if a signal exists, and the calling thread does not block it.
fn is_unblocked(signal: c_int) -> bool {
    // SAFETY: the set is a local variable, for which zero bytes are valid.
    unsafe {
        let mut blocked: c::sigset_t = std::mem::zeroed();
        c::pthread_sigmask(c::SIG_BLOCK, ptr::null(), &raw mut blocked);
        c::sigismember(&raw const blocked, signal) == 0
    }
}
