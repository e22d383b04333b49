//! Lowers control flow: branches, matches, loops and labelled blocks.

use rustc_hash::FxHashMap as HashMap;

use crate::body::facts::{BodyKind, Construct};
use crate::body::flow::build::{Builder, LoopFrame, Pending, Value};
use crate::body::flow::constants::is_dead_arm;
use crate::body::flow::exprs::merged;
use crate::body::flow::extensions::kept_over;
use crate::body::flow::graph::{Op, RESULT, SlotId};
use crate::body::flow::single_polls::polls_until_ready;
use crate::body::typed::SyntaxPtr;
use crate::project::Edition;
use crate::syntax::exits::is_diverging_macro;
use crate::syntax::ir::{Arm, Block, Expr, ExprKind, Name, Pat, StmtKind};
use crate::types::Ty;

/// The combined value of the branches of an `if` or `match`. The first known branch value describes
/// it. One temporary owns the guards, futures and handles of all branches.
pub(crate) struct BranchMerge {
    value: Option<Value>,
    slot: Option<SlotId>,
}

impl Builder<'_> {
    pub(crate) fn control(&mut self, expr: &Expr) -> Value {
        match &expr.kind {
            ExprKind::If {
                cond,
                then,
                otherwise,
            } => self.if_expr(cond, then, otherwise.as_deref()),
            ExprKind::Match { scrutinee, arms } => {
                let extendable = self.extendable.take();
                let value = self.match_scrutinee(scrutinee, arms, expr.range.end);
                self.extendable = extendable;
                let value = self.as_original(scrutinee, value);
                self.match_value(scrutinee, &value, &Vec::from_iter(arms))
            }
            ExprKind::While { label, cond, body } => self.while_expr(label.as_ref(), cond, body),
            ExprKind::Loop { label, body } => self.loop_expr(label.as_ref(), body),
            ExprKind::For {
                label,
                pat,
                iter,
                body,
            } => self.for_expr(label.as_ref(), pat, iter, body),
            ExprKind::Break { label, value } => self.break_expr(label.as_ref(), value.as_deref()),
            ExprKind::Continue { label } => self.continue_expr(label.as_ref()),
            // A `let` outside a condition, as in code similar to `matches!`.
            ExprKind::Let { expr, .. } => {
                self.expr(expr);
                Value::of(Ty::Scalar)
            }
            _ => Value::unknown("expression form"),
        }
    }

    pub(crate) fn start_join(&mut self) -> BranchMerge {
        BranchMerge {
            value: None,
            slot: None,
        }
    }

    /// Merges the value of one branch into `joined`.
    pub(crate) fn join(&mut self, joined: &mut BranchMerge, value: Value) {
        if value.may_own() {
            let slot = *joined.slot.get_or_insert_with(|| self.new_temporary());
            self.move_to(&value, slot);
        }
        joined.value = Some(match joined.value.take() {
            None if value.ty == Ty::Never => Value::of(Ty::Never),
            None => value.unowned(),
            Some(known) if value.ty == Ty::Never => known,
            Some(known)
                if known.ty == Ty::Never || (known.ty.is_unknown() && !value.ty.is_unknown()) =>
            {
                value.unowned()
            }
            // Merge the types: one branch may be `None` while another shows the payload type.
            Some(known) => Value {
                ty: merged(known.ty.clone(), value.ty),
                ..known
            },
        });
    }

    pub(crate) fn finish_join(joined: BranchMerge) -> Value {
        let mut value = joined.value.unwrap_or_else(Value::unit);
        if let Some(Pending::Call(call)) = value.pending.as_deref_mut() {
            // Another branch may have created a different future.
            call.is_open = true;
        }
        Value {
            owner: joined.slot,
            ..value
        }
    }

    // ---- if ----

    fn if_expr(&mut self, cond: &Expr, then: &Block, otherwise: Option<&Expr>) -> Value {
        let extendable = self.extendable.take();
        let mut joined = self.start_join();
        let after = self.new_block();
        let failed = self.new_block();
        let outer = self.state().scopes.len() - 1;

        self.env.push(HashMap::default());
        self.push_scope(true);
        let first = self.state().extensions.len();
        // Before edition 2024, the temporaries of an `if let` belong to the enclosing scope and
        // live through the `else`. Since 2024 they share one scope with the bindings. Each value
        // then outlives the later parts of the condition, which may borrow from it.
        self.condition(
            cond,
            failed,
            outer + usize::from(self.edition >= Edition::E2024),
        );
        self.close_extensions(
            first,
            Construct::IfLet,
            then.range,
            otherwise.map(|otherwise| otherwise.range),
        );

        let value = self.branch(extendable, |builder| {
            builder.park_if_timed_out(cond, true);
            builder.block(then)
        });
        let value = self.lift(value, outer);
        self.pop_scope_of_branch(failed);
        self.env.pop();
        self.join(&mut joined, value);
        self.edge(after);

        self.switch_to(failed);
        match otherwise {
            Some(otherwise) => {
                let value = self.branch(extendable, |builder| {
                    builder.park_if_timed_out(cond, false);
                    builder.expr(otherwise)
                });
                self.join(&mut joined, value);
            }
            None => self.join(&mut joined, Value::unit()),
        }

        self.edge(after);
        self.switch_to(after);
        Self::finish_join(joined)
    }

    /// Lowers a branch in its own scope. Temporary lifetime extension reaches into the branch, as
    /// in `let x = if c { &temp() } else { .. };`.
    fn branch(
        &mut self,
        extendable: Option<usize>,
        lower: impl FnOnce(&mut Self) -> Value,
    ) -> Value {
        self.in_scope(|builder| {
            builder.extendable = extendable;
            lower(builder)
        })
    }

    /// Pops the scope of an `if let` or `while let`. The scope's values are dropped on both paths:
    /// after the body, and at the start of the `failed` block, as edition 2024 requires.
    fn pop_scope_of_branch(&mut self, failed: u32) {
        let slots = self
            .state()
            .scopes
            .last()
            .map(|scope| scope.slots.clone())
            .unwrap_or_default();
        self.pop_scope();
        let current = self.state().current;
        self.switch_to(failed);
        for slot in slots.into_iter().rev() {
            self.op(Op::Drop { slot });
        }
        self.switch_to(current);
    }

    /// Lowers a condition. Control continues in the current block if it is true, and jumps to
    /// `failed` otherwise.
    ///
    /// `temporaries` is the scope that owns the temporaries of a `let` scrutinee.
    fn condition(&mut self, cond: &Expr, failed: u32, temporaries: usize) {
        match &cond.kind {
            ExprKind::Binary {
                op: crate::syntax::ir::BinaryOp::And,
                left,
                right,
            } => {
                self.condition(left, failed, temporaries);
                self.condition(right, failed, temporaries);
            }
            ExprKind::Let { pat, expr } => self.let_condition(pat, expr, failed, temporaries),
            _ => self.plain_condition(cond, failed),
        }
    }

    fn let_condition(&mut self, pat: &Pat, expr: &Expr, failed: u32, temporaries: usize) {
        self.push_scope(false);
        self.state_mut()
            .scopes
            .last_mut()
            .expect("just pushed")
            .redirect = Some(temporaries);
        let value = self.let_scrutinee(expr, pat);
        self.pop_scope();
        if self.is_refutable(pat) {
            self.failing_edge(pat, &value, failed);
        }
        self.bind(pat, value);
    }

    // ---- match ----

    /// Treats `match request.clone()` as a match on `request`, so that each arm reveals the variant
    /// of `request`. Locks cannot be cloned, so the clone refers to the same locks.
    fn as_original(&mut self, scrutinee: &Expr, value: Value) -> Value {
        match &scrutinee.kind {
            ExprKind::MethodCall {
                receiver,
                method,
                args,
                ..
            } if method == "clone" && args.is_empty() => {
                let place = self
                    .read(receiver)
                    .map_or_else(|| value.place.clone(), |original| original.place);
                Value { place, ..value }
            }
            _ => value,
        }
    }

    pub(crate) fn match_value(&mut self, scrutinee: &Expr, value: &Value, arms: &[&Arm]) -> Value {
        let extendable = self.extendable.take();
        let mut joined = self.start_join();
        let outer = self.state().scopes.len() - 1;
        let after = self.new_block();
        let constant = self.constant(scrutinee);
        if constant.is_some() {
            self.note_dead_code();
        }
        let entry = self.state().current;
        let module = self.types.module;
        for (at, arm) in arms.iter().enumerate() {
            self.switch_to(entry);
            if !self.index.predicate_holds(module, arm.cfg.as_ref()) {
                self.evaluate(SyntaxPtr::Arm(*arm), |_| Value::unit());
                continue;
            }
            if constant.is_some_and(|value| is_dead_arm(value, arm, &arms[..at])) {
                self.diverge();
            }
            self.continue_in_new();
            self.arm_reached(arm, &arms[..at], value);
            let bound = self.arm(scrutinee, value, arm, extendable);
            let bound = self.lift(bound, outer);
            self.join(&mut joined, bound);
            self.edge(after);
        }
        self.switch_to(after);
        Self::finish_join(joined)
    }

    fn arm(
        &mut self,
        scrutinee: &Expr,
        value: &Value,
        arm: &Arm,
        extendable: Option<usize>,
    ) -> Value {
        self.env.push(HashMap::default());
        let outer = self.state().scopes.len() - 1;
        self.push_scope(true);
        self.park_if_error(&arm.pat, scrutinee, true);
        self.bind(&arm.pat, value.clone());
        if let Some(guard) = &arm.guard {
            let first = self.state().extensions.len();
            self.guard(guard);
            self.close_extensions(first, Construct::IfLet, arm.body.range, None);
        }
        let result = self.branch(extendable, |builder| builder.expr(&arm.body));
        let result = self.lift(result, outer);
        self.pop_scope();
        self.env.pop();
        result
    }

    /// Lowers a match guard: `if cond` or `if let ..`.
    fn guard(&mut self, guard: &Expr) {
        let failed = self.new_block();
        let temporaries = self.state().scopes.len() - 1;
        self.condition(guard, failed, temporaries);
    }

    // ---- loops ----

    fn enter_loop(&mut self, label: Option<&Name>, break_to: u32, continue_to: Option<u32>) {
        let result = self.new_temporary();
        let n_scopes = self.state().scopes.len();
        let frame = LoopFrame {
            label: label.cloned(),
            n_scopes,
            break_to,
            continue_to,
            result,
            ty: None,
            has_break: false,
            may_retry: false,
            polls_until_ready: false,
        };
        let state = self.state_mut();
        if continue_to.is_some() {
            state.loop_depth += 1;
            state.has_loop = true;
        }
        state.loops.push(frame);
    }

    /// Enters a `loop` or `while`.
    fn enter_open_loop(
        &mut self,
        label: Option<&Name>,
        break_to: u32,
        continue_to: u32,
        (cond, body): (Option<&Expr>, &Block),
    ) {
        let polls_until_ready = polls_until_ready(cond, body) && !self.may_release_in(body);
        self.enter_loop(label, break_to, Some(continue_to));
        let frame = self.state_mut().loops.last_mut();
        let frame = frame.expect("a loop was entered");
        frame.may_retry = true;
        frame.polls_until_ready = polls_until_ready;
    }

    /// Returns `true` inside a loop that may repeat an attempt until it succeeds.
    pub(super) fn may_retry(&self) -> bool {
        self.state().loops.iter().any(|frame| frame.may_retry)
    }

    fn leave_loop(&mut self) -> LoopFrame {
        let state = self.state_mut();
        let frame = state.loops.pop().expect("a loop was entered");
        if frame.continue_to.is_some() {
            state.loop_depth -= 1;
        }
        frame
    }

    fn loop_expr(&mut self, label: Option<&Name>, body: &Block) -> Value {
        let after = self.new_block();
        let head = self.new_block();
        self.enter_open_loop(label, after, head, (None, body));
        self.edge(head);
        self.switch_to(head);
        self.in_scope(|builder| builder.block(body));
        self.edge(head);
        let frame = self.leave_loop();
        self.switch_to(after);
        if !frame.has_break {
            let leaves = crate::syntax::exits::leaves_loop(body, label);
            self.state_mut().runs_forever |= !leaves;
            return Value::of(Ty::Never);
        }
        Value {
            owner: Some(frame.result),
            ..Value::of(frame.ty.unwrap_or_else(Ty::unit))
        }
    }

    fn while_expr(&mut self, label: Option<&Name>, cond: &Expr, body: &Block) -> Value {
        let after = self.new_block();
        let failed = self.new_block();
        let head = self.new_block();
        self.enter_open_loop(label, after, head, (Some(cond), body));
        self.edge(head);
        self.switch_to(head);
        // Each iteration is a scope: a `while let` scrutinee lives through the body and is dropped
        // after it.
        self.push_scope(true);
        let temporaries = self.state().scopes.len() - 1;
        self.env.push(HashMap::default());
        let first = self.state().extensions.len();
        self.condition(cond, failed, temporaries);
        self.close_extensions(first, Construct::WhileLet, body.range, None);
        self.in_scope(|builder| {
            builder.park_if_timed_out(cond, true);
            builder.block(body)
        });
        self.env.pop();
        self.pop_scope_of_branch(failed);
        self.edge(head);
        self.leave_loop();
        self.switch_to(failed);
        self.edge(after);
        self.switch_to(after);
        Value::unit()
    }

    fn for_expr(&mut self, label: Option<&Name>, pat: &Pat, iter: &Expr, body: &Block) -> Value {
        self.push_scope(true);
        // Temporaries of the iterated expression live as long as the loop.
        let over = kept_over(iter.range, body.range, body.range.end);
        let head_value = self.operand(iter, Construct::For, over);
        self.lend(&head_value);
        let mut items = None;
        if !matches!(head_value.ty, Ty::Ref(_)) && head_value.may_own() {
            // The loop takes ownership of the iterated value.
            let head = self.new_temporary();
            self.move_to(&head_value, head);
            let owns_items = !self.is_iterator(&head_value.ty)
                && self.owns_at(&self.index.iterated(&head_value.ty), 0)
                && !self.is_proving();
            items = owns_items.then_some(head);
        }

        let iterator = self.workspace_iterator(&head_value, iter.range);
        let chain = self.chain_of(&head_value);
        let iterated = self.iterate(head_value, iter);

        let after = self.new_block();
        let head = self.new_block();
        self.enter_loop(label, after, Some(head));
        self.edge(head);
        self.switch_to(head);
        if let Some(iterator) = iterator {
            self.run_next(&iterator, iter.range);
        }
        self.drive(chain, self.span(iter.range));
        let asked = self.state().current;
        if let Some(slot) = items {
            self.continue_in_new();
            self.op(Op::Empty { slot });
        }
        self.edge(after);
        self.switch_to(asked);
        self.continue_in_new();

        self.push_scope(true);
        self.env.push(HashMap::default());
        self.learn_non_empty(iter);
        let owner = items.map(|from| {
            let to = self.new_slot(None);
            self.op(Op::MoveElement { from, to });
            to
        });
        self.bind(pat, Value { owner, ..iterated });
        self.in_scope(|builder| builder.block(body));
        self.env.pop();
        self.pop_scope();
        self.edge(head);

        self.leave_loop();
        self.switch_to(after);
        self.pop_scope();
        Value::unit()
    }

    fn break_expr(&mut self, label: Option<&Name>, value: Option<&Expr>) -> Value {
        let value = value.map_or_else(Value::unit, |value| self.expr(value));
        let Some(at) = self.find_loop(label, false) else {
            return Value::of(Ty::Never);
        };
        let frame = self.state().loops[at].clone();
        let ty = value.ty.clone();
        self.move_to(&value, frame.result);
        let known = &mut self.state_mut().loops[at];
        known.has_break = true;
        known.ty = Some(
            known
                .ty
                .take()
                .map_or(ty.clone(), |known| merged(known, ty)),
        );
        self.drop_down_to(frame.n_scopes);
        self.goto(frame.break_to);
        Value::of(Ty::Never)
    }

    fn continue_expr(&mut self, label: Option<&Name>) -> Value {
        if let Some(at) = self.find_loop(label, true) {
            let frame = self.state().loops[at].clone();
            self.drop_down_to(frame.n_scopes);
            self.goto(frame.continue_to.unwrap_or(frame.break_to));
        }
        Value::of(Ty::Never)
    }

    fn find_loop(&self, label: Option<&Name>, to_continue: bool) -> Option<usize> {
        self.state().loops.iter().rposition(|frame| match label {
            Some(label) => frame.label.as_ref() == Some(label),
            None => frame.continue_to.is_some() || (frame.label.is_none() && !to_continue),
        })
    }

    pub(crate) fn labelled_block(&mut self, label: Option<&Name>, block: &Block) -> Value {
        let Some(label) = label else {
            return self.block(block);
        };
        let after = self.new_block();
        self.enter_loop(Some(label), after, None);
        let value = self.block(block);
        let frame = self.leave_loop();
        self.move_to(&value, frame.result);
        self.edge(after);
        self.switch_to(after);
        let ty = match frame.ty {
            Some(broken) if value.ty == Ty::Never => broken,
            Some(broken) => merged(value.ty, broken),
            None => value.ty,
        };
        Value {
            owner: Some(frame.result),
            ..Value::of(ty).at(value.place)
        }
    }

    /// Ends the current path because the process exits or the thread panics. Drops during unwinding
    /// are not tracked.
    pub(crate) fn diverge(&mut self) -> Value {
        let dead = self.new_block();
        self.switch_to(dead);
        Value::of(Ty::Never)
    }

    /// Makes `value` the return value of the current function or closure, and returns the value's
    /// type.
    pub(crate) fn finish_with(&mut self, value: Value) -> Ty {
        let ty = match &value.ty {
            Ty::Never => self.state().returned.clone().unwrap_or(Ty::Never),
            other => other.clone(),
        };
        self.move_to(&value, RESULT);
        if matches!(self.state().kind, BodyKind::Function | BodyKind::Closure) {
            self.state_mut().only_creates_future = self.only_creates_future(&ty);
        }
        ty
    }
}

/// Returns `true` if the expression never completes normally.
pub(crate) fn diverges(expr: &Expr) -> bool {
    match &expr.kind {
        ExprKind::Return(_) | ExprKind::Break { .. } | ExprKind::Continue { .. } => true,
        ExprKind::Macro(call) => call
            .path
            .last()
            .is_some_and(|name| is_diverging_macro(name)),
        ExprKind::Block { block, label: None } => block_diverges(block),
        ExprKind::If {
            then,
            otherwise: Some(otherwise),
            ..
        } => block_diverges(then) && diverges(otherwise),
        ExprKind::Match { arms, .. } => {
            !arms.is_empty() && arms.iter().all(|arm| diverges(&arm.body))
        }
        _ => false,
    }
}

fn block_diverges(block: &Block) -> bool {
    match (&block.tail, block.stmts.last()) {
        (Some(tail), _) => diverges(tail),
        (None, Some(stmt)) => matches!(&stmt.kind, StmtKind::Expr(expr) if diverges(expr)),
        (None, None) => false,
    }
}
