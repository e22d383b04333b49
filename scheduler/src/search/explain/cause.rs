//! The story of a failure: who raced with whom and on what, or who waits for whom, and the steps that
//! lead there. It has facts only; `reports` has the words.

use super::divergence::{self, Nearest};
use super::ending::{self, FinalState, Involved};
use super::probe::Probes;
use super::probe_budget::ProbeBudget;
use super::race::{self, Pair, Race};
use super::slice;
use super::table::Names;
use super::writer::Writer;
use crate::json::{Value, json};
use crate::search::base::notes::{LimitReached, Note, OrderChange};
use crate::search::executor::judge::LIVELOCK_FACTOR;
use crate::search::executor::panics;
use crate::search::executor::run::{Ending, Run};
use crate::search::executor::scenario_run::ScenarioRun;
use crate::search::executor::symptom::Symptom;
use crate::search::oracles::Oracle;
use crate::search::trace::frames::{Code, Frames, Stack};
use crate::search::trace::history::History;
use crate::search::trace::reader::{self, Branches, Reading};
use crate::search::trace::resolved::{Action, ExecutionTrace};
use crate::shared::{Actor, Choice, Recording};

/// The budget of the search for a race. It gets no more than the report has left.
const EXECUTIONS: u64 = 600;
const WORK: u64 = 9_000_000;

/// All that is known of the cause of a failure.
#[derive(Default)]
pub(crate) struct Cause {
    pub(crate) nearest: Option<Nearest>,
    /// The reason why the search for a race has not finished.
    cut: Option<LimitReached>,
    /// The failing execution, unless it is too long to trace or did not recur.
    failure: Option<(ExecutionTrace, FinalState)>,
    race: Option<Race>,
}

impl Cause {
    /// Looks for the race that makes an execution fail.
    pub(crate) fn find(oracle: &mut Oracle<'_>, run: &Run) -> Cause {
        let mut frames = Frames::default();
        let mut cause = Cause {
            failure: read_failure(oracle, &mut frames, run, Involved::Suspects),
            ..Cause::default()
        };
        cause.cut = cause.search(oracle, &mut frames, run).err();
        cause
    }

    /// Reads a failure that needs no race to explain it: a cycle of these actors, or a fault.
    pub(crate) fn without_race(oracle: &mut Oracle<'_>, run: &Run, blocked: &[Actor]) -> Cause {
        Cause {
            failure: read_failure(
                oracle,
                &mut Frames::default(),
                run,
                Involved::Cycle(blocked),
            ),
            ..Cause::default()
        }
    }

    fn search(
        &mut self,
        oracle: &mut Oracle<'_>,
        frames: &mut Frames,
        run: &Run,
    ) -> Result<(), LimitReached> {
        let mut probes = Probes::new(oracle, run, ProbeBudget::new(oracle, EXECUTIONS, WORK));
        probes.first_panic =
            (self.failure.as_ref()).and_then(|(_, final_state)| final_state.earlier_panic.clone());
        let mut found = self.find_pair(oracle, frames, &mut probes, run)?;
        // A panic that no order avoids is a part of the test.
        if self.nearest.is_none() && probes.first_panic.take().is_some() {
            found = self.find_pair(oracle, frames, &mut probes, run)?;
        }
        // Two steps without a common object may only seem to decide, because a passing order was missed.
        if self.nearest.is_some()
            && found
                .as_ref()
                .is_none_or(|(pair, _)| pair.location.is_none())
        {
            probes.deepen();
            found = self.find_pair(oracle, frames, &mut probes, run)?;
        }
        let (Some((pair, passing)), Some((execution, final_state))) = (found, &mut self.failure)
        else {
            return Ok(());
        };
        self.race = race::locate(execution, &passing, pair);

        if let Some(race) = self.race.filter(|_| run.ending.is_hang()) {
            let participants = [race.early, race.late]
                .map(|at| &execution.participants[execution.steps[at].participant]);
            let actors = Vec::from_iter(
                participants
                    .iter()
                    .filter_map(|participant| participant.actor),
            );
            let n_steps = execution.steps.len() - usize::from(race.is_late_missing);
            if let Some((again, with_race)) =
                read_failure(oracle, frames, run, Involved::Racing(&actors))
                && again.steps.len() == n_steps
            {
                execution.steps.splice(..n_steps, again.steps);
                *final_state = with_race;
            }
        }
        Ok(())
    }

    /// Returns the racing steps, and the passing execution that has the late one.
    fn find_pair(
        &mut self,
        oracle: &mut Oracle<'_>,
        frames: &mut Frames,
        probes: &mut Probes,
        run: &Run,
    ) -> Result<Option<(Pair, ExecutionTrace)>, LimitReached> {
        self.nearest = divergence::nearest(oracle, probes, run, self.nearest.take())?;
        let (Some(nearest), Some((failing, _))) = (&self.nearest, &self.failure) else {
            return Ok(None);
        };
        let steps_max = nearest.run.schedule.plan.steps_max;
        let Some(passing) = read(oracle, frames, &nearest.run, steps_max, branches_of(run)) else {
            return Ok(None);
        };
        let pair = race::find(oracle, probes, nearest, failing, &passing.execution)?;
        Ok(pair.zip(Some(passing.execution)))
    }

    /// Returns the reason why no race is named, although there may be one. A delay has its own note.
    pub(crate) fn note(&self) -> Option<Note> {
        let is_open = self.race.is_none()
            && (self.nearest.as_ref()).is_some_and(|it| it.kind != Choice::Delay);
        self.cut
            .map(Note::NoLastChance)
            .or(is_open.then_some(Note::NoPair))
    }

