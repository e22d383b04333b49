//! Threads and tasks, with their guards and waits.

use std::cell::RefCell;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::hash::{BuildHasherDefault, Hash, Hasher};
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::Waker;

use crate::clock::Clock;
use crate::diagnostics::Diagnostics;
use crate::history::History;
use crate::hooks::{ChannelInfo, Probe};
use crate::settings::SETTINGS;
use crate::site::{Line, Site};
use crate::system::IS_FORKED;
use crate::waits::internal::{Ending, Mode, Signal};
use crate::{callers, harness, locked, registry, watch};

/// The most waits that are kept for one actor.
const N_WAITS_MAX: usize = 16;

/// A thread or task.
pub(crate) struct Actor {
    pub(crate) id: u32,
    /// The name of the root thread from which the actor descends. In a test, that is the test's name.
    pub(crate) test: &'static str,
    pub(crate) role: Role,
    pub(crate) spawned_at: Option<Line>,
    /// The spawner, or 0.
    pub(crate) parent: u32,
    /// The spawner's epoch at the spawn.
    pub(crate) parent_epoch: u32,
    /// `true` while the last entry of `held` is only waited for.
    pub(crate) is_acquiring: AtomicBool,
    /// Spares the drop of a joined handle the lock of `state`.
    pub(crate) is_joined: AtomicBool,
    /// `true` if the signal handler of `callers` is to take this actor's stack.
    pub(crate) is_stack_requested: AtomicBool,
    /// The number of sends, each of which may have carried a guard away.
    pub(crate) n_sent: AtomicU32,
    pub(crate) history: History,
    /// Locked briefly by the actor, its handle and the watching thread. Only the record's locks come
    /// after it.
    state: Mutex<State>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    /// The main thread, a test's thread, or one that foreign code has started.
    Root,
    Thread,
    /// A thread of the scope with this address.
    Scoped(usize),
    Task,
    /// A task that only one thread can run.
    LocalTask,
}

