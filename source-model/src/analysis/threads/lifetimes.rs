//! The part of a spawner's code during which a thread or task runs: from its spawn to its join.

use crate::analysis::call_graph::{CallSite, Follow};
use crate::analysis::exclusive_access::joins::join_of;
use crate::analysis::threads::roots::ThreadRoot;
use crate::analysis::typed::NodeKind;
use crate::analysis::workspace::Workspace;
use crate::base::locks::BodyId;
use crate::base::span::Span;

/// The code that waits for a thread, in the function that spawns it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Join {
    function: u32,
    extent: Span,
    /// `true` if the spawn may run several times before the join.
    is_of_many: bool,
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
            // A thread that outlives its turn of a loop also meets the points before its spawn.
            let is_of_last_turn = join.is_none_or(|join| join.is_of_many)
                && body.points[spawn_idx].in_loop
                && point.is_some_and(|point| point.in_loop);
            !is_joined && (is_of_last_turn || body.is_before(spawn_idx, point_idx))
        };
        self.spawning_points(thread, spawner).any(|spawn_idx| {
            let mut spawns = self.calls().program_sites(thread, Follow::Spawns);
            spawns.any(|spawn| is_running(spawn_idx, self.join(spawn)))
        })
    }

    /// Returns `true` if the code that spawns both threads joins one before it spawns the other.
    pub(super) fn take_turns(&self, one: BodyId, other: BodyId) -> bool {
        let spawns = |thread| self.calls().program_sites(thread, Follow::Spawns);
        if one == other {
            return spawns(one).all(|site| {
                self.join(site).is_some_and(|join| !join.is_of_many)
                    && !self.is_run_by_many(site.caller.id)
            });
        }
        let is_joined = |thread| spawns(thread).all(|site| self.join(site).is_some());
        if !is_joined(one) && !is_joined(other) {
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
                let join = join_of(call.args().last()?)?;
                let mut between = call.ancestors().take_while(|outer| !outer.contains(join));
                Some(Join {
                    function: spawn.caller.id.function,
                    extent: join.extent(),
                    is_of_many: between
                        .any(|outer| outer.is_loop() || outer.kind() == NodeKind::Closure),
                })
            })
    }

    /// Returns `true` if several threads or tasks run `body`, as they do the handler of a request.
    fn is_run_by_many(&self, body: BodyId) -> bool {
        let roots = self.roots().of_body(self.position(body));
        let is_one_of_many = |root: &ThreadRoot| matches!(root, ThreadRoot::Spawned(thread) if roots.len() > 1 || self.is_repeated(*thread));
        roots.iter().any(is_one_of_many)
            || self.is_passed_to_external_code(BodyId::of(body.function))
            || self.are_joined(body, body)
    }
}
