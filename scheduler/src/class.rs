//! The classification of functions by their names.
//!
//! An operation of a *trusted library*, such as `Mutex::lock` or `Sender::send`, is one step in most
//! executions. In all other code, each atomic access is a step.

use crate::known_functions::tokio_role;
use crate::lock_methods::LockRole;
use crate::source::Source;
use crate::subject::test_paths;
use crate::trace_roles::{End, TraceRole, Use};

/// The crates whose operations are single steps, unless they are under test.
const TRUSTED: [&str; 5] = [
    "tokio",
    "mio",
    "parking_lot",
    "parking_lot_core",
    "lock_api",
];
/// The crates whose atomics only filter log events, and are no steps.
const LOGGERS: [&str; 3] = ["log", "tracing", "tracing_core"];
/// The parts of their paths that mark a function which runs its caller's own work.
const LOGGER_SCOPES: [&str; 3] = ["::instrument::", "::in_scope", "::with_default"];
/// The crates that write log events, and the traits of other such writers. Their steps are not counted.
const LOG_WRITERS: [&str; 4] = [
    "tracing_subscriber",
    "tracing_appender",
    "tracing_log",
    "env_logger",
];
const LOG_WRITER_TRAITS: [&str; 3] = [
    "log::Log",
    "slog::Drain",
    "tracing_core::subscriber::Subscriber",
];
/// The crates and functions, besides tokio, that poll a future whenever it is woken.
const EXECUTORS: [&str; 5] = [
    "async_io::driver::",
    "async_task::",
    "futures_executor::local_pool::run_executor",
    "futures_lite::future::block_on",
    "pollster::",
];
/// The modules of other crates than `std` that initialise a value once.
const ONCE_MODULES: [&str; 3] = ["once_cell::", "spin::once::", "tokio::sync::once_cell::"];
/// The beginning of the paths in the library of scenarios.
const SCENARIO_LIBRARY: &str = "interlock_scenarios::";
const STANDARD: [&str; 3] = ["core", "alloc", "std"];
/// The modules of the standard library that synchronise.
const STANDARD_SYNC: [&str; 5] = [
    "std::sync::",
    "std::thread::",
    "std::sys::sync::",
    "alloc::sync::",
    "alloc::task::",
];

/// The meaning of a function to the scheduler.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Class {
    pub(crate) owner: Owner,
    pub(crate) role: Role,
    pub(crate) lock: LockRole,
    pub(crate) trace: TraceRole,
    pub(crate) purpose: Purpose,
    /// Only [`Symbols`](crate::symbols::Symbols) sets this.
    pub(crate) source: Source,
}

/// A job of a function that, unlike a [`Role`], changes no step unless a plan asks for that.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Purpose {
    #[default]
    Other,
    /// The making and filtering of a log event or span.
    Logger,
    LogWriter,
    /// The layout of a log line, which the workspace may have written itself.
    LogFormat,
    Executor,
    /// A poll whose caller may act on the future not being ready, as a `select!` does.
    Peek,
    /// The poll of a branch of a join.
    Branch,
    /// The one-time initialisation of a crate other than `std`.
    Once,
    /// The making of a temporary file, whose random name changes no result.
    TemporaryName,
    /// The wait of a server for a client.
    Accept,
    /// The making of a `LocalSet`.
    LocalSet,
    /// `catch_unwind`.
    Catch,
    /// A call that fails if its cell has been initialised.
    SetOnce,
    /// The way to a thread-local, which says nothing of what is done there.
    ThreadLocal,
    /// A use of a `Cell` or `RefCell`, which may be within a thread-local.
    Cell,
}

/// The hooks that a function needs in patched code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Hooking {
    Omitted,
    /// A call from code of the same owner has no effect but that on the frames.
    PlainUser,
    PlainLibrary,
    Full,
}

impl Class {
    /// Returns `true` if the function needs no hook while a muted logger runs.
    #[inline(always)]
    pub(crate) fn can_be_muted(&self) -> bool {
        self.source == Source::Other || self.purpose == Purpose::LogFormat
    }

