//! Text shared by all documents about models: the requested search, the result of a run, and the
//! step table.

use std::collections::BTreeMap;

use interlock_model_runner::internal::{
    Diagnosis, Failure, FailureStep, ModelReport, ModelRun, Note, NoteKind, ObjectKind,
    RelatedLint, StepKind, StepRow,
};
use interlock_model_runner::{Bound, ModelCommand, SearchPlan, SetAside, Twin};

use crate::model::result::totals;
use crate::text::plural::{counted, counted_as};

/// Describes the search that a model requests, such as the number of schedules or the preemption
/// bound.
pub(crate) fn asked(search: &SearchPlan) -> String {
    match search {
        SearchPlan::Portfolio { schedules } => format!("at least {schedules} schedules"),
        SearchPlan::Loom { preemptions: None } => "all schedules".to_owned(),
        _ => search
            .bound()
            .map_or("not stated".to_owned(), |bound| format!("up to {bound}")),
    }
}

/// Describes the expected result of a twin, which reruns a model with a known bug put back. It must
/// fail, within its search bound if it has one.
pub(crate) fn twin_expectation(twin: &Twin, search: &SearchPlan) -> String {
    let within = twin
        .found_within
        .map(|n| search.counted().words(u64::from(n)));
    within.map_or("fails".to_owned(), |within| {
        format!("fails within {within}")
    })
}

/// Returns the result of a run for JUnit and GitHub. For a model, this is its verdict. With a known
/// bug put back, it says if the bug was caught.
pub(crate) fn shown(run: &ModelRun) -> String {
    match (run.judgement(), run.set_aside()) {
        (Some(judgement), _) => judgement.to_string(),
        (None, Some(reason)) => reason.to_string(),
        (None, None) if run.assumes_order() => "failed (assumes the order of tasks)".to_owned(),
        (None, None) if run.is_failure_gone() => "no longer fails".to_owned(),
        (None, None) => run.verdict.to_string(),
    }
}

/// Returns the name for a table row: the model's name, or `+ bug` for a rerun with a known bug put
/// back.
pub(crate) fn row_name(run: &ModelRun) -> String {
    run.twin
        .as_ref()
        .map_or_else(|| run.name.clone(), |twin| format!("+ {}", twin.bug))
}

/// Formats milliseconds as seconds.
pub(crate) fn seconds(elapsed_ms: u64) -> String {
    format!("{}.{:02} s", elapsed_ms / 1000, elapsed_ms % 1000 / 10)
}

/// Describes how a failure was found: the execution's number, its count of preemptions or delays,
/// and the scheduler.
pub(crate) fn found(failure: &Failure) -> Option<String> {
    // A test written with another model-checking library reports none of these details.
    if failure.execution == 0 {
        return None;
    }
    // Prefer the count of delays (skips of the next task in round-robin order), since it includes
    // every preemption.
    let bound = failure
        .delays
        .map(Bound::Delays)
        .or(failure.preemptions.map(Bound::Preemptions));
    let taken = bound.map(|bound| format!(", {bound}")).unwrap_or_default();
    let by = if failure.scheduler.is_empty() {
        String::new()
    } else {
        format!(", scheduler {}", failure.scheduler)
    };
    Some(format!("execution {}{taken}{by}", failure.execution))
}

/// Returns the remarks on a run: the causes of its result, and its notes.
pub(crate) fn remarks(run: &ModelRun) -> Vec<String> {
    let mut remarks = causes(run);
    remarks.extend(shown_notes(run).map(Note::to_string));
    remarks
}

/// Returns the cause of a run's verdict, and the expected symptom of a bug that was not caught.
pub(crate) fn causes(run: &ModelRun) -> Vec<String> {
    let mut remarks: Vec<String> = run.verdict.cause().map(str::to_owned).into_iter().collect();
    if run.twin.is_some() && !run.is_fine() {
        let verdict = &run.verdict;
        let failure = run.failure.as_ref().map(|failure| failure.message.as_str());
        let symptom = run
            .twin
            .as_ref()
            .map(|twin| twin.symptom.as_str())
            .unwrap_or_default();
        remarks.push(format!(
            "expected `{symptom}`; {verdict}{}",
            failure.map(|m| format!(": {m}")).unwrap_or_default()
        ));
    }
    remarks
}

/// Returns the notes of a run, except the one that its verdict already states.
pub(crate) fn shown_notes(run: &ModelRun) -> impl Iterator<Item = &Note> {
    let set_aside = run.set_aside();
    run.notes.iter().filter(move |note| {
        !matches!(
            (&note.kind, set_aside),
            (NoteKind::Ignored, Some(SetAside::Ignored))
                | (NoteKind::NoChoice, Some(SetAside::NoChoice))
        )
    })
}

