//! The cycles of the wait-for graph, and the time for which each must last to be a deadlock.
//!
//! An actor has at most one wait here, and a wait that may be one of several has a low [`Certainty`].
//! So the graph needs no reduction, and a new cycle passes through the newest waiter.

use super::Execution;
use crate::shared::{Actor, Certainty, EventKind, LockEvent, Site, Stop, apply_observed};
use crate::waits::internal::{BlockReason, Edge, Event, Mode, Target, shortest_cycle};

/// The number of timers, and of steps, for which a likely cycle must last.
const LIKELY_TIMERS: u32 = 1_000;
const LIKELY_STEPS: u64 = 100_000;
/// The number of steps for which other threads may go on beside a certain cycle.
const CERTAIN_STEPS: u64 = 1_000;

impl Execution {
    /// Gives an event about a lock to the graph, and to the table of steps.
    pub(super) fn emit(&mut self, me: usize, actor: Actor, event: LockEvent) {
        apply_observed(&mut self.graph, actor, event);
        self.record(me, EventKind::Lock(event), 0);
        self.check_cycle_again();
    }

    /// Like [`Execution::emit`], for the permits of a semaphore.
    pub(super) fn emit_permit(&mut self, me: usize, event: LockEvent) {
        self.permits.apply(self.actor(me), event);
        self.record(me, EventKind::Lock(event), 0);
    }

    /// Begins a wait that blocks the thread.
    pub(super) fn request(
        &mut self,
        me: usize,
        target: Target<Actor, usize>,
        certainty: Certainty,
    ) {
        let site = Site {
            certainty,
            ..Site::default()
        };
        self.add_wait(me, self.blocked_actor(me), target, site);
    }

    /// Begins a wait that lasts until the running future takes its next step.
    pub(super) fn request_async(
        &mut self,
        me: usize,
        target: Target<Actor, usize>,
        certainty: Certainty,
    ) {
        self.n_waits += 1;
        let site = Site {
            certainty,
            is_async: true,
            order: self.n_waits,
            ..Site::default()
        };
        self.add_wait(me, self.actor(me), target, site);
    }

    fn add_wait(&mut self, me: usize, actor: Actor, target: Target<Actor, usize>, site: Site) {
        self.resume(actor);
        if matches!(target, Target::Join(_) | Target::Scope(_)) {
            self.begin_join(me);
        }
        let call = self.top(me).user_call;
        let event = Event::Request(target, Site { call, ..site });
        self.graph.apply(actor, event);
        self.record(me, EventKind::Lock(event), 0);

        let cycle = self.cycle_through(actor);
        let outcome = &mut self.shared.outcome;
        if cycle > outcome.cycle {
            outcome.cycle = cycle;
            self.in_cycle = Some(actor);
            outcome.cycle_step = outcome.n_steps + 1;
            self.n_timers_in_cycle = 0;
            crate::sys::interlock_deadlock();
        }
    }

    /// Ends the blocking wait of a thread that is woken. The future of its `block_on` still waits.
    pub(super) fn unblock(&mut self, thread: usize) {
        let actor = self.blocked_actor(thread);
        if !self.is_suspended(actor) {
            self.resume(actor);
        }
    }

    /// Ends an actor's wait, if it has one.
    pub(super) fn resume(&mut self, actor: Actor) {
        if !self.graph.waits_of(actor).is_empty() {
            self.graph.apply(actor, Event::Resume);
            // The end of a wait makes no new cycle. A look at all waits would be slow beside many tasks.
            let cycle = self.shared.outcome.cycle;
            if cycle != Certainty::None
                && self
                    .in_cycle
                    .is_none_or(|it| self.cycle_through(it) < cycle)
            {
                self.check_cycle_again();
            }
        }
    }

    fn is_suspended(&self, actor: Actor) -> bool {
        self.graph
            .waits_of(actor)
            .iter()
            .any(|wait| wait.site.is_async)
    }

    fn check_cycle_again(&mut self) {
        if self.shared.outcome.cycle != Certainty::None {
            let cycles = self
                .graph
                .waits()
                .map(|wait| (self.cycle_through(wait.waiter), Some(wait.waiter)));
            (self.shared.outcome.cycle, self.in_cycle) = cycles.max().unwrap_or_default();
        }
    }

