//! The patches of tokio in an overlay. With them, the scheduler can run the tasks
//! of a current-thread runtime in parallel or in another order, and sees the holders of async locks.
//! No edit adds an atomic access, which would move the steps of earlier replay tokens.

use crate::build::patches::Profile::Schedule;
use crate::build::patches::library_copy::{EditResult, LibraryCopy, any_of};
use crate::build::patches::{Patch, Release};

/// The oldest release on which the patches are tested.
pub(super) const OLDEST: Release = (1, 20);

pub(crate) const PATCHES: &[Patch] = &[
    PARALLEL,
    Patch::new("stealing", Schedule, stealing).since((1, 21)),
    Patch::new("processors", Schedule, processors)
        .since(OLDEST)
        .before((1, 39)),
    RUNTIME_ORDER,
    Patch::new("local-order", Schedule, local_order).since(OLDEST),
    Patch::new("runtime-batch", Schedule, runtime_batch).since(OLDEST),
    Patch::new("local-batch", Schedule, local_batch).since(OLDEST),
    Patch::new("budget", Schedule, budget).since(OLDEST),
    Patch::new("blocking-pool", Schedule, blocking_pool).since(OLDEST),
    ACQUISITIONS,
    RELEASES,
];

/// The patches of a tokio without the feature `rt`, on which the others build.
pub(crate) const WITHOUT_RUNTIME: &[Patch] = &[
    Patch::new("hooks", Schedule, hooks)
        .since(OLDEST)
        .prerequisite(),
    ACQUISITIONS,
    RELEASES,
];

const ACQUISITIONS: Patch = Patch::new("acquisitions", Schedule, acquisitions).since(OLDEST);
const RELEASES: Patch = Patch::new("releases", Schedule, releases).since(OLDEST);

// The canary has a race for each of these two.
pub(crate) const PARALLEL: Patch = Patch::new("parallel", Schedule, parallel)
    .since(OLDEST)
    .prerequisite();
pub(crate) const RUNTIME_ORDER: Patch =
    Patch::new("runtime-order", Schedule, runtime_order).since(OLDEST);

const BUILDER: &str = "runtime/builder.rs";
const CURRENT_THREAD: &[&str] = &[
    "runtime/scheduler/current_thread/mod.rs",
    "runtime/scheduler/current_thread.rs",
    "runtime/basic_scheduler.rs",
];
const LOCAL_SET: &str = "task/local.rs";
const SEMAPHORE: &str = "sync/batch_semaphore.rs";
const ENDS_BATCH: &str = "$0 if unsafe { crate::__interlock_tokio_ends_batch() } { break; }";

/// The text that is appended to `lib.rs`. The functions are in `scheduler/src/sys/hooks/tokio.rs`.
const HOOKS: &str = r#"extern "C" {
    fn __interlock_tokio_workers(starts_paused: bool) -> usize;
    fn __interlock_tokio_is_parallel() -> bool;
    fn __interlock_tokio_next_task(n_queued: usize) -> usize;
    fn __interlock_tokio_ends_batch() -> bool;
    fn __interlock_tokio_spends_budget() -> bool;
    fn __interlock_tokio_blocking_threads(real: usize) -> usize;
    fn __interlock_tokio_acquires(semaphore: usize, is_ready: bool);
    fn __interlock_tokio_releases(semaphore: usize);
}
fn __interlock_pop<T>(queue: &mut std::collections::VecDeque<T>) -> Option<T> {
    match unsafe { __interlock_tokio_next_task(queue.len()) } {
        0 => queue.pop_front(),
        position => queue.remove(position),
    }
}"#;

fn hooks(copy: &mut LibraryCopy) -> EditResult {
    copy.append("lib.rs", HOOKS)
}

/// Declares the hooks, and lets a current-thread runtime get workers.
fn parallel(copy: &mut LibraryCopy) -> EditResult {
    hooks(copy)?;
    copy.add_feature("rt-multi-thread");
    copy.require(BUILDER, "start_paused: bool")?;
    copy.replace(
        BUILDER,
        "pub fn build(&mut self) -> io::Result<Runtime> {",
        "$0 let is_parallel = unsafe { crate::__interlock_tokio_is_parallel() }; \
         if (is_parallel || self.start_paused) && matches!(self.kind, Kind::CurrentThread) { \
             let n = unsafe { crate::__interlock_tokio_workers(self.start_paused) }; \
             if n > 0 { self.kind = Kind::MultiThread; self.worker_threads = Some(n); self.start_paused = false; } \
         }",
    )
}

