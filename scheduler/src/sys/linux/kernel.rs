//! System calls that bypass the hooks.

use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};

use super::c::{self, SECOND_NS, c_int, c_long, itimerspec, timespec};
use crate::sys::arch;

/// The highest number of an error. The kernel returns an error as its negated number (intro(2)).
const ERRNO_MAX: isize = 4_095;
/// The real time for which the expiry of a timer descriptor is awaited.
const EXPIRY_WAIT_MS: c_int = 100;
/// The request that sets the number of expiries. Not every kernel has it (timerfd_create(2)).
const TFD_IOC_SET_TICKS: c::c_ulong = 0x4008_5400;

static HAS_DESCRIPTOR_ACTIVITY: AtomicBool = AtomicBool::new(false);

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
    // SAFETY: the caller guarantees the call.
    let result = unsafe { arch::system_call(number, pad(arguments)) };
    if !matches!(number, c::SYS_futex | c::SYS_clock_gettime) {
        HAS_DESCRIPTOR_ACTIVITY.store(true, Ordering::Release);
    }
    if (-ERRNO_MAX..0).contains(&result) {
        Err(Errno(-result as c_int))
    } else {
        Ok(result as usize)
    }
}

/// Returns `true` if a [`call`] may have made a descriptor ready since this was last asked.
pub(crate) fn take_descriptor_activity() -> bool {
    HAS_DESCRIPTOR_ACTIVITY.load(Ordering::Acquire)
        && HAS_DESCRIPTOR_ACTIVITY.swap(false, Ordering::AcqRel)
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

/// Returns the request to `poll` whether a descriptor can be written.
pub(crate) fn writable(descriptor: i32) -> c::pollfd {
    c::pollfd {
        events: c::POLLOUT,
        ..readable(descriptor)
    }
}

pub(crate) fn is_ready(request: c::pollfd) -> bool {
    poll(&mut [request], 0) > 0
}

/// Returns the status flags of an open descriptor (fcntl(2)).
pub(crate) fn flags(descriptor: c_int) -> Option<c_int> {
    // SAFETY: `F_GETFL` takes no pointer.
    let flags = unsafe { call(c::SYS_fcntl, [descriptor as usize, c::F_GETFL as usize]) };
    Some(flags.ok()? as c_int)
}

/// Sets the status flags of a descriptor, if it is open.
pub(crate) fn set_flags(descriptor: c_int, flags: c_int) {
    let arguments = [descriptor, c::F_SETFL, flags].map(|argument| argument as usize);
    // SAFETY: `F_SETFL` takes no pointer.
    let _ = unsafe { call(c::SYS_fcntl, arguments) };
}

/// Returns `true` if a descriptor is open, and in blocking mode.
pub(crate) fn is_blocking(descriptor: c_int) -> bool {
    flags(descriptor).is_some_and(|flags| flags & c::O_NONBLOCK == 0)
}

/// Returns `true` if a descriptor is open for reading, and in blocking mode.
pub(crate) fn has_blocking_reads(descriptor: c_int) -> bool {
    flags(descriptor).is_some_and(|flags| flags & (c::O_NONBLOCK | c::O_WRONLY) == 0)
}

/// Makes a system call while some descriptors are in nonblocking mode.
///
/// # Safety
/// As for [`call`].
pub(crate) unsafe fn call_nonblocking<const N: usize>(
    descriptors: &[c_int; N],
    number: c_long,
    arguments: Arguments,
) -> Result {
    let changed = descriptors.map(|descriptor| {
        let flags = flags(descriptor).filter(|flags| flags & c::O_NONBLOCK == 0)?;
        set_flags(descriptor, flags | c::O_NONBLOCK);
        Some((descriptor, flags))
    });
    // SAFETY: the caller guarantees the call.
    let result = unsafe { call(number, arguments) };
    for (descriptor, flags) in changed.into_iter().flatten() {
        set_flags(descriptor, flags);
    }
    result
}

/// Returns the kind, identity and time of creation of an open file.
pub(crate) fn status(descriptor: c_int) -> Option<c::statx> {
    // One negative number stands for the working directory.
    status_at(descriptor.max(-1), c"".as_ptr() as usize)
}

/// Like [`status`], for the path at an address.
pub(crate) fn status_at(folder: c_int, path: usize) -> Option<c::statx> {
    let flags = c::AT_EMPTY_PATH as usize;
    let mask = (c::STATX_TYPE | c::STATX_INO | c::STATX_BTIME) as usize;
    // SAFETY: zero bytes are a valid `statx`, and the kernel checks the path's address.
    unsafe {
        let mut status: c::statx = std::mem::zeroed();
        call(
            c::SYS_statx,
            [
                folder as usize,
                path,
                flags,
                mask,
                (&raw mut status) as usize,
            ],
        )
        .ok()?;
        Some(status)
    }
}

pub(crate) fn thread_id() -> c::pid_t {
    // SAFETY: the call takes no argument, and cannot fail.
    unsafe { arch::system_call(c::SYS_gettid, Arguments::default()) as c::pid_t }
}

/// Ends the calling kernel thread at once. The C library is not told, and keeps the thread's memory.
pub(crate) fn end_thread() -> ! {
    loop {
        // SAFETY: the only pointer is null, and the thread's stack stays mapped.
        unsafe {
            arch::system_call(c::SYS_set_tid_address, Arguments::default());
            arch::system_call(c::SYS_exit, Arguments::default());
        }
    }
}

/// Returns `true` if this process has a kernel thread with this id.
pub(crate) fn has_thread(id: c::pid_t) -> bool {
    // SAFETY: the call takes no pointer, and signal 0 is not sent.
    unsafe { call(c::SYS_tgkill, [std::process::id() as usize, id as usize]) }.is_ok()
}

/// Returns `true` if a process with this id exists, or has not been waited for.
pub(crate) fn has_process(id: c::pid_t) -> bool {
    // SAFETY: the call takes no pointer, and signal 0 is not sent.
    unsafe { call(c::SYS_kill, [id as usize]) }.is_ok()
}

/// Kills the process of a thread, if that is still there.
pub(crate) fn kill(thread: c::pid_t) {
    // SAFETY: the call takes no pointer.
    let _ = unsafe { call(c::SYS_kill, [thread as usize, c::SIGKILL as usize]) };
}

/// Returns the processor that runs this kernel thread. Under the carrier, `sched_getcpu` would answer for
/// a parked one.
pub(crate) fn current_processor() -> Option<usize> {
    let mut current = 0_u32;
    // SAFETY: the only pointer is to a local variable.
    unsafe { call(c::SYS_getcpu, [(&raw mut current) as usize]) }.ok()?;
    Some(current as usize)
}

/// Keeps the calling thread on one processor, if the system allows that.
pub(crate) fn move_to_processor(processor: usize) {
    if let Some(set) = c::cpu_set_t::only(processor) {
        // SAFETY: the size is that of the set.
        unsafe { c::sched_setaffinity(0, size_of_val(&set), &raw const set) };
    }
}

pub(crate) fn allow_all_processors() {
    // SAFETY: the size is that of the set.
    unsafe { c::sched_setaffinity(0, size_of::<c::cpu_set_t>(), &c::cpu_set_t::ALL) };
}

pub(crate) fn yield_processor() {
    // SAFETY: the call takes no argument, and cannot fail.
    unsafe { arch::system_call(c::SYS_sched_yield, Arguments::default()) };
}

pub(crate) fn monotonic_ns() -> u64 {
    read_clock_ns(c::CLOCK_MONOTONIC)
}

pub(crate) fn real_date_ns() -> u64 {
    read_clock_ns(c::CLOCK_REALTIME)
}

/// Returns the date of the last timer interrupt, which the kernel gives to files.
pub(crate) fn coarse_date_ns() -> u64 {
    read_clock_ns(c::CLOCK_REALTIME_COARSE)
}

fn read_clock_ns(clock: c_int) -> u64 {
    let mut time = timespec::from_ns(0);
    // SAFETY: the pointer is to a local variable. Every kernel has these clocks.
    let _ = unsafe {
        call(
            c::SYS_clock_gettime,
            [clock as usize, (&raw mut time) as usize],
        )
    };
    time.to_ns().unwrap_or(0)
}

/// Returns an integer option of socket(7), or `None` if the descriptor is no socket.
pub(crate) fn socket_option(socket: c_int, name: c_int) -> Option<c_int> {
    // SAFETY: any bytes are a valid integer.
    unsafe { read_socket_option(socket, c::SOL_SOCKET, name) }
}

/// Returns the timeout `SO_RCVTIMEO` or `SO_SNDTIMEO`, if the descriptor is a socket that has one.
pub(crate) fn socket_timeout_ns(socket: c_int, name: c_int) -> Option<u64> {
    // SAFETY: any bytes are a valid `timeval`.
    let timeout: c::timeval = unsafe { read_socket_option(socket, c::SOL_SOCKET, name) }?;
    let seconds_ns = (timeout.tv_sec as u64).saturating_mul(SECOND_NS);
    let timeout_ns = seconds_ns.saturating_add(timeout.tv_usec as u64 * 1_000);
    (timeout_ns > 0).then_some(timeout_ns)
}

/// # Safety
/// Any bytes must be a valid `T`.
pub(super) unsafe fn read_socket_option<T>(socket: c_int, level: c_int, name: c_int) -> Option<T> {
    let mut size = size_of::<T>() as c::socklen_t;
    // SAFETY: both pointers are to local variables, and the caller guarantees the type.
    unsafe {
        let mut value: T = std::mem::zeroed();
        let result = c::getsockopt(socket, level, name, (&raw mut value).cast(), &raw mut size);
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

/// Adds an expiry to a timer descriptor. Does nothing if the test has closed it.
pub(crate) fn expire_timer(descriptor: c_int) {
    let mut setting = [timespec::from_ns(0); 2];
    let mut n_expiries = 0_u64;
    // SAFETY: the pointers are to local variables, and the descriptor is read only if it is a timer.
    unsafe {
        let timer = descriptor as usize;
        if call(c::SYS_timerfd_gettime, [timer, (&raw mut setting) as usize]).is_err() {
            return;
        }
        if is_ready(readable(descriptor)) {
            let _ = call(
                c::SYS_read,
                [timer, (&raw mut n_expiries) as usize, size_of::<u64>()],
            );
        }
        n_expiries += 1;
        if c::ioctl(descriptor, TFD_IOC_SET_TICKS, &raw const n_expiries) == 0 {
            return;
        }
    }
    // Even a time in the past expires only at the next interrupt.
    if set_timer(descriptor, c::TFD_TIMER_ABSTIME, 1).is_ok() {
        poll(&mut [readable(descriptor)], EXPIRY_WAIT_MS);
    }
}

/// A binary semaphore on which one thread waits for its turn.
#[repr(transparent)]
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
