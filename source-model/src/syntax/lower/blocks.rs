//! Lowers blocks, statements and the items declared in blocks.

use proc_macro2::{Punct, Spacing, TokenTree};
use syn::parse::Parser;

use crate::base::cfg::CfgExpr;
use crate::base::span::TextRange;
use crate::syntax::ir::{
    Block, ClosureDef, Expr, ExprKind, Item, ItemKind, LetStmt, Pat, PathRef, Segment, Stmt,
    StmtKind, TypeRef, Visibility,
};
use crate::syntax::lower::expand::{Spliced, Within};
use crate::syntax::lower::ranges::{attributes_start, end_of, macro_range, range_of, start_of};
use crate::syntax::lower::{Lowerer, attrs, cfg_if};

impl Lowerer {
    pub(crate) fn block(&mut self, block: &syn::Block) -> Block {
        let range = range_of(block.brace_token.span.join());
        self.statements(&block.stmts, range)
    }

    /// Lowers the statements of a block. Items declared in the block, or in blocks nested in it,
    /// are collected in an `ItemKind::BlockScope`.
    pub(crate) fn statements(&mut self, stmts: &[syn::Stmt], range: TextRange) -> Block {
        match self.spliced(stmts) {
            Some(Spliced { stmts, within }) => self.statements_within(&stmts, &within, range),
            None => self.statements_within(stmts, &[], range),
        }
    }

    /// Lowers statements in which macro calls have been replaced by their expansions. `within`
    /// holds the expansion that each statement came from, and is empty if there were none.
    fn statements_within(
        &mut self,
        stmts: &[syn::Stmt],
        within: &[Within],
        range: TextRange,
    ) -> Block {
        if !stmts.iter().any(declares_items) {
            return self.plain_statements(stmts, within, range);
        }

        let id = self.n_scopes;
        self.n_scopes += 1;
        let outer = std::mem::take(&mut self.scopes);
        let mut items = Vec::new();
        for (at, stmt) in stmts.iter().enumerate() {
            self.at_statement(within.get(at), |lowerer| match stmt {
                syn::Stmt::Item(item) => lowerer.item(item, &mut items),
                syn::Stmt::Macro(call) if declares_items(stmt) => {
                    lowerer.item_macro(&call.mac, &call.attrs, &mut items);
                }
                _ => {}
            });
        }

        let block = self.plain_statements(stmts, within, range);
        items.append(&mut self.scopes);
        self.scopes = outer;

        let kind = ItemKind::BlockScope { id, items };
        self.scopes.push(Item {
            name: "".into(),
            range,
            cfg: None,
            is_public: false,
            visibility: Visibility::Private,
            attrs: Vec::new(),
            kind,
        });
        Block {
            scope: Some(id),
            ..block
        }
    }

    fn plain_statements(
        &mut self,
        stmts: &[syn::Stmt],
        within: &[Within],
        range: TextRange,
    ) -> Block {
        let mut block = Block {
            range,
            ..Block::default()
        };
        let (front, value) = match stmts.split_last() {
            Some((last, front)) if is_value(last) => (front, Some(last)),
            _ => (stmts, None),
        };
        let n_items = front.iter().filter(|stmt| declares_items(stmt)).count();
        block.stmts.reserve_exact(front.len() - n_items);

        for (at, stmt) in front.iter().enumerate() {
            self.at_statement(within.get(at), |lowerer| {
                lowerer.statement(stmt, &mut block.stmts)
            });
        }

        let value = value
            .and_then(|value| self.at_statement(within.last(), |lowerer| lowerer.value(value)));
        block.tail = value.map(Box::new);
        block
    }

    /// Runs `lower` in the context of the macro expansion that a statement came from.
    fn at_statement<T>(
        &mut self,
        within: Option<&Within>,
        lower: impl FnOnce(&mut Lowerer) -> T,
    ) -> T {
        let Some(within) = within else {
            return lower(self);
        };
        let outer = self.expander.enter(within.clone());
        let result = lower(self);
        self.expander.enter(outer);
        result
    }

