//! Simplifies a failure found by sampling, by searching for a schedule that is easier to read.

use std::time::{Duration, Instant};

use super::bounded::{Bounded, Split};
use super::record::{Record, SearchBudget, shared};
use super::{Run, run_policy};
use crate::outcome::Failure;
use crate::session;
use crate::verdict::Bound;

/// The maximum number of executions spent on finding a simpler failing schedule. It is small,
/// because a shorter report is not worth a long wait.
const EXECUTIONS: u64 = 2_000;
const TIME: Duration = Duration::from_secs(2);

impl Run<'_> {
    /// Searches for the same failure with fewer preemptions. These executions are not counted,
    /// because the search already has its verdict.
    pub(super) fn simplify(&mut self) {
        let Some(found) = self.outcome.failure.clone() else {
            return;
        };
        let Some(preemptions) = found.preemptions else {
            return;
        };

        let until = self.until.min(Instant::now() + TIME);
        let budget = SearchBudget {
            steps: self.plan.limits.steps,
            executions: EXECUTIONS,
            until,
        };
        let record = shared(Record::new(budget, false));

        for bound in 0..preemptions {
            let policy = Bounded::new(
                Bound::Preemptions(bound),
                self.plan.limits.passed_over,
                Split::NONE,
            );
            let run = || {
                run_policy(
                    &shared(policy),
                    &record,
                    "bounded",
                    &self.plan.limits,
                    self.body,
                )
            };
            match session::muted(run) {
                Some(simpler) if is_same(&simpler.message, &found.message) => {
                    let note = format!(
                        "shown in a schedule with {bound} preemption{}; it was found in one with {preemptions}",
                        if bound == 1 { "" } else { "s" }
                    );
                    self.outcome.note("simplified", note);
                    let Failure {
                        execution,
                        scheduler,
                        ..
                    } = found;
                    self.outcome.failure = Some(Failure {
                        execution,
                        scheduler,
                        ..simpler
                    });
                    return;
                }
                None if record.borrow().stop.is_none() => {}
                _ => return,
            }
        }
    }
}

/// Returns `true` if two failure messages are the same, ignoring the tasks and values that they
/// name.
fn is_same(one: &str, other: &str) -> bool {
    let text = |message: &str| -> String {
        message
            .chars()
            .take_while(|char| !"0123456789[(:".contains(*char))
            .collect()
    };
    text(one) == text(other)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_are_alike_whatever_they_name() {
        assert!(is_same(
            "deadlock! blocked tasks: [a, b]",
            "deadlock! blocked tasks: [b]"
        ));
        assert!(is_same("lost 3 of 4", "lost 1 of 4"));
        assert!(!is_same(
            "deadlock! blocked tasks: [a]",
            "deadlock! task a(0) tried"
        ));
    }
}
