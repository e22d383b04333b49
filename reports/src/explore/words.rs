//! The text that all formats of `test --explore` share.

use interlock_model_runner::internal::{ModelRun, NoteKind, Subject, TestOutcome, Unexplored};

use crate::explore::causes::causes;
use crate::explore::faults::{test_notes, totals};
use crate::explore::report::{
    ExploreReport, ExploredTest, SuiteStatus, TestStatus, UnreachedFunction,
};
use crate::model::failure::{headline, helpful_remarks, output_lines, table_lines};
use crate::model::words::{diagnosis_lines, lint_lines, remarks};
use crate::story::scenario::{SHORT_TEST_LINES, call_lines, closing_paragraphs};
use crate::story::text::story_text;
use crate::text::plural::counted;
use crate::text::visible::{visible, visible_line};

/// The notes on a passing test that may point at a bug. The others describe the search.
const WARNINGS: [NoteKind; 2] = [NoteKind::LateFailure, NoteKind::LeftCycle];

/// The topics of the notes that a passing test's own line mentions, and their words there.
const LIMITS_OF_A_PASS: [(&str, &str); 15] = [
    ("one-thread", " on one thread, which the test needs"),
    ("workers-in-part", ", partly on one thread"),
    ("local-tasks", ", with tasks on one thread"),
    ("head-start", ", in which no task interrupted the test"),
    ("kept-order", ", in tokio's own order of tasks"),
    ("few-set-ups", ", with few set-ups"),
    ("one-order", ", in which nothing could vary"),
    ("timed-loop", ", with few rounds of a timed loop"),
    (
        "parallel-children",
        ", with child processes in the kernel's order",
    ),
    ("no-io-uring", ", without io_uring"),
    ("no-loop", ", without a stress loop"),
    ("real-timeout", ", but a run on the real clock timed out"),
    ("rare-wait", ", but one only after a very long wait"),
    ("ran-alone", ", apart from the other tests"),
    ("cut-loop", ", but the stress loop was cut short"),
];

/// The number of cut executions that only try to reach a test's end.
const N_ATTEMPTS: u64 = 2;

/// The number of executions below which the search past an accepted failure is thin.
const N_FEW_EXECUTIONS: u64 = 20;

/// The parts of a test's account.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Extent {
    /// The failure, its story, the test's output and the notes that help.
    Story,
    /// The same without the first two.
    AfterStory,
    /// More rows of the story, and every note.
    All,
}

pub(super) fn status_word(status: TestStatus) -> &'static str {
    match status {
        TestStatus::Ok => "ok",
        TestStatus::Failed => "FAILED",
        TestStatus::NotExplored => "not explored",
        TestStatus::NotSupported => "not supported",
        TestStatus::Accepted => "accepted",
        TestStatus::Ignored => "ignored",
    }
}

pub(super) fn suite_word(status: SuiteStatus) -> &'static str {
    match status {
        SuiteStatus::Ok => "ok",
        SuiteStatus::Failed => "FAILED",
        SuiteStatus::Incomplete => "incomplete",
        SuiteStatus::Empty => "no tests",
    }
}

/// Returns the name of an outcome in JSON and JUnit.
pub(super) fn outcome_id(outcome: &TestOutcome) -> &'static str {
    match outcome {
        TestOutcome::Passed | TestOutcome::NotConcurrent => "ok",
        TestOutcome::Failed => "failed",
        TestOutcome::NotExplored(_) => "not-explored",
        TestOutcome::Unsupported { .. } => "not-supported",
        TestOutcome::Ignored => "ignored",
    }
}

/// Returns a test's result, such as `ok (1000 executions)`.
pub(crate) fn verdict(test: &ExploredTest) -> String {
    format!("{}{}", status_word(test.status()), qualifier(test))
}

