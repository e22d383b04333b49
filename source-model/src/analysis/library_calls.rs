//! Decides whether a call has the [`Behaviour`] of a library function.
//!
//! | the call resolves to | it has the behaviours of its name |
//! | --- | --- |
//! | a library's function, with or without a model | yes |
//! | the workspace's implementation of a library's trait | yes: the trait sets its contract |
//! | any other function or trait method of the workspace | no |
//! | nothing, as on a receiver of unknown type | yes: the name is the only evidence |

use rustc_hash::FxHashSet;

use crate::analysis::typed::{Node, NodeKind};
use crate::analysis::value_flow::derivation;
use crate::analysis::workspace::Workspace;
use crate::base::ids::FnId;
use crate::base::locks::BodyId;
use crate::body::facts::{Call, PointKind};
use crate::project::behaviours::Behaviour;
use crate::syntax::exits::FAILS;
use crate::syntax::ir::Name;
use crate::types::index::Index;
use crate::types::primitives::Primitive;

/// The most wrappers around a library call. A function further out has a purpose of its own.
const MAX_WRAPPERS: usize = 2;

/// The questions about what a call does.
pub trait LibraryCall: Copy {
    /// Returns `true` for a call of a library's function, method or macro with this behaviour.
    fn does(self, behaviour: Behaviour) -> bool;

    /// Like [`Self::does`], but also `true` for a function of the workspace that only wraps such a
    /// call. The wrapper's code decides, and not its name.
    fn does_or_wraps(self, behaviour: Behaviour) -> bool;
}

/// The paths of the functions whose meaning only the workspace defines.
#[derive(Debug, Default)]
pub(crate) struct OwnFunctions(FxHashSet<Name>);

impl LibraryCall for Node<'_> {
    fn does(self, behaviour: Behaviour) -> bool {
        is_call(self)
            && behaviour.has_name(self.name())
            && is_of_library(self.workspace(), self.path().and_then(Name::find))
    }

    fn does_or_wraps(self, behaviour: Behaviour) -> bool {
        self.does(behaviour) || wraps(self, behaviour, MAX_WRAPPERS)
    }
}

impl OwnFunctions {
    pub(crate) fn of(index: &Index) -> OwnFunctions {
        let has_library_trait = |function| {
            index.trait_impl_of(function).is_some_and(|data| {
                data.of_trait
                    .is_none_or(|id| index.crate_of(index.trait_data(id).module).is_model)
            })
        };
        let mut paths: FxHashSet<Name> = (0..)
            .zip(&index.fns)
            .filter(|(id, data)| !data.is_model && !has_library_trait(FnId(*id)))
            .map(|(_, data)| data.path)
            .collect();

        // A library model wins over the source of the same function.
        for data in index.fns.iter().filter(|data| data.is_model) {
            paths.remove(&data.path);
        }
        OwnFunctions(paths)
    }
}

/// Like [`LibraryCall::does`], for the call at a point.
#[must_use]
pub fn call_does(workspace: &Workspace, call: &Call, behaviour: Behaviour) -> bool {
    behaviour.has_name(&call.name) && is_of_library(workspace, call.path)
}

fn is_of_library(workspace: &Workspace, callee: Option<Name>) -> bool {
    callee.is_none_or(|path| !workspace.trees.own_functions.0.contains(&path))
}

/// Returns `true` for a call of a function, method or macro. A macro whose arguments cannot be
/// parsed is an `Other` node.
fn is_call(node: Node<'_>) -> bool {
    matches!(
        node.kind(),
        NodeKind::Call | NodeKind::Macro | NodeKind::MethodCall | NodeKind::Other
    )
}

