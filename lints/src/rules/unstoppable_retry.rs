//! `unstoppable-retry`: a loop that retries or polls does not look at its task's stop signal.

use interlock_source::internal::{CallBudget, NodeFacts, inputs};
use interlock_source::{Node, NodeKind, Operation, Point, PointKind, Trees, Workspace};

use crate::findings::finding::{Finding, place_of};
use crate::queries::calls::{calls_of, operations_of, owner_and_name};
use crate::queries::looping_tasks::{LoopingTask, exits, is_race, looping_tasks};
use crate::queries::stop_signals::{is_on_signal, is_read, is_request, operations_below};
use crate::queries::words::{
    BRIEF_WORDS, LIMIT_WORDS, PAUSE_WORDS, PERIODS, has_word, is_stop_name, mentions, named,
    users_name,
};
use crate::{Certainty, Level, LintContext, Subject, declare_lint};

/// The functions that wait for a time.
const SLEEPS: [&str; 2] = ["sleep", "tick"];

/// The shortest sleep that delays a stop noticeably.
const LONG_SLEEP_SECS: u32 = 10;

declare_lint! {
    /// ## What it finds
    /// An unbounded loop that sleeps and tries again without looking at the stop signal that the
    /// code around it obeys. Also a long sleep between two checks of a signal, in a joined task.
    ///
    /// ## Why it matters
    /// While the peer is down the task cannot be stopped, so shutdown hangs.
    ///
    /// ## Fires
    /// ```rust,fires
    /// fn run(stop: &std::sync::atomic::AtomicBool, connect: fn() -> bool) {
    ///     while !stop.load(std::sync::atomic::Ordering::SeqCst) {
    ///         while !connect() {
    ///             std::thread::sleep(std::time::Duration::from_secs(1));
    ///           //^^^ this loop sleeps and tries again without looking at the stop signal
    ///         }
    ///     }
    /// }
    /// ```
    ///
    /// ## Silent
    /// ```rust,silent
    /// fn run(stop: &std::sync::atomic::AtomicBool, connect: fn() -> bool) {
    ///     while !stop.load(std::sync::atomic::Ordering::SeqCst) && !connect() {
    ///         std::thread::sleep(std::time::Duration::from_secs(1));
    ///     }
    /// }
    /// ```
    ///
    /// ## Limits
    /// A loop that compares a number before it exits counts as bounded.
    pub(crate) static LINT = {
        id: "unstoppable-retry",
        level: Level::Allow,
        summary: "a retry loop does not look at the stop signal",
        subject: Subject::Calls,
    }
}

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    let trees = context.workspace.trees();
    let tasks = looping_tasks(context, &trees);
    let mut reported = Vec::new();
    for (body, point) in context.production_points() {
        let Some(sleep) = (point.in_loop
            && (is_sleep(point) || is_pause(context.workspace, point)))
        .then(|| trees.at(body.id, point))
        .flatten() else {
            continue;
        };
        let repeat = sleep.enclosing().find(|node| node.is_loop());
        let Some(repeat) = repeat.filter(|turn| !reported.contains(turn)) else {
            continue;
        };

        let mut runners = tasks.iter().filter(|task| task.bodies.contains(&body.id));
        if runners.clone().any(|task| task.aborts().next().is_some()) || is_raced(sleep) {
            continue;
        }
        let finding = if sees_stop(&trees, repeat) {
            runners.find_map(|task| {
                long_sleep(&trees, task, repeat, sleep).filter(|_| is_sleep(point))
            })
        } else {
            blind_retry(&trees, &tasks, repeat, sleep)
        };
        reported.extend(finding.is_some().then_some(repeat));
        findings.extend(finding);
    }
}

fn is_sleep(point: &Point) -> bool {
    matches!(&point.kind, PointKind::Call(call) if SLEEPS.contains(&call.name.as_str()))
}

