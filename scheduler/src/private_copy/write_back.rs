//! The writing of a passing test's changes to the user's files: all of them, or none.
//!
//! Each file that will change is first *leased* (fcntl(2)). That fails if anybody has it open, and makes
//! whoever opens it wait. A file is then rewritten in place, so a waiting writer's bytes come after the
//! test's, and an editor's save by a rename simply wins. A file that must go is moved aside, and is removed
//! only when everything else has worked.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display};
use std::fs::{self, DirBuilder, File, Metadata, Permissions};
use std::io::{self, ErrorKind, Read, Write};
use std::os::unix::fs::{DirBuilderExt, FileExt, MetadataExt, PermissionsExt, fchown, lchown};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use super::changes::{Change, Changes, Scope, Version};
use super::copies::CHANGED_BYTES_MAX;
use super::originals::{changed_ns, is_unchanged};
use super::{FileId, PrivateCopy, id_of};
use crate::private_folder::{CopyRequest, Expected, UNFINISHED_EXTENSION, remove_all};
use crate::sys::files;

/// The unit in which a file is compared with its new content. An unchanged hole stays one.
const BLOCK_BYTES: usize = 4_096;

/// The reason why none of a test's changes is kept.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Obstacle {
    /// The test also changes this file, which cannot come back.
    Beyond(PathBuf, Scope),
    /// The test removes or moves this directory. No lease tells whether another process works in it.
    Directory(PathBuf),
    /// The test removes this file, and no other gets its content.
    Deleted(PathBuf),
    /// The test changes a file with several names, whose copy cannot follow them all.
    Linked(PathBuf),
    /// The test has used a server, whose state the explored executions may have changed.
    Server,
    /// A program that the test has started has not ended, so its work may be half done.
    Running,
    /// The test has changed or locked the copy of this file while it had the real one open.
    Stale(PathBuf),
    /// Somebody has removed files of the private copy.
    Damaged,
    TooMuch,
    /// No explored execution has changed this file.
    Unexpected(PathBuf),
    Changed(PathBuf),
    Open(PathBuf),
    MayBeOpen(PathBuf),
    Failed(PathBuf, String),
}

/// One path to change.
struct Step<'a> {
    path: &'a Path,
    change: &'a Change,
    /// The content of both versions. The store may go while they are written, if the command is killed.
    old: Content,
    new: Content,
    rewrites: bool,
}

/// What a file or directory holds besides its owner and mode.
#[derive(Default)]
struct Content {
    bytes: Vec<u8>,
    attributes: Vec<files::Attribute>,
    modified: Option<SystemTime>,
}

/// A change that has been made, as far as it is needed to take it back.
enum Done<'a> {
    MovedAside(&'a Step<'a>, PathBuf),
    Created(&'a Step<'a>),
    Rewritten(&'a Step<'a>),
}

/// The leased files.
#[derive(Default)]
struct Leases(BTreeMap<FileId, File>);