    #[cfg_attr(
        target_arch = "aarch64",
        expect(dead_code, reason = "nothing is patched")
    )]
    pub(crate) fn hooking(&self) -> Hooking {
        let sends = self.trace == TraceRole::Uses(Use::Transfer(End::Sender));
        match (self.owner, self.role) {
            (Owner::Caller, Role::None) => Hooking::Omitted,
            (Owner::Library, Role::None | Role::Composite) => Hooking::PlainLibrary,
            _ if self.trace == TraceRole::MakesChannel => Hooking::Full,
            _ if matches!(self.purpose, Purpose::LogWriter | Purpose::LogFormat) => Hooking::Full,
            (Owner::User, Role::None | Role::Combines) if self.lock == LockRole::None && !sends => {
                Hooking::PlainUser
            }
            _ => Hooking::Full,
        }
    }
}

/// The kind of code that a function belongs to.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Owner {
    /// General code, such as an iterator or drop glue, which counts as part of its caller.
    #[default]
    Caller,
    /// The code under test, with its dependencies.
    User,
    /// A trusted library.
    Library,
}

/// The special meaning of a function.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Role {
    #[default]
    None,
    /// The test's own function, or a closure or async block in it.
    Test,
    /// A logger's function, which is no step.
    Logs,
    /// An unlock, or the clone of an `Arc`. Few programs can tell when it happened.
    Commutes,
    /// An operation that begins in precompiled code, so its step is taken on entry.
    Opaque,
    /// An atomic access that the compiler's pass does not replace.
    Atomic,
    /// The release of the lock of `stdout` or `stderr`, whose acquisition is precompiled.
    UnlocksOutput,
    /// An operation of tokio. Not all of them behave as if they were atomic.
    Composite,
    PollsTask,
    EndsTask,
    Yields,
    PausesTime,
    Sleeps,
    ReadsClock,
    Draws,
    SeedsHasher,
    HashesInstant,
    /// The start of a runtime's workers, each of which is a blocking task.
    StartsWorkers,
    RunsWorker,
    SpawnsBlockingTask,
    RunsBlockingTask,
    /// A call that reads the environment.
    ReadsOutside,
    /// A call that uses files or pipes, or changes the environment.
    UsesOutside,
    /// The poll of a `JoinHandle`.
    JoinsTask,
    /// The poll of a future that is no `async` block, and so may wait for several things at once.
    Combines,
    /// The drop of a runtime or `LocalSet`, which cancels its tasks.
    CancelsTasks,
    /// The bookkeeping of threads or a runtime, which touches no object of the test.
    Manages,
    /// A call that affects or observes another thread, task or future without a common atomic.
    Communicates,
    CreatesTask,
    /// The start of a branch of `tokio::join!`.
    JoinsFutures,
    /// `thread::scope`, and the start of a thread in it.
    Scopes,
    SpawnsScoped,
    /// The beginning of a poll. In the code under test, it is a poll by hand.
    StartsPoll,
    PollsTimeout,
    Elapses,
}

/// A demangled name without generic arguments.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Name {
    /// The path of the function. For a method of a trait, it is that of the implementing type.
    pub(crate) path: String,
    /// The path of the implemented trait, or nothing.
    pub(crate) implemented: String,
}

impl Name {
    /// Parses `a::f<T>`, `<a::B<T>>::f` or `<a::B as c::D>::f`.
    pub(crate) fn parse(demangled: &str) -> Name {
        let mut path = String::with_capacity(demangled.len());
        let mut implemented = String::new();
        let (rest, mut is_qualified) = match demangled.strip_prefix('<') {
            Some(rest) => (rest, true),
            None => (demangled, false),
        };
        let mut depth = 0_u32;
        let mut is_trait = false;
        let mut before = ' ';
        for char in rest.chars() {
            match char {
                '<' => depth += 1,
                '>' if before == '-' => {}
                '>' if depth > 0 => depth -= 1,
                '>' => (is_qualified, is_trait) = (false, false),
                _ if depth > 0 => {}
                _ if is_trait => implemented.push(char),
                _ => path.push(char),
            }
            if char == ' ' && is_qualified && !is_trait && path.ends_with(" as ") {
                path.truncate(path.len() - " as ".len());
                is_trait = true;
            }
            before = char;
        }
        let path = path
            .trim_start_matches(['&', '*', '[', '('])
            .replace("::::", "::");
        let bare = ["mut ", "const ", "dyn "]
            .iter()
            .fold(path.as_str(), |path, word| path.trim_start_matches(word));
        Name {
            path: bare.trim_end_matches("::").to_owned(),
            implemented,
        }
    }

