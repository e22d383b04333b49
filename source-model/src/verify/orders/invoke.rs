//! Applies events and calls to the state of a path.

use std::collections::BTreeMap;
use std::rc::Rc;

use super::code::{Kind, Output, Var};
use super::events::{AFTER, BEFORE, Mask, required};
use super::paths::{Entry, Found, Frame, Machine, Query, Summary, bind};
use super::state::{Instance, Lazy, Location, Open, SiteId, State, Value, merged};
use super::{Breach, MAY_FULFIL, OrderDoubt, OrderStep};
use crate::verify::prover::Subject;

/// The depth of nested expressions, through all calls, at which no further call is followed.
const DEPTH_MAX: usize = 250;

impl Machine<'_> {
    /// Returns the breaches on the paths through a function, and through the future it returns.
    pub(super) fn root(&mut self, function: u32) -> Vec<Found> {
        let Some(routine) = self.program.functions.get(&function) else {
            return Vec::new();
        };
        let instance = Instance {
            function,
            marking: self.marks.map(|_| 0),
        };
        self.frame = Frame {
            instance,
            ..Frame::default()
        };
        let n_done = (self.order.after.is_none() && !self.order.require.is_empty()).then_some(0);
        let entry = (
            instance,
            routine.parts.len() - 1,
            BTreeMap::new(),
            Vec::new(),
            n_done,
        );
        let Some(summary) = self.summary(entry) else {
            return Vec::new();
        };
        self.frame.found = summary.found.clone();

        let (id, mut exits) = ((instance, routine.implicit), Vec::new());
        for state in summary.exits.iter().cloned() {
            let value = state.value.clone();
            exits.extend(self.poll(id, &value, state));
        }
        for state in exits.iter().filter(|_| self.order.before.is_none()) {
            let span = state
                .open
                .and_then(|open| open.origin)
                .unwrap_or(routine.span);
            self.breach(state, None, self.step(span, "the function can return"));
            self.overlap(self.location(id), BEFORE, state);
        }
        std::mem::take(&mut self.frame.found)
    }

    /// Records a breach if the obligation is open. `reached` is the event at `at`, if there is one.
    pub(super) fn breach(&mut self, state: &State, reached: Option<&str>, mut at: OrderStep) {
        let Some(open) = state.open else { return };
        let missing = &self.order.require[open.n_done];
        let event = reached.unwrap_or(missing).to_owned();
        at.message += &format!(" without `{missing}`");
        if let Some(after) = &self.order.after {
            at.message += &format!(" after `{after}`");
        }
        let steps = state.steps.iter().map(|step| (**step).clone()).collect();
        let doubt = state
            .other_build
            .as_deref()
            .or(state.doubt.as_deref())
            .cloned();
        self.record(Found {
            breach: Breach {
                at,
                event,
                steps,
                doubt,
            },
            open,
        });
    }

    fn record(&mut self, found: Found) {
        let key = |found: &Found| {
            (
                found.breach.at.span,
                found.breach.doubt.is_some(),
                found.open,
            )
        };
        if !self
            .frame
            .found
            .iter()
            .any(|known| key(known) == key(&found))
        {
            self.frame.found.push(found);
        }
    }

    /// Returns the step for a site, which may lie in another function.
    pub(super) fn step_at(&self, id: SiteId, message: impl Into<String>) -> OrderStep {
        self.step_to(self.location(id), message)
    }

    pub(super) fn step_to(&self, location: Location, message: impl Into<String>) -> OrderStep {
        OrderStep {
            span: location.span,
            item: self.program.functions[&location.function].path,
            message: message.into(),
            callee: None,
        }
    }

    /// Returns the doubt about a site, unless the user has declared it harmless.
    pub(super) fn doubt(&self, id: SiteId, message: &str) -> Option<Rc<OrderDoubt>> {
        let site = self.site(id);
        let path = site
            .paths
            .first()
            .copied()
            .filter(|_| site.words.is_empty());
        self.doubt_about(
            id,
            Subject::Call {
                name: site.name,
                path,
            },
            message,
        )
    }

    /// Returns the doubt about a site that may be a required event. No assumption removes it.
    pub(super) fn lasting_doubt(&self, id: SiteId) -> Rc<OrderDoubt> {
        self.unassumable(id, MAY_FULFIL)
    }

    pub(super) fn unassumable(&self, id: SiteId, why: &str) -> Rc<OrderDoubt> {
        let (name, path) = (self.site(id).name, None);
        Rc::new(OrderDoubt {
            at: self.step_at(id, why),
            subject: Subject::Call { name, path },
            is_assumable: false,
        })
    }

    pub(super) fn doubt_about(
        &self,
        id: SiteId,
        subject: Subject,
        message: &str,
    ) -> Option<Rc<OrderDoubt>> {
        let at = self.step_at(id, message);
        (!(self.is_assumed)(&subject)).then(|| {
            Rc::new(OrderDoubt {
                at,
                subject,
                is_assumable: true,
            })
        })
    }

    /// Applies the events in `mask` that one expression is.
    pub(super) fn fire(&mut self, location: Location, mask: Mask, state: &mut State) {
        let order = self.order;
        let see = |machine: &mut Self, name: &str| {
            let step = machine.step_to(location, format!("`{name}` happens here"));
            machine.seen.insert(step.clone());
            machine.n_effects += 1;
            Rc::new(step)
        };
        self.reached |= mask;
        self.n_begun += usize::from(mask & AFTER != 0);
        self.n_ended += usize::from(mask & BEFORE != 0);
        self.overlap(location, mask, state);
        if let Some(name) = order.before.as_ref().filter(|_| mask & BEFORE != 0) {
            see(self, name);
            self.breach(
                state,
                Some(name),
                self.step_to(location, format!("`{name}` is reached")),
            );
            state.close();
        }
        let next = state.n_done();
        for (at, name) in order.require.iter().enumerate() {
            let step = (mask & required(at) != 0).then(|| see(self, name));
            if let (Some(step), Some(open), true) = (step, &mut state.open, next == Some(at)) {
                open.n_done += 1;
                state.note(|| step);
            }
        }
        if let Some(name) = order.after.as_ref().filter(|_| mask & AFTER != 0) {
            let step = see(self, name);
            self.reopen(location, state);
            state.note(|| step);
        }
        if state.n_done() == Some(order.require.len()) {
            self.note_fulfilled(state);
            state.close();
        }
    }

    fn note_fulfilled(&mut self, state: &State) {
        let via = state.open.and_then(|open| open.via);
        self.fulfilled
            .extend(via.map(|via| (self.frame.instance.function, via)));
    }

    pub(super) fn reopen(&mut self, location: Location, state: &mut State) {
        self.n_opened += 1;
        state.open_at(location.span, self.order);
    }

    /// Applies code that is not followed, and that may reach the events in `mask` in any order.
    pub(super) fn guess(
        &mut self,
        id: SiteId,
        mask: Mask,
        why: &str,
        mut state: State,
    ) -> Vec<State> {
        let may_fulfil = state
            .n_done()
            .is_some_and(|n_done| mask & required(n_done) != 0);
        let Some(doubt) = (mask != 0).then(|| self.doubt(id, why)).flatten() else {
            if may_fulfil {
                state.doubt(&self.lasting_doubt(id));
            }
            return vec![state];
        };
        self.n_effects += 1;
        self.n_ended += usize::from(mask & BEFORE != 0);
        self.overlap(self.location(id), mask, &state);
        let mut states = Vec::new();
        if mask & AFTER != 0 {
            let mut opened = state.clone();
            self.reopen(self.location(id), &mut opened);
            opened.doubt(&doubt);
            states.push(opened);
        }
        if let Some(name) = self.order.before.as_ref().filter(|_| mask & BEFORE != 0) {
            for mut early in states.iter().chain([&state]).cloned() {
                early.doubt(&doubt);
                self.breach(
                    &early,
                    Some(name),
                    self.step_at(id, format!("`{name}` may be reached")),
                );
            }
        }
        if may_fulfil {
            state.doubt(&doubt);
        }
        states.push(state);
        states
    }

    pub(super) fn implicit_calls(&mut self, states: Vec<State>) -> Vec<State> {
        let mask = self.frame.implicit;
        if mask == 0 {
            return states;
        }
        let id = (self.frame.instance, self.routine().implicit);
        let why = "this function runs a `Drop`, operator or conversion that can reach an event";
        self.each(states, |machine, state| machine.guess(id, mask, why, state))
    }

    pub(super) fn each(
        &mut self,
        states: Vec<State>,
        mut run: impl FnMut(&mut Self, State) -> Vec<State>,
    ) -> Vec<State> {
        merged(states.into_iter().flat_map(|state| run(self, state)))
    }

    /// Returns the summary of a body, or `None` if the call is recursive or too deep.
    fn summary(&mut self, entry: Entry) -> Option<Rc<Summary>> {
        if let Some(known) = self.summaries.get(&entry) {
            return known.clone();
        }
        if self.depth > DEPTH_MAX {
            return None;
        }
        self.summaries.insert(entry.clone(), None);
        let (instance, part, facts, arguments, n_done) = entry.clone();
        let routine = &self.program.functions[&instance.function];
        let (part, counts) = (
            &routine.parts[part],
            (self.n_effects, (self.n_opened, self.n_ended)),
        );
        let n_begun = self.n_begun;
        self.followed.insert(routine.path);

        let open = n_done.map(|n_done| Open {
            n_done,
            ..Open::default()
        });
        let mut state = State {
            open,
            facts,
            ..State::default()
        };
        for (pattern, value) in part.params.iter().zip(arguments) {
            bind(pattern, value, &mut state);
        }
        let implicit = self.events.implicit(&routine.sites[routine.implicit]);
        let frame = Frame {
            instance,
            unit_idx: part.unit_idx,
            implicit,
            ..Frame::default()
        };
        let outer = std::mem::replace(&mut self.frame, frame);
        let mut exits = match part.returns {
            Some(future) => self.closure(future, vec![state]),
            None => self.eval(routine.units[part.unit_idx].body.at(part.code), vec![state]),
        };
        exits.append(&mut self.frame.returns);
        for state in &mut exits {
            state.stack.clear();
            state.facts.clear();
            state.choices.clear();
            state.excused = 0;
        }
        let exits = merged(self.implicit_calls(exits));

        let summary = Rc::new(Summary {
            exits,
            found: std::mem::replace(&mut self.frame, outer).found,
            has_events: self.n_effects != counts.0,
            ends: self.ends_since(counts.1),
            begins: self.n_begun != n_begun,
        });
        self.summaries.insert(entry, Some(Rc::clone(&summary)));
        Some(summary)
    }

    /// Runs the body of a function, closure or async block at a site.
    pub(super) fn enter(
        &mut self,
        id: SiteId,
        (instance, part, captures): (Instance, usize, BTreeMap<Var, Value>),
        arguments: &[Value],
        state: State,
    ) -> Vec<State> {
        let function = instance.function;
        let given = arguments.iter().chain(captures.values());
        let mask = given.fold(self.events.of_target(function), |all, value| {
            all | value.mask()
        });
        let entry = (instance, part, captures, arguments.to_vec(), state.n_done());
        let Some(summary) = self.summary(entry) else {
            let why = "this call is recursive or too deeply nested";
            return self.guess(id, mask, why, state.yielding(Value::Unknown));
        };
        self.n_effects += usize::from(summary.has_events);
        self.n_opened += usize::from(summary.ends & AFTER != 0);
        self.n_ended += usize::from(summary.ends & BEFORE != 0);
        self.n_begun += usize::from(summary.begins);
        self.overlap(self.location(id), summary.ends, &state);
        if summary.ends & AFTER == 0 && summary.exits.iter().any(|exit| exit.open.is_none()) {
            self.note_fulfilled(&state);
        }

        let routine = &self.program.functions[&function];
        let via = (part + 1 == routine.parts.len()).then_some(function);
        let call = via.map(|_| {
            Rc::new(OrderStep {
                callee: Some(routine.path),
                ..self.step_at(id, format!("calls `{}`", routine.path))
            })
        });
        for mut found in summary.found.iter().cloned() {
            let breach = &mut found.breach;
            breach.doubt = state
                .other_build
                .as_deref()
                .cloned()
                .or(breach.doubt.take());
            if let (None, Some(open)) = (found.open.origin, state.open) {
                let earlier = state.steps.iter().map(|step| (**step).clone());
                let mut steps: Vec<OrderStep> = earlier.chain(breach.steps.drain(..)).collect();
                if via.is_some() {
                    let outer = self.step_at(id, breach.at.message.clone());
                    let inner = std::mem::replace(&mut breach.at, outer);
                    steps.push(OrderStep {
                        message: "the call leads here".to_owned(),
                        ..inner
                    });
                }
                breach.steps = steps;
                breach.doubt = breach.doubt.take().or(state.doubt.as_deref().cloned());
                found.open = Open {
                    via: via.or(found.open.via),
                    ..open
                };
            }
            self.record(found);
        }

        let resume = |exit: &State| {
            let mut next = state.clone().yielding(exit.value.clone());
            next.other_build = next.other_build.or(exit.other_build.clone());
            match (exit.open, &mut next.open) {
                (
                    Some(Open {
                        origin: None,
                        n_done,
                        ..
                    }),
                    Some(open),
                ) => open.n_done = n_done,
                (open, _) => {
                    next.close();
                    let origin = via.is_some().then_some(self.site(id).span);
                    next.open = open.map(|inner| Open {
                        origin: origin.or(inner.origin),
                        via: via.or(inner.via),
                        ..inner
                    });
                }
            }
            exit.tasks
                .iter()
                .for_each(|(id, task)| next.start(*id, *task));
            exit.doubt.iter().for_each(|doubt| next.doubt(doubt));
            for step in call
                .iter()
                .filter(|_| !exit.steps.is_empty())
                .chain(&exit.steps)
            {
                next.note(|| Rc::clone(step));
            }
            next
        };
        summary.exits.iter().map(resume).collect()
    }

    /// Evaluates a call. The work of a future is left for its poll.
    pub(super) fn call(&mut self, id: SiteId, values: &[Value], state: State) -> Vec<State> {
        let site = self.site(id);
        let (own, is_future) = (self.events.of_site(site), self.program.is_future(site));
        let is_async = |target: &u32| self.program.functions[target].is_async;
        let is_later = match site.kind {
            Kind::Own => site.targets.iter().any(is_async),
            Kind::Foreign => is_future,
            _ => false,
        };
        if is_later {
            return vec![state.yielding(Value::lazy(id, Lazy::Pending(id, values.to_vec()), own))];
        }
        if !is_future || site.kind != Kind::Own {
            return self.run(id, values, false, state);
        }

        let mut states = self.dispatch(id, state, |machine, target, state| {
            machine.body(id, target, values, state)
        });
        let paths = site
            .targets
            .iter()
            .map(|target| &self.program.functions[target].paths);
        let named = paths.fold(self.events.named(&site.paths), |all, paths| {
            all | self.events.named(paths)
        });
        let polls = self.events.of_hidden(&site.polls);
        for state in &mut states {
            let inner = match std::mem::take(&mut state.value) {
                known @ (Value::Lazy(..) | Value::Inert | Value::Task(_)) => known,
                _ => Value::lazy(id, Lazy::Lost(id), polls),
            };
            state.value = Value::lazy(id, Lazy::Returned(id, inner), named);
        }
        states
    }

    /// Runs a call to its end. The future that it returns is polled if `is_polled`.
    pub(super) fn run(
        &mut self,
        id: SiteId,
        values: &[Value],
        is_polled: bool,
        state: State,
    ) -> Vec<State> {
        let site = self.site(id);
        let named = self.events.named(&site.paths);
        let states = if site.kind == Kind::Own {
            self.dispatch(id, state, |machine, target, state| {
                let routine = &machine.program.functions[&target];
                machine.around(
                    machine.location(id),
                    named | machine.events.named(&routine.paths),
                    state,
                    |machine, state| {
                        let states = machine.body(id, target, values, state);
                        if !is_polled || routine.is_async {
                            return states;
                        }
                        machine.each(states, |machine, state| {
                            machine.poll(id, &state.value.clone(), state)
                        })
                    },
                )
            })
        } else {
            self.around(self.location(id), named, state, |machine, state| {
                let why = match site.words.is_empty() {
                    true => "this call may run a trait implementation that can reach an event",
                    false => "this is not resolved, and may be or reach an event of the order",
                };
                let states = machine.guess(id, machine.events.guessed(site), why, state);
                machine.each(states, |machine, state| machine.library(id, values, state))
            })
        };
        if site.output == Output::Never {
            Vec::new()
        } else {
            states
        }
    }

    /// Applies the events that a call is: `before` when it starts, and the others when it ends.
    pub(super) fn around(
        &mut self,
        location: Location,
        mask: Mask,
        mut state: State,
        inside: impl FnOnce(&mut Self, State) -> Vec<State>,
    ) -> Vec<State> {
        self.fire(location, mask & BEFORE, &mut state);
        let mut states = inside(self, state);
        for state in &mut states {
            self.fire(location, mask & !BEFORE, state);
        }
        states
    }

    fn body(&mut self, id: SiteId, target: u32, values: &[Value], state: State) -> Vec<State> {
        let callee = self.callee(id, target);
        let has_events = self.events.reach.contains_key(&target)
            && (self.query == Query::Order || callee.marking.is_some());
        if !has_events && values.iter().all(|value| value.mask() == 0) {
            return vec![state.yielding(Value::Unknown)];
        }
        let routine = &self.program.functions[&target];
        let subject = Subject::Call {
            name: self.site(id).name,
            path: Some(routine.path),
        };
        let is_harmless = (self.is_assumed)(&subject);
        let n_found = self.frame.found.len();
        let fallback = (is_harmless && state.doubt.is_none()).then(|| state.clone());
        let mut states = self.enter(
            id,
            (callee, routine.parts.len() - 1, BTreeMap::new()),
            values,
            state,
        );
        // An assumption removes the doubts inside the callee, but no definite path.
        if let Some(state) = fallback {
            let new = self.frame.found.split_off(n_found).into_iter();
            self.frame
                .found
                .extend(new.filter(|found| found.breach.doubt.is_none()));
            let origin = state.open.map(|open| open.origin);
            let is_new = |exit: &State| exit.open.map(|open| open.origin) != origin;
            for exit in states
                .iter_mut()
                .filter(|exit| exit.doubt.is_some() && is_new(exit))
            {
                *exit = state.clone().yielding(Value::Unknown);
            }
            for exit in &mut states {
                exit.tasks.clone_from(&state.tasks);
            }
        }
        states
    }

    /// Runs each target of a call. A result is definite only if all targets have it.
    pub(super) fn dispatch(
        &mut self,
        id: SiteId,
        state: State,
        mut run: impl FnMut(&mut Self, u32, State) -> Vec<State>,
    ) -> Vec<State> {
        let targets = &self.site(id).targets;
        if let [only] = targets[..] {
            return run(self, only, state);
        }
        let outer = std::mem::take(&mut self.frame.found);
        let results = targets.iter().map(|target| {
            let states = run(self, *target, state.clone());
            (states, std::mem::take(&mut self.frame.found))
        });
        let results: Vec<(Vec<State>, Vec<Found>)> = results.collect();
        self.frame.found = outer;

        let is_definite = |found: &Found| found.breach.doubt.is_none();
        let all_breach = results
            .iter()
            .all(|(_, found)| found.iter().any(is_definite));
        let is_common = |state: &State| {
            let is_like = |other: &State| other.n_done() == state.n_done() && other.doubt.is_none();
            results.iter().all(|(states, _)| states.iter().any(is_like))
        };
        let doubt = self.doubt(id, "the implementations that this call may run differ");
        let mut all = Vec::new();
        for (states, found) in &results {
            for mut found in found.iter().cloned() {
                if !all_breach {
                    let Some(doubt) = &doubt else { continue };
                    found.breach.doubt.get_or_insert_with(|| (**doubt).clone());
                }
                self.record(found);
            }
            for mut exit in states.iter().cloned() {
                match &doubt {
                    _ if is_common(&exit) => {}
                    Some(doubt) => exit.doubt(doubt),
                    None if state.open.is_some() => exit.doubt(&self.lasting_doubt(id)),
                    None => exit.close(),
                }
                all.push(exit);
            }
        }
        merged(all)
    }
}
