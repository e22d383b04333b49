//! Tracks the guards that a call returns. The callee may have acquired such a guard, received it as
//! an argument, or got it from a closure argument.

use std::collections::BTreeSet;

use crate::facts::ChainStep;
use crate::flow::build::{Builder, Value};
use crate::flow::graph::{Op, Place, RESULT, RawCall, SlotId};
use crate::flow::owned::Owned;
use crate::flow::solve::{Flow, Solved, TrackedResource};
use crate::flow::tuples::Part;
use crate::flow::value_facts::Given;
use crate::index::{FnData, position};
use crate::locks::BodyId;
use crate::substitution::{as_called, substitute};
use crate::summaries::Returned;
use crate::types::Ty;

/// A guard returned by a call: its id, `true` if it is returned on every path, and its tuple
/// position in the result.
pub(super) type ReturnedGuard = (u32, bool, Part);

impl Builder<'_> {
    /// Moves each guard argument into its own temporary during a call, if several arguments own
    /// tracked values. This keeps the guards apart, because the callee may release one and return
    /// another.
    pub(super) fn split_guard_args(
        &mut self,
        data: &FnData,
        values: &mut [Value],
        result: &Ty,
    ) -> Vec<(u32, SlotId)> {
        if data.is_model
            || values
                .iter()
                .filter(|value| !value.slots().is_empty())
                .count()
                < 2
            || !self.owns(result)
        {
            return Vec::new();
        }

        let mut apart = Vec::new();
        for (at, value) in values.iter_mut().enumerate() {
            let comes_out = self.may_flow_to_result(value, result) && self.can_keep(result, value);
            if let Some(from) = value
                .owner
                .take_if(|_| self.is_bare_guard(&value.ty) && comes_out)
            {
                let to = self.new_temporary();
                self.op(Op::Move { from, to });
                apart.push((position(at), to));
            }
        }
        apart
    }

    /// Emits a call. Afterwards, the guard arguments in `moved` are released, and those in `apart`
    /// move to the call's result.
    pub(super) fn call_with(
        &mut self,
        call: RawCall,
        result: Option<SlotId>,
        apart: &[(u32, SlotId)],
        moved: &[(u32, SlotId)],
    ) {
        let callee = call
            .targets
            .first()
            .copied()
            .filter(|_| call.targets.len() == 1);
        let mut call = Box::new(call.yielding(result, apart));
        if !moved.is_empty() {
            call.given.guards = moved.to_vec();
        }
        self.op(Op::Call { call, result });
        self.release_moved_guards(moved);

        let Some(to) = result else { return };
        for (argument, from) in apart.iter().copied() {
            self.op(Op::HandBack {
                from,
                to,
                given: callee.map(|callee| (callee, argument)),
            });
        }
    }

    /// Records the closure arguments whose returned guard a workspace function passes on, as in
    /// `fn with<R>(f: impl FnOnce() -> R) -> R`.
    pub(super) fn note_yielding(
        &self,
        data: &FnData,
        values: &[Value],
        result: &Ty,
        given: &mut Given,
    ) {
        // If the signature names a guard type, the function may acquire that guard itself.
        if data.is_model
            || self.guard_model(result).is_none()
            || self.names_guard(data.module, &data.def.ret, 0)
        {
            return;
        }

        let callables = values.iter().filter_map(|value| self.callable(&value.ty));
        let yielding: Vec<_> = callables
            .filter(|callable| self.wraps(result, &callable.ret))
            .collect();
        given.yields_as_is = yielding.iter().all(|callable| callable.ret == *result)
            && values.iter().all(|value| value.ty != *result);
        given.yielding = yielding
            .iter()
            .filter_map(|callable| callable.body)
            .collect();
    }

    /// Returns `true` if `inner` contains a guard, and `outer` is `inner` or contains it by value.
    fn wraps(&self, outer: &Ty, inner: &Ty) -> bool {
        let parts: &[Ty] = match outer {
            _ if outer == inner => return self.guard_model(inner).is_some(),
            Ty::Tuple(parts) => parts,
            Ty::Adt(id, args) if !self.index.is_model_type(*id) && self.owns_at(outer, 0) => args,
            Ty::Adt(_, args) if self.is_optional(outer) || self.is_result(outer) => args,
            _ => &[],
        };
        parts.iter().any(|part| self.wraps(part, inner))
    }

    /// Updates the values that moved from a call's arguments into `slot`, the call's result. Their
    /// tuple positions become unknown, and values that the result cannot hold are removed.
    pub(super) fn rearrange(&mut self, data: &FnData, slot: SlotId, result: &Ty) {
        if self.guard_model(result).is_none() {
            return;
        }
        if !data.model.same || data.model.yields {
            self.op(Op::Pack {
                slot,
                position: None,
            });
        }
        if !data.is_model && self.is_only_guards(result) {
            self.op(Op::Shed { slot });
        }
    }
}

impl Flow<'_> {
    /// Returns the guards that a call returns, and starts tracking them in the caller.
    pub(super) fn returned_by(&mut self, call: &RawCall, at: (u32, usize)) -> Vec<ReturnedGuard> {
        if let Some(resources) = self.from_calls.get(&at) {
            return resources.clone();
        }
        let mut resources = Vec::new();
        for target in call
            .targets
            .iter()
            .filter_map(|target| self.summaries.run_by(*target))
        {
            resources.extend(self.returned_from(target, call, &call.args, call.targets.len()));
        }

        for closure in &call.given.yielding {
            // If the result has a different type, the guard may be absent or at any position.
            let yielded = self.returned_from(*closure, call, &[], call.given.yielding.len());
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
                    .map(|(resource, must, own)| (resource, is_all(must), part(own))),
            );
        }

        self.from_calls.insert(at, resources.clone());
        resources
    }

    fn returned_from(
        &mut self,
        target: BodyId,
        call: &RawCall,
        args: &[Place],
        n_choices: usize,
    ) -> Vec<ReturnedGuard> {
        let mut resources = Vec::new();
        for returned in self.summaries.returned(target) {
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
                fallible: returned.fallible,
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
        let is_replaced =
            given.is_some_and(|(callee, _)| !self.summaries.returned(callee).is_empty());
        for (resource, hold) in state.take(from) {
            match back {
                Some((true, part)) => state.add(to, resource, hold.at(part)),
                Some((false, part)) => state.add(to, resource, hold.unsure().at(part)),
                None if is_replaced => {}
                None => state.add(to, resource, hold.at(Part::UNKNOWN)),
            }
        }
    }

    pub(super) fn note_returned(
        &self,
        state: &Owned,
        solved: &mut Solved,
        used: &mut BTreeSet<u32>,
    ) {
        for (resource, hold) in state.holds(RESULT) {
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
                } if !self.body.keeps_guards => {
                    let is_same = |known: &&mut Returned| {
                        known.acquisition.span == acquisition.span && known.part == part
                    };
                    match solved.returned.iter_mut().find(is_same) {
                        Some(known) => known.must &= must,
                        None => {
                            let (acquisition, chain) = (acquisition.clone(), chain.clone());
                            solved.returned.push(Returned {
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
