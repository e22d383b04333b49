//! The state of a path: the progress of the obligation, and the values known on the way.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use super::code::{Var, Variant};
use super::events::{Mask, required};
use super::{DeclaredOrder, OrderDoubt, OrderStep};
use crate::base::span::Span;

/// The depth to which closures and futures inside each other are tracked.
const DEPTH_MAX: u8 = 6;

/// The number of steps kept for a path.
const STEPS_MAX: usize = 12;

/// A site, as its function and its index there.
pub(super) type SiteId = (Instance, usize);

/// A function as a call runs it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Instance {
    pub(super) function: u32,
    /// The index of the marking that the call has selected.
    pub(super) marking: Option<usize>,
}

/// The place of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Location {
    pub(super) function: u32,
    pub(super) span: Span,
}

/// A value, as far as it matters to an order.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Value {
    #[default]
    Unknown,
    /// `true`, `Some` or `Ok`; or their opposites.
    Tag(bool),
    Variant(Variant),
    /// The handle of the task that the site has spawned.
    Task(SiteId),
    /// A closure or future that reaches no event.
    Inert,
    /// A closure or future, with the events that it may reach and its depth.
    Lazy(Rc<Lazy>, Mask, u8),
}

/// Code that runs when a value is called or polled.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Lazy {
    /// A closure or async block: its function, its part and its captures.
    Part(Instance, usize, BTreeMap<Var, Value>),
    /// A function or constructor.
    Item(SiteId),
    /// The future of a call that has not run yet, with its operands.
    Pending(SiteId, Vec<Value>),
    /// The future that a call has returned. The call is an event when the future is polled.
    Returned(SiteId, Value),
    /// A future whose run is the given events.
    Marked(Location, Mask, Value),
    /// A future that may be cancelled.
    Raced(Value),
    /// An iterator with the closures of its adapters.
    Chain(Vec<Value>),
    /// A value that is not tracked since the site.
    Lost(SiteId),
}

impl Value {
    /// Returns `true` for a value that decides branches.
    pub(super) fn is_constant(&self) -> bool {
        matches!(self, Value::Tag(_) | Value::Variant(_))
    }

    pub(super) fn mask(&self) -> Mask {
        match self {
            Value::Lazy(_, mask, _) => *mask,
            _ => 0,
        }
    }

    pub(super) fn code(&self) -> Option<&Lazy> {
        match self {
            Value::Lazy(code, ..) => Some(code),
            _ => None,
        }
    }

    /// Returns a future that is only those of its marked events that are in `kept`. A `recv` that
    /// loses a race has begun, but has received nothing.
    pub(super) fn cut_short(&self, site: SiteId, kept: Mask) -> Value {
        match self.code() {
            Some(Lazy::Marked(at, events, inner)) => {
                let future = Lazy::Marked(*at, events & kept, inner.cut_short(site, kept));
                Value::lazy(site, future, events & kept)
            }
            Some(Lazy::Raced(inner)) => {
                Value::lazy(site, Lazy::Raced(inner.cut_short(site, kept)), 0)
            }
            _ => self.clone(),
        }
    }

    /// Returns the value for code that reaches `own` by itself.
    pub(super) fn lazy(site: SiteId, lazy: Lazy, own: Mask) -> Value {
        let inner: Vec<&Value> = match &lazy {
            Lazy::Part(_, _, captures) => captures.values().collect(),
            Lazy::Pending(_, all) | Lazy::Chain(all) => all.iter().collect(),
            Lazy::Returned(_, one) | Lazy::Marked(_, _, one) | Lazy::Raced(one) => vec![one],
            Lazy::Item(_) | Lazy::Lost(_) => Vec::new(),
        };
        let mask = inner.iter().fold(own, |all, value| all | value.mask());
        let depths = inner.iter().map(|value| match value {
            Value::Lazy(_, _, depth) => depth + 1,
            _ => 0,
        });
        match depths.max().unwrap_or(0) {
            // A closure without events may still call the closures that it is given.
            0 if mask == 0 && !matches!(lazy, Lazy::Part(..) | Lazy::Item(_)) => Value::Inert,
            DEPTH_MAX.. => Value::Lazy(Rc::new(Lazy::Lost(site)), mask, 0),
            depth => Value::Lazy(Rc::new(lazy), mask, depth),
        }
    }
}

/// An obligation that is not fulfilled yet.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Open {
    /// The number of required events that have happened.
    pub(super) n_done: usize,
    /// The event or call that started the obligation. `None` if it was open on entry.
    pub(super) origin: Option<Span>,
    /// The callee that left the obligation open.
    pub(super) via: Option<u32>,
}

/// A spawned task that may still run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Task {
    /// The `after` and `before` events that the task may reach.
    pub(super) ends: Mask,
    /// `true` if several tasks of the site may run, so that one join does not end them all.
    pub(super) is_repeated: bool,
}

/// The state of all paths that agree on the obligation. It keeps the steps of one of them.
#[derive(Clone, Debug, Default)]
pub(super) struct State {
    pub(super) open: Option<Open>,
    /// The code that was not followed, and without which the obligation might not be open.
    pub(super) doubt: Option<Rc<OrderDoubt>>,
    /// The `cfg!` or repeated condition because of which this build may never take the path.
    pub(super) other_build: Option<Rc<OrderDoubt>>,
    /// The required events that have no object on this path through the current body.
    pub(super) excused: Mask,
    /// The value of the last expression.
    pub(super) value: Value,
    /// The operands of the calls that are being evaluated.
    pub(super) stack: Vec<Value>,
    pub(super) facts: BTreeMap<Var, Value>,
    /// The outcomes that the last test of each condition may have had, with the site of that test.
    pub(super) choices: BTreeMap<(Var, u64), (usize, BTreeSet<u64>)>,
    pub(super) tasks: BTreeMap<SiteId, Task>,
    pub(super) steps: Vec<Rc<OrderStep>>,
}

