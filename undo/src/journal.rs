//! The directory of a journal, and the decision whether an execution's changes stay.

use std::cell::OnceCell;
use std::fs::{self, DirBuilder, File};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use super::changes::{changes, has_unseen_move};
use super::entry::{Entry, EntryKind, FileState};
use super::files;
use super::outcome::Outcome;
use super::rollback::Rollback;

/// The number of executions of one search whose doubtful files are kept. A failure is repeated
/// hundreds of times.
const N_KEPT_MAX: usize = 8;

/// The journal of a process that runs a test, once or many times.
#[derive(Clone, Debug)]
pub struct Journal {
    folder: PathBuf,
}

/// The new files of an execution whose journal may lack a change. One may be the only copy of a file that
/// a process or a raw system call has changed.
pub(super) struct Backups<'a> {
    journal: &'a Journal,
    /// Their directory, once one is needed, or `None` if those of enough executions are kept.
    directory: OnceCell<Option<PathBuf>>,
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
    /// The slots of [`Stamp`](super::stamps::Stamp).
    Stamps,
    /// A symbolic link to the executions' private `TMPDIR`, if they have one.
    Temporary,
    /// The list of [`KeptFile`]s.
    Kept,
}

/// The way in which an execution has ended, which decides about its changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ending {
    /// It has passed, without a fault. Its changes are undone, so that the next one finds the same
    /// files. If it has started a process, they stay: only a part of them is known.
    Passed,
    /// It has passed, and stands for the one run of `cargo test`. Its changes stay.
    PassedLast,
    /// It has just failed, had a fault or been stopped. Its changes are undone.
    Unfinished,
    /// It was killed with its command, and the user may have worked on the files since. Its changes are
    /// undone where a file is still as it left it.
    Abandoned,
}

/// The facts about an execution that its journal gives.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Aftermath {
    /// The entry at which the test was stopped, if it is `Collided`, `TooLarge`, `NotCopied` or `InUse`.
    pub stop: Option<(EntryKind, PathBuf)>,
    /// A file from before the execution that was put back.
    pub restored: Option<PathBuf>,
    /// After [`Ending::Passed`], the number of such files that the execution had left changed.
    pub n_changed: usize,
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
    /// An unknown file or content had taken the place of an older file.
    InTheWay {
        /// The older file's path.
        path: PathBuf,
        /// The new place of the unknown file.
        copy: PathBuf,
    },
    /// The new files of executions whose journal may lack a change.
    Temporary {
        /// Their directory.
        copy: PathBuf,
    },
}

impl Part {
    /// Returns the file's name.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Part::Entries => "entries",
            Part::Owner => "owner",
            Part::Copies => "copies",
            Part::Stamps => "stamps",
            Part::Temporary => "temporary",
            Part::Kept => "kept",
        }
    }
}

impl Journal {
    /// Returns the journal in a directory.
    #[must_use]
    pub fn at(folder: &Path) -> Journal {
        Journal {
            folder: folder.to_owned(),
        }
    }

    /// Creates an empty journal, which only the user can read.
    ///
    /// # Errors
    /// The directory exists, or cannot be written.
    pub fn create(folder: &Path) -> io::Result<Journal> {
        DirBuilder::new().mode(0o700).create(folder)?;
        let journal = Journal::at(folder);
        fs::create_dir(journal.path(Part::Copies))?;
        for part in [Part::Owner, Part::Stamps, Part::Kept, Part::Entries] {
            File::create_new(journal.path(part))?;
        }
        Ok(journal)
    }

    /// Returns the journal's directory.
    #[must_use]
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// Returns the path of one of the journal's files.
    #[must_use]
    pub fn path(&self, part: Part) -> PathBuf {
        self.folder.join(part.name())
    }

