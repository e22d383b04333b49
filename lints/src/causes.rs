//! Causes: findings that one change mends are one finding, with all its places.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use interlock_source::Span;

use crate::finding::{Finding, Place, Step};

/// Locks of a ring that are looked at; a longer ring shares one of these with its neighbours.
const MAX_LOCKS: usize = 16;

/// Lints of a thread that comes back to a lock which it has.
const REENTRIES: [&str; 2] = ["reentrant-lock", RECURSIVE_READ];
const RECURSIVE_READ: &str = "recursive-read";

/// What findings of one lint share when one change mends them.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Link<'a> {
    /// A guard of these locks, and the calls under it in its function: taking them out of its scope mends both.
    Calls(&'a [String], &'a Place, Vec<Span>),
    /// A call that comes back to several locks which are held around it.
    Call(&'a Place, &'a str),
    /// The functions that hold and acquire these locks.
    Functions(&'a [String], &'a str, &'a str),
    /// The last call before the acquisition of these locks, and the acquisition: many routes to one place.
    Route(&'a [String], &'a Place, &'a Place),
    /// Where a macro acquires what the rest of the same call waits for: its definition is what there is to mend.
    Macro(Span),
    /// Second reads of one lock: the same writer makes each of them wait.
    Reads(&'a [String]),
    /// In rings: a function that holds something, and a lock.
    Holder(&'a str, &'a str),
}

/// Joins findings of one cause: the loudest and surest tells its argument, the others add their places to it.
/// Findings without locks, as those of tasks and futures, each have a cause of their own.
pub(crate) fn join(findings: Vec<Finding>) -> Vec<Finding> {
    let causes = causes(&findings);
    let mut members: BTreeMap<usize, Vec<Finding>> = BTreeMap::new();
    for (cause, finding) in causes.into_iter().zip(findings) {
        members.entry(cause).or_default().push(finding);
    }
    members.into_values().map(joined).collect()
}

/// The same for findings that comments suppress: those of one reason.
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

/// For each finding the first one of its cause.
fn causes(findings: &[Finding]) -> Vec<usize> {
    let mut causes: Vec<usize> = (0..findings.len()).collect();
    let mut first_with: BTreeMap<(&str, Link<'_>), usize> = BTreeMap::new();
    for (at, finding) in findings.iter().enumerate() {
        for link in links(finding) {
            let first = *first_with.entry((finding.lint.id, link)).or_insert(at);
            let (one, other) = (root(&mut causes, at), root(&mut causes, first));
            causes[one.max(other)] = one.min(other);
        }
    }
    join_rings(findings, &mut causes);
    (0..findings.len())
        .map(|at| root(&mut causes, at))
        .collect()
}

/// A call under a guard: the lock, where it is acquired, and the call. Releasing the lock before it mends all that it does.
type Scope<'a> = (&'a str, Span, Span);

/// A call that comes back to the lock held around it closes the rings of that lock, too, unless other places do as well.
fn join_rings(findings: &[Finding], causes: &mut [usize]) {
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
    for (at, finding) in findings
        .iter()
        .enumerate()
        .filter(|(_, finding)| finding.locks.len() > 1)
    {
        for (held, _) in finding
            .steps
            .iter()
            .enumerate()
            .filter(|(_, step)| step.holds())
        {
            let only_here = finding
                .locks
                .iter()
                .filter(|lock| !finding.steps.iter().any(|step| step.also_holds(lock)));
            let scopes = only_here.filter_map(|lock| scope(lock, &finding.steps[held..]));
            for other in scopes.filter_map(|scope| alone.get(&scope)) {
                let (one, other) = (root(causes, at), root(causes, *other));
                causes[one.max(other)] = one.min(other);
            }
        }
    }
}

/// The first call after a step, in the function that holds the lock there.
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

fn links(finding: &Finding) -> Vec<Link<'_>> {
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
                .map(move |lock| Link::Holder(holder, lock))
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
    let mut links = vec![Link::Functions(locks, first.item(), &finding.primary.item)];
    links.extend((finding.lint.id == RECURSIVE_READ).then_some(Link::Reads(locks)));
    links.extend(in_macro.map(|steps| Link::Macro(steps[1].place.span)));
    if let Some(last) = calls.last() {
        let own = calls
            .iter()
            .filter(|call| call.item == first.item())
            .map(|call| call.span)
            .collect();
        links.push(Link::Calls(locks, &first.place, own));
        links.push(Link::Route(locks, last, &finding.primary));
        let is_one_call =
            calls.len() == 1 && !first.calls() && REENTRIES.contains(&finding.lint.id);
        links.extend(is_one_call.then_some(Link::Call(last, &finding.primary.item)));
    }
    links
}

fn joined(mut members: Vec<Finding>) -> Finding {
    let best = |finding: &Finding| {
        (
            Reverse(finding.level),
            finding.certainty.clone(),
            finding.steps.len(),
        )
    };
    let order =
        |a: &Finding, b: &Finding| (best(a), &a.fingerprint).cmp(&(best(b), &b.fingerprint));
    let told = (0..members.len())
        .min_by(|a, b| order(&members[*a], &members[*b]))
        .unwrap_or_default();
    let mut finding = members.remove(told);
    if members.is_empty() {
        return finding;
    }
    let mut known: BTreeSet<Span> = finding.steps.iter().map(|step| step.place.span).collect();
    let mut identities = vec![std::mem::take(&mut finding.fingerprint)];
    for member in members {
        let first_call = member.steps.iter().position(Step::calls);
        for (at, step) in member.steps.into_iter().enumerate() {
            if (!step.calls() || Some(at) == first_call) && known.insert(step.place.span) {
                finding.steps.push(step.further());
            }
        }
        finding.locks.extend(member.locks);
        identities.push(member.fingerprint);
    }
    finding.locks.sort();
    finding.locks.dedup();
    identities.sort();
    finding.fingerprint = identities.join("\n");
    finding
}
