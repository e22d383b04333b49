//! Finds futures that do nothing unless they are polled, in addition to the results of `async fn`
//! calls and async blocks.
//!
//! A plain function or closure that returns a future may have started the work already. Dropping
//! its result is therefore only reported if the function does nothing but create that future.

use crate::base::locks::BodyId;
use crate::base::span::Span;
use crate::body::facts::Dispatch;
use crate::body::flow::build::{Builder, Value};
use crate::body::flow::calls::CallSite;
use crate::body::flow::closures::body_of_future;
use crate::body::flow::graph::{BasicBlock, Op, RawCall, Resource, SlotId};
use crate::syntax::ir::{Expr, ExprKind, Name, Pat};
use crate::types::Ty;
use crate::types::index::FnData;

/// Library functions that only wrap a future or prepare its captures.
const WRAPPERS: [&str; 9] = [
    "boxed",
    "boxed_local",
    "clone",
    "fuse",
    "in_current_span",
    "instrument",
    "pin",
    "to_owned",
    "to_string",
];

impl Builder<'_> {
    /// Starts tracking an unpolled future in `slot`. The future is ignored later if any function or
    /// closure in `made_by` does more than create it.
    pub(super) fn track_future(
        &mut self,
        slot: SlotId,
        callee: Name,
        made: Span,
        made_by: Vec<BodyId>,
    ) {
        let resource = self.new_resource(Resource::Future {
            callee,
            made,
            made_by,
        });
        self.op(Op::Make { resource, slot });
    }

    /// Returns the functions or closures that create a call's result, if that is an unpolled future
    /// to track. If the workspace defines the future's type, stores it in `self.own_future` and
    /// returns `None`.
    pub(super) fn unpolled_result(
        &mut self,
        site: &CallSite<'_>,
        call: &RawCall,
        values: &[Value],
        ty: &Ty,
    ) -> Option<Vec<BodyId>> {
        self.own_future = None;
        let data = self.index.fn_data(site.function);
        let made_by = self
            .future_makers(data, call, values, ty)
            .filter(|_| !site.awaiting)?;
        if !self.is_own_future(ty) {
            return Some(made_by);
        }
        let (callee, made) = (data.path, call.span);
        self.own_future = Some((
            ty.clone(),
            Resource::Future {
                callee,
                made,
                made_by,
            },
        ));
        None
    }

    /// Returns the functions or closures that create the future that a call returns. The future
    /// only counts as unpolled if they do no other work. Returns `None` if the result is certainly
    /// not an unpolled future.
    fn future_makers(
        &self,
        data: &FnData,
        call: &RawCall,
        values: &[Value],
        ty: &Ty,
    ) -> Option<Vec<BodyId>> {
        if !data.is_model {
            // A future may be created and dropped on purpose, to drop the guards or handles passed
            // to it.
            let is_plain = call.dispatch == Dispatch::Direct && !values.iter().any(Value::may_own);
            let is_future = self.is_plain_future(ty) || self.is_own_future(ty);
            return (is_plain && is_future).then(|| call.targets.clone());
        }
        if data.model.in_place && matches!(ty, Ty::Future(_)) {
            let is_fresh = |value: &Value| value.pending.is_some() && value.owner.is_some();
            return values.iter().any(is_fresh).then(Vec::new);
        }

        let closure = self.callable(&values.last()?.ty)?;
        let is_returned = data.model.yields && self.is_optional(ty);
        (is_returned && self.is_plain_future(&closure.ret)).then_some(vec![closure.body?])
    }

    /// Tracks the future that a spawned closure returns, as in `thread::spawn(|| async { .. })`.
    /// The task handle in `slot` owns that unpolled future.
    pub(super) fn track_spawned_future(&mut self, task: &Value, slot: SlotId, span: Span) {
        let future = self
            .callable(&task.ty)
            .and_then(|closure| self.certain_future(&closure.ret));
        if let Some(callee) = future.and_then(|body| self.lazy_bodies.get(&body)) {
            self.track_future(slot, *callee, span, Vec::new());
        }
    }

    /// Tracks the output of an await if it is itself the future of an `async fn` or async block.
    pub(super) fn track_awaited_future(&mut self, output: &Ty, slot: SlotId, span: Span) {
        let is_async = |body: &BodyId| *body != BodyId::returned_by(body.function);
        let Some(body) = self.certain_future(output).filter(is_async) else {
            return;
        };
        let callee = match body.part {
            0 => {
                self.index
                    .fn_data(crate::base::ids::FnId(body.function))
                    .path
            }
            _ => match self.lazy_bodies.get(&body) {
                Some(callee) => *callee,
                None => return,
            },
        };
        self.track_future(slot, callee, span, Vec::new());
    }

    /// Returns the body of a future, unless the type only stands for the result of unknown code.
    fn certain_future(&self, ty: &Ty) -> Option<BodyId> {
        body_of_future(ty).filter(|body| !self.handed_futures.contains(body))
    }

    /// Tracks the future that a thread has returned, if `result` comes from joining the thread.
    pub(super) fn track_joined_future(&mut self, site: &CallSite<'_>, result: &Value) {
        let is_join = site.name == "join"
            && self.is_result(&result.ty)
            && site.self_ty.as_ref().is_some_and(|ty| self.is_handle(ty));
        if let (true, Some(slot)) = (is_join, result.owner) {
            self.track_awaited_future(&result.ty.arg(0), slot, self.span(site.range));
        }
    }

    /// Drops the future in an `Option` or `Result` whose `map(|_| ..)` ignores it.
    pub(super) fn drop_ignored_future(&mut self, site: &CallSite<'_>, values: &[Value]) {
        let ([receiver, _], [closure], "map") = (values, site.args, site.name.as_str()) else {
            return;
        };
        let ignores = matches!(&closure.kind, ExprKind::Closure(def)
            if def.params.iter().all(|param| matches!(param.pat, Pat::Wild)));
        let is_wrapper = self.is_optional(&receiver.ty) || self.is_result(&receiver.ty);
        if ignores && is_wrapper && self.is_plain_future(&receiver.ty.arg(0)) {
            for slot in receiver.slots() {
                self.op(Op::Drop { slot });
            }
        }
    }

    /// Returns the name of the future that the current closure creates, if the closure does nothing
    /// else.
    pub(super) fn created_future(&self) -> Option<Name> {
        let state = self.state();
        let mut resources = state.resources.iter().filter(|_| state.only_creates_future);
        resources.find_map(|resource| match resource {
            Resource::Future { callee, .. } => Some(*callee),
            _ => None,
        })
    }

    /// Returns `true` if the type is an anonymous future, possibly boxed.
    pub(super) fn is_plain_future(&self, ty: &Ty) -> bool {
        let is_boxed = || self.index.derefs(ty).any(|at| matches!(at, Ty::Future(_)));
        match ty {
            Ty::Future(_) => true,
            Ty::Adt(id, _) if self.index.is_model_type(*id) => {
                self.index.type_data(*id).path == "std::pin::Pin" && is_boxed()
            }
            _ => false,
        }
    }

    /// Returns `true` for a workspace type that implements `Future`, and whose drop runs no `Drop`
    /// implementation of the workspace.
    pub(super) fn is_own_future(&self, ty: &Ty) -> bool {
        matches!(ty, Ty::Adt(id, _) if !self.index.is_model_type(*id))
            && self.index.is_future(ty)
            && self.index.drops.of_type(self.index, ty).is_empty()
    }

    /// Records that a statement such as `make_future();` drops a future whose type the workspace
    /// defines. Such futures are not tracked through variables, so only this case is found.
    pub(super) fn track_dropped_future(&mut self, statement: &Expr, value: &Value) {
        let is_call = matches!(
            statement.kind,
            ExprKind::Call { .. } | ExprKind::MethodCall { .. }
        );
        if let Some((ty, resource)) = self.own_future.take()
            && is_call
            && ty == value.ty
        {
            let (resource, slot) = (self.new_resource(resource), self.new_temporary());
            self.op(Op::Make { resource, slot });
        }
    }

    /// Returns `true` if the current body, whose value has type `ty`, does nothing but create the
    /// future that it returns.
    pub(super) fn only_creates_future(&self, ty: &Ty) -> bool {
        let is_own_type = self.is_own_future(ty);
        if !is_own_type && !self.is_plain_future(ty) {
            return false;
        }
        let state = self.state();
        let is_lazy = |resource: &Resource| matches!(resource, Resource::Future { made_by, .. } if made_by.is_empty());
        (is_own_type || state.resources.iter().any(is_lazy))
            && !state.calls_macro
            && has_no_effect(&state.blocks)
    }
}

fn has_no_effect(blocks: &[BasicBlock]) -> bool {
    let mut ops = blocks.iter().flat_map(|block| &block.ops);
    ops.all(|(op, _)| match op {
        Op::Call { call, .. } => {
            let is_constructor =
                call.name == "new" && call.path.is_some_and(|path| path.starts_with("std::"));
            call.targets.is_empty() && (is_constructor || WRAPPERS.contains(&call.name.as_str()))
        }
        Op::Acquire { .. } | Op::Spawn { .. } | Op::Assigned { .. } | Op::Await { .. } => false,
        _ => true,
    })
}
