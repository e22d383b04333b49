//! The runner that the user has given cargo for this platform. A search cannot run under it, but its variables
//! may choose the tests' database. So it runs once for each binary, with a stub that reports them.

use std::ffi::OsStr;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use super::OPTIONS_VARIABLE;
use super::environment::{self, Environment, RUNNER_ARGUMENT};
use crate::build::TestBinary;
use crate::build::launcher::{LAUNCHER, launcher_variables, without_scheduler};
use crate::process::child::{self, Limits};
use crate::process::private_copy::PrivateCopies;
use crate::suite::instrumented::Instrumented;

const LIMITS: Limits = Limits {
    time: Duration::from_secs(600),
    silence: Duration::from_secs(600),
    memory_bytes: 1 << 32,
    kept_bytes: 1 << 20,
};

/// The variables that belong to the runner's own process and private copy, besides those of this command.
const NOT_PASSED_ON: [&str; 5] = ["LD_LIBRARY_PATH", "LD_PRELOAD", "OLDPWD", "PWD", "TMPDIR"];

/// Gives a test the environment in which the runner would start it. `folder` is the build's directory.
///
/// # Errors
/// The runner starts no test. Without its variables, the tests might reach another database.
pub(super) fn apply(build: &Instrumented, folder: &Path, test: &mut TestBinary) -> io::Result<()> {
    let platform = &build.platform;
    let Some(reported) = report(build, folder, test)? else {
        return Err(io::Error::other(format!(
            "your runner `{}` has not started `{}`, so its variables are unknown; if the tests need none of them, set {}=env",
            platform.skipped_runner.join(" ").escape_debug(),
            test.name,
            platform.runner_variable()
        )));
    };
    test.lacks_runner = true;

    // The stub's shell drops the variables with other names.
    let is_passed_on = |name: &str| {
        name.chars()
            .all(|sign| sign.is_ascii_alphanumeric() || sign == '_')
            && !name.starts_with("INTERLOCK_")
            && !NOT_PASSED_ON.contains(&name)
    };

    let inherited = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    let given = inherited.chain(test.environment.keys().cloned());
    // A value that is not Unicode is missing from the report.
    let is_reportable =
        |name: &str| std::env::var_os(name).is_none_or(|value| value.to_str().is_some());
    test.unset_variables = given
        .filter(|name| is_passed_on(name) && is_reportable(name) && !reported.contains_key(name))
        .collect();
    for (name, value) in reported {
        let is_inherited = std::env::var_os(&name).as_deref() == Some(OsStr::new(&value));
        if is_passed_on(&name) && (!is_inherited || test.environment.contains_key(&name)) {
            test.environment.insert(name, value);
        }
    }
    Ok(())
}

/// Runs the runner on a private copy, and returns the whole environment of the stub that it starts.
fn report(
    build: &Instrumented,
    folder: &Path,
    test: &TestBinary,
) -> io::Result<Option<Environment>> {
    // The runner may redirect the stub's output, so the report is a file in the build's directory.
    let test = TestBinary {
        copies: Some(PrivateCopies::for_build_steps(folder)?),
        ..test.clone()
    };
    let stub = write_stub(&build.tools.wrapper, &test)?;
    let report = stub.with_extension("json");
    fs::write(&report, "")?;

    let mut command = Command::new(LAUNCHER);
    command
        .args(&build.platform.skipped_runner)
        .arg(stub)
        .envs(&test.environment)
        .envs(launcher_variables(&test).ok_or(io::ErrorKind::InvalidFilename)?)
        .env_remove(OPTIONS_VARIABLE);
    if let (None, Some(package)) = (&test.program, test.environment.get("CARGO_MANIFEST_DIR")) {
        command.current_dir(package);
    }
    let copy = without_scheduler(&test, &mut command)?;
    child::run_as_group(&mut command, LIMITS);
    // Only the variables matter, even if the runner was stopped after it had set them.
    let _ = copy.finish(true);

    // The variables may hold secrets.
    let line = fs::read_to_string(&report)?;
    fs::remove_file(report)?;
    Ok(environment::parse_whole(&line).map(|(_, variables)| variables))
}

/// Writes a script that saves its environment. It has the test's name, by which a runner may choose.
fn write_stub(tool: &Path, test: &TestBinary) -> io::Result<PathBuf> {
    let folder = test.executable.with_file_name("runner-stubs");
    let stub = folder.join(test.executable.file_name().unwrap_or_default());
    let tool = tool.display().to_string().replace('\'', r"'\''");
    fs::create_dir_all(folder)?;
    let text = format!("#!/bin/sh\nexec '{tool}' {RUNNER_ARGUMENT} \"$0\" >\"$0.json\"\n");
    fs::write(&stub, text)?;
    fs::set_permissions(&stub, test.executable.metadata()?.permissions())?;
    Ok(stub)
}
