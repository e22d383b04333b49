//! `temporary-guard-extended`: a temporary guard outlives its last use and is still held while the
//! code waits.

use std::collections::{BTreeMap, BTreeSet};

use interlock_source::{
    Acquisition, Body, Construct, Effect, Held, LockClass, LockFamily, PointKind, Span, Wait,
    Workspace,
};

use crate::findings::context::exclusive_on_either_side;
use crate::findings::finding::{Finding, place};
use crate::queries::opponents::{Opponent, Opponents};
use crate::rules::{
    dashmap_guard_reentry, dashmap_mutation_in_iteration, guard_across_await, lock_order_inversion,
    recursive_read, reentrant_lock,
};
use crate::{Certainty, Level, LintContext, Subject, declare_lint};

declare_lint! {
    /// ## What it finds
    /// A temporary guard of a contended lock outlives its last use. It is created in a `match`,
    /// `if let`, `while let` or `for` head, an argument, a receiver or a block tail. While it
    /// lives, the code does something slow:
    ///
    /// - it awaits, and the guard belongs to an async lock;
    /// - it takes another lock deep in a call chain; or
    /// - it takes a lock that other code holds while waiting.
    ///
    /// If the guard is in an argument or receiver, locks taken in callees do not count.
    ///
    /// ## Why it matters
    /// The lock looks held for one expression but stays held for the whole `match`, loop or call.
    /// The level is `warn` if a task waiting for the lock blocks its worker thread, otherwise
    /// `note`.
    ///
    /// ## Fires
    /// ```rust,fires
    /// use std::collections::VecDeque;
    /// use std::sync::Mutex;
    /// struct Job(u64);
    /// struct Pool { queue: Mutex<VecDeque<Job>>, done: Mutex<Vec<u64>>, names: Mutex<Vec<String>> }
    /// impl Pool {
    ///     fn step(&self) {
    ///         if let Some(job) = self.queue.lock().unwrap().pop_front() {
    ///                                     //^^^^^^ the guard of `example::Pool::queue` is kept through this `if let`
    ///                                     //^^^^^^ `lock` waits for it meanwhile
    ///             self.finish(job);
    ///                //^^^^^^^^^^^ calls `example::Pool::finish`
    ///         }
    ///     }
    ///     fn finish(&self, job: Job) {
    ///         self.done.lock().unwrap().push(job.0);
    ///                 //^^^^^^ `example::Pool::done` is acquired meanwhile
    ///     }
    ///     fn show(&self) -> usize {
    ///         let done = self.done.lock().unwrap();
    ///         done.len() + self.names.lock().unwrap().len()
    ///     }
    /// }
    /// ```
    ///
    /// An async lock stays held in an arm that does not use it:
    ///
    /// ```rust,fires
    /// use std::collections::HashMap;
    /// use tokio::sync::Mutex;
    /// async fn load(id: u64) -> String { tokio::task::yield_now().await; id.to_string() }
    /// async fn name(names: &Mutex<HashMap<u64, String>>, id: u64) -> String {
    ///     match names.lock().await.get(&id) {
    ///               //^^^^^^ the guard of `example::name::names` is kept through an arm of this `match`
    ///               //^^^^^^ `lock` waits for it meanwhile
    ///         Some(name) => name.clone(),
    ///         None => load(id).await,
    ///                        //^^^^^ the task may be suspended meanwhile
    ///     }
    /// }
    /// ```
    ///
    /// ## Silent
    /// ```rust,silent
    /// use std::collections::VecDeque;
    /// use std::sync::Mutex;
    /// struct Pool { queue: Mutex<VecDeque<u64>>, done: Mutex<Vec<u64>> }
    /// impl Pool {
    ///     fn step(&self) {
    ///         let job = self.queue.lock().unwrap().pop_front();
    ///         if let Some(job) = job {
    ///             self.done.lock().unwrap().push(job);
    ///         }
    ///     }
    /// }
    /// ```
    ///
    /// The other lock is only held briefly:
    ///
    /// ```rust,silent
    /// use std::collections::VecDeque;
    /// use std::sync::Mutex;
    /// struct Pool { queue: Mutex<VecDeque<u64>>, done: Mutex<Vec<u64>> }
    /// impl Pool {
    ///     fn step(&self) {
    ///         if let Some(job) = self.queue.lock().unwrap().pop_front() {
    ///             self.done.lock().unwrap().push(job);
    ///         }
    ///     }
    /// }
    /// ```
    ///
    /// The lock is visibly held for one call:
    ///
    /// ```rust,silent
    /// use std::sync::Mutex;
    /// struct Pool { size: Mutex<usize>, done: Mutex<Vec<u64>>, names: Mutex<Vec<String>> }
    /// impl Pool {
    ///     fn step(&self) {
    ///         self.shrink(self.size.lock().unwrap().clone());
    ///     }
    ///     fn shrink(&self, size: usize) {
    ///         self.done.lock().unwrap().truncate(size);
    ///     }
    ///     fn show(&self) -> usize {
    ///         let done = self.done.lock().unwrap();
    ///         done.len() + self.names.lock().unwrap().len()
    ///     }
    /// }
    /// ```
    ///
    /// The binding borrows the guarded data:
    ///
    /// ```rust,silent
    /// use std::collections::HashMap;
    /// use std::sync::Mutex;
    /// struct Names { names: Mutex<HashMap<u64, String>>, shown: Mutex<Vec<String>> }
    /// impl Names {
    ///     fn show(&self, id: u64) {
    ///         if let Some(name) = self.names.lock().unwrap().get(&id) {
    ///             self.shown.lock().unwrap().push(name.clone());
    ///         }
    ///     }
    /// }
    /// ```
    ///
    /// ## Limits
    /// Guards reported by `reentrant-lock`, `recursive-read`, the `dashmap-*` lints,
    /// `guard-across-await` or `lock-order-inversion` are skipped. A value's type shows whether it
    /// borrows from the guard, so nothing is reported if that type is unknown.
    pub(crate) static LINT = {
        id: "temporary-guard-extended",
        level: Level::Warn,
        summary: "a temporary guard is kept by the construct around it while another lock is waited for",
        subject: Subject::ANY_LOCK,
    }
}

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    let reported = reported_by_other_lints(context);
    let slow = slow_locks(context);
    let mut guards: BTreeMap<GuardKey, Extended<'_>> = BTreeMap::new();

    for (body, point) in context.points() {
        for held in point.held.iter().filter(|held| protects(held)) {
            let Some(construct) = held.extended_by else {
                continue;
            };
            if reported.contains(&guard_key(&body.item, held)) {
                continue;
            }

            let mut note = |reason| {
                keep_best(
                    &mut guards,
                    Extended {
                        body,
                        held,
                        construct,
                        reason,
                    },
                )
            };
            match point.kind {
                PointKind::Await { at } if !held.acquisition.blocking_guard => {
                    note(Reason::Suspended(at))
                }
                _ => {}
            }
            // If the guard is an argument or receiver of a call, the reader can see that it is held
            // during that call.
            let is_seen = matches!(construct, Construct::Argument | Construct::Receiver);
            let effects = context.workspace.effects(body, point).into_iter();
            let long = |effect: &Effect| {
                let is_slow = slow.contains(&effect.acquisition.lock.class);
                if is_seen {
                    is_slow && effect.chain.is_empty()
                } else {
                    is_slow || effect.chain.len() >= LONG_CALL_CHAIN
                }
            };
            let waits = effects.filter(|effect| {
                waits_for_other_lock(held, effect) && effect.is_under(held) && long(effect)
            });
            waits.for_each(|effect| note(Reason::Acquired(effect)));
        }
    }

    let opponents = Opponents::of(context.workspace);
    findings.extend(
        guards
            .into_values()
            .filter_map(|extended| extended.reported(context.workspace, &opponents)),
    );
}

