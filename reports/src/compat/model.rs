//! The renderers of the released forms of model results.

use interlock_model_runner::{ModelReport, ModelRun};

use crate::{Heading, ModelTextStyle, internal};

/// Renders an error annotation for each model-checker test with an unexpected result. The
/// annotation points to the last step of the failure.
#[must_use]
pub fn model_github(report: &ModelReport) -> String {
    internal::model_github(&report.to_internal(), &|file| Some(file.to_owned()))
}

/// Renders model results as JSON lines.
#[must_use]
pub fn model_json(report: &ModelReport, version: &str) -> String {
    internal::model_json(&report.to_internal(), version)
}

/// Renders model results as JUnit XML.
#[must_use]
pub fn model_junit(report: &ModelReport) -> String {
    internal::model_junit(&report.to_internal())
}

/// Renders model results as Markdown.
#[must_use]
pub fn model_markdown(report: &ModelReport, heading: Heading<'_>) -> String {
    internal::model_markdown(&report.to_internal(), heading)
}

/// Renders model results as text.
#[must_use]
pub fn model_text(report: &ModelReport, style: ModelTextStyle) -> String {
    internal::model_text(&report.to_internal(), style)
}

/// Renders all steps of a failure as text, for writing to a file. Returns `None` if the printed
/// table already shows them all.
#[must_use]
pub fn model_steps_text(run: &ModelRun) -> Option<String> {
    internal::model_steps_text(&run.to_internal())
}
