//! Renders the runs of models and tests: how much was explored, the failure, and how to repeat it.

use interlock_claims::internal::Execution;
use interlock_claims::shell_word;

use super::one_line;
use crate::story::markdown::story_markdown;
use crate::text::markdown::code;

/// The maximum length of a replay token that is printed. The JSON report has every token.
const N_TOKEN_CHARS_MAX: usize = 400;
/// The maximum length of a failure's message.
const N_MESSAGE_CHARS_MAX: usize = 400;

/// Returns the outcome of a run, with the number of its schedules.
pub(super) fn outcome(run: &Execution) -> String {
    let summary = one_line(&run.summary);
    match run.executions.filter(|_| run.failure.is_none()) {
        Some(n_schedules) => format!("{summary} ({n_schedules} schedules)"),
        None => summary,
    }
}

/// Appends a run as list items.
pub(super) fn push_execution(text: &mut String, run: &Execution) {
    let mut push = |label: &str, value: String| text.push_str(&format!("- {label}: {value}\n"));
    if run.control.is_none() {
        let described = [("question", &run.question), ("property", &run.property)];
        for (label, value) in described {
            value.iter().for_each(|value| push(label, one_line(value)));
        }
    }
    let name = format!("{} {}", one_line(run.kind.word()), code(&run.name));
    push(&name, outcome(run));

    let mut push = |label: &str, value: String| text.push_str(&format!("  - {label}: {value}\n"));
    if let Some(failure) = &run.failure {
        let shown: String = failure.chars().take(N_MESSAGE_CHARS_MAX).collect();
        let rest = if shown.len() < failure.len() {
            ".."
        } else {
            ""
        };
        push("message", one_line(&format!("{shown}{rest}")));
    }
    for wait in run.stuck.iter().filter(|_| run.story.is_none()) {
        push("stuck", one_line(wait));
    }
    match &run.replay {
        Some(token) if token.len() <= N_TOKEN_CHARS_MAX => {
            let command = format!("cargo interlock model replay {}", shell_word(token));
            push("replay", code(&command));
        }
        Some(_) => push(
            "replay",
            "the token is long; the JSON report has it".to_owned(),
        ),
        None => push("command", code(&run.command)),
    }
    text.extend(run.story.iter().map(|story| story_markdown(story) + "\n"));
}
