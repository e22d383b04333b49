//! The checked command line of `test --explore` or `run --explore`, and the commands that repeat a part of it.

use std::ffi::OsString;
use std::num::NonZero;
use std::time::Duration;

use anyhow::Context;
use humantime::format_duration;
use interlock_claims::shell_word;
use interlock_model_runner::internal::{
    CargoTest, FaultKinds, ModelRun, OrdinaryBuild, PAIR_SEPARATOR, SCHEDULED_PLATFORMS, Subject,
    TargetFilter, TargetKind,
};
use interlock_model_runner::{FoundModel, ModelWorkspace, RunOptions, Shard};
use interlock_reports::internal::{ExploreStyle, counted};

use crate::args::{
    CargoTestArgs, ExploreArgs, LibtestArgs, ModelBuildArgs, ModelLimitArgs, OverlaySearchArgs,
    PackageArgs, ProgramArgs, RunArgs, SuiteArgs, TestArgs,
};
use crate::exit_code::UsageError;
use crate::model::{self, Built};
use crate::model_overlay::is_instrumented;
use crate::output::wants_color;

/// The default of `--time-limit`. It is far above the default budget, so that a busy machine changes no
/// verdict.
pub(crate) const TIME_LIMIT: Duration = Duration::from_secs(600);

/// All that the command line asks for.
pub(super) struct Request {
    pub(super) explore: ExploreArgs,
    pub(super) suite: SuiteArgs,
    /// The build. Its selection has only names, and none if it is the whole workspace.
    pub(super) build: ModelBuildArgs,
    pub(super) libtest: LibtestArgs,
    pub(super) no_run: bool,
    pub(super) is_for_nextest: bool,
    /// The values of `--format`.
    pub(super) formats: Vec<String>,
    pub(super) style: ExploreStyle,
    /// The selection of packages, as it was typed.
    packages: PackageArgs,
    /// The user's workspace. The build may use a mirror of it.
    pub(super) workspace: ModelWorkspace,
    hang_after: Option<Duration>,
    n_threads: Option<usize>,
}

impl Request {
    pub(super) fn of_tests(args: &TestArgs) -> anyhow::Result<Request> {
        let (cargo, libtest) = args.run.build.for_exploring()?;
        if args.nextest && cargo.cargo.profile.is_some() {
            let text = "--explore reads no profile of nextest: leave out --profile, or replace --nextest with `--pairs 0` to name a profile of cargo";
            return Err(UsageError(text.to_owned()).into());
        }
        let mut request = Request::new(&args.run, args.explore.clone(), cargo, libtest)?;
        // Nextest gives cargo no filter, with which that would build other targets.
        request.build.test_name.take_if(|_| args.nextest);
        Ok(Request {
            suite: SuiteArgs {
                // Nextest gives each test a process of its own.
                pairs: args.suite.pairs.or(args.nextest.then_some(0)),
                ..args.suite.clone()
            },
            is_for_nextest: args.nextest,
            ..request
        })
    }

    pub(super) fn of_program(args: &ProgramArgs) -> anyhow::Result<Request> {
        let (cargo, arguments) = args.run.build.for_exploring_program()?;
        let mut request = Request::new(
            &args.run,
            args.explore.clone(),
            cargo,
            LibtestArgs::default(),
        )?;
        let (package, target) = only_program(&request.workspace)?;
        let default_run = request
            .workspace
            .default_run(&request.build.selection.packages);
        request.build.is_only_program = request.build.targets.is_empty() && default_run.is_none();
        request.build.selection = PackageArgs {
            packages: vec![package],
            ..PackageArgs::default()
        };
        request.build.targets = vec![target];
        request.build.program = Some(arguments);
        Ok(request)
    }