    /// Returns the certainty of the most certain cycle through an actor.
    fn cycle_through(&self, start: Actor) -> Certainty {
        [Certainty::Possible, Certainty::Likely, Certainty::Certain]
            .into_iter()
            .take_while(|least| {
                shortest_cycle(start, |actor| self.waiting_blockers(actor, *least)).is_some()
            })
            .last()
            .unwrap_or_default()
    }

    fn waiting_blockers(&self, actor: Actor, least: Certainty) -> Vec<Actor> {
        let waits = self.graph.waits_of(actor).iter();
        waits
            .flat_map(|wait| self.graph.edges(wait))
            .filter(|edge| {
                !self.graph.waits_of(edge.blocker).is_empty() && self.certainty(edge) >= least
            })
            .map(|edge| edge.blocker)
            .collect()
    }

    fn certainty(&self, edge: &Edge<Actor, usize, Site>) -> Certainty {
        let wait = edge.wait.site;
        match edge.reason {
            // The tasks of a thread go on while the future of its `block_on` waits.
            BlockReason::Guard(_, guard)
                if guard.is_of_local_task && self.is_suspended(edge.blocker) =>
            {
                Certainty::Possible
            }
            // An actor that locks again after a spawn may be waiting for its child to finish.
            BlockReason::Guard(_, guard)
                if guard.may_be_with_child && edge.blocker == edge.wait.waiter =>
            {
                Certainty::Possible
            }
            BlockReason::Guard(_, guard) => wait.certainty.min(guard.certainty),
            // Tokio's queue is first in, first out, so this reader has its permit and is about to be
            // polled: <https://docs.rs/tokio/1/tokio/sync/struct.RwLock.html>.
            BlockReason::QueuedWriter(writer) if writer.order > wait.order => Certainty::None,
            BlockReason::QueuedWriter(_) | BlockReason::Join | BlockReason::Thread => {
                wait.certainty
            }
        }
    }

    /// Judges the cycles of tasks before the test drops its runtime, which cancels them.
    pub(super) fn check_cycles_at_shutdown(&mut self) {
        if self.shared.outcome.cycle >= Certainty::Likely
            && self.graph.waits().any(|wait| {
                wait.site.is_async && self.cycle_through(wait.waiter) >= Certainty::Likely
            })
        {
            self.stop(Stop::Cycle);
        }
        self.note_left_cycles();
    }

    /// Reports the calls that wait in a cycle of any certainty, or in one through a semaphore.
    pub(super) fn note_left_cycles(&mut self) {
        if self.shared.outcome.cycle == Certainty::None && self.permits.holds().next().is_none() {
            return;
        }
        for wait in self.graph.waits() {
            if shortest_cycle(wait.waiter, |actor| self.possible_blockers(actor)).is_some() {
                self.shared.left_waits.add(wait.site.call);
            }
        }
    }

    fn possible_blockers(&self, actor: Actor) -> Vec<Actor> {
        match self.graph.waits_of(actor).first().map(|wait| wait.target) {
            Some(Target::Lock(semaphore, Mode::Permit)) => self
                .permits
                .holds_of(semaphore)
                .iter()
                .map(|hold| hold.holder)
                .collect(),
            _ => self.waiting_blockers(actor, Certainty::Possible),
        }
    }

    /// Notes that only a timer or the world outside can wake a thread.
    pub(super) fn idles_beside_cycle(&mut self) {
        if self.n_timers_in_cycle == 0 {
            self.shared.outcome.cycle_step = self.shared.outcome.n_steps;
        }
        self.n_timers_in_cycle += 1;
        self.stop_at_cycle();
    }

    /// Ends the process if a cycle has lasted long enough to be a deadlock.
    pub(super) fn stop_at_cycle(&mut self) {
        let outcome = &self.shared.outcome;
        let (n_timers, n_steps) = match outcome.cycle {
            Certainty::None | Certainty::Possible => return,
            // A scenario is judged once all its calls have come to rest.
            _ if self.coordinator.is_running => return,
            Certainty::Likely => (LIKELY_TIMERS, LIKELY_STEPS),
            Certainty::Certain => (1, CERTAIN_STEPS),
        };
        if self.n_timers_in_cycle >= n_timers || outcome.n_steps > outcome.cycle_step + n_steps {
            self.stop(Stop::Cycle);
        }
    }
}
