//! The locks that the code under test holds and waits for, and the cycles among those waits.
//!
//! A blocking lock is the first atomic that its `lock` touches. Any change of that atomic outside an
//! acquisition counts as a release, so an unknown operation can only hide a cycle.

use std::collections::{BTreeMap, BTreeSet};

use super::threads::Wait;
use super::{Execution, Values};
use crate::class::{Awaits, Role};
use crate::shared::{Certainty, EventKind, Seen, Stop};

/// The number of timers, and of steps, for which a likely cycle must last.
const LIKELY_TIMERS: u32 = 1_000;
const LIKELY_STEPS: u64 = 100_000;
/// The number of steps for which other threads may go on beside a certain cycle.
const CERTAIN_STEPS: u64 = 1_000;
/// The number of nested calls through which an acquisition can be aimed at.
const AIMED_CALLS: usize = 8;

/// A thread, or a task of tokio.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Actor {
    Thread(usize),
    Task(usize),
}

#[derive(Clone, Copy, Debug)]
enum Awaited {
    Lock(usize),
    End(Actor),
    /// The threads of the scope whose frame is at this address.
    Scope(usize),
}

/// The wait-for graph.
#[derive(Default)]
pub(super) struct Locks {
    /// The address of each held lock, with its holder.
    held: Vec<(usize, Actor)>,
    /// The threads that were started in a scope, each with the address of its frame.
    scoped: Vec<(usize, Actor)>,
    waits: BTreeMap<Actor, (Awaited, Certainty)>,
    /// The locks that each waiter of a condition variable holds again afterwards.
    resumed: BTreeMap<Actor, Vec<(usize, Actor)>>,
    /// The number of timers that were waited for since the cycle closed.
    n_timers: u32,
}

impl Locks {
    /// Returns the certainty of the most certain cycle through `start`.
    fn cycle_through(&self, start: Actor) -> Certainty {
        [Certainty::Possible, Certainty::Likely, Certainty::Certain]
            .into_iter()
            .take_while(|least| self.waits_for_itself(start, *least))
            .last()
            .unwrap_or_default()
    }

    fn waits_for_itself(&self, start: Actor, least: Certainty) -> bool {
        let (mut open, mut reached) = (vec![start], BTreeSet::new());
        while let Some(actor) = open.pop() {
            let next = match self.waits.get(&actor).filter(|wait| wait.1 >= least) {
                Some((Awaited::End(other), _)) => vec![*other],
                Some((Awaited::Lock(lock), _)) => actors_of(&self.held, *lock),
                Some((Awaited::Scope(scope), _)) => actors_of(&self.scoped, *scope),
                None => continue,
            };
            open.extend(next.into_iter().filter(|actor| reached.insert(*actor)));
        }
        reached.contains(&start)
    }
}

fn actors_of(pairs: &[(usize, Actor)], address: usize) -> Vec<Actor> {
    pairs
        .iter()
        .filter(|(own, _)| *own == address)
        .map(|(_, actor)| *actor)
        .collect()
}

impl Execution {
    /// Notes that a thread has started another. Of nested scopes, the outermost waits for it in any case.
    pub(crate) fn spawned(&mut self, me: usize, child: usize) {
        let scope = self.threads[me]
            .frames
            .iter()
            .find(|frame| frame.role == Role::Scopes);
        if let Some(scope) = scope.filter(|_| self.is_within(me, Role::SpawnsScoped)) {
            self.locks.scoped.push((scope.stack, Actor::Thread(child)));
        }
    }

    pub(super) fn actor(&self, thread: usize) -> Actor {
        match self.top(thread).task {
            0 => Actor::Thread(thread),
            task => Actor::Task(task),
        }
    }

    /// Returns the actor that a blocking call stops. Tasks that share a thread stop together.
    fn blocked_actor(&self, thread: usize) -> Actor {
        match self.top(thread).is_in_worker {
            true => self.actor(thread),
            false => Actor::Thread(thread),
        }
    }

    pub(super) fn holds_lock(&self, me: usize) -> bool {
        let actors = [self.actor(me), self.blocked_actor(me)];
        self.locks
            .held
            .iter()
            .any(|(_, holder)| actors.contains(holder))
    }

