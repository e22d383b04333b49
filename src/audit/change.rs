//! The change that `--from-fix` names: its commits and its files.
//!
//! The *parent* of `BASE..HEAD` is the merge base, and that of a merge is its first parent.

use std::path::{Path, PathBuf};

use interlock_claims::FixCommit;
use interlock_claims::internal::Commit;

use super::tree_files::{Extent, files_at, is_rust, is_setting};
use crate::exit_code::UsageError;
use crate::git::{command, commit_of, git, output, repository_root};

const DEEPEN: &str = "the clone is shallow: run `git fetch --unshallow`, or check out with \
                      `fetch-depth: 0`";

/// A commit or a range of commits that fixes a bug.
pub(super) struct Change {
    /// The root of the checkout.
    pub(super) repository: PathBuf,
    /// The commit that has the fix.
    pub(super) id: String,
    /// The commit that has the bug.
    pub(super) parent: String,
    /// The commits that change Rust code, without merges.
    pub(super) commits: Vec<Commit>,
    /// The changed manifests and lock files, below the root of the checkout.
    pub(super) cargo_files: Vec<String>,
    /// The Rust files that are added, changed or removed.
    pub(super) files: Vec<ChangedFile>,
    /// `true` if a changed file is neither Rust nor Markdown.
    pub(super) has_other_input: bool,
}

/// A Rust file that a change touches.
pub(super) struct ChangedFile {
    /// The path below the root of the checkout.
    pub(super) name: String,
    /// The lines of code that are new, and the places of removed ones.
    pub(super) lines: Vec<u32>,
}

impl Change {
    /// Resolves a commit, or a range from its merge base, in the checkout around `folder`.
    pub(super) fn of(folder: &Path, revision: &str) -> anyhow::Result<Change> {
        let shown = folder.display();
        let repository = repository_root(folder).ok_or_else(|| {
            UsageError(format!(
                "--from-fix needs git, and {shown} is not in a git repository"
            ))
        })?;
        git(repository, &["--version"])
            .ok_or_else(|| UsageError("--from-fix needs git, which failed to start".to_owned()))?;

        let (parent, id) = ends(repository, revision)?;
        let query = ["diff-tree", "-r", "-z", "--name-only", "--no-renames"];
        let listed = output(command(repository).args(query).args([&parent, &id]))?;
        let listed = String::from_utf8_lossy(&listed);
        let names = listed.split('\0').filter(|name| is_rust(Path::new(name)));
        let file = |name: &str| ChangedFile {
            name: name.to_owned(),
            lines: changed_lines(repository, (&parent, &id), name),
        };
        let is_for_cargo =
            |name: &&str| matches!(name.rsplit('/').next(), Some("Cargo.toml" | "Cargo.lock"));
        Ok(Change {
            repository: repository.to_owned(),
            files: names.map(file).collect(),
            has_other_input: (listed.split_terminator('\0'))
                .any(|name| !is_rust(Path::new(name)) && !name.ends_with(".md")),
            cargo_files: listed
                .split('\0')
                .filter(is_for_cargo)
                .map(str::to_owned)
                .collect(),
            commits: commits(repository, &format!("{parent}..{id}")),
            id,
            parent,
        })
    }

    /// Returns the change as one commit. If several change Rust code, no message speaks for all.
    pub(super) fn commit(&self) -> FixCommit<'_> {
        let (id, subject) = match &self.commits[..] {
            [only] => (&only.id, only.message.as_str()),
            _ => (&self.id, ""),
        };
        FixCommit {
            id,
            parent: &self.parent,
            subject,
        }
    }

    /// Returns the change as an argument of `--from-fix`.
    pub(super) fn range(&self) -> String {
        format!("{:.12}..{:.12}", self.parent, self.id)
    }

    /// Returns the text of a file in a commit, which is empty if the commit lacks it.
    pub(super) fn text_at(&self, commit: &str, name: &str) -> String {
        let object = format!("{commit}:{name}");
        git(&self.repository, &["cat-file", "blob", &object]).unwrap_or_default()
    }

    /// Returns `true` if the fix is checked out, and its sources are unchanged. The content is
    /// compared here, because `git status` would run the repository's filters.
    pub(super) fn is_checked_out(&self) -> anyhow::Result<bool> {
        if commit_of(&self.repository, "HEAD").as_ref() != Some(&self.id) {
            return Ok(false);
        }
        let mut files = files_at(&self.repository, &self.id, Extent::Sources)?.files;
        // Cargo itself updates the lock file.
        files.retain(|name, _| is_rust(name) || is_setting(name) && !name.ends_with("Cargo.lock"));
        Ok(files.iter().all(|(name, then)| {
            std::fs::read(self.repository.join(name)).is_ok_and(|now| {
                let lines = |own: &str| own.replace("\r\n", "\n");
                *now == *then.bytes
                    || str::from_utf8(&now)
                        .is_ok_and(|now| Some(lines(now)) == then.text().map(lines))
            })
        }))
    }
}

