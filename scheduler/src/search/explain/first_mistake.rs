//! The way back from a failure's last chance to pass to its first mistake.
//!
//! Suppose that `reaper` reports the end of a job before `printer` has sent its output, and that a relay passes both
//! messages on. The test can still pass if the relay is quick, so its last chance is a race with the relay. To find
//! the mistake, the search follows the message back to its sender, and likewise each value to its writer. It holds
//! each step of that *chain* back, to see which step of another participant then comes first.
//!
//! That the test passes in this other order proves little, since any early change avoids a rare failure. So both
//! orders of the two steps are continued in the same ways. They are a mistake only if the failure keeps coming
//! back after one order, and hardly ever after the other.

use std::collections::{BTreeSet, VecDeque};

use super::race::{self, Pair};
use super::reruns::{Pass, Prefix, Reruns, Wanted};
use crate::search::base::notes::LimitReached;
use crate::search::trace::resolved::{Action, Step, Trace};

/// The number of steps of the chain that are held back.
const CANDIDATES_MAX: usize = 6;
/// The number of steps that the chain may have.
const CHAIN_MAX: usize = 60;
/// The number of steps within which a writer or a rival is looked for.
const NEAR_MAX: usize = 2_000;
/// The number of turns with a rival that are tried for one step.
const RIVALS_MAX: usize = 2;
/// The number of continuations that must fail after a mistake.
const FAILURES_MIN: usize = 2;
/// The number of further ones for each that fails in the other order, as by the same bug in a later round.
const FAILURES_FACTOR: usize = 3;

/// Returns the steps before `last_chance` that may be the first mistake, the latest first. `passing` is the
/// nearest pass, which has the rivals that the failure has not come to.
pub(super) fn candidates(failing: &Trace, passing: &Trace, last_chance: Pair) -> Vec<usize> {
    let has_rival = |at: usize| {
        let step = &failing.steps[at];
        [failing, passing].iter().any(|trace| {
            let later = (at + 1..trace.steps.len()).take(NEAR_MAX);
            let mut others = later.filter(|it| trace.lineage(*it) != failing.lineage(at));
            others.any(|it| {
                can_race(&trace.steps[it]) && step.conflict_with(&trace.steps[it]).is_some()
            })
        })
    };
    let chain = chain(failing, last_chance.early).into_iter();
    let earlier = chain.filter(|at| *at < last_chance.early && can_race(&failing.steps[*at]));
    let mut candidates = Vec::from_iter(earlier.filter(|at| has_rival(*at)).take(CANDIDATES_MAX));
    candidates.sort_unstable_by(|a, b| b.cmp(a));
    candidates
}

/// Returns the pair in which a step is a mistake, with the pass that has the other order.
pub(super) fn confirm(
    reruns: &mut impl Reruns,
    failing: &Trace,
    early: usize,
) -> Result<Option<(Pair, Pass)>, LimitReached> {
    let Some(turn) = failing
        .turns
        .iter()
        .find(|turn| turn.steps.contains(&early))
    else {
        return Ok(None);
    };
    let (decision, thread) = (turn.n_decided, turn.thread);
    let Some(pass) = reruns.find_pass(Wanted::HeldBack { decision, thread })? else {
        return Ok(None);
    };
    let Some(passing) = &pass.trace else {
        return Ok(None);
    };

    let turns = &passing.turns[passing.turn_after(decision)..];
    let meanwhile = turns.windows(2).take_while(|pair| pair[0].thread != thread);
    let rivals = meanwhile.filter_map(|pair| {
        let conflicts = race::conflicts(failing, &[early], passing, &pair[0].steps);
        let found = conflicts
            .into_iter()
            .find(|it| can_race(&passing.steps[it.late]))?;
        Some((found, [pair[0].n_decided, pair[1].n_decided]))
    });
    for (pair, [before, after]) in Vec::from_iter(rivals.take(RIVALS_MAX)) {
        let mut failures_at = |decision: u64| {
            reruns.count_failures(Prefix {
                n_decisions: decision - 1,
                then: thread,
            })
        };
        let n_failures = failures_at(before)?;
        if n_failures < FAILURES_MIN {
            break;
        }
        if n_failures >= FAILURES_MIN + FAILURES_FACTOR * failures_at(after)? {
            return Ok(Some((pair, pass)));
        }
    }
    Ok(None)
}

/// Returns the steps on which the last chance and the failure depend, the nearest first.
fn chain(trace: &Trace, last_chance: usize) -> Vec<usize> {
    let mut chain = Vec::new();
    let mut seen = BTreeSet::new();
    let mut queue = VecDeque::from([last_chance, trace.steps.len() - 1]);
    while let Some(at) = queue.pop_front().filter(|_| chain.len() < CHAIN_MAX) {
        if !seen.insert(at) {
            continue;
        }
        chain.push(at);
        let step = &trace.steps[at];
        let earlier = || {
            (0..at)
                .rev()
                .take(NEAR_MAX)
                .filter(|it| !trace.steps[*it].is_minor())
        };
        for touch in step.touches.iter().filter(|touch| !touch.is_rough) {
            let writes = |other: &usize| {
                let other = &trace.steps[*other];
                let mut touches = other.touches.iter();
                other.action != Action::Unlock
                    && touches.any(|it| it.changes && it.location == touch.location)
            };
            queue.extend(earlier().find(writes));
        }
        queue.extend(earlier().find(|it| trace.steps[*it].participant == step.participant));
    }
    chain
}

/// Returns `true` for a step whose result depends on its time. A wait has the same result whenever it begins.
fn can_race(step: &Step) -> bool {
    !step.is_minor()
        && matches!(
            step.action,
            Action::Call | Action::Atomic { .. } | Action::Lock(_) | Action::Use(_) | Action::Io(_)
        )
}
