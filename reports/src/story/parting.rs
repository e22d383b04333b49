//! The sentences on where the old and the fixed code part under one schedule.

use std::ops::Range;

use interlock_claims::internal::Parting;
use interlock_model_runner::internal::story::Story;

use super::words::{action, actor, code, last_segments};

/// The number of steps that are told of each side.
const STEPS_MAX: usize = 3;

pub(crate) fn parting_sentences(parting: &Parting) -> String {
    let function = code(last_segments(&parting.function, 2));
    let mut text = match parting.only_old.start.checked_sub(1) {
        Some(last) => format!(
            "Under the failing schedule, both versions of {function} do the same up to this step: {}.",
            steps(&parting.old, &(last..last + 1))
        ),
        None => format!(
            "Under the failing schedule, the two versions of {function} differ from their first step."
        ),
    };
    for (version, story, only) in [
        ("old", &parting.old, &parting.only_old),
        ("fixed", &parting.new, &parting.only_new),
    ] {
        if !only.is_empty() {
            text += &format!(
                " Only the {version} code has this next: {}.",
                steps(story, only)
            );
        }
    }
    if let Some(moved) = &parting.moved {
        let [step, between] =
            [moved.step, moved.between].map(|at| steps(&moved.run, &(at..at + 1)));
        let direction = if moved.is_earlier { "earlier" } else { "later" };
        text += &format!(
            " The fixed code takes this step {direction}: {step}. In the old run, this came between its two places: {between}."
        );
    }
    text
}

fn steps(story: &Story, range: &Range<usize>) -> String {
    let told = range.clone().take(STEPS_MAX).map(|at| {
        let step = &story.steps[at];
        let is_new_actor = at == range.start || story.steps[at - 1].actor != step.actor;
        let who = is_new_actor.then(|| format!(" ({})", actor(story, step.actor)));
        let within = step
            .calls
            .first()
            .map(|site| format!(" in {}", code(&site.function)));
        action(story, at) + &within.unwrap_or_default() + &who.unwrap_or_default()
    });
    let more = (range.len() > STEPS_MAX).then(|| "and more".to_owned());
    Vec::from_iter(told.chain(more)).join("; ")
}
