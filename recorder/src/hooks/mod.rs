//! The calls by which locks, channels and executors report to the runtime.

mod channels;
mod futures;
mod locks;
mod raw_locks;
mod spawns;

use std::cell::Cell;
use std::panic::Location;

pub use self::channels::*;
pub use self::futures::*;
pub use self::locks::*;
pub use self::raw_locks::*;
pub use self::spawns::*;
use crate::site::{Line, is_in_workspace};
pub use crate::waits::internal::{LockKind, Mode};

thread_local!(static CALLER: Cell<Option<Line>> = const { Cell::new(None) });

/// The workspace's line that has called a library. It passes through closures and stored iterators,
/// which `#[track_caller]` does not.
#[derive(Clone, Copy)]
pub struct Caller(Option<Line>);

/// Restores the previous caller when it is dropped.
pub struct Entered(Option<Line>);

impl Caller {
    #[track_caller]
    pub fn get() -> Caller {
        let at = Location::caller();
        Caller(if is_in_workspace(at) {
            Some(at)
        } else {
            CALLER.get()
        })
    }

    pub fn enter(self) -> Entered {
        Entered(CALLER.replace(self.0))
    }
}

impl Drop for Entered {
    fn drop(&mut self) {
        CALLER.set(self.0);
    }
}
