//! The verdict of `lock-order-inversion` on each ring of the lock graph.

use std::collections::BTreeMap;

use interlock_lockgraph::LockGraph;
use interlock_source::{LockClass, Workspace};

use crate::driver::run::run_by_place;
use crate::findings::finding::Finding;
use crate::queries::deadlock_cycles::{DeadlockCycle, Excluded, cycles};
use crate::rules::lock_order_inversion;
use crate::{Config, Level, LintContext, lints};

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
        let level = findings
            .iter()
            .filter(is_about)
            .map(|finding| finding.level)
            .max();
        let node = |class: &LockClass| graph.nodes.binary_search_by(|node| node.class.cmp(class));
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
