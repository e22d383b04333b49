//! Renders findings and the lock graph as one HTML page.

use interlock_lints::{FindingWitnesses, Report};
use interlock_lockgraph::LockGraph;

use crate::{Files, Heading};

/// Renders the report as a page that needs no other file.
#[must_use]
pub fn html(
    _report: &Report,
    _witnesses: &FindingWitnesses,
    _graph: &LockGraph,
    _heading: Heading<'_>,
    _files: &dyn Files,
) -> String {
    String::new()
}
