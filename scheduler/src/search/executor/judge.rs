//! The judgement of an execution without faults: whole, cut or failed. It reads only a [`Record`].

use super::run::Ending;
use crate::shared::Seen;

/// The factor by which an endless execution must outlast all others to count as a livelock.
pub(crate) const LIVELOCK_FACTOR: u64 = 20;

/// The facts about an execution, and about the search before it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Record {
    pub(crate) ending: Ending,
    pub(crate) seen: Seen,
    pub(crate) n_steps: u64,
    /// `true` if a limit of the budget has ended the execution.
    pub(crate) is_cut: bool,
    /// `true` if no real run could have gone on in this way.
    pub(crate) is_impossible: bool,
    pub(crate) has_cycle: bool,
    /// `true` if the execution needed a longer delay than is allowed.
    pub(crate) is_late: bool,
    /// `true` if threads were held back for any time, in search of a cycle.
    pub(crate) seeks_cycle: bool,
    /// `true` if the test is so long that its limit on steps was raised.
    pub(crate) is_long: bool,
    /// `true` if any execution has passed.
    pub(crate) has_pass: bool,
    /// The number of steps of the longest pass in which loggers have taken steps just if they do in this execution.
    pub(crate) longest: Option<u64>,
    /// `true` if an execution has passed although another process had one of its ports.
    pub(crate) copes_with_taken_port: bool,
}

impl Record {
    /// Returns `true` if one of the test's hundreds of random ports belongs to another program.
    pub(crate) fn is_unlucky(&self) -> bool {
        self.seen.has(Seen::TAKEN_PORT) && self.has_pass && !self.copes_with_taken_port
    }
}

/// The meaning of an execution to the search.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Judgement {
    Complete,
    /// The execution shows neither a pass nor a failure.
    Truncated,
    Failed,
    /// A failure that needs a long delay, which is only a note.
    Late,
    /// An end that the search has caused itself.
    Void,
    NeedsCurrentThread,
    Unsupported,
    WaitsOutside,
}

pub(crate) fn judge(record: &Record) -> Judgement {
    let is_skewed = record.seen.has(Seen::CLOCK_SKEW);
    let is_endless = record
        .longest
        .is_some_and(|longest| longest * LIVELOCK_FACTOR <= record.n_steps);
    match record.ending {
        Ending::Passed => Judgement::Complete,
        Ending::NeedsCurrentThread => Judgement::NeedsCurrentThread,
        Ending::Unsupported => Judgement::Unsupported,
        // A cycle is a deadlock whatever delay it needs.
        _ if record.has_cycle => Judgement::Failed,
        _ if record.is_impossible => Judgement::Void,
        _ if record.is_unlucky() => Judgement::Truncated,
        Ending::Steps if record.is_cut => Judgement::Truncated,
        Ending::Steps | Ending::Threads | Ending::WaitsOutside if record.is_late => Judgement::Void,
        _ if record.is_late && record.seeks_cycle => Judgement::Void,
        _ if record.is_late => Judgement::Late,
        Ending::Steps if is_endless && !(is_skewed && record.is_long) => Judgement::Failed,
        Ending::Steps | Ending::Threads => Judgement::Truncated,
        Ending::WaitsOutside => Judgement::WaitsOutside,
        _ if is_skewed => Judgement::Truncated,
        _ => Judgement::Failed,
    }
}

#[cfg(test)]
mod tests {
    use super::Judgement::{Complete, Failed, Late, Truncated, Void};
    use super::*;

    const PANIC: Record = Record {
        ending: Ending::Failed(101),
        seen: Seen(0),
        n_steps: 100,
        is_cut: false,
        is_impossible: false,
        has_cycle: false,
        is_late: false,
        seeks_cycle: false,
        is_long: false,
        has_pass: true,
        longest: Some(100),
        copes_with_taken_port: false,
    };

    #[test]
    fn a_failure_does_not_count_if_fast_time_may_have_caused_it() {
        let mut record = PANIC;
        assert_eq!(judge(&record), Failed);
        record.seen = Seen::CLOCK_SKEW;
        assert_eq!(judge(&record), Truncated);
        record.ending = Ending::Passed;
        assert_eq!(judge(&record), Complete);
    }

    #[test]
    fn only_a_cycle_counts_after_a_long_delay() {
        let mut record = PANIC;
        record.is_late = true;
        assert_eq!(judge(&record), Late);
        record.seeks_cycle = true;
        record.ending = Ending::Deadlock;
        assert_eq!(judge(&record), Void);
        record.has_cycle = true;
        assert_eq!(judge(&record), Failed);
    }

    #[test]
    fn a_livelock_outlasts_a_pass_by_far_and_is_not_ended_by_the_budget() {
        let mut record = PANIC;
        record.ending = Ending::Steps;
        record.n_steps = 1_999;
        assert_eq!(judge(&record), Truncated);
        record.n_steps = 2_000;
        assert_eq!(judge(&record), Failed);
        assert_eq!(
            judge(&Record {
                longest: None,
                ..record
            }),
            Truncated
        );
        assert_eq!(
            judge(&Record {
                is_cut: true,
                ..record
            }),
            Truncated
        );
    }

    #[test]
    fn a_taken_port_excuses_only_a_test_that_has_passed_and_never_coped_with_one() {
        let mut record = PANIC;
        record.seen = Seen::TAKEN_PORT;
        assert_eq!(judge(&record), Truncated);
        assert_eq!(
            judge(&Record {
                has_pass: false,
                ..record
            }),
            Failed
        );
        record.copes_with_taken_port = true;
        assert_eq!(judge(&record), Failed);
    }
}
