//! Says in a few sentences how a claim is known: what the source shows, and what was run.

use interlock_claims::Status;
use interlock_claims::internal::{ClaimResult, ControlVerdict, Execution, ExecutionResult};

use super::bug::Section;
use super::claim::runs_of;
use super::words::{clipped, paragraph, with_short_paths};
use crate::audit::report::joined_lines;
use crate::story::sentences::capitalised;
use crate::text::markdown::code;
use crate::text::plural::counted;

/// The number of checks that are not folded away, and of the words of a failure's message.
const N_CHECKS_MAX: usize = 4;
const N_MESSAGE_WORDS_MAX: usize = 30;

pub(super) fn evidence(section: Section<'_>) -> Option<String> {
    let result = section.result;
    let mut lines = Vec::from_iter((0..result.checks.len()).map(|idx| check(section, idx)));
    lines.dedup();
    if let Some(n_more @ 2..) = lines.len().checked_sub(N_CHECKS_MAX) {
        lines.truncate(N_CHECKS_MAX);
        lines.push(format!(
            "The evidence below has {}.",
            counted(n_more, "more check")
        ));
    }
    match &lines[..] {
        [] => None,
        [only] => Some(format!("**Evidence.** {only}\n")),
        _ => Some(format!("**Evidence.**\n\n- {}\n", lines.join("\n- "))),
    }
}

/// Describes a run that shows a bug, as a sentence that starts in lower case.
pub(super) fn failure(run: &Execution) -> String {
    let subject = format!("the {} {}", run.kind.word(), code(&run.name));
    let is_stuck = run.story.as_ref().is_some_and(|it| !it.stuck.is_empty());
    match &run.failure {
        _ if run.result == ExecutionResult::Hung || is_stuck => format!("{subject} hangs."),
        Some(text) => format!(
            "{subject} fails: {}",
            paragraph(&clipped(&joined_lines(text), N_MESSAGE_WORDS_MAX))
        ),
        None => format!("{subject} fails."),
    }
}

fn check(section: Section<'_>, idx: usize) -> String {
    let (result, method) = (section.result, &section.result.claim.methods[idx]);
    let statement = with_short_paths(&method.to_string());
    let is_caught = is_caught(result, idx);
    match &result.checks[idx].outcome.status {
        Status::Pass => {}
        Status::Unresolved(_) if result.verdict.kind().holds() => {}
        Status::NotRun(_) => return format!("Not run: {}", paragraph(&statement)),
        _ => return format!("Not decided: {}", paragraph(&statement)),
    }

    if section.page.fix.is_some() && !method.is_executed() && !method.is_pin() {
        return match is_caught {
            true => "The analysis finds the bug in the old code, and not in the new.".to_owned(),
            false => "The analysis does not find the bug now.".to_owned(),
        };
    }
    let run = runs_of(result, idx).next();
    if let Some(run) = run.filter(|run| run.executions == Some(1) && is_caught) {
        let (kind, name) = (run.kind.word(), code(&run.name));
        return format!(
            "The {kind} {name} passes in the one schedule that was tried. It fails with the bug put back."
        );
    }
    let extent = run
        .and_then(extent)
        .map(|it| format!(" ({it})"))
        .unwrap_or_default();
    let end = match (is_caught, method.is_executed()) {
        (false, _) => "",
        (true, true) => " It fails with the bug put back.",
        (true, false) if section.is_pinned() => " The old code breaks this rule.",
        (true, false) => " With the bug put back, that is not so.",
    };
    capitalised(&paragraph(&(statement + &extent))) + end
}

fn is_caught(result: &ClaimResult, check: usize) -> bool {
    let mut controls = result.controls.iter();
    controls.any(|it| it.verdict == ControlVerdict::MadeFail && it.failed_checks.contains(&check))
}

fn extent(run: &Execution) -> Option<String> {
    let n_schedules = run.executions?;
    Some(match run.result {
        ExecutionResult::Complete => format!("all {n_schedules} schedules"),
        ExecutionResult::CompleteUpToPreemptions | ExecutionResult::CompleteUpToDelays => {
            format!("all {n_schedules} schedules within its bound")
        }
        _ => format!("{n_schedules} were tried"),
    })
}
