//! Changed copies of the target, for controls that cannot be applied in memory. The caller makes
//! them, because that takes git and a temporary directory.

use std::path::{Path, PathBuf};
use std::rc::Rc;

use interlock_source::Workspace;

use crate::TestCheck;

/// A source of changed copies of the target.
pub trait Copies {
    /// Returns a copy of the target with one change. The next call may overwrite it.
    ///
    /// # Errors
    /// The change cannot be made, or changes nothing. The message is a lower-case fragment.
    fn change(&mut self, change: TreeChange<'_>) -> Result<ChangedCopy, String>;

    /// Returns the id of the commit that `revision` names today.
    fn commit(&self, revision: &str) -> Option<String>;

    /// Analyses the copy in `root`, with the settings of the target's first build.
    ///
    /// # Errors
    /// The copy cannot be loaded.
    fn analyse(&self, root: &Path) -> Result<Workspace, String>;

    /// Analyses the target with `files`, or else all, set back to a commit. Nothing will be built, so
    /// only the sources are needed. The result is valid until the next call of any method.
    ///
    /// # Errors
    /// The change cannot be made, changes nothing, or cannot be loaded.
    #[doc(hidden)]
    fn analyse_commit(
        &mut self,
        revision: &str,
        files: &[String],
    ) -> Result<Rc<Workspace>, String> {
        let copy = self.change(TreeChange::Commit { revision, files })?;
        self.analyse(&copy.root).map(Rc::new)
    }

    /// Returns a copy of the target at a commit, with today's code of `tests`.
    ///
    /// # Errors
    /// The copy cannot be made.
    #[doc(hidden)]
    fn commit_with_tests(
        &mut self,
        _revision: &str,
        _tests: &[&TestCheck],
    ) -> Result<ChangedCopy, String> {
        Err("the new tests cannot be added to a copy of the older code".to_owned())
    }

    /// Returns a copy of the target with new texts for `files`, in which only `tests` need to build.
    ///
    /// # Errors
    /// The copy cannot be made.
    #[doc(hidden)]
    fn files_with_tests(
        &mut self,
        files: &[(PathBuf, String)],
        _tests: &[&TestCheck],
    ) -> Result<ChangedCopy, String> {
        self.change(TreeChange::Files(files))
    }
}

/// A change to a copy of the target.
#[derive(Clone, Copy, Debug)]
pub enum TreeChange<'a> {
    /// A unified diff is applied.
    Patch(&'a str),
    /// Files are set back to a commit.
    Commit {
        /// The git revision.
        revision: &'a str,
        /// The files and directories, relative to the workspace. Empty means all.
        files: &'a [String],
    },
    /// Each file, given by its absolute path in the target, gets a new text. An empty list gives an
    /// unchanged copy.
    Files(&'a [(PathBuf, String)]),
}

/// A changed copy of the target.
#[derive(Clone, Debug)]
pub struct ChangedCopy {
    /// The root of the copied workspace.
    pub root: PathBuf,
    /// The id of the commit that files were set back to, if any.
    pub commit: Option<String>,
}
