//! `unawaited-task-handle`: on some path, a task's handle is lost without a wait for the task.

mod calls;
mod collections;
mod dispositions;
mod fields;
mod holders;
mod implicit_waits;
mod outcomes;
mod overwrites;
mod ownership;
mod panics;
mod paths;
mod patterns;
mod races;
mod replacements;
mod state_tests;

use std::collections::BTreeMap;

use interlock_source::internal::{Behaviour, call_does};
use interlock_source::{Node, NodeKind, PointKind};

use self::dispositions::{Cause, Loss};
use self::implicit_waits::is_in_awaited_local_set;
use self::ownership::Ownership;
use crate::findings::finding::{Finding, place_of};
use crate::findings::step::StepKind;
use crate::queries::handle_moves::has_type;
use crate::queries::task_sets::set_spawns;
use crate::{Certainty, Level, LintContext, Subject, declare_lint};

declare_lint! {
    /// ## What it finds
    /// The handle of a task or thread that is lost without a wait, whether or not that does harm.
    /// On every path, a handle must be awaited or joined, returned, or stored in a field that some
    /// code joins. To detach a task on purpose, write `drop(handle)`. The lint reports:
    ///
    /// - a handle that is discarded, or kept in a variable, collection or field that nothing joins;
    /// - a `?`, `return` or `break` that skips the join;
    /// - a handle that a `select!`, timeout or `try_join!` drops when it gives up;
    /// - a field that is awaited only in such a race, or only to make room for the next handle;
    /// - the other handles of a collection, after a `select_all` or a single `pop`;
    /// - an `Option` or map entry that is overwritten or cleared while it may hold a handle;
    /// - an `abort` without a wait, except in `Drop`, which cannot await;
    /// - an aborted task that is awaited only after its replacement has started.
    ///
    /// A handle that is given to unknown code, such as a channel or an unresolved caller, gets a note.
    /// To await a `LocalSet` is a wait for its tasks, and so is a loop that only `is_finished` ends.
    ///
    /// ## Why it matters
    /// Dropping a handle does not stop its task, and hides the task's error or panic. An abort only
    /// asks: the old task may still run when its replacement starts.
    ///
    /// ## Fires
    /// ```rust,fires
    /// async fn save() {}
    /// pub async fn count(text: &str) -> Result<u8, std::num::ParseIntError> {
    ///     let saving = tokio::spawn(save());
    ///                //^^^ this task is not awaited on every path
    ///     let count = text.parse()?;
    ///               //^^^ this leaves without the wait
    ///     saving.await.unwrap();
    ///     Ok(count)
    /// }
    /// ```
    ///
    /// ## Silent
    /// ```rust,silent
    /// async fn save() {}
    /// pub async fn count(text: &str) -> Result<u8, std::num::ParseIntError> {
    ///     let saving = tokio::spawn(save());
    ///     let count = text.parse();
    ///     saving.await.unwrap();
    ///     drop(tokio::spawn(save()));
    ///     count
    /// }
    /// ```
    ///
    /// ## Limits
    /// Tests, examples and benchmarks are not checked. A panic and a `?` that passes on a task's
    /// panic are not paths. Nor is the cancellation of a function that both starts and joins a task.
    /// A join is assumed to run if it depends on a flag that the function changes, on a `match`
    /// guard or tuple pattern, or on an adapter such as `Result::map`. A test for an empty list is
    /// understood as `is_empty()` or `len() == 0`, but not as a `match` on the length.
    ///
    /// A field counts as joined if any function joins it, even if its owner can be dropped without a
    /// call of that function. A race in a loop counts as a join of a field.
    ///
    /// An overwrite is accepted under a key that no caller chooses, in a method that consumes its
    /// object and alone assigns the field, and after a test that may prevent it: one of the field,
    /// of a method's result, or of another field that nearby code changes. So is an insertion
    /// into a local map. A key that is a parameter is assumed to repeat.
    ///
    /// A struct is followed like its handle, unless it has a `Drop` or is put into an `Arc`. Once it is
    /// stored, a join of one of its handles counts for all.
    ///
    /// Code that joins some handles of a collection counts as joining all if it does so in a
    /// closure, with several `pop`s, or in a field. A collection that a loop fills, or that goes to
    /// `select_all`, is taken to hold several handles. The wait for a `LocalSet` need not be on
    /// every path, and is not seen if the set is in a field.
    ///
    /// A `JoinSet` aborts its tasks when it is dropped, so it must be read somewhere, but not on
    /// every path. Scoped threads and the tasks of a `TaskTracker` need no handle. A spawn of a
    /// library without a model is not seen, nor one that is only named, as in `.map(tokio::spawn)`.
    pub(crate) static LINT = {
        id: "unawaited-task-handle",
        level: Level::Allow,
        summary: "a task's handle is neither awaited, nor kept by an owner that joins it, nor dropped on purpose",
        subject: Subject::Tasks,
    }
}

