//! The hooks for the C library's mutexes and condition variables, which foreign code and some older
//! crates use. They are no steps; they only let another thread run while one is blocked.

use super::original::Original;
use crate::execution::{self, Wait, with};
use crate::shared::Seen;
use crate::sys::linux::c::{self, c_int, c_void, pthread_cond_t, pthread_mutex_t, timespec};
use crate::sys::shims::time::{deadline_of_condition, deadline_on_clock};

type Unary = unsafe extern "C" fn(*mut c_void) -> c_int;

/// Returns `true` if every thread that could end a wait is scheduled.
pub(super) fn is_emulated() -> bool {
    with(|execution, _| !execution.has_seen(Seen::FOREIGN_THREAD)) == Some(true)
}

pub(super) fn wake(address: usize, n: usize) {
    with(|execution, me| execution.wake_futex(me, address, n));
}

#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_mutex_lock(mutex: *mut pthread_mutex_t) -> c_int {
    static ORIGINAL: Original = Original::new(c"pthread_mutex_lock");
    // SAFETY: the original has this signature, and the caller guarantees the mutex.
    unsafe { lock(mutex, None).unwrap_or_else(|| ORIGINAL.get::<Unary>()(mutex)) }
}

/// Defines hooks that call their original, and then wake up to `n` scheduled waiters.
macro_rules! waking {
    ($($name:ident($type:ty), $original:expr, $n:expr;)*) => {$(
        #[unsafe(no_mangle)]
        unsafe extern "C" fn $name(object: *mut $type) -> c_int {
            static ORIGINAL: Original = $original;
            // SAFETY: the original has this signature, and the caller guarantees the object.
            let result = unsafe { ORIGINAL.get::<Unary>()(object) };
            wake(object as usize, $n);
            result
        }
    )*};
}

waking! {
    pthread_mutex_unlock(pthread_mutex_t), Original::new(c"pthread_mutex_unlock"), usize::MAX;
    pthread_cond_signal(pthread_cond_t), Original::of_condition(c"pthread_cond_signal"), 1;
    pthread_cond_broadcast(pthread_cond_t), Original::of_condition(c"pthread_cond_broadcast"), usize::MAX;
}

#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_cond_wait(
    condition: *mut pthread_cond_t,
    mutex: *mut pthread_mutex_t,
) -> c_int {
    static ORIGINAL: Original = Original::of_condition(c"pthread_cond_wait");
    // SAFETY: the original has this signature, and the caller guarantees the arguments.
    unsafe {
        if !is_emulated() {
            return ORIGINAL.get::<unsafe extern "C" fn(_, _) -> c_int>()(condition, mutex);
        }
        wait(condition, mutex, None)
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_cond_timedwait(
    condition: *mut pthread_cond_t,
    mutex: *mut pthread_mutex_t,
    time: *const timespec,
) -> c_int {
    static ORIGINAL: Original = Original::of_condition(c"pthread_cond_timedwait");
    // SAFETY: the original has this signature, and the caller guarantees the arguments.
    unsafe {
        if !is_emulated() {
            let original = ORIGINAL.get::<unsafe extern "C" fn(_, _, _) -> c_int>();
            return original(condition, mutex, time);
        }
        match deadline_of_condition(*time) {
            Some(deadline_ns) => wait(condition, mutex, Some(deadline_ns)),
            None => c::EINVAL,
        }
    }
}

/// C++ calls this for `condition_variable::wait_for`.
#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_cond_clockwait(
    condition: *mut pthread_cond_t,
    mutex: *mut pthread_mutex_t,
    clock: c_int,
    time: *const timespec,
) -> c_int {
    static ORIGINAL: Original = Original::new(c"pthread_cond_clockwait");
    // SAFETY: the original has this signature, and the caller guarantees the arguments.
    unsafe {
        if !is_emulated() {
            let original = ORIGINAL.get::<unsafe extern "C" fn(_, _, _, _) -> c_int>();
            return original(condition, mutex, clock, time);
        }
        match deadline_on_clock(clock, *time) {
            Some(deadline_ns) => wait(condition, mutex, Some(deadline_ns)),
            None => c::EINVAL,
        }
    }
}

/// C++ calls this for `timed_mutex::try_lock_for`.
#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_mutex_clocklock(
    mutex: *mut pthread_mutex_t,
    clock: c_int,
    time: *const timespec,
) -> c_int {
    static ORIGINAL: Original = Original::new(c"pthread_mutex_clocklock");
    // SAFETY: the original has this signature, and the caller guarantees the arguments.
    unsafe {
        if is_emulated()
            && let Some(deadline_ns) = deadline_on_clock(clock, *time)
            && let Some(result) = lock(mutex, Some(deadline_ns))
        {
            return result;
        }
        ORIGINAL.get::<unsafe extern "C" fn(_, _, _) -> c_int>()(mutex, clock, time)
    }
}

/// Locks a mutex. Returns `None` if the wait cannot be emulated.
unsafe fn lock(mutex: *mut pthread_mutex_t, deadline_ns: Option<u64>) -> Option<c_int> {
    while is_emulated() {
        // SAFETY: the caller guarantees the mutex.
        let result = unsafe { c::pthread_mutex_trylock(mutex) };
        if result != c::EBUSY {
            return Some(result);
        }
        // Only a call that may wait tells the owner of an error-checking mutex `EDEADLK`.
        // SAFETY: as above.
        let result = unsafe { c::pthread_mutex_timedlock(mutex, &timespec::PAST) };
        if result != c::ETIMEDOUT {
            return Some(result);
        }
        if !execution::block(Wait::Futex(mutex as usize), deadline_ns) && deadline_ns.is_some() {
            return Some(result);
        }
    }
    None
}

unsafe fn wait(
    condition: *mut pthread_cond_t,
    mutex: *mut pthread_mutex_t,
    deadline_ns: Option<u64>,
) -> c_int {
    // SAFETY: the caller guarantees the mutex.
    let error = unsafe { pthread_mutex_unlock(mutex) };
    if error != 0 {
        return error;
    }
    // Unlocking is no step, so no notification can come between it and the wait.
    let is_woken = execution::block(Wait::Futex(condition as usize), deadline_ns);
    // SAFETY: as above.
    match unsafe { pthread_mutex_lock(mutex) } {
        0 if !is_woken => c::ETIMEDOUT,
        result => result,
    }
}
