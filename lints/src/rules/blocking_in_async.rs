//! `blocking-in-async`: async code blocks the thread that runs it, or calls a function that panics
//! on such a thread.

use std::collections::{BTreeSet, VecDeque};

use interlock_source::internal::{CallBudget, attribute_args, creations, derivation};
use interlock_source::{
    Body, BodyId, BodyKind, Call, ChainStep, Node, NodeKind, Operation, Origin, Point, PointKind,
    Primitive, Span, Trees, Workspace,
};

use crate::findings::finding::{Finding, place, place_of};
use crate::queries::io_calls::{is_set_nearby, library_call};
use crate::{Certainty, Level, LintContext, Subject, declare_lint};

declare_lint! {
    /// ## What it finds
    /// A blocking call that async code reaches outside `spawn_blocking` and `block_in_place`:
    ///
    /// - `block_on`, or tokio's `blocking_*`;
    /// - a blocking receive, bounded send, join, condvar or barrier that waits for a task;
    /// - a blocking receive, `accept` or `thread::sleep` in a loop.
    ///
    /// A single `thread::sleep`, or a distant helper's retry delay, is a `note`.
    ///
    /// ## Why it matters
    /// The tasks queued on the blocked thread stop, possibly including the one that would end the
    /// wait. tokio's own blocking functions panic.
    ///
    /// ## Fires
    /// ```rust,fires
    /// async fn count(total: &tokio::sync::Mutex<u32>) -> u32 {
    ///     *total.blocking_lock()
    ///          //^^^ `blocking_lock` panics on a thread that runs async code
    /// }
    /// ```
    ///
    /// ## Silent
    /// ```rust,silent
    /// async fn count(total: &tokio::sync::Mutex<u32>) -> u32 {
    ///     tokio::task::block_in_place(|| *total.blocking_lock())
    /// }
    /// ```
    ///
    /// ## Limits
    /// File operations and long computations are not reported. Trait calls with several
    /// implementations are not followed.
    pub(crate) static LINT = {
        id: "blocking-in-async",
        level: Level::Allow,
        summary: "async code blocks its thread",
        subject: Subject::Calls,
    }
}

/// The libraries whose channels, handles, condvars and barriers block a thread.
const BLOCKING_LIBRARIES: [&str; 5] = ["std", "crossbeam", "flume", "parking_lot", "spin"];

/// The harm of a blocking call that is repeated.
const HOGS: &str = "in a loop keeps a thread of the runtime from its other tasks";

/// The way in which a call blocks.
#[derive(Clone, Copy)]
enum Block {
    Panic,
    Executor,
    Sleep,
    Accept,
}

/// A path from async code to a blocking call.
struct Route<'w> {
    /// The async body.
    start: &'w Body,
    chain: Vec<ChainStep>,
    /// `true` if one of the calls is in a loop.
    is_repeated: bool,
}

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    let trees = context.workspace.trees();
    let calls = context.production_points().filter_map(|(body, point)| {
        let (name, block) = blocking_call(point)?;
        of_call(&trees, (body, point), name, block)
    });
    let waits = trees.operations().iter();
    let waits = waits.filter_map(|operation| of_wait(&trees, operation));

    let mut seen = BTreeSet::new();
    findings.extend(
        calls
            .chain(waits)
            .filter(|finding| seen.insert(finding.primary.span)),
    );
}

/// Returns the name of the library function at a point and the way in which it blocks.
fn blocking_call(point: &Point) -> Option<(&'static str, Block)> {
    let (name, path) = match &point.kind {
        PointKind::Acquire(lock) => (lock.operation, lock.lock_type),
        _ => library_call(point).and_then(|call| Some((call.name, call.path?)))?,
    };
    let (name, path) = (name.as_str(), path.as_str());
    let library = path.split_once("::")?.0;
    let block = match (library, name) {
        ("tokio", "block_on") => Block::Panic,
        ("tokio", _) if name.starts_with("blocking_") => Block::Panic,
        ("reqwest", "get" | "new") if path.contains("::blocking::") => Block::Executor,
        (
            "futures" | "futures_lite" | "pollster" | "smol" | "async_io" | "async_std",
            "block_on",
        ) => Block::Executor,
        ("std", "sleep") => Block::Sleep,
        ("std", "accept" | "incoming") if path.contains("Listener") => Block::Accept,
        _ => return None,
    };
    Some((name, block))
}

fn of_call(
    trees: &Trees<'_>,
    (body, point): (&Body, &Point),
    name: &str,
    block: Block,
) -> Option<Finding> {
    let workspace = trees.workspace();
    let route = route_to(workspace, body, point.span)?;
    // A function that asks for the current runtime blocks only where there is none.
    let uses_handle = library_call(point)
        .and_then(|call| call.path)
        .is_some_and(|path| path.contains("Handle"));
    if calls(body, "try_current").next().is_some() && !uses_handle {
        return None;
    }

    let (harm, level) = match block {
        Block::Panic => ("panics on a thread that runs async code", Level::Warn),
        _ if has_own_thread(trees, route.start) => return None,
        Block::Executor => (
            "blocks a thread of the runtime, which the work that it waits for may need",
            Level::Warn,
        ),
        Block::Accept => (
            "blocks a thread of the runtime until a peer connects",
            Level::Warn,
        ),
        Block::Sleep => harm_of_sleep(trees.at(body.id, point)?, &route)?,
    };
    Some(report(&route, body, point.span, name, harm).capped(
        level,
        "the harm depends on the runtime and on the length of the wait",
    ))
}

