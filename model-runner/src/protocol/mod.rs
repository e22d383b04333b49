//! Version 1 of the model protocol: the request that a model's process receives and the lines that
//! it writes.
//!
//! The reader ignores unknown lines and fields, and uses defaults for fields that an older writer
//! omits.
//!
//! `cargo interlock model` runs each model in a child process, because a model may abort, hang or
//! exhaust memory. Any test that implements this protocol is a model. `loom-models/src/child.rs` is
//! the reference implementation.
//!
//! The runner lists tests with `<exe> --list --format terse`. A model is a test whose path ends in
//! `::interlock_model`; the enclosing module gives its name. A second listing with `--ignored`
//! finds the ignored tests, which the runner starts with `--include-ignored`.
//!
//! ```text
//! $ INTERLOCK_MODEL_OUT=lines.jsonl INTERLOCK_MODEL_REQUEST='{"protocol":1,"ask":"run"}' \
//!     <exe> --exact two_updates::interlock_model --nocapture --test-threads=1
//! ```
//!
//! The child appends JSON lines to the file `INTERLOCK_MODEL_OUT`. Under plain `cargo test`,
//! neither variable is set. The test then starts child processes itself, for its search and its
//! *twins* (runs with a bug put back). It also checks its expected number of executions (`pinned`).
//!
//! # The request
//!
//! - `protocol`: 1.
//! - `ask`: `describe`, `run` or `replay`.
//! - `twin`: the bug to put back, or null. The twin's `found_within` replaces the search's bound.
//! - `budget_ms`: the time limit; by default the model's own (60,000).
//! - `shard`: `[i, n]`, counted from 0; by default the whole search.
//! - `scale`: `ci` (default) or `full`.
//! - `token`: the encoded schedule to replay. `twin` must match the twin named in it.
//! - `confirms`: `true` if the steps of a replay are not needed.
//!
//! Runner and child process ignore unknown fields and lines. On an unknown `protocol` or `twin`,
//! the child writes no line and fails with the reason on stderr.
//!
//! # The lines
//!
//! Each line is one JSON object, appended in a single write.
//!
//! | `line` | fields | written |
//! | --- | --- | --- |
//! | `model` | `protocol name question property engine search twins pinned file source` | first; `describe` ends here |
//! | `checked` | `executions` | after shuttle's determinism check, which runs each execution twice |
//! | `progress` | `bound executions elapsed_ms` | about once a second |
//! | `bound` | `preemptions` or `delays`, `executions bounded` | when this shard completes a bound |
//! | `failure` | `kind message execution preemptions delays scheduler token steps steps_total steps_quiet classes explanation output` | when an execution fails; `delays` only if counted |
//! | `taken-back` | | when the last failure's panic was caught and the execution succeeded |
//! | `refused` | `reason` | when a replay token is rejected; the test fails without `end` |
//! | `end` | `verdict executions prefixes shard elapsed_ms notes note_kinds explanation output` | last |
//!
//! An instrumented overlay writes [a few more](exploration), also about [faults].
//!
//! # `model`
//!
//! - `engine` is `shuttle`, `loom`, or `interlock` for an overlay.
//! - `search` is `{"kind":"bounded","preemptions":n}`, `{"kind":"delays","delays":n}`,
//!   `{"kind":"portfolio","schedules":n}` or `{"kind":"loom","preemptions":n|null}`, for the
//!   requested `scale`. A requested twin does not change it.
//! - Each entry of `twins` (runs with a bug put back) is
//!   `{"bug":"..","symptom":"..","found_within":n}`, where `n` counts preemptions, delays or
//!   schedules. The bug is caught if the failure message contains the symptom.
//! - `source` is a machine-independent digest of the checker versions and the Rust files of the
//!   package and its path dependencies. Without source, it is the executable's digest, `exe-..`.
//!
//! # `failure`
//!
//! Only the last `failure` line counts. The panic hook writes one without steps before unwinding,
//! in case the process aborts. A surviving process reruns the schedule and writes the line again
//! with steps. A failure before the `checked` line may be superseded by one with fewer preemptions.
//!
//! Each entry of `steps` is `{"step":n,"task":"..","what":"..","object":".."}`:
//!
//! - `what` is `takes`, `waits`, `got`, `goes on` (woken, holding nothing), `leaves` (stopped
//!   waiting), `frees`, `does`, `fires` or `STUCK` (still waiting at the end). Without the types of
//!   `interlock-sync`, only `runs` and `interrupts` occur. An overlay adds `times out`, `panics`
//!   and the clock's `runs ahead`. Its `OVERTAKEN` is the step that a passing schedule takes there,
//!   its `repeats` stands for periodic steps, and its `GAP` for steps that were not recorded.
//! - `object` names the operation and object: `lock Mutex 1`.
//! - Optional fields are `file`, `line`, `made` (the object's creation site, with `file` and
//!   `line`), `held_by` (text), `holders` (each with `task operation file line`) and `quiet` (true
//!   in setup code that runs in one fixed order). For `STUCK`, the holders are those at the end.
//!
//! The texts are only shown. The runner decides by these fields, and derives them from the words
//! above only for a failure or step without `kind` (`old_wording.rs`):
//!
//! | field | of | value |
//! | --- | --- | --- |
//! | `kind` | failure, step | a `FailureKind` or `StepKind`, in kebab case |
//! | `operation`, `object_name` | step | the two parts of `object` |
//! | `object_kind`, `object_id` | step | an `ObjectKind`, and a number that is unique within it |
//! | `mode` | step, holder | `write`, `read`, `recursive-read`, `upgradable`, `upgrade`, `reentrant` or `permit` |
//! | `awaits` | step | `true` if the wait suspends a future |
//! | `joins` | step | the name of the joined task |
//!
//! For a hang, `explanation` has lines on who could have ended the waits. `output` has the end of
//! the test's output. Without a `failure` line, both are on `end`.
//!
//! `steps` holds at most 100,000 entries, preferring `STUCK` steps, then the latest ones outside
//! setup. `step`, `steps_total` and `steps_quiet` count the whole execution. `classes` lists known
//! lock declarations. It may be empty, since the runner gets them from the static analyser.
//!
//! A replay token has this form:
//!
//! ```text
//! im1:<engine>-<version>-<version of schedules>:<model>:<twin>:<source>:<scheduler>:<schedule>
//! ```
//!
//! A schedule over 2,000 characters is saved next to the output file and replaced by `@<path>`. A
//! replay refuses a token from another engine, version, model, twin or source. If the execution
//! fails again, the replay writes `failure` and ends as `failed`, with any differences in `notes`.
//! Otherwise it ends as `not-deterministic`.
//!
//! An overlay's token is `is1:<mode>:<seed>:<deviations>` (`scheduler/src/search/base/token.rs`). It
//! names no source, so it can be replayed after a fix. A `~` and the signature of its failure may follow.
//!
//! # `end`
//!
//! The verdict has a `kind` and, for some kinds, more fields:
//!
//! - `complete`, `failed`, `nothing-explored`: none.
//! - `complete-up-to`: `preemptions`, and `passed_over`: the limit on how often yields may skip a
//!   task, or null if never reached.
//! - `complete-up-to-delays`: `delays`, which are not comparable with preemptions.
//! - `sampled`: `schedules`.
//! - `cut-off`: `reason` (`budget`, `executions`, `steps`, or an overlay's own words), and
//!   `preemptions_done` or `delays_done` (the last complete bound, or null).
//! - `not-deterministic`: `cause`.
//!
//! `notes` are sentences that qualify the verdict. On shuttle, the verdict is at best
//! `complete-up-to` if setup ran in one fixed order or random numbers came from a fixed stream.
//! `note_kinds` has one entry for each note: `no-choice`, `assumes-order`, or any other topic.

