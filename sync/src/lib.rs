//! The facade through which the engine uses locks, channels, tasks, time, randomness and the
//! concurrent map. A production build maps each name to a library. The engine never names those
//! libraries directly, so a model checker can replace them.
//!
//! The features `model-shuttle` and `model-loom` select a model checker. The module `model`
//! documents at which operations the checker can switch tasks, and what is not modelled.

#[cfg(all(feature = "model-loom", feature = "model-shuttle"))]
compile_error!("`model-loom` and `model-shuttle` exclude each other");

// Guards against shipping a model-checker build because another package enabled the feature.
#[cfg(any(feature = "model-loom", feature = "model-shuttle"))]
const _: () = assert!(
    matches!(option_env!("INTERLOCK_MODEL_BUILD"), Some(value) if matches!(value.as_bytes(), b"1")),
    "the features `model-loom` and `model-shuttle` are for model checkers: build with INTERLOCK_MODEL_BUILD=1"
);

/// `true` if this crate is built for a model checker. The hooks with which tests pause a task are
/// then disabled, because the checker can itself pause a task at any synchronisation operation.
pub const IS_MODEL: bool = cfg!(any(feature = "model-loom", feature = "model-shuttle"));

pub mod atomic;
pub mod channel;
pub mod lock;
pub mod map;
#[cfg(any(feature = "model-loom", feature = "model-shuttle"))]
pub mod model;
#[cfg(feature = "net")]
pub mod net;
#[cfg(any(feature = "model-loom", feature = "model-shuttle", feature = "replay"))]
mod place;
pub mod random;
pub mod task;
pub mod time;
pub mod token;
#[cfg(any(feature = "model-loom", feature = "model-shuttle", feature = "replay"))]
pub mod watch;

pub use tokio::{join, pin, select};
