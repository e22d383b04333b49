//! Rules out call paths that cannot happen. The conditions under which a callee acquires a lock are
//! checked against what its caller knows about the arguments.
//!
//! A *fact* is something known about a value, such as its variant. Facts come from:
//!
//! - conditions: `is_some()`, flags, `==` with a constant, `!`, `&&` and `||`, also through a
//!   variable such as `let wanted = !held;`;
//! - `if let`, `let .. else` and `match`: the variant, or that no earlier arm matched;
//! - assignments, arguments, unchanged variables and the fields of struct expressions: a variant, a
//!   constant, a boolean or an empty list;
//! - `tag.map(f)` and `for id in ids`: the value is not empty;
//! - constant parameters and associated constants: `put::<true>()`, `put::<Fast>()`;
//! - the concrete type passed for `impl Hook`, `H: Hook` or `&dyn Hook`, which excludes the other
//!   implementations. This includes the `H` of `Vec<H>` or of `impl<H: Hook> Hook for Option<H>`.
//!   If several types lead to one lock, the fact lists up to eight.
//!
//! At a call, the callee's preconditions are compared with the arguments and with the facts that
//! hold on all paths to the call. If they contradict, the acquisition is ruled out. Undecided
//! preconditions are passed to the next caller. Facts are tracked only in functions that acquire a
//! lock and branch on a parameter or variable.
//!
//! `if let Some(tag) = tag { lock }` acquires nothing when the caller passes `None`. The analysis
//! tracks up to four such preconditions per acquisition. They concern a parameter's variant,
//! boolean or constant value, emptiness or concrete type. A finding is marked `assumed` if a
//! recursive call must take the same branch again, or if the path depends on a test-and-set flag.
//!
//! Limits:
//!
//! - Numbers are not compared.
//! - Conditions on guarded data, collection elements or statics are not passed on to callers.
//!   Neither are changes made by closures.
//! - If a type parameter stands for `Option<X>` or `Arc<X>`, a trait call on `X` may run any
//!   implementation.

use std::sync::Arc;

use rustc_hash::FxHashMap as HashMap;

use crate::analysis::guards::known::Known;
use crate::analysis::substitution::as_called;
use crate::base::locks::{AccessPath, BodyId, Root};
use crate::body::flow::graph::{RawCall, is_plain};
use crate::body::flow::value_facts::{Claim, Fact};

/// The maximum number of preconditions stored for one acquisition. The conditions of the outermost
/// branches are kept.
const MAX_PRECONDITIONS: usize = 4;
/// The maximum number of field accesses in a precondition that is propagated to a caller.
/// `self.a.b` has two.
const MAX_FIELDS: usize = 4;

/// The conditions on a body's parameters that must hold for it to reach a lock acquisition, such as
/// "`tag` is `Some`". Most acquisitions have none.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Preconditions(Option<Arc<Vec<Fact>>>);

/// The conditions under which a body reaches one acquisition or call and, for a call, each
/// acquisition in the callees.
#[derive(Clone, Debug, Default)]
pub(crate) struct Feasible {
    /// The preconditions for the body to reach this point.
    here: Preconditions,
    /// The preconditions of each lock acquisition in the callees, keyed by the callee and the
    /// acquisition's position. `None` marks an acquisition that this call cannot reach.
    within: HashMap<(BodyId, u32), Option<Preconditions>>,
    /// For a trait call, the preconditions under which each implementation runs. `None` marks an
    /// implementation that cannot run here.
    chosen: HashMap<BodyId, Option<Preconditions>>,
    /// If set, the single lock acquisition of a callee that this call represents. The callee's
    /// other acquisitions are recorded separately.
    only: Option<(BodyId, u32)>,
}

impl Preconditions {
    fn of(facts: impl Iterator<Item = Fact>) -> Preconditions {
        let mut facts: Vec<Fact> = facts.take(MAX_PRECONDITIONS).collect();
        facts.shrink_to_fit();
        Preconditions((!facts.is_empty()).then(|| Arc::new(facts)))
    }

    pub(crate) fn facts(&self) -> &[Fact] {
        self.0
            .as_ref()
            .map(|facts| facts.as_slice())
            .unwrap_or_default()
    }

    /// Returns `true` if one of the preconditions is winning a test-and-set flag, which admits one
    /// caller at a time.
    pub(crate) fn passes_test_and_set(&self) -> bool {
        self.facts().iter().any(|fact| fact.claim.is_taken())
    }

