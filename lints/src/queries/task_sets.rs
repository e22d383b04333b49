//! Finds the sets of tasks from which no finished task is taken.

use interlock_source::internal::{
    Behaviour, CallGraph, HandleEffect, LibraryCall, NodeFacts, creations, derivation,
};
use interlock_source::{
    LockClass, Node, NodeKind, PointKind, Spawn, TaskOutput, Trees, UnnoticedProblem,
};

use crate::LintContext;
use crate::queries::calls::{calls_of, function_of, owner_and_name};
use crate::queries::handle_moves::{Move, move_of, parameters_for};
use crate::queries::handle_uses::{HandleUse, Step, last_uses};
use crate::queries::recurrence::{Recurrence, event_loop, is_accept};
use crate::queries::words::is_closing_name;

/// Returns the calls outside tests that spawn a task into a `JoinSet`, of any library.
pub(crate) fn set_spawns<'t>(context: &LintContext<'_>, trees: &'t Trees<'_>) -> Vec<Node<'t>> {
    let known = context.production_points().filter(|(_, point)| {
        matches!(&point.kind, PointKind::Spawn(spawn) if spawn.function.contains("JoinSet"))
    });
    let others = ["spawn", "spawn_blocking", "spawn_local"]
        .into_iter()
        .flat_map(|name| CallGraph::of(context.workspace).external_calls(name));
    let others = others.filter(|site| !context.workspace.is_non_production(site.caller));
    let others = others.filter_map(|site| trees.at(site.caller.id, site.point));
    let is_on_set = |call: &Node<'_>| {
        let made = call
            .receiver()
            .and_then(Node::definition)
            .and_then(Node::path);
        made.into_iter()
            .chain(call.path())
            .any(|path| path.contains("::JoinSet"))
    };
    let known = known.filter_map(|(body, point)| trees.at(body.id, point));
    known.chain(others.filter(is_on_set)).collect()
}

/// Returns the call that creates a set, if it is known.
pub(crate) fn set_creation<'t>(trees: &'t Trees<'_>, set: Node<'t>) -> Option<Node<'t>> {
    let made = creations(trees, &trees.origins(set)).find(|call| call.kind() == NodeKind::Call);
    made.or(set.definition())
}

/// Returns the server's loop that only adds to the local collection `set`, with the call `add`.
pub(crate) fn filling_loop<'t>(set: Node<'t>, add: Node<'t>) -> Option<Node<'t>> {
    let (variable, repeat) = (set.binding()?, event_loop(add)?);
    let mut uses = variable.uses().filter(|used| repeat.contains(*used));
    let only_adds = uses.all(|used| used.parent().is_some_and(|call| call.name() == add.name()));
    (only_adds
        && !repeat.contains(variable)
        && repeat
            .own_descendants()
            .any(|node| is_accept(node) || node.kind() == NodeKind::Select))
    .then_some(repeat)
}

/// Returns the loop that spawns into a longer-lived set, which nothing reads before shutdown.
pub(crate) fn distant_filling_loop<'t>(trees: &'t Trees<'_>, spawn: Node<'t>) -> Option<Node<'t>> {
    let set = spawn.receiver()?;
    let calls = unread_set(trees, set)?;
    let Recurrence::Often(call) = Recurrence::of(trees, spawn) else {
        return None;
    };
    let repeat = event_loop(call)?;
    let is_older = |variable: Node<'t>| !repeat.contains(variable);
    let outlives = match set_field(set) {
        Some(_) => derivation(call)
            .filter_map(Node::binding)
            .last()
            .is_some_and(is_older),
        None => set_creation(trees, set)?.precedes(repeat) && is_older(set_creation(trees, set)?),
    };
    let is_emptied = calls
        .iter()
        .any(|call| call.does(Behaviour::AbortsAndJoins) && repeat.contains(*call));
    (outlives && !is_emptied).then_some(repeat)
}

/// Returns `true` if nothing reads the set of a task that returns an error, or that is one of the
/// services which its spawner shuts down.
pub(crate) fn hides_failure<'t>(trees: &'t Trees<'_>, spawn: Node<'t>) -> bool {
    let Some(calls) = spawn.receiver().and_then(|set| unread_set(trees, set)) else {
        return false;
    };
    let kind = spawn.point().map(|point| &point.kind);
    let may_fail = match kind {
        Some(PointKind::Spawn(facts)) if facts.body.is_none() => facts.output == TaskOutput::Result,
        Some(PointKind::Spawn(facts)) => {
            // The body of a spawned call may be a wrapper without code.
            let callee = spawn.last_child().and_then(|work| work.targets().pop());
            let facts = Spawn {
                body: callee.or(facts.body),
                ..facts.clone()
            };
            trees.workspace().unnoticed_problem(spawn.body(), &facts)
                == Some(UnnoticedProblem::Error)
        }
        _ => false,
    };
    let is_end =
        |call: &Node<'t>| call.does(Behaviour::AbortsAndJoins) && call.scope() == spawn.scope();
    !calls.iter().any(|call| is_last_join(trees, *call))
        && (may_fail || calls.len() > 2 && calls.iter().any(is_end))
}

