//! The models of the engine that run on shuttle.

#[path = "../bodies/mod.rs"]
mod bodies;

mod batches;
mod engine;
mod heartbeats;
mod inactivity;
mod member;
mod monitors;
mod node;
mod slot;
mod store;
