//! A plain copy of a workspace, for a test on stand-ins. No scheduler redirects its calls, so its working
//! directory is moved instead.

use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{fs, io};

use tempfile::TempDir;

use crate::protocol::note::Note;

/// The limits of a copy. The package's own files come first, and then those nearest to the root.
const FILE_BYTES_MAX: u64 = 16 << 20;
const BYTES_MAX: u64 = 256 << 20;
const N_ENTRIES_MAX: usize = 20_000;

/// The copy for one process, which is removed on drop.
pub(crate) struct WorkspaceCopy {
    folder: TempDir,
    n_bytes: u64,
    n_entries: usize,
    left_out: Vec<PathBuf>,
}

impl WorkspaceCopy {
    /// Copies the workspace at `root`, and has a command run in the copy of `package`, which is below that.
    pub(crate) fn attach(
        root: &Path,
        package: &Path,
        command: &mut Command,
    ) -> io::Result<WorkspaceCopy> {
        let mut copy = WorkspaceCopy {
            folder: tempfile::tempdir()?,
            n_bytes: 0,
            n_entries: 0,
            left_out: Vec::new(),
        };
        let new_root = copy
            .folder
            .path()
            .join(root.file_name().unwrap_or_default());
        let new_package = new_root.join(package.strip_prefix(root).map_err(io::Error::other)?);
        copy.add_tree(package, &new_package)?;
        if package != root {
            copy.add_tree(root, &new_root)?;
        }
        command
            .current_dir(&new_package)
            .env("CARGO_MANIFEST_DIR", &new_package)
            .env("PWD", &new_package)
            // Git must not find a repository around the copy.
            .env("GIT_CEILING_DIRECTORIES", copy.folder.path());
        Ok(copy)
    }

    /// Returns the note on the files that the test lacks.
    pub(crate) fn note(&self) -> Option<Note> {
        let text = format!(
            "the test runs in a copy of the workspace, which lacks files that are too large, too many or \
             unreadable: {} in all, among them {}",
            self.left_out.len(),
            self.left_out.first()?.display()
        );
        Some(Note::about("files", text))
    }

    /// Copies what a directory has and its copy lacks. Links are followed, so that none leads out of the copy.
    fn add_tree(&mut self, from: &Path, to: &Path) -> io::Result<()> {
        fs::create_dir_all(to)?;
        let mut open = VecDeque::from([(from.to_owned(), to.to_owned())]);
        while let Some((from, to)) = open.pop_front() {
            let Ok(entries) = fs::read_dir(&from) else {
                self.left_out.push(from);
                continue;
            };
            for entry in entries.flatten() {
                let (from, to) = (entry.path(), to.join(entry.file_name()));
                let is_wanted = entry.file_name() != ".git"
                    && !from.join("CACHEDIR.TAG").exists()
                    && !from.starts_with(self.folder.path());
                let Some(file) = from.metadata().ok().filter(|_| is_wanted) else {
                    continue;
                };
                self.n_entries += 1;
                if self.n_entries > N_ENTRIES_MAX {
                    self.left_out.push(from);
                    return Ok(());
                } else if file.is_dir() {
                    fs::create_dir_all(&to)?;
                    open.push_back((from, to));
                } else if file.is_file() && !to.exists() {
                    let fits = file.len() <= FILE_BYTES_MAX.min(BYTES_MAX - self.n_bytes);
                    match fits && fs::copy(&from, &to).is_ok() {
                        true => self.n_bytes += file.len(),
                        false => self.left_out.push(from),
                    }
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_gets_the_workspace_without_its_repository_builds_and_large_files() {
        let root = tempfile::tempdir().unwrap();
        for name in ["member/data", "shared", ".git/HEAD", "target/CACHEDIR.TAG"] {
            let path = root.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, name).unwrap();
        }
        let large = fs::File::create(root.path().join("large")).unwrap();
        large.set_len(FILE_BYTES_MAX + 1).unwrap();

        let mut command = Command::new("test");
        let copy =
            WorkspaceCopy::attach(root.path(), &root.path().join("member"), &mut command).unwrap();
        let folder = command.get_current_dir().unwrap();
        let has = ["data", "../shared", "../.git", "../target", "../large"]
            .map(|name| folder.join(name).exists());
        assert_eq!(has, [true, true, false, false, false]);
        assert_eq!(copy.left_out, [root.path().join("large")]);

        fs::write(folder.join("data"), "of the test").unwrap();
        assert_eq!(
            fs::read_to_string(root.path().join("member/data")).unwrap(),
            "member/data"
        );
        drop(copy);
        assert!(!folder.exists());
    }
}
