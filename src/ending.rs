//! The last lines of a command: its result in one word, and the one command to run next.
//!
//! They go to stderr, so that they are no part of a document on stdout.

use std::fmt;

use clap::ArgMatches;
use interlock_claims::shell_word;
use interlock_reports::internal::NextCommand;
use interlock_source::LoadError;

use crate::exit_code::{Outcome, of_error};
use crate::output::print_stderr_lines;

const PROGRAM: &str = "cargo interlock";

/// An error that knows the command to run next.
#[derive(Debug)]
pub(crate) struct AdvisedError {
    pub(crate) error: anyhow::Error,
    next: NextCommand,
}

impl fmt::Display for AdvisedError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:#}", self.error)
    }
}

impl std::error::Error for AdvisedError {}

/// Attaches the next command to an error, whose message and exit code stay the same.
pub(crate) fn advised(error: impl Into<anyhow::Error>, next: NextCommand) -> anyhow::Error {
    AdvisedError {
        error: error.into(),
        next,
    }
    .into()
}

/// Prints a command's result in the words of `cargo test`.
pub(crate) fn print_result(command: &str, outcome: Outcome) {
    let word = match outcome {
        Outcome::Clean => "ok",
        Outcome::Findings | Outcome::Refuted => "FAILED",
        _ => "incomplete",
    };
    print_stderr_lines(&format!("\n{command} result: {word}"));
}

pub(crate) fn print_next(next: &NextCommand) {
    print_stderr_lines(&format!("\n{next}"));
}

/// Returns the advice for a command that ended with an error.
pub(crate) fn after_error(error: &anyhow::Error, mut matches: &ArgMatches) -> NextCommand {
    if let Some(advised) = error.downcast_ref::<AdvisedError>() {
        return advised.next.clone();
    }
    if matches!(error.downcast_ref(), Some(LoadError::NoManifest(_)))
        && typed_value("--manifest-path").is_none()
    {
        return NextCommand::new("in the directory of a Cargo.toml", typed_with(&[]));
    }
    if of_error(error) != Outcome::Usage {
        return retry();
    }
    let mut command = PROGRAM.to_owned();
    if matches.subcommand().is_none() {
        command += " check";
    }
    while let Some((name, inner)) = matches.subcommand() {
        command += &format!(" {name}");
        matches = inner;
    }
    NextCommand::new("to see how the command is used", command + " --help")
}

/// Returns the advice for a run that found no function to read.
pub(crate) fn after_no_code() -> NextCommand {
    let words = ["check", "--all-targets", "--all-features", "--verbose"];
    NextCommand::new(
        "to look for code in every target",
        in_typed_workspace(&words),
    )
}

/// Returns another command for the workspace that the running one names.
pub(crate) fn in_typed_workspace(words: &[&str]) -> String {
    match typed_value("--manifest-path") {
        Some(path) => command_line(&[words, &["--manifest-path", &path]].concat()),
        None => command_line(words),
    }
}

/// Returns the advice for a problem that the user must correct outside the command line.
pub(crate) fn retry() -> NextCommand {
    NextCommand::new("once you have corrected this", typed_with(&[]))
}

/// Returns the advice for a bug that a lint describes.
pub(crate) fn explain(lint: &str) -> NextCommand {
    NextCommand::new(
        "to understand this kind of bug",
        command_line(&["explain", lint]),
    )
}

/// Returns the advice for a lint whose bug needs an unlucky schedule.
pub(crate) fn explore_for(lint: &str) -> Option<NextCommand> {
    const LINTS: [&str; 9] = [
        "check-then-act",
        "futurelock",
        "lock-order-inversion",
        "lost-stop-signal",
        "lost-wakeup",
        "recursive-read",
        "restart-before-join",
        "stale-map-slot",
        "wait-cycle",
    ];
    LINTS.contains(&lint).then(|| {
        NextCommand::new(
            "to see whether your tests can run into it",
            in_typed_workspace(&["test", "--explore"]),
        )
    })
}

/// Returns the running command with more options.
pub(crate) fn typed_with(options: &[&str]) -> String {
    let mut words = typed_words();
    let end = words
        .iter()
        .position(|word| word == "--")
        .unwrap_or(words.len());
    words.splice(end..end, options.iter().map(ToString::to_string));
    command_line(&words)
}

/// Returns the running command without some flags that take no value.
pub(crate) fn typed_without(flags: &[&str]) -> String {
    let mut words = typed_words();
    words.retain(|word| !flags.contains(&word.as_str()));
    command_line(&words)
}

/// Returns the running command with another value for an option, and without some flags.
pub(crate) fn typed_with_value(option: &str, value: &str, without: &[&str]) -> String {
    let mut words = typed_words();
    words.retain(|word| !without.contains(&word.as_str()));
    let is_option = |word: &String| word.split('=').next() == Some(option);
    if let Some(start) = words.iter().position(is_option) {
        let end = start + if words[start] == option { 2 } else { 1 };
        words.splice(
            start..end.min(words.len()),
            [option, value].map(str::to_owned),
        );
    }
    command_line(&words)
}

/// Returns a command of this tool, quoted for a shell.
pub(crate) fn command_line(words: &[impl AsRef<str>]) -> String {
    let mut line = PROGRAM.to_owned();
    line.extend(
        words
            .iter()
            .map(|word| format!(" {}", shell_word(word.as_ref()))),
    );
    line
}

fn typed_value(option: &str) -> Option<String> {
    let mut words = typed_words().into_iter();
    let found = words.find(|word| word.split('=').next() == Some(option))?;
    match found.split_once('=') {
        Some((_, value)) => Some(value.to_owned()),
        None => words.next(),
    }
}

fn typed_words() -> Vec<String> {
    let words = crate::arguments().into_iter().skip(1);
    words
        .map(|word| word.to_string_lossy().into_owned())
        .filter(|word| !crate::ci::account::names_file_of_job(word))
        .collect()
}
