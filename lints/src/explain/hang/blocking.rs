//! Decides from the library frames at the inner end of a stack what the thread or task waits in.

use interlock_source::{Acquisition, LockFamily, Mode, Wait};

use super::dump::Frame;

/// The thing that a thread or task waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum HangState {
    /// A lock or a permit.
    Lock,
    /// A message, or room in a channel.
    Channel,
    /// The end of a thread or task.
    Join,
    /// A condition variable or another notification.
    Signal,
    /// The other parties of a barrier.
    Barrier,
    /// The initialisation of a `Once` or a lazy value.
    Once,
    /// A future, in `block_on`.
    Future,
    /// An `unpark`, or a futex that no frame explains.
    Parked,
    /// A timer.
    Sleep,
    /// Input or output.
    Io,
    /// No frame shows a wait.
    Running,
    /// The frames have no names.
    Unknown,
    /// A worker of a runtime waits for work.
    Idle,
}

/// The wait that the library frames of a stack show.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Blocking {
    pub(super) state: HangState,
    /// The crate of the lock.
    pub(super) library: Option<&'static str>,
    pub(super) family: Option<LockFamily>,
    pub(super) mode: Option<Mode>,
    /// `true` if a frame is in the path that a lock takes only when it must wait.
    pub(super) is_slow_path: bool,
    /// `true` if the wait has a time limit, or is one of several of a task.
    pub(super) is_timed: bool,
    /// The function that takes the lock for its own purposes, if that is not the workspace's.
    pub(super) inside: Option<String>,
    /// The name of the outermost library function, which the workspace calls.
    pub(super) called: String,
}

/// The meaning of one frame.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    Lock(&'static str, Option<LockFamily>),
    Waits(HangState),
    /// A function that runs the user's code, which an optimised build may inline into it.
    Host,
    /// A function that only passes a call on.
    Plumbing,
    Other,
}

const MUTEX: Option<LockFamily> = Some(LockFamily::Mutex);
const RWLOCK: Option<LockFamily> = Some(LockFamily::RwLock);
const MAP: Option<LockFamily> = Some(LockFamily::Map);
const PERMITS: Option<LockFamily> = Some(LockFamily::Semaphore);

/// The crates, the words of which a frame's path must have one, and the role. The first row that
/// matches counts. `?` is a frame whose crate is unknown, and no words match every frame.
#[rustfmt::skip]
const ROLES: &[(&str, &str, Role)] = &[
    ("std ?", "__rust_begin_short_backtrace lang_start", Role::Host),
    ("std", "mpsc mpmc", Role::Waits(HangState::Channel)),
    ("std parking_lot deloxide ?", "condvar", Role::Waits(HangState::Signal)),
    ("std tokio ?", "barrier", Role::Waits(HangState::Barrier)),
    ("std parking_lot tokio ?", "once once_lock lazy_lock once_cell", Role::Waits(HangState::Once)),
    ("once_cell lazy_static", "", Role::Waits(HangState::Once)),
    ("std ?", "JoinHandle JoinInner join_handle scope", Role::Waits(HangState::Join)),
    ("?", "pthread_join _pthread_join __pthread_clockjoin_ex", Role::Waits(HangState::Join)),
    ("std tokio ?", "sleep nanosleep clock_nanosleep interval", Role::Waits(HangState::Sleep)),
    ("std", "stdio", Role::Other),
    ("std", "mutex reentrant_lock", Role::Lock("std", MUTEX)),
    ("std", "rwlock", Role::Lock("std", RWLOCK)),
    ("std tokio", "net fs process fd", Role::Waits(HangState::Io)),
    ("std parking_lot_core parking", "park futex_wait park_timeout", Role::Waits(HangState::Parked)),
    ("parking_lot ?", "raw_mutex raw_fair_mutex", Role::Lock("parking_lot", MUTEX)),
    ("parking_lot ?", "raw_rwlock", Role::Lock("parking_lot", RWLOCK)),
    ("dashmap", "", Role::Lock("dashmap", MAP)),
    ("?", "lock_exclusive_slow lock_shared_slow", Role::Lock("dashmap", MAP)),
    ("tokio", "loom", Role::Other),
    ("tokio", "mpsc oneshot broadcast watch", Role::Waits(HangState::Channel)),
    ("tokio ?", "batch_semaphore blocking_lock blocking_read blocking_write", Role::Lock("tokio", None)),
    ("tokio", "mutex", Role::Lock("tokio", MUTEX)),
    ("tokio", "rwlock", Role::Lock("tokio", RWLOCK)),
    ("tokio", "semaphore", Role::Lock("tokio", PERMITS)),
    ("tokio", "notify", Role::Waits(HangState::Signal)),
    ("tokio", "join join_set", Role::Waits(HangState::Join)),
    ("tokio", "future timeout trace coop macros", Role::Plumbing),
    ("tokio", "task", Role::Host),
    ("tokio", "runtime", Role::Waits(HangState::Idle)),
    ("deloxide", "mutex", Role::Lock("deloxide", MUTEX)),
    ("deloxide", "rwlock", Role::Lock("deloxide", RWLOCK)),
    ("spin", "mutex", Role::Lock("spin", MUTEX)),
    ("spin", "rwlock", Role::Lock("spin", RWLOCK)),
    ("async_lock", "mutex", Role::Lock("async_lock", MUTEX)),
    ("async_lock", "rwlock", Role::Lock("async_lock", RWLOCK)),
    ("crossbeam_channel flume async_channel", "", Role::Waits(HangState::Channel)),
    ("rayon_core", "sleep", Role::Waits(HangState::Idle)),
    ("rayon_core", "latch", Role::Waits(HangState::Join)),
    ("futures_executor async_io pollster", "", Role::Waits(HangState::Idle)),
    ("tracing", "instrument", Role::Plumbing),
    ("std core alloc lock_api parking_lot parking_lot_core futures_util", "", Role::Plumbing),
    ("?", "pthread_mutex_lock ___pthread_mutex_lock __psynch_mutexwait", Role::Lock("std", MUTEX)),
    ("?", "pthread_rwlock_rdlock pthread_rwlock_wrlock", Role::Lock("std", RWLOCK)),
    ("?", "recv blocking_recv blocking_send", Role::Waits(HangState::Channel)),
    ("?", "block_on park_internal park_condvar wait_until_cold", Role::Waits(HangState::Idle)),
    ("?", "epoll_wait kevent __libc_read __libc_recv __libc_accept accept4", Role::Waits(HangState::Io)),
    ("?", "park futex_wait pthread_cond_wait", Role::Waits(HangState::Parked)),
    ("?", "mutex rwlock remutex futex lock lib set iter function", Role::Plumbing),
    ("?", "_pthread_mutex_firstfit_lock_wait _pthread_mutex_firstfit_lock_slow", Role::Plumbing),
];

