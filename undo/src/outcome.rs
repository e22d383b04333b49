//! The net effect of an execution on the files that were there before it. A file that the test has
//! moved away and back, or has written and repaired, is unchanged.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use super::changes::Change;
use super::entry::{EntryKind, FileState};
use super::files::state;

/// The size above which a file that the execution has not written is compared by its identity. A test may
/// move a huge file in each execution.
const LARGE_BYTES: u64 = 16 << 20;
const CHUNK_BYTES: u64 = 64 << 10;

/// What an execution has left at the paths of the older files that it has touched.
pub(super) struct Outcome<'a> {
    digests: Vec<(&'a Path, Depth, Option<u64>)>,
    /// The paths whose files are compared by their identity.
    unread: BTreeSet<PathBuf>,
}

/// The extent to which a directory is compared.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Depth {
    /// The changes inside it have entries of their own.
    Itself,
    /// It has moved, so those entries have other paths.
    WithContent,
}

impl<'a> Outcome<'a> {
    /// Looks at the files, before their rollback.
    pub(super) fn read(changes: &BTreeMap<usize, Change<'a>>) -> Outcome<'a> {
        let mut paths = BTreeMap::new();
        for Change { entry, .. } in changes.values().filter(|change| !change.is_new) {
            let depth = match entry.kind {
                EntryKind::Moving => Depth::WithContent,
                EntryKind::Writing | EntryKind::SettingAttributes | EntryKind::Removing => {
                    Depth::Itself
                }
                _ => continue,
            };
            let known = paths.entry(entry.path).or_insert(depth);
            *known = depth.max(*known);
        }

        let is_written = |change: &&Change<'_>| change.is_new || change.first_writing.is_some();
        let written = changes.values().filter(is_written);
        let written = BTreeSet::from_iter(written.map(|change| change.entry.file.id));
        let mut unread = BTreeSet::new();
        let mut skips = |path: &Path, file: &FileState| {
            let is_skipped = file.size > LARGE_BYTES && !written.contains(&file.id);
            unread.extend(is_skipped.then(|| path.to_owned()));
            is_skipped
        };
        let read = |(path, depth)| (path, depth, digest(path, depth, &mut skips));
        let digests = paths.into_iter().map(read).collect();
        Outcome { digests, unread }
    }

    /// Returns the number of paths that the rollback has given something else.
    pub(super) fn n_changed(&self) -> usize {
        let mut skips = |path: &Path, _: &FileState| self.unread.contains(path);
        let differing = self
            .digests
            .iter()
            .filter(|(path, depth, left)| match left {
                None => state(path).is_some(),
                Some(_) => digest(path, *depth, &mut skips) != *left,
            });
        differing.count()
    }
}

/// Returns a hash of the type, permissions and content of a file, if there is one. The identity of a file
/// that it `skips` stands for the content.
fn digest(
    path: &Path,
    depth: Depth,
    skips: &mut impl FnMut(&Path, &FileState) -> bool,
) -> Option<u64> {
    let file = state(path)?;
    let mut hasher = DefaultHasher::new();
    file.mode.hash(&mut hasher);
    if file.is_regular() && skips(path, &file) {
        (file.size, file.id.inode, file.id.birth_ns).hash(&mut hasher);
    } else if file.is_regular() {
        file.size.hash(&mut hasher);
        // An unreadable file is compared by its size.
        let _ = hash_content(path, &mut hasher);
    } else if file.is_symlink() {
        path.read_link().ok().hash(&mut hasher);
    } else if depth == Depth::WithContent {
        let inner = fs::read_dir(path).into_iter().flatten().flatten();
        let digests = inner.map(|own| (own.file_name(), digest(&own.path(), depth, skips)));
        BTreeMap::from_iter(digests).hash(&mut hasher);
    }
    Some(hasher.finish())
}

fn hash_content(path: &Path, hasher: &mut DefaultHasher) -> io::Result<()> {
    let (file, mut chunk) = (File::open(path)?, Vec::new());
    while (&file).take(CHUNK_BYTES).read_to_end(&mut chunk)? > 0 {
        hasher.write(&chunk);
        chunk.clear();
    }
    Ok(())
}
