//! The wait-for graph: who holds and awaits what, who blocks whom, and who could end a wait.
//!
//! A wait lasts while *any* of its blockers is stuck, and an actor is stuck while *all* of its waits
//! last. This is the AND-OR model of Knapp, "Deadlock detection in distributed databases" (1987), in
//! which a cycle alone is no deadlock. So the graph is reduced first, as in Holt, "Some deadlock
//! properties of computer systems" (1972).

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use super::cycles::disjoint_cycles;
use super::event::{Ending, Event, Mode, Signal, Target};

/// The holds and waits of a program at one moment. The parameters are those of [`Event`].
#[derive(Clone, Debug)]
pub struct WaitGraph<A, O, S> {
    /// The guards, by lock and then oldest first. A flat list needs no allocation for an acquisition.
    holds: Vec<Hold<A, S>>,
    /// The lock of each guard.
    locks: Vec<O>,
    /// The waits of each waiting actor. No list is empty.
    waits: BTreeMap<A, Vec<Wait<A, O, S>>>,
    /// The scope of each scoped thread that has not ended.
    scopes: BTreeMap<A, O>,
    /// The actors that have given each signal, with the site where they last did.
    givers: BTreeMap<(O, Signal), BTreeMap<A, S>>,
    endings: BTreeMap<A, Ending>,
}

/// A guard or permit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Hold<A, S> {
    /// The actor that acquired it.
    pub holder: A,
    /// Its present mode.
    pub mode: Mode,
    /// The acquisition.
    pub site: S,
}

/// One wait of an actor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Wait<A, O, S> {
    /// The actor that waits.
    pub waiter: A,
    /// The thing that it waits for.
    pub target: Target<A, O>,
    /// The call that waits.
    pub site: S,
}

/// A wait that cannot end before another actor goes on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Edge<A, O, S> {
    /// The wait.
    pub wait: Wait<A, O, S>,
    /// The actor that must go on. It may be the waiter.
    pub blocker: A,
    /// The way in which it blocks the wait.
    pub reason: BlockReason<S>,
}

/// The reason for an [`Edge`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BlockReason<S> {
    /// The blocker has a guard in this mode, from this site.
    Guard(Mode, S),
    /// The blocker waits to write at this site, and a read queues behind it.
    QueuedWriter(S),
    /// The blocker has not ended.
    Join,
    /// The blocker occupies the waiter's only thread.
    Thread,
}

/// An actor that could have ended a wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Peer<A, S> {
    /// The actor.
    pub actor: A,
    /// Its acquisition or last use of the object. A joined actor has none.
    pub site: Option<S>,
    /// Its present state.
    pub status: ActorStatus,
}

/// The present state of an actor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ActorStatus {
    /// It runs, or waits in a way that was not reported.
    Running,
    /// It has the waits of [`WaitGraph::waits_of`].
    Waiting,
    /// It has ended.
    Ended(Ending),
}

impl<A, O, S> Default for WaitGraph<A, O, S> {
    fn default() -> Self {
        WaitGraph {
            holds: Vec::new(),
            locks: Vec::new(),
            waits: BTreeMap::new(),
            scopes: BTreeMap::new(),
            givers: BTreeMap::new(),
            endings: BTreeMap::new(),
        }
    }
}

impl<A: Copy + Ord, O: Copy + Ord, S: Copy> WaitGraph<A, O, S> {
    /// Updates the graph for an actor's event.
    pub fn apply(&mut self, actor: A, event: Event<A, O, S>) {
        match event {
            Event::SpawnIn(scope) => {
                self.scopes.insert(actor, scope);
            }
            Event::Request(target, site) => {
                let waits = self.waits.entry(actor).or_default();
                waits.retain(|wait| wait.target != target);
                waits.push(Wait {
                    waiter: actor,
                    target,
                    site,
                });
            }
            Event::Resume => {
                self.waits.remove(&actor);
            }
            Event::Acquire(lock, mode, site) => {
                self.end_wait(actor, Target::Lock(lock, mode));
                let hold = Hold {
                    holder: actor,
                    mode,
                    site,
                };
                let idx = self.locks.partition_point(|other| *other <= lock);
                self.locks.insert(idx, lock);
                self.holds.insert(idx, hold);
            }
            Event::Convert(lock, mode) => self.convert(actor, lock, mode),
            Event::Release(lock) => self.release(actor, lock),
            Event::Give(object, signal, site) => {
                let givers = self.givers.entry((object, signal)).or_default();
                givers.insert(actor, site);
            }
            Event::End(ending) => {
                self.waits.remove(&actor);
                self.scopes.remove(&actor);
                self.endings.insert(actor, ending);
            }
        }
    }

