//! The records of a workspace: the latest run in the target directory, or folders that the user names.

use std::collections::BTreeSet;
use std::fs::{File, TryLockError};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use anyhow::Context;
use interlock_lints::ProofRecord;
use interlock_lints::internal::{Record, lock_names};
use interlock_source::{Sources, Workspace};

use crate::args::RecordChoice;
use crate::exit_code::UsageError;
use crate::output::write_file;

/// The file that names the locks for the processes of one folder.
const NAMES: &str = "names";

/// The name of the folder of the latest run.
const LATEST: &str = "record";

/// The separator of the digest and the files in a record's `source`.
const SEPARATOR: &str = "|";

/// The place of a workspace's records.
pub(crate) struct Store {
    root: PathBuf,
    parent: PathBuf,
    /// The folder in which 0.3.0 has left its latest run.
    former_latest: PathBuf,
}

impl Store {
    pub(crate) fn of(sources: &Sources) -> Store {
        Store {
            root: sources.project.root.clone(),
            parent: sources.project.tool_directory(),
            former_latest: sources.project.former_tool_directory().join(LATEST),
        }
    }

    pub(super) fn root(&self) -> &Path {
        &self.root
    }

    /// Returns the directory of the recorded builds and of the latest run.
    pub(super) fn parent(&self) -> &Path {
        &self.parent
    }

    /// Returns the text that tells a program its source, its root and the names of its locks.
    pub(super) fn names(&self, workspace: &Workspace) -> String {
        let files = workspace
            .bodies()
            .iter()
            .map(|body| workspace.file(body.span.file).path.as_str());
        let files = Vec::from_iter(BTreeSet::from_iter(files));
        let source = ProofRecord::new("", &files, |file| self.source(file));
        format!(
            "{}\n{}\n{}",
            source.text().replace('\n', SEPARATOR),
            self.root.display(),
            lock_names(workspace)
        )
    }

    /// Prepares a chosen folder for a new run, and returns its absolute path.
    pub(super) fn begin_run_in(folder: &Path, names: &str) -> anyhow::Result<PathBuf> {
        let folder = std::path::absolute(folder)?;
        write_file(&folder.join(NAMES), names)?;
        Ok(folder)
    }

    /// Returns the folder for a new latest run, and the lock that keeps other commands from it. While that run lasts, a
    /// further one gets a numbered folder, and does not count as the latest.
    pub(super) fn begin_run(&self, names: &str) -> anyhow::Result<(PathBuf, File)> {
        std::fs::create_dir_all(&self.parent)?;
        let mut folder = self.parent.join(LATEST);
        for number in 2_u64.. {
            let lock = File::create(folder.with_extension("lock"))?;
            // A file system without locks cannot tell.
            if !matches!(lock.try_lock(), Err(TryLockError::WouldBlock)) {
                if folder.exists() {
                    std::fs::remove_dir_all(&folder)
                        .with_context(|| format!("failed to remove {}", folder.display()))?;
                }
                return Ok((Store::begin_run_in(&folder, names)?, lock));
            }
            folder.set_file_name(format!("{LATEST}-{number}"));
        }
        unreachable!("only running commands hold locks")
    }

    /// Reads the chosen records, or else the latest run. The second value says why that is not used.
    pub(crate) fn read(
        &self,
        choice: &RecordChoice,
    ) -> anyhow::Result<(Option<Record>, Option<String>)> {
        if !choice.record.is_empty() {
            let record = self
                .merge(&choice.record)
                .map_err(|error| UsageError(format!("{error:#}")))?;
            return Ok((Some(record), None));
        }
        if choice.no_record || !self.latest().exists() {
            return Ok((None, None));
        }
        Ok(match self.merge(&[self.latest()]) {
            Ok(record) => (Some(record), None),
            Err(_) if self.is_latest_of_another_workspace() => (None, None),
            Err(error) => (
                None,
                Some(format!("the latest recorded run is not used: {error:#}")),
            ),
        })
    }

    /// Returns `true` if the latest run has another root, as when projects share a target directory.
    fn is_latest_of_another_workspace(&self) -> bool {
        let names = std::fs::read_to_string(self.latest().join(NAMES)).unwrap_or_default();
        let root = names.lines().nth(1).map(Path::new);
        root.is_some_and(|root| root != self.root)
    }

