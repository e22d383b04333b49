//! Tracks the spawned tasks that may still start or break an obligation.

use super::events::{AFTER, BEFORE, Mask, required};
use super::paths::Machine;
use super::state::{Location, SiteId, State, Task, Value, mask_of, yielding};

impl Machine<'_> {
    /// Starts a task, and yields its handle.
    pub(super) fn spawn(&mut self, id: SiteId, values: &[Value], mut state: State) -> Vec<State> {
        let mask = mask_of(values);
        let may_fulfil = state
            .n_done()
            .is_some_and(|n_done| mask & required(n_done) != 0);
        if may_fulfil && !self.site(id).is_detached {
            state.doubt(&self.lasting_doubt(id));
        }

        let (counts, n_begun) = ((self.n_opened, self.n_ended), self.n_begun);
        let earlier = state.open;
        let mut states = self.detach_all(id, values, vec![state]);
        // An `after` that is only guessed has raised its doubt at the spawn.
        let guessed = if n_begun == self.n_begun { AFTER } else { 0 };
        let ends = self.ends_since(counts) & !guessed;
        // Without a `before`, a task that fulfils its own obligation leaves none to its spawner.
        let is_left =
            |exit: &State| exit.open.is_some() && exit.open != earlier && exit.doubt.is_none();
        if ends == 0 || (self.order.before.is_none() && !states.iter().any(is_left)) {
            return yielding(states, &Value::Unknown);
        }
        for state in &mut states {
            state.start(
                id,
                Task {
                    ends,
                    is_repeated: false,
                },
            );
        }
        yielding(states, &Value::Task(id))
    }

    /// Returns the `after` and `before` events that were passed since they had the given counts.
    pub(super) fn ends_since(&self, (n_opened, n_ended): (usize, usize)) -> Mask {
        let after = if n_opened == self.n_opened { 0 } else { AFTER };
        after | if n_ended == self.n_ended { 0 } else { BEFORE }
    }

    /// Calls a closure once. The threads of a scope have ended when the outermost scope returns.
    pub(super) fn call_once(&mut self, id: SiteId, closure: &Value, state: State) -> Vec<State> {
        let (is_scope, earlier) = (self.site(id).name.ends_with("scope"), state.tasks.clone());
        self.n_scopes += usize::from(is_scope);
        let mut states = self.apply(id, closure, &[], state);
        self.n_scopes -= usize::from(is_scope);
        for state in states.iter_mut().filter(|_| is_scope && self.n_scopes == 0) {
            state
                .tasks
                .retain(|task, _| earlier.contains_key(task) || !self.site(*task).is_scoped);
        }
        states
    }

    /// Records a doubt for each running task whose events may overlap with the events in `ends`.
    pub(super) fn overlap(&mut self, location: Location, ends: Mask, state: &State) {
        for (spawn, task) in &state.tasks {
            let message = if ends & AFTER != 0 && task.ends & BEFORE != 0 {
                "the task can go on from here"
            } else if ends & BEFORE != 0 && task.ends & AFTER != 0 {
                "the path can pass here"
            } else {
                continue;
            };
            let why = "this task is not joined, and may reach an event later";
            if let Some(doubt) = self.doubt(*spawn, why) {
                let mut late = state.clone();
                late.open_at(location.span, self.order);
                late.doubt(&doubt);
                self.breach(&late, None, self.step_to(location, message));
            }
        }
    }
}
