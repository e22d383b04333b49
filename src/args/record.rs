//! The arguments of `test`, `run` and `build`. Those that are not listed here go to cargo.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Args, Parser};
use interlock_model_runner::ModelWorkspace;
use interlock_source::internal::variable_cfg;

use super::model::duration;
use super::{CargoArgs, CheckArgs, Cli, ExploreArgs, PackageArgs, SuiteArgs};

/// The options of `cargo run` that take a value.
const RUN_OPTIONS: &str = "-p --package --bin --example -F --features -j --jobs --profile --target \
    --manifest-path --lockfile-path --message-format --color --config -Z";

/// The options of `cargo nextest run` that it gives to its build: those with a value, and those without.
const NEXTEST_BUILD_OPTIONS: [&str; 2] = [
    "-p --package --exclude --bin --example --test --bench -F --features --target --manifest-path --config -Z",
    "--workspace --all --lib --bins --examples --tests --benches --all-targets --all-features \
     --no-default-features -r --release --frozen --locked --offline --ignore-rust-version",
];

#[derive(Args, Debug)]
pub(crate) struct TestArgs {
    /// Run each test under many schedules, to find races and deadlocks, instead of recording one run
    #[arg(long = "explore", conflicts_with_all = ["held_over", "record", "fail_on", "stats"])]
    pub(crate) explores: bool,
    /// Run `cargo nextest run` instead of `cargo test`. With --explore: run no two tests in one process
    #[arg(long)]
    pub(crate) nextest: bool,
    #[command(flatten)]
    pub(crate) run: RunArgs,
    #[command(flatten)]
    pub(crate) explore: ExploreArgs,
    #[command(flatten)]
    pub(crate) suite: SuiteArgs,
}

#[derive(Args, Debug)]
pub(crate) struct ProgramArgs {
    /// Run the program under many schedules, as `test --explore` does with a test, instead of recording one run
    #[arg(long = "explore", conflicts_with_all = ["held_over", "record", "fail_on", "stats"])]
    pub(crate) explores: bool,
    #[command(flatten)]
    pub(crate) run: RunArgs,
    #[command(flatten)]
    pub(crate) explore: ExploreArgs,
}

#[derive(Args, Debug)]
pub(crate) struct RunArgs {
    /// List the waiting threads and tasks when a test or a lock's waiter has waited this long, and end
    /// the test; by default they are listed after 30s, and the test goes on. With --explore: give up a
    /// test that shows no sign of life for this long
    #[arg(long, value_name = "TIME", value_parser = duration)]
    pub(crate) hang_after: Option<Duration>,
    /// List the guards that are held for longer than this
    #[arg(long, value_name = "TIME", value_parser = duration)]
    pub(crate) held_over: Option<Duration>,
    /// Add to the records in this directory, instead of replacing the latest run
    #[arg(long, value_name = "DIR")]
    pub(crate) record: Option<PathBuf>,
    /// A format of `check`, or with --explore human, html, json, junit, markdown or github;
    /// `FORMAT=PATH` writes to a file; may be repeated
    #[arg(long, value_name = "FORMAT[=PATH]")]
    pub(crate) format: Vec<String>,
    /// The lowest level that makes the command fail: note, warn or deny (the default)
    #[arg(long, value_name = "LEVEL")]
    pub(crate) fail_on: Option<String>,
    /// List the pairs of locks that the run held together, but that reading the source missed
    #[arg(long)]
    pub(crate) stats: bool,
    #[command(flatten)]
    pub(crate) build: RecordedBuildArgs,
}

#[derive(Args, Clone, Debug)]
pub(crate) struct RecordedBuildArgs {
    /// The directory below which the recorded build is made; by default cargo's
    #[arg(long, value_name = "DIR")]
    pub(super) target_dir: Option<PathBuf>,
    /// Any arguments of cargo's command
    #[arg(value_name = "CARGO_ARGS")]
    pub(crate) cargo: Vec<OsString>,
}

