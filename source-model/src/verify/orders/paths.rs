//! The automaton of an order, and the tests that split the states of its paths.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use super::code::{Pattern, Program, Routine, Site, Var};
use super::events::{Events, Mask};
use super::marks::Marks;
use super::state::{Instance, Location, Open, SiteId, State, Value};
use super::{Breach, DeclaredOrder, OrderStep};
use crate::base::span::Span;
use crate::body::typed::ExprId;
use crate::syntax::ir::Name;
use crate::verify::prover::Subject;

/// The question for which paths are followed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Query {
    /// Does every path keep the order? Any code that may run can have its events.
    Order,
    /// Does some path have one event after another? The events are reached through the calls that
    /// their markings list, so no other call is a doubt.
    Sequence,
}

/// A breach, with its relation to the function that is being followed.
#[derive(Clone, Debug)]
pub(super) struct Found {
    pub(super) breach: Breach,
    pub(super) open: Open,
}

/// A body, the values of its captures and arguments, and the progress of the obligation on entry.
pub(super) type Entry = (
    Instance,
    usize,
    BTreeMap<Var, Value>,
    Vec<Value>,
    Option<usize>,
);

/// The effect of a body for one entry.
#[derive(Debug)]
pub(super) struct Summary {
    pub(super) exits: Vec<State>,
    pub(super) found: Vec<Found>,
    pub(super) has_events: bool,
    /// The `after` and `before` events that the body may pass.
    pub(super) ends: Mask,
    /// `true` if the body passes an `after` event that is no guess.
    pub(super) begins: bool,
}

/// The paths that have left the expressions of the body that is being followed.
#[derive(Default)]
pub(super) struct Frame {
    pub(super) instance: Instance,
    pub(super) unit_idx: usize,
    pub(super) returns: Vec<State>,
    /// The pending jumps, each with its target and `true` for a `continue`.
    pub(super) jumps: Vec<(ExprId, bool, State)>,
    pub(super) found: Vec<Found>,
    /// The events that the function may reach without naming a callee.
    pub(super) implicit: Mask,
}

/// The automaton of one order, and the summaries computed so far.
pub(super) struct Machine<'a> {
    pub(super) program: &'a Program,
    pub(super) order: &'a DeclaredOrder,
    pub(super) query: Query,
    pub(super) marks: Option<&'a Marks>,
    pub(super) events: Events<'a>,
    pub(super) is_assumed: &'a dyn Fn(&Subject) -> bool,
    /// The summaries. `None` marks one that is being computed.
    pub(super) summaries: BTreeMap<Entry, Option<Rc<Summary>>>,
    pub(super) frame: Frame,
    /// The number of nested expressions that are being followed, through all calls.
    pub(super) depth: usize,
    /// The number of events and jumps so far. A branch without any is left out of a path's steps.
    pub(super) n_effects: usize,
    /// The number of `after` events so far.
    pub(super) n_opened: usize,
    /// The number of `after` events so far that are no guesses.
    pub(super) n_begun: usize,
    /// The number of `before` events so far.
    pub(super) n_ended: usize,
    /// The number of thread scopes that are being followed.
    pub(super) n_scopes: usize,
    /// The functions that fulfil an obligation which a callee left open, each with that callee.
    pub(super) fulfilled: BTreeSet<(u32, u32)>,
    pub(super) reached: Mask,
    pub(super) seen: BTreeSet<OrderStep>,
    pub(super) followed: BTreeSet<Name>,
}

/// Splits states into those whose value may match the pattern and those whose value may not.
/// `source` is the variable that gave the value, which learns the outcome.
pub(super) fn test(
    pattern: &Pattern,
    source: Option<Var>,
    states: Vec<State>,
) -> (Vec<State>, Vec<State>) {
    let (mut matched, mut failed) = (Vec::new(), Vec::new());
    let learn = |mut state: State, tag: Option<bool>| {
        if let (Some(tag), Value::Unknown) = (tag, &state.value) {
            state.value = Value::Tag(tag);
            if let Some(variable) = source {
                state.set(variable, Value::Tag(tag));
            }
        }
        state
    };
    for mut state in states {
        if let Some(variants) = &pattern.variants {
            let fits = match &state.value {
                Value::Variant(own) if variants.any_of.iter().all(|it| it.0 == own.0) => {
                    Some(variants.any_of.contains(own))
                }
                _ => None,
            };
            if fits != Some(true) || !variants.is_total {
                failed.push(state.clone());
            }
            if let ([only], Some(variable), Value::Unknown) =
                (&variants.any_of[..], source, &state.value)
            {
                state.set(variable, Value::Variant(*only));
            }
            bind(pattern, Value::Unknown, &mut state);
            matched.extend((fits != Some(false)).then_some(state));
            continue;
        }
        let fits = match (pattern.tag, &state.value) {
            (Some(wanted), Value::Tag(own)) => Some(wanted == *own),
            (Some(_), _) => None,
            (None, _) => Some(true),
        };
        if fits != Some(true) || !pattern.is_total {
            let opposite = pattern.tag.filter(|_| pattern.is_total).map(|tag| !tag);
            failed.push(learn(state.clone(), opposite));
        }
        if fits != Some(false) {
            let mut state = learn(state, pattern.tag);
            let value = state.value.clone();
            bind(pattern, value, &mut state);
            matched.push(state);
        }
    }
    (matched, failed)
}

pub(super) fn bind(pattern: &Pattern, value: Value, state: &mut State) {
    state
        .facts
        .retain(|variable, _| !pattern.bound.contains(variable));
    state
        .choices
        .retain(|(variable, _), _| !pattern.bound.contains(variable));
    if let Some(variable) = pattern.whole {
        state.set(variable, value);
    }
}

/// Splits states by the tag of their value: first `true`, then `false`.
pub(super) fn split(source: Option<Var>, states: Vec<State>) -> (Vec<State>, Vec<State>) {
    test(&Pattern::of_tag(true), source, states)
}

impl<'a> Machine<'a> {
    pub(super) fn new(
        program: &'a Program,
        order: &'a DeclaredOrder,
        is_assumed: &'a dyn Fn(&Subject) -> bool,
    ) -> Machine<'a> {
        Machine::asking(program, Query::Order, order, None, is_assumed)
    }

    pub(super) fn asking(
        program: &'a Program,
        query: Query,
        order: &'a DeclaredOrder,
        marks: Option<&'a Marks>,
        is_assumed: &'a dyn Fn(&Subject) -> bool,
    ) -> Machine<'a> {
        Machine {
            program,
            order,
            query,
            marks,
            events: Events::of(program, query, order, marks),
            is_assumed,
            summaries: BTreeMap::new(),
            frame: Frame::default(),
            depth: 0,
            n_effects: 0,
            n_opened: 0,
            n_begun: 0,
            n_ended: 0,
            n_scopes: 0,
            fulfilled: BTreeSet::new(),
            reached: 0,
            seen: BTreeSet::new(),
            followed: BTreeSet::new(),
        }
    }

    pub(super) fn routine(&self) -> &'a Routine {
        &self.program.functions[&self.frame.instance.function]
    }

    pub(super) fn site(&self, (instance, at): SiteId) -> &'a Site {
        &self.program.functions[&instance.function].sites[at]
    }

    pub(super) fn location(&self, id: SiteId) -> Location {
        Location {
            function: id.0.function,
            span: self.site(id).span,
        }
    }

    pub(super) fn step(&self, span: Span, message: impl Into<String>) -> OrderStep {
        OrderStep {
            span,
            item: self.routine().path,
            message: message.into(),
            callee: None,
        }
    }
}
