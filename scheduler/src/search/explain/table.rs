//! The table of steps as the runner gets it: with names, and with periodic steps folded.
//!
//! A retry loop of three steps that runs 500 times becomes those three and one row for the repeats. At each row,
//! the period that saves the most rows is folded.

use std::collections::{BTreeMap, BTreeSet};

use super::divergence::Divergence;
use crate::json::{Value, json};
use crate::search::base::notes::Note;
use crate::search::base::places::{Effect, ObjectKind};
use crate::search::trace::signature::Signature;
use crate::search::trace::steps::{Row, StepKind};
use crate::search::trace::thread_names::given_name;
use crate::shared::Actor;
use crate::waits::internal::Mode;

/// The number of steps of the longest period that is folded.
const PERIOD_MAX: usize = 200;
/// The number of steps that a fold must save.
const FOLDED_MIN: usize = 8;

/// A finished table.
#[derive(Default)]
pub(crate) struct Table {
    pub(crate) steps: Vec<Value>,
    /// The names of the tasks that are stuck.
    pub(crate) stuck: Vec<String>,
    /// The names of the locks that they wait for.
    pub(crate) classes: BTreeSet<String>,
    pub(crate) notes: Vec<Note>,
    /// The account of a hang without a lock cycle.
    pub(crate) explanation: Vec<String>,
    pub(crate) signature: Option<Signature>,
    pub(crate) fingerprints: Vec<u32>,
    pub(crate) story: Option<Value>,
    /// The same story with more rows.
    pub(crate) long_story: Option<Value>,
}

/// The names of actors and locks.
#[derive(Clone)]
pub(crate) struct Names<'a> {
    /// The name that each thread has given itself, or nothing.
    threads: &'a [String],
    pub(crate) actors: BTreeMap<Actor, String>,
    n_namesakes: BTreeMap<&'a str, usize>,
    pub(crate) locks: BTreeMap<usize, LockName<'a>>,
}

/// The name of a lock.
#[derive(Clone)]
pub(crate) struct LockName<'a> {
    pub(crate) number: usize,
    /// The lock's declaration.
    pub(crate) class: Option<&'a str>,
    kind: Option<ObjectKind>,
}

impl Table {
    pub(crate) fn without_steps(reason: Note) -> Table {
        Table {
            notes: vec![reason],
            ..Table::default()
        }
    }
}

/// Renders the rows.
pub(crate) fn render(names: &Names<'_>, rows: &[Row], divergence: Option<&Divergence>) -> Table {
    let mut table = Table::default();
    let (before, after) = rows.split_at(divergence.map_or(0, |divergence| divergence.row));
    table
        .steps
        .extend(folded(before, |row| names.step(row, rows)));
    if let Some(divergence) = divergence {
        let marker = Row {
            kind: StepKind::Overtaken,
            holders: Vec::new(),
            ..divergence.overtaken.clone()
        };
        table.steps.push(names.step(&marker, rows));
    }
    table
        .steps
        .extend(folded(after, |row| names.step(row, rows)));

    for (number, step) in (1_usize..).zip(&mut table.steps) {
        step["step"] = json!(number);
    }
    for row in rows.iter().filter(|row| row.kind.is_final()) {
        table.stuck.push(names.actors[&row.actor].clone());
        table.classes.extend(names.class(row).map(str::to_owned));
    }
    table
}

/// Returns the steps of the rows. Of a period that repeats, only the first round is kept.
fn folded(mut rows: &[Row], step: impl Fn(&Row) -> Value) -> Vec<Value> {
    let mut steps = Vec::new();
    while !rows.is_empty() {
        // Of equal savings the last one wins, which is the shortest period.
        let (period, n_repeats) = (1..=PERIOD_MAX.min(rows.len() / 2))
            .rev()
            .map(|period| (period, count_repeats(rows, period)))
            .filter(|(period, n_repeats)| *n_repeats >= 2 && period * n_repeats >= FOLDED_MIN)
            .max_by_key(|(period, n_repeats)| period * n_repeats)
            .unwrap_or((1, 0));
        steps.extend(rows[..period].iter().map(&step));
        if n_repeats > 0 {
            let object = format!("the {period} above, {n_repeats} more times");
            steps.push(json!({"task": "", "kind": "repeat", "what": "repeats", "object": object}));
        }
        rows = &rows[period * (n_repeats + 1)..];
    }
    steps
}

