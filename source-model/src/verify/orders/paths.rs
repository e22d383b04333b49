//! Follows the control flow of an outline with the set of states that paths can be in.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use super::code::{Arm, Choice, Code, Pattern, Program, Routine, Site, Var};
use super::events::{Events, Mask};
use super::state::{Lazy, Open, SiteId, State, Value, absorb, merged, yielding};
use super::{Breach, DeclaredOrder, MAY_BE_IMPOSSIBLE, OrderStep};
use crate::base::span::Span;
use crate::syntax::ir::Name;
use crate::verify::prover::Subject;

/// The number of leading operands whose tags a callee learns. Each can triple the states.
const TAGGED_OPERANDS_MAX: usize = 4;

/// A breach, with its relation to the function that is being followed.
#[derive(Clone, Debug)]
pub(super) struct Found {
    pub(super) breach: Breach,
    pub(super) open: Open,
}

/// A body, the values of its captures and arguments, and the progress of the obligation on entry.
pub(super) type Entry = (u32, usize, BTreeMap<Var, Value>, Vec<Value>, Option<usize>);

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
    pub(super) function: u32,
    pub(super) returns: Vec<State>,
    /// The pending jumps, each with its label and `true` for a `continue`.
    pub(super) jumps: Vec<(usize, bool, State)>,
    pub(super) found: Vec<Found>,
    /// The events that the function may reach without naming a callee.
    pub(super) implicit: Mask,
}

