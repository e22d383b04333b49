//! The recovery of the undo journals that killed commands of 0.3.0 have left (`undo/src`).

use std::fs::{self, File};
use std::io;
use std::path::Path;

use interlock_undo::internal::{Journal, KeptFile, Part};

use crate::process::notice::FileNotice;

const EXTENSION: &str = "journal";

/// Undoes the changes in the journals of a directory, and tells the user about it.
pub(super) fn recover(journals: &Path) -> io::Result<()> {
    if !journals.exists() {
        return Ok(());
    }
    let all = open(&journals.join("lock"))?;
    all.lock()?;
    for entry in fs::read_dir(journals)? {
        let journal = Journal::at(&entry?.path());
        if journal.folder().extension() != Some(EXTENSION.as_ref()) {
            continue;
        }
        // A journal without entries was being created or removed.
        if !journal.path(Part::Entries).exists() {
            let _ = fs::remove_dir_all(journal.folder());
            continue;
        }
        // A command of that release may be running.
        let owner = open(&journal.path(Part::Owner))?;
        if owner.try_lock().is_ok() {
            let notices = settle(&journal).unwrap_or_else(|error| {
                vec![FileNotice::NotUndone {
                    journal: journal.folder().to_owned(),
                    error: error.to_string(),
                }]
            });
            notices.iter().for_each(FileNotice::tell);
        }
    }
    Ok(())
}

fn settle(journal: &Journal) -> io::Result<Vec<FileNotice>> {
    // The fork server of a killed search holds this lock until it has undone the last execution.
    let entries = open(&journal.path(Part::Entries))?;
    entries.lock()?;
    let mut notices = Vec::from_iter(journal.recover()?.map(FileNotice::Recovered));
    notices.extend(journal.kept_files()?.into_iter().map(|kept| match kept {
        KeptFile::Older { path, copy } => FileNotice::NotPutBack { path, copy },
        KeptFile::Doubtful(place) => FileNotice::SetAside(place),
    }));

    fs::remove_file(journal.path(Part::Entries))?;
    fs::remove_dir_all(journal.folder())?;
    Ok(notices)
}

/// Opens a file for locking. NFS gives an exclusive lock only to a writer.
fn open(path: &Path) -> io::Result<File> {
    File::options().append(true).create(true).open(path)
}
