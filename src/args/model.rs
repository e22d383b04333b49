//! The command-line arguments of the `model` subcommand.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Args, Subcommand};
use interlock_lints::internal::SourceLines;
use interlock_model_runner::Shard;
use interlock_model_runner::internal::{CargoFlags, TargetFilter};
use interlock_source::LoadOptions;

use super::cargo::{Platform, platform};
use super::{CargoArgs, Color, PackageArgs, cargo_home, variables};

#[derive(Args, Debug)]
pub(crate) struct ModelArgs {
    #[command(subcommand)]
    pub(crate) command: ModelCommand,
}

#[derive(Debug, Subcommand)]
pub(crate) enum ModelCommand {
    /// Print each model's question and search strategy, from its source where possible
    List(ModelListArgs),
    /// Run the models, and run them again with each known bug switched on
    Run(ModelRunArgs),
    /// Run the single execution that a failure's replay token describes, and print its steps
    Replay(ModelReplayArgs),
}

/// The options that select and build the models.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct ModelBuildArgs {
    /// The workspace's Cargo.toml; by default the nearest above the current directory
    #[arg(long, value_name = "PATH")]
    pub(crate) manifest_path: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) cargo: CargoArgs,
    #[command(flatten)]
    pub(crate) selection: PackageArgs,
    /// Build every crate with a cfg, such as `loom`; implies --own-tests
    #[arg(long = "cfg", value_name = "CFG")]
    pub(crate) cfgs: Vec<String>,
    /// Only models of this test target
    #[arg(long = "test", value_name = "NAME")]
    pub(crate) tests: Vec<String>,
    /// Only models among the unit tests of the library
    #[arg(long)]
    pub(crate) lib: bool,
    /// The models of all test targets (the default)
    #[arg(long = "tests", conflicts_with_all = ["tests", "lib"])]
    pub(crate) all_tests: bool,
    /// `true` for `test --explore`.
    #[arg(skip)]
    pub(crate) explores: bool,
    /// `true` for the replay of a token whose build had no optimised library.
    #[arg(skip)]
    pub(crate) optimises_nothing: bool,
    /// `true` if the selected members are built at once, as `cargo test` builds them.
    #[arg(skip)]
    pub(crate) builds_together: bool,
    /// The targets of `test --explore`, which sets neither `tests` nor `lib`.
    #[arg(skip)]
    pub(crate) targets: Vec<TargetFilter>,
    /// The arguments of the program of `run --explore`.
    #[arg(skip)]
    pub(crate) program: Option<Vec<std::ffi::OsString>>,
    /// `true` if that program is not named, because there is no other.
    #[arg(skip)]
    pub(crate) is_only_program: bool,
    /// Further arguments of cargo, which change no code.
    #[arg(skip)]
    pub(crate) passed_on: Vec<String>,
    /// The options of the cargo command for which `--explore` stands, without those that select targets.
    #[arg(skip)]
    pub(crate) typed: Option<Vec<std::ffi::OsString>>,
    /// `true` for `--no-run`.
    #[arg(skip)]
    pub(crate) only_builds: bool,
    /// The first filter before `--`, with which cargo leaves out the examples and doctests.
    #[arg(skip)]
    pub(crate) test_name: Option<String>,
    /// The setting of the builds of `prove`, whose workspace is a temporary copy.
    #[arg(skip)]
    pub(crate) copy: Option<CopyBuild>,
    /// Treat every test as a model of loom, shuttle or another library, which sets its own bound
    #[arg(long)]
    pub(crate) own_tests: bool,
    /// Run the ordinary tests of an unchanged crate under many schedules
    #[arg(long, conflicts_with_all = ["own_tests", "cfgs"])]
    pub(crate) overlay: bool,
    /// With --overlay: an additional test file that is not part of the crate
    #[arg(long, value_name = "FILE", requires = "overlay")]
    pub(crate) add_test: Vec<PathBuf>,
    /// With --overlay: treat a dependency, NAME or NAME@VERSION, as code under test, and show its steps
    #[arg(long, value_name = "PACKAGE", requires = "overlay")]
    pub(crate) also: Vec<String>,
    /// Aim the search at these lines, as `prove` does, and do not analyse the workspace
    #[arg(long, hide = true)]
    pub(crate) aim: Vec<SourceLines>,
    /// Run a test only once if it takes no lock in those lines
    #[arg(long, hide = true, requires = "aim")]
    pub(crate) only_aimed: bool,
    #[command(flatten)]
    pub(crate) search: OverlaySearchArgs,
    /// With --overlay: build against shuttle's replacements for std and tokio, as on systems other than
    /// x86-64 and aarch64 Linux
    #[arg(long, requires = "overlay", conflicts_with = "OverlaySearchArgs")]
    pub(crate) stand_ins: bool,
    /// With --overlay: like --stand-ins, but keep the standard library's real threads and locks
    #[arg(long, requires = "overlay", conflicts_with = "OverlaySearchArgs")]
    pub(crate) keep_std: bool,
    /// With --overlay: build for this platform, and run the tests through cargo's runner for it
    #[arg(long, value_name = "TRIPLE", value_parser = platform, requires = "overlay", conflicts_with_all = ["stand_ins", "keep_std", "own_tests", "cfgs"])]
    pub(crate) target: Option<Platform>,
    /// Do not print progress to stderr
    #[arg(long, short)]
    pub(crate) quiet: bool,
}

