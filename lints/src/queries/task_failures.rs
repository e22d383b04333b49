//! Finds the failures that end a service: a task that should last as long as its process.

use interlock_source::internal::{Behaviour, CallGraph, LibraryCall, NodeFacts, aborts_on_panic};
use interlock_source::{Dispatch, Node, NodeKind, Primitive, TaskOutput, Trees, UnnoticedProblem};

use crate::queries::io_calls::{IoTarget, known_io_target};
use crate::queries::looping_tasks::exits;
use crate::queries::recurrence::{Recurrence, is_accept};
use crate::queries::spawned_tasks::{SpawnedTask, ends_process, panics_on_close};

/// Returns the place and kind of a failure that ends a service unnoticed, or else the reason why
/// there is none.
pub(crate) fn unwatched_failure<'t>(
    trees: &'t Trees<'_>,
    task: &SpawnedTask<'t>,
) -> Result<(Node<'t>, &'static str), &'static str> {
    if !task.is_unread(trees) {
        return Err("its handle is kept or used, which counts as watching it");
    }
    let failure = match returned_error(trees, task) {
        Some(error) => (error, "an error"),
        None => {
            let none = "no way was found for it to fail, other than a closed channel or an error that it logs";
            let panic = service_panic(trees, task).ok_or(none)?;
            let workspace = trees.workspace();
            let mut hooks = CallGraph::of(workspace).external_calls("set_hook");
            if hooks.any(|hook| !workspace.is_non_production(hook.caller))
                || aborts_on_panic(workspace.root())
            {
                return Err("a panic hook or `panic = \"abort\"` may end the process with it");
            }
            (panic, "a panic")
        }
    };

    let is_service = match Recurrence::of(trees, task.spawn) {
        Recurrence::Once => true,
        Recurrence::Often(_) => false,
        Recurrence::OnDemand => {
            task.is_server() || task.is_endless() || task.handler.is_some() || is_upkeep(task)
        }
    };
    if !is_service {
        return Err("it can fail, but seems to serve only one peer or request");
    }
    let mut types = task.captures().filter_map(Node::content_type);
    if types.any(|ty| ty.ends_with("oneshot::Sender")) {
        return Err("it can fail, but the receiver of its `oneshot` learns of that");
    }
    Ok(failure)
}

/// Returns `true` for a loop that nothing leaves but an error, other than a closed channel.
pub(crate) fn only_fails(repeat: Node<'_>) -> bool {
    repeat.kind() == NodeKind::Loop
        && exits(repeat).all(is_failure)
        && !repeat.own_descendants().any(panics_on_close)
}

/// Returns the place where a task gets the error that it returns to its handle.
pub(crate) fn returned_error<'t>(trees: &'t Trees<'_>, task: &SpawnedTask<'t>) -> Option<Node<'t>> {
    if task.handler.is_some() {
        return None;
    }
    let is_wrapper = |node: &Node<'t>| {
        matches!(
            node.kind(),
            NodeKind::Async | NodeKind::Block | NodeKind::Await
        )
    };
    let tail = std::iter::successors(Some(task.code), |node| {
        node.last_child().filter(|_| is_wrapper(node))
    })
    .last();
    if tail.is_some_and(runs_server) {
        return tail;
    }

    let is_lost = || {
        let mut facts = task.facts.clone();
        facts.output = TaskOutput::Result;
        trees
            .workspace()
            .unnoticed_problem(task.spawn.body(), &facts)
            == Some(UnnoticedProblem::Error)
    };
    let Some((repeat, calls)) = task.to_loop.split_last() else {
        let problem = trees
            .workspace()
            .unnoticed_problem(task.spawn.body(), &task.facts);
        let result = exits(task.code).find(|exit| is_failure(*exit));
        let result = result.or(task.code.last_child()?.last_child());
        return result.filter(|_| problem == Some(UnnoticedProblem::Error));
    };

    let test = repeat.child(0).filter(|test| {
        test.child(1).is_some_and(|pattern| pattern.name() == "Ok")
            && test.kind() == NodeKind::Matches
    });
    if let Some(accept) = test.and_then(|test| test.descendants().find(|call| is_accept(*call))) {
        let mut later = repeat
            .scope()
            .own_descendants()
            .filter(|node| repeat.precedes(*node));
        let is_noticed =
            later.any(|node| ends_process(node) || !trees.operations_at(node).is_empty());
        return (calls.is_empty() && !is_noticed).then_some(accept);
    }

    // A line in the log does not make up for a port that nothing serves, or for upkeep.
    let failure = exits(*repeat).find(|exit| is_failure(*exit))?;
    let is_returned = calls.iter().all(|call| {
        consumer(*call).is_some_and(|user| matches!(user.kind(), NodeKind::Block | NodeKind::Try))
    });
    (is_returned && (task.is_server() || is_upkeep(task) || is_lost())).then_some(failure)
}

