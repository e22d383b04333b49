//! Follows calls from a node or body, within the one budget.

use std::collections::{BTreeSet, VecDeque};

use interlock_source::internal::{CallBudget, NodeFacts};
use interlock_source::{Body, BodyId, Node, NodeKind, Operation, Point, Trees, Workspace};

use crate::queries::branches::neighbours;
use crate::queries::polled::bound_to;
use crate::queries::stop_signals::{is_join, operations_below};
use crate::queries::words::has_word;

/// The number of calls within which code counts as a part of its caller's protocol. Beyond it lie
/// the locks and channels of other layers, such as a connection pool.
pub(crate) const N_NEAR_CALLS: usize = 2;

/// The code that one thread runs between two nodes.
pub(crate) struct Gap<'t> {
    /// The first node, or the call that leads to it in the function that runs both.
    pub(crate) start: Node<'t>,
    /// The same for the last node.
    pub(crate) end: Node<'t>,
    pub(crate) code: Vec<Node<'t>>,
    /// The bodies that the calls in `code` run.
    callees: Vec<BodyId>,
}

impl Gap<'_> {
    /// Returns `true` if `node` may run in the gap.
    pub(crate) fn runs(&self, node: Node<'_>) -> bool {
        self.callees.contains(&node.body().id)
            || self.code.iter().any(|part| part.id() == node.id())
    }

    /// Returns `true` if the thread waits for another task in the gap.
    pub(crate) fn has_wait(&self, trees: &Trees<'_>) -> bool {
        let direct = self.code.iter().flat_map(|node| trees.operations_at(*node));
        let polls = |repeat: &Node<'_>| {
            repeat.is_loop() && operations_below(trees, *repeat).any(|read| read.name == "load")
        };
        self.code.iter().any(polls)
            || direct
                .chain(operations_of(trees, &self.callees))
                .any(|operation| {
                    is_join(operation)
                        || has_word(&operation.name, &["recv", "await", "wait"])
                            && !has_word(&operation.name, &["notify", "try"])
                })
    }
}

/// Returns a gap for each function that runs `first` and then `last`, itself or through calls.
pub(crate) fn gaps<'t>(trees: &'t Trees<'_>, first: Node<'t>, last: Node<'t>) -> Vec<Gap<'t>> {
    // Searching upwards from both ends avoids the trees of all the callees in between.
    let (starts, ends) = (direct_chains(trees, first), direct_chains(trees, last));
    let workspace = trees.workspace();
    let pairs = starts
        .iter()
        .flat_map(|up| ends.iter().map(move |down| (up, down)));
    let found = pairs.filter_map(|(up, down)| {
        let ((&start, up), (&end, down)) = (up.split_last()?, down.split_last()?);
        if !start.precedes(end)
            || start
                .ancestors()
                .any(|outer| is_deferred(trees, outer) && !outer.contains(end))
        {
            return None;
        }
        if !end.scope().contains(start) || end.contains(start) {
            return None;
        }
        let after = |link: Node<'t>, node: &Node<'t>| link.precedes(*node) && !node.contains(link);
        let mut code =
            Vec::from_iter(neighbours(end).filter(|node| after(start, node) && node.precedes(end)));
        for link in up {
            code.extend(
                link.ancestors()
                    .last()?
                    .descendants()
                    .filter(|node| after(*link, node)),
            );
        }
        for link in down {
            code.extend(neighbours(*link).filter(|node| node.precedes(*link)));
        }
        let called = Vec::from_iter(
            code.iter()
                .filter_map(|node| node.point()?.certain_target()),
        );
        let callees = CallBudget::new(workspace, "callees", first.span())
            .explore(&called, |caller| with_callees(workspace, caller));
        Some(Gap {
            start,
            end,
            code,
            callees,
        })
    });
    found.collect()
}

/// Returns a shortest chain from a node up to each call that leads to it. Each starts with the
/// node. A closure counts as a part of its function.
pub(crate) fn call_chains<'t>(trees: &'t Trees<'_>, node: Node<'t>) -> Vec<Vec<Node<'t>>> {
    let budget = CallBudget::new(trees.workspace(), "callers", node.span());
    let (mut chains, mut seen) = (Vec::new(), BTreeSet::new());
    let mut open = VecDeque::from([(vec![node], budget)]);
    while let Some((chain, budget)) = open.pop_front() {
        let function = function_of(chain[chain.len() - 1].body().id);
        if seen.insert(function) {
            let calls = calls_of(trees, function).into_iter();
            open.extend(calls.filter_map(|call| {
                Some(([&chain[..], &[call]].concat(), budget.enter(function)?))
            }));
        }
        chains.push(chain);
    }
    chains
}

