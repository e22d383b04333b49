//! Threads: which bodies can run at the same time, and who has a lock to himself.

mod branches;
mod clones;
mod declared;
mod dominators;
mod making;
mod parts;
mod phases;
pub(crate) mod processes;
mod roots;

use std::sync::{Arc, OnceLock};

use rustc_hash::FxHashSet;

use crate::alone::Alone;
use crate::conditions::Condition;
use crate::ir::Name;
use crate::locks::{BodyId, LockClass, LockRef, Root};
use crate::memo::Memo;
use crate::workspace::Workspace;
pub(crate) use declared::Declared;
use making::Making;
use phases::Phases;
use roots::{Roots, ThreadRoot};

/// What is known of the threads of a workspace.
#[derive(Debug, Default)]
pub(crate) struct Threads {
    declared: Arc<Declared>,
    /// Found when somebody asks, as are the phases.
    roots: OnceLock<Roots>,
    phases: OnceLock<Phases>,
    making: OnceLock<Making>,
    /// Paths of types that can be cloned.
    clones: FxHashSet<Name>,
    alone: Alone,
    dominators: Memo<BodyId, Arc<[BodyId]>>,
}

/// Whether two bodies can run at the same time, on the same object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Beside {
    /// They cannot.
    Never,
    /// Nothing is known against it.
    Perhaps,
    /// They can.
    Surely,
}

/// An exclusive receiver through which a body reaches a lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Exclusive {
    /// The receiver's type.
    pub of: Name,
    /// Whether the lock is a part of the receiver, not something that it points to: nobody else reaches it meanwhile.
    pub is_part: bool,
}

impl Threads {
    pub(crate) fn of(index: &crate::index::Index, bodies: &[crate::built::BuiltBody]) -> Threads {
        Threads {
            declared: Arc::new(Declared::of(index, bodies)),
            clones: clones::clonable(index),
            ..Threads::default()
        }
    }

    pub(crate) fn declared(&self) -> &Arc<Declared> {
        &self.declared
    }

    pub(crate) fn alone(&self) -> &Alone {
        &self.alone
    }

    /// Whether any field of that name points to what others may point to as well.
    pub(crate) fn may_point(&self, field: Name) -> bool {
        self.declared.may_point(field)
    }
}

impl Workspace {
    /// Whether two bodies can run at the same time, each on a thread or task of its own. A body may run beside itself.
    #[must_use]
    pub fn runs_beside(&self, first: BodyId, second: BodyId) -> Beside {
        if !self.asks_for(Condition::Threads) {
            return Beside::Surely;
        }
        let at = (self.position(first), self.position(second));
        match self.roots().beside(at.0, at.1) {
            Beside::Surely if self.are_phases(at.0, at.1) => Beside::Perhaps,
            Beside::Surely
                if self.is_over_before(first, second) || self.is_over_before(second, first) =>
            {
                Beside::Perhaps
            }
            beside => beside,
        }
    }

    /// Whether a body runs before the one thread is started that another one runs in: they meet only if somebody starts a
    /// second one.
    fn is_over_before(&self, body: BodyId, other: BodyId) -> bool {
        let thread = self
            .started_in(other)
            .filter(|thread| !self.is_repeated(*thread));
        thread.is_some_and(|thread| self.is_before(body, thread))
    }

    /// Whether two bodies run by turns, in branches of one `join!` or the like: a variable around it is one for both.
    #[must_use]
    pub fn are_joined(&self, first: BodyId, second: BodyId) -> bool {
        self.roots()
            .are_joined(self.position(first), self.position(second))
    }

    /// The body with which the task or thread starts that a body runs in, if it only runs in one.
    #[must_use]
    pub fn started_in(&self, body: BodyId) -> Option<BodyId> {
        match self.roots().of_body(self.position(body)) {
            [ThreadRoot::Spawned(body)] => Some(*body),
            _ => None,
        }
    }

