//! Lists the tasks and threads that loop, each with the operations that stop and join it.

use interlock_source::internal::{CallBudget, may_go_on};
use interlock_source::{
    Body, BodyId, LockClass, Node, NodeKind, Operation, Origin, Point, PointKind, Primitive, Spawn,
    Trees, Workspace,
};

use crate::LintContext;
use crate::queries::stop_signals::{is_join, is_read, is_request};
use crate::queries::words::has_word;

/// The maximum number of callers of one function that are followed.
const MAX_CALLERS: usize = 6;

/// A task or thread that loops.
pub(crate) struct LoopingTask<'t> {
    /// The call that starts the task.
    pub(crate) spawn: Node<'t>,
    /// The outermost loop of the task.
    pub(crate) main_loop: Node<'t>,
    /// The bodies that the task runs, nearest first.
    pub(crate) bodies: Vec<BodyId>,
    /// The task's reads of tokens, flags and channels.
    pub(crate) reads: Vec<&'t Operation>,
    /// The requests to stop that other code makes, and that the task reads.
    pub(crate) requests: Vec<&'t Operation>,
    /// The operations on the task's handle.
    pub(crate) on_handle: Vec<&'t Operation>,
    /// `true` if only an abort ends the task.
    pub(crate) is_endless: bool,
}

/// Returns the looping tasks outside tests, examples and benchmarks.
pub(crate) fn looping_tasks<'t>(
    context: &LintContext<'_>,
    trees: &'t Trees<'_>,
) -> Vec<LoopingTask<'t>> {
    let tasks = context
        .production_points()
        .filter_map(|(body, point)| match &point.kind {
            PointKind::Spawn(spawn) if spawn.loops => {
                LoopingTask::at(trees, trees.at(body.id, point)?, spawn, spawn.body?)
            }
            _ => None,
        });
    tasks.collect()
}

/// Returns the tasks that a helper spawns for a looping future, which it races against a signal.
pub(crate) fn wrapped_tasks<'t>(
    context: &LintContext<'_>,
    trees: &'t Trees<'_>,
) -> Vec<LoopingTask<'t>> {
    let tasks = context.production_points().filter_map(|(body, point)| {
        let PointKind::Spawn(facts) = &point.kind else {
            return None;
        };
        let own = operations_of(trees, &[facts.body.filter(|_| !facts.loops)?]);
        own.into_iter().find(|own| is_read(own))?;

        let spawn = trees.at(body.id, point)?;
        let futures = calls_of(trees, body.id).into_iter().flat_map(Node::args);
        let mut works = futures
            .filter(|arg| arg.is_future())
            .flat_map(Node::targets);
        works.find_map(|work| LoopingTask::at(trees, spawn, facts, work))
    });
    tasks.collect()
}

impl<'t> LoopingTask<'t> {
    fn at(
        trees: &'t Trees<'_>,
        spawn: Node<'t>,
        facts: &Spawn,
        work: BodyId,
    ) -> Option<LoopingTask<'t>> {
        let workspace = trees.workspace();
        let near = with_callees(workspace, work);
        let mut near = near.filter_map(|body| trees.of(body));
        let main_loop = near.find_map(|body| body.own_descendants().filter(is_main_loop).last())?;

        let mut bodies = run_by(workspace, work);
        bodies.extend(facts.body.filter(|own| *own != work));
        let mut reads = operations_of(trees, &bodies);
        reads.retain(|own| is_read(own));
        let mut requests: Vec<&Operation> =
            reads.iter().flat_map(|own| trees.related(own)).collect();
        requests.sort_by_key(|own| own.node);
        requests.dedup_by_key(|own| own.node);
        requests.retain(|own| !bodies.contains(&own.body) && is_request(trees, own));

