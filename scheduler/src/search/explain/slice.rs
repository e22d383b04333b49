//! The choice of the steps that a story shows.
//!
//! From the race and the failure, the nearest rows on which they depend are taken until the screen is
//! full: a participant's earlier uses of shared objects, and the changes that those have seen.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};

use super::ending::FinalState;
use super::focus::Focus;
use super::race::Race;
use crate::search::base::places::ObjectKind;
use crate::search::trace::resolved::{Action, ExecutionTrace, Step};
use crate::trace::{Awaited, Object};
use crate::trace_roles::Use;

/// The number of rows that are added to the necessary ones, and the same if a dependency is open.
const N_CAUSES: usize = 5;
const N_CAUSES_IN_DEPENDENCY: usize = 10;
/// The number of participants beyond which no cause adds another.
const PARTICIPANTS_MAX: usize = 5;

/// The distances to a change that a row has seen, to the participant's row before, and to a failure from its
/// race.
const TO_SOURCE: u32 = 2;
const TO_PREVIOUS: u32 = 3;
const TO_FAILURE: u32 = 4;
const DISTANCE_MAX: u32 = 20;

/// One or more steps of a participant, in one call.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Row {
    /// The step that stands for all.
    pub(crate) step: usize,
    /// The number of that step's inner frames that are in closed functions.
    pub(crate) n_hidden: usize,
    /// `true` if the step takes a lock that is released before the next row.
    pub(crate) is_brief: bool,
    is_shared: bool,
    /// `true` for a wait whose call ends in the participant's next row.
    has_result: bool,
    previous: Option<usize>,
    sources: Vec<usize>,
    /// The row that releases this row's lock.
    unlock: Option<usize>,
}

impl Row {
    /// Returns `true` if the row stands for the whole call of a function that is not open.
    pub(crate) fn is_call(&self, execution: &ExecutionTrace) -> bool {
        let step = &execution.steps[self.step];
        self.n_hidden > step.n_wrappers()
            && !matches!(
                step.action,
                Action::Spawn(_) | Action::End | Action::Fault(_)
            )
    }
}

/// Returns the rows of a story, in order.
pub(crate) fn rows(
    execution: &ExecutionTrace,
    final_state: &FinalState,
    race: Option<&Race>,
) -> Vec<Row> {
    let racing = Vec::from_iter(race.iter().flat_map(|race| [race.early, race.late]));
    let mut necessary = BTreeSet::from_iter(racing.iter().chain(&final_state.steps).copied());
    let focus = Focus::new(execution, final_state, race);
    necessary.extend(&final_state.context);
    let (all, row_of_step) = group(
        execution,
        &focus,
        &necessary,
        race.and_then(|it| it.location),
    );

    let mut chosen = BTreeSet::new();
    let mut seeds = Vec::new();
    for (at, row) in (0..)
        .zip(&all)
        .filter(|(_, it)| necessary.contains(&it.step))
    {
        chosen.insert(at);
        if racing.contains(&row.step) {
            seeds.push((0, at));
        } else if final_state.steps.contains(&row.step) {
            seeds.push((if race.is_some() { TO_FAILURE } else { 0 }, at));
        }
    }
    seeds.extend(
        race.into_iter()
            .flat_map(|race| around_race(execution, &all, race, final_state)),
    );
    for (distance, steps) in (TO_PREVIOUS..).zip(&focus.meetings) {
        let rows = steps.iter().filter_map(|step| row_of_step[*step]);
        seeds.extend(rows.map(|row| (distance, row)));
    }
    let n_causes = if focus.is_in_dependency() {
        N_CAUSES_IN_DEPENDENCY
    } else {
        N_CAUSES
    };
    add_causes(execution, &all, seeds, n_causes, &mut chosen);
    add_lives(execution, &all, &mut chosen);
    let mut rows = with_unlocks(execution, &all, &chosen);
    // A closed call is in two rows if a step that is not shown came in between.
    rows.dedup_by(|next, row| {
        let step = &execution.steps[next.step];
        [&*row, next]
            .iter()
            .all(|it| it.is_call(execution) && !necessary.contains(&it.step))
            && step.participant == execution.steps[row.step].participant
            && continues(execution, row, step, next.n_hidden)
    });
    rows
}

