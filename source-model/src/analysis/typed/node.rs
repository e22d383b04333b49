//! A node of a typed tree, and the questions that it answers.

use std::fmt;

use super::join::Joined;
use super::{NodeKind, Tree};
use crate::analysis::cuts::may_go_on;
use crate::analysis::workspace::Workspace;
use crate::base::locks::{Acquisition, BodyId, LockClass};
use crate::base::span::Span;
use crate::body::facts::{Body, Call, Held, Point, PointKind};
use crate::body::notes::{Note, ValueNote};
use crate::body::typed::ExprRef;
use crate::syntax::ir::Name;
use crate::types::primitives::Primitive;

/// The most definitions through which a value is traced within its function.
const MAX_DEFINITIONS: usize = 32;

/// The id of a node, which is the same in every set of trees of a workspace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeId {
    pub(crate) function: u32,
    pub(crate) at: u32,
}

/// An expression, statement or pattern of a function.
#[derive(Clone, Copy)]
pub struct Node<'t> {
    pub(super) tree: &'t Tree<'t>,
    index: u32,
}

impl PartialEq for Node<'_> {
    fn eq(&self, other: &Self) -> bool {
        self.id() == other.id()
    }
}

impl Eq for Node<'_> {}

impl fmt::Debug for Node<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let line = self.span().range.start.line;
        write!(f, "{:?} `{}` at line {line}", self.kind(), self.name())
    }
}

