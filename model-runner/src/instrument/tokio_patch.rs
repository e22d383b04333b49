//! The edits that an overlay makes to a copy of tokio 1. With them, the scheduler can run the tasks
//! of a current-thread runtime in parallel or in another order, and sees the holders of async locks.
//! No edit adds an atomic access, which would move the steps of earlier replay tokens.

use super::library_copy::LibraryCopy;

/// The names that a file below `src` has had, a piece of its text, and the replacement, in which `$`
/// stands for that piece. No edit changes a line's number.
type Edit = (&'static [&'static str], &'static str, &'static str);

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
pub(super) const HOOKS: &str = r#"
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

/// The edits. The first is required; the others concern only some releases.
pub(super) const EDITS: [Edit; 14] = [
    (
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
        &[BUILDER],
        "disable_lifo_slot: self.disable_lifo_slot",
        "$ || unsafe { crate::__interlock_tokio_is_parallel() }",
    ),
    // Before 1.39, the feature `rt-multi-thread` needs a dependency that cargo may not have built.
    (
        &["loom/std/mod.rs"],
        "num_cpus::get()",
        "std::thread::available_parallelism().map_or(1, usize::from)",
    ),
    (
        CURRENT_THREAD,
        "self.tasks.pop_front()",
        "crate::__interlock_pop(&mut self.tasks)",
    ),
    (
        CURRENT_THREAD,
        "core.tasks.pop_front()",
        "crate::__interlock_pop(&mut core.tasks)",
    ),
    (
        LOCAL_SET,
        "(*ptr).pop_front()",
        "crate::__interlock_pop(&mut *ptr)",
    ),
    (
        &["util/vec_deque_cell.rs"],
        "VecDeque::pop_front",
        "crate::__interlock_pop",
    ),
    (CURRENT_THREAD, "event_interval {", ENDS_BATCH),
    (
        CURRENT_THREAD,
        "for _ in 0..MAX_TASKS_PER_TICK {",
        ENDS_BATCH,
    ),
    (LOCAL_SET, "for _ in 0..MAX_TASKS_PER_TICK {", ENDS_BATCH),
    (
        &["task/coop/mod.rs", "runtime/coop.rs", "coop.rs"],
        "let mut budget = cell.get();",
        "$ if matches!(budget.0, Some(1..=255)) && unsafe { crate::__interlock_tokio_spends_budget() } { \
             budget.0 = Some(0); cell.set(budget); \
         }",
    ),
    (
        SEMAPHORE,
        "semaphore.poll_acquire(cx, needed, node, *queued)",
        ACQUIRES,
    ),
    (
        SEMAPHORE,
        "semaphore.poll_acquire(cx, needed, node, queued)",
        ACQUIRES,
    ),
    (
        SEMAPHORE,
        "fn release(&self, added: usize) {",
        "$ unsafe { crate::__interlock_tokio_releases(self as *const Semaphore as usize) };",
    ),
];

/// Edits the copy. Returns `None` if this release is not understood; a test's verdict then says that
/// its tasks ran in one order.
pub(super) fn apply(mut copy: LibraryCopy) -> Option<LibraryCopy> {
    copy.text(BUILDER)
        .filter(|builder| builder.contains("start_paused: bool"))?;
    copy.edit("lib.rs", |text| format!("{text}{HOOKS}"))?;
    let [required, ..] = EDITS.map(|(files, old, new)| {
        let new = new.replace('$', old);
        files.iter().find_map(|file| copy.replace(file, old, &new))
    });
    required.map(|()| copy)
}
