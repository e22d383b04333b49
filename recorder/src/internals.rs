//! The runtime's only uses of unstable features. They improve the report of a hang, and if a compiler
//! rejects them, the runtime is built again without `std_internals`.

use std::sync::{Arc, Mutex};

pub(crate) use self::imp::*;

/// The buffer in which libtest collects the output of a test and of its threads.
pub(crate) type Capture = Arc<Mutex<Vec<u8>>>;

// A file of its own, because `default fn` draws a warning even from code that `cfg` removes.
#[cfg(std_internals)]
#[path = "internals/unstable.rs"]
mod imp;

#[cfg(not(std_internals))]
mod imp {
    pub(crate) fn output_capture() -> Option<super::Capture> {
        None
    }

    pub(crate) fn add_spawn_hook(_in_parent: fn() -> bool, _in_child: fn()) {}

    pub(crate) fn error_of<T>(_output: &T) -> Option<&dyn std::fmt::Debug> {
        None
    }
}
