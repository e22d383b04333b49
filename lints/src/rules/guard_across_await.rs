//! `guard-across-await`: a blocking guard is live at a suspension point.

mod spans;

use interlock_source::internal::{
    Behaviour, CallBudget, Feasibility, allows_lint, call_does, feasibility, runs_another_impl,
};
use interlock_source::{
    Acquisition, Body, BodyId, BodyKind, ChainStep, Dispatch, Held, Point, PointKind, Trees,
    Workspace,
};

use crate::findings::context::exclusive_on_either_side;
use crate::findings::finding::{Finding, place};
use crate::findings::step::StepKind;
use crate::queries::opponents::{Opponent, Opponents};
use crate::{Certainty, Level, LintContext, Place, Subject, declare_lint};

declare_lint! {
    /// ## What it finds
    /// A guard of a blocking lock, or a reference into a concurrent map, is held across an
    /// `.await`, or across a call in async code that blocks on a future. An entered span of `tracing` is
    /// a warning there: it blocks nobody, but other tasks' events are logged in it.
    ///
    /// ## Why it matters
    /// The task may be suspended with the lock held. Another task that wants the lock then blocks
    /// the worker thread that would resume the holder: a deadlock.
    ///
    /// ## Fires
    /// ```rust,fires
    /// use std::sync::Mutex;
    /// async fn sync(n: usize) {}
    /// async fn flush(log: &Mutex<Vec<u8>>) {
    ///     let log = log.lock().unwrap();
    ///                 //^^^^^^ guard acquired here
    ///                 //^^^^^^ `lock` waits meanwhile; if it runs on the holder's thread, both hang
    ///     sync(log.len())
    ///         .await;
    ///        //^^^^^ guard of `example::flush::log` is live across this await point
    /// }
    /// ```
    ///
    /// Here one call of `flush` holds the lock while a second call waits for it. The level drops to
    /// `warn` if the calls might not run concurrently on the same object. It also drops if either
    /// call has its own thread, because the waiting call is then only delayed.
    ///
    /// `std` and `parking_lot` guards pin their task to one thread. The level is then `warn`,
    /// unless the code that waits for the lock runs on that thread (as in `join!`) or was spawned
    /// by that task. Allowing `clippy::await_holding_lock` makes that warning a `note`.
    ///
    /// A finding is reported one level lower if:
    ///
    /// - the guard is held on only some paths;
    /// - only some implementations of the called trait method block; or
    /// - the code awaits a channel `send`, and the receiver is not the task that wants the lock.
    ///
    /// ## Silent
    /// ```rust,silent
    /// use std::sync::Mutex;
    /// async fn sync(n: usize) {}
    /// async fn flush(log: &Mutex<Vec<u8>>) {
    ///     let n = log.lock().unwrap().len();
    ///     sync(n).await;
    ///     let guard = log.lock().unwrap();
    ///     drop(guard);
    ///     sync(n).await;
    /// }
    /// ```
    ///
    /// No writer exists, or the lock is not shared:
    ///
    /// ```rust,silent
    /// use std::sync::{Mutex, RwLock};
    /// async fn sync(n: usize) {}
    /// struct Log { names: RwLock<Vec<u8>>, lines: Mutex<Vec<u8>> }
    /// impl Log {
    ///     async fn show(&self) {
    ///         let names = self.names.read().unwrap();
    ///         sync(names.len()).await;
    ///     }
    ///     async fn close(&mut self) {
    ///         let lines = self.lines.lock().unwrap();
    ///         sync(lines.len()).await;
    ///     }
    /// }
    /// ```
    ///
    /// The awaited function never suspends:
    ///
    /// ```rust,silent
    /// use std::sync::Mutex;
    /// struct Log { lines: Mutex<Vec<u8>>, n_bytes: usize }
    /// impl Log {
    ///     async fn size(&self) -> usize { self.n_bytes }
    ///     async fn show(&self) {
    ///         let lines = self.lines.lock().unwrap();
    ///         println!("{} of {}", lines.len(), self.size().await);
    ///     }
    /// }
    /// ```
    ///
    /// ## Limits
    /// An empty `async fn`, like `sync` above, is assumed to suspend. A guard in a field is missed
    /// if the analysis cannot tell when its owner is dropped.
    pub(crate) static LINT = {
        id: "guard-across-await",
        level: Level::Deny,
        summary: "a blocking guard is live across an await point",
        subject: Subject::ANY_LOCK,
    }
}

