//! The arguments of `check --fix` and `why`.

use std::path::PathBuf;

use clap::Args;

use super::{LevelArgs, WorkspaceArgs};

/// The options that let `check` edit the source.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct FixArgs {
    /// Edit the source to remove the findings that have an automatic fix, then report the rest
    #[arg(long, conflicts_with_all = ["propose", "each_feature"])]
    pub(crate) fix: bool,
    /// With --fix: print the edits as a unified diff instead of the report, and change no file
    #[arg(long, requires = "fix", conflicts_with_all = ["message_format", "also_check"])]
    pub(crate) dry_run: bool,
    /// With --fix: edit even if the working tree has changes, staged or not
    #[arg(long, requires = "fix")]
    pub(crate) allow_dirty: bool,
    /// With --fix: edit even if the working tree has staged changes
    #[arg(long, requires = "fix")]
    pub(crate) allow_staged: bool,
    /// With --fix: edit even if git does not track the workspace
    #[arg(long, requires = "fix")]
    pub(crate) allow_no_vcs: bool,
}

#[derive(Args, Clone, Debug)]
pub(crate) struct WhyArgs {
    /// The line; the file is absolute, or relative to the current directory or the workspace, and
    /// a column is ignored
    #[arg(value_name = "FILE:LINE")]
    pub(crate) place: String,
    /// The lint's name; by default every lint
    pub(crate) lint: Option<String>,
    #[command(flatten)]
    pub(crate) workspace: WorkspaceArgs,
    #[command(flatten)]
    pub(crate) levels: LevelArgs,
    /// The baseline; by default interlock.baseline, if the workspace has one
    #[arg(long, value_name = "FILE")]
    pub(crate) baseline: Option<PathBuf>,
    /// Ignore the baseline
    #[arg(long, conflicts_with = "baseline")]
    pub(crate) no_baseline: bool,
}
