//! The last run, after tests have turned out to update files of the project, such as snapshots. Only its
//! changes are kept, so it is the user's own `cargo test`, on a private copy. Any other run would differ from
//! that in its clock, its build, or the tests that prepare and restore those files.

use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use super::RunOptions;
use super::explore::ExploreEvent;
use super::plain::{n_tried_in_vain, reported_result};
use crate::build::launcher::{LAUNCHER, launcher_variables, without_scheduler};
use crate::build::private_step::copy_of;
use crate::build::{TestBinary, cargo};
use crate::discover::FoundModel;
use crate::process::child::{self, Ended, Limits, Stop, Termination};
use crate::process::interrupt::is_interrupted;
use crate::process::late_builds::{Steps, unless_edited};
use crate::process::notice::{FileNotice, as_shown};
use crate::process::private_copy::PrivateCopies;
use crate::protocol::exploration::WriteBack;
use crate::results::model_run::ModelRun;
use crate::results::test_result::{TestOutcome, TestResult, Unexplored};

const OUTPUT_BYTES_MAX: usize = 16 << 20;
const INTERRUPTED: &str = "the command was interrupted";

/// The arguments with which `cargo test` runs the explored tests, in this process's working directory.
#[derive(Clone, Debug)]
pub struct CargoTest {
    /// Those of cargo.
    pub cargo: Vec<OsString>,
    /// Those of the test harness.
    pub harness: Vec<String>,
}

/// The last run of a suite.
struct LastRun<'a> {
    arguments: &'a CargoTest,
    /// Any of the explored binaries, for its scheduler and its private copies.
    binary: &'a TestBinary,
    options: &'a RunOptions,
}

/// The end of that run.
enum PlainEnd {
    Passed(WriteBack),
    /// It has failed or hung, with this output. The text completes "it ..".
    Failed {
        how: String,
        output: String,
    },
}

/// Keeps the updates of the tests that have passed, or says why not, and finishes their results. It follows
/// all searches, which must find the same files. `arguments` is `None` if the command stands for no `cargo test`.
pub fn keep_updates(
    tests: &[FoundModel],
    results: Vec<TestResult>,
    arguments: Option<&CargoTest>,
    options: &RunOptions,
    on_event: &mut dyn FnMut(ExploreEvent<'_>),
) {
    let (mut updating, others): (Vec<_>, Vec<_>) = results.into_iter().partition(is_updating);
    let broken = others
        .iter()
        .find(|result| n_tried_in_vain(result).is_some());
    let runs = Vec::from_iter(updating.iter_mut().map(|result| &mut result.run));
    match (arguments.zip(tests.first()), broken) {
        _ if runs.is_empty() => {}
        (_, Some(broken)) => refuse(
            runs,
            format!("`{}` always fails", broken.run.id.path),
            options,
        ),
        (None, None) => refuse(
            runs,
            "--since, --shard, --nextest and --nocapture keep no update".to_owned(),
            options,
        ),
        (Some((arguments, test)), None) => {
            let last_run = LastRun {
                arguments,
                binary: &test.binary,
                options,
            };
            last_run.update(&mut updating, &others);
        }
    }
    for result in &mut updating {
        on_event(ExploreEvent::Finished(result));
    }
    tell_created(&others, &options.root);
}

pub(super) fn is_updating(result: &TestResult) -> bool {
    result.has_passed() && !result.run.exploration.updates.is_empty()
}

impl LastRun<'_> {
    /// Makes the updates of tests that have passed, and notes the result in theirs. `others` are the
    /// results of all further tests.
    fn update(&self, updating: &mut [TestResult], others: &[TestResult]) {
        let end = self.run(updating);
        let write_back = match end.unwrap_or_else(|error| refused(&error.to_string())) {
            PlainEnd::Passed(write_back) => write_back,
            PlainEnd::Failed { how, output } => {
                if !is_known_failure(&output, updating, others) {
                    let reason = "it passes under the scheduler, but plain `cargo test` has not";
                    for result in &mut *updating {
                        result.outcome =
                            TestOutcome::NotExplored(Unexplored::Other(reason.to_owned()));
                    }
                }
                WriteBack::Refused {
                    reason: format!("a run without the scheduler {how}"),
                }
            }
        };
        let runs = updating.iter_mut().map(|result| &mut result.run);
        report(runs.collect(), write_back, self.options);
    }

    fn run(&self, updating: &[TestResult]) -> io::Result<PlainEnd> {
        if is_interrupted() {
            return Ok(refused(INTERRUPTED));
        }
        let mut binary = self.binary.clone();
        // Cargo gives the tests their environment.
        binary.environment.clear();
        binary.copies.iter_mut().for_each(PrivateCopies::keep_now);
        let Some(variables) = launcher_variables(&binary) else {
            return Ok(refused("the tests need a runner"));
        };

        let mut cargo = cargo(Path::new("."));
        cargo.arg("test").args(&self.arguments.cargo);
        let mut command = Command::new(LAUNCHER);
        command
            .arg(cargo.get_program())
            .args(cargo.get_args())
            .envs(variables)
            .env_remove("CARGO");
        command
            .arg("--")
            .args(&self.arguments.harness)
            .env("RUST_TEST_THREADS", "1")
            // `git status` would rewrite the index, which cannot be kept.
            .env("GIT_OPTIONAL_LOCKS", "0");

        // A build on the copy would be a change that cannot be kept.
        cargo.arg("--no-run");
        // If a step had changes, the ordinary build is made already.
        let is_built = binary.users_artifacts().is_some()
            || unless_edited(&|| copy_of(&cargo), Steps::OnlyRead, |mut cargo, _| {
                let is_built = cargo
                    .stdin(Stdio::null())
                    .stdout(Stdio::null())
                    .status()?
                    .success();
                Ok((is_built, is_built))
            })?;
        if is_interrupted() {
            return Ok(refused(INTERRUPTED));
        } else if !is_built {
            return Ok(PlainEnd::Failed {
                how: "does not build".to_owned(),
                output: String::new(),
            });
        }

        let copy = without_scheduler(&binary, &mut command)?;
        copy.allow_updates(&Vec::from_iter(
            updating.iter().map(|result| &result.run.exploration),
        ))?;
        let limits = Limits {
            time: self.options.budget,
            silence: self.options.silence,
            memory_bytes: self.options.memory_bytes,
            kept_bytes: OUTPUT_BYTES_MAX,
        };
        let ended = child::run_with_input(&mut command, limits);
        Ok(match (copy.write_back(), copy.finish(true)) {
            (Some(write_back), _) => {
                if matches!(write_back, WriteBack::Written { .. }) {
                    tell_output(&ended.stdout_text(), &ended.stderr_text());
                }
                PlainEnd::Passed(write_back)
            }
            (None, Err(reason)) => refused(&reason),
            (None, Ok(())) => end_without_write_back(&ended),
        })
    }
}

