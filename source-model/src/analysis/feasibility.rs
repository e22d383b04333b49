//! Decides whether the call path of a finding can run.
//!
//! [`preconditions`](super::preconditions) rule out paths by what each call shows of its arguments,
//! for all summaries at once. This module costs more, and so reads only the paths of findings. It
//! follows a tested value back through the calls of the path, and into the functions that make it.

mod conditions;
mod identity;
mod input;
mod keys;
mod known_state;
mod reloads;
mod unbuilt;
mod variants;

use std::collections::VecDeque;
use std::sync::Arc;

pub use self::conditions::{PathCondition, path_conditions};
use self::variants::Variants;
use crate::analysis::cuts::may_go_on;
use crate::analysis::typed::{Node, NodeKind, Trees, node_around};
use crate::analysis::value_flow::Object;
use crate::analysis::value_flow::parts::{Part, first_source, is_variant};
use crate::analysis::workspace::Workspace;
use crate::base::locks::{AccessPath, Acquisition, LockRef, Root, Wait};
use crate::base::names::Name;
use crate::base::span::Span;
use crate::body::facts::{Assumption, Body, ChainStep, Dispatch, Effect, Held};
use crate::project::conditions::Condition;

/// The most call paths to one lock that are compared.
const MAX_PATHS: usize = 64;

/// The most calls on a path that is trusted although it depends on a branch in a callee.
pub const MAX_BRANCHING_CALLS: usize = 5;

/// The answer to whether a call path can run, from worst to best.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Feasibility {
    /// A condition on the path is false.
    Impossible,
    /// The path needs this variant, which only another workspace could build.
    Unbuilt(&'static str),
    /// The path needs this condition on a value that a caller on the path fixes.
    Undecided(String),
    /// Nothing speaks against the path.
    Possible,
}

/// Returns the best path on which the call that starts `effect` reaches its lock. A summary keeps
/// only one path to each lock, so the others are searched if that one has a flaw.
#[must_use]
pub fn best_path(trees: &Trees<'_>, held: &Held, effect: &Effect) -> (Feasibility, Effect) {
    let workspace = trees.workspace();
    let mut best = (Feasibility::Impossible, effect.clone());
    let (mut open, mut n_paths) = (VecDeque::from([(effect.clone(), 0)]), 0);
    while let Some((path, n_fixed)) = open.pop_front() {
        if !may_go_on(
            workspace,
            (n_paths, MAX_PATHS),
            "paths to a lock",
            effect.begins_at(),
        ) {
            let doubt = "one of the paths that are not searched can run".to_owned();
            return if matches!(best.0, Feasibility::Undecided(_)) {
                best
            } else {
                (Feasibility::Undecided(doubt), path)
            };
        }
        n_paths += 1;

        let verdict = if locks_unshared_object(workspace, &path) {
            Feasibility::Impossible
        } else {
            feasibility(
                trees,
                held,
                &path.chain,
                (&path.item, path.acquisition.span),
            )
            .min(reloads::with_stores(trees, held, &path))
        };
        // No other path would make such a finding `deny`.
        let is_weak = path.assumed.is_some() || effect.chain.len() > MAX_BRANCHING_CALLS;
        if verdict == Feasibility::Possible
            || is_weak && matches!(verdict, Feasibility::Undecided(_))
        {
            return (verdict, path);
        }
        let is_reached = |depth: &usize| {
            let Some((call, before)) = path.chain[..*depth].split_last() else {
                return true;
            };
            feasibility(trees, held, before, (&call.item, call.span)) > Feasibility::Impossible
        };
        // This is false for a guard that the same call has returned in an earlier iteration.
        let is_nested = is_under_guard(workspace, held, &path);
        for depth in (n_fixed..=path.chain.len()).take_while(is_reached) {
            open.extend(
                detours(workspace, &path, depth)
                    .into_iter()
                    .filter(|other| !is_nested || is_under_guard(workspace, held, other))
                    .map(|other| (other, depth + 1)),
            );
        }
        if verdict > best.0 {
            best = (verdict, path);
        }
    }

    best
}