/// Returns the locks that some code holds across an await point or while acquiring another lock.
fn slow_locks<'a>(context: &'a LintContext<'_>) -> BTreeSet<&'a LockClass> {
    let suspended = context
        .points()
        .filter(|(body, point)| !body.is_test && matches!(point.kind, PointKind::Await { .. }));
    let suspended = suspended.flat_map(|(_, point)| &point.held);
    let nested = context.graph.edges.iter().map(|edge| &edge.held);
    suspended
        .chain(nested)
        .map(|held| &held.acquisition.lock.class)
        .collect()
}

/// The minimum length of a call chain that counts as long-running work.
const LONG_CALL_CHAIN: usize = 3;

/// Identifies a guard by its function and the span where that function obtains it.
type GuardKey = (String, Span);

fn guard_key(item: &str, held: &Held) -> GuardKey {
    (item.to_owned(), origin(held))
}

/// Returns the span of the acquisition, or of the call that returned the guard.
fn origin(held: &Held) -> Span {
    held.chain
        .first()
        .map_or(held.acquisition.span, |step| step.span)
}

/// Returns `true` if the guard marks a critical section: it belongs to a mutex, reader-writer lock
/// or concurrent map.
fn protects(held: &Held) -> bool {
    matches!(
        held.acquisition.family,
        LockFamily::Mutex | LockFamily::RwLock | LockFamily::Map
    )
}