/// Returns the commits before and after the change that `revision` names.
fn ends(repository: &Path, revision: &str) -> Result<(String, String), UsageError> {
    let is_shallow =
        git(repository, &["rev-parse", "--is-shallow-repository"]).as_deref() == Some("true");
    let problem = |what: String, otherwise: &str| match is_shallow {
        true => UsageError(format!("{what}; {DEEPEN}")),
        false => UsageError(format!("{what}{otherwise}")),
    };
    let resolved = |name: &str| {
        let unknown = || {
            problem(
                format!("`{name}` is not a git revision of {}", repository.display()),
                "",
            )
        };
        commit_of(repository, name).ok_or_else(unknown)
    };

    let range = revision.split_once("...").or(revision.split_once(".."));
    let Some((base, head)) = range else {
        let id = resolved(revision)?;
        let parent = commit_of(repository, &format!("{id}^1")).ok_or_else(|| {
            problem(
                format!("`{revision}` has no parent to compare with"),
                ": it is a root commit",
            )
        })?;
        return Ok((parent, id));
    };

    let [base, head] = [base, head].map(|own| if own.is_empty() { "HEAD" } else { own });
    let id = resolved(head)?;
    let parent = git(repository, &["merge-base", &resolved(base)?, &id]).ok_or_else(|| {
        problem(
            format!("`{base}` and `{head}` have no commit in common"),
            "",
        )
    })?;
    if parent == id {
        return Err(UsageError(format!(
            "`{revision}` has no commits: `{base}` contains `{head}` already"
        )));
    }
    Ok((parent, id))
}

/// Returns the commits of `range` that change Rust code.
fn commits(repository: &Path, range: &str) -> Vec<Commit> {
    let query = [
        "rev-list",
        "--encoding=UTF-8",
        "--format=%s%n%n%b%x00",
        "--no-merges",
        "--full-history",
        range,
        "--",
        "*.rs",
    ];
    let commit = |entry: &str| {
        let (id, message) = entry
            .trim_start()
            .strip_prefix("commit ")?
            .split_once('\n')?;
        Some(Commit {
            id: id.to_owned(),
            message: message.trim_end().to_owned(),
        })
    };
    let listed = git(repository, &query).unwrap_or_default();
    listed.split('\0').filter_map(commit).collect()
}

/// Returns `false` for a blank line or a comment.
pub(super) fn is_code(line: &str) -> bool {
    !line.trim().is_empty() && !line.trim_start().starts_with("//")
}

/// Returns the changed lines of a file. If git lacks a version of it, the first line stands for all.
fn changed_lines(repository: &Path, (parent, id): (&str, &str), name: &str) -> Vec<u32> {
    let query = [
        "--literal-pathspecs",
        "diff-tree",
        "-r",
        "-p",
        "-U0",
        "--text",
        "--no-renames",
    ];
    let Some(diff) = git(
        repository,
        &[&query[..], &[parent, id, "--", name]].concat(),
    ) else {
        return vec![1];
    };
    diff.split("\n@@ -")
        .skip(1)
        .filter_map(lines_of_hunk)
        .flatten()
        .collect()
}

/// Returns the new lines of a hunk that have code, or its place if it only removes code.
fn lines_of_hunk(hunk: &str) -> Option<Vec<u32>> {
    let start = hunk
        .split(' ')
        .nth(1)?
        .strip_prefix('+')?
        .split(',')
        .next()?;
    let start = start.parse::<u32>().ok()?.max(1);
    let side = |sign: char| {
        hunk.lines()
            .skip(1)
            .filter_map(move |own| own.strip_prefix(sign))
    };

    let new = (start..).zip(side('+')).filter(|(_, line)| is_code(line));
    let mut lines = Vec::from_iter(new.map(|(number, _)| number));
    if lines.is_empty() && side('-').any(is_code) {
        lines.push(start);
    }
    Some(lines)
}
