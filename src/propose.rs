//! `cargo interlock check --propose`.

use std::time::Instant;

use interlock_reports::{proposals, visible};
use interlock_source::Sources;

use crate::args::WorkspaceArgs;
use crate::config::Settings;
use crate::exit_code::Outcome;
use crate::output::print;

/// Prints the orders that most of the workspace keeps.
pub(crate) fn run(
    sources: Sources,
    settings: &Settings,
    args: &WorkspaceArgs,
    start: Instant,
) -> anyhow::Result<Outcome> {
    let workspace = crate::run::analyse(sources, settings, args, start);
    crate::run::note_gaps(&workspace);
    if workspace.coverage().n_bodies == 0 {
        return Ok(Outcome::NothingAnalysed);
    }
    print(&visible(&proposals(&workspace.order_habits(), &workspace)))?;
    Ok(Outcome::Clean)
}
