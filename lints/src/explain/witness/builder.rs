//! A finding as an abstract program, with a source location and words for each operation.

use interlock_lockgraph::program::{
    Access, Channel, Move, MoveKind, Op, Outcome, Policy, Program, Task, Wait,
};
use interlock_source::{Acquisition, LockFamily, Mode};

use super::{FindingWitness, MAX_STATES, WitnessStep, WitnessVerdict};
use crate::Place;

/// The program of a finding.
#[derive(Default)]
pub(super) struct ProgramBuilder {
    program: Program,
    /// The captions of each task's operations.
    captions: Vec<Vec<Caption>>,
    /// The name of each lock.
    lock_names: Vec<String>,
    assumptions: Vec<String>,
    /// A task whose last wait has a time limit.
    timed: Option<usize>,
}

/// The location of an operation and its description. An operation without text is not shown.
#[derive(Clone)]
pub(super) struct Caption {
    place: Place,
    runs: Option<String>,
    waits: Option<String>,
}

impl Caption {
    pub(super) fn hidden(place: &Place) -> Caption {
        Caption {
            place: place.clone(),
            runs: None,
            waits: None,
        }
    }

    /// Returns a caption with one text, for an operation that never waits or is only seen waiting.
    pub(super) fn new(place: &Place, text: impl Into<String>) -> Caption {
        let text = Some(text.into());
        Caption {
            place: place.clone(),
            runs: text.clone(),
            waits: text,
        }
    }

    /// Returns the caption of an operation that may wait, such as "locks `a`" or "waits to lock
    /// `a`".
    pub(super) fn of_verb(place: &Place, verb: &str, object: &str) -> Caption {
        Caption {
            place: place.clone(),
            runs: Some(format!("{verb}s {object}")),
            waits: Some(format!("waits to {verb} {object}")),
        }
    }
}

impl ProgramBuilder {
    /// Adds a task with a thread of its own, and returns its index.
    pub(super) fn task(&mut self) -> usize {
        self.program.tasks.push(Task::default());
        self.captions.push(Vec::new());
        self.captions.len() - 1
    }

    /// Makes all tasks so far share one worker thread.
    pub(super) fn share_worker(&mut self) {
        for task in &mut self.program.tasks {
            task.worker = Some(0);
        }
    }

    /// Adds a lock with the policy of the library that `acquisition` uses, and returns its index.
    pub(super) fn lock_like(&mut self, name: &str, acquisition: &Acquisition) -> usize {
        match acquisition.family {
            LockFamily::Map => self.assume(format!("the keys are in one shard of `{name}`")),
            LockFamily::Semaphore => self.assume(format!("`{name}` has one permit left")),
            _ => {}
        }
        self.lock(name, policy(acquisition))
    }

    pub(super) fn lock(&mut self, name: &str, policy: Policy) -> usize {
        self.program.locks.push(policy);
        self.lock_names.push(name.to_owned());
        self.lock_names.len() - 1
    }

    pub(super) fn channel(&mut self, channel: Channel) -> usize {
        self.program.channels.push(channel);
        self.program.channels.len() - 1
    }

    pub(super) fn push(&mut self, task_idx: usize, op: Op, caption: Caption) {
        self.program.tasks[task_idx].ops.push(op);
        self.captions[task_idx].push(caption);
    }

    /// Appends an acquisition of the lock at `lock_idx`.
    pub(super) fn acquire(
        &mut self,
        task_idx: usize,
        lock_idx: usize,
        acquisition: &Acquisition,
        place: &Place,
    ) {
        let (name, operation) = (&self.lock_names[lock_idx], acquisition.operation);
        let verb = match (acquisition.family, acquisition.mode) {
            (LockFamily::Semaphore, _) => "take",
            (LockFamily::Mutex, _) => "lock",
            (_, Mode::Shared) => "read-lock",
            (_, Mode::Exclusive) => "write-lock",
        };
        let object = match acquisition.family {
            LockFamily::Map => format!("a shard of `{name}` in `{operation}`"),
            LockFamily::Semaphore => format!("a permit of `{name}`"),
            _ if acquisition.upgradable || acquisition.wait == Wait::Never => {
                format!("`{name}` with `{operation}`")
            }
            _ => format!("`{name}`"),
        };
        let op = Op::Acquire(lock_idx, access(acquisition), acquisition.wait);
        self.push(task_idx, op, Caption::of_verb(place, verb, &object));
    }

    /// Lets the task's last acquisition give up instead of waiting for ever.
    pub(super) fn limit_time(&mut self, task_idx: usize) {
        if let Some(Op::Acquire(_, _, wait)) = self.program.tasks[task_idx].ops.last_mut() {
            *wait = Wait::Never;
            self.timed = Some(task_idx);
        }
    }

