//! Runs closures and futures where they are called, polled, raced or spawned.

use std::rc::Rc;

use super::code::{Kind, Yields};
use super::events::BEFORE;
use super::paths::{Machine, Query, split};
use super::state::{Lazy, SiteId, State, Value, mask_of, yielding};
use crate::project::behaviours::Behaviour;

impl Machine<'_> {
    /// Applies what a function outside the workspace does with its operands.
    pub(super) fn library(&mut self, id: SiteId, values: &[Value], mut state: State) -> Vec<State> {
        let (unknown, site) = (Value::Unknown, self.site(id));
        let (first, last) = (
            values.first().unwrap_or(&unknown),
            values.last().unwrap_or(&unknown),
        );
        let mask = mask_of(values);
        if site.name == "join" {
            state.join(first);
        }
        let states = match site.kind {
            Kind::Selects { runs_on, yields } if first.mask() == 0 => {
                let closure = values.get(1).unwrap_or(&unknown);
                return self.combinator(
                    id,
                    (runs_on, yields),
                    closure,
                    state.yielding(first.clone()),
                );
            }
            Kind::Constructor if mask == 0 => {
                return vec![state.yielding(site.variant.map_or(unknown, Value::Variant))];
            }
            Kind::Wraps if first.is_constant() => vec![state],
            Kind::Wraps => return vec![state.yielding(first.clone())],
            Kind::Races => {
                let future = values
                    .iter()
                    .find(|value| value.mask() != 0)
                    .unwrap_or(last);
                return vec![state.yielding(Value::lazy(id, Lazy::Raced(future.clone()), 0))];
            }
            _ if mask == 0 => vec![state],
            Kind::Drops => vec![state],
            Kind::Adapts => {
                return vec![state.yielding(Value::lazy(id, Lazy::Chain(values.to_vec()), 0))];
            }
            Kind::Blocks => return self.poll(id, last, state),
            Kind::CallsOnce => return self.call_once(id, last, state),
            Kind::Spawns => return self.spawn(id, values, state),
            Kind::Visits => self.visit(id, values, state),
            Kind::Foreign
                if self.program.is_future(site)
                    && site.words.is_empty()
                    && Behaviour::JoinsArguments.has_name(&site.name) =>
            {
                return self.join(
                    id,
                    values,
                    Behaviour::StopsAtError.has_name(&site.name),
                    state,
                );
            }
            _ if self.query == Query::Sequence => self.escape(id, values, state),
            _ => {
                let kept = Value::lazy(id, Lazy::Lost(id), mask);
                return yielding(self.escape(id, values, state), &kept);
            }
        };
        yielding(states, &unknown)
    }

    /// Runs a method of `Option`, `Result` or `bool` on the state's value.
    fn combinator(
        &mut self,
        id: SiteId,
        (runs_on, yields): (bool, [Yields; 2]),
        closure: &Value,
        state: State,
    ) -> Vec<State> {
        let (holds, fails) = split(None, vec![state]);
        let mut all = Vec::new();
        for (tag, mut states) in [(true, holds), (false, fails)] {
            if tag == runs_on {
                states = self.each(states, |machine, state| {
                    machine.apply(id, closure, &[], state)
                });
            }
            match yields[usize::from(tag)] {
                Yields::Closure => all.extend(states),
                Yields::Panic => {}
                kind => {
                    let value = if kind == Yields::Same {
                        Value::Tag(tag)
                    } else {
                        Value::Unknown
                    };
                    all.extend(yielding(self.escape_results(id, states), &value));
                }
            }
        }
        all
    }

    pub(super) fn escape_results(&mut self, id: SiteId, states: Vec<State>) -> Vec<State> {
        self.each(states, |machine, state| {
            let result = state.value.clone();
            machine.escape(id, &[result], state)
        })
    }

    /// Applies closures and futures that are handed to code that is not followed.
    pub(super) fn escape(&mut self, id: SiteId, values: &[Value], state: State) -> Vec<State> {
        let mask = mask_of(values);
        let why = "a closure or future that can reach an event is handed on here";
        if self.query == Query::Order || mask == 0 {
            return self.guess(id, mask, why, state);
        }

        // Like a task, the code keeps the sequence of its own events, and runs after those so far.
        // Only its place among the later events is unknown.
        let (earlier, doubt) = (state.open, self.unassumable(id, why));
        let mut states = self.spawn(id, values, state);
        for state in states.iter_mut().filter(|state| state.open != earlier) {
            state.doubt(&doubt);
        }
        yielding(states, &Value::Unknown)
    }

    /// Calls a value.
    pub(super) fn apply(
        &mut self,
        id: SiteId,
        value: &Value,
        arguments: &[Value],
        state: State,
    ) -> Vec<State> {
        let Value::Lazy(lazy, mask, _) = value else {
            return yielding(self.escape(id, arguments, state), &Value::Unknown);
        };
        match &**lazy {
            Lazy::Part(instance, part, captures) if !self.is_future(value) => {
                self.enter(id, (*instance, *part, captures.clone()), arguments, state)
            }
            Lazy::Item(site) => self.call(*site, arguments, state),
            Lazy::Chain(closures) => self.visit(id, closures, state),
            Lazy::Lost(site) => {
                let mask = arguments
                    .iter()
                    .fold(*mask, |all, value| all | value.mask());
                let why = "this closure or future is stored, and may reach an event";
                self.guess(*site, mask, why, state.yielding(value.clone()))
            }
            _ => yielding(
                self.escape(id, std::slice::from_ref(value), state),
                &Value::Unknown,
            ),
        }
    }

    fn is_future(&self, value: &Value) -> bool {
        let Value::Lazy(lazy, ..) = value else {
            return false;
        };
        match &**lazy {
            Lazy::Part(instance, part, _) => {
                self.program.functions[&instance.function].parts[*part].is_future
            }
            Lazy::Item(_) | Lazy::Chain(_) => false,
            _ => true,
        }
    }

    /// Polls a value to its end.
    pub(super) fn poll(&mut self, id: SiteId, value: &Value, mut state: State) -> Vec<State> {
        let Value::Lazy(lazy, ..) = value else {
            state.join(value);
            return vec![state.yielding(Value::Unknown)];
        };
        match &**lazy {
            Lazy::Part(instance, part, captures) if self.is_future(value) => {
                self.enter(id, (*instance, *part, captures.clone()), &[], state)
            }
            Lazy::Pending(site, values) => self.run(*site, values, true, state),
            Lazy::Returned(site, inner) => {
                let named = self.events.named(&self.site(*site).paths);
                self.dispatch(*site, state, |machine, target, state| {
                    let named = named
                        | machine
                            .events
                            .named(&machine.program.functions[&target].paths);
                    machine.around(machine.location(*site), named, state, |machine, state| {
                        machine.poll(id, inner, state)
                    })
                })
            }
            Lazy::Marked(location, events, inner) => {
                self.around(*location, *events, state, |machine, state| {
                    machine.poll(id, inner, state)
                })
            }
            Lazy::Raced(inner) => {
                let done = yielding(self.poll(id, inner, state.clone()), &Value::Tag(true));
                let mut late = self.detach(id, &inner.cut_short(id, BEFORE), state);
                for state in &mut late {
                    state.note(|| Rc::new(self.step_at(id, "the time limit cancels this future")));
                }
                [done, yielding(late, &Value::Tag(false))].concat()
            }
            Lazy::Lost(_) => yielding(self.apply(id, value, &[], state), &Value::Unknown),
            _ => yielding(
                self.escape(id, std::slice::from_ref(value), state),
                &Value::Unknown,
            ),
        }
    }

    pub(super) fn detach_all(
        &mut self,
        id: SiteId,
        values: &[Value],
        mut states: Vec<State>,
    ) -> Vec<State> {
        for value in values.iter().filter(|value| value.mask() != 0) {
            states = self.each(states, |machine, state| machine.detach(id, value, state));
        }
        states
    }

    /// Runs a task or a cancelled future. It can start or break an obligation of the code that goes
    /// on here, but cannot fulfil one.
    fn detach(&mut self, id: SiteId, value: &Value, mut state: State) -> Vec<State> {
        let n_opened = self.n_opened;
        let exits = if self.is_future(value) {
            self.poll(id, value, state.clone())
        } else {
            let states = self.apply(id, value, &[], state.clone());
            self.each(states, |machine, state| {
                machine.poll(id, &state.value.clone(), state)
            })
        };
        for (id, task) in exits.iter().flat_map(|exit| &exit.tasks) {
            state.may_run(*id, *task);
        }
        let origin = state.open.map(|open| open.origin);
        let is_new = |exit: &State| exit.open.is_some_and(|open| Some(open.origin) != origin);
        let mut states: Vec<State> = exits.into_iter().filter(is_new).collect();

        // Without a `before`, a task has until its own end for the obligation that it starts.
        let has_time = self.site(id).kind == Kind::Spawns && self.order.before.is_none();
        let why = "this code has the rule's first event, and the required ones may not have \
             followed yet";
        if let Some(doubt) = self
            .doubt(id, why)
            .filter(|_| n_opened != self.n_opened && !has_time)
        {
            let mut midway = state.clone();
            self.reopen(self.location(id), &mut midway);
            midway.doubt(&doubt);
            states.push(midway);
        }
        let mut states = yielding(states, &state.value);
        states.push(state);
        states
    }

    /// Polls futures concurrently. Any two of them may end in either order.
    pub(super) fn join(
        &mut self,
        id: SiteId,
        futures: &[Value],
        is_try: bool,
        state: State,
    ) -> Vec<State> {
        let mut all = Vec::new();
        for (at, future) in futures.iter().enumerate() {
            let others = [&futures[..at], &futures[at + 1..]].concat();
            let midway = self.detach_all(id, &others, vec![state.clone()]);
            let done = self.each(midway, |machine, state| machine.poll(id, future, state));
            if is_try {
                let failed = self.detach_all(id, &others, split(None, done).1);
                all.extend(yielding(failed, &Value::Tag(false)));
            }
        }
        for ordered in [
            Vec::from_iter(futures),
            Vec::from_iter(futures.iter().rev()),
        ] {
            let mut states = vec![state.clone()];
            for future in ordered {
                states = self.each(states, |machine, state| machine.poll(id, future, state));
                if is_try {
                    states = split(None, states).0;
                }
            }
            all.extend(yielding(
                states,
                &if is_try {
                    Value::Tag(true)
                } else {
                    Value::Unknown
                },
            ));
        }
        all
    }
}