/// Returns the parenthesis that follows a test's status, or nothing.
pub(super) fn qualifier(test: &ExploredTest) -> String {
    let result = &test.result;
    let faults = result.failing_faults();
    let mut text = match &result.outcome {
        TestOutcome::Passed if result.n_complete == 1 => "1 execution".to_owned(),
        TestOutcome::Passed => format!("{} executions", result.n_complete),
        TestOutcome::NotConcurrent => "not concurrent".to_owned(),
        TestOutcome::Failed if test.is_accepted && !faults.is_empty() => {
            format!("fails after a fault: {faults}")
        }
        TestOutcome::Failed if !faults.is_empty() => format!("after a fault: {faults}"),
        TestOutcome::Failed if test.is_accepted => "fails".to_owned(),
        TestOutcome::Failed if !result.shared.is_empty() => {
            format!("they share {}", first_few(result.shared.iter()))
        }
        TestOutcome::Failed if result.run.assumes_order() => {
            "assumes the order of tasks".to_owned()
        }
        TestOutcome::Failed if has_note(test, "may-assume-order") => {
            "only in another order of tasks".to_owned()
        }
        TestOutcome::Failed | TestOutcome::Ignored => return String::new(),
        TestOutcome::NotExplored(reason) if test.is_accepted => format!("not explored: {reason}"),
        TestOutcome::NotExplored(
            Unexplored::NoCompleteExecution | Unexplored::TooFewExecutions,
        ) if result.n_cut > result.n_complete.max(N_ATTEMPTS) => {
            let reason = match result.run.subject {
                Subject::Program => "the program does not end within --steps",
                _ => "the test is too long for --steps",
            };
            format!("no failure in {} partial runs, but {reason}", result.n_cut)
        }
        TestOutcome::NotExplored(reason) => reason.to_string(),
        TestOutcome::Unsupported { call } if test.is_accepted => format!("not supported: {call}"),
        TestOutcome::Unsupported { call } => call.clone(),
    };
    if let Some(n_scenarios) = result.n_scenarios().filter(|_| result.has_passed()) {
        text += &format!(" of {}", counted(n_scenarios as usize, "scenario"));
    }
    text.extend(limits_of_a_pass(test).into_iter().map(|(_, words)| words));
    if result.has_passed()
        && let Some(search) = &result.faults
    {
        text += &format!("; {search}");
    }
    format!(" ({})", visible_line(&text))
}

/// Returns the things that the search of a passing or accepted test has left out, each with its topic and its words.
pub(super) fn limits_of_a_pass(test: &ExploredTest) -> Vec<(&'static str, String)> {
    let result = &test.result;
    let is_accepted_failure = test.is_accepted && result.outcome == TestOutcome::Failed;
    if !result.has_passed() && !is_accepted_failure {
        return Vec::new();
    }
    let noted = LIMITS_OF_A_PASS
        .into_iter()
        .filter(|(topic, _)| result.has_passed() && has_note(test, topic));
    let mut limits = Vec::from_iter(noted.map(|(topic, words)| (topic, words.to_owned())));
    if is_accepted_failure && (2..N_FEW_EXECUTIONS).contains(&result.n_complete) {
        let words = format!(", in only {} executions", result.n_complete);
        limits.push(("few-executions", words));
    }
    let n_untraced = result.run.failure.as_ref().map_or(0, |it| it.n_untraced);
    if n_untraced > 0 {
        let failures = counted(n_untraced as usize, "failure");
        limits.push((
            "untraced",
            format!(", {failures} not traced to a listed race"),
        ));
    }
    // A failure has no notes on its search.
    if has_note(test, "cut-executions") || (is_accepted_failure && result.n_cut > 0) {
        limits.push(("cut-executions", format!(", {} cut short", result.n_cut)));
    }
    let n_sites = result.n_unswept_sites() as usize;
    if n_sites > 0 {
        let sites = counted(n_sites, "call site");
        limits.push(("unswept-sites", format!(", {sites} left")));
    }
    limits
}

pub(crate) fn has_note(test: &ExploredTest, topic: &str) -> bool {
    let kind = NoteKind::Topic(topic.to_owned());
    test.result.run.notes.iter().any(|it| it.kind == kind)
}

/// Returns the account of a test that a document has, which ends with the command that replays it.
pub(crate) fn details(test: &ExploredTest) -> String {
    account(test, Extent::Story, test.replay.as_ref())
}

