//! Branches that a finding rests on: those of a function that calls itself, and flags that let one through at a time.

use petgraph::algo::dominators::simple_fast;
use petgraph::graph::{DiGraph, NodeIndex};

use crate::facts::{Body, Effect};
use crate::flow::graph::{Op, RawBody, Token};
use crate::span::Span;
use crate::workspace::Workspace;

/// The block that every path out of a body ends in.
const EXIT: usize = 1;

impl Workspace {
    /// What an effect assumes of a branch on the way to its lock, as a lower-case fragment: that a second run of the same
    /// function takes the branch again, or that a flag lets it through which is set whenever it is asked for.
    #[must_use]
    pub fn assumed_branch(&self, body: &Body, effect: &Effect) -> Option<&'static str> {
        let lock = &effect.acquisition.span;
        let is_second_run = !effect.chain.is_empty() && effect.item == body.item;
        if is_second_run && self.summaries.behind_branches.contains(lock) {
            return Some("the second run takes the same branch to its lock");
        }
        let is_behind_flag = !effect.chain.is_empty() && self.summaries.behind_flags.contains(lock);
        is_behind_flag.then_some("the flag that is asked for and set on the way lets it through")
    }
}

/// The acquisitions of a body that some path through it leaves out.
pub(crate) fn behind_branches(body: &RawBody) -> Vec<Span> {
    let always = always_run(body);
    let blocks = body
        .blocks
        .iter()
        .enumerate()
        .filter(|(at, _)| !always.contains(at));
    let ops = blocks.flat_map(|(_, block)| &block.ops);
    let acquired = ops.filter_map(|(op, _)| match op {
        Op::Acquire { token, .. } => match &body.tokens[*token as usize] {
            Token::Guard { acquisition, .. } => Some(acquisition.span),
            _ => None,
        },
        _ => None,
    });
    acquired.collect()
}

/// The blocks that every run of a body comes through, if it ends.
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