/// Returns `true` for a join that runs only at shutdown.
fn is_last_join(trees: &Trees<'_>, call: Node<'_>) -> bool {
    let is_called_last = || {
        let callers = calls_of(trees, function_of(call.body().id));
        !callers.is_empty() && callers.into_iter().all(is_in_last_turn)
    };
    call.name().contains("join")
        && (is_closing_name(owner_and_name(call.body()).1)
            || is_in_last_turn(call)
            || is_called_last())
}

/// Returns `true` in a branch of a `select!` that ends by leaving all loops.
fn is_in_last_turn(node: Node<'_>) -> bool {
    let arms = node
        .enclosing()
        .filter(|outer| outer.kind() == NodeKind::SelectArm);
    let handlers = arms
        .filter_map(Node::last_child)
        .filter(|handler| handler.contains(node));
    let mut ends = handlers
        .filter_map(Node::last_child)
        .flat_map(|last| last.descendants().take(2));
    ends.any(|end| match end.kind() {
        NodeKind::Break => end
            .jump_target()
            .is_some_and(|to| !to.enclosing().any(Node::is_loop)),
        kind => kind == NodeKind::Return,
    })
}

/// Returns the type and the field that hold a set, also one of a library without a model.
fn set_field(set: Node<'_>) -> Option<(&'static str, &'static str)> {
    if let Some(LockClass::Field { owner, field }) = set.stored_in() {
        return Some((owner.as_str(), field.as_str()));
    }
    (set.kind() == NodeKind::Field && set.child(0)?.name() == "self")
        .then(|| (owner_and_name(set.body()).0, set.name()))
}

/// Returns all method calls on a set, if none reads a result before shutdown and the set reaches
/// no unknown code.
pub(crate) fn unread_set<'t>(trees: &'t Trees<'_>, set: Node<'t>) -> Option<Vec<Node<'t>>> {
    let uses = match set_field(set) {
        Some((owner, field)) => field_uses(trees, set, owner, field),
        None if set.stored_in().is_some() => return None,
        None => vec![set_creation(trees, set).filter(|made| made.name() == "new")?],
    };

    let ends = last_uses(uses, |used| step_of_set(trees, used)).into_iter();
    let calls = ends.map(|(kind, call)| (kind == HandleUse::Stored).then_some(call));
    let calls = calls.collect::<Option<Vec<_>>>()?;
    let related = trees.operations_on(&trees.origins(set));
    (!related.iter().any(|operation| {
        operation.name.contains("join") && !calls.contains(&trees.node(operation.node))
    }))
    .then_some(calls)
}

/// Returns one step of a set's way. A call after which the results are still unread ends it with
/// [`HandleUse::Stored`].
fn step_of_set<'t>(trees: &'t Trees<'_>, set: Node<'t>) -> Step<'t> {
    use HandleEffect::{Aborts, Detaches, Inspects, Joins, Lends, Passes, TestsEmpty};
    let other = Step::Ends(HandleUse::Other, set);
    let into = |patterns: Vec<Node<'t>>| {
        let bindings = patterns.into_iter().flat_map(Node::descendants);
        Step::Moves(bindings.flat_map(Node::uses).collect())
    };
    match move_of(set) {
        Move::Given(call) if call.acquisition().is_some() => Step::Moves(vec![call]),
        Move::Given(call) => parameters_for(trees, call, set).map_or(other, into),
        Move::Matched(patterns) => into(patterns),
        Move::Yielded(next) | Move::Library(Lends | Passes, next) => Step::Moves(vec![next]),
        // A set is no future, so this awaits its lock.
        Move::Library(Joins, next) if next.kind() == NodeKind::Await => Step::Moves(vec![next]),
        Move::Library(Aborts | Inspects | TestsEmpty(_), call) => {
            Step::Ends(HandleUse::Stored, call)
        }
        Move::Library(Detaches | Joins, call)
            if call.does(Behaviour::Drops)
                || call.does(Behaviour::AbortsAndJoins)
                || is_last_join(trees, call) =>
        {
            Step::Ends(HandleUse::Stored, call)
        }
        _ => other,
    }
}

/// Returns the accesses and patterns that name a field, in its type's methods and beside `near`.
pub(crate) fn field_uses<'t>(
    trees: &'t Trees<'_>,
    near: Node<'t>,
    owner: &str,
    field: &str,
) -> Vec<Node<'t>> {
    let bodies = trees.workspace().bodies().iter().filter(|body| {
        body.id.part == 0 && (body.span.file == near.span().file || owner_and_name(body).0 == owner)
    });
    let nodes = bodies
        .filter_map(|body| trees.of(body.id))
        .flat_map(Node::descendants);
    let is_access = |node: &Node<'_>| {
        node.kind() == NodeKind::Field
            || node
                .parent()
                .is_some_and(|outer| outer.kind() == NodeKind::Pattern)
    };
    nodes
        .filter(|node| node.name() == field && is_access(node))
        .collect()
}
