//! The handing of new processes to the tracer.

use std::ffi::{c_int, c_void};
use std::sync::atomic::Ordering::{Acquire, Release};

use super::mailbox::{Mailbox, Question};
use super::{IS_TRACED, filter, mailbox_for_hooks};
use crate::sys::footprint::c;
use crate::sys::linux::kernel::{self, Errno, Result};

/// The stack of the thread that starts a process. `posix_spawn` maps another for the child.
const STACK_BYTES: usize = 256 << 10;

/// Notes that this process is about to start another.
pub(in crate::sys) fn note_spawn() {
    if let Some(mailbox) = mailbox_for_hooks() {
        mailbox
            .test_process
            .store(std::process::id() as i32, Release);
    }
}

/// Has the tracer redirect the calls of this process, which has only one thread, in place of its hooks.
pub(in crate::sys) extern "C" fn trace_this_process() {
    trace_this_thread();
    IS_TRACED.store(true, Release);
}

fn trace_this_thread() {
    if let Some(mailbox) = mailbox_for_hooks()
        && let Err(errno) = try_to_trace(mailbox)
    {
        give_up(mailbox, errno);
    }
}

/// Like [`trace_this_process`], for the sake of system calls that reach no hook. Under a debugger or an
/// emulator that is impossible, and the hooks go on.
pub(in crate::sys) fn trace_if_possible() {
    note_spawn();
    let is_traced = mailbox_for_hooks().is_some_and(|mailbox| try_to_trace(mailbox).is_ok());
    IS_TRACED.fetch_or(is_traced, Release);
}

/// Calls a function of the C library that starts a process or a program, so that this is traced from its birth.
///
/// No hook runs in such a child before its `exec`, and the calling thread cannot be traced for it: a
/// debugger may do that already, and a filter would stay for good. So a thread that exists only for this
/// call makes it, with the caller's thread-local storage, while the caller is suspended.
pub(in crate::sys) fn in_traced_thread<T>(start: impl FnOnce() -> T) -> T {
    extern "C" fn run(job: *mut c_void) -> c_int {
        // SAFETY: this is the closure below, whose owner is suspended.
        unsafe { (*job.cast::<&mut dyn FnMut()>())() };
        0
    }

    let Some(mailbox) = mailbox_for_hooks() else {
        return start();
    };
    let (mut start, mut result) = (Some(start), None);
    let mut job: &mut dyn FnMut() = &mut || {
        trace_this_thread();
        result = start.take().map(|start| (start(), Errno::last()));
    };
    let shares = c::CLONE_VM
        | c::CLONE_FS
        | c::CLONE_FILES
        | c::CLONE_SIGHAND
        | c::CLONE_THREAD
        | c::CLONE_SYSVSEM;
    // SAFETY: the stack is new, and outlives the thread. Only one of the two threads runs at a time.
    let thread = unsafe {
        let access = c::PROT_READ | c::PROT_WRITE;
        let stack = c::mmap(
            std::ptr::null_mut(),
            STACK_BYTES,
            access,
            c::MAP_PRIVATE | c::MAP_ANONYMOUS,
            -1,
            0,
        );
        if stack == c::MAP_FAILED {
            give_up(mailbox, Errno::last());
        }
        let flags = shares | c::CLONE_VFORK | c::CLONE_UNTRACED;
        let thread = c::clone(run, stack.add(STACK_BYTES), flags, (&raw mut job).cast());
        let error = Errno::last();
        // Its child passes to another thread only at its very end.
        while thread > 0 && kernel::has_thread(thread) {
            kernel::yield_processor();
        }
        c::munmap(stack, STACK_BYTES);
        if thread < 0 { Err(error) } else { Ok(thread) }
    };
    match (thread, result) {
        (Ok(_), Some((value, errno))) => {
            errno.set_last();
            value
        }
        (thread, _) => give_up(mailbox, thread.err().unwrap_or(Errno(c::EINTR))),
    }
}

pub(super) fn try_to_trace(mailbox: &'static Mailbox) -> Result<()> {
    let supervisor = mailbox.supervisor.load(Acquire) as usize;
    // Yama lets only an ancestor trace a process, unless that allows another. Without Yama, the call fails.
    // SAFETY: the call takes no pointer.
    let _ = unsafe { kernel::call(c::SYS_prctl, [c::PR_SET_PTRACER as usize, supervisor]) };
    mailbox.take().ask(Question::Trace(kernel::thread_id()))?;
    filter::install()
}

pub(super) fn give_up(mailbox: &'static Mailbox, errno: Errno) -> ! {
    let _ = mailbox.take().ask(Question::Untraceable(errno.0));
    crate::sys::exit(1)
}
