//! The end of a test binary in which a test is stuck.
//!
//! The other tests run to their ends first. One that is cut off would not put back a file that it has replaced.

use std::collections::BTreeSet;

use crate::actor::{Role, Status};
use crate::record;
use crate::settings::SETTINGS;
use crate::snapshot::{ActorState, Snapshot};

/// The time without any other test after which libtest is taken to start no further one.
const NO_TEST_MS: u64 = 200;
/// The least time for which the same other tests are waited for while the process is idle. They may wait for a stuck one.
const IDLE_MS: u64 = 30_000;
/// The factor of that time for a process that is busy.
const BUSY_FACTOR: u64 = 10;

/// The tests that are stuck, and those that still run.
#[derive(Default)]
pub(crate) struct Ending {
    stuck: BTreeSet<&'static str>,
    /// The tests that have started a stuck thread or task. They may still end, as by a timeout.
    affected: BTreeSet<&'static str>,
    others: BTreeSet<&'static str>,
    /// The time at which either has last changed.
    changed_ms: u64,
}

impl Ending {
    pub(crate) fn has_begun(&self) -> bool {
        !self.affected.is_empty()
    }

    /// Notes the actors that are stuck. A test is given up only if its own thread is among them.
    pub(crate) fn give_up<'a>(
        &mut self,
        actors: impl Iterator<Item = &'a ActorState>,
        now_ms: u64,
    ) {
        for ActorState { actor, .. } in actors {
            let is_new = actor.role == Role::Root && self.stuck.insert(actor.test);
            if self.affected.insert(actor.test) || is_new {
                self.changed_ms = now_ms;
            }
        }
    }

    /// Returns `true` if the process is to end now, and names the tests that are then cut off.
    pub(crate) fn is_due(
        &mut self,
        snapshot: &Snapshot,
        now_ms: u64,
        busy_ms: u64,
        is_exiting: bool,
    ) -> bool {
        let running = snapshot
            .actors
            .values()
            .filter(|ActorState { actor, state }| {
                actor.is_test() && !matches!(state.status, Status::Ended(_))
            });
        let others = &BTreeSet::from_iter(running.map(|it| it.actor.test)) - &self.stuck;
        if others != self.others {
            (self.others, self.changed_ms) = (others, now_ms);
        }
        let waited_ms = now_ms - self.changed_ms;
        if self.others.is_empty() && !self.stuck.is_empty() && !is_exiting {
            return waited_ms >= NO_TEST_MS;
        }

        let limit_ms = IDLE_MS.max(SETTINGS.hang_after_ms());
        let is_idle = waited_ms.min(now_ms.saturating_sub(busy_ms)) > limit_ms;
        // The threads that a finished test has left behind hardly hold up another one.
        let are_unaffected = self.stuck.is_empty()
            && !self.others.is_empty()
            && self.others.is_disjoint(&self.affected);
        let is_due = (is_idle && !are_unaffected) || waited_ms > BUSY_FACTOR * limit_ms;
        if is_due && !self.others.is_empty() {
            let names = Vec::from_iter(self.others.iter().copied()).join(", ");
            record::print(&format!(
                "these tests are cut off, without their clean-up: {names}"
            ));
        }
        is_due
    }
}
