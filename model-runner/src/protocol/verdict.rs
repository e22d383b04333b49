//! The outcome of a model's run (`Verdict`), and whether a run found the known bug that was
//! switched on (`Judgement`).

use crate::protocol::bound::{Bound, Counted};
use crate::protocol::failure::Failure;
use crate::protocol::shard::ShardGap;
use crate::protocol::{SearchPlan, Twin};

/// The outcome of running one model.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Verdict {
    /// Every schedule was run.
    Complete,
    /// Every schedule within a bound was run.
    CompleteUpTo {
        /// The limit on preemptions or delays.
        bound: Bound,
        /// The number of times that yielding tasks may skip a runnable task, if the search reached
        /// that limit.
        passed_over: Option<u32>,
    },
    /// This many sampled schedules were run.
    Sampled(u64),
    /// A test of another library passed. The runner does not know how much it explored.
    Passed,
    /// The search stopped before it had done what was requested.
    CutOff {
        /// The limit that stopped the search.
        reason: CutReason,
        /// The highest limit on preemptions or delays that was searched completely.
        done: Option<Bound>,
    },
    /// An execution violated the property.
    Failed,
    /// The process crashed, or exited without a verdict.
    Crashed(String),
    /// The process was killed because it showed no sign of life.
    Hung(String),
    /// The process exceeded its memory limit.
    OutOfMemory(String),
    /// The same schedule did not give the same execution twice.
    NotDeterministic(String),
    /// The process succeeded, but explored nothing.
    NothingExplored(String),
    /// The model was only listed.
    #[default]
    NotRun,
    /// The model refused the request, for example a replay token from a different source.
    Refused(String),
    /// The model's output was not understood.
    Unknown(String),
}

/// The reason why a search did less than was requested.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CutReason {
    /// The time budget ran out.
    Budget,
    /// The limit on executions was reached.
    Executions,
    /// An execution exceeded the limit on steps.
    Steps,
    /// The user interrupted the run.
    Interrupted,
    /// The merged shards do not add up to the whole search.
    NotCovered(ShardGap),
    /// Any other reason, as text that is only shown.
    Other(String),
}

impl CutReason {
    /// Reads the field `reason`, which is one of three ids or else text.
    pub(crate) fn from_protocol(reason: String) -> CutReason {
        match reason.as_str() {
            "budget" => CutReason::Budget,
            "executions" => CutReason::Executions,
            "steps" => CutReason::Steps,
            _ => CutReason::Other(reason),
        }
    }

    /// Returns the field `reason`.
    #[must_use]
    pub fn to_protocol(&self) -> String {
        match self {
            CutReason::Budget => "budget".to_owned(),
            CutReason::Executions => "executions".to_owned(),
            CutReason::Steps => "steps".to_owned(),
            CutReason::Interrupted => "interrupted".to_owned(),
            CutReason::NotCovered(gap) => format!("not covered: {gap}"),
            CutReason::Other(text) => text.clone(),
        }
    }
}

impl std::fmt::Display for CutReason {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.to_protocol())
    }
}

