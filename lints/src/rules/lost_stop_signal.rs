//! `lost-stop-signal`: a request to stop does not reach the task that it is meant for.

use interlock_source::internal::{NodeFacts, creation, creations, derivation, is_store};
use interlock_source::{Node, NodeKind, Operation, Primitive, Trees};

use crate::findings::finding::{Finding, place_of};
use crate::queries::calls::{Gap, N_NEAR_CALLS, calls_of, gaps};
use crate::queries::io_calls::is_set_nearby;
use crate::queries::looping_tasks::{LoopingTask, exits, is_race, looping_tasks};
use crate::queries::polled::{Reached, awaits, reach};
use crate::queries::spent_signals::start_after;
use crate::queries::stop_signals::{
    flag_written, is_behind_read, is_on_signal, is_read, is_request, operations_below,
};
use crate::queries::words::{WAKE_WORDS, has_word};
use crate::{Certainty, Level, LintContext, Subject, declare_lint};

declare_lint! {
    /// ## What it finds
    /// A stop signal that is reset before its task has seen it, is still set for the next task, is
    /// subscribed to too late, is used up by an inner loop or by one of several tasks, or is only
    /// checked between waits that nothing ends.
    ///
    /// ## Why it matters
    /// The task runs on and its join hangs, or a restarted task ends at once.
    ///
    /// ## Fires
    /// ```rust,fires
    /// async fn run(quit: tokio::sync::broadcast::Sender<()>, work: &tokio::sync::Notify) {
    ///     loop {
    ///         let mut stop = quit.subscribe();
    ///                           //^^^ a stop sent before this subscription is never received
    ///         tokio::select! { _ = stop.recv() => break, _ = work.notified() => {} }
    ///         tokio::task::yield_now().await;
    ///     }
    /// }
    /// ```
    ///
    /// ## Silent
    /// ```rust,silent
    /// async fn run(quit: tokio::sync::broadcast::Sender<()>, work: &tokio::sync::Notify) {
    ///     let mut stop = quit.subscribe();
    ///     loop {
    ///         tokio::select! { _ = stop.recv() => break, _ = work.notified() => {} }
    ///         tokio::task::yield_now().await;
    ///     }
    /// }
    /// ```
    ///
    /// ## Limits
    /// Flags and channels count as stop signals by their names, such as `shutdown` or `running`.
    /// Such a finding is `assumed`.
    pub(crate) static LINT = {
        id: "lost-stop-signal",
        level: Level::Allow,
        summary: "a request to stop does not reach its task",
        subject: Subject::Tasks,
    }
}

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    let trees = context.workspace.trees();
    let tasks = looping_tasks(context, &trees);
    for task in &tasks {
        findings.extend(task.requests.iter().find_map(|request| {
            undone(&trees, task, request)
                .or_else(|| not_renewed(&trees, task, request))
                .or_else(|| blocked(&trees, task, request))
                .or_else(|| taken_by_one(&trees, task, request))
                .map(|finding| finding.of_signal(&trees, request))
        }));
    }

    for operation in trees.operations() {
        if context
            .workspace
            .is_non_production(context.workspace.body(operation.body))
        {
            continue;
        }
        let found = match operation.name.as_str() {
            "subscribe" | "resubscribe" => subscribed_late(&trees, &tasks, operation),
            "recv" | "try_recv" | "recv_timeout" | "select_recv" | "changed" | "notified" => {
                used_up(&trees, operation)
            }
            _ => None,
        };
        findings.extend(found.map(|finding| finding.of_signal(&trees, operation)));
    }
}

fn report(at: Node<'_>, message: &str, help: &str) -> Finding {
    Finding::new(&LINT, Certainty::Derived, place_of(at), message).with_help(help)
}

/// Returns the operations that set the flag of `request` back to running.
fn resets<'t>(trees: &'t Trees<'_>, request: &Operation) -> Vec<Node<'t>> {
    let related = trees.related(request).into_iter();
    let resets = related.filter(|operation| flag_written(trees, operation) == Some(false));
    resets.map(|reset| trees.node(reset.node)).collect()
}

/// Returns the gaps between a request and `later` in which no other signal is created.
fn gaps_with_signal<'t>(
    trees: &'t Trees<'_>,
    request: &Operation,
    later: Node<'t>,
) -> Vec<Gap<'t>> {
    let mut found = gaps(trees, trees.node(request.node), later);
    found.retain(|gap| !creations(trees, &request.origins).any(|made| gap.runs(made)));
    found
}

