//! The two steps whose order decides a failure.
//!
//! The *early* step is the one that the failure takes at its last chance to pass. The nearest passing
//! execution runs other threads first. A bisection moves the early step back through their turns, to
//! the *late* step: just before it no continuation passes, and just after it one does. Compare Choi and
//! Zeller, "Isolating failure-inducing thread schedules" (2002).

use super::divergence::Nearest;
use super::probe::{Prefix, Probes, Tried};
use crate::search::base::notes::LimitReached;
use crate::search::oracles::Oracle;
use crate::search::trace::frames::{Code, Frame};
use crate::search::trace::resolved::{Action, ExecutionTrace, Participant, Step, Turn};
use crate::shared::Choice;
use crate::trace::{Awaited, Object};

/// The number of steps that are compared after a change in the order of one thread's tasks.
const COMPARED_MAX: usize = 1_000;
/// The number of a participant's last steps whose objects it is still using.
const N_RECENT_STEPS: usize = 3;

/// Two steps of a failure's execution, in whose other order the test has passed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Race {
    pub(crate) early: usize,
    pub(crate) late: usize,
    /// `true` if the failure comes before the late step, which is then the execution's last.
    pub(crate) is_late_missing: bool,
    /// A location that both use.
    pub(crate) location: Option<Object>,
}

/// A step of the failing execution, a step of the passing one, and a location that both use.
#[derive(Clone, Copy)]
pub(crate) struct Pair {
    early: usize,
    late: usize,
    pub(crate) location: Option<Object>,
}

impl Pair {
    fn unrelated(early: usize, late: usize) -> Pair {
        Pair {
            early,
            late,
            location: None,
        }
    }
}

pub(crate) fn find(
    oracle: &mut Oracle<'_>,
    probes: &mut Probes,
    nearest: &Nearest,
    failing: &ExecutionTrace,
    passing: &ExecutionTrace,
) -> Result<Option<Pair>, LimitReached> {
    let first_turn = passing.turn_after(nearest.decision);
    // The turn before is the same in both, at least up to the decision.
    let before = passing.turns.get(first_turn.saturating_sub(1));
    let fork = before.map_or(0, |turn| turn.steps[0]);
    match nearest.kind {
        Choice::Run => pair_of_turns(oracle, probes, nearest, failing, passing),
        _ => Ok(pair_of_stretches(failing, passing, fork)),
    }
}

fn pair_of_turns(
    oracle: &mut Oracle<'_>,
    probes: &mut Probes,
    nearest: &Nearest,
    failing: &ExecutionTrace,
    passing: &ExecutionTrace,
) -> Result<Option<Pair>, LimitReached> {
    let Some(early) = failing.turns.get(failing.turn_after(nearest.decision)) else {
        return Ok(None);
    };
    let others = passing.turns[passing.turn_after(nearest.decision)..].iter();
    // A thread that finds its lock taken has not made its step yet.
    let is_put_off = |turn: &Turn| waits_for_lock(passing, turn) && !waits_for_lock(failing, early);
    let others =
        Vec::from_iter(others.take_while(|turn| turn.thread != early.thread || is_put_off(turn)));
    let conflicts = Vec::from_iter(others.iter().map(|turn| {
        let conflicts = conflicts(failing, &early.steps, passing, &turn.steps);
        conflicts.first().copied()
    }));
    let mut passes_after = |turn: usize, tried: Tried| {
        let prefix = Prefix {
            of: &nearest.run,
            n_decisions: others[turn + 1].n_decided - 1,
            then: Some(early.thread),
        };
        Ok(probes.pass(oracle, prefix, tried)?.is_some())
    };

    let Some(mut late) = others.len().checked_sub(1) else {
        return Ok(None);
    };
    // In a loop, a pass is possible again after each round, so a bisection could find any of them.
    if let Some(first) = conflicts[..late].iter().position(Option::is_some)
        && passes_after(first, Tried::All)?
    {
        late = first;
    }
    loop {
        let mut likely = |turn| passes_after(turn, Tried::Likeliest);
        let suspects = Vec::from_iter((0..late).filter(|turn| conflicts[*turn].is_some()));
        late = first_that(&suspects, &mut likely)?.unwrap_or(late);
        if conflicts[late].is_none() {
            late = first_that(&Vec::from_iter(0..late), &mut likely)?.unwrap_or(late);
        }
        if late == 0 || !passes_after(late - 1, Tried::All)? {
            break;
        }
        late -= 1;
    }
    let unrelated = || {
        let early = main_step(failing, &early.steps)?;
        Some(Pair::unrelated(
            early,
            main_step(passing, &others[late].steps)?,
        ))
    };
    Ok(conflicts[late].or_else(unrelated))
}

