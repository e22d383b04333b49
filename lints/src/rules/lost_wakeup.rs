//! `lost-wakeup`: a notification can arrive when its waiter does not listen, and is not repeated.

use interlock_source::internal::{
    Behaviour, LibraryCall, NodeFacts, Object, creation, have_own_receivers,
};
use interlock_source::{Body, BodyKind, Node, NodeKind, Operation, PointKind, Primitive, Trees};

use crate::findings::finding::{Finding, place_of};
use crate::findings::step::StepKind;
use crate::queries::calls::callers;
use crate::queries::conditions::{
    Access, accesses, changes_before, conditions, run_on_several_threads, tested_by,
};
use crate::queries::late_tasks::late_spawn;
use crate::queries::polled::{
    awaits, bound_to, branch_polling, is_timeout, leaves, other_branches, reach,
};
use crate::queries::words::{IS_ONE_OBJECT, is_result_of};
use crate::{Certainty, Level, LintContext, Subject, declare_lint};

declare_lint! {
    /// ## What it finds
    /// - `notified()` is created after the check, anew in each turn, or by a task that starts
    ///   late, against `notify_waiters`.
    /// - A condvar's state changes without its mutex or never, or its wait has no predicate or loop.
    /// - `notify_one` announces a flag that several threads wait for, on one object.
    /// - The error of `watch::Sender::send` is ignored, and no receiver is kept.
    ///
    /// ## Why it matters
    /// The waiter sleeps for ever, although the event that it waits for has happened.
    ///
    /// ## Fires
    /// ```rust,fires
    /// use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
    /// struct Latch { open: AtomicBool, bell: tokio::sync::Notify }
    /// impl Latch {
    ///     async fn wait(&self) {
    ///         if !self.open.load(SeqCst) {
    ///                     //^^^^^^^^^^^^ `open` is checked here
    ///             self.bell.notified().await;
    ///                     //^^^^^^^^^^ the waiter only listens from here on
    ///         }
    ///     }
    ///     fn open(&self) {
    ///         self.open.store(true, SeqCst);
    ///         self.bell.notify_waiters();
    ///                 //^^^^^^^^^^^^^^^^ this wakes only those that already listen
    ///     }
    /// }
    /// ```
    ///
    /// ## Silent
    /// ```rust,silent
    /// use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
    /// struct Latch { open: AtomicBool, bell: tokio::sync::Notify }
    /// impl Latch {
    ///     async fn wait(&self) {
    ///         let rung = self.bell.notified();
    ///         if !self.open.load(SeqCst) { rung.await; }
    ///     }
    ///     fn open(&self) { self.open.store(true, SeqCst); self.bell.notify_waiters(); }
    /// }
    /// ```
    ///
    /// ## Limits
    /// A wait that times out and checks again is not reported. State is matched by name.
    pub(crate) static LINT = {
        id: "lost-wakeup",
        level: Level::Warn,
        summary: "a notification can arrive while its waiter does not listen",
        subject: Subject::Calls,
    }
}

/// The step of a notification that is not stored.
const ONLY_LISTENERS: &str = "this wakes only those that already listen";

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    let trees = context.workspace.trees();
    for operation in trees.operations() {
        let find = match (operation.primitive, operation.name.as_str()) {
            (Primitive::Notify, "notified") => missed_broadcast,
            (Primitive::Condvar, "wait") => unguarded_wait,
            (Primitive::Condvar | Primitive::Notify, "notify_one" | "notify_all") => bad_notify,
            (Primitive::Sender, "send") if operation.ty == "tokio::sync::watch::Sender" => {
                unheard_send
            }
            _ => continue,
        };
        let body = context.workspace.body(operation.body);
        if !context.workspace.is_non_production(body) {
            findings.extend(find(&trees, operation));
        }
    }
}

