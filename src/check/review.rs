//! Gathers both versions of a workspace for `--format review`.

use std::collections::BTreeSet;

use interlock_claims::internal::{Review, ReviewedVersion};
use interlock_lints::internal::{Finding, Report, join_callers, sort_by_harm};
use interlock_source::{FileId, Workspace};

use super::scope::Scope;
use crate::args::CheckArgs;
use crate::config::Settings;
use crate::second_pass::{self, join_places};

/// The workspace before a change.
pub(super) struct Earlier {
    workspace: Workspace,
    with_features: Option<Workspace>,
    /// The findings, one for each location.
    pub(super) findings: Vec<Finding>,
}

/// Analyses the build of the second pass with all its functions. The pass itself leaves some out,
/// and not the same ones in both versions.
pub(super) fn with_features(
    first: &Workspace,
    settings: &Settings,
    args: &CheckArgs,
) -> Option<Workspace> {
    let pass = second_pass::analyse(first, settings, &args.workspace, &args.extent)?;
    pass.analyse_whole().or(pass.workspace)
}

impl Earlier {
    /// Reads the text of every file, which must happen before the temporary copy is removed.
    pub(super) fn new(
        workspace: Workspace,
        with_features: Option<Workspace>,
        findings: Vec<Finding>,
    ) -> Earlier {
        for file in with_features
            .iter()
            .chain([&workspace])
            .flat_map(Workspace::files)
        {
            let _cached = file.text();
        }
        Earlier {
            workspace,
            with_features,
            findings,
        }
    }

    /// Reviews the change to `workspace`. `self` has only the findings that are gone, and `report`
    /// only the new ones.
    pub(super) fn review(
        self,
        scope: &Scope<'_>,
        (workspace, with_features): (&Workspace, Option<&Workspace>),
        report: &Report,
    ) -> Review {
        let files = (0..).map(FileId).zip(workspace.files());
        let outside = files.filter(|(id, _)| !scope.has_file(*id, workspace));
        let excluded = BTreeSet::from_iter(outside.map(|(_, file)| file.path.as_str()));

        let mut gone = Report {
            findings: self.findings,
            ..Report::default()
        };
        gone.findings.retain(|own| {
            !excluded.contains(self.workspace.file(own.primary.span.file).path.as_str())
        });
        let mut gone = join_callers(join_places(&self.workspace, gone).findings);
        let mut new = report.findings.clone();
        sort_by_harm(&mut gone);
        sort_by_harm(&mut new);

        let before = ReviewedVersion {
            workspace: &self.workspace,
            with_features: self.with_features.as_ref(),
            findings: &gone,
        };
        Review::of(
            before,
            ReviewedVersion {
                workspace,
                with_features,
                findings: &new,
            },
            &excluded,
            &crate::audit::saved_audits(workspace.root()),
        )
    }
}
