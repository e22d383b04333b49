//! Derives a verdict from the lines that a model's process wrote, and from its exit status.
//!
//! The runner keeps everything the process reported, but may worsen its verdict:
//!
//! - **crashed:** `end` is missing, a successful verdict is followed by a signal or non-zero exit
//!   code, or the lines exceed 96 MiB.
//! - **hung:** no line arrives within `--hang-after`, not counting waits for a processor or disk.
//! - **cut off:** the process runs for twice its budget.
//! - **out of memory:** the process exceeds `--memory`, or an allocation fails.
//! - **nothing explored:** an unsharded run reports success after zero executions.
//! - **unknown:** `failed` has no `failure` line, a required number is missing, or the kind or
//!   protocol is unknown.

use crate::process::child::{Ended, Stop, Termination};
use crate::protocol::bound::BoundDone;
use crate::protocol::exploration::Exploration;
use crate::protocol::failure::{Failure, FailureKind};
use crate::protocol::note::{Note, NoteKind};
use crate::protocol::verdict::{CutReason, Verdict};
use crate::protocol::{Description, End, Line, PROTOCOL};
use crate::results::model_run::ModelRun;
use crate::suite::ModelKind;

/// The amount of output, in bytes, above which a run gets a note.
const MUCH_OUTPUT_BYTES: u64 = 1 << 20;

/// The cause of the verdict of a test that was built for the model checker but ran without it.
const NOT_OVERLAID: &str =
    "the checker did not run it: it has to panic, or has a harness of its own";

/// The accumulated protocol lines of a process.
#[derive(Debug, Default)]
pub(crate) struct Transcript {
    pub(crate) description: Option<Description>,
    failure: Option<Failure>,
    bounds: Vec<BoundDone>,
    checked: u64,
    /// The number of executions in the last progress line.
    executions: u64,
    refused: Option<String>,
    end: Option<End>,
    exploration: Exploration,
    /// The reason why the search has ended for the sake of the user's files.
    halt: Option<String>,
    dropped: Vec<std::path::PathBuf>,
}

impl Transcript {
    pub(crate) fn add_line(&mut self, line: &Line) {
        match line {
            Line::Model(description) => self.description = Some(description.clone()),
            Line::Checked { executions } => self.checked += executions,
            Line::Progress { executions, .. } => self.executions = *executions,
            Line::Bound(bound) => self.bounds.push(*bound),
            // The first failure line is written at the panic. A later one is the same failure with
            // its steps, or one with fewer preemptions or delays.
            Line::Failure(object) => self.failure = Some(object.0.clone()),
            Line::TakenBack => self.failure = None,
            Line::Refused { reason } => self.refused = Some(reason.clone().unwrap_or_default()),
            Line::End(end) => self.end = Some(End::clone(end)),
            Line::Collision {
                resource,
                has_failed,
            } => {
                self.exploration.collision = Some(resource.clone());
                self.exploration.has_failed_before_collision = *has_failed;
            }
            Line::Stopped { reason } => self.halt = Some(reason.clone()),
            Line::Updates {
                paths,
                older,
                inputs,
            } => {
                self.exploration.inputs.clone_from(inputs);
                self.exploration.updates.clone_from(paths);
                self.exploration.updated_files.clone_from(older);
            }
            Line::Created { paths } => self.exploration.created.clone_from(paths),
            Line::Dropped { paths } => self.dropped.extend_from_slice(paths),
            Line::DryRun(dry_run) => self.exploration.dry_run = Some(dry_run.clone()),
            Line::Control(control) => self.exploration.control = Some(control.clone()),
            Line::Followed { story } => self.exploration.followed.clone_from(story),
            Line::Unknown => {}
        }
    }

    pub(crate) fn take_dropped(&mut self) -> Vec<std::path::PathBuf> {
        std::mem::take(&mut self.dropped)
    }

