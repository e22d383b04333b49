//! `recursive-read`: a reader-writer lock is read while the same thread or task already reads it.

use interlock_source::{Acquisition, Body, LockClass, LockFamily, Mode, Wait, Workspace};

use crate::context::{Reentry, exclusive_on_either_side};
use crate::finding::place;
use crate::opponents::{Opponent, Opponents};
use crate::{Finding, Level, LintContext, declare_lint};

declare_lint! {
    /// ## What it finds
    /// A read acquisition of a reader-writer lock while the same thread or task holds a read guard of it, where the
    /// library lets a waiting writer go first.
    ///
    /// ## Why it matters
    /// When a writer asks for the lock between the two reads, the second read queues behind the writer, and the
    /// writer waits for the first read: all three hang. `std`, `parking_lot` and `tokio` behave so.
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
    /// It is `deny` when the writer surely runs at the same time on the same lock, and `warn` when it may. One that writes
    /// a lock of the same type, which guards the same type of the workspace, may: a lock that is handed around has a name in
    /// each place. A function that gives out a part of its receiver gives the same part each time:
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
    /// Nobody writes while others read:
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
    /// Where no writer is found, and code outside the workspace might be one, it is a `note`.
    /// Says nothing of locks whose readers never queue behind a writer, such as those of `spin`.
    pub(crate) static LINT = {
        id: "recursive-read",
        level: Level::Warn,
        summary: "a reader-writer lock is read while the same thread already reads it",
    }
}

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    let opponents = Opponents::of(context.workspace);
    findings.extend(context.reentries(may_deadlock).iter().filter_map(|reentry| finding(context.workspace, reentry, &opponents)));
}

/// Whether an acquisition under a guard of the same lock is this lint's matter.
pub(crate) fn may_deadlock(held: &Acquisition, wanted: &Acquisition) -> bool {
    held.family == LockFamily::RwLock
        && wanted.wait != Wait::Never
        && !wanted.reentrant
        && !exclusive_on_either_side(held, wanted)
}

fn finding(workspace: &Workspace, reentry: &Reentry<'_>, opponents: &Opponents<'_>) -> Option<Finding> {
    let class = &reentry.effect.acquisition.lock.class;
    let primary = place(reentry.effect.acquisition.span, &reentry.effect.item);
    let message = format!("`{class}` is read while this thread already reads it");
    let found = Finding::new(&LINT, reentry.certainty.clone(), primary.clone(), message)
        .because(place(reentry.held.acquisition.span, &reentry.body.item), reentry.held_message())
        .through_held(reentry.held)
        .through(&reentry.effect.chain)
        .about([class])
        .with_help(reentry.help())
        .at_most(reentry.level());
    let own = (reentry.body, reentry.effect.begins_at(), reentry.around);
    let writes = |wanted: &Acquisition| wanted.mode == Mode::Exclusive;
    let is_apart = |writer: &Body| !workspace.have_common_dominator(reentry.body.id, writer.id);
    let apart = opponents.of_guard_among(own, &reentry.held.acquisition, |writer, wanted| writes(wanted) && is_apart(writer));
    let is_named = apart.is_named();
    let opponent = if is_named { apart } else { opponents.of_guard(own, &reentry.held.acquisition, writes) };
    // A writer on the reader's own call path needs a second run of it. That is one doubt, as is a writer who may not be there,
    // and two are one too many.
    let needs_two_runs = !is_named && opponent.is_named();
    let n_doubts = reentry.n_doubts + usize::from(needs_two_runs);
    let is_doubtful = (n_doubts > 0 && matches!(opponent, Opponent::Perhaps(_))) || n_doubts > 1;
    let found = if needs_two_runs { found.at_most(Level::Warn) } else { found };
    // Whoever gives a function its lock may write it, and so does the other end of a channel.
    let is_unwritten = matches!(opponent, Opponent::Perhaps(None))
        && !opponents.may_write(&reentry.held.acquisition)
        && !workspace.is_reader(&reentry.held.acquisition.lock_type)
        && (matches!(class, LockClass::Field { .. }) || workspace.is_called(reentry.body.id));
    let found = if is_doubtful || is_unwritten { found.at_most(Level::Note) } else { found };
    let found = found.against(opponent, "waits between the two reads, for the first of them")?;
    Some(found.because(primary, "this read queues behind a writer that waits for the other one: all of them hang"))
}
