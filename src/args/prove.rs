//! The arguments of `cargo interlock prove`.

use std::path::PathBuf;

use clap::Args;

use super::{LevelArgs, PackageArgs, WorkspaceArgs};

const WARNING: &str = "The tests call your code with made-up arguments, in a temporary copy of the workspace. They pass \
only paths in a temporary directory, and only the address 127.0.0.1:0. This is no sandbox: your code still uses the \
files and addresses that it names itself. `--export-test FILE --no-run` shows the tests first.";

#[derive(Args, Clone, Debug)]
#[command(after_help = WARNING)]
pub(crate) struct ProveArgs {
    /// The finding's id, which is the beginning of its fingerprint; without one, the findings that
    /// can be proven are listed
    pub(crate) fingerprint: Option<String>,
    /// The revision that `check --since` had when it printed the id
    #[arg(long, value_name = "REV", requires = "fingerprint")]
    pub(crate) since: Option<String>,
    /// The diff that `check --in-diff` had when it printed the id
    #[arg(
        long,
        value_name = "FILE",
        requires = "fingerprint",
        conflicts_with = "since"
    )]
    pub(crate) in_diff: Option<PathBuf>,
    /// The file that `check --baseline` had when it printed the id
    #[arg(long, value_name = "FILE")]
    pub(crate) baseline: Option<PathBuf>,
    /// Write the test that proves the finding to this file, or else the most promising one
    #[arg(long, value_name = "FILE", requires = "fingerprint")]
    pub(crate) export_test: Option<PathBuf>,
    /// With --export-test: write all generated tests, and neither build nor run anything
    #[arg(long, requires = "export_test", conflicts_with = "message_format")]
    pub(crate) no_run: bool,
    /// Run the tests of this file instead of generated ones
    #[arg(
        long,
        value_name = "FILE",
        requires = "fingerprint",
        conflicts_with = "export_test"
    )]
    pub(crate) with_test: Option<PathBuf>,
    /// Time budget for each test, such as 90s or 5m
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = super::model::duration)]
    pub(crate) budget: std::time::Duration,
    #[command(flatten)]
    pub(crate) workspace: WorkspaceArgs,
    #[command(flatten)]
    pub(crate) selection: PackageArgs,
    #[command(flatten)]
    pub(crate) levels: LevelArgs,
    /// The output: human, markdown, html or json; `FORMAT=PATH` writes a file; may be repeated
    #[arg(
        long = "format",
        visible_alias = "message-format",
        value_name = "FORMAT[=PATH]",
        requires = "fingerprint"
    )]
    pub(crate) message_format: Vec<String>,
}
