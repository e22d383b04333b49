//! Merges findings that a single change would fix into one finding that lists all their locations.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use interlock_source::Span;

use crate::Level;
use crate::findings::finding::{Finding, Place};
use crate::findings::levels::sort_by_harm;
use crate::findings::step::Step;

/// The maximum number of locks per cycle that are compared when findings are merged. For a longer
/// cycle, these are enough to find a lock that it shares with a related cycle.
const MAX_LOCKS: usize = 16;

/// The lints that report a thread acquiring a lock it already holds.
const REENTRIES: [&str; 2] = ["reentrant-lock", RECURSIVE_READ];
const RECURSIVE_READ: &str = "recursive-read";

/// A key that findings of one lint share if a single change fixes them all.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum CauseKey<'a> {
    /// The locks, the location of their guard, and the calls made while the guard is held. Moving
    /// the calls out of the guard scope fixes all such findings.
    Calls(&'a [String], &'a Place, Vec<Span>),
    /// A call that re-acquires several locks held around it.
    Call(&'a Place, &'a str),
    /// The locks, the function that holds them and the function that acquires them.
    Functions(&'a [String], &'a str, &'a str),
    /// The locks, the last call before their acquisition, and the acquisition. Merges call paths
    /// that lead to the same location.
    Route(&'a [String], &'a Place, &'a Place),
    /// An acquisition in a macro definition. Later code in the same macro invocation waits for this
    /// lock, so the fix belongs in the definition.
    Macro(Span),
    /// A lock that is read-locked recursively. One waiting writer blocks all of these reads.
    Reads(&'a [String]),
    /// A function that holds a lock in a cycle, paired with one of the cycle's locks.
    Holder(&'a str, &'a str),
}

/// Merges findings that have the same cause. The one with the highest level and certainty supplies
/// the explanation, and the others add their locations. Findings without locks, such as those about
/// tasks and futures, are never merged.
pub(crate) fn join(findings: Vec<Finding>) -> Vec<Finding> {
    let causes = causes(&findings);
    let mut members: BTreeMap<usize, Vec<Finding>> = BTreeMap::new();
    for (cause, finding) in causes.into_iter().zip(findings) {
        members.entry(cause).or_default().push(finding);
    }
    members.into_values().map(joined).collect()
}

/// Merges the findings of a finished report that end at one location from several callers, or that
/// re-enter the lock of one guard through one call. The best explanation keeps its fingerprint, so
/// that stored proofs and alerts still name it.
#[must_use]
pub fn join_callers(findings: Vec<Finding>) -> Vec<Finding> {
    let mut causes: Vec<usize> = (0..findings.len()).collect();
    let mut first_with = BTreeMap::new();
    for (at, finding) in findings.iter().enumerate() {
        let (lint, locks) = (finding.lint.id, &finding.locks);
        let message = locks.is_empty().then_some(&finding.message);
        let end = (Some(lint), locks, message, finding.primary.span, None);
        let call = finding
            .steps
            .iter()
            .skip(1)
            .find(|step| step.calls())
            .map(|step| step.place.span);
        let guard = finding.steps.first().filter(|_| REENTRIES.contains(&lint));
        let guard = guard.map(|step| (None, locks, None, step.place.span, call));
        for key in guard.into_iter().chain([end]) {
            let first = *first_with.entry(key).or_insert(at);
            let (one, other) = (root(&mut causes, at), root(&mut causes, first));
            causes[one.max(other)] = one.min(other);
        }
    }

    let mut members: BTreeMap<usize, Vec<Finding>> = BTreeMap::new();
    for (at, finding) in findings.into_iter().enumerate() {
        members
            .entry(root(&mut causes, at))
            .or_default()
            .push(finding);
    }
    let whole = |mut members: Vec<Finding>| {
        sort_by_harm(&mut members);
        with_places_of(members.remove(0), members)
    };
    let mut findings: Vec<Finding> = members.into_values().map(whole).collect();
    findings.sort_by_key(|finding| (finding.primary.span, finding.lint.id));
    findings
}

/// Merges suppressed findings that have the same cause and the same suppression reason.
pub(crate) fn join_suppressed(suppressed: Vec<(Finding, String)>) -> Vec<(Finding, String)> {
    let mut by_reason: BTreeMap<String, Vec<Finding>> = BTreeMap::new();
    for (finding, reason) in suppressed {
        by_reason.entry(reason).or_default().push(finding);
    }
    let all = by_reason.into_iter().flat_map(|(reason, findings)| {
        join(findings)
            .into_iter()
            .map(move |finding| (finding, reason.clone()))
    });
    let mut all: Vec<_> = all.collect();
    all.sort_by(|a, b| (a.0.primary.span, a.0.lint.id).cmp(&(b.0.primary.span, b.0.lint.id)));
    all
}

/// Returns, for each finding, the index of the first finding with the same cause.
fn causes(findings: &[Finding]) -> Vec<usize> {
    let mut causes: Vec<usize> = (0..findings.len()).collect();
    let mut first_with: BTreeMap<(&str, CauseKey<'_>), usize> = BTreeMap::new();
    for (at, finding) in findings.iter().enumerate() {
        for link in cause_keys(finding) {
            let first = *first_with.entry((finding.lint.id, link)).or_insert(at);
            let (one, other) = (root(&mut causes, at), root(&mut causes, first));
            causes[one.max(other)] = one.min(other);
        }
    }
    join_cycles(findings, &mut causes);
    (0..findings.len())
        .map(|at| root(&mut causes, at))
        .collect()
}

/// A call made under a guard: the lock, the span of its acquisition, and the span of the call.
/// Releasing the lock before the call fixes every finding that the call causes.
type Scope<'a> = (&'a str, Span, Span);

/// Merges the finding for a lock cycle with the finding for a re-entrant acquisition, if one call
/// made under one guard causes both. They stay separate if other locations also cause the cycle.
fn join_cycles(findings: &[Finding], causes: &mut [usize]) {
    let mut alone: BTreeMap<Scope<'_>, usize> = BTreeMap::new();
    for (at, finding) in findings
        .iter()
        .enumerate()
        .filter(|(_, finding)| REENTRIES.contains(&finding.lint.id))
    {
        let [lock] = finding.locks.as_slice() else {
            continue;
        };
        let held = finding.steps.iter().position(|step| !step.calls());
        if let Some(scope) = held.and_then(|held| scope(lock, &finding.steps[held..])) {
            alone.entry(scope).or_insert(at);
        }
    }
    let reentered: BTreeSet<&str> = alone.keys().map(|(lock, ..)| *lock).collect();

    for (at, finding) in findings
        .iter()
        .enumerate()
        .filter(|(_, finding)| finding.locks.len() > 1)
    {
        let only_here: Vec<&String> = finding
            .locks
            .iter()
            .filter(|lock| reentered.contains(lock.as_str()))
            .filter(|lock| !finding.steps.iter().any(|step| step.also_holds(lock)))
            .collect();
        for (held, _) in finding
            .steps
            .iter()
            .enumerate()
            .filter(|(_, step)| step.holds())
        {
            let scopes = only_here
                .iter()
                .filter_map(|lock| scope(lock, &finding.steps[held..]));
            for other in scopes.filter_map(|scope| alone.get(&scope)) {
                let (one, other) = (root(causes, at), root(causes, *other));
                causes[one.max(other)] = one.min(other);
            }
        }
    }
}

/// Returns the [`Scope`] for the acquisition in `steps[0]` and the first call after it, if both are
/// in the same function.
fn scope<'a>(lock: &'a str, steps: &[Step]) -> Option<Scope<'a>> {
    let (held, after) = steps.split_first()?;
    let call = after
        .iter()
        .take_while(|step| !step.holds())
        .find(|step| step.calls())?;
    (call.item() == held.item()).then_some((lock, held.place.span, call.place.span))
}

