//! Models of concurrent code: tests that run the production source under every schedule up to a
//! stated bound.
//!
//! A model is a function that runs once per schedule, on [shuttle] (tasks, threads, async code) or
//! [loom] (a few threads, atomics, weak memory). It states the question that it answers and the
//! property that must hold. It also has *twins*: runs with a known bug put back, each of which must
//! fail with a stated message.
//!
//! ```text
//! interlock_models::model! {
//!     /// Are all updates of two tasks in the sum?
//!     mod two_updates = Model {
//!         property: "the sum is 2",
//!         search: Search::Bounded { preemptions: 2 },
//!         twins: &[Twin { bug: "read-then-write", symptom: "an update is lost", found_within: 1 }],
//!         pinned: Some(6),
//!     };
//!     fn body() { assert_eq!(updates(bug_enabled("read-then-write")), 2, "an update is lost") }
//! }
//! ```
//!
//! This declares a test in the module `two_updates`. Plain `cargo test` runs the search, compares
//! the number of executions with `pinned`, and checks that each twin fails. The search and each
//! twin run in their own process. `cargo interlock model` runs the same test through the protocol
//! in `model-runner/src/protocol/mod.rs`.
//!
//! Models need one of the features `model-shuttle` and `model-loom`. The command that runs them
//! enables it; no manifest of this workspace does. Without either feature, this crate only provides
//! its types. A test target with models declares `required-features = ["model-shuttle"]`, and is
//! run with
//!
//! ```console
//! $ INTERLOCK_MODEL_BUILD=1 cargo test -p interlock-models --features model-shuttle
//! ```
//!
//! Without optimisation, a model of the engine runs a few hundred executions per second, and a
//! large one exceeds its time budget. Add `--release`; `cargo interlock model` also builds with
//! optimisation.
//!
//! This crate implements the bounded search itself. [`Search`] lists the search strategies, and
//! [`Verdict`] what each can conclude.
//!
//! [shuttle]: https://docs.rs/shuttle
//! [loom]: https://docs.rs/loom
//!
//! In a model's process (`loom-models/src`), `model!` declares the test and `plan` selects the
//! checker. Under shuttle (`explore/`), a `policy` picks the next task and `record` stores the
//! schedule. Under loom (`loom_search`), a schedule is identified by its execution number.
//! `session` records the first panic before it unwinds, and `table` turns the recorded operations
//! into steps.
//!
//! The four models of a whole server of the engine have about forty tasks and, after setup, 908 to
//! 1,842 points where the scheduler can *delay* a task (skip its turn). With one delay, each runs
//! 872 to 1,647 executions of 11 to 26 ms, taking 11 to 29 seconds on one core. They detect five
//! known bugs: four with no delay, and M-03 with one. Two delays (`INTERLOCK_SCALE=full`) mean
//! about 0.4 to 1.7 million executions per model, which needs shards.

mod bug_enabled;
#[cfg(any(feature = "model-shuttle", feature = "model-loom"))]
mod child;
mod declare;
mod deprecated;
#[cfg(feature = "model-shuttle")]
mod explore;
#[cfg(any(feature = "model-shuttle", feature = "model-loom"))]
mod lines;
#[cfg(feature = "model-loom")]
mod loom_search;
mod model;
#[cfg(any(feature = "model-shuttle", feature = "model-loom"))]
mod outcome;
#[cfg(feature = "model-overlay")]
mod overlaid;
#[cfg(any(feature = "model-shuttle", feature = "model-loom"))]
mod plan;
mod released;
#[cfg(any(feature = "model-shuttle", feature = "model-loom"))]
mod replay_token;
#[cfg(any(feature = "model-shuttle", feature = "model-loom"))]
mod request;
#[cfg(any(feature = "model-shuttle", feature = "model-loom"))]
mod session;
mod shard;
#[cfg(any(feature = "model-shuttle", feature = "model-loom"))]
mod source;
#[cfg(any(feature = "model-shuttle", feature = "model-loom"))]
mod standalone;
#[cfg(any(feature = "model-shuttle", feature = "model-loom"))]
mod step;
#[cfg(any(feature = "model-shuttle", feature = "model-loom"))]
mod table;
#[cfg(any(feature = "model-shuttle", feature = "model-loom"))]
mod unexplored;
mod verdict;
#[cfg(feature = "model-overlay")]
mod watched;

pub use bug_enabled::bug_enabled;
pub use deprecated::*;
#[cfg(feature = "model-shuttle")]
pub use interlock_sync::model::choose;
pub use model::{Limits, Model, Search, Twin};
#[cfg(feature = "model-overlay")]
pub use overlaid::overlaid;
#[cfg(any(feature = "model-shuttle", feature = "model-loom"))]
pub use plan::Plan;
pub use released::{Failure, Holder, Outcome, Step};
pub use shard::Shard;
#[cfg(any(feature = "model-shuttle", feature = "model-loom"))]
pub use standalone::run_test;
#[cfg(any(feature = "model-shuttle", feature = "model-loom"))]
pub use unexplored::{WithoutExploration, without_exploration};
pub use verdict::{Bound, Cut, Verdict};
