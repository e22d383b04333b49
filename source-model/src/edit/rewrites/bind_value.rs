//! Binds the value that a temporary guard yields, so that the guard ends with the `let`.
//!
//! The value must borrow nothing. The `let` goes before the statement if the statement evaluates
//! the value first, and if it does not matter that the variable outlives the statement. Otherwise a
//! new block holds the `let` and the construct, which keeps the order of evaluation and of drops.
//!
//! **Bind the value of a temporary guard.** This applies to `temporary-guard-extended`,
//! `guard-across-await`, `reentrant-lock`, `recursive-read`, `dashmap-guard-reentry` and
//! `lock-order-inversion`, where a `match`, `if let`, `while let`, `for` or call keeps the guard.
//!
//! ```text
//! -if let Some(job) = queue.lock().unwrap().pop() {
//! +let job = queue.lock().unwrap().pop();
//! +if let Some(job) = job {
//! ```
//!
//! - The value's type is known and has no lifetime. A place, such as `*guard`, must be `Copy`.
//! - The value is a copy, or comes from a function of the workspace or a method of the locked data.
//! - Nothing with an effect is evaluated between the new `let` and the value's old position.
//! - If the value has a destructor and would live longer, a new block or a `drop` ends it as
//!   before.
//! - `while let` becomes a `loop` with `let`-`else`, which needs Rust 1.65.

use std::ops::Range;

use super::site::{Part, Site, root_of};
use super::{Refusal, Rewrite};
use crate::base::span::TextRange;
use crate::base::tokens::{TokenKind, tokens};
use crate::body::typed::Called;
use crate::project::Edition;
use crate::syntax::ir::{BinaryOp, Block, Expr, ExprKind, Pat, TypeRef};
use crate::syntax::walk;
use crate::syntax::walk::bindings_of;
use crate::types::Ty;

/// The way in which the code around a value uses it.
#[derive(Clone, Copy)]
enum Usage<'a> {
    /// The scrutinee of the `match` or `if let` at this position of the path.
    Matched(usize),
    /// The scrutinee of a `while let`.
    Repeated(&'a Expr, &'a Pat, &'a Block),
    /// The iterated value of the `for` at this position of the path.
    Iterated(usize),
    Argument,
    /// The receiver of this method call.
    Receiver(&'a Expr),
    /// The tail of a block.
    Tail,
}

/// An expression that contains the guard's acquisition.
struct Operand<'a> {
    /// The parts from the function's block down to the expression.
    path: &'a [Part<'a>],
    expr: &'a Expr,
}

pub(super) fn rewrite(
    site: &Site<'_>,
    origin: TextRange,
    at: TextRange,
) -> Result<Rewrite, Refusal> {
    let path = site.plain_path_to(origin)?;
    let ends_temporaries = |part: &Part<'_>| matches!(part, Part::Stmt(_)) || part.is_deferred();
    let first = path.iter().rposition(ends_temporaries).unwrap_or(0) + 1;

    // The outermost operand is tried first, and supplies the reason if none can be bound.
    let mut refusal = None;
    for end in first..path.len() {
        let Some(expr) = path[end].expr().filter(|expr| !expr.range.contains(at)) else {
            continue;
        };
        let ty = site.type_of(expr).peeled();
        if ty
            .args()
            .iter()
            .chain([ty])
            .any(|part| site.index.is_guard(part))
        {
            continue;
        }
        let path = &path[..=end];
        let operand = Operand { path, expr };
        match operand.usage(at).map(|usage| operand.bound(site, usage)) {
            Some(Ok(rewrite)) => return Ok(rewrite),
            Some(Err(reason)) => refusal = refusal.or(Some(reason)),
            None => {}
        }
    }
    Err(refusal.unwrap_or(Refusal::Form(
        "the guard is needed there, or no `let` can end it earlier",
    )))
}

