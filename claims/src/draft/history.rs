//! Finds the commit of a range that changed a line, so that a claim gets that commit's words.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use interlock_source::{Function, Workspace};

use super::FixCommit;
use crate::events::difference::{ChangedPlace, FunctionChange};

/// One commit of a fix.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Commit {
    /// The commit's id.
    pub id: String,
    /// Its message. The first line is the subject.
    pub message: String,
}

/// One end of a range of commits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Version {
    /// The code with the bug.
    Parent,
    /// The code with the fix.
    Fix,
}

/// The commit that removed each line of the parent, or wrote each line of the fix. The lines that
/// a range leaves alone have no entry.
pub type BlamedLines = BTreeMap<u32, Rc<Commit>>;

/// A function that blames a file, whose path is relative to the workspace.
pub(super) type Blame<'a> = &'a (dyn Fn(Version, &str) -> BlamedLines + Sync);

/// The commits between two versions of a workspace.
pub(super) struct History<'a> {
    workspaces: (&'a Workspace, &'a Workspace),
    blame: Blame<'a>,
    files: RefCell<BTreeMap<(Version, String), Rc<BlamedLines>>>,
    /// The commit that stands for the whole fix.
    pub(super) whole: Rc<Commit>,
}

impl Commit {
    /// Returns the commit that stands for a whole fix.
    #[must_use]
    pub fn of(fix: &FixCommit<'_>) -> Commit {
        Commit {
            id: fix.id.to_owned(),
            message: fix.subject.to_owned(),
        }
    }
}

impl<'a> History<'a> {
    pub(super) fn new(
        workspaces: (&'a Workspace, &'a Workspace),
        fix: &FixCommit<'_>,
        blame: Blame<'a>,
    ) -> History<'a> {
        History {
            workspaces,
            blame,
            files: RefCell::default(),
            whole: Rc::new(Commit::of(fix)),
        }
    }

    /// Returns the commit that changed this very line.
    pub(super) fn at(&self, at: &ChangedPlace) -> Option<Rc<Commit>> {
        let lines = self.lines(version_of(at), &at.place().file);
        lines.get(&at.place().range.start.line).cloned()
    }

    /// Returns the commit that changed a line, or else the nearest line of the function. An event
    /// may well change while its line does not, as when a guard ends before it.
    pub(super) fn near(&self, change: &FunctionChange<'_>, at: &ChangedPlace) -> Rc<Commit> {
        let located = match version_of(at) {
            Version::Parent => change.before,
            Version::Fix => change.after,
        };
        let start = located.map_or(0, |function| function.span.range.start.line);
        let offset = at.place().range.start.line.saturating_sub(start);
        let nearest = |version, workspace: &Workspace, function: Option<&Function>| {
            let span = function?.span;
            let (first, last) = (span.range.start.line, span.range.end.line);
            let lines = self.lines(version, &workspace.file(span.file).path);
            let (_, commit) = lines
                .range(first..=last)
                .min_by_key(|(line, _)| line.abs_diff(first + offset))?;
            Some(Rc::clone(commit))
        };
        self.at(at)
            .or_else(|| nearest(Version::Fix, self.workspaces.1, change.after))
            .or_else(|| nearest(Version::Parent, self.workspaces.0, change.before))
            .unwrap_or_else(|| Rc::clone(&self.whole))
    }

    fn lines(&self, version: Version, file: &str) -> Rc<BlamedLines> {
        let mut files = self.files.borrow_mut();
        let known = files.entry((version, file.to_owned()));
        Rc::clone(known.or_insert_with(|| Rc::new((self.blame)(version, file))))
    }
}

fn version_of(at: &ChangedPlace) -> Version {
    match at {
        ChangedPlace::Old(_) => Version::Parent,
        ChangedPlace::New(_) => Version::Fix,
    }
}
