//! `handler-after-shutdown`: a step runs after the object that it needs has been shut down.

mod refusals;

use std::collections::BTreeSet;

use interlock_source::internal::{
    Behaviour, CallBudget, LibraryCall, NodeFacts, Object, creations,
};
use interlock_source::{
    Body, Node, NodeId, NodeKind, Operation, Point, PointKind, Primitive, Trees,
};

use self::refusals::{Flag, constant, is_work};
use crate::findings::finding::{Finding, place_of};
use crate::queries::waits::task_at;
use crate::queries::words::{
    OPENING_VERBS, SHUTS_DOWN, STOP_WORDS, has_verb, has_word, is_closing_name, mentions,
    users_name,
};
use crate::{Certainty, Level, LintContext, Subject, declare_lint};

declare_lint! {
    /// ## What it finds
    /// A step that always follows the shutdown of something that it needs, directly or in callees:
    ///
    /// - a write, send or acquisition on a closed stream, channel or semaphore;
    /// - a message to a task that was aborted, cancelled, joined or told to exit;
    /// - a method that returns at once because of a flag, state or `Option` that the shutdown changed,
    ///   or that only calls such methods.
    ///
    /// ## Why it matters
    /// The final flush, farewell or step-down never happens, often without an error.
    ///
    /// ## Fires
    /// ```rust,fires
    /// use tokio::{io::AsyncWriteExt, net::TcpStream};
    /// async fn leave(peer: &mut TcpStream) -> std::io::Result<()> {
    ///     peer.shutdown().await?;
    ///     peer.write_all(b"bye").await
    ///        //^^^ `write_all` cannot do its work after `shutdown`
    /// }
    /// ```
    ///
    /// ## Silent
    /// ```rust,silent
    /// use tokio::{io::AsyncWriteExt, net::TcpStream};
    /// async fn leave(peer: &mut TcpStream) -> std::io::Result<()> {
    ///     peer.write_all(b"bye").await?;
    ///     peer.shutdown().await
    /// }
    /// ```
    ///
    /// ## Limits
    /// The shutdown is recognised by a word such as `close`, `stop` or `abort`. If that names a
    /// function of the workspace, the finding is `assumed`.
    pub(crate) static LINT = {
        id: "handler-after-shutdown",
        level: Level::Warn,
        summary: "a step follows the shutdown of an object that it needs",
        subject: Subject::Calls,
    }
}

/// A state that a shutdown leaves behind, and in which a later step is useless.
#[derive(PartialEq)]
enum State<'t> {
    /// A library object is closed.
    Closed(Object<'t>),
    Flag(Flag<'t>),
    /// The task that this operation aborts, cancels or joins has been told to end.
    Ended(NodeId),
    /// The channel of this operation is read no further.
    Deaf(NodeId),
}

/// The calls that a search has entered, outermost first.
struct CallStack<'t> {
    calls: Vec<Node<'t>>,
    budget: CallBudget<'t>,
}

impl<'t> CallStack<'t> {
    fn at(trees: &'t Trees<'_>, start: Node<'_>) -> CallStack<'t> {
        CallStack {
            calls: Vec::new(),
            budget: CallBudget::new(trees.workspace(), "arguments", start.span()),
        }
    }

    /// Returns the function that a call runs, and the stack there.
    fn enter(&self, trees: &'t Trees<'_>, call: Node<'t>) -> Option<(Node<'t>, CallStack<'t>)> {
        let target = call.point()?.certain_target()?;
        let (calls, budget) = (
            [&self.calls[..], &[call]].concat(),
            self.budget.enter(target)?,
        );
        Some((trees.of(target)?, CallStack { calls, budget }))
    }
}

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    let trees = context.workspace.trees();
    let mut seen = BTreeSet::new();
    for (body, point) in context.production_points() {
        let is_candidate = may_close(point) && has_later_step(body, point);
        let Some(closer) = is_candidate.then(|| trees.at(body.id, point)).flatten() else {
            continue;
        };

        let mut states = states_after(&trees, closer, &CallStack::at(&trees, closer));
        // `wait_for_shutdown` ends nothing itself.
        states
            .retain(|(state, _)| is_closing_name(closer.name()) || matches!(state, State::Flag(_)));
        let found = states.iter().find_map(|(state, cause)| {
            later_calls(closer).find_map(|later| {
                let need = need_of(&trees, later, state, &CallStack::at(&trees, later))?;
                Some((*cause, later, need))
            })
        });
        if let Some((cause, later, need)) = found.filter(|(_, later, _)| seen.insert(later.id())) {
            let (step, shutdown) = (later.name(), closer.name());
            let message = format!("`{step}` cannot do its work after `{shutdown}`");
            let finding = Finding::new(&LINT, Certainty::Derived, place_of(later), message)
                .with_subject(step)
                .because(place_of(cause), "the shutdown takes effect here")
                .because(place_of(need), "this then finds the object shut down")
                .by_name(users_name(closer), SHUTS_DOWN)
                .with_help(format!("call `{step}` before `{shutdown}`"));
            findings.push(finding);
        }
    }
}