/// Structure.
impl<'t> Node<'t> {
    pub(super) fn root(tree: &'t Tree<'t>) -> Node<'t> {
        Node { tree, index: 0 }
    }

    pub(super) fn at(self, index: u32) -> Node<'t> {
        Node { index, ..self }
    }

    pub(crate) fn expr(self) -> ExprRef<'t> {
        self.tree.data.body.at(self.index)
    }

    pub(crate) fn workspace(self) -> &'t Workspace {
        self.tree.workspace
    }

    fn joined(self) -> Joined {
        self.tree.data.joined[self.index as usize]
    }

    /// Returns the node's id.
    #[must_use]
    pub fn id(self) -> NodeId {
        NodeId {
            function: self.tree.source.id,
            at: self.index,
        }
    }

    /// Returns the node's kind.
    #[must_use]
    pub fn kind(self) -> NodeKind {
        self.expr().kind()
    }

    /// Returns the name that [`NodeKind`] describes, or an empty string.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.expr().ident().as_str()
    }

    /// Returns the span for a report. That of a method call starts at the method's name.
    #[must_use]
    pub fn span(self) -> Span {
        self.expr().call_span()
    }

    /// Returns the span of the whole expression.
    #[must_use]
    pub fn extent(self) -> Span {
        self.expr().span()
    }

    /// Returns the tokens of the whole expression, separated by spaces.
    #[must_use]
    #[expect(clippy::disallowed_methods, reason = "this method is disallowed too")]
    pub fn text(self) -> String {
        self.tree.workspace.digest_text(self.extent())
    }

    /// Returns the tokens of an `Other` node.
    pub(crate) fn unread_tokens(self) -> impl Iterator<Item = &'t str> {
        self.tree.workspace.unread_tokens(self.extent())
    }

    /// Returns the parent, or `None` for the root.
    #[must_use]
    pub fn parent(self) -> Option<Node<'t>> {
        let parent = self.expr().ancestors().find(|outer| !outer.is_hidden())?;
        Some(self.at(parent.id))
    }

    /// Returns the children in evaluation order.
    pub fn children(self) -> impl Iterator<Item = Node<'t>> {
        self.expr()
            .nearest_below(|inner| !inner.is_hidden())
            .map(move |child| self.at(child.id))
    }

    /// Returns the child at `position`.
    #[must_use]
    pub fn child(self, position: usize) -> Option<Node<'t>> {
        self.children().nth(position)
    }

    /// Returns the last child: the body of a function, closure, loop or arm.
    #[must_use]
    pub fn last_child(self) -> Option<Node<'t>> {
        self.children().last()
    }

    /// Returns the ancestors up to the root, innermost first.
    pub fn ancestors(self) -> impl Iterator<Item = Node<'t>> {
        std::iter::successors(self.parent(), |node| node.parent())
    }

    /// Returns the ancestors inside the node's own function, closure or async block, innermost
    /// first.
    pub fn enclosing(self) -> impl Iterator<Item = Node<'t>> {
        self.ancestors().take_while(|node| node.starts().is_none())
    }

    /// Returns the node and all nodes below it, in pre-order.
    pub fn descendants(self) -> impl DoubleEndedIterator<Item = Node<'t>> {
        self.expr()
            .descendants()
            .filter(|inner| !inner.is_hidden())
            .map(move |inner| self.at(inner.id))
    }

    /// Returns the descendants that are not inside a nested closure or async block.
    pub fn own_descendants(self) -> impl Iterator<Item = Node<'t>> {
        let part = self.joined().inner_part;
        self.descendants()
            .filter(move |node| *node == self || node.joined().part == part)
    }

    /// Returns `true` if `other` is this node or lies below it.
    #[must_use]
    pub fn contains(self, other: Node<'_>) -> bool {
        self.tree.source.id == other.tree.source.id && self.expr().contains(other.expr())
    }

    /// Returns `true` if the node is completely evaluated before `other` is, on a path through both
    /// that repeats no loop. Two branches of one `if`, `match` or `select!` are in no order, and a
    /// block that ends in a jump or panic does not precede the code after it. A node precedes its
    /// ancestors.
    #[must_use]
    pub fn precedes(self, other: Node<'t>) -> bool {
        if self.tree.source.id != other.tree.source.id || self.contains(other) {
            return false;
        }
        let below = self.ancestors().take_while(|node| !node.contains(other));
        let top = below.last().unwrap_or(self);
        let Some(common) = top.parent() else {
            return false;
        };
        let is_branch = match common.kind() {
            NodeKind::If | NodeKind::Match => common.child(0) != Some(top),
            NodeKind::Select => true,
            _ => false,
        };
        let jumps_past = |node: Node<'t>| top.contains(node) && node.leaves_before(other);
        common == other
            || (self.index < other.index && !is_branch && !self.enclosing().any(jumps_past))
    }

    /// Returns `true` if the node is a jump, or a block that ends in one, after which `later` is
    /// not reached.
    pub(crate) fn leaves_before(self, later: Node<'t>) -> bool {
        match self.kind() {
            NodeKind::Block | NodeKind::Statement | NodeKind::Arm => self
                .last_child()
                .is_some_and(|last| last.leaves_before(later)),
            NodeKind::If if self.child(2).is_none() => false,
            NodeKind::If | NodeKind::Match => self
                .children()
                .skip(1)
                .all(|branch| branch.leaves_before(later)),
            NodeKind::Return => true,
            NodeKind::Break | NodeKind::Continue => {
                self.jump_target().is_some_and(|to| to.contains(later))
            }
            NodeKind::Macro => crate::syntax::exits::is_diverging_macro(self.name()),
            _ => false,
        }
    }

    /// Returns `true` for a `loop`, `while` or `for`.
    #[must_use]
    pub fn is_loop(self) -> bool {
        self.expr().is_loop()
    }

    /// Returns the loop or labelled block of a `break` or `continue`.
    #[must_use]
    pub fn jump_target(self) -> Option<Node<'t>> {
        Some(self.at(self.expr().jump_target()?.id))
    }

    /// Returns the `Binding` that declares a `Variable`.
    #[must_use]
    pub fn binding(self) -> Option<Node<'t>> {
        Some(self.at(self.expr().binding()?.id))
    }

    pub(crate) fn is_pattern(self) -> bool {
        self.expr().is_pattern()
    }

    /// Returns `true` for a call of a method with one of these names.
    pub(crate) fn is_method(self, names: &[&str]) -> bool {
        self.kind() == NodeKind::MethodCall && names.contains(&self.name())
    }

    /// Returns the nodes of an expression, and of the nearest definitions that its variables derive
    /// from. The element of a `for` loop does not derive from its collection.
    pub(crate) fn with_definitions(self) -> impl Iterator<Item = Node<'t>> {
        let (mut values, mut n_done) = (vec![self], 0);
        while let Some(value) = values.get(n_done).copied() {
            for source in value
                .descendants()
                .filter_map(|part| part.binding()?.definition())
            {
                if source
                    .parent()
                    .is_some_and(|user| user.kind() != NodeKind::For)
                    && !values.contains(&source)
                    && may_go_on(
                        self.tree.workspace,
                        (values.len(), MAX_DEFINITIONS),
                        "definitions",
                        self.body().span,
                    )
                {
                    values.push(source);
                }
            }
            n_done += 1;
        }
        values.into_iter().flat_map(Node::descendants)
    }

    /// Returns the last segment of the type whose associated function a library call runs.
    pub(crate) fn library_type(self) -> Option<&'static str> {
        let owner = self
            .path()
            .filter(|_| self.targets().is_empty())?
            .rsplit("::")
            .nth(1)?;
        Some(owner.trim_matches(['<', '>']))
    }

    /// Returns the `Variable` nodes that use a `Binding`, including those in closures.
    pub fn uses(self) -> impl Iterator<Item = Node<'t>> {
        let all = self.at(0).descendants();
        all.filter(move |node| node.binding() == Some(self))
    }

    /// Returns the expression that a `Variable`, `Binding` or other pattern was matched against:
    /// an initialiser, a scrutinee, the iterated value of a `for`, or the future of a `select!`.
    #[must_use]
    pub fn definition(self) -> Option<Node<'t>> {
        let pattern = self
            .binding()
            .or(Some(self).filter(|node| node.is_pattern()))?;
        let owner = pattern.ancestors().find(|node| !node.is_pattern())?;
        let value = match owner.kind() {
            NodeKind::Let | NodeKind::Matches | NodeKind::For | NodeKind::SelectArm => {
                owner.child(0)
            }
            NodeKind::Arm => owner.parent()?.child(0),
            _ => None,
        };
        value.filter(|value| !value.is_pattern())
    }

    /// Returns the receiver of a method call.
    #[must_use]
    pub fn receiver(self) -> Option<Node<'t>> {
        self.child(0)
            .filter(|_| self.kind() == NodeKind::MethodCall)
    }

    /// Returns the arguments of a call or macro, without the receiver.
    pub fn args(self) -> impl Iterator<Item = Node<'t>> {
        let has_receiver = matches!(self.kind(), NodeKind::MethodCall | NodeKind::ValueCall);
        self.children().skip(usize::from(has_receiver))
    }
}

