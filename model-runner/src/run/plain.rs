//! Runs a test without the scheduler, after it has failed under every schedule. That tells a broken
//! test from one that needs other tests or the user's own build, and from a fault of the scheduler.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use super::{Job, RunOptions, stress_loop};
use crate::build::instrument::OPTIONS_VARIABLE;
use crate::build::launcher::{LAUNCHER, launcher_variables, without_scheduler};
use crate::discover::{FoundModel, LIST_LIMITS};
use crate::process::child::{self, Ended, Limits, Stop, Termination};
use crate::process::interrupt::is_interrupted;
use crate::protocol::failure::FailureKind;
use crate::protocol::note::{Note, NoteKind};
use crate::results::test_result::{TestOutcome, TestResult, Unexplored};

/// The number of passes in the user's own build from which a failure is blamed on the tool's.
const N_ORDINARY_RUNS: usize = 8;

/// A function that builds a test's binary as `cargo test` would, and returns its path.
pub(super) type BuildOrdinary<'a> = &'a dyn Fn(&FoundModel) -> io::Result<PathBuf>;

/// The plain runs of the selected tests. No other test may run beside them.
pub(super) struct PlainRuns<'a> {
    selected: &'a [&'a FoundModel],
    options: &'a RunOptions,
    build_ordinary: Option<BuildOrdinary<'a>>,
    /// For each binary, the harness's output for all its selected tests.
    outputs: BTreeMap<PathBuf, String>,
    /// For each binary, that of the user's own build, if that succeeds.
    ordinary: BTreeMap<PathBuf, Option<PathBuf>>,
    /// The reason why the last run has no result, if that is its private copy.
    doubt: RefCell<Option<String>>,
    /// The time without a sign of life after which a run hangs.
    silence: Duration,
}

/// The end of a plain run.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Plain {
    Passes,
    Fails,
    Hangs,
    Unknown,
}

/// Returns the number of schedules that were tried, if the test failed and none passed. A plain
/// run says nothing about a failure that needs a fault.
pub(super) fn n_tried_in_vain(result: &TestResult) -> Option<u64> {
    let control = result.run.exploration.control.as_ref()?;
    let fails_by_itself =
        result.outcome == TestOutcome::Failed && result.failing_faults().is_empty();
    (fails_by_itself && control.token.is_none()).then_some(control.tried)
}