impl<'a> Operand<'a> {
    fn usage(&self, at: TextRange) -> Option<Usage<'a>> {
        let above = self.path.len() - 2;
        let is_own = |expr: &Expr| std::ptr::eq(expr, self.expr);
        let parent = match self.path[above] {
            Part::Expr(parent) => parent,
            Part::Block(_) => return (at.end <= self.expr.range.start).then_some(Usage::Tail),
            Part::Stmt(_) => return None,
        };
        match &parent.kind {
            ExprKind::Match { scrutinee, .. } if is_own(scrutinee) => Some(Usage::Matched(above)),
            ExprKind::For { .. } => Some(Usage::Iterated(above)),
            ExprKind::Let { pat, .. } => self.condition_usage(above, pat),
            ExprKind::MethodCall { receiver, .. } if is_own(receiver) => {
                Some(Usage::Receiver(parent))
            }
            ExprKind::Call { callee, .. } if is_own(callee) => None,
            ExprKind::MethodCall { .. } | ExprKind::Call { .. } => Some(Usage::Argument),
            _ => None,
        }
    }

    /// Returns the usage for the `let` at `position`, if it is the first condition of an `if` or
    /// the only one of a `while`.
    fn condition_usage(&self, position: usize, pat: &'a Pat) -> Option<Usage<'a>> {
        for above in (0..position).rev() {
            let parent = self.path[above].expr()?;
            match &parent.kind {
                ExprKind::Binary {
                    op: BinaryOp::And,
                    left,
                    ..
                } if self.path[above + 1].is(left) => {}
                ExprKind::If { .. } => return Some(Usage::Matched(above)),
                ExprKind::While { body, .. } if above + 1 == position => {
                    return Some(Usage::Repeated(parent, pat, body));
                }
                _ => return None,
            }
        }
        None
    }

    fn bound(&self, site: &Site<'_>, usage: Usage<'_>) -> Result<Rewrite, Refusal> {
        let bindings: Vec<_> = self.patterns().into_iter().flat_map(bindings_of).collect();
        let is_ref = bindings.iter().any(|binding| binding.is_ref);
        let is_ref_mut = bindings
            .iter()
            .any(|binding| binding.is_ref && binding.is_mutable);

        // A `let` copies a place, while the construct may have borrowed it.
        let is_place = matches!(
            self.expr.kind,
            ExprKind::Field { .. } | ExprKind::Deref(_) | ExprKind::Index { .. }
        );
        let may_be_slice = matches!(&self.expr.kind, ExprKind::Index { index, .. }
            if !matches!(site.type_of(index), Ty::Scalar | Ty::Ref(_)));
        let ty = site.type_of(self.expr);
        let is_copied = !is_ref && !may_be_slice && site.is_copy(ty);
        if !site.is_detached(self.expr) || (is_place && !is_copied) {
            return Err(Refusal::MayBorrow(site.quoted(self.expr.range)));
        }

        self.check_context(site, usage)?;
        if let (Usage::Matched(construct), true) = (usage, is_ref) {
            self.check_result(site, construct)?;
        }

        let name = self.name(site, usage);
        let pattern = match is_ref_mut {
            true => format!("mut {name}"),
            false => name.clone(),
        };
        let statement = self.statement(site);
        let (bytes, text) = match usage {
            Usage::Repeated(whole, pat, body) => {
                self.in_loop(site, (whole, pat, body), (&pattern, &name))?
            }
            Usage::Matched(construct) | Usage::Iterated(construct) => {
                let is_moved = matches!(usage, Usage::Iterated(_)) || self.is_moved(site);
                let may_outlive = |at: &usize| {
                    let ends_in_time = self.is_last(*at) && !self.has_condition(*at..construct);
                    is_moved || site.is_plain(ty) || ends_in_time
                };
                match statement.filter(may_outlive) {
                    Some(statement) => self.before(site, statement, (&pattern, &name)),
                    None => self.in_block(site, construct, (&pattern, &name))?,
                }
            }
            Usage::Argument | Usage::Tail => {
                self.before(site, statement.ok_or(REORDERS)?, (&pattern, &name))
            }
            Usage::Receiver(_) if is_place => {
                return Err(Refusal::MayBorrow(site.quoted(self.expr.range)));
            }
            Usage::Receiver(call) => {
                self.as_receiver(site, call, statement.ok_or(REORDERS)?, &name)?
            }
        };
        let quoted = site.quoted(self.expr.range);
        Ok(site.rewrite(bytes, text, format!("bound `{quoted}` to `{name}` first")))
    }

    /// Checks that the value means the same in a `let` as in its old position.
    fn check_context(&self, site: &Site<'_>, usage: Usage<'_>) -> Result<(), Refusal> {
        let has_own_type = root_of(self.expr).is_some()
            || matches!(
                self.expr.kind,
                ExprKind::MethodCall { .. } | ExprKind::Await(_) | ExprKind::Try(_)
            );
        match usage {
            Usage::Argument | Usage::Tail
                if !has_own_type && site.may_coerce(site.type_of(self.expr)) =>
            {
                Err(Refusal::Form("the value's type may depend on its position"))
            }
            Usage::Repeated(_, _, body) if body.scope.is_some() => Err(Refusal::Form(
                "an item of the loop's body may shadow a name in its condition",
            )),
            _ => Ok(()),
        }
    }

    /// Checks that the result of the construct at `position` does not borrow from the value.
    fn check_result(&self, site: &Site<'_>, position: usize) -> Result<(), Refusal> {
        let is_statement = matches!(self.path[position - 1], Part::Stmt(_));
        match self.path[position].expr() {
            Some(own) if !is_statement && !site.is_detached(own) => Err(Refusal::Form(
                "the result may borrow from the value through a `ref` pattern",
            )),
            _ => Ok(()),
        }
    }

    /// Returns `true` if one of the parts at `positions` drops the temporaries of its condition
    /// before the statement ends.
    fn has_condition(&self, positions: Range<usize>) -> bool {
        self.path[positions].iter().any(|part| match part.kind() {
            Some(ExprKind::Binary { op, .. }) => matches!(op, BinaryOp::And | BinaryOp::Or),
            other => matches!(other, Some(ExprKind::If { .. })),
        })
    }

    /// Returns the patterns that the value is matched against.
    fn patterns(&self) -> Vec<&'a Pat> {
        match self.path[self.path.len() - 2].kind() {
            Some(ExprKind::Match { arms, .. }) => arms.iter().map(|arm| &arm.pat).collect(),
            Some(ExprKind::Let { pat, .. }) => vec![pat],
            _ => Vec::new(),
        }
    }

    /// Returns `true` if every pattern that can match moves the whole value into its bindings.
    fn is_moved(&self, site: &Site<'_>) -> bool {
        // A pattern only copies from a type with a destructor, and a constant binds nothing.
        let is_variable = |pat: &Pat| match pat {
            Pat::Bind {
                name, by_ref, sub, ..
            } => !by_ref && sub.is_none() && !name.starts_with(char::is_uppercase),
            _ => false,
        };
        let is_wrapper = site.is_std(site.type_of(self.expr), &["Option", "Result"]);
        let moves = |pat: &Pat| match pat {
            Pat::TupleStruct { elems, .. } => is_wrapper && elems.iter().all(is_variable),
            Pat::Bind { name, .. } if *name == "None" => is_wrapper,
            other => is_variable(other),
        };
        match self.path[self.path.len() - 2].kind() {
            Some(ExprKind::Let { pat, .. }) => {
                let is_option = site.is_std(site.type_of(self.expr), &["Option"]);
                is_option && matches!(pat, Pat::TupleStruct { .. }) && moves(pat)
            }
            _ => self.patterns().into_iter().all(moves),
        }
    }

    /// Chooses the variable's name. The name in `if let Some(job)` is reused if no other code of
    /// the function uses it.
    fn name(&self, site: &Site<'_>, usage: Usage<'_>) -> String {
        let scope = match usage {
            Usage::Matched(at) => match self.path[at].kind() {
                Some(ExprKind::If { then, .. }) => Some(self.path[at].range().to(then.range)),
                _ => None,
            },
            Usage::Repeated(whole, ..) => Some(whole.range),
            _ => None,
        };
        let bound: Vec<_> = self.patterns().into_iter().flat_map(bindings_of).collect();
        if let (Some(scope), [only]) = (scope, &bound[..])
            && only.name.starts_with(char::is_lowercase)
            && !site.source(only.range).contains("r#")
        {
            let scope = site.bytes(scope);
            let others = [0..scope.start, scope.end..site.text.len()];
            if !others
                .into_iter()
                .any(|bytes| site.mentions(bytes, &only.name))
            {
                return only.name.to_string();
            }
        }
        site.fresh_name(match usage {
            Usage::Iterated(_) => "items",
            _ => "value",
        })
    }

    /// Returns the position in the path of the statement or tail that evaluates the value exactly
    /// once, and before anything that has an effect.
    fn statement(&self, site: &Site<'_>) -> Option<usize> {
        for at in (1..self.path.len()).rev() {
            let parent = match self.path[at - 1] {
                Part::Block(_) => {
                    let start = site.bytes(self.path[at].range()).start;
                    let has_attribute = site.text[start..].starts_with('#');
                    return (site.starts_statement(start) && !has_attribute).then_some(at);
                }
                Part::Stmt(_) => continue,
                Part::Expr(parent) => parent,
            };
            let child = self.path[at];
            let is_first = match &parent.kind {
                ExprKind::Match { scrutinee: one, .. }
                | ExprKind::If { cond: one, .. }
                | ExprKind::For { iter: one, .. }
                | ExprKind::Binary { left: one, .. }
                | ExprKind::Assign { right: one, .. } => child.is(one),
                ExprKind::AssignOp { .. } | ExprKind::Repeat { .. } => false,
                other => {
                    let operands = walk::operands(other);
                    let n_before = operands.iter().position(|operand| child.is(operand))?;
                    let is_inert = |operand: &&Expr| self.is_inert(site, operand);
                    operands[..n_before].iter().all(is_inert)
                }
            };
            if !is_first {
                return None;
            }
        }
        None
    }

    /// Returns `true` if an earlier operand has no effect, and the value cannot change it.
    fn is_inert(&self, site: &Site<'_>, earlier: &Expr) -> bool {
        let Some(root) = root_of(earlier) else {
            return matches!(earlier.kind, ExprKind::Literal(_));
        };
        let name = site.source(root.range);
        let is_lent_self =
            site.source(earlier.range) == "self" && matches!(site.type_of(root), Ty::Ref(_));
        is_lent_self || site.is_shared(root) || !site.mentions(site.bytes(self.expr.range), name)
    }

    /// Returns `true` if the statement at `position` ends its block.
    fn is_last(&self, position: usize) -> bool {
        let last = self.path[position - 1].children().pop();
        last.is_some_and(|last| last.range() == self.path[position].range())
    }
}

