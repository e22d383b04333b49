//! Finds guards and futures that escape to where the flow analysis does not track them.
//!
//! The flow analysis treats a guard as released once it is passed elsewhere. That avoids false
//! positives in lints, but is not sound enough for a proof.
//!
//! Where the analysis has no rule, a lint assumes the shortest guard scope and an audit the
//! longest. In an audit, these guards may live on, which is a doubt:
//!
//! | the guard | example |
//! | --- | --- |
//! | moves into a function without a declaration, or into an unknown macro | `Cursor::new(guard)`, `keep!(guard)` |
//! | is borrowed in a `let` by an unknown macro, or by an undeclared item with a capital letter | `let x = Wrapping(&m.lock());` |
//! | moves into a library's container, or between two of them | `cell.set(guard)`, `mem::swap(&mut a, &mut b)` |
//! | is in a collection from which only some elements are removed | `guards.truncate(1)` |
//! | moves into a workspace function that stores or forgets it, or takes it as a generic type | `fn finish<T>(value: T)` |
//! | is returned in an array, or as the error of `?` | `Err(guard)?` |
//!
//! A guard that a library moves into a closure ends there, unless the closure stores or returns it.
//! So `map.get(key).map(|row| row.name())` leaves no doubt, even if the type of `name` is unknown.

mod room;

use std::sync::Arc;

use crate::base::locks::{Acquisition, Root};
use crate::body::flow::build::Pending;
use crate::body::flow::macros::has_rule;
use crate::body::flow::polling::is_format_macro_name;
use crate::body::typed::{Called, Detail, NodeKind};
use crate::syntax::ir::Name;
use crate::types::Ty;
use crate::types::index::{FnData, Owner};
use crate::verify::prover::effects::{Effect, Escaped};
use crate::verify::prover::lowered::{Cursor, Guards};
use crate::verify::prover::values::{contains, is_opaque};

