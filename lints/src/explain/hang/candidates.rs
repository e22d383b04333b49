//! The acquisitions that one stack may wait in, and the guards that it holds.

use std::collections::BTreeSet;
use std::sync::Arc;

use interlock_source::internal::node_around;
use interlock_source::{
    Acquisition, Body, BodyId, Dispatch, Effect, Held, LockClass, LockFamily, Node, Point,
    PointKind, Wait,
};

use super::blocking::HangState;
use super::columns::in_chars;
use super::naming::{Level, Named, is_parameter};
use super::placing::{At, Code, Line, OwnFrame, Position, is_call_of, shown_at};
use super::stack_groups::{Called, StackGroup};
use crate::Place;

/// The most calls that a frame without a line is assumed to have inlined, one within the other.
const MAX_INLINED: usize = 4;

/// The most acquisitions that are considered for one stack.
const MAX_CANDIDATES: usize = 500;

/// A guard that a stack may hold.
#[derive(Clone)]
pub(super) struct Guard {
    pub(super) acquisition: Arc<Acquisition>,
    pub(super) named: Named,
    /// The acquisition, or the call that returned the guard.
    pub(super) since: Place,
    pub(super) is_sure: bool,
}

/// One acquisition that a stack may wait in.
#[derive(Clone)]
pub(super) struct Candidate {
    pub(super) acquisition: Arc<Acquisition>,
    pub(super) named: Named,
    pub(super) place: Place,
    /// The guards of the innermost frame and of the calls inlined into it.
    pub(super) guards: Vec<Guard>,
    /// The reasons why the stack may wait for another lock.
    pub(super) doubts: Vec<&'static str>,
}

/// The facts of the source about one stack.
pub(super) struct Evidence<'w> {
    pub(super) levels: Vec<Level<'w>>,
    pub(super) candidates: Vec<Candidate>,
    /// The guards of the frames that no candidate covers.
    pub(super) guards: Vec<Guard>,
}

/// An acquisition at a point or below it.
type Found<'w> = (At<'w>, Effect);

impl<'w> Evidence<'w> {
    pub(super) fn of(code: &Code<'w>, group: &StackGroup<'_, 'w>) -> Evidence<'w> {
        let frames = group.frames.iter().enumerate();
        let inner = |frame_idx: usize| Some(&group.frames[frame_idx.checked_sub(1)?].own);
        let levels: Vec<Level<'w>> = frames
            .map(|(frame_idx, frame)| level(code, frame, inner(frame_idx)))
            .collect();

        let (level_idx, found, doubts) = match group.blocking.state {
            HangState::Lock => {
                let (found, doubts) = acquisitions(code, group, &levels);
                (0, found, doubts)
            }
            _ => in_own_lock(code, group, &levels),
        };
        let mut candidates = Vec::new();
        if found.len() <= MAX_CANDIDATES {
            for found in found {
                candidates.extend(read(code, &levels, level_idx, found, &doubts));
            }
        }

        let first = if candidates.is_empty() {
            0
        } else {
            level_idx + 1
        };
        let mut guards: Vec<Guard> = (first..levels.len())
            .flat_map(|level_idx| guards_at(code, &levels, level_idx))
            .collect();
        if let (HangState::Signal, Some(level)) = (group.blocking.state, levels.first()) {
            guards.retain(|guard| !is_released_by_wait(code, level, guard));
        }
        Evidence {
            levels,
            candidates,
            guards,
        }
    }
}

/// Returns the points at which a frame may call the next inner one.
fn level<'w>(code: &Code<'w>, frame: &Called<'_, 'w>, inner: Option<&OwnFrame<'w>>) -> Level<'w> {
    let narrowed = |points: &[At<'w>]| {
        let having = |is_wanted: &dyn Fn(&Point) -> bool| {
            let wanted = points.iter().filter(|(_, point)| is_wanted(point));
            Some(wanted.copied().collect::<Vec<At<'w>>>()).filter(|points| !points.is_empty())
        };
        having(&|point| inner.is_some_and(|inner| inner.is_called_at(point)))
            .or_else(|| having(&|point| is_call_of(point, frame.callee)))
    };
    let on_line = frame.own.points_on_line();
    if !on_line.is_empty() {
        return Level {
            points: narrowed(&on_line).unwrap_or(on_line),
            is_exact: true,
        };
    }
    let all: Vec<At<'w>> = frame.own.points().collect();
    let inlined = || {
        let leads_there = |point: &Point| {
            inner.is_some_and(|inner| inner.is_called_at(point)) || is_call_of(point, frame.callee)
        };
        let points = inlined_routes(code, &all, MAX_INLINED, &mut BTreeSet::new(), &leads_there);
        (frame.own.position == Position::Missing && !points.is_empty()).then_some(points)
    };
    Level {
        points: narrowed(&all).or_else(inlined).unwrap_or(all),
        is_exact: false,
    }
}

/// Returns the wanted points in the callees of `points`, and the calls that lead to them.
fn inlined_routes<'w>(
    code: &Code<'w>,
    points: &[At<'w>],
    depth: usize,
    seen: &mut BTreeSet<BodyId>,
    is_wanted: &dyn Fn(&Point) -> bool,
) -> Vec<At<'w>> {
    let mut routes = Vec::new();
    for (body, point) in points {
        if is_wanted(point) {
            routes.push((*body, *point));
        } else if let Some(target) = point.certain_target()
            && depth > 0
            && seen.insert(target)
        {
            let callee = code.workspace.body(target);
            let inner: Vec<At<'w>> = callee.points.iter().map(|point| (callee, point)).collect();
            let below = inlined_routes(code, &inner, depth - 1, seen, is_wanted);
            routes.extend((!below.is_empty()).then_some((*body, *point)));
            routes.extend(below);
        }
    }
    routes
}

/// Returns the acquisitions that a stack in a lock's code may wait in, and the doubts about them.
fn acquisitions<'w>(
    code: &Code<'w>,
    group: &StackGroup<'_, 'w>,
    levels: &[Level<'w>],
) -> (Vec<Found<'w>>, Vec<&'static str>) {
    let blocking = &group.blocking;
    let below = |points: Vec<At<'w>>, depth: usize| -> Vec<Found<'w>> {
        let is_wanted = |acquisition: &Acquisition, n_calls| {
            let is_same_way = match acquisition.wait {
                Wait::Task => group.is_task(),
                Wait::Thread => !group.is_task(),
                Wait::Never => true,
            };
            n_calls <= depth && is_same_way && blocking.fits(acquisition)
        };
        let effects = |(body, point): At<'w>| {
            let effects = code.workspace.effects_where(body, point, is_wanted);
            effects
                .into_iter()
                .map(move |effect| ((body, point), effect))
        };
        points.into_iter().flat_map(effects).collect()
    };

