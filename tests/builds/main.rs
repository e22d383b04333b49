//! Tests in which the command builds models or tests, or whose page needs a browser.
//!
//! Plain `cargo test` leaves them out. Run `cargo test --test builds`.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod audit_fix_tests;
mod audit_runs;
mod audit_witnesses;
mod audits;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod cargo_flags;
#[cfg(unix)]
mod chromium;
#[cfg(target_os = "linux")]
mod connections;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod engine_scenarios;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod explore_accepted;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod explore_adopt;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod explore_audit_files;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod explore_budget;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod explore_build_steps;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod explore_command;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod explore_endless;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod explore_files;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod explore_generated_files;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod explore_isolation;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod explore_loggers;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod explore_programs;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod explore_recovery;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod explore_replay;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod explore_saved_files;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod explore_search;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod explore_servers;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod explore_since;
#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
mod explore_speed;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod explore_stress_loop;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod explore_system;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod explore_workers;
mod explore_workspaces;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod faults_cancel;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod faults_capacity;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod faults_command;
mod faults_io;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod faults_search;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod guide;
#[cfg(unix)]
mod in_browser;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod lasting_file;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod lock_table;
mod model;
mod model_command;
mod model_failures;
mod model_list;
mod model_set_aside;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod overlay;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod overlay_hangs;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod overlay_machines;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod overlay_suites;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod overlay_system_calls;
#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
mod overlay_tokens;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod private_names;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod processes;
mod prove;
#[cfg(unix)]
mod recorder;
#[cfg(unix)]
mod recorder_build_steps;
mod recorder_builds;
mod recorder_std;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod scenarios;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod stories;

#[path = "../support/mod.rs"]
mod support;

use support::{audit_subject, harness, page_subject, validation};
