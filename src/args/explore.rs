//! The arguments of `test --explore`: its own, those of `cargo test`, and those of libtest.

use std::ffi::OsString;
use std::num::NonZero;
use std::path::PathBuf;
use std::time::Duration;

use clap::{ArgAction, Args, Parser, value_parser};
use interlock_model_runner::Shard;
use interlock_model_runner::internal::{FaultKinds, TargetFilter, TargetKind};

use super::cargo::{Platform, jobs, platform};
use super::model::{delay, duration, size};
use super::{CargoArgs, Color, PackageArgs, RecordedBuildArgs, TargetArgs};
use crate::exit_code::UsageError;

/// The options of `cargo test` that cannot apply, each with the reason.
const REFUSED: [(&str, &str); 5] = [
    (
        "--doc",
        "doctests are not explored; `cargo test --doc` runs them",
    ),
    ("--message-format", "choose the output with `--format`"),
    (
        "--config",
        "put the setting in .cargo/config.toml or the environment, which every step of the build reads",
    ),
    (
        "-Z",
        "put the flag under `[unstable]` in .cargo/config.toml",
    ),
    ("--unit-graph", "it runs no test"),
];

/// The options that `--explore` adds to `test` and `run`.
#[derive(Args, Clone, Debug, Default)]
#[group(requires = "explores")]
#[command(next_help_heading = "Under many schedules")]
pub(crate) struct ExploreArgs {
    /// Also fail writes, cancel futures and shrink queues; KINDS is a list of io, cancel and capacity
    #[arg(long, value_name = "KINDS", require_equals = true)]
    pub(crate) faults: Option<Option<FaultKinds>>,
    /// With --faults: the assertions of all selected tests must hold after a fault too
    #[arg(long, requires = "faults")]
    pub(crate) tolerate_faults: bool,
    /// In a test of scenarios, go on after a failure, and report each distinct one
    #[arg(long)]
    pub(crate) all_failures: bool,
    /// The seed of the schedules; the same seed gives the same verdicts [default: 0]
    #[arg(long, value_name = "N")]
    pub(crate) seed: Option<u64>,
    /// How often each test runs [default: until nothing new happens, less often for a long test]
    #[arg(long, value_name = "N", value_parser = value_parser!(u64).range(1..))]
    pub(crate) executions: Option<u64>,
    /// The most steps, such as lock and atomic operations, over all runs of a test [default: 10000000]
    #[arg(long, value_name = "N", value_parser = value_parser!(u64).range(1..))]
    pub(crate) steps: Option<u64>,
    /// Give up a test that has not used its budget after this long [default: 10m]
    #[arg(long, value_name = "TIME", value_parser = duration)]
    pub(crate) time_limit: Option<Duration>,
    /// The longest time by which the clock may run ahead of a thread [default: 5ms]
    #[arg(long, value_name = "TIME", value_parser = delay)]
    pub(crate) max_delay: Option<Duration>,
    /// Run the tasks of a current-thread runtime or a `LocalSet` only in tokio's own order
    #[arg(long)]
    pub(crate) keep_runtime: bool,
    /// Treat a dependency, NAME or NAME@VERSION, as code under test, and show its steps
    #[arg(long, value_name = "PACKAGE")]
    pub(crate) also: Vec<String>,
    /// With --explore: give up a test that uses more memory than this [default: 4GiB]
    #[arg(long, value_name = "SIZE", value_parser = size)]
    pub(crate) memory: Option<u64>,
    /// Accept the tests that fail or are not explored today, so that only new ones fail the command
    #[arg(long)]
    pub(crate) accept: bool,
    /// Repeat a failure with all its output and steps: give its test's name, its token, or a file
    /// that contains the token
    #[arg(long, value_name = "NAME|TOKEN", conflicts_with_all = ["accept", "seed", "executions", "steps"])]
    pub(crate) replay: Option<String>,
    /// With --replay: start the execution under gdb
    #[arg(long, requires = "replay")]
    pub(crate) gdb: bool,
    /// With --replay: write every step to this file
    #[arg(long, value_name = "FILE", requires = "replay")]
    pub(crate) trace: Option<PathBuf>,
}

