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

use super::site::{Site, outwards, root_of};
use super::{Refusal, Rewrite};
use crate::base::span::TextRange;
use crate::base::tokens::{TokenKind, tokens};
use crate::body::typed::{Called, Detail, ExprRef, NodeKind};
use crate::project::Edition;
use crate::syntax::ir::TypeRef;
use crate::types::Ty;

/// The way in which the code around a value uses it.
#[derive(Clone, Copy)]
enum Usage<'a> {
    /// The scrutinee of this `match` or `if let`, or the iterated value of this `for`.
    Head(ExprRef<'a>),
    /// The scrutinee of this `while let`, with its body.
    Repeated(ExprRef<'a>, ExprRef<'a>),
    /// An argument, or the tail of a block.
    Moved,
    Receiver,
}

/// An expression that contains the guard's acquisition.
struct Operand<'a> {
    site: &'a Site<'a>,
    expr: ExprRef<'a>,
    parent: ExprRef<'a>,
}

pub(super) fn rewrite(
    site: &Site<'_>,
    origin: TextRange,
    at: TextRange,
) -> Result<Rewrite, Refusal> {
    let around = outwards(site.plain_node_at(origin)?);
    let around =
        Vec::from_iter(around.take_while(|outer| !outer.is_statement() && !outer.is_closure()));
    // The outermost operand is tried first, and supplies the reason if none can be bound.
    let mut refusal = None;
    for expr in around.into_iter().rev() {
        let ty = expr.ty().peeled();
        let mut parts = ty.args().iter().chain([ty]);
        let keeps_guard = expr.range().contains(at) || parts.any(|part| site.index.is_guard(part));
        let Some(parent) = expr.parent().filter(|_| !keeps_guard) else {
            continue;
        };
        let operand = Operand { site, expr, parent };
        match operand.usage(at).map(|usage| operand.bound(usage)) {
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
        match (self.parent.kind(), self.parent.child(0) == Some(self.expr)) {
            (NodeKind::Block, _) => (at.end <= self.expr.range().start).then_some(Usage::Moved),
            (NodeKind::Match | NodeKind::For, true) => Some(Usage::Head(self.parent)),
            (NodeKind::Matches, _) => self.condition_usage(self.parent),
            (NodeKind::MethodCall, true) => Some(Usage::Receiver),
            (_, false) if self.parent.is_call() => Some(Usage::Moved),
            _ => None,
        }
    }

    /// Returns the usage for the first condition of an `if`, or the only one of a `while`.
    fn condition_usage(&self, condition: ExprRef<'a>) -> Option<Usage<'a>> {
        let outer = condition.parent()?;
        match outer.kind() {
            NodeKind::Operator if outer.child(0) == Some(condition) => self.condition_usage(outer),
            NodeKind::If => Some(Usage::Head(outer)),
            NodeKind::While if condition == self.parent => {
                Some(Usage::Repeated(outer, outer.child(1)?))
            }
            _ => None,
        }
    }

    fn bound(&self, usage: Usage<'_>) -> Result<Rewrite, Refusal> {
        let site = self.site;
        self.check_borrows(usage)?;
        self.check_context(usage)?;
        let name = self.name(usage);
        let pattern = match self.by_ref().any(|binding| site.is_mutable(binding)) {
            true => format!("mut {name}"),
            false => name.clone(),
        };
        let (names, statement) = ((&*pattern, &*name), self.statement(self.expr));
        let (bytes, text) = match usage {
            Usage::Repeated(whole, body) => self.in_loop(whole, body, names)?,
            Usage::Head(construct) => {
                let may_outlive = |statement: &ExprRef<'_>| {
                    let ends_in_time =
                        is_last(*statement) && !is_in_condition(construct, *statement);
                    self.is_moved() || site.is_plain(self.expr.ty()) || ends_in_time
                };
                match statement.filter(may_outlive) {
                    Some(statement) => self.before(statement, names),
                    None => self.in_block(construct, names)?,
                }
            }
            Usage::Moved => self.before(statement.ok_or(REORDERS)?, names),
            Usage::Receiver => self.as_receiver(statement.ok_or(REORDERS)?, &name)?,
        };
        let quoted = site.quoted(self.expr.range());
        Ok(site.rewrite(bytes, text, format!("bound `{quoted}` to `{name}` first")))
    }

    fn check_borrows(&self, usage: Usage<'_>) -> Result<(), Refusal> {
        let Operand { site, expr, .. } = *self;
        // A `let` copies a place, while the construct may have borrowed it.
        let is_place = matches!(
            expr.kind(),
            NodeKind::Field | NodeKind::Deref | NodeKind::Index
        );
        let index = expr.child(1).map(ExprRef::ty);
        let may_be_slice = !matches!(index, None | Some(Ty::Scalar | Ty::Ref(_)));
        let is_borrowed = matches!(usage, Usage::Receiver) || self.by_ref().next().is_some();
        let is_copied = !is_borrowed && !may_be_slice && site.is_copy(expr.ty());
        if !site.is_detached(expr) || (is_place && !is_copied) {
            return Err(Refusal::MayBorrow(site.quoted(expr.range())));
        }
        Ok(())
    }

    /// Checks that the value means the same in a `let` as in its old position.
    fn check_context(&self, usage: Usage<'_>) -> Result<(), Refusal> {
        let kind = self.expr.kind();
        let has_own_type = root_of(self.expr).is_some()
            || matches!(kind, NodeKind::MethodCall | NodeKind::Await | NodeKind::Try);
        Err(Refusal::Form(match usage {
            Usage::Moved if !has_own_type && self.site.may_coerce(self.expr.ty()) => {
                "the value's type may depend on its position"
            }
            Usage::Repeated(_, body)
                if matches!(body.detail(), Detail::Block { scope: Some(_), .. }) =>
            {
                "an item of the loop's body may shadow a name in its condition"
            }
            Usage::Head(construct)
                if self.by_ref().next().is_some()
                    && !construct.parent().is_some_and(ExprRef::is_statement)
                    && !self.site.is_detached(construct) =>
            {
                "the result may borrow from the value through a `ref` pattern"
            }
            _ => return Ok(()),
        }))
    }

    /// Returns the `ref` bindings that borrow from the value.
    fn by_ref(&self) -> impl Iterator<Item = ExprRef<'a>> {
        let is_matched = self.parent.kind() != NodeKind::For;
        self.parent
            .declared()
            .filter(move |binding| is_matched && binding.is_by_ref())
    }

    /// Returns `true` if every pattern that can match moves the whole value into its bindings.
    fn is_moved(&self) -> bool {
        // A pattern only copies from a type with a destructor, and a constant binds nothing.
        let is_variable = |pat: ExprRef<'_>| {
            pat.kind() == NodeKind::Binding && !pat.is_by_ref() && pat.child(0).is_none()
        };
        let is_wrapper = self.site.is_std(self.expr.ty(), &["Option", "Result"]);
        let moves = |pat: ExprRef<'_>| match pat.ident().as_str() {
            "Some" | "None" | "Ok" | "Err" => is_wrapper && pat.children().all(is_variable),
            _ => is_variable(pat),
        };
        let mut rest = self.parent.children().skip(1);
        match self.parent.kind() {
            NodeKind::Matches => rest.all(|pat| pat.ident() == "Some" && moves(pat)),
            NodeKind::Match => rest.all(|arm| arm.child(0).is_some_and(moves)),
            _ => true,
        }
    }

    /// Chooses the variable's name. The name in `if let Some(job)` is reused if no other code of
    /// the function uses it.
    fn name(&self, usage: Usage<'_>) -> String {
        let site = self.site;
        if let Usage::Head(construct) | Usage::Repeated(construct, _) = usage
            && let (NodeKind::Matches, Some(block)) = (self.parent.kind(), construct.child(1))
            && let [only] = Vec::from_iter(
                self.parent
                    .declared()
                    .filter(|name| name.kind() == NodeKind::Binding),
            )[..]
            && only.ident().starts_with(char::is_lowercase)
            && !site.source(only.range()).contains("r#")
        {
            let scope = site.bytes(construct.range().to(block.range()));
            let mut others = [0..scope.start, scope.end..site.text.len()].into_iter();
            if !others.any(|bytes| site.mentions(bytes, &only.ident())) {
                return only.ident().to_string();
            }
        }
        site.fresh_name(match self.parent.kind() {
            NodeKind::For => "items",
            _ => "value",
        })
    }

    /// Returns the statement or tail that evaluates `inner` exactly once, and before anything that
    /// has an effect.
    fn statement(&self, inner: ExprRef<'a>) -> Option<ExprRef<'a>> {
        let outer = inner.parent()?;
        let mut earlier = outer.children().take_while(|operand| *operand != inner);
        let is_first = match outer.kind() {
            NodeKind::Block => return self.site.is_plain_statement(inner).then_some(inner),
            NodeKind::While | NodeKind::Closure | NodeKind::Update => false,
            NodeKind::If | NodeKind::Arm | NodeKind::Operator | NodeKind::Assign => {
                earlier.next().is_none()
            }
            _ => earlier.all(|operand| self.is_inert(operand)),
        };
        is_first.then(|| self.statement(outer))?
    }

    /// Returns `true` if an earlier operand has no effect, and the value cannot change it.
    fn is_inert(&self, earlier: ExprRef<'_>) -> bool {
        let Some(root) = root_of(earlier) else {
            return matches!(earlier.kind(), NodeKind::Literal | NodeKind::FieldValue)
                && earlier.children().all(|value| self.is_inert(value));
        };
        let (site, name) = (self.site, self.site.source(root.range()));
        let is_borrowed_self = earlier.ident() == "self" && matches!(root.ty(), Ty::Ref(_));
        is_borrowed_self
            || site.is_shared(root)
            || !site.mentions(site.bytes(self.expr.range()), name)
    }
}