/// Returns the operations with these names on the object of `operation`.
fn others<'t>(trees: &'t Trees<'_>, operation: &Operation, names: &[&str]) -> Vec<Node<'t>> {
    let related = trees.related(operation).into_iter();
    let named = related.filter(|other| names.contains(&other.name.as_str()));
    named.map(|other| trees.node(other.node)).collect()
}

fn finding_at(node: Node<'_>, message: impl Into<String>) -> Finding {
    let assumption = Certainty::Assumed("no later notification follows".to_owned());
    Finding::new(&LINT, assumption, place_of(node), message)
}

/// Finds a `notified()` that can be created after the `notify_waiters` that was meant for it.
fn missed_broadcast(trees: &Trees<'_>, operation: &Operation) -> Option<Finding> {
    // A `notify_one` next to the broadcast leaves a permit for a late waiter.
    let permits = others(trees, operation, &["notify_one"]);
    let mut notifiers = others(trees, operation, &["notify_waiters"]);
    notifiers.retain(|notifier| {
        permits
            .iter()
            .all(|one| one.body().id != notifier.body().id)
    });
    let first = *notifiers.first()?;

    let listen = trees.node(operation.node);
    let mut listens = vec![listen];
    if conditions(listen.scope()).next().is_none() {
        // The future of an `async fn` only listens once it is polled.
        let is_lazy = listen.body().kind == BodyKind::AsyncFunction;
        let start = |call| poll_of(call).filter(|_| is_lazy).unwrap_or(call);
        let is_retried = |call: &Node<'_>| is_timed(listen) && call.enclosing().any(Node::is_loop);
        listens.extend(
            callers(trees, listen)
                .filter(|call| !is_retried(call))
                .map(start),
        );
    }
    let found = listens.into_iter().find_map(|listen| {
        let late = |notifier: &Node<'_>| late_listener(trees, listen, *notifier);
        let checked = notifiers.iter().find_map(late);
        checked.or_else(|| renewed_listener(listen, first))
    });
    let unstarted = |notifier: &Node<'_>| unstarted_listener(trees, listen, *notifier);
    found.or_else(|| notifiers.iter().find_map(unstarted))
}

/// Finds a task that is spawned before `notifier` runs, and that listens only afterwards.
fn unstarted_listener(trees: &Trees<'_>, listen: Node<'_>, notifier: Node<'_>) -> Option<Finding> {
    let (spawn, stop) = late_spawn(trees, listen, notifier)?;
    let message = "a task that does not listen yet misses the notification";
    let finding = finding_at(notifier, message)
        .by_name(stop, "tells a task to stop")
        .with_step(
            StepKind::ListenerSpawn,
            place_of(spawn),
            "the task is spawned here",
        )
        .with_step(StepKind::Notification, place_of(notifier), ONLY_LISTENERS)
        .because(place_of(listen), "the task only listens from here on");
    Some(finding.with_help("use a `watch` channel or a token, which keeps its state"))
}

/// Returns `true` if a timer ends the wait at `poll`.
fn is_timed(poll: Node<'_>) -> bool {
    let is_timer = |arm: Node<'_>| {
        let mut timers = [Behaviour::Sleeps, Behaviour::Ticks, Behaviour::TimesOut].into_iter();
        arm.child(0)
            .is_some_and(|future| timers.any(|timer| is_result_of(future, timer)))
    };
    poll.enclosing().any(is_timeout)
        || branch_polling(poll).is_some_and(|arm| other_branches(arm).any(is_timer))
}

/// Returns `true` if `code` waits for the same notification as `listen`.
fn listens_like(code: Node<'_>, listen: Node<'_>) -> bool {
    code.own_descendants()
        .any(|other| other.is_same_expression(listen))
}

