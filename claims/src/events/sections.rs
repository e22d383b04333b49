//! Finds the values that a function carries from one hold of a lock into a change under the next.
//! Another thread can change the data in between.

use interlock_source::internal::{NodeFacts, derivation, inputs};
use interlock_source::{Mode, Node};

use super::alignment::statement_of;
use super::{Event, Role, Trace};
use crate::QualifierKey;

/// A read and a dependent write of one lock's data, in two critical sections.
pub(super) struct Carried<'a, 't> {
    pub(super) lock: &'a str,
    /// The events of the function's own code that lead to the read and to the write.
    pub(super) read: Event<'a, 't>,
    pub(super) write: Event<'a, 't>,
}

/// Returns a carried value of `split` for each lock that `whole` changes without carrying one.
pub(super) fn splits<'a, 't>(whole: &Trace<'t>, split: &'a Trace<'t>) -> Vec<Carried<'a, 't>> {
    let mut found = carried(split);
    if found.is_empty() {
        return found;
    }
    let known = carried(whole);
    found.retain(|value| {
        writes(whole).any(|(_, acquisition)| acquisition.object() == Some(value.lock))
            && known.iter().all(|other| other.lock != value.lock)
    });
    found.sort_by_key(|value| value.lock);
    found.dedup_by_key(|value| value.lock);
    found
}

fn carried<'a, 't>(trace: &'a Trace<'t>) -> Vec<Carried<'a, 't>> {
    let mut found = Vec::new();
    for (write, second) in writes(trace) {
        let Some(lock) = second.object() else {
            continue;
        };
        let sources = sources(outermost(write));
        let first = acquisitions(trace).find(|first| {
            first.object() == Some(lock)
                && outermost(*first) != outermost(second)
                && sources.contains(&outermost(*first).node())
                && !first.has(&QualifierKey::Under.of(lock))
                && !is_under_one_guard(*first, second)
                && !are_other_instances(*first, second)
                && !is_checked_again(outermost(write), [*first, second])
        });
        found.extend(first.map(|first| Carried {
            lock,
            read: outermost(first),
            write: outermost(write),
        }));
    }
    found
}

/// Returns `true` if the second acquisition happens within the first, or a third guard spans both.
fn is_under_one_guard(first: Event<'_, '_>, second: Event<'_, '_>) -> bool {
    let mut guards = second
        .qualifiers()
        .filter(|it| it.key == QualifierKey::Under);
    guards.any(|guard| first.has(guard) || first.object() == Some(&guard.value))
}

/// Returns `true` if the function itself takes both locks, and reaches them on different paths.
fn are_other_instances<'t>(first: Event<'_, 't>, second: Event<'_, 't>) -> bool {
    let [one, other] = [first.node(), second.node()].map(|it| it.acquisition()?.lock.path.as_ref());
    first.depth() + second.depth() == 0 && one.is_some() && other.is_some() && one != other
}

/// Returns `true` if a write happens only if the data of both holds is equal.
fn is_checked_again<'a, 't>(write: Event<'a, 't>, holds: [Event<'a, 't>; 2]) -> bool {
    nearest_test(write).is_some_and(|test| {
        let compared = inputs(test);
        matches!(test.operator(), Some("==" | "!="))
            && holds
                .iter()
                .all(|hold| compared.contains(&outermost(*hold).node()))
    })
}

/// Returns the expressions from which an event's operands and condition are computed.
fn sources<'t>(event: Event<'_, 't>) -> Vec<Node<'t>> {
    // An outer test may be a fast path, which the nearest one repeats under the lock.
    let expressions = event.operands().into_iter().chain(nearest_test(event));
    expressions.flat_map(inputs).collect()
}

fn nearest_test<'t>(event: Event<'_, 't>) -> Option<Node<'t>> {
    let mut circumstances = event.circumstances().iter();
    circumstances.find_map(|it| Some(statement_of(it.condition.as_ref()?.node)))
}

/// Returns each change of guarded data, with the acquisition that its guard comes from.
fn writes<'a, 't>(trace: &'a Trace<'t>) -> impl Iterator<Item = (Event<'a, 't>, Event<'a, 't>)> {
    near(trace)
        .filter(|event| event.role() == Role::Write)
        .filter_map(|write| {
            let parts = Vec::from_iter(derivation(write.data().operation.subject?));
            let gives_guard = |acquisition: &Event<'a, 't>| match write.depth() {
                0 => parts.contains(&outermost(*acquisition).node()),
                _ => {
                    parts.contains(&acquisition.node())
                        && outermost(*acquisition) == outermost(write)
                }
            };
            // What is changed under a read guard is a copy of the data.
            let is_exclusive = |it: &Event<'a, 't>| {
                it.node()
                    .acquisition()
                    .is_none_or(|own| own.mode != Mode::Shared)
            };
            Some((
                write,
                acquisitions(trace).find(gives_guard).filter(is_exclusive)?,
            ))
        })
}

fn acquisitions<'a, 't>(trace: &'a Trace<'t>) -> impl Iterator<Item = Event<'a, 't>> {
    near(trace).filter(|event| event.role() == Role::Acquire)
}

/// Returns the events of the function and of its direct callees, such as getters and setters.
fn near<'a, 't>(trace: &'a Trace<'t>) -> impl Iterator<Item = Event<'a, 't>> {
    trace.events().filter(|event| event.depth() <= 1)
}

fn outermost<'a, 't>(event: Event<'a, 't>) -> Event<'a, 't> {
    event.callers().last().unwrap_or(event)
}
