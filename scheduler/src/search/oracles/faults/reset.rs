//! The calls that must return although their connection is reset.

use std::collections::BTreeSet;

use super::evidence::Evidence;
use crate::faults::{FactKind, Operation};
use crate::search::executor::run::Ending;
use crate::search::trace::history::History;
use crate::shared::Actor;
use crate::waits::internal::{Mode, Target};

/// Returns `true` if any part of the test [awaits an answer](awaits_answer).
pub(super) fn has_unanswered_call(evidence: &Evidence<'_>) -> bool {
    evidence.history.is_some_and(|history| {
        let mut actors = history.actors.keys();
        actors.any(|actor| awaits_answer(evidence, history, *actor))
    })
}

/// Returns `true` if an actor awaits an answer after a reset, and of the other parts of the test only its
/// mock server gave up. A real server could not answer on that connection either.
///
/// Another client is different: if a publisher gives up, a subscriber rightly waits for ever.
pub(super) fn has_only_lost_server(
    evidence: &Evidence<'_>,
    history: &History<'_>,
    gave_up: &BTreeSet<Actor>,
    actor: Actor,
) -> bool {
    let mut injected_faults = evidence.run.injected_faults.iter();
    let mut others = gave_up.iter().filter(|other| **other != actor);
    injected_faults.any(|injected_fault| injected_fault.point.operation == Operation::Reset)
        && awaits_answer(evidence, history, actor)
        && others.all(|other| is_mock_server(evidence, history, *other))
}

/// Returns `true` if a part of the test serves a connection that test code has accepted.
fn is_mock_server(evidence: &Evidence<'_>, history: &History<'_>, part: Actor) -> bool {
    let mut accepts = (evidence.run.facts.iter())
        .filter(|fact| fact.kind == FactKind::Accepts && !evidence.has_tested_code(&fact.stack));
    let actor_at =
        |site: usize| Actor::of(history.entries[site].thread, history.entries[site].task);
    let spawner = evidence.spawn_site(part).map(actor_at);
    accepts.any(|accept| {
        if accept.actor != evidence.main() {
            return part == accept.actor || spawner == Some(accept.actor);
        }
        // The test's function spawns the clients too, but those call the code under test.
        let mut sites = (0..history.entries.len()).filter(|site| actor_at(*site) == part);
        !sites.any(|site| evidence.has_tested_code(&evidence.stack_of_site(site)))
    })
}

/// Returns `true` if an actor is stuck in the test's call of the code under test, and that call has sent
/// a request or waits for a lock.
fn awaits_answer(evidence: &Evidence<'_>, history: &History<'_>, actor: Actor) -> bool {
    let life = &history.actors[&actor];
    let site = match life.waits.first() {
        None if evidence.run.ending == Ending::Steps && actor == evidence.main() => life.step,
        wait => wait.copied(),
    };
    let Some(call) = site.and_then(|site| call_by_test(evidence, &evidence.stack_of_site(site)))
    else {
        return false;
    };

    let mut requests = Vec::from_iter(life.send.map(|site| evidence.stack_of_site(site)));
    for fact in &evidence.run.facts {
        if fact.kind == FactKind::Sent && fact.actor == actor {
            requests.push(fact.stack);
        }
    }
    let mut waits = history.graph.waits_of(actor).iter();
    requests.iter().any(|request| request.contains(&call))
        || waits.any(|wait| matches!(wait.target, Target::Lock(_, mode) if mode != Mode::Permit))
}

/// Returns the call by which test code has entered the code under test, if a stack ends in the latter.
fn call_by_test(evidence: &Evidence<'_>, stack: &[usize]) -> Option<usize> {
    if evidence.origin(stack)?.is_test_code {
        return None;
    }
    stack.iter().copied().find(|call| {
        let origin = evidence.origin(&[*call]);
        origin.is_some_and(|origin| origin.is_test_code)
    })
}
