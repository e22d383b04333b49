//! What each body does when it runs: acquisitions, also through calls, bottom-up over the call graph.

use std::collections::BTreeSet;
use std::sync::Arc;

use rayon::prelude::*;
use rustc_hash::FxHashMap as HashMap;

use crate::branches::behind_branches;
use crate::built::BuiltBody;
use crate::conditions::{Condition, Ignored};
use crate::effects::{Entries, Entry, Seen, Way};
use crate::facts::{Assumption, Call, ChainStep, Dispatch, Effect, Point, PointKind};
use crate::flow::callbacks::Callback;
use crate::flow::graph::{Place, RawBody};
use crate::flow::orders::{self, Order};
use crate::flow::solve::{Solved, solve};
use crate::flow::tuples::Part;
use crate::ir::Name;
use crate::levels::levels;
use crate::locks::{Acquisition, BodyId, Wait};
use crate::needs::{Feasible, Needs};
use crate::objects::Objects;
use crate::span::Span;
use crate::substitution::as_called;
use crate::threads::Declared;
use crate::types::FnId;

/// Effects kept for one body; more are cut off and counted.
const MAX_EFFECTS: usize = 256;
/// Bodies that are solved before their results are put away.
const BODIES_AT_ONCE: usize = 512;
/// Rounds over a recursive group of bodies.
const MAX_ROUNDS: usize = 8;

/// A guard that a body returns.
#[derive(Clone, Debug)]
pub(crate) struct Returned {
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
    /// Parameters whose guard it returns: whether on every path, and where in its result.
    handed_back: Vec<(u32, bool, Part)>,
    callbacks: Vec<Callback>,
    /// Acquisitions under guards of which the callers decide what they are of.
    orders: Vec<Order>,
    /// `Drop` implementations of what it makes and hands out.
    gives: Vec<FnId>,
    /// It never returns, as a function that is yet to be written: what it would hand out is not known.
    never_returns: bool,
    /// A future that is ready as soon as it is polled: nothing in it suspends the task.
    runs_through: bool,
}

/// What is handed over at a call that acquires something, and which of its effects can happen there.
#[derive(Debug)]
struct Handed {
    places: Box<[Place]>,
    feasible: Option<Box<Feasible>>,
}

/// The summaries of all bodies, and the points that they were made from.
#[derive(Debug, Default)]
pub(crate) struct Summaries {
    summaries: HashMap<BodyId, Box<Summary>>,
    items: HashMap<BodyId, Name>,
    /// The points of each body, until someone takes them.
    points: HashMap<BodyId, Vec<Point>>,
    /// What is handed over at calls that acquire something.
    args: HashMap<(BodyId, u32), Handed>,
    /// Bodies whose effects were cut off.
    pub(crate) truncated: BTreeSet<BodyId>,
    /// What polling the future that a function returns runs.
    yields: HashMap<u32, BodyId>,
    /// Acquisitions of functions that call themselves, as far as not every run comes to them.
    pub(crate) behind_branches: BTreeSet<Span>,
    /// Acquisitions behind a flag that is set when it is asked for.
    pub(crate) behind_flags: BTreeSet<Span>,
    /// Conditions that are switched off.
    pub(crate) ignored: Ignored,
    declared: Arc<Declared>,
}

/// Functions through which one hands on the future of another.
const MAX_HANDED_ON: usize = 16;

/// What solving a body yields, before it is put with the others.
struct Found {
    body: BodyId,
    summary: Summary,
    is_cut_off: bool,
    points: Vec<Point>,
    args: Vec<(u32, Handed)>,
}

impl Summaries {
    /// Solves every body, callees first; those of a level side by side.
    pub(crate) fn compute(
        bodies: &[BuiltBody],
        objects: &Objects,
        declared: &Arc<Declared>,
        ignored: Ignored,
    ) -> Summaries {
        let mut summaries = Summaries {
            ignored,
            declared: Arc::clone(declared),
            ..Summaries::default()
        };
        for body in bodies {
            summaries.items.insert(body.id, body.item.clone());
            summaries
                .yields
                .extend(body.yields.map(|future| (body.id.function, future)));
        }
        for level in levels(bodies) {
            for alone in level.alone.chunks(BODIES_AT_ONCE) {
                let found = alone
                    .par_iter()
                    .map(|at| summaries.found(&objects.named(bodies[*at].decode())));
                for found in found.collect::<Vec<Found>>() {
                    summaries.put(found);
                }
            }
            for group in &level.groups {
                summaries.solve_group(members(bodies, group, objects));
            }
        }
        summaries
    }

