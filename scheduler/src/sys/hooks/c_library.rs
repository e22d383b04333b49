//! The functions of the C library that wait, transfer data, or read the clock or random numbers. Each is the
//! system call of its name, so it goes through [`shims`].

use super::original::Original;
use crate::sys::linux::c::{
    self, c_char, c_int, c_long, c_uint, c_ulong, c_void, cpu_set_t, epoll_event, iovec,
    itimerspec, msghdr, pid_t, pollfd, siginfo_t, sigset_t, sockaddr, socklen_t, statx, timespec,
};
use crate::sys::linux::kernel::{self, Errno};
use crate::sys::shims;

/// The size of the kernel's set of signals, which is smaller than `sigset_t`.
const SIGNAL_SET_BYTES: usize = 8;

/// Makes a system call, and reports an error as the C library does: by -1 and `errno`.
pub(super) unsafe fn call<const N: usize>(number: c_long, arguments: [usize; N]) -> isize {
    // SAFETY: the caller guarantees the arguments.
    match unsafe { shims::system_call(number, kernel::pad(arguments)) } {
        Ok(value) => value as isize,
        Err(errno) => {
            errno.set_last();
            -1
        }
    }
}

/// Defines replacements for functions of the C library, whose signatures the tests' build checks.
macro_rules! replace {
    ($($(#[$attribute:meta])* fn $name:ident($($parameter:ident: $type:ty),* $(,)?) -> $result:ty $body:block)*) => {$(
        $(#[$attribute])*
        #[unsafe(no_mangle)]
        unsafe extern "C" fn $name($($parameter: $type),*) -> $result $body
        assert_signature!($name($($type),*) -> $result);
    )*};
}

/// Defines functions that pass their arguments to a system call.
macro_rules! system_calls {
    ($($number:ident: fn $name:ident($($parameter:ident: $type:ty),*) -> $result:ty;)*) => {$(
        replace! {
            fn $name($($parameter: $type),*) -> $result {
                // SAFETY: the caller guarantees the arguments.
                unsafe { call(c::$number, [$($parameter as usize),*]) as $result }
            }
        }
    )*};
}

system_calls! {
    SYS_accept: fn accept(socket: c_int, peer: *mut sockaddr, size: *mut socklen_t) -> c_int;
    SYS_accept4: fn accept4(socket: c_int, peer: *mut sockaddr, size: *mut socklen_t, flags: c_int) -> c_int;
    SYS_clock_gettime: fn clock_gettime(clock: c_int, time: *mut timespec) -> c_int;
    SYS_connect: fn connect(socket: c_int, peer: *const sockaddr, size: socklen_t) -> c_int;
    SYS_epoll_pwait: fn epoll_wait(epoll: c_int, events: *mut epoll_event, n: c_int, timeout_ms: c_int) -> c_int;
    SYS_fdatasync: fn fdatasync(file: c_int) -> c_int;
    SYS_flock: fn flock(file: c_int, operation: c_int) -> c_int;
    SYS_fsync: fn fsync(file: c_int) -> c_int;
    SYS_ftruncate: fn ftruncate64(file: c_int, length: i64) -> c_int;
    SYS_getrandom: fn getrandom(buffer: *mut c_void, length: usize, flags: c_uint) -> isize;
    SYS_kill: fn kill(process: pid_t, signal: c_int) -> c_int;
    SYS_listen: fn listen(socket: c_int, backlog: c_int) -> c_int;
    SYS_msync: fn msync(start: *mut c_void, length: usize, flags: c_int) -> c_int;
    SYS_nanosleep: fn nanosleep(time: *const timespec, left: *mut timespec) -> c_int;
    SYS_pwrite64: fn pwrite64(file: c_int, buffer: *const c_void, length: usize, offset: i64) -> isize;
    SYS_read: fn read(file: c_int, buffer: *mut c_void, length: usize) -> isize;
    SYS_readv: fn readv(file: c_int, buffers: *const iovec, n: c_int) -> isize;
    SYS_recvfrom: fn recv(socket: c_int, buffer: *mut c_void, length: usize, flags: c_int) -> isize;
    SYS_recvfrom: fn recvfrom(socket: c_int, buffer: *mut c_void, length: usize, flags: c_int, peer: *mut sockaddr, size: *mut socklen_t) -> isize;
    SYS_recvmsg: fn recvmsg(socket: c_int, message: *mut msghdr, flags: c_int) -> isize;
    SYS_sched_yield: fn sched_yield() -> c_int;
    SYS_sendfile: fn sendfile(target: c_int, source: c_int, offset: *mut i64, length: usize) -> isize;
    SYS_sendfile: fn sendfile64(target: c_int, source: c_int, offset: *mut i64, length: usize) -> isize;
    SYS_sendmsg: fn sendmsg(socket: c_int, message: *const msghdr, flags: c_int) -> isize;
    SYS_sendto: fn send(socket: c_int, buffer: *const c_void, length: usize, flags: c_int) -> isize;
    SYS_sendto: fn sendto(socket: c_int, buffer: *const c_void, length: usize, flags: c_int, peer: *const sockaddr, size: socklen_t) -> isize;
    SYS_socket: fn socket(domain: c_int, kind: c_int, protocol: c_int) -> c_int;
    SYS_splice: fn splice(source: c_int, from: *mut i64, target: c_int, to: *mut i64, length: usize, flags: c_uint) -> isize;
    SYS_statx: fn statx(folder: c_int, path: *const c_char, flags: c_int, mask: c_uint, status: *mut statx) -> c_int;
    SYS_timerfd_gettime: fn timerfd_gettime(timer: c_int, setting: *mut itimerspec) -> c_int;
    SYS_timerfd_settime: fn timerfd_settime(timer: c_int, flags: c_int, new: *const itimerspec, old: *mut itimerspec) -> c_int;
    SYS_wait4: fn waitpid(process: pid_t, status: *mut c_int, options: c_int) -> pid_t;
    SYS_waitid: fn waitid(kind: c_uint, id: c_uint, status: *mut siginfo_t, options: c_int) -> c_int;
    SYS_write: fn write(file: c_int, buffer: *const c_void, length: usize) -> isize;
    SYS_writev: fn writev(file: c_int, buffers: *const iovec, n: c_int) -> isize;
}

// These calls are not emulated, but the scheduler must know that they may make a descriptor ready.
system_calls! {
    SYS_close: fn close(descriptor: c_int) -> c_int;
    SYS_epoll_ctl: fn epoll_ctl(epoll: c_int, operation: c_int, descriptor: c_int, event: *mut epoll_event) -> c_int;
    SYS_shutdown: fn shutdown(socket: c_int, how: c_int) -> c_int;
}

replace! {
    fn poll(start: *mut pollfd, n: c_ulong, timeout_ms: c_int) -> c_int {
        let mut timeout = timespec::from_ms(timeout_ms);
        let arguments = [start as usize, n as usize, kernel::address_of(&mut timeout)];
        // SAFETY: the caller guarantees the descriptors.
        unsafe { call(c::SYS_ppoll, arguments) as c_int }
    }

    fn ppoll(start: *mut pollfd, n: c_ulong, timeout: *const timespec, signals: *const sigset_t) -> c_int {
        // SAFETY: the caller guarantees the arguments. The kernel writes to the timeout, so it gets a copy.
        unsafe {
            let mut timeout = timeout.as_ref().copied();
            let timeout = kernel::address_of(&mut timeout);
            let arguments = [start as usize, n as usize, timeout, signals as usize, SIGNAL_SET_BYTES];
            call(c::SYS_ppoll, arguments) as c_int
        }
    }

    fn futimens(file: c_int, times: *const timespec) -> c_int {
        // One negative number would stand for the working directory.
        if file < 0 {
            Errno(c::EBADF).set_last();
            return -1;
        }
        // SAFETY: the caller guarantees the times. A null path names the descriptor (utimensat(2)).
        unsafe { call(c::SYS_utimensat, [file as usize, 0, times as usize]) as c_int }
    }

    fn utimensat(folder: c_int, path: *const c_char, times: *const timespec, flags: c_int) -> c_int {
        if path.is_null() {
            Errno(c::EINVAL).set_last();
            return -1;
        }
        let arguments = [folder as usize, path as usize, times as usize, flags as usize];
        // SAFETY: the caller guarantees the arguments.
        unsafe { call(c::SYS_utimensat, arguments) as c_int }
    }

    fn epoll_pwait2(
        epoll: c_int,
        events: *mut epoll_event,
        n: c_int,
        timeout: *const timespec,
        signals: *const sigset_t,
    ) -> c_int {
        let timeout = timeout as usize;
        let signals = signals as usize;
        let arguments = [epoll as usize, events as usize, n as usize, timeout, signals, SIGNAL_SET_BYTES];
        // SAFETY: the caller guarantees the arguments.
        unsafe { call(c::SYS_epoll_pwait2, arguments) as c_int }
    }

    /// Sleeps. Unlike the others, this function returns the error's number.
    fn clock_nanosleep(clock: c_int, flags: c_int, time: *const timespec, left: *mut timespec) -> c_int {
        // The kernel says `EOPNOTSUPP`, but clock_nanosleep(2) promises `EINVAL`.
        if clock == c::CLOCK_THREAD_CPUTIME_ID {
            return c::EINVAL;
        }
        let arguments = [clock as usize, flags as usize, time as usize, left as usize, 0, 0];
        // SAFETY: the caller guarantees the arguments.
        match unsafe { shims::system_call(c::SYS_clock_nanosleep, arguments) } {
            Ok(_) => 0,
            Err(errno) => errno.0,
        }
    }

    fn sched_getaffinity(process: pid_t, size: usize, set: *mut cpu_set_t) -> c_int {
        // SAFETY: the caller passes a set of this size. The kernel fills only a part of it, and
        // returns the size of that part (sched_getaffinity(2), "C library/kernel differences").
        unsafe {
            let result = call(c::SYS_sched_getaffinity, [process as usize, size, set as usize]);
            let Ok(n_filled) = usize::try_from(result) else {
                return -1;
            };
            set.cast::<u8>().add(n_filled).write_bytes(0, size - n_filled);
        }
        0
    }
}

/// Makes any system call. The original is variadic, which Rust 1.88 cannot define. Linux passes
/// variadic integers like fixed ones on both processors.
#[unsafe(no_mangle)]
unsafe extern "C" fn syscall(
    number: c_long,
    a: usize,
    b: usize,
    c: usize,
    d: usize,
    e: usize,
    f: usize,
) -> c_long {
    // SAFETY: the caller guarantees the arguments.
    unsafe { call(number, [a, b, c, d, e, f]) as c_long }
}

/// Controls a descriptor. The original is variadic, like `syscall`, and adds to some commands.
#[unsafe(no_mangle)]
unsafe extern "C" fn fcntl(descriptor: c_int, command: c_int, argument: usize) -> c_int {
    static ORIGINAL: Original = Original::new(c"fcntl");
    // SAFETY: the original has this signature, and the caller guarantees the arguments.
    unsafe {
        if matches!(command, c::F_SETLKW | c::F_OFD_SETLKW | c::F_DUPFD_CLOEXEC) {
            return call(
                c::SYS_fcntl,
                [descriptor as usize, command as usize, argument],
            ) as c_int;
        }
        ORIGINAL.get::<unsafe extern "C" fn(c_int, c_int, ...) -> c_int>()(
            descriptor, command, argument,
        )
    }
}