    fn new(
        run: &RunArgs,
        explore: ExploreArgs,
        cargo: CargoTestArgs,
        libtest: LibtestArgs,
    ) -> anyhow::Result<Request> {
        let needs_run = explore.accept || explore.replay.is_some() || !run.format.is_empty();
        if needs_run && (cargo.no_run || libtest.list) {
            let text =
                "--no-run and --list run no test, so they take no --accept, --replay or --format";
            return Err(UsageError(text.to_owned()).into());
        }

        // The run would pass with a few tests that happen to have `io` in their names.
        if explore.faults == Some(None)
            && let Some(word) = libtest
                .filters
                .iter()
                .find(|word| word.parse::<FaultKinds>().is_ok())
        {
            return Err(UsageError(format!(
                "write `--faults={word}` to choose the kinds of fault, or `--faults={} {word}` to filter the tests",
                FaultKinds::standard()
            )).into());
        }

        let mut build = ModelBuildArgs {
            explores: true,
            overlay: true,
            builds_together: true,
            targets: cargo.target_filters(),
            passed_on: cargo.passed_on(),
            test_name: cargo.filters.first().cloned(),
            manifest_path: cargo.manifest_path,
            cargo: cargo.cargo,
            selection: cargo.selection.clone(),
            target: cargo.target,
            quiet: cargo.quiet,
            also: explore.also.clone(),
            search: OverlaySearchArgs {
                max_delay: explore.max_delay,
                keep_runtime: explore.keep_runtime,
                ..OverlaySearchArgs::default()
            },
            ..ModelBuildArgs::default()
        };
        if !is_instrumented(&build) {
            return Err(unsupported_platform().into());
        }
        build.typed = Some(cargo_options(&build));
        build.only_builds = cargo.no_run;
        let workspace = select_packages(&mut build)?;

        Ok(Request {
            style: ExploreStyle {
                color: wants_color(libtest.color.or(cargo.color).unwrap_or_default()),
                terse: cargo.quiet || libtest.quiet,
                verbose: cargo.verbose > 0,
            },
            n_threads: test_threads(&libtest)?.map(NonZero::get).or(cargo.jobs),
            explore,
            suite: SuiteArgs::default(),
            build,
            libtest,
            no_run: cargo.no_run,
            is_for_nextest: false,
            formats: run.format.clone(),
            packages: cargo.selection,
            workspace,
            hang_after: run.hang_after,
        })
    }

    pub(super) fn is_program(&self) -> bool {
        self.build.program.is_some()
    }

    /// Returns the number of pairs for each binary, unless the budget decides.
    pub(super) fn n_pairs(&self) -> anyhow::Result<Option<usize>> {
        let runs_alone = self.is_program() || self.has_one_thread()?;
        let configured = crate::config::load(&self.workspace.root)?.n_pairs;
        Ok(self.suite.pairs.or(runs_alone.then_some(0)).or(configured))
    }

    /// Returns `true` if the tests of each binary would run one after another.
    pub(super) fn has_one_thread(&self) -> anyhow::Result<bool> {
        Ok(test_threads(&self.libtest)? == NonZero::new(1))
    }

    pub(super) fn seed(&self) -> u64 {
        self.explore.seed.unwrap_or(0)
    }

    pub(super) fn faults(&self) -> FaultKinds {
        match self.explore.faults {
            Some(kinds) => kinds.unwrap_or_else(FaultKinds::standard),
            None => FaultKinds::default(),
        }
    }

    pub(super) fn shard(&self) -> Shard {
        self.suite.shard.unwrap_or_default()
    }

    /// Returns `true` if the command line chooses packages or targets.
    pub(super) fn narrows_build(&self) -> bool {
        self.packages.narrows()
            || self
                .build
                .targets
                .iter()
                .any(|filter| *filter != TargetFilter::All)
    }

    /// Returns the note on the members that cargo leaves out by default in the root of a workspace.
    pub(super) fn unselected_members(&self) -> Option<String> {
        let n_selected = self.build.selection.packages.len();
        let is_in_root = std::env::current_dir().is_ok_and(|here| here == self.workspace.root);
        (n_selected > 0 && is_in_root && !self.packages.narrows() && !self.is_program()).then(|| {
            let members = counted(self.workspace.n_members() - n_selected, "member");
            format!("as under cargo, {members} of the workspace ran no test; `--workspace` selects all")
        })
    }