pub(crate) mod abridge;
pub(crate) mod accepted_failure;
pub(crate) mod bound;
pub(crate) mod dry_run;
pub(crate) mod exploration;
pub(crate) mod explore_request;
pub(crate) mod explore_result;
pub(crate) mod failure;
pub(crate) mod failure_text;
pub(crate) mod faults;
pub(crate) mod hash;
pub(crate) mod note;
pub(crate) mod old_wording;
pub(crate) mod panic_report;
pub(crate) mod replay_token;
pub(crate) mod scenario;
pub(crate) mod shard;
pub(crate) mod step;
pub(crate) mod story;
pub(crate) mod subject;
pub(crate) mod verdict;

use serde::{Deserialize, Deserializer};
use serde_json::json;

use crate::protocol::bound::{Bound, BoundDone, Counted};
use crate::protocol::exploration::Control;
use crate::protocol::explore_result::ExploreResult;
use crate::protocol::failure::{Diagnosis, Failure};
use crate::protocol::faults::FaultSearch;
use crate::protocol::note::{Note, NoteKind};
use crate::protocol::shard::Shard;
use crate::protocol::verdict::{CutReason, Verdict};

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
    Failure(Box<FailureObject>),
    /// Retracts the last reported failure, because its panic was caught.
    #[serde(rename = "taken-back")]
    TakenBack,
    /// The process refused a replay token.
    Refused {
        #[serde(default)]
        reason: Option<String>,
    },
    End(Box<End>),
    Collision {
        resource: String,
        has_failed: bool,
    },
    Stopped {
        reason: String,
    },
    Updates {
        older: Vec<std::path::PathBuf>,
        inputs: Vec<(std::path::PathBuf, u64)>,
        paths: Vec<std::path::PathBuf>,
    },
    Created {
        paths: Vec<std::path::PathBuf>,
    },
    Dropped {
        paths: Vec<std::path::PathBuf>,
    },
    Control(Control),
    Followed {
        #[serde(deserialize_with = "story::read_story")]
        story: Option<story::Story>,
    },
    #[serde(rename = "survey")]
    DryRun(dry_run::DryRun),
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
        /// The maximum number of switches away from a task that could continue.
        preemptions: u32,
    },
    /// Every schedule up to a number of delays, which are skips of the next task in the round-robin
    /// order.
    Delays {
        /// The maximum number of delays per execution.
        delays: u32,
    },
    /// A number of random schedules, generated by several different schedulers.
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

    /// Returns `true` if the search can be divided among several machines (shards). Otherwise one
    /// shard runs all of it.
    #[must_use]
    pub fn splits(&self) -> bool {
        match self {
            SearchPlan::Bounded { .. }
            | SearchPlan::Delays { .. }
            | SearchPlan::Portfolio { .. } => true,
            SearchPlan::Loom { .. } | SearchPlan::Unknown => false,
        }
    }

    /// Returns the unit of `Twin::found_within` for this kind of search: preemptions, delays or
    /// schedules.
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
    /// The search limit within which the bug must be found. It counts preemptions, delays or
    /// sampled schedules, depending on the search.
    pub found_within: Option<u32>,
}

