//! Futures that `select!` or a timeout only borrows. Such a future stays alive, unpolled, while the
//! handler of another branch or of the time-out runs. It keeps the guards it holds, and its place in
//! the queue of an async lock. Any use of its variable ends that, because it may poll or drop it.

use crate::body::flow::build::{Builder, Pending, Value};
use crate::body::flow::calls::CallSite;
use crate::body::flow::graph::{Op, Resource, SlotId};
use crate::body::flow::polling::exact_poll_targets;
use crate::syntax::ir::{Expr, ExprKind, Literal, Name, Pat, SelectBranch, UnaryOp};
use crate::syntax::walk::parts;
use crate::types::Ty;

impl Builder<'_> {
    /// Records that the futures borrowed by the other `select!` branches keep their locks while the
    /// handler of branch `running` runs.
    pub(super) fn park_futures(
        &mut self,
        branches: &[&SelectBranch],
        futures: &[Option<Value>],
        running: usize,
    ) {
        for (at, branch) in branches.iter().enumerate() {
            let Some(name) = branch.future.as_ref().and_then(borrowed) else {
                continue;
            };
            let ahead = if branch.is_biased {
                &branches[..at]
            } else {
                &[]
            };
            let is_overtaken = ahead.iter().any(|other| self.always_wins(other));
            if at == running || is_overtaken || may_be_disabled(branch, branches[running]) {
                continue;
            }

            let Some(slot) = self.park(name) else {
                continue;
            };
            for (other, value) in ahead.iter().zip(futures) {
                if let (Some(future), Some(value)) = (self.unconditional(other), value) {
                    let ahead = exact_poll_targets(value, future.range);
                    self.op(Op::Overtaken { slot, ahead });
                }
            }
        }
    }

    /// Records a call such as `timeout(limit, &mut future)`.
    pub(super) fn note_timeout(&mut self, site: &CallSite<'_>) {
        if let Some(name) = site.args.iter().find_map(borrowed) {
            self.state_mut().timeouts.push((site.range, name));
        }
    }

    /// Parks the future that a timeout borrows, if `cond` evaluating to `holds` shows that the time
    /// ran out.
    pub(super) fn park_if_timed_out(&mut self, cond: &Expr, holds: bool) {
        match &cond.kind {
            ExprKind::Unary {
                op: UnaryOp::Not,
                base,
            } => self.park_if_timed_out(base, !holds),
            ExprKind::MethodCall {
                receiver, method, ..
            } if method == if holds { "is_err" } else { "is_ok" } => self.park_timed_out(receiver),
            ExprKind::Let { pat, expr } => self.park_if_error(pat, expr, holds),
            _ => {}
        }
    }

    /// Parks the future that a timeout borrows, if the outcome of matching `result` against `pat`
    /// shows that the time ran out.
    pub(super) fn park_if_error(&mut self, pat: &Pat, result: &Expr, matches: bool) {
        let Pat::TupleStruct { path, elems } = pat else {
            return;
        };
        let is_variant = |name| path.name() == name;
        let is_error = match matches {
            true => is_variant("Err"),
            false => is_variant("Ok") && !elems.iter().any(|pat| self.is_refutable(pat)),
        };
        if is_error {
            self.park_timed_out(result);
        }
    }

    /// Records that `future` is awaited to its end, so that a variable that it borrows holds no
    /// lock afterwards.
    pub(super) fn note_finished(&mut self, future: &Expr) {
        let mut scopes = self.env.iter_mut().rev();
        let local = borrowed(future).and_then(|name| scopes.find_map(|scope| scope.get_mut(&name)));
        if let Some(local) = local {
            local.is_finished = true;
        }
    }

    fn park_timed_out(&mut self, result: &Expr) {
        let ExprKind::Await(call) = &result.kind else {
            return;
        };
        let mut timeouts = self.state().timeouts.iter().rev();
        if let Some(&(_, name)) = timeouts.find(|(range, _)| *range == call.range) {
            self.park(name);
        }
    }

    /// Parks the future in the variable `name` until the innermost scope ends. Returns the slot
    /// that holds its locks.
    fn park(&mut self, name: Name) -> Option<SlotId> {
        let future = self.peek(&name).filter(|local| !local.is_finished)?.value;
        // The result of an unknown function may be the handle of a task, which keeps running. The
        // future behind a reference can be dropped under another name.
        let mut layers = self.index.derefs(&future.ty);
        let is_future = future.within.is_empty() || layers.any(|ty| matches!(ty, Ty::Future(_)));
        let is_ref = |ty: &Ty| matches!(ty, Ty::Ref(_));
        if !is_future || is_ref(&future.ty) || future.ty.args().iter().any(is_ref) {
            return None;
        }

        let slot = self.slot_until_used(name, self.state().scopes.len() - 1);

        for pending in self.within(&future) {
            match pending {
                Pending::Call(call) if !call.is_bounded => {
                    let call = Box::new(call);
                    self.op(Op::Park { call, slot });
                }
                Pending::Call(_) => {}
                Pending::Acquire { acquisition, .. } => {
                    let acquisition = acquisition.into();
                    let resource = self.new_resource(Resource::Queued { acquisition });
                    self.op(Op::Make { resource, slot });
                }
            }
        }
        Some(slot)
    }

    /// Returns the future of a branch that neither a precondition nor its pattern can disable.
    fn unconditional<'e>(&self, branch: &'e SelectBranch) -> Option<&'e Expr> {
        let may_fail = branch.pat.iter().any(|pat| self.is_refutable(pat));
        branch
            .future
            .as_ref()
            .filter(|_| branch.cond.is_none() && !may_fail)
    }

    /// Returns `true` for `default`, and for a branch such as `_ = ready(()) => ..`, which wins once
    /// it is polled.
    pub(super) fn always_wins(&mut self, branch: &SelectBranch) -> bool {
        let future = self.unconditional(branch);
        branch.is_default || future.is_some_and(|future| self.is_ready(future))
    }
}

