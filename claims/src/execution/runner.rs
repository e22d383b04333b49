//! Builds and runs the models and tests of one workspace, each at most once.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use interlock_lints::internal::SourceLines;
use interlock_model_runner::internal::{
    CargoFlags, PrivateRuns, Reach, ReachingTest, SharedFolder,
};
use interlock_model_runner::{
    BuildOptions, Instrumentation, ModelWorkspace, RunOptions, Shard, Suite, TestTarget,
    can_instrument,
};

use super::explored_runs::{ExploredTests, SavedSchedules, SearchRequest};
use super::model_runs::Models;
use super::test_runs::{Request, Tests};
use super::{Environment, NoRun, Observed, Recorder, instrumented_build};
use crate::base::built_files::file_digests;
use crate::{ControlMode, Method, Restoration, RestoredBug, Status, TestCheck};

/// The environment variables that change how code is built, or how much a test explores.
const VARIABLES: [&str; 6] = [
    "CARGO_BUILD_RUSTFLAGS",
    "CARGO_BUILD_TARGET",
    "CARGO_ENCODED_RUSTFLAGS",
    "INTERLOCK_SCALE",
    "LOOM_MAX_PREEMPTIONS",
    "RUSTFLAGS",
];

/// The time after which a test that is kept at an earlier commit hangs: this many times as long as
/// it takes today, and at least [`TIMEOUT_MIN`].
const TIMEOUT_FACTOR: u32 = 10;
const TIMEOUT_MIN: Duration = Duration::from_secs(15);
/// The least of that time for a test that has passed a search of the same code. The search skips every sleep, so the test
/// may only be slow.
const TIMEOUT_MIN_AFTER_PASS: Duration = Duration::from_secs(60);

/// The options for building and running models and tests.
#[derive(Clone, Debug)]
pub struct RunnerOptions {
    /// The options passed to cargo.
    pub build: BuildOptions,
    /// The model suites that the workspace's configuration declares.
    pub suites: Vec<Suite>,
    /// The time budget of each model and test.
    pub budget: Duration,
    /// The maximum time that a process may show no sign of life.
    pub silence: Duration,
    /// The memory limit per process.
    pub memory_bytes: u64,
    /// The number of processes that run in parallel.
    pub jobs: usize,
    /// The receiver of progress messages.
    pub say: fn(&str),
}

/// The models and tests of a workspace, with the results that are known so far. Audits of one
/// workspace share a runner, so that common evidence runs once.
pub struct Runner {
    site: Result<Site, String>,
    models: Models,
    tests: Tests,
    explored: ExploredTests,
    /// The results in copies, by a description of the change and the check.
    in_copies: BTreeMap<String, Observed>,
    /// A file lock that keeps other audits out of the build directories for copies.
    lock: Option<File>,
}

/// A workspace and the settings for running its code.
pub(super) struct Site {
    pub(super) workspace: ModelWorkspace,
    pub(super) options: RunnerOptions,
    pub(super) run: RunOptions,
    /// The target directory for tests, which the workspace shares with its copies.
    pub(super) shared: SharedFolder,
    pub(super) saved: SavedSchedules,
    /// The outer limit on the time of a counted search.
    pub(super) search_limit: Duration,
    /// The tools for tests under the overlay.
    pub(super) overlay: Option<Instrumentation>,
    pub(super) recorder: Option<Recorder>,
    /// The time after which a test hangs, even if it is busy.
    pub(super) timeout: Option<Duration>,
    /// `true` if the runs choose the tests for a manifest.
    pub(super) is_drafting: bool,
    /// `true` if the workspace is a copy in which a control has put a bug back.
    has_bug: bool,
    /// `true` if cargo prints nothing about changed copies, whose errors are not the user's.
    hides_builds_of_copies: bool,
}

impl Runner {
    /// Creates a runner for the workspace in `root`. If cargo cannot read the workspace, every
    /// check that needs it is unresolved.
    #[must_use]
    pub fn new(root: &Path, options: RunnerOptions) -> Runner {
        Runner::of(Site::load(root, options, None))
    }

