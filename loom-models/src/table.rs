//! The step table of a failure: each task's operations in order, with source locations and lock
//! holders.

use interlock_sync::model::recorder::{self, Kind, Object, Record, SourceLocation};

use crate::released::Holder;
use crate::step::{ObjectKind, Step, StepKind};

/// The maximum number of steps reported for one failure, about 25 MB of JSON.
const STEPS_MAX: usize = 100_000;

/// The step table of a failure.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Table {
    pub(crate) steps: Vec<Step>,
    /// The total number of steps, including omitted ones.
    pub(crate) n_steps: u64,
    pub(crate) n_quiet: u64,
}

/// A context switch. A failure report lists context switches if no lock or channel events were
/// recorded.
#[cfg(feature = "model-shuttle")]
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Switch {
    pub(crate) task: String,
    /// `true` if the previous task could have continued.
    pub(crate) preempts: bool,
}

/// Builds a table with one row for each uninterrupted run of a task.
#[cfg(feature = "model-shuttle")]
pub(crate) fn of_switches(switches: &[Switch]) -> Table {
    let mut table = Table::default();
    let mut rest = switches;

    while let Some(first) = rest.first() {
        let length = rest
            .iter()
            .skip(1)
            .take_while(|next| next.task == first.task && !next.preempts)
            .count()
            + 1;
        let kind = if first.preempts {
            StepKind::Preempt
        } else {
            StepKind::Run
        };
        table.n_steps += 1;
        table.steps.push(Step {
            number: table.n_steps,
            task: first.task.clone(),
            kind,
            object_name: format!("{length} step{}", if length == 1 { "" } else { "s" }),
            ..Step::default()
        });
        rest = &rest[length..];
    }

    table.shorten();
    table
}

impl Table {
    /// Builds a table from steps that were reconstructed from stack traces. None of them is marked
    /// as fixed-order set-up (`is_quiet`).
    #[cfg(feature = "model-overlay")]
    pub(crate) fn of_seen(mut steps: Vec<Step>) -> Table {
        for (step, number) in steps.iter_mut().zip(1..) {
            step.number = number;
        }
        let n_steps = steps.len() as u64;
        let mut table = Table {
            steps,
            n_steps,
            n_quiet: 0,
        };
        table.shorten();
        table
    }

    /// Drops the earliest steps if there are too many.
    #[cfg(feature = "model-shuttle")]
    fn shorten(&mut self) {
        let n_surplus = self.steps.len().saturating_sub(STEPS_MAX);
        self.steps.drain(..n_surplus);
    }
}

/// Stops the recording and builds its table. Returns `None` if nothing was recorded.
pub(crate) fn recorded() -> Option<Table> {
    let record = recorder::take()?;
    (!record.events.is_empty()).then(|| of_record(&record, STEPS_MAX))
}

fn of_record(record: &Record, max: usize) -> Table {
    let recorded = record.steps();
    let n_steps = recorded.len() as u64;
    let n_quiet = recorded.iter().filter(|step| step.event.is_quiet).count() as u64;
    let is_kept = kept(&recorded, max);
    // For a stuck task, show the object's holders at the end, which may differ from those when the
    // wait began.
    let mut blocked = record.blocked().into_iter();
    let steps =
        recorded
            .into_iter()
            .zip(1..)
            .zip(is_kept)
            .filter_map(|((step, number), is_kept)| {
                let at_end = if step.is_stuck { blocked.next() } else { None };
                let held_by =
                    at_end.map_or_else(|| step.held_by.clone(), |blocked| blocked.held_by);
                is_kept.then(|| of_step(record, number, &recorder::Step { held_by, ..step }))
            });
    Table {
        steps: steps.collect(),
        n_steps,
        n_quiet,
    }
}

