//! `restart-before-join`: a task is replaced, or its data is reset, while it may still run.

use interlock_source::internal::NodeFacts;
use interlock_source::{LockClass, Mode, Node, NodeKind, Operation, Origin, Primitive, Trees};

use crate::findings::finding::place_of;
use crate::queries::looping_tasks::{
    LoopingTask, call_chains, calls_of, inlined, looping_tasks, owner_and_name, unjoined_after,
};
use crate::queries::words::{has_word, is_stop_name, mentions_stop};
use crate::{Certainty, Finding, Level, LintContext, Subject, declare_lint};

/// Words in the names of functions that run more than once for one object.
const REPEATED: [&str; 6] = [
    "changed",
    "reconfigure",
    "reconnect",
    "reload",
    "restart",
    "update",
];

declare_lint! {
    /// ## What it finds
    /// A looping task that is aborted or asked to stop and, without a join, has its data cleared or
    /// gets a successor that competes with it. Also a stored handle or token that is overwritten.
    ///
    /// ## Why it matters
    /// A stop only asks. The old task still writes, holds its port, or cleans up after its
    /// successor has begun.
    ///
    /// ## Fires
    /// ```rust,fires
    /// async fn run() {
    ///     let task = tokio::spawn(async {
    ///         let _port = std::net::TcpListener::bind("[::]:80");
    ///         loop { tokio::task::yield_now().await }
    ///     });
    ///     task.abort();
    ///     let _port = std::net::TcpListener::bind("[::]:80");
    ///               //^^^ this is opened again while the stopped task may still hold it
    /// }
    /// ```
    ///
    /// ## Silent
    /// ```rust,silent
    /// async fn run() {
    ///     let task = tokio::spawn(async {
    ///         let _port = std::net::TcpListener::bind("[::]:80");
    ///         loop { tokio::task::yield_now().await }
    ///     });
    ///     task.abort();
    ///     let _ = task.await;
    ///     let _port = std::net::TcpListener::bind("[::]:80");
    /// }
    /// ```
    ///
    /// ## Limits
    /// Any wait for a task or channel counts as the join. An overwrite is reported only if the
    /// workspace repeats it.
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
        let early = task
            .stops()
            .find_map(|stop| Some(unjoined(&trees, &task, stop)?.of_signal(&trees, stop)));
        findings.extend(early.or_else(|| overwritten(&trees, &task)));
    }
}

/// Reports the first use of the task's data or resource that follows `stop` without a join.
fn unjoined(trees: &Trees<'_>, task: &LoopingTask<'_>, stop: &Operation) -> Option<Finding> {
    let stopped = trees.node(stop.node);
    let code = task
        .bodies
        .iter()
        .take(8)
        .filter_map(|body| trees.of(*body));
    let code: Vec<Node<'_>> = code.flat_map(Node::own_descendants).collect();
    let resource = resource_of(trees, task);
    if resource.is_none() && !code.iter().any(|own| is_write(trees, *own)) {
        return None;
    }
    let is_abort = stop.name.starts_with("abort") && !task.spawn.name().contains("blocking");

    let conflict = |node: Node<'_>, rest: &[Node<'_>]| {
        if let Some(class) = reset_lock(node).filter(|_| rest.contains(&task.spawn)) {
            let writer = code.iter().find(|own| written_lock(**own) == Some(class))?;
            let message = "this resets data that the stopped task may still write";
            return Some((message, *writer, "the task writes the data here"));
        }
        if let Some(held) = resource.filter(|held| is_exclusive(node) && held.path() == node.path())
        {
            let message = "this is opened again while the stopped task may still hold it";
            return Some((message, held, "the task keeps this open until it ends"));
        }
        if node != task.spawn {
            return None;
        }

        let message = "this task is started while its predecessor may still run";
        let held = resource.map(|held| {
            (
                message,
                held,
                "the predecessor keeps this open until it ends",
            )
        });
        let mut writes = code
            .iter()
            .filter(|own| !is_abort && is_write(trees, **own));
        let cleanup = writes.clone().find(|own| task.main_loop.precedes(**own));
        let late = cleanup.or_else(|| {
            writes.find(|own| task.main_loop.contains(**own) && written_lock(**own).is_some())
        });
        held.or(late.map(|own| (message, *own, "the predecessor may still write here")))
    };

    let sequences = unjoined_after(trees, stopped);
    let mut later = sequences
        .iter()
        .flat_map(|nodes| (0..nodes.len()).map(|at| (nodes[at], &nodes[at..])));
    let (node, (message, opponent, harm)) =
        later.find_map(|(node, rest)| Some((node, conflict(node, rest)?)))?;
    let finding = Finding::new(&LINT, Certainty::Derived, place_of(node), message)
        .because(
            place_of(stopped),
            "the task is told to stop here, and is not joined",
        )
        .because(place_of(opponent), harm);
    Some(finding.with_help("await or join the task's handle after stopping it"))
}

