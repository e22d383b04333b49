//! The times, locks and flushes of files.

use std::time::Duration;

use super::{process, threads};
use crate::execution::{step_outside, with};
use crate::sys::linux::c::{self, c_int, c_long, timespec};
use crate::sys::linux::kernel::{self, Arguments, Errno, Result};
use crate::sys::linux::tasks;

/// The real time for which an unrelated process may hold a lock.
const LOCK_WAIT: Duration = Duration::from_secs(60);

/// Reports the times of a file by the virtual clock.
pub(super) unsafe fn statx(arguments: Arguments) -> Result {
    // SAFETY: the caller guarantees the call.
    unsafe { kernel::call(c::SYS_statx, arguments) }?;
    let place = arguments[4] as *mut c::statx;
    // SAFETY: the kernel has just filled the structure.
    let mut status = unsafe { place.read_unaligned() };
    let file = status.file();
    with(|execution, _| {
        execution.mark_time();
        status
            .stx_btime
            .update(|real_ns| execution.time_of_birth(file, real_ns));
        for time in [
            &mut status.stx_mtime,
            &mut status.stx_ctime,
            &mut status.stx_atime,
        ] {
            time.update(|real_ns| execution.time_of_change(file, real_ns));
        }
    });
    // SAFETY: as above.
    unsafe { place.write_unaligned(status) };
    Ok(0)
}

/// Closes a descriptor, which frees a port or a file's lock. A new thread runs to its first step
/// without a choice, so it takes one here.
pub(super) unsafe fn close(arguments: Arguments) -> Result {
    if with(|execution, me| execution.is_eager(me) && execution.uses_extended_emulation())
        == Some(true)
    {
        step_outside();
    }
    // SAFETY: the caller guarantees the call.
    unsafe { kernel::call(c::SYS_close, arguments) }
}

/// Notes that a file has just been changed.
pub(super) fn stamp(status: &c::statx) {
    if matches!(status.kind(), c::S_IFREG | c::S_IFDIR) {
        with(|execution, _| execution.stamp_file(status.file(), status.stx_btime.to_ns()));
    }
}

/// Makes a call that changes the file whose descriptor is the first argument.
pub(super) unsafe fn change(number: c_long, arguments: Arguments) -> Result {
    // SAFETY: the caller guarantees the call.
    let result = unsafe { kernel::call(number, arguments) }?;
    if let Some(status) = kernel::status(arguments[0] as c_int) {
        stamp(&status);
    }
    Ok(result)
}

pub(super) unsafe fn openat(arguments: Arguments) -> Result {
    // SAFETY: the caller guarantees the call.
    let file = unsafe {
        threads::before_opening(arguments[1]);
        kernel::call(c::SYS_openat, arguments)
    }?;
    let flags = arguments[2] as c_int;
    if flags & (c::O_CREAT | c::O_TRUNC) != 0
        && let Some(status) = kernel::status(file as c_int)
    {
        let is_new =
            with(|execution, _| execution.is_new_file(status.file(), status.stx_btime.to_ns()));
        if flags & (c::O_EXCL | c::O_TRUNC) != 0 || is_new == Some(true) {
            stamp(&status);
        }
    }
    Ok(file)
}

pub(super) unsafe fn mkdirat(arguments: Arguments) -> Result {
    let [folder, path, ..] = arguments;
    // SAFETY: the caller guarantees the call.
    unsafe { kernel::call(c::SYS_mkdirat, arguments) }?;
    if let Some(status) = kernel::status_at(folder as c_int, path) {
        stamp(&status);
    }
    Ok(0)
}

pub(super) unsafe fn utimensat(arguments: Arguments) -> Result {
    // SAFETY: the caller guarantees the call.
    unsafe { kernel::call(c::SYS_utimensat, arguments) }?;
    let times = arguments[2] as *const [timespec; 2];
    if !times.is_null() {
        // SAFETY: the kernel has read them too.
        let times = unsafe { times.read_unaligned() };
        for time_ns in times.into_iter().filter_map(timespec::to_ns) {
            with(|execution, _| execution.keep_file_time(time_ns));
        }
    }
    Ok(0)
}

