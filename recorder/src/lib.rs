//! The runtime of a recorded build. Every crate gets it as its `std`: all items are the real ones,
//! except those in [`fs`], [`sync`] and [`thread`]. Edited copies of libraries call the [`hooks`].
//!
//! An *actor* is a thread or task, and has the guards and waits. A *site* is a call in the workspace
//! that takes a lock. The runtime writes facts about sites (`record`), from which the command predicts
//! deadlocks. A thread of its own (`watch`) reports those that happen.
//!
//! The crate is not published, and its exports promise only what those of `std` do.
//!
//! Atomics are `Relaxed`, because none of them publishes other data.

#![cfg_attr(
    std_internals,
    allow(incomplete_features, reason = "no associated type is specialised"),
    feature(internal_output_capture, specialization, thread_spawn_hook)
)]

pub use ::std::*;

pub mod fs;
#[doc(hidden)]
pub mod hooks;
pub mod sync;
pub mod thread;

mod actor;
mod callers;
mod clock;
mod diagnostics;
mod ending;
mod harness;
mod history;
mod internals;
mod listing;
mod nestings;
mod operations;
mod record;
mod registry;
mod settings;
mod site;
mod snapshot;
mod stacks;
mod system;
#[allow(dead_code, unused_imports, reason = "the scheduler uses the rest")]
#[path = "../../waits/src/lib.rs"]
mod waits;
mod watch;

/// Locks one of the runtime's own mutexes, which no panic leaves inconsistent.
fn locked<T>(mutex: &std::sync::Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex
        .lock()
        .unwrap_or_else(std::sync::PoisonError::into_inner)
}
