//! The type of a node, and the facts about its syntax that a rule would otherwise read from text.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{Detail, Node, NodeKind};
use crate::base::ids::FnId;
use crate::base::pool::in_pool;
use crate::body::flow::trace::trace_function;
use crate::syntax::ir::BinaryOp;
use crate::types::Ty;
use crate::types::index::Index;
use crate::types::infer::TypeScope;

/// A resolved type. Aliases, imports and references make no difference to it.
#[derive(Clone)]
pub struct Type<'w> {
    index: &'w Index,
    pub(crate) ty: Ty,
}

/// The questions about a [`Node`] that only the crates of this tool ask.
pub trait NodeFacts<'t>: Copy {
    /// Returns the type of an expression, of a binding that is used, or of a function's result.
    ///
    /// The first call builds the workspace's index again, and each function is inferred again once.
    /// A lint that is on by default asks this last.
    fn ty(self) -> Type<'t>;
    /// Returns the value of an integer literal that fits 32 bits.
    fn integer(self) -> Option<u32>;
    /// Returns `true` for `+` and `+=`.
    fn is_addition(self) -> bool;
    /// Returns `true` for a closure or async block with `move`.
    fn is_move(self) -> bool;
    /// Returns `true` for the operand of `&` or `&mut`, and for an argument of a format string.
    fn is_borrowed(self) -> bool;
    /// Returns `true` for the operand of `*`.
    fn is_dereferenced(self) -> bool;
    /// Returns `true` if the function around the node is `pub` without a restriction.
    fn is_in_public_function(self) -> bool;
    /// Returns `true` if nothing follows the node's statement in its block, so that a variable
    /// would be dropped where a temporary is.
    fn is_in_last_statement(self) -> bool;
    /// Returns `true` if both expressions apply the same operations to the same values.
    fn is_same_expression(self, other: Node<'_>) -> bool;
    /// Returns the function, closure or async block that evaluates the node.
    fn scope(self) -> Node<'t>;
}

impl<'w> Type<'w> {
    /// Returns the canonical path of a struct or enum, such as `std::sync::Arc`.
    #[must_use]
    pub fn path(&self) -> Option<&'static str> {
        match &self.ty {
            Ty::Adt(id, _) => Some(self.index.type_data(*id).path.as_str()),
            Ty::Outside(path, _) => Some(path.as_str()),
            _ => None,
        }
    }

    /// Returns the last segment of [`Self::path`], or an empty string.
    #[must_use]
    pub fn name(&self) -> &'static str {
        self.path()
            .and_then(|path| path.rsplit("::").next())
            .unwrap_or_default()
    }

    /// Returns `true` for `dyn Trait` and `impl Trait`.
    #[must_use]
    pub fn is_trait_object(&self) -> bool {
        matches!(self.ty, Ty::Dyn(_))
    }

    /// Returns the type and those written inside it, outermost first: `Vec<Arc<T>>`, `Arc<T>`, `T`.
    pub fn walk(self) -> impl Iterator<Item = Type<'w>> {
        let (index, mut open) = (self.index, vec![self.ty]);
        std::iter::from_fn(move || {
            let ty = open.pop()?.peeled().clone();
            match &ty {
                Ty::Adt(_, parts) | Ty::Outside(_, parts) | Ty::Tuple(parts) => {
                    open.extend(parts.iter().rev().cloned())
                }
                Ty::Slice(element) => open.push(Ty::clone(element)),
                Ty::Dyn(bounds) => {
                    let bindings = bounds.iter().flat_map(|bound| &bound.bindings);
                    open.extend(bindings.map(|(_, bound)| bound.clone()));
                }
                _ => {}
            }
            Some(Type { index, ty })
        })
    }
}

impl<'t> NodeFacts<'t> for Node<'t> {
    fn ty(self) -> Type<'t> {
        let (index, function) = (self.workspace.definitions(), FnId(self.source.id));
        let ty = match self.kind() {
            NodeKind::Binding => self.uses().next().map(|used| used.ty().ty),
            NodeKind::Function => {
                let data = index.fn_data(function);
                Some(index.lower(&data.def.ret, &TypeScope::of_module(data.module)))
            }
            _ => {
                let types = self.workspace.trees.types.get(function.0, || {
                    // Inner expressions come later, and replace a statement with the same range.
                    let exprs = in_pool(|| trace_function(index, function).0)
                        .exprs
                        .into_iter();
                    Arc::new(BTreeMap::from_iter(
                        exprs.map(|expr| (expr.range, expr.value.ty)),
                    ))
                });
                types.get(&self.data().ir_range).cloned()
            }
        };
        let ty = ty.map_or(Ty::Unknown("no expression"), |ty| ty.peeled().clone());
        Type { index, ty }
    }

    fn integer(self) -> Option<u32> {
        match self.data().detail {
            Detail::Integer(value) => Some(value),
            _ => None,
        }
    }

    fn is_addition(self) -> bool {
        self.data().detail == Detail::Operator(BinaryOp::Add)
    }

    fn is_move(self) -> bool {
        self.data().detail == Detail::Move
    }

    fn is_borrowed(self) -> bool {
        self.data().is_borrowed
    }

    fn is_dereferenced(self) -> bool {
        self.data().is_dereferenced
    }

    fn is_in_public_function(self) -> bool {
        self.source.is_public
    }

    fn is_in_last_statement(self) -> bool {
        for node in [self].into_iter().chain(self.enclosing()) {
            let Some(block) = node
                .parent()
                .filter(|parent| parent.kind() == NodeKind::Block)
            else {
                continue;
            };
            // The tail of a block belongs to the statement around that block.
            if matches!(node.kind(), NodeKind::Let | NodeKind::Statement) {
                return block.last_child() == Some(node);
            }
        }
        true
    }

    fn is_same_expression(self, other: Node<'_>) -> bool {
        let key = |node: Node<'_>| {
            // The IR has no value for a string or float, so its token stands for it.
            let token =
                (node.kind() == NodeKind::Literal && node.integer().is_none()).then(|| node.text());
            (
                node.kind(),
                node.name(),
                node.data().detail,
                node.binding().map(Node::id),
                token,
            )
        };
        self.descendants().map(key).eq(other.descendants().map(key))
    }

    fn scope(self) -> Node<'t> {
        self.ancestors()
            .find(|outer| outer.starts().is_some())
            .unwrap_or(self)
    }
}
