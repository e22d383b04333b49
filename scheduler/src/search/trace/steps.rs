//! The steps of an execution, built from its events. The holders of locks come from the same events
//! that the execution gave to its wait-for graph.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::faults::InjectedFault;
use crate::search::base::places::{Call, Effect, ObjectKind, Places};
use crate::search::executor::run::{Ending, Run};
use crate::search::executor::runs::Runs;
use crate::shared::{Actor, Event, EventKind, LockEvent, Shared, Tally, apply_observed};
use crate::waits::internal::{self as waits, Hold, Mode, Target, WaitGraph};

/// The two counts of an `Arc` share this many aligned bytes.
const ARC_COUNTS_BYTES: u64 = 16;

/// A function that says what a fault did.
pub(crate) type DescribeFault = fn(&InjectedFault) -> String;

/// The kind of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StepKind {
    Operation,
    Acquire,
    AcquireAfterWait,
    Release,
    Wait,
    Resume,
    Timeout,
    Panic,
    Fault,
    /// Time runs ahead of the threads.
    Clock,
    /// The step that a passing schedule takes at this point.
    Overtaken,
    /// Steps that were not recorded.
    Gap,
    /// A wait that never ends.
    Stuck,
    /// The last step of an actor that never ends, but is not known to wait.
    Unfinished,
}

/// A step.
#[derive(Clone, Debug)]
pub(crate) struct Row {
    pub(crate) actor: Actor,
    pub(crate) kind: StepKind,
    pub(crate) call: Call,
    /// The address of the lock.
    pub(crate) lock: Option<usize>,
    pub(crate) mode: Option<Mode>,
    /// The guards of the awaited lock, each with the row of its acquisition.
    pub(crate) holders: Vec<Hold<Actor, usize>>,
    /// The actor whose end is awaited.
    pub(crate) joins: Option<Actor>,
    /// `true` if a wait suspends a future, and leaves its thread free.
    pub(crate) is_await: bool,
    /// `true` if a timer would end the wait.
    pub(crate) is_timed: bool,
    /// The thread that took the step.
    pub(crate) thread: usize,
    /// The number of the step's first event.
    pub(crate) event: usize,
    /// The address of the task, or 0.
    pub(crate) header: usize,
    /// The address of the object, or 0.
    pub(crate) object: u64,
}

/// The steps so far.
#[derive(Default)]
pub(crate) struct Rows {
    pub(crate) rows: Vec<Row>,
    /// The last row of each actor that has not ended.
    last: BTreeMap<Actor, usize>,
    /// The guards. A site is the index of a row.
    graph: WaitGraph<Actor, usize, usize>,
    /// The row in which each actor last acquired each lock.
    acquisitions: BTreeMap<(Actor, usize), usize>,
    /// The `Arc`s whose counts the code has looked at.
    inspected_arcs: BTreeSet<u64>,
    /// The number of the last event.
    last_event: usize,
    /// The number of rows up to the last gap.
    n_before_gap: usize,
    /// The faults that are injected in the execution.
    faults: Vec<Call>,
}

impl StepKind {
    /// Returns `true` for the rows that show the final state of a hang.
    pub(crate) fn is_final(self) -> bool {
        matches!(self, StepKind::Stuck | StepKind::Unfinished)
    }
}

impl Row {
    fn waits_for_lock(&self) -> bool {
        self.kind == StepKind::Wait && self.lock.is_some()
    }
}

impl Rows {
    /// Returns the empty steps of an execution with these injected faults.
    pub(crate) fn new(
        places: &mut Places<'_>,
        injected_faults: &[InjectedFault],
        describe: DescribeFault,
    ) -> Rows {
        let mut rows = Rows::default();
        for injected_fault in injected_faults {
            let origin = places.origin(&injected_fault.point.stack);
            rows.faults.push(Call {
                place: origin.map(|origin| origin.place).unwrap_or_default(),
                operation: describe(injected_fault),
                ..Call::default()
            });
        }
        rows
    }

    pub(crate) fn of_last_execution(runs: &mut Runs<'_>, describe: DescribeFault) -> Rows {
        let shared = runs.server.shared();
        let mut rows = Rows::new(&mut runs.places, &shared.faults.injected_faults, describe);
        rows.add_events(&mut runs.places, &shared.events[..shared.outcome.n_events]);
        rows
    }

