//! The functions of the C library that would use real time without calling another hook.
//!
//! The common ones are put on the virtual clock. The others end the execution as not supported once
//! real time could decide its result.

use super::c_library::call;
use super::original::Original;
use crate::execution::with;
use crate::sys::linux::c::{self, SECOND_NS, c_int, c_uint, c_void, timespec, timeval};
use crate::sys::linux::kernel::Errno;

fn is_emulated() -> bool {
    with(|execution, _| execution.uses_extended_emulation()) == Some(true)
}

fn read_date() -> timespec {
    let mut time = timespec::from_ns(0);
    // SAFETY: the pointer is to a local variable.
    unsafe {
        call(
            c::SYS_clock_gettime,
            [c::CLOCK_REALTIME as usize, (&raw mut time) as usize],
        )
    };
    time
}

/// Sleeps. Returns the time that is left if a signal interrupts the sleep.
fn sleep_for(time_ns: u64) -> Option<timespec> {
    let mut time = timespec::from_ns(time_ns);
    let address = (&raw mut time) as usize;
    // SAFETY: both pointers are to a local variable.
    let result = unsafe { call(c::SYS_nanosleep, [address, address]) };
    (result != 0).then_some(time)
}

#[unsafe(no_mangle)]
unsafe extern "C" fn gettimeofday(time: *mut timeval, zone: *mut c_void) -> c_int {
    static ORIGINAL: Original = Original::new(c"gettimeofday");
    // SAFETY: the original has this signature, and the caller guarantees both pointers.
    unsafe {
        let original = ORIGINAL.get::<unsafe extern "C" fn(*mut timeval, _) -> c_int>();
        if time.is_null() || !is_emulated() {
            return original(time, zone);
        }
        let date = read_date();
        time.write(timeval {
            tv_sec: date.tv_sec,
            tv_usec: date.tv_nsec / 1_000,
        });
        original(std::ptr::null_mut(), zone)
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn time(place: *mut i64) -> i64 {
    static ORIGINAL: Original = Original::new(c"time");
    // SAFETY: the original has this signature, and the caller guarantees the pointer.
    unsafe {
        if !is_emulated() {
            return ORIGINAL.get::<unsafe extern "C" fn(_) -> i64>()(place);
        }
        let seconds = read_date().tv_sec;
        if !place.is_null() {
            place.write(seconds);
        }
        seconds
    }
}
assert_signature!(time(*mut i64) -> i64);

#[unsafe(no_mangle)]
unsafe extern "C" fn usleep(time_us: c_uint) -> c_int {
    static ORIGINAL: Original = Original::new(c"usleep");
    if !is_emulated() {
        // SAFETY: the original has this signature.
        return unsafe { ORIGINAL.get::<unsafe extern "C" fn(_) -> c_int>()(time_us) };
    }
    sleep_for(u64::from(time_us) * 1_000).map_or(0, |_| -1)
}
assert_signature!(usleep(c_uint) -> c_int);

#[unsafe(no_mangle)]
unsafe extern "C" fn sleep(time_s: c_uint) -> c_uint {
    static ORIGINAL: Original = Original::new(c"sleep");
    if !is_emulated() {
        // SAFETY: the original has this signature.
        return unsafe { ORIGINAL.get::<unsafe extern "C" fn(_) -> c_uint>()(time_s) };
    }
    sleep_for(u64::from(time_s) * SECOND_NS).map_or(0, |left| left.tv_sec as c_uint)
}
assert_signature!(sleep(c_uint) -> c_uint);

/// Defines hooks that call their original, and are not supported if a condition holds afterwards.
macro_rules! unsupported_if {
    ($($name:ident($($parameter:ident: $type:ty),*), $symbol:expr, |$result:pat_param| $condition:expr;)*) => {$(
        #[unsafe(no_mangle)]
        unsafe extern "C" fn $name($($parameter: $type),*) -> c_int {
            static ORIGINAL: Original = Original::new($symbol);
            crate::sys::running::use_kernel_threads();
            // SAFETY: the original has this signature, and the caller guarantees the arguments.
            let result = unsafe { ORIGINAL.get::<unsafe extern "C" fn($($type),*) -> c_int>()($($parameter),*) };
            let $result = result;
            if $condition && is_emulated() {
                with(|execution, _| execution.unsupported(stringify!($name)));
            }
            result
        }
    )*};
}

type Pointer = *mut c_void;

unsupported_if! {
    // These timers raise a signal at a real time.
    alarm(time_s: c_uint), c"alarm", |_| time_s > 0;
    setitimer(kind: c_int, new: Pointer, old: Pointer), c"setitimer", |result| result == 0 && kind == c::ITIMER_REAL;
    timer_settime(timer: Pointer, flags: c_int, new: Pointer, old: Pointer), c"timer_settime", |result| result == 0;
    // These waits have timed out, while the threads that could have ended them had no turn.
    select(n: c_int, read: Pointer, write: Pointer, errors: Pointer, timeout: Pointer), c"select", |result| result == 0;
    pselect(n: c_int, read: Pointer, write: Pointer, errors: Pointer, timeout: Pointer, mask: Pointer), c"pselect", |result| result == 0;
    sigtimedwait(set: Pointer, info: Pointer, timeout: Pointer), c"sigtimedwait", |result| result < 0 && Errno::last() == Errno(c::EAGAIN);
}