    /// Undoes or keeps the changes of an execution whose processes have ended, and empties the journal.
    ///
    /// # Errors
    /// The journal cannot be read or written. It stays as it is then, with its copies.
    pub fn settle(&self, ending: Ending) -> io::Result<Aftermath> {
        let bytes = fs::read(self.path(Part::Entries))?;
        if bytes.is_empty() {
            return Ok(Aftermath::default());
        }
        let mut unread = bytes.as_slice();
        let entries = Vec::from_iter(std::iter::from_fn(|| Entry::decode(&mut unread)));
        let log = File::options()
            .append(true)
            .open(self.path(Part::Entries))?;
        // A process that is killed may write half an entry, and makes no change after it.
        log.set_len((bytes.len() - unread.len()) as u64)?;

        let mut stop = entries.iter().find_map(|entry| match entry.kind {
            EntryKind::Collided | EntryKind::TooLarge | EntryKind::NotCopied | EntryKind::InUse => {
                Some((entry.kind, entry.path.to_owned()))
            }
            _ => None,
        });
        let has = |kind| entries.iter().any(|entry| entry.kind == kind);
        let has_spawned = has(EntryKind::Spawning);
        let stays = match ending {
            Ending::Passed => has_spawned && stop.is_none(),
            Ending::PassedLast => stop.is_none(),
            Ending::Unfinished | Ending::Abandoned => false,
        };
        let (mut restored, mut n_changed) = (None, 0);
        if !stays {
            let changes = changes(&entries);
            let has_gaps = has_spawned
                || has(EntryKind::Unscheduled)
                || !has(EntryKind::Undone) && has_unseen_move(&changes);
            let outcome = (ending == Ending::Passed).then(|| Outcome::read(&changes));
            let backups = Backups {
                journal: self,
                directory: OnceCell::new(),
            };
            for (at, entry) in entries.iter().enumerate() {
                if matches!(entry.kind, EntryKind::Writing | EntryKind::Removing)
                    && !changes.contains_key(&at)
                {
                    self.keep_replaced_content(entry)?;
                }
            }
            restored =
                Rollback::new(self, &log, ending, has_gaps, &backups).run(&entries, &changes)?;
            n_changed = outcome.map_or(0, |outcome| outcome.n_changed());
            if has_gaps {
                backups.take_temporary_files()?;
            }
            // A further execution would take what is there now for the user's content.
            stop = stop.or(self.kept_files()?.into_iter().find_map(|kept| match kept {
                KeptFile::Older { path, .. } => Some((EntryKind::InUse, path)),
                _ => None,
            }));
        }

        log.set_len(0)?;
        for copy in fs::read_dir(self.path(Part::Copies))? {
            fs::remove_file(copy?.path())?;
        }
        Ok(Aftermath {
            stop,
            restored,
            n_changed,
        })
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
                EntryKind::Spawning => KeptFile::Temporary { copy },
                _ => KeptFile::InTheWay { path, copy },
            }
        })))
    }

    /// Moves the executions' directories of a [`KeptFile::Temporary`] to the others that this process
    /// has gathered, and returns their parent. The numbers keep their order. Only one thread may gather
    /// at a time.
    ///
    /// # Errors
    /// A directory cannot be moved. It stays in `kept` then, with the later ones.
    pub fn gather(&self, kept: &Path) -> io::Result<PathBuf> {
        let name = format!("run-{}", std::process::id());
        let all = self.folder.with_file_name("kept").join(name);
        let executions = (1..=N_KEPT_MAX).map(|number| kept.join(number.to_string()));
        for execution in executions.filter(|execution| execution.exists()) {
            files::move_to(&execution, &new_numbered_directory(&all)?)?;
        }
        // It is empty, or has gone with `TMPDIR`.
        let _ = fs::remove_dir(kept);
        Ok(all)
    }

    /// Returns the executions' private `TMPDIR`.
    pub(super) fn temporary(&self) -> Option<PathBuf> {
        self.path(Part::Temporary).read_link().ok()
    }

    /// Moves a file into a new directory beside the journal, under the name that it has in `path`.
    pub(super) fn set_aside(&self, file: &Path, path: &Path) -> io::Result<PathBuf> {
        let place = self.new_place_for(path)?;
        files::move_to(file, &place)?;
        Ok(place)
    }

    /// Adds a file to the list. It is stored as an entry, whose kind is the cause.
    pub(super) fn note_kept(&self, kept: &KeptFile) -> io::Result<()> {
        let (kind, path, copy) = match kept {
            KeptFile::Older { path, copy } => (EntryKind::Stranded, path.as_path(), copy),
            KeptFile::InTheWay { path, copy } => (EntryKind::Created, path.as_path(), copy),
            KeptFile::Temporary { copy } => (EntryKind::Spawning, Path::new(""), copy),
        };
        let entry = Entry {
            other: copy,
            ..Entry::about(kind, FileState::default(), path)
        };
        let mut list = File::options().append(true).open(self.path(Part::Kept))?;
        list.write_all(&entry.encode(|parts| parts.concat()))
    }

    /// Copies what a file held before a change that stays because it looks like a repair. The supposed
    /// damage may have been the user's own edit.
    fn keep_replaced_content(&self, entry: &Entry<'_>) -> io::Result<()> {
        let copies = Vec::from_iter(
            self.kept_files()?
                .into_iter()
                .filter_map(|kept| match kept {
                    KeptFile::InTheWay { path, copy } if path == entry.path => Some(copy),
                    _ => None,
                }),
        );
        let mut known = copies.iter().map(PathBuf::as_path).chain([entry.path]);
        if !entry.other.is_file() || known.any(|file| files::have_same_content(file, entry.other)) {
            return Ok(());
        }
        let (path, copy) = (entry.path.to_owned(), self.new_place_for(entry.path)?);
        fs::copy(entry.other, &copy)?;
        self.note_kept(&KeptFile::InTheWay { path, copy })
    }

    fn new_place_for(&self, path: &Path) -> io::Result<PathBuf> {
        let directory = new_numbered_directory(&self.folder.with_file_name("kept"))?;
        Ok(directory.join(path.file_name().unwrap_or_default()))
    }
}

