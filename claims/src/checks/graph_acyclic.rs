//! `graph-acyclic`: no lock that the examined functions hold is on a cycle of the lock-order graph.
//!
//! A certain inversion refutes the claim. Any other cycle is a doubt, and so is a call under a
//! guard that may acquire a lock which the graph does not show.

use std::collections::BTreeSet;

use interlock_source::{Function, Goal, Held, Span};

use super::lint_absent;
use crate::Assumed;
use crate::base::place::Site;
use crate::base::points::points;
use crate::checks::context::CheckContext;
use crate::checks::doubts::Doubt;
use crate::checks::outcome::{Outcome, Status};

pub(crate) const LINT: &str = "lock-order-inversion";
/// The assumption that accepts the graph of the resolved calls as complete.
pub(crate) const RESOLVED_CALLS: &str = "graph-acyclic";

pub(crate) fn check(context: &CheckContext<'_, '_>, module: Option<&str>) -> Outcome {
    let workspace = context.analysis.workspace;
    let prefix = module.map(|path| format!("{}::", path.replace('-', "_")));
    let is_examined = |path: &str| match prefix.as_deref() {
        Some(own) if let Some(below) = own.strip_prefix("crate::") => path
            .split_once("::")
            .is_some_and(|(_, rest)| rest.starts_with(below)),
        own => own.is_none_or(|own| path.starts_with(own)),
    };
    let holds_a_lock =
        |function: &Function| points(workspace, &[function]).any(|(_, own)| !own.held.is_empty());
    let holders: Vec<&Function> = workspace
        .functions()
        .iter()
        .filter(|function| is_examined(&function.path) && holds_a_lock(function))
        .collect();
    if holders.is_empty() {
        let place = module.map_or("the workspace".to_owned(), |path| format!("`{path}`"));
        let why = format!("no function in {place} holds a lock, so the check cannot fail");
        return Outcome::without_sites(Status::Vacuous(why));
    }

    let mut outcome = lint_absent::check_with(context, (LINT, None), &holders, || {
        doubts(context, &holders)
    });
    let followed = holders.iter().map(|function| function.path);
    context.trail.borrow_mut().followed.extend(followed);

    // The edges are listed first, because they are the order that the claim is about.
    let graph = context.analysis.graph();
    let mut seen: BTreeSet<(usize, usize, Span)> = BTreeSet::new();
    let edges = graph.edges.iter().filter(|edge| {
        is_examined(&edge.item) && seen.insert((edge.from, edge.to, edge.held.acquisition.span))
    });
    let edges = edges.map(|edge| {
        let (from, to) = (&graph.nodes[edge.from].class, &graph.nodes[edge.to].class);
        let what = format!("holds `{from}` and acquires `{to}`");
        let item = edge.item.as_str().into();
        Site::new(workspace, edge.held.acquisition.span, &item, what)
    });
    outcome.sites.splice(..0, edges);
    outcome
}

/// Returns the cycles, and the doubts of the first function that may hide an edge. A large
/// workspace has hundreds of such functions, and searching them all would take minutes.
fn doubts(context: &CheckContext<'_, '_>, holders: &[&Function]) -> Vec<Doubt> {
    let (workspace, mut seen) = (context.analysis.workspace, BTreeSet::new());
    let mut doubts = Vec::new();
    for function in holders {
        let own = [*function];
        let held = points(workspace, &own).flat_map(|(_, point)| &point.held);
        let new = held.filter(|held| seen.insert(&held.acquisition.lock.class));
        let new: Vec<_> = new.collect();
        let cycle = |held: &&Held| lint_absent::cycle_doubt(context, &held.acquisition, function);
        doubts.extend(new.iter().filter_map(cycle));
    }
    if context.assumes_harmless(RESOLVED_CALLS) {
        doubts.extend(context.doubts(holders, None, Goal::UnreadText));
        return doubts;
    }

    // A guarded check must see every doubt, or a new one would go unnoticed.
    let mut hidden = holders
        .iter()
        .map(|own| lint_absent::doubts(context, (LINT, None), &[own]));
    if context.is_guarded {
        doubts.extend(hidden.flatten());
        return doubts;
    }
    for mut doubt in hidden.find(|own| !own.is_empty()).unwrap_or_default() {
        doubt.evidence.message += "; later functions were not searched";
        doubt.assumption = Some(Assumed::Call(RESOLVED_CALLS.to_owned()));
        doubts.push(doubt);
    }
    doubts
}
