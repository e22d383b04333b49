//! Finds the code that may run, and the locks that may be acquired, when a value is dropped,
//! cloned, formatted or called. It uses the value's type, or the value's origin if the type hides
//! the contents.

use std::sync::Arc;

use crate::base::ids::{FnId, TypeId};
use crate::base::locks::{LockClass, LockFamily, Root};
use crate::body::flow::build::Pending;
use crate::body::typed::{Called, NodeKind};
use crate::types::index::{FnData, ImplData, Index};
use crate::types::{Bound, Ty};
use crate::verify::prover::effects::{Effect, Node, Use};
use crate::verify::prover::lowered::{Cursor, last_segment};
use crate::verify::prover::waits::is_receiver_or_handle;

/// The origin of a closure, future or trait object whose type does not identify its code.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Origin {
    /// A field, in which any code may have stored any value.
    Stored,
    /// A parameter of the function.
    Given,
    /// The expression's operands or its callee, which are followed separately.
    Operands,
}

/// A traversal of a value's type that collects the code that one operation (drop, clone, ..) on the
/// value may run.
#[derive(Clone, Copy)]
pub(super) struct Walk<'a> {
    pub(super) index: &'a Index,
    pub(super) used: Use,
    pub(super) origin: Origin,
    /// The function whose type parameters may occur in the type.
    pub(super) function: Option<FnId>,
    /// The lock class of the value's declaration.
    pub(super) class: Option<&'a LockClass>,
}

