//! `task-outlives-owner`: a looping task goes on after the object or call that started it is gone.

use std::collections::BTreeMap;

use interlock_source::internal::{CallGraph, NodeFacts, is_unwrap};
use interlock_source::{
    BodyId, Dispatch, LockClass, Node, NodeKind, Operation, Origin, PointKind, Primitive, Trees,
    Workspace,
};

use crate::findings::finding::{Finding, place_of};
use crate::queries::calls::{
    calls_of, function_of, operations_of, owner_and_name, run_by, with_callees,
};
use crate::queries::handle_moves::has_type;
use crate::queries::looping_tasks::{LoopingTask, exits, looping_tasks, wrapped_tasks};
use crate::queries::stop_signals::is_request;
use crate::queries::task_owners::{abandonment, closing_read, constructed, held_publisher};
use crate::queries::words::{SHUTS_DOWN, is_closing_name, is_stop_name};
use crate::{Certainty, Level, LintContext, Subject, declare_lint};

declare_lint! {
    /// ## What it finds
    /// A task that keeps alive the owner whose drop would stop it. Also an endless task that its
    /// owner's drop only detaches, that its owner's `stop` leaves out, or whose stop an early
    /// return or a timeout skips.
    ///
    /// ## Why it matters
    /// Dropping a handle does not stop a task. Each owner leaves one behind, with its memory and
    /// sockets.
    ///
    /// ## Fires
    /// ```rust,fires
    /// async fn serve(request: Option<u8>) -> Option<u8> {
    ///     let ping = tokio::spawn(async { loop { tokio::task::yield_now().await } });
    ///              //^^^ this task never ends if the function returns before its abort
    ///     let answer = request?;
    ///     ping.abort();
    ///     Some(answer)
    /// }
    /// ```
    ///
    /// ## Silent
    /// ```rust,silent
    /// async fn serve(request: Option<u8>) -> Option<u8> {
    ///     let ping = tokio::spawn(async { loop { tokio::task::yield_now().await } });
    ///     ping.abort();
    ///     request
    /// }
    /// ```
    ///
    /// ## Limits
    /// A loop with any exit is not endless. An owner may live as long as its process.
    /// While this lint is off, `dropped-task-handle` reports the cases that are likely to do harm.
    pub(crate) static LINT = {
        id: "task-outlives-owner",
        level: Level::Allow,
        summary: "a looping task goes on after its owner is gone",
        subject: Subject::Tasks,
    }
}

/// The methods that end an object's life, by the path of its type.
pub(super) type Enders = BTreeMap<&'static str, Vec<BodyId>>;

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    let (trees, enders) = (context.workspace.trees(), enders(context.workspace));
    let tasks = looping_tasks(context, &trees).into_iter();
    for task in tasks.chain(wrapped_tasks(context, &trees)) {
        let finding = outliving(&trees, &enders, &task);
        findings.extend(finding.or_else(|| {
            Some(with_signal(
                &trees,
                &task,
                abandoned(&trees, &enders, &task)?,
            ))
        }));
    }
}

pub(super) fn enders(workspace: &Workspace) -> Enders {
    let mut enders = Enders::new();
    for body in workspace.bodies().iter().filter(|body| body.id.part == 0) {
        let (owner, name) = owner_and_name(body);
        if name == "drop" || name == "shut_down" || is_closing_name(name) && !name.contains('_') {
            enders.entry(owner).or_default().push(body.id);
        }
    }
    enders
}

/// Reports a task that goes on after its owner, however long that owner lives.
pub(super) fn outliving<'t>(
    trees: &'t Trees<'_>,
    enders: &Enders,
    task: &LoopingTask<'t>,
) -> Option<Finding> {
    let endless = || left_out(trees, enders, task).or_else(|| skipped(trees, task));
    let finding = keeps_owner(trees, enders, task)
        .or_else(|| detached(trees, enders, task))
        .or_else(|| keeps_publisher(trees, task))
        .or_else(|| task.is_endless.then(endless)?)?;
    Some(with_signal(trees, task, finding))
}

fn with_signal(trees: &Trees<'_>, task: &LoopingTask<'_>, finding: Finding) -> Finding {
    match task.requests.first() {
        Some(request) if !task.is_endless => finding.of_signal(trees, request),
        _ => finding,
    }
}

fn report(task: &LoopingTask<'_>, message: String, help: &str) -> Finding {
    Finding::new(&LINT, Certainty::Derived, place_of(task.spawn), message).with_help(help)
}

fn short(path: &str) -> &str {
    path.rsplit("::").next().unwrap_or(path)
}

/// Returns the bodies that the `Drop` of a type runs.
fn run_by_drop(trees: &Trees<'_>, enders: &Enders, owner: &str) -> Vec<BodyId> {
    let workspace = trees.workspace();
    let own = enders.get(owner).into_iter().flatten();
    let drops = own.filter(|body| owner_and_name(workspace.body(**body)).1 == "drop");
    drops.flat_map(|body| run_by(workspace, *body)).collect()
}