fn count_repeats(rows: &[Row], period: usize) -> usize {
    let pairs = rows.iter().zip(&rows[period..]);
    let alike = pairs.take_while(|(a, b)| (a.actor, a.kind, &a.call) == (b.actor, b.kind, &b.call));
    alike.count() / period
}

impl<'a> Names<'a> {
    /// Numbers the actors in the order in which they were started, and the awaited locks first.
    pub(crate) fn new(
        threads: &'a [String],
        rows: &'a [Row],
        divergence: Option<&Divergence>,
    ) -> Names<'a> {
        let mut names = Names {
            threads,
            actors: BTreeMap::new(),
            n_namesakes: BTreeMap::new(),
            locks: BTreeMap::new(),
        };
        let passing = divergence.map(|divergence| &divergence.overtaken);
        for actor in BTreeSet::from_iter(rows.iter().chain(passing).map(|row| row.actor)) {
            names.add_actor(actor);
        }
        for row in rows.iter().filter(|row| row.kind.is_final()).chain(rows) {
            names.add_lock(row);
        }
        names
    }

    /// Numbers the lock of a row, unless it has a number.
    pub(crate) fn add_lock(&mut self, row: &'a Row) {
        let Some(lock) = row.lock else { return };
        let number = self.locks.len() + 1;
        let name = self.locks.entry(lock).or_insert(LockName {
            number,
            class: None,
            kind: None,
        });
        name.class = name.class.or(row.call.class.as_deref());
        // The wait on a condition variable takes a lock too, but says nothing of its kind.
        if row.call.effect != Effect::Waits {
            name.kind = name.kind.or(row.call.object_kind);
        }
    }

    /// Returns the name that a thread has given itself, unless that is the one of all tokio's.
    fn given_name(&self, actor: Actor) -> Option<&'a str> {
        match actor {
            Actor::Clock => Some("clock"),
            Actor::Thread(thread) => given_name(self.threads, thread),
            Actor::Task(_) => None,
        }
    }

    /// Gives an actor a name that no other has, unless it has one.
    pub(crate) fn add_actor(&mut self, actor: Actor) {
        if self.actors.contains_key(&actor) {
            return;
        }
        let given = self.given_name(actor).unwrap_or_default();
        let count = self.n_namesakes.entry(given).or_default();
        loop {
            *count += 1;
            let name = match (given, *count) {
                ("", n) => format!("task {n}"),
                (_, 1) => given.to_owned(),
                (_, n) => format!("{given} ({n})"),
            };
            // A thread may call itself `task 1`.
            if self.actors.values().all(|other| *other != name) {
                self.actors.insert(actor, name);
                return;
            }
        }
    }

    fn class<'r>(&'r self, row: &'r Row) -> Option<&'r str> {
        let lock = self.locks.get(&row.lock?)?;
        row.call.class.as_deref().or(lock.class)
    }

    /// Returns the task, place, verb, object and holders of a step.
    pub(crate) fn cells(&self, row: &Row, rows: &[Row]) -> [String; 5] {
        let step = self.step(row, rows);
        let [task, what, mut object, holders] = ["task", "what", "object", "held_by"]
            .map(|field| step[field].as_str().unwrap_or_default().to_owned());
        if let Some(class) = self.class(row) {
            object = format!("{object} ({class})");
        }
        let place = match &row.call.place {
            (file, _) if file.is_empty() => String::new(),
            (file, line) => format!("{file}:{line}"),
        };
        [task, place, what, object, holders]
    }

    fn step(&self, row: &Row, rows: &[Row]) -> Value {
        let (kind, what) = kind_and_verb(row);
        if row.kind == StepKind::Gap {
            return json!({"task": "", "kind": kind, "what": what, "object": "steps not recorded"});
        }
        let operation = &row.call.operation;
        let mut step = json!({
            "task": self.actors[&row.actor], "kind": kind, "what": what,
            "object": operation, "operation": operation, "class": self.class(row),
        });
        if !row.call.place.0.is_empty() {
            step["file"] = json!(row.call.place.0);
            step["line"] = json!(row.call.place.1);
            step["column"] = json!(row.call.column);
        }

        let mut object_kind = row.call.object_kind;
        if let Some(lock) = row.lock.and_then(|lock| self.locks.get(&lock)) {
            let name = format!("#{}", lock.number);
            step["object"] = json!(format!("{operation} {name}").trim());
            step["object_name"] = json!(name);
            step["object_id"] = json!(lock.number);
            object_kind = lock.kind.or(Some(ObjectKind::Lock));
        } else if let Some(name) = row.joins.and_then(|actor| self.actors.get(&actor)) {
            step["joins"] = json!(name);
            object_kind = Some(ObjectKind::Task);
        }
        if let Some(kind) = object_kind {
            step["object_kind"] = json!(object_kind_id(kind));
        } else if row.call.is_atomic {
            step["object_kind"] = json!("atomic");
        }
        if let Some(mode) = row.mode {
            step["mode"] = json!(mode_id(mode));
        }
        if row.is_await {
            step["awaits"] = json!(true);
        }
        if !row.holders.is_empty() {
            self.add_holders(&mut step, row, rows);
        }
        step
    }

    fn add_holders(&self, step: &mut Value, row: &Row, rows: &[Row]) {
        let mut texts = Vec::new();
        let mut holders = Vec::new();
        for hold in &row.holders {
            let Row { actor, call, .. } = &rows[hold.site];
            let task = &self.actors[actor];
            let (file, line) = &call.place;
            texts.push(format!("{task}, since {file}:{line}"));
            holders.push(json!({
                "task": task, "operation": call.operation, "mode": mode_id(hold.mode),
                "file": file, "line": line,
            }));
        }
        step["held_by"] = json!(texts.join("; "));
        step["holders"] = json!(holders);
    }
}

