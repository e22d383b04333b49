//! The formats of the lock graph and of lock orders.

pub(crate) mod class_name;
pub(crate) mod dot;
pub(crate) mod drawing;
pub(crate) mod json;
pub(crate) mod lock_order;
