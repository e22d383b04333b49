//! Checks that no decision about a finding depends on its wording, and that the released functions,
//! which have only the wording, decide alike.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use interlock_lints::internal::{Report, join_callers, join_places, run_by_place, run_witnesses};
use interlock_lints::{Baseline, Certainty, Config, FindingWitnesses, Level, ProofGoal, lints};
use interlock_lockgraph::LockGraph;
use interlock_reports::internal::steps_table_with_witnesses;
use interlock_reports::{Heading, HumanStyle};
use interlock_source::{Edition, Sources, Workspace};

const STYLE: HumanStyle = HumanStyle {
    color: false,
    width: 100,
};

/// The shapes that the lints' examples lack: a cycle with a queued writer and a further holder, two
/// findings with one cause, and an acquisition in a macro.
const SHAPES: &str = "
use std::sync::{Mutex, RwLock};
macro_rules! twice { ($m:expr) => {{ let _a = $m.lock().unwrap(); let _b = $m.lock().unwrap(); }} }
pub struct S { a: RwLock<u8>, b: Mutex<u8>, c: Mutex<u8>, d: Mutex<u8> }
impl S {
    pub fn ab(&self) { let _a = self.a.read().unwrap(); let _b = self.b.lock().unwrap(); }
    pub fn ba(&self) { let _b = self.b.lock().unwrap(); let _a = self.a.read().unwrap(); }
    pub fn ba_too(&self) { let _b = self.b.lock().unwrap(); let _a = self.a.read().unwrap(); }
    pub fn write(&self) { *self.a.write().unwrap() = 1; }
    pub fn one(&self) { let _c = self.c.lock().unwrap(); self.middle(); }
    pub fn other(&self) { let _c = self.c.lock().unwrap(); self.middle(); }
    fn middle(&self) { self.inner(); }
    fn inner(&self) { *self.c.lock().unwrap() = 1; }
    pub fn expands(&self) { twice!(self.d); }
}";

/// The unmerged findings of [`SHAPES`] and of each example in which a lint fires.
static CASES: LazyLock<Vec<(Workspace, Report)>> = LazyLock::new(|| {
    let mut cases = vec![analyse(SHAPES)];
    for lint in lints() {
        for block in lint.docs.join("\n").split("```") {
            cases.extend(block.strip_prefix("rust,fires").map(analyse));
        }
    }
    cases
});

fn analyse(text: &str) -> (Workspace, Report) {
    let workspace = Workspace::analyse(Sources::of_text("example", Edition::E2021, text));
    let off = lints().filter(|lint| lint.level == Level::Allow);
    let levels = off.map(|lint| (lint.id.to_owned(), Level::Warn)).collect();
    let report = run_by_place(
        &workspace,
        &LockGraph::build(&workspace),
        &Config { levels },
    );
    (workspace, report)
}

/// Replaces a text with its bytes in hex. No word or backtick is left, but different texts stay
/// different and keep the alphabetical order that breaks ties.
fn scramble(text: &mut String) {
    *text = text.bytes().map(|byte| format!("{byte:02x}")).collect();
}

fn reworded(mut report: Report) -> Report {
    for finding in &mut report.findings {
        scramble(&mut finding.message);
        for step in finding.steps.iter_mut().chain(&mut finding.raised_by) {
            scramble(&mut step.description);
        }
        for (_, clause) in &mut finding.help.clauses {
            scramble(clause);
        }
        if let Certainty::Assumed(assumption) = &mut finding.certainty {
            scramble(assumption);
        }
    }
    report
}

/// Returns one line for each decision of the stages that follow the lints.
fn decisions(workspace: &Workspace, by_place: Report) -> Vec<String> {
    let mut lines = vec![Baseline::of_findings(workspace, &by_place.findings).to_string()];
    let mut report = join_places(workspace, by_place);
    for (fingerprint, witness) in run_witnesses(workspace, &mut report) {
        lines.push(format!(
            "{fingerprint} {:?} {}",
            witness.verdict, witness.n_states
        ));
        for step in witness.steps {
            lines.push(format!(
                "{:?}",
                (step.task_idx, step.place, step.held_by, step.holds)
            ));
        }
    }

    report.findings = join_callers(report.findings);
    for finding in &report.findings {
        let is_lowered = finding.help.lowering().is_some();
        lines.push(format!(
            "{} {} {is_lowered}",
            finding.fingerprint, finding.level
        ));
        lines.push(format!("{:?}", ProofGoal::of_finding(workspace, finding)));
        lines.extend(
            finding
                .threads()
                .iter()
                .map(|steps| steps.len().to_string()),
        );
        for step in &finding.steps {
            lines.push(format!("{:?} {:?}", step.kind, step.place));
        }
    }

    let table = steps_table_with_witnesses(&report, &FindingWitnesses::new(), workspace, STYLE);
    for row in table.lines() {
        lines.extend(
            row.rsplit_once(", step ")
                .map(|(_, step)| format!("HeldBy {step}")),
        );
    }
    lines
}

#[test]
fn rewording_changes_no_level_witness_merge_baseline_or_table() {
    let mut seen = BTreeSet::new();
    for (workspace, report) in &*CASES {
        let expected = decisions(workspace, report.clone());
        assert_eq!(decisions(workspace, reworded(report.clone())), expected);
        for line in expected {
            seen.extend(line.split([' ', '(']).next().map(str::to_owned));
        }
    }
    for kind in [
        "Call",
        "Hold",
        "WaitWhileHolding",
        "QueuedWriter",
        "Notification",
        "InMacro",
        "Further",
        "FurtherHold",
        "HeldBy",
    ] {
        assert!(seen.contains(kind), "no case has `{kind}`");
    }
}

#[test]
fn the_released_functions_give_the_results_of_the_tool() {
    let heading = Heading {
        workspace: "example",
        version: "1",
    };
    for (workspace, report) in &*CASES {
        let mut typed = report.clone();
        if let Some(finding) = typed.findings.first_mut() {
            finding.coverage_note = Some("a limit was reached".to_owned());
        }
        let released = interlock_lints::Report::from(typed.clone());
        assert_eq!(
            Baseline::of(workspace, &released.findings),
            Baseline::of_findings(workspace, &typed.findings)
        );

        let mut typed = join_places(workspace, typed);
        let mut released = interlock_lints::join_places(workspace, released);
        let witnesses = run_witnesses(workspace, &mut typed);
        assert_eq!(
            interlock_lints::run_witnesses(workspace, &mut released),
            witnesses
        );
        assert!(released.to_internal().are_witnesses_searched);
        assert_eq!(
            interlock_reports::sarif(&released, heading, workspace),
            interlock_reports::internal::sarif(&typed, heading, workspace)
        );
        assert_eq!(
            interlock_reports::steps_table_with_witnesses(&released, &witnesses, workspace, STYLE),
            steps_table_with_witnesses(&typed, &witnesses, workspace, STYLE)
        );
        for (released, typed) in released.findings.iter().zip(&typed.findings) {
            assert_eq!(
                released.to_internal().help.lowering(),
                typed.help.lowering()
            );
            assert_eq!(
                Vec::from_iter(released.threads().iter().map(Vec::len)),
                Vec::from_iter(typed.threads().iter().map(Vec::len))
            );
        }
    }
}
