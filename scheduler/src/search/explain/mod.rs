//! The explanation of a failure: its race or its waits, and the steps that lead there.

pub(super) mod all_steps;
pub(super) mod cause;
pub(super) mod divergence;
mod ending;
mod explanation;
mod first_mistake;
mod focus;
pub(super) mod hang;
mod interruption;
mod missing_wake;
mod overlap;
pub(super) mod probe;
pub(super) mod probe_budget;
mod race;
mod reruns;
mod slice;
pub(super) mod table;
mod transcript;
mod writer;
