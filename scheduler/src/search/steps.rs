//! The steps of an execution, built from its events.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::places::{Call, Effect};
use super::runs::{Ending, Run, Runs};
use crate::shared::{Event, EventKind};

/// A thread, or a task of tokio.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Actor {
    Thread(usize),
    Task(usize),
    Clock,
}

/// A step.
#[derive(Clone, Debug)]
pub(super) struct Row {
    pub(super) actor: Actor,
    pub(super) what: &'static str,
    pub(super) call: Call,
    /// The address of the lock.
    pub(super) lock: Option<u64>,
    /// The rows in which the lock's holders took it.
    pub(super) holders: Vec<usize>,
    /// The number of the step's first event.
    pub(super) event: usize,
    /// The address of the task, or 0.
    pub(super) header: usize,
    /// The address of the object, or 0.
    pub(super) object: u64,
}

/// The steps so far.
#[derive(Default)]
pub(super) struct Rows {
    pub(super) rows: Vec<Row>,
    /// The last row of each actor that has not ended.
    last: BTreeMap<Actor, usize>,
    /// The rows in which the locks that are held were taken.
    held: Vec<usize>,
    /// For each actor that waits on a condition variable, the row of the lock that it released.
    released: BTreeMap<Actor, usize>,
}

impl Rows {
    pub(super) fn of_last_execution(runs: &mut Runs<'_>) -> Rows {
        let (shared, mut rows) = (runs.server.shared(), Rows::default());
        let events = &shared.events[..shared.outcome.n_events];
        let calls = Vec::from_iter(
            events
                .iter()
                .map(|event| runs.places.call(&event.frames[..event.n_frames])),
        );
        // The two counts of an `Arc` share 16 aligned bytes. They are noise unless the code looks at them.
        let has =
            |call: &Option<Call>, effect| call.as_ref().is_some_and(|call| call.effect == effect);
        let readers = events
            .iter()
            .zip(&calls)
            .filter(|(_, call)| has(call, Effect::ReadsCounts));
        let read = BTreeSet::from_iter(readers.map(|(event, _)| event.value / 16));
        for (event, call) in events.iter().zip(calls) {
            let call = call
                .filter(|call| call.effect != Effect::Counts || read.contains(&(event.value / 16)));
            let n_before = rows.rows.len();
            rows.add(event, call);
            for row in &mut rows.rows[n_before..] {
                (row.event, row.header, row.object) = (event.number, event.header, event.value);
            }
        }
        rows
    }

    /// Returns the steps up to a failure.
    pub(super) fn ending_in(mut self, run: &Run) -> Vec<Row> {
        let main = Actor::Thread(run.outcome.test_thread);
        match run.ending {
            Ending::Deadlock | Ending::OnlyTimers | Ending::Steps => {
                if run.goes_on_beside_cycle() {
                    let holds = |actor| self.held.iter().any(|row| self.rows[*row].actor == actor);
                    self.last.retain(|actor, row| {
                        let Row { what, lock, .. } = self.rows[*row];
                        what == "waits" && (lock.is_some() || holds(*actor) || *actor == main)
                    });
                }
                self.add_stuck();
            }
            // The steps after the test's last panic only unwind.
            Ending::Failed(_) => {
                let last = self
                    .rows
                    .iter()
                    .rposition(|row| row.what == "panics" && row.actor == main);
                self.rows.truncate(last.map_or(usize::MAX, |last| last + 1));
            }
            _ => {}
        }
        self.rows
    }

    fn add(&mut self, event: &Event, call: Option<Call>) {
        let actor = if event.task > 0 {
            Actor::Task(event.task)
        } else {
            Actor::Thread(event.thread)
        };
        match (event.kind, call) {
            (EventKind::Ends, _) => drop(self.last.remove(&actor)),
            (EventKind::Suspends, _) => self.suspend(actor),
            (EventKind::Releases, _) => self.release(actor, event.value),
            (EventKind::Acquires, Some(call)) => {
                let hold = (actor, Some(event.value));
                self.held
                    .retain(|row| (self.rows[*row].actor, self.rows[*row].lock) != hold);
                self.poll_lock(actor, call, event.value);
            }
            (EventKind::Awaits, Some(call)) => {
                self.poll_lock(actor, call.clone(), event.value);
                self.block(actor, call);
            }
            (EventKind::Delay, _) => {
                let operation = format!("{:?}", Duration::from_nanos(event.value));
                self.push(
                    Actor::Clock,
                    "runs ahead",
                    Call {
                        operation,
                        ..Call::default()
                    },
                    None,
                );
            }
            (EventKind::Blocks, Some(call))
                if call.effect == Effect::Drives && self.last.contains_key(&actor) =>
            {
                self.suspend(actor)
            }
            (EventKind::Blocks, Some(call)) => self.block(actor, call),
            (_, Some(call)) if call.effect == Effect::Drives => {}
            (EventKind::Operation, Some(call)) => self.operation(actor, call, event.value),
            (EventKind::Resumes, Some(call)) => self.resume(actor, "goes on", call),
            (EventKind::TimesOut, Some(call)) => self.resume(actor, "times out", call),
            (EventKind::Panics, Some(call)) => self.push(
                actor,
                "panics",
                Call {
                    place: call.place,
                    is_in_test: call.is_in_test,
                    ..Call::default()
                },
                None,
            ),
            (_, None) => {}
        }
    }

