//! Keeps `deny` for findings whose whole story lies close together.
//!
//! Each call on the way is a chance that the program keeps the parties apart, by a phase, a state
//! or an object per thread. The limits are those at which judged findings stop being right nine
//! times in ten.

use interlock_source::Trees;
use interlock_source::internal::{MAX_BRANCHING_CALLS, is_near_root, node_at, path_conditions};

use crate::findings::finding::Finding;
use crate::findings::step::Step;
use crate::{Certainty, Config, Level};

/// Caps a finding at `warn` if it is remote, unless the user has asked for `deny`.
pub(super) fn cap_if_remote(trees: &Trees<'_>, config: &Config, finding: Finding) -> Finding {
    let is_chosen = config.levels.contains_key(finding.lint.id);
    if is_chosen
        || finding.level < Level::Deny
        || finding.certainty != Certainty::Derived
        || finding.locks.is_empty()
    {
        return finding;
    }

    let node = |step: &Step| node_at(trees, step.item(), step.place.span);
    let threads = finding.threads();
    let (n_parties, n_calls) = match finding.lint.id {
        "lock-order-inversion" => (threads.len(), 2),
        "recursive-read" => (threads.len(), 1),
        // Any waiter will do, so only the holder counts.
        "guard-across-await" => (1, 2),
        _ => (0, 0),
    };
    let mut starts = threads
        .iter()
        .take(n_parties)
        .filter_map(|steps| node(steps[0]));
    if starts.any(|start| !is_near_root(trees.workspace(), start.body().id, n_calls)) {
        return finding.capped(Level::Warn, "callers further up may keep the parties apart");
    }

    let is_long = threads.iter().any(|steps| {
        let mut inner = steps
            .iter()
            .filter(|step| step.item() != steps[0].item())
            .filter_map(|step| node(step));
        steps.iter().filter(|step| step.calls()).count() > MAX_BRANCHING_CALLS
            && inner.any(|code| !path_conditions(code).is_empty())
    });
    if is_long {
        finding.capped(Level::Warn, "its path is long, and depends on branches")
    } else {
        finding
    }
}
