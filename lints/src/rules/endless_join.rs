//! `endless-join`: code waits for the end of a task or channel that cannot end.

use interlock_source::internal::NodeFacts;
use interlock_source::{LockClass, Node, NodeKind, Origin, Primitive};

use crate::findings::finding::place_of;
use crate::queries::polled::bound_to;
use crate::queries::wait_graph::touches_before;
use crate::queries::waits::{Awaited, Task, Wait, Waits, is_receive, maker, name_of, with_callees};
use crate::queries::words::{STOP_WORDS, has_word};
use crate::{Certainty, Finding, Level, LintContext, Subject, declare_lint};

declare_lint! {
    /// ## What it finds
    /// A join during shutdown of a task whose loop has no exit, and that nothing aborts. Also a
    /// wait for a loop that only ends when its channel closes, while the waiting code keeps a
    /// sender in a variable or field.
    ///
    /// ## Why it matters
    /// The program never finishes, or has to be killed at shutdown.
    ///
    /// ## Fires
    /// ```rust,fires
    /// fn run() {
    ///     let (jobs, queue) = std::sync::mpsc::channel::<u32>();
    ///        //^^^^ this sender is still alive
    ///     let worker = std::thread::spawn(move || for job in queue { println!("{job}") });
    ///                                                      //^^^^^ this loop only ends when all senders are dropped
    ///     jobs.send(1).unwrap();
    ///     worker.join().unwrap();
    ///          //^^^^^^ waits here
    /// }
    /// ```
    ///
    /// ## Silent
    /// ```rust,silent
    /// fn run() {
    ///     let (jobs, queue) = std::sync::mpsc::channel::<u32>();
    ///     let worker = std::thread::spawn(move || for job in queue { println!("{job}") });
    ///     jobs.send(1).unwrap();
    ///     drop(jobs);
    ///     worker.join().unwrap();
    /// }
    /// ```
    ///
    /// ## Limits
    /// A join counts as shutdown after a stop signal, or in a function named like `stop` or `drop`.
    /// A program that joins its endless tasks in order to keep running is not reported.
    pub(crate) static LINT = {
        id: "endless-join",
        level: Level::Allow,
        summary: "code waits for the end of a task or channel that cannot end",
        subject: Subject::Anything,
    }
}

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    let trees = context.workspace.trees();
    let waits = Waits::of(&trees);
    for wait in &waits.all {
        if wait.awaited == Awaited::Message {
            let drain =
                drain_loop(wait.node).filter(|drain| !drain.is_loop() || has_code_after(*drain));
            findings.extend(drain.and_then(|drain| open_channel(&waits, wait, drain, drain)));
        }
        let mut tasks = waits.joined_by(wait).into_iter();
        findings.extend(tasks.find_map(|task| never_ends(&waits, wait, task)));
    }
}

fn never_ends<'t>(waits: &Waits<'t>, join: &Wait<'t>, task: Task<'t>) -> Option<Finding> {
    if task.spawn.runs_forever && is_shutdown(waits, join.node) {
        let message =
            "this waits for a task that never ends, and nothing aborts it: shutdown hangs";
        let finding = Finding::new(&LINT, Certainty::Derived, place_of(join.node), message)
            .because(
                place_of(task.node),
                "the task is spawned here, and its loop has no exit",
            )
            .because(place_of(join.node), "waits here");
        return Some(
            finding.with_help("abort the task before the join, or let its loop see a stop signal"),
        );
    }

    let bodies = with_callees(waits.trees, task.body);
    let is_own = |wait: &&Wait<'t>| bodies.iter().any(|body| body.id == wait.operation.body);
    let mut receives = waits
        .all
        .iter()
        .filter(is_own)
        .filter(|wait| is_receive(wait.operation));
    receives.find_map(|receive| open_channel(waits, receive, drain_loop(receive.node)?, join.node))
}

/// Returns `true` if `join` follows a stop signal or is in a function that stops something.
fn is_shutdown<'t>(waits: &Waits<'t>, join: Node<'t>) -> bool {
    let says_stop = |name: &str| has_word(name, STOP_WORDS) || matches!(name, "ctrl_c" | "drop");
    let is_signal = |node: Node<'t>| {
        let is_received = waits
            .trees
            .operations_at(node)
            .iter()
            .any(|own| own.name == "await" && is_receive(own));
        is_received || (node.point().is_some() && node.name() != "drop" && says_stop(node.name()))
    };
    let mut nodes = join
        .ancestors()
        .last()
        .into_iter()
        .flat_map(Node::descendants);
    let is_earlier = |node: Node<'t>| node.body().id == join.body().id && node.precedes(join);
    join.body().item.rsplit("::").next().is_some_and(says_stop)
        || nodes.any(|node| is_earlier(node) && is_signal(node))
}

