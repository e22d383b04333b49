//! Counts findings in a way that an edit of their function does not disturb.

use std::collections::BTreeMap;

use interlock_lockgraph::LockGraph;
use interlock_source::Workspace;

use crate::driver::run::run_by_place;
use crate::findings::finding::Finding;
use crate::findings::report::Report;
use crate::{Config, Level, lints};

/// The lint, locks and functions of a finding. Unlike a fingerprint, it ignores the code.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Identity {
    lint: &'static str,
    locks: Vec<String>,
    /// The functions of the first step and of the primary location. A cycle has none, because any
    /// of its functions may be the one that is shown.
    functions: Option<[String; 2]>,
}

/// The levels of the findings with each identity, highest first.
type Counts = BTreeMap<Identity, Vec<Level>>;

/// The findings of a workspace, including suppressed ones.
pub(super) struct FindingCounts {
    /// The findings at the run's levels.
    configured: Counts,
    /// The findings with every lint on. A lint that is off still shows that an edit does harm.
    all: Counts,
}

impl Identity {
    pub(super) fn of(finding: &Finding) -> Identity {
        let first = finding
            .steps
            .first()
            .map_or(&finding.primary, |step| &step.place);
        Identity {
            lint: finding.lint.id,
            locks: finding.locks.clone(),
            functions: (finding.locks.len() < 2)
                .then(|| [first.item.clone(), finding.primary.item.clone()]),
        }
    }
}

impl FindingCounts {
    pub(super) fn of(workspace: &Workspace, configured: &Report) -> FindingCounts {
        let levels = lints().map(|lint| (lint.id.to_owned(), lint.level.max(Level::Note)));
        let config = Config {
            levels: levels.collect(),
        };
        let all = run_by_place(workspace, &LockGraph::build(workspace), &config);
        FindingCounts {
            configured: counts(configured),
            all: counts(&all),
        }
    }

    /// Returns a lint that has a finding which `before` lacks, or has at a lower level.
    pub(super) fn lint_added_to(&self, before: &FindingCounts) -> Option<&'static str> {
        added(&self.configured, &before.configured).or_else(|| added(&self.all, &before.all))
    }

    pub(super) fn has_fewer(&self, identity: &Identity, before: &FindingCounts) -> bool {
        let count = |counts: &FindingCounts| counts.configured.get(identity).map_or(0, Vec::len);
        count(self) < count(before)
    }
}

fn counts(report: &Report) -> Counts {
    let mut counts = Counts::new();
    let suppressed = report.suppressed.iter().map(|(finding, _)| finding);
    for finding in suppressed.chain(&report.findings) {
        let levels = counts.entry(Identity::of(finding)).or_default();
        let at = levels.partition_point(|level| *level > finding.level);
        levels.insert(at, finding.level);
    }
    counts
}

fn added(after: &Counts, before: &Counts) -> Option<&'static str> {
    let has_grown = |(identity, levels): &(&Identity, &Vec<Level>)| {
        let known = before.get(*identity).map_or(&[][..], Vec::as_slice);
        levels.len() > known.len() || levels.iter().zip(known).any(|(now, then)| now > then)
    };
    after
        .iter()
        .find(has_grown)
        .map(|(identity, _)| identity.lint)
}