    /// Forgets the guards of a lock, because it was seen to be free.
    pub fn forget_holds(&mut self, lock: O) {
        let range = self.range_of(lock);
        if !range.is_empty() {
            self.locks.drain(range.clone());
            self.holds.drain(range);
        }
    }

    /// Returns the guards of a lock, oldest first.
    pub fn holds_of(&self, lock: O) -> &[Hold<A, S>] {
        &self.holds[self.range_of(lock)]
    }

    /// Returns all guards, each with its lock.
    pub fn holds(&self) -> impl Iterator<Item = (O, &Hold<A, S>)> {
        self.locks.iter().copied().zip(&self.holds)
    }

    /// Returns the sites of an actor's guards.
    pub fn guard_sites_mut(&mut self, actor: A) -> impl Iterator<Item = &mut S> {
        self.holds
            .iter_mut()
            .filter(move |hold| hold.holder == actor)
            .map(|hold| &mut hold.site)
    }

    /// Returns the waits of an actor.
    pub fn waits_of(&self, actor: A) -> &[Wait<A, O, S>] {
        self.waits.get(&actor).map_or(&[], Vec::as_slice)
    }

    /// Returns the waits of all actors.
    pub fn waits(&self) -> impl Iterator<Item = &Wait<A, O, S>> {
        self.waits.values().flatten()
    }

    /// Returns the present state of an actor.
    pub fn status(&self, actor: A) -> ActorStatus {
        match self.endings.get(&actor) {
            Some(ending) => ActorStatus::Ended(*ending),
            None if self.waits.contains_key(&actor) => ActorStatus::Waiting,
            None => ActorStatus::Running,
        }
    }

    /// Returns the edges to all actors that must go on before a wait can end.
    pub fn edges(&self, wait: &Wait<A, O, S>) -> Vec<Edge<A, O, S>> {
        let blockers = match wait.target {
            Target::Lock(lock, mode) => self.lock_blockers(wait.waiter, lock, mode),
            Target::Join(actor) => vec![(actor, BlockReason::Join)],
            Target::Scope(scope) => self
                .scopes
                .iter()
                .filter(|(_, other)| **other == scope)
                .map(|(thread, _)| (*thread, BlockReason::Join))
                .collect(),
            Target::Thread(actor) => vec![(actor, BlockReason::Thread)],
            Target::Signal(..) | Target::Outside => Vec::new(),
        };
        blockers
            .into_iter()
            .map(|(blocker, reason)| Edge {
                wait: *wait,
                blocker,
                reason,
            })
            .collect()
    }

    /// Returns the actors that could have ended a wait, as far as their events show.
    pub fn peers(&self, wait: &Wait<A, O, S>) -> Vec<Peer<A, S>> {
        let mut sites = BTreeMap::new();
        match wait.target {
            Target::Signal(object, signal) => sites.extend(self.givers_of(object, signal)),
            Target::Lock(semaphore, Mode::Permit) => {
                sites.extend(self.givers_of(semaphore, Signal::Permit));
                for hold in self.holds_of(semaphore) {
                    sites.insert(hold.holder, Some(hold.site));
                }
            }
            _ => {
                for edge in self.edges(wait) {
                    sites.entry(edge.blocker).or_insert(edge.reason.site());
                }
            }
        }
        sites
            .into_iter()
            .map(|(actor, site)| Peer {
                actor,
                site,
                status: self.status(actor),
            })
            .collect()
    }

    /// Returns the actors that can never go on, each with its edges to others of them.
    ///
    /// `is_lasting` lets a runtime doubt an edge, as when the guard may have moved to another actor.
    /// It gets the actors that still count as stuck, and must not trust more when they are fewer.
    pub fn stuck(
        &self,
        is_lasting: impl Fn(&Edge<A, O, S>, &BTreeSet<A>) -> bool,
    ) -> BTreeMap<A, Vec<Edge<A, O, S>>> {
        let mut stuck = BTreeSet::from_iter(self.waits.keys().copied());
        // Each round but the last frees an actor, so the number of waiters bounds the rounds.
        loop {
            let mut edges_of = BTreeMap::new();
            for actor in &stuck {
                let edges = self.lasting_edges(*actor, |edge| {
                    stuck.contains(&edge.blocker) && is_lasting(edge, &stuck)
                });
                if let Some(edges) = edges {
                    edges_of.insert(*actor, edges);
                }
            }
            if edges_of.len() == stuck.len() {
                return edges_of;
            }
            stuck = edges_of.into_keys().collect();
        }
    }

