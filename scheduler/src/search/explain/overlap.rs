//! The overlaps of a failure that has no known race.
//!
//! If no order passes, nothing can be confirmed. But the failing trace still shows where calls have overlapped. A
//! *pause* is the time in which a participant is in the middle of a call, or in a wait that does not end before the
//! failure. It is an *overlap* if the other side meanwhile uses an object of that call.
//!
//! Say a sender finds the channel full and waits, the test takes a message, and then times out joining the sender.
//! Nothing that the test reads comes from the sender, so no chain of causes leads there. The overlap does: it has the
//! sender's look at the queue, its wait, and the test's `recv`, which should have woken it.
//!
//! One side is always the participant that fails, which keeps bystanders out.

use std::cmp::Reverse;

use super::ending::FinalState;
use super::interruption::parting_frames;
use crate::search::trace::frames::{Code, Frame};
use crate::search::trace::resolved::{Action, Step, TestResult, Trace};
use crate::trace::Awaited;

/// The number of overlaps that are shown, and of the latest pauses among which they are looked for.
const OVERLAPS_MAX: usize = 2;
const PAUSES_MAX: usize = 256;
/// The number of steps before a pause that count as its call.
const CALL_STEPS_MAX: usize = 32;
/// The number of steps in a pause that are looked at.
const PAUSE_STEPS_MAX: usize = 2_000;
/// The number of rows that each side of an overlap gets, besides the ends of the pause.
const ROWS_MAX: usize = 3;

/// The time between two steps of one participant.
struct Pause {
    /// The steps of its call so far, the latest first.
    call: Vec<usize>,
    /// The next step, if that comes before the failure.
    end: Option<usize>,
}

/// Adds the steps of the latest overlaps to a failure.
pub(super) fn add(trace: &Trace, state: &mut FinalState) {
    let Some((failing, horizon)) = failure(trace) else {
        return;
    };
    let mut pauses = pauses(&trace.steps[..horizon]);
    pauses.sort_by_key(|pause| Reverse((pause.end.unwrap_or(horizon), pause.call[0])));
    pauses.truncate(PAUSES_MAX);

    let mut starts: Vec<&Step> = Vec::new();
    for pause in &pauses {
        let start = &trace.steps[pause.call[0]];
        if starts.len() == OVERLAPS_MAX || starts.iter().any(|it| it.stack == start.stack) {
            continue;
        }
        let during = (pause.call[0]..pause.end.unwrap_or(horizon)).filter(|at| {
            let step = &trace.steps[*at];
            let is_other_side = (step.participant == failing) != (start.participant == failing);
            is_other_side && is_deed(step)
        });
        let meets = |a: usize, b: usize| trace.steps[a].conflict_with(&trace.steps[b]).is_some();
        let own = || pause.call.iter().chain(&pause.end).copied();
        let during = Vec::from_iter(during.take(PAUSE_STEPS_MAX))
            .into_iter()
            .rev();
        let theirs = rows(trace, during.filter(|at| own().any(|it| meets(it, *at))));
        if theirs.is_empty() {
            continue;
        }

        let met = own()
            .filter(|at| is_deed(&trace.steps[*at]) && theirs.iter().any(|it| meets(*it, *at)));
        state.context.extend(rows(trace, met));
        state.context.extend(theirs);
        state
            .context
            .extend([pause.call[0]].into_iter().chain(pause.end));
        if pause.end.is_none() && !state.steps.contains(&pause.call[0]) {
            state.unresumed.push(pause.call[0]);
        }
        starts.push(start);
    }
}

/// Returns the participant that fails first, and the number of steps before that.
fn failure(trace: &Trace) -> Option<(usize, usize)> {
    let n_steps = trace.steps.iter().take_while(|it| !it.is_missing).count();
    let panic = trace.steps[..n_steps]
        .iter()
        .position(|it| it.action == Action::Panic);
    match (&trace.result, panic) {
        (TestResult::Failed, Some(at)) => Some((trace.steps[at].participant, at)),
        (TestResult::Failed, None) => Some((trace.test, n_steps)),
        _ => None,
    }
}

fn pauses(steps: &[Step]) -> Vec<Pause> {
    let mut own_steps: Vec<Vec<usize>> = Vec::new();
    for (at, step) in steps.iter().enumerate() {
        if !step.is_minor() || step.action == Action::End {
            own_steps.resize(own_steps.len().max(step.participant + 1), Vec::new());
            own_steps[step.participant].push(at);
        }
    }

    let mut pauses = Vec::new();
    for own in &own_steps {
        let found = (0..own.len()).rev().filter_map(|idx| {
            let (start, end) = (own[idx], own.get(idx + 1).copied());
            is_pause(steps, start, end).then(|| Pause {
                call: Vec::from_iter(own[..=idx].iter().rev().take(CALL_STEPS_MAX).copied()),
                end,
            })
        });
        pauses.extend(found.take(PAUSES_MAX));
    }
    pauses
}

/// Returns `true` if a participant pauses between two of its steps. A wait that another one ends has worked as it should.
fn is_pause(steps: &[Step], start: usize, end: Option<usize>) -> bool {
    let step = &steps[start];
    let is_in_tested_code = step.stack.iter().any(|frame| frame.code == Code::Tested);
    let Some(end) = end else {
        return match step.action {
            Action::End | Action::Cancel => false,
            Action::Wait(Awaited::Timer) => is_in_tested_code,
            Action::Wait(_) => true,
            _ => is_in_tested_code,
        };
    };
    let is_woken = matches!(step.action, Action::Wait(awaited) if awaited != Awaited::Timer);
    !is_woken
        && parting_frames(step, &steps[end]).is_some_and(|(frame, _)| frame.code == Code::Tested)
        && steps[start..end]
            .iter()
            .any(|it| it.participant != step.participant)
}

fn is_deed(step: &Step) -> bool {
    !step.is_minor() && step.action != Action::Unlock
}

/// Returns the first of these steps that get different rows. All steps in one call of a dependency get the same.
fn rows(trace: &Trace, steps: impl Iterator<Item = usize>) -> Vec<usize> {
    let shown = |at: usize| -> &[Frame] {
        let stack = &trace.steps[at].stack;
        let n_hidden = stack.iter().position(|it| it.code != Code::Dependency);
        &stack[n_hidden.unwrap_or(0)..]
    };
    let mut rows: Vec<usize> = Vec::new();
    for at in steps {
        if rows.len() < ROWS_MAX && rows.iter().all(|known| shown(*known) != shown(at)) {
            rows.push(at);
        }
    }
    rows
}
