//! Gives on-demand access to a function's syntax tree and expression types, for the few source
//! locations that need them after the analysis.

use std::sync::Arc;

use crate::analysis::workspace::Workspace;
use crate::base::ids::FnId;
use crate::base::locks::BodyId;
use crate::base::span::{Span, TextRange};
use crate::base::tokens::{byte_range, code_tokens};
use crate::body::flow::trace::{Trace, trace_function};
use crate::project::sources::in_pool;
use crate::syntax::ir::{Expr, ExprKind, FnDef, Item, ItemKind, TypeRef};
use crate::syntax::walk::parts;
use crate::types::index::Index;

/// The code of a body.
pub(crate) struct BodyCode {
    pub(crate) code: Expr,
    /// The body's declared return type, if it has one.
    pub(crate) declared: Option<TypeRef>,
}

impl Workspace {
    /// Returns `true` if `at` is in the last statement of its block. A temporary dropped at the end
    /// of that statement would be dropped at the same point if it were bound to a variable.
    #[must_use]
    pub fn ends_block(&self, at: Span) -> bool {
        let text = self.file(at.file).text();
        let rest = &text[byte_range(text, at.range).end..];
        let (mut depth, mut n_braces) = (0_i32, 0_i32);
        let mut tokens = code_tokens(rest)
            .map(|token| &rest[token.bytes()])
            .peekable();
        while let Some(token) = tokens.next() {
            let goes_on = matches!(tokens.peek(), Some(&(";" | "," | "." | "?" | ")" | "else")));
            match token {
                ";" if depth <= 0 => return tokens.next() == Some("}"),
                // The statement is the block's tail expression, unless the block is part of a
                // larger expression.
                "}" if n_braces == 0 && !goes_on => return true,
                "(" | "[" | "{" => depth += 1,
                ")" | "]" | "}" => depth -= 1,
                _ => {}
            }
            n_braces += i32::from(token == "{") - i32::from(token == "}" && n_braces > 0);
        }
        false
    }

    /// Returns `true` if `?` directly follows `at`, which shows that the value is a `Result` or an
    /// `Option` and not a future.
    #[must_use]
    pub fn is_tried(&self, at: Span) -> bool {
        let text = self.file(at.file).text();
        let rest = &text[byte_range(text, at.range).end..];
        code_tokens(rest)
            .next()
            .is_some_and(|token| &rest[token.bytes()] == "?")
    }

    /// Returns the definition of the function that contains the body `id`. Returns `None` if the
    /// function comes from a macro that is defined elsewhere.
    pub(crate) fn function_of(&self, id: BodyId) -> Option<Arc<FnDef>> {
        self.declarations.get(id.function, || {
            let function = self.body(BodyId { part: 0, ..id }).span;
            function_at(&self.sources.file(function.file).items(), function.range)
        })
    }

    /// Lowers the function that contains the body `id` again, and records the type and callee of
    /// every expression. The first call rebuilds the workspace's index, so use this only where a
    /// finding is likely.
    pub(crate) fn trace_of(&self, id: BodyId) -> (&Index, Trace) {
        let index = self.definitions();
        (
            index,
            in_pool(|| trace_function(index, FnId(id.function)).0),
        )
    }

    /// Returns the code of a body.
    pub(crate) fn code_of(&self, id: BodyId) -> Option<BodyCode> {
        let def = self.function_of(id)?;
        let block = def.body.as_ref()?.decode();
        let whole = Expr {
            range: block.range,
            kind: ExprKind::Block { label: None, block },
        };
        if id.part == 0 {
            return Some(BodyCode {
                code: whole,
                declared: Some(def.ret.clone()),
            });
        }
        part_at(&whole, self.body(id).span.range)
    }
}

/// Finds the function whose item has the given range.
fn function_at(items: &[Item], range: TextRange) -> Option<Arc<FnDef>> {
    items.iter().find_map(|item| match &item.kind {
        ItemKind::Fn(def) if item.range.plain() == range => Some(Arc::clone(def)),
        ItemKind::Module {
            items: Some(items), ..
        }
        | ItemKind::BlockScope { items, .. } => function_at(items, range),
        ItemKind::Trait(def) => function_at(&def.items, range),
        ItemKind::Impl(def) => function_at(&def.items, range),
        _ => None,
    })
}

/// Finds the closure or async block with the given range.
fn part_at(expr: &Expr, range: TextRange) -> Option<BodyCode> {
    match &expr.kind {
        ExprKind::Closure(def) if def.range.plain() == range => {
            let declared = (!matches!(def.ret, TypeRef::Infer)).then(|| def.ret.clone());
            Some(BodyCode {
                code: def.body.clone(),
                declared,
            })
        }
        ExprKind::Async { block, .. } if expr.range.plain() == range => {
            let block = (**block).clone();
            let code = Expr {
                range: block.range,
                kind: ExprKind::Block { label: None, block },
            };
            Some(BodyCode {
                code,
                declared: None,
            })
        }
        _ => parts(expr)
            .into_iter()
            .find_map(|part| part_at(part, range)),
    }
}
