//! The waits of a workspace other than those for locks, and the code that ends each of them.
//!
//! A wait under a timeout, or in a `select!` with other branches, can end in another way and is not
//! listed.
//!
//! | wait | ends when | the other party is held up by |
//! | --- | --- | --- |
//! | send on a bounded channel | the receiver reads | a lock or wait in the receiver's loop, or before it |
//! | receive, notification, barrier | the other side signals | a lock on the way to every signal |
//! | reply to a request | the receiver answers | a wait in the receiver's loop |
//! | join | the task ends | any lock or wait of the task |
//! | permit, pooled connection | a holder releases one | a second permit that the holder needs |
//! | job of a thread pool | a thread is free | jobs that wait for the pool or a lock |
//! | initialiser of a cell | it returns | a use of the same cell |

use interlock_source::internal::{Behaviour, LibraryCall, creations};
use interlock_source::{
    Acquisition, Body, ChainStep, Effect, Node, NodeKind, Operation, Origin, Point, PointKind,
    Primitive, Spawn, Trees, Workspace,
};

use crate::queries::branches::neighbours;
use crate::queries::calls::calls_in_task;
use crate::queries::holders::owner;
use crate::queries::looping_tasks::exits;
use crate::queries::routes::Routes;

/// The most parties between a wait and the acquisition that holds it up.
const MAX_RELAYS: u32 = 1;

/// Methods that take a message out of a channel, and wait until there is one.
const RECEIVES: [&str; 14] = [
    "await",
    "blocking_recv",
    "blocking_recv_many",
    "changed",
    "for",
    "into_iter",
    "into_recv_async",
    "iter",
    "next",
    "recv",
    "recv_async",
    "recv_blocking",
    "recv_many",
    "wait_for",
];

/// Methods that put a message into a channel, and wait for room if the channel is bounded.
const SENDS: [&str; 8] = [
    "blocking_send",
    "into_send_async",
    "reserve",
    "reserve_many",
    "reserve_owned",
    "send",
    "send_async",
    "send_blocking",
];

/// Methods that wait for the end of tasks.
const JOINS: [&str; 6] = [
    "await",
    "join",
    "join_all",
    "join_next",
    "join_next_with_id",
    "wait",
];

/// Methods that wait until other code has initialised a cell.
pub(crate) const CELL_WAITS: [&str; 3] = ["wait", "wait_blocking", "wait_force"];

/// The event that a wait needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Awaited {
    /// Room in a bounded channel.
    Room,
    /// A message.
    Message,
    /// The end of a task or thread.
    End,
    /// The notification of a `Notify` or condition variable, or the initialisation of a cell.
    Signal,
    /// The arrival of the other parties at a barrier.
    Arrival,
}

/// A place where a thread or task waits without a time limit.
#[derive(Clone, Copy)]
pub(crate) struct Wait<'t> {
    pub(crate) awaited: Awaited,
    pub(crate) operation: &'t Operation,
    pub(crate) node: Node<'t>,
}

/// A wait that a body performs, itself or in a callee.
#[derive(Clone, Copy)]
pub(crate) struct Reached<'t> {
    /// The position of the wait in [`Waits::all`].
    pub(crate) wait: usize,
    pub(crate) body: &'t Body,
    /// The call that leads to the wait, or `None` if the body waits itself.
    pub(crate) call: Option<&'t Point>,
}

/// A task or thread, by the call that spawns it.
#[derive(Clone, Copy)]
pub(crate) struct Task<'t> {
    pub(crate) node: Node<'t>,
    pub(crate) spawn: &'t Spawn,
    pub(crate) body: &'t Body,
}

/// The waits outside tests, examples and benchmarks.
pub(crate) struct Waits<'t> {
    pub(crate) trees: &'t Trees<'t>,
    pub(crate) all: Vec<Wait<'t>>,
    routes: Routes<'t>,
}

impl Wait<'_> {
    /// Returns the awaited event, as the object of "waits for".
    pub(crate) fn object(&self, trees: &Trees<'_>) -> String {
        let name = name_of(trees.node(self.operation.subject));
        match self.awaited {
            Awaited::Room => format!("room in {name}"),
            Awaited::Message => format!("a message from {name}"),
            Awaited::End => "the end of a task".to_owned(),
            Awaited::Signal => format!("a notification of {name}"),
            Awaited::Arrival => format!("the other parties of {name}"),
        }
    }

    /// Returns the name of the awaited object. A joined task has none.
    pub(crate) fn subject(&self, trees: &Trees<'_>) -> Option<String> {
        match self.awaited {
            Awaited::End => None,
            _ => Some(bare_name(trees.node(self.operation.subject)).to_owned()),
        }
    }
}