/// Reports a flag that is set back to running before the task has read it.
fn undone(trees: &Trees<'_>, task: &LoopingTask<'_>, request: &Operation) -> Option<Finding> {
    let resets = resets(trees, request);
    let stop = trees.node(request.node);
    let is_aborted = task.aborts().any(|abort| abort.body == request.body);
    if is_aborted {
        return None;
    }

    let in_task = resets.iter().copied().find(|reset| {
        reset.name() == "store"
            && reset.precedes(task.main_loop)
            && !(task.main_loop.contains(*reset) && is_behind_read(trees, *reset, (stop, request)))
            && reset.body().id == task.main_loop.body().id
    });
    let reset = in_task.or_else(|| {
        resets.iter().copied().find(|reset| {
            gaps_with_signal(trees, request, *reset)
                .iter()
                .any(|gap| !gap.has_wait(trees))
        })
    })?;
    let message = "this resets the stop flag, perhaps before the task has seen it";
    let help = "reset the flag after the join and before the spawn, or give each task its own";
    let finding =
        report(reset, message, help).because(place_of(stop), "the stop is requested here");
    Some(finding.because(
        place_of(task.main_loop),
        "the task misses it, and goes on looping",
    ))
}

/// Reports a task that is started again with a token or flag that is still set.
fn not_renewed<'t>(
    trees: &'t Trees<'_>,
    task: &LoopingTask<'t>,
    request: &Operation,
) -> Option<Finding> {
    let is_lasting = matches!(request.primitive, Primitive::Token | Primitive::Atomic);
    // A signal that was taken out of its place is not the one that the next task gets.
    let is_displaced = derivation(trees.node(request.subject)).any(|source| {
        source.call().is_some()
            && source.targets().is_empty()
            && (is_store(source.name()) || matches!(source.name(), "remove" | "take"))
    });
    if !is_lasting || is_displaced || !resets(trees, request).is_empty() {
        return None;
    }

    let stop = trees.node(request.node);
    let directly = || {
        let made = creation(trees, request)?;
        let is_fresh = made.body().id == task.spawn.body().id;
        if is_fresh {
            return None;
        }
        let mut gaps = gaps_with_signal(trees, request, task.spawn).into_iter();
        Some(
            gaps.find(|gap| !is_behind_read(trees, gap.end, (gap.start, request)))?
                .start,
        )
    };
    let restart = directly().or_else(|| start_after(trees, task, request))?;
    let message = "this task is restarted with a stop signal that is still set, so it ends at once";
    let finding = report(task.spawn, message, "create a new signal for each task");
    let finding = finding.because(place_of(stop), "the signal is set here, and never renewed");
    Some(finding.because(place_of(restart), "the task is started again from here"))
}

/// Returns `true` if a loop that sleeps sends to the channel that `wait` reads, so that the wait
/// ends regularly.
fn has_ticker(trees: &Trees<'_>, wait: Node<'_>) -> bool {
    let related = trees
        .operations_at(wait)
        .iter()
        .flat_map(|operation| trees.related(operation));
    let sends = related.filter(|operation| operation.primitive == Primitive::Sender);
    let loops = sends.filter_map(|send| {
        trees
            .node(send.node)
            .enclosing()
            .find(|outer| outer.kind() == NodeKind::Loop)
    });
    loops
        .flat_map(Node::descendants)
        .any(|node| matches!(node.name(), "sleep" | "tick"))
}

/// Reports a task that polls its signal between waits which the request does not end.
fn blocked(trees: &Trees<'_>, task: &LoopingTask<'_>, request: &Operation) -> Option<Finding> {
    let reads = task
        .reads
        .iter()
        .filter(|read| read.shares_object_with(request));
    let is_poll = |read: &&Operation| {
        matches!(
            read.name.as_str(),
            "load" | "is_cancelled" | "try_recv" | "borrow"
        )
    };
    let is_checked = |read: &&Operation| task.main_loop.contains(trees.node(read.node));
    if !reads.clone().all(is_poll)
        || !reads.clone().any(is_checked)
        || task.aborts().next().is_some()
    {
        return None;
    }

    // A wait further down is for a reply or a resource, and not for the next piece of work.
    let waits = reach(trees, task.main_loop, |node| is_open_wait(trees, node));
    let wait = waits
        .iter()
        .find(|wait| wait.calls.len() <= 1 && is_in_each_turn(task.main_loop, wait))?
        .node;

    // The stopper may wake the task before or after it sets the signal.
    let callers = calls_of(trees, request.body)
        .into_iter()
        .map(|call| call.body().id);

    let mut joins = task.joins();
    let callers: Vec<_> = callers.chain([request.body]).collect();
    let join = joins.find(|join| callers.contains(&join.body));
    let around = join
        .and_then(|join| trees.of(join.body))
        .into_iter()
        .flat_map(Node::own_descendants);
    let stop = trees.node(request.node);
    let mut around =
        around.filter(|node| node.id() > task.spawn.id() || node.body().id != task.spawn.body().id);
    let wakes = |node: Node<'_>| {
        let is_call = matches!(node.kind(), NodeKind::Call | NodeKind::MethodCall);
        let is_socket = node.name() == "shutdown" && node.targets().is_empty();
        let is_release =
            node.kind() == NodeKind::Field && node.content() == Some(Primitive::Sender);
        !stop.contains(node)
            && !task.spawn.contains(node)
            && ((is_call && has_word(node.name(), WAKE_WORDS)) || is_socket || is_release)
    };
    let is_listener = matches!(wait.name(), "accept" | "incoming" | "recv_from");
    if around.any(wakes)
        || reach(trees, stop.scope(), wakes)
            .iter()
            .any(|wake| wake.calls.len() <= N_NEAR_CALLS)
        || (join.is_none() && !is_listener)
        || has_ticker(trees, wait)
    {
        return None;
    }

    let message = "the task cannot see its stop signal while it waits here";
    let finding = report(
        wait,
        message,
        "wait for the signal too, or wake the task when it is set",
    );
    Some(finding.because(
        place_of(stop),
        "the stop is requested here, and nothing ends the wait",
    ))
}

