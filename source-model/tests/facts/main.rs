//! Tests of the facts derived from small sources, one module per topic.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod await_points;
mod cache;
mod call_at;
mod calls;
mod carried_guards;
mod discarded_guards;
mod extended_guards;
mod feasible_paths;
mod feasible_values;
mod glob_cycles;
mod guard_scopes;
mod implementations;
mod last_owners;
mod loading;
mod located;
mod macro_files;
mod macro_paths;
mod macros;
mod objects;
mod own_libraries;
mod probe;
mod processes;
mod threads;
mod trait_locks;
mod typed_trees;
mod types;
mod usage;
