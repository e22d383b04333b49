//! The data that the page's scripts show for a selected lock, arrow or cycle.
//!
//! Names are JSON, and reach the page as text. The steps of call chains are markup in a template,
//! where each is stored once, because many chains share their last calls.

use std::collections::BTreeMap;

use interlock_lockgraph::{Cycle, Edge};
use interlock_source::{ChainStep, Span};
use serde::Serialize;

use super::code::{Excerpts, prose};
use super::findings::Entry;
use super::{N_ENTRIES_MAX, order_findings};
use crate::graph::dot::mode;
use crate::graph::drawing::diagram::Diagram;
use crate::graph::drawing::markup::abridged;
use crate::graph::drawing::svg::N_NAME_CHARS_MAX;
use crate::text::visible::visible_line;

/// The size of the steps' markup, in bytes, after which no further call chain is stored.
const N_BYTES_MAX: usize = 4_000_000;

#[derive(Serialize)]
struct Data<'a> {
    /// The drawn locks, by their index in the graph.
    locks: BTreeMap<usize, LockData>,
    arrows: Vec<ArrowData>,
    cycles: Vec<CycleData<'a>>,
    /// The number of cycles that are drawn but not listed.
    n_unlisted_cycles: usize,
    /// `true` if the lints ran.
    is_checked: bool,
}

#[derive(Serialize)]
struct LockData {
    name: String,
    path: String,
    lock_type: String,
    n_acquisitions: usize,
}

#[derive(Serialize)]
struct ArrowData {
    from: usize,
    to: usize,
    in_cycle: bool,
    is_certain: bool,
    edges: Vec<EdgeData>,
}

#[derive(Serialize)]
struct EdgeData {
    held: &'static str,
    acquired: &'static str,
    n_places: usize,
    is_always_held: bool,
    assumed: Option<&'static str>,
    /// The indices of the steps in the template. The list is empty if the page is full.
    steps: Vec<usize>,
}

#[derive(Serialize)]
struct CycleData<'a> {
    /// For each edge, the index of its arrow and its index among that arrow's edges.
    edges: Vec<(usize, usize)>,
    finding: Option<FindingData<'a>>,
}

#[derive(Serialize)]
struct FindingData<'a> {
    id: Option<&'a str>,
    /// The finding's level, or `suppressed`.
    level: String,
    /// `true` if the finding also names locks outside the cycle, and so may be about another one.
    has_other_locks: bool,
}

/// The distinct steps of all call chains.
#[derive(Default)]
struct Steps {
    markup: String,
    index: BTreeMap<(Span, String, String), usize>,
}

