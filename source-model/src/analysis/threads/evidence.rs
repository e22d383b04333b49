//! Looks for evidence that two acquisitions can run at once on one object. The other modules ask
//! only whether anything rules that out.
//!
//! Each side is followed up through its certain callers, however many, to the places where a
//! thread or task starts. The evidence is a start for each side, such that:
//!
//! - the two can run at once: they are two threads, or one that is spawned in a loop or that only
//!   external code calls, and neither is joined before the other is spawned;
//! - at most one of them is hypothetical;
//! - each gets the lock's owner from outside, or reaches the lock while the other, which it has
//!   spawned, is running;
//! - they are not seen to have different objects.

use std::sync::Arc;

use rustc_hash::FxHashSet;

use crate::analysis::call_graph::Follow;
use crate::analysis::threads::Overlap;
use crate::analysis::threads::roots::ThreadRoot;
use crate::analysis::workspace::Workspace;
use crate::base::locks::{BodyId, LockClass};
use crate::body::facts::{Point, PointKind};
use crate::project::conditions::Condition;

/// The ways in which threads reach one body's acquisition of a lock.
#[derive(Debug, Default)]
pub(super) struct Side {
    starts: Vec<Start>,
    /// The calls on those ways and the uses of the lock, each as a body and the index of its point.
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
    /// `true` for an exported function of an application that has callers there. Its crates are
    /// seldom meant for other users, so the source gives no reason to expect more callers.
    is_hypothetical: bool,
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
            !(one.is_hypothetical && another.is_hypothetical)
                && workspace.run_at_once(one, another)
                && workspace.shares_with(&own, one, another)
                && workspace.shares_with(&other, another, one)
                && !workspace.have_own_objects(one.body, another.body, first.1)
        })
    })
}

impl Workspace {
    fn run_at_once(&self, one: &Start, other: &Start) -> bool {
        match (one.root, other.root) {
            (Some(ThreadRoot::Spawned(one)), Some(ThreadRoot::Spawned(other)))
                if self.take_turns(one, other) =>
            {
                false
            }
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

        side.calls.iter().any(|(caller, point_idx)| {
            spawners.contains(caller) && self.is_running_at(thread, *caller, *point_idx)
        })
    }

    /// Follows `body` up to its starts. Each caller is visited once, so this needs no budget.
    fn side(&self, (body, class): (BodyId, &LockClass)) -> Arc<Side> {
        self.threads.sides.get((body, class.clone()), || {
            let calls = self.calls();
            let mut side = Side::default();
            let uses_lock = |point: &Point| {
                point
                    .held
                    .iter()
                    .any(|held| held.acquisition.lock.class == *class)
                    || matches!(&point.kind, PointKind::Acquire(own) if own.lock.class == *class)
            };
            side.calls.extend(self.points_where(body, uses_lock));

            let (mut seen, mut open) = (FxHashSet::from_iter([body]), vec![body]);
            while let Some(callee) = open.pop() {
                if let Some(root) = self.start_at(callee) {
                    side.starts.push(Start {
                        body: callee,
                        root,
                        is_given: callee.function == body.function
                            || self.is_given_to(callee, class),
                        is_hypothetical: self.is_hypothetical(callee, root),
                    });
                }

                let n_known = side.calls.len();
                let sites = calls.program_sites(callee, Follow::Certain);
                side.calls
                    .extend(sites.map(|site| (site.caller.id, site.point_idx)));
                if let Some(parent) = self
                    .body(callee)
                    .parent
                    .filter(|_| !calls.is_spawned(callee))
                {
                    let runs =
                        |point: &Point| Follow::Possible.targets(point).any(|it| it == callee);
                    side.calls.extend(self.points_where(parent, runs));
                }
                let callers = side.calls[n_known..].iter().map(|(caller, _)| *caller);
                open.extend(callers.filter(|caller| seen.insert(*caller)));
            }
            Arc::new(side)
        })
    }

    /// Returns the entries of [`Side::calls`] for the points of `body` that `is_wanted` accepts. If
    /// there is none, any place in the body may be meant, including its end.
    fn points_where(
        &self,
        body: BodyId,
        is_wanted: impl Fn(&Point) -> bool,
    ) -> impl Iterator<Item = (BodyId, usize)> {
        let points = &self.body(body).points;
        let is_known = points.iter().any(&is_wanted);
        (0..=points.len())
            .filter(move |idx| !is_known || points.get(*idx).is_some_and(&is_wanted))
            .map(move |idx| (body, idx))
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

    fn is_hypothetical(&self, start: BodyId, root: Option<ThreadRoot>) -> bool {
        matches!(
            root,
            Some(ThreadRoot::Function(_) | ThreadRoot::Receiver(_))
        ) && self.calls().callers(start).any(|caller| caller != start)
            && self.roots().is_in_library_of_program(self.body(start))
            && !self.calls().is_registered(start)
    }

    /// Returns `true` if `start` reaches a lock of `class` that it does not create or look up.
    fn is_given_to(&self, start: BodyId, class: &LockClass) -> bool {
        // These classes name one lock, or a parameter whose callers the summaries name differently.
        let is_named = matches!(
            class,
            LockClass::Static(_) | LockClass::Local { .. } | LockClass::Param { .. }
        );
        let mut locks = self.summaries.locks_of(start);
        is_named
            || locks.any(|lock| lock.class == *class && self.is_outside(start, lock))
            || self.wraps_given_object(start, class)
    }
}
