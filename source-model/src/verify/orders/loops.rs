//! Follows code that repeats: loops, and the closures that a library calls for each element.

use super::marks::Mark;
use super::paths::{Machine, Query};
use super::state::{Lazy, Open, SiteId, State, Value, absorb, merged, yielding};
use crate::body::typed::{ExprRef, NodeKind};

/// The ways in which paths end one round of a loop.
struct Round {
    /// The paths that start another round.
    repeating: Vec<State>,
    /// The paths on which the condition is false, or no element is left.
    exhausted: Vec<State>,
    broken: Vec<State>,
}

impl<'a> Machine<'a> {
    /// Runs a loop until no round starts in a new state.
    pub(super) fn repeat(&mut self, expr: ExprRef<'a>, entering: Vec<State>) -> Vec<State> {
        let entering = yielding(entering, &Value::Unknown);
        let on_entry = Vec::from_iter(entering.iter().filter_map(|state| state.open));
        let without_object = self.marked(expr, Mark::NoObjectUnlessRun);
        // Only the first round is excused, so a later one must run even from the same state.
        let mut known = if without_object == 0 {
            entering.clone()
        } else {
            Vec::new()
        };

        let mut round = self.round(expr, entering);
        round.exhausted = self.excuse(without_object, round.exhausted);
        let mut left = Vec::new();
        loop {
            left.extend(round.broken);
            left.extend(round.exhausted);
            let arriving = yielding(round.repeating, &Value::Unknown).into_iter();
            let changed =
                Vec::from_iter(arriving.filter_map(|state| absorb(&mut known, state).cloned()));
            if changed.is_empty() {
                return left;
            }

            let mut carried = Vec::from_iter(changed.iter().filter_map(|state| state.open));
            carried.retain(|open| !on_entry.contains(open));
            let n_found = self.frame.found.len();
            round = self.round(expr, changed);
            if self.query == Query::Sequence {
                self.forget_across_rounds(n_found, &carried);
            }
        }
    }

    fn round(&mut self, expr: ExprRef<'a>, states: Vec<State>) -> Round {
        let n_operands = states.first().map_or(0, |state| state.stack.len());
        let parts = Vec::from_iter(expr.children());
        let sides = match (expr.kind(), &parts[..]) {
            (NodeKind::While, &[condition, ..]) => self.condition(condition, states),
            (NodeKind::For, &[_elements, pattern, ..]) => (
                self.implicit_calls(self.bound(Some(pattern), states.clone())),
                states,
            ),
            _ => (states, Vec::new()),
        };

        let (head, body) = (parts.first().unwrap_or(&expr), parts.last().copied());
        let mut exhausted = Vec::new();
        let mut repeating = self.branch(head.span(), sides, |machine, (holds, fails)| {
            machine.n_effects += usize::from(!fails.is_empty());
            exhausted = yielding(fails, &Value::Unknown);
            machine.optional(body, holds)
        });
        repeating.extend(self.landed((expr.id, true), n_operands));
        Round {
            repeating,
            exhausted,
            broken: self.landed((expr.id, false), n_operands),
        }
    }

    /// Forgets the breaches after the first `n_found` whose first event may lie in an earlier round.
    fn forget_across_rounds(&mut self, n_found: usize, carried: &[Open]) {
        for found in self.frame.found.split_off(n_found) {
            let is_carried = carried.iter().any(|open| open.origin == found.open.origin);
            if !is_carried && found.breach.doubt.is_none() {
                self.frame.found.push(found);
            }
        }
    }

    /// Runs closures any number of times, in any order.
    pub(super) fn visit(&mut self, id: SiteId, closures: &[Value], state: State) -> Vec<State> {
        if self.query == Query::Sequence {
            let once = self.visit_once(id, closures, vec![state.clone()]);
            return merged(once.into_iter().chain([state]));
        }

        let (mut known, mut open) = (Vec::new(), vec![state]);
        let without_object = self.marked_site(id, Mark::NoObjectUnlessRun);
        if without_object != 0 {
            let once = self.visit_once(id, closures, open.clone());
            open = [self.excuse(without_object, open), once].concat();
        }
        while let Some(state) = open.pop() {
            let Some(state) = absorb(&mut known, state.yielding(Value::Unknown)).cloned() else {
                continue;
            };
            for closure in closures.iter().filter(|closure| closure.mask() != 0) {
                let states = self.apply(id, closure, &[], state.clone());
                open.extend(self.escape_results(id, states));
            }
        }
        known
    }

    /// Runs each closure once, as for one element that passes all adapters.
    fn visit_once(&mut self, id: SiteId, closures: &[Value], mut states: Vec<State>) -> Vec<State> {
        for closure in closures.iter().filter(|closure| closure.mask() != 0) {
            states = match closure.code() {
                Some(Lazy::Chain(adapters)) => self.visit_once(id, adapters, states),
                _ => self.each(states, |machine, state| {
                    let results = machine.apply(id, closure, &[], state);
                    yielding(machine.escape_results(id, results), &Value::Unknown)
                }),
            };
        }
        states
    }
}
