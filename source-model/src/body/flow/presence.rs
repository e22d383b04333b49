//! Tracks whether an optional guard is present on each path, based on patterns and conditions.

use crate::base::span::Span;
use crate::body::facts::Branch;
use crate::body::flow::build::{Builder, Value};
use crate::body::flow::closures::run_of;
use crate::body::flow::exprs::position_name;
use crate::body::flow::graph::{Op, Runnable, SlotId};
use crate::body::flow::value_facts::{Claim, Fact, plain_place};
use crate::project::library_models::FnModel;
use crate::syntax::ir::{Arm, Expr, ExprKind, Pat, UnaryOp};
use crate::types::Ty;
use crate::types::index::FnData;

impl Builder<'_> {
    /// Records the facts for the path where a pattern matched. A guard in `Some(..)` or `Ok(..)` is
    /// present.
    pub(super) fn present(&mut self, pat: &Pat, value: &Value) {
        self.learn_match(pat, value, true);
        self.empty_if_matched(pat, value);
        match pat {
            Pat::Bind { sub: Some(sub), .. } => return self.present(sub, value),
            Pat::Tuple(parts) => {
                for (at, part) in parts.iter().enumerate() {
                    if let Some(known) = value.part(&position_name(at)) {
                        self.present(part, known);
                    }
                }
                return;
            }
            _ => {}
        }

        let Some(slot) = value.owner.or(value.borrowed) else {
            return;
        };
        let Pat::TupleStruct { path, .. } = pat else {
            return;
        };
        if matches!(&*path.name(), "Some" | "Ok") && self.surely_owns(&value.ty.peeled().arg(0)) {
            self.op(Op::Confirm { slot });
        }
    }

    /// Records the facts for the path where a pattern did not match. If the pattern covers every
    /// `Some(..)`, the value is empty.
    pub(super) fn absent(&mut self, pat: &Pat, value: &Value) {
        self.learn_match(pat, value, false);
        if self.takes_every_value(pat) && self.is_empty_without_payload(value.ty.peeled()) {
            self.empty(value);
        } else {
            self.refute(value);
            self.empty_if_unmatched(&[pat], value);
        }
    }

    /// Records that an optional guard, such as one from `try_lock`, is absent on the current path.
    fn refute(&mut self, value: &Value) {
        if let Some(slot) = value.owner {
            self.op(Op::Refute { slot });
        }
    }

    /// Returns `true` if a value of the type owns nothing when it is `None` or `Err`. An error that
    /// can hold a guard, such as `PoisonError`, makes this `false`.
    fn is_empty_without_payload(&self, ty: &Ty) -> bool {
        self.is_optional(ty) || (self.is_result(ty) && !self.may_hold_guard(&ty.arg(1)))
    }

    fn may_hold_guard(&self, ty: &Ty) -> bool {
        match ty {
            Ty::Unknown(_) | Ty::Param(..) => true,
            Ty::Tuple(parts) => parts.iter().any(|part| self.may_hold_guard(part)),
            Ty::Adt(id, args) => {
                let own = self.guard_model(ty).is_some() || self.index.holds_guard(*id);
                own || args.iter().any(|arg| self.may_hold_guard(arg))
            }
            _ => false,
        }
    }

    /// Records that a value is `None` or `Err`.
    fn empty(&mut self, value: &Value) {
        if !self.is_empty_without_payload(value.ty.peeled()) {
            self.refute(value);
        } else if let Some(slot) = value.owner.or(value.borrowed) {
            self.empty_slot(slot, value.ty.peeled());
        }
    }

    fn empty_slot(&mut self, slot: SlotId, ty: &Ty) {
        if let Some(&(_, collection)) = self.state().popped.iter().find(|(item, _)| *item == slot) {
            self.op(Op::Empty { slot: collection });
        }
        // An `Option` that is certain to hold a guard cannot be `None`, so that path is impossible.
        // A `Result` is never assumed to be infallible.
        self.op(if self.is_optional(ty) {
            Op::Absent { slot }
        } else {
            Op::Empty { slot }
        });
    }

    /// Branches on a refutable pattern: adds an edge to `failed` and continues on the path where it
    /// matched.
    pub(super) fn failing_edge(&mut self, pat: &Pat, value: &Value, failed: u32) {
        if value.owner.or(value.borrowed).is_none() && !self.pattern_implies_fact(pat, value) {
            self.edge(failed);
            self.continue_in_new();
            self.present(pat, value);
            return;
        }
        let refuted = self.new_block();
        let matched = self.new_block();
        self.edge(refuted);
        self.edge(matched);
        self.switch_to(refuted);
        self.absent(pat, value);
        self.edge(failed);
        self.switch_to(matched);
        self.present(pat, value);
    }

    /// Records what is known about the scrutinee when `arm` is entered: its pattern matched, and
    /// the `earlier` arms did not.
    pub(super) fn arm_reached(&mut self, arm: &Arm, earlier: &[&Arm], value: &Value) {
        let is_rest = match &arm.pat {
            Pat::Wild => true,
            Pat::Bind {
                name, sub: None, ..
            } => !self.names_constant(name),
            _ => false,
        };
        if is_rest {
            self.learn_rest(earlier, value);
        }

        if names_absence(&arm.pat) || (is_rest && earlier.iter().any(|arm| self.takes_all(arm))) {
            self.learn_match(&arm.pat, value, true);
            self.empty(value);
            self.empty_if_matched(&arm.pat, value);
        } else {
            self.present(&arm.pat, value);
        }

        if is_rest {
            let taken: Vec<&Pat> = earlier
                .iter()
                .filter(|arm| arm.guard.is_none())
                .map(|arm| &arm.pat)
                .collect();
            self.empty_if_unmatched(&taken, value);
        }
    }

    fn takes_all(&self, arm: &Arm) -> bool {
        arm.guard.is_none() && self.takes_every_value(&arm.pat)
    }

    /// Returns `true` for patterns such as `Some(x)` and `Ok(_)`, which only fail if there is no
    /// payload.
    fn takes_every_value(&self, pat: &Pat) -> bool {
        match pat {
            Pat::TupleStruct { path, elems } => {
                let is_taken =
                    |elem: &Pat| self.takes_every_value(elem) || !self.is_refutable(elem);
                matches!(&*path.name(), "Some" | "Ok") && elems.iter().all(is_taken)
            }
            Pat::Or(cases) => cases.iter().any(|case| self.takes_every_value(case)),
            Pat::Bind { sub: Some(sub), .. } => self.takes_every_value(sub),
            _ => false,
        }
    }

    /// Lowers `guard.unwrap_or_else(f)` and similar methods. The first closure only runs if the
    /// guard is absent, and a second only if it is present. Returns `false` for other methods, or
    /// if the receiver owns no guard.
    pub(super) fn run_alternative(&mut self, name: &str, values: &[Value], span: Span) -> bool {
        let [asked, otherwise, rest @ ..] = values else {
            return false;
        };
        let filler = (name == "get_or_insert_with"
            && !self.is_proving()
            && self.carries_guard(&otherwise.ty))
        .then(|| asked.borrowed.zip(self.closure_in(otherwise)))
        .flatten();
        let is_alternative = matches!(name, "unwrap_or_else" | "or_else" | "map_or_else")
            && self.owns_optional_resource(asked);
        if !is_alternative && filler.is_none() {
            return false;
        }

        let [absent, present, after] = [self.new_block(), self.new_block(), self.new_block()];
        self.edge(absent);
        self.edge(present);

        self.switch_to(absent);
        self.empty(asked);
        self.run_if_callable(otherwise, span);
        if let Some((slot, closure)) = filler {
            let call = Box::new(run_of(closure, span, Vec::new()));
            self.op(Op::Inherit { call, slot });
        }
        self.edge(after);

        self.switch_to(present);
        rest.iter()
            .for_each(|closure| self.run_if_callable(closure, span));
        self.edge(after);

        self.switch_to(after);
        true
    }

    /// Returns the owner of the `Option` that a call such as `as_deref` only looks into.
    pub(super) fn viewed_option(
        &self,
        model: FnModel,
        values: &[Value],
        result: &Ty,
    ) -> Option<SlotId> {
        let [option] = values else { return None };
        option.borrowed.filter(|_| {
            model.same
                && !model.take
                && self.is_optional(option.ty.peeled())
                && self.is_optional(result)
                && matches!(result.arg(0), Ty::Ref(_))
                && !self.is_proving()
        })
    }

    /// Returns `true` if the value is an `Option` or `Result` that may own a guard, future or task
    /// handle.
    fn owns_optional_resource(&self, value: &Value) -> bool {
        let known = self.index.well_known;
        let asked = matches!(value.ty.peeled(), Ty::Adt(id, _) if *id == known.option || *id == known.result);
        asked && value.owner.is_some()
    }

    /// Runs a closure passed to an `Option` or `Result` method under the matching condition. For
    /// example, `tag.map(f)` only runs `f` if `tag` is `Some`.
    pub(super) fn run_conditionally(
        &mut self,
        data: &FnData,
        asked: &Value,
        (runnable, branch): (&Runnable, Option<Branch>),
        span: Span,
    ) {
        let argument = match (&data.def.self_param, data.model.element) {
            (None, _) => None,
            _ if data.name.contains("err") || data.name.contains("fold") => None,
            (Some(_), true) => Some(crate::body::places::element_of(&asked.place)),
            (Some(_), false) => Some(asked.place.clone()),
        };
        let Some(fact) = self.closure_precondition(data.name.as_str(), asked) else {
            return self.run_here(runnable, span, branch, argument.as_ref());
        };
        let [runs, after] = [self.new_block(), self.new_block()];
        self.edge(runs);
        self.edge(after);
        self.switch_to(runs);
        self.learn(vec![fact]);
        self.run_here(runnable, span, branch, argument.as_ref());
        self.edge(after);
        self.switch_to(after);
    }

    fn closure_precondition(&self, method: &str, asked: &Value) -> Option<Fact> {
        let known = self.index.well_known;
        let answers = match asked.ty.peeled() {
            Ty::Adt(id, _) if *id == known.option => ["Some", "None"],
            Ty::Adt(id, _) if *id == known.result => ["Ok", "Err"],
            _ => return None,
        };
        let answer = match method {
            "map" | "and_then" | "inspect" | "filter" | "is_some_and" | "is_ok_and" | "map_or" => {
                answers[0]
            }
            "map_err" | "or_else" | "unwrap_or_else" | "inspect_err" | "ok_or_else"
            | "get_or_insert_with" => answers[1],
            _ => return None,
        };
        Some(Fact {
            place: plain_place(asked)?,
            claim: Claim::of_answer(answer),
        })
    }

    fn run_if_callable(&mut self, value: &Value, span: Span) {
        if let Some(runnable) = self.runnable(value) {
            self.consume_if_once(value);
            self.run_here(&runnable, span, None, None);
        }
    }

    /// Lowers a boolean condition, with an edge to `failed`. Tests such as `slot.is_some()` record
    /// on each branch whether the guard is present.
    pub(super) fn plain_condition(&mut self, cond: &Expr, failed: u32) {
        self.in_scope(|builder| builder.expr(cond));
        let constant = self.constant(cond);
        if constant.is_some() {
            self.note_dead_code();
        }
        match self.last_constant().or(constant) {
            Some(true) => return,
            Some(false) => return self.goto(failed),
            None => {}
        }

        let asked = self.tested_slot(cond);
        let flags = [false, true].map(|holds| self.implied_flags(cond, holds));
        let mut facts = [false, true].map(|holds| self.implied_facts(cond, holds));
        if asked.is_none() && flags.iter().all(Vec::is_empty) && facts.iter().all(Vec::is_empty) {
            self.edge(failed);
            self.continue_in_new();
            return;
        }

        let [failing, holding] = [self.new_block(), self.new_block()];
        self.edge(failing);
        self.edge(holding);
        for (side, holds) in [(failing, false), (holding, true)] {
            self.switch_to(side);
            self.learn(std::mem::take(&mut facts[usize::from(holds)]));
            self.learn_flags(&flags[usize::from(holds)]);
            if let Some((slot, is_there, ty)) = &asked {
                self.known_presence(*slot, *is_there == holds, ty);
            }
            if !holds {
                self.edge(failed);
            }
        }
    }

    fn known_presence(&mut self, slot: SlotId, is_there: bool, ty: &Ty) {
        match is_there {
            true if self.surely_owns(&ty.arg(0)) => self.op(Op::Confirm { slot }),
            true => {}
            false if self.is_empty_without_payload(ty) => self.empty_slot(slot, ty),
            false => self.op(Op::Refute { slot }),
        }
    }

    /// Analyses a condition such as `x.is_some()` or `x.is_err()`. Returns the owner of `x`,
    /// whether `x` has a payload when the condition is true, and the type of `x`.
    fn tested_slot(&mut self, cond: &Expr) -> Option<(SlotId, bool, Ty)> {
        match &cond.kind {
            ExprKind::Unary {
                op: UnaryOp::Not,
                base,
            } => self
                .tested_slot(base)
                .map(|(slot, is_there, ty)| (slot, !is_there, ty)),
            ExprKind::MethodCall {
                receiver, method, ..
            } => {
                let is_there = match method.as_str() {
                    "is_some" | "is_ok" => true,
                    "is_none" | "is_err" => false,
                    _ => return None,
                };
                let value = self.place_value(receiver)?;
                let slot = value.owner.or(value.borrowed)?;
                let ty = value.ty.peeled().clone();
                // If the receiver is a guard, the test applies to the guarded data instead.
                let known = self.index.well_known;
                let is_asked =
                    matches!(ty, Ty::Adt(id, _) if id == known.option || id == known.result);
                is_asked.then_some((slot, is_there, ty))
            }
            _ => None,
        }
    }

    /// Returns the value of a variable or one of its fields, without evaluating anything.
    fn place_value(&mut self, expr: &Expr) -> Option<Value> {
        match &expr.kind {
            ExprKind::Path(path) => Some(self.local(&path.ident()?)?.value),
            ExprKind::Field { base, name } => {
                let base = self.place_value(base)?;
                Some(self.field(base, name))
            }
            _ => None,
        }
    }
}

/// Returns `true` for the patterns `None` and `Err(..)`, which imply that a fallible guard is
/// absent.
fn names_absence(pat: &Pat) -> bool {
    match pat {
        Pat::Bind {
            name, sub: None, ..
        } => name == "None",
        Pat::Path(path) => path.name() == "None",
        Pat::TupleStruct { path, .. } => path.name() == "Err",
        Pat::Or(cases) => cases.iter().all(names_absence),
        _ => false,
    }
}