/// Reports a task that holds a strong reference to the object whose drop would end it.
fn keeps_owner(trees: &Trees<'_>, enders: &Enders, task: &LoopingTask<'_>) -> Option<Finding> {
    let mut nodes = task.spawn.descendants();
    nodes.find_map(|node| {
        let (reference, owner) = strong_reference(task, node)?;
        kept_alive(trees, enders, task, reference, owner)
    })
}

/// Reports a task that only the drop of `owner` would end.
fn kept_alive(
    trees: &Trees<'_>,
    enders: &Enders,
    task: &LoopingTask<'_>,
    reference: Node<'_>,
    owner: &str,
) -> Option<Finding> {
    let dropped = run_by_drop(trees, enders, owner);
    let stop = task.stops().find(|stop| dropped.contains(&stop.body));
    // A token that the owner is given, or that has a parent, can be cancelled by others too.
    let is_shared = |origin: &Origin| match origin {
        Origin::Made(call, _) => {
            let made = trees.node(*call);
            made.name() == "child_token" || owner_and_name(made.body()).0 != owner
        }
        other => matches!(other, Origin::Variable(_)),
    };
    let tokens = task
        .requests
        .iter()
        .filter(|request| request.primitive == Primitive::Token);
    // The drop of an outer object may stop the task too.
    let mut stoppers = task.stops().flat_map(|stop| calls_of(trees, stop.body));
    if tokens.flat_map(|token| &token.origins).any(is_shared)
        || stoppers.any(|call| {
            !dropped.contains(&call.body().id) && owner_and_name(call.body()).1 == "drop"
        })
    {
        return None;
    }
    let is_kept = |sender: &&Operation| {
        let subject = trees.node(sender.subject);
        let field = subject.stored_in();
        let is_own = matches!(field, Some(LockClass::Field { owner: own, .. }) if own == owner);
        is_own && sender.primitive == Primitive::Sender && subject.kind() == NodeKind::Field
    };
    let closing = || {
        trees
            .related(closing_read(trees, task)?)
            .into_iter()
            .find(is_kept)
    };
    let is_in_set = || {
        let set = task
            .spawn
            .receiver()
            .filter(|set| set.content_type().is_some_and(|ty| ty.ends_with("JoinSet")));
        set.is_some()
            && task.is_endless
            && task
                .on_handle
                .iter()
                .all(|operation| operation.name.starts_with("spawn"))
            && task.fields(trees).iter().any(|field| field.0 == owner)
    };
    let (ender, how) = match stop {
        Some(stop) => (trees.node(stop.node), "only the drop stops the task here"),
        None if is_in_set() => (
            task.spawn,
            "only the drop of the owner's set aborts the task",
        ),
        None => (
            trees.node(closing()?.node),
            "the task ends only when this sender of the owner is dropped",
        ),
    };

    let message = format!(
        "this task keeps its `{}` alive, so the drop that would end it never happens",
        short(owner)
    );
    let finding = report(
        task,
        message,
        "give the task a `Weak`, and upgrade it in each turn",
    )
    .with_subject(short(owner));
    let finding = finding.because(place_of(reference), "the task holds this strong reference");
    Some(finding.because(place_of(ender), how))
}

/// Returns the clone or upgrade that a node of the task refers to for all turns, and its type.
fn strong_reference<'t>(
    task: &LoopingTask<'t>,
    node: Node<'t>,
) -> Option<(Node<'t>, &'static str)> {
    let value = node.definition().unwrap_or(node);
    let is_unwrapped = value.kind() == NodeKind::Try || is_unwrap(value.name());
    let value = if is_unwrapped { value.child(0)? } else { value };
    if !matches!(value.name(), "clone" | "upgrade") || task.main_loop.contains(value) {
        return None;
    }

    let user = node.parent()?;
    let ty = match (user.stored_in(), user.targets().first()) {
        _ if value.child(0)?.name() == "self" => owner_and_name(node.body()).0,
        (Some(LockClass::Field { owner, .. }), _) if user.kind() == NodeKind::Field => {
            owner.as_str()
        }
        (_, Some(_)) if user.receiver() == Some(node) => user.path()?.rsplit_once("::")?.0,
        _ => return None,
    };
    Some((value, ty))
}