/// Writes the changes in the project to the user's files. Returns the folder that has the old versions.
pub(crate) fn write_back(
    copy: &mut PrivateCopy,
    changes: &Changes,
    expected: &Expected,
) -> Result<PathBuf, Obstacle> {
    check_wholeness(copy, changes)?;
    check_expected(changes, expected)?;
    let request = &copy.request().clone();
    // The run has seen no such lock on its copy, and may have concluded that no server runs.
    for path in Vec::from_iter(copy.copies.originals().map(Path::to_owned)) {
        if copy.scope_of(&path) != Scope::Cache && files::has_record_lock(&path) {
            return Err(Obstacle::Open(path));
        }
    }
    let mut steps = plan(changes, request)?;
    check_removals(&steps)?;
    if !copy.store.is_intact() {
        return Err(Obstacle::Damaged);
    }
    let mut leases = Leases::default();
    for step in &mut steps {
        step.lease(&mut leases)?;
    }
    // The test has had these to itself. On the real ones, a server's lock might have held it back.
    for path in &changes.claimed {
        // Opening a leased file again would wait for that lease.
        if path
            .metadata()
            .is_ok_and(|file| !leases.0.contains_key(&id_of(&file)))
            && let Ok(file) = files::open_without_waiting(path, File::options().read(true))
        {
            leases.add(path, file)?;
        }
    }
    for step in &steps {
        step.check(request)?;
    }
    let folder = save_old_versions(request, &steps).map_err(failure(&request.replaced))?;
    check_read_set(copy).inspect_err(|_| remove_all(&folder))?;

    let answer = files::uninterrupted(|| {
        let marker = folder.with_extension(UNFINISHED_EXTENSION);
        let _ = fs::write(&marker, "");
        let failed = apply(&steps, &leases).err();
        let _ = fs::remove_file(marker);
        failed.map_or_else(Vec::new, |(path, error)| {
            let step_idx = steps
                .iter()
                .position(|step| step.path == path)
                .unwrap_or_default();
            format!("{step_idx} {error}").into_bytes()
        })
    });
    let answer = answer.map_err(failure(&request.project))?;
    if let Some((step_idx, error)) = String::from_utf8_lossy(&answer).split_once(' ') {
        let step = &steps[step_idx.parse::<usize>().unwrap_or_default()];
        return Err(Obstacle::Failed(step.path.to_owned(), error.to_owned()));
    }
    Ok(folder)
}

/// Fails if the changes in the project need others, which cannot come back. Half of a move or of a
/// `git stash` would destroy something.
fn check_wholeness(copy: &mut PrivateCopy, changes: &Changes) -> Result<(), Obstacle> {
    if let Some(path) = copy.stale_file() {
        return Err(Obstacle::Stale(path));
    }
    let is_directory =
        |version: &Option<Version>| version.as_ref().is_some_and(|file| file.metadata.is_dir());
    for scope in [Scope::Repository, Scope::Index, Scope::Outside] {
        // A new directory holds no data, and its files have their own paths.
        let matters = |change: &Change| change.before.is_some() || !is_directory(&change.after);
        if let Some(path) = changes
            .paths(scope)
            .find(|path| matters(&changes.by_path[*path]))
        {
            return Err(Obstacle::Beyond(path.to_owned(), scope));
        }
    }
    for (path, change) in &changes.by_path {
        let has_links = change
            .before
            .as_ref()
            .is_some_and(|file| file.metadata.is_file() && file.metadata.nlink() > 1);
        if has_links {
            return Err(Obstacle::Linked(path.clone()));
        }
    }
    changes
        .lost_directory
        .clone()
        .map_or(Ok(()), |path| Err(Obstacle::Directory(path)))
}

/// Fails if the user has moved or removed a file or folder since the search. The times of files tell neither.
fn check_expected(changes: &Changes, expected: &Expected) -> Result<(), Obstacle> {
    for (path, inode) in &expected.inputs {
        if !path.symlink_metadata().is_ok_and(|now| now.ino() == *inode) {
            return Err(Obstacle::Changed(path.clone()));
        }
    }
    let unexpected = changes
        .updated()
        .find(|path| !expected.updated.contains(*path));
    unexpected.map_or(Ok(()), |path| Err(Obstacle::Unexpected(path.to_owned())))
}

