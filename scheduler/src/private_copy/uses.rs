//! The [uses](crate::uses) of files that the hooks of a test's own calls do not list: those of its programs, and
//! those of directories and servers. Copies and claims hide them from other tests, so only a pair can show their effect.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::os::unix::fs::FileTypeExt;
use std::path::Path;

use super::lookup::Found;
use super::{Intent, PrivateCopy, Scope};
use crate::uses::{Effect, ResourceKind};

/// The uses so far.
#[derive(Default)]
pub(super) struct FileUses {
    /// A path that ends in a slash stands for the entries of a directory.
    paths: BTreeSet<(OsString, Effect)>,
    servers: BTreeSet<String>,
}

/// One use of a file or server. A path in `TMPDIR` is relative to that.
pub(crate) struct FileUse {
    pub(crate) kind: ResourceKind,
    pub(crate) path: Vec<u8>,
    pub(crate) effect: Effect,
}

impl PrivateCopy {
    pub(crate) fn begin_noting_uses(&mut self) {
        self.uses = Some(FileUses::default());
    }

    /// Returns the uses, those that are most likely to matter first. Every program reads dozens of the system's files.
    pub(crate) fn end_noting_uses(&mut self) -> Vec<FileUse> {
        let FileUses { paths, servers } = self.uses.take().unwrap_or_default();
        // Nothing tells a query from an update.
        let servers = servers.into_iter().map(|address| FileUse {
            kind: ResourceKind::Server,
            path: address.into_bytes(),
            effect: Effect::Writes,
        });
        let mut uses = Vec::from_iter(paths);
        uses.sort_by_cached_key(|(path, effect)| {
            let path = Path::new(path);
            let is_near = path.starts_with(self.temporary()) || self.originals.is_in_project(path);
            (*effect == Effect::Reads, !is_near)
        });

        let temporary = self.temporary().join("").into_os_string();
        let files = uses.into_iter().map(|(path, effect)| {
            let path = path.as_encoded_bytes();
            let (kind, path) = match path.strip_prefix(temporary.as_encoded_bytes()) {
                Some(rest) => (ResourceKind::TemporaryFile, rest.to_vec()),
                None => (ResourceKind::File, path.to_vec()),
            };
            FileUse { kind, path, effect }
        });
        servers.chain(files).collect()
    }

    /// Notes a connection to an address, if that is a server's. That is slow to tell, so it is asked last.
    pub(super) fn note_server_use(
        &mut self,
        address: String,
        is_server: impl FnOnce(&Self) -> bool,
    ) {
        let is_new = (self.uses.as_ref()).is_some_and(|it| !it.servers.contains(&address));
        if is_new && is_server(self) {
            self.uses.get_or_insert_default().servers.insert(address);
        }
    }

    pub(super) fn note_use(&mut self, intent: Intent, found: &Found) {
        if self.uses.is_none() {
            return;
        }
        let Some(path) = self.name_of_found(found) else {
            return;
        };
        let file = found.entry.as_ref().map(|entry| entry.metadata.file_type());
        let effect = match intent {
            // Only the first test to create it gets no error.
            Intent::Create | Intent::CreateSymlink | Intent::Bind if file.is_some() => {
                Effect::Reads
            }
            Intent::Link | Intent::CreateUnnamed => Effect::Reads,
            _ if intent.changes() || intent == Intent::Lock => Effect::Writes,
            _ => Effect::Reads,
        };
        if file.is_some_and(|file| file.is_char_device())
            || effect == Effect::Writes && self.is_kept_by_its_tool(&path)
        {
            return;
        }

        // Like additions to a counter, new and removed entries disturb only a test that lists them.
        let changes_entries = match file {
            Some(_) => matches!(intent, Intent::Remove | Intent::Move),
            None => match intent {
                Intent::Remove | Intent::Move => false,
                _ => intent.concerns_entry() || intent == Intent::WriteOrCreate,
            },
        };
        let is_listed = intent == Intent::Read && file.is_some_and(|file| file.is_dir());
        let uses = &mut self.uses.get_or_insert_default().paths;
        if let Some(directory) = path.parent().filter(|_| changes_entries) {
            uses.insert((directory.join("").into(), Effect::Counts));
        }
        uses.extend(is_listed.then(|| (path.join("").into(), Effect::Reads)));
        uses.insert((path.into(), effect));
    }

    /// Returns `true` for cargo's caches and git's index. Every call of those programs writes them, under a lock.
    fn is_kept_by_its_tool(&mut self, path: &Path) -> bool {
        (self.request.caches.iter()).any(|cache| path.starts_with(cache))
            || self.scope_of(path) == Scope::Index
    }
}
