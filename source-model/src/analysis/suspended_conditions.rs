//! Disables conditions of a deadlock for one query.

use std::sync::atomic::{AtomicU8, Ordering};

use crate::analysis::workspace::Workspace;
use crate::project::conditions::{Condition, Ignored};

/// The conditions that [`query_without`] has disabled for the moment.
#[derive(Debug, Default)]
pub(crate) struct Suspended(AtomicU8);

impl Suspended {
    pub(crate) fn has(&self, condition: Condition) -> bool {
        Ignored(self.0.load(Ordering::SeqCst)).has(condition)
    }
}

/// Runs `query` with `conditions` disabled, for all users of the workspace. Returns `None` if one
/// of them has shaped the summaries, so that only a new analysis can disable it.
pub fn query_without<T>(
    workspace: &Workspace,
    conditions: &[Condition],
    query: impl FnOnce() -> T,
) -> Option<T> {
    let of_queries = [
        Condition::Exclusive,
        Condition::Threads,
        Condition::Opponents,
    ];
    conditions
        .iter()
        .all(|condition| of_queries.contains(condition))
        .then(|| {
            let before = workspace
                .suspended
                .0
                .swap(Ignored::of(conditions).0, Ordering::SeqCst);
            let answer = query();
            workspace.suspended.0.store(before, Ordering::SeqCst);
            answer
        })
}
