//! The update that a race interrupts.
//!
//! In `let n = count.load(); count.store(n + 1)`, the race is between another thread's `load` and this `store`.
//! But the bug is the gap, and a reader needs both of its ends. The late step of a race is the second end if the same
//! function has, a little higher up, used the same object or one that the other party then touches.

use super::race::Race;
use crate::search::trace::frames::{Code, Frame};
use crate::search::trace::resolved::{Action, Step, Trace};
use crate::trace::Awaited;
use crate::trace_roles::{End, Use};

/// The number of the late participant's steps among which the first end is looked for.
const OWN_STEPS_MAX: usize = 24;
/// The number of the other party's steps that are compared with each.
const OTHER_STEPS_MAX: usize = 200;
/// The number of calls between a dependency's function and one of the ends of its update.
const DEPTH_MAX: usize = 1;

/// Returns the step with which the late participant has begun the update that a race interrupts.
pub(super) fn first_end(trace: &Trace, race: &Race) -> Option<usize> {
    let location = race.location?;
    let (other, late) = (trace.steps[race.early].participant, &trace.steps[race.late]);
    // Whoever finds a lock taken has not got into its critical section.
    if late.action == Action::Unlock {
        return None;
    }
    let own = (0..race.early).rev().filter(|at| {
        let step = &trace.steps[*at];
        step.participant == late.participant && !step.is_minor() && step.action != Action::Unlock
    });
    let first_visit = |step: &Step| {
        let mut steps = trace.steps.iter();
        steps.position(|it| it.participant == step.participant && it.stack == step.stack)
    };
    for (n_between, at) in own.take(OWN_STEPS_MAX).enumerate() {
        let step = &trace.steps[at];
        match parting_frames(step, late) {
            // The calls of a scenario have nothing to do with each other.
            Some((first, _)) if trace.is_scenario && first.code == Code::Test => return None,
            // The step belongs to an earlier round of a loop. An argument runs first, although it is written later.
            Some((first, second))
                if first.line >= second.line && first_visit(step) > first_visit(late) =>
            {
                return None;
            }
            None if step.stack == late.stack => return None,
            Some((first, _)) if !is_executor(first, [step, late]) => {}
            _ => continue,
        }
        let between = trace.steps[at + 1..race.late].iter();
        let between = between.filter(|it| it.participant == other && !it.is_minor());
        let is_disturbed = between
            .take(OTHER_STEPS_MAX)
            .any(|it| step.conflict_with(it).is_some());
        let uses_location = step.touches.iter().any(|touch| touch.location == location);
        match step.action {
            // A message begins a new piece of work.
            Action::Use(Use::Transfer(End::Receiver)) | Action::Wait(Awaited::Signal(..))
                if !uses_location =>
            {
                return None;
            }
            // The other party does not exist before its spawn. Code that starts it too soon has such a gap.
            Action::Spawn(child) if child == other => {
                return parting_frames(step, late)
                    .is_some_and(|(frame, _)| frame.code == Code::Tested && n_between == 0)
                    .then_some(at);
            }
            // Any two calls of a runtime touch its state.
            Action::Call if !uses_location && step.callee.object_kind.is_none() => {}
            Action::Wait(_) | Action::Spawn(_) | Action::Join(_) | Action::Use(Use::Drop(_)) => {}
            _ if is_disturbed || uses_location => return Some(at),
            _ => {}
        }
    }
    None
}

/// Returns `true` if a race interrupts an update, and not just a test between two of its calls.
pub(super) fn splits_one_operation(trace: &Trace, race: &Race) -> bool {
    let late = &trace.steps[race.late];
    let ends = race
        .first_end
        .and_then(|at| parting_frames(&trace.steps[at], late));
    ends.is_some_and(|(frame, _)| {
        frame.code != Code::Test || late.stack.iter().all(|it| it.code != Code::Tested)
    })
}

/// Returns `true` if a dependency's function only drives the code that takes two steps, far below it.
fn is_executor(function: &Frame, steps: [&Step; 2]) -> bool {
    let is_far = |step: &&Step| {
        step.stack
            .iter()
            .position(|it| it.is_in_function_of(function))
            > Some(DEPTH_MAX)
    };
    function.code == Code::Dependency && steps.iter().all(is_far)
}

/// Returns the positions of two steps in the innermost function that both are in, if they differ there.
pub(super) fn parting_frames<'a>(
    first: &'a Step,
    second: &'a Step,
) -> Option<(&'a Frame, &'a Frame)> {
    let mut frames = first.stack.iter().rev().zip(second.stack.iter().rev());
    frames
        .find(|(a, b)| a != b)
        .filter(|(a, b)| a.is_in_function_of(b))
}
