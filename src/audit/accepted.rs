//! The findings that a workspace has accepted, by its baseline or its levels. They refute no fix.

use std::collections::BTreeSet;

use interlock_claims::internal::Accepts;
use interlock_lints::internal::{Finding, Report};
use interlock_lints::{Baseline, Level};
use interlock_source::internal::SecondPass;
use interlock_source::{Sources, Span, Workspace};

use super::needed_build::Lines;
use crate::args::LevelArgs;
use crate::config::Settings;
use crate::levels::Levels;
use crate::{baseline, second_pass};

/// The baseline and the levels of a workspace.
pub(super) struct Accepted {
    baseline: Option<Baseline>,
    levels: Levels,
    settings: Settings,
}

impl Accepted {
    /// Reads the levels of `sources`, and the baseline in the directory `root`.
    pub(super) fn read(sources: &Sources, root: &std::path::Path) -> anyhow::Result<Accepted> {
        let settings = crate::config::load(&sources.project.root)?;
        Ok(Accepted {
            baseline: baseline::read(&root.join(baseline::FILE))?,
            levels: Levels::of(sources, &settings, &LevelArgs::default())?,
            settings,
        })
    }

    /// Returns the lines behind features that are off, at which `check` warns of one of these locks.
    pub(super) fn warnings_behind_features(
        &self,
        workspace: &Workspace,
        locks: &BTreeSet<String>,
    ) -> Vec<Lines> {
        let pass = SecondPass::of(workspace, &self.settings.skipped_features);
        let Some(second) = &pass.workspace else {
            return Vec::new();
        };
        let mut report = Report::default();
        second_pass::merge(&pass, (&self.settings, &self.levels), second, &mut report);
        let findings = report.findings.iter().filter(|finding| {
            finding.level >= Level::Warn && finding.locks.iter().any(|lock| locks.contains(lock))
        });
        let line = |span: Span| {
            (
                second.file(span.file).absolute.clone(),
                vec![span.range.start.line],
            )
        };
        findings.flat_map(second_pass::spans).map(line).collect()
    }
}

impl Accepts for Accepted {
    fn skipped_features(&self) -> &[String] {
        &self.settings.skipped_features
    }

    fn accepts(&self, workspace: &Workspace, findings: &[Finding]) -> Vec<bool> {
        let positions = self.baseline.as_ref().map(|known| {
            let mut found = Baseline::of_findings(workspace, findings);
            // An audit has levels of its own, so a higher one does not make a finding new.
            found
                .entries
                .iter_mut()
                .for_each(|entry| entry.level = Level::Note);
            known.positions_of(&found)
        });
        let is_accepted = |(idx, finding): (usize, &Finding)| {
            positions.as_ref().is_some_and(|all| all[idx].is_some())
                || self
                    .levels
                    .config_of(workspace, finding)
                    .level(finding.lint)
                    < Level::Warn
        };
        findings.iter().enumerate().map(is_accepted).collect()
    }
}
