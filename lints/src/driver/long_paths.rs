//! Lowers a finding whose path to the lock is long and depends on branches.
//!
//! Each branch in a callee is a chance that the path cannot run. The limit is that at which judged
//! findings stop being right nine times in ten.

use interlock_source::Trees;
use interlock_source::internal::{MAX_BRANCHING_CALLS, node_at, path_conditions};

use crate::findings::finding::Finding;
use crate::findings::step::Step;
use crate::{Certainty, Config, Level};

/// Caps a finding at `warn` if its path is long, unless the user has asked for `deny`.
pub(super) fn cap_if_long(trees: &Trees<'_>, config: &Config, finding: Finding) -> Finding {
    let is_chosen = config.levels.contains_key(finding.lint.id);
    if is_chosen
        || finding.level < Level::Deny
        || finding.certainty != Certainty::Derived
        || finding.locks.is_empty()
    {
        return finding;
    }

    let node = |step: &Step| node_at(trees, step.item(), step.place.span);
    let is_long = finding.threads().iter().any(|steps| {
        let mut inner = steps
            .iter()
            .filter(|step| step.item() != steps[0].item())
            .filter_map(|step| node(step));
        steps.iter().filter(|step| step.calls()).count() > MAX_BRANCHING_CALLS
            && inner.any(|code| !path_conditions(code).is_empty())
    });
    if is_long {
        finding.capped(
            Level::Warn,
            "it needs a long chain of calls, and certain branches on the way",
        )
    } else {
        finding
    }
}
