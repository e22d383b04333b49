//! Follows primitives from where they are created, through variables, fields, arguments and
//! results.
//!
//! Both ends of a channel have one origin, as have a task's handle and its spawn. The analysis
//! ignores the order of statements, and treats a container as its elements and a field as one slot
//! for all values of its type.
//!
//! - A field is one slot for all values of its type, so two actors of one type look like one.
//! - A wrapper function that creates channels gives them one origin. Their message types still tell
//!   them apart.
//! - A value that comes from outside the workspace has the field or parameter as its origin.

use std::collections::{BTreeMap, BTreeSet};

use super::library::is_store;
use super::matched_value;
use super::operations::Operation;
use crate::analysis::cuts::may_go_on;
use crate::analysis::typed::{Node, NodeId, NodeKind, Trees};
use crate::analysis::workspace::Workspace;
use crate::base::locks::LockClass;
use crate::base::span::Span;
use crate::syntax::ir::Name;
use crate::types::primitives::Primitive;

/// The maximum number of slots that one search visits. A primitive that comes from more places has
/// no known origin.
const MAX_SLOTS: usize = 512;

/// A place that a primitive comes from or is kept in.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Origin {
    /// The call that creates the primitive: a spawn, `channel()` or `Notify::new()`.
    Made(NodeId, Primitive),
    /// A field or static.
    Stored(LockClass),
    /// A variable or parameter, by its `Binding`.
    Variable(NodeId),
    /// The result of a function, or one position of the tuple that it returns.
    Returned(u32, Option<u32>),
    /// Code outside the workspace, or a callee that is unknown.
    Outside,
}

/// The flows of primitives in a workspace, and the operations on them.
#[derive(Debug, Default)]
pub(crate) struct Flows {
    /// Pairs of a slot and a slot that flows into it.
    into: Vec<(Origin, Origin)>,
    /// Pairs of a slot and a slot that it flows into.
    out_of: Vec<(Origin, Origin)>,
    pub(super) operations: Vec<Operation>,
    pub(super) operations_by_origin: BTreeMap<Origin, Vec<u32>>,
}

impl Trees<'_> {
    /// Returns the origins of the primitive in a value: the calls that may have created it. Where
    /// no such call is seen, the field or parameter in which the primitive first appears stands in.
    #[must_use]
    pub fn origins(&self, value: Node<'_>) -> Vec<Origin> {
        let flows = self.flows();
        let all = reachable(
            self.workspace(),
            value.span(),
            &flows.into,
            slots(value, None),
        );
        flows.roots(all.unwrap_or_default(), value.content())
    }

    /// Returns all places that the primitive in a value may flow to, sorted.
    #[must_use]
    pub fn destinations(&self, value: Node<'_>) -> Vec<Origin> {
        let edges = &self.flows().out_of;
        let found = reachable(self.workspace(), value.span(), edges, slots(value, None));
        found.map_or_else(
            || vec![Origin::Outside],
            |found| found.into_iter().collect(),
        )
    }
}

/// Returns the call that creates the primitive of an operation, if only one can.
#[must_use]
pub fn creation<'t>(trees: &'t Trees<'_>, operation: &Operation) -> Option<Node<'t>> {
    creations(trees, &operation.origins)
        .next()
        .filter(|_| operation.origins.len() == 1)
}

/// Returns the calls among the origins of a primitive.
pub fn creations<'t>(trees: &'t Trees<'_>, origins: &[Origin]) -> impl Iterator<Item = Node<'t>> {
    origins.iter().filter_map(|origin| match origin {
        Origin::Made(call, _) => Some(trees.node(*call)),
        _ => None,
    })
}