/// Returns the template of steps and the JSON data.
pub(super) fn markup(
    diagram: &Diagram<'_>,
    findings: Option<&[Entry<'_>]>,
    excerpts: &Excerpts<'_>,
) -> String {
    let mut steps = Steps::default();
    let mut arrow_of_edge = BTreeMap::new();
    let mut arrows = Vec::new();
    for (arrow_idx, arrow) in diagram.arrows.iter().enumerate() {
        arrow_of_edge.extend(arrow.edges.clone().zip((0..).map(|at| (arrow_idx, at))));
        let edges = diagram.graph.edges[arrow.edges.clone()].iter();
        arrows.push(ArrowData {
            from: arrow.from,
            to: arrow.to,
            in_cycle: arrow.in_cycle,
            is_certain: arrow.is_certain,
            edges: edges.map(|it| edge(it, &mut steps, excerpts)).collect(),
        });
    }

    let cycles = diagram
        .cycles
        .iter()
        .take(N_ENTRIES_MAX)
        .map(|cycle| CycleData {
            edges: cycle.edges.iter().map(|edge| arrow_of_edge[edge]).collect(),
            finding: finding(diagram, cycle, findings.unwrap_or_default()),
        });
    let data = Data {
        locks: diagram
            .locks
            .iter()
            .map(|&at| (at, lock(diagram, at)))
            .collect(),
        arrows,
        cycles: cycles.collect(),
        n_unlisted_cycles: diagram.cycles.len().saturating_sub(N_ENTRIES_MAX),
        is_checked: findings.is_some(),
    };

    // Without `<`, no text can end the script element.
    let json = serde_json::to_string(&data).expect("the data has only numbers as keys");
    format!(
        "<template id=\"chain-steps\">\n{}</template>\n\
         <script id=\"graph-data\" type=\"application/json\">{}</script>\n",
        steps.markup,
        json.replace('<', "\\u003c")
    )
}

fn lock(diagram: &Diagram<'_>, lock_idx: usize) -> LockData {
    let node = &diagram.graph.nodes[lock_idx];
    let text = |text: &str| visible_line(&abridged(text, N_NAME_CHARS_MAX));
    LockData {
        name: text(&diagram.names[lock_idx]),
        path: text(&node.class.to_string()),
        lock_type: text(&node.lock_type),
        n_acquisitions: node.n_acquisitions,
    }
}

fn edge(edge: &Edge, steps: &mut Steps, excerpts: &Excerpts<'_>) -> EdgeData {
    let has_room = steps.markup.len() < N_BYTES_MAX;
    let chain = if has_room { chain(edge) } else { Vec::new() };
    let numbers = chain.into_iter().map(|step| {
        let next = steps.index.len();
        *steps
            .index
            .entry(step)
            .or_insert_with_key(|(span, item, message)| {
                steps.markup +=
                    &format!("<li>{}</li>\n", excerpts.step(&prose(message), *span, item));
                next
            })
    });
    EdgeData {
        held: mode(edge.held.acquisition.mode),
        acquired: mode(edge.acquired.acquisition.mode),
        n_places: edge.n_places,
        is_always_held: edge.held.must,
        assumed: edge.acquired.assumed.map(|assumption| assumption.text()),
        steps: numbers.collect(),
    }
}

/// Returns the span, the item and the message of each step from one acquisition to the other.
fn chain(edge: &Edge) -> Vec<(Span, String, String)> {
    let call = |call: &ChainStep| {
        let message = format!("calls `{}`", call.callee);
        (call.span, call.item.to_string(), message)
    };
    let (held, acquired) = (&edge.held.acquisition, &edge.acquired.acquisition);
    let holder = edge.held.chain.last().map(|call| call.callee.to_string());
    let holder = holder.unwrap_or_else(|| edge.item.clone());

    // Calls that lead to both acquisitions are shown once.
    let pairs = edge.held.chain.iter().zip(edge.chain());
    let n_common = pairs.take_while(|(a, b)| a == b).count();
    let mut steps: Vec<_> = edge.held.chain.iter().map(call).collect();
    steps.push((held.span, holder, format!("holds `{}`", held.lock.class)));
    steps.extend(edge.chain()[n_common..].iter().map(call));
    let message = format!("acquires `{}`", acquired.lock.class);
    steps.push((acquired.span, edge.acquired.item.to_string(), message));
    steps
}

/// Returns the finding of a contradicting order that names all locks of the cycle. It prefers one
/// that is not suppressed, then one that names no other lock, then the most severe.
fn finding<'a>(
    diagram: &Diagram<'_>,
    cycle: &Cycle,
    findings: &'a [Entry<'_>],
) -> Option<FindingData<'a>> {
    let locks = order_findings::locks(diagram.graph, cycle);
    let has_other_locks = |entry: &Entry<'_>| entry.finding.locks.len() > locks.len();
    let entry = findings
        .iter()
        .filter(|entry| order_findings::names_all(entry.finding, &locks))
        .min_by_key(|entry| (entry.is_suppressed, has_other_locks(entry)))?;
    Some(FindingData {
        id: entry.id.as_deref(),
        level: match entry.is_suppressed {
            true => "suppressed".to_owned(),
            false => entry.finding.level.to_string(),
        },
        has_other_locks: has_other_locks(entry),
    })
}
