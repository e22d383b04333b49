//! The [uses](crate::uses) of the user's files that the hooks of a test's own calls do not list: those of its
//! programs, and those of directories. The copies hide them from other tests, so only a pair can show their effect.

use std::collections::BTreeSet;
use std::ffi::OsString;

use super::lookup::{Found, Node};
use super::{Intent, PrivateCopy, Scope};
use crate::uses::{Effect, ResourceKind};

/// The used paths. One that ends in a slash stands for the entries of a directory.
pub(super) type FileUses = BTreeSet<(OsString, Effect)>;

impl PrivateCopy {
    pub(crate) fn begin_noting_uses(&mut self) {
        self.uses = Some(FileUses::new());
    }

    /// Returns the uses. A path in `TMPDIR` is relative to that.
    pub(crate) fn end_noting_uses(&mut self) -> Vec<(ResourceKind, Vec<u8>, Effect)> {
        let uses = self.uses.take().unwrap_or_default();
        let temporary = self.temporary().join("").into_os_string();
        Vec::from_iter(uses.iter().map(|(path, effect)| {
            let path = path.as_encoded_bytes();
            match path.strip_prefix(temporary.as_encoded_bytes()) {
                Some(rest) => (ResourceKind::TemporaryFile, rest.to_vec(), *effect),
                None => (ResourceKind::File, path.to_vec(), *effect),
            }
        }))
    }

    pub(super) fn note_use(&mut self, intent: Intent, found: &Found) {
        if self.uses.is_none() {
            return;
        }
        let path = match (&found.name, found.entry.as_ref().map(|entry| &entry.node)) {
            (Some((directory, name)), _) if self.has_name(directory) => directory.path().join(name),
            (None, Some(node)) if self.has_name(node) => node.path().to_owned(),
            _ => return,
        };
        let file = found.entry.as_ref().map(|entry| &entry.metadata);
        let is_special = file.is_some_and(|file| !file.is_file() && !file.is_dir());
        // Every program reads dozens of the system's files.
        let is_shared = match self.scope_of(&path) {
            _ if path.starts_with(self.temporary()) => true,
            Scope::Project => true,
            Scope::Outside => intent.changes(),
            Scope::Repository | Scope::Index | Scope::Cache => false,
        };
        let Some(uses) = self.uses.as_mut().filter(|_| is_shared && !is_special) else {
            return;
        };

        // Like additions to a counter, new and removed entries disturb only a test that lists them.
        let changes_entries = match file {
            Some(_) => matches!(intent, Intent::Remove | Intent::Move),
            None => matches!(
                intent,
                Intent::Create | Intent::CreateSymlink | Intent::WriteOrCreate | Intent::Replace
            ),
        };
        if let Some(directory) = path.parent().filter(|_| changes_entries) {
            uses.insert((directory.join("").into(), Effect::Counts));
        }
        uses.extend(match intent {
            Intent::Read if file.is_some_and(|file| file.is_dir()) => {
                Some((path.join("").into(), Effect::Reads))
            }
            Intent::Read => Some((path.into(), Effect::Reads)),
            // The second test to create it gets an error.
            Intent::Create if file.is_none() => Some((path.into(), Effect::Writes)),
            Intent::Write
            | Intent::WriteOrCreate
            | Intent::Remove
            | Intent::Move
            | Intent::Replace => Some((path.into(), Effect::Writes)),
            _ => None,
        });
    }

    /// Returns `true` if other tests know a file by the same path, or by the same one within their `TMPDIR`.
    fn has_name(&self, node: &Node) -> bool {
        matches!(node, Node::Original(_)) || node.path().starts_with(self.temporary())
    }
}
