//! `futurelock`: a task waits for a resource that one of its own futures has, and does not poll
//! that future meanwhile.

use interlock_source::internal::{Behaviour, LibraryCall, NodeFacts, creations};
use interlock_source::{LockFamily, Mode, Node, NodeKind, Primitive, Trees, Wait};

use crate::findings::finding::{Finding, place_of};
use crate::findings::step::StepKind;
use crate::queries::polled::{
    Reached, awaits, bound_to, branch_polling, is_timeout, leaves, other_branches,
    polling_functions, reach, timeout_handler,
};
use crate::queries::siblings::{Blocked, blocked_siblings};
use crate::{Certainty, Level, LintContext, Subject, declare_lint};

declare_lint! {
    /// ## What it finds
    /// A task waits for an async lock, a permit, a pooled connection or a channel slot while it no
    /// longer polls a future that needs the same one. That future is borrowed by `select!`,
    /// `timeout` or `poll!`, waits in a buffered stream or `FuturesUnordered`, or shares its task
    /// with one that calls `block_on`.
    ///
    /// ## Why it matters
    /// The resource goes to the future that asked first, which cannot release it. The task hangs.
    ///
    /// ## Fires
    /// ```rust,fires
    /// async fn report(events: tokio::sync::mpsc::Sender<u8>, mut tick: tokio::time::Interval) {
    ///     let mut last = Box::pin(events.send(0));
    ///                                  //^^^^^^^ a future holds `events` or is queued for it
    ///     tokio::select! {
    ///         _ = &mut last => {}
    ///                //^^^^ that future is polled here, and then left waiting
    ///         _ = tick.tick() => { events.send(1).await.ok(); }
    ///                                   //^^^^^^^ the task waits for `events`
    ///     }
    /// }
    /// ```
    ///
    /// ## Silent
    /// ```rust,silent
    /// async fn report(events: tokio::sync::mpsc::Sender<u8>, mut tick: tokio::time::Interval) {
    ///     tokio::select! {
    ///         _ = events.send(0) => {}
    ///         _ = tick.tick() => { events.send(1).await.ok(); }
    ///     }
    /// }
    /// ```
    ///
    /// ## Limits
    /// Futures kept in fields are missed. A mutex in the handler of another branch is left to
    /// `reentrant-lock`.
    pub(crate) static LINT = {
        id: "futurelock",
        level: Level::Warn,
        summary: "a task waits for a resource that a future it no longer polls holds or is queued for",
        subject: Subject::Calls,
    }
}

/// Other calls that make a function worth searching.
const POLLS: [&str; 8] = [
    "for_each",
    "next",
    "now_or_never",
    "poll_immediate",
    "timeout",
    "timeout_at",
    "try_for_each",
    "try_next",
];

/// Futures that are started and then left unpolled.
struct Pause<'t> {
    /// The place that polls the futures.
    poll: Node<'t>,
    /// The expressions that create the futures.
    futures: Vec<Node<'t>>,
    /// The code that runs while they are not polled.
    meanwhile: Vec<Node<'t>>,
}

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    let trees = context.workspace.trees();

    let functions = polling_functions(&trees, |name| {
        Behaviour::Buffers.has_name(name) || POLLS.contains(&name)
    });

    for node in functions.into_iter().flat_map(Node::descendants) {
        let pause = paused_stream(&trees, node).or_else(|| paused_future(node));
        findings.extend(pause.and_then(|pause| finding(&trees, &pause)));
    }
    findings.extend(blocked_siblings(&trees).iter().map(blocked_finding));
}

fn blocked_finding(blocked: &Blocked<'_>) -> Finding {
    let lock = blocked
        .holder
        .object()
        .map_or("lock", |object| object.name());
    let assumption = Certainty::Assumed(format!("`{lock}` is contended when the task blocks"));
    let message = format!("the task blocks for `{lock}` behind a future that it no longer polls");
    Finding::new(&LINT, assumption, place_of(blocked.block.node), message)
        .because(place_of(blocked.poll), "one task polls several futures")
        .reaching(
            &blocked.holder,
            format!("one holds `{lock}` or is queued for it"),
        )
        .through_calls_to(&blocked.block)
        .with_step(
            StepKind::BlockedTask,
            place_of(blocked.block.node),
            "another blocks the task here, for ever",
        )
        .with_subject(lock)
        .with_help("await the lock, or spawn each future as a task of its own")
}