impl<'a> PlainRuns<'a> {
    pub(super) fn new(
        selected: &'a [&'a FoundModel],
        options: &'a RunOptions,
        build_ordinary: Option<BuildOrdinary<'a>>,
    ) -> PlainRuns<'a> {
        PlainRuns {
            selected,
            options,
            build_ordinary,
            outputs: BTreeMap::new(),
            ordinary: BTreeMap::new(),
            doubt: RefCell::new(None),
            silence: options.silence,
        }
    }

    /// Corrects the result of a test that passed under none of `n_tried` schedules.
    pub(super) fn judge(&mut self, job: &Job<'_>, result: &mut TestResult, n_tried: u64) {
        let (test, noun) = (job.model, job.model.subject().noun());
        // The scheduler has seen such a test run on for far longer than any real run could.
        let is_endless =
            (result.run.failure.as_ref()).is_some_and(|it| it.kind == FailureKind::Livelock);
        self.silence = match is_endless {
            true => self.options.silence.min(stress_loop::SPINNING_TIME),
            false => self.options.silence,
        };
        let plain = match self.run_alone(test, &mut result.cpu_ms) {
            Plain::Passes if job.loops && stress_loop::fails_too(test, result, self.options) => {
                Plain::Fails
            }
            plain => plain,
        };
        let (reason, text) = match plain {
            Plain::Passes => (
                Some(Unexplored::FailsOnlyWhenScheduled),
                format!(
                    "the {noun} passes without the scheduler, but under none of {n_tried} schedules. The cause may be \
                     the scheduler: its clock is virtual, one thread runs at a time, the {noun} sees four processors, \
                     and its random numbers may be those of an earlier run"
                ),
            ),
            Plain::Fails if self.needs_other_tests(test, result) => (
                Some(Unexplored::DependsOnOtherTests),
                "without the scheduler, the test fails by itself and passes after the others of its binary. \
                 Exploring gives each test its own process, so it must do its own set-up"
                    .to_owned(),
            ),
            Plain::Fails if test.binary.lacks_runner => (
                Some(Unexplored::Other("it fails without your runner".to_owned())),
                format!("the {noun} fails without the scheduler too, and may need a file or server of cargo's runner. To find out, put the runner before this command"),
            ),
            Plain::Unknown => match self.doubt.take().filter(|_| !is_interrupted()) {
                Some(doubt) => (
                    Some(Unexplored::Other(doubt)),
                    format!("the {noun} fails on its private copy of your files, and may pass on the real ones"),
                ),
                None => (
                    None,
                    format!("none of {n_tried} schedules passed, and a run without the scheduler gave no result"),
                ),
            },
            instrumented => self.judge_by_ordinary_build(test, result, instrumented, n_tried),
        };
        if let Some(reason) = reason {
            result.outcome = TestOutcome::NotExplored(reason);
        }
        // That note only guesses the result of a plain run.
        let notes = &mut result.run.notes;
        notes.retain(|note| note.kind != NoteKind::FirstExecution);
        notes.insert(0, Note::about("plain-run", text));
    }

    /// Returns the note on a test that fails or hangs without the scheduler, and the reason why it is not
    /// explored if it passes in the user's own build.
    fn judge_by_ordinary_build(
        &mut self,
        test: &FoundModel,
        result: &mut TestResult,
        instrumented: Plain,
        n_tried: u64,
    ) -> (Option<Unexplored>, String) {
        let is_optimised = test.binary.is_optimised;
        let noun = test.subject().noun();
        // One pass says little about a test that is flaky in real time.
        let ordinary = self.in_ordinary_build(test).map(|test| {
            let mut runs = (0..N_ORDINARY_RUNS).map(|_| self.run_alone(&test, &mut result.cpu_ms));
            runs.find(|run| *run != Plain::Passes)
                .unwrap_or(Plain::Passes)
        });
        let text = match (ordinary, instrumented) {
            (Some(Plain::Passes), _) => {
                let difference = match is_optimised {
                    true => "which is never optimised, whatever the profile says",
                    false => "which is instrumented and has its own target directory",
                };
                let text = format!(
                    "the test has passed {N_ORDINARY_RUNS} times in the build of `cargo test`, and failed in the tool's, {difference}"
                );
                return (
                    Some(Unexplored::FailsOnlyWhenInstrumented { is_optimised }),
                    text,
                );
            }
            (Some(Plain::Fails), _) => {
                "the test fails without the scheduler too, so plain `cargo test` should show it"
                    .to_owned()
            }
            (_, Plain::Fails) => format!("the {noun} fails without the scheduler too"),
            _ => format!(
                "none of {n_tried} schedules passed, and without the scheduler the {noun} got stuck too, or ran for over {:?}",
                self.silence
            ),
        };
        (None, text)
    }

    /// Returns a test as it is in the user's own build, with the scheduler's library for the private copy.
    pub(super) fn in_ordinary_build(&mut self, test: &FoundModel) -> Option<FoundModel> {
        let build = self
            .build_ordinary
            .filter(|_| !is_interrupted() && test.binary.program.is_none())?;
        let variables = launcher_variables(&test.binary)?;
        let executable = (self.ordinary.entry(test.binary.executable.clone()))
            .or_insert_with(|| build(test).ok())
            .clone()?;

        let mut test = test.clone();
        test.environment
            .extend(variables.map(|(name, value)| (name.to_owned(), value)));
        test.binary.environment.remove(OPTIONS_VARIABLE);
        test.binary.executable = executable;
        test.binary.runner = vec![LAUNCHER.to_owned()];
        Some(test)
    }

    /// Returns `true` if a test that has failed by itself passes among the selected tests of its
    /// binary. Tests that the user has left out are never run.
    fn needs_other_tests(&mut self, test: &FoundModel, result: &mut TestResult) -> bool {
        let binary = &test.binary.executable;
        if !self.outputs.contains_key(binary) {
            if self.of_same_binary(test).count() == 1 {
                return false;
            }
            let output = self
                .run(test, self.serial_command(test), &mut result.cpu_ms)
                .map(|ended| ended.stdout_text());
            self.outputs
                .insert(binary.clone(), output.unwrap_or_default());
        }
        if reported_result(&self.outputs[binary], &test.id.path) != Some(true) {
            return false;
        }
        // A test that is only flaky may pass by itself as well.
        self.run_alone(test, &mut result.cpu_ms) == Plain::Fails
    }

    /// Runs the selected tests of a test's binary one after another. Each adds to the time limit.
    ///
    /// # Errors
    /// A private copy cannot be made.
    pub(super) fn run_in_order(&self, test: &FoundModel) -> io::Result<Ended> {
        let n_tests = u32::try_from(self.of_same_binary(test).count()).unwrap_or(u32::MAX);
        let time_limit = self.options.budget.saturating_mul(n_tests);
        self.run_on_copy(test, self.serial_command(test), time_limit)
    }

    pub(super) fn passes_alone(&self, test: &FoundModel) -> bool {
        self.run_alone(test, &mut 0) == Plain::Passes
    }

    pub(super) fn fails_in_ordinary_build(&mut self, test: &FoundModel) -> bool {
        (self.in_ordinary_build(test))
            .is_some_and(|test| self.run_alone(&test, &mut 0) == Plain::Fails)
    }

    fn of_same_binary(&self, test: &FoundModel) -> impl Iterator<Item = &'a FoundModel> {
        let selected = self.selected.iter().copied();
        selected.filter(move |other| other.executable() == test.executable())
    }

    fn serial_command(&self, test: &FoundModel) -> Command {
        let mut command = test.binary.command();
        command
            .args(["--exact", "--include-ignored", "--test-threads=1"])
            .args(self.of_same_binary(test).map(|other| &other.id.path))
            .current_dir(&test.folder)
            .env("CARGO_MANIFEST_DIR", &test.folder)
            .env_remove("RUST_TEST_NOCAPTURE");
        command
    }

    fn run_alone(&self, test: &FoundModel, cpu_ms: &mut u64) -> Plain {
        match self
            .run(test, test.command(), cpu_ms)
            .map(|ended| ended.ending)
        {
            Some(Termination::Ended(status)) if status.success() => Plain::Passes,
            Some(Termination::Ended(_)) => Plain::Fails,
            Some(Termination::Stopped(Stop::Silent { .. })) => Plain::Hangs,
            _ => Plain::Unknown,
        }
    }

    /// Runs a command of a test's binary. Returns `None` if the private copy has kept it from running as it would.
    fn run(&self, test: &FoundModel, command: Command, cpu_ms: &mut u64) -> Option<Ended> {
        let ended = self.run_on_copy(test, command, self.options.budget).ok()?;
        *cpu_ms += ended.cpu_ms;
        self.doubt.borrow().is_none().then_some(ended)
    }

    /// Runs a command on a private copy of the user's files, and notes any doubt about that.
    fn run_on_copy(
        &self,
        test: &FoundModel,
        command: Command,
        time_limit: Duration,
    ) -> io::Result<Ended> {
        let limits = Limits {
            time: time_limit,
            silence: self.silence,
            memory_bytes: self.options.memory_bytes,
            ..LIST_LIMITS
        };
        let Unscheduled { ended, doubt, .. } = run_unscheduled(test, command, limits)?;
        self.doubt.replace(doubt);
        Ok(ended)
    }
}