/// Fails if a file is deleted, and not only moved. A test chooses such files by their times, links or order,
/// which a copy cannot show exactly.
fn check_removals(steps: &[Step<'_>]) -> Result<(), Obstacle> {
    let kept = BTreeSet::from_iter(steps.iter().filter_map(|step| {
        let after = step
            .change
            .after
            .as_ref()
            .filter(|after| !after.metadata.is_dir())?;
        Some((&step.new.bytes, &after.target))
    }));
    let deleted = steps.iter().find(|step| {
        step.change.before.as_ref().is_some_and(|before| {
            let is_replaced = step.after().is_some_and(|after| {
                after.is_file() || after.file_type() == before.metadata.file_type()
            });
            !is_replaced && !kept.contains(&(&step.old.bytes, &before.target))
        })
    });
    deleted.map_or(Ok(()), |step| Err(Obstacle::Deleted(step.path.to_owned())))
}

/// Fails unless the run would see the same files now, and has seen the versions that were explored.
fn check_read_set(copy: &mut PrivateCopy) -> Result<(), Obstacle> {
    let read_set = copy.originals.read_set.take().ok_or(Obstacle::Damaged)?;
    let request = copy.request.clone();
    let edited = read_set.newer_than(copy.request.started_ns).find(|path| {
        !request.is_built(path) && matches!(copy.scope_of(path), Scope::Project | Scope::Outside)
    });
    let changed = edited.or_else(|| {
        read_set
            .outdated()
            .find(|path| copy.scope_of(path) != Scope::Cache)
    });
    changed.map_or(Ok(()), |path| Err(Obstacle::Changed(path.to_owned())))
}

/// Reads all that the changes need. Parents come before their files.
fn plan<'a>(changes: &'a Changes, request: &CopyRequest) -> Result<Vec<Step<'a>>, Obstacle> {
    let in_project =
        || (changes.by_path.iter()).filter(|(_, change)| change.scope == Scope::Project);
    let versions = in_project()
        .flat_map(|(_, own)| [&own.before, &own.after])
        .flatten();
    if changes.is_cut
        || versions.map(|version| version.metadata.len()).sum::<u64>() > 2 * CHANGED_BYTES_MAX
    {
        return Err(Obstacle::TooMuch);
    }
    let content = |version: &Option<Version>| match version {
        Some(version) if version.metadata.is_file() || version.metadata.is_dir() => {
            Content::of(version)
        }
        _ => Ok(Content::default()),
    };
    let command = UNIX_EPOCH + Duration::from_nanos(request.started_ns)..SystemTime::now();
    let mut steps = Vec::new();
    for (path, change) in in_project() {
        let read = |version| match content(version) {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                Err(Obstacle::Changed(path.clone()))
            }
            read => read.map_err(failure(path)),
        };
        let (old, mut new) = (read(&change.before)?, read(&change.after)?);
        // A build that has read the old version meanwhile must find the new one newer than its output.
        // The new files keep their order, at a millionth of their distances.
        if let Some(date) = new.modified.filter(|date| command.contains(date)) {
            let age = command.end.duration_since(date).unwrap_or_default();
            new.modified = Some(command.end - age / 1_000_000);
        }
        steps.push(Step {
            path,
            change,
            old,
            new,
            rewrites: false,
        });
    }
    Ok(steps)
}

impl Content {
    fn of(version: &Version) -> io::Result<Content> {
        let (mut file, mut bytes) = (File::open(&version.content)?, Vec::new());
        if version.metadata.is_file() {
            file.read_to_end(&mut bytes)?;
        }
        let mut attributes = files::extended_attributes(&file);
        // A label of SELinux depends on the place, which is the store's.
        attributes.retain(|(name, _)| name != b"security.selinux\0");
        Ok(Content {
            bytes,
            attributes,
            modified: version.metadata.modified().ok(),
        })
    }
}

impl Leases {
    fn add(&mut self, path: &Path, file: File) -> Result<(), Obstacle> {
        let metadata = file.metadata().map_err(failure(path))?;
        let is_free = match metadata.is_dir() {
            true => Ok(files::try_lock(&file)),
            false => files::lease(&file),
        };
        match is_free {
            Ok(true) => self.0.insert(id_of(&metadata), file),
            Ok(false) => return Err(Obstacle::Open(path.to_owned())),
            Err(_) => return Err(Obstacle::MayBeOpen(path.to_owned())),
        };
        Ok(())
    }
}

