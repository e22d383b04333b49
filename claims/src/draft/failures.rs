//! The facts of a failed run by which a draft tells one bug from another.

use std::collections::BTreeSet;

use interlock_model_runner::internal::story::{Action, Site, Step};

use super::progress::Symptom;
use crate::Status;
use crate::execution::Observed;

/// The files and lines of the two steps of a race.
pub(super) type Racers = BTreeSet<(String, u32)>;

pub(super) fn symptom(run: &Observed) -> Option<Symptom> {
    let story = run.execution.iter().flat_map(|run| &run.story);
    let panics = story
        .flat_map(|story| &story.steps)
        .filter(|step| step.action == Action::Panic);
    let site = panics
        .take(1)
        .flat_map(|step| &step.calls)
        .find(|site| !site.dependency);
    (run.status == Status::Fail).then(|| match run.hangs() {
        true => Symptom::Hang,
        false => Symptom::of_panic(&reason(run), site.and_then(|it| it.code.as_deref())),
    })
}

/// Returns the calls in the story of a failed run.
pub(super) fn sites(run: &Observed) -> impl Iterator<Item = &Site> {
    let story = run.execution.iter().flat_map(|run| &run.story);
    story
        .flat_map(|story| &story.steps)
        .flat_map(|step| &step.calls)
}

/// Returns the name of the object that the two steps of a run's race are about.
pub(super) fn raced_object(run: &Observed) -> Option<String> {
    let story = run.execution.as_ref()?.story.as_ref()?;
    story.objects[story.steps[story.race?.early].object?]
        .name
        .clone()
}

pub(super) fn racers(run: &Observed) -> Option<Racers> {
    let racers = Racers::from_iter(racing_sites(run).map(|site| (site.file.clone(), site.line)));
    (!racers.is_empty()).then_some(racers)
}

/// Returns the two steps of a run's race, its waits that never end, and the steps that are in their way.
fn decisive_steps(run: &Observed) -> Vec<&Step> {
    let Some(story) = run.execution.as_ref().and_then(|run| run.story.as_ref()) else {
        return Vec::new();
    };
    let racing = story.race.iter().flat_map(|race| [race.early, race.late]);
    let stuck = story.stuck.iter().flat_map(|stuck| {
        let causes = stuck.peers.iter().filter_map(|peer| peer.step);
        causes.chain([stuck.step])
    });
    racing.chain(stuck).map(|at| &story.steps[at]).collect()
}

/// Returns the innermost call in the code under test of each of those steps.
pub(super) fn symptom_sites(run: &Observed) -> impl Iterator<Item = &Site> {
    let steps = decisive_steps(run).into_iter();
    steps.filter_map(|step| {
        step.calls
            .iter()
            .find(|site| !site.test && !site.dependency)
    })
}

/// Returns the innermost calls of the two steps of a run's race.
pub(super) fn racing_sites(run: &Observed) -> impl Iterator<Item = &Site> {
    let story = run.execution.iter().flat_map(|run| &run.story);
    story.flat_map(|story| {
        let steps = story.race.iter().flat_map(|race| [race.early, race.late]);
        steps.filter_map(|at| story.steps[at].calls.first())
    })
}

/// Returns the first line of the reason why a run did not pass.
pub(super) fn reason(run: &Observed) -> String {
    let failure = run
        .execution
        .as_ref()
        .and_then(|run| run.failure.as_deref());
    let text = run.status.reason().or(failure).unwrap_or_default();
    text.lines().next().unwrap_or_default().to_owned()
}
