//! The running of all threads on one kernel thread, the *carrier*. A switch then takes no system call,
//! and gives no other process a chance to take the processor.
//!
//! Each thread still has a kernel thread, stack and thread-local storage from the C library, but that
//! kernel thread is parked. Before a call that could tell the difference ([`identity`]), all threads
//! go back to theirs for the rest of the execution. A failure is confirmed without the carrier, so one
//! that only the carrier causes never counts.

mod fork;
mod identity;
mod switch;

use std::cell::Cell;
use std::ffi::CStr;
use std::sync::atomic::Ordering::{AcqRel, Acquire, Release};
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicUsize};

use super::linux::c;
use super::linux::kernel::{self, Turn};
use crate::shared::THREADS_MAX;
pub(super) use fork::Fork;
pub(super) use identity::before_system_call;

/// 1 while the first thread's kernel thread carries the others, which sleep on this futex.
static IS_ACTIVE: AtomicU32 = AtomicU32::new(0);
/// The handle of the first thread.
static FIRST_THREAD: AtomicUsize = AtomicUsize::new(0);
static IS_ENDING: AtomicBool = AtomicBool::new(false);
static SUSPENDED: [AtomicUsize; THREADS_MAX] = [const { AtomicUsize::new(0) }; THREADS_MAX];
/// The number of threads that have not gone back to their kernel threads.
static N_MOUNTED: AtomicUsize = AtomicUsize::new(1);
/// Given when a new thread has parked, and when the last thread has gone back.
static ARRIVAL: Turn = Turn::new();

thread_local! {
    /// The signal mask and the name that the thread's kernel thread gets when the thread goes back.
    static SIGNAL_MASK: Cell<u64> = const { Cell::new(0) };
    static NAME: Cell<Option<[u8; 16]>> = const { Cell::new(None) };
}

/// Makes the calling thread, which is the only one, the carrier if the system allows that.
pub(super) fn begin() {
    // SAFETY: `pthread_self` has no preconditions.
    FIRST_THREAD.store(unsafe { c::pthread_self() } as usize, Release);
    IS_ACTIVE.store(switch::is_supported().into(), Release);
}

#[inline(always)]
pub(super) fn is_active() -> bool {
    IS_ACTIVE.load(Acquire) == 1
}

/// Hands a new thread to the carrier. Returns as [`switch`] does.
///
/// # Safety
/// The carrier must be in [`await_mount`], and `me` must be the calling thread's index.
pub(super) unsafe fn mount(me: usize) {
    SIGNAL_MASK.set(replace_signal_mask(u64::MAX));
    N_MOUNTED.fetch_add(1, AcqRel);
    // SAFETY: signals are blocked, and `go_back` clears the flag only when this thread is suspended.
    unsafe { switch::park(&SUSPENDED[me], &ARRIVAL, &IS_ACTIVE) };
    resumed(me);
}

/// Waits until the thread that was just created can be switched to.
pub(super) fn await_mount() {
    if is_active() {
        ARRIVAL.wait();
    }
}

/// Runs the thread `next`. Returns when the caller is switched to, or when the carrier has ended.
///
/// # Safety
/// The carrier must be running the thread `me`, and `next` must be another thread that has started.
#[inline(always)]
pub(super) unsafe fn switch(me: usize, next: usize) {
    // SAFETY: all other threads are suspended.
    unsafe { switch::swap(&SUSPENDED[me], &SUSPENDED[next]) };
    resumed(me);
}

/// Ends the carrier. Returns when every thread is on its kernel thread.
///
/// # Safety
/// The carrier must be running the thread `me`.
pub(super) unsafe fn end(me: usize) {
    IS_ENDING.store(true, Release);
    if me == 0 {
        go_back(me);
    } else {
        // SAFETY: the caller guarantees that `me` is valid.
        unsafe { switch(me, 0) };
    }
    ARRIVAL.wait();
}

/// Keeps a name for the calling thread's kernel thread. Returns `false` if it must be set at once.
pub(super) fn defer_name(handle: c::pthread_t, name: &CStr) -> bool {
    let mut padded = [0; 16];
    // SAFETY: `pthread_self` has no preconditions.
    let is_self = handle == unsafe { c::pthread_self() };
    let is_mounted = is_active() && super::with_stale_frames(|_, me| me > 0) == Some(true);
    if !is_self || !is_mounted || name.count_bytes() >= padded.len() {
        return false;
    }
    padded[..name.count_bytes()].copy_from_slice(name.to_bytes());
    NAME.set(Some(padded));
    true
}

#[inline(always)]
fn resumed(me: usize) {
    if IS_ENDING.load(Acquire) {
        go_back(me);
    }
}

/// Settles a thread on its kernel thread. The first comes first, while all others are suspended.
#[cold]
fn go_back(me: usize) {
    if me == 0 {
        IS_ACTIVE.store(0, Release);
        let wake = (c::FUTEX_WAKE | c::FUTEX_PRIVATE_FLAG) as usize;
        // SAFETY: the futex is static, so the call cannot fail.
        let _ = unsafe {
            kernel::call(
                c::SYS_futex,
                [IS_ACTIVE.as_ptr() as usize, wake, THREADS_MAX],
            )
        };
    } else {
        replace_signal_mask(SIGNAL_MASK.get());
        // A kernel thread that a fork has started has no traps yet.
        super::hooks::trap_system_calls();
        if let Some(name) = NAME.get() {
            // SAFETY: the name ends in a null byte, so the call cannot fail.
            let _ = unsafe {
                kernel::call(
                    identity::SYS_prctl,
                    [c::PR_SET_NAME as usize, name.as_ptr() as usize],
                )
            };
        }
    }
    if N_MOUNTED.fetch_sub(1, AcqRel) == 1 {
        ARRIVAL.give();
    }
}

fn replace_signal_mask(mask: u64) -> u64 {
    let mut previous = 0_u64;
    let arguments = [
        c::SIG_SETMASK as usize,
        (&raw const mask) as usize,
        (&raw mut previous) as usize,
        size_of::<u64>(),
    ];
    // SAFETY: both masks are local variables, so the call cannot fail.
    let _ = unsafe { kernel::call(c::SYS_rt_sigprocmask, arguments) };
    previous
}
