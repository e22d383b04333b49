//! `guard-across-await`: a blocking guard is live at a suspension point.

use interlock_source::{
    Acquisition, Body, BodyId, BodyKind, ChainStep, Dispatch, Held, Point, PointKind, Span, Workspace,
};

use crate::context::exclusive_on_either_side;
use crate::finding::place;
use crate::opponents::{Opponent, Opponents};
use crate::{Certainty, Finding, Level, LintContext, Place, declare_lint};

declare_lint! {
    /// ## What it finds
    /// A guard of a blocking lock, or a reference into a concurrent map, whose scope contains an `.await`, or in async code
    /// a call that blocks on a future.
    ///
    /// ## Why it matters
    /// The task may be parked while it holds the lock. Another task on the same worker thread that acquires the lock
    /// then blocks the thread that would have resumed the holder: a deadlock without a lock-order cycle.
    ///
    /// ## Fires
    /// ```rust,fires
    /// use std::sync::Mutex;
    /// async fn sync(n: usize) {}
    /// async fn flush(log: &Mutex<Vec<u8>>) {
    ///     let log = log.lock().unwrap();
    ///                 //^^^^^^ guard acquired here
    ///                 //^^^^^^ `lock` waits meanwhile, and blocks the thread that the holder may need to go on
    ///     sync(log.len())
    ///         .await;
    ///        //^^^^^ guard of `example::flush::log` is live across this await point
    /// }
    /// ```
    ///
    /// The other party is another run of the same code there. It is `warn` where it is not certain that both run at the
    /// same time, with the same object.
    ///
    /// A guard of `std` or `parking_lot` keeps its task on one thread: it is `warn`, as only those who wait on that thread,
    /// such as another branch of a `join!`, or in a task that the holder has started itself, surely hang it. In a
    /// function that allows `clippy::await_holding_lock` such a warning is a `note`. It is `warn`, too, where the holder or
    /// the waiter has a thread of its own: the waiter loses time, and nobody hangs.
    ///
    /// It is one level lower where the task is seldom parked with the guard: only some paths hold it, only some
    /// implementations of a trait block, or the await is a `send` on a channel, which suspends only while that is full, and the
    /// waiter does not receive.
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
    /// Nobody waits: nobody writes, or nobody else has the lock meanwhile.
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
    /// What is awaited never waits itself:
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
    /// An `async fn` without code, as `sync` above, is taken for one that will wait. Guards that live in a field of a value
    /// with a lifetime that is not followed are not seen.
    pub(crate) static LINT = {
        id: "guard-across-await",
        level: Level::Deny,
        summary: "a blocking guard is live across an await point",
    }
}

/// Calls that are followed from an await point.
const MAX_CALLS: u32 = 4;

/// Libraries whose guards are not `Send`.
const STAYS_ON_THREAD: [&str; 2] = ["std::", "parking_lot::"];

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    let opponents = Opponents::of(context.workspace);
    for (body, point) in context.points() {
        if !point.held.iter().any(|held| held.acquisition.blocking_guard) {
            continue;
        }
        let Some(parked) = parked(context.workspace, body, point) else { continue };
        for held in point.held.iter().filter(|held| held.acquisition.blocking_guard) {
            let (opponent, harm) = waiting(&opponents, context.workspace, (body, point), held);
            // A reentrant lock lets its own thread pass: only other threads wait.
            let is_doubtful = matches!(opponent, Opponent::Perhaps(_) | Opponent::Elsewhere(_)) || held.acquisition.reentrant;
            if !held.must && is_doubtful {
                // Two doubts are one too many.
                continue;
            }
            let is_rare = !held.must || (parked.is_seldom && harm != Harm::Needed);
            let level = match harm {
                Harm::Needed | Harm::Hang if !is_rare => Level::Deny,
                Harm::Needed | Harm::Hang => Level::Warn,
                Harm::Delay if is_rare => Level::Note,
                _ if !held.must || is_allowed_for_clippy(context.workspace, body) => Level::Note,
                _ => Level::Warn,
            };
            let told = match harm {
                Harm::Delay => "waits meanwhile, on a thread that the holder does not need",
                _ => "waits meanwhile, and blocks the thread that the holder may need to go on",
            };
            findings.extend(finding(body, held, &parked).at_most(level).against(opponent, told));
        }
    }
}

