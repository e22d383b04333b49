//! The choice of the steps that a story shows.
//!
//! From the race and the failure, the nearest rows on which they depend are taken until the screen is
//! full: a participant's earlier uses of shared objects, and the changes that those have seen. For a
//! lost update that gives the other thread's load and store, and leaves out all that only one thread touches. An
//! earlier change counts as nearer than an earlier step of the same participant, since it is what a reader cannot guess.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};
use std::mem::discriminant;

use super::ending::FinalState;
use super::focus::Focus;
use super::race::Race;
use crate::search::base::places::ObjectKind;
use crate::search::trace::frames::Frame;
use crate::search::trace::resolved::{Action, Step, Trace};
use crate::trace::{Awaited, Object};
use crate::trace_roles::Use;

/// The number of rows that are added to the necessary ones.
const N_CAUSES: usize = 5;
/// That number if a dependency is open, whose code the reader does not know.
const N_CAUSES_IN_DEPENDENCY: usize = 10;
/// The number of participants beyond which no cause adds another.
const PARTICIPANTS_MAX: usize = 5;

/// The distance from a row to a change that it has seen.
const TO_SOURCE: u32 = 2;
/// The distance from a row to the participant's row before.
const TO_PREVIOUS: u32 = 3;
/// The distance from a race to its failure.
const TO_FAILURE: u32 = 4;
/// The distance beyond which no row is shown.
const DISTANCE_MAX: u32 = 20;

/// The number of rows of a long story.
const LONG_ROWS_MAX: usize = 120;
/// The number of participants beyond which a long story adds none.
const LONG_PARTICIPANTS_MAX: usize = 8;
/// The number of a loop's rounds beyond which a long story adds none.
const LONG_ROUNDS_MAX: usize = 4;

/// The number of rows of a followed function.
const FOLLOWED_ROWS_MAX: usize = 500;
/// The number of steps before such a row in which another participant's use of its object is looked for.
const MEANWHILE_STEPS_MAX: usize = 2_000;

/// The extent of a story.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Length {
    /// The rows that fit on a screen.
    Short,
    /// Those and their neighbours.
    Long,
}

/// One or more steps of a participant, in one call.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Row {
    /// The step that stands for all.
    pub(super) step: usize,
    /// The number of that step's inner frames that are in closed functions.
    pub(super) n_hidden: usize,
    /// `true` if the step takes a lock that is released before the next row.
    pub(super) is_brief: bool,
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
    pub(super) fn is_call(&self, trace: &Trace) -> bool {
        let step = &trace.steps[self.step];
        self.n_hidden > step.n_wrappers()
            && !matches!(
                step.action,
                Action::Spawn(_) | Action::End | Action::Fault(_)
            )
    }
}

/// Returns the rows of a story, in order.
pub(super) fn rows(
    trace: &Trace,
    final_state: &FinalState,
    race: Option<&Race>,
    length: Length,
) -> Vec<Row> {
    let racing = Vec::from_iter(race.iter().flat_map(|race| [race.early, race.late]));
    let mut necessary = BTreeSet::from_iter(racing.iter().chain(&final_state.steps).copied());
    let focus = Focus::new(trace, final_state, race);
    necessary.extend(&final_state.context);
    necessary.extend(race.and_then(|race| race.first_end));
    let (all, row_of_step) = group(trace, &focus, &necessary, race.and_then(|it| it.location));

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
            .flat_map(|race| around_race(trace, &all, race, final_state)),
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
    add_causes(trace, &all, seeds, n_causes, &mut chosen);
    remove_parts_of_calls(trace, &all, &necessary, &mut chosen);
    add_lives(trace, &all, &mut chosen);
    let mut rows = with_unlocks(trace, &all, &chosen);
    // A closed call is in two rows if a step that is not shown came in between.
    rows.dedup_by(|next, row| {
        let step = &trace.steps[next.step];
        [&*row, next]
            .iter()
            .all(|it| it.is_call(trace) && !necessary.contains(&it.step))
            && step.participant == trace.steps[row.step].participant
            && continues(trace, row, step, next.n_hidden)
    });
    remove_locks_within_calls(trace, &necessary, &mut rows);
    if length == Length::Long {
        rows = with_neighbours(trace, &all, rows);
    }

    // A missing step is shown where it was still due.
    let has_failed =
        |row: &Row| matches!(trace.steps[row.step].action, Action::Panic | Action::Fail);
    if let [.., failure, last] = &mut rows[..]
        && trace.steps[last.step].is_missing
        && has_failed(failure)
        && !racing.contains(&failure.step)
    {
        std::mem::swap(failure, last);
    }
    rows
}

