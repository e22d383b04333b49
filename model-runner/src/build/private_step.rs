//! The steps of an instrumented or recorded build that may run the project's code: build scripts, and the compiler
//! with its macros.
//!
//! Cargo repeats them for each target directory. One that writes outside that directory would replace files which
//! a warm `cargo test` leaves alone. So each runs on a private copy, in which only the build's directory is real.
//! Its other files come from the user's own build (`users_build`). A step that can have no copy may only read them.

use std::fs;
use std::io::{self, Write};
use std::path::Path;
use std::process::{Command, ExitStatus};

use interlock_source::internal::RealPath;

use super::files::shared_folder;
use super::launcher::{LAUNCHER, launcher_variables, without_scheduler};
use super::{BUILD_DIR_VARIABLE, TestBinary};
use crate::process::private_copy::PrivateCopies;
use crate::process::project::{REAL_FILES_VARIABLE, may_use_real_files, may_use_servers};
use crate::process::read_only;
use crate::process::temporary_copy::note_stopped_build;
use crate::process::used_files;

/// The variable with the path of the scheduler's library. A build that a step starts lacks it.
pub(super) const SCHEDULER_VARIABLE: &str = "INTERLOCK_STEPS_SCHEDULER";
/// The variable that is set once the user's build has been made.
pub(super) const USERS_BUILD_VARIABLE: &str = "INTERLOCK_AFTER_USERS_BUILD";
/// The variable with which a step ends the build if it needs the user's, because cargo would go on to run the tests.
/// It names a file that the step then creates.
pub(super) const STOPS_VARIABLE: &str = "INTERLOCK_STEPS_STOP";

/// The file in the build's directory which says that a step may have had changes. It stays, because a step that is
/// not due in this build may be in the user's.
const CHANGES_FILE: &str = "steps-change-files";
/// The `TMPDIR` of read-only steps, in the build's directory. It stays, because a script's result may name its files.
const TEMPORARY_FOLDER: &str = "tmp-of-steps";

/// The end of a step on a private copy.
pub(super) enum Step<T> {
    Ended {
        result: T,
        /// `true` if it would have written outside the build's directory.
        has_changes: bool,
        /// `true` if that would have given other files than the real ones.
        differs: bool,
        /// The files of the project that it has looked at. A step that writes only what differs has no other sign of its
        /// files, so it must run again when one of these changes.
        inputs: Vec<String>,
    },
    /// It could not start or go on there, for this reason.
    NotPrivate(String),
    /// A script was stopped before it connected to a server, with this error.
    UsesServer(io::Error),
}

/// Runs a command through `start`, on a private copy. `folder` is the build's directory.
pub(super) fn run<T>(
    folder: &Path,
    command: &mut Command,
    start: impl FnOnce(&mut Command) -> io::Result<T>,
) -> io::Result<Step<T>> {
    // A build that the step starts would wait for the lock of this directory, and is on the same files already.
    command
        .env_remove(BUILD_DIR_VARIABLE)
        .env_remove(SCHEDULER_VARIABLE);
    let Some(scheduler) = std::env::var_os(SCHEDULER_VARIABLE) else {
        return Ok(Step::Ended {
            result: start(command)?,
            has_changes: false,
            differs: false,
            inputs: Vec::new(),
        });
    };
    let step = run_on_copy(folder, scheduler.as_ref(), command, start)?;

    let stands_alone = matches!(
        step,
        Step::Ended {
            has_changes: false,
            ..
        }
    );
    if !stands_alone && let Some(stop_file) = std::env::var_os(STOPS_VARIABLE) {
        fs::write(folder.join(CHANGES_FILE), "")?;
        fs::write(stop_file, "")?;
        return Err(io::Error::other(
            "it may write outside the target directory, so the build will start again after an ordinary one",
        ));
    }
    Ok(step)
}

