//! The names in the project that a test has used. The runner keeps no update of a file that a further test
//! uses: that test may be the one that saves and restores it.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::Write;
use std::path::PathBuf;

use super::PrivateCopy;
use super::lookup::{Found, Node};
use crate::private_folder::{Keeping, Part, PrivateFolder};

/// The names that all executions so far have used.
#[derive(Default)]
pub(super) struct Uses {
    known: BTreeSet<PathBuf>,
    /// Those that the runner has not got yet, each with a null byte.
    unrecorded: Vec<u8>,
}

impl PrivateCopy {
    /// Notes the end of a path, unless that is a directory.
    pub(super) fn note_use(&mut self, found: &Found) {
        if self.request.keeping != Keeping::Later {
            return;
        }
        let path = match (&found.entry, &found.name) {
            (Some(entry), _) if entry.metadata.is_dir() => return,
            (_, Some((Node::Original(directory), name))) => directory.join(name),
            _ => return,
        };
        if self.originals.is_in_project(&path) && !self.uses.known.contains(&path) {
            let bytes = path.as_os_str().as_encoded_bytes();
            self.uses.unrecorded.extend(bytes.iter().chain(&[0]));
            self.uses.known.insert(path);
        }
    }

    /// Hands the new names to the runner. A search may end after any execution.
    pub(crate) fn record_uses(&mut self) {
        if self.uses.unrecorded.is_empty() {
            return;
        }
        let path = PrivateFolder::at(&self.request.folder).path(Part::Uses);
        let file = File::options().append(true).create(true).open(path);
        if (file.and_then(|mut file| file.write_all(&self.uses.unrecorded))).is_ok() {
            self.uses.unrecorded.clear();
        }
    }
}
