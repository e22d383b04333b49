//! A workspace together with the lazily computed analyses that audit checks need.

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use interlock_lints::{Config, Finding, Level, Report, lints};
use interlock_lockgraph::LockGraph;
use interlock_source::{Acquisition, LockClass, PointKind, Prover, Workspace};

/// The analyses of one build of the audited code. The code may have been edited by a control, which
/// puts a bug back.
pub(crate) struct Analysis<'w> {
    pub(crate) workspace: &'w Workspace,
    /// The unedited workspace, if `workspace` has been edited to put a bug back.
    pub(crate) original: Option<&'w Workspace>,
    graph: OnceCell<LockGraph>,
    report: OnceCell<Report>,
    prover: OnceCell<Prover<'w>>,
    locks: OnceCell<BTreeMap<&'w LockClass, &'w Arc<Acquisition>>>,
}

impl<'w> Analysis<'w> {
    pub(crate) fn of(workspace: &'w Workspace, original: Option<&'w Workspace>) -> Self {
        let (graph, report, prover, locks) = Default::default();
        Analysis {
            workspace,
            original,
            graph,
            report,
            prover,
            locks,
        }
    }

    pub(crate) fn graph(&self) -> &LockGraph {
        self.graph.get_or_init(|| LockGraph::build(self.workspace))
    }

    /// Returns the findings of all lints, including disabled ones. A suppressed finding comes with
    /// the suppression's reason.
    pub(crate) fn findings(&self) -> impl Iterator<Item = (&Finding, Option<&str>)> {
        let report = self.report.get_or_init(|| {
            let levels = lints()
                .map(|lint| (lint.id.to_owned(), lint.level.max(Level::Warn)))
                .collect();
            interlock_lints::run_by_place(self.workspace, self.graph(), &Config { levels })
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

    pub(crate) fn prover(&self) -> &Prover<'w> {
        self.prover.get_or_init(|| Prover::of(self.workspace))
    }

    /// Returns one acquisition of each lock class.
    pub(crate) fn locks(&self) -> &BTreeMap<&'w LockClass, &'w Arc<Acquisition>> {
        self.locks.get_or_init(|| {
            let points = self.workspace.bodies().iter().flat_map(|body| &body.points);
            let acquired = points.filter_map(|point| match &point.kind {
                PointKind::Acquire(acquisition) => Some((&acquisition.lock.class, acquisition)),
                _ => None,
            });
            acquired.collect()
        })
    }
}
