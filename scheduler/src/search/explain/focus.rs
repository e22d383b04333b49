//! The depth at which a story is told.
//!
//! Two sends on a channel race on some atomic deep inside it, but the channel is not at fault if each
//! send ran undisturbed. So a race is told in the innermost crate that has a call which the other participant
//! disturbs, or that never returns. A dependency's function is *open* if such a step or the failure is
//! inside it, and a call of any other is one row.

use std::collections::BTreeSet;

use super::ending::FinalState;
use super::interruption::parting_frames;
use super::race::Race;
use crate::search::trace::frames::{Code, Frame};
use crate::search::trace::resolved::{Action, Step, Trace};

/// The number of steps around a race in which a disturbance or a meeting is looked for.
const NEAR_MAX: usize = 1_000;
/// The number of other meetings of the racing participants that a story offers.
const MEETINGS_MAX: usize = 2;

/// The parts of an execution that a story looks into.
pub(super) struct Focus<'a> {
    open: Vec<&'a Frame>,
    /// The steps in which the racing participants last met on other objects, the latest first.
    pub(super) meetings: Vec<[usize; 2]>,
}

impl<'a> Focus<'a> {
    pub(super) fn new(
        trace: &'a Trace,
        final_state: &FinalState,
        race: Option<&Race>,
    ) -> Focus<'a> {
        let whole = |at: usize| openable(&trace.steps[at]);
        let failing = final_state.steps.iter().copied();
        let failing = failing.filter(|at| trace.steps[*at].action != Action::End);
        let mut stacks = Vec::from_iter(failing.map(whole));
        let mut meetings = Vec::new();
        if let Some(race) = race {
            let racing = [race.early, race.late];
            let package = package_at_fault(trace, final_state, race);
            let within = |at: usize| {
                let depth = whole(at).iter().position(|it| it.package() == package)?;
                Some(&whole(at)[depth..])
            };
            meetings = last_meetings(trace, race);
            stacks.extend(racing.map(|at| within(at).unwrap_or(whole(at))));
            stacks.extend(race.first_end.and_then(within));
            stacks.extend(meetings.iter().flatten().filter_map(|at| within(*at)));
        }
        let frames = stacks.into_iter().flatten();
        Focus {
            open: frames.filter(|it| it.code == Code::Dependency).collect(),
            meetings,
        }
    }

    pub(super) fn is_in_dependency(&self) -> bool {
        !self.open.is_empty()
    }

    /// Returns the number of a step's inner frames that are not shown.
    pub(super) fn n_hidden(&self, step: &Step) -> usize {
        let is_open = |frame: &Frame| {
            frame.code != Code::Dependency || self.open.iter().any(|it| it.is_in_function_of(frame))
        };
        let outermost = step.stack.len().saturating_sub(1);
        let n_closed = step.stack.iter().position(is_open).unwrap_or(outermost);
        n_closed.max(step.n_wrappers())
    }
}

/// Returns the frames of a step that a story may look into. The bits of a map's locks say less than its methods.
fn openable(step: &Step) -> &[Frame] {
    let map = step.stack.iter().rposition(Frame::is_in_sharded_map);
    let n_in_map = map.map_or(0, |outermost| outermost + 1);
    &step.stack[n_in_map.max(step.n_wrappers())..]
}

/// Returns the dependency in which a race is told, or `None` for the workspace.
fn package_at_fault<'a>(
    trace: &'a Trace,
    final_state: &FinalState,
    race: &Race,
) -> Option<&'a str> {
    // The gap between two calls of the code under test is no fault of the library that it calls.
    let ends = race
        .first_end
        .and_then(|at| parting_frames(&trace.steps[at], &trace.steps[race.late]));
    if ends.is_some_and(|(frame, _)| frame.code == Code::Tested) {
        return None;
    }
    let racing = [race.early, race.late];
    let [early, late] = racing.map(|at| &trace.steps[at]);
    let disturbed = [
        (racing[0], late.participant),
        (racing[1], early.participant),
    ]
    .map(|(at, other)| {
        let depth = disturbed_depth(trace, final_state, at, other)?;
        Some((depth, trace.steps[at].stack.get(depth)?.package()?))
    });
    if let Some((_, package)) = disturbed.into_iter().flatten().min() {
        return Some(package);
    }
    // A test that calls a dependency directly is a test of that dependency.
    let frames = || early.stack.iter().rev().chain(late.stack.iter().rev());
    let called = frames().find_map(Frame::package);
    called.filter(|_| frames().all(|frame| frame.code != Code::Tested))
}

/// Returns the depth of the innermost function around a step during which the participant `other` changes
/// what the function has seen or sees its unfinished work, or in which the failure shows.
fn disturbed_depth(
    trace: &Trace,
    final_state: &FinalState,
    at: usize,
    other: usize,
) -> Option<usize> {
    let step = &trace.steps[at];
    let before = (0..at).rev().take(NEAR_MAX);
    let after = (at + 1..trace.steps.len()).take(NEAR_MAX);
    let found = [Vec::from_iter(before), Vec::from_iter(after)].map(|neighbours| {
        let (mut depth, mut between) = (0, Vec::new());
        for near_idx in neighbours {
            let near = &trace.steps[near_idx];
            if near.participant == other && !near.is_minor() {
                between.push(near);
            } else if near.participant == step.participant && !near.is_minor() {
                depth = depth.max(common_depth(step, near));
                let meets = |it: &Step| {
                    between
                        .iter()
                        .any(|other| it.conflict_with(other).is_some())
                };
                if final_state.steps.contains(&near_idx)
                    || meets(near)
                    || (near_idx > at && meets(step))
                {
                    return Some(depth);
                }
            }
        }
        None
    });
    found.into_iter().flatten().min()
}

/// Returns the depth in a step's stack of the innermost function that another step is in too.
fn common_depth(step: &Step, other: &Step) -> usize {
    let pairs = step.stack.iter().rev().zip(other.stack.iter().rev());
    let n_equal = pairs.clone().take_while(|(a, b)| a == b).count();
    let shares_next = pairs
        .clone()
        .nth(n_equal)
        .is_some_and(|(a, b)| a.is_in_function_of(b));
    step.stack.len() - n_equal - usize::from(shares_next)
}

fn last_meetings(trace: &Trace, race: &Race) -> Vec<[usize; 2]> {
    let participants = [race.early, race.late].map(|at| trace.steps[at].participant);
    let end = if trace.steps[race.late].is_missing {
        race.early
    } else {
        race.late
    };
    let is_told = |at: &usize| {
        let step = &trace.steps[*at];
        participants.contains(&step.participant)
            && !step.is_minor()
            && !matches!(step.action, Action::Unlock | Action::Spawn(_))
    };
    let recent = Vec::from_iter((0..end).rev().filter(is_told).take(NEAR_MAX));

    let mut locations = BTreeSet::from_iter(race.location);
    let mut meetings = Vec::new();
    for (n_later, &second) in recent.iter().enumerate() {
        let b = &trace.steps[second];
        let met = recent[n_later..].iter().find_map(|&first| {
            let a = &trace.steps[first];
            // Two additions give the same sum in either order.
            let are_counts = a.callee.method == "fetch_add" && b.callee.method == "fetch_add";
            (a.participant != b.participant && !are_counts)
                .then(|| a.conflict_with(b).zip(Some(first)))?
        });
        if let Some((location, first)) = met
            && locations.insert(location)
        {
            meetings.push([first, second]);
        }
        if meetings.len() == MEETINGS_MAX {
            break;
        }
    }
    meetings
}
