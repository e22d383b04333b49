//! The results of one shard (one machine's part of a run), parsed from the output of `cargo
//! interlock model run --message-format json`.

use serde::Deserialize;

use crate::discover::{EmptyBinary, ModelId};
use crate::protocol::bound::BoundDone;
use crate::protocol::exploration::Exploration;
use crate::protocol::failure::Diagnosis;
use crate::protocol::shard::Shard;
use crate::protocol::subject::Subject;
use crate::protocol::{Description, FailureObject, NotesObject, Twin, VerdictObject};
use crate::results::model_run::ModelRun;
use crate::suite::ModelKind;

/// The supported schema version of the JSON lines.
const SCHEMA: u32 = 1;

/// The results of one shard of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ShardResults {
    /// The file that the results were read from.
    pub file: String,
    pub(crate) workspace: String,
    pub(crate) shard: Shard,
    pub(crate) scale: String,
    pub(crate) budget_ms: u64,
    pub(crate) runs: Vec<ModelRun>,
    pub(crate) elsewhere: Vec<(ModelId, Option<String>)>,
    pub(crate) empty: Vec<EmptyBinary>,
    pub(crate) notes: Vec<String>,
    /// `true` if the file has its final `end` line.
    pub(crate) is_whole: bool,
}

/// The error for a file that is not valid output of a run.
#[derive(Debug, thiserror::Error)]
#[error("{file}: {what}")]
pub struct PartError {
    file: String,
    what: String,
}

#[derive(Deserialize)]
#[serde(tag = "reason", rename_all = "lowercase")]
enum ShardLine {
    Start(Start),
    Model(Box<RunLine>),
    Twin(Box<RunLine>),
    Elsewhere(Elsewhere),
    Empty(Empty),
    End {
        #[serde(default)]
        notes: Vec<String>,
    },
    #[serde(other)]
    Unknown,
}

#[derive(Deserialize)]
struct Start {
    schema: u32,
    workspace: String,
    command: String,
    shard: [u32; 2],
    scale: String,
    budget_ms: u64,
}

#[derive(Deserialize)]
struct Place {
    package: String,
    suite: String,
    binary: String,
    path: String,
}

#[derive(Deserialize)]
struct Elsewhere {
    #[serde(flatten)]
    place: Place,
    twin: Option<String>,
}

#[derive(Deserialize)]
struct Empty {
    package: String,
    suite: String,
    binary: String,
    cause: String,
}

#[derive(Deserialize)]
struct RunLine {
    #[serde(flatten)]
    place: Place,
    name: String,
    kind: String,
    shard: [u32; 2],
    twin: Option<Twin>,
    description: Option<Description>,
    verdict: VerdictObject,
    executions: u64,
    prefixes: u64,
    checked: u64,
    bounds: Vec<BoundDone>,
    elapsed_ms: u64,
    failure: Option<FailureObject>,
    #[serde(flatten)]
    notes: NotesObject,
    #[serde(flatten)]
    diagnosis: Diagnosis,
}

impl ShardResults {
    /// Parses a shard's results. Unknown lines from a later version are skipped.
    ///
    /// # Errors
    /// The text is not the output of `model run`.
    pub fn read(file: &str, text: &str) -> Result<ShardResults, PartError> {
        let bad = |what: String| PartError {
            file: file.to_owned(),
            what,
        };
        let mut part = ShardResults {
            file: file.to_owned(),
            ..ShardResults::default()
        };

        let mut is_started = false;
        for (number, line) in (1..)
            .zip(text.lines())
            .filter(|(_, line)| !line.trim().is_empty())
        {
            let parsed = serde_json::from_str(line)
                .map_err(|error| bad(format!("line {number}: {error}")))?;
            if let ShardLine::Start(start) = &parsed {
                check(start).map_err(&bad)?;
                is_started = true;
            }
            part.add(parsed);
        }

        if is_started {
            Ok(part)
        } else {
            Err(bad(
                "its first JSON line, with the reason `start`, is missing".to_owned(),
            ))
        }
    }

    fn add(&mut self, line: ShardLine) {
        match line {
            ShardLine::Start(start) => {
                let [index, count] = start.shard;
                self.shard = Shard { index, count };
                self.workspace = start.workspace;
                self.scale = start.scale;
                self.budget_ms = start.budget_ms;
            }
            ShardLine::Model(line) | ShardLine::Twin(line) => self.runs.push(line.run()),
            ShardLine::Elsewhere(Elsewhere { place, twin }) => {
                self.elsewhere.push((place.id(), twin))
            }
            ShardLine::Empty(Empty {
                package,
                suite,
                binary,
                cause,
            }) => {
                self.empty.push(EmptyBinary {
                    package,
                    suite,
                    binary,
                    cause,
                });
            }
            ShardLine::End { notes } => {
                self.notes = notes;
                self.is_whole = true;
            }
            ShardLine::Unknown => {}
        }
    }
}

fn check(start: &Start) -> Result<(), String> {
    let [index, count] = start.shard;
    match start.command.as_str() {
        _ if start.schema != SCHEMA => Err(format!(
            "its schema is {}, this version reads {SCHEMA}",
            start.schema
        )),
        "run" if index < count => Ok(()),
        "run" => Err(format!("it claims to be shard {index} of {count}")),
        other => Err(format!(
            "it is the result of `model {other}`, not of `model run`"
        )),
    }
}

impl Place {
    fn id(self) -> ModelId {
        let Place {
            package,
            suite,
            binary,
            path,
        } = self;
        ModelId {
            package,
            suite,
            binary,
            path,
        }
    }
}

impl RunLine {
    fn run(self) -> ModelRun {
        let [index, count] = self.shard;
        let notes = self.notes.notes(&self.verdict);
        ModelRun {
            subject: Subject::Test,
            id: self.place.id(),
            name: self.name,
            kind: match self.kind.as_str() {
                "own-test" => ModelKind::OwnTest,
                "overlaid" => ModelKind::Overlaid,
                _ => ModelKind::Interlock,
            },
            twin: self.twin,
            description: self.description,
            shard: Shard { index, count },
            verdict: self.verdict.verdict(),
            executions: self.executions,
            prefixes: self.prefixes,
            checked: self.checked,
            bounds: self.bounds,
            elapsed_ms: self.elapsed_ms,
            failure: self.failure.map(|FailureObject(failure)| failure),
            replay_file: None,
            replay_options: Vec::new(),
            is_off_pin: false,
            notes,
            diagnosis: self.diagnosis,
            exploration: Exploration::default(),
        }
    }
}
