//! Tests of the lints on small sources, one module per topic.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod await_harm;
mod callback_under_lock;
mod causes;
mod check_then_act;
mod closures_and_futures;
mod construction;
mod dominators;
mod drops_under_guard;
mod elements;
mod examples;
mod formatting_under_guard;
mod futures;
mod gates;
mod holders;
mod levels;
mod lock_arguments;
mod lock_libraries;
mod lock_orders;
mod look_alikes;
mod marked;
mod moved_and_returned;
mod nested_callbacks;
mod objects;
mod opponents;
mod own_locks;
mod passed_to_libraries;
mod paths;
mod refcell_borrow_across_await;
mod reported_once;
mod return_values;
mod service_libraries;
mod stale_map_slot;
mod tasks;
mod unshared_objects;
mod unused_code;
mod wrappers;
