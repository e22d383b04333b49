//! The ordinary builds that a command makes after its own build or its first test has begun.
//!
//! `cargo test` builds only at its start, so the user may edit while it runs. A later build on the real files would take up
//! those edits: it could rewrite `Cargo.lock`, or have a script or macro replace a file. So such a build may write to the
//! user's files only if it must, and if none of them has changed.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::SystemTime;

use cargo_metadata::{Metadata, Target};
use interlock_source::internal::{RealPath, tool_directory};

use super::notice::FileNotice;
use super::project::{caches, may_use_real_files, project_of};
use super::temporary_copy::temporary_copy_around;
use super::{cargo_layout, read_only, used_files};

/// The `TMPDIR` of a read-only build, in the target directory.
const TEMPORARY_FOLDER: &str = "interlock-tmp";

/// The folder for the old versions of files, in the target directory.
const REPLACED_FOLDER: &str = "interlock/replaced";

/// The instruction with which a build script names an input.
const INPUT_KEY: &str = "rerun-if-changed=";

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

/// The way in which a build gets at the user's files.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Access {
    ReadOnly,
    /// It may write, since nothing has changed.
    Guarded,
    /// The user allows the real files, or this process is no command.
    Free,
}

#[derive(Clone, Default)]
struct UsersFiles {
    /// The repositories of the user's workspaces, and the packages that those have by path.
    folders: BTreeSet<PathBuf>,
    /// The local packages that have a build script, each with its name.
    scripted: BTreeSet<(String, PathBuf)>,
    /// The directories of the tool's own builds.
    private_builds: BTreeSet<PathBuf>,
    /// The target directories.
    builds: BTreeSet<PathBuf>,
    /// The root of the first workspace.
    root: Option<PathBuf>,
    /// The tool's own directory for that workspace.
    tool: Option<PathBuf>,
    /// The time at which the first build or test began.
    start: Option<SystemTime>,
    /// That time, or the one at which the last build that could write has ended.
    since: Option<SystemTime>,
    /// The scheduler's library, once the tool has chosen a build. All later ones then save the files that they replace.
    saver: Option<PathBuf>,
    /// The file through which the commands of one job hand on these times, and their builds.
    shared: Option<PathBuf>,
}