/// Returns the account of a test, in paragraphs of plain text.
pub(super) fn account(test: &ExploredTest, extent: Extent, replay: Option<&String>) -> String {
    let run = &test.result.run;
    let mut paragraphs = Vec::new();
    if let Some(failure) = &run.failure {
        let long_story = failure
            .long_story
            .as_ref()
            .filter(|_| extent == Extent::All);
        let calls = failure.scenario.as_ref().map(call_lines);
        if extent == Extent::AfterStory {
            paragraphs.extend(calls);
        } else {
            paragraphs.push(vec![headline(failure)]);
            paragraphs.extend(calls);
            let story = long_story.or(failure.story.as_ref());
            paragraphs.push(Vec::from_iter(story.map(story_text)));
        }
        if !test.result.shared.is_empty() {
            let shared = first_few(test.result.shared.iter());
            paragraphs.insert(
                paragraphs.len().min(1),
                vec![format!("Each test passes alone. They share {shared}.")],
            );
        }
        if (extent == Extent::All && long_story.is_none()) || failure.story.is_none() {
            paragraphs.push(table_lines(failure));
        }
        paragraphs.push(output_lines(failure));
        paragraphs.push(labelled("lint", &lint_lines(failure)));
        let n_test_lines_max = if extent == Extent::Story {
            SHORT_TEST_LINES
        } else {
            usize::MAX
        };
        paragraphs.extend(closing_paragraphs(failure, n_test_lines_max));
    }
    paragraphs.push(diagnosis_lines(&run.diagnosis));
    paragraphs.push(match extent {
        Extent::All => labelled("note", &remarks(run)),
        Extent::Story | Extent::AfterStory => labelled("note", &helpful_remarks(run)),
    });
    // The summary has these too, and they would draw the eye from a failure.
    if test.status() != TestStatus::Failed {
        paragraphs.push(labelled("note", &test_notes(test)));
    }
    paragraphs.push(labelled("replay", replay.cloned().as_slice()));

    paragraphs.retain(|lines| !lines.is_empty());
    let paragraphs = Vec::from_iter(paragraphs.iter().map(|lines| lines.join("\n")));
    visible(&paragraphs.join("\n\n"))
}

fn labelled(label: &str, lines: &[String]) -> Vec<String> {
    lines
        .iter()
        .map(|line| format!("{label}: {line}"))
        .collect()
}

/// Returns the notes on the whole run.
pub(crate) fn notes(report: &ExploreReport) -> Vec<String> {
    let mut notes = report.notes.clone();
    notes.extend(totals(report));
    notes.extend(untried_pairs(report));
    if !report.pairs.with_unlisted_uses.is_empty() {
        notes.push(format!("pairs may be missing for {}: a test's statics and files are listed only up to a few hundred", first_few(report.pairs.with_unlisted_uses.iter())));
    }
    for function in &report.unreached {
        notes.push(format!(
            "{}:{}: {}",
            function.file,
            function.line,
            unreached(function)
        ));
    }
    for kind in &WARNINGS {
        notes.extend(warning(report, TestStatus::Ok, kind));
    }
    for topic in [
        "real-timeout",
        "rare-wait",
        "cut-loop",
        "costly-call",
        "timed-loop",
        "unswept-sites",
        "few-set-ups",
    ] {
        notes.extend(warning(
            report,
            TestStatus::Ok,
            &NoteKind::Topic(topic.to_owned()),
        ));
    }
    let cut = NoteKind::Topic("not-all-failures".to_owned());
    notes.extend(warning(report, TestStatus::Accepted, &cut));
    let n_in_turn = report
        .tests
        .iter()
        .filter(|test| test.result.ran_in_turn)
        .count();
    if n_in_turn > 0 {
        let tests = counted(n_in_turn, "test");
        notes.push(format!(
            "{tests} could not run in parallel with others, because they share something such as a \
         port or server"
        ));
    }
    for (names, state) in [(&report.now_passing, "passing"), (&report.gone, "gone")] {
        if !names.is_empty() {
            notes.push(format!("accepted, but now {state}: {}", names.join(", ")));
        }
    }
    if report.is_interrupted {
        notes.push(interruption(report));
    }
    notes
}

