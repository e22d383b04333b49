//! Tests that run the command as a user does.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod against_cargo;
mod audit_example;
mod audit_fix_claims;
mod audit_formats;
mod audit_from_fix;
mod audit_new;
mod audit_open_points;
mod audit_operations;
mod audit_records;
mod audit_returns;
mod audit_routes;
mod audit_upkeep;
mod audit_verdicts;
mod audit_watches;
mod audit_wording;
mod audits;
mod baselines;
mod cargo_habits;
mod check;
mod compatibility;
mod damage;
mod endings;
mod first_commands;
mod first_screen;
mod fix;
mod formats;
mod github;
mod hang;
mod help;
mod install;
mod levels;
mod limits;
mod lock_order;
#[cfg(unix)]
mod manual;
mod model_wording;
mod orders;
mod page;
#[cfg(unix)]
mod recipes;
mod records;
mod review;
mod reworded_findings;
mod robustness;
#[cfg(unix)]
mod sandbox;
mod schemas;
mod second_pass;
mod settings;
#[cfg(unix)]
mod untrusted_tree;
mod why;
mod witness;
mod workspaces;

#[path = "../support/mod.rs"]
mod support;

use support::{audit_subject, harness, page_subject, validation};
