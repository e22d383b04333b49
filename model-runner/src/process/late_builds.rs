//! The ordinary builds that a command makes after its own build or its first test has begun.
//!
//! `cargo test` builds only at its start, so the user may edit while it runs. A later build on the real files would take up
//! those edits: it could rewrite `Cargo.lock`, or have a script or macro replace a file. So such a build may write to the
//! user's files only if it must, and if none of them has changed.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::SystemTime;

use cargo_metadata::Metadata;

use super::notice::FileNotice;
use super::project::{caches, may_use_real_files, project_of};
use super::read_only;
use super::temporary_copy::temporary_copy_around;

/// The `TMPDIR` of a read-only build, in the target directory.
const TEMPORARY_FOLDER: &str = "interlock-tmp";

/// The folder for the old versions of files, in the target directory.
const REPLACED_FOLDER: &str = "interlock/replaced";

/// The state of this process, if it is one command.
static COMMAND: Mutex<Option<UsersFiles>> = Mutex::new(None);

/// Whether the scripts and macros of a build may have files to write.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Steps {
    /// They have been seen to write none.
    OnlyRead,
    /// They may.
    MayWrite,
}

#[derive(Clone, Default)]
struct UsersFiles {
    /// The repositories of the user's workspaces, and the packages that those have by path.
    folders: BTreeSet<PathBuf>,
    /// Their target directories.
    builds: BTreeSet<PathBuf>,
    /// The root of the first workspace.
    root: Option<PathBuf>,
    /// The time at which the first build or test began.
    start: Option<SystemTime>,
    /// That time, or the one at which the last build that could write has ended.
    since: Option<SystemTime>,
    /// The file through which the commands of one job hand these times on.
    shared: Option<PathBuf>,
}

/// Declares that this process is one command, whose builds must not take up later edits. It goes on from the command
/// that has last had the file `shared`.
pub fn guard_late_builds(shared: Option<PathBuf>) {
    let saved = shared.as_ref().and_then(|file| fs::read(file).ok());
    let (start, since) =
        (saved.and_then(|json| serde_json::from_slice(&json).ok())).unwrap_or_default();
    // Elsewhere, the tests themselves change the real files.
    *command() = cfg!(target_os = "linux").then(|| UsersFiles {
        start,
        since,
        shared,
        ..UsersFiles::default()
    });
}

/// Returns `true` if cargo has had its turn to update the lock file of the workspace at `root`.
pub(crate) fn is_lock_file_final(root: &Path) -> bool {
    let is_late = |files: &UsersFiles| files.since.is_some() && files.root.as_deref() == Some(root);
    command().as_ref().is_some_and(is_late) && root.join("Cargo.lock").exists()
}

pub(crate) fn note_workspace(metadata: &Metadata) {
    let root = metadata.workspace_root.as_std_path();
    let mut command = command();
    let is_users = |files: &&mut UsersFiles| {
        temporary_copy_around(root).is_none() && !files.builds.iter().any(|it| root.starts_with(it))
    };
    let Some(files) = command.as_mut().filter(is_users) else {
        return;
    };
    files.root.get_or_insert_with(|| root.to_owned());
    files.folders.insert(project_of(root));
    for package in metadata.packages.iter().filter(|it| it.source.is_none()) {
        let dependencies = package.dependencies.iter().filter_map(|it| it.path.clone());
        let folders = dependencies.chain([package.manifest_path.with_file_name("")]);
        files.folders.extend(folders.map(PathBuf::from));
    }
    let builds = metadata
        .build_directory
        .iter()
        .chain([&metadata.target_directory]);
    files.builds.extend(builds.map(PathBuf::from));
}

/// Notes that `cargo test` would now have read the user's files.
pub(crate) fn note_start() {
    if let Some(files) = command().as_mut().filter(|files| files.since.is_none()) {
        files.advance(SystemTime::now());
    }
}

/// Makes an ordinary build through `build`, which returns whether it has succeeded, with its products. It may be called twice,
/// and gives cargo the `TMPDIR` that it gets.
///
/// # Errors
/// The build may need to write, and a file has changed; or `build` fails.
pub(crate) fn unless_edited<T: Send>(
    steps: Steps,
    mut build: impl FnMut(Option<&Path>) -> io::Result<(bool, T)> + Send,
) -> io::Result<T> {
    let Some(files) = command().clone().filter(|_| !may_use_real_files()) else {
        return Ok(build(None)?.1);
    };
    let began = SystemTime::now();
    if let Some(since) = files.since {
        let is_edited = || files.changed_files(since).into_iter().next();
        let read_only = match steps == Steps::OnlyRead || is_edited().is_some() {
            true => files.build_read_only(&mut build)?,
            false => None,
        };
        match (read_only, is_edited()) {
            (Some(Ok((true, products))), _) => return Ok(products),
            (_, Some(file)) => {
                let here = std::env::current_dir().unwrap_or_default();
                let shown = file
                    .strip_prefix(here)
                    .ok()
                    .filter(|it| *it != Path::new(""));
                return Err(io::Error::other(format!(
                    "`{}` has changed while this command ran, so no build may write to your files; run the command again",
                    shown.unwrap_or(&file).display()
                )));
            }
            // A step that has begun to write must have met an edit elsewhere.
            (Some(failed), None) => return Ok(failed?.1),
            (None, None) => {}
        }
    }

    let saved = files.save_recent_files()?;
    let result = build(None);
    if let Some(files) = &mut *command() {
        files.start.get_or_insert(began);
        files.advance(SystemTime::now());
    }
    saved.into_iter().try_for_each(settle_copy)?;
    Ok(result?.1)
}