/// Emulates `fsync` and `fdatasync`. No test can see whether its data is on the disk, and a search
/// would spend most of its time on waiting for that.
pub(super) unsafe fn flush(number: c_long, arguments: Arguments) -> Result {
    match kernel::status(arguments[0] as c_int).map(|status| status.kind()) {
        Some(c::S_IFREG | c::S_IFDIR) => Ok(0),
        // SAFETY: the call takes no pointer.
        _ => unsafe { kernel::call(number, arguments) },
    }
}

pub(super) unsafe fn msync([start, length, flags, ..]: Arguments) -> Result {
    let mut flags = flags as c_int;
    // Together, the two flags are an error, which the kernel is left to report.
    if flags & c::MS_ASYNC == 0 {
        flags &= !c::MS_SYNC;
    }
    // SAFETY: the call changes no memory.
    unsafe { kernel::call(c::SYS_msync, [start, length, flags as usize]) }
}

pub(super) unsafe fn flock([file, operation, ..]: Arguments) -> Result {
    let attempt = kernel::pad([file, operation | c::LOCK_NB as usize]);
    // SAFETY: the call takes no pointer.
    unsafe {
        if operation as c_int & c::LOCK_NB != 0 {
            return kernel::call(c::SYS_flock, attempt);
        }
        step_outside();
        lock(c::SYS_flock, attempt)
    }
}

pub(super) unsafe fn fcntl(mut arguments: Arguments) -> Result {
    // SAFETY: the caller guarantees the call. The commands that do not wait take the same structure.
    unsafe {
        match arguments[1] as c_int {
            c::F_SETLKW => arguments[1] = c::F_SETLK as usize,
            c::F_OFD_SETLKW => arguments[1] = c::F_OFD_SETLK as usize,
            c::F_DUPFD_CLOEXEC => {
                let copy = kernel::call(c::SYS_fcntl, arguments)?;
                with(|execution, _| {
                    execution
                        .outside
                        .duplicate(arguments[0] as c_int, copy as c_int)
                });
                return Ok(copy);
            }
            _ => return kernel::call(c::SYS_fcntl, arguments),
        }
        lock(c::SYS_fcntl, arguments)
    }
}

/// Repeats an attempt to lock the file whose descriptor is the first argument.
unsafe fn lock(number: c_long, attempt: Arguments) -> Result {
    process::retry(|| {
        let mut started = None;
        loop {
            // SAFETY: the caller guarantees the call.
            let result = unsafe { kernel::call(number, attempt) };
            if result != Err(Errno(c::EWOULDBLOCK)) {
                return Some(result);
            }
            // Another test may hold the lock. That must cost this one neither steps nor time.
            let has_waited = with(|execution, _| {
                if execution.has_children() || is_locked_here(attempt[0] as c_int) {
                    return false;
                }
                let now_ns = kernel::monotonic_ns();
                if Duration::from_nanos(now_ns - *started.get_or_insert(now_ns)) > LOCK_WAIT {
                    execution.give_up_on_outside();
                }
                execution.pause();
                true
            });
            if has_waited != Some(true) {
                return None;
            }
        }
    })
}

/// Returns `true` if another descriptor of this process holds a lock on a file (proc(5), `fdinfo`).
fn is_locked_here(descriptor: c_int) -> bool {
    let file = kernel::status(descriptor).map(|status| status.file());
    tasks::numbers_in("/proc/self/fd")
        .filter(|other| *other != descriptor)
        .filter(|other| kernel::status(*other).map(|status| status.file()) == file)
        .filter_map(|other| std::fs::read_to_string(format!("/proc/self/fdinfo/{other}")).ok())
        .any(|info| info.contains("\nlock:"))
}
