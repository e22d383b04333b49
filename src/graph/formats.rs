//! The output formats of `graph`.

use clap::ValueEnum;
use interlock_lockgraph::LockGraph;
use interlock_reports::{graph_dot, graph_html, graph_json, graph_mermaid, graph_svg};
use interlock_source::Workspace;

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