    /// Starts an acquisition or a join. A sampler may hold a thread back before its second lock.
    pub(super) fn starts_awaiting(&mut self, me: usize, awaits: Awaits) {
        (self.threads[me].awaited, self.threads[me].nests) = (None, self.holds_lock(me));
        if matches!(awaits, Awaits::Task | Awaits::Attempt) {
            return;
        }
        let mut last = 0;
        let calls = self.threads[me]
            .frames
            .iter()
            .rev()
            .map(|frame| frame.user_call);
        let calls = calls.filter(|call| std::mem::replace(&mut last, *call) != *call);
        let acquisitions = &mut self.shared.acquisitions;
        let n_aimed = calls
            .take(AIMED_CALLS)
            .filter(|call| acquisitions.add(*call))
            .count();
        if self.threads[me].nests {
            self.saw(Seen::NESTING);
            self.sampler.nests(me, self.top(me).site, n_aimed > 0);
        }
    }

    /// Follows an atomic access, which may name an awaited object or release a lock.
    pub(super) fn follow_access(&mut self, me: usize, address: usize, values: Values) {
        match self.top(me).awaits {
            None if values.has_changed() => _ = self.release(self.blocked_actor(me), address),
            Some(Awaits::Attempt) if values.has_changed() => {
                self.threads[me].awaited = Some(address);
                self.acquired_alone(me);
            }
            Some(awaits) if self.threads[me].awaited.is_none() => {
                self.threads[me].awaited = Some(address);
                self.sampler.lets_go(me);
                if awaits == Awaits::StdRead && values.after == 0 {
                    // The lock is free, so its holders forgot their guards of a former one.
                    self.locks.held.retain(|(own, _)| *own != address);
                }
                if let Some(task) = self.tasks.get(&address).filter(|_| awaits == Awaits::Task) {
                    let end = Awaited::End(Actor::Task(*task));
                    self.add_wait(self.actor(me), end, Certainty::Possible);
                }
            }
            _ => {}
        }
    }

    /// Notes that a blocking acquisition returns.
    pub(super) fn acquired(&mut self, me: usize) {
        let hold = self.threads[me]
            .awaited
            .map(|lock| (lock, self.blocked_actor(me)));
        self.locks.held.extend(hold);
    }

    /// Like `acquired`, for an exclusive lock. An earlier holder waits on a condition variable, or
    /// forgot the guard of a former lock at this address.
    pub(super) fn acquired_alone(&mut self, me: usize) {
        let lock = self.threads[me].awaited;
        self.locks.held.retain(|(own, _)| Some(*own) != lock);
        self.acquired(me);
    }

    pub(crate) fn polled_semaphore(&mut self, me: usize, semaphore: usize, is_ready: bool) {
        if self.top(me).awaits != Some(Awaits::AsyncLock) {
            return;
        }
        if is_ready {
            // An acquisition that yields after it got its permits is ready twice.
            let hold = (semaphore, self.actor(me));
            self.locks.held.retain(|own| *own != hold);
            self.locks.held.push(hold);
            self.record(me, EventKind::Acquires, semaphore as u64);
        } else {
            self.add_wait(
                self.actor(me),
                Awaited::Lock(semaphore),
                Certainty::Possible,
            );
            self.record(me, EventKind::Awaits, semaphore as u64);
        }
    }

    pub(crate) fn released_semaphore(&mut self, me: usize, semaphore: usize) {
        if self.release(self.actor(me), semaphore) {
            self.record(me, EventKind::Releases, semaphore as u64);
        }
    }

    /// Removes an actor's hold of a lock, or else every hold of it. Returns `true` if there was one.
    fn release(&mut self, actor: Actor, lock: usize) -> bool {
        let held = &mut self.locks.held;
        if held.iter().all(|(own, _)| *own != lock) {
            return false;
        }
        match held.iter().rposition(|own| *own == (lock, actor)) {
            Some(at) => _ = held.remove(at),
            None => held.retain(|(own, _)| *own != lock),
        }
        self.check_cycle_again();
        true
    }

    pub(super) fn enters_condition(&mut self, me: usize) {
        let actor = self.blocked_actor(me);
        let own = self
            .locks
            .held
            .iter()
            .filter(|(_, holder)| *holder == actor);
        self.locks.resumed.insert(actor, own.copied().collect());
    }

