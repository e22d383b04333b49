//! Helpers to list and describe the points of functions: their acquisitions, calls, awaits and
//! spawns.

use interlock_source::{Body, Function, Held, LockClass, Point, PointKind, Workspace};

use crate::base::callee::Callee;

/// Returns every point (acquisition, call, await or spawn) in the functions, including their
/// closures and async blocks.
pub(crate) fn points<'w>(
    workspace: &'w Workspace,
    functions: &[&'w Function],
) -> impl Iterator<Item = (&'w Body, &'w Point)> {
    let bodies = functions
        .iter()
        .flat_map(|function| &function.bodies)
        .map(|id| workspace.body(*id));
    bodies.flat_map(|body| body.points.iter().map(move |point| (body, point)))
}

/// Returns the first guard of `class` that is held at `point`.
pub(crate) fn held_of<'p>(point: &'p Point, class: &LockClass) -> Option<&'p Held> {
    point
        .held
        .iter()
        .find(|held| held.acquisition.lock.class == *class)
}

/// Describes the operation at `point` for a report.
pub(crate) fn describe_point(point: &Point) -> String {
    match &point.kind {
        PointKind::Acquire(acquisition) => {
            format!(
                "acquires `{}` by `{}`",
                acquisition.lock.class, acquisition.operation
            )
        }
        PointKind::Call(_) => {
            let callee = Callee::at(point);
            callee.map_or(String::new(), |callee| format!("calls `{}`", callee.name()))
        }
        PointKind::Await { .. } => "awaits".to_owned(),
        PointKind::Spawn(spawn) => format!("starts a task by `{}`", spawn.function),
        PointKind::GuardDiscarded(guard) => {
            format!("discards the guard of `{}`", guard.acquisition.lock.class)
        }
        PointKind::FutureDropped { callee, .. } => format!("drops the future of `{callee}`"),
        PointKind::HandleDropped { spawn, .. } => {
            format!("drops the handle of `{}`", spawn.function)
        }
    }
}
