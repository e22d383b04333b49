//! `cancel-unsafe-in-select`: a future is dropped half-way, and loses data or leaves state behind.

use std::collections::BTreeSet;

use interlock_source::internal::{Behaviour, LibraryCall, NodeFacts, Object, creation};
use interlock_source::{Node, NodeKind, Primitive, Trees};

use crate::findings::finding::{Finding, place_of};
use crate::queries::calls::callers;
use crate::queries::polled::{
    Reached, awaits, bound_to, is_timeout, leaves, other_branches, polling_functions, reach,
    timeout_handler,
};
use crate::queries::retries::is_retried;
use crate::queries::taken_values::pause_with_value;
use crate::queries::words::{is_result_of, is_signal_name};
use crate::{Certainty, Level, LintContext, Subject, declare_lint};

declare_lint! {
    /// ## What it finds
    /// A `select!` or `timeout` that a loop repeats drops a future that has made progress: inside
    /// `read_exact`, `read_line` or `write_all`, or at an await after it received or popped a
    /// value.
    ///
    /// If you set the lint's level to `warn` or `deny` yourself, as with
    /// `-W cancel-unsafe-in-select`, it also reports any cancelled future that restores a permit,
    /// counter, flag or entry only after an await. Such a change is often harmless.
    ///
    /// ## Why it matters
    /// Messages vanish, streams lose their framing, and limits fill up for good, all without an
    /// error.
    ///
    /// ## Fires
    /// ```rust,fires
    /// use tokio::{io::AsyncReadExt, net::TcpStream, time::Interval};
    /// async fn serve(mut peer: TcpStream, mut tick: Interval, frame: &mut [u8]) {
    ///     loop {
    ///         tokio::select! {
    ///             _ = peer.read_exact(frame) => {}
    ///                    //^^^^^^^^^^^^^^^^^ `read_exact` may have transferred only some bytes
    ///             _ = tick.tick() => {}
    ///               //^^^^^^^^^^^ the future is dropped
    ///         }
    ///     }
    /// }
    /// ```
    ///
    /// ## Silent
    /// ```rust,silent
    /// use tokio::{io::AsyncReadExt, net::TcpStream, time::Interval};
    /// async fn serve(mut peer: TcpStream, mut tick: Interval, frame: &mut [u8]) {
    ///     loop {
    ///         tokio::select! {
    ///             _ = peer.read_exact(frame) => {}
    ///             _ = tick.tick() => break,
    ///         }
    ///     }
    /// }
    /// ```
    ///
    /// ## Limits
    /// A branch named like a stop signal is taken to end the work. Cancellation by a framework is
    /// not seen.
    pub(crate) static LINT = {
        id: "cancel-unsafe-in-select",
        level: Level::Warn,
        summary: "a future that `select!` or a timeout drops loses what it has read or taken",
        subject: Subject::Calls,
    }
}

/// A place that may drop a future before it is finished.
struct Cancellation<'t> {
    future: Node<'t>,
    /// The other branch, the `timeout` or the `abort`.
    cause: Node<'t>,
    /// The code that is repeated with a new future afterwards, if there is any.
    turn: Option<Node<'t>>,
}

/// The progress that a dropped future loses.
struct Loss<'t> {
    start: Reached<'t>,
    message: String,
    /// The call or object whose progress is lost.
    subject: String,
    /// The await at which the future is dropped, unless it is `start` itself.
    pause: Option<Node<'t>>,
    help: &'static str,
}

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    let trees = context.workspace.trees();
    let functions = polling_functions(&trees, |name| name.starts_with("timeout"));
    let nodes = functions.into_iter().flat_map(Node::descendants);
    let raced = nodes.filter_map(|node| raced(&trees, node));

    // A case that is off is still searched for, so that its suppressions count as used.
    let undo_level = match context.config.levels.get(LINT.id) {
        Some(Level::Warn | Level::Deny) => Level::Deny,
        _ => Level::Allow,
    };

    let mut seen = BTreeSet::new();
    for cancellation in raced.chain(aborted(&trees)) {
        let loss = lost_progress(&trees, &cancellation)
            .map(|loss| (loss, Level::Deny))
            .or_else(|| Some((lost_undo(&trees, &cancellation)?, undo_level)));
        if let Some((loss, level)) = loss
            && seen.insert((loss.start.node.id(), level))
        {
            findings.push(finding(&cancellation, &loss).at_most(level));
        }
    }
}