    pub(super) fn leaves_condition(&mut self, me: usize) {
        let actor = self.blocked_actor(me);
        if let Some(own) = self.locks.resumed.remove(&actor) {
            self.locks.held.retain(|(_, holder)| *holder != actor);
            self.locks.held.extend(own);
        }
    }

    /// Notes that a thread blocks without a timeout.
    pub(super) fn blocks_on(&mut self, me: usize, wait: &Wait) {
        let actor = self.blocked_actor(me);
        let mut library = self.threads[me]
            .frames
            .iter()
            .rev()
            .take_while(|frame| !frame.is_user);
        let scope = library
            .find(|frame| frame.role == Role::Scopes)
            .map(|frame| frame.stack);
        let relocks = |lock: usize| {
            self.locks
                .resumed
                .get(&actor)
                .is_some_and(|own| own.contains(&(lock, actor)))
        };
        let (awaited, certainty) = match (wait, self.top(me).awaits, self.threads[me].awaited) {
            (Wait::Thread(other), ..) => (Awaited::End(Actor::Thread(*other)), Certainty::Certain),
            (Wait::Futex(_), Some(Awaits::StdMutex | Awaits::StdRead), Some(lock)) => {
                (Awaited::Lock(lock), Certainty::Certain)
            }
            (Wait::Futex(_), Some(Awaits::Mutex | Awaits::Read), Some(lock)) => {
                (Awaited::Lock(lock), Certainty::Likely)
            }
            (Wait::Futex(lock), ..) if relocks(*lock) => {
                self.locks.held.retain(|own| *own != (*lock, actor));
                (Awaited::Lock(*lock), Certainty::Certain)
            }
            (Wait::Futex(_), ..) => match scope {
                Some(scope) => (Awaited::Scope(scope), Certainty::Likely),
                None => return,
            },
            _ => return,
        };
        self.add_wait(actor, awaited, certainty);
    }

    /// Ends the blocking wait of a thread that is woken.
    pub(super) fn unblocks(&mut self, thread: usize) {
        let actor = self.blocked_actor(thread);
        if self
            .locks
            .waits
            .get(&actor)
            .is_some_and(|wait| wait.1 > Certainty::Possible)
        {
            self.goes_on(actor);
        }
    }

    pub(super) fn goes_on(&mut self, actor: Actor) {
        if self.locks.waits.remove(&actor).is_some() {
            self.check_cycle_again();
        }
    }

    fn add_wait(&mut self, actor: Actor, awaited: Awaited, certainty: Certainty) {
        self.locks.waits.insert(actor, (awaited, certainty));
        let (cycle, outcome) = (self.locks.cycle_through(actor), &mut self.shared.outcome);
        if cycle > outcome.cycle {
            (outcome.cycle, outcome.cycle_step) = (cycle, outcome.n_steps + 1);
            self.locks.n_timers = 0;
        }
    }

    fn check_cycle_again(&mut self) {
        if self.shared.outcome.cycle != Certainty::None {
            let cycles = self
                .locks
                .waits
                .keys()
                .map(|actor| self.locks.cycle_through(*actor));
            self.shared.outcome.cycle = cycles.max().unwrap_or_default();
        }
    }

    /// Notes that only a timer or the world outside can wake a thread.
    pub(super) fn idles_beside_cycle(&mut self) {
        if self.locks.n_timers == 0 {
            self.shared.outcome.cycle_step = self.shared.outcome.n_steps;
        }
        self.locks.n_timers += 1;
        self.stop_at_cycle();
    }

    /// Ends the process if a cycle has lasted long enough to be a deadlock.
    pub(super) fn stop_at_cycle(&mut self) {
        let outcome = &self.shared.outcome;
        let (n_timers, n_steps) = match outcome.cycle {
            Certainty::None | Certainty::Possible => return,
            Certainty::Likely => (LIKELY_TIMERS, LIKELY_STEPS),
            Certainty::Certain => (1, CERTAIN_STEPS),
        };
        if self.locks.n_timers >= n_timers || outcome.n_steps > outcome.cycle_step + n_steps {
            self.stop(Stop::Cycle);
        }
    }
}
