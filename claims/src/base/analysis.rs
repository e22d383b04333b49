//! A workspace together with the lazily computed analyses that audit checks need.

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use interlock_lints::internal::{Finding, Report, single_cycles};
use interlock_lints::{Config, Level, Lint, lints};
use interlock_lockgraph::{LockGraph, Witness};
use interlock_source::{Acquisition, LockClass, PointKind, Prover, Workspace};

/// The lints that report a thread acquiring a lock it already holds.
pub(crate) const REENTRIES: [&str; 4] = [
    "reentrant-lock",
    "recursive-read",
    "dashmap-mutation-in-iteration",
    "dashmap-guard-reentry",
];

/// The lint about cycles of locks.
pub(crate) const INVERSION: &str = "lock-order-inversion";

/// The analyses of one build of the audited code. The code may have been edited by a control, which
/// puts a bug back.
pub(crate) struct Analysis<'w> {
    pub(crate) workspace: &'w Workspace,
    /// The unedited workspace, if `workspace` has been edited to put a bug back.
    pub(crate) original: Option<&'w Workspace>,
    graph: OnceCell<LockGraph>,
    /// The findings of each group of lints.
    reports: [OnceCell<Report>; 4],
    cycles: OnceCell<Vec<(Finding, Vec<Witness>)>>,
    prover: OnceCell<Prover<'w>>,
    locks: OnceCell<BTreeMap<&'w LockClass, &'w Arc<Acquisition>>>,
}

/// Lints that run together. Most audits need only the first group, which is the fastest.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum LintGroup {
    /// The lints about guards that are held too long.
    Guards,
    /// The other lints that warn by default.
    Default,
    /// The lints that give notes, or are off by default.
    Quiet,
    /// Every lint, because only then is a suppression known to be unused.
    All,
}

impl LintGroup {
    /// Returns the levels with which only this group runs.
    fn config(self) -> Config {
        let level = |lint: &Lint| match self == LintGroup::All || self == LintGroup::of(lint) {
            true => lint.level.max(Level::Warn),
            false => Level::Allow,
        };
        Config {
            levels: lints().map(|own| (own.id.to_owned(), level(own))).collect(),
        }
    }

    pub(crate) fn of(lint: &Lint) -> LintGroup {
        match lint.id {
            id if REENTRIES.contains(&id) => LintGroup::Guards,
            "guard-across-await" | "lock-order-inversion" | "temporary-guard-extended" => {
                LintGroup::Guards
            }
            "suppression-without-reason" | "unused-suppression" => LintGroup::All,
            _ if lint.level >= Level::Warn => LintGroup::Default,
            _ => LintGroup::Quiet,
        }
    }
}

impl<'w> Analysis<'w> {
    pub(crate) fn of(workspace: &'w Workspace, original: Option<&'w Workspace>) -> Self {
        let (graph, reports, cycles, prover, locks) = Default::default();
        Analysis {
            workspace,
            original,
            graph,
            reports,
            cycles,
            prover,
            locks,
        }
    }

    pub(crate) fn graph(&self) -> &LockGraph {
        self.graph.get_or_init(|| LockGraph::build(self.workspace))
    }

    /// Returns the findings of one lint, even if it is disabled. A suppressed finding comes with the
    /// suppression's reason.
    pub(crate) fn findings(&self, id: &str) -> impl Iterator<Item = (&Finding, Option<&str>)> {
        let lint = lints().find(|own| own.id == id);
        let found = lint
            .into_iter()
            .flat_map(|own| self.findings_of(LintGroup::of(own)));
        found.filter(move |(finding, _)| Some(finding.lint) == lint)
    }

    /// Returns the findings of a group of lints.
    pub(crate) fn findings_of(
        &self,
        group: LintGroup,
    ) -> impl Iterator<Item = (&Finding, Option<&str>)> {
        let report = self.reports[group as usize].get_or_init(|| {
            interlock_lints::internal::run_by_place(self.workspace, self.graph(), &group.config())
        });
        let suppressed = report
            .suppressed
            .iter()
            .map(|(finding, reason)| (finding, Some(reason.as_str())));
        report
            .findings
            .iter()
            .map(|finding| (finding, None))
            .chain(suppressed)
    }

    /// Returns each lock cycle as a finding of its own, with all code that closes it.
    pub(crate) fn single_cycles(&self) -> &[(Finding, Vec<Witness>)] {
        self.cycles.get_or_init(|| {
            single_cycles(self.workspace, self.graph(), &LintGroup::Guards.config())
        })
    }

    pub(crate) fn prover(&self) -> &Prover<'w> {
        self.prover.get_or_init(|| Prover::of(self.workspace))
    }

    /// Returns one acquisition of each lock class. It gives a blocking guard if any does.
    pub(crate) fn locks(&self) -> &BTreeMap<&'w LockClass, &'w Arc<Acquisition>> {
        self.locks.get_or_init(|| {
            let points = self.workspace.bodies().iter().flat_map(|body| &body.points);
            let acquired = points.filter_map(|point| match &point.kind {
                PointKind::Acquire(acquisition) => Some((&acquisition.lock.class, acquisition)),
                _ => None,
            });
            let mut acquired = Vec::from_iter(acquired);
            acquired.sort_by_key(|(_, own)| own.blocking_guard);
            acquired.into_iter().collect()
        })
    }
}
