//! The arguments of `test`, `run` and `build`. Those that are not listed here go to cargo.

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;

use super::model::duration;

/// The options of `cargo run` that take a value.
const RUN_OPTIONS: &str = "-p --package --bin --example -F --features -j --jobs --profile --target \
    --manifest-path --lockfile-path --message-format --color --config -Z";

#[derive(Args, Debug)]
pub(crate) struct TestArgs {
    /// Run `cargo nextest run` instead of `cargo test`
    #[arg(long)]
    pub(crate) nextest: bool,
    #[command(flatten)]
    pub(crate) run: RunArgs,
}

#[derive(Args, Debug)]
pub(crate) struct RunArgs {
    /// List the waiting threads and tasks when a test or a lock's waiter has waited this long, and end
    /// the test; by default they are listed after 30s, and the test goes on
    #[arg(long, value_name = "TIME", value_parser = duration)]
    pub(crate) hang_after: Option<Duration>,
    /// List the guards that are held for longer than this
    #[arg(long, value_name = "TIME", value_parser = duration)]
    pub(crate) held_over: Option<Duration>,
    /// Add to the records in this directory, instead of replacing the latest run
    #[arg(long, value_name = "DIR")]
    pub(crate) record: Option<PathBuf>,
    /// A format of `check`; `FORMAT=PATH` writes to a file; may be repeated
    #[arg(long, value_name = "FORMAT[=PATH]")]
    pub(crate) format: Vec<String>,
    /// The lowest level that makes the command fail: note, warn or deny (the default)
    #[arg(long, value_name = "LEVEL")]
    pub(crate) fail_on: Option<String>,
    /// List the nestings that ran and that the source's lock graph lacks
    #[arg(long)]
    pub(crate) stats: bool,
    #[command(flatten)]
    pub(crate) build: RecordedBuildArgs,
}

#[derive(Args, Debug)]
pub(crate) struct RecordedBuildArgs {
    /// The directory below which the recorded build is made; by default cargo's
    #[arg(long, value_name = "DIR")]
    target_dir: Option<PathBuf>,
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
        _ => {
            let name = flag.strip_prefix("--")?;
            Some(
                command
                    .get_arguments()
                    .find(|arg| arg.get_long() == Some(name))?
                    .get_action()
                    .takes_values(),
            )
        }
    };
    let mut rest = arguments[2..].to_vec();
    if command.get_name() == "run" {
        // As in cargo, the first word that is no flag or value begins the program's own arguments.
        let is_flag = |own: &OsString| own.as_encoded_bytes().starts_with(b"-");
        let has_value = |flag: &str| {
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

    /// Returns those of cargo's arguments that the analysis needs in order to read the same code.
    pub(crate) fn for_analysis(&self) -> Vec<OsString> {
        let takes_value = |flag: &str| match flag {
            "--manifest-path" | "--features" | "--target" | "--color" | "-F" => Some(true),
            "--all-features" | "--no-default-features" | "--release" | "-r" | "--quiet" | "-q" => {
                Some(false)
            }
            _ => flag.starts_with("-F").then_some(false),
        };
        let mut known = partition(&self.cargo, takes_value).0;
        if known
            .iter()
            .any(|own| own == "host-tuple" || own == "--target=host-tuple")
        {
            known = partition(&known, |flag| (flag == "--target").then_some(true)).1;
        }
        known
    }

    pub(crate) fn without_message_format(&self) -> Vec<OsString> {
        partition(&self.cargo, |flag| {
            (flag == "--message-format").then_some(true)
        })
        .1
    }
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