/// The options of `test --explore` that concern several tests.
#[derive(Args, Clone, Debug, Default)]
#[group(requires = "explores", conflicts_with = "replay")]
#[command(next_help_heading = "Under many schedules")]
pub(crate) struct SuiteArgs {
    /// Explore only the tests that execute code which your branch has changed since this git revision
    #[arg(long, value_name = "REV")]
    pub(crate) since: Option<String>,
    /// How many pairs of tests that share a static, a variable or a file run together, in each binary; 0 for
    /// none [default: as many as an eighth of the time allows]
    #[arg(long, value_name = "N")]
    pub(crate) pairs: Option<usize>,
    /// Run only the tests of shard I of N, counted from 0
    #[arg(long, value_name = "I/N")]
    pub(crate) shard: Option<Shard>,
}

/// The arguments of `cargo test`.
#[derive(Debug, Parser)]
#[command(no_binary_name = true, disable_help_flag = true)]
pub(crate) struct CargoTestArgs {
    #[arg(long, value_name = "PATH")]
    pub(crate) manifest_path: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) cargo: CargoArgs,
    #[command(flatten)]
    pub(crate) selection: PackageArgs,
    /// Cargo's old name for `--workspace`.
    #[arg(long)]
    all: bool,
    #[command(flatten)]
    targets: TargetArgs,
    #[arg(long)]
    all_targets: bool,
    #[arg(long, value_name = "TRIPLE", value_parser = platform)]
    pub(crate) target: Option<Platform>,
    #[arg(long, short, value_name = "N", value_parser = jobs, allow_negative_numbers = true)]
    pub(crate) jobs: Option<usize>,
    #[arg(long)]
    pub(crate) no_run: bool,
    /// Every test runs anyway.
    #[arg(long)]
    pub(crate) no_fail_fast: bool,
    #[arg(long, short)]
    pub(crate) quiet: bool,
    #[arg(long, short, action = ArgAction::Count, conflicts_with = "quiet")]
    pub(crate) verbose: u8,
    #[arg(long, value_enum, value_name = "WHEN")]
    pub(crate) color: Option<Color>,
    #[arg(long)]
    ignore_rust_version: bool,
    #[arg(long)]
    future_incompat_report: bool,
    #[arg(long)]
    timings: bool,
    pub(crate) filters: Vec<String>,
}

/// The arguments of a test binary, which follow `--`.
#[derive(Debug, Default, Parser)]
#[command(no_binary_name = true, disable_help_flag = true)]
pub(crate) struct LibtestArgs {
    pub(crate) filters: Vec<String>,
    #[arg(long)]
    pub(crate) exact: bool,
    #[arg(long, value_name = "FILTER", allow_hyphen_values = true)]
    pub(crate) skip: Vec<String>,
    #[arg(long, conflicts_with = "include_ignored")]
    pub(crate) ignored: bool,
    #[arg(long)]
    pub(crate) include_ignored: bool,
    #[arg(long, value_name = "N")]
    pub(crate) test_threads: Option<NonZero<usize>>,
    #[arg(long, aliases = ["no-capture", "show-output"], overrides_with = "nocapture")]
    pub(crate) nocapture: bool,
    #[arg(long)]
    pub(crate) list: bool,
    #[arg(long, short, default_value_if("format", "terse", "true"))]
    pub(crate) quiet: bool,
    #[arg(long, value_parser = ["pretty", "terse"])]
    format: Option<String>,
    #[arg(long, value_enum, value_name = "WHEN")]
    pub(crate) color: Option<Color>,
}

