//! Determines which bodies can run concurrently, and which have exclusive access to a lock.
//!
//! `&mut self` and `Pin<&mut Self>` give exclusive access to the locks that the receiver holds by
//! value, including in its parts (`threads/parts.rs`). Locks behind an `Arc` or a reference remain
//! shared. A closure passed to external code may run on another thread only if it borrows nothing.
//!
//! Information from declarations is computed up front. Thread entry points, concurrency and
//! exclusive ownership are computed lazily, only for findings.

mod branches;
mod clones;
mod construction;
mod declared;
mod dominators;
mod evidence;
mod lifetimes;
mod one_run;
mod own_objects;
mod own_receivers;
mod parts;
mod phases;
mod possible_joins;
pub(crate) mod processes;
mod roots;

use std::sync::{Arc, OnceLock};

use rustc_hash::FxHashSet;

use crate::analysis::call_graph::Follow;
use crate::analysis::exclusive_access::ExclusiveAccess;
use crate::analysis::workspace::Workspace;
use crate::base::locks::{BodyId, LockClass, LockRef, Root};
use crate::base::memo::Memo;
use crate::body::facts::PointKind;
use crate::project::conditions::Condition;
use crate::syntax::ir::Name;
use construction::ConstructionIndex;
pub(crate) use declared::Declared;
use evidence::Side;
pub use evidence::are_seen_together;
use lifetimes::{Join, Surroundings};
pub use one_run::share_one_run;
use own_objects::OwnObject;
pub use own_receivers::have_own_receivers;
use roots::{Roots, ThreadRoot};

/// The results of the thread analysis of a workspace.
#[derive(Debug, Default)]
pub(crate) struct Threads {
    declared: Arc<Declared>,
    /// The thread roots, computed on first use, as is `making`.
    roots: OnceLock<Roots>,
    /// `true` for a body that always finishes before a signal is sent.
    phases: Memo<(BodyId, u32), bool>,
    /// The library type of the first signal that a body itself sends or checks.
    signals: Memo<BodyId, Option<&'static str>>,
    making: OnceLock<ConstructionIndex>,
    /// Paths of types that can be cloned.
    clones: FxHashSet<Name>,
    alone: ExclusiveAccess,
    dominators: Memo<BodyId, Arc<[BodyId]>>,
    /// The join of each spawned thread, by the spawn's body and point.
    joins: Memo<(BodyId, usize), Option<Join>>,
    /// The code around each point that starts a thread.
    surroundings: Memo<(BodyId, usize), Arc<Surroundings>>,
    /// The new objects in which a thread's start finds a lock.
    own_objects: Memo<(BodyId, LockClass), Option<Arc<[OwnObject]>>>,
    sides: Memo<(BodyId, LockClass), Arc<Side>>,
}

/// The answer to whether two bodies can run concurrently on the same object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Overlap {
    /// The bodies cannot run concurrently.
    Never,
    /// Nothing rules out that the bodies run concurrently.
    Perhaps,
    /// The bodies can run concurrently.
    Surely,
}

/// A `&mut self` receiver through which a body reaches a lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Exclusive {
    /// The receiver's type.
    pub of: Name,
    /// `true` if the lock is stored inline in the receiver and not behind a pointer, so that no
    /// other code can reach it during the borrow.
    pub is_part: bool,
}

impl Threads {
    pub(crate) fn of(
        index: &crate::types::index::Index,
        bodies: &[crate::body::built::BuiltBody],
    ) -> Threads {
        Threads {
            declared: Arc::new(Declared::of(index, bodies)),
            clones: clones::clonable(index),
            ..Threads::default()
        }
    }

    pub(crate) fn declared(&self) -> &Arc<Declared> {
        &self.declared
    }

    pub(crate) fn alone(&self) -> &ExclusiveAccess {
        &self.alone
    }

