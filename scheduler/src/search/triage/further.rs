//! The failures of a test after the one that is examined (`model-runner/src/protocol/failure.rs`).

use super::{nearby, scenario};
use crate::json::{Value, json};
use crate::search::executor::run::Run;
use crate::search::executor::symptom::Symptom;
use crate::search::oracles::{Oracle, faults};

/// Runs a failure again, and keeps it for the report.
pub(crate) fn add(oracle: &mut Oracle<'_>, run: &Run) {
    oracle.run(&run.schedule);
    let fingerprints = nearby::fingerprinted(oracle, run).map(|(_, all)| Vec::from_iter(all));
    let report = describe(oracle, run, fingerprints.as_deref());
    oracle.further_failures.push(report);
}

/// Returns the report of the last execution's failure.
pub(crate) fn describe(oracle: &mut Oracle<'_>, run: &Run, fingerprints: Option<&[u32]>) -> Value {
    let symptom = Symptom::of_run(
        run,
        &oracle.runs.server.output(),
        &oracle.runs.settings.test,
    );
    let mut report = json!({
        "kind": symptom.id(), "message": symptom.message(&[]), "scenario": scenario::describe(oracle, run),
        "faults": faults::injected_faults_to_json(&mut oracle.runs.places, &run.injected_faults),
    });
    if let Some(fingerprints) = fingerprints {
        report["fingerprints"] = json!(fingerprints.to_vec());
    }
    report
}