/// The environment in which a temporary copy of a workspace is built and tested.
#[derive(Clone, Debug, Default)]
pub(crate) struct CopyBuild {
    pub(crate) variables: BTreeMap<String, String>,
    /// The file that gets cargo's diagnostics.
    pub(crate) log: PathBuf,
}

/// The options that bound the search of an overlay. A replay token makes them unnecessary.
#[derive(Args, Clone, Debug, Default, PartialEq, Eq)]
#[group(requires = "overlay")]
pub(crate) struct OverlaySearchArgs {
    /// With --overlay: the number of schedules per test; by default 1000, unless the tests share
    /// --suite-budget
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) schedules: Option<u64>,
    /// With --overlay: do not sample, but run every order of the steps with at most this many
    /// preemptions
    #[arg(long, value_name = "N", conflicts_with = "schedules")]
    pub(crate) preemptions: Option<u32>,
    /// With --overlay: the longest time by which the clock may run ahead of a thread [default: 5ms]
    #[arg(long, value_name = "TIME", conflicts_with = "preemptions", value_parser = delay)]
    pub(crate) max_delay: Option<Duration>,
    /// With --overlay: run the tasks of a current-thread runtime or a `LocalSet` only in tokio's own order
    #[arg(long)]
    pub(crate) keep_runtime: bool,
}

/// Parses a duration that may be zero.
pub(crate) fn delay(text: &str) -> Result<Duration, String> {
    humantime::parse_duration(text).map_err(|error| error.to_string())
}

impl ModelBuildArgs {
    /// Returns `true` unless only some packages or targets are built.
    pub(crate) fn has_all_tests(&self) -> bool {
        !self.selection.narrows() && self.tests.is_empty() && !self.lib && self.targets.is_empty()
    }

    /// Returns the options with which the analyser reads the workspace at `root`.
    pub(crate) fn load_options(&self, root: &Path) -> LoadOptions {
        let platform = self.target.iter().flat_map(|own| own.cfgs.clone());
        LoadOptions {
            manifest_path: Some(root.join("Cargo.toml")),
            dir: root.to_owned(),
            no_default_features: self.cargo.no_default_features,
            locked: self.cargo.locked,
            offline: self.cargo.offline,
            cfgs: platform
                .chain(self.cargo.cfgs())
                .chain(variables())
                .collect(),
            cargo_home: cargo_home(),
            use_cache: true,
            ..LoadOptions::default()
        }
    }

    /// Returns the flags of every build. The selection must consist of names.
    pub(crate) fn cargo_flags(&self) -> CargoFlags {
        CargoFlags {
            optimises_nothing: self.optimises_nothing,
            builds_together: self.builds_together,
            program: self.program.clone(),
            is_only_program: self.is_only_program,
            packages: self.selection.packages.clone(),
            all_features: self.cargo.all_features,
            profile: self.cargo.profile.clone(),
            target: self.target.as_ref().map(|own| own.triple.clone()),
            targets: self.targets.clone(),
            passed_on: self.passed_on.clone(),
            typed: self.typed.clone(),
            only_builds: self.only_builds,
            follows_working_folder: self.overlay || self.typed.is_some(),
            test_name: self.test_name.clone(),
            is_copy: self.copy.is_some(),
            log: self.copy.as_ref().map(|copy| copy.log.clone()),
            variables: self.copy.clone().unwrap_or_default().variables,
            ..CargoFlags::default()
        }
    }

