//! A copy of all actors' states, and the wait-for graphs that are built from it.
//!
//! The program's threads never touch a graph, because one shared graph would serialise them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use crate::actor::{Actor, Hold, Role, State, Status, Target, Wait};
use crate::history::Access;
use crate::hooks::RAW_GUARDS_MOVE;
use crate::settings::SETTINGS;
use crate::site::{Line, Site};
use crate::waits::internal::{self as waits, BlockReason, Event, LockKind, Mode, Signal};

pub(crate) type Graph = waits::WaitGraph<u32, Object, Origin>;
pub(crate) type Edge = waits::Edge<u32, Object, Origin>;

/// The actors at one moment.
pub(crate) struct Snapshot {
    pub(crate) actors: BTreeMap<u32, ActorState>,
    /// The actor that blocks each thread.
    thread_blockers: BTreeMap<u32, u32>,
    /// The live children of each actor.
    children: BTreeMap<u32, Vec<u32>>,
}

/// An actor, with a copy of its state.
pub(crate) struct ActorState {
    pub(crate) actor: Arc<Actor>,
    pub(crate) state: State,
}

/// The identity of something that is waited for.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Object {
    Lock(u32),
    Channel(u32),
    Scope(usize),
}

/// The part of the snapshot that an event of the graph stands for.
#[derive(Clone, Copy)]
pub(crate) enum Origin {
    Hold(Hold),
    Wait(Wait),
    Access(Line),
    Unknown,
}

impl Snapshot {
    pub(crate) fn new(actors: Vec<Arc<Actor>>) -> Snapshot {
        let mut snapshot = Snapshot {
            actors: BTreeMap::new(),
            thread_blockers: BTreeMap::new(),
            children: BTreeMap::new(),
        };
        for actor in actors {
            let state = copy_state(&actor);
            if state.status == Status::Blocked {
                snapshot.thread_blockers.insert(state.thread, actor.id);
            }
            if !matches!(state.status, Status::Ended(_)) {
                snapshot
                    .children
                    .entry(actor.parent)
                    .or_default()
                    .push(actor.id);
            }
            snapshot
                .actors
                .insert(actor.id, ActorState { actor, state });
        }
        snapshot
    }

    /// Returns the graph of the actors that could be part of a deadlock, and that have had no event
    /// since `quiet_ms`. It is built at every tick, so a server's idle tasks are left out.
    pub(crate) fn deadlock_graph(&self, quiet_ms: u64) -> Graph {
        let mut graph = Graph::default();
        for entry @ ActorState { actor, state } in self.actors.values() {
            if state.active_ms > quiet_ms
                || !matches!(state.status, Status::Blocked | Status::Suspended)
            {
                continue;
            }
            if let Some(request) = self.request_for_thread(entry) {
                // The end of its other waits would not help a task that cannot be polled.
                add_holds_and_scope(&mut graph, entry);
                graph.apply(actor.id, request);
            } else if state.waits.iter().all(|wait| has_owner(wait.target)) {
                add_holds_and_scope(&mut graph, entry);
                add_waits(&mut graph, entry);
            }
        }
        graph
    }

    /// Returns the graph of everything that is known, from which a hang is explained.
    pub(crate) fn full_graph(&self) -> Graph {
        let mut graph = Graph::default();
        // A channel remembers its last users, even when their own histories have moved on.
        for wait in self.actors.values().flat_map(|entry| &entry.state.waits) {
            let Target::Signal(channel, signal) = wait.target else {
                continue;
            };
            let Some(peer) = channel.last_peer else {
                continue;
            };
            graph.apply(
                peer.get(),
                Event::Give(Object::Channel(channel.id), signal, Origin::Unknown),
            );
            if !self.actors.contains_key(&peer.get()) {
                graph.apply(peer.get(), Event::End(waits::Ending::Returned));
            }
        }

        for entry @ ActorState { actor, state } in self.actors.values() {
            add_holds_and_scope(&mut graph, entry);
            add_history(&mut graph, actor);
            if let Some(request) = self.request_for_thread(entry) {
                graph.apply(actor.id, request);
            }
            add_waits(&mut graph, entry);
            match state.status {
                Status::Ended(ending) => graph.apply(actor.id, Event::End(ending)),
                Status::Suspended if state.waits.is_empty() => {
                    graph.apply(
                        actor.id,
                        Event::Request(waits::Target::Outside, Origin::Unknown),
                    );
                }
                _ => {}
            }
        }
        graph
    }

    /// Returns `true` if an edge lasts while its blocker is stuck. `is_closed` tells whether only its
    /// recorded waits can wake a suspended task.
    pub(crate) fn is_lasting(
        &self,
        edge: &Edge,
        stuck: &BTreeSet<u32>,
        is_closed: fn(&State) -> bool,
    ) -> bool {
        let waiter = &self.actors[&edge.wait.waiter].state;
        match edge.reason {
            BlockReason::Thread => true,
            _ if waiter.status == Status::Suspended && !is_closed(waiter) => false,
            BlockReason::Guard(_, Origin::Hold(hold)) => {
                self.stays_with(&self.actors[&edge.blocker].actor, &hold, stuck)
            }
            _ => true,
        }
    }

