//! Runs the tests that checks name, and turns their verdicts into statuses.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use interlock_model_runner::{RunOptions, TestBinaries, TestTarget, TestVerdict};

use super::runner::Site;
use super::{
    Execution, ExecutionKind, ExecutionResult, NoRun, Observed, Recording, portable, shell_word,
};
use crate::base::nearest::{did_you_mean, nearest};
use crate::checks::outcome::Status;
use crate::{Method, Restoration, RestoredBug, TestCheck};

/// The number of runs of a test that is kept at an earlier commit, if they are quick.
const N_RUNS_MAX: usize = 5;

/// The test binaries that have been built, and their runs.
#[derive(Default)]
pub(super) struct Tests {
    built: BTreeMap<(TestTarget, BuildKind), Result<Built, String>>,
    runs: BTreeMap<Request, (TestVerdict, Duration)>,
    /// The builds whose programs a copy may have replaced in the shared directory.
    displaced: BTreeSet<(TestTarget, BuildKind)>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum BuildKind {
    Plain,
    Recorded,
}

struct Built {
    binaries: TestBinaries,
    recording: Option<Box<dyn Recording>>,
}

/// The environment variable and value that switch a bug on.
pub(super) type Switch = (String, String);

/// A test to run.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Request {
    test: TestCheck,
    kind: BuildKind,
    switch: Option<Switch>,
}

impl Request {
    /// Returns the run that a check asks for, unless it is no test or needs the overlay.
    pub(super) fn of(method: &Method) -> Option<Request> {
        let (test, kind) = match method {
            Method::Test(test) => (test.clone(), BuildKind::Plain),
            Method::RecordedTest(test) => (test.clone(), BuildKind::Recorded),
            _ => return None,
        };
        Some(Request {
            test,
            kind,
            switch: None,
        })
    }

    /// Returns the request with the bug switched on, if it has a switch.
    pub(super) fn under(mut self, bug: Option<&RestoredBug>) -> Result<Request, &'static str> {
        self.switch = switch_of(bug)?;
        Ok(self)
    }

    fn build(&self) -> (TestTarget, BuildKind) {
        (self.test.target.clone(), self.kind)
    }

    fn command(&self, site: &Site) -> String {
        let switch = self.switch.iter();
        let mut words: Vec<String> = switch
            .map(|(variable, bug)| format!("{variable}={}", shell_word(bug)))
            .collect();
        words.push(match self.kind {
            BuildKind::Plain => "cargo test".to_owned(),
            BuildKind::Recorded => "cargo interlock test --fail-on warn".to_owned(),
        });
        let arguments = site.workspace.test_arguments(&self.test.target);
        words.extend(arguments.iter().map(|word| shell_word(word)));
        words.push(format!("-- --exact {}", shell_word(&self.test.name)));
        words.join(" ")
    }
}