/// Returns the lines that explain a hang, followed by the end of the test's output.
pub(crate) fn diagnosis_lines(diagnosis: &Diagnosis) -> Vec<String> {
    let mut lines = diagnosis.explanation.clone();
    let output = diagnosis.output.trim_end();
    if !output.is_empty() {
        let part = if diagnosis.is_whole_output {
            ""
        } else {
            "the end of "
        };
        lines.push(format!("{part}the output:"));
        lines.extend(output.lines().map(|line| format!("  | {line}")));
    }
    lines
}

/// The header of a table of steps.
pub(crate) const STEP_HEADER: [&str; 6] = ["step", "task", "where", "what", "object", "held by"];

/// The usual limit on the steps shown per failure. Steps that are needed to understand the failure
/// are shown even if they exceed it.
const STEPS_SHOWN: usize = 60;

/// The maximum number of characters shown of a failure's message.
const MESSAGE_MAX: usize = 4_000;

/// Returns the failure's message, truncated if it is very long.
pub(crate) fn message(failure: &Failure) -> String {
    let message = failure.message.trim();
    match message.char_indices().nth(MESSAGE_MAX) {
        None => message.to_owned(),
        Some((at, _)) => format!("{} [{} bytes left out]", &message[..at], message.len() - at),
    }
}

/// Returns the table rows of the most relevant steps.
pub(crate) fn step_rows(failure: &Failure) -> Vec<[String; 6]> {
    rows_up_to(failure, STEPS_SHOWN)
}

/// Returns the table rows of all available steps.
pub(crate) fn all_step_rows(failure: &Failure) -> Vec<[String; 6]> {
    rows_up_to(failure, usize::MAX)
}

fn rows_up_to(failure: &Failure, n_steps: usize) -> Vec<[String; 6]> {
    let mut failure = failure.clone();
    give_each_lock_one_name(&mut failure.steps);
    failure
        .step_rows(n_steps)
        .into_iter()
        .map(step_row)
        .collect()
}

/// Keeps the first name of a lock that the code reaches by several paths, such as `self.0.items` and
/// `shared.items`. Another field keeps its name, since a new lock may have the id of a dropped one.
fn give_each_lock_one_name(steps: &mut [FailureStep]) {
    let mut names = BTreeMap::new();
    for step in steps {
        if let (Some(id), Some(class)) = (step.object_id, &mut step.class) {
            let field = class.rsplit(['.', ':']).next().map(str::to_owned);
            *class = names
                .entry((id, field))
                .or_insert_with(|| class.clone())
                .clone();
        }
    }
}

/// Describes which steps the abridged table shows. Returns `None` if it shows all of them.
pub(crate) fn left_out(failure: &Failure) -> Option<String> {
    let step_rows = failure.step_rows(STEPS_SHOWN);
    let n_shown = step_rows
        .iter()
        .filter(|row| matches!(row, StepRow::Step(_)))
        .count();
    if step_rows.len() == n_shown {
        return None;
    }
    let quiet = match failure.steps_quiet {
        0 => String::new(),
        n => format!(" ({n} in set-up or clean-up)"),
    };
    let n_steps = failure.n_steps();
    let departs = failure
        .steps
        .iter()
        .any(|step| step.kind == StepKind::Overtaken);
    let around = if departs {
        "those around OVERTAKEN, "
    } else {
        ""
    };
    Some(format!(
        "showing {n_shown} of {n_steps} steps{quiet}: {around}the STUCK waits, the steps that \
         took their locks, and the last ones"
    ))
}

fn step_row(row: StepRow<'_>) -> [String; 6] {
    let step = match row {
        StepRow::Step(step) => step,
        StepRow::LeftOut(n) => {
            let object = format!("{n} step{} left out", if n == 1 { "" } else { "s" });
            return [
                "..".to_owned(),
                String::new(),
                String::new(),
                String::new(),
                object,
                String::new(),
            ];
        }
    };

    let place = match (&step.file, step.line) {
        (None, _) => String::new(),
        (Some(file), None) => file.clone(),
        (Some(file), Some(line)) => format!("{file}:{line}"),
    };
    let held_by = step.held_by.clone().unwrap_or_default();
    [
        step.step.to_string(),
        step.task.clone(),
        place,
        action(step),
        object_cell(step),
        held_by,
    ]
}

/// Returns a step's verb. That of a release differs from the one that programs read in the JSON.
fn action(step: &FailureStep) -> String {
    match step.kind {
        StepKind::Release => "releases".to_owned(),
        _ => step.what.clone(),
    }
}