/// True if an await point only sends on channels, itself or in what it calls: it suspends only while one of them is full.
fn waits_only_for_room(workspace: &Workspace, body: &Body, point: &Point, depth: u32) -> bool {
    let PointKind::Await { at } = point.kind else { return false };
    let is_operand = |call: &&Point| {
        matches!(call.kind, PointKind::Call(_) | PointKind::Acquire(_))
            && point.span.range.contains(call.span.range)
            && call.span.range.end <= at.range.end
    };
    let operand = body.points.iter().filter(is_operand).max_by_key(|call| call.span.range.end);
    let Some(PointKind::Call(call)) = operand.map(|operand| &operand.kind) else { return false };
    match call.targets[..] {
        [] => call.path.is_some_and(|path| path.ends_with("Sender>::send") || path.ends_with("Sender::send")),
        [target] if depth < MAX_CALLS => {
            let callee = workspace.body(target);
            let mut awaits = callee.points.iter().filter(|point| matches!(point.kind, PointKind::Await { .. }));
            suspends(callee) && awaits.all(|point| waits_only_for_room(workspace, callee, point, depth + 1))
        }
        _ => false,
    }
}

/// True if the function tells clippy that it holds a guard across an await on purpose.
fn is_allowed_for_clippy(workspace: &Workspace, body: &Body) -> bool {
    let function = workspace.body(BodyId { part: 0, ..body.id });
    let text = workspace.digest_text(function.span);
    let mut allowed = text.split("[ allow (").skip(1).chain(text.split("[ expect (").skip(1));
    allowed.any(|rest| rest.split(')').next().is_some_and(|lints| lints.contains("await_holding_lock")))
}

/// What becomes of those who wait for a guard across an await.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Harm {
    /// The holder may wait for them: all of them hang.
    Needed,
    /// The holder may need their thread: all of them hang.
    Hang,
    /// The same, if they run on the one thread that the holder is bound to.
    Perhaps,
    /// They lose time.
    Delay,
}

/// Who waits for a guard at a point, the most harmful first.
fn waiting(
    opponents: &Opponents<'_>,
    workspace: &Workspace,
    (body, point): (&Body, &Point),
    held: &Held,
) -> (Opponent, Harm) {
    let among = |may_wait: &dyn Fn(&Body) -> bool| {
        let blocks = |body: &Body, wanted: &Acquisition| {
            exclusive_on_either_side(&held.acquisition, wanted) && may_wait(body)
        };
        opponents.of_guard_among((body, point.span, &point.held), &held.acquisition, blocks)
    };
    let starts = |other: &Point| match &other.kind {
        PointKind::Spawn(spawn) if other.held.iter().any(|known| known.acquisition.span == held.acquisition.span) => {
            spawn.body
        }
        _ => None,
    };
    let started: Vec<BodyId> = body.points.iter().filter_map(starts).collect();
    // The holder may wait for what it starts, and for who receives what it sends. Branches of one `join!` have one thread.
    let sends = waits_only_for_room(workspace, body, point, 0);
    let is_needed = |other: &Body| {
        let start = workspace.started_in(other.id);
        start.is_some_and(|start| started.contains(&start)) || workspace.are_joined(body.id, other.id) || (sends && receives(other))
    };
    // The compiler lets no such guard into a task that changes threads.
    let is_bound = STAYS_ON_THREAD.iter().any(|library| held.acquisition.lock_type.starts_with(library));
    let harm = if is_bound { Harm::Perhaps } else { Harm::Hang };
    // A thread of its own, which blocks on its futures, is blocked only by what it runs or starts itself.
    let is_near = |other: &Body| match workspace.is_on_own_thread(body.id) {
        true => {
            let start = workspace.started_in(other.id);
            let starter = start.and_then(|start| workspace.started_in(workspace.body(start).parent?));
            [start, starter].contains(&workspace.started_in(body.id))
        }
        false => !workspace.is_on_own_thread(other.id),
    };
    let by_harm = [(among(&is_needed), Harm::Needed), (among(&is_near), harm), (among(&|_| true), Harm::Delay)];
    let named = by_harm.into_iter().find(|(found, _)| found.is_named());
    named.unwrap_or_else(|| (among(&|_| true), harm))
}

