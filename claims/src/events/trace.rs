//! Lists the events of a function, and of the functions that it calls or spawns.

use std::cell::{OnceCell, RefCell};
use std::collections::BTreeMap;

use interlock_source::internal::{Sequence, may_go_on};
use interlock_source::{Function, Name, Node, NodeId, NodeKind, Trees, Workspace};

use super::conditions::{Condition, EarlyExit, constant, is_jump};
use super::excuses::containers;
use super::naming::{Naming, Renames, UNKNOWN, is_declared};
use super::parts::Parts;
use super::qualifiers::Circumstance;
use super::roles::{Operation, Role, is_dropped, is_logged, operation, stronger};
use crate::Place;
use crate::manifest::EventName;

/// The most calls in a row that a trace follows. A function's events end there by definition.
pub(super) const DEPTH_MAX: usize = 4;

/// The most calls that a trace follows in all, nearest first.
const N_FRAMES_MAX: usize = 400;

/// The events of one function.
pub(crate) struct Trace<'t> {
    pub(crate) workspace: &'t Workspace,
    pub(super) trees: &'t Trees<'t>,
    /// The function itself, and then one frame for each call that is followed.
    pub(super) frames: Vec<Frame<'t>>,
    /// The events by frame, each frame's in the order of evaluation.
    events: Vec<EventData<'t>>,
    renames: Renames,
    /// `true` if calls were left out for the budget.
    pub(crate) is_cut: bool,
}

/// A function as one call runs it.
pub(super) struct Frame<'t> {
    pub(super) root: Node<'t>,
    /// The calls that lead here, outermost first.
    pub(super) calls: Vec<Node<'t>>,
    /// The index of the last call's event.
    caller: Option<usize>,
    pub(super) exits: OnceCell<Vec<EarlyExit<'t>>>,
    pub(super) branches: RefCell<BTreeMap<NodeId, Vec<Condition<'t>>>>,
}

pub(super) struct EventData<'t> {
    node: Node<'t>,
    pub(super) frame: usize,
    pub(super) operation: Operation<'t>,
    /// The frame of the function that the event calls.
    pub(super) callee: Option<usize>,
    name: OnceCell<EventName>,
    pub(super) circumstances: OnceCell<Vec<Circumstance<'t>>>,
    /// The answers of [`Event::follows`], by the name of the earlier event.
    pub(super) sequences: RefCell<BTreeMap<String, Sequence>>,
}

/// An event of a [`Trace`].
#[derive(Clone, Copy)]
pub(crate) struct Event<'a, 't> {
    pub(super) trace: &'a Trace<'t>,
    pub(super) idx: usize,
}

