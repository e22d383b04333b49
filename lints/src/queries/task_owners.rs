//! Finds the ways in which a task loses the owner that would end it, or keeps that owner alive.

use interlock_source::internal::{Behaviour, LibraryCall, NodeFacts, Object, creation, derivation};
use interlock_source::{
    LockClass, Node, NodeKind, Operation, Origin, Point, PointKind, Primitive, Trees,
};

use crate::queries::calls::{call_chains, calls_of, owner_and_name, with_callers};
use crate::queries::looping_tasks::{LoopingTask, is_race};
use crate::queries::polled::branch_polling;
use crate::queries::spawned_tasks::SpawnedTask;
use crate::queries::task_sets::field_uses;
use crate::queries::waits::drain_loop;
use crate::queries::words::{STORING_VERBS, has_verb};

/// Returns the struct expression with which the method around `node` builds its own type.
pub(crate) fn constructed(node: Node<'_>) -> Option<Node<'_>> {
    let names = ["Self", owner_and_name(node.body()).0.rsplit("::").next()?];
    let mut code = node.scope().own_descendants();
    code.find(|part| part.kind() == NodeKind::Struct && names.contains(&part.name()))
}

/// Returns `true` for a method that works on `self` alone, and so ends more than one job.
pub(crate) fn ends_receiver(method: Node<'_>) -> bool {
    method.children().count() == 2
        && method.child(0).is_some_and(|first| first.name() == "self")
        && method
            .descendants()
            .any(|node| node.kind() == NodeKind::Field)
}

/// Returns `true` if the task is given a part of its spawner's `self`.
pub(crate) fn holds_self(task: &SpawnedTask<'_>) -> bool {
    task.captures()
        .flat_map(derivation)
        .any(|source| source.name() == "self")
}

/// Returns `true` if the task runs on its owner's runtime, which cancels it on drop.
pub(crate) fn has_own_runtime(task: &SpawnedTask<'_>) -> bool {
    let mut sources = task.spawn.receiver().into_iter().flat_map(derivation);
    task.facts.function.contains("runtime::")
        && sources.any(|source| source.name() == "self" || source.kind() == NodeKind::Field)
}

/// Returns a read of a channel in the task's main loop.
pub(crate) fn own_receive<'t>(trees: &'t Trees<'_>, task: &LoopingTask<'t>) -> Option<Node<'t>> {
    let reads = task
        .reads
        .iter()
        .filter(|read| read.primitive == Primitive::Receiver && read.name.contains("recv"));
    reads
        .map(|read| trees.node(read.node))
        .find(|read| task.main_loop.contains(*read))
}

/// Returns `true` if the task selects among several channels, and ignores that one of them closes.
pub(crate) fn outlasts_channels<'t>(trees: &'t Trees<'_>, task: &LoopingTask<'t>) -> bool {
    let select = own_receive(trees, task)
        .and_then(branch_polling)
        .and_then(Node::parent);
    select.is_some_and(|select| {
        select
            .children()
            .all(|arm| matches!(arm.child(1).map(Node::name), Some("Ok" | "Some")))
    })
}

/// Returns `true` if the task works on a static, and not on its spawner's `self`.
pub(crate) fn serves_static(task: &SpawnedTask<'_>) -> bool {
    let mut sources = task
        .code
        .descendants()
        .filter_map(Node::receiver)
        .flat_map(derivation);
    let is_static = |node: Node<'_>| {
        node.kind() == NodeKind::Path
            && node
                .parent()
                .is_some_and(|user| user.kind() != NodeKind::Call)
    };
    !holds_self(task) && sources.any(is_static)
}

/// Returns `true` if code that names the handle's field aborts or joins a value of unknown type.
pub(crate) fn has_hidden_end<'t>(trees: &'t Trees<'_>, task: &LoopingTask<'t>) -> bool {
    let fields = task.fields(trees).into_iter();
    let accesses = fields.flat_map(|(owner, field)| field_uses(trees, task.spawn, owner, field));
    let mut code = accesses.flat_map(|access| access.scope().descendants());
    code.any(|node| {
        (node.does(Behaviour::Aborts) || node.does(Behaviour::Joins))
            && trees.operations_at(node).is_empty()
    })
}

/// Returns a loop after `spawn` in which the spawner serves a stream until that ends.
pub(crate) fn later_session(spawn: Node<'_>) -> Option<Node<'_>> {
    spawn.scope().own_descendants().find(|later| {
        let mut head = later.child(0).into_iter().flat_map(Node::descendants);
        later.kind() == NodeKind::While
            && spawn.precedes(*later)
            && head.any(|part| part.kind() == NodeKind::Await)
    })
}

/// Returns a call with which the task stores data after it has seen `request`.
pub(crate) fn last_write<'t>(
    trees: &'t Trees<'_>,
    task: &LoopingTask<'t>,
    request: &Operation,
) -> Option<Node<'t>> {
    let reads = task
        .reads
        .iter()
        .filter(|read| read.shares_object_with(request));
    let on_stop = Vec::from_iter(reads.filter_map(|read| branch_polling(trees.node(read.node))));
    task.main_loop.scope().own_descendants().find(|call| {
        // A socket's `close` and a flag's `store` save nothing.
        let stores =
            has_verb(call.name(), STORING_VERBS) && !matches!(call.name(), "close" | "store");
        stores
            && call.call().is_some()
            && (task.main_loop.precedes(*call) || on_stop.iter().any(|arm| arm.contains(*call)))
    })
}

/// Returns the read of the channel whose closing alone ends the task.
pub(crate) fn closing_read<'t>(
    trees: &'t Trees<'_>,
    task: &LoopingTask<'t>,
) -> Option<&'t Operation> {
    let read = task
        .reads
        .iter()
        .find(|read| drain_loop(trees, read) == Some(task.main_loop));
    read.copied()
        .filter(|_| task.stops().next().is_none() && !task.is_endless)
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
    let publishers: Vec<Node<'_>> = derivation(subscription.receiver()?)
        .filter_map(Node::binding)
        .collect();
    let is_publisher = |node: &Node<'_>| {
        let object = Object::of(*node, &[]);
        node.binding().is_some()
            && derivation(subscription)
                .any(|source| source.binding().is_some() && Object::of(source, &[]) == object)
    };
    let held = task.spawn.spawned()?.descendants().find(is_publisher)?;

    let owner = owner_and_name(trees.workspace().body(*subscription.targets().first()?)).0;
    let made = creation(trees, read)?;
    let field = trees
        .destinations(made)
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
    let joins = task.joins().map(|join| trees.node(join.node));
    let end = joins
        .chain(users.filter(|user| user.does(Behaviour::Drops)))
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
    let made = creation(trees, request)?;
    let related = trees.related(request);
    if related
        .iter()
        .any(|operation| operation.name == "drop_guard")
    {
        return None;
    }

    let stops: Vec<Node<'_>> = task.stops().map(|stop| trees.node(stop.node)).collect();
    let stoppers = with_callers(
        trees.workspace(),
        &Vec::from_iter(task.stops().map(|stop| stop.body)),
    );
    let is_settled = |node: Node<'t>| {
        let is_kept = node.kind() == NodeKind::Assign || node.does_or_wraps(Behaviour::Stores);
        is_kept
            || stops.contains(&node)
            || node
                .point()
                .and_then(Point::certain_target)
                .is_some_and(|callee| stoppers.contains(&callee))
    };
    call_chains(trees, task.spawn)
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
                .any(|link| link.body().id == made.body().id);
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
