//! The build scripts of the user's own packages, in an instrumented build.
//!
//! Cargo runs a script again for each target directory. One that writes outside that directory would replace
//! files which a warm `cargo test` leaves alone. So the wrapper puts a stub in its place, which runs it on a
//! private copy. The real files come from the user's own build, which is made once for each command: while a stub
//! waits for it, or at the start if a script is known to write. The compiler reads no file before that.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::path::Path;
use std::process::{Command, ExitStatus, Output};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use super::invocation::Invocation;
use super::launcher::{LAUNCHER, launcher_variables, without_scheduler};
use super::{BUILD_DIR_VARIABLE, TestBinary, build_artifacts, cargo, mirror};
use crate::process::private_copy::PrivateCopies;
use crate::suite::ModelWorkspace;
use crate::suite::instrumented::UsersBuild;

/// The first argument with which a stub starts this command.
pub(super) const STUB_ARGUMENT: &str = "--interlock-build-script";
/// The variable with the path of the scheduler's library. Without it, a script runs on the real files.
pub(super) const SCHEDULER_VARIABLE: &str = "INTERLOCK_SCRIPTS_SCHEDULER";

/// The name of the real script, beside its stub.
const SCRIPT: &str = "interlock-build-script";
/// The file in the target directory that says that a script writes elsewhere. It outlasts the command, because
/// cargo may take the script for fresh here while it is due in the user's build.
const WRITES_FILES: &str = "scripts-write-files";
/// The file there that the command keeps locked until it has tried the user's build. It is empty unless that
/// has succeeded.
const USERS_BUILD: &str = "users-build";
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// One run of a script on a private copy.
struct PrivateRun {
    output: Output,
    has_changes: bool,
    /// The reason why the copy could not hold it.
    stop: Option<String>,
}

/// Replaces the output of a compilation by a stub, if it is the build script of a local package.
pub(super) fn install_stub(folder: &Path, rustc: &Invocation) -> io::Result<()> {
    let output = Path::new(rustc.value_of("--out-dir").unwrap_or_default());
    let is_script = rustc.crate_name().starts_with("build_script_") && rustc.is_program();
    if !is_script || rustc.is_dependency || !output.starts_with(folder) {
        return Ok(());
    }
    let suffix = rustc.value_of("-Cextra-filename").unwrap_or_default();
    let stub = output.join(format!("{}{suffix}", rustc.crate_name()));
    let script = output.join(SCRIPT);
    fs::rename(&stub, &script)?;
    // Cargo tells a build script its wrapper, which is this command. A shell would drop variables such as
    // `CARGO_FEATURE_V1.2`.
    let text = format!("#!/usr/bin/env -S ${{RUSTC_WRAPPER}} {STUB_ARGUMENT}\n");
    fs::write(&stub, text)?;
    fs::set_permissions(stub, script.metadata()?.permissions())
}

/// Calls `build`, which runs cargo in the workspace's target directory. Makes the user's build as soon as a
/// script is known to write files.
pub(super) fn with_users_build<T>(
    workspace: &ModelWorkspace,
    users: &UsersBuild,
    build: impl FnOnce() -> T,
) -> io::Result<T> {
    let mut state = File::create(workspace.target.join(USERS_BUILD))?;
    state.lock()?;
    let is_needed = || workspace.target.join(WRITES_FILES).exists();
    // The file is closed at the end, which lets the stubs go on.
    let mut make = move || make_once(workspace, users).and_then(|()| state.write_all(b"made"));
    if is_needed() {
        make()?;
        drop(make);
        return Ok(build());
    }

    let (is_building, end) = mpsc::channel::<()>();
    std::thread::scope(|scope| {
        let server = scope.spawn(move || {
            while end.recv_timeout(POLL_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                if is_needed() {
                    return make();
                }
            }
            Ok(())
        });
        let result = build();
        drop(is_building);
        let made = server.join().expect("it only waits for cargo");
        made.map(|()| result)
    })
}

/// Runs the build script beside `stub`. `folder` is the target directory.
pub(super) fn run(folder: &Path, stub: &Path) -> io::Result<ExitStatus> {
    let script = stub.with_file_name(SCRIPT);
    let Some(scheduler) = std::env::var_os(SCHEDULER_VARIABLE) else {
        return command(&script).status();
    };
    let binary = TestBinary {
        scheduler: scheduler.into(),
        copies: Some(PrivateCopies::for_build_scripts(folder)?),
        ..TestBinary::default()
    };

    let mut state = File::open(folder.join(USERS_BUILD))?;
    let was_made = state.metadata()?.len() > 0;
    let mut run = run_privately(&binary, &script)?;
    if run.has_changes && !was_made {
        fs::write(folder.join(WRITES_FILES), "")?;
        state.lock_shared()?;
        if state.read(&mut [0])? == 0 {
            return Err(io::Error::other(
                "the script writes files outside `OUT_DIR`, and the ordinary build has not made them",
            ));
        }
        // Its output may have to fit the files that are real now, such as a key.
        run = run_privately(&binary, &script)?;
    }

    if let Some(reason) = run.stop {
        // Otherwise no test of the package could be explored.
        writeln!(
            io::stdout(),
            "cargo:warning=the build script runs on your real files, because {reason}"
        )?;
        return command(&script).status();
    }
    io::stdout().write_all(&run.output.stdout)?;
    io::stderr().write_all(&run.output.stderr)?;
    Ok(run.output.status)
}

/// Makes the user's build, unless this command has. A script may be due in every build.
fn make_once(workspace: &ModelWorkspace, users: &UsersBuild) -> io::Result<()> {
    if users.artifacts.get().is_some() {
        return Ok(());
    }
    let mut cargo = cargo(&users.folder);
    cargo
        .args(&users.arguments)
        .stderr(workspace.flags.stderr());
    let artifacts = build_artifacts(&mut cargo).map_err(|error| {
        io::Error::other(format!(
            "your build scripts write their files in the ordinary build, where {error}"
        ))
    })?;
    users.artifacts.get_or_init(|| artifacts);
    mirror::link_new_entries(&workspace.target.join(mirror::FOLDER), &workspace.target)
}

fn run_privately(binary: &TestBinary, script: &Path) -> io::Result<PrivateRun> {
    let mut command = command(Path::new(LAUNCHER));
    command
        .arg(script)
        .envs(launcher_variables(binary).ok_or(io::ErrorKind::InvalidFilename)?);
    if let Some(original) = mirror::original(&std::env::current_dir()?) {
        command
            .current_dir(&original)
            .env("CARGO_MANIFEST_DIR", original);
    }
    let copy = without_scheduler(binary, &mut command)?;
    Ok(PrivateRun {
        output: command.output()?,
        has_changes: copy.has_changes(),
        // A script that has failed, whatever the doubts, would leave half of its work in the real files.
        stop: copy.finish(true).err(),
    })
}

/// Returns a command without the variables that would mislead a build which the script starts. That one
/// would wait for the lock of this build's directory, and its scripts are on the same files already.
fn command(program: &Path) -> Command {
    let mut command = Command::new(program);
    command
        .env_remove(BUILD_DIR_VARIABLE)
        .env_remove(SCHEDULER_VARIABLE);
    command
}