/// Joins the steps into rows, and links each row to those on which it depends. Also returns each step's row.
fn group(
    execution: &ExecutionTrace,
    focus: &Focus<'_>,
    necessary: &BTreeSet<usize>,
    contested: Option<Object>,
) -> (Vec<Row>, Vec<Option<usize>>) {
    let mut row_of_step = vec![None; execution.steps.len()];
    let shared = shared_locations(execution);
    let mut rows: Vec<Row> = Vec::new();
    let mut last_of_participant = BTreeMap::new();
    let mut last_change: BTreeMap<Object, usize> = BTreeMap::new();
    let mut guards = BTreeMap::new();
    let mut spawns = BTreeMap::new();
    // No row grows past a necessary one.
    let mut last_necessary = 0;

    for (at, step) in execution.steps.iter().enumerate() {
        let locations = || step.touches.iter().map(|touch| touch.location);
        let mut sources =
            Vec::from_iter(locations().filter_map(|it| last_change.get(&it).copied()));
        let previous: Option<usize> = last_of_participant.get(&step.participant).copied();
        let is_contested =
            step.action != Action::Resume && locations().any(|it| Some(it) == contested);
        let is_exact = necessary.contains(&at) || is_contested;
        if !necessary.contains(&at)
            && step.is_minor()
            && !(is_contested && step.action == Action::Call)
        {
            // The end of a wait shows who has ended it.
            if let (Action::Resume, Some(wait)) = (step.action, previous) {
                rows[wait].sources.append(&mut sources);
            }
            continue;
        }

        let n_hidden = focus.n_hidden(step);
        let joined = previous.filter(|previous| {
            let row = &rows[*previous];
            let n_necessary = [row.step, at]
                .iter()
                .filter(|it| necessary.contains(it))
                .count();
            let is_last = *previous + 1 == rows.len();
            *previous >= last_necessary
                && (n_necessary == 0 || (n_necessary == 1 && is_last && row.is_call(execution)))
                && sources.iter().all(|source| source <= previous)
                && continues(execution, row, step, n_hidden)
        });
        let row_idx = joined.unwrap_or(rows.len());
        if joined.is_none() {
            if let Some(wait) = previous {
                rows[wait].has_result = execution.steps[rows[wait].step].stack == step.stack;
            }
            rows.push(Row {
                previous: previous.or(spawns.get(&step.participant).copied()),
                ..Row::default()
            });
        }
        let row = &mut rows[row_idx];
        if joined.is_none() || !necessary.contains(&row.step) {
            (row.step, row.n_hidden) = (at, n_hidden);
        }
        row_of_step[at] = Some(row_idx);
        // If nothing is shared, a participant's own work is all there is to show.
        let is_lone_work = shared.is_empty() && !step.callee.method.ends_with("drop");
        row.is_shared |= is_exact || is_lone_work || locations().any(|it| shared.contains(&it));
        row.sources.append(&mut sources);
        last_of_participant.insert(step.participant, row_idx);
        if necessary.contains(&at) {
            last_necessary = row_idx;
        }

        if let Action::Spawn(child) = step.action {
            spawns.insert(child, row_idx);
        }
        // A critical section is known by its acquisition.
        let released = follow_guards(guards.entry(step.participant).or_default(), step, row_idx);
        if let Some(lock) = released {
            rows[lock].unlock = Some(row_idx);
        }
        let source = released.unwrap_or(row_idx);
        let changed = step.touches.iter().filter(|touch| touch.changes);
        last_change.extend(changed.map(|touch| (touch.location, source)));
    }
    (rows, row_of_step)
}

/// Updates a participant's guards, each with its row. Returns the row of the one that a step gives up.
fn follow_guards(
    guards: &mut Vec<(Option<Object>, usize)>,
    step: &Step,
    row: usize,
) -> Option<usize> {
    let released = match step.action {
        Action::Lock(_) => {
            guards.push((step.object, row));
            None
        }
        Action::Unlock => guards.iter().rposition(|(lock, _)| *lock == step.object),
        Action::Wait(Awaited::Signal(Use::AwaitCondvar, _)) => guards.len().checked_sub(1),
        _ => None,
    };
    Some(guards.remove(released?).1)
}

/// Returns the locations that several participants use, and that change.
fn shared_locations(execution: &ExecutionTrace) -> BTreeSet<Object> {
    let mut first_users = BTreeMap::new();
    let (mut several, mut changed) = (BTreeSet::new(), BTreeSet::new());
    for step in execution.steps.iter().filter(|step| !step.is_minor()) {
        for touch in &step.touches {
            if *first_users
                .entry(touch.location)
                .or_insert(step.participant)
                != step.participant
            {
                several.insert(touch.location);
            }
            changed.extend(touch.changes.then_some(touch.location));
        }
    }
    &several & &changed
}

/// Returns `true` if a step belongs to the same call as a row, or only repeats it.
fn continues(execution: &ExecutionTrace, row: &Row, step: &Step, n_hidden: usize) -> bool {
    let last = &execution.steps[row.step];
    last.stack[row.n_hidden..] == step.stack[n_hidden..]
        && !matches!(step.action, Action::Spawn(_) | Action::End)
        && (row.is_call(execution)
            || last.action == Action::Call
            || (last.action, last.object) == (step.action, step.object))
}