impl State {
    pub(super) fn yielding(self, value: Value) -> State {
        State { value, ..self }
    }

    pub(super) fn n_done(&self) -> Option<usize> {
        self.open.map(|open| open.n_done)
    }

    pub(super) fn close(&mut self) {
        (self.open, self.doubt) = (None, None);
        self.steps.clear();
    }

    pub(super) fn open_at(&mut self, origin: Span, order: &DeclaredOrder) {
        self.close();
        let open = Open {
            origin: Some(origin),
            ..Open::default()
        };
        self.open = (!order.require.is_empty()).then_some(open);
    }

    /// Passes the next required events as long as the path is excused from them.
    pub(super) fn skip_excused(&mut self, order: &DeclaredOrder) {
        while let Some(open) = &mut self.open
            && self.excused & required(open.n_done) != 0
        {
            open.n_done += 1;
            if open.n_done == order.require.len() {
                self.close();
            }
        }
    }

    /// Adds a task that starts while the known ones run.
    pub(super) fn start(&mut self, id: SiteId, task: Task) {
        let is_repeated = task.is_repeated || self.tasks.contains_key(&id);
        self.may_run(
            id,
            Task {
                is_repeated,
                ..task
            },
        );
    }

    /// Adds a task of another path, and returns `true` if that changes the state.
    pub(super) fn may_run(&mut self, id: SiteId, task: Task) -> bool {
        let earlier = self.tasks.get(&id).copied();
        let known = self.tasks.entry(id).or_insert(task);
        known.ends |= task.ends;
        known.is_repeated |= task.is_repeated;
        earlier != Some(*known)
    }

    /// Ends the task whose handle `value` is.
    pub(super) fn join(&mut self, value: &Value) {
        self.tasks
            .retain(|id, task| task.is_repeated || *value != Value::Task(*id));
    }

    pub(super) fn set(&mut self, variable: Var, value: Value) {
        match value {
            Value::Unknown => self.facts.remove(&variable),
            value => self.facts.insert(variable, value),
        };
    }

    pub(super) fn forget_tag(&mut self, variable: Var) {
        if matches!(
            self.facts.get(&variable),
            Some(Value::Tag(_) | Value::Variant(_) | Value::Task(_))
        ) {
            self.facts.remove(&variable);
        }
    }

    /// Adds a step if an obligation is open. A long path keeps its first step and its last ones.
    pub(super) fn note(&mut self, step: impl FnOnce() -> Rc<OrderStep>) {
        if self.open.is_some() {
            if self.steps.len() == STEPS_MAX {
                self.steps.remove(1);
            }
            self.steps.push(step());
        }
    }

    /// Marks an open obligation as resting on code that was not followed.
    pub(super) fn doubt(&mut self, doubt: &Rc<OrderDoubt>) {
        if self.open.is_some() {
            self.doubt.get_or_insert_with(|| Rc::clone(doubt));
        }
    }

    fn agrees_with(&self, other: &State) -> bool {
        let has_events = |(_, value): &(&Var, &Value)| value.mask() != 0;
        self.open == other.open
            && self.excused == other.excused
            && self.doubt.is_some() == other.doubt.is_some()
            && self.other_build.is_some() == other.other_build.is_some()
            && self.value == other.value
            && self.stack == other.stack
            && (self.facts.iter().filter(has_events)).eq(other.facts.iter().filter(has_events))
    }
}

/// Adds a state to a set. States that agree on the obligation keep only their common facts, which
/// bounds the set. Returns the changed member.
pub(super) fn absorb(states: &mut Vec<State>, state: State) -> Option<&State> {
    let Some(at) = states.iter().position(|known| known.agrees_with(&state)) else {
        states.push(state);
        return states.last();
    };
    let (n_facts, facts) = (states[at].facts.len(), &mut states[at].facts);
    facts.retain(|variable, value| state.facts.get(variable) == Some(value));
    let mut is_changed = facts.len() < n_facts;
    states[at].choices.retain(|key, (site, outcomes)| {
        let Some((other, more)) = state.choices.get(key) else {
            is_changed = true;
            return false;
        };
        is_changed |= *other > *site || !more.is_subset(outcomes);
        *site = (*site).max(*other);
        outcomes.extend(more);
        true
    });
    for (id, task) in state.tasks {
        is_changed |= states[at].may_run(id, task);
    }
    is_changed.then(|| &states[at])
}

pub(super) fn merged(all: impl IntoIterator<Item = State>) -> Vec<State> {
    let mut states = Vec::new();
    for state in all {
        absorb(&mut states, state);
    }
    states
}

/// Returns the states with the given value.
pub(super) fn yielding(states: Vec<State>, value: &Value) -> Vec<State> {
    merged(
        states
            .into_iter()
            .map(|state| state.yielding(value.clone())),
    )
}

/// Returns the events that any of the values may reach.
pub(super) fn mask_of(values: &[Value]) -> Mask {
    values.iter().fold(0, |all, value| all | value.mask())
}
