//! The directory of a journal, and its recovery.

use std::cell::OnceCell;
use std::fs::{self, DirBuilder, File};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use super::changes::{changes, has_unseen_move};
use super::entry::{Entry, EntryKind, FileState};
use super::files;
use super::rollback::Rollback;

/// The journal of a process that has run a test.
#[derive(Clone, Debug)]
pub struct Journal {
    folder: PathBuf,
}

/// The new files of an execution whose journal may lack a change. One may be the only copy of a file that
/// a process or a raw system call has changed.
pub(super) struct Backups<'a> {
    journal: &'a Journal,
    /// Their directory, once one is needed.
    directory: OnceCell<PathBuf>,
}

/// A file in a journal's directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    /// The entries of one execution. A search locks it while it or its executions live.
    Entries,
    /// An empty file, which the command locks while it lives.
    Owner,
    /// The directory of the copies.
    Copies,
    /// The last state in which the test has left each file.
    Stamps,
    /// A symbolic link to the executions' private `TMPDIR`, if they have one.
    Temporary,
    /// The list of [`KeptFile`]s.
    Kept,
}

/// A file that was saved from a rollback, and that the user must be told about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KeptFile {
    /// An older file could not be put back.
    Older {
        /// The file's own path.
        path: PathBuf,
        /// The place of its old content.
        copy: PathBuf,
    },
    /// This file or directory has something that may be the user's.
    Doubtful(PathBuf),
}

impl Journal {
    /// Returns the journal in a directory.
    #[must_use]
    pub fn at(folder: &Path) -> Journal {
        Journal {
            folder: folder.to_owned(),
        }
    }

    /// Returns the journal's directory.
    #[must_use]
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// Returns the path of one of the journal's files.
    #[must_use]
    pub fn path(&self, part: Part) -> PathBuf {
        self.folder.join(match part {
            Part::Entries => "entries",
            Part::Owner => "owner",
            Part::Copies => "copies",
            Part::Stamps => "stamps",
            Part::Temporary => "temporary",
            Part::Kept => "kept",
        })
    }

    /// Undoes the changes of a killed execution. Returns a file from before it that was put back.
    ///
    /// # Errors
    /// The journal cannot be read or written. It stays as it is then, with its copies.
    pub fn recover(&self) -> io::Result<Option<PathBuf>> {
        let bytes = fs::read(self.path(Part::Entries))?;
        let mut unread = bytes.as_slice();
        let written = Vec::from_iter(std::iter::from_fn(|| Entry::decode(&mut unread)));
        if written.is_empty() {
            return Ok(None);
        }
        let log = File::options()
            .append(true)
            .open(self.path(Part::Entries))?;
        // A process that is killed may write half an entry, and makes no change after it.
        log.set_len((bytes.len() - unread.len()) as u64)?;

        let paths = self.present_paths(&written)?;
        let entries = written.iter().zip(&paths);
        let entries = Vec::from_iter(entries.map(|(entry, [path, other])| Entry {
            path,
            other,
            ..*entry
        }));
        let changes = changes(&entries);
        let has = |kind| entries.iter().any(|entry| entry.kind == kind);
        let has_gaps = has(EntryKind::Spawning)
            || has(EntryKind::Unscheduled)
            || !has(EntryKind::Undone) && has_unseen_move(&changes);

        for (at, entry) in entries.iter().enumerate() {
            if has_copy(entry) && !changes.contains_key(&at) {
                self.keep_replaced_content(entry)?;
            }
        }
        let backups = Backups {
            journal: self,
            directory: OnceCell::new(),
        };
        let restored = Rollback::new(self, &log, has_gaps, &backups).run(&entries, &changes)?;
        if has_gaps {
            backups.take_temporary_files()?;
        }
        Ok(restored)
    }

    /// Returns the files that the rollbacks so far have saved.
    ///
    /// # Errors
    /// Their list cannot be read.
    pub fn kept_files(&self) -> io::Result<Vec<KeptFile>> {
        let bytes = fs::read(self.path(Part::Kept))?;
        let mut unread = bytes.as_slice();
        let entries = std::iter::from_fn(|| Entry::decode(&mut unread));
        Ok(Vec::from_iter(entries.map(|entry| {
            let (path, copy) = (entry.path.to_owned(), entry.other.to_owned());
            match entry.kind {
                EntryKind::Stranded => KeptFile::Older { path, copy },
                _ => KeptFile::Doubtful(copy),
            }
        })))
    }

