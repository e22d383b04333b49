//! The directory of a temporary copy of a workspace, as audits and proofs make them.

use std::fs;
use std::path::{Path, PathBuf};

/// The file which says that its directory holds a temporary copy of a workspace, which a build may change.
pub const TEMPORARY_COPY_MARKER: &str = ".interlock-temporary-copy";
/// The file beside it with the reason why the tool has stopped a build. Cargo's output for a copy is seldom shown.
const STOP_FILE: &str = ".interlock-stopped-build";

/// Returns the directory of the tool's own copy of a workspace, if `path` is in one.
pub(crate) fn temporary_copy_around(path: &Path) -> Option<PathBuf> {
    let mut above = path.ancestors();
    above
        .find(|folder| folder.join(TEMPORARY_COPY_MARKER).exists())
        .map(Path::to_owned)
}

/// Leaves the reason why this step of a build ends, if it is in a temporary copy.
pub(crate) fn note_stopped_build(reason: &str) -> std::io::Result<()> {
    let folder = temporary_copy_around(&std::env::current_dir()?);
    folder.map_or(Ok(()), |folder| fs::write(folder.join(STOP_FILE), reason))
}

/// Takes the reason why the tool has stopped the last build of the temporary copy at `root`, if it has.
#[must_use]
pub fn take_stopped_build(root: &Path) -> Option<String> {
    let file = temporary_copy_around(root)?.join(STOP_FILE);
    let reason = fs::read_to_string(&file).ok()?;
    fs::remove_file(file).ok().and(Some(reason))
}
