//! Computes a summary of each function, closure and async block: the locks that it acquires,
//! directly or through calls. Callees are summarised before their callers.

mod recursion;
mod suspension;

use std::collections::BTreeSet;
use std::sync::Arc;

use rayon::prelude::*;
use rustc_hash::FxHashMap as HashMap;

use crate::analysis::cuts::TruncatedSearches;
use crate::analysis::effects::{AcquisitionView, CallPath, Entries, Entry};
use crate::analysis::guards::callbacks::Callback;
use crate::analysis::guards::orders::{self, Order};
use crate::analysis::guards::solve::{Solved, solve};
use crate::analysis::levels::levels;
use crate::analysis::objects::Objects;
use crate::analysis::positions::Positions;
use crate::analysis::preconditions::{Feasible, Preconditions};
use crate::analysis::substitution::as_called;
use crate::analysis::threads::Declared;
use crate::base::ids::FnId;
use crate::base::locks::{Acquisition, BodyId, LockRef, Wait};
use crate::base::span::Span;
use crate::body::built::BuiltBody;
use crate::body::facts::{Assumption, Call, ChainStep, Dispatch, Effect, Point, PointKind};
use crate::body::flow::graph::{Place, RawBody};
use crate::body::flow::tuples::Part;
use crate::project::conditions::{Condition, Ignored};
use crate::syntax::ir::Name;

/// The maximum number of lock acquisitions stored in one summary. A function with more is recorded
/// as truncated.
const MAX_EFFECTS: usize = 256;
/// The number of bodies solved in one parallel batch before their results are stored.
const BATCH_SIZE: usize = 512;

/// A guard that a body returns.
#[derive(Clone, Debug)]
pub(crate) struct Returned {
    /// The `&mut` parameter that receives the guard, or `None` for the result.
    pub(crate) stored_in: Option<u32>,
    pub(crate) acquisition: Arc<Acquisition>,
    pub(crate) fallible: bool,
    pub(crate) must: bool,
    pub(crate) part: Part,
    pub(crate) chain: Vec<ChainStep>,
}

#[derive(Clone, Debug, Default)]
struct Summary {
    entries: Vec<Entry>,
    returned: Vec<Returned>,
    /// The guards that the function receives as parameters and returns again, as (parameter index,
    /// returned on every path, tuple position in the result).
    returned_params: Vec<(u32, bool, Part)>,
    callbacks: Vec<Callback>,
    /// The cases where one lock is acquired while another is held, and the caller's arguments
    /// decide which locks these are.
    orders: Vec<Order>,
    /// The `Drop` implementations of values that the body creates and returns.
    gives: Vec<FnId>,
    /// `true` if the body never returns, like an unimplemented function. Nothing is then known
    /// about its return value.
    never_returns: bool,
    /// `true` for a future that completes on its first poll, because nothing in it suspends the
    /// task.
    never_suspends: bool,
    /// `true` if the body does nothing but create the future that it returns.
    only_creates_future: bool,
    /// The guards of thread-blocking locks that the body holds at its own await points.
    across_awaits: Vec<Arc<Acquisition>>,
}

/// The arguments of a call that acquires locks, and which of the callee's acquisitions can happen
/// with these arguments.
#[derive(Debug)]
struct CallArgs {
    places: Box<[Place]>,
    feasible: Option<Box<Feasible>>,
}

/// The summaries of all functions, closures and async blocks: mainly the locks that each acquires.
/// Also holds the events that the summaries were computed from.
#[derive(Debug, Default)]
pub(crate) struct Summaries {
    summaries: HashMap<BodyId, Box<Summary>>,
    /// The summary of each body that has none stored.
    empty: Summary,
    pub(crate) positions: Positions,
    /// The path of the function around each body, by position.
    items: Vec<Name>,
    /// The events of each body (acquisitions, calls, awaits and so on), until `take_points` removes
    /// them.
    points: Vec<Vec<Point>>,
    /// The arguments of each call that acquires a lock, keyed by body and point index.
    args: HashMap<(BodyId, u32), CallArgs>,
    /// The bodies whose summaries are incomplete because a size limit was reached.
    pub(crate) truncated: BTreeSet<BodyId>,
    /// For each function that returns a future, the body that polling the future runs.
    yields: HashMap<u32, BodyId>,
    /// Acquisitions in recursive functions that not every execution reaches.
    pub(crate) conditional_acquisitions: BTreeSet<Span>,
    /// The lock acquisitions that only run after an atomic test-and-set, such as
    /// `flag.swap(true, ..)`.
    pub(crate) behind_flags: BTreeSet<Span>,
    /// The checks for false positives that the user switched off with `--without`.
    pub(crate) ignored: Ignored,
    declared: Arc<Declared>,
}