impl Flows {
    /// Adds the flows and operations of one function.
    pub(crate) fn add(&mut self, function: Node<'_>) {
        self.returns(function, function.last_child());
        for node in function.descendants() {
            if let Some(operation) = Operation::on(node) {
                let origins = slots(node, None);
                self.operations.push(Operation {
                    origins,
                    ..operation
                });
            }
            match node.kind() {
                NodeKind::Binding => self.bind(node),
                NodeKind::Return if node.body().id.part == 0 => {
                    self.returns(function, node.child(0))
                }
                NodeKind::Assign => {
                    if let (Some(value), Some(target)) = (node.child(0), node.child(1)) {
                        self.store(target, &slots(value, None));
                    }
                }
                NodeKind::Struct | NodeKind::Call if node.builds().is_some() => self.build(node),
                NodeKind::Call | NodeKind::MethodCall | NodeKind::ValueCall => self.pass(node),
                _ => {}
            }
        }
    }

    /// Joins and indexes flows, and replaces the slots of each operation with its origins.
    pub(crate) fn joined(workspace: &Workspace, parts: Vec<Flows>) -> Flows {
        let (mut all, mut operations) = (Flows::default(), Vec::new());
        for part in parts {
            all.into.extend(part.into);
            operations.extend(part.operations);
        }
        all.into.sort_unstable();
        all.into.dedup();
        all.into.shrink_to_fit();
        let reversed = all.into.iter().map(|(to, from)| (from.clone(), to.clone()));
        all.out_of = reversed.collect();
        all.out_of.sort_unstable();

        operations.sort_by_key(|operation| (operation.node, operation.subject));
        operations.shrink_to_fit();
        for (at, operation) in (0..).zip(&mut operations) {
            let slots = std::mem::take(&mut operation.origins);
            let span = workspace.body(operation.body).span;
            let sources = reachable(workspace, span, &all.into, slots);
            operation.origins = all.roots(sources.unwrap_or_default(), Some(operation.primitive));
            for origin in &operation.origins {
                all.operations_by_origin
                    .entry(origin.clone())
                    .or_default()
                    .push(at);
            }
        }
        Flows { operations, ..all }
    }

    fn flow(&mut self, to: &Origin, from: &[Origin]) {
        let others = from.iter().filter(|from| *from != to);
        self.into
            .extend(others.map(|from| (to.clone(), from.clone())));
    }

    fn store(&mut self, target: Node<'_>, from: &[Origin]) {
        if from.is_empty() {
            return;
        }
        let mut targets = slots(target, None);
        // A container that is still empty has no known content, but its variable is a slot.
        targets.extend(
            target
                .binding()
                .map(|binding| Origin::Variable(binding.id())),
        );
        for to in targets {
            self.flow(&to, from);
        }
    }

    fn bind(&mut self, binding: Node<'_>) {
        let outermost = binding
            .ancestors()
            .take_while(|node| node.kind() == NodeKind::Pattern);
        let tuple = outermost.filter(|node| node.name().is_empty()).last();
        let position =
            tuple.and_then(|tuple| tuple.children().position(|part| part.contains(binding)));
        if let Some(value) = matched_value(binding).filter(|value| !is_message(*value)) {
            let position = position.and_then(|at| u32::try_from(at).ok());
            self.flow(&Origin::Variable(binding.id()), &slots(value, position));
        }
    }

    fn returns(&mut self, function: Node<'_>, value: Option<Node<'_>>) {
        let id = function.id().function;
        for value in value.map(results).unwrap_or_default() {
            if value.kind() != NodeKind::Tuple {
                self.flow(&Origin::Returned(id, None), &slots(value, None));
                continue;
            }
            for (at, part) in (0..).zip(value.children()) {
                self.flow(&Origin::Returned(id, Some(at)), &slots(part, None));
            }
        }
    }

    fn build(&mut self, node: Node<'_>) {
        let owner = node.builds().unwrap_or_default();
        for (at, part) in node.children().enumerate() {
            let (field, value) = match part.kind() {
                NodeKind::FieldValue => (part.name().into(), part.child(0).unwrap_or(part)),
                _ => (Name::from(at.to_string()), part),
            };
            self.flow(&Origin::Stored(class_of(owner, field)), &slots(value, None));
        }
    }