const JOIN_OR_DROP: &str = "await or join the handle; to detach the task on purpose, `drop` it";
const JOIN_IN_OWNER: &str = "join the task when its owner stops, or abort it in `Drop`";

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    let trees = context.workspace.trees();
    let into_sets = set_spawns(context, &trees);
    let mut ownership = Ownership::new(&trees, into_sets.clone());
    let spawns = context
        .production_points()
        .filter(|(_, point)| match &point.kind {
            PointKind::Call(call) => call_does(context.workspace, call, Behaviour::SpawnsOn),
            kind => matches!(kind, PointKind::Spawn(_)),
        })
        .filter_map(|(body, point)| trees.at(body.id, point))
        .filter(|spawn| has_type(*spawn, "JoinHandle"))
        .chain(into_sets);

    // One line may lose the handles of several tasks, and one handle in several ways.
    let mut by_place: BTreeMap<_, (Loss<'_>, Vec<Node<'_>>)> = BTreeMap::new();
    for spawn in spawns {
        let mut losses = ownership.losses(spawn);
        if is_in_awaited_local_set(&trees, spawn) {
            // The set waits in the end, but not before a replacement starts.
            losses.retain(|loss| matches!(loss.cause, Cause::Aborted | Cause::AwaitedLate));
        }
        for loss in losses {
            let place = loss.place.unwrap_or(spawn);
            let (first, spawns) = by_place.entry(place.id()).or_insert((loss, Vec::new()));
            if first.cause.is_undecided() && loss.cause < first.cause {
                (*first, *spawns) = (loss, Vec::new());
            }
            if first.cause == loss.cause && !spawns.contains(&spawn) {
                spawns.push(spawn);
            }
        }
    }
    let places = by_place.into_values();
    findings.extend(places.map(|(loss, spawns)| report(loss, &spawns)));
}

fn report(loss: Loss<'_>, spawns: &[Node<'_>]) -> Finding {
    let (message, step, help) = wording(loss);
    let primary = loss.place.unwrap_or(spawns[0]);
    // The spawns may be alternatives, of which one run takes only one.
    let start = match spawns {
        [_] => "the task starts here",
        _ => "the handle can come from here",
    };
    let mut finding = Finding::new(&LINT, Certainty::Derived, place_of(primary), message)
        .because(place_of(spawns[0]), start)
        .with_help(help);
    if loss.at != primary {
        finding = finding.because(place_of(loss.at), step);
    }
    for spawn in &spawns[1..] {
        finding = finding.with_step(
            StepKind::Further,
            place_of(*spawn),
            "also a possible source of the handle",
        );
    }
    match loss.cause {
        Cause::Unfollowed => finding.capped(Level::Note, "that code may join the task"),
        cause if cause.is_undecided() => {
            finding.capped(Level::Note, "it depends on values that are not known")
        }
        _ => finding,
    }
}

/// Returns the message, the step at which the handle is lost, and the help.
fn wording(loss: Loss<'_>) -> (&'static str, &'static str, &'static str) {
    match loss.cause {
        Cause::Discarded => (
            "the handle of this task is discarded",
            "the handle is dropped here",
            JOIN_OR_DROP,
        ),
        Cause::UnjoinedVariable => (
            "the handle of this task is kept, but never awaited",
            "nothing joins this variable",
            JOIN_OR_DROP,
        ),
        Cause::UnjoinedField => (
            "the handle of this task is stored, but never awaited",
            "nothing in the workspace joins what is stored here",
            JOIN_IN_OWNER,
        ),
        Cause::RacedField => (
            "the handle of this task is stored, but each wait for it can be given up",
            "this wait can end while the task runs",
            JOIN_IN_OWNER,
        ),
        Cause::LastInField => (
            "this task is awaited only if another one replaces it",
            "a new handle is always stored after this, so the last one is never joined",
            JOIN_IN_OWNER,
        ),
        Cause::Rest => (
            "only one of the tasks in this task's collection is awaited",
            "this takes one handle, and the others are dropped",
            "wait for the other handles too, or `drop` them",
        ),
        Cause::AwaitedLate => (
            "this task is aborted, but not awaited before its replacement starts",
            "the task may still run after this",
            "await the old handle first, and then start the new task",
        ),
        Cause::Skipped => (
            "this task is not awaited on every path",
            match loss.at.kind() {
                NodeKind::Binding => "this variable can go out of scope without the wait",
                NodeKind::Call | NodeKind::Select => "no other wait follows if this one gives up",
                _ => "this leaves without the wait",
            },
            "wait for the task on that path too, or `drop` its handle there",
        ),
        Cause::MaybeSkipped => (
            "this task may not be awaited on every path",
            "the task may still need a wait here",
            "check that the task is joined on that path too",
        ),
        Cause::Raced => (
            "this drops a task's handle when it gives up the wait",
            "the wait may be given up here",
            "wait for `&mut handle`; if that loses, abort the task and await it",
        ),
        Cause::Aborted => (
            "this task is aborted, but not awaited",
            "the task may still run after this",
            "await the handle after the abort; if the task may overlap with what follows, `drop` it",
        ),
        Cause::Overwritten => (
            "this drops the handle of a task that may still run",
            "the earlier handle is dropped here",
            "take the earlier handle out first, and await or `drop` it",
        ),
        Cause::Unfollowed => (
            "the handle of this task goes to code that is not followed",
            "the handle is last seen here",
            "check that the task is joined there",
        ),
    }
}
