//! Lowers calls. Resolves the callee, and records the locks acquired, the tasks spawned, the
//! closures run and the guards, futures or handles returned.

use crate::base::coverage::{Receiver, ReceiverKind};
use crate::base::ids::{FnId, TraitId};
use crate::base::locks::LockClass;
use crate::base::span::{Span, TextRange};
use crate::body::accessors::dereferenced;
use crate::body::facts::{Construct, Dispatch};
use crate::body::flow::blocks::is_place;
use crate::body::flow::build::{Builder, Pending, Value};
use crate::body::flow::callee::Callee;
use crate::body::flow::closures::{run_of, run_through};
use crate::body::flow::graph::{Op, Place, RawCall, Runnable};
use crate::body::flow::value_facts::Given;
use crate::body::places::element_of;
use crate::body::typed::{Called, SyntaxPtr};
use crate::project::behaviours::Behaviour;
use crate::syntax::ir::{Expr, ExprKind, Name, TypeRef};
use crate::types::index::Owner;
use crate::types::methods::MethodMatch;
use crate::types::{CallableTy, Ty};

use std::sync::Arc;

/// Names of argument-less methods that may acquire a lock, depending on the receiver's type.
const LOCK_LIKE: &[&str] = &[
    "lock",
    "read",
    "write",
    "try_lock",
    "try_read",
    "try_write",
    "borrow",
    "borrow_mut",
    "acquire",
    "lock_owned",
    "read_owned",
    "write_owned",
    "blocking_lock",
    "blocking_read",
    "blocking_write",
    "upgradable_read",
    "read_recursive",
    "lock_arc",
    "read_arc",
    "write_arc",
];

/// The reason shown in coverage reports for a call of a passed-in closure or function pointer.
const CAUSE_PASSED_IN: &str = "closure or function pointer handed in";

/// A call site that is being lowered.
pub(super) struct CallSite<'a> {
    pub(super) function: FnId,
    pub(super) through_trait: Option<TraitId>,
    pub(super) name: Name,
    pub(super) range: TextRange,
    pub(super) receiver: Option<Value>,
    pub(super) self_ty: Option<Ty>,
    pub(super) turbofish: &'a [TypeRef],
    pub(super) args: &'a [Expr],
    pub(super) awaiting: bool,
    pub(super) extend_to: Option<usize>,
}

