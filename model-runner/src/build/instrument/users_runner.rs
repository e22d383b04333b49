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

const LIMITS: Limits = Limits {
    time: Duration::from_secs(60),
    silence: Duration::from_secs(60),
    memory_bytes: 1 << 32,
    kept_bytes: 16 << 20,
};

/// The variables that belong to the runner's own process and private copy.
const NOT_PASSED_ON: [&str; 3] = ["LD_PRELOAD", "PWD", "TMPDIR"];

/// Returns the variables that `runner` sets for a test, or `None` if it starts none. `tool` is this command.
pub(super) fn variables(
    runner: &[String],
    tool: &Path,
    test: &TestBinary,
) -> io::Result<Option<Environment>> {
    let Some(launcher) = launcher_variables(test) else {
        return Ok(None);
    };
    let mut command = Command::new(LAUNCHER);
    command
        .args(runner)
        .arg(write_stub(tool, test)?)
        .envs(&test.environment)
        .envs(launcher)
        .env_remove(OPTIONS_VARIABLE);
    if let (None, Some(package)) = (&test.program, test.environment.get("CARGO_MANIFEST_DIR")) {
        command.current_dir(package);
    }
    let copy = without_scheduler(test, &mut command)?;
    let output = child::run_as_group(&mut command, LIMITS).stdout_text();
    // Only the variables matter, even if the runner was stopped after it had set them.
    let _ = copy.finish(true);

    let Some((_, mut variables)) = output.lines().find_map(environment::parse) else {
        return Ok(None);
    };
    variables.retain(|name, value| {
        let given = (OsStr::new(name), Some(OsStr::new(value)));
        !NOT_PASSED_ON.contains(&name.as_str()) && command.get_envs().all(|own| own != given)
    });
    Ok(Some(variables))
}

/// Writes a script that prints its environment. It has the test's name, by which a runner may choose.
fn write_stub(tool: &Path, test: &TestBinary) -> io::Result<PathBuf> {
    let folder = test.executable.with_file_name("runner-stubs");
    let stub = folder.join(test.executable.file_name().unwrap_or_default());
    let tool = tool.display().to_string().replace('\'', r"'\''");
    fs::create_dir_all(folder)?;
    // The runner may have printed half a line.
    let text = format!("#!/bin/sh\necho\nexec '{tool}' {RUNNER_ARGUMENT} \"$0\"\n");
    fs::write(&stub, text)?;
    fs::set_permissions(&stub, test.executable.metadata()?.permissions())?;
    Ok(stub)
}