fn object_cell(step: &FailureStep) -> String {
    let made = match &step.made {
        Some(made) => format!(", made at {}:{}", made.file, made.line),
        None => String::new(),
    };
    match step.class.as_deref().map(declared) {
        None if step.object_kind == Some(ObjectKind::Atomic) => {
            format!("{} {}", step.object, step.object_name)
        }
        None => format!("{}{made}", step.object),
        Some(class) if step.operation.is_empty() || step.object_name.is_empty() => {
            format!("{class} ({})", step.object)
        }
        Some(class) => format!("{} {class} ({}{made})", step.operation, step.object_name),
    }
}

/// Returns a lock class without its module path.
pub(crate) fn declared(class: &str) -> &str {
    class
        .rmatch_indices("::")
        .nth(1)
        .map_or(class, |(at, _)| &class[at + 2..])
}

/// Returns one line of text for each lint related to a failure.
pub(crate) fn lint_lines(failure: &Failure) -> Vec<String> {
    failure
        .lints
        .iter()
        .map(|lint| lint_line(failure, lint))
        .collect()
}

fn lint_line(failure: &Failure, lint: &RelatedLint) -> String {
    let id = &lint.id;
    let found = lint.findings.join("; ");
    // A story has said who waits for whom, under other names.
    match (&failure.story, found.is_empty()) {
        (Some(_), true) => format!("`cargo interlock explain {id}` describes this kind of bug"),
        (Some(_), false) => format!("`cargo interlock check` also reports this, as {id}: {found}"),
        (None, true) => format!(
            "{id}: {}; `check` does not report this (cargo interlock explain {id})",
            lint.because
        ),
        (None, false) => format!(
            "{id}: {}; check: {found} (cargo interlock explain {id})",
            lint.because
        ),
    }
}

/// Returns the final summary line, with the totals.
pub(crate) fn summary(report: &ModelReport) -> String {
    let counts = report.counts();
    let models = counted(counts.models, "model");
    if report.command == ModelCommand::List {
        let twins: usize = report
            .runs
            .iter()
            .filter(|run| run.set_aside().is_none())
            .filter_map(|run| run.description.as_ref())
            .map(|d| d.twins.len())
            .sum();
        let mut parts = vec![format!("{models}, {}", counted(twins, "known bug"))];
        parts.extend(set_aside(report));
        return parts.join("; ");
    }

    let mut parts = vec![totals(report)];
    if report.explored_nothing() {
        parts.push("no test was explored".to_owned());
    }
    parts.push(executions(report));
    if !report.empty.is_empty() {
        parts.push(format!(
            "{} without models",
            counted_as(report.empty.len(), "test binary", "test binaries")
        ));
    }
    if !report.elsewhere.is_empty() {
        parts.push(format!("{} in other shards", report.elsewhere.len()));
    }

    parts.join("; ")
}

/// Returns the numbers of tests that do not count as models, for each reason that occurs.
fn set_aside(report: &ModelReport) -> impl Iterator<Item = String> {
    let reasons = [
        (SetAside::NoChoice, "not concurrent"),
        (SetAside::Ignored, "ignored"),
    ];
    reasons.into_iter().filter_map(|(reason, words)| {
        let n_tests = report.n_set_aside(reason);
        (n_tests > 0).then(|| format!("{} {words}", counted(n_tests, "test")))
    })
}

/// Returns the total of executions. Tests of other libraries do not report theirs.
fn executions(report: &ModelReport) -> String {
    let total = report.counts().executions;
    let known = format!("{total} execution{}", if total == 1 { "" } else { "s" });
    let uncounted = report
        .runs
        .iter()
        .filter(|run| !run.counts_executions() && run.set_aside().is_none());
    match uncounted.count() {
        0 => known,
        _ if total == 0 => "executions not counted".to_owned(),
        n_tests => format!(
            "{known}, not counting those of {}",
            counted(n_tests, "loom or shuttle test")
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lock_has_one_name_and_other_locks_keep_theirs() {
        let locks = [
            (1, "Pool::items"),
            (1, "self.0.items"),
            (2, "other.items"),
            (1, "Log::lines"),
        ];
        let mut steps = locks.map(|(id, class)| FailureStep {
            object_id: Some(id),
            class: Some(class.to_owned()),
            ..FailureStep::default()
        });
        give_each_lock_one_name(&mut steps);
        assert_eq!(
            steps.map(|step| step.class.unwrap()),
            ["Pool::items", "Pool::items", "other.items", "Log::lines"]
        );
    }
}
