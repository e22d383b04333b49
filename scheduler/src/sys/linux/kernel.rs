//! System calls that bypass the hooks.

use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};

use super::c::{self, SECOND_NS, c_int, c_long, itimerspec, timespec};
use crate::sys::arch;

/// The highest number of an error. The kernel returns an error as its negated number (intro(2)).
const ERRNO_MAX: isize = 4_095;
/// The real time for which the expiry of a timer descriptor is awaited.
const EXPIRY_WAIT_MS: c_int = 100;

/// The arguments of a system call.
pub(crate) type Arguments = [usize; 6];

/// The result of a system call.
pub(crate) type Result<T = usize> = std::result::Result<T, Errno>;

/// The number of an error (errno(3)).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Errno(pub(crate) c_int);

impl Errno {
    /// Returns the calling thread's `errno`.
    pub(crate) fn last() -> Errno {
        // SAFETY: the location is valid for the calling thread.
        Errno(unsafe { *c::__errno_location() })
    }

    pub(crate) fn set_last(self) {
        // SAFETY: the location is valid for the calling thread.
        unsafe { *c::__errno_location() = self.0 };
    }
}

/// Fills up the first arguments of a system call with zeros.
pub(crate) fn pad<const N: usize>(first: [usize; N]) -> Arguments {
    let mut arguments = Arguments::default();
    arguments[..N].copy_from_slice(&first);
    arguments
}

/// Makes a system call.
///
/// # Safety
/// The call must be sound with these arguments.
pub(crate) unsafe fn call<const N: usize>(number: c_long, arguments: [usize; N]) -> Result {
    // SAFETY: the caller vouches for the call.
    let result = unsafe { arch::system_call(number, pad(arguments)) };
    if (-ERRNO_MAX..0).contains(&result) {
        Err(Errno(-result as c_int))
    } else {
        Ok(result as usize)
    }
}

/// Returns the argument for a timeout of zero. The kernel stores no remainder in such a timeout, but
/// qemu does, and fails if it cannot. The atomics keep it in writable memory.
pub(crate) fn no_wait() -> usize {
    static ZERO: [AtomicU64; 2] = [AtomicU64::new(0), AtomicU64::new(0)];
    ZERO.as_ptr() as usize
}

/// Returns the argument for an optional timeout.
pub(crate) fn address_of(timeout: &mut Option<timespec>) -> usize {
    match timeout {
        Some(time) => std::ptr::from_mut(time) as usize,
        None => 0,
    }
}

/// Returns the number of descriptors that are ready, after waiting for at most `timeout_ms`. The
/// result is negative after an error, such as a signal.
pub(crate) fn poll(requests: &mut [c::pollfd], timeout_ms: c_int) -> isize {
    // aarch64 has only `ppoll`.
    let mut timeout = timespec::from_ms(timeout_ms);
    let arguments = [
        requests.as_mut_ptr() as usize,
        requests.len(),
        address_of(&mut timeout),
    ];
    // SAFETY: the pointer and the length are those of a slice, and the timeout is a local variable.
    unsafe { arch::system_call(c::SYS_ppoll, pad(arguments)) }
}

/// Returns the request to `poll` whether a descriptor can be read.
pub(crate) fn readable(descriptor: i32) -> c::pollfd {
    c::pollfd {
        fd: descriptor,
        events: c::POLLIN,
        revents: 0,
    }
}

/// Returns `true` if the kernel holds back data that was written to a TCP socket.
pub(crate) fn has_unsent_data(socket: i32) -> bool {
    let mut n_bytes: i32 = 0;
    // SAFETY: the request writes one integer, or fails if this is no TCP socket.
    unsafe { c::ioctl(socket, c::SIOCOUTQNSD, &raw mut n_bytes) };
    n_bytes > 0
}

