//! Output helpers. Results go to stdout or to files, and everything else to stderr.

use std::collections::BTreeSet;
use std::fs::{File, Permissions};
use std::io::{IsTerminal, Write};
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use anyhow::{Context, ensure};
use interlock_reports::internal::{visible_line, without_commands};
use interlock_source::internal::RealPath;

use crate::args::Color;
use crate::git;

/// Prints a result to stdout, so that no part of it is a command to a CI runner.
pub(crate) fn print(text: &str) -> anyhow::Result<()> {
    print_exact(&without_commands(text))
}

/// Prints a diff or annotations to stdout. A closed pipe is not an error.
pub(crate) fn print_exact(text: &str) -> anyhow::Result<()> {
    let mut stdout = std::io::stdout().lock();
    match stdout
        .write_all(text.as_bytes())
        .and_then(|()| stdout.flush())
    {
        Err(error) if error.kind() != std::io::ErrorKind::BrokenPipe => {
            Err(error).context("failed to write to stdout")
        }
        _ => Ok(()),
    }
}

/// Prints a message to stderr. A note or warning is one line, whatever the names in it contain.
pub(crate) fn print_stderr(text: &str) {
    if text.starts_with("note: ") || text.starts_with("warning: ") {
        print_stderr_lines(&visible_line(text));
    } else {
        print_stderr_lines(text);
    }
}

/// Prints text to stderr with its line breaks.
pub(crate) fn print_stderr_lines(text: &str) {
    // There is nowhere left to report a failure of stderr.
    let _ = writeln!(
        std::io::stderr().lock(),
        "{}",
        without_commands(&interlock_reports::visible(text))
    );
}

/// Prints a progress message, unless `quiet` is set or the command runs in CI.
pub(crate) fn progress(quiet: bool, text: &str) {
    if !quiet && std::env::var_os("CI").is_none() {
        print_stderr(&format!("{text:>12}", text = visible_line(text)));
    }
}

/// Shows a line of progress unless it was shown before. An audit asks for one build many times.
pub(crate) fn progress_once(text: &str) {
    static SHOWN: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    let mut shown = SHOWN.lock().unwrap_or_else(PoisonError::into_inner);
    progress(!shown.insert(text.to_owned()), text);
}

/// Writes a file atomically, through a temporary file and a rename, so that no reader sees half of
/// it. A symbolic link is refused, because the analysed tree may have chosen its target.
pub(crate) fn write_file(path: &Path, text: &str) -> anyhow::Result<()> {
    ensure!(
        !path.is_symlink(),
        "failed to write {}: it is a symbolic link; remove it, or name the file itself",
        path.display()
    );
    write_report(path, text)
}

/// Writes to a path that the user has named. A link, pipe or device is not replaced, but written to
/// directly, and GitHub's step summary is appended to.
pub(crate) fn write_report(path: &Path, text: &str) -> anyhow::Result<()> {
    refuse_committed_links(path)?;
    let is_summary = std::env::var_os("GITHUB_STEP_SUMMARY").is_some_and(|own| path == own);
    let written = match path.symlink_metadata() {
        Ok(old) if is_summary => {
            let gap = if old.len() > 0 { "\n" } else { "" };
            let file = File::options().append(true).open(path);
            file.and_then(|mut file| write!(file, "{gap}{text}"))
        }
        Ok(old) if !old.is_file() => std::fs::write(path, text),
        old => replace(path, text, old.ok().map(|old| old.permissions())),
    };
    match written {
        Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe => Ok(()),
        written => written.with_context(|| format!("failed to write {}", path.display())),
    }
}

/// Fails if `path` leads through a link that came with a checkout, other than to a directory of it.
pub(crate) fn refuse_committed_links(path: &Path) -> anyhow::Result<()> {
    let absolute = std::path::absolute(path)?;
    for link in absolute.ancestors().filter(|above| above.is_symlink()) {
        let folder = link.with_file_name("").real_path()?;
        let (Some(top), Some(name)) = (git::repository_root(&folder), link.file_name()) else {
            continue;
        };
        let stays_inside = link.real_path().is_ok_and(|real| {
            real.is_dir() && real.starts_with(top) && !real.starts_with(top.join(".git"))
        });
        let query = ["--literal-pathspecs", "ls-files", "--error-unmatch", "--"];
        ensure!(
            stays_inside || git::output(git::command(&folder).args(query).arg(name)).is_err(),
            "failed to write {}: {} is a symbolic link that git tracks; name its target instead",
            path.display(),
            link.display()
        );
    }
    Ok(())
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