    fn value(&mut self, stmt: &syn::Stmt) -> Option<Expr> {
        match stmt {
            syn::Stmt::Expr(expr, _) => Some(self.expr(expr)),
            syn::Stmt::Macro(call) => Some(self.macro_expr(&call.mac, macro_range(&call.mac))),
            _ => None,
        }
    }

    fn statement(&mut self, stmt: &syn::Stmt, into: &mut Vec<Stmt>) {
        match stmt {
            syn::Stmt::Local(local) => into.push(self.local(local)),
            syn::Stmt::Expr(syn::Expr::Verbatim(tokens), Some(_)) if tokens.is_empty() => {}
            syn::Stmt::Expr(expr, semi) => {
                let written = leading_attrs(expr);

                let expr = self.expr(expr);
                let start = attributes_start(written).map_or(expr.range.start, start_of);
                let end = semi.map_or(expr.range.end, |semi| end_of(semi.span));
                let range = TextRange::from_to(start, end);
                into.push(Stmt {
                    range,
                    cfg: attrs::predicate(written),
                    kind: StmtKind::Expr(expr),
                });
            }
            syn::Stmt::Macro(_) if declares_items(stmt) => {}
            syn::Stmt::Macro(call) => self.macro_statement(call, into),
            syn::Stmt::Item(_) => {}
        }
    }

    fn local(&mut self, local: &syn::Local) -> Stmt {
        self.allowed_lints
            .extend(attrs::allowed_lints(&local.attrs));
        let start = start_of(attributes_start(&local.attrs).unwrap_or(local.let_token.span));
        let range = TextRange::from_to(start, end_of(local.semi_token.span));
        let init = local.init.as_ref().map(|init| self.expr(&init.expr));
        let diverge = local.init.as_ref().and_then(|init| init.diverge.as_ref());
        let otherwise = diverge.map(|(_, diverge)| self.diverging_block(diverge));
        let (pat, ty) = match self.pat(&local.pat) {
            Pat::Typed(pat, ty) => (*pat, ty),
            pat => (pat, TypeRef::Infer),
        };
        Stmt {
            range,
            cfg: attrs::predicate(&local.attrs),
            kind: StmtKind::Let(Box::new(LetStmt {
                pat,
                ty,
                init,
                otherwise,
            })),
        }
    }

    fn diverging_block(&mut self, diverge: &syn::Expr) -> Block {
        let expr = self.expr(diverge);
        match expr.kind {
            ExprKind::Block { block, .. } => block,
            _ => Block {
                range: expr.range,
                tail: Some(Box::new(expr)),
                ..Block::default()
            },
        }
    }

    fn macro_statement(&mut self, call: &syn::StmtMacro, into: &mut Vec<Stmt>) {
        let cfg = attrs::predicate(&call.attrs);
        match macro_name(&call.mac).as_str() {
            "cfg_if" => {
                return self.branches_under_cfg(
                    cfg_if::branches(call.mac.tokens.clone()),
                    cfg,
                    into,
                );
            }
            "cfg_select" => {
                let mut branches = cfg_if::selected(call.mac.tokens.clone());
                // The branches have no value here, so a `cfg_select!` at their end is a statement too.
                for branch in &mut branches {
                    branch
                        .tokens
                        .extend([TokenTree::from(Punct::new(';', Spacing::Alone))]);
                }
                return self.branches_under_cfg(branches, cfg, into);
            }
            name @ ("defer" | "defer_on_success" | "defer_on_unwind")
                if let Ok(stmts) = syn::Block::parse_within.parse2(call.mac.tokens.clone()) =>
            {
                let range = macro_range(&call.mac);
                return into.push(Stmt {
                    range,
                    cfg,
                    kind: scope_guard(
                        &name.replace("defer", "guard"),
                        self.statements(&stmts, range),
                    ),
                });
            }
            "pin" if let Some(locals) = pinned_locals(&call.mac) => {
                // `pin! { let a = ..; }` declares its variables in the enclosing block.
                for stmt in &locals {
                    self.statement(stmt, into);
                }
                return;
            }
            _ => {}
        }

        let expr = self.macro_expr(&call.mac, macro_range(&call.mac));
        let start = attributes_start(&call.attrs).map_or(expr.range.start, start_of);
        let end = call
            .semi_token
            .map_or(expr.range.end, |semi| end_of(semi.span));
        into.push(Stmt {
            range: TextRange::from_to(start, end),
            cfg,
            kind: StmtKind::Expr(expr),
        });
    }

