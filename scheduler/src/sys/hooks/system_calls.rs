//! The system calls that a scheduled thread does not make as they are: those that block, and those
//! whose result would differ between two executions.

use crate::execution::{self, N_PROCESSORS, Wait, step_if_due, step_outside, with};
use crate::shared::Seen;
use crate::sys::linux::c::{self, c_int, pollfd, timespec};
use crate::sys::linux::kernel::{self, Arguments};

const SECOND_NS: u64 = 1_000_000_000;
/// The reading of the monotonic clocks at the start of an execution.
const MONOTONIC_START_NS: u64 = 1_000_000 * SECOND_NS;
/// The number of random bytes with which `std` seeds its hash maps.
const HASH_KEY_BYTES: usize = 16;

/// Makes a system call, or imitates it on the virtual clock. An error is returned as its negated
/// number.
///
/// # Safety
/// The arguments must be valid for the call.
pub(super) unsafe fn make(number: i64, arguments: Arguments) -> isize {
    let [a, b, c, d, ..] = arguments;
    // SAFETY: each function below uses the arguments as the kernel would.
    unsafe {
        if with(|_, _| ()).is_none() {
            return kernel::call(number, arguments);
        }
        match number {
            c::SYS_futex => futex(arguments),
            c::SYS_clock_gettime => read_clock(a as c_int, &mut *(b as *mut timespec)),
            c::SYS_nanosleep => sleep(after(a)),
            c::SYS_clock_nanosleep if b as c_int & c::TIMER_ABSTIME == 0 => sleep(after(c)),
            c::SYS_clock_nanosleep => sleep(at(a as c_int, c)),
            c::SYS_sched_yield => yield_now(),
            // The kernel would pick a thread that waits for its turn, and run the handler at any time.
            c::SYS_kill if a as c_int == c::getpid() && accepts_signal(b as c_int) => {
                c::raise(b as c_int) as isize
            }
            c::SYS_getrandom => fill_random(a as *mut u8, b),
            c::SYS_sched_getaffinity => set_processors(b, c as *mut u8),
            c::SYS_timerfd_settime => set_alarm(arguments),
            #[cfg(target_arch = "x86_64")]
            c::SYS_epoll_wait => epoll(arguments, after_ms(d as c_int)),
            c::SYS_epoll_pwait => epoll(arguments, after_ms(d as c_int)),
            c::SYS_epoll_pwait2 => epoll(arguments, after(d)),
            #[cfg(target_arch = "x86_64")]
            c::SYS_poll => poll(a as *mut pollfd, b, after_ms(c as c_int)),
            c::SYS_ppoll => poll(a as *mut pollfd, b, after(c)),
            c::SYS_recvfrom if d as c_int & c::MSG_DONTWAIT != 0 => kernel::call(number, arguments),
            c::SYS_recvmsg if c as c_int & c::MSG_DONTWAIT != 0 => kernel::call(number, arguments),
            c::SYS_read | c::SYS_readv | c::SYS_recvfrom | c::SYS_recvmsg => {
                receive(number, arguments)
            }
            c::SYS_accept4 => opened(receive(number, arguments)),
            c::SYS_socket => opened(kernel::call(number, arguments)),
            c::SYS_write | c::SYS_writev | c::SYS_sendto if a as c_int > c::STDERR_FILENO => {
                step_outside();
                kernel::call(number, arguments)
            }
            c::SYS_statx => {
                step_outside();
                kernel::call(number, arguments)
            }
            c::SYS_flock if b as c_int & c::LOCK_NB == 0 => {
                step_outside();
                let attempt = || kernel::call(number, [a, b | c::LOCK_NB as usize, 0, 0, 0, 0]);
                repeat_while(-c::EWOULDBLOCK as isize, attempt)
            }
            c::SYS_wait4 if c as c_int & c::WNOHANG == 0 => repeat_while(0, || {
                kernel::call(number, [a, b, c | c::WNOHANG as usize, d, 0, 0])
            }),
            c::SYS_waitid if d as c_int & c::WNOHANG == 0 && c != 0 => repeat_while(1, || {
                let result = kernel::call(number, [a, b, c, d | c::WNOHANG as usize, 0, 0]);
                let is_running = result == 0 && (*(c as *const c::siginfo_t)).si_pid() == 0;
                if is_running { 1 } else { result }
            }),
            _ => kernel::call(number, arguments),
        }
    }
}