/// Returns the loop or iterator chain that is driven by `receive` and only ends when the channel
/// closes.
fn drain_loop(receive: Node<'_>) -> Option<Node<'_>> {
    let is_wrapper = |node: &Node<'_>| {
        matches!(node.kind(), NodeKind::Await | NodeKind::Matches) || node.name() == "block_on"
    };
    let user = match receive.kind() {
        NodeKind::For => receive,
        _ => receive.enclosing().find(|node| !is_wrapper(node))?,
    };
    let (head, on_close) = match user.kind() {
        NodeKind::For | NodeKind::While => (user, None),
        NodeKind::MethodCall => return consumer(receive),
        _ => (
            user.enclosing().find(|node| node.is_loop())?,
            Some(closed_branch(user)?),
        ),
    };

    let exits = |node: &Node<'_>| match node.kind() {
        NodeKind::Return | NodeKind::Try => true,
        NodeKind::Break => node
            .jump_target()
            .is_some_and(|target| target.contains(head)),
        _ => false,
    };
    let is_endless =
        (head.kind() == NodeKind::Loop || on_close.is_none()) && !stops_at_message(receive);
    let mut exits = head.own_descendants().filter(exits);
    (is_endless && exits.all(|exit| on_close.is_some_and(|branch| branch.contains(exit))))
        .then_some(head)
}

/// Returns `true` if the pattern that tests `receive` also fails for some messages, as
/// `Ok(Some(job))` does.
fn stops_at_message(receive: Node<'_>) -> bool {
    let test = receive
        .enclosing()
        .find(|node| matches!(node.kind(), NodeKind::Matches | NodeKind::Let));
    let inner = test
        .and_then(|test| test.child(1))
        .into_iter()
        .flat_map(|pattern| pattern.descendants().skip(1));
    inner.into_iter().any(|part| {
        part.kind() == NodeKind::Literal
            || (part.kind() == NodeKind::Pattern && !part.name().is_empty())
    })
}

/// Returns the branch of a `match` or `let .. else` that runs when the channel has closed.
fn closed_branch(user: Node<'_>) -> Option<Node<'_>> {
    let is_closed = |arm: &Node<'_>| {
        arm.child(0)
            .is_some_and(|pattern| matches!(pattern.name(), "Err" | "None"))
    };
    match user.kind() {
        NodeKind::Match => user.children().skip(1).find(is_closed),
        NodeKind::Let => user.child(2),
        _ => None,
    }
}

/// Returns the call that consumes all items of a receiver's iterator.
fn consumer(iterator: Node<'_>) -> Option<Node<'_>> {
    let mut chain = iterator
        .enclosing()
        .skip_while(|call| matches!(call.name(), "map" | "filter" | "enumerate"));
    chain.next().filter(|call| {
        matches!(
            call.name(),
            "collect" | "count" | "fold" | "for_each" | "sum"
        )
    })
}

/// Returns `true` if a statement, or a result other than `Ok(())`, follows the loop.
fn has_code_after(drain: Node<'_>) -> bool {
    let block = drain
        .enclosing()
        .find(|node| node.kind() == NodeKind::Block);
    let mut later = block
        .into_iter()
        .flat_map(Node::descendants)
        .filter(|node| drain.precedes(*node) && !node.contains(drain));
    later.any(|node| matches!(node.kind(), NodeKind::Variable | NodeKind::MethodCall))
}

/// Reports `waiter`, which needs the loop `drain` to end, if the waiter keeps a sender of the loop's
/// channel.
fn open_channel<'t>(
    waits: &Waits<'t>,
    receive: &Wait<'t>,
    drain: Node<'t>,
    waiter: Node<'t>,
) -> Option<Finding> {
    let [origin] = &receive.operation.origins[..] else {
        return None;
    };
    let is_closed = waits
        .trees
        .related(receive.operation)
        .iter()
        .any(|own| own.name.starts_with("close"));
    let made = maker(waits.trees, origin).filter(|_| !is_closed)?;
    let kept = |waiter: Node<'t>| Some((kept_variable(waits, receive, made, waiter)?, waiter));
    let (sender, waiter) = std::iter::once(waiter)
        .chain(waits.calls_of(waiter.body().id))
        .find_map(kept)
        .or_else(|| Some((kept_field(waits, made, waiter)?, waiter)))?;

    let name = name_of(sender);
    let message = format!(
        "this waits until a channel closes, but its sender {name} is still alive: the wait never ends"
    );
    let at = |node: Node<'t>| place_of(node.child(0).filter(|_| node.is_loop()).unwrap_or(node));
    let mut finding = Finding::new(&LINT, Certainty::Derived, at(waiter), message)
        .because(place_of(sender), "this sender is still alive")
        .because(
            at(drain),
            "this loop only ends when all senders are dropped",
        );
    if waiter != drain {
        finding = finding.because(at(waiter), "waits here");
    }
    Some(finding.with_help(format!("drop {name} before waiting")))
}