impl Builder<'_> {
    // ---- method calls ----

    #[expect(
        clippy::too_many_arguments,
        reason = "the parts of one expression, each used once"
    )]
    pub(crate) fn method_call(
        &mut self,
        receiver_expr: &Expr,
        method: &Name,
        range: TextRange,
        turbofish: &[TypeRef],
        args: &[Expr],
        awaiting: bool,
        extend_to: Option<usize>,
    ) -> Value {
        let receiver = self.operand(receiver_expr, Construct::Receiver, range);
        if !Behaviour::WrapsFuture.has_name(method) && !Behaviour::PollsOnce.has_name(method) {
            self.pass_on_loser(&receiver, range);
        }
        // A reference to a concurrent map is iterated like `iter`, and does not give up the map.
        let is_borrowed =
            matches!(receiver.ty, Ty::Ref(_)) && self.index.is_lock(receiver.ty.peeled());
        let iter = self.index.well_known.names.iter;
        let method = if is_borrowed && method == "into_iter" {
            &iter
        } else {
            method
        };
        let found = self
            .method_in_scope(&receiver.ty, method, args.len())
            .filter(|found| self.takes(found, args));
        let receiver = self.dereferenced(receiver, found.as_ref());
        if args.is_empty() && LOCK_LIKE.contains(&method.as_str()) {
            self.tally_receiver(&receiver, *method, range, found.as_ref());
        }
        let Some(found) = found else {
            return self.unmodelled_method(
                (receiver_expr, receiver),
                method,
                range,
                (turbofish, args),
                extend_to,
            );
        };

        let by_value = self.takes_self(&found, &receiver.ty)
            || self.gives_up_guards(&found, &receiver, receiver_expr);
        if !by_value {
            self.lend(&receiver);
            if receiver.may_own() && self.may_release_unseen(&found, &receiver) {
                self.doubt_borrowed(receiver_expr, &receiver);
            }
        }
        let fills = self.index.fn_data(found.function).model.put;
        let receiver = if by_value {
            receiver
        } else if fills && receiver.owner.or(receiver.borrowed).is_none() {
            Value {
                borrowed: self.slot_to_fill(receiver_expr),
                ..receiver.unowned()
            }
        } else {
            // The method borrows the receiver's owner only if it is not called through `Deref`. A
            // guard is distinct from the data that it guards.
            let own = receiver.ty.peeled();
            let is_own = same_head(&found.self_ty, own)
                || receiver.may_own()
                    && self.is_box(own)
                    && same_head(&found.self_ty, &own.arg(0))
                    && !self.is_proving();
            Value {
                borrowed: receiver.owner.or(receiver.borrowed).filter(|_| is_own),
                parts: self.borrowed_fields(&receiver),
                ..receiver.unowned()
            }
        };

        self.run(CallSite {
            function: found.function,
            through_trait: found.through_trait,
            name: method.clone(),
            range,
            self_ty: Some(found.self_ty),
            receiver: Some(receiver),
            turbofish,
            args,
            awaiting,
            extend_to,
        })
    }

    /// Returns the receiver with its location updated to the target of the method call's
    /// auto-deref.
    fn dereferenced(&self, receiver: Value, found: Option<&MethodMatch>) -> Value {
        let Some(found) = found.filter(|found| found.n_derefs > 0) else {
            return receiver;
        };
        let place = dereferenced(self.index, &receiver.ty, receiver.place.clone(), 0, |at| {
            *at == found.self_ty
        });
        receiver.at(place)
    }

    fn takes_self(&self, found: &MethodMatch, receiver: &Ty) -> bool {
        let data = self.index.fn_data(found.function);
        (found.n_derefs == 0 || found.n_derefs == 1 && self.is_box(receiver) && !self.is_proving())
            && data
                .def
                .self_param
                .as_ref()
                .is_some_and(|param| !param.by_ref)
    }

    /// Returns `true` if the guards of a borrowed receiver go to the result: an iterator's to the item
    /// that `next` or `find` returns, and a vector's to its iterator.
    fn gives_up_guards(&self, found: &MethodMatch, receiver: &Value, written: &Expr) -> bool {
        let data = self.index.fn_data(found.function);
        let takes_item = data.owner == Owner::Trait(self.index.well_known.iterator)
            && data.model.same
            && !(is_place(written) && (self.is_bare_guard(&receiver.ty) || self.is_proving()));
        receiver.may_own()
            && (takes_item || data.name == "into_iter")
            && self.carries_guard(&self.index.iterated(&receiver.ty))
    }

    fn tally_receiver(
        &mut self,
        receiver: &Value,
        method: Name,
        range: TextRange,
        found: Option<&MethodMatch>,
    ) {
        let acquires =
            |found: &MethodMatch| self.index.fn_data(found.function).model.acquire.is_some();
        let lock = found.filter(|found| acquires(found) || self.index.is_lock(&found.self_ty));
        let kind = match (lock, unknown_cause(&self.pointee(&receiver.ty, found))) {
            (Some(found), _) => {
                ReceiverKind::Lock(self.lock_class(&receiver.place, &found.self_ty))
            }
            (None, None)
                if let Some(class) =
                    found.and_then(|found| self.wrapped_class(receiver, found)) =>
            {
                ReceiverKind::Lock(class)
            }
            (None, Some(cause)) if found.is_none() => ReceiverKind::Unknown(cause.into()),
            _ => ReceiverKind::Other(self.index.show(&self.pointee(&receiver.ty, found)).into()),
        };

        let span = self.span(range);
        self.tally.receivers.push(Receiver { span, method, kind });
    }

    /// Returns the class of the lock that a workspace method acquires, if the method returns the
    /// guard.
    fn wrapped_class(&self, receiver: &Value, found: &MethodMatch) -> Option<LockClass> {
        let data = self.index.fn_data(found.function);
        let returned =
            self.index
                .result_type(data, &self.index.fn_scope(data, Some(&found.self_ty)), None);
        let output = match &returned {
            Ty::Future(future) => &future.output,
            other => other,
        };
        if data.is_model || !self.owns(output) {
            return None;
        }
        let args = [(found.self_ty.clone(), receiver.place.clone())];
        crate::body::accessors::acquired(self.index, found.function, &args, 0)?.class
    }

    /// Returns the type that declares the method or, if no method was found, the receiver's final
    /// `Deref` target.
    pub(super) fn pointee(&self, receiver: &Ty, found: Option<&MethodMatch>) -> Ty {
        if let Some(found) = found {
            return found.self_ty.peeled().clone();
        }
        self.index
            .derefs(receiver)
            .filter(|at| !matches!(at, Ty::Ref(_)))
            .last()
            .unwrap_or_else(|| receiver.clone())
    }

    /// Emits a call of an external function if `path` is `Ok`, or of an unknown function with the
    /// cause in `Err`.
    pub(super) fn note_call(
        &mut self,
        range: TextRange,
        name: Name,
        path: Result<Name, &'static str>,
        args: Vec<Place>,
        escaping_args: Vec<(u32, Runnable)>,
    ) {
        let span = self.span(range);
        self.record(|call| {
            _ = call
                .callee
                .get_or_insert(path.map_or(Called::Unknown, Called::Outside))
        });

        let dispatch = if path.is_ok() {
            Dispatch::Outside
        } else {
            Dispatch::Unknown
        };
        self.count(dispatch, span, path.err().unwrap_or_default());

        let call = RawCall {
            span,
            name,
            path: path.ok(),
            targets: Vec::new(),
            dispatch,
            is_bounded: false,
            is_open: true,
            branch: None,
            args,
            passed: escaping_args,
            through: None,
            given: Given::default(),
        };
        self.op(Op::Call {
            call: Box::new(call),
            result: None,
        });
    }

    /// Counts a call in the coverage statistics. `cause` is recorded if the callee is unknown.
    pub(super) fn count(&mut self, dispatch: Dispatch, span: Span, cause: &'static str) {
        match dispatch {
            Dispatch::Unknown => self.tally.unknown_calls.push((cause.into(), span)),
            _ => self.tally.n_calls_resolved += 1,
        }
    }

    // ---- function calls ----

    pub(crate) fn call(
        &mut self,
        range: TextRange,
        callee: &Expr,
        args: &[Expr],
        awaiting: bool,
        extend_to: Option<usize>,
    ) -> Value {
        let extendable = self.extendable.take();
        let local = callee.ident().and_then(|name| self.peek(&name));
        let path = match &local {
            Some(local) => local.function.as_deref().filter(|_| !self.is_proving()),
            None => callee.path(),
        };
        let Some(path) = path else {
            return self.call_value(range, callee, args, extend_to);
        };

        let turbofish = path.args();
        let name = path.name();
        let name_range = callee.range.to(range);
        let site = |function, self_ty| CallSite {
            function,
            through_trait: None,
            name: name.clone(),
            range: name_range,
            receiver: None,
            self_ty,
            turbofish,
            args,
            awaiting,
            extend_to,
        };

        let callee = self.callee(path);
        let extendable = extendable.filter(|_| self.extends_arguments(path, &callee));
        match callee {
            Callee::Function(function, self_ty) => {
                self.extendable = extendable;
                self.run(site(function, self_ty))
            }
            Callee::TraitMethod(function, of_trait, self_ty) => self.run(CallSite {
                through_trait: Some(of_trait),
                ..site(function, self_ty)
            }),
            Callee::Constructor(ty, variant) => {
                let values = self.elements(args, extendable);
                values
                    .iter()
                    .for_each(|value| self.doubt_passed_reference(value));
                let value = self.construct(range, (ty, variant), &values, extend_to);
                self.made(value, range)
            }
            Callee::Outside(path) => {
                self.outside_call(name_range, name, Ok(path), (turbofish, args), extendable)
            }
            Callee::Made(ty) => {
                let path = self.index.show(&ty).into();
                let made = self.outside_call(name_range, name, Ok(path), (turbofish, args), None);
                let made = match extend_to {
                    Some(scope) => self.lift(made, scope),
                    None => made,
                };
                if made.ty.is_unknown() {
                    Value { ty, ..made }
                } else {
                    made
                }
            }
            Callee::Unknown => self.outside_call(
                name_range,
                name,
                Err("function that is not found"),
                (turbofish, args),
                extendable,
            ),
        }
    }

    /// Lowers a call of a value: a closure, function pointer or boxed callback.
    fn call_value(
        &mut self,
        range: TextRange,
        callee: &Expr,
        args: &[Expr],
        extend_to: Option<usize>,
    ) -> Value {
        let name = match &callee.kind {
            ExprKind::Field { name, .. } => Some(*name),
            _ => callee.ident(),
        };
        let shown = name.unwrap_or_default();
        let (callee, values) = &self.callee_and_arguments(callee, args, range);
        self.record(|call| call.callee = Some(Called::Value));
        let callable = self.callable(&callee.ty);
        values
            .iter()
            .for_each(|value| self.doubt_passed_reference(value));
        let kept = self.pass_arguments(values, callable.as_deref());
        let places: Vec<Place> = values.iter().map(|value| value.place.clone()).collect();

        let Some(callable) = callable else {
            let cause = unknown_cause(&callee.ty)
                .unwrap_or("call of a value that is not known to be a function");
            self.note_call(range, shown, Err(cause), places, Vec::new());
            return Value::unknown("result of calling a value");
        };

        if callable.is_once && callable.body.is_none() && !self.is_proving() {
            self.consume(callee);
        }

        let span = self.span(range);
        let in_field = || {
            Self::through_field(callee).filter(|_| {
                !self.owns(&callable.ret)
                    && values.iter().all(|value| self.runnable(value).is_none())
            })
        };
        let mut call = match (callable.body, self.through(callee, false).or_else(in_field)) {
            (Some(body), _) => run_of(body, span, places),
            (None, Some(through)) => run_through(through, span, places),
            (None, None) => {
                self.drive(callee.chain.clone(), span);
                self.note_call(range, shown, Err(CAUSE_PASSED_IN), places, Vec::new());
                return Value::of(callable.ret.clone());
            }
        };
        call.name = name.unwrap_or_else(|| "closure".into());
        call.passed = self.passed(values);
        self.count(call.dispatch, span, CAUSE_PASSED_IN);

        let polled = Pending::Call(RawCall {
            through: self.through(callee, true),
            ..call.clone()
        });
        let is_async_closure =
            callable.body.is_some() && self.future_in(&callable.ret) == callable.body;
        let is_future =
            is_async_closure || call.through.is_some() && matches!(callable.ret, Ty::Future(_));
        let owner = self.owns(&callable.ret).then(|| {
            self.extend_to = extend_to;
            self.new_temporary()
        });
        match owner.filter(|_| is_async_closure && self.once.contains(&call.targets[0])) {
            Some(future) => self.move_to(callee, future),
            None => self.consume_if_once(callee),
        }
        let (name, targets) = (call.name, call.targets.clone());
        if !is_async_closure {
            self.op(Op::Call {
                call: Box::new(call),
                result: owner.filter(|_| !is_future),
            });
        }
        for value in kept {
            match owner.filter(|_| self.may_flow_to_result(value, &callable.ret)) {
                Some(slot) => self.move_to(value, slot),
                None => self.consume(value),
            }
        }
        match owner {
            Some(slot) if is_future => self.track_future(slot, name, span, Vec::new()),
            Some(slot) if self.is_plain_future(&callable.ret) && !targets.is_empty() => {
                self.track_future(slot, name, span, targets)
            }
            _ => {}
        }
        Value {
            pending: is_future.then(|| Box::new(polled)),
            owner,
            ..Value::of(callable.ret.clone())
        }
    }

    /// Lowers the operands of a call of a value. A closure that is called at once gets the types of its
    /// parameters from the arguments.
    fn callee_and_arguments(
        &mut self,
        callee: &Expr,
        args: &[Expr],
        range: TextRange,
    ) -> (Value, Vec<Value>) {
        let lower =
            |builder: &mut Self, arg: &Expr| builder.operand(arg, Construct::Argument, range);
        let ExprKind::Closure(def) = &callee.kind else {
            return (self.expr(callee), self.each_compiled(args, lower));
        };
        let values = self.each_compiled(args, lower);
        let expected = CallableTy {
            params: values.iter().map(|value| value.ty.clone()).collect(),
            ret: Ty::Never,
            body: None,
            is_once: false,
        };
        (
            self.evaluate(SyntaxPtr::Expr(callee), |builder| {
                builder.closure(def, Some(&expected), &Place::default())
            }),
            values,
        )
    }

    pub(super) fn callable(&self, ty: &Ty) -> Option<Arc<CallableTy>> {
        self.index.derefs(ty).find_map(|at| match at {
            Ty::Callable(callable) => Some(callable),
            _ => None,
        })
    }

    /// Returns the item value of a `for` loop over `value`. Iterating a concurrent map by reference
    /// calls `iter`, which locks a shard.
    pub(crate) fn iterate(&mut self, value: Value, head: &Expr) -> Value {
        let item = self.index.iterated(&value.ty);
        if self.can_be_emptied(item.peeled()) {
            self.doubt_passed_reference(&value);
        }
        let peeled = value.ty.peeled().clone();
        let is_map =
            matches!(&peeled, Ty::Adt(id, _) if self.index.type_data(*id).model.family.is_some());
        if is_map
            && let Ty::Ref(_) = value.ty
            && let Some(found) = self
                .index
                .method(&peeled, &self.index.well_known.names.iter)
        {
            let iterator = self.run(CallSite {
                function: found.function,
                through_trait: None,
                name: "iter".into(),
                range: head.range,
                receiver: Some(Value {
                    owner: None,
                    ..value
                }),
                self_ty: Some(found.self_ty),
                turbofish: &[],
                args: &[],
                awaiting: false,
                extend_to: None,
            });
            return self.item_of(iterator, item);
        }

        let place = match &peeled {
            // The location recorded for an iterator is already that of its elements.
            Ty::Dyn(_) | Ty::Param(..) => value.place.clone(),
            _ => element_of(&value.place),
        };
        self.item_of(Value { place, ..value }, item)
    }

    /// Returns the value of the loop variable. Any guards stay with the iterator.
    fn item_of(&mut self, iterator: Value, item: Ty) -> Value {
        Value::of(item).at(iterator.place)
    }
}

fn same_head(a: &Ty, b: &Ty) -> bool {
    matches!((a, b), (Ty::Adt(a, _), Ty::Adt(b, _)) if a == b)
}

fn unknown_cause(ty: &Ty) -> Option<&'static str> {
    match ty.peeled() {
        Ty::Unknown(cause) => Some(cause),
        _ => None,
    }
}
