//! The type of a node, and the facts about its syntax that a rule would otherwise read from text.

use super::{Node, NodeKind};
use crate::analysis::workspace::Workspace;
use crate::base::ids::FnId;
use crate::base::pool::in_pool;
use crate::base::symbols::SymbolPattern;
use crate::body::flow::inference::{Purpose, infer_function};
use crate::body::flow::polling::is_format_macro_name;
use crate::body::typed::Detail;
use crate::syntax::exits::is_diverging_macro;
use crate::syntax::ir::{BinaryOp, Literal, Name, Visibility};
use crate::syntax::lower::literals::hash;
use crate::types::Ty;
use crate::types::index::Index;
use crate::types::infer::TypeScope;

/// The type of an expression, and its value if that is a constant `bool`.
pub(super) type Inferred = (Ty, Option<bool>);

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
    /// Returns the value of a `bool` that is the same in every run. It costs as much as [`Self::ty`].
    fn constant(self) -> Option<bool>;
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

    /// Returns `true` if a call of the function around the node returns a future that runs its code.
    fn is_in_async_function(self) -> bool;

    /// Returns `true` for the `self` of a method that takes it by value and returns no value of its
    /// type. Such a method runs at most once for an object.
    fn is_consumed_receiver(self) -> bool;
    /// Returns `true` if nothing follows the node's statement in its block, so that a variable
    /// would be dropped where a temporary is.
    fn is_in_last_statement(self) -> bool;
    /// Returns `true` if both expressions apply the same operations to the same values.
    fn is_same_expression(self, other: Node<'_>) -> bool;
    /// Returns the function, closure or async block that evaluates the node.
    fn scope(self) -> Node<'t>;
    /// Returns the symbol of a binary operator. That of `+=` is `+`.
    fn operator(self) -> Option<&'static str>;
    /// Returns the value of `true` or `false`, in an expression or pattern.
    fn boolean(self) -> Option<bool>;
    /// Returns the path of the type that declares the field of a field access.
    fn field_owner(self) -> Option<&'static str>;
    /// Returns the written path of an item, callee, struct expression or pattern.
    fn segments(self) -> &'t [Name];
    /// Returns `true` for a macro that formats its arguments, as logging and assertions do.
    fn is_format_macro(self) -> bool;
    /// Returns `true` for a macro that never returns, such as `panic!`.
    fn is_diverging_macro(self) -> bool;
    /// Returns `true` for a `select!` that polls its branches in the written order.
    fn is_biased(self) -> bool;
    /// Returns `true` for code that is not modelled, if it has this identifier.
    fn may_use(self, name: &str) -> bool;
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

    /// Returns `true` if the type, or one written inside it, could not be inferred.
    #[must_use]
    pub fn has_unknown(&self) -> bool {
        self.clone().walk().any(|part| part.ty.is_unknown())
    }

    /// Returns `true` for `!`.
    #[must_use]
    pub fn is_never(&self) -> bool {
        self.ty == Ty::Never
    }

    /// Returns `true` for a tuple.
    #[must_use]
    pub fn is_tuple(&self) -> bool {
        matches!(self.ty, Ty::Tuple(_))
    }

    /// Returns `true` for a struct or enum that the workspace declares.
    #[must_use]
    pub fn is_own(&self) -> bool {
        matches!(self.ty, Ty::Adt(id, _) if !self.index.is_model_type(id))
    }

    /// Returns `true` for the guard of a lock.
    #[must_use]
    pub fn is_guard(&self) -> bool {
        self.index.is_guard(&self.ty)
    }

    /// Returns the type that smart pointers and guards of libraries lead to.
    #[must_use]
    pub fn pointee(&self) -> Type<'w> {
        let mut target = self.clone();
        for ty in self.index.derefs(&self.ty) {
            if target.is_own() {
                break;
            }
            if matches!(ty, Ty::Adt(..) | Ty::Outside(..)) {
                target.ty = ty;
            }
        }
        target
    }

    /// Returns `true` for `dyn Trait` and `impl Trait`.
    #[must_use]
    pub fn is_trait_object(&self) -> bool {
        matches!(self.ty, Ty::Dyn(_))
    }

    /// Returns `true` if a field of the type, or of one inside it, has a task's handle.
    #[must_use]
    pub fn has_task_in_field(&self) -> bool {
        let (index, mut open, mut seen) = (self.index, vec![self.clone()], Vec::new());
        while let Some(outer) = open.pop() {
            for part in outer.walk() {
                if part.name() == "JoinHandle" && !seen.is_empty() {
                    return true;
                }
                let Ty::Adt(id, args) = &part.ty else {
                    continue;
                };
                if part.is_own() && !seen.contains(id) {
                    seen.push(*id);
                    let fields = index.type_data(*id).fields();
                    let types =
                        fields.filter_map(|it| index.declared_field(*id, args, &it.name, None));
                    open.extend(types.map(|ty| Type { index, ty }));
                }
            }
        }
        false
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
        let (index, function) = (self.tree.workspace.definitions(), FnId(self.tree.source.id));
        let ty = match self.kind() {
            NodeKind::Binding => self.uses().next().map(|used| used.ty().ty),
            NodeKind::Function => {
                let data = index.fn_data(function);
                Some(index.lower(&data.def.ret, &TypeScope::of_module(data.module)))
            }
            _ => inferred(self).map(|(ty, _)| ty),
        };
        let ty = ty.map_or(Ty::Unknown("no expression"), |ty| ty.peeled().clone());
        Type { index, ty }
    }

    fn constant(self) -> Option<bool> {
        inferred(self)?.1
    }

    fn integer(self) -> Option<u32> {
        self.expr().integer()
    }

    fn is_addition(self) -> bool {
        *self.expr().detail() == Detail::Binary(BinaryOp::Add)
    }

    fn is_move(self) -> bool {
        matches!(self.expr().detail(), Detail::Closure { is_move: true, .. })
    }

    fn is_borrowed(self) -> bool {
        matches!(
            wrappers(self).last(),
            Some(NodeKind::Borrow | NodeKind::Formatted)
        )
    }

    fn is_dereferenced(self) -> bool {
        wrappers(self).any(|kind| kind == NodeKind::Deref)
    }

    fn is_in_public_function(self) -> bool {
        self.tree.source.is_public
    }

    fn is_in_async_function(self) -> bool {
        let index = self.tree.workspace.definitions();
        index.fn_data(FnId(self.tree.source.id)).is_async
    }

    fn is_consumed_receiver(self) -> bool {
        let Type { index, ty: own } = self.ty();
        let data = index.fn_data(FnId(self.tree.source.id));
        let receiver = data.def.self_param.as_ref();
        let ty = index.lower(&data.def.ret, &index.fn_scope(data, Some(&own)));
        self.name() == "self"
            && receiver.is_some_and(|written| !written.by_ref && written.ty.is_none())
            && Type { index, ty }.walk().all(|part| part.ty != own)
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
            let detail = Some(node.expr().detail()).filter(|detail| {
                matches!(
                    detail,
                    Detail::Literal(_) | Detail::Unary(_) | Detail::Binary(_)
                )
            });
            (
                node.kind(),
                node.name(),
                detail.cloned(),
                node.binding().map(Node::id),
            )
        };
        self.descendants().map(key).eq(other.descendants().map(key))
    }

    fn scope(self) -> Node<'t> {
        self.ancestors()
            .find(|outer| outer.starts().is_some())
            .unwrap_or(self)
    }

    fn operator(self) -> Option<&'static str> {
        let Detail::Binary(operator) = self.expr().detail() else {
            return None;
        };
        Some(match operator {
            BinaryOp::And => "&&",
            BinaryOp::Or => "||",
            BinaryOp::Eq => "==",
            BinaryOp::Ne => "!=",
            BinaryOp::Lt => "<",
            BinaryOp::Le => "<=",
            BinaryOp::Gt => ">",
            BinaryOp::Ge => ">=",
            BinaryOp::Add => "+",
            BinaryOp::Sub => "-",
            BinaryOp::Mul => "*",
            BinaryOp::Div => "/",
            BinaryOp::Rem => "%",
            BinaryOp::BitAnd => "&",
            BinaryOp::BitOr => "|",
            BinaryOp::BitXor => "^",
            BinaryOp::Shl => "<<",
            BinaryOp::Shr => ">>",
        })
    }

    fn boolean(self) -> Option<bool> {
        match *self.expr().detail() {
            Detail::Literal(Literal::Bool(value)) => Some(value),
            // A pattern keeps only the hash of its literal.
            Detail::Literal(Literal::Scalar(pattern)) => [true, false]
                .into_iter()
                .find(|value| hash(Literal::Bool(*value)) == pattern),
            _ => None,
        }
    }

    fn field_owner(self) -> Option<&'static str> {
        let Type { index, ty } = self.child(0)?.ty();
        let (_, owner) = index.field(&ty, &self.expr().ident())?;
        Some(index.type_data(owner?).path.as_str())
    }

    fn segments(self) -> &'t [Name] {
        self.expr().segments()
    }

    fn is_format_macro(self) -> bool {
        matches!(self.kind(), NodeKind::Macro | NodeKind::Other)
            && is_format_macro_name(self.name())
    }

    fn is_diverging_macro(self) -> bool {
        self.kind() == NodeKind::Macro && is_diverging_macro(self.name())
    }

    fn may_use(self, name: &str) -> bool {
        self.kind() == NodeKind::Other && self.unread_tokens().any(|token| token == name)
    }

    fn is_biased(self) -> bool {
        matches!(
            self.expr().detail(),
            Detail::Macro {
                is_biased: true,
                ..
            }
        )
    }
}