    /// Stores the results in `run`.
    pub(crate) fn fill(self, run: &mut ModelRun, ended: &Ended, budget_ms: u64) {
        run.elapsed_ms = u64::try_from(ended.elapsed.as_millis()).unwrap_or(u64::MAX);
        if let Some(error) = &ended.unreadable {
            run.notes.push(Note::about("unreadable-line", error));
        }
        let printed = ended.printed_bytes();
        if printed > MUCH_OUTPUT_BYTES {
            let megabytes = printed / 1_000_000;
            let text = format!("it printed {megabytes} MB; the start and the end were read");
            run.notes.push(Note::about("much-output", text));
        }

        run.exploration = Exploration {
            cpu_ms: ended.cpu_ms,
            is_overdue: matches!(ended.ending, Termination::Stopped(Stop::OutOfTime)),
            ..self.exploration.clone()
        };
        if let Some(end) = &self.end {
            run.exploration.result = end.explore;
            run.exploration.faults.clone_from(&end.fault_search);
            run.exploration.unsupported = end.verdict.unsupported.clone();
            run.notes.extend(end.notes.notes(&end.verdict));
            run.diagnosis = end.diagnosis.clone();
            run.executions = end.executions;
            run.prefixes = end.prefixes;
        } else {
            run.executions = self.executions_so_far();
        }

        run.verdict = match run.kind {
            ModelKind::Interlock => self.verdict(ended, run),
            // The harness prints this if the checker caught the panic that the test expects.
            ModelKind::Overlaid
                if ended
                    .stdout_text()
                    .contains("test did not panic as expected") =>
            {
                not_overlaid(run, Verdict::Passed)
            }
            ModelKind::Overlaid if self.description.is_some() => self.verdict(ended, run),
            ModelKind::Overlaid => not_overlaid(run, plain_verdict(ended, budget_ms)),
            ModelKind::OwnTest => plain_verdict(ended, budget_ms),
        };

        run.failure = self.failure.or_else(|| plain_failure(run, ended));
        run.checked = self.checked;
        run.bounds = self.bounds;
        run.description = self.description.or(run.description.take());
    }

    /// Returns the number of executions that a process reported before it died. Progress lines come
    /// only once a second, so a completed bound or a failure may tell of more.
    fn executions_so_far(&self) -> u64 {
        let of_bounds = self.bounds.iter().map(|done| done.executions).sum();
        let of_failure = self.failure.as_ref().map_or(0, |failure| failure.execution);
        self.executions.max(of_bounds).max(of_failure)
    }

    fn verdict(&self, ended: &Ended, run: &ModelRun) -> Verdict {
        let version = self
            .description
            .as_ref()
            .map_or(PROTOCOL, |description| description.protocol);
        if version != PROTOCOL {
            return Verdict::Unknown(format!(
                "it speaks protocol {version}, this version speaks {PROTOCOL}"
            ));
        }
        if let Some(reason) = &self.refused {
            return Verdict::Refused(reason.clone());
        }

        let Some(end) = &self.end else {
            return match self.halt.clone() {
                Some(reason) => Verdict::CutOff {
                    reason: CutReason::Other(reason),
                    done: None,
                },
                None => self.verdict_without_end(ended),
            };
        };

        let has_no_choice = run.has_note(&NoteKind::NoChoice);
        match (end.verdict.clone().verdict(), &ended.ending) {
            (Verdict::Failed, _) if self.failure.is_none() => {
                Verdict::Unknown("it reported `failed`, but gave no details".to_owned())
            }
            // One shard of a small search may be empty, but the whole search must not be.
            (verdict, _)
                if verdict.claims_completion() && end.executions == 0 && run.shard.is_whole() =>
            {
                Verdict::NothingExplored("it reported success without running anything".to_owned())
            }
            (Verdict::Failed, _) => Verdict::Failed,
            // A process that crashes after its last line did not succeed, and its reported verdict
            // cannot be trusted.
            (verdict, Termination::Ended(status))
                if (verdict.claims_completion() || has_no_choice) && !status.success() =>
            {
                Verdict::Crashed(format!("{status}, after it had reported `{verdict}`"))
            }
            (verdict, _) => verdict,
        }
    }

    fn verdict_without_end(&self, ended: &Ended) -> Verdict {
        let panic = self
            .failure
            .as_ref()
            .map(|failure| failure.message.clone())
            .or_else(|| ended.first_panic());
        let because = panic.map(|panic| format!(": {panic}")).unwrap_or_default();
        match &ended.ending {
            Termination::NotStarted(error) => Verdict::Crashed(format!("it did not run: {error}")),
            Termination::Ended(status) => crash_verdict(status, &because, ended),
            Termination::Stopped(stop) => stopped(*stop, &self.bounds),
        }
    }
}

/// Returns the verdict for a process that exited without an `end` line.
fn crash_verdict(status: &std::process::ExitStatus, because: &str, ended: &Ended) -> Verdict {
    let stderr = ended.stderr_text();
    if let Some(line) = stderr
        .lines()
        .find(|line| line.starts_with("memory allocation of "))
    {
        return Verdict::OutOfMemory(format!("{line} ({status})"));
    }
    match status.code() {
        Some(0) => Verdict::Crashed("it exited successfully, but reported no result".to_owned()),
        None if status.to_string().contains("SIGKILL") => Verdict::Crashed(format!(
            "{status}, not by this command; the system may have run out of memory"
        )),
        // The runtime reports a stack overflow without a panic.
        None if stderr.contains("has overflowed its stack") => {
            Verdict::Crashed(format!("{status}: a thread has overflowed its stack"))
        }
        _ => Verdict::Crashed(format!("{status}{because}")),
    }
}

