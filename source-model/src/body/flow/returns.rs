//! Tracks the guards that a call returns. The callee may have acquired such a guard, received it as
//! an argument, or got it from a closure argument.

use crate::base::ids::position;
use crate::body::flow::build::{Builder, Value};
use crate::body::flow::graph::{Op, RawCall, SlotId};
use crate::body::flow::value_facts::Given;
use crate::types::Ty;
use crate::types::index::FnData;

impl Builder<'_> {
    /// Moves each guard argument into its own temporary during a call, if the callee may release it
    /// and return something else.
    pub(super) fn split_guard_args(
        &mut self,
        data: &FnData,
        values: &mut [Value],
        result: &Ty,
    ) -> Vec<(u32, SlotId)> {
        let n_owners = values
            .iter()
            .filter(|value| !value.slots().is_empty())
            .count();
        let may_be_dropped = n_owners == 1
            && !self.is_proving()
            && !self.surely_owns(result)
            && data
                .def
                .params
                .iter()
                .any(|param| self.names_guard(data.module, &param.ty, 0));
        if data.is_model || n_owners < 2 && !may_be_dropped || !self.owns(result) {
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
            call.given.guards = [apart, moved].concat();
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
        given.yielding = self.guard_yielding_closures(data, values, result);
        // If the signature names a guard type, the function may acquire that guard itself.
        if data.is_model
            || !self.carries_guard(result)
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
            _ if outer == inner => return self.carries_guard(inner),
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
            self.op(Op::KeepOnlyGuards { slot });
        }
    }
}