/// Libraries whose guards are not `Send`.
const STAYS_ON_THREAD: [&str; 2] = ["std::", "parking_lot::"];

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    let opponents = Opponents::for_lint(context, &LINT);
    let trees = context.workspace.trees();
    for (body, point) in context.production_points() {
        findings.extend(spans::entered_span(&trees, body, point));
    }
    for (body, point) in context.points() {
        for held in point
            .held
            .iter()
            .filter(|held| held.acquisition.blocking_guard)
        {
            let Some(parked) = parked(&trees, held, body, point) else {
                continue;
            };
            let (opponent, harm) = waiting(&opponents, context.workspace, (body, point), held);
            // A reentrant lock does not block its own thread, so only other threads wait.
            let is_doubtful = matches!(opponent, Opponent::Perhaps(_) | Opponent::OtherObject(_))
                || held.acquisition.reentrant;
            if !held.must && is_doubtful {
                // It is uncertain both that the guard is held and that other code waits for it, so
                // report nothing.
                continue;
            }

            let is_rare = !held.must || (parked.parks_rarely && harm != Harm::Needed);
            let level = match harm {
                Harm::Needed | Harm::Hang if !is_rare => Level::Deny,
                Harm::Needed | Harm::Hang => Level::Warn,
                Harm::Delay if is_rare => Level::Note,
                _ if !held.must
                    || allows_lint(context.workspace, body.id, "await_holding_lock") =>
                {
                    Level::Note
                }
                _ => Level::Warn,
            };

            let reason = match harm {
                _ if !held.must => "the guard is held on only some of the paths",
                _ if is_rare => "the await rarely suspends",
                _ if level == Level::Note => "the function allows `clippy::await_holding_lock`",
                Harm::Delay => "the other party is only delayed",
                _ => "the source does not show that the waiter runs on the holder's thread",
            };
            let (kind, step_message) = match harm {
                Harm::Delay => (
                    StepKind::DelayedWaiter,
                    "waits meanwhile, on a thread that the holder does not need",
                ),
                Harm::Perhaps => (
                    StepKind::Plain,
                    "waits meanwhile; if it runs on the holder's thread, both hang",
                ),
                _ => (
                    StepKind::Plain,
                    "waits meanwhile, and blocks the thread that the holder may need to go on",
                ),
            };
            findings.extend(
                finding(body, held, &parked)
                    .capped(level, reason)
                    .against_as(kind, opponent, step_message),
            );
        }
    }
}

/// Returns `true` if the await point only sends on channels, directly or through calls, and so
/// suspends only while a channel is full.
fn only_awaits_channel_send(
    workspace: &Workspace,
    body: &Body,
    point: &Point,
    budget: &CallBudget<'_>,
) -> bool {
    let PointKind::Await { at } = point.kind else {
        return false;
    };
    let is_operand = |call: &&Point| {
        matches!(call.kind, PointKind::Call(_) | PointKind::Acquire(_))
            && point.span.range.contains(call.span.range)
            && call.span.range.end <= at.range.end
    };
    let operand = body
        .points
        .iter()
        .filter(is_operand)
        .max_by_key(|call| call.span.range.end);
    let Some(PointKind::Call(call)) = operand.map(|operand| &operand.kind) else {
        return false;
    };
    match call.targets[..] {
        [] => call
            .path
            .is_some_and(|path| path.ends_with("Sender>::send") || path.ends_with("Sender::send")),
        [target] if let Some(budget) = budget.enter(target) => {
            let callee = workspace.body(target);
            let mut awaits = callee
                .points
                .iter()
                .filter(|point| matches!(point.kind, PointKind::Await { .. }));
            suspends(callee)
                && awaits.all(|point| only_awaits_channel_send(workspace, callee, point, &budget))
        }
        _ => false,
    }
}