impl<'t> Waits<'t> {
    pub(crate) fn of(trees: &'t Trees<'t>) -> Waits<'t> {
        let workspace = trees.workspace();
        let wait = |operation: &'t Operation| {
            let awaited =
                awaited_by(trees, operation).filter(|_| is_production(trees, operation))?;
            let node = trees.node(operation.node);
            is_unlimited(node).then_some(Wait {
                awaited,
                operation,
                node,
            })
        };
        let all: Vec<Wait<'t>> = trees.operations().iter().filter_map(wait).collect();
        let bodies = all.iter().map(|wait| wait.operation.body);
        let routes = Routes::to(workspace, bodies, is_waited_out);
        Waits { trees, all, routes }
    }

    /// Returns the waits of a body, including those in its callees.
    pub(crate) fn in_body(&self, body: &'t Body) -> Vec<Reached<'t>> {
        let own = self
            .routes
            .of(body.id)
            .filter(|wait| self.all[*wait].operation.body == body.id);
        let mut found: Vec<Reached<'t>> = own
            .map(|wait| Reached {
                wait,
                body,
                call: None,
            })
            .collect();
        for point in &body.points {
            found.extend(self.through(body, point));
        }
        found
    }

    /// Returns the waits in the callee of the call at `point`.
    pub(crate) fn through(
        &self,
        body: &'t Body,
        point: &'t Point,
    ) -> impl Iterator<Item = Reached<'t>> {
        let waits = self.routes.through(point).filter(|_| is_waited_out(point));
        waits.map(move |wait| Reached {
            wait,
            body,
            call: Some(point),
        })
    }

    /// Returns the wait or call in the body that reaches a wait.
    pub(crate) fn start_of(&self, reached: Reached<'t>) -> Option<Node<'t>> {
        match reached.call {
            Some(call) => self.trees.at(reached.body.id, call),
            None => Some(self.all[reached.wait].node),
        }
    }

    /// Returns the calls that lead to a wait.
    pub(crate) fn chain(&self, reached: Reached<'t>) -> Vec<ChainStep> {
        let chain = |call| self.routes.chain(reached.body, call, reached.wait);
        reached.call.map(chain).unwrap_or_default()
    }

    /// Returns the tasks whose end a join waits for. It is empty if they are aborted first.
    pub(crate) fn joined_by(&self, wait: &Wait<'t>) -> Vec<Task<'t>> {
        let ends_early = |other: &&Operation| {
            matches!(
                other.name.as_str(),
                "abort" | "abort_all" | "abort_handle" | "is_finished"
            )
        };
        if wait.awaited != Awaited::End || self.trees.related(wait.operation).iter().any(ends_early)
        {
            return Vec::new();
        }
        let made = creations(self.trees, &wait.operation.origins);
        let tasks: Vec<Task<'t>> = made.filter_map(|node| task_at(self.trees, node)).collect();

        // A helper that joins what its callers give it waits for a different task in each call.
        let is_stored = self
            .trees
            .node(wait.operation.subject)
            .stored_in()
            .is_some();
        let spawner = |task: &Task<'t>| task.node.body().id.function;
        let has_one_spawner = tasks
            .windows(2)
            .all(|pair| spawner(&pair[0]) == spawner(&pair[1]));
        if is_stored || has_one_spawner {
            tasks
        } else {
            Vec::new()
        }
    }

    /// Returns an acquisition that `is_blocked` accepts, if each way to end a wait of `waiter` has
    /// one.
    pub(crate) fn blocked_by(
        &self,
        wait: &Wait<'t>,
        waiter: &Body,
        is_blocked: impl Fn(&Acquisition) -> bool,
    ) -> Option<Effect> {
        self.blocked_within(wait, waiter, &is_blocked, MAX_RELAYS)
    }

    /// Like [`Self::blocked_by`]. Up to `n_relays` parties in between may wait in turn.
    fn blocked_within(
        &self,
        wait: &Wait<'t>,
        waiter: &Body,
        is_blocked: &dyn Fn(&Acquisition) -> bool,
        n_relays: u32,
    ) -> Option<Effect> {
        let workspace = self.trees.workspace();
        let in_body = |body: &Body| first_effect(workspace, body, &body.points, is_blocked);
        let before = |later: Node<'t>| {
            let earlier = Vec::from_iter(neighbours(later).filter(|node| node.precedes(later)));
            // The run of a closure is a further point at the call that takes it.
            let points = earlier
                .iter()
                .filter_map(|node| node.point())
                .flat_map(|call| {
                    later
                        .body()
                        .points
                        .iter()
                        .filter(|point| point.span == call.span)
                });
            first_effect(workspace, later.body(), points, is_blocked).or_else(|| {
                let n_relays = n_relays.checked_sub(1)?;
                let mut relays = self.all.iter().filter(|relay| {
                    matches!(relay.awaited, Awaited::Message | Awaited::End)
                        && earlier.contains(&relay.node)
                });
                relays.find_map(|relay| self.blocked_within(relay, waiter, is_blocked, n_relays))
            })
        };
        if wait.awaited == Awaited::End {
            return self
                .joined_by(wait)
                .iter()
                .find_map(|task| in_body(task.body));
        }

        let blocked = self
            .providers(wait)
            .into_iter()
            .map(|provider| match wait.awaited {
                _ if provider.body().id == waiter.id => None,
                Awaited::Room => {
                    let turn = serving_loop(provider);
                    let points = provider.body().points.iter().filter(|point| {
                        turn.is_some_and(|turn| turn.extent().range.contains(point.span.range))
                    });
                    first_effect(workspace, provider.body(), points, is_blocked).or_else(|| {
                        // The channel only closes after the `Drop` of the receiver's owner has
                        // returned.
                        let field = provider.child(0)?.stored_in()?;
                        let drops = workspace.find_functions(&format!("{}::drop", owner(&field)?));
                        in_body(workspace.body(*drops.first()?.bodies.first()?))
                    })
                }
                _ => before(provider).or_else(|| {
                    match calls_in_task(self.trees, provider.body().id)[..] {
                        [call] if call.body().id != waiter.id => before(call),
                        _ => None,
                    }
                }),
            });
        blocked.collect::<Option<Vec<_>>>()?.into_iter().next()
    }

    /// Returns the operations of which one must happen for a wait to end. Each is in another body
    /// than the wait, or receives from the same channel.
    pub(crate) fn providers(&self, wait: &Wait<'t>) -> Vec<Node<'t>> {
        let provides = |other: &&Operation| match wait.awaited {
            Awaited::Room => is_receive(other),
            Awaited::Message => is_send(other),
            Awaited::Signal if other.primitive == Primitive::Once => {
                other.name != "get" && !CELL_WAITS.contains(&other.name.as_str())
            }
            Awaited::Signal => other.name.starts_with("notify_"),
            Awaited::Arrival => other.name.starts_with("wait") && other.body != wait.operation.body,
            Awaited::End => false,
        };
        let related = self
            .trees
            .related(wait.operation)
            .into_iter()
            .filter(provides);
        let own = related.filter(|other| is_production(self.trees, other));
        own.map(|other| self.trees.node(other.node)).collect()
    }
}

/// Returns `true` if the operation takes a message out of a channel, with or without waiting.
pub(crate) fn is_receive(operation: &Operation) -> bool {
    let name = operation.name.as_str();
    operation.primitive == Primitive::Receiver
        && (RECEIVES.contains(&name) || name.contains("recv") || name.ends_with("iter"))
}

/// Returns `true` if the operation puts a message into a channel, with or without waiting.
pub(crate) fn is_send(operation: &Operation) -> bool {
    operation.primitive == Primitive::Sender
        && (operation.name.contains("send") || operation.name.contains("reserve"))
}

/// Returns the task that a call spawns, if its code is known.
pub(crate) fn task_at<'t>(trees: &'t Trees<'_>, node: Node<'t>) -> Option<Task<'t>> {
    let PointKind::Spawn(spawn) = &node.point()?.kind else {
        return None;
    };
    let body = trees.workspace().body(spawn.body?);
    Some(Task { node, spawn, body })
}