/// Like [`run`], with this library of the scheduler.
pub(super) fn run_on_copy<T>(
    folder: &Path,
    scheduler: &Path,
    command: &Command,
    start: impl FnOnce(&mut Command) -> io::Result<T>,
) -> io::Result<Step<T>> {
    let binary = TestBinary {
        scheduler: scheduler.into(),
        copies: Some(PrivateCopies::for_build_steps(folder)?),
        ..TestBinary::default()
    };
    let Some(variables) = launcher_variables(&binary) else {
        let reason = "the path of the target directory is not Unicode";
        return Ok(Step::NotPrivate(reason.to_owned()));
    };

    let mut launcher = launched_by(Command::new(LAUNCHER), command);
    let copy = without_scheduler(&binary, launcher.envs(variables))?;
    let result = start(&mut launcher)?;
    let (has_changes, differs, inputs) = (copy.has_changes(), copy.differs(), copy.inputs());
    // The tool itself may write its libraries at any time.
    let (mut used, own) = (
        copy.used_files(),
        shared_folder().and_then(|it| it.real_path().ok()),
    );
    used.retain(|path| own.as_ref().is_none_or(|own| !path.starts_with(own)));
    used_files::note(folder, used)?;
    let has_met_server = copy.has_met_server();
    // A step that has merely failed, whatever the doubts, would leave half of its work in the real files.
    if let Err(reason) = copy.finish(true) {
        if !has_met_server {
            return Ok(Step::NotPrivate(reason));
        }
        let text = format!(
            "a build script was stopped, because {reason}; set {REAL_FILES_VARIABLE}=1 to allow that"
        );
        note_stopped_build(&text)?;
        return Ok(Step::UsesServer(io::Error::other(text)));
    } else if has_changes {
        fs::write(folder.join(CHANGES_FILE), "")?;
    }
    Ok(Step::Ended {
        result,
        has_changes,
        differs,
        inputs,
    })
}

/// Runs a step that can have no private copy, for this `reason`. It can write only where it could on a copy.
///
/// # Errors
/// The kernel cannot ensure that, and the user has not allowed more.
pub(super) fn run_read_only(
    folder: &Path,
    command: &mut Command,
    reason: &str,
    start: impl FnOnce(&mut Command) -> io::Result<ExitStatus> + Send,
) -> io::Result<ExitStatus> {
    if may_use_real_files() {
        return start(command);
    }
    // Nothing tells whether the step has tried to write, and ignored the error.
    fs::write(folder.join(CHANGES_FILE), "")?;
    let temporary = folder.join(TEMPORARY_FOLDER);
    fs::create_dir_all(&temporary)?;
    command.env("TMPDIR", temporary);

    let problem = format!("the step has no private copy of your files, because {reason}");
    let advice = format!(
        "set {REAL_FILES_VARIABLE}=1 to let it change them, as it would after `cargo clean`"
    );
    let writable = PrivateCopies::for_build_steps(folder)?.real_places();
    let status = read_only::except(&writable, || start(command)).ok_or_else(|| {
        io::Error::other(format!(
            "{problem}, and the kernel has no Landlock to protect them; {advice}"
        ))
    })??;
    if !status.success() {
        writeln!(
            io::stderr(),
            "note: {problem}, so they were read-only; {advice}"
        )?;
    }
    Ok(status)
}

/// Fails unless one of the user's scripts may run without a private copy, where nothing keeps it from their servers.
pub(super) fn check_unguarded_script(reason: &str) -> io::Result<()> {
    if may_use_servers() {
        return Ok(());
    }
    let text = format!(
        "your build scripts were not run, because nothing would keep them from your servers: {reason}; set {REAL_FILES_VARIABLE}=1 to allow that"
    );
    note_stopped_build(&text)?;
    Err(io::Error::other(text))
}

/// Returns `true` in a step that finds the files of the user's build.
pub(super) fn follows_users_build() -> bool {
    std::env::var_os(USERS_BUILD_VARIABLE).is_some()
}

/// Returns `true` if a step in this directory has ever had changes.
pub(super) fn have_had_changes(folder: &Path) -> bool {
    folder.join(CHANGES_FILE).exists()
}

/// Returns the command with which `launcher` starts `command`.
pub(crate) fn launched_by(mut launcher: Command, command: &Command) -> Command {
    launcher.arg(command.get_program());
    with_settings_of(launcher, command)
}

/// Returns a command with the same program, arguments, variables and directory.
pub(crate) fn copy_of(command: &Command) -> Command {
    with_settings_of(Command::new(command.get_program()), command)
}

fn with_settings_of(mut launcher: Command, command: &Command) -> Command {
    launcher.args(command.get_args());
    for (name, value) in command.get_envs() {
        match value {
            Some(value) => launcher.env(name, value),
            None => launcher.env_remove(name),
        };
    }
    if let Some(folder) = command.get_current_dir() {
        launcher.current_dir(folder);
    }
    launcher
}
