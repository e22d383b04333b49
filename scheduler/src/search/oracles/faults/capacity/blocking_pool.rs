//! The verdict on a hang with one blocking thread.
//!
//! A few long-lived blocking tasks never exhaust the real pool. Requests do, if each keeps a thread
//! while it waits for a blocking task of its own.

use std::collections::{BTreeMap, BTreeSet};

use super::{Caller, Traces, actor_of};
use crate::faults::Operation;
use crate::search::trace::history::History;
use crate::shared::Actor;
use crate::trace::EntryKind;
use crate::waits::internal::ActorStatus;

/// A blocking task that another has spawned, itself or through its tasks.
struct NestedSpawn {
    /// The site at which the outer task began to run.
    outer: usize,
    site: usize,
}

impl Traces<'_> {
    /// Returns `true` if enough requests at a time would hang the real pool too.
    pub(super) fn has_exhausted_pool(&self) -> bool {
        if !self.has_shrunk(Operation::BlockingPool) {
            return false;
        }
        let hang = self.hang;
        let baseline = self.baseline;
        let mut outer_tasks = BTreeMap::<&[u32], BTreeSet<usize>>::new();
        for spawn in nested_spawns(baseline) {
            let line = self.up_to_workspace(&baseline.entries[spawn.site].calls);
            outer_tasks.entry(line).or_default().insert(spawn.outer);
        }

        nested_spawns(hang).iter().any(|spawn| {
            let calls = &hang.entries[spawn.site].calls;
            let requests = outer_tasks.get(self.up_to_workspace(calls));
            requests.is_some_and(|requests| requests.len() > 1)
                && self.caller(calls) != Caller::Test
                && is_stuck_request(hang, spawn)
        })
    }
}

fn is_stuck_request(hang: &History<'_>, spawn: &NestedSpawn) -> bool {
    let outer = actor_of(&hang.entries[spawn.outer]);
    let has_ended = hang.entries[spawn.outer + 1..]
        .iter()
        .any(|entry| entry.kind == EntryKind::RunBlocking && actor_of(entry) == outer);
    // A task that takes its work from a channel is a long-lived worker.
    let is_worker = hang.actors[&outer].receive > Some(spawn.outer);
    let both_wait = [outer, actor_of(&hang.entries[spawn.site])]
        .iter()
        .all(|actor| hang.graph.status(*actor) == ActorStatus::Waiting);
    both_wait && !has_ended && !is_worker
}

fn nested_spawns(history: &History<'_>) -> Vec<NestedSpawn> {
    // The blocking task for which each actor works, and for which each object was made.
    let mut by_actor = BTreeMap::<Actor, usize>::new();
    let mut by_object = BTreeMap::new();
    let mut spawns = Vec::new();
    for (site, entry) in history.entries.iter().enumerate() {
        let actor = actor_of(entry);
        match (entry.kind, by_actor.get(&actor).copied()) {
            (EntryKind::RunBlocking, _) => _ = by_actor.insert(actor, site),
            (EntryKind::Make, Some(outer)) => _ = by_object.insert(site, outer),
            (EntryKind::Start { made }, _) => {
                if let Some(outer) = by_object.get(&(made as usize)) {
                    by_actor.insert(actor, *outer);
                }
            }
            (EntryKind::SpawnBlocking, Some(outer)) => spawns.push(NestedSpawn { outer, site }),
            _ => {}
        }
    }
    spawns
}
