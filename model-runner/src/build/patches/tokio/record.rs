//! The patches that make tokio report its tasks, locks and channels to the recorder.

use interlock_waits::internal::{Action, LockKind, OPERATIONS, Operation};

use crate::build::patches::Profile::Record;
use crate::build::patches::library_copy::{EditResult, LibraryCopy};
use crate::build::patches::recorder_hooks::{ENTER, accessor};
use crate::build::patches::{Patch, Release};

/// A release from which on tokio has everything that is edited.
const COMPLETE: Release = (1, 42);

pub(crate) const PATCHES: &[Patch] = &[
    Patch::new("tasks", Record, tasks),
    Patch::new("other-spawns", Record, other_spawns).since((1, 20)),
    Patch::new("task-builder", Record, task_builder).since(COMPLETE),
    Patch::new("join-set", Record, join_set).since(COMPLETE),
    Patch::new("runtime", Record, runtime).since((1, 20)),
    Patch::new("runtime-handle", Record, runtime_handle).since((1, 20)),
    Patch::new("local-runtime", Record, local_runtime).since(COMPLETE),
    Patch::new("current-thread", Record, current_thread).since(COMPLETE),
    Patch::new("releases", Record, releases),
    Patch::new("acquisitions", Record, acquisitions),
    Patch::new("mpsc", Record, mpsc),
    Patch::new("mpsc-without-await", Record, mpsc_without_await).since((1, 20)),
    Patch::new("oneshot", Record, oneshot),
    Patch::new("watch-and-broadcast", Record, watch_and_broadcast),
    Patch::new("watch-updates", Record, watch_updates).since((1, 20)),
    Patch::new("notify", Record, notify),
    Patch::new("once-cell", Record, once_cell).since((1, 20)),
    Patch::new("timeout", Record, timeout),
];

/// A type whose rows in [`OPERATIONS`] get hooks.
struct LockType {
    name: &'static str,
    file: &'static str,
    /// The field with its `batch_semaphore::Semaphore`.
    semaphore: &'static str,
    /// The type parameter of the guarded value, if there is one.
    guarded: &'static str,
    /// A function that tells from the output of an acquisition whether it succeeded.
    is_granted: &'static str,
}

const LOCK_TYPES: &[LockType] = &[
    LockType {
        name: "Mutex",
        file: "sync/mutex.rs",
        semaphore: "s",
        guarded: "T",
        is_granted: "|_| true",
    },
    LockType {
        name: "RwLock",
        file: "sync/rwlock.rs",
        semaphore: "s",
        guarded: "T",
        is_granted: "|_| true",
    },
    LockType {
        name: "Semaphore",
        file: "sync/semaphore.rs",
        semaphore: "ll_sem",
        guarded: "",
        is_granted: "Result::is_ok",
    },
];

fn tasks(copy: &mut LibraryCopy) -> EditResult {
    let file = "runtime/task/mod.rs";
    copy.replace(
        file,
        "let raw = RawTask::new::<T, S>(",
        "let (task, recorded) = H::Task::spawn::<S>(task); let raw = RawTask::new::<_, S>(",
    )?;
    copy.replace(file, "JoinHandle::new(raw", "JoinHandle::new(recorded, raw")?;

    let file = "runtime/task/join.rs";
    copy.replace(file, "fn new(raw", "fn new(recorded: H::Handle, raw")?;
    copy.replace(file, "_p: PhantomData<T>,", "$0 recorded: H::Handle,")?;
    copy.replace(file, "_p: PhantomData,", "$0 recorded,")?;
    copy.around(file, "fn poll(", "", "self.recorded.polled(result, cx)")?;
    _ = copy.append(
        "future/trace.rs",
        "impl<F: InstrumentedFuture> InstrumentedFuture for H::Task<F> { \
            fn id(&self) -> Option<tracing::Id> { self.future().id() } }",
    );

    copy.prefix("task/spawn.rs", "pub fn spawn", ENTER)?;
    copy.prefix(
        "future/block_on.rs",
        "pub(crate) fn block_on<",
        "let f = H::Task::block_on(f);",
    )
}

fn other_spawns(copy: &mut LibraryCopy) -> EditResult {
    copy.prefix("task/blocking.rs", "pub fn spawn", ENTER)?;
    copy.prefix("task/local.rs", "pub fn spawn", ENTER)
}

fn task_builder(copy: &mut LibraryCopy) -> EditResult {
    copy.prefix("task/builder.rs", "pub fn spawn", ENTER)
}

