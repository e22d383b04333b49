//! The hooks for the C library's semaphores (sem_overview(7)). Like its mutexes, they are no steps.

use super::original::Original;
use super::pthread_locks::{is_emulated, wake};
use crate::execution::{self, Wait, with};
use crate::shared::Seen;
use crate::sys::linux::c::{self, c_int, sem_t, timespec};
use crate::sys::linux::kernel::{Errno, Result};
use crate::sys::shims::time::{deadline_of_condition, deadline_on_clock};

#[unsafe(no_mangle)]
unsafe extern "C" fn sem_post(semaphore: *mut sem_t) -> c_int {
    static ORIGINAL: Original = Original::new(c"sem_post");
    // SAFETY: the original has this signature, and the caller guarantees the semaphore.
    let result = unsafe { ORIGINAL.get::<unsafe extern "C" fn(_) -> c_int>()(semaphore) };
    wake(semaphore as usize, usize::MAX);
    result
}
assert_signature!(sem_post(*mut sem_t) -> c_int);

#[unsafe(no_mangle)]
unsafe extern "C" fn sem_wait(semaphore: *mut sem_t) -> c_int {
    static ORIGINAL: Original = Original::new(c"sem_wait");
    // SAFETY: the original has this signature, and the caller guarantees the semaphore.
    unsafe {
        if !is_private() {
            return ORIGINAL.get::<unsafe extern "C" fn(_) -> c_int>()(semaphore);
        }
        report(wait(semaphore, None))
    }
}
assert_signature!(sem_wait(*mut sem_t) -> c_int);

#[unsafe(no_mangle)]
unsafe extern "C" fn sem_timedwait(semaphore: *mut sem_t, time: *const timespec) -> c_int {
    static ORIGINAL: Original = Original::new(c"sem_timedwait");
    // SAFETY: the original has this signature, and the caller guarantees the arguments.
    unsafe {
        if !is_private() {
            return ORIGINAL.get::<unsafe extern "C" fn(_, _) -> c_int>()(semaphore, time);
        }
        report(match deadline_of_condition(*time) {
            Some(deadline_ns) => wait(semaphore, Some(deadline_ns)),
            None => Err(Errno(c::EINVAL)),
        })
    }
}
assert_signature!(sem_timedwait(*mut sem_t, *const timespec) -> c_int);

#[unsafe(no_mangle)]
unsafe extern "C" fn sem_clockwait(
    semaphore: *mut sem_t,
    clock: c_int,
    time: *const timespec,
) -> c_int {
    static ORIGINAL: Original = Original::new(c"sem_clockwait");
    // SAFETY: the original has this signature, and the caller guarantees the arguments.
    unsafe {
        if !is_private() {
            return ORIGINAL.get::<unsafe extern "C" fn(_, _, _) -> c_int>()(
                semaphore, clock, time,
            );
        }
        report(match deadline_on_clock(clock, *time) {
            Some(deadline_ns) => wait(semaphore, Some(deadline_ns)),
            None => Err(Errno(c::EINVAL)),
        })
    }
}

/// Returns `true` if only scheduled threads can post to a semaphore.
fn is_private() -> bool {
    is_emulated() && with(|execution, _| execution.has_seen(Seen::PROCESS)) == Some(false)
}

unsafe fn wait(semaphore: *mut sem_t, deadline_ns: Option<u64>) -> Result<()> {
    let errno = Errno::last();
    // SAFETY: the caller guarantees the semaphore.
    while unsafe { c::sem_trywait(semaphore) } != 0 {
        if !execution::block(Wait::Futex(semaphore as usize), deadline_ns) {
            return Err(Errno(c::ETIMEDOUT));
        }
    }
    errno.set_last();
    Ok(())
}

fn report(result: Result<()>) -> c_int {
    match result {
        Ok(()) => 0,
        Err(errno) => {
            errno.set_last();
            -1
        }
    }
}