    let mut doubts = Vec::new();
    if !blocking.is_slow_path {
        doubts.push("no frame shows that the lock is contended");
    }
    if blocking.inside.is_some() {
        doubts.push("the frames show a lock that this lock's library uses internally");
    }
    let Some(frame) = group.frames.first() else {
        let is_whole = group.is_task() || !group.stacks[0].is_cut;
        doubts.push("the stack has no frame of the workspace");
        let points = if is_whole {
            entries(code, group)
        } else {
            Vec::new()
        };
        return (below(points, MAX_INLINED), doubts);
    };
    let (doubt, depth) = match frame.own.position {
        Position::Missing => ("the frame has no line number", MAX_INLINED),
        Position::Moved(_) => (
            "the dump's line numbers for this file come from another build",
            0,
        ),
        Position::Cut => (
            "the dump is cut off in the middle of the frame's line number",
            0,
        ),
        Position::Unusable => ("the frame's line is not in the function's own text", 0),
        Position::At(line) => {
            let on_line = frame.own.points_on_line();
            let mut found = below(on_line.clone(), 0);
            let is_unresolved = |(_, point): &At<'_>| {
                let is_found = found.iter().any(|((_, other), _)| other.span == point.span);
                !is_found
                    && matches!(&point.kind, PointKind::Call(call)
                    if call.targets.is_empty() && is_call_of(point, frame.callee))
            };
            let has_unresolved = on_line.iter().any(is_unresolved);
            if !found.is_empty() {
                // A tail call leaves no frame.
                let calls = on_line.into_iter().filter(|(body, point)| {
                    let target = point.certain_target();
                    target.is_some_and(|target| target.function != body.id.function)
                });
                let mut tail_calls = below(calls.collect(), 1);
                tail_calls.retain(|(_, effect)| !effect.acquisition.momentary);
                if has_unresolved || has_other_lock(&found, &tail_calls) {
                    doubts.push("another call on the line may lock, too");
                }
                doubts.extend(narrow_by_column(code, &mut found, line));
                doubts.extend(is_merged(code, group, levels).then_some(
                    "the caller's line calls another function, which the compiler may have \
                     merged with this one",
                ));
                return (found, doubts);
            }
            if has_unresolved {
                return (Vec::new(), doubts);
            }
            ("the function takes such a lock, but not on this line", 0)
        }
    };
    doubts.push(doubt);
    (below(frame.own.points().collect(), depth), doubts)
}

