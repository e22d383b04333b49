//! The calls that wait for room in a pipe or socket.
//!
//! Each is made in a form that cannot block. In blocking mode the kernel would not return before it
//! has taken all the data, so the shim sends the rest.

use super::signals::Restart;
use super::{files, input, polling, time};
use crate::execution::{step_outside, with};
use crate::sys::linux::c::{self, c_int, c_long};
use crate::sys::linux::kernel::{self, Arguments, Errno, Result};
use crate::sys::with_stale_frames;

/// The start and length of a buffer, with the layout of an `iovec`.
type Buffer = [usize; 2];

/// Emulates `write` and `writev`.
pub(super) unsafe fn write(number: c_long, arguments: Arguments) -> Result {
    let [descriptor, start, length, ..] = arguments;
    let descriptor = descriptor as c_int;
    // No thread reads the test's output, so its order needs no exploring. A pager may block it.
    if descriptor <= c::STDERR_FILENO {
        with_stale_frames(|execution, me| execution.note_print(me));
        // SAFETY: the caller guarantees the buffers.
        return unsafe { kernel::call(number, arguments) };
    }
    step_outside();
    let status = kernel::status(descriptor);
    // SAFETY: the caller guarantees the buffers.
    unsafe {
        let Some(c::S_IFIFO | c::S_IFSOCK) = status.map(|status| status.kind()) else {
            let n_written = kernel::call(number, arguments)?;
            if let Some(status) = status {
                files::stamp(&status);
            }
            return Ok(n_written);
        };
        if !kernel::is_blocking(descriptor) {
            return deliver(descriptor, kernel::call(number, arguments));
        }

        let single = [start, length];
        let (buffers, n_buffers) = if number == c::SYS_write {
            (&raw const single, 1)
        } else {
            (start as *const Buffer, length as u32 as usize)
        };
        let deadline_ns = deadline_of(descriptor);
        let n_sent = when_writable(descriptor, deadline_ns, || {
            try_write(descriptor, buffers, n_buffers)
        })?;
        Ok(send_rest(buffers, n_buffers, n_sent, |rest| {
            when_writable(descriptor, deadline_ns, || try_write(descriptor, &rest, 1))
        }))
    }
}

unsafe fn try_write(descriptor: c_int, buffers: *const Buffer, n: usize) -> Result {
    // An offset of -1 stands for the current one (pwritev2(2)).
    let flags = c::RWF_NOWAIT as usize;
    let arguments = [
        descriptor as usize,
        buffers as usize,
        n,
        usize::MAX,
        0,
        flags,
    ];
    // SAFETY: the caller guarantees the buffers.
    unsafe {
        match kernel::call(c::SYS_pwritev2, arguments) {
            Err(Errno(c::EOPNOTSUPP | c::ENOSYS | c::EPERM)) => {
                kernel::call_nonblocking(&[descriptor], c::SYS_writev, arguments)
            }
            result => result,
        }
    }
}

/// Emulates `sendto` and `sendmsg`.
pub(super) unsafe fn send(number: c_long, mut arguments: Arguments) -> Result {
    let [descriptor, start, length, ..] = arguments;
    let socket = descriptor as c_int;
    let flags_idx = if number == c::SYS_sendto { 3 } else { 2 };
    if number == c::SYS_sendto && socket > c::STDERR_FILENO {
        step_outside();
    }
    // SAFETY: the caller guarantees the call. The header is read after the kernel has accepted it.
    unsafe {
        if arguments[flags_idx] as c_int & c::MSG_DONTWAIT != 0 || !kernel::is_blocking(socket) {
            return deliver(socket, kernel::call(number, arguments));
        }
        arguments[flags_idx] |= c::MSG_DONTWAIT as usize;
        let deadline_ns = deadline_of(socket);
        let n_sent = when_writable(socket, deadline_ns, || kernel::call(number, arguments))?;

        let single = [start, length];
        let (buffers, n_buffers) = if number == c::SYS_sendto {
            (&raw const single, 1)
        } else {
            let header = (start as *const c::msghdr).read_unaligned();
            (header.msg_iov as *const Buffer, header.msg_iovlen)
        };
        // A call that has sent a part raises no `SIGPIPE`.
        let flags = arguments[flags_idx] | c::MSG_NOSIGNAL as usize;
        Ok(send_rest(buffers, n_buffers, n_sent, |[start, length]| {
            when_writable(socket, deadline_ns, || {
                kernel::call(c::SYS_sendto, [descriptor, start, length, flags])
            })
        }))
    }
}

