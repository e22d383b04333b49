//! Finds a span of `tracing` that stays entered across an await. Its guard locks nothing, so no other lint knows it.

use interlock_source::internal::NodeFacts;
use interlock_source::{Body, Node, Point, PointKind, Trees};

use super::{LINT, is_async};
use crate::findings::finding::{Finding, place, place_of};
use crate::queries::io_calls::library_call;
use crate::queries::polled::bound_to;
use crate::{Certainty, Level};

/// Reports the first await within a span that `point` enters. If the user's model declares that call, it is an acquisition instead.
pub(super) fn entered_span(trees: &Trees<'_>, body: &Body, point: &Point) -> Option<Finding> {
    let path = library_call(point).filter(|_| is_async(body))?.path?;
    if !matches!(
        path.as_str(),
        "tracing::<Span>::enter" | "tracing::<Span>::entered"
    ) {
        return None;
    }
    let entry = trees.at(body.id, point)?;
    let guard = bound_to(entry)?;
    let block = guard.parent()?.parent()?;

    // A field or method of the span only borrows the guard.
    let moves = |used: &Node<'_>| {
        let method = used.parent().filter(|call| call.receiver() == Some(*used));
        !used.is_borrowed()
            && method.is_none_or(|call| call.path().is_some_and(|path| path.ends_with("::exit")))
    };
    let ends = Vec::from_iter(guard.uses().filter(moves));
    let at = body.points.iter().find_map(|later| {
        let PointKind::Await { at } = later.kind else {
            return None;
        };
        let wait = trees.at(body.id, later)?;
        let is_entered = block.contains(wait) && entry.precedes(wait);
        (is_entered && !ends.iter().any(|end| end.precedes(wait))).then_some(at)
    })?;

    let (at, name) = (place(at, &body.item), guard.name());
    let message = format!("the span that `{name}` has entered is live across this await point");
    let finding = Finding::new(&LINT, Certainty::Derived, at.clone(), message)
        .with_subject(name)
        .because(place_of(entry), "the span is entered here")
        .because(
            at,
            "the events of other tasks on this thread are then logged in the span",
        )
        .with_help("give the future its span with `instrument`, or use `in_scope`");
    Some(
        finding
            .capped(Level::Warn, "a span blocks nobody")
            .new_in_0_4(),
    )
}
