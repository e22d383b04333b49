//! The released form of a dump's explanation.

use interlock_source::Workspace;

use crate::{
    DetectedCycle, Dump, DumpError, DumpFormat, DumpGap, Finding, HangCycle, HangEdge, HangParty,
    HangVerdict, internal,
};

/// The explanation of a dump.
#[derive(Clone, Debug)]
pub struct Hang {
    /// The conclusion.
    pub verdict: HangVerdict,
    /// The formats that were read.
    pub formats: Vec<DumpFormat>,
    /// The threads and tasks: those in cycles first, then those that wait for or hold locks.
    pub parties: Vec<HangParty>,
    /// The cycles of parties that wait for each other.
    pub cycles: Vec<HangCycle>,
    /// The cycles that deloxide reports.
    pub detected: Vec<DetectedCycle>,
    /// The findings that the stacks show.
    pub findings: Vec<Finding>,
    /// The findings that could explain a dump which shows no finding and no cycle.
    pub suspects: Vec<Finding>,
    /// The pairs of a held and a wanted lock.
    pub edges: Vec<HangEdge>,
    /// The things that the dump lacks.
    pub gaps: Vec<DumpGap>,
}

/// Explains a dump of a program that was built from `workspace`.
///
/// # Errors
/// Fails if the dump has too many different stacks.
pub fn explain_hang(workspace: &Workspace, dump: &Dump) -> Result<Hang, DumpError> {
    let hang = internal::explain_hang(workspace, dump)?;
    Ok(Hang {
        verdict: hang.verdict,
        formats: hang.formats,
        parties: hang.parties,
        cycles: hang.cycles,
        detected: hang.detected,
        edges: hang.edges,
        gaps: hang.gaps,
        findings: hang.findings.into_iter().map(Finding::from).collect(),
        suspects: hang.suspects.into_iter().map(Finding::from).collect(),
    })
}

impl Hang {
    /// Recovers the kinds of the findings' parts from their wording.
    #[doc(hidden)]
    #[must_use]
    pub fn to_internal(&self) -> internal::Hang {
        internal::Hang {
            verdict: self.verdict,
            formats: self.formats.clone(),
            parties: self.parties.clone(),
            cycles: self.cycles.clone(),
            detected: self.detected.clone(),
            edges: self.edges.clone(),
            gaps: self.gaps.clone(),
            findings: self.findings.iter().map(Finding::to_internal).collect(),
            suspects: self.suspects.iter().map(Finding::to_internal).collect(),
        }
    }
}
