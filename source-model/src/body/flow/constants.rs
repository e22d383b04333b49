//! Evaluates the conditions that are the same in every run, so that the code behind them is left out.

use crate::base::ids::position;
use crate::body::flow::blocks::conditional_value;
use crate::body::flow::build::Builder;
use crate::body::flow::formulas::{Constant, constant_item, constant_result, evaluate, value_at};
use crate::body::flow::graph::{Op, SlotId};
use crate::syntax::ir::{Arm, Block, Expr, ExprKind, Literal, Name, Pat, PathRef, Stmt, StmtKind};
use crate::syntax::lower::literals::hash;
use crate::types::Ty;
use crate::types::index::Def;

/// The variables of the blocks within a condition, innermost last, with their constant values.
type Variables = [(Name, Option<bool>)];

impl Builder<'_> {
    /// Returns the value that a constant or a `cfg!` forces on a condition. A proof has its own
    /// rule, `last_constant`, which covers every build.
    pub(super) fn constant(&self, cond: &Expr) -> Option<bool> {
        self.constant_with(cond, &[]).filter(|_| !self.is_proving())
    }

    /// Returns the constant value that a `let` gives to an immutable variable.
    pub(super) fn constant_bound(&self, pat: &Pat, init: &Expr, ty: &Ty) -> Option<bool> {
        let may_be_flag = matches!(ty, Ty::Scalar | Ty::Unknown(_));
        (may_be_flag && matches!(pat, Pat::Bind { mutable: false, .. }))
            .then(|| self.constant(init))?
    }

    /// Records that a constant condition leaves out code.
    pub(super) fn note_dead_code(&mut self) {
        self.state_mut().has_dead_code = true;
        // The code that is left out may be the user of a future or handle.
        (0..position(self.state().slot_names.len()))
            .for_each(|slot| self.op(Op::Use { slot: SlotId(slot) }));
    }

    /// Jumps to `join`, past the right operand of a `&&` or `||` whose left one decides.
    pub(super) fn skip_operand(&mut self, join: u32) {
        self.note_dead_code();
        self.goto(join);
    }

    /// Returns `true` if a constant condition keeps control from the current block.
    pub(super) fn is_in_dead_code(&self) -> bool {
        let Some(state) = self.states.last().filter(|state| state.has_dead_code) else {
            return false;
        };
        let (mut seen, mut open) = (vec![false; state.blocks.len()], vec![0]);
        while let Some(block) = open.pop() {
            if !std::mem::replace(&mut seen[block as usize], true) {
                open.extend(state.blocks[block as usize].successors.iter().copied());
            }
        }
        !seen[state.current as usize]
    }

    fn constant_with(&self, expr: &Expr, variables: &Variables) -> Option<bool> {
        let module = self.types.module;
        let operand = |expr: &Expr| self.constant_operand(expr, variables);
        evaluate(self.index, module, expr, &operand)?.as_bool()
    }

    fn constant_operand(&self, expr: &Expr, variables: &Variables) -> Option<Constant> {
        let module = self.types.module;
        match &expr.kind {
            ExprKind::Block { label: None, block } if block.scope.is_none() => {
                self.block_constant(block, variables).map(Constant::Bool)
            }
            // A position behind a constant still has its guards.
            _ if self.inference.is_some() => None,
            ExprKind::Literal(literal) => Constant::of(*literal),
            ExprKind::Path(path) => match self.variable_constant(path, variables) {
                Some(value) => value.map(Constant::Bool),
                None if self.types.generic(&path.segments.first()?.name).is_some() => None,
                None => constant_item(self.index, module, self.types.self_ty.as_ref(), path),
            },
            ExprKind::Call { callee, args } if args.is_empty() => {
                let path = callee.path()?;
                match value_at(self.index, module, path)? {
                    Def::Fn(id) if self.variable_constant(path, variables).is_none() => {
                        constant_result(self.index, id)
                    }
                    _ => None,
                }
            }
            _ => None,
        }
    }

    fn block_constant(&self, block: &Block, outer: &Variables) -> Option<bool> {
        let (index, module) = (self.index, self.types.module);
        let is_on = |stmt: &&Stmt| index.predicate_holds(module, stmt.cfg.as_ref());
        let stmts = || block.stmts.iter().filter(is_on);
        let tail = block.tail.as_deref();
        let tail = tail.or_else(|| conditional_value(stmts().next_back()?))?;

        let mut variables = outer.to_vec();
        for stmt in stmts() {
            let StmtKind::Let(binding) = &stmt.kind else {
                continue;
            };
            let Pat::Bind {
                name,
                mutable,
                sub: None,
                ..
            } = &binding.pat
            else {
                return None;
            };
            let init = binding.init.as_ref().filter(|_| !mutable);
            let value = init.and_then(|init| self.constant_with(init, &variables));
            variables.push((*name, value));
        }
        self.constant_with(tail, &variables)
    }

    /// Returns the constant value of a variable, or `None` if the path names no variable.
    #[expect(clippy::option_option, reason = "a variable need not be constant")]
    fn variable_constant(&self, path: &PathRef, variables: &Variables) -> Option<Option<bool>> {
        let name = path.ident()?;
        let inner = variables.iter().rfind(|(own, _)| *own == name);
        inner.map(|(_, value)| *value).or_else(|| {
            let mut scopes = self.env.iter().rev();
            Some(scopes.find_map(|scope| scope.get(&name))?.constant)
        })
    }
}

/// Returns `true` if a `match` on the constant `value` never takes `arm`.
pub(super) fn is_dead_arm(value: bool, arm: &Arm, earlier: &[&Arm]) -> bool {
    let names = |arm: &Arm, value| matches!(arm.pat, Pat::Literal(own) if own == hash(Literal::Bool(value)));
    let takes = |arm: &&Arm| arm.guard.is_none() && arm.cfg.is_none() && names(arm, value);
    names(arm, !value) || earlier.iter().any(takes)
}
