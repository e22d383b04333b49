//! The reading of a hang's trace: the final wait-for graph, and what each actor did last.
//!
//! A site is the index of an entry.

use std::collections::{BTreeMap, BTreeSet};

use crate::shared::{Actor, apply_observed};
use crate::trace::{Awaited, Calls, Detail, Entry, EntryKind, Object};
use crate::trace_roles::{End, Use};
use crate::waits::internal::{ActorStatus, Ending, Event, Mode, Signal, Target, WaitGraph};

/// The facts of a trace.
#[derive(Default)]
pub(crate) struct History<'a> {
    pub(crate) entries: &'a [Entry],
    pub(crate) graph: WaitGraph<Actor, Object, usize>,
    pub(crate) actors: BTreeMap<Actor, Life>,
    /// The last use of each kind, by object and by actor.
    uses: BTreeMap<(Object, Use), BTreeMap<Actor, usize>>,
    /// The waits that were not seen to end, by actor and calls. Their futures may have been dropped.
    pub(crate) open_waits: BTreeMap<(Actor, Calls), (Object, usize)>,
    /// The objects for which a `Notified` was made.
    subscribed: BTreeSet<Object>,
}

/// The sites of an actor's latest entries of each kind.
#[derive(Default)]
pub(crate) struct Life {
    pub(crate) spawn: Option<usize>,
    pub(crate) step: Option<usize>,
    pub(crate) send: Option<usize>,
    pub(crate) receive: Option<usize>,
    pub(crate) failed_call: Option<usize>,
    /// The first `?` of those that passed on the last error.
    pub(crate) passed_error: Option<usize>,
    pub(crate) panic: Option<usize>,
    /// The timeout that elapsed, and the wait that it ended.
    pub(crate) timeout: Option<(usize, usize)>,
    /// The wait in which the task was cancelled.
    pub(crate) cancelled_wait: Option<usize>,
    acquisition: Option<usize>,
    subscriptions: BTreeSet<Object>,
    ending: Option<Ending>,
    /// The current waits. The graph keeps only one for each target.
    pub(crate) waits: Vec<usize>,
}

