//! The command-line arguments.

mod audit;
mod cargo;
mod ci;
mod explore;
mod fix;
mod graph;
mod hang;
mod help;
mod levels;
mod model;
mod prove;
mod record;
mod short_help;

use std::path::PathBuf;

use clap::{Args, Parser, Subcommand, ValueEnum};
use interlock_source::internal::variable_cfg;
use interlock_source::{Condition, LoadOptions};

pub(crate) use self::audit::{
    AuditArgs, AuditCommand, AuditDiffArgs, AuditNewArgs, AuditRenameArgs, AuditUpgradeArgs,
    DecideArgs,
};
pub(crate) use self::cargo::{BuildArgs, CargoArgs, PackageArgs, TargetArgs};
pub(crate) use self::ci::{CiArgs, CiService, Part};
pub(crate) use self::explore::{CargoTestArgs, ExploreArgs, LibtestArgs, SuiteArgs};
pub(crate) use self::fix::{FixArgs, WhyArgs};
pub(crate) use self::graph::GraphArgs;
pub(crate) use self::hang::HangArgs;
pub(crate) use self::help::command;
pub(crate) use self::levels::LevelArgs;
pub(crate) use self::model::{
    CopyBuild, ModelArgs, ModelBuildArgs, ModelCommand, ModelLimitArgs, ModelListArgs, delay,
    duration,
};
pub(crate) use self::model::{ModelOutputArgs, ModelReplayArgs, ModelRunArgs, OverlaySearchArgs};
pub(crate) use self::prove::ProveArgs;
pub(crate) use self::record::{
    ProgramArgs, RecordedBuildArgs, RunArgs, TestArgs, separate_cargo_arguments,
};
pub(crate) use self::short_help::with_short_help;

const EXIT_CODES: &str = "\
Exit codes:
    0  ok
    1  FAILED: a bug was found, or an explored test or a model failed
    2  the arguments or the configuration are wrong
    3  FAILED: an audit found that a claim is false
    4  incomplete: the command could not reach an answer
    5  there was no code to read, or no test to run
   70  the tool has a bug
  101  the command could not finish, or a build or a test of plain `test` failed";

/// Finds deadlocks, races and hangs in Rust workspaces. Only `test`, `run`, `build`, `model`,
/// `prove`, `ci`, and audits with tests compile and run your code.
#[derive(Debug, Parser)]
#[command(name = "cargo interlock", bin_name = "cargo interlock", version, about, after_help = EXIT_CODES)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub(crate) command: Option<Command>,
    #[command(flatten)]
    pub(crate) check: CheckArgs,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Find deadlocks by reading the source (the default)
    Check {
        /// Report only findings located in these directories or files; a file that belongs to no
        /// package is analysed on its own
        #[arg(value_name = "PATH")]
        paths: Vec<PathBuf>,
        #[command(flatten)]
        args: CheckArgs,
    },
    /// Accept the current findings, so that `check` reports only new ones; when run again, remove
    /// those that are fixed
    Baseline(BaselineArgs),
    /// Run your tests to find deadlocks; with --explore, run each under many thread schedules
    Test(TestArgs),
    /// Like `test`, for `cargo run`; with --explore, run a program under many thread schedules
    Run(ProgramArgs),
    /// Build a program that records its locks and explains its hangs on another machine
    Build(RecordedBuildArgs),
    /// Print or draw the lock-order graph, or compare it with that of an earlier revision
    Graph(GraphArgs),
    /// Read the backtraces of a hung process, and name the locks that its threads wait for
    Hang(HangArgs),
    /// Confirm a finding with a generated test that hangs: this runs your code with made-up arguments
    Prove(ProveArgs),
    /// Say why a lint reports nothing at a line
    Why(WhyArgs),
    /// Verify a fix, and keep its bug from coming back: this may run your tests
    Audit(AuditArgs),
    /// Check, decide the committed audits, explore the tests and audit the change, with one summary: this runs your tests
    Ci(CiArgs),
    /// List, run or replay models: tests that are written for loom or shuttle
    Model(ModelArgs),
    /// Describe a lint or a finding, with examples
    Explain(ExplainArgs),
    /// List the lints
    Lints,
    /// List the libraries whose locks the tool knows, with their versions
    Models,
    /// Create an initial interlock.toml
    Init {
        /// Instead, copy the library for scenarios into the workspace, as `interlock-scenarios`
        #[arg(long)]
        scenarios: bool,
        /// Instead, write a job that runs `cargo interlock ci` on this service
        #[arg(
            long,
            value_name = "SERVICE",
            ignore_case = true,
            conflicts_with = "scenarios"
        )]
        ci: Option<CiService>,
        #[command(flatten)]
        root: RootArgs,
    },
    /// Print the configuration, and where each value comes from
    Config {
        /// Print the configuration (the default)
        #[arg(long)]
        show: bool,
        #[command(flatten)]
        root: RootArgs,
    },
    /// Print completions of `cargo-interlock` for a shell
    Completions {
        /// The shell
        shell: clap_complete::Shell,
    },
    /// Print the man page
    Man,
}

