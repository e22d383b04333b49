//! `recursive-read`: a reader-writer lock is read while the same thread or task already reads it.

use interlock_source::{Acquisition, Body, LockClass, LockFamily, Mode, Wait, Workspace};

use crate::findings::context::{Reentry, exclusive_on_either_side};
use crate::findings::finding::{Finding, place};
use crate::findings::step::{Step, StepKind};
use crate::queries::opponents::{Opponent, Opponents};
use crate::{Certainty, Level, LintContext, Place, Subject, declare_lint};

declare_lint! {
    /// ## What it finds
    /// A thread or task read-locks a reader-writer lock that it already reads, and the library
    /// gives waiting writers priority.
    ///
    /// ## Why it matters
    /// A writer that arrives between two reads waits for the first read and blocks the second. This
    /// deadlocks with `std`, `parking_lot` and `tokio`.
    ///
    /// ## Fires
    /// ```rust,fires
    /// use std::sync::RwLock;
    /// struct Status { terms: RwLock<Vec<u64>> }
    /// impl Status {
    ///     fn term(&self) -> u64 {
    ///         *self.terms.read().unwrap().last().unwrap()
    ///                   //^^^^^^ `example::Status::terms` is read while this thread already reads it
    ///     }
    ///     fn show(&self) -> (usize, u64) {
    ///         let terms = self.terms.read().unwrap();
    ///                              //^^^^^^ `self.terms` is locked here, shared
    ///         (terms.len(), self.term())
    ///                          //^^^^^^ calls `example::Status::term`
    ///     }
    ///     fn vote(&self, term: u64) {
    ///         self.terms.write().unwrap().push(term);
    ///                  //^^^^^^^ `write` waits between the two reads, for the first of them
    ///     }
    /// }
    /// ```
    ///
    /// The level is `deny` if the reader and a writer are seen to run at once, and `warn` if a
    /// concurrent writer is possible. A writer is possible if any code writes a lock of the same
    /// type that guards the same workspace type. A getter is assumed to return the same lock each
    /// time:
    ///
    /// ```rust,fires
    /// use std::sync::{Arc, RwLock};
    /// struct Segment { points: u64 }
    /// enum Slot { Own(Arc<RwLock<Segment>>), Proxy(Arc<RwLock<Segment>>) }
    /// impl Slot {
    ///     fn get(&self) -> Arc<RwLock<Segment>> {
    ///         match self { Slot::Own(own) => own.clone(), Slot::Proxy(proxy) => Arc::clone(proxy) }
    ///     }
    /// }
    /// fn show(slot: &Slot) -> (u64, u64) {
    ///     let lock = slot.get();
    ///     let first = lock.read().unwrap();
    ///                    //^^^^^^ `slot.get()` is locked here, shared
    ///     let again = slot.get();
    ///     let second = again.read().unwrap();
    ///                      //^^^^^^ `example::Slot::get()` is read while this thread already reads it
    ///     (first.points, second.points)
    /// }
    /// fn add(segment: &RwLock<Segment>) {
    ///     segment.write().unwrap().points += 1;
    ///           //^^^^^^^ `write` waits between the two reads, for the first of them
    /// }
    /// ```
    ///
    /// ## Silent
    /// ```rust,silent
    /// use parking_lot::RwLock;
    /// struct Status { terms: RwLock<Vec<u64>> }
    /// impl Status {
    ///     fn show(&self) -> (usize, usize) {
    ///         let terms = self.terms.read();
    ///         let again = self.terms.read_recursive();
    ///         (terms.len(), again.len())
    ///     }
    /// }
    /// ```
    ///
    /// No concurrent writer:
    ///
    /// ```rust,silent
    /// use std::sync::RwLock;
    /// struct Status { terms: RwLock<Vec<u64>> }
    /// impl Status {
    ///     fn show(&self) -> (usize, usize) {
    ///         let terms = self.terms.read().unwrap();
    ///         let again = self.terms.read().unwrap();
    ///         (terms.len(), again.len())
    ///     }
    ///     fn vote(&mut self, term: u64) {
    ///         self.terms.get_mut().unwrap().push(term);
    ///     }
    /// }
    /// ```
    ///
    /// ## Limits
    /// If only code outside the workspace could write, the level is `note`. Locks without writer
    /// priority, such as `spin`'s, are ignored.
    pub(crate) static LINT = {
        id: "recursive-read",
        level: Level::Warn,
        summary: "a reader-writer lock is read while the same thread already reads it",
        subject: Subject::Locks(&[LockFamily::RwLock], "reader-writer lock"),
    }
}

