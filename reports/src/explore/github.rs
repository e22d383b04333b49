//! The results of `test --explore` as annotations of GitHub Actions.

use crate::explore::causes::causes;
use crate::explore::faults::line_notes;
use crate::explore::report::{ExploreReport, TestStatus};
use crate::explore::words::{details, summary, unreached, verdict};
use crate::model::failure::place_of_failure;
use crate::text::annotation::{Annotation, RepositoryPath, annotations, first_place};

/// Renders an annotation for each cause that fails the run and each note on a fault, and the summary.
#[must_use]
pub fn explore_github(report: &ExploreReport, path: RepositoryPath<'_>) -> String {
    let mut errors = Vec::new();
    let statuses = [
        TestStatus::Failed,
        TestStatus::NotExplored,
        TestStatus::NotSupported,
    ];
    for cause in statuses
        .into_iter()
        .flat_map(|status| causes(report, status))
    {
        let (test, run) = (cause.first, &cause.first.result.run);
        let others = String::from_iter(cause.others_sentence().map(|it| format!("\n\n{it}")));
        errors.push(Annotation {
            place: place_of_failure(run.failure.as_ref(), path),
            title: run.name.clone(),
            message: format!("{}\n{}{others}", verdict(test), details(test)),
            brief: format!("{}: {}", run.name, verdict(test)),
        });
    }
    let mut notices = Vec::from_iter(line_notes(report).iter().map(|found| Annotation {
        place: first_place([(&found.note.file, found.note.line)], path),
        title: found.note.kind.clone(),
        message: found.text(),
        brief: found.text(),
    }));
    notices.extend(report.unreached.iter().map(|function| Annotation {
        place: first_place([(&Some(function.file.clone()), Some(function.line))], path),
        title: "not tested".to_owned(),
        message: unreached(function),
        brief: unreached(function),
    }));
    format!(
        "{}{}test result: {}\n",
        annotations("error", "tests", &errors),
        annotations("notice", "notes", &notices),
        summary(report)
    )
}
