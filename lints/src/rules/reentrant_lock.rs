//! `reentrant-lock`: a lock is acquired while the same thread or task already holds it.

use interlock_source::{Acquisition, LockFamily, Mode, Wait};

use crate::context::{Reentry, exclusive_on_either_side};
use crate::finding::{from_guard, place};
use crate::{Finding, Level, LintContext, declare_lint};

declare_lint! {
    /// ## What it finds
    /// An acquisition of a mutex or reader-writer lock while the same thread or task holds that lock,
    /// exclusively on either side: in one function, or through calls.
    ///
    /// ## Why it matters
    /// The second acquisition waits for a guard that only its own thread can release. The thread hangs for ever,
    /// and with it everyone who needs the lock.
    ///
    /// ## Fires
    /// ```rust,fires
    /// use std::sync::Mutex;
    /// struct Node { raft: Mutex<Vec<u8>> }
    /// impl Node {
    ///     fn apply(&self) {
    ///         let mut raft = self.raft.lock().unwrap();
    ///                                //^^^^^^ `self.raft` is locked here, exclusively
    ///         raft.push(self.next());
    ///                      //^^^^^^ calls `example::Node::next`
    ///     }
    ///     fn next(&self) -> u8 {
    ///         self.raft.lock().unwrap().pop().unwrap_or(0)
    ///                 //^^^^^^ `example::Node::raft` is locked while it is already held
    ///     }
    /// }
    /// ```
    ///
    /// A collection keeps the guards that are pushed into it:
    ///
    /// ```rust,fires
    /// use std::sync::Mutex;
    /// struct Node { raft: Mutex<Vec<u8>> }
    /// impl Node {
    ///     fn apply(&self) {
    ///         let mut guards = Vec::new();
    ///         guards.push(self.raft.lock().unwrap());
    ///                             //^^^^^^ `self.raft` is locked here, exclusively
    ///         self.raft.lock().unwrap().push(1);
    ///                 //^^^^^^ `example::Node::raft` is locked while it is already held
    ///     }
    /// }
    /// ```
    ///
    /// ## Silent
    /// ```rust,silent
    /// use std::sync::Mutex;
    /// struct Node { raft: Mutex<Vec<u8>> }
    /// impl Node {
    ///     fn apply(&self) {
    ///         let last = self.raft.lock().unwrap().pop();
    ///         drop(last);
    ///         self.raft.lock().unwrap().push(1);
    ///     }
    /// }
    /// ```
    ///
    /// A loop that locks each element and keeps the guards locks another one each turn:
    ///
    /// ```rust,silent
    /// use std::sync::Mutex;
    /// struct Shards { shards: Vec<Mutex<u8>> }
    /// impl Shards {
    ///     fn sum(&self) -> usize {
    ///         let mut guards = Vec::new();
    ///         for shard in self.shards.iter() {
    ///             guards.push(shard.lock().unwrap());
    ///         }
    ///         guards.len()
    ///     }
    /// }
    /// ```
    ///
    /// ## Limits
    /// Two paths to one object are told apart by their spelling: a lock reached as `self.a` here and through another
    /// owner there is not reported. Two readers are another matter: they deadlock only with a waiting writer.
    pub(crate) static LINT = {
        id: "reentrant-lock",
        level: Level::Deny,
        summary: "a lock is acquired while the same thread or task already holds it",
    }
}

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    findings.extend(context.reentries(deadlocks).iter().map(finding));
}

/// Whether an acquisition under a guard of the same lock is this lint's matter.
pub(crate) fn deadlocks(held: &Acquisition, wanted: &Acquisition) -> bool {
    let is_lock = matches!(held.family, LockFamily::Mutex | LockFamily::RwLock);
    let waits = wanted.wait != Wait::Never && !(wanted.reentrant && wanted.family == LockFamily::Mutex);
    is_lock && waits && exclusive_on_either_side(held, wanted)
}

fn finding(reentry: &Reentry<'_>) -> Finding {
    let wanted = &reentry.effect.acquisition;
    let class = &wanted.lock.class;
    let primary = place(wanted.span, &reentry.effect.item);
    let message = format!("`{class}` is locked while it is already held");
    let (held_at, calls) = from_guard(reentry.held, &reentry.body.item, &reentry.effect.chain);
    let again = Finding::new(&LINT, reentry.certainty.clone(), primary.clone(), message);
    again
        .because(held_at, reentry.held_message())
        .through_held(reentry.held)
        .through(calls)
        .because(primary, "locked again here: it waits for itself")
        .about([class])
        .with_help(reentry.help())
        .at_most(if is_second_lookup(reentry) { Level::Note } else { reentry.level() })
}

/// True if the write stands in the function that gave out the read guard: `get_or_init` writes only what is missing, and a
/// second call finds what the first one made. `recursive-read` reports that call.
fn is_second_lookup(reentry: &Reentry<'_>) -> bool {
    let gave_guard = reentry.held.chain.last().is_some_and(|step| step.callee == reentry.effect.item);
    gave_guard && reentry.held.acquisition.mode == Mode::Shared && reentry.reads_first
}
