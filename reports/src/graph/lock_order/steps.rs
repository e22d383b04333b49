//! The guards, calls and edges that the reports on lock orders share, as text and as JSON.

use interlock_lockgraph::{Nesting, Witness};
use interlock_source::{ChainStep, Held, Mode, Span};
use serde::Serialize;

use crate::findings::json::{SpanObject, span_object};
use crate::text::place::{Files, format_location};
use crate::text::plural::counted;
use crate::text::visible::visible_line;

#[derive(Serialize)]
pub(super) struct GuardObject<'a> {
    lock: String,
    mode: &'static str,
    place: SpanObject<'a>,
    must: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    variable: Option<&'a str>,
    returned_by: Vec<CallObject<'a>>,
}

#[derive(Serialize)]
pub(super) struct CallObject<'a> {
    place: SpanObject<'a>,
    item: &'a str,
    callee: &'a str,
}

#[derive(Serialize)]
pub(super) struct EdgeObject<'a> {
    held: String,
    acquired: String,
    places: Vec<PlaceObject<'a>>,
    more_places: usize,
}

#[derive(Serialize)]
struct PlaceObject<'a> {
    item: &'a str,
    guard: GuardObject<'a>,
    chain: Vec<CallObject<'a>>,
    place: SpanObject<'a>,
    mode: &'static str,
    assumed: bool,
}

pub(super) fn guard_object<'a>(held: &'a Held, files: &'a dyn Files) -> GuardObject<'a> {
    GuardObject {
        lock: held.acquisition.lock.class.to_string(),
        mode: mode(held.acquisition.mode),
        place: span_object(held.acquisition.span, files),
        must: held.must,
        variable: held.variable.as_deref(),
        returned_by: call_objects(&held.chain, files),
    }
}

pub(super) fn call_objects<'a>(
    chain: &'a [ChainStep],
    files: &'a dyn Files,
) -> Vec<CallObject<'a>> {
    let object = |call: &'a ChainStep| CallObject {
        place: span_object(call.span, files),
        item: &call.item,
        callee: &call.callee,
    };
    chain.iter().map(object).collect()
}

pub(super) fn edge_object<'a>(nesting: &'a Nesting, files: &'a dyn Files) -> EdgeObject<'a> {
    let place = |witness: &'a Witness| PlaceObject {
        item: &witness.item,
        guard: guard_object(&witness.held, files),
        chain: call_objects(&witness.acquired.chain, files),
        place: span_object(witness.acquired.acquisition.span, files),
        mode: mode(witness.acquired.acquisition.mode),
        assumed: witness.acquired.assumed.is_some(),
    };
    EdgeObject {
        held: nesting.held.to_string(),
        acquired: nesting.acquired.to_string(),
        places: nesting.places.iter().map(place).collect(),
        more_places: nesting.n_more,
    }
}

pub(super) fn mode(mode: Mode) -> &'static str {
    match mode {
        Mode::Shared => "shared",
        Mode::Exclusive => "exclusive",
    }
}

/// Appends a line at the given depth of indentation.
pub(super) fn push_line(text: &mut String, depth: usize, line: &str) {
    *text += &format!("{}{}\n", "  ".repeat(depth), visible_line(line));
}

/// Appends a line that starts with a location.
pub(super) fn push_step(text: &mut String, depth: usize, at: Span, what: &str, files: &dyn Files) {
    push_line(
        text,
        depth,
        &format!("{}: {what}", format_location(at, files)),
    );
}

/// Appends a line for each call.
pub(super) fn push_calls(text: &mut String, depth: usize, chain: &[ChainStep], files: &dyn Files) {
    for call in chain {
        // A closure or async block has the path of its function.
        let what = if call.callee == call.item {
            format!(
                "runs a closure, async block or recursive call of `{}`",
                call.item
            )
        } else {
            format!("calls `{}`", call.callee)
        };
        push_step(text, depth, call.span, &what, files);
    }
}

/// Appends the steps by which a function obtains a guard.
pub(super) fn push_guard(text: &mut String, depth: usize, held: &Held, files: &dyn Files) {
    push_calls(text, depth, &held.chain, files);
    let (lock, how) = (&held.acquisition.lock.class, mode(held.acquisition.mode));
    let what = format!("acquires `{lock}` ({how})");
    push_step(text, depth, held.acquisition.span, &what, files);
}

/// Appends the steps of an edge's best place, and counts the other places.
pub(super) fn push_edge(text: &mut String, depth: usize, nesting: &Nesting, files: &dyn Files) {
    let Some((
        Witness {
            item,
            held,
            acquired,
            ..
        },
        others,
    )) = nesting.places.split_first()
    else {
        return;
    };
    let paths = if held.must { "" } else { ", on some paths" };
    push_line(text, depth, &format!("in `{item}`{paths}:"));
    push_guard(text, depth + 1, held, files);

    let n_common = held
        .chain
        .iter()
        .zip(&acquired.chain)
        .take_while(|(a, b)| a == b);
    push_calls(text, depth + 1, &acquired.chain[n_common.count()..], files);
    let inner = &acquired.acquisition;
    let mut what = format!("acquires `{}` ({})", inner.lock.class, mode(inner.mode));
    what.extend(
        acquired
            .assumed
            .map(|it| format!(", assuming that {}", it.text())),
    );
    push_step(text, depth + 1, inner.span, &what, files);

    if !others.is_empty() {
        let least = if nesting.n_more > 0 { "at least " } else { "" };
        let more = counted(others.len(), "more place");
        push_line(text, depth, &format!("and at {least}{more}"));
    }
}
