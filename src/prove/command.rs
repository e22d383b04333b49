//! The `prove` command that `check` prints under a warning which a run can decide.

use interlock_claims::shell_word;
use interlock_lints::internal::{Finding, is_recorded};
use interlock_lints::{Certainty, Level, ProofGoal};
use interlock_source::{Sources, Workspace};

use crate::args::CheckArgs;
use crate::baseline::analysis_options;

/// The lints whose deadlock needs two threads or tasks to meet.
const RACES: [&str; 3] = [
    "guard-across-await",
    "lock-order-inversion",
    "recursive-read",
];

/// The number of a fingerprint's digits that a report shows as the id.
const N_ID_DIGITS: usize = 8;

/// The options with which `prove` sees the findings of one run of `check`. There are none if it
/// cannot repeat the run, because it analyses one build for this machine.
pub(crate) struct ProveOptions(Option<String>);

impl ProveOptions {
    pub(crate) fn of(sources: &Sources, check: &CheckArgs) -> ProveOptions {
        if !crate::run::has_manifest(sources)
            || check.extent.each_feature
            || !check.workspace.build.cfgs().is_empty()
        {
            return ProveOptions(None);
        }

        let mut options = analysis_options(sources, check);
        if check.workspace.all_targets {
            options.push("--all-targets".to_owned());
        }
        if let Some(revision) = &check.since {
            options.push(format!("--since={revision}"));
        }
        for (flag, file) in [
            ("--in-diff", &check.in_diff),
            ("--baseline", &check.baseline),
        ] {
            options.extend(file.iter().map(|file| format!("{flag}={}", file.display())));
        }
        let words = options.iter().map(|it| format!(" {}", shell_word(it)));
        ProveOptions(Some(words.collect()))
    }

    /// Gives the command to each warning about a race. `prove` has no second pass and reads no
    /// record, so the findings of those get none.
    pub(crate) fn add_commands(&self, workspace: &Workspace, findings: &mut [Finding]) {
        let Some(options) = &self.0 else { return };
        for finding in findings {
            if finding.level == Level::Warn
                && RACES.contains(&finding.lint.id)
                && finding.certainty != Certainty::Proven
                && finding.features.is_empty()
                && !is_recorded(finding)
                && ProofGoal::of_finding(workspace, finding).is_ok()
                && let Some(id) = finding.fingerprint.get(..N_ID_DIGITS)
            {
                finding.help.prove_command = Some(format!("cargo interlock prove {id}{options}"));
            }
        }
    }
}
