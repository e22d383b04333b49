//! A failure's last chance to pass: the decision at which it departs from the nearest passing schedule.
//!
//! If some continuation passes after the first 40 of a failure's 100 decisions, that pass may well agree with the
//! failure up to decision 55. The search goes on from there in growing strides, and then bisects. It ends at a
//! decision after which no continuation passes any more.

use std::collections::BTreeMap;

use super::reruns::Tried;
use crate::search::base::notes::LimitReached;
use crate::search::executor::run::Run;
use crate::search::oracles::{Oracle, faults};
use crate::search::trace::steps::{Row, Rows};
use crate::shared::{Actor, Choice};

/// The first difference between the rows of a failing and of a passing execution.
pub(crate) struct Divergence {
    /// The index of the failing execution's first row that differs.
    pub(crate) row: usize,
    /// The row that the passing execution has there.
    pub(crate) overtaken: Row,
}

/// The passing execution that agrees longest with a failing one.
#[derive(Clone)]
pub(crate) struct Nearest {
    pub(crate) run: Run,
    /// The number and the kind of the first decision that differs.
    pub(crate) decision: u64,
    pub(crate) kind: Choice,
}

/// Looks for a failure's last chance to pass, by bisection. It is not before the `known` one.
/// `pass` returns a pass that follows a number of the failure's decisions.
pub(super) fn nearest(
    failed: &Run,
    known: Option<Nearest>,
    mut pass: impl FnMut(u64, Tried) -> Result<Option<Run>, LimitReached>,
) -> Result<Option<Nearest>, LimitReached> {
    let mut pass_after = |n_decisions: u64, tried: Tried| {
        let passing = pass(n_decisions, tried)?;
        let nearest = passing.and_then(|run| Nearest::new(run, failed));
        // An earlier difference means that the test depends on more than its schedule.
        Ok(nearest.filter(|nearest| nearest.decision > n_decisions))
    };

    let before_last = failed.deviations().last().map_or(0, |last| last.number - 1);
    let mut found = known;
    if found.is_none() {
        found = pass_after(before_last, Tried::All)?;
    }
    if found.is_none() && before_last > 0 {
        found = pass_after(0, Tried::All)?;
    }
    let mut best = None;
    while let Some(mut nearest) = found {
        // The last chance is usually near the last one found.
        let (mut stride, mut too_late) = (0, failed.outcome.n_decided);
        while nearest.decision < too_late {
            let n_decisions = (nearest.decision + stride).min(nearest.decision.midpoint(too_late));
            stride = too_late.min(4 * stride + 3);
            match pass_after(n_decisions, Tried::Likeliest)? {
                Some(nearer) => nearest = nearer,
                None => too_late = n_decisions,
            }
        }
        let tried = if too_late == nearest.decision {
            Tried::Others
        } else {
            Tried::All
        };
        found = pass_after(nearest.decision, tried)?;
        best = Some(nearest);
    }
    Ok(best)
}

impl Nearest {
    fn new(mut run: Run, failed: &Run) -> Option<Nearest> {
        let (passing, failing) = (run.deviations(), failed.deviations());
        let pairs = passing.iter().zip(&failing);
        let n_same = pairs
            .take_while(|(a, b)| (a.number, a.value) == (b.number, b.value))
            .count();
        let candidates = passing.get(n_same).into_iter().chain(failing.get(n_same));
        let first = candidates.min_by_key(|decision| decision.number)?;
        run.schedule.plan.focus = first.number;
        Some(Nearest {
            run,
            decision: first.number,
            kind: first.key.kind,
        })
    }
}

/// Compares the rows of the failure that was recorded last with those of a passing schedule.
pub(crate) fn compare(
    oracle: &mut Oracle<'_>,
    nearest: &Nearest,
    failing: &[Row],
) -> Option<Divergence> {
    let run = oracle
        .record_focus(&nearest.run.schedule)
        .filter(|run| run.ending == nearest.run.ending)?;
    let focus = run.outcome.focus;
    let mut passing = Rows::of_last_execution(&mut oracle.runs, faults::describe).rows;
    passing.retain(|row| row.event > focus && row.actor != Actor::Clock);
    let first = failing.partition_point(|row| row.event <= focus);

    let (before, after) = failing.split_at(first);
    match_tasks(&mut passing, before, after);
    let n_alike = after
        .iter()
        .zip(&passing)
        .take_while(|(a, b)| a.actor == b.actor && a.call.is_at(&b.call))
        .count();
    let overtaken = passing.into_iter().nth(n_alike)?;
    let row = first + n_alike;
    (row < failing.len()).then_some(Divergence { row, overtaken })
}

/// Gives the tasks of a passing execution their numbers in the failing one. A task is numbered by its
/// first poll, but its address stays.
fn match_tasks(passing: &mut [Row], before: &[Row], after: &[Row]) {
    let mut candidates = Vec::from_iter(after.iter().chain(before.iter().rev()));
    candidates.retain(|row| matches!(row.actor, Actor::Task(_)));
    let mut matched = BTreeMap::new();
    for row in passing.iter_mut().filter(|row| row.header != 0) {
        let unmatched = Actor::Task(usize::MAX - matched.len());
        row.actor = *matched.entry(row.actor).or_insert_with(|| {
            let actor = candidates
                .iter()
                .find(|other| other.header == row.header)
                .or_else(|| {
                    candidates
                        .iter()
                        .find(|other| other.call.place == row.call.place)
                })
                .map_or(unmatched, |other| other.actor);
            candidates.retain(|other| other.actor != actor);
            actor
        });
    }
}