/// Says why the updates of these runs are not even tried.
pub(super) fn refuse(runs: Vec<&mut ModelRun>, reason: String, options: &RunOptions) {
    report(runs, WriteBack::Refused { reason }, options);
}

/// Names the new files of passing tests that have not come back, since one may be a first snapshot.
fn tell_created(results: &[TestResult], root: &Path) {
    let passed = results.iter().filter(|result| result.has_passed());
    let created = passed.flat_map(|result| &result.run.exploration.created);
    // A new folder stands for its files.
    let is_named = |path: &&PathBuf| !path.exists() && path.parent().is_some_and(Path::exists);
    let paths = as_shown(created.filter(is_named), root);
    if !paths.is_empty() {
        FileNotice::NotCreated(paths).tell();
    }
}

/// Shows what the tests of a kept run have printed, which may be what they have taken from a file.
fn tell_output(output: &str, errors: &str) {
    let is_of_harness = |line: &str| match line.strip_prefix("test ") {
        Some(rest) => {
            rest.starts_with("result: ")
                || rest.ends_with(" ... ok")
                || rest.contains(" ... ignored")
        }
        None => {
            line.is_empty() || line.starts_with("running ") || line.starts_with("all doctests ran")
        }
    };
    // Cargo repeats the compiler's warnings before it starts the first binary.
    let is_of_cargo = |line: &str| line.contains("  Running") || line.contains("  Doc-tests");
    let errors = errors.lines().skip_while(|line| !is_of_cargo(line));
    let errors = Vec::from_iter(errors.filter(|line| !is_of_cargo(line))).join("\n");
    if !output.lines().all(is_of_harness) || !errors.is_empty() {
        FileNotice::Printed(format!("{output}{errors}").trim().to_owned()).tell();
    }
}

fn end_without_write_back(ended: &Ended) -> PlainEnd {
    let how = match &ended.ending {
        Termination::Stopped(Stop::Interrupted) => return refused(INTERRUPTED),
        Termination::Stopped(Stop::Silent { after, .. }) => {
            format!("took no processor time for {after:?}")
        }
        Termination::Stopped(_) => "reached the limit on time or memory".to_owned(),
        Termination::NotStarted(error) => return refused(error),
        Termination::Ended(status) if status.success() => {
            return refused("a run without the scheduler could not be traced");
        }
        Termination::Ended(status) => {
            let message = ended.first_panic().unwrap_or_else(|| status.to_string());
            format!("has failed: {message}")
        }
    };
    PlainEnd::Failed {
        how,
        output: ended.stdout_text(),
    }
}

/// Returns `true` if the harness has failed only tests that the report already has as failed.
fn is_known_failure(output: &str, updating: &[TestResult], others: &[TestResult]) -> bool {
    let results = updating.iter().chain(others);
    let failed = Vec::from_iter(
        results.filter(|result| reported_result(output, &result.run.id.path) == Some(false)),
    );
    !failed.is_empty()
        && failed
            .iter()
            .all(|result| result.outcome == TestOutcome::Failed)
}

fn refused(reason: &str) -> PlainEnd {
    PlainEnd::Passed(WriteBack::Refused {
        reason: reason.to_owned(),
    })
}

/// Tells the user what has become of the updates, and adds that to each run's notes.
fn report(runs: Vec<&mut ModelRun>, write_back: WriteBack, options: &RunOptions) {
    let tests = Vec::from_iter(runs.iter().map(|run| run.id.path.clone()));
    let notice = match write_back {
        _ if runs.is_empty() => return,
        // `cargo test` leaves the files as they are.
        WriteBack::Unchanged => return,
        WriteBack::Written { paths, replaced } => FileNotice::Updated {
            tests,
            paths: as_shown(&paths, &options.root),
            replaced: as_shown([&replaced], &options.root).remove(0),
        },
        WriteBack::Refused { reason } => FileNotice::NotUpdated {
            tests,
            paths: as_shown(
                runs.iter().flat_map(|run| &run.exploration.updates),
                &options.root,
            ),
            reason,
        },
    };
    notice.tell();
    for run in runs {
        run.notes.push(notice.to_note());
    }
}
