//! The summary of a suite of overlaid tests, which fits one screen however many there are.

use std::collections::{BTreeMap, BTreeSet};

use interlock_model_runner::internal::{ModelRun, NoteKind, Verdict};

use crate::model::result::model_result;
use crate::model::words::{causes, shown_notes};
use crate::text::plural::counted;
use crate::text::visible::visible_line;

/// The number of tests that a line names.
const N_NAMES: usize = 3;

/// The key by which the remarks on different tests share a line.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Remark<'a> {
    Cause(String),
    /// A kind, and the note's position among those of that kind on its test.
    Note(&'a NoteKind, usize),
}

/// Returns one line for each verdict, with its number of tests.
pub(crate) fn verdicts(runs: &[ModelRun]) -> String {
    let mut groups: BTreeMap<(bool, bool, String), Vec<&ModelRun>> = BTreeMap::new();
    for run in runs {
        let verdict = match run.verdict {
            Verdict::Sampled(1) if run.is_fine() => "ok (1 execution)".to_owned(),
            Verdict::Sampled(_) if run.is_fine() => "ok".to_owned(),
            _ => model_result(run),
        };
        groups
            .entry((run.is_failure(), run.needs_attention(), verdict))
            .or_default()
            .push(run);
    }

    let mut text = String::new();
    for ((_, needs_attention, verdict), runs) in groups {
        let mut counts = Vec::from_iter(runs.iter().map(|run| run.executions));
        counts.sort_unstable();
        let detail = match counts[..] {
            _ if needs_attention => format!(": {}", names(&runs)),
            [least @ (2..), .., most] => format!(
                ": {least} to {most} executions, median {}",
                counts[counts.len() / 2]
            ),
            [only @ (2..)] => format!(": {only} executions"),
            _ => String::new(),
        };
        text += &visible_line(&format!("{:>5} {verdict}{detail}", runs.len()));
        text += "\n";
    }
    text
}

/// Returns each remark on the tests without a failure once. Notes of one kind are one remark, with the
/// first as an example.
pub(crate) fn notes(runs: &[ModelRun]) -> String {
    let mut groups: BTreeMap<Remark<'_>, Vec<(String, &ModelRun)>> = BTreeMap::new();
    for run in runs.iter().filter(|run| run.failure.is_none()) {
        for cause in causes(run) {
            groups
                .entry(Remark::Cause(cause.clone()))
                .or_default()
                .push((cause, run));
        }
        let mut counts = BTreeMap::new();
        for note in shown_notes(run) {
            let count = counts.entry(&note.kind).or_default();
            *count += 1;
            groups
                .entry(Remark::Note(&note.kind, *count))
                .or_default()
                .push((note.text.clone(), run));
        }
    }

    let mut lines = Vec::from_iter(groups.values().map(|group| note_line(group)));
    lines.sort_unstable();
    lines.concat()
}

fn note_line(group: &[(String, &ModelRun)]) -> String {
    let (note, first) = &group[0];
    let n_tests = counted(group.len(), "test");
    let scope = if group.len() == 1 {
        first.name.clone()
    } else if group.iter().all(|(text, _)| text == note) {
        n_tests
    } else {
        format!("{n_tests}, such as {}", first.name)
    };
    visible_line(&format!("note: {note} [{scope}]")) + "\n"
}

/// Returns the advice for the tests that assume the order of tasks, if there are any.
pub(crate) fn order_help(runs: &[ModelRun]) -> Option<String> {
    let paths = BTreeSet::from_iter(
        runs.iter()
            .filter(|run| run.assumes_order())
            .map(|run| &run.id.path),
    );
    let list =
        Vec::from_iter(paths.iter().map(|path| serde_json::json!(path).to_string())).join(", ");
    (!paths.is_empty()).then(|| {
        format!("help: to let tests assume the order of tasks, list them at the top of interlock.toml:\nkeep-task-order = [{}]\n", visible_line(&list))
    })
}

fn names(runs: &[&ModelRun]) -> String {
    let names = Vec::from_iter(runs.iter().take(N_NAMES).map(|run| run.name.as_str())).join(", ");
    match runs.len().saturating_sub(N_NAMES) {
        0 => names,
        n_more => format!("{names} and {n_more} more (--verbose lists them)"),
    }
}
