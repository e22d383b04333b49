//! Tracks the guards that a call returns, by the summary of its callee.

use std::collections::BTreeSet;

use crate::analysis::guards::owned::Owned;
use crate::analysis::guards::solve::{Flow, Solved, TrackedResource};
use crate::analysis::substitution::{as_called, substitute};
use crate::analysis::summaries::Returned;
use crate::base::ids::position;
use crate::base::locks::BodyId;
use crate::body::facts::ChainStep;
use crate::body::flow::graph::{Place, RESULT, RawCall, SlotId};
use crate::body::flow::tuples::Part;

/// A guard returned by a call: its id, `true` if it is returned on every path, and its tuple
/// position in the result.
pub(super) type ReturnedGuard = (u32, bool, Part);

impl Flow<'_> {
    /// Gives `slot` the guards that a call returns, or those that it may store in an argument.
    pub(super) fn receive(
        &mut self,
        state: &mut Owned,
        (call, stored_in): (&RawCall, Option<u32>),
        at: (u32, usize),
        slot: SlotId,
    ) {
        for (resource, must, part) in self.returned_by(call, stored_in, at) {
            state.put(slot, resource, must && stored_in.is_none(), part);
        }
    }

    /// Returns the guards that a call yields, and starts tracking them in the caller.
    fn returned_by(
        &mut self,
        call: &RawCall,
        stored_in: Option<u32>,
        at: (u32, usize),
    ) -> Vec<ReturnedGuard> {
        if let Some(resources) = self.from_calls.get(&at) {
            return resources.clone();
        }
        let mut resources = Vec::new();
        for target in call
            .targets
            .iter()
            .filter_map(|target| self.summaries.run_by(*target))
        {
            resources.extend(self.returned_from(
                (target, stored_in),
                call,
                &call.args,
                call.targets.len(),
            ));
        }

        for closure in &call.given.yielding {
            // If the result has a different type, the guard may be absent or at any position.
            let yielded =
                self.returned_from((*closure, stored_in), call, &[], call.given.yielding.len());
            let is_all = |must: bool| must && call.given.yields_as_is;
            let part = |part: Part| {
                if call.given.yields_as_is {
                    part
                } else {
                    Part::UNKNOWN
                }
            };
            resources.extend(
                yielded
                    .into_iter()
                    .map(|(resource, must, inner)| (resource, is_all(must), part(inner))),
            );
        }

        self.from_calls.insert(at, resources.clone());
        resources
    }

    fn returned_from(
        &mut self,
        (target, stored_in): (BodyId, Option<u32>),
        call: &RawCall,
        args: &[Place],
        n_choices: usize,
    ) -> Vec<ReturnedGuard> {
        let mut resources = Vec::new();
        for returned in self
            .summaries
            .returned(target)
            .iter()
            .filter(|guard| guard.stored_in == stored_in)
        {
            let acquisition =
                substitute(&returned.acquisition, args, as_called(self.body.id, target));
            // For a guard that a closure returns, reports name the function that the closure was
            // passed to.
            let given_to = call.path.filter(|_| call.given.yielding.contains(&target));
            let callee = given_to.unwrap_or_else(|| self.summaries.item(target));
            let step = ChainStep {
                span: call.span,
                item: self.body.item,
                callee,
            };
            let chain = std::iter::once(step)
                .chain(returned.chain.iter().cloned())
                .collect();

            let by_choice = n_choices > 1;
            resources.push((
                position(self.tracked.len()),
                returned.must && !by_choice,
                returned.part,
            ));
            self.tracked.push(TrackedResource::Guard {
                acquisition,
                fallible: returned.fallible || stored_in.is_some(),
                by_choice,
                chain,
            });
        }
        resources
    }

    /// Moves a guard argument into the call's result, unless the callee returns other guards
    /// instead.
    pub(super) fn move_arg_to_result(
        &self,
        state: &mut Owned,
        from: SlotId,
        to: SlotId,
        given: Option<(BodyId, u32)>,
    ) {
        let back =
            given.and_then(|(callee, argument)| self.summaries.returned_params(callee, argument));
        let is_replaced = given.is_some_and(|(callee, _)| {
            self.summaries
                .returned(callee)
                .iter()
                .any(|guard| guard.stored_in.is_none())
        });
        for (resource, hold) in state.take(from) {
            match back {
                Some((true, part)) => state.add(to, resource, hold.at(part)),
                Some((false, part)) => state.add(to, resource, hold.unsure().at(part)),
                None if is_replaced => {}
                None => state.add(to, resource, hold.unsure().at(Part::UNKNOWN)),
            }
        }
    }

    pub(super) fn note_returned(
        &self,
        state: &Owned,
        solved: &mut Solved,
        used: &mut BTreeSet<u32>,
    ) {
        let stored = self
            .body
            .borrowed_params
            .iter()
            .flat_map(|(param, slot)| state.holds(*slot).map(|held| (Some(*param), held)));
        // A store under a condition usually depends on whether there is a guard already.
        let stored = stored.filter(|(_, (resource, hold))| {
            hold.must
                && matches!(
                    self.tracked[*resource as usize],
                    TrackedResource::Guard { .. }
                )
        });
        for (stored_in, (resource, hold)) in
            state.holds(RESULT).map(|held| (None, held)).chain(stored)
        {
            used.insert(resource);
            let (must, part) = (hold.must, hold.part);
            match &self.tracked[resource as usize] {
                TrackedResource::Value {
                    glue, is_new: true, ..
                } => solved.gives.extend(glue.iter().map(|glue| glue.function)),
                TrackedResource::Given { param } => {
                    solved.returned_params.push((*param, must, part))
                }
                TrackedResource::Guard {
                    acquisition,
                    fallible,
                    chain,
                    ..
                } if !self.body.keeps_guards || stored_in.is_some() => {
                    let is_same = |known: &&mut Returned| {
                        known.acquisition.span == acquisition.span
                            && (known.part, known.stored_in) == (part, stored_in)
                    };
                    match solved.returned.iter_mut().find(is_same) {
                        Some(known) => known.must &= must,
                        None => {
                            let (acquisition, chain) = (acquisition.clone(), chain.clone());
                            solved.returned.push(Returned {
                                stored_in,
                                acquisition,
                                fallible: *fallible,
                                must,
                                part,
                                chain,
                            });
                        }
                    }
                }
                _ => {}
            }
        }
    }
}