        let entry = trees.of(facts.body?).unwrap_or(spawn).descendants();
        let mut around = entry.filter(|node| !main_loop.contains(*node));
        let is_raced = around.any(|node| node.kind() == NodeKind::Select || is_race(node));
        let is_endless = facts.runs_forever
            && !is_raced
            && main_loop.kind() == NodeKind::Loop
            && exits(main_loop).next().is_none();
        Some(LoopingTask {
            spawn,
            main_loop,
            bodies,
            reads,
            requests,
            on_handle: trees.operations_on(&[Origin::Made(spawn.id(), Primitive::Task)]),
            is_endless,
        })
    }

    /// Returns the aborts of the task.
    pub(crate) fn aborts(&self) -> impl Iterator<Item = &'t Operation> {
        self.on_handle
            .iter()
            .copied()
            .filter(|own| own.name.starts_with("abort"))
    }

    /// Returns the joins of the task.
    pub(crate) fn joins(&self) -> impl Iterator<Item = &'t Operation> {
        self.on_handle.iter().copied().filter(|own| is_join(own))
    }

    /// Returns the aborts of the task, and the requests that it stop.
    pub(crate) fn stops(&self) -> impl Iterator<Item = &'t Operation> {
        self.aborts().chain(self.requests.iter().copied())
    }

    /// Returns `true` if the task reads a request to stop, and no channel whose closing may end it.
    pub(crate) fn needs_request(&self) -> bool {
        let is_lasting =
            |read: &&Operation| matches!(read.primitive, Primitive::Token | Primitive::Atomic);
        !self.requests.is_empty() && self.reads.iter().all(is_lasting)
    }

    /// Returns the type and the field of each field that may hold the task's handle.
    pub(crate) fn fields(&self, trees: &Trees<'_>) -> Vec<(&'static str, &'static str)> {
        let places = trees.destinations(self.spawn).into_iter();
        let fields = places.filter_map(|place| match place {
            Origin::Stored(LockClass::Field { owner, field }) => {
                Some((owner.as_str(), field.as_str()))
            }
            _ => None,
        });
        fields.collect()
    }
}

fn is_main_loop(node: &Node<'_>) -> bool {
    let is_stream = |values: Node<'_>| {
        values.name() == "incoming" || values.primitive() == Some(Primitive::Receiver)
    };
    node.is_loop()
        && (node.kind() != NodeKind::For || node.child(0).is_some_and(is_stream))
        && !node.enclosing().any(Node::is_loop)
}

/// Returns `true` for a call that may end the future passed to it.
pub(crate) fn is_race(node: Node<'_>) -> bool {
    let words = ["select", "timeout", "race", "abortable", "cancel", "until"];
    matches!(node.kind(), NodeKind::Call | NodeKind::MethodCall) && has_word(node.name(), &words)
}

/// Returns the jumps that leave a loop.
pub(crate) fn exits(repeat: Node<'_>) -> impl Iterator<Item = Node<'_>> {
    repeat
        .own_descendants()
        .filter(move |node| match node.kind() {
            NodeKind::Break => node.jump_target().is_some_and(|to| to.contains(repeat)),
            NodeKind::Return | NodeKind::Try => true,
            _ => matches!(node.name(), "bail" | "ensure"),
        })
}

/// Returns `body` and the bodies that it certainly runs, nearest first.
pub(crate) fn run_by(workspace: &Workspace, body: BodyId) -> Vec<BodyId> {
    let budget = CallBudget::new(workspace, "callees", workspace.body(body).span);
    budget.explore(&[body], |caller| with_callees(workspace, caller))
}

/// Returns `body` and the certain targets of its own calls.
pub(crate) fn with_callees(workspace: &Workspace, body: BodyId) -> impl Iterator<Item = BodyId> {
    let points = workspace.body(body).points.iter();
    [body]
        .into_iter()
        .chain(points.filter_map(Point::certain_target))
}

/// Returns the operations that these bodies perform.
pub(crate) fn operations_of<'t>(trees: &'t Trees<'_>, bodies: &[BodyId]) -> Vec<&'t Operation> {
    let of = |body: &BodyId| {
        let body = *body;
        trees
            .operations_in(body)
            .iter()
            .filter(move |own| own.body == body)
    };
    bodies.iter().flat_map(of).collect()
}

/// Returns the first production calls of a body.
pub(crate) fn calls_of<'t>(trees: &'t Trees<'_>, body: BodyId) -> Vec<Node<'t>> {
    let workspace = trees.workspace();
    let calls = workspace
        .calls_of(body)
        .filter(|(caller, _)| !workspace.is_non_production(caller));
    let nodes = calls.filter_map(|(caller, point)| trees.at(caller.id, point));
    let has_room = |(n_callers, _): &(usize, Node<'_>)| {
        may_go_on(
            workspace,
            (*n_callers, MAX_CALLERS),
            "callers",
            workspace.body(body).span,
        )
    };
    nodes
        .enumerate()
        .take_while(has_room)
        .map(|(_, call)| call)
        .collect()
}

/// Returns the chains of at most `n_calls` calls that lead to a node, shortest first. Each starts
/// with the node. A closure counts as a part of its function.
pub(crate) fn call_chains<'t>(
    trees: &'t Trees<'_>,
    node: Node<'t>,
    n_calls: usize,
) -> Vec<Vec<Node<'t>>> {
    let mut chains = vec![vec![node]];
    let mut n_done = 0;
    for _ in 0..n_calls {
        let level = chains[n_done..].to_vec();
        n_done = chains.len();
        for chain in level {
            let calls = chain
                .last()
                .into_iter()
                .flat_map(|last| calls_of(trees, function_of(last.body().id)));
            chains.extend(calls.map(|call| [&chain[..], &[call]].concat()));
        }
    }
    chains
}

