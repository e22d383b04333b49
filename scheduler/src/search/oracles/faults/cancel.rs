//! The verdict on a cancel.
//!
//! Work that is cancelled is also work that is not done, and a test may wait for it: a consumer hangs if
//! its producer is aborted, however correct both are. So a failure counts only if it goes away when the
//! same future is dropped one poll earlier. That poll has then left something behind that the drop does
//! not undo.

use super::record::{ControlRun, Observation, Record};
use super::{Evidence, Rules};
use crate::cancel::{Control, Drain, Phase, Position, ScopePoll, Task, TaskState};
use crate::faults::{FactKind, FaultKind, InjectedFault, Operation, Point};
use crate::search::base::places::{Locations, Place};
use crate::search::executor::fault_verdict::{FaultNote, Harm, Verdict, Victim};
use crate::search::executor::run::Ending;
use crate::shared::Actor;

/// The id of a note.
const DOUBTFUL_HANG: &str = "doubtful-hang";

pub(super) struct Cancel;

/// The state of the cancel and of the tasks at the end of an execution.
#[derive(Clone)]
pub(super) struct FinalState {
    pub(super) phase: Phase,
    /// The last poll of the cancelled scope. It has no meaning without a fault.
    pub(super) target: ScopePoll,
    pub(super) drain: Drain,
    pub(super) tasks: Vec<Task>,
    pub(super) main: Position,
}

impl Rules for Cancel {
    fn describe(&self, injected_fault: &InjectedFault) -> String {
        let cause = match injected_fault.point.operation {
            Operation::Timeout => "a `timeout` elapses",
            Operation::Select => "another branch of `select!` wins",
            Operation::Abort => "the task is aborted",
            _ => "the caller gives up",
        };
        format!("{cause}, and the future is cancelled at this await")
    }

    fn is_worth_trying(&self, locations: &Locations, point: &Point) -> bool {
        // The execution knows only names, and so may take a helper in `tests/` for the code under test.
        let mut origins = point
            .stack
            .iter()
            .filter_map(|call| locations.origin(&[*call]));
        origins.any(|origin| !origin.is_test_code)
    }

    fn handed_to(&self, evidence: &Evidence<'_>) -> Vec<Actor> {
        let injected_faults = evidence.run.injected_faults.iter();
        injected_faults
            .filter(|injected_fault| injected_fault.fault.kind == FaultKind::Cancel)
            .filter(|injected_fault| {
                injected_fault.point.operation == Operation::Call
                    || evidence.is_part_of_test(injected_fault.actor)
            })
            .map(|injected_fault| injected_fault.actor)
            .collect()
    }
}

