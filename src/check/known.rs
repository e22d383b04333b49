//! The findings that a run omits as already known: those in the baseline, and those that existed
//! before a change.

use std::collections::BTreeSet;

use interlock_lints::internal::{AcceptedHolders, Finding, Report};
use interlock_lints::{Baseline, BaselineEntry, Level};
use interlock_source::{Sources, Workspace};

use super::change::Change;
use super::formats::asks_for_review;
use super::review::{Earlier, with_features};
use crate::args::CheckArgs;
use crate::baseline::{self, places};
use crate::config::Settings;
use crate::exit_code::UsageError;
use crate::levels::Levels;
use crate::second_pass;

/// The maximum number of fixed findings that are listed. The rest are only counted.
const N_FIXED_MAX: usize = 10;

/// The findings that are already known.
pub(crate) struct KnownFindings {
    accepted: Option<Baseline>,
    /// The findings from before a change, with a description of that state.
    earlier: Option<(Baseline, String)>,
    /// The holders that comments in callees covered, in the baseline and before the change.
    holders: Vec<AcceptedHolders>,
    /// The analysis behind `earlier`, which is kept only for a review.
    reviewed: Option<Earlier>,
}

impl KnownFindings {
    /// Reads the baseline, and analyses the workspace as it was before the change, using the
    /// current configuration.
    pub(crate) fn of(
        sources: &Sources,
        settings: &Settings,
        levels: &Levels,
        args: &CheckArgs,
    ) -> anyhow::Result<KnownFindings> {
        let root = &sources.project.root;
        let mut accepted =
            match &args.baseline {
                Some(file) => Some(baseline::read(file)?.ok_or_else(|| {
                    UsageError(format!("there is no baseline {}", file.display()))
                })?),
                None if args.no_baseline => None,
                None => baseline::read(&root.join(baseline::FILE))?,
            };

        let mut holders = Vec::from_iter(accepted.as_mut().map(AcceptedHolders::take_from));

        let change = match (&args.since, &args.in_diff) {
            (Some(revision), _) => Change::since(sources, revision)?,
            (None, Some(file)) => Change::of_diff(file)?,
            (None, None) => {
                return Ok(KnownFindings {
                    accepted,
                    earlier: None,
                    reviewed: None,
                    holders,
                });
            }
        };

        let is_reviewed = asks_for_review(args);
        let (earlier, reviewed) =
            change.with_earlier_sources(sources, &args.workspace.options(), |before| {
                let mut before =
                    Workspace::analyse(settings.apply_to(before).ignoring(&args.workspace.without));
                let mut report = levels.run_by_place(&before);
                levels.remove_external(&mut report, &before);
                let with_features = is_reviewed.then(|| with_features(&before, settings, args));
                if let Some(pass) =
                    second_pass::analyse(&before, settings, &args.workspace, &args.extent)
                {
                    second_pass::add_findings(pass, (settings, levels), &mut before, &mut report);
                }
                holders.push(AcceptedHolders::of(&before, &report));
                if accepted.is_some() {
                    holders[0].report_later_ones(&before, &mut report);
                }
                let baseline = Baseline::of_findings(&before, &report.findings);
                let reviewed =
                    with_features.map(|wide| Earlier::new(before, wide, report.findings));
                (baseline, reviewed)
            })?;
        Ok(KnownFindings {
            accepted,
            earlier: Some((earlier, change.before)),
            reviewed,
            holders,
        })
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.accepted.is_none() && self.earlier.is_none()
    }

    /// Takes the version that was kept for a review, with those of its findings that are not among
    /// today's `findings`.
    pub(super) fn take_reviewed(
        &mut self,
        findings: &[Finding],
        workspace: &Workspace,
    ) -> Option<Earlier> {
        let (mut reviewed, (earlier, _)) = self.reviewed.take().zip(self.earlier.as_ref())?;
        let today = Baseline::of_findings(workspace, findings);
        let left = remaining(earlier, &today, earlier.positions_of(&today), workspace);
        let gone = (0..)
            .zip(reviewed.findings)
            .filter(|(at, _)| !left.contains(at));
        reviewed.findings = gone.map(|(_, finding)| finding).collect();
        Some(reviewed)
    }

    /// Reports the holders that are newer than the suppression in their callee. If nothing tells
    /// their age, returns remarks on the suppressions that cover several.
    pub(crate) fn report_later_holders(
        &self,
        report: &mut Report,
        workspace: &Workspace,
    ) -> Vec<String> {
        for holders in &self.holders {
            holders.report_later_ones(workspace, report);
        }
        AcceptedHolders::remarks(&self.holders, workspace, report)
    }

