//! The build scripts of the user's own packages, in an instrumented build.
//!
//! Cargo runs a script again for each target directory. One that writes outside that directory would replace
//! files which a warm `cargo test` leaves alone. So the wrapper puts a stub in its place, which runs it on a
//! private copy. If it has changed a file there, the stub waits while the command makes the ordinary build.
//! The real files are then as `cargo test` would have them, before the compiler reads any.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;
use std::process::{Command, ExitStatus, Stdio};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use super::invocation::Invocation;
use super::launcher::{LAUNCHER, launcher_variables, without_scheduler};
use super::{TestBinary, cargo, mirror};
use crate::process::private_copy::PrivateCopies;

/// The first argument with which a stub starts this command.
pub(super) const STUB_ARGUMENT: &str = "--interlock-build-script";
/// The variable with the path of the scheduler's library. Without it, a script runs on the real files.
pub(super) const SCHEDULER_VARIABLE: &str = "INTERLOCK_SCRIPTS_SCHEDULER";

/// The name of the real script, beside its stub.
const SCRIPT: &str = "interlock-build-script";
/// The file in the target directory to which a stub writes if it needs the ordinary build. The command keeps
/// it locked until that is made.
const REQUEST: &str = "ordinary-build";
const POLL_INTERVAL: Duration = Duration::from_millis(50);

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
    // Cargo tells a build script its wrapper, which is this command.
    let text =
        format!("#!/bin/sh\nexec \"$RUSTC_WRAPPER\" {STUB_ARGUMENT} \"${{0%/*}}/{SCRIPT}\"\n");
    fs::write(&stub, text)?;
    fs::set_permissions(stub, script.metadata()?.permissions())
}

/// Calls `build`, and meanwhile runs cargo with the `ordinary` arguments in `root` if a stub asks for that.
pub(super) fn with_ordinary_build<T>(
    folder: &Path,
    root: &Path,
    ordinary: &[String],
    build: impl FnOnce() -> T,
) -> io::Result<T> {
    let request = File::create(folder.join(REQUEST))?;
    request.lock()?;
    let (is_building, end) = mpsc::channel::<()>();
    std::thread::scope(|scope| {
        let server = scope.spawn(move || {
            while end.recv_timeout(POLL_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                if request.metadata()?.len() > 0 {
                    // Cargo prints its errors. They may be in a target that is not explored.
                    let mut cargo = cargo(root);
                    cargo
                        .args(ordinary)
                        .stdin(Stdio::null())
                        .stdout(Stdio::null())
                        .status()?;
                    break;
                }
            }
            request.unlock()
        });
        let result = build();
        drop(is_building);
        server
            .join()
            .expect("it only waits for cargo")
            .map(|()| result)
    })
}

/// Runs a build script for its stub. `folder` is the target directory.
pub(super) fn run(folder: &Path, script: &Path) -> io::Result<ExitStatus> {
    let Some(scheduler) = std::env::var_os(SCHEDULER_VARIABLE) else {
        return Command::new(script).status();
    };
    let binary = TestBinary {
        scheduler: scheduler.into(),
        copies: Some(PrivateCopies::for_build_scripts(folder)?),
        ..TestBinary::default()
    };
    let mut command = Command::new(LAUNCHER);
    command
        .arg(script)
        .envs(launcher_variables(&binary).ok_or(io::ErrorKind::InvalidFilename)?)
        // The scripts of a build that this one starts are on its copy already.
        .env_remove(SCHEDULER_VARIABLE);
    let package = std::env::current_dir()?;
    if let Some(original) = mirror::original(&package) {
        command
            .current_dir(&original)
            .env("CARGO_MANIFEST_DIR", original);
    }
    let copy = without_scheduler(&binary, &mut command)?;
    let output = command.stderr(Stdio::inherit()).output()?;
    let has_changes = copy.has_changes();

    if let Err(reason) = copy.finish(output.status.success()) {
        // Otherwise no test of the package could be explored.
        writeln!(
            io::stdout(),
            "cargo:warning=the build script runs on your real files, because {reason}"
        )?;
        return Command::new(script).env_remove(SCHEDULER_VARIABLE).status();
    }
    if has_changes && output.status.success() {
        let mut request = File::options().append(true).open(folder.join(REQUEST))?;
        writeln!(request, "{}", package.display())?;
        request.lock()?;
        mirror::link_new_entries(&package, folder)?;
    }
    io::stdout().write_all(&output.stdout)?;
    Ok(output.status)
}
