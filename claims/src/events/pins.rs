//! Finds the rules that hold after an edit and fail if it is undone.
//!
//! A rule should outlast other edits, so it is the one that counts the fewest unrelated events with
//! the fewest qualifiers.

use std::collections::BTreeSet;

use interlock_source::internal::derivation;

use super::alignment::{Alignment, Edit};
use super::naming::function_name;
use super::paths::{Order, breach};
use super::qualifiers::{LOOP, PASSED_ON};
use super::roles::{DROP, Role, UPDATE, is_memory_ordering, is_tried};
use super::{Event, EventName};
use crate::{Bound, EventRule, OrderRule, Qualifier, QualifierKey};

/// The number of effects, qualifiers or neighbours of an event that are tried.
const N_CHOICES_MAX: usize = 6;

/// The checks that keep one edit in place.
#[derive(Clone, Debug, Default)]
pub(crate) struct Pins {
    pub(crate) rules: Vec<EventRule>,
    pub(crate) order: Option<OrderRule>,
}

/// The constructor of a bound from the number of events after the change.
type Limit = fn(usize) -> Bound;

impl<'a, 't> Alignment<'a, 't> {
    /// Returns `None` if no rule tells the versions apart by this edit.
    pub(super) fn pins(&self, edit: Edit<'a, 't>) -> Option<Pins> {
        let event = Some(edit.event()).filter(|event| event.role() != Role::Value)?;
        let rules = match edit {
            Edit::Added(_) => return self.pins_of_added(event),
            Edit::Removed(_) if event.strength() <= Role::Call => return None,
            Edit::Removed(_) => vec![self.rule(Bound::AtMost, event, &[])?],
            Edit::Gained(_, gained) if gained.qualifier.key == QualifierKey::With => [
                vec![self.rule_of_gained(event, &gained.qualifier)?],
                self.context(event, event),
            ]
            .concat(),
            Edit::Gained(_, gained) => {
                vec![self.rule_of_gained(event, &gained.qualifier)?]
            }
            Edit::Lost(_, lost) => {
                let (old, _) = self.pairs.iter().find(|(_, new)| *new == event)?;
                vec![self.rule(Bound::AtMost, *old, std::slice::from_ref(&lost.qualifier))?]
            }
            Edit::Swapped(_, second) => {
                // A test or poll may also come earlier, as a fast path. A change may not.
                let is_change = second.role().changes_state() || second.role() >= Role::Flush;
                if is_change
                    && let Some(order) = self.order(None, event.name(), Some(second.name()))
                {
                    return Some(Pins {
                        rules: Vec::new(),
                        order: Some(order),
                    });
                }
                let new_order =
                    self.rule(Bound::Kept, second, &[QualifierKey::After.of(event.name())]);
                vec![new_order.or_else(|| {
                    self.rule(
                        Bound::AtMost,
                        event,
                        &[QualifierKey::After.of(second.name())],
                    )
                })?]
            }
        };
        Some(Pins { rules, order: None })
    }

    fn rule_of_gained(&self, event: Event<'a, 't>, gained: &Qualifier) -> Option<EventRule> {
        let necessary = QualifierKey::OnlyWhen.of(&gained.value);
        match gained.key {
            QualifierKey::When if event.has(&necessary) => {
                self.rule(Bound::Kept, event, &[necessary])
            }
            // An operation that is gone reports no error either.
            QualifierKey::Result => self.rule(Bound::AtLeast, event, std::slice::from_ref(gained)),
            _ => self.rule(Bound::Kept, event, std::slice::from_ref(gained)),
        }
    }

    /// Pins an event with its guard and its neighbours. A call is pinned by what it does.
    fn pins_of_added(&self, added: Event<'a, 't>) -> Option<Pins> {
        let effects = if added.role() > Role::Call {
            vec![added]
        } else {
            added.effects()
        };
        let mut effects = effects.into_iter().take(N_CHOICES_MAX);
        let (event, rule) = effects.find_map(|event| {
            let rule = self.rule(Bound::AtLeast, event, &essentials(event));
            Some((
                event,
                rule.or_else(|| self.rule(Bound::AtLeast, event, &[]))?,
            ))
        })?;
        let mut pins = Pins {
            rules: vec![rule],
            order: None,
        };
        // The number of events behind a call changes with the callee, so the calls are counted.
        if event != added
            && pins.rules[0].bound != Bound::AtLeast(1)
            && let Some(calls) = self.rule(Bound::AtLeast, added, &[])
        {
            let qualifiers = vec![QualifierKey::Via.of(added.name())];
            pins.rules = vec![
                EventRule {
                    event: event.name().to_string(),
                    qualifiers,
                    bound: Bound::AtLeast(1),
                },
                calls,
            ];
        }
        if added.strength().synchronises() {
            pins.order = self.obligation(added, event);
            pins.rules.extend(self.context(added, event));
        }
        Some(pins)
    }