/// Moves cargo's arguments behind a `--`, so that they can be mixed with the command's own.
pub(crate) fn separate_cargo_arguments(
    parser: &clap::Command,
    arguments: &[OsString],
) -> Vec<OsString> {
    let command = arguments
        .get(1)
        .and_then(|name| parser.find_subcommand(name));
    let Some(command) =
        command.filter(|own| own.get_positionals().any(|arg| arg.get_id() == "cargo"))
    else {
        return arguments.to_vec();
    };
    let takes_value = |flag: &str| match flag {
        "-h" | "--help" => Some(false),
        _ => long_takes_value(command, flag),
    };
    let mut rest = arguments[2..].to_vec();
    if command.get_name() == "run" {
        // As in cargo, the first word that is no flag or value begins the program's own arguments.
        let is_flag = |own: &OsString| own.as_encoded_bytes().starts_with(b"-");
        let has_value = |group: &str| {
            let flags = split_short_flags(&group.into());
            let flag = &*flags
                .last()
                .map_or(group.into(), |last| last.to_string_lossy());
            takes_value(flag) == Some(true) || RUN_OPTIONS.split(' ').any(|own| own == flag)
        };
        let mut pairs = arguments[1..].windows(2).take_while(|pair| pair[1] != "--");
        if let Some(at) =
            pairs.position(|pair| !is_flag(&pair[1]) && !has_value(&pair[0].to_string_lossy()))
        {
            rest.insert(at, "--".into());
        }
    }
    let (own, others) = partition(&rest, takes_value);
    [&arguments[..2], &own, &["--".into()], &others].concat()
}

impl RecordedBuildArgs {
    pub(crate) fn of(cargo: Vec<OsString>) -> RecordedBuildArgs {
        RecordedBuildArgs {
            target_dir: None,
            cargo,
        }
    }

    /// Returns the options with which `check` reads the code that cargo's `subcommand` builds.
    pub(crate) fn for_analysis(&self, subcommand: &[&str]) -> Result<CheckArgs, clap::Error> {
        let mut arguments = Vec::from_iter(self.cargo.iter().flat_map(split_short_flags));
        if subcommand.contains(&"nextest") {
            // Nextest has profiles of its own.
            let profiles = values(&arguments, "--cargo-profile");
            arguments = partition(&arguments, |flag| (flag == "--profile").then_some(true)).1;
            arguments.splice(
                ..0,
                profiles.iter().map(|own| format!("--profile={own}").into()),
            );
        }
        if values(&arguments, "--target")
            .iter()
            .any(|own| own == "host-tuple")
        {
            arguments = partition(&arguments, |flag| (flag == "--target").then_some(true)).1;
        }

        let shared = PackageArgs::augment_args(CargoArgs::augment_args(clap::Command::new("")));
        let takes_value = |flag: &str| match flag {
            "--manifest-path" | "--target" | "--color" | "-F" | "-p" => Some(true),
            "--quiet" | "-q" | "-r" => Some(false),
            _ if flag.starts_with("-F") || flag.starts_with("-p") => Some(false),
            _ => long_takes_value(&shared, flag),
        };
        let known = partition(&arguments, takes_value).0;
        let mut check =
            Cli::try_parse_from(["cargo interlock".into()].into_iter().chain(known))?.check;

        check.workspace.cargo.target_dir = self.target_dir.clone();

        // A run's findings are reported in whichever package they are.
        let whole = PackageArgs {
            whole_workspace: true,
            ..PackageArgs::default()
        };
        check
            .workspace
            .select_members(&std::mem::replace(&mut check.selection, whole));
        let settings = values(&arguments, "--config");
        if !settings.is_empty() {
            let manifest = check.workspace.manifest_path.as_deref();
            check.workspace.own_directory =
                ModelWorkspace::moved_tool_directory(manifest, &settings);
        }
        check
            .workspace
            .reserved
            .extend(settings.iter().rev().flat_map(|own| profile_cfgs(own)));
        Ok(check)
    }

    /// Returns the arguments with which cargo builds what its `subcommand` does, and runs none of it.
    pub(crate) fn for_ordinary_build(
        &self,
        subcommand: &[&str],
        members: Option<&ModelWorkspace>,
    ) -> Vec<OsString> {
        let mut given = self.without_message_format();
        given.truncate(given.iter().take_while(|own| *own != "--").count());
        given.retain(|own| own != "--no-run");

        // Cargo refuses `--no-run` for doctests. The ordinary build ends rustdoc early instead.
        let has_doctests_only = subcommand == ["test"] && given.iter().any(|own| own == "--doc");
        let mut arguments: Vec<OsString> = match subcommand {
            ["run" | "build"] => vec!["build".into()],
            ["test"] if has_doctests_only => vec!["test".into()],
            _ => vec!["test".into(), "--no-run".into()],
        };
        if subcommand.contains(&"nextest") {
            given = nextest_build_options(&given);
        } else if let Some(program) = self.default_run(subcommand, members) {
            arguments.push(format!("--bin={program}").into());
        }
        arguments.extend(given);
        if let Some(folder) = &self.target_dir {
            arguments.extend(["--target-dir".into(), folder.into()]);
        }

        let format = match values(&self.cargo, "--message-format").join(",") {
            format if self.prints_json() => format,
            format if format == "short" => {
                "json-render-diagnostics,json-diagnostic-short".to_owned()
            }
            _ => "json-render-diagnostics".to_owned(),
        };
        arguments.push(format!("--message-format={format}").into());
        if has_doctests_only {
            arguments.extend(["--".into(), "--list".into()]);
        }
        arguments
    }

