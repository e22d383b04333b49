//! Tests of `cargo interlock model`, which build and run the models of the fixtures.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod audits;
mod model;
mod model_command;
mod model_failures;
mod model_list;
mod model_set_aside;
#[cfg(all(target_arch = "x86_64", target_os = "linux", target_env = "gnu"))]
mod overlay;
