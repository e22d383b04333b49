//! The copies of the files that an ordinary build has replaced. Their folder stands for `/`.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use super::notice::FileNotice;

/// The extension of the marker beside such a folder, while its build runs.
const RUNNING_EXTENSION: &str = "building";

/// The folder of one build.
pub(crate) struct SavedFiles(PathBuf);

impl SavedFiles {
    pub(crate) fn begin(folder: PathBuf) -> io::Result<SavedFiles> {
        fs::create_dir_all(&folder)?;
        fs::write(folder.with_extension(RUNNING_EXTENSION), "")?;
        Ok(SavedFiles(folder))
    }

    /// Tells of the files that have changed. The others get their dates back, so that no script becomes due for them.
    pub(crate) fn settle(self) -> io::Result<()> {
        for (path, copy) in copies_in(&self.0, Path::new("/")) {
            let date = copy.metadata()?.modified()?;
            if is_replaced(&path, &copy) {
                FileNotice::Regenerated { path, copy }.tell();
                continue;
            }
            if fs::read(&path).ok() == Some(fs::read(&copy)?) {
                // Only the owner of a file may set its date.
                let _ = File::open(&path).and_then(|file| file.set_modified(date));
            }
            fs::remove_file(&copy)?;
            // Only empty folders go.
            let mut folders = copy.ancestors().skip(1).take_while(|it| *it != self.0);
            let _ = folders.try_for_each(fs::remove_dir);
        }
        let _ = fs::remove_dir(&self.0);
        let _ = fs::remove_file(self.0.with_extension(RUNNING_EXTENSION));
        Ok(())
    }
}

/// Tells once of the files that an interrupted build has replaced, if `entry` is its marker.
pub(super) fn tell_if_interrupted(entry: &Path) {
    if entry.extension() != Some(RUNNING_EXTENSION.as_ref()) {
        return;
    }
    // The copies stay, since that build may still be running.
    for (path, copy) in copies_in(&entry.with_extension(""), Path::new("/")) {
        if is_replaced(&path, &copy) {
            FileNotice::Regenerated { path, copy }.tell();
        }
    }
    let _ = fs::remove_file(entry);
}

fn is_replaced(path: &Path, copy: &Path) -> bool {
    // Cargo's own file holds no work of the user's.
    let is_same = fs::read(path).is_ok_and(|now| fs::read(copy).is_ok_and(|old| old == now));
    !is_same && !path.ends_with("Cargo.lock")
}

/// Returns each real path with its copy. `copy` stands for `path`.
fn copies_in(copy: &Path, path: &Path) -> Vec<(PathBuf, PathBuf)> {
    if copy.is_file() {
        return vec![(path.to_owned(), copy.to_owned())];
    }
    let entries = fs::read_dir(copy).into_iter().flatten().flatten();
    let below = |entry: fs::DirEntry| copies_in(&entry.path(), &path.join(entry.file_name()));
    entries.flat_map(below).collect()
}