    /// Returns the runner with the tools that overlaid and recorded tests need.
    #[doc(hidden)]
    #[must_use]
    pub fn with_tools(mut self, overlay: Instrumentation, recorder: Recorder) -> Runner {
        if let Ok(site) = &mut self.site {
            site.overlay = Some(overlay);
            site.recorder = Some(recorder);
        }
        self
    }

    /// Returns the runner with flags for all its builds.
    #[doc(hidden)]
    #[must_use]
    pub fn with_flags(mut self, flags: CargoFlags) -> Runner {
        if let Ok(site) = &mut self.site {
            site.workspace.flags = flags;
        }
        self
    }

    /// Returns a runner for which a kept test fails at an earlier commit only if it does so reliably.
    #[doc(hidden)]
    #[must_use]
    pub fn for_drafting(mut self) -> Runner {
        if let Ok(site) = &mut self.site {
            site.is_drafting = true;
        }
        self
    }

    /// Returns a runner that hides cargo's output while it builds a changed copy.
    #[doc(hidden)]
    #[must_use]
    pub fn with_silent_copies(mut self) -> Runner {
        if let Ok(site) = &mut self.site {
            site.hides_builds_of_copies = true;
        }
        self
    }

    /// Returns the runner with the schedules that searches try first, and their limit on time.
    #[doc(hidden)]
    #[must_use]
    pub fn with_search(mut self, saved: SavedSchedules, time_limit: Duration) -> Runner {
        if let Ok(site) = &mut self.site {
            site.saved = saved;
            site.search_limit = time_limit;
        }
        self
    }

    /// Returns `true` if tests can run under the scheduler here.
    pub(crate) fn can_explore(&self) -> bool {
        self.site
            .as_ref()
            .is_ok_and(|site| site.overlay.is_some() && can_instrument(&site.workspace.root))
    }

    /// Returns `true` if the workspace is itself a copy.
    pub(crate) fn is_in_copy(&self) -> bool {
        self.site
            .as_ref()
            .is_ok_and(|site| site.shared.is_for_copy())
    }

    pub(crate) fn say(&self, text: &str) {
        if let Ok(site) = &self.site {
            site.say(text);
        }
    }

    /// Builds a target as a draft first runs it, and returns the names of its tests.
    pub(crate) fn listed_tests(&mut self, target: &TestTarget) -> Result<BTreeSet<String>, NoRun> {
        let site = self
            .site
            .as_ref()
            .map_err(|why| NoRun::Other(why.clone()))?;
        if !self.can_explore() {
            return self.tests.listed(site, target).map_err(NoRun::Unbuilt);
        }
        let (_, tests) = instrumented_build::build(site, target)?;
        Ok(tests.into_iter().map(|test| test.id.path).collect())
    }

    /// Returns `false` if none of this code is in the packages from which a target is built.
    pub(crate) fn is_built_from(&self, target: &TestTarget, code: &[SourceLines]) -> bool {
        let (Ok(Site { workspace, .. }), Some(package)) = (&self.site, &target.package) else {
            return !code.is_empty();
        };
        let folders = workspace.source_folders(package);
        code.iter().any(|code| {
            folders
                .iter()
                .any(|folder| workspace.root.join(&code.file).starts_with(folder))
        })
    }

    /// Runs the named tests of a target once, and returns those that execute one of the `changed` functions
    /// or have given no result.
    pub(crate) fn reaching_tests(
        &self,
        target: &TestTarget,
        names: &[&str],
        changed: &[SourceLines],
    ) -> Result<BTreeMap<String, ReachingTest>, NoRun> {
        let site = self
            .site
            .as_ref()
            .map_err(|why| NoRun::Other(why.clone()))?;
        let (_overlay, mut tests) = instrumented_build::build(site, target)?;
        tests.retain(|test| names.contains(&test.id.path.as_str()));
        site.say("running the tests once, to see which execute the fix");
        let reach = Reach::of(&tests, changed, &site.search_options())
            .map_err(|error| NoRun::Other(error.to_string()))?;
        let seen = reach
            .tests
            .into_iter()
            .filter(|(_, test)| !test.functions.is_empty() || test.has_not_run);
        Ok(seen.map(|(id, test)| (id.path, test)).collect())
    }

    fn of(site: Result<Site, String>) -> Runner {
        Runner {
            site,
            models: Models::default(),
            tests: Tests::default(),
            explored: ExploredTests::default(),
            in_copies: BTreeMap::new(),
            lock: None,
        }
    }