    /// Returns `true` if any field with this name is a pointer whose target may be shared.
    pub(crate) fn may_point(&self, field: Name) -> bool {
        self.declared.may_point(field)
    }
}

/// Ranks a body by how likely it runs at a given moment. The handler of a request, in a task that is
/// spawned again and again, ranks highest; code that runs once at start-up ranks lowest.
#[must_use]
pub fn activity(workspace: &Workspace, body: BodyId) -> u8 {
    let rank = |root: &ThreadRoot| match root {
        ThreadRoot::Spawned(start) if workspace.is_repeated(*start) => 3,
        ThreadRoot::Spawned(_) if workspace.is_repeated(body) => 2,
        ThreadRoot::Function(_) | ThreadRoot::Receiver(_) => 1,
        _ => u8::from(workspace.is_repeated(body)),
    };
    let roots = workspace.roots().of_body(workspace.position(body));
    roots.iter().map(rank).max().unwrap_or_default()
}

impl Workspace {
    /// Determines whether two bodies can run concurrently, each on its own thread or task. A body
    /// may run concurrently with itself.
    #[must_use]
    pub fn runs_concurrently(&self, first: BodyId, second: BodyId) -> Overlap {
        if !self.is_enabled(Condition::Threads) {
            return Overlap::Surely;
        }
        let at = (self.position(first), self.position(second));
        match self.roots().concurrent(at.0, at.1) {
            Overlap::Surely if self.are_phases(at.0, at.1) => Overlap::Perhaps,
            Overlap::Surely
                if self.finishes_before_spawn(first, second)
                    || self.finishes_before_spawn(second, first) =>
            {
                Overlap::Perhaps
            }
            concurrent => concurrent,
        }
    }

    /// Returns `true` if `other` runs on a single spawned thread, and `body` only runs before that
    /// thread is spawned. The two can then only overlap if the spawning code runs again.
    fn finishes_before_spawn(&self, body: BodyId, other: BodyId) -> bool {
        let thread = self
            .started_in(other)
            .filter(|thread| !self.is_repeated(*thread));
        thread.is_some_and(|thread| self.is_before(body, thread))
    }

    /// Returns `true` if two bodies are interleaved as branches of one `join!` or similar, so that
    /// they share the enclosing variables.
    #[must_use]
    pub fn are_joined(&self, first: BodyId, second: BodyId) -> bool {
        self.roots()
            .are_joined(self.position(first), self.position(second))
    }

    /// Returns the entry body of the spawned task or thread that runs `body`, if there is exactly
    /// one.
    #[must_use]
    pub fn started_in(&self, body: BodyId) -> Option<BodyId> {
        match self.roots().of_body(self.position(body)) {
            [ThreadRoot::Spawned(body)] => Some(*body),
            _ => None,
        }
    }

    /// Returns `true` if external code may run `body` on any thread, because `body` or one of its
    /// callers is passed to that code.
    #[must_use]
    pub fn is_passed_to_external_code(&self, body: BodyId) -> bool {
        self.roots().is_handed(self.position(body))
    }

    /// Returns `true` if `body` only runs on a dedicated thread or a blocking pool, where blocking
    /// delays no async task.
    #[must_use]
    pub fn is_on_own_thread(&self, body: BodyId) -> bool {
        let starts_thread =
            |path: Name| path.starts_with("std::thread") || path.ends_with("spawn_blocking");
        self.started_in(body).is_some_and(|start| {
let mut sites = self.calls().sites(start, Follow::Spawns);
sites.all(|site| matches!(&site.point.kind, PointKind::Spawn(spawn) if starts_thread(spawn.function)))
})
    }

    /// Returns `true` if `body` runs once per process, on the main thread, so that the objects it
    /// creates live as long as the process.
    pub(crate) fn starts_with_process(&self, body: BodyId) -> bool {
        let roots = self.roots();
        matches!(roots.of_body(self.position(body)), [ThreadRoot::Main(_)])
            && !roots.is_repeated(body)
    }