/// Results of the analysis.
impl<'t> Node<'t> {
    /// Returns the function, closure or async block that evaluates the node.
    #[must_use]
    pub fn body(self) -> &'t Body {
        self.tree.workspace.body(BodyId {
            function: self.tree.source.id,
            part: self.joined().part,
        })
    }

    /// Returns the body that a `Function`, `Closure` or `Async` node stands for.
    #[must_use]
    pub fn starts(self) -> Option<BodyId> {
        let is_body = matches!(
            self.kind(),
            NodeKind::Function | NodeKind::Closure | NodeKind::Async
        );
        is_body.then(|| BodyId {
            function: self.tree.source.id,
            part: self.joined().inner_part,
        })
    }

    /// Returns the point of a call, acquisition, spawn or await. A call of an `async fn` has a point
    /// only if it is polled in the same expression, and unreachable code has none.
    #[must_use]
    pub fn point(self) -> Option<&'t Point> {
        self.joined()
            .point_idx
            .map(|idx| &self.body().points[idx as usize])
    }

    /// Returns the guards held at the node's point.
    #[must_use]
    pub fn held(self) -> &'t [Held] {
        self.point().map_or(&[], |point| &point.held)
    }

    /// Returns the call at the node's point.
    #[must_use]
    pub fn call(self) -> Option<&'t Call> {
        match &self.point()?.kind {
            PointKind::Call(call) => Some(call),
            _ => None,
        }
    }

    /// Returns the acquisition at the node's point.
    #[must_use]
    pub fn acquisition(self) -> Option<&'t Acquisition> {
        match &self.point()?.kind {
            PointKind::Acquire(acquisition) => Some(acquisition),
            _ => None,
        }
    }

    /// Returns the canonical path of the called function, such as `tokio::time::sleep`. For an
    /// acquisition it is the path of the lock's type.
    #[must_use]
    pub fn path(self) -> Option<&'static str> {
        let own = self.point().and_then(|point| match &point.kind {
            PointKind::Call(call) => call.path,
            PointKind::Spawn(spawn) => Some(spawn.function),
            PointKind::Acquire(acquisition) => Some(acquisition.lock_type),
            _ => None,
        });
        let future = || self.future().map(|(path, _)| path);
        own.or_else(future).map(|path| path.as_str())
    }

    /// Returns the bodies of the workspace that a call runs, now or when its future is polled.
    #[must_use]
    pub fn targets(self) -> Vec<BodyId> {
        let later = self.future().and_then(|(_, target)| target);
        match (later, self.call()) {
            (Some(function), _) => vec![BodyId::of(function)],
            (None, call) => call.map(|call| call.targets.clone()).unwrap_or_default(),
        }
    }

    /// Returns the closure, async block, call or path that a spawn runs, looking through a variable
    /// and through the block that prepares its captures. Returns `None` for other nodes.
    #[must_use]
    pub fn spawned(self) -> Option<Node<'t>> {
        let is_spawn = matches!(self.point()?.kind, PointKind::Spawn(_));
        let inner = |node: &Node<'t>| match node.kind() {
            NodeKind::Variable => node.definition(),
            NodeKind::Block => node.last_child(),
            NodeKind::MethodCall if node.targets().is_empty() => node.receiver(),
            _ => None,
        };
        std::iter::successors(self.last_child().filter(|_| is_spawn), inner).last()
    }

    fn notes(self) -> impl Iterator<Item = &'t Note> {
        // Other nodes may have the range of a noted expression.
        let can_have_notes = self.expr().is_call()
            || matches!(
                self.kind(),
                NodeKind::Await
                    | NodeKind::Field
                    | NodeKind::Index
                    | NodeKind::Path
                    | NodeKind::Struct
                    | NodeKind::Try
                    | NodeKind::Variable
            );
        let (notes, range) = (
            if can_have_notes {
                &*self.tree.source.notes
            } else {
                &[]
            },
            self.expr().range(),
        );
        let rest = notes[notes.partition_point(|noted| noted.range < range)..].iter();
        rest.take_while(move |noted| noted.range == range)
            .map(|noted| &noted.note)
    }

    fn future(self) -> Option<(Name, Option<u32>)> {
        self.notes().find_map(|note| match note {
            Note::Future { path, target } => Some((*path, *target)),
            _ => None,
        })
    }

    /// Returns `true` for a call of an `async fn` that is not the operand of an `.await`.
    #[must_use]
    pub fn is_future(self) -> bool {
        self.future().is_some()
    }

    pub(crate) fn value(self) -> Option<&'t ValueNote> {
        self.notes().find_map(|note| match note {
            Note::Value(value) => Some(value),
            _ => None,
        })
    }

    /// Returns the path of the struct or variant that the node builds from a primitive.
    pub(crate) fn builds(self) -> Option<Name> {
        self.notes().find_map(|note| match note {
            Note::Builds(owner) => Some(*owner),
            _ => None,
        })
    }

    /// Returns `true` if the call or await is known to yield an `io::Result`.
    #[must_use]
    pub fn is_io_result(self) -> bool {
        self.notes().any(|note| matches!(note, Note::IoResult))
    }

    /// Returns the kind of primitive that the value is, or points to.
    #[must_use]
    pub fn primitive(self) -> Option<Primitive> {
        let direct = self.value().filter(|value| value.is_direct);
        direct.map(|value| value.primitive)
    }

    /// Returns the kind of the first primitive in the value, which may be a container such as
    /// `Option<JoinHandle<()>>`.
    #[must_use]
    pub fn content(self) -> Option<Primitive> {
        self.value().map(|value| value.primitive)
    }

    /// Returns the path of the type that [`Node::content`] describes, such as
    /// `tokio::sync::mpsc::Sender`.
    #[must_use]
    pub fn content_type(self) -> Option<&'static str> {
        self.value().map(|value| value.ty.as_str())
    }

    /// Returns the field or static that holds the primitive in the value, or held it before it was
    /// cloned or taken out.
    #[must_use]
    pub fn stored_in(self) -> Option<LockClass> {
        let (owner, field) = self.value()?.stored?;
        Some(crate::analysis::value_flow::origins::class_of(owner, field))
    }
}