impl Cursor<'_> {
    /// Adds to `effects` each guard that this expression moves to where the flow analysis cannot
    /// track its release.
    pub(super) fn escapes(self, effects: &mut Vec<Effect>) {
        if let Some((acquisition, _)) = &self.acquires
            && self.declaration().is_some_and(|data| data.model.forget)
        {
            effects.push(escaped(&Arc::new(acquisition.clone())));
        }

        if self.around().next().is_none_or(|outer| outer.is_jump()) {
            // The flow analysis does not track a guard returned to a call made by the compiler or a
            // library.
            let of_trait = self
                .index()
                .trait_impl_of(self.lowered.function)
                .map(|data| data.of_trait);
            let is_implicit = self.body.part > 0
                || of_trait.is_some_and(|id| id.is_none_or(|id| !self.index().is_own_trait(id)));
            let owned = self.guards().owned.iter().cloned();
            effects.extend(owned.map(|guard| {
                if is_implicit {
                    Effect::Escapes(Escaped::Of(guard))
                } else {
                    Effect::Returns(guard)
                }
            }));
        }

        match self.kind() {
            _ if self.is_call() => self
                .operands()
                .for_each(|operand| self.passes(operand, effects)),
            _ if let Some(name) = self.macro_name() => self
                .operands()
                .for_each(|operand| self.expands(&name, operand, effects)),
            _ if self.is_aggregate() => self
                .operands()
                .for_each(|operand| self.moves(operand, effects)),
            NodeKind::Assign
            | NodeKind::Let
            | NodeKind::Return
            | NodeKind::Break
            | NodeKind::Continue => {
                self.operands()
                    .take(1)
                    .for_each(|operand| self.moves(operand, effects));
            }
            // The flow analysis assumes that the error which `?` returns owns no guard.
            NodeKind::Try => {
                let errors = self.operands().map(|result| result.value.ty.arg(1));
                effects.extend(
                    errors
                        .filter_map(|error| self.stored_guard(&error))
                        .map(typed),
                );
            }
            _ => {}
        }
    }

    /// Adds to `effects` the guards of `operand` that the flow analysis loses when this expression
    /// takes it, or never knew.
    fn moves(self, operand: Cursor<'_>, effects: &mut Vec<Effect>) {
        let owned = &operand.guards().owned;
        // A library function that takes a container leaves no guard in it. The flow analysis does,
        // if the method is declared behind a `Deref`, as a vector's `into_iter` is.
        let is_emptied = !self.index().is_guard(&operand.value.ty)
            && self
                .declaration()
                .is_some_and(|data| data.is_model && !data.model.put);
        let followed = if is_emptied {
            &self.guards().owned
        } else {
            &self.guards().after
        };
        let is_lost = |guard: &&Arc<_>| !self.is_jump() && !followed.contains(guard);
        effects.extend(owned.iter().filter(is_lost).map(escaped));

        // `None` and `Vec::new()` have the type of a guard's owner, but no guard.
        let is_empty = (operand.is_item() || operand.kind() == NodeKind::Call)
            && operand.operands().next().is_none()
            && operand
                .declaration()
                .map_or(operand.callee.is_none(), |data| data.is_model);
        let untracked = match self.kind() {
            _ if !owned.is_empty() || is_empty => None,
            NodeKind::Let | NodeKind::Return | NodeKind::Break | NodeKind::Continue => {
                self.guard_in(&operand.value.ty)
            }
            NodeKind::MethodCall | NodeKind::Call | NodeKind::ValueCall
                if self.stored_guard(&self.value.ty).is_some() =>
            {
                None
            }
            _ => self.stored_guard(&operand.value.ty),
        };
        effects.extend(untracked.map(typed));
    }

    /// Adds to `effects` all guards that this value owns.
    fn give_up(self, effects: &mut Vec<Effect>) {
        let owned = &self.guards().owned;
        effects.extend(owned.iter().map(escaped));
        effects.extend(
            self.stored_guard(&self.value.ty)
                .filter(|_| owned.is_empty())
                .map(typed),
        );
    }

    /// Adds to `effects` the guards of `operand` that may outlive this call of a macro.
    fn expands(self, name: &str, operand: Cursor<'_>, effects: &mut Vec<Effect>) {
        // As a statement, `pin!(x)` is tokio's, which hides `x` behind a reference to it.
        let hides =
            name == "pin" && self.is_statement() && !matches!(operand.value.ty, Ty::Future(_));
        match operand.kind() {
            _ if name == "vec" => self.moves(operand, effects),
            _ if has_rule(name) && !hides => {}
            _ if is_format_macro_name(name) => {}
            // The expansion may declare this variable in the enclosing block.
            NodeKind::Let => {
                let Guards { before, after, .. } = operand.guards();
                let bound = operand
                    .operands()
                    .take(1)
                    .flat_map(|value| &value.guards().owned);
                effects.extend(
                    bound
                        .filter(|guard| after.contains(guard) && !before.contains(guard))
                        .map(escaped),
                );
            }
            _ => operand.give_up(effects),
        }
    }

    /// Adds to `effects` the guards of `operand` that may outlive this call.
    fn passes(self, operand: Cursor<'_>, effects: &mut Vec<Effect>) {
        let (index, declaration) = (self.index(), self.declaration());
        let is_receiver = self
            .receiver()
            .is_some_and(|receiver| receiver.id == operand.id);
        if !is_receiver {
            effects.extend(self.taken_through(operand).map(typed));
        }

        // An unknown function that takes the future of an acquisition also gets its guard.
        if let Some(Pending::Acquire { acquisition, .. }) = operand.value.pending.as_deref()
            && declaration.is_none()
            && self.callee.is_some()
        {
            effects.push(escaped(&Arc::new(acquisition.clone())));
        }

        match declaration {
            Some(data) if !operand.is_moved() => {
                if removes_some(data) && !index.is_guard(&operand.value.ty) {
                    effects.extend(operand.guards().owned.iter().map(escaped));
                }
            }
            Some(data) if data.model.forget || self.keeps_unseen(data, operand) => {
                operand.give_up(effects);
            }
            Some(data) if data.model.becomes.is_some() || self.ends_guards_of(data, operand) => {}
            Some(_) => self.moves(operand, effects),
            // A constructor has no callee.
            None if self.callee.is_none() => self.moves(operand, effects),
            // An unknown method may take an iterator by value, but reaches through a guard.
            None if is_receiver => {
                let is_reached =
                    index.deref_step(&operand.value.ty).is_some() && !self.may_take_any_receiver();
                let is_taken = !self.value.may_own() && !is_reached;
                if is_taken && self.may_pass_on(operand) {
                    operand.give_up(effects);
                }
            }
            // A closure's own code shows what a call does with the guards that it has captured.
            None if matches!(self.callee, Some(Called::Value))
                && self.is_first_operand(operand) =>
            {
                if self.may_pass_on(operand) {
                    self.moves(operand, effects);
                }
            }
            None => operand.give_up(effects),
        }
    }

    /// Returns `true` if this unresolved method may come from a blanket implementation that takes
    /// `self`. It then takes a guard itself, and not the data behind the guard.
    fn may_take_any_receiver(self) -> bool {
        let takes_self = |function| {
            let data = self.index().fn_data(function);
            let is_of_trait = matches!(data.owner, Owner::Trait(_))
                || self
                    .index()
                    .trait_impl_of(function)
                    .is_some_and(|of_impl| of_impl.self_type.is_none());
            !data.is_model
                && is_of_trait
                && data
                    .def
                    .self_param
                    .as_ref()
                    .is_some_and(|param| !param.by_ref)
        };
        matches!(self.name().as_str(), "into" | "try_into")
            || self.prover.named(self.name()).any(takes_self)
    }

    /// Returns the type of a guard that a library may move out of the borrowed `operand`, as
    /// `mem::swap` and `Vec::append` do. The flow analysis follows only `take` and `clear`.
    fn taken_through(self, operand: Cursor<'_>) -> Option<Ty> {
        let (index, borrowed) = (self.index(), operand.value.ty.peeled());
        let model = self.declaration().map(|data| (data.is_model, data.model));
        let is_guard = |operand: Cursor<'_>| index.is_guard(operand.value.ty.peeled());
        let may_take = match model {
            _ if self.callee.is_none() || !matches!(operand.value.ty, Ty::Ref(_)) => false,
            Some((is_model, model)) if !is_model || model.take || model.clear => false,
            // A borrowed guard is otherwise only a way to its data.
            _ if is_guard(operand) => {
                model.is_some_and(|(_, model)| model.replaces) && self.operands().all(is_guard)
            }
            _ => true,
        };
        self.guard_in(borrowed).filter(|_| may_take)
    }

    /// Returns `true` if the callee may keep the guards of `operand`, even where the flow analysis
    /// finds them in the result.
    fn keeps_unseen(self, data: &FnData, operand: Cursor<'_>) -> bool {
        if data.is_model {
            let keeps = |operand: Cursor<'_>| operand.is_item() && operand.may_keep_argument();
            return self.stores_in_receiver(data, operand)
                || (data.model.yields && self.operands().any(keeps));
        }
        if operand.guards().owned.is_empty() && self.stored_guard(&operand.value.ty).is_none() {
            return false;
        }

        let is_seen = self.sees_guard(data, operand);
        let hides = |expr: Cursor<'_>| match expr.kind() {
            NodeKind::Closure | NodeKind::Async if is_seen => {
                expr.value.may_own() && expr.parts().any(Cursor::is_given_guard)
            }
            _ => !is_seen && expr.declaration().is_some_and(|data| data.model.forget),
        };
        (!is_seen && (data.is_async || self.lends_room(operand)))
            || self
                .targets()
                .into_iter()
                .any(|target| self.prover.exprs(&self.prover.lowered(target)).any(hides))
    }

    /// Returns `true` if a library method may store `operand` in its receiver, as `Sender::send`
    /// and `OnceCell::set` do, although their errors could return it.
    fn stores_in_receiver(self, data: &FnData, operand: Cursor<'_>) -> bool {
        let is_own = |name: &Name| {
            data.def
                .generics
                .params
                .iter()
                .any(|param| param.name == *name)
        };
        let is_content = |ty: &Ty| matches!(ty, Ty::Param(name, _) if !is_own(name));
        let Some(receiver) = &data.def.self_param else {
            return false;
        };
        let is_returned =
            data.model.same && !receiver.by_ref && !matches!(self.value.ty, Ty::Ref(_));
        // The result of a `set` or `insert` has room for the guard, which would seem to end with it.
        let is_followed =
            (data.model.put && (data.model.take || self.guards().owned.is_empty())) || is_returned;
        !is_followed
            && !self.is_first_operand(operand)
            && self
                .declared(data, operand)
                .is_some_and(|ty| contains(&ty, &is_content))
    }

    /// Returns `true` if a workspace function declares `operand` with a type that shows the guard.
    /// The analysis of its code cannot see a guard of an opaque type being stored.
    fn sees_guard(self, data: &FnData, operand: Cursor<'_>) -> bool {
        self.declared(data, operand)
            .is_some_and(|ty| self.stored_guard(&ty).is_some())
    }

    /// Returns `true` for a parameter of the function that has a guard in it.
    fn is_given_guard(self) -> bool {
        let root = self.value.place.path.as_ref().map(|path| &path.root);
        matches!(root, Some(Root::Param { body, .. }) if body.part == 0)
            && self.stored_guard(&self.value.ty).is_some()
    }

    /// Returns the type that the callee declares for `operand`.
    fn declared(self, data: &FnData, operand: Cursor<'_>) -> Option<Ty> {
        let scope = self.index().fn_scope(data, None);
        let at = self.operands().position(|other| other.id == operand.id)?;
        match at.checked_sub(usize::from(data.def.self_param.is_some())) {
            Some(at) => Some(self.index().lower(&data.def.params.get(at)?.ty, &scope)),
            None => scope.self_ty,
        }
    }

    /// Returns `true` if the guards of `operand` are released when this call returns, or if the
    /// callee's own code shows where they go.
    fn ends_guards_of(self, data: &FnData, operand: Cursor<'_>) -> bool {
        let result = self.result();
        if data.is_model {
            return !self.is_spawn() && self.library_ends_guards_of(data, operand, result);
        }
        let may_own = |ty: &Ty| self.can_own(ty) || ty.is_unknown();
        self.sees_guard(data, operand)
            && (result.is_statement() || !contains(&result.value.ty, &may_own))
    }

    /// Decides [`Self::ends_guards_of`] for a library function, from its signature.
    fn library_ends_guards_of(
        self,
        data: &FnData,
        operand: Cursor<'_>,
        result: Cursor<'_>,
    ) -> bool {
        let index = self.index();
        let others = || self.operands().filter(|other| other.id != operand.id);
        if others().any(|other| other.is_item() && other.may_keep_argument()) {
            return false;
        }

        // The guard of a concurrent map's iterator ends with the iterator, unless items have it.
        let is_receiver = self.is_first_operand(operand);
        let is_spent = is_receiver && self.gives_guard_to_closure();
        let is_drained = (is_receiver || data.name == "extend")
            && index.is_iterator(&operand.value.ty)
            && (is_spent
                || operand.has_spent_items()
                || !self.has_room(&index.iterated(&operand.value.ty)));
        let is_in_result = if is_drained || is_spent {
            self.shows_owner(&result.value.ty)
        } else {
            self.has_room(&result.value.ty)
        };
        let is_kept = is_in_result || index.is_iterator(&result.value.ty);
        (result.is_statement() || !is_kept) && (is_drained || !self.lends_room(operand))
    }

    /// Returns `true` if this path may name a function that keeps a guard that it is given, unseen
    /// by the analysis of its code.
    fn may_keep_argument(self) -> bool {
        let Some(data) = self.named.map(|function| self.index().fn_data(function)) else {
            return matches!(self.value.ty, Ty::Outside(..) | Ty::Unknown(_));
        };
        let Ty::Callable(callable) = &self.value.ty else {
            return true;
        };
        let hides =
            |ty: &Ty| !matches!(ty, Ty::Ref(_)) && is_opaque(ty) && self.stored_guard(ty).is_none();
        data.model.forget || (!data.is_model && callable.params.iter().any(hides))
    }

    /// Returns `true` if this library call moves a guard into a closure, and shows no other owner.
    /// The closure's code is examined like any other, so a result of unknown type has no guard.
    fn gives_guard_to_closure(self) -> bool {
        let takes = |closure: Cursor<'_>| match &closure.value.ty {
            Ty::Callable(callable) if closure.is_closure() => {
                callable.params.iter().any(|ty| self.guard_in(ty).is_some())
                    && !self.shows_owner(&callable.ret)
            }
            _ => false,
        };
        self.declaration().is_some_and(|data| data.is_model) && self.operands().any(takes)
    }

    /// Returns `true` if this call moves each item of an iterator, with its guard, into a closure.
    fn spends_items(self) -> bool {
        let is_iterator = |operand: Cursor<'_>| self.index().is_iterator(&operand.value.ty);
        self.receiver().is_some_and(is_iterator) && self.gives_guard_to_closure()
    }

    /// Returns `true` if this is a chain of library adapters, one of which has spent the guards of
    /// the items.
    fn has_spent_items(self) -> bool {
        let adds_none = |call: &Cursor<'_>| {
            call.declaration().is_some_and(|data| data.is_model)
                && self.index().is_iterator(&call.value.ty)
                && call
                    .operands()
                    .skip(1)
                    .all(|operand| operand.guards().owned.is_empty())
        };
        !self.shows_owner(&self.index().iterated(&self.value.ty))
            && std::iter::successors(Some(self), |call| call.receiver())
                .take_while(adds_none)
                .any(Cursor::spends_items)
    }

    /// Returns `true` if this call's result or another operand could keep the guards of `operand`.
    fn may_pass_on(self, operand: Cursor<'_>) -> bool {
        let result = self.result();
        let keeps = |other: Cursor<'_>| {
            other.id != operand.id
                && !other.is_closure()
                && !other.is_item()
                && self.has_room(&other.value.ty)
        };
        (!result.is_statement() && self.has_room(&result.value.ty)) || self.operands().any(keeps)
    }

    /// Returns `true` if this call borrows a value that could keep the guards of `operand`.
    fn lends_room(self, operand: Cursor<'_>) -> bool {
        self.operands().any(|other| {
            let is_borrowed = !other.is_moved() || matches!(other.value.ty, Ty::Ref(_));
            other.id != operand.id && is_borrowed && self.has_room(&other.value.ty)
        })
    }

    /// Returns the `await` of this call, or else the call itself.
    fn result(self) -> Self {
        let outer = self.around().next();
        outer
            .filter(|outer| outer.kind() == NodeKind::Await)
            .unwrap_or(self)
    }

    fn is_statement(self) -> bool {
        self.around()
            .next()
            .is_some_and(|outer| outer.kind() == NodeKind::Statement)
    }

    /// Returns `true` if this expression may create a future that is neither awaited, spawned nor
    /// returned.
    pub(super) fn loses_future(self) -> bool {
        let index = self.index();
        let is_future = |ty: &Ty| index.derefs(ty).any(|at| matches!(at, Ty::Future(_)));
        let is_async =
            |function| index.fn_data(function).is_async && !index.fn_data(function).is_model;
        let makes = match self.kind() {
            NodeKind::MethodCall if self.declaration().is_none() && self.path().is_none() => {
                self.prover.named(self.ident()).any(is_async)
            }
            _ if self.is_async_closure() => true,
            kind if self.is_call() || self.is_closure() || kind == NodeKind::Await => {
                is_future(&self.value.ty)
            }
            _ => false,
        };
        makes && !self.is_polled()
    }

    fn is_polled(self) -> bool {
        let Some(outer) = self.around().next() else {
            // A function's result belongs to its caller, and a closure's result goes wherever the
            // closure goes. Polling an async block does not poll the value that it returns.
            let closure = self.user().map(|closure| self.to(closure));
            return closure.is_none_or(|closure| {
                !matches!(closure.value.ty, Ty::Future(_))
                    && !closure.is_async_closure()
                    && closure.is_polled()
            });
        };

        let name = outer.macro_name().unwrap_or_default();
        match outer.kind() {
            NodeKind::Await | NodeKind::Return | NodeKind::Break | NodeKind::Continue => true,
            _ if name.contains("join") => true,
            // An earlier branch that is always ready prevents this future from ever being polled.
            _ if name.contains("select") => {
                outer.is_first_operand(self)
                    || matches!(
                        outer.detail(),
                        Detail::Macro {
                            is_biased: false,
                            ..
                        }
                    )
            }
            NodeKind::If | NodeKind::Match | NodeKind::While if outer.is_first_operand(self) => {
                false
            }
            NodeKind::Statement | NodeKind::Assign => false,
            _ if outer.is_aggregate() => false,
            NodeKind::Let => self.prover.exprs(self.lowered).any(|other| {
                let is_same = other.value.ty == self.value.ty && other.value.pending.is_some();
                other.kind() == NodeKind::Variable
                    && is_same
                    && self.surely_leads_to(other)
                    && other.is_polled()
            }),
            _ if outer.is_spawn() || outer.name() == "block_on" => true,
            _ => {
                outer.name() != "now_or_never"
                    && (is_opaque(&outer.value.ty) || matches!(outer.value.ty, Ty::Outside(..)))
                    && outer.is_polled()
            }
        }
    }

    /// Returns `true` if no branch or early exit lies between this expression and `later`.
    fn surely_leads_to(self, later: Cursor<'_>) -> bool {
        let is_skipping = |between: Cursor<'_>| match between.kind() {
            _ if !between.is_evaluated() || between.body != self.body => false,
            NodeKind::Return | NodeKind::Break | NodeKind::Continue | NodeKind::Try => {
                !later.is_within(between)
            }
            _ => {
                between.is_conditional()
                    && between.operands().skip(1).any(|arm| later.is_within(arm))
            }
        };
        self.end() <= later.id
            && !(self.end()..later.id)
                .map(|id| self.to(self.lowered.typed.at(id)))
                .any(is_skipping)
    }

    /// Returns `true` if this expression acquires a guard that is never used and is not held across
    /// any later statement.
    pub(super) fn loses_guard(self) -> bool {
        let guards = self.guards();
        let is_new = |guard: &&Arc<_>| {
            !guards.before.contains(guard)
                && !self
                    .operands()
                    .any(|operand| operand.guards().after.contains(guard))
        };

        guards.after.iter().filter(is_new).any(|guard| {
            !self.prover.exprs(self.lowered).any(|other| {
                let is_dropped = other
                    .operands()
                    .any(|call| call.declaration().is_some_and(|data| data.model.drops));
                let is_statement = matches!(other.kind(), NodeKind::Let | NodeKind::Statement)
                    || other.user().is_none();
                let is_used = other.guards().owned.contains(guard)
                    && (other.user().is_none()
                        || (self.index().is_guard(&other.value.ty) && !other.is_moved()));
                let outlasts = other.user().is_none() && other.kind() != NodeKind::Let
                    || other.guards().after.contains(guard);
                is_used
                    || (is_statement
                        && !is_dropped
                        && outlasts
                        && other.guards().before.contains(guard))
            })
        })
    }
}

/// Returns `true` for a library method that may remove only some of its receiver's content, as
/// `pop` and `truncate` do. The flow analysis may release the rest too.
fn removes_some(data: &FnData) -> bool {
    let model = data.model;
    let selects = model.element || (!model.put && !data.def.params.is_empty());
    (model.take || model.clear) && selects
}

fn escaped(guard: &Arc<Acquisition>) -> Effect {
    Effect::Escapes(Escaped::Of(Arc::clone(guard)))
}

fn typed(guard: Ty) -> Effect {
    Effect::Escapes(Escaped::Typed(guard))
}
