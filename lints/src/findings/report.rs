//! The result of a run: active findings, suppressed findings and coverage.

use interlock_source::Coverage;

use crate::findings::finding::Finding;

/// The result of a run.
#[derive(Clone, Debug, Default)]
pub struct Report {
    /// Findings in order of file, start and lint.
    pub findings: Vec<Finding>,
    /// Findings suppressed by a comment, each with the comment's reason.
    pub suppressed: Vec<(Finding, String)>,
    /// Counts of the code that was and was not analysed.
    pub coverage: Coverage,
    /// `true` if witnesses were searched for, even if no finding has one.
    pub are_witnesses_searched: bool,
}
