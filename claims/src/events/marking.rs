//! Marks the nodes that are an order's events. `source-model` then follows the paths between them.

use std::collections::{BTreeMap, BTreeSet};

use interlock_source::internal::{
    Behaviour, LibraryCall, Mark, Marking, Marks, OrderEvent, Sequence, derivation,
    functions_naming, sequence,
};
use interlock_source::{DeclaredOrder, Function, Node, NodeKind, Trees};

use super::Event;
use super::excuses::{absences, tried_result};
use super::naming::{Naming, Renames, may_be_one_object};
use super::roles::{Operation, Role, is_logged, is_polled, operation, stronger};
use crate::base::callee::bare_name;
use crate::manifest::EventName;

/// A function, for all calls that pass it the same objects.
struct Instance<'t> {
    root: Node<'t>,
    /// One chain of calls that leads here, outermost first.
    calls: Vec<Node<'t>>,
    reach: Reach,
    /// The required events in the function's own code, each with the expression of its object.
    required: Vec<(OrderEvent, Option<Node<'t>>)>,
    /// The function's calls, each with the index of a callee.
    callees: Vec<(Node<'t>, usize)>,
}

/// The way in which the checked function may run another.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reach {
    Called,
    /// At most through a destructor, a stored closure or an unresolved call. Only events on fields
    /// and statics count there, because `send on Sender` would mean any channel of the workspace.
    Unseen,
}

/// An argument, as far as the names of the callee's events depend on it.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Argument {
    /// An object that the order names.
    Wanted(String),
    /// Another field or static.
    Other,
    /// A value that is named by its type.
    Local,
}

/// The state of marking one order.
struct Marker<'t> {
    trees: &'t Trees<'t>,
    names: Vec<(OrderEvent, EventName)>,
    /// The instances. Each has the marking with the same index, once it is marked.
    instances: Vec<Instance<'t>>,
    known: BTreeMap<(u32, Vec<Argument>), usize>,
    marks: Marks,
}

/// Returns the events of an order, with their parts in it.
pub(crate) fn names_of(order: &DeclaredOrder) -> Vec<(OrderEvent, EventName)> {
    let after = order.after.iter().map(|name| (OrderEvent::After, name));
    let required = (0..).map(OrderEvent::Required).zip(&order.require);
    let before = order.before.iter().map(|name| (OrderEvent::Before, name));
    let all = after.chain(required).chain(before);
    all.map(|(event, name)| (event, EventName::parse(name)))
        .collect()
}

/// Marks the events of an order in all code that `function` may run. Test code has none.
pub(crate) fn marks_of<'t>(
    trees: &'t Trees<'t>,
    order: &DeclaredOrder,
    function: &Function,
) -> Option<Marks> {
    let mut marker = Marker {
        trees,
        names: names_of(order),
        instances: Vec::new(),
        known: BTreeMap::new(),
        marks: Marks::default(),
    };
    let mut users = BTreeSet::new();
    for (event, name) in names_of(order) {
        match &name.object {
            Some(object) => {
                if let Some(operation) = stronger(&name.operation) {
                    marker.names.push((event, EventName::on(operation, object)));
                }
                if is_declared(object) {
                    users.extend(functions_naming(trees.workspace(), bare_name(object)));
                }
            }
            None if name.operation.contains("::") => marker.marks.callee_events.push(event),
            None => {}
        }
    }

    marker.add_default(trees.of(*function.bodies.first()?)?, Reach::Called);
    marker.mark_new_instances();
    for root in users.into_iter().filter_map(|user| trees.of(user)) {
        marker.add_default(root, Reach::Unseen);
    }
    marker.mark_new_instances();
    marker.excuse_absent_objects();
    Some(marker.marks)
}

impl<'t> Event<'_, 't> {
    /// Decides whether some path starts this event when one named `earlier` is complete.
    pub(super) fn follows(self, earlier: &str) -> Sequence {
        let mut known = self.data().sequences.borrow_mut();
        let answer = known.entry(earlier.to_owned());
        answer
            .or_insert_with(|| self.follows_any(&self.trace.named(&EventName::parse(earlier))))
            .clone()
    }

    fn follows_any(self, earlier: &[Event<'_, 't>]) -> Sequence {
        if earlier.is_empty() {
            return Sequence::Never;
        }
        let frames = &self.trace.frames;
        let mut markings = vec![Marking::default(); frames.len()];
        let firsts = earlier.iter().map(|first| (*first, OrderEvent::After));
        for (event, part) in firsts.chain([(self, OrderEvent::Before)]) {
            let mut frame = event.data().frame;
            markings[frame].add(event.node().id(), part, mark_of(event.node()));
            for call in event.callers() {
                let key = (call.node().id(), frames[frame].root.body().id.function);
                markings[call.data().frame].callees.insert(key, frame);
                frame = call.data().frame;
            }
        }
        let marks = Marks {
            markings,
            ..Marks::default()
        };
        sequence(self.trace.workspace, &marks, frames[0].root.body().id)
    }
}

impl<'t> Marker<'t> {
    fn add(&mut self, root: Node<'t>, calls: Vec<Node<'t>>, reach: Reach) {
        self.instances.push(Instance {
            root,
            calls,
            reach,
            required: Vec::new(),
            callees: Vec::new(),
        });
    }

    /// Adds the instance of a function whose caller is not known.
    fn add_default(&mut self, root: Node<'t>, reach: Reach) {
        let next = self.instances.len();
        if *self
            .marks
            .defaults
            .entry(root.body().id.function)
            .or_insert(next)
            == next
        {
            self.add(root, Vec::new(), reach);
        }
    }

