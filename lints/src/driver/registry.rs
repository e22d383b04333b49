//! Looks up lints by id.

use crate::rules::{RULES, SUBJECTS};
use crate::{Lint, Subject};

/// Returns all lints, sorted by id.
pub fn lints() -> impl Iterator<Item = &'static Lint> {
    RULES.iter().map(|(lint, _)| *lint)
}

/// Returns the kind of code that the lint with this id examines.
#[must_use]
pub fn subject(id: &str) -> Subject {
    let at = lints().position(|lint| lint.id == id);
    at.map_or(Subject::Anything, |at| SUBJECTS[at])
}

/// The lints added by each release, keyed by major and minor version. A released row never changes.
const RELEASES: [((u32, u32), &[&str]); 4] = [
    (
        (0, 1),
        &[
            "dashmap-guard-reentry",
            "dashmap-mutation-in-iteration",
            "dropped-task-handle",
            "guard-across-await",
            "let-underscore-guard",
            "lock-order-inversion",
            "recursive-read",
            "reentrant-lock",
            "suppression-without-reason",
            "temporary-guard-extended",
            "unawaited-future",
            "unused-suppression",
        ],
    ),
    (
        (0, 2),
        &[
            "blocking-in-async",
            "callback-under-lock",
            "cancel-unsafe-in-select",
            "check-then-act",
            "declared-order",
            "endless-join",
            "futurelock",
            "guard-held-over-blocking-wait",
            "guard-held-over-io",
            "handler-after-shutdown",
            "lock-order-violation",
            "lost-stop-signal",
            "lost-wakeup",
            "pool-starvation",
            "reentrant-init",
            "refcell-borrow-across-await",
            "restart-before-join",
            "stale-map-slot",
            "swallowed-io-error",
            "task-outlives-owner",
            "undeclared-lock-order",
            "unflushed-writer",
            "unstoppable-retry",
            "wait-cycle",
        ],
    ),
    ((0, 3), &["unawaited-task-handle"]),
    // This release only has new forms of older lints (`Finding::since`).
    ((0, 4), &[]),
];

/// Returns the last release that added lints or turned some on, as `lints-as-of` names it.
#[must_use]
pub fn latest_release() -> String {
    let [.., ((major, minor), _)] = RELEASES;
    format!("{major}.{minor}")
}

/// Returns the lints added after `release`, given as major and minor version.
pub fn lints_after(release: (u32, u32)) -> impl Iterator<Item = &'static Lint> {
    lints().filter(move |lint| {
        !RELEASES
            .iter()
            .any(|(added, ids)| *added <= release && ids.contains(&lint.id))
    })
}

/// The error for an id that matches no lint.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnknownLint {
    /// The id as given.
    pub id: String,
    /// The lint that was probably meant.
    pub suggestion: Option<&'static str>,
}

impl std::fmt::Display for UnknownLint {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "no lint is called `{}`", self.id)?;
        match self.suggestion {
            Some(suggestion) => write!(f, "; did you mean `{suggestion}`?"),
            None => f.write_str("; `cargo interlock lints` lists them"),
        }
    }
}

impl std::error::Error for UnknownLint {}

/// Returns the lint with the given id.
///
/// # Errors
/// Fails if no lint has this id. The error suggests the closest match.
pub fn find(id: &str) -> Result<&'static Lint, UnknownLint> {
    lints().find(|lint| lint.id == id).ok_or_else(|| {
        let scored = lints().map(|lint| (strsim::jaro_winkler(lint.id, id), lint.id));
        let best = scored
            .max_by(|a, b| a.0.total_cmp(&b.0))
            .filter(|(score, _)| *score > 0.8);
        UnknownLint {
            id: id.to_owned(),
            suggestion: best.map(|(_, id)| id),
        }
    })
}
