//! `cargo interlock graph`.

mod formats;
mod held_at;
mod order_faults;
mod since;

use std::collections::BTreeSet;
use std::io::IsTerminal;

use clap::ValueEnum;
use interlock_lints::internal::Joined;
use interlock_lockgraph::LockGraph;
use interlock_reports::internal::NextCommand;
use interlock_reports::{Heading, lock_order_markdown, lock_order_tables};
use interlock_source::{PointKind, Workspace};

use self::formats::GraphFormat;
pub(crate) use self::formats::GraphOutput;
pub(crate) use self::held_at::Position;
pub(crate) use self::order_faults::refuse_order_faults;
use crate::args::GraphArgs;
use crate::check::scope::owner;
use crate::config::lock_orders::manifest_has_settings;
use crate::config::suggestion;
use crate::ending::{print_next, typed_with};
use crate::exit_code::{Outcome, UsageError};
use crate::output::print_stderr;
use crate::record::store::Store;

/// The form of a proposed lock order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum ProposalFormat {
    /// `[[lock-order]]` tables for interlock.toml
    Toml,
    /// A LOCKS.md
    Markdown,
}

/// The output format of `--since` and `--held-at`.
#[derive(Clone, Copy)]
enum AnswerFormat {
    Text,
    Json,
}

/// Prints the lock-order graph or a part of it, or answers a question about it.
pub(crate) fn run(args: &GraphArgs) -> anyhow::Result<Outcome> {
    let output = args.format.clone().unwrap_or_default();
    if let Some(revision) = &args.since {
        return since::run(&args.workspace, revision, answer_format(args)?, &output);
    }
    let position = args.held_at.as_ref();
    let position = position.map(|at| answer_format(args).map(|format| (at, format)));
    let position = position.transpose()?;

    let start = std::time::Instant::now();
    let mut code = args.workspace.clone();
    code.select_members(&args.selection);
    let (sources, settings) = crate::run::read(&code.options())?;
    let members = args
        .selection
        .narrows()
        .then(|| args.selection.members(&sources.project))
        .transpose()?;
    let store = Store::of(&sources);
    let workspace = crate::run::analyse(sources, &settings, &args.workspace, start);
    let text = if let Some((at, format)) = position {
        held_at::render(&workspace, at, format)?
    } else if workspace.coverage().n_bodies == 0 {
        crate::run::note_gaps(&workspace);
        return Ok(Outcome::NothingAnalysed);
    } else if let Some(format) = args.propose {
        proposal(&workspace, format)
    } else {
        let mut whole = LockGraph::build(&workspace);
        let (record, mut remark) = store.read(&args.recorded)?;
        if let Some(record) = &record {
            let joined = Joined::new(&workspace, &whole, record);
            (remark, whole) = (Some(joined.coverage()), joined.graph());
        }
        if let Some(remark) = remark {
            print_stderr(&format!("note: {remark}"));
        }
        let mut graph = selected(whole.clone(), &workspace, args)?;
        if let Some(members) = &members {
            graph = graph.neighbourhood(&acquired_in(&graph, &workspace, members));
        }
        formats::refuse_too_large(output.format, &graph)?;
        formats::render(output.format, &graph, &whole, &workspace)
    };
    if position.is_some() || args.propose.is_some() {
        crate::run::note_gaps(&workspace);
    }
    if args.propose.is_some() && manifest_has_settings(workspace.root()) {
        print_stderr(
            "warning: the settings in Cargo.toml are not read while an interlock.toml exists: \
             keep all settings in one of the two",
        );
    }
    output.write(&text)?;
    let is_default_dot = args.format.is_none() && position.is_none() && args.propose.is_none();
    if is_default_dot && std::io::stdout().is_terminal() {
        print_next(&NextCommand::new(
            "to get a picture instead of this Graphviz text",
            typed_with(&["--format", "svg=locks.svg"]),
        ));
    }
    Ok(Outcome::Clean)
}

fn answer_format(args: &GraphArgs) -> Result<AnswerFormat, UsageError> {
    match args.format.as_ref().map(|output| output.format) {
        None => Ok(AnswerFormat::Text),
        Some(GraphFormat::Json) => Ok(AnswerFormat::Json),
        Some(_) => Err(UsageError(
            "--since and --held-at print text, or JSON with `--format json`".to_owned(),
        )),
    }
}

fn heading(workspace: &Workspace) -> Heading<'_> {
    Heading {
        workspace: workspace.name(),
        version: env!("CARGO_PKG_VERSION"),
    }
}

fn proposal(workspace: &Workspace, format: ProposalFormat) -> String {
    let orders = LockGraph::build(workspace).proposed_orders(workspace);
    match format {
        ProposalFormat::Toml => lock_order_tables(&orders, workspace),
        ProposalFormat::Markdown => lock_order_markdown(&orders, workspace),
    }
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

/// Returns the nodes of the locks that the code of `members` acquires.
fn acquired_in(graph: &LockGraph, workspace: &Workspace, members: &[String]) -> Vec<usize> {
    let packages = workspace.packages();
    let mut classes = BTreeSet::new();
    for body in workspace.bodies() {
        for point in &body.points {
            if let PointKind::Acquire(acquisition) = &point.kind
                && owner(body.span.file, workspace, &packages)
                    .is_some_and(|name| members.contains(name))
            {
                classes.insert(&acquisition.lock.class);
            }
        }
    }
    (0..graph.nodes.len())
        .filter(|node| classes.contains(&graph.nodes[*node].class))
        .collect()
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
