//! Finds the tasks that are started and joined under one guard, and so run under it like a call.

use std::cell::LazyCell;

use interlock_source::internal::node_at;
use interlock_source::{
    Acquisition, Body, Effect, Held, Node, NodeKind, Point, PointKind, Span, Trees,
};

use crate::LintContext;
use crate::queries::pools::scoped_threads;
use crate::queries::routes::guarded_points;
use crate::queries::waits::{Waits, first_effect};

/// A task that needs a lock which its spawner holds until the task has ended.
pub(crate) struct JoinedTask<'w> {
    pub(crate) holder: &'w Body,
    pub(crate) held: &'w Held,
    pub(crate) join: Span,
    pub(crate) effect: Effect,
}

/// Returns the joined tasks with an acquisition that `conflicts` with the guard of the same lock.
pub(crate) fn joined_tasks<'w>(
    context: &'w LintContext<'_>,
    conflicts: impl Fn(&Acquisition, &Acquisition) -> bool,
) -> Vec<JoinedTask<'w>> {
    let (workspace, trees) = (context.workspace, context.workspace.trees());
    let waits = LazyCell::new(|| Waits::of(&trees));
    let joined = |(holder, start, held): (&'w Body, &'w Point, &'w Held)| {
        let guard = &held.acquisition;
        guard.lock.path.as_ref().filter(|path| {
            path.is_exact() && held.must && !workspace.is_thread_local(&guard.lock.class)
        })?;
        let need = |task: &Body| {
            first_effect(workspace, task, &task.points, |wanted| {
                wanted.lock == guard.lock && conflicts(guard, wanted)
            })
        };
        let (effect, join) = if let PointKind::Spawn(spawn) = &start.kind {
            let task = workspace.body(spawn.body?);
            let effect = need(task)?;
            let mut joins = waits.all.iter().filter(|wait| {
                wait.operation.body == holder.id
                    && waits
                        .joined_by(wait)
                        .iter()
                        .any(|joined| joined.node.span() == start.span)
            });
            let is_under_guard = |point: &&Point| {
                point.span > start.span
                    && point
                        .held
                        .iter()
                        .any(|still| still.must && still.acquisition == *guard)
            };
            (
                effect,
                joins
                    .find_map(|wait| wait.node.point().filter(is_under_guard))?
                    .span,
            )
        } else {
            // A guard that has moved into the closure of a scope is dropped before the join.
            held.variable?;
            (
                scoped_threads(workspace, holder, start)
                    .into_iter()
                    .find_map(need)?,
                start.span,
            )
        };
        (!is_passed_on(&trees, holder, held) && !is_in_select(&trees, &effect)).then_some(
            JoinedTask {
                holder,
                held,
                join,
                effect,
            },
        )
    };
    guarded_points(context).filter_map(joined).collect()
}

/// Returns `true` if a call receives the guard. A condition variable would release it for a time.
fn is_passed_on(trees: &Trees<'_>, holder: &Body, held: &Held) -> bool {
    let code = trees.of(holder.id).into_iter().flat_map(Node::descendants);
    code.filter(|call| {
        matches!(call.kind(), NodeKind::Call | NodeKind::MethodCall)
            && call.path() != Some("std::mem::drop")
    })
    .flat_map(Node::args)
    .any(|arg| {
        arg.kind() == NodeKind::Variable
            && held.variable.is_some_and(|variable| variable == arg.name())
    })
}

/// Returns `true` if another branch of a `select!` may end the task instead.
fn is_in_select(trees: &Trees<'_>, effect: &Effect) -> bool {
    let calls = effect.chain.iter().map(|call| (call.item, call.span));
    calls
        .chain([(effect.item, effect.acquisition.span)])
        .filter_map(|(item, span)| node_at(trees, &item, span))
        .flat_map(Node::ancestors)
        .any(|outer| outer.kind() == NodeKind::SelectArm)
}
