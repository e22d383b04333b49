//! The graph of waits for channels and tasks. An edge leads from a wait to a second wait that can
//! hold up the party that would end the first.

use interlock_source::internal::{NodeFacts, creations};
use interlock_source::{LockClass, Node, NodeKind, Operation, Origin, Primitive, Trees};

use crate::queries::calls::calls_in_task;
use crate::queries::waits::{Awaited, Reached, Wait, Waits, is_send, serving_loop};

/// The maximum number of waits in a reported cycle.
const MAX_LENGTH: usize = 4;

/// The maximum number of waits of one receiving body that are examined.
const MAX_WAITS: usize = 64;

/// An edge of the graph.
#[derive(Clone, Copy)]
pub(crate) struct Edge<'t> {
    /// The second wait, as the party reaches it.
    pub(crate) to: Reached<'t>,
    /// The party's receive or spawn.
    pub(crate) party: Node<'t>,
    /// The party's part in the first wait, as a step's message.
    pub(crate) role: &'static str,
}

/// Returns shortest cycles that have no wait in common. The last edge of a cycle leads to the wait
/// from which the first one starts.
pub(crate) fn cycles<'t>(waits: &Waits<'t>) -> Vec<Vec<Edge<'t>>> {
    let edges: Vec<Vec<Edge<'t>>> = waits
        .all
        .iter()
        .map(|wait| edges_from(waits, wait))
        .collect();
    let mut is_reported = vec![false; edges.len()];
    let mut found = Vec::new();
    for start in 0..edges.len() {
        let is_new = |cycle: &Vec<Edge<'t>>| cycle.iter().all(|edge| !is_reported[edge.to.wait]);
        if let Some(cycle) = shortest_cycle(&edges, start).filter(is_new) {
            for edge in &cycle {
                is_reported[edge.to.wait] = true;
            }
            found.push(cycle);
        }
    }
    found
}

fn shortest_cycle<'t>(edges: &[Vec<Edge<'t>>], start: usize) -> Option<Vec<Edge<'t>>> {
    let mut seen = std::collections::BTreeSet::new();
    let mut paths: Vec<(usize, Vec<Edge<'t>>)> = vec![(start, Vec::new())];
    for _ in 0..MAX_LENGTH {
        for (end, path) in std::mem::take(&mut paths) {
            for edge in edges[end].iter().filter(|edge| seen.insert(edge.to.wait)) {
                let longer = [&path[..], &[*edge]].concat();
                if edge.to.wait == start {
                    return Some(longer);
                }
                paths.push((edge.to.wait, longer));
            }
        }
    }
    None
}

fn edges_from<'t>(waits: &Waits<'t>, wait: &Wait<'t>) -> Vec<Edge<'t>> {
    match wait.awaited {
        Awaited::Room => to_receiver(waits, wait, wait.operation, "the channel is only read here"),
        Awaited::Message => request_of(waits, wait)
            .map(|request| to_receiver(waits, wait, request, "the request is only read here"))
            .unwrap_or_default(),
        _ => {
            let tasks = waits.joined_by(wait).into_iter();
            let role = "the task is spawned here";
            let edges = tasks.flat_map(|task| {
                let reached = waits.in_body(task.body).into_iter();
                reached.map(move |to| Edge {
                    to,
                    party: task.node,
                    role,
                })
            });
            edges
                .filter(|edge| !waits_for_child(waits, wait, edge))
                .collect()
        }
    }
}

/// Returns `true` if the edge leads from one join of a local handle to another. Each call then
/// joins its own children, so a cycle of such edges is recursion.
fn waits_for_child(waits: &Waits<'_>, join: &Wait<'_>, edge: &Edge<'_>) -> bool {
    let is_local = |wait: &Wait<'_>| {
        wait.awaited == Awaited::End
            && waits
                .trees
                .node(wait.operation.subject)
                .stored_in()
                .is_none()
    };
    is_local(join) && is_local(&waits.all[edge.to.wait])
}

