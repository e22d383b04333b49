//! The declaration of a lint: its id, default level and documentation. The check is a separate
//! function.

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
        }
    ) => {
        $(#[doc = $doc])*
        $visibility static $name: $crate::Lint = $crate::Lint {
            id: $id,
            level: $level,
            summary: $summary,
            docs: &[$($doc),*],
        };
    };
}
