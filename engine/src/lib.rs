//! The reference engine: streams and consumers replicated by raft. The typical races of clustered
//! brokers are fixed here, and tests can switch each bug back on (a *mutation*).
//!
//! `core` makes decisions without side effects. `disk`, `store` and `raft` make them durable and
//! replicated, and the modules above those run the tasks. The engine uses its runtime and locks
//! only through `interlock-sync`.
//!
//! Calls lead from `net` through `requests` and `engine` to `stream` and `consumer`. Both use
//! `raft`, which uses `peer` and `disk`. A stream also uses `store`.
//!
//! # Components
//!
//! The modules are in `engine/src`:
//!
//! - `net` serves clients, peers and HTTP. `requests` routes each request to the responsible
//!   server.
//! - `engine` runs the *meta layer*, the raft group that records which streams and consumers
//!   (*entities*) exist and on which servers (*assignments*). It starts and stops the local
//!   entities.
//! - `stream` and `consumer` run one replica each. A task called the *monitor* applies the
//!   replica's committed entries, and `slot` allows one monitor per replica at a time.
//! - `raft` has one *driver* task and one log per group. All groups share the `peer` transport.
//! - `heartbeat` and `liveness.rs` detect silent servers and groups.
//! - `store` holds a stream's messages. All writes go through `disk`.
//! - `folder` locks and identifies the data directory, and keeps what was set aside. Its `holdings`
//!   say which files hold acknowledged data.
//! - `core` holds the state machines. It uses no clock, disk, thread or randomness.

// Deny shadowing by unrelated values, and `Result` or `Option` on functions that cannot fail. Tests
// are exempt.
#![cfg_attr(not(test), deny(clippy::shadow_unrelated, clippy::unnecessary_wraps))]

pub mod api;
pub mod batches;
pub mod bench;
pub mod calls;
#[cfg(feature = "server")]
pub mod client;
pub mod consumer;
mod context;
pub mod core;
pub mod disk;
pub mod engine;
pub mod events;
pub mod failpoint;
pub mod folder;
mod generation;
pub mod heartbeat;
pub mod liveness;
pub mod member;
#[cfg(feature = "mutation")]
pub mod mutation;
#[cfg(feature = "server")]
pub mod net;
pub mod peer;
pub mod raft;
mod requests;
pub mod server;
mod settings;
#[cfg(feature = "mutation")]
pub mod sim;
pub mod slot;
mod snapshots;
pub mod sticky;
pub mod store;
pub mod stream;
mod throttle;
pub mod wire;
