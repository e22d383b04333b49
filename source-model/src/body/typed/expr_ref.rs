//! A reference to one node of a typed body, and the questions that it answers.

use std::hash::{Hash, Hasher};
use std::ops::Deref;

use rustc_hash::FxHasher;

use super::{Detail, ExprId, Inferred, NodeData, NodeKind, TypedBody};
use crate::base::cfg::CfgExpr;
use crate::base::span::{Span, TextRange};
use crate::syntax::ir::{BinaryOp, Literal, Name, UnaryOp};
use crate::types::Ty;

/// An expression, statement or pattern. It dereferences to the results of inference.
///
/// Besides the children that [`NodeKind`] lists, a `Call` starts with the `Path` of its callee, and
/// a `Function` has a `Binding` for each further variable in the patterns of its parameters.
#[derive(Clone, Copy)]
pub(crate) struct ExprRef<'b> {
    arena: &'b TypedBody,
    pub(crate) id: ExprId,
}

impl TypedBody {
    pub(crate) fn at(&self, id: ExprId) -> ExprRef<'_> {
        ExprRef { arena: self, id }
    }
}

impl PartialEq for ExprRef<'_> {
    fn eq(&self, other: &Self) -> bool {
        self.id == other.id && std::ptr::eq(self.arena, other.arena)
    }
}

impl Deref for ExprRef<'_> {
    type Target = Inferred;

    fn deref(&self) -> &Inferred {
        self.inferred()
    }
}