fn waits_for_lock(execution: &ExecutionTrace, turn: &Turn) -> bool {
    let last = turn.steps.last().map(|at| execution.steps[*at].action);
    matches!(last, Some(Action::Wait(Awaited::Lock(..))))
}

/// Returns the first candidate that holds, if all after it do. It is usually an early one.
fn first_that(
    candidates: &[usize],
    holds: &mut impl FnMut(usize) -> Result<bool, LimitReached>,
) -> Result<Option<usize>, LimitReached> {
    let (mut low, mut high) = (0, candidates.len());
    while low < high {
        let middle = (4 * low).min(low.midpoint(high));
        if holds(candidates[middle])? {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    Ok(candidates.get(high).copied())
}

/// Compares the two stretches that have changed places after a timer, or among one thread's tasks. They
/// cannot be interleaved, so an object is named only if they have no other in common.
fn pair_of_stretches(
    failing: &ExecutionTrace,
    passing: &ExecutionTrace,
    fork: usize,
) -> Option<Pair> {
    let rest = |execution: &ExecutionTrace| {
        let is_told = |at: &usize| {
            let step = &execution.steps[*at];
            !step.is_minor() && !matches!(step.action, Action::Delay { .. })
        };
        Vec::from_iter((fork..execution.steps.len()).filter(is_told))
    };
    let (early, late) = (rest(failing), rest(passing));
    let n_alike = early.iter().zip(&late).take_while(|(a, b)| {
        failing.lineage(**a) == passing.lineage(**b)
            && failing.steps[**a].stack == passing.steps[**b].stack
    });
    let n_alike = n_alike.count();
    let (mut early, late) = (&early[n_alike..], &late[n_alike..]);
    let overtaken = passing.lineage(*late.first()?);
    // A task that is made to yield first waits.
    while failing.lineage(*early.first()?) == overtaken {
        early = &early[1..];
    }

    let until = |execution: &ExecutionTrace, steps: &[usize], lineage: u64| {
        let steps = steps.iter().copied().take(COMPARED_MAX);
        Vec::from_iter(steps.take_while(|step| execution.lineage(*step) != lineage))
    };
    let late = until(passing, late, failing.lineage(early[0]));
    let mut early = until(failing, early, overtaken);
    // A wait that has timed out has its result, whatever follows.
    let first = &failing.steps[early[0]];
    if first.action == Action::TimeOut && !first.touches.is_empty() {
        early.truncate(1);
    }
    let conflicts = conflicts(failing, &early, passing, &late);
    let object = |pair: &Pair| failing.steps[pair.early].object;
    match conflicts.split_first() {
        Some((first, rest)) if rest.iter().all(|it| object(it) == object(first)) => Some(*first),
        _ => Some(Pair::unrelated(early[0], late[0])),
    }
}

/// Returns the pairs of steps that do not commute, those of bookkeeping last.
fn conflicts(
    failing: &ExecutionTrace,
    early: &[usize],
    passing: &ExecutionTrace,
    late: &[usize],
) -> Vec<Pair> {
    // Two spawns share only the state of their runtime.
    let is_spawn = |step: &Step| matches!(step.action, Action::Spawn(_));
    let mut pairs = Vec::new();
    for &a in early {
        for &b in late {
            let (first, second) = (&failing.steps[a], &passing.steps[b]);
            if failing.lineage(a) != passing.lineage(b)
                && !is_spawn(first)
                && !is_spawn(second)
                && let Some(location) = first.conflict_with(second)
            {
                pairs.push(Pair {
                    early: a,
                    late: b,
                    location: Some(location),
                });
            }
        }
    }
    pairs.sort_by_key(|it| failing.steps[it.early].is_minor() || passing.steps[it.late].is_minor());
    pairs
}

/// Returns the step that stands for a turn.
fn main_step(execution: &ExecutionTrace, steps: &[usize]) -> Option<usize> {
    let steps = steps.iter().copied();
    let placed = steps.filter(|step| !execution.steps[*step].stack.is_empty());
    placed.min_by_key(|step| execution.steps[*step].is_minor())
}

/// Finds the late step in the failing execution, or else adds it.
pub(crate) fn locate(
    failing: &mut ExecutionTrace,
    passing: &ExecutionTrace,
    pair: Pair,
) -> Option<Race> {
    let Pair {
        early,
        late,
        location,
    } = pair;
    let wanted = &passing.steps[late];
    let lineage = passing.lineage(late);
    // Without a common object, only code of one crate can race, on plain memory. Anything else is the
    // distant effect of an executor's state.
    let [first, second] = [&failing.steps[early], wanted]
        .map(|step| step.stack.get(step.n_wrappers()).map(Frame::package));
    if lineage == failing.lineage(early) || (location.is_none() && first != second) {
        return None;
    }
    // The end of a task that nobody looks at only decides which worker is free.
    if location.is_none() && (failing.ends_task(early) || passing.ends_task(late)) {
        return None;
    }
    let is_alike = |execution: &ExecutionTrace, at: usize| {
        let step = &execution.steps[at];
        execution.lineage(at) == lineage
            && (&step.stack, &step.callee) == (&wanted.stack, &wanted.callee)
            && (!wanted.callee.method.is_empty() || step.action == wanted.action)
    };
    let n_earlier = (0..late).filter(|at| is_alike(passing, *at)).count();
    let mut alike = (0..failing.steps.len()).filter(|at| is_alike(failing, *at));
    let found = alike.nth(n_earlier).filter(|at| {
        let mut touches = failing.steps[*at].touches.iter();
        *at > early && location.is_none_or(|it| touches.any(|touch| touch.location == it))
    });

    if found.is_none() {
        let action = match wanted.action {
            Action::Spawn(other) => Action::Spawn(adopt(failing, &passing.participants[other])),
            Action::Join(other) => Action::Join(adopt(failing, &passing.participants[other])),
            action => action,
        };
        let participant = adopt(failing, &passing.participants[wanted.participant]);
        failing.steps.push(Step {
            participant,
            action,
            ..wanted.clone()
        });
    }
    Some(Race {
        early,
        late: found.unwrap_or(failing.steps.len() - 1),
        is_late_missing: found.is_none(),
        location,
    })
}

/// Returns the index of a participant of another execution.
fn adopt(execution: &mut ExecutionTrace, participant: &Participant) -> usize {
    let known = (execution.participants.iter()).position(|it| it.lineage == participant.lineage);
    known.unwrap_or_else(|| {
        execution.participants.push(Participant {
            actor: None,
            ..participant.clone()
        });
        execution.participants.len() - 1
    })
}

impl Race {
    /// Returns `true` if the test's own function races, and its assertion is the first to fail. Only the
    /// contract of the code under test says whether the test has looked at the wrong moment.
    pub(crate) fn is_observed_by_test(&self, execution: &ExecutionTrace) -> bool {
        let panic = execution
            .steps
            .iter()
            .find(|step| step.action == Action::Panic);
        [self.early, self.late]
            .iter()
            .any(|at| execution.steps[*at].participant == execution.test)
            && panic.is_some_and(|it| {
                it.participant == execution.test
                    && it.stack.iter().all(|frame| frame.code == Code::Test)
            })
    }

    /// Returns `true` if only test code could have assumed the order: it makes both steps and the first
    /// panic, neither participant has relied on other code to order them, and neither is interrupted in its use
    /// of the object, as in a lost update.
    pub(crate) fn is_assumed_by_test(&self, execution: &ExecutionTrace) -> bool {
        let is_test_code = |step: &Step| {
            !step.stack.is_empty() && step.stack.iter().all(|frame| frame.code == Code::Test)
        };
        let is_midway = |step: &Step| {
            let earlier = execution.steps[..self.early].iter().rev();
            let own = earlier.filter(|it| it.participant == step.participant && !it.is_minor());
            own.take(N_RECENT_STEPS).any(|it| {
                matches!(it.action, Action::Atomic { .. } | Action::Lock(_))
                    && it.object == step.object
            })
        };
        let is_spawned_by_test = |step: &Step| {
            let mut frames = execution.participants[step.participant].spawned_at.iter();
            frames.all(|frame| frame.code == Code::Test)
        };
        let (early, late) = (&execution.steps[self.early], &execution.steps[self.late]);
        let mut later = execution.steps[self.early..].iter();
        let panic = later.find(|step| step.action == Action::Panic);
        let is_racing = |participant: usize| {
            participant == early.participant || participant == late.participant
        };
        let mut since_spawn = (execution.steps.iter().take(self.late))
            .skip_while(|step| match step.action {
                Action::Spawn(child) => !is_racing(child),
                _ => {
                    !(execution.participants[step.participant].is_branch
                        && is_racing(step.participant))
                }
            })
            .filter(|step| is_racing(step.participant) && !step.is_minor());
        panic.is_some_and(is_test_code)
            && !since_spawn.any(|step| step.stack.iter().any(|it| it.code == Code::Tested))
            && [early, late].into_iter().all(is_test_code)
            && [early, late].into_iter().all(is_spawned_by_test)
            && !is_midway(late)
    }
}
