//! Tests of the engine as its operator meets it: ordinary mistakes and failing disks.
//!
//! `INTERLOCK_ENGINE` names another binary for the tests that start processes, such as an earlier
//! release.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod clients;
mod cluster_mistakes;
mod failover;
mod folder_mistakes;
mod losses;
mod manual;
#[path = "../ports/mod.rs"]
mod ports;
#[path = "../retries/mod.rs"]
mod retries;
mod simulated_mistakes;
mod site;
#[cfg(target_os = "linux")]
mod unread;
mod upgrades;
