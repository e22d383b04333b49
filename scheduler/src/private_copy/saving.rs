//! The saving of the files that a build on the real files is about to replace or remove.

use std::fs;
use std::path::{Path, PathBuf};

use super::copies::CHANGED_BYTES_MAX;
use super::{Access, Intent, PrivateCopy, Refusal, Stop};

/// The folders whose paths mean something else in each process, or no file.
const SPECIAL_FOLDERS: [&str; 3] = ["/dev", "/proc", "/sys"];

impl PrivateCopy {
    /// Copies a file below `CopyRequest::replaced`, before the first call that may destroy its content.
    pub(super) fn save_before(&mut self, access: Access<'_>) -> Result<(), Refusal> {
        use Intent::{Create, Move, Remove, Replace, Write, WriteOrCreate};
        if !matches!(
            access.intent,
            Create | Move | Remove | Replace | Write | WriteOrCreate
        ) {
            return Ok(());
        }
        // A file that was missing at its first call is the build's own.
        let Some(path) = resolve(access).filter(|path| !self.is_disposable(path)) else {
            return Ok(());
        };
        if self.saved.contains_key(&path) {
            return Ok(());
        }
        let Some(file) = path.symlink_metadata().ok().filter(fs::Metadata::is_file) else {
            self.saved.insert(path, 0);
            return Ok(());
        };
        // This call fails on a file that exists.
        if access.intent == Create {
            return Ok(());
        }

        if self.saved.values().sum::<u64>() + file.len() > CHANGED_BYTES_MAX {
            return Err(Refusal::Stop(Stop::TooLarge(path)));
        }
        let relative = path.strip_prefix("/").unwrap_or(&path);
        let copy = self.request.replaced.join(relative);
        fs::create_dir_all(copy.parent().unwrap_or(&copy))
            .and_then(|()| fs::copy(&path, &copy))
            .map_err(|error| Refusal::not_copied(&path, &error))?;
        self.saved.insert(path, file.len());
        Ok(())
    }

    /// Returns `true` for a file that a program can make again.
    fn is_disposable(&self, path: &Path) -> bool {
        let request = &self.request;
        let mut below_project =
            (path.ancestors().skip(1)).take_while(|folder| !request.project.starts_with(folder));
        request.caches.iter().any(|cache| path.starts_with(cache))
            || request.is_built(path)
            || path.ends_with(".git/index")
            || below_project.any(|folder| folder.join("CACHEDIR.TAG").exists())
    }
}

/// Returns the canonical path of the file that a call changes or creates.
fn resolve(access: Access<'_>) -> Option<PathBuf> {
    let path = access.base.join(access.path);
    let is_special = SPECIAL_FOLDERS.iter().any(|it| path.starts_with(it));
    if is_special && !path.starts_with("/dev/shm") {
        return None;
    }
    let followed = access.follows.then(|| path.canonicalize().ok()).flatten();
    followed.or_else(|| Some(path.parent()?.canonicalize().ok()?.join(path.file_name()?)))
}