    /// Marks the instances that have no marking yet, and those that they call.
    fn mark_new_instances(&mut self) {
        while let Some(instance) = self.instances.get(self.marks.markings.len()) {
            let (idx, calls) = (self.marks.markings.len(), instance.calls.clone());
            let naming = Naming {
                calls: &calls,
                renames: &Renames::new(),
            };
            self.marks.markings.push(Marking::default());
            for node in instance.root.descendants() {
                if let Some(operation) = operation(node) {
                    self.mark_event(naming, idx, node, operation);
                    self.add_callees(naming, idx, node);
                }
            }
        }
    }

    fn mark_event(
        &mut self,
        naming: Naming<'_, 't>,
        idx: usize,
        node: Node<'t>,
        operation: Operation<'t>,
    ) {
        let (instance, marking) = (&mut self.instances[idx], &mut self.marks.markings[idx]);
        for (event, wanted) in &self.names {
            if operation.role == Role::Value
                || !operation.may_be(wanted)
                || is_logged(node, operation.role)
            {
                continue;
            }
            let name = naming.event(node, operation);
            let counts =
                instance.reach == Reach::Called || name.object.as_deref().is_some_and(is_declared);
            if !counts || !name.has_subject_of(wanted) {
                continue;
            }

            // A call that is matched by its path would otherwise count twice.
            if operation.role != Role::Call || !self.marks.callee_events.contains(event) {
                marking.add(node.id(), *event, mark_of(node));
            }
            match (event, tried_result(node)) {
                (OrderEvent::After, Some(result)) => {
                    marking.add(result.id(), *event, Mark::MayFail)
                }
                (OrderEvent::Required(_), _) => instance.required.push((*event, operation.subject)),
                _ => {}
            }
        }
    }

    fn add_callees(&mut self, naming: Naming<'_, 't>, idx: usize, call: Node<'t>) {
        let (trees, reach) = (self.trees, self.instances[idx].reach);
        for target in call.targets().into_iter().filter(|target| target.part == 0) {
            let arguments =
                Vec::from_iter(call.children().map(|value| self.argument(naming, value)));
            let passes_object = arguments
                .iter()
                .any(|own| matches!(own, Argument::Wanted(_)));
            if reach == Reach::Unseen && !passes_object {
                continue;
            }
            let Some(root) = trees.of(target) else {
                continue;
            };

            let next = self.instances.len();
            let callee = *self
                .known
                .entry((target.function, arguments))
                .or_insert(next);
            if callee == next {
                self.add(root, [naming.calls, &[call]].concat(), reach);
            }
            self.instances[idx].callees.push((call, callee));
            self.marks.markings[idx]
                .callees
                .insert((call.id(), target.function), callee);
        }
    }

    fn argument(&self, naming: Naming<'_, 't>, value: Node<'t>) -> Argument {
        let wanted = || {
            self.names
                .iter()
                .filter_map(|(_, name)| name.object.as_deref())
        };
        match naming.declared_object(value) {
            Some(object) if wanted().any(|own| may_be_one_object(&object, own)) => {
                Argument::Wanted(object)
            }
            // Unless a type can name a wanted object, one instance serves all other arguments.
            None if !wanted().all(|own| own.contains("::")) => Argument::Local,
            _ => Argument::Other,
        }
    }

    /// Marks the paths that lack the object of a required event, or the owner of that object.
    fn excuse_absent_objects(&mut self) {
        let mut callers = vec![Vec::new(); self.instances.len()];
        let mut open = Vec::new();
        for (idx, instance) in self.instances.iter().enumerate() {
            for (call, callee) in &instance.callees {
                callers[*callee].push((idx, *call));
            }
            open.extend(
                instance
                    .required
                    .iter()
                    .map(|(event, object)| (idx, *event, *object)),
            );
        }

        let mut seen = BTreeSet::new();
        while let Some((idx, event, object)) = open.pop() {
            let root = self.instances[idx].root;
            for (node, mark) in object.into_iter().flat_map(|object| absences(root, object)) {
                self.marks.markings[idx].add(node.id(), event, mark);
            }

            let position = object.and_then(parameter_behind);
            if seen.insert((idx, event, position)) {
                for (caller, call) in &callers[idx] {
                    let passed = position.and_then(|position| call.child(position));
                    open.push((*caller, event, passed.or(call.receiver())));
                }
            }
        }
    }
}

/// Returns the position of the function's parameter that a value is taken from.
fn parameter_behind(value: Node<'_>) -> Option<usize> {
    let binding = derivation(value).last()?.binding()?;
    let function = binding
        .parent()
        .filter(|owner| owner.kind() == NodeKind::Function)?;
    function
        .children()
        .position(|parameter| parameter == binding)
}

/// Returns the mark that says when the event at a node happens.
fn mark_of(node: Node<'_>) -> Mark {
    match node.kind() {
        NodeKind::Variable | NodeKind::Field if is_polled(node) => Mark::HappensWhenPolled,
        // `let woken = idle.notified();` comes before the test of a flag so that no signal is lost.
        // The wait for it is another event, `await`.
        _ if node.does(Behaviour::Listens) && !is_polled(node) => Mark::HappensUnpolled,
        _ => Mark::Happens,
    }
}

/// Returns `true` for the name of a field or static.
fn is_declared(object: &str) -> bool {
    object.contains("::")
        || object.starts_with(char::is_uppercase) && !object.contains(char::is_lowercase)
}
