//! Applies the options that hold for the whole process, such as `--jobs` and `--target-dir`.

use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

use anyhow::Context;
use clap::ArgMatches;

const TARGET_DIR: &str = "CARGO_TARGET_DIR";

/// Applies the options. Returns the result if the command has run in another process.
///
/// Every cargo that a command starts must see the target directory. Safe code cannot change its own
/// environment, so the command starts again with the variable set.
pub(crate) fn configure(mut matches: &ArgMatches) -> Option<anyhow::Result<ExitCode>> {
    while let Some((_, inner)) = matches.subcommand() {
        matches = inner;
    }
    if let Ok(Some(n_threads)) = matches.try_get_one("n_threads") {
        interlock_source::internal::limit_threads(*n_threads);
    }

    let given: &PathBuf = matches.try_get_one("target_dir").ok()??;
    let folder = std::path::absolute(given).unwrap_or_else(|_| given.clone());
    let is_set = std::env::var_os(TARGET_DIR).is_some_and(|own| folder == own);
    (!is_set).then(|| restart(&folder).context("failed to apply --target-dir"))
}

/// Ends the process, and so its searches, when its standard input ends.
pub(crate) fn end_with_input() {
    drop(std::thread::spawn(|| {
        // An error ends the input too.
        let _ = std::io::copy(&mut std::io::stdin(), &mut std::io::sink());
        std::process::exit(1)
    }));
}

fn restart(folder: &Path) -> std::io::Result<ExitCode> {
    let mut command = Command::new(std::env::current_exe()?);
    command
        .args(std::env::args_os().skip(1))
        .env(TARGET_DIR, folder);
    #[cfg(unix)]
    {
        Err(std::os::unix::process::CommandExt::exec(&mut command))
    }
    #[cfg(not(unix))]
    {
        let code = command
            .status()?
            .code()
            .and_then(|code| u8::try_from(code).ok());
        Ok(code.map_or(crate::exit_code::Outcome::Incomplete.into(), ExitCode::from))
    }
}