    /// Waits until no other audit builds a copy of this workspace. A copy must be written after
    /// this call, or cargo could take another audit's later build for up to date.
    pub fn reserve_copies(&mut self) {
        if let (None, Ok(site)) = (&self.lock, &self.site) {
            let file = File::create(site.workspace.target.join("copies.lock"));
            match file.and_then(|file| file.lock().map(|()| file)) {
                Ok(file) => self.lock = Some(file),
                Err(error) => self.site = Err(format!("failed to lock the build folder: {error}")),
            }
        }
    }

    /// Creates a runner for a changed copy of the workspace. It builds inside this workspace's
    /// target directory, so that dependencies are built once.
    #[must_use]
    pub fn for_copy(&self, root: &Path) -> Runner {
        let site = self.site.as_ref().map_err(String::clone).and_then(|site| {
            let mut options = site.options.clone();
            // The change may add a dependency, and the copy's lock file is thrown away.
            options.build.locked = false;
            let mut copy = Site::load(root, options, Some(site.workspace.target.join("copies")))?;
            copy.workspace.flags = site.workspace.flags.clone();
            let shared = site.shared.for_copy(&copy.workspace, copy.options.build);
            if let Some(tools) = &site.overlay {
                (copy.workspace)
                    .make_builds_private(tools, &shared.path, copy.options.build)
                    .map_err(|error| {
                        format!("failed to keep a copy's build from your files: {error}")
                    })?;
            }
            Ok(Site {
                shared,
                saved: site.saved.clone(),
                search_limit: site.search_limit,
                overlay: site.overlay.clone(),
                recorder: site.recorder,
                is_drafting: site.is_drafting,
                hides_builds_of_copies: site.hides_builds_of_copies,
                ..copy
            })
        });
        Runner::of(site)
    }

    /// Returns the results of `methods` in the copy that `make` writes, which has `bug` or is
    /// unchanged. A copy that the two describe in full is made only once.
    pub(crate) fn observe_in_copy(
        &mut self,
        methods: &[&Method],
        bug: Option<&RestoredBug>,
        make: impl FnOnce() -> Result<PathBuf, String>,
    ) -> Result<Vec<Observed>, String> {
        let keys = Vec::from_iter(methods.iter().map(|method| key_in_copy(method, bug)));
        let known = keys
            .iter()
            .map(|key| self.in_copies.get(key.as_ref()?).cloned());
        if let Some(known) = known.collect() {
            return Ok(known);
        }

        self.tests.note_build_of_copy();
        let (mut runner, keeps_tests) = (
            self.for_copy(&make()?),
            bug.is_some_and(|own| own.by.keeps_tests()),
        );
        if let (Ok(site), true) = (&mut runner.site, keeps_tests) {
            let today = methods
                .iter()
                .filter_map(|own| self.tests.duration(&Request::of(own)?));
            let has_passed_search = |test: &TestCheck| {
                let key = key_in_copy(&Method::OverlaidTest(test.clone()), bug);
                let search = key.and_then(|key| self.in_copies.get(&key));
                search.is_some_and(|it| it.status == Status::Pass)
            };
            let least = match methods
                .iter()
                .filter_map(|it| it.test())
                .any(has_passed_search)
            {
                true => site.run.budget.clamp(TIMEOUT_MIN, TIMEOUT_MIN_AFTER_PASS),
                false => TIMEOUT_MIN,
            };
            site.timeout = today.max().map(|own| least.max(own * TIMEOUT_FACTOR));
        }
        if let Ok(site) = &mut runner.site {
            site.has_bug = bug.is_some();
            site.workspace.flags.is_silent = site.hides_builds_of_copies;
        }
        runner.prepare(methods, ControlMode::Skip);
        let observed = Vec::from_iter(methods.iter().map(|own| runner.observed(own, bug)));
        for (key, result) in keys.into_iter().zip(&observed) {
            // The test may build once the others are left out.
            if let Some(key) = key.filter(|_| !result.is_unbuilt || methods.len() == 1) {
                self.in_copies.insert(key, result.clone());
            }
        }
        Ok(observed)
    }

