//! Finds the older tests that execute the code of a fix, by running each once.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use interlock_lints::internal::SourceLines;
use interlock_model_runner::internal::ReachingTest;
use interlock_model_runner::internal::story::Site;
use interlock_source::{Function, Workspace};

use super::fix::DraftedFix;
use super::leads::with_callers;
use super::test_choice::{FixTests, FoundTest, Origin};
use super::trials::Session;
use crate::Runner;
use crate::controls::watch::is_site_of;
use crate::events::changed_code::function_lines;
use crate::execution::NoRun;

/// The number of older tests that a stage tries, unless faults were asked for.
pub(super) const N_REACHING_MAX: usize = 5;
/// The number of test binaries that are built in search of them.
const N_TARGETS_MAX: usize = 8;
/// The number of the changed functions' nearest callers whose tests are tried too, and of the other users of their objects.
const N_CALLERS_MAX: usize = 20;

impl FixTests {
    /// Returns those of the older tests that may execute a changed function: first those that have failed, then the
    /// concurrent ones, those that execute the most, and the shortest.
    pub(super) fn reaching(
        &self,
        runner: &mut Runner,
        (after, symptoms): (&Workspace, &[Site]),
        fix: &mut DraftedFix,
    ) -> Vec<FoundTest> {
        let changed = changed_lines(after, fix);
        // One execution may miss the code that runs only under contention, and no test executes a constant.
        let nearby = [changed.clone(), nearby_lines(after, fix, symptoms)].concat();
        let mut open = Vec::from_iter(
            self.older
                .iter()
                .filter(|test| runner.is_built_from(&test.check.target, &nearby)),
        );
        let n_executed = |reach: &ReachingTest| reach.functions.range(..changed.len()).count();
        let is_wanted = |reach: &ReachingTest| {
            reach.is_concurrent
                || (n_executed(reach) > 0 && (reach.has_failed || self.tries_faults))
        };
        let mut found = Vec::new();
        let (mut n_unknown, mut n_lost) = (0, 0);
        for _ in 0..N_TARGETS_MAX {
            let Some(first) = open.first().copied() else {
                break;
            };
            if found.len() >= N_REACHING_MAX && !self.request.asks_for_faults {
                break;
            }
            let target = &first.check.target;
            let batch = Vec::from_iter(open.extract_if(.., |test| test.check.target == *target));
            let batch = self.with_generated(runner, &batch);
            let names = Vec::from_iter(batch.iter().map(|test| test.check.name.as_str()));
            match runner.reaching_tests(target, &names, &nearby) {
                Ok(reaching) => found.extend(batch.iter().filter_map(|test| {
                    let reach = reaching.get(&test.check.name)?;
                    n_unknown += usize::from(reach.has_not_run);
                    (!reach.has_not_run && is_wanted(reach)).then(|| (reach.clone(), test.clone()))
                })),
                // Nobody has asked for the older tests, so the draft goes on without them.
                Err(why) => {
                    n_lost += batch.len();
                    fix.draft
                        .remarks
                        .push(format!("skipped older tests: {why}"));
                    if matches!(why, NoRun::Unbuilt(_)) {
                        break;
                    }
                }
            }
        }
        fix.draft.left_out(
            n_unknown,
            "older test",
            "that could not be run under the scheduler",
        );
        fix.draft.left_out(
            open.len(),
            "older test",
            "in binaries that were not built (`--test NAME` tries one)",
        );

        found.sort_by_key(|(reach, _)| {
            (
                !reach.has_failed,
                !reach.is_concurrent,
                Reverse(n_executed(reach)),
                reach.work.checked_ilog2(),
            )
        });
        let n_concurrent = |tests: &[(ReachingTest, FoundTest)]| {
            tests
                .iter()
                .filter(|(it, _)| it.is_concurrent || it.has_failed)
                .count()
        };
        let n_over = n_concurrent(
            found
                .get(N_REACHING_MAX.min(self.request.limit)..)
                .unwrap_or_default(),
        );
        if let Some(outline) = &mut fix.draft.fix {
            outline.n_untried_older_tests += n_unknown + n_lost + open.len() + n_over;
        }
        let tests = found.into_iter().map(|(reach, test)| FoundTest {
            is_concurrent: reach.is_concurrent,
            has_failed: reach.has_failed,
            ..test
        });
        tests.take(self.request.limit).collect()
    }

