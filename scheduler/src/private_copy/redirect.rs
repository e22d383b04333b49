//! The choice of the path that the kernel gets in place of the test's.

use std::ffi::OsStr;
use std::fs::{self, Metadata};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{FileTypeExt, MetadataExt, symlink};
use std::path::{Path, PathBuf};

use super::lookup::{Entry, Found, Node, ends_in_slash, is_deleted, reversed_names};
use super::mirror::Mirror;
use super::originals::Original;
use super::{Access, Intent, PrivateCopy, Refusal, Stop, id_of};
use crate::private_folder::Keeping;
use crate::sys::files::{self, EADDRINUSE, EEXIST, EINVAL, EISDIR, ELOOP, ENOENT, EPERM, EROFS};

/// The longest path in the address of a socket (unix(7)).
const SOCKET_PATH_BYTES_MAX: usize = 107;
/// The number of files in a watched directory that are copied at once.
const N_WATCHED_MAX: usize = 256;
const SET_USER_ID: u32 = 0o4_000;
pub(super) const STICKY: u32 = 0o1_000;
const EXECUTABLE: u32 = 0o111;

type Result<T = PathBuf> = std::result::Result<T, Refusal>;

impl PrivateCopy {
    /// Prepares the private copy for a call of a process. Returns the replacement of each path that needs
    /// one.
    pub(crate) fn redirect(
        &mut self,
        process: i32,
        accesses: &[Access<'_>],
    ) -> Result<Vec<Option<PathBuf>>> {
        self.processes.insert(process);
        if accesses.iter().any(|it| it.intent == Intent::Execute) {
            self.executing.insert(process);
        }
        if self.request.keeping == Keeping::AtOnce {
            let unchanged = |access: &Access<'_>| self.save_before(process, *access).map(|()| None);
            return accesses.iter().map(unchanged).collect();
        }
        if let [from, to] = accesses {
            self.check_devices(process, *from, *to)?;
        }
        if let [from, to] = accesses
            && from.intent == Intent::Move
        {
            self.check_nesting(process, *from, *to)?;
            if to.intent == Intent::Move {
                self.check_nesting(process, *to, *from)?;
            }
            // A rename between two names of one file does nothing, but their placeholders differ.
            if self.is_same_file(process, *from, *to)? {
                return Ok(vec![self.redirect_one(process, *from)?; 2]);
            }
        }
        (accesses.iter())
            .map(|access| self.redirect_one(process, *access))
            .collect()
    }

    /// Refuses a rename or link between two file systems. Their private files may be on the same one.
    fn check_devices(&mut self, process: i32, from: Access<'_>, to: Access<'_>) -> Result<()> {
        let (source, target) = (self.walk(process, from)?, self.walk(process, to)?);
        let exists = source.entry.is_some();
        let devices = [source, target].map(|found| {
            let directory = self.name_of(&found.name?.0)?;
            let mut real = directory
                .ancestors()
                .filter_map(|path| self.originals.get(path).ok()?);
            Some(real.find(|file| file.metadata.is_dir())?.metadata.dev())
        });
        match devices {
            [Some(first), Some(second)] if exists && first != second => {
                Err(Refusal::Errno(files::EXDEV))
            }
            _ => Ok(()),
        }
    }

    /// Returns `true` if two paths lead to one of the user's files that has several names.
    fn is_same_file(
        &mut self,
        process: i32,
        first: Access<'_>,
        second: Access<'_>,
    ) -> Result<bool> {
        let linked_file = |found: Found| {
            let entry = found
                .entry
                .filter(|entry| matches!(entry.node, Node::Original(_)))?;
            (entry.metadata.is_file() && entry.metadata.nlink() > 1).then(|| id_of(&entry.metadata))
        };
        let file = linked_file(self.walk(process, first)?);
        Ok(file.is_some() && file == linked_file(self.walk(process, second)?))
    }

    /// Refuses to move a directory into itself. The kernel sees only a placeholder and a shadow.
    fn check_nesting(&mut self, process: i32, from: Access<'_>, to: Access<'_>) -> Result<()> {
        let (source, target) = (self.walk(process, from)?, self.walk(process, to)?);
        let (Some(entry), Some((directory, _))) = (source.entry, target.name) else {
            return Ok(());
        };
        if entry.metadata.is_dir()
            && source.name.is_some()
            && let (Some(moved), Some(parent)) =
                (self.name_of(&entry.node), self.name_of(&directory))
            && parent.starts_with(moved)
        {
            return Err(Refusal::Errno(EINVAL));
        }
        Ok(())
    }

    fn redirect_one(&mut self, process: i32, access: Access<'_>) -> Result<Option<PathBuf>> {
        let mut found = self.walk(process, access);
        if matches!(
            found,
            Ok(Found { entry: None, .. }) | Err(Refusal::Errno(ENOENT))
        ) && let Some((mirror, path)) = self.place_in_built_copy(access)
        {
            if access.intent.changes() {
                mirror.make_parent_for_build(&path)?;
                found = self.walk(process, access);
            } else if let Some(file) = mirror.file_for_build(&path) {
                let private = self.redirect_one(
                    process,
                    Access {
                        path: &file,
                        ..access
                    },
                )?;
                return Ok(private.or(Some(file)));
            }
        }
        let found = found?;
        self.note_use(access.intent, &found);
        if access.path.as_os_str().is_empty() {
            let node = self.locate(access.base);
            let is_own = matches!(node, Node::Own(_));
            let is_missing = found.entry.is_none() || self.name_of(&node).is_none();
            if is_own || is_deleted(access.base) || (is_missing && !access.intent.changes()) {
                return Ok(None);
            }
        }
        self.shortcuts.is_exposed |= self.exposes(access.intent, found.entry.as_ref());

        if let (Intent::Lock, Some(entry)) = (access.intent, &found.entry) {
            self.locked.insert(entry.node.path().to_owned());
        }
        if let Some(entry) = &found.entry
            && let Node::Original(path) = &entry.node
        {
            self.check_original(process, access.intent, (path, &entry.metadata))?;
        }

        let mut path = self.choose(access, &found)?;
        let unchanged = match (&found.entry, &found.name) {
            (Some(entry), _) => entry.node.path().to_owned(),
            (None, Some((directory, name))) => directory.path().join(name),
            (None, None) => return Err(Refusal::Errno(ENOENT)),
        };
        if access.intent == Intent::Lock || (!found.is_diverted && path == unchanged) {
            return Ok(None);
        }

        if matches!(access.intent, Intent::Bind | Intent::Connect) {
            path = self.socket_path(access, path)?;
        }
        if ends_in_slash(access.path) {
            path.push("");
        }
        Ok(Some(path))
    }

    /// Returns the whole path of a call, if a step of a build makes it in a temporary copy of the workspace.
    fn place_in_built_copy(&self, access: Access<'_>) -> Option<(&Mirror, PathBuf)> {
        let mirror = self.originals.mirror.as_ref()?;
        let path = access.base.join(access.path);
        let is_real = mirror.contains(&path) && matches!(self.locate(&path), Node::Own(_));
        is_real.then_some((mirror, path))
    }

    /// Returns `true` if a call may take the meaning from a shortcut.
    fn exposes(&self, intent: Intent, entry: Option<&Entry>) -> bool {
        let Some(entry) = entry else {
            return intent == Intent::CreateSymlink;
        };
        let is_original = matches!(entry.node, Node::Original(_));
        let mut own_names = self.shortcuts.own_names.iter();
        match intent {
            Intent::Move => is_original || entry.metadata.is_symlink(),
            Intent::Link => !entry.metadata.is_file(),
            Intent::SetAttributes => is_original && entry.metadata.is_dir(),
            Intent::Remove | Intent::Replace => {
                is_original && own_names.any(|(name, _)| name.starts_with(entry.node.path()))
            }
            _ => false,
        }
    }

    /// Returns the real path with which a call has the effect that it should have on the private copy.
    fn choose(&mut self, access: Access<'_>, found: &Found) -> Result {
        let intent = access.intent;
        let creates = intent == Intent::WriteOrCreate && found.entry.is_none();
        if intent.concerns_entry() || creates {
            return self.entry_path(access, found);
        }
        let entry = found.entry.as_ref().ok_or(Refusal::Errno(ENOENT))?;
        let Node::Original(original) = &entry.node else {
            return match intent {
                Intent::ReadLink => self.readable_link(entry),
                // A test that walks `target` or /tmp would find the user's files again, and might remove them.
                Intent::Read if self.store.is_root(entry.node.path()) => self.new_directory(),
                _ => Ok(entry.node.path().to_owned()),
            };
        };

        let file = &entry.metadata;
        if intent == Intent::Execute && file.mode() & SET_USER_ID != 0 && !files::is_owner(file) {
            let action = format!("starts {}, which runs as another user", original.display());
            return Err(Refusal::Stop(Stop::Unsupported(action)));
        }
        match intent {
            Intent::SetAttributes if !files::is_owner(file) => {
                files::check_writable(original).map_err(|_| Refusal::Errno(EPERM))?;
            }
            Intent::Write | Intent::WriteOrCreate if file.is_file() => {
                check_writable(original, file)?;
                // The original runs, so the kernel would not refuse a write to its copy.
                let runs = |process: &i32| files::is_program_of(*process, original);
                if file.mode() & EXECUTABLE != 0 && self.processes.iter().any(runs) {
                    return Err(Refusal::Errno(files::ETXTBSY));
                }
            }
            _ => {}
        }
        if file.is_dir() {
            self.directory_path(intent, original, file)
        } else if file.is_file() {
            self.file_path(intent, found, entry)
        } else {
            self.special_path(intent, found, entry)
        }
    }

    /// Returns the path for a call that may add or remove an entry of a directory.
    fn entry_path(&mut self, access: Access<'_>, found: &Found) -> Result {
        let Some((directory, name)) = &found.name else {
            // The kernel refuses every such call whose path ends in `.` or `..`.
            let last = reversed_names(access.path).into_iter().next();
            found.entry.as_ref().ok_or(Refusal::Errno(ENOENT))?;
            return Ok(self
                .temporary()
                .join(last.filter(|name| name == "..").unwrap_or(".".into())));
        };
        match (access.intent, &found.entry) {
            (Intent::Create | Intent::CreateSymlink, Some(_)) => {
                return Err(Refusal::Errno(EEXIST));
            }
            (Intent::Bind, Some(_)) => return Err(Refusal::Errno(EADDRINUSE)),
            (Intent::Remove | Intent::Move, None) => return Err(Refusal::Errno(ENOENT)),
            _ => {}
        }
        if let Node::Original(path) = directory {
            let parent = self.metadata_of(path)?;
            check_writable(path, &parent)?;
            if found.entry.is_none()
                && self.checked_directories.insert(path.clone())
                && self.is_open(path)
            {
                self.shadow_from_the_start(path)?;
            }
            let is_foreign =
                |entry: &Entry| !files::is_owner(&entry.metadata) && !files::is_owner(&parent);
            if parent.mode() & STICKY != 0 && found.entry.as_ref().is_some_and(is_foreign) {
                return Err(Refusal::Errno(EPERM));
            }
        }

        let path = self.admit(directory, name)?;
        if let Some(entry) = self.child(directory, name, &mut false)?
            && let Some(placeholder) = &entry.placeholder
        {
            let is_empty = entry.metadata.is_dir() && self.is_empty(&entry.node);
            (self.shadows.hold(placeholder, entry.node.path(), is_empty))
                .map_err(|error| Refusal::not_copied(entry.node.path(), &error))?;
        }
        Ok(path)
    }

    fn directory_path(&mut self, intent: Intent, original: &Path, file: &Metadata) -> Result {
        let has_shadow = self.shadows.of(original).is_some();
        match intent {
            Intent::Write | Intent::WriteOrCreate => Err(Refusal::Errno(EISDIR)),
            Intent::Link => Err(Refusal::Errno(EPERM)),
            Intent::CreateUnnamed => {
                check_writable(original, file).and_then(|()| self.shadow(original))
            }
            Intent::SetAttributes => self.shadow(original),
            Intent::Watch => self.watched_shadow(original),
            // A lock on the user's directory would exclude other tests and the user's own programs.
            Intent::Lock => self
                .shadow_from_the_start(original)
                .map(|()| original.to_owned()),
            Intent::Read
                if has_shadow
                    || self.shadowed_directories.contains(original)
                    || !self.originals.has_same_names(original)? =>
            {
                self.complete_shadow(original)
            }
            // The functions of the C library that have no hook still find the user's files from there.
            Intent::Enter if original.is_dir() => Ok(original.to_owned()),
            _ if has_shadow || !original.is_dir() => self.shadow(original),
            _ => Ok(original.to_owned()),
        }
    }

    fn file_path(&mut self, intent: Intent, found: &Found, entry: &Entry) -> Result {
        let (original, file) = (entry.node.path(), &entry.metadata);
        let copy_idx = self.copies.find(original, file);
        match (intent, copy_idx) {
            (Intent::CreateUnnamed, _) => Err(Refusal::Errno(files::ENOTDIR)),
            _ if intent.changes() => self.change_file(found, entry),
            (Intent::Watch, _)
                if self.copies.is_small(file) && files::check_writable(original).is_ok() =>
            {
                self.change_file(found, entry)
            }
            // The kernel reads only the first line of a script, and tells its interpreter this path.
            (Intent::Execute, Some(copy_idx))
                if !self.copies.get(copy_idx).is_changed && original.is_file() =>
            {
                Ok(original.to_owned())
            }
            (Intent::Read | Intent::Watch, Some(copy_idx)) => self.copies.working(copy_idx),
            (Intent::Read | Intent::Watch, None) => {
                let fits =
                    self.originals.remembers(original) && self.copies.reserve_for_reading(file);
                // The call itself finds out what is wrong with a file that cannot be copied.
                match fits.then(|| self.copy(original)) {
                    Some(Ok(copy_idx)) => self.copies.working(copy_idx),
                    _ => Ok(original.to_owned()),
                }
            }
            // A lock on the user's file would exclude other tests and the user's own programs.
            (Intent::Lock, None) if self.copies.has_room_for(file) => {
                self.copy(original)?;
                self.start_again(original).map(|()| original.to_owned())
            }
            (_, Some(copy_idx)) => {
                let copy = self.copies.get(copy_idx);
                let (metadata, target) = (copy.metadata.clone(), None);
                // A program finds its libraries beside itself, so it stays in its place if it can.
                match copy.is_changed || !(Original { metadata, target }).is_at(original) {
                    true => self.copies.working(copy_idx),
                    false => Ok(original.to_owned()),
                }
            }
            (_, None) => Ok(original.to_owned()),
        }
    }

    fn change_file(&mut self, found: &Found, entry: &Entry) -> Result {
        let (original, file) = (entry.node.path(), &entry.metadata);
        let copy_idx = match self.copies.find(original, file) {
            Some(copy_idx) => copy_idx,
            None if self.copies.has_room_for(file) => self.copy(original)?,
            None => return Err(Refusal::Stop(Stop::TooLarge(original.to_owned()))),
        };
        let is_first_change = self.copies.get(copy_idx).was_never_changed();
        let working = self.copies.change(copy_idx)?;
        self.shortcuts.has_changes = true;
        if is_first_change && self.is_open(original) {
            self.start_again(original)?;
        }

        // Under its own name, the file's changes reach those who watch its directory.
        let Some((directory, name)) = &found.name else {
            return Ok(working);
        };
        let path = match directory {
            Node::Original(path) => {
                let folder = self.shadow(path)?;
                (self.shadows.admit(path, name, None))
                    .map_err(|error| Refusal::not_copied(original, &error))?;
                folder.join(name)
            }
            Node::Own(path) => path.join(name),
        };
        (self.shadows.place(&path, &working))
            .map_err(|error| Refusal::not_copied(original, &error))?;
        self.copies.get(copy_idx).n_placed += 1;
        Ok(path)
    }

    /// Returns the path for a call on one of the user's symbolic links, pipes, sockets or devices.
    fn special_path(&mut self, intent: Intent, found: &Found, entry: &Entry) -> Result {
        let (original, is_link) = (entry.node.path(), entry.metadata.is_symlink());
        self.uses_server |= match intent {
            Intent::Connect => true,
            Intent::Read | Intent::Write | Intent::WriteOrCreate => {
                entry.metadata.file_type().is_fifo()
            }
            _ => false,
        };
        match (intent, &found.name, &entry.target) {
            (Intent::Write | Intent::WriteOrCreate, ..) if is_link => Err(Refusal::Errno(ELOOP)),
            (Intent::SetAttributes | Intent::Link, Some((directory, name)), _) => {
                self.admit(directory, name)
            }
            (Intent::SetAttributes | Intent::Link, None, _) => {
                let stand_in = self.store.new_transient_path(None);
                fs::write(&stand_in, "").map_err(|error| Refusal::not_copied(original, &error))?;
                Ok(stand_in)
            }
            (_, _, Some(target))
                if is_link && original.read_link().ok().as_ref() != Some(target) =>
            {
                self.new_link(target)
            }
            _ => Ok(original.to_owned()),
        }
    }

    /// Returns a link for `readlink`. One in /proc would tell the kernel's name of a private file.
    fn readable_link(&mut self, entry: &Entry) -> Result {
        let path = entry.node.path();
        let target = (entry.target.as_deref())
            .filter(|target| path.starts_with("/proc") && target.has_root());
        let name = target.and_then(|target| self.name_of(&self.locate(target)));
        match name {
            Some(name) if Some(name.as_path()) != target => self.new_link(&name),
            _ => Ok(path.to_owned()),
        }
    }

    fn new_directory(&mut self) -> Result {
        let empty = self.store.new_transient_path(None);
        fs::create_dir(&empty).map_err(|error| Refusal::not_copied(&empty, &error))?;
        Ok(empty)
    }

    fn new_link(&mut self, target: &Path) -> Result {
        let link = self.store.new_transient_path(None);
        symlink(target, &link).map_err(|error| Refusal::not_copied(target, &error))?;
        Ok(link)
    }

    fn socket_path(&mut self, access: Access<'_>, mut path: PathBuf) -> Result {
        if path.as_os_str().len() > SOCKET_PATH_BYTES_MAX
            && let (Some(directory), Some(name)) = (path.parent(), path.file_name())
        {
            path = self.store.shorten(directory, name)?;
        }
        if path.as_os_str().len() > SOCKET_PATH_BYTES_MAX {
            let error = io::Error::other("the name of the socket is too long");
            return Err(Refusal::not_copied(access.path, &error));
        }
        if access.intent == Intent::Bind {
            self.socket_names
                .insert(path.clone(), access.path.to_owned());
        }
        Ok(path)
    }

    /// Returns the private path of a name, at which there is something if the name is taken.
    fn admit(&mut self, directory: &Node, name: &OsStr) -> Result {
        let Node::Original(path) = directory else {
            return Ok(directory.path().join(name));
        };
        let folder = self.shadow(path)?;
        let original = self.originals.get(&path.join(name))?;
        if original.is_some() {
            self.originals.remember(&path.join(name), original.clone());
        }
        (self.shadows.admit(path, name, original.as_ref()))
            .map_err(|error| Refusal::not_copied(&path.join(name), &error))?;
        Ok(folder.join(name))
    }

    /// Returns the folder of a directory's shadow.
    fn shadow(&mut self, directory: &Path) -> Result {
        let metadata = self.metadata_of(directory)?;
        self.shortcuts.has_changes = true;
        // Only `check_devices` can tell that such a directory is on another file system.
        self.shortcuts.is_exposed |= !self.store.has_device(metadata.dev());
        let shadow = self.shadows.ensure(&mut self.store, directory, &metadata);
        Ok(shadow
            .map_err(|error| Refusal::not_copied(directory, &error))?
            .folder
            .clone())
    }

    /// Like [`PrivateCopy::shadow`], with an entry for every file.
    fn complete_shadow(&mut self, directory: &Path) -> Result {
        let folder = self.shadow(directory)?;
        if self
            .shadows
            .of(directory)
            .is_some_and(|shadow| shadow.is_complete)
        {
            return Ok(folder);
        }
        let node = Node::Original(directory.to_owned());
        for name in self.originals.names(directory)? {
            self.admit(&node, &name)?;
        }
        let metadata = self.metadata_of(directory)?;
        (self.shadows.ensure(&mut self.store, directory, &metadata)?).is_complete = true;
        Ok(folder)
    }

    /// Like [`PrivateCopy::complete_shadow`], with the working copies of small files in their places. A
    /// watcher would otherwise see them take the places of placeholders.
    fn watched_shadow(&mut self, directory: &Path) -> Result {
        let (folder, node) = (
            self.complete_shadow(directory)?,
            Node::Original(directory.to_owned()),
        );
        for name in self.names(&node)?.into_iter().take(N_WATCHED_MAX) {
            if let Some(entry) = self.child(&node, &name, &mut false)?
                && entry.placeholder.is_some()
                && entry.metadata.is_file()
            {
                let found = Found {
                    name: Some((node.clone(), name)),
                    entry: None,
                    is_diverted: true,
                };
                self.file_path(Intent::Watch, &found, &entry)?;
            }
        }
        Ok(folder)
    }

    /// Has the test open a directory's shadow from now on. What it has open already must be opened again.
    fn shadow_from_the_start(&mut self, directory: &Path) -> Result<()> {
        match self.shadowed_directories.insert(directory.to_owned()) {
            true => self.start_again(directory),
            false => Ok(()),
        }
    }

    /// Ends an execution that has one of the user's files open, where the next will have its copy.
    fn start_again(&mut self, original: &Path) -> Result<()> {
        self.shortcuts.has_outside_copies = true;
        if self.can_start_again && !self.may_hold_data() {
            return Err(Refusal::Stop(Stop::StartsAgain));
        }
        self.stale_files.push(original.to_owned());
        Ok(())
    }

    /// Copies one of the user's files, and returns the copy's position.
    fn copy(&mut self, original: &Path) -> Result<usize> {
        let device = self
            .metadata_of(original.parent().unwrap_or(original))?
            .dev();
        match self.copies.add(&mut self.store, original, device) {
            Ok(copy_idx) => {
                let (metadata, target) = (self.copies.get(copy_idx).metadata.clone(), None);
                self.originals
                    .remember(original, Some(Original { metadata, target }));
                self.shortcuts.has_outside_copies |= !self.originals.is_in_project(original);
                Ok(copy_idx)
            }
            // The user has removed the file since the test first saw it.
            Err(error) if error.kind() == ErrorKind::NotFound && !original.is_file() => {
                self.originals.remember(original, None);
                Err(Refusal::Stop(Stop::StartsAgain))
            }
            Err(error) => Err(Refusal::not_copied(original, &error)),
        }
    }

    fn metadata_of(&mut self, original: &Path) -> Result<Metadata> {
        let original = self.originals.get(original)?;
        Ok(original.ok_or(Refusal::Errno(ENOENT))?.metadata)
    }

    fn is_empty(&mut self, directory: &Node) -> bool {
        let Ok(names) = self.names(directory) else {
            return false;
        };
        (names.iter()).all(|name| matches!(self.child(directory, name, &mut false), Ok(None)))
    }

    /// Returns `true` if one of the test's processes has the user's file itself open.
    fn is_open(&self, original: &Path) -> bool {
        (self.processes.iter()).any(|process| files::is_used_by(*process, original))
    }
}

/// Fails if the user could not change a file. The permissions of a private file say that only for an owner.
fn check_writable(original: &Path, file: &Metadata) -> Result<()> {
    match files::check_writable(original) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        Err(error) if !files::is_owner(file) || error.raw_os_error() == Some(EROFS) => {
            Err(error.into())
        }
        _ => Ok(()),
    }
}
