//! Findings about one edge of the lock graph, and the verdict of `lock-order-inversion` on each of
//! the graph's cycles.

use std::collections::BTreeMap;

use interlock_lockgraph::{LockGraph, Witness};
use interlock_source::{LockClass, Workspace};

use crate::context::is_dropped_by_callee;
use crate::deadlock_cycles::{DeadlockCycle, Excluded, cycles};
use crate::finding::{from_guard, place};
use crate::rules::lock_order_inversion;
use crate::{Certainty, Config, Finding, Level, Lint, LintContext, lints, run_by_place};

/// The maximum length of a call chain that includes an assumed call target. A finding with a longer
/// chain is only a note.
const MAX_CALLS: usize = 3;

/// Returns the rings of the graph that `lock-order-inversion` finds able to deadlock, as
/// [`LockGraph::rings`] gives them. Each has the level of its finding, which is `allow` if the lint
/// is off or the finding is suppressed.
#[must_use]
pub fn inverted_rings(
    workspace: &Workspace,
    graph: &LockGraph,
    config: &Config,
) -> BTreeMap<Vec<usize>, Level> {
    let others = lints().filter(|lint| lint.id != lock_order_inversion::LINT.id);
    let mut config = config.clone();
    config
        .levels
        .extend(others.map(|lint| (lint.id.to_owned(), Level::Allow)));
    let findings = run_by_place(workspace, graph, &config).findings;

    let ring = |cycle: &DeadlockCycle| {
        let held = cycle.links.iter().map(|link| &link.witness.held);
        let classes: Vec<_> = held.map(|held| &held.acquisition.lock.class).collect();
        let is_about = |finding: &&Finding| {
            let mut names = classes.iter().map(ToString::to_string);
            names.all(|name| finding.locks.contains(&name))
        };
        let level = findings.iter().filter(is_about).map(|own| own.level).max();
        let node = |class: &LockClass| graph.nodes.binary_search_by(|own| own.class.cmp(class));
        let nodes = classes.iter().filter_map(|class| node(class).ok());
        (nodes.collect(), level.unwrap_or(Level::Allow))
    };
    let context = LintContext {
        workspace,
        graph,
        config: &config,
    };
    let found = interlock_source::in_pool(|| cycles(&context, &Excluded::default()));
    found.iter().map(ring).collect()
}

/// Creates a finding for one place of an edge. It is reported where the holder of the guard makes
/// the call or acquisition.
pub(crate) fn edge_finding(
    workspace: &Workspace,
    lint: &'static Lint,
    witness: &Witness,
    message: String,
) -> Finding {
    let Witness {
        item,
        held,
        acquired,
        ..
    } = witness;
    let (outer, inner) = (
        &held.acquisition.lock.class,
        &acquired.acquisition.lock.class,
    );
    let primary = place(acquired.begins_at(), item);
    let (held_at, calls) = from_guard(held, item, &acquired.chain);

    let found = Finding::new(lint, certainty(workspace, witness), primary, message)
        .because(held_at, format!("`{outer}` is locked here"))
        .through_held(held)
        .through(calls)
        .because(
            place(acquired.acquisition.span, &acquired.item),
            format!("`{inner}` is acquired here"),
        )
        .about([outer, inner]);
    let is_far = acquired.assumed.is_some() && acquired.chain.len() > MAX_CALLS;
    if is_far || is_dropped_by_callee(acquired) {
        found.capped(
            Level::Note,
            "the second lock is taken in a callee's `Drop`, or far behind an assumed call",
        )
    } else {
        found
    }
}

/// Returns the certainty that the one lock is held while the other is acquired. An order is one of
/// declarations, so the objects do not matter.
fn certainty(workspace: &Workspace, witness: &Witness) -> Certainty {
    let Witness { held, acquired, .. } = witness;
    let of_held = held.acquisition.assumption();
    let assumption = workspace
        .assumption_of(acquired)
        .or(of_held.map(|assumption| assumption.text().to_owned()))
        .or((!held.must).then(|| "the guard is held on some of the paths to here".to_owned()));
    assumption.map_or(Certainty::Derived, Certainty::Assumed)
}
