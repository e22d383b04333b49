//! The parts of a failure's report around its story, which models and explored tests share.

use interlock_model_runner::internal::story::Story;
use interlock_model_runner::internal::{Diagnosis, Failure, FailureKind, ModelRun, Note, NoteKind};

use crate::model::text::{is_overlaid, table};
use crate::model::words::{
    STEP_HEADER, causes, diagnosis_lines, left_out, message, shown_notes, step_rows,
};
use crate::text::annotation::{RepositoryPath, first_place};

/// The notes on how a failure was found. They do not help to understand it.
const TOPICS_OF_THE_SEARCH: [&str; 5] = [
    "no-first-mistake",
    "not-simplified",
    "order-undecided",
    "partial-steps",
    "regression",
];

/// Returns the way in which a test failed. A story names those who wait in a deadlock.
pub(crate) fn headline(failure: &Failure) -> String {
    let is_told = failure
        .story
        .as_ref()
        .is_some_and(|it| !it.stuck.is_empty());
    let has_victim = failure.harm.as_ref().is_some_and(|harm| harm != "hang");
    let whole = message(failure);
    if !is_told || failure.kind != FailureKind::Deadlock || has_victim || failure.scenario.is_some()
    {
        return whole;
    }
    Vec::from_iter(["deadlock!"].into_iter().chain(whole.lines().skip(1))).join("\n")
}

/// Returns the place of a failure's annotation: that of its last fault, whose handling is at stake, or else a line of its
/// race or cycle, or else its last step.
pub(crate) fn place_of_failure(failure: Option<&Failure>, path: RepositoryPath<'_>) -> String {
    let places = Vec::from_iter(failure.into_iter().flat_map(places_of_failure));
    first_place(places.iter().map(|(file, line)| (file, *line)), path)
}

/// Returns the candidates for that place, the best first.
pub(crate) fn places_of_failure(failure: &Failure) -> Vec<(Option<String>, Option<u32>)> {
    let decisive = failure.story.iter().flat_map(Story::decisive_steps);
    let mut sites = Vec::from_iter(
        decisive
            .flat_map(|step| &step.calls)
            .filter(|site| !site.dependency),
    );
    sites.sort_by_key(|site| site.test);

    let mut places = Vec::from_iter(
        failure
            .faults
            .iter()
            .rev()
            .map(|it| (it.file.clone(), it.line)),
    );
    places.extend(
        sites
            .iter()
            .map(|site| (Some(site.file.clone()), Some(site.line))),
    );
    places.extend(
        failure
            .steps
            .iter()
            .rev()
            .map(|it| (it.file.clone(), it.line)),
    );
    places
}

/// Returns the causes of a run's result, and the notes that help with its failure.
pub(crate) fn helpful_remarks(run: &ModelRun) -> Vec<String> {
    let has_race = run
        .failure
        .iter()
        .flat_map(|it| &it.story)
        .any(|it| it.race.is_some());
    let helps = |note: &&Note| match &note.kind {
        NoteKind::Topic(topic) if matches!(topic.as_str(), "changed-order" | "virtual-clock") => {
            !has_race
        }
        NoteKind::Topic(topic) => !TOPICS_OF_THE_SEARCH.contains(&topic.as_str()),
        NoteKind::FirstExecution => !has_race,
        _ => true,
    };
    let mut remarks = causes(run);
    remarks.extend(shown_notes(run).filter(helps).map(Note::to_string));
    remarks
}

/// Returns the test's output under its heading.
pub(crate) fn output_lines(failure: &Failure) -> Vec<String> {
    diagnosis_lines(&further_output(failure))
}

/// Returns the test's output, unless it has only the panics or the error of the failure's message.
pub(crate) fn further_output(failure: &Failure) -> Diagnosis {
    let diagnosis = &failure.diagnosis;
    if !diagnosis.is_whole_output && diagnosis.repeats_message {
        return Diagnosis::default();
    }
    Diagnosis {
        explanation: Vec::new(),
        ..diagnosis.clone()
    }
}

/// Says that a model's story, which has only the last steps and the holders, is not all.
pub(crate) fn untold_steps(run: &ModelRun) -> Option<String> {
    let failure = run.failure.as_ref().filter(|_| !is_overlaid(run))?;
    let (n_told, n_steps) = (
        failure.story.as_ref()?.steps.len() as u64,
        failure.n_steps(),
    );
    (n_told < n_steps).then(|| format!("{n_told} of {n_steps} steps; the replay shows more"))
}

/// Returns the table of steps and the whole account of a hang, from which a story is a choice.
pub(crate) fn table_lines(failure: &Failure) -> Vec<String> {
    let mut lines = Vec::new();
    if !failure.steps.is_empty() {
        let mut rows = vec![STEP_HEADER.map(str::to_owned)];
        rows.extend(step_rows(failure));
        lines = table(&rows, &[0]);
        let actors = failure.story.iter().flat_map(|story| &story.actors);
        let renamed = actors.filter_map(|actor| {
            let task = actor.task.as_ref().filter(|task| **task != actor.name)?;
            Some(format!("{task} is `{}`", actor.name))
        });
        let legend = Vec::from_iter(renamed).join(", ");
        lines.extend((!legend.is_empty()).then_some(legend));
        lines.extend(left_out(failure));
        lines.extend(
            failure
                .steps_file
                .iter()
                .map(|file| format!("all steps: {file}")),
        );
    }
    if !lines.is_empty() && !failure.diagnosis.explanation.is_empty() {
        lines.push(String::new());
    }
    lines.extend(failure.diagnosis.explanation.iter().cloned());
    lines
}