/// Decides whether the calls of `chain` can lead to the code at `end`, a function and a span in it,
/// while `held` is held.
#[must_use]
pub fn feasibility(
    trees: &Trees<'_>,
    held: &Held,
    chain: &[ChainStep],
    end: (&str, Span),
) -> Feasibility {
    let is_wanted = !chain.is_empty() && trees.workspace().is_enabled(Condition::Paths);
    let Some(frames) = is_wanted.then(|| frames(trees, chain, end)).flatten() else {
        return Feasibility::Possible;
    };

    let mut verdict = Feasibility::Possible;
    for depth in 1..frames.len() {
        let (calls, frame) = (&frames[..depth], frames[depth]);
        if runs_another_impl(trees, &chain[..depth]) {
            return Feasibility::Impossible;
        }
        for condition in path_conditions(frame) {
            let special = keys::lookup_can_miss(trees, held, &condition, calls)
                .or_else(|| identity::test_of_identity(trees, held, &condition, calls));
            verdict = verdict.min(special.unwrap_or_else(|| decide(trees, &condition, calls)));
            if verdict == Feasibility::Possible {
                verdict = known_state::test_of_borrowed_data(held, &condition)
                    .or_else(|| known_state::test_of_new_value(trees, &condition, calls))
                    .unwrap_or(verdict);
            }
        }
    }

    verdict
}

/// Returns the node at a step of a finding.
#[must_use]
pub fn node_at<'t>(trees: &'t Trees<'_>, item: &str, span: Span) -> Option<Node<'t>> {
    let workspace = trees.workspace();
    let find = || Some(node_around(trees, body_at(workspace, item, span)?.id, span)?.id());
    trees.any_node(workspace.trees.steps.get((Name::find(item)?, span), find)?)
}

/// Returns the lock of `effect` as each callee on its path refers to it, outermost first, with the
/// callee and the location in it.
pub(crate) fn locks_along<'w>(
    workspace: &'w Workspace,
    effect: &Effect,
) -> impl Iterator<Item = (&'w Body, Span, LockRef)> {
    (1..=effect.chain.len()).filter_map(|depth| lock_at(workspace, effect, depth))
}

fn body_at<'w>(workspace: &'w Workspace, item: &str, span: Span) -> Option<&'w Body> {
    let functions = workspace.functions();
    let rest = &functions[functions.partition_point(|function| function.path.as_str() < item)..];
    let named = rest.iter().take_while(|function| function.path == item);
    let bodies = named
        .flat_map(|function| &function.bodies)
        .map(|id| workspace.body(*id));
    bodies
        .filter(|body| body.span.contains(span))
        .max_by_key(|body| body.points.iter().any(|point| point.span == span))
}

fn frames<'t>(
    trees: &'t Trees<'_>,
    chain: &[ChainStep],
    end: (&str, Span),
) -> Option<Vec<Node<'t>>> {
    let steps = chain.iter().map(|step| (step.item.as_str(), step.span));
    let frame = |(item, span)| {
        // All code of a macro has the span of its call, which then stands for that code.
        let node = node_at(trees, item, span)?;
        let call = node
            .ancestors()
            .filter(|outer| outer.span() == span && outer.kind() != NodeKind::Arm)
            .last();
        Some(call.unwrap_or(node))
    };
    steps.chain([end]).map(frame).collect()
}

fn lock_at<'w>(
    workspace: &'w Workspace,
    effect: &Effect,
    depth: usize,
) -> Option<(&'w Body, Span, LockRef)> {
    let end = effect.acquisition.span;
    let (item, span) = step_at(effect, depth);
    let body = body_at(workspace, &item, span)?;
    let points = body.points.iter().filter(|point| point.span == span);
    let mut inner =
        points.flat_map(|point| workspace.effects_where(body, point, |other, _| other.span == end));
    Some((body, span, inner.next()?.acquisition.lock.clone()))
}