/// Selects at most `max` steps to report. Waits that never end have priority, then the latest
/// steps. Steps of the model's fixed-order set-up and clean-up come last.
fn kept(steps: &[recorder::Step], max: usize) -> Vec<bool> {
    let mut order: Vec<usize> = (0..steps.len()).collect();
    order.sort_by_key(|idx| (steps[*idx].is_stuck, !steps[*idx].event.is_quiet, *idx));
    let mut is_kept = vec![false; steps.len()];
    for idx in order.into_iter().rev().take(max) {
        is_kept[idx] = true;
    }
    is_kept
}

fn of_step(record: &Record, number: u64, step: &recorder::Step) -> Step {
    let recorder::Step {
        event,
        is_stuck,
        held_by,
    } = step;
    let object = record.objects.get(event.object);
    let holders: Vec<Holder> = held_by.iter().map(|holder| held(record, holder)).collect();
    let words: Vec<String> = holders.iter().map(ToString::to_string).collect();

    Step {
        number,
        is_quiet: event.is_quiet,
        task: task(record, event.task),
        place: Some(place(event.place)),
        kind: if *is_stuck {
            StepKind::Stuck
        } else {
            step_kind(event)
        },
        operation: event.operation.to_owned(),
        object_name: object.map(name).unwrap_or_default(),
        object_kind: object.map(|object| ObjectKind::of_type(object.kind)),
        object_id: Some(event.object),
        made: object.map(|object| place(object.made)),
        held_by: (!words.is_empty()).then(|| words.join(", ")),
        holders,
    }
}

/// Returns a task's name. The tasks of one spawn site share one, so each after the first gets a number.
fn task(record: &Record, task: usize) -> String {
    let Some(name) = record.tasks.get(task) else {
        return String::new();
    };
    match record.tasks[..task].iter().filter(|it| *it == name).count() {
        0 => name.clone(),
        n_earlier => format!("{name} #{}", n_earlier + 1),
    }
}

fn name(object: &Object) -> String {
    format!("{} {}", object.kind, object.number)
}

fn held(record: &Record, holder: &recorder::Holder) -> Holder {
    let operation = holder.operation.to_owned();
    Holder {
        task: task(record, holder.task),
        operation,
        place: place(holder.place),
    }
}

fn place(place: SourceLocation) -> (String, u32) {
    (place.file().to_owned(), place.line())
}

fn step_kind(event: &recorder::Event) -> StepKind {
    match event.kind {
        Kind::Takes => StepKind::Acquire,
        Kind::Waits => StepKind::Wait,
        Kind::Got => StepKind::AcquireAfterWait,
        Kind::GoesOn => StepKind::Resume,
        Kind::Leaves => StepKind::Cancel,
        Kind::Frees => StepKind::Release,
        Kind::Does => StepKind::of_call(event.operation),
        Kind::Fires => StepKind::Clock,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_tasks_of_one_spawn_site_have_two_names() {
        let record = Record {
            tasks: ["a.rs:9", "main", "a.rs:9"].map(str::to_owned).to_vec(),
            ..Record::default()
        };
        assert_eq!(
            [0, 1, 2].map(|at| task(&record, at)),
            ["a.rs:9", "main", "a.rs:9 #2"]
        );
    }

    fn step(task: usize, is_quiet: bool, is_stuck: bool) -> recorder::Step {
        let place = recorder::SourceLocation::default();
        let event = recorder::Event {
            task,
            kind: Kind::Waits,
            operation: "recv",
            object: 0,
            place,
            is_quiet,
        };
        recorder::Step {
            event,
            is_stuck,
            held_by: Vec::new(),
        }
    }

    #[test]
    fn of_too_many_steps_the_stuck_ones_and_the_last_ones_are_told() {
        let steps = [
            step(0, true, true),
            step(1, true, false),
            step(2, false, false),
            step(3, false, true),
            step(4, false, false),
            step(5, true, false),
        ];
        let kept = |max| -> String {
            kept(&steps, max)
                .iter()
                .map(|kept| if *kept { 'x' } else { '.' })
                .collect()
        };
        assert_eq!(
            [2, 3, 4, 5, 9].map(kept),
            ["x..x..", "x..xx.", "x.xxx.", "x.xxxx", "xxxxxx"]
        );
    }
}
