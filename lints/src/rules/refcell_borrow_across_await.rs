//! `refcell-borrow-across-await`: a borrow of a `RefCell` is live at a suspension point.

use std::cell::LazyCell;
use std::collections::BTreeSet;

use interlock_source::{Body, Held, LockClass, LockFamily, Overlap, PointKind, Workspace};

use crate::findings::context::blocks;
use crate::findings::finding::{Finding, place};
use crate::queries::sections::{Section, Sections};
use crate::{Certainty, Level, LintContext, Subject, declare_lint};

declare_lint! {
    /// ## What it finds
    /// A borrow of a `RefCell` is live at an `.await`, and other code borrows the cell in a
    /// conflicting way.
    ///
    /// ## Why it matters
    /// Other tasks of the thread run while this one is suspended. Their borrow panics.
    ///
    /// ## Fires
    /// ```rust,fires
    /// pub async fn count(cell: &std::cell::RefCell<u32>) {
    ///     let mut n = cell.borrow_mut();
    ///     tokio::task::yield_now().await;
    ///                            //^^^^^ a borrow of
    ///     *n += 1;
    /// }
    /// ```
    ///
    /// ## Silent
    /// ```rust,silent
    /// pub async fn count(cell: &std::cell::RefCell<u32>) {
    ///     tokio::task::yield_now().await;
    ///     *cell.borrow_mut() += 1;
    /// }
    /// ```
    ///
    /// ## Limits
    /// If the cell is a parameter of a function that the workspace never calls, the caller is
    /// assumed to share it.
    pub(crate) static LINT = {
        id: "refcell-borrow-across-await",
        level: Level::Allow,
        summary: "a borrow of a `RefCell` is live across an await point",
        subject: Subject::Locks(&[LockFamily::Cell], "borrow of a cell"),
    }
}

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    let workspace = context.workspace;
    let trees = workspace.trees();
    let sections = LazyCell::new(|| {
        Sections::of_locks(&trees, |acquisition| acquisition.family == LockFamily::Cell)
    });
    let mut seen = BTreeSet::new();

    for (body, point) in context.production_points() {
        let PointKind::Await { at } = point.kind else {
            continue;
        };
        for held in &point.held {
            let borrow = &held.acquisition;
            if borrow.family != LockFamily::Cell || !seen.insert((body.id, borrow.span)) {
                continue;
            }

            let conflict = sections
                .on(&borrow.lock)
                .filter(|other| conflicts(workspace, body, held, other))
                .min_by_key(|other| other.body.id == body.id);
            let is_borrowed = matches!(borrow.lock.class, LockClass::Param { .. })
                && !workspace.is_called(body.id);
            let (other, step) = match conflict {
                Some(other) => (
                    place(other.point.span, &other.body.item),
                    "another task may borrow it here meanwhile, and panics",
                ),
                None if is_borrowed => (
                    place(body.span, &body.item),
                    "a caller that borrows the cell meanwhile panics",
                ),
                None => continue,
            };

            let class = &borrow.lock.class;
            let message = format!("a borrow of `{class}` is live across this await point");
            let found = Finding::new(&LINT, Certainty::Derived, place(at, &body.item), message)
                .because(place(borrow.span, &body.item), "borrowed here")
                .through_held(held)
                .because(place(at, &body.item), "the task may be suspended here")
                .because(other, step);
            findings.push(
                found
                    .about([class])
                    .with_help("end the borrow before the `.await`"),
            );
        }
    }
}

/// Returns `true` if `other` may run while `body` is suspended, and then panics.
fn conflicts(workspace: &Workspace, body: &Body, held: &Held, other: &Section<'_>) -> bool {
    blocks(&held.acquisition, &other.acquisition)
        && workspace
            .exclusive(body.id, &held.acquisition.lock)
            .is_none_or(|borrow| !borrow.is_part)
        && workspace.runs_concurrently(body.id, other.body.id) != Overlap::Never
}