/// Returns the first rows that are within some function. If another participant uses the object of such a row since the
/// one before, that comes too.
pub(super) fn rows_within(trace: &Trace, is_followed: &dyn Fn(&Frame) -> bool) -> Vec<Row> {
    let focus = Focus::new(trace, &FinalState::default(), None);
    // The calls of an end are those of the spawn.
    let is_within = |step: &Step| step.action != Action::End && step.stack.iter().any(is_followed);
    // A repeated call keeps its rows, since a fix may wake three tasks in place of one.
    let is_own = |step: &Step| !step.is_minor() && focus.n_hidden(step) == 0 && is_within(step);
    let own = (0..trace.steps.len()).filter(|at| is_own(&trace.steps[*at]));
    let own = Vec::from_iter(own.take(FOLLOWED_ROWS_MAX));
    let intruders =
        BTreeSet::from_iter((0..own.len()).filter_map(|idx| intruder(trace, &own[..=idx])));

    let necessary = own.iter().chain(&intruders).copied().collect();
    let (all, _) = group(trace, &focus, &necessary, None);
    let within = (all.into_iter())
        .filter(|row| is_within(&trace.steps[row.step]) || intruders.contains(&row.step));
    within.take(FOLLOWED_ROWS_MAX).collect()
}

/// Returns the latest step of another participant between the last of `steps` and its participant's one before, if it
/// uses an object of either.
fn intruder(trace: &Trace, steps: &[usize]) -> Option<usize> {
    let (last, earlier) = steps.split_last()?;
    let participant = trace.steps[*last].participant;
    let before = (earlier.iter()).rfind(|at| trace.steps[**at].participant == participant)?;
    let meanwhile = || {
        (*before..*last)
            .rev()
            .take(MEANWHILE_STEPS_MAX)
            .filter(|at| {
                let step = &trace.steps[*at];
                step.participant != participant && !step.is_minor() && step.action != Action::Unlock
            })
    };
    [*last, *before].into_iter().find_map(|own| {
        meanwhile().find(|at| trace.steps[own].conflict_with(&trace.steps[*at]).is_some())
    })
}

/// Adds the rows that are nearest in time to the chosen ones, as far as their participants get a column.
fn with_neighbours(trace: &Trace, all: &[Row], chosen: Vec<Row>) -> Vec<Row> {
    let participant = |row: &Row| trace.steps[row.step].participant;
    let mut participants = BTreeSet::from_iter(chosen.iter().map(participant));
    let steps = BTreeSet::from_iter(chosen.iter().map(|row| row.step));
    let mut others = Vec::from_iter(all.iter().filter(|row| !steps.contains(&row.step)));
    others.sort_by_cached_key(|row| steps.iter().map(|it| it.abs_diff(row.step)).min());

    // Each release has its own row here.
    let mut rows = Vec::from_iter(chosen.into_iter().map(|row| Row {
        is_brief: false,
        ..row
    }));
    for row in others {
        if rows.len() >= LONG_ROWS_MAX {
            break;
        }
        let has_column =
            participants.contains(&participant(row)) || participants.len() < LONG_PARTICIPANTS_MAX;
        let step = &trace.steps[row.step];
        let alike = rows.iter().map(|it| &trace.steps[it.step]).filter(|it| {
            it.participant == step.participant
                && discriminant(&it.action) == discriminant(&step.action)
                && it.stack == step.stack
        });
        // A fault's row already tells what came of the call.
        let has_fault = trace.steps[..row.step]
            .last()
            .is_some_and(|it| matches!(it.action, Action::Fault(_)) && it.stack == step.stack);
        if has_column && !has_fault && alike.count() < LONG_ROUNDS_MAX {
            participants.insert(participant(row));
            rows.push(row.clone());
        }
    }
    rows.sort_by_key(|row| row.step);
    rows
}