    pub(crate) fn add_events(&mut self, places: &mut Places<'_>, events: &[Event]) {
        let mut calls = Vec::new();
        for event in events {
            let call = places.call(&event.frames[..event.n_frames]);
            if call
                .as_ref()
                .is_some_and(|call| call.effect == Effect::ReadsCounts)
            {
                self.inspected_arcs.insert(event.value / ARC_COUNTS_BYTES);
            }
            calls.push(call);
        }

        for (event, call) in events.iter().zip(calls) {
            // The counts of an `Arc` are noise unless the code looks at them.
            let is_inspected = self
                .inspected_arcs
                .contains(&(event.value / ARC_COUNTS_BYTES));
            let call = call.filter(|call| call.effect != Effect::Counts || is_inspected);
            if event.number > self.last_event + 1 {
                self.add_gap();
            }
            self.last_event = event.number;
            let n_before = self.rows.len();
            self.add(event, call);
            for row in &mut self.rows[n_before..] {
                row.event = event.number;
                row.thread = event.thread;
                row.header = event.header;
                row.object = event.value;
            }
        }
    }

    fn add_gap(&mut self) {
        if self.rows.last().is_none_or(|row| row.kind != StepKind::Gap) {
            let row_idx = self.push(Actor::Clock, StepKind::Gap, Call::default());
            self.rows[row_idx].event = self.last_event + 1;
            self.n_before_gap = row_idx;
        }
    }

    /// Returns the steps up to the failure that was recorded last.
    pub(crate) fn ending_in(mut self, shared: &Shared, run: &Run) -> Vec<Row> {
        let main = Actor::Thread(run.outcome.test_thread);
        if run.goes_on_beside_cycle() {
            let free = self.free_actors(shared);
            let holders = BTreeSet::from_iter(self.graph.holds().map(|(_, hold)| hold.holder));
            self.last.retain(|actor, row_idx| {
                let row = &self.rows[*row_idx];
                // Any thread that still runs may end these waits.
                let awaits_signal = matches!(
                    row.call.object_kind,
                    Some(ObjectKind::Channel | ObjectKind::Condvar | ObjectKind::Notify)
                );
                row.kind == StepKind::Wait
                    && !free.contains(actor)
                    && (row.lock.is_some()
                        || holders.contains(actor)
                        || (*actor == main && !awaits_signal))
            });
        }
        if run.ending.is_hang() {
            self.add_final_rows();
        } else if let Ending::Failed(_) = run.ending {
            // The steps after the test's last panic only unwind.
            let panic_idx = self
                .rows
                .iter()
                .rposition(|row| row.kind == StepKind::Panic && row.actor == main);
            self.rows
                .truncate(panic_idx.map_or(usize::MAX, |idx| idx + 1));
            // A thread that keeps waiting in one row may have met a later holder.
            let n_rows = self.rows.len();
            for row in &mut self.rows {
                row.holders.retain(|hold| hold.site < n_rows);
            }
        }
        self.rows
    }

    /// Returns the actors that a cycle beside them does not keep from going on.
    fn free_actors(&self, shared: &Shared) -> BTreeSet<Actor> {
        let rows = Vec::from_iter(self.last.values().map(|row_idx| &self.rows[*row_idx]));
        let mut free = BTreeSet::new();
        loop {
            let n_free = free.len();
            for row in &rows {
                if self.can_go_on(shared, row, &free) {
                    free.insert(row.actor);
                }
            }
            if free.len() == n_free {
                return free;
            }
        }
    }

    fn can_go_on(&self, shared: &Shared, row: &Row, free: &BTreeSet<Actor>) -> bool {
        if let Some(lock) = row.lock.filter(|_| row.kind == StepKind::Wait) {
            let holds = self.graph.holds_of(lock);
            return !holds.is_empty() && holds.iter().all(|hold| free.contains(&hold.holder));
        }
        if let Some(joined) = row.joins.filter(|actor| self.last.contains_key(actor)) {
            return free.contains(&joined);
        }
        // The recording ends when the cycle has closed, and the execution later.
        let slot = Tally::slot(row.actor);
        if shared.whole.each[slot] > shared.tally.each[slot] {
            return true;
        }
        // No timer helps a future whose thread is blocked in another task.
        let mut others = self.last.values().map(|row_idx| &self.rows[*row_idx]);
        row.is_timed
            && !others.any(|other| {
                other.thread == row.thread
                    && other.waits_for_lock()
                    && !other.is_await
                    && self.holds(row.actor, other.lock)
            })
    }