const REORDERS: Refusal =
    Refusal::Form("a `let` before the statement would change the order of evaluation");

/// The replaced bytes and their new text.
type Replacement = (Range<usize>, String);

/// The new text. `names` holds the pattern of the `let`, and the variable.
impl Operand<'_> {
    fn before(&self, site: &Site<'_>, statement: usize, names: (&str, &str)) -> Replacement {
        let start = site.bytes(self.path[statement].range()).start;
        let layout = site.layout(start);
        let (hole, filling) = self.hole(site, names.1);
        let text = format!(
            "{}{}{}{filling}",
            layout.binding(names.0, site.bytes(self.expr.range)),
            layout.separator(start),
            &site.text[start..hole.start],
        );
        (start..hole.end, text)
    }

    fn in_block(
        &self,
        site: &Site<'_>,
        construct: usize,
        names: (&str, &str),
    ) -> Result<Replacement, Refusal> {
        let mut whole = site.bytes(self.path[construct].range());
        let previous = &site.text[site.token_before(whole.start)];
        if site.text[whole.start..].starts_with('#') || previous == "]" {
            return Err(Refusal::Form("the statement has an attribute"));
        }
        let outer = site.layout(whole.start);
        let inner = outer.deeper();
        let (hole, filling) = self.hole(site, names.1);
        let text = format!(
            "{{{line}{}{line}{}{filling}{}{}}}",
            inner.binding(names.0, site.bytes(self.expr.range)),
            inner.moved(whole.start..hole.start, &outer),
            inner.moved(hole.end..whole.end, &outer),
            outer.line(),
            line = inner.line(),
        );

        // An arm that is a block has no comma.
        let is_arm = site.text[..whole.start].trim_end().ends_with("=>");
        let is_whole_arm = matches!(
            self.path[construct - 1].kind(),
            Some(ExprKind::Match { .. })
        );
        whole.end += usize::from(is_arm && is_whole_arm && site.text[whole.end..].starts_with(','));
        Ok((whole, text))
    }

    /// Turns `while let PATTERN = VALUE { .. }` into a `loop` that starts with a `let`-`else`.
    fn in_loop(
        &self,
        site: &Site<'_>,
        (whole, pat, body): (&Expr, &Pat, &Block),
        names: (&str, &str),
    ) -> Result<Replacement, Refusal> {
        let (value, block) = (site.bytes(self.expr.range), site.bytes(body.range));
        let head = site.tokens_in(site.bytes(whole.range).start..value.start);
        let keyword = head
            .iter()
            .position(|token| &site.text[token.clone()] == "while");
        let Some([keyword, _, first, .., equals]) = keyword.map(|at| &head[at..]) else {
            return Err(Refusal::InMacro);
        };
        let has_comment = |bytes: Range<usize>| {
            tokens(&site.text[bytes]).any(|token| token.kind == TokenKind::Comment)
        };
        if has_comment(keyword.start..value.start) || has_comment(value.end..block.start) {
            return Err(Refusal::Form("the head of the loop has a comment"));
        }

        let outer = site.layout(keyword.start);
        let inner = outer.deeper();
        let pattern = inner.moved(first.start..site.token_before(equals.start).end, &outer);
        let pattern = match pat {
            Pat::Or(_) => format!("({pattern})"),
            _ => pattern,
        };
        let mut text = format!(
            "loop {{{line}{}{line}let {pattern} = {} else {{{}break;{line}}};",
            inner.binding(names.0, value),
            names.1,
            inner.deeper().line(),
            line = inner.line(),
        );

        // The bindings become locals of the body, which the temporaries of a tail would outlive.
        let mut end = block.start + 1;
        if let Some(tail) = body.tail.as_deref()
            && site.edition() < Edition::E2024
            && keeps_temporaries(tail)
        {
            let tail_end = site.token_before(block.end - 1).end;
            text = format!("{text}{};", &site.text[end..tail_end]);
            end = tail_end;
        }
        Ok((keyword.start..end, text))
    }

    fn as_receiver(
        &self,
        site: &Site<'_>,
        call: &Expr,
        statement: usize,
        name: &str,
    ) -> Result<Replacement, Refusal> {
        let own = match site.inferred(call).and_then(|call| call.callee.as_ref()) {
            Some(Called::Function { function, .. }) => {
                site.index.fn_data(*function).def.self_param.as_ref()
            }
            _ => None,
        };
        let own = own.ok_or(Refusal::Form(
            "the method that receives the value is unknown",
        ))?;
        if !own.by_ref && !matches!(own.ty, Some(TypeRef::Ref(..))) {
            return Ok(self.before(site, statement, (name, name)));
        }

        let is_tail = self.path[statement].expr().is_some();
        let mut between = self.path[statement..self.path.len() - 2].iter();
        let passes_on =
            |part: &Part<'_>| matches!(part.kind(), Some(ExprKind::Await(_) | ExprKind::Try(_)));
        if is_tail && site.edition() < Edition::E2024 && !between.all(passes_on) {
            return Err(Refusal::Form(
                "the temporaries of the block's tail would outlive the variable",
            ));
        }

        let pattern = match own.mutable && own.by_ref {
            true => format!("mut {name}"),
            false => name.to_owned(),
        };
        let (bytes, text) = self.before(site, statement, (&pattern, name));
        let is_plain = site.is_plain(site.type_of(self.expr));
        if !is_plain && self.has_condition(statement..self.path.len() - 1) {
            return Err(Refusal::Form(
                "the value's destructor would run after the branch, and not before it",
            ));
        }
        if is_plain || self.is_last(statement) {
            return Ok((bytes, text));
        }
        let end = site.bytes(self.path[statement].range()).end;
        let text = format!(
            "{text}{}{}{}({name});",
            &site.text[bytes.end..end],
            site.layout(bytes.start).separator(bytes.start),
            site.drop_function(),
        );
        Ok((bytes.start..end, text))
    }

    /// Returns the bytes that the variable replaces, and the text for them. The line breaks around
    /// a long scrutinee go with it.
    fn hole(&self, site: &Site<'_>, name: &str) -> Replacement {
        let mut hole = site.bytes(self.expr.range);
        let mut filling = name.to_owned();
        let (before, after) = (&site.text[..hole.start], &site.text[hole.end..]);
        let previous = site.token_before(hole.start);
        let is_scrutinee = matches!(&site.text[previous.clone()], "=" | "match" | "in");
        if is_scrutinee && before.trim_end().len() == previous.end {
            hole.start = previous.end;
            filling.insert(0, ' ');
        }
        if after.trim_start().starts_with('{') {
            hole.end += after.len() - after.trim_start().len();
            filling.push(' ');
        }
        (hole, filling)
    }
}

/// Returns `true` if the expression may leave temporaries to the statement around it.
fn keeps_temporaries(expr: &Expr) -> bool {
    match &expr.kind {
        ExprKind::For { .. } | ExprKind::While { .. } | ExprKind::Loop { .. } => false,
        ExprKind::If { cond, .. } => matches!(cond.kind, ExprKind::Let { .. }),
        _ => true,
    }
}
