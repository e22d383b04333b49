//! Version 1 of the model protocol: the request that a model's process receives and the lines that
//! it writes (`docs/model-protocol.md`).
//!
//! The reader ignores unknown lines and fields, and uses defaults for fields that an older writer
//! omits.

use serde::Deserialize;
use serde_json::json;

use crate::bound::{Bound, BoundDone, Counted};
use crate::shard::Shard;
use crate::verdict::Verdict;

/// The protocol version that the runner requests and understands.
pub(crate) const PROTOCOL: u32 = 1;
/// The environment variable that names the file to which the process appends its lines.
pub(crate) const OUT_VARIABLE: &str = "INTERLOCK_MODEL_OUT";
/// The environment variable that holds the request.
pub(crate) const REQUEST_VARIABLE: &str = "INTERLOCK_MODEL_REQUEST";

/// One protocol line from a model's process.
#[derive(Clone, Debug, Deserialize, PartialEq, Eq)]
#[serde(tag = "line", rename_all = "lowercase")]
pub(crate) enum Line {
    Model(Description),
    Checked {
        executions: u64,
    },
    Progress {
        bound: Option<u32>,
        #[serde(default)]
        executions: u64,
        #[serde(default)]
        elapsed_ms: u64,
    },
    Bound(BoundDone),
    Failure(Failure),
    /// Retracts the last reported failure, because its panic was caught.
    #[serde(rename = "taken-back")]
    TakenBack,
    /// The process refused a replay token.
    Refused {
        #[serde(default)]
        reason: Option<String>,
    },
    End(End),
    #[serde(other)]
    Unknown,
}

/// A model's description of itself, from its `model` line.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(default)]
pub struct Description {
    /// The protocol version that the model implements.
    pub protocol: u32,
    /// The model's name.
    pub name: String,
    /// The question that the model answers, in one sentence.
    pub question: String,
    /// The property that must hold in every execution.
    pub property: String,
    /// `shuttle` or `loom`.
    pub engine: String,
    /// The search strategy.
    pub search: SearchPlan,
    /// The bugs that can be put back.
    pub twins: Vec<Twin>,
    /// The expected number of executions of the default search.
    pub pinned: Option<u64>,
    /// The file that contains the model.
    pub file: Option<String>,
    /// The digest of the source that was built. All shards of a model must have the same digest.
    pub source: Option<String>,
}

/// The search that a model declares. Its verdict is checked against this.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(tag = "kind", rename_all = "lowercase")]
pub enum SearchPlan {
    /// Every schedule up to a number of preemptions.
    Bounded {
        /// The highest bound.
        preemptions: u32,
    },
    /// Every schedule up to a number of delays.
    Delays {
        /// The highest bound.
        delays: u32,
    },
    /// A number of schedules from several samplers.
    Portfolio {
        /// The total number of schedules.
        schedules: u64,
    },
    /// Loom's own search.
    Loom {
        /// The preemption bound, if any.
        #[serde(default)]
        preemptions: Option<u32>,
    },
    /// A missing or unknown kind of search.
    #[default]
    #[serde(other)]
    Unknown,
}

impl SearchPlan {
    /// Returns the bound of the search, if it has one.
    #[must_use]
    pub fn bound(&self) -> Option<Bound> {
        match self {
            SearchPlan::Bounded { preemptions }
            | SearchPlan::Loom {
                preemptions: Some(preemptions),
            } => Some(Bound::Preemptions(*preemptions)),
            SearchPlan::Delays { delays } => Some(Bound::Delays(*delays)),
            SearchPlan::Portfolio { .. }
            | SearchPlan::Loom { preemptions: None }
            | SearchPlan::Unknown => None,
        }
    }

    /// Returns `true` if the search can be split among shards. Otherwise one shard runs all of it.
    #[must_use]
    pub fn splits(&self) -> bool {
        match self {
            SearchPlan::Bounded { .. }
            | SearchPlan::Delays { .. }
            | SearchPlan::Portfolio { .. } => true,
            SearchPlan::Loom { .. } | SearchPlan::Unknown => false,
        }
    }

    /// Returns the unit of the twins' `found_within` bounds.
    #[must_use]
    pub fn counted(&self) -> Counted {
        match self {
            SearchPlan::Delays { .. } => Counted::Delays,
            SearchPlan::Portfolio { .. } => Counted::Schedules,
            SearchPlan::Bounded { .. } | SearchPlan::Loom { .. } | SearchPlan::Unknown => {
                Counted::Preemptions
            }
        }
    }
}

/// A known bug that can be put back into the code under test. The model must then fail.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(default)]
pub struct Twin {
    /// Id of the bug.
    pub bug: String,
    /// Text that the failure message must contain.
    pub symptom: String,
    /// The bound within which the bug must be found: preemptions, delays or schedules, depending on
    /// the search.
    pub found_within: Option<u32>,
}