/// Returns the pause of the future that the variable `poll` lends to a `select!` or `timeout`.
fn paused_future(poll: Node<'_>) -> Option<Pause<'_>> {
    let binding = poll.binding()?;
    let borrowed = poll.parent().filter(|user| user.does(Behaviour::Views));
    let poller = borrowed.unwrap_or(poll).parent()?;
    let is_polled_once = poller.does(Behaviour::PollsOnce);
    let mut meanwhile: Vec<Node<'_>> = match poller.kind() {
        NodeKind::SelectArm => other_branches(poller)
            .filter_map(Node::last_child)
            .collect(),
        _ if is_timeout(poller) => vec![timeout_handler(poller)?],
        _ if is_polled_once => Vec::new(),
        _ => return None,
    };

    // A future that is moved in is dropped before any handler runs.
    let future = creation(poll)?;
    let scope = binding
        .enclosing()
        .find(|outer| outer.kind() == NodeKind::Block)?;
    let inside = || poll.enclosing().take_while(|outer| *outer != scope);
    let repeats = inside().find(|outer| outer.is_loop());
    let is_borrowed =
        borrowed.or(repeats).is_some() || binding.uses().nth(1).is_some() || poll.is_borrowed();

    let goes_on = |handler: &Node<'_>| match repeats {
        Some(_) => handler
            .descendants()
            .any(|node| node.kind() == NodeKind::Break),
        None => !leaves(*handler, scope),
    };
    if is_polled_once || poller.kind() == NodeKind::SelectArm && meanwhile.iter().any(goes_on) {
        meanwhile.extend(
            scope
                .children()
                .filter(|statement| statement.id() > poll.id()),
        );
    }
    is_borrowed.then_some(Pause {
        poll,
        futures: vec![future],
        meanwhile,
    })
}

/// Returns the call or async block that a variable holds.
fn creation(value: Node<'_>) -> Option<Node<'_>> {
    match value.kind() {
        NodeKind::Variable => creation(value.definition()?),
        _ if value.does(Behaviour::WrapsFuture) => creation(value.child(0)?),
        NodeKind::Call | NodeKind::MethodCall | NodeKind::Async => Some(value),
        _ => None,
    }
}

/// Returns the pause of the concurrent stream whose items the call `poll` consumes.
fn paused_stream<'t>(trees: &'t Trees<'_>, poll: Node<'t>) -> Option<Pause<'t>> {
    let stream = poll.receiver()?;
    let meanwhile = match poll.parent()?.kind() {
        NodeKind::SelectArm if poll.does(Behaviour::PollsNext) => {
            let arms = poll.ancestors().nth(1)?.children();
            arms.filter_map(Node::last_child).collect()
        }
        NodeKind::Await if poll.does(Behaviour::PollsNext) => {
            vec![
                poll.enclosing()
                    .find(|outer| outer.is_loop())?
                    .last_child()?,
            ]
        }
        _ if poll.does(Behaviour::AwaitsClosure) => vec![poll.last_child()?],
        _ => return None,
    };

    let futures = members(trees, stream)?;
    Some(Pause {
        poll,
        futures,
        meanwhile,
    })
}

/// Returns the expressions that create the futures which a stream runs at once.
fn members<'t>(trees: &'t Trees<'_>, stream: Node<'t>) -> Option<Vec<Node<'t>>> {
    match stream.kind() {
        NodeKind::Variable => {
            let value = stream.definition()?;
            if !value.does(Behaviour::Creates) {
                return members(trees, value);
            }
            let calls = stream.binding()?.uses().filter_map(Node::parent);
            let pushes = calls.filter(|call| call.does(Behaviour::Stores));
            let pushed = pushes.filter_map(|call| creation(call.last_child()?));
            let futures = Vec::from_iter(pushed.chain([value]));
            let is_set = futures
                .iter()
                .any(|future| !reach(trees, *future, queues).is_empty())
                && stream
                    .ty()
                    .walk()
                    .any(|ty| matches!(ty.name(), "FuturesOrdered" | "FuturesUnordered"));
            is_set.then_some(futures).or_else(|| members(trees, value))
        }
        NodeKind::MethodCall if stream.does(Behaviour::Buffers) => {
            let is_single = stream.last_child()?.name() == "1";
            let futures = creation(stream.receiver()?).filter(|_| !is_single)?;
            Some(vec![futures])
        }
        NodeKind::MethodCall | NodeKind::Call | NodeKind::Macro => match stream.targets()[..] {
            [helper] => {
                let mut result = trees
                    .of(helper)?
                    .last_child()?
                    .last_child()?
                    .own_descendants();
                result
                    .any(|node| node.does(Behaviour::Buffers))
                    .then(|| vec![stream])
            }
            _ => members(trees, stream.child(0)?),
        },
        _ => None,
    }
}

/// Returns `true` if `node` queues for a resource that is handed to the first waiter.
fn queues(node: Node<'_>) -> bool {
    if let Some(acquisition) = node.acquisition() {
        return acquisition.wait == Wait::Task;
    }
    let Some(resource) = node.receiver() else {
        return false;
    };
    match node.name() {
        "send" | "reserve" | "reserve_owned" => {
            resource.content_type() == Some("tokio::sync::mpsc::Sender")
        }
        "acquire" | "begin" | "get" => resource.primitive() == Some(Primitive::Permits),
        _ => false,
    }
}