impl Step<'_> {
    fn before(&self) -> Option<&Metadata> {
        self.change.before.as_ref().map(|version| &version.metadata)
    }

    fn after(&self) -> Option<&Metadata> {
        self.change.after.as_ref().map(|version| &version.metadata)
    }

    /// Returns `true` if only the permissions of a directory change.
    fn keeps_directory(&self) -> bool {
        self.before().is_some_and(Metadata::is_dir) && self.after().is_some_and(Metadata::is_dir)
    }

    /// Leases the file, and decides whether it is rewritten.
    fn lease(&mut self, leases: &mut Leases) -> Result<(), Obstacle> {
        let Some(before) = self.before().filter(|file| file.is_file()) else {
            return Ok(());
        };
        let may_rewrite = self.after().is_some_and(Metadata::is_file);
        let id = id_of(before);
        let is_writable = files::check_writable(self.path).is_ok();
        self.rewrites = may_rewrite && is_writable;

        let opened =
            files::open_without_waiting(self.path, File::options().read(true).write(is_writable));
        let Some(file) = opened
            .ok()
            .filter(|file| file.metadata().is_ok_and(|now| id_of(&now) == id))
        else {
            // `check` finds out who has replaced it.
            return Ok(());
        };
        leases.add(self.path, file)
    }

    /// Fails unless the path is as the test saw it, and as it was when the command started.
    fn check(&self, request: &CopyRequest) -> Result<(), Obstacle> {
        let parent = self.path.parent().unwrap_or(self.path);
        let is_reachable = parent.canonicalize().is_ok_and(|real| real == parent);
        let now = self.path.symlink_metadata().ok().filter(|_| is_reachable);
        let is_as_seen = match (self.before(), &now) {
            (Some(before), Some(now)) if before.is_dir() => before.mode() == now.mode(),
            (Some(before), Some(now)) => is_unchanged(before, now),
            (before, now) => before.is_none() && now.is_none(),
        };
        let is_old = |file: &Metadata| {
            self.keeps_directory() || changed_ns(file) < i128::from(request.started_ns)
        };
        match is_as_seen && now.as_ref().is_none_or(is_old) {
            true => Ok(()),
            false => Err(Obstacle::Changed(self.path.to_owned())),
        }
    }

    /// Creates one of the two versions at a free path. A directory gets its permissions later.
    fn create(path: &Path, version: &Version, content: &Content) -> io::Result<()> {
        let wanted = &version.metadata;
        // Only root can give a file away, as it must if the test has moved somebody's.
        let give_away = |()| drop(lchown(path, Some(wanted.uid()), Some(wanted.gid())));
        match &version.target {
            Some(target) => files::create_link_like(target, path, wanted).map(give_away),
            None if wanted.is_dir() => {
                fs::create_dir(path).map(give_away)?;
                files::set_extended_attributes(&File::open(path)?, &content.attributes);
                Ok(())
            }
            // A socket or a pipe holds no data.
            None if !wanted.is_file() => files::create_like(path, wanted),
            None => {
                // Whoever finds the file must not write to it before it is whole.
                let unfinished = path.with_file_name(side_name("new"));
                let mut file = File::create_new(&unfinished)?;
                files::set_extended_attributes(&file, &content.attributes);
                let created = (file.write_all(&content.bytes))
                    .and_then(|()| set_attributes(&file, wanted, content.modified))
                    .and_then(|()| files::rename_to_free(&unfinished, path));
                created.inspect_err(|_| drop(fs::remove_file(&unfinished)))
            }
        }
    }

    /// Returns `true` if the file at `path` is still the one that was checked, and nobody waits to open it.
    fn is_still_at(&self, path: &Path, leases: &Leases) -> bool {
        let (Some(before), Ok(now)) = (self.before(), path.symlink_metadata()) else {
            return false;
        };
        id_of(&now) == id_of(before)
            && (!before.is_file() || leases.0.get(&id_of(before)).is_some_and(files::has_lease))
    }

    /// Replaces the content `from` of the leased file by `to`.
    fn rewrite(
        &self,
        leases: &Leases,
        from: &[u8],
        to: &Content,
        wanted: Option<&Metadata>,
    ) -> io::Result<()> {
        let file = self
            .before()
            .and_then(|before| leases.0.get(&id_of(before)));
        let (Some(file), Some(wanted)) = (file, wanted) else {
            return Err(disturbed());
        };
        files::set_extended_attributes(file, &to.attributes);
        let (to, modified) = (&to.bytes, to.modified);
        let is_same = |start: &usize| {
            let block = *start..to.len().min(start + BLOCK_BYTES);
            from.get(block.clone()) == to.get(block)
        };
        // A kill must find as few states as possible, so neighbouring blocks are written together.
        let mut starts = (0..to.len()).step_by(BLOCK_BYTES);
        while let Some(start) = starts.find(|start| !is_same(start)) {
            let end = starts.find(is_same).unwrap_or(to.len());
            file.write_all_at(&to[start..end], start as u64)?;
        }
        file.set_len(to.len() as u64)?;
        set_attributes(file, wanted, modified)
    }
}