impl RecordedBuildArgs {
    /// Parses the arguments that a recorded run would hand to `cargo test`.
    pub(crate) fn for_exploring(&self) -> Result<(CargoTestArgs, LibtestArgs), UsageError> {
        let mut parts = self.cargo.splitn(2, |word| word == "--");
        let before = parts.next().unwrap_or_default();
        let after = parts.next().unwrap_or_default();
        refuse_inapplicable(before)?;

        let mut cargo = CargoTestArgs::try_parse_from(before).map_err(|error| {
            usage(&error, "before `--`, `test --explore` takes the options of `cargo test` and those of `cargo interlock test --help`")
        })?;
        let mut libtest = LibtestArgs::try_parse_from(after).map_err(|error| {
            usage(&error, "after `--`, `test --explore` takes filters, --exact, --skip, --ignored, --include-ignored, --test-threads, --nocapture, --list, --quiet and --color")
        })?;
        cargo.selection.whole_workspace |= cargo.all;
        cargo.cargo.target_dir.clone_from(&self.target_dir);
        libtest.filters.splice(..0, cargo.filters.iter().cloned());
        Ok((cargo, libtest))
    }

    /// Parses the arguments of `cargo run`, and returns the program's own too.
    pub(crate) fn for_exploring_program(
        &self,
    ) -> Result<(CargoTestArgs, Vec<OsString>), UsageError> {
        const HELP: &str = "before `--`, `run --explore` takes the options of `cargo run` and those of `cargo interlock run --help`";
        let mut parts = self.cargo.splitn(2, |word| word == "--");
        let before = parts.next().unwrap_or_default();
        refuse_inapplicable(before)?;
        let mut cargo =
            CargoTestArgs::try_parse_from(before).map_err(|error| usage(&error, HELP))?;
        for filter in cargo.target_filters() {
            if !matches!(
                filter,
                TargetFilter::Named(TargetKind::Bin | TargetKind::Example, _)
            ) {
                return Err(UsageError(format!(
                    "`{filter}` selects no single program\n  help: {HELP}"
                )));
            }
        }
        cargo.cargo.target_dir.clone_from(&self.target_dir);
        Ok((cargo, parts.next().unwrap_or_default().to_vec()))
    }
}

impl CargoTestArgs {
    pub(crate) fn target_filters(&self) -> Vec<TargetFilter> {
        let targets = &self.targets;
        let mut filters = Vec::from_iter(self.all_targets.then_some(TargetFilter::All));
        for (kind, takes_all, names) in [
            (TargetKind::Lib, targets.lib, &Vec::new()),
            (TargetKind::Bin, targets.bins, &targets.bin),
            (TargetKind::Test, targets.tests, &targets.test),
            (TargetKind::Example, targets.examples, &targets.example),
            (TargetKind::Bench, targets.benches, &targets.bench),
        ] {
            filters.extend(takes_all.then_some(TargetFilter::Kind(kind)));
            for name in names {
                filters.push(TargetFilter::Named(kind, name.clone()));
            }
        }
        filters
    }

    /// Returns the arguments that only cargo needs to know, because they change no code.
    pub(crate) fn passed_on(&self) -> Vec<String> {
        let mut arguments = Vec::from_iter(self.jobs.map(|n_jobs| format!("--jobs={n_jobs}")));
        for (is_on, flag) in [
            (self.ignore_rust_version, "--ignore-rust-version"),
            (self.future_incompat_report, "--future-incompat-report"),
            (self.timings, "--timings"),
            (self.color == Some(Color::Always), "--color=always"),
            (self.color == Some(Color::Never), "--color=never"),
        ] {
            if is_on {
                arguments.push(flag.to_owned());
            }
        }
        arguments
    }
}

fn refuse_inapplicable(arguments: &[OsString]) -> Result<(), UsageError> {
    for argument in arguments {
        let argument = argument.to_string_lossy();
        if let Some((flag, reason)) = REFUSED.iter().find(|(flag, _)| argument.starts_with(flag)) {
            return Err(UsageError(format!(
                "`{flag}` cannot be used with `--explore`: {reason}"
            )));
        }
    }
    Ok(())
}

/// Keeps the first paragraph of clap's error. The rest describes a parser that the user has not called.
fn usage(error: &clap::Error, help: &str) -> UsageError {
    let rendered = error.to_string();
    let first = rendered.split("\n\n").next().unwrap_or_default();
    let first = first.trim_start_matches("error: ").trim_end();
    UsageError(format!("{first}\n  help: {help}"))
}