/// Returns `false` if `path` enters the callee that takes `held`, and goes on from a point without
/// a guard of that lock.
fn is_under_guard(workspace: &Workspace, held: &Held, path: &Effect) -> bool {
    let steps = held.chain.iter().zip(&path.chain);
    let depth = steps.take_while(|(one, other)| one == other).count();
    let (item, span) = step_at(path, depth);
    depth == 0
        || body_at(workspace, &item, span).is_none_or(|body| {
            let points = body.points.iter().filter(|point| point.span == span);
            let mut guards = points.flat_map(|point| &point.held);
            // Each branch may have an acquisition of its own.
            let all = body.points.iter().flat_map(|point| &point.held);
            let own = all.filter(|guard| guard.acquisition.span == held.acquisition.span);
            let locks = Vec::from_iter(own.map(|guard| &guard.acquisition.lock));
            guards.any(|guard| locks.contains(&&guard.acquisition.lock))
        })
}

/// Returns the function and the span of a path's call or acquisition after `depth` calls.
fn step_at(path: &Effect, depth: usize) -> (Name, Span) {
    let end = (path.item, path.acquisition.span);
    path.chain
        .get(depth)
        .map_or(end, |step| (step.item, step.span))
}

/// Returns the paths to the lock of `path` that leave it after `depth` calls.
fn detours(workspace: &Workspace, path: &Effect, depth: usize) -> Vec<Effect> {
    let Some((body, at, lock)) = lock_at(workspace, path, depth) else {
        return Vec::new();
    };
    let wanted = &path.acquisition;
    // The holder has its guard only at this call, which may have other targets.
    let others = body
        .points
        .iter()
        .filter(|point| depth > 0 || point.span == at)
        .flat_map(|point| {
            workspace.effects_where(body, point, |other, _| {
                // Without an access path, the caller's summary has merged all locks of the class.
                let is_same = other.lock == lock
                    || wanted.lock.path.is_none() && other.lock.class == lock.class;
                is_same
                    && (other.mode, other.extent) == (wanted.mode, wanted.extent)
                    && other.wait != Wait::Never
            })
        });
    let (before, after) = path.chain.split_at(depth);
    let is_new = |other: &Effect| {
        (other.chain != after || other.acquisition.span != wanted.span)
            && other.chain.iter().all(|step| !before.contains(step))
    };
    let whole = |rest: Effect| Effect {
        acquisition: Arc::new(Acquisition {
            lock: wanted.lock.clone(),
            ..Acquisition::clone(&rest.acquisition)
        }),
        chain: [before, &rest.chain].concat(),
        assumed: path.assumed.or(rest.assumed),
        ended: path.ended,
        item: rest.item,
    };
    others.filter(is_new).map(whole).collect()
}

/// Returns `true` if a callee locks an object that it has made, and not yet shared.
fn locks_unshared_object(workspace: &Workspace, effect: &Effect) -> bool {
    effect.acquisition.lock.path.is_none()
        && effect.assumed != Some(Assumption::Dropped)
        && locks_along(workspace, effect).any(|(_, at, lock)| {
            matches!(
                lock.path,
                Some(AccessPath {
                    root: Root::Local { .. },
                    ..
                })
            ) && workspace.has_exclusive_access(&lock, at)
        })
}

/// Returns `true` if the last step of `chain` is a trait call whose receiver selects another
/// implementation than the step's callee.
#[must_use]
pub fn runs_another_impl(trees: &Trees<'_>, chain: &[ChainStep]) -> bool {
    let owner = |function: Name| function.as_str().rsplit("::").nth(1);
    let verdict = || {
        let (last, before) = chain.split_last()?;
        let call = node_at(trees, &last.item, last.span)?
            .call()
            .filter(|call| call.dispatch == Dispatch::Trait)?;
        let calls = frames(trees, before, (&last.item, last.span))?;
        let (node, outer) = calls.split_last()?;
        let impls = Vec::from_iter(
            call.targets
                .iter()
                .map(|target| trees.workspace().body(*target).item),
        );
        let receiver = node.receiver().filter(|_| impls.contains(&last.callee))?;
        let types = Variants::of(trees, &Part::of(receiver, outer));
        Some(types.are_all(|ty| {
            Some(ty) != owner(last.callee) && impls.iter().any(|other| owner(*other) == Some(ty))
        }))
    };
    verdict() == Some(true)
}

