//! The rules for faults of the kind `io`. They go by the fate of the injected error, which
//! `execution/io_errors.rs` follows.

use super::evidence::Evidence;
use super::{Rules, hangs, reset};
use crate::faults::{Fact, FactKind, FaultKind, InjectedFault, Operation, Point};
use crate::search::base::places::{Locations, Place};
use crate::search::executor::fault_verdict::{FaultNote, Harm, Victim};
use crate::search::executor::run::Ending;
use crate::shared::Actor;
use crate::sys;
use crate::trace_roles::{End, Use};

const DROPS: [FactKind; 4] = [
    FactKind::ErrorDropped,
    FactKind::ErrorLostInBuffer,
    FactKind::ErrorNeverJoined,
    FactKind::ErrorReturnedDetached,
];

/// The prefixes of the paths of the functions that put an error into a panic's message: `unwrap` and
/// `expect` of a `Result`, and `panic!`. A plain assertion calls others.
const PANICS_WITH_ERROR: [&str; 3] = [
    "core::result::",
    "core::panicking::panic_fmt",
    "core::panicking::panic_display",
];

pub(super) struct Io;

impl Rules for Io {
    fn describe(&self, injected_fault: &InjectedFault) -> String {
        let operation = injected_fault.point.operation;
        let (_, error) = error_of(injected_fault);
        match operation {
            Operation::Reset => "a connection is reset".to_owned(),
            Operation::Accept => format!("an `accept` fails with {error}"),
            Operation::ShortWrite => {
                format!("a write is cut short, and the next fails with {error}")
            }
            Operation::Truncate => format!("a change of a file's length fails with {error}"),
            _ => format!("a {} fails with {error}", operation.kind_and_id().1),
        }
    }

    fn is_worth_trying(&self, locations: &Locations, point: &Point) -> bool {
        let origin = locations.origin(&point.stack);
        origin.is_some_and(|origin| !origin.is_test_code)
    }

    /// Only the trace says whether the test has spawned the actor whose result was dropped.
    fn needs_trace(&self, facts: &[Fact]) -> bool {
        facts.iter().any(is_dropped_result)
    }

    fn handed_to(&self, evidence: &Evidence<'_>) -> Vec<Actor> {
        let facts = evidence.final_state().iter();
        let mut handed = Vec::from_iter(facts.filter_map(|fact| recipient(evidence, fact)));
        handed.extend(parts_that_panic_at_text(evidence));
        if has_received_text(evidence) {
            handed.push(evidence.main());
        }
        handed
    }

    /// A reset loses the messages that are under way, and a test may wait for one for ever. Nor need a
    /// test's server accept a second connection.
    fn excuses_hang(&self, evidence: &Evidence<'_>) -> bool {
        operation(evidence) == Some(Operation::Reset)
            && !evidence.run.is_tolerated
            && (first(evidence, FactKind::Retried).is_some()
                || !reset::has_unanswered_call(evidence))
    }

    fn victim(&self, evidence: &Evidence<'_>) -> Option<Victim> {
        // The handler of a connection is meant to end with it.
        if operation(evidence)? == Operation::Reset
            || !passes_unaware(evidence)
            || is_reported(evidence)
            || !self.handed_to(evidence).is_empty()
        {
            return None;
        }
        // A test that ends at once may only have left out the call that joins.
        let death = first(evidence, FactKind::ErrorReturnedDetached).or_else(|| {
            first(evidence, FactKind::ErrorNeverJoined).and(first(evidence, FactKind::Outlived))
        })?;
        let spawner = evidence.origin_of_site(evidence.spawn_site(death.actor)?)?;
        if spawner.is_test_code {
            return None;
        }
        let noun = if matches!(death.actor, Actor::Task(_)) {
            "task"
        } else {
            "thread"
        };
        let (file, line) = spawner.place;
        Some(Victim {
            harm: Harm::Died,
            actor: death.actor,
            place: place_of_failed_call(evidence),
            text: format!(
                "a background {noun}, spawned at {file}:{line}, ended with an error that nobody read"
            ),
        })
    }