/// Parts of the names of functions that run only when a lock must be waited for.
const SLOW_PATHS: [&str; 7] = [
    "_contended",
    "_slow",
    "wait_for_readers",
    "lock_wait",
    "mutexwait",
    "futex_wait",
    "psynch_rw",
];

impl Blocking {
    /// Reads the frames below the workspace's code, innermost first.
    pub(super) fn of(frames: &[Frame]) -> Blocking {
        let mut blocking = Blocking {
            state: HangState::Running,
            library: None,
            family: None,
            mode: None,
            is_slow_path: false,
            is_timed: false,
            inside: None,
            called: frames.last().map_or("", |f| f.symbol.name()).to_owned(),
        };
        let mut is_acquiring = false;
        for frame in frames {
            let (name, words) = (frame.symbol.name(), frame.words());
            let role = role(frame, &words);
            if !blocking.pass(role, frame) {
                break;
            }
            blocking.is_slow_path |= words.contains(&"batch_semaphore")
                || role == Role::Waits(HangState::Parked)
                || SLOW_PATHS.iter().any(|part| name.contains(part));
            blocking.is_timed |= words.contains(&"timeout") || is_timed(name);
            is_acquiring |= ["lock", "read", "write"].contains(&name);
            if blocking.state == HangState::Lock {
                blocking.mode = mode(name).or(blocking.mode);
            }
        }

        let is_passing = !blocking.is_slow_path && !is_acquiring;
        if blocking.state == HangState::Lock && is_passing {
            blocking.state = HangState::Running;
        }
        let is_nameless = frames.iter().any(|frame| frame.symbol.is_missing());
        if blocking.state == HangState::Running && is_nameless {
            blocking.state = HangState::Unknown;
        }
        blocking
    }

    /// Takes in the next outer frame. Returns `false` if the frames further out cannot matter.
    fn pass(&mut self, role: Role, frame: &Frame) -> bool {
        use HangState::{Channel, Idle, Io, Join, Lock, Parked, Running, Signal};
        match (self.state, role) {
            (_, Role::Plumbing) => {}
            (_, Role::Host) => return false,
            (Running | Parked | Idle | Lock, Role::Lock(library, family)) => {
                self.state = Lock;
                self.library = Some(library);
                self.family = family.or_else(|| family_by_name(frame));
            }
            // A bounded channel of tokio waits for a permit.
            (Lock, Role::Waits(Channel)) if self.family.is_none() => self.state = Channel,
            (Lock, Role::Waits(Join | Idle)) if frame.location.is_none() => return false,
            (Lock, _) => {
                self.inside = Some(frame.shown());
                return false;
            }
            (_, Role::Lock(..) | Role::Other) => {}
            // A runtime and a scope are on the stack of code that runs, too.
            (Running, Role::Waits(Idle)) => {}
            (Running, Role::Waits(Join)) if frame.symbol.name() == "scope" => {}
            (Running | Parked, Role::Waits(state)) => self.state = state,
            (Signal | Io, Role::Waits(state)) if state != Parked && state != Join => {
                self.state = state;
            }
            (Idle, Role::Waits(Channel)) => self.state = Channel,
            (_, Role::Waits(_)) => {}
        }
        true
    }

