//! The arguments of `cargo interlock ci`.

use clap::{Args, ValueEnum};
use serde::Deserialize;

#[derive(Args, Debug)]
pub(crate) struct CiArgs {
    /// Judge only the change since this revision, and audit it as a fix; `PART=REV` holds for one part, and
    /// `PART=` gives that part none; may be repeated
    #[arg(long, value_name = "[PART=]REV")]
    pub(crate) since: Vec<String>,
    /// Run these parts, instead of those in interlock.toml; by default all but `test`
    #[arg(long, value_name = "LIST", value_delimiter = ',', ignore_case = true)]
    pub(crate) parts: Vec<Part>,
    /// Give one more argument to a part's command, as in `explore=--faults`; may be repeated
    #[arg(long = "arg", value_name = "PART=WORD")]
    pub(crate) arguments: Vec<String>,
    /// human, markdown, html, sarif, junit or github; `FORMAT=PATH` writes to a file; may be repeated
    #[arg(long, visible_alias = "message-format", value_name = "FORMAT[=PATH]")]
    pub(crate) format: Vec<String>,
}

/// A part of a job. They run in this order, because `check` would use a recorded run, and the audit of the change the
/// schedules that exploring saves.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Part {
    /// `check`
    Check,
    /// The review of the change, which fails no job
    Review,
    /// The committed audits
    Audits,
    /// `audit --from-fix` on the change
    Fix,
    /// `test --explore`
    Explore,
    /// Plain `test`, which records the locks
    Test,
}

/// A service for which `init` writes a job.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub(crate) enum CiService {
    Github,
    Gitlab,
}

impl Part {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Part::Check => "check",
            Part::Review => "review",
            Part::Audits => "audits",
            Part::Explore => "explore",
            Part::Fix => "fix",
            Part::Test => "test",
        }
    }

    /// Splits `PART=VALUE`.
    pub(crate) fn split(text: &str) -> Option<(Part, &str)> {
        let (name, value) = text.split_once('=')?;
        Some((Part::from_str(name, true).ok()?, value))
    }
}