fn root(causes: &mut [usize], mut at: usize) -> usize {
    while causes[at] != at {
        causes[at] = causes[causes[at]];
        at = causes[at];
    }
    at
}

fn cause_keys(finding: &Finding) -> Vec<CauseKey<'_>> {
    let (Some(first), false) = (finding.steps.first(), finding.locks.is_empty()) else {
        return Vec::new();
    };

    let locks = finding.locks.as_slice();
    if locks.len() > 1 {
        let holders: BTreeSet<&str> = finding
            .steps
            .iter()
            .filter(|step| step.holds())
            .map(Step::item)
            .collect();
        let pairs = |holder| {
            locks
                .iter()
                .take(MAX_LOCKS)
                .map(move |lock| CauseKey::Holder(holder, lock))
        };
        return holders
            .into_iter()
            .take(MAX_LOCKS)
            .flat_map(pairs)
            .collect();
    }

    let in_macro = finding
        .steps
        .windows(3)
        .find(|steps| steps[1].is_in_macro() && steps[0].place.span == steps[2].place.span);
    let calls: Vec<&Place> = finding
        .steps
        .iter()
        .filter(|step| step.calls())
        .map(|step| &step.place)
        .collect();
    let mut cause_keys = vec![CauseKey::Functions(
        locks,
        first.item(),
        &finding.primary.item,
    )];
    cause_keys.extend((finding.lint.id == RECURSIVE_READ).then_some(CauseKey::Reads(locks)));
    cause_keys.extend(in_macro.map(|steps| CauseKey::Macro(steps[1].place.span)));

    if let Some(last) = calls.last() {
        let own = calls
            .iter()
            .filter(|call| call.item == first.item())
            .map(|call| call.span)
            .collect();
        cause_keys.push(CauseKey::Calls(locks, &first.place, own));
        cause_keys.push(CauseKey::Route(locks, last, &finding.primary));
        let is_one_call =
            calls.len() == 1 && !first.calls() && REENTRIES.contains(&finding.lint.id);
        cause_keys.extend(is_one_call.then_some(CauseKey::Call(last, &finding.primary.item)));
    }
    cause_keys
}

