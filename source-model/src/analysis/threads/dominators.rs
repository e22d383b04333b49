//! Dominators: the nearby callers that every call path to a body passes through.

use std::sync::Arc;

use crate::analysis::threads::roots::ThreadRoot;
use crate::analysis::workspace::Workspace;
use crate::base::locks::BodyId;
use crate::project::conditions::Condition;

/// The maximum number of calls between a body and a dominator (a caller that every call path passes
/// through). A more distant one is usually a server's dispatcher, which many threads run.
const MAX_DISTANCE: usize = 4;

impl Workspace {
    /// Returns `true` if one function dominates both bodies: every call path to either passes
    /// through it, on the same thread. The bodies can then only overlap if that function runs twice
    /// concurrently. A function that only external code calls, or that is spawned in a loop, does
    /// not count, because any number of threads may run it.
    #[must_use]
    pub fn have_common_dominator(&self, first: BodyId, second: BodyId) -> bool {
        if !self.is_enabled(Condition::Threads) || self.are_joined(first, second) {
            return false;
        }
        let (own, others) = (self.dominators(first), self.dominators(second));
        let outermost = own.iter().rfind(|dominator| others.contains(dominator));
        outermost.is_some_and(|dominator| {
            let roots = self.roots().of_body(self.position(*dominator));
            let is_open = matches!(roots, [ThreadRoot::Function(_) | ThreadRoot::Receiver(_)]);
            let is_pool = self.calls().is_spawned(*dominator) && self.is_repeated(*dominator);
            !is_pool && (self.is_called(*dominator) || !is_open)
        })
    }

    /// Returns `body` and the nearby callers that every call path to it passes through, innermost
    /// first.
    fn dominators(&self, body: BodyId) -> Arc<[BodyId]> {
        self.threads.dominators.get(body, || {
            // A dominator lies on every call path, so it is enough to check the first path.
            let path = std::iter::successors(Some(body), |below| {
                self.calls().callers(*below).find(|up| up != below)
            });
            path.take(MAX_DISTANCE + 1)
                .filter(|up| self.dominates(*up, body))
                .collect()
        })
    }

    fn dominates(&self, dominator: BodyId, body: BodyId) -> bool {
        dominator == body
            || self
                .calls()
                .is_only_reached_through(body, |caller, _| caller == dominator)
    }
}
