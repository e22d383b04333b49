//! Evaluates the conditions that are the same in every run, so that the code behind them is left out.

use crate::base::ids::position;
use crate::body::accessors::constant_result;
use crate::body::flow::blocks::conditional_value;
use crate::body::flow::build::Builder;
use crate::body::flow::conditional::is_chosen;
use crate::body::flow::graph::{Op, SlotId};
use crate::syntax::ir::{
    Arm, BinaryOp, Block, Code, Expr, ExprKind, Literal, MacroArgs, MacroCall, Name, Pat, PathRef,
    Stmt, StmtKind, UnaryOp,
};
use crate::syntax::lower::literals::hash;
use crate::syntax::walk::conjuncts;
use crate::types::Ty;
use crate::types::index::{Def, StaticData};
use crate::types::resolve::Namespace;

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
        match &expr.kind {
            // A position behind a constant still has its guards.
            ExprKind::Literal(_) | ExprKind::Path(_) | ExprKind::Call { .. }
                if self.inference.is_some() =>
            {
                None
            }
            ExprKind::Literal(Literal::Bool(value)) => Some(*value),
            ExprKind::Macro(MacroCall {
                args: MacroArgs::Cfg(predicate),
                ..
            }) if !is_chosen(predicate) => Some(
                self.index
                    .predicate_holds(self.types.module, Some(predicate)),
            ),
            ExprKind::Unary {
                op: UnaryOp::Not,
                base,
            } => self.constant_with(base, variables).map(|value| !value),
            ExprKind::Binary {
                op: op @ (BinaryOp::And | BinaryOp::Or),
                left,
                right,
            } => {
                let deciding = Some(*op == BinaryOp::Or);
                let first = self.constant_with(left, variables);
                if first == deciding {
                    return first;
                }
                let second = self.constant_with(right, variables);
                second.filter(|_| first.is_some() || second == deciding && !binds(left))
            }
            ExprKind::Path(path) => match self.variable_constant(path, variables) {
                Some(value) => value,
                None => self
                    .item_constant(path)
                    .or_else(|| self.associated_constant(path)),
            },
            ExprKind::Call { callee, args } if args.is_empty() => {
                let path = callee.path()?;
                match self.defined(path)? {
                    Def::Fn(id) if self.variable_constant(path, variables).is_none() => {
                        constant_result(self.index, id)
                    }
                    _ => None,
                }
            }
            ExprKind::Block { label: None, block } if block.scope.is_none() => {
                self.block_constant(block, variables)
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

    fn item_constant(&self, path: &PathRef) -> Option<bool> {
        let Def::Static(id) = self.defined(path)? else {
            return None;
        };
        let StaticData { def, cfg, .. } = &self.index.statics[id as usize];
        // Like `cfg!(feature = ..)`, a constant that a feature chooses may have either value.
        def.init
            .as_ref()
            .filter(|_| def.is_const && !cfg.as_ref().is_some_and(is_chosen))
            .and_then(Code::flag)
    }

    /// Returns the value of `Type::NAME`, if an inherent impl of a type without parameters has it.
    fn associated_constant(&self, path: &PathRef) -> Option<bool> {
        let (last, owner) = path
            .segments
            .split_last()
            .filter(|_| path.qself.is_none())?;
        let id = match owner {
            [] => return None,
            [only] if only.name == "Self" => self.types.self_ty.as_ref()?.head()?,
            _ => {
                let names = Vec::from_iter(owner.iter().map(|segment| segment.name));
                let found = self
                    .index
                    .resolve(self.types.module, &names, Namespace::Types)?;
                match found.def {
                    Def::Type(id) if found.n_used == names.len() => id,
                    _ => return None,
                }
            }
        };
        let is_plain = self.index.type_data(id).generics().params.is_empty();
        let impls = self.index.impls_of_type(id);
        let inherent = impls.filter(|data| is_plain && data.def.of_trait.is_none());
        let mut flags = inherent.flat_map(|data| &data.flags);
        flags
            .find(|(name, _)| *name == last.name)
            .map(|(_, value)| *value)
    }

    fn defined(&self, path: &PathRef) -> Option<Def> {
        let found = self
            .index
            .resolve_path(self.types.module, path, Namespace::Values)?;
        (path.qself.is_none() && found.n_used == path.segments.len()).then_some(found.def)
    }
}

/// Returns `true` if a `match` on the constant `value` never takes `arm`.
pub(super) fn is_dead_arm(value: bool, arm: &Arm, earlier: &[&Arm]) -> bool {
    let names = |arm: &Arm, value| matches!(arm.pat, Pat::Literal(own) if own == hash(Literal::Bool(value)));
    let takes = |arm: &&Arm| arm.guard.is_none() && arm.cfg.is_none() && names(arm, value);
    names(arm, !value) || earlier.iter().any(takes)
}

/// Returns `true` if a condition has a `let`, whose variables may hide others after it.
fn binds(cond: &Expr) -> bool {
    let mut tests = conjuncts(cond, true).into_iter();
    tests.any(|(test, _)| matches!(test.kind, ExprKind::Let { .. }))
}