/// Returns the rows that give a race its meaning, each with a distance: where both participants stood, how
/// they had last used the object, and what came of it.
fn around_race(
    execution: &ExecutionTrace,
    rows: &[Row],
    race: &Race,
    final_state: &FinalState,
) -> Vec<(u32, usize)> {
    let step = |at: usize| &execution.steps[rows[at].step];
    let mut seeds = Vec::new();
    for racing in [race.early, race.late] {
        let participant = execution.steps[racing].participant;
        let own = (0..rows.len())
            .filter(|at| step(*at).participant == participant && tells(execution, &rows[*at]));
        let (before, after): (Vec<_>, Vec<_>) = own.partition(|at| rows[*at].step < race.early);
        let uses_object = |at: &&usize| {
            step(**at)
                .touches
                .iter()
                .any(|it| Some(it.location) == race.location)
        };
        seeds.extend(before.iter().rfind(uses_object).map(|at| (TO_SOURCE, *at)));
        seeds.extend(before.last().map(|at| (TO_PREVIOUS, *at)));
        let sequel = after.iter().find(|at| rows[**at].step > racing);
        seeds.extend(
            sequel.map(|at| (TO_FAILURE + TO_SOURCE * u32::from(racing == race.late), *at)),
        );
        let last = after.last().filter(|_| !final_state.stuck.is_empty());
        seeds.extend(last.map(|at| (TO_PREVIOUS, *at)));
    }
    seeds
}

/// Returns `true` if a row is worth a place by itself.
fn tells(execution: &ExecutionTrace, row: &Row) -> bool {
    let step = &execution.steps[row.step];
    match step.action {
        Action::Unlock if row.n_hidden == 0 => false,
        Action::Spawn(_) | Action::End | Action::Join(_) | Action::Delay { .. } => false,
        Action::Wait(Awaited::Join(_) | Awaited::Scope(_)) => false,
        _ if step.callee.object_kind == Some(ObjectKind::Task) => false,
        Action::Wait(_) => !row.has_result,
        Action::TimeOut | Action::Panic | Action::Cancel => true,
        _ => row.is_shared,
    }
}

/// Adds the rows that are nearest to the seeds, each of which has a distance.
fn add_causes(
    execution: &ExecutionTrace,
    rows: &[Row],
    seeds: Vec<(u32, usize)>,
    n_causes: usize,
    chosen: &mut BTreeSet<usize>,
) {
    let step = |at: usize| &execution.steps[rows[at].step];
    let call = |at: usize| (step(at).participant, &step(at).stack[rows[at].n_hidden..]);
    let n_rows = chosen.len() + n_causes;
    let mut seen = BTreeSet::new();
    let mut queue = BinaryHeap::from_iter(seeds.into_iter().map(|(far, at)| (Reverse(far), at)));
    while let Some((Reverse(distance), at)) = queue.pop() {
        if chosen.len() == n_rows || distance > DISTANCE_MAX {
            return;
        }
        if !seen.insert(at) {
            continue;
        }
        let participants =
            BTreeSet::from_iter(chosen.iter().chain([&at]).map(|it| step(*it).participant));
        // Two rounds of a loop say as much as all.
        let n_alike = chosen.iter().filter(|it| call(**it) == call(at)).count();
        if tells(execution, &rows[at]) && participants.len() <= PARTICIPANTS_MAX && n_alike < 2 {
            chosen.insert(at);
        }
        let is_shown = chosen.contains(&at);
        let next = distance + if is_shown { TO_PREVIOUS } else { 0 };
        queue.extend(rows[at].previous.map(|row| (Reverse(next), row)));
        if is_shown
            || matches!(step(at).action, Action::Join(_))
            || execution.joined_task(step(at)).is_some()
        {
            let sources = rows[at].sources.iter();
            queue.extend(sources.map(|row| (Reverse(distance + TO_SOURCE), *row)));
        }
    }
}

/// Adds the spawns of the participants that have rows, and the end of each that does nothing after them.
fn add_lives(execution: &ExecutionTrace, rows: &[Row], chosen: &mut BTreeSet<usize>) {
    let step = |at: usize| &execution.steps[rows[at].step];
    let participants = BTreeSet::from_iter(chosen.iter().map(|at| step(*at).participant));
    for at in (0..rows.len()).filter(|at| participants.contains(&step(*at).participant)) {
        let is_told = match step(at).action {
            Action::Spawn(child) => participants.contains(&child),
            Action::End => {
                let mut earlier = std::iter::successors(rows[at].previous, |it| rows[*it].previous);
                let last = earlier.find(|it| chosen.contains(it) || tells(execution, &rows[*it]));
                last.is_some_and(|it| {
                    chosen.contains(&it)
                        && !matches!(step(it).action, Action::Panic | Action::Cancel)
                })
            }
            _ => false,
        };
        chosen.extend(is_told.then_some(at));
    }
}

/// Returns the chosen rows, and the release of each lock that is held across another.
fn with_unlocks(execution: &ExecutionTrace, rows: &[Row], chosen: &BTreeSet<usize>) -> Vec<Row> {
    let mut shown = BTreeMap::from_iter(chosen.iter().map(|at| (*at, rows[*at].clone())));
    for &at in chosen {
        let Some(unlock) = rows[at].unlock.filter(|unlock| *unlock > at) else {
            continue;
        };
        if chosen.range(at + 1..=unlock).next().is_some()
            || execution.forgets_permit(rows[unlock].step)
        {
            shown.insert(unlock, rows[unlock].clone());
        } else if let Some(row) = shown.get_mut(&at) {
            row.is_brief = true;
        }
    }
    shown.into_values().collect()
}