    fn push(&mut self, actor: Actor, what: &'static str, call: Call, lock: Option<u64>) {
        if actor != Actor::Clock {
            self.last.insert(actor, self.rows.len());
        }
        if matches!(what, "takes" | "got") {
            self.held.push(self.rows.len());
        }
        self.rows.push(Row {
            actor,
            what,
            call,
            lock,
            holders: Vec::new(),
            event: 0,
            header: 0,
            object: 0,
        });
    }

    fn operation(&mut self, actor: Actor, call: Call, address: u64) {
        let is_repeated = |row: &Row| {
            row.actor == actor && row.what == "does" && row.call == call && call.is_repeating
        };
        let last = self.last.get(&actor).map(|row| &self.rows[*row]);
        let continues = last.is_some_and(|last| {
            last.call.is_at(&call) && (call.is_in_library || last.lock == Some(address))
        });
        match call.effect {
            Effect::Locks | Effect::Unlocks if call.is_custom && continues => {}
            Effect::Locks => self.push(actor, "takes", call, Some(address)),
            Effect::Unlocks => {
                self.release(actor, address);
                self.push(
                    actor,
                    "frees",
                    Call {
                        operation: String::new(),
                        ..call
                    },
                    Some(address),
                );
            }
            _ if self.rows.last().is_some_and(is_repeated) => {}
            // A function that ends in a system call leaves no frame. Only a wake-up is such a step.
            _ if call.operation.is_empty() => self.push(
                actor,
                "does",
                Call {
                    operation: "wake".to_owned(),
                    ..call
                },
                None,
            ),
            _ => self.push(actor, "does", call, None),
        }
    }

    fn release(&mut self, actor: Actor, lock: u64) {
        let holders = self.holders(Some(lock));
        let own = holders.iter().rfind(|row| self.rows[**row].actor == actor);
        let own = own.or(holders.first());
        self.held.retain(|row| Some(row) != own);
    }

    /// Makes an actor's last operation the acquisition of an async lock.
    fn poll_lock(&mut self, actor: Actor, call: Call, lock: u64) {
        let is_same =
            |row: &usize| self.rows[*row].call.is_at(&call) && self.rows[*row].what == "does";
        match self.last.get(&actor).copied().filter(is_same) {
            Some(row) => {
                (self.rows[row].what, self.rows[row].lock) = ("takes", Some(lock));
                self.held.push(row);
            }
            None => self.push(actor, "takes", call, Some(lock)),
        }
    }

    /// Marks an actor's last operation as one that is pending.
    fn suspend(&mut self, actor: Actor) {
        if let Some(row) = self
            .last
            .get(&actor)
            .map(|row| &mut self.rows[*row])
            .filter(|row| row.what == "does")
        {
            row.what = "waits";
        }
    }

    fn block(&mut self, actor: Actor, call: Call) {
        let is_same =
            |row: &usize| self.rows[*row].call.is_at(&call) && self.rows[*row].what != "waits";
        match self.last.get(&actor).copied().filter(is_same) {
            Some(row) => {
                self.held.retain(|held| *held != row);
                (self.rows[row].what, self.rows[row].call) = ("waits", call.clone());
                self.rows[row].holders = self.holders(self.rows[row].lock);
            }
            None => self.push(actor, "waits", call.clone(), None),
        }
        let own = self
            .held
            .iter()
            .rposition(|row| self.rows[*row].actor == actor);
        if let Some(own) = own.filter(|_| call.effect == Effect::Waits) {
            self.released.insert(actor, self.held.remove(own));
        }
    }

    fn resume(&mut self, actor: Actor, what: &'static str, call: Call) {
        self.held.extend(self.released.remove(&actor));
        let lock = self
            .last
            .get(&actor)
            .and_then(|row| self.rows[*row].lock)
            .filter(|_| call.effect == Effect::Locks);
        self.push(actor, if lock.is_some() { "got" } else { what }, call, lock);
    }

    fn holders(&self, lock: Option<u64>) -> Vec<usize> {
        self.held
            .iter()
            .copied()
            .filter(|row| lock.is_some() && self.rows[*row].lock == lock)
            .collect()
    }

    fn add_stuck(&mut self) {
        for row in std::mem::take(&mut self.last).into_values() {
            let row = self.rows[row].clone();
            self.rows.push(Row {
                what: "STUCK",
                event: usize::MAX,
                holders: self.holders(row.lock.filter(|_| row.what == "waits")),
                ..row
            });
        }
    }
}
