//! The news about the user's files. It cannot wait for a report: the command may be interrupted, and
//! an audit shows no notes of its searches.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use interlock_source::internal::RealPath;

use crate::protocol::note::Note;

static HANDLER: OnceLock<fn(&FileNotice)> = OnceLock::new();

/// The number of paths that a notice names.
const N_NAMED_MAX: usize = 20;

/// Something that has happened to the user's files, or that would have without the tool.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FileNotice {
    /// A passing test's changes are now in the user's files.
    Updated {
        /// The tests' names.
        tests: Vec<String>,
        /// The files, from the workspace's root if they are below it.
        paths: Vec<PathBuf>,
        /// The folder with their old versions.
        replaced: PathBuf,
    },
    /// A passing test's changes are not kept.
    NotUpdated {
        /// The tests' names.
        tests: Vec<String>,
        /// The files.
        paths: Vec<PathBuf>,
        /// The reason, which is only shown.
        reason: String,
    },
    /// The process that made an update was killed. This folder has the old versions of all its files.
    HalfUpdated(PathBuf),
    /// An ordinary build has replaced a file that may have held an edit.
    Regenerated {
        /// The file's own path.
        path: PathBuf,
        /// The place of its old content.
        copy: PathBuf,
    },
    /// The tests get only the variables of cargo's runner, which is this command.
    RunnerSkipped(String),
    /// The run whose changes are kept has printed this.
    Printed(String),
    /// Passing tests would have left these new files.
    NotCreated(Vec<PathBuf>),
    /// An explored program would have changed these files.
    Dropped(Vec<PathBuf>),
    /// Executions have used a server, and files that they wrote are in this directory.
    OutputKept(PathBuf),
    /// The files that a killed command of 0.3.0 had changed are back. This is one of them.
    Recovered(PathBuf),
    /// A file that such a command had changed could not be put back.
    NotPutBack {
        /// The file's own path.
        path: PathBuf,
        /// The place of its old content.
        copy: PathBuf,
    },
    /// Such a command has set aside something that may be the user's, in this place.
    SetAside(PathBuf),
    /// The journal of such a command could not be undone.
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
            FileNotice::Updated {
                tests,
                paths,
                replaced,
            } => write!(
                f,
                "{} {} updated {}; the old content is in {}",
                listed(tests),
                if tests.len() == 1 { "has" } else { "have" },
                listed(paths),
                replaced.display()
            ),
            FileNotice::NotUpdated {
                tests,
                paths,
                reason,
            } => write!(
                f,
                "{} would update {}, but nothing is changed, because {reason}; plain `cargo test` updates \
                 the real files",
                listed(tests),
                listed(paths)
            ),
            FileNotice::HalfUpdated(replaced) => write!(
                f,
                "an update of your files was killed, and may be half done; to take it back, copy the files from {} to your project, and remove those named `.interlock-*`",
                replaced.display()
            ),
            FileNotice::Regenerated { path, copy } => write!(
                f,
                "a build has written {} again; if you had edited it, your version is in {}",
                path.display(),
                copy.display()
            ),
            FileNotice::RunnerSkipped(runner) => write!(
                f,
                "the tests run without your runner `{}`, and get only the variables that it sets; if they need more of it, put it before this command",
                runner.escape_debug()
            ),
            FileNotice::Printed(output) => write!(
                f,
                "the run that has updated your files has printed:\n{output}"
            ),
            FileNotice::NotCreated(paths) => write!(
                f,
                "the tests would have created {}; exploring keeps no new file by itself",
                listed(paths)
            ),
            FileNotice::Dropped(paths) => write!(
                f,
                "the program would have changed {}; exploring keeps none of that",
                listed(paths)
            ),
            FileNotice::OutputKept(folder) => write!(
                f,
                "a server keeps what the executions have told it, also its changes to your files; what \
                 they have written or restored themselves is only in {}",
                folder.display()
            ),
            FileNotice::Recovered(path) => write!(
                f,
                "an earlier run was killed in the middle of a test; the files that it had changed \
                 are put back, among them {}",
                path.display()
            ),
            FileNotice::NotPutBack { path, copy } => write!(
                f,
                "a test has changed {}, which is not put back, because it has changed again since, \
                 is in use or cannot be written; its content from before the test is in {}",
                path.display(),
                copy.display()
            ),
            FileNotice::SetAside(place) => write!(
                f,
                "an earlier run was killed in the middle of a test; files that it had set aside, and \
                 that may be yours, are in {}",
                place.display()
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

/// Returns paths as a notice has them: sorted, and from the workspace's root if they are below it.
pub(crate) fn as_shown<'p>(
    paths: impl IntoIterator<Item = &'p PathBuf>,
    root: &Path,
) -> Vec<PathBuf> {
    let root = root.real_path().unwrap_or_else(|_| root.to_owned());
    let mut paths = Vec::from_iter(paths.into_iter().map(|path| {
        let below = path.strip_prefix(&root).ok();
        below
            .filter(|below| *below != Path::new(""))
            .unwrap_or(path)
            .to_owned()
    }));
    paths.sort_by(|a, b| (a.has_root(), a).cmp(&(b.has_root(), b)));
    paths.dedup();
    paths
}

fn listed<T: AsRef<Path>>(paths: &[T]) -> String {
    // A name may hold anything, even a line break.
    let name = |path: &T| format!("`{}`", path.as_ref().to_string_lossy().escape_debug());
    let mut names = Vec::from_iter(paths.iter().take(N_NAMED_MAX).map(name));
    if paths.len() > N_NAMED_MAX {
        names.push(format!("{} more", paths.len() - N_NAMED_MAX));
    }
    match names.split_last() {
        None => "files".to_owned(),
        Some((only, [])) => only.clone(),
        Some((last, others)) => format!("{} and {last}", others.join(", ")),
    }
}
