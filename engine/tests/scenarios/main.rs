//! The scenarios of `engine/tests/tables/scenarios.tsv`, by id. Each passes on the shipped code,
//! and fails with a named symptom under each mutation that it must catch.
//!
//! Scenarios use these hooks of test builds:
//!
//! - `failpoint!("name")` pauses a task there until the test releases it. The message store never
//!   awaits, so its failpoints invoke a callback instead.
//! - `SimulatedDisk` can fail chosen operations with any errno or a short write (`fail`), block
//!   them (`stall`), and discard a seeded part of the unsynced bytes (`after_power_loss`).
//! - `SimulatedNetwork` can delay, drop and duplicate frames, cut a link for all groups or for one,
//!   lose proposals and damage catch-up messages.
//! - `Node::block_snapshots` prevents log compaction, and `Node::pause_apply` withholds committed
//!   entries.
//! - `Slot::hold` registers a fake task, so that stopping a replica has to wait.
//!   `Engine::spawn_second_monitor` starts a second task that applies a stream's entries.
//!   `Engine::swap_meta` removes the metadata group's raft node.
//! - `Engine::bare` and `Context::without_server` build an engine that runs no tasks; the test
//!   supplies its metadata changes. `World::set_node_host` chooses whether raft nodes are owned by
//!   one task or shared through a lock.
//!
//! Scenarios without their own id use `S-00`.
//!
//! Cluster and raft scenarios must pass twice: with each raft node owned by one task, and with the
//! node shared through a lock (feature `shared-lock`). Mutations (switchable bugs) run with owned
//! nodes, except M-100, M-101, M-114 and M-115, which need the lock.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

#[macro_use]
mod harness;
mod batch;
mod catchup_errors;
mod catchups;
mod consumer_deletion;
mod consumers;
mod delivery;
mod downgrades;
mod driver;
mod edge_cases;
mod founding;
mod handoff;
mod heartbeat;
mod inactivity;
mod kept_logs;
mod last_copies;
mod lifecycle_errors;
mod liveness;
mod moves;
mod node_lock;
mod operator;
mod operator_events;
mod ordering;
mod planned_changes;
mod proposals;
mod publish_order;
mod raft_contract;
mod raft_node;
mod raft_random;
mod raft_requests;
mod raft_world;
mod reconciling;
mod rejoining;
mod requests;
mod restarts;
mod retention;
mod scale;
mod slow_monitors;
mod smoke;
mod store;
mod store_races;
mod stream_batches;
#[path = "../../../sync/tests/watchdog/mod.rs"]
mod watchdog;
mod write_errors;