#[derive(Clone, Default)]
pub(crate) struct State {
    pub(crate) held: Vec<Hold>,
    pub(crate) waits: Vec<Wait>,
    pub(crate) status: Status,
    /// The [`Local::thread`] that ran the actor last.
    pub(crate) thread: u32,
    /// The time of the last event.
    pub(crate) active_ms: u64,
    pub(crate) epoch: u32,
    pub(crate) clock: Clock,
    /// The task's waker, while the watching thread may want it polled.
    pub(crate) waker: Option<Waker>,
    pub(crate) probe: Probe,
    pub(crate) handle: HandleState,
    /// Boxed, because few actors have any.
    pub(crate) diagnostics: Option<Box<Diagnostics>>,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Status {
    /// Running, or blocked in a way that is not recorded.
    #[default]
    Running,
    /// Blocked in its last wait.
    Blocked,
    Suspended,
    Ended(Ending),
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum HandleState {
    #[default]
    Unread,
    Read,
    Dropped,
}

/// A guard.
#[derive(Clone, Copy)]
pub(crate) struct Hold {
    pub(crate) lock: u32,
    /// The lock's address, by which a condition variable finds the guard.
    pub(crate) address: usize,
    pub(crate) site: &'static Site,
    pub(crate) since_ms: u64,
    /// The holder's epoch and count of sends at the acquisition. A later spawn or send may have moved
    /// the guard.
    pub(crate) epoch: u32,
    pub(crate) n_sent: u32,
    /// The number of guards, which only for permits is above 1. A server hands thousands of them to
    /// its tasks, and an entry for each would crowd the locks out of its nestings.
    pub(crate) count: usize,
}

#[derive(Clone, Copy)]
pub(crate) struct Wait {
    pub(crate) target: Target,
    pub(crate) at: Line,
    pub(crate) since_ms: u64,
    /// The data pointer of the waker that the wait has stored, or 0 if it blocks.
    pub(crate) waker: usize,
    /// `true` if the running poll has not come to this wait yet.
    pub(crate) is_stale: bool,
}

/// The thing that is waited for.
#[derive(Clone, Copy)]
pub(crate) enum Target {
    Lock(u32, &'static Site),
    Join(u32),
    /// The end of all threads of the scope with this address.
    Scope(usize),
    Signal(ChannelInfo, Signal),
    /// Something with this name, whose other side is not followed.
    Outside(&'static str),
}

/// The data of one thread.
pub(crate) struct Local {
    /// The running task, or else the thread itself.
    pub(crate) actor: Arc<Actor>,
    /// The thread's number. Each `block_on` has a new one, because its runtime may afterwards move.
    pub(crate) thread: u32,
    pub(crate) sites: HashMap<u64, &'static Site, BuildHasherDefault<FastHasher>>,
    /// The hashes of facts that need not be written again.
    pub(crate) known: HashSet<u64, BuildHasherDefault<FastHasher>>,
}

/// A fast hasher of numbers and addresses.
#[derive(Default)]
pub(crate) struct FastHasher(u64);

thread_local!(static LOCAL: RefCell<Option<Local>> = const { RefCell::new(None) });

/// Runs `action` with the thread's data. Returns `None` if nothing is recorded, if the thread is
/// exiting, or if the runtime itself is the caller, as through an allocator that locks.
#[inline]
pub(crate) fn with_local<R>(action: impl FnOnce(&mut Local) -> R) -> Option<R> {
    with_local_or(root, action)
}

/// Like [`with_local`]. On the thread's first call, `actor` gives its actor.
#[inline]
pub(crate) fn with_local_or<R>(
    actor: impl FnOnce() -> Option<Arc<Actor>>,
    action: impl FnOnce(&mut Local) -> R,
) -> Option<R> {
    if IS_FORKED.load(Relaxed) {
        return None;
    }
    LOCAL
        .try_with(|cell| {
            let mut local = cell.try_borrow_mut().ok()?;
            if local.is_none() {
                *local = Some(Local::new(actor()?));
            }
            local.as_mut().map(action)
        })
        .ok()?
}

/// Runs `action` without recording the locks that it takes.
pub(crate) fn unrecorded(action: impl Fn()) {
    let result = LOCAL.try_with(|cell| {
        let _borrowed = cell.try_borrow_mut();
        action();
    });
    // An exiting thread has lost its data, and records nothing anyway.
    if result.is_err() {
        action();
    }
}

/// Returns the running actor without creating one, or `None` inside the runtime.
pub(crate) fn current() -> Option<Arc<Actor>> {
    LOCAL
        .try_with(|cell| match &*cell.try_borrow().ok()? {
            Some(local) => Some(Arc::clone(&local.actor)),
            None => harness::current_test(),
        })
        .ok()?
}

/// Returns `true` if this thread has had no event.
pub(crate) fn is_unknown_thread() -> bool {
    !IS_FORKED.load(Relaxed)
        && LOCAL.try_with(|cell| cell.try_borrow().is_ok_and(|local| local.is_none())) == Ok(true)
}

/// Returns an actor for a thread that the runtime has not spawned.
pub(crate) fn root() -> Option<Arc<Actor>> {
    static NAMES: Mutex<BTreeSet<&'static str>> = Mutex::new(BTreeSet::new());
    SETTINGS.folder.as_ref()?;
    if let Some(test) = harness::current_test() {
        return Some(test);
    }
    let name = std::thread::current()
        .name()
        .unwrap_or("unnamed")
        .replace('\t', " ");
    let mut names = locked(&NAMES);
    let test = names.get(&*name).copied().unwrap_or_else(|| name.leak());
    names.insert(test);
    Some(registry::register(Actor::new(test, Role::Root)))
}

pub(crate) fn next_id() -> u32 {
    static NEXT: AtomicU32 = AtomicU32::new(1);
    NEXT.fetch_add(1, Relaxed)
}

pub(crate) fn hash(value: impl Hash) -> u64 {
    let mut hasher = FastHasher::default();
    value.hash(&mut hasher);
    hasher.finish()
}

impl Local {
    /// Gives the thread another number, and returns the old one.
    pub(crate) fn renumber(&mut self, thread: u32) -> u32 {
        self.actor.act().thread = thread;
        std::mem::replace(&mut self.thread, thread)
    }

    fn new(actor: Arc<Actor>) -> Local {
        actor.act().thread = actor.id;
        harness::remember_output(&actor);
        callers::register_thread();
        Local {
            thread: actor.id,
            actor,
            sites: HashMap::default(),
            known: HashSet::default(),
        }
    }
}

impl Actor {
    pub(crate) fn new(test: &'static str, role: Role) -> Actor {
        Actor {
            id: next_id(),
            test,
            role,
            spawned_at: None,
            parent: 0,
            parent_epoch: 0,
            is_acquiring: AtomicBool::new(false),
            is_joined: AtomicBool::new(false),
            is_stack_requested: AtomicBool::new(false),
            n_sent: AtomicU32::new(0),
            history: History::default(),
            state: Mutex::new(State {
                active_ms: watch::now_ms(),
                ..State::default()
            }),
        }
    }

    /// Returns `true` for the thread of a test.
    pub(crate) fn is_test(&self) -> bool {
        self.role == Role::Root && SETTINGS.is_test && self.test != "main"
    }

    /// Returns `false` for the threads and tasks that libraries spawn.
    pub(crate) fn is_of_workspace(&self) -> bool {
        self.spawned_at.is_some() || self.role == Role::Root
    }

    /// Returns the state of an actor that is not shared yet.
    pub(crate) fn state_mut(&mut self) -> &mut State {
        self.state
            .get_mut()
            .unwrap_or_else(std::sync::PoisonError::into_inner)
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        locked(&self.state)
    }

    /// Returns the state, for an event of the actor itself.
    pub(crate) fn act(&self) -> MutexGuard<'_, State> {
        let mut state = self.state();
        state.active_ms = watch::now_ms();
        state
    }
}

impl Role {
    pub(crate) fn noun(self) -> &'static str {
        match self {
            Role::Root | Role::Thread | Role::Scoped(_) => "thread",
            Role::Task | Role::LocalTask => "task",
        }
    }
}

impl State {
    pub(crate) fn diagnostics(&mut self) -> &mut Diagnostics {
        self.diagnostics.get_or_insert_default()
    }

    /// Adds a wait. One that an earlier poll has added keeps its start.
    pub(crate) fn begin_wait(&mut self, target: Target, at: Line, waker: usize) {
        let earlier = self.end_wait(target, at);
        if self.waits.len() == N_WAITS_MAX {
            self.waits.remove(0);
        }
        let since_ms = earlier.map_or_else(watch::now_ms, |wait| wait.since_ms);
        self.waits.push(Wait {
            target,
            at,
            since_ms,
            waker,
            is_stale: false,
        });
    }

    pub(crate) fn end_wait(&mut self, target: Target, at: Line) -> Option<Wait> {
        let idx = self
            .waits
            .iter()
            .position(|wait| std::ptr::eq(wait.at, at) && wait.target.id() == target.id())?;
        Some(self.waits.remove(idx))
    }
}

impl Hold {
    pub(crate) fn mode(&self) -> Mode {
        self.site.call.mode
    }
}

impl Target {
    /// Returns the number of the lock or actor.
    pub(crate) fn id(self) -> Option<u32> {
        match self {
            Target::Lock(id, _) | Target::Join(id) => Some(id),
            Target::Scope(_) | Target::Signal(..) | Target::Outside(_) => None,
        }
    }
}

impl Hasher for FastHasher {
    fn write(&mut self, bytes: &[u8]) {
        for byte in bytes {
            self.write_u64(u64::from(*byte));
        }
    }

    fn write_u32(&mut self, number: u32) {
        self.write_u64(u64::from(number));
    }

    fn write_usize(&mut self, number: usize) {
        self.write_u64(number as u64);
    }

    fn write_u64(&mut self, number: u64) {
        // The factor is 2^64 divided by the golden ratio: Knuth, TAOCP volume 3, section 6.4.
        let product = u128::from(!self.0 ^ number) * 0x9e37_79b9_7f4a_7c15;
        self.0 = product as u64 ^ (product >> 64) as u64;
    }

    fn finish(&self) -> u64 {
        self.0
    }
}