fn join_set(copy: &mut LibraryCopy) -> EditResult {
    let file = "task/join_set.rs";
    copy.prefix(file, "pub fn spawn", ENTER)?;
    copy.wait(
        file,
        "join_next",
        "H::WaitPoint::outside(\"a task of a `JoinSet`\")",
    )
}

fn runtime(copy: &mut LibraryCopy) -> EditResult {
    let file = copy.find_file(&["runtime/runtime.rs", "runtime/mod.rs"]);
    hook_executor(copy, file)
}

fn runtime_handle(copy: &mut LibraryCopy) -> EditResult {
    hook_executor(copy, "runtime/handle.rs")
}

fn local_runtime(copy: &mut LibraryCopy) -> EditResult {
    hook_executor(copy, "runtime/local_runtime/runtime.rs")
}

fn hook_executor(copy: &mut LibraryCopy, file: &str) -> EditResult {
    copy.prefix(file, "pub fn spawn", ENTER)?;
    let wrap = "let future = H::Task::block_on(future);";
    // The inner function gets a large future in a box, so it adds no copy to the stack.
    copy.prefix(file, "fn block_on_inner<", wrap)
        .or_else(|_| copy.prefix(file, "pub fn block_on<", wrap))
}

/// The recorder knows a task that cannot change its thread by the module of its scheduler.
fn current_thread(copy: &mut LibraryCopy) -> EditResult {
    copy.text("runtime/scheduler/current_thread/mod.rs")?;
    Ok(())
}

/// Every guard returns its permits to one kind of semaphore, so releases and downgrades are hooked there.
fn releases(copy: &mut LibraryCopy) -> EditResult {
    let file = "sync/batch_semaphore.rs";
    copy.add_field(file, "permits", "H::Lock", "H::Lock::new()")?;
    copy.replace(
        file,
        "pub(crate) fn release(",
        "pub(crate) fn release_unrecorded(",
    )?;
    copy.append(file, "impl Semaphore { \
        pub(crate) fn release(&self, n: usize) { if n > 0 { self.recorded.release() } self.release_unrecorded(n) } \
        pub(crate) fn downgrade(&self, n: usize) { self.recorded.convert(H::Mode::Read); self.release_unrecorded(n) } }")?;
    for file in [
        "sync/rwlock/write_guard.rs",
        "sync/rwlock/owned_write_guard.rs",
    ] {
        copy.replace(file, ".release(to_release)", ".downgrade(to_release)")
            .or_else(|_| copy.replace(file, ".release((", ".downgrade(("))?;
    }
    copy.prefix(
        "sync/semaphore.rs",
        "pub fn forget(",
        "self.sem.ll_sem.recorded.forget_permit();",
    )?;
    copy.prefix(
        "sync/semaphore.rs",
        "pub fn add_permits(",
        "self.ll_sem.recorded.add_permits();",
    )
}

fn acquisitions(copy: &mut LibraryCopy) -> EditResult {
    for lock in LOCK_TYPES {
        let text = copy.text(lock.file)?;
        for operation in OPERATIONS {
            // A release may be older than a method.
            if operation.library == "tokio"
                && operation.owner == lock.name
                && declares(&text, operation.method)
            {
                hook_acquisition(copy, lock, operation)?;
            }
        }
        // This fails if the methods have moved to another file.
        copy.require(lock.file, ".recorded.request(")?;
    }
    Ok(())
}

fn declares(text: &str, method: &str) -> bool {
    text.contains(&format!("fn {method}(")) || text.contains(&format!("fn {method}<"))
}

fn hook_acquisition(copy: &mut LibraryCopy, lock: &LockType, operation: &Operation) -> EditResult {
    let LockType {
        file,
        semaphore,
        guarded,
        is_granted,
        ..
    } = lock;
    let Operation { method, kind, .. } = operation;
    let (mode, waits) = match operation.action {
        Action::Acquire(mode) => (mode, true),
        Action::Try(mode) => (mode, false),
        // The patch `releases` has the other actions.
        _ => return Ok(()),
    };

    let request = format!(
        "self.{semaphore}.recorded.request(H::Mode::{mode:?}, H::LockKind::{kind:?}, {waits}, std::any::type_name::<({guarded})>())"
    );
    if waits {
        let lifetime = if *kind == LockKind::Owned { "" } else { "'_, " };
        let wrapper = format!("for_lock({request}, FUTURE, {is_granted})");
        copy.wrap_future(file, method, &format!("{lifetime}{guarded}"), &wrapper)
    } else {
        let start = format!("pub fn {method}(");
        let before = format!("let request = {request};");
        copy.around(file, &start, &before, "H::attempted(request, result)")
    }
}