/// Returns the cancellation at a `select!` branch or a `timeout` call.
fn raced<'t>(trees: &'t Trees<'_>, node: Node<'t>) -> Option<Cancellation<'t>> {
    let turn = || {
        let repeated = node.enclosing().find(|outer| outer.is_loop());
        let is_repeated = |_: &Node<'_>| callers(trees, node).any(repeats_on_one_object);
        repeated.or_else(|| node.scope().last_child().filter(is_repeated))
    };
    let (future, cause, turn) = if is_timeout(node) {
        let goes_on = |turn: &Node<'_>| {
            turn.is_loop() && timeout_handler(node).is_some_and(|handler| !leaves(handler, *turn))
        };
        let retried = || {
            let code = node.scope().last_child();
            code.filter(|_| is_retried(trees, node))
        };
        (
            node.child(1)?,
            node,
            turn().filter(goes_on).or_else(retried),
        )
    } else if node.kind() == NodeKind::SelectArm {
        let turn = turn();
        let causes = || other_branches(node).filter(|other| !is_stop(*other));
        let resumed = turn.and_then(|turn| causes().find(|other| !leaves(*other, turn)));
        node.child(1)?;
        (
            node.child(0)?,
            resumed.or(causes().next())?,
            resumed.and(turn),
        )
    } else {
        return None;
    };

    // A future that is created in each turn is dropped in each turn, even if it has a name.
    let made = future.definition().filter(|made| {
        made.kind() != NodeKind::Await
            && turn.is_some_and(|turn| turn.is_loop() && turn.contains(*made))
    });
    Some(Cancellation {
        future: made.unwrap_or(future),
        cause,
        turn,
    })
}

/// Returns `true` if a loop repeats `call` with the same receiver or first argument.
fn repeats_on_one_object(call: Node<'_>) -> bool {
    let turn = call.enclosing().find(|outer| outer.is_loop());
    let root = call
        .child(0)
        .and_then(|operand| Object::of(operand, &[])?.variable);
    turn.zip(root)
        .is_some_and(|(turn, root)| !turn.contains(root))
}

/// Returns `true` if the future of a branch is named like a stop signal, or is a signal to the
/// process.
fn is_stop(arm: Node<'_>) -> bool {
    let mut nodes = arm.child(0).into_iter().flat_map(Node::descendants);
    nodes.any(|node| {
        is_signal_name(node.name())
            || node
                .path()
                .is_some_and(|path| path.starts_with("tokio::signal::"))
    })
}

/// Returns the cancellations of tasks that are aborted by the function that spawns them.
fn aborted<'t>(trees: &'t Trees<'_>) -> impl Iterator<Item = Cancellation<'t>> {
    let aborts = trees
        .operations()
        .iter()
        .filter(|operation| operation.name == "abort");
    aborts.filter_map(|abort| {
        let (spawn, cause) = (creation(trees, abort)?, trees.node(abort.node));
        let is_own = spawn.precedes(cause) && !trees.workspace().is_non_production(cause.body());
        is_own.then_some(Cancellation {
            future: spawn.spawned()?,
            cause,
            turn: None,
        })
    })
}

/// Returns `true` if the object of `reached` exists outside `code`, and outside its callees.
fn outlives(reached: &Reached<'_>, code: Node<'_>) -> bool {
    let function = code.ancestors().last().unwrap_or(code);
    reached.object().is_some_and(|object| {
        let mut root = object.variable.into_iter();
        root.all(|root| function.contains(root) && !code.contains(root))
    })
}

/// Returns the bytes or the value that the future has taken from an object which the next turn
/// uses.
fn lost_progress<'t>(trees: &'t Trees<'_>, cancellation: &Cancellation<'t>) -> Option<Loss<'t>> {
    let turn = cancellation.turn?;
    let code = [cancellation.future]
        .into_iter()
        .chain(sent_value(cancellation));
    let is_progress = |node| transfers(node) || fills_own_buffer(node) || takes(node);
    let found = code.flat_map(|code| reach(trees, code, is_progress));
    let mut found = found.filter(|progress| outlives(progress, turn));
    found.find_map(|start| {
        let name = start.node.name();
        let (pause, message) = if !takes(start.node) {
            // A buffer of the function with the loop outlives the future.
            if !transfers(start.node) && start.calls.is_empty() {
                return None;
            }
            (
                None,
                format!("`{name}` may have transferred only some bytes"),
            )
        } else {
            let pause = pause_with_value(&start, cancellation.future)?;
            (Some(pause), format!("the value from `{name}` is lost"))
        };
        Some(Loss {
            start,
            message,
            subject: name.to_owned(),
            pause,
            help: "create the future before the loop, or race only a step that is cancel safe",
        })
    })
}

/// Returns the definition of the variable that a branch sends, if nothing else uses the value. A
/// send that is raced against a timer is given up on purpose.
fn sent_value<'t>(cancellation: &Cancellation<'t>) -> Option<Node<'t>> {
    let send = Some(cancellation.future).filter(|future| future.does_or_wraps(Behaviour::Sends))?;
    let value = send.child(1)?;
    let is_timed = is_timeout(cancellation.cause)
        || is_result_of(cancellation.cause.child(0)?, Behaviour::Sleeps);
    let is_only_use = value.binding()?.uses().count() == 1;
    value.definition().filter(|_| is_only_use && !is_timed)
}