/// Returns `true` if `effect` waits for a different lock than `held`. Other lints cover the same
/// lock.
fn waits_for_other_lock(held: &Held, effect: &Effect) -> bool {
    let wanted = &effect.acquisition;
    wanted.wait != Wait::Never
        && wanted.family != LockFamily::Cell
        && wanted.lock.class != held.acquisition.lock.class
}

/// Returns the guards that a more serious lint already reports, since one fix resolves both
/// findings.
fn reported_by_other_lints(context: &LintContext<'_>) -> BTreeSet<GuardKey> {
    let is_on = |lint| context.config.level(lint) > Level::Allow;
    let again = |held: &Acquisition, wanted: &Acquisition| {
        (is_on(&reentrant_lock::LINT) && reentrant_lock::deadlocks(held, wanted))
            || (is_on(&recursive_read::LINT) && recursive_read::may_deadlock(held, wanted))
            || (is_on(&dashmap_guard_reentry::LINT)
                && dashmap_guard_reentry::may_deadlock(held, wanted))
            || (is_on(&dashmap_mutation_in_iteration::LINT)
                && dashmap_mutation_in_iteration::mutates(held, wanted))
    };
    let again = context.reentries(again);
    let mut reported: BTreeSet<GuardKey> = again
        .iter()
        .map(|reentry| guard_key(&reentry.body.item, reentry.held))
        .collect();
    if is_on(&guard_across_await::LINT) {
        for (body, point) in context
            .points()
            .filter(|(_, point)| matches!(point.kind, PointKind::Await { .. }))
        {
            let blocking = point
                .held
                .iter()
                .filter(|held| held.acquisition.blocking_guard);
            reported.extend(blocking.map(|held| guard_key(&body.item, held)));
        }
    }
    if is_on(&lock_order_inversion::LINT) {
        reported.extend(
            lock_order_inversion::reported_edges(context)
                .map(|edge| guard_key(&edge.item, &edge.held)),
        );
    }
    reported
}

/// A guard that is held too long, with the reason why that matters.
#[derive(Clone)]
struct Extended<'a> {
    body: &'a Body,
    held: &'a Held,
    construct: Construct,
    reason: Reason,
}

#[derive(Clone)]
enum Reason {
    /// The task may be suspended here.
    Suspended(Span),
    /// The code waits for another lock.
    Acquired(Effect),
}

/// Records `extended`, unless its guard already has a better reason to be reported. A more certain
/// reason is better, then a shorter call chain. An await ranks before an acquisition.
fn keep_best<'a>(guards: &mut BTreeMap<GuardKey, Extended<'a>>, extended: Extended<'a>) {
    let key = guard_key(&extended.body.item, extended.held);
    if guards
        .get(&key)
        .is_none_or(|known| extended.rank() < known.rank())
    {
        guards.insert(key, extended);
    }
}

