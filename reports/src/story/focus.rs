//! Cuts the story of a hang down to the actors that bear on some code, such as that of a fix.

use std::collections::BTreeSet;

use interlock_model_runner::internal::story::{Action, Step, Story};

/// Returns the story without the actors that only wait beside the hang. It stays whole if no step is
/// one of interest.
pub(super) fn focused(story: &Story, is_of_interest: &dyn Fn(&Step) -> bool) -> Story {
    let mut cut = story.clone();
    if story.stuck.is_empty() || !story.steps.iter().any(is_of_interest) {
        return cut;
    }
    let actors = involved(story, is_of_interest);
    let is_kept = |step: &Step| match step.action {
        Action::Spawn { actor } if !actors.contains(&actor) => false,
        _ => actors.contains(&step.actor),
    };
    cut.stuck
        .retain(|it| actors.contains(&story.steps[it.step].actor));

    let mut kept =
        BTreeSet::from_iter((0..story.steps.len()).filter(|at| is_kept(&story.steps[*at])));
    kept.extend(references(&mut cut).map(|at| *at));
    references(&mut cut).for_each(|at| *at = kept.range(..*at).count());
    cut.steps = kept.iter().map(|at| story.steps[*at].clone()).collect();
    cut
}

/// Returns the actors that hang first, race, fail or are of interest, and those that they wait for.
fn involved(story: &Story, is_of_interest: &dyn Fn(&Step) -> bool) -> BTreeSet<usize> {
    let fails = |step: &Step| {
        matches!(
            step.action,
            Action::Panic | Action::Cancel | Action::PassError | Action::Fault { .. }
        )
    };
    let racing = story.race.iter().flat_map(|race| [race.early, race.late]);
    let central = racing
        .chain([story.stuck[0].step])
        .map(|at| &story.steps[at]);
    let others = story
        .steps
        .iter()
        .filter(|it| fails(it) || is_of_interest(it));
    let mut open = Vec::from_iter(central.chain(others).map(|step| step.actor));

    let mut actors = BTreeSet::new();
    while let Some(actor) = open.pop() {
        if actors.insert(actor) {
            let waits = story
                .stuck
                .iter()
                .filter(|it| story.steps[it.step].actor == actor);
            open.extend(waits.flat_map(|wait| &wait.peers).map(|peer| peer.actor));
        }
    }
    actors
}

/// Returns every index by which a story refers to a step.
fn references(story: &mut Story) -> impl Iterator<Item = &mut usize> {
    let racing = story.race.iter_mut().flat_map(|race| {
        let further = race.first_end.iter_mut().chain(&mut race.reader);
        further.chain([&mut race.early, &mut race.late])
    });
    racing
        .chain(&mut story.unresumed)
        .chain(&mut story.beside_child)
        .chain(story.stuck.iter_mut().flat_map(|stuck| {
            let peers = stuck.peers.iter_mut().filter_map(|peer| peer.step.as_mut());
            peers.chain([&mut stuck.step])
        }))
}

#[cfg(test)]
mod tests {
    use interlock_model_runner::internal::story::{Fate, Peer, Stuck};

    use super::*;

    /// Each of four actors waits in one step, the first one for the last.
    fn hang() -> Story {
        let mut story = Story::default();
        for actor in 0..4 {
            story.steps.push(Step {
                actor,
                ..Step::default()
            });
            story.stuck.push(Stuck {
                step: actor,
                peers: Vec::new(),
            });
        }
        story.stuck[0].peers.push(Peer {
            actor: 3,
            step: Some(3),
            fate: Fate::Waits,
        });
        story
    }

    #[test]
    fn a_bystander_is_left_out_and_a_peer_keeps_its_step() {
        let cut = focused(&hang(), &|step| step.actor == 2);
        let waiting = cut.stuck.iter().map(|it| cut.steps[it.step].actor);
        assert_eq!(Vec::from_iter(waiting), [0, 2, 3]);
        assert_eq!(cut.stuck[0].peers[0].step, Some(2));
    }

    #[test]
    fn the_peer_of_a_bystander_is_no_cause() {
        let mut story = hang();
        story.stuck.swap(0, 1);
        assert!(story.tells_cause());
        assert!(!focused(&story, &|step| step.actor == 2).tells_cause());
    }

    #[test]
    fn a_story_without_a_step_of_interest_stays_whole() {
        assert_eq!(focused(&hang(), &|_| false), hang());
    }
}
