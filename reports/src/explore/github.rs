//! The results of `test --explore` as annotations of GitHub Actions.

use crate::explore::faults::line_notes;
use crate::explore::report::ExploreReport;
use crate::explore::words::{details, summary, unreached, verdict};
use crate::text::annotation::{Annotation, RepositoryPath, annotations, first_place};

/// Renders an annotation for each test that fails the run and each note on a fault, and the summary.
#[must_use]
pub fn explore_github(report: &ExploreReport, path: RepositoryPath<'_>) -> String {
    let mut errors = Vec::new();
    for test in report.tests.iter().filter(|test| test.needs_attention()) {
        let run = &test.result.run;
        // The place is that of the last fault, whose handling is at stake, or else of the last step.
        let places = run.failure.iter().flat_map(|failure| {
            let steps = failure.steps.iter().map(|step| (&step.file, step.line));
            steps.chain(failure.faults.iter().map(|fault| (&fault.file, fault.line)))
        });
        errors.push(Annotation {
            place: first_place(places.rev(), path),
            title: run.name.clone(),
            message: format!("{}\n{}", verdict(test), details(test)),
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
