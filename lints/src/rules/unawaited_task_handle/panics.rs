//! Tells the errors that only pass on a task's panic from all others.

use interlock_source::internal::{
    Behaviour, CallBudget, HandleEffect, LibraryCall, NodeFacts, calls_own_function,
};
use interlock_source::{Node, NodeKind, Trees};

use crate::queries::handle_moves::{Move, has_handle, move_of};
use crate::queries::looping_tasks::exits;

/// Returns `true` for the result of a join, whose error is the task's panic.
pub(super) fn is_join_result<'t>(trees: &'t Trees<'_>, value: Node<'t>) -> bool {
    let budget = CallBudget::new(trees.workspace(), "callees", value.span());
    comes_from_join(trees, value, &budget)
}

/// Returns `true` if a closure, async block or call may yield an error although no task panics.
pub(super) fn has_other_errors<'t>(trees: &'t Trees<'_>, code: Node<'t>) -> bool {
    let budget = CallBudget::new(trees.workspace(), "callees", code.span());
    !fails_only_by_panic(trees, code, &budget)
}

fn comes_from_join<'t>(trees: &'t Trees<'_>, value: Node<'t>, budget: &CallBudget<'_>) -> bool {
    let is_result = |inner: Node<'t>| comes_from_join(trees, inner, budget);
    if value.kind() == NodeKind::Variable {
        // `Ok(result)` would bind the task's own result.
        let pattern = value.binding().and_then(Node::parent);
        let is_whole = pattern.is_some_and(|own| own.name() != "Ok");
        return is_whole && value.definition().is_some_and(is_result);
    }
    if calls_own_function(value) && !value.does(Behaviour::AwaitsArgument) {
        return value.children().any(has_handle) && fails_only_by_panic(trees, value, budget);
    }
    let operand = match value.does(Behaviour::Blocks) {
        true => value.last_child(),
        false => value.child(0),
    };
    operand.is_some_and(|operand| match move_of(operand) {
        Move::Library(HandleEffect::Joins, _) if calls_own_function(operand) => is_result(operand),
        Move::Library(HandleEffect::Joins, _) => {
            has_handle(operand)
                || operand.child(0).is_some_and(has_handle)
                || operand.does(Behaviour::PollsNext)
                || operand.kind() == NodeKind::Variable && operand.ty().has_unknown()
        }
        _ => {
            use Behaviour::{ConvertsError, DropsError, RequiresValue};
            [ConvertsError, DropsError, RequiresValue]
                .into_iter()
                .any(|own| value.does(own))
                && is_result(operand)
        }
    })
}

fn fails_only_by_panic<'t>(trees: &'t Trees<'_>, code: Node<'t>, budget: &CallBudget<'_>) -> bool {
    let holds = |part: Node<'t>| fails_only_by_panic(trees, part, budget);
    match code.kind() {
        NodeKind::Function | NodeKind::Closure | NodeKind::Async => {
            code.last_child().is_some_and(|body| {
                holds(body)
                    && exits(body).all(|exit| {
                        exit.kind() != NodeKind::Macro && exit.child(0).is_some_and(holds)
                    })
            })
        }
        NodeKind::Arm if is_arm_of_panic(trees, code, budget) => true,
        NodeKind::Arm | NodeKind::Block | NodeKind::Return | NodeKind::Statement => {
            code.last_child().is_some_and(holds)
        }
        NodeKind::If | NodeKind::Match => code.children().skip(1).all(holds),
        NodeKind::Call if matches!(code.name(), "Ok" | "Some") => true,
        _ if calls_own_function(code) => code.targets().into_iter().all(|callee| {
            trees
                .of(callee)
                .zip(budget.enter(callee))
                .is_some_and(|(function, budget)| fails_only_by_panic(trees, function, &budget))
        }),
        _ => code.is_diverging_macro() || comes_from_join(trees, code, budget),
    }
}

fn is_arm_of_panic<'t>(trees: &'t Trees<'_>, arm: Node<'t>, budget: &CallBudget<'_>) -> bool {
    let failure = arm.child(0).filter(|pattern| pattern.name() == "Err");
    failure
        .and_then(Node::definition)
        .is_some_and(|result| comes_from_join(trees, result, budget))
}