/// Returns `true` for a call that takes something that only one task can have.
fn is_exclusive(node: Node<'_>) -> bool {
    match node.name() {
        "bind" | "open" | "create" => node.kind() == NodeKind::Call,
        name => name.ends_with("lock_exclusive"),
    }
}

/// Returns the call that opens a resource for the task, before its loop or in its spawner.
fn resource_of<'t>(trees: &'t Trees<'_>, task: &LoopingTask<'t>) -> Option<Node<'t>> {
    let given = task.spawn.descendants().filter_map(Node::definition);
    let values = trees.of(task.main_loop.body().id).into_iter().chain(given);
    let mut nodes = values.flat_map(Node::own_descendants);
    nodes.find(|node| is_exclusive(*node) && !task.main_loop.contains(*node))
}

fn is_write(trees: &Trees<'_>, node: Node<'_>) -> bool {
    written_lock(node).is_some()
        || trees
            .operations_at(node)
            .iter()
            .any(|own| own.name == "store")
}

/// Returns the name of the lock that the node acquires exclusively.
fn locked(node: Node<'_>) -> Option<&'static str> {
    let acquisition = node
        .acquisition()
        .filter(|own| own.mode == Mode::Exclusive)?;
    match &acquisition.lock.class {
        LockClass::Field { field: name, .. }
        | LockClass::Static(name)
        | LockClass::Local { name, .. }
        | LockClass::Param { name, .. } => Some(name.as_str()),
        _ => None,
    }
}

/// Returns the lock whose guard an expression goes through.
fn lock_behind(place: Node<'_>) -> Option<&'static str> {
    let bases = std::iter::successors(Some(place), |node| node.definition().or(node.child(0)));
    bases.take(8).find_map(locked)
}

/// Returns the lock whose data the node changes.
fn written_lock(node: Node<'_>) -> Option<&'static str> {
    let verbs = [
        "push", "insert", "remove", "extend", "entry", "clear", "take", "write",
    ];
    match node.kind() {
        NodeKind::Assign | NodeKind::Update => {
            // An assignment to the bare variable replaces the guard, not the data.
            let is_guard = |own: &Node<'_>| {
                own.binding().is_some() && own.extent().range.start == node.extent().range.start
            };
            lock_behind(node.child(1).filter(|own| !is_guard(own))?)
        }
        _ if has_word(node.name(), &verbs) => lock_behind(node.receiver()?),
        _ => None,
    }
}

/// Returns the lock whose data the node clears.
fn reset_lock(node: Node<'_>) -> Option<&'static str> {
    written_lock(node).filter(|_| node.name() == "clear")
}

/// Reports a task whose handle is stored over that of its predecessor, which nothing has stopped.
fn overwritten<'t>(trees: &'t Trees<'_>, task: &LoopingTask<'t>) -> Option<Finding> {
    let is_lost = task.is_endless || task.stops().next().is_some();
    let handles = [task.spawn]
        .into_iter()
        .chain(calls_of(trees, task.spawn.body().id));
    let is_handle = |node: &Node<'_>| is_lost && node.content() == Some(Primitive::Task);
    let origins = task.requests.iter().flat_map(|own| &own.origins);
    let signals = origins.filter_map(|origin| match origin {
        Origin::Made(made, _) => Some(trees.node(*made)),
        _ => None,
    });
    let signals = signals.filter(|made| task.needs_request() && made.precedes(task.spawn));
    let (store, target) = handles
        .filter(is_handle)
        .chain(signals)
        .find_map(|own| store_of(trees, task, own))?;

    let bases = std::iter::successors(Some(target), |node| node.child(0).or(node.definition()));
    let path: Vec<Node<'_>> = bases.take(8).collect();
    let slot = path
        .iter()
        .find(|node| node.kind() == NodeKind::Field)
        .unwrap_or(&target);

    // A variable that holds the new value may be named like the slot.
    let value = store.children().filter(|own| *own != target);
    let value = value.flat_map(Node::own_descendants);
    let stored: Vec<Node<'_>> = value.filter_map(Node::binding).collect();

    // Code that looks at the slot or stops something knows of the predecessor.
    let is_slot = |node: Node<'_>| {
        let is_named = [slot.name(), target.name()].contains(&node.name());
        is_named
            && matches!(node.kind(), NodeKind::Field | NodeKind::Variable)
            && !path.contains(&node)
            && node.binding().is_none_or(|own| !stored.contains(&own))
    };
    let is_guarded = |at: Node<'_>| {
        let turn = at
            .enclosing()
            .find(|up| up.is_loop() || matches!(up.kind(), NodeKind::Arm | NodeKind::SelectArm));
        let body = trees
            .of(at.body().id)
            .into_iter()
            .flat_map(Node::own_descendants);
        let is_near =
            |node: &Node<'_>| node.id() < at.id() || turn.is_some_and(|own| own.contains(*node));
        let mut near = body
            .filter(is_near)
            .flat_map(|node| inlined(trees, node, 1));
        near.any(|node| is_slot(node) || is_check(node, task))
    };

    let mut chains = call_chains(trees, store, 2).into_iter();
    let chain =
        chains.find(|chain| is_repeated(trees, chain) && !chain.iter().copied().any(is_guarded))?;
    let again = *chain.last()?;
    let message = "this overwrites the handle of a task that still runs";
    let finding = Finding::new(&LINT, Certainty::Derived, place_of(store), message)
        .because(
            place_of(task.main_loop),
            "the earlier task goes on looping here",
        )
        .because(place_of(again), "the task is started again here");
    Some(finding.with_help("stop and join the stored task first, or keep it and start no other"))
}

