//! The environment that `cargo test` gives a test. It depends on build scripts and on cargo's
//! configuration, so cargo is asked: it starts this command as each test's runner, which prints its
//! environment and runs nothing.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use crate::build::generated_files::STAMP_PREFIX;
use crate::build::private_step::{SCHEDULER_VARIABLE, USERS_BUILD_VARIABLE};
use crate::build::wrapper::{FOLDER_VARIABLE, RUSTC};
use crate::build::{BUILD_DIR_VARIABLE, mirror};

/// The first argument of the runner.
pub(crate) const RUNNER_ARGUMENT: &str = "--interlock-print-environment";

/// The variables that a test needs in addition to this process's own.
pub(crate) type Environment = BTreeMap<String, String>;

/// Prints the line that [`parse`] reads.
pub(crate) fn print(test: &OsStr) -> io::Result<()> {
    let variables: Environment = std::env::vars_os()
        .chain(mirror::original_variables().map(|(name, path)| (name.into(), path)))
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
        .collect();
    let line = serde_json::json!([
        Path::new(test).file_name().map(OsStr::to_string_lossy),
        variables
    ]);
    writeln!(io::stdout(), "{line}")
}

/// Returns the file name of a test binary and all its variables, if the line is a runner's.
pub(super) fn parse_whole(line: &str) -> Option<(PathBuf, Environment)> {
    serde_json::from_str(line).ok()
}

/// Like [`parse_whole`], without the variables of this process and of the build.
pub(crate) fn parse(line: &str) -> Option<(PathBuf, Environment)> {
    let (test, mut variables) = parse_whole(line)?;
    variables.retain(|name, value| {
        ![
            FOLDER_VARIABLE,
            BUILD_DIR_VARIABLE,
            SCHEDULER_VARIABLE,
            USERS_BUILD_VARIABLE,
            RUSTC.variable,
            RUSTC.inner_variable,
        ]
        .contains(&name.as_str())
            && !name.starts_with(STAMP_PREFIX)
            && std::env::var(name).as_ref() != Ok(value)
    });
    Some((test, variables))
}