/// Returns `true` for a read that appends to a buffer in a local variable.
fn fills_own_buffer(node: Node<'_>) -> bool {
    let local = |buffer: Node<'_>| {
        buffer.definition().is_some_and(|value| {
            matches!(
                value.kind(),
                NodeKind::Call | NodeKind::Macro | NodeKind::Tuple
            )
        })
    };
    let is_repeated = || node.enclosing().any(Node::is_loop);
    let buffer = if node.does(Behaviour::Reads) {
        node.child(1)
            .filter(|buffer| buffer.kind() == NodeKind::Index)
            .and_then(|slice| slice.child(0))
    } else if node.does(Behaviour::ReadsUntil) || node.does(Behaviour::ReadsMore) && is_repeated() {
        node.last_child()
    } else {
        None
    };
    buffer.is_some_and(local) && is_polled(node)
}

/// Returns `true` for an async I/O call that is not cancel safe.
fn transfers(node: Node<'_>) -> bool {
    node.does(Behaviour::TransfersInSteps) && is_polled(node)
}

/// Returns `true` if the result of `call` is polled as a future.
fn is_polled(call: Node<'_>) -> bool {
    let future = bound_to(call).and_then(|variable| variable.uses().last());
    future.unwrap_or(call).parent().is_some_and(|user| {
        matches!(user.kind(), NodeKind::Await | NodeKind::SelectArm) || is_timeout(user)
    })
}

/// Returns `true` for a call that removes a value from a channel, stream or queue.
fn takes(node: Node<'_>) -> bool {
    node.receiver().is_some()
        && (node.does(Behaviour::TakesElement)
            || node.does(Behaviour::TakesContent) && node.args().next().is_none()
            || node.does(Behaviour::TakesWhenPolled) && is_polled(node))
}

/// Returns the name of the change that `node` makes to a permit, counter, flag or collection, and
/// the name of the change that undoes it.
fn change(node: Node<'_>) -> Option<(&'static str, &'static str)> {
    let flag = |value: Node<'_>| match value.name() {
        "true" => Some(("set", "clear")),
        "false" => Some(("clear", "")),
        _ => None,
    };
    match (node.kind(), node.name()) {
        (NodeKind::Assign, _) => flag(node.child(0)?),
        (NodeKind::Update, _) if node.child(0)?.name() == "1" => {
            let is_up = node.is_addition();
            Some(if is_up {
                ("up", "down")
            } else {
                ("down", "up")
            })
        }
        (NodeKind::MethodCall, "forget") => Some(("forget", "add")),
        (NodeKind::MethodCall, "add_permits") => Some(("add", "")),
        (NodeKind::MethodCall, "pop" | "pop_front") if !node.enclosing().any(Node::is_loop) => {
            Some(("pop", "push"))
        }
        (NodeKind::MethodCall, "push" | "push_back") => Some(("push", "")),
        (NodeKind::MethodCall, "insert") => Some(("insert", "remove")),
        (NodeKind::MethodCall, "remove") => Some(("remove", "")),
        (NodeKind::MethodCall, "fetch_add") => Some(("up", "down")),
        (NodeKind::MethodCall, "fetch_sub") => Some(("down", "up")),
        (_, "store" | "swap") if node.receiver()?.primitive() == Some(Primitive::Atomic) => {
            flag(node.child(1)?)
        }
        (_, "compare_exchange") => flag(node.child(2)?),
        _ => None,
    }
}

/// Returns a change to shared state that the future undoes only after an await.
fn lost_undo<'t>(trees: &'t Trees<'_>, cancellation: &Cancellation<'t>) -> Option<Loss<'t>> {
    let changes = reach(trees, cancellation.future, |node| change(node).is_some());
    let mut shared = changes
        .iter()
        .filter(|change| outlives(change, cancellation.future));
    shared.find_map(|start| {
        let (object, (_, opposite)) = (start.object()?, change(start.node)?);
        // A flag further down records a state of its own layer, and is often meant to stay set.
        if opposite == "clear" && start.calls.len() > 1 {
            return None;
        }
        let undoes = |undo: &&Reached<'t>| {
            change(undo.node).is_some_and(|(name, _)| name == opposite)
                && undo.object().as_ref() == Some(&object)
        };
        let pause = changes.iter().filter(undoes).find_map(|undo| {
            let (first, last) = start.frames().zip(undo.frames()).find(|(a, b)| a != b)?;
            let mut pauses = awaits(first.scope()).filter(|pause| !pause.contains(first));
            pauses.find(|pause| first.precedes(*pause) && pause.precedes(last))
        })?;
        Some(Loss {
            start: start.clone(),
            message: format!("the change to `{}` is never undone", object.name()),
            subject: object.name().to_owned(),
            pause: Some(pause),
            help: "undo the change in the `Drop` of a guard",
        })
    })
}

fn finding(cancellation: &Cancellation<'_>, loss: &Loss<'_>) -> Finding {
    let assumption = Certainty::Assumed("the future is dropped half-way".to_owned());
    let message = format!("{} when its future is dropped", loss.message);
    let mut finding = Finding::new(&LINT, assumption, place_of(loss.start.node), message)
        .with_subject(&loss.subject)
        .reaching(&loss.start, &loss.message);
    if let Some(pause) = loss.pause {
        finding = finding.because(place_of(pause), "the future is suspended here");
    }
    let cause = place_of(cancellation.cause);
    finding
        .because(cause, "the future is dropped if this comes first")
        .with_help(loss.help)
}