const WRITER_WAITS: &str = "waits between the two reads, for the first of them";

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    let opponents = Opponents::for_lint(context, &LINT);
    findings.extend(
        context
            .reentries(may_deadlock)
            .iter()
            .filter_map(|reentry| finding(context.workspace, reentry, &opponents)),
    );
}

/// Returns `true` if this lint should report the acquisition `wanted` of a lock that `held` already
/// locks.
pub(crate) fn may_deadlock(held: &Acquisition, wanted: &Acquisition) -> bool {
    held.family == LockFamily::RwLock
        && wanted.wait != Wait::Never
        && !wanted.reentrant
        // No writer can queue between an upgradable read and a later read.
        && !held.upgradable
        && !exclusive_on_either_side(held, wanted)
}

pub(crate) fn finding(
    workspace: &Workspace,
    reentry: &Reentry<'_>,
    opponents: &Opponents<'_>,
) -> Option<Finding> {
    let (class, found) = (&reentry.effect.acquisition.lock.class, first_read(reentry));
    let own = (reentry.body, reentry.effect.begins_at(), reentry.around);
    let writes = |wanted: &Acquisition| wanted.mode == Mode::Exclusive;
    let is_apart = |writer: &Body| !workspace.have_common_dominator(reentry.body.id, writer.id);
    let apart = opponents.of_guard_among(own, &reentry.held.acquisition, |writer, wanted| {
        writes(wanted) && is_apart(writer)
    });
    let is_named = apart.is_named();
    let opponent = if is_named {
        apart
    } else {
        opponents.of_guard(own, &reentry.held.acquisition, writes)
    };

    // If the writer is on the reader's own call path, that path must run twice concurrently. That
    // counts as one assumption, and so does an uncertain writer. Two assumptions lower the finding
    // to a note.
    let needs_two_runs = !is_named && opponent.is_named();
    // Two reads in one function are worth fixing anyway, because the first guard is at hand.
    let is_at_hand = reentry.effect.chain.is_empty() && reentry.held.variable.is_some();
    let n_assumptions = reentry.n_assumptions + usize::from(needs_two_runs && !is_at_hand);
    let is_doubtful =
        (n_assumptions > 0 && matches!(opponent, Opponent::Perhaps(_))) || n_assumptions > 1;
    let found = if needs_two_runs {
        found.capped(Level::Warn, "the same code must run twice at once")
    } else {
        found
    };

    // Unseen code may still write the lock: a caller that passes it in, or the other end of a
    // channel.
    let is_unwritten = matches!(opponent, Opponent::Perhaps(None))
        && !opponents.may_write(&reentry.held.acquisition)
        && !workspace.is_reader(&reentry.held.acquisition.lock_type)
        && (matches!(class, LockClass::Field { .. }) || workspace.is_called(reentry.body.id));
    let found = if is_doubtful || is_unwritten {
        found.capped(Level::Note, "no writer is known to run between the reads")
    } else {
        found
    };

    let opponent = if found.level == Level::Deny && found.certainty == Certainty::Derived {
        opponents.confirmed(
            opponent,
            own,
            &reentry.held.acquisition,
            |writer, wanted| writes(wanted) && (!is_named || is_apart(writer)),
        )
    } else {
        opponent
    };
    found.against(opponent, WRITER_WAITS).map(with_second_read)
}

/// Returns the finding for a writer that is known to use the same lock.
pub(crate) fn behind(reentry: &Reentry<'_>, writer: Place) -> Finding {
    with_second_read(first_read(reentry).raised_because(Step::new(
        StepKind::Plain,
        writer,
        format!("a write {WRITER_WAITS}"),
    )))
}

fn first_read(reentry: &Reentry<'_>) -> Finding {
    let class = &reentry.effect.acquisition.lock.class;
    let primary = place(reentry.effect.acquisition.span, &reentry.effect.item);
    let message = format!("`{class}` is read while this thread already reads it");
    Finding::new(&LINT, reentry.certainty.clone(), primary, message)
        .because(
            place(reentry.held.acquisition.span, &reentry.body.item),
            reentry.held_message(),
        )
        .through_held(reentry.held)
        .through(&reentry.effect.chain)
        .about([class])
        .needing(reentry.unbuilt)
        .with_help(reentry.help())
        .capped(reentry.level(), Reentry::DOUBT)
}

fn with_second_read(found: Finding) -> Finding {
    let primary = found.primary.clone();
    found.because(
        primary,
        "this read queues behind a writer that waits for the other one: all of them hang",
    )
}
