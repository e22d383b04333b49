//! The models of the engine that run on loom.

#[path = "../bodies/mod.rs"]
mod bodies;

mod heartbeats;
mod slot;
