//! `restart-before-join`: a task is replaced, or its data is reset, while it may still run.

mod hand_off;

use interlock_source::internal::{
    NodeFacts, Object, creations, derivation, inputs, is_store, original, stores,
};
use interlock_source::{BodyId, Node, NodeKind, Operation, PointKind, Primitive, Trees};

use self::hand_off::hand_off;
use crate::findings::finding::{Finding, place_of};
use crate::queries::branches::{controls, neighbours};
use crate::queries::calls::{call_chains, calls_of, gaps, operations_of, owner_and_name, run_by};
use crate::queries::looping_tasks::{LoopingTask, looping_tasks};
use crate::queries::polled::reach;
use crate::queries::stop_signals::{is_read, is_request};
use crate::queries::words::{REPEAT_WORDS, has_word, is_stop_name, users_name};
use crate::{Certainty, Level, LintContext, Subject, declare_lint};

declare_lint! {
    /// ## What it finds
    /// A task is aborted or asked to stop, and is started again without a join. At its end, or in the
    /// `Drop` of a value that it owns, it changes shared state that its successor uses at its start.
    ///
    /// If you set a level for the lint, it also reports a looping task that is replaced while it holds
    /// a port or file, writes anything after its loop, or has its data cleared, and a stored handle or
    /// token that is overwritten.
    ///
    /// ## Why it matters
    /// A stop only asks. The new task may find the old one's mark and quit, or have its own mark
    /// removed by the old one's clean-up.
    ///
    /// ## Fires
    /// ```rust,fires
    /// use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
    /// use tokio::{sync::oneshot, task::JoinHandle};
    /// static IS_WATCHED: AtomicBool = AtomicBool::new(false);
    /// fn watch(quit: oneshot::Receiver<()>) -> JoinHandle<()> {
    ///     tokio::spawn(async {
    ///   //^^^ this task is started while its predecessor may still run
    ///         if IS_WATCHED.swap(true, SeqCst) { return; }
    ///         let _ = quit.await;
    ///         IS_WATCHED.store(false, SeqCst);
    ///     })
    /// }
    /// pub async fn run(next: oneshot::Receiver<()>) {
    ///     let (quit, told) = oneshot::channel();
    ///     let old = watch(told);
    ///     let _ = quit.send(());
    ///     let _ = tokio::join!(watch(next), old);
    /// }
    /// ```
    ///
    /// ## Silent
    /// ```rust,silent
    /// use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
    /// use tokio::{sync::oneshot, task::JoinHandle};
    /// static IS_WATCHED: AtomicBool = AtomicBool::new(false);
    /// fn watch(quit: oneshot::Receiver<()>) -> JoinHandle<()> {
    ///     tokio::spawn(async {
    ///         if IS_WATCHED.swap(true, SeqCst) { return; }
    ///         let _ = quit.await;
    ///         IS_WATCHED.store(false, SeqCst);
    ///     })
    /// }
    /// pub async fn run(next: oneshot::Receiver<()>) {
    ///     let (quit, told) = oneshot::channel();
    ///     let old = watch(told);
    ///     let _ = quit.send(());
    ///     let _ = old.await;
    ///     let _ = watch(next).await;
    /// }
    /// ```
    ///
    /// ## Limits
    /// Any wait for a task or channel counts as the join. Dropping a sender is not seen as a signal.
    /// An overwrite is reported only if the
    /// workspace repeats it, or in a function named like `reload`.
    pub(crate) static LINT = {
        id: "restart-before-join",
        level: Level::Warn,
        summary: "a task is replaced before it has ended",
        subject: Subject::Tasks,
    }
}

const EARLY: &str = "this task is started while its predecessor may still run";
const NOT_JOINED: &str = "the task is told to stop here, and is not joined";
const JOIN: &str = "await or join the task's handle after stopping it";

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    let trees = context.workspace.trees();
    let mut reported = Vec::new();
    for (body, point) in context.production_points() {
        if let PointKind::Spawn(facts) = &point.kind
            && let Some((spawn, work)) = trees.at(body.id, point).zip(facts.body)
            && let Some(finding) = overtaken(&trees, spawn, work)
        {
            findings.push(finding.new_in_0_4());
            reported.push(spawn);
        }
    }

    if !context.config.levels.contains_key(LINT.id) {
        return;
    }
    let tasks = looping_tasks(context, &trees).into_iter();
    for task in tasks.filter(|task| !reported.contains(&task.spawn)) {
        let early = task.stops().find_map(|stop| unjoined(&trees, &task, stop));
        findings.extend(early.or_else(|| overwritten(&trees, &task)));
    }
}