/// Reports a task whose handle is stored in an object, and that no `Drop` or caller stops.
fn detached(trees: &Trees<'_>, enders: &Enders, task: &LoopingTask<'_>) -> Option<Finding> {
    let workspace = trees.workspace();
    if !task.is_endless && !task.needs_request() {
        return None;
    }

    let fields = task.fields(trees);
    let (owner, field) = *fields.first()?;
    let owners = fields
        .iter()
        .map(|field| field.0)
        .chain([owner_and_name(task.spawn.body()).0]);
    let owners: Vec<&str> = owners.collect();
    let dropped: Vec<BodyId> = owners
        .iter()
        .flat_map(|owner| run_by_drop(trees, enders, owner))
        .collect();

    // A `stop` method is trusted, unless the workspace starts the task and never calls the method.
    let is_started = workspace.is_called(function_of(task.spawn.body().id));
    let is_called = |body: BodyId| {
        let name = owner_and_name(workspace.body(body)).1;
        workspace.is_called(function_of(body)) || is_called_on_unknown(workspace, name)
    };
    let is_trusted = |body: BodyId| {
        let name = owner_and_name(workspace.body(body)).1;
        name == "drop"
            || dropped.contains(&body)
            || is_called(body)
            || (!is_started && is_stop_name(name))
    };
    let methods = owners
        .iter()
        .filter_map(|owner| enders.get(owner))
        .flatten();
    let mut methods = methods.filter_map(|body| trees.of(*body));
    let has_unknown_abort = methods.any(|method| {
        method
            .descendants()
            .any(|node| node.name() == "abort" && trees.operations_at(node).is_empty())
    });
    // The second pass leaves distant functions empty.
    let is_drop_unread = !dropped.is_empty()
        && dropped
            .iter()
            .all(|body| workspace.body(*body).points.is_empty());
    let is_handle = task.spawn.content_type()?.ends_with("::JoinHandle");
    let escapes = trees.destinations(task.spawn).contains(&Origin::Outside);
    let mut ends = task.stops().chain(task.joins());
    if !is_handle
        || escapes
        || has_unknown_abort
        || is_drop_unread
        || ends.any(|end| is_trusted(end.body))
    {
        return None;
    }

    let message = format!(
        "nothing ends this task, and dropping `{}` only detaches it",
        short(owner)
    );
    let finding = report(
        task,
        message,
        "stop the task in `Drop`, or keep it in a `JoinSet`",
    )
    .with_subject(short(owner));
    let step = format!("this loop goes on when the handle in `{field}` is dropped");
    Some(finding.because(place_of(task.main_loop), step))
}

/// Returns `true` if a method of this name is called on a value whose type is unknown.
fn is_called_on_unknown(workspace: &Workspace, name: &str) -> bool {
    CallGraph::of(workspace).external_calls(name).any(|site| {
        site.call()
            .is_some_and(|call| call.dispatch == Dispatch::Unknown)
    })
}

/// Reports a task that waits for a channel to close, and holds the object that keeps the sender.
fn keeps_publisher<'t>(trees: &'t Trees<'_>, task: &LoopingTask<'t>) -> Option<Finding> {
    let (held, end) = held_publisher(trees, task, closing_read(trees, task)?)?;
    let message = "this task waits for its channel to close, but keeps the sender alive".to_owned();
    let finding = report(
        task,
        message,
        "give the task a `Weak`, or drop the senders on shutdown",
    );
    let finding = finding.because(place_of(held), "the task holds this, which owns the sender");
    Some(finding.because(place_of(end), "the task is expected to end here"))
}

/// Reports a task whose only stop signal is dropped unset when a function fails or is cancelled.
fn abandoned<'t>(trees: &'t Trees<'_>, enders: &Enders, task: &LoopingTask<'t>) -> Option<Finding> {
    let is_handle = task.spawn.content_type()?.ends_with("::JoinHandle");
    if !is_handle
        || !task.needs_request()
        || trees.destinations(task.spawn).contains(&Origin::Outside)
    {
        return None;
    }
    let stoppers = task
        .stops()
        .map(|stop| owner_and_name(trees.workspace().body(stop.body)).0);
    let mut owners = stoppers.chain(task.fields(trees).into_iter().map(|field| field.0));
    if owners.any(|owner| !run_by_drop(trees, enders, owner).is_empty()) {
        return None;
    }

    let (exit, call) = abandonment(trees, task)?;
    let message = "nothing can stop this task once the code that starts it ends early".to_owned();
    let finding = report(
        task,
        message,
        "stop the task in `Drop`, or abort it when its handle is dropped",
    );
    let finding = finding.because(place_of(exit), "the stop signal may be dropped here, unset");
    Some(finding.because(place_of(call), "the program then goes on here"))
}

