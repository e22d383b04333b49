//! The failures of a test after the one that is examined (`model-runner/src/protocol/failure.rs`).

use super::{nearby, scenario};
use crate::json::json;
use crate::search::executor::run::Run;
use crate::search::executor::symptom::Symptom;
use crate::search::oracles::{Oracle, faults};

/// Keeps a failure for the report.
pub(crate) fn add(oracle: &mut Oracle<'_>, run: &Run) {
    oracle.run(&run.schedule);
    let symptom = Symptom::of_run(
        run,
        &oracle.runs.server.output(),
        &oracle.runs.settings.test,
    );
    let mut report = json!({
        "kind": symptom.id(), "message": symptom.message(&[]), "scenario": scenario::describe(oracle, run),
        "faults": faults::injected_faults_to_json(&mut oracle.runs.places, &run.injected_faults),
    });
    if let Some((_, fingerprints)) = nearby::fingerprinted(oracle, run) {
        report["fingerprints"] = json!(Vec::from_iter(fingerprints));
    }
    oracle.further_failures.push(report);
}
