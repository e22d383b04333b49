//! Renders findings and failed model-checker tests as GitHub Actions workflow commands, which
//! GitHub shows as annotations.

use interlock_lints::internal::{Finding, Report};
use interlock_model_runner::internal::ModelReport;

use crate::findings::coverage_text::{LEVELS, verdict};
use crate::findings::explanation::plain_explanation;
use crate::model::failure::place_of_failure;
use crate::model::junit::details;
use crate::model::words::{shown, summary};
use crate::text::annotation::{Annotation, RepositoryPath, annotations, property};
use crate::text::place::{Files, format_location};
use crate::text::visible::visible_line;

/// Renders findings as annotations, most severe first. If a level has too many, its last annotation
/// lists the rest.
#[must_use]
pub fn github(report: &Report, files: &dyn Files) -> String {
    let mut text = String::new();
    for (level, kind) in LEVELS.into_iter().zip(["error", "warning", "notice"]) {
        let findings = report.findings.iter().filter(|own| own.level == level);
        let all = Vec::from_iter(findings.map(|finding| annotation(finding, files)));
        text += &annotations(kind, &format!("{level} findings"), &all);
    }

    text + &verdict(report) + "\n"
}

/// Renders an error annotation for each model-checker test with an unexpected result. The
/// annotation points to a line of the failure in the repository.
#[must_use]
pub fn model_github(report: &ModelReport, path: RepositoryPath<'_>) -> String {
    let mut all = Vec::new();
    for run in report.runs.iter().filter(|run| run.needs_attention()) {
        all.push(Annotation {
            place: place_of_failure(run.failure.as_ref(), path),
            title: run.full_name(),
            message: format!("{}\n{}", shown(run), details(run)),
            brief: format!("{}: {}", run.full_name(), shown(run)),
        });
    }

    let causes = report.empty.iter().map(|empty| &empty.cause);
    let problems = report.problems.iter().chain(causes).map(String::as_str);
    let nothing = report.explored_nothing().then_some("no test was explored");
    all.extend(problems.chain(nothing).map(|problem| Annotation {
        place: String::new(),
        title: "models".to_owned(),
        message: problem.to_owned(),
        brief: problem.to_owned(),
    }));
    annotations("error", "errors", &all) + &visible_line(&summary(report)) + "\n"
}

fn annotation(finding: &Finding, files: &dyn Files) -> Annotation {
    let span = finding.primary.span;
    let (file, start, end) = (
        property(files.path(span.file)),
        span.range.start,
        span.range.end,
    );
    // GitHub accepts columns only for a single-line range.
    let columns = if start.line == end.line {
        format!(",col={},endColumn={}", start.column, end.column)
    } else {
        String::new()
    };
    Annotation {
        place: format!(
            "file={file},line={},endLine={}{columns},",
            start.line, end.line
        ),
        title: finding.lint.id.to_owned(),
        message: plain_explanation(finding, files),
        brief: format!("{}: {}", format_location(span, files), finding.lint.id),
    }
}

#[cfg(test)]
mod tests {
    use crate::sample;

    #[test]
    fn a_failed_model_is_annotated_at_its_last_step() {
        let mut report = sample::model::report();
        for failure in report.runs.iter_mut().flat_map(|run| &mut run.failure) {
            let last = failure.steps.last_mut().unwrap();
            (last.file, last.line) = (Some("last.rs".to_owned()), Some(7));
        }
        let text = super::model_github(&report, &|file| Some(file.to_owned()));
        assert!(text.contains("file=last.rs,line=7"), "{text}");
    }
}