impl<'a> History<'a> {
    pub(crate) fn of(entries: &'a [Entry]) -> History<'a> {
        let mut history = History {
            entries,
            ..History::default()
        };
        for (site, entry) in entries.iter().enumerate() {
            let actor = Actor::of(entry.thread, entry.task);
            if let EntryKind::Detail(detail) = entry.kind {
                history.add_detail(actor, detail, site);
                continue;
            }
            history.update_life(actor, site);
            history.update_graph(actor, site);
        }
        history.add_former_owners();
        history
    }

    /// Returns the actors that have used an object in this way, each with its last site.
    pub(crate) fn users(&self, object: Object, usage: Use) -> impl Iterator<Item = (Actor, usize)> {
        let users = self.uses.get(&(object, usage)).into_iter().flatten();
        users.map(|(actor, site)| (*actor, *site))
    }

    /// Returns a future that has a place in the queue of an awaited object, but that nobody awaits.
    pub(crate) fn unpolled_waiter(&self, target: Target<Actor, Object>) -> Option<(Actor, usize)> {
        let awaited = match target {
            Target::Signal(channel, Signal::Capacity) => channel,
            Target::Lock(lock, _) if self.graph.holds_of(lock).is_empty() => lock,
            _ => return None,
        };
        let ((actor, _), (_, site)) =
            self.open_waits
                .iter()
                .find(|((actor, _), (object, site))| {
                    *object == awaited
                        && !matches!(self.graph.status(*actor), ActorStatus::Ended(_))
                        && !self.actors[actor].waits.contains(site)
                        && !matches!(
                            self.entries[*site].kind,
                            EntryKind::Wait(Awaited::Signal(Use::Transfer(End::Receiver), _))
                        )
                })?;
        Some((*actor, *site))
    }

    /// Gives a wait to a suspended actor whose future has kept no waker.
    fn add_detail(&mut self, actor: Actor, detail: Detail, site: usize) {
        if matches!(detail, Detail::Suspend { .. })
            && self.graph.status(actor) == ActorStatus::Running
        {
            self.actors.entry(actor).or_default().waits.push(site);
            self.graph
                .apply(actor, Event::Request(Target::Outside, site));
        }
    }

    fn update_life(&mut self, actor: Actor, site: usize) {
        let entry = &self.entries[site];
        let life = self.actors.entry(actor).or_default();
        let first_wait = life.waits.first().copied();
        let is_same_poll =
            first_wait.is_some_and(|wait| entry.poll != 0 && self.entries[wait].poll == entry.poll);
        // Entries without a call are an executor's, such as those between two polls of `block_on`.
        if entry.calls[0] != 0 {
            life.step = Some(site);
            if !is_same_poll {
                life.waits.clear();
                self.graph.apply(actor, Event::Resume);
            }
        }

        match entry.kind {
            EntryKind::Start { made } => life.spawn = Some(made as usize),
            EntryKind::Used {
                usage: Use::Transfer(End::Sender),
                ..
            } => life.send = Some(site),
            EntryKind::Used {
                usage: Use::Transfer(End::Receiver),
                ..
            } => life.receive = Some(site),
            EntryKind::Wait(_) => {
                life.waits.push(site);
                // The actor has caught its panic, if it had one.
                life.ending = None;
            }
            EntryKind::Acquire(..) => life.acquisition = Some(site),
            EntryKind::FailedCall(_) => life.failed_call = Some(site),
            EntryKind::PassedError => {
                let is_passed_up = life
                    .passed_error
                    .is_some_and(|first| is_in_caller(&entry.calls, &self.entries[first].calls));
                if !is_passed_up {
                    life.passed_error = Some(site);
                }
            }
            EntryKind::Elapsed => {
                // A timeout polls its future first, so that has just renewed its wait.
                let inner = life
                    .waits
                    .iter()
                    .find(|wait| self.entries[**wait].calls.contains(&entry.calls[0]));
                life.timeout = inner.map(|wait| (site, *wait)).or(life.timeout);
            }
            EntryKind::Panic => {
                life.panic = Some(site);
                life.ending = Some(Ending::Panicked);
            }
            EntryKind::Cancel => {
                life.cancelled_wait = first_wait;
                life.ending = Some(Ending::Cancelled);
            }
            _ => {}
        }
    }

    fn update_graph(&mut self, actor: Actor, site: usize) {
        let entry = &self.entries[site];
        let event = match entry.kind {
            EntryKind::Spawn { thread, scope } => {
                let child = Actor::Thread(thread);
                self.actors.entry(child).or_default().spawn = Some(site);
                if let Some(scope) = scope {
                    self.graph.apply(child, Event::SpawnIn(Object::at(scope)));
                }
                return;
            }
            EntryKind::Used { usage, object, .. } => {
                self.open_waits.remove(&(actor, entry.calls));
                return self.add_use(actor, usage, object, site);
            }
            EntryKind::Wait(awaited) => {
                let target = self.target(actor, awaited, site);
                if let Target::Lock(object, _) | Target::Signal(object, _) = target {
                    self.open_waits.insert((actor, entry.calls), (object, site));
                }
                Event::Request(target, site)
            }
            EntryKind::Acquire(lock, mode) => {
                self.open_waits.remove(&(actor, entry.calls));
                Event::Acquire(Object::at(lock), mode, site)
            }
            EntryKind::Convert(lock, mode) => Event::Convert(Object::at(lock), mode),
            EntryKind::Release(lock) => Event::Release(Object::at(lock)),
            EntryKind::End => Event::End(self.actors[&actor].ending.unwrap_or(Ending::Returned)),
            _ => return,
        };
        apply_observed(&mut self.graph, actor, event);
    }

    fn target(&mut self, actor: Actor, awaited: Awaited, site: usize) -> Target<Actor, Object> {
        match awaited {
            Awaited::Lock(lock, mode) => Target::Lock(Object::at(lock), mode),
            Awaited::Join(other) => Target::Join(other),
            Awaited::Scope(scope) => Target::Scope(Object::at(scope)),
            Awaited::Signal(usage @ Use::Transfer(end), channel) => {
                self.add_use(actor, usage, channel, site);
                let signal = match end {
                    End::Sender => Signal::Capacity,
                    End::Receiver => Signal::Message,
                };
                Target::Signal(channel, signal)
            }
            // A later poll of a `Notified` begins with an atomic of the future itself.
            Awaited::Signal(Use::AwaitNotify, object) if !self.subscribed.contains(&object) => {
                match self.open_waits.get(&(actor, self.entries[site].calls)) {
                    Some((notify, _)) => Target::Signal(*notify, Signal::Notification),
                    None => self
                        .only_subscription(actor)
                        .map_or(Target::Outside, |notify| {
                            Target::Signal(notify, Signal::Notification)
                        }),
                }
            }
            Awaited::Signal(Use::AwaitNotify, notify) => {
                Target::Signal(notify, Signal::Notification)
            }
            Awaited::Signal(Use::AwaitCondvar, condvar) => {
                self.release_for_condvar(actor);
                Target::Signal(condvar, Signal::Notification)
            }
            _ => Target::Outside,
        }
    }

    /// Returns the one `Notify` for which an actor has made futures, perhaps to `enable` them early.
    fn only_subscription(&self, actor: Actor) -> Option<Object> {
        let subscriptions = &self.actors[&actor].subscriptions;
        subscriptions
            .first()
            .copied()
            .filter(|_| subscriptions.len() == 1)
    }

    /// Releases the mutex of a condition variable, which no hook sees in `std`. It is taken to be the
    /// one that was acquired last.
    fn release_for_condvar(&mut self, actor: Actor) {
        let holds = self
            .graph
            .holds()
            .filter(|(_, hold)| hold.holder == actor && hold.mode == Mode::Write);
        let Some((mutex, hold)) = holds.max_by_key(|(_, hold)| hold.site) else {
            return;
        };
        // An outer mutex stays held if the inner one has been released already.
        if self.actors[&actor].acquisition == Some(hold.site) {
            self.graph.apply(actor, Event::Release(mutex));
        }
    }

    fn add_use(&mut self, actor: Actor, usage: Use, object: Object, site: usize) {
        self.uses
            .entry((object, usage))
            .or_default()
            .insert(actor, site);
        match usage {
            Use::Transfer(end) => self
                .graph
                .apply(actor, Event::Give(object, given_by(end), site)),
            Use::Notify => self
                .graph
                .apply(actor, Event::Give(object, Signal::Notification, site)),
            Use::Subscribe => {
                self.subscribed.insert(object);
                self.actors
                    .entry(actor)
                    .or_default()
                    .subscriptions
                    .insert(object);
            }
            _ => {}
        }
    }

    /// Makes peers of the actors that ended with an end of a channel which they had never used.
    fn add_former_owners(&mut self) {
        for ((channel, usage), owners) in &self.uses {
            let Use::Drop(end) = *usage else { continue };
            let users = self.uses.get(&(*channel, Use::Transfer(end)));
            for (actor, site) in owners {
                if matches!(self.graph.status(*actor), ActorStatus::Ended(_))
                    && !users.is_some_and(|users| users.contains_key(actor))
                {
                    self.graph
                        .apply(*actor, Event::Give(*channel, given_by(end), *site));
                }
            }
        }
    }
}

fn given_by(end: End) -> Signal {
    match end {
        End::Sender => Signal::Message,
        End::Receiver => Signal::Capacity,
    }
}

/// Returns `true` if the innermost function of `outer` is among the callers of `inner`.
fn is_in_caller(outer: &Calls, inner: &Calls) -> bool {
    inner[1] != outer[1] && inner[2..].contains(&outer[1])
}