    /// Returns the segments of the path, from the last, without closures.
    pub(crate) fn segments(&self) -> impl Iterator<Item = &str> {
        // `rsplit("::")` spends most of its time on preparing the search.
        let mut rest = Some(self.path.as_str());
        let segments = std::iter::from_fn(move || {
            let path = rest?;
            let separator = path.as_bytes().windows(2).rposition(|pair| pair == b"::");
            rest = separator.map(|at| &path[..at]);
            Some(&path[separator.map_or(0, |at| at + 2)..])
        });
        segments.filter(|segment| !segment.starts_with('{'))
    }

    /// Returns the function's own name.
    pub(crate) fn function(&self) -> &str {
        self.segments().next().unwrap_or_default()
    }

    /// Returns the name of the type or module that contains the function.
    pub(crate) fn parent(&self) -> &str {
        self.segments().nth(1).unwrap_or_default()
    }

    /// Returns `true` for a closure, and for the body of an `async` block or function.
    pub(crate) fn is_closure(&self) -> bool {
        self.path.ends_with('}')
    }

    /// Returns `true` if the function drops the guard of a blocking lock.
    pub(crate) fn is_blocking_unlock(&self) -> bool {
        (self.path.starts_with("std::") || self.path.starts_with("lock_api::"))
            && self.function() == "drop"
            && self.parent().ends_with("Guard")
    }

    /// Returns `true` for the library of scenarios, and for a runtime that is adapted to it.
    pub(crate) fn is_of_scenario_library(&self) -> bool {
        self.path.starts_with(SCENARIO_LIBRARY) || self.implemented.starts_with(SCENARIO_LIBRARY)
    }

    /// Returns the function's owner. `tested` lists the crates that are never trusted.
    pub(crate) fn owner(&self, tested: &[String]) -> Owner {
        if self.implemented.starts_with(SCENARIO_LIBRARY) {
            return Owner::Caller;
        }
        // The type of `<T as Trait>::f` or `<u8 as Trait>::f` names no crate.
        let has_crate = self.implemented.is_empty()
            || self.path.matches("::").count() > 1 + self.path.matches("::{").count();
        let of_type = if has_crate {
            owner_of(&self.path, tested)
        } else {
            Owner::Caller
        };
        match (of_type, owner_of(&self.implemented, tested)) {
            (Owner::User, _) | (_, Owner::User) => Owner::User,
            (Owner::Library, _) | (_, Owner::Library) => Owner::Library,
            (Owner::Caller, Owner::Caller) => Owner::Caller,
        }
    }

    /// Returns `true` for a thread-local that the tasks of one thread may share. Those of runtimes, locks and
    /// channels belong to their thread.
    pub(crate) fn is_shared_by_tasks(&self, tested: &[String]) -> bool {
        let name = self.path.split(':').next().unwrap_or_default();
        LOGGERS.contains(&name) || (!TRUSTED.contains(&name) && tested.iter().any(|it| it == name))
    }

    /// Returns the function's class. `test` is the test's path in its crate.
    pub(crate) fn class(&self, tested: &[String], test: &str) -> Class {
        let owner = self.owner(tested);
        let role = match self.path.split_once("::") {
            Some((_, rest))
                if owner == Owner::User
                    && test_paths(test).any(|test| rest.split("::{").next() == Some(test)) =>
            {
                Role::Test
            }
            Some((name, _)) if owner == Owner::Library && LOGGERS.contains(&name) => Role::Logs,
            Some(("tokio", _)) => tokio_role(&self.path).unwrap_or_else(|| self.other_tokio_role()),
            _ if owner == Owner::Library => self.library_role(),
            _ => self.general_role(),
        };
        let lock = if owner == Owner::Caller {
            LockRole::None
        } else {
            self.lock_role()
        };
        Class {
            owner,
            role,
            lock,
            trace: self.trace_role(),
            purpose: self.purpose(),
            source: Source::Other,
        }
    }