fn stopped(stop: Stop, bounds: &[BoundDone]) -> Verdict {
    match stop {
        Stop::Silent { after, cpu_ms } => {
            let doing = match cpu_ms {
                Some(0..50) => "; it is blocked: it used no processor time",
                Some(_) => "; it is busy: it used processor time all along",
                None => "",
            };
            Verdict::Hung(format!("it reported no progress for {after:?}{doing}"))
        }
        Stop::OutOfTime => {
            let reason = "stopped: it did not keep to its budget".to_owned();
            Verdict::CutOff {
                reason: CutReason::Other(reason),
                done: bounds.last().map(|done| done.bound),
            }
        }
        Stop::OutOfMemory { bytes } => {
            Verdict::OutOfMemory(format!("it used {} MiB of memory", bytes >> 20))
        }
        Stop::Interrupted => Verdict::CutOff {
            reason: CutReason::Interrupted,
            done: bounds.last().map(|done| done.bound),
        },
        Stop::TooManyLines => Verdict::Crashed(
            "it was stopped, because it wrote too many lines of results".to_owned(),
        ),
    }
}

/// Adjusts the verdict of a test that was built for the model checker but ran without it. A plain
/// pass or failure says nothing about schedules, so it becomes `NothingExplored`.
fn not_overlaid(run: &mut ModelRun, verdict: Verdict) -> Verdict {
    // Only a test that the checker ran may be set aside for its lack of choices.
    run.notes.retain(|note| note.kind != NoteKind::NoChoice);
    match verdict {
        Verdict::Passed | Verdict::Failed => Verdict::NothingExplored(NOT_OVERLAID.to_owned()),
        other => other,
    }
}

/// Returns the verdict of a test that writes no JSON lines for the runner, based on how its process
/// ended.
fn plain_verdict(ended: &Ended, budget_ms: u64) -> Verdict {
    match &ended.ending {
        Termination::NotStarted(error) => Verdict::Crashed(format!("it did not run: {error}")),
        Termination::Stopped(Stop::OutOfTime) => {
            let reason = format!(
                "stopped after {} s; it was still busy",
                budget_ms.div_ceil(1000)
            );
            Verdict::CutOff {
                reason: CutReason::Other(reason),
                done: None,
            }
        }
        Termination::Stopped(Stop::Silent { after, .. }) => Verdict::Hung(format!(
            "it is blocked: it used no processor time for {after:?}"
        )),
        Termination::Stopped(stop) => stopped(*stop, &[]),
        Termination::Ended(status) => match status.code() {
            Some(0) if ended.stdout_text().contains("test result: ok. 0 passed") => {
                Verdict::NothingExplored("the test is ignored, or its name has changed".to_owned())
            }
            Some(0) => Verdict::Passed,
            // The exit code of a test binary with failures.
            Some(101) => Verdict::Failed,
            _ => {
                let panic = ended
                    .first_panic()
                    .map(|panic| format!(": {panic}"))
                    .unwrap_or_default();
                crash_verdict(status, &panic, ended)
            }
        },
    }
}

