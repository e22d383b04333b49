//! Lowers closures and async blocks as separate bodies, with their captures.

use crate::base::ids::position;
use crate::base::locks::{BodyId, Projection, Root};
use crate::base::names::Name;
use crate::base::span::{Span, TextRange};
use crate::body::facts::{BodyKind, Branch, Construct, Dispatch};
use crate::body::flow::build::{Builder, Pending, Value, is_moved_out};
use crate::body::flow::callee::Callee;
use crate::body::flow::calls::CallSite;
use crate::body::flow::combinators::polled_by;
use crate::body::flow::graph::{Op, ParamCall, ParamRef, Place, RESULT, RawCall, Runnable, SlotId};
use crate::body::flow::value_facts::Given;
use crate::body::typed::SyntaxPtr;
use crate::syntax::ir::{Block, ClosureDef, Expr, ExprKind, Param, Pat, PathRef, Segment, TypeRef};
use crate::types::{CallableTy, FutureTy, Ty};

use std::sync::Arc;

use thin_vec::ThinVec;

impl Builder<'_> {
    /// Returns `true` for a closure that gets a task's context, and whose caller does not wait for
    /// a `Poll` that it returns.
    fn polls_once(&self, closure: Option<&CallableTy>) -> bool {
        let is = |ty: &Ty, path: &str| {
            let head = ty.peeled().head();
            head.is_some_and(|id| self.index.type_data(id).path == path)
        };
        closure.is_some_and(|closure| {
            matches!(&closure.params[..], [context] if is(context, "std::task::Context"))
                && !is(&closure.ret, "std::task::Poll")
        })
    }

    /// Lowers a closure into its own control-flow graph, which runs wherever the closure is called.
    /// `place` is the location that the closure's first parameter refers to.
    pub(crate) fn closure(
        &mut self,
        def: &ClosureDef,
        expected: Option<&CallableTy>,
        place: &Place,
    ) -> Value {
        let span = self.span(def.range);
        let kind = if def.is_async {
            BodyKind::AsyncBlock
        } else {
            BodyKind::Closure
        };
        let id = self.enter(kind, span);
        self.state_mut().takes = def.is_move;

        let (mut params, mut guard_params) = (Vec::new(), Vec::new());
        for (at, param) in def.params.iter().enumerate() {
            let written = self.index.lower(&param.ty, &self.types);
            let known = expected
                .and_then(|callable| callable.params.get(at))
                .cloned();
            let ty = crate::body::flow::exprs::merged(
                written,
                known.unwrap_or(Ty::Unknown("closure parameter")),
            );
            let place = self.closure_param_place(id, at, param, place);
            params.push(ty.clone());
            let owner = self.carries_guard(&ty).then(|| self.new_slot(None));
            self.bind(
                &param.pat,
                Value {
                    owner,
                    ..Value::of(ty).at(place)
                },
            );
            guard_params.extend(owner.map(|slot| {
                (
                    at,
                    slot,
                    slot.0 + 1..position(self.state().slot_names.len()),
                )
            }));
        }

        let declared = self.index.lower(&def.ret, &self.types);
        let value = self.in_scope(|builder| builder.expr(&def.body));
        self.keep_yielded(id, &value.place);
        let polls = if def.is_async || value.ty.is_unknown() && self.polls_once(expected) {
            None
        } else {
            self.polling_body(&value)
        };
        let ret = crate::body::flow::exprs::merged(declared, self.finish_with(value));
        self.handed_futures
            .extend(polls.filter(|_| ret.is_unknown()));
        let ret = polls.map_or(ret.clone(), |body| polled_by(ret, body));
        if let (Some(body), Some(callee)) = (polls, self.created_future()) {
            self.lazy_bodies.insert(body, callee);
        }
        for (at, slot, mut variables) in guard_params {
            let state = self.state();
            if variables.any(|own| {
                is_moved_out(SlotId(own), &state.blocks) || state.changed.contains(&SlotId(own))
            }) {
                self.moved_params.insert((id, at), slot);
            }
        }

        let captures = self.leave();
        let owner = self.capture_into(id, &captures, def.is_move);

        let ret = match def.is_async {
            true => Ty::Future(Arc::new(FutureTy {
                output: ret,
                runs: Some(id),
            })),
            false => ret,
        };

        Value {
            owner,
            ..Value::of(Ty::Callable(Arc::new(CallableTy {
                params,
                ret,
                body: Some(id),
                is_once: false,
            })))
        }
    }

    /// Lowers an argument for a parameter of the type `expected`. A function that is passed by name
    /// counts as a closure that calls it, if it acquires a lock or receives a guard.
    pub(super) fn callable_argument(
        &mut self,
        arg: &Expr,
        expected: &CallableTy,
        place: &Place,
        site: &CallSite<'_>,
    ) -> Value {
        if let ExprKind::Closure(def) = &arg.kind {
            return self.evaluate(SyntaxPtr::Expr(arg), |builder| {
                builder.closure(def, Some(expected), place)
            });
        }
        let value = self.operand(arg, Construct::Argument, site.range);
        let (Some(path), [param]) = (
            arg.path()
                .filter(|_| !value.may_own() && value.place == Place::default()),
            &expected.params[..],
        ) else {
            return value;
        };
        let acquires = matches!(self.callee(path), Callee::Function(id, _) if self.index.fn_data(id).model.acquire.is_some());
        if !(acquires
            || self.index.fn_data(site.function).model.yields && self.carries_guard(param))
        {
            return value;
        }

        // The closure has no nodes in the typed body.
        let inference = self.inference.take();
        let closure = self.closure(&calling(arg), Some(expected), place);
        self.inference = inference;
        closure
    }

    fn closure_param_place(
        &self,
        body: BodyId,
        at: usize,
        param: &crate::syntax::ir::Param,
        given: &Place,
    ) -> Place {
        if at == 0 && *given != Place::default() {
            return given.clone();
        }
        let name =
            crate::body::flow::patterns::first_name(&param.pat).unwrap_or_else(|| "_".into());
        self.param_place(body, u32::try_from(at).unwrap_or(u32::MAX), &name)
    }

    /// Lowers an async block into a new body, and returns a future that runs the body when polled.
    pub(crate) fn async_block(
        &mut self,
        range: TextRange,
        block: &Arc<Block>,
        is_move: bool,
    ) -> Value {
        let span = self.span(range);
        let id = self.enter(BodyKind::AsyncBlock, span);
        self.state_mut().takes = is_move;

        let value = self.block(block);
        let output = match &value.ty {
            Ty::Never => self.state().returned.clone().unwrap_or(Ty::Never),
            other => other.clone(),
        };
        self.move_to(&value, RESULT);

        let captures = self.leave();
        let owner = self.capture_into(id, &captures, is_move);
        let slot = owner.unwrap_or_else(|| self.new_temporary());
        self.track_future(slot, "async block".into(), span, Vec::new());
        self.lazy_bodies.insert(id, "async block".into());

        let pending = Some(Box::new(Pending::Call(run_of(id, span, Vec::new()))));
        let ty = Ty::Future(Arc::new(FutureTy {
            output,
            runs: Some(id),
        }));
        Value {
            owner: Some(slot),
            pending,
            ..Value::of(ty)
        }
    }

    /// Returns the call that polling a future of type `ty` performs, if the type shows which async
    /// block or function runs.
    pub(crate) fn pending_of(&self, ty: &Ty, span: Span) -> Option<Box<Pending>> {
        self.future_in(ty)
            .map(|body| Box::new(Pending::Call(run_of(body, span, Vec::new()))))
    }

    /// Returns the async block or function that a future of type `ty` runs, if the type identifies
    /// it.
    pub(super) fn future_in(&self, ty: &Ty) -> Option<BodyId> {
        self.index.derefs(ty).find_map(|at| match at {
            Ty::Future(future) => future.runs,
            _ => None,
        })
    }

    /// Returns the call that represents polling `value`, if it is a future received as a parameter.
    pub(crate) fn pending_param(&self, value: &Value, span: Span) -> Option<Box<Pending>> {
        if !matches!(value.ty.peeled(), Ty::Future(_)) {
            return None;
        }
        let through = self.through(value, true)?;
        Some(Box::new(Pending::Call(run_through(
            through,
            span,
            Vec::new(),
        ))))
    }

    /// Emits a call of a closure, function or callable parameter. `argument` is only passed to a
    /// named function, because a closure's parameter was bound to it when the closure was lowered.
    pub(crate) fn run_here(
        &mut self,
        runnable: &Runnable,
        span: Span,
        branch: Option<Branch>,
        argument: Option<&Place>,
    ) {
        if let Some(mut call) = call_of(runnable, span) {
            if call.targets.iter().any(|target| target.part == 0) {
                call.args.extend(argument.cloned());
            }
            self.op(Op::Call {
                call: Box::new(RawCall { branch, ..call }),
                result: None,
            });
        }
    }

    // ---- runnable values ----

    /// Returns the code that runs when the value is called or polled, if known.
    pub(crate) fn runnable(&self, value: &Value) -> Option<Runnable> {
        if let Some(callable) = self.callable(&value.ty) {
            let (call, poll) = (callable.body, body_of_future(&callable.ret));
            return match (call, poll) {
                (None, None) => param_of(&value.place).map(Runnable::Param),
                _ => Some(Runnable::Body {
                    // The call of an async closure runs nothing.
                    call: call.filter(|_| call != poll),
                    poll,
                }),
            };
        }
        match (value.pending.as_deref(), &value.ty) {
            (Some(Pending::Call(call)), _) => Some(Runnable::Future(Box::new(call.clone()))),
            (Some(Pending::Acquire { .. }), _) => None,
            (None, Ty::Future(_)) => param_of(&value.place).map(Runnable::Param),
            (None, _) => None,
        }
    }

    /// Returns the arguments that a callee may call or poll, with their positions.
    pub(crate) fn passed(&self, values: &[Value]) -> Vec<(u32, Runnable)> {
        let runnable = |(at, value)| {
            let own = self.runnable(value).into_iter();
            own.chain(self.driven(value))
                .chain(self.closures_in_fields(value))
                .map(move |runnable| (position(at), runnable))
                .collect::<Vec<_>>()
        };
        values.iter().enumerate().flat_map(runnable).collect()
    }

    /// Returns the closures in the fields of a struct. Those of a parameter are the caller's.
    fn closures_in_fields(&self, value: &Value) -> Vec<Runnable> {
        let given =
            param_of(&value.place).filter(|_| self.closure_fields(&value.ty).next().is_some());
        value
            .closures
            .iter()
            .map(|(field, body)| Runnable::Field(*field, *body))
            .chain(given.map(Runnable::Param))
            .collect()
    }

    /// Returns the fields of a struct that are written as a pointer to a closure.
    fn closure_fields<'s>(&'s self, ty: &'s Ty) -> impl Iterator<Item = Name> + 's {
        let fields = ty
            .peeled()
            .head()
            .into_iter()
            .flat_map(|id| self.index.type_data(id).fields());
        let is_object = |written: &TypeRef| {
            std::iter::successors(Some(written), |outer| outer.args().first())
                .any(|inner| matches!(inner, TypeRef::Dyn(_)))
        };
        fields
            .filter(move |field| {
                is_object(&field.ty)
                    && self
                        .index
                        .field(ty.peeled(), &field.name)
                        .is_some_and(|(ty, _)| self.callable(self.without_option(&ty)).is_some())
            })
            .map(|field| field.name)
    }

    /// Returns the closure or function that a value is, or holds as `Some`.
    pub(super) fn closure_in(&self, value: &Value) -> Option<BodyId> {
        self.callable(self.without_option(&value.ty))?.body
    }

    fn without_option<'t>(&self, ty: &'t Ty) -> &'t Ty {
        ty.args()
            .first()
            .filter(|_| ty.head() == Some(self.index.well_known.option))
            .unwrap_or(ty)
    }

    /// Returns the closure of a wrapper that a call makes: the only one among the arguments, for the
    /// only field that can hold one.
    pub(super) fn wrapped_closure(&self, wrapper: &Ty, args: &[Value]) -> ThinVec<(Name, BodyId)> {
        match Vec::from_iter(args.iter().filter_map(|arg| self.closure_in(arg)))[..] {
            [body] if self.closure_fields(wrapper).count() == 1 => self
                .closure_fields(wrapper)
                .map(|field| (field, body))
                .collect(),
            _ => ThinVec::new(),
        }
    }

    /// Returns a record that `value`, a field of a parameter, is called.
    pub(super) fn through_field(value: &Value) -> Option<ParamCall> {
        let path = value.place.path.as_ref()?;
        let (&Root::Param { body, index, .. }, &[Projection::Field(field)]) =
            (&path.root, &path.projections[..])
        else {
            return None;
        };
        Some(ParamCall {
            param: ParamRef { body, index },
            polls: false,
            field: Some(field),
        })
    }

    /// Returns a record that the parameter `value` is called or, if `polls`, polled. Returns `None`
    /// if `value` is not a parameter.
    pub(crate) fn through(&self, value: &Value, polls: bool) -> Option<ParamCall> {
        param_of(&value.place).map(|param| ParamCall {
            param,
            polls,
            field: None,
        })
    }
}