/// Returns the send that passes on the sender of the reply that `wait` receives.
fn request_of<'t>(waits: &Waits<'t>, wait: &Wait<'t>) -> Option<&'t Operation> {
    let trees = waits.trees;
    let made = creations(trees, &wait.operation.origins).next()?;
    let carries = |node: Node<'t>| {
        let parts = std::iter::once(node).chain(node.definition());
        let mut parts = parts
            .flat_map(Node::descendants)
            .filter(|part| part.primitive() == Some(Primitive::Sender));
        parts.any(|part| part.definition() == Some(made))
    };
    // The send may be in a helper that is given the message.
    let mut calls = made
        .ancestors()
        .last()?
        .descendants()
        .filter(|call| call.precedes(wait.node));
    calls.find_map(|call| {
        let targets = call.targets();
        let in_callee = targets
            .iter()
            .flat_map(|target| trees.operations_in(*target));
        let send = trees
            .operations_at(call)
            .iter()
            .chain(in_callee)
            .find(|operation| {
                is_send(operation) && !operation.shares_object_with(wait.operation)
            })?;
        call.args().any(carries).then_some(send)
    })
}

/// Returns the edges to the waits that keep the only reader of a channel from reading it.
fn to_receiver<'t>(
    waits: &Waits<'t>,
    wait: &Wait<'t>,
    send: &'t Operation,
    role: &'static str,
) -> Vec<Edge<'t>> {
    let channel = Wait {
        awaited: Awaited::Room,
        operation: send,
        ..*wait
    };
    let receives: Vec<Node<'t>> = waits
        .providers(&channel)
        .into_iter()
        .map(|receive| in_its_loop(waits, receive))
        .collect();
    let Some(&party) = receives.first() else {
        return Vec::new();
    };
    let is_in_owner =
        |reached: &Reached<'t>| can_fill(waits, wait) && keeps_receiver(waits, &channel, reached);
    let mut found: Vec<Reached<'t>> = joins_of_sender(waits, wait)
        .into_iter()
        .filter(is_in_owner)
        .collect();

    if receives
        .iter()
        .all(|other| other.body().id == party.body().id)
    {
        let holds_up = |start: Node<'t>| match serving_loop(party) {
            Some(serves) if serves.contains(start) => {
                !is_polled_with(start, party) && !is_in_step(waits, start, party)
            }
            _ => receives.iter().all(|later| start.precedes(*later)) && can_fill(waits, wait),
        };
        let reached = waits.in_body(party.body()).into_iter().take(MAX_WAITS);
        found.extend(reached.filter(|reached| waits.start_of(*reached).is_some_and(holds_up)));
    }
    found
        .into_iter()
        .map(|to| Edge { to, party, role })
        .collect()
}

/// Returns the call of the helper that contains `receive`, if the helper has no loop and one
/// caller. Otherwise returns `receive`.
fn in_its_loop<'t>(waits: &Waits<'t>, receive: Node<'t>) -> Node<'t> {
    match calls_in_task(waits.trees, receive.body().id)[..] {
        [call] if serving_loop(receive).is_none() => call,
        _ => receive,
    }
}

/// Returns `true` if a loop sends one message for each that it receives, and nothing else sends to
/// that channel. The number of messages in flight then never grows.
fn is_in_step<'t>(waits: &Waits<'t>, start: Node<'t>, receive: Node<'t>) -> bool {
    let Some(send) = waits
        .trees
        .operations_at(start)
        .first()
        .filter(|operation| is_send(operation))
    else {
        return false;
    };
    let innermost = |node: Node<'t>| {
        std::iter::once(node)
            .chain(node.enclosing())
            .find(|outer| outer.is_loop())
    };
    let others = waits
        .trees
        .related(send)
        .into_iter()
        .filter(|operation| is_send(operation));
    let is_only = others
        .map(|other| waits.trees.node(other.node))
        .all(|other| {
            other == start
                || innermost(start)
                    .is_some_and(|turn| other.precedes(turn) && !turn.contains(other))
        });
    let is_paced = (start.precedes(receive) && !receive.contains(start))
        || waits
            .trees
            .operations_at(receive)
            .iter()
            .any(|operation| operation.shares_object_with(send));
    is_only
        && is_paced
        && innermost(start) == innermost(receive)
        && waits.trees.node(send.subject).stored_in().is_none()
}

