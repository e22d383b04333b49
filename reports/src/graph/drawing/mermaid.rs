//! Renders the lock graph as a Mermaid flowchart. By default, Mermaid refuses more than 500 edges
//! or 50,000 characters; the limits here keep every chart below both.

use std::collections::BTreeSet;

use interlock_lockgraph::LockGraph;

use super::diagram::{Diagram, Limits};
use super::markup::abridged;
use crate::text::visible::visible_line;

/// The maximum number of locks in a chart.
const N_LOCKS_MAX: usize = 120;

/// The maximum number of arrows in a chart, including the implied ones.
const N_ARROWS_MAX: usize = 480;

/// The maximum number of characters in a label. An escaped character takes up to five.
const N_LABEL_CHARS_MAX: usize = 56;

const RED: &str = "stroke:#d1242f,stroke-width:2px";

/// Renders `graph`, which is `whole` or a part of it, as a Mermaid flowchart.
#[must_use]
pub fn graph_mermaid(graph: &LockGraph, whole: &LockGraph) -> String {
    let limits = Limits {
        n_locks: N_LOCKS_MAX,
        n_arrows: N_ARROWS_MAX,
    };
    let cycles = graph.cycles();
    let diagram = Diagram::new(graph, &cycles, limits).within(whole);
    let caption = diagram.caption().join("<br>").replace('`', "");
    let mut text = format!("flowchart LR\n  caption[\"{caption}\"]\n");
    text += "  style caption fill:none,stroke:none\n";

    let shown = diagram.arrows.iter().filter(|arrow| !arrow.is_implied);
    let mut declared = BTreeSet::new();
    for lock in shown.clone().flat_map(|arrow| [arrow.from, arrow.to]) {
        if declared.insert(lock) {
            text += &format!("  n{lock}[\"{}\"]\n", label(&diagram.names[lock]));
        }
    }

    let (mut red_arrows, mut red_locks) = (Vec::new(), BTreeSet::new());
    for (arrow_idx, arrow) in shown.enumerate() {
        let line = if arrow.is_certain { "-->" } else { "-.->" };
        text += &format!("  n{} {line} n{}\n", arrow.from, arrow.to);
        if arrow.in_cycle {
            red_arrows.push(arrow_idx.to_string());
            red_locks.extend([arrow.from, arrow.to].map(|lock| format!("n{lock}")));
        }
    }
    if !red_arrows.is_empty() {
        text += &format!("  linkStyle {} {RED}\n", red_arrows.join(","));
        text += &format!("  classDef cycle {RED}\n");
        text += &format!("  class {} cycle\n", Vec::from_iter(red_locks).join(","));
    }
    text
}

/// Returns a name as Mermaid text. Unless the name is a plain path, its punctuation becomes entity
/// codes, because Mermaid reads labels as HTML and as Markdown.
fn label(name: &str) -> String {
    let name = visible_line(&abridged(name, N_LABEL_CHARS_MAX));
    let is_word = |word: &str| !word.is_empty() && word.chars().all(char::is_alphanumeric);
    if name.split("::").flat_map(|it| it.split('_')).all(is_word) {
        return name;
    }
    let encode = |char: char| match char.is_ascii() && !char.is_ascii_alphanumeric() {
        true => format!("#{};", u32::from(char)),
        false => char.to_string(),
    };
    name.chars().map(encode).collect()
}

#[cfg(test)]
mod tests {
    use interlock_source::LockClass;

    use super::*;
    use crate::sample::check_document;
    use crate::sample::graph::{graph, random_graph};

    #[test]
    fn a_chart_reads_like_this() {
        let text = graph_mermaid(&graph(), &graph());
        check_document(&text, include_str!("../../expected/graph.mmd"));
    }

    #[test]
    fn punctuation_stays_text() {
        assert_eq!(label("Store::raft_log"), "Store::raft_log");
        assert_eq!(label("_a_"), "#95;a#95;");
        assert_eq!(label("<b>\"]#"), "#60;b#62;#34;#93;#35;");
    }

    #[test]
    fn a_large_chart_with_the_worst_names_stays_within_mermaids_limits() {
        let mut graph = random_graph(1, 150, 1_500);
        for node in &mut graph.nodes {
            node.class = LockClass::Static("{".repeat(200).as_str().into());
        }
        let text = graph_mermaid(&graph, &graph);
        assert!((400..=500).contains(&text.matches("-> n").count()));
        assert!(text.len() < 50_000, "{}", text.len());
    }
}