/// Returns `true` if the calling thread does not block a signal.
fn accepts_signal(signal: c_int) -> bool {
    // SAFETY: the set is a local variable, for which zero bytes are valid.
    unsafe {
        let mut blocked: c::sigset_t = std::mem::zeroed();
        c::pthread_sigmask(c::SIG_BLOCK, std::ptr::null(), &raw mut blocked);
        c::sigismember(&raw const blocked, signal) == 0
    }
}

fn now_ns() -> u64 {
    with(|execution, _| execution.clock.now_ns).unwrap_or(0)
}

/// Returns a clock's reading at the start of the execution.
fn start_ns(clock: c_int) -> u64 {
    match clock {
        c::CLOCK_REALTIME | c::CLOCK_REALTIME_COARSE => {
            with(|execution, _| execution.shared.epoch_s * SECOND_NS).unwrap_or(0)
        }
        _ => MONOTONIC_START_NS,
    }
}

/// Returns the nanoseconds of the `timespec` at `time`, or `None` for a null pointer.
unsafe fn nanoseconds(time: usize) -> Option<u64> {
    // SAFETY: the caller passes null or a valid pointer.
    let time = unsafe { (time as *const timespec).as_ref() }?;
    Some(
        (time.tv_sec.max(0) as u64)
            .saturating_mul(SECOND_NS)
            .saturating_add(time.tv_nsec as u64),
    )
}

/// Returns the deadline of a relative timeout.
unsafe fn after(time: usize) -> Option<u64> {
    // SAFETY: the caller passes null or a valid pointer.
    Some(now_ns().saturating_add(unsafe { nanoseconds(time) }?))
}

/// Returns the deadline of an absolute timeout.
unsafe fn at(clock: c_int, time: usize) -> Option<u64> {
    // SAFETY: the caller passes null or a valid pointer.
    Some(unsafe { nanoseconds(time) }?.saturating_sub(start_ns(clock)))
}

/// Returns the deadline of an absolute timeout whose clock is not stated. The clocks are decades
/// apart.
pub(super) unsafe fn deadline_on_either_clock(time: usize) -> Option<u64> {
    // SAFETY: the caller passes null or a valid pointer.
    unsafe {
        let is_real_time = nanoseconds(time)? > start_ns(c::CLOCK_REALTIME) / 2;
        at(
            if is_real_time {
                c::CLOCK_REALTIME
            } else {
                c::CLOCK_MONOTONIC
            },
            time,
        )
    }
}

fn after_ms(timeout_ms: c_int) -> Option<u64> {
    Some(now_ns() + u64::try_from(timeout_ms).ok()? * 1_000_000)
}

fn has_passed(deadline_ns: Option<u64>) -> bool {
    deadline_ns.is_some_and(|deadline_ns| deadline_ns <= now_ns())
}

/// Returns the virtual time since the start of the execution.
fn read_time_ns() -> Option<u64> {
    let (now_ns, polls) = with(|execution, me| execution.read_clock(me))?;
    if polls {
        execution::yield_now();
    }
    Some(now_ns)
}

/// Returns the processor's clock, which counts virtual nanoseconds. A reading takes no time unless it
/// would repeat the last one, so that a calibration against the system's clock is exact.
#[cfg_attr(
    target_arch = "aarch64",
    expect(dead_code, reason = "the clock is not trapped")
)]
pub(super) fn read_ticks() -> Option<u64> {
    let (now_ns, last) = with(|execution, _| (execution.clock.now_ns, execution.clock.ticks))?;
    let ticks = if now_ns == last {
        read_time_ns()?
    } else {
        now_ns
    };
    with(|execution, _| {
        execution.saw(Seen::TIME);
        execution.clock.ticks = ticks;
    });
    Some(ticks)
}

