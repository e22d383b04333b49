//! Tests of the lints on small sources, one module per topic.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod await_harm;
mod cancel_unsafe_in_select;
mod causes;
mod closures_and_futures;
mod construction;
mod dominators;
mod drops_under_guard;
mod elements;
mod endless_join;
mod examples;
mod formatting_under_guard;
mod futurelock;
mod futures;
mod gates;
mod guard_held_over_blocking_wait;
mod holders;
mod levels;
mod lock_arguments;
mod lock_libraries;
mod lock_orders;
mod look_alikes;
mod lost_stop_signal;
mod lost_wakeup;
mod marked;
mod moved_and_returned;
mod nested_callbacks;
mod objects;
mod opponents;
mod own_locks;
mod passed_to_libraries;
mod paths;
mod pool_starvation;
mod reentrant_init;
mod reported_once;
mod restart_before_join;
mod return_values;
mod service_libraries;
mod task_outlives_owner;
mod tasks;
mod unshared_objects;
mod unstoppable_retry;
mod unused_code;
mod wait_cycle;
mod wrappers;
