//! Read-only git queries, which run no program that the repository names.

mod programs;

use std::fs::File;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, ensure};
use interlock_source::internal::RealPath;
use tempfile::TempDir;

/// Returns the nearest directory at or above `folder` that is the root of a checkout.
pub(crate) fn repository_root(folder: &Path) -> Option<&Path> {
    folder.ancestors().find(|above| above.join(".git").exists())
}

/// Returns the path from the root of the checkout, as code hosts want it, of a file that is given from
/// the root of its workspace. Returns `None` if the checkout has no such file.
pub(crate) fn path_in_repository(workspace: &Path, file: &str) -> Option<String> {
    let workspace = workspace.real_path().ok()?;
    let file = workspace.join(file).real_path().ok()?;
    let path = file.strip_prefix(repository_root(&workspace).unwrap_or(&workspace));
    Some((path.ok()?.to_str()?).replace(std::path::MAIN_SEPARATOR, "/"))
}

/// Creates a git command that runs in `folder`. Only [`output`] may start it.
pub(crate) fn command(folder: &Path) -> Command {
    let mut command = Command::new("git");
    command
        .args(["--no-optional-locks", "-c", "core.fsmonitor=false"])
        .args(["-c", "core.hooksPath=/dev/null"])
        .current_dir(folder);
    // Inside a git hook, these variables point to the hook's repository.
    command
        .env_remove("GIT_CONFIG")
        .env_remove("GIT_DIR")
        .env_remove("GIT_WORK_TREE")
        .env_remove("GIT_INDEX_FILE");
    command
}

/// Runs a command and returns its stdout. The error contains git's own message.
pub(crate) fn output(command: &mut Command) -> anyhow::Result<Vec<u8>> {
    let unusual = programs::disable(command)?;
    // `git diff` rewrites the index even without optional locks, and a build script may watch that file.
    let is_diff = command.get_args().any(|word| word == "diff");
    let _index = is_diff.then(|| use_copy_of_index(command)).transpose()?;
    stdout_of(command).map_err(|error| match unusual {
        Some(setting) if error.to_string().contains("fetch") => error.context(format!(
            "missing files are not fetched, because the repository's setting `{setting}` could \
             make git run a program"
        )),
        _ => error,
    })
}

/// Gives a command a copy of the repository's index, in the directory that it returns.
fn use_copy_of_index(git: &mut Command) -> anyhow::Result<TempDir> {
    let folder = git.get_current_dir().unwrap_or(Path::new("."));
    let name = stdout_of(command(folder).args(["rev-parse", "--git-path", "index"]))?;
    let index = folder.join(String::from_utf8_lossy(&name).trim_end_matches('\n'));
    let scratch = tempfile::tempdir().context("failed to make a temporary folder")?;
    if let Ok(mut original) = File::open(index) {
        let path = std::path::absolute(scratch.path().join("index"))?;
        let mut copy = File::create(&path)?;
        std::io::copy(&mut original, &mut copy)?;
        // Git compares the content of a file that is as new as the index.
        copy.set_modified(original.metadata()?.modified()?)?;
        git.env("GIT_INDEX_FILE", path);
    }
    Ok(scratch)
}

fn stdout_of(command: &mut Command) -> anyhow::Result<Vec<u8>> {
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

/// Runs git and returns its output as text, if it succeeds.
pub(crate) fn git(folder: &Path, args: &[&str]) -> Option<String> {
    Some(
        String::from_utf8_lossy(&output(command(folder).args(args)).ok()?)
            .trim_end_matches('\n')
            .to_owned(),
    )
}

/// Resolves a revision to a commit id.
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
