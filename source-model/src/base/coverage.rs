//! Counts of the code that was and was not analysed. Without them, "nothing found" means little.

use serde::{Deserialize, Serialize};

use crate::base::locks::LockClass;
use crate::base::names::Name;
use crate::base::span::Span;

/// A file, or a part of one, that was not analysed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Unparsed {
    /// The file's path, relative to the workspace root.
    pub file: String,
    /// First line of the gap; 1 for a whole file.
    pub line: u32,
    /// The reason, as a lower-case sentence fragment.
    pub reason: String,
}

/// A call without arguments that is named like a lock method (`lock`, `read`, `write`, ..), and the
/// classification of its receiver.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Receiver {
    /// The span from the method's name to the closing parenthesis.
    pub span: Span,
    /// The method's name.
    pub method: Name,
    /// The classification of the receiver.
    pub kind: ReceiverKind,
}

/// The classification of the receiver of a lock-like call.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ReceiverKind {
    /// A lock type that the analyser has a description of. Holds the lock's class.
    Lock(LockClass),
    /// A type that is known not to be a lock, with its display name.
    Other(Name),
    /// An unknown type, with the reason why it is unknown.
    Unknown(Name),
}

/// A reason why a receiver or call target is unknown, with its count and example locations.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cause {
    /// The reason, as a lower-case sentence fragment.
    pub cause: &'static str,
    /// The number of source locations with this cause.
    pub count: usize,
    /// The first few source locations with this cause.
    pub examples: Vec<Span>,
}

/// The number of example locations stored for each cause.
const N_EXAMPLES: usize = 3;

/// The start of a reason that names a crate.
const OF_LIBRARY: &str = "undeclared item of the crate ";

impl Cause {
    /// Returns the reason for a type or call that a library model of `krate` could supply.
    pub(crate) fn of_library(krate: &str) -> &'static str {
        Name::from([OF_LIBRARY, krate].concat()).as_str()
    }

    /// Returns the crate whose undeclared items are the reason, if there is one.
    #[must_use]
    pub fn library(&self) -> Option<&'static str> {
        self.cause.strip_prefix(OF_LIBRARY)
    }

    /// Groups source locations by cause, most frequent cause first. Each group's locations are
    /// sorted.
    pub(crate) fn grouped(mut places: Vec<(&'static str, Span)>) -> Vec<Cause> {
        places.sort_unstable();
        let groups = places.chunk_by(|a, b| a.0 == b.0);
        let cause = |group: &[(&'static str, Span)]| Cause {
            cause: group[0].0,
            count: group.len(),
            examples: group
                .iter()
                .take(N_EXAMPLES)
                .map(|(_, span)| *span)
                .collect(),
        };
        let mut causes: Vec<Cause> = groups.map(cause).collect();
        causes.sort_by(|a, b| b.count.cmp(&a.count).then_with(|| a.cause.cmp(b.cause)));
        causes
    }
}

/// Counts of the code that one run did and did not analyse.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Coverage {
    /// The number of files analysed.
    pub n_files: usize,
    /// The number of lines in the analysed files.
    pub n_lines: usize,
    /// The number of function bodies, closures and async blocks analysed.
    pub n_bodies: usize,
    /// The files and items that could not be parsed.
    pub unparsed: Vec<Unparsed>,
    /// The number of zero-argument lock-like calls (`lock`, `read`, `write`, ...) on a known lock
    /// type.
    pub n_receivers_lock: usize,
    /// The number of lock-like calls on a type that is known not to be a lock.
    pub n_receivers_other: usize,
    /// The number of lock-like calls on an unknown type.
    pub n_receivers_unknown: usize,
    /// The number of calls with a known target. The target is a workspace function, a function of a
    /// built-in library model, or a method on a type from a known external crate.
    pub n_calls_resolved: usize,
    /// The number of calls whose target is unknown.
    pub n_calls_unknown: usize,
    /// The number of macro calls whose arguments could not be parsed.
    pub n_macros_unread: usize,
    /// The number of items skipped because their `cfg` predicate is false.
    pub n_cfg_skipped: usize,
    /// The number of `.rs` files in the packages that belong to no target.
    pub n_files_unreached: usize,
    /// The number of build scripts, which are not analysed.
    pub n_build_scripts: usize,
    /// The number of functions that acquire too many locks, directly or through calls, so that
    /// their list of acquisitions was truncated.
    pub n_effects_cut_off: usize,
    /// Notes on anything unusual in how the workspace was loaded.
    pub notes: Vec<String>,
    /// Every lock-like call, in source order.
    pub receivers: Vec<Receiver>,
    /// The reasons for unknown receivers of lock-like calls, most frequent first. The counts add up
    /// to `n_receivers_unknown`.
    pub unknown_receivers: Vec<Cause>,
    /// The reasons for unknown call targets, most frequent first. The counts add up to
    /// `n_calls_unknown`.
    pub unknown_calls: Vec<Cause>,
}
