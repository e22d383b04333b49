//! The directory `aside`, to which the engine moves data that it cannot use but must not delete.
//!
//! Each move gets a subdirectory that is named after its time and reason. The moved paths keep
//! their places in it, as in `aside/<ns>-orphaned/streams/ORDERS-<ns>`. Only the operator
//! deletes them.

use std::fmt;
use std::io;
use std::path::{Path, PathBuf};

use super::{list_folders, name_of, stream_in};
use crate::disk::{Vfs, sync_folder};

const FOLDER: &str = "aside";

/// The reason why data was set aside.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    /// No assignment names the data, and no decision to delete it is known.
    Orphaned,
    /// The data was damaged or incomplete, and has been replaced.
    Damaged,
}

impl Reason {
    fn word(self) -> &'static str {
        match self {
            Self::Orphaned => "orphaned",
            Self::Damaged => "damaged",
        }
    }

    /// Returns the directory for the data that is set aside at `now_ns`.
    pub(super) fn folder(self, root: &Path, now_ns: u64) -> PathBuf {
        root.join(FOLDER).join(format!("{now_ns}-{}", self.word()))
    }
}

/// The data that was set aside at one time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SetAside {
    /// The directory that holds the data.
    pub folder: PathBuf,
    /// The reason for the move.
    pub reason: Reason,
    /// The names and creation times of the streams among the data.
    pub streams: Vec<(String, u64)>,
}

impl fmt::Display for SetAside {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names: Vec<&str> = self.streams.iter().map(|(name, _)| name.as_str()).collect();
        let (word, folder) = (self.reason.word(), self.folder.display());
        match (self.reason, names.join(", ").as_str()) {
            (_, "") => write!(f, "{folder} keeps {word} files; delete it when convenient"),
            (Reason::Damaged, names) => write!(
                f,
                "{folder} keeps damaged files of {names}; delete it once the stream is healthy"
            ),
            (Reason::Orphaned, names) => write!(
                f,
                "{folder} keeps the orphaned streams {names}; bring one back with \
                 `interlock-engine stream recover NAME`"
            ),
        }
    }
}

/// Durably moves those of `paths` that exist out of the data directory `root`, in order. Returns
/// their new parent, or `None` if there was nothing to move.
pub(crate) fn set_aside(
    vfs: &dyn Vfs,
    root: &Path,
    reason: Reason,
    now_ns: u64,
    paths: &[PathBuf],
) -> io::Result<Option<PathBuf>> {
    let mut candidates = (now_ns..).map(|ns| reason.folder(root, ns));
    let folder = candidates
        .find(|candidate| !vfs.exists(candidate))
        .expect("a directory has finitely many entries");

    let mut has_moved = false;
    for path in paths.iter().filter(|path| vfs.exists(path)) {
        relocate(vfs, path, root, &folder)?;
        has_moved = true;
    }
    Ok(has_moved.then_some(folder))
}

/// Durably moves `path` from the directory of `kept` back to its place in `root`.
pub(crate) fn bring_back(
    vfs: &dyn Vfs,
    root: &Path,
    kept: &SetAside,
    path: &Path,
) -> io::Result<()> {
    relocate(vfs, path, &kept.folder, root)
}

/// Removes the directory of `kept` if everything in it was brought back.
pub(crate) fn remove_if_empty(vfs: &dyn Vfs, kept: &SetAside) -> io::Result<()> {
    let is_empty = |part: &PathBuf| vfs.list(part).is_ok_and(|inside| inside.is_empty());
    if vfs.list(&kept.folder)?.iter().all(is_empty) {
        vfs.remove_folder(&kept.folder)?;
    }
    Ok(())
}

/// Moves `path` to the same place under `to` that it has under `from`.
fn relocate(vfs: &dyn Vfs, path: &Path, from: &Path, to: &Path) -> io::Result<()> {
    let target = to.join(path.strip_prefix(from).map_err(io::Error::other)?);
    let (Some(old_parent), Some(new_parent)) = (path.parent(), target.parent()) else {
        return Err(io::ErrorKind::InvalidInput.into());
    };

    vfs.create_folders(new_parent)?;
    // The new parent must be reachable after a crash before anything is moved into it.
    let top = if from.starts_with(to) { to } else { from };
    for ancestor in new_parent
        .ancestors()
        .skip(1)
        .take_while(|above| above.starts_with(top))
    {
        sync_folder(vfs, ancestor)?;
    }
    vfs.rename(path, &target)?;
    sync_folder(vfs, new_parent)?;
    sync_folder(vfs, old_parent)
}

/// Returns the data that was set aside in the data directory `root`, oldest first.
///
/// # Errors
/// Fails on a disk error.
pub fn list_set_aside(vfs: &dyn Vfs, root: &Path) -> io::Result<Vec<SetAside>> {
    let mut all = Vec::new();
    for folder in list_folders(vfs, &root.join(FOLDER))? {
        let name = name_of(&folder);
        let mut reasons = [Reason::Orphaned, Reason::Damaged].into_iter();
        let Some(reason) = reasons.find(|reason| name.ends_with(reason.word())) else {
            continue;
        };

        let stores = list_folders(vfs, &folder.join("streams"))?;
        let streams = stores.iter().filter_map(|store| stream_in(store)).collect();
        all.push(SetAside {
            folder,
            reason,
            streams,
        });
    }
    Ok(all)
}