/// Returns `true` if the node stops something, or tests that nothing runs.
fn is_check(node: Node<'_>, task: &LoopingTask<'_>) -> bool {
    let is_call = node.kind() == NodeKind::MethodCall && is_stop_name(node.name());
    let is_test = node.kind() == NodeKind::If && node.child(0).is_some_and(mentions_stop);
    (is_call || is_test) && !task.spawn.contains(node)
}

/// Returns the statement that stores a handle and drops the slot's old value, and the slot.
fn store_of<'t>(
    trees: &'t Trees<'_>,
    task: &LoopingTask<'t>,
    handle: Node<'t>,
) -> Option<(Node<'t>, Node<'t>)> {
    let parent = handle.parent().filter(|own| !task.spawn.contains(*own))?;
    let outer = |node: Node<'t>| store_of(trees, task, node);

    // The rest of an entry may end the task when it is dropped.
    let is_passive = task.is_endless || task.needs_request();
    match (parent.kind(), parent.name()) {
        (NodeKind::Let, _) => parent.child(1)?.uses().find_map(outer),
        (NodeKind::Call, "Some") | (NodeKind::FieldValue, _) | (_, "clone" | "abort_handle") => {
            outer(parent)
        }
        (NodeKind::Call, "new") if parent.primitive()? == Primitive::Atomic => outer(parent),
        (NodeKind::Tuple | NodeKind::Struct, _) if is_passive && !has_drop(trees, parent) => {
            outer(parent)
        }
        (NodeKind::Assign, _) => Some((parent, parent.child(1).filter(|own| *own != handle)?)),
        (NodeKind::MethodCall, "insert" | "replace")
            if parent.parent()?.kind() == NodeKind::Statement =>
        {
            Some((parent, parent.receiver()?))
        }
        _ => None,
    }
}

