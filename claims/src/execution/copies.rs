//! Changed copies of the target, for controls that cannot be applied in memory. The caller makes
//! them, because that takes git and a temporary directory.

use std::path::{Path, PathBuf};
use std::rc::Rc;

use interlock_source::Workspace;

use crate::execution::{Observed, Runner};
use crate::{Method, Restoration, RestoredBug, Status, TestCheck};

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

/// Returns the results of `methods` in a copy that has the old code of a commit or an undo.
pub(crate) fn observe_old_code(
    (runner, copies): (&mut Runner, &mut dyn Copies),
    workspace: &Workspace,
    methods: &[&Method],
    bug: &RestoredBug,
) -> Result<Vec<Observed>, String> {
    let tests = Vec::from_iter(methods.iter().filter_map(|method| method.test()));
    runner.observe_in_copy(methods, Some(bug), || {
        let copy = match &bug.by {
            Restoration::Undo(undo) => {
                copies.files_with_tests(&undo.undone(workspace)?.files(workspace), &tests)
            }
            Restoration::CommitWithTests { revision } => copies.commit_with_tests(revision, &tests),
            Restoration::Commit { revision, files } => {
                copies.change(TreeChange::Commit { revision, files })
            }
            _ => Err("it names no old code".to_owned()),
        };
        Ok(copy?.root)
    })
}

/// Confirms that a model or test whose run has `failed` in a changed copy can pass in a copy. One that
/// needs a file which is not copied would otherwise seem to notice every bug. That takes a build of
/// the unchanged code, unless a run has passed in a copy already.
pub(crate) fn confirm_in_copy(
    (runner, copies): (&mut Runner, &mut dyn Copies),
    method: &Method,
    failed: &Observed,
) -> Result<(), String> {
    if runner.is_in_copy() || failed.search.iter().any(|facts| facts.has_passing_schedule) {
        return Ok(());
    }
    let unchanged = || Ok(copies.change(TreeChange::Files(&[]))?.root);
    let observed = runner.observe_in_copy(&[method], None, unchanged)?;
    if observed.iter().all(|run| run.status == Status::Pass) {
        return Ok(());
    }
    Err(format!(
        "an unchanged copy fails the check that {method}: it may need a file that is not copied"
    ))
}
