//! Finds an assumption that covers the path of a control's counterexample. Such an assumption would
//! hide the bug if it came back in a form that is only a doubt.

use interlock_source::{PointKind, Subject, Workspace};

use crate::base::callee::Callee;
use crate::checks::context::covers;
use crate::internal::Evidence;
use crate::{Assume, Method, Place};

/// Returns the first of `assumed` that covers a function or a call on the path of a counterexample
/// in `workspace`.
pub(super) fn hiding<'a>(
    workspace: &Workspace,
    (method, counterexamples): (&Method, &[Evidence]),
    assumed: &'a [Assume],
) -> Option<&'a Assume> {
    // The events of an order count even where their code is assumed, and a missing call has no path.
    let is_about_events = method.is_pin();
    let places = counterexamples.iter().flat_map(|found| {
        let steps = found.steps.iter().map(|step| &step.place);
        steps.chain([&found.primary])
    });
    let mut places = places.filter(|_| !assumed.is_empty());
    places.find_map(|place| {
        let mut callees = vec![named(&place.item)];
        if !is_about_events {
            callees.extend(callees_at(workspace, place));
        }
        let is_covering = |own: &&Assume| {
            let mut callees = callees.iter();
            callees.any(|callee| covers(&own.about, callee, Some(&place.item)))
        };
        assumed.iter().find(is_covering)
    })
}

/// Returns everything that is called or awaited on the lines of `place`.
fn callees_at(workspace: &Workspace, place: &Place) -> Vec<Option<Callee>> {
    let functions = workspace.find_functions(&place.item);
    let lines = place.range.start.line..=place.range.end.line;
    let points = crate::base::points::points(workspace, &functions).map(|(_, point)| point);
    let here = points.filter(|point| lines.contains(&point.span.range.start.line));
    let callees = here.map(|point| match point.kind {
        PointKind::Await { .. } => named("await"),
        _ => Callee::at(point),
    });
    callees.collect()
}

fn named(name: &str) -> Option<Callee> {
    let (name, path) = (name.into(), None);
    Callee::of(&Subject::Call { name, path })
}
