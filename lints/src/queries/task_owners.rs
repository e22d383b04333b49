//! Finds the ways in which a task loses the owner that would end it, or keeps that owner alive.

use interlock_source::{LockClass, Node, NodeKind, Operation, Origin, PointKind, Trees};

use crate::queries::looping_tasks::{
    LoopingTask, call_chains, calls_of, exits, inlined, is_race, owner_and_name,
};

/// Returns the read of the channel whose closing alone ends the task.
pub(crate) fn closing_read<'t>(
    trees: &'t Trees<'_>,
    task: &LoopingTask<'t>,
) -> Option<&'t Operation> {
    let repeat = task.main_loop;
    let condition = match (repeat.kind(), &exits(repeat).collect::<Vec<_>>()[..]) {
        (NodeKind::While | NodeKind::For, []) => repeat.child(0)?,
        (NodeKind::Loop, [exit]) => {
            let mut around = exit.enclosing();
            let branch =
                around.find(|up| !matches!(up.kind(), NodeKind::Block | NodeKind::Statement))?;
            match (branch.kind(), branch.child(0)?.name()) {
                (NodeKind::Arm, "Err" | "None") => branch.parent()?.child(0)?,
                (NodeKind::Let, _) => branch.child(0)?,
                _ => return None,
            }
        }
        _ => return None,
    };

    let mut reads = task.reads.iter().copied();
    let read = reads.find(|own| {
        condition.contains(trees.node(own.subject))
            && matches!(
                own.name.as_str(),
                "recv" | "blocking_recv" | "for" | "iter" | "next" | "changed"
            )
    });
    read.filter(|_| task.stops().next().is_none() && !condition.descendants().any(is_race))
}

/// Returns the values that a value is a part or a clone of, starting with itself.
fn sources(value: Node<'_>) -> impl Iterator<Item = Node<'_>> {
    std::iter::successors(Some(value), |node| match (node.kind(), node.name()) {
        (NodeKind::Field, _) | (_, "clone") => node.child(0),
        _ => node.definition(),
    })
}

/// Returns the task's use of the publisher that it has subscribed to, and the code that expects
/// the task to end. The publisher keeps the sender of `read` for as long as it lives.
pub(crate) fn held_publisher<'t>(
    trees: &'t Trees<'_>,
    task: &LoopingTask<'t>,
    read: &Operation,
) -> Option<(Node<'t>, Node<'t>)> {
    let mut given = task.spawn.descendants().filter_map(Node::definition);
    let subscription = given.find(|value| trees.origins(*value) == read.origins)?;
    let publishers: Vec<Node<'_>> = sources(subscription.receiver()?)
        .filter_map(Node::binding)
        .collect();
    let is_publisher = |node: &Node<'_>| {
        let mut whole = sources(*node).take_while(|own| own.kind() != NodeKind::Field);
        whole.any(|own| own.binding().is_some_and(|own| publishers.contains(&own)))
    };
    let held = task.spawn.spawned()?.descendants().find(is_publisher)?;

    let owner = owner_and_name(trees.workspace().body(*subscription.targets().first()?)).0;
    let [Origin::Made(made, _)] = read.origins[..] else {
        return None;
    };
    let field = trees
        .destinations(trees.node(made))
        .into_iter()
        .find_map(|place| match place {
            Origin::Stored(LockClass::Field { owner: own, field }) => {
                (own == owner).then_some(field)
            }
            _ => None,
        })?;

    let owners = calls_of(trees, task.spawn.body().id).into_iter();
    let owners = owners.filter_map(|call| {
        call.ancestors()
            .find(|up| up.kind() == NodeKind::Let)?
            .child(1)
    });
    let users = owners
        .chain(publishers)
        .flat_map(Node::uses)
        .filter_map(Node::parent);
    let joins = task.joins().map(|own| trees.node(own.node));
    let end = joins
        .chain(users.filter(|own| own.name() == "drop"))
        .next()?;
    (!is_emptied(trees, &field)).then_some((held, end))
}

/// Returns `true` if any code takes values out of a field of this name.
fn is_emptied(trees: &Trees<'_>, field: &str) -> bool {
    let verbs = ["clear", "close", "drain", "remove", "take"];
    let bodies = trees.workspace().bodies().iter();
    let points = bodies.flat_map(|body| body.points.iter().map(|point| (body.id, point)));
    let calls = points.filter_map(|(body, point)| match &point.kind {
        PointKind::Call(call) if verbs.contains(&call.name.as_str()) => trees.at(body, point),
        _ => None,
    });
    let parts = calls.flat_map(Node::descendants);
    let mut parts = parts.flat_map(|part| part.definition().unwrap_or(part).descendants());
    parts.any(|part| part.name() == field)
}

/// Returns the place where a function gives up the only token or flag that stops a task, and the
/// call after which the program goes on.
pub(crate) fn abandonment<'t>(
    trees: &'t Trees<'_>,
    task: &LoopingTask<'t>,
) -> Option<(Node<'t>, Node<'t>)> {
    let request = task.requests.first()?;
    let [Origin::Made(made, _)] = request.origins[..] else {
        return None;
    };
    let related = trees.related(request);
    if related.iter().any(|own| own.name == "drop_guard") {
        return None;
    }

    let stops: Vec<Node<'_>> = task.stops().map(|own| trees.node(own.node)).collect();
    let is_settled = |node: Node<'t>| {
        let is_kept =
            node.kind() == NodeKind::Assign || matches!(node.name(), "insert" | "push" | "replace");
        is_kept
            || inlined(trees, node, 2)
                .iter()
                .any(|own| stops.contains(own))
    };
    call_chains(trees, task.spawn, 3)
        .into_iter()
        .find_map(|chain| {
            let [inner @ .., start, call] = &chain[..] else {
                return None;
            };
            let code = |node: &Node<'t>| {
                trees
                    .of(node.body().id)
                    .into_iter()
                    .flat_map(Node::own_descendants)
            };
            let is_cancelled = call
                .parent()
                .is_some_and(|up| is_race(up) || up.kind() == NodeKind::SelectArm);
            let user = call.ancestors().find(|up| up.kind() != NodeKind::Await)?;
            let is_handled = matches!(user.kind(), NodeKind::Match | NodeKind::Matches);
            let is_own = inner
                .iter()
                .chain([start])
                .any(|own| own.body().id == trees.node(made).body().id);
            if !is_own
                || !(is_cancelled || is_handled)
                || inner.iter().flat_map(code).any(is_settled)
            {
                return None;
            }

            let is_exit = |node: &Node<'t>| {
                let is_early = node.kind() == NodeKind::Try
                    || (is_cancelled && node.kind() == NodeKind::Await);
                is_early && start.precedes(*node) && !node.contains(*start)
            };
            let exit = code(start).find(is_exit)?;
            let mut before = code(start).filter(|node| node.precedes(exit) || exit.contains(*node));
            (!before.any(is_settled)).then_some((exit, *call))
        })
}