impl Verdict {
    /// Returns the name used in JSON lines.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        match self {
            Verdict::Complete => "complete",
            Verdict::CompleteUpTo {
                bound: Bound::Preemptions(_),
                ..
            } => "complete-up-to",
            Verdict::CompleteUpTo {
                bound: Bound::Delays(_),
                ..
            } => "complete-up-to-delays",
            Verdict::Sampled(_) => "sampled",
            Verdict::Passed => "passed",
            Verdict::CutOff { .. } => "cut-off",
            Verdict::Failed => "failed",
            Verdict::Crashed(_) => "crashed",
            Verdict::Hung(_) => "hung",
            Verdict::OutOfMemory(_) => "out-of-memory",
            Verdict::NotDeterministic(_) => "not-deterministic",
            Verdict::NothingExplored(_) => "nothing-explored",
            Verdict::NotRun => "not-run",
            Verdict::Refused(_) => "refused",
            Verdict::Unknown(_) => "unknown",
        }
    }

    /// Returns the cause of this verdict, if known.
    #[must_use]
    pub fn cause(&self) -> Option<&str> {
        let cause = match self {
            Verdict::Crashed(cause)
            | Verdict::Hung(cause)
            | Verdict::OutOfMemory(cause)
            | Verdict::NotDeterministic(cause)
            | Verdict::NothingExplored(cause)
            | Verdict::Refused(cause)
            | Verdict::Unknown(cause) => cause,
            _ => return None,
        };
        Some(cause.as_str()).filter(|cause| !cause.is_empty())
    }

    /// Returns `true` if the verdict means that the property is violated.
    #[must_use]
    pub fn is_failure(&self) -> bool {
        matches!(self, Verdict::Failed | Verdict::Crashed(_))
    }

    /// Returns `true` if the run passed and explored at least as much as `search` requests.
    #[must_use]
    pub fn answers(&self, search: &SearchPlan, n_shards: u32) -> bool {
        match (self, search) {
            (Verdict::Complete | Verdict::Passed, _) => true,
            // A shard may get no part of a small search. The merge checks that not all shards were
            // empty.
            (Verdict::NothingExplored(_), _) => n_shards > 1,
            (Verdict::CompleteUpTo { bound: done, .. }, _) => search.bound().is_some_and(|asked| {
                done.counted() == asked.counted() && done.number() >= asked.number()
            }),
            // Each shard runs only its share of the schedules. The merge checks the total.
            (Verdict::Sampled(done), SearchPlan::Portfolio { schedules }) => {
                n_shards > 1 || done >= schedules
            }
            _ => false,
        }
    }

    /// Returns `true` if the verdict claims that a search or a sample ran to completion.
    pub(crate) fn claims_completion(&self) -> bool {
        matches!(
            self,
            Verdict::Complete | Verdict::CompleteUpTo { .. } | Verdict::Sampled(_)
        )
    }

    /// Returns the severity of the verdict; higher is worse. When the parts of a split search are
    /// merged, the most severe verdict wins.
    pub(crate) fn severity(&self) -> u8 {
        match self {
            Verdict::Complete => 0,
            Verdict::CompleteUpTo { .. } => 1,
            Verdict::Sampled(_) | Verdict::Passed => 2,
            Verdict::NotRun => 3,
            Verdict::CutOff { .. } => 4,
            Verdict::Refused(_) | Verdict::Unknown(_) => 5,
            Verdict::NothingExplored(_) => 6,
            Verdict::OutOfMemory(_) => 7,
            Verdict::Hung(_) => 8,
            Verdict::NotDeterministic(_) => 9,
            Verdict::Crashed(_) => 10,
            Verdict::Failed => 11,
        }
    }
}

/// The text shown to users. It always says how much was explored, and never claims "exhaustive".
impl std::fmt::Display for Verdict {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Verdict::Complete => f.write_str("complete"),
            Verdict::CompleteUpTo {
                bound,
                passed_over: None,
            } => write!(f, "complete up to {bound}"),
            Verdict::CompleteUpTo {
                bound,
                passed_over: Some(times),
            } => {
                write!(f, "complete up to {bound} and {times} passes by yields")
            }
            Verdict::Sampled(n) => write!(f, "sampled {n} schedules"),
            Verdict::Passed => f.write_str("passed (its own bound, not known to us)"),
            Verdict::CutOff { reason, done: None } => write!(f, "cut off ({reason})"),
            Verdict::CutOff {
                reason,
                done: Some(done),
            } => write!(f, "cut off ({reason}; complete up to {done})"),
            Verdict::Failed => f.write_str("failed"),
            Verdict::Crashed(_) => f.write_str("crashed"),
            Verdict::Hung(_) => f.write_str("hung"),
            Verdict::OutOfMemory(_) => f.write_str("out of memory"),
            Verdict::NotDeterministic(_) => f.write_str("not deterministic"),
            Verdict::NothingExplored(_) => f.write_str("nothing explored"),
            Verdict::NotRun => f.write_str("not run"),
            Verdict::Refused(_) => f.write_str("refused"),
            Verdict::Unknown(_) => f.write_str("unknown"),
        }
    }
}

/// The result of a *twin*: a run of a model with a known bug switched on, which must fail.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Judgement {
    /// The run failed with the expected message, within the search limit declared for the bug.
    Caught,
    /// The run failed with the expected message, but only beyond the search limit declared for the
    /// bug.
    Late {
        /// The number of preemptions or delays in the failing schedule. For random sampling, the
        /// number of schedules run up to the failure.
        found: u64,
        /// The search limit declared for the bug.
        within: u32,
        /// The unit of `found` and `within`.
        counted: Counted,
    },
    /// The run failed, but not with the message expected for the bug.
    OtherSymptom,
    /// The search completed as requested without finding the bug.
    Missed,
    /// The bug was not found, but the search did not complete.
    Undecided,
}