/// Returns the variable in `&mut future` or `future.as_mut()`.
fn borrowed(future: &Expr) -> Option<Name> {
    let base = match &future.kind {
        ExprKind::Ref(base) => base,
        ExprKind::MethodCall {
            receiver, method, ..
        } if method == "as_mut" => receiver,
        _ => return None,
    };
    base.ident()
}

/// Returns `true` if the future of `branch` may be unstarted or finished wherever the handler of
/// `winner` locks. That is so if preconditions choose between the two branches, or if the handler
/// tests a variable of the precondition, as after `if !done`.
fn may_be_disabled(branch: &SelectBranch, winner: &SelectBranch) -> bool {
    let is_excluding = |cond: &Expr| {
        winner.cond.is_some()
            || matches!(cond.kind, ExprKind::Literal(Literal::Bool(false)))
            || tests(&winner.body, cond)
    };
    winner.future.is_none() || branch.cond.as_ref().is_some_and(is_excluding)
}

/// Returns `true` if `code` branches on a variable that `cond` mentions.
fn tests(code: &Expr, cond: &Expr) -> bool {
    let is_here = match &code.kind {
        ExprKind::If { cond: tested, .. }
        | ExprKind::While { cond: tested, .. }
        | ExprKind::Match {
            scrutinee: tested, ..
        } => mentions(tested, &|name| {
            mentions(cond, &|mentioned| mentioned == name)
        }),
        _ => false,
    };
    is_here || parts(code).into_iter().any(|part| tests(part, cond))
}

fn mentions(expr: &Expr, is_wanted: &dyn Fn(Name) -> bool) -> bool {
    expr.ident().is_some_and(is_wanted)
        || parts(expr)
            .into_iter()
            .any(|part| mentions(part, is_wanted))
}
