//! The edits that an overlay makes to a copy of tokio 1. With them, the scheduler can run the tasks
//! of a current-thread runtime in parallel or in another order, and sees the holders of async locks.
//! No edit adds an atomic access, which would move the steps of earlier replay tokens.

use std::collections::BTreeSet;

use super::library_copy::LibraryCopy;

/// The reason for an edit. Edits with one purpose are alternatives for different releases.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Purpose {
    /// A current-thread runtime can get workers.
    Parallel,
    /// Any worker can take a task that was just woken.
    Stealing,
    /// The multi-thread runtime builds without its dependencies.
    Processors,
    /// The scheduler picks the next task of a runtime, or of a `LocalSet`.
    RuntimeOrder,
    LocalOrder,
    /// It can end a batch of polls early.
    RuntimeBatch,
    LocalBatch,
    /// It can make a task yield at an `await`.
    Budget,
    /// It knows the holders of async locks.
    Acquisitions,
    Releases,
}

/// A purpose, the names that a file below `src` has had, a piece of its text, and the replacement, in
/// which `$` stands for that piece. No edit changes a line's number.
type Edit = (Purpose, &'static [&'static str], &'static str, &'static str);

const PAUSED_FIELD: &str = "start_paused: bool";
const BUILDER: &str = "runtime/builder.rs";
const CURRENT_THREAD: &[&str] = &[
    "runtime/scheduler/current_thread/mod.rs",
    "runtime/scheduler/current_thread.rs",
    "runtime/basic_scheduler.rs",
];
const LOCAL_SET: &[&str] = &["task/local.rs"];
const SEMAPHORE: &[&str] = &["sync/batch_semaphore.rs"];
const ENDS_BATCH: &str = "$ if unsafe { crate::__interlock_tokio_ends_batch() } { break; }";
const ACQUIRES: &str = "({ let poll = $; \
    unsafe { crate::__interlock_tokio_acquires(semaphore as *const Semaphore as usize, poll.is_ready()) }; poll })";

/// The text that is appended to `lib.rs`. The functions are in `scheduler/src/hooks/tokio.rs`.
const HOOKS: &str = r#"
extern "C" {
    fn __interlock_tokio_workers() -> usize;
    fn __interlock_tokio_is_parallel() -> bool;
    fn __interlock_tokio_next_task(n_queued: usize) -> usize;
    fn __interlock_tokio_ends_batch() -> bool;
    fn __interlock_tokio_spends_budget() -> bool;
    fn __interlock_tokio_acquires(semaphore: usize, is_ready: bool);
    fn __interlock_tokio_releases(semaphore: usize);
}
fn __interlock_pop<T>(queue: &mut std::collections::VecDeque<T>) -> Option<T> {
    match unsafe { __interlock_tokio_next_task(queue.len()) } {
        0 => queue.pop_front(),
        position => queue.remove(position),
    }
}
"#;

const EDITS: [Edit; 14] = [
    (
        Purpose::Parallel,
        &[BUILDER],
        "pub fn build(&mut self) -> io::Result<Runtime> {",
        "$ let is_parallel = unsafe { crate::__interlock_tokio_is_parallel() }; \
         if is_parallel && matches!(self.kind, Kind::CurrentThread) && !self.start_paused { \
             let n = unsafe { crate::__interlock_tokio_workers() }; \
             if n > 0 { self.kind = Kind::MultiThread; self.worker_threads = Some(n); } \
         }",
    ),
    // A task in a worker's LIFO slot cannot start before the task that woke it has yielded.
    (
        Purpose::Stealing,
        &[BUILDER],
        "disable_lifo_slot: self.disable_lifo_slot",
        "$ || unsafe { crate::__interlock_tokio_is_parallel() }",
    ),
    // Before 1.39, the feature `rt-multi-thread` needs a dependency that cargo may not have built.
    (
        Purpose::Processors,
        &["loom/std/mod.rs"],
        "num_cpus::get()",
        "std::thread::available_parallelism().map_or(1, usize::from)",
    ),
    (
        Purpose::RuntimeOrder,
        CURRENT_THREAD,
        "self.tasks.pop_front()",
        "crate::__interlock_pop(&mut self.tasks)",
    ),
    (
        Purpose::RuntimeOrder,
        CURRENT_THREAD,
        "core.tasks.pop_front()",
        "crate::__interlock_pop(&mut core.tasks)",
    ),
    (
        Purpose::LocalOrder,
        LOCAL_SET,
        "(*ptr).pop_front()",
        "crate::__interlock_pop(&mut *ptr)",
    ),
    (
        Purpose::LocalOrder,
        &["util/vec_deque_cell.rs"],
        "VecDeque::pop_front",
        "crate::__interlock_pop",
    ),
    (
        Purpose::RuntimeBatch,
        CURRENT_THREAD,
        "event_interval {",
        ENDS_BATCH,
    ),
    (
        Purpose::RuntimeBatch,
        CURRENT_THREAD,
        "for _ in 0..MAX_TASKS_PER_TICK {",
        ENDS_BATCH,
    ),
    (
        Purpose::LocalBatch,
        LOCAL_SET,
        "for _ in 0..MAX_TASKS_PER_TICK {",
        ENDS_BATCH,
    ),
    (
        Purpose::Budget,
        &["task/coop/mod.rs", "runtime/coop.rs", "coop.rs"],
        "let mut budget = cell.get();",
        "$ if matches!(budget.0, Some(1..=255)) && unsafe { crate::__interlock_tokio_spends_budget() } { \
             budget.0 = Some(0); cell.set(budget); \
         }",
    ),
    (
        Purpose::Acquisitions,
        SEMAPHORE,
        "semaphore.poll_acquire(cx, needed, node, *queued)",
        ACQUIRES,
    ),
    (
        Purpose::Acquisitions,
        SEMAPHORE,
        "semaphore.poll_acquire(cx, needed, node, queued)",
        ACQUIRES,
    ),
    (
        Purpose::Releases,
        SEMAPHORE,
        "fn release(&self, added: usize) {",
        "$ unsafe { crate::__interlock_tokio_releases(self as *const Semaphore as usize) };",
    ),
];

/// Edits the copy, and returns the purposes that are served. There are none if this release is not
/// understood; the copy must not be used then.
pub(super) fn apply(copy: &mut LibraryCopy) -> BTreeSet<Purpose> {
    let mut served = BTreeSet::new();
    for (purpose, files, old, new) in EDITS {
        let new = new.replace('$', old);
        if files
            .iter()
            .any(|file| copy.replace(file, old, &new).is_some())
        {
            served.insert(purpose);
        }
    }
    let is_understood = served.contains(&Purpose::Parallel)
        && copy
            .text(BUILDER)
            .is_some_and(|builder| builder.contains(PAUSED_FIELD))
        && copy
            .edit("lib.rs", |text| format!("{text}{HOOKS}"))
            .is_some();
    if is_understood {
        served
    } else {
        BTreeSet::new()
    }
}

/// Describes the first place for an edit that a release lacks, given the purposes that are served.
pub(super) fn missing_place(served: &BTreeSet<Purpose>) -> Option<String> {
    let is_missing = |purpose| purpose != Purpose::Processors && !served.contains(&purpose);
    let (purpose, files, old, _) = EDITS.into_iter().find(|edit| is_missing(edit.0))?;
    Some(match purpose {
        Purpose::Parallel => format!("src/{BUILDER} lacks `{old}` or `{PAUSED_FIELD}`"),
        _ => format!("src/{} lacks `{old}`", files[0]),
    })
}