    /// Removes the findings that are already known and whose level has not risen. Returns remarks
    /// on what was omitted.
    pub(crate) fn remove_from(
        &self,
        findings: &mut Vec<Finding>,
        workspace: &Workspace,
        levels: &Levels,
    ) -> Vec<String> {
        if self.is_empty() {
            return Vec::new();
        }
        let today = Baseline::of_findings(workspace, findings);
        let (mut old, mut remarks) = (BTreeSet::new(), Vec::new());

        if let Some((earlier, before)) = &self.earlier {
            let positions = earlier.positions_of(&today);
            let is_old = |at: &usize| {
                positions[*at]
                    .is_some_and(|known| findings[*at].level <= earlier.entries[known].level)
            };
            old.extend((0..findings.len()).filter(is_old));
            remarks.push(format!(
                "compared with {before}: old findings at {} are left out",
                places(old.len())
            ));

            remarks.extend(gone(
                earlier,
                &remaining(earlier, &today, positions, workspace),
            ));
        }

        if let Some(accepted) = &self.accepted {
            let n_before = old.len();
            old.extend(covered_by(accepted, &today, findings, workspace, levels));
            let n_hidden = old.len() - n_before;
            remarks.extend((n_hidden > 0).then(|| {
                format!(
                    "the baseline hides findings at {}; `--no-baseline` shows them",
                    places(n_hidden)
                )
            }));
        }

        *findings = (0..)
            .zip(findings.drain(..))
            .filter(|(at, _)| !old.contains(at))
            .map(|(_, finding)| finding)
            .collect();
        if let Some(known) = self
            .earlier
            .as_ref()
            .map(|(earlier, _)| earlier)
            .or(self.accepted.as_ref())
        {
            findings
                .iter_mut()
                .for_each(|finding| known.point_to_new_holders(finding));
        }
        remarks
    }
}

/// Returns the indices of the findings that are already in the `accepted` baseline. `today` has one
/// entry for each of `findings`.
fn covered_by(
    accepted: &Baseline,
    today: &Baseline,
    findings: &[Finding],
    workspace: &Workspace,
    levels: &Levels,
) -> Vec<usize> {
    let positions = accepted.positions_of(today);
    // Raising a lint's level in the configuration does not revoke accepted findings.
    let is_set = |finding: &Finding| {
        levels
            .config_of(workspace, finding)
            .levels
            .contains_key(finding.lint.id)
    };
    let is_covered =
        |entry: &BaselineEntry, finding: &Finding| finding.level <= entry.level || is_set(finding);

    // A baseline distinguishes identical statements in one function only by their order, so any of
    // them may be the new one.
    let statement = |at: usize| {
        let BaselineEntry {
            lint,
            functions,
            subjects,
            ..
        } = &today.entries[at];
        (
            lint,
            functions,
            subjects,
            findings[at].level == Level::Note,
            workspace.digest_text(findings[at].primary.span),
        )
    };
    let grown: BTreeSet<_> = (0..findings.len())
        .filter(|at| positions[*at].is_none())
        .map(statement)
        .collect();
    (0..findings.len())
        .filter(|at| {
            positions[*at].is_some_and(|known| is_covered(&accepted.entries[known], &findings[*at]))
                && !grown.contains(&statement(*at))
        })
        .collect()
}

/// Returns the indices of the `earlier` findings that may still exist. `positions` has the earlier
/// index of each of today's.
fn remaining(
    earlier: &Baseline,
    today: &Baseline,
    positions: Vec<Option<usize>>,
    workspace: &Workspace,
) -> BTreeSet<usize> {
    // A missing function may be in code that could not be parsed.
    let is_unread =
        |entry| !workspace.coverage().unparsed.is_empty() && !today.has_functions_of(entry);
    let stays =
        |at: &usize| today.has_cycle(&earlier.entries[*at]) || is_unread(&earlier.entries[*at]);
    let staying = (0..earlier.entries.len()).filter(stays);
    positions.into_iter().flatten().chain(staying).collect()
}

/// Returns remarks on the findings that the change removed, most severe first.
fn gone(earlier: &Baseline, left: &BTreeSet<usize>) -> Vec<String> {
    let sentence = |(_, entry): (usize, &BaselineEntry)| {
        let functions: String = entry
            .functions
            .iter()
            .map(|function| format!(" `{function}`"))
            .collect();
        (
            entry.level,
            format!(
                "gone with this change: {}[{}]{functions}",
                entry.level, entry.lint
            ),
        )
    };

    let all: BTreeSet<_> = earlier
        .entries
        .iter()
        .enumerate()
        .filter(|(at, _)| !left.contains(at))
        .map(sentence)
        .collect();
    let more =
        (all.len() > N_FIXED_MAX).then(|| format!("{} more are gone", all.len() - N_FIXED_MAX));
    all.into_iter()
        .rev()
        .take(N_FIXED_MAX)
        .map(|(_, sentence)| sentence)
        .chain(more)
        .collect()
}
