//! Atomic integers and booleans. A production build has those of `std`.
//!
//! Under a model checker, each access is a step. Shuttle treats every ordering as `SeqCst`, and loom
//! also explores weak memory. There, `new` is not `const`, because an atomic belongs to one
//! execution. A loop that waits for a value must call [`spin_loop`], so that other tasks run.

pub use std::sync::atomic::Ordering;

#[cfg(any(feature = "model-loom", feature = "model-shuttle"))]
use crate::model::atomic as chosen;
#[cfg(not(any(feature = "model-loom", feature = "model-shuttle")))]
use std::sync::atomic as chosen;

pub use chosen::{
    AtomicBool, AtomicI8, AtomicI16, AtomicI32, AtomicIsize, AtomicU8, AtomicU16, AtomicU32,
    AtomicUsize, fence,
};
#[cfg(target_has_atomic = "64")]
pub use chosen::{AtomicI64, AtomicU64};

#[cfg(feature = "model-loom")]
pub use loom::hint::spin_loop;
#[cfg(feature = "model-shuttle")]
pub use shuttle::hint::spin_loop;
#[cfg(not(any(feature = "model-loom", feature = "model-shuttle")))]
pub use std::hint::spin_loop;