    /// Returns `true` if `body` runs in a loop, directly or through its callers.
    pub(crate) fn is_repeated(&self, body: BodyId) -> bool {
        self.roots().is_repeated(body)
    }

    /// Returns `true` if every thread that runs `body` receives `lock` from outside instead of
    /// creating it.
    #[must_use]
    pub fn is_given(&self, body: BodyId, lock: &LockRef) -> bool {
        let roots = self.roots().of_body(self.position(body));
        !roots.is_empty()
            && roots.iter().all(|root| match root {
                ThreadRoot::Spawned(start) | ThreadRoot::Function(start) => {
                    self.gives(*start, body, lock)
                }
                ThreadRoot::Receiver(_) => self.is_outside(body, lock),
                ThreadRoot::Main(_) | ThreadRoot::First(_) | ThreadRoot::Test(_) => false,
            })
    }

    fn gives(&self, start: BodyId, body: BodyId, lock: &LockRef) -> bool {
        let is_it = |other: &LockRef| other.class == lock.class && self.is_outside(start, other);
        if start == body {
            return is_it(lock);
        }
        self.summaries
            .effects_of(start)
            .iter()
            .any(|effect| is_it(&effect.acquisition.lock))
    }

    /// Returns `true` if `lock` is reached through a parameter or capture of `body`, or through a
    /// static.
    fn is_outside(&self, body: BodyId, lock: &LockRef) -> bool {
        match lock.path.as_ref().map(|path| &path.root) {
            Some(Root::Static(_)) => true,
            Some(Root::Param { body: declares, .. }) => {
                *declares == body || !self.is_within(*declares, body)
            }
            Some(Root::Local { body: declares, .. }) => !self.is_within(*declares, body),
            None => false,
        }
    }

    /// Returns `true` if `inner` is `outer`, or is a closure or async block nested in it.
    fn is_within(&self, inner: BodyId, outer: BodyId) -> bool {
        std::iter::successors(Some(inner), |body| self.body(*body).parent).any(|body| body == outer)
    }

    /// Returns the exclusive receiver (`&mut self`) through which `body` reaches `lock`, if there
    /// is one.
    #[must_use]
    pub fn exclusive(&self, body: BodyId, lock: &LockRef) -> Option<Exclusive> {
        if !self.is_enabled(Condition::Exclusive) {
            return None;
        }
        self.threads.declared.exclusive(body, lock)
    }

    /// Returns `true` if a value of type `outer` may contain a value of type `inner`, so that an
    /// exclusive borrow of the former covers the latter.
    #[must_use]
    pub fn can_own(&self, outer: Name, inner: Name) -> bool {
        self.threads.declared.can_own(outer, inner)
    }

    /// Returns `true` if the class's field holds the lock behind a pointer, which other owners may
    /// have cloned.
    #[must_use]
    pub fn is_pointed_to(&self, class: &LockClass) -> bool {
        self.threads.declared.is_pointed_to(class)
    }

    /// Returns `true` if `lock_type` is a read-only handle: it has no write operation, because
    /// writers use a different type.
    #[must_use]
    pub fn is_reader(&self, lock_type: &str) -> bool {
        self.threads.declared.is_reader(lock_type)
    }

    /// Returns `true` if a `main` function or a spawned task or thread is known to reach `body`.
    #[must_use]
    pub fn is_seen_to_run(&self, body: BodyId) -> bool {
        let roots = self.roots().of_body(self.position(body));
        roots
            .iter()
            .any(|root| matches!(root, ThreadRoot::Main(_) | ThreadRoot::Spawned(_)))
    }

    fn roots(&self) -> &Roots {
        self.threads.roots.get_or_init(|| Roots::of(self))
    }

    /// Returns the index of a body in the list of all bodies.
    fn position(&self, id: BodyId) -> usize {
        self.summaries.positions.get(id).unwrap_or(usize::MAX)
    }
}