pub(crate) fn unreached(function: &UnreachedFunction) -> String {
    format!(
        "`{}` is concurrent and has changed, but no test was seen to execute it",
        function.path
    )
}

fn untried_pairs(report: &ExploreReport) -> Option<String> {
    let pairs = &report.pairs;
    let bound = if pairs.has_more { "at least " } else { "" };
    (pairs.n_left > 0 && !report.is_interrupted).then(|| {
        format!(
            "{bound}{} of tests with {} in common did not run together; --pairs N tries more",
            counted(pairs.n_left, "pair"),
            first_few(pairs.left_on.iter())
        )
    })
}

/// Names the first things of a list, and counts the others.
fn first_few<'a>(mut things: impl Iterator<Item = &'a String>) -> String {
    let named = Vec::from_iter(things.by_ref().take(2).map(String::as_str));
    match things.count() {
        0 => named.join(" and "),
        n_more => format!("{} and {n_more} more", named.join(", ")),
    }
}

/// Says how much was done before Ctrl-C.
fn interruption(report: &ExploreReport) -> String {
    let n_done = report
        .tests
        .iter()
        .filter(|it| !it.is_interrupted())
        .count();
    let tests = counted(report.tests.len(), "test");
    let mut text = format!("the run was interrupted after {n_done} of {tests}");
    for (name, n_executions) in &report.stopped {
        text += &format!("; {name} had reached execution {}", n_executions + 1);
    }
    text
}

/// Returns the first note of one kind on a test with this status, with the number of the others.
fn warning(report: &ExploreReport, status: TestStatus, kind: &NoteKind) -> Option<String> {
    let mut found = report.with_status(status).filter_map(|test| {
        let note = test
            .result
            .run
            .notes
            .iter()
            .find(|note| note.kind == *kind)?;
        Some(format!("{}: {note}", test.label))
    });
    let first = found.next()?;
    Some(match found.count() {
        0 => first,
        n_more => format!("{first} (--verbose shows {n_more} more like this)"),
    })
}

/// Returns the advice for the failing tests that assume the order of tasks.
pub(crate) fn order_help(report: &ExploreReport) -> Option<String> {
    let runs: Vec<ModelRun> = report
        .with_status(TestStatus::Failed)
        .map(|test| test.result.run.clone())
        .collect();
    crate::model::suite::order_help(&runs)
}

/// Returns the run's result and counts in one line.
pub(crate) fn summary(report: &ExploreReport) -> String {
    format!("{}. {}", suite_word(report.status()), counts(report))
}

pub(crate) fn counts(report: &ExploreReport) -> String {
    let ms = report.elapsed_ms;
    let time = format!("finished in {}.{:02}s", ms / 1000, ms % 1000 / 10);
    if report.is_program {
        return time;
    }
    let n_passed = report.count(TestStatus::Ok);
    let mut text = format!("{n_passed} passed");
    let n_sequential = n_passed - report.n_explored();
    if n_sequential > 0 {
        text += &format!(" ({n_sequential} not concurrent)");
    }
    let n_failed = report.count(TestStatus::Failed);
    text += &format!("; {n_failed} failed");
    let n_causes = causes(report, TestStatus::Failed).len();
    if n_causes < n_failed {
        text += &format!(" ({})", counted(n_causes, "cause"));
    }

    for (n_tests, heading) in [
        (report.count(TestStatus::NotExplored), "not explored"),
        (report.count(TestStatus::NotSupported), "not supported"),
        (report.count(TestStatus::Accepted), "accepted"),
        (report.count(TestStatus::Ignored), "ignored"),
        (report.n_filtered_out, "filtered out"),
        (report.n_unaffected, "not affected by the change"),
        (report.n_in_other_shards, "in other shards"),
    ] {
        if n_tests > 0 {
            text += &format!("; {n_tests} {heading}");
        }
    }
    if report.pairs.n_explored > 0 {
        text += &format!("; {} tried", counted(report.pairs.n_explored, "pair"));
    }
    if report.pairs.n_left > 0 {
        let bound = if report.pairs.has_more {
            "at least "
        } else {
            ""
        };
        text += &format!("; {bound}{} left", counted(report.pairs.n_left, "pair"));
    }
    format!("{text}; {time}")
}
