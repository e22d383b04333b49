//! Follows what a function does with its generic arguments to the values that its callers pass.

use super::{Basis, Context, Search, Visit};
use crate::base::ids::FnId;
use crate::base::locks::BodyId;
use crate::types::index::Owner;
use crate::verify::prover::effects::{Effect, Event, Node, Use, own_body};

/// A visit of `Node::Arguments`, which goes on whenever the search finds a further caller.
pub(super) struct Arguments {
    visit: Visit,
    /// The number of the function's entries in `Search::callers` that were examined.
    n_callers: usize,
    /// `true` once all callers in the workspace were examined.
    is_open: bool,
}

impl Arguments {
    pub(super) fn of(visit: Visit) -> Arguments {
        Arguments {
            visit,
            n_callers: 0,
            is_open: false,
        }
    }
}

impl Search<'_> {
    pub(super) fn add_caller(&mut self, callee: BodyId, (basis, caller): (Basis, FnId)) {
        let known = self.callers.entry(FnId(callee.function)).or_default();
        if !known
            .iter()
            .rev()
            .any(|entry| entry.1 == caller && entry.0 <= basis)
        {
            known.push((basis, caller));
        }
    }

    /// For each function that drops, clones or otherwise uses its arguments, examines the arguments
    /// of the callers found since the last round.
    pub(super) fn carry_arguments(&mut self) {
        // A round may open a function whose visit it has already passed.
        let mut n_open = None;
        while n_open != Some(self.open_to_all.len()) {
            n_open = Some(self.open_to_all.len());
            self.carry_once();
        }
    }

    fn carry_once(&mut self) {
        for at in 0..self.arguments.len() {
            let visit = self.arguments[at].visit;
            let Node::Arguments(function, used) = visit.node else {
                continue;
            };
            // A call in guessed code is on no path that has fewer guesses.
            let weakest = visit.context.basis.max(Basis::Typed);
            while let Some(&(basis, caller)) = self
                .callers
                .get(&function)
                .and_then(|callers| callers.get(self.arguments[at].n_callers))
            {
                self.arguments[at].n_callers += 1;
                if basis <= weakest {
                    self.use_arguments(visit, (caller, function), used);
                }
            }
            if self.open_to_all.contains(&function) && !self.arguments[at].is_open {
                self.arguments[at].is_open = true;
                self.use_all_arguments(visit, function, used);
            }
        }
    }

    /// Follows the code that may run when the operation `used` (drop, clone, ..) is applied to the
    /// values that the workspace passes to `function`.
    fn use_all_arguments(&mut self, visit: Visit, function: FnId, used: Use) {
        let (prover, data) = (self.prover, self.prover.index.fn_data(function));
        let Some(stage) = visit.context.stage_after(Basis::Named) else {
            return;
        };
        let context = Context {
            basis: visit.context.basis.max(Basis::Named),
            stage,
            ..visit.context
        };
        let visit = Visit { context, ..visit };

        // The calls of a trait method or of a function value do not show the types involved.
        let is_hidden = matches!(data.owner, Owner::Trait(_))
            || prover.index.trait_impl_of(function).is_some()
            || prover.workspace.usage.named.contains_key(&function.0);
        if is_hidden {
            return self.event(visit, &Event::of(Effect::on_any_value(used)));
        }
        for &caller in prover.passing(function, used).iter() {
            if self.is_in_program(Node::Body(own_body(caller))) {
                self.open_to_all.insert(caller);
                self.use_arguments(visit, (caller, function), used);
            }
        }
    }

    fn use_arguments(&mut self, visit: Visit, (caller, function): (FnId, FnId), used: Use) {
        if self.cuts(visit) {
            return;
        }
        let events = self.prover.events(Node::Passed(caller, function, used));
        events.iter().for_each(|event| self.event(visit, event));
    }
}
