//! Records of audits (`verdicts.json`): the verdicts, and digests of everything that they rest on.

mod changes;
mod definition;
mod diff;
mod execution;
mod keywords;
pub(crate) mod reading;
mod recall;

use std::collections::BTreeMap;

use serde::Deserialize;

use crate::Environment;
pub use changes::Changes;
pub(crate) use definition::definition;
pub use diff::{AuditDiff, ClaimDiff, Trend};
pub use execution::Execution;
pub(crate) use execution::Execution as RecordedExecution;
pub(crate) use recall::{Recall, moved_symbols};

/// The recorded result of an audit. A JSON report contains a record, so it can be read as one.
#[derive(Clone, Debug, Deserialize, PartialEq, Eq)]
pub struct Record {
    /// The version of the document's schema.
    pub schema: u64,
    /// The audit's title.
    #[serde(default)]
    pub title: Option<String>,
    /// The day of the audit.
    #[serde(default)]
    pub date: Option<String>,
    /// The commit that was checked out.
    #[serde(default)]
    pub commit: Option<String>,
    /// `true` if the source differed from that commit.
    #[serde(default)]
    pub dirty: bool,
    /// The circumstances in which models and tests ran, if any did.
    #[serde(default)]
    pub environment: Option<Environment>,
    /// The claims, in the order of the manifest.
    pub claims: Vec<RecordedClaim>,
}

/// The recorded result of one claim.
#[derive(Clone, Debug, Deserialize, PartialEq, Eq)]
pub struct RecordedClaim {
    /// The claim's id.
    pub id: String,
    /// The claim's statement.
    pub title: String,
    /// The verdict, as reports print it.
    pub verdict: String,
    /// The reason for a verdict other than VERIFIED.
    #[serde(default)]
    pub reason: Option<String>,
    /// The confidence, as reports print it.
    #[serde(default)]
    pub confidence: Option<String>,
    /// The digest of the claim's title, checks, controls and assumptions.
    pub definition: String,
    /// The results of the checks.
    pub checks: Vec<RecordedCheck>,
    /// The results of the controls.
    pub controls: Vec<RecordedControl>,
    /// The runs of models and tests.
    #[serde(default)]
    pub executions: Vec<Execution>,
    /// The digest of each function that the verdict rests on, by path.
    #[serde(skip)]
    pub functions: BTreeMap<String, String>,
}

/// The functions of a record, which lists each only once.
#[derive(Deserialize)]
struct Functions {
    functions: Vec<RecordedFunction>,
}

#[derive(Deserialize)]
struct RecordedFunction {
    path: String,
    digest: String,
    /// The 1-based positions of the claims that rest on the function.
    claims: Vec<usize>,
}

/// The recorded result of one check.
#[derive(Clone, Debug, Deserialize, PartialEq, Eq)]
pub struct RecordedCheck {
    /// The status, as reports print it.
    pub status: String,
    /// The reason for a status other than `pass` and `fail`.
    #[serde(default)]
    pub reason: Option<String>,
}

/// The recorded result of one control.
#[derive(Clone, Debug, Deserialize, PartialEq, Eq)]
pub struct RecordedControl {
    /// The result, as reports print it.
    pub result: String,
    /// The reason for a result other than `noticed`.
    #[serde(default)]
    pub reason: Option<String>,
    /// The 1-based numbers of the checks that failed.
    #[serde(default)]
    pub failed_checks: Vec<usize>,
    /// The digest of the patch or edits, or the id of the commit.
    #[serde(default)]
    pub digest: Option<String>,
}

/// The reason why a text is not a record.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RecordError {
    /// The text is not JSON, or lacks a field.
    #[error("not the saved results of one audit: {0}")]
    Json(#[from] serde_json::Error),
    /// The document has a later schema.
    #[error("it has schema {0}, and this version reads {known}", known = Record::SCHEMA)]
    Schema(u64),
}

impl Record {
    /// The value of the field `schema` that this version reads and writes.
    pub const SCHEMA: u64 = 1;

    /// Parses a record or a JSON report. Unknown fields are ignored.
    ///
    /// # Errors
    /// The text is not the record of one audit.
    pub fn parse(text: &str) -> Result<Record, RecordError> {
        let value: serde_json::Value = serde_json::from_str(text)?;
        if let Some(schema) = value["schema"]
            .as_u64()
            .filter(|own| *own != Record::SCHEMA)
        {
            return Err(RecordError::Schema(schema));
        }

        let mut record = Record::deserialize(&value)?;
        let functions = Functions::deserialize(&value)?.functions;
        for (position, claim) in (1..).zip(&mut record.claims) {
            let own = functions
                .iter()
                .filter(|own| own.claims.contains(&position));
            claim.functions = own
                .map(|own| (own.path.clone(), own.digest.clone()))
                .collect();
        }
        Ok(record)
    }

    /// Returns the claim with this id.
    #[must_use]
    pub fn claim(&self, id: &str) -> Option<&RecordedClaim> {
        self.claims.iter().find(|claim| claim.id == id)
    }

    /// Describes when and from what source the record was made.
    #[must_use]
    pub fn origin(&self) -> String {
        let date = self.date.as_deref().unwrap_or("an unknown day");
        match (&self.commit, self.dirty) {
            (Some(commit), false) => format!("{date}, at commit {commit:.10}"),
            (Some(commit), true) => format!("{date}, at commit {commit:.10} with changes"),
            (None, _) => date.to_owned(),
        }
    }
}
