//! Declared orders of locks and of calls, as the user wrote them.

use std::path::PathBuf;

use crate::project::sources::Sources;

/// A list of locks. A thread that holds one of them must not wait for an earlier one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LockOrder {
    /// The file that holds the list, relative to the workspace root.
    pub file: String,
    /// The names by rank, outermost first. Locks of one rank have no order among themselves.
    pub ranks: Vec<Vec<ListedLock>>,
    /// The directory of a list whose names are looked up in the surrounding package first.
    pub folder: Option<PathBuf>,
}

/// One name in a [`LockOrder`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedLock {
    /// The symbol pattern.
    pub name: String,
    /// The line of the name in its file.
    pub line: u32,
    /// `true` if the name may match no lock, as for a lock that only some builds have.
    pub is_optional: bool,
}

impl ListedLock {
    /// Parses a name. A trailing `?` makes it optional.
    #[must_use]
    pub fn new(written: &str, line: u32) -> ListedLock {
        let written = written.trim();
        let name = written.strip_suffix('?');
        ListedLock {
            name: name.unwrap_or(written).trim_end().to_owned(),
            line,
            is_optional: name.is_some(),
        }
    }
}

impl Sources {
    /// Returns these sources with the given declared lock orders.
    #[must_use]
    pub fn with_lock_orders(mut self, orders: Vec<LockOrder>) -> Sources {
        self.lock_orders = orders.into();
        self
    }
}

/// A rule that the user declares: on every path from an `after` event to the next `before` event,
/// all `require` events happen in their order. An event is a call or a constructor, named by a path
/// suffix.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DeclaredOrder {
    /// The name by which reports refer to the order.
    pub id: String,
    /// The event that starts the obligation. `None` is the function's entry.
    pub after: Option<String>,
    /// The events that must happen, in this order.
    pub require: Vec<String>,
    /// The event that must not come earlier. `None` is the function's return.
    pub before: Option<String>,
    /// The symbol pattern of the functions that must keep the order. `None` is all functions.
    pub within: Option<String>,
    /// The user's explanation.
    pub reason: Option<String>,
}

impl DeclaredOrder {
    /// Returns the names of all events, in the order in which they must happen.
    pub fn events(&self) -> impl Iterator<Item = &str> {
        let all = self.after.iter().chain(&self.require).chain(&self.before);
        all.map(String::as_str)
    }
}