    /// Returns the options that select and build the models, quoted for a shell.
    pub(crate) fn to_shell_words(&self) -> Vec<String> {
        let path = |path: &PathBuf| path.display().to_string();
        let mut given: Vec<(&str, String)> = Vec::new();
        given.extend(
            self.manifest_path
                .iter()
                .map(|manifest| ("--manifest-path", path(manifest))),
        );
        given.extend(
            self.target
                .iter()
                .map(|own| ("--target", own.triple.clone())),
        );
        given.extend(
            self.cargo
                .target_dir
                .iter()
                .map(|dir| ("--target-dir", path(dir))),
        );
        given.extend(self.cfgs.iter().map(|cfg| ("--cfg", cfg.clone())));
        given.extend(self.tests.iter().map(|test| ("--test", test.clone())));
        given.extend(self.add_test.iter().map(|test| ("--add-test", path(test))));
        given.extend(self.also.iter().map(|package| ("--also", package.clone())));

        let flags = [
            ("--lib", self.lib),
            ("--own-tests", self.own_tests),
            ("--overlay", self.overlay && !self.explores),
            ("--stand-ins", self.stand_ins),
            ("--keep-std", self.keep_std),
        ];
        let flags = flags
            .into_iter()
            .filter(|(_, is_on)| *is_on)
            .map(|(flag, _)| flag.to_owned());
        let targets = self.targets.iter().map(ToString::to_string).collect();
        let shared = [
            self.selection.flags(),
            targets,
            self.cargo.flags(),
            self.passed_on.clone(),
        ]
        .concat();
        flags
            .chain(
                given
                    .into_iter()
                    .map(|(option, value)| format!("{option} {}", quoted(&value))),
            )
            .chain(shared.iter().map(|word| quoted(word)))
            .collect()
    }
}

/// Quotes a word for a shell, if necessary.
fn quoted(word: &str) -> String {
    let is_plain = |char: char| char.is_ascii_alphanumeric() || "-_./=,:@+".contains(char);
    if word.chars().all(is_plain) {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}

#[derive(Args, Clone, Debug, Default)]
pub(crate) struct ModelOutputArgs {
    /// human, github, html, json, junit or markdown; `FORMAT=PATH` writes to a file; may be repeated
    #[arg(
        long = "format",
        visible_alias = "message-format",
        value_name = "FORMAT[=PATH]"
    )]
    pub(crate) message_format: Vec<String>,
    /// Colour in human output
    #[arg(long, value_enum, default_value_t)]
    pub(crate) color: Color,
}

#[derive(Args, Clone, Debug)]
pub(crate) struct ModelLimitArgs {
    /// Give up a model or test that has not finished after this long, such as 90s or 5m [default:
    /// 10m; 60s for a test that an audit runs only once]
    #[arg(long, value_name = "TIME", value_parser = duration)]
    pub(crate) budget: Option<Duration>,
    /// Stop a process that shows no sign of life for this long, as hung
    #[arg(long, value_name = "TIME", default_value = "30s", value_parser = duration)]
    pub(crate) hang_after: Duration,
    /// Stop a process that uses more memory than this
    #[arg(long, value_name = "SIZE", default_value = "4GiB", value_parser = size)]
    pub(crate) memory: u64,
}

impl ModelLimitArgs {
    /// Returns the limit for a test that runs once, without the scheduler.
    pub(crate) fn budget(&self) -> Duration {
        self.budget.unwrap_or(Duration::from_secs(60))
    }
}

impl Default for ModelLimitArgs {
    /// Returns the same defaults as the clap attributes.
    fn default() -> ModelLimitArgs {
        ModelLimitArgs {
            budget: None,
            hang_after: Duration::from_secs(30),
            memory: 4 << 30,
        }
    }
}

#[derive(Args, Debug)]
pub(crate) struct ModelListArgs {
    /// Build every test target and ask it for its models, instead of reading its source
    #[arg(long = "build")]
    pub(crate) builds_all: bool,
    #[command(flatten)]
    pub(crate) build: ModelBuildArgs,
    #[command(flatten)]
    pub(crate) output: ModelOutputArgs,
}

