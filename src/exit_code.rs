//! The outcomes of a command, and their exit codes.

use std::process::ExitCode;

use interlock_source::LoadError;

use crate::ending::AdvisedError;

/// The outcome of a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// Success. No finding reaches the threshold, every claim is verified, or every model ran as
    /// requested and caught the bugs that were put back.
    Clean,
    /// A finding reaches the threshold, a model failed, or a model missed a bug that was put back.
    Findings,
    /// Invalid arguments, configuration or audit manifest.
    Usage,
    /// A claim is refuted.
    Refuted,
    /// A claim is stale, inconclusive or not run, or a model did not complete its requested search.
    Undecided,
    /// No code was analysed, or no model was found.
    NothingAnalysed,
    /// A bug in this tool.
    Internal,
    /// The command could not complete: a missing manifest, an I/O error or a failed build.
    Incomplete,
}

/// The exit code of each outcome, most severe first.
const CODES: [(Outcome, u8); 8] = [
    (Outcome::Internal, 70),
    (Outcome::Incomplete, 101),
    (Outcome::Usage, 2),
    (Outcome::NothingAnalysed, 5),
    (Outcome::Refuted, 3),
    (Outcome::Findings, 1),
    (Outcome::Undecided, 4),
    (Outcome::Clean, 0),
];

impl Outcome {
    /// Returns the outcome of another process of this tool. One that was killed has not completed.
    pub(crate) fn of_code(code: Option<i32>) -> Outcome {
        let known = CODES.iter().find(|(_, own)| code == Some(i32::from(*own)));
        known.map_or(Outcome::Incomplete, |(outcome, _)| *outcome)
    }

    /// Returns the position among the outcomes, of which the most severe is the first.
    pub(crate) fn rank(self) -> usize {
        CODES
            .iter()
            .position(|(known, _)| *known == self)
            .unwrap_or(0)
    }
}

impl From<Outcome> for ExitCode {
    fn from(outcome: Outcome) -> ExitCode {
        let code = CODES
            .iter()
            .find(|(known, _)| *known == outcome)
            .map_or(70, |(_, code)| *code);
        ExitCode::from(code)
    }
}

/// An error caused by the user's input. The command exits with the usage code.
#[derive(Debug)]
pub(crate) struct UsageError(pub(crate) String);

impl std::fmt::Display for UsageError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for UsageError {}

/// Returns the outcome for an error.
pub(crate) fn of_error(error: &anyhow::Error) -> Outcome {
    if let Some(advised) = error.downcast_ref::<AdvisedError>() {
        return of_error(&advised.error);
    }
    let is_usage = error.chain().any(|cause| cause.is::<UsageError>());
    let is_empty = error
        .chain()
        .any(|cause| matches!(cause.downcast_ref(), Some(LoadError::NoPackages { .. })));
    if is_empty {
        Outcome::NothingAnalysed
    } else if is_usage {
        Outcome::Usage
    } else {
        Outcome::Incomplete
    }
}

#[cfg(test)]
mod tests {
    use super::CODES;

    #[test]
    fn every_outcome_has_a_code_of_its_own() {
        let mut codes: Vec<u8> = CODES.iter().map(|(_, code)| *code).collect();
        codes.sort_unstable();
        assert_eq!(codes, [0, 1, 2, 3, 4, 5, 70, 101]);
    }
}