/// The option that selects a workspace.
#[derive(Args, Debug)]
pub(crate) struct RootArgs {
    /// The workspace's Cargo.toml; by default the nearest above the current directory
    #[arg(long, value_name = "PATH")]
    pub(crate) manifest_path: Option<PathBuf>,
}

#[derive(Args, Debug)]
pub(crate) struct BaselineArgs {
    #[command(flatten)]
    pub(crate) workspace: WorkspaceArgs,
    /// The baseline file; by default interlock.baseline next to the workspace's Cargo.toml
    #[arg(long, value_name = "FILE")]
    pub(crate) baseline: Option<PathBuf>,
    /// Rewrite the baseline, adding the findings that it lacks
    #[arg(long)]
    pub(crate) accept_new: bool,
    /// Accept notes too, for a `check` that runs with `--fail-on note`
    #[arg(long)]
    pub(crate) notes: bool,
    /// All members of the workspace, which a baseline always covers
    #[arg(long = "workspace")]
    whole_workspace: bool,
    #[command(flatten)]
    pub(crate) levels: LevelArgs,
    #[command(flatten)]
    pub(crate) extent: ExtentArgs,
}

/// The options that extend a run to code that is left out by default.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct ExtentArgs {
    /// Analyse as many builds as it takes to read the code of each feature, and merge the findings
    #[arg(long, conflicts_with_all = ["all_features", "no_default_features"])]
    pub(crate) each_feature: bool,
    /// Do not read the code behind features that are off; any other flag on features implies this
    #[arg(long)]
    pub(crate) no_second_pass: bool,
    /// Report findings in path dependencies outside the repository, too
    #[arg(long)]
    pub(crate) external_paths: bool,
    #[command(flatten)]
    pub(crate) recorded: RecordChoice,
}

/// The options that select the recorded runs which are joined with the source.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct RecordChoice {
    /// Use the runs that `test --record` saved in this directory, instead of the latest; may be repeated
    #[arg(long, value_name = "DIR")]
    pub(crate) record: Vec<PathBuf>,
    /// Do not use the locks that the latest `test` or `run` recorded
    #[arg(long, conflicts_with = "record")]
    pub(crate) no_record: bool,
}