    /// Solves a body whose callees have been solved.
    fn found(&self, body: &RawBody) -> Found {
        let solved = solve(body, self);
        let (summary, is_cut_off) = self.summarised(body.id, Summary::default(), &solved);
        self.kept(body.id, summary, is_cut_off, solved)
    }

    /// Solves bodies that call each other until nothing is new.
    fn solve_group(&mut self, group: Vec<RawBody>) {
        let mut solved: HashMap<BodyId, Solved> = HashMap::default();
        for _ in 0..MAX_ROUNDS {
            let mut changed = false;
            for body in &group {
                let found = solve(body, self);
                changed |= self.summarise(body.id, &found);
                solved.insert(body.id, found);
            }
            if !changed {
                break;
            }
        }
        for body in &group {
            self.behind_branches.extend(behind_branches(body));
            let summary = *self.summaries.get(&body.id).cloned().unwrap_or_default();
            let found = self.kept(
                body.id,
                summary,
                false,
                solved.remove(&body.id).unwrap_or_default(),
            );
            self.put(found);
        }
    }

    /// Adds what the points of a body do to its summary; whether that is new.
    fn summarise(&mut self, body: BodyId, solved: &Solved) -> bool {
        let before = *self.summaries.remove(&body).unwrap_or_default();
        let n_before = before.counts();
        let (summary, is_cut_off) = self.summarised(body, before, solved);
        let changed = n_before != summary.counts();
        self.put_summary(body, summary, is_cut_off);
        changed
    }

    /// The points of a body, and of its arguments those that an effect is seen through.
    fn kept(&self, body: BodyId, summary: Summary, is_cut_off: bool, mut solved: Solved) -> Found {
        let acquires = |target| {
            self.summaries
                .get(target)
                .is_some_and(|summary| !summary.entries.is_empty())
        };
        let mut args = Vec::new();
        for (at, point) in solved.points.iter().enumerate() {
            let PointKind::Call(call) = &point.kind else {
                continue;
            };
            if call.targets.iter().any(acquires) {
                let at = crate::index::position(at);
                let feasible = solved
                    .feasible
                    .remove(&at)
                    .filter(Feasible::excludes)
                    .map(Box::new);
                args.extend(solved.args.remove(&at).map(|places| {
                    (
                        at,
                        Handed {
                            places: places.into(),
                            feasible,
                        },
                    )
                }));
            }
        }
        solved.points.shrink_to_fit();
        Found {
            body,
            summary,
            is_cut_off,
            points: solved.points,
            args,
        }
    }

    fn put(&mut self, found: Found) {
        let Found {
            body,
            summary,
            is_cut_off,
            points,
            args,
        } = found;
        let behind_flag = |entry: &&Entry| entry.way.length == 0 && entry.needs.take_flag();
        let spans = summary
            .entries
            .iter()
            .filter(behind_flag)
            .map(|entry| entry.acquisition.span);
        self.behind_flags.extend(spans);
        self.put_summary(body, summary, is_cut_off);
        self.args
            .extend(args.into_iter().map(|(at, args)| ((body, at), args)));
        self.points
            .extend((!points.is_empty()).then_some((body, points)));
    }

    fn put_summary(&mut self, body: BodyId, mut summary: Summary, is_cut_off: bool) {
        if is_cut_off {
            self.truncated.insert(body);
        }
        // What does nothing needs no summary.
        if summary.counts() != [0; 6] {
            summary.entries.shrink_to_fit();
            self.summaries.insert(body, Box::new(summary));
        }
    }

    /// The body that a call runs: of a function's future the one that it turned out to be, if any of the workspace.
    pub(crate) fn run_by(&self, target: BodyId) -> Option<BodyId> {
        let is_returned = |target: BodyId| target == BodyId::returned_by(target.function);
        let mut at = target;
        // Functions may hand on each other's futures, in a circle at worst.
        for _ in 0..MAX_HANDED_ON {
            if !is_returned(at) {
                return Some(at);
            }
            at = *self.yields.get(&at.function)?;
        }
        None
    }

    /// Whether a body is one of the workspace.
    pub(crate) fn knows(&self, body: BodyId) -> bool {
        self.items.contains_key(&body)
    }

    /// The points of a body, once.
    pub(crate) fn take_points(&mut self, body: BodyId) -> Vec<Point> {
        self.points.remove(&body).unwrap_or_default()
    }