    /// Returns the program to which a `cargo run` without `--bin` or `--example` narrows its build.
    fn default_run<'w>(
        &self,
        subcommand: &[&str],
        members: Option<&'w ModelWorkspace>,
    ) -> Option<&'w str> {
        let given = Vec::from_iter(self.cargo.iter().flat_map(split_short_flags));
        if subcommand != ["run"]
            || ["--bin", "--example"]
                .iter()
                .any(|flag| !values(&given, flag).is_empty())
        {
            return None;
        }
        let options = given
            .iter()
            .take_while(|own| *own != "--")
            .filter_map(|own| own.to_str());
        let attached = options
            .filter_map(|own| own.strip_prefix("-p"))
            .filter(|name| !name.is_empty() && !name.starts_with('='));
        let mut packages = [values(&given, "--package"), values(&given, "-p")].concat();
        packages.extend(attached.map(str::to_owned));
        members?.default_run(&packages)
    }

    /// Returns the program that a `--config` sets for a key of the table `build`.
    pub(crate) fn configured_program(&self, key: &str) -> Option<PathBuf> {
        let mut tables = values(&self.cargo, "--config")
            .into_iter()
            .rev()
            .map(|own| table_of(&own));
        tables.find_map(|table| Some(table.get("build")?.get(key)?.as_str()?.into()))
    }

    /// Returns `true` if the user has asked for cargo's messages in JSON.
    pub(crate) fn prints_json(&self) -> bool {
        let formats = values(&self.cargo, "--message-format");
        formats.iter().any(|format| format.starts_with("json"))
    }

    /// Returns those of cargo's arguments that choose the platform and the configuration.
    pub(crate) fn for_canary(&self) -> Vec<OsString> {
        let takes_value = |flag: &str| match flag {
            "--target" | "--config" | "-Z" => Some(true),
            _ => flag.starts_with("-Z").then_some(false),
        };
        partition(&self.cargo, takes_value).0
    }

    pub(crate) fn only_builds(&self) -> bool {
        let mut flags = self.cargo.iter().take_while(|own| *own != "--");
        flags.any(|own| own == "--no-run")
    }

    pub(crate) fn without_message_format(&self) -> Vec<OsString> {
        partition(&self.cargo, |flag| {
            (flag == "--message-format").then_some(true)
        })
        .1
    }
}

/// Returns the options with which nextest calls cargo.
fn nextest_build_options(given: &[OsString]) -> Vec<OsString> {
    let given = Vec::from_iter(given.iter().flat_map(split_short_flags));
    let [with_value, without] = NEXTEST_BUILD_OPTIONS.map(str::split_whitespace);
    let takes_value = |flag: &str| {
        let is_attached = ["-p", "-F", "-Z"]
            .iter()
            .any(|short| flag.starts_with(short));
        if with_value.clone().any(|own| own == flag) {
            return Some(true);
        }
        (is_attached || without.clone().any(|own| own == flag)).then_some(false)
    };
    let mut options = partition(&given, takes_value).0;
    let profiles = values(&given, "--cargo-profile");
    options.extend(profiles.iter().map(|own| format!("--profile={own}").into()));
    options
}

/// Returns whether a long flag takes the next word as its value, or `None` if the command lacks it.
fn long_takes_value(command: &clap::Command, flag: &str) -> Option<bool> {
    let name = flag.strip_prefix("--")?;
    let found = command
        .get_arguments()
        .find(|arg| arg.get_long() == Some(name))?;
    Some(found.get_action().takes_values() && !found.is_require_equals_set())
}

/// Splits a group of short flags, such as `-qrFextra` into `-q`, `-r` and `-Fextra`.
fn split_short_flags(argument: &OsString) -> Vec<OsString> {
    let Some(group) = argument.to_str().and_then(|own| own.strip_prefix('-')) else {
        return vec![argument.clone()];
    };
    let rest = group.trim_start_matches(['q', 'r', 'v']);
    let switches = group[..group.len() - rest.len()].chars().map(String::from);
    let flags = switches.chain((!rest.is_empty()).then(|| rest.to_owned()));
    flags.map(|own| format!("-{own}").into()).collect()
}

