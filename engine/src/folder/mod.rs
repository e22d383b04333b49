//! A server's data directory as a whole: its owner, its lock, the files that hold acknowledged
//! data, and the data that was set aside.
//!
//! `engine/docs/operating.md` lists the contents of the directory.

mod aside;
mod dry_run;
pub(crate) mod holdings;
mod identity;
mod lock;
mod repair;

use std::io;
use std::path::{Path, PathBuf};

pub use aside::{Reason, SetAside, list_set_aside};
pub(crate) use aside::{bring_back, remove_if_empty, set_aside};
pub use identity::{Form, Identity, adopt, check, claim};
pub use lock::FolderLock;
pub use repair::{
    Finding, Inspection, accept_loss, discard, inspect, mark_restored, repair_stream,
};

use crate::disk::Vfs;

/// The file that lists a standalone server's streams and consumers.
pub(crate) const ASSIGNMENTS: &str = "assignments";
/// The file with the number that tells this cluster from others of the same name.
pub(crate) const CLUSTER_ID: &str = "cluster-id";
/// The marker of an operator's decision that the next start may give up lost data.
pub(crate) const ACCEPT_LOSS: &str = "accept-loss";
/// The marker of an operator's statement that the server's cluster exists, so that the server must
/// not found one. It stays until the server has rejoined.
pub(crate) const RESTORED: &str = "restored";

/// The marker of a server that does not know which of its assigned replicas it has run, because its
/// metadata is new or old, or its directory had no identity.
pub(crate) const UNCERTAIN: &str = "rejoining";

/// The reason why a data directory cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum FolderError {
    /// Another process has locked the directory.
    #[error("{} is in use by another process; stop that server first", .0.display())]
    InUse(PathBuf),
    /// The directory belongs to another server, cluster or form.
    #[error(
        "{folder} belongs to {found}, but is started as {wanted}. Nothing was changed. Correct \
         `data`, `server`, `cluster` or `[peers]`, or convert the directory with \
         `interlock-engine folder adopt {folder} --as {form} --server {server} --cluster {cluster}`",
        folder = .folder.display(), form = .wanted.form, server = .wanted.server.0, cluster = .wanted.cluster
    )]
    Mismatch {
        /// The data directory.
        folder: PathBuf,
        /// A description of the directory's owner.
        found: String,
        /// The server that tried to use the directory.
        wanted: Identity,
    },
    /// The identity file is damaged.
    #[error(
        "{}: {problem}; restore the file, or write it anew with `interlock-engine folder adopt`",
        .file.display()
    )]
    Malformed {
        /// The identity file.
        file: PathBuf,
        /// The first problem in the file.
        problem: String,
    },
    /// A disk call failed.
    #[error("{}: {error}", .path.display())]
    Io {
        /// The affected file or directory.
        path: PathBuf,
        /// The underlying I/O error.
        error: io::Error,
    },
}

impl FolderError {
    fn at(path: &Path) -> impl Fn(io::Error) -> Self + '_ {
        move |error| Self::Io {
            path: path.to_owned(),
            error,
        }
    }
}

/// Lists a directory. A missing directory is empty.
pub(crate) fn list(vfs: &dyn Vfs, folder: &Path) -> io::Result<Vec<PathBuf>> {
    if vfs.exists(folder) {
        vfs.list(folder)
    } else {
        Ok(Vec::new())
    }
}

/// Like [`list`], but leaves out plain files, which the operator or a tool may have put there.
fn list_folders(vfs: &dyn Vfs, folder: &Path) -> io::Result<Vec<PathBuf>> {
    let is_file = |path: &Path| {
        vfs.list(path)
            .is_err_and(|error| error.kind() == io::ErrorKind::NotADirectory)
    };
    let mut paths = list(vfs, folder)?;
    paths.retain(|path| !is_file(path));
    Ok(paths)
}

/// Returns the last component of a path.
pub(crate) fn name_of(path: &Path) -> String {
    let name = path.file_name().unwrap_or_default();
    name.to_string_lossy().into_owned()
}

/// Returns the name and creation time of the stream that is stored in `folder`.
pub(crate) fn stream_in(folder: &Path) -> Option<(String, u64)> {
    let name = name_of(folder);
    let (stream, created_ns) = name.rsplit_once('-')?;
    Some((stream.to_owned(), created_ns.parse().ok()?))
}