/// The first failure of a model.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(default)]
pub struct Failure {
    /// The message of the first panic.
    pub message: String,
    /// Number of the execution, from 1.
    pub execution: u64,
    /// The number of preemptions in the failing schedule, if they are counted.
    pub preemptions: Option<u32>,
    /// The number of delays in the failing schedule, if they are counted.
    pub delays: Option<u32>,
    /// The scheduler that produced the schedule.
    pub scheduler: String,
    /// The schedule, as the model's own library encodes it.
    pub token: String,
    /// The steps of the execution. For a long execution, only some of them.
    pub steps: Vec<FailureStep>,
    /// The total number of steps. If it is missing, `steps` is complete.
    pub steps_total: u64,
    /// The number of steps that ran without exploration, in one fixed order.
    pub steps_quiet: u64,
    /// The file that contains all steps, if `steps` is incomplete.
    pub steps_file: Option<String>,
    /// The lock classes involved in the failure.
    pub classes: Vec<String>,
    /// The lints related to the failure.
    pub lints: Vec<LintConcerned>,
}

/// A lint that covers the kind of bug that a failure shows.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(default)]
pub struct LintConcerned {
    /// The lint's id.
    pub id: String,
    /// The aspect of the failure that the lint covers.
    pub because: String,
    /// The lint's findings on the same locks, each as `file:line: message`.
    pub findings: Vec<String>,
}

impl Failure {
    /// Returns the cost of the failing schedule in the given unit.
    pub(crate) fn counted_in(&self, counted: Counted) -> Option<u64> {
        match counted {
            Counted::Preemptions => self.preemptions.map(u64::from),
            Counted::Delays => self.delays.map(u64::from),
            Counted::Schedules => Some(self.execution),
        }
    }
}

/// A step of a failing execution.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(default)]
pub struct FailureStep {
    /// The step's number, starting at 1.
    pub step: u64,
    /// The task or thread.
    pub task: String,
    /// The source file of the step, if known.
    pub file: Option<String>,
    /// The line in `file`.
    pub line: Option<u32>,
    /// The action that the task performed or waits to perform.
    pub what: String,
    /// The operation and its object, such as `lock Mutex 1`.
    pub object: String,
    /// The source location where the object was created, if known.
    pub made: Option<MadeAt>,
    /// The holders of the object, as text.
    pub held_by: Option<String>,
    /// The holders of the object, as structured data.
    pub holders: Vec<HolderAt>,
    /// `true` if the step ran without exploration, before or after the part under test.
    pub quiet: bool,
    /// The lock class of the object, if known.
    pub class: Option<String>,
}

/// A task that holds an object, with the location of the acquisition.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq, PartialOrd, Ord)]
#[serde(default)]
pub struct HolderAt {
    /// The name of the task.
    pub task: String,
    /// The operation that acquired the object.
    pub operation: String,
    /// The source file of the acquisition.
    pub file: String,
    /// The line of the acquisition.
    pub line: u32,
}

/// The source location where an object was created.
#[derive(Clone, Debug, Deserialize, PartialEq, Eq)]
pub struct MadeAt {
    /// The source file.
    pub file: String,
    /// The line in `file`.
    pub line: u32,
}

/// The final `end` line.
#[derive(Clone, Debug, Deserialize, PartialEq, Eq)]
pub(crate) struct End {
    pub(crate) verdict: VerdictObject,
    #[serde(default)]
    pub(crate) executions: u64,
    #[serde(default)]
    pub(crate) prefixes: u64,
    /// Caveats on the verdict.
    #[serde(default)]
    pub(crate) notes: Vec<String>,
}

/// The JSON form of a verdict, used in the protocol and in the result files of shards.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(default)]
pub(crate) struct VerdictObject {
    pub(crate) kind: String,
    pub(crate) preemptions: Option<u32>,
    pub(crate) delays: Option<u32>,
    pub(crate) passed_over: Option<u32>,
    pub(crate) schedules: Option<u64>,
    pub(crate) reason: Option<String>,
    pub(crate) preemptions_done: Option<u32>,
    pub(crate) delays_done: Option<u32>,
    pub(crate) cause: Option<String>,
}

impl VerdictObject {
    /// Converts to a [`Verdict`]. A missing kind or number gives `Unknown`, never a success.
    pub(crate) fn verdict(self) -> Verdict {
        let cause = self.cause.unwrap_or_default();
        let bound = Bound::of_fields(self.preemptions, self.delays);
        let passed_over = self.passed_over;
        match (self.kind.as_str(), bound, self.schedules) {
            ("complete", _, _) => Verdict::Complete,
            ("complete-up-to", Some(bound @ Bound::Preemptions(_)), _) => {
                Verdict::CompleteUpTo { bound, passed_over }
            }
            ("complete-up-to-delays", Some(bound @ Bound::Delays(_)), _) => {
                Verdict::CompleteUpTo { bound, passed_over }
            }
            ("sampled", _, Some(schedules)) => Verdict::Sampled(schedules),
            ("cut-off", _, _) => {
                let done = Bound::of_fields(self.preemptions_done, self.delays_done);
                Verdict::CutOff {
                    reason: self.reason.unwrap_or_default(),
                    done,
                }
            }
            ("failed", _, _) => Verdict::Failed,
            ("not-deterministic", _, _) => Verdict::NotDeterministic(cause),
            ("nothing-explored", _, _) => Verdict::NothingExplored(cause),
            ("crashed", _, _) => Verdict::Crashed(cause),
            ("hung", _, _) => Verdict::Hung(cause),
            ("out-of-memory", _, _) => Verdict::OutOfMemory(cause),
            ("refused", _, _) => Verdict::Refused(cause),
            ("passed", _, _) => Verdict::Passed,
            ("not-run", _, _) => Verdict::NotRun,
            ("unknown", _, _) => Verdict::Unknown(cause),
            (kind, _, _) => {
                Verdict::Unknown(format!("the verdict `{kind}` is not known to this version"))
            }
        }
    }
}