fn read_clock(clock: c_int, time: &mut timespec) -> isize {
    let reading_ns = start_ns(clock).saturating_add(read_time_ns().unwrap_or(0));
    (time.tv_sec, time.tv_nsec) = (
        (reading_ns / SECOND_NS) as i64,
        (reading_ns % SECOND_NS) as i64,
    );
    0
}

fn sleep(deadline_ns: Option<u64>) -> isize {
    execution::block(Wait::Time, deadline_ns);
    0
}

fn yield_now() -> isize {
    if with(|execution, me| execution.counts_yield(me)) == Some(true) {
        execution::yield_now();
    }
    0
}

unsafe fn futex(arguments: Arguments) -> isize {
    let [address, operation, value, timeout, ..] = arguments;
    let operation = operation as c_int;
    let is_real_time = operation & c::FUTEX_CLOCK_REALTIME != 0;
    let clock = if is_real_time {
        c::CLOCK_REALTIME
    } else {
        c::CLOCK_MONOTONIC
    };
    // SAFETY: the caller vouches for the futex and the timeout.
    unsafe {
        let deadline_ns = match operation & c::FUTEX_CMD_MASK {
            c::FUTEX_WAIT => after(timeout),
            c::FUTEX_WAIT_BITSET => at(clock, timeout),
            c::FUTEX_WAKE | c::FUTEX_WAKE_BITSET => return wake(arguments),
            _ => return kernel::call(c::SYS_futex, arguments),
        };
        if (address as *const u32).read_volatile() != value as u32 {
            return -c::EAGAIN as isize;
        }
        match execution::block(Wait::Futex(address), deadline_ns) {
            true => 0,
            false => -c::ETIMEDOUT as isize,
        }
    }
}

unsafe fn wake(arguments: Arguments) -> isize {
    let [address, _, n, ..] = arguments;
    step_if_due();
    let woken = with(|execution, me| {
        let n_woken = execution.wake_futex(me, address, n as u32 as usize);
        (
            n_woken,
            execution.shared.outcome.seen.has(Seen::FOREIGN_THREAD),
        )
    });
    let (n_woken, has_foreign_thread) = woken.unwrap_or_default();
    if has_foreign_thread {
        // SAFETY: the caller vouches for the futex.
        unsafe { kernel::call(c::SYS_futex, arguments) };
    }
    n_woken as isize
}

unsafe fn fill_random(buffer: *mut u8, length: usize) -> isize {
    with(|execution, me| {
        if execution.is_in_user_code(me) {
            execution.saw(if length == HASH_KEY_BYTES {
                Seen::HASHER
            } else {
                Seen::RANDOM
            });
        }
        for at in 0..length {
            // SAFETY: the caller passes a buffer of this length.
            unsafe { buffer.add(at).write(execution.entropy.next() as u8) };
        }
    });
    length as isize
}

unsafe fn set_processors(size: usize, set: *mut u8) -> isize {
    if size == 0 {
        return -c::EINVAL as isize;
    }
    // SAFETY: the caller passes a set of this size.
    unsafe {
        set.write_bytes(0, size);
        set.write((1 << N_PROCESSORS) - 1);
    }
    size as isize
}

unsafe fn set_alarm([descriptor, flags, times, before, ..]: Arguments) -> isize {
    let (disarmed, value) = ([0_usize; 4], times + size_of::<timespec>());
    // SAFETY: the caller passes an `itimerspec`, which is the period followed by the first expiry.
    unsafe {
        let deadline_ns = match flags as c_int & c::TFD_TIMER_ABSTIME {
            0 => after(value),
            _ => at(c::CLOCK_MONOTONIC, value),
        };
        let times_ns = deadline_ns
            .zip(nanoseconds(times))
            .filter(|_| nanoseconds(value) != Some(0));
        with(|execution, _| execution.clock.set_alarm(descriptor as c_int, times_ns));
        kernel::call(
            c::SYS_timerfd_settime,
            [descriptor, 0, disarmed.as_ptr() as usize, before, 0, 0],
        )
    }
}

