//! Finds where the old and the fixed code part under the schedule that fails.
//!
//! Both builds run that schedule, and give the steps in the function that is the fix. Steps are compared by what they do,
//! not by their lines, so code that has only moved into a helper is the same. If the old `drop` clears a bit and notifies,
//! and the new one does that and then unlocks, the runs part after the notification, and the unlock is the fix.
//!
//! A step that one version takes earlier than the other has *moved*. The old run then says who ran between its two places.

use std::mem::discriminant;
use std::ops::Range;

use interlock_model_runner::internal::story::{Action, Site, Step, Story};
use similar::{Algorithm, DiffOp, DiffTag, capture_diff_slices};

use super::trials::Session;
use crate::execution::Observed;
use crate::{ControlMode, Method, Restoration};

/// The length up to which a value is no address.
const VALUE_CHARS_MAX: usize = 5;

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
    /// The first step that the fix has moved, if another actor ran between its places.
    pub moved: Option<MovedStep>,
}

/// A step that a fix has moved past another actor's.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct MovedStep {
    /// The old run, with the steps of others that met those of the function.
    pub run: Story,
    /// The moved step.
    pub step: usize,
    /// `true` if the fixed code takes it earlier.
    pub is_earlier: bool,
    /// The other actor's step.
    pub between: usize,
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
        options.follows = Some((file.clone(), symbol.to_owned()));
        let method = Method::ExploredTest(test.clone(), options);

        self.means.runner.say(&format!(
            "comparing the steps of `{symbol}` with and without the fix"
        ));
        self.means.runner.prepare(&[&method], ControlMode::Skip);
        let new = self.means.runner.observed(&method, None).search?.followed?;
        let old = self.observe(&[&method], by).pop()?.search?.followed?;
        let is_in_function = |site: &Site| {
            site.file == file && format!("::{symbol}").ends_with(&format!("::{}", site.function))
        };
        Parting::of(symbol, (old, new), &|step| {
            step.calls.iter().any(is_in_function)
        })
    }
}

impl Parting {
    fn of(
        function: &str,
        (mut old, mut new): (Story, Story),
        is_own: &dyn Fn(&Step) -> bool,
    ) -> Option<Parting> {
        // Namesakes are numbered within one story, so their numbers mean nothing in the other.
        let objects = old.objects.iter_mut().chain(&mut new.objects);
        for name in objects.filter_map(|object| object.name.as_mut()) {
            name.truncate(name.find(" #").unwrap_or(name.len()));
        }

        // An object that only one version has may be renamed in the other.
        let [old_names, new_names] = [&old, &new]
            .map(|story| Vec::from_iter(story.objects.iter().filter_map(|it| it.name.clone())));
        let mut common = old_names;
        common.retain(|name| new_names.contains(name));
        let deeds = |story: &Story| deeds(story, &common);

        new.steps.retain(is_own);
        let moved = (0..old.actors.len())
            .find_map(|actor| MovedStep::of((&old, &new), actor, is_own, &deeds));
        old.steps.retain(is_own);

        let edits = capture_diff_slices(Algorithm::Myers, &deeds(&old), &deeds(&new));
        let first = edits.iter().find(|edit| edit.tag() != DiffTag::Equal)?;
        Some(Parting {
            function: function.to_owned(),
            only_old: first.old_range(),
            only_new: first.new_range(),
            old,
            new,
            moved,
        })
    }
}

impl MovedStep {
    /// Compares the steps of one actor of the `old` run with those of its namesake.
    fn of(
        (old, new): (&Story, &Story),
        actor: usize,
        is_own: &dyn Fn(&Step) -> bool,
        deeds: &dyn Fn(&Story) -> Vec<String>,
    ) -> Option<Self> {
        let [then, now] = [old, new].map(|story| {
            let is_actors = |(at, _): &(usize, String)| {
                let step = &story.steps[*at];
                is_own(step) && story.actors[step.actor].name == old.actors[actor].name
            };
            let own = deeds(story).into_iter().enumerate().filter(is_actors);
            own.unzip::<_, _, Vec<_>, Vec<_>>()
        });
        let ((steps, old_deeds), (_, new_deeds)) = (then, now);
        let mut edits = capture_diff_slices(Algorithm::Myers, &old_deeds, &new_deeds);
        edits.retain(|edit| edit.tag() != DiffTag::Equal);

        edits
            .iter()
            .flat_map(|edit| edit.old_range())
            .find_map(|from| {
                let has_it =
                    |edit: &&DiffOp| new_deeds[edit.new_range()].contains(&old_deeds[from]);
                let to = edits.iter().find(has_it)?.old_range().start;
                let passed = match to <= from {
                    true => steps[to]..steps[from],
                    false => steps[from]..steps[to - 1],
                };
                Some(MovedStep {
                    between: passed.rev().find(|at| old.steps[*at].actor != actor)?,
                    run: old.clone(),
                    step: steps[from],
                    is_earlier: to <= from,
                })
            })
    }
}

/// Returns each step's kind, operation, written value and object. Only the objects with these `names` are told apart.
fn deeds(story: &Story, names: &[String]) -> Vec<String> {
    Vec::from_iter(story.steps.iter().map(|step| {
        let object = step.object.and_then(|at| story.objects[at].name.as_ref());
        let object = object.filter(|name| names.contains(name));
        let value = match &step.action {
            // A sum depends on the steps of others, and an address on the build.
            Action::Write { after, .. } if !step.method.starts_with("fetch_") => {
                Some(after).filter(|it| it.len() <= VALUE_CHARS_MAX)
            }
            _ => None,
        };
        let kind = discriminant(&step.action);
        format!("{kind:?} {} {value:?} {object:?}", step.method)
    }))
}

#[cfg(test)]
mod tests {
    use interlock_model_runner::internal::story::{Actor, ActorKind};

    use super::*;

    /// Compares two runs of method names. Those in capitals are another actor's, outside the function.
    fn parting(old: &str, new: &str) -> Option<Parting> {
        let actor = |name: &str| Actor {
            name: name.to_owned(),
            kind: ActorKind::Thread,
            task: None,
            spawned: Vec::new(),
        };
        let [old, new] = [old, new].map(|methods| Story {
            actors: vec![actor("own"), actor("other")],
            steps: Vec::from_iter(methods.split_whitespace().map(|method| Step {
                actor: usize::from(method.starts_with(char::is_uppercase)),
                method: method.split('=').next().unwrap().to_owned(),
                action: Action::Write {
                    before: String::new(),
                    after: method.split('=').nth(1).unwrap_or_default().to_owned(),
                },
                ..Step::default()
            })),
            ..Story::default()
        });
        Parting::of("f", (old, new), &|step| step.actor == 0)
    }

    fn parts(old: &str, new: &str) -> Option<[Range<usize>; 2]> {
        parting(old, new).map(|it| [it.only_old, it.only_new])
    }

    #[test]
    fn a_moved_step_comes_with_whoever_ran_between_its_places() {
        let between = |old: &str, new: &str| {
            let moved = parting(old, new)?.moved?;
            Some(moved.run.steps[moved.between].method.clone())
        };
        let load = Some("LOAD".to_owned());
        assert_eq!(between("lock send LOAD store", "lock store send"), load);
        assert_eq!(between("clear LOAD add join", "add join clear"), load);
        assert_eq!(between("lock LOAD send store", "lock store send"), None);
        assert_eq!(between("send LOAD store", "send swap"), None);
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
        assert_eq!(
            parts("store=2 send", "store=1 send add"),
            Some([0..1, 0..1])
        );
    }
}
