//! The first step of most commands: loading and analysing the workspace.

use std::time::Instant;

use anyhow::Context;
use interlock_source::{LoadOptions, Sources, Workspace};

use crate::args::WorkspaceArgs;
use crate::config::{self, Settings};
use crate::output::{print_stderr, progress};

/// Loads the files and the configuration of the workspace that the options select.
pub(crate) fn read(options: &LoadOptions) -> anyhow::Result<(Sources, Settings)> {
    let sources = Sources::load(options).context("failed to load the workspace")?;
    let settings = config::load(&sources.project.root)?;
    Ok((sources, settings))
}

/// Analyses the sources, and reports the time elapsed since `start`.
pub(crate) fn analyse(
    sources: Sources,
    settings: &Settings,
    args: &WorkspaceArgs,
    start: Instant,
) -> Workspace {
    let workspace = Workspace::analyse(settings.apply_to(sources).ignoring(&args.without));
    for note in workspace.cache_notes() {
        print_stderr(&format!("note: {note}"));
    }

    let coverage = workspace.coverage();
    let (name, ms) = (workspace.name(), start.elapsed().as_millis());
    progress(
        args.quiet,
        &format!(
            "analysed {name}: {} files, {} lines in {ms} ms",
            coverage.n_files, coverage.n_lines
        ),
    );
    if let Some(hint) = workspace.features_hint() {
        print_stderr(&format!("warning: {hint}"));
    }
    for order in workspace.declared_orders() {
        for name in workspace.unmatched_names(order) {
            let paths: Vec<&str> = workspace
                .functions()
                .iter()
                .map(|own| own.path.as_str())
                .collect();
            print_stderr(&format!(
                "warning: the order `{}` names `{name}`, which matches nothing in the workspace{}",
                order.id,
                config::suggestion(name, &paths)
            ));
        }
    }
    workspace
}

/// Prints the code that could not be read to stderr.
pub(crate) fn note_gaps(workspace: &Workspace) {
    for gap in &workspace.coverage().unparsed {
        crate::output::print_stderr(&format!(
            "note: not read: {}:{}: {}",
            gap.file, gap.line, gap.reason
        ));
    }
}
