//! The emulations of system calls that block, or whose result would differ between two executions.
//!
//! A shim returns what the kernel would, for bad arguments too. Where it can, it lets the kernel
//! check them, in a form of the call that does not block. `fixtures/system-calls` compares the two.
//!
//! Every `unsafe fn` of the shims has the precondition of [`system_call`].

mod files;
mod futex;
mod input;
mod output;
mod polling;
mod process;
mod signals;
mod sockets;
pub(super) mod threads;
pub(super) mod time;

use super::linux::c::{self, c_long};
use super::linux::kernel::{self, Arguments, Errno, Result};
use super::{carrier, footprint, io_faults, redirect};
use crate::execution::{step_outside, with};
use crate::faults::FaultKind;
use crate::private_copy::Intent;
use crate::shared::Seen;
use crate::uses::{Effect, ResourceKind};
pub(super) use process::HASH_KEY_BYTES;

/// Notes that a function of the C library looks a path up, with system calls that reach no shim.
///
/// # Safety
/// A readable path must be a C string.
pub(super) unsafe fn note_lookup(path: usize) {
    if with(|execution, me| execution.notes_uses(me)) == Some(true) {
        let operand = redirect::Operand::new(footprint::c::AT_FDCWD, path, Intent::Inspect);
        // SAFETY: the precondition is the same.
        unsafe { footprint::used::note_path(operand, Effect::Reads, note_use) };
    }
}

fn note_use(kind: ResourceKind, name: &[u8], effect: Effect) {
    with(|execution, me| {
        execution.shared.uses.process = std::process::id();
        execution.note_use(me, kind, name, effect);
    });
}

/// Makes a system call, or emulates it if the calling thread is scheduled.
///
/// # Safety
/// The real call must be sound. A pointer that the kernel would refuse is allowed.
pub(super) unsafe fn system_call(number: c_long, arguments: Arguments) -> Result {
    // SAFETY: the caller guarantees the call.
    unsafe { footprint::before_call(number, arguments) };
    let Some((may_fail, is_detailed, notes_uses)) = with(|execution, me| {
        (
            execution.injects(FaultKind::Io),
            execution.is_detailed(),
            execution.notes_uses(me),
        )
    }) else {
        // SAFETY: the caller guarantees the call.
        return unsafe { redirect::real_call(number, arguments) };
    };
    // The shims use the C library, whereas a real system call never changes `errno`.
    let errno = Errno::last();
    // SAFETY: the caller guarantees the call.
    let result = unsafe {
        if notes_uses {
            footprint::used::note_paths(number, arguments, note_use);
        }
        // Another thread may change the file at this step, so its path is looked up afterwards.
        if number == c::SYS_statx {
            step_outside();
        }
        redirect::around(number, arguments, |number, arguments| match may_fail {
            true => io_faults::around(number, arguments, || dispatch(number, arguments)),
            false => dispatch(number, arguments),
        })
    };
    // SAFETY: the caller guarantees the call.
    if is_detailed && let Some(io) = unsafe { footprint::traced::io_of(number, arguments) } {
        with(|execution, me| execution.detail_io(me, io));
    }
    errno.set_last();
    result
}

unsafe fn dispatch(number: c_long, arguments: Arguments) -> Result {
    // SAFETY: each shim uses the arguments as the kernel would.
    unsafe {
        carrier::before_system_call(number, arguments);
        if number == c::SYS_read && arguments[0] == 0 {
            with(|execution, _| execution.saw(Seen::INPUT));
        }
        match number {
            c::SYS_futex => futex::futex(arguments),

            c::SYS_clock_gettime => time::clock_gettime(arguments),
            c::SYS_clock_nanosleep => time::clock_nanosleep(arguments),
            c::SYS_nanosleep => time::nanosleep(arguments),
            c::SYS_timerfd_gettime => time::timerfd_gettime(arguments),
            c::SYS_timerfd_settime => time::timerfd_settime(arguments),

            #[cfg(target_arch = "x86_64")]
            c::SYS_epoll_wait => polling::epoll_wait(arguments),
            c::SYS_epoll_pwait => polling::epoll_pwait(arguments),
            c::SYS_epoll_pwait2 => polling::epoll_pwait2(arguments),
            #[cfg(target_arch = "x86_64")]
            c::SYS_poll => polling::poll(arguments),
            c::SYS_ppoll => polling::ppoll(arguments),

            c::SYS_accept => input::accept(arguments),
            c::SYS_accept4 => input::accept4(arguments),
            c::SYS_read => input::read(arguments),
            c::SYS_readv => input::readv(arguments),
            c::SYS_recvfrom => input::recvfrom(arguments),
            c::SYS_recvmsg => input::recvmsg(arguments),
            c::SYS_socket => input::track_socket(kernel::call(number, arguments)),

            c::SYS_getrandom => process::getrandom(arguments),
            c::SYS_io_setup => process::set_up_queue("io_setup", number, arguments),
            c::SYS_io_uring_setup => process::set_up_ring(arguments),
            c::SYS_kill => signals::kill(arguments),
            c::SYS_sched_getaffinity => process::sched_getaffinity(arguments),
            c::SYS_sched_yield => process::sched_yield(),
            c::SYS_wait4 => process::wait4(arguments),
            c::SYS_waitid => process::waitid(arguments),

            c::SYS_sendfile | c::SYS_splice => output::transfer(number, arguments),
            c::SYS_sendmsg | c::SYS_sendto => output::send(number, arguments),
            c::SYS_write | c::SYS_writev => output::write(number, arguments),

            c::SYS_bind => sockets::bind(arguments),
            c::SYS_connect => sockets::connect(arguments),
            c::SYS_listen => sockets::listen(arguments),

            c::SYS_close => files::close(arguments),
            c::SYS_fcntl => files::fcntl(arguments),
            c::SYS_fdatasync | c::SYS_fsync => files::flush(number, arguments),
            c::SYS_flock => files::flock(arguments),
            c::SYS_ftruncate | c::SYS_pwrite64 => files::change(number, arguments),
            c::SYS_mkdirat => files::mkdirat(arguments),
            c::SYS_msync => files::msync(arguments),
            c::SYS_openat => files::openat(arguments),
            c::SYS_statx => files::statx(arguments),
            c::SYS_utimensat => files::utimensat(arguments),

            _ => kernel::call(number, arguments),
        }
    }
}
