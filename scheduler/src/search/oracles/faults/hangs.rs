//! The blame for a hang after a fault.
//!
//! A part of the test that is handed an error usually gives up, and the rest may wait for it for ever.
//! That says nothing about the code under test. So the waits are followed from the test's function, as
//! long as they are in test code, and only those that are found in the code under test are judged.

use std::collections::BTreeSet;

use super::evidence::Evidence;
use super::reset;
use crate::faults::{FactKind, FaultKind};
use crate::search::base::places::Place;
use crate::search::executor::fault_verdict::FaultNote;
use crate::search::trace::history::History;
use crate::shared::Actor;
use crate::trace::Object;
use crate::trace_roles::{End, Use};
use crate::waits::internal::{ActorStatus, Mode, Signal, Target};

/// The participant that a hang is due to.
pub(super) enum Blame {
    Code,
    Test,
    Unclear(FaultNote),
}

/// Judges a hang. `handed` has the parts of the test that are known to have been told of the fault.
pub(super) fn blame(evidence: &Evidence<'_>, mut handed: BTreeSet<Actor>) -> Blame {
    handed.extend(parts_that_gave_up(evidence));
    if handed.is_empty() {
        return Blame::Code;
    }
    let Some(history) = evidence.history else {
        return unclear(None);
    };

    let mut blame = Blame::Test;
    let mut pending = vec![evidence.main()];
    let mut seen = BTreeSet::new();
    while let Some(actor) = pending.pop() {
        if !seen.insert(actor) {
            continue;
        }
        let blockers = blockers(history, actor);
        for site in last_sites(history, actor) {
            match evidence.origin_of_site(site) {
                Some(origin) if origin.is_test_code => {}
                Some(_)
                    if blockers
                        .iter()
                        .any(|other| is_in_test_code(evidence, history, *other)) => {}
                Some(_) if is_owed_an_answer(evidence, history, &handed, actor, site) => {
                    return Blame::Code;
                }
                origin => blame = unclear(origin.map(|origin| origin.place)),
            }
        }
        pending.extend(blockers);
    }

    // A test may also wait for its parts through a channel or a flag, which shows no blocker.
    for actor in history.actors.keys().filter(|actor| !seen.contains(actor)) {
        if has_ended(history, *actor) || !evidence.is_part_of_test(*actor) {
            continue;
        }
        for site in last_sites(history, *actor) {
            if !is_in_failed_function(evidence, site) {
                continue;
            }
            if owes_result(evidence, history, &seen, *actor) {
                return Blame::Code;
            }
            blame = unclear(evidence.origin_of_site(site).map(|origin| origin.place));
        }
    }
    blame
}

/// Returns the channels on which an actor waits for a message in test code.
pub(super) fn channels_awaited_by_test(
    evidence: &Evidence<'_>,
    history: &History<'_>,
    actor: Actor,
) -> Vec<Object> {
    let mut channels = Vec::new();
    for wait in history.graph.waits_of(actor) {
        if let Target::Signal(channel, Signal::Message) = wait.target
            && evidence.is_site_in_test_code(wait.site)
        {
            channels.push(channel);
        }
    }
    channels
}

/// Returns `true` if one of the `waiters` collects the results of the loop that has spawned `actor`.
fn owes_result(
    evidence: &Evidence<'_>,
    history: &History<'_>,
    waiters: &BTreeSet<Actor>,
    actor: Actor,
) -> bool {
    for waiter in waiters {
        for channel in channels_awaited_by_test(evidence, history, *waiter) {
            let mut senders = history.users(channel, Use::Transfer(End::Sender));
            if senders.any(|(sender, site)| {
                are_siblings(history, sender, actor) && evidence.is_site_in_test_code(site)
            }) {
                return true;
            }
        }
    }
    false
}

fn unclear(place: Option<Place>) -> Blame {
    Blame::Unclear(FaultNote {
        id: "doubtful-hang",
        place,
        text: "the test never ends, perhaps only because a part of it gave up".to_owned(),
    })
}

