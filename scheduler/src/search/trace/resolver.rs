//! The making of a [`Trace`] from the last execution: its steps, its names, and the way in which it ends.

use super::fates;
use super::frames::{Frames, Stack};
use super::history::History;
use super::reader::{self, Branches};
use super::resolved::{Action, Step, TestResult, Trace};
use super::steps::DescribeFault;
use super::thread_names::{given_name, thread_names};
use crate::search::base::places::Place;
use crate::search::executor::run::{Ending, Run};
use crate::search::executor::runs::Runs;
use crate::search::executor::scenario_run::ScenarioRun;
use crate::search::executor::symptom::Symptom;
use crate::shared::Actor;

/// The reader of one test's executions. It keeps the stacks that it has looked up.
pub(crate) struct Resolver {
    frames: Frames,
    branches: Branches,
    describe: DescribeFault,
}

impl Resolver {
    pub(crate) fn new(branches: Branches, describe: DescribeFault) -> Resolver {
        Resolver {
            frames: Frames::default(),
            branches,
            describe,
        }
    }

    /// Returns the steps of the last execution, which has repeated `run` with details, unless they had no room.
    pub(crate) fn steps(&mut self, runs: &mut Runs<'_>, run: &Run) -> Option<Trace> {
        Some(self.read(runs, run)?.trace)
    }

    /// Like [`Resolver::steps`], but the trace ends with the failure, and has the waits of a hang.
    pub(crate) fn failure(&mut self, runs: &mut Runs<'_>, run: &Run) -> Option<Trace> {
        let mut reading = self.read(runs, run)?;
        let harmed = run.victim().map(|victim| victim.actor);
        if harmed.is_some() || run.ending.is_hang() {
            let history = History::of(runs.server.shared().trace.entries()?);
            fates::add(&mut reading, &history, run);
        }

        let mut trace = reading.trace;
        let participant = |actor: Actor| trace.participant_of(actor).unwrap_or(trace.test);
        trace.result = match (harmed, run.ending) {
            (Some(victim), _) => TestResult::Victim(participant(victim)),
            _ if run.ending.is_hang() => TestResult::Hang(participant(run.main_waiter())),
            _ if run.violation().is_some() => TestResult::WrongResult,
            (_, Ending::Killed(_)) => TestResult::Killed,
            _ => TestResult::Failed,
        };
        if matches!(trace.result, TestResult::Failed | TestResult::Killed) {
            let symptom = Symptom::of(run.ending, &runs.server.output(), &runs.settings.test);
            let (_, panicked_at) = *symptom.causes().first()?;
            cut_at_failure(&mut trace, run.ending, panicked_at);
        }
        Some(trace)
    }

    fn read(&mut self, runs: &mut Runs<'_>, run: &Run) -> Option<reader::Reading> {
        let shared = runs.server.shared();
        let mut reading = reader::read(
            &mut runs.places,
            &mut self.frames,
            &shared.trace,
            run.outcome.test_thread,
            self.branches,
        )?;
        let trace = &mut reading.trace;
        trace.subject = runs.settings.subject;
        trace.faults = run.injected_faults.iter().map(self.describe).collect();
        trace.mark_lock_wrappers();

        let names = thread_names(shared, run, &runs.settings.test);
        for participant in trace.participants.iter_mut().filter(|it| !it.is_task) {
            if let Some(Actor::Thread(thread)) = participant.actor {
                participant.given_name = given_name(&names, thread).map(str::to_owned);
            }
        }
        if let Some(scenario_run) = &run.scenario_run {
            trace.is_scenario = true;
            hide_harness(trace, scenario_run);
        }
        Some(reading)
    }
}

/// Makes the failure an execution's last step. `panicked_at` is the place in its message.
fn cut_at_failure(trace: &mut Trace, ending: Ending, panicked_at: Option<&Place>) -> Option<()> {
    let is_killed = matches!(ending, Ending::Killed(_));
    let panic = trace.last_step(trace.test, |step| step.action == Action::Panic);
    // A scope catches the test's panic, and raises it again when its threads have ended.
    let reported = trace.steps.iter().rposition(|step| {
        let line = step.stack.first().map(|frame| frame.line);
        step.action == Action::Panic
            && (step.participant == trace.test || trace.participants[step.participant].is_branch)
            && line == panicked_at.map(|(_, line)| *line)
    });
    let in_branch = || {
        trace.steps.iter().rposition(|step| {
            step.action == Action::Panic && trace.participants[step.participant].is_branch
        })
    };
    // A program ends at the panic of any thread.
    let last = trace
        .steps
        .len()
        .checked_sub(1)
        .filter(|at| trace.steps[*at].action == Action::Panic);
    if let Some(panic) = reported
        .or(panic)
        .or_else(in_branch)
        .or(last)
        .filter(|_| !is_killed)
    {
        trace.steps.truncate(first_raise(trace, panic) + 1);
    } else {
        // A test that has ended has returned an error. Otherwise its process ends in the last turn.
        let end = trace.last_step(trace.test, |step| step.action == Action::End);
        trace.steps.truncate(end.map_or(usize::MAX, |end| end + 1));
        trace.steps.push(Step {
            participant: trace.steps.last()?.participant,
            action: Action::Fail,
            ..Step::default()
        });
    }
    let n_steps = trace.steps.len();
    for turn in &mut trace.turns {
        turn.steps.retain(|step| *step < n_steps);
    }
    Some(())
}

/// Returns the step that has begun a panic, which is seen again after a drop has interrupted it.
fn first_raise(trace: &Trace, panic: usize) -> usize {
    let last = &trace.steps[panic];
    let line = |step: &Step| step.stack.first().map(|frame| frame.line);
    let own = (0..panic).rev().map(|at| (at, &trace.steps[at]));
    let mut own = own.filter(|(_, step)| step.participant == last.participant);
    let before = own.find(|(_, step)| !step.is_minor() && step.action != Action::Unlock);
    match before {
        Some((at, step)) if step.action == Action::Panic && line(step) == line(last) => at,
        _ => panic,
    }
}

/// Makes minor steps of those that only build a scenario's value, start its threads and end them.
fn hide_harness(trace: &mut Trace, scenario_run: &ScenarioRun) {
    for step in &mut trace.steps {
        let is_hidden = match step.action {
            Action::Panic | Action::Fault(_) => false,
            Action::End => trace.participants[step.participant]
                .actor
                .is_some_and(|it| scenario_run.is_caller(it)),
            _ => step.participant == trace.test && scenario_run.has_begun(),
        };
        if is_hidden {
            step.stack = Stack::default();
            step.touches.clear();
        }
    }
}
