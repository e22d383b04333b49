//! Events that are given as marks on nodes, where a declared order gives the paths of callees.
//!
//! One helper may have an event for one caller only, as `wake(&self.full)` has and
//! `wake(&self.empty)` has not. So a function may be marked several times, and each call selects
//! one of these markings.

use std::collections::BTreeMap;

use super::code::{Kind, Meaning};
use super::events::{AFTER, BEFORE, Mask, required};
use super::paths::{Machine, split};
use super::state::{Instance, Lazy, Location, SiteId, State, Value, merged};
use crate::analysis::typed::NodeId;
use crate::body::typed::{ExprId, ExprRef};

/// The places of an order's events.
#[derive(Clone, Debug, Default)]
pub struct Marks {
    /// The markings. The first is that of the function whose paths are followed.
    pub markings: Vec<Marking>,
    /// The index of each function's marking for the calls that select none.
    pub defaults: BTreeMap<u32, usize>,
    /// The events whose names are also the paths of callees, as in a declared order.
    pub callee_events: Vec<OrderEvent>,
}

/// The events in one function, as some of its callers run it.
#[derive(Clone, Debug, Default)]
pub struct Marking {
    /// The events that each node concerns.
    pub marks: BTreeMap<NodeId, Vec<(OrderEvent, Mark)>>,
    /// The index of the marking that a call selects, by the call and the called function.
    pub callees: BTreeMap<(NodeId, u32), usize>,
}

/// The part that an event plays in an order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum OrderEvent {
    /// The event that starts the obligation.
    After,
    /// The required event at this position.
    Required(usize),
    /// The event by which the obligation must be met.
    Before,
}

/// The relation of a node to an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mark {
    /// The node is the event. For a call that returns a future, the event is that future's run.
    Happens,
    /// The call is the event, although it returns a future.
    HappensUnpolled,
    /// The event is the run of the future that the node yields.
    HappensWhenPolled,
    /// The event has failed, and starts no obligation, if the node yields `Err` or `None`.
    MayFail,
    /// The event has no object if the node yields this value. `None` counts as `false`.
    NoObjectIf(bool),
    /// The event has no object on the paths that enter the node.
    NoObjectInside,
    /// The event has no object if this loop, or this call's closure, does not run at all.
    NoObjectUnlessRun,
}

impl Marking {
    /// Adds a mark to a node.
    pub fn add(&mut self, node: NodeId, event: OrderEvent, mark: Mark) {
        self.marks.entry(node).or_default().push((event, mark));
    }
}

impl Marks {
    /// Returns `true` if some node is marked as this event.
    #[must_use]
    pub fn has(&self, event: OrderEvent) -> bool {
        self.events_by_node()
            .values()
            .any(|events| events & event.bit() != 0)
    }

    /// Returns the events that each node is in any marking.
    pub(super) fn events_by_node(&self) -> BTreeMap<NodeId, Mask> {
        let mut events = BTreeMap::new();
        for (node, marks) in self.markings.iter().flat_map(|marking| &marking.marks) {
            for (event, mark) in marks {
                if matches!(
                    mark,
                    Mark::Happens | Mark::HappensUnpolled | Mark::HappensWhenPolled
                ) {
                    *events.entry(*node).or_default() |= event.bit();
                }
            }
        }
        events
    }
}

impl OrderEvent {
    pub(super) fn bit(self) -> Mask {
        match self {
            OrderEvent::After => AFTER,
            OrderEvent::Required(position) => required(position),
            OrderEvent::Before => BEFORE,
        }
    }
}

