//! Dominators: the nearby callers that every call path to a body passes through.

use std::sync::Arc;

use rustc_hash::FxHashSet as HashSet;

use crate::analysis::threads::roots::ThreadRoot;
use crate::analysis::workspace::Workspace;
use crate::base::locks::BodyId;
use crate::project::conditions::Condition;

/// The maximum number of calls between a body and a dominator (a caller that every call path passes
/// through). A more distant one is usually a server's dispatcher, which many threads run.
const MAX_CALLS: usize = 4;
/// The maximum number of transitive callers examined for one body.
const MAX_BODIES: usize = 64;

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
            let is_pool = self.is_spawned(*dominator) && self.is_repeated(*dominator);
            !is_pool && (self.is_called(*dominator) || !is_open)
        })
    }

    /// Returns `body` and the nearby callers that every call path to it passes through, innermost
    /// first.
    fn dominators(&self, body: BodyId) -> Arc<[BodyId]> {
        self.threads.dominators.get(body, || {
            // A dominator lies on every call path, so it is enough to check the first path.
            let path = std::iter::successors(Some(body), |below| {
                self.callers_of(*below).find(|up| up != below)
            });
            path.take(MAX_CALLS + 1)
                .filter(|up| self.dominates(*up, body))
                .collect()
        })
    }

    fn dominates(&self, dominator: BodyId, body: BodyId) -> bool {
        let mut seen: HashSet<BodyId> = HashSet::from_iter([dominator]);
        let mut open = vec![body];
        while let Some(body) = open.pop() {
            if !seen.insert(body) {
                continue;
            }
            if seen.len() > MAX_BODIES || self.is_entry(body) {
                return false;
            }
            open.extend(self.callers_of(body));
        }
        true
    }

    /// Returns `true` if a thread of control may start at `body`.
    fn is_entry(&self, body: BodyId) -> bool {
        self.callers_of(body).all(|caller| caller == body)
            || self.is_spawned(body)
            || self.roots().is_passed_out_directly(body)
            || (body.part == 0 && self.usage.exported.contains(&body.function))
    }
}
