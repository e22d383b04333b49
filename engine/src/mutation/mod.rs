//! Mutations: known bugs that a test can switch on individually, at run time and per thread.
//!
//! This module exists only with the `mutation` feature. Each test scenario first runs without a
//! mutation and must pass. It then runs once with each of its mutations and must fail with the
//! expected symptom.

mod catalogue;
mod deprecated;
mod regression;

use std::cell::Cell;
use std::str::FromStr;
use std::sync::OnceLock;

pub use catalogue::{MISSED, Mutation};
pub use regression::Regression;

/// The environment variable that switches on a known bug for a whole process:
/// `INTERLOCK_MUTATION=M-61`.
pub const VARIABLE: &str = "INTERLOCK_MUTATION";

thread_local! {
    static ACTIVE: Cell<Option<Mutation>> = const { Cell::new(None) };
}

/// Returns `true` if `mutation` is enabled on this thread or for this process.
pub fn is(mutation: Mutation) -> bool {
    ACTIVE.get().or_else(of_process) == Some(mutation)
}

/// Returns the known bug that is switched on for this thread, so that the caller can also switch it
/// on in threads that it spawns.
pub fn active() -> Option<Mutation> {
    ACTIVE.get()
}

/// Enables a mutation on this thread, or disables it with `None`.
pub fn set(mutation: Option<Mutation>) {
    ACTIVE.set(mutation);
}

fn of_process() -> Option<Mutation> {
    static OF_PROCESS: OnceLock<Option<Mutation>> = OnceLock::new();
    let read = || {
        std::env::var(VARIABLE)
            .ok()
            .and_then(|id| Mutation::from_str(&id).ok())
    };
    *OF_PROCESS.get_or_init(read)
}