/// Joins the steps into rows, and links each row to those on which it depends. Also returns each step's row.
fn group(
    trace: &Trace,
    focus: &Focus<'_>,
    necessary: &BTreeSet<usize>,
    contested: Option<Object>,
) -> (Vec<Row>, Vec<Option<usize>>) {
    let mut row_of_step = vec![None; trace.steps.len()];
    let shared = shared_locations(trace);
    let mut rows: Vec<Row> = Vec::new();
    let mut last_of_participant = BTreeMap::new();
    let mut last_change: BTreeMap<Object, usize> = BTreeMap::new();
    let mut guards = BTreeMap::new();
    let mut spawns = BTreeMap::new();
    // No row grows past a necessary one.
    let mut last_necessary = 0;

    for (at, step) in trace.steps.iter().enumerate() {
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
                && (n_necessary == 0 || (n_necessary == 1 && is_last && row.is_call(trace)))
                && sources.iter().all(|source| source <= previous)
                && continues(trace, row, step, n_hidden)
        });
        let row_idx = joined.unwrap_or(rows.len());
        if joined.is_none() {
            if let Some(wait) = previous {
                rows[wait].has_result = trace.steps[rows[wait].step].stack == step.stack;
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
fn shared_locations(trace: &Trace) -> BTreeSet<Object> {
    let mut first_users = BTreeMap::new();
    let (mut several, mut changed) = (BTreeSet::new(), BTreeSet::new());
    for step in trace.steps.iter().filter(|step| !step.is_minor()) {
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
fn continues(trace: &Trace, row: &Row, step: &Step, n_hidden: usize) -> bool {
    let last = &trace.steps[row.step];
    last.stack[row.n_hidden..] == step.stack[n_hidden..]
        && !matches!(step.action, Action::Spawn(_) | Action::End)
        && (row.is_call(trace)
            || last.action == Action::Call
            || (last.action, last.object) == (step.action, step.object))
}

/// Returns the rows that give a race its meaning, each with a distance: where both participants stood, how
/// they had last used the object, and what came of it.
fn around_race(
    trace: &Trace,
    rows: &[Row],
    race: &Race,
    final_state: &FinalState,
) -> Vec<(u32, usize)> {
    let step = |at: usize| &trace.steps[rows[at].step];
    let mut seeds = Vec::new();
    for racing in [race.early, race.late] {
        let participant = trace.steps[racing].participant;
        let own = (0..rows.len())
            .filter(|at| step(*at).participant == participant && tells(trace, &rows[*at]));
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
fn tells(trace: &Trace, row: &Row) -> bool {
    let step = &trace.steps[row.step];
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
    trace: &Trace,
    rows: &[Row],
    seeds: Vec<(u32, usize)>,
    n_causes: usize,
    chosen: &mut BTreeSet<usize>,
) {
    let step = |at: usize| &trace.steps[rows[at].step];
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
        if tells(trace, &rows[at]) && participants.len() <= PARTICIPANTS_MAX && n_alike < 2 {
            chosen.insert(at);
        }
        let is_shown = chosen.contains(&at);
        let next = distance + if is_shown { TO_PREVIOUS } else { 0 };
        queue.extend(rows[at].previous.map(|row| (Reverse(next), row)));
        // All that a spawn sees of others is the state of its runtime.
        if (is_shown && !matches!(step(at).action, Action::Spawn(_)))
            || matches!(step(at).action, Action::Join(_))
            || trace.joined_task(step(at)).is_some()
        {
            let sources = rows[at].sources.iter();
            queue.extend(sources.map(|row| (Reverse(distance + TO_SOURCE), *row)));
        }
    }
}

/// Leaves only the necessary row of a closed call, although other participants have steps within it.
fn remove_parts_of_calls(
    trace: &Trace,
    rows: &[Row],
    necessary: &BTreeSet<usize>,
    chosen: &mut BTreeSet<usize>,
) {
    let is_same_call = |first: usize, second: usize| {
        let [first, second] = [&rows[first], &rows[second]];
        let step = &trace.steps[second.step];
        first.is_call(trace)
            && second.is_call(trace)
            && continues(trace, first, step, second.n_hidden)
    };
    for (second, row) in rows.iter().enumerate() {
        let Some(first) = row.previous.filter(|first| is_same_call(*first, second)) else {
            continue;
        };
        match [first, second].map(|at| necessary.contains(&rows[at].step)) {
            [true, false] => chosen.remove(&second),
            [false, true] => chosen.remove(&first),
            _ => false,
        };
    }
}

/// Removes a brief lock, such as that of a sharded map, if the call that takes it has a row.
fn remove_locks_within_calls(trace: &Trace, necessary: &BTreeSet<usize>, rows: &mut Vec<Row>) {
    let mut last_of_participant = BTreeMap::<usize, Row>::new();
    rows.retain(|row| {
        let step = &trace.steps[row.step];
        let last = last_of_participant.insert(step.participant, row.clone());
        let is_told = last.is_some_and(|last| {
            last.is_call(trace) && trace.steps[last.step].stack[last.n_hidden..] == step.stack[..]
        });
        !(is_told && row.is_brief) || necessary.contains(&row.step)
    });
}

/// Adds the spawns of the participants that have rows, and the end of each that does nothing after them.
fn add_lives(trace: &Trace, rows: &[Row], chosen: &mut BTreeSet<usize>) {
    let step = |at: usize| &trace.steps[rows[at].step];
    let participants = BTreeSet::from_iter(chosen.iter().map(|at| step(*at).participant));
    for at in (0..rows.len()).filter(|at| participants.contains(&step(*at).participant)) {
        let is_told = match step(at).action {
            Action::Spawn(child) => participants.contains(&child),
            Action::End => {
                let mut earlier = std::iter::successors(rows[at].previous, |it| rows[*it].previous);
                let last = earlier.find(|it| chosen.contains(it) || tells(trace, &rows[*it]));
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
fn with_unlocks(trace: &Trace, rows: &[Row], chosen: &BTreeSet<usize>) -> Vec<Row> {
    let mut shown = BTreeMap::from_iter(chosen.iter().map(|at| (*at, rows[*at].clone())));
    for &at in chosen {
        let Some(unlock) = rows[at].unlock.filter(|unlock| *unlock > at) else {
            continue;
        };
        if chosen.range(at + 1..=unlock).next().is_some() || trace.forgets_permit(rows[unlock].step)
        {
            shown.insert(unlock, rows[unlock].clone());
        } else if let Some(row) = shown.get_mut(&at) {
            row.is_brief = true;
        }
    }
    shown.into_values().collect()
}