impl<'t> Trace<'t> {
    /// Returns the events of a function. Test code has none.
    pub(crate) fn of(trees: &'t Trees<'t>, function: &Function) -> Trace<'t> {
        Trace::with_renames(trees, Some(function), Renames::new())
    }

    pub(super) fn with_renames(
        trees: &'t Trees<'t>,
        function: Option<&Function>,
        renames: Renames,
    ) -> Trace<'t> {
        let root = function.and_then(|function| trees.of(*function.bodies.first()?));
        let mut trace = Trace {
            workspace: trees.workspace(),
            trees,
            frames: Vec::from_iter(root.map(|root| Frame::new(root, Vec::new(), None))),
            events: Vec::new(),
            renames,
            is_cut: false,
        };
        let mut frame = 0;
        while frame < trace.frames.len() {
            let first = trace.events.len();
            trace.add_events(frame, trace.frames[frame].root);
            for idx in first..trace.events.len() {
                trace.events[idx].callee = trace.add_callee(idx);
            }
            frame += 1;
        }
        trace
    }

    pub(crate) fn events(&self) -> impl Iterator<Item = Event<'_, 't>> {
        (0..self.events.len()).map(|idx| Event { trace: self, idx })
    }

    /// Returns the events that a manifest means by `name`.
    pub(crate) fn named(&self, name: &EventName) -> Vec<Event<'_, 't>> {
        self.events()
            .filter(|event| event.role() != Role::Value && event.is_named(name))
            .collect()
    }

    /// Returns the events that meet a requirement of `name`.
    pub(crate) fn meeting(&self, name: &EventName) -> Vec<Event<'_, 't>> {
        let mut events = self.named(name);
        if let Some(object) = &name.object
            && let Some(operation) = stronger(&name.operation)
        {
            events.extend(self.named(&EventName::on(operation, object)));
        }
        events
    }

    /// Returns the paths of the functions that were read.
    pub(crate) fn functions(&self) -> impl Iterator<Item = Name> {
        self.frames.iter().map(|frame| frame.root.body().item)
    }

    pub(super) fn naming(&self, frame: usize) -> Naming<'_, 't> {
        Naming {
            calls: &self.frames[frame].calls,
            renames: &self.renames,
        }
    }

    /// Adds the events below `node`, except in code that cannot run.
    fn add_events(&mut self, frame: usize, node: Node<'t>) {
        if node.starts().is_some() && is_dropped(node) {
            return;
        }
        let condition = node.then_branch().and(node.operand());
        let dead_branch = match condition.and_then(|test| constant(self.naming(frame), test)) {
            Some(true) => node.else_branch(),
            Some(false) => node.then_branch(),
            None => None,
        };
        for child in node.children() {
            if Some(child) != dead_branch {
                self.add_events(frame, child);
            }
            if child.kind() == NodeKind::Statement && child.operand().is_some_and(is_jump) {
                break;
            }
        }

        if let Some(operation) =
            operation(node).filter(|operation| !is_logged(node, operation.role))
        {
            self.events.push(EventData {
                node,
                frame,
                operation,
                callee: None,
                name: OnceCell::new(),
                circumstances: OnceCell::new(),
                sequences: RefCell::default(),
            });
        }
    }

    /// Adds a frame for the only function that an event can call, and returns its index.
    fn add_callee(&mut self, idx: usize) -> Option<usize> {
        let event = Some(&self.events[idx]).filter(|event| event.operation.role == Role::Call)?;
        let [target] = event.node.targets()[..] else {
            return None;
        };
        let calls = [&self.frames[event.frame].calls[..], &[event.node]].concat();
        let is_recursive = calls
            .iter()
            .any(|call| call.body().id.function == target.function);
        if target.part != 0 || is_recursive || calls.len() > DEPTH_MAX {
            return None;
        }
        if !may_go_on(
            self.workspace,
            (self.frames.len(), N_FRAMES_MAX),
            "events",
            self.frames[0].root.span(),
        ) {
            self.is_cut = true;
            return None;
        }
        self.frames
            .push(Frame::new(self.trees.of(target)?, calls, Some(idx)));
        Some(self.frames.len() - 1)
    }
}

impl<'t> Frame<'t> {
    fn new(root: Node<'t>, calls: Vec<Node<'t>>, caller: Option<usize>) -> Frame<'t> {
        Frame {
            root,
            calls,
            caller,
            exits: OnceCell::new(),
            branches: RefCell::default(),
        }
    }
}

impl PartialEq for Event<'_, '_> {
    fn eq(&self, other: &Self) -> bool {
        self.idx == other.idx && std::ptr::eq(self.trace, other.trace)
    }
}

impl<'a, 't> Event<'a, 't> {
    pub(super) fn data(self) -> &'a EventData<'t> {
        &self.trace.events[self.idx]
    }

    pub(super) fn frame(self) -> &'a Frame<'t> {
        &self.trace.frames[self.data().frame]
    }

    pub(super) fn naming(self) -> Naming<'a, 't> {
        self.trace.naming(self.data().frame)
    }