impl Judgement {
    /// Decides from a run's verdict and failure whether the run found the known bug `twin`.
    pub(crate) fn of(
        twin: &Twin,
        search: &SearchPlan,
        verdict: &Verdict,
        failure: Option<&Failure>,
    ) -> Option<Judgement> {
        match verdict {
            Verdict::NotRun => return None,
            Verdict::Complete
            | Verdict::CompleteUpTo { .. }
            | Verdict::Sampled(_)
            | Verdict::Passed => {
                return Some(Judgement::Missed);
            }
            Verdict::Failed | Verdict::Crashed(_) => {}
            _ => return Some(Judgement::Undecided),
        }

        // A deadlocked model may abort while unwinding, so its first panic is what counts.
        let message = failure
            .map(|failure| failure.message.as_str())
            .or(verdict.cause())
            .unwrap_or_default();
        let is_named = failure.is_some_and(|failure| failure.is_called(&twin.symptom));
        if !is_named && !message.contains(&twin.symptom) {
            return Some(Judgement::OtherSymptom);
        }

        let counted = search.counted();
        let found = failure.and_then(|failure| failure.counted_in(counted));
        match (found, twin.found_within) {
            (Some(found), Some(within)) if found > u64::from(within) => Some(Judgement::Late {
                found,
                within,
                counted,
            }),
            _ => Some(Judgement::Caught),
        }
    }

    /// Returns the name used in JSON lines.
    #[must_use]
    pub fn word(&self) -> &'static str {
        match self {
            Judgement::Caught => "caught",
            Judgement::Late { .. } => "late",
            Judgement::OtherSymptom => "other-symptom",
            Judgement::Missed => "missed",
            Judgement::Undecided => "undecided",
        }
    }
}