/// The maximum number of functions through which a returned future is followed.
const MAX_FORWARDED_FUTURES: usize = 16;

/// The analysis result of one function, closure or async block, before it is stored in `Summaries`.
struct SolvedBody {
    body: BodyId,
    summary: Summary,
    is_cut_off: bool,
    points: Vec<Point>,
    args: Vec<(u32, CallArgs)>,
}

impl Summaries {
    /// Summarises every function, closure and async block, callees first. Bodies on the same level
    /// of the call graph are analysed in parallel.
    pub(crate) fn compute(
        bodies: &[BuiltBody],
        objects: &Objects,
        declared: &Arc<Declared>,
        ignored: Ignored,
        cuts: &TruncatedSearches,
    ) -> Summaries {
        let mut summaries = Summaries {
            ignored,
            declared: Arc::clone(declared),
            positions: Positions::of(bodies),
            items: bodies.iter().map(|body| body.item).collect(),
            points: vec![Vec::new(); bodies.len()],
            yields: bodies
                .iter()
                .filter_map(|body| Some((body.id.function, body.yields?)))
                .collect(),
            ..Summaries::default()
        };

        for level in levels(bodies, &summaries.positions) {
            for alone in level.alone.chunks(BATCH_SIZE) {
                let found = alone
                    .par_iter()
                    .with_max_len(8)
                    .map(|at| summaries.found(&objects.named(bodies[*at].decode())));
                for found in found.collect::<Vec<SolvedBody>>() {
                    summaries.put(found);
                }
            }
            for group in &level.groups {
                summaries.solve_group(
                    &Vec::from_iter(group.iter().map(|idx| &bodies[*idx])),
                    objects,
                    cuts,
                );
            }
        }
        summaries
    }

    fn summary(&self, body: BodyId) -> &Summary {
        self.summaries.get(&body).map_or(&self.empty, Box::as_ref)
    }

    /// Analyses a body whose callees already have summaries.
    fn found(&self, body: &RawBody) -> SolvedBody {
        let solved = solve(body, self);
        let (summary, is_cut_off) = self.summarised(body.id, Summary::default(), &solved);
        self.kept(body.id, summary, is_cut_off, solved)
    }

    /// Keeps the parts of an analysis result that are needed later: the body's events, and the
    /// arguments of calls that acquire locks.
    fn kept(
        &self,
        body: BodyId,
        summary: Summary,
        is_cut_off: bool,
        mut solved: Solved,
    ) -> SolvedBody {
        let acquires = |target: &BodyId| !self.summary(*target).entries.is_empty();

        let mut args = Vec::new();
        for (at, point) in solved.points.iter().enumerate() {
            let PointKind::Call(call) = &point.kind else {
                continue;
            };
            if call.targets.iter().any(acquires) {
                let at = crate::base::ids::position(at);
                let feasible = solved
                    .feasible
                    .remove(&at)
                    .filter(Feasible::excludes)
                    .map(Box::new);
                args.extend(solved.args.remove(&at).map(|places| {
                    (
                        at,
                        CallArgs {
                            places: places.into(),
                            feasible,
                        },
                    )
                }));
            }
        }

        solved.points.shrink_to_fit();
        SolvedBody {
            body,
            summary,
            is_cut_off,
            points: solved.points,
            args,
        }
    }

    fn put(&mut self, found: SolvedBody) {
        let SolvedBody {
            body,
            summary,
            is_cut_off,
            points,
            args,
        } = found;
        let behind_flag =
            |entry: &&Entry| entry.call_path.length == 0 && entry.needs.passes_test_and_set();
        let spans = summary
            .entries
            .iter()
            .filter(behind_flag)
            .map(|entry| entry.acquisition.span);
        self.behind_flags.extend(spans);
        self.put_summary(body, summary, is_cut_off);
        self.args
            .extend(args.into_iter().map(|(at, args)| ((body, at), args)));
        if let Some(idx) = self.positions.get(body) {
            self.points[idx] = points;
        }
    }

    fn put_summary(&mut self, body: BodyId, mut summary: Summary, is_cut_off: bool) {
        if is_cut_off {
            self.truncated.insert(body);
        }
        // An empty summary is not stored.
        if summary.counts() != [0; 6] {
            summary.entries.shrink_to_fit();
            self.summaries.insert(body, Box::new(summary));
        }
    }

