//! The private copy of the file system, on which a test and its processes work
//! (`model-runner/docs/isolation.md`). It is made on demand, in the manner of a union mount.
//!
//! `sys/redirect` asks about each path before the kernel sees it, and makes the call with the path in the
//! answer. For a call that may change something, that path is always in the [`store`], so the kernel still
//! does the work and finds the errors. Nothing here learns whether a call has succeeded.
//!
//! - [`originals`] remembers the user's files as the test first saw them.
//! - [`copies`] has the private content of files.
//! - [`shadows`] has the private entries of directories.
//! - [`lookup`] walks a path through these three.
//! - [`mirror`] adds the originals that a temporary copy of the workspace lacks, and [`servers`] keeps its tests from
//!   what no copy covers.
//! - [`changes`] compares the copy with the originals, and [`write_back`] is the only code that writes to
//!   the user's files. It first checks the [`read_set`].
//! - [`server_use`] keeps the files that may be in no other place once a server has acted.
//! - [`saving`] takes the place of all these for a build on the real files.

mod changes;
pub(crate) mod collisions;
mod copies;
mod lookup;
mod mirror;
mod originals;
mod read_set;
mod redirect;
mod saving;
mod server_use;
mod servers;
mod shadows;
mod store;
#[cfg(test)]
mod tests;
mod uses;
mod write_back;

use std::collections::{BTreeSet, HashMap};
use std::fmt::{self, Display};
use std::fs::Metadata;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

pub(crate) use changes::Scope;
use copies::Copies;
use originals::Originals;
use server_use::ServerUse;
use servers::Servers;
use shadows::{Place, Shadows};
use store::Store;
pub(crate) use uses::FileUse;
pub(crate) use write_back::{Obstacle, write_back};

use crate::private_folder::CopyRequest;

/// The device and the inode of a file.
pub(crate) type FileId = (u64, u64);

/// The private copy of one search or plain run.
pub(crate) struct PrivateCopy {
    request: CopyRequest,
    store: Store,
    originals: Originals,
    copies: Copies,
    shadows: Shadows,
    /// The uses so far, during a dry run that lists them.
    uses: Option<uses::FileUses>,
    /// The directories that executions open by their shadows from the start, and those of which it has been
    /// decided whether they need that.
    shadowed_directories: BTreeSet<PathBuf>,
    checked_directories: BTreeSet<PathBuf>,
    /// The user's files and directories that this execution has locked.
    locked: BTreeSet<PathBuf>,
    /// The processes of this execution that have asked about a path.
    processes: BTreeSet<i32>,
    /// The paths that this execution's sockets were bound to, each with the name that the test gave.
    socket_names: HashMap<PathBuf, PathBuf>,
    /// `true` if this execution has used a socket or pipe of the user's, at whose other end is a program.
    uses_server: bool,
    /// Its processes that have replaced themselves by a program.
    executing: BTreeSet<i32>,
    /// The servers, if the test may not use them.
    closed_servers: Option<Servers>,
    server_use: ServerUse,
    /// `false` if the execution cannot be repeated, as under a debugger.
    can_start_again: bool,
    /// The files for which it should have been: the test has the real ones open, and changes or locks copies.
    stale_files: Vec<PathBuf>,
    shortcuts: Shortcuts,
    /// The real files that a build has changed or created, each with the size of its saved version.
    saved: HashMap<PathBuf, u64>,
}

/// What a process needs in order to redirect most paths by their text alone, without asking.
#[derive(Clone, Debug, Default)]
pub(crate) struct Shortcuts {
    /// `true` if this execution may have changed something outside its `TMPDIR`.
    pub(crate) has_changes: bool,
    /// `true` if a file outside the project has a copy or a link, in this execution and all later ones.
    pub(crate) has_outside_copies: bool,
    /// The names at and below which all files are the test's own, each with its private path.
    pub(crate) own_names: Vec<(PathBuf, PathBuf)>,
    /// `true` if a symbolic link or a placeholder may lead out of those, or out of `TMPDIR`.
    pub(crate) is_exposed: bool,
}

/// One path of a call.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Access<'a> {
    /// The kernel's name of the directory at which a relative path starts.
    pub(crate) base: &'a Path,
    /// The path, which is empty if the call is about the open file `base`.
    pub(crate) path: &'a Path,
    pub(crate) intent: Intent,
    /// `true` if a symbolic link at the end is followed.
    pub(crate) follows: bool,
}