    /// Runs the models and tests of `methods` in parallel, unless they have run already. A model's
    /// twins run with it, if controls run.
    pub(crate) fn prepare(&mut self, methods: &[&Method], control_mode: ControlMode) {
        let Ok(site) = &self.site else { return };
        let (mut models, mut tests, mut searches) = (Vec::new(), Vec::new(), Vec::new());
        for method in methods {
            match method {
                Method::Model(model) => models.push(model),
                Method::OverlaidTest(_) | Method::ExploredTest(..) => {
                    searches.extend(SearchRequest::of(method))
                }
                _ => tests.extend(Request::of(method)),
            }
        }
        self.tests.run(site, tests);
        self.explored.run(site, &searches);
        self.models.run(site, &models, control_mode);
    }

    /// Runs tests with bugs switched on, in parallel.
    pub(crate) fn prepare_switched(&mut self, runs: &[(&Method, &RestoredBug)]) {
        let requests = runs
            .iter()
            .filter_map(|(method, bug)| Request::of(method)?.under(Some(bug)).ok());
        if let Ok(site) = &self.site {
            self.tests.run(site, requests.collect());
            let searches = runs
                .iter()
                .filter_map(|(method, bug)| SearchRequest::of(method)?.under(Some(bug)).ok());
            self.explored.run(site, &Vec::from_iter(searches));
        }
    }

    /// Returns the result of a prepared check. With `bug`, it is the result under that control, and
    /// only a failure with the expected symptom has the status `Fail`.
    pub(crate) fn observed(&self, method: &Method, bug: Option<&RestoredBug>) -> Observed {
        let site = match &self.site {
            Ok(site) => site,
            Err(why) => return Observed::nothing(why),
        };
        if let Some(request) = SearchRequest::of(method) {
            return match request.under(bug) {
                Ok(request) => self.explored.observed(site, &request, bug),
                Err(why) => Observed::nothing(why),
            };
        }
        let symptom = bug.and_then(|bug| bug.symptom.as_deref());
        match (method, bug.map(|bug| (bug, &bug.by))) {
            (Method::Model(model), Some((_, Restoration::Switch { bug, .. }))) => {
                self.models.twin(site, model, bug)
            }
            (Method::Model(model), _) => self.models.observed(site, model, symptom),
            _ => match Request::of(method).map(|own| own.under(bug)) {
                Some(Ok(request)) => self.tests.observed(site, &request, bug),
                Some(Err(why)) => Observed::nothing(why),
                None => Observed::nothing("it is not executed"),
            },
        }
    }

    /// Describes the circumstances in which `methods` ran. `bug_variables` are the environment
    /// variables that switch bugs on.
    pub(crate) fn environment(
        &self,
        methods: &[&Method],
        bug_variables: &BTreeSet<&str>,
    ) -> Option<Environment> {
        let site = self.site.as_ref().ok()?;
        let root = &site.workspace.root;
        let packages = methods.iter().filter_map(|method| match method {
            Method::Model(model) => self.models.package(model),
            Method::OverlaidTest(_) | Method::ExploredTest(..) => {
                self.explored.package(&SearchRequest::of(method)?)
            }
            _ => self.tests.package(&Request::of(method)?),
        });
        let folders: BTreeSet<String> = packages
            .flat_map(|package| site.workspace.source_folders(package))
            .map(|folder| relative(&folder, root))
            .collect();
        let folders: Vec<String> = folders.into_iter().collect();

        let names = VARIABLES.iter().chain(bug_variables);
        let variables: BTreeMap<String, String> = names
            .filter_map(|name| Some(((*name).to_owned(), std::env::var(name).ok()?)))
            .collect();
        let n_processors = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
        let (os, arch) = (std::env::consts::OS, std::env::consts::ARCH);
        Some(Environment {
            rustc: rustc(root).unwrap_or_else(|| "an unknown compiler".to_owned()),
            machine: format!("{os} {arch}, {n_processors} processors"),
            variables,
            files: file_digests(root, &folders),
            folders,
            ..Environment::default()
        })
    }
}

impl Site {
    /// Returns the options of a search, for which time is only an outer limit.
    pub(super) fn search_options(&self) -> RunOptions {
        RunOptions {
            budget: self.search_limit,
            ..self.run.clone()
        }
    }

