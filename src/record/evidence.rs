//! Recorded runs as the evidence of an audit.

use std::panic::AssertUnwindSafe;
use std::path::Path;
use std::process::Command;

use interlock_claims::internal::Recording;
use interlock_lints::internal::{Finding, Joined, Record, is_recorded, run_joined};
use interlock_lints::{Config, Level};
use interlock_lockgraph::LockGraph;
use interlock_model_runner::{ModelWorkspace, TestTarget, TestVerdict};
use interlock_source::Workspace;

use super::store::Store;
use super::{Prepared, Purpose, analysis, canary, prepare};
use crate::args::RecordedBuildArgs;

struct RecordedTests {
    prepared: Prepared,
    /// The analysis, which is only read.
    workspace: AssertUnwindSafe<Workspace>,
}

pub(crate) fn recorder(
    workspace: &ModelWorkspace,
    target: &TestTarget,
) -> Result<Box<dyn Recording>, String> {
    let manifest = workspace.root.join("Cargo.toml");
    let mut cargo = vec!["--quiet".into(), "--manifest-path".into(), manifest.into()];
    cargo.extend(workspace.test_arguments(target).into_iter().map(Into::into));
    let check = analysis(&["test"], &RecordedBuildArgs::of(cargo)).map_err(|error| error.0)?;
    let (prepared, analysed) =
        prepare(&check, Purpose::Below(&workspace.target)).map_err(|error| format!("{error:#}"))?;
    Ok(Box::new(RecordedTests {
        prepared,
        workspace: AssertUnwindSafe(analysed),
    }))
}

/// Returns the warnings and errors that a record supports, and the reason why it may lack some. As in
/// an audit's static checks, neither a level nor a suppression hides a finding.
pub(super) fn supported_findings(
    workspace: &Workspace,
    record: &Record,
) -> (Vec<Finding>, Option<String>) {
    let graph = LockGraph::build(workspace);
    let joined = Joined::new(workspace, &graph, record);
    let report = run_joined(workspace, &graph, &Config::default(), Some(&joined));
    let suppressed = report.suppressed.into_iter().map(|(own, _)| own);
    let findings = report.findings.into_iter().chain(suppressed);
    let supported = findings.filter(|own| own.level >= Level::Warn && is_recorded(own));
    (supported.collect(), joined.doubt())
}

impl Recording for RecordedTests {
    fn cargo_test(&self) -> Command {
        self.prepared.cargo(&["test"], &[])
    }

    fn judge(&self, run: &dyn Fn(&Path) -> TestVerdict) -> TestVerdict {
        self.verdict(run)
            .unwrap_or_else(|error| TestVerdict::NoResult(format!("{error:#}")))
    }
}

impl RecordedTests {
    fn verdict(&self, run: &dyn Fn(&Path) -> TestVerdict) -> anyhow::Result<TestVerdict> {
        let (store, scratch) = (&self.prepared.store, tempfile::tempdir()?);
        let folder = Store::begin_run_in(scratch.path(), &self.prepared.names)?;
        let verdict = run(&folder);
        let record = store.merge(std::slice::from_ref(&folder))?;

        let (findings, doubt) = supported_findings(&self.workspace, &record);
        let mut lines = Vec::from_iter(findings.iter().map(|own| self.line(own)));
        if let Some(message) = lines.first().cloned() {
            // A control's symptom may be that of the plain test.
            lines.extend(record.has_hung.then(|| "hung".to_owned()));
            if let TestVerdict::Failed { output, .. } | TestVerdict::Hung(output) = verdict {
                lines.push(output);
            }
            return Ok(TestVerdict::Failed {
                message,
                output: lines.join("\n"),
            });
        }

        if verdict == TestVerdict::Passed {
            let is_complete = self.prepared.uninstrumented().is_empty();
            anyhow::ensure!(
                is_complete,
                "the locks of one library could not be recorded; `cargo interlock test` names it"
            );
            canary::check(&self.prepared, store.root(), &[], &folder)?;
            return Ok(doubt.map_or(verdict, TestVerdict::NoResult));
        }
        Ok(verdict)
    }

    fn line(&self, finding: &Finding) -> String {
        let span = finding.primary.span;
        let (file, line) = (&self.workspace.file(span.file).path, span.range.start.line);
        format!("{}: {} ({file}:{line})", finding.lint.id, finding.title())
    }
}