/// Returns the mode in which `node` takes a mutex or reader-writer lock.
fn lock_mode(node: Node<'_>) -> Option<Mode> {
    let lock = node.acquisition()?;
    (lock.family != LockFamily::Semaphore).then_some(lock.mode)
}

/// Returns `true` if the futures are certainly left unpolled for as long as `wait` lasts.
fn is_stuck(pause: &Pause<'_>, wait: &Reached<'_>) -> bool {
    let at = wait.outermost();
    let is_member = pause.futures.iter().any(|future| future.contains(at));
    let is_raced = |frame: Node<'_>| {
        let mut around = frame
            .ancestors()
            .take_while(|outer| !outer.contains(pause.poll));
        branch_polling(frame).is_some() || around.any(is_timeout)
    };
    let is_bounded = wait.frames().any(is_raced);
    // `reentrant-lock` decides on locks in the handlers of a borrowed future, path by path.
    let is_statement = |node: &Node<'_>| {
        node.parent()
            .is_some_and(|block| block.kind() == NodeKind::Block)
    };
    let is_in_handler = pause.poll.binding().is_some()
        && pause
            .poll
            .ancestors()
            .find(is_statement)
            .is_some_and(|statement| statement.contains(at));
    let is_reported = lock_mode(wait.node).is_some() && is_in_handler;

    // Any use of the future's variable may poll or drop it.
    let is_polling =
        |node: &Node<'_>| node.kind() == NodeKind::Await || node.does_or_wraps(Behaviour::Joins);
    let statement = at.ancestors().find(is_polling);
    let mut uses = pause.poll.binding().into_iter().flat_map(Node::uses);
    let is_resumed = uses.any(|used| {
        let is_later = used.id() > pause.poll.id();
        is_later && (used.precedes(at) || statement.is_some_and(|wait| wait.contains(used)))
    });
    let is_unpolled = bound_to(at).is_some();
    !(is_member || is_bounded || is_reported || is_resumed || is_unpolled)
}

/// Returns `true` if the guard that `node` acquires is held at an await.
fn is_held_over_await(node: Node<'_>) -> bool {
    let mut held = awaits(node.scope()).flat_map(Node::held);
    held.any(|held| held.acquisition.span == node.span())
}

/// Returns `true` if the resource of `node` is created with a literal capacity other than 1.
fn has_spare_capacity(trees: &Trees<'_>, node: Node<'_>) -> bool {
    let origins = node
        .receiver()
        .map(|resource| trees.origins(resource))
        .unwrap_or_default();
    creations(trees, &origins).any(|call| {
        call.child(0)
            .and_then(Node::integer)
            .is_some_and(|capacity| capacity != 1)
    })
}

fn finding<'t>(trees: &'t Trees<'_>, pause: &Pause<'t>) -> Option<Finding> {
    let queued = |code: &Node<'t>| reach(trees, *code, queues);
    let holders: Vec<Reached<'t>> = pause.futures.iter().flat_map(queued).collect();
    holders.first()?;
    let waits = pause.meanwhile.iter().flat_map(queued);

    let (holder, wait, object) = waits
        .filter(|wait| is_stuck(pause, wait))
        .find_map(|wait| {
            let object = wait.object()?;
            let is_read = |queued: &Reached<'_>| lock_mode(queued.node) == Some(Mode::Shared);
            let mut same = holders
                .iter()
                .filter(|holder| holder.object().as_ref() == Some(&object));
            let holder = same.find(|holder| !(is_read(holder) && is_read(&wait)))?;
            Some((holder, wait, object.to_string()))
        })?;

    // One future takes only one of several permits. A lock that is never held over an await is
    // rarely contended.
    let is_unlikely = match (pause.poll.kind(), lock_mode(holder.node)) {
        (NodeKind::Variable, _) => has_spare_capacity(trees, holder.node),
        (_, Some(_)) => !(is_held_over_await(holder.node) || is_held_over_await(wait.node)),
        (_, None) => false,
    };
    let assumption = format!("`{object}` is exhausted when the polling stops");
    let message = format!("the task waits for `{object}` behind a future that it no longer polls");
    let primary = place_of(wait.outermost());
    let finding = Finding::new(&LINT, Certainty::Assumed(assumption), primary, message)
        .with_subject(&object)
        .reaching(
            holder,
            format!("a future holds `{object}` or is queued for it"),
        )
        .because(
            place_of(pause.poll),
            "that future is polled here, and then left waiting",
        )
        .reaching(
            &wait,
            format!("the task waits for `{object}` here, for ever"),
        )
        .with_help("spawn the future so that it keeps running, or drop it before waiting");
    Some(match is_unlikely {
        true => finding.capped(Level::Note, "the resource is rarely exhausted"),
        false => finding,
    })
}
