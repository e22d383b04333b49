//! Finds code that only runs while an object is being constructed, before any thread that could
//! access the object is spawned.

use std::sync::Arc;

use rustc_hash::FxHashSet;

use crate::analysis::call_graph::{Follow, close_over};
use crate::analysis::threads::roots::ThreadRoot;
use crate::analysis::workspace::Workspace;
use crate::base::locks::{BodyId, LockClass};
use crate::base::memo::Memo;
use crate::base::span::Span;
use crate::body::facts::{Body, Point, PointKind};
use crate::project::conditions::Condition;
use crate::syntax::ir::Name;

/// An index of the bodies that construct each type and of those that spawn threads.
#[derive(Debug)]
pub(super) struct ConstructionIndex {
    /// The bodies that reach each construction or spawn, memoized.
    reaching: Memo<ReachTarget, Arc<FxHashSet<BodyId>>>,
    /// Memoized results per body and type: `true` if only that type's constructors run the body.
    /// For `None`, `true` if only `main` runs it, before spawning a thread.
    only_makers: Memo<(BodyId, Option<Name>), bool>,
    starts_threads: FxHashSet<BodyId>,
}

/// A construction or spawn for which all transitive callers are looked up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum ReachTarget {
    /// A struct expression of a type.
    Object(Name),
    /// The spawn of a thread, identified by the thread's body.
    Thread(BodyId),
}

impl ConstructionIndex {
    fn of(workspace: &Workspace) -> ConstructionIndex {
        let bodies = workspace.bodies();
        let starts = |body: &Body| {
            !body.is_test
                && body
                    .points
                    .iter()
                    .any(|point| workspace.starts_thread(point))
        };
        let direct = bodies.iter().filter(|body| starts(body));
        ConstructionIndex {
            reaching: Memo::default(),
            only_makers: Memo::default(),
            starts_threads: workspace.with_transitive_callers(direct.map(|body| body.id)),
        }
    }
}

impl Workspace {
    /// Returns `true` if `body` uses the lock at `at` only while the object that contains the lock
    /// is being constructed. Every call path must start in a function that has created such an
    /// object and has spawned no thread since. For a static lock, that function must be a program's
    /// `main`.
    #[must_use]
    pub fn is_during_construction(&self, body: BodyId, at: Span, class: &LockClass) -> bool {
        let owner = match class {
            LockClass::Field { owner, .. } => Some(*owner),
            LockClass::Static(_) => None,
            LockClass::Element(of) => return self.is_during_construction(body, at, of),
            _ => return false,
        };
        if !self.is_enabled(Condition::Threads) {
            return false;
        }
        let makers = owner.map(|owner| self.bodies_reaching(ReachTarget::Object(owner)));
        let is_at =
            |point: &Point| point.span.file == at.file && point.span.range.contains(at.range);
        let here = self.body(body).points.iter().position(is_at);
        if here.is_some_and(|here| self.constructs_before(body, here, makers.as_deref())) {
            return true;
        }
        self.making().only_makers.get((body, owner), || {
            self.every_path_starts_at(body, |caller, at| {
                self.constructs_before(caller, at, makers.as_deref())
            })
        })
    }

    /// Returns the bodies that spawn `thread`, directly or through their callees.
    pub(super) fn spawners(&self, thread: BodyId) -> Arc<FxHashSet<BodyId>> {
        self.bodies_reaching(ReachTarget::Thread(thread))
    }

    /// Returns `true` if `body` only runs before `thread` is spawned, or on that thread. Every call
    /// path must start in a function that spawns the thread later, or in the thread itself.
    pub(super) fn is_before(&self, body: BodyId, thread: BodyId) -> bool {
        let starts = |point: &Point| matches!(&point.kind, PointKind::Spawn(spawn) if spawn.body == Some(thread));
        if !self.is_started_once(thread) {
            return false;
        }
        let starters = self.spawners(thread);
        let starts = |point: &Point| starts(point) || calls_any(point, &starters);
        self.every_path_starts_at(body, |caller, at| {
            let code = self.body(caller);
            let mut spawns = (0..code.points.len())
                .filter(|idx| starts(&code.points[*idx]))
                .peekable();
            caller == thread
                || (spawns.peek().is_some() && spawns.all(|idx| code.is_before(at, idx)))
        })
    }

