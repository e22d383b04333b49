//! What a check may ask: the workspace, the lock graph, the configuration.

use std::collections::{BTreeMap, BTreeSet};

use interlock_lockgraph::LockGraph;
use interlock_source::{
    Acquisition, Assumption, Body, BodyId, ChainStep, Effect, Held, LockClass, LockRef, Meeting,
    Mode, Point, Span, TextRange, Workspace,
};

use crate::{Certainty, Config, Level};

/// Calls through which a chain that rests on an assumption is more than a guess.
const MAX_CALLS: usize = 3;

/// One place of a pair is named in so many pairs at most: each place is told of, but not with every other.
const MAX_PAIRS: usize = 8;

/// What a check may ask.
pub struct LintContext<'a> {
    /// The facts.
    pub workspace: &'a Workspace,
    /// The lock-order graph.
    pub graph: &'a LockGraph,
    /// The configuration.
    pub config: &'a Config,
}

/// An acquisition of a lock that is held already.
pub(crate) struct Reentry<'a> {
    pub(crate) body: &'a Body,
    pub(crate) held: &'a Held,
    /// All guards that are held there.
    pub(crate) around: &'a [Held],
    pub(crate) effect: Effect,
    pub(crate) certainty: Certainty,
    /// The number of its assumptions, of which `certainty` tells the first.
    pub(crate) n_doubts: usize,
    /// The function that acquires the lock reads it further up, and may return with what it has read.
    pub(crate) reads_first: bool,
}

impl LintContext<'_> {
    /// Every point of the workspace, with its body.
    pub(crate) fn points(&self) -> impl Iterator<Item = (&Body, &Point)> {
        self.workspace
            .bodies()
            .iter()
            .flat_map(|body| body.points.iter().map(move |point| (body, point)))
    }

    /// Every acquisition of one lock while that same lock is held, of the kinds that `wanted` accepts: once for each
    /// pair of places in a body.
    pub(crate) fn reentries(
        &self,
        wanted: impl Fn(&Acquisition, &Acquisition) -> bool,
    ) -> Vec<Reentry<'_>> {
        let mut found = Vec::new();
        let mut seen = BTreeSet::new();
        let mut n_pairs: BTreeMap<(BodyId, Span, bool), usize> = BTreeMap::new();
        for (body, point) in self.points().filter(|(_, point)| !point.held.is_empty()) {
            let effects = self.workspace.effects(body, point);
            for effect in &effects {
                for held in &point.held {
                    if !wanted(&held.acquisition, &effect.acquisition) || !effect.is_under(held) {
                        continue;
                    }
                    let places = (
                        body.id,
                        held.acquisition.span,
                        point.span,
                        effect.acquisition.span,
                    );
                    let same = self
                        .same_lock(held, effect)
                        .filter(|_| !self.are_two_elements(body, held, effect));
                    if let Some(mut doubts) = same.filter(|_| seen.insert(places)) {
                        let ends = [
                            (body.id, held.acquisition.span, true),
                            (body.id, effect.acquisition.span, false),
                        ];
                        if ends
                            .iter()
                            .all(|end| n_pairs.get(end).is_some_and(|n| *n >= MAX_PAIRS))
                        {
                            continue;
                        }
                        ends.iter()
                            .for_each(|end| *n_pairs.entry(*end).or_default() += 1);
                        doubts.extend(
                            self.workspace
                                .assumed_branch(body, effect)
                                .map(ToOwned::to_owned),
                        );
                        let n_doubts = doubts.len();
                        let certainty = doubts
                            .into_iter()
                            .next()
                            .map_or(Certainty::Derived, Certainty::Assumed);
                        let reads_first = effects
                            .iter()
                            .any(|other| returns_after_read(self.workspace, other, effect));
                        let (around, effect) = (&point.held[..], effect.clone());
                        found.push(Reentry {
                            body,
                            held,
                            around,
                            effect,
                            certainty,
                            n_doubts,
                            reads_first,
                        });
                    }
                }
            }
        }
        found
    }

    /// True if a function asks whether the keys of two elements are equal: it knows that they are two.
    fn are_two_elements(&self, body: &Body, held: &Held, effect: &Effect) -> bool {
        let is_element = |lock: &LockRef| lock.path.as_ref().is_some_and(|path| !path.is_exact());
        let (first, second) = (&held.acquisition, &effect.acquisition);
        is_element(&first.lock)
            && held.chain.is_empty()
            && effect.chain.is_empty()
            && self
                .workspace
                .compares_keys(body.id, first.span, second.span)
    }

    /// The assumptions on which two acquisitions mean one object; `None` where they do not.
    fn same_lock(&self, held: &Held, effect: &Effect) -> Option<Vec<String>> {
        let (first, second) = (&held.acquisition.lock, &effect.acquisition.lock);
        if first.class != second.class {
            return None;
        }
        // How the dropped value reaches the lock is not followed: one declaration is a strong hint, and no more.
        if effect.assumed == Some(Assumption::Dropped)
            && matches!(first.class, LockClass::Field { .. })
            && !self.workspace.is_wrapper(&first.class)
        {
            return Some(vec![Assumption::Dropped.text().to_owned()]);
        }
        let (Some(path), Some(other)) = (&first.path, &second.path) else {
            return None;
        };
        let meeting = if path == other {
            Meeting::Certain
        } else {
            self.workspace.meeting(first, second)?
        };
        // One place that locks in a loop and keeps the guards: each turn has another element.
        let start = |chain: &[ChainStep], acquisition: &Acquisition| {
            chain.first().map_or(acquisition.span, |call| call.span)
        };
        let is_same_place =
            start(&held.chain, &held.acquisition) == start(&effect.chain, &effect.acquisition);
        if !path.is_exact() && is_same_place {
            return None;
        }
        let mut doubts = Vec::new();
        if !path.is_exact() {
            doubts.push(format!("`{path}` is the same object both times"));
        }
        if !held.must {
            doubts.push("the guard is held on some of the paths to here".to_owned());
        }
        doubts.extend(
            effect
                .assumed
                .map(|assumption| assumption.text().to_owned()),
        );
        if let Meeting::Assumed(assumption) = meeting {
            doubts.push(assumption);
        }
        Some(doubts)
    }
}

