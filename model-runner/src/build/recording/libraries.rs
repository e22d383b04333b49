//! The edits that make libraries call the recorder's hooks. In inserted code, `H::` is their module.
//!
//! A new release must not lose a hook unnoticed. So an edit is required (`?`), at least from some
//! release on, unless it only keeps the copy compiling or improves a line in the list of waits.

use super::rewrite::{self, Function};
use crate::build::instrument::library_copy::LibraryCopy;

/// A library's major and minor version.
type Release = (u64, u64);

pub(super) type Edit = fn(&mut LibraryCopy, Release) -> Option<()>;

/// A release from which on tokio has everything that is edited.
const FULL_TOKIO: Release = (1, 42);

const ENTER: &str = "let _caller = H::Caller::get().enter();";

pub(super) fn edit_of(crate_name: &str) -> Option<Edit> {
    Some(match crate_name {
        "lock_api" => lock_api,
        "parking_lot" => parking_lot,
        "dashmap" => |copy, _| dashmap(copy),
        "crossbeam_channel" => |copy, _| crossbeam_channel(copy),
        "tokio" => |copy, release| {
            tokio_tasks(copy)
                .and(tokio_executors(copy, release))
                .and(tokio_locks(copy))
                .and(tokio_channels(copy, release))
        },
        _ => return None,
    })
}

/// Excuses a failed edit in the releases before `first`.
fn since(first: Release, release: Release, edit: Option<()>) -> Option<()> {
    edit.or((release < first).then_some(()))
}

fn lock_api(copy: &mut LibraryCopy, release: Release) -> Option<()> {
    let reentrant = "RawReentrantMutex<R, G>";
    for (file, raw, exclusive) in [
        ("mutex.rs", "R", "Write"),
        ("rwlock.rs", "R", "Write"),
        ("remutex.rs", reentrant, "Reentrant"),
    ] {
        copy.swap(
            file,
            &format!(" raw: {raw},"),
            &format!(" raw: H::RawLock<{raw}>,"),
        )?;
        copy.swap(
            file,
            &format!(" raw: &'a {raw},"),
            &format!(" raw: &'a H::RawLock<{raw}>,"),
        )?;
        for value in ["R::INIT", "raw_mutex", "raw_rwlock"] {
            copy.swap(
                file,
                &format!(" raw: {value},"),
                &format!(" raw: H::RawLock::new({value}),"),
            );
        }
        copy.edit(file, |text| {
            rewrite::calls(text, ".raw", |method, call| {
                raw_call(exclusive, method, call)
            })
        })?;
        copy.prefix(file, "pub fn ", "")?;
        for moved in ["self.raw,", "self.raw.mutex,", "self.raw.get_thread_id,"] {
            copy.replace(file, moved, &moved.replace(".raw", ".raw.raw"));
        }
    }
    since((0, 5), release, condvar_waits(copy))?;
    copy.edit("remutex.rs", |text| {
        rewrite::literals(text, "raw: RawReentrantMutex {", |field| {
            field.replacen("raw: ", &hooked("raw: H::RawLock::new("), 1) + ")"
        })
    })
}

/// Returns the call of `RawLock` that stands for a call of a raw lock. `exclusive` is the mode of its
/// plain `lock`.
fn raw_call(exclusive: &str, method: &str, call: &str) -> Option<String> {
    let hook = match Vec::from_iter(method.split('_'))[..] {
        ["lock", ..] => "acquiring",
        ["try", "lock", ..] => "trying",
        ["unlock", ..] => "releasing",
        ["upgrade"] => "upgrading",
        ["try", "upgrade", ..] => "trying_upgrade",
        ["downgrade", ..] => "downgrading",
        _ => return None,
    };
    let mode = match method {
        "downgrade" | "downgrade_upgradable" => "Read",
        _ if method.contains("recursive") => "RecursiveRead",
        _ if method.contains("shared") => "Read",
        _ if method.contains("upgradable") => "Upgradable",
        _ => exclusive,
    };
    Some(hooked(&format!(
        "{hook}::<T, _>(H::Mode::{mode}, |raw| raw.{call})"
    )))
}

/// Edits the condition variable, which has moved from `parking_lot` to `lock_api` 0.5.
fn condvar_waits(copy: &mut LibraryCopy) -> Option<()> {
    let wait = "let _wait = H::CondvarWait::begin(MutexGuard::mutex(mutex_guard));";
    copy.prefix("condvar.rs", "pub fn wait", wait)
}