    fn holds(&self, actor: Actor, lock: Option<usize>) -> bool {
        self.graph
            .holds()
            .any(|(held, hold)| Some(held) == lock && hold.holder == actor)
    }

    fn add(&mut self, event: &Event, call: Option<Call>) {
        let actor = Actor::of(event.thread, event.task);
        match (event.kind, call) {
            (EventKind::Ends, _) => _ = self.last.remove(&actor),
            (EventKind::Suspends, _) => self.suspend(actor),
            (EventKind::Lock(event), call) => self.add_lock_event(actor, event, call),
            (EventKind::Fault, _) => {
                if let Some(call) = self.faults.get(event.value as usize) {
                    self.push(actor, StepKind::Fault, call.clone());
                }
            }
            (EventKind::Delay, _) => {
                let operation = format!("{:?}", Duration::from_nanos(event.value));
                self.push(
                    Actor::Clock,
                    StepKind::Clock,
                    Call {
                        operation,
                        ..Call::default()
                    },
                );
            }
            (EventKind::Blocks, Some(call))
                if call.effect == Effect::Drives && self.last.contains_key(&actor) =>
            {
                self.suspend(actor);
            }
            (EventKind::Blocks, Some(call)) => {
                let row = self.wait(actor, call);
                row.is_await = false;
                row.is_timed = event.has_deadline;
            }
            (_, Some(call)) if call.effect == Effect::Drives => {}
            (EventKind::Operation, Some(call)) => self.operation(actor, call, event.value),
            // A woken thread may find the lock taken again, so only its acquisition is a step. The
            // waiter of a `Once` has none.
            (EventKind::Resumes, Some(call))
                if call.object_kind != Some(ObjectKind::Once)
                    && self.last_row(actor).is_some_and(Row::waits_for_lock) => {}
            (EventKind::Resumes, Some(call)) => _ = self.push(actor, StepKind::Resume, call),
            (EventKind::TimesOut, Some(call)) => _ = self.push(actor, StepKind::Timeout, call),
            (EventKind::Panics, Some(Call { place, column, .. })) => {
                self.push(
                    actor,
                    StepKind::Panic,
                    Call {
                        place,
                        column,
                        ..Call::default()
                    },
                );
            }
            (_, None) => {}
        }
    }

    fn add_lock_event(&mut self, actor: Actor, event: LockEvent, call: Option<Call>) {
        match (event, call) {
            (LockEvent::Request(Target::Lock(lock, mode), site), Some(call)) => {
                let holders = self.graph.holds_of(lock).to_vec();
                let row = self.wait(actor, call);
                row.lock = Some(lock);
                row.mode = Some(mode);
                row.holders = holders;
                row.is_await = site.is_async;
            }
            (LockEvent::Request(Target::Join(other), _), Some(call)) => {
                if let Some(row_idx) = self.last_at(actor, &call) {
                    self.rows[row_idx].joins = Some(other);
                }
            }
            (LockEvent::Acquire(lock, mode, _), Some(call)) => {
                // A guard lives on through the wait on a condition variable, and keeps its row.
                let is_relock =
                    call.effect == Effect::Waits && self.acquisitions.contains_key(&(actor, lock));
                if !is_relock {
                    let row_idx = self.acquire(actor, call, lock, mode);
                    self.acquisitions.insert((actor, lock), row_idx);
                } else if self.last_row(actor).is_some_and(Row::waits_for_lock) {
                    self.acquire(actor, call, lock, mode);
                }
                let event = waits::Event::Acquire(lock, mode, self.acquisitions[&(actor, lock)]);
                apply_observed(&mut self.graph, actor, event);
            }
            (LockEvent::Convert(lock, mode), call) => {
                if let Some(call) = call {
                    self.acquire(actor, call, lock, mode);
                }
                self.graph.apply(actor, waits::Event::Convert(lock, mode));
            }
            (LockEvent::Release(lock), _) => {
                // While a thread unwinds, the first atomic that it writes is the lock's poison flag.
                if let Some(row) = self.rows.last_mut()
                    && (row.actor, row.kind) == (actor, StepKind::Release)
                    && row
                        .lock
                        .is_some_and(|it| !self.acquisitions.contains_key(&(actor, it)))
                {
                    row.lock = Some(lock);
                }
                self.graph.apply(actor, waits::Event::Release(lock));
            }
            _ => {}
        }
    }