/// Reports an endless task of an object that the workspace creates often, or drops by hand.
fn per_object(trees: &Trees<'_>, task: &LoopingTask<'_>) -> Option<Finding> {
    let spawner = task.spawn.body();
    let (owner, _) = owner_and_name(spawner);
    constructed(task.spawn)?;

    let end = calls_of(trees, spawner.id).into_iter().find_map(|call| {
        let holder = call
            .ancestors()
            .find(|up| !matches!(up.kind(), NodeKind::Await | NodeKind::Try))?;
        let uses: Vec<Node<'_>> = holder
            .child(1)
            .filter(|_| holder.kind() == NodeKind::Let)?
            .uses()
            .filter_map(Node::parent)
            .collect();
        let is_local = uses.iter().all(|user| {
            user.receiver().and_then(Node::binding) == holder.child(1) && user.name() != "clone"
        });
        let is_repeated = is_local && call.ancestors().any(Node::is_loop);
        uses.into_iter()
            .find(|user| user.name() == "drop")
            .or(is_repeated.then_some(call))
    })?;
    let message = format!(
        "each `{}` leaves this task behind when it is dropped",
        short(owner)
    );
    let finding = report(
        task,
        message,
        "abort the task in `Drop`, or let it hold a `Weak` and end with it",
    )
    .with_subject(short(owner));
    let finding = finding.because(place_of(task.main_loop), "this loop has no exit");
    Some(finding.because(
        place_of(end),
        "this owner is dropped while the program goes on",
    ))
}

/// Reports an endless task without a handle, whose owner or spawner stops its other tasks.
fn left_out(trees: &Trees<'_>, enders: &Enders, task: &LoopingTask<'_>) -> Option<Finding> {
    let (workspace, spawner) = (trees.workspace(), task.spawn.body());
    let is_dropped = spawner.points.iter().any(|point| {
        let at = task.spawn.span();
        matches!(&point.kind, PointKind::HandleDropped { spawned, .. } if *spawned == at)
    });
    let (owner, name) = owner_and_name(spawner);
    if !is_dropped || name == "main" {
        return None;
    }

    let is_type = short(owner).starts_with(char::is_uppercase);
    let methods = enders.get(owner).filter(|_| is_type).into_iter().flatten();
    let bodies: Vec<BodyId> = methods
        .flat_map(|body| with_callees(workspace, *body))
        .collect();
    let is_abort = |operation: &&Operation| operation.name.starts_with("abort");
    let by_method = operations_of(trees, &bodies)
        .into_iter()
        .find(|operation| is_abort(operation) || is_request(trees, operation));
    // A task that reads the signal without ending only pauses.
    let by_method = by_method.filter(|_| task.requests.is_empty());
    let mut own = operations_of(trees, &[spawner.id]).into_iter();
    let stop = by_method.or_else(|| {
        own.find(|operation| is_abort(operation) && task.spawn.precedes(trees.node(operation.node)))
    });
    let Some(stop) = stop else {
        return per_object(trees, task);
    };

    let message = "this task never ends, although its owner stops its other work".to_owned();
    let finding = report(
        task,
        message,
        "keep the handle and abort it, or let the loop see the stop",
    );
    let finding = finding.because(place_of(task.main_loop), "this loop has no exit");
    let mut methods = enders
        .get(owner)
        .filter(|_| by_method.is_some())
        .into_iter()
        .flatten();
    let method =
        methods.find(|method| with_callees(workspace, **method).any(|body| body == stop.body));
    let name = method.map(|method| owner_and_name(workspace.body(*method)).1);
    Some(
        finding
            .by_name(name.filter(|name| *name != "drop"), SHUTS_DOWN)
            .of_signal(trees, stop)
            .because(
                place_of(trees.node(stop.node)),
                "the other work is stopped here",
            ),
    )
}

/// Reports an endless task that its spawner aborts, but not before every return.
fn skipped(trees: &Trees<'_>, task: &LoopingTask<'_>) -> Option<Finding> {
    let spawner = task.spawn.body();
    let aborts = task.aborts().filter(|abort| abort.body == spawner.id);
    let aborts: Vec<Node<'_>> = aborts.map(|abort| trees.node(abort.node)).collect();
    let last = *aborts.last()?;
    // A set of the function aborts its tasks when it is dropped.
    let set = task
        .spawn
        .receiver()
        .filter(|set| has_type(*set, "JoinSet"));
    let is_in_set = (set.and_then(Node::definition))
        .is_some_and(|made| !made.is_borrowed() && made.kind() == NodeKind::Call);
    if is_in_set || owner_and_name(spawner).1 == "main" || !task.fields(trees).is_empty() {
        return None;
    }

    let exit = exits(trees.of(spawner.id)?).find(|exit| {
        task.spawn.precedes(*exit)
            && !exit.contains(task.spawn)
            && exit.id() < last.id()
            && !aborts.iter().any(|abort| abort.precedes(*exit))
    })?;
    let message = "this task never ends if the function returns before its abort".to_owned();
    let finding = report(
        task,
        message,
        "keep the handle in a guard that aborts it on drop",
    );
    let finding = finding.because(place_of(exit), "the function may return here");
    Some(finding.because(place_of(last), "this abort is then skipped"))
}
