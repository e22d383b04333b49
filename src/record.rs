//! `cargo interlock test`, `run` and `build`: cargo's commands, with a build that records its locks.

mod canary;
pub(crate) mod evidence;
pub(crate) mod store;

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Instant;

use anyhow::Context;
use interlock_claims::shell_word;
use interlock_model_runner::ModelWorkspace;
use interlock_model_runner::internal::{
    RECORD_VARIABLE, RecordedBuild, StepPlan, TESTS_VARIABLE, built_programs,
};
use interlock_reports::internal::NextCommand;
use interlock_source::internal::configured_program;
use interlock_source::{LoadOptions, Workspace};

use self::store::Store;
use crate::args::{CheckArgs, RecordedBuildArgs, RunArgs, TestArgs};
use crate::ending::{advised, print_next, retry};
use crate::exit_code::{Outcome, UsageError};
use crate::model_overlay::{RECORDER, SCHEDULER, runtime_sources};
use crate::output::{print_exact, print_stderr, progress, write_file};

/// A recorded build that is ready to start.
struct Prepared {
    build: RecordedBuild,
    configuration: Configuration,
    store: Store,
    /// The file from which the program takes the names of its locks.
    names: String,
}

/// Cargo's configuration, from its files and from the user's arguments.
struct Configuration {
    files: LoadOptions,
    given: Option<RecordedBuildArgs>,
}

/// The use of a recorded build.
#[derive(Clone, Copy)]
enum Purpose<'a> {
    /// The user's command, which stands for this one of cargo's.
    Command(&'a [&'a str], &'a RecordedBuildArgs),
    /// A build of the tool's own, below this directory. The caller keeps it from the user's files.
    Below(&'a Path),
}

pub(crate) fn test(args: &TestArgs) -> anyhow::Result<Outcome> {
    let subcommand: &[&str] = if args.nextest {
        &["nextest", "run"]
    } else {
        &["test"]
    };
    execute(subcommand, &args.run)
}

pub(crate) fn run(args: &RunArgs) -> anyhow::Result<Outcome> {
    execute(&["run"], args)
}

pub(crate) fn build(args: &RecordedBuildArgs) -> anyhow::Result<Outcome> {
    let check = analysis(&["build"], args)?;
    let (prepared, _) = prepare(&check, Purpose::Command(&["build"], args))?;
    prepared.make_users_build(&["build"], args)?;
    let status = prepared.checked(
        args,
        prepared
            .build
            .run(|| prepared.cargo(&["build"], &args.cargo)),
    )?;
    anyhow::ensure!(status.success(), "`cargo build` ended with {status}");

    let mut again = prepared.cargo(&["build"], &args.without_message_format());
    again.arg("--message-format=json");
    let programs = built_programs(&mut again).context("failed to ask cargo for its programs")?;
    for note in prepared.uninstrumented() {
        print_stderr(&format!("warning: {note}"));
    }
    for program in programs {
        let names = program.with_extension("interlock");
        write_file(&names, &prepared.names)?;
        print_stderr(&format!(
            "built {}; keep {} beside it",
            program.display(),
            names.display()
        ));
    }
    Ok(Outcome::Clean)
}

/// Runs cargo, and reports the findings that the run supports.
fn execute(subcommand: &[&str], args: &RunArgs) -> anyhow::Result<Outcome> {
    let mut check = CheckArgs {
        message_format: args.format.clone(),
        fail_on: args.fail_on.clone(),
        stats: args.stats,
        only_recorded: true,
        ..analysis(subcommand, &args.build)?
    };
    crate::check::validate(&check)?;
    let (prepared, _) = prepare(&check, Purpose::Command(subcommand, &args.build))?;
    // The record's folder may be in a package, whose script it would make due.
    prepared.make_users_build(subcommand, &args.build)?;
    let (folder, _lock) = match &args.record {
        Some(chosen) => (Store::begin_run_in(chosen, &prepared.names)?, None),
        None => (prepared.store.begin_run(&prepared.names)).map(|(it, lock)| (it, Some(lock)))?,
    };

    let command = || {
        let mut cargo = prepared.cargo(subcommand, &args.build.cargo);
        cargo.env(RECORD_VARIABLE, &folder);
        cargo.envs(runs_tests(subcommand).then_some((TESTS_VARIABLE, "1")));
        for (name, time) in [
            ("INTERLOCK_HANG_AFTER_MS", args.hang_after),
            ("INTERLOCK_HELD_OVER_MS", args.held_over),
        ] {
            cargo.envs(time.map(|time| (name, time.as_millis().to_string())));
        }
        cargo
    };
    let status = prepared.checked(&args.build, prepared.build.run(command))?;
    // After a failed build, a report without findings would mislead.
    if status.success() || !store::files_in(&folder)?.is_empty() {
        let misfit = (status.success() && !args.build.only_builds())
            .then(|| canary::check(&prepared, Path::new("."), &args.build.for_canary(), &folder))
            .and_then(Result::err);
        let mut notes = prepared.uninstrumented();
        notes.extend(
            misfit
                .iter()
                .map(|error| format!("{error:#}").replace(['\n', '\t'], " ")),
        );
        store::add_notes(&folder, &notes)?;
        check.extent.recorded.record = vec![folder];
        check.workspace.quiet = true;
        let outcome = crate::check::run(&check, &[])?;
        if let Some(error) = misfit.filter(|_| outcome == Outcome::Clean) {
            print_stderr(&format!("error: {error:#}"));
            print_next(&retry());
            return Ok(Outcome::Undecided);
        }
        if status.success() || outcome == Outcome::Findings {
            return Ok(outcome);
        }
    }
    let mut plain = format!("cargo {}", subcommand.join(" "));
    let error = anyhow::anyhow!("`{plain}` ended with {status}");
    for word in &args.build.cargo {
        plain += &format!(" {}", shell_word(&word.to_string_lossy()));
    }
    Err(advised(
        error,
        NextCommand::new("to see whether it fails without this tool too", plain),
    ))
}

