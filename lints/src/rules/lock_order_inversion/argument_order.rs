//! Finds functions that lock two objects of the same type in the order in which the caller passes
//! them.

use std::collections::BTreeSet;

use interlock_source::internal::{CallGraph, Follow};
use interlock_source::{
    AccessPath, Acquisition, Body, BodyId, Held, LockClass, LockFamily, Name, Overlap, Point,
    PointKind, Root, Span, Wait,
};

use crate::findings::context::exclusive_on_either_side;
use crate::findings::finding::{Finding, place};
use crate::findings::step::StepKind;
use crate::rules::lock_order_inversion::LINT;
use crate::{Certainty, Level, LintContext};

const ASSUMED: &str = "two callers pass the same two objects in different orders";

/// The two objects that one call passes to a function that locks them in argument order.
struct PassedPair<'a> {
    callee: Name,
    class: &'a LockClass,
    by: BodyId,
    first: &'a AccessPath,
    second: AccessPath,
}

/// Returns one finding for each acquisition that locks a second argument while the first is still
/// locked.
pub(crate) fn findings(context: &LintContext<'_>) -> Vec<Finding> {
    let mut seen: BTreeSet<Span> = BTreeSet::new();
    let mut given = None;
    let mut found = Vec::new();

    for (body, point) in context
        .points()
        .filter(|(body, point)| !body.is_test && !point.held.is_empty())
    {
        let PointKind::Acquire(wanted) = &point.kind else {
            continue;
        };
        for held in point
            .held
            .iter()
            .filter(|held| is_other_object(&held.acquisition, wanted))
        {
            if !is_unordered(context, body, &held.acquisition, wanted) {
                continue;
            }
            if seen.insert(wanted.span) {
                let level = reversible_order_level(
                    context,
                    body,
                    given.get_or_insert_with(|| all_passed_pairs(context)),
                );
                found.extend(level.map(|level| {
                    finding(body, held, wanted).capped(
                        level,
                        if level == Level::Warn {
                            "the order depends on the arguments"
                        } else {
                            "no caller is seen to swap the arguments"
                        },
                    )
                }));
            }
        }
    }

    found
}

/// Returns `true` if the two acquisitions conflict and lock the same field of two different
/// parameters.
fn is_other_object(held: &Acquisition, wanted: &Acquisition) -> bool {
    let is_lock = matches!(wanted.family, LockFamily::Mutex | LockFamily::RwLock)
        && wanted.wait != Wait::Never;
    let paths = held.lock.path.as_ref().zip(wanted.lock.path.as_ref());
    is_lock
        && held.lock.class == wanted.lock.class
        && exclusive_on_either_side(held, wanted)
        && paths.is_some_and(|(first, second)| {
            are_two_parameters(first, second)
                && first.is_exact()
                && first.projections == second.projections
        })
}

fn are_two_parameters(first: &AccessPath, second: &AccessPath) -> bool {
    match (&first.root, &second.root) {
        (
            Root::Param { body, index, .. },
            Root::Param {
                body: of,
                index: other,
                ..
            },
        ) => body == of && index != other,
        _ => false,
    }
}

/// Returns `true` if the body can run concurrently with itself and does nothing to order the two
/// objects.
fn is_unordered(
    context: &LintContext<'_>,
    body: &Body,
    held: &Acquisition,
    wanted: &Acquisition,
) -> bool {
    let name = |acquisition: &Acquisition| match &acquisition.lock.path.as_ref()?.root {
        Root::Param { name, .. } => Some(*name),
        _ => None,
    };
    let is_exclusive = |acquisition: &Acquisition| {
        context
            .workspace
            .exclusive(body.id, &acquisition.lock)
            .is_some()
    };
    context.workspace.runs_concurrently(body.id, body.id) != Overlap::Never
        && !is_exclusive(held)
        && !is_exclusive(wanted)
        && name(held)
            .zip(name(wanted))
            .is_some_and(|(first, second)| !context.workspace.compares(body.id, first, second))
}

