//! The journals in which tests under the scheduler keep the old state of the files that they change
//! (`undo/src`). A search undoes each execution itself. The runner undoes a plain run, what a killed
//! search has left, and at its next start what a killed command has left.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::Path;
use std::process::Command;

use interlock_undo::internal::{self as undo, Ending, EntryKind, KeptFile, Part};

use crate::process::notice::FileNotice;

const JOURNAL_VARIABLE: &str = "INTERLOCK_OVERLAY_JOURNAL";
const EXTENSION: &str = "journal";

/// The journal of one process.
pub(crate) struct Journal {
    journal: undo::Journal,
    /// The lock that keeps other commands from taking the journal for abandoned.
    _owner: File,
}

/// The end of a journal.
#[derive(Debug, Default)]
pub(crate) struct Settled {
    /// `true` if the process was stopped before a change.
    pub(crate) was_stopped: bool,
    /// The notices that belong in the result of the test.
    pub(crate) notices: Vec<FileNotice>,
}

impl Journal {
    /// Creates an empty journal in the directory `journals`, and gives it to a command.
    pub(crate) fn attach(command: &mut Command, journals: &Path) -> io::Result<Journal> {
        let journals = std::path::absolute(journals)?;
        let _all = lock_all(&journals)?;
        let mut number = 0_u64;
        let journal = loop {
            match undo::Journal::create(&journals.join(format!("{number}.{EXTENSION}"))) {
                Err(error) if error.kind() == ErrorKind::AlreadyExists => number += 1,
                created => break created?,
            }
        };
        let owner = open(&journal.path(Part::Owner))?;
        owner.lock()?;
        command.env(JOURNAL_VARIABLE, journal.folder());
        Ok(Journal {
            journal,
            _owner: owner,
        })
    }

    /// Undoes what the process has left, and tells the user about the files that need care.
    pub(crate) fn settle(self, has_passed: bool) -> Settled {
        let ending = match has_passed {
            true => Ending::Passed,
            false => Ending::Unfinished,
        };
        settle(&self.journal, ending)
    }
}

/// Undoes the changes that killed commands have left, and tells the user about it.
pub(crate) fn recover(journals: &Path) -> io::Result<()> {
    let _all = lock_all(journals)?;
    for entry in fs::read_dir(journals)? {
        let journal = undo::Journal::at(&entry?.path());
        if journal.folder().extension() != Some(EXTENSION.as_ref()) {
            continue;
        }
        // A journal without entries was being created or removed.
        if !journal.path(Part::Entries).exists() {
            let _ = fs::remove_dir_all(journal.folder());
            continue;
        }
        let owner = open(&journal.path(Part::Owner))?;
        if owner.try_lock().is_ok() {
            settle(&journal, Ending::Abandoned);
        }
    }
    Ok(())
}

fn settle(journal: &undo::Journal, ending: Ending) -> Settled {
    let mut settled = try_settle(journal, ending).unwrap_or_else(|error| Settled {
        was_stopped: false,
        notices: vec![FileNotice::NotUndone {
            journal: journal.folder().to_owned(),
            error: error.to_string(),
        }],
    });
    settled.notices.iter().for_each(FileNotice::tell);
    // All tests share that directory.
    (settled.notices).retain(|notice| !matches!(notice, FileNotice::TemporaryKept(_)));
    settled
}

fn try_settle(journal: &undo::Journal, ending: Ending) -> io::Result<Settled> {
    // The fork server of a killed search holds this lock until it has undone the last execution.
    let entries = open(&journal.path(Part::Entries))?;
    entries.lock()?;
    let aftermath = journal.settle(ending)?;

    let _all = match ending {
        Ending::Abandoned => None,
        _ => journal.folder().parent().map(lock_all).transpose()?,
    };
    let restored = aftermath.restored.filter(|_| ending == Ending::Abandoned);
    let mut notices = Vec::from_iter(restored.map(FileNotice::Recovered));
    notices.extend(journal.kept_files()?.into_iter().map(|kept| match kept {
        KeptFile::Older { path, copy } => FileNotice::NotPutBack { path, copy },
        KeptFile::InTheWay { path, copy } => FileNotice::InTheWay { path, copy },
        KeptFile::Temporary { copy } => {
            FileNotice::TemporaryKept(journal.gather(&copy).unwrap_or(copy))
        }
    }));

    fs::remove_file(journal.path(Part::Entries))?;
    fs::remove_dir_all(journal.folder())?;
    Ok(Settled {
        was_stopped: (aftermath.stop).is_some_and(|(kind, _)| kind != EntryKind::Collided),
        notices,
    })
}

/// Takes the lock under which journals are created, removed and looked for.
fn lock_all(journals: &Path) -> io::Result<File> {
    fs::create_dir_all(journals)?;
    let lock = open(&journals.join("lock"))?;
    lock.lock()?;
    Ok(lock)
}

/// Opens a file for locking. NFS gives an exclusive lock only to a writer.
fn open(path: &Path) -> io::Result<File> {
    File::options().append(true).create(true).open(path)
}
