//! The recording of events with their stack traces, for the table of steps of a failure.

use std::sync::atomic::Ordering;

use super::{Access, Execution};
use crate::shared::{Actor, EVENTS_MAX, EventKind, LockEvent, Recording, Shared, Tally};
use crate::sys;
use crate::trace::EntryKind;

/// The number of events that are recorded at the end of an execution, and at the end of each thread
/// and task, which may have been stuck for long.
const LAST_EVENTS: usize = EVENTS_MAX / 4;
const LAST_EVENTS_PER_ACTOR: usize = 48;
/// The number of events that are recorded before the focus. `LAST_EVENTS` follow it.
const EARLIER_EVENTS: usize = 512;

impl Execution {
    /// Records an event of the calling thread if the plan asks for that, and returns its index.
    #[inline]
    pub(super) fn record(&mut self, me: usize, kind: EventKind, value: u64) -> Option<usize> {
        match self.shared.plan.recording {
            Recording::Off => None,
            Recording::Counts | Recording::Records | Recording::Streams => {
                self.count_and_store(me, kind, value)
            }
            Recording::Details => {
                self.detail_event(me, kind, value);
                self.trace_event(me, kind);
                None
            }
            Recording::Traces => {
                self.trace_event(me, kind);
                None
            }
        }
    }

    #[cold]
    fn trace_event(&mut self, me: usize, kind: EventKind) {
        match kind {
            EventKind::Operation => self.trace_step(me),
            EventKind::Resumes | EventKind::TimesOut => self.trace_resumption(me),
            EventKind::Panics => self.trace(me, EntryKind::Panic),
            EventKind::Ends => self.trace(me, EntryKind::End),
            EventKind::Lock(event) => self.trace_lock_event(me, event),
            EventKind::Blocks | EventKind::Delay | EventKind::Suspends | EventKind::Fault => {}
        }
    }

    #[cold]
    fn count_and_store(&mut self, me: usize, kind: EventKind, value: u64) -> Option<usize> {
        let frame = *self.top(me);
        let has_place = !matches!(
            kind,
            EventKind::Ends
                | EventKind::Suspends
                | EventKind::Fault
                | EventKind::Lock(LockEvent::Release(_))
        );
        if has_place && !frame.has_user && kind != EventKind::Delay {
            return None;
        }
        let is_streamed = self.shared.plan.recording == Recording::Streams;
        if is_streamed && self.shared.outcome.n_events == EVENTS_MAX {
            self.hand_over_events();
        }
        let actor = Tally::slot(Actor::of(me, frame.task));
        let Shared {
            tally,
            totals,
            plan,
            outcome,
            focus,
            ..
        } = &mut *self.shared;
        tally.all += 1;
        tally.each[actor] += 1;
        let index = outcome.n_events;
        let is_late = tally.all + LAST_EVENTS > totals.all;
        let is_actors_last = tally.each[actor] + LAST_EVENTS_PER_ACTOR > totals.each[actor]
            && index < EVENTS_MAX - 2 * LAST_EVENTS - EARLIER_EVENTS;
        let number = tally.all;
        let is_in_focus =
            (focus.saturating_sub(EARLIER_EVENTS)..*focus + LAST_EVENTS).contains(&number);
        if plan.recording == Recording::Counts
            || !(is_streamed
                || is_late
                || is_in_focus
                || is_actors_last
                || kind == EventKind::Fault)
            || index == EVENTS_MAX
        {
            return None;
        }
        self.shared.outcome.n_events += 1;
        let event = &mut self.shared.events[index];
        event.kind = kind;
        event.thread = me;
        event.task = frame.task;
        event.value = value;
        let header = self.tasks.iter().find(|(_, task)| **task == frame.task);
        event.header = header.map_or(0, |(address, _)| *address);
        event.number = number;
        event.has_deadline = false;
        event.n_frames = 0;
        if has_place {
            event.n_frames = sys::backtrace(&mut event.frames);
        }
        Some(index)
    }

    /// Waits until the search has read the events, and empties their buffer.
    fn hand_over_events(&mut self) {
        self.shared.is_full.store(true, Ordering::Release);
        while self.shared.is_full.load(Ordering::Acquire) {
            sys::poll(&mut [], 1);
        }
        self.shared.outcome.n_events = 0;
        for thread in &mut self.threads {
            thread.operation.event = None;
        }
    }

    /// Stores the object of the current operation: the first address that it writes, or else the
    /// first that it reads.
    pub(super) fn locate_object(&mut self, me: usize, address: usize, kind: Access) {
        let operation = &mut self.threads[me].operation;
        let Some(index) = operation.event else { return };
        let event = &mut self.shared.events[index];
        if kind == Access::Write || event.value == 0 {
            event.value = address as u64;
        }
        if kind == Access::Write {
            operation.event = None;
        }
    }
}