#[derive(Args, Debug)]
pub(crate) struct ModelRunArgs {
    /// The models to run: those with these names, or else all whose names contain one of them
    #[arg(value_name = "NAME")]
    pub(crate) names: Vec<String>,
    /// An unknown name means that there is nothing to run, and is no usage error
    #[arg(long, hide = true)]
    pub(crate) may_be_missing: bool,
    /// End when the standard input does
    #[arg(long, hide = true)]
    pub(crate) ends_with_input: bool,
    /// Run all models (the default if no name is given)
    #[arg(long, conflicts_with = "names")]
    pub(crate) all: bool,
    /// Also run the tests marked `#[ignore]`; one that is named in full always runs
    #[arg(long, conflicts_with = "merge")]
    pub(crate) include_ignored: bool,
    /// Leave out the models whose names contain this text
    #[arg(long, value_name = "TEXT", conflicts_with = "merge")]
    pub(crate) skip: Vec<String>,
    /// With --overlay: the time that all tests share, unless --budget, --schedules or --preemptions
    /// gives each its own search [default: 5m]
    #[arg(long, value_name = "TIME", value_parser = duration, requires = "overlay", conflicts_with_all = ["budget", "schedules", "preemptions", "stand_ins", "keep_std"])]
    pub(crate) suite_budget: Option<Duration>,
    /// Run only shard I of N, counted from 0
    #[arg(long, value_name = "I/N")]
    pub(crate) shard: Option<Shard>,
    /// Number of parallel processes; by default the number of processors
    #[arg(long, short, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    pub(crate) jobs: Option<u16>,
    /// Do not build or run anything: merge the JSON lines of all shards, and report what is missing
    #[arg(long, value_name = "FILE", num_args = 1.., conflicts_with_all = ["names", "all", "shard", "jobs"])]
    pub(crate) merge: Vec<PathBuf>,
    /// Also print the steps of known bugs that were caught; with --overlay, list each test with its notes
    #[arg(long, short)]
    pub(crate) verbose: bool,
    #[command(flatten)]
    pub(crate) limits: ModelLimitArgs,
    #[command(flatten)]
    pub(crate) build: ModelBuildArgs,
    #[command(flatten)]
    pub(crate) output: ModelOutputArgs,
}

#[derive(Args, Debug)]
pub(crate) struct ModelReplayArgs {
    /// The replay token that a failure printed, or a file that contains it
    pub(crate) token: String,
    /// With --overlay: then run the execution under gdb, which stops at the panic or deadlock
    #[arg(long, requires = "overlay")]
    pub(crate) gdb: bool,
    /// With --overlay: write every step to this file
    #[arg(long, value_name = "FILE", requires = "overlay")]
    pub(crate) trace: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) limits: ModelLimitArgs,
    #[command(flatten)]
    pub(crate) build: ModelBuildArgs,
    #[command(flatten)]
    pub(crate) output: ModelOutputArgs,
}

/// Parses a positive number with a unit, and multiplies it by that unit's factor.
fn amount<'a>(text: &'a str, units: &[(&'a str, u64)]) -> Option<u64> {
    let digits = text
        .find(|char: char| !char.is_ascii_digit())
        .unwrap_or(text.len());
    let (number, unit) = (text[..digits].parse::<u64>().ok()?, text[digits..].trim());
    let factor = units
        .iter()
        .find(|(known, _)| known.eq_ignore_ascii_case(unit))?
        .1;
    number.checked_mul(factor).filter(|amount| *amount > 0)
}

pub(crate) fn duration(text: &str) -> Result<Duration, String> {
    let ms = amount(
        text,
        &[
            ("ms", 1),
            ("s", 1000),
            ("", 1000),
            ("m", 60_000),
            ("min", 60_000),
            ("h", 3_600_000),
        ],
    );
    ms.map(Duration::from_millis)
        .ok_or_else(|| "write it as 500ms, 90s, 5m or 1h".to_owned())
}

pub(super) fn size(text: &str) -> Result<u64, String> {
    let units = [
        ("KiB", 1 << 10),
        ("MiB", 1 << 20),
        ("M", 1 << 20),
        ("GiB", 1 << 30),
        ("G", 1 << 30),
    ];
    amount(text, &units).ok_or_else(|| "write it as 512MiB or 2GiB".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn amounts_have_units() {
        assert_eq!(duration("90s"), Ok(Duration::from_secs(90)));
        assert_eq!(duration("90"), Ok(Duration::from_secs(90)));
        assert_eq!(duration("500ms"), Ok(Duration::from_millis(500)));
        assert_eq!(size("2GiB"), Ok(2 << 30));
        for wrong in [
            "",
            "s",
            "-1s",
            "1.5s",
            "5 parsecs",
            "0s",
            "99999999999999999999s",
        ] {
            assert!(duration(wrong).is_err(), "{wrong}");
        }
        assert!(size("5").is_err() && size("99999999999GiB").is_err());
    }
}
