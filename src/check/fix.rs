//! `check --fix`: decides which files may be edited, and writes or prints the edits.
//!
//! `--fix` edits only the findings that the same command would report: levels, suppressions, the
//! baseline, `--since`, `--package` and paths all apply. It prints each edit, and the reason for
//! each finding that it leaves, to stderr. The report and the exit code then describe the edited
//! code.
//!
//! | option | effect |
//! | --- | --- |
//! | `--dry-run` | prints a diff for `git apply` in place of the report; line numbers are those after the diff, and the exit code is that of the unedited code |
//! | `--allow-dirty` | edits although the working tree has changes, staged or not |
//! | `--allow-staged` | edits although the working tree has staged changes |
//! | `--allow-no-vcs` | edits although git does not track the workspace, or ignores the file |
//!
//! Without the matching option, such a tree ends the command with exit code 101. Read-only files
//! and files outside the workspace's directory are never edited. Each file is replaced atomically,
//! and keeps its line endings, byte order mark, indentation, comments, permissions and symbolic
//! links.

use std::collections::BTreeSet;
use std::io::IsTerminal;
use std::path::Path;

use anyhow::{Context, bail, ensure};
use interlock_lints::internal::{Finding, FixRun, Report};
use interlock_reports::{fix_diff, fix_text, visible};
use interlock_source::{FileId, Sources, Workspace};

use super::known::KnownFindings;
use super::scope::Scope;
use crate::args::FixArgs;
use crate::git;
use crate::levels::Levels;
use crate::output::{print, print_exact, print_stderr_lines, write_file};

/// The maximum number of changed files that an error lists.
const N_CHANGED_MAX: usize = 10;

/// The parts of a `check` run that select the findings to fix.
pub(super) struct Fixer<'a> {
    pub(super) args: &'a FixArgs,
    pub(super) levels: &'a Levels,
    pub(super) known: &'a KnownFindings,
    pub(super) scope: &'a Scope<'a>,
}

/// Fails unless git can undo the edits, or the user accepts that it cannot.
pub(super) fn check_version_control(sources: &Sources, args: &FixArgs) -> anyhow::Result<()> {
    if !args.fix || args.dry_run {
        return Ok(());
    }
    let root = &sources.project.root;
    let is_tracked = |repository: &&Path| repository == root || !is_ignored(root, root);
    let Some(repository) = git::repository_root(root).filter(is_tracked) else {
        ensure!(
            args.allow_no_vcs,
            "git does not track {}, so the edits of `--fix` could not be undone; pass \
             `--allow-no-vcs` to edit anyway, or `--dry-run` to see the edits",
            root.display()
        );
        return Ok(());
    };
    if args.allow_dirty {
        return Ok(());
    }

    let arguments = [
        "status",
        "--porcelain",
        "-z",
        "--no-renames",
        "--untracked-files=normal",
    ];
    let status = git::output(git::command(repository).args(arguments))
        .context("failed to look for uncommitted changes; `--allow-dirty` skips this")?;
    let status = String::from_utf8_lossy(&status);
    let changed = status.split('\0').filter_map(|entry| {
        let (state, path) = (entry.get(..2)?, entry.get(3..)?);
        // The analysis creates the target directory for its cache.
        let is_output = state == "??"
            && repository
                .join(path)
                .starts_with(&sources.project.target_directory);
        match state.ends_with(' ') {
            true => (!args.allow_staged).then(|| format!("\n  {path} (staged)")),
            false => (!is_output).then(|| format!("\n  {path} (dirty)")),
        }
    });
    let mut changed: Vec<String> = changed.collect();
    if changed.is_empty() {
        return Ok(());
    }

    let n_more = changed.len().saturating_sub(N_CHANGED_MAX);
    changed.truncate(N_CHANGED_MAX);
    changed.extend((n_more > 0).then(|| format!("\n  and {n_more} more")));
    bail!(
        "the working tree has uncommitted changes; commit them, pass `--allow-dirty` or \
         `--allow-staged` to edit anyway, or pass `--dry-run` to see the edits:{}",
        changed.concat()
    )
}

impl Fixer<'_> {
    /// Makes the edits, or prints them in a dry run. Returns the edited workspace if files changed.
    pub(super) fn apply(&self, original: &Workspace) -> anyhow::Result<Option<Workspace>> {
        let fixes = interlock_lints::internal::fix(original, self);
        let edited = fixes.workspace.as_ref().unwrap_or(original);
        let files: BTreeSet<FileId> = fixes.applied.iter().map(|fix| fix.file).collect();
        let files = files
            .iter()
            .map(|id| (original.file(*id), edited.file(*id)));

        if self.args.dry_run {
            let diffs = files.map(|(old, new)| fix_diff(&old.path, old.text(), new.text()));
            let diff: String = diffs.collect();
            // A diff that another program reads must be exact.
            match std::io::stdout().is_terminal() {
                true => print(&visible(&diff))?,
                false => print_exact(&diff)?,
            }
            print_stderr_lines(&fix_text(&fixes, edited, "would fix"));
            return Ok(None);
        }

        for (old, _) in files.clone() {
            ensure!(
                std::fs::read(&old.absolute).is_ok_and(|bytes| bytes == old.text().as_bytes()),
                "{} changed during the run, so no file was edited",
                old.path
            );
        }
        let mut written = String::new();
        for (old, new) in files {
            write_file(&old.absolute, new.text())
                .with_context(|| format!("failed to apply the fixes{written}"))?;
            written += &format!("; {} is already edited", old.path);
        }
        print_stderr_lines(&fix_text(&fixes, edited, "fixed"));
        Ok(fixes.workspace)
    }
}

impl FixRun for Fixer<'_> {
    fn findings(&self, workspace: &Workspace) -> Report {
        self.levels.run_by_place(workspace)
    }

    fn reported(&self, workspace: &Workspace, mut all: Report) -> Vec<Finding> {
        self.levels.remove_external(&mut all, workspace);
        self.known
            .remove_from(&mut all.findings, workspace, self.levels);
        self.scope.narrow(&mut all, workspace);
        all.findings
    }

    fn protection(&self, workspace: &Workspace, id: FileId) -> Option<String> {
        let (file, root) = (workspace.file(id), workspace.root());
        let reason = if !file.absolute.starts_with(root) {
            "is outside the workspace"
        } else if !self.scope.has_file(id, workspace) {
            "is outside the selected packages and paths"
        } else if file
            .absolute
            .metadata()
            .is_ok_and(|own| own.permissions().readonly())
        {
            "is read-only"
        } else if !self.args.allow_no_vcs && !self.args.dry_run && is_ignored(root, &file.absolute)
        {
            "is ignored by git; `--allow-no-vcs` edits it anyway"
        } else {
            return None;
        };
        Some(format!("{} {reason}", file.path))
    }
}

fn is_ignored(folder: &Path, path: &Path) -> bool {
    let mut command = git::command(folder);
    git::output(command.args(["check-ignore", "--quiet", "--"]).arg(path)).is_ok()
}
