//! The arguments of `cargo interlock graph`.

use clap::Args;

use super::WorkspaceArgs;
use crate::graph::GraphFormat;

#[derive(Args, Debug)]
pub(crate) struct GraphArgs {
    #[command(flatten)]
    pub(crate) workspace: WorkspaceArgs,
    /// The output format
    #[arg(long, value_enum, default_value_t)]
    pub(crate) format: GraphFormat,
    /// Only this lock and its neighbours (a symbol such as `Cluster::raft_node`)
    #[arg(long, value_name = "LOCK")]
    pub(crate) focus: Option<String>,
    /// Only the locks on paths from this lock; with --to
    #[arg(long, value_name = "LOCK", requires = "to")]
    pub(crate) from: Option<String>,
    /// Only the locks on paths to this lock; with --from
    #[arg(long, value_name = "LOCK", requires = "from")]
    pub(crate) to: Option<String>,
}
