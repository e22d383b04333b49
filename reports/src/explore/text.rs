//! The results of `test --explore` in the layout of `cargo test`. Its three parts are rendered one by
//! one, so that a test's line can be printed when the test ends.

use crate::explore::causes::{Cause, causes};
use crate::explore::faults::note_paragraphs;
use crate::explore::report::{ExploreReport, ExploredTest, SuiteStatus, TestStatus};
use crate::explore::words::{
    Extent, account, counts, notes, order_help, qualifier, status_word, suite_word,
};
use crate::text::plural::counted;
use crate::text::visible::visible_line;

const RED: u8 = 31;
const GREEN: u8 = 32;
const YELLOW: u8 = 33;

/// The formatting options of `test --explore`.
#[derive(Clone, Copy, Debug, Default)]
pub struct ExploreStyle {
    /// `true` if ANSI colours are used.
    pub color: bool,
    /// `true` if a test gets one character instead of a line.
    pub terse: bool,
    /// `true` if the details of passing and accepted tests are shown too, and all steps.
    pub verbose: bool,
}

/// Renders a whole run.
#[must_use]
pub fn explore_text(report: &ExploreReport, style: ExploreStyle) -> String {
    let mut text = explore_start(report, report.tests.len());
    for test in &report.tests {
        text += &explore_line(test, style);
    }
    text + &explore_end(report, style)
}

/// Renders the line that precedes the tests.
#[must_use]
pub fn explore_start(report: &ExploreReport, n_tests: usize) -> String {
    let mut text = format!(
        "\nrunning {} with seed {}",
        if report.is_program {
            "the program".to_owned()
        } else {
            counted(n_tests, "test")
        },
        report.seed
    );
    if !report.faults.is_empty() {
        text += &format!(" and faults ({})", report.faults);
    }
    if !report.shard.is_whole() {
        text += &format!(" in shard {}", report.shard);
    }
    text + "\n"
}

/// Renders a test's line, or its character.
#[must_use]
pub fn explore_line(test: &ExploredTest, style: ExploreStyle) -> String {
    let status = test.status();
    let (mark, color) = match status {
        TestStatus::Ok => (".", GREEN),
        TestStatus::Failed => ("F", RED),
        TestStatus::NotExplored | TestStatus::NotSupported => ("?", YELLOW),
        TestStatus::Accepted => ("a", YELLOW),
        TestStatus::Ignored => ("i", YELLOW),
    };
    if style.terse {
        return painted(mark, color, style);
    }
    let word = painted(status_word(status), color, style);
    format!(
        "{} {} ... {word}{}\n",
        test.result.run.subject.noun(),
        visible_line(&test.label),
        qualifier(test)
    )
}

/// Renders the failures, the summary and the next command.
#[must_use]
pub fn explore_end(report: &ExploreReport, style: ExploreStyle) -> String {
    let mut text = String::from(if style.terse { "\n" } else { "" });
    if style.verbose {
        push_details(&mut text, report, style, "successes", TestStatus::Ok);
        push_details(&mut text, report, style, "accepted", TestStatus::Accepted);
    }
    for paragraph in note_paragraphs(report) {
        text += &format!("\n{paragraph}\n");
    }
    // The failures come last, where a terminal still shows them.
    let sections = [
        ("not supported", TestStatus::NotSupported),
        ("not explored", TestStatus::NotExplored),
        ("failures", TestStatus::Failed),
    ];
    for (heading, status) in sections {
        push_details(&mut text, report, style, heading, status);
    }
    for (heading, status) in sections {
        // A single failure is right above.
        if !report.is_program && (status != TestStatus::Failed || report.count(status) > 1) {
            push_names(&mut text, heading, report.with_status(status));
        }
    }

    let mut advice = String::new();
    for note in notes(report) {
        advice += &format!("note: {}\n", visible_line(&note));
    }
    advice.extend(order_help(report));
    if !advice.is_empty() {
        text += &format!("\n{advice}");
    }

    let color = match report.status() {
        SuiteStatus::Ok => GREEN,
        SuiteStatus::Failed => RED,
        SuiteStatus::Incomplete | SuiteStatus::Empty => YELLOW,
    };
    let word = painted(suite_word(report.status()), color, style);
    let heading = if report.is_program {
        "result"
    } else {
        "test result"
    };
    text += &format!("\n{heading}: {word}. {}\n", counts(report));
    if let Some(next) = &report.next {
        text += &format!("\n{next}\n");
    }
    text
}

fn push_details(
    text: &mut String,
    report: &ExploreReport,
    style: ExploreStyle,
    heading: &str,
    status: TestStatus,
) {
    let next = report.next.as_ref().map(|next| &next.command);
    let mut body = String::new();
    let mut causes = causes(report, status);
    if style.verbose {
        causes = report
            .with_status(status)
            .map(|first| Cause {
                first,
                others: Vec::new(),
            })
            .collect();
    }
    for cause in causes.iter().filter(|it| !it.first.is_interrupted()) {
        let test = cause.first;
        let details = if style.verbose {
            account(test, Extent::All, test.replay.as_ref())
        } else {
            let replay = test.replay_by_name.as_ref().or(test.replay.as_ref());
            account(
                test,
                Extent::Story,
                replay.filter(|_| replay != next || report.count(status) > 1),
            )
        };
        if !details.is_empty() {
            body += &format!(
                "\n---- {} ----\n{details}\n",
                visible_line(&test.result.run.name)
            );
            body.extend(cause.others_sentence().map(|it| format!("\n{it}\n")));
        }
    }
    if !body.is_empty() {
        *text += &format!("\n{heading}:\n{body}");
    }
}

fn push_names<'a>(text: &mut String, heading: &str, tests: impl Iterator<Item = &'a ExploredTest>) {
    let mut body = String::new();
    for test in tests.filter(|test| !test.is_interrupted()) {
        body += &format!("    {}{}\n", visible_line(&test.label), qualifier(test));
    }
    if !body.is_empty() {
        *text += &format!("\n{heading}:\n{body}");
    }
}

fn painted(text: &str, color: u8, style: ExploreStyle) -> String {
    if style.color {
        format!("\x1b[{color}m{text}\x1b[0m")
    } else {
        text.to_owned()
    }
}