impl Backups<'_> {
    /// Moves a file among the backups, under `name`. If there are enough of them, it is removed.
    pub(super) fn take(&self, file: &Path, name: &Path) -> io::Result<()> {
        if self.directory.get().is_none() {
            let directory = self.new_directory()?;
            self.directory.get_or_init(|| directory);
        }
        match self.directory.get().and_then(Option::as_ref) {
            Some(directory) => files::move_to(
                file,
                &directory.join(name.strip_prefix("/").unwrap_or(name)),
            ),
            None => files::remove_all(file),
        }
    }

    fn take_temporary_files(&self) -> io::Result<()> {
        let Some(temporary) = self.journal.temporary() else {
            return Ok(());
        };
        let files = fs::read_dir(&temporary).into_iter().flatten().flatten();
        for file in Vec::from_iter(files) {
            let taken = self.take(&file.path(), file.file_name().as_ref());
            // The fork server removes the rest, whatever its permissions.
            if self.directory.get() != Some(&None) {
                taken?;
            }
        }
        Ok(())
    }

    fn new_directory(&self) -> io::Result<Option<PathBuf>> {
        let all = match self.journal.temporary() {
            Some(temporary) => temporary.with_extension("kept"),
            None => new_numbered_directory(&self.journal.folder.with_file_name("kept"))?,
        };
        if all.join(N_KEPT_MAX.to_string()).exists() {
            return Ok(None);
        }
        if !all.join("1").exists() {
            self.journal
                .note_kept(&KeptFile::Temporary { copy: all.clone() })?;
        }
        new_numbered_directory(&all).map(Some)
    }
}

/// Creates the directory in `parent` whose name is the lowest free number.
fn new_numbered_directory(parent: &Path) -> io::Result<PathBuf> {
    let mut builder = DirBuilder::new();
    builder.mode(0o700).recursive(true).create(parent)?;
    let mut number = 1_u64;
    loop {
        let directory = parent.join(number.to_string());
        match fs::create_dir(&directory) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => number += 1,
            result => return result.map(|()| directory),
        }
    }
}
