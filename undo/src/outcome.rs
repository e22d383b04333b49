//! The net effect of an execution on the files that were there before it. A file that the test has
//! moved away and back, or has written and repaired, is unchanged.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::Read;
use std::path::Path;

use super::changes::Change;
use super::entry::EntryKind;
use super::files::state;

/// The number of bytes of each file that are compared. A test may move a huge file in each execution.
const COMPARED_BYTES_MAX: u64 = 16 << 20;

/// What an execution has left at the paths of the older files that it has touched.
pub(super) struct Outcome<'a>(Vec<(&'a Path, Depth, Option<u64>)>);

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
        let read = |(path, depth)| (path, depth, digest(path, depth));
        Outcome(paths.into_iter().map(read).collect())
    }

    /// Returns the number of paths that the rollback has given something else.
    pub(super) fn n_changed(&self) -> usize {
        let differing = self.0.iter().filter(|(path, depth, left)| match left {
            None => state(path).is_some(),
            Some(_) => digest(path, *depth) != *left,
        });
        differing.count()
    }
}

/// Returns a hash of the type, permissions and content of a file, if there is one.
fn digest(path: &Path, depth: Depth) -> Option<u64> {
    let file = state(path)?;
    let mut hasher = DefaultHasher::new();
    file.mode.hash(&mut hasher);
    if file.is_regular() {
        let mut bytes = Vec::new();
        // An unreadable file is compared by its size.
        let _ =
            File::open(path).and_then(|own| own.take(COMPARED_BYTES_MAX).read_to_end(&mut bytes));
        (file.size, bytes).hash(&mut hasher);
    } else if file.is_symlink() {
        path.read_link().ok().hash(&mut hasher);
    } else if depth == Depth::WithContent {
        let inner = fs::read_dir(path).into_iter().flatten().flatten();
        let digests = inner.map(|own| (own.file_name(), digest(&own.path(), depth)));
        BTreeMap::from_iter(digests).hash(&mut hasher);
    }
    Some(hasher.finish())
}