/// Returns `true` if a condition drops the temporaries of `inner` before its statement ends.
fn is_in_condition(inner: ExprRef<'_>, statement: ExprRef<'_>) -> bool {
    inner
        .ancestors()
        .take_while(|outer| statement.contains(*outer))
        .any(|outer| outer.kind() == NodeKind::If || outer.is_short_circuit())
}

fn is_last(statement: ExprRef<'_>) -> bool {
    statement.parent().map(ExprRef::end) == Some(statement.end())
}

const REORDERS: Refusal =
    Refusal::Form("a `let` before the statement would change the order of evaluation");

/// The replaced bytes and their new text.
type Replacement = (Range<usize>, String);

/// The new text. `names` holds the pattern of the `let`, and the variable.
impl Operand<'_> {
    fn before(&self, statement: ExprRef<'_>, names: (&str, &str)) -> Replacement {
        let site = self.site;
        let start = site.bytes(statement.range()).start;
        let layout = site.layout(start);
        let (hole, filling) = self.hole(names.1);
        let text = format!(
            "{}{}{}{filling}",
            layout.binding(names.0, site.bytes(self.expr.range())),
            layout.separator(start),
            &site.text[start..hole.start],
        );
        (start..hole.end, text)
    }

    fn in_block(
        &self,

        construct: ExprRef<'_>,
        names: (&str, &str),
    ) -> Result<Replacement, Refusal> {
        let site = self.site;
        let mut whole = site.bytes(construct.range());
        let previous = &site.text[site.token_before(whole.start)];
        if site.text[whole.start..].starts_with('#') || previous == "]" {
            return Err(Refusal::Form("the statement has an attribute"));
        }
        let outer = site.layout(whole.start);
        let inner = outer.deeper();
        let (hole, filling) = self.hole(names.1);
        let text = format!(
            "{{{line}{}{line}{}{filling}{}{}}}",
            inner.binding(names.0, site.bytes(self.expr.range())),
            inner.moved(whole.start..hole.start, &outer),
            inner.moved(hole.end..whole.end, &outer),
            outer.line(),
            line = inner.line(),
        );

        // An arm that is a block has no comma.
        let is_arm = site.text[..whole.start].trim_end().ends_with("=>");
        let is_whole_arm = construct.parent().map(ExprRef::kind) == Some(NodeKind::Arm);
        whole.end += usize::from(is_arm && is_whole_arm && site.text[whole.end..].starts_with(','));
        Ok((whole, text))
    }

    /// Turns `while let PATTERN = VALUE { .. }` into a `loop` that starts with a `let`-`else`.
    fn in_loop(
        &self,

        whole: ExprRef<'_>,
        body: ExprRef<'_>,
        names: (&str, &str),
    ) -> Result<Replacement, Refusal> {
        let site = self.site;
        let (value, block) = (site.bytes(self.expr.range()), site.bytes(body.range()));
        let head = site.tokens_in(site.bytes(whole.range()).start..value.start);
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
        let pattern = match self.parent.child(1) {
            Some(pat) if pat.ident() == "|" => format!("({pattern})"),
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
        if let Some(tail) = body.children().last()
            && site.edition() < Edition::E2024
            && keeps_temporaries(tail)
        {
            let tail_end = site.token_before(block.end - 1).end;
            text = format!("{text}{};", &site.text[end..tail_end]);
            end = tail_end;
        }
        Ok((keyword.start..end, text))
    }

    fn as_receiver(&self, statement: ExprRef<'_>, name: &str) -> Result<Replacement, Refusal> {
        let site = self.site;
        let receiver = match &self.parent.callee {
            Some(Called::Function { function, .. }) => {
                site.index.fn_data(*function).def.self_param.as_ref()
            }
            _ => None,
        };
        let receiver = receiver.ok_or(Refusal::Form(
            "the method that receives the value is unknown",
        ))?;
        if !receiver.by_ref && !matches!(receiver.ty, Some(TypeRef::Ref(..))) {
            return Ok(self.before(statement, (name, name)));
        }

        let mut between = self
            .parent
            .ancestors()
            .take_while(|outer| statement.contains(*outer));
        let is_result =
            between.all(|outer| matches!(outer.kind(), NodeKind::Await | NodeKind::Try));
        if !statement.is_statement() && site.edition() < Edition::E2024 && !is_result {
            return Err(Refusal::Form(
                "the temporaries of the block's tail would outlive the variable",
            ));
        }

        let pattern = match receiver.mutable && receiver.by_ref {
            true => format!("mut {name}"),
            false => name.to_owned(),
        };
        let (bytes, text) = self.before(statement, (&pattern, name));
        let is_plain = site.is_plain(self.expr.ty());
        if !is_plain && is_in_condition(self.expr, statement) {
            return Err(Refusal::Form(
                "the value's destructor would run after the branch, and not before it",
            ));
        }
        if is_plain || is_last(statement) {
            return Ok((bytes, text));
        }
        let end = site.bytes(statement.range()).end;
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
    fn hole(&self, name: &str) -> Replacement {
        let site = self.site;
        let mut hole = site.bytes(self.expr.range());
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
fn keeps_temporaries(expr: ExprRef<'_>) -> bool {
    match expr.kind() {
        NodeKind::If => expr.child(0).map(ExprRef::kind) == Some(NodeKind::Matches),
        _ => !expr.is_loop() && !expr.is_statement(),
    }
}
