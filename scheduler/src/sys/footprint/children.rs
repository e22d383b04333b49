//! The processes that an execution leaves behind. They would keep their ports and locks from the
//! next one.

use std::ffi::c_int;
use std::sync::atomic::{AtomicI32, Ordering};

use super::c::{O_RDONLY, PR_SET_CHILD_SUBREAPER};
use super::open;
use crate::sys::linux::{c, kernel};

/// The process of the running execution, or 0.
static EXECUTION: AtomicI32 = AtomicI32::new(0);

/// Makes this process the parent of its orphaned descendants (prctl(2)).
pub(in crate::sys) fn adopt_orphans() {
    // SAFETY: the call takes no pointer.
    unsafe { c::prctl(PR_SET_CHILD_SUBREAPER, 1_usize) };
}

/// Waits for an execution, kills all other descendants, and returns the execution's status.
pub(in crate::sys) fn wait_for(execution: c::pid_t) -> c_int {
    let mut status = 0;
    EXECUTION.store(execution, Ordering::Release);
    // SAFETY: the only pointer is to a local variable.
    unsafe {
        // Orphans are reaped at once, since a test may wait for a daemon to vanish.
        while c::waitpid(-1, &raw mut status, 0) != execution {}
    }
    EXECUTION.store(0, Ordering::Release);
    kill_all();
    status
}

/// Kills all descendants, and waits until they have ended.
pub(in crate::sys) fn kill_all() {
    // SAFETY: the calls take no pointers. A child keeps its id until it is reaped.
    unsafe {
        // Not every kernel lists a process's children.
        let execution = EXECUTION.swap(0, Ordering::AcqRel);
        if execution != 0 && c::waitpid(execution, std::ptr::null_mut(), c::WNOHANG) == 0 {
            c::kill(execution, c::SIGKILL);
            c::waitpid(execution, std::ptr::null_mut(), 0);
        }
        while c::waitpid(-1, std::ptr::null_mut(), c::WNOHANG) >= 0
            && let Some(orphan) = first_child()
            && c::kill(orphan, c::SIGKILL) == 0
        {
            c::waitpid(orphan, std::ptr::null_mut(), 0);
        }
    }
}

fn first_child() -> Option<c::pid_t> {
    let file = open(c"/proc/thread-self/children", O_RDONLY).ok()?;
    let mut list = [0_u8; 16];
    // SAFETY: the buffer is a local variable of this size.
    unsafe {
        kernel::call(
            c::SYS_read,
            [file.0, list.as_mut_ptr() as usize, list.len()],
        )
    }
    .ok()?;
    let (first, _) = str::from_utf8(&list).ok()?.split_once(' ')?;
    first.parse().ok()
}
