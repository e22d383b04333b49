//! Follows the control flow of a typed body with the set of states that paths can be in.

use std::collections::BTreeSet;
use std::rc::Rc;

use super::MAY_BE_IMPOSSIBLE;
use super::code::{
    Annotation, Choice, Meaning, Pattern, Var, arm_head, call_operands, is_conditional_tail,
    precondition, written_binding,
};
use super::events::BEFORE;
use super::marks::Mark;
use super::paths::{Machine, bind, split, test};
use super::state::{Lazy, SiteId, State, Value, merged, yielding};
use crate::base::span::Span;
use crate::body::typed::{Detail, ExprId, ExprRef, NodeKind};
use crate::syntax::ir::{BinaryOp, Literal};
use crate::verify::prover::Subject;

/// The number of leading operands whose tags a callee learns. Each can triple the states.
const TAGGED_OPERANDS_MAX: usize = 4;

/// The states in which a test holds, and those in which it fails.
type Sides = (Vec<State>, Vec<State>);

/// Returns the states with the outcome of their test as the value.
fn tagged((holds, fails): Sides) -> Vec<State> {
    let mut states = yielding(holds, &Value::Tag(true));
    states.extend(yielding(fails, &Value::Tag(false)));
    states
}

impl<'a> Machine<'a> {
    pub(super) fn annotation(&self, expr: ExprRef<'_>) -> &'a Annotation {
        let found = self.routine().units[self.frame.unit_idx]
            .annotations
            .get(&expr.id);
        found.unwrap_or(&Annotation {
            meaning: Meaning::Plain,
            or_stored: None,
            escape: None,
            choice: None,
        })
    }

    fn pattern(&self, pattern: Option<ExprRef<'_>>) -> Option<&'a Pattern> {
        match &self.annotation(pattern?).meaning {
            Meaning::Pattern(pattern) => Some(pattern),
            _ => None,
        }
    }

    fn variable(&self, expr: ExprRef<'_>) -> Option<Var> {
        Some((self.frame.unit_idx, expr.binding()?.id))
    }

    /// Returns the variable that `expr` reads without changing it.
    pub(super) fn inspected(&self, expr: ExprRef<'_>) -> Option<Var> {
        match self.annotation(expr).meaning {
            Meaning::Inspected => self.variable(expr),
            _ if expr.kind() == NodeKind::Deref => self.inspected(expr.child(0)?),
            _ => None,
        }
    }

    /// Returns the states after an expression, each with the expression's value.
    pub(super) fn eval(&mut self, expr: ExprRef<'a>, states: Vec<State>) -> Vec<State> {
        if states.is_empty() {
            return states;
        }
        let states = self.excuse(self.marked(expr, Mark::NoObjectInside), states);
        self.depth += 1;
        let states = self.by_meaning(expr, states);
        self.depth -= 1;
        self.used(expr, merged(states))
    }

    /// Applies what the code around `expr` does with its value.
    fn used(&mut self, expr: ExprRef<'a>, mut states: Vec<State>) -> Vec<State> {
        let (annotation, instance) = (self.annotation(expr), self.frame.instance);
        if let Some(id) = annotation.or_stored.map(|site| (instance, site)) {
            let stored = Value::lazy(id, Lazy::Lost(id), self.events.guessed(self.site(id)));
            let unknown = states
                .iter_mut()
                .filter(|state| state.value == Value::Unknown || state.value.is_constant());
            unknown.for_each(|state| state.value = stored.clone());
        }
        states = self.pass_marks(expr, states);
        if let Some(site) = annotation.escape {
            states = yielding(
                self.escape_results((instance, site), states),
                &Value::Unknown,
            );
        }
        if let Some((choice, negation)) = annotation.choice {
            let (holds, fails) = split(self.inspected(expr), states);
            states = tagged((
                self.choose(choice, 1 - negation, holds),
                self.choose(choice, negation, fails),
            ));
        }
        states
    }

    fn by_meaning(&mut self, expr: ExprRef<'a>, states: Vec<State>) -> Vec<State> {
        let instance = self.frame.instance;
        match self.annotation(expr).meaning {
            Meaning::Plain | Meaning::Inspected | Meaning::Pattern(_) => self.by_kind(expr, states),
            Meaning::Identity => self.sequence(expr.children(), states),
            Meaning::Tag(tag) => yielding(states, &Value::Tag(tag)),
            Meaning::Test {
                operand,
                ref pattern,
                is_negated,
            } => {
                let others = call_operands(expr).filter(|other| other.id != operand);
                let operand = self.routine().units[self.frame.unit_idx].body.at(operand);
                let (holds, fails) = test(
                    pattern,
                    self.inspected(operand),
                    self.sequence(others.chain([operand]), states),
                );
                tagged(if is_negated {
                    (fails, holds)
                } else {
                    (holds, fails)
                })
            }
            Meaning::Cfg(site, holds, ref other) => {
                self.cfg((instance, site), holds, other, states)
            }
            Meaning::Initialiser(unit_idx, ref run) => {
                let (body, outer) = (
                    &self.routine().units[unit_idx].body,
                    std::mem::replace(&mut self.frame.unit_idx, unit_idx),
                );
                let states = self.sequence(run.iter().map(|id| body.at(*id)), states);
                self.frame.unit_idx = outer;
                states
            }
            Meaning::Part(part) => self.closure(part, states),
            Meaning::Item(site) => {
                let id = (instance, site);
                yielding(
                    states,
                    &Value::lazy(id, Lazy::Item(id), self.events.of_site(self.site(id))),
                )
            }
            Meaning::Call(site) => {
                self.operate(call_operands(expr), states, |machine, values, state| {
                    machine.marked_call((instance, site), expr, values, state)
                })
            }
            Meaning::Construct(site, tag) => {
                let states = self.sequence(call_operands(expr), states);
                let states = self.each(states, |machine, state| {
                    machine.call((instance, site), &[], state)
                });
                let states = self.implicit_calls(states);
                match tag {
                    Some(tag) => yielding(states, &Value::Tag(tag)),
                    None => states,
                }
            }
            Meaning::Apply(site) => {
                self.operate(expr.children(), states, |machine, values, state| {
                    machine.apply((instance, site), &values[0], &values[1..], state)
                })
            }
            Meaning::Drives(site) => self.drive((instance, site), expr, states),
            Meaning::Join(site, is_try) => {
                self.operate(expr.children(), states, |machine, values, state| {
                    machine.join((instance, site), values, is_try, state)
                })
            }
            Meaning::Fails {
                returns,
                has_condition,
            } => {
                let (passed, failed) = match expr.child(0).filter(|_| has_condition) {
                    Some(condition) => self.condition(condition, states),
                    None => (Vec::new(), states),
                };
                let failed =
                    self.sequence(expr.children().skip(usize::from(has_condition)), failed);
                if returns && !failed.is_empty() {
                    self.leave(expr, yielding(failed, &Value::Tag(false)));
                }
                yielding(passed, &Value::Unknown)
            }
            Meaning::Macro(site, may_return) => self.macro_call(site, expr, may_return, states),
        }
    }

    fn by_kind(&mut self, expr: ExprRef<'a>, mut states: Vec<State>) -> Vec<State> {
        let (first, second) = (expr.child(0).unwrap_or(expr), expr.child(1));
        match (expr.kind(), expr.detail()) {
            (_, Detail::Literal(Literal::Bool(value))) => yielding(states, &Value::Tag(*value)),
            (NodeKind::Variable, _) if let Some(variable) = self.variable(expr) => {
                let may_change = self.inspected(expr).is_none();
                for state in &mut states {
                    state.value = state.facts.get(&variable).cloned().unwrap_or_default();
                    if may_change {
                        state.forget_tag(variable);
                    }
                }
                states
            }
            (NodeKind::Borrow | NodeKind::Deref | NodeKind::Cast, _) => self.eval(first, states),
            (NodeKind::Block, _) => self.block(expr, states),
            (NodeKind::Let, _) => self.declaration(expr, states),
            (NodeKind::Assign | NodeKind::Update, _) => self.assignment(expr, states),
            (NodeKind::Matches, _) => {
                let (mut holds, mut fails) = self.matches(first, second, states);
                if let Some(guard) = expr.child(2) {
                    let rejected;
                    (holds, rejected) = self.condition(guard, holds);
                    fails.extend(rejected);
                }
                tagged((holds, fails))
            }
            (_, Detail::Binary(op @ (BinaryOp::And | BinaryOp::Or))) => {
                let (mut holds, mut fails) = self.condition(first, states);
                let undecided = std::mem::take(if *op == BinaryOp::And {
                    &mut holds
                } else {
                    &mut fails
                });
                let right = self.condition(second.unwrap_or(first), undecided);
                tagged(([holds, right.0].concat(), [right.1, fails].concat()))
            }
            (NodeKind::If, _) => {
                let sides = self.condition(first, states);
                self.branch(first.span(), sides, |machine, (holds, fails)| {
                    [
                        machine.optional(second, holds),
                        machine.optional(expr.child(2), fails),
                    ]
                    .concat()
                })
            }
            (NodeKind::Match, _) => self.arms(expr, first, states),
            (NodeKind::Loop | NodeKind::While, _) => self.repeat(expr, states),
            (NodeKind::Try, _) => {
                let (passed, failed) = split(None, self.eval(first, states));
                self.leave(expr, yielding(failed, &Value::Tag(false)));
                yielding(passed, &Value::Unknown)
            }
            _ if expr.is_jump() => {
                let leaving = self.optional(expr.child(0), states);
                let leaving = self.pass_marks(expr, leaving);
                self.leave(expr, leaving);
                Vec::new()
            }
            _ => yielding(self.sequence(expr.children(), states), &Value::Unknown),
        }
    }

    pub(super) fn optional(&mut self, expr: Option<ExprRef<'a>>, states: Vec<State>) -> Vec<State> {
        match expr {
            Some(expr) => self.eval(expr, states),
            None => yielding(states, &Value::Unknown),
        }
    }

    /// Evaluates expressions in order, and yields the last value. A drop or an operator may run
    /// after each.
    fn sequence(
        &mut self,
        exprs: impl Iterator<Item = ExprRef<'a>>,
        states: Vec<State>,
    ) -> Vec<State> {
        let mut states = yielding(states, &Value::Unknown);
        for expr in exprs {
            states = self.eval(expr, yielding(states, &Value::Unknown));
            states = self.implicit_calls(states);
        }
        states
    }

    pub(super) fn condition(&mut self, condition: ExprRef<'a>, states: Vec<State>) -> Sides {
        split(self.inspected(condition), self.eval(condition, states))
    }

    fn matches(
        &mut self,
        value: ExprRef<'a>,
        pattern: Option<ExprRef<'a>>,
        states: Vec<State>,
    ) -> Sides {
        let states = self.eval(value, states);
        self.test(pattern, self.inspected(value), states)
    }

    fn test(&self, pattern: Option<ExprRef<'a>>, source: Option<Var>, states: Vec<State>) -> Sides {
        match self.pattern(pattern) {
            Some(pattern) => test(pattern, source, states),
            None => (states, Vec::new()),
        }
    }

    fn cfg(&self, id: SiteId, holds: bool, other: &Subject, mut states: Vec<State>) -> Vec<State> {
        let mut all = yielding(states.clone(), &Value::Tag(holds));
        if let Some(doubt) = self.doubt_about(
            id,
            other.clone(),
            "this condition has another value in another build",
        ) {
            for state in &mut states {
                state.other_build = Some(Rc::clone(&doubt));
            }
            all.extend(yielding(states, &Value::Tag(!holds)));
        }
        all
    }

    /// Yields a closure or async block, with the values that it captures.
    pub(super) fn closure(&self, part_idx: usize, mut states: Vec<State>) -> Vec<State> {
        let (instance, routine) = (self.frame.instance, self.routine());
        let part = &routine.parts[part_idx];
        let mask = self.events.of_sites(routine, part.sites.clone())
            | self.events.marked_in(instance.function, part);
        for state in &mut states {
            let changed = part.captures.iter().filter(|(_, changes)| **changes);
            changed.for_each(|(variable, _)| state.forget_tag(*variable));
            let mut captures = state.facts.clone();
            captures.retain(|variable, _| part.captures.contains_key(variable));
            state.value = Value::lazy(
                (instance, routine.implicit),
                Lazy::Part(instance, part_idx, captures),
                mask,
            );
        }
        states
    }

    fn block(&mut self, block: ExprRef<'a>, states: Vec<State>) -> Vec<State> {
        let n_operands = states[0].stack.len();
        let enabled = || {
            block
                .children()
                .filter(|child| child.kind() != NodeKind::Disabled)
        };
        let exprs = enabled().filter_map(|child| {
            if child.kind() == NodeKind::Statement {
                child.child(0)
            } else {
                Some(child)
            }
        });
        let mut states = self.sequence(exprs, states);
        if enabled()
            .last()
            .is_some_and(|last| last.kind() == NodeKind::Statement && !is_conditional_tail(last))
        {
            states = yielding(states, &Value::Unknown);
        }

        let first = (self.frame.unit_idx, block.id);
        for state in &mut states {
            state.facts.retain(|variable, _| *variable < first);
            state.choices.retain(|(variable, _), _| *variable < first);
        }
        if !block.is_plain_block() {
            states.extend(self.landed((block.id, false), n_operands));
        }
        states
    }

    fn declaration(&mut self, statement: ExprRef<'a>, states: Vec<State>) -> Vec<State> {
        let (value, pattern) = match statement.child(1) {
            Some(pattern) => (statement.child(0), Some(pattern)),
            None => (None, statement.child(0)),
        };
        let (Some(value), Some(otherwise)) = (value, statement.child(2)) else {
            let states = self.optional(value, states);
            return self.bound(pattern, states);
        };
        let (holds, fails) = self.matches(value, pattern, states);
        self.branch(
            statement.span(),
            (yielding(holds, &Value::Unknown), fails),
            |machine, (holds, fails)| {
                machine.eval(otherwise, fails);
                holds
            },
        )
    }

    /// Binds each state's value to an irrefutable pattern.
    pub(super) fn bound(&self, pattern: Option<ExprRef<'a>>, mut states: Vec<State>) -> Vec<State> {
        if let Some(pattern) = self.pattern(pattern) {
            for state in &mut states {
                bind(pattern, std::mem::take(&mut state.value), state);
            }
        }
        states
    }

    fn assignment(&mut self, expr: ExprRef<'a>, states: Vec<State>) -> Vec<State> {
        let place = expr.child(1).unwrap_or(expr);
        let whole = self
            .variable(place)
            .filter(|_| expr.kind() == NodeKind::Assign);
        let written = written_binding(place).map(|binding| (self.frame.unit_idx, binding.id));
        let mut states = self.sequence(
            expr.children().take(if whole.is_some() { 1 } else { 2 }),
            states,
        );
        for state in &mut states {
            let value = std::mem::take(&mut state.value);
            if let Some(variable) = whole {
                state.set(variable, value);
            }
            // A test of the variable may now have another outcome.
            state
                .choices
                .retain(|(variable, _), _| Some(*variable) != written);
        }
        states
    }

    /// Runs the two sides of a test, and adds the branch to the steps if they differ in their
    /// events.
    pub(super) fn branch(
        &mut self,
        span: Span,
        (mut holds, mut fails): Sides,
        run: impl FnOnce(&mut Self, Sides) -> Vec<State>,
    ) -> Vec<State> {
        let is_open = !holds.is_empty() && !fails.is_empty();
        if is_open {
            holds = self.noted(holds, span, "the path enters this branch");
            fails = self.noted(fails, span, "the path skips this branch");
        }
        let n_effects = self.n_effects;
        let states = run(self, (holds, fails));
        self.without_idle_branch(states, n_effects, |step| is_open && step == span)
    }

    fn arms(&mut self, expr: ExprRef<'a>, value: ExprRef<'a>, states: Vec<State>) -> Vec<State> {
        let arms = || {
            expr.children()
                .filter(|child| child.kind() == NodeKind::Arm)
        };
        let (mut rest, mut all) = (self.eval(value, states), Vec::new());
        let n_effects = self.n_effects;
        for arm in arms() {
            let mut matched;
            (matched, rest) = self.test(arm.child(0), self.inspected(value), merged(rest));
            if let Some(guard) = arm_head(arm) {
                // The later arms need the matched value, which the guard's would replace.
                matched
                    .iter_mut()
                    .for_each(|state| state.stack.push(state.value.clone()));
                let (mut holds, mut fails) = self.condition(guard, matched);
                for state in holds.iter_mut().chain(&mut fails) {
                    state.value = state.stack.pop().unwrap_or_default();
                }
                rest.extend(fails);
                matched = holds;
            }
            if let Some((choice, outcome)) = self.annotation(arm).choice {
                matched = self.choose(choice, outcome, matched);
            }
            let matched = self.noted(matched, arm.span(), "the path takes this arm");
            all.extend(self.optional(arm.children().last(), matched));
        }
        self.without_idle_branch(all, n_effects, |step| arms().any(|arm| arm.span() == step))
    }

    /// Sends states to the target of a `break` or `continue`, or else out of the function.
    fn leave(&mut self, jump: ExprRef<'a>, leaving: Vec<State>) {
        self.n_effects += 1;
        match jump.jump_target() {
            Some(target) => {
                let is_next = jump.kind() == NodeKind::Continue;
                self.frame
                    .jumps
                    .extend(leaving.into_iter().map(|state| (target.id, is_next, state)));
            }
            None => {
                let leaving = self.noted(leaving, jump.span(), "the path returns here");
                self.frame.returns.extend(leaving);
            }
        }
    }

    /// Evaluates operands, and leaves their values on each state's stack.
    fn push_operands(
        &mut self,
        operands: &[Option<ExprRef<'a>>],
        mut states: Vec<State>,
    ) -> Vec<State> {
        for (position, operand) in operands.iter().enumerate() {
            states = self.optional(*operand, states);
            for state in &mut states {
                state.stack.push(match std::mem::take(&mut state.value) {
                    value if value.is_constant() && position >= TAGGED_OPERANDS_MAX => {
                        Value::Unknown
                    }
                    value => value,
                });
            }
        }
        merged(states)
    }

    /// Evaluates operands, and runs `operation` on their values.
    fn operate(
        &mut self,
        operands: impl Iterator<Item = ExprRef<'a>>,
        states: Vec<State>,
        operation: impl Fn(&mut Self, &[Value], State) -> Vec<State>,
    ) -> Vec<State> {
        let operands = Vec::from_iter(operands.map(Some));
        let states = self.push_operands(&operands, states);
        self.each(states, |machine, mut state| {
            let values = state.stack.split_off(state.stack.len() - operands.len());
            operation(machine, &values, state)
        })
    }

    fn drive(&mut self, id: SiteId, expr: ExprRef<'a>, states: Vec<State>) -> Vec<State> {
        match expr.kind() {
            NodeKind::Select => self.select(id, expr, states),
            NodeKind::For => {
                let states =
                    self.operate(expr.children().take(1), states, |machine, values, state| {
                        machine.call(id, values, state)
                    });
                self.repeat(expr, states)
            }
            _ => self.operate(expr.children(), states, |machine, values, state| {
                machine.poll(id, &values[0], state)
            }),
        }
    }

    /// Runs each handler after its own future, with the other futures cancelled.
    fn select(&mut self, id: SiteId, select: ExprRef<'a>, states: Vec<State>) -> Vec<State> {
        let arms = || {
            select
                .children()
                .filter(|arm| arm.kind() == NodeKind::SelectArm)
        };
        let heads = Vec::from_iter(arms().map(arm_head));
        let states = self.sequence(select.children().filter_map(precondition), states);
        let states = self.push_operands(&heads, states);

        let (mut all, n_effects) = (Vec::new(), self.n_effects);
        for (winner, arm) in arms().enumerate() {
            let mut won = Vec::new();
            for mut state in states.iter().cloned() {
                let mut futures = state.stack.split_off(state.stack.len() - heads.len());
                let future = futures.remove(winner);
                let losers =
                    |kept| Vec::from_iter(futures.iter().map(|loser| loser.cut_short(id, kept)));
                for state in self.detach_all(id, &losers(BEFORE), vec![state]) {
                    // A cancelled future may also have run after the winner's events.
                    let done = self.poll(id, &future, state);
                    won.extend(self.detach_all(id, &losers(0), done));
                }
            }
            let won = self.test(arm.child(1), None, won).0;
            let won = self.noted(merged(won), arm.span(), "this branch of the race wins");
            all.extend(self.optional(arm.children().last(), won));
        }
        self.without_idle_branch(all, n_effects, |step| {
            select.children().any(|arm| arm.span() == step)
        })
    }

    fn macro_call(
        &mut self,
        at: usize,
        call: ExprRef<'a>,
        may_return: bool,
        states: Vec<State>,
    ) -> Vec<State> {
        let (id, n_effects) = ((self.frame.instance, at), self.n_effects);
        let (mut all, mask) = (Vec::new(), self.events.guessed(self.site(id)));
        let message = "this macro is not expanded";
        for state in self.sequence(call.children(), states.clone()) {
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

    fn noted(&self, mut states: Vec<State>, span: Span, message: &str) -> Vec<State> {
        for state in &mut states {
            state.note(|| Rc::new(self.step(span, message)));
        }
        states
    }

    /// Records the outcome of a test. A path on which an equal test had another one is in doubt.
    fn choose(&self, choice: Choice, outcome: u64, mut states: Vec<State>) -> Vec<State> {
        for state in &mut states {
            let now = (choice.site, BTreeSet::from([outcome]));
            if let Some((site, earlier)) = state.choices.insert(choice.key, now)
                && !earlier.contains(&outcome)
                && (choice.is_fixed || site != choice.site)
            {
                let id = (self.frame.instance, choice.site);
                state
                    .other_build
                    .get_or_insert_with(|| self.unassumable(id, MAY_BE_IMPOSSIBLE));
            }
        }
        states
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

    /// Removes the pending jumps to a label, and the operands that they leave unfinished.
    pub(super) fn landed(&mut self, label: (ExprId, bool), n_operands: usize) -> Vec<State> {
        let jumps = self
            .frame
            .jumps
            .extract_if(.., |(target, is_next, _)| (*target, *is_next) == label);
        let mut states: Vec<State> = jumps.map(|(.., state)| state).collect();
        states
            .iter_mut()
            .for_each(|state| state.stack.truncate(n_operands));
        states
    }
}