/// Reports a restart without a join, if the old task's clean-up changes state that the new one needs.
fn overtaken<'t>(trees: &'t Trees<'_>, spawn: Node<'t>, work: BodyId) -> Option<Finding> {
    let bodies = run_by(trees.workspace(), work);
    let reads = operations_of(trees, &bodies)
        .into_iter()
        .filter(|it| is_read(it));
    let mut stops = Vec::from_iter(reads.flat_map(|read| trees.related(read)));
    stops.sort_by_key(|stop| stop.node);
    stops.dedup_by_key(|stop| stop.node);
    stops.retain(|stop| !bodies.contains(&stop.body) && is_signal(trees, stop));
    let on_handle = trees.operations_on(&trees.origins(spawn)).into_iter();
    stops.extend(on_handle.filter(|it| it.name.starts_with("abort")));

    let given = spawn.spawned().filter(|code| code.kind() != NodeKind::Path);
    let code = given.or_else(|| trees.of(work))?;
    stops.into_iter().find_map(|stop| {
        let stopped = trees.node(stop.node);
        let mut gaps = gaps(trees, stopped, spawn).into_iter();
        let gap = gaps.find(|gap| !gap.has_wait(trees))?;
        let found = hand_off(trees, (spawn, code), stop, &gap)?;
        let finding = Finding::new(&LINT, Certainty::Derived, place_of(spawn), EARLY)
            .because(place_of(stopped), NOT_JOINED)
            .because(
                place_of(found.clean_up),
                "the predecessor may not have made this change yet",
            )
            .because(
                place_of(found.start_up),
                "the new task's start depends on the same state here",
            );
        Some(match found.is_stop_guessed {
            true => finding.of_signal(trees, stop).with_help(JOIN),
            false => finding.with_help(JOIN),
        })
    })
}

/// Returns `true` for a request to stop, and for any signal that carries no data.
fn is_signal(trees: &Trees<'_>, operation: &Operation) -> bool {
    let is_empty = |it: Node<'_>| {
        it.kind() == NodeKind::Tuple && it.child(0).is_none() || it.boolean().is_some()
    };
    is_request(trees, operation)
        || matches!(operation.name.as_str(), "notify_one" | "notify_waiters")
        || operation.primitive == Primitive::Sender
            && trees.node(operation.node).args().any(is_empty)
}

/// Reports a restart that follows `stop` without a join, if the old task can still do harm.
fn unjoined<'t>(trees: &'t Trees<'_>, task: &LoopingTask<'t>, stop: &Operation) -> Option<Finding> {
    let stopped = trees.node(stop.node);
    let gap = gaps(trees, stopped, task.spawn)
        .into_iter()
        .find(|gap| !gap.has_wait(trees))?;
    let writes = reach(trees, task.main_loop.scope(), is_shared_write);

    let clears = gap
        .code
        .iter()
        .filter(|node| node.call().is_some())
        .flat_map(|call| reach(trees, *call, |node| node.name() == "clear"));
    let reset = clears.into_iter().find_map(|clear| {
        let data = clear.object()?;
        let write = writes.iter().find(|write| {
            write
                .object()
                .is_some_and(|written| written.may_alias(trees, &data))
        })?;
        Some((clear.node, write.node))
    });
    let given = task.spawn.descendants().filter_map(Node::definition);
    let resource = given
        .chain([task.main_loop.scope()])
        .flat_map(Node::own_descendants)
        .find(|node| {
            node.kind() == NodeKind::Call
                && matches!(node.name(), "bind" | "create" | "open")
                && !task.main_loop.contains(*node)
        });

    let (at, message, other, harm) = match (reset, resource) {
        (Some((clear, write)), _) => (
            clear,
            "this resets data that the stopped task may still write",
            write,
            "the task writes the data here",
        ),
        (_, Some(resource)) => (
            task.spawn,
            EARLY,
            resource,
            "the predecessor keeps this open until it ends",
        ),
        // An aborted task never reaches its clean-up.
        _ if stop.name.starts_with("abort") => return None,
        _ => {
            let late = writes
                .iter()
                .find(|write| task.main_loop.precedes(write.outermost()))?;
            (
                task.spawn,
                EARLY,
                late.node,
                "the predecessor may still write here",
            )
        }
    };
    let finding = Finding::new(&LINT, Certainty::Derived, place_of(at), message)
        .because(place_of(stopped), NOT_JOINED)
        .because(place_of(other), harm)
        .by_name(
            resource.filter(|call| *call == other).and_then(users_name),
            "opens a port or file",
        )
        .of_signal(trees, stop);
    Some(finding.with_help(JOIN))
}

fn is_shared_write(node: Node<'_>) -> bool {
    let target = match (node.kind(), node.name()) {
        (NodeKind::Assign | NodeKind::Update, _) => node.child(1),
        (_, name) => node
            .receiver()
            .filter(|_| is_store(name) || matches!(name, "clear" | "remove" | "take")),
    };
    target.into_iter().flat_map(derivation).any(|source| {
        source.acquisition().is_some() || source.primitive() == Some(Primitive::Atomic)
    })
}