/// Where a task or its thread is parked at a point, and the calls that lead there.
struct Parked {
    place: Place,
    chain: Vec<ChainStep>,
    /// It takes a full channel, or one of several implementations of a trait.
    is_seldom: bool,
}

fn parked(workspace: &Workspace, body: &Body, point: &Point) -> Option<Parked> {
    match &point.kind {
        PointKind::Await { at } => {
            let is_seldom = waits_only_for_room(workspace, body, point, 0);
            Some(Parked { place: place(*at, &body.item), chain: Vec::new(), is_seldom })
        }
        PointKind::Call(call) if is_async(body) => {
            let parked = |target: &BodyId| blocked_on(workspace, (body, point.span), *target, 0);
            let is_seldom = call.dispatch == Dispatch::Trait && !call.targets.iter().all(|one| parked(one).is_some());
            call.targets.iter().find_map(parked).map(|parked| Parked { is_seldom, ..parked })
        }
        _ => None,
    }
}

fn is_async(body: &Body) -> bool {
    matches!(body.kind, BodyKind::AsyncFunction | BodyKind::AsyncBlock)
}

fn receives(body: &Body) -> bool {
    body.points.iter().any(|point| matches!(&point.kind, PointKind::Call(call) if call.name == "recv"))
}

fn suspends(body: &Body) -> bool {
    body.points.iter().any(|point| matches!(point.kind, PointKind::Await { .. }))
}

/// The `block_on` that a function without `await` comes to: it runs a future itself.
fn blocked_on(workspace: &Workspace, (from, at): (&Body, Span), target: BodyId, depth: u32) -> Option<Parked> {
    let callee = workspace.body(target);
    // Where an `async fn` suspends, the point that awaits it says so.
    if is_async(callee) && suspends(callee) || depth == MAX_CALLS {
        return None;
    }
    let step = ChainStep { span: at, item: from.item, callee: callee.item };
    callee.points.iter().find_map(|point| {
        let PointKind::Call(call) = &point.kind else { return None };
        let runs_future = |target: &BodyId| {
            let body = workspace.body(*target);
            is_async(body) && suspends(body)
        };
        let mut found = if call.targets.iter().any(runs_future) {
            Parked { place: place(point.span, &callee.item), chain: Vec::new(), is_seldom: false }
        } else {
            let direct = call.targets.iter().filter(|_| call.dispatch == Dispatch::Direct);
            direct.map(|target| blocked_on(workspace, (callee, point.span), *target, depth + 1)).next()??
        };
        found.chain.insert(0, step.clone());
        Some(found)
    })
}

fn finding(body: &Body, held: &Held, parked: &Parked) -> Finding {
    let certainty = if held.must {
        Certainty::Derived
    } else {
        Certainty::Assumed("the guard is held on some of the paths to here".to_owned())
    };
    let class = &held.acquisition.lock.class;
    let (message, told) = if parked.chain.is_empty() {
        (format!("guard of `{class}` is live across this await point"), "the task may be parked here with the lock")
    } else {
        (format!("guard of `{class}` is live while this thread waits for a future"), "the thread is parked here with the lock")
    };
    let found = Finding::new(&LINT, certainty, parked.place.clone(), message)
        .because(place(held.acquisition.span, &body.item), "guard acquired here")
        .through_held(held)
        .through(&parked.chain)
        .because(parked.place.clone(), told)
        .about([class]);
    match &held.variable {
        Some(variable) => found.with_help(format!("drop `{variable}` before the await, or end its block")),
        None => found.with_help("the guard is a temporary: bind what it yields before the await"),
    }
}