fn harm_of_sleep(sleep: Node<'_>, route: &Route<'_>) -> Option<(&'static str, Level)> {
    let block = sleep
        .enclosing()
        .find(|outer| outer.kind() == NodeKind::Block)?;
    if block.descendants().any(|node| node.name() == "exit") {
        return None;
    }

    let own_loop = sleep.enclosing().find(|outer| outer.is_loop());
    let mut repeated = own_loop.into_iter().flat_map(Node::descendants);
    let polls = repeated.any(|node| node.primitive().is_some() || node.acquisition().is_some());
    let level = if route.chain.len() <= 1 || polls {
        Level::Warn
    } else {
        Level::Note
    };
    if own_loop.is_some() || route.is_repeated {
        return Some((HOGS, level));
    }
    let single = ("stops the other tasks of this thread", Level::Note);
    route.chain.is_empty().then_some(single)
}

fn of_wait(trees: &Trees<'_>, wait: &Operation) -> Option<Finding> {
    let wakers = wakers(wait)?;
    let workspace = trees.workspace();
    let node = trees.node(wait.node);
    let route = route_to(workspace, node.body(), node.span())?;
    if has_own_thread(trees, route.start) || !can_wait(trees, wait, &route) {
        return None;
    }

    let name = wait.name.as_str();
    let found = |harm| report(&route, node.body(), node.span(), name, harm);
    let task = match wait.primitive {
        Primitive::Task => task_awaited_by_thread(trees, wait),
        _ => waking_task(trees, wait, wakers),
    };
    if let Some(task) = task {
        let finding = found("blocks a thread of the runtime while it waits for another task");
        let message = "this task ends the wait, but may be queued on the blocked thread";
        return Some(finding.because(place_of(task), message));
    }

    let is_endless = wait.primitive == Primitive::Receiver && is_repeated(trees, wait);
    is_endless.then(|| found(HOGS))
}

/// Returns the names of the operations that end a wait, or `None` if the operation does not block.
fn wakers(wait: &Operation) -> Option<&'static [&'static str]> {
    let names: &[&str] = match (wait.primitive, wait.name.as_str()) {
        (Primitive::Receiver, "recv" | "recv_blocking" | "for" | "iter" | "into_iter") => {
            &["send", "try_send", "send_async"]
        }
        (Primitive::Sender, "send" | "send_blocking") => {
            &["recv", "try_recv", "try_iter", "recv_async"]
        }
        (Primitive::Condvar, "wait" | "wait_while") => &["notify_one", "notify_all"],
        (Primitive::Barrier, "wait") => &["wait"],
        (Primitive::Task, "join") => &[],
        _ => return None,
    };
    let library = wait.ty.as_str().split("::").next()?;
    (BLOCKING_LIBRARIES.contains(&library) || wait.name.ends_with("_blocking")).then_some(names)
}

/// Returns `false` for a send that cannot find its channel full: the channel is unbounded, or
/// carries one reply.
fn can_wait(trees: &Trees<'_>, wait: &Operation, route: &Route<'_>) -> bool {
    if wait.primitive != Primitive::Sender {
        return true;
    }
    let is_bounded = |origin: &Origin| match origin {
        Origin::Made(made, _) => matches!(trees.node(*made).name(), "bounded" | "sync_channel"),
        _ => wait.ty.ends_with("SyncSender"),
    };
    let is_kept = derivation(trees.node(wait.subject)).any(|node| node.name() == "self");
    wait.origins.iter().any(is_bounded)
        && (is_repeated(trees, wait) || is_kept && route.is_repeated)
}

/// Returns `true` if an operation is repeated on one channel.
fn is_repeated(trees: &Trees<'_>, wait: &Operation) -> bool {
    let subject = trees.node(wait.subject);
    let variable = derivation(subject)
        .find_map(Node::binding)
        .unwrap_or(subject);
    let mut around = subject.enclosing();
    around.any(|outer| outer.is_loop() && !outer.contains(variable))
}

/// Returns an operation in async code that ends the wait.
fn waking_task<'t>(trees: &'t Trees<'_>, wait: &Operation, wakers: &[&str]) -> Option<Node<'t>> {
    let waiter = trees.node(wait.node);
    let related = trees.related(wait).into_iter();
    related
        .filter(|other| wakers.contains(&other.name.as_str()))
        .map(|other| trees.node(other.node))
        .filter(|other| other.body().id != wait.body || *other == waiter)
        .find(|other| {
            let route = route_to(trees.workspace(), other.body(), other.span());
            route.is_some_and(|route| !trees.workspace().is_on_own_thread(route.start.id))
        })
}