    /// Returns the wait of a suspended task whose only thread is blocked.
    fn request_for_thread(&self, entry: &ActorState) -> Option<Event<u32, Object, Origin>> {
        if entry.state.status != Status::Suspended || entry.actor.role == Role::Task {
            return None;
        }
        let blocker = self.thread_blockers.get(&entry.state.thread)?;
        Some(Event::Request(
            waits::Target::Thread(*blocker),
            Origin::Unknown,
        ))
    }

    /// Returns `false` if the guard may have moved to an actor that is not stuck.
    fn stays_with(&self, holder: &Actor, hold: &Hold, stuck: &BTreeSet<u32>) -> bool {
        match hold.site.call.kind {
            LockKind::Std | LockKind::Once => true,
            LockKind::Raw if !RAW_GUARDS_MOVE.load(Relaxed) => true,
            // A `'static` guard can be stored anywhere.
            LockKind::Owned => false,
            LockKind::Raw | LockKind::Async if SETTINGS.is_static_at(hold.site.call.at) => false,
            // A borrowed guard leaves in a message, or with a child that is spawned later.
            LockKind::Raw | LockKind::Map | LockKind::Async => {
                let mut children = self.children.get(&holder.id).into_iter().flatten();
                hold.n_sent == holder.n_sent.load(Relaxed)
                    && children.all(|child| {
                        self.actors[child].actor.parent_epoch < hold.epoch || stuck.contains(child)
                    })
            }
        }
    }
}

impl Origin {
    pub(crate) fn line(self) -> Option<Line> {
        match self {
            Origin::Hold(hold) => Some(hold.site.call.at),
            Origin::Wait(wait) => Some(wait.at),
            Origin::Access(at) => Some(at),
            Origin::Unknown => None,
        }
    }

    /// Returns the acquisition, if the event concerns a lock.
    pub(crate) fn site(self) -> Option<&'static Site> {
        match self {
            Origin::Hold(Hold { site, .. })
            | Origin::Wait(Wait {
                target: Target::Lock(_, site),
                ..
            }) => Some(site),
            _ => None,
        }
    }
}

fn copy_state(actor: &Actor) -> State {
    let guard = actor.state();
    let mut state = guard.clone();
    let is_acquiring = actor.is_acquiring.load(Relaxed);
    drop(guard);

    // A blocking acquisition is entered as a guard at once, so that it locks the state only once.
    if let Some(hold) = state.held.pop_if(|_| is_acquiring) {
        state.waits.push(Wait {
            target: Target::Lock(hold.lock, hold.site),
            at: hold.site.call.at,
            since_ms: hold.since_ms,
            waker: 0,
            is_stale: false,
        });
        state.status = Status::Blocked;
    }
    if state.status == Status::Blocked {
        // A task that blocks in the middle of a poll cannot notice the end of its other waits.
        state.waits = Vec::from_iter(state.waits.pop());
    } else {
        state.waits.retain(|wait| !wait.is_stale);
    }
    state
}

/// Returns `true` if only certain actors can end a wait for the target.
fn has_owner(target: Target) -> bool {
    match target {
        Target::Lock(_, site) => site.call.mode != Mode::Permit,
        Target::Join(_) | Target::Scope(_) => true,
        Target::Signal(..) | Target::Outside(_) => false,
    }
}

/// Must come before [`add_waits`], because an acquisition ends the wait for the same lock.
fn add_holds_and_scope(graph: &mut Graph, ActorState { actor, state }: &ActorState) {
    if let Role::Scoped(scope) = actor.role {
        graph.apply(actor.id, Event::SpawnIn(Object::Scope(scope)));
    }
    for hold in &state.held {
        let lock = Object::Lock(hold.lock);
        graph.apply(
            actor.id,
            Event::Acquire(lock, hold.mode(), Origin::Hold(*hold)),
        );
    }
}

fn add_waits(graph: &mut Graph, ActorState { actor, state }: &ActorState) {
    for wait in &state.waits {
        let target = match wait.target {
            Target::Lock(lock, site) => waits::Target::Lock(Object::Lock(lock), site.call.mode),
            Target::Join(joined) => waits::Target::Join(joined),
            Target::Scope(scope) => waits::Target::Scope(Object::Scope(scope)),
            Target::Signal(channel, signal) => {
                waits::Target::Signal(Object::Channel(channel.id), signal)
            }
            Target::Outside(_) => waits::Target::Outside,
        };
        graph.apply(actor.id, Event::Request(target, Origin::Wait(*wait)));
    }
}

fn add_history(graph: &mut Graph, actor: &Actor) {
    for (access, id, at) in actor.history.entries() {
        let (object, signal) = match access {
            Access::Send | Access::SendOnce => (Object::Channel(id), Signal::Message),
            Access::Receive => (Object::Channel(id), Signal::Capacity),
            Access::Notify => (Object::Channel(id), Signal::Notification),
            Access::AddPermits | Access::ForgetPermit | Access::LeavePermit => {
                (Object::Lock(id), Signal::Permit)
            }
        };
        graph.apply(actor.id, Event::Give(object, signal, Origin::Access(at)));
    }
}
