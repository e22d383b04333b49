//! The output formats of `graph`.

use clap::ValueEnum;
use interlock_lockgraph::LockGraph;
use interlock_reports::{graph_dot, graph_html, graph_json, graph_mermaid, graph_svg};
use interlock_source::Workspace;

use crate::exit_code::UsageError;

/// The maximum number of edges and of calls behind them in a format that lists them all.
const MAX_LISTED: usize = 250_000;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum GraphFormat {
    /// Graphviz
    #[default]
    Dot,
    /// JSON, with call chains and cycles
    Json,
    /// A page to search and zoom, with the call chain of each edge
    Html,
    /// A picture that needs no Graphviz
    Svg,
    /// A Mermaid flowchart, for Markdown
    Mermaid,
}

/// Fails if the format would list more than anyone can use. A drawing selects its own part.
pub(super) fn refuse_too_large(format: GraphFormat, graph: &LockGraph) -> Result<(), UsageError> {
    let n_listed = match format {
        GraphFormat::Dot => graph.edges.len(),
        GraphFormat::Json => graph
            .edges
            .iter()
            .map(|own| 1 + own.acquired.chain.len())
            .sum(),
        _ => 0,
    };
    if n_listed > MAX_LISTED {
        return Err(UsageError(format!(
            "the graph has {n_listed} edges and calls, and the limit is {MAX_LISTED}: select a part \
             with `--focus LOCK`, or draw it with `--format svg`"
        )));
    }
    Ok(())
}

/// Renders `graph`, the selected part of `whole`. A drawing counts the rest.
pub(super) fn render(
    format: GraphFormat,
    graph: &LockGraph,
    whole: &LockGraph,
    workspace: &Workspace,
) -> String {
    let heading = super::heading(workspace);
    match format {
        GraphFormat::Dot => graph_dot(graph, &graph.cycles(), workspace),
        GraphFormat::Json => graph_json(graph, &graph.cycles(), heading, workspace),
        GraphFormat::Html => graph_html(graph, whole, heading, workspace),
        GraphFormat::Svg => graph_svg(graph, whole, heading),
        GraphFormat::Mermaid => graph_mermaid(graph, whole),
    }
}
