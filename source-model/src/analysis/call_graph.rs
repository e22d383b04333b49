//! The call graph: the one place that knows who may run a body.
//!
//! The edges out of a body are its points. This module inverts them once, and each query chooses
//! the edges that count for it with a [`Follow`].

use std::hash::Hash;
use std::sync::OnceLock;

use rustc_hash::{FxHashMap, FxHashSet};

use crate::analysis::cuts::CallBudget;
use crate::analysis::typed::NodeKind;
use crate::analysis::workspace::Workspace;
use crate::base::ids::position;
use crate::base::locks::BodyId;
use crate::base::names::Name;
use crate::body::facts::{Body, Call, Dispatch, Point, PointKind};

/// The edges that a query follows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Follow {
    /// Calls that can run only this body.
    Certain,
    /// Also calls with several targets, and drops.
    Possible,
    /// Also calls that hand the body to unknown code.
    Handed,
    /// Spawns alone.
    Spawns,
    /// Possible calls and spawns.
    ThroughSpawns,
}

/// A call or spawn, with the body that contains it.
#[derive(Clone, Copy)]
#[non_exhaustive]
pub struct CallSite<'w> {
    /// The body that calls or spawns.
    pub caller: &'w Body,
    /// The call or spawn.
    pub point: &'w Point,
    /// The index of `point` in the caller's points.
    pub point_idx: usize,
}

/// The call graph of a workspace.
#[derive(Clone, Copy)]
pub struct CallGraph<'w>(&'w Workspace);

/// The inverted edges. Each list is built on first use, and sorted.
#[derive(Debug, Default)]
pub(crate) struct CallIndex {
    by_target: OnceLock<Edges>,
    /// The calls without a target in the workspace.
    by_name: OnceLock<FxHashMap<Name, Vec<SiteId>>>,
}

/// The sites that may run each body.
#[derive(Debug)]
struct Edges {
    sites: Box<[SiteId]>,
    /// The index of the first site of each body, and then the number of sites.
    starts: Box<[u32]>,
}

/// The position of a body in the workspace, and of a point in that body.
type SiteId = (u32, u32);

impl Follow {
    /// Returns the bodies to which a point has such an edge.
    pub fn targets(self, point: &Point) -> impl Iterator<Item = BodyId> {
        let (run, handed): (&[BodyId], &[BodyId]) = match (&point.kind, self) {
            (PointKind::Call(call), Follow::Certain) if point.certain_target().is_some() => {
                (&call.targets, &[])
            }
            (PointKind::Call(call), Follow::Possible | Follow::ThroughSpawns) => {
                (&call.targets, &[])
            }
            (PointKind::Call(call), Follow::Handed) => (&call.targets, &call.handed),
            (PointKind::Spawn(spawn), Follow::Spawns | Follow::ThroughSpawns) => {
                (spawn.body.as_slice(), &[])
            }
            _ => (&[], &[]),
        };
        run.iter().chain(handed).copied()
    }
}

impl<'w> CallSite<'w> {
    /// Returns the call, or `None` for a spawn.
    #[must_use]
    pub fn call(self) -> Option<&'w Call> {
        match &self.point.kind {
            PointKind::Call(call) => Some(call),
            _ => None,
        }
    }
}

impl<'w> CallGraph<'w> {
    /// Returns the call graph of a workspace.
    #[must_use]
    pub fn of(workspace: &'w Workspace) -> CallGraph<'w> {
        CallGraph(workspace)
    }

    /// Returns the sites that run `target`, those in tests too, in the order of the bodies.
    pub fn sites(self, target: BodyId, follow: Follow) -> impl Iterator<Item = CallSite<'w>> {
        let edges = self.0.call_index.by_target.get_or_init(|| self.edges());
        let idx = self.0.summaries.positions.get(target);
        let range = idx.map_or(0..0, |idx| {
            edges.starts[idx] as usize..edges.starts[idx + 1] as usize
        });
        edges.sites[range]
            .iter()
            .map(move |id| self.site(*id))
            .filter(move |site| follow.targets(site.point).any(|other| other == target))
    }