    fn pass(&mut self, call: Node<'_>) {
        let targets = call.targets();
        let functions = targets.iter().filter(|target| target.part == 0);
        for target in functions {
            for (at, arg) in (1..).zip(call.children()) {
                let function = target.function;
                self.flow(
                    &Origin::Variable(NodeId { function, at }),
                    &slots(arg, None),
                );
            }
        }
        if !targets.is_empty() {
            return;
        }

        if let (Some(set), Some(_)) = (call.receiver(), call.spawned()) {
            let is_set = set.primitive() == Some(Primitive::Task);
            let task = is_set.then(|| Origin::Made(call.id(), Primitive::Task));
            return self.store(set, task.as_slice());
        }
        let given: Vec<Origin> = call.args().flat_map(|arg| slots(arg, None)).collect();
        match call.receiver() {
            Some(container) if is_store(call.name()) => self.store(container, &given),
            _ if call.value().is_some() || call.name() == "drop" => {}
            _ => self.flow(&Origin::Outside, &given),
        }
    }

    /// Returns the slots among `all` that can hold this kind, and into which nothing flows.
    fn roots(&self, all: BTreeSet<Origin>, kind: Option<Primitive>) -> Vec<Origin> {
        let is_end = |kind| matches!(kind, Primitive::Sender | Primitive::Receiver);
        let is_root = |slot: &Origin| match slot {
            Origin::Made(_, own) => {
                kind.is_none_or(|kind| kind == *own || (is_end(kind) && is_end(*own)))
            }
            Origin::Returned(..) => false,
            _ => next(&self.into, slot).next().is_none(),
        };
        let roots: Vec<Origin> = all.iter().filter(|slot| is_root(slot)).cloned().collect();
        if !roots.is_empty() {
            return roots;
        }
        all.into_iter()
            .filter(|slot| matches!(slot, Origin::Stored(_)))
            .collect()
    }
}

/// Returns the class of a field, or of a static if `owner` is empty.
pub(crate) fn class_of(owner: Name, field: Name) -> LockClass {
    if owner.is_empty() {
        LockClass::Static(field)
    } else {
        LockClass::Field { owner, field }
    }
}

fn next<'a>(edges: &'a [(Origin, Origin)], slot: &'a Origin) -> impl Iterator<Item = &'a Origin> {
    let first = edges.partition_point(|(start, _)| start < slot);
    edges[first..]
        .iter()
        .take_while(move |(start, _)| start == slot)
        .map(|(_, end)| end)
}

/// Returns the slots that the sorted `edges` lead to, or `None` if there are too many.
fn reachable(
    workspace: &Workspace,
    at: Span,
    edges: &[(Origin, Origin)],
    mut open: Vec<Origin>,
) -> Option<BTreeSet<Origin>> {
    let mut seen = BTreeSet::new();
    while let Some(slot) = open.pop() {
        if !may_go_on(workspace, (seen.len(), MAX_SLOTS), "origins of values", at) {
            return None;
        }
        if !seen.contains(&slot) {
            open.extend(next(edges, &slot).cloned());
            seen.insert(slot);
        }
    }
    Some(seen)
}

/// Returns the expressions that may yield the value of `node`.
fn results(node: Node<'_>) -> Vec<Node<'_>> {
    match node.kind() {
        NodeKind::Block | NodeKind::Arm => node.last_child().map(results).unwrap_or_default(),
        NodeKind::If | NodeKind::Match => node.children().skip(1).flat_map(results).collect(),
        NodeKind::Call if matches!(node.name(), "Ok" | "Some") => {
            node.children().flat_map(results).collect()
        }
        _ => vec![node],
    }
}

/// Returns `true` if the value of `node` comes out of a channel or task, and is not that primitive.
fn is_message(node: Node<'_>) -> bool {
    let is_carrier = |node: Node<'_>| {
        matches!(
            node.primitive(),
            Some(Primitive::Receiver | Primitive::Task)
        )
    };
    let is_iterated = node
        .parent()
        .is_some_and(|parent| matches!(parent.kind(), NodeKind::For | NodeKind::SelectArm));
    let takes = ["recv", "next", "join", "iter"]
        .iter()
        .any(|word| node.name().contains(word));
    match node.kind() {
        NodeKind::Await => node.child(0).is_some_and(is_carrier),
        NodeKind::MethodCall if takes => node.receiver().is_some_and(is_carrier),
        _ => is_iterated && is_carrier(node),
    }
}