fn has_other_lock(found: &[Found<'_>], others: &[Found<'_>]) -> bool {
    let lock = &found[0].1.acquisition.lock;
    others
        .iter()
        .any(|(_, other)| other.acquisition.lock != *lock)
}

/// Keeps the acquisitions at the frame's column, and returns the doubt that is left.
fn narrow_by_column(
    code: &Code<'_>,
    found: &mut Vec<Found<'_>>,
    line: Line,
) -> Option<&'static str> {
    let text = code.text(line);
    let is_at_column = |((body, point), effect): &Found<'_>| {
        let shown = shown_at(body, point).range.start;
        // A call of a path is shown at its start, and an `await` at the word or the dot.
        let is_near = |column: u32| {
            in_chars(text, column).any(|in_line| in_line.abs_diff(shown.column as usize) <= 1)
        };
        let is_unwritten =
            effect.acquisition.in_macro.is_some() || effect.acquisition.family == LockFamily::Map;
        is_unwritten || line.column.is_none_or(is_near)
    };
    let is_ambiguous = has_other_lock(found, found);
    let has_column = found.iter().any(is_at_column);
    if has_column {
        found.retain(is_at_column);
    }
    match (is_ambiguous, has_column) {
        (true, _) => Some("the line acquires several locks of this type"),
        (false, false) => Some("the frame's column is not that of the acquisition"),
        (false, true) => None,
    }
}

/// Returns `true` if the caller's line calls a function that locks, but not the frame's. The
/// optimiser keeps only one of several functions with the same machine code.
fn is_merged(code: &Code<'_>, group: &StackGroup<'_, '_>, levels: &[Level<'_>]) -> bool {
    let ([inner, outer, ..], [_, level, ..]) = (&group.frames[..], levels) else {
        return false;
    };
    let mut points = level.points.iter();
    let is_called = points
        .clone()
        .any(|(_, point)| inner.own.is_called_at(point));
    let locks = |(body, point): &At<'_>| {
        let is_wanted =
            |acquisition: &Acquisition, n_calls| n_calls == 1 && group.blocking.fits(acquisition);
        matches!(&point.kind, PointKind::Call(call) if call.dispatch == Dispatch::Direct)
            && !code
                .workspace
                .effects_where(body, point, is_wanted)
                .is_empty()
    };
    outer.calls_own && level.is_exact && !is_called && points.any(locks)
}

/// Returns the points of the bodies that the thread or task may have begun with.
fn entries<'w>(code: &Code<'w>, group: &StackGroup<'_, 'w>) -> Vec<At<'w>> {
    let bodies = code.workspace.bodies().iter();
    let points = bodies.clone().flat_map(|body| &body.points);
    let spawned: BTreeSet<_> = points
        .filter_map(|point| match &point.kind {
            PointKind::Spawn(spawn) => spawn.body,
            _ => None,
        })
        .collect();
    let mut frames = group.stacks[0].frames.iter();
    let is_main = frames.any(|frame| frame.symbol.name().starts_with("lang_start"));
    let is_entry = |body: &&Body| match is_main {
        true => body.item.ends_with("::main"),
        false => spawned.contains(&body.id),
    };
    bodies
        .filter(is_entry)
        .flat_map(|body| body.points.iter().map(move |point| (body, point)))
        .collect()
}

/// Finds the acquisition of a stack that is inside a lock which the workspace implements itself.
fn in_own_lock<'w>(
    code: &Code<'w>,
    group: &StackGroup<'_, 'w>,
    levels: &[Level<'w>],
) -> (usize, Vec<Found<'w>>, Vec<&'static str>) {
    for (level_idx, level) in levels.iter().enumerate().skip(1) {
        let method = &group.frames[level_idx - 1].own.bodies[0].item;
        let is_its_call = |acquisition: &Acquisition, n_calls| {
            let owner = method.strip_suffix(acquisition.operation.as_str());
            n_calls == 0
                && owner.and_then(|owner| owner.strip_suffix("::")) == Some(&*acquisition.lock_type)
        };
        let effects = |(body, point): &At<'w>| {
            let (at, effects) = (
                (*body, *point),
                code.workspace.effects_where(body, point, is_its_call),
            );
            effects.into_iter().map(move |effect| (at, effect))
        };
        let found: Vec<Found<'w>> = level.points.iter().flat_map(effects).collect();
        if !found.is_empty() {
            let doubt = "the workspace implements the lock, so no frame shows that it is contended";
            return (level_idx, found, vec![doubt]);
        }
    }
    (0, Vec::new(), Vec::new())
}

