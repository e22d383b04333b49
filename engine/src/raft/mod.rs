//! Raft groups. One task owns each group's raft node. Handles send messages to that task and read
//! the status it publishes.
//!
//! `driver.rs` has that task's loop, and `log/` has the log. `machine.rs` has the engine's own
//! rules for elections and stepping down. The state machine receives its input through an
//! [`ApplyQueue`]. It reports progress with [`Node::applied`] and takes snapshots with
//! [`Node::checkpoint`].

mod appends;
mod apply;
mod checkpoint;
pub mod codec;
mod conf_change;
mod delivery;
mod driver;
mod error;
mod fields;
mod host;
mod log;
mod logger;
mod machine;
mod node;
mod options;
mod persist;
mod rejoin;
mod requested;
mod salvage;
#[cfg(feature = "shared-lock")]
mod shared;
mod start;
mod status;
mod turn;

pub use raft::eraftpb;

pub use apply::{Apply, ApplyQueue};
pub use checkpoint::{Checkpoint, CheckpointRefused, InstallError};
pub use error::{ChangeError, Closed, ProposeError, ReadIndexError};
pub use machine::Proposed;
pub use node::Node;
pub use options::{GroupOptions, Limits, Network, NodeContext, NodeHost, Reactions, Timing};
pub use rejoin::RejoinOptions;
pub(crate) use rejoin::{PeerLog, answer_in, is_rejoining, mark_rejoining, question};
pub(crate) use salvage::voters_in;
pub use salvage::{Salvage, salvage};
#[cfg(feature = "shared-lock")]
pub use shared::{SharedGuard, SharedNode};
pub(crate) use start::has_log_or_snapshot;
pub use status::{Peer, Rejoining, Role, Status};