/// Declares that this process is one command, whose builds must not take up later edits. It goes on from the command
/// that has last had the file `shared`.
pub fn guard_late_builds(shared: Option<PathBuf>) {
    let saved = shared.as_ref().and_then(|file| fs::read(file).ok());
    let (start, since, private_builds, saver) =
        (saved.and_then(|json| serde_json::from_slice(&json).ok())).unwrap_or_default();
    // Elsewhere, the tests themselves change the real files.
    *command() = cfg!(target_os = "linux").then(|| UsersFiles {
        start,
        since,
        private_builds,
        saver,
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
    let intermediates = metadata.build_directory.as_ref().map(AsRef::as_ref);
    let tool = || tool_directory(root, metadata.target_directory.as_ref(), intermediates);
    files.tool.get_or_insert_with(tool);
    files.folders.insert(project_of(root));
    for package in metadata.packages.iter().filter(|it| it.source.is_none()) {
        let dependencies = package.dependencies.iter().filter_map(|it| it.path.clone());
        let folders = dependencies.chain([package.manifest_path.with_file_name("")]);
        files.folders.extend(folders.map(PathBuf::from));
        if package.targets.iter().any(Target::is_custom_build) {
            let folder = package.manifest_path.with_file_name("");
            (files.scripted).insert((package.name.to_string(), folder.into()));
        }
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

/// Notes the directory of one of the tool's own builds, which lists the files that its steps use.
pub(crate) fn note_private_build(folder: &Path) {
    if let Some(files) = &mut *command() {
        files.private_builds.insert(folder.to_owned());
        files.hand_on();
    }
}

/// Has all later ordinary builds of this command or job save the files that they replace.
pub(crate) fn save_replaced_files(scheduler: &Path) {
    if let Some(files) = &mut *command() {
        files.saver.get_or_insert_with(|| scheduler.to_owned());
        files.hand_on();
    }
}

/// Returns the scheduler's library, if ordinary builds save the files that they replace.
pub(crate) fn saver() -> Option<PathBuf> {
    command().as_ref()?.saver.clone()
}

/// Returns the root of the user's workspace, the tool's directory for it, and the target directories.
pub(crate) fn users_folders() -> Option<(PathBuf, PathBuf, Vec<PathBuf>)> {
    let files = command().clone()?;
    Some((files.root?, files.tool?, Vec::from_iter(files.builds)))
}

/// Returns `true` if this process is one command, which has no use for the same build twice.
pub(crate) fn is_one_command() -> bool {
    command().is_some()
}

/// Makes an ordinary build through `build`, which gets a command from `cargo`, and returns whether that has succeeded, with its
/// products. It may be called twice.
///
/// # Errors
/// The build may need to write, and a file has changed; or `build` fails.
pub(crate) fn unless_edited<T: Send>(
    cargo: &(impl Fn() -> Command + Sync),
    steps: Steps,
    mut build: impl FnMut(Command, Access) -> io::Result<(bool, T)> + Send,
) -> io::Result<T> {
    let Some(files) = command().clone().filter(|_| !may_use_real_files()) else {
        return Ok(build(cargo(), Access::Free)?.1);
    };
    let began = SystemTime::now();
    if let Some(since) = files.since {
        let is_edited = || files.changed_files(since).into_iter().next();
        let read_only = match steps == Steps::OnlyRead || is_edited().is_some() {
            true => build_read_only(cargo(), &mut |cargo| build(cargo, Access::ReadOnly))?,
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
    let result = build(cargo(), Access::Guarded);
    if let Some(files) = &mut *command() {
        files.start.get_or_insert(began);
        files.advance(SystemTime::now());
    }
    saved.into_iter().try_for_each(settle_copy)?;
    Ok(result?.1)
}

/// Calls `build` so that it can write only to its own directories, unless the kernel cannot ensure that.
pub(crate) fn build_read_only<T: Send>(
    mut cargo: Command,
    build: &mut (impl FnMut(Command) -> T + Send),
) -> io::Result<Option<T>> {
    let (_, _, mut writable) = users_folders().unwrap_or_default();
    writable.iter().try_for_each(fs::create_dir_all)?;
    let Some(temporary) = writable.first().map(|it| it.join(TEMPORARY_FOLDER)) else {
        return Ok(None);
    };
    fs::create_dir_all(&temporary)?;
    writable.extend(caches());
    read_only::use_own_sccache_server(cargo.env("TMPDIR", temporary));
    Ok(read_only::except(&writable, || build(cargo)))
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
        self.hand_on();
    }

    fn hand_on(&self) {
        let state =
            serde_json::to_vec(&(self.start, self.since, &self.private_builds, &self.saver));
        if let Some((file, json)) = self.shared.as_ref().zip(state.ok()) {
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

    /// Returns the files that have been written or moved since then, and after them the folders that have gained or lost one.
    fn changed_files(&self, since: SystemTime) -> Vec<PathBuf> {
        let (mut seen, mut changed) = (BTreeSet::new(), Vec::new());
        let used = self
            .private_builds
            .iter()
            .flat_map(|it| used_files::read(it));
        let is_users = |file: &PathBuf| !self.builds.iter().any(|it| file.starts_with(it));
        let others = used.filter(is_users).chain(self.inputs_of_scripts());
        for path in self.folders.iter().cloned().chain(others) {
            self.add_changed(&path, since, &mut seen, &mut changed);
        }
        changed
    }

    /// Returns the paths whose change makes a local script due, as its earlier runs have named them.
    fn inputs_of_scripts(&self) -> Vec<PathBuf> {
        // A profile's directory is `[TRIPLE/]PROFILE`.
        let outer = Vec::from_iter(self.builds.iter().flat_map(|build| entries(build)));
        let inner = outer.iter().flat_map(|it| entries(it));
        let profiles = inner.chain(outer.iter().cloned());
        let mut inputs = Vec::new();
        for profile in profiles {
            let runs = self.scripted.iter().flat_map(|(package, folder)| {
                let out_dirs = cargo_layout::out_dirs(&profile, package).into_iter();
                out_dirs.map(move |out_dir| (cargo_layout::script_output(&out_dir), folder))
            });
            for (output, folder) in runs {
                let output = fs::read_to_string(output).unwrap_or_default();
                let named = (output.lines())
                    .filter_map(|line| line.strip_prefix("cargo:"))
                    .filter_map(|rest| rest.trim_start_matches(':').strip_prefix(INPUT_KEY));
                inputs.extend(named.map(|path| folder.join(path)));
            }
        }
        inputs
    }

    /// Follows links. `seen` has the files in `changed`, and the real paths of the folders that have been entered.
    fn add_changed(
        &self,
        path: &Path,
        since: SystemTime,
        seen: &mut BTreeSet<PathBuf>,
        changed: &mut Vec<PathBuf>,
    ) {
        if !path.is_dir() {
            let is_new = has_changed(path, since) && seen.insert(path.to_owned());
            return changed.extend(is_new.then(|| path.to_owned()));
        }
        let real = path.real_path().unwrap_or_else(|_| path.to_owned());
        // A link to the home folder, say, leads to far more than a build reads.
        let is_above = |folder: &PathBuf| folder.starts_with(&real) && *folder != real;
        if path.is_symlink() && self.folders.iter().any(is_above) {
            return;
        }
        if (self.builds.iter()).any(|it| path.starts_with(it) || real.starts_with(it))
            || !seen.insert(real)
            || path.ends_with(".git")
            || path.join("CACHEDIR.TAG").exists()
        {
            return;
        }
        for entry in entries(path) {
            self.add_changed(&entry, since, seen, changed);
        }
        // The making of a target directory changes the folder around it.
        let holds_build =
            (self.builds.iter()).any(|it| it.parent() == Some(path) && has_begun(it, since));
        changed.extend((has_changed(path, since) && !holds_build).then(|| path.to_owned()));
    }
}

fn entries(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries.map(|entry| entry.path()).collect()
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
