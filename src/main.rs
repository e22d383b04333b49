//! The entry point of `cargo interlock`. It parses the arguments and returns an exit code; the
//! libraries do the work.

mod args;
mod audit;
mod baseline;
mod check;
mod ci;
mod config;
mod documents;
mod each_feature;
mod ending;
mod exit_code;
mod explain;
mod explore;
mod file_notices;
mod git;
mod graph;
mod hang;
mod input;
mod levels;
mod model;
mod model_advice;
mod model_failures;
mod model_guidance;
mod model_overlay;
mod model_progress;
mod output;
mod process;
mod propose;
mod prove;
mod record;
mod replay;
mod run;
mod scenario_library;
mod second_pass;
mod setup;
mod status_line;
mod temp_folder;
mod why;

use std::process::ExitCode;

use clap::FromArgMatches;

use crate::args::{Cli, Command};
use crate::exit_code::{Outcome, of_error};

fn main() -> ExitCode {
    if let Some(code) = model_overlay::wrap_compiler() {
        return code;
    }
    interlock_model_runner::internal::guard_late_builds(ci::account::builds_file());
    // A panic is a bug in this tool, so exit with the code for an internal error.
    let outcome = std::panic::catch_unwind(|| run(&arguments()));
    match outcome {
        Ok(code) => code,
        Err(_) => Outcome::Internal.into(),
    }
}

/// Returns the arguments without the word `interlock`, which cargo inserts when it runs
/// `cargo-interlock interlock ..`.
fn arguments() -> Vec<std::ffi::OsString> {
    let mut arguments: Vec<_> = std::env::args_os().collect();
    if arguments.get(1).is_some_and(|word| word == "interlock") {
        arguments.remove(1);
    }
    arguments
}

fn run(arguments: &[std::ffi::OsString]) -> ExitCode {
    let parser = args::with_short_help(args::command(), arguments);
    let arguments = args::separate_cargo_arguments(&parser, arguments);
    let parsed = parser.try_get_matches_from(arguments);
    let (cli, matches) = match parsed.and_then(|own| Ok((Cli::from_arg_matches(&own)?, own))) {
        Ok(parsed) => parsed,
        Err(error) => {
            // Clap writes help to stdout and errors to stderr. A closed pipe is not an error.
            let _ = error.print();
            return if error.use_stderr() {
                Outcome::Usage.into()
            } else {
                Outcome::Clean.into()
            };
        }
    };

    interlock_model_runner::internal::on_file_notice(file_notices::print);
    let result = match process::configure(&matches) {
        Some(restarted) => restarted,
        None => run_command(cli).map(ExitCode::from),
    };
    result.unwrap_or_else(|error| {
        output::print_stderr(&format!("error: {error:#}"));
        ci::account::save_error(&error);
        run::note_manifests_below(&error);
        ending::print_next(&ending::after_error(&error, &matches));
        of_error(&error).into()
    })
}

/// Runs a command. All that read source get the same advice if they find none.
fn run_command(cli: Cli) -> anyhow::Result<Outcome> {
    let looks_for_tests = match &cli.command {
        Some(Command::Test(args)) => args.explores,
        command => matches!(command, Some(Command::Model(_) | Command::Ci(_))),
    };
    let outcome = dispatch(cli)?;
    if outcome == Outcome::NothingAnalysed && !looks_for_tests {
        ending::print_next(&ending::after_no_code());
    }
    Ok(outcome)
}

fn dispatch(cli: Cli) -> anyhow::Result<Outcome> {
    match cli.command {
        None => check::run(&cli.check, &[]),
        Some(Command::Check { paths, args }) => check::run(&args, &paths),
        Some(Command::Baseline(args)) => baseline::run(&args),
        Some(Command::Test(args)) if args.explores => explore::tests(&args),
        Some(Command::Test(args)) => record::test(&args),
        Some(Command::Run(args)) if args.explores => explore::program(&args),
        Some(Command::Run(args)) => record::run(&args.run),
        Some(Command::Build(args)) => record::build(&args),
        Some(Command::Graph(args)) => graph::run(&args),
        Some(Command::Hang(args)) => hang::run(&args),
        Some(Command::Prove(args)) => prove::run(&args),
        Some(Command::Why(args)) => why::run(&args),
        Some(Command::Audit(args)) => audit::run(&args),
        Some(Command::Ci(args)) => ci::run(&args),
        Some(Command::Model(args)) => model::run(&args),
        Some(Command::Explain(args)) => explain::explain(args),
        Some(Command::Lints) => explain::list(),
        Some(Command::Models) => explain::list_models(),
        Some(Command::Init {
            scenarios,
            ci,
            root,
        }) => match ci {
            Some(service) => setup::init_ci(&root, service),
            None if scenarios => setup::init_scenarios(&root),
            None => setup::init(&root),
        },
        Some(Command::Config { root, .. }) => setup::show_config(&root),
        Some(Command::Completions { shell }) => setup::completions(shell),
        Some(Command::Man) => setup::man(),
    }
}