fn joined(mut members: Vec<Finding>) -> Finding {
    let best = |finding: &Finding| {
        (
            Reverse(finding.level),
            finding.certainty.clone(),
            finding.steps.iter().any(Step::queues_readers),
            finding.steps.len(),
        )
    };
    let order =
        |a: &Finding, b: &Finding| (best(a), &a.fingerprint).cmp(&(best(b), &b.fingerprint));
    let representative = (0..members.len())
        .min_by(|a, b| order(&members[*a], &members[*b]))
        .unwrap_or_default();
    let mut identities = Vec::from_iter(members.iter().map(|member| member.fingerprint.as_str()));
    identities.sort_unstable();
    Finding {
        fingerprint: identities.join("\n"),
        ..with_places_of(members.remove(representative), members)
    }
}

/// Adds the locks and locations of `members` to a finding.
fn with_places_of(mut finding: Finding, members: Vec<Finding>) -> Finding {
    let mut known: BTreeSet<Span> = finding.steps.iter().map(|step| step.place.span).collect();
    let denied = members.iter().filter(|member| member.level == Level::Deny);
    let denied: BTreeSet<Span> = denied
        .flat_map(|member| &member.steps)
        .map(|step| step.place.span)
        .collect();
    for member in members {
        let first_call = member.steps.iter().position(Step::calls);
        for (at, step) in member.steps.into_iter().enumerate() {
            if (!step.calls() || Some(at) == first_call) && known.insert(step.place.span) {
                let is_weaker = finding.level == Level::Deny && !denied.contains(&step.place.span);
                finding.steps.push(if is_weaker {
                    step.further_below_deny()
                } else {
                    step.further()
                });
            }
        }
        finding.locks.extend(member.locks);
    }

    finding.locks.sort();
    finding.locks.dedup();
    finding
}
