//! The released renderers of findings.

use interlock_lints::{Finding, FindingWitnesses, Hang, Level, LineAnswer, LineQuestion, Report};
use interlock_lockgraph::LockGraph;
use interlock_source::Workspace;

use crate::{Files, Heading, HumanStyle, LevelSetting, ProofReport, internal};

/// Renders the explanation of a dump as JSON.
#[must_use]
pub fn hang_json(hang: &Hang, heading: Heading<'_>, files: &dyn Files) -> String {
    internal::hang_json(&hang.to_internal(), heading, files)
}

/// Renders the explanation of a dump as text.
#[must_use]
pub fn hang_text(hang: &Hang, files: &dyn Files) -> String {
    internal::hang_text(&hang.to_internal(), files)
}

/// Renders an attempt as one JSON object.
#[must_use]
pub fn proof_json(
    report: &ProofReport,
    finding: &Finding,
    heading: Heading<'_>,
    files: &dyn Files,
) -> String {
    internal::proof_json(report, &finding.to_internal(), heading, files)
}

/// Renders an attempt for a terminal.
#[must_use]
pub fn proof_text(report: &ProofReport, finding: &Finding, files: &dyn Files) -> String {
    internal::proof_text(report, &finding.to_internal(), files)
}

/// Renders one line for each finding that can be proven, starting with its fingerprint.
#[must_use]
pub fn provable_text(findings: &[&Finding], files: &dyn Files) -> String {
    let findings = Vec::from_iter(findings.iter().map(|finding| finding.to_internal()));
    internal::provable_text(&Vec::from_iter(&findings), files)
}

/// Renders the findings that involve a line, the levels of their lints, the gaps in the line's
/// analysis, and its facts.
#[must_use]
pub fn why_text(
    question: LineQuestion,
    answer: &LineAnswer<'_>,
    levels: &[LevelSetting],
    workspace: &Workspace,
) -> String {
    internal::why_text_with(question, &answer.to_internal(), levels, &[], workspace)
}

/// Renders findings as annotations, most severe first. If a level has too many, its last annotation
/// lists the rest.
#[must_use]
pub fn github(report: &Report, files: &dyn Files) -> String {
    internal::github(&report.to_internal(), files)
}

/// Renders the report as one JSON array.
#[must_use]
pub fn gitlab(report: &Report, files: &dyn Files) -> String {
    internal::gitlab(&report.to_internal(), files)
}

/// Renders the report for a terminal, with every finding in full.
#[must_use]
pub fn human(report: &Report, files: &dyn Files, style: HumanStyle) -> String {
    internal::human(&report.to_internal(), files, style)
}

/// Renders the report as JSON lines.
#[must_use]
pub fn json(report: &Report, heading: Heading<'_>, files: &dyn Files) -> String {
    json_with_witnesses(report, &FindingWitnesses::new(), heading, files)
}

/// Renders the report like [`json`], with a `witness` in each finding that has one.
#[must_use]
pub fn json_with_witnesses(
    report: &Report,
    witnesses: &FindingWitnesses,
    heading: Heading<'_>,
    files: &dyn Files,
) -> String {
    internal::json_with_witnesses(&report.to_internal(), witnesses, heading, files)
}

/// Renders the report as JUnit XML. Findings at or above `fail_on` are failures, and the others are
/// skipped. A run that analysed nothing is an error.
#[must_use]
pub fn junit(report: &Report, heading: Heading<'_>, files: &dyn Files, fail_on: Level) -> String {
    internal::junit(&report.to_internal(), heading, files, fail_on)
}

/// Renders the report as Markdown.
#[must_use]
pub fn markdown(report: &Report, heading: Heading<'_>, files: &dyn Files) -> String {
    markdown_with_witnesses(report, &FindingWitnesses::new(), heading, files)
}

/// Renders the report like [`markdown`], with each finding's witness as a table.
#[must_use]
pub fn markdown_with_witnesses(
    report: &Report,
    witnesses: &FindingWitnesses,
    heading: Heading<'_>,
    files: &dyn Files,
) -> String {
    internal::markdown_with_witnesses(&report.to_internal(), witnesses, heading, files)
}

/// Renders the report for a terminal. A finding below the level `in_full` gets one line, and the
/// others are shown with their source. The coverage, the counts and `remarks` follow.
#[must_use]
pub fn overview(
    report: &Report,
    files: &dyn Files,
    style: HumanStyle,
    in_full: Level,
    remarks: &[String],
) -> String {
    let witnesses = FindingWitnesses::new();
    overview_with_witnesses(report, &witnesses, files, style, in_full, remarks)
}

/// Renders the report like [`overview`], with the witness under each finding that is shown in full
/// or cannot get stuck.
#[must_use]
pub fn overview_with_witnesses(
    report: &Report,
    witnesses: &FindingWitnesses,
    files: &dyn Files,
    style: HumanStyle,
    in_full: Level,
    remarks: &[String],
) -> String {
    internal::overview_with_witnesses(
        &report.to_internal(),
        witnesses,
        files,
        style,
        in_full,
        remarks,
    )
}

/// Renders one compiler-style line per finding, followed by the verdict.
#[must_use]
pub fn short(report: &Report, files: &dyn Files) -> String {
    internal::short(&report.to_internal(), files)
}

/// Renders a `compiler-message` line for each finding. The caller writes `build-finished`, so that
/// it can add cargo's own messages first.
#[must_use]
pub fn rustc_json(report: &Report, workspace: &Workspace, style: HumanStyle) -> String {
    internal::rustc_json(&report.to_internal(), workspace, style)
}

/// Renders the report as one SARIF run. Suppressed findings are omitted, because GitHub would open
/// an alert for each.
#[must_use]
pub fn sarif(report: &Report, heading: Heading<'_>, files: &dyn Files) -> String {
    internal::sarif(&report.to_internal(), heading, files)
}

/// Renders the report as one short table per finding.
#[must_use]
pub fn steps_table(report: &Report, files: &dyn Files, style: HumanStyle) -> String {
    steps_table_with_witnesses(report, &FindingWitnesses::new(), files, style)
}

/// Renders the report like [`steps_table`], with each finding's witness under its table.
#[must_use]
pub fn steps_table_with_witnesses(
    report: &Report,
    witnesses: &FindingWitnesses,
    files: &dyn Files,
    style: HumanStyle,
) -> String {
    internal::steps_table_with_witnesses(&report.to_internal(), witnesses, files, style)
}

/// Renders the report and the graph as a page that needs no other file. `remarks` say which
/// findings were removed from the report.
#[must_use]
pub fn html(
    report: &Report,
    remarks: &[String],
    witnesses: &FindingWitnesses,
    graph: &LockGraph,
    heading: Heading<'_>,
    files: &dyn Files,
) -> String {
    internal::html(
        &report.to_internal(),
        remarks,
        witnesses,
        graph,
        heading,
        files,
    )
}