/// Returns `true` for a call of a helper such as `Backoff::wait`, which sleeps once.
fn is_pause(workspace: &Workspace, point: &Point) -> bool {
    point.certain_target().is_some_and(|callee| {
        let callee = workspace.body(callee);
        has_word(owner_and_name(callee).1, PAUSE_WORDS)
            && callee
                .points
                .iter()
                .any(|inner| is_sleep(inner) && !inner.in_loop)
    })
}

/// Returns `true` if the future of the node is polled beside others that may end it.
fn is_raced(node: Node<'_>) -> bool {
    node.ancestors().any(|up| match up.kind() {
        NodeKind::SelectArm => up
            .last_child()
            .is_some_and(|handler| !handler.contains(node)),
        _ => is_race(up),
    })
}

/// Returns `true` if a loop, or a function that it calls, reads a stop signal or one named like it.
fn sees_stop(trees: &Trees<'_>, repeat: Node<'_>) -> bool {
    let callees = repeat
        .own_descendants()
        .filter_map(|node| node.point()?.certain_target());
    // A read further down mostly ends the attempt, and not the loop.
    let mut operations =
        operations_below(trees, repeat).chain(operations_of(trees, &Vec::from_iter(callees)));
    repeat
        .own_descendants()
        .any(|node| is_stop_name(node.name()))
        || operations.any(|operation| is_read(operation) && is_on_signal(trees, operation))
}

/// Returns `true` if the loop ends after a number of turns or at a deadline.
fn is_bounded(repeat: Node<'_>) -> bool {
    let is_limit = |condition: Node<'_>| {
        mentions(condition, &["next", "pop", "recv"])
            || (mentions(condition, LIMIT_WORDS) && !is_outcome(condition))
            || condition.descendants().any(|node| {
                let is_counter = |side: Node<'_>| {
                    side.binding().is_some_and(|variable| {
                        variable
                            .uses()
                            .filter_map(Node::parent)
                            .any(|up| up.kind() == NodeKind::Update)
                    }) || side.name() == "now"
                };
                node.kind() == NodeKind::Operator && node.children().any(is_counter)
            })
    };
    let is_deadline = |future: &Node<'_>| {
        inputs(*future)
            .iter()
            .any(|timer| timer.path().is_some_and(|path| path.contains("::time::")))
    };
    let decides = |exit: Node<'_>| {
        let around = exit.enclosing().take_while(|up| *up != repeat);
        let mut conditions = around.filter_map(|up| match up.kind() {
            NodeKind::If | NodeKind::Let => up.child(0),
            NodeKind::SelectArm => up.child(0).filter(is_deadline),
            NodeKind::Arm => up.child(1).filter(|guard| !guard.contains(exit)).or(up
                .parent()?
                .child(0)
                .filter(|value| !is_success(up, *value))),
            _ => None,
        });
        conditions.any(|test| {
            test.parent().map(Node::kind) == Some(NodeKind::SelectArm) || is_limit(test)
        })
    };
    match repeat.kind() {
        NodeKind::For => true,
        NodeKind::While if repeat.child(0).is_some_and(is_limit) => true,
        _ => exits(repeat).any(decides),
    }
}

/// Returns `true` for a condition that tests the result of an attempt, whatever that is named.
fn is_outcome(condition: Node<'_>) -> bool {
    match condition.kind() {
        NodeKind::Matches => condition
            .child(1)
            .is_some_and(|pattern| pattern.name() == "Ok"),
        _ => condition.name() == "is_ok",
    }
}

/// Returns `true` for the arm that an attempt takes when it succeeds.
fn is_success(arm: Node<'_>, value: Node<'_>) -> bool {
    arm.child(0).is_some_and(|pattern| pattern.name() == "Ok")
        && !mentions(value, &["next", "recv"])
}