/// Returns `true` if a descriptor is open for reading, and in blocking mode.
pub(crate) fn has_blocking_reads(descriptor: c_int) -> bool {
    // SAFETY: `F_GETFL` takes no pointer.
    let flags = unsafe { c::fcntl(descriptor, c::F_GETFL) };
    flags >= 0 && flags & (c::O_NONBLOCK | c::O_WRONLY) == 0
}

/// Returns an integer option of socket(7), or `None` if the descriptor is no socket.
pub(crate) fn socket_option(socket: c_int, name: c_int) -> Option<c_int> {
    // SAFETY: any bytes are a valid integer.
    unsafe { read_socket_option(socket, name) }
}

/// Returns the timeout for input, if the descriptor is a socket that has one.
pub(crate) fn receive_timeout_ns(socket: c_int) -> Option<u64> {
    // SAFETY: any bytes are a valid `timeval`.
    let timeout: c::timeval = unsafe { read_socket_option(socket, c::SO_RCVTIMEO) }?;
    let seconds_ns = (timeout.tv_sec as u64).saturating_mul(SECOND_NS);
    let timeout_ns = seconds_ns.saturating_add(timeout.tv_usec as u64 * 1_000);
    (timeout_ns > 0).then_some(timeout_ns)
}

/// # Safety
/// Any bytes must be a valid `T`.
unsafe fn read_socket_option<T>(socket: c_int, name: c_int) -> Option<T> {
    let mut size = size_of::<T>() as c::socklen_t;
    // SAFETY: both pointers are to local variables, and the caller vouches for the type.
    unsafe {
        let mut value: T = std::mem::zeroed();
        let result = c::getsockopt(
            socket,
            c::SOL_SOCKET,
            name,
            (&raw mut value).cast(),
            &raw mut size,
        );
        (result == 0).then_some(value)
    }
}

/// Arms a timer descriptor for one expiry, or disarms it if `value_ns` is 0. Returns the time that
/// it had left.
pub(crate) fn set_timer(descriptor: c_int, flags: c_int, value_ns: u64) -> Result<u64> {
    let new = itimerspec {
        it_interval: timespec::from_ns(0),
        it_value: timespec::from_ns(value_ns),
    };
    let mut old = new;
    let arguments = [
        descriptor as usize,
        flags as usize,
        (&raw const new) as usize,
        (&raw mut old) as usize,
    ];
    // SAFETY: both pointers are to local variables.
    unsafe { call(c::SYS_timerfd_settime, arguments) }?;
    old.it_value.to_ns().ok_or(Errno(c::EINVAL))
}

/// Makes a timer descriptor readable, unless the test has closed it.
pub(crate) fn expire_timer(descriptor: c_int) {
    // Even a time in the past expires only at the next interrupt.
    if set_timer(descriptor, c::TFD_TIMER_ABSTIME, 1).is_ok() {
        poll(&mut [readable(descriptor)], EXPIRY_WAIT_MS);
    }
}

/// A binary semaphore on which one thread waits for its turn.
pub(crate) struct Turn(AtomicU32);

impl Turn {
    pub(crate) const fn new() -> Turn {
        Turn(AtomicU32::new(0))
    }

    /// Lets the waiting thread go on. It sees every write that precedes this call.
    pub(crate) fn give(&self) {
        self.0.store(1, Ordering::Release);
        self.futex(c::FUTEX_WAKE, 1);
    }

    /// Blocks until the turn is given.
    pub(crate) fn wait(&self) {
        while self.0.swap(0, Ordering::Acquire) == 0 {
            self.futex(c::FUTEX_WAIT, 0);
        }
    }

    fn futex(&self, operation: i32, value: usize) {
        let operation = (operation | c::FUTEX_PRIVATE_FLAG) as usize;
        // A wait fails if the word has changed or a signal arrives, and `wait` then looks again.
        // SAFETY: the futex is borrowed for the duration of the call.
        let _ = unsafe { call(c::SYS_futex, [self.0.as_ptr() as usize, operation, value]) };
    }
}