/// Copies the files that will be replaced or removed into a new folder, and returns that.
fn save_old_versions(request: &CopyRequest, steps: &[Step<'_>]) -> io::Result<PathBuf> {
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(&request.replaced)?;
    let numbers = super::originals::names_in(&request.replaced)?;
    let last = numbers
        .iter()
        .filter_map(|name| name.to_str()?.parse::<u64>().ok())
        .max();
    let folder = request.replaced.join((last.unwrap_or(0) + 1).to_string());
    fs::create_dir(&folder)?;
    for step in steps {
        if let Some(before) = step
            .change
            .before
            .as_ref()
            .filter(|version| !version.metadata.is_dir())
        {
            let path = folder.join(
                step.path
                    .strip_prefix(&request.project)
                    .map_err(io::Error::other)?,
            );
            fs::create_dir_all(path.parent().unwrap_or(&folder))?;
            Step::create(&path, before, &step.old)?;
        }
    }
    Ok(folder)
}

/// Makes all changes, or takes back those that it has made.
fn apply<'a>(steps: &'a [Step<'a>], leases: &Leases) -> Result<(), (&'a Path, io::Error)> {
    let mut done = Vec::new();
    let result = try_apply(steps, leases, &mut done);
    // After a further failure, the folder with the old versions is all that can be offered.
    for change in done.iter().rev() {
        let _ = match change {
            Done::MovedAside(_, aside) if result.is_ok() => fs::remove_file(aside),
            _ if result.is_ok() => Ok(()),
            Done::MovedAside(step, aside) => files::rename_to_free(aside, step.path),
            Done::Created(step) => remove_created(step),
            Done::Rewritten(step) => step.rewrite(leases, &[], &step.old, step.before()),
        };
    }
    result
}

fn try_apply<'a>(
    steps: &'a [Step<'a>],
    leases: &Leases,
    done: &mut Vec<Done<'a>>,
) -> Result<(), (&'a Path, io::Error)> {
    let replaced = Vec::from_iter(
        steps
            .iter()
            .filter(|step| !step.rewrites && !step.keeps_directory()),
    );
    for (step_idx, step) in replaced.iter().enumerate() {
        if step.before().is_some() {
            let aside = step.path.with_file_name(side_name(step_idx));
            files::rename_to_free(step.path, &aside).map_err(|error| (step.path, error))?;
            done.push(Done::MovedAside(step, aside));
        }
    }

    for step in &replaced {
        if let Some(after) = &step.change.after {
            (Step::create(step.path, after, &step.new)).map_err(|error| (step.path, error))?;
            done.push(Done::Created(step));
        }
    }
    for step in steps.iter().filter(|step| step.rewrites) {
        if !step.is_still_at(step.path, leases) {
            return Err((step.path, disturbed()));
        }
        done.push(Done::Rewritten(step));
        (step.rewrite(leases, &step.old.bytes, &step.new, step.after()))
            .map_err(|error| (step.path, error))?;
    }
    for change in done.iter() {
        if let Done::MovedAside(step, aside) = change
            && !step.is_still_at(aside, leases)
        {
            return Err((step.path, disturbed()));
        }
    }

    for step in steps
        .iter()
        .rev()
        .filter(|step| step.after().is_some_and(Metadata::is_dir))
    {
        // Only its owner may change a directory's permissions, and the test's call has been refused then.
        let _ = set_permissions(step.path, step.after());
    }
    Ok(())
}

