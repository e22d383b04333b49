//! Finds loops over keys whose order is chosen by the function's caller.

use crate::analysis::call_graph::Follow;
use crate::analysis::comparisons::is_sort;
use crate::analysis::cuts::CallBudget;
use crate::analysis::typed::facts::NodeFacts;
use crate::analysis::typed::{Node, NodeKind, node_around};
use crate::analysis::workspace::Workspace;
use crate::base::locks::BodyId;
use crate::base::span::Span;
use crate::syntax::ir::Name;
use crate::types::Ty;

/// Methods that yield their receiver, or its elements, in the receiver's order.
const IN_ORDER: [&str; 24] = [
    "as_ref",
    "as_slice",
    "borrow",
    "chain",
    "chunks",
    "clone",
    "cloned",
    "collect",
    "copied",
    "drain",
    "enumerate",
    "filter",
    "filter_map",
    "into_iter",
    "iter",
    "iter_mut",
    "keys",
    "map",
    "peekable",
    "rev",
    "skip",
    "take",
    "to_owned",
    "to_vec",
];

/// Types that do not sort their elements: the order is arbitrary, or is the insertion order.
const UNSORTED_TYPES: [&str; 9] = [
    "Arc", "Box", "Cow", "HashMap", "HashSet", "IndexMap", "IndexSet", "Vec", "VecDeque",
];

/// A parameter whose elements a loop iterates over.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Keys {
    /// The parameter.
    pub name: Name,
    /// The head of the loop.
    pub head: Span,
}

impl Workspace {
    /// Returns the function parameter that a loop around `call` iterates over, if the loop's
    /// element selects the object that `call` uses. Returns `None` if the iteration order is the
    /// same for all callers: the elements are sorted, come from a counter, or are stored in the
    /// object itself.
    #[must_use]
    pub fn keys_in_callers_order(&self, id: BodyId, call: Span) -> Option<Keys> {
        let tree = self.tree(id)?;
        let call = tree.at(call)?;
        let loops = call.ancestors().filter(|node| node.kind() == NodeKind::For);
        let mut heads = loops.filter_map(|repeat| repeat.child(0).zip(repeat.child(1)));
        let (keys, _) = heads.find(|(keys, element)| is_chosen_by(call, *keys, *element))?;
        self.keys_of_callers(keys)
    }

    /// Like [`Self::keys_in_callers_order`], for a call inside a closure whose results are
    /// collected.
    #[must_use]
    pub fn collected_in_callers_order(&self, id: BodyId, call: Span) -> Option<Keys> {
        let tree = self.tree(id)?;
        let call = tree.at(call)?;
        let is_returned = call.enclosing().all(|outer| {
            matches!(outer.kind(), NodeKind::Block | NodeKind::Try)
                || outer.is_method(&["unwrap", "expect", "unwrap_or_else"])
        });
        let (element, adapter) = (call.scope().child(0)?, call.scope().parent()?);
        let mut chain = std::iter::successors(Some(adapter), |link| {
            link.parent().filter(|next| next.receiver() == Some(*link))
        });
        let keys = adapter.receiver()?;
        (is_returned
            && chain.any(|link| link.name() == "collect")
            && is_chosen_by(call, keys, element))
        .then(|| self.keys_of_callers(keys))?
    }

    /// Returns the parameter from which `keys` has its order, unless something sorts it on the way.
    fn keys_of_callers(&self, keys: Node<'_>) -> Option<Keys> {
        let param = same_order(keys).last()?.binding()?;
        let function = param
            .parent()
            .filter(|parent| parent.kind() == NodeKind::Function)?;
        let param_idx = function.children().position(|other| other == param)?;
        let is_reordered = same_order(keys).any(|step| {
            step.name() == "collect" && step.ty().path().is_some() && !keeps_order(step)
        });
        if param.name() == "self" || !keeps_order(param) || is_reordered || is_sorted(keys) {
            return None;
        }

        let (trees, budget) = (self.trees(), CallBudget::new(self, "callers", keys.span()));
        let mut sites = self
            .calls()
            .program_sites(function.starts()?, Follow::Possible)
            .take_while(|_| budget.spend())
            .peekable();
        let callers_sort = sites.peek().is_some()
            && sites.all(|site| {
                let argument = node_around(&trees, site.caller.id, site.point.span)
                    .and_then(|call| call.child(param_idx));
                argument.is_some_and(is_sorted)
            });
        (!callers_sort).then(|| Keys {
            name: param.name().into(),
            head: keys.extent(),
        })
    }
}

/// Returns `true` if the pattern `element`, which takes each of `keys`, determines the object that
/// `call` uses, as in `map[key]`.
fn is_chosen_by(call: Node<'_>, keys: Node<'_>, element: Node<'_>) -> bool {
    // The index that `enumerate` adds is not a key.
    let is_numbered = std::iter::successors(Some(keys), |link| link.receiver())
        .any(|link| link.is_method(&["enumerate"]));
    let key = element.child(1).filter(|_| is_numbered).unwrap_or(element);
    let uses_key = |value: Node<'_>| {
        value
            .with_definitions()
            .filter_map(Node::binding)
            .any(|binding| key.contains(binding))
    };
    call.with_definitions().any(|node| match node.kind() {
        NodeKind::Index => node.child(1).is_some_and(uses_key),
        NodeKind::Call | NodeKind::MethodCall | NodeKind::ValueCall => node.args().any(uses_key),
        _ => false,
    })
}

/// Returns a sequence and those from which it has its order, nearest first.
fn same_order(sequence: Node<'_>) -> impl Iterator<Item = Node<'_>> {
    std::iter::successors(Some(sequence), |node| match node.binding() {
        Some(binding) if binding.parent()?.kind() == NodeKind::Let => binding.definition(),
        _ => node.receiver().filter(|_| node.is_method(&IN_ORDER)),
    })
}

/// Returns `true` if a sequence is sorted, by a call or by the type of its collection.
fn is_sorted(sequence: Node<'_>) -> bool {
    let is_sorted_in_place = |used: Node<'_>| {
        used.ancestors()
            .find(|outer| !outer.is_method(&IN_ORDER))
            .is_some_and(is_sort)
    };
    same_order(sequence).any(|node| {
        std::iter::successors(Some(node), |link| link.receiver()).any(is_sort)
            || node
                .binding()
                .is_some_and(|binding| binding.uses().any(is_sorted_in_place))
            || node
                .ty()
                .walk()
                .find(|ty| !matches!(ty.name(), "Arc" | "Box" | "Cow" | "Rc"))
                .is_some_and(|ty| matches!(ty.name(), "BTreeMap" | "BTreeSet"))
    })
}

/// Returns `true` if the code that fills a collection decides the order of its elements.
fn keeps_order(collection: Node<'_>) -> bool {
    let ty = collection.ty();
    match &ty.ty {
        Ty::Slice(_) | Ty::Param(..) => true,
        Ty::Dyn(bounds) => bounds.iter().any(|bound| bound.path.ends_with("Iterator")),
        _ => UNSORTED_TYPES.contains(&ty.name()),
    }
}