    /// Returns `true` if an acquisition has the library, kind and mode that the frames show.
    pub(super) fn fits(&self, acquisition: &Acquisition) -> bool {
        let krate = acquisition.lock_type.split("::").next().unwrap_or_default();
        // The analysis counts an acquisition under a time limit as one that never waits.
        let is_limited = self.is_timed && !acquisition.operation.starts_with("try_");
        let can_wait =
            acquisition.wait != Wait::Never || is_limited || is_timed(&acquisition.operation);
        if !can_wait || acquisition.family == LockFamily::Cell {
            return false;
        }
        if let Some(inside) = &self.inside {
            // The lock of some libraries is built on that of another.
            return krate != "std" && inside.split("::").next() == Some(krate);
        }

        let is_same_library = match (self.library, krate) {
            (Some("parking_lot" | "spin"), "lock_api") => true,
            (library, _) => library == Some(krate),
        };
        let has_modes = matches!(acquisition.family, LockFamily::RwLock | LockFamily::Map);
        let is_same_mode = self.mode.is_none_or(|mode| mode == acquisition.mode);
        is_same_library
            && self
                .family
                .is_none_or(|family| family == acquisition.family)
            && (is_same_mode || !has_modes || acquisition.upgradable)
    }
}

fn role(frame: &Frame, words: &[&str]) -> Role {
    let krate = frame.krate().unwrap_or_else(|| "?".to_owned());
    let row = ROLES.iter().find(|(crates, wanted, _)| {
        crates.split(' ').any(|known| known == krate)
            && (wanted.is_empty() || wanted.split(' ').any(|word| words.contains(&word)))
    });
    let name = frame.symbol.name();
    match row.map_or(Role::Other, |(_, _, role)| *role) {
        _ if frame.is_library_macro() => Role::Plumbing,
        Role::Lock(..) if name.contains("unlock") || name.contains("release") => Role::Host,
        Role::Lock(..) if name == "drop" => Role::Host,
        role => role,
    }
}

/// Returns `true` if the frame is one of the libraries' ways to wait.
pub(super) fn is_known(frame: &Frame) -> bool {
    role(frame, &frame.words()) != Role::Other
}

fn family_by_name(frame: &Frame) -> Option<LockFamily> {
    match frame.symbol.name() {
        "blocking_lock" => MUTEX,
        "blocking_read" | "blocking_write" => RWLOCK,
        _ => None,
    }
}

fn is_timed(name: &str) -> bool {
    name.starts_with("try_") && (name.ends_with("_for") || name.ends_with("_until"))
}

fn mode(name: &str) -> Option<Mode> {
    let has = |word: &str| name.split('_').any(|part| part == word);
    if has("write") || has("exclusive") || has("upgrade") || has("readers") {
        Some(Mode::Exclusive)
    } else {
        (has("read") || has("shared")).then_some(Mode::Shared)
    }
}

impl Frame {
    /// Returns the crate of the function, from its name or from the path of a library's file.
    pub(super) fn krate(&self) -> Option<String> {
        match self.symbol.krate() {
            Some(krate) => Some(krate.to_owned()),
            None => Some(self.in_library()?.0.replace('-', "_")),
        }
    }

    /// Returns the package and the path within it, for a file of the toolchain or a dependency.
    pub(super) fn in_library(&self) -> Option<(&str, &str)> {
        let file = &self.location.as_ref()?.file;
        let (package, path) = file.rsplit_once("/src/")?;
        let (parent, folder) = package.rsplit_once('/')?;
        if parent.ends_with("library") && ["std", "core", "alloc"].contains(&folder) {
            return Some((folder, path));
        }
        let mut dashes = folder.match_indices('-').map(|(at, _)| at);
        let version = dashes.find(|at| {
            let numbers = folder[at + 1..].split(['.', '-', '+']).take(3);
            numbers.filter(|part| part.parse::<u32>().is_ok()).count() == 3
        });
        match version {
            Some(at) => Some((&folder[..at], path)),
            None => parent.ends_with("vendor").then_some((folder, path)),
        }
    }

    /// Returns `true` for a closure that a library's macro, such as `select!`, adds to its caller.
    pub(super) fn is_library_macro(&self) -> bool {
        self.symbol.is_closure
            && self
                .in_library()
                .is_some_and(|(_, path)| path.starts_with("macros/"))
    }

    /// Returns the modules and the name of the function. A file stands in for missing modules.
    fn words(&self) -> Vec<&str> {
        let mut words: Vec<&str> = self.symbol.segments.iter().map(String::as_str).collect();
        if let (None, Some(location)) = (self.symbol.krate(), &self.location) {
            let name = location.file.rsplit('/').next().unwrap_or_default();
            let path = self.in_library().map_or(name, |(_, path)| path);
            words.extend(path.trim_end_matches(".rs").split('/'));
        }
        words
    }

    /// Returns the function's path, as far as it is known.
    pub(super) fn shown(&self) -> String {
        let name = match self.symbol.segments.join("::") {
            name if !name.is_empty() => name,
            _ if self.symbol.is_closure => "{closure}".to_owned(),
            _ => "??".to_owned(),
        };
        match (self.symbol.krate(), self.krate()) {
            (None, Some(krate)) => format!("{krate}::{name}"),
            _ => name,
        }
    }
}
