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

use super::project::{caches, may_use_real_files, project_of};
use super::read_only;
use super::temporary_copy::temporary_copy_around;

/// The `TMPDIR` of a read-only build, in the target directory.
const TEMPORARY_FOLDER: &str = "interlock-tmp";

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
    /// The time from which builds are late, or at which the last one that could write has ended.
    since: Option<SystemTime>,
}

/// Declares that this process is one command, whose builds must not take up later edits.
pub fn guard_late_builds() {
    // Elsewhere, the tests themselves change the real files.
    *command() = cfg!(target_os = "linux").then(UsersFiles::default);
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
    if let Some(files) = &mut *command() {
        files.since.get_or_insert_with(SystemTime::now);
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
    let files = command().clone().filter(|_| !may_use_real_files());
    let Some((since, files)) = files.and_then(|files| Some((files.since?, files))) else {
        return Ok(build(None)?.1);
    };
    if (steps == Steps::OnlyRead || files.changed_file(since).is_some())
        && let Some(products) = files.build_read_only(&mut build)?
    {
        return Ok(products);
    }
    if let Some(file) = files.changed_file(since) {
        return Err(io::Error::other(format!(
            "`{}` has changed while this command ran, so no build may write to your files; run the command again",
            file.display()
        )));
    }
    let result = build(None);
    // What a build writes is no edit.
    if let Some(files) = &mut *command() {
        files.since = Some(SystemTime::now());
    }
    Ok(result?.1)
}

impl UsersFiles {
    /// Returns the products of a build that can write only to its own directories, if the kernel ensures that and it succeeds.
    fn build_read_only<T: Send>(
        &self,
        build: &mut (impl FnMut(Option<&Path>) -> io::Result<(bool, T)> + Send),
    ) -> io::Result<Option<T>> {
        let mut writable = Vec::from_iter(self.builds.iter().cloned());
        writable.iter().try_for_each(fs::create_dir_all)?;
        let Some(temporary) = writable.first().map(|it| it.join(TEMPORARY_FOLDER)) else {
            return Ok(None);
        };
        fs::create_dir_all(&temporary)?;
        writable.extend(caches());
        let result = read_only::except(&writable, || build(Some(&temporary)));
        Ok(result
            .and_then(Result::ok)
            .and_then(|(is_built, products)| is_built.then_some(products)))
    }

    fn changed_file(&self, since: SystemTime) -> Option<PathBuf> {
        let is_outermost = |folder: &&PathBuf| {
            !folder
                .ancestors()
                .skip(1)
                .any(|it| self.folders.contains(it))
        };
        let mut outermost = self.folders.iter().filter(is_outermost);
        outermost.find_map(|folder| {
            let file = self.changed_below(folder, since)?;
            let here = std::env::current_dir().unwrap_or_default();
            Some(match file.strip_prefix(here) {
                Ok(relative) if relative != Path::new("") => relative.to_owned(),
                _ => file,
            })
        })
    }

    /// Returns a file at or below `path` that has been written or moved since then, or else a folder that has lost one.
    fn changed_below(&self, path: &Path, since: SystemTime) -> Option<PathBuf> {
        if !path.is_dir() {
            return has_changed(path, since).then(|| path.to_owned());
        } else if self.builds.contains(path)
            || path.ends_with(".git")
            || path.join("CACHEDIR.TAG").exists()
        {
            return None;
        }
        let entries = fs::read_dir(path).into_iter().flatten().flatten();
        let mut below =
            (entries.map(|entry| entry.path())).filter(|it| !(it.is_symlink() && it.is_dir()));
        let file = below.find_map(|entry| self.changed_below(&entry, since));
        // The making of a target directory changes the folder around it.
        let holds_build = self
            .builds
            .iter()
            .any(|it| it.parent() == Some(path) && has_begun(it, since));
        file.or_else(|| (has_changed(path, since) && !holds_build).then(|| path.to_owned()))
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
