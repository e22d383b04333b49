//! Deletion of inactive consumers: when the timer runs, what to do when it fires, and how the
//! deletion is proposed.
//!
//! A clustered consumer is never deleted locally. Its deletion is proposed, with retries, to the
//! meta layer, the raft group for cluster metadata (O-13). The caller captures [`Facts`] under the
//! consumer's lock and releases the lock before acting (O-14). `consumer::inactivity_timer`
//! describes the behaviour that clients see.
//!
//! When the timer fires, [`on_fire`] does nothing if the consumer is closed or another server leads
//! it. It also does nothing for a push consumer with a listener; the timer starts when the listener
//! leaves. It restarts the timer for a consumer that was used recently, has a waiting pull request
//! or has pending messages. Otherwise the consumer is inactive, and [`decide`] chooses the action:
//!
//! | situation | action |
//! | --- | --- |
//! | standalone server or direct consumer | delete locally |
//! | no handle to the meta layer | warn, and check again after 30 s |
//! | no own assignment, and the recovered meta layer has none either | delete locally |
//! | no own assignment otherwise | warn, and check again after 30 s |
//! | the meta layer has the same identity | propose the removal and start the retry loop |
//! | the meta layer has the consumer in another group | check again after the threshold |
//! | the meta layer has a different consumer, or none | warn if the consumer is still open, and end the timer |
//!
//! A consumer's identity is its stream, name, creation time and raft group.

mod retry;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::Duration;

use super::assignment::ConsumerAssignment;
use super::config::{ConsumerConfig, DeliverMode};
use super::meta::Identity;
use super::names::ConsumerKey;

pub use retry::{Event, LeaveReason, Retry, RetryFacts, Step};

/// The first retry interval, before jitter. Also the delay used when the deletion cannot be
/// proposed.
pub const RETRY_START: Duration = Duration::from_secs(30);
/// The maximum retry interval.
pub const RETRY_MAX: Duration = Duration::from_secs(300);
/// The default inactivity threshold of an ephemeral consumer.
pub const EPHEMERAL_THRESHOLD: Duration = Duration::from_secs(5);
/// A fixed margin that is added to the inactivity threshold whenever random jitter is added.
const THRESHOLD_SLACK: Duration = Duration::from_millis(100);
/// The exclusive upper bound of a threshold's random jitter.
pub const THRESHOLD_JITTER: Duration = Duration::from_millis(900);

/// Returns the inactivity threshold that clients see, or `None` if the consumer never expires.
pub fn shown_threshold(config: &ConsumerConfig) -> Option<Duration> {
    match (config.inactive_threshold, config.durable) {
        (Duration::ZERO, true) => None,
        (Duration::ZERO, false) => Some(EPHEMERAL_THRESHOLD),
        (threshold, _) => Some(threshold),
    }
}

/// Returns the threshold that the timer uses. `jitter` is a random duration below
/// [`THRESHOLD_JITTER`].
pub fn effective_threshold(config: &ConsumerConfig, jitter: Duration) -> Option<Duration> {
    let is_exact = config.mode == DeliverMode::Push && config.inactive_threshold > Duration::ZERO;
    let threshold = shown_threshold(config)?;
    Some(if is_exact {
        threshold
    } else {
        threshold + THRESHOLD_SLACK + jitter
    })
}

/// The time of a consumer's last use. For a push consumer, the time at which its last listener
/// left.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Activity {
    last_ns: u64,
}

impl Activity {
    /// Starts tracking at `now_ns`, when the consumer is created or becomes leader.
    pub fn starting_at(now_ns: u64) -> Self {
        Self { last_ns: now_ns }
    }

    /// Records a pull request, whether or not it waits for messages.
    pub fn mark_pull(&mut self, now_ns: u64, no_wait: bool) {
        if no_wait && crate::mutant!(IgnoreNoWaitPullActivity) {
            return;
        }
        self.last_ns = self.last_ns.max(now_ns);
    }

    /// Records that the last listener of a push consumer has left.
    pub fn mark_interest_lost(&mut self, now_ns: u64) {
        self.last_ns = self.last_ns.max(now_ns);
    }

