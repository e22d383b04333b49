//! Decides whether a function returns at once, given the value that a shutdown has left in a flag.

use interlock_source::internal::{Behaviour, LibraryCall, NodeFacts, Object, argument};
use interlock_source::{Node, NodeKind, Trees};

use super::{CallStack, is_opener, unconditional};
use crate::queries::branches::is_discarded;
use crate::queries::polled::leaves;

/// The value of a `bool`, or the name of a variant or constant. An `Option` is `Some` or `None`.
pub(super) type Value = &'static str;

/// An object with a known value.
#[derive(PartialEq)]
pub(super) struct Flag<'t> {
    pub(super) object: Object<'t>,
    pub(super) value: Value,
}

/// Returns the value of a literal, variant or constant, also if it is passed along `calls`.
pub(super) fn constant<'t>(value: Node<'t>, calls: &[Node<'t>]) -> Option<Value> {
    match value.kind() {
        NodeKind::Literal if value.boolean().is_some() => Some(value.name()),
        NodeKind::Path if value.stored_in().is_none() => Some(value.name()),
        NodeKind::Variable => {
            let (call, outer) = calls.split_last()?;
            constant(argument(value, *call)?, outer)
        }
        _ => None,
    }
}

impl<'t> Flag<'t> {
    /// Returns the test by which `function` does nothing. Only other early exits may come before it.
    pub(super) fn refusal(
        &self,
        trees: &'t Trees<'_>,
        function: Node<'t>,
        stack: &CallStack<'t>,
    ) -> Option<Node<'t>> {
        for test in unconditional(function).take_while(|node| !is_opener(*node)) {
            let is_test = match test.kind() {
                NodeKind::Let => test.child(2).is_some(),
                NodeKind::If | NodeKind::Match => true,
                _ => test.does(Behaviour::RequiresValue) || test.does(Behaviour::FailsUnless),
            };
            let Some(condition) = test.child(0).filter(|_| is_test) else {
                continue;
            };
            let value = self.evaluate(trees, condition, stack);
            if value.is_some_and(|value| gives_up(function, test, value)) {
                return Some(condition);
            }
            if test.kind() == NodeKind::If && !leaves(test.child(1)?, function) {
                return None;
            }
        }
        None
    }

    /// Returns the value that the flag gives to an expression.
    fn evaluate(
        &self,
        trees: &'t Trees<'_>,
        code: Node<'t>,
        stack: &CallStack<'t>,
    ) -> Option<Value> {
        if Object::of(code, &stack.calls).is_some_and(|object| object == self.object) {
            return Some(self.value);
        }
        if let Some((getter, inner)) = stack.enter(trees, code) {
            let mut exits = getter.own_descendants();
            let is_plain = !exits.any(|node| node.kind() == NodeKind::Return);
            return self.evaluate(trees, getter.last_child().filter(|_| is_plain)?, &inner);
        }

        let operand = |at| self.evaluate(trees, code.child(at)?, stack);
        let written = |at| constant(code.child(at)?, &stack.calls);
        let truth = match (code.kind(), code.name()) {
            (NodeKind::Variable, _) if code.binding()?.parent()?.kind() == NodeKind::Let => {
                return self.evaluate(trees, code.definition()?, stack);
            }
            (NodeKind::Block | NodeKind::Await, _) => {
                return self.evaluate(trees, code.last_child()?, stack);
            }
            _ if code.does(Behaviour::ReadsFlag) && code.receiver().is_some() => return operand(0),
            _ if code.does(Behaviour::TestsSome) => operand(0)? == "Some",
            _ if code.does(Behaviour::TestsNone) => operand(0)? == "None",
            (NodeKind::Matches, _) if code.child(2).is_none() => fits(operand(0)?, code.child(1)?),
            (NodeKind::Operator, "!") => operand(0)? == "false",
            (NodeKind::Operator, name @ ("==" | "!=")) => {
                let (known, other) = (operand(0).zip(written(1))).or(operand(1).zip(written(0)))?;
                (known == other) == (name == "==")
            }
            (NodeKind::Operator, name @ ("&&" | "||")) => {
                let decisive = if name == "||" { "true" } else { "false" };
                return [operand(0), operand(1)]
                    .contains(&Some(decisive))
                    .then_some(decisive);
            }
            _ => return None,
        };
        Some(if truth { "true" } else { "false" })
    }
}

/// Returns `true` if `function` does no work once the condition of `test` has this value.
fn gives_up<'t>(function: Node<'t>, test: Node<'t>, value: Value) -> bool {
    let does_nothing = |branch: Option<Node<'t>>| {
        let mut rest = function.own_descendants().filter(|it| test.precedes(*it));
        let is_empty = |it: Node<'t>| {
            matches!(it.kind(), NodeKind::Block | NodeKind::Tuple) && it.child(0).is_none()
        };
        branch.is_some_and(|branch| leaves(branch, function))
            || branch.is_none_or(is_empty) && !rest.any(|node| node.point().is_some())
    };
    match test.kind() {
        NodeKind::If => does_nothing(test.child(if value == "true" { 1 } else { 2 })),
        NodeKind::Let => test.child(1).is_some_and(|pattern| !fits(value, pattern)),
        NodeKind::Match => {
            let mut arms = test.children().skip(1);
            let arm = arms.find(|arm| arm.child(0).is_some_and(|pattern| fits(value, pattern)));
            arm.is_some_and(|arm| {
                arm.child(2).is_none() && (value == "None" || does_nothing(arm.last_child()))
            })
        }
        _ => matches!(value, "None" | "false"),
    }
}

/// Returns `true` for an assignment, and for a call that is made for its effect.
pub(super) fn is_work(node: Node<'_>) -> bool {
    use Behaviour::{Flushes, Sends, Shrinks, Stores, SyncsFile, Writes};
    if !node.targets().is_empty() {
        return is_made_for_effect(node);
    }
    let acts = |behaviour| node.receiver().is_some() && node.does(behaviour);
    matches!(node.kind(), NodeKind::Assign | NodeKind::Update)
        || [Flushes, Sends, Shrinks, Stores, SyncsFile, Writes]
            .into_iter()
            .any(acts)
}

/// Returns `true` if a call's result is dropped, or only passed on to the caller.
fn is_made_for_effect(call: Node<'_>) -> bool {
    is_discarded(call)
        || call.parent().is_some_and(|user| match user.kind() {
            NodeKind::Await | NodeKind::Try | NodeKind::Block => is_made_for_effect(user),
            NodeKind::If | NodeKind::Match | NodeKind::Arm if user.child(0) != Some(call) => {
                is_made_for_effect(user)
            }
            kind => matches!(kind, NodeKind::Function | NodeKind::Return),
        })
}

fn fits(value: Value, pattern: Node<'_>) -> bool {
    match (pattern.kind(), pattern.name()) {
        (NodeKind::Wildcard | NodeKind::Binding, _) => true,
        (_, "|") => pattern.children().any(|choice| fits(value, choice)),
        (_, name) => name == value,
    }
}
