//! `reentrant-lock`: a lock is acquired while the same thread or task already holds it.

use interlock_source::{Acquisition, LockFamily, Mode, Wait};

use crate::findings::context::{Reentry, exclusive_on_either_side};
use crate::findings::finding::{Finding, from_guard, place};
use crate::queries::joined_tasks::{JoinedTask, joined_tasks};
use crate::{Certainty, Level, LintContext, Subject, declare_lint};

declare_lint! {
    /// ## What it finds
    /// A thread or task acquires a mutex or reader-writer lock that it already holds, directly or
    /// through calls, and either access is exclusive or both are upgradable reads. The holder may
    /// also be a future that `select!` or `timeout` borrows and has stopped polling. A second,
    /// conflicting `RefCell` borrow panics, and is reported if it needs no assumption. A task that
    /// is started and joined under one guard counts as a call, unless
    /// `guard-held-over-blocking-wait` is on and reports it.
    ///
    /// ## Why it matters
    /// The thread waits forever for its own guard, blocking everyone who needs the lock.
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
    /// Guards pushed into a collection stay held:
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
    /// Each iteration locks a different element:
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
    /// One declaration that is reached through two owners is `assumed` to be one lock, unless they
    /// are siblings, parent and child, or one is new. A borrowed future counts only in the handler
    /// of the other branch or of the time-out, until that uses it. For two reads, see
    /// `recursive-read`.
    pub(crate) static LINT = {
        id: "reentrant-lock",
        level: Level::Deny,
        summary: "a lock is acquired while the same thread or task already holds it",
        subject: Subject::Locks(&[LockFamily::Mutex, LockFamily::RwLock], "mutex and no reader-writer lock"),
    }
}

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    findings.extend(context.reentries(deadlocks).iter().map(finding));
    if context
        .config
        .level(&super::guard_held_over_blocking_wait::LINT)
        < Level::Warn
    {
        findings.extend(joined_tasks(context, deadlocks).iter().map(of_joined_task));
    }

    // Programs usually have many small `RefCell`s, so an assumption that two borrows use the same
    // cell is usually wrong.
    let borrows = context.reentries(panics);
    findings.extend(
        borrows
            .iter()
            .filter(|reentry| reentry.n_assumptions == 0)
            .map(finding),
    );
}

/// Returns `true` if borrowing a cell as `wanted` panics while `held` borrows the same cell.
fn panics(held: &Acquisition, wanted: &Acquisition) -> bool {
    held.family == LockFamily::Cell
        && wanted.wait != Wait::Never
        && exclusive_on_either_side(held, wanted)
}

/// Returns `true` if this lint should report the acquisition `wanted` of a lock that `held` already
/// locks.
pub(crate) fn deadlocks(held: &Acquisition, wanted: &Acquisition) -> bool {
    let is_lock = matches!(held.family, LockFamily::Mutex | LockFamily::RwLock);
    let waits =
        wanted.wait != Wait::Never && !(wanted.reentrant && wanted.family == LockFamily::Mutex);
    is_lock
        && waits
        && (exclusive_on_either_side(held, wanted) || (held.upgradable && wanted.upgradable))
}

pub(crate) fn finding(reentry: &Reentry<'_>) -> Finding {
    let wanted = &reentry.effect.acquisition;
    let class = &wanted.lock.class;
    let primary = place(wanted.span, &reentry.effect.item);
    let (message, outcome) = match wanted.family {
        LockFamily::Cell => (
            format!("`{class}` is borrowed while it is already borrowed"),
            "borrowed again here: this panics",
        ),
        _ => (
            format!("`{class}` is locked while it is already held"),
            "locked again here: it waits for itself",
        ),
    };
    let (held_at, calls) = from_guard(reentry.held, &reentry.body.item, &reentry.effect.chain);
    let mut again = Finding::new(&LINT, reentry.certainty.clone(), primary.clone(), message);
    again.implies_deadlock = wanted.family != LockFamily::Cell;
    if reentry.is_left_by_future
        || reentry.is_of_shard()
        || reentry.takes_each && reentry.is_between_lookups()
    {
        again = again.new_in_0_4();
    }
    again
        .because(held_at, reentry.held_message())
        .through_held(reentry.held)
        .through(calls)
        .because(primary, outcome)
        .about([class])
        .needing(reentry.unbuilt)
        .with_help(reentry.help())
        .capped(reentry.level(), Reentry::DOUBT)
        .capped(
            if is_second_lookup(reentry) {
                Level::Note
            } else {
                Level::Deny
            },
            "the first call has already stored the value, so the second need not write it",
        )
}

fn of_joined_task(task: &JoinedTask<'_>) -> Finding {
    let JoinedTask {
        holder,
        held,
        join,
        effect,
    } = task;
    let class = &held.acquisition.lock.class;
    let primary = place(effect.acquisition.span, &effect.item);
    let message = format!("`{class}` is locked by a task that its holder waits for");
    let certainty = Certainty::Assumed("the task reaches this lock before it ends".to_owned());
    Finding::new(&LINT, certainty, primary.clone(), message)
        .because(
            place(held.acquisition.span, &holder.item),
            format!("`{class}` is locked here"),
        )
        .through_held(held)
        .because(place(*join, &holder.item), "waits for the end of the task")
        .through(&effect.chain)
        .because(primary, "the task waits for the lock here")
        .about([class])
        .with_help("release the guard before waiting for the task")
}

/// Returns `true` if a function like `get_or_init` is called again while its returned read guard is
/// still held. Such a function write-locks only if the value is missing, and the first call has
/// already created the value. `recursive-read` reports the second call instead.
fn is_second_lookup(reentry: &Reentry<'_>) -> bool {
    let gave_guard = reentry
        .held
        .chain
        .last()
        .is_some_and(|step| step.callee == reentry.effect.item);
    gave_guard && reentry.held.acquisition.mode == Mode::Shared && reentry.reads_first
}
