//! The context in which a check runs: its build, the claim's assumptions, and the record of the code
//! that it has visited.

use std::cell::RefCell;
use std::collections::BTreeSet;

use interlock_source::internal::explain;
use interlock_source::{
    Acquisition, CfgExpr, DoubtStep, Function, Goal, Name, Question, Subject, SymbolPattern,
    Workspace,
};

use crate::base::analysis::Analysis;
use crate::base::callee::{Callee, CalleeMatch};
use crate::checks::doubts::{DIGEST, Doubt, IN, digest};
use crate::{Assume, Assumed};

/// The context for running a claim's checks in one build.
#[derive(Clone, Copy)]
pub(crate) struct CheckContext<'a, 'w> {
    pub(crate) analysis: &'a Analysis<'w>,
    pub(crate) assumes: &'a [Assume],
    /// All builds in which the claim is decided.
    pub(crate) builds: &'a [&'a Workspace],
    pub(crate) trail: &'a RefCell<VisitedCode>,
    /// `true` if the check records its doubts. Its control stands in for a proof, so the check also
    /// fails for an `assumed` counterexample, and passes if the function no longer uses the lock.
    pub(crate) is_guarded: bool,
    /// `false` if only a failure of the check matters, so that the prover need not run.
    pub(crate) seeks_doubts: bool,
}

/// A record of the code that a claim's checks visited.
#[derive(Debug, Default)]
pub(crate) struct VisitedCode {
    /// Paths of the functions that were examined.
    pub(crate) followed: BTreeSet<Name>,
    /// Code that no build enables, as `cfg` predicate, file and line.
    pub(crate) left_out: BTreeSet<(String, String, u32)>,
    /// The indices of the assumptions that have resolved a doubt.
    pub(crate) relied_on: BTreeSet<usize>,
    /// The doubts that keep the current check from passing, if nothing else does.
    pub(crate) doubts: Vec<Doubt>,
}

impl<'a, 'w> CheckContext<'a, 'w> {
    /// Creates a context without assumptions or other builds.
    pub(crate) fn bare(analysis: &'a Analysis<'w>, trail: &'a RefCell<VisitedCode>) -> Self {
        CheckContext {
            analysis,
            assumes: &[],
            builds: &[],
            trail,
            is_guarded: false,
            seeks_doubts: true,
        }
    }

    /// Returns `true` if the code under analysis was edited to put a bug back. Only counterexamples
    /// count then, and code that cannot be followed is ignored.
    pub(crate) fn is_control(&self) -> bool {
        self.analysis.original.is_some()
    }

    /// Returns a doubt for each call in `functions` that might reach `goal`, also through code that
    /// the analysis cannot follow.
    pub(crate) fn doubts(
        &self,
        functions: &[&Function],
        under: Option<&Acquisition>,
        goal: Goal<'_>,
    ) -> Vec<Doubt> {
        if self.is_control() || !self.seeks_doubts {
            return Vec::new();
        }

        let workspace = self.analysis.workspace;
        let question = Question {
            functions,
            under,
            goal,
            is_assumed: &|_| false,
        };
        let found = explain(self.analysis.prover(), question, &|step: &DoubtStep| {
            self.is_read_elsewhere(&step.subject)
                || self.covering(&step.subject, Some(&step.item)).is_some()
        });
        for step in &found.relied_on {
            self.assumes(&step.subject, Some(&step.item));
        }

        let mut trail = self.trail.borrow_mut();
        trail.followed.extend(found.answer.followed);
        for step in &found.answer.left_out {
            if let Subject::Cfg { predicate, .. } = &step.subject
                && !self.is_read_elsewhere(&step.subject)
            {
                let file = workspace.file(step.span.file).path.clone();
                let line = step.span.range.start.line;
                trail.left_out.insert((predicate.to_string(), file, line));
            }
        }
        Doubt::of_causes(workspace, &found.causes)
    }

    /// Returns `true` if an assumption of the claim covers the function with this path. The claim
    /// then relies on that assumption, so ask only about a function that is in doubt.
    pub(crate) fn assumes_harmless(&self, path: &str) -> bool {
        let (name, path) = (path.into(), None);
        self.assumes(&Subject::Call { name, path }, None)
    }

    /// Returns `true` if another build reads `subject`, or if assumptions cover it in the function
    /// `within`. The claim then relies on these assumptions.
    pub(crate) fn assumes(&self, subject: &Subject, within: Option<&str>) -> bool {
        if self.is_read_elsewhere(subject) {
            return true;
        }
        let covering = self.covering(subject, within);
        let relied_on = &mut self.trail.borrow_mut().relied_on;
        relied_on.extend(covering.iter().flatten());
        covering.is_some()
    }

    /// Returns the indices of the assumptions that cover `subject`, or `None` if it is not covered.
    fn covering(&self, subject: &Subject, within: Option<&str>) -> Option<Vec<usize>> {
        let Subject::Cfg { predicate, .. } = subject else {
            let mut assumes = self.assumes.iter();
            let idx = assumes.position(|own| {
                covers(&own.about, &Callee::of(subject), within) && self.is_current(own, within)
            })?;
            return Some(vec![idx]);
        };
        let used = RefCell::new(Vec::new());
        let value = predicate.value_given(&|part| {
            let idx = self.assumed_off(part);
            used.borrow_mut().extend(idx);
            idx.is_some() || *part == CfgExpr::Flag("test".to_owned())
        });
        (value == Some(false)).then(|| used.into_inner())
    }

    /// Returns `false` if an assumption has a digest, and the function `within` has another one.
    fn is_current(&self, assume: &Assume, within: Option<&str>) -> bool {
        let Assumed::Call(call) = &assume.about else {
            return true;
        };
        let is_of = |written: &str, path| written == digest(self.analysis.workspace, &[path]);
        let written = call.split_once(DIGEST);
        written.is_none_or(|(_, written)| within.is_some_and(|path| is_of(written.trim(), path)))
    }

    /// Returns the index of the assumption that exactly this predicate is false.
    pub(crate) fn assumed_off(&self, predicate: &CfgExpr) -> Option<usize> {
        let plain = |text: &str| text.replace([' ', '"'], "");
        let is_it = |own: &str| plain(own) == plain(&predicate.to_string());
        let mut assumes = self.assumes.iter();
        assumes.position(|assume| matches!(&assume.about, Assumed::Cfg(own) if is_it(own)))
    }

    fn is_read_elsewhere(&self, subject: &Subject) -> bool {
        matches!(subject, Subject::Cfg { krate, predicate } if self.builds.iter().any(|build| build.is_on(*krate, predicate)))
    }
}

/// Returns `true` if an assumption covers a call of `callee` in the function `within`. One that
/// names a place covers nothing whose place is unknown.
pub(crate) fn covers(assumed: &Assumed, callee: &Option<Callee>, within: Option<&str>) -> bool {
    let (Assumed::Call(call), Some(callee)) = (assumed, callee) else {
        return false;
    };
    let call = call
        .split_once(DIGEST)
        .map_or(call.as_str(), |(call, _)| call);
    let (call, is_there) = match call.split_once(IN) {
        Some((call, place)) => {
            let is_place = |path: &str| SymbolPattern::new(place.trim()).matches(path);
            (call, within.is_some_and(is_place))
        }
        None => (call, true),
    };
    is_there && callee.fit(call) == CalleeMatch::Yes
}
