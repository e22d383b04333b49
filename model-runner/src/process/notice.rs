//! The news about the user's files. It cannot wait for a report: the command may be interrupted, and
//! an audit shows no notes of its searches.

use std::fmt;
use std::path::PathBuf;
use std::sync::OnceLock;

use crate::protocol::note::Note;

static HANDLER: OnceLock<fn(&FileNotice)> = OnceLock::new();

/// Something that has happened to the user's files under the scheduler, or that may.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FileNotice {
    /// The test of this name is about to start a program, whose changes no journal has.
    StartsProgram(String),
    /// The files that a killed command had changed are back. This is one of them.
    Recovered(PathBuf),
    /// A file that a test has changed could not be put back.
    NotPutBack {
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
    /// The new files of unfinished executions that had started a program are in this directory.
    TemporaryKept(PathBuf),
    /// A journal could not be undone.
    NotUndone {
        /// The journal's directory.
        journal: PathBuf,
        /// The reason, which is only shown.
        error: String,
    },
}

/// Has `handler` called with each notice from now on, on any thread.
pub fn on_file_notice(handler: fn(&FileNotice)) {
    HANDLER.get_or_init(|| handler);
}

impl FileNotice {
    pub(crate) fn tell(&self) {
        if let Some(handler) = HANDLER.get() {
            handler(self);
        }
    }

    pub(crate) fn to_note(&self) -> Note {
        Note::about("files", self.to_string())
    }
}

impl fmt::Display for FileNotice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            FileNotice::StartsProgram(test) => write!(
                f,
                "`{test}` starts another program; files that such a program changes cannot be \
                 put back when an execution fails or is cut short"
            ),
            FileNotice::Recovered(path) => write!(
                f,
                "an earlier run was killed in the middle of a test; the files that it had changed \
                 are put back, among them {}",
                path.display()
            ),
            FileNotice::NotPutBack { path, copy } => write!(
                f,
                "a test has changed {}, which is not put back, because it has changed again since \
                 or cannot be written; its content from before the test is in {}",
                path.display(),
                copy.display()
            ),
            FileNotice::InTheWay { path, copy } => write!(
                f,
                "{} held something that may not be from the test; it is now in {}",
                path.display(),
                copy.display()
            ),
            FileNotice::TemporaryKept(folder) => write!(
                f,
                "a program or a raw system call of the test may have changed your files, so the \
                 test's new files, which may be a backup, are kept in {}",
                folder.display()
            ),
            FileNotice::NotUndone { journal, error } => write!(
                f,
                "failed to put back the files that a test has changed: {error}; their old content \
                 is in {}, and the next run tries again",
                journal.display()
            ),
        }
    }
}