    /// Returns `true` if `others` contains all of these preconditions.
    pub(crate) fn is_subset_of(&self, others: &Preconditions) -> bool {
        std::ptr::eq(self.facts(), others.facts())
            || self
                .facts()
                .iter()
                .all(|fact| others.facts().contains(fact))
    }

    /// Returns the preconditions that both sets imply.
    pub(crate) fn common(&self, other: &Preconditions) -> Preconditions {
        if self.is_subset_of(other) {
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
        Preconditions::of(self.facts().iter().filter_map(both))
    }

    fn and(&self, other: &Preconditions) -> Preconditions {
        if other.is_subset_of(self) || self.facts().len() == MAX_PRECONDITIONS {
            return self.clone();
        }
        if self.facts().is_empty() {
            return other.clone();
        }
        let more = other
            .facts()
            .iter()
            .filter(|fact| !self.facts().contains(fact));
        Preconditions::of(self.facts().iter().chain(more).cloned())
    }
}

impl Feasible {
    /// Returns the preconditions for reaching the operation of `body` at which `known` holds, or
    /// `None` if there are none.
    pub(crate) fn at(body: BodyId, known: &Known<'_>) -> Option<Feasible> {
        // A closure's preconditions on captured variables can be checked where the closure is
        // called.
        let is_known_outside = |fact: &Fact| match &fact.place.root {
            Root::Param { .. } => true,
            Root::Local { body: of, .. } => *of != body,
            Root::Static(_) => false,
        };
        let here = Preconditions::of(known.at_start().filter(is_known_outside));
        here.0.is_some().then(|| Feasible {
            here,
            ..Feasible::default()
        })
    }

    /// Restricts this call to one lock acquisition, identified by the callee and the acquisition's
    /// position.
    pub(crate) fn only(self, effect: (BodyId, u32)) -> Feasible {
        Feasible {
            only: Some(effect),
            ..self
        }
    }

    /// Records the preconditions of the lock acquisitions in the callee `target`, translated for
    /// the caller `from`. `needs` yields each acquisition's position and preconditions.
    pub(crate) fn add<'n>(
        &mut self,
        (from, target): (BodyId, BodyId),
        call: &RawCall,
        known: &Known<'_>,
        needs: impl Iterator<Item = (u32, &'n Preconditions)>,
    ) {
        // Acquisitions in the same branch are adjacent and have equal preconditions, so the
        // previous result can often be reused.
        let mut last: Option<(&Preconditions, Option<Preconditions>)> = None;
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

    /// Records that the trait implementation `target` only runs if the receiver has that
    /// implementation's type. If the receiver's type is a type parameter, the same condition
    /// applies to the parameter.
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
        let needs = Preconditions::of(places.map(|place| Fact {
            place,
            claim: Claim::of_type(*ty),
        }));

        self.chosen
            .insert(target, seen_by_caller(from, callee, call, known, &needs));
    }

    /// Returns the preconditions under which this call reaches the lock acquisition number `at` of
    /// `target`, or `None` if it cannot.
    pub(crate) fn of_effect(&self, target: BodyId, at: u32) -> Option<Preconditions> {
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

    pub(crate) fn here(&self) -> Preconditions {
        self.here.clone()
    }

    /// Returns `true` if this call cannot reach some of its callees' lock acquisitions.
    pub(crate) fn excludes(&self) -> bool {
        self.only.is_some()
            || self
                .within
                .values()
                .chain(self.chosen.values())
                .any(Option::is_none)
    }
}

/// Translates a callee's preconditions into conditions on the caller's parameters. Returns `None`
/// if they contradict what is known at the call.
fn seen_by_caller(
    from: BodyId,
    callee: BodyId,
    call: &RawCall,
    known: &Known<'_>,
    needs: &Preconditions,
) -> Option<Preconditions> {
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
            // A closure can use the variables of its enclosing function.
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
        // No caller knows the concrete type of a field.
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

    Some(Preconditions::of(open.into_iter()))
}

/// Returns the caller's access path for a parameter of the callee, or for a field of that
/// parameter.
fn handed(call: &RawCall, index: u32, place: &AccessPath) -> Option<AccessPath> {
    let argument = || call.args.get(index as usize)?.path.as_ref();
    let own = call
        .given
        .types
        .iter()
        .find(|(at, _)| *at == index)
        .map(|(_, given)| given);
    let mut path = own.or_else(argument).filter(|path| is_plain(path))?.clone();
    path.projections.extend_from_slice(&place.projections);
    Some(path)
}