    /// Replaces the nameless ones among the older tests of a binary by those that only the binary knows.
    fn with_generated(&self, runner: &mut Runner, batch: &[&FoundTest]) -> Vec<FoundTest> {
        let (macros, mut tests): (Vec<_>, Vec<_>) = batch
            .iter()
            .copied()
            .cloned()
            .partition(FoundTest::is_nameless);
        let listed = macros
            .first()
            .map(|first| runner.listed_tests(&first.check.target));
        // The next step reports a binary that does not build.
        for name in listed.into_iter().flatten().flatten() {
            let usages = macros
                .iter()
                .filter(|usage| name.starts_with(&usage.check.name));
            let Some(mut test) = usages.max_by_key(|usage| usage.check.name.len()).cloned() else {
                continue;
            };
            test.check.name = name;
            if tests
                .iter()
                .chain(&self.found)
                .all(|known| known.check != test.check)
            {
                tests.push(test);
            }
        }
        tests
    }
}

impl Session<'_> {
    /// Removes the tests of one binary that are seen to execute no changed function, unless they are named.
    pub(super) fn keep_related(&mut self, batch: &mut Vec<usize>) {
        let tests = &self.tests.found;
        let mut unknown = Vec::from_iter(batch.iter().map(|idx| &tests[*idx]));
        unknown.retain(|test| !matches!(test.origin, Origin::Named | Origin::Reaching));
        let unrelated = self.unrelated(&unknown);
        batch.retain(|idx| !unrelated.contains(&tests[*idx].check.name.as_str()));
        let why = "in the search with faults, for executing none of the fix";
        self.fix.draft.left_out(unrelated.len(), "test", why);
    }

    /// Returns the names of those tests of one binary that are seen to execute no changed function.
    pub(super) fn unrelated<'t>(&self, tests: &[&'t FoundTest]) -> Vec<&'t str> {
        let changed = changed_lines(self.means.workspaces.1, self.fix);
        let Some(first) = tests
            .first()
            .filter(|_| self.tests.request.explores && !changed.is_empty())
        else {
            return Vec::new();
        };
        let mut names = Vec::from_iter(tests.iter().map(|test| test.check.name.as_str()));
        let reaching = self
            .means
            .runner
            .reaching_tests(&first.check.target, &names, &changed);
        names.retain(|name| {
            reaching
                .as_ref()
                .is_ok_and(|known| !known.contains_key(*name))
        });
        names
    }
}

fn changed_lines(after: &Workspace, fix: &DraftedFix) -> Vec<SourceLines> {
    let functions = after
        .functions()
        .iter()
        .filter(|it| fix.functions.contains(&it.path));
    functions
        .map(|function| function_lines(after, function))
        .collect()
}

/// Returns the nearest callers of the changed functions, the public functions that share their objects, and the functions
/// with the `symptoms` of the witnesses.
fn nearby_lines(after: &Workspace, fix: &DraftedFix, symptoms: &[Site]) -> Vec<SourceLines> {
    let is_changed = |function: &&Function| fix.functions.contains(&function.path);
    let changed = after.functions().iter().filter(is_changed).collect();
    let callers = with_callers(after, changed).filter(|function| !is_changed(function));
    let sharing = fix
        .draft
        .fix
        .iter()
        .flat_map(|outline| &outline.leads.sharing);
    let sharing = BTreeSet::from_iter(sharing.take(N_CALLERS_MAX).map(|it| it.path.as_str()));
    let sharing = after.functions().iter().filter(|it| {
        sharing.contains(&*it.path) || symptoms.iter().any(|site| is_site_of(&it.path, site))
    });
    callers
        .take(N_CALLERS_MAX)
        .chain(sharing)
        .map(|function| function_lines(after, function))
        .collect()
}