    /// Records a circumstance that the program takes for granted.
    pub(super) fn assume(&mut self, assumption: impl Into<String>) {
        let assumption = assumption.into();
        if !self.assumptions.contains(&assumption) {
            self.assumptions.push(assumption);
        }
    }

    /// Searches the program's interleavings.
    pub(super) fn run(mut self) -> FindingWitness {
        let search = self.program.search(MAX_STATES);
        let (verdict, steps) = match search.outcome {
            Outcome::Stuck(moves) => (WitnessVerdict::Stuck, self.steps(&moves)),
            Outcome::Ends => {
                self.assumptions.clear();
                (WitnessVerdict::CannotGetStuck(self.reason()), Vec::new())
            }
            Outcome::CutOff => (WitnessVerdict::CutOff, Vec::new()),
        };
        FindingWitness {
            verdict,
            tasks: self.task_names(),
            steps,
            n_states: search.n_states,
            assumptions: self.assumptions,
        }
    }

    /// Names each task after the function of its first operation, and numbers equal names.
    fn task_names(&self) -> Vec<String> {
        let function = |captions: &Vec<Caption>| {
            let item = captions.first().map_or("", |first| &first.place.item);
            item.rsplit("::").next().unwrap_or(item).to_owned()
        };
        let functions: Vec<String> = self.captions.iter().map(function).collect();
        let name = |(at, function): (usize, &String)| match functions[..at]
            .iter()
            .filter(|earlier| *earlier == function)
            .count()
        {
            0 => function.clone(),
            n_earlier => format!("{function} ({})", n_earlier + 1),
        };
        functions.iter().enumerate().map(name).collect()
    }

    fn steps(&self, moves: &[Move]) -> Vec<WitnessStep> {
        let shown: Vec<(usize, (&Place, String))> = (0..moves.len())
            .filter_map(|at| Some((at, self.describe(&moves[at])?)))
            .collect();
        let step_idx = |at: &usize| shown.iter().position(|(shown_idx, _)| shown_idx == at);

        let step = |(at, (place, what)): &(usize, (&Place, String))| {
            let own = &moves[*at];
            let ops = &self.program.tasks[own.task_idx].ops;
            let name = |op_idx: &usize| match ops[*op_idx] {
                Op::Acquire(lock_idx, ..) => Some(self.lock_names[lock_idx].clone()),
                _ => None,
            };
            WitnessStep {
                task_idx: own.task_idx,
                place: (*place).clone(),
                what: what.clone(),
                is_stuck: own.is_stuck,
                held_by: own.held_by.iter().filter_map(step_idx).collect(),
                holds: own.guards.iter().filter_map(name).collect(),
            }
        };
        shown.iter().map(step).collect()
    }

    fn describe(&self, own: &Move) -> Option<(&Place, String)> {
        let captions = &self.captions[own.task_idx];
        let caption = captions.get(own.op_idx).or(captions.last())?;
        let text = match own.kind {
            MoveKind::Runs => caption.runs.clone()?,
            MoveKind::Waits => caption.waits.clone()?,
            MoveKind::GivesUp => "gives up".to_owned(),
            MoveKind::LacksWorker => "cannot go on: its thread is blocked".to_owned(),
            MoveKind::Ends => return None,
        };
        Some((&caption.place, text))
    }

    /// Returns the reason that the program always ends.
    fn reason(&self) -> String {
        match self.timed {
            Some(task_idx) => format!(
                "the wait of `{}` has a time limit",
                self.task_names()[task_idx]
            ),
            None => "these tasks get their locks in every order in which they can run".to_owned(),
        }
    }
}

fn policy(acquisition: &Acquisition) -> Policy {
    let is_fifo = acquisition.lock_type.starts_with("tokio::") && !acquisition.blocking_guard;
    match acquisition.family {
        LockFamily::Semaphore => Policy::Permits(1),
        _ if is_fifo => Policy::Fifo,
        LockFamily::RwLock => Policy::WritersFirst,
        LockFamily::Mutex if acquisition.reentrant => Policy::Reentrant,
        LockFamily::Mutex | LockFamily::Map | LockFamily::Cell => Policy::Unfair,
    }
}

fn access(acquisition: &Acquisition) -> Access {
    match acquisition.mode {
        Mode::Exclusive => Access::Exclusive,
        Mode::Shared if acquisition.upgradable => Access::Upgradable,
        Mode::Shared if acquisition.reentrant => Access::Recursive,
        Mode::Shared => Access::Shared,
    }
}