    fn notes(&self, evidence: &Evidence<'_>) -> Vec<FaultNote> {
        if !self.handed_to(evidence).is_empty() {
            return Vec::new();
        }
        // Code that drops the error of a socket and goes on is right.
        let (id, text) = match operation(evidence) {
            Some(Operation::Reset)
                if evidence.run.ending.is_hang() && self.excuses_hang(evidence) =>
            {
                (
                    "doubtful-hang",
                    "the test never ends, perhaps only because a message is lost",
                )
            }
            Some(Operation::Accept)
                if evidence.run.ending != Ending::Passed
                    && first(evidence, FactKind::Retried).is_none() =>
            {
                (
                    "stopped-accepting",
                    "no `accept` follows the one that failed",
                )
            }
            Some(Operation::Reset | Operation::Accept) | None => return Vec::new(),
            Some(_) => return Vec::from_iter(lost_error(evidence)),
        };
        vec![FaultNote {
            id,
            place: place_of_failed_call(evidence),
            text: text.to_owned(),
        }]
    }
}

/// Returns the part of the test that a fact shows to have had the error.
fn recipient(evidence: &Evidence<'_>, fact: &Fact) -> Option<Actor> {
    let actor = match fact.kind {
        FactKind::ErrorFormatted | FactKind::ErrorDropped => {
            let origin = evidence.origin(&fact.stack);
            // The harness prints the error that a test returns.
            let is_test =
                origin.map_or(fact.actor == evidence.main(), |origin| origin.is_test_code);
            return is_test.then_some(fact.actor);
        }
        FactKind::ErrorReturnedDetached => fact.actor,
        FactKind::ErrorNeverJoined if evidence.origin(&fact.stack)?.is_test_code => {
            first(evidence, FactKind::CallFailed)?.actor
        }
        _ => return None,
    };
    (actor != evidence.main() && evidence.is_part_of_test(actor)).then_some(actor)
}

/// Returns `true` if the test still waits on a channel through which it was sent the error as text.
fn has_received_text(evidence: &Evidence<'_>) -> bool {
    // After a text that went to a log, the next message may be about something else.
    let Some(history) = evidence
        .history
        .filter(|_| !has_reached_log_macro(evidence))
    else {
        return false;
    };
    let facts = evidence.final_state();
    let channels = hangs::channels_awaited_by_test(evidence, history, evidence.main());
    channels
        .into_iter()
        .flat_map(|channel| history.users(channel, Use::Transfer(End::Sender)))
        .any(|(sender, site)| {
            let earlier = &facts[..facts.partition_point(|fact| fact.site <= site)];
            keepers_of_text(evidence, earlier).contains(&sender)
        })
}

/// Returns the parts of the test that panic at an error after the injected one was kept as text. A
/// string cannot be followed, so their error is taken to be that text.
fn parts_that_panic_at_text(evidence: &Evidence<'_>) -> Vec<Actor> {
    let shows_error = |callee: &usize| {
        let function = evidence.locations.function(*callee);
        PANICS_WITH_ERROR
            .iter()
            .any(|path| function.starts_with(path))
    };
    let facts = evidence.final_state();
    let mut parts = Vec::new();
    for (fact_idx, pair) in facts.windows(2).enumerate() {
        if let [panic, unwinding] = pair
            && (panic.kind, unwinding.kind) == (FactKind::Panicked, FactKind::Unwinds)
            && evidence
                .origin(&panic.stack)
                .is_some_and(|origin| origin.is_test_code)
            && unwinding.stack.iter().any(shows_error)
            && !keepers_of_text(evidence, &facts[..fact_idx]).is_empty()
        {
            parts.push(panic.actor);
        }
    }
    parts
}

/// Returns the actors that have made a text of the error, and have not printed it. Code that logs an
/// error and also returns its text makes two.
fn keepers_of_text(evidence: &Evidence<'_>, facts: &[Fact]) -> Vec<Actor> {
    let mut keepers = Vec::new();
    for fact in facts {
        if fact.kind == FactKind::ErrorFormatted {
            keepers.push(fact.actor);
        } else if is_print_by_tested_code(evidence, fact)
            && let Some(keeper_idx) = keepers.iter().position(|actor| *actor == fact.actor)
        {
            keepers.swap_remove(keeper_idx);
        }
    }
    keepers
}