/// The action that a model's process is asked to perform.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum RequestKind {
    Describe,
    Run,
    Replay(String),
}

/// A request to a model's process.
#[derive(Clone, Debug)]
pub(crate) struct Request<'a> {
    pub(crate) ask: &'a RequestKind,
    pub(crate) twin: Option<&'a str>,
    pub(crate) budget_ms: u64,
    pub(crate) shard: Shard,
    pub(crate) scale: &'a str,
}

impl Request<'_> {
    /// Encodes the request as JSON.
    pub(crate) fn encoded(&self) -> String {
        let (ask, token) = match self.ask {
            RequestKind::Describe => ("describe", None),
            RequestKind::Run => ("run", None),
            RequestKind::Replay(token) => ("replay", Some(token)),
        };
        let Request {
            twin,
            budget_ms,
            shard,
            scale,
            ..
        } = self;
        let shard = [shard.index, shard.count];
        json!({
            "protocol": PROTOCOL, "ask": ask, "twin": twin, "budget_ms": budget_ms,
            "shard": shard, "scale": scale, "token": token,
        })
        .to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Line {
        serde_json::from_str(text).unwrap()
    }

    #[test]
    fn unknown_lines_and_fields_are_ignored() {
        assert_eq!(read(r#"{"line":"weather","sun":true}"#), Line::Unknown);
        let bound = read(r#"{"line":"bound","preemptions":2,"executions":9,"colour":"red"}"#);
        assert_eq!(
            bound,
            Line::Bound(BoundDone {
                bound: Bound::Preemptions(2),
                executions: 9,
                is_bounded: true
            })
        );
    }

    #[test]
    fn a_model_of_another_kind_of_search_is_still_read() {
        let line = read(
            r#"{"line":"model","protocol":1,"name":"a","search":{"kind":"oracle","depth":3}}"#,
        );
        let expected = Description {
            protocol: 1,
            name: "a".to_owned(),
            ..Description::default()
        };
        assert_eq!(line, Line::Model(expected));
        let line = read(r#"{"line":"model","search":{"kind":"loom","preemptions":null}}"#);
        let expected = Description {
            search: SearchPlan::Loom { preemptions: None },
            ..Description::default()
        };
        assert_eq!(line, Line::Model(expected));
    }

    #[test]
    fn a_verdict_without_its_number_is_no_success() {
        let verdict = |text: &str| {
            serde_json::from_str::<VerdictObject>(text)
                .unwrap()
                .verdict()
        };
        assert_eq!(
            verdict(r#"{"kind":"complete-up-to","preemptions":2}"#),
            Verdict::CompleteUpTo {
                bound: Bound::Preemptions(2),
                passed_over: None
            }
        );
        assert!(matches!(
            verdict(r#"{"kind":"complete-up-to"}"#),
            Verdict::Unknown(_)
        ));
        let delays = Verdict::CompleteUpTo {
            bound: Bound::Delays(2),
            passed_over: None,
        };
        assert_eq!(
            verdict(r#"{"kind":"complete-up-to-delays","delays":2}"#),
            delays
        );
        // A delay count is not accepted for a preemption bound, nor the reverse.
        assert!(matches!(
            verdict(r#"{"kind":"complete-up-to","delays":2}"#),
            Verdict::Unknown(_)
        ));
        assert!(matches!(
            verdict(r#"{"kind":"complete-up-to-delays","preemptions":2}"#),
            Verdict::Unknown(_)
        ));
        assert!(matches!(
            verdict(r#"{"kind":"exhaustive"}"#),
            Verdict::Unknown(_)
        ));
    }

    #[test]
    fn a_request_says_everything() {
        let ask = RequestKind::Replay("x9".to_owned());
        let shard = Shard { index: 1, count: 4 };
        let request = Request {
            ask: &ask,
            twin: Some("M-02"),
            budget_ms: 5,
            shard,
            scale: "ci",
        };
        let value: serde_json::Value = serde_json::from_str(&request.encoded()).unwrap();
        let expected = json!({"protocol":1,"ask":"replay","twin":"M-02","budget_ms":5,"shard":[1,4],"scale":"ci","token":"x9"});
        assert_eq!(value, expected);
    }
}