/// Returns the outermost loop around a node in its own body. A `for` over a receiver is its own
/// loop.
pub(crate) fn serving_loop(node: Node<'_>) -> Option<Node<'_>> {
    let around = std::iter::once(node).chain(node.enclosing());
    around.filter(|node| node.is_loop()).last()
}

/// Returns the loop or iterator chain that `receive` drives, if it only ends when the channel
/// closes.
pub(crate) fn drain_loop<'t>(trees: &'t Trees<'_>, receive: &Operation) -> Option<Node<'t>> {
    let node = trees.node(receive.node);
    if receive.primitive != Primitive::Receiver || !RECEIVES.contains(&receive.name.as_str()) {
        return None;
    }
    let mut users = node.enclosing().skip_while(|user| {
        user.kind() == NodeKind::Await
            || user.does(Behaviour::Adapts)
            || user.does_or_wraps(Behaviour::Blocks)
    });
    let user = if node.is_loop() { node } else { users.next()? };
    // A pattern such as `Ok(Some(job))` also fails for some messages.
    let mut inner = user
        .child(1)
        .into_iter()
        .flat_map(|pattern| pattern.descendants().skip(1));
    let takes_all = inner.all(|part| match part.kind() {
        NodeKind::Pattern => part.name().is_empty(),
        kind => kind != NodeKind::Literal,
    });
    let mut turn = |kind| {
        users
            .find(|outer| outer.is_loop())
            .filter(|turn| turn.kind() == kind)
    };

    let is_test = user.kind() == NodeKind::Matches
        || user.does(Behaviour::TestsOk)
        || user.does(Behaviour::TestsSome);
    let (drain, on_close) = match user.kind() {
        _ if user.does(Behaviour::Exhausts) => return Some(user),
        NodeKind::For => (user, None),
        _ if is_test && takes_all && user.parent()?.is_loop() => (turn(NodeKind::While)?, None),
        NodeKind::Let if takes_all => (turn(NodeKind::Loop)?, Some(user.child(2)?)),
        NodeKind::Match => {
            let closed = user
                .children()
                .skip(1)
                .find(|arm| matches!(arm.child(0).map(Node::name), Some("Err" | "None")))?;
            (turn(NodeKind::Loop)?, Some(closed))
        }
        _ => return None,
    };
    exits(drain)
        .all(|exit| on_close.is_some_and(|branch| branch.contains(exit)))
        .then_some(drain)
}

/// Returns the first acquisition at `points` that is certain, has no timeout, and is wanted.
pub(crate) fn first_effect<'p>(
    workspace: &Workspace,
    body: &Body,
    points: impl IntoIterator<Item = &'p Point>,
    is_wanted: impl Fn(&Acquisition) -> bool,
) -> Option<Effect> {
    points
        .into_iter()
        .filter(|point| !has_timeout(point))
        .flat_map(|point| {
            workspace.effects_where(body, point, |acquisition, _| is_wanted(acquisition))
        })
        .find(|effect| effect.assumed.is_none())
}