    /// Lowers each `cfg_if!` or `cfg_select!` branch to statements under the branch's predicate.
    /// A branch's braces are no block, so its variables belong to the enclosing one.
    fn branches_under_cfg(
        &mut self,
        branches: Vec<cfg_if::Branch>,
        outer: Option<CfgExpr>,
        into: &mut Vec<Stmt>,
    ) {
        for branch in branches {
            let Ok(stmts) = syn::Block::parse_within.parse2(branch.tokens) else {
                self.n_macros_unread += 1;
                continue;
            };
            let block = self.statements(&stmts, branch.range);
            let cfg = attrs::both(outer.clone(), Some(branch.predicate));
            into.extend(without_braces(block).into_iter().map(|stmt| Stmt {
                cfg: attrs::both(cfg.clone(), stmt.cfg),
                ..stmt
            }));
        }
    }
}

/// Returns the statements that stand for a branch of `cfg_if!` or `cfg_select!`. A branch without
/// variables stays one statement.
fn without_braces(block: Block) -> Vec<Stmt> {
    let statement = |expr: Expr| Stmt {
        range: expr.range,
        cfg: None,
        kind: StmtKind::Expr(expr),
    };
    let is_let = |stmt: &Stmt| matches!(stmt.kind, StmtKind::Let(_));
    let (range, has_variables) = (block.range, block.stmts.iter().any(is_let));
    if has_variables && block.scope.is_none() {
        let tail = block.tail.map(|tail| statement(*tail));
        return block.stmts.into_iter().chain(tail).collect();
    }

    // Only a block can have items. Its variables then end too early, which counts as unread code.
    let unread = has_variables.then_some(ExprKind::Opaque);
    let kinds = unread
        .into_iter()
        .chain([ExprKind::Block { label: None, block }]);
    kinds.map(|kind| statement(Expr { range, kind })).collect()
}

/// Returns the statement that `defer!` stands for: a variable whose drop runs `block`.
fn scope_guard(function: &str, block: Block) -> StmtKind {
    let range = block.range;
    let expr = |kind| Expr { range, kind };
    let closure = ClosureDef {
        range,
        params: Vec::new(),
        ret: TypeRef::Infer,
        body: expr(ExprKind::Block { label: None, block }),
        is_async: false,
        is_move: false,
    };
    let segments = ["scopeguard", function]
        .map(|name| Segment::plain(name.into()))
        .into();
    let callee = Box::new(expr(ExprKind::Path(PathRef {
        segments,
        qself: None,
        absolute: true,
    })));
    let args = vec![
        expr(ExprKind::Tuple(Vec::new())),
        expr(ExprKind::Closure(closure.into())),
    ];
    StmtKind::Let(Box::new(LetStmt {
        pat: Pat::Bind {
            name: "defer!".into(),
            by_ref: false,
            mutable: false,
            sub: None,
            range,
        },
        ty: TypeRef::Infer,
        init: Some(expr(ExprKind::Call { callee, args })),
        otherwise: None,
    }))
}

/// Returns the last segment of the macro's path.
pub(crate) fn macro_name(call: &syn::Macro) -> String {
    call.path
        .segments
        .last()
        .map(|last| last.ident.to_string())
        .unwrap_or_default()
}

fn declares_items(stmt: &syn::Stmt) -> bool {
    match stmt {
        syn::Stmt::Item(_) => true,
        syn::Stmt::Macro(call) => matches!(
            macro_name(&call.mac).as_str(),
            "lazy_static" | "thread_local" | "task_local"
        ),
        _ => false,
    }
}

