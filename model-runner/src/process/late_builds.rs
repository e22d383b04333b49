//! The ordinary builds that a command makes after its first test has begun.
//!
//! `cargo test` builds only at its start, so the user may edit while it runs. A later build on the real files would take up
//! those edits: it could rewrite `Cargo.lock`, or have a script or macro replace a file. So none is made after an edit.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::SystemTime;

use cargo_metadata::Metadata;

/// The files besides Rust's source that decide what cargo builds.
const SETTINGS: [&str; 3] = ["Cargo.lock", "Cargo.toml", ".cargo/config.toml"];

/// The state of this process, if it is one command.
static COMMAND: Mutex<Option<Command>> = Mutex::new(None);

#[derive(Default)]
struct Command {
    /// The workspace that was loaded first, and so is the user's own.
    workspace: Option<Workspace>,
    /// The time at which the first test began, or at which a later build ended.
    since: Option<SystemTime>,
}

struct Workspace {
    root: PathBuf,
    target: PathBuf,
    /// The name and directory of each member.
    members: Vec<(String, PathBuf)>,
}

/// Declares that this process is one command, whose builds must not take up later edits.
pub fn guard_late_builds() {
    *command() = Some(Command::default());
}

pub(crate) fn note_workspace(metadata: &Metadata) {
    let members = metadata.packages.iter().map(|package| {
        let folder = package.manifest_path.with_file_name("");
        (package.name.to_string(), folder.into())
    });
    if let Some(command) = &mut *command() {
        command.workspace.get_or_insert_with(|| Workspace {
            root: metadata.workspace_root.clone().into(),
            target: metadata.target_directory.clone().into(),
            members: members.collect(),
        });
    }
}

pub(crate) fn note_test() {
    if let Some(command) = &mut *command() {
        command.since.get_or_insert_with(SystemTime::now);
    }
}

/// Makes an ordinary build through `build`.
///
/// # Errors
/// An input of builds has been edited since the tests began, or `build` fails.
pub fn unless_edited<T>(build: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
    let edited = (command().as_ref())
        .and_then(|command| command.workspace.as_ref()?.edited_input(command.since?));
    if let Some(file) = edited {
        return Err(io::Error::other(format!(
            "`{}` has changed since the tests began, so no further build is made on your files; run the command again",
            file.display()
        )));
    }
    let result = build();
    // What a build writes is no edit.
    if let Some(since) = command().as_mut().and_then(|it| it.since.as_mut()) {
        *since = SystemTime::now();
    }
    result
}

impl Workspace {
    fn edited_input(&self, since: SystemTime) -> Option<PathBuf> {
        let is_source = |file: &Path| {
            file.extension().is_some_and(|extension| extension == "rs")
                || SETTINGS.iter().any(|name| file.ends_with(name))
        };
        let others = self.members.iter().map(|(_, folder)| folder);
        let mut folders = others
            .filter(|it| !it.starts_with(&self.root))
            .chain([&self.root]);
        let file = folders
            .find_map(|folder| self.newer_file(folder, since, &is_source))
            .or_else(|| {
                let mut watched = self.inputs_of_scripts().into_iter();
                watched.find_map(|input| self.newer_file(&input, since, &|_| true))
            })?;
        Some(file.strip_prefix(&self.root).unwrap_or(&file).to_owned())
    }

    /// Returns a file at or below `path` that `counts`, and has been written since then.
    fn newer_file(
        &self,
        path: &Path,
        since: SystemTime,
        counts: &dyn Fn(&Path) -> bool,
    ) -> Option<PathBuf> {
        if !path.is_dir() {
            // A file from the future has always been there.
            let is_new = |time| (since..=SystemTime::now()).contains(&time);
            let is_edited = counts(path)
                && path
                    .metadata()
                    .and_then(|it| it.modified())
                    .is_ok_and(is_new);
            return is_edited.then(|| path.to_owned());
        } else if path == self.target
            || path.ends_with(".git")
            || path.join("CACHEDIR.TAG").exists()
        {
            return None;
        }
        let mut below = entries(path).filter(|entry| !(entry.is_symlink() && entry.is_dir()));
        below.find_map(|entry| self.newer_file(&entry, since, counts))
    }

    /// Returns the paths that the members' scripts have told cargo to watch.
    fn inputs_of_scripts(&self) -> Vec<PathBuf> {
        let runs = entries(&self.target).flat_map(|profile| entries(&profile.join("build")));
        let mut inputs = Vec::new();
        for run in runs {
            let name = run
                .file_name()
                .and_then(|name| name.to_str()?.rsplit_once('-'));
            let is_its = |(own, _): &&(String, PathBuf)| name.is_some_and(|(name, _)| name == own);
            if let Some((_, folder)) = self.members.iter().find(is_its) {
                let output = fs::read_to_string(run.join("output")).unwrap_or_default();
                let watched = output
                    .lines()
                    .filter_map(|line| line.split_once(":rerun-if-changed="));
                inputs.extend(watched.map(|(_, path)| folder.join(path)));
            }
        }
        inputs
    }
}

fn entries(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries.map(|entry| entry.path())
}

fn command() -> MutexGuard<'static, Option<Command>> {
    COMMAND.lock().unwrap_or_else(PoisonError::into_inner)
}