impl Walk<'_> {
    pub(super) fn through(self, ty: &Ty, effects: &mut Vec<Effect>) {
        if (self.used == Use::Format
            || self.used == Use::Drop
                && matches!(ty, Ty::Outside(path, _) if path == "anyhow::Error"))
            && self.may_wrap_error(ty)
        {
            effects.push(Effect::May(Node::AnyError(self.used)));
        }
        match ty {
            Ty::Ref(_) if self.used == Use::Drop => {}
            // `format_args!` erases the types of its arguments.
            Ty::Adt(..) | Ty::Outside(..)
                if self.used.calls("Display")
                    && self.index.show(ty).ends_with("fmt::Arguments") =>
            {
                effects.push(Effect::May(Node::AnyType(Use::Format)));
            }
            // A library compares and hashes the keys that a key function returns.
            Ty::Callable(callable)
                if self.used == Use::Operate
                    && callable.body.is_some()
                    && !is_opaque(&callable.ret) =>
            {
                self.through(&callable.ret, effects)
            }
            Ty::Ref(inner) | Ty::Slice(inner) => self.through(inner, effects),
            Ty::Adt(id, _) if self.index.is_model_type(*id) => {
                self.through_library(*id, ty, effects)
            }
            Ty::Adt(id, args) => {
                effects.push(Effect::May(Node::Type(*id, self.used)));
                args.iter().for_each(|arg| self.through(arg, effects));
            }
            Ty::Tuple(parts) => parts.iter().for_each(|part| self.through(part, effects)),
            Ty::Outside(path, args) => {
                effects.extend(
                    self.function
                        .map(|function| Effect::May(Node::Wrapped(function, *path))),
                );
                // A writer flushes when it is dropped.
                for used in [self.used]
                    .into_iter()
                    .chain((self.used == Use::Drop).then_some(Use::Any))
                {
                    args.iter()
                        .for_each(|arg| Walk { used, ..self }.through(arg, effects));
                }
            }
            Ty::Param(..) => self.to_callers(effects),
            Ty::Dyn(bounds) => self.through_object(bounds, effects),
            Ty::Callable(callable) => match (callable.body, &callable.ret) {
                (None, Ty::Future(future)) if future.runs.is_some() => {
                    self.through(&callable.ret, effects)
                }
                (None, _) => {
                    self.through_unknown_code(Effect::Stored(Some(Arc::clone(callable))), effects)
                }
                (Some(body), _) => {
                    effects.extend(self.runs().then_some(Effect::May(Node::Body(body))))
                }
            },
            Ty::Future(future) => match future.runs {
                None => self.through_unknown_code(Effect::Elsewhere, effects),
                Some(body) => effects.extend(self.runs().then_some(Effect::May(Node::Body(body)))),
            },
            Ty::Unknown(_) | Ty::Scalar | Ty::Str | Ty::Never => {}
        }
    }

    /// Returns `true` for a library's error that may hold any other, as `anyhow::Error` does. In the
    /// library model, `ParseError` stands for the error of any `parse`.
    fn may_wrap_error(self, ty: &Ty) -> bool {
        match ty {
            Ty::Adt(id, _) => matches!(
                self.index.type_data(*id).path.as_str(),
                "std::io::Error" | "std::str::ParseError"
            ),
            Ty::Outside(path, _) => matches!(last_segment(path), "Error" | "Report" | "Result"),
            _ => false,
        }
    }

    fn runs(self) -> bool {
        matches!(self.used, Use::Run | Use::Any)
    }

    fn to_callers(self, effects: &mut Vec<Effect>) {
        effects.extend(
            self.function
                .map(|function| Effect::May(Node::Arguments(function, self.used))),
        );
    }

    /// Adds to `effects` what may run for a closure, future or iterator whose code and captures are
    /// unknown. `stored` stands for running one that was stored.
    fn through_unknown_code(self, stored: Effect, effects: &mut Vec<Effect>) {
        match self.origin {
            Origin::Stored if self.runs() => effects.push(stored),
            Origin::Stored if self.used == Use::Drop => {
                effects.push(Effect::May(Node::AnyType(Use::Drop)))
            }
            Origin::Given => self.to_callers(effects),
            Origin::Stored | Origin::Operands => {}
        }
    }

    fn through_library(self, id: TypeId, ty: &Ty, effects: &mut Vec<Effect>) {
        let (data, known) = (self.index.type_data(id), &self.index.well_known);
        let is_pointer = known.shares(id) || known.lends(id);

        // `Debug` for a mutex only tries the lock, whereas `Debug` for a concurrent map waits for
        // each shard.
        let is_locked = match self.used {
            Use::Any => data.model.family.is_some(),
            Use::Clone if data.model.family == Some(LockFamily::Cell) => true,
            Use::Clone | Use::Format | Use::Run | Use::Reach => {
                data.model.family == Some(LockFamily::Map)
            }
            Use::Default | Use::Drop | Use::Operate => false,
        };
        effects.extend(is_locked.then(|| Effect::Exposes(self.class.cloned(), ty.clone())));
        effects.extend((self.runs() && is_receiver_or_handle(data)).then_some(Effect::Waits));

        if data.model.on_drop && self.used == Use::Drop {
            let run = Walk {
                used: Use::Run,
                origin: Origin::Stored,
                ..self
            };
            ty.args().iter().for_each(|arg| run.through(arg, effects));
        }

        let ends = match self.used {
            Use::Drop => data.model.guard.is_some() || data.model.hollow || known.lends(id),
            Use::Clone => is_pointer || data.model.hollow,
            Use::Any | Use::Reach => false,
            Use::Default | Use::Format | Use::Operate | Use::Run => data.model.hollow,
        };
        let inner = Walk {
            class: self.class.filter(|_| is_pointer),
            ..self
        };
        ty.args()
            .iter()
            .filter(|_| !ends)
            .for_each(|arg| inner.through(arg, effects));
    }

    /// Adds to `effects` the code that the operation may run on a trait object or an `impl Trait`.
    fn through_object(self, bounds: &[Bound], effects: &mut Vec<Effect>) {
        let index = self.index;
        let named = bounds.iter().flat_map(|bound| {
            bound
                .args
                .iter()
                .chain(bound.bindings.iter().map(|(_, ty)| ty))
        });
        // Driving an iterator does not run its items.
        named
            .filter(|_| self.used != Use::Run)
            .for_each(|ty| self.through(ty, effects));

        let own = bounds
            .iter()
            .filter_map(|bound| bound.of_trait)
            .find(|id| index.is_own_trait(*id));
        effects.extend(own.map(|id| Effect::May(Node::Object(id, self.used))));
        // A trait that is implemented for functions makes an object of any closure.
        let is_for_functions = |data: &ImplData| {
            data.self_type.is_none() || contains(&data.header, &|ty| matches!(ty, Ty::Callable(_)))
        };
        let may_be_closure = self.used == Use::Run
            && own.is_some_and(|id| index.impls_of_trait(id).any(is_for_functions));
        effects.extend(may_be_closure.then_some(Effect::Stored(None)));
        let is_lazy = |bound: &Bound| {
            bound.path.ends_with("Iterator") || last_segment(&bound.path) == "Stream"
        };
        match own {
            Some(own) => {
                effects.extend(index.impls_of_trait(own).map(|data| match data.self_type {
                    Some(ty) if !index.is_model_type(ty) && data.header.args().is_empty() => {
                        Effect::May(Node::Type(ty, self.used))
                    }
                    _ => Effect::May(Node::AnyType(self.used)),
                }))
            }
            None if self.origin == Origin::Stored && !bounds.iter().any(is_lazy) => {
                let is_error = bounds.iter().any(|bound| is_error_trait(&bound.path));
                let types = if is_error {
                    Node::AnyError
                } else {
                    Node::AnyType
                };
                effects.push(Effect::May(types(self.used)));
            }
            None if bounds.iter().any(|bound| bound.path.ends_with("Iterator")) => {
                self.through_unknown_code(Effect::Stored(None), effects);
                self.through_unknown_code(Effect::May(Node::AnyType(Use::Run)), effects);
            }
            None => self.through_unknown_code(Effect::Elsewhere, effects),
        }
    }
}

