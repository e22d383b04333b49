//! Observations on guards: where they end, and which code under them is not followed.

use std::collections::{BTreeSet, VecDeque};

use interlock_source::internal::{CallGraph, Follow, node_around, unknown_call_cause};
use interlock_source::{
    Acquisition, Body, BodyId, Dispatch, Held, LockClass, LockFamily, Node, NodeKind, Point,
    PointKind, ReceiverKind, Span,
};

use super::observations::{Observer, Topic, listed};
use crate::queries::words::has_word;

/// The words in the names of the operations that wait on a channel, task or other primitive.
const WAITS: &[&str] = &["await", "join", "notified", "recv", "send", "wait"];

/// The maximum number of calls with an unknown target that are named for one guard.
const MAX_UNKNOWN_CALLS: usize = 3;

/// A point with its body.
type Site<'a> = (&'a Body, &'a Point);

impl<'a> Observer<'a> {
    /// Observes the guards that a point takes, runs under, or just misses.
    pub(super) fn guards_at(&mut self, body: &'a Body, point: &'a Point) {
        for held in &point.held {
            self.under(held, &[(body, point)]);
        }

        let all = body.points.iter().flat_map(|other| &other.held);
        let taken = all.into_iter().find(|held| start(held) == point.span);
        if let Some(held) = taken {
            let scope = Vec::from_iter(scope(body, point.span).map(|inner| (body, inner)));
            let class = &held.acquisition.lock.class;
            if node_around(self.trees, body.id, point.span)
                .is_some_and(|node| node.name() == "collect")
            {
                let text = format!(
                    "the guards of `{class}` are collected and treated as one, so the order in \
                     which they are taken is not checked"
                );
                self.say(Topic::Condition, text);
            }
            self.under(held, &scope);
            self.guard_end(body, point.span, &held.acquisition);
        }

        let effects = self.workspace.effects(body, point);
        if let PointKind::Acquire(own) = &point.kind {
            self.guard_end(body, point.span, own);
            self.callers_of((body, point), own);
        } else if taken.is_none() && !effects.is_empty() {
            let locks = listed(
                effects
                    .iter()
                    .map(|effect| format!("`{}`", effect.acquisition.lock.class)),
            );
            let text = format!(
                "the call at {} acquires {locks}, but seems to hold no guard once it returns{}",
                self.at(point.span),
                node_around(self.trees, body.id, point.span)
                    .map(|node| format!("; its result is {}", self.use_of(node)))
                    .unwrap_or_default()
            );
            self.say(Topic::Guard, text);
        }
        if !effects.is_empty() || matches!(point.kind, PointKind::Await { .. }) {
            self.earlier_guards((body, point));
        }
    }

