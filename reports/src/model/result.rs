//! The results of models for people, in the words of `test --explore`: `ok`, `FAILED`, `not explored`
//! and `ignored`.

use interlock_model_runner::internal::{CutReason, ModelReport, ModelRun, Verdict};
use interlock_model_runner::{Judgement, ModelCommand, SetAside};

use crate::text::plural::counted;

/// Returns a run's result, with its reason in parentheses.
#[must_use]
pub fn model_result(run: &ModelRun) -> String {
    match run.set_aside() {
        Some(SetAside::NoChoice) => "ok (not concurrent)".to_owned(),
        Some(reason) => reason.to_string(),
        None if run.verdict == Verdict::NotRun => run.verdict.to_string(),
        None => match reason(run) {
            Some(reason) => format!("{} ({reason})", word(run)),
            None => word(run).to_owned(),
        },
    }
}

/// Returns the result of the whole run, and the number of models with each result.
pub(crate) fn totals(report: &ModelReport) -> String {
    let word = match report.exit_code() {
        0 => "ok",
        1 => "FAILED",
        _ if report.runs.iter().any(ModelRun::is_failure) => "FAILED",
        _ if report.runs.is_empty() => "no tests",
        _ => "incomplete",
    };
    if report.command == ModelCommand::Replay {
        let has_failed = report.runs.iter().any(|run| run.verdict.is_failure());
        let what = if has_failed {
            "happened"
        } else {
            "did not happen"
        };
        return format!("test result: {word}. The failure {what} again");
    }

    let counts = report.counts();
    let n_sequential = report.n_set_aside(SetAside::NoChoice);
    let n_failed = report
        .runs
        .iter()
        .filter(|run| run.twin.is_none() && run.is_failure())
        .count();
    let mut text = format!(
        "test result: {word}. {} passed",
        counts.models_fine + n_sequential
    );
    if n_sequential > 0 {
        text += &format!(" ({n_sequential} not concurrent)");
    }
    text += &format!("; {n_failed} failed");
    for (n_models, heading) in [
        (
            counts.models - counts.models_fine - n_failed,
            "not explored",
        ),
        (report.n_set_aside(SetAside::Ignored), "ignored"),
    ] {
        if n_models > 0 {
            text += &format!("; {n_models} {heading}");
        }
    }
    if counts.twins > 0 {
        text += &format!(
            "; {} of {} caught",
            counts.twins_caught,
            counted(counts.twins, "known bug")
        );
    }
    text
}

fn word(run: &ModelRun) -> &'static str {
    if run.is_failure() {
        "FAILED"
    } else if run.is_fine() || run.is_failure_gone() {
        "ok"
    } else {
        "not explored"
    }
}

fn reason(run: &ModelRun) -> Option<String> {
    Some(match (run.judgement(), &run.verdict) {
        (Some(Judgement::Caught), _) => "bug caught".to_owned(),
        (Some(Judgement::Missed), _) => "bug not caught".to_owned(),
        (Some(Judgement::OtherSymptom), _) => "bug not caught: it failed in another way".to_owned(),
        (
            Some(Judgement::Late {
                found,
                within,
                counted,
            }),
            _,
        ) => {
            format!(
                "bug caught late: it took {}, and `found_within` is {within}",
                counted.words(found)
            )
        }
        _ if run.assumes_order() => "assumes the order of tasks".to_owned(),
        _ if run.is_failure_gone() => "no longer fails".to_owned(),
        _ if run.is_off_pin => "the executions differ from `pinned`".to_owned(),
        (_, Verdict::Failed) => return None,
        (_, Verdict::Passed) => "within the test's own limits".to_owned(),
        (
            _,
            Verdict::CompleteUpTo {
                bound,
                passed_over: Some(n_times),
            },
        ) => format!("complete up to {bound} and {n_times} yields past a ready task"),
        (_, Verdict::CutOff { reason, done: None }) => limit(reason),
        (
            _,
            Verdict::CutOff {
                reason,
                done: Some(done),
            },
        ) => format!("{}; complete up to {done}", limit(reason)),
        (_, Verdict::NothingExplored(_)) => "no schedule to vary".to_owned(),
        (_, Verdict::Unknown(_)) => "output not understood".to_owned(),
        (_, verdict) => verdict.to_string(),
    })
}

fn limit(reason: &CutReason) -> String {
    match reason {
        CutReason::Budget => "ran out of time".to_owned(),
        CutReason::Executions => "too many executions".to_owned(),
        CutReason::Steps => "too many steps".to_owned(),
        other => other.to_string(),
    }
}