    /// Like [`Self::sites`], but tests count only as callers of test code. A function that only
    /// tests call is then one that other crates call.
    pub fn program_sites(
        self,
        target: BodyId,
        follow: Follow,
    ) -> impl Iterator<Item = CallSite<'w>> {
        self.sites(target, follow)
            .filter(move |site| !site.caller.is_test || self.0.body(target).is_test)
    }

    /// Like [`Self::program_sites`], with the sites that run a future or closure which the function
    /// has returned. Those use its arguments too.
    pub fn sites_of_function(
        self,
        function: u32,
        follow: Follow,
    ) -> impl Iterator<Item = CallSite<'w>> {
        self.0.bodies_of(function).iter().flat_map(move |body| {
            let sites = self.program_sites(body.id, follow);
            sites.filter(move |site| body.id.part == 0 || site.caller.id.function != function)
        })
    }

    /// Returns the calls of this name whose target is in a library, or unknown.
    pub fn external_calls(self, name: &str) -> impl Iterator<Item = CallSite<'w>> + use<'w> {
        let by_name = self.0.call_index.by_name.get_or_init(|| {
            let mut by_name = FxHashMap::<Name, Vec<SiteId>>::default();
            for (id, point) in self.points() {
                if let PointKind::Call(call) = &point.kind
                    && call.targets.is_empty()
                    && matches!(call.dispatch, Dispatch::Unknown | Dispatch::Outside)
                {
                    by_name.entry(call.name).or_default().push(id);
                }
            }
            by_name
        });
        let ids = Name::find(name).and_then(|name| by_name.get(&name));
        ids.into_iter().flatten().map(move |id| self.site(*id))
    }

    /// Returns the unresolved calls that have the name of `function`, and so may run it.
    pub fn unresolved_sites(self, function: BodyId) -> impl Iterator<Item = CallSite<'w>> {
        let name = self
            .0
            .body(function)
            .item
            .rsplit("::")
            .next()
            .filter(|_| function.part == 0);
        let sites = name
            .into_iter()
            .flat_map(move |name| self.external_calls(name));
        sites.filter(|site| {
            site.call()
                .is_some_and(|call| call.dispatch == Dispatch::Unknown)
        })
    }

    /// Returns the bodies that run `body` on their own thread. A closure or async block that is not
    /// spawned counts as run by the body around it, since most of its calls are in libraries.
    pub(crate) fn callers(self, body: BodyId) -> impl Iterator<Item = BodyId> {
        let parent = self.0.body(body).parent.filter(|_| !self.is_spawned(body));
        let callers = self
            .program_sites(body, Follow::Possible)
            .map(|site| site.caller.id);
        let mut last = None;
        parent
            .into_iter()
            .chain(callers.filter(move |id| Some(*id) != parent && last.replace(*id) != Some(*id)))
    }

    /// Returns the bodies that `body` runs on its own thread, sorted: the inverse of
    /// [`Self::callers`].
    pub(crate) fn callees(self, body: &Body) -> Vec<BodyId> {
        let nested = self.0.bodies_of(body.id.function)[body.id.part as usize + 1..].iter();
        // The bodies inside one are numbered right after it.
        let nested = nested.take_while(|inner| inner.parent >= Some(body.id));
        let nested =
            nested.filter(|inner| inner.parent == Some(body.id) && !self.is_spawned(inner.id));
        let called = body
            .points
            .iter()
            .flat_map(|point| Follow::Possible.targets(point));
        let mut callees = Vec::from_iter(called.chain(nested.map(|inner| inner.id)));
        callees.sort_unstable();
        callees.dedup();
        callees
    }

    /// Returns `true` if `body` is started as a task or thread.
    #[must_use]
    pub fn is_spawned(self, body: BodyId) -> bool {
        self.sites(body, Follow::Spawns).next().is_some()
    }

    /// Returns `true` if code other than tests hands `body` to unknown code.
    pub(crate) fn is_handed(self, body: BodyId) -> bool {
        let mut sites = self
            .sites(body, Follow::Handed)
            .filter(|site| !site.caller.is_test);
        sites.any(|site| site.call().is_some_and(|call| call.handed.contains(&body)))
    }

    /// Returns `true` for a function that other crates can call, or that is stored as a value.
    pub(crate) fn is_open(self, body: BodyId) -> bool {
        body.part == 0 && (self.0.usage.open.contains(&body.function) || self.is_stored(body))
    }

    /// Returns `true` for an open function that the workspace hands to other code: by an attribute,
    /// or as a value.
    pub(crate) fn is_registered(self, function: BodyId) -> bool {
        self.0.usage.registered.contains(&function.function) || self.is_stored(function)
    }

    /// Returns `true` if the graph has everything that runs `body`. Only then does a
    /// property of each caller hold whenever the body runs.
    #[must_use]
    pub fn are_all_callers_known(self, body: BodyId) -> bool {
        if self.is_open(body) || self.is_spawned(body) || self.is_handed(body) {
            return false;
        }

        // Any large workspace has an unresolved `get` or `run`, so only those nearby count. They
        // are method calls, since a path to a function resolves.
        let file = self.0.body(body).span.file;
        let is_near = |site: CallSite<'_>| !site.caller.is_test && site.caller.span.file == file;
        if self.0.threads.declared().has_receiver(body.function)
            && self.unresolved_sites(body).any(is_near)
        {
            return false;
        }

        // A function that nothing calls is there for a caller that is not seen.
        self.callers(body).any(|caller| caller != body)
    }

    /// Returns `true` if every chain of calls to `body` has a step that `is_gate` accepts. It gets
    /// the caller and the callee.
    pub(crate) fn is_only_reached_through(
        self,
        body: BodyId,
        is_gate: impl Fn(BodyId, BodyId) -> bool,
    ) -> bool {
        let budget = CallBudget::new(self.0, "callers", self.0.body(body).span);
        let mut is_closed = true;
        budget.explore(&[body], |callee| {
            is_closed = is_closed && self.are_all_callers_known(callee);
            let callers = self.callers(callee).take_while(|_| is_closed);
            Vec::from_iter(callers.filter(|caller| !is_gate(*caller, callee)))
        });
        is_closed && !budget.is_exceeded()
    }

    /// Returns `true` if a function is used as a value, other than by a call that is seen to run
    /// it, such as `ONCE.call_once(init)`.
    #[must_use]
    pub fn is_stored(self, function: BodyId) -> bool {
        let name = self.0.body(function).item.rsplit("::").next();
        let users = self
            .0
            .usage
            .named
            .get(&function.function)
            .map_or(&[][..], Vec::as_slice);
        users.chunk_by(BodyId::eq).any(|uses| {
            let tree = self.0.tree(uses[0]);
            let sites = self
                .sites(function, Follow::Certain)
                .filter(|site| site.caller.id == uses[0]);
            let calls = sites.filter_map(|site| tree.as_ref()?.at(site.point.span));
            let passed = calls.flat_map(|call| call.args().chain([call]));
            passed
                .filter(|arg| arg.kind() == NodeKind::Path && Some(arg.name()) == name)
                .count()
                < uses.len()
        })
    }

    fn edges(self) -> Edges {
        let mut edges = Vec::new();
        for (id, point) in self.points() {
            let targets = Follow::Handed
                .targets(point)
                .chain(Follow::Spawns.targets(point));
            edges.extend(targets.filter_map(|target| {
                Some((position(self.0.summaries.positions.get(target)?), id))
            }));
        }
        edges.sort_unstable();
        edges.dedup();

        let mut starts = Vec::with_capacity(self.0.bodies.len() + 1);
        for (idx, (target, _)) in edges.iter().enumerate() {
            starts.resize(*target as usize + 1, position(idx));
        }
        starts.resize(self.0.bodies.len() + 1, position(edges.len()));
        Edges {
            sites: edges.iter().map(|(_, id)| *id).collect(),
            starts: starts.into(),
        }
    }

    fn points(self) -> impl Iterator<Item = (SiteId, &'w Point)> {
        self.0
            .bodies
            .iter()
            .enumerate()
            .flat_map(|(body_idx, body)| {
                (0..)
                    .zip(&body.points)
                    .map(move |(point_idx, point)| ((position(body_idx), point_idx), point))
            })
    }

    fn site(self, (body_idx, point_idx): SiteId) -> CallSite<'w> {
        let (caller, point_idx) = (&self.0.bodies[body_idx as usize], point_idx as usize);
        CallSite {
            caller,
            point: &caller.points[point_idx],
            point_idx,
        }
    }
}

impl Workspace {
    /// Returns the calls outside tests that certainly run `callee`, each with the body that makes
    /// it. A spawn is no call.
    pub fn calls_of(&self, callee: BodyId) -> impl Iterator<Item = (&Body, &Point)> {
        let sites = self.calls().sites(callee, Follow::Certain);
        sites
            .filter(|site| !site.caller.is_test)
            .map(|site| (site.caller, site.point))
    }

    /// Returns `true` if non-test code in the workspace calls `body`.
    #[must_use]
    pub fn is_called(&self, body: BodyId) -> bool {
        self.calls().callers(body).next().is_some()
    }

    pub(crate) fn calls(&self) -> CallGraph<'_> {
        CallGraph(self)
    }
}

/// Adds `starts` to `found`, with everything that `next` leads to. Its time is linear in the size
/// of the graph, so it is for results that many queries share.
pub(crate) fn close_over<T: Copy + Eq + Hash, I: IntoIterator<Item = T>>(
    found: &mut FxHashSet<T>,
    starts: impl IntoIterator<Item = T>,
    next: impl Fn(T) -> I,
) {
    let mut open = Vec::from_iter(starts);
    while let Some(item) = open.pop() {
        if found.insert(item) {
            open.extend(next(item));
        }
    }
}