/// Returns `true` for a call under a timeout.
pub(crate) fn has_timeout(point: &Point) -> bool {
    matches!(&point.kind, PointKind::Call(call) if call.is_bounded)
}

/// Returns the quoted name of the field or variable that an expression starts from.
pub(crate) fn name_of(value: Node<'_>) -> String {
    format!("`{}`", bare_name(value))
}

fn bare_name(value: Node<'_>) -> &str {
    let mut parts = std::iter::successors(Some(value), |node| node.child(0));
    let named = parts.find(|node| {
        matches!(
            node.kind(),
            NodeKind::Field | NodeKind::Variable | NodeKind::Path
        )
    });
    named.unwrap_or(value).name()
}

fn is_production(trees: &Trees<'_>, operation: &Operation) -> bool {
    let workspace = trees.workspace();
    !workspace.is_non_production(workspace.body(operation.body))
}

fn awaited_by(trees: &Trees<'_>, operation: &Operation) -> Option<Awaited> {
    let name = operation.name.as_str();
    let (awaited, names): (Awaited, &[&str]) = match operation.primitive {
        Primitive::Sender if is_bounded(trees, operation) => (Awaited::Room, &SENDS),
        Primitive::Receiver => (Awaited::Message, &RECEIVES),
        Primitive::Task => (Awaited::End, &JOINS),
        Primitive::Notify => (Awaited::Signal, &["notified", "notified_owned"]),
        Primitive::Once => (Awaited::Signal, &CELL_WAITS),
        Primitive::Condvar => (Awaited::Signal, &["wait", "wait_while"]),
        Primitive::Barrier => (Awaited::Arrival, &["wait", "wait_blocking"]),
        _ => return None,
    };
    names.contains(&name).then_some(awaited)
}

/// Returns `true` if a sender's type, or every call that makes its channel, shows a bound.
fn is_bounded(trees: &Trees<'_>, sender: &Operation) -> bool {
    let is_bounded_call = |origin: &Origin| matches!(origin, Origin::Made(id, _) if trees.node(*id).name() == "bounded");
    match sender.ty.as_str() {
        "tokio::sync::mpsc::Sender"
        | "futures::channel::mpsc::Sender"
        | "std::sync::mpsc::SyncSender" => true,
        _ => !sender.origins.is_empty() && sender.origins.iter().all(is_bounded_call),
    }
}

/// Returns `true` if nothing but the operation's own event lets the code go on.
fn is_unlimited(node: Node<'_>) -> bool {
    let is_polled = |parent: Node<'_>| {
        parent.kind() == NodeKind::Await || parent.does_or_wraps(Behaviour::Blocks)
    };
    match node.kind() {
        NodeKind::SelectArm => false,
        NodeKind::Call | NodeKind::Macro => node.name().contains("join") || is_polled(node),
        NodeKind::MethodCall => {
            node.parent().is_some_and(is_polled) || (!node.is_future() && node.name() != "next")
        }
        _ => true,
    }
}

/// Returns `true` if the caller waits for as long as the call at `point` takes.
pub(crate) fn is_waited_out(point: &Point) -> bool {
    matches!(&point.kind, PointKind::Call(call) if !call.is_bounded && call.branch.is_none())
}
