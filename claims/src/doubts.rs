//! Turns doubts into evidence. A doubt is code that might violate a claim and that the analysis
//! cannot follow. A doubt is omitted if the manifest declares the code safe, or lists a further set
//! of features and cfgs under which the code is analysed.

use std::cell::RefCell;
use std::collections::BTreeSet;

use interlock_lints::Certainty;
use interlock_source::{
    Acquisition, CfgExpr, Doubt, Function, Goal, Name, Question, Subject, Workspace,
};

use crate::analysis::Analysis;
use crate::callee::{Callee, CalleeMatch};
use crate::outcome::Evidence;
use crate::{Assume, Assumed, Place};

/// The context for running a claim's checks in one build.
pub(crate) struct CheckContext<'a, 'w> {
    pub(crate) analysis: &'a Analysis<'w>,
    pub(crate) assumes: &'a [Assume],
    /// All builds in which the claim is decided.
    pub(crate) builds: &'a [&'a Workspace],
    pub(crate) trail: &'a RefCell<VisitedCode>,
}

/// A record of the code that a claim's checks visited.
#[derive(Debug, Default)]
pub(crate) struct VisitedCode {
    /// Paths of the functions that were examined.
    pub(crate) followed: BTreeSet<Name>,
    /// Code that no build enables, as `cfg` predicate, file and line.
    pub(crate) left_out: BTreeSet<(String, String, u32)>,
}

impl CheckContext<'_, '_> {
    /// Returns `true` if the code under analysis was edited to put a bug back. Only counterexamples
    /// count then, and code that cannot be followed is ignored.
    pub(crate) fn is_control(&self) -> bool {
        self.analysis.original.is_some()
    }

    /// Returns evidence for each path on which `functions` might reach `goal`, including paths
    /// through code that the analysis cannot follow.
    pub(crate) fn doubts(
        &self,
        functions: &[&Function],
        under: Option<&Acquisition>,
        goal: Goal<'_>,
    ) -> Vec<Evidence> {
        if self.is_control() {
            return Vec::new();
        }

        let workspace = self.analysis.workspace;
        let is_assumed =
            |subject: &Subject| self.is_assumed(subject) || self.is_read_elsewhere(subject);
        let answer = self.analysis.prover().answer(Question {
            functions,
            under,
            goal,
            is_assumed: &is_assumed,
        });

        let mut trail = self.trail.borrow_mut();
        trail.followed.extend(answer.followed);
        for step in answer
            .left_out
            .iter()
            .filter(|step| !self.is_read_elsewhere(&step.subject))
        {
            let Subject::Cfg { predicate, .. } = &step.subject else {
                continue;
            };
            let file = workspace.file(step.span.file).path.clone();
            trail
                .left_out
                .insert((predicate.to_string(), file, step.span.range.start.line));
        }

        answer
            .doubts
            .iter()
            .map(|doubt| evidence(workspace, doubt))
            .collect()
    }

    /// Returns `true` if an assumption of the claim covers the function with this path.
    pub(crate) fn vouches_for(&self, path: &str) -> bool {
        self.is_assumed(&Subject::Call {
            name: path.into(),
            path: None,
        })
    }

    fn is_assumed(&self, subject: &Subject) -> bool {
        let assumed = || self.assumes.iter().map(|assume| &assume.about);
        let Subject::Cfg { predicate, .. } = subject else {
            let fits = |call: &str| {
                Callee::of(subject).is_some_and(|callee| callee.fit(call) == CalleeMatch::Yes)
            };
            return assumed().any(|about| matches!(about, Assumed::Call(call) if fits(call)));
        };
        predicate.value_given(&|part| {
            self.assumes_off(part) || *part == CfgExpr::Flag("test".to_owned())
        }) == Some(false)
    }

    /// Returns `true` if the claim assumes that exactly this predicate is false.
    pub(crate) fn assumes_off(&self, predicate: &CfgExpr) -> bool {
        let plain = |text: &str| text.replace([' ', '"'], "");
        let is_it = |own: &str| plain(own) == plain(&predicate.to_string());
        self.assumes
            .iter()
            .any(|assume| matches!(&assume.about, Assumed::Cfg(own) if is_it(own)))
    }

    fn is_read_elsewhere(&self, subject: &Subject) -> bool {
        matches!(subject, Subject::Cfg { krate, predicate } if self.builds.iter().any(|build| build.is_on(*krate, predicate)))
    }
}

fn evidence(workspace: &Workspace, doubt: &Doubt) -> Evidence {
    let (last, way) = doubt.steps.split_last().expect("a doubt has a step");
    let name = |subject: &Subject| {
        Callee::of(subject)
            .map(|callee| callee.short_name())
            .unwrap_or_default()
    };

    let advice = match &doubt.to_vouch_for {
        Subject::Cfg { predicate, .. } => {
            format!(
                "add a `[[target.build]]` that has it, or assume `{}`",
                Assumed::Cfg(predicate.to_string())
            )
        }
        call => format!("if it does no harm, assume `{}`", Assumed::Call(name(call))),
    };

    let certainty =
        Certainty::Assumed("what was not followed does what the claim denies".to_owned());
    let found = Evidence::new(
        certainty,
        Place::new(workspace, last.span, &last.item),
        format!("{} ({advice})", doubt.message),
    );
    way.iter().fold(found, |found, step| {
        found.because(
            Place::new(workspace, step.span, &step.item),
            format!("through `{}`", name(&step.subject)),
        )
    })
}
