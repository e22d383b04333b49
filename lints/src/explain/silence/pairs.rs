//! Observations on an acquisition under a guard: why it is neither a re-entry nor part of a cycle.

use std::collections::BTreeSet;

use interlock_lockgraph::Witness;
use interlock_source::internal::{NodeFacts, node_around, type_text};
use interlock_source::{
    Acquisition, Assumption, Body, Effect, Held, LockClass, LockFamily, LockRef, Overlap,
    PointKind, Wait,
};

use super::observations::{MAX_LISTED, Observer, Topic, listed};
use crate::findings::context::exclusive_on_either_side;

const UNKNOWN_IDENTITY: &str = "cannot tell whether these are the same lock";

impl Observer<'_> {
    /// Returns `true` if the answer has a finding about exactly these locks.
    pub(super) fn is_explained<const N: usize>(&self, locks: [&LockClass; N]) -> bool {
        let names = BTreeSet::from_iter(locks.map(ToString::to_string));
        self.findings
            .iter()
            .any(|finding| finding.locks.iter().eq(&names))
    }

    /// Observes an acquisition that `body` makes under a guard.
    pub(super) fn pair(&mut self, body: &Body, held: &Held, effect: &Effect) {
        let (first, second) = (&*held.acquisition, &*effect.acquisition);
        let (from, to) = (&first.lock.class, &second.lock.class);
        let key = (
            first.lock.clone(),
            first.mode,
            second.lock.clone(),
            second.mode,
        );
        if self.is_explained([from, to]) || !self.pairs.insert(key) {
            return;
        }
        let both = format!(
            "{} is held and {} is acquired",
            self.lock(first),
            self.lock(second)
        );

        if !effect.is_under(held) {
            self.say(
                Topic::Guard,
                format!("{both}, but the called function seems to drop the guard first"),
            );
        } else if from == to {
            let is_one = (first.lock.path.is_some() && first.lock == second.lock)
                || self.workspace.meeting(&first.lock, &second.lock).is_some();
            let is_exact = first.lock.path.as_ref().is_some_and(|path| path.is_exact());
            match never_blocks(first, second) {
                Some(reason) => self.say(Topic::Condition, format!("{both}, but {reason}")),
                None if !is_one => self.say(Topic::Identity, format!("{UNKNOWN_IDENTITY}: {both}; both are `{from}`, but they may belong to \
                 different instances")),
                None if !is_exact => self.say(Topic::Identity, format!("{UNKNOWN_IDENTITY}: {both}; they are assumed to be two different elements of \
                 `{from}`, and no code is seen to lock them in the opposite order")),
                None if !exclusive_on_either_side(first, second) => self.say(Topic::Condition, format!("{both}, but both only read, and no writer is seen to queue between them")),
                None if first.family == LockFamily::Cell && (!held.must || effect.assumed.is_some()) => self.say(Topic::Condition, format!("{both}, but a `RefCell` is reported only if the double borrow is certain")),
None => {}
            }
        } else {
            if self.are_alike(first, second) {
                self.say(
                    Topic::Identity,
                    format!(
                        "{UNKNOWN_IDENTITY}: {both}; they have the same type, but are declared \
                 separately, as `{from}` and `{to}`"
                    ),
                );
            }
            if first.family != LockFamily::Cell && second.family != LockFamily::Cell {
                self.nesting(body, first, second);
            }
        }
    }

    fn lock(&self, acquisition: &Acquisition) -> String {
        let LockRef { class, path } = &acquisition.lock;
        let name = path.as_ref().map_or(class.to_string(), ToString::to_string);
        format!(
            "`{name}` (`{}` at {})",
            acquisition.operation,
            self.at(acquisition.span)
        )
    }

    /// Returns `true` if two declarations could name one lock: they have the same lock type and
    /// guarded type, and are neither two statics nor two fields of one type.
    fn are_alike(&self, first: &Acquisition, second: &Acquisition) -> bool {
        let are_apart = match (&first.lock.class, &second.lock.class) {
            (LockClass::Field { owner, .. }, LockClass::Field { owner: other, .. }) => {
                owner == other
            }
            classes => matches!(classes, (LockClass::Static(_), LockClass::Static(_))),
        };
        let full_type = |own: &Acquisition| {
            let mut bodies = self
                .workspace
                .bodies()
                .iter()
                .filter(|body| body.span.file == own.span.file);
            let body = bodies.rfind(|body| body.span.range.contains(own.span.range))?;
            let mut types = node_around(self.trees, body.id, own.span)?
                .receiver()?
                .ty()
                .walk();
            let lock = types.find(|ty| ty.path() == Some(own.lock_type.as_str()))?;
            Some(type_text(self.workspace, &lock))
        };
        !are_apart
            && (first.lock_type, first.guarded) == (second.lock_type, second.guarded)
            && (first.guarded.is_some()
                || full_type(first).is_some_and(|own| Some(own) == full_type(second)))
    }

    /// Observes the reverse of the order in which `body` takes two locks.
    fn nesting(&mut self, body: &Body, first: &Acquisition, second: &Acquisition) {
        let (graph, from, to) = (self.graph, &first.lock.class, &second.lock.class);
        let order = format!(
            "`{to}` is acquired at {} while `{from}` is held",
            self.at(second.span)
        );
        if second.wait == Wait::Never || body.is_test {
            let reason = if body.is_test {
                "test code"
            } else {
                "an acquisition that does not wait"
            };
            return self.say(
                Topic::Order,
                format!("{order}, but {reason} is ignored in the search for lock-order cycles"),
            );
        }
        let position = |class: &LockClass| graph.nodes.iter().position(|node| node.class == *class);
        let ends = position(from).zip(position(to));

        if let Some((from, to)) = ends
            && graph
                .edges
                .iter()
                .any(|edge| (edge.to, edge.from) == (from, to))
        {
            let all = graph.witnesses(self.workspace, &[(from, to), (to, from)].into());
            let of = |pair| all.get(&pair).into_iter().flat_map(|found| &found.kept);
            let own = of((from, to)).min_by_key(|witness| witness.body != body.id);
            let mut seen = BTreeSet::new();
            for other in of((to, from)) {
                let reason = own.map_or(
                    "too many calls lie between the two locks for the analysis to follow"
                        .to_owned(),
                    |own| self.rejection(own, other),
                );
                if seen.len() < 2 && seen.insert(reason.clone()) {
                    let at = self.at(other.acquired.begins_at());
                    self.say(
                        Topic::Condition,
                        format!("{order}, and the reverse order is seen at {at}, but {reason}"),
                    );
                }
            }
            return;
        }

        let fits = |own: &Acquisition, other: &Acquisition| {
            own.lock.class == other.lock.class || self.are_alike(own, other)
        };
        let mut others = graph
            .edges
            .iter()
            .map(|edge| (&edge.held.acquisition, &edge.acquired.acquisition));
        if let Some((held, wanted)) = others.find(|(held, wanted)| {
            held.lock.class != *from
                && wanted.lock.class != *to
                && fits(second, held)
                && fits(first, wanted)
        }) {
            let text = format!(
                "{UNKNOWN_IDENTITY}: {order}, and `{}` at {} under `{}`; the types fit the reverse order, but the declarations differ",
                wanted.lock.class,
                self.at(wanted.span),
                held.lock.class
            );
            self.say(Topic::Identity, text);
        }

        let components = graph.components();
        let longer = match ends.is_some_and(|(from, to)| components[from] == components[to]) {
            true => "; a cycle through more locks exists in the graph",
            false => "",
        };
        self.say(
            Topic::Order,
            format!("{order}, but no code is seen to wait for them in the reverse order{longer}"),
        );
        if self.pairs.len() <= MAX_LISTED {
            let under = self.points().filter(|(_, point)| {
                matches!(point.kind, PointKind::Call(_))
                    && point
                        .held
                        .iter()
                        .any(|held| held.acquisition.lock.class == *to)
            });
            self.unfollowed(to, &self.reached(&Vec::from_iter(under)), from);
        }
    }

    /// Returns the facts that speak against a deadlock between two opposite orders.
    fn rejection(&self, own: &Witness, other: &Witness) -> String {
        let (workspace, mut reasons) = (self.workspace, Vec::new());
        if workspace.runs_concurrently(own.body, other.body) == Overlap::Never {
            reasons.push("the two are assumed never to run at the same time".to_owned());
        }
        let gates = |witness: &Witness| {
            let around = workspace
                .gates_around(witness.body)
                .iter()
                .map(|gate| gate.class.clone());
            let held = witness
                .gates
                .iter()
                .map(|gate| gate.acquisition.lock.class.clone());
            BTreeSet::from_iter(held.chain(around))
        };
        reasons.extend(
            gates(own)
                .intersection(&gates(other))
                .map(|gate| format!("both first take `{gate}`, which keeps them apart")),
        );
        if [own, other]
            .iter()
            .all(|witness| witness.acquired.assumed == Some(Assumption::TraitDispatch))
        {
            reasons.push("both depend on which implementation of a trait runs".to_owned());
        }

        for (holds, wants) in [(own, other), (other, own)] {
            let (held, wanted) = (&holds.held.acquisition, &wants.acquired.acquisition);
            let (class, at) = (&held.lock.class, holds.acquired.begins_at());
            if !exclusive_on_either_side(held, wanted) {
                reasons.push(format!(
                    "both only read `{class}`, which blocks only behind a waiting writer"
                ));
            }
            if gates(wants).contains(class) {
                reasons.push(format!("`{}` already holds `{class}`", wants.item));
            }
            for lock in [&held.lock, &holds.acquired.acquisition.lock] {
                if workspace.has_exclusive_access(lock, at)
                    || workspace.is_during_construction(holds.body, at, &lock.class)
                {
                    reasons.push(format!(
                        "no other thread seems able to reach `{1}` while `{0}` runs",
                        holds.item, lock.class
                    ));
                }
            }
            let steps = |lock: &LockRef| {
                lock.path
                    .clone()
                    .filter(|path| path.is_exact())
                    .map(|path| path.projections)
            };
            if steps(&held.lock).is_none() || steps(&held.lock) != steps(&wanted.lock) {
                reasons.push(format!(
                    "the analysis {UNKNOWN_IDENTITY}: {} and {}",
                    self.lock(held),
                    self.lock(wanted)
                ));
            }
        }
        match reasons.is_empty() {
            true => "no finding names this line, for a reason that `why` does not know".to_owned(),
            false => listed(reasons),
        }
    }
}

/// Returns the reason why `wanted` is not taken to wait for `held`, even on one object.
fn never_blocks(held: &Acquisition, wanted: &Acquisition) -> Option<&'static str> {
    let are_shared = !exclusive_on_either_side(held, wanted);
    Some(match held.family {
        _ if wanted.wait == Wait::Never => "the second does not wait",
        LockFamily::Semaphore => "the permits of a semaphore are not counted",
        LockFamily::Map if are_shared => {
            "both only read, and the lints on maps need one side to write"
        }
        LockFamily::Cell if are_shared => "both borrows are shared",
        LockFamily::Mutex if wanted.reentrant => "the lock is re-entrant",
        _ if are_shared && wanted.reentrant => {
            "both only read, and this kind of read does not wait behind a queued writer"
        }
        _ => return None,
    })
}