/// Structure.
impl<'b> ExprRef<'b> {
    fn data(self) -> &'b NodeData {
        &self.arena.nodes[self.id as usize]
    }

    pub(crate) fn kind(self) -> NodeKind {
        self.data().kind
    }

    /// Returns the name that [`NodeKind`] describes.
    pub(crate) fn ident(self) -> Name {
        self.data().name
    }

    pub(crate) fn detail(self) -> &'b Detail {
        &self.data().detail
    }

    /// Returns the id after that of the last descendant.
    pub(crate) fn end(self) -> ExprId {
        self.data().end
    }

    pub(crate) fn is_hidden(self) -> bool {
        self.data().is_hidden
    }

    /// Returns the range in the IR. Unlike the span, it tells the parts of an expanded macro apart.
    pub(crate) fn range(self) -> TextRange {
        self.data().range
    }

    /// Returns the span of the whole node. Code from a macro lies at the macro's call.
    pub(crate) fn span(self) -> Span {
        self.arena.expansions.span(self.arena.file, self.range())
    }

    /// Like [`Self::span`], but a method call starts at the method's name.
    pub(crate) fn call_span(self) -> Span {
        match self.detail() {
            Detail::Method { range, .. } => self.arena.expansions.span(self.arena.file, *range),
            _ => self.span(),
        }
    }

    pub(crate) fn parent(self) -> Option<Self> {
        (self.id > 0).then(|| self.arena.at(self.data().parent))
    }

    pub(crate) fn ancestors(self) -> impl Iterator<Item = Self> {
        std::iter::successors(self.parent(), |outer| outer.parent())
    }

    pub(crate) fn children(self) -> impl Iterator<Item = Self> {
        self.nearest_below(|_| true)
    }

    pub(crate) fn child(self, position: usize) -> Option<Self> {
        self.children().nth(position)
    }

    /// Returns the outermost descendants that `is_wanted` accepts, in order.
    pub(crate) fn nearest_below(
        self,
        is_wanted: impl Fn(Self) -> bool,
    ) -> impl Iterator<Item = Self> {
        let (mut next, end) = (self.id + 1, self.end());
        std::iter::from_fn(move || {
            let found = (next..end)
                .map(|id| self.arena.at(id))
                .find(|inner| is_wanted(*inner))?;
            next = found.end();
            Some(found)
        })
    }

    /// Returns the node and all nodes below it, in pre-order.
    pub(crate) fn descendants(self) -> impl DoubleEndedIterator<Item = Self> {
        (self.id..self.end()).map(move |id| self.arena.at(id))
    }

    /// Returns `true` if `other` is this node or lies below it.
    pub(crate) fn contains(self, other: Self) -> bool {
        (self.id..self.end()).contains(&other.id)
    }

    /// Returns the `Binding` that declares a `Variable`.
    pub(crate) fn binding(self) -> Option<Self> {
        self.linked().filter(|_| self.kind() == NodeKind::Variable)
    }

    /// Returns the `let`, `match`, loop, closure or function to which a pattern belongs.
    pub(crate) fn declaration(self) -> Self {
        let is_owner = |outer: &Self| {
            !outer.is_pattern() && !matches!(outer.kind(), NodeKind::Arm | NodeKind::Disabled)
        };
        self.ancestors().find(is_owner).unwrap_or(self)
    }

    /// Returns the variables of which this node is the [`Self::declaration`].
    pub(crate) fn declared(self) -> impl Iterator<Item = Self> {
        // A capitalised name looks like a constant, but may be a variable too.
        let may_bind = |node: &Self| {
            node.kind() == NodeKind::Binding
                || node.is_pattern() && node.segments().len() == 1 && node.child(0).is_none()
        };
        self.descendants()
            .filter(move |inner| may_bind(inner) && inner.declaration() == self)
    }

    /// Returns the initialiser of a `Variable` that was declared as `let name = ..;`.
    pub(crate) fn fixed_value(self) -> Option<Self> {
        let plain = Detail::Binding {
            is_ref: false,
            is_mutable: false,
        };
        let binding = self
            .binding()
            .filter(|binding| *binding.detail() == plain)?;
        let declaration = binding
            .parent()
            .filter(|outer| outer.kind() == NodeKind::Let)?;
        declaration.child(0).filter(|init| *init != binding)
    }

    /// Returns the loop or labelled block of a `break` or `continue`.
    pub(crate) fn jump_target(self) -> Option<Self> {
        self.linked().filter(|_| self.is_jump())
    }

    fn linked(self) -> Option<Self> {
        (self.data().link > 0).then(|| self.arena.at(self.data().link))
    }

    /// Returns the written path of an item, callee, struct expression or pattern. In `<T>::f`, it
    /// starts with `T`.
    pub(crate) fn segments(self) -> &'b [Name] {
        match self.detail() {
            Detail::Path { start, end, .. } => &self.arena.segments[*start as usize..*end as usize],
            _ if self.kind() == NodeKind::Call => self.arena.at(self.id + 1).segments(),
            _ => &[],
        }
    }

    /// Returns a hash that is equal for equal code, whatever its layout and comments.
    pub(crate) fn syntax_hash(self) -> u64 {
        let mut hasher = FxHasher::default();
        for part in self.descendants() {
            (
                part.kind(),
                part.ident(),
                part.data().rest,
                part.end() - self.id,
            )
                .hash(&mut hasher);
            match part.detail() {
                Detail::Literal(literal) => literal.hash(&mut hasher),
                Detail::Unary(op) => op.hash(&mut hasher),
                Detail::Binary(op) => op.hash(&mut hasher),
                _ => part.segments().hash(&mut hasher),
            }
        }
        hasher.finish()
    }
}

/// Classes of nodes.
impl<'b> ExprRef<'b> {
    pub(crate) fn is_call(self) -> bool {
        matches!(
            self.kind(),
            NodeKind::Call | NodeKind::MethodCall | NodeKind::ValueCall
        )
    }

    /// Returns `true` for a child of a block other than its tail.
    pub(crate) fn is_statement(self) -> bool {
        matches!(
            self.kind(),
            NodeKind::Let | NodeKind::Statement | NodeKind::Disabled
        )
    }

    /// Returns `true` for a `ref` binding.
    pub(crate) fn is_by_ref(self) -> bool {
        matches!(self.detail(), Detail::Binding { is_ref: true, .. })
    }

    /// Returns `true` for a closure or async block.
    pub(crate) fn is_closure(self) -> bool {
        matches!(self.kind(), NodeKind::Closure | NodeKind::Async)
    }

    pub(crate) fn is_async_closure(self) -> bool {
        matches!(self.detail(), Detail::Closure { is_async: true, .. })
    }

    pub(crate) fn is_branch(self) -> bool {
        matches!(self.kind(), NodeKind::If | NodeKind::Match)
    }