/// Returns `true` if the last statement is the block's value. An expression with a `cfg` stays a
/// statement, so that it keeps its predicate.
fn is_value(stmt: &syn::Stmt) -> bool {
    match stmt {
        syn::Stmt::Expr(expr, None) => attrs::predicate(leading_attrs(expr)).is_none(),
        syn::Stmt::Macro(call) => {
            let is_special = matches!(
                macro_name(&call.mac).as_str(),
                "cfg_if"
                    | "defer"
                    | "defer_on_success"
                    | "defer_on_unwind"
                    | "lazy_static"
                    | "thread_local"
                    | "task_local"
            );
            call.semi_token.is_none() && !is_special && attrs::predicate(&call.attrs).is_none()
        }
        _ => false,
    }
}

fn pinned_locals(call: &syn::Macro) -> Option<Vec<syn::Stmt>> {
    let stmts = syn::Block::parse_within.parse2(call.tokens.clone()).ok()?;
    stmts
        .iter()
        .all(|stmt| matches!(stmt, syn::Stmt::Local(_)))
        .then_some(stmts)
}

/// Returns the attributes of an expression statement. The parser attaches them to the leftmost
/// operand.
pub(super) fn leading_attrs(expr: &syn::Expr) -> &[syn::Attribute] {
    use syn::Expr as E;
    match expr {
        E::Assign(e) if !e.attrs.is_empty() => &e.attrs,
        E::Binary(e) if !e.attrs.is_empty() => &e.attrs,
        E::Assign(e) => leading_attrs(&e.left),
        E::Binary(e) => leading_attrs(&e.left),
        E::Cast(e) => leading_attrs(&e.expr),
        E::Array(e) => &e.attrs,
        E::Async(e) => &e.attrs,
        E::Await(e) => &e.attrs,
        E::Block(e) => &e.attrs,
        E::Break(e) => &e.attrs,
        E::Call(e) => &e.attrs,
        E::Closure(e) => &e.attrs,
        E::Const(e) => &e.attrs,
        E::Continue(e) => &e.attrs,
        E::Field(e) => &e.attrs,
        E::ForLoop(e) => &e.attrs,
        E::If(e) => &e.attrs,
        E::Index(e) => &e.attrs,
        E::Lit(e) => &e.attrs,
        E::Loop(e) => &e.attrs,
        E::Macro(e) => &e.attrs,
        E::Match(e) => &e.attrs,
        E::MethodCall(e) => &e.attrs,
        E::Paren(e) => &e.attrs,
        E::Path(e) => &e.attrs,
        E::Reference(e) => &e.attrs,
        E::Repeat(e) => &e.attrs,
        E::Return(e) => &e.attrs,
        E::Struct(e) => &e.attrs,
        E::Try(e) => &e.attrs,
        E::TryBlock(e) => &e.attrs,
        E::Tuple(e) => &e.attrs,
        E::Unary(e) => &e.attrs,
        E::Unsafe(e) => &e.attrs,
        E::While(e) => &e.attrs,
        _ => &[],
    }
}

#[cfg(test)]
mod tests {
    use crate::base::cfg::CfgExpr;
    use crate::syntax::ir::{Block, ExprKind, ItemKind};
    use crate::syntax::lower::parse_file;

    /// Returns the body of the only function in `text`, and the names of the items in its block
    /// scopes.
    fn body(text: &str) -> (Block, Vec<String>) {
        let ir = parse_file(text);
        assert!(ir.gaps.is_empty(), "{:?}", ir.gaps);
        let ItemKind::Fn(def) = &ir.items[0].kind else {
            panic!("{:?}", ir.items)
        };
        let names = ir.items[1..].iter().flat_map(|item| match &item.kind {
            ItemKind::BlockScope { items, .. } => {
                items.iter().map(|item| format!("{}", item.name)).collect()
            }
            _ => vec!["not a scope".to_owned()],
        });
        (def.body.clone().unwrap().decode(), names.collect())
    }

    fn check(text: &str, n_stmts: usize, has_tail: bool) {
        let (block, _) = body(text);
        assert_eq!(
            (block.stmts.len(), block.tail.is_some()),
            (n_stmts, has_tail)
        );
    }