/// An ended run without the scheduler.
pub(super) struct Unscheduled {
    pub(super) ended: Ended,
    /// The reason why the result means nothing, if that is the copy.
    pub(super) doubt: Option<String>,
    /// `true` if it has started a program or reached a server.
    pub(super) has_reached_outside: bool,
}

/// Runs a command of a test's binary without the scheduler, on a private copy.
pub(super) fn run_unscheduled(
    test: &FoundModel,
    mut command: Command,
    limits: Limits,
) -> io::Result<Unscheduled> {
    command.env("RUST_BACKTRACE", "0");
    let copy = without_scheduler(&test.binary, &mut command)?;
    let ended = child::run_as_group(&mut command, limits);
    let has_passed = matches!(ended.ending, Termination::Ended(status) if status.success());
    Ok(Unscheduled {
        ended,
        has_reached_outside: copy.has_reached_outside(),
        doubt: copy.finish(has_passed).err(),
    })
}

/// Returns whether a test has passed, if libtest's output has its result. A logger may write between the
/// test's name and that.
pub(super) fn reported_result(output: &str, path: &str) -> Option<bool> {
    let (_, rest) = output.split_once(&format!("\ntest {path} "))?;
    rest.lines()
        .find_map(|line| match line.rsplit("... ").next() {
            Some("ok") => Some(true),
            Some("FAILED") => Some(false),
            _ => None,
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_result_belongs_to_the_name_before_it() {
        let output = "\nrunning 4 tests\ntest a ... FAILED\ntest ab ... INFO started\nok\n\
                      test c - should panic ... ok\ntest d ... ";
        let passed = ["a", "ab", "c", "d", "e"].map(|path| reported_result(output, path));
        assert_eq!(passed, [Some(false), Some(true), Some(true), None, None]);
    }
}
