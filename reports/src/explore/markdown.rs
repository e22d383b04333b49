//! The results of `test --explore` as Markdown: the summary, the failures, and a folded table of all tests.

use crate::explore::causes::{Cause, causes};
use crate::explore::faults::{LineNote, line_notes};
use crate::explore::report::{ExploreReport, TestStatus};
use crate::explore::words::{Extent, account, notes, order_help, summary, verdict};
use crate::model::failure::headline;
use crate::model::words::seconds;
use crate::story::markdown::story_markdown;
use crate::text::markdown::{cell, code, code_cell, fenced, prose};

/// Renders a run as Markdown.
#[must_use]
pub fn explore_markdown(report: &ExploreReport, version: &str) -> String {
    let mut text = format!("# Explored tests of {}\n\n", code(&report.workspace));
    text += &format!("{}\n\n", prose(&summary(report)));
    text += &format!("- cargo-interlock {version}, seed {}\n", report.seed);
    if !report.shard.is_whole() {
        text += &format!("- shard {}, counted from 0\n", report.shard);
    }
    for note in notes(report) {
        text += &format!("- {}\n", prose(&note));
    }
    if let Some(next) = &report.next {
        text += &format!("- {}: {}\n", next.purpose, code(&next.command));
    }
    if let Some(help) = order_help(report) {
        text += &format!("\n{}", fenced("text", &help));
    }

    for status in [
        TestStatus::Failed,
        TestStatus::NotExplored,
        TestStatus::NotSupported,
    ] {
        for cause in causes(report, status) {
            let test = cause.first;
            text += &format!(
                "\n## {}: {}\n",
                code(&test.result.run.name),
                prose(&verdict(test))
            );
            text += &cause_markdown(&cause);
        }
    }

    let on_faults = Vec::from_iter(line_notes(report).iter().map(LineNote::text));
    if !on_faults.is_empty() {
        text += &format!(
            "\n## Notes on faults\n\n{}",
            fenced("text", &on_faults.join("\n\n"))
        );
    }

    text += "\n<details><summary>All tests</summary>\n\n";
    text += "| test | result | processor time |\n| --- | --- | --: |\n";
    for test in &report.tests {
        text += &format!(
            "| {} | {} | {} |\n",
            code_cell(&test.result.run.name),
            cell(&verdict(test)),
            seconds(test.result.cpu_ms)
        );
    }
    text + "\n</details>\n"
}

/// Renders the account of the first test of a cause, and the names of the others.
pub(crate) fn cause_markdown(cause: &Cause<'_>) -> String {
    let (test, mut text) = (cause.first, String::new());
    if let Some(failure) = &test.result.run.failure {
        text += &format!("\n{}", fenced("text", &headline(failure)));
        text.extend(failure.story.as_ref().map(story_markdown));
    }
    let details = account(test, Extent::AfterStory, test.replay.as_ref());
    if !details.is_empty() {
        text += &format!("\n{}", fenced("text", &details));
    }
    text.extend(
        cause
            .others_sentence()
            .map(|it| format!("\n{}\n", prose(&it))),
    );
    text
}
