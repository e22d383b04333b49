//! The call stacks of waiting actors. Taking them stops those actors for good, so it is done only
//! when a hung test's process is about to end.
//!
//! A blocked thread takes its own stack in a signal handler. A suspended task has no stack, so it is
//! polled once more with a waker that takes one wherever it is cloned. That finds timers and sockets
//! too, since a pending future must keep the latest waker:
//! <https://doc.rust-lang.org/std/future/trait.Future.html#tymethod.poll>.

use std::backtrace::Backtrace;
use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::task::{Context, RawWaker, RawWakerVTable, Waker};
use std::time::{Duration, Instant};

use crate::actor::{self, Actor, Status, unrecorded};
use crate::hooks::Probe;
use crate::locked;
use crate::snapshot::ActorState;

/// The most stacks of one task, which has one for each arm of a `select!` or `join!`.
const N_STACKS_MAX: usize = 8;
/// A task whose thread is blocked never answers.
const TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) type Stacks = BTreeMap<u32, Vec<Backtrace>>;

static STACKS: Mutex<Stacks> = Mutex::new(BTreeMap::new());
static N_ANSWERS: AtomicUsize = AtomicUsize::new(0);

static TRACING: RawWakerVTable = RawWakerVTable::new(clone_and_trace, drop, drop, drop);
static INERT: RawWakerVTable =
    RawWakerVTable::new(|data| RawWaker::new(data, &INERT), drop, drop, drop);

/// Returns the stacks of those actors that answer in time.
pub(crate) fn collect<'a>(actors: impl Iterator<Item = &'a ActorState>) -> Stacks {
    let mut n_asked = 0;
    for ActorState { actor, state } in actors {
        if let (Status::Suspended, Some(waker)) = (state.status, &state.waker) {
            actor.state().probe = Probe::StackRequested;
            waker.wake_by_ref();
            n_asked += 1;
        } else if cfg!(unix) && matches!(state.status, Status::Blocked | Status::Running) {
            actor.is_stack_requested.store(true, Relaxed);
            n_asked += 1;
        }
    }
    #[cfg(unix)]
    crate::system::unix::interrupt_threads(on_signal);

    let start = Instant::now();
    while N_ANSWERS.load(Relaxed) < n_asked && start.elapsed() < TIMEOUT {
        std::thread::sleep(Duration::from_millis(5));
    }
    std::mem::take(&mut *locked(&STACKS))
}

/// Lets [`collect`] reach this thread.
pub(crate) fn register_thread() {
    #[cfg(unix)]
    if crate::settings::SETTINGS.ends_hung_tests() {
        crate::system::unix::register_thread();
    }
}

/// Runs a poll that takes the stacks of the running task. `stacks` looks for this function's name.
#[cold]
#[inline(never)]
pub(crate) fn trace_poll<T>(poll: impl FnOnce(&mut Context<'_>) -> T) -> T {
    // SAFETY: the table's functions never read the pointer, and any thread may call them.
    let waker = unsafe { Waker::new(std::ptr::null(), &TRACING) };
    let result = poll(&mut Context::from_waker(&waker));
    N_ANSWERS.fetch_add(1, Relaxed);
    result
}

fn clone_and_trace(data: *const ()) -> RawWaker {
    if let Some(actor) = actor::current() {
        unrecorded(|| capture(&actor));
    }
    RawWaker::new(data, &INERT)
}

/// Taking a stack allocates, which signal-safety(7) rules out in general. So only threads that have
/// long been asleep are asked, and the caller of [`collect`] has a deadline.
#[cfg(unix)]
extern "C" fn on_signal(_: std::ffi::c_int) {
    let Some(actor) = actor::current() else {
        return;
    };
    if !actor.is_stack_requested.load(Relaxed) {
        return;
    }
    unrecorded(|| {
        crate::harness::remember_output(&actor);
        capture(&actor);
    });
    N_ANSWERS.fetch_add(1, Relaxed);
    // After a return, some calls fail with EINTR (signal(7)), and the test would report that.
    loop {
        std::thread::sleep(TIMEOUT);
    }
}

fn capture(actor: &Actor) {
    let mut stacks = locked(&STACKS);
    let stacks = stacks.entry(actor.id).or_default();
    if stacks.len() < N_STACKS_MAX {
        stacks.push(Backtrace::force_capture());
    }
}
