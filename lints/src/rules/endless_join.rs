//! `endless-join`: code waits for the end of a task or channel that cannot end.

use interlock_source::internal::{NodeFacts, creation, stores};
use interlock_source::{LockClass, Node, NodeKind, Operation, Trees};

use crate::findings::finding::{Finding, place_of};
use crate::queries::branches::neighbours;
use crate::queries::calls::{calls_in_task, owner_and_name};
use crate::queries::polled::bound_to;
use crate::queries::stop_signals::is_join;
use crate::queries::wait_graph::touches_before;
use crate::queries::waits::{Task, Waits, drain_loop, is_receive, is_send};
use crate::queries::words::{SHUTS_DOWN, STOP_WORDS, has_word};
use crate::{Certainty, Level, LintContext, Subject, declare_lint};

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
    /// A join counts as shutdown after a signal, or in or after a function named like `stop`. A
    /// program that joins its endless tasks in order to keep running is not reported, nor is a
    /// local sender of a channel that a `loop` or `while` feeds.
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
        // A loop that nothing follows is meant to serve for ever.
        let drain = drain_loop(&trees, wait.operation).filter(|drain| {
            !drain.is_loop()
                || neighbours(*drain).any(|later| {
                    later.binding().or(later.receiver()).is_some() && drain.precedes(later)
                })
        });
        findings.extend(drain.and_then(|drain| open_channel(&trees, wait.operation, drain)));
        findings.extend(waits.joined_by(wait).into_iter().find_map(|task| {
            let mut reads = waits.in_body(task.body).into_iter();
            endless_task(&trees, task, wait.node).or_else(|| {
                reads.find_map(|read| {
                    open_channel(&trees, waits.all[read.wait].operation, wait.node)
                })
            })
        }));
    }
}

/// Reports the join of a task without an exit, after a signal or in a function that stops
/// something.
fn endless_task(trees: &Trees<'_>, task: Task<'_>, join: Node<'_>) -> Option<Finding> {
    if !task.spawn.runs_forever {
        return None;
    }
    let function = owner_and_name(join.body()).1;
    let earlier = || neighbours(join).filter(|node| node.precedes(join));
    let is_signalled = function == "drop"
        || earlier().any(|node| {
            node.path()
                .is_some_and(|path| path.ends_with("signal::ctrl_c"))
                || trees
                    .operations_at(node)
                    .iter()
                    .any(|wait| wait.name == "await" && is_receive(wait))
        });
    let mut names = earlier()
        .filter(|node| node.point().is_some())
        .map(Node::name)
        .chain([function]);
    let name = if is_signalled {
        None
    } else {
        Some(names.find(|name| has_word(name, STOP_WORDS))?)
    };

    let message = "this waits for a task that never ends, and nothing aborts it: shutdown hangs";
    let finding = Finding::new(&LINT, Certainty::Derived, place_of(join), message)
        .because(
            place_of(task.node),
            "the task is spawned here, and its loop has no exit",
        )
        .because(place_of(join), "waits here")
        .by_name(name, SHUTS_DOWN);
    Some(finding.with_help("abort the task before the join, or let its loop see a stop signal"))
}

/// Reports `waiter`, which needs the loop of `receive` to end, if it keeps a sender of that
/// channel.
fn open_channel<'t>(
    trees: &'t Trees<'_>,
    receive: &Operation,
    waiter: Node<'t>,
) -> Option<Finding> {
    let (drain, channel) = (drain_loop(trees, receive)?, creation(trees, receive)?);
    let sender = channel
        .parent()
        .filter(|user| user.kind() == NodeKind::Let)?
        .child(1)?
        .child(0)?;
    let related = trees.related(receive);
    if related.iter().any(|other| other.name.starts_with("close")) {
        return None;
    }
    // A channel that an endless loop feeds is not meant to close.
    let mut sends = related
        .iter()
        .filter(|other| is_send(other))
        .flat_map(|send| trees.node(send.node).ancestors());
    let is_fed = sends.any(|outer| matches!(outer.kind(), NodeKind::Loop | NodeKind::While));
    let mut waiters = [waiter]
        .into_iter()
        .chain(calls_in_task(trees, waiter.body().id))
        .filter(|_| !is_fed);
    let (holder, waiter) = waiters
        .find_map(|waiter| Some((kept_variable(sender, waiter)?, waiter)))
        .or_else(|| Some((kept_field(trees, sender, waiter)?, waiter)))?;

    let name = holder.name();
    let message = format!(
        "this waits until a channel closes, but its sender `{name}` is still alive: the wait never ends"
    );
    let at = |node: Node<'t>| place_of(node.child(0).filter(|_| node.is_loop()).unwrap_or(node));
    let mut finding = Finding::new(&LINT, Certainty::Derived, at(waiter), message)
        .with_subject(name)
        .because(place_of(holder), "this sender is still alive")
        .because(
            at(drain),
            "this loop only ends when all senders are dropped",
        )
        .with_help(format!("drop `{name}` before waiting"));
    finding.implies_deadlock = true;
    Some(if waiter == drain {
        finding
    } else {
        finding.because(at(waiter), "waits here")
    })
}

/// Returns `sender`, or a variable with its clone or a struct around it, if that is alive at
/// `waiter`.
fn kept_variable<'t>(sender: Node<'t>, waiter: Node<'t>) -> Option<Node<'t>> {
    let holders = sender
        .uses()
        .filter_map(Node::parent)
        .filter_map(|user| match user.kind() {
            NodeKind::FieldValue => bound_to(user.parent()?),
            _ => bound_to(user).filter(|_| user.name() == "clone"),
        });
    [sender].into_iter().chain(holders).find(|holder| {
        let block = holder
            .enclosing()
            .find(|outer| outer.kind() == NodeKind::Block);
        holder.kind() == NodeKind::Binding
            && holder.scope() == waiter.scope()
            && block.is_some_and(|block| block.contains(waiter))
            && (holder.uses().any(|used| waiter.precedes(used))
                || holder.uses().all(|used| {
                    let method = used.parent().filter(|call| {
                        call.receiver() == Some(used) && !call.name().ends_with("_owned")
                    });
                    let is_captured = used
                        .ancestors()
                        .any(|outer| outer.is_move() && !outer.contains(*holder));
                    used.primitive().is_some()
                        && (used.is_borrowed() || method.is_some())
                        && !is_captured
                }))
    })
}

/// Returns the field that stores `sender` beside the joined handle, if the joiner leaves it alone.
fn kept_field<'t>(trees: &'t Trees<'_>, sender: Node<'t>, join: Node<'t>) -> Option<Node<'t>> {
    let handle = trees
        .operations_at(join)
        .iter()
        .find(|operation| is_join(operation))?;
    let LockClass::Field { owner, .. } = trees.node(handle.subject).stored_in()? else {
        return None;
    };
    stores(trees, sender).into_iter().find(|field| {
        // An earlier call may have emptied an `Option`, but nothing relies on that in a `Drop`.
        let is_final = field.child(0).and_then(Node::primitive).is_some()
            || owner_and_name(join.body()).1 == "drop";
        field.kind() == NodeKind::FieldValue
            && is_final
            && field
                .parent()
                .is_some_and(|literal| literal.ty().path() == Some(owner.as_str()))
            && !touches_before(trees, join, field.name())
    })
}
