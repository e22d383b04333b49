//! The checked command line of `test --explore`, and the commands that repeat a part of it.

use std::num::NonZero;
use std::time::Duration;

use anyhow::Context;
use humantime::format_duration;
use interlock_claims::shell_word;
use interlock_model_runner::internal::{
    FaultKinds, ModelRun, OrdinaryBuild, SCHEDULED_PLATFORMS, TargetFilter,
};
use interlock_model_runner::{FoundModel, ModelWorkspace, RunOptions, Shard};
use interlock_reports::internal::ExploreStyle;

use crate::args::{
    ExploreArgs, LibtestArgs, ModelBuildArgs, ModelLimitArgs, OverlaySearchArgs, PackageArgs,
    TestArgs,
};
use crate::exit_code::UsageError;
use crate::model::{self, Built};
use crate::model_overlay::is_instrumented;
use crate::output::wants_color;

/// The default of `--time-limit`. It is far above the default budget, so that a busy machine changes no
/// verdict.
pub(crate) const TIME_LIMIT: Duration = Duration::from_secs(600);

const COMMAND: &str = "cargo interlock test --explore";

/// All that the command line asks for.
pub(super) struct Request {
    pub(super) explore: ExploreArgs,
    /// The build. Its selection has only names, and none if it is the whole workspace.
    pub(super) build: ModelBuildArgs,
    pub(super) libtest: LibtestArgs,
    pub(super) no_run: bool,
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
    pub(super) fn new(args: &TestArgs) -> anyhow::Result<Request> {
        let (cargo, libtest) = args.run.build.for_exploring()?;
        let explore = args.explore.clone();
        let needs_run = explore.accept || explore.replay.is_some() || !args.run.format.is_empty();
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
            targets: cargo.target_filters(),
            passed_on: cargo.passed_on(),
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
        let workspace = select_packages(&mut build)?;

        Ok(Request {
            style: ExploreStyle {
                color: wants_color(libtest.color.or(cargo.color).unwrap_or_default()),
                terse: cargo.quiet || libtest.quiet,
                verbose: cargo.verbose > 0,
            },
            n_threads: test_threads(&libtest)?.map(NonZero::get).or(cargo.jobs),
            explore,
            build,
            libtest,
            no_run: cargo.no_run,
            formats: args.run.format.clone(),
            packages: cargo.selection,
            workspace,
            hang_after: args.run.hang_after,
        })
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
        self.explore.shard.unwrap_or_default()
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

    /// Returns the command that explores the same tests with `seed` and further `flags`.
    pub(super) fn command(&self, seed: u64, flags: &[&str]) -> String {
        let mut words = self.typed_build().to_shell_words();
        words.extend(self.search_words(seed));
        words.extend(self.explore.shard.map(|shard| format!("--shard {shard}")));
        words.extend(flags.iter().map(ToString::to_string));
        let libtest = self.libtest_words();
        if !libtest.is_empty() {
            words.push("--".to_owned());
            words.extend(libtest);
        }
        format!("{COMMAND} {}", words.join(" "))
    }

    /// Returns the command that lists the tests of the selected targets.
    pub(super) fn list_command(&self) -> String {
        let mut words = self.typed_build().to_shell_words();
        words.push("-- --list".to_owned());
        format!("{COMMAND} {}", words.join(" "))
    }

    /// Returns the command that replays the failure of `run`, if it has a token.
    pub(super) fn replay_command(&self, test: &FoundModel, run: &ModelRun) -> Option<String> {
        Some(self.replay_with(test, &run.replay_argument()?))
    }

    pub(super) fn replay_with(&self, test: &FoundModel, argument: &str) -> String {
        let start = self.target_command(test, false);
        format!("{start} --replay {}", shell_word(argument))
    }

    /// Returns the start of a command that builds no more than `test` needs. It keeps the options
    /// that widen a search, because without them the test may pass with its bug.
    pub(super) fn target_command(&self, test: &FoundModel, needs_faults: bool) -> String {
        let mut build = self.typed_build();
        build.targets = vec![test.target_filter()];
        // The meaning of a feature depends on the selected packages.
        if self.workspace.n_members() > 1
            && build.cargo.features.is_empty()
            && !build.cargo.all_features
        {
            build.selection = PackageArgs {
                packages: vec![test.id.package.clone()],
                ..PackageArgs::default()
            };
        }
        let mut words = build.to_shell_words();
        if self.explore.tolerate_faults {
            words.push("--faults --tolerate-faults".to_owned());
        } else if needs_faults {
            words.push("--faults".to_owned());
        }
        words.extend(self.delay_option());
        format!("{COMMAND} {}", words.join(" "))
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
        let libtest = &self.libtest;
        let mut words = Vec::new();
        for (is_on, flag) in [
            (libtest.exact, "--exact"),
            (libtest.ignored, "--ignored"),
            (libtest.include_ignored, "--include-ignored"),
        ] {
            words.extend(is_on.then(|| flag.to_owned()));
        }
        words.extend(libtest.test_threads.map(|n| format!("--test-threads {n}")));
        for skipped in &libtest.skip {
            words.push(format!("--skip {}", shell_word(skipped)));
        }
        if libtest.filters.iter().any(|filter| filter.starts_with('-')) {
            words.push("--".to_owned());
        }
        words.extend(libtest.filters.iter().map(|filter| shell_word(filter)));
        words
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
