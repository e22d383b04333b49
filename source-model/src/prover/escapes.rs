//! Finds guards and futures that escape to where the flow analysis does not track them.
//!
//! The flow analysis treats a guard as released once it is passed elsewhere. That avoids false
//! positives in lints, but is not sound enough for a proof.

use std::sync::Arc;

use crate::flow::trace::Form;
use crate::prover::leads::{Escaped, Lead};
use crate::prover::lowered::Cursor;
use crate::prover::values::{contains, is_opaque};
use crate::types::Ty;

impl Cursor<'_> {
    /// Adds to `leads` each guard that this expression moves to where the flow analysis cannot
    /// track its release.
    pub(super) fn escapes(self, leads: &mut Vec<Lead>) {
        if self
            .around()
            .next()
            .is_none_or(|outer| outer.form == Form::Exit)
        {
            // The flow analysis does not track a guard returned to a call made by the compiler or a
            // library.
            let of_trait = self
                .index()
                .trait_impl_of(self.lowered.function)
                .map(|data| data.of_trait);
            let is_implicit = self.body.part > 0
                || of_trait.is_some_and(|id| id.is_none_or(|id| !self.index().is_own_trait(id)));
            let owned = self.guards().owned.iter().cloned();
            leads.extend(owned.map(|guard| {
                if is_implicit {
                    Lead::Escapes(Escaped::Of(guard))
                } else {
                    Lead::Returns(guard)
                }
            }));
        }

        let is_call = matches!(self.form, Form::Method(_) | Form::Call(_));
        if !is_call
            && !matches!(
                self.form,
                Form::Aggregate | Form::Assign | Form::Let | Form::Exit
            )
        {
            return;
        }
        let n_operands = if is_call || self.form == Form::Aggregate {
            usize::MAX
        } else {
            1
        };
        let is_leaked = self.declaration().is_some_and(|data| data.model.forget)
            || self
                .path()
                .is_some_and(|path| path.contains("ManuallyDrop"));

        for operand in self.operands().take(n_operands) {
            let index = self.index();
            // A channel stores the value that is sent, even though its error type could return that
            // value.
            let is_sent = self
                .declaration()
                .is_some_and(|data| data.is_model && data.name.contains("send"));
            let sent = self
                .guard_in(&operand.value.ty)
                .filter(|_| is_sent && operand.is_moved());
            leads.extend(sent.map(|ty| Lead::Escapes(Escaped::Typed(ty))));
            // An unknown method may take an iterator by value.
            let is_taken = self.callee.is_some()
                && self.declaration().is_none()
                && !self.value.may_own()
                && index.deref_step(&operand.value.ty).is_none();
            if !is_leaked
                && (!(operand.is_moved() || is_taken) || (is_call && self.ends_guards_of(operand)))
            {
                continue;
            }

            let owned = &operand.guards().owned;
            let is_lost = |guard: &&Arc<_>| {
                is_leaked
                    || is_taken
                    || (self.form != Form::Exit
                        && !self.guards().after.contains(guard)
                        && self
                            .declaration()
                            .is_none_or(|data| data.model.becomes.is_none()))
            };
            leads.extend(
                owned
                    .iter()
                    .filter(is_lost)
                    .map(|guard| Lead::Escapes(Escaped::Of(Arc::clone(guard)))),
            );
            let is_handed_on = is_call && !is_leaked && self.guard_in(&self.value.ty).is_some();
            if owned.is_empty() && !is_handed_on {
                leads.extend(
                    self.guard_in(&operand.value.ty)
                        .map(|ty| Lead::Escapes(Escaped::Typed(ty))),
                );
            }
        }
    }

    /// Returns `true` if neither the call's result nor another operand can hold the guards of
    /// `operand`.
    fn ends_guards_of(self, operand: Cursor<'_>) -> bool {
        let index = self.index();
        let has_room = |ty: &Ty| {
            let holds = |ty: &Ty| match ty {
                Ty::Adt(id, _) => index.is_guard(ty) || index.holds_guard(*id),
                Ty::Outside(_, args) => !args.is_empty(),
                _ => matches!(
                    ty,
                    Ty::Param(..) | Ty::Unknown(_) | Ty::Dyn(_) | Ty::Future(_) | Ty::Callable(_)
                ),
            };
            contains(ty, &holds)
        };

        let result = self
            .around()
            .next()
            .filter(|outer| outer.form == Form::Await)
            .unwrap_or(self);
        let is_dropped = result
            .around()
            .next()
            .is_some_and(|outer| matches!(outer.form, Form::Statement(_)));
        let mut others = self.operands().filter(|other| {
            other.at != operand.at && !matches!(other.form, Form::Closure | Form::Item(_))
        });
        // If the callee receives the guard as an opaque type, the analysis cannot see it being
        // stored.
        let is_generic = self.declaration().is_some_and(|data| {
            let scope = index.fn_scope(data, None);
            let is_open = |ty: Ty| is_opaque(&ty) && !matches!(ty, Ty::Ref(_));
            !data.is_model
                && data
                    .def
                    .params
                    .iter()
                    .any(|param| is_open(index.lower(&param.ty, &scope)))
        });

        let item = index.iterated(&operand.value.ty);
        let is_drained = self.declaration().is_some_and(|data| {
            data.is_model
                && matches!(
                    data.name.as_str(),
                    "collect" | "extend" | "unzip" | "partition"
                )
        }) && !has_room(&item);
        is_drained
            || (!self.is_spawn()
                && !is_generic
                && (is_dropped || !has_room(&result.value.ty))
                && !others.any(|other| has_room(&other.value.ty)))
    }

    /// Returns the type of a guard that a value of type `ty` owns.
    fn guard_in(self, ty: &Ty) -> Option<Ty> {
        match ty {
            _ if self.index().is_guard(ty) => Some(ty.clone()),
            Ty::Adt(id, _) if self.index().type_data(*id).path.ends_with("Error") => None,
            Ty::Adt(_, parts) | Ty::Outside(_, parts) | Ty::Tuple(parts) => {
                parts.iter().find_map(|part| self.guard_in(part))
            }
            _ => None,
        }
    }

    /// Returns `true` if this expression may create a future that is neither awaited, spawned nor
    /// returned.
    pub(super) fn loses_future(self) -> bool {
        let index = self.index();
        let is_future = |ty: &Ty| index.derefs(ty).any(|at| matches!(at, Ty::Future(_)));
        let is_async =
            |function| index.fn_data(function).is_async && !index.fn_data(function).is_model;
        let makes = match self.form {
            Form::Method(name) if self.declaration().is_none() && self.path().is_none() => {
                self.prover.named(name).any(is_async)
            }
            Form::Closure if self.is_async_closure() => true,
            Form::Method(_) | Form::Call(_) | Form::Closure => is_future(&self.value.ty),
            Form::Await => is_future(&self.value.ty),
            _ => false,
        };
        makes && !self.is_polled()
    }

    pub(super) fn is_async_closure(self) -> bool {
        self.form == Form::Closure
            && matches!(self.value.ty, Ty::Callable(_))
            && self.prover.workspace.text(self.span).starts_with("async")
    }

    fn is_polled(self) -> bool {
        let Some(outer) = self.around().next() else {
            // A function's result belongs to its caller, and a closure's result goes wherever the
            // closure goes. Polling an async block does not poll the value that it returns.
            let closure = self.parent.map(|at| Cursor { at, ..self });
            return closure.is_none_or(|own| {
                !matches!(own.value.ty, Ty::Future(_)) && !own.is_async_closure() && own.is_polled()
            });
        };

        match outer.form {
            Form::Await | Form::Exit => true,
            Form::Macro { name, .. } if name.contains("join") => true,
            // An earlier branch that is always ready prevents this future from ever being polled.
            Form::Macro { name, .. } if name.contains("select") => {
                let text = self.prover.workspace.digest_text(outer.span);
                outer.children[0] == self.at
                    || !(name.contains("biased") || text.contains(" biased ;"))
            }
            Form::Branch | Form::While { .. } if outer.children[0] == self.at => false,
            Form::Statement(_) | Form::Assign | Form::Aggregate => false,
            Form::Let => self.prover.exprs(self.lowered).any(|other| {
                let is_same = other.value.ty == self.value.ty && other.value.pending.is_some();
                matches!(other.form, Form::Variable(_))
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
        let end = self.at + self.lowered.trace.within(self.at).len();
        let is_skipping = |between: Cursor<'_>| match between.form {
            _ if between.body != self.body => false,
            Form::Exit | Form::Try => !later.is_within(between),
            Form::Branch | Form::For | Form::While { .. } | Form::And | Form::Or => {
                between.operands().skip(1).any(|arm| later.is_within(arm))
            }
            _ => false,
        };
        end <= later.at
            && !(end..later.at)
                .map(|at| Cursor { at, ..self })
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
                    .any(|own| own.guards().after.contains(guard))
        };

        guards.after.iter().filter(is_new).any(|guard| {
            !self.prover.exprs(self.lowered).any(|other| {
                let is_dropped = other
                    .operands()
                    .any(|call| call.declaration().is_some_and(|data| data.model.drops));
                let is_statement =
                    matches!(other.form, Form::Let | Form::Statement(_)) || other.parent.is_none();
                let is_used = other.guards().owned.contains(guard)
                    && (other.parent.is_none()
                        || (self.index().is_guard(&other.value.ty) && !other.is_moved()));
                let outlasts = other.parent.is_none() && other.form != Form::Let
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
