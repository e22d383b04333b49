//! The steps of an instrumented build that may run the project's code: build scripts, and the compiler with its
//! macros.
//!
//! Cargo repeats them for each target directory. One that writes outside that directory would replace files which
//! a warm `cargo test` leaves alone. So each runs on a private copy, in which only the build's directory is real.
//! Its other files come from the user's own build (`users_build`).

use std::fs;
use std::io;
use std::path::Path;
use std::process::Command;

use super::launcher::{LAUNCHER, launcher_variables, without_scheduler};
use super::{BUILD_DIR_VARIABLE, TestBinary};
use crate::process::notice::FileNotice;
use crate::process::private_copy::PrivateCopies;

/// The variable with the path of the scheduler's library, which is empty if that is for another platform.
/// Without the variable, the files are not the user's.
pub(super) const SCHEDULER_VARIABLE: &str = "INTERLOCK_STEPS_SCHEDULER";
/// The variable that is set once the user's build has been made.
pub(super) const USERS_BUILD_VARIABLE: &str = "INTERLOCK_AFTER_USERS_BUILD";

/// The file in the build's directory which says that a step has had changes. It stays, because a step that is
/// not due in this build may be in the user's.
const CHANGES_FILE: &str = "steps-change-files";
/// The file with the reason why a step has run on the real files, until the user is told.
const EXPOSED_FILE: &str = "steps-on-real-files";

/// The end of a step on a private copy.
pub(super) enum Step<T> {
    Ended {
        result: T,
        /// `true` if it would have written outside the build's directory.
        has_changes: bool,
    },
    /// It could not start or go on there, for this reason.
    NotPrivate(String),
}

/// Runs a command through `start`, on a private copy if the files are the user's. `folder` is the build's
/// directory.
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
        });
    };
    let binary = TestBinary {
        scheduler: scheduler.into(),
        copies: Some(PrivateCopies::for_build_steps(folder)?),
        ..TestBinary::default()
    };
    let Some(variables) = launcher_variables(&binary) else {
        let reason = "the tests are built for another platform";
        return Ok(Step::NotPrivate(reason.to_owned()));
    };

    let mut launcher = launched(command);
    let copy = without_scheduler(&binary, launcher.envs(variables))?;
    let result = start(&mut launcher)?;
    let has_changes = copy.has_changes();
    // A step that has merely failed, whatever the doubts, would leave half of its work in the real files.
    if let Err(reason) = copy.finish(true) {
        return Ok(Step::NotPrivate(reason));
    } else if has_changes {
        fs::write(folder.join(CHANGES_FILE), "")?;
    }
    Ok(Step::Ended {
        result,
        has_changes,
    })
}

/// Returns `true` in a step that finds the files of the user's build.
pub(super) fn follows_users_build() -> bool {
    std::env::var_os(USERS_BUILD_VARIABLE).is_some()
}

/// Notes that a step is about to run on the real files.
pub(super) fn note_exposure(folder: &Path, reason: &str) -> io::Result<()> {
    fs::write(folder.join(EXPOSED_FILE), reason)
}

/// Tells the user if a step of the build that has ended has run on the real files.
pub(super) fn tell_exposure(folder: &Path) -> io::Result<()> {
    let file = folder.join(EXPOSED_FILE);
    let Ok(reason) = fs::read_to_string(&file) else {
        return Ok(());
    };
    FileNotice::BuildNotPrivate(reason).tell();
    fs::remove_file(file)
}

/// Returns `true` if a step in this directory has ever had changes.
pub(super) fn have_had_changes(folder: &Path) -> bool {
    folder.join(CHANGES_FILE).exists()
}

/// Returns the command with which the launcher starts `command`.
fn launched(command: &Command) -> Command {
    let mut launcher = Command::new(LAUNCHER);
    launcher.arg(command.get_program()).args(command.get_args());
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