/// Returns `true` if a join looks at most at whether the task has panicked, and not at its result.
pub(crate) fn ignores_result(join: Node<'_>) -> bool {
    let is_pattern = |owner: Node<'_>, name| {
        owner.child(1).is_some_and(|pattern| {
            pattern.kind() == NodeKind::Wildcard || Some(pattern.name()) == name
        })
    };
    if join.kind() == NodeKind::SelectArm {
        return is_pattern(join, None);
    }
    let mut users = join
        .ancestors()
        .filter(|user| user.kind() != NodeKind::Await)
        .peekable();
    let unwrap =
        users.next_if(|user| user.kind() == NodeKind::Try || user.does(Behaviour::Unwraps));
    let Some(user) = users.next() else {
        return false;
    };
    let is_discarded = match user.kind() {
        NodeKind::Let | NodeKind::Matches => is_pattern(user, None),
        kind => kind == NodeKind::Statement,
    };
    let reads_outer_result = match user.kind() {
        _ if is_discarded => unwrap.is_some(),
        NodeKind::Let | NodeKind::Matches => unwrap.is_none() && is_pattern(user, Some("Err")),
        _ => user.does(Behaviour::TestsSome),
    };
    // The handles of these libraries yield the task's own result, with none around it for a panic.
    let handle = join
        .child(0)
        .and_then(Node::content_type)
        .unwrap_or_default();
    let is_bare = ["async_std::", "smol::"]
        .iter()
        .any(|library| handle.starts_with(library));
    if reads_outer_result {
        !is_bare
    } else {
        is_discarded
    }
}

/// Returns the place where a service panics on an error that a correct program can meet.
fn service_panic<'t>(trees: &'t Trees<'_>, task: &SpawnedTask<'t>) -> Option<Node<'t>> {
    let mut handler = task.handler.into_iter().flat_map(Node::descendants);
    let of_server = |unwrap: &Node<'t>| {
        fallible_call(*unwrap)
            .is_some_and(|call| task.to_loop.first() == Some(&call) || runs_server(call))
    };
    let of_turn = || {
        let repeat = task.main_loop().filter(|_| task.is_endless())?;
        let callees = repeat
            .own_descendants()
            .filter_map(|call| trees.of(call.point()?.certain_target()?));
        let mut code = [repeat]
            .into_iter()
            .chain(callees)
            .flat_map(Node::own_descendants);
        code.find(|unwrap| fallible_call(*unwrap).is_some_and(depends_on_input))
    };
    handler
        .find(|node| node.kind() == NodeKind::Macro && node.name() == "panic")
        .or_else(|| task.code.own_descendants().find(of_server))
        .or_else(of_turn)
}

/// Returns `true` for a task that works at intervals, and has no regular end.
fn is_upkeep(task: &SpawnedTask<'_>) -> bool {
    task.main_loop().is_some_and(|repeat| {
        repeat.kind() == NodeKind::Loop
            && exits(repeat).all(|exit| exit.kind() == NodeKind::Try || is_failure(exit))
            && repeat
                .own_descendants()
                .any(|call| call.does(Behaviour::Ticks))
    })
}

/// Returns `true` for the method of a library's server that binds a port and serves it.
fn runs_server(call: Node<'_>) -> bool {
    call.does(Behaviour::Serves)
        && call.receiver().is_some()
        && call
            .call()
            .is_some_and(|call| call.dispatch == Dispatch::Outside)
}

/// Returns `true` for an exit with an error, other than that of a closed channel or pipe.
fn is_failure(exit: Node<'_>) -> bool {
    let is_channel = |part: Node<'_>| {
        matches!(
            part.primitive(),
            Some(Primitive::Sender | Primitive::Receiver)
        ) || part.receiver().is_some()
            && (part.does(Behaviour::Receives)
                || part.does(Behaviour::WritesAll) && known_io_target(part) != Some(IoTarget::File)
                || !part.targets().is_empty() && part.does_or_wraps(Behaviour::UsesChannel))
    };
    match exit.kind() {
        NodeKind::Try => !exit.own_descendants().any(is_channel),
        NodeKind::Macro => true,
        _ => exit.child(0).is_some_and(|value| value.name() == "Err"),
    }
}

/// Returns the node that receives the result of a call, with any error still in it.
fn consumer(call: Node<'_>) -> Option<Node<'_>> {
    call.ancestors()
        .find(|user| user.kind() != NodeKind::Await && !user.does(Behaviour::ConvertsError))
}

/// Returns the call whose result a node unwraps.
fn fallible_call(unwrap: Node<'_>) -> Option<Node<'_>> {
    let result = unwrap
        .receiver()
        .filter(|_| unwrap.does(Behaviour::PanicsOnError))?;
    match result.kind() {
        NodeKind::Await => result.child(0),
        _ => Some(result),
    }
}

fn depends_on_input(call: Node<'_>) -> bool {
    let is_text = call.receiver().is_some_and(|text| text.binding().is_some());
    call.is_io_result()
        || call.parent().is_some_and(Node::is_io_result)
        || is_accept(call)
        || call.does(Behaviour::Parses) && is_text
}
