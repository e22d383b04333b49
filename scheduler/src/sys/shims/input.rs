//! The calls that wait for input on one descriptor.
//!
//! The real call is made once the descriptor is readable. One with bad arguments must fail without
//! that wait, so it is first tried in a form that cannot block.

use super::signals::Restart;
use super::{polling, time};
use crate::execution::{step_outside, with};
use crate::shared::Seen;
use crate::sys::linux::c::{self, c_int, c_long};
use crate::sys::linux::kernel::{self, Arguments, Errno, Result};

pub(super) unsafe fn read(arguments: Arguments) -> Result {
    let [descriptor, buffer, length, ..] = arguments;
    step_outside();
    // SAFETY: the caller guarantees the buffer, and the array has the layout of an `iovec`.
    unsafe {
        if length > 0 && would_block(descriptor as c_int) {
            let vector = [buffer, length];
            if let Some(result) = try_read(descriptor, vector.as_ptr() as usize, 1) {
                return result;
            }
            wait_for_input(descriptor as c_int)?;
        }
        kernel::call(c::SYS_read, arguments)
    }
}

pub(super) unsafe fn readv(arguments: Arguments) -> Result {
    let [descriptor, vectors, n, ..] = arguments;
    step_outside();
    // SAFETY: the caller guarantees the buffers.
    unsafe {
        if would_block(descriptor as c_int) {
            if let Some(result) = try_read(descriptor, vectors, n) {
                return result;
            }
            wait_for_input(descriptor as c_int)?;
        }
        kernel::call(c::SYS_readv, arguments)
    }
}

/// Reads without blocking. Returns `None` if there is no input, or no way to try.
unsafe fn try_read(descriptor: usize, vectors: usize, n: usize) -> Option<Result> {
    // An offset of -1 stands for the current one (preadv2(2)).
    let arguments = [
        descriptor,
        vectors,
        n,
        usize::MAX,
        0,
        c::RWF_NOWAIT as usize,
    ];
    // SAFETY: the caller guarantees the buffers.
    let mut result = unsafe { kernel::call(c::SYS_preadv2, arguments) };
    // Older kernels offer the flag for few kinds of file, and emulators and sandboxes may lack the call.
    if let Err(Errno(c::EOPNOTSUPP | c::ENOSYS | c::EPERM)) = result {
        let file = descriptor as c_int;
        if may_be_shared(file) {
            return None;
        }
        // SAFETY: as above.
        result = unsafe { kernel::call_nonblocking(&[file], c::SYS_readv, arguments) };
    }
    (result != Err(Errno(c::EAGAIN))).then_some(result)
}

/// Returns `true` if code outside the scheduler could see a change of a descriptor's flags (open(2),
/// "Open file descriptions").
fn may_be_shared(descriptor: c_int) -> bool {
    // SAFETY: `F_GETFD` takes no pointer.
    let flags = unsafe { kernel::call(c::SYS_fcntl, [descriptor as usize, c::F_GETFD as usize]) };
    let may_be_inherited = flags.is_ok_and(|flags| flags as c_int & c::FD_CLOEXEC == 0);
    let others = [Seen::PROCESS, Seen::FOREIGN_THREAD];
    may_be_inherited
        || with(|execution, _| execution.shared.outcome.seen.has_any(&others)) == Some(true)
}

pub(super) unsafe fn recvfrom(arguments: Arguments) -> Result {
    const FLAGS_IDX: usize = 3;
    let [socket, buffer, length, flags, peer, peer_size] = arguments;
    let fills_buffer = flags as c_int & (c::MSG_WAITALL | c::MSG_PEEK) == c::MSG_WAITALL
        && kernel::socket_option(socket as c_int, c::SO_TYPE) == Some(c::SOCK_STREAM);
    if !fills_buffer {
        // SAFETY: the caller guarantees the call.
        return unsafe { receive(c::SYS_recvfrom, arguments, FLAGS_IDX) };
    }

    // The kernel would wait for the rest while this thread has the turn.
    let flags = flags & !(c::MSG_WAITALL as usize);
    let mut n_received = 0;
    loop {
        let rest = [
            socket,
            buffer + n_received,
            length - n_received,
            flags,
            peer,
            peer_size,
        ];
        // SAFETY: this is a part of the caller's buffer.
        match unsafe { receive(c::SYS_recvfrom, rest, FLAGS_IDX) } {
            Err(error) if n_received == 0 => return Err(error),
            Err(_) | Ok(0) => return Ok(n_received),
            Ok(n) => n_received += n,
        }
        if n_received >= length {
            return Ok(n_received);
        }
    }
}

