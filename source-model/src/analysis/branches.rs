//! Finds the branches that a finding assumes to be taken: branches in a recursive function, and
//! tests of flags that admit one caller at a time.

use petgraph::algo::dominators::simple_fast;
use petgraph::graph::{DiGraph, NodeIndex};

use crate::analysis::workspace::Workspace;
use crate::base::span::Span;
use crate::body::facts::{Body, Effect};
use crate::body::flow::graph::{Op, RawBody, Resource};

/// The exit block, in which every path out of a body ends.
const EXIT: usize = 1;

impl Workspace {
    /// Returns the branch assumption under which the lock acquisition `effect` is reached, as a
    /// lower-case sentence fragment. Either a recursive call takes the same branch again, or a
    /// test-and-set flag lets the call through.
    #[must_use]
    pub fn assumed_branch(&self, body: &Body, effect: &Effect) -> Option<&'static str> {
        let lock = &effect.acquisition.span;
        let is_second_run = !effect.chain.is_empty() && effect.item == body.item;
        if is_second_run && self.summaries.conditional_acquisitions.contains(lock) {
            return Some("the recursive call also takes the branch that locks");
        }
        let is_behind_flag = !effect.chain.is_empty() && self.summaries.behind_flags.contains(lock);
        is_behind_flag
            .then_some("a flag that is tested and set on the way does not prevent the second lock")
    }
}

/// Returns the acquisitions that at least one path through `body` skips.
pub(crate) fn conditional_acquisitions(body: &RawBody) -> Vec<Span> {
    let always = always_run(body);
    let blocks = body
        .blocks
        .iter()
        .enumerate()
        .filter(|(at, _)| !always.contains(at));
    let ops = blocks.flat_map(|(_, block)| &block.ops);
    let acquired = ops.filter_map(|(op, _)| match op {
        Op::Acquire { resource, .. } => match &body.resources[*resource as usize] {
            Resource::Guard { acquisition, .. } => Some(acquisition.span),
            _ => None,
        },
        _ => None,
    });
    acquired.collect()
}

/// Returns the blocks that every terminating run of `body` passes through.
fn always_run(body: &RawBody) -> Vec<usize> {
    let mut backwards: DiGraph<(), ()> = DiGraph::new();
    let nodes: Vec<NodeIndex> = body.blocks.iter().map(|_| backwards.add_node(())).collect();
    for (block, from) in body.blocks.iter().zip(&nodes) {
        for to in &block.successors {
            backwards.add_edge(nodes[*to as usize], *from, ());
        }
    }
    let after = simple_fast(&backwards, nodes[EXIT]);
    after
        .dominators(nodes[0])
        .into_iter()
        .flatten()
        .map(|node| node.index())
        .collect()
}
