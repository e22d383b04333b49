//! The facts of an execution with faults, and the questions that the rules share.

use super::record::Observation;
use crate::faults::{Fact, FactKind, Stack};
use crate::search::base::places::{Locations, Origin};
use crate::search::trace::history::History;
use crate::shared::Actor;

/// All that is known of an execution in which a fault was injected.
pub(super) struct Evidence<'a> {
    pub(super) run: &'a Observation,
    /// The facts of the same schedule without faults, if the execution was traced.
    pub(super) baseline: &'a [Fact],
    /// The trace, if one was needed and had room.
    pub(super) history: Option<&'a History<'a>>,
    /// The trace of the baseline, for a hang with a lasting fault.
    pub(super) baseline_history: Option<&'a History<'a>>,
    pub(super) locations: &'a Locations,
}

impl<'a> Evidence<'a> {
    /// Returns the actor that runs the test's function.
    pub(super) fn main(&self) -> Actor {
        self.run.main
    }

    /// Returns the facts from the first fault on.
    pub(super) fn final_state(&self) -> &'a [Fact] {
        let first = self
            .run
            .facts
            .iter()
            .position(|fact| fact.kind == FactKind::Injected);
        &self.run.facts[first.unwrap_or(self.run.facts.len())..]
    }

    /// Returns the innermost line of a stack that is in the workspace.
    pub(super) fn origin(&self, stack: &[usize]) -> Option<Origin> {
        self.locations.origin(stack)
    }

    /// Returns `true` if any call of a stack is in the code under test.
    pub(super) fn has_tested_code(&self, stack: &[usize]) -> bool {
        let mut origins = stack.iter().filter_map(|call| self.origin(&[*call]));
        origins.any(|origin| !origin.is_test_code)
    }

    pub(super) fn is_in_destructor(&self, stack: &[usize]) -> bool {
        stack
            .iter()
            .any(|call| self.locations.function(*call).ends_with("::drop"))
    }

    /// Returns the calls of an entry of the trace.
    pub(super) fn stack_of_site(&self, site: usize) -> Stack {
        let calls = self
            .history
            .iter()
            .flat_map(|history| history.entries[site].calls);
        calls
            .take_while(|offset| *offset != 0)
            .map(|offset| self.run.start_of_code + offset as usize)
            .collect()
    }

    pub(super) fn origin_of_site(&self, site: usize) -> Option<Origin> {
        self.origin(&self.stack_of_site(site))
    }

    pub(super) fn is_site_in_test_code(&self, site: usize) -> bool {
        self.origin_of_site(site)
            .is_some_and(|origin| origin.is_test_code)
    }

    /// Returns the entry of the trace that spawned an actor.
    pub(super) fn spawn_site(&self, actor: Actor) -> Option<usize> {
        self.history?.actors.get(&actor)?.spawn
    }

    /// Returns `true` for the test's function, and for the threads and tasks that test code has spawned.
    /// Without a trace, the outermost line of an actor's facts decides.
    pub(super) fn is_part_of_test(&self, actor: Actor) -> bool {
        if actor == self.main() {
            return true;
        }
        if let Some(site) = self.spawn_site(actor)
            && let Some(origin) = self.origin_of_site(site)
        {
            return origin.is_test_code;
        }
        let facts = self.run.facts.iter().filter(|fact| fact.actor == actor);
        facts
            .flat_map(|fact| fact.stack.iter().rev())
            .find_map(|call| self.locations.origin(&[*call]))
            .is_some_and(|origin| origin.is_test_code)
    }
}