/// Returns `true` for a call such as `close`, `begin_shutdown` or `mark_closed`.
fn may_close(point: &Point) -> bool {
    let PointKind::Call(call) = &point.kind else {
        return false;
    };
    let noun = call.name.rsplit('_').next().unwrap_or_default();
    is_closing_name(&call.name) || !call.targets.is_empty() && has_word(noun, STOP_WORDS)
}

/// Returns `true` for a call with a closing verb, or `None` if the point is no call.
fn is_closing(point: &Point) -> Option<bool> {
    match &point.kind {
        PointKind::Call(call) => Some(is_closing_name(&call.name)),
        _ => None,
    }
}

/// Returns `true` if a call that closes nothing follows `closer` in its body.
fn has_later_step(body: &Body, closer: &Point) -> bool {
    let mut later = body
        .points
        .iter()
        .skip_while(|point| point.span != closer.span);
    later.any(|point| is_closing(point) == Some(false))
}

/// Returns the calls that only run after `closer`, up to the first that may undo it.
fn later_calls(closer: Node<'_>) -> impl Iterator<Item = Node<'_>> {
    let always = closer.enclosing().take_while(|outer| !is_branching(*outer));
    let scope = always
        .filter(|outer| outer.kind() == NodeKind::Block)
        .last();
    let nodes = scope.into_iter().flat_map(Node::own_descendants);
    nodes
        .filter(move |node| closer.precedes(*node) && !node.contains(closer))
        .take_while(|node| node.kind() != NodeKind::Assign && !is_opener(*node))
        .filter(|node| is_call(*node) && !is_closing_name(node.name()))
}

fn is_call(node: Node<'_>) -> bool {
    matches!(node.kind(), NodeKind::Call | NodeKind::MethodCall)
}

fn is_opener(node: Node<'_>) -> bool {
    is_call(node) && has_verb(node.name(), OPENING_VERBS)
}

/// Returns `true` if a node may skip its children. Taking a handle out of an `Option` is no choice.
fn is_branching(node: Node<'_>) -> bool {
    match node.kind() {
        NodeKind::If => {
            let value = node.child(0).and_then(|test| test.child(0));
            value.and_then(Node::content) != Some(Primitive::Task)
        }
        NodeKind::Match | NodeKind::Select => true,
        _ => node.is_loop(),
    }
}

/// Returns the nodes of a function that run on every call.
fn unconditional(function: Node<'_>) -> impl Iterator<Item = Node<'_>> {
    function.own_descendants().filter(|node| {
        let mut branchings = node.enclosing().filter(|outer| is_branching(*outer));
        branchings.all(|outer| outer.child(0).is_some_and(|test| test.contains(*node)))
    })
}

/// Returns the states that a node leaves behind, each with the code that brings it about.
fn states_after<'t>(
    trees: &'t Trees<'_>,
    node: Node<'t>,
    stack: &CallStack<'t>,
) -> Vec<(State<'t>, Node<'t>)> {
    if let Some((callee, inner)) = stack.enter(trees, node) {
        let mut states: Vec<(State<'t>, Node<'t>)> = Vec::new();
        for (new, cause) in unconditional(callee).flat_map(|node| states_after(trees, node, &inner))
        {
            states.retain(|(old, _)| {
                !matches!((old, &new), (State::Flag(old), State::Flag(new)) if old.object == new.object)
            });
            states.push((new, cause));
        }
        return states;
    }

    let known = |target: Option<Node<'t>>, value| {
        let object = Object::of(target?, &stack.calls)?;
        Some(State::Flag(Flag { object, value }))
    };
    let flag = |target, value: Option<Node<'t>>| known(target, constant(value?, &stack.calls)?);
    let own = || Object::of(node.receiver()?, &stack.calls);
    let primitive = node.receiver().and_then(Node::primitive);
    let is_half = node.args().any(|arg| arg.name() == "Read");
    let ends = node.does(Behaviour::Aborts) || node.does(Behaviour::Joins);
    let states = match node.kind() {
        NodeKind::Assign => vec![flag(node.child(1), node.child(0))],
        _ if node.does(Behaviour::Overwrites) => vec![flag(node.receiver(), node.child(1))],
        _ if node.does(Behaviour::Exchanges) => vec![flag(node.receiver(), node.child(2))],
        _ if node.does(Behaviour::TakesContent) => vec![known(node.receiver(), "None")],
        _ if node.does(Behaviour::Sends) && is_last_message(trees, node) => {
            vec![Some(State::Deaf(node.id()))]
        }
        _ if sets_watch(trees, node) => vec![flag(node.receiver(), node.child(1))],
        kind if kind == NodeKind::Await || ends => vec![Some(State::Ended(node.id()))],
        _ if node.does(Behaviour::Cancels) => vec![
            Some(State::Ended(node.id())),
            known(node.receiver(), "true"),
        ],
        _ if node.does(Behaviour::Closes) && primitive == Some(Primitive::Receiver) => {
            vec![Some(State::Deaf(node.id()))]
        }
        _ if node.does(Behaviour::Closes) && !is_half => vec![own().map(State::Closed)],
        _ => Vec::new(),
    };
    let states = states.into_iter().flatten();
    states.map(|state| (state, node)).collect()
}