/// Returns the level of a finding whose lock order depends on the callers. It is a warning if two
/// callers pass the objects in opposite orders, or if a caller looks them up by key. It is a note
/// if only callers outside the workspace could reverse the order.
fn reversible_order_level(
    context: &LintContext<'_>,
    body: &Body,
    given: &[PassedPair<'_>],
) -> Option<Level> {
    let own: Vec<&PassedPair<'_>> = given
        .iter()
        .filter(|given| given.callee == body.item)
        .collect();
    let is_swapped = |one: &PassedPair<'_>| {
        own.iter().any(|other| {
            one.class == other.class
                && is_same(one.first, &other.second)
                && is_same(&one.second, other.first)
        })
    };
    let is_seen = |given: &&PassedPair<'_>| {
        let is_equal = *given.first == given.second;
        let is_by_key = is_equal && !given.first.is_exact();
        (is_by_key || (!is_equal && is_swapped(given)))
            && !context.workspace.compares_anything(given.by)
    };
    if own.iter().any(is_seen) {
        return Some(Level::Warn);
    }

    // A caller that passes its own objects determines their order. A caller that only forwards its
    // parameters allows any order.
    let forwards_parameters = |by: BodyId| {
        let is_it = |given: &&PassedPair<'_>| {
            given.by == by && are_two_parameters(given.first, &given.second)
        };
        own.iter().any(is_it)
            && !context.workspace.is_called(by)
            && !context.workspace.compares_anything(by)
    };
    let sites = CallGraph::of(context.workspace).sites(body.id, Follow::Possible);
    let mut callers = sites
        .filter(|site| !site.caller.is_test)
        .map(|site| site.caller.id)
        .peekable();
    (callers.peek().is_none() || callers.any(forwards_parameters)).then_some(Level::Note)
}

/// Returns `true` if two paths denote the same object: they have equal projections from `self` or
/// from the same variable.
fn is_same(one: &AccessPath, other: &AccessPath) -> bool {
    let is_self =
        |path: &AccessPath| matches!(&path.root, Root::Param { name, .. } if *name == "self");
    one.projections == other.projections
        && (one.root == other.root || (is_self(one) && is_self(other)))
}

/// Collects the arguments of every call whose callee locks one parameter while it holds the lock of
/// another.
fn all_passed_pairs<'a>(context: &'a LintContext<'_>) -> Vec<PassedPair<'a>> {
    let mut all = Vec::new();
    for (body, point) in context.points().filter(|(body, _)| !body.is_test) {
        for held in point.held.iter().filter(|held| is_of_call(held, point)) {
            let class = &held.acquisition.lock.class;
            let Some(first) = &held.acquisition.lock.path else {
                continue;
            };
            for effect in context.workspace.effects(body, point) {
                let lock = &effect.acquisition.lock;
                if let (true, Some(second)) = (lock.class == *class, &lock.path) {
                    all.push(PassedPair {
                        callee: held.chain[0].callee,
                        class,
                        by: body.id,
                        first,
                        second: second.clone(),
                    });
                }
            }
        }
    }
    all
}

/// Returns `true` if `held` is acquired by the function called at `point`.
fn is_of_call(held: &Held, point: &Point) -> bool {
    matches!(held.chain.as_slice(), [only] if only.span == point.span)
}

fn finding(body: &Body, held: &Held, wanted: &Acquisition) -> Finding {
    let class = &wanted.lock.class;
    let shown = |acquisition: &Acquisition| match &acquisition.lock.path {
        Some(path) => path.to_string(),
        None => class.to_string(),
    };
    let (first, second) = (shown(&held.acquisition), shown(wanted));
    let primary = place(wanted.span, &body.item);
    let message =
        format!("`{class}` of two objects is locked in the order in which each caller names them");
    let hold = format!("holds `{first}` ..");
    let wait = format!(
        "waits here for `{second}`: a caller that swaps the arguments holds that, and waits \
         for `{first}`"
    );
    Finding::new(
        &LINT,
        Certainty::Assumed(ASSUMED.to_owned()),
        primary.clone(),
        message,
    )
    .with_step(
        StepKind::Hold(first),
        place(held.acquisition.span, &body.item),
        hold,
    )
    .with_step(StepKind::WaitWhileHolding(Some(second)), primary, wait)
    .about([class])
    .with_help("lock the two objects in one order, whoever calls: by an id, or by their addresses")
}
