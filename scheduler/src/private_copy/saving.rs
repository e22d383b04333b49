//! The saving of the files that a build on the real files is about to replace or remove.

use std::fs;
use std::path::{Path, PathBuf};

use super::copies::CHANGED_BYTES_MAX;
use super::{Access, Intent, PrivateCopy, Refusal, Stop};

/// The folders whose paths mean something else in each process, or no file.
const SPECIAL_FOLDERS: [&str; 3] = ["/dev", "/proc", "/sys"];

impl PrivateCopy {
    /// Copies a file below `CopyRequest::replaced`, before the first call that may destroy its content.
    /// Refuses a connection to a closed server.
    pub(super) fn save_before(&mut self, process: i32, access: Access<'_>) -> Result<(), Refusal> {
        use Intent::{Connect, Create, Move, Remove, Replace, Write, WriteOrCreate};
        match access.intent {
            Create | Move | Remove | Replace | Write | WriteOrCreate => {
                resolve(access).map_or(Ok(()), |path| self.save(path, access.intent))
            }
            Connect => match self.closed_servers.as_ref().zip(resolve(access)) {
                Some((servers, socket))
                    if socket.exists() && servers.have_path(process, &socket) =>
                {
                    Err(Refusal::Stop(Stop::Server(socket.display().to_string())))
                }
                _ => Ok(()),
            },
            _ => Ok(()),
        }
    }

    fn save(&mut self, path: PathBuf, intent: Intent) -> Result<(), Refusal> {
        if self.is_disposable(&path) {
            return Ok(());
        }
        // The new place of a folder may be one whose files are not saved.
        if intent == Intent::Move && path.symlink_metadata().is_ok_and(|it| it.is_dir()) {
            let entries =
                fs::read_dir(&path).map_err(|error| Refusal::not_copied(&path, &error))?;
            return (entries.flatten()).try_for_each(|entry| self.save(entry.path(), intent));
        }
        // A file that was missing at its first call is the build's own.
        if self.saved.contains_key(&path) {
            return Ok(());
        }
        let Some(file) = path.symlink_metadata().ok().filter(fs::Metadata::is_file) else {
            self.saved.insert(path, 0);
            return Ok(());
        };
        // This call fails on a file that exists.
        if intent == Intent::Create {
            return Ok(());
        }

        if self.saved.values().sum::<u64>() + file.len() > CHANGED_BYTES_MAX {
            return Err(Refusal::Stop(Stop::TooLarge(path)));
        }
        let relative = path.strip_prefix("/").unwrap_or(&path);
        let copy = self.request.replaced.join(relative);
        fs::create_dir_all(copy.parent().unwrap_or(&copy))
            .and_then(|()| fs::copy(&path, &copy))
            .and_then(|_| fs::File::open(&copy)?.set_modified(file.modified()?))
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