    /// Records the arrival of an acknowledgement. Call this before processing it.
    pub fn mark_ack(&mut self, now_ns: u64) {
        self.last_ns = self.last_ns.max(now_ns);
    }

    /// Returns the time of the last recorded activity.
    pub fn last_ns(self) -> u64 {
        self.last_ns
    }
}

/// The inputs of the inactivity decision, captured under the consumer's lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Facts {
    /// The consumer's stream and name.
    pub key: ConsumerKey,
    /// `true` if the consumer was closed.
    pub is_closed: bool,
    /// `true` if this server leads the consumer.
    pub is_leader: bool,
    /// `true` for a server's internal consumer, which is not recorded in the cluster's metadata.
    pub is_direct: bool,
    /// `true` if the server was part of a cluster when it created the consumer. The value never
    /// changes, because a server that is shutting down cannot report it reliably (G-7).
    pub is_clustered: bool,
    /// The delivery mode: pull or push.
    pub mode: DeliverMode,
    /// The effective inactivity threshold.
    pub threshold: Option<Duration>,
    /// `true` if a push consumer has a listener.
    pub has_interest: bool,
    /// `true` if a pull consumer has an unexpired waiting request.
    pub has_waiting: bool,
    /// The time of the last use. For a push consumer, the time at which its last listener left.
    pub activity: Activity,
    /// The latest redelivery deadline of the pending messages.
    pub last_due_ns: Option<u64>,
    /// The consumer's copy of its assignment (its configuration and placement).
    pub assignment: Option<Arc<ConsumerAssignment>>,
}

/// The state of a consumer at the moment when its timer found it inactive. Retries of the deletion
/// compare the current state with this one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Captured {
    /// The consumer's stream and name.
    pub key: ConsumerKey,
    /// `true` for a server's internal consumer, which is not recorded in the cluster's metadata.
    pub is_direct: bool,
    /// `true` if a clustered server created the consumer.
    pub is_clustered: bool,
    /// The inactivity threshold that was exceeded.
    pub threshold: Duration,
    /// The consumer's copy of its assignment (its configuration and placement).
    pub assignment: Option<Arc<ConsumerAssignment>>,
}

/// The outcome of the inactivity timer firing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fired {
    /// Stop this timer without deleting the consumer. If another server leads the consumer, that
    /// server runs its own timer.
    Return,
    /// Check again after this duration.
    Rearm(Duration),
    /// The consumer is inactive.
    Inactive(Captured),
}

/// Decides what to do when the inactivity timer fires.
pub fn on_fire(facts: &Facts, now_ns: u64) -> Fired {
    let Some(threshold) = facts.threshold else {
        return Fired::Return;
    };
    let is_led = facts.is_leader || crate::mutant!(TimerSkipsLeaderCheck);
    if facts.is_closed || !is_led {
        return Fired::Return;
    }
    let remaining = match facts.mode {
        DeliverMode::Push if facts.has_interest => return Fired::Return,
        DeliverMode::Push => remaining_after(facts.activity.last_ns(), threshold, now_ns),
        DeliverMode::Pull => remaining_of_pull(facts, threshold, now_ns),
    };
    if !remaining.is_zero() {
        return Fired::Rearm(remaining);
    }
    Fired::Inactive(Captured {
        key: facts.key.clone(),
        is_direct: facts.is_direct,
        is_clustered: facts.is_clustered,
        threshold,
        assignment: facts.assignment.clone(),
    })
}

fn remaining_of_pull(facts: &Facts, threshold: Duration, now_ns: u64) -> Duration {
    let of_activity = remaining_after(facts.activity.last_ns(), threshold, now_ns);
    let of_waiting = if facts.has_waiting {
        threshold
    } else {
        Duration::ZERO
    };
    let of_pending = facts
        .last_due_ns
        .map(|due_ns| remaining_after(due_ns, threshold, now_ns));
    of_activity
        .max(of_waiting)
        .max(of_pending.unwrap_or_default())
}

/// Returns the time left until `wait` has passed since `since_ns`.
fn remaining_after(since_ns: u64, wait: Duration, now_ns: u64) -> Duration {
    let wait_ns = u64::try_from(wait.as_nanos()).unwrap_or(u64::MAX);
    Duration::from_nanos(since_ns.saturating_add(wait_ns).saturating_sub(now_ns))
}