/// Returns `true` if `start` is a future of a `select!` that also receives.
fn is_polled_with(start: Node<'_>, receive: Node<'_>) -> bool {
    start.enclosing().any(|arm| {
        let is_future = arm.kind() == NodeKind::SelectArm
            && arm.child(0).is_some_and(|future| future.contains(start));
        is_future && arm.parent().is_some_and(|select| select.contains(receive))
    })
}

/// Returns `true` if a wait can block although its channel starts empty and nothing else uses it:
/// it awaits a reply, or it sends repeatedly into a channel of constant size.
fn can_fill<'t>(waits: &Waits<'t>, wait: &Wait<'t>) -> bool {
    let workspace = waits.trees.workspace();
    let is_repeated = |body| workspace.calls_of(body).any(|(_, call)| call.in_loop);
    let is_constant = |origin: &Origin| {
        let size = creations(waits.trees, std::slice::from_ref(origin))
            .next()
            .and_then(|made| made.child(0));
        size.is_some_and(|size| {
            matches!(size.kind(), NodeKind::Literal | NodeKind::Path) && !fits(wait.node, size)
        })
    };
    let mut around = wait.node.ancestors();
    wait.awaited == Awaited::Message
        || ((around.any(Node::is_loop) || is_repeated(wait.operation.body))
            && wait.operation.origins.iter().all(is_constant))
}

/// Returns `true` if `send` is in one loop over a range that is no longer than `size`.
fn fits(send: Node<'_>, size: Node<'_>) -> bool {
    let loops: Vec<Node<'_>> = send.ancestors().filter(|node| node.is_loop()).collect();
    let end = match loops[..] {
        [only] => only.child(0).and_then(Node::last_child),
        _ => None,
    };

    end.is_some_and(|end| {
        end.is_same_expression(size)
            || end
                .integer()
                .zip(size.integer())
                .is_some_and(|(end, size)| end < size)
    })
}

/// Returns the joins of tasks that perform `wait`.
fn joins_of_sender<'t>(waits: &Waits<'t>, wait: &Wait<'t>) -> Vec<Reached<'t>> {
    let is_it = |reached: &Reached<'t>| waits.all[reached.wait].node == wait.node;
    let joins = waits.all.iter().enumerate().filter(|(_, join)| {
        join.awaited == Awaited::End
            && waits
                .trees
                .node(join.operation.subject)
                .stored_in()
                .is_some()
            && waits
                .joined_by(join)
                .iter()
                .any(|task| waits.in_body(task.body).iter().any(is_it))
    });
    joins
        .map(|(wait, join)| Reached {
            wait,
            body: join.node.body(),
            call: None,
        })
        .collect()
}

/// Returns `true` if the object whose task a method joins also stores the channel's receiver, and
/// the method leaves that receiver alone.
fn keeps_receiver<'t>(waits: &Waits<'t>, channel: &Wait<'t>, join: &Reached<'t>) -> bool {
    let join = &waits.all[join.wait];
    let Some(LockClass::Field { owner, .. }) = waits.trees.node(join.operation.subject).stored_in()
    else {
        return false;
    };
    let is_kept = |receive: &Node<'t>| match receive.child(0).and_then(Node::stored_in) {
        Some(LockClass::Field { owner: own, field }) => {
            own == owner && !touches_before(waits.trees, join.node, &field)
        }
        _ => false,
    };
    waits.providers(channel).iter().all(is_kept)
}

/// Returns `true` if the function of `later` uses the field before it, itself or in a callee.
pub(crate) fn touches_before<'t>(trees: &'t Trees<'_>, later: Node<'t>, field: &str) -> bool {
    let is_use = |node: Node<'_>| node.name() == field;
    let in_callee = |call: Node<'t>| {
        let callees = call
            .targets()
            .into_iter()
            .filter_map(|target| trees.of(target));
        callees.flat_map(Node::descendants).any(is_use)
    };
    let mut nodes = later
        .ancestors()
        .last()
        .into_iter()
        .flat_map(Node::descendants);
    nodes.any(|node| node.precedes(later) && (is_use(node) || in_callee(node)))
}