/// Emulates `splice` and `sendfile`, which `std::io::copy` uses. Both may transfer only a part.
pub(super) unsafe fn transfer(number: c_long, arguments: Arguments) -> Result {
    let [first, second, third, _, _, flags] = arguments.map(|argument| argument as c_int);
    let (source, target, flags) = if number == c::SYS_splice {
        (first, third, flags as u32)
    } else {
        (second, first, 0)
    };
    let deadline_ns = deadline_of(target);
    loop {
        // SAFETY: the caller guarantees the call.
        let result = unsafe { kernel::call_nonblocking(&[source, target], number, arguments) };
        if result != Err(Errno(c::EAGAIN)) {
            return deliver(target, result);
        }
        let has_input = kernel::is_ready(kernel::readable(source));
        let obstacle = if has_input { target } else { source };
        // The flag concerns only the pipes (splice(2)).
        let is_pipe = kernel::socket_option(obstacle, c::SO_TYPE).is_none();
        if !kernel::is_blocking(obstacle) || (is_pipe && flags & c::SPLICE_F_NONBLOCK != 0) {
            return result;
        }
        if has_input {
            wait_for_room(target, deadline_ns)?;
        } else {
            input::wait_for_input(source)?;
        }
    }
}

/// Returns the deadline for output, if the descriptor is a socket with a timeout.
pub(super) fn deadline_of(descriptor: c_int) -> Option<u64> {
    kernel::socket_timeout_ns(descriptor, c::SO_SNDTIMEO).map(time::deadline_after)
}

/// Blocks until a descriptor may be writable. Fails with `EAGAIN` if the deadline has passed before.
pub(super) fn wait_for_room(descriptor: c_int, deadline_ns: Option<u64>) -> Result<()> {
    if time::has_passed(deadline_ns) {
        return Err(Errno(c::EAGAIN));
    }
    let restart = Restart::of_transfer(deadline_ns);
    polling::block_on(vec![kernel::writable(descriptor)], deadline_ns, restart)?;
    Ok(())
}

fn when_writable(
    descriptor: c_int,
    deadline_ns: Option<u64>,
    attempt: impl Fn() -> Result,
) -> Result {
    loop {
        match attempt() {
            Err(Errno(c::EAGAIN)) => wait_for_room(descriptor, deadline_ns)?,
            result => return deliver(descriptor, result),
        }
    }
}

/// Sends the bytes after the first `n_sent`, up to the first error. Returns the number sent in all.
unsafe fn send_rest(
    buffers: *const Buffer,
    n_buffers: usize,
    mut n_sent: usize,
    send: impl Fn(Buffer) -> Result,
) -> usize {
    let mut n_before = 0;
    for index in 0..n_buffers {
        // SAFETY: the kernel has accepted the list.
        let [start, length] = unsafe { buffers.add(index).read_unaligned() };
        while n_sent - n_before < length {
            let offset = n_sent - n_before;
            match send([start + offset, length - offset]) {
                Ok(0) | Err(_) => return n_sent,
                Ok(n) => n_sent += n,
            }
        }
        n_before += length;
    }
    n_sent
}

/// Passes on the result of a call, after the data that it wrote is on its way.
fn deliver(descriptor: c_int, result: Result) -> Result {
    if result.is_ok() {
        with(|execution, _| execution.deliver(descriptor));
    }
    result
}
