//! `restart-before-join`: a task is replaced, or its data is reset, while it may still run.

use interlock_source::internal::{
    NodeFacts, Object, creations, derivation, inputs, is_store, original, stores,
};
use interlock_source::{Node, NodeKind, Operation, Primitive, Trees};

use crate::findings::finding::{Finding, place_of};
use crate::queries::branches::{controls, neighbours};
use crate::queries::calls::{call_chains, calls_of, gaps, owner_and_name};
use crate::queries::looping_tasks::{LoopingTask, looping_tasks};
use crate::queries::polled::reach;
use crate::queries::words::{REPEAT_WORDS, has_word, is_stop_name, users_name};
use crate::{Certainty, Level, LintContext, Subject, declare_lint};

declare_lint! {
    /// ## What it finds
    /// A looping task is aborted or asked to stop, and is started again without a join. It holds a
    /// port or file, cleans up after its loop, or has its data cleared. Also a stored handle or
    /// token that is overwritten.
    ///
    /// ## Why it matters
    /// A stop only asks. The old task still writes, holds its port, or cleans up after its
    /// successor has begun.
    ///
    /// ## Fires
    /// ```rust,fires
    /// fn start() -> tokio::task::JoinHandle<()> {
    ///     tokio::spawn(async {
    ///   //^^^ this task is started while its predecessor may still run
    ///         let _port = std::net::TcpListener::bind("[::]:80");
    ///         loop { tokio::task::yield_now().await }
    ///     })
    /// }
    /// async fn run() {
    ///     let task = start();
    ///     task.abort();
    ///     start().abort();
    /// }
    /// ```
    ///
    /// ## Silent
    /// ```rust,silent
    /// fn start() -> tokio::task::JoinHandle<()> {
    ///     tokio::spawn(async {
    ///         let _port = std::net::TcpListener::bind("[::]:80");
    ///         loop { tokio::task::yield_now().await }
    ///     })
    /// }
    /// async fn run() {
    ///     let task = start();
    ///     task.abort();
    ///     let _ = task.await;
    ///     start().abort();
    /// }
    /// ```
    ///
    /// ## Limits
    /// Any wait for a task or channel counts as the join. An overwrite is reported only if the
    /// workspace repeats it, or in a function named like `reload`.
    pub(crate) static LINT = {
        id: "restart-before-join",
        level: Level::Allow,
        summary: "a task is replaced before it has ended",
        subject: Subject::Tasks,
    }
}

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    let trees = context.workspace.trees();
    for task in looping_tasks(context, &trees) {
        let early = task.stops().find_map(|stop| unjoined(&trees, &task, stop));
        findings.extend(early.or_else(|| overwritten(&trees, &task)));
    }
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

    let early = "this task is started while its predecessor may still run";
    let (at, message, other, harm) = match (reset, resource) {
        (Some((clear, write)), _) => (
            clear,
            "this resets data that the stopped task may still write",
            write,
            "the task writes the data here",
        ),
        (_, Some(resource)) => (
            task.spawn,
            early,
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
                early,
                late.node,
                "the predecessor may still write here",
            )
        }
    };
    let finding = Finding::new(&LINT, Certainty::Derived, place_of(at), message)
        .because(
            place_of(stopped),
            "the task is told to stop here, and is not joined",
        )
        .because(place_of(other), harm)
        .by_name(
            resource.filter(|call| *call == other).and_then(users_name),
            "opens a port or file",
        )
        .of_signal(trees, stop);
    Some(finding.with_help("await or join the task's handle after stopping it"))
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