    fn purpose(&self) -> Purpose {
        let name = self.path.split(':').next().unwrap_or_default();
        if self
            .implemented
            .starts_with("tracing_subscriber::fmt::format::")
        {
            Purpose::LogFormat
        } else if LOG_WRITERS.contains(&name)
            || LOG_WRITER_TRAITS.contains(&self.implemented.as_str())
        {
            Purpose::LogWriter
        } else if LOGGERS.contains(&name) && !LOGGER_SCOPES.iter().any(|it| self.path.contains(it))
        {
            Purpose::Logger
        } else if EXECUTORS.iter().any(|path| self.path.starts_with(path)) {
            Purpose::Executor
        } else if matches!(
            (self.parent(), self.function()),
            ("OnceLock" | "OnceCell", "set")
        ) {
            Purpose::SetOnce
        } else if ONCE_MODULES.iter().any(|path| self.path.starts_with(path)) {
            Purpose::Once
        } else if name == "tempfile" {
            Purpose::TemporaryName
        } else if self.path.starts_with("std::thread::local::LocalKey::") {
            match self.function() {
                "with" | "try_with" => Purpose::ThreadLocal,
                _ => Purpose::Cell,
            }
        } else if self.path.starts_with("core::cell::") {
            Purpose::Cell
        } else {
            match (self.parent(), self.function()) {
                ("MaybeDone" | "TryMaybeDone", "poll") => Purpose::Branch,
                ("PollFn" | "PollOnce" | "PollImmediate" | "Select", "poll") => Purpose::Peek,
                ("FutureExt", "now_or_never") => Purpose::Peek,
                ("TcpListener" | "UnixListener", "accept" | "poll_accept") => Purpose::Accept,
                ("UdpSocket" | "UnixDatagram", "recv_from" | "poll_recv_from" | "readable") => {
                    Purpose::Accept
                }
                ("LocalSet", "new" | "default") if name == "tokio" => Purpose::LocalSet,
                ("panic" | "panicking", "catch_unwind") if name == "std" => Purpose::Catch,
                _ => Purpose::Other,
            }
        }
    }

    fn other_tokio_role(&self) -> Role {
        match (self.parent(), self.function()) {
            ("Runtime" | "LocalRuntime" | "LocalSet", "drop") => Role::CancelsTasks,
            // Older releases have a `poll_fn` of their own for `select!` and `join!`.
            ("PollFn", "poll") => Role::Combines,
            _ => Role::Composite,
        }
    }

    fn library_role(&self) -> Role {
        let parent = self.parent();
        let function = self.function();
        let is_counted = matches!(parent, "Arc" | "Weak");
        if parent == "ReentrantLockGuard" && function == "drop" && self.path.starts_with("std::") {
            Role::UnlocksOutput
        } else if (is_counted && function == "clone") || self.is_blocking_unlock() {
            Role::Commutes
        } else if parent == "Condvar" && function.starts_with("wait") {
            Role::Opaque
        } else if self.path.starts_with("std::thread::") {
            match function {
                "scope" => Role::Scopes,
                "spawn_scoped" => Role::SpawnsScoped,
                "spawn" | "join" => Role::Manages,
                "unpark" | "is_finished" => Role::Communicates,
                _ => Role::None,
            }
        } else {
            Role::None
        }
    }

    fn general_role(&self) -> Role {
        match (self.parent(), self.function()) {
            (_, "fetch_max" | "fetch_min") if self.path.starts_with("core::sync::atomic") => {
                Role::Atomic
            }
            ("Instant", "hash") if self.path.starts_with("std::") => Role::HashesInstant,
            ("RandomState", "new") => Role::SeedsHasher,
            ("env", "var" | "var_os") if self.path.starts_with("std::") => Role::ReadsOutside,
            ("env", "set_var" | "remove_var" | "set_current_dir")
            | ("fs" | "File", _)
            | ("OpenOptions", "open")
                if self.path.starts_with("std::") =>
            {
                Role::UsesOutside
            }
            ("Context", "from_waker") | ("PollOnce", "poll") => Role::StartsPoll,
            ("MaybeDone" | "TryMaybeDone" | "Select" | "FuturesUnordered", _)
                if self.path.starts_with("futures") =>
            {
                Role::Communicates
            }
            ("random", "gen_index") => Role::Draws,
            (parent, "poll") if parent != "Pin" && self.implemented.ends_with("::Future") => {
                Role::Combines
            }
            _ => Role::None,
        }
    }
}