    /// Returns the code that a call target runs. A target may be a placeholder for "the future that
    /// this function returns". It then resolves to that future's async block or function, or to
    /// `None` if that is outside the workspace.
    pub(crate) fn run_by(&self, target: BodyId) -> Option<BodyId> {
        let is_returned = |target: BodyId| target == BodyId::returned_by(target.function);
        let mut at = target;
        // Functions may return each other's futures, possibly in a cycle.
        for _ in 0..MAX_FORWARDED_FUTURES {
            if !is_returned(at) {
                return Some(at);
            }
            at = *self.yields.get(&at.function)?;
        }
        None
    }

    /// Returns `true` if the body belongs to the workspace.
    pub(crate) fn knows(&self, body: BodyId) -> bool {
        self.positions.get(body).is_some()
    }

    /// Removes and returns the points of each body.
    pub(crate) fn take_points(&mut self) -> Vec<Vec<Point>> {
        std::mem::take(&mut self.points)
    }

    /// Returns the summary `before`, extended with the lock acquisitions in `solved`. The flag is
    /// `true` if a size limit made the summary incomplete.
    fn summarised(&self, body: BodyId, before: Summary, solved: &Solved) -> (Summary, bool) {
        let mut entries = Entries::of(before.entries);
        let mut under_guards: Vec<(&Point, u32)> = Vec::new();

        for (at, point) in solved.points.iter().enumerate() {
            let at = crate::base::ids::position(at);
            let feasible = solved.feasible.get(&at);
            let given = solved.given.get(&at).cloned().unwrap_or_default();
            let blocks_thread = solved.blocked_on.contains(&point.span);
            match &point.kind {
                PointKind::Acquire(acquisition) => {
                    let needs = feasible.map(Feasible::here).unwrap_or_default();
                    let entry = entries.add(
                        AcquisitionView::directly(acquisition),
                        CallPath {
                            blocks_thread,
                            ..CallPath::here(point.span, given.ended)
                        },
                        needs,
                    );
                    under_guards.extend((!point.held.is_empty()).then_some((point, entry)));
                }
                PointKind::Call(call) => {
                    let args = solved.args.get(&at).map(Vec::as_slice).unwrap_or_default();
                    for target in &call.targets {
                        for (seen, call_path, needs) in
                            self.through(body, *target, call, args, point.span, feasible)
                        {
                            let call_path = CallPath {
                                ended: given.within(call_path.ended),
                                blocks_thread: blocks_thread || call_path.blocks_thread,
                                ..call_path
                            };
                            let entry = entries.add(seen, call_path, needs);
                            under_guards.extend((!point.held.is_empty()).then_some((point, entry)));
                        }
                    }
                }
                _ => {}
            }
        }

        let mut entries = entries.entries;
        let is_cut_off = solved.is_cut_off || entries.len() > MAX_EFFECTS;
        entries.truncate(MAX_EFFECTS);
        let mut orders = Vec::new();
        for (point, wanted) in under_guards
            .into_iter()
            .filter(|(_, wanted)| (*wanted as usize) < MAX_EFFECTS)
        {
            orders::note(&mut orders, body, point, wanted, &entries);
        }

        let summary = Summary {
            entries,
            returned: solved.returned.clone(),
            returned_params: solved.returned_params.clone(),
            callbacks: solved.callbacks.clone(),
            orders,
            gives: solved.gives.clone(),
            never_returns: !solved.returns,
            never_suspends: solved.never_suspends,
            only_creates_future: solved.only_creates_future,
            across_awaits: suspension::across_awaits(&solved.points),
        };
        (summary, is_cut_off)
    }

