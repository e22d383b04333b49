//! Feasible paths through calls: what must be so for a callee to come to an acquisition, and what its caller knows.

use std::sync::Arc;

use rustc_hash::FxHashMap as HashMap;

use crate::flow::given::{Claim, Fact};
use crate::flow::graph::RawCall;
use crate::flow::known::{Known, is_plain};
use crate::locks::{AccessPath, BodyId, Root};
use crate::substitution::as_called;

/// Facts kept for one acquisition: the outermost branches on the way to it.
const MAX_NEEDS: usize = 4;
/// Facts about places with more fields than this are not carried to a caller.
const MAX_FIELDS: usize = 4;

/// Facts about parameters that hold whenever a body comes to an acquisition; most have none.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Needs(Option<Arc<Vec<Fact>>>);

/// What is known where a body acquires or calls.
#[derive(Clone, Debug, Default)]
pub(crate) struct Feasible {
    /// What the body needs to come here.
    here: Needs,
    /// What callees need for their effects, by body and position; `None` for those that cannot happen.
    within: HashMap<(BodyId, u32), Option<Needs>>,
    /// What must be so for one of several implementations to run; `None` for those that do not.
    chosen: HashMap<BodyId, Option<Needs>>,
    /// The effect of a callee that happens here, where the others have a point of their own.
    only: Option<(BodyId, u32)>,
}

impl Needs {
    fn of(facts: impl Iterator<Item = Fact>) -> Needs {
        let mut facts: Vec<Fact> = facts.take(MAX_NEEDS).collect();
        facts.shrink_to_fit();
        Needs((!facts.is_empty()).then(|| Arc::new(facts)))
    }

    pub(crate) fn facts(&self) -> &[Fact] {
        self.0
            .as_ref()
            .map(|facts| facts.as_slice())
            .unwrap_or_default()
    }

    /// Whether the way leads past a flag that lets one through at a time.
    pub(crate) fn take_flag(&self) -> bool {
        self.facts().iter().any(|fact| fact.claim.is_taken())
    }

    /// Whether the others need all of this, too.
    pub(crate) fn are_within(&self, others: &Needs) -> bool {
        self.facts()
            .iter()
            .all(|fact| others.facts().contains(fact))
    }

    /// What both need.
    pub(crate) fn common(&self, other: &Needs) -> Needs {
        if self.are_within(other) {
            return self.clone();
        }
        let both = |fact: &Fact| {
            let mut others = other
                .facts()
                .iter()
                .filter(|other| other.place == fact.place);
            let claim = others.find_map(|other| fact.claim.either(&other.claim))?;
            Some(Fact {
                place: fact.place.clone(),
                claim,
            })
        };
        Needs::of(self.facts().iter().filter_map(both))
    }

    fn and(&self, other: &Needs) -> Needs {
        if other.are_within(self) || self.facts().len() == MAX_NEEDS {
            return self.clone();
        }
        let more = other
            .facts()
            .iter()
            .filter(|fact| !self.facts().contains(fact));
        Needs::of(self.facts().iter().chain(more).cloned())
    }
}

impl Feasible {
    /// What is known at a point of a body. `None` where that is nothing.
    pub(crate) fn at(body: BodyId, known: &Known<'_>) -> Option<Feasible> {
        // What a closure asks of the variables around it is known where it is called.
        let is_known_outside = |fact: &Fact| match &fact.place.root {
            Root::Param { .. } => true,
            Root::Local { body: of, .. } => *of != body,
            Root::Static(_) => false,
        };
        let here = Needs::of(known.at_start().filter(is_known_outside));
        here.0.is_some().then(|| Feasible {
            here,
            ..Feasible::default()
        })
    }

    /// The same for a point at which a single effect of a callee happens.
    pub(crate) fn only(self, effect: (BodyId, u32)) -> Feasible {
        Feasible {
            only: Some(effect),
            ..self
        }
    }