/// Returns a variable that holds a sender of the channel at `waiter`, unless the channel is meant to
/// be read forever.
fn kept_variable<'t>(
    waits: &Waits<'t>,
    receive: &Wait<'t>,
    made: Node<'t>,
    waiter: Node<'t>,
) -> Option<Node<'t>> {
    let statement = made.parent().filter(|node| node.kind() == NodeKind::Let)?;
    let first = statement.child(1)?.child(0)?;
    let clones = first
        .uses()
        .filter_map(|used| bound_to(used.parent().filter(|call| call.name() == "clone")?));
    let mut senders = std::iter::once(first).chain(clones);
    let mut holders = first.uses().filter_map(|used| {
        bound_to(
            used.parent()?
                .parent()
                .filter(|own| own.kind() == NodeKind::Struct)?,
        )
    });

    // An object's methods may consume it, so only a later use shows that it is still there.
    let is_used_later = |holder: &Node<'t>| {
        holder
            .uses()
            .any(|used| !waiter.contains(used) && waiter.precedes(used))
    };
    let sender = senders
        .find(|sender| is_kept(*sender, waiter))
        .or_else(|| holders.find(is_used_later))?;

    let is_endless = |send: &Node<'t>| {
        send.ancestors()
            .any(|node| matches!(node.kind(), NodeKind::Loop | NodeKind::While))
    };
    let runs_on = waits.providers(receive).iter().any(is_endless) && !is_shutdown(waits, waiter);
    (!runs_on).then_some(sender)
}

/// Returns `true` if the variable `sender` is in scope at `waiter`, and is not moved before.
fn is_kept<'t>(sender: Node<'t>, waiter: Node<'t>) -> bool {
    let is_moving =
        |node: Node<'t>| node.starts().is_some() && !node.contains(sender) && node.is_move();
    let leaves = |used: Node<'t>| {
        let method = used
            .parent()
            .filter(|call| !call.name().ends_with("_owned"));
        let is_receiver = method.and_then(Node::receiver) == Some(used);
        let is_cloned = used.parent().is_some_and(|call| call.name() == "clone");
        let is_later = !waiter.contains(used) && waiter.precedes(used);
        is_later || ((is_receiver || is_cloned) && !used.ancestors().any(is_moving))
    };
    let scope = sender
        .enclosing()
        .find(|node| node.kind() == NodeKind::Block);
    sender.kind() == NodeKind::Binding
        && scope.is_some_and(|scope| scope.contains(waiter))
        && waiter.body().id == sender.body().id
        && sender.uses().all(leaves)
}

/// Returns the place that stores a sender in the object whose task `join` waits for, if the method
/// leaves that field alone.
fn kept_field<'t>(waits: &Waits<'t>, made: Node<'t>, join: Node<'t>) -> Option<Node<'t>> {
    let trees = waits.trees;
    let handle = trees.node(trees.operations_at(join).first()?.subject);
    let (LockClass::Field { owner, .. }, Some(Primitive::Task)) =
        (handle.stored_in()?, handle.content())
    else {
        return None;
    };

    let destinations = trees.destinations(made);
    let nodes = made.ancestors().last()?.descendants();
    let mut stored = nodes.filter(|node| node.kind() == NodeKind::FieldValue);
    let sender = stored.find(|field| {
        let class = LockClass::Field {
            owner,
            field: field.name().into(),
        };
        field.child(0).and_then(Node::content) == Some(Primitive::Sender)
            && destinations.contains(&Origin::Stored(class))
    })?;
    // A sender in an `Option` may be taken by an earlier call, unless the value is being dropped.
    let is_final = sender.child(0)?.primitive().is_some() || join.body().item.ends_with("::drop");
    sender
        .child(0)
        .filter(|_| is_final && !touches_before(waits, join, sender.name()))
}