/// Decides a condition in the function that `calls` lead to.
fn decide<'t>(
    trees: &'t Trees<'_>,
    condition: &PathCondition<'t>,
    calls: &[Node<'t>],
) -> Feasibility {
    let PathCondition {
        value,
        variants,
        holds,
    } = condition;
    let Some(tested) = Object::of(*value, &[])
        .filter(|object| parameter(object).is_some() && !variants.is_empty())
    else {
        return test_of_constants(trees, condition, calls);
    };

    let found = Variants::of(trees, &Part::of(*value, calls));
    if found.are_all(|variant| !condition.admits(variant)) {
        return Feasibility::Impossible;
    }
    if found.are_all(|variant| condition.admits(variant)) {
        return Feasibility::Possible;
    }

    // The callers of the guard's holder may pass anything, and the state of a receiver changes over
    // its life. No one caller fixes either.
    let source = Object::of(*value, calls).and_then(|source| parameter(&source));
    let is_free = source.is_some_and(|root| root.body().id.function == calls[0].body().id.function);
    let is_receiver = tested.variable.is_some_and(|root| root.name() == "self");
    let built = variants
        .iter()
        .filter(|_| *holds)
        .map(|variant| unbuilt::can_be_built(trees, variant));
    match built.max() {
        Some(Feasibility::Impossible) => Feasibility::Impossible,
        Some(verdict) if is_receiver && !is_free => verdict,
        _ if is_free || is_receiver => Feasibility::Possible,
        Some(Feasibility::Possible) | None if input::can_pass(trees, condition, calls) => {
            Feasibility::Possible
        }
        _ => {
            let verb = if *holds {
                "can be"
            } else {
                "can be other than"
            };
            Feasibility::Undecided(format!(
                "`{tested}` {verb} `{}` for this caller",
                variants.join("` or `")
            ))
        }
    }
}

/// Returns the parameter at which the path of an object starts.
fn parameter<'t>(object: &Object<'t>) -> Option<Node<'t>> {
    object.variable.filter(|root| {
        root.parent()
            .is_some_and(|owner| owner.kind() == NodeKind::Function)
    })
}

/// Decides a test all of whose variables the caller fixes. Only the equality of integers is
/// evaluated; any other test is named.
fn test_of_constants<'t>(
    trees: &'t Trees<'_>,
    condition: &PathCondition<'t>,
    calls: &[Node<'t>],
) -> Feasibility {
    let source = |value: Node<'t>| first_source(trees, value, calls);
    let is_constant = |variable: &Node<'t>| {
        let (value, outer) = source(*variable);
        outer.len() < calls.len()
            && value
                .descendants()
                .all(|part| part.kind() == NodeKind::Literal || is_variant(part.name()))
    };
    let test = condition.value;
    let variables = Vec::from_iter(
        test.descendants()
            .filter(|node| node.kind() == NodeKind::Variable),
    );
    let Some(first) = variables
        .first()
        .filter(|_| variables.iter().all(is_constant))
    else {
        return Feasibility::Possible;
    };

    match (
        test.name(),
        [0, 1].map(|side| source(test.child(side)?).0.expr().integer()),
    ) {
        (operator @ ("==" | "!="), [Some(left), Some(right)]) => {
            let outcome = (left == right) == (operator == "==");
            if condition.admits(&outcome.to_string()) {
                Feasibility::Possible
            } else {
                Feasibility::Impossible
            }
        }
        _ => Feasibility::Undecided(format!(
            "the `{}` of this caller passes the test in `{}`",
            first.name(),
            test.body().item
        )),
    }
}
