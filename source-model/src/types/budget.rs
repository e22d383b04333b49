//! Limits the cost of typing one expression: the nesting depth and the total number of type
//! queries.
//!
//! Types lead to other types through defaults, aliases, bounds, dereferences and associated types.
//! Source code can combine all of these into cycles and exponentially growing chains, so a separate
//! limit for each mechanism would bound neither depth nor count.

use std::cell::Cell;

/// The maximum nesting depth of type queries. Real code stays below a third of this, and the
/// analysis threads have stack space for many times as much.
const NESTED_MAX: u32 = 96;
/// The maximum number of type queries that one outermost query may cause. Real code stays below a
/// thirtieth of this.
const QUERIES_MAX: u32 = 1 << 12;

thread_local! {
    /// The number of type queries in progress, and the number started since the outermost one
    /// began.
    static SPENT: Cell<(u32, u32)> = const { Cell::new((0, 0)) };
}

/// A type query in progress. One thread evaluates it from start to finish, so its cost is the same
/// in every run.
pub(crate) struct TypeQuery(());

impl TypeQuery {
    /// Starts a query. Returns `None` if the budget is exhausted and the answer must be `Unknown`.
    pub(crate) fn open() -> Option<TypeQuery> {
        let (nested, asked) = SPENT.get();
        if nested >= NESTED_MAX || asked >= QUERIES_MAX {
            return None;
        }
        SPENT.set((nested + 1, asked + 1));
        Some(TypeQuery(()))
    }
}

impl Drop for TypeQuery {
    fn drop(&mut self) {
        let (nested, asked) = SPENT.get();
        SPENT.set((nested - 1, if nested == 1 { 0 } else { asked }));
    }
}