/// The consequence for code that waits for a guard held across an await.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Harm {
    /// The holder may depend on the waiter's progress, so both hang.
    Needed,
    /// The holder may need the waiter's thread to resume, so both hang.
    Hang,
    /// Both hang only if the waiter runs on the thread that the holder is pinned to.
    Perhaps,
    /// The waiter is only delayed.
    Delay,
}

/// Searches for other code that waits for `held` while the holder is suspended at `point`. Returns
/// the most harmful candidate and its consequence.
fn waiting(
    opponents: &Opponents<'_>,
    workspace: &Workspace,
    (body, point): (&Body, &Point),
    held: &Held,
) -> (Opponent, Harm) {
    let holder = (body, point.span, &point.held[..]);
    let among = |may_wait: &dyn Fn(&Body) -> bool, harm: Harm| {
        let blocks = |body: &Body, wanted: &Acquisition| {
            exclusive_on_either_side(&held.acquisition, wanted) && may_wait(body)
        };
        let found = opponents.of_guard_among(holder, &held.acquisition, blocks);
        match harm {
            Harm::Needed | Harm::Hang if held.must => {
                let found = opponents.confirmed(found, holder, &held.acquisition, blocks);
                (found, harm)
            }
            _ => (found, harm),
        }
    };

    let starts = |other: &Point| match &other.kind {
        PointKind::Spawn(spawn)
            if other
                .held
                .iter()
                .any(|known| known.acquisition.span == held.acquisition.span) =>
        {
            spawn.body
        }
        _ => None,
    };
    let started: Vec<BodyId> = body.points.iter().filter_map(starts).collect();

    // The holder may depend on tasks that it spawns and on the receiver of its messages. Branches
    // of one `join!` share a thread.
    let sends = only_awaits_channel_send(workspace, body, point, &budget_at(workspace, point));
    let is_needed = |other: &Body| {
        let start = workspace.started_in(other.id);
        start.is_some_and(|start| started.contains(&start))
            || workspace.are_joined(body.id, other.id)
            || (sends && receives(workspace, other))
    };

    // These guards are not `Send`, so the task cannot move between threads.
    let is_bound = STAYS_ON_THREAD
        .iter()
        .any(|library| held.acquisition.lock_type.starts_with(library));
    let harm = if is_bound { Harm::Perhaps } else { Harm::Hang };
    // If the holder runs its futures on a dedicated thread, only code that this thread runs or
    // spawns can block it.
    let is_near = |other: &Body| match workspace.is_on_own_thread(body.id) {
        true => {
            let start = workspace.started_in(other.id);
            let starter =
                start.and_then(|start| workspace.started_in(workspace.body(start).parent?));
            [start, starter].contains(&workspace.started_in(body.id))
        }
        false => !workspace.is_on_own_thread(other.id),
    };

    let by_harm = [
        among(&is_needed, Harm::Needed),
        among(&is_near, harm),
        among(&|_| true, Harm::Delay),
    ];
    let named = by_harm.into_iter().find(|(found, _)| found.is_named());
    named.unwrap_or_else(|| among(&|_| true, harm))
}

/// The location where a task or its thread is parked, and the calls that lead there.
struct Parked {
    place: Place,
    chain: Vec<ChainStep>,
    /// `true` if parking needs a full channel or a particular trait implementation.
    parks_rarely: bool,
    feasibility: Feasibility,
}

fn parked(trees: &Trees<'_>, held: &Held, body: &Body, point: &Point) -> Option<Parked> {
    let budget = budget_at(trees.workspace(), point);
    match &point.kind {
        PointKind::Await { at } => Some(Parked {
            place: place(*at, &body.item),
            chain: Vec::new(),
            parks_rarely: only_awaits_channel_send(trees.workspace(), body, point, &budget),
            feasibility: Feasibility::Possible,
        }),
        PointKind::Call(_) if is_async(body) => {
            blocked_on(trees, held, (body, point), &[], &budget)
        }
        _ => None,
    }
}

fn is_async(body: &Body) -> bool {
    matches!(body.kind, BodyKind::AsyncFunction | BodyKind::AsyncBlock)
}

