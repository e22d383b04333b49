//! The reference engine: streams and consumers replicated by raft. The typical races of clustered
//! brokers are fixed here, and tests can switch each bug back on (a *mutation*).
//!
//! `core` makes decisions without side effects. `disk`, `store` and `raft` make them durable and
//! replicated, and the modules above those run the tasks. The engine uses its runtime and locks
//! only through `interlock-sync`.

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