/// Returns the body of the function that contains a closure or async block.
pub(crate) fn function_of(body: BodyId) -> BodyId {
    BodyId { part: 0, ..body }
}

/// Returns the path of the type or module that contains a body's function, and the function's name.
pub(crate) fn owner_and_name(body: &Body) -> (&'static str, &'static str) {
    body.item.as_str().rsplit_once("::").unwrap_or_default()
}

/// Returns the nodes that evaluating `node` runs in the functions that it calls, in order.
pub(crate) fn inlined<'t>(trees: &'t Trees<'_>, node: Node<'t>, n_calls: usize) -> Vec<Node<'t>> {
    let mut nodes = vec![node];
    let callee = node
        .point()
        .and_then(Point::certain_target)
        .filter(|_| n_calls > 0);
    if let Some(callee) = callee.and_then(|callee| trees.of(callee)) {
        let parts = evaluated(callee).into_iter();
        nodes.extend(parts.flat_map(|part| inlined(trees, part, n_calls - 1)));
    }
    nodes
}

/// Returns the nodes of a body in the order in which their evaluation ends.
fn evaluated(body: Node<'_>) -> Vec<Node<'_>> {
    let mut nodes: Vec<Node<'_>> = body.own_descendants().collect();
    nodes.sort_by_key(|node| (node.extent().range.end, std::cmp::Reverse(node.id())));
    nodes
}

/// Returns the code that runs after `anchor` in its body, with that of the functions called.
pub(crate) fn after<'t>(trees: &'t Trees<'_>, anchor: Node<'t>) -> impl Iterator<Item = Node<'t>> {
    let body = trees.of(anchor.body().id).into_iter().flat_map(evaluated);
    let later = body.filter(move |node| anchor.precedes(*node));
    later.flat_map(|node| inlined(trees, node, 2))
}

/// Returns the code that follows a stop until something waits for another task. There is one
/// sequence for each chain of callers.
pub(crate) fn unjoined_after<'t>(trees: &'t Trees<'_>, stop: Node<'t>) -> Vec<Vec<Node<'t>>> {
    let is_wait = |node: &Node<'t>| {
        let is_reply = |own: &Operation| {
            has_word(&own.name, &["recv", "await", "wait"]) && own.name != "notify_waiters"
        };
        trees
            .operations_at(*node)
            .iter()
            .any(|own| is_join(own) || is_reply(own))
    };

    let mut sequences = Vec::new();
    let mut open = vec![(stop, Vec::new(), 0)];
    while let Some((anchor, mut sequence, n_calls)) = open.pop() {
        sequence.extend(after(trees, anchor).filter(|node| !node.contains(anchor)));

        if let Some(end) = sequence.iter().position(is_wait) {
            sequence.truncate(end);
        } else if n_calls < 2 {
            let calls = calls_of(trees, anchor.body().id).into_iter();
            open.extend(calls.map(|call| (call, sequence.clone(), n_calls + 1)));
        }
        sequences.push(sequence);
    }
    sequences
}
