//! The routes from one call to a lock. A finding shows only the first, so it stays the same if a fix removes another.

use std::collections::BTreeMap;

use interlock_source::{Body, BodyId, Point, PointKind, Span, Wait, Workspace};

use crate::base::callee::bare_name;
use crate::base::points::points;

/// All routes from a call to the acquisitions of one lock class.
pub(super) struct Routes<'w> {
    workspace: &'w Workspace,
    class: String,
    n_routes: u64,
    /// The calls and acquisitions that lie on them, the outer ones first.
    points: Vec<(&'w Body, &'w Point)>,
    /// The number of routes from each body that has been entered.
    by_body: BTreeMap<BodyId, u64>,
}

impl<'w> Routes<'w> {
    /// Follows the call at `call` in the function with this path.
    pub(super) fn of(workspace: &'w Workspace, function: &str, call: Span, class: &str) -> Self {
        let mut routes = Routes {
            workspace,
            class: class.to_owned(),
            n_routes: 0,
            points: Vec::new(),
            by_body: BTreeMap::new(),
        };
        for (body, point) in points(workspace, &workspace.find_functions(function)) {
            if point.span == call {
                routes.n_routes = (routes.n_routes).saturating_add(routes.follow(body, point));
            }
        }
        routes
    }

    /// Returns a point at which a route is gone in the `later` version. Moving code into a helper or out of one keeps
    /// the number of routes.
    ///
    /// The code of an edge is sound by itself, and is edited for other reasons too. So there a function must give up all
    /// such calls, and none may have been a second acquisition.
    pub(super) fn lost_in(
        &self,
        later: &Routes<'_>,
        is_edge: bool,
    ) -> Option<(&'w Body, &'w Point)> {
        let n_alike = |routes: &Routes<'_>, (body, point): (&Body, &Point)| {
            let alike = (routes.points.iter())
                .filter(|(own, at)| own.item == body.item && callee(at) == callee(point));
            alike.count()
        };
        let is_under_lock = |point: &Point| {
            (point.held.iter()).any(|it| it.acquisition.lock.class.to_string() == self.class)
        };
        let mut lost = (self.points.iter().copied())
            .filter(|point| n_alike(later, *point) < n_alike(self, *point));
        let (body, point) = lost.next().filter(|_| later.n_routes < self.n_routes)?;
        let is_other_edit = n_alike(later, (body, point)) > 0 || is_under_lock(point);
        (!(is_edge && is_other_edit)).then_some((body, point))
    }

    /// Returns the number of routes from a point. Each body is read once, so a recursive call adds none.
    fn follow(&mut self, body: &'w Body, point: &'w Point) -> u64 {
        let workspace = self.workspace;
        let effects = workspace.effects_where(body, point, |it, _| {
            it.wait != Wait::Never && it.lock.class.to_string() == self.class
        });
        if effects.is_empty() {
            return 0;
        }
        self.points.push((body, point));
        let PointKind::Call(call) = &point.kind else {
            return 1;
        };
        let mut n_routes = 0_u64;
        for id in &call.targets {
            if !self.by_body.contains_key(id) {
                self.by_body.insert(*id, 0);
                let callee = workspace.body(*id);
                let each = (callee.points.iter()).map(|inner| self.follow(callee, inner));
                let n_inner = each.fold(0, u64::saturating_add);
                self.by_body.insert(*id, n_inner);
            }
            n_routes = n_routes.saturating_add(self.by_body[id]);
        }
        // A callee may know the lock only as its parameter.
        n_routes.max(1)
    }
}

/// Returns the name of the function that a point calls, or `None` for an acquisition.
pub(super) fn callee(point: &Point) -> Option<&str> {
    match &point.kind {
        PointKind::Call(call) => Some(bare_name(&call.name)),
        _ => None,
    }
}