/// Removes the copy of a file that is as it was, and else tells of it.
fn settle_copy((path, copy): (PathBuf, PathBuf)) -> io::Result<()> {
    if fs::read(&path).ok() == Some(fs::read(&copy)?) {
        return fs::remove_file(copy);
    }
    FileNotice::Regenerated { path, copy }.tell();
    Ok(())
}

impl UsersFiles {
    fn advance(&mut self, since: SystemTime) {
        self.start.get_or_insert(since);
        self.since = Some(since);
        if let Some((file, json)) = self
            .shared
            .as_ref()
            .zip(serde_json::to_vec(&(self.start, self.since)).ok())
        {
            // Without the file, the next command guards its builds from its own start.
            let _ = fs::write(file, json);
        }
    }

    /// Copies the files that have changed during an earlier build. Nothing tells whether that has written them, or the user.
    fn save_recent_files(&self) -> io::Result<Vec<(PathBuf, PathBuf)>> {
        let Some((start, target)) = self.start.zip(self.builds.first()) else {
            return Ok(Vec::new());
        };
        let time = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        let folder = target
            .join(REPLACED_FOLDER)
            .join(format!("build-{}", time.as_millis()));
        let mut saved = Vec::new();
        for path in self
            .changed_files(start)
            .into_iter()
            .filter(|it| it.is_file())
        {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            let copy = folder.join(format!("{}-{name}", saved.len()));
            fs::create_dir_all(&folder)?;
            fs::copy(&path, &copy)?;
            saved.push((path, copy));
        }
        Ok(saved)
    }

    /// Calls `build` so that it can write only to its own directories, unless the kernel cannot ensure that.
    fn build_read_only<T: Send>(
        &self,
        build: &mut (impl FnMut(Option<&Path>) -> T + Send),
    ) -> io::Result<Option<T>> {
        let mut writable = Vec::from_iter(self.builds.iter().cloned());
        writable.iter().try_for_each(fs::create_dir_all)?;
        let Some(temporary) = writable.first().map(|it| it.join(TEMPORARY_FOLDER)) else {
            return Ok(None);
        };
        fs::create_dir_all(&temporary)?;
        writable.extend(caches());
        Ok(read_only::except(&writable, || build(Some(&temporary))))
    }

    /// Returns the files that have been written or moved since then, and after them the folders that have gained or lost one.
    fn changed_files(&self, since: SystemTime) -> Vec<PathBuf> {
        let is_outermost = |folder: &&PathBuf| {
            !folder
                .ancestors()
                .skip(1)
                .any(|it| self.folders.contains(it))
        };
        let mut changed = Vec::new();
        for folder in self.folders.iter().filter(is_outermost) {
            self.add_changed(folder, since, &mut changed);
        }
        changed
    }

    fn add_changed(&self, path: &Path, since: SystemTime, changed: &mut Vec<PathBuf>) {
        if self.builds.contains(path)
            || path.ends_with(".git")
            || path.join("CACHEDIR.TAG").exists()
        {
            return;
        }
        for entry in fs::read_dir(path).into_iter().flatten().flatten() {
            match entry.file_type() {
                _ if self.builds.contains(&entry.path()) => {}
                Ok(kind) if kind.is_dir() => self.add_changed(&entry.path(), since, changed),
                _ => changed.extend(has_changed(&entry.path(), since).then(|| entry.path())),
            }
        }
        // The making of a target directory changes the folder around it.
        let holds_build =
            (self.builds.iter()).any(|it| it.parent() == Some(path) && has_begun(it, since));
        changed.extend((has_changed(path, since) && !holds_build).then(|| path.to_owned()));
    }
}

fn has_changed(path: &Path, since: SystemTime) -> bool {
    // A file from the future has always been there.
    let time = path
        .metadata()
        .ok()
        .and_then(|metadata| time_of_change(&metadata));
    time.is_some_and(|time| (since..=SystemTime::now()).contains(&time))
}

fn has_begun(path: &Path, since: SystemTime) -> bool {
    let birth = path.metadata().and_then(|metadata| metadata.created());
    birth.is_ok_and(|birth| birth >= since)
}

/// Returns the time that a move sets too, unlike that of the content.
#[cfg(unix)]
fn time_of_change(metadata: &fs::Metadata) -> Option<SystemTime> {
    use std::os::unix::fs::MetadataExt;

    let (seconds, nanos) = (
        metadata.ctime().try_into(),
        metadata.ctime_nsec().try_into(),
    );
    Some(SystemTime::UNIX_EPOCH + std::time::Duration::new(seconds.ok()?, nanos.ok()?))
}

#[cfg(not(unix))]
fn time_of_change(metadata: &fs::Metadata) -> Option<SystemTime> {
    metadata.modified().ok()
}

fn command() -> MutexGuard<'static, Option<UsersFiles>> {
    COMMAND.lock().unwrap_or_else(PoisonError::into_inner)
}