impl std::fmt::Display for Judgement {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Judgement::Caught => f.write_str("caught"),
            Judgement::Late {
                found,
                within,
                counted: Counted::Schedules,
            } => {
                write!(f, "caught late: by schedule {found}, stated {within}")
            }
            Judgement::Late {
                found,
                within,
                counted,
            } => {
                write!(f, "caught late: {}, stated {within}", counted.words(*found))
            }
            Judgement::OtherSymptom => f.write_str("not caught: failed with another symptom"),
            Judgement::Missed => f.write_str("not caught: passed"),
            Judgement::Undecided => f.write_str("undecided"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn twin() -> Twin {
        Twin {
            bug: "M-02".to_owned(),
            symptom: "unmonitored".to_owned(),
            found_within: Some(1),
        }
    }

    fn failure(message: &str, preemptions: Option<u32>) -> Failure {
        Failure {
            message: message.to_owned(),
            preemptions,
            ..Failure::default()
        }
    }

    #[track_caller]
    fn check(verdict: &Verdict, failure: Option<&Failure>, expected: &Judgement) {
        let bounded = SearchPlan::Bounded { preemptions: 3 };
        assert_eq!(
            Judgement::of(&twin(), &bounded, verdict, failure).as_ref(),
            Some(expected)
        );
    }

    #[test]
    fn a_deadlock_has_that_symptom_in_any_words() {
        use crate::protocol::failure::FailureKind;

        let twin = Twin {
            symptom: "deadlock".to_owned(),
            ..twin()
        };
        let search = SearchPlan::Bounded { preemptions: 3 };
        for (kind, expected) in [
            (FailureKind::Deadlock, Judgement::Caught),
            (FailureKind::Panic, Judgement::OtherSymptom),
        ] {
            let failure = Failure {
                kind,
                ..failure("all tasks wait", Some(1))
            };
            let judgement = Judgement::of(&twin, &search, &Verdict::Failed, Some(&failure));
            assert_eq!(judgement, Some(expected));
        }
    }

    #[test]
    fn a_twin_is_caught_only_with_its_symptom_within_its_bound() {
        check(
            &Verdict::Failed,
            Some(&failure("s1 is unmonitored", Some(1))),
            &Judgement::Caught,
        );
        check(
            &Verdict::Failed,
            Some(&failure("s1 is unmonitored", None)),
            &Judgement::Caught,
        );
        let late = Judgement::Late {
            found: 2,
            within: 1,
            counted: Counted::Preemptions,
        };
        check(
            &Verdict::Failed,
            Some(&failure("s1 is unmonitored", Some(2))),
            &late,
        );
        check(
            &Verdict::Failed,
            Some(&failure("deadlock", Some(1))),
            &Judgement::OtherSymptom,
        );
        check(&Verdict::Failed, None, &Judgement::OtherSymptom);
    }

    #[test]
    fn a_sampled_twin_is_caught_by_its_schedule_with_any_number_of_preemptions() {
        let sampled = SearchPlan::Portfolio { schedules: 9 };
        let at = |execution| Failure {
            execution,
            ..failure("unmonitored", Some(300))
        };
        let judged =
            |execution| Judgement::of(&twin(), &sampled, &Verdict::Failed, Some(&at(execution)));
        assert_eq!(judged(1), Some(Judgement::Caught));
        assert_eq!(
            judged(2),
            Some(Judgement::Late {
                found: 2,
                within: 1,
                counted: Counted::Schedules
            })
        );
    }

    #[test]
    fn a_twin_of_a_search_by_delays_is_caught_by_its_delays_with_any_number_of_preemptions() {
        let search = SearchPlan::Delays { delays: 2 };
        let at = |delays| Failure {
            delays: Some(delays),
            ..failure("unmonitored", Some(300))
        };
        let judged = |delays| Judgement::of(&twin(), &search, &Verdict::Failed, Some(&at(delays)));
        assert_eq!(judged(1), Some(Judgement::Caught));
        let late = judged(2).expect("it is a twin's");
        assert_eq!(
            late,
            Judgement::Late {
                found: 2,
                within: 1,
                counted: Counted::Delays
            }
        );
        assert_eq!(late.to_string(), "caught late: 2 delays, stated 1");
    }

    #[test]
    fn a_twin_that_passes_is_missed() {
        check(&Verdict::Complete, None, &Judgement::Missed);
        check(&Verdict::Sampled(9), None, &Judgement::Missed);
        check(&Verdict::Hung(String::new()), None, &Judgement::Undecided);
    }

    #[test]
    fn an_abort_counts_by_its_first_panic() {
        let crashed = Verdict::Crashed("signal 6 (abort)".to_owned());
        check(
            &crashed,
            Some(&failure("unmonitored", None)),
            &Judgement::Caught,
        );
        check(&crashed, None, &Judgement::OtherSymptom);
    }

    #[test]
    fn less_than_asked_is_no_answer() {
        let bounded = SearchPlan::Bounded { preemptions: 3 };
        let up_to = |n| Verdict::CompleteUpTo {
            bound: Bound::Preemptions(n),
            passed_over: None,
        };
        let delays = Verdict::CompleteUpTo {
            bound: Bound::Delays(3),
            passed_over: None,
        };

        assert!(
            delays.answers(&SearchPlan::Delays { delays: 3 }, 1) && !delays.answers(&bounded, 1)
        );
        assert!(!up_to(3).answers(&SearchPlan::Delays { delays: 3 }, 1));
        assert!(up_to(3).answers(&bounded, 1));
        assert!(!up_to(2).answers(&bounded, 1));
        assert!(!Verdict::Sampled(9000).answers(&bounded, 1));

        let unbounded = SearchPlan::Loom { preemptions: None };
        assert!(Verdict::Complete.answers(&unbounded, 1) && !up_to(3).answers(&unbounded, 1));
        let portfolio = SearchPlan::Portfolio { schedules: 10 };
        assert!(
            Verdict::Sampled(10).answers(&portfolio, 1)
                && !Verdict::Sampled(9).answers(&portfolio, 1)
        );
        assert!(Verdict::Sampled(0).answers(&portfolio, 3));
    }

    #[test]
    fn no_verdict_is_called_exhaustive_and_passed_is_not_complete() {
        assert_eq!(
            Verdict::Passed.to_string(),
            "passed (its own bound, not known to us)"
        );
        let up_to = |passed_over| {
            Verdict::CompleteUpTo {
                bound: Bound::Preemptions(1),
                passed_over,
            }
            .to_string()
        };
        assert_eq!(up_to(None), "complete up to 1 preemption");
        assert_eq!(
            up_to(Some(9)),
            "complete up to 1 preemption and 9 passes by yields"
        );

        let reason = CutReason::Budget;
        let cut = Verdict::CutOff {
            reason,
            done: Some(Bound::Preemptions(2)),
        };
        assert_eq!(
            cut.to_string(),
            "cut off (budget; complete up to 2 preemptions)"
        );
    }
}