/// Judges an execution in which a cancel was injected. `general` gives the verdict of the rules that all
/// kinds share.
pub(super) fn judge(
    record: &Record<'_>,
    general: impl FnOnce(&Record<'_>) -> Result<Verdict, ControlRun>,
) -> Result<Verdict, ControlRun> {
    let run = record.run;
    if run.is_cut || (run.cancel.drain == Drain::Running && !run.has_cycle) {
        return Ok(Verdict::Unknown);
    }
    // Nobody has given up on the future, so whatever has happened is due to the hold alone.
    if run.cancel.phase != Phase::Cancelled {
        return Ok(Verdict::Survives(Vec::new()));
    }

    let verdict = general(record)?;
    if !needs_controls(run, &verdict) {
        return Ok(verdict);
    }
    let verdict = compare(record, verdict)?;
    // The report of a failure reads the output of the last execution.
    if matches!(verdict, Verdict::Fails(_) | Verdict::Harms(_))
        && record.control(ControlRun::Repeated)?.ending != run.ending
    {
        return Ok(Verdict::Unknown);
    }
    Ok(verdict)
}

/// Returns `true` if the controls would excuse a note's hang even in a test that tolerates faults.
pub(super) fn excuses_again(injected_faults: &[InjectedFault], note: &FaultNote) -> bool {
    let mut kinds = injected_faults
        .iter()
        .map(|injected_fault| injected_fault.fault.kind);
    note.id == DOUBTFUL_HANG && kinds.any(|kind| kind == FaultKind::Cancel)
}

fn needs_controls(run: &Observation, verdict: &Verdict) -> bool {
    let (after, target) = (&run.cancel, &run.cancel.target);
    match verdict {
        Verdict::Unknown | Verdict::Fails(Harm::Crash) => false,
        Verdict::Fails(Harm::Hang) => !run.has_cycle && !is_mishandled_timeout(target, after),
        Verdict::Fails(_) | Verdict::Harms(_) => !target.is_internal,
        Verdict::Survives(_) => run.ending.is_hang() || after.left().next().is_some(),
    }
}

/// Returns `true` if a call of the test is stuck after a `timeout` of the code under test. That code
/// must cope with its timeout, however little the future has done.
fn is_mishandled_timeout(target: &ScopePoll, after: &FinalState) -> bool {
    // A service is left in any hang, so only the siblings of the task that timed out count.
    let is_stuck = after.main.is_in_tested_code
        || after.left().any(|task| {
            let mut siblings = after.tasks.iter().filter(|other| other.spawn == task.spawn);
            task.is_spawned_by_test
                && task.position.is_in_tested_code
                && siblings
                    .any(|other| other.number == target.task && other.state == TaskState::Ended)
        });
    is_stuck && target.is_internal && target.scope.operation == Operation::Timeout
}

/// Confirms or corrects the general verdict by the controls.
fn compare(record: &Record<'_>, verdict: Verdict) -> Result<Verdict, ControlRun> {
    let run = record.run;
    let (after, target) = (&run.cancel, &run.cancel.target);
    let earlier = record.control(ControlRun::Cancel(Control::Before(target.number)))?;
    let mut notes = match verdict {
        Verdict::Survives(notes) => notes,
        Verdict::Fails(Harm::Hang) => Vec::new(),
        _ if earlier.has_ended() && earlier.ending == Ending::Passed && !earlier.has_panic() => {
            return Ok(verdict);
        }
        // The test fails in any case if it unwraps the handle of the cancelled task.
        Verdict::Harms(_) if earlier.has_ended() && !earlier.has_background_panic() => {
            return Ok(verdict);
        }
        Verdict::Harms(victim) => vec![FaultNote {
            id: "background-panic",
            place: victim.place,
            text: victim.text,
        }],
        _ => Vec::new(),
    };

    let mut suspects = Vec::from_iter(
        after
            .left()
            .filter(|task| earlier.cancel.spares(task, after)),
    );
    if run.ending.is_hang() {
        if earlier.has_ended()
            && (is_to_blame(target, after.main)
                || suspects
                    .iter()
                    .any(|task| is_to_blame(target, task.position)))
        {
            return Ok(Verdict::Fails(Harm::Hang));
        }
        notes.retain(|note| note.id != DOUBTFUL_HANG);
        if earlier.has_ended() || target.is_internal {
            notes.push(doubtful_hang(
                "the test never ends",
                record.locations.place(after.main.call),
            ));
        }
    }
    if !suspects.is_empty() {
        let uncancelled = record.control(ControlRun::Cancel(Control::Uncancelled))?;
        suspects.retain(|task| uncancelled.cancel.spares(task, after));
    }
    let mut is_final = run.is_final();
    if !suspects.is_empty() && after.drain == Drain::Truncated {
        let later = record.control(ControlRun::Cancel(Control::LongDrain))?;
        suspects.retain(|task| later.cancel.left().any(|left| left.number == task.number));
        is_final = later.is_final();
    }

    for task in suspects {
        let place = record.locations.place(task.position.call);
        let name = match record.locations.place(task.spawn) {
            Some((file, line)) => format!("a task spawned at {file}:{line}"),
            None => "a task".to_owned(),
        };
        if is_final && is_to_blame(target, task.position) {
            return Ok(Verdict::Harms(Victim {
                harm: Harm::Stranded,
                actor: Actor::Task(task.number),
                place,
                text: format!("{name} ends without the cancel, but now waits for ever"),
            }));
        }
        notes.push(doubtful_hang(&format!("{name} does not end"), place));
    }
    Ok(Verdict::Survives(notes))
}

/// Returns `true` if the code under test is to blame for a wait that the last poll of `target` caused.
fn is_to_blame(target: &ScopePoll, wait: Position) -> bool {
    // In `begin(); work().await; end()`, it is the test that is not cancel safe.
    let is_same_call = wait.entry != 0 && target.entry == Some(wait.entry);
    target.is_internal || (wait.is_in_tested_code && (!target.has_other_steps || is_same_call))
}

fn doubtful_hang(symptom: &str, place: Option<Place>) -> FaultNote {
    FaultNote {
        id: DOUBTFUL_HANG,
        place,
        text: format!("{symptom}, perhaps only because the test relies on the cancelled work"),
    }
}

impl Observation {
    /// Returns `true` if the test has passed or failed, after its cancel.
    fn has_ended(&self) -> bool {
        self.cancel.phase == Phase::Cancelled
            && matches!(self.ending, Ending::Passed | Ending::Failed(_))
    }

    /// Returns `true` if the tasks that are left never end.
    fn is_final(&self) -> bool {
        match self.cancel.drain {
            Drain::NotBegun => matches!(self.ending, Ending::Deadlock | Ending::OnlyTimers),
            drain => drain == Drain::Complete,
        }
    }

    fn has_panic(&self) -> bool {
        self.facts
            .iter()
            .any(|fact| fact.kind == FactKind::Panicked)
    }
}

impl FinalState {
    /// Returns the tasks that have reached the workspace's code, and have not ended.
    fn left(&self) -> impl Iterator<Item = &Task> {
        let tasks = self.tasks.iter();
        tasks.filter(|task| task.state == TaskState::Alive && task.position.call != 0)
    }

    /// Returns `true` if a task that is left in `after` ends in this control. Like tasks may swap their
    /// fates, so none that is spawned by the same call may be left, and fewer at the same await.
    fn spares(&self, task: &Task, after: &FinalState) -> bool {
        let mut siblings = self.tasks.iter().filter(|other| other.spawn == task.spawn);
        matches!(self.phase, Phase::NotInjected | Phase::Cancelled)
            && siblings
                .clone()
                .all(|other| other.state != TaskState::Alive)
            && siblings.any(|other| other.state == TaskState::Ended)
            && self.n_left_at(task.position) < after.n_left_at(task.position)
    }

    fn n_left_at(&self, position: Position) -> usize {
        self.left()
            .filter(|task| task.position.call == position.call)
            .count()
    }
}