    /// Observes the code that runs under a guard.
    fn under(&mut self, held: &Held, sites: &[Site<'a>]) {
        let class = &held.acquisition.lock.class;
        for (body, point) in sites {
            let own = point.held.iter().find(|other| start(other) == start(held));
            for effect in self.workspace.effects(body, point) {
                self.pair(body, own.unwrap_or(held), &effect);
            }
        }

        let awaits = sites
            .iter()
            .find(|(_, point)| matches!(point.kind, PointKind::Await { .. }));
        if let Some((_, point)) = awaits.filter(|_| !self.is_explained([class])) {
            let reason = match &*held.acquisition {
                own if own.family == LockFamily::Cell => {
                    "`guard-across-await` ignores a `RefCell`".to_owned()
                }
                own if !own.blocking_guard => format!(
                    "`guard-across-await` needs a lock that blocks its thread, and this is a `{}`",
                    own.lock_type
                ),
                _ => "no other code is seen to wait for the same object meanwhile".to_owned(),
            };
            self.say(
                Topic::Condition,
                format!(
                    "`{class}` is held across the await at {}, but {reason}",
                    self.at(point.span)
                ),
            );
        }

        let reached = self.reached(sites);
        self.waits(class, &reached);
        self.unfollowed(class, &reached, class);
        self.library_calls(class, sites);
    }

    /// Observes the operations under a guard that wait for something other than a lock.
    fn waits(&mut self, class: &LockClass, reached: &[Site<'a>]) {
        let spans = BTreeSet::from_iter(reached.iter().map(|(body, point)| (body.id, point.span)));
        let bodies = BTreeSet::from_iter(spans.iter().map(|(body, _)| *body));
        let operations = self.trees.operations().iter();
        let waits =
            operations.filter(|own| bodies.contains(&own.body) && has_word(&own.name, WAITS));
        let waits = listed(waits.filter_map(|own| {
            let at = self.trees.node(own.node).point()?.span;
            spans
                .contains(&(own.body, at))
                .then(|| format!("`{}` on a `{}` at {}", own.name, own.ty, self.at(at)))
        }));
        if !waits.is_empty() {
            let text = format!(
                "`{class}` is held during {waits}, but the lock-order lints consider only waits for locks"
            );
            self.say(Topic::Condition, text);
        }

        let blocks = |(_, point): &&Site<'_>| matches!(&point.kind, PointKind::Call(call) if call.name == "block_on");
        if let Some((_, point)) = reached
            .iter()
            .find(blocks)
            .filter(|_| !self.is_explained([class]))
        {
            let text = format!(
                "`{class}` is held over `block_on` at {}, which counts as an await only if async code reaches it by direct calls, and its future is seen to suspend",
                self.at(point.span)
            );
            self.say(Topic::Condition, text);
        }
    }

    /// Lists the calls under a guard whose code is in another crate.
    fn library_calls(&mut self, class: &LockClass, sites: &[Site<'a>]) {
        let calls = listed(sites.iter().filter_map(|(_, point)| match &point.kind {
            PointKind::Call(call) if call.dispatch == Dispatch::Outside => {
                let path = call.path.filter(|path| {
                    !path.trim_start_matches('<').starts_with("std::")
                        || call.name.starts_with("wake")
                })?;
                path.contains("::")
                    .then(|| format!("`{path}` ({})", self.at(point.span)))
            }
            _ => None,
        }));
        if !calls.is_empty() {
            self.say(
                Topic::Library,
                format!(
                    "while `{class}` is held, these calls into other crates are assumed to take no \
                 lock: {calls}"
                ),
            );
        }
    }

    /// Returns the sites, followed by those in their callees, nearest first.
    pub(super) fn reached(&self, sites: &[Site<'a>]) -> Vec<Site<'a>> {
        let (mut all, mut seen, mut n_done) = (sites.to_vec(), BTreeSet::new(), 0);
        while let Some(&(_, point)) = all.get(n_done) {
            let callees = Follow::Possible
                .targets(point)
                .filter(|id| seen.insert(*id));
            for callee in callees.filter_map(|id| self.body(id)) {
                all.extend(callee.points.iter().map(|inner| (callee, inner)));
            }
            n_done += 1;
        }
        all
    }

    fn body(&self, id: BodyId) -> Option<&'a Body> {
        let all = self.workspace.bodies();
        Some(&all[all.binary_search_by_key(&id, |body| body.id).ok()?])
    }

    /// Returns the bodies and their direct and indirect callers, nearest first.
    fn with_callers(&self, bodies: impl Iterator<Item = &'a Body>) -> Vec<&'a Body> {
        let (mut open, mut seen, mut all) =
            (VecDeque::from_iter(bodies), BTreeSet::new(), Vec::new());
        while let Some(body) = open.pop_front() {
            if seen.insert(body.id) {
                all.push(body);
                open.extend(
                    CallGraph::of(self.workspace)
                        .sites(body.id, Follow::Possible)
                        .map(|site| site.caller),
                );
            }
        }
        all
    }

    /// Observes the places under a guard of `held` at which an acquisition of `wanted` could be lost.
    pub(super) fn unfollowed(
        &mut self,
        held: &LockClass,
        reached: &[Site<'a>],
        wanted: &LockClass,
    ) {
        let acquires = |(_, point): &Site<'_>| matches!(&point.kind, PointKind::Acquire(own) if own.lock.class == *wanted);
        let lockers = self.with_callers(self.points().filter(acquires).map(|(body, _)| body));
        let run = BTreeSet::from_iter(reached.iter().map(|(body, _)| body.id));

        let topic = if held == wanted {
            Topic::NotFollowed
        } else {
            Topic::Reverse
        };
        let mut unknown = Vec::new();
        for (body, point) in reached {
            let is_passed = |inner: &&&Body| {
                inner.parent == Some(body.id)
                    && !run.contains(&inner.id)
                    && point.span.range.contains(inner.span.range)
            };
            if let Some(inner) = lockers.iter().find(is_passed) {
                let text = format!(
                    "{} acquires `{wanted}`, but is assumed not to run while `{held}` is held",
                    self.code(inner)
                );
                self.say(topic, text);
            }
            if let PointKind::Call(call) = &point.kind
                && call.targets.is_empty()
                && call.dispatch != Dispatch::Outside
            {
                let namesake = lockers
                    .iter()
                    .find(|other| other.id.part == 0 && name(other) == call.name.as_str());
                let node = node_around(self.trees, body.id, point.span);
                let called = node
                    .filter(|node| node.kind() == NodeKind::ValueCall)
                    .and_then(|node| node.child(0));
                // A callee's call of its parameter is followed wherever the caller's closure is known.
                let is_parameter = |value: Node<'_>| {
                    value.binding().is_some()
                        && value.definition().is_none()
                        && body.id != reached[0].0.id
                };
                let is_telling = namesake.is_some()
                    || called.is_some_and(|value| !is_parameter(value))
                    || ["lock", "read", "write"].contains(&call.name.as_str());
                let callee = called
                    .into_iter()
                    .flat_map(Node::descendants)
                    .find(|part| matches!(part.kind(), NodeKind::Field | NodeKind::Variable));
                let callee = callee.map_or(call.name.as_str(), Node::name);
                unknown.push((is_telling, (*body, *point), callee, namesake, node));
            }
        }

        // Calls that nothing connects with a lock are named only if there are no others.
        let (n_unknown, has_telling) = (unknown.len(), unknown.iter().any(|call| call.0));
        unknown.retain(|call| call.0 || (!has_telling && held == wanted));
        for (_, (body, point), name, namesake, node) in unknown.into_iter().take(MAX_UNKNOWN_CALLS)
        {
            let cause = match node {
                Some(node) if node.kind() == NodeKind::ValueCall => {
                    "it is a closure that was stored or passed in".to_owned()
                }
                Some(node) if let Some(lost) = self.lost_type(node) => lost,
                _ => {
                    let cause = unknown_call_cause(self.workspace, body.id, point.span);
                    let receiver = node
                        .and_then(Node::receiver)
                        .map(|own| format!(", on a `{}`", self.type_of(own)));
                    format!(
                        "{}{}",
                        cause.map_or("no implementation is known", |own| own.as_str()),
                        receiver.unwrap_or_default()
                    )
                }
            };
            let namesake = namesake
                .map(|other| format!("; `{}` has this name, and acquires `{wanted}`", other.item));
            self.say(topic, format!("`{name}` at {} is called while `{held}` is held, but the function that it runs is \
             unknown (1 of {n_unknown} such calls): {cause}{}", self.at(point.span), namesake.unwrap_or_default()));
        }
    }

    /// Names a function, or a closure together with the code that receives it.
    fn code(&self, body: &Body) -> String {
        match self.trees.of(body.id).filter(|_| body.parent.is_some()) {
            Some(node) if node.kind() == NodeKind::Async => {
                format!("the async block that is {}", self.use_of(node))
            }
            Some(node) => format!("the closure that is {}", self.use_of(node)),
            None => format!("`{}`", body.item),
        }
    }

    /// Says how far the guard that is taken at `at` is seen to live.
    fn guard_end(&mut self, body: &Body, at: Span, acquisition: &Acquisition) {
        let last = scope(body, at).map(|point| point.span).max();
        let end = match last.filter(|last| last.range.start.line > at.range.end.line) {
            _ if acquisition.momentary => {
                format!(
                    "is assumed to be released when `{}` returns",
                    acquisition.operation
                )
            }
            Some(last) => format!("is last seen held at {}", self.at(last)),
            None => {
                let used = node_around(self.trees, body.id, at)
                    .filter(|_| at == acquisition.span)
                    .map(|node| format!("; it is {}", self.use_of(node)));
                format!(
                    "seems to be released before any call or await on a later line{}",
                    used.unwrap_or_default()
                )
            }
        };
        self.say(
            Topic::Guard,
            format!(
                "the guard of `{}` from {} {end}",
                acquisition.lock.class,
                self.at(at)
            ),
        );
    }

    /// Observes the nearest earlier guard of the function that is not held at the site, and the
    /// earlier calls that look like acquisitions and are none.
    fn earlier_guards(&mut self, (body, point): Site<'a>) {
        let wanted = self.workspace.effects(body, point);
        let mut ended = Vec::new();
        for (owner, other) in self.points().filter(|(owner, other)| {
            owner.id.function == body.id.function && other.span < point.span
        }) {
            let is_held = point.held.iter().any(|held| start(held) == other.span);
            for effect in self
                .workspace
                .effects(owner, other)
                .into_iter()
                .filter(|_| !is_held)
            {
                let is_same = wanted
                    .iter()
                    .any(|own| own.acquisition.lock.class == effect.acquisition.lock.class);
                ended.extend(
                    (is_same || (effect.chain.is_empty() && point.held.is_empty())).then_some((
                        (is_same, other.span),
                        owner,
                        effect,
                    )),
                );
            }
        }
        if let Some(((_, at), owner, effect)) = ended.into_iter().max_by_key(|(rank, ..)| *rank) {
            self.guard_end(owner, at, &effect.acquisition);
        }

        let receivers = self.workspace.coverage().receivers.iter();
        for receiver in receivers
            .rev()
            .filter(|own| body.span <= own.span && own.span < point.span)
        {
            if let ReceiverKind::Unknown(cause) = &receiver.kind {
                let text = format!(
                    "`{}` at {} is not treated as taking a lock, because its receiver's type is \
                     unknown: {cause}",
                    receiver.method,
                    self.at(receiver.span)
                );
                self.say(Topic::Guard, text);
            }
        }
    }

    /// Observes the guards that callers hold around an acquisition, and the callers that are unknown.
    fn callers_of(&mut self, (body, point): Site<'a>, own: &Acquisition) {
        let (calls, mut is_nested) = (CallGraph::of(self.workspace), !point.held.is_empty());
        let callers = self.with_callers([body].into_iter());
        let sites = callers
            .iter()
            .flat_map(|callee| calls.sites(callee.id, Follow::Possible));
        for site in sites.filter(|site| !site.point.held.is_empty()) {
            let effects = self
                .workspace
                .effects_where(site.caller, site.point, |other, _| other.span == own.span);
            is_nested = true;
            for held in &site.point.held {
                effects
                    .iter()
                    .for_each(|effect| self.pair(site.caller, held, effect));
                let is_alike = |other: &Acquisition, _| other.lock.class == own.lock.class;
                if is_alike(&held.acquisition, 0)
                    && self
                        .workspace
                        .effects_where(site.caller, site.point, is_alike)
                        .is_empty()
                {
                    let text = format!(
                        "the call at {} holds `{}` and leads to this function, but is not seen \
                         to reach this lock: its arguments or types rule that out, or the \
                         search hit a limit",
                        self.at(site.point.span),
                        own.lock.class
                    );
                    self.say(Topic::Condition, text);
                }
            }
        }
        if !is_nested {
            self.say(
                Topic::Guard,
                format!(
                    "no other lock seems to be held when `{}` is acquired, here or in a known caller",
                    own.lock.class
                ),
            );
        }

        let mut entries = Vec::new();
        for callee in callers {
            let is_run = calls
                .sites(callee.id, Follow::ThroughSpawns)
                .next()
                .is_some();
            if callee.parent.is_some() && !is_run {
                entries.push(format!(
                    "{}, which the analysis never sees called",
                    self.code(callee)
                ));
            } else if name(callee) == "drop" {
                entries.push(format!(
                    "`{}`, which is followed only where the analysis sees such a value dropped",
                    callee.item
                ));
            } else if callee.parent.is_none() {
                let mut unknown = calls.external_calls(name(callee)).filter(|site| {
                    site.call()
                        .is_some_and(|call| call.dispatch == Dispatch::Unknown)
                });
                let under_guard = unknown.find(|site| !site.point.held.is_empty());
                entries.extend(under_guard.map(|site| {
                    format!(
                        "`{}`, which may be called under a lock at {}, where a call of that \
                         name could not be resolved",
                        callee.item,
                        self.at(site.point.span)
                    )
                }));
            }
        }
        for entry in entries.into_iter().take(2) {
            self.say(Topic::NotFollowed, format!("this line runs within {entry}"));
        }
    }
}

/// Returns the location at which a body gets a guard.
fn start(held: &Held) -> Span {
    held.chain
        .first()
        .map_or(held.acquisition.span, |call| call.span)
}

/// Returns the points under the guard that a body gets at `at`.
fn scope(body: &Body, at: Span) -> impl Iterator<Item = &Point> {
    body.points
        .iter()
        .filter(move |point| point.held.iter().any(|held| start(held) == at))
}

fn name(body: &Body) -> &'static str {
    body.item.as_str().rsplit("::").next().unwrap_or_default()
}