    pub(super) fn run_options(&self, built: &Built) -> RunOptions {
        let defaults = model::options(built, &ModelLimitArgs::default(), None, self.shard());
        RunOptions {
            budget: self.explore.time_limit.unwrap_or(TIME_LIMIT),
            silence: self.hang_after.unwrap_or(defaults.silence),
            memory_bytes: self.explore.memory.unwrap_or(defaults.memory_bytes),
            jobs: self.n_threads.unwrap_or(defaults.jobs),
            ..defaults
        }
    }

    /// Builds the programs that `cargo test` would, if these tests may start them.
    pub(super) fn build_programs(&self, tests: &[FoundModel]) -> anyhow::Result<()> {
        self.ordinary_build()
            .build_programs(tests)
            .context("failed to build the programs that the tests may start")
    }

    /// Returns the build that `cargo test` would make.
    pub(super) fn ordinary_build(&self) -> OrdinaryBuild<'_> {
        let cargo = &self.build.cargo;
        OrdinaryBuild {
            workspace: &self.workspace,
            features: cargo.feature_names(),
            no_default_features: cargo.no_default_features,
            options: cargo.build_options(self.build.quiet),
        }
    }

    /// Returns the arguments with which `cargo test` runs the same tests, unless this command stands for another.
    pub(super) fn cargo_test(&self) -> Option<CargoTest> {
        let is_part = self.suite.since.is_some() || self.shard() != Shard::WHOLE;
        // The output of the last run does not reach stdout, and may be all that is left of a file.
        if is_part || self.is_for_nextest || self.libtest.nocapture {
            return None;
        }
        let build = &self.build;
        let mut cargo = Vec::from_iter(build.test_name.iter().map(OsString::from));
        cargo.extend(build.typed.iter().flatten().cloned());
        cargo.extend(build.targets.iter().map(|filter| filter.to_string().into()));
        Some(CargoTest {
            cargo,
            harness: self.selecting_arguments(),
        })
    }

    /// Returns the command that explores the same tests with `seed` and further `flags`.
    pub(super) fn command(&self, seed: u64, flags: &[&str]) -> String {
        let mut words = self.typed_build().to_shell_words();
        words.extend(self.search_words(seed));
        words.extend(self.suite.shard.map(|shard| format!("--shard {shard}")));
        words.extend(
            self.suite
                .since
                .iter()
                .map(|revision| format!("--since {}", shell_word(revision))),
        );
        words.extend(self.suite.pairs.map(|n| format!("--pairs {n}")));
        words.extend(flags.iter().map(ToString::to_string));
        let libtest = self.libtest_words();
        if !libtest.is_empty() {
            words.push("--".to_owned());
            words.extend(libtest);
        }
        self.command_line(words)
    }

    /// Returns the command that lists the tests of the selected targets.
    pub(super) fn list_command(&self) -> String {
        let mut words = self.typed_build().to_shell_words();
        words.push("-- --list".to_owned());
        self.command_line(words)
    }

    /// Returns the command that explores the only program of the selected packages.
    pub(super) fn program_command(&self) -> Option<String> {
        let (_, TargetFilter::Named(TargetKind::Bin | TargetKind::Example, _)) =
            only_program(&self.workspace).ok()?
        else {
            return None;
        };
        let words = self.typed_build().to_shell_words();
        Some(
            format!("cargo interlock run --explore {}", words.join(" "))
                .trim_end()
                .to_owned(),
        )
    }

    /// Returns the command that replays the failure of `run`, if it has a token.
    pub(super) fn replay_command(&self, test: &FoundModel, run: &ModelRun) -> Option<String> {
        Some(self.replay_with(test, &run.replay_argument()?))
    }

    pub(super) fn replay_with(&self, test: &FoundModel, argument: &str) -> String {
        let mut words = self.target_words(test, false);
        let separator = if argument.starts_with('-') { '=' } else { ' ' };
        words.push(format!("--replay{separator}{}", shell_word(argument)));
        self.command_line(words)
    }

    /// Returns the command that searches only the test, pair or program of a run.
    pub(super) fn search_command(
        &self,
        test: &FoundModel,
        run: &ModelRun,
        needs_faults: bool,
    ) -> String {
        let mut words = self.target_words(test, needs_faults);
        let path = &test.id.path;
        let paths = match run.subject {
            Subject::Program => return self.command_line(words),
            Subject::Pair => Vec::from_iter(path.split(PAIR_SEPARATOR)),
            Subject::Test => vec![path.as_str()],
        };
        words.push("-- --exact".to_owned());
        if paths.iter().any(|path| path.starts_with('-')) {
            words.push("--".to_owned());
        }
        words.extend(paths.into_iter().map(shell_word));
        self.command_line(words)
    }

    /// Puts the command before its options, and a program's own arguments after them.
    fn command_line(&self, mut words: Vec<String>) -> String {
        let arguments: &[OsString] = self.build.program.as_deref().unwrap_or_default();
        words.extend((!arguments.is_empty()).then(|| "--".to_owned()));
        words.extend(
            arguments
                .iter()
                .map(|word| shell_word(&word.to_string_lossy())),
        );
        let command = if self.is_program() { "run" } else { "test" };
        format!("cargo interlock {command} --explore {}", words.join(" "))
    }

    /// Returns the options of a command that builds only the target of `test`. It keeps the selected members, which
    /// decide the features, and the options that widen a search, because without them the test may pass with its bug.
    fn target_words(&self, test: &FoundModel, needs_faults: bool) -> Vec<String> {
        let mut build = self.typed_build();
        build.targets = vec![test.target_filter()];
        let mut words = build.to_shell_words();
        if self.explore.tolerate_faults {
            words.push("--faults --tolerate-faults".to_owned());
        } else if needs_faults {
            words.push("--faults".to_owned());
        }
        words.extend(self.delay_option());
        words
    }

    fn delay_option(&self) -> Option<String> {
        let delay = format_duration(self.explore.max_delay?).to_string();
        Some(format!("--max-delay {}", shell_word(&delay)))
    }

    fn typed_build(&self) -> ModelBuildArgs {
        ModelBuildArgs {
            selection: self.packages.clone(),
            ..self.build.clone()
        }
    }

    /// Returns the options on which a verdict depends.
    fn search_words(&self, seed: u64) -> Vec<String> {
        let explore = &self.explore;
        let mut words = Vec::from_iter(explore.faults.map(|kinds| match kinds {
            Some(kinds) => format!("--faults={kinds}"),
            None => "--faults".to_owned(),
        }));
        words.extend(
            explore
                .tolerate_faults
                .then(|| "--tolerate-faults".to_owned()),
        );
        words.extend(explore.all_failures.then(|| "--all-failures".to_owned()));
        words.extend((seed != 0).then(|| format!("--seed {seed}")));
        words.extend(explore.executions.map(|n| format!("--executions {n}")));
        words.extend(explore.steps.map(|n| format!("--steps {n}")));
        for (option, time) in [
            ("--time-limit", explore.time_limit),
            ("--hang-after", self.hang_after),
        ] {
            words.extend(time.map(|time| match time.subsec_millis() {
                0 => format!("{option} {}s", time.as_secs()),
                _ => format!("{option} {}ms", time.as_millis()),
            }));
        }
        words.extend(self.delay_option());
        words.extend(
            explore
                .memory
                .map(|bytes| format!("--memory {}KiB", bytes >> 10)),
        );
        words.extend(explore.keep_runtime.then(|| "--keep-runtime".to_owned()));
        words
    }

    fn libtest_words(&self) -> Vec<String> {
        let threads = self
            .libtest
            .test_threads
            .map(|n| format!("--test-threads {n}"));
        let selecting = self.selecting_arguments();
        threads
            .into_iter()
            .chain(selecting.iter().map(|word| shell_word(word)))
            .collect()
    }

    /// Returns the arguments of the test harness that choose the tests.
    fn selecting_arguments(&self) -> Vec<String> {
        let libtest = &self.libtest;
        let mut words = Vec::new();
        for (is_on, flag) in [
            (libtest.exact, "--exact"),
            (libtest.ignored, "--ignored"),
            (libtest.include_ignored, "--include-ignored"),
        ] {
            words.extend(is_on.then(|| flag.to_owned()));
        }
        for skipped in &libtest.skip {
            words.extend(["--skip".to_owned(), skipped.clone()]);
        }
        if libtest.filters.iter().any(|filter| filter.starts_with('-')) {
            words.push("--".to_owned());
        }
        words.extend(libtest.filters.iter().cloned());
        words
    }
}