fn receives(workspace: &Workspace, body: &Body) -> bool {
    body.points
        .iter()
        .any(|point| matches!(&point.kind, PointKind::Call(call) if call_does(workspace, call, Behaviour::Receives)))
}

fn suspends(body: &Body) -> bool {
    body.points
        .iter()
        .any(|point| matches!(point.kind, PointKind::Await { .. }))
}

/// Searches the callees of `point`, to which `outer` leads, for a `block_on`: a call that runs a
/// future from a function without `await`.
fn blocked_on(
    trees: &Trees<'_>,
    held: &Held,
    (from, point): (&Body, &Point),
    outer: &[ChainStep],
    budget: &CallBudget<'_>,
) -> Option<Parked> {
    let PointKind::Call(call) = &point.kind else {
        return None;
    };
    let mut callees = Vec::from_iter(
        call.targets
            .iter()
            .map(|target| trees.workspace().body(*target)),
    );
    let is_future = |callee: &&Body| is_async(callee) && suspends(callee);
    // In the holder itself, a future is reported at the point that awaits it.
    if !outer.is_empty() && callees.iter().any(is_future) {
        let feasibility = feasibility(trees, held, outer, (&from.item, point.span));
        return (feasibility > Feasibility::Impossible).then(|| Parked {
            place: place(point.span, &from.item),
            chain: outer.to_vec(),
            parks_rarely: false,
            feasibility,
        });
    }

    let chain_to = |callee: &Body| {
        [
            outer,
            &[ChainStep {
                span: point.span,
                item: from.item,
                callee: callee.item,
            }],
        ]
        .concat()
    };
    if callees.len() > 1 {
        callees.retain(|callee| !runs_another_impl(trees, &chain_to(callee)));
    }
    let is_certain =
        call.dispatch == Dispatch::Direct || callees.len() == 1 && call.targets.len() > 1;
    if !outer.is_empty() && !is_certain {
        return None;
    }

    let best = |one: Parked, other: Parked| {
        if other.feasibility > one.feasibility {
            other
        } else {
            one
        }
    };
    let found = Vec::from_iter(
        callees
            .iter()
            .filter(|callee| !is_future(callee))
            .filter_map(|callee| {
                let (budget, chain) = (budget.enter(callee.id)?, chain_to(callee));
                callee
                    .points
                    .iter()
                    .filter_map(|inner| blocked_on(trees, held, (callee, inner), &chain, &budget))
                    .reduce(best)
            }),
    );
    let parks_rarely = call.dispatch == Dispatch::Trait && found.len() < callees.len();
    found.into_iter().reduce(best).map(|parked| Parked {
        parks_rarely,
        ..parked
    })
}

fn finding(body: &Body, held: &Held, parked: &Parked) -> Finding {
    let (certainty, unbuilt) = match &parked.feasibility {
        Feasibility::Unbuilt(variant) => (Certainty::Derived, Some(*variant)),
        _ if !held.must => (
            Certainty::Assumed("the guard is held on some of the paths to here".to_owned()),
            None,
        ),
        Feasibility::Undecided(condition) => (Certainty::Assumed(condition.clone()), None),
        _ => (Certainty::Derived, None),
    };
    let class = &held.acquisition.lock.class;
    let (message, step_message) = if parked.chain.is_empty() {
        (
            format!("guard of `{class}` is live across this await point"),
            "the task may be parked here with the lock",
        )
    } else {
        (
            format!("guard of `{class}` is live while this thread waits for a future"),
            "the thread is parked here with the lock",
        )
    };
    let found = Finding::new(&LINT, certainty, parked.place.clone(), message)
        .because(
            place(held.acquisition.span, &body.item),
            "guard acquired here",
        )
        .through_held(held)
        .through(&parked.chain)
        .because(parked.place.clone(), step_message)
        .about([class])
        .needing(unbuilt);
    match &held.variable {
        Some(variable) => found.with_help(format!(
            "drop `{variable}` before the await, or end its block"
        )),
        None => {
            found.with_help("the guard is a temporary: store the value in a `let` before the await")
        }
    }
}

fn budget_at<'w>(workspace: &'w Workspace, point: &Point) -> CallBudget<'w> {
    CallBudget::new(workspace, "awaits", point.span)
}