impl Tests {
    pub(super) fn run(&mut self, site: &Site, requests: Vec<Request>) {
        for request in &requests {
            if !self.runs.contains_key(request) && self.displaced.remove(&request.build()) {
                self.built.remove(&request.build());
            }
            let built = self.built.entry(request.build());
            built.or_insert_with(|| build(site, &request.test.target, request.kind));
        }
        let requests: BTreeSet<Request> = requests.into_iter().collect();
        let new: Vec<(&Request, &Built)> = requests
            .iter()
            .filter(|request| !self.runs.contains_key(request))
            .filter_map(|request| Some((request, self.find(request).ok()?.0)))
            .collect();

        // A plain counter: each index is taken once, and nothing else is ordered by it.
        let next = AtomicUsize::new(0);
        let take = || new.get(next.fetch_add(1, Ordering::Relaxed));
        let run = |(request, built): &(&Request, &Built)| {
            site.say(&request.command(site));
            ((*request).clone(), run_repeatedly(site, built, request))
        };
        let done: Vec<(Request, (TestVerdict, Duration))> = std::thread::scope(|scope| {
            let work = || std::iter::from_fn(take).map(run).collect::<Vec<_>>();
            let n_workers = site.run.jobs.min(new.len());
            let workers: Vec<_> = (0..n_workers).map(|_| scope.spawn(work)).collect();
            let joined = workers.into_iter().map(|worker| worker.join());
            joined
                .flat_map(|done| done.unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
                .collect()
        });
        self.runs.extend(done);
    }

    /// Makes the next run ask cargo again, which puts this tree's programs back in their place.
    pub(super) fn note_build_of_copy(&mut self) {
        let plain = self
            .built
            .keys()
            .filter(|(_, kind)| *kind == BuildKind::Plain);
        self.displaced.extend(plain.cloned());
    }

    /// Builds a target, and returns the names of its tests.
    pub(super) fn listed(
        &mut self,
        site: &Site,
        target: &TestTarget,
    ) -> Result<BTreeSet<String>, String> {
        let built = self.built.entry((target.clone(), BuildKind::Plain));
        let built = built.or_insert_with(|| build(site, target, BuildKind::Plain));
        let tests = built.as_ref().map_err(String::clone)?.binaries.tests();
        Ok(tests.map(|(name, _)| name.to_owned()).collect())
    }

    pub(super) fn package(&self, request: &Request) -> Option<&str> {
        Some(self.find(request).ok()?.1)
    }

    /// Returns the time that a test took without any bug.
    pub(super) fn duration(&self, request: &Request) -> Option<Duration> {
        Some(self.runs.get(request)?.1)
    }

    /// Returns the result of a run. A hang may be the machine's fault, so it counts as a failure
    /// only if `bug` expects it.
    pub(super) fn observed(
        &self,
        site: &Site,
        request: &Request,
        bug: Option<&RestoredBug>,
    ) -> Observed {
        let symptom = bug.and_then(|bug| bug.symptom.as_deref());
        if let (Some(Err(why)), BuildKind::Plain) = (self.built.get(&request.build()), request.kind)
        {
            return Observed::without_run(&NoRun::Unbuilt(why.clone()));
        }
        let verdict = match (self.find(request), self.runs.get(request)) {
            (Ok(_), Some((verdict, _))) => verdict,
            (Ok(_), None) => return Observed::nothing("the test gave no result"),
            (Err(why), _) => return Observed::nothing(why),
        };
        let name = &request.test.name;
        let (result, failure, status) = match verdict {
            TestVerdict::Passed => (ExecutionResult::Passed, None, Status::Pass),
            TestVerdict::Failed { message, output } => {
                // The harness prints the test's name, which may contain the symptom's words.
                let said = format!("{message}\n{}", output.replace(name, ""));
                let status = match symptom.filter(|symptom| !said.contains(symptom)) {
                    Some(symptom) => Status::Unresolved(format!(
                        "it fails, but without the expected text `{symptom}`: {message}"
                    )),
                    None => Status::Fail,
                };
                (ExecutionResult::Failed, Some(portable(message)), status)
            }
            TestVerdict::Hung(why) if expects_hang(bug, why) => {
                (ExecutionResult::Hung, Some(why.clone()), Status::Fail)
            }
            TestVerdict::Hung(why) => (
                ExecutionResult::Hung,
                Some(why.clone()),
                Status::Unresolved(why.clone()),
            ),
            TestVerdict::NoResult(why) => (
                ExecutionResult::NoResult,
                None,
                Status::Unresolved(portable(why)),
            ),
            _ => return Observed::nothing("the test's verdict is not understood"),
        };

        let execution = Execution {
            kind: ExecutionKind::Test,
            name: name.clone(),
            bug: request.switch.as_ref().map(|(_, bug)| bug.clone()),
            summary: result.word().replace('-', " "),
            result,
            failure,
            command: request.command(site),
            ..Execution::default()
        };
        Observed::of(status, execution)
    }

    /// Returns the binaries that contain the test, and its package. The name must be unique.
    fn find(&self, request: &Request) -> Result<(&Built, &str), String> {
        let name = &request.test.name;
        let built = self.built.get(&request.build()).ok_or("it was not built")?;
        let built = built.as_ref().map_err(String::clone)?;
        let found: Vec<_> = built
            .binaries
            .tests()
            .filter(|(own, _)| own == name)
            .collect();
        match found[..] {
            [(_, package)] => Ok((built, package)),
            [] => {
                if let Some(why) = built.binaries.unlisted() {
                    return Err(format!("a binary did not list its tests: {why}"));
                }
                let all = || built.binaries.tests().map(|(own, _)| own);
                let suffix = format!("::{name}");
                let mut near: Vec<&str> = all().filter(|own| own.ends_with(&suffix)).collect();
                near.extend(nearest(name, all(), 1));
                near.dedup();
                near.truncate(3);
                Err(format!("no test is called `{name}`{}", did_you_mean(&near)))
            }
            _ => Err(format!(
                "{} binaries have a test `{name}`: add `package` or `target`",
                found.len()
            )),
        }
    }
}

/// Returns `true` if a hang, which `why` describes, is a symptom of the bug. The symptom `hung`
/// stands for any hang, however it is described.
pub(crate) fn expects_hang(bug: Option<&RestoredBug>, why: &str) -> bool {
    bug.is_some_and(|bug| match &bug.symptom {
        Some(symptom) => symptom == ExecutionResult::Hung.word() || why.contains(symptom),
        None => bug.by.keeps_tests(),
    })
}

/// Returns the switch of a control, if it has one.
pub(super) fn switch_of(bug: Option<&RestoredBug>) -> Result<Option<Switch>, &'static str> {
    let Some(Restoration::Switch { bug, variable }) = bug.map(|bug| &bug.by) else {
        return Ok(None);
    };
    let variable = variable
        .clone()
        .ok_or("`[target]` has no `bug_variable` to switch the bug on")?;
    Ok(Some((variable, bug.clone())))
}