/// The cluster metadata that the inactivity decision needs, captured under the engine's lock.
#[derive(Clone, Copy, Debug)]
pub struct MetaFacts<'a> {
    /// The assignment that the cluster currently records under the consumer's stream and name.
    pub assigned: Option<&'a ConsumerAssignment>,
    /// `true` while the meta log is still being replayed.
    pub is_recovering: bool,
}

/// The reason why the timer is rearmed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RearmReason {
    /// The cluster's metadata group is unavailable. The caller should log a warning. Stopping the
    /// timer instead would leave a consumer that is never deleted (G-2).
    NoMetaLayer,
    /// The consumer has no copy of its assignment. The caller should log a warning.
    NoOwnAssignment,
    /// The consumer was moved to another raft group (G-8).
    Remapped,
    /// The consumer is in use again, or its threshold has changed.
    Active,
}

/// The action to take for an inactive consumer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Decision {
    /// Delete the consumer on this server now.
    DeleteLocally,
    /// Propose the removal of this consumer to the cluster's metadata group. [`Retry`] repeats the
    /// proposal.
    Propose(Identity),
    /// Arm the timer again.
    Rearm(Duration, RearmReason),
    /// End the timer: the assignment was removed or now belongs to a different consumer.
    Done,
}

/// Decides what to do with an inactive consumer. `meta` is `None` if the meta layer is unavailable.
pub fn decide(captured: &Captured, meta: Option<MetaFacts<'_>>) -> Decision {
    let is_meta_managed =
        captured.is_clustered && (!captured.is_direct || crate::mutant!(DirectConsumerUsesMeta));
    if !is_meta_managed || crate::mutant!(DeleteInactiveConsumerLocally) {
        return Decision::DeleteLocally;
    }
    let Some(meta) = meta else {
        return if crate::mutant!(MissingHandleEndsTimer) {
            Decision::Done
        } else {
            Decision::Rearm(RETRY_START, RearmReason::NoMetaLayer)
        };
    };
    let Some(own) = &captured.assignment else {
        return without_assignment(meta);
    };
    match compare(own, meta.assigned) {
        Comparison::Same => Decision::Propose(Identity::of(own)),
        Comparison::OtherGroup => Decision::Rearm(captured.threshold, RearmReason::Remapped),
        Comparison::Other if crate::mutant!(DeleteOnAssignmentMismatch) => Decision::DeleteLocally,
        Comparison::Other => Decision::Done,
    }
}

/// Decides what to do with an inactive consumer that has no copy of its assignment. Without that
/// copy, a proposal cannot identify the consumer. If the fully replayed cluster metadata has no
/// assignment either, the removal is already committed.
fn without_assignment(meta: MetaFacts<'_>) -> Decision {
    let is_removed = meta.assigned.is_none() && !meta.is_recovering;
    if is_removed {
        Decision::DeleteLocally
    } else if crate::mutant!(MissingHandleEndsTimer) {
        Decision::Done
    } else {
        Decision::Rearm(RETRY_START, RearmReason::NoOwnAssignment)
    }
}

/// The result of comparing the meta layer's assignment with the consumer's own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Comparison {
    Same,
    OtherGroup,
    Other,
}

fn compare(own: &ConsumerAssignment, assigned: Option<&ConsumerAssignment>) -> Comparison {
    let Some(assigned) = assigned else {
        return Comparison::Other;
    };
    let (own_identity, identity) = (Identity::of(own), Identity::of(assigned));
    let by_name = crate::mutant!(CompareConsumersByName) && own_identity.key == identity.key;
    let by_all_fields = !crate::mutant!(CompareAssignmentRoutingFields) || own == assigned;
    let by_address = !crate::mutant!(CompareAssignmentsByAddress) || std::ptr::eq(own, assigned);
    let by_config = !crate::mutant!(DeleteOnAssignmentMismatch) || own.config == assigned.config;
    let is_same = by_name || (own_identity == identity && by_all_fields && by_address && by_config);
    if is_same {
        Comparison::Same
    } else if own_identity.differs_in_group_only(&identity) && !crate::mutant!(GiveUpOnGroupChange)
    {
        Comparison::OtherGroup
    } else {
        Comparison::Other
    }
}
