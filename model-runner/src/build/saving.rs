//! The ordinary builds of audits, proofs and models.
//!
//! These commands choose the members and features themselves, so a script may be due that the user's `cargo test` would not
//! run. Such a build works on the real files, but is traced, and each file is copied before the build replaces it.

use std::io;
use std::path::Path;
use std::process::Command;

use super::TestBinary;
use super::files::lock;
use super::launcher::{LAUNCHER, launcher_variables, without_scheduler};
use super::private_step::launched_by;
use crate::process::late_builds::{self, Access, Steps, unless_edited};
use crate::process::private_copy::{Places, PrivateCopies};
use crate::process::project::{REAL_FILES_VARIABLE, may_use_servers};
use crate::process::read_only;
use crate::process::saved_files::SavedFiles;

/// The variable by which the launcher finds its folder (`private_folder`).
const FOLDER_VARIABLE: &str = "INTERLOCK_OVERLAY_FILES";

/// Makes an ordinary build, like [`unless_edited`].
///
/// # Errors
/// Those of that function; or a step needs to write, and its files cannot be saved.
pub(crate) fn ordinary_build<T: Send>(
    cargo: &(impl Fn() -> Command + Sync),
    steps: Steps,
    mut build: impl FnMut(Command) -> io::Result<(bool, T)> + Send,
) -> io::Result<T> {
    unless_edited(cargo, steps, |command, access| {
        let Some(scheduler) = late_builds::saver().filter(|_| access == Access::Guarded) else {
            return build(command);
        };
        let reason = match traced(&scheduler, command, &mut build)? {
            Ok(built) => return built,
            Err(reason) => reason,
        };
        // The files of a CI job are made for it, like its servers.
        if may_use_servers() {
            return build(cargo());
        }
        match late_builds::build_read_only(cargo(), &mut build)? {
            Some(Ok((true, products))) => Ok((true, products)),
            _ => Err(io::Error::other(format!(
                "the ordinary build has failed while your files were read-only, because {reason}; set {REAL_FILES_VARIABLE}=1 to let it change them"
            ))),
        }
    })
}

/// Calls `build` with a command that saves files. The inner error is the reason why that was stopped.
fn traced<T>(
    scheduler: &Path,
    mut cargo: Command,
    build: impl FnOnce(Command) -> T,
) -> io::Result<Result<T, String>> {
    let Some((root, tool, builds)) = late_builds::users_folders() else {
        return Ok(Ok(build(cargo)));
    };
    let folder = tool.join("saving");
    let _lock = lock(&folder)?;
    let mut copies = PrivateCopies::prepare(&Places {
        root: &root,
        target: &tool,
        intermediates: None,
        tool: &tool,
        build: &folder,
    })?;
    let saved = SavedFiles::begin(copies.save_real_files(&builds))?;
    let binary = TestBinary {
        scheduler: scheduler.into(),
        copies: Some(copies),
        ..TestBinary::default()
    };
    let Some(variables) = launcher_variables(&binary) else {
        return Ok(Err("the path of the target directory is not Unicode".into()));
    };

    // A script may watch a variable, and would be due again in the user's next build.
    let mut cleaner = Command::new("env");
    cleaner.args(["-u", FOLDER_VARIABLE, "-u", "LD_LIBRARY_PATH"]);
    cleaner.args(std::env::var_os("LD_LIBRARY_PATH").map(|folders| {
        let mut setting = std::ffi::OsString::from("LD_LIBRARY_PATH=");
        setting.push(folders);
        setting
    }));
    read_only::use_own_sccache_server(&mut cargo);
    let mut launcher = launched_by(Command::new(LAUNCHER), &launched_by(cleaner, &cargo));
    let copy = without_scheduler(&binary, launcher.envs(variables))?;
    let built = build(launcher);
    let has_met_server = copy.has_met_server();
    let end = copy.finish(true);
    saved.settle()?;
    match end {
        // Read-only files would not keep it from the server.
        Err(reason) if has_met_server => Err(io::Error::other(format!(
            "a build script was stopped, because {reason}; build its package with cargo first, or set {REAL_FILES_VARIABLE}=1"
        ))),
        end => Ok(end.map(|()| built)),
    }
}