/// Returns a candidate for each lock that the acquisition may be of.
fn read<'w>(
    code: &Code<'w>,
    levels: &[Level<'w>],
    level_idx: usize,
    (at, effect): Found<'w>,
    doubts: &[&'static str],
) -> Vec<Candidate> {
    let own = Level {
        points: vec![at],
        is_exact: levels.get(level_idx).is_some_and(|level| level.is_exact),
    };
    let outer = levels.get(level_idx + 1..).unwrap_or_default();
    let levels = [&levels[..level_idx], &[own], outer].concat();

    let mut guards = guards_at(code, &levels, level_idx);
    let inlined = effect
        .chain
        .iter()
        .skip(1)
        .map(|step| (step.item, step.span));
    let last = (effect.item, effect.acquisition.span);
    for (item, span) in inlined.chain((!effect.chain.is_empty()).then_some(last)) {
        for held in code
            .point(&item, span)
            .iter()
            .flat_map(|(_, point)| &point.held)
        {
            let named = Named::all(
                code,
                &levels[level_idx..=level_idx],
                0,
                &held.acquisition,
                &[],
            );
            guards.extend(
                named
                    .into_iter()
                    .map(|named| Guard::new(held, &item, named)),
            );
        }
    }

    let acquisition = &effect.acquisition;
    let all = Named::all(code, &levels, level_idx, acquisition, &effect.chain);
    let candidate = |named: Named| {
        let mut doubts = doubts.to_vec();
        let class = &named.lock().class;
        if named.is_guessed || is_parameter(class) {
            doubts.push("the function locks a parameter, and no frame shows which lock was passed");
        } else if named.is_selected {
            doubts.push("a branch or an assignment selects the lock, and the analysis names only one choice");
        } else if matches!(class, LockClass::Accessor(_)) {
            doubts.push("the analysis does not know where the lock is declared");
        }
        doubts.extend(
            acquisition
                .assumption()
                .map(|_| "a trait's method is assumed to take a lock"),
        );
        Candidate {
            acquisition: acquisition.clone(),
            named,
            place: Place {
                span: acquisition.span,
                item: effect.item.to_string(),
            },
            guards: guards.clone(),
            doubts,
        }
    };
    all.into_iter().map(candidate).collect()
}

impl Guard {
    fn new(held: &Held, item: &str, named: Named) -> Guard {
        let first_call = held.chain.first().map(|step| step.span);
        Guard {
            acquisition: held.acquisition.clone(),
            named,
            since: Place {
                span: first_call.unwrap_or(held.acquisition.span),
                item: item.to_owned(),
            },
            is_sure: false,
        }
    }
}

/// Returns the guards that are held at any of a frame's points.
fn guards_at(code: &Code<'_>, levels: &[Level<'_>], level_idx: usize) -> Vec<Guard> {
    let level = &levels[level_idx];
    let mut seen = BTreeSet::new();
    let mut guards = Vec::new();
    for (body, point) in &level.points {
        for held in &point.held {
            let acquisition = &held.acquisition;
            // The frame of the callee lists the guards that it takes itself.
            let is_callees = level.is_exact
                && held
                    .chain
                    .first()
                    .is_some_and(|call| call.span == point.span);
            if acquisition.family == LockFamily::Cell
                || is_callees
                || !seen.insert((acquisition, &held.chain))
            {
                continue;
            }
            // A guard that is passed to the callee may have been dropped there.
            let is_kept = |other: &Held| {
                other.acquisition == *acquisition
                    && other.must
                    && other.argument.is_none()
                    && !other.is_parked
            };
            let mut points = level.points.iter();
            let is_sure = level.is_exact && points.all(|(_, point)| point.held.iter().any(is_kept));
            for named in Named::all(code, levels, level_idx, acquisition, &held.chain) {
                guards.push(Guard {
                    is_sure: is_sure && !named.is_guessed && !named.is_selected,
                    ..Guard::new(held, &body.item, named)
                });
            }
        }
    }
    guards
}

/// Returns `true` if the guard is an argument of the condition variable's wait.
fn is_released_by_wait(code: &Code<'_>, level: &Level<'_>, guard: &Guard) -> bool {
    level.points.iter().any(|(body, point)| {
        let is_named = |variable: &str| {
            let arguments = node_around(&code.trees, body.id, point.span)
                .into_iter()
                .flat_map(Node::args);
            arguments
                .flat_map(Node::descendants)
                .any(|node| node.name() == variable)
        };
        let is_wait = matches!(&point.kind, PointKind::Call(call) if call.name.contains("wait"));
        let is_passed = |held: &Held| {
            held.argument.is_some() || held.variable.is_none_or(|name| is_named(&name))
        };
        let mut held = point.held.iter();
        is_wait && held.any(|held| held.acquisition == guard.acquisition && is_passed(held))
    })
}
