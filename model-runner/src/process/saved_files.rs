//! Copies of the user's files that an ordinary build might generate again.
//!
//! Nothing tells a generated file from one that has been edited since. So the candidates are copied before the build,
//! and each copy stays if its file has changed.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::SystemTime;

use super::notice::FileNotice;

/// The folder for the old versions of files, in the target directory.
const REPLACED_FOLDER: &str = "interlock/replaced";

/// The most uncommitted files that are copied for one build.
const MAX_FILES: usize = 4096;

/// The most bytes that these have together.
const MAX_BYTES: u64 = 64 << 20;

/// Files, each with its copy.
#[derive(Default)]
pub(super) struct SavedFiles {
    folder: PathBuf,
    copies: Vec<(PathBuf, PathBuf)>,
}

impl SavedFiles {
    /// Copies `files` into a new folder below the target directory `target`.
    pub(super) fn save(target: &Path, files: BTreeSet<PathBuf>) -> io::Result<SavedFiles> {
        let time = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        let name = format!("build-{}-{}", time.as_millis(), std::process::id());
        let folder = target.join(REPLACED_FOLDER).join(name);
        let mut copies = Vec::new();
        for path in files.into_iter().filter(|it| it.is_file()) {
            // A file that has gone, or is another user's secret, is none that a build could replace.
            let Ok(mut original) = fs::File::open(&path) else {
                continue;
            };
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            let short = String::from_iter(name.chars().take(60));
            let copy = folder.join(format!("{}-{short}", copies.len()));
            fs::create_dir_all(&folder)?;
            let mut file = fs::File::create(&copy)?;
            file.set_permissions(original.metadata()?.permissions())?;
            io::copy(&mut original, &mut file)?;
            copies.push((path, copy));
        }
        Ok(SavedFiles { folder, copies })
    }

    /// Removes the copies of the files that are as they were, and tells of the others.
    pub(super) fn settle(self) -> io::Result<()> {
        if self.copies.is_empty() {
            return Ok(());
        }
        for (path, copy) in self.copies {
            match fs::read(&path).ok() == Some(fs::read(&copy)?) {
                true => fs::remove_file(copy)?,
                false => FileNotice::Regenerated { path, copy }.tell(),
            }
        }
        // Only an empty folder goes.
        for folder in self.folder.ancestors().take(2) {
            let _ = fs::remove_dir(folder);
        }
        Ok(())
    }
}

/// Returns those of `files` that git cannot restore, as far as the limits reach. Edits of tracked files come first, and
/// then the newest files. `projects` are the folders around them.
pub(super) fn uncommitted(projects: &BTreeSet<PathBuf>, files: Vec<PathBuf>) -> Vec<PathBuf> {
    let (mut tracked, mut edited) = (BTreeSet::new(), BTreeSet::new());
    let repositories = (projects.iter())
        .filter_map(|project| project.ancestors().find(|it| it.join(".git").exists()));
    for repository in BTreeSet::from_iter(repositories) {
        for (is_unchanged, path) in index_of(repository) {
            match is_unchanged {
                true => tracked.insert(path),
                false => edited.insert(path),
            };
        }
    }

    let mut candidates = Vec::from_iter(files.into_iter().filter_map(|path| {
        let is_edited = edited.contains(&path);
        // Cargo's own file holds no work of the user's.
        if tracked.contains(&path) && !is_edited || path.ends_with("Cargo.lock") {
            return None;
        }
        let metadata = path.metadata().ok().filter(fs::Metadata::is_file)?;
        let rank = Reverse((is_edited, metadata.modified().ok()));
        Some((rank, path, metadata.len()))
    }));
    candidates.sort();

    let mut n_free_bytes = MAX_BYTES;
    let fitting = candidates.into_iter().filter_map(|(_, path, n_bytes)| {
        n_free_bytes = n_free_bytes.checked_sub(n_bytes)?;
        Some(path)
    });
    fitting.take(MAX_FILES).collect()
}

/// Returns the tracked files with `true`, and those that may differ from the index with `false`, perhaps a second time.
fn index_of(repository: &Path) -> Vec<(bool, PathBuf)> {
    let listing = Command::new("git")
        .args(["-c", "core.fsmonitor=false", "ls-files", "-z", "-v"])
        .args(["--cached", "--modified"])
        .current_dir(repository)
        // Inside a git hook, these variables point to the hook's repository.
        .env_remove("GIT_DIR")
        .env_remove("GIT_WORK_TREE")
        .env_remove("GIT_INDEX_FILE")
        .stdin(Stdio::null())
        .output();
    // Without git, every file counts as uncommitted.
    let listing = listing.ok().filter(|it| it.status.success());
    let listing = listing.map(|it| it.stdout).unwrap_or_default();
    let entries = listing.split(|byte| *byte == 0).filter_map(|entry| {
        let (tag, path) = str::from_utf8(entry).ok()?.split_once(' ')?;
        Some((tag == "H", repository.join(path)))
    });
    entries.collect()
}
