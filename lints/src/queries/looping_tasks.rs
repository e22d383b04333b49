//! Lists the tasks and threads that loop, each with the operations that stop and join it.

use interlock_source::internal::Behaviour;
use interlock_source::{
    BodyId, LockClass, Node, NodeKind, Operation, Origin, PointKind, Primitive, Spawn, Trees,
};

use crate::LintContext;
use crate::queries::calls::{calls_of, operations_of, run_by, with_callees};
use crate::queries::spawned_tasks::SpawnedTask;
use crate::queries::stop_signals::{is_join, is_read, is_request};
use crate::queries::words::{RACE_WORDS, has_word, is_result_of};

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
        own.into_iter().find(|operation| is_read(operation))?;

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
        bodies.extend(facts.body.filter(|body| *body != work));
        let entry = trees.of(facts.body?).unwrap_or(spawn).descendants();
        let mut around = entry.filter(|node| !main_loop.contains(*node));
        let is_raced = around.any(|node| node.kind() == NodeKind::Select || is_race(node));
        let is_endless = facts.runs_forever
            && !is_raced
            && main_loop.kind() == NodeKind::Loop
            && exits(main_loop).next().is_none();
        Some(LoopingTask::new(
            trees, spawn, main_loop, bodies, is_endless,
        ))
    }

    /// Returns `task` with the operations that stop it, if it loops.
    pub(crate) fn of(trees: &'t Trees<'_>, task: &SpawnedTask<'t>) -> Option<LoopingTask<'t>> {
        let main_loop = task.main_loop()?;
        let bodies = run_by(trees.workspace(), task.facts.body?);
        Some(LoopingTask::new(
            trees,
            task.spawn,
            main_loop,
            bodies,
            task.is_endless(),
        ))
    }

    fn new(
        trees: &'t Trees<'_>,
        spawn: Node<'t>,
        main_loop: Node<'t>,
        bodies: Vec<BodyId>,
        is_endless: bool,
    ) -> LoopingTask<'t> {
        let mut reads = operations_of(trees, &bodies);
        reads.retain(|operation| is_read(operation));
        let mut requests: Vec<&Operation> =
            reads.iter().flat_map(|read| trees.related(read)).collect();
        requests.sort_by_key(|request| request.node);
        requests.dedup_by_key(|request| request.node);
        requests
            .retain(|operation| !bodies.contains(&operation.body) && is_request(trees, operation));

        LoopingTask {
            spawn,
            main_loop,
            bodies,
            reads,
            requests,
            on_handle: trees.operations_on(&trees.origins(spawn)),
            is_endless,
        }
    }

    /// Returns the aborts of the task.
    pub(crate) fn aborts(&self) -> impl Iterator<Item = &'t Operation> {
        self.on_handle
            .iter()
            .copied()
            .filter(|operation| operation.name.starts_with("abort"))
    }

    /// Returns the joins of the task.
    pub(crate) fn joins(&self) -> impl Iterator<Item = &'t Operation> {
        self.on_handle
            .iter()
            .copied()
            .filter(|operation| is_join(operation))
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

/// Returns `true` for an outermost loop that is not bounded by a collection.
pub(crate) fn is_main_loop(node: &Node<'_>) -> bool {
    let is_stream = |values: Node<'_>| {
        is_result_of(values, Behaviour::Accepts) || values.primitive() == Some(Primitive::Receiver)
    };
    node.is_loop()
        && (node.kind() != NodeKind::For || node.child(0).is_some_and(is_stream))
        && !node.enclosing().any(Node::is_loop)
}

/// Returns `true` for a call that may end the future passed to it.
pub(crate) fn is_race(node: Node<'_>) -> bool {
    matches!(node.kind(), NodeKind::Call | NodeKind::MethodCall)
        && has_word(node.name(), RACE_WORDS)
}

/// Returns the jumps that leave a loop.
pub(crate) fn exits(repeat: Node<'_>) -> impl Iterator<Item = Node<'_>> {
    repeat
        .own_descendants()
        .filter(move |node| match node.kind() {
            NodeKind::Break => node.jump_target().is_some_and(|to| to.contains(repeat)),
            NodeKind::Return | NodeKind::Try => true,
            NodeKind::Macro | NodeKind::Other => matches!(node.name(), "bail" | "ensure"),
            _ => false,
        })
}