    /// Returns an order that puts a new event on every path: after the change that it announces,
    /// before the wait that it ends, or for a join, before the return. `site` is the event or its call.
    fn obligation(&self, site: Event<'a, 't>, event: Event<'a, 't>) -> Option<OrderRule> {
        let (role, name) = (event.role(), event.name());
        let announces = role >= Role::Send || role == Role::Flush;
        let earlier = self
            .neighbours(site)
            .rev()
            .filter(|other| announces && other.precedes(site));
        let mut causes = earlier
            .filter_map(|cause| trigger(cause, event))
            .take(N_CHOICES_MAX);
        let join = self
            .neighbours(site)
            .find(|other| other.role() == Role::Join && site.precedes(*other));

        let after_cause = causes.find_map(|cause| self.order(Some(&cause), name, None));
        after_cause
            .or_else(|| self.order(None, name, Some(join?.name())))
            .or_else(|| self.order(None, name, None).filter(|_| role == Role::Join))
    }

    /// Returns the rules that keep an event between its neighbours, and its memory ordering strong.
    fn context(&self, site: Event<'a, 't>, event: Event<'a, 't>) -> Vec<EventRule> {
        let is_named = |other: &Event<'a, 't>| {
            other.object().is_some() && other.role() >= Role::Write
                || other.role() == Role::Call && other.strength().is_signal()
        };
        let previous = self
            .neighbours(site)
            .rfind(|other| other.precedes(site) && is_named(other));
        let later = || {
            self.neighbours(site)
                .filter(|other| site.precedes(*other) && is_named(other))
        };
        let wait = later()
            .find(|other| matches!(other.strength(), Role::Wait | Role::Receive | Role::Join));
        let pairs = previous
            .map(|previous| (previous, event))
            .into_iter()
            .chain(later().take(1).chain(wait).map(|next| (event, next)));

        let forbidden = |event: Event<'a, 't>, qualifier| EventRule {
            event: event.name().to_string(),
            qualifiers: vec![qualifier],
            bound: Bound::AtMost(0),
        };
        // Another critical section may well follow the event.
        let pairs = pairs.filter(|(first, _)| {
            event.object().is_some() && (*first == event || first.role() != Role::Acquire)
        });
        let mut rules = Vec::from_iter(
            pairs.map(|(first, second)| forbidden(first, QualifierKey::After.of(second.name()))),
        );
        if matches!(event.node().name(), "store" | "load")
            && event.node().args().any(is_memory_ordering)
        {
            rules.push(forbidden(event, QualifierKey::With.of("Relaxed")));
        }
        if let (Role::Join, Some(handle)) = (event.role(), event.object()) {
            rules.push(forbidden(
                event,
                QualifierKey::After.of(EventName::on(DROP, handle)),
            ));
        }
        rules.retain(|rule| self.after.keeps(rule));
        rules
    }

    /// Returns the events of other names in other expressions, in the order of evaluation.
    fn neighbours(&self, site: Event<'a, 't>) -> impl DoubleEndedIterator<Item = Event<'a, 't>> {
        let object = Vec::from_iter(
            site.data()
                .operation
                .subject
                .into_iter()
                .flat_map(derivation),
        );
        self.current.iter().copied().filter(move |other| {
            other.name() != site.name()
                && !site.node().contains(other.node())
                && !other.node().contains(site.node())
                && !object.contains(&other.node())
        })
    }