/// The options that select the code to analyse.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct WorkspaceArgs {
    /// The workspace's Cargo.toml; by default the nearest above the current directory
    #[arg(long, value_name = "PATH")]
    pub(crate) manifest_path: Option<PathBuf>,
    /// Enable a custom cfg, such as `loom` or `key="value"`
    #[arg(long = "cfg", value_name = "CFG")]
    pub(crate) cfgs: Vec<String>,
    /// The reserved cfgs for the members whose build decides the features, and for cargo's `--config`.
    #[arg(skip)]
    pub(crate) reserved: Vec<String>,
    /// The place for the tool's files, if cargo's `--config` moves them out of the target directory.
    #[arg(skip)]
    pub(crate) own_directory: Option<PathBuf>,
    /// Analyse tests, benches and examples too
    #[arg(long)]
    pub(crate) all_targets: bool,
    #[command(flatten)]
    pub(crate) targets: TargetArgs,
    #[command(flatten)]
    pub(crate) build: BuildArgs,
    #[command(flatten)]
    pub(crate) cargo: CargoArgs,
    /// Do not read or write the cache of earlier runs (`interlock/facts*.pack` in the target
    /// directory)
    #[arg(long)]
    pub(crate) no_cache: bool,
    /// Disable one of the conditions that a deadlock must meet, to measure its effect
    /// (docs/analysis.md)
    #[arg(long, value_name = "CONDITION", value_delimiter = ',', value_parser = condition, hide = true)]
    pub(crate) without: Vec<Condition>,
    /// Do not print progress to stderr
    #[arg(long, short)]
    pub(crate) quiet: bool,
    /// List the analysed targets and their features on stderr
    #[arg(long, short, action = clap::ArgAction::Count, conflicts_with = "quiet")]
    pub(crate) verbose: u8,
}

fn condition(name: &str) -> Result<Condition, String> {
    let found = Condition::ALL
        .into_iter()
        .find(|condition| condition.name() == name);
    found.ok_or_else(|| format!("one of {}", Condition::ALL.map(Condition::name).join(", ")))
}

impl WorkspaceArgs {
    /// Returns `true` if the command line has a flag on features.
    pub(crate) fn selects_features(&self) -> bool {
        self.cargo.all_features || self.cargo.no_default_features || !self.cargo.features.is_empty()
    }

    /// Applies the flags on features to the selected packages, as cargo does. Without such a flag, a
    /// selection only narrows the report, so that it agrees with the workspace's report and baseline.
    pub(crate) fn select_members(&mut self, selection: &PackageArgs) {
        if self.selects_features() {
            self.reserved.extend(selection.cfgs());
        }
    }

    pub(crate) fn options(&self) -> LoadOptions {
        let here = std::env::current_dir().unwrap_or_else(|_| PathBuf::from("."));
        LoadOptions {
            manifest_path: self.manifest_path.clone(),
            dir: here.clone(),
            features: self.cargo.feature_names(),
            all_features: self.cargo.all_features,
            no_default_features: self.cargo.no_default_features,
            cfgs: [
                self.targets.cfgs(),
                self.build.cfgs(),
                self.cargo.cfgs(),
                self.reserved.clone(),
                variables(),
                self.cfgs.clone(),
            ]
            .concat(),
            all_targets: self.all_targets,
            locked: self.cargo.locked,
            offline: self.cargo.offline,
            use_cache: !self.no_cache,
            // Make the path absolute, because cargo is run from a different directory.
            target_directory: self.own_directory.clone().or_else(|| {
                let names = ["CARGO_TARGET_DIR", "CARGO_BUILD_TARGET_DIR"].into_iter();
                let given = names
                    .filter_map(std::env::var_os)
                    .find(|dir| !dir.is_empty());
                given.map(|dir| here.join(dir))
            }),
            rustflags: rustflags(),
            cargo_home: cargo_home(),
        }
    }
}

/// Returns cargo's home directory, as an absolute path.
pub(crate) fn cargo_home() -> Option<PathBuf> {
    std::env::var_os("CARGO_HOME")
        .and_then(|dir| std::path::absolute(dir).ok())
        .or_else(|| Some(std::env::home_dir()?.join(".cargo")))
}

/// Returns the environment's part of cargo's configuration, as reserved cfgs.
fn variables() -> Vec<String> {
    std::env::vars_os()
        .filter_map(|(name, value)| variable_cfg(name.to_str()?, value.to_str()?))
        .collect()
}

/// Returns the compiler's flags that the environment sets, by cargo's rules.
fn rustflags() -> Option<Vec<String>> {
    if let Ok(encoded) = std::env::var("CARGO_ENCODED_RUSTFLAGS") {
        return Some(encoded.split('\x1f').map(str::to_owned).collect());
    }
    let plain = std::env::var("RUSTFLAGS").ok()?;
    Some(plain.split_whitespace().map(str::to_owned).collect())
}

