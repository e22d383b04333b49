//! Finds the code that may wait for a thread, in the function that spawns it.
//!
//! Evidence needs a thread that is surely running, so any wait for a value that the handle has
//! flowed into counts. `exclusive_access/joins.rs` has the opposite need, a join that is certain.

use rustc_hash::FxHashSet;

use crate::analysis::library_calls::call_does;
use crate::analysis::typed::facts::NodeFacts;
use crate::analysis::typed::{Node, NodeKind};
use crate::analysis::value_flow::handles::{HandleEffect, calls_own_function, handle_effect};
use crate::body::facts::PointKind;
use crate::project::behaviours::Behaviour;

/// The library types that keep the tasks which they spawn.
const TASK_SETS: [&str; 2] = ["JoinSet", "TaskTracker"];

/// Returns the last statement that may wait for the thread of `spawn`. Each node of the function is
/// visited once, so this needs no budget.
pub(super) fn possible_join(spawn: Node<'_>) -> Option<Node<'_>> {
    let is_of_set = spawn
        .library_type()
        .is_some_and(|ty| TASK_SETS.contains(&ty));
    let mut open = if is_of_set {
        uses_of_receiver(spawn)
    } else {
        vec![spawn]
    };
    let (mut seen, mut waits) = (FxHashSet::default(), Vec::new());
    while let Some(value) = open.pop() {
        match value.parent().filter(|_| seen.insert(value.id())) {
            Some(user) if waits_for(user, value) => waits.push(user),
            Some(user) => open.extend(next_holders(user, value)),
            None => {}
        }
    }

    let is_beside = |outer: &Node<'_>| !outer.contains(spawn);
    let is_on_own_thread = |wait: &Node<'_>| {
        wait.ancestors()
            .take_while(is_beside)
            .all(|outer| outer.spawned().is_none())
    };
    // A test of anything but the handle leaves a path on which the thread goes on.
    let can_be_skipped = |wait: &Node<'_>| {
        let choices = wait
            .ancestors()
            .take_while(is_beside)
            .filter(|outer| outer.kind() == NodeKind::If);
        let mut tests = choices.filter_map(|choice| choice.child(0));
        tests.any(|test| test.descendants().all(|part| !seen.contains(&part.id())))
    };
    let waits = waits
        .into_iter()
        .filter(|wait| spawn.precedes(*wait) && !can_be_skipped(wait));
    let last = waits
        .filter(is_on_own_thread)
        .max_by_key(|wait| wait.id())?;
    Some(
        last.ancestors()
            .take_while(is_beside)
            .last()
            .unwrap_or(last),
    )
}

fn waits_for(user: Node<'_>, value: Node<'_>) -> bool {
    if !calls_own_function(user) {
        return user.kind() == NodeKind::Await
            || handle_effect(user, value) == Some(HandleEffect::Joins);
    }
    let workspace = user.workspace();
    let callees = user
        .targets()
        .into_iter()
        .flat_map(|target| workspace.bodies_of(target.function));
    callees
        .flat_map(|body| &body.points)
        .any(|point| match &point.kind {
            PointKind::Await { .. } => true,
            PointKind::Call(call) => call_does(workspace, call, Behaviour::JoinsTasks),
            _ => false,
        })
}

/// Returns the expressions that may have the handle once `user` has got it in `value`.
fn next_holders<'t>(user: Node<'t>, value: Node<'t>) -> Vec<Node<'t>> {
    let is_matched = user.child(0) == Some(value);
    let first_children = || user.children().skip(1).filter_map(|part| part.child(0));
    match (user.kind(), handle_effect(user, value)) {
        (NodeKind::For | NodeKind::Let | NodeKind::Matches, _) if is_matched => {
            uses_of(user.child(1))
        }
        (NodeKind::Match, _) if is_matched => uses_of(first_children()),
        (_, Some(HandleEffect::Stores)) => uses_of_receiver(user),
        (_, Some(HandleEffect::Applies)) => [vec![user], uses_of(first_children())].concat(),
        (NodeKind::Async | NodeKind::FieldValue | NodeKind::SelectArm | NodeKind::Statement, _)
        | (_, Some(HandleEffect::Races)) => Vec::new(),
        _ if calls_own_function(user) || user.is_format_macro() => Vec::new(),
        _ => vec![user],
    }
}

/// Returns the uses of the variables that these patterns bind.
fn uses_of<'t>(patterns: impl IntoIterator<Item = Node<'t>>) -> Vec<Node<'t>> {
    let parts = patterns.into_iter().flat_map(Node::descendants);
    parts
        .filter(|part| part.kind() == NodeKind::Binding)
        .flat_map(Node::uses)
        .collect()
}

fn uses_of_receiver(call: Node<'_>) -> Vec<Node<'_>> {
    uses_of(call.receiver().and_then(Node::binding))
}