fn owner_of(path: &str, tested: &[String]) -> Owner {
    match path.split_once("::") {
        None => Owner::Caller,
        Some((name, _)) if tested.iter().any(|tested| tested == name) => Owner::User,
        Some((name, _)) if TRUSTED.contains(&name) || LOGGERS.contains(&name) => Owner::Library,
        Some((name, _)) if STANDARD.contains(&name) => standard_owner(path),
        Some(_) => Owner::User,
    }
}

fn standard_owner(path: &str) -> Owner {
    let is_sync = STANDARD_SYNC.iter().any(|module| path.starts_with(module)) || is_of_arc(path);
    if is_sync && !path.contains("::LocalKey::") {
        Owner::Library
    } else {
        Owner::Caller
    }
}

/// Returns `true` for a function of `Arc`, in whichever module of `alloc` that is defined.
fn is_of_arc(path: &str) -> bool {
    let has = |name: &str| path.split("::").any(|segment| segment == name);
    let is_counted = ["arc", "Arc", "ArcInner", "UniqueArc", "Weak"]
        .into_iter()
        .any(has);
    path.starts_with("alloc::") && is_counted && !has("rc")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random::Random;

    #[track_caller]
    fn check(name: &str, owner: Owner, role: Role) {
        let class = Name::parse(name).class(&["mio".to_owned()], "tests::it");
        assert_eq!((class.owner, class.role), (owner, role));
    }

    #[test]
    fn both_manglings_give_one_path() {
        for name in [
            "std::sync::Mutex<T>::lock",
            "<std::sync::Mutex<fn() -> u8>>::lock",
            "<std::sync::Mutex<a::B>>::lock::<c::D>",
            "<&mut std::sync::Mutex<T> as a::Lock<U>>::lock",
        ] {
            assert_eq!(Name::parse(name).path, "std::sync::Mutex::lock", "{name}");
        }
    }

    #[test]
    fn a_function_belongs_to_the_crate_that_wrote_it() {
        check("pool::get::{{closure}}", Owner::User, Role::None);
        check("pool::tests::it", Owner::User, Role::Test);
        check(
            "core::ptr::drop_in_place<pool::Pool>",
            Owner::Caller,
            Role::None,
        );
        check(
            "<alloc::sync::Arc<T> as pool::Manage>::get",
            Owner::User,
            Role::None,
        );
        check(
            "<T as core::convert::Into<U>>::into",
            Owner::Caller,
            Role::None,
        );
        check(
            "<F as core::future::IntoFuture>::into_future::{{closure}}",
            Owner::Caller,
            Role::None,
        );
        check("<T as pool::Manage>::get", Owner::User, Role::None);
        check(
            "tokio::sync::notify::Notify::notify_one",
            Owner::Library,
            Role::Composite,
        );
        check("mio::poll::Poll::poll", Owner::User, Role::None);
        check("main", Owner::Caller, Role::None);
    }

    #[test]
    fn only_blocking_unlocks_commute() {
        let drop = |guard: &str| format!("<{guard}<T> as core::ops::drop::Drop>::drop");
        check(
            &drop("std::sync::MutexGuard"),
            Owner::Library,
            Role::Commutes,
        );
        check(
            &drop("tokio::sync::MutexGuard"),
            Owner::Library,
            Role::Composite,
        );
        check(&drop("alloc::sync::Arc"), Owner::Library, Role::None);
        check(&drop("alloc::rcs::arc::Arc"), Owner::Library, Role::None);
        check(&drop("alloc::rcs::arc::Weak"), Owner::Library, Role::None);
        check(&drop("alloc::rcs::rc::Weak"), Owner::Caller, Role::None);
        check("lock_api::Mutex<R,T>::get_mut", Owner::Library, Role::None);
    }

    #[test]
    fn any_text_is_classified_and_no_path_keeps_a_bracket() {
        let parts = [
            "<", ">", "::", " as ", "->", "&", "tokio", "std", "{", "é", "T",
        ];
        let mut random = Random(1);
        for _ in 0..5_000 {
            let text: String = (0..random.below(12))
                .map(|_| random.among(&parts))
                .collect();
            let name = Name::parse(&text);
            name.class(&[], "");
            assert!(!name.path.contains(['<', '>']), "{text}");
        }
    }
}
