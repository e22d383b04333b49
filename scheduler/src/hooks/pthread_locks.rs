//! The hooks for the C library's mutexes and condition variables, which foreign code and some older
//! crates use. They are no steps; they only let another thread run while one is blocked.

use std::ffi::c_int;

use super::system_calls::deadline_on_either_clock;
use crate::execution::{self, Wait, with};
use crate::kernel::Original;
use crate::shared::Seen;

type Unary = unsafe extern "C" fn(usize) -> c_int;

/// Returns `true` if every thread that could end a wait is scheduled.
fn is_imitated() -> bool {
    with(|execution, _| !execution.has_seen(Seen::FOREIGN_THREAD)) == Some(true)
}

fn wake(address: usize, n: usize) {
    with(|execution, me| execution.wake_futex(me, address, n));
}

#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_mutex_lock(mutex: usize) -> c_int {
    static ORIGINAL: Original = Original::new(c"pthread_mutex_lock");
    // SAFETY: the original has this signature, and the caller vouches for the mutex.
    unsafe {
        while is_imitated() {
            match libc::pthread_mutex_trylock(mutex as *mut _) {
                libc::EBUSY => execution::block(Wait::Futex(mutex), None),
                result => return result,
            };
        }
        ORIGINAL.get::<Unary>()(mutex)
    }
}

/// Defines hooks that call their original, and then wake up to `n` scheduled waiters.
macro_rules! waking {
    ($($name:ident, $original:expr, $n:expr;)*) => {$(
        #[unsafe(no_mangle)]
        unsafe extern "C" fn $name(object: usize) -> c_int {
            static ORIGINAL: Original = $original;
            // SAFETY: the original has this signature, and the caller vouches for the object.
            let result = unsafe { ORIGINAL.get::<Unary>()(object) };
            wake(object, $n);
            result
        }
    )*};
}

waking! {
    pthread_mutex_unlock, Original::new(c"pthread_mutex_unlock"), usize::MAX;
    pthread_cond_signal, Original::of_condition(c"pthread_cond_signal"), 1;
    pthread_cond_broadcast, Original::of_condition(c"pthread_cond_broadcast"), usize::MAX;
}

#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_cond_wait(condition: usize, mutex: usize) -> c_int {
    static ORIGINAL: Original = Original::of_condition(c"pthread_cond_wait");
    // SAFETY: the original has this signature, and the caller vouches for the arguments.
    unsafe {
        match is_imitated() {
            true => wait(condition, mutex, None),
            false => {
                ORIGINAL.get::<unsafe extern "C" fn(usize, usize) -> c_int>()(condition, mutex)
            }
        }
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_cond_timedwait(condition: usize, mutex: usize, time: usize) -> c_int {
    static ORIGINAL: Original = Original::of_condition(c"pthread_cond_timedwait");
    // SAFETY: the original has this signature, and the caller vouches for the arguments.
    unsafe {
        match is_imitated() {
            true => wait(condition, mutex, deadline_on_either_clock(time)),
            false => ORIGINAL.get::<unsafe extern "C" fn(usize, usize, usize) -> c_int>()(
                condition, mutex, time,
            ),
        }
    }
}

unsafe fn wait(condition: usize, mutex: usize, deadline_ns: Option<u64>) -> c_int {
    // SAFETY: the caller holds the mutex.
    unsafe {
        pthread_mutex_unlock(mutex);
        let is_woken = execution::block(Wait::Futex(condition), deadline_ns);
        pthread_mutex_lock(mutex);
        if is_woken { 0 } else { libc::ETIMEDOUT }
    }
}