/// Returns `true` if a type whose path ends in `owner` has this field.
#[must_use]
pub fn has_field(workspace: &Workspace, owner: &str, field: &str) -> bool {
    let pattern = SymbolPattern::new(owner);
    let mut types = workspace.definitions().types.iter();
    types.any(|data| pattern.matches(&data.path) && data.fields().any(|own| *own.name == *field))
}

/// Returns `true` if the type with the path `owner` has this field, and declares it `pub`.
#[must_use]
pub fn is_public_field(workspace: &Workspace, owner: &str, field: &str) -> bool {
    let types = workspace.definitions().types.iter();
    types
        .filter(|data| data.path == *owner)
        .flat_map(|data| data.fields())
        .any(|own| *own.name == *field && own.visibility == Visibility::Public)
}

fn inferred(node: Node<'_>) -> Option<Inferred> {
    let (workspace, function) = (node.tree.workspace, FnId(node.tree.source.id));
    let index = workspace.definitions();
    let all = workspace.trees.types.get(function.0, || {
        let (body, _) = in_pool(|| infer_function(index, function, Purpose::Proof));
        body.root()
            .descendants()
            .map(|expr| (expr.ty().clone(), expr.constant))
            .collect()
    });
    all.get(node.expr().id as usize).cloned()
}

/// Returns the references, dereferences and casts around a node, innermost first.
fn wrappers(node: Node<'_>) -> impl Iterator<Item = NodeKind> {
    node.expr()
        .ancestors()
        .take_while(|outer| outer.is_hidden())
        .map(|outer| outer.kind())
}
