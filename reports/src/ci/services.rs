//! Renders a CI job for the services that show it: as annotations, SARIF and JUnit.

use std::collections::BTreeSet;

use percent_encoding::utf8_percent_encode;
use serde_json::{Value, json};

use super::job::{CiJob, CiResult, CiStatus, Entry};
use super::part::ItemKind;
use crate::findings::sarif::{N_RESULTS_MAX, NOT_IN_PATHS, SCHEMA, message};
use crate::model::junit::escaped;
use crate::text::annotation::{Annotation, annotations, property};
use crate::text::visible::json_text;

/// The weight of an entry for a service.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Severity {
    Error,
    Warning,
    Note,
}

/// Renders the annotations of GitHub Actions.
#[must_use]
pub fn ci_github(job: &CiJob) -> String {
    let entries = job.entries();
    let of = |severity| {
        let such = entries
            .iter()
            .filter(|it| Severity::of(**it) == Some(severity));
        Vec::from_iter(such.map(|entry| annotation(*entry)))
    };
    let of_part = |result: &CiResult| Annotation {
        place: String::new(),
        title: result.name.to_owned(),
        message: result.line(),
        brief: format!("{}: {}", result.name, result.line()),
    };
    let (mut errors, mut warnings) = (of(Severity::Error), of(Severity::Warning));
    for result in &job.parts {
        match result.status {
            _ if is_unexplained(result) => errors.push(of_part(result)),
            CiStatus::NotRun => warnings.push(of_part(result)),
            _ => {}
        }
    }
    annotations("error", "failures", &errors)
        + &annotations("warning", "warnings", &warnings)
        + &annotations("notice", "notes", &of(Severity::Note))
}

/// Renders one run of SARIF. Code scanning needs a file for each result, so one without gets `manifest`.
#[must_use]
pub fn ci_sarif(job: &CiJob, manifest: &str) -> String {
    let mut entries = job.entries();
    entries.retain(|entry| Severity::of(*entry).is_some());
    let n_left_out = entries.len().saturating_sub(N_RESULTS_MAX);
    entries.truncate(N_RESULTS_MAX);

    let result = |entry: &Entry<'_>| {
        let (file, line) = entry.item.place.clone().unwrap_or((manifest.to_owned(), 1));
        json!({
            "ruleId": entry.item.rule,
            "level": match Severity::of(*entry) {
                Some(Severity::Error) => "error",
                Some(Severity::Warning) => "warning",
                _ => "note",
            },
            "message": message(&entry.item.title),
            "locations": [{ "physicalLocation": {
                "artifactLocation": { "uri": utf8_percent_encode(&file, NOT_IN_PATHS).to_string() },
                "region": { "startLine": line },
            } }],
            "partialFingerprints": { "interlock/v1": entry.item.id },
        })
    };
    let mut notes = Vec::from_iter(
        job.parts
            .iter()
            .map(|it| format!("{}: {}", it.name, it.line())),
    );
    notes.extend(
        (n_left_out > 0).then(|| format!("{n_left_out} results of the lowest levels are left out")),
    );
    let rules = BTreeSet::from_iter(entries.iter().map(|entry| &entry.item.rule));
    let run = json!({
        "tool": { "driver": {
            "name": "cargo-interlock",
            "semanticVersion": env!("CARGO_PKG_VERSION"),
            "rules": Value::from_iter(rules.iter().map(|id| json!({ "id": id }))),
        } },
        "automationDetails": { "id": "interlock-ci/" },
        "invocations": [{
            "executionSuccessful": job.parts.iter().all(|it| it.status != CiStatus::Incomplete),
            "toolExecutionNotifications":
                Value::from_iter(notes.iter().map(|note| json!({ "level": "note", "message": message(note) }))),
        }],
        "results": Value::from_iter(entries.iter().map(result)),
    });
    let log = json!({ "$schema": SCHEMA, "version": "2.1.0", "runs": [run] });
    json_text(&format!("{log:#}"))
}

/// Renders JUnit XML, with a suite for each part. That has a case for the part itself, and one for each item.
#[must_use]
pub fn ci_junit(job: &CiJob) -> String {
    let entries = job.entries();
    let mut text = String::from("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n");
    text += &format!("<testsuites name=\"{}\">\n", escaped(&job.workspace));
    for (idx, result) in job.parts.iter().enumerate() {
        let own = match result.status {
            _ if is_unexplained(result) => Some("error"),
            CiStatus::NotRun | CiStatus::Idle => Some("skipped"),
            _ => None,
        };
        let line = result.line();
        let mut cases = vec![(result.name, own, line.as_str(), line.as_str())];
        for entry in entries
            .iter()
            .filter(|it| it.result_idx == idx && it.kind < ItemKind::Notice)
        {
            let element = match entry.kind {
                ItemKind::Failed => Some("failure"),
                ItemKind::Undecided => Some("error"),
                ItemKind::Verified => None,
                _ => Some("skipped"),
            };
            cases.push((&entry.item.id, element, &entry.item.title, &entry.item.text));
        }

        let [n_failures, n_errors, n_skipped] = ["failure", "error", "skipped"].map(|name| {
            cases
                .iter()
                .filter(|(_, element, ..)| *element == Some(name))
                .count()
        });
        let (part, n_cases) = (result.name, cases.len());
        text += &format!(
            "  <testsuite name=\"{part}\" tests=\"{n_cases}\" failures=\"{n_failures}\" errors=\"{n_errors}\" skipped=\"{n_skipped}\" time=\"0\">\n"
        );
        for (name, element, title, details) in cases {
            let [name, title, details] = [name, title, details].map(escaped);
            let marker =
                String::from_iter(element.map(|it| format!("<{it} message=\"{title}\"/>")));
            text += &format!(
                "    <testcase name=\"{name}\" classname=\"interlock.{part}\" time=\"0\">\n      {marker}<system-out>{details}</system-out>\n    </testcase>\n"
            );
        }
        text += "  </testsuite>\n";
    }
    text + "</testsuites>\n"
}

impl Severity {
    fn of(entry: Entry<'_>) -> Option<Severity> {
        match entry.kind {
            ItemKind::Failed | ItemKind::Undecided => Some(Severity::Error),
            ItemKind::Warning => Some(Severity::Warning),
            ItemKind::Notice => Some(Severity::Note),
            ItemKind::Verified | ItemKind::Unverified => None,
        }
    }
}

/// Returns `true` if a part fails the job, and none of its items says why.
fn is_unexplained(result: &CiResult) -> bool {
    let mut items = result.part.items.iter();
    result.status.fails_job() && items.all(|item| item.kind > ItemKind::Undecided)
}

fn annotation(entry: Entry<'_>) -> Annotation {
    let item = entry.item;
    let place = item.place.as_ref();
    Annotation {
        place: String::from_iter(
            place.map(|(file, line)| format!("file={},line={line},", property(file))),
        ),
        title: format!("{}: {}", entry.part, item.rule),
        message: match item.text.starts_with(&item.title) {
            true => item.text.clone(),
            false => format!("{}\n{}", item.title, item.text),
        },
        brief: item.title.clone(),
    }
}
