//! Questions to git. None of them changes a repository.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, ensure};

/// The nearest folder at or above `folder` that is the root of a checkout.
pub(crate) fn repository_root(folder: &Path) -> Option<&Path> {
    folder.ancestors().find(|above| above.join(".git").exists())
}

/// A git command in a folder.
pub(crate) fn command(folder: &Path) -> Command {
    let mut command = Command::new("git");
    command
        .args(["--no-optional-locks", "-c", "core.fsmonitor=false"])
        .current_dir(folder);
    // Within a hook these name the repository of the hook.
    command
        .env_remove("GIT_DIR")
        .env_remove("GIT_WORK_TREE")
        .env_remove("GIT_INDEX_FILE");
    command
}

/// The output of a command; the error has git's own message.
pub(crate) fn output(command: &mut Command) -> anyhow::Result<Vec<u8>> {
    let output = command.output().context("failed to start git")?;
    ensure!(
        output.status.success(),
        "git: {}",
        String::from_utf8_lossy(&output.stderr)
            .lines()
            .next()
            .unwrap_or("failed")
    );
    Ok(output.stdout)
}

/// The output of a command as text, if it succeeds.
pub(crate) fn git(folder: &Path, args: &[&str]) -> Option<String> {
    Some(
        String::from_utf8_lossy(&output(command(folder).args(args)).ok()?)
            .trim_end_matches('\n')
            .to_owned(),
    )
}

/// The commit that a revision names.
pub(crate) fn commit_of(folder: &Path, revision: &str) -> Option<String> {
    git(
        folder,
        &[
            "rev-parse",
            "--verify",
            "--quiet",
            "--end-of-options",
            &format!("{revision}^{{commit}}"),
        ],
    )
}