impl<'a> Cursor<'a> {
    /// Adds to `effects` the code that may run when the operation `used` (drop, clone, ..) is
    /// applied to this expression's value.
    pub(super) fn used(self, used: Use, effects: &mut Vec<Effect>) {
        self.used_as(&self.value.ty, used, effects);
    }

    /// Adds to `effects` the code that may run when the operation `used` (drop, clone, ..) is
    /// applied to a value of type `ty`. That value is a part of this expression's value, or its
    /// pointee.
    pub(super) fn used_as(self, ty: &Ty, used: Use, effects: &mut Vec<Effect>) {
        if self.is_spawn() {
            // Waiting on this handle waits for this particular task.
            let task = self
                .operands()
                .last()
                .filter(|_| matches!(used, Use::Run | Use::Any));
            return task
                .into_iter()
                .for_each(|task| task.used(Use::Run, effects));
        }

        let (function, class) = (self.lowered.function, self.value.place.class.as_ref());
        let walk = Walk {
            index: self.index(),
            used,
            origin: self.origin(),
            function: Some(function),
            class,
        };
        walk.through(ty, effects);
        if walk.runs() {
            self.deferred(effects);
        }

        let is_borrowed = || {
            matches!(ty, Ty::Ref(_))
                || ty
                    .head()
                    .is_some_and(|id| self.index().is_model_type(id) && self.index().is_guard(ty))
        };
        if !is_opaque(ty) || (used == Use::Drop && is_borrowed()) {
            return;
        }
        match self.kind() {
            NodeKind::Variable if self.origin() == Origin::Given => {}
            NodeKind::Variable => {
                effects.push(Effect::May(Node::Variables(function, used)));
                // The caller of a stored closure counts the drops of its arguments.
                let is_any =
                    used != Use::Drop && ty.peeled().is_unknown() && self.is_of_stored_closure();
                effects.extend(is_any.then_some(Effect::OnArgument(used)));
            }
            NodeKind::Await => self
                .operands()
                .for_each(|future| future.sources(used, effects)),
            _ => self.sources(used, effects),
        }
    }

