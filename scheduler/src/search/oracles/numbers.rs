//! The random numbers with which an execution is repeated, if it had new ones (`execution/entropy.rs`).
//!
//! A failure may need its very numbers, for the order of a hash map. Or it may be unable to use them
//! twice, because a name is taken by then. Only a trial tells which.

use super::Oracle;
use crate::search::base::token::Schedule;
use crate::search::executor::run::{Ending, Run};
use crate::search::executor::symptom;
use crate::shared::{Numbers, Recording};

impl Oracle<'_> {
    /// Takes the last execution, and returns one that ends alike and whose schedule repeats it best.
    pub(crate) fn fix_numbers(&mut self, run: Run) -> Option<Run> {
        let has_failed = matches!(
            run.ending,
            Ending::Failed(_) | Ending::Killed(_) | Ending::Deadlock | Ending::OnlyTimers
        );
        let is_replay = self.runs.settings.token.is_some();
        if !has_failed || is_replay || self.has_lasting_names {
            return Some(run);
        }
        let Some(salted) = run.salted_schedule() else {
            return Some(run);
        };

        let message = symptom::message(&run, &self.runs.server.output(), &self.runs.settings.test);
        let again = self.execute(&salted, Recording::Off)?;
        if (again.ending, again.outcome.digest) == (run.ending, run.outcome.digest)
            && symptom::message(&again, &self.runs.server.output(), &self.runs.settings.test)
                == message
        {
            return Some(again);
        }
        self.has_lasting_names = true;
        // The caller reads the output of the last execution.
        let again = self.execute(&run.schedule, Recording::Off)?;
        Some(if again.ending == run.ending {
            again
        } else {
            run
        })
    }

    /// Returns the schedule under which a passing execution passes again.
    pub(crate) fn passing_schedule(&mut self, run: &Run) -> Schedule {
        let salted = run.salted_schedule().filter(|salted| {
            let again = self.execute(salted, Recording::Off);
            again.is_some_and(|again| again.ending == Ending::Passed)
        });
        salted.unwrap_or_else(|| run.schedule.clone())
    }
}

impl Run {
    /// Returns the schedule with this execution's very numbers, if its own would have others.
    fn salted_schedule(&self) -> Option<Schedule> {
        let mut schedule = self.schedule.clone();
        let is_fresh = schedule.plan.numbers == Numbers::Fresh;
        schedule.plan.numbers = Numbers::Salted(self.salt);
        is_fresh.then_some(schedule)
    }
}
