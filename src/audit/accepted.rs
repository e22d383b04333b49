//! The findings that a workspace has accepted, by its baseline or its levels. They refute no fix.

use interlock_lints::internal::Finding;
use interlock_lints::{Baseline, Level};
use interlock_source::{Sources, Workspace};

use crate::args::LevelArgs;
use crate::baseline;
use crate::levels::Levels;

/// The baseline and the levels of a workspace.
pub(super) struct Accepted {
    baseline: Option<Baseline>,
    levels: Levels,
}

impl Accepted {
    /// Reads the levels of `sources`, and the baseline in the directory `root`.
    pub(super) fn read(sources: &Sources, root: &std::path::Path) -> anyhow::Result<Accepted> {
        let settings = crate::config::load(&sources.project.root)?;
        Ok(Accepted {
            baseline: baseline::read(&root.join(baseline::FILE))?,
            levels: Levels::of(sources, &settings, &LevelArgs::default())?,
        })
    }

    /// Tells for each finding whether it is accepted.
    pub(super) fn of(&self, workspace: &Workspace, findings: &[Finding]) -> Vec<bool> {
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