/// Returns the options of cargo in a build as it was typed, without those that select targets.
fn cargo_options(build: &ModelBuildArgs) -> Vec<OsString> {
    let mut options = Vec::new();
    for (option, value) in [
        (
            "--manifest-path",
            build.manifest_path.as_ref().map(OsString::from),
        ),
        (
            "--target-dir",
            build.cargo.target_dir.as_ref().map(OsString::from),
        ),
        (
            "--target",
            build
                .target
                .as_ref()
                .map(|target| OsString::from(&target.triple)),
        ),
    ] {
        options.extend(value.into_iter().flat_map(|value| [option.into(), value]));
    }
    let flags = [
        build.selection.flags(),
        build.cargo.flags(),
        build.passed_on.clone(),
    ];
    options.extend(flags.into_iter().flatten().map(OsString::from));
    options
}

/// Returns the package and the target that `cargo run` would run.
fn only_program(workspace: &ModelWorkspace) -> Result<(String, TargetFilter), UsageError> {
    let programs = workspace.programs();
    let choices = programs
        .iter()
        .map(|(package, target)| match workspace.n_members() {
            1 => format!("`{target}`"),
            _ => format!("`-p {package} {target}`"),
        });
    match &programs[..] {
        [program] => Ok(program.clone()),
        [] => Err(UsageError("the selected packages have no binary\n  help: `--example NAME` explores an example, and `cargo interlock test --explore` the tests".to_owned())),
        _ => Err(UsageError(format!("there are several programs; choose one of {}", Vec::from_iter(choices).join(", ")))),
    }
}