fn is_print_by_tested_code(evidence: &Evidence<'_>, fact: &Fact) -> bool {
    fact.kind == FactKind::Printed && evidence.has_tested_code(&fact.stack)
}

/// Returns the note on the error of a file, which the test was not handed.
fn lost_error(evidence: &Evidence<'_>) -> Option<FaultNote> {
    let mut facts = evidence.final_state().iter();
    let drop = facts.rfind(|fact| DROPS.contains(&fact.kind));
    let is_reported = is_reported(evidence);
    let text = match drop.map(|drop| drop.kind) {
        Some(FactKind::ErrorLostInBuffer) => "the error is lost in the drop of a `BufWriter`",
        // The error's text may have reached the test inside another error, or be a panic's message.
        _ if is_reported && !passes_unaware(evidence) => return None,
        _ if is_reported && evidence.is_in_destructor(&drop?.stack) => return None,
        _ if is_logged(evidence) => "the error is only logged, and the test passes",
        _ if is_reported => "the error is only turned into text, and the test passes",
        Some(FactKind::ErrorDropped) if passes_unaware(evidence) => "the error is dropped",
        Some(FactKind::ErrorDropped) => "the error is dropped, or replaced by another",
        Some(_) => "the error is the result of a thread or task that nobody joins",
        None if !passes_unaware(evidence) => return None,
        None if first(evidence, FactKind::CallFailed).is_none() => "the rest is never written",
        None => "nobody reads the error before the test ends",
    };
    let origin = drop.and_then(|drop| evidence.origin(&drop.stack));
    let place = match origin {
        Some(origin) if !origin.is_test_code => Some(origin.place),
        _ => place_of_failed_call(evidence),
    };
    Some(FaultNote {
        id: "lost-error",
        place,
        text: text.to_owned(),
    })
}

/// Returns `true` if the test's pass shows that it was told of no error.
fn passes_unaware(evidence: &Evidence<'_>) -> bool {
    evidence.run.ending == Ending::Passed
        && !evidence.run.is_tolerated
        && first(evidence, FactKind::Panicked).is_none()
}

/// Returns `true` if the error was turned into text, or would have been with a logger.
fn is_reported(evidence: &Evidence<'_>) -> bool {
    first(evidence, FactKind::ErrorFormatted).is_some() || is_logged(evidence)
}

/// Returns `true` if the code under test has printed the error, or would have with a logger.
fn is_logged(evidence: &Evidence<'_>) -> bool {
    let mut facts = evidence.final_state().iter();
    facts.any(|fact| is_print_by_tested_code(evidence, fact)) || has_reached_log_macro(evidence)
}

fn has_reached_log_macro(evidence: &Evidence<'_>) -> bool {
    let facts = evidence.final_state();
    let mut holders = facts
        .iter()
        .filter(|fact| matches!(fact.kind, FactKind::CallFailed | FactKind::ErrorDropped));
    holders.any(|holder| {
        facts
            .iter()
            .any(|fact| fact.kind == FactKind::Logged && fact.actor == holder.actor)
    })
}

fn is_dropped_result(fact: &Fact) -> bool {
    matches!(
        fact.kind,
        FactKind::ErrorNeverJoined | FactKind::ErrorReturnedDetached
    )
}

fn operation(evidence: &Evidence<'_>) -> Option<Operation> {
    Some(injected_fault(evidence)?.point.operation)
}

fn injected_fault<'a>(evidence: &Evidence<'a>) -> Option<&'a InjectedFault> {
    let mut injected_faults = evidence.run.injected_faults.iter();
    injected_faults.find(|injected_fault| injected_fault.fault.kind == FaultKind::Io)
}

fn error_of(injected_fault: &InjectedFault) -> (i32, &'static str) {
    sys::errors_of(injected_fault.point.operation)[usize::from(injected_fault.fault.variant)]
}

fn place_of_failed_call(evidence: &Evidence<'_>) -> Option<Place> {
    let stack = match first(evidence, FactKind::CallFailed) {
        Some(call) => &call.stack,
        None => &injected_fault(evidence)?.point.stack,
    };
    Some(evidence.origin(stack)?.place)
}

fn first<'a>(evidence: &Evidence<'a>, kind: FactKind) -> Option<&'a Fact> {
    evidence.final_state().iter().find(|fact| fact.kind == kind)
}
