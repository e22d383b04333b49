//! Recognises the waits for a task that do not join its handle.

use interlock_source::internal::{
    Behaviour, CallBudget, CallGraph, Follow, HandleEffect, LibraryCall, NodeFacts,
};
use interlock_source::{Node, NodeKind, Trees};

use crate::queries::calls::function_of;
use crate::queries::handle_moves::{Move, move_of};
use crate::queries::looping_tasks::exits;

/// Returns `true` if the loop around `test` ends only once that finds all its tasks finished.
pub(super) fn is_polled_to_the_end(test: Node<'_>) -> bool {
    let repeat = test.enclosing().find(|outer| outer.is_loop());
    let Some((repeat, result)) = repeat.zip(result_if_finished(test)) else {
        return false;
    };
    let requires = |branch: Node<'_>, outcome: bool| {
        branch
            .child(0)
            .is_some_and(|condition| implies((condition, outcome), (test, result)))
    };
    let is_after_end = |exit: Node<'_>| {
        let mut branches = exit
            .enclosing()
            .filter(|outer| outer.kind() == NodeKind::If);
        branches.any(|branch| {
            let mut arms = branch.children().skip(1).zip([true, false]);
            arms.any(|(arm, outcome)| arm.contains(exit) && requires(branch, outcome))
        })
    };
    let ends = match repeat.kind() {
        NodeKind::While => requires(repeat, false),
        NodeKind::Loop => exits(repeat).next().is_some(),
        _ => false,
    };
    // A variable of the loop has another handle in each turn.
    let tested = test.receiver().into_iter().flat_map(Node::descendants);
    ends && exits(repeat).all(is_after_end)
        && !tested
            .filter_map(Node::binding)
            .any(|own| repeat.contains(own))
}

/// Returns `true` if a task starts in a `LocalSet` that is awaited, which waits for all its tasks.
pub(super) fn is_in_awaited_local_set<'t>(trees: &'t Trees<'_>, spawn: Node<'t>) -> bool {
    let budget = CallBudget::new(trees.workspace(), "callers", spawn.span());
    spawn.does(Behaviour::SpawnsLocally) && runs_in_awaited_set(trees, spawn, &budget)
}

fn runs_in_awaited_set<'t>(trees: &'t Trees<'_>, node: Node<'t>, budget: &CallBudget<'_>) -> bool {
    let is_set = |value: &Node<'t>| value.ty().name() == "LocalSet";
    let around = [node].into_iter().chain(node.ancestors());
    let calls = around.filter(|outer| outer.kind() == NodeKind::MethodCall);
    let earlier = node.scope().own_descendants();
    let entries = earlier.filter(|call| call.does(Behaviour::Enters) && call.precedes(node));
    if let Some(set) = calls.chain(entries).flat_map(Node::children).find(is_set) {
        return is_awaited(trees, set, budget);
    }
    in_all_callers(trees, node, budget, &|call, budget| {
        runs_in_awaited_set(trees, call, budget)
    })
}

fn is_awaited<'t>(trees: &'t Trees<'_>, set: Node<'t>, budget: &CallBudget<'_>) -> bool {
    let Some(binding) = set.binding() else {
        return false;
    };
    let awaits = |used: Node<'t>| {
        set.precedes(used) && matches!(move_of(used), Move::Library(HandleEffect::Joins, _))
    };
    let position = binding.scope().children().position(|own| own == binding);
    binding.uses().any(awaits)
        || position.is_some_and(|position| {
            in_all_callers(trees, set, budget, &|call, budget| {
                call.child(position)
                    .is_some_and(|given| is_awaited(trees, given, budget))
            })
        })
}

/// Returns `true` if the function of `node` is called or spawned, and `holds` wherever it is.
fn in_all_callers<'t>(
    trees: &'t Trees<'_>,
    node: Node<'t>,
    budget: &CallBudget<'_>,
    holds: &dyn Fn(Node<'t>, &CallBudget<'_>) -> bool,
) -> bool {
    let (workspace, function) = (trees.workspace(), function_of(node.body().id));
    let sites = CallGraph::of(workspace).sites(function, Follow::ThroughSpawns);
    let sites = sites.filter(|site| !workspace.is_non_production(site.caller));
    let mut calls = sites
        .filter_map(|site| trees.at(site.caller.id, site.point))
        .peekable();
    calls.peek().is_some()
        && budget
            .enter(function)
            .is_some_and(|budget| calls.all(|call| holds(call, &budget)))
}

/// Returns the result that a test has only if all its tasks are finished.
fn result_if_finished(test: Node<'_>) -> Option<bool> {
    if test.does(Behaviour::TestsFinished) || test.does(Behaviour::TestsEmpty) && is_reaped(test) {
        return Some(true);
    }
    let result = test.does(Behaviour::TestsAll);
    ((result || test.does(Behaviour::TestsAny)) && closure_needs_end(test, result))
        .then_some(result)
}

/// Returns `true` if the loop around a test of a collection drops the handles of its finished tasks.
fn is_reaped(test: Node<'_>) -> bool {
    let repeat = test.enclosing().find(|outer| outer.is_loop());
    repeat.into_iter().flat_map(Node::descendants).any(|call| {
        call.does(Behaviour::Retains)
            && call
                .receiver()
                .zip(test.receiver())
                .is_some_and(|(own, tested)| own.is_same_expression(tested))
            && closure_needs_end(call, false)
    })
}

/// Returns `true` if the closure of a call returns `result` only for a finished task.
fn closure_needs_end(call: Node<'_>, result: bool) -> bool {
    call.last_child()
        .and_then(Node::last_child)
        .is_some_and(|body| {
            body.descendants().any(|test| {
                test.does(Behaviour::TestsFinished) && implies((body, result), (test, true))
            })
        })
}

/// Returns `true` if a condition has this outcome only when a test inside it has this result.
fn implies((condition, outcome): (Node<'_>, bool), (test, result): (Node<'_>, bool)) -> bool {
    if condition.id() == test.id() {
        return outcome == result;
    }
    let of_operands = match (condition.kind(), condition.name(), outcome) {
        (NodeKind::Operator, "!", _) => !outcome,
        (NodeKind::Operator, "&&", true)
        | (NodeKind::Operator, "||", false)
        | (NodeKind::Block, ..) => outcome,
        _ => return false,
    };
    condition
        .children()
        .any(|operand| implies((operand, of_operands), (test, result)))
}
