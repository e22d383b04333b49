//! Finds a form of the old code with which the tests of a fix compile, and runs them there.

use std::cmp::Reverse;

use super::trials::{Candidate, Session};
use crate::controls::undo::Kept;
use crate::execution::copies::observe_old_code;
use crate::execution::{NoRun, Observed};
use crate::{Method, Restoration, RestoredBug, Status, Undo};

/// The number of failed builds after which a group of tests is no longer split.
const N_FAILED_BUILDS_MAX: usize = 12;

/// The id of the control that puts old functions under the new types.
pub(super) const OLD_BODIES: &str = "the fix, except its types and signatures";

/// The receiver of a test's run with old code.
type OnRun<'f, 'a> = &'f mut dyn FnMut(&mut Session<'a>, &Candidate<'a>, &Restoration, &Observed);

impl<'a> Session<'a> {
    /// Runs tests of one binary with the old code. They share one build. If that fails, each half is
    /// tried without the other, so that a test which needs the fix takes no other with it.
    pub(super) fn try_without_fix(&mut self, group: &[Candidate<'a>], on_run: OnRun<'_, 'a>) {
        let methods = Vec::from_iter(group.iter().map(|candidate| &candidate.method));
        let mut is_built = false;
        for by in self.forms_of_old_code(group) {
            let is_open = |candidate: &Candidate<'_>| match is_built {
                _ if candidate.at_fix.status == Status::Fail => true,
                true => self.may_add_witness(candidate.test),
                false => self.is_worth_trying(candidate.test),
            };
            if !group.iter().any(is_open) {
                return;
            }
            // Once the tests have run, only the parent's dependencies can make a difference.
            if is_built && by.undo().is_some() {
                continue;
            }

            let runs = self.observe(&methods, &by);
            if runs.iter().any(|run| run.is_unbuilt) {
                self.n_failed_builds += 1;
                self.means.runner.say(
                    "the tests do not compile with this form of the old code (`-v` shows why)",
                );
                if is_built {
                    return;
                }
                if group.len() > 1 && self.n_failed_builds < N_FAILED_BUILDS_MAX {
                    let (first, second) = group.split_at(group.len() / 2);
                    self.try_without_fix(first, on_run);
                    return self.try_without_fix(second, on_run);
                }
            }
            is_built |= runs.iter().any(|run| run.execution.is_some());

            let mut results = Vec::from_iter(group.iter().zip(&runs));
            results.sort_by_key(|(_, run)| Reverse(clarity(run)));
            for (candidate, run) in results {
                on_run(self, candidate, &by, run);
            }
            if runs.iter().any(|run| run.status == Status::Fail) {
                return;
            }
        }
    }

    pub(super) fn observe(&mut self, methods: &[&Method], by: &Restoration) -> Vec<Observed> {
        let (means, bug) = (
            &mut self.means,
            RestoredBug {
                by: by.clone(),
                symptom: None,
            },
        );
        observe_old_code(
            (means.runner, means.copies),
            means.workspaces.1,
            methods,
            &bug,
        )
        .unwrap_or_else(|why| vec![Observed::without_run(&NoRun::Other(why)); methods.len()])
    }

    /// Returns the distinct ways to put the old code back, the most promising first.
    fn forms_of_old_code(&self, group: &[Candidate<'_>]) -> Vec<Restoration> {
        let tests = Vec::from_iter(group.iter().map(|candidate| candidate.test));
        let (workspaces, parent) = (self.means.workspaces, self.means.parent);
        let words = self.tests.words_of(workspaces.1, &tests);
        let except = |kept, id: &str| {
            // The later test's own files and helpers are no part of the fix.
            if self.tests.request.has_later_tests {
                return None;
            }
            let undo = Undo::of_fix_except(workspaces, parent, kept).ok()?;
            let whole = self
                .fix
                .whole
                .clone()
                .filter(|whole| whole.edits == undo.edits);
            Some(whole.unwrap_or(Undo {
                id: id.to_owned(),
                ..undo
            }))
        };
        let undos = [
            except(
                Kept::Additions(&words),
                "the fix, except the new code that tests need",
            ),
            self.fix.whole.clone(),
            except(Kept::Declarations, OLD_BODIES),
        ];

        let mut forms = Vec::<Restoration>::new();
        for undo in undos.into_iter().flatten() {
            if forms
                .iter()
                .filter_map(Restoration::undo)
                .all(|known| known.edits != undo.edits)
            {
                forms.push(Restoration::Undo(undo));
            }
        }
        if self.fix.whole.is_none() || self.means.changes_manifests {
            forms.push(Restoration::CommitWithTests {
                revision: parent.to_owned(),
            });
        }
        forms
    }
}

/// Ranks a run by its story: one that tells the cause is best, and then one that shows a hang.
fn clarity(run: &Observed) -> Option<(bool, bool)> {
    let story = run.execution.as_ref()?.story.as_ref()?;
    Some((story.tells_cause(), !story.stuck.is_empty()))
}