/// Returns `true` if no `match`, race or closure lies between a loop and a wait that it reaches.
fn is_in_each_turn(repeat: Node<'_>, wait: &Reached<'_>) -> bool {
    let mut between = wait
        .frames()
        .filter(|frame| *frame != repeat)
        .flat_map(|frame| frame.ancestors().take_while(|outer| *outer != repeat));
    !between.any(|outer| {
        matches!(
            outer.kind(),
            NodeKind::Arm | NodeKind::Async | NodeKind::Closure | NodeKind::Select
        ) || is_race(outer)
    })
}

/// Returns `true` for a wait that only another party ends.
fn is_open_wait(trees: &Trees<'_>, node: Node<'_>) -> bool {
    let is_wait = match node.name() {
        "accept" | "incoming" | "recv_from" => {
            node.targets().is_empty() && !has_socket_timeout(trees, node)
        }
        "read" | "read_exact" | "read_line" => {
            node.args().next().is_some()
                && node.path().is_some_and(|path| path.contains("net::"))
                && !has_socket_timeout(trees, node)
        }
        "park" => true,
        _ => trees.operations_at(node).iter().any(|operation| {
            matches!(
                operation.name.as_str(),
                "recv" | "blocking_recv" | "for" | "wait" | "notified"
            )
        }),
    };
    is_wait
        && !node
            .enclosing()
            .any(|up| up.kind() == NodeKind::Select || is_race(up))
}

/// Returns `true` if a socket's wait is made to return early, or its function expects that.
fn has_socket_timeout(trees: &Trees<'_>, wait: Node<'_>) -> bool {
    is_set_nearby(trees, wait, &["set_nonblocking", "set_read_timeout"])
        || wait
            .scope()
            .descendants()
            .any(|node| node.name() == "WouldBlock")
}

/// Reports one notification or message that is meant to stop several tasks.
fn taken_by_one(trees: &Trees<'_>, task: &LoopingTask<'_>, request: &Operation) -> Option<Finding> {
    let is_shared_queue = ["crossbeam", "flume", "async_channel"]
        .iter()
        .any(|library| request.ty.starts_with(library));
    let made = creation(trees, request)?;
    let stop = trees.node(request.node);
    let repeat = task
        .spawn
        .enclosing()
        .find(|node| node.kind() == NodeKind::For)?;
    let is_repeated = stop
        .ancestors()
        .any(|node| node.is_loop() || node.kind() == NodeKind::Closure);
    if !(is_shared_queue || request.name == "notify_one")
        || is_repeated
        || repeat.contains(made)
        || task.requests.len() > 1
    {
        return None;
    }

    let message = "only one of several tasks receives this stop signal";
    let finding = report(
        stop,
        message,
        "use a signal that all tasks see, such as a token",
    );
    Some(finding.because(
        place_of(task.spawn),
        "the others, started here, go on running",
    ))
}