    #[test]
    fn the_last_expression_is_the_value() {
        check("fn f() { a(); b }", 1, true);
        check("fn f() { a(); if b {} }", 1, true);
        check("fn f() { a(); vec![1] }", 1, true);
        check("fn f() { a(); json! { 1 } }", 1, true);
        check("fn f() { a(); b; }", 2, false);
        check("fn f() { a();; }", 1, false);
    }

    #[test]
    fn values_under_predicates_stay_statements() {
        let (block, _) = body("fn f() { #[cfg(a)] { b() } #[cfg(not(a))] { c() } }");
        assert_eq!((block.stmts.len(), block.tail.is_some()), (2, false));
        assert!(block.stmts.iter().all(|stmt| stmt.cfg.is_some()));
    }

    #[test]
    fn predicates_hang_on_the_leftmost_operand() {
        let (block, _) = body("fn f() { #[cfg(a)] b.c = d; #[cfg(a)] let e = 1; #[cfg(a)] g!(); }");
        assert!(block.stmts.iter().all(|stmt| stmt.cfg.is_some()));
        assert_eq!(block.stmts[0].range.start.column, 10);
    }

    #[test]
    fn branches_of_cfg_if_are_statements_with_predicates() {
        let (block, _) = body("fn f() { cfg_if! { if #[cfg(a)] { b(); } else { c() } } }");
        assert_eq!((block.stmts.len(), block.tail.is_some()), (2, false));
        assert!(block.stmts.iter().all(|stmt| stmt.cfg.is_some()));
    }

    #[test]
    fn branches_of_cfg_select_are_statements_with_predicates() {
        let (block, _) = body(
            "fn f() { cfg_select! { feature = \"a\" => { b(); } any(c, d) => e(g, h), _ => { i() } } j() }",
        );
        assert_eq!((block.stmts.len(), block.tail.is_some()), (3, true));
        let [first, second, last] = &*block.stmts else {
            panic!("{:?}", block.stmts)
        };
        let (first, second) = (first.cfg.clone().unwrap(), second.cfg.clone().unwrap());
        let not = |one: &CfgExpr| CfgExpr::Not(Box::new(one.clone()));
        let (CfgExpr::All(a), CfgExpr::All(c_or_d)) = (&first, &second) else {
            panic!("{first:?} {second:?}")
        };
        assert_eq!((a.len(), c_or_d.len(), &c_or_d[0]), (1, 2, &not(&a[0])));
        assert_eq!(
            last.cfg,
            Some(CfgExpr::All(vec![not(&a[0]), not(&c_or_d[1])]))
        );
    }

    #[test]
    fn a_cfg_select_at_the_end_is_the_value() {
        let (block, _) = body("fn f() -> G { cfg_select! { a => b(), _ => { c(); d() } } }");
        let Some(ExprKind::Match { arms, .. }) = block.tail.map(|tail| tail.kind) else {
            panic!("no value")
        };
        assert!(arms.len() == 2 && arms.iter().all(|arm| arm.cfg.is_some()));
    }

    #[test]
    fn pin_declares_in_the_block_around_it() {
        check("fn f() { tokio::pin! { let a = b(); } a.await }", 1, true);
    }

    #[test]
    fn items_of_a_block_stand_in_a_scope_beside_the_function() {
        let (block, names) =
            body("fn f() { struct A; use b::c; lazy_static! { static ref D: u8 = 1; } d() }");
        assert_eq!(names, ["A", "", "D", "D::{initialiser}"]);
        assert_eq!((block.scope, block.stmts.len()), (Some(0), 0));
    }

    #[test]
    fn scopes_nest() {
        let ir = parse_file("impl I { fn f() { struct A; { struct B; } } }");
        let [_, outer] = ir.items.as_slice() else {
            panic!("{:?}", ir.items)
        };
        let ItemKind::BlockScope { items, .. } = &outer.kind else {
            panic!("{outer:?}")
        };
        let [a, inner] = items.as_slice() else {
            panic!("{items:?}")
        };
        assert_eq!(a.name, "A");
        assert!(matches!(&inner.kind, ItemKind::BlockScope { items, .. } if items[0].name == "B"));
    }
}