/// Returns the last use of the variable that holds `future`.
fn poll_of(future: Node<'_>) -> Option<Node<'_>> {
    let pinned = future
        .parent()
        .filter(|user| user.does(Behaviour::WrapsFuture));
    bound_to(pinned.unwrap_or(future))?.uses().last()
}

/// Finds a check of the notifier's state after which `listen` starts to listen.
fn late_listener(trees: &Trees<'_>, listen: Node<'_>, notifier: Node<'_>) -> Option<Finding> {
    let poll = poll_of(listen).unwrap_or(listen);
    let turn = listen.enclosing().find(|outer| outer.is_loop());

    // A future that replaces a finished one is made before the check of the next turn.
    let is_renewed = listen
        .parent()
        .is_some_and(|user| user.does(Behaviour::Overwrites));
    let is_retried =
        || turn.is_some() || callers(trees, listen).any(|call| call.enclosing().any(Node::is_loop));
    if is_renewed || is_timed(poll) && is_retried() {
        return None;
    }

    let changes = changes_before(trees, notifier);
    let body = listen.scope();
    let tested = conditions(body).flat_map(|condition| tested_by(trees, condition));
    let drained = turn.into_iter().flat_map(|turn| accesses(trees, turn));
    let handlers: Vec<Node<'_>> = branch_polling(poll)
        .into_iter()
        .flat_map(other_branches)
        .collect();
    let checks: Vec<Access<'_>> = tested
        .chain(drained)
        .filter(|check| {
            !handlers
                .iter()
                .any(|arm| arm.contains(check.at.outermost()))
        })
        .filter(|check| changes.iter().any(|change| change.meets(trees, check)))
        .collect();

    let is_covered = |check: &Access<'_>| {
        let at = check.at.outermost();
        listen.precedes(at) && at.precedes(poll) || is_held_at(at, listen)
    };
    let is_earlier = |check: &&Access<'_>| {
        let at = check.at.outermost();
        // A loop that has its own wait has dealt with its check.
        let is_settled = at
            .enclosing()
            .any(|outer| outer.is_loop() && !outer.contains(listen) && listens_like(outer, listen));
        !is_settled && (at.precedes(listen) || turn.is_some_and(|turn| turn.contains(at)))
    };
    if checks.iter().any(is_covered) {
        return None;
    }
    let check = checks.iter().find(is_earlier)?;
    let message = format!("a notification after the check of `{}` is lost", check.name);
    let is_traced = changes
        .iter()
        .any(|change| check.namesake(trees, change).is_none());
    let finding = finding_at(listen, message)
        .with_subject(check.name)
        .by_name((!is_traced).then_some(check.name), IS_ONE_OBJECT)
        .reaching(&check.at, format!("`{}` is checked here", check.name))
        .with_step(StepKind::Notification, place_of(notifier), ONLY_LISTENERS)
        .because(place_of(listen), "the waiter only listens from here on");
    Some(finding.with_help("call `notified()` before the check, and await it afterwards"))
}

/// Returns `true` if `lock` is an acquisition whose guard is still in a variable at `later`.
fn is_held_at(lock: Node<'_>, later: Node<'_>) -> bool {
    let unwraps = |user: &Node<'_>| user.kind() == NodeKind::Await || user.does(Behaviour::Unwraps);
    let mut values = [lock]
        .into_iter()
        .chain(lock.enclosing().take_while(unwraps));
    let guard = lock.acquisition().and(values.find_map(bound_to));
    guard.is_some_and(|guard| {
        let mut users = guard.uses().filter_map(Node::parent);
        let is_dropped = users.any(|user| user.does(Behaviour::Drops) && user.precedes(later));
        let scope = guard.ancestors().nth(1);
        !is_dropped && guard.precedes(later) && scope.is_some_and(|block| block.contains(later))
    })
}