/// Removes a file that has just been created, unless somebody has begun to use it.
fn remove_created(step: &Step<'_>) -> io::Result<()> {
    match step.after() {
        Some(after) if after.is_dir() => fs::remove_dir(step.path),
        Some(after) if after.is_file() => {
            let (mut file, mut content) = (File::open(step.path)?, Vec::new());
            let is_leased = files::lease(&file)?;
            file.read_to_end(&mut content)?;
            match is_leased && content == step.new.bytes {
                true => fs::remove_file(step.path),
                false => Ok(()),
            }
        }
        _ => fs::remove_file(step.path),
    }
}

fn set_attributes(file: &File, wanted: &Metadata, modified: Option<SystemTime>) -> io::Result<()> {
    let owner = |file: &Metadata| (file.uid(), file.gid());
    if owner(&file.metadata()?) != owner(wanted) {
        // This fails for all but root, and then the file is the user's.
        let _ = fchown(file, Some(wanted.uid()), Some(wanted.gid()));
    }
    if file.metadata()?.mode() != wanted.mode() {
        file.set_permissions(wanted.permissions())?;
    }
    modified.map_or(Ok(()), |date| file.set_modified(date))
}

fn set_permissions(path: &Path, wanted: Option<&Metadata>) -> io::Result<()> {
    let mode = wanted.map_or(0o700, Metadata::mode);
    fs::set_permissions(path, Permissions::from_mode(mode))
}

/// Returns the name of a file that is beside the user's for a moment.
fn side_name(purpose: impl Display) -> String {
    format!(".interlock-{}-{purpose}", std::process::id())
}

fn disturbed() -> io::Error {
    io::Error::other("another process has just begun to use it")
}

fn failure(path: &Path) -> impl Fn(io::Error) -> Obstacle {
    |error| Obstacle::Failed(path.to_owned(), error.to_string())
}

/// Returns `true` for a file in cargo's `.fingerprint`, or since cargo 1.100 in a unit's `build/PACKAGE/HASH`.
fn is_of_a_build(path: &Path) -> bool {
    path.ancestors().any(|folder| {
        let is_unit = folder
            .ancestors()
            .nth(2)
            .is_some_and(|it| it.ends_with("build"));
        folder.ends_with(".fingerprint") || (is_unit && folder.join("fingerprint").is_dir())
    })
}

impl Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Obstacle::Beyond(path, Scope::Repository | Scope::Index) => {
                write!(f, "a test also changes git's {}", path.display())
            }
            Obstacle::Beyond(path, _) if is_of_a_build(path) => write!(
                f,
                "cargo builds again, as it does after a build script without `rerun-if` has written into its package"
            ),
            Obstacle::Beyond(path, _) => {
                write!(
                    f,
                    "a test also changes {}, which is no part of the project",
                    path.display()
                )
            }
            Obstacle::Directory(path) => {
                write!(f, "a test removes or moves the folder {}", path.display())
            }
            Obstacle::Linked(path) => {
                write!(f, "a test changes {}, which has hard links", path.display())
            }
            Obstacle::Deleted(path) => write!(f, "a test deletes {}", path.display()),
            Obstacle::Server => write!(
                f,
                "a test uses a server, whose state exploring may have changed"
            ),
            Obstacle::Stale(path) => {
                write!(
                    f,
                    "a test changes or locks {} while it reads it",
                    path.display()
                )
            }
            Obstacle::Damaged => write!(f, "the private files were removed while the tests ran"),
            Obstacle::Unexpected(path) => {
                write!(
                    f,
                    "a test now changes {} too, unlike before",
                    path.display()
                )
            }
            Obstacle::Running => write!(f, "a test leaves a program running"),
            Obstacle::MayBeOpen(path) => write!(
                f,
                "another process may have {} open: only its owner can tell, on a local file system",
                path.display()
            ),
            Obstacle::TooMuch => {
                write!(f, "the files are too many or too large, or cannot be read")
            }
            Obstacle::Changed(path) => {
                write!(
                    f,
                    "{} has changed since this command started",
                    path.display()
                )
            }
            Obstacle::Open(path) => write!(f, "another process has {} open", path.display()),
            Obstacle::Failed(path, error) => {
                write!(f, "{} cannot be written: {error}", path.display())
            }
        }
    }
}
