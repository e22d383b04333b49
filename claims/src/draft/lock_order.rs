//! Proposes the claim that the lock order has no cycle, with a control that reverses one edge.

use std::collections::BTreeSet;

use interlock_lints::Certainty;
use interlock_lockgraph::Edge;
use interlock_source::{Acquisition, BodyKind, Edit, Function, LockFamily, Projection, Root, Wait};

use super::names::Names;
use super::{DraftClaim, DraftControl};
use crate::base::analysis::Analysis;
use crate::base::nearest::last_two_segments;
use crate::checks::graph_acyclic::{LINT, RESOLVED_CALLS};
use crate::{Assumed, Method};

/// The number of edges that the notes list.
const N_EDGES_MAX: usize = 50;

/// The number of controls that are tried. Each takes a new analysis of the workspace.
const N_TRIALS_MAX: usize = 3;

/// Code that acquires the locks of an edge in the opposite order.
struct Reversal<'a> {
    edge: &'a Edge,
    function: &'a Function,
    symbol: String,
    code: String,
}

/// Returns the claim, or `None` if no lock is acquired under another.
pub(super) fn claim(analysis: &Analysis<'_>, names: &Names<'_, '_>) -> Option<DraftClaim> {
    let graph = analysis.graph();
    let component = graph.components();
    let is_on_cycle = |edge: &Edge| component[edge.from] == component[edge.to];
    let mut pairs = BTreeSet::new();
    let edges = graph.edges.iter().filter(|edge| edge.from != edge.to);
    let distinct = edges.clone().filter(|own| pairs.insert((own.from, own.to)));
    let distinct: Vec<&Edge> = distinct.collect();
    if distinct.is_empty() {
        return None;
    }

    let name = |node: usize| {
        let class = graph.nodes[node].class.to_string();
        names.lock(&class).unwrap_or(class)
    };
    let mut notes = vec!["The order when this claim was written (held -> acquired):".to_owned()];
    notes.extend(distinct.iter().take(N_EDGES_MAX).map(|edge| {
        let (from, to) = (name(edge.from), name(edge.to));
        let mark = if is_on_cycle(edge) {
            ", on a cycle"
        } else {
            ""
        };
        let item = last_two_segments(&edge.item);
        format!("- `{from}` -> `{to}` in `{item}`{mark}")
    }));
    let n_more = distinct.len().saturating_sub(N_EDGES_MAX);
    let more = format!("- and {n_more} more; `cargo interlock graph` shows all");
    notes.extend((n_more > 0).then_some(more));

    let mut claim = DraftClaim::new(&["lock-order"], Method::GraphAcyclic { module: None });
    claim.title = "Locks are acquired in one order".to_owned();
    claim.notes = Some(notes.join("\n"));
    claim.assumption = Some(Assumed::Call(RESOLVED_CALLS.to_owned()));
    let reversals = edges
        .filter(|edge| !is_on_cycle(edge))
        .filter_map(|edge| reversal(analysis, names, edge));
    let mut tried = reversals.take(N_TRIALS_MAX);
    claim.control =
        tried
            .find(|own| is_noticed(analysis, own))
            .map(|own| DraftControl::Insertion {
                title: format!(
                    "acquire `{}` while `{}` is held",
                    name(own.edge.from),
                    name(own.edge.to)
                ),
                function: own.symbol,
                code: own.code,
            });
    claim.advice.extend(claim.control.is_none().then(|| {
        "No edge could be reversed, so this claim has no control and cannot become VERIFIED.\n\
         Add a `[[claim.control]]` whose `edit` acquires two of these locks in the opposite order."
            .to_owned()
    }));
    Some(claim)
}

fn reversal<'a>(
    analysis: &'a Analysis<'_>,
    names: &Names<'_, '_>,
    edge: &'a Edge,
) -> Option<Reversal<'a>> {
    let symbol = names.function(&edge.item)?.pattern;
    let function = *analysis.workspace.find_functions(&symbol).first()?;
    let holding = |lock: &Acquisition, guard: &str, inner: &str| {
        let acquired = expression(analysis, function, lock)?;
        Some(match lock.family {
            LockFamily::Map => format!("for {guard} in {acquired} {{ {inner}}} "),
            _ => format!("let {guard} = {acquired}; {inner}"),
        })
    };
    let second = holding(&edge.held.acquisition, "_second", "")?;
    let both = holding(&edge.acquired.acquisition, "_first", &second)?;
    Some(Reversal {
        edge,
        function,
        symbol,
        code: format!("{{ {both}}}"),
    })
}

/// Returns code that acquires a lock exclusively at the start of `function`, if the lock can be
/// reached there.
fn expression(analysis: &Analysis<'_>, function: &Function, lock: &Acquisition) -> Option<String> {
    let (path, own) = (lock.lock.path.as_ref()?, *function.bodies.first()?);
    let is_plain = |step: &Projection| matches!(step, Projection::Field(_) | Projection::Getter(_));
    let is_lock = matches!(
        lock.family,
        LockFamily::Mutex | LockFamily::RwLock | LockFamily::Map
    );
    if !is_lock || !path.projections.iter().all(is_plain) {
        return None;
    }

    let place = path.to_string();
    let place = match &path.root {
        Root::Param { body, .. } if *body == own => place,
        Root::Static(_) => match (place.split_once("::"), function.path.split_once("::")) {
            (Some((krate, rest)), Some((own, _))) if krate == own => format!("crate::{rest}"),
            _ => place,
        },
        Root::Param { .. } | Root::Local { .. } => return None,
    };
    if lock.family == LockFamily::Map {
        // Iteration is the only way to lock a map without knowing one of its keys.
        return Some(format!("{place}.iter_mut()"));
    }

    let is_async = analysis.workspace.body(own).kind == BodyKind::AsyncFunction;
    let end = match lock.wait {
        Wait::Task if is_async => ".await",
        Wait::Thread if lock.lock_type.starts_with("std::") => ".unwrap()",
        Wait::Thread => "",
        Wait::Task | Wait::Never => return None,
    };
    let operation = match lock.upgradable {
        true => "write".to_owned(),
        false => lock.operation.replace("read", "write"),
    };
    Some(format!("{place}.{operation}(){end}"))
}

/// Returns `true` if the reversal causes a certain inversion of its edge.
fn is_noticed(analysis: &Analysis<'_>, reversal: &Reversal<'_>) -> bool {
    let text = reversal.code.clone();
    let edits = [(reversal.function, Edit::InsertAtStart { text })];
    let Ok((edited, _)) = analysis.workspace.with_edits(&edits) else {
        return false;
    };
    let ends = [reversal.edge.from, reversal.edge.to];
    let ends = ends.map(|node| analysis.graph().nodes[node].class.to_string());
    let edited = Analysis::of(&edited, Some(analysis.workspace));
    edited.findings(LINT).any(|(finding, _)| {
        finding.certainty == Certainty::Derived
            && ends.iter().all(|class| finding.locks.contains(class))
    })
}