/// The final `end` line.
#[derive(Clone, Debug, Deserialize, PartialEq, Eq)]
pub(crate) struct End {
    pub(crate) verdict: VerdictObject,
    #[serde(default)]
    pub(crate) executions: u64,
    #[serde(default)]
    pub(crate) prefixes: u64,
    pub(crate) explore: Option<ExploreResult>,
    pub(crate) fault_search: Option<FaultSearch>,
    /// Caveats on the verdict.
    #[serde(flatten)]
    pub(crate) notes: NotesObject,
    #[serde(flatten)]
    pub(crate) diagnosis: Diagnosis,
}

/// A failure that was read from a line or shard of any version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct FailureObject(pub(crate) Failure);

impl<'de> Deserialize<'de> for FailureObject {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut failure = Failure::deserialize(deserializer)?;
        old_wording::complete(&mut failure);
        Ok(FailureObject(failure))
    }
}

/// The JSON form of notes. The kinds are a list of their own, because older readers expect strings.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(default)]
pub(crate) struct NotesObject {
    notes: Vec<String>,
    note_kinds: Vec<NoteKind>,
}

impl NotesObject {
    /// Returns the notes on a verdict.
    pub(crate) fn notes(&self, verdict: &VerdictObject) -> Vec<Note> {
        let mut kinds = self.note_kinds.iter().cloned();
        let mut notes = Vec::new();
        for text in self.notes.iter().cloned() {
            notes.push(match kinds.next() {
                Some(kind) => Note { kind, text },
                None => old_wording::note(text, verdict.cause.as_deref()),
            });
        }
        notes
    }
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
    pub(crate) unsupported: Option<String>,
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
                    reason: CutReason::from_protocol(self.reason.unwrap_or_default()),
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
    /// A replay whose steps are not needed.
    Confirm(String),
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
            RequestKind::Replay(token) | RequestKind::Confirm(token) => ("replay", Some(token)),
        };
        let Request {
            twin,
            budget_ms,
            shard,
            scale,
            ..
        } = self;
        let shard = [shard.index, shard.count];
        let mut request = json!({
            "protocol": PROTOCOL, "ask": ask, "twin": twin, "budget_ms": budget_ms,
            "shard": shard, "scale": scale, "token": token,
        });
        if matches!(self.ask, RequestKind::Confirm(_)) {
            request["confirms"] = true.into();
        }
        request.to_string()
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