    /// Returns the means to keep plain tests and models from the user's files, if there are any here.
    pub(super) fn private_runs(&self) -> std::io::Result<Option<PrivateRuns>> {
        let Some(tools) = &self.overlay else {
            return Ok(None);
        };
        let mut private = PrivateRuns::prepare(&self.workspace, tools, self.options.build)?;
        if let Some(private) = &mut private {
            private.has_bug = self.has_bug;
            private.checks_servers = self.is_drafting;
        }
        Ok(private)
    }

    /// Returns the reason why the tool has stopped the last build, if it has. A draft would only say that it has failed.
    pub(super) fn stopped_build(&self) -> Option<String> {
        let reason = interlock_model_runner::internal::take_stopped_build(&self.workspace.root)?;
        if self.is_drafting {
            self.say(&format!("note: {reason}"));
        }
        Some(reason)
    }

    fn load(root: &Path, options: RunnerOptions, target: Option<PathBuf>) -> Result<Site, String> {
        let mut workspace = ModelWorkspace::load(Some(&root.join("Cargo.toml")))
            .map_err(|error| error.to_string())?;
        if let Some(target) = &target {
            workspace.target.clone_from(target);
        }
        let folder = workspace.target.join("lines");
        std::fs::create_dir_all(&folder)
            .map_err(|error| format!("failed to make the folder {}: {error}", folder.display()))?;

        let scale = std::env::var("INTERLOCK_SCALE").ok();
        let run = RunOptions {
            budget: options.budget,
            silence: options.silence,
            memory_bytes: options.memory_bytes,
            jobs: options.jobs,
            shard: Shard::WHOLE,
            scale: scale
                .filter(|scale| scale == "full")
                .unwrap_or_else(|| "ci".to_owned()),
            folder,
            root: workspace.root.clone(),
        };
        Ok(Site {
            shared: SharedFolder::of(&workspace),
            saved: SavedSchedules::new(),
            search_limit: options.budget,
            workspace,
            options,
            run,
            overlay: None,
            recorder: None,
            timeout: None,
            is_drafting: false,
            has_bug: false,
            hides_builds_of_copies: false,
        })
    }

    /// Returns the name of the tests that this site builds.
    pub(super) fn tests_name(&self) -> &'static str {
        if self.has_bug {
            "the tests with the old code"
        } else {
            "the tests"
        }
    }

    pub(super) fn say(&self, text: &str) {
        if !self.options.build.quiet {
            (self.options.say)(text);
        }
    }
}

/// Returns the name of a check's result in a copy, if `bug` describes that copy in full. A draft's
/// trial and its audit get the same name, although the audit's check has the failing schedule.
fn key_in_copy(method: &Method, bug: Option<&RestoredBug>) -> Option<String> {
    let change = match bug.map(|bug| &bug.by) {
        None => String::new(),
        Some(Restoration::Undo(undo)) => undo.described(),
        Some(Restoration::CommitWithTests { revision }) => revision.clone(),
        Some(_) => return None,
    };
    let symptom = bug.map(|bug| &bug.symptom);
    Some(match SearchRequest::of(method) {
        Some(request) => format!("{change} {symptom:?} {:?}", request.search),
        None => format!("{change} {symptom:?} {method:?}"),
    })
}

/// Returns the version and host of the compiler that cargo uses in `root`.
fn rustc(root: &Path) -> Option<String> {
    let mut command = Command::new(std::env::var_os("RUSTC").unwrap_or_else(|| "rustc".into()));
    let output = command.arg("-vV").current_dir(root).output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    let host = text.lines().find_map(|line| line.strip_prefix("host: "))?;
    Some(format!("{} for {host}", text.lines().next()?))
}

/// Returns the path from `root` to `folder`, with `/` separators.
fn relative(folder: &Path, root: &Path) -> String {
    let pairs = folder.components().zip(root.components());
    let n_common = pairs.take_while(|(one, other)| one == other).count();
    let up = root.components().skip(n_common).map(|_| "..".into());
    let down = folder.iter().skip(n_common);
    let parts: Vec<_> = up.chain(down.map(|part| part.to_string_lossy())).collect();
    parts.join("/")
}
