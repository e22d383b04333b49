//! Tests of audits: manifests, checks, doubts and soundness.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod audits;
mod doubts;
mod graphs;
mod guarded;
mod guards;
mod guesses;
mod manifests;
mod orders;
mod orders_of_events;
mod soundness;
