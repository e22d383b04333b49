//! Looks for evidence that two acquisitions can run at once on one object. The other modules ask
//! only whether anything rules that out.
//!
//! Each side is followed up through its certain callers, however many, to the places where a
//! thread or task starts. The evidence is a start for each side, such that:
//!
//! - the two can run at once: they are two threads, or one that is spawned in a loop or that only
//!   external code calls;
//! - each gets the lock's owner from outside, or has spawned the other before it reaches the lock.

use std::sync::Arc;

use rustc_hash::FxHashSet;

use crate::analysis::call_graph::Follow;
use crate::analysis::threads::Overlap;
use crate::analysis::threads::roots::ThreadRoot;
use crate::analysis::workspace::Workspace;
use crate::base::locks::{BodyId, LockClass};
use crate::body::facts::Point;
use crate::project::conditions::Condition;

/// The ways in which threads reach one body's acquisition of a lock.
#[derive(Debug, Default)]
pub(super) struct Side {
    starts: Vec<Start>,
    /// The calls on those ways, each as the caller and the index of its point. The body itself
    /// and the parent of a closure have the number of their points instead.
    calls: Vec<(BodyId, usize)>,
}

/// A body at which a thread or task may start.
#[derive(Debug)]
struct Start {
    body: BodyId,
    /// `None` for a body that is passed to external code.
    root: Option<ThreadRoot>,
    /// `true` if the lock's owner comes from outside: through a parameter, a capture or a static.
    is_given: bool,
}

/// Returns `true` if the source shows two threads or tasks that reach these bodies at the same
/// time. Each body comes with the class of the lock that it acquires.
#[must_use]
pub fn are_seen_together(
    workspace: &Workspace,
    first: (BodyId, &LockClass),
    second: (BodyId, &LockClass),
) -> bool {
    if !workspace.is_enabled(Condition::Threads) || workspace.are_joined(first.0, second.0) {
        return true;
    }
    let own = workspace.side(first);
    if own.starts.is_empty() {
        return false;
    }

    let other = workspace.side(second);
    own.starts.iter().any(|one| {
        other.starts.iter().any(|another| {
            workspace.run_at_once(one, another)
                && workspace.shares_with(&own, one, another)
                && workspace.shares_with(&other, another, one)
        })
    })
}

impl Workspace {
    fn run_at_once(&self, one: &Start, other: &Start) -> bool {
        match (one.root, other.root) {
            (Some(one), Some(other)) => {
                self.roots().root_concurrency(one, other) == Overlap::Surely
            }
            // A library may call back on the thread that runs `main`.
            (Some(root), None) | (None, Some(root)) => !root.is_first(),
            (None, None) => true,
        }
    }

    /// Returns `true` if the thread of `start` reaches the lock while `other` can have it too.
    fn shares_with(&self, side: &Side, start: &Start, other: &Start) -> bool {
        let is_first = start.root.is_some_and(ThreadRoot::is_first);
        let Some(ThreadRoot::Spawned(thread)) = other.root.filter(|_| other.body != start.body)
        else {
            return start.is_given || is_first;
        };
        let spawners = self.spawners(thread);
        if !spawners.contains(&start.body) {
            return start.is_given || is_first;
        }

        let spawns = |point: &Point| {
            let mut targets = Follow::ThroughSpawns.targets(point);
            targets.any(|target| target == thread || spawners.contains(&target))
        };
        let mut calls = side.calls.iter();
        calls.any(|(caller, point_idx)| {
            let points = &self.body(*caller).points;
            let repeats = points.get(*point_idx).is_some_and(|call| call.in_loop);
            spawners.contains(caller)
                && points.iter().enumerate().any(|(other_idx, point)| {
                    (other_idx < *point_idx || (repeats && point.in_loop)) && spawns(point)
                })
        })
    }

    /// Follows `body` up to its starts. Each caller is visited once, so this needs no budget.
    fn side(&self, (body, class): (BodyId, &LockClass)) -> Arc<Side> {
        self.threads.sides.get((body, class.clone()), || {
            let calls = self.calls();
            let whole = |body: BodyId| (body, self.body(body).points.len());
            let mut side = Side::default();
            side.calls.push(whole(body));

            let (mut seen, mut open) = (FxHashSet::from_iter([body]), vec![body]);
            while let Some(callee) = open.pop() {
                if let Some(root) = self.start_at(callee) {
                    side.starts.push(Start {
                        body: callee,
                        root,
                        is_given: callee.function == body.function
                            || self.is_given_to(callee, class),
                    });
                }

                let n_known = side.calls.len();
                let sites = calls.program_sites(callee, Follow::Certain);
                side.calls
                    .extend(sites.map(|site| (site.caller.id, site.point_idx)));
                let parent = self.body(callee).parent;
                side.calls
                    .extend(parent.filter(|_| !calls.is_spawned(callee)).map(whole));
                let callers = side.calls[n_known..].iter().map(|(caller, _)| *caller);
                open.extend(callers.filter(|caller| seen.insert(*caller)));
            }
            Arc::new(side)
        })
    }

    /// Returns [`Start::root`] if `body` is a start.
    fn start_at(&self, body: BodyId) -> Option<Option<ThreadRoot>> {
        let calls = self.calls();
        if calls.is_spawned(body) {
            Some(Some(ThreadRoot::Spawned(body)))
        } else if calls.is_handed(body) {
            Some(None)
        } else if calls.callers(body).all(|caller| caller == body) {
            let roots = self.roots().of_body(self.position(body));
            roots.first().copied().map(Some)
        } else {
            // Calls in the workspace take nothing from the callers outside it.
            calls
                .is_open(body)
                .then(|| Some(self.entry(self.body(body))))
        }
    }

    /// Returns `true` if `start` reaches a lock of `class` that it does not create or look up.
    fn is_given_to(&self, start: BodyId, class: &LockClass) -> bool {
        // These classes name one lock, or a parameter whose callers the summaries name differently.
        let is_named = matches!(
            class,
            LockClass::Static(_) | LockClass::Local { .. } | LockClass::Param { .. }
        );
        let mut locks = self.summaries.locks_of(start);
        is_named || locks.any(|lock| lock.class == *class && self.is_outside(start, lock))
    }
}
