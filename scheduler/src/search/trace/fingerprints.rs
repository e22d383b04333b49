//! The fingerprints of a failure, by which `interlock-accepted.toml` knows it again. Users commit them, so they must not
//! change.
//!
//! A failure has one for each statement that panics or waits for ever, and is accepted if all of them are. So the
//! combinations that one bug shows under different schedules need no entries of their own.

use std::collections::BTreeSet;

use super::signature::Kind;
use super::steps::{Row, StepKind};
use crate::failure_text::bare_statement;
use crate::hash::hash_of;
use crate::search::base::places::{Place, Places};
use crate::search::executor::run::Run;
use crate::search::executor::symptom::Symptom;
use crate::shared::Actor;

/// The number of an actor's last steps in which its loop is sought.
const LOOP_STEPS_MAX: usize = 64;

/// Returns the fingerprints of a failure. Those of a hang need its `rows`. `silent_panics` are those that a hook has kept
/// from the output.
pub(crate) fn fingerprints(
    places: &Places<'_>,
    (kind, run): (Kind, &Run),
    symptom: &Symptom,
    rows: &[Row],
    silent_panics: &[Place],
) -> BTreeSet<u32> {
    let code_at = |(file, line): &Place| bare_statement(&places.source(file)?, *line as usize);
    let code_of = |rows: Vec<&Row>| {
        BTreeSet::from_iter(rows.iter().filter_map(|row| code_at(&row.call.place)))
    };
    let mut texts = match (kind, run.violation()) {
        (_, Some((violation, _))) => {
            let operation = run.scenario().calls()[violation.call_idx].operation;
            BTreeSet::from([operation.0.to_string()])
        }
        (Kind::Exit | Kind::Signal, _) => BTreeSet::new(),
        // The same statements can form another cycle.
        (Kind::Cycle, _) => BTreeSet::from([code_of(in_cycle(rows)).into_iter().collect()]),
        (Kind::Wait | Kind::Livelock, _) => code_of(last_steps(run.main_waiter(), rows)),
        (Kind::Victim, _) => {
            let place = run.victim().and_then(|victim| victim.place.as_ref());
            place.and_then(code_at).into_iter().collect()
        }
    };
    texts.extend(silent_panics.iter().filter_map(code_at));
    let mut all = BTreeSet::from_iter(texts.iter().map(|text| hash_of(kind as u64, text)));
    all.extend(symptom.fingerprints(|file| places.source(file)));
    if all.is_empty() {
        all.insert(hash_of(kind as u64, ""));
    }
    all
}

/// Returns the waits of those who hold what another waits for. The bystanders vary with the schedule.
pub(super) fn in_cycle(rows: &[Row]) -> Vec<&Row> {
    let stuck = rows.iter().filter(|row| row.kind == StepKind::Stuck);
    let holds = stuck.clone().flat_map(|row| &row.holders);
    let holders = BTreeSet::from_iter(holds.map(|hold| hold.holder));
    stuck.filter(|row| holders.contains(&row.actor)).collect()
}

/// Returns the test's wait, and the waits and loops to which that leads through joins and locks. If it names nobody, as
/// the end of a scope or of a `JoinSet` does, it may be for anybody.
fn last_steps(test: Actor, rows: &[Row]) -> Vec<&Row> {
    let last = Vec::from_iter(rows.iter().filter(|row| row.kind.is_final()));
    let awaited = |row: &Row| {
        let actors = row.holders.iter().map(|hold| hold.holder).chain(row.joins);
        Vec::from_iter(actors.filter(|actor| last.iter().any(|it| it.actor == *actor)))
    };
    let mut chain = vec![test];
    let mut n_followed = 0;
    while let Some(&actor) = chain.get(n_followed) {
        n_followed += 1;
        let waits = last.iter().filter(|row| row.actor == actor);
        for next in waits.flat_map(|row| awaited(row)) {
            if !chain.contains(&next) {
                chain.push(next);
            }
        }
    }

    // An actor that ticks beside a wait for a message is most often a bystander.
    let awaits_object = (last.iter()).any(|it| it.actor == test && it.call.object_kind.is_some());
    let mut steps = Vec::new();
    for &row in &last {
        let is_looping = row.kind == StepKind::Unfinished || row.is_timed;
        let may_be_awaited = chain.len() == 1 && !(is_looping && awaits_object);
        let is_end = (chain.contains(&row.actor) || may_be_awaited) && awaited(row).is_empty();
        if row.actor != test && !is_end {
            continue;
        }
        let repeated = match is_looping {
            true => loop_of(row.actor, rows),
            false => Vec::new(),
        };
        steps.extend(repeated.is_empty().then_some(row));
        steps.extend(repeated);
    }
    steps
}

/// Returns the steps that an actor keeps repeating, of which any may be its last.
fn loop_of(actor: Actor, rows: &[Row]) -> Vec<&Row> {
    let own = (rows.iter().rev()).filter(|row| row.actor == actor && !row.kind.is_final());
    let own = Vec::from_iter(own.take(LOOP_STEPS_MAX));
    let is_alike = |a: &Row, b: &Row| a.kind == b.kind && a.call.place == b.call.place;
    let has_period = |n: &usize| (0..*n).all(|at| is_alike(own[at], own[at + n]));
    // One round may itself repeat a line.
    let period = (1..=own.len() / 2).rfind(has_period);
    own[..period.unwrap_or(0)].to_vec()
}
