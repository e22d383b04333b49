//! Finds where the old and the fixed code part under the schedule that fails.
//!
//! Both builds run that schedule, and give the steps in the function that is the fix. Steps are compared by what they do,
//! not by their lines, so code that has only moved into a helper is the same. If the old `drop` clears a bit and notifies,
//! and the new one does that and then unlocks, the runs part after the notification, and the unlock is the fix.

use std::mem::discriminant;
use std::ops::Range;

use interlock_model_runner::internal::story::Story;
use similar::{Algorithm, DiffTag, capture_diff_slices};

use super::trials::Session;
use crate::execution::Observed;
use crate::{ControlMode, Method, Restoration};

/// The first difference between the steps of a function in two runs.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Parting {
    /// The function's symbol.
    pub function: String,
    /// Its steps in the old code.
    pub old: Story,
    /// Its steps in the fixed code.
    pub new: Story,
    /// The steps of `old` that `new` lacks there. All before them are in both.
    pub only_old: Range<usize>,
    /// The steps that `new` has in their place.
    pub only_new: Range<usize>,
}

impl Session<'_> {
    /// Runs the schedule of a `failure` with the old code and with the fix, which is in the function `symbol`.
    pub(super) fn parting(
        &mut self,
        method: &Method,
        by: &Restoration,
        failure: &Observed,
        symbol: &str,
    ) -> Option<Parting> {
        let (test, mut options) = method.search()?;
        let mut watches = self.fix.draft.fix.iter().flat_map(|fix| &fix.watches);
        let file = watches.find(|watch| watch.function == symbol)?.file.clone();
        options.schedule = Some(failure.search.as_ref()?.schedule.clone()?);
        options.follows = Some((file, symbol.to_owned()));
        let method = Method::ExploredTest(test.clone(), options);

        self.means.runner.say(&format!(
            "comparing the steps of `{symbol}` with and without the fix"
        ));
        self.means.runner.prepare(&[&method], ControlMode::Skip);
        let new = self.means.runner.observed(&method, None).search?.followed?;
        let old = self.observe(&[&method], by).pop()?.search?.followed?;
        Parting::of(symbol, old, new)
    }
}

impl Parting {
    fn of(function: &str, mut old: Story, mut new: Story) -> Option<Parting> {
        // Namesakes are numbered within one story, so their numbers mean nothing in the other.
        let objects = old.objects.iter_mut().chain(&mut new.objects);
        for name in objects.filter_map(|object| object.name.as_mut()) {
            name.truncate(name.find(" #").unwrap_or(name.len()));
        }

        let edits = capture_diff_slices(Algorithm::Myers, &deeds(&old), &deeds(&new));
        let first = edits.iter().find(|edit| edit.tag() != DiffTag::Equal)?;
        Some(Parting {
            function: function.to_owned(),
            only_old: first.old_range(),
            only_new: first.new_range(),
            old,
            new,
        })
    }
}

/// Returns each step's kind, operation and object.
fn deeds(story: &Story) -> Vec<String> {
    Vec::from_iter(story.steps.iter().map(|step| {
        let object = step.object.and_then(|at| story.objects[at].name.as_deref());
        format!(
            "{:?} {} {object:?}",
            discriminant(&step.action),
            step.method
        )
    }))
}

#[cfg(test)]
mod tests {
    use interlock_model_runner::internal::story::Step;

    use super::*;

    fn parts(old: &str, new: &str) -> Option<[Range<usize>; 2]> {
        let [old, new] = [old, new].map(|methods| Story {
            steps: Vec::from_iter(methods.split_whitespace().map(|method| Step {
                method: method.to_owned(),
                ..Step::default()
            })),
            ..Story::default()
        });
        Parting::of("f", old, new).map(|it| [it.only_old, it.only_new])
    }

    #[test]
    fn runs_part_at_their_first_difference() {
        assert_eq!(
            parts("clear notify", "clear notify unlock"),
            Some([2..2, 2..3])
        );
        assert_eq!(
            parts("lock load store send", "lock add send join"),
            Some([1..3, 1..2])
        );
        assert_eq!(parts("load store", "load store"), None);
    }
}
