//! The background threads and tasks of the code under test that panic after a fault.

use super::evidence::Evidence;
use super::record::Observation;
use crate::faults::{Fact, FactKind, FaultKind, Operation};
use crate::search::base::places::Origin;
use crate::search::executor::fault_verdict::{FaultNote, Harm, Victim};
use crate::search::executor::run::Ending;
use crate::shared::Actor;
use crate::trace::EntryKind;
use crate::trace_roles::{End, Use};

/// Returns `false` if the test's own failure shows that it has noticed something. After a cancel it
/// fails anyway, for want of the result.
pub(super) fn may_go_unnoticed(run: &Observation) -> bool {
    run.ending == Ending::Passed || run.has_injected(FaultKind::Cancel)
}

/// Returns an actor that has died unnoticed. Adds a note for each death that may have been noticed.
pub(super) fn find(evidence: &Evidence<'_>, notes: &mut Vec<FaultNote>) -> Option<Victim> {
    if !may_go_unnoticed(evidence.run) {
        return None;
    }
    let facts = evidence.final_state();
    let mut is_test_over = false;
    for (fact_idx, panic) in facts.iter().enumerate() {
        if !panic.kind.is_panic() {
            continue;
        }
        let origin = evidence.origin(&panic.stack);
        if panics_without_fault(evidence, origin.as_ref()) {
            continue;
        }
        if evidence.is_part_of_test(panic.actor)
            || origin.as_ref().is_some_and(|origin| origin.is_test_code)
        {
            is_test_over = true;
            continue;
        }
        // After the test, a task may panic only because it misses something that the test has dropped.
        is_test_over |= panic.kind == FactKind::PanickedInDrain;
        if is_test_over && !has_answered_cancelled_caller(evidence, panic) {
            continue;
        }
        let later = &facts[fact_idx + 1..];
        if is_caught(evidence, later) {
            continue;
        }

        let noun = if matches!(panic.actor, Actor::Task(_)) {
            "task"
        } else {
            "thread"
        };
        let place = origin.map(|origin| origin.place);
        if place.is_none()
            || may_be_expected(evidence.run)
            || may_be_supervised(evidence, panic, later)
        {
            notes.push(FaultNote {
                id: "background-panic",
                place,
                text: format!("a background {noun} panics"),
            });
        } else {
            return Some(Victim {
                harm: Harm::Died,
                actor: panic.actor,
                place,
                text: format!("a background {noun} died, and nobody noticed"),
            });
        }
    }
    None
}

/// Returns `true` if a death may be no bug. A test that tolerates faults passes even if it is told of
/// one, and the handler of a connection may end with it.
fn may_be_expected(run: &Observation) -> bool {
    run.is_tolerated
        || run.has_shrunk()
        || run
            .injected_faults
            .iter()
            .any(|injected_fault| injected_fault.point.operation == Operation::Reset)
}

/// Returns `true` if a panic directly follows a send whose receiver was dropped with the cancelled future.
fn has_answered_cancelled_caller(evidence: &Evidence<'_>, panic: &Fact) -> bool {
    let mut injected_faults = evidence.run.injected_faults.iter();
    let cancel =
        injected_faults.find(|injected_fault| injected_fault.fault.kind == FaultKind::Cancel);
    let (Some(history), Some(cancel)) = (evidence.history, cancel) else {
        return false;
    };
    let last_use = history.entries[..panic.site]
        .iter()
        .filter(|entry| Actor::of(entry.thread, entry.task) == panic.actor)
        .rfind(|entry| matches!(entry.kind, EntryKind::Used { .. } | EntryKind::Wait(_)));
    let Some(EntryKind::Used {
        usage: Use::Transfer(End::Sender),
        object,
        ..
    }) = last_use.map(|entry| entry.kind)
    else {
        return false;
    };
    // If the test's function has given up, its end may have dropped the receiver.
    let mut droppers = history.users(object, Use::Drop(End::Receiver));
    cancel.actor != evidence.main() && droppers.any(|(actor, _)| actor == cancel.actor)
}

fn panics_without_fault(evidence: &Evidence<'_>, origin: Option<&Origin>) -> bool {
    evidence.baseline.iter().any(|fact| {
        fact.kind == FactKind::Panicked && evidence.origin(&fact.stack).as_ref() == origin
    })
}

/// Returns `true` if the code under test catches a panic, given the facts after it.
fn is_caught(evidence: &Evidence<'_>, later: &[Fact]) -> bool {
    let Some(unwinding) = later.iter().find(|fact| fact.kind == FactKind::Unwinds) else {
        return false;
    };
    unwinding
        .stack
        .iter()
        .any(|callee| evidence.locations.function(*callee) == "std::panic::catch_unwind")
}

/// Returns `false` if the actor of a panic is known to be neither joined nor replaced. A join in a
/// destructor does not count, because it comes at the end and can tell nobody.
fn may_be_supervised(evidence: &Evidence<'_>, panic: &Fact, later: &[Fact]) -> bool {
    let (Some(history), Some(spawn)) = (evidence.history, evidence.spawn_site(panic.actor)) else {
        return true;
    };
    let join = match panic.actor {
        Actor::Thread(thread) => (FactKind::JoinedThread, thread as u64),
        _ => (FactKind::JoinedTask, spawn as u64),
    };
    if later
        .iter()
        .any(|fact| (fact.kind, fact.value) == join && !evidence.is_in_destructor(&fact.stack))
    {
        return true;
    }
    let origin = evidence.origin_of_site(spawn);
    let mut spawns = history.actors.values().filter_map(|life| life.spawn);
    spawns.any(|site| site >= panic.site && evidence.origin_of_site(site) == origin)
}
