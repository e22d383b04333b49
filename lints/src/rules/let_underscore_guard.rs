//! `let-underscore-guard`: a guard is acquired only for `_` to drop it.

use interlock_source::internal::{Behaviour, NodeFacts, call_does, node_around};
use interlock_source::{
    Acquisition, Body, BodyKind, Effect, Held, LockFamily, Mode, Node, Point, PointKind, Workspace,
};

use crate::findings::context::exclusive_on_either_side;
use crate::findings::finding::{Finding, place};
use crate::queries::opponents::{Opponent, Opponents};
use crate::{Certainty, Level, LintContext, Subject, declare_lint};

declare_lint! {
    /// ## What it finds
    /// `let _ = m.lock();` or `_ = m.lock();` for any known library: also after `unwrap`, `?` or
    /// `.await`, in a tuple, or through a function that returns a guard.
    ///
    /// ## Why it matters
    /// `_` drops the guard at once, so the following code runs unlocked. `let _guard = m.lock();`
    /// keeps it. A semaphore permit may be requested just to wait, so discarding one is a `note`.
    /// It is `warn` if no code keeps a permit of that semaphore.
    ///
    /// ## Fires
    /// ```rust,fires
    /// struct Ledger { turn: tokio::sync::Mutex<()> }
    /// impl Ledger {
    ///     async fn post(&self) {
    ///         let _ = self.turn.lock().await;
    ///                         //^^^^^^ the guard of `example::Ledger::turn` is dropped at once: `_` keeps nothing
    ///         self.write().await;
    ///     }
    ///     async fn write(&self) {}
    /// }
    /// ```
    ///
    /// A returned guard:
    ///
    /// ```rust,fires
    /// use parking_lot::{Mutex, MutexGuard};
    /// struct Ledger { turn: Mutex<()> }
    /// impl Ledger {
    ///     fn enter(&self) -> MutexGuard<'_, ()> {
    ///         self.turn.lock()
    ///                 //^^^^^^ acquired here
    ///     }
    ///     fn post(&self) {
    ///         let _ = self.enter();
    ///                    //^^^^^^^ the guard of `example::Ledger::turn` is dropped at once
    ///         self.write();
    ///     }
    ///     fn write(&self) {}
    /// }
    /// ```
    ///
    /// The level is `warn` if no concurrent user of the lock is known.
    ///
    /// ## Silent
    /// ```rust,silent
    /// use std::sync::{Condvar, Mutex};
    /// struct Ledger { turn: Mutex<Vec<u8>>, idle: Condvar }
    /// impl Ledger {
    ///     fn post(&self) {
    ///         let _ = self.turn.lock().unwrap().pop();
    ///         let _ = self.turn.try_lock().is_ok();
    ///         let turn = self.turn.lock().unwrap();
    ///         let _ = self.idle.wait(turn);
    ///         let _turn = self.turn.lock().unwrap();
    ///     }
    /// }
    /// ```
    ///
    /// No critical section, or only the wait matters:
    ///
    /// ```rust,silent
    /// use tokio::sync::{Semaphore, watch};
    /// async fn finish(hits: &dashmap::DashMap<String, u64>, key: String, running: &Semaphore, seen: &mut watch::Receiver<u8>) {
    ///     let _ = hits.get(&key);
    ///     let _ = hits.entry(key).or_insert(0);
    ///     let _ = seen.borrow_and_update();
    ///     let _ = running.acquire_many(8).await;
    /// }
    /// ```
    ///
    /// At the end of a block, where a named guard would drop too:
    ///
    /// ```rust,silent
    /// async fn finish(turn: &tokio::sync::Mutex<()>) {
    ///     {
    ///         let _ = turn.lock().await;
    ///     }
    ///     println!("nobody was in the way");
    /// }
    /// async fn ready(running: &tokio::sync::Semaphore) {
    ///     _ = running.acquire().await
    /// }
    /// ```
    ///
    /// A call that does the work itself and also returns a guard:
    ///
    /// ```rust,silent
    /// use std::collections::HashMap;
    /// use parking_lot::{RwLock, RwLockReadGuard};
    /// struct Fonts { loaded: RwLock<HashMap<u8, String>> }
    /// impl Fonts {
    ///     fn load(&self, id: u8) -> RwLockReadGuard<'_, HashMap<u8, String>> {
    ///         self.loaded.write().insert(id, String::new());
    ///         self.loaded.read()
    ///     }
    ///     fn start(&self) {
    ///         let _ = self.load(1);
    ///         println!("ready");
    ///     }
    /// }
    /// ```
    ///
    /// ## Limits
    /// Write `drop(m.lock())` if you only mean to wait. Concurrent map references, `watch` and
    /// `RefCell` borrows, and guards in destructured structs are ignored. A finding is marked
    /// `assumed` if the call may return no guard: a `try_` call, a call in a `should_panic` test,
    /// or `blocking_*` in async code, which panics.
    pub(crate) static LINT = {
        id: "let-underscore-guard",
        level: Level::Deny,
        summary: "a guard is dropped at once because `_` keeps nothing",
        subject: Subject::ANY_LOCK,
    }
}

/// Operations that start no critical section: they read a value, or wait until all tasks have
/// returned their permits.
const NO_SECTION: [&str; 5] = [
    "borrow",
    "borrow_and_update",
    "wait_for",
    "acquire_many",
    "acquire_many_owned",
];