    /// Returns the executions' private `TMPDIR`.
    pub(super) fn temporary(&self) -> Option<PathBuf> {
        self.path(Part::Temporary).read_link().ok()
    }

    /// Moves a file into a new directory beside the journal, under the name that it has in `path`.
    pub(super) fn set_aside(&self, file: &Path, path: &Path) -> io::Result<PathBuf> {
        let place = self
            .new_directory()?
            .join(path.file_name().unwrap_or_default());
        files::move_to(file, &place)?;
        Ok(place)
    }

    /// Adds a file to the list. It is stored as an entry, whose kind is the cause.
    pub(super) fn note_kept(&self, kept: &KeptFile) -> io::Result<()> {
        let (kind, path, copy) = match kept {
            KeptFile::Older { path, copy } => (EntryKind::Stranded, path.as_path(), copy),
            KeptFile::Doubtful(copy) => (EntryKind::Created, Path::new(""), copy),
        };
        let entry = Entry {
            other: copy,
            ..Entry::about(kind, FileState::default(), path)
        };
        let mut list = File::options().append(true).open(self.path(Part::Kept))?;
        list.write_all(&entry.encode())
    }

    /// Returns the two paths of each entry as they are now. The user may have moved the journal since,
    /// alone or with the project.
    fn present_paths(&self, entries: &[Entry<'_>]) -> io::Result<Vec<[PathBuf; 2]>> {
        let here = std::path::absolute(&self.folder)?;
        let copy = entries.iter().find(|entry| has_copy(entry));
        let mut moves = Vec::new();
        if let Some(there) = copy.and_then(|entry| entry.other.ancestors().nth(2)) {
            moves.push((there, here.as_path()));
            let roots = there.ancestors().zip(here.ancestors());
            let mut roots =
                roots.skip_while(|(old, new)| old != new && old.file_name() == new.file_name());
            moves.extend(roots.next().filter(|(old, _)| !old.exists()));
        }
        let present = |path: &Path| {
            let moved = moves
                .iter()
                .find_map(|(old, new)| Some(new.join(path.strip_prefix(old).ok()?)));
            moved.unwrap_or_else(|| path.to_owned())
        };
        Ok(Vec::from_iter(
            entries
                .iter()
                .map(|entry| [entry.path, entry.other].map(present)),
        ))
    }

    /// Keeps what a file held before a change that stays because it looks like a repair. The supposed
    /// damage may have been the user's own edit.
    fn keep_replaced_content(&self, entry: &Entry<'_>) -> io::Result<()> {
        if !entry.other.is_file() || files::have_same_content(entry.path, entry.other) {
            return Ok(());
        }
        let copy = self
            .new_directory()?
            .join(entry.path.file_name().unwrap_or_default());
        fs::copy(entry.other, &copy)?;
        self.note_kept(&KeptFile::Doubtful(copy))
    }

    /// Creates the directory under `kept`, beside the journal, whose name is the lowest free number.
    fn new_directory(&self) -> io::Result<PathBuf> {
        let parent = self.folder.with_file_name("kept");
        DirBuilder::new()
            .mode(0o700)
            .recursive(true)
            .create(&parent)?;
        let mut number = 1_u64;
        loop {
            let directory = parent.join(number.to_string());
            match fs::create_dir(&directory) {
                Err(error) if error.kind() == ErrorKind::AlreadyExists => number += 1,
                result => return result.map(|()| directory),
            }
        }
    }
}

impl Backups<'_> {
    /// Moves a file among the backups, under `name`.
    pub(super) fn take(&self, file: &Path, name: &Path) -> io::Result<()> {
        let directory = match self.directory.get() {
            Some(directory) => directory,
            None => {
                let directory = self.journal.new_directory()?;
                self.journal
                    .note_kept(&KeptFile::Doubtful(directory.clone()))?;
                self.directory.get_or_init(|| directory)
            }
        };
        files::move_to(
            file,
            &directory.join(name.strip_prefix("/").unwrap_or(name)),
        )
    }

    fn take_temporary_files(&self) -> io::Result<()> {
        let Some(temporary) = self.journal.temporary() else {
            return Ok(());
        };
        let files = Vec::from_iter(fs::read_dir(&temporary).into_iter().flatten().flatten());
        (files.iter()).try_for_each(|file| self.take(&file.path(), file.file_name().as_ref()))
    }
}

fn has_copy(entry: &Entry<'_>) -> bool {
    matches!(entry.kind, EntryKind::Writing | EntryKind::Removing) && entry.other.has_root()
}
