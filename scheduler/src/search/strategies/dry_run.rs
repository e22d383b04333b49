//! The facts of a test's first execution by which the runner chooses tests and pairs
//! (`model-runner/src/protocol/dry_run.rs`).

use super::verdict::TruncationReason;
use super::{Halt, Search};
use crate::json::{Value, json};
use crate::private_copy::{FileUse, PrivateCopy};
use crate::search::base::protocol;
use crate::search::executor::run::{Ending, Run};
use crate::shared::Seen;
use crate::sys;
use crate::uses::{Effect, ResourceKind, Used, name_in_list};

/// The number of uses that are listed besides those of the test's own calls.
const N_FILE_USES_MAX: usize = 1_024;

impl Search<'_> {
    /// Runs only the first execution. A failure is left for the test's own search to tell.
    pub(super) fn only_dry_run(&mut self) -> Result<(), Halt> {
        self.begin_dry_run()?;
        let first = match self.measure() {
            Err(Halt::Failed(run)) => *run,
            result => result?,
        };
        if first.scenario_run.is_some() {
            self.dry_run_scenarios(&first);
        }
        self.end_dry_run(&first);
        Err(Halt::CutOff(TruncationReason::Executions))
    }

    /// Prepares the shared memory for the first execution.
    pub(super) fn begin_dry_run(&mut self) -> Result<(), Halt> {
        let request = &self.settings.search;
        if request.lists_uses {
            self.oracle
                .runs
                .server
                .supervisor
                .with_copy(PrivateCopy::begin_noting_uses);
        }
        let shared = self.oracle.runs.server.shared();
        let (base, data) = sys::writable_data().unwrap_or_default();
        (shared.uses.base, shared.uses.data) = (base, data);
        shared.uses.is_on = request.lists_uses;
        if let Some(file) = &request.changes {
            let text = std::fs::read_to_string(file).ok();
            text.and_then(|text| shared.changes.read(&text, base))
                .ok_or(Halt::CutOff(TruncationReason::LostChanges))?;
            shared.changes.are_watched = request.is_dry_run;
        }
        Ok(())
    }

    /// Writes the line `dry_run`, if the request asks for it.
    pub(super) fn end_dry_run(&mut self, first: &Run) {
        let settings = self.settings;
        let file_uses = self
            .oracle
            .runs
            .server
            .supervisor
            .with_copy(PrivateCopy::end_noting_uses);
        let shared = self.oracle.runs.server.shared();
        shared.uses.is_on = false;
        if !settings.search.lists_uses && !settings.search.is_dry_run {
            return;
        }
        let uses = &shared.uses;
        let own = uses.all().iter().map(|used| entry(used, uses.process));
        let of_files =
            (file_uses.iter().take(N_FILE_USES_MAX)).map(|it| file_entry(it, uses.process));
        // Only libtest is known to give each test a thread.
        let entries = own
            .chain(of_files)
            .filter(|_| first.outcome.test_thread > 0);
        let line = json!({
            "line": "survey", "passed": first.ending == Ending::Passed, "work": first.outcome.total_work(),
            "failed": first.ending != Ending::Passed && self.oracle.runs.has_failed,
            "concurrent": first.outcome.seen.has_any(&[Seen::CONCURRENCY, Seen::SCENARIOS]),
            "has_scenarios": first.scenario_run.is_some(),
            "has_processes": first.outcome.seen.has(Seen::PROCESS),
            "entered": shared.changes.entered(), "crates": settings.tested_crates,
            "uses": Vec::from_iter(entries),
            "has_more_uses": uses.is_cut || file_uses.len() > N_FILE_USES_MAX,
        });
        protocol::write(settings, &line);
    }
}

fn entry(used: &Used, process: u32) -> Value {
    let resource = match used.kind {
        ResourceKind::Static => json!({"address": used.key}),
        ResourceKind::Variable => json!({"variable": used.name()}),
        ResourceKind::Directory => json!("directory"),
        kind => file(kind, used.name(), process),
    };
    json!({
        "resource": resource, "reads": used.is_read, "counts": used.is_counted,
        "writes": used.is_written, "unlocks": used.n_unlocks,
    })
}

fn file_entry(used: &FileUse, process: u32) -> Value {
    json!({
        "resource": file(used.kind, name_in_list(&used.path), process), "reads": used.effect == Effect::Reads,
        "counts": used.effect == Effect::Counts, "writes": used.effect == Effect::Writes, "unlocks": 0_u32,
    })
}

fn file(kind: ResourceKind, path: String, process: u32) -> Value {
    // A name that has the id of the process is the same for all tests of one `cargo test`.
    let path = match process {
        0 => path,
        _ if kind == ResourceKind::Server => path,
        _ => path.replace(&process.to_string(), "{pid}"),
    };
    match kind {
        ResourceKind::TemporaryFile => json!({"file": format!("$TMPDIR/{path}")}),
        ResourceKind::Server => json!({"server": path}),
        _ => json!({"file": path}),
    }
}