impl<'a> Machine<'a> {
    fn marking(&self, instance: Instance) -> Option<&'a Marking> {
        self.marks?.markings.get(instance.marking?)
    }

    /// Returns `function` with the marking that the call at a site selects.
    pub(super) fn callee(&self, id: SiteId, function: u32) -> Instance {
        let selected = || {
            self.marking(id.0)?
                .callees
                .get(&(self.site(id).node?, function))
        };
        let marking = selected()
            .or_else(|| self.marks?.defaults.get(&function))
            .copied();
        Instance { function, marking }
    }

    fn marks_of(&self, instance: Instance, at: ExprId) -> &'a [(OrderEvent, Mark)] {
        let node = NodeId {
            function: instance.function,
            at,
        };
        let marks = self
            .marking(instance)
            .and_then(|marking| marking.marks.get(&node));
        marks.map_or(&[], Vec::as_slice)
    }

    /// Returns the events for which an expression of the current function has the mark.
    pub(super) fn marked(&self, expr: ExprRef<'_>, mark: Mark) -> Mask {
        match self.frame.unit_idx {
            0 => events_with(self.marks_of(self.frame.instance, expr.id), mark),
            _ => 0,
        }
    }

    /// Returns the events for which the call at a site has the mark.
    pub(super) fn marked_site(&self, id: SiteId, mark: Mark) -> Mask {
        let node = self.site(id).node;
        node.map_or(0, |node| events_with(self.marks_of(id.0, node.at), mark))
    }

    /// Evaluates the call `expr`, and applies the events that it is.
    pub(super) fn marked_call(
        &mut self,
        id: SiteId,
        expr: ExprRef<'_>,
        values: &[Value],
        state: State,
    ) -> Vec<State> {
        let events = self.marked(expr, Mark::Happens);
        if events == 0 {
            return self.call(id, values, state);
        }

        let site = self.site(id);
        if self.program.is_future(site)
            && matches!(site.kind, Kind::Own | Kind::Foreign | Kind::Races)
        {
            let states = self.call(id, values, state);
            return self.when_polled(expr, events, states);
        }
        self.around(self.location(id), events, state, |machine, state| {
            machine.call(id, values, state)
        })
    }

    /// Applies the marks of an expression that has just been evaluated.
    pub(super) fn pass_marks(&mut self, expr: ExprRef<'_>, mut states: Vec<State>) -> Vec<State> {
        if self.frame.instance.marking.is_none() {
            return states;
        }

        let mut events = self.marked(expr, Mark::HappensUnpolled);
        if !matches!(self.annotation(expr).meaning, Meaning::Call(_)) {
            events |= self.marked(expr, Mark::Happens);
        }
        if events != 0 {
            for state in &mut states {
                self.fire(self.location_of(expr), events, state);
            }
        }
        states = self.when_polled(expr, self.marked(expr, Mark::HappensWhenPolled), states);

        let [if_true, if_false] = [true, false].map(|tag| self.marked(expr, Mark::NoObjectIf(tag)));
        let may_fail = self.marked(expr, Mark::MayFail) != 0;
        if if_true != 0 || if_false != 0 || may_fail {
            let (holds, mut fails) = split(self.inspected(expr), states);
            if may_fail {
                fails.iter_mut().for_each(State::close);
            }
            states = [self.excuse(if_true, holds), self.excuse(if_false, fails)].concat();
        }

        // The expression may have started an obligation from which the path is excused already.
        for state in &mut states {
            state.skip_excused(self.order);
        }
        merged(states)
    }

    /// Excuses paths from required events that have no object there.
    pub(super) fn excuse(&self, events: Mask, mut states: Vec<State>) -> Vec<State> {
        for state in &mut states {
            state.excused |= events;
            state.skip_excused(self.order);
        }
        states
    }

    /// Makes the run of each state's value, which is a future, the given events.
    fn when_polled(&self, expr: ExprRef<'_>, events: Mask, mut states: Vec<State>) -> Vec<State> {
        if events == 0 {
            return states;
        }
        let id = (self.frame.instance, self.routine().implicit);
        for state in &mut states {
            let future = std::mem::take(&mut state.value);
            state.value = Value::lazy(
                id,
                Lazy::Marked(self.location_of(expr), events, future),
                events,
            );
        }
        states
    }

    fn location_of(&self, expr: ExprRef<'_>) -> Location {
        Location {
            function: self.frame.instance.function,
            span: expr.call_span(),
        }
    }
}

fn events_with(marks: &[(OrderEvent, Mark)], wanted: Mark) -> Mask {
    let such = marks.iter().filter(|(_, mark)| *mark == wanted);
    such.fold(0, |all, (event, _)| all | event.bit())
}