/// What a call does with a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Intent {
    /// It needs the file to exist, and does not open it.
    Inspect,
    Execute,
    Enter,
    ReadLink,
    /// It opens a file or directory for reading.
    Read,
    /// It asks for the changes to a file or directory.
    Watch,
    Lock,
    Connect,

    Write,
    WriteOrCreate,
    /// It fails if the file exists.
    Create,
    CreateSymlink,
    Bind,
    /// It creates a file without a name in this directory.
    CreateUnnamed,
    SetAttributes,
    /// It gives the file a further name.
    Link,
    Remove,
    Move,
    /// It moves another file to this path.
    Replace,
}

/// The reason why a call is not made.
#[derive(Debug)]
pub(crate) enum Refusal {
    /// The call fails with this number, as it would on the real files.
    Errno(i32),
    Stop(Stop),
}

/// The reason why an execution must end before a call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Stop {
    /// The supervisor has learnt something that it needed from the start, as that the test opens a file for
    /// reading which it later changes.
    StartsAgain,
    /// Another test uses this port or address.
    Collision(String),
    /// The test or script may not use the server with this address.
    Server(String),
    TooLarge(PathBuf),
    NotCopied {
        path: PathBuf,
        error: String,
    },
    /// The test does something after which its paths could not be redirected. The text completes "it ..".
    Unsupported(String),
}

/// The fields of a file's status that tell it from other files.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Identity {
    pub(crate) id: FileId,
    pub(crate) n_links: u64,
    /// The date of its creation, if that is known.
    pub(crate) birth: Option<Duration>,
    /// Its `ctime` in seconds and nanoseconds, unless that of its copy is right.
    pub(crate) changed: Option<(i64, i64)>,
}

impl Identity {
    fn of(file: &Metadata, n_links: u64) -> Identity {
        let birth = file.created().ok();
        Identity {
            id: id_of(file),
            n_links,
            changed: None,
            birth: birth.and_then(|date| date.duration_since(UNIX_EPOCH).ok()),
        }
    }
}

impl PrivateCopy {
    /// Creates a copy without changes. `temporary` is the test's own `TMPDIR`.
    pub(crate) fn new(
        request: CopyRequest,
        temporary: &Path,
        can_start_again: bool,
    ) -> io::Result<PrivateCopy> {
        Ok(PrivateCopy {
            store: Store::create(&request.folder, temporary)?,
            originals: Originals::new(&request)?,
            closed_servers: Servers::closed_by(&request),
            server_use: ServerUse::default(),
            shortcuts: Shortcuts {
                has_outside_copies: request.mirror.is_some(),
                ..Shortcuts::default()
            },
            request,
            copies: Copies::default(),
            shadows: Shadows::default(),
            shadowed_directories: BTreeSet::new(),
            checked_directories: BTreeSet::new(),
            locked: BTreeSet::new(),
            processes: BTreeSet::new(),
            socket_names: HashMap::new(),
            uses: None,
            uses_server: false,
            executing: BTreeSet::new(),
            can_start_again,
            stale_files: Vec::new(),
            saved: HashMap::new(),
        })
    }

    /// Drops the changes of an execution whose processes have ended.
    pub(crate) fn reset(&mut self) {
        self.shadows.reset();
        self.copies.reset();
        self.store.reset();
        self.processes.clear();
        self.locked.clear();
        self.socket_names.clear();
        self.uses_server = false;
        self.executing.clear();
        self.shortcuts.has_changes = false;
        self.shortcuts.own_names.clear();
        self.shortcuts.is_exposed = false;
    }

    /// Returns `true` if the copy may be the cause of a failure: the test may have waited for what another
    /// process writes to the project, or has missed a change of its own.
    pub(crate) fn is_outdated(&self) -> bool {
        !self.stale_files.is_empty() || self.originals.have_changed()
    }

    /// Lets later executions read the project's files as they are at that moment. This follows a `reset`.
    pub(crate) fn stop_remembering(&mut self) {
        self.originals.forget();
        self.copies = Copies::default();
    }

    /// Returns the files of the project that the executions so far have seen, with their inodes.
    pub(crate) fn inputs(&mut self) -> BTreeSet<(PathBuf, u64)> {
        let mut inputs = BTreeSet::from_iter(self.originals.found());
        inputs.retain(|(path, _)| path.to_str().is_some() && self.scope_of(path) == Scope::Project);
        // `TMPDIR` may be in the project, and the search's folder in it will be gone.
        inputs.retain(|(path, _)| path != self.temporary());
        inputs
    }

