//! The functions of the C library that wait, transfer data, or read the clock or random numbers. Each is the
//! system call of its name, so it goes through [`system_calls`].

use super::system_calls;

/// Converts the kernel's result to the C library's: -1 and `errno` for an error.
fn with_errno(result: isize) -> isize {
    if !(-4_095..0).contains(&result) {
        return result;
    }
    // SAFETY: the location of `errno` is valid for the calling thread.
    unsafe { *libc::__errno_location() = -result as i32 };
    -1
}

/// Defines functions that make a system call. Unused arguments are whatever the registers hold.
macro_rules! system_calls {
    ($($name:ident => $number:ident,)*) => {$(
        #[unsafe(no_mangle)]
        unsafe extern "C" fn $name(a: usize, b: usize, c: usize, d: usize, e: usize, f: usize) -> isize {
            // SAFETY: the caller vouches for the arguments.
            with_errno(unsafe { system_calls::make(libc::$number, [a, b, c, d, e, f]) })
        }
    )*};
}

system_calls! {
    accept4 => SYS_accept4,
    clock_gettime => SYS_clock_gettime,
    epoll_wait => SYS_epoll_wait,
    flock => SYS_flock,
    getrandom => SYS_getrandom,
    kill => SYS_kill,
    nanosleep => SYS_nanosleep,
    poll => SYS_poll,
    read => SYS_read,
    readv => SYS_readv,
    recvfrom => SYS_recvfrom,
    recvmsg => SYS_recvmsg,
    sched_yield => SYS_sched_yield,
    sendto => SYS_sendto,
    socket => SYS_socket,
    statx => SYS_statx,
    timerfd_settime => SYS_timerfd_settime,
    write => SYS_write,
    writev => SYS_writev,
}

#[unsafe(no_mangle)]
unsafe extern "C" fn recv(socket: usize, buffer: usize, length: usize, flags: usize) -> isize {
    // SAFETY: the caller vouches for the arguments.
    unsafe { recvfrom(socket, buffer, length, flags, 0, 0) }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn send(socket: usize, buffer: usize, length: usize, flags: usize) -> isize {
    // SAFETY: the caller vouches for the arguments.
    unsafe { sendto(socket, buffer, length, flags, 0, 0) }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn waitpid(process: usize, status: usize, options: usize) -> isize {
    // SAFETY: the caller vouches for the arguments.
    with_errno(unsafe { system_calls::make(libc::SYS_wait4, [process, status, options, 0, 0, 0]) })
}

#[unsafe(no_mangle)]
unsafe extern "C" fn waitid(kind: usize, id: usize, status: usize, options: usize) -> isize {
    // SAFETY: the caller vouches for the arguments.
    with_errno(unsafe { system_calls::make(libc::SYS_waitid, [kind, id, status, options, 0, 0]) })
}

/// Sleeps. Unlike the others, this function returns the error's number.
#[unsafe(no_mangle)]
unsafe extern "C" fn clock_nanosleep(clock: usize, flags: usize, time: usize, left: usize) -> i32 {
    // SAFETY: the caller vouches for the arguments.
    -unsafe { system_calls::make(libc::SYS_clock_nanosleep, [clock, flags, time, left, 0, 0]) }
        as i32
}

#[unsafe(no_mangle)]
unsafe extern "C" fn sched_getaffinity(process: usize, size: usize, set: *mut u8) -> isize {
    // SAFETY: the caller passes a set of this size. The kernel fills only a part of it.
    unsafe {
        set.write_bytes(0, size);
        with_errno(system_calls::make(
            libc::SYS_sched_getaffinity,
            [process, size, set as usize, 0, 0, 0],
        ))
        .min(0)
    }
}

/// Makes any system call. On x86-64, variadic integers are passed like fixed ones.
#[unsafe(no_mangle)]
unsafe extern "C" fn syscall(
    number: i64,
    a: usize,
    b: usize,
    c: usize,
    d: usize,
    e: usize,
    f: usize,
) -> isize {
    // SAFETY: the caller vouches for the arguments.
    with_errno(unsafe { system_calls::make(number, [a, b, c, d, e, f]) })
}
