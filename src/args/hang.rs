//! The arguments of `cargo interlock hang`.

use std::path::PathBuf;

use clap::Args;

use super::WorkspaceArgs;

#[derive(Args, Debug)]
pub(crate) struct HangArgs {
    /// The backtraces of all threads from gdb or lldb, tokio's task dump, or the report of a
    /// deadlock detector; `-` reads stdin
    #[arg(value_name = "FILE")]
    pub(crate) dump: PathBuf,
    #[command(flatten)]
    pub(crate) workspace: WorkspaceArgs,
    /// The output: human or json; `FORMAT=PATH` writes a file; may be repeated
    #[arg(
        long = "format",
        visible_alias = "message-format",
        value_name = "FORMAT[=PATH]"
    )]
    pub(crate) message_format: Vec<String>,
}