/// Returns the protocol's id for the kind of a step, and the word that the user sees.
fn kind_and_verb(row: &Row) -> (&'static str, &'static str) {
    match row.kind {
        StepKind::Operation if row.call.notifies => ("notify", "does"),
        StepKind::Operation => ("operation", "does"),
        StepKind::Acquire => ("acquire", "takes"),
        StepKind::AcquireAfterWait => ("acquire-after-wait", "got"),
        StepKind::Release => ("release", "frees"),
        StepKind::Wait => ("wait", "waits"),
        StepKind::Resume => ("resume", "goes on"),
        StepKind::Timeout => ("timeout", "times out"),
        StepKind::Panic => ("panic", "panics"),
        StepKind::Fault => ("fault", "FAULT"),
        StepKind::Clock => ("clock", "runs ahead"),
        StepKind::Overtaken => ("overtaken", "OVERTAKEN"),
        StepKind::Gap => ("gap", "GAP"),
        StepKind::Stuck => ("stuck", "STUCK"),
        StepKind::Unfinished => ("unfinished", "STUCK"),
    }
}

pub(crate) fn object_kind_id(kind: ObjectKind) -> &'static str {
    match kind {
        ObjectKind::Lock => "lock",
        ObjectKind::Shard => "shard",
        ObjectKind::Once => "once",
        ObjectKind::AsyncLock => "async-lock",
        ObjectKind::Semaphore => "semaphore",
        ObjectKind::Condvar => "condvar",
        ObjectKind::Channel => "channel",
        ObjectKind::Notify => "notify",
        ObjectKind::Task => "task",
    }
}

pub(crate) fn mode_id(mode: Mode) -> &'static str {
    match mode {
        Mode::Write => "write",
        Mode::Read => "read",
        Mode::RecursiveRead => "recursive-read",
        Mode::Upgradable => "upgradable",
        Mode::Upgrade => "upgrade",
        Mode::Reentrant => "reentrant",
        Mode::Permit => "permit",
    }
}
