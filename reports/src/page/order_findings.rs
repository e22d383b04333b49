//! Matches the cycles of the graph with the findings about the order of their locks.

use std::collections::BTreeSet;

use interlock_lints::internal::{Finding, Report};
use interlock_lockgraph::{Cycle, LockGraph};

/// The lint that decides which cycles can deadlock.
const ORDER_LINT: &str = "lock-order-inversion";

/// Returns the graph's cycles, and the other loops whose locks a finding names. The graph omits a
/// loop that meets in two reads, but the lint reports it if a writer can queue between them.
pub(super) fn cycles(graph: &LockGraph, report: &Report) -> Vec<Cycle> {
    let mut cycles = graph.cycles();
    let known: BTreeSet<Vec<usize>> = cycles.iter().map(|it| ring(graph, it)).collect();
    let suppressed = report.suppressed.iter().map(|(finding, _)| finding);
    let findings = report.findings.iter().chain(suppressed);

    for ring in graph.rings().iter().filter(|it| !known.contains(*it)) {
        let ends = ring.iter().zip(ring.iter().cycle().skip(1));
        let first_edge = |ends| graph.edges.partition_point(|it| (&it.from, &it.to) < ends);
        let cycle = Cycle {
            edges: ends.map(first_edge).collect(),
        };
        let locks = locks(graph, &cycle);
        if findings.clone().any(|finding| names_all(finding, &locks)) {
            cycles.push(cycle);
        }
    }
    cycles
}

/// Returns the paths of a cycle's locks.
pub(super) fn locks(graph: &LockGraph, cycle: &Cycle) -> Vec<String> {
    let path = |lock: usize| graph.nodes[lock].class.to_string();
    ring(graph, cycle).into_iter().map(path).collect()
}

/// Returns `true` if the finding is about a contradicting order, and names all the locks.
pub(super) fn names_all(finding: &Finding, locks: &[String]) -> bool {
    finding.lint.id == ORDER_LINT && locks.iter().all(|lock| finding.locks.contains(lock))
}

fn ring(graph: &LockGraph, cycle: &Cycle) -> Vec<usize> {
    let held = |edge_idx: &usize| graph.edges[*edge_idx].from;
    cycle.edges.iter().map(held).collect()
}
