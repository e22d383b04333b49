//! `cargo interlock graph`.

mod formats;

use interlock_lockgraph::LockGraph;
use interlock_source::Workspace;

pub(crate) use self::formats::GraphFormat;
use crate::args::GraphArgs;
use crate::config::suggestion;
use crate::exit_code::{Outcome, UsageError};
use crate::output::print;

/// Prints the lock-order graph, or the requested part of it.
pub(crate) fn run(args: &GraphArgs) -> anyhow::Result<Outcome> {
    let start = std::time::Instant::now();
    let (sources, settings) = crate::run::read(&args.workspace.options())?;
    let workspace = crate::run::analyse(sources, &settings, &args.workspace, start);
    if workspace.coverage().n_bodies == 0 {
        return Ok(Outcome::NothingAnalysed);
    }
    let graph = selected(LockGraph::build(&workspace), &workspace, args)?;
    print(&formats::render(args.format, &graph, &workspace))?;
    Ok(Outcome::Clean)
}

fn selected(
    graph: LockGraph,
    workspace: &Workspace,
    args: &GraphArgs,
) -> Result<LockGraph, UsageError> {
    let mut graph = graph;
    if let Some(focus) = &args.focus {
        graph = graph.neighbourhood(&nodes(&graph, workspace, focus)?);
    }
    if let (Some(from), Some(to)) = (&args.from, &args.to) {
        let (from, to) = (
            nodes(&graph, workspace, from)?,
            nodes(&graph, workspace, to)?,
        );
        graph = graph.between_nodes(&from, &to);
    }
    Ok(graph)
}

/// Returns the nodes that match a lock's symbol.
fn nodes(
    graph: &LockGraph,
    workspace: &Workspace,
    pattern: &str,
) -> Result<Vec<usize>, UsageError> {
    let classes = workspace.find_locks(pattern);
    let found: Vec<usize> = (0..graph.nodes.len())
        .filter(|node| classes.contains(&graph.nodes[*node].class))
        .collect();
    if found.is_empty() {
        let names: Vec<String> = graph
            .nodes
            .iter()
            .map(|node| node.class.to_string())
            .collect();
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        return Err(UsageError(format!(
            "no lock of the graph is called `{pattern}`{}",
            suggestion(pattern, &names)
        )));
    }
    Ok(found)
}
