//! The rows of the table of operations for `std`'s locks. They are looked up in constants, so a call
//! pays nothing, and a method without a fitting row does not compile.

use crate::waits::internal::{Action, LockKind, Mode, OPERATIONS};

/// The way in which a method takes a lock.
#[derive(Clone, Copy)]
pub(crate) struct Acquisition {
    pub(crate) mode: Mode,
    pub(crate) kind: LockKind,
    pub(crate) waits: bool,
}

impl Acquisition {
    pub(crate) const fn of(owner: &str, method: &str) -> Acquisition {
        let mut rows = OPERATIONS;
        while let [row, rest @ ..] = rows {
            if is_same(row.library, "std")
                && is_same(row.owner, owner)
                && is_same(row.method, method)
            {
                let (mode, waits) = match row.action {
                    Action::Acquire(mode) => (mode, true),
                    Action::Initialise => (Mode::Write, true),
                    Action::Try(mode) | Action::Downgrade(mode) => (mode, false),
                    Action::Release(_) => panic!("the method yields no guard"),
                };
                return Acquisition {
                    mode,
                    kind: row.kind,
                    waits,
                };
            }
            rows = rest;
        }
        panic!("the table of operations lacks the method")
    }
}

/// `==` on strings is not available in constants.
const fn is_same(left: &str, right: &str) -> bool {
    if left.len() != right.len() {
        return false;
    }
    let mut idx = 0;
    while idx < left.len() && left.as_bytes()[idx] == right.as_bytes()[idx] {
        idx += 1;
    }
    idx == left.len()
}
