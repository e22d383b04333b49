//! A user's replay of a test under the scheduler: with all its output and steps, or under gdb.

use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::Duration;

use serde_json::json;
use signal_hook::consts::SIGINT;

use crate::build::BUILD_VARIABLE;
use crate::discover::FoundModel;
use crate::protocol::shard::Shard;
use crate::protocol::verdict::{CutReason, Verdict};
use crate::protocol::{OUT_VARIABLE, REQUEST_VARIABLE, Request, RequestKind};
use crate::results::model_run::ModelRun;
use crate::results::test_result::{TestOutcome, TestResult, Unexplored};
use crate::run::{RunOptions, replay, scratch_file};

/// The environment variables with a replay's options (`scheduler/src/settings.rs`), and for a run under
/// a debugger (`scheduler/src/sys/linux/replay.rs`).
const REPLAY_VARIABLE: &str = "INTERLOCK_OVERLAY_REPLAY";
const DEBUGGER_VARIABLE: &str = "INTERLOCK_OVERLAY_DEBUGGER";

/// The steps that a replay records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplaySteps {
    /// Those of the report's table.
    Table,
    /// Every step too.
    All,
}

/// The result of a replay.
#[derive(Debug)]
pub struct Replayed {
    /// The verdict, and the failure with today's token.
    pub run: ModelRun,
    /// Every step, as tab-separated lines.
    pub trace: Option<String>,
}

/// An installed gdb.
#[derive(Clone, Copy, Debug)]
pub struct Debugger {
    program: &'static str,
}

/// Replays a token, or else the same failure under a schedule nearby.
#[must_use]
pub fn replay_test(
    test: &FoundModel,
    token: &str,
    steps: ReplaySteps,
    options: &RunOptions,
) -> Replayed {
    let output = temporary_file(options, "output");
    let trace = temporary_file(options, "trace");
    let request = json!({
        "output": output.to_string_lossy(),
        "trace": (steps == ReplaySteps::All).then(|| trace.to_string_lossy()),
        "backtrace": backtrace_setting(test),
    });
    let mut test = test.clone();
    test.environment
        .insert(REPLAY_VARIABLE.to_owned(), request.to_string());

    let mut run = replay(&test, None, token, options);
    if let Some(output) = take(&output) {
        let diagnosis = match &mut run.failure {
            Some(failure) => &mut failure.diagnosis,
            None => &mut run.diagnosis,
        };
        diagnosis.output = output;
        diagnosis.is_whole_output = true;
    }
    Replayed {
        run,
        trace: take(&trace),
    }
}

impl TestResult {
    /// Judges a replay, which had this limit on time.
    #[must_use]
    pub fn of_replay(run: ModelRun, time_limit: Duration) -> TestResult {
        let mut result = TestResult::of(run, time_limit);
        result.n_complete = result.run.executions;
        if result.run.is_failure_gone() {
            result.outcome = TestOutcome::Passed;
        } else if let Verdict::CutOff {
            reason: CutReason::Budget,
            ..
        } = result.run.verdict
        {
            result.outcome = TestOutcome::NotExplored(Unexplored::TimeLimit(time_limit));
        }
        result
    }
}

impl Debugger {
    /// Looks for gdb. It prefers the toolchain's wrapper, which can print the types of `std`.
    #[must_use]
    pub fn find() -> Option<Debugger> {
        let program = ["rust-gdb", "gdb"].into_iter().find(|program| {
            let output = Command::new(program)
                .arg("--version")
                .stdin(Stdio::null())
                .output();
            output.is_ok_and(|output| output.status.success())
        })?;
        Some(Debugger { program })
    }

    /// Runs a token's execution in gdb, on this process's terminal, until the user quits.
    ///
    /// # Errors
    /// The test is built for another platform, or gdb cannot be started.
    pub fn run(self, test: &FoundModel, token: &str, options: &RunOptions) -> io::Result<()> {
        if !test.binary.runner.is_empty() {
            return Err(io::Error::other("the test is built for another platform"));
        }
        let commands = temporary_file(options, "gdb");
        let frames = temporary_file(options, "py");
        let lines = temporary_file(options, "jsonl");
        std::fs::write(&commands, include_str!("replay.gdb"))?;
        let root = json!(options.root.to_string_lossy());
        std::fs::write(
            &frames,
            format!("ROOT = {root}\n{}", include_str!("replay.py")),
        )?;

        let request = Request {
            ask: &RequestKind::Confirm(token.to_owned()),
            twin: None,
            budget_ms: u64::from(u32::MAX),
            shard: Shard::WHOLE,
            scale: &options.scale,
        };
        let plain = test.command();
        let mut gdb = Command::new(self.program);
        gdb.arg("-q")
            .arg("-x")
            .arg(&commands)
            .arg("-x")
            .arg(&frames)
            .args(["-ex", "run", "--args"])
            .arg(plain.get_program())
            .args(plain.get_args())
            .current_dir(test.working_directory());
        // The scheduler adds these two when it restarts without address randomisation, which gdb has
        // turned off already.
        gdb.env("TMPDIR", std::env::temp_dir())
            .envs(
                plain
                    .get_envs()
                    .filter_map(|(name, value)| Some((name, value?))),
            )
            .env("RUST_BACKTRACE", "0");
        gdb.env(BUILD_VARIABLE, "1")
            .env(DEBUGGER_VARIABLE, "1")
            .env(OUT_VARIABLE, &lines)
            .env(REQUEST_VARIABLE, request.encoded());

        // Ctrl-C at gdb's prompt reaches this process too.
        signal_hook::flag::register(SIGINT, Arc::default())?;
        let copy = test.binary.attach_copy(&mut gdb)?;
        let status = gdb.status();
        // The scheduler has printed the reason for a stop.
        let _ = copy.map(|copy| copy.finish(false));
        for file in [commands, frames, lines] {
            let _ = std::fs::remove_file(file);
        }
        status.map(drop)
    }
}

/// Returns `RUST_BACKTRACE` as `cargo test` would set it.
fn backtrace_setting(test: &FoundModel) -> Option<String> {
    let configured = test.binary.environment.get("RUST_BACKTRACE").cloned();
    configured.or_else(|| std::env::var("RUST_BACKTRACE").ok())
}

/// Returns the path of a file that does not exist.
fn temporary_file(options: &RunOptions, extension: &str) -> PathBuf {
    let path = scratch_file(options, &format!("replay.{extension}"));
    // An interrupted process may have had the same id.
    let _ = std::fs::remove_file(&path);
    path
}

/// Reads and removes a file of the scheduler. If there is none, the run's verdict or notes say why.
fn take(path: &Path) -> Option<String> {
    let text = std::fs::read_to_string(path).ok();
    let _ = std::fs::remove_file(path);
    text
}