/// Returns the slots that the primitives in a value come from. If the value is a tuple, `position`
/// selects one element.
fn slots(node: Node<'_>, position: Option<u32>) -> Vec<Origin> {
    if let (Some(class), None) = (node.stored_in(), position) {
        return vec![Origin::Stored(class)];
    }
    let first = || {
        node.child(0)
            .map(|base| slots(base, position))
            .unwrap_or_default()
    };
    match node.kind() {
        NodeKind::Variable => {
            let own = node.binding().map(|binding| Origin::Variable(binding.id()));
            let has_content =
                node.value().is_some() || node.definition().is_some_and(may_hold_primitive);
            let own = own.filter(|_| has_content);
            node.stored_in()
                .map(Origin::Stored)
                .or(own)
                .into_iter()
                .collect()
        }
        NodeKind::Field | NodeKind::Path if node.stored_in().is_some() => slots(node, None),
        NodeKind::Await if is_message(node) => Vec::new(),
        NodeKind::Await | NodeKind::Try => first(),
        NodeKind::Field | NodeKind::Index if node.value().is_some() => first(),
        NodeKind::Block | NodeKind::If | NodeKind::Match => {
            let values = results(node).into_iter();
            values.flat_map(|value| slots(value, position)).collect()
        }
        NodeKind::Tuple => {
            let parts = (0..).zip(node.children());
            let chosen = parts.filter(|(at, _)| position.is_none_or(|position| position == *at));
            chosen.flat_map(|(_, part)| slots(part, None)).collect()
        }
        NodeKind::Macro if matches!(node.name(), "vec" | "pin") => {
            node.children().flat_map(|part| slots(part, None)).collect()
        }
        NodeKind::Call | NodeKind::MethodCall => call_slots(node, position),
        _ => Vec::new(),
    }
}

/// Returns `true` if a variable of unknown type that is bound to `value` may hold a primitive.
fn may_hold_primitive(value: Node<'_>) -> bool {
    value.own_descendants().any(|node| node.value().is_some())
}

fn call_slots(call: Node<'_>, position: Option<u32>) -> Vec<Origin> {
    let made = call.content().map(|kind| Origin::Made(call.id(), kind));
    if call.spawned().is_some() {
        return vec![Origin::Made(call.id(), Primitive::Task)];
    }
    let targets = call.targets();
    if !targets.is_empty() {
        let functions = targets
            .iter()
            .filter(|target| target.part == 0 && made.is_some());
        let positions = [None].into_iter().chain(position.map(Some));
        let returned = functions.flat_map(|target| {
            positions
                .clone()
                .map(|at| Origin::Returned(target.function, at))
        });
        return returned.collect();
    }

    // `collect` and `unzip` may yield a type that is unknown, so they keep what they were given.
    let keeps = made.is_some()
        || matches!(
            call.name(),
            "collect" | "unzip" | "map" | "into_iter" | "iter"
        );
    if !keeps || is_message(call) || call.builds().is_some() {
        return Vec::new();
    }
    let given = |part: Node<'_>| match part.kind() {
        NodeKind::Closure => part
            .last_child()
            .map(|value| slots(value, position))
            .unwrap_or_default(),
        _ => slots(part, position),
    };
    let found: Vec<Origin> = match call.receiver() {
        Some(receiver) => {
            let closures = call.args().filter(|arg| arg.kind() == NodeKind::Closure);
            [receiver]
                .into_iter()
                .chain(closures)
                .flat_map(given)
                .collect()
        }
        None => call.children().flat_map(given).collect(),
    };
    let is_container =
        call.primitive().is_none() && call.children().next().is_none() && call.name() == "new";
    if found.is_empty() && call.kind() == NodeKind::Call && !is_container {
        return made.into_iter().collect();
    }
    found
}