/// Runs a test, and repeats one that is kept at an earlier commit, where it may only lose a race. For
/// a draft it must fail in every run, so that later audits can count on a failure in one of them.
fn run_repeatedly(site: &Site, built: &Built, request: &Request) -> (TestVerdict, Duration) {
    let (start, mut last) = (Instant::now(), run_one(site, built, request));
    for _ in 1..N_RUNS_MAX {
        let is_open = match last.0 {
            TestVerdict::Failed { .. } => site.is_drafting,
            TestVerdict::Passed => !site.is_drafting,
            _ => false,
        };
        if !is_open
            || site
                .timeout
                .is_none_or(|own| start.elapsed() + last.1 > own)
        {
            break;
        }
        last = run_one(site, built, request);
    }
    last
}

fn run_one(site: &Site, built: &Built, request: &Request) -> (TestVerdict, Duration) {
    let switch = request.switch.as_ref();
    let switch = switch.map(|(variable, bug)| (variable.as_str(), bug.as_str()));
    let timeout = site.timeout.unwrap_or(Duration::MAX);
    let options = RunOptions {
        budget: site.run.budget.min(timeout),
        ..site.run.clone()
    };

    let start = Instant::now();
    let (name, binaries) = (&request.test.name, &built.binaries);
    let verdict = match &built.recording {
        Some(recording) => {
            recording.judge(&|folder| binaries.run_with(name, switch, Some(folder), &options))
        }
        None => binaries.run(name, switch, &options),
    };
    match (verdict, start.elapsed()) {
        (TestVerdict::NoResult(_), took) if took >= timeout => {
            let why = format!("hung: it did not end within {} s", timeout.as_secs());
            (TestVerdict::Hung(why), took)
        }
        ended => ended,
    }
}

fn build(site: &Site, target: &TestTarget, kind: BuildKind) -> Result<Built, String> {
    let arguments = site.workspace.test_arguments(target).join(" ");
    site.say(&format!("building {} ({arguments})", site.tests_name()));
    let recording = match kind {
        BuildKind::Plain => None,
        BuildKind::Recorded => {
            let recorder = site
                .recorder
                .ok_or("this audit cannot record the locks of a test")?;
            Some(recorder(&site.workspace, target)?)
        }
    };
    let binaries = build_binaries(site, target, recording.as_deref())
        .map_err(|error| site.stopped_build().unwrap_or(error.to_string()))
        .map_err(|why| format!("failed to build the tests ({arguments}): {why}"))?;
    Ok(Built {
        binaries,
        recording,
    })
}

/// Builds on a private copy, unless this is the very `cargo test` that a manifest names. Any other build would run
/// the scripts again.
fn build_binaries(
    site: &Site,
    target: &TestTarget,
    recording: Option<&dyn Recording>,
) -> std::io::Result<TestBinaries> {
    let (mut workspace, options) = (site.workspace.clone(), site.options.build);
    let private = site.private_runs()?;
    // The builds of a temporary copy are private already.
    if !site.shared.is_for_copy() {
        let is_ordinary = site.overlay.is_none() || workspace.is_configured_as_at_root();
        if is_ordinary && !site.is_drafting && recording.is_none() {
            return TestBinaries::build_ordinary(&workspace, target, options, private.as_ref());
        } else if let Some(tools) = &site.overlay {
            workspace.make_users_build(target, options)?;
            workspace.make_builds_private(tools, &site.shared.path, options)?;
        }
    }

    // A draft always builds a copy too, so both sides share their dependencies.
    let cargo_test =
        || recording.map_or_else(|| site.shared.cargo_test(&workspace), Recording::cargo_test);
    TestBinaries::build_with(&workspace, target, options, private.as_ref(), &cargo_test)
}