    /// Returns the lock acquisitions of the callee `target`, with the caller's arguments in place
    /// of its parameters.
    fn through<'a>(
        &'a self,
        from: BodyId,
        target: BodyId,
        call: &'a Call,
        args: &'a [Place],
        span: Span,
        feasible: Option<&'a Feasible>,
    ) -> impl Iterator<Item = (AcquisitionView<'a>, CallPath, Preconditions)> + 'a {
        let entries = &self.summary(target).entries;
        let assumed = match call.dispatch {
            Dispatch::Trait => Some(Assumption::TraitDispatch),
            Dispatch::Drop => Some(Assumption::Dropped),
            _ => None,
        };
        let callee = as_called(from, target);

        entries.iter().enumerate().filter_map(move |(at, entry)| {
            let at = crate::base::ids::position(at);
            let needs = feasible.map_or_else(
                || Some(Preconditions::default()),
                |feasible| feasible.of_effect(target, at),
            )?;
            let call_path = CallPath {
                span,
                next: Some((target, at)),
                length: entry.call_path.length + 1,
                depth: entry.call_path.depth + 1,
                assumed: assumed.or(entry.call_path.assumed),
                ended: entry.call_path.ended,
                blocks_thread: entry.call_path.blocks_thread,
            };
            // Neither a timeout nor a single poll can interrupt a blocked thread.
            let suspends = entry.acquisition.wait == Wait::Task && !call_path.blocks_thread;
            let is_never_waited = (call.is_bounded && suspends)
                || (call.dispatch == Dispatch::Drop && self.is_own(target, entry));
            let wait = if is_never_waited {
                Wait::Never
            } else {
                entry.acquisition.wait
            };
            Some((
                AcquisitionView::through(&entry.acquisition, wait, args, callee),
                call_path,
                needs,
            ))
        })
    }

    /// Returns `true` if a `Drop` acquires a lock that is part of the dropped value. No guard of
    /// that lock can exist, because it would borrow the value.
    fn is_own(&self, drop: BodyId, entry: &Entry) -> bool {
        let receiver = self.declared.exclusive(drop, &entry.acquisition.lock);
        self.tracks_owners() && receiver.is_some_and(|receiver| receiver.is_part)
    }

    /// Returns the locations of the arguments of the call with index `at` in `body`. The result is
    /// empty if the call acquires no lock.
    pub(crate) fn call_args(&self, body: BodyId, at: u32) -> &[Place] {
        self.args
            .get(&(body, at))
            .map(|handed| &*handed.places)
            .unwrap_or_default()
    }

    pub(crate) fn returned(&self, body: BodyId) -> &[Returned] {
        &self.summary(body).returned
    }

    /// Looks up whether `body` returns the guard that it receives as parameter `param`. If so, the
    /// result has `true` if that happens on every path, and the guard's tuple position.
    pub(crate) fn returned_params(&self, body: BodyId, param: u32) -> Option<(bool, Part)> {
        let found = self
            .summary(body)
            .returned_params
            .iter()
            .find(|(index, ..)| *index == param);
        found.map(|(_, must, part)| (*must, *part))
    }

    /// Returns each call or poll that `body` makes of a closure or future received as a parameter.
    /// For a closure, this includes parameters of the enclosing function.
    pub(crate) fn callbacks(&self, body: BodyId) -> &[Callback] {
        &self.summary(body).callbacks
    }

    /// Returns the cases where `body` acquires one lock while holding another, and the caller's
    /// arguments decide which locks these are.
    pub(crate) fn orders(&self, body: BodyId) -> &[Order] {
        &self.summary(body).orders
    }

    /// Returns the acquisition at index `at` of a body's summary.
    pub(crate) fn acquisition(&self, body: BodyId, at: u32) -> Option<&Arc<Acquisition>> {
        self.summary(body)
            .entries
            .get(at as usize)
            .map(|entry| &entry.acquisition)
    }

    /// Returns `true` if dropping the result of one of the bodies may run the `Drop` implementation
    /// `drop`.
    pub(crate) fn gives(&self, bodies: &[BodyId], drop: FnId) -> bool {
        let may_give = |summary: &Summary| summary.never_returns || summary.gives.contains(&drop);
        !self.tracks_owners() || bodies.iter().any(|body| may_give(self.summary(*body)))
    }

    /// Returns `true` if none of the `polled` async functions and blocks ever suspends. An empty
    /// list means that the polled code is unknown, and yields `false`.
    pub(crate) fn run_through(&self, polled: &[BodyId]) -> bool {
        let never_suspends = |body: &BodyId| self.summary(*body).never_suspends;
        !polled.is_empty() && polled.iter().all(never_suspends)
    }

    /// Returns `true` if no path through the body returns.
    pub(crate) fn never_returns(&self, body: BodyId) -> bool {
        self.summary(body).never_returns
    }

    /// Returns `true` if only the last owner of a shared value is taken to drop it. The user can
    /// switch this off with `--without owners`.
    pub(crate) fn tracks_owners(&self) -> bool {
        !self.ignored.has(Condition::Owners)
    }

    /// Returns the lock acquisitions of `body` that only happen for certain argument values. Each
    /// entry has the acquisition's index and its preconditions.
    pub(crate) fn needs(&self, body: BodyId) -> impl Iterator<Item = (u32, &Preconditions)> {
        let entries = &self.summary(body).entries;
        let needs = entries
            .iter()
            .enumerate()
            .filter(|(_, entry)| !entry.needs.facts().is_empty());
        needs.map(|(at, entry)| (crate::base::ids::position(at), &entry.needs))
    }

    /// Returns `true` if running the body acquires any lock.
    pub(crate) fn acquires(&self, body: BodyId) -> bool {
        let body = self.run_by(body).and_then(|body| self.summaries.get(&body));
        body.is_some_and(|summary| !summary.entries.is_empty())
    }

    /// Returns `true` if lock acquisitions are ruled out when they contradict a call's arguments or
    /// a branch condition. The user can switch this off with `--without paths`.
    pub(crate) fn is_path_sensitive(&self) -> bool {
        !self.ignored.has(Condition::Paths)
    }

    pub(crate) fn item(&self, body: BodyId) -> Name {
        self.positions
            .get(body)
            .map_or(Name::default(), |idx| self.items[idx])
    }

    /// Returns the acquisitions that happen at a point of a body, with their call chains.
    pub(crate) fn effects_at(
        &self,
        body: BodyId,
        at: u32,
        point: &Point,
        is_wanted: impl Fn(&Acquisition, usize) -> bool,
    ) -> Vec<Effect> {
        let item = self.item(body);
        match &point.kind {
            PointKind::Acquire(acquisition) if is_wanted(acquisition, 0) => {
                let assumed = acquisition.assumption();
                vec![Effect {
                    acquisition: acquisition.clone(),
                    chain: Vec::new(),
                    assumed,
                    item,
                    ended: 0,
                }]
            }
            PointKind::Call(call) => {
                let handed = self.args.get(&(body, at));
                let args = handed.map(|handed| &*handed.places).unwrap_or_default();
                let feasible = handed.and_then(|handed| handed.feasible.as_deref());
                let mut effects = Vec::new();
                for target in &call.targets {
                    for (seen, call_path, _) in
                        self.through(body, *target, call, args, point.span, feasible)
                    {
                        let acquisition = seen.acquisition();
                        if is_wanted(&acquisition, call_path.depth as usize) {
                            effects.push(self.effect(body, acquisition, call_path));
                        }
                    }
                }
                effects
            }
            _ => Vec::new(),
        }
    }

    /// Returns the locks that running a body acquires, without the calls that lead to them.
    pub(crate) fn locks_of(&self, body: BodyId) -> impl Iterator<Item = &LockRef> {
        let entries = self.summary(body).entries.iter();
        entries.map(|entry| &entry.acquisition.lock)
    }

    /// Returns all acquisitions that running a body performs.
    pub(crate) fn effects_of(&self, body: BodyId) -> Vec<Effect> {
        let entries = self.summary(body).entries.iter();
        entries
            .map(|entry| self.effect(body, Arc::clone(&entry.acquisition), entry.call_path))
            .collect()
    }

    fn effect(
        &self,
        body: BodyId,
        acquisition: Arc<Acquisition>,
        mut call_path: CallPath,
    ) -> Effect {
        let mut chain = Vec::with_capacity(call_path.length as usize);
        let (mut at, ended) = (body, call_path.ended);

        while let Some((callee, next)) = call_path.next {
            chain.push(ChainStep {
                span: call_path.span,
                item: self.item(at),
                callee: self.item(callee),
            });
            let Some(found) = self.summary(callee).entries.get(next as usize) else {
                break;
            };
            // Limit the chain's length, because it could be endless among mutually recursive
            // functions.
            if chain.len() > 64 {
                break;
            }
            at = callee;
            call_path = CallPath {
                assumed: call_path.assumed.or(found.call_path.assumed),
                ..found.call_path
            };
        }

        let assumed = call_path.assumed.or(acquisition.assumption());
        Effect {
            acquisition,
            chain,
            assumed,
            item: self.item(at),
            ended,
        }
    }
}

impl Summary {
    fn counts(&self) -> [usize; 6] {
        let n_needs = self
            .entries
            .iter()
            .map(|entry| entry.needs.facts().len())
            .sum();
        [
            n_needs,
            self.entries.len(),
            self.returned.len() + self.returned_params.len(),
            self.callbacks.len(),
            self.orders.len(),
            self.gives.len()
                + usize::from(self.never_returns)
                + usize::from(self.never_suspends)
                + usize::from(self.only_creates_future)
                + self.across_awaits.len(),
        ]
    }
}
