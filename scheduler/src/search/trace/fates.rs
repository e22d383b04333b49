//! The final state of each participant of a hang, read from the wait-for graph of its trace.

use super::history::{History, Life};
use super::reader::Reading;
use super::resolved::{Fate, FinalWait, Peer, Step};
use crate::search::executor::run::Run;
use crate::shared::{Actor, Seen};
use crate::trace::Object;
use crate::trace_roles::{End, Use};
use crate::waits::internal::{self as waits, Signal, Target};

/// The number of waits of one participant, of peers of one wait, and of clones of one sender.
const ALIKE_MAX: usize = 3;

/// A wait whose site is the index of an entry.
type Wait = waits::Wait<Actor, Object, usize>;

/// The inputs of all fates.
struct Sources<'a> {
    reading: &'a Reading,
    history: &'a History<'a>,
    has_local_tasks: bool,
}

/// Gives each participant that has run its fate.
pub(super) fn add(reading: &mut Reading, history: &History<'_>, run: &Run) {
    let sources = Sources {
        reading,
        history,
        has_local_tasks: run.outcome.seen.has(Seen::LOCAL_TASKS),
    };
    let fates = history.actors.iter().filter_map(|(actor, life)| {
        let participant = sources.reading.trace.participant_of(*actor)?;
        Some((participant, sources.fate(*actor, life)))
    });
    for (participant, fate) in Vec::from_iter(fates) {
        reading.trace.participants[participant].fate = Some(fate);
    }
}

impl Sources<'_> {
    fn fate(&self, actor: Actor, life: &Life) -> Fate {
        let step = |site: Option<usize>| self.step_of(site?);
        let waits = self.history.graph.waits_of(actor).iter().take(ALIKE_MAX);
        let failures = [life.panic, life.passed_error, life.cancelled_wait];
        Fate {
            status: self.history.graph.status(actor),
            waits: waits.filter_map(|wait| self.final_wait(wait)).collect(),
            failures: failures.into_iter().filter_map(step).collect(),
            failed_call: life.passed_error.and(step(life.failed_call)),
            timeout: step(life.timeout.map(|(timeout, _)| timeout)),
        }
    }

    fn final_wait(&self, wait: &Wait) -> Option<FinalWait> {
        let (history, trace) = (self.history, &self.reading.trace);
        let step = self.step_of(wait.site)?;
        let mut peers = Vec::from_iter(
            self.distinct_peers(wait)
                .into_iter()
                .filter_map(|peer| self.peer(wait, peer.actor, peer.site)),
        );
        // The graph has no edge to a blocking task, nor to one that had not been polled yet.
        if peers.is_empty()
            && let Some(task) = trace.joined_task(&trace.steps[step])
            && let Some(actor) = trace.participants[task].actor
        {
            peers.extend(self.peer(wait, actor, None));
        }
        if let Some((actor, site)) = history.unpolled_waiter(wait.target) {
            let peer = self.peer(wait, actor, Some(site));
            peers.extend(peer.map(|peer| Peer {
                has_left_future: true,
                ..peer
            }));
        }

        let mut clones = Vec::new();
        if let Target::Signal(channel, Signal::Message) = wait.target {
            let users = history.users(channel, Use::Clone(End::Sender));
            clones.extend(
                users
                    .filter_map(|(_, site)| self.step_of(site))
                    .take(ALIKE_MAX),
            );
        }
        let signal = match wait.target {
            Target::Signal(object, _) => Some(object),
            _ => None,
        };
        Some(FinalWait {
            step,
            signal,
            peers,
            clones,
        })
    }

    fn distinct_peers(&self, wait: &Wait) -> Vec<waits::Peer<Actor, usize>> {
        let mut ranked = self.history.graph.ranked_peers(wait);
        // Of those that gave a signal in one place and have ended alike, the last says all.
        if let Target::Signal(..) = wait.target {
            let likeness = |peer: &waits::Peer<Actor, usize>| {
                let call = peer.site.map(|site| self.history.entries[site].calls[0]);
                (peer.status, call)
            };
            let all = ranked.clone();
            ranked.retain(|peer| {
                !all.iter()
                    .any(|it| it.site > peer.site && likeness(it) == likeness(peer))
            });
        }
        // The table of a scenario's calls says what the others have done before.
        if self.reading.trace.is_scenario
            && matches!(wait.target, Target::Signal(_, Signal::Notification))
        {
            ranked.retain(|peer| peer.site > Some(wait.site));
        }
        ranked.truncate(ALIKE_MAX);
        ranked
    }

    fn peer(&self, wait: &Wait, actor: Actor, site: Option<usize>) -> Option<Peer> {
        Some(Peer {
            participant: self.reading.trace.participant_of(actor)?,
            step: site.and_then(|site| self.step_of(site)),
            status: self.history.graph.status(actor),
            has_left_future: false,
            needs_thread: actor != wait.waiter && self.blocks_thread_of(wait, site),
        })
    }

    /// Returns `true` if a wait for a blocking lock is on the only thread of the task that holds it.
    fn blocks_thread_of(&self, wait: &Wait, hold: Option<usize>) -> bool {
        let entries = self.history.entries;
        let step = self
            .step_of(wait.site)
            .map(|at| &self.reading.trace.steps[at]);
        self.has_local_tasks
            && step
                .and_then(Step::object_kind)
                .is_some_and(|kind| kind.blocks())
            && hold.is_some_and(|hold| entries[hold].thread == entries[wait.site].thread)
    }

    fn step_of(&self, site: usize) -> Option<usize> {
        self.reading.step_of_entry[site]
    }
}
