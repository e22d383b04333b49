//! The examination of a failed execution: it is traced and explained, and the result becomes a story and notes.
//! A story has facts only; `reports` has the words.

use std::collections::BTreeMap;

use super::divergence::Nearest;
use super::explanation::Explanation;
use super::probe::{Probes, traced};
use super::reruns::{Reruns, Wanted};
use super::slice::{self, Length};
use super::transcript::Recorder;
use super::{interruption, writer};
use crate::json::Value;
use crate::search::base::notes::{LimitReached, Note, OrderChange};
use crate::search::executor::judge::LIVELOCK_FACTOR;
use crate::search::executor::panics::Panics;
use crate::search::executor::run::{Ending, Run};
use crate::search::oracles::{Oracle, faults};
use crate::search::trace::frames::{Code, Frame};
use crate::search::trace::reader::Branches;
use crate::search::trace::resolved::{Action, Step, TestResult, Trace};
use crate::search::trace::resolver::Resolver;
use crate::shared::{Actor, Choice};

/// All that is known of the cause of a failure.
#[derive(Default)]
pub(crate) struct Cause {
    pub(crate) nearest: Option<Nearest>,
    /// The reason why the search for a race has not finished.
    cut: Option<LimitReached>,
    /// There is none if the execution is too long to trace, or did not recur.
    explanation: Option<Explanation>,
}

impl Cause {
    /// Looks for the race that makes an execution fail.
    pub(crate) fn find(oracle: &mut Oracle<'_>, run: &Run) -> Cause {
        let settings = oracle.runs.settings;
        let mut resolver = Resolver::new(branches_of(run), faults::describe);
        let trace = trace_failure(oracle, &mut resolver, run);
        // A test may panic on purpose, to see what the code makes of it.
        let first_panic = match &trace {
            Some(trace) if !first_panics_in_test_code(trace) => {
                Panics::of_last_execution(&mut oracle.runs, run).first_other
            }
            _ => None,
        };

        let mut probes = Probes::new(oracle, resolver, run, first_panic);
        let Some(trace) = trace else {
            let cut = probes.find_pass(Wanted::Nearest).err();
            return Cause {
                nearest: probes.nearest,
                cut,
                explanation: None,
            };
        };
        let mut recorder = Recorder::new(settings, &mut probes, &trace);
        let explanation = Explanation::find(&mut recorder, trace);
        recorder.save(settings);
        Cause {
            nearest: probes.nearest,
            cut: explanation.cut,
            explanation: Some(explanation),
        }
    }

    /// Reads a failure that needs no race to explain it: a cycle of these actors, or a fault.
    pub(crate) fn without_race(oracle: &mut Oracle<'_>, run: &Run, blocked: &[Actor]) -> Cause {
        let mut resolver = Resolver::new(branches_of(run), faults::describe);
        let Some(mut trace) = trace_failure(oracle, &mut resolver, run) else {
            return Cause::default();
        };
        let waiters = Vec::from_iter(blocked.iter().filter_map(|it| trace.participant_of(*it)));
        if matches!(trace.result, TestResult::Hang(_)) && !waiters.is_empty() {
            trace.result = TestResult::Cycle(waiters);
        }
        let settings = oracle.runs.settings;
        Recorder::new(settings, &mut (), &trace).save(settings);
        Cause {
            explanation: Some(Explanation::without_race(trace)),
            ..Cause::default()
        }
    }

    /// Returns the reason why no race is named although there may be one, or why an earlier one may exist. A delay
    /// has its own note.
    pub(crate) fn note(&self) -> Option<Note> {
        let has_race = (self.explanation.as_ref()).is_some_and(|it| it.race.is_some());
        let has_pass = (self.nearest.as_ref()).is_some_and(|it| it.kind != Choice::Delay);
        match self.cut {
            Some(cut) if has_race => Some(Note::NoFirstMistake(cut)),
            Some(cut) => Some(Note::NoLastChance(cut)),
            None => (has_pass && !has_race).then_some(Note::NoPair),
        }
    }

    /// Returns `true` if a race on an object is confirmed, or the search for one was cut.
    pub(crate) fn may_be_race(&self) -> bool {
        match &self.explanation {
            Some(Explanation {
                race: Some(race), ..
            }) => race.location.is_some(),
            Some(_) => self.cut.is_some(),
            None => self.cut.is_some() || self.nearest.is_some(),
        }
    }