/// Returns `true` if the value that a node builds runs code when it is dropped.
fn has_drop(trees: &Trees<'_>, entry: Node<'_>) -> bool {
    let is_drop = |(owner, name): (&str, &str)| {
        name == "drop" && owner.rsplit("::").next() == Some(entry.name())
    };
    let mut parts = entry.descendants();
    let mut names = trees.workspace().bodies().iter().map(owner_and_name);
    parts.any(|own| own.definition().unwrap_or(own).name() == "drop_guard") || names.any(is_drop)
}

/// Returns `true` for a literal, constant or variable, or a copy of one.
fn is_plain(key: Node<'_>) -> bool {
    match key.kind() {
        NodeKind::Literal | NodeKind::Path | NodeKind::Variable => true,
        _ => matches!(key.name(), "clone" | "into" | "to_owned" | "to_string"),
    }
}

/// Returns the argument that a call passes for the parameter from which `value` is taken.
fn argument<'t>(value: Node<'t>, call: Node<'t>) -> Option<Node<'t>> {
    let binding = value.descendants().find_map(Node::binding)?;
    let function = binding.ancestors().last()?;
    call.child(function.children().position(|own| own == binding)?)
}

/// Returns `true` if the last call of a chain runs the store at its start a second time, for the
/// same object and key.
fn is_repeated<'t>(trees: &'t Trees<'_>, chain: &[Node<'t>]) -> bool {
    let (store, last) = (chain[0], chain[chain.len() - 1]);
    let object = store.receiver().or(store.child(1));
    let key = store.child(1).filter(|_| store.name() == "insert");

    // A guard stands for its lock, and a value that is no parameter may differ in each call.
    let unguarded = |own: Node<'t>| own.definition().filter(|_| chain.len() > 1).unwrap_or(own);
    let passed = |end: Node<'t>| -> Option<Vec<Node<'t>>> {
        let calls = chain[..chain.len() - 1]
            .iter()
            .copied()
            .chain([end])
            .skip(1);
        let values = object.into_iter().chain(key).map(unguarded);
        values
            .map(|value| calls.clone().try_fold(value, argument))
            .collect()
    };

    let is_named = chain.len() <= 2 && has_word(owner_and_name(last.body()).1, &REPEATED);
    let Some(values) = passed(last) else {
        return is_named;
    };

    let repeats = |up: Node<'t>| {
        let mut variables = values
            .iter()
            .flat_map(|own| own.descendants())
            .filter_map(Node::binding);
        let is_varied = |own: Node<'t>| {
            up.contains(own)
                || own
                    .uses()
                    .filter_map(Node::parent)
                    .any(|user| user.kind() == NodeKind::Update)
        };
        up.is_loop() && !variables.any(is_varied) && values.iter().skip(1).all(|key| is_plain(*key))
    };
    let callee = chain.iter().rev().nth(1);
    let mut others = callee
        .into_iter()
        .flat_map(|own| calls_of(trees, own.body().id));
    is_named
        || last.enclosing().any(repeats)
        || others.any(|other| {
            other.precedes(last)
                && passed(other).is_some_and(|earlier| {
                    earlier
                        .iter()
                        .zip(&values)
                        .all(|(old, new)| old.is_same_expression(*new))
                })
        })
}
