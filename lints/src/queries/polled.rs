//! Lists the code that an expression runs on its own task, through calls.

use std::collections::{BTreeSet, VecDeque};

use interlock_source::internal::{CallBudget, Object};
use interlock_source::{Body, BodyId, BodyKind, Node, NodeKind, PointKind, Trees};

use crate::findings::finding::{Finding, place_of};
use crate::queries::branches::spawns;

/// A node and the calls that lead to it, outermost first.
#[derive(Clone)]
pub(crate) struct Reached<'t> {
    pub(crate) node: Node<'t>,
    pub(crate) calls: Vec<Node<'t>>,
}

impl<'t> Reached<'t> {
    /// Returns the calls, then the node.
    pub(crate) fn frames(&self) -> impl DoubleEndedIterator<Item = Node<'t>> {
        self.calls.iter().copied().chain([self.node])
    }

    /// Returns the node or call in the outermost function.
    pub(crate) fn outermost(&self) -> Node<'t> {
        self.calls.first().copied().unwrap_or(self.node)
    }

    /// Returns the receiver of a method call, or the target of an assignment.
    pub(crate) fn object(&self) -> Option<Object<'t>> {
        let subject = self.node.receiver().or(self.node.child(1))?;
        Object::of(subject, &self.calls)
    }
}

impl Finding {
    /// Appends one step for each call that leads to a node, and one for the node.
    pub(crate) fn reaching(self, reached: &Reached<'_>, message: impl Into<String>) -> Finding {
        self.through_calls_to(reached)
            .because(place_of(reached.node), message)
    }

    /// Appends one step for each call that leads to a node.
    pub(crate) fn through_calls_to(mut self, reached: &Reached<'_>) -> Finding {
        for call in &reached.calls {
            self = self.calling(place_of(*call), call.path().unwrap_or(call.name()));
        }
        self
    }
}

/// Returns the production functions that contain a polling macro such as `select!`, or an async
/// body with a call whose name `is_poller` accepts.
pub(crate) fn polling_functions<'t>(
    trees: &'t Trees<'_>,
    is_poller: impl Fn(&str) -> bool,
) -> Vec<Node<'t>> {
    let workspace = trees.workspace();
    let polls = |body: &&Body| {
        let is_async = matches!(body.kind, BodyKind::AsyncFunction | BodyKind::AsyncBlock);
        is_async
            && body.points.iter().any(|point| match &point.kind {
                PointKind::Await { at } => at.range.start == point.span.range.start,
                PointKind::Call(call) => is_poller(&call.name),
                _ => false,
            })
    };
    let bodies = workspace.bodies().iter().filter(polls);
    let functions: BTreeSet<BodyId> = bodies
        .filter(|body| !workspace.is_non_production(body))
        .map(|body| BodyId { part: 0, ..body.id })
        .collect();
    functions.iter().filter_map(|id| trees.of(*id)).collect()
}

/// Returns the nodes that `start` runs and `is_wanted` accepts. Spawned code is left out.
pub(crate) fn reach<'t>(
    trees: &'t Trees<'_>,
    start: Node<'t>,
    is_wanted: impl Fn(Node<'t>) -> bool,
) -> Vec<Reached<'t>> {
    let mut found = Vec::new();
    let budget = CallBudget::new(trees.workspace(), "polled code", start.span());
    let mut entered = BTreeSet::new();
    let mut open = VecDeque::from([(start, Vec::new(), budget)]);
    while let Some((top, calls, budget)) = open.pop_front() {
        let mut spawn: Option<Node<'t>> = None;
        for node in top.descendants() {
            if spawn.is_some_and(|spawn| spawn.contains(node)) {
                continue;
            }
            let is_handed_over = node.kind() == NodeKind::Async
                && node != top
                && node
                    .parent()
                    .is_some_and(|helper| spawns(trees.workspace(), helper));
            spawn = (is_handed_over || node.spawned().is_some()).then_some(node);
            if is_wanted(node) {
                let calls = calls.clone();
                found.push(Reached { node, calls });
            }
            if let [target @ BodyId { part: 0, .. }] = node.targets()[..]
                && entered.insert(target)
                && let Some(budget) = budget.enter(target)
            {
                let calls = [&calls[..], &[node]].concat();
                open.extend(trees.of(target).map(|callee| (callee, calls, budget)));
            }
        }
    }
    found
}

