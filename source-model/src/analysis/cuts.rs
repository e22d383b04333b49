//! The one budget for following calls, and the count of the searches that were cut short.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::{Mutex, PoisonError};

use crate::analysis::workspace::Workspace;
use crate::base::locks::BodyId;
use crate::base::span::Span;

/// The most calls in a row that a search follows.
pub const MAX_CALL_DEPTH: usize = 8;

/// The most calls that one search follows in all.
const MAX_CALLS: usize = 512;

/// The rest of one search's budget, at some depth. All depths draw on one total, so that a
/// recursive search needs no set of visited bodies to stay small. Each refusal is counted in the
/// coverage.
#[derive(Clone)]
pub struct CallBudget<'w> {
    workspace: &'w Workspace,
    subject: &'static str,
    start: Span,
    /// The bodies that were entered on the way here.
    stack: Vec<BodyId>,
    n_calls: Rc<Cell<usize>>,
}

impl<'w> CallBudget<'w> {
    /// Returns the budget of a search for `subject`, a plural noun, from the code at `start`.
    #[must_use]
    pub fn new(workspace: &'w Workspace, subject: &'static str, start: Span) -> CallBudget<'w> {
        CallBudget {
            workspace,
            subject,
            start,
            stack: Vec::new(),
            n_calls: Rc::default(),
        }
    }

    /// Returns the number of calls between the start and here.
    #[must_use]
    pub fn depth(&self) -> usize {
        self.stack.len()
    }

    /// Pays for the step to a callee or caller, and returns the budget there. A recursive call
    /// leads to nothing new, and is refused without being counted.
    #[must_use]
    pub fn enter(&self, body: BodyId) -> Option<CallBudget<'w>> {
        let fits = !self.stack.contains(&body)
            && may_go_on(
                self.workspace,
                (self.depth(), MAX_CALL_DEPTH),
                self.subject,
                self.start,
            )
            && self.spend();
        fits.then(|| CallBudget {
            stack: [&self.stack[..], &[body]].concat(),
            n_calls: Rc::clone(&self.n_calls),
            ..*self
        })
    }

    /// Pays for one call in a search that visits each body once, and so needs no limit on its
    /// depth.
    #[must_use]
    pub fn spend(&self) -> bool {
        let n_calls = self.n_calls.replace(self.n_calls.get() + 1);
        may_go_on(
            self.workspace,
            (n_calls, MAX_CALLS),
            self.subject,
            self.start,
        )
    }

    /// Returns `starts` and the bodies that `next` leads to from there, nearest first.
    pub fn explore<I: IntoIterator<Item = BodyId>>(
        &self,
        starts: &[BodyId],
        mut next: impl FnMut(BodyId) -> I,
    ) -> Vec<BodyId> {
        let mut seen = BTreeSet::new();
        let mut bodies = Vec::from_iter(starts.iter().copied().filter(|body| seen.insert(*body)));
        let mut n_done = 0;
        while n_done < bodies.len() && !self.is_exceeded() {
            let unseen = next(bodies[n_done])
                .into_iter()
                .filter(|body| seen.insert(*body));
            bodies.extend(unseen.take_while(|_| self.spend()));
            n_done += 1;
        }
        bodies
    }

    /// Returns `true` if the search has asked for more calls than it may follow.
    pub(crate) fn is_exceeded(&self) -> bool {
        self.n_calls.get() > MAX_CALLS
    }
}

/// The searches of one workspace that were cut short.
#[derive(Debug, Default)]
pub(crate) struct TruncatedSearches {
    /// The locations by the subject of the search. No other lock is taken under this one.
    places: Mutex<BTreeMap<&'static str, BTreeSet<Span>>>,
}

impl TruncatedSearches {
    pub(crate) fn count(&self, subject: &'static str, at: Span) {
        let mut places = self.places.lock().unwrap_or_else(PoisonError::into_inner);
        places.entry(subject).or_default().insert(at);
    }
}

/// Records that the search for `subject` stops at `at`, because its budget is spent.
pub fn count_cut(workspace: &Workspace, subject: &'static str, at: Span) {
    workspace.cuts.count(subject, at);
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
