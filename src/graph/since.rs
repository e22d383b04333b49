//! `cargo interlock graph --since`.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use interlock_lints::{Config, Level, inverted_rings};
use interlock_lockgraph::{GraphChange, LockGraph, Revision};
use interlock_reports::{GraphChangeReport, graph_change_json, graph_change_text};
use interlock_source::Workspace;

use super::{AnswerFormat, GraphOutput, heading};
use crate::args::WorkspaceArgs;
use crate::check::change::Change;
use crate::ending::{explain, print_next};
use crate::exit_code::Outcome;
use crate::output::print_stderr;

/// One state of the workspace, with its graph and the cycles that the lint finds.
struct Analysed {
    workspace: Workspace,
    graph: LockGraph,
    inverted: BTreeMap<Vec<usize>, Level>,
    confirmed: BTreeSet<Vec<usize>>,
}

/// Prints the change of the graph since the merge base with `revision`.
pub(super) fn run(
    args: &WorkspaceArgs,
    revision: &str,
    format: AnswerFormat,
    output: &GraphOutput,
) -> anyhow::Result<Outcome> {
    let (start, options) = (Instant::now(), args.options());
    let (sources, settings) = crate::run::read(&options)?;
    let undo = Change::since(&sources, revision)?;
    let before = undo.with_earlier_sources(&sources, &options, |before| {
        let before = Workspace::analyse(settings.apply_to(before).ignoring(&args.without));
        Analysed::of(before, &settings.lints)
    })?;
    let workspace = crate::run::analyse(sources, &settings, args, start);
    if workspace.coverage().n_bodies == 0 {
        return Ok(Outcome::NothingAnalysed);
    }
    let after = Analysed::of(workspace, &settings.lints);

    // The edges of code that only one side could read look added or removed.
    crate::run::note_gaps(&after.workspace);
    for gap in &before.workspace.coverage().unparsed {
        let (base, file, line) = (&undo.before, &gap.file, gap.line);
        print_stderr(&format!(
            "note: not read in {base}: {file}:{line}: {}",
            gap.reason
        ));
    }

    let change = GraphChange::between(&before.revision(), &after.revision());
    let report = GraphChangeReport {
        change: &change,
        base: &undo.before,
        files_before: &before.workspace,
        files: &after.workspace,
        inverted_before: &before.inverted,
        inverted: &after.inverted,
    };
    output.write(&match format {
        AnswerFormat::Text => graph_change_text(&report),
        AnswerFormat::Json => graph_change_json(&report, heading(&after.workspace)),
    })?;
    Ok(if change.has_new_cycle() {
        print_next(&explain("lock-order-inversion"));
        Outcome::Findings
    } else {
        Outcome::Clean
    })
}

impl Analysed {
    fn of(workspace: Workspace, config: &Config) -> Analysed {
        let graph = LockGraph::build(&workspace);
        let inverted = inverted_rings(&workspace, &graph, config);
        Analysed {
            confirmed: inverted.keys().cloned().collect(),
            workspace,
            graph,
            inverted,
        }
    }

    fn revision(&self) -> Revision<'_> {
        Revision {
            workspace: &self.workspace,
            graph: &self.graph,
            confirmed: &self.confirmed,
        }
    }
}
