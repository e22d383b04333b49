//! The function that a rewrite edits: its code, its tokens and the types of its expressions.

use std::ops::Range;

use super::layout::Layout;
use super::{Refusal, Rewrite};
use crate::analysis::workspace::Workspace;
use crate::base::ids::FnId;
use crate::base::locks::LockClass;
use crate::base::span::{FileId, TextRange};
use crate::base::tokens::{byte_range, code_tokens, is_word};
use crate::body::facts::{Point, PointKind};
use crate::body::flow::inference::{Purpose, infer_function};
use crate::body::typed::{ExprRef, Inferred, NodeKind, TypedBody};
use crate::project::Edition;
use crate::syntax::ir::{Block, Expr, ExprKind, Pat, Pointer, Stmt, StmtKind, TypeRef};
use crate::syntax::walk;
use crate::syntax::walk::{Binding, bindings_of};
use crate::types::Ty;
use crate::types::index::{FnData, Index, Owner};

/// The longest piece of code that a message quotes, in characters.
const MAX_QUOTED: usize = 60;

static UNTYPED: Ty = Ty::Unknown("code that is not analysed");

/// A function, prepared for a rewrite.
pub(super) struct Site<'a> {
    pub(super) workspace: &'a Workspace,
    pub(super) index: &'a Index,
    pub(super) data: &'a FnData,
    pub(super) file: FileId,
    pub(super) text: &'a str,
    body: TypedBody,
    function: u32,
    code: Block,
    /// The byte ranges of the function's tokens, without comments.
    tokens: Vec<Range<usize>>,
}

/// A block, statement or expression.
#[derive(Clone, Copy)]
pub(super) enum Part<'a> {
    Block(&'a Block),
    Stmt(&'a Stmt),
    Expr(&'a Expr),
}

impl<'a> Site<'a> {
    pub(super) fn of(workspace: &'a Workspace, function: u32) -> Result<Site<'a>, Refusal> {
        let index: &Index = workspace.definitions();
        let data = index.fn_data(FnId(function));
        let file = index.module(data.module).file;
        let code = data.def.body.as_ref().ok_or(Refusal::InMacro)?.decode();
        if data.is_rewritten || data.span.file != file || code.range.start.origin() != 0 {
            return Err(Refusal::InMacro);
        }

        let text = workspace.file(file).text();
        let whole = byte_range(text, data.span.range);
        let tokens = code_tokens(&text[whole.clone()])
            .map(|token| whole.start + token.start..whole.start + token.end)
            .collect();
        let site = Site {
            workspace,
            index,
            data,
            file,
            text,
            body: infer_function(index, FnId(function), Purpose::Proof).0,
            function,
            code,
            tokens,
        };
        // A local macro can use variables without naming them at its call.
        if site.mentions(whole, "macro_rules") {
            return Err(Refusal::Form("the function defines a macro"));
        }
        Ok(site)
    }

    /// Returns the parts that contain `target`, from the function's block inwards.
    pub(super) fn path_to(&self, target: TextRange) -> Vec<Part<'_>> {
        let inner = |part: &Part<'_>| part.range().contains(target);
        let root = Some(Part::Block(&self.code)).filter(inner);
        std::iter::successors(root, |part| part.children().into_iter().find(inner)).collect()
    }

    /// Like [`Site::path_to`], but fails if a macro receives or produces the target.
    pub(super) fn plain_path_to(&self, target: TextRange) -> Result<Vec<Part<'_>>, Refusal> {
        let path = self.path_to(target);
        let is_macro = |part: &Part<'_>| matches!(part.kind(), Some(ExprKind::Macro(_)));
        let is_expanded = self.expansions().iter().any(|call| call.contains(target));
        if path.is_empty() || is_expanded || path.iter().any(is_macro) {
            return Err(Refusal::InMacro);
        }
        Ok(path)
    }

    /// Returns the ranges of the file's calls of workspace macros.
    pub(super) fn expansions(&self) -> &[TextRange] {
        &self.workspace.file(self.file).outline.calls
    }

    pub(super) fn edition(&self) -> Edition {
        self.index.crate_of(self.data.module).edition
    }

    /// Returns the points of the function and its closures that lie within `range`.
    pub(super) fn points_in(&self, range: TextRange) -> impl Iterator<Item = &'a Point> {
        let bodies = self.workspace.bodies_of(self.function);
        let points = bodies.iter().flat_map(|body| &body.points);
        points.filter(move |point| range.contains(point.span.range))
    }

    /// Returns `true` if a call within `range` may acquire a lock of the class.
    pub(super) fn calls_lock(&self, range: TextRange, class: &LockClass) -> bool {
        self.workspace.bodies_of(self.function).iter().any(|body| {
            let points = body.points.iter();
            let calls = points.filter(|point| {
                matches!(point.kind, PointKind::Call(_)) && range.contains(point.span.range)
            });
            let mut effects = calls.flat_map(|point| self.workspace.effects(body, point));
            effects.any(|effect| effect.acquisition.lock.class == *class)
        })
    }

    /// Returns the evaluated expressions within `range`.
    pub(super) fn exprs_in(&self, range: TextRange) -> impl Iterator<Item = ExprRef<'_>> {
        self.body
            .evaluated()
            .filter(move |expr| range.contains(expr.span().range))
    }

    pub(super) fn inferred(&self, expr: &Expr) -> Option<&Inferred> {
        let found = self
            .body
            .evaluated()
            .rfind(|node| node.range() == expr.range && node.kind() != NodeKind::Statement);
        found.map(ExprRef::inferred)
    }

    pub(super) fn type_of(&self, expr: &Expr) -> &Ty {
        self.inferred(expr)
            .map_or(&UNTYPED, |inferred| &inferred.value.ty)
    }

    /// Returns the variables that the function's patterns bind, without its parameters.
    pub(super) fn locals(&self) -> Vec<Binding> {
        self.parts().into_iter().flat_map(Part::bindings).collect()
    }

    /// Returns the variables of the function's parameters, without `self`.
    pub(super) fn parameters(&self) -> Vec<Binding> {
        let parameters = self.data.def.params.iter();
        parameters
            .flat_map(|param| bindings_of(&param.pat))
            .collect()
    }

    /// Returns the function's block and all parts within it.
    pub(super) fn parts(&self) -> Vec<Part<'_>> {
        Part::Block(&self.code).descendants()
    }

    /// Returns `true` for a static, or a parameter that is a shared reference.
    pub(super) fn is_shared(&self, root: &Expr) -> bool {
        self.inferred(root)
            .is_some_and(|root| root.static_id.is_some())
            || self.is_shared_parameter(self.source(root.range))
    }

    pub(super) fn is_shared_parameter(&self, name: &str) -> bool {
        if name == "self" {
            let own = self.data.def.self_param.as_ref();
            return own.is_some_and(|param| param.by_ref && !param.mutable);
        }

        let mut shared = self
            .data
            .def
            .params
            .iter()
            .filter(|param| matches!(param.ty, TypeRef::Ref(_, Pointer::Shared)));
        shared.any(|param| matches!(param.pat, Pat::Bind { name: bound, .. } if bound == name))
            && self.locals().iter().all(|local| local.name != name)
    }

    pub(super) fn rewrite(&self, bytes: Range<usize>, text: String, summary: String) -> Rewrite {
        Rewrite {
            file: self.file,
            bytes,
            text,
            summary,
        }
    }
}