/// The automaton of one order, and the summaries computed so far.
pub(super) struct Machine<'a> {
    pub(super) program: &'a Program,
    pub(super) order: &'a DeclaredOrder,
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
/// `source` is the expression that gave the value.
fn test(pattern: &Pattern, source: &Code, states: Vec<State>) -> (Vec<State>, Vec<State>) {
    let (mut matched, mut failed) = (Vec::new(), Vec::new());
    let learn = |mut state: State, tag: Option<bool>| {
        if let (Some(tag), Value::Unknown) = (tag, &state.value) {
            state.value = Value::Tag(tag);
            if let Code::Read(variable) = source {
                state.set(*variable, Value::Tag(tag));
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
            if let ([only], Code::Read(variable), Value::Unknown) =
                (&variants.any_of[..], source, &state.value)
            {
                state.set(*variable, Value::Variant(*only));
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
pub(super) fn split(source: &Code, states: Vec<State>) -> (Vec<State>, Vec<State>) {
    let pattern = Pattern {
        tag: Some(true),
        is_total: true,
        ..Pattern::default()
    };
    test(&pattern, source, states)
}

impl<'a> Machine<'a> {
    pub(super) fn new(
        program: &'a Program,
        order: &'a DeclaredOrder,
        is_assumed: &'a dyn Fn(&Subject) -> bool,
    ) -> Machine<'a> {
        Machine {
            program,
            order,
            events: Events::of(program, order),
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
        &self.program.functions[&self.frame.function]
    }

    pub(super) fn site(&self, (function, at): SiteId) -> &'a Site {
        &self.program.functions[&function].sites[at]
    }

    pub(super) fn step(&self, span: Span, message: impl Into<String>) -> OrderStep {
        OrderStep {
            span,
            item: self.routine().path,
            message: message.into(),
        }
    }

    fn noted(&self, mut states: Vec<State>, span: Span, message: &str) -> Vec<State> {
        for state in &mut states {
            state.note(|| Rc::new(self.step(span, message)));
        }
        states
    }

    /// Returns the states after an expression, each with the expression's value.
    pub(super) fn eval(&mut self, code: &'a Code, states: Vec<State>) -> Vec<State> {
        if states.is_empty() {
            return states;
        }
        self.depth += 1;
        let states = match code {
            Code::Block(first, codes) => self.block(*first, codes, states),
            Code::Branch(span, parts) => self.branch(*span, parts, states),
            Code::Chosen(choice, outcome, code) => {
                let states = self.choose(*choice, *outcome, states);
                self.eval(code, states)
            }
            Code::Match(value, arms) => self.arms(value, arms, states),
            Code::Loop(label, body) => self.repeat(*label, body, states),
            Code::Labelled(..)
            | Code::Break(..)
            | Code::Continue(_)
            | Code::Return(..)
            | Code::Try(..) => self.jump(code, states),
            Code::Call(at, operands)
            | Code::Apply(at, operands)
            | Code::Select(at, operands, _)
            | Code::Join(at, operands, _) => self.operation(code, *at, operands, states),
            Code::Store(at, inner) | Code::OrStored(at, inner) | Code::Await(at, inner) => {
                self.operation(code, *at, std::slice::from_ref(&**inner), states)
            }
            Code::Macro(at, inner, may_return) => self.macro_call(*at, inner, *may_return, states),
            _ => self.value(code, states),
        };
        self.depth -= 1;
        merged(states)
    }

    fn value(&mut self, code: &'a Code, mut states: Vec<State>) -> Vec<State> {
        let function = self.frame.function;
        match code {
            Code::Panic => Vec::new(),
            Code::Tag(tag) => yielding(states, &Value::Tag(*tag)),
            Code::Cfg(at, holds, other) => {
                let mut all = yielding(states.clone(), &Value::Tag(*holds));
                let message = "this condition has another value in another build";
                if let Some(doubt) = self.doubt_about((function, *at), (**other).clone(), message) {
                    states
                        .iter_mut()
                        .for_each(|own| own.other_build = Some(Rc::clone(&doubt)));
                    all.extend(yielding(states, &Value::Tag(!holds)));
                }
                all
            }
            Code::Read(variable) | Code::Lend(variable) => {
                for state in &mut states {
                    state.value = state.facts.get(variable).cloned().unwrap_or_default();
                    if matches!(code, Code::Lend(_)) {
                        state.forget_tag(*variable);
                    }
                }
                states
            }
            Code::Written(variable) => {
                for state in &mut states {
                    state.choices.retain(|(own, _), _| own != variable);
                }
                yielding(states, &Value::Unknown)
            }
            Code::Bind(pattern, value) => {
                let mut states = self.eval(value, states);
                for state in &mut states {
                    bind(pattern, std::mem::take(&mut state.value), state);
                }
                states
            }
            Code::Test(pattern, value) => {
                let (matched, failed) = test(pattern, value, self.eval(value, states));
                [
                    yielding(matched, &Value::Tag(true)),
                    yielding(failed, &Value::Tag(false)),
                ]
                .concat()
            }
            Code::Part(at) => {
                let (routine, part) = (self.routine(), &self.routine().parts[*at]);
                let own = self.events.of_sites(routine, part.sites.clone());
                for state in &mut states {
                    let changed = part.captures.iter().filter(|(_, changes)| **changes);
                    changed.for_each(|(variable, _)| state.forget_tag(*variable));
                    let mut captures = state.facts.clone();
                    captures.retain(|variable, _| part.captures.contains_key(variable));
                    let lazy = Lazy::Part(function, *at, captures);
                    state.value = Value::lazy((function, routine.implicit), lazy, own);
                }
                states
            }
            Code::Item(at) => {
                let id = (function, *at);
                yielding(
                    states,
                    &Value::lazy(id, Lazy::Item(id), self.events.of_site(self.site(id))),
                )
            }
            _ => yielding(states, &Value::Unknown),
        }
    }

    /// Records the outcome of a test. A path on which an equal test had another one is in doubt.
    fn choose(&self, choice: Choice, outcome: Name, mut states: Vec<State>) -> Vec<State> {
        for state in &mut states {
            let now = (choice.site, BTreeSet::from([outcome]));
            if let Some((site, earlier)) = state.choices.insert(choice.key, now)
                && !earlier.contains(&outcome)
                && (choice.is_fixed || site != choice.site)
            {
                let id = (self.frame.function, choice.site);
                state
                    .other_build
                    .get_or_insert_with(|| self.unassumable(id, MAY_BE_IMPOSSIBLE));
            }
        }
        states
    }

    fn block(&mut self, first: Var, codes: &'a [Code], mut states: Vec<State>) -> Vec<State> {
        for code in codes {
            states = self.eval(code, yielding(states, &Value::Unknown));
            states = self.implicit_calls(states);
        }
        for state in &mut states {
            state.facts.retain(|variable, _| *variable < first);
            state.choices.retain(|(variable, _), _| *variable < first);
        }
        states
    }

    fn branch(
        &mut self,
        span: Option<Span>,
        parts: &'a [Code; 3],
        states: Vec<State>,
    ) -> Vec<State> {
        let [condition, then, otherwise] = parts;
        let (mut holds, mut fails) = split(condition, self.eval(condition, states));
        let span = span.filter(|_| !holds.is_empty() && !fails.is_empty());
        if let Some(span) = span {
            holds = self.noted(holds, span, "the path enters this branch");
            fails = self.noted(fails, span, "the path skips this branch");
        }
        let n_effects = self.n_effects;
        let mut states = self.eval(then, holds);
        states.extend(self.eval(otherwise, fails));
        self.without_idle_branch(states, n_effects, |own| Some(own) == span)
    }

    fn without_idle_branch(
        &self,
        mut states: Vec<State>,
        n_effects: usize,
        is_branch: impl Fn(Span) -> bool,
    ) -> Vec<State> {
        for state in states.iter_mut().filter(|_| n_effects == self.n_effects) {
            state.steps.pop_if(|step| is_branch(step.span));
        }
        states
    }

    fn arms(&mut self, value: &'a Code, arms: &'a [Arm], states: Vec<State>) -> Vec<State> {
        let (mut rest, mut all) = (self.eval(value, states), Vec::new());
        let n_effects = self.n_effects;
        for arm in arms {
            let (mut matched, failed) = test(&arm.pattern, value, merged(rest));
            rest = failed;
            if let Some(guard) = &arm.guard {
                matched
                    .iter_mut()
                    .for_each(|own| own.stack.push(own.value.clone()));
                let (mut holds, mut fails) = split(guard, self.eval(guard, matched));
                for state in holds.iter_mut().chain(&mut fails) {
                    state.value = state.stack.pop().unwrap_or_default();
                }
                rest.extend(fails);
                matched = holds;
            }
            let matched = self.noted(matched, arm.span, "the path takes this arm");
            all.extend(self.eval(&arm.body, matched));
        }
        self.without_idle_branch(all, n_effects, |own| arms.iter().any(|arm| arm.span == own))
    }

    /// Removes the pending jumps to a label, and the operands that they leave unfinished.
    fn landed(&mut self, label: (usize, bool), n_operands: usize) -> Vec<State> {
        let jumps = self
            .frame
            .jumps
            .extract_if(.., |(own, is_next, _)| (*own, *is_next) == label);
        let mut states: Vec<State> = jumps.map(|(.., state)| state).collect();
        states
            .iter_mut()
            .for_each(|state| state.stack.truncate(n_operands));
        states
    }

    fn repeat(&mut self, label: usize, body: &'a Code, mut next: Vec<State>) -> Vec<State> {
        let (n_operands, mut known, mut left) = (next[0].stack.len(), Vec::new(), Vec::new());
        while !next.is_empty() {
            let arriving = yielding(next, &Value::Unknown).into_iter();
            let changed = arriving.filter_map(|state| absorb(&mut known, state).cloned());
            next = self.eval(body, changed.collect());
            next.extend(self.landed((label, true), n_operands));
            left.extend(self.landed((label, false), n_operands));
        }
        left
    }

    fn jump(&mut self, code: &'a Code, states: Vec<State>) -> Vec<State> {
        let (leaving, staying) = match code {
            Code::Labelled(label, body) => {
                let n_operands = states[0].stack.len();
                let states = self.eval(body, states);
                return [states, self.landed((*label, false), n_operands)].concat();
            }
            Code::Try(_, value) => {
                let (passed, failed) = split(&Code::Unknown, self.eval(value, states));
                (
                    yielding(failed, &Value::Tag(false)),
                    yielding(passed, &Value::Unknown),
                )
            }
            Code::Break(_, value) | Code::Return(_, value) => {
                (self.eval(value, states), Vec::new())
            }
            _ => (states, Vec::new()),
        };
        self.n_effects += 1;
        match code {
            Code::Return(span, _) | Code::Try(span, _) => {
                let leaving = self.noted(leaving, *span, "the path returns here");
                self.frame.returns.extend(leaving);
            }
            Code::Break(label, _) | Code::Continue(label) => {
                let is_next = matches!(code, Code::Continue(_));
                self.frame
                    .jumps
                    .extend(leaving.into_iter().map(|own| (*label, is_next, own)));
            }
            _ => {}
        }
        staying
    }

    /// Evaluates the operands of `code`, and then `code` itself.
    fn operation(
        &mut self,
        code: &'a Code,
        at: usize,
        operands: &'a [Code],
        mut states: Vec<State>,
    ) -> Vec<State> {
        for (position, operand) in operands.iter().enumerate() {
            states = self.eval(operand, states);
            for state in &mut states {
                state.stack.push(match std::mem::take(&mut state.value) {
                    value if value.is_constant() && position >= TAGGED_OPERANDS_MAX => {
                        Value::Unknown
                    }
                    value => value,
                });
            }
        }

        let (id, mut all) = ((self.frame.function, at), Vec::new());
        if let Code::Select(_, _, arms) = code {
            return self.select(id, arms, states);
        }
        for mut state in merged(states) {
            let values = state.stack.split_off(state.stack.len() - operands.len());
            all.extend(match code {
                Code::Call(..) => self.call(id, &values, state),
                Code::Apply(..) => self.apply(id, &values[0], &values[1..], state),
                Code::Await(..) => self.poll(id, &values[0], state),
                Code::Join(_, _, is_try) => self.join(id, &values, *is_try, state),
                Code::Store(..) => yielding(self.escape(id, &values, state), &Value::Unknown),
                _ if values[0] != Value::Unknown && !values[0].is_constant() => {
                    vec![state.yielding(values[0].clone())]
                }
                _ => {
                    let mask = self.events.guessed(self.site(id));
                    vec![state.yielding(Value::lazy(id, Lazy::Lost(id), mask))]
                }
            });
        }
        all
    }

    /// Runs each handler after its own future, with the other futures cancelled.
    fn select(&mut self, id: SiteId, arms: &'a [Arm], states: Vec<State>) -> Vec<State> {
        let (mut all, n_effects) = (Vec::new(), self.n_effects);
        for (winner, arm) in arms.iter().enumerate() {
            let mut won = Vec::new();
            for mut state in states.iter().cloned() {
                let mut futures = state.stack.split_off(state.stack.len() - arms.len());
                let future = futures.remove(winner);
                for state in self.detach_all(id, &futures, vec![state]) {
                    // A cancelled future may also have run after the winner's events.
                    let done = self.poll(id, &future, state);
                    won.extend(self.detach_all(id, &futures, done));
                }
            }
            let won = test(&arm.pattern, &Code::Unknown, won).0;
            let won = self.noted(merged(won), arm.span, "this branch of the race wins");
            all.extend(self.eval(&arm.body, won));
        }
        self.without_idle_branch(all, n_effects, |own| arms.iter().any(|arm| arm.span == own))
    }

    fn macro_call(
        &mut self,
        at: usize,
        inner: &'a Code,
        may_return: bool,
        states: Vec<State>,
    ) -> Vec<State> {
        let (id, n_effects) = ((self.frame.function, at), self.n_effects);
        let (mut all, mask) = (Vec::new(), self.events.guessed(self.site(id)));
        let message = "this macro is not expanded";
        for state in self.eval(inner, states.clone()) {
            all.extend(self.guess(id, mask, message, state));
        }
        if let Some(doubt) = self.doubt(id, message) {
            if n_effects != self.n_effects {
                all.extend(states.into_iter().map(|mut skipped| {
                    skipped.doubt(&doubt);
                    skipped
                }));
            }
            let open = all
                .iter()
                .filter(|state| may_return && state.open.is_some());
            for mut early in open.cloned() {
                early.doubt(&doubt);
                self.frame.returns.push(early.yielding(Value::Unknown));
            }
        }
        yielding(all, &Value::Unknown)
    }
}