fn parking_lot(copy: &mut LibraryCopy, release: Release) -> Option<()> {
    if release < (0, 13) {
        condvar_waits(copy)?;
    }
    let tell = "#[cfg(feature = \"send_guard\")] H::raw_guards_move();";
    copy.prefix("raw_mutex.rs", "fn lock_slow", tell)?;
    copy.prefix("raw_rwlock.rs", "fn lock_exclusive_slow", tell)?;
    copy.prefix("raw_rwlock.rs", "fn lock_shared_slow", tell)
}

fn dashmap(copy: &mut LibraryCopy) -> Option<()> {
    // Before version 5, the shards have a lock of their own making.
    let manifest = copy.text("../Cargo.toml")?;
    (manifest.contains("dependencies.lock_api") || manifest.contains("dependencies.parking_lot"))
        .then_some(())?;
    for file in ["lib.rs", "set.rs"] {
        copy.prefix(file, "pub fn ", ENTER)?;
        copy.prefix(file, "fn into_iter", ENTER)?;
    }
    copy.swap(
        "iter.rs",
        "shard_i: usize,",
        "shard_i: usize, caller: H::Caller,",
    )?;
    copy.swap(
        "iter.rs",
        "shard_i: 0,",
        "shard_i: 0, caller: H::Caller::get(),",
    )?;
    copy.prefix("iter.rs", "fn next(", "let _caller = self.caller.enter();")
}

fn crossbeam_channel(copy: &mut LibraryCopy) -> Option<()> {
    copy.add_channel("counter.rs", "senders")?;
    copy.prefix("channel.rs", "pub fn bounded", "")?;
    copy.prefix("channel.rs", "pub fn unbounded", "")?;
    for (end, method, hook) in [("Sender", "send", "send"), ("Receiver", "recv", "receive")] {
        copy.append(
            "counter.rs",
            &accessor(&format!("<C> {end}<C>"), "counter()"),
        )?;
        let arms = ["Array", "List", "Zero"]
            .map(|own| format!("{end}Flavor::{own}(own) => own.recorded().{hook}(),"));
        let wish = format!(
            "match &self.flavor {{ {} _ => H::Wish::default() }}",
            arms.concat()
        );
        copy.prefix(
            "channel.rs",
            &format!("pub fn {method}("),
            &format!("let _blocked = {wish}.block();"),
        )?;
        for other in [format!("pub fn try_{method}("), format!("pub fn {method}_")] {
            copy.prefix("channel.rs", &other, &format!("{wish};"))?;
        }
    }
    copy.prefix(
        "select.rs",
        "pub fn select<",
        "let _blocked = H::Wish::event(\"a `select!`\").block();",
    )?;
    copy.prefix("channel.rs", "fn next(", "")
}

fn tokio_tasks(copy: &mut LibraryCopy) -> Option<()> {
    let (tasks, join) = ("runtime/task/mod.rs", "runtime/task/join.rs");
    let new = "let raw = RawTask::new::<T, S>(";
    copy.swap(
        tasks,
        new,
        "let (task, recorded) = H::Task::spawn::<S>(task); let raw = RawTask::new::<_, S>(",
    )?;
    copy.swap(
        tasks,
        "JoinHandle::new(raw",
        "JoinHandle::new(recorded, raw",
    )?;
    copy.swap(join, "fn new(raw", "fn new(recorded: H::Handle, raw")?;
    copy.swap(
        join,
        "_p: PhantomData<T>,",
        "_p: PhantomData<T>, recorded: H::Handle,",
    )?;
    copy.swap(join, "_p: PhantomData,", "_p: PhantomData, recorded,")?;
    copy.around(join, "fn poll(", "", "self.recorded.polled(result, cx)")?;
    copy.append(
        "future/trace.rs",
        "impl<F: InstrumentedFuture> InstrumentedFuture for H::Task<F> { fn id(&self) -> Option<tracing::Id> { self.future().id() } }",
    );

    copy.prefix("task/spawn.rs", "pub fn spawn", ENTER)?;
    copy.prefix(
        "future/block_on.rs",
        "pub(crate) fn block_on<",
        "let f = H::Task::block_on(f);",
    )
}

/// Edits the other ways to spawn, run and join tasks, which tokio has added over time.
fn tokio_executors(copy: &mut LibraryCopy, release: Release) -> Option<()> {
    let required = |edit| since(FULL_TOKIO, release, edit);
    for file in ["blocking", "local", "join_set", "builder"] {
        required(copy.prefix(&format!("task/{file}.rs"), "pub fn spawn", ENTER))?;
    }

    let wrap = "let future = H::Task::block_on(future);";
    let runtime = copy.text("runtime/runtime.rs").map_or("mod", |_| "runtime");
    for file in [runtime, "handle", "local_runtime/runtime"].map(|own| format!("runtime/{own}.rs"))
    {
        required(copy.prefix(&file, "pub fn spawn", ENTER))?;
        // The inner function gets a large future in a box, so it adds no copy to the stack.
        let inner = copy.prefix(&file, "fn block_on_inner<", wrap);
        required(inner.or_else(|| copy.prefix(&file, "pub fn block_on<", wrap)))?;
    }

    // The runtime knows a task that cannot change its thread by the module of its scheduler.
    required(
        copy.text("runtime/scheduler/current_thread/mod.rs")
            .map(drop),
    )?;
    let wish = "H::Wish::event(\"a task of a `JoinSet`\")";
    required(copy.wait("task/join_set.rs", "join_next", wish))
}

