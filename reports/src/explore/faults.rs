//! The text about injected faults: the notes on single lines, and the counts of a whole run.

use std::collections::BTreeMap;

use interlock_model_runner::internal::{FaultNote, FaultSearch};

use crate::explore::report::{ExploreReport, ExploredTest};
use crate::text::plural::counted;
use crate::text::visible::visible_line;

/// The number of notes on one topic that a summary shows.
const N_NOTES_MAX: usize = 10;

/// A note, which stands for all those with its topic and line.
pub(crate) struct LineNote<'a> {
    pub(crate) note: &'a FaultNote,
    tests: Vec<&'a str>,
}

impl LineNote<'_> {
    pub(crate) fn text(&self) -> String {
        let mut text = format!(
            "{}\n  in the test {}",
            note_text(self.note),
            visible_line(self.tests[0])
        );
        if self.tests.len() > 1 {
            text += &format!(" and {}", counted(self.tests.len() - 1, "other"));
        }
        text
    }
}

/// Returns one note for each topic and line, sorted by these.
pub(crate) fn line_notes(report: &ExploreReport) -> Vec<LineNote<'_>> {
    let mut by_line = BTreeMap::new();
    for test in &report.tests {
        for note in test.result.faults.iter().flat_map(|search| &search.notes) {
            let unplaced = note.line.is_none().then_some(&note.text);
            let key = (&note.kind, &note.file, note.line, unplaced);
            let entry = by_line.entry(key).or_insert_with(|| LineNote {
                note,
                tests: Vec::new(),
            });
            entry.tests.push(&test.label);
            entry.tests.dedup();
        }
    }
    by_line.into_values().collect()
}

/// Returns the summary's paragraphs about those notes.
pub(crate) fn note_paragraphs(report: &ExploreReport) -> Vec<String> {
    let mut paragraphs = Vec::new();
    for topic in line_notes(report).chunk_by(|a, b| a.note.kind == b.note.kind) {
        for note in topic.iter().take(N_NOTES_MAX) {
            paragraphs.push(format!("note: {}", note.text()));
        }
        if topic.len() > N_NOTES_MAX {
            paragraphs.push(format!(
                "note: --verbose shows {} more like this",
                topic.len() - N_NOTES_MAX
            ));
        }
    }
    paragraphs
}

/// Returns the notes of one test.
pub(crate) fn test_notes(test: &ExploredTest) -> Vec<String> {
    let Some(search) = &test.result.faults else {
        return Vec::new();
    };
    let mut notes = Vec::from_iter(search.notes.iter().map(note_text));
    if search.more_notes > 0 {
        notes.push(format!(
            "more notes on injected faults that are not shown: {}",
            search.more_notes
        ));
    }
    notes
}

/// Returns the notes that count the faults of a run.
pub(crate) fn totals(report: &ExploreReport) -> Vec<String> {
    if report.faults.is_empty() {
        return Vec::new();
    }
    let searches: Vec<&FaultSearch> = report
        .tests
        .iter()
        .flat_map(|test| &test.result.faults)
        .collect();
    let mut by_kind = Vec::new();
    for kind in report.faults.iter() {
        let counts = searches.iter().flat_map(|search| &search.kinds);
        let n_tried: u64 = counts
            .filter(|count| count.kind == kind)
            .map(|count| count.tried)
            .sum();
        by_kind.push(format!("{n_tried} {}", kind.id()));
    }
    let mut notes = vec![format!("faults tried: {}", by_kind.join(", "))];

    let n_partial = report
        .tests
        .iter()
        .filter(|test| test.has_untried_faults())
        .count();
    if n_partial > 0 {
        notes.push(format!(
            "{} passed before every fault was tried; a larger --steps or --executions may reach the rest",
            counted(n_partial, "test")
        ));
    }
    let n_skipped = report
        .tests
        .iter()
        .filter(|test| test.result.has_ended_before_faults())
        .count();
    if n_skipped > 0 {
        notes.push(format!(
            "no faults were injected into {}, because a test must first pass without them",
            counted(n_skipped, "test")
        ));
    }
    notes
}

fn note_text(note: &FaultNote) -> String {
    let mut text = located(&note.text, note.file.as_deref(), note.line);
    for fault in &note.faults {
        text += "\n  after the fault: ";
        text += &located(&fault.text, fault.file.as_deref(), fault.line);
    }
    text
}

fn located(text: &str, file: Option<&str>, line: Option<u32>) -> String {
    let place = file
        .zip(line)
        .map(|(file, line)| format!(" ({file}:{line})"));
    visible_line(&format!("{text}{}", place.unwrap_or_default()))
}
