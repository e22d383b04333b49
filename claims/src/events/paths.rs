//! Decides whether every path through a trace has its events in a required order.
//!
//! A path carries the number of required events that it has passed since the obligation began. An
//! empty `Option` or collection excuses the event on its content: with no handle, there is nothing
//! to join.

use std::collections::{BTreeMap, BTreeSet};

use interlock_source::internal::NodeFacts;
use interlock_source::{Node, NodeId, NodeKind};

use super::qualifiers::is_spawn;
use super::roles::{is_error_exit, is_tried};
use super::{Event, EventName, Trace};

/// An order of named events.
pub(crate) struct Order {
    /// The event that starts the obligation, or `None` for the entry.
    pub(crate) after: Option<EventName>,
    pub(crate) require: Vec<EventName>,
    /// The event that ends it, or `None` for the return.
    pub(crate) before: Option<EventName>,
}

/// A place that a path reaches too early.
pub(crate) struct Breach<'t> {
    pub(crate) at: Node<'t>,
    /// The index of the required event that is missing.
    pub(crate) missing: usize,
}

/// The progress of the paths that reach a point. A path without an obligation has passed all events.
type States = BTreeSet<usize>;

/// A node in one frame.
type Position = (usize, NodeId);

struct Search<'a, 't> {
    trace: &'a Trace<'t>,
    order: &'a Order,
    starts: BTreeSet<Position>,
    required: Vec<BTreeSet<Position>>,
    ends: BTreeSet<Position>,
    /// The frames of the calls that lead to one of these events.
    callees: BTreeMap<Position, usize>,
    /// The expressions from which the object of a required event is taken.
    containers: Vec<(usize, Node<'t>)>,
    /// The jumps whose target has not been reached yet.
    jumps: Vec<(Node<'t>, States)>,
    /// The states that have reached the start of each loop, so that nested loops settle together.
    loop_heads: BTreeMap<Position, States>,
    breach: Option<Breach<'t>>,
}

/// Returns the first place at which a path breaks the order.
pub(crate) fn breach<'t>(trace: &Trace<'t>, order: &Order) -> Option<Breach<'t>> {
    let position = |event: Event<'_, 't>| (event.data().frame, event.node().id());
    let positions =
        |name: &EventName| BTreeSet::from_iter(trace.meeting(name).into_iter().map(position));
    let mut search = Search {
        trace,
        order,
        starts: order.after.as_ref().map(positions).unwrap_or_default(),
        required: order.require.iter().map(positions).collect(),
        ends: order.before.as_ref().map(positions).unwrap_or_default(),
        callees: BTreeMap::new(),
        containers: Vec::new(),
        jumps: Vec::new(),
        loop_heads: BTreeMap::new(),
        breach: None,
    };
    for call in order
        .events()
        .flat_map(|name| trace.meeting(name))
        .flat_map(Event::callers)
    {
        search
            .callees
            .extend(call.data().callee.map(|frame| (position(call), frame)));
    }
    for event in order.require.iter().flat_map(|name| trace.meeting(name)) {
        for step in [event].into_iter().chain(event.callers()) {
            let parts = step.containers().into_iter();
            search
                .containers
                .extend(parts.map(|part| (step.data().frame, part)));
        }
    }

    let at_entry = if order.after.is_some() {
        order.require.len()
    } else {
        0
    };
    search.task(0, trace.frames.first()?.root, States::from([at_entry]));
    search.breach
}

impl Order {
    /// Reads the names of an `order` check.
    pub(crate) fn parse(after: Option<&str>, require: &[String], before: Option<&str>) -> Order {
        Order {
            after: after.map(EventName::parse),
            require: require.iter().map(|name| EventName::parse(name)).collect(),
            before: before.map(EventName::parse),
        }
    }

    pub(crate) fn events(&self) -> impl Iterator<Item = &EventName> {
        self.after.iter().chain(&self.require).chain(&self.before)
    }