fn unsupported_platform() -> UsageError {
    UsageError(format!(
        "`test --explore` runs only on {}\n  help: install and run it in a container: docker \
         run --rm -it -v \"${{PWD}}:/src\" -w /src rust\n  help: `cargo interlock model run \
         --overlay` runs here, with replacements for std and tokio that find fewer bugs",
        SCHEDULED_PLATFORMS.join(" and ")
    ))
}

/// Selects the members that `cargo test` would, and checks that they have the named targets.
fn select_packages(build: &mut ModelBuildArgs) -> anyhow::Result<ModelWorkspace> {
    let takes_default = build.selection == PackageArgs::default();
    *build = model::with_package_names(build.clone())?;
    let mut workspace =
        ModelWorkspace::load(build.manifest_path.as_deref()).map_err(model::usage)?;
    if takes_default {
        build.selection.packages = workspace.default_members().to_vec();
    }
    let names = &mut build.selection.packages;
    workspace.check_members(names).map_err(model::usage)?;
    names.sort();
    names.dedup();
    if names.len() == workspace.n_members() {
        names.clear();
    }

    workspace.flags = build.cargo_flags();
    for filter in &build.targets {
        if filter.must_match() && !workspace.has_target(filter) {
            return Err(UsageError(format!(
                "`{filter}` matches no target of the selected packages"
            ))
            .into());
        }
    }
    Ok(workspace)
}

/// Returns the number of parallel tests that the user has set, in either of libtest's ways.
fn test_threads(libtest: &LibtestArgs) -> Result<Option<NonZero<usize>>, UsageError> {
    match (libtest.test_threads, std::env::var("RUST_TEST_THREADS")) {
        (None, Ok(text)) => text.parse().map(Some).map_err(|_| {
            UsageError(format!(
                "RUST_TEST_THREADS is `{text}`, which is not a positive number"
            ))
        }),
        (given, _) => Ok(given),
    }
}