pub(super) unsafe fn recvmsg(arguments: Arguments) -> Result {
    const FLAGS_IDX: usize = 2;
    // SAFETY: the caller guarantees the call.
    unsafe { receive(c::SYS_recvmsg, arguments, FLAGS_IDX) }
}

/// Emulates a call of recv(2), whose flags are the argument at `flags_idx`.
unsafe fn receive(number: c_long, arguments: Arguments, flags_idx: usize) -> Result {
    let socket = arguments[0] as c_int;
    let flags = arguments[flags_idx] as c_int;
    if flags & c::MSG_DONTWAIT == 0 {
        step_outside();
        if would_block(socket) {
            let mut attempt = arguments;
            attempt[flags_idx] |= c::MSG_DONTWAIT as usize;
            // SAFETY: the caller guarantees the buffers.
            let result = unsafe { kernel::call(number, attempt) };
            // The kernel never waits for a queued error.
            if result != Err(Errno(c::EAGAIN)) || flags & c::MSG_ERRQUEUE != 0 {
                return result;
            }
            wait_for_input(socket)?;
        }
    }
    // SAFETY: the caller guarantees the call.
    unsafe { kernel::call(number, arguments) }
}

pub(super) unsafe fn accept4(arguments: Arguments) -> Result {
    step_outside();
    // SAFETY: the caller guarantees the call.
    unsafe { take_connection(arguments) }
}

pub(super) unsafe fn accept([socket, peer, size, ..]: Arguments) -> Result {
    // SAFETY: the caller guarantees the call.
    unsafe { take_connection(kernel::pad([socket, peer, size])) }
}

unsafe fn take_connection(arguments: Arguments) -> Result {
    let [socket, _, _, flags, ..] = arguments;
    let socket = socket as c_int;
    // accept(2) has no form that cannot block, so its checks are repeated here.
    let waits = would_block(socket)
        && flags as c_int & !(c::SOCK_CLOEXEC | c::SOCK_NONBLOCK) == 0
        && kernel::socket_option(socket, c::SO_ACCEPTCONN) == Some(1);
    if waits && let Err(error) = wait_for_input(socket) {
        return track_socket(Err(error));
    }
    // SAFETY: the caller guarantees the call.
    track_socket(unsafe { kernel::call(c::SYS_accept4, arguments) })
}

/// Notes a new socket, given the result of the call that opened it.
pub(super) fn track_socket(result: Result) -> Result {
    with(|execution, _| {
        execution.saw(Seen::SOCKET);
        if let Ok(socket) = result {
            execution.outside.add_socket(socket as c_int);
            execution.shared.outcome.has_datagram_socket |=
                crate::sys::receives_datagrams(socket as c_int);
        }
    });
    result
}

fn would_block(descriptor: c_int) -> bool {
    !is_ready(descriptor) && kernel::has_blocking_reads(descriptor)
}

fn is_ready(descriptor: c_int) -> bool {
    kernel::is_ready(kernel::readable(descriptor))
}

/// Blocks until the descriptor is readable. A socket's timeout gives `EAGAIN` (socket(7)).
pub(super) fn wait_for_input(descriptor: c_int) -> Result<()> {
    let deadline_ns =
        kernel::socket_timeout_ns(descriptor, c::SO_RCVTIMEO).map(time::deadline_after);
    let restart = Restart::of_transfer(deadline_ns);
    loop {
        polling::block_on(vec![kernel::readable(descriptor)], deadline_ns, restart)?;
        if is_ready(descriptor) {
            return Ok(());
        }
        if time::has_passed(deadline_ns) {
            return Err(Errno(c::EAGAIN));
        }
    }
}