/// Finds a `select!` in a loop that does not listen while the handler of another branch awaits.
fn renewed_listener(listen: Node<'_>, notifier: Node<'_>) -> Option<Finding> {
    let arm = branch_polling(listen).filter(|arm| arm.child(0) == Some(listen))?;
    let turn = arm.enclosing().find(|outer| outer.is_loop())?;
    let select = arm.parent().filter(|_| listen.binding().is_none())?;

    // A loop that tests anything else may notice the event in another way.
    let is_tested = conditions(turn).any(|condition| !select.contains(condition));
    let handlers = other_branches(arm).filter(|other| !leaves(*other, turn));
    let mut pauses = handlers
        .filter_map(Node::last_child)
        .flat_map(awaits)
        .chain(awaits(turn).filter(|pause| !select.contains(*pause)));
    let pause = pauses.find(|pause| !is_tested && !listens_like(*pause, listen))?;
    let finding = finding_at(
        listen,
        "a notification between two turns of the loop is lost",
    )
    .because(
        place_of(listen),
        "each turn of the loop creates a new future to wait with",
    )
    .because(place_of(pause), "nothing listens during this await")
    .with_step(StepKind::Notification, place_of(notifier), ONLY_LISTENERS);
    Some(finding.with_help("create the future before the loop, or use a `watch` channel or token"))
}