    /// Returns `true` if `thread` is spawned at a single location, in a function with at most one
    /// call site.
    fn is_started_once(&self, thread: BodyId) -> bool {
        match Vec::from_iter(self.calls().sites(thread, Follow::Spawns))[..] {
            [only] => {
                self.calls()
                    .program_sites(only.caller.id, Follow::Possible)
                    .count()
                    <= 1
            }
            _ => false,
        }
    }

    /// Returns `true` if every call path to `body` passes through a call that satisfies `begins`.
    /// The predicate receives the calling body and the call's index in that body's `points`.
    fn every_path_starts_at(&self, body: BodyId, begins: impl Fn(BodyId, usize) -> bool) -> bool {
        self.calls()
            .is_only_reached_through(body, |caller, callee| {
                let mut points = self.body(caller).points.iter();
                let last = points.rposition(|point| {
                    Follow::Possible
                        .targets(point)
                        .any(|target| target == callee)
                });
                last.is_some_and(|at| begins(caller, at))
            })
    }

    /// Returns `true` if `point` may start a thread: it is a spawn, or passes code that acquires a
    /// lock to an external function.
    fn starts_thread(&self, point: &Point) -> bool {
        match &point.kind {
            PointKind::Spawn(_) => true,
            PointKind::Call(call) => call
                .handed
                .iter()
                .any(|body| self.summaries.acquires(*body)),
            _ => false,
        }
    }

    /// Returns `true` if `body` has created the object before `body.points[at]`, and has spawned no
    /// thread since. `makers` holds the bodies that create the object; it is `None` for a static,
    /// where `body` must be `main`.
    fn constructs_before(
        &self,
        body: BodyId,
        at: usize,
        makers: Option<&FxHashSet<BodyId>>,
    ) -> bool {
        let points = &self.body(body).points;
        let made_at = match makers {
            None => self.is_main(body).then_some(0),
            Some(_) if !self.is_constructor(body) => None,
            Some(makers) => {
                let makes = points[..at]
                    .iter()
                    .position(|point| calls_any(point, makers));
                makes
                    .map(|makes| makes + 1)
                    .or_else(|| makers.contains(&body).then_some(0))
            }
        };
        let starts = |point: &Point| {
            self.starts_thread(point) || calls_any(point, &self.making().starts_threads)
        };
        let is_later = |idx: usize| self.body(body).is_before(at, idx);
        made_at.is_some_and(|made_at| {
            (made_at..points.len()).all(|idx| is_later(idx) || !starts(&points[idx]))
        })
    }

    /// Returns `true` if `body` is the `main` function of a program.
    fn is_main(&self, body: BodyId) -> bool {
        let roots = self.roots().of_body(self.position(body));
        body.part == 0 && matches!(roots, [ThreadRoot::Main(main)] if *main == self.body(body).item)
    }

    /// Returns all bodies that reach the given construction or spawn.
    fn bodies_reaching(&self, asked: ReachTarget) -> Arc<FxHashSet<BodyId>> {
        self.making().reaching.get(asked, || {
            Arc::new(match asked {
                ReachTarget::Object(owner) => self.with_transitive_callers(self.makers(owner)),
                ReachTarget::Thread(body) => {
                    let spawns = self.calls().sites(body, Follow::Spawns);
                    self.with_transitive_callers(spawns.map(|site| site.caller.id))
                }
            })
        })
    }

    fn making(&self) -> &ConstructionIndex {
        self.threads
            .making
            .get_or_init(|| ConstructionIndex::of(self))
    }

    fn is_constructor(&self, body: BodyId) -> bool {
        body.part == 0 && self.usage.constructors.contains(&body.function)
    }

    /// Returns the given bodies and their transitive callers on the same thread.
    fn with_transitive_callers(&self, bodies: impl Iterator<Item = BodyId>) -> FxHashSet<BodyId> {
        let mut found = FxHashSet::default();
        close_over(&mut found, bodies, |body| self.calls().callers(body));
        found
    }
}

/// Returns `true` if `point` is a call that may run one of `bodies`.
fn calls_any(point: &Point, bodies: &FxHashSet<BodyId>) -> bool {
    Follow::Possible
        .targets(point)
        .any(|target| bodies.contains(&target))
}
