//! Lowers calls of functions that neither the workspace nor a library model describes.

use crate::base::span::TextRange;
use crate::body::facts::{Construct, Dispatch};
use crate::body::flow::blocks::is_place;
use crate::body::flow::build::{Builder, Value};
use crate::body::flow::graph::{Op, Place, SlotId};
use crate::body::places::element_of;
use crate::body::typed::SyntaxPtr;
use crate::project::library_models::FnModel;
use crate::syntax::ir::{Expr, ExprKind, Name, TypeRef};
use crate::types::signatures::Signature;
use crate::types::{Bound, CallableTy, FutureTy, Ty};

use std::sync::Arc;

/// The type arguments and arguments of a call.
type Written<'a> = (&'a [TypeRef], &'a [Expr]);

impl Builder<'_> {
    /// Lowers a call of a method that neither the workspace nor a library description declares.
    pub(super) fn unmodelled_method(
        &mut self,
        (written, receiver): (&Expr, Value),
        method: &Name,
        range: TextRange,
        args: Written<'_>,
        extend_to: Option<usize>,
    ) -> Value {
        let owner = self.pointee(&receiver.ty, None);
        let cause = self
            .index
            .undeclared_in(&owner, "result of an unknown method");
        let signature = self
            .index
            .derefs(&receiver.ty)
            .find_map(|at| self.index.signature(&at, *method));
        let model = signature
            .as_ref()
            .map(|signature| signature.model)
            .unwrap_or_default();
        let is_of_model = owner.head().is_some_and(|id| self.index.is_model_type(id));
        let (values, ty) = self.external_arguments(signature, cause, args, range, None);
        values.iter().for_each(|value| self.consume(value));
        self.lock_file(written, &receiver, model, *method, range);
        if owner != receiver.ty && !values.is_empty() {
            self.doubt_borrowed(written, &receiver);
        }
        let places = std::iter::once(&receiver)
            .chain(&values)
            .map(|value| value.place.clone())
            .collect();
        let chain = self.drive_if_consuming(&receiver, method, range);
        let path = self.outside_path(&receiver.ty, method);
        let escaping_args = self.escaping_args(method, &values);
        self.note_call(range, *method, path, places, escaping_args);
        let runs_any = is_of_model && path.is_ok_and(|path| !self.may_call_back(&path));
        let is_polled = !values.is_empty() && self.is_polled_type(&receiver);
        if !values.is_empty() && !is_polled && !self.is_kept_adapter(&receiver, method, range) {
            self.run_borrowing_closures(*method, path.ok(), &values, range, runs_any);
        }
        self.run_provided(&receiver, method, range);

        self.extend_to = extend_to;
        let value = ty
            .map(|ty| by_signature(ty, model, &values))
            .or_else(|| self.converted(&receiver, method, range))
            .or_else(|| self.universal_method(&receiver, method));
        if value.is_none() && is_of_model && !universal(method) {
            // The path is known, but not whether the method locks or waits.
            self.tally.n_calls_resolved -= 1;
            self.count(Dispatch::Unknown, self.span(range), cause);
        }
        let value = value.unwrap_or_else(|| {
            let may_move = is_of_model && owner == receiver.ty && !self.is_bare_guard(&owner);
            if let Some(slot) = receiver.owner.filter(|_| may_move) {
                self.op(Op::Doubt { slot });
            }
            let is_moved = may_move
                && !is_place(written)
                && values.iter().all(|value| self.closure_in(value).is_none());
            Value {
                owner: is_moved
                    .then(|| self.may_keep(std::slice::from_ref(&receiver)))
                    .flatten(),
                ..Value::unknown(cause)
            }
        });
        self.extend_to = None;
        if value.owner.is_none() {
            self.lend(&receiver);
        }

        // A method that only wraps a future has already passed that future's work on to `value`.
        let own = value.pending.is_none().then_some(&receiver);
        let within = self.combined(method, own, &values, is_polled);
        let within = self.against_ready(method, args.1.iter().chain([written]), within);
        self.put_into(&receiver.place, method, &values);
        let chain = if value.chain.is_empty() {
            chain
        } else {
            value.chain
        };
        Value {
            chain,
            within: if within.is_empty() {
                value.within
            } else {
                within
            },
            ..value
        }
    }

    /// Lowers the arguments of an undeclared function. Also returns the type of the result, if
    /// there is a signature.
    fn external_arguments(
        &mut self,
        mut signature: Option<Signature<'_>>,
        cause: &'static str,
        (turbofish, args): Written<'_>,
        range: TextRange,
        extendable: Option<usize>,
    ) -> (Vec<Value>, Option<Ty>) {
        let index = self.index;
        if let Some(Signature { def, scope, .. }) = &mut signature {
            let written = Vec::from_iter(turbofish.iter().map(|ty| index.lower(ty, &self.types)));
            index.bind_params(&def.generics, &written, scope);
        }

        let mut values = Vec::new();
        for (at, arg) in args.iter().enumerate() {
            let param = signature
                .as_mut()
                .and_then(|signature| Some((&signature.def.params.get(at)?.ty, signature)));
            let value = if let ExprKind::Closure(def) = &arg.kind {
                let declared = param
                    .as_ref()
                    .and_then(|(ty, signature)| self.callable(&index.lower(ty, &signature.scope)));
                let unknown = CallableTy {
                    params: vec![Ty::Unknown(cause); def.params.len()],
                    ret: Ty::Unknown(cause),
                    body: None,
                    is_once: false,
                };
                self.evaluate(SyntaxPtr::Expr(arg), |builder| {
                    builder.closure(
                        def,
                        declared.as_deref().or(Some(&unknown)),
                        &Place::default(),
                    )
                })
            } else {
                self.extendable = extendable;
                self.operand(arg, Construct::Argument, range)
            };
            if let Some((ty, Signature { def, scope, .. })) = param {
                index.unify(ty, &value.ty, scope, &def.generics);
            }
            // A path in a mutable variable may name another file each time.
            let variable = if let ExprKind::Ref(base) = &arg.kind {
                base.ident()
            } else {
                arg.ident()
            };
            let may_change = signature
                .as_ref()
                .is_some_and(|signature| signature.model.same)
                && variable
                    .and_then(|name| self.peek(&name))
                    .is_some_and(|local| local.is_mutable);
            values.push(if may_change {
                value.at(Place::default())
            } else {
                value
            });
        }

        let result =
            signature.map(
                |Signature { def, scope, .. }| match index.lower(&def.ret, &scope) {
                    output if def.is_async => Ty::Future(Arc::new(FutureTy { output, runs: None })),
                    output => output,
                },
            );
        (values, result)
    }

    fn may_call_back(&self, path: &str) -> bool {
        self.index
            .may_call_back(path.split(':').next().unwrap_or_default())
    }

    /// Returns a temporary that may own the guards of `values`, for the result of a function that a
    /// library model lacks. A proof treats these guards as escaped instead.
    fn may_keep(&mut self, values: &[Value]) -> Option<SlotId> {
        let given = values.iter().find(|value| {
            value.may_own() && self.guard_model(&value.ty).is_some() && !self.is_proving()
        })?;
        let slot = self.new_temporary();
        self.move_to(given, slot);
        self.op(Op::Doubt { slot });
        Some(slot)
    }

    /// Returns the result of `into`, if a `let` declares a type that keeps the receiver's guards.
    fn converted(&mut self, receiver: &Value, method: &str, range: TextRange) -> Option<Value> {
        let (_, ty) = self
            .declared_result
            .as_ref()
            .filter(|(call, ty)| {
                *call == range
                    && method == "into"
                    && self.owns_at(ty, 0)
                    && self.carries_guard(&receiver.ty)
            })?
            .clone();
        Some(Value {
            owner: self.gather(std::slice::from_ref(receiver), &ty),
            ..Value::of(ty).at(receiver.place.clone())
        })
    }

    /// Returns the result of a widespread method such as `clone` or `len`, judged by its name
    /// alone.
    fn universal_method(&mut self, receiver: &Value, method: &str) -> Option<Value> {
        let peeled = receiver.ty.peeled().clone();
        Some(match method {
            // A proof must allow for an iterator of the workspace.
            "iter" | "iter_mut" | "into_iter" | "keys" | "values" | "values_mut"
                if !self.is_proving()
                    && self
                        .index
                        .declared_name(Some(&peeled).filter(|ty| ty.head().is_some()))
                        .is_none() =>
            {
                let item = if method.contains("iter") {
                    self.index.iterated(&peeled)
                } else {
                    Ty::Unknown("item of an unknown iterator")
                };
                let place = if self.is_iterator(&peeled) {
                    receiver.place.clone()
                } else {
                    element_of(&receiver.place)
                };
                Value::of(self.index.iterator_of(item)).at(place)
            }
            // Guards are not `Clone`, so this clones the guarded data.
            "clone" | "to_owned" if self.is_bare_guard(&peeled) => {
                let guarded = self
                    .index
                    .deref_step(&peeled)
                    .unwrap_or(Ty::Unknown("what a guard leads to"));
                Value::of(guarded).at(receiver.place.clone())
            }
            "clone" | "to_owned" if self.contains_cell(&peeled) => Value::of(peeled),
            "as_ref" | "deref"
                if peeled
                    .head()
                    .is_some_and(|id| self.index.well_known.shares(id)) =>
            {
                Value::of(Ty::reference(peeled.arg(0))).at(receiver.place.clone())
            }
            "into" | "try_into" if self.carries_guard(&receiver.ty) && !self.is_proving() => {
                self.consume(receiver);
                return None;
            }
            "clone" | "to_owned" | "by_ref" | "borrow" | "as_ref" | "as_mut" | "borrow_mut"
            | "deref" | "into_iter" => Value::of(peeled).at(receiver.place.clone()),
            // Generated by `pin_project`: the result has the fields of the pinned value.
            "project" | "project_ref" => {
                let target = self.index.deref_step(&peeled).unwrap_or(peeled);
                Value::of(Ty::reference(target)).at(receiver.place.clone())
            }
            // rayon's parallel iterators run their closures concurrently on several threads.
            "par_iter" | "par_iter_mut" | "into_par_iter" | "par_bridge" | "par_chunks"
            | "par_drain" => self.in_parallel(receiver),
            "to_string" => Value::of(self.index.string()),
            "len" | "eq" | "ne" | "cmp" | "partial_cmp" | "is_empty" | "hash"
                if !peeled.is_unknown() =>
            {
                Value::of(Ty::Scalar)
            }
            // Extension methods that add context to an error or wrap a future keep the receiver's
            // type and resources.
            "context" | "with_context" | "wrap_err" | "wrap_err_with" | "boxed" | "fuse"
            | "in_current_span" | "instrument" | "with_subscriber" => receiver.clone(),
            _ if matches!(peeled, Ty::Scalar) => Value::of(Ty::Scalar),
            _ => return None,
        })
    }

    /// Returns the path of an undeclared method on a known type, or the reason why no path is
    /// known.
    fn outside_path(&self, receiver: &Ty, method: &str) -> Result<Name, &'static str> {
        Ok(match receiver.peeled() {
            Ty::Unknown(cause) => return Err(cause),
            Ty::Outside(path, _) => format!("{path}::{method}").into(),
            Ty::Adt(ty, _) => format!("{}::{method}", self.index.type_data(*ty).path).into(),
            Ty::Param(..) | Ty::Dyn(_) if universal(method) => method.into(),
            Ty::Param(_, bounds) | Ty::Dyn(bounds) => {
                let path = outside_bound(bounds).ok_or("method that no bound declares")?;
                format!("{path}::{method}").into()
            }
            _ => method.into(),
        })
    }

    /// Lowers a call of a function whose declaration is unknown. The arguments are evaluated, but
    /// the function's effects are unknown.
    pub(super) fn outside_call(
        &mut self,
        range: TextRange,
        name: Name,
        path: Result<Name, &'static str>,
        args: Written<'_>,
        extendable: Option<usize>,
    ) -> Value {
        let cause = match path {
            Ok(path) => self.index.undeclared_in(
                &Ty::Outside(path, [].into()),
                "result of an outside function",
            ),
            Err(cause) => cause,
        };
        // The path of a constructor is that of its type.
        let signature = path.ok().and_then(|path| {
            let owner = path
                .strip_suffix(name.as_str())
                .and_then(|rest| rest.strip_suffix("::"))
                .map_or(path, Name::new);
            self.index.signature(&Ty::Outside(owner, [].into()), name)
        });
        let model = signature
            .as_ref()
            .map(|signature| signature.model)
            .unwrap_or_default();
        let (values, ty) = self.external_arguments(signature, cause, args, range, extendable);
        if let (
            [
                Expr {
                    kind: ExprKind::Ref(written),
                    ..
                },
            ],
            [file],
        ) = (args.1, &values[..])
        {
            self.lock_file(written, file, model, name, range);
        }
        let is_of_model = path.is_ok_and(|path| !self.may_call_back(&path));
        let owner = match &ty {
            Some(ty) if self.carries_guard(ty) => self.gather(&values, ty),
            Some(ty) if !self.index.may_hold_guard(ty) => None,
            _ => is_of_model.then(|| self.may_keep(&values)).flatten(),
        };
        values.iter().for_each(|value| self.consume(value));
        let escaping_args = self.escaping_args(&name, &values);
        self.note_call(
            range,
            name,
            path,
            values.iter().map(|value| value.place.clone()).collect(),
            escaping_args,
        );

        self.run_borrowing_closures(name, path.ok(), &values, range, false);

        let within = self.combined(&name, None, &values, name.ends_with("unfold"));
        let within = self.against_ready(&name, args.1.iter(), within);
        let result = Value {
            within,
            owner,
            ..by_signature(ty.unwrap_or(Ty::Unknown(cause)), model, &values)
        };
        self.with_loser(&name, args.1, &values, result)
    }
}

fn universal(method: &str) -> bool {
    matches!(
        method,
        "clone" | "to_string" | "to_owned" | "eq" | "cmp" | "hash" | "into" | "fmt"
    )
}

/// Returns the path of the first bound whose trait has no known declaration. The methods of such a
/// trait count as external.
fn outside_bound(bounds: &[Bound]) -> Option<&Name> {
    bounds
        .iter()
        .find(|bound| bound.of_trait.is_none())
        .map(|bound| &bound.path)
}

fn by_signature(ty: Ty, model: FnModel, args: &[Value]) -> Value {
    Value::of(ty).at(args
        .first()
        .filter(|_| model.same)
        .map(|first| first.place.clone())
        .unwrap_or_default())
}