    /// Returns `true` if a race on an object is confirmed, or the search for one was cut.
    pub(crate) fn may_be_race(&self) -> bool {
        let is_unread = self.failure.is_none() && self.nearest.is_some();
        self.cut.is_some() || is_unread || self.race.is_some_and(|race| race.location.is_some())
    }

    /// Returns the note for a failure that tokio's own order of tasks does not have.
    pub(crate) fn note_on_order(&self, change: OrderChange) -> Option<Note> {
        let (race, (execution, _)) = self.race.as_ref().zip(self.failure.as_ref())?;
        if race.is_assumed_by_test(execution) {
            Some(Note::AssumesOrder)
        } else {
            // A slow future in a join has a note of its own.
            (change != OrderChange::Branch && race.is_observed_by_test(execution))
                .then_some(Note::MayAssumeOrder)
        }
    }

    pub(crate) fn story(&self, oracle: &Oracle<'_>, run: &Run, names: &Names<'_>) -> Option<Value> {
        let (execution, final_state) = self.failure.as_ref()?;
        let mut rows = slice::rows(execution, final_state, self.race.as_ref());
        // The missing step is shown where it was still due.
        if let [.., failure, missing] = &mut rows[..]
            && self
                .race
                .is_some_and(|race| race.is_late_missing && race.early != failure.step)
            && matches!(
                execution.steps[failure.step].action,
                Action::Panic | Action::Fail
            )
        {
            std::mem::swap(failure, missing);
        }
        let writer = Writer {
            subject: oracle.runs.settings.subject,
            execution,
            final_state,
            race: self.race.as_ref(),
            rows: &rows,
            names,
            hints: &oracle.runs.places.hints,
            injected_faults: &run.injected_faults,
        };
        let mut story = writer.story();
        if let (Some(_), Some(nearest)) = (self.race, &self.nearest) {
            story["race"]["endless"] = json!(nearest.run.ending != Ending::Passed);
        }
        Some(story)
    }
}

/// Returns `true` if a failure has, up to its panic, the same steps in the same order as a pass.
pub(crate) fn is_in_order_of(oracle: &mut Oracle<'_>, failed: &Run, passed: &Run) -> bool {
    let mut frames = Frames::default();
    let [failed, passed] =
        [failed, passed].map(|run| read(oracle, &mut frames, run, 0, Branches::WithTask));
    (failed.zip(passed)).is_some_and(|(a, b)| b.execution.order().starts_with(&a.execution.order()))
}

fn read_failure(
    oracle: &mut Oracle<'_>,
    frames: &mut Frames,
    run: &Run,
    involved: Involved<'_>,
) -> Option<(ExecutionTrace, FinalState)> {
    let steps_max = match run.ending {
        _ if run.goes_on_beside_cycle() => run.outcome.cycle_step,
        // Twice as long as any execution that ends.
        Ending::Steps => 2 * run.outcome.n_steps / LIVELOCK_FACTOR,
        _ => 0,
    };
    let mut reading = read(oracle, frames, run, steps_max, branches_of(run))?;
    let symptom = Symptom::of(
        run.ending,
        &oracle.runs.server.output(),
        &oracle.runs.settings.test,
    );
    let (_, panicked_at) = *symptom.causes().first()?;
    let history = History::of(oracle.runs.server.shared().trace.entries()?);
    let mut final_state = ending::read(&mut reading, &history, run, involved, panicked_at);
    // A test may panic on purpose, to see what the code makes of it.
    let first = reading
        .execution
        .steps
        .iter()
        .find(|step| step.action == Action::Panic);
    let is_own = first
        .and_then(|step| step.stack.first())
        .is_some_and(|it| it.code == Code::Test);
    let panics = panics::Panics::of_last_execution(&mut oracle.runs, run);
    final_state.earlier_panic = panics.first_other.filter(|_| !is_own);
    Some((reading.execution, final_state))
}

/// Tells joined futures apart if a failure needs a slow one. The waits of a hang are known only by task.
fn branches_of(failed: &Run) -> Branches {
    let mut deviations = failed.schedule.deviations.iter();
    if !failed.ending.is_hang() && deviations.any(|it| it.key.kind == Choice::Branch) {
        Branches::Apart
    } else {
        Branches::WithTask
    }
}

/// Repeats an execution with a trace, for at most `steps_max` steps unless that is 0.
fn read(
    oracle: &mut Oracle<'_>,
    frames: &mut Frames,
    run: &Run,
    steps_max: u64,
    branches: Branches,
) -> Option<Reading> {
    let mut schedule = run.schedule.clone();
    schedule.plan.steps_max = steps_max;
    let again = oracle.execute(&schedule, Recording::Details)?;
    if again.ending != run.ending && !again.outcome.is_cut {
        return None;
    }
    let trace = &oracle.runs.server.shared().trace;
    let mut reading = reader::read(
        &mut oracle.runs.places,
        frames,
        trace,
        run.outcome.test_thread,
        branches,
    )?;
    reading
        .execution
        .mark_lock_wrappers(&oracle.runs.places.hints);
    if let Some(scenario_run) = &run.scenario_run {
        hide_harness(&mut reading.execution, scenario_run);
    }
    Some(reading)
}

/// Makes minor steps of those that only build a scenario's value, start its threads and end them.
fn hide_harness(execution: &mut ExecutionTrace, scenario_run: &ScenarioRun) {
    for step in &mut execution.steps {
        let is_hidden = match step.action {
            Action::Panic | Action::Fault(_) => false,
            Action::End => execution.participants[step.participant]
                .actor
                .is_some_and(|it| scenario_run.is_caller(it)),
            _ => step.participant == execution.test && scenario_run.has_begun(),
        };
        if is_hidden {
            step.stack = Stack::default();
            step.touches.clear();
        }
    }
}