/// Returns the read of a stop signal that a loop around `inner`, here or in a caller, obeys.
fn signal_around<'t>(
    trees: &'t Trees<'_>,
    inner: Node<'t>,
    budget: &CallBudget<'_>,
) -> Option<&'t Operation> {
    if is_raced(inner) {
        return None;
    }
    let outer = inner.enclosing().filter(|node| node.is_loop()).last();
    let mut reads = outer
        .into_iter()
        .flat_map(|outer| operations_below(trees, outer));
    reads
        .find(|operation| is_read(operation) && is_on_signal(trees, operation))
        .or_else(|| {
            let mut calls = calls_of(trees, inner.body().id).into_iter();
            calls.find_map(|call| signal_around(trees, call, &budget.enter(call.body().id)?))
        })
}

/// Reports a loop without a bound that never reads the signal of its task or of an outer loop.
fn blind_retry<'t>(
    trees: &'t Trees<'_>,
    tasks: &[LoopingTask<'t>],
    repeat: Node<'t>,
    sleep: Node<'t>,
) -> Option<Finding> {
    let is_retry =
        repeat.kind() == NodeKind::While || exits(repeat).any(|exit| exit.kind() != NodeKind::Try);
    if !is_retry || is_bounded(repeat) {
        return None;
    }

    let of_task = || {
        let body = repeat.body().id;
        let calls = calls_of(trees, body);
        let task = tasks.iter().find(|task| {
            task.bodies.contains(&body)
                && !is_raced(repeat)
                && !calls.iter().any(|call| is_raced(*call))
        })?;
        let read = task.reads.iter().find(|read| {
            task.main_loop.contains(trees.node(read.node)) && is_on_signal(trees, read)
        });
        read.copied().or_else(|| requested_before_join(trees, task))
    };
    let budget = CallBudget::new(trees.workspace(), "stop signals", repeat.span());
    let signal = signal_around(trees, repeat, &budget).or_else(of_task)?;
    let message = "this loop sleeps and tries again without looking at the stop signal";
    let finding = Finding::new(&LINT, Certainty::Derived, place_of(sleep), message).because(
        place_of(trees.node(signal.node)),
        "this signal has no effect until an attempt succeeds",
    );
    Some(
        finding
            .of_signal(trees, signal)
            .by_name(users_name(sleep), "only pauses")
            .with_help("check the signal in each turn, or wait for it beside the sleep"),
    )
}

/// Returns the request to stop that precedes a join of the task.
fn requested_before_join<'t>(
    trees: &'t Trees<'_>,
    task: &LoopingTask<'t>,
) -> Option<&'t Operation> {
    task.joins().find_map(|join| {
        let mut own = trees.operations_in(join.body).iter();
        own.find(|operation| {
            operation.node < join.node
                && operation.body == join.body
                && is_request(trees, operation)
        })
    })
}

/// Reports a long sleep between two checks of the signal, which a join has to wait out.
fn long_sleep(
    trees: &Trees<'_>,
    task: &LoopingTask<'_>,
    repeat: Node<'_>,
    sleep: Node<'_>,
) -> Option<Finding> {
    let (request, join) = (task.requests.first()?, task.joins().next()?);
    let duration = sleep.args().next()?;
    let value = duration.definition().unwrap_or(duration);
    let seconds = (value.name() == "from_secs")
        .then(|| value.child(0)?.integer())
        .flatten();
    let is_long = seconds.map_or_else(
        || {
            mentions(duration, PERIODS)
                && duration.kind() != NodeKind::Path
                && !mentions(duration, BRIEF_WORDS)
        },
        |seconds| seconds >= LONG_SLEEP_SECS,
    );
    if !is_long || repeat.kind() == NodeKind::For {
        return None;
    }

    let message = "the stop signal does not end this long sleep";
    let finding = Finding::new(&LINT, Certainty::Derived, place_of(sleep), message)
        .because(
            place_of(trees.node(request.node)),
            "the stop is requested here",
        )
        .because(
            place_of(trees.node(join.node)),
            "this join waits until the sleep is over",
        );
    Some(
        finding
            .by_name(
                seconds
                    .is_none()
                    .then(|| named(duration, PERIODS))
                    .flatten(),
                "is a long time",
            )
            .of_signal(trees, request)
            .with_help("wait for the signal with a timeout instead of sleeping"),
    )
}