    /// Returns `true` if an event has an object. Without one, a manifest means the order of calls.
    pub(crate) fn names_object(&self) -> bool {
        self.events().any(|name| name.object.is_some())
    }
}

impl<'t> Search<'_, 't> {
    /// Follows code that nothing comes after.
    fn task(&mut self, frame: usize, code: Node<'t>, states: States) {
        let n_jumps = self.jumps.len();
        let states = self.sequence(frame, code.children(), states);
        let last = code.last_child().and_then(Node::last_child).unwrap_or(code);
        let exits = self
            .jumps
            .split_off(n_jumps)
            .into_iter()
            .chain([(last, states)]);
        if self.order.before.is_none() {
            exits.for_each(|(exit, states)| self.demand(exit, &states));
        }
    }

    fn demand(&mut self, at: Node<'t>, states: &States) {
        if let Some(&missing) = states
            .first()
            .filter(|n_passed| **n_passed < self.required.len())
        {
            self.breach.get_or_insert(Breach { at, missing });
        }
    }

    fn sequence(
        &mut self,
        frame: usize,
        nodes: impl IntoIterator<Item = Node<'t>>,
        states: States,
    ) -> States {
        nodes
            .into_iter()
            .fold(states, |states, node| self.run(frame, node, states))
    }

    fn run(&mut self, frame: usize, node: Node<'t>, states: States) -> States {
        let n_jumps = self.jumps.len();
        let mut states = match node.kind() {
            _ if states.is_empty() => return states,
            NodeKind::If | NodeKind::Match | NodeKind::Select | NodeKind::Let => {
                self.branches(frame, node, states)
            }
            _ if node.is_loop() => self.repeat(frame, node, states),
            NodeKind::Operator if matches!(node.name(), "&&" | "||") => {
                let tested = self.sequence(frame, node.child(0), states);
                &self.sequence(frame, node.child(1), tested.clone()) | &tested
            }
            NodeKind::Closure | NodeKind::Async => {
                let ran = &self.sequence(frame, node.children(), states.clone())
                    | &self.land(n_jumps, |_| true);
                let must_run = node.kind() == NodeKind::Async
                    || node
                        .parent()
                        .is_some_and(|call| is_spawn(call) || self.unpacks(frame, call));
                if must_run { ran } else { &ran | &states }
            }
            _ if is_spawn(node) => {
                // A task cannot meet its spawner's obligation, but it runs after what has happened.
                let inherited = if self.order.before.is_some() {
                    states.clone()
                } else {
                    States::from([self.required.len()])
                };
                self.task(frame, node, inherited);
                states
            }
            _ => self.sequence(frame, node.children(), states),
        };
        states.extend(self.land(n_jumps, |jump| jump.jump_target() == Some(node)));
        states = self.pass(frame, node, states);

        match node.kind() {
            NodeKind::Try if !self.is_failure_of_start(frame, node) => {
                self.jumps.push((node, states.clone()))
            }
            _ if super::conditions::is_jump(node) => {
                self.jumps.push((node, std::mem::take(&mut states)))
            }
            _ if node.is_diverging_macro() => states.clear(),
            _ => {}
        }
        states
    }

    /// Applies the event at a node, and runs the function that it calls.
    fn pass(&mut self, frame: usize, node: Node<'t>, mut states: States) -> States {
        let position = (frame, node.id());
        if self.ends.contains(&position) {
            self.demand(node, &states);
        }
        if let Some(&callee) = self.callees.get(&position) {
            let n_jumps = self.jumps.len();
            states = self.run(callee, self.trace.frames[callee].root, states);
            let leaves_caller = |jump: Node<'t>| {
                is_tried(node) && (jump.kind() == NodeKind::Try || is_error_exit(jump))
            };
            states.extend(self.land(n_jumps, |jump| !leaves_caller(jump)));
        }
        let advance = |n_passed: usize| match self.required.get(n_passed) {
            Some(next) if next.contains(&position) => n_passed + 1,
            _ if self.starts.contains(&position) => 0,
            _ => n_passed,
        };
        states.into_iter().map(advance).collect()
    }

    fn branches(&mut self, frame: usize, node: Node<'t>, states: States) -> States {
        let n_tests = usize::from(node.kind() != NodeKind::Select);
        let tested = self.sequence(frame, node.children().take(n_tests), states);
        let unpacks = self.unpacks(frame, node);
        let tests_for_empty = node.kind() == NodeKind::If
            && node
                .child(0)
                .is_some_and(|test| matches!(test.name(), "is_none" | "is_empty"));
        let mut states = States::new();
        for (idx, branch) in node.children().skip(n_tests).enumerate() {
            let is_empty_case = match node.kind() {
                NodeKind::Match => branch
                    .child(0)
                    .is_some_and(|pattern| pattern.name() == "None"),
                _ => idx == usize::from(!tests_for_empty),
            };
            if !(unpacks && is_empty_case) {
                states.extend(self.run(frame, branch, tested.clone()));
            }
        }
        if node.child(n_tests).is_none()
            || node.kind() == NodeKind::If
                && node.child(2).is_none()
                && (!unpacks || tests_for_empty)
        {
            states.extend(tested);
        }
        states
    }

    fn repeat(&mut self, frame: usize, node: Node<'t>, mut states: States) -> States {
        let header = node.child(0).filter(|_| node.kind() != NodeKind::Loop);
        if node.kind() == NodeKind::For {
            states = self.sequence(frame, header, states);
        }
        states.extend(
            self.loop_heads
                .remove(&(frame, node.id()))
                .unwrap_or_default(),
        );
        loop {
            let n_jumps = self.jumps.len();
            let tested = self.sequence(
                frame,
                header.filter(|_| node.kind() == NodeKind::While),
                states.clone(),
            );
            let mut ran = self.sequence(frame, node.last_child(), tested.clone());
            ran.extend(self.land(n_jumps, |jump| {
                jump.kind() == NodeKind::Continue && jump.jump_target() == Some(node)
            }));
            if ran.is_subset(&states) {
                self.loop_heads.insert((frame, node.id()), states);
                return match header {
                    None => States::new(),
                    // After a `break`, the other elements have not had their event.
                    Some(_)
                        if self.unpacks(frame, node)
                            && !self.jumps[n_jumps..]
                                .iter()
                                .any(|(jump, _)| jump.jump_target() == Some(node)) =>
                    {
                        ran
                    }
                    Some(_) => tested,
                };
            }
            states.extend(ran);
        }
    }

    /// Takes the jumps after the first `n_jumps` that arrive here, and returns their states.
    fn land(&mut self, n_jumps: usize, arrives: impl Fn(Node<'t>) -> bool) -> States {
        let arrived = self.jumps.extract_if(n_jumps.., |(jump, _)| arrives(*jump));
        arrived.flat_map(|(_, states)| states).collect()
    }

    /// Returns `true` if a branch, loop or call takes the object of a required event out of a value.
    fn unpacks(&self, frame: usize, node: Node<'t>) -> bool {
        node.child(0).is_some_and(|tested| match tested.kind() {
            NodeKind::Matches => self.unpacks(frame, tested),
            NodeKind::MethodCall if matches!(tested.name(), "is_some" | "is_none" | "is_empty") => {
                self.unpacks(frame, tested)
            }
            _ => self
                .containers
                .iter()
                .any(|(own, part)| *own == frame && part.is_same_expression(tested)),
        })
    }

    /// Returns `true` for a `?` on the event that starts the obligation, which then has not happened.
    fn is_failure_of_start(&self, frame: usize, question: Node<'t>) -> bool {
        question
            .descendants()
            .any(|part| self.starts.contains(&(frame, part.id())))
    }
}
