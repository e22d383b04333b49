//! Edited copies of a dependency's source, which the compiler wrapper compiles in its place. No edit
//! may change a line's number, because panics and backtraces name the original files.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};

use crate::build::files::{digest, replace};
use crate::build::invocation::remap;

/// A library's `src` directory, and the edits that are made so far.
#[derive(Clone)]
pub(crate) struct LibraryCopy {
    source: PathBuf,
    edited: BTreeMap<PathBuf, String>,
    added_features: Vec<&'static str>,
}

pub(super) type EditResult = Result<(), MissingCode>;

/// The reason why an edit cannot be made. Files are named by their paths below `src`.
#[derive(Debug, thiserror::Error)]
pub(super) enum MissingCode {
    #[error("src/{0} cannot be read")]
    File(String),
    #[error("src/{file} lacks `{text}`")]
    Text { file: String, text: String },
    #[error("the table of lock operations lacks `{owner}::{method}`")]
    Operation { owner: &'static str, method: String },
}

impl MissingCode {
    pub(super) fn text(file: &str, text: &str) -> MissingCode {
        MissingCode::Text {
            file: file.to_owned(),
            text: text.trim().to_owned(),
        }
    }
}

impl LibraryCopy {
    /// Returns the library that the compiler's arguments name.
    pub(crate) fn of(arguments: &[OsString]) -> Option<LibraryCopy> {
        let mut paths = arguments.iter().map(Path::new);
        let source = paths.find(|path| path.ends_with("src/lib.rs"))?.parent()?;
        Some(LibraryCopy {
            source: source.to_owned(),
            edited: BTreeMap::new(),
            added_features: Vec::new(),
        })
    }

    pub(super) fn text(&self, file: &str) -> Result<String, MissingCode> {
        if let Some(text) = self.edited.get(Path::new(file)) {
            return Ok(text.clone());
        }
        std::fs::read_to_string(self.source.join(file))
            .map_err(|_| MissingCode::File(file.to_owned()))
    }

    /// Returns the name that a file has in this release. `names` begins with the newest.
    pub(super) fn find_file<'a>(&self, names: &[&'a str]) -> &'a str {
        let found = names.iter().find(|name| self.source.join(name).is_file());
        found.unwrap_or(&names[0])
    }

    /// Fails unless a file has a piece of text.
    pub(super) fn require(&self, file: &str, text: &str) -> EditResult {
        if self.text(file)?.contains(text) {
            Ok(())
        } else {
            Err(MissingCode::text(file, text))
        }
    }

    /// Rewrites a file. If nothing changes, the error says that the file lacks `sought`.
    pub(super) fn edit(
        &mut self,
        file: &str,
        sought: &str,
        change: impl FnOnce(&str) -> String,
    ) -> EditResult {
        let old = self.text(file)?;
        let new = change(&old);
        if new == old {
            return Err(MissingCode::text(file, sought));
        }
        self.edited.insert(file.into(), new);
        Ok(())
    }

    /// Replaces each occurrence of `old`. In `new`, `$0` stands for it.
    pub(super) fn replace(&mut self, file: &str, old: &str, new: &str) -> EditResult {
        let new = expand(new).replace("$0", old);
        self.edit(file, old, |text| text.replace(old, &new))
    }

    pub(super) fn append(&mut self, file: &str, code: &str) -> EditResult {
        let text = format!("{}\n{}\n", self.text(file)?, expand(code));
        self.edited.insert(file.into(), text);
        Ok(())
    }

    /// Turns a feature on. Cargo does not learn of it, so it must need no further dependency.
    pub(super) fn add_feature(&mut self, feature: &'static str) {
        self.added_features.push(feature);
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
        for argument in arguments.iter_mut() {
            if root == *argument {
                *argument = copy.join("lib.rs").into();
            }
        }
        arguments.push(remap(&copy, &self.source));
        for feature in &self.added_features {
            arguments.push(format!("--cfg=feature=\"{feature}\"").into());
        }
        Ok(())
    }

    fn write(&self, copy: &Path, folder: &Path) -> io::Result<()> {
        for entry in std::fs::read_dir(self.source.join(folder))? {
            let path = folder.join(entry?.file_name());
            let from = self.source.join(&path);
            let to = copy.join(&path);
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

/// Succeeds if one of the edits did, which are meant for different releases. The error is the first.
pub(super) fn any_of(edits: impl IntoIterator<Item = EditResult>) -> EditResult {
    let edits = Vec::from_iter(edits);
    if edits.iter().any(Result::is_ok) {
        return Ok(());
    }
    edits.into_iter().collect()
}

/// Writes out `H::`, which in inserted code stands for the module of the recorder's hooks.
pub(super) fn expand(code: &str) -> String {
    code.replace("H::", "::interlock_recorder::hooks::")
}
