//! Model bodies shared by the models on shuttle and on loom.
#![allow(dead_code, reason = "a target runs some of it")]

#[cfg(feature = "model-shuttle")]
pub(crate) mod bare;
pub(crate) mod heartbeats;
pub(crate) mod slot;
