//! Output helpers. Results go to stdout or to files, and everything else to stderr.

use std::fs::{File, Permissions};
use std::io::{IsTerminal, Write};
use std::path::Path;

use anyhow::Context;

use crate::args::Color;

/// Prints a result to stdout. A closed pipe is not an error.
pub(crate) fn print(text: &str) -> anyhow::Result<()> {
    match std::io::stdout().lock().write_all(text.as_bytes()) {
        Err(error) if error.kind() != std::io::ErrorKind::BrokenPipe => {
            Err(error).context("failed to write to stdout")
        }
        _ => Ok(()),
    }
}

/// Prints a line to stderr.
pub(crate) fn print_stderr(text: &str) {
    // There is nowhere left to report a failure of stderr.
    let _ = writeln!(
        std::io::stderr().lock(),
        "{}",
        interlock_reports::visible(text)
    );
}

/// Prints a progress message, unless `quiet` is set or the command runs in CI.
pub(crate) fn progress(quiet: bool, text: &str) {
    if !quiet && std::env::var_os("CI").is_none() {
        print_stderr(&format!("{text:>12}", text = text));
    }
}

/// Writes a file atomically, through a temporary file and a rename, so that no reader sees half of
/// it. A link, pipe or device is not replaced, but written to directly.
pub(crate) fn write_file(path: &Path, text: &str) -> anyhow::Result<()> {
    let written = match path.symlink_metadata() {
        Ok(old) if !old.is_file() => std::fs::write(path, text),
        old => replace(path, text, old.ok().map(|old| old.permissions())),
    };
    match written {
        Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe => Ok(()),
        written => written.with_context(|| format!("failed to write {}", path.display())),
    }
}

fn replace(path: &Path, text: &str, permissions: Option<Permissions>) -> std::io::Result<()> {
    let folder = path
        .parent()
        .filter(|folder| !folder.as_os_str().is_empty())
        .unwrap_or(Path::new("."));
    std::fs::create_dir_all(folder)?;
    let mut beside = tempfile::Builder::new()
        .prefix(".interlock")
        .make_in(folder, |path| File::create_new(path))?;
    beside.write_all(text.as_bytes())?;
    permissions.map_or(Ok(()), |permissions| {
        beside.as_file().set_permissions(permissions)
    })?;
    beside.persist(path)?;
    Ok(())
}

/// Returns `true` if stdout should use colour.
pub(crate) fn wants_color(color: Color) -> bool {
    let set =
        |name: &str| std::env::var_os(name).is_some_and(|value| !value.is_empty() && value != "0");
    match color {
        Color::Always => true,
        Color::Never => false,
        Color::Auto => {
            let forced = set("CLICOLOR_FORCE")
                || std::env::var("CARGO_TERM_COLOR").is_ok_and(|value| value == "always");
            let refused = set("NO_COLOR")
                || std::env::var("CARGO_TERM_COLOR").is_ok_and(|value| value == "never");
            !refused && (forced || std::io::stdout().is_terminal())
        }
    }
}

/// Returns the output width: `COLUMNS` if it is set, else the width of stdout's terminal, else 100.
pub(crate) fn width() -> usize {
    let given = std::env::var("COLUMNS")
        .ok()
        .and_then(|columns| columns.parse().ok());
    given
        .or_else(|| {
            Some(
                terminal_size::terminal_size_of(std::io::stdout())?
                    .0
                    .0
                    .into(),
            )
        })
        .unwrap_or(100)
}
