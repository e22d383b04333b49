//! Benchmarks of the engine's components, used by its binary and its examples.

pub mod raft;