/// Returns the first panic as the failure, for a test that writes no JSON lines for the runner.
fn plain_failure(run: &ModelRun, ended: &Ended) -> Option<Failure> {
    if run.kind != ModelKind::OwnTest || !run.verdict.is_failure() {
        return None;
    }
    Some(Failure {
        kind: FailureKind::Panic,
        message: ended.first_panic()?,
        ..Failure::default()
    })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn ended(ending: Termination) -> Ended {
        let elapsed = Duration::from_millis(5);
        Ended {
            ending,
            elapsed,
            cpu_ms: 0,
            stdout: Default::default(),
            stderr: Default::default(),
            unreadable: None,
        }
    }

    fn said(lines: &[&str]) -> Transcript {
        let mut said = Transcript::default();
        for line in lines {
            said.add_line(&serde_json::from_str(line).unwrap());
        }
        said
    }

    #[track_caller]
    fn check(lines: &[&str], expected: &str) {
        let mut run = ModelRun::default();
        said(lines).fill(
            &mut run,
            &ended(Termination::Stopped(Stop::TooManyLines)),
            1000,
        );
        assert_eq!(
            format!(
                "{} {}",
                run.verdict,
                run.verdict.cause().unwrap_or_default()
            )
            .trim(),
            expected
        );
    }

    #[test]
    fn a_success_without_executions_is_nothing_explored() {
        check(
            &[r#"{"line":"end","verdict":{"kind":"complete"},"executions":0}"#],
            "nothing explored it reported success without running anything",
        );
        check(
            &[r#"{"line":"end","verdict":{"kind":"complete"},"executions":1}"#],
            "complete",
        );
    }

    #[test]
    fn a_failure_has_to_be_shown() {
        let end = r#"{"line":"end","verdict":{"kind":"failed"},"executions":3}"#;
        check(&[end], "unknown it reported `failed`, but gave no details");
        check(&[r#"{"line":"failure","message":"stuck"}"#, end], "failed");
        let mut run = ModelRun::default();
        let lines = [
            r#"{"line":"failure","message":"early"}"#,
            r#"{"line":"failure","message":"with steps"}"#,
            end,
        ];
        said(&lines).fill(
            &mut run,
            &ended(Termination::Stopped(Stop::TooManyLines)),
            1000,
        );
        assert_eq!(
            run.failure.map(|failure| failure.message).as_deref(),
            Some("with steps")
        );
    }

    #[test]
    fn another_protocol_is_not_guessed_at() {
        let end = r#"{"line":"end","verdict":{"kind":"complete"},"executions":3}"#;
        check(
            &[r#"{"line":"model","protocol":2}"#, end],
            "unknown it speaks protocol 2, this version speaks 1",
        );
    }

    #[test]
    #[cfg(unix)]
    fn what_dies_after_its_last_line_has_not_ended_well() {
        use std::os::unix::process::ExitStatusExt;

        let end = r#"{"line":"end","verdict":{"kind":"complete"},"executions":3}"#;
        // In a raw wait status, the exit code is the second byte and the signal is the first.
        for (status, expected) in [(0, "complete"), (101 << 8, "crashed"), (6, "crashed")] {
            let mut run = ModelRun::default();
            let ending = Termination::Ended(std::process::ExitStatus::from_raw(status));
            said(&[end]).fill(&mut run, &ended(ending), 1000);
            assert_eq!(run.verdict.kind(), expected);
        }
    }

    #[test]
    #[cfg(unix)]
    fn a_test_without_a_choice_is_set_aside_only_if_it_ended_well() {
        use std::os::unix::process::ExitStatusExt;

        let end = r#"{"line":"end","verdict":{"kind":"nothing-explored"},"executions":1,
            "notes":["any text"],"note_kinds":["no-choice"]}"#;
        for (status, expected) in [(0, true), (101 << 8, false)] {
            let mut run = ModelRun {
                kind: ModelKind::Overlaid,
                ..ModelRun::default()
            };
            let ending = Termination::Ended(std::process::ExitStatus::from_raw(status));
            said(&[r#"{"line":"model","protocol":1}"#, end]).fill(&mut run, &ended(ending), 1000);
            assert_eq!(run.set_aside().is_some(), expected);

            // Without a `model` line, the checker did not run the test.
            let ending = Termination::Ended(std::process::ExitStatus::from_raw(status));
            said(&[end]).fill(&mut run, &ended(ending), 1000);
            assert_eq!(run.set_aside(), None);
        }
    }

    #[test]
    fn a_death_before_the_first_progress_line_keeps_its_executions() {
        let mut run = ModelRun::default();
        let stopped = ended(Termination::Stopped(Stop::TooManyLines));
        said(&[r#"{"line":"failure","message":"stuck","execution":7}"#])
            .fill(&mut run, &stopped, 1000);
        assert_eq!(run.executions, 7);
    }

    #[test]
    fn a_refusal_is_no_crash() {
        check(
            &[r#"{"line":"refused","reason":"the token is of another source"}"#],
            "refused the token is of another source",
        );
    }

    #[test]
    fn a_run_without_end_keeps_what_was_said() {
        let mut run = ModelRun::default();
        let lines = [
            r#"{"line":"bound","preemptions":1,"executions":9}"#,
            r#"{"line":"progress","bound":2,"executions":40}"#,
        ];
        said(&lines).fill(
            &mut run,
            &ended(Termination::Stopped(Stop::Silent {
                after: Duration::from_secs(2),
                cpu_ms: Some(0),
            })),
            1000,
        );
        assert_eq!((run.executions, run.bounds.len()), (40, 1));
        assert!(
            run.verdict
                .cause()
                .is_some_and(|cause| cause.contains("it is blocked"))
        );
    }
}