/// Reports a subscription to a stop signal that is made in each turn, or by the spawned task.
fn subscribed_late(
    trees: &Trees<'_>,
    tasks: &[LoopingTask<'_>],
    subscription: &Operation,
) -> Option<Finding> {
    let node = trees.node(subscription.node);
    let holder = node.parent()?;
    let uses: Vec<Node<'_>> = match holder.kind() {
        NodeKind::Let => holder.child(1)?.uses().filter_map(Node::parent).collect(),
        _ => vec![holder],
    };
    let is_wait = |user: &Node<'_>| {
        matches!(user.name(), "recv" | "changed") && user.body().id == subscription.body
    };
    if !is_on_signal(trees, subscription) || !uses.iter().all(is_wait) {
        return None;
    }

    let wait = *uses.first()?;
    let is_in_task = || {
        tasks.iter().any(|task| {
            task.main_loop.body().id == subscription.body && task.main_loop.contains(wait)
        })
    };
    let has_gap = |up: Node<'_>| {
        up.is_loop()
            && up
                .own_descendants()
                .any(|pause| pause.kind() == NodeKind::Await && !pause.contains(wait))
    };
    let is_late = if node.enclosing().any(Node::is_loop) {
        node.enclosing().any(has_gap)
    } else {
        is_in_task()
    };
    if !is_late {
        return None;
    }
    let is_flag = |operation: &Operation| {
        matches!(operation.name.as_str(), "load" | "borrow") && is_on_signal(trees, operation)
    };
    if operations_below(trees, trees.of(subscription.body)?).any(is_flag) {
        return None;
    }

    let message = "a stop sent before this subscription is never received";
    let mut finding = report(node, message, "subscribe once, before the task is spawned");
    if let Some(request) = trees
        .related(subscription)
        .into_iter()
        .find(|operation| is_request(trees, operation))
    {
        finding = finding.because(place_of(trees.node(request.node)), "the stop is sent here");
    }
    let is_slow = |pause: Node<'_>| {
        pause.precedes(node) && pause.child(0).and_then(Node::acquisition).is_none()
    };
    if !node.enclosing().any(Node::is_loop) && !awaits(node.scope()).any(is_slow) {
        finding = finding.capped(Level::Note, "the task subscribes as soon as it starts");
    }
    Some(finding.because(place_of(wait), "the task then waits here in vain"))
}

/// Reports a stop message that ends only an inner loop or a helper, while an outer loop expects it.
fn used_up(trees: &Trees<'_>, read: &Operation) -> Option<Finding> {
    let mut others = trees.related(read);
    others.retain(|operation| is_read(operation));
    if others.len() < 2 || !is_on_signal(trees, read) {
        return None;
    }

    let node = trees.node(read.node);
    let branch = node.enclosing().find(|up| {
        matches!(
            up.kind(),
            NodeKind::SelectArm | NodeKind::If | NodeKind::Match
        )
    })?;
    let is_effect = |part: Node<'_>| {
        matches!(part.kind(), NodeKind::Assign)
            || matches!(part.name(), "store" | "cancel" | "send")
    };
    if !branch.child(0)?.contains(node) || branch.descendants().any(is_effect) {
        return None;
    }
    let jump = branch
        .own_descendants()
        .find(|part| matches!(part.kind(), NodeKind::Break | NodeKind::Return))?;
    let is_tail = |inner: &Node<'_>| !inner.enclosing().any(Node::is_loop);
    let left = match jump.jump_target() {
        Some(inner) if !is_tail(&inner) => vec![inner],
        _ => calls_of(trees, read.body),
    };

    left.into_iter().find_map(|inner| {
        let outer = inner.enclosing().find(|up| up.is_loop())?;
        let holder = inner.ancestors().find(|up| up.kind() != NodeKind::Await)?;
        let is_ignored = matches!(holder.kind(), NodeKind::Statement | NodeKind::Block);
        let is_left = exits(outer).any(|exit| {
            holder
                .parent()
                .is_some_and(|block| exit.parent().and_then(Node::parent) == Some(block))
        });
        let expected = others.iter().map(|other| trees.node(other.node));
        let is_same = |other: &Node<'_>| {
            other.body().id != read.body
                || other.child(0).map(Node::name) == node.child(0).map(Node::name)
        };
        let mut expected = expected
            .filter(|other| outer.contains(*other) && !inner.contains(*other) && is_same(other));
        let has_flag = operations_below(trees, outer).any(|flag| {
            flag.name == "load"
                && is_on_signal(trees, flag)
                && !inner.contains(trees.node(flag.node))
        });
        let is_copy = inner
            .args()
            .any(|argument| matches!(argument.name(), "clone" | "resubscribe" | "subscribe"));
        let expected = expected
            .next()
            .filter(|_| is_ignored && !is_left && !is_copy && !has_flag)?;

        let message = "this uses up the stop signal, but does not end the outer loop";
        let finding = report(
            node,
            message,
            "leave the outer loop too, or use a signal that stays set",
        );
        Some(finding.because(
            place_of(expected),
            "the outer loop then looks for it here in vain",
        ))
    })
}
