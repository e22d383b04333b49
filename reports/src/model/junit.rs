//! Renders model-checker results as JUnit XML. Each model is a suite, with one test case for the
//! model itself and one for each twin (a rerun with a known bug put back).

use interlock_model_runner::internal::{ModelReport, ModelRun, Verdict};

use crate::model::words::{
    diagnosis_lines, left_out, lint_lines, message, remarks, shown, step_rows,
};
use crate::text::visible::visible;

/// Renders model results as JUnit XML.
#[must_use]
pub fn model_junit(report: &ModelReport) -> String {
    let groups: Vec<&[ModelRun]> = report.runs.chunk_by(|a, b| a.id == b.id).collect();
    let broken = coverage_errors(report);
    let n_broken = broken.len();
    let failures = count(&report.runs, CaseOutcome::Failure);
    let errors = count(&report.runs, CaseOutcome::Error) + n_broken;
    let n_tests = report.runs.len() + n_broken;
    let time = time(&report.runs);
    let mut text = String::from("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n");
    text.push_str(&format!(
        "<testsuites name=\"{}\" tests=\"{n_tests}\" failures=\"{failures}\" errors=\"{errors}\" time=\"{time}\">\n",
        escaped(&report.workspace)
    ));
    for runs in groups {
        push_suite(&mut text, runs);
    }
    push_coverage_errors(&mut text, broken);
    text.push_str("</testsuites>\n");
    text
}

/// The JUnit outcome of a test case.
#[derive(Clone, Copy, PartialEq, Eq)]
enum CaseOutcome {
    Success,
    /// The model's property is violated, or a bug that was put back on purpose went undetected.
    Failure,
    /// The result is inconclusive.
    Error,
    Skipped,
}

fn case_outcome(run: &ModelRun) -> CaseOutcome {
    match (run.is_failure(), run.is_fine()) {
        (true, _) => CaseOutcome::Failure,
        _ if run.set_aside().is_some() => CaseOutcome::Skipped,
        (false, false) => CaseOutcome::Error,
        (false, true) if run.verdict == Verdict::NotRun => CaseOutcome::Skipped,
        (false, true) => CaseOutcome::Success,
    }
}

fn count(runs: &[ModelRun], wanted: CaseOutcome) -> usize {
    runs.iter()
        .filter(|run| case_outcome(run) == wanted)
        .count()
}

fn time(runs: &[ModelRun]) -> String {
    let ms: u64 = runs.iter().map(|run| run.elapsed_ms).sum();
    format!("{}.{:03}", ms / 1000, ms % 1000)
}

fn push_suite(text: &mut String, runs: &[ModelRun]) {
    let failures = count(runs, CaseOutcome::Failure);
    let errors = count(runs, CaseOutcome::Error);
    let skipped = count(runs, CaseOutcome::Skipped);
    text.push_str(&format!(
        "  <testsuite name=\"{}\" tests=\"{}\" failures=\"{failures}\" errors=\"{errors}\" skipped=\"{skipped}\" time=\"{}\">\n",
        escaped(&runs[0].name),
        runs.len(),
        time(runs)
    ));
    for run in runs {
        push_case(text, run);
    }
    text.push_str("  </testsuite>\n");
}

fn push_case(text: &mut String, run: &ModelRun) {
    let class = escaped(&format!("{}::{}", run.id.package, run.id.binary));
    let name = escaped(&run.full_name());
    let time = time(std::slice::from_ref(run));
    text.push_str(&format!(
        "    <testcase name=\"{name}\" classname=\"{class}\" time=\"{time}\">\n"
    ));

    let message = escaped(&shown(run));
    let body = escaped(&details(run));
    match case_outcome(run) {
        CaseOutcome::Success => {}
        CaseOutcome::Failure => {
            let kind = run.verdict.kind();
            text.push_str(&format!(
                "      <failure message=\"{message}\" type=\"{kind}\">{body}</failure>\n"
            ));
        }
        CaseOutcome::Error => {
            let kind = run.verdict.kind();
            text.push_str(&format!(
                "      <error message=\"{message}\" type=\"{kind}\">{body}</error>\n"
            ));
        }
        CaseOutcome::Skipped if run.set_aside().is_some() => {
            text.push_str(&format!(
                "      <skipped message=\"{message}\">{body}</skipped>\n"
            ));
        }
        CaseOutcome::Skipped => text.push_str("      <skipped message=\"listed only\"/>\n"),
    }

    let counted = if run.counts_executions() {
        format!("; {} executions", run.executions)
    } else {
        String::new()
    };
    text.push_str(&format!(
        "      <system-out>{message}{counted}</system-out>\n"
    ));
    text.push_str("    </testcase>\n");
}

