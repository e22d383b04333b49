//! Whether an optional guard is there: what patterns and conditions say about it on each path.

use crate::facts::Branch;
use crate::flow::build::{Builder, Value};
use crate::flow::exprs::position_name;
use crate::flow::given::{Claim, Fact, plain_place};
use crate::flow::graph::{Op, Runnable, SlotId};
use crate::index::FnData;
use crate::ir::{Arm, Expr, ExprKind, Pat, PathRef, UnaryOp};
use crate::span::Span;
use crate::types::Ty;

impl Builder<'_> {
    /// On a path where a pattern matched: the guard in `Some(..)` or `Ok(..)` is there.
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
        let Some(slot) = value.owner.or(value.lent) else {
            return;
        };
        let Pat::TupleStruct { path, .. } = pat else {
            return;
        };
        if matches!(last_name(path), "Some" | "Ok") && self.surely_owns(&value.ty.peeled().arg(0)) {
            self.op(Op::Confirm { slot });
        }
    }

    /// On a path where a pattern did not match: where it takes every `Some(..)`, there is nothing.
    pub(super) fn absent(&mut self, pat: &Pat, value: &Value) {
        self.learn_match(pat, value, false);
        if self.takes_every_value(pat) && self.is_bare_without(value.ty.peeled()) {
            self.empty(value);
        } else {
            self.refute(value);
            self.empty_if_left(&[pat], value);
        }
    }

    /// On a path where a value has no payload, a fallible guard is not there.
    fn refute(&mut self, value: &Value) {
        if let Some(slot) = value.owner {
            self.op(Op::Refute { slot });
        }
    }

    /// Whether a value without its payload owns nothing: an option, or a result whose error holds no guard. That of a
    /// poisoned lock does.
    fn is_bare_without(&self, ty: &Ty) -> bool {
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

    fn empty(&mut self, value: &Value) {
        if let Some(slot) = value.owner.or(value.lent) {
            self.empty_slot(slot, value.ty.peeled());
        }
    }

    fn empty_slot(&mut self, slot: SlotId, ty: &Ty) {
        // An option that surely holds something is never `None`. A model says of no result that it cannot fail.
        self.op(if self.is_optional(ty) {
            Op::Absent { slot }
        } else {
            Op::Empty { slot }
        });
    }

    /// An edge to where a pattern did not match.
    pub(super) fn failing_edge(&mut self, pat: &Pat, value: &Value, failed: u32) {
        if value.owner.or(value.lent).is_none() && !self.pattern_shows(pat, value) {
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

    /// An arm is reached: what its pattern, and the arms before it, say about the scrutinee.
    pub(super) fn arm_reached(&mut self, arm: &Arm, earlier: &[Arm], value: &Value) {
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
            if self.is_bare_without(value.ty.peeled()) {
                self.empty(value)
            } else {
                self.refute(value)
            }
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
            self.empty_if_left(&taken, value);
        }
    }

    fn takes_all(&self, arm: &Arm) -> bool {
        arm.guard.is_none() && self.takes_every_value(&arm.pat)
    }

    /// `Some(x)`, `Ok(_)`: fails only where there is no value.
    fn takes_every_value(&self, pat: &Pat) -> bool {
        match pat {
            Pat::TupleStruct { path, elems } => {
                let is_taken =
                    |elem: &Pat| self.takes_every_value(elem) || !self.is_refutable(elem);
                matches!(last_name(path), "Some" | "Ok") && elems.iter().all(is_taken)
            }
            Pat::Or(cases) => cases.iter().any(|case| self.takes_every_value(case)),
            Pat::Bind { sub: Some(sub), .. } => self.takes_every_value(sub),
            _ => false,
        }
    }

    /// `guard.unwrap_or_else(f)`, `or_else`, `map_or_else`: the first closure runs only where there is no guard, the second
    /// only where there is one. False if it is another method, or nothing that owns a guard.
    pub(super) fn run_alternative(&mut self, name: &str, values: &[Value], span: Span) -> bool {
        let [asked, otherwise, rest @ ..] = values else {
            return false;
        };
        if !matches!(name, "unwrap_or_else" | "or_else" | "map_or_else") || !self.may_lack(asked) {
            return false;
        }
        let [absent, present, after] = [self.new_block(), self.new_block(), self.new_block()];
        self.edge(absent);
        self.edge(present);
        self.switch_to(absent);
        if self.is_bare_without(asked.ty.peeled()) {
            self.empty(asked)
        } else {
            self.refute(asked)
        }
        self.run_if_callable(otherwise, span);
        self.edge(after);
        self.switch_to(present);
        rest.iter()
            .for_each(|closure| self.run_if_callable(closure, span));
        self.edge(after);
        self.switch_to(after);
        true
    }

    /// Whether it is an option or result that owns what it may lack.
    fn may_lack(&self, value: &Value) -> bool {
        let known = self.index.well_known;
        let asked = matches!(value.ty.peeled(), Ty::Adt(id, _) if *id == known.option || *id == known.result);
        asked && value.owner.is_some()
    }

    /// Runs a closure that an option or result is given: `tag.map(f)` runs it only where there is a tag.
    pub(super) fn run_where_asked(
        &mut self,
        data: &FnData,
        asked: &Value,
        (runnable, branch): (&Runnable, Option<Branch>),
        span: Span,
    ) {
        let Some(fact) = self.asked_by(data.name.as_str(), asked) else {
            return self.run_here(runnable, span, branch);
        };
        let [runs, after] = [self.new_block(), self.new_block()];
        self.edge(runs);
        self.edge(after);
        self.switch_to(runs);
        self.learn(vec![fact]);
        self.run_here(runnable, span, branch);
        self.edge(after);
        self.switch_to(after);
    }

    fn asked_by(&self, method: &str, asked: &Value) -> Option<Fact> {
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
            self.hand_over(value);
            self.run_here(&runnable, span, None);
        }
    }

    /// A condition with an edge to where it fails. `slot.is_some()` and its like say what is there on each side.
    pub(super) fn plain_condition(&mut self, cond: &Expr, failed: u32) {
        self.in_scope(|builder| builder.expr(cond));
        match self.last_constant() {
            Some(true) => return,
            Some(false) => return self.goto(failed),
            None => {}
        }
        let asked = self.asked_slot(cond);
        let flags = [false, true].map(|holds| self.flags_shown(cond, holds));
        if asked.is_none() && flags.iter().all(Vec::is_empty) && !self.shows(cond) {
            self.edge(failed);
            self.continue_in_new();
            return;
        }
        let [failing, holding] = [self.new_block(), self.new_block()];
        self.edge(failing);
        self.edge(holding);
        for (side, holds) in [(failing, false), (holding, true)] {
            self.switch_to(side);
            self.learn_if(cond, holds);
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
            false if self.is_bare_without(ty) => self.empty_slot(slot, ty),
            false => self.op(Op::Refute { slot }),
        }
    }

    /// The variable or field whose presence a condition asks for, and the answer when the condition holds.
    fn asked_slot(&mut self, cond: &Expr) -> Option<(SlotId, bool, Ty)> {
        match &cond.kind {
            ExprKind::Unary {
                op: UnaryOp::Not,
                base,
            } => self
                .asked_slot(base)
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
                let slot = value.owner.or(value.lent)?;
                let ty = value.ty.peeled().clone();
                // Asked of a guard, it is a question to what is guarded.
                let known = self.index.well_known;
                let is_asked =
                    matches!(ty, Ty::Adt(id, _) if id == known.option || id == known.result);
                is_asked.then_some((slot, is_there, ty))
            }
            _ => None,
        }
    }

    /// The value of a variable or a field of one, without evaluating anything.
    fn place_value(&mut self, expr: &Expr) -> Option<Value> {
        match &expr.kind {
            ExprKind::Path(path) => match path.segments.as_slice() {
                [only] => Some(self.local(&only.name)?.value),
                _ => None,
            },
            ExprKind::Field { base, name } => {
                let base = self.place_value(base)?;
                Some(self.field(base, name))
            }
            _ => None,
        }
    }
}

fn last_name(path: &PathRef) -> &'static str {
    path.segments
        .last()
        .map(|last| last.name.as_str())
        .unwrap_or_default()
}

/// `None`, `Err(..)`: a fallible guard is absent.
fn names_absence(pat: &Pat) -> bool {
    match pat {
        Pat::Bind {
            name, sub: None, ..
        } => name == "None",
        Pat::Path(path) => last_name(path) == "None",
        Pat::TupleStruct { path, .. } => last_name(path) == "Err",
        Pat::Or(cases) => cases.iter().all(names_absence),
        _ => false,
    }
}