/// Returns `true` for a send to a channel that keeps its last value.
fn sets_watch(trees: &Trees<'_>, node: Node<'_>) -> bool {
    let mut operations = trees.operations_at(node).iter();
    operations.any(|it| {
        it.ty.ends_with("::watch::Sender") && matches!(it.name.as_str(), "send" | "send_replace")
    })
}

/// Returns the code in or below `call` that is useless in `state`.
fn need_of<'t>(
    trees: &'t Trees<'_>,
    call: Node<'t>,
    state: &State<'t>,
    stack: &CallStack<'t>,
) -> Option<Node<'t>> {
    if let Some((callee, inner)) = stack.enter(trees, call) {
        if let State::Flag(flag) = state {
            // A function that has other work may well expect a part of it to be skipped.
            return flag.refusal(trees, callee, &inner).or_else(|| {
                let mut steps = callee.own_descendants().filter(|node| is_work(*node));
                let first = steps.next()?;
                let test = need_of(trees, first, state, &inner)?;
                let mut users = first.ancestors().filter(|it| it.kind() != NodeKind::Await);
                let is_passed_on = users.next().is_some_and(|it| it.kind() == NodeKind::Try);
                (is_passed_on || steps.all(|it| need_of(trees, it, state, &inner).is_some()))
                    .then_some(test)
            });
        }
        let mut calls = unconditional(callee).take_while(|node| !is_opener(*node));
        return calls.find_map(|node| need_of(trees, node, state, &inner));
    }

    let operation = |id: NodeId| trees.operations_at(trees.node(id)).first();
    let send = || operation(call.id()).filter(|operation| operation.name.contains("send"));
    let is_useless = match state {
        State::Closed(object) => {
            call.does(Behaviour::NeedsOpen)
                && Object::of(call.receiver()?, &stack.calls).as_ref() == Some(object)
        }
        State::Deaf(close) => operation(*close)?.shares_object_with(send()?),
        State::Ended(end) => is_unheard(trees, send()?, operation(*end)?),
        State::Flag(..) => false,
    };
    (is_useless && !is_stop_signal(call)).then_some(call)
}

/// Returns `true` if `end` stops every receiver of the channel that `send` writes to.
fn is_unheard(trees: &Trees<'_>, send: &Operation, end: &Operation) -> bool {
    let is_cancellation = |arm: Node<'_>| {
        let waits = arm.child(0).map(|future| trees.operations_at(future));
        let mut waits = waits.unwrap_or_default().iter();
        waits.any(|wait| wait.shares_object_with(end))
    };
    let is_stopped = |receive: &Operation| {
        let task = trees.workspace().started_in(receive.body);
        let mut aborted =
            creations(trees, &end.origins).filter_map(|spawn| Some(task_at(trees, spawn)?.body.id));
        let mut around = trees.node(receive.node).enclosing();
        let select = around.find(|outer| outer.kind() == NodeKind::Select);
        aborted.any(|aborted| Some(aborted) == task)
            || select.is_some_and(|select| select.children().any(is_cancellation))
    };
    all_receivers(trees, send, is_stopped)
}

/// Returns `true` if every receiver leaves its loop on the message that `send` sends.
fn is_last_message(trees: &Trees<'_>, send: Node<'_>) -> bool {
    let (Some(operation), Some(message)) = (trees.operations_at(send).first(), send.child(1))
    else {
        return false;
    };
    let is_exit = |arm: Node<'_>| {
        let mut patterns = arm.child(0).into_iter().flat_map(Node::descendants);
        let mut code = arm.own_descendants();
        patterns.any(|pattern| pattern.name() == message.name())
            && code.any(|node| matches!(node.kind(), NodeKind::Break | NodeKind::Return))
    };
    let exits = |receive: &Operation| {
        let code = trees.node(receive.node).scope().own_descendants();
        code.filter(|node| node.kind() == NodeKind::Arm)
            .any(is_exit)
    };
    is_stop_signal(send) && all_receivers(trees, operation, exits)
}

/// Returns `true` if the channel of `send` has receivers, and `test` accepts each.
fn all_receivers(trees: &Trees<'_>, send: &Operation, test: impl Fn(&Operation) -> bool) -> bool {
    let mut receives = trees.related(send);
    receives.retain(|other| other.primitive == Primitive::Receiver);
    !receives.is_empty() && receives.into_iter().all(test)
}

/// Returns `true` if a send only repeats the request to stop.
fn is_stop_signal(send: Node<'_>) -> bool {
    send.args().any(|message| {
        let is_unit = message.kind() == NodeKind::Tuple
            && message.child(0).is_none()
            && !message.is_borrowed();
        is_unit
            || message.name() == "true"
            || mentions(message, STOP_WORDS)
            || is_closing_name(&message.name().to_lowercase())
    })
}