#[derive(Args, Clone, Debug, Default)]
pub(crate) struct CheckArgs {
    #[command(flatten)]
    pub(crate) workspace: WorkspaceArgs,
    #[command(flatten)]
    pub(crate) extent: ExtentArgs,
    #[command(flatten)]
    pub(crate) selection: PackageArgs,
    #[command(flatten)]
    pub(crate) levels: LevelArgs,
    /// Report only findings introduced since this branch diverged from a git revision, including
    /// uncommitted changes
    #[arg(long, value_name = "REV", conflicts_with = "each_feature")]
    pub(crate) since: Option<String>,
    /// Report only findings introduced by a unified diff that is already applied to the tree; `-`
    /// is stdin
    #[arg(long, value_name = "FILE", conflicts_with_all = ["since", "each_feature"])]
    pub(crate) in_diff: Option<PathBuf>,
    /// Exclude the findings of this baseline; by default interlock.baseline, if the workspace has
    /// one
    #[arg(long, value_name = "FILE")]
    pub(crate) baseline: Option<PathBuf>,
    /// Report the findings of the baseline, too
    #[arg(long, conflicts_with = "baseline")]
    pub(crate) no_baseline: bool,
    /// Run `cargo check` first, for editors that run one command: this compiles the workspace
    #[arg(long)]
    pub(crate) also_check: bool,
    /// human, full, short, steps, json, rustc-json, sarif, github, gitlab, junit, markdown, html,
    /// review or review-verdict (of a change); `FORMAT=PATH` writes to a file; may be repeated
    #[arg(
        long = "format",
        visible_alias = "message-format",
        value_name = "FORMAT[=PATH]"
    )]
    pub(crate) message_format: Vec<String>,
    /// The lowest level that makes the command fail: note, warn or deny (the default)
    #[arg(long, value_name = "LEVEL")]
    pub(crate) fail_on: Option<String>,
    /// Exit with 4 if a file or a part of one could not be read, and no finding fails. Code behind
    /// features that are off does not count
    #[arg(long, conflicts_with = "propose")]
    pub(crate) fail_on_unread: bool,
    /// Print to stderr which receivers and calls were resolved, and why the others were not, with
    /// counts and locations
    #[arg(long)]
    pub(crate) stats: bool,
    /// Instead of findings, list orders of calls that most of the code keeps, as `[[order]]` tables
    #[arg(long, conflicts_with_all = [
        "message_format", "since", "in_diff", "each_feature", "also_check", "packages", "exclude",
    ])]
    pub(crate) propose: bool,
    /// Search the interleavings of each deadlock's tasks, and show the shortest that gets stuck; a
    /// finding that cannot get stuck becomes a note
    #[arg(long, conflicts_with = "propose")]
    pub(crate) witness: bool,
    #[command(flatten)]
    pub(crate) fix: FixArgs,
    /// `true` to report only the findings that a recorded run supports.
    #[arg(skip)]
    pub(crate) only_recorded: bool,
    /// For `explain`: the id of the one finding to print, in place of the report.
    #[arg(skip)]
    pub(crate) explained_id: Option<String>,
    /// Colour in human output
    #[arg(long, value_enum, default_value_t)]
    pub(crate) color: Color,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum Color {
    /// Only if the output is a terminal
    #[default]
    Auto,
    /// Always
    Always,
    /// Never
    Never,
}

#[derive(Args, Debug)]
pub(crate) struct ExplainArgs {
    /// A lint's name, or the id that `check` printed under a finding
    #[arg(value_name = "LINT|ID")]
    pub(crate) lint: String,
    /// The revision that `check --since` had when it printed the id
    #[arg(long, value_name = "REV")]
    pub(crate) since: Option<String>,
    #[command(flatten)]
    pub(crate) workspace: WorkspaceArgs,
    #[command(flatten)]
    pub(crate) levels: LevelArgs,
}
