//! The part of a run in which one disk stays bad, while the operator resizes a stream, restarts the
//! server and waits.
//!
//! The other faults strike once, and a power loss ends them. They never meet the work that a server
//! does long after its start, such as the sweep of unused directories.

use interlock_sync::time::{Duration, sleep};

use super::faults::{FaultInjector, LENGTH};
use super::history::Violation;
use super::invariants;
use super::swarm::TestStream;
use super::world::World;
use crate::api::Request;
use crate::core::config::StreamConfig;
use crate::core::names::ServerId;
use crate::disk::{Fault, Operation};

/// The maximum number of resizes before the disk fails.
const N_RESIZES_MAX: usize = 5;
/// The time that the operator gives one of these resizes.
const RESIZED_WITHIN: Duration = Duration::from_secs(4);
/// The shortest long wait, in milliseconds. It exceeds the time from a start to the sweep.
const LONG_WAIT_MS: u64 = 35_000;

impl FaultInjector<'_> {
    /// Keeps one disk bad for a few rounds. It is mostly that of a stream's leader, which a
    /// downgrade leaves with the only copy, and otherwise that of `drawn`.
    pub(super) async fn keep_disk_bad(&mut self, drawn: ServerId) -> Result<String, Violation> {
        // Only a cluster that is otherwise whole completes a resize.
        self.world.network.heal();
        self.restart_all().await;
        let part = self.swarm.resized;

        // A leader that fails early hands over, so the disk mostly fails once nobody else votes.
        let waits_for_downgrade = self.random.chance(80);
        for _ in 0..N_RESIZES_MAX {
            self.resize(part);
            let is_due = |world: &World| !waits_for_downgrade || is_downgrading(world, part);
            if self.world.until(RESIZED_WITHIN, is_due).await {
                break;
            }
        }
        let leader = self.world.stream_leader(part.name());
        let id = leader.filter(|_| self.random.chance(90));
        let (id, fault) = (id.unwrap_or(drawn), self.lasting_fault(part));
        self.world.disk(id).fail(fault.clone());
        self.note(&format!("{id}: from now on, {fault:?}"));

        for _ in 0..2 + self.random.below(2) {
            self.wait_briefly().await;
            if self.random.chance(75) {
                self.resize(part);
                self.wait_briefly().await;
            }
            if self.random.chance(65) {
                self.restart_on_bad_disk(id, &fault).await?;
            }
            if self.random.chance(50) {
                self.wait_long().await;
            }
            invariants::check_while_running(self.world)?;
        }

        self.crash(id);
        self.restart_all().await;
        Ok(format!("{id} loses power, and its disk is repaired"))
    }

    fn lasting_fault(&mut self, part: TestStream) -> Fault {
        use Operation::{AnyWrite, Create, Remove, Rename, Sync, SyncFolder, Write};
        // A store that fails only to sync lets its stream work on until a downgrade needs it.
        let (operation, parent) = if self.random.chance(50) {
            (Sync, "streams/")
        } else {
            let operations = [AnyWrite, Create, Remove, Rename, Sync, SyncFolder, Write];
            let parents = [
                "streams/",
                "consumers/",
                "groups/S-",
                "groups/C-",
                "ended/S-",
            ];
            (*self.pick(&operations), *self.pick(&parents))
        };
        let errno = *self.pick(&[5, 5, 5, 28]);
        Fault::always(operation, &format!("{parent}{}", part.name()), errno)
    }

    /// Grows a stream that has one replica, and mostly shrinks any other.
    fn resize(&mut self, part: TestStream) {
        let running = self.world.running();
        let mut known = running
            .iter()
            .filter_map(|id| self.world.engine(*id)?.stream_assignment(part.name()));
        let choices: &[u8] = match known.next() {
            Some(assigned) if assigned.config.replicas == 1 => &[2, 3, 3],
            _ => &[1, 1, 1, 1, 1, 1, 2, 3],
        };
        let replicas = *self.pick(choices);
        let asked = self.ask(Request::StreamUpdate(StreamConfig {
            replicas,
            ..part.config()
        }));
        self.note(&format!("{}: {asked}", part.name()));
    }

    async fn restart_on_bad_disk(&mut self, id: ServerId, fault: &Fault) -> Result<(), Violation> {
        let what = if self.random.chance(50) {
            self.restart(id).await?
        } else {
            self.crash(id);
            self.world.disk(id).fail(fault.clone());
            let started = self.world.try_boot(id).await;
            format!("{id} loses power, and starts: {started}")
        };
        self.note(&what);
        Ok(())
    }

    async fn wait_briefly(&mut self) {
        sleep(Duration::from_millis(self.random.below(4_000))).await;
    }

    async fn wait_long(&mut self) {
        let length = Duration::from_millis(LONG_WAIT_MS + self.random.below(10_000));
        self.note(&format!("nobody acts for {length:?}"));
        // The clients work no longer than in other runs, since their requests take most of a run's
        // processor time.
        let with_clients = LENGTH.saturating_sub(self.clients.started.elapsed());
        sleep(with_clients.min(length)).await;
        if with_clients < length {
            self.clients.end();
        }
        sleep(length.saturating_sub(with_clients)).await;
    }
}

/// Returns `true` if a stream's leader is its only voter, and is about to give up its log.
fn is_downgrading(world: &World, part: TestStream) -> bool {
    let leader = world.stream_leader(part.name());
    let stream = leader.and_then(|id| world.stream(id, part.name()));
    stream.is_some_and(|found| {
        let (group, node) = (found.member().group(), found.member().node());
        node.is_some_and(|own| group.wanted().len() == 1 && own.status().voters == group.wanted())
    })
}