/// Lets any worker take a task that was just woken. In a worker's LIFO slot, it could not start before
/// the task that woke it has yielded.
fn stealing(copy: &mut LibraryCopy) -> EditResult {
    copy.replace(
        BUILDER,
        "disable_lifo_slot: self.disable_lifo_slot",
        "$0 || unsafe { crate::__interlock_tokio_is_parallel() }",
    )
}

/// Frees the feature `rt-multi-thread` of a dependency that cargo may not have built.
fn processors(copy: &mut LibraryCopy) -> EditResult {
    copy.replace(
        "loom/std/mod.rs",
        "num_cpus::get()",
        "std::thread::available_parallelism().map_or(1, usize::from)",
    )
}

/// Lets the scheduler pick the next task of a runtime.
fn runtime_order(copy: &mut LibraryCopy) -> EditResult {
    let file = copy.find_file(CURRENT_THREAD);
    any_of(["self.tasks", "core.tasks"].map(|queue| {
        let pop = format!("crate::__interlock_pop(&mut {queue})");
        copy.replace(file, &format!("{queue}.pop_front()"), &pop)
    }))
}

/// Lets the scheduler pick the next task of a `LocalSet`.
fn local_order(copy: &mut LibraryCopy) -> EditResult {
    any_of([
        copy.replace(
            LOCAL_SET,
            "(*ptr).pop_front()",
            "crate::__interlock_pop(&mut *ptr)",
        ),
        copy.replace(
            "util/vec_deque_cell.rs",
            "VecDeque::pop_front",
            "crate::__interlock_pop",
        ),
    ])
}

/// Lets the scheduler end a runtime's batch of polls early.
fn runtime_batch(copy: &mut LibraryCopy) -> EditResult {
    let file = copy.find_file(CURRENT_THREAD);
    any_of([
        copy.replace(file, "event_interval {", ENDS_BATCH),
        copy.replace(file, "for _ in 0..MAX_TASKS_PER_TICK {", ENDS_BATCH),
    ])
}

fn local_batch(copy: &mut LibraryCopy) -> EditResult {
    copy.replace(LOCAL_SET, "for _ in 0..MAX_TASKS_PER_TICK {", ENDS_BATCH)
}

/// Lets the scheduler make a task yield at an `await`.
fn budget(copy: &mut LibraryCopy) -> EditResult {
    let file = copy.find_file(&["task/coop/mod.rs", "runtime/coop.rs", "coop.rs"]);
    copy.replace(
        file,
        "let mut budget = cell.get();",
        "$0 if matches!(budget.0, Some(1..=255)) && unsafe { crate::__interlock_tokio_spends_budget() } { \
             budget.0 = Some(0); cell.set(budget); \
         }",
    )
}

/// Lets the scheduler shrink the pool of `spawn_blocking`.
fn blocking_pool(copy: &mut LibraryCopy) -> EditResult {
    copy.replace(
        BUILDER,
        "create_blocking_pool(self, self.max_blocking_threads",
        "create_blocking_pool(self, unsafe { crate::__interlock_tokio_blocking_threads(self.max_blocking_threads) }",
    )
}

/// Every async lock waits in one function. The scheduler learns the method from the frames above it.
fn acquisitions(copy: &mut LibraryCopy) -> EditResult {
    // An attempt only names its semaphore. The scheduler sees whether it changes the count.
    copy.replace(
        SEMAPHORE,
        "Result<(), TryAcquireError> {",
        "$0 unsafe { crate::__interlock_tokio_acquires(self as *const Semaphore as usize, false) };",
    )?;
    let hooked = "({ let poll = $0; \
        unsafe { crate::__interlock_tokio_acquires(semaphore as *const Semaphore as usize, poll.is_ready()) }; poll })";
    any_of(["*queued", "queued"].map(|queued| {
        let call = format!("semaphore.poll_acquire(cx, needed, node, {queued})");
        copy.replace(SEMAPHORE, &call, hooked)
    }))
}

fn releases(copy: &mut LibraryCopy) -> EditResult {
    copy.replace(
        SEMAPHORE,
        "fn release(&self, added: usize) {",
        "$0 unsafe { crate::__interlock_tokio_releases(self as *const Semaphore as usize) };",
    )
}
