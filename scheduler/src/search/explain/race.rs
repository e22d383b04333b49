//! The two steps whose order decides a failure at its last chance to pass.
//!
//! The *early* step is the one that the failure takes there. The nearest pass runs other threads first. A bisection
//! moves the early step back through their turns, to the *late* step: just before it no continuation passes, and just
//! after it one does. If two threads each load and store a counter, the early step is the second load. It does
//! harm up to the first thread's store, which is so the late step. Compare Choi and Zeller, "Isolating
//! failure-inducing thread schedules" (2002).

use super::reruns::{Pass, Prefix, Reruns, Tried};
use crate::search::base::notes::LimitReached;
use crate::search::trace::frames::{Code, Frame};
use crate::search::trace::resolved::{Action, Participant, Step, Trace, Turn};
use crate::shared::Choice;
use crate::trace::{Awaited, Object};

/// The number of steps that are compared after a change in the order of one thread's tasks.
const COMPARED_MAX: usize = 1_000;
/// The number of a participant's last steps whose objects it is still using.
const N_RECENT_STEPS: usize = 3;

/// Two steps of a failure's execution, in whose other order the test has passed.
#[derive(Clone, Copy, Debug)]
pub(super) struct Race {
    pub(super) early: usize,
    pub(super) late: usize,
    /// A location that both use.
    pub(super) location: Option<Object>,
    /// The step with which the late participant has begun an update that the early step interrupts.
    pub(super) first_end: Option<usize>,
    /// `true` if the other order was only run until it was well past the failure.
    pub(super) is_endless: bool,
}