    /// Returns `true` if a race on an object is confirmed.
    pub(crate) fn has_race_on_object(&self) -> bool {
        self.racing_steps().is_some()
    }

    /// Returns the trace of the failure, if it is not too long.
    pub(crate) fn trace(&self) -> Option<&Trace> {
        self.explanation.as_ref().map(|it| &it.trace)
    }

    /// Returns the early and the late step of a race on an object.
    pub(crate) fn racing_steps(&self) -> Option<[&Step; 2]> {
        let Explanation { trace, race, .. } = self.explanation.as_ref()?;
        let race = race.filter(|it| it.location.is_some())?;
        Some([race.early, race.late].map(|at| &trace.steps[at]))
    }

    /// Returns the ends of the update that the race interrupts, in the function that has both.
    pub(crate) fn interrupted_update(&self) -> Option<[&Frame; 2]> {
        let Explanation { trace, race, .. } = self.explanation.as_ref()?;
        let race = race.filter(|race| interruption::splits_one_operation(trace, race))?;
        let (first, late) = (&trace.steps[race.first_end?], &trace.steps[race.late]);
        interruption::parting_frames(first, late).map(Into::into)
    }

    /// Returns the note for a failure that tokio's own order of tasks does not have.
    pub(crate) fn note_on_order(&self, change: OrderChange) -> Option<Note> {
        let Explanation { trace, race, .. } = self.explanation.as_ref()?;
        let race = race.as_ref()?;
        if race.is_assumed_by_test(trace) {
            Some(Note::AssumesOrder)
        } else {
            // A slow future in a join has a note of its own.
            (change != OrderChange::Branch && race.is_observed_by_test(trace))
                .then_some(Note::MayAssumeOrder)
        }
    }

    /// Returns the story, and the same with more rows. `names` are those of the table of steps.
    pub(crate) fn stories(&self, names: &BTreeMap<Actor, String>) -> Option<(Value, Value)> {
        let story = |length| Some(writer::story(self.explanation.as_ref()?, names, length));
        story(Length::Short).zip(story(Length::Long))
    }
}

/// Returns `true` if a failure has, up to its panic, the same steps in the same order as a pass.
pub(crate) fn is_in_order_of(oracle: &mut Oracle<'_>, failed: &Run, passed: &Run) -> bool {
    let mut resolver = Resolver::new(Branches::WithTask, faults::describe);
    let [failed, passed] = [failed, passed].map(|run| {
        traced(oracle, run, 0)?;
        resolver.steps(&mut oracle.runs, run)
    });
    (failed.zip(passed)).is_some_and(|(failed, passed)| passed.order().starts_with(&failed.order()))
}

/// Returns the story of an execution's first steps within some function, whether it fails or not.
pub(crate) fn followed_story(
    oracle: &mut Oracle<'_>,
    run: &Run,
    is_followed: &dyn Fn(&Frame) -> bool,
) -> Option<Value> {
    let mut resolver = Resolver::new(Branches::WithTask, faults::describe);
    let trace = if run.ending == Ending::Passed {
        traced(oracle, run, 0)?;
        resolver.steps(&mut oracle.runs, run)?
    } else {
        trace_failure(oracle, &mut resolver, run)?
    };
    Some(writer::story_of_rows(
        &trace,
        &slice::rows_within(&trace, is_followed),
    ))
}

fn trace_failure(oracle: &mut Oracle<'_>, resolver: &mut Resolver, run: &Run) -> Option<Trace> {
    let steps_max = match run.ending {
        _ if run.goes_on_beside_cycle() => run.outcome.cycle_step,
        // Twice as long as any execution that ends.
        Ending::Steps => 2 * run.outcome.n_steps / LIVELOCK_FACTOR,
        _ => 0,
    };
    traced(oracle, run, steps_max)?;
    resolver.failure(&mut oracle.runs, run)
}

fn first_panics_in_test_code(trace: &Trace) -> bool {
    let panic = trace.steps.iter().find(|step| step.action == Action::Panic);
    let frame = panic.and_then(|step| step.stack.first());
    frame.is_some_and(|frame| frame.code == Code::Test)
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