impl Extended<'_> {
    fn rank(&self) -> (bool, bool, usize) {
        match &self.reason {
            Reason::Suspended(_) => (!self.held.must, false, 0),
            Reason::Acquired(effect) => (
                !self.held.must,
                effect.assumed.is_some(),
                1 + effect.chain.len(),
            ),
        }
    }

    fn certainty(&self, workspace: &Workspace) -> Certainty {
        let assumed = match &self.reason {
            Reason::Acquired(effect) => workspace.assumption_of(effect),
            Reason::Suspended(_) => None,
        };
        if !self.held.must {
            Certainty::Assumed("the guard is held on some of the paths to here".to_owned())
        } else if let Some(assumption) = assumed {
            Certainty::Assumed(assumption)
        } else {
            Certainty::Derived
        }
    }

    /// Returns the finding if other code waits for the guard's lock. Returns `None` if both the
    /// waiting code and the finding itself are uncertain.
    fn reported(self, workspace: &Workspace, opponents: &Opponents<'_>) -> Option<Finding> {
        let held = &self.held.acquisition;
        let at = match &self.reason {
            Reason::Suspended(at) => *at,
            Reason::Acquired(effect) => effect.begins_at(),
        };
        let opponent = opponents.of_guard((self.body, at, &[]), held, |wanted| {
            exclusive_on_either_side(held, wanted)
        });
        if matches!(opponent, Opponent::Perhaps(_) | Opponent::OtherObject(_))
            && self.certainty(workspace) != Certainty::Derived
        {
            return None;
        }
        let level = if held.blocking_guard && blocks_worker_thread(&opponent) {
            Level::Warn
        } else {
            Level::Note
        };
        let found = self
            .finding(workspace)
            .against(opponent, "waits for it meanwhile")?;
        Some(found.capped(level, "the other party is only delayed"))
    }

    fn finding(self, workspace: &Workspace) -> Finding {
        let (body, held) = (self.body, self.held);
        let class = &held.acquisition.lock.class;
        let message = format!("the guard of `{class}` is kept {}", kept(self.construct));
        let primary = place(origin(held), &body.item);
        let found = Finding::new(&LINT, self.certainty(workspace), primary.clone(), message)
            .because(primary, "the guard is a temporary of this expression")
            .through_held(held)
            .about([class])
            .with_help(help(self.construct));
        match &self.reason {
            Reason::Suspended(at) => found.because(
                place(*at, &body.item),
                "the task may be suspended meanwhile",
            ),
            Reason::Acquired(effect) => {
                let class = &effect.acquisition.lock.class;
                let there = place(effect.acquisition.span, &effect.item);
                found
                    .through(&effect.chain)
                    .because(there, format!("`{class}` is acquired meanwhile"))
            }
        }
    }
}

/// Returns `true` if the code that competes for the lock is a separate task, and so blocks a worker
/// thread while it waits.
fn blocks_worker_thread(opponent: &Opponent) -> bool {
    match opponent {
        Opponent::Surely(Some(party))
        | Opponent::Perhaps(Some(party))
        | Opponent::OtherObject(party) => party.is_task && party.is_apart,
        Opponent::Surely(None) => true,
        Opponent::Perhaps(None)
        | Opponent::Nobody
        | Opponent::ExclusiveBorrowers
        | Opponent::InTest => false,
    }
}

fn kept(construct: Construct) -> &'static str {
    match construct {
        Construct::Match => "through this `match`, though what is matched borrows nothing of it",
        Construct::Arm => "through an arm of this `match` that uses nothing of it",
        Construct::IfLet => "through this `if let`, though what it binds borrows nothing of it",
        Construct::Else => "through the `else` of this `if let`, which uses nothing of it",
        Construct::WhileLet => {
            "through each turn of this `while let`, though what it binds borrows nothing of it"
        }
        Construct::For => "through this `for`, though what it iterates borrows nothing of it",
        Construct::Argument | Construct::Receiver => {
            "to the end of this statement, though what is taken out of it borrows nothing"
        }
        Construct::Tail => {
            "to the end of this block, though the block's value does not borrow from it"
        }
    }
}

fn help(construct: Construct) -> &'static str {
    match construct {
        Construct::Else => {
            "bind what is needed with `let` first; from edition 2024 on, the guard is \
             dropped before `else`"
        }
        Construct::Tail => {
            "bind the value with `let` first; from edition 2024 on, a tail's temporaries are dropped before the variables"
        }
        _ => "bind the value with `let` first: the guard is dropped at the end of that statement",
    }
}