/// Repeats `attempt` whenever one of the descriptors is ready, until it returns something other than
/// 0 or the deadline passes.
fn retry(
    descriptors: &[pollfd],
    deadline_ns: Option<u64>,
    mut attempt: impl FnMut() -> isize,
) -> isize {
    loop {
        let result = attempt();
        if result != 0 || has_passed(deadline_ns) {
            return result;
        }
        execution::block(Wait::Descriptors(descriptors.to_vec()), deadline_ns);
        if with(|execution, me| execution.take_interruption(me)) == Some(true) {
            return -c::EINTR as isize;
        }
    }
}

unsafe fn epoll([descriptor, events, n_events, ..]: Arguments, deadline_ns: Option<u64>) -> isize {
    // SAFETY: the caller vouches for the buffer.
    let attempt =
        || unsafe { kernel::call(c::SYS_epoll_pwait, [descriptor, events, n_events, 0, 0, 0]) };
    retry(
        &[kernel::readable(descriptor as c_int)],
        deadline_ns,
        attempt,
    )
}

unsafe fn poll(start: *mut pollfd, length: usize, deadline_ns: Option<u64>) -> isize {
    if length == 0 {
        return sleep(deadline_ns);
    }
    // SAFETY: the caller passes an array of this length.
    let descriptors = unsafe { std::slice::from_raw_parts_mut(start, length) };
    let requested = descriptors.to_vec();
    retry(&requested, deadline_ns, || kernel::poll(descriptors, 0))
}

/// Repeats an attempt, which no descriptor can be polled for, while it returns `pending`.
fn repeat_while(pending: isize, attempt: impl Fn() -> isize) -> isize {
    loop {
        match attempt() {
            result if result == pending => sleep(after_ms(2)),
            result => return result,
        };
    }
}

/// Notes a new socket, given the result of the call that opened it.
fn opened(result: isize) -> isize {
    with(|execution, _| {
        execution.saw(Seen::SOCKET);
        execution
            .sockets
            .extend(c_int::try_from(result).ok().filter(|socket| *socket >= 0));
    });
    result
}

unsafe fn receive(number: i64, arguments: Arguments) -> isize {
    step_outside();
    match wait_for_input(arguments[0] as c_int) {
        // SAFETY: the caller vouches for the arguments.
        1.. => unsafe { kernel::call(number, arguments) },
        0 => -c::EAGAIN as isize,
        error => error,
    }
}

/// Blocks until reading the descriptor would not. Returns 1 then, 0 if a socket's timeout has
/// passed, or an error.
fn wait_for_input(descriptor: c_int) -> isize {
    let mut request = [kernel::readable(descriptor)];
    // SAFETY: `F_GETFL` takes no pointer.
    let flags = || unsafe { c::fcntl(descriptor, c::F_GETFL) };
    if kernel::poll(&mut request, 0) != 0 || flags() & (c::O_NONBLOCK | c::O_WRONLY) != 0 {
        return 1;
    }
    let mut timeout = c::timeval {
        tv_sec: 0,
        tv_usec: 0,
    };
    let mut size = size_of_val(&timeout) as c::socklen_t;
    // SAFETY: both pointers are to local variables. The call fails for anything but a socket.
    unsafe {
        c::getsockopt(
            descriptor,
            c::SOL_SOCKET,
            c::SO_RCVTIMEO,
            (&raw mut timeout).cast(),
            &raw mut size,
        )
    };
    let timeout_ns = (timeout.tv_sec as u64)
        .saturating_mul(SECOND_NS)
        .saturating_add(timeout.tv_usec as u64 * 1_000);
    let deadline_ns = (timeout_ns > 0).then(|| now_ns().saturating_add(timeout_ns));
    retry(&request.clone(), deadline_ns, || {
        kernel::poll(&mut request, 0)
    })
}
