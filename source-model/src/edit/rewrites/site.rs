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
use crate::body::typed::{Detail, ExprRef, NodeKind, TypedBody};
use crate::project::Edition;
use crate::syntax::ir::{Pat, Pointer, TypeRef};
use crate::syntax::walk::bindings_of;
use crate::types::index::{FnData, Index, Owner};

/// The longest piece of code that a message quotes, in characters.
const MAX_QUOTED: usize = 60;

/// A function, prepared for a rewrite.
pub(super) struct Site<'a> {
    pub(super) workspace: &'a Workspace,
    pub(super) index: &'a Index,
    pub(super) data: &'a FnData,
    pub(super) file: FileId,
    pub(super) text: &'a str,
    body: TypedBody,
    function: u32,
    /// The byte ranges of the function's tokens, without comments.
    tokens: Vec<Range<usize>>,
}

impl<'a> Site<'a> {
    pub(super) fn of(workspace: &'a Workspace, function: u32) -> Result<Site<'a>, Refusal> {
        let index: &Index = workspace.definitions();
        let data = index.fn_data(FnId(function));
        let file = index.module(data.module).file;
        let (body, _) = infer_function(index, FnId(function), Purpose::Proof);
        if data.is_rewritten || data.span.file != file || body.root().range().start.origin() != 0 {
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
            body,
            function,
            tokens,
        };
        // A local macro can use variables without naming them at its call.
        if site.mentions(whole, "macro_rules") {
            return Err(Refusal::Form("the function defines a macro"));
        }
        Ok(site)
    }

    /// Returns the innermost block, statement or expression around `target`.
    pub(super) fn node_at(&self, target: TextRange) -> Option<ExprRef<'_>> {
        // The range of an arm leaves out its guard, and a pattern has that of the code around it.
        let is_code = |node: ExprRef<'_>| {
            !node.is_pattern() && !matches!(node.kind(), NodeKind::Arm | NodeKind::Literal)
        };
        let path = std::iter::successors(Some(self.body.root()), |outer| {
            outer
                .nearest_below(is_code)
                .find(|inner| inner.range().contains(target))
        });
        path.skip(1).last()
    }

    /// Like [`Site::node_at`], but fails if a macro receives or produces the target.
    pub(super) fn plain_node_at(&self, target: TextRange) -> Result<ExprRef<'_>, Refusal> {
        let is_expanded = self.expansions().iter().any(|call| call.contains(target));
        self.node_at(target)
            .filter(|node| {
                !is_expanded
                    && outwards(*node).all(|outer| {
                        outer.macro_name().is_none() || *outer.detail() == Detail::Repeat
                    })
            })
            .ok_or(Refusal::InMacro)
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

    /// Returns the `Binding` of each parameter and local variable.
    pub(super) fn variables(&self) -> impl DoubleEndedIterator<Item = ExprRef<'_>> {
        self.body
            .root()
            .descendants()
            .filter(|node| node.kind() == NodeKind::Binding)
    }

    /// Returns `true` if a variable can be assigned after its declaration.
    pub(super) fn is_mutable(&self, binding: ExprRef<'_>) -> bool {
        let declaration = binding.declaration();
        match declaration.kind() {
            NodeKind::Function => self.data.def.params.iter().any(|param| {
                !matches!(param.pat, Pat::Bind { mutable: false, .. })
                    && bindings_of(&param.pat).contains(&binding.ident())
            }),
            NodeKind::Let if declaration.children().all(ExprRef::is_pattern) => true,
            _ => matches!(
                binding.detail(),
                Detail::Binding {
                    is_mutable: true,
                    ..
                }
            ),
        }
    }

    /// Returns `true` for a static, or a parameter that is a shared reference.
    pub(super) fn is_shared(&self, root: ExprRef<'_>) -> bool {
        let binding = root.binding().unwrap_or(root);
        if binding.kind() != NodeKind::Binding || binding.declaration().kind() != NodeKind::Function
        {
            return root.static_id.is_some();
        }
        let def = &self.data.def;
        let is_namesake = |other: ExprRef<'_>| {
            other != binding && other.id < root.id && other.ident() == binding.ident()
        };
        match &def.self_param {
            // Another build may have a `let` that shadows the parameter.
            _ if self.variables().any(is_namesake) => false,
            Some(receiver) if binding.ident() == "self" => receiver.by_ref && !receiver.mutable,
            _ => def.params.iter().any(|param| {
                matches!(param.ty, TypeRef::Ref(_, Pointer::Shared))
                    && matches!(param.pat, Pat::Bind { name, .. } if name == binding.ident())
            }),
        }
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

    /// Returns `true` if a statement can be inserted before `node`, which has no attribute.
    pub(super) fn is_plain_statement(&self, node: ExprRef<'_>) -> bool {
        let start = self.bytes(node.range()).start;
        self.starts_statement(start) && !self.text[start..].starts_with('#')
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
        let mut variables = self.variables();
        if self.index.fns.iter().any(is_own) || variables.any(|variable| variable.ident() == "drop")
        {
            "::core::mem::drop"
        } else {
            "drop"
        }
    }
}

/// Returns the path at the start of a chain of fields, dereferences and borrows. Evaluating such an
/// expression has no effect and creates no temporary.
pub(super) fn root_of(expr: ExprRef<'_>) -> Option<ExprRef<'_>> {
    match expr.kind() {
        NodeKind::Path | NodeKind::Variable => Some(expr),
        NodeKind::Field | NodeKind::Deref | NodeKind::Borrow => root_of(expr.child(0)?),
        _ => None,
    }
}

/// Returns a node and then its ancestors.
pub(super) fn outwards(node: ExprRef<'_>) -> impl Iterator<Item = ExprRef<'_>> {
    std::iter::once(node).chain(node.ancestors())
}

/// Returns `true` if a format string captures `name`, as in `{name}` or `{:name$}`.
fn is_formatted_in(string: &str, name: &str) -> bool {
    string.match_indices(name).any(|(at, _)| {
        let (before, after) = (&string[..at], &string[at + name.len()..]);
        after.starts_with('$') || (before.ends_with('{') && !after.starts_with(is_word))
    })
}