/// Reports the only handle or signal of a task, if it is stored over that of its predecessor.
fn overwritten<'t>(trees: &'t Trees<'_>, task: &LoopingTask<'t>) -> Option<Finding> {
    let signals = task
        .requests
        .iter()
        .flat_map(|request| creations(trees, &request.origins));
    let signals = signals.filter(|signal| task.needs_request() && signal.precedes(task.spawn));
    let handles = calls_of(trees, task.spawn.body().id)
        .into_iter()
        .chain([task.spawn]);
    let mut targets = handles
        .filter(|handle| handle.content() == Some(Primitive::Task))
        .chain(signals)
        .flat_map(|value| stores(trees, value));
    targets.find_map(|target| {
        let store = target.parent()?;
        let drops_old = store.kind() == NodeKind::Assign
            || matches!(store.name(), "insert" | "replace")
                && store.parent()?.kind() == NodeKind::Statement;
        let parts = inputs(store);
        // The rest of an entry may end a task that reads a channel.
        let is_entry = parts
            .iter()
            .any(|part| matches!(part.kind(), NodeKind::Struct | NodeKind::Tuple));
        let is_lost =
            task.is_endless || task.needs_request() || !is_entry && task.aborts().next().is_some();
        if !drops_old || !is_lost || parts.into_iter().any(|part| ends_task_on_drop(trees, part)) {
            return None;
        }

        let mut chains = call_chains(trees, store)
            .into_iter()
            .filter(|chain| !chain.iter().any(|link| knows_predecessor(*link, target)));
        let (again, name) = chains.find_map(|chain| {
            let (last, calls) = (
                *chain.last()?,
                Vec::from_iter(chain[1..].iter().rev().copied()),
            );
            // A slot that a function in between creates or selects may differ in each call.
            let root = Object::of(target, &calls)?.variable;
            if root.is_some_and(|root| root.body().item != last.body().item) {
                return None;
            }
            if is_repeated(last, store) {
                return Some((last, None));
            }
            let name = owner_and_name(last.body()).1;
            (chain.len() <= 2 && has_word(name, REPEAT_WORDS)).then_some((last, Some(name)))
        })?;
        let message = "this overwrites the handle of a task that still runs";
        let finding = Finding::new(&LINT, Certainty::Derived, place_of(store), message)
            .because(
                place_of(task.main_loop),
                "the earlier task goes on looping here",
            )
            .because(place_of(again), "the task is started again here")
            .by_name(name, "runs more than once");
        Some(
            finding.with_help("stop and join the stored task first, or keep it and start no other"),
        )
    })
}

/// Returns `true` if the code before `start` looks at the slot `target`, or stops something.
fn knows_predecessor<'t>(start: Node<'t>, target: Node<'t>) -> bool {
    let slot = |node| Object::of(node, &[]).map(|object| object.name());
    let turn = start.enclosing().find(|outer| outer.is_loop());
    let mut near = neighbours(start).filter(|node| {
        !start.contains(*node)
            && (node.precedes(start) || turn.is_some_and(|turn| turn.contains(*node)))
    });
    near.any(|node| match node.kind() {
        NodeKind::If => node.child(0).is_some_and(|test| {
            controls(test, start)
                && inputs(test)
                    .iter()
                    .any(|part| part.binding().is_none() && is_stop_name(part.name()))
        }),
        NodeKind::MethodCall if is_stop_name(node.name()) => true,
        _ => {
            (node.kind() == NodeKind::Field
                || node.binding().is_some() && node.binding() == target.binding())
                && slot(node) == slot(target)
                && derivation(target).all(|source| source != node)
        }
    })
}

fn ends_task_on_drop(trees: &Trees<'_>, value: Node<'_>) -> bool {
    match value.kind() {
        NodeKind::Struct => !trees
            .workspace()
            .find_functions(&format!("{}::drop", value.name()))
            .is_empty(),
        NodeKind::Call if value.name() != "Some" => value
            .args()
            .any(|wrapped| wrapped.primitive() == Some(Primitive::Task)),
        _ => value.name() == "drop_guard",
    }
}

/// Returns `true` if a method is called again on one object, and for a map with the same key.
fn is_repeated(call: Node<'_>, store: Node<'_>) -> bool {
    let operands = || {
        call.children()
            .take(if store.name() == "insert" { 2 } else { 1 })
            .map(original)
    };
    let is_fixed = |turn: Node<'_>| {
        operands().all(|value| {
            let variable = Object::of(value, &[]).and_then(|object| object.variable);
            value.kind() == NodeKind::Literal
                || variable.is_some_and(|variable| {
                    !turn.contains(variable)
                        && variable
                            .uses()
                            .filter_map(Node::parent)
                            .all(|user| user.kind() != NodeKind::Update)
                })
        })
    };
    call.receiver().is_some()
        && (call
            .enclosing()
            .any(|outer| outer.is_loop() && is_fixed(outer))
            || neighbours(call).any(|other| {
                other.name() == call.name()
                    && other.precedes(call)
                    && operands()
                        .zip(other.children())
                        .all(|(new, old)| new.is_same_expression(original(old)))
            }))
}
