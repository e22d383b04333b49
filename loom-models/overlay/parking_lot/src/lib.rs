//! The replacement for `parking_lot` in a crate that is built for the model checker. It consists of
//! shuttle's implementation, plus a condition variable, which shuttle's lacks.

mod condvar;

pub use condvar::{Condvar, WaitTimeoutResult};
pub use shuttle_parking_lot_impl::*;
