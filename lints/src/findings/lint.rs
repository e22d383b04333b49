//! The declaration of a lint: its id, default level and documentation. The check is a separate
//! function.

use interlock_source::LockFamily;

use crate::Level;

/// The metadata of a lint, which is all that `reports` and `explain` need.
#[derive(Debug, PartialEq, Eq)]
pub struct Lint {
    /// The name of the reported pattern, chosen to read well after "allow".
    pub id: &'static str,
    /// The default level of a `derived` finding.
    pub level: Level,
    /// A one-line description in lower case.
    pub summary: &'static str,
    /// The Markdown documentation, one string per line.
    pub docs: &'static [&'static str],
}

/// The kind of code that a lint examines. An audit uses this to detect a `lint-absent` check that
/// cannot fail, because the function contains no such code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Subject {
    /// Acquisitions and held guards of these kinds of lock. The string describes them in messages,
    /// where it follows the word "no".
    Locks(&'static [LockFamily], &'static str),
    /// Calls, and futures that are dropped.
    Calls,
    /// Spawned tasks.
    Tasks,
    /// Any code.
    Anything,
}

impl Subject {
    /// Every kind of lock that can make its users wait.
    pub const ANY_LOCK: Subject = Subject::Locks(
        &[
            LockFamily::Map,
            LockFamily::Mutex,
            LockFamily::RwLock,
            LockFamily::Semaphore,
        ],
        "acquisition and no held guard",
    );
    /// Concurrent maps.
    pub const MAPS: Subject = Subject::Locks(&[LockFamily::Map], "operation on a concurrent map");
}

/// Declares a lint: the doc comment becomes both rustdoc and [`Lint::docs`].
///
/// The levels and the summary are named, so that a declaration reads as a table row.
#[macro_export]
macro_rules! declare_lint {
    (
        $(#[doc = $doc:literal])*
        $visibility:vis static $name:ident = {
            id: $id:literal,
            level: $level:expr,
            summary: $summary:literal,
            $(subject: $subject:expr,)?
        }
    ) => {
        $(
            /// The kind of code that the lint examines.
            $visibility const SUBJECT: $crate::Subject = $subject;
        )?

        $(#[doc = $doc])*
        $visibility static $name: $crate::Lint = $crate::Lint {
            id: $id,
            level: $level,
            summary: $summary,
            docs: &[$($doc),*],
        };
    };
}

/// Converts an id to its canonical spelling. Users also write capitals, and underscores as for
/// clippy.
#[must_use]
pub fn normalised_id(id: &str) -> String {
    id.trim().to_lowercase().replace('_', "-")
}
