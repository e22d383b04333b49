//! Tracks flags: `bool` variables that a function branches on, and that only change through direct
//! assignments in that function.
//!
//! For example, suppose that a guard is dropped whenever `flag` is set to `true`. The guard is then
//! not held inside `if flag`.

use crate::base::ids::position;
use crate::body::flow::build::Builder;
use crate::body::flow::graph::{BasicBlock, Op};
use crate::syntax::ir::{Expr, ExprKind, Literal, Name};
use crate::syntax::walk::conjuncts;
use crate::types::Ty;

/// The maximum number of `bool` variables tracked per function, closure or async block.
const MAX_FLAGS: usize = 32;

/// The known values of the tracked `bool` variables, as bit sets with one bit per variable.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Flags {
    known: u32,
    values: u32,
}

/// A variable whose value will be tracked if it turns out to be a `bool` that the code branches on.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Candidate {
    is_mutable: bool,
    is_branched_on: bool,
    /// `true` if a reference or a closure may change the variable.
    has_escaped: bool,
}

impl Flags {
    pub(crate) fn get(self, flag: u32) -> Option<bool> {
        (self.known >> flag & 1 == 1).then_some(self.values >> flag & 1 == 1)
    }

    pub(crate) fn set(&mut self, flag: u32, value: Option<bool>) {
        self.known = self.known & !(1 << flag) | u32::from(value.is_some()) << flag;
        self.values = self.values & !(1 << flag) | u32::from(value == Some(true)) << flag;
    }

    /// Returns the flag values on which two paths agree.
    pub(crate) fn common(self, other: Flags) -> Flags {
        let known = self.known & other.known & !(self.values ^ other.values);
        Flags {
            known,
            values: self.values & known,
        }
    }
}

impl Builder<'_> {
    /// Starts tracking the value of the variable that was just declared, if its type may be `bool`.
    pub(super) fn declare_flag(&mut self, name: &Name, is_mutable: bool) {
        let Some(local) = self.env.last_mut().and_then(|scope| scope.get_mut(name)) else {
            return;
        };
        local.is_mutable = is_mutable;
        if matches!(local.value.ty, Ty::Scalar | Ty::Unknown(_)) {
            let flag = position(self.flags.len());
            local.flag = Some(flag);
            self.flags.push(Candidate {
                is_mutable,
                is_branched_on: false,
                has_escaped: false,
            });
            self.op(Op::SetFlag { flag, value: None });
        }
    }

    /// Records an assignment to a tracked `bool` variable. The new value is only known if `to` is a
    /// literal.
    pub(super) fn set_flag(&mut self, name: &Name, to: Option<&Expr>) {
        let value = match to.map(|to| &to.kind) {
            Some(ExprKind::Literal(Literal::Bool(value))) => Some(*value),
            _ => None,
        };
        match self.flag_named(name) {
            Some((flag, true)) => self.op(Op::SetFlag { flag, value }),
            Some((flag, false)) => self.flags[flag as usize].has_escaped = true,
            None => {}
        }
    }

    /// Records that `expr` is borrowed. If it is a mutable variable, its `bool` value can no longer
    /// be tracked.
    pub(super) fn lend_flag(&mut self, expr: &Expr) {
        if let Some((flag, _)) = expr.ident().and_then(|name| self.flag_named(&name)) {
            let candidate = &mut self.flags[flag as usize];
            candidate.has_escaped |= candidate.is_mutable;
        }
    }

    /// Returns the flag values implied by `cond` evaluating to `holds`.
    pub(super) fn implied_flags(&self, cond: &Expr, holds: bool) -> Vec<(u32, bool)> {
        let tests = conjuncts(cond, holds).into_iter();
        let flags = tests.filter_map(|(test, holds)| {
            let (flag, is_local) = self.flag_named(&test.ident()?)?;
            is_local.then_some((flag, holds))
        });
        flags.collect()
    }

    pub(super) fn learn_flags(&mut self, shown: &[(u32, bool)]) {
        for (flag, value) in shown.iter().copied() {
            self.flags[flag as usize].is_branched_on = true;
            self.op(Op::LearnFlag { flag, value });
        }
    }

    /// Keeps the operations on `bool` variables that are branched on and that no borrow or closure
    /// can change. Renumbers these variables from zero, and removes the operations on all others.
    pub(super) fn keep_flags(&self, blocks: &mut [BasicBlock]) {
        let mut kept: Vec<u32> = Vec::new();
        for block in blocks {
            block.ops.retain_mut(|(op, _)| {
                let (Op::SetFlag { flag, .. } | Op::LearnFlag { flag, .. }) = op else {
                    return true;
                };
                let Candidate {
                    is_branched_on,
                    has_escaped,
                    ..
                } = self.flags[*flag as usize];
                if is_branched_on && !has_escaped && kept.len() < MAX_FLAGS && !kept.contains(flag)
                {
                    kept.push(*flag);
                }
                kept.iter()
                    .position(|known| known == flag)
                    .map(|at| *flag = position(at))
                    .is_some()
            });
        }
    }

    /// Returns the index of the named variable in `self.flags`, and `true` if the variable is not
    /// captured from outside the current closure.
    fn flag_named(&self, name: &Name) -> Option<(u32, bool)> {
        let local = self.env.iter().rev().find_map(|scope| scope.get(name))?;
        Some((local.flag?, local.body == self.state().id))
    }
}
