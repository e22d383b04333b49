//! Tests of the lints on small sources, one module per topic.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod alone;
mod await_harm;
mod causes;
mod dominators;
mod drops_under_guard;
mod elements;
mod examples;
mod futures;
mod gates;
mod given_away;
mod given_locks;
mod handed_back;
mod handed_out;
mod holders;
mod levels;
mod lock_orders;
mod look_alikes;
mod making;
mod nested_callbacks;
mod objects;
mod opponents;
mod own_locks;
mod paths;
mod shown_under_guard;
mod tasks;
mod told_once;
mod unused_code;
mod wrappers;