/// Text and tokens.
impl<'a> Site<'a> {
    pub(super) fn bytes(&self, range: TextRange) -> Range<usize> {
        byte_range(self.text, range)
    }

    pub(super) fn source(&self, range: TextRange) -> &'a str {
        &self.text[self.bytes(range)]
    }

    /// Returns the code of `range` on one line, shortened for a message.
    pub(super) fn quoted(&self, range: TextRange) -> String {
        let lines: Vec<&str> = self.source(range).lines().map(str::trim).collect();
        let line = lines.join(" ").replace(" .", ".");
        match line.char_indices().nth(MAX_QUOTED) {
            Some((end, _)) => format!("{} ..", &line[..end]),
            None => line,
        }
    }

    pub(super) fn layout(&self, at: usize) -> Layout<'a> {
        Layout::at(self.text, at)
    }

    /// Returns the byte ranges of the tokens within `bytes`.
    pub(super) fn tokens_in(&self, bytes: Range<usize>) -> &[Range<usize>] {
        let first = self
            .tokens
            .partition_point(|token| token.start < bytes.start);
        let end = self.tokens.partition_point(|token| token.end <= bytes.end);
        &self.tokens[first..end.max(first)]
    }

    /// Returns the text of the tokens within `bytes`.
    pub(super) fn words(&self, bytes: Range<usize>) -> Vec<&'a str> {
        let tokens = self.tokens_in(bytes).iter();
        tokens.map(|token| &self.text[token.clone()]).collect()
    }

    /// Returns the byte range of the last token that ends at or before `at`.
    pub(super) fn token_before(&self, at: usize) -> Range<usize> {
        self.tokens_in(0..at).last().cloned().unwrap_or(at..at)
    }

    /// Returns `true` if a statement can be inserted at `at`, and no attribute would then apply to
    /// different code.
    pub(super) fn starts_statement(&self, at: usize) -> bool {
        matches!(&self.text[self.token_before(at)], "{" | ";" | "}")
    }

    /// Returns `true` if the code in `bytes` may use the variable `name`. This reads tokens, so it
    /// includes macro arguments, format strings and code that `cfg` disables.
    pub(super) fn mentions(&self, bytes: Range<usize>, name: &str) -> bool {
        self.tokens_in(bytes).iter().any(|token| {
            let word = &self.text[token.clone()];
            let before = &self.text[..self.token_before(token.start).end];
            let is_member = before.ends_with('.') && !before.ends_with("..");
            let is_variable = word.trim_start_matches("r#") == name && !is_member;
            is_variable || (word.contains('"') && is_formatted_in(word, name))
        })
    }

    /// Returns `base`, with a number if the function or a static already uses that name.
    pub(super) fn fresh_name(&self, base: &str) -> String {
        let is_taken = |name: &str| {
            let mut statics = self.index.statics.iter();
            self.mentions(0..self.text.len(), name)
                || statics.any(|data| data.path.rsplit("::").next() == Some(name))
        };
        let numbered = (2..).map(|n: u32| format!("{base}_{n}"));
        let mut names = std::iter::once(base.to_owned()).chain(numbered);
        names.find(|name| !is_taken(name)).unwrap_or_default()
    }

    /// Returns the path of the prelude's `drop`, which is qualified if the name may be shadowed.
    pub(super) fn drop_function(&self) -> &'static str {
        let is_own = |data: &FnData| {
            data.name == "drop" && !data.is_model && matches!(data.owner, Owner::Module)
        };
        let mut variables = self.parameters().into_iter().chain(self.locals());
        if self.index.fns.iter().any(is_own) || variables.any(|variable| variable.name == "drop") {
            "::core::mem::drop"
        } else {
            "drop"
        }
    }
}