    /// Returns the cycles among the actors that are [stuck](WaitGraph::stuck). No two share an actor.
    pub fn deadlocks(
        &self,
        is_lasting: impl Fn(&Edge<A, O, S>, &BTreeSet<A>) -> bool,
    ) -> Vec<Vec<Edge<A, O, S>>> {
        let edges_of = self.stuck(is_lasting);
        let cycles = disjoint_cycles(edges_of.keys().copied(), |actor| {
            edges_of[&actor].iter().map(|edge| edge.blocker).collect()
        });

        let mut deadlocks = Vec::new();
        for cycle in cycles {
            let mut edges = Vec::new();
            for (idx, waiter) in cycle.iter().enumerate() {
                let next = cycle[(idx + 1) % cycle.len()];
                edges.extend(edges_of[waiter].iter().find(|edge| edge.blocker == next));
            }
            deadlocks.push(edges);
        }
        deadlocks
    }

    /// Returns the lasting edges of an actor, or `None` if one of its waits has none.
    fn lasting_edges(
        &self,
        actor: A,
        is_lasting: impl Fn(&Edge<A, O, S>) -> bool,
    ) -> Option<Vec<Edge<A, O, S>>> {
        let mut lasting = Vec::new();
        for wait in self.waits_of(actor) {
            let mut edges = self.edges(wait);
            edges.retain(&is_lasting);
            if edges.is_empty() {
                return None;
            }
            lasting.append(&mut edges);
        }
        Some(lasting)
    }

    fn lock_blockers(&self, waiter: A, lock: O, mode: Mode) -> Vec<(A, BlockReason<S>)> {
        let mut blockers = Vec::new();
        for hold in self.holds_of(lock) {
            let conflicts = if hold.holder == waiter {
                mode.conflicts_with_own(hold.mode)
            } else {
                mode.conflicts_with(hold.mode)
            };
            if conflicts {
                blockers.push((hold.holder, BlockReason::Guard(hold.mode, hold.site)));
            }
        }

        // A writer that waits behind the same guard may have come later, so it counts only if no
        // guard explains the wait.
        if blockers.is_empty() && mode.queues_behind(Mode::Write) {
            return self.queued_writers(lock);
        }
        blockers
    }

    fn queued_writers(&self, lock: O) -> Vec<(A, BlockReason<S>)> {
        // In `parking_lot`, a writer cannot claim the lock beside an upgradable read, so readers
        // pass it. Only the upgrade itself holds them up.
        let is_upgradable = self
            .holds_of(lock)
            .iter()
            .any(|hold| hold.mode == Mode::Upgradable);
        let mut writers = Vec::new();
        for wait in self.waits() {
            if wait.target == Target::Lock(lock, Mode::Upgrade)
                || wait.target == Target::Lock(lock, Mode::Write) && !is_upgradable
            {
                writers.push((wait.waiter, BlockReason::QueuedWriter(wait.site)));
            }
        }
        writers
    }

    fn givers_of(&self, object: O, signal: Signal) -> impl Iterator<Item = (A, Option<S>)> + '_ {
        let givers = self.givers.get(&(object, signal)).into_iter().flatten();
        givers.map(|(actor, site)| (*actor, Some(*site)))
    }

    fn end_wait(&mut self, actor: A, target: Target<A, O>) {
        if let Some(waits) = self.waits.get_mut(&actor) {
            waits.retain(|wait| wait.target != target);
            if waits.is_empty() {
                self.waits.remove(&actor);
            }
        }
    }

    fn convert(&mut self, actor: A, lock: O, mode: Mode) {
        self.end_wait(actor, Target::Lock(lock, Mode::Upgrade));
        // A plain read cannot be converted, and a lock has at most one guard of another mode.
        let range = self.range_of(lock);
        for hold in &mut self.holds[range] {
            if !matches!(hold.mode, Mode::Read | Mode::RecursiveRead) {
                hold.holder = actor;
                hold.mode = mode;
            }
        }
    }

    fn release(&mut self, actor: A, lock: O) {
        let range = self.range_of(lock);
        let holds = &self.holds[range.clone()];
        let idx = match holds.iter().rposition(|hold| hold.holder == actor) {
            Some(idx) => range.start + idx,
            // Permits close no cycle, so a wrong guess only names another holder.
            None if holds.first().is_some_and(|hold| hold.mode == Mode::Permit) => range.start,
            // The guard has moved, and any holder may have sent it. To forget them all can hide a
            // cycle, but to keep the wrong one could invent one.
            None => return self.forget_holds(lock),
        };
        self.locks.remove(idx);
        self.holds.remove(idx);
    }

    fn range_of(&self, lock: O) -> Range<usize> {
        let start = self.locks.partition_point(|other| *other < lock);
        start..start + self.locks[start..].partition_point(|other| *other == lock)
    }
}

impl<S> BlockReason<S> {
    /// Returns the blocker's acquisition, if the wait is for a lock.
    pub fn site(self) -> Option<S> {
        match self {
            BlockReason::Guard(_, site) | BlockReason::QueuedWriter(site) => Some(site),
            BlockReason::Join | BlockReason::Thread => None,
        }
    }
}