/// Returns `true` if every function that `call` may run is a wrapper of a library call.
fn wraps(call: Node<'_>, behaviour: Behaviour, n_wrappers: usize) -> bool {
    if n_wrappers == 0 || !is_call(call) {
        return false;
    }
    let (workspace, targets) = (call.workspace(), call.targets());
    let is_inner = |inner: Node<'_>| {
        // HTTP clients and sockets have a `send` too.
        let is_end = matches!(
            inner.receiver().and_then(Node::primitive),
            Some(Primitive::Sender | Primitive::Receiver)
        );
        inner.does(behaviour) && (is_end || behaviour != Behaviour::UsesChannel)
            || wraps(inner, behaviour, n_wrappers - 1)
    };
    let is_wrapper = |target: &BodyId| {
        let may_wrap =
            behaviour == Behaviour::Stores || leads_to(workspace, *target, behaviour, n_wrappers);
        let tree = may_wrap.then(|| workspace.tree(*target)).flatten();
        tree.is_some_and(|tree| match behaviour {
            Behaviour::Stores => stores_parameter(tree.root(), &is_inner),
            Behaviour::Blocks => passes_parameter(tree.root(), &is_inner),
            _ => returns_only(tree.root(), &is_inner),
        })
    };
    !targets.is_empty() && targets.iter().all(is_wrapper)
}

/// Returns `true` if a library call with this behaviour is near `function`. This needs no tree.
fn leads_to(workspace: &Workspace, function: BodyId, behaviour: Behaviour, n_calls: usize) -> bool {
    let bodies = workspace.bodies_of(function.function).iter();
    bodies.flat_map(|body| &body.points).any(|point| {
        let leads_on = |target| n_calls > 1 && leads_to(workspace, target, behaviour, n_calls - 1);
        matches!(&point.kind, PointKind::Call(call) if call_does(workspace, call, behaviour))
            || point.certain_target().is_some_and(leads_on)
    })
}

/// Returns `true` if the result of a function, and each of its errors, comes from an inner call.
fn returns_only(function: Node<'_>, is_inner: &dyn Fn(Node<'_>) -> bool) -> bool {
    let exits = function.descendants().filter(|node| match node.kind() {
        NodeKind::Return | NodeKind::Try => true,
        kind => kind == NodeKind::Macro && FAILS.contains(&node.name()),
    });
    let mut results = exits
        .chain(function.last_child())
        .map(source_of_result)
        .filter(|result| (result.kind(), result.name()) != (NodeKind::Call, "Ok"))
        .peekable();
    results.peek().is_some() && results.all(is_inner)
}

/// Returns the expression whose success or failure decides that of `value`.
fn source_of_result(value: Node<'_>) -> Node<'_> {
    let inner = match value.kind() {
        NodeKind::Async | NodeKind::Await | NodeKind::Block | NodeKind::Return | NodeKind::Try => {
            value.last_child()
        }
        NodeKind::Statement if value.parent().and_then(|block| block.child(0)) == Some(value) => {
            value.child(0)
        }
        _ => {
            use Behaviour::{ConvertsError, DropsError, RequiresValue, WrapsFuture};
            let mut kept = [ConvertsError, DropsError, RequiresValue, WrapsFuture].into_iter();
            value.child(0).filter(|_| kept.any(|own| value.does(own)))
        }
    };
    inner.map_or(value, source_of_result)
}

/// Returns `true` if a function that cannot suspend puts a parameter into `self`.
fn stores_parameter(function: Node<'_>, is_inner: &dyn Fn(Node<'_>) -> bool) -> bool {
    let stores = |node: Node<'_>| {
        let (place, value) = match node.kind() {
            NodeKind::Assign => (node.child(1), node.child(0)),
            _ => (node.receiver(), node.args().last()),
        };
        place.is_some_and(|place| derivation(place).any(|source| source.name() == "self"))
            && value.is_some_and(|value| value.with_definitions().any(is_parameter))
            && (node.kind() == NodeKind::Assign || is_inner(node))
    };
    let nodes = || function.descendants();
    nodes().all(|node| node.kind() != NodeKind::Await) && nodes().any(stores)
}

/// Returns `true` if a function gives a parameter to an inner call.
fn passes_parameter(function: Node<'_>, is_inner: &dyn Fn(Node<'_>) -> bool) -> bool {
    let mut nodes = function.descendants();
    nodes.any(|call| call.args().any(is_parameter) && is_inner(call))
}

/// Returns `true` for a use of a function's parameter other than `self`.
fn is_parameter(value: Node<'_>) -> bool {
    let owner = value.binding().and_then(Node::parent);
    value.name() != "self" && owner.is_some_and(|owner| owner.kind() == NodeKind::Function)
}