    /// Adds what the effects of a callee need, by their positions.
    pub(crate) fn add<'n>(
        &mut self,
        (from, target): (BodyId, BodyId),
        call: &RawCall,
        known: &Known<'_>,
        needs: impl Iterator<Item = (u32, &'n Needs)>,
    ) {
        // Effects of one branch follow each other.
        let mut last: Option<(&Needs, Option<Needs>)> = None;
        for (at, needs) in needs {
            last.take_if(|(before, _)| *before != needs);
            let anew = || {
                (
                    needs,
                    seen_by_caller(from, as_called(from, target), call, known, needs),
                )
            };
            self.within
                .insert((target, at), last.get_or_insert_with(anew).1.clone());
        }
    }

    /// Notes of which type the receiver, and the parameter that is its type, must be for one of several implementations to
    /// run.
    pub(crate) fn choose(
        &mut self,
        (from, target): (BodyId, BodyId),
        call: &RawCall,
        known: &Known<'_>,
    ) {
        let Some((_, ty)) = call
            .given
            .choices
            .iter()
            .find(|(function, _)| *function == target.function)
        else {
            return;
        };
        let callee = as_called(from, target);
        let root = Root::Param {
            body: callee,
            index: 0,
            name: "self".into(),
        };
        let receiver = AccessPath {
            root,
            projections: Vec::new(),
        };
        let places = std::iter::once(receiver).chain(call.given.chooser.clone());
        let needs = Needs::of(places.map(|place| Fact {
            place,
            claim: Claim::of_type(*ty),
        }));
        self.chosen
            .insert(target, seen_by_caller(from, callee, call, known, &needs));
    }

    /// What a body needs for an effect of a callee; `None` if that cannot happen here.
    pub(crate) fn of_effect(&self, target: BodyId, at: u32) -> Option<Needs> {
        if self.only.is_some_and(|only| only != (target, at)) {
            return None;
        }
        let all = [self.chosen.get(&target), self.within.get(&(target, at))];
        all.into_iter()
            .flatten()
            .try_fold(self.here.clone(), |all, needs| {
                Some(all.and(needs.as_ref()?))
            })
    }

    pub(crate) fn here(&self) -> Needs {
        self.here.clone()
    }

    /// Whether any effect of a callee cannot happen.
    pub(crate) fn excludes(&self) -> bool {
        self.only.is_some()
            || self
                .within
                .values()
                .chain(self.chosen.values())
                .any(Option::is_none)
    }
}

/// A callee's needs as facts about the caller's parameters; `None` if the caller knows better.
fn seen_by_caller(
    from: BodyId,
    callee: BodyId,
    call: &RawCall,
    known: &Known<'_>,
    needs: &Needs,
) -> Option<Needs> {
    let mut open = Vec::new();
    'facts: for fact in needs.facts() {
        let place = match &fact.place.root {
            Root::Param { body, index, .. } if *body == callee => {
                for claim in call.given.claims(*index, &fact.place.projections) {
                    if claim.contradicts(&fact.claim) {
                        return None;
                    }
                    if claim.implies(&fact.claim) {
                        continue 'facts;
                    }
                }
                let Some(place) = handed(call, *index, &fact.place) else {
                    continue;
                };
                place
            }
            // A closure sees the variables of the function that it stands in.
            Root::Param { body, .. } | Root::Local { body, .. }
                if body.function == from.function =>
            {
                fact.place.clone()
            }
            _ => continue,
        };
        if known
            .claims(&place)
            .any(|claim| claim.contradicts(&fact.claim))
        {
            return None;
        }
        let is_own = !matches!(&place.root, Root::Local { body, .. } if *body == from);
        // What type a field has, no caller says.
        let max_fields = if fact.claim.is_of_type() {
            0
        } else {
            MAX_FIELDS
        };
        if is_own && !known.has_changed(&place) && place.projections.len() <= max_fields {
            open.push(Fact {
                place,
                claim: fact.claim,
            });
        }
    }
    Some(Needs::of(open.into_iter()))
}

/// The caller's place for a parameter of the callee, or a field of it.
fn handed(call: &RawCall, index: u32, place: &AccessPath) -> Option<AccessPath> {
    let argument = || call.args.get(index as usize)?.path.as_ref();
    let own = call
        .given
        .types
        .iter()
        .find(|(at, _)| *at == index)
        .map(|(_, own)| own);
    let mut path = own.or_else(argument).filter(|path| is_plain(path))?.clone();
    path.projections.extend_from_slice(&place.projections);
    Some(path)
}