    /// Returns the best rule about events like `event` that have the qualifiers `given`.
    fn rule(&self, bound: Limit, event: Event<'a, 't>, given: &[Qualifier]) -> Option<EventRule> {
        let via = event
            .callers()
            .map(|call| QualifierKey::Via.of(call.name()));
        let own = event
            .qualifiers()
            .filter(|own| !matches!(own.key, QualifierKey::OnlyWhen | QualifierKey::Result))
            .take(N_CHOICES_MAX)
            .cloned();
        let by = QualifierKey::By.of(function_name(&event.node().body().item));
        let further = via
            .chain([by])
            .chain(own)
            .filter(|further| given.iter().all(|known| known.key != further.key));

        // Sections that were merged can be split anywhere, so a lock is counted without its conditions.
        let further = further.filter(|_| {
            event.role() != Role::Acquire
                || !given.is_empty()
                || self.before.named(event.name()).len() <= self.after.named(event.name()).len()
        });

        let rules = [None]
            .into_iter()
            .chain(further.map(Some))
            .filter_map(|further| {
                let mut qualifiers = Vec::from_iter(given.iter().cloned().chain(further));
                qualifiers.sort();

                let mut rule = EventRule {
                    event: event.name().to_string(),
                    qualifiers,
                    bound: bound(0),
                };
                let [n_before, n_after] =
                    [self.before, self.after].map(|trace| trace.fitting(&rule).len());
                rule.bound = bound(n_after);
                // A condition is reworded more often than an event is added.
                let is_conditional = rule
                    .qualifiers
                    .iter()
                    .any(|own| own.key == QualifierKey::When);
                let n_places = if n_after > n_before { n_after } else { 0 };
                (!self.before.keeps(&rule)).then_some((
                    (
                        n_before.min(n_after),
                        is_conditional,
                        n_places > self.n_own(&rule),
                    ),
                    rule,
                ))
            });
        rules
            .min_by_key(|(frailty, _)| *frailty)
            .map(|(_, rule)| rule)
    }

    /// Returns the number of the function's own events and new calls in which a rule counts something.
    fn n_own(&self, rule: &EventRule) -> usize {
        let fitting = self.after.fitting(rule);
        let calls = BTreeSet::from_iter(
            fitting
                .iter()
                .flat_map(|event| event.callers())
                .map(|call| call.idx),
        );
        let has_one = |own: &&Event<'a, 't>| {
            fitting.contains(own) || calls.contains(&own.idx) && self.added.contains(own)
        };
        self.current.iter().filter(has_one).count()
    }

    /// Returns the order if only the new version keeps it.
    fn order(
        &self,
        after: Option<&EventName>,
        required: &EventName,
        before: Option<&EventName>,
    ) -> Option<OrderRule> {
        let order = Order {
            after: after.cloned(),
            require: vec![required.clone()],
            before: before.cloned(),
        };
        let is_new = order.names_object()
            && breach(self.after, &order).is_none()
            && breach(self.before, &order).is_some();
        is_new.then(|| OrderRule::Stated {
            after: after.map(EventName::to_string),
            require: vec![required.to_string()],
            before: before.map(EventName::to_string),
        })
    }
}

/// Returns the qualifiers without which a new event would not do its work.
fn essentials(event: Event<'_, '_>) -> Vec<Qualifier> {
    let is_essential = |qualifier: &&Qualifier| match qualifier.key {
        QualifierKey::With => {
            matches!(&*qualifier.value, "true" | "false")
                || event.role() == Role::Send && !matches!(&*qualifier.value, "Ok" | "Some")
        }
        QualifierKey::Under => matches!(event.role(), Role::Load | Role::Atomic),
        QualifierKey::Inside if event.role() == Role::Join => qualifier.value == LOOP,
        QualifierKey::Inside => {
            qualifier.value != LOOP && matches!(event.role(), Role::Wait | Role::Receive)
        }
        QualifierKey::Result => {
            qualifier.value == PASSED_ON && event.role() == Role::Flush && is_tried(event.node())
        }
        _ => false,
    };
    let mut qualifiers = Vec::from_iter(event.qualifiers().filter(is_essential).cloned());
    qualifiers.sort_by_key(|qualifier| qualifier.key);
    qualifiers.dedup_by_key(|qualifier| qualifier.key);
    qualifiers
}

/// Returns the name of an event that can oblige a function to `signal`.
fn trigger(event: Event<'_, '_>, signal: Event<'_, '_>) -> Option<EventName> {
    match event.role() {
        _ if signal.role() == Role::Flush => {
            (event.object()? == signal.object()?).then(|| event.name().clone())
        }
        role if role.changes_state() => Some(EventName::on(UPDATE, event.object()?)),
        role if role >= Role::Send
            || role == Role::Spawn
            || role == Role::Call && event.strength().is_signal() =>
        {
            Some(event.name().clone())
        }
        _ => None,
    }
}