    /// Whether code outside of the workspace is given a body, or what runs it: it may run on any thread.
    #[must_use]
    pub fn is_given_away(&self, body: BodyId) -> bool {
        self.roots().is_handed(self.position(body))
    }

    /// Whether a body only runs on a thread of its own or of a pool for blocking work, on which no task waits to go on.
    #[must_use]
    pub fn is_on_own_thread(&self, body: BodyId) -> bool {
        self.started_in(body)
            .is_some_and(|start| self.roots().is_thread(start))
    }

    /// Whether a body runs once in the life of a process, on the thread that starts it: what it makes is as old.
    pub(crate) fn starts_with_process(&self, body: BodyId) -> bool {
        let roots = self.roots();
        matches!(roots.of_body(self.position(body)), [ThreadRoot::Main(_)])
            && !roots.is_repeated(body)
    }

    /// Whether a body runs in a loop, or is run by what does.
    pub(crate) fn is_repeated(&self, body: BodyId) -> bool {
        self.roots().is_repeated(body)
    }

    /// Whether each thread that runs a body is given the lock that it uses there, rather than makes it.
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

    /// Whether a lock is reached through a parameter or a capture of a body, or a static.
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

    /// Whether a closure or block is another body, or stands in it.
    fn is_within(&self, inner: BodyId, outer: BodyId) -> bool {
        let mut at = Some(inner);
        while let Some(body) = at {
            if body == outer {
                return true;
            }
            at = self.body(body).parent;
        }
        false
    }

    /// The exclusive receiver (`&mut self`) through which a body reaches a lock, if it does.
    #[must_use]
    pub fn exclusive(&self, body: BodyId, lock: &LockRef) -> Option<Exclusive> {
        if !self.asks_for(Condition::Exclusive) {
            return None;
        }
        self.threads.declared.exclusive(body, lock)
    }

    /// Whether whoever has borrowed a value of a type exclusively may have one of another type with it, as a part.
    #[must_use]
    pub fn can_own(&self, outer: Name, inner: Name) -> bool {
        self.threads.declared.can_own(outer, inner)
    }

    /// Whether the lock is behind a pointer in the field that is its class: others may hold a clone of that.
    #[must_use]
    pub fn is_pointed_to(&self, class: &LockClass) -> bool {
        self.threads.declared.is_pointed_to(class)
    }

    /// Whether locks of that type can only be read: who writes has another handle.
    #[must_use]
    pub fn is_reader(&self, lock_type: &str) -> bool {
        self.threads.declared.is_reader(lock_type)
    }

    /// Whether a body is started as a task or thread.
    pub(crate) fn is_spawned(&self, body: BodyId) -> bool {
        self.roots()
            .of_body(self.position(body))
            .contains(&ThreadRoot::Spawned(body))
    }

    /// Whether a `main`, or a task or thread that somebody starts, is seen to come to a body.
    #[must_use]
    pub fn is_seen_to_run(&self, body: BodyId) -> bool {
        let roots = self.roots().of_body(self.position(body));
        roots
            .iter()
            .any(|root| matches!(root, ThreadRoot::Main(_) | ThreadRoot::Spawned(_)))
    }

    /// Whether anybody in the workspace calls a body, but for tests.
    #[must_use]
    pub fn is_called(&self, body: BodyId) -> bool {
        self.callers_of(body).next().is_some()
    }

    /// Who calls a body on his own thread, outside tests.
    pub(crate) fn callers_of(&self, body: BodyId) -> impl Iterator<Item = BodyId> {
        self.roots()
            .callers(self.position(body))
            .iter()
            .map(|caller| self.bodies[*caller as usize].id)
    }

    fn roots(&self) -> &Roots {
        self.threads.roots.get_or_init(|| Roots::of(self))
    }

    /// Where a body stands among the bodies.
    fn position(&self, id: BodyId) -> usize {
        self.starts
            .get(&id.function)
            .map_or(usize::MAX, |start| start + id.part as usize)
    }
}
