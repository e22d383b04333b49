//! Model results for a terminal: a table of all runs, and the steps and replay token of each
//! failure.

use interlock_model_runner::internal::{ModelReport, ModelRun, Verdict};
use interlock_model_runner::{ModelCommand, ModelKind};

use crate::model::failure::{headline, helpful_remarks, output_lines, table_lines, untold_steps};
use crate::model::result::model_result;
use crate::model::suite;
use crate::model::words::{
    STEP_HEADER, all_step_rows, asked, diagnosis_lines, found, left_out, lint_lines, remarks,
    row_name, seconds, summary, twin_expectation,
};
use crate::story::text::story_text;
use crate::text::visible::{visible, visible_line};

/// The number of overlaid tests up to which each has a row.
const N_LISTED_TESTS: usize = 20;

/// The formatting options for model results in a terminal.
#[derive(Clone, Copy, Debug, Default)]
pub struct ModelTextStyle {
    /// `true` if ANSI colours are used.
    pub color: bool,
    /// `true` if expected failures are shown too: those of twins, which rerun a model with a known
    /// bug put back. Each overlaid test is then listed with its notes.
    pub with_twins: bool,
}

/// Renders model results as text.
#[must_use]
pub fn model_text(report: &ModelReport, style: ModelTextStyle) -> String {
    let is_suite = report.command != ModelCommand::List
        && !style.with_twins
        && report.runs.iter().any(is_overlaid);
    let mut text = match report.command {
        _ if report.runs.is_empty() => String::new(),
        ModelCommand::List => listing(report),
        _ if is_suite => String::new(),
        _ => results(report, style),
    };
    for run in report
        .runs
        .iter()
        .filter(|run| is_failure_shown(run, report, style))
    {
        // A replay shows as much as `--verbose`.
        let with_twins = style.with_twins || report.command == ModelCommand::Replay;
        push_failure(
            &mut text,
            run,
            ModelTextStyle {
                with_twins,
                ..style
            },
        );
    }
    for run in report.runs.iter().filter(|run| !run.diagnosis.is_empty()) {
        let headline = format!("{}: {}", run.full_name(), model_result(run));
        text.push_str(&format!("\n{}\n", painted(&headline, paint(run), style)));
        push_paragraph(&mut text, &diagnosis_lines(&run.diagnosis));
    }
    if is_suite {
        let verdicts = match report.runs.len() {
            ..=N_LISTED_TESTS => results(report, style),
            _ => suite::verdicts(&report.runs),
        };
        let parts = [text, verdicts, suite::notes(&report.runs)];
        text = Vec::from_iter(parts.into_iter().filter(|part| !part.is_empty())).join("\n");
    }
    text.extend(suite::order_help(&report.runs).map(|help| format!("\n{help}")));

    for empty in &report.empty {
        let built = if empty.suite.is_empty() {
            String::new()
        } else {
            format!(" ({})", empty.suite)
        };
        let line = format!(
            "no model in {} of {}{built}: {}",
            empty.binary, empty.package, empty.cause
        );
        text.push_str(&format!("\n{}\n", painted(&line, Paint::Bad, style)));
    }
    for problem in &report.problems {
        text.push_str(&format!(
            "\n{}\n",
            painted(&format!("incomplete run: {problem}"), Paint::Bad, style)
        ));
    }
    for note in &report.notes {
        text.push_str(&format!("\nnote: {}\n", visible(note)));
    }

    text.push_str(&format!("\n{}\n", summary(report)));
    text
}

pub(super) fn is_overlaid(run: &ModelRun) -> bool {
    run.kind == ModelKind::Overlaid
}

/// Returns `true` if a run's failure is shown: it is unexpected, or the user asked for it.
fn is_failure_shown(run: &ModelRun, report: &ModelReport, style: ModelTextStyle) -> bool {
    run.failure.is_some()
        && (style.with_twins || !run.is_fine() || report.command == ModelCommand::Replay)
}

#[derive(Clone, Copy)]
enum Paint {
    Good,
    Bad,
    Open,
}

fn painted(text: &str, paint: Paint, style: ModelTextStyle) -> String {
    let code = match paint {
        Paint::Good => 32,
        Paint::Bad => 31,
        Paint::Open => 33,
    };
    let text = visible(text);
    if style.color {
        format!("\x1b[{code}m{text}\x1b[0m")
    } else {
        text
    }
}

