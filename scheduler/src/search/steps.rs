//! The table of steps of a failure, built from the events of its execution.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde_json::{Value, json};

use super::places::{Call, Effect, Places};
use super::runs::Ending;
use crate::settings::Settings;
use crate::shared::{Event, EventKind, Shared};

/// A finished table.
#[derive(Default)]
pub(super) struct Table {
    pub(super) rows: Vec<Value>,
    /// The names of the tasks that are stuck.
    pub(super) stuck: Vec<String>,
    /// `true` if the execution had earlier events than those recorded.
    pub(super) is_partial: bool,
}

/// A thread, or a task of tokio.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Actor {
    Thread(usize),
    Task(usize),
    Clock,
}

#[derive(Clone, Debug)]
struct Row {
    actor: Actor,
    what: &'static str,
    call: Call,
    /// The address of the lock.
    lock: Option<u64>,
    /// The rows in which the lock's holders took it.
    holders: Vec<usize>,
}

/// A table under construction.
#[derive(Default)]
struct Rows {
    rows: Vec<Row>,
    /// The last row of each actor that has not ended.
    last: BTreeMap<Actor, usize>,
    /// The rows in which the locks that are held were taken.
    held: Vec<usize>,
    /// For each actor that waits on a condition variable, the row of the lock that it released.
    released: BTreeMap<Actor, usize>,
}

/// Builds the table of the last execution.
pub(super) fn table(shared: &Shared, settings: &Settings, ending: Ending) -> Table {
    let n_events = shared.outcome.n_events;
    let mut places = Places::new(settings);
    let mut rows = Rows::default();
    for event in &shared.events[..n_events] {
        rows.add(event, places.call(&event.frames[..event.n_frames]));
    }

    match ending {
        Ending::Deadlock | Ending::OnlyTimers | Ending::Steps => rows.add_stuck(),
        // The steps after the test's last panic only unwind.
        _ => {
            let main = Actor::Thread(shared.outcome.test_thread);
            let last = rows
                .rows
                .iter()
                .rposition(|row| row.what == "panics" && row.actor == main);
            rows.rows.truncate(
                last.filter(|_| matches!(ending, Ending::Failed(_)))
                    .map_or(usize::MAX, |last| last + 1),
            );
        }
    }
    let names = names(&rows.rows, shared);
    let stuck = rows.rows.iter().filter(|row| row.what == "STUCK");
    Table {
        stuck: stuck.map(|row| names[&row.actor].clone()).collect(),
        rows: render(&rows.rows, &names),
        is_partial: n_events < shared.tally.all,
    }
}

impl Rows {
    fn add(&mut self, event: &Event, call: Option<Call>) {
        let actor = if event.task > 0 {
            Actor::Task(event.task)
        } else {
            Actor::Thread(event.thread)
        };
        let call = call.filter(|call| call.effect != Effect::Counts);
        match (event.kind, call) {
            (EventKind::Ends, _) => drop(self.last.remove(&actor)),
            (EventKind::Suspends, _) => self.suspend(actor),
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
                let holders = self.holders(Some(address));
                let own = holders
                    .iter()
                    .rfind(|row| self.rows[**row].actor == actor)
                    .or(holders.first());
                self.held.retain(|row| Some(row) != own);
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
                holders: self.holders(row.lock),
                ..row
            });
        }
    }
}

/// Names the actors. Those without a name of their own are numbered in the order in which they
/// were started, and so are those that share one.
fn names(rows: &[Row], shared: &Shared) -> BTreeMap<Actor, String> {
    let mut names: BTreeMap<Actor, String> = BTreeMap::new();
    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    for actor in rows
        .iter()
        .map(|row| row.actor)
        .collect::<BTreeSet<Actor>>()
    {
        names.entry(actor).or_insert_with(|| {
            let own = match actor {
                Actor::Clock => "clock".into(),
                Actor::Thread(thread) if thread == shared.outcome.test_thread => "main".into(),
                Actor::Thread(thread) => String::from_utf8_lossy(&shared.names[thread]),
                Actor::Task(_) => "".into(),
            };
            let own = own.trim_end_matches('\0');
            let own = if own.is_empty() || own.starts_with("tokio-r") {
                "task"
            } else {
                own
            };
            let count = counts.entry(own.to_owned()).or_default();
            *count += 1;
            match (own, *count) {
                ("task", n) => format!("task {n}"),
                (_, 1) => own.to_owned(),
                (_, n) => format!("{own} ({n})"),
            }
        });
    }
    names
}

fn render(rows: &[Row], names: &BTreeMap<Actor, String>) -> Vec<Value> {
    let mut locks: BTreeMap<u64, usize> = BTreeMap::new();
    let mut render = |(index, row): (usize, &Row)| {
        let next = locks.len() + 1;
        let number = row
            .lock
            .map(|lock| format!(" #{}", locks.entry(lock).or_insert(next)));
        let object = format!("{}{}", row.call.operation, number.unwrap_or_default());
        let mut step = json!({"step": index + 1, "task": names[&row.actor], "what": row.what, "object": object.trim()});
        if row.actor != Actor::Clock {
            (step["file"], step["line"]) = (json!(row.call.place.0), json!(row.call.place.1));
        }
        let holder = |held: &usize| {
            let (file, line) = &rows[*held].call.place;
            format!("{}, since {file}:{line}", names[&rows[*held].actor])
        };
        if !row.holders.is_empty() {
            step["held_by"] = json!(
                row.holders
                    .iter()
                    .map(holder)
                    .collect::<Vec<_>>()
                    .join("; ")
            );
        }
        step
    };
    rows.iter().enumerate().map(&mut render).collect()
}
