//! The loop that repeats a deletion proposal until the meta layer has applied it, written as a
//! state machine.
//!
//! A forwarded proposal returns no result, so success shows only when the consumer's assignment
//! disappears. The task that runs the loop waits on one reusable timer. A server shutdown, a
//! cluster shutdown or a loss of leadership ends the wait.
//!
//! If the consumer is closed but still assigned, the loop ends with a single warning. Otherwise a
//! proposal that never succeeds would be retried forever.

use std::time::Duration;

use super::{
    Captured, Comparison, Facts, Fired, MetaFacts, RETRY_MAX, RETRY_START, RearmReason, compare,
    on_fire,
};
use crate::core::meta::Identity;

/// The event that woke the retry loop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event {
    /// The interval has passed.
    Elapsed,
    /// The server or the cluster is shutting down.
    Quit,
    /// The consumer was stopped or deleted, or lost leadership.
    LeadershipEnded,
}

/// The inputs that the loop checks when the interval has passed.
#[derive(Clone, Copy, Debug)]
pub struct RetryFacts<'a> {
    /// `true` if the engine is shutting down.
    pub is_shutting_down: bool,
    /// The consumer's state, captured again under its lock.
    pub consumer: &'a Facts,
    /// The meta layer's state, or `None` if it is unavailable.
    pub meta: Option<MetaFacts<'a>>,
    /// The current time.
    pub now_ns: u64,
}

/// The reason why the retry loop ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LeaveReason {
    /// A shutdown began or the leadership ended.
    Signalled,
    /// The meta layer no longer has the consumer.
    Removed,
    /// The consumer is closed, but the cluster's metadata still lists it. This server stops
    /// proposing the removal and should log one warning.
    ClosedButAssigned,
    /// Another server leads the consumer, or the consumer no longer has an inactivity threshold.
    NotResponsible,
}

/// The next action for the task that runs the retry loop.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Propose the removal of this consumer, then wait. The caller should log a warning if the
    /// proposal is a repeat.
    Propose {
        /// The consumer to remove.
        identity: Identity,
        /// The time to wait before the next check.
        wait: Duration,
    },
    /// End the loop.
    Leave(LeaveReason),
    /// End the loop and arm the inactivity timer.
    Rearm(Duration, RearmReason),
    /// End the loop and delete the consumer on this server. Only bugs that tests switch on
    /// (mutations) produce this step.
    DeleteLocally,
}

/// The state of the retry loop.
#[derive(Clone, Debug)]
pub struct Retry {
    captured: Captured,
    identity: Identity,
    interval: Duration,
}

impl Retry {
    /// Starts the loop after a [`super::Decision::Propose`], and returns its first step, which
    /// proposes immediately. `jitter` is a random duration below [`RETRY_START`].
    pub fn start(captured: Captured, identity: Identity, jitter: Duration) -> (Self, Step) {
        let jitter = if crate::mutant!(NoRetryJitter) {
            Duration::ZERO
        } else {
            jitter
        };
        let retry = Self {
            captured,
            identity,
            interval: RETRY_START + jitter,
        };
        let first = retry.propose();
        (retry, first)
    }

    fn propose(&self) -> Step {
        Step::Propose {
            identity: self.identity.clone(),
            wait: self.interval,
        }
    }

    /// Returns the step that follows `event`.
    pub fn next(&mut self, event: Event, facts: RetryFacts<'_>) -> Step {
        let is_signalled = event != Event::Elapsed
            || facts.is_shutting_down
            || crate::mutant!(NoDeleteProposalRetry);
        if is_signalled {
            leave(LeaveReason::Signalled)
        } else {
            self.recheck(facts)
        }
    }

    /// Checks the consumer again before the next proposal. Never proposes to remove a different
    /// consumer that has the same name (O-15).
    fn recheck(&mut self, facts: RetryFacts<'_>) -> Step {
        let (Some(meta), Some(own)) = (facts.meta, &self.captured.assignment) else {
            return Step::Rearm(RETRY_START, RearmReason::NoMetaLayer);
        };
        match compare(own, meta.assigned) {
            Comparison::Same => {}
            Comparison::OtherGroup => {
                return Step::Rearm(self.captured.threshold, RearmReason::Remapped);
            }
            Comparison::Other if crate::mutant!(DeleteOnAssignmentMismatch) => {
                return Step::DeleteLocally;
            }
            Comparison::Other => return leave(LeaveReason::Removed),
        }
        if facts.consumer.is_closed && !crate::mutant!(ProposeClosedConsumerForever) {
            return leave(LeaveReason::ClosedButAssigned);
        }
        match self.activity_since(facts) {
            Some(step) => step,
            None => {
                self.interval = longer(self.interval);
                self.propose()
            }
        }
    }

    /// Returns the step that ends the loop, or `None` to continue. The loop ends if the consumer is
    /// in use again, or if a new threshold lets it idle longer (G-9).
    fn activity_since(&self, facts: RetryFacts<'_>) -> Option<Step> {
        if facts.consumer.is_closed {
            return None;
        }
        match on_fire(facts.consumer, facts.now_ns) {
            Fired::Return => Some(leave(LeaveReason::NotResponsible)),
            Fired::Rearm(remaining) => Some(Step::Rearm(remaining, RearmReason::Active)),
            Fired::Inactive(_) => None,
        }
    }
}

fn leave(reason: LeaveReason) -> Step {
    if crate::mutant!(DeleteLocallyOnLoopExit) {
        Step::DeleteLocally
    } else {
        Step::Leave(reason)
    }
}

/// Doubles the interval and clamps it to [`RETRY_MAX`]. Checking the maximum only before doubling
/// would let the interval exceed it (G-3).
fn longer(interval: Duration) -> Duration {
    let factor = if crate::mutant!(NoRetryBackoff) { 1 } else { 2 };
    let longest = if crate::mutant!(UnboundedRetryInterval) {
        Duration::MAX
    } else {
        RETRY_MAX
    };
    longest.min(interval * factor)
}