    /// Adds a row, and returns its index.
    fn push(&mut self, actor: Actor, kind: StepKind, call: Call) -> usize {
        let row_idx = self.rows.len();
        if actor != Actor::Clock && kind != StepKind::Fault {
            self.last.insert(actor, row_idx);
        }
        self.rows.push(Row {
            actor,
            kind,
            call,
            lock: None,
            mode: None,
            holders: Vec::new(),
            joins: None,
            is_await: false,
            is_timed: false,
            thread: 0,
            event: 0,
            header: 0,
            object: 0,
        });
        row_idx
    }

    fn last_row(&self, actor: Actor) -> Option<&Row> {
        Some(&self.rows[*self.last.get(&actor)?])
    }

    /// Returns the index of an actor's last row, if that belongs to a call and has not completed it.
    fn last_at(&self, actor: Actor, call: &Call) -> Option<usize> {
        let row_idx = *self.last.get(&actor)?;
        let row = &self.rows[row_idx];
        let is_complete = matches!(row.kind, StepKind::Acquire | StepKind::AcquireAfterWait);
        // After a gap, the same line is probably another call.
        (row.call.is_at(call) && !is_complete && row_idx >= self.n_before_gap).then_some(row_idx)
    }

    fn operation(&mut self, actor: Actor, mut call: Call, address: u64) {
        // A lock that code under test implements takes several steps for one call.
        if call.is_custom
            && matches!(call.effect, Effect::Locks | Effect::Unlocks)
            && let Some(row_idx) = self.last_at(actor, &call)
            && (call.is_in_library || self.rows[row_idx].object == address)
        {
            return;
        }
        if call.effect == Effect::Unlocks {
            call.operation.clear();
            let row_idx = self.push(actor, StepKind::Release, call);
            self.rows[row_idx].lock = Some(address as usize);
            return;
        }
        if call.is_repeating
            && let Some(row) = self.rows.last()
            && (row.actor, row.kind, &row.call) == (actor, StepKind::Operation, &call)
        {
            return;
        }
        // A function that ends in a system call leaves no frame. Only a wake-up is such a step.
        if call.operation.is_empty() {
            call.operation = "wake".to_owned();
        }
        self.push(actor, StepKind::Operation, call);
    }

    /// Shows that a call has got its lock, and returns the index of that row.
    fn acquire(&mut self, actor: Actor, call: Call, lock: usize, mode: Mode) -> usize {
        let row_idx = match self.last_at(actor, &call) {
            Some(row_idx) if self.rows[row_idx].kind == StepKind::Operation => {
                self.rows[row_idx].kind = StepKind::Acquire;
                self.rows[row_idx].call = call;
                row_idx
            }
            Some(_) => self.push(actor, StepKind::AcquireAfterWait, call),
            None => self.push(actor, StepKind::Acquire, call),
        };
        self.rows[row_idx].lock = Some(lock);
        self.rows[row_idx].mode = Some(mode);
        row_idx
    }

    /// Marks an actor's last operation as one that is pending.
    fn suspend(&mut self, actor: Actor) {
        let Some(row_idx) = self.last.get(&actor) else {
            return;
        };
        let row = &mut self.rows[*row_idx];
        if row.kind == StepKind::Operation {
            row.kind = StepKind::Wait;
            row.is_await = true;
            row.is_timed = row.call.has_timer;
        }
    }

    /// Shows that a call waits, and returns that row.
    fn wait(&mut self, actor: Actor, call: Call) -> &mut Row {
        let row_idx = match self.last_at(actor, &call) {
            Some(row_idx) => row_idx,
            None => self.push(actor, StepKind::Wait, call.clone()),
        };
        let row = &mut self.rows[row_idx];
        if !row.waits_for_lock() {
            row.kind = StepKind::Wait;
            row.call = call;
        }
        row
    }

    fn add_final_rows(&mut self) {
        for row_idx in std::mem::take(&mut self.last).into_values() {
            let mut row = self.rows[row_idx].clone();
            row.event = usize::MAX;
            if row.kind == StepKind::Wait {
                row.kind = StepKind::Stuck;
                row.holders = row
                    .lock
                    .map_or_else(Vec::new, |lock| self.graph.holds_of(lock).to_vec());
            } else {
                if row.kind == StepKind::Release {
                    row.lock = None;
                    row.call.object_kind = None;
                    row.call.operation = "somewhere after this line".to_owned();
                }
                row.kind = StepKind::Unfinished;
            }
            self.rows.push(row);
        }
    }
}