    pub(crate) fn node(self) -> Node<'t> {
        self.data().node
    }

    pub(crate) fn role(self) -> Role {
        self.data().operation.role
    }

    /// Returns the number of calls between the traced function and the event.
    pub(crate) fn depth(self) -> usize {
        self.frame().calls.len()
    }

    pub(crate) fn place(self) -> Place {
        Place::new(
            self.trace.workspace,
            self.node().span(),
            &self.node().body().item,
        )
    }

    pub(crate) fn name(self) -> &'a EventName {
        self.data()
            .name
            .get_or_init(|| self.naming().event(self.node(), self.data().operation))
    }

    /// Returns `true` if the event may be the one that `name` means.
    pub(super) fn is_named(self, name: &EventName) -> bool {
        // The operation is compared first, because a whole name costs far more.
        self.data().operation.may_be(name) && self.name().has_subject_of(name)
    }

    /// Returns the name of the object, if the event has a known one.
    pub(crate) fn object(self) -> Option<&'a str> {
        self.name()
            .object
            .as_deref()
            .filter(|object| *object != UNKNOWN)
    }

    /// Returns the object if it is a field or static. Any other is named after its type, which unrelated ones share.
    pub(crate) fn declared_object(self) -> Option<&'a str> {
        self.object().filter(|object| is_declared(object))
    }

    /// Returns the expressions whose whole content the event's object is taken from.
    pub(super) fn containers(self) -> Vec<Node<'t>> {
        self.data()
            .operation
            .subject
            .map(containers)
            .unwrap_or_default()
    }

    /// Returns the calls that lead to the event, innermost first.
    pub(crate) fn callers(self) -> impl Iterator<Item = Event<'a, 't>> {
        let caller = |event: &Event<'a, 't>| {
            Some(Event {
                idx: event.frame().caller?,
                ..*event
            })
        };
        std::iter::successors(caller(&self), caller)
    }

    /// Returns the path of the function that the event calls, if the trace follows it.
    pub(crate) fn callee(self) -> Option<Name> {
        Some(self.trace.frames[self.data().callee?].root.body().item)
    }

    /// Returns the events in the own code of the function that this event calls.
    pub(crate) fn callee_events(self) -> impl Iterator<Item = Event<'a, 't>> {
        let start_of = |frame| {
            self.trace
                .events
                .partition_point(|event| event.frame < frame)
        };
        let range = self
            .data()
            .callee
            .map_or(0..0, |frame| start_of(frame)..start_of(frame + 1));
        range.map(move |idx| Event { idx, ..self })
    }

    /// Returns the synchronising events for which this one stands, the most telling first: itself,
    /// or those near the top of its callee. Almost any call leads to a lock or counter in the end.
    pub(crate) fn effects(self) -> Vec<Event<'a, 't>> {
        let near = self
            .callee_events()
            .filter(|event| event.role() >= Role::Write);
        let far = self
            .callee_events()
            .flat_map(Event::callee_events)
            .filter(|event| event.role().is_signal());
        let mut effects = Vec::from_iter(near.chain(far));
        effects.extend(self.role().synchronises().then_some(self));
        effects.sort_by_key(|event| {
            (
                !event.role().is_signal(),
                event.depth(),
                !event.role().changes_state(),
                std::cmp::Reverse(event.role()),
            )
        });
        effects
    }

    /// Returns the highest role of the event and its [effects](Self::effects).
    pub(crate) fn strength(self) -> Role {
        self.effects()
            .into_iter()
            .map(Event::role)
            .fold(self.role(), Role::max)
    }

    /// Returns `true` if this event is written before `later`, and not in another branch. A future may
    /// run elsewhere, so a rule asks [`Self::follows`].
    pub(crate) fn precedes(self, later: Event<'_, 't>) -> bool {
        let chain = |event: Event<'_, 't>| [&event.frame().calls[..], &[event.node()]].concat();
        let mut pairs = chain(self).into_iter().zip(chain(later));
        pairs
            .find(|(first, second)| first != second)
            .is_some_and(|(first, second)| first.precedes(second))
    }
}