    /// A summary with what the points of its body do, and whether that is more than is kept.
    fn summarised(&self, body: BodyId, before: Summary, solved: &Solved) -> (Summary, bool) {
        let mut entries = Entries::of(before.entries);
        let mut under_guards: Vec<(&Point, u32)> = Vec::new();
        for (at, point) in solved.points.iter().enumerate() {
            let at = crate::index::position(at);
            let feasible = solved.feasible.get(&at);
            let given = solved.given.get(&at).cloned().unwrap_or_default();
            match &point.kind {
                PointKind::Acquire(acquisition) => {
                    let needs = feasible.map(Feasible::here).unwrap_or_default();
                    let entry = entries.add(
                        Seen::directly(acquisition),
                        Way::here(point.span, given.ended),
                        needs,
                    );
                    under_guards.extend((!point.held.is_empty()).then_some((point, entry)));
                }
                PointKind::Call(call) => {
                    let args = solved.args.get(&at).map(Vec::as_slice).unwrap_or_default();
                    for target in &call.targets {
                        for (seen, way, needs) in
                            self.through(body, *target, call, args, point.span, feasible)
                        {
                            let way = Way {
                                ended: given.within(way.ended),
                                ..way
                            };
                            let entry = entries.add(seen, way, needs);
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
            handed_back: solved.handed_back.clone(),
            callbacks: solved.callbacks.clone(),
            orders,
            gives: solved.gives.clone(),
            never_returns: !solved.returns,
            runs_through: solved.runs_through,
        };
        (summary, is_cut_off)
    }

    /// The effects of a callee, as the caller sees them.
    fn through<'a>(
        &'a self,
        from: BodyId,
        target: BodyId,
        call: &'a Call,
        args: &'a [Place],
        span: Span,
        feasible: Option<&'a Feasible>,
    ) -> impl Iterator<Item = (Seen<'a>, Way, Needs)> + 'a {
        let entries = self
            .summaries
            .get(&target)
            .map(|summary| summary.entries.as_slice())
            .unwrap_or_default();
        let assumed = match call.dispatch {
            Dispatch::Trait => Some(Assumption::TraitDispatch),
            Dispatch::Drop => Some(Assumption::Dropped),
            _ => None,
        };
        let callee = as_called(from, target);
        entries.iter().enumerate().filter_map(move |(at, entry)| {
            let at = crate::index::position(at);
            let needs = feasible.map_or_else(
                || Some(Needs::default()),
                |feasible| feasible.of_effect(target, at),
            )?;
            let way = Way {
                span,
                next: Some((target, at)),
                length: entry.way.length + 1,
                assumed: assumed.or(entry.way.assumed),
                ended: entry.way.ended,
            };
            let is_never_waited =
                call.is_bounded || (call.dispatch == Dispatch::Drop && self.is_own(target, entry));
            let wait = if is_never_waited {
                Wait::Never
            } else {
                entry.acquisition.wait
            };
            Some((
                Seen::through(&entry.acquisition, wait, args, callee),
                way,
                needs,
            ))
        })
    }

    /// Whether a `Drop` acquires a lock that is a part of the value: a guard of it would borrow that, so nobody has one.
    fn is_own(&self, drop: BodyId, entry: &Entry) -> bool {
        let receiver = self.declared.exclusive(drop, &entry.acquisition.lock);
        self.asks_for_owners() && receiver.is_some_and(|receiver| receiver.is_part)
    }

    /// The places that a call hands over, if it acquires anything.
    pub(crate) fn handed_over(&self, body: BodyId, at: u32) -> &[Place] {
        self.args
            .get(&(body, at))
            .map(|handed| &*handed.places)
            .unwrap_or_default()
    }

    pub(crate) fn returned(&self, body: BodyId) -> &[Returned] {
        self.summaries
            .get(&body)
            .map(|summary| summary.returned.as_slice())
            .unwrap_or_default()
    }

    /// The guard of a parameter, if a body returns it: whether on every path, and where in its result.
    pub(crate) fn handed_back(&self, body: BodyId, param: u32) -> Option<(bool, Part)> {
        let found = self
            .summaries
            .get(&body)?
            .handed_back
            .iter()
            .find(|(own, ..)| *own == param);
        found.map(|(_, must, part)| (*must, *part))
    }

    /// Where a body calls or polls its parameters, or those of an enclosing function.
    pub(crate) fn callbacks(&self, body: BodyId) -> &[Callback] {
        self.summaries
            .get(&body)
            .map(|summary| summary.callbacks.as_slice())
            .unwrap_or_default()
    }

    /// Acquisitions of a body under guards, where its callers decide which locks these are.
    pub(crate) fn orders(&self, body: BodyId) -> &[Order] {
        self.summaries
            .get(&body)
            .map(|summary| summary.orders.as_slice())
            .unwrap_or_default()
    }

    /// An acquisition of a body by its position.
    pub(crate) fn acquisition(&self, body: BodyId, at: u32) -> Option<&Arc<Acquisition>> {
        self.summaries
            .get(&body)?
            .entries
            .get(at as usize)
            .map(|entry| &entry.acquisition)
    }

    /// Whether what comes out of one of the bodies may run that `Drop` implementation when it goes.
    pub(crate) fn gives(&self, bodies: &[BodyId], drop: FnId) -> bool {
        let may_give = |summary: &Summary| summary.never_returns || summary.gives.contains(&drop);
        let given = |body: &BodyId| {
            self.summaries
                .get(body)
                .is_some_and(|summary| may_give(summary))
        };
        !self.asks_for_owners() || bodies.iter().any(given)
    }

    /// Whether polling these, and nothing else, surely suspends no task. Of none nothing is known.
    pub(crate) fn run_through(&self, polled: &[BodyId]) -> bool {
        let runs_through = |body: &BodyId| {
            self.summaries
                .get(body)
                .is_some_and(|summary| summary.runs_through)
        };
        !polled.is_empty() && polled.iter().all(runs_through)
    }

    /// True if no path through a body returns.
    pub(crate) fn never_returns(&self, body: BodyId) -> bool {
        self.summaries
            .get(&body)
            .is_some_and(|summary| summary.never_returns)
    }

    /// Whether only the last owner of a value drops it.
    pub(crate) fn asks_for_owners(&self) -> bool {
        !self.ignored.has(Condition::Owners)
    }

    /// What the effects of a body need, by their positions: of those that need anything.
    pub(crate) fn needs(&self, body: BodyId) -> impl Iterator<Item = (u32, &Needs)> {
        let entries = self
            .summaries
            .get(&body)
            .map(|summary| summary.entries.as_slice())
            .unwrap_or_default();
        let needs = entries
            .iter()
            .enumerate()
            .filter(|(_, entry)| !entry.needs.facts().is_empty());
        needs.map(|(at, entry)| (crate::index::position(at), &entry.needs))
    }

    /// Whether running a body acquires anything.
    pub(crate) fn acquires(&self, body: BodyId) -> bool {
        let body = self.run_by(body).and_then(|body| self.summaries.get(&body));
        body.is_some_and(|summary| !summary.entries.is_empty())
    }

    /// Whether what a caller hands over and a branch shows keeps out what contradicts it.
    pub(crate) fn asks_for_paths(&self) -> bool {
        !self.ignored.has(Condition::Paths)
    }

    pub(crate) fn item(&self, body: BodyId) -> Name {
        self.items.get(&body).cloned().unwrap_or_default()
    }

    /// The acquisitions that happen at a point of a body, with their call chains.
    pub(crate) fn effects_at(&self, body: BodyId, at: u32, point: &Point) -> Vec<Effect> {
        let item = self.item(body);
        match &point.kind {
            PointKind::Acquire(acquisition) => {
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
                    for (seen, way, _) in
                        self.through(body, *target, call, args, point.span, feasible)
                    {
                        effects.push(self.effect(body, seen.acquisition(), way));
                    }
                }
                effects
            }
            _ => Vec::new(),
        }
    }

    /// All acquisitions that running a body performs.
    pub(crate) fn effects_of(&self, body: BodyId) -> Vec<Effect> {
        let Some(summary) = self.summaries.get(&body) else {
            return Vec::new();
        };
        let entries = summary.entries.iter();
        entries
            .map(|entry| self.effect(body, Arc::clone(&entry.acquisition), entry.way))
            .collect()
    }

    fn effect(&self, body: BodyId, acquisition: Arc<Acquisition>, mut way: Way) -> Effect {
        let mut chain = Vec::with_capacity(way.length as usize);
        let (mut at, ended) = (body, way.ended);
        while let Some((callee, next)) = way.next {
            chain.push(ChainStep {
                span: way.span,
                item: self.item(at),
                callee: self.item(callee),
            });
            let Some(found) = self
                .summaries
                .get(&callee)
                .and_then(|summary| summary.entries.get(next as usize))
            else {
                break;
            };
            // A chain through a recursive group is cut rather than followed for ever.
            if chain.len() > 64 {
                break;
            }
            at = callee;
            way = Way {
                assumed: way.assumed.or(found.way.assumed),
                ..found.way
            };
        }
        let assumed = way.assumed.or(acquisition.assumption());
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
            self.returned.len() + self.handed_back.len(),
            self.callbacks.len(),
            self.orders.len(),
            self.gives.len() + usize::from(self.never_returns) + usize::from(self.runs_through),
        ]
    }
}

fn members(bodies: &[BuiltBody], group: &[usize], objects: &Objects) -> Vec<RawBody> {
    group
        .iter()
        .map(|member| objects.named(bodies[*member].decode()))
        .collect()
}
