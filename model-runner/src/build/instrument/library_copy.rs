//! Edited copies of a dependency's source, which a compiler wrapper compiles in its place. No edit
//! changes a line's number. Each returns `None` if this release of the library lacks its place.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};

use super::digest;
use super::scheduler::replace;
use super::wrapper::remap;

/// A library's `src` directory, and the files that are edited so far.
pub(crate) struct LibraryCopy {
    source: PathBuf,
    edited: BTreeMap<PathBuf, String>,
}

impl LibraryCopy {
    /// Returns the library that the compiler's arguments name.
    pub(crate) fn of(arguments: &[OsString]) -> Option<LibraryCopy> {
        let mut paths = arguments.iter().map(Path::new);
        let source = paths.find(|path| path.ends_with("src/lib.rs"))?.parent()?;
        Some(LibraryCopy {
            source: source.to_owned(),
            edited: BTreeMap::new(),
        })
    }

    pub(crate) fn text(&self, file: &str) -> Option<String> {
        let edited = self.edited.get(Path::new(file)).cloned();
        edited.or_else(|| std::fs::read_to_string(self.source.join(file)).ok())
    }

    pub(crate) fn edit(&mut self, file: &str, change: impl FnOnce(&str) -> String) -> Option<()> {
        let old = self.text(file)?;
        let new = Some(change(&old)).filter(|new| *new != old)?;
        self.edited.insert(file.into(), new);
        Some(())
    }

    pub(crate) fn replace(&mut self, file: &str, old: &str, new: &str) -> Option<()> {
        self.edit(file, |text| text.replace(old, new))
    }

    /// Writes the copy below `folder`, and makes the arguments compile it.
    pub(crate) fn substitute(
        &self,
        folder: &Path,
        arguments: &mut Vec<OsString>,
    ) -> io::Result<()> {
        let copy = folder.join(digest(&self.source));
        self.write(&copy, Path::new(""))?;
        let root = self.source.join("lib.rs");
        for argument in arguments.iter_mut().filter(|own| root == **own) {
            *argument = copy.join("lib.rs").into();
        }
        arguments.push(remap(&copy, &self.source));
        Ok(())
    }

    fn write(&self, copy: &Path, folder: &Path) -> io::Result<()> {
        for entry in std::fs::read_dir(self.source.join(folder))? {
            let path = folder.join(entry?.file_name());
            let (from, to) = (self.source.join(&path), copy.join(&path));
            if from.is_dir() {
                self.write(copy, &path)?;
                continue;
            }
            match self.edited.get(&path) {
                Some(text) => replace(&to, text.as_bytes())?,
                None => replace(&to, &std::fs::read(&from)?)?,
            }
            // Cargo builds a crate again if one of its files is newer than the start of its last build.
            let modified = std::fs::metadata(from)?.modified()?;
            std::fs::File::options()
                .write(true)
                .open(to)?
                .set_modified(modified)?;
        }
        Ok(())
    }
}