    /// Applies the operation `used` (drop, clone, ..) to every value that this value may have been
    /// built from, and adds the code that may run to `effects`.
    fn sources(self, used: Use, effects: &mut Vec<Effect>) {
        let function = self.lowered.function;
        if self.kind() == NodeKind::Field && self.value.ty.is_unknown() {
            effects
                .extend((used == Use::Reach).then_some(Effect::May(Node::MapsNamed(self.ident()))));
        }

        match self.kind() {
            _ if self.acquires.is_some() => {}
            NodeKind::Variable => effects.push(Effect::May(Node::Variables(function, used))),
            NodeKind::Field if !self.value.ty.is_unknown() => {}
            // The closure's result, and the values that it captures.
            NodeKind::Closure | NodeKind::Async => {
                let result = self.subexpressions().last();
                let is_part = |part: &Cursor<'_>| {
                    Some(part.expr) == result
                        || (used == Use::Drop && part.kind() == NodeKind::Variable)
                };
                self.parts()
                    .filter(is_part)
                    .for_each(|part| part.used(used, effects));
            }
            _ => {
                effects.extend(
                    self.targets()
                        .into_iter()
                        .map(|callee| Effect::May(Node::Variables(callee, used))),
                );
                let is_foreign = matches!(self.callee, Some(Called::Outside(_) | Called::Unknown));
                let is_own = self.declaration().is_some_and(|data| !data.is_model);
                for operand in self
                    .operands()
                    .filter(|operand| !is_own || is_opaque(&operand.value.ty))
                {
                    // A type of another crate may run code that is passed to it at any time.
                    let is_code = matches!(operand.value.ty, Ty::Callable(_) | Ty::Future(_));
                    operand.used(
                        if is_foreign && is_code {
                            Use::Run
                        } else {
                            used
                        },
                        effects,
                    );
                }
            }
        }
    }

    /// Adds to `effects` the deferred calls and acquisitions that are known to happen when this
    /// future is polled or this iterator is consumed.
    fn deferred(self, effects: &mut Vec<Effect>) {
        let mut calls: Vec<_> = self.value.chain.iter().collect();
        for pending in self
            .value
            .pending
            .as_deref()
            .into_iter()
            .chain(&self.value.within)
        {
            match pending {
                Pending::Call(call) => calls.push(call),
                Pending::Acquire { acquisition, .. } => {
                    effects.push(Effect::Acquires(Arc::new(acquisition.clone())))
                }
            }
        }

        let targets = calls.into_iter().flat_map(|call| &call.targets);
        let bodies = targets.filter_map(|target| self.prover.workspace.summaries.run_by(*target));
        effects.extend(bodies.map(|body| Effect::May(Node::Body(body))));
        effects.extend(
            (self.value.pending.is_some() || self.value.ty.is_unknown())
                .then(|| self.wait())
                .flatten(),
        );
    }

    fn origin(self) -> Origin {
        let path = self.value.place.path.as_ref();
        match (
            self.kind(),
            path.map(|path| (&path.root, path.projections.is_empty())),
        ) {
            (NodeKind::Variable, Some((Root::Param { body, .. }, true))) if body.part == 0 => {
                Origin::Given
            }
            (NodeKind::Variable, _) if self.value.pending.is_some() || self.is_plain_iterator() => {
                Origin::Operands
            }
            (NodeKind::Variable | NodeKind::Field | NodeKind::Path, _) if !self.is_item() => {
                Origin::Stored
            }
            // A value taken from a lock or a channel.
            _ if self.acquires.is_some() && self.value.pending.is_none() => Origin::Stored,
            (NodeKind::Await, _) if self.operands().any(|future| future.targets().is_empty()) => {
                Origin::Stored
            }
            _ => Origin::Operands,
        }
    }

    /// Returns `true` if the value is an `impl Iterator`, as returned by an adapter such as `map`.
    /// Such a value was not read from a field, where it would be behind a pointer.
    fn is_plain_iterator(self) -> bool {
        matches!(&self.value.ty, Ty::Dyn(bounds) if bounds.iter().any(|bound| bound.path.ends_with("Iterator")))
    }

    /// Returns `true` if the value is stored in a variable or returned, and the type at its
    /// destination may hide part of it.
    pub(super) fn is_kept(self) -> bool {
        let Some(outer) = self.around().next() else {
            return self.body.part == 0 && self.kind() != NodeKind::Let && self.is_erased();
        };
        match outer.kind() {
            kind if matches!(
                kind,
                NodeKind::Let | NodeKind::If | NodeKind::Match | NodeKind::For | NodeKind::While
            ) || outer.macro_name().is_some() =>
            {
                // The parts that a pattern takes from another crate's type have no known type.
                is_opaque(&self.value.ty)
                    || (outer.is_branch()
                        && matches!(self.value.ty.peeled(), Ty::Outside(_, args) if !args.is_empty()))
            }
            NodeKind::Assign => true,
            NodeKind::Return | NodeKind::Break | NodeKind::Continue => self.is_erased(),
            NodeKind::MethodCall | NodeKind::Call | NodeKind::ValueCall
                if outer.may_mix_operands() =>
            {
                outer.operands().any(|other| {
                    let is_filled = matches!(other.kind(), NodeKind::Variable | NodeKind::Borrow)
                        && has_unknown(&other.value.ty);
                    other.id != self.id
                        && (is_filled || (other.is_closure() && has_unknown(&self.value.ty)))
                })
            }
            _ => false,
        }
    }

    /// Returns `true` if this call may store one argument in another, and no declared type shows
    /// that. This is possible for library functions and generic functions.
    fn may_mix_operands(self) -> bool {
        let is_plain =
            |data: &FnData| !data.is_model && self.index().all_generics(data).params.is_empty();
        !self.is_spawn() && self.acquires.is_none() && !self.declaration().is_some_and(is_plain)
    }

    /// Returns `true` if the value's type or its function's declared return type is opaque.
    fn is_erased(self) -> bool {
        let data = self.index().fn_data(self.lowered.function);
        is_opaque(&self.value.ty)
            || is_opaque(
                &self
                    .index()
                    .lower(&data.def.ret, &self.index().fn_scope(data, None)),
            )
    }
}

/// Returns `true` if `ty`, or a type nested in it, satisfies `predicate`.
pub(super) fn contains(ty: &Ty, predicate: &dyn Fn(&Ty) -> bool) -> bool {
    predicate(ty)
        || match ty {
            Ty::Ref(inner) | Ty::Slice(inner) => contains(inner, predicate),
            Ty::Adt(_, parts) | Ty::Outside(_, parts) | Ty::Tuple(parts) => {
                parts.iter().any(|part| contains(part, predicate))
            }
            _ => false,
        }
}

/// Returns `true` if a value of the type may hold code or values that the type does not identify.
pub(super) fn is_opaque(ty: &Ty) -> bool {
    contains(ty, &|ty| {
        matches!(
            ty,
            Ty::Unknown(_) | Ty::Param(..) | Ty::Dyn(_) | Ty::Future(_) | Ty::Callable(_)
        )
    })
}

pub(super) fn has_unknown(ty: &Ty) -> bool {
    contains(ty, &|ty| matches!(ty, Ty::Unknown(_) | Ty::Param(..)))
}

pub(super) fn is_error_trait(path: &str) -> bool {
    path == "std::error::Error"
}