fn tokio_locks(copy: &mut LibraryCopy) -> Option<()> {
    let file = "sync/batch_semaphore.rs";
    copy.add_field(file, "permits", "H::Lock", "H::Lock::new()")?;
    let release = "pub(crate) fn release(";
    copy.swap(file, release, "pub(crate) fn release_unrecorded(")?;
    copy.append(file, "impl Semaphore { \
        pub(crate) fn release(&self, n: usize) { if n > 0 { self.recorded.release() } self.release_unrecorded(n) } \
        pub(crate) fn downgrade(&self, n: usize) { self.recorded.convert(H::Mode::Read); self.release_unrecorded(n) } }")?;
    for file in [
        "sync/rwlock/write_guard.rs",
        "sync/rwlock/owned_write_guard.rs",
    ] {
        copy.replace(file, ".release(to_release)", ".downgrade(to_release)")
            .or_else(|| copy.replace(file, ".release((", ".downgrade(("))?;
    }
    copy.prefix(
        "sync/semaphore.rs",
        "pub fn forget(",
        "self.sem.ll_sem.recorded.release();",
    )?;

    for (file, method, mode) in [
        ("mutex", "lock", "Write"),
        ("rwlock", "read", "Read"),
        ("rwlock", "write", "Write"),
        ("semaphore", "acquire", "Permit"),
        ("semaphore", "acquire_many", "Permit"),
    ] {
        let (field, parameter, is_granted) = match file {
            "semaphore" => ("ll_sem", "", "Result::is_ok"),
            _ => ("s", "T", "|_| true"),
        };
        let file = format!("sync/{file}.rs");
        for (suffix, kind, lifetime) in [("", "Async", "'_, "), ("_owned", "Owned", "")] {
            let request = |waits: bool| {
                format!(
                    "self.{field}.recorded.request(H::Mode::{mode}, H::Kind::{kind}, {waits}, std::any::type_name::<({parameter})>())"
                )
            };
            let (name, wrapper) = (
                format!("{method}{suffix}"),
                format!("for_lock({}, FUTURE, {is_granted})", request(true)),
            );
            copy.wrap_future(&file, &name, &format!("{lifetime}{parameter}"), &wrapper)?;
            let before = format!("let request = {};", request(false));
            copy.around(
                &file,
                &format!("pub fn try_{name}("),
                &before,
                "H::attempted(request, result)",
            )?;
        }
    }
    Some(())
}

fn tokio_channels(copy: &mut LibraryCopy, release: Release) -> Option<()> {
    let (chan, bounded, unbounded) = (
        "sync/mpsc/chan.rs",
        "sync/mpsc/bounded.rs",
        "sync/mpsc/unbounded.rs",
    );
    copy.add_channel(chan, "tx_count")?;
    copy.append(chan, &accessor("<T, S> Tx<T, S>", "inner"))?;
    copy.append(chan, &accessor("<T, S: Semaphore> Rx<T, S>", "inner"))?;
    copy.prefix(unbounded, "pub fn unbounded_channel", "")?;
    copy.prefix(bounded, "pub fn channel", "")?;
    let (send, receive) = (
        "self.chan.recorded().send()",
        "self.chan.recorded().receive()",
    );
    copy.wait(bounded, "send", send)?;
    copy.wait(bounded, "reserve", send)?;
    copy.prefix(bounded, "pub fn try_send(", &format!("{send};"))?;
    copy.prefix(unbounded, "pub fn send(", &format!("{send};"))?;
    for file in [bounded, unbounded] {
        copy.replace(file, "|cx| self.poll_recv(cx)", "|cx| self.chan.recv(cx)");
        copy.wait(file, "recv", receive)?;
        copy.poll(file, "pub fn poll_recv(", receive)?;
    }

    let file = "sync/oneshot.rs";
    copy.add_channel(file, "state")?;
    let wish = |hook| {
        format!(
            "match &self.inner {{ Some(own) => own.recorded.{hook}(), None => H::Wish::default() }}"
        )
    };
    copy.prefix(file, "pub fn send(", &(wish("send") + ";"))?;
    copy.poll(file, "fn poll(", &wish("receive"))?;

    for (file, field, method) in [
        ("sync/watch.rs", "ref_count_rx", "changed"),
        ("sync/broadcast.rs", "num_tx", "recv"),
    ] {
        copy.add_channel(file, field)?;
        copy.prefix(file, "pub fn send(", "self.shared.recorded.send();")?;
        copy.wait(file, method, "self.shared.recorded.receive()")?;
    }
    let other_sends = copy.prefix(
        "sync/watch.rs",
        "pub fn send_",
        "self.shared.recorded.send();",
    );
    since(FULL_TOKIO, release, other_sends)?;

    let file = "sync/notify.rs";
    copy.add_channel(file, "state")?;
    copy.prefix(file, "pub fn notify_", "self.recorded.send();")?;
    copy.poll(file, "fn poll(", "self.notify.recorded.notified()")
}

