//! The running thread's exclusive access to the [`Execution`].
//!
//! There is one turn. [`begin`] creates it, and a thread gives it away only in [`switch_to`], after
//! it has cleared its index. So at most one thread has its index set, whichever thread is picked.

use std::arch::global_asm;
use std::cell::UnsafeCell;
use std::sync::atomic::{AtomicBool, AtomicI32, Ordering};

use super::linux::kernel::{self, Turn};
use super::shadow_stack::ShadowStack;
use super::{arch, carrier};
use crate::execution::Execution;
use crate::shared::THREADS_MAX;

struct Global(UnsafeCell<Option<Execution>>);

// SAFETY: only the thread that has the turn touches the value, and `Turn` orders the accesses.
unsafe impl Sync for Global {}

static EXECUTION: Global = Global(UnsafeCell::new(None));
static TURNS: [Turn; THREADS_MAX] = [const { Turn::new() }; THREADS_MAX];
/// The ids of the kernel threads.
static IDS: [AtomicI32; THREADS_MAX] = [const { AtomicI32::new(0) }; THREADS_MAX];
/// `true` for a thread that has ended, and whose kernel thread is to end too.
static IS_RETIRED: [AtomicBool; THREADS_MAX] = [const { AtomicBool::new(false) }; THREADS_MAX];

// One word per thread: its index plus one while it has the turn and is outside the scheduler, and
// otherwise zero. Every function call of the test reads it twice. In a shared library,
// `thread_local!` would call the dynamic loader each time. This library is loaded at the start, so
// it can use the initial-exec model (Drepper, "ELF Handling For Thread-Local Storage").
global_asm!(
    ".pushsection .tbss,\"awT\",@nobits",
    ".balign 8",
    ".globl interlock_current_thread",
    ".hidden interlock_current_thread",
    "interlock_current_thread: .zero 8",
    ".zero {shadow_stack}",
    ".popsection",
    shadow_stack = const size_of::<ShadowStack>(),
);

/// Makes this process an execution, and gives the turn to the calling thread.
///
/// # Safety
/// The process must have only one thread, and must not be an execution yet.
pub(super) unsafe fn begin(execution: Execution) {
    if execution.shared.has_carrier {
        carrier::begin();
    }
    // SAFETY: no hook looks at the value before an index is set.
    unsafe { *EXECUTION.0.get() = Some(execution) };
    ShadowStack::current().locate_main_stack();
    set_id(0, kernel::thread_id());
    take_turn(0);
}

/// Calls `action` with the execution and the calling thread's index. Returns `None` if the thread
/// is not scheduled. Hooks that `action` reaches, or that a signal handler does, have no effect.
#[inline(always)]
pub(crate) fn with<T>(action: impl FnOnce(&mut Execution, usize) -> T) -> Option<T> {
    with_stale_frames(|execution, me| {
        execution.update_frames(me);
        action(execution, me)
    })
}

/// Like [`with`], but the thread may lack the frames that patched code has left out.
#[inline(always)]
pub(crate) fn with_stale_frames<T>(action: impl FnOnce(&mut Execution, usize) -> T) -> Option<T> {
    let me = replace_index(None)?;
    // SAFETY: a thread whose index is set has the turn, and the index is unset during the borrow.
    let execution = unsafe { (*EXECUTION.0.get()).as_mut() }?;
    let result = action(execution, me);
    replace_index(Some(me));
    Some(result)
}

/// Gives the turn to the thread that `pick` returns, and blocks until the turn comes back. As in
/// [`with_stale_frames`], frames may be missing.
#[inline(always)]
pub(crate) fn switch_to(pick: impl FnOnce(&mut Execution, usize) -> usize) {
    let Some((me, next)) = with_stale_frames(|execution, me| (me, pick(execution, me))) else {
        return;
    };
    if next != me {
        replace_index(None);
        if carrier::is_active() {
            // SAFETY: this thread has the turn, and only a thread that has started is picked.
            unsafe { carrier::switch(me, next) };
        } else {
            TURNS[next].give();
        }
        wait_for_turn(me);
    }
}

/// Blocks a new thread until it is picked for the first time.
///
/// # Safety
/// `me` must be the thread's index, and its creator must call `carrier::await_mount` next.
pub(super) unsafe fn begin_thread(me: usize) {
    set_id(me, kernel::thread_id());
    if carrier::is_active() {
        // SAFETY: the preconditions are the same.
        unsafe { carrier::mount(me) };
    }
    wait_for_turn(me);
    with_stale_frames(|_, _| ShadowStack::current().locate_stack());
}

/// Moves every thread from the carrier to its kernel thread, if the calling thread is scheduled.
pub(super) fn use_kernel_threads() {
    if carrier::is_active()
        && let Some(me) = replace_index(None)
    {
        // SAFETY: this thread has the turn.
        unsafe { carrier::end(me) };
        take_turn(me);
    }
}

/// Returns the id of a thread's kernel thread, or 0 if it has not started.
pub(super) fn id_of(thread: usize) -> i32 {
    IDS[thread].load(Ordering::Acquire)
}

pub(super) fn set_id(thread: usize, id: i32) {
    IDS[thread].store(id, Ordering::Release);
}

/// Ends the kernel thread of a thread that has ended, and waits until it is gone.
///
/// # Safety
/// The thread must have ended, and the carrier too.
pub(super) unsafe fn retire(thread: usize) {
    if let id @ 1.. = id_of(thread)
        && !IS_RETIRED[thread].swap(true, Ordering::AcqRel)
    {
        TURNS[thread].give();
        while kernel::has_thread(id) {
            kernel::yield_processor();
        }
    }
}

/// Blocks the calling thread until it is picked.
#[inline]
fn wait_for_turn(me: usize) {
    // The carrier runs only the thread that was picked.
    if carrier::is_active() {
        replace_index(Some(me));
    } else {
        TURNS[me].wait();
        if IS_RETIRED[me].load(Ordering::Acquire) {
            kernel::end_thread();
        }
        take_turn(me);
    }
}

/// Sets the calling thread's index, and tells the search which thread to observe.
fn take_turn(me: usize) {
    let id = id_of(me);
    replace_index(Some(me));
    with_stale_frames(|execution, _| execution.shared.outcome.running_thread = id);
}

/// Stops scheduling the calling thread, which is the only one of a process that the test forked.
pub(super) extern "C" fn leave() {
    replace_index(None);
}

/// Stores the calling thread's index, and returns the former one.
#[inline(always)]
fn replace_index(index: Option<usize>) -> Option<usize> {
    arch::replace_thread_word(index.map_or(0, |index| index + 1)).checked_sub(1)
}
