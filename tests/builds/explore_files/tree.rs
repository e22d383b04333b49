//! The folder that each generated test starts with, and the comparison of folders.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
use std::path::{Path, PathBuf};

/// The folders that [`plant`] makes.
pub(super) const FOLDERS: [&str; 3] = ["d", "d/e", "empty"];

/// All that is below a folder, by path.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Tree(BTreeMap<PathBuf, Node>);

#[derive(Debug, PartialEq, Eq)]
struct Node {
    mode: u32,
    /// The text of a file, or the target of a link.
    content: String,
    /// The time of a file's last change.
    modified: Option<(i64, i64)>,
}

/// Fills a folder anew.
pub(super) fn plant(folder: &Path) {
    let _ = fs::remove_dir_all(folder);
    fs::create_dir_all(folder.join("d/e")).unwrap();
    fs::create_dir(folder.join("empty")).unwrap();
    for name in ["a", "b", "d/c", "d/e/f"] {
        fs::write(folder.join(name), format!("text of {name}")).unwrap();
    }
    fs::set_permissions(folder.join("b"), fs::Permissions::from_mode(0o751)).unwrap();
    fs::set_permissions(folder.join("d/e"), fs::Permissions::from_mode(0o750)).unwrap();
    symlink("d/c", folder.join("link")).unwrap();
}

impl Tree {
    pub(super) fn of(folder: &Path) -> Tree {
        let mut tree = Tree(BTreeMap::new());
        tree.add(folder, Path::new(""));
        tree
    }

    /// Takes the times of another tree, which was changed at another moment.
    pub(super) fn forget_times_like(&mut self, other: &Tree) {
        for (path, node) in &mut self.0 {
            node.modified = other.0.get(path).and_then(|own| own.modified);
        }
    }

    fn add(&mut self, root: &Path, below: &Path) {
        for entry in root.join(below).read_dir().unwrap() {
            let entry = entry.unwrap();
            let (path, metadata) = (below.join(entry.file_name()), entry.metadata().unwrap());
            let content = if metadata.is_dir() {
                self.add(root, &path);
                String::new()
            } else if metadata.is_symlink() {
                entry.path().read_link().unwrap().display().to_string()
            } else {
                fs::read_to_string(entry.path()).unwrap()
            };
            let node = Node {
                mode: metadata.mode(),
                content,
                modified: (metadata.is_file()).then(|| (metadata.mtime(), metadata.mtime_nsec())),
            };
            self.0.insert(path, node);
        }
    }
}