/// True if a function reads a lock, and may return before it acquires that lock again.
fn returns_after_read(workspace: &Workspace, read: &Effect, later: &Effect) -> bool {
    let (first, second) = (&read.acquisition, &later.acquisition);
    let between = Span {
        range: TextRange {
            end: second.span.range.start,
            ..first.span.range
        },
        ..first.span
    };
    first.mode == Mode::Shared
        && first.lock == second.lock
        && read.item == later.item
        && workspace
            .digest_text(between)
            .split(' ')
            .any(|word| word == "return")
}

/// True if a `Drop` acquires the lock, and it runs within a callee: the holder's own code does not show that the value goes.
pub(crate) fn is_dropped_by_callee(effect: &Effect) -> bool {
    effect.assumed == Some(Assumption::Dropped)
        && effect
            .chain
            .first()
            .is_some_and(|call| !call.callee.ends_with("::drop"))
}

/// Whether one of two acquisitions excludes the other.
pub(crate) fn exclusive_on_either_side(first: &Acquisition, second: &Acquisition) -> bool {
    first.mode == Mode::Exclusive || second.mode == Mode::Exclusive
}

impl Reentry<'_> {
    /// The loudest level for it: two functions that each take an element out of a collection have others as a rule, an
    /// assumption does not carry far, and two are one too many.
    pub(crate) fn level(&self) -> Level {
        let path = self.effect.acquisition.lock.path.as_ref();
        let is_open = path.is_some_and(|path| !path.is_exact());
        let are_calls = !self.held.chain.is_empty() && !self.effect.chain.is_empty();
        let is_far = self.effect.assumed.is_some() && self.effect.chain.len() > MAX_CALLS;
        if is_far
            || is_dropped_by_callee(&self.effect)
            || self.n_doubts > 1
            || (is_open && are_calls)
        {
            Level::Note
        } else {
            Level::Deny
        }
    }

    /// The step that shows where the lock is held.
    pub(crate) fn held_message(&self) -> String {
        let held = &self.held.acquisition;
        let how = match held.mode {
            Mode::Exclusive => "exclusively",
            Mode::Shared => "shared",
        };
        match &held.lock.path {
            Some(path) => format!("`{path}` is locked here, {how}"),
            None => format!("`{}` is locked here, {how}", held.lock.class),
        }
    }

    /// What to do about it.
    pub(crate) fn help(&self) -> String {
        match &self.held.variable {
            Some(variable) => format!("use the guard already held, `{variable}`, or drop it first"),
            None => {
                "the first guard is a temporary: bind what it yields, so that it is dropped earlier"
                    .to_owned()
            }
        }
    }
}
