//! The command that a failed `model` command advises last.

use interlock_model_runner::ModelCommand;
use interlock_model_runner::internal::{CutReason, ModelReport, ModelRun, Verdict};
use interlock_reports::internal::NextCommand;

use crate::args::ModelBuildArgs;
use crate::ending::{command_line, retry};

/// The factor by which the advised budget exceeds one that ran out.
const BUDGET_FACTOR: u64 = 5;

/// Returns the advice for a report that does not pass.
pub(crate) fn next_command(report: &ModelReport, build: &ModelBuildArgs) -> NextCommand {
    let search = |run: &ModelRun, options: &[&str]| {
        let mut words = vec![command_line(
            &[&["model", "run", &run.name], options].concat(),
        )];
        words.extend(build.to_shell_words());
        words.join(" ")
    };
    let failed = report.runs.iter().find(|run| run.is_failure());
    let worst = failed.or(report.runs.iter().find(|run| run.needs_attention()));

    match (report.command, report.runs.first(), worst) {
        (ModelCommand::Merge, ..) if failed.is_none() => retry(),
        (_, None, _) if report.empty.is_empty() && !build.overlay => {
            let mut words = vec!["test".to_owned(), "--explore".to_owned()];
            words.extend(
                build
                    .manifest_path
                    .iter()
                    .map(|path| format!("--manifest-path={}", path.display())),
            );
            words.extend(build.selection.flags());
            NextCommand::new(
                "to run ordinary tests under many schedules",
                command_line(&words),
            )
        }
        (ModelCommand::Replay, Some(run), _) => {
            NextCommand::new("to check a fix with a new search", search(run, &[]))
        }
        (.., Some(run)) if let Some(replay) = run.replay_command() => {
            NextCommand::new("to repeat the first failure", replay)
        }
        (.., Some(run))
            if matches!(
                run.verdict,
                Verdict::CutOff {
                    reason: CutReason::Budget,
                    ..
                }
            ) =>
        {
            let budget_s = report
                .budget_ms
                .div_ceil(1000)
                .saturating_mul(BUDGET_FACTOR);
            NextCommand::new(
                "to give the first unfinished search more time",
                search(run, &["--budget", &format!("{budget_s}s")]),
            )
        }
        (.., Some(run)) => NextCommand::new(
            "to run the first of these alone, with all notes",
            search(run, &["--verbose"]),
        ),
        (.., None) => retry(),
    }
}
