//! The part of a spawner's code during which a thread or task runs: from its spawn to its join.

use std::sync::Arc;

use crate::analysis::call_graph::{CallSite, Follow};
use crate::analysis::exclusive_access::joins::join_of;
use crate::analysis::threads::possible_joins::possible_join;
use crate::analysis::threads::roots::ThreadRoot;
use crate::analysis::typed::{Node, NodeKind};
use crate::analysis::workspace::Workspace;
use crate::base::locks::BodyId;
use crate::base::span::Span;
use crate::body::facts::{Branch, Point, PointKind};

/// The code that may wait for a thread, in the function that spawns it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Join {
    function: u32,
    extent: Span,
    /// `true` if the spawn may run several times before the join.
    is_of_many: bool,
}

/// The code around a point.
#[derive(Debug, Default)]
pub(super) struct Surroundings {
    loops: Vec<Span>,
    /// The branches of an `if` or `match` that are not taken if the point is reached.
    other_branches: Vec<Span>,
}

impl Workspace {
    /// Returns `true` if `thread`, which `spawner` starts, may be running at one of its points.
    pub(super) fn is_running_at(&self, thread: BodyId, spawner: BodyId, point_idx: usize) -> bool {
        let body = self.body(spawner);
        let point = body.points.get(point_idx);
        let is_running = |spawn_idx: usize, join: Option<Join>| {
            let is_joined = join.is_some_and(|join| {
                join.function != spawner.function
                    || point.is_none_or(|point| point.span.range.start >= join.extent.range.end)
            });
            let branches = branch(&body.points[spawn_idx]).zip(point.and_then(branch));
            if branches.is_some_and(|(own, other)| own.is_concurrent_with(other)) {
                return true;
            }
            if is_joined {
                return false;
            }

            let around = self.surroundings(spawner, spawn_idx);
            let has_point = |code: &Span| point.is_some_and(|point| code.contains(point.span));
            // A thread that outlives its turn of a loop meets all code of the next turn.
            let outlives = |turn: &&Span| join.is_none_or(|join| !turn.contains(join.extent));
            around.loops.iter().filter(outlives).any(has_point)
                || body.is_before(spawn_idx, point_idx)
                    && !around.other_branches.iter().any(has_point)
        };
        self.spawning_points(thread, spawner).any(|spawn_idx| {
            let mut spawns = self.calls().program_sites(thread, Follow::Spawns);
            spawns.any(|spawn| is_running(spawn_idx, self.join(spawn)))
        })
    }

    /// Returns `true` if the code that spawns both threads joins one before it spawns the other, or
    /// spawns only one of them.
    pub(super) fn take_turns(&self, one: BodyId, other: BodyId) -> bool {
        let spawns = |thread| self.calls().program_sites(thread, Follow::Spawns);
        if one == other {
            return spawns(one).all(|site| {
                self.join(site).is_some_and(|join| !join.is_of_many)
                    && !self.is_run_by_many(site.caller.id)
            });
        }
        let is_joined = |thread| spawns(thread).all(|site| self.join(site).is_some());
        let spawner = |thread| spawns(thread).next().map(|site| site.caller.id);
        if !is_joined(one) && !is_joined(other) && spawner(one) != spawner(other) {
            return false;
        }

        let (own, others) = (self.spawners(one), self.spawners(other));
        let mut common = own.intersection(&others).copied().peekable();
        common.peek().is_some()
            && common.all(|spawner| {
                let meets = |running, new| {
                    self.spawning_points(new, spawner)
                        .any(|idx| self.is_running_at(running, spawner, idx))
                };
                !meets(one, other) && !meets(other, one) && !self.is_run_by_many(spawner)
            })
    }

    /// Returns the indices of the points of `spawner` that start `thread`, also through calls.
    fn spawning_points(&self, thread: BodyId, spawner: BodyId) -> impl Iterator<Item = usize> {
        let (points, spawners) = (&self.body(spawner).points, self.spawners(thread));
        (0..points.len()).filter(move |idx| {
            let mut targets = Follow::ThroughSpawns.targets(&points[*idx]);
            targets.any(|target| target == thread || spawners.contains(&target))
        })
    }

    fn join(&self, spawn: CallSite<'_>) -> Option<Join> {
        self.threads
            .joins
            .get((spawn.caller.id, spawn.point_idx), || {
                let tree = self.tree(spawn.caller.id)?;
                let call = tree.at(spawn.point.span)?;
                let join = join_of(call.args().last()?).or_else(|| possible_join(call))?;
                let mut between = call.ancestors().take_while(|outer| !outer.contains(join));
                Some(Join {
                    function: spawn.caller.id.function,
                    extent: join.extent(),
                    is_of_many: between
                        .any(|outer| outer.is_loop() || outer.kind() == NodeKind::Closure),
                })
            })
    }

    fn surroundings(&self, body: BodyId, point_idx: usize) -> Arc<Surroundings> {
        self.threads.surroundings.get((body, point_idx), || {
            let (tree, span) = (self.tree(body), self.body(body).points[point_idx].span);
            let nodes = tree.iter().flat_map(|tree| tree.root().descendants());
            let has_point = |node: &Node<'_>| node.extent().contains(span);
            let mut around = Surroundings::default();
            for outer in nodes.filter(has_point) {
                let branches = || outer.children().skip(1);
                if outer.is_loop() {
                    around.loops.push(outer.extent());
                } else if matches!(outer.kind(), NodeKind::If | NodeKind::Match)
                    && branches().any(|it| has_point(&it))
                {
                    around
                        .other_branches
                        .extend(branches().filter(|it| !has_point(it)).map(Node::extent));
                }
            }
            Arc::new(around)
        })
    }

    /// Returns `true` if several threads or tasks run `body`, as they do the handler of a request.
    fn is_run_by_many(&self, body: BodyId) -> bool {
        let roots = self.roots().of_body(self.position(body));
        let is_one_of_many = |root: &ThreadRoot| match root {
            ThreadRoot::Spawned(thread) => roots.len() > 1 || self.is_repeated(*thread),
            _ => false,
        };
        roots.iter().any(is_one_of_many)
            || self.is_passed_to_external_code(BodyId::of(body.function))
            || self.are_joined(body, body)
    }
}

/// Returns the branch of a `join!` or `select!` in which a point runs.
fn branch(point: &Point) -> Option<Branch> {
    match &point.kind {
        PointKind::Call(call) => call.branch,
        _ => None,
    }
}