/// Returns the acquisition of the guard that a condvar's `wait` is given.
fn lock_of(wait: Node<'_>) -> Option<Node<'_>> {
    let guard = wait.child(1)?;
    let value = guard.definition().unwrap_or(guard);
    value
        .descendants()
        .find(|node| node.acquisition().is_some())
}

/// Finds a condvar's `wait` that no test under its mutex precedes, or that no loop repeats.
fn unguarded_wait(trees: &Trees<'_>, operation: &Operation) -> Option<Finding> {
    let wait = trees.node(operation.node);
    let lock = lock_of(wait)?;
    let notifier = *others(trees, operation, &["notify_one", "notify_all"]).first()?;

    let is_between = |condition: Node<'_>| lock.precedes(condition) && condition.precedes(wait);
    let is_tested = conditions(wait.scope()).any(is_between);
    let is_repeated = wait.enclosing().any(Node::is_loop)
        || callers(trees, wait).any(|call| call.enclosing().any(Node::is_loop));
    let (message, kind, outcome) = if !is_tested {
        (
            "the wait tests no condition under its mutex",
            StepKind::Notification,
            ONLY_LISTENERS,
        )
    } else if !is_repeated && operation.ty == "std::sync::Condvar" {
        (
            "the condition is not tested again after the wait",
            StepKind::Plain,
            "the wait may end without this, or after another thread has used up the change",
        )
    } else {
        return None;
    };
    let finding = finding_at(wait, message)
        .because(place_of(wait), "waits here")
        .with_step(kind, place_of(notifier), outcome);
    Some(finding.with_help("test the condition under the mutex in a loop, as `wait_while` does"))
}

/// Finds a notification that can miss a waiter, or that wakes too few.
fn bad_notify(trees: &Trees<'_>, operation: &Operation) -> Option<Finding> {
    let notify = trees.node(operation.node);
    let waits = others(trees, operation, &["wait", "wait_while"]);
    let unlocked = waits.iter().find_map(|wait| {
        unlocked_change(trees, notify, *wait).or_else(|| no_change(trees, notify, *wait))
    });
    unlocked.or_else(|| single_wakeup(trees, operation))
}

/// Finds a notification for a loop that tests only its guard, whose mutex no other code locks.
fn no_change(trees: &Trees<'_>, notify: Node<'_>, wait: Node<'_>) -> Option<Finding> {
    let (workspace, lock) = (trees.workspace(), lock_of(wait)?.acquisition()?);
    let guard = wait.child(1)?.binding()?;
    let test = wait
        .enclosing()
        .find(|outer| outer.kind() == NodeKind::While)?
        .child(0)?;
    test.descendants()
        .all(|part| part.kind() == NodeKind::Operator || part.binding() == Some(guard))
        .then_some(())?;

    // A lock near the notification may be the waiter's mutex under another name.
    let notifiers: Vec<_> = callers(trees, notify)
        .chain([notify])
        .map(|call| call.body().id)
        .collect();
    let may_change = |body: &Body| {
        body.points.iter().any(|point| match &point.kind {
            PointKind::Acquire(other) if notifiers.contains(&body.id) => other.span != lock.span,
            PointKind::Acquire(other) => {
                other.span != lock.span && workspace.may_be_one_lock(&other.lock, &lock.lock)
            }
            _ => false,
        })
    };
    let finding = finding_at(
        notify,
        "the waiter is notified, but nothing changes what it tests",
    )
    .because(
        place_of(test),
        "the waiter tests this, under a mutex that only it locks",
    )
    .because(place_of(notify), "it wakes up, and waits again for ever")
    .with_help("lock the mutex and change the condition before the notification");
    (!workspace.bodies().iter().any(may_change)).then_some(finding)
}

/// Returns the predicate of a `wait_while`, or the conditions in the loop around another wait.
fn predicates(wait: Node<'_>) -> Vec<Node<'_>> {
    let turn = wait.enclosing().filter(|outer| outer.is_loop()).last();
    let code = conditions(turn.unwrap_or(wait.scope()));
    code.chain(wait.child(2)).collect()
}

/// Finds state that `wait` tests, and that changes before `notify` without the waiter's mutex.
fn unlocked_change(trees: &Trees<'_>, notify: Node<'_>, wait: Node<'_>) -> Option<Finding> {
    let lock = lock_of(wait)?;
    let mutex = Object::of(lock, &[])?.name();
    let predicates = predicates(wait)
        .into_iter()
        .filter(|predicate| lock.precedes(*predicate));
    let checks: Vec<Access<'_>> = predicates
        .flat_map(|predicate| tested_by(trees, predicate))
        .collect();

    let changes = changes_before(trees, notify);
    let (change, check) = changes.iter().find_map(|change| {
        let mut others = checks.iter().filter(|check| check.name != mutex);
        Some((change, others.find(|check| check.meets(trees, change))?))
    })?;

    // Any other lock may be the waiter's mutex under another name.
    let is_other_lock = |access: &Access<'_>| {
        access.at.node.acquisition().is_some() && !access.meets(trees, change)
    };
    let is_locked = changes.iter().any(is_other_lock)
        || callers(trees, notify).any(|call| !call.held().is_empty());
    let message = format!("`{}` changes without the mutex of its waiter", change.name);
    let finding = finding_at(notify, message)
        .with_subject(change.name)
        .by_name(check.namesake(trees, change), IS_ONE_OBJECT)
        .reaching(&check.at, format!("the waiter tests `{}`", check.name))
        .reaching(&change.at, format!("it changes here, without `{mutex}`"))
        .with_step(StepKind::Notification, place_of(notify), ONLY_LISTENERS)
        .because(place_of(wait), "the waiter then sleeps for ever")
        .with_help(format!(
            "lock `{mutex}` between the change and the notification"
        ));
    (!is_locked).then_some(finding)
}

/// Returns the name of the flag that `node` sets to `value`.
fn flag_set(node: Node<'_>, value: &str) -> Option<&'static str> {
    let (target, own) = match node.kind() {
        NodeKind::Assign => (node.child(1)?, node.child(0)?),
        _ if node.does(Behaviour::Overwrites) => (node.child(0)?, node.child(1)?),
        _ => return None,
    };
    Some(
        Object::of(target, &[])
            .filter(|_| own.name() == value)?
            .name(),
    )
}

/// Finds a `notify_one` for a flag that several threads wait for, and that none of them resets.
fn single_wakeup(trees: &Trees<'_>, operation: &Operation) -> Option<Finding> {
    let notify = trees.node(operation.node);
    if notify.name() != "notify_one" || notify.enclosing().any(Node::is_loop) {
        return None;
    }
    let before = notify
        .scope()
        .own_descendants()
        .filter(|node| node.precedes(notify));
    let flag = before.filter_map(|node| flag_set(node, "true")).last()?;

    let names_flag =
        |node: Node<'_>| Object::of(node, &[]).is_some_and(|object| object.name() == flag);
    let tests_flag = |code: Node<'_>| !reach(trees, code, names_flag).is_empty();
    let mut waits = others(trees, operation, &["wait", "wait_while", "notified"]);
    waits.retain(|wait| predicates(*wait).into_iter().any(tests_flag));

    // A waiter may pass the notification on, or take the flag for itself.
    let wakes = others(
        trees,
        operation,
        &["notify_one", "notify_all", "notify_waiters"],
    );
    let is_passed_on = waits.iter().chain([&notify]).any(|node| {
        let mut code = node.scope().descendants();
        code.any(|part| {
            part != notify && wakes.contains(&part) || flag_set(part, "false") == Some(flag)
        })
    });
    let bodies: Vec<_> = waits.iter().map(|wait| wait.body().id).collect();
    if is_passed_on || !run_on_several_threads(trees, &bodies) || have_own_receivers(trees, &waits)
    {
        return None;
    }
    let finding = finding_at(
        notify,
        format!("only one of the waiters for `{flag}` is woken"),
    )
    .with_subject(flag)
    .because(
        place_of(*waits.first()?),
        "several threads or tasks wait here",
    )
    .because(
        place_of(notify),
        "this wakes one, and the others sleep for ever",
    );
    Some(
        finding
            .by_name(Some(flag), IS_ONE_OBJECT)
            .with_help("wake all waiters"),
    )
}

/// Finds an ignored `send` on a `watch` channel that may have no receiver yet.
fn unheard_send(trees: &Trees<'_>, operation: &Operation) -> Option<Finding> {
    let send = trees.node(operation.node);
    let result = send
        .parent()
        .filter(|user| user.does(Behaviour::DropsError))
        .unwrap_or(send);
    let user = result.parent()?;
    let is_ignored = user.kind() == NodeKind::Statement || user.child(1).is_some_and(is_unused);
    let made = creation(trees, operation)?;
    // Nothing subscribes to an object that is being dropped.
    if !is_ignored || !drops_receiver(made) || send.body().item.ends_with("::drop") {
        return None;
    }

    let mut readers = others(
        trees,
        operation,
        &["borrow", "borrow_and_update", "wait_for"],
    );
    let changes = others(trees, operation, &["changed"]);
    readers.retain(|reader| !changes.iter().any(|change| change.precedes(*reader)));
    let finding = finding_at(
        send,
        "the value is discarded while the channel has no receiver",
    )
    .because(place_of(made), "no receiver is kept")
    .because(place_of(send), "`send` fails, and does not store the value")
    .because(
        place_of(*readers.first()?),
        "a later reader sees the old value",
    );
    Some(finding.with_help("use `send_replace`, which always stores the value"))
}

/// Returns `true` for `_`, and for a variable that is never used.
fn is_unused(pattern: Node<'_>) -> bool {
    match pattern.kind() {
        NodeKind::Binding => pattern.uses().next().is_none(),
        kind => kind == NodeKind::Wildcard,
    }
}

/// Returns `true` if the call that creates a `watch` channel leaves it without a receiver.
fn drops_receiver(made: Node<'_>) -> bool {
    let user = made.parent().unwrap_or(made);
    let receiver = user.child(1).and_then(|pair| pair.child(1));
    let subscribes = |node: Node<'_>| {
        node.body().id == made.body().id && node.does_or_wraps(Behaviour::Subscribes)
    };
    match (made.name(), user.kind(), receiver) {
        _ if made.scope().descendants().any(subscribes) => false,
        ("new", ..) | (_, NodeKind::Field, _) => true,
        // A named receiver lives as long as its function, which may be the program's main loop.
        (_, NodeKind::Let, Some(receiver)) if receiver.kind() == NodeKind::Binding => {
            let mut uses = receiver.uses().filter_map(Node::parent);
            let is_brief = awaits(made.scope()).all(|pause| !made.precedes(pause));
            uses.next()
                .map_or(is_brief, |user| user.does(Behaviour::Drops))
        }
        (_, NodeKind::Let, Some(receiver)) => is_unused(receiver),
        _ => false,
    }
}