    pub(crate) fn is_loop(self) -> bool {
        matches!(
            self.kind(),
            NodeKind::Loop | NodeKind::While | NodeKind::For
        )
    }

    pub(crate) fn is_jump(self) -> bool {
        matches!(
            self.kind(),
            NodeKind::Return | NodeKind::Break | NodeKind::Continue
        )
    }

    pub(crate) fn is_pattern(self) -> bool {
        matches!(
            self.kind(),
            NodeKind::Binding | NodeKind::Pattern | NodeKind::Wildcard
        )
    }

    /// Returns `true` for a block whose only value is its tail, since it has no label.
    pub(crate) fn is_plain_block(self) -> bool {
        matches!(
            self.detail(),
            Detail::Block {
                is_labelled: false,
                ..
            }
        )
    }

    /// Returns `true` if the first operand decides whether the others are evaluated.
    pub(crate) fn is_conditional(self) -> bool {
        self.is_branch()
            || self.is_short_circuit()
            || matches!(self.kind(), NodeKind::While | NodeKind::For)
    }

    /// Returns `true` for `&&` and `||`.
    pub(crate) fn is_short_circuit(self) -> bool {
        matches!(self.detail(), Detail::Binary(BinaryOp::And | BinaryOp::Or))
    }

    pub(crate) fn is_not(self) -> bool {
        matches!(self.detail(), Detail::Unary(UnaryOp::Not))
    }

    /// Returns `true` for an index, and for any operator but `=`, `!`, `&&` and `||`.
    pub(crate) fn is_operator(self) -> bool {
        matches!(
            self.kind(),
            NodeKind::Operator | NodeKind::Update | NodeKind::Index
        ) && !self.is_not()
            && !self.is_short_circuit()
    }

    /// Returns `true` for a struct, tuple or array expression, or a cast. Each keeps its operands.
    pub(crate) fn is_aggregate(self) -> bool {
        matches!(
            (self.kind(), self.detail()),
            (NodeKind::Struct | NodeKind::Cast, _) | (NodeKind::Tuple, Detail::None)
        )
    }

    /// Returns the name of the macro that the node calls without expanding it.
    pub(crate) fn macro_name(self) -> Option<Name> {
        match (self.kind(), self.detail()) {
            (_, Detail::Macro { name, .. }) => Some(*name),
            (_, Detail::Repeat) => Some("vec".into()),
            (NodeKind::Macro | NodeKind::Other, _) => {
                Some(self.ident()).filter(|name| !name.is_empty())
            }
            _ => None,
        }
    }

    pub(crate) fn integer(self) -> Option<u32> {
        match self.detail() {
            Detail::Literal(Literal::One) => Some(1),
            Detail::Literal(Literal::Integer(value)) => Some(*value),
            _ => None,
        }
    }

    /// Returns the `cfg` predicate of a node of this kind.
    pub(crate) fn cfg_of(self, kind: NodeKind) -> Option<&'b CfgExpr> {
        match self.detail() {
            Detail::Cfg(predicate) if self.kind() == kind => Some(predicate),
            _ => None,
        }
    }
}

/// Results of inference.
impl<'b> ExprRef<'b> {
    pub(crate) fn inferred(self) -> &'b Inferred {
        &self.arena.inferred[self.data().inferred_idx as usize]
    }

    pub(crate) fn ty(self) -> &'b Ty {
        &self.inferred().value.ty
    }

    /// Returns `true` if the node is a step of the control-flow graph. Patterns, arms, the blocks
    /// of other constructs and the `&&` and `let` of a condition are only structure.
    pub(crate) fn is_evaluated(self) -> bool {
        self.data().inferred_idx > 0
    }

    /// Returns the evaluated expressions and statements directly within this one.
    pub(crate) fn subexpressions(self) -> impl Iterator<Item = Self> {
        self.nearest_below(Self::is_evaluated)
    }

    /// Returns the evaluated expression or statement directly around this one.
    pub(crate) fn user(self) -> Option<Self> {
        self.ancestors().find(|outer| outer.is_evaluated())
    }

    /// Returns `true` for the path of anything but a variable, static or free constant.
    pub(crate) fn is_item(self) -> bool {
        self.kind() == NodeKind::Path && self.static_id.is_none()
    }
}