impl<'a> Part<'a> {
    pub(super) fn range(self) -> TextRange {
        match self {
            Part::Block(block) => block.range,
            Part::Stmt(stmt) => stmt.range,
            Part::Expr(expr) => expr.range,
        }
    }

    pub(super) fn expr(self) -> Option<&'a Expr> {
        match self {
            Part::Expr(expr) => Some(expr),
            Part::Block(_) | Part::Stmt(_) => None,
        }
    }

    pub(super) fn kind(self) -> Option<&'a ExprKind> {
        self.expr().map(|expr| &expr.kind)
    }

    pub(super) fn is(self, expr: &Expr) -> bool {
        self.expr().is_some_and(|this| std::ptr::eq(this, expr))
    }

    /// Returns `true` for a closure or async block, whose code runs later.
    pub(super) fn is_deferred(self) -> bool {
        matches!(
            self.kind(),
            Some(ExprKind::Closure(_) | ExprKind::Async { .. })
        )
    }

    pub(super) fn children(self) -> Vec<Part<'a>> {
        match self {
            Part::Block(block) => {
                let stmts = block.stmts.iter().map(Part::Stmt);
                stmts.chain(block.tail.as_deref().map(Part::Expr)).collect()
            }
            Part::Stmt(stmt) => match &stmt.kind {
                StmtKind::Let(binding) => {
                    let init = binding.init.iter().map(Part::Expr);
                    init.chain(binding.otherwise.iter().map(Part::Block))
                        .collect()
                }
                StmtKind::Expr(expr) => vec![Part::Expr(expr)],
            },
            Part::Expr(expr) => {
                let blocks = walk::blocks(expr);
                let inside: Vec<&Expr> = blocks.iter().copied().flat_map(walk::in_block).collect();
                let is_direct = |part: &Part<'_>| !inside.iter().any(|inner| part.is(inner));
                let operands = walk::parts(expr).into_iter().map(Part::Expr);
                let blocks = blocks.into_iter().map(Part::Block);
                operands.filter(is_direct).chain(blocks).collect()
            }
        }
    }

    /// Returns the part and all parts within it.
    pub(super) fn descendants(self) -> Vec<Part<'a>> {
        let (mut all, mut open) = (Vec::new(), vec![self]);
        while let Some(part) = open.pop() {
            all.push(part);
            open.extend(part.children().into_iter().rev());
        }
        all
    }

    /// Returns the variables that the part's own patterns bind. A variable without an initialiser
    /// counts as mutable.
    pub(super) fn bindings(self) -> Vec<Binding> {
        if let Part::Stmt(stmt) = self
            && let StmtKind::Let(binding) = &stmt.kind
        {
            let mut bound = bindings_of(&binding.pat);
            for own in &mut bound {
                own.is_mutable |= binding.init.is_none();
            }
            return bound;
        }
        let patterns: Vec<&Pat> = match self.kind() {
            Some(ExprKind::Let { pat, .. } | ExprKind::For { pat, .. }) => vec![pat],
            Some(ExprKind::Match { arms, .. }) => arms.iter().map(|arm| &arm.pat).collect(),
            Some(ExprKind::Closure(def)) => def.params.iter().map(|param| &param.pat).collect(),
            _ => Vec::new(),
        };
        patterns.into_iter().flat_map(bindings_of).collect()
    }
}

/// Returns the path at the start of a chain of fields, dereferences and borrows. Evaluating such an
/// expression has no effect and creates no temporary.
pub(super) fn root_of(expr: &Expr) -> Option<&Expr> {
    match &expr.kind {
        ExprKind::Path(_) => Some(expr),
        ExprKind::Field { base, .. } | ExprKind::Deref(base) | ExprKind::Ref(base) => root_of(base),
        _ => None,
    }
}

/// Returns `true` if a format string captures `name`, as in `{name}` or `{:name$}`.
fn is_formatted_in(string: &str, name: &str) -> bool {
    string.match_indices(name).any(|(at, _)| {
        let (before, after) = (&string[..at], &string[at + name.len()..]);
        after.starts_with('$') || (before.ends_with('{') && !after.starts_with(is_word))
    })
}
