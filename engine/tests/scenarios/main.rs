//! The scenarios of `engine/tests/tables/scenarios.tsv`, by id. Each passes on the shipped code,
//! and fails with a named symptom under each mutation that it must catch.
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
mod lifecycle_errors;
mod liveness;
mod moves;
mod operator;
mod operator_events;
mod ordering;
mod proposals;
mod raft_contract;
mod raft_node;
mod raft_random;
mod raft_requests;
mod raft_world;
mod rejoining;
mod requests;
mod restarts;
mod retention;
mod scale;
mod smoke;
mod store;
mod store_races;
mod stream_batches;
mod write_errors;