/// A step of the failing execution, a step of the passing one, and a location that both use.
#[derive(Clone, Copy)]
pub(super) struct Pair {
    pub(super) early: usize,
    pub(super) late: usize,
    pub(super) location: Option<Object>,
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

pub(super) fn find(
    reruns: &mut impl Reruns,
    failing: &Trace,
    nearest: &Pass,
) -> Result<Option<Pair>, LimitReached> {
    let Some(passing) = &nearest.trace else {
        return Ok(None);
    };
    let first_turn = passing.turn_after(nearest.decision);
    // The turn before is the same in both, at least up to the decision.
    let before = passing.turns.get(first_turn.saturating_sub(1));
    let fork = before.map_or(0, |turn| turn.steps[0]);
    match nearest.kind {
        Choice::Run => pair_of_turns(reruns, failing, passing, nearest.decision),
        _ => Ok(pair_of_stretches(failing, passing, fork)),
    }
}

fn pair_of_turns(
    reruns: &mut impl Reruns,
    failing: &Trace,
    passing: &Trace,
    decision: u64,
) -> Result<Option<Pair>, LimitReached> {
    let Some(early) = failing.turns.get(failing.turn_after(decision)) else {
        return Ok(None);
    };
    let others = passing.turns[passing.turn_after(decision)..].iter();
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
            n_decisions: others[turn + 1].n_decided - 1,
            then: early.thread,
        };
        reruns.can_pass(prefix, tried)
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

fn waits_for_lock(trace: &Trace, turn: &Turn) -> bool {
    let last = turn.steps.last().map(|at| trace.steps[*at].action);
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
fn pair_of_stretches(failing: &Trace, passing: &Trace, fork: usize) -> Option<Pair> {
    let rest = |trace: &Trace| {
        let is_told = |at: &usize| {
            let step = &trace.steps[*at];
            !step.is_minor() && !matches!(step.action, Action::Delay { .. })
        };
        Vec::from_iter((fork..trace.steps.len()).filter(is_told))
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

    let until = |trace: &Trace, steps: &[usize], lineage: u64| {
        let steps = steps.iter().copied().take(COMPARED_MAX);
        Vec::from_iter(steps.take_while(|step| trace.lineage(*step) != lineage))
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
pub(super) fn conflicts(
    failing: &Trace,
    early: &[usize],
    passing: &Trace,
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
fn main_step(trace: &Trace, steps: &[usize]) -> Option<usize> {
    let steps = steps.iter().copied();
    let placed = steps.filter(|step| !trace.steps[*step].stack.is_empty());
    placed.min_by_key(|step| trace.steps[*step].is_minor())
}

/// Finds the late step in the failing execution, or else adds it.
pub(super) fn locate(failing: &mut Trace, passing: &Trace, pair: Pair) -> Option<Race> {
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
    let found = counterpart(failing, passing, late).filter(|at| {
        let mut touches = failing.steps[*at].touches.iter();
        *at > early && location.is_none_or(|it| touches.any(|touch| touch.location == it))
    });
    Some(Race {
        early,
        late: found.unwrap_or_else(|| adopt_step(failing, passing, late)),
        location,
        first_end: None,
        is_endless: false,
    })
}

/// Returns the step of a failure in which the same participant makes the same call as in a step of a pass, for the
/// same time.
pub(super) fn counterpart(failing: &Trace, passing: &Trace, step: usize) -> Option<usize> {
    let wanted = &passing.steps[step];
    let is_alike = |trace: &Trace, at: usize| {
        let other = &trace.steps[at];
        trace.lineage(at) == passing.lineage(step)
            && (&other.stack, &other.callee) == (&wanted.stack, &wanted.callee)
            && (!wanted.callee.method.is_empty() || other.action == wanted.action)
    };
    let n_earlier = (0..step).filter(|at| is_alike(passing, *at)).count();
    let mut alike = (0..failing.steps.len()).filter(|at| is_alike(failing, *at));
    alike.nth(n_earlier)
}

/// Appends a step of a pass to a failure, as a missing one, and returns its index.
pub(super) fn adopt_step(failing: &mut Trace, passing: &Trace, step: usize) -> usize {
    let wanted = &passing.steps[step];
    let action = match wanted.action {
        Action::Spawn(other) => Action::Spawn(adopt(failing, &passing.participants[other])),
        Action::Join(other) => Action::Join(adopt(failing, &passing.participants[other])),
        action => action,
    };
    let participant = adopt(failing, &passing.participants[wanted.participant]);
    failing.steps.push(Step {
        participant,
        action,
        is_missing: true,
        ..wanted.clone()
    });
    failing.steps.len() - 1
}

/// Returns the index of a participant of another execution.
fn adopt(trace: &mut Trace, participant: &Participant) -> usize {
    let known = (trace.participants.iter()).position(|it| it.lineage == participant.lineage);
    known.unwrap_or_else(|| {
        trace.participants.push(Participant {
            actor: None,
            ..participant.clone()
        });
        trace.participants.len() - 1
    })
}

impl Race {
    /// Returns `true` if the test's own function races, and its assertion is the first to fail. Only the
    /// contract of the code under test says whether the test has looked at the wrong moment.
    pub(super) fn is_observed_by_test(&self, trace: &Trace) -> bool {
        let panic = trace.steps.iter().find(|step| step.action == Action::Panic);
        [self.early, self.late]
            .iter()
            .any(|at| trace.steps[*at].participant == trace.test)
            && panic.is_some_and(|it| {
                it.participant == trace.test
                    && it.stack.iter().all(|frame| frame.code == Code::Test)
            })
    }

    /// Returns `true` if only test code could have assumed the order: it makes both steps and the first
    /// panic, neither participant has relied on other code to order them, and neither is interrupted in its use
    /// of the object, as in a lost update.
    pub(super) fn is_assumed_by_test(&self, trace: &Trace) -> bool {
        let is_test_code = |step: &Step| {
            !step.stack.is_empty() && step.stack.iter().all(|frame| frame.code == Code::Test)
        };
        let is_midway = |step: &Step| {
            let earlier = trace.steps[..self.early].iter().rev();
            let own = earlier.filter(|it| it.participant == step.participant && !it.is_minor());
            own.take(N_RECENT_STEPS).any(|it| {
                matches!(it.action, Action::Atomic { .. } | Action::Lock(_))
                    && it.object == step.object
            })
        };
        let is_spawned_by_test = |step: &Step| {
            let mut frames = trace.participants[step.participant].spawned_at.iter();
            frames.all(|frame| frame.code == Code::Test)
        };
        let (early, late) = (&trace.steps[self.early], &trace.steps[self.late]);
        let mut later = trace.steps[self.early..].iter();
        let panic = later.find(|step| step.action == Action::Panic);
        let is_racing = |participant: usize| {
            participant == early.participant || participant == late.participant
        };
        let mut since_spawn = (trace.steps.iter().take(self.late))
            .skip_while(|step| match step.action {
                Action::Spawn(child) => !is_racing(child),
                _ => {
                    !(trace.participants[step.participant].is_branch && is_racing(step.participant))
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
