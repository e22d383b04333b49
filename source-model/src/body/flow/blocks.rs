//! Lowers blocks and statements, and assigns their temporaries to drop scopes according to the
//! edition.

use rustc_hash::FxHashMap as HashMap;

use crate::base::span::TextRange;
use crate::body::facts::Construct;
use crate::body::flow::build::{Builder, Local, Value};
use crate::body::flow::exprs::merged;
use crate::body::flow::graph::{Moment, Op};
use crate::body::typed::SyntaxPtr;
use crate::project::Edition;
use crate::syntax::ir::{Block, Expr, ExprKind, LetStmt, Pat, Stmt, StmtKind};
use crate::syntax::walk::subpatterns;
use crate::types::Ty;

impl Builder<'_> {
    /// Lowers a block in its own scope. Locals are dropped at the end of the block. The edition
    /// decides when the temporaries of the tail expression are dropped.
    pub(crate) fn block(&mut self, block: &Block) -> Value {
        let outer = self.types.module;
        if let Some(scope) = block.scope.and_then(|id| self.index.block_scope(outer, id)) {
            self.types.module = scope;
        }
        let extendable = self.extendable.take();
        self.push_scope(true);
        self.env.push(HashMap::default());
        self.mark_block(block, Moment::Before);

        let index = self.index;
        let is_on = |stmt: &&Stmt| index.predicate_holds(outer, stmt.cfg.as_ref());
        let last = block
            .stmts
            .iter()
            .rfind(is_on)
            .filter(|_| block.tail.is_none());
        let chosen = last.and_then(conditional_value);
        for stmt in &block.stmts {
            if !is_on(&stmt) {
                self.evaluate(SyntaxPtr::Stmt(stmt), |_| Value::unit());
            } else if chosen.is_none() || !last.is_some_and(|last| std::ptr::eq(last, stmt)) {
                self.statement(stmt);
            }
        }
        let value = match block.tail.as_deref().or(chosen) {
            Some(tail) => self.tail(tail, block.range, extendable),
            None => self.end_of_block(block),
        };

        self.mark_block(block, Moment::BeforeDrops);
        self.env.pop();
        self.pop_scope();
        self.types.module = outer;
        value
    }

    /// Returns the value of a block without a tail expression: `()`, or `!` if the last statement
    /// diverges.
    fn end_of_block(&self, block: &Block) -> Value {
        let diverges = block.stmts.last().is_some_and(|stmt| match &stmt.kind {
            StmtKind::Expr(expr) => crate::body::flow::control::diverges(expr),
            StmtKind::Let(_) => false,
        });
        if diverges {
            Value::of(Ty::Never)
        } else {
            Value::unit()
        }
    }

    fn tail(&mut self, tail: &Expr, block: TextRange, extendable: Option<usize>) -> Value {
        let outer = self.state().scopes.len() - 2;
        // Since edition 2024, the tail's temporaries are dropped before the locals, once the
        // block's value has been moved out. In earlier editions they belong to the enclosing
        // temporary scope and outlive the locals.
        let redirect = (self.edition < Edition::E2024).then_some(outer);
        self.push_scope(false);
        self.state_mut()
            .scopes
            .last_mut()
            .expect("just pushed")
            .redirect = redirect;
        self.extendable = extendable;
        let value = match redirect {
            Some(_) => self.operand(tail, Construct::Tail, block),
            None => self.expr(tail),
        };
        let value = self.lift(value, outer);
        self.pop_scope();
        value
    }

    fn statement(&mut self, stmt: &Stmt) {
        self.push_scope(false);
        self.evaluate(SyntaxPtr::Stmt(stmt), |builder| {
            match &stmt.kind {
                StmtKind::Let(binding) => builder.let_statement(binding),
                StmtKind::Expr(expr) => {
                    let value = builder.expr_statement(expr);
                    builder.track_dropped_future(expr, &value);
                }
            }
            Value::unit()
        });
        self.pop_scope();
    }

    /// Prepares a new variable for a value that it receives later, or for a call of the function that
    /// it names.
    fn prepare_variable(&mut self, pat: &Pat, init: Option<&Expr>) {
        let Pat::Bind { name, mutable, .. } = pat else {
            return;
        };
        let Some(Local { value, .. }) = self.env.last().and_then(|scope| scope.get(name)) else {
            return;
        };
        let is_open = init.is_none() || *mutable && value.ty.args().iter().any(Ty::is_unknown);
        let function = init.and_then(Expr::path).filter(|path| {
            !mutable && path.ident().is_none() && matches!(value.ty, Ty::Callable(_))
        });
        let reserved = (is_open && !value.may_own()).then(|| self.new_slot(Some(*name)));
        if let Some(local) = self.env.last_mut().and_then(|scope| scope.get_mut(name)) {
            (local.reserved, local.function) = (reserved, function.cloned().map(Box::new));
        }
    }

    fn let_statement(&mut self, binding: &LetStmt) {
        let LetStmt {
            pat,
            ty,
            init,
            otherwise,
        } = binding;
        let declared = self.index.lower(ty, &self.types);
        let Some(init) = init else {
            self.bind(pat, Value::of(declared));
            return self.prepare_variable(pat, None);
        };

        let block = self
            .state()
            .scopes
            .iter()
            .rposition(|scope| scope.is_block)
            .unwrap_or_default();
        let n_extended = self.state().scopes[block].slots.len();
        self.extendable = Some(block);
        let binds_by_ref = binds_by_ref(pat);
        // `let ref guard = m.lock()` is `let guard = &m.lock()`.
        self.extend_to = binds_by_ref.then_some(block);
        let call = match &init.kind {
            ExprKind::MethodCall { call_range, .. } => Some((*call_range, declared.clone())),
            _ => None,
        };
        let outer = std::mem::replace(&mut self.declared_result, call);
        let n_captures = self.state().captures.len();
        let mut value = self.expr(init);
        if matches!(pat, Pat::Wild) && is_place(init) && self.edition >= Edition::E2021 {
            // A closure does not capture what it never reads.
            self.state_mut().captures.truncate(n_captures);
        }
        self.declared_result = outer;
        self.extendable = None;
        self.extend_to = None;
        // A model's `async fn` stands for a function whose future has a name, which a `let` may
        // write.
        if !matches!(value.ty, Ty::Future(_)) || matches!(declared, Ty::Future(_)) {
            value.ty = merged(declared, value.ty);
        }
        self.record_declared(&value.ty);
        if binds_by_ref && !is_place(init) {
            self.lend(&value);
            value = self.lift(value, block);
        }

        let Some(otherwise) = otherwise else {
            let constant = self.constant_bound(pat, init, &value.ty);
            self.discard(pat, &value, init);
            self.bind(pat, value);
            if let Pat::Bind { name, .. } = pat {
                if let Some(local) = self.env.last_mut().and_then(|scope| scope.get_mut(name)) {
                    local.constant = constant;
                }
                self.set_flag(name, Some(init));
            }
            self.note_bound(pat, init);
            self.prepare_variable(pat, Some(init));
            return;
        };

        let passed = self.new_block();
        let failed = self.new_block();
        self.edge(failed);
        self.edge(passed);
        self.switch_to(failed);
        self.absent(pat, &value);
        // The statement's temporaries, including extended ones, are dropped before the `else` block
        // runs.
        let statement = self.state().scopes.len() - 1;
        self.drop_down_to(statement);
        let extended = self.state().scopes[block].slots[n_extended..].to_vec();
        for slot in extended.into_iter().rev() {
            self.op(Op::Drop { slot });
        }
        self.park_if_error(pat, init, false);
        self.block(otherwise);

        self.switch_to(passed);
        self.present(pat, &value);
        self.discard(pat, &value, init);
        self.bind(pat, value);
    }
}

/// Returns the expression of a statement that has a `cfg` and no semicolon. The expression is the
/// block's value if no later statement is enabled.
pub(super) fn conditional_value(stmt: &Stmt) -> Option<&Expr> {
    let StmtKind::Expr(expr) = &stmt.kind else {
        return None;
    };
    (stmt.cfg.is_some() && stmt.range.end == expr.range.end).then_some(expr)
}

/// Returns `true` if the pattern has a `ref` binding, which borrows the initialiser.
pub(super) fn binds_by_ref(pat: &Pat) -> bool {
    match pat {
        Pat::Bind { by_ref: true, .. } => true,
        Pat::Ref(_) => false,
        _ => subpatterns(pat).any(binds_by_ref),
    }
}

/// Returns `true` if the expression is a path or a field of one, so that it needs no temporary.
pub(super) fn is_place(expr: &Expr) -> bool {
    match &expr.kind {
        ExprKind::Path(_) => true,
        ExprKind::Field { base, .. } => is_place(base),
        _ => false,
    }
}