/// Returns the values of a long option before a `--`.
fn values(arguments: &[OsString], option: &str) -> Vec<String> {
    let (words, start) = (
        partition(arguments, |flag| (flag == option).then_some(true)).0,
        format!("{option}="),
    );
    let words = words
        .iter()
        .filter_map(|own| own.to_str())
        .filter(|own| *own != option);
    words
        .map(|own| own.strip_prefix(&start).unwrap_or(own).to_owned())
        .collect()
}

/// Reads a value of `--config`, which is TOML or names a file. A broken value is left for cargo to report.
fn table_of(setting: &str) -> toml::Table {
    let file = Some(Path::new(setting)).filter(|own| own.is_file());
    let text = file.and_then(|own| std::fs::read_to_string(own).ok());
    text.as_deref()
        .unwrap_or(setting)
        .parse()
        .unwrap_or_default()
}

/// Returns the reserved cfgs for the profiles in a value of `--config`.
fn profile_cfgs(setting: &str) -> Vec<String> {
    let table = table_of(setting);
    let mut open = Vec::from_iter(
        table
            .get("profile")
            .map(|own| ("CARGO_PROFILE".to_owned(), own)),
    );
    let mut cfgs = Vec::new();
    while let Some((name, value)) = open.pop() {
        let below = |key: &str| format!("{name}_{}", key.to_uppercase().replace('-', "_"));
        match value {
            toml::Value::Table(table) => {
                open.extend(table.iter().map(|(key, own)| (below(key), own)))
            }
            toml::Value::String(text) => cfgs.extend(variable_cfg(&name, text)),
            other => cfgs.extend(variable_cfg(&name, &other.to_string())),
        }
    }
    cfgs
}

/// Splits off the flags before a `--` that `takes_value` knows, with their values.
fn partition(
    arguments: &[OsString],
    takes_value: impl Fn(&str) -> Option<bool>,
) -> (Vec<OsString>, Vec<OsString>) {
    let (mut known, mut others, mut rest) =
        (Vec::new(), Vec::new(), arguments.iter().cloned().peekable());
    while let Some(argument) = rest.next_if(|own| own != "--") {
        let text = argument.to_string_lossy();
        match takes_value(text.split('=').next().unwrap_or_default()) {
            Some(true) if !text.contains('=') => {
                known.extend([argument].into_iter().chain(rest.next()))
            }
            Some(_) => known.push(argument),
            None => others.push(argument),
        }
    }
    (known, others.into_iter().chain(rest).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn analysed(subcommand: &str, line: &str) -> crate::args::WorkspaceArgs {
        let args = RecordedBuildArgs::of(line.split(' ').map(OsString::from).collect());
        args.for_analysis(&[subcommand]).unwrap().workspace
    }

    #[test]
    fn the_ordinary_build_has_the_options_of_the_command_and_runs_nothing() {
        for (subcommand, line, expected) in [
            (
                "test",
                "name -F a -- --exact",
                "test --no-run name -F a JSON",
            ),
            (
                "test",
                "--no-run --message-format json",
                "test --no-run --message-format=json",
            ),
            ("test", "--doc -r", "test --doc -r JSON -- --list"),
            ("run", "--bin b -- --release", "build --bin b JSON"),
            (
                "nextest",
                "-j 2 -pa --profile ci --lib name --cargo-profile ship",
                "test --no-run -pa --lib --profile=ship JSON",
            ),
        ] {
            let args = RecordedBuildArgs::of(line.split(' ').map(OsString::from).collect());
            let arguments = args.for_ordinary_build(&[subcommand], None);
            let expected = expected.replace("JSON", "--message-format=json-render-diagnostics");
            assert_eq!(arguments.join(" ".as_ref()), *expected, "{line}");
        }
    }

    #[test]
    fn the_analysis_gets_cargos_profile() {
        for (subcommand, line, expected) in [
            ("test", "name --profile ship", Some("ship")),
            ("build", "-vrp one", Some("release")),
            ("run", "-- --profile ship -r", None),
            ("nextest", "--profile ci", None),
            ("nextest", "--profile=ci --cargo-profile ship", Some("ship")),
        ] {
            assert_eq!(
                analysed(subcommand, line).cargo.profile.as_deref(),
                expected,
                "{line}"
            );
        }
        assert_eq!(
            analysed("run", "--config profile.my-own.inherits='dev'").reserved,
            [variable_cfg("CARGO_PROFILE_MY_OWN_INHERITS", "dev").unwrap()]
        );
    }
}