fn mpsc(copy: &mut LibraryCopy) -> EditResult {
    let chan = "sync/mpsc/chan.rs";
    let bounded = "sync/mpsc/bounded.rs";
    let unbounded = "sync/mpsc/unbounded.rs";
    copy.add_channel(chan, "tx_count", "Queue")?;
    copy.append(chan, &accessor("<T, S> Tx<T, S>", "inner"))?;
    copy.append(chan, &accessor("<T, S: Semaphore> Rx<T, S>", "inner"))?;
    copy.track_caller(unbounded, "pub fn unbounded_channel")?;
    copy.track_caller(bounded, "pub fn channel")?;

    let send = "self.chan.recorded().send()";
    copy.wait(bounded, "send", send)?;
    copy.wait(bounded, "reserve", send)?;
    copy.prefix(bounded, "pub fn try_send(", &format!("{send};"))?;
    copy.prefix(unbounded, "pub fn send(", &format!("{send};"))?;

    let receive = "self.chan.recorded().receive()";
    for file in [bounded, unbounded] {
        // Where `recv` calls `poll_recv`, one wait would be reported twice.
        _ = copy.replace(file, "|cx| self.poll_recv(cx)", "|cx| self.chan.recv(cx)");
        copy.wait(file, "recv", receive)?;
        copy.poll(file, "pub fn poll_recv(", receive)?;
    }
    Ok(())
}

fn mpsc_without_await(copy: &mut LibraryCopy) -> EditResult {
    for file in ["sync/mpsc/bounded.rs", "sync/mpsc/unbounded.rs"] {
        copy.require(file, ".recorded()")?;
        copy.prefix(file, "pub fn try_recv(", "self.chan.recorded().receive();")?;
        // These run their async twins, which have the hooks.
        copy.track_caller(file, "pub fn blocking_")?;
    }
    Ok(())
}

fn oneshot(copy: &mut LibraryCopy) -> EditResult {
    let file = "sync/oneshot.rs";
    copy.add_channel(file, "state", "Oneshot")?;
    let send = "if let Some(inner) = &self.inner { inner.recorded.send(); }";
    copy.prefix(file, "pub fn send(", send)?;
    let receive = "match &self.inner { Some(inner) => inner.recorded.receive(), None => H::WaitPoint::default() }";
    copy.poll(file, "fn poll(", receive)
}

fn watch_and_broadcast(copy: &mut LibraryCopy) -> EditResult {
    for (file, field, method) in [
        ("sync/watch.rs", "ref_count_rx", "changed"),
        ("sync/broadcast.rs", "num_tx", "recv"),
    ] {
        copy.add_channel(file, field, "Queue")?;
        copy.prefix(file, "pub fn send(", "self.shared.recorded.send();")?;
        copy.wait(file, method, "self.shared.recorded.receive()")?;
    }
    Ok(())
}

fn watch_updates(copy: &mut LibraryCopy) -> EditResult {
    copy.prefix(
        "sync/watch.rs",
        "pub fn send_",
        "self.shared.recorded.send();",
    )
}

fn notify(copy: &mut LibraryCopy) -> EditResult {
    let file = "sync/notify.rs";
    copy.add_channel(file, "state", "Notify")?;
    copy.track_caller(file, "fn default(")?;
    copy.prefix(file, "pub fn notify_", "self.recorded.send();")?;
    copy.poll(file, "fn poll(", "self.notify.recorded.receive()")
}

/// An initialiser holds the only permit of a semaphore, which is recorded if the caller asks for it.
fn once_cell(copy: &mut LibraryCopy) -> EditResult {
    let file = "sync/once_cell.rs";
    copy.replace(
        file,
        "self.semaphore.acquire().await",
        "acquire.unwrap_or_else(|| self.semaphore.acquire()).await",
    )?;
    let acquire =
        "let acquire = if self.initialized() { None } else { Some(self.semaphore.acquire()) };";
    copy.prefix_async(file, "get_or_init", "'_, T, F, Fut", acquire)?;
    copy.prefix_async(file, "get_or_try_init", "'_, T, E, F, Fut", acquire)
}

fn timeout(copy: &mut LibraryCopy) -> EditResult {
    copy.around(
        "time/timeout.rs",
        "fn poll(",
        "",
        "H::timeout_polled(result)",
    )
}