/// Returns the details of a run: the cause, the steps and the replay command.
pub(crate) fn details(run: &ModelRun) -> String {
    let mut lines = remarks(run);
    lines.extend(diagnosis_lines(&run.diagnosis));
    if let Some(failure) = &run.failure {
        lines.push(message(failure));
        lines.extend(lint_lines(failure));
        lines.extend(diagnosis_lines(&failure.diagnosis));
        lines.extend(
            step_rows(failure)
                .into_iter()
                .map(|row| row.join("  ").trim_end().to_owned()),
        );
        lines.extend(left_out(failure));
        lines.extend(
            failure
                .steps_file
                .iter()
                .map(|file| format!("all of them: {file}")),
        );
    }
    lines.extend(run.replay_command());
    lines.join("\n")
}

/// Returns the name, type and message of an error for each test binary that has no model, for each
/// missing shard of a split run, and for a run that explored no test. The report would otherwise
/// look successful.
fn coverage_errors(report: &ModelReport) -> Vec<(String, String, String)> {
    let empty = report.empty.iter().map(|empty| {
        (
            format!("{}::{}", empty.package, empty.binary),
            "no model".to_owned(),
            empty.cause.clone(),
        )
    });
    let problems = (1..).zip(&report.problems).map(|(number, what)| {
        (
            format!("problem {number}"),
            "not the whole".to_owned(),
            what.clone(),
        )
    });
    let unexplored = report.explored_nothing().then(|| {
        (
            "all tests".to_owned(),
            "nothing explored".to_owned(),
            "no test was explored".to_owned(),
        )
    });
    empty.chain(problems).chain(unexplored).collect()
}

fn push_coverage_errors(text: &mut String, broken: Vec<(String, String, String)>) {
    if broken.is_empty() {
        return;
    }

    let n = broken.len();
    text.push_str(&format!(
        "  <testsuite name=\"coverage\" tests=\"{n}\" failures=\"0\" errors=\"{n}\" skipped=\"0\">\n"
    ));
    for (name, kind, what) in broken {
        let name = escaped(&name);
        let what = escaped(&what);
        text.push_str(&format!(
            "    <testcase name=\"{name}\" classname=\"coverage\">\n"
        ));
        text.push_str(&format!(
            "      <error message=\"{what}\" type=\"{kind}\"/>\n    </testcase>\n"
        ));
    }
    text.push_str("  </testsuite>\n");
}

/// Escapes text for an XML attribute or element. Characters that XML does not allow are dropped.
pub(crate) fn escaped(text: &str) -> String {
    let mut safe = String::with_capacity(text.len());
    for char in text.chars() {
        match char {
            '<' => safe.push_str("&lt;"),
            '>' => safe.push_str("&gt;"),
            '&' => safe.push_str("&amp;"),
            '"' => safe.push_str("&quot;"),
            '\n' => safe.push_str("&#10;"),
            '\t' => safe.push_str("&#9;"),
            '\u{fffe}' | '\u{ffff}' => {}
            char if char < ' ' => {}
            char => safe.push(char),
        }
    }
    visible(&safe)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample;
    use crate::sample::model::report;

    #[test]
    fn results_read_like_this() {
        sample::check_document(
            &model_junit(&report()),
            include_str!("../expected/models.xml"),
        );
    }

    #[test]
    fn what_xml_does_not_allow_is_left_out() {
        assert_eq!(
            escaped("a\u{1b}[31m<b>\u{0}\u{ffff} & \"c\"\n"),
            "a[31m&lt;b&gt; &amp; &quot;c&quot;&#10;"
        );
    }
}