    pub(super) fn merge(&self, folders: &[PathBuf]) -> anyhow::Result<Record> {
        let mut record = Record::default();
        for folder in folders {
            let files = files_in(folder)?;
            anyhow::ensure!(
                !files.is_empty() || folder.join(NAMES).exists(),
                "{} contains no recorded run",
                folder.display()
            );
            for file in files {
                let bytes = std::fs::read(&file).with_context(|| failed(&file))?;
                record
                    .add(&String::from_utf8_lossy(&bytes))
                    .with_context(|| failed(&file))?;
            }
        }

        record.notes.extend(record.lost_stacks());
        if record.sources.remove("") {
            let note = "a recorded program ran without its `.interlock` file, so it is not known \
                 whether it was built from this source";
            record.notes.insert(note.to_owned());
        }
        for digests in &record.sources {
            let digests = digests.replace(SEPARATOR, "\n");
            anyhow::ensure!(
                ProofRecord::is_current(&digests, "", |file| self.source(file)),
                "the source has changed since it was recorded"
            );
        }
        Ok(record)
    }

    /// Returns the folder of the latest run.
    pub(crate) fn latest(&self) -> PathBuf {
        let latest = self.parent.join(LATEST);
        match latest.exists() {
            true => latest,
            false => self.former_latest.clone(),
        }
    }

    /// Reads a source file. Line ends may differ between the machines of one record.
    fn source(&self, file: &str) -> Option<Vec<u8>> {
        let mut bytes = crate::prove::records::regular_file(self.root.join(file))?;
        bytes.retain(|byte| *byte != b'\r');
        Some(bytes)
    }
}

/// Stores the build's remarks with a run, so that every report on it has them.
pub(super) fn add_notes(folder: &Path, notes: &[String]) -> anyhow::Result<()> {
    let lines = String::from_iter(notes.iter().map(|own| format!("note\t{own}\n")));
    write_file(
        &folder.join("build.record"),
        &format!("cargo interlock record 1\n{lines}"),
    )
}

/// Returns `true` if a process has written a record since the folder's latest run began.
pub(super) fn has_new_record(folder: &Path) -> anyhow::Result<bool> {
    let start = modified(&folder.join(NAMES));
    Ok(files_in(folder)?.iter().any(|file| modified(file) > start))
}

/// Returns the record files of a folder.
pub(super) fn files_in(folder: &Path) -> anyhow::Result<BTreeSet<PathBuf>> {
    let entries = folder.read_dir().with_context(|| failed(folder))?;
    Ok(entries
        .flatten()
        .map(|entry| entry.path())
        .filter(|file| is_record(file))
        .collect())
}

fn is_record(file: &Path) -> bool {
    let extension = file.extension().unwrap_or_default();
    file.is_file() && extension.eq_ignore_ascii_case("record")
}

fn modified(file: &Path) -> Option<SystemTime> {
    file.metadata().ok()?.modified().ok()
}

fn failed(path: &Path) -> String {
    format!("failed to read {}", path.display())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_its_own_workspace_is_told_of_an_unusable_run() {
        let target = tempfile::tempdir().unwrap();
        let [own, other] = ["own", "other"].map(|root| Store {
            root: root.into(),
            parent: target.path().to_owned(),
            former_latest: PathBuf::new(),
        });
        let (folder, _lock) = own.begin_run("digest\nown\n").unwrap();
        std::fs::write(folder.join("1.record"), "damaged\n").unwrap();

        let note = |store: &Store| store.read(&RecordChoice::default()).unwrap().1;
        assert!(note(&own).is_some());
        assert_eq!(note(&other), None);
    }

    #[test]
    fn a_run_does_not_remove_the_records_of_one_that_lasts() {
        let target = tempfile::tempdir().unwrap();
        let store = Store {
            root: "own".into(),
            parent: target.path().to_owned(),
            former_latest: PathBuf::new(),
        };
        let (first, _lock) = store.begin_run("first").unwrap();
        let (second, _) = store.begin_run("second").unwrap();
        let names = [first, second].map(|it| std::fs::read_to_string(it.join(NAMES)).unwrap());
        assert_eq!(names, ["first", "second"]);
    }
}
