//! Describes, for the user, what the analysis assumed when it concluded that a call acquires a
//! lock.

use crate::analysis::workspace::Workspace;
use crate::body::facts::{Assumption, Call, ChainStep, Dispatch, Effect, PointKind};
use crate::syntax::ir::INITIALISER;

impl Workspace {
    /// Returns the assumption under which the lock acquisition `effect` happens, as a lower-case
    /// sentence fragment. If the target of a trait call was assumed, the text names that call.
    #[must_use]
    pub fn assumption_of(&self, effect: &Effect) -> Option<String> {
        let assumption = effect.assumed?;
        let mut steps = effect
            .chain
            .iter()
            .filter(|_| assumption == Assumption::TraitDispatch);
        let Some((step, call)) = steps.find_map(|step| Some((step, self.trait_call_at(step)?)))
        else {
            return Some(assumption.text().to_owned());
        };

        let (called, callee) = (call.path.unwrap_or(call.name), step.callee);
        Some(match call.targets.as_slice() {
            [closure] if closure.part != 0 => {
                format!("`{called}` runs the closure before it returns")
            }
            [_] if let Some(lazy) = called.strip_suffix(INITIALISER) => {
                format!("this is the first use of `{lazy}`")
            }
            [_] => format!("the call of `{called}` runs `{callee}`"),
            all => format!(
                "the call of `{called}` runs `{callee}`, one of {} implementations",
                all.len()
            ),
        })
    }

    fn trait_call_at(&self, step: &ChainStep) -> Option<&Call> {
        let bodies = self.bodies().iter().filter(|body| body.item == step.item);
        let mut points = bodies.flat_map(|body| &body.points);
        points.find_map(|point| match &point.kind {
            PointKind::Call(call)
                if point.span == step.span && call.dispatch == Dispatch::Trait =>
            {
                Some(call)
            }
            _ => None,
        })
    }
}
