//! The verdict on a sender that waits for ever at a shrunk channel.
//!
//! Waiting for room is ordinary back-pressure if the test could end it, say by reading its events. It is
//! a bug if all actors that it depends on have ended, or wait for each other. A receiver may be stuck
//! before its first message, so the execution without faults tells who would have used each channel.

use std::collections::BTreeSet;
use std::mem::discriminant;

use super::{Blame, Caller, Traces, actor_of, unclear};
use crate::faults::Operation;
use crate::search::trace::history::History;
use crate::shared::Actor;
use crate::trace::{Awaited, Calls, Entry, EntryKind, Object};
use crate::trace_roles::{End, Use};
use crate::waits::internal::{ActorStatus, Signal, Target, Wait};

/// The reason why a wait is not shown to be a bug.
pub(super) enum Excuse {
    /// The test could end the wait.
    Test,
    /// A timer could end it, the real size may always suffice, or the trace lacks its other end.
    Doubt,
}

/// An actor that could end a wait, with its use of the awaited object.
type Peer = (Actor, Option<Calls>);

impl Traces<'_> {
    /// Blames the code under test if one of its sends would hang at the real size too, given more load.
    pub(super) fn blame_for_full_channels(&self) -> Blame {
        let mut blame = Blame::Test;
        for wait in self.hang.graph.waits() {
            let Target::Signal(channel, Signal::Capacity) = wait.target else {
                continue;
            };
            if self.real_capacity(channel).is_none() {
                continue;
            }
            match self.check_deadlock(wait.waiter) {
                Ok(()) => return Blame::Code,
                Err(Excuse::Test) => {}
                Err(Excuse::Doubt) => {
                    let origin = self.evidence.origin_of_site(wait.site);
                    let text = "a send waits for ever once the channel is made smaller, but its \
                         real capacity may always suffice";
                    blame = unclear(origin.map(|origin| origin.place), text);
                }
            }
        }
        blame
    }

    /// Returns the real capacity of a channel of the hang, if it has shrunk.
    pub(super) fn real_capacity(&self, channel: Object) -> Option<u64> {
        let calls = self.hang.entries[channel.made? as usize].calls;
        let calls = calls.map(|offset| self.address(offset));
        let points = self
            .evidence
            .run
            .injected_faults
            .iter()
            .map(|injected_fault| &injected_fault.point);
        points
            .filter(|point| {
                point.operation == Operation::Channel && calls.starts_with(&point.stack)
            })
            .map(|point| point.detail)
            .min()
    }

    /// Checks that an actor depends only on code under test that cannot go on.
    pub(super) fn check_deadlock(&self, first: Actor) -> Result<(), Excuse> {
        let mut seen = BTreeSet::from([first]);
        let mut pending = vec![first];
        while let Some(actor) = pending.pop() {
            let blockers = self.blockers(actor)?;
            pending.extend(blockers.into_iter().filter(|other| seen.insert(*other)));
        }
        Ok(())
    }

    /// Returns the actors that could let an actor go on.
    fn blockers(&self, actor: Actor) -> Result<Vec<Actor>, Excuse> {
        let hang = self.hang;
        let mut waits = match hang.graph.status(actor) {
            ActorStatus::Ended(_) => return Ok(Vec::new()),
            ActorStatus::Running => return Err(Excuse::Doubt),
            ActorStatus::Waiting => hang.graph.waits_of(actor).to_vec(),
        };
        for site in &hang.actors[&actor].waits {
            let entry = &hang.entries[*site];
            if self.caller(&entry.calls) == Caller::Test {
                return Err(Excuse::Test);
            }
            if entry.kind == EntryKind::Wait(Awaited::Timer) {
                return Err(Excuse::Doubt);
            }
        }
        // A send often shares a `select!` with a signal to shut down, which is no way to go on.
        if waits.iter().any(is_for_room) {
            waits.retain(is_for_room);
        }

        let mut blockers = Vec::new();
        for wait in &waits {
            let peers = self.peers(wait).unwrap_or_default();
            if peers.is_empty() {
                return Err(Excuse::Doubt);
            }
            for (peer, calls) in peers {
                if calls.is_some_and(|calls| self.is_up_to_test(peer, &calls)) {
                    return Err(Excuse::Test);
                }
                blockers.push(peer);
            }
        }
        Ok(blockers)
    }

    /// Returns the peers of a wait, unless they are unknown or the real size may rule the wait out.
    fn peers(&self, wait: &Wait<Actor, Object, usize>) -> Option<Vec<Peer>> {
        let mut peers = Vec::new();
        for peer in self.hang.graph.peers(wait) {
            peers.push((
                peer.actor,
                peer.site.map(|site| self.hang.entries[site].calls),
            ));
        }
        let Target::Signal(object, signal) = wait.target else {
            return Some(peers);
        };
        let other_end = match signal {
            Signal::Capacity => End::Receiver,
            Signal::Message => End::Sender,
            _ => return None,
        };

        let made = counterpart(self.hang, self.baseline, object.made? as usize)?;
        let channel = Object {
            made: Some(made as u32),
            ..object
        };
        if is_for_room(wait)
            && let Some(capacity) = self.real_capacity(object)
            && !self.can_outgrow(channel, capacity)
        {
            return None;
        }
        for (_, site) in self.baseline.users(channel, Use::Transfer(other_end)) {
            let (actor, calls) = self.responsible_for(site)?;
            peers.push((actor, Some(calls)));
        }
        Some(peers)
    }

    /// Returns `true` if a channel of the baseline would fill under more load. A fixed series of sends,
    /// such as a header and a body, would not.
    fn can_outgrow(&self, channel: Object, capacity: u64) -> bool {
        let baseline = self.baseline;
        let Some(load) = self.loads.get(&channel) else {
            return false;
        };
        if load.determines(capacity) {
            return false;
        }
        let mut senders = BTreeSet::new();
        let mut lines = BTreeSet::new();
        load.sends.iter().any(|site| {
            let entry = &baseline.entries[*site];
            senders.insert(actor_of(entry));
            senders.len() > 1 || !lines.insert(self.up_to_workspace(&entry.calls))
        })
    }

    /// Returns the actor of the hang, and its call, from which an entry of the baseline would follow.
    /// If the entry's actor does not exist yet, that is the call that would spawn it.
    fn responsible_for(&self, mut site: usize) -> Option<(Actor, Calls)> {
        loop {
            let entry = &self.baseline.entries[site];
            if actor_of(entry) == self.evidence.main() {
                return Some((actor_of(entry), entry.calls));
            }
            site = self.baseline.actors.get(&actor_of(entry))?.spawn?;
            if let Some(spawn) = counterpart(self.baseline, self.hang, site) {
                let mut actors = self.hang.actors.iter();
                let (actor, _) = actors.find(|(_, life)| life.spawn == Some(spawn))?;
                return Some((*actor, entry.calls));
            }
        }
    }

    /// Returns `true` if the test decides when an actor makes these calls. It does not while the actor is
    /// inside the very call of the test that leads to them.
    fn is_up_to_test(&self, actor: Actor, calls: &Calls) -> bool {
        let hang = self.hang;
        match self.caller(calls) {
            Caller::Test => true,
            Caller::Background => actor == self.evidence.main(),
            Caller::Unknown => self.evidence.is_part_of_test(actor),
            caller @ Caller::CalledByTest(_) => {
                let mut waits = hang.graph.waits_of(actor).iter();
                !waits.any(|wait| self.caller(&hang.entries[wait.site].calls) == caller)
            }
        }
    }
}

fn is_for_room(wait: &Wait<Actor, Object, usize>) -> bool {
    matches!(wait.target, Target::Signal(_, Signal::Capacity))
}

/// Finds an entry in another trace, by its kind, its calls and its position among the equal ones.
fn counterpart(from: &History<'_>, to: &History<'_>, site: usize) -> Option<usize> {
    let entry = &from.entries[site];
    let n_earlier = equal_sites(&from.entries[..site], entry).count();
    equal_sites(to.entries, entry).nth(n_earlier)
}

fn equal_sites(entries: &[Entry], like: &Entry) -> impl Iterator<Item = usize> {
    (0..entries.len()).filter(|site| {
        let entry = &entries[*site];
        discriminant(&entry.kind) == discriminant(&like.kind) && entry.calls == like.calls
    })
}