/// Returns an operation in async code that a joined thread waits for.
fn task_awaited_by_thread<'t>(trees: &'t Trees<'_>, join: &Operation) -> Option<Node<'t>> {
    let threads = creations(trees, &join.origins).filter_map(Node::spawned);
    let own = threads.flat_map(Node::descendants).flat_map(|node| {
        let callees = node.targets().into_iter();
        let called = callees.flat_map(|callee| trees.operations_in(callee));
        trees.operations_at(node).iter().chain(called)
    });
    let is_ended_by_joiner = |wait: &&Operation| {
        let related = trees.related(wait);
        related.iter().any(|other| other.body == join.body)
    };
    let mut waits = own.filter(|wait| !is_ended_by_joiner(wait));
    waits.find_map(|wait| match wait.name.as_str() {
        "blocking_send" => waking_task(trees, wait, &["recv"]),
        "recv" | "blocking_recv" | "for" => waking_task(trees, wait, &["send", "try_send"]),
        _ => None,
    })
}

/// Returns the shortest path from async code to the code at `span` in `body`.
fn route_to<'w>(workspace: &'w Workspace, body: &'w Body, span: Span) -> Option<Route<'w>> {
    let budget = CallBudget::new(workspace, "async callers", body.span);
    let mut seen: BTreeSet<BodyId> = BTreeSet::new();
    let first = Route {
        start: body,
        chain: Vec::new(),
        is_repeated: false,
    };
    let mut open = VecDeque::from([(first, span)]);
    while let Some((route, span)) = open.pop_front() {
        let callee = route.start;
        let mut in_place = calls(callee, "block_in_place");
        if workspace.is_non_production(callee) || in_place.any(|call| encloses(call.span, span)) {
            continue;
        }
        if matches!(callee.kind, BodyKind::AsyncFunction | BodyKind::AsyncBlock) {
            return Some(route);
        }
        if !seen.insert(callee.id) || !budget.spend() {
            continue;
        }

        open.extend(workspace.calls_of(callee.id).map(|(caller, point)| {
            let step = (callee.id.part == 0).then_some(ChainStep {
                span: point.span,
                item: caller.item,
                callee: callee.item,
            });
            let longer = Route {
                start: caller,
                chain: step.into_iter().chain(route.chain.clone()).collect(),
                is_repeated: route.is_repeated || point.in_loop,
            };
            (longer, point.span)
        }));
    }
    None
}

/// Returns `true` if an async body shares its thread with no task: only `main`, a `block_on` or a
/// dedicated thread runs it, and the runtime has worker threads.
fn has_own_thread(trees: &Trees<'_>, body: &Body) -> bool {
    runs_alone(
        trees,
        body,
        &CallBudget::new(trees.workspace(), "async callers", body.span),
    )
}

fn runs_alone(trees: &Trees<'_>, body: &Body, budget: &CallBudget<'_>) -> bool {
    let workspace = trees.workspace();
    let is_root = trees.of(body.id).is_some_and(|code| match code.parent() {
        Some(call) => call.name() == "block_on",
        None => body.item.ends_with("::main"),
    });
    if is_root || workspace.is_on_own_thread(body.id) {
        let options = attribute_args(workspace, body.id, "main");
        return !options.contains(&r#"flavor="current_thread""#.into())
            && !trees
                .of(body.id)
                .is_some_and(|code| is_set_nearby(trees, code, &["new_current_thread"]));
    }

    let is_alone = |(caller, point): (&Body, &Point)| {
        matches!(&point.kind, PointKind::Call(Call { branch: None, .. }))
            && budget
                .enter(caller.id)
                .is_some_and(|budget| runs_alone(trees, caller, &budget))
    };
    // A body that is spawned has the made-up wrapper of the spawn among its callers.
    let mut callers = workspace.calls_of(body.id).peekable();
    callers.peek().is_some() && callers.all(is_alone)
}

fn calls<'w>(body: &'w Body, name: &'w str) -> impl Iterator<Item = &'w Point> {
    let points = body.points.iter();
    points.filter(move |point| library_call(point).is_some_and(|call| call.name == name))
}

fn encloses(outer: Span, inner: Span) -> bool {
    (outer.range.start..outer.range.end).contains(&inner.range.start)
}

fn report(route: &Route<'_>, body: &Body, span: Span, name: &str, harm: &str) -> Finding {
    let blocking = place(span, &body.item);
    let first = route.chain.first();
    let primary = first.map_or(blocking.clone(), |call| place(call.span, &call.item));
    Finding::new(
        &LINT,
        Certainty::Derived,
        primary,
        format!("`{name}` {harm}"),
    )
    .with_subject(name)
    .through(&route.chain)
    .because(blocking, format!("`{name}` blocks here"))
    .with_help("await an async counterpart, or move the call into `spawn_blocking`")
}