/// Operations that panic when called from async code on a runtime.
const PANICS_IN_ASYNC: [&str; 4] = [
    "blocking_lock",
    "blocking_lock_owned",
    "blocking_read",
    "blocking_write",
];

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    let (opponents, trees) = (Opponents::of(context.workspace), context.workspace.trees());
    for (body, point) in context.points() {
        let PointKind::GuardDiscarded(guard) = &point.kind else {
            continue;
        };
        if protects(&guard.acquisition)
            && !node_around(&trees, body.id, point.span).is_some_and(Node::is_in_last_statement)
            && !writes_under_lock(context.workspace, body, guard)
        {
            let found = finding(guard, body, place(point.span, &body.item));
            let is_permit = guard.acquisition.family == LockFamily::Semaphore;
            findings.push(match is_permit {
                true if all_permits_discarded(context, guard) => {
                    found.capped(Level::Warn, "a permit protects no data")
                }
                true => found.capped(
                    Level::Note,
                    "other code keeps its permits, so this may be meant only to wait for one",
                ),
                false if body.is_test || is_contended(&opponents, body, point, guard) => found,
                false => found.capped(Level::Warn, "no other code is seen to compete for the lock"),
            });
        }
    }
}

/// Returns `true` if the lock certainly has a concurrent user that the guard was meant to exclude.
fn is_contended(opponents: &Opponents<'_>, body: &Body, point: &Point, guard: &Held) -> bool {
    let excludes = |wanted: &Acquisition| exclusive_on_either_side(&guard.acquisition, wanted);
    matches!(
        opponents.of_guard(
            (body, point.span, &point.held),
            &guard.acquisition,
            excludes
        ),
        Opponent::Surely(_)
    )
}

/// Returns `true` if the purpose of the acquisition is to start a critical section.
fn protects(acquisition: &Acquisition) -> bool {
    let keeps_out = matches!(
        acquisition.family,
        LockFamily::Mutex | LockFamily::RwLock | LockFamily::Semaphore
    );
    // Code takes a connection and drops it in order to test the pool.
    let is_pool = acquisition.lock_type.ends_with("::Pool");
    keeps_out && !is_pool && !NO_SECTION.contains(&acquisition.operation.as_str())
}

/// Returns `true` if every permit of the semaphore is dropped at once. Returns `false` for a
/// semaphore that gets `add_permits` calls, because code acquires such a semaphore only to wait for
/// a signal.
fn all_permits_discarded(context: &LintContext<'_>, permit: &Held) -> bool {
    let class = &permit.acquisition.lock.class;
    let (mut n_taken, mut n_discarded) = (0, 0);
    for (_, point) in context.points() {
        match &point.kind {
            PointKind::Acquire(taken) => n_taken += usize::from(taken.lock.class == *class),
            PointKind::GuardDiscarded(guard) => {
                n_discarded += usize::from(guard.acquisition.lock.class == *class)
            }
            PointKind::Call(call)
                if call_does(context.workspace, call, Behaviour::AddsPermits)
                    && point.span.file == permit.acquisition.span.file =>
            {
                return false;
            }
            _ => {}
        }
    }
    n_taken <= n_discarded
}

/// Returns `true` if the call that returns the guard also writes under that lock. The caller may
/// then want only that side effect. Mutexes are excluded, because locking one does not imply a
/// write.
fn writes_under_lock(workspace: &Workspace, body: &Body, guard: &Held) -> bool {
    let Some(call) = guard
        .chain
        .first()
        .filter(|_| guard.acquisition.family == LockFamily::RwLock)
    else {
        return false;
    };
    let is_write = |effect: &Effect| {
        effect.acquisition.mode == Mode::Exclusive
            && effect.acquisition.lock.class == guard.acquisition.lock.class
            // A downgraded guard had write access where it was acquired.
            && (effect.acquisition.span != guard.acquisition.span || guard.acquisition.mode == Mode::Shared)
    };
    let calls = body
        .points
        .iter()
        .filter(|point| point.span == call.span && matches!(point.kind, PointKind::Call(_)));
    calls
        .flat_map(|point| workspace.effects(body, point))
        .any(|effect| is_write(&effect))
}

fn certainty(guard: &Held, body: &Body) -> Certainty {
    let is_async = matches!(body.kind, BodyKind::AsyncFunction | BodyKind::AsyncBlock);
    if !guard.must {
        return Certainty::Assumed("the lock was free, so that there is a guard".to_owned());
    }
    if is_async && PANICS_IN_ASYNC.contains(&guard.acquisition.operation.as_str()) {
        return Certainty::Assumed(
            "no runtime polls this code: the call would panic there".to_owned(),
        );
    }
    if body.is_to_panic {
        return Certainty::Assumed(
            "the call returns, although the test is `#[should_panic]`".to_owned(),
        );
    }
    Certainty::Derived
}

fn finding(guard: &Held, body: &Body, primary: crate::Place) -> Finding {
    let class = &guard.acquisition.lock.class;
    let message = format!("the guard of `{class}` is dropped at once: `_` keeps nothing");
    let found = Finding::new(&LINT, certainty(guard, body), primary, message)
        .about([class])
        .with_help(
            "name it, as `let _guard = ..`, or write `drop(..)` where only the wait is meant",
        );
    match guard.chain.last() {
        Some(last) => found
            .through(&guard.chain)
            .because(place(guard.acquisition.span, &last.callee), "acquired here"),
        None => found,
    }
}