fn runs_tests(subcommand: &[&str]) -> bool {
    !matches!(subcommand, ["run" | "build"])
}

/// Returns the options with which `check` reads the code that cargo builds.
fn analysis(subcommand: &[&str], args: &RecordedBuildArgs) -> Result<CheckArgs, UsageError> {
    let mut check = args.for_analysis(subcommand).map_err(usage)?;
    if runs_tests(subcommand) {
        check
            .workspace
            .cargo
            .profile
            .get_or_insert("test".to_owned());
    }
    let mut flags = args.cargo.iter().take_while(|flag| *flag != "--");
    check.workspace.all_targets =
        runs_tests(subcommand) || flags.any(|flag| selects_extra_targets(&flag.to_string_lossy()));
    Ok(check)
}

fn selects_extra_targets(flag: &str) -> bool {
    ["--example", "--test", "--bench", "--all-targets"]
        .iter()
        .any(|start| flag.starts_with(start))
}

fn usage(error: clap::Error) -> UsageError {
    let text = error.to_string();
    let first_line = text.lines().next().unwrap_or_default();
    UsageError(first_line.replacen("error: ", "", 1))
}

fn prepare(check: &CheckArgs, purpose: Purpose<'_>) -> anyhow::Result<(Prepared, Workspace)> {
    let (start, options) = (Instant::now(), check.workspace.options());
    let (sources, settings) = crate::run::read(&options)?;
    let store = Store::of(&sources);
    let command = std::env::current_exe().context("failed to find this command's own file")?;
    let (parent, plan) = match purpose {
        Purpose::Command(subcommand, args) => {
            (store.parent(), plan_steps(&store, check, subcommand, args))
        }
        Purpose::Below(parent) => (parent, None),
    };
    let given = match purpose {
        Purpose::Command(_, args) => Some(args.clone()),
        Purpose::Below(_) => None,
    };
    let configuration = Configuration {
        files: options,
        given,
    };
    let build = RecordedBuild::prepare(parent, &command, &runtime_sources(RECORDER), plan, |key| {
        configuration.program(key)
    })
    .with_context(|| format!("failed to prepare the build in {}", parent.display()))?;

    let workspace = crate::run::analyse(sources, &settings, &check.workspace, start);
    let names = store.names(&workspace);
    let prepared = Prepared {
        build,
        configuration,
        store,
        names,
    };
    Ok((prepared, workspace))
}

fn plan_steps(
    store: &Store,
    check: &CheckArgs,
    subcommand: &[&str],
    args: &RecordedBuildArgs,
) -> Option<StepPlan> {
    // Cargo reports a broken manifest better, and may need the user's flags to read one.
    let members = ModelWorkspace::load(check.workspace.manifest_path.as_deref()).ok();
    let arguments = args.for_ordinary_build(subcommand, members.as_ref());
    let plan = StepPlan::new(
        store.root(),
        members.as_ref(),
        arguments,
        runtime_sources(SCHEDULER),
    )?;
    if plan.lacks_scheduler(store.parent()) {
        progress(
            check.workspace.quiet,
            "building the library that keeps build scripts and macros from your files, which is needed once for each compiler",
        );
    }
    Some(plan)
}

impl Configuration {
    /// Returns the program that is set for a key of the table `build`.
    fn program(&self, key: &str) -> Option<PathBuf> {
        let given = self
            .given
            .as_ref()
            .and_then(|args| args.configured_program(key));
        given.or_else(|| configured_program(&self.files, key))
    }
}

impl Prepared {
    fn cargo(&self, subcommand: &[&str], arguments: &[OsString]) -> Command {
        self.build
            .cargo(subcommand, arguments, |key| self.configuration.program(key))
    }

    fn make_users_build(
        &self,
        subcommand: &[&str],
        args: &RecordedBuildArgs,
    ) -> anyhow::Result<()> {
        let configured = |key: &str| self.configuration.program(key);
        self.checked(
            args,
            self.build
                .make_users_build_if_due(subcommand, &args.cargo, configured),
        )
    }

    /// Passes a result of cargo on. The errors of the ordinary build are printed in JSON if the user wants that.
    fn checked<T>(
        &self,
        args: &RecordedBuildArgs,
        result: std::io::Result<T>,
    ) -> anyhow::Result<T> {
        if let Some(messages) = self.build.users_failure().filter(|_| args.prints_json()) {
            print_exact(&String::from_utf8_lossy(messages))?;
        }
        result.context("failed to run cargo")
    }

    fn uninstrumented(&self) -> Vec<String> {
        self.build.uninstrumented(&self.lock_file())
    }

    fn lock_file(&self) -> String {
        std::fs::read_to_string(self.store.root().join("Cargo.lock")).unwrap_or_default()
    }
}