fn paint(run: &ModelRun) -> Paint {
    match (run.is_fine(), run.is_failure()) {
        (true, _) => Paint::Good,
        (false, true) => Paint::Bad,
        (false, false) => Paint::Open,
    }
}

fn results(report: &ModelReport, style: ModelTextStyle) -> String {
    let header = ["model", "engine", "search", "result", "executions", "time"].map(str::to_owned);
    let mut rows = vec![header];
    rows.extend(report.runs.iter().map(|run| {
        let executions = if run.counts_executions() {
            run.executions.to_string()
        } else {
            "-".to_owned()
        };
        let [engine, mut asked] = about(run);
        if report.command == ModelCommand::Replay {
            "replay".clone_into(&mut asked);
        }
        [
            row_name(run),
            engine,
            asked,
            model_result(run),
            executions,
            seconds(run.elapsed_ms),
        ]
    }));
    let lines = table(&rows, &[4, 5]);

    let mut text = String::new();
    for (at, line) in lines.iter().enumerate() {
        // The first line is the header.
        let run = at.checked_sub(1).and_then(|at| report.runs.get(at));
        let Some(run) = run else {
            text.push_str(&format!("{line}\n"));
            continue;
        };

        let verdict = model_result(run);
        text.push_str(&line.replacen(&verdict, &painted(&verdict, paint(run), style), 1));
        text.push('\n');
        if is_overlaid(run) && (run.failure.is_some() || !style.with_twins) {
            continue;
        }
        for remark in remarks(run) {
            text.push_str(&format!("      {}\n", visible(&remark)));
        }
    }
    text
}

/// Returns the table cells for the model checker and the requested search. The first cell is blank
/// for a twin (a rerun with a bug put back), because the row above already names the checker.
fn about(run: &ModelRun) -> [String; 2] {
    match (&run.description, &run.twin) {
        (_, Some(twin)) => [String::new(), twin_expectation(twin, &run.search())],
        (Some(description), None) => [description.engine.clone(), asked(&description.search)],
        (None, None) if run.counts_executions() => ["-".to_owned(), "-".to_owned()],
        (None, None) => ["own test".to_owned(), "-".to_owned()],
    }
}

fn listing(report: &ModelReport) -> String {
    let header = ["model", "engine", "search", "known bugs", "question"].map(str::to_owned);
    let mut rows = vec![header];
    for run in &report.runs {
        let [engine, asked] = about(run);
        let description = run.description.clone().unwrap_or_default();
        let twins: Vec<String> = description
            .twins
            .iter()
            .map(|twin| twin.bug.clone())
            .collect();
        let question = match &run.verdict {
            Verdict::NotRun if run.set_aside().is_some() => model_result(run),
            Verdict::NotRun => description
                .question
                .split_whitespace()
                .collect::<Vec<_>>()
                .join(" "),
            verdict => format!("{verdict}: {}", verdict.cause().unwrap_or_default()),
        };
        rows.push([run.name.clone(), engine, asked, twins.join(" "), question]);
    }
    table(&rows, &[]).join("\n") + "\n"
}

fn push_failure(text: &mut String, run: &ModelRun, style: ModelTextStyle) {
    let Some(failure) = &run.failure else { return };
    let paint = if run.is_failure() || run.twin.is_none() {
        Paint::Bad
    } else {
        Paint::Good
    };
    let title = format!("{}: {}", run.full_name(), model_result(run));
    text.push_str(&format!("\n{}\n", painted(&title, paint, style)));

    if let Some(description) = &run.description {
        text.push_str(&format!(
            "  question: {}\n  property: {}\n",
            one_line(&description.question),
            one_line(&description.property)
        ));
    }
    text.push_str(&format!(
        "  failure:  {}\n",
        visible(&headline(failure)).replace('\n', "\n            ")
    ));
    if let Some(found) = found(failure) {
        text.push_str(&format!("  found at: {found}\n"));
    }
    if !failure.classes.is_empty() {
        text.push_str(&format!("  locks:    {}\n", failure.classes.join(", ")));
    }
    for line in lint_lines(failure) {
        text.push_str(&format!("  lint:     {line}\n"));
    }

    let long_story = failure.long_story.as_ref().filter(|_| style.with_twins);
    let story = long_story.or(failure.story.as_ref());
    push_paragraph(text, story.map(story_text).as_slice());
    push_paragraph(text, &output_lines(failure));
    if (style.with_twins && long_story.is_none()) || story.is_none() {
        push_paragraph(text, &table_lines(failure));
    } else {
        push_paragraph(text, untold_steps(run).as_slice());
    }

    let remarks = if style.with_twins {
        remarks(run)
    } else {
        helpful_remarks(run)
    };
    for remark in remarks.iter().filter(|_| is_overlaid(run)) {
        text.push_str(&format!(
            "\n  note: {}\n",
            visible(remark).replace('\n', "\n  ")
        ));
    }
    if let Some(command) = run.replay_command() {
        text.push_str(&format!("\n  replay: {command}\n"));
    }
}