pub(super) fn body_of_future(ty: &Ty) -> Option<BodyId> {
    match ty {
        Ty::Future(future) => future.runs,
        Ty::Adt(_, args) => args.first().and_then(body_of_future),
        _ => None,
    }
}

pub(super) fn param_of(place: &Place) -> Option<ParamRef> {
    let path = place
        .path
        .as_ref()
        .filter(|path| path.projections.is_empty())?;
    match &path.root {
        Root::Param { body, index, .. } => Some(ParamRef {
            body: *body,
            index: *index,
        }),
        _ => None,
    }
}

/// Builds the call of a closure, function or callable parameter. Returns `None` for a future.
pub(super) fn call_of(runnable: &Runnable, span: Span) -> Option<RawCall> {
    match runnable {
        Runnable::Body {
            call: Some(call), ..
        } => Some(run_of(*call, span, Vec::new())),
        Runnable::Param(param) => Some(run_through(
            ParamCall {
                param: *param,
                polls: false,
                field: None,
            },
            span,
            Vec::new(),
        )),
        Runnable::Body { call: None, .. } | Runnable::Future(_) | Runnable::Field(..) => None,
    }
}

/// Builds a direct call of `body`, typically a closure or async block.
pub(crate) fn run_of(body: BodyId, span: Span, args: Vec<Place>) -> RawCall {
    RawCall {
        span,
        name: if body.part == 0 { "call" } else { "closure" }.into(),
        path: None,
        targets: vec![body],
        dispatch: Dispatch::Direct,
        is_bounded: false,
        is_open: false,
        branch: None,
        args,
        passed: Vec::new(),
        through: None,
        given: Given::default(),
    }
}

/// Builds a call or poll of a parameter.
pub(crate) fn run_through(through: ParamCall, span: Span, args: Vec<Place>) -> RawCall {
    RawCall {
        span,
        name: "callback".into(),
        path: None,
        targets: Vec::new(),
        dispatch: Dispatch::Unknown,
        is_bounded: false,
        is_open: true,
        branch: None,
        args,
        passed: Vec::new(),
        through: Some(through),
        given: Given::default(),
    }
}

/// Returns the closure `|argument| function(argument)`.
fn calling(function: &Expr) -> ClosureDef {
    let (name, range) = (Name::new("the argument"), function.range);
    let kind = ExprKind::Path(PathRef {
        segments: vec![Segment::plain(name)],
        ..PathRef::default()
    });
    let kind = ExprKind::Call {
        callee: Box::new(function.clone()),
        args: vec![Expr { range, kind }],
    };
    let pat = Pat::Bind {
        name,
        by_ref: false,
        mutable: false,
        sub: None,
        range,
    };
    ClosureDef {
        range,
        params: vec![Param {
            pat,
            ty: TypeRef::Infer,
            is_unused: false,
        }],
        ret: TypeRef::Infer,
        body: Expr { range, kind },
        is_async: false,
        is_move: false,
    }
}