/// Returns the [`call_chains`] whose last call is there to run the node: nothing in between is
/// spawned, and a long chain is not taken in only one case, such as after an error.
pub(crate) fn direct_chains<'t>(trees: &'t Trees<'_>, node: Node<'t>) -> Vec<Vec<Node<'t>>> {
    let is_choice = |outer: Node<'_>| match outer.kind() {
        NodeKind::Arm => outer.child(0).map(Node::name) != Some("Some"),
        NodeKind::If => {
            outer
                .child(0)
                .and_then(|test| test.child(1))
                .map(Node::name)
                != Some("Some")
        }
        _ => false,
    };
    let mut chains = call_chains(trees, node);
    chains.retain(|chain| {
        let is_far = chain.len() > 1 + N_NEAR_CALLS;
        !chain[..chain.len() - 1].iter().any(|link| {
            link.ancestors().any(|outer| {
                is_deferred(trees, outer) || is_far && *link != node && is_choice(outer)
            })
        })
    });
    chains
}

/// Returns the production calls of a body.
pub(crate) fn calls_of<'t>(trees: &'t Trees<'_>, body: BodyId) -> Vec<Node<'t>> {
    let calls = trees
        .workspace()
        .calls_of(body)
        .filter(|(caller, _)| !trees.workspace().is_non_production(caller));
    calls
        .filter_map(|(caller, point)| trees.at(caller.id, point))
        .collect()
}

/// Returns the calls of the body that evaluates `node`, in examples too.
pub(crate) fn callers<'t>(trees: &'t Trees<'_>, node: Node<'t>) -> impl Iterator<Item = Node<'t>> {
    trees
        .workspace()
        .calls_of(node.body().id)
        .filter_map(|(body, point)| trees.at(body.id, point))
}

/// Returns the calls of a body, except those whose future is spawned.
pub(crate) fn calls_in_task<'t>(trees: &'t Trees<'_>, body: BodyId) -> Vec<Node<'t>> {
    let calls = trees.workspace().calls_of(body);
    calls
        .filter_map(|(caller, point)| {
            trees
                .at(caller.id, point)
                .filter(|call| call.body().id == caller.id)
        })
        .collect()
}

/// Returns `bodies` and those that certainly run them, nearest first.
pub(crate) fn with_callers(workspace: &Workspace, bodies: &[BodyId]) -> Vec<BodyId> {
    let Some(first) = bodies.first() else {
        return Vec::new();
    };
    CallBudget::new(workspace, "callers", workspace.body(*first).span).explore(bodies, |body| {
        workspace.calls_of(body).map(|(caller, _)| caller.id)
    })
}

/// Returns `body` and the bodies that it certainly runs, nearest first.
pub(crate) fn run_by(workspace: &Workspace, body: BodyId) -> Vec<BodyId> {
    let budget = CallBudget::new(workspace, "callees", workspace.body(body).span);
    budget.explore(&[body], |caller| with_callees(workspace, caller))
}

/// Returns `body` and the certain targets of its own calls.
pub(crate) fn with_callees(workspace: &Workspace, body: BodyId) -> impl Iterator<Item = BodyId> {
    let points = workspace.body(body).points.iter();
    [body]
        .into_iter()
        .chain(points.filter_map(Point::certain_target))
}

/// Returns the operations that these bodies perform.
pub(crate) fn operations_of<'t>(trees: &'t Trees<'_>, bodies: &[BodyId]) -> Vec<&'t Operation> {
    let of = |body: &BodyId| {
        let body = *body;
        trees
            .operations_in(body)
            .iter()
            .filter(move |operation| operation.body == body)
    };
    bodies.iter().flat_map(of).collect()
}

/// Returns the body of the function that contains a closure or async block.
pub(crate) fn function_of(body: BodyId) -> BodyId {
    BodyId { part: 0, ..body }
}

/// Returns the path of the type or module that contains a body's function, and the function's name.
pub(crate) fn owner_and_name(body: &Body) -> (&'static str, &'static str) {
    body.item.as_str().rsplit_once("::").unwrap_or_default()
}

/// Returns `true` if the code below a node may run at any later time.
fn is_deferred(trees: &Trees<'_>, node: Node<'_>) -> bool {
    let is_called = |body| trees.workspace().calls_of(body).next().is_some();
    match node.kind() {
        NodeKind::Closure => bound_to(node).is_some() || !node.starts().is_some_and(is_called),
        kind => kind == NodeKind::Async || node.spawned().is_some(),
    }
}