fn push_paragraph(text: &mut String, lines: &[String]) {
    text.extend((!lines.is_empty()).then_some('\n'));
    for line in visible(&lines.join("\n")).lines() {
        text.extend([format!("  {line}").trim_end(), "\n"]);
    }
}

/// Renders all steps of a failure as text, for writing to a file. Returns `None` if the printed
/// table already shows them all.
#[must_use]
pub fn model_steps_text(run: &ModelRun) -> Option<String> {
    let failure = run.failure.as_ref()?;
    left_out(failure)?;
    let mut rows = vec![STEP_HEADER.map(str::to_owned)];
    rows.extend(all_step_rows(failure));
    let heading = format!(
        "{}: {} steps, {} of them in set-up or clean-up",
        run.full_name(),
        failure.n_steps(),
        failure.steps_quiet
    );
    Some(format!("{heading}\n\n{}\n", table(&rows, &[0]).join("\n")))
}

fn one_line(text: &str) -> String {
    visible(&text.split_whitespace().collect::<Vec<_>>().join(" "))
}

/// Formats the lines of a table. Each column is as wide as its widest cell, and the columns in
/// `to_the_right` are right-aligned.
pub(crate) fn table<const N: usize>(rows: &[[String; N]], to_the_right: &[usize]) -> Vec<String> {
    let mut widths = [0; N];
    for row in rows {
        for (width, cell) in widths.iter_mut().zip(row) {
            *width = cell.chars().count().max(*width);
        }
    }

    let mut lines = Vec::new();
    for row in rows {
        let mut line = String::new();
        for (column, (cell, width)) in row.iter().zip(widths).enumerate() {
            if to_the_right.contains(&column) {
                line += &format!("{cell:>width$}  ");
            } else {
                line += &format!("{cell:width$}  ");
            }
        }
        lines.push(visible_line(line.trim_end()));
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample;
    use crate::sample::model::report;

    #[test]
    fn results_read_like_this() {
        sample::check_document(
            &model_text(&report(), ModelTextStyle::default()),
            include_str!("../expected/models.txt"),
        );
    }

    #[test]
    fn twins_that_were_caught_are_told_on_request() {
        let quiet = model_text(&report(), ModelTextStyle::default());
        let told = model_text(
            &report(),
            ModelTextStyle {
                with_twins: true,
                ..ModelTextStyle::default()
            },
        );
        assert!(
            !quiet.contains("hand_off+M-02: ok (bug caught)")
                && told.contains("hand_off+M-02: ok (bug caught)")
        );
    }

    #[test]
    fn colour_changes_nothing_else() {
        let plain = model_text(&report(), ModelTextStyle::default());
        let coloured = model_text(
            &report(),
            ModelTextStyle {
                color: true,
                ..ModelTextStyle::default()
            },
        );
        assert_ne!(plain, coloured);
        let bare = [31, 32, 33, 0].iter().fold(coloured, |text, code| {
            text.replace(&format!("\x1b[{code}m"), "")
        });
        assert_eq!(plain, bare);
    }

    #[test]
    fn a_list_says_what_each_model_asks() {
        let mut list = ModelReport {
            command: ModelCommand::List,
            ..report()
        };
        list.runs
            .retain(|run| run.twin.is_none() && run.failure.is_none());
        for run in &mut list.runs {
            run.verdict = Verdict::NotRun;
        }
        let text = model_text(&list, ModelTextStyle::default());
        let line = text.lines().nth(1).unwrap();
        let expected = "hand_off       shuttle   up to 3 preemptions  M-02        Does the successor of a stopped monitor run?";
        assert_eq!(line, expected, "{text}");
    }
}
