//! Finds a cycle of waits that nothing can end. It assumes that every quiet actor is stuck, and then
//! frees those that wait for a free one, until no more are freed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use crate::actor::{Actor, Hold, Role, State, Status, Target, Wait};
use crate::hooks::RAW_GUARDS_MOVE;
use crate::settings::SETTINGS;
use crate::site::{Kind, Mode, Site};

/// An actor, with a copy of its state.
pub(crate) struct Party {
    pub(crate) actor: Arc<Actor>,
    pub(crate) state: State,
}

/// The actors at one moment.
pub(crate) struct Snapshot {
    pub(crate) parties: BTreeMap<u32, Party>,
    /// The guards of each lock, with their holders.
    holds: BTreeMap<u32, Vec<(u32, Hold)>>,
    /// The actors that wait to write each lock.
    writers: BTreeMap<u32, Vec<u32>>,
    /// The actor that blocks each thread.
    blockers: BTreeMap<u32, u32>,
    children: BTreeMap<u32, Vec<u32>>,
}

/// The reason why one actor cannot go on before another.
#[derive(Clone, Copy)]
pub(crate) enum Cause {
    Guard(&'static Site, Hold),
    /// A read is queued behind the other's write.
    Queue(&'static Site),
    Join(Wait),
    /// The other blocks the only thread on which this one can run.
    Thread,
}

/// One step of a cycle.
#[derive(Clone, Copy)]
pub(crate) struct Link {
    pub(crate) waiter: u32,
    pub(crate) cause: Cause,
    pub(crate) blocker: u32,
}

impl Party {
    pub(crate) fn of(actor: &Arc<Actor>) -> Party {
        let (mut state, is_acquiring) = {
            let state = actor.state();
            (state.clone(), actor.is_acquiring.load(Relaxed))
        };
        if let Some(Hold {
            lock,
            site,
            since_ms,
            ..
        }) = is_acquiring.then(|| state.held.pop()).flatten()
        {
            let (target, at) = (Target::Lock(lock, site), site.call.at);
            state.waits.push(Wait {
                target,
                at,
                since_ms,
                waker: 0,
                is_stale: false,
            });
            state.status = Status::Blocked;
        }
        match state.status {
            Status::Blocked => state.waits = Vec::from_iter(state.waits.pop()),
            _ => state.waits.retain(|wait| !wait.is_stale),
        }
        Party {
            actor: Arc::clone(actor),
            state,
        }
    }
}

impl Snapshot {
    pub(crate) fn new(parties: impl Iterator<Item = Party>) -> Snapshot {
        let mut all = Snapshot {
            parties: parties.map(|party| (party.actor.id, party)).collect(),
            holds: BTreeMap::new(),
            writers: BTreeMap::new(),
            blockers: BTreeMap::new(),
            children: BTreeMap::new(),
        };
        for (id, Party { actor, state }) in &all.parties {
            for hold in &state.held {
                all.holds.entry(hold.lock).or_default().push((*id, *hold));
            }
            for wait in &state.waits {
                if let Target::Lock(lock, site) = wait.target {
                    let writes = matches!(site.call.mode, Mode::Write | Mode::Upgrade);
                    all.writers
                        .entry(lock)
                        .or_default()
                        .extend(writes.then_some(*id));
                }
            }
            if state.status == Status::Blocked {
                all.blockers.insert(state.thread, *id);
            }
            if !matches!(state.status, Status::Ended(_)) {
                all.children.entry(actor.parent.0).or_default().push(*id);
            }
        }
        all
    }

    pub(crate) fn holds_of(&self, lock: u32) -> &[(u32, Hold)] {
        self.holds.get(&lock).map_or(&[], Vec::as_slice)
    }

    /// Returns the link by which each stuck actor waits. Only those that have been quiet since
    /// `quiet_ms` count. `is_closed` tells if only its recorded waits can wake a suspended one.
    pub(crate) fn stuck(
        &self,
        quiet_ms: u64,
        is_closed: impl Fn(&State) -> bool,
    ) -> BTreeMap<u32, Link> {
        let quiet = self
            .parties
            .values()
            .filter(|own| own.state.active_ms <= quiet_ms);
        let mut stuck = BTreeSet::from_iter(quiet.map(|own| own.actor.id));
        loop {
            let link = |id: &u32| Some((*id, self.link(&self.parties[id], &stuck, &is_closed)?));
            let links = BTreeMap::from_iter(stuck.iter().filter_map(link));
            if links.len() == stuck.len() {
                return links;
            }
            stuck = links.into_keys().collect();
        }
    }

    fn link(
        &self,
        party: &Party,
        stuck: &BTreeSet<u32>,
        is_closed: impl Fn(&State) -> bool,
    ) -> Option<Link> {
        let (waiter, state) = (party.actor.id, &party.state);
        let by_waits = || {
            let blockers = state
                .waits
                .iter()
                .map(|wait| self.blocker(waiter, wait, stuck));
            blockers.collect::<Option<Vec<_>>>()?.first().copied()
        };
        let by_thread = || {
            let blocker = self.blockers.get(&state.thread)?;
            (party.actor.role != Role::Task && stuck.contains(blocker))
                .then_some((Cause::Thread, *blocker))
        };
        let (cause, blocker) = match state.status {
            Status::Blocked => by_waits(),
            Status::Suspended => by_thread().or_else(|| by_waits().filter(|_| is_closed(state))),
            Status::Running | Status::Ended(_) => None,
        }?;
        Some(Link {
            waiter,
            cause,
            blocker,
        })
    }

    fn blocker(&self, waiter: u32, wait: &Wait, stuck: &BTreeSet<u32>) -> Option<(Cause, u32)> {
        let (lock, site) = match wait.target {
            Target::Lock(lock, site) => (lock, site),
            Target::Join(actor) => return stuck.get(&actor).map(|own| (Cause::Join(*wait), *own)),
            Target::Scope(scope) => {
                let is_inside = |own: &&u32| self.parties[own].actor.role == Role::Scoped(scope);
                return stuck
                    .iter()
                    .find(is_inside)
                    .map(|own| (Cause::Join(*wait), *own));
            }
            Target::Event(..) => return None,
        };
        let mode = site.call.mode;
        let guard = self.holds_of(lock).iter().find(|(holder, hold)| {
            mode.waits_for(hold.mode())
                && (mode != Mode::Reentrant || *holder != waiter)
                && stuck.contains(holder)
                && self.stays_with(&self.parties[holder].actor, hold, stuck)
        });
        guard
            .map(|(holder, hold)| (Cause::Guard(site, *hold), *holder))
            .or_else(|| {
                let writers = self.writers.get(&lock).filter(|_| mode == Mode::Read)?;
                Some((
                    Cause::Queue(site),
                    *writers.iter().find(|own| stuck.contains(own))?,
                ))
            })
    }

    /// Returns `false` if the guard may have moved to an actor that is not stuck.
    fn stays_with(&self, holder: &Actor, hold: &Hold, stuck: &BTreeSet<u32>) -> bool {
        match hold.site.call.kind {
            Kind::Std | Kind::Once => true,
            Kind::Raw if !RAW_GUARDS_MOVE.load(Relaxed) => true,
            // A `'static` guard can be stored anywhere.
            Kind::Owned => false,
            Kind::Raw | Kind::Async if SETTINGS.is_static_at(hold.site.call.at) => false,
            Kind::Raw | Kind::Map | Kind::Async => {
                let mut children = self.children.get(&holder.id).into_iter().flatten();
                let is_older = |child: &u32| self.parties[child].actor.parent.1 < hold.epoch;
                hold.n_sent == holder.n_sent.load(Relaxed)
                    && children.all(|child| is_older(child) || stuck.contains(child))
            }
        }
    }
}

/// Returns the cycles among the links of stuck actors.
pub(crate) fn cycles(mut links: BTreeMap<u32, Link>) -> Vec<Vec<Link>> {
    let mut cycles = Vec::new();
    while let Some((_, first)) = links.pop_first() {
        let (mut path, mut next) = (vec![first], first.blocker);
        while let Some(link) = links.remove(&next) {
            next = link.blocker;
            path.push(link);
        }
        cycles.extend(
            path.iter()
                .position(|link| link.waiter == next)
                .map(|at| path.split_off(at)),
        );
    }
    cycles
}
