//! Counts the searches that reached their budget, for a report's coverage.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};

use crate::analysis::workspace::Workspace;
use crate::base::span::Span;

/// The searches of one workspace that were cut short.
#[derive(Debug, Default)]
pub(crate) struct Cuts {
    /// The locations by the subject of the search. No other lock is taken under this one.
    places: Mutex<BTreeMap<&'static str, BTreeSet<Span>>>,
}

/// Records that the search for `subject` stops at `at`, because its budget is spent.
pub fn count_cut(workspace: &Workspace, subject: &'static str, at: Span) {
    let mut places = workspace
        .cuts
        .places
        .lock()
        .unwrap_or_else(PoisonError::into_inner);
    places.entry(subject).or_default().insert(at);
}

/// Returns `true` if a search has spent less than its budget, and otherwise counts a cut.
pub fn may_go_on(
    workspace: &Workspace,
    (spent, budget): (usize, usize),
    subject: &'static str,
    at: Span,
) -> bool {
    if spent >= budget {
        count_cut(workspace, subject, at);
    }
    spent < budget
}

/// Returns a sentence that counts the cuts so far, if there are any.
#[must_use]
pub fn cuts_note(workspace: &Workspace) -> Option<String> {
    let places = workspace
        .cuts
        .places
        .lock()
        .unwrap_or_else(PoisonError::into_inner);
    let counts = places
        .iter()
        .map(|(subject, at)| format!("{} for {subject}", at.len()));
    let counts = Vec::from_iter(counts).join(", ");
    (!places.is_empty()).then(|| format!("searches cut at their budget: {counts}"))
}