fn accessor(generics_and_type: &str, owner: &str) -> String {
    format!(
        "impl{generics_and_type} {{ pub(crate) fn recorded(&self) -> &H::Channel {{ &self.{owner}.recorded }} }}"
    )
}

fn hooked(code: &str) -> String {
    code.replace("H::", "::interlock_recorder::hooks::")
}

impl LibraryCopy {
    fn swap(&mut self, file: &str, old: &str, new: &str) -> Option<()> {
        self.replace(file, old, &hooked(new))
    }

    fn append(&mut self, file: &str, code: &str) -> Option<()> {
        self.edit(file, |text| format!("{text}\n{}\n", hooked(code)))
    }

    /// Adds the field `recorded` to the struct that has the counter `beside`.
    fn add_field(&mut self, file: &str, beside: &str, ty: &str, value: &str) -> Option<()> {
        let (declared, made) = (
            format!(" {beside}: AtomicUsize,"),
            format!(" {beside}: AtomicUsize::new("),
        );
        self.swap(
            file,
            &declared,
            &format!("{declared} pub(crate) recorded: {ty},"),
        )?;
        self.swap(file, &made, &format!(" recorded: {value},{made}"))
    }

    fn add_channel(&mut self, file: &str, beside: &str) -> Option<()> {
        let makers = [
            "pub fn channel",
            "pub(crate) fn channel",
            "fn channel",
            "pub fn new(",
            "pub(crate) fn new",
            "unsafe fn new_",
        ];
        let edits = makers.map(|maker| self.prefix(file, maker, ""));
        edits.contains(&Some(())).then_some(())?;
        self.add_field(file, beside, "H::Channel", "H::Channel::made()")
    }

    /// Rewrites functions, and makes them pass on their caller's location.
    fn track(
        &mut self,
        file: &str,
        start: &str,
        new: impl Fn(Function<'_>) -> String,
    ) -> Option<()> {
        self.edit(file, |text| {
            rewrite::functions(text, start, |own| format!("#[track_caller] {}", new(own)))
        })
    }

    /// Adds a first statement to functions.
    fn prefix(&mut self, file: &str, start: &str, statement: &str) -> Option<()> {
        self.track(file, start, |Function { head, output, body }| {
            let output = output.map(|own| format!(" -> {own}")).unwrap_or_default();
            format!("{head}{output}{{ {}{}", hooked(statement), &body[1..])
        })
    }

    /// Makes functions return the expression `after`, which sees their `result`.
    fn around(&mut self, file: &str, start: &str, before: &str, after: &str) -> Option<()> {
        let (before, after) = (hooked(before), hooked(after));
        self.track(file, start, |Function { head, output, body }| {
            let output = output.unwrap_or("()");
            format!(
                "{head} -> {output}{{ {before} let result = (|| -> {output}{body})(); {after} }}"
            )
        })
    }

    fn poll(&mut self, file: &str, start: &str, wish: &str) -> Option<()> {
        self.around(
            file,
            start,
            &format!("let wish = {wish};"),
            "wish.polled(result, cx)",
        )
    }

    /// Turns an `async fn`, which cannot know its caller, into a function that returns a `Waiting`.
    fn wrap_future(&mut self, file: &str, name: &str, captures: &str, wrapper: &str) -> Option<()> {
        self.track(file, &format!("pub async fn {name}("), |Function { head, output, body }| {
            let (head, output) = (head.replacen("async ", "", 1), output.unwrap_or("()"));
            let future = format!("async move {{ let output: {output} = {body}; output }}");
            let call = hooked(&format!("H::Waiting::{wrapper}")).replace("FUTURE", &future);
            format!("{head} -> impl std::future::Future<Output = {output}> + use<{captures}> {{ {call} }}")
        })
    }

    fn wait(&mut self, file: &str, name: &str, wish: &str) -> Option<()> {
        self.wrap_future(file, name, "'_, T", &format!("for_event({wish}, FUTURE)"))
    }
}
