//! The replacement for `parking_lot` in an overlaid crate: shuttle's implementation, plus the
//! condition variable that it lacks.

mod condvar;

pub use condvar::{Condvar, WaitTimeoutResult};
pub use shuttle_parking_lot_impl::*;