/// Returns the parts of the test that have panicked after a fault, or have ended at an error.
fn parts_that_gave_up(evidence: &Evidence<'_>) -> Vec<Actor> {
    let facts = evidence.final_state();
    let mut parts = Vec::new();
    for panic in facts.iter().filter(|fact| fact.kind == FactKind::Panicked) {
        let is_in_test = evidence
            .origin(&panic.stack)
            .is_some_and(|origin| origin.is_test_code);
        if is_in_test || evidence.is_part_of_test(panic.actor) {
            parts.push(panic.actor);
        }
    }
    let (Some(history), Some(first)) = (evidence.history, facts.first()) else {
        return parts;
    };
    for (actor, life) in &history.actors {
        let has_error = life.passed_error.is_some_and(|site| site >= first.site);
        if has_error && has_ended(history, *actor) && evidence.is_part_of_test(*actor) {
            parts.push(*actor);
        }
    }
    parts
}

/// Returns `true` if a wait in the code under test should end, although parts of the test gave up.
fn is_owed_an_answer(
    evidence: &Evidence<'_>,
    history: &History<'_>,
    handed: &BTreeSet<Actor>,
    actor: Actor,
    site: usize,
) -> bool {
    if !evidence.is_part_of_test(actor) {
        return false;
    }
    // A test that unwinds skips the calls that would have stopped the threads that are left.
    if history.actors[&actor].panic.is_some() {
        return history.actors.iter().all(|(other, life)| {
            *other == actor
                || has_ended(history, *other)
                || life
                    .step
                    .and_then(|site| evidence.origin_of_site(site))
                    .is_none()
        });
    }
    // Permits may stand for messages, but a lock is owed to its next taker.
    let waits = history.graph.waits_of(actor);
    if waits
        .iter()
        .any(|wait| matches!(wait.target, Target::Lock(_, mode) if mode != Mode::Permit))
    {
        return true;
    }
    // The only part that saw an error has gone on, so nobody has given up.
    if handed.iter().eq([&actor]) && !evidence.run.has_injected(FaultKind::Cancel) {
        return true;
    }
    if reset::has_only_lost_server(evidence, history, handed, actor) {
        return true;
    }

    // A consumer needs its producer, but two callers of one function do not need each other.
    // Nor do the threads or tasks that one loop has spawned.
    is_in_failed_function(evidence, site)
        || handed
            .iter()
            .any(|other| *other != actor && are_siblings(history, *other, actor))
}

/// Returns `true` if test code has reached a site through the function in which a fault was injected.
fn is_in_failed_function(evidence: &Evidence<'_>, site: usize) -> bool {
    let entry = entry_function(evidence, &evidence.stack_of_site(site));
    let injected_faults = evidence.run.injected_faults.iter();
    entry.is_some()
        && injected_faults
            .filter(|injected_fault| !injected_fault.fault.kind.is_lasting())
            .any(|injected_fault| entry == entry_function(evidence, &injected_fault.point.stack))
}

/// Returns `true` if the same calls have spawned both actors.
fn are_siblings(history: &History<'_>, first: Actor, second: Actor) -> bool {
    let spawn = |actor| Some(history.entries[history.actors.get(&actor)?.spawn?].calls);
    spawn(first).is_some() && spawn(first) == spawn(second)
}

/// Returns the function of the code under test that test code has called.
fn entry_function<'a>(evidence: &Evidence<'a>, stack: &[usize]) -> Option<&'a str> {
    let mut entry = None;
    for call in stack {
        match evidence.origin(&[*call]) {
            Some(origin) if origin.is_test_code => {
                return Some(evidence.locations.function(entry?));
            }
            Some(_) => entry = Some(*call),
            None => {}
        }
    }
    None
}

fn is_in_test_code(evidence: &Evidence<'_>, history: &History<'_>, actor: Actor) -> bool {
    last_sites(history, actor)
        .into_iter()
        .filter_map(|site| evidence.origin_of_site(site))
        .any(|origin| origin.is_test_code)
}

/// Returns the sites of an actor's waits, or that of its last step if it spins.
fn last_sites(history: &History<'_>, actor: Actor) -> Vec<usize> {
    match history.actors.get(&actor) {
        Some(life) if life.waits.is_empty() => Vec::from_iter(life.step),
        Some(life) => life.waits.clone(),
        None => Vec::new(),
    }
}

/// Returns the living actors that an actor joins, or whose locks it waits for.
fn blockers(history: &History<'_>, actor: Actor) -> Vec<Actor> {
    let waits = history.graph.waits_of(actor).iter();
    waits
        .flat_map(|wait| history.graph.edges(wait))
        .map(|edge| edge.blocker)
        .filter(|blocker| !has_ended(history, *blocker))
        .collect()
}

fn has_ended(history: &History<'_>, actor: Actor) -> bool {
    matches!(history.graph.status(actor), ActorStatus::Ended(_))
}
