//! The change that `--from-fix` names: its two commits, its message and its Rust files.
//!
//! | argument | parent | message in the report |
//! | --- | --- | --- |
//! | a commit | its parent | its own |
//! | `BASE..HEAD` | the merge base | that of the newest commit that changes Rust code and names a hang, race or the like; else of the newest that changes Rust code |
//! | a merge | its first parent | as for a range |

use std::path::{Path, PathBuf};

use interlock_claims::FixCommit;

use super::tree_files::{Extent, files_at, is_rust, is_setting};
use crate::exit_code::UsageError;
use crate::git::{command, commit_of, git, output, repository_root};

/// The beginnings of words by which a commit's message is taken to describe a concurrency bug.
const BUG_WORDS: [&str; 10] = [
    "deadlock", "freez", "hang", "hung", "livelock", "race", "stall", "starv", "stuck", "wake",
];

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
    /// The subject, a blank line and the body of the commit that describes the fix.
    message: String,
    /// The Rust files that are added, changed or removed.
    pub(super) files: Vec<ChangedFile>,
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
                "--from-fix needs git, and {shown} is in no repository"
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
        Ok(Change {
            repository: repository.to_owned(),
            files: names.map(file).collect(),
            message: message(repository, &format!("{parent}..{id}")),
            id,
            parent,
        })
    }

    pub(super) fn commit(&self) -> FixCommit<'_> {
        FixCommit {
            id: &self.id,
            parent: &self.parent,
            subject: &self.message,
        }
    }

    /// Returns the change as an argument of `--from-fix`.
    pub(super) fn range(&self) -> String {
        format!("{:.12}..{:.12}", self.parent, self.id)
    }

    /// Returns the text of a file before the change, which is empty for a new file.
    pub(super) fn old_text(&self, file: &ChangedFile) -> String {
        let object = format!("{}:{}", self.parent, file.name);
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
                format!("`{name}` is no git revision of {}", repository.display()),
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

/// Returns the message of the newest commit in `range` that changes Rust code and names a
/// concurrency bug, because the last commit of a pull request often only answers its review. Without
/// one, it is the newest that changes Rust code, or else the newest.
fn message(repository: &Path, range: &str) -> String {
    let listed = |filter: &[&str]| {
        let query = [
            "rev-list",
            "--encoding=UTF-8",
            "--format=%s%n%n%b%x00",
            range,
        ];
        let listed = git(repository, &[&query, filter].concat()).unwrap_or_default();
        // The first line of each entry is the commit's id.
        let entries = listed
            .split('\0')
            .filter_map(|own| own.trim_start().split_once('\n'));
        Vec::from_iter(entries.map(|(_, message)| message.trim_end().to_owned()))
    };

    let messages = listed(&["--no-merges", "--full-history", "--", "*.rs"]);
    let by_subject = messages
        .iter()
        .find(|own| own.lines().next().is_some_and(names_bug));
    let best = by_subject
        .or(messages.iter().find(|own| names_bug(own)))
        .or(messages.first());
    let newest = || listed(&["--max-count=1", "--"]).pop();
    best.cloned().or_else(newest).unwrap_or_default()
}

/// Returns `true` if a commit's message speaks of a concurrency bug.
pub(super) fn names_bug(text: &str) -> bool {
    let text = text.to_lowercase();
    let mut words = text.split(|own: char| !own.is_alphabetic());
    // As part of a word, this would also be `Cargo.lock`.
    let is_lock = |word: &str| matches!(word.trim_end_matches(['.', ',']), "lock" | "locks");
    words.any(|word| BUG_WORDS.iter().any(|own| word.starts_with(own)))
        || text.split_whitespace().any(is_lock)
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
    let is_code = |line: &str| !line.trim().is_empty() && !line.trim_start().starts_with("//");

    let new = (start..).zip(side('+')).filter(|(_, line)| is_code(line));
    let mut lines = Vec::from_iter(new.map(|(number, _)| number));
    if lines.is_empty() && side('-').any(is_code) {
        lines.push(start);
    }
    Some(lines)
}