/// Returns `true` for a call such as `timeout(limit, future)`.
pub(crate) fn is_timeout(node: Node<'_>) -> bool {
    matches!(
        (node.kind(), node.name()),
        (NodeKind::Call, "timeout" | "timeout_at")
    )
}

/// Returns the code that runs when the time of a `timeout` call runs out. For an `if let Ok(..)`
/// without `else`, that is the pattern, which does nothing.
pub(crate) fn timeout_handler(call: Node<'_>) -> Option<Node<'_>> {
    let mut result = call.parent()?;
    if let Some(binding) = bound_to(result) {
        result = binding.uses().next()?;
    }

    let test = result.parent()?;
    let outcome = match test.kind() {
        NodeKind::Match => {
            let is_error =
                |arm: &Node<'_>| arm.child(0).is_some_and(|pattern| pattern.name() != "Ok");
            return test.children().skip(1).find(is_error)?.last_child();
        }
        NodeKind::Let => return test.child(2),
        NodeKind::Matches => test.child(1)?,
        _ => test,
    };
    let choice = test.parent().filter(|user| user.kind() == NodeKind::If)?;
    match outcome.name() {
        "Err" | "is_err" => choice.child(1),
        "Ok" | "is_ok" => choice.child(2).or(Some(outcome)),
        _ => None,
    }
}

/// Returns the `Binding` of a plain `let` whose initialiser is `value`.
pub(crate) fn bound_to(value: Node<'_>) -> Option<Node<'_>> {
    let owner = value.parent().filter(|user| user.kind() == NodeKind::Let)?;
    owner
        .child(1)
        .filter(|pattern| pattern.kind() == NodeKind::Binding)
}

/// Returns the `select!` branch whose future contains `node`.
pub(crate) fn branch_polling(node: Node<'_>) -> Option<Node<'_>> {
    let mut arms = node
        .enclosing()
        .filter(|outer| outer.kind() == NodeKind::SelectArm);
    arms.find(|arm| {
        arm.last_child()
            .is_some_and(|handler| !handler.contains(node))
    })
}

/// Returns the other branches of the `select!` that `arm` belongs to, except `else`.
pub(crate) fn other_branches(arm: Node<'_>) -> impl Iterator<Item = Node<'_>> {
    let arms = arm.parent().into_iter().flat_map(Node::children);
    arms.filter(move |other| *other != arm && other.child(1).is_some())
}

/// Returns `true` if every path through `code` returns, panics or breaks out of `scope`.
pub(crate) fn leaves(code: Node<'_>, scope: Node<'_>) -> bool {
    match code.kind() {
        NodeKind::Block | NodeKind::Statement | NodeKind::Arm | NodeKind::SelectArm => {
            code.last_child().is_some_and(|last| leaves(last, scope))
        }
        NodeKind::Match => code.children().skip(1).all(|arm| leaves(arm, scope)),
        NodeKind::Break | NodeKind::Continue => code.jump_target().is_some_and(|target| {
            target.contains(scope) && (target != scope || code.kind() == NodeKind::Break)
        }),
        NodeKind::Macro => matches!(code.name(), "bail" | "panic" | "unreachable"),
        NodeKind::Try => code.child(0).is_some_and(|value| value.name() == "Err"),
        NodeKind::Return => true,
        _ => false,
    }
}

/// Returns the places in `code` where its task may suspend.
pub(crate) fn awaits(code: Node<'_>) -> impl Iterator<Item = Node<'_>> {
    code.own_descendants()
        .filter(|node| matches!(node.kind(), NodeKind::Await | NodeKind::Select))
}