    /// Returns the files that a step of a build has seen elsewhere, but in no cache.
    pub(crate) fn found_outside(&mut self) -> BTreeSet<PathBuf> {
        let mut found = self.originals.outside.clone();
        found.retain(|path| self.scope_of(path) == Scope::Outside);
        found
    }

    /// Returns a file whose copy the test has changed or locked while it had the real one open.
    pub(crate) fn stale_file(&mut self) -> Option<PathBuf> {
        let mut stale = self.stale_files.clone().into_iter();
        stale.find(|path| self.scope_of(path) != Scope::Cache)
    }

    pub(crate) fn uses_server(&self) -> bool {
        self.uses_server
    }

    /// Counts a process among those of the execution, although it may never name a file.
    pub(crate) fn note_process(&mut self, process: i32) {
        self.processes.insert(process);
    }

    pub(crate) fn can_start_again(&self) -> bool {
        self.can_start_again
    }

    pub(crate) fn request(&self) -> &CopyRequest {
        &self.request
    }

    pub(crate) fn shortcuts(&self) -> &Shortcuts {
        &self.shortcuts
    }

    /// Returns the canonical path of the test's `TMPDIR`.
    pub(crate) fn temporary(&self) -> &Path {
        self.store.temporary()
    }

    /// Returns the identity that a copy or a shadow shows. Programs such as `rm` and `cp` refuse to work
    /// on a file whose inode changes.
    pub(crate) fn identity(&self, private: Identity) -> Option<Identity> {
        let is_removed =
            |original: &Path| matches!(self.shadows.place_of(original), Place::Removed);
        (self.copies.identity(private, is_removed)).or_else(|| self.shadows.identity(private.id))
    }

    /// Returns the inodes that have got such an identity since the last call.
    pub(crate) fn take_new_inodes(&mut self) -> Vec<u64> {
        let mut inodes = std::mem::take(&mut self.copies.new_inodes);
        inodes.append(&mut self.shadows.new_inodes);
        inodes
    }

    /// Returns the path that the test gave for a socket which is bound to `path`.
    pub(crate) fn socket_name(&self, path: &Path) -> Option<PathBuf> {
        self.socket_names.get(path).cloned()
    }
}

impl Intent {
    /// Returns `true` if the call may change a file or directory.
    pub(crate) fn changes(self) -> bool {
        use Intent::{Connect, Enter, Execute, Inspect, Lock, Read, ReadLink, Watch};
        !matches!(
            self,
            Inspect | Execute | Enter | ReadLink | Read | Watch | Lock | Connect
        )
    }

    /// Returns `true` if the call is about an entry of a directory, and not about the file behind it.
    pub(crate) fn concerns_entry(self) -> bool {
        use Intent::{Bind, Create, CreateSymlink, Move, Remove, Replace};
        matches!(
            self,
            Create | CreateSymlink | Bind | Remove | Move | Replace
        )
    }
}

impl Refusal {
    /// Returns the refusal after a failure in the store, which the test must not take for its own.
    fn not_copied(path: &Path, error: &io::Error) -> Refusal {
        Refusal::Stop(Stop::NotCopied {
            path: path.to_owned(),
            error: error.to_string(),
        })
    }
}

impl From<io::Error> for Refusal {
    fn from(error: io::Error) -> Refusal {
        Refusal::Errno(error.raw_os_error().unwrap_or(crate::sys::files::EINVAL))
    }
}

impl Display for Stop {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Stop::StartsAgain => write!(f, "it has opened a file before that was copied"),
            Stop::Collision(resource) => write!(f, "another test uses {resource}"),
            Stop::Server(address) => write!(
                f,
                "it connects to the server at {address}, where it could change other data than your own `cargo test` does"
            ),
            Stop::TooLarge(path) => write!(
                f,
                "it would change {}, which is too large to copy for every execution",
                path.display()
            ),
            Stop::NotCopied { path, error } => write!(
                f,
                "it would change {}, which cannot be copied first: {error}",
                path.display()
            ),
            Stop::Unsupported(action) => write!(f, "it {action}"),
        }
    }
}

/// Returns paths as the protocol has them.
pub(crate) fn texts(paths: impl IntoIterator<Item = impl AsRef<Path>>) -> Vec<String> {
    (paths.into_iter())
        .map(|path| path.as_ref().display().to_string())
        .collect()
}

fn id_of(metadata: &Metadata) -> FileId {
    (metadata.dev(), metadata.ino())
}
