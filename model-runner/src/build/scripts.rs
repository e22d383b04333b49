//! The build scripts of the user's own packages, in an instrumented build.
//!
//! Cargo runs a script again for each target directory. One that writes outside that directory would replace
//! files which a warm `cargo test` leaves alone. So the wrapper puts a stub in its place, which runs it on a
//! private copy. The real files come from the user's own build, which a command makes first, and only once.

use std::fs;
use std::io::{self, Write};
use std::path::Path;
use std::process::{Command, ExitStatus};
use std::sync::Arc;

use cargo_metadata::PackageId;

use super::invocation::Invocation;
use super::launcher::{LAUNCHER, launcher_variables, without_scheduler};
use super::{BUILD_DIR_VARIABLE, Products, TestBinary, cargo, mirror};
use crate::process::private_copy::PrivateCopies;
use crate::suite::ModelWorkspace;
use crate::suite::cargo_flags::BuildOptions;
use crate::suite::instrumented::UsersBuild;
use crate::suite::test_target::TestTarget;

/// The first argument with which a stub starts this command.
pub(super) const STUB_ARGUMENT: &str = "--interlock-build-script";
/// The variable with the path of the scheduler's library. Without it, a script runs on the real files.
pub(super) const SCHEDULER_VARIABLE: &str = "INTERLOCK_SCRIPTS_SCHEDULER";

/// The name of the real script, beside its stub.
const SCRIPT: &str = "interlock-build-script";

/// Makes the build that cargo would without this command, with the features of `target`. `scripted` are the
/// local packages with a build script. Cargo prints the errors, which may be in a target that is not explored.
pub(super) fn make_users_build(
    workspace: &ModelWorkspace,
    scripted: &[&PackageId],
    target: TestTarget,
    options: BuildOptions,
) -> UsersBuild {
    let flags = &workspace.flags;
    let (folder, arguments) = workspace.ordinary_arguments(target, options);
    let mut cargo = cargo(&folder);
    match flags.program {
        Some(_) => cargo.arg("build"),
        None => cargo.args(["test", "--no-run"]).args(&flags.test_name),
    };
    cargo
        .args(arguments)
        .args(flags.targets.iter().map(ToString::to_string))
        .stderr(flags.stderr());
    match Products::of(&mut cargo) {
        Ok(built)
            if built.status.success() || scripted.iter().all(|id| built.scripted.contains(id)) =>
        {
            UsersBuild::Made(Arc::new(built.artifacts))
        }
        _ => UsersBuild::Failed,
    }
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
    let mut launcher = command(Path::new(LAUNCHER));
    launcher
        .arg(&script)
        .envs(launcher_variables(&binary).ok_or(io::ErrorKind::InvalidFilename)?);
    if let Some(original) = mirror::original(&std::env::current_dir()?) {
        launcher
            .current_dir(&original)
            .env("CARGO_MANIFEST_DIR", original);
    }
    let copy = without_scheduler(&binary, &mut launcher)?;
    let output = launcher.output()?;
    let has_changes = copy.has_changes();

    // A script that has merely failed, whatever the doubts, would leave half of its work in the real files.
    if let Err(reason) = copy.finish(true) {
        // Otherwise no test of the package could be explored.
        writeln!(
            io::stdout(),
            "cargo:warning=the build script runs on your real files, because {reason}"
        )?;
        return command(&script).status();
    }
    io::stdout().write_all(&output.stdout)?;
    io::stderr().write_all(&output.stderr)?;
    if has_changes {
        writeln!(
            io::stdout(),
            "\ncargo:warning=outside `OUT_DIR`, this script's files stay as the ordinary build has them; if they depend on features, explore one package at a time"
        )?;
    }
    Ok(output.status)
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
