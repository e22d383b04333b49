//! Chooses the lock that each stack waits for, and finds who keeps it and the cycles of such waits.

use std::collections::{BTreeMap, BTreeSet};

use interlock_source::{
    Acquisition, LockClass, LockFamily, LockRef, PointKind, Projection, Workspace,
};
use interlock_waits::internal::{Mode, disjoint_cycles};

use super::candidates::{Candidate, Evidence, Guard};
use super::diagnosis::{
    BlockerKind, HangBlocker, HangConfidence, HangCycle, HangLock, HangParty, HangSuspension,
};
use super::dump::{Dump, Stack};
use super::naming::{Named, Sameness};
use crate::Place;
use crate::findings::finding::Finding;
use crate::queries::modes::{may_wait_for, mode_of};

/// The most locks that may fit a stack equally well. With more, none is named.
const MAX_TIES: usize = 4;

/// A stack with its candidates in order of plausibility.
pub(super) struct Chosen {
    /// The candidates that fit best.
    pub(super) best: Vec<Candidate>,
    pub(super) others: Vec<Candidate>,
    pub(super) guards: Vec<Guard>,
    pub(super) confidence: HangConfidence,
    /// `true` if several locks fit equally well, and no finding names them all.
    pub(super) is_guess: bool,
    pub(super) n_stacks: usize,
}

/// Ranks the candidates of each stack. A lock that some stack may hold fits better than one that
/// none does. After that, a place that a finding names counts, and then a lock held across an
/// await.
pub(super) fn choose(
    workspace: &Workspace,
    evidence: &[Evidence<'_>],
    n_stacks: &[usize],
    findings: &[Finding],
) -> Vec<Chosen> {
    let mut holders: BTreeMap<&LockClass, BTreeSet<usize>> = BTreeMap::new();
    for (party_idx, own) in evidence.iter().enumerate() {
        let inner = own
            .candidates
            .iter()
            .flat_map(|candidate| &candidate.guards);
        for guard in own.guards.iter().chain(inner) {
            let class = &guard.named.lock().class;
            holders.entry(class).or_default().insert(party_idx);
        }
    }

    let points = workspace.bodies().iter().flat_map(|body| &body.points);
    let awaits = points.filter(|point| matches!(point.kind, PointKind::Await { .. }));
    let held = awaits.flat_map(|point| &point.held);
    let suspended: BTreeSet<&LockClass> = held.map(|held| &held.acquisition.lock.class).collect();

    let chosen = evidence.iter().enumerate().map(|(party_idx, stack)| {
        let score = |candidate: &Candidate| {
            let class = &candidate.named.lock().class;
            let guards = || candidate.guards.iter().chain(&stack.guards);
            let is_other = |other: &usize| *other != party_idx || n_stacks[party_idx] > 1;
            let is_held = holders
                .get(class)
                .is_some_and(|all| all.iter().any(is_other))
                || guards().any(|guard| guard.named.lock().class == *class);
            let is_found = findings.iter().any(|finding| {
                names(finding, &candidate.place)
                    && guards().any(|guard| names(finding, &guard.since))
            });
            (is_held, is_found, suspended.contains(class))
        };
        let scores: Vec<(bool, bool, bool)> = stack.candidates.iter().map(score).collect();
        let (mut best, mut others) = (Vec::new(), Vec::new());
        for (candidate, score) in stack.candidates.iter().zip(&scores) {
            match Some(score) == scores.iter().max() {
                true => best.push(candidate.clone()),
                false => others.push(candidate.clone()),
            }
        }
        let explains_all = |finding| {
            best.iter()
                .all(|candidate: &Candidate| names(finding, &candidate.place))
        };
        let is_one_bug = findings.iter().any(explains_all);
        let mut chosen = Chosen::new(best, others, stack.guards.clone(), n_stacks[party_idx]);
        chosen.is_guess = chosen.confidence == HangConfidence::Possible && !is_one_bug;
        // Without a frame, such a guess is among all the locks of the workspace.
        if chosen.is_guess && stack.levels.is_empty() {
            chosen = Chosen::new(Vec::new(), Vec::new(), Vec::new(), chosen.n_stacks);
        }
        chosen
    });
    chosen.collect()
}

/// Takes the certainty from each wait for a lock that nothing holds. In a whole dump, that is a
/// sign that the frame's line meant another lock when the program was built.
pub(super) fn doubt_free_locks(workspace: &Workspace, dump: &Dump, all: &mut [Chosen]) {
    let lacks_tasks = !dump.stacks.iter().any(Stack::is_task);
    let guards = all.iter().flat_map(|party| &party.guards);
    let held: BTreeSet<LockRef> = guards.map(|guard| guard.named.lock().clone()).collect();
    for own in all {
        let is_certain = own.confidence == HangConfidence::Certain;
        let Some(wanted) = own.best.first_mut().filter(|_| is_certain) else {
            continue;
        };
        let is_wanted = |lock| may_be_one(workspace, lock, wanted.named.lock());
        let may_be_held = held.iter().any(is_wanted)
            || (lacks_tasks && !suspensions(workspace, wanted).is_empty());
        if !may_be_held {
            let doubt = "no thread in the dump is known to hold the lock, so the dump may come from another build";
            wanted.doubts.push(doubt);
            own.confidence = HangConfidence::Probable;
        }
    }
}

/// Returns `true` if a step of the finding begins at the place.
pub(super) fn names(finding: &Finding, place: &Place) -> bool {
    let steps = finding.steps.iter().map(|step| &step.place);
    let mut spans = steps.chain([&finding.primary]).map(|shown| shown.span);
    spans.any(|span| span.file == place.span.file && span.range.start == place.span.range.start)
}

impl Chosen {
    fn new(
        mut best: Vec<Candidate>,
        mut others: Vec<Candidate>,
        mut guards: Vec<Guard>,
        n_stacks: usize,
    ) -> Chosen {
        let classes: BTreeSet<&LockClass> = best
            .iter()
            .map(|candidate| &candidate.named.lock().class)
            .collect();
        let is_doubted = best.iter().any(|candidate| !candidate.doubts.is_empty());
        let n_classes = classes.len();
        let confidence = match n_classes {
            1 if !is_doubted && others.is_empty() => HangConfidence::Certain,
            1 => HangConfidence::Probable,
            _ => HangConfidence::Possible,
        };
        if n_classes > MAX_TIES {
            best.clear();
            others.clear();
        }

        let is_same = |a: &Guard, b: &Guard| a.since == b.since && a.named.lock() == b.named.lock();
        let inner = best.iter().flat_map(|candidate| &candidate.guards);
        let inner = inner.map(|guard| {
            let has_it =
                |candidate: &Candidate| candidate.guards.iter().any(|other| is_same(other, guard));
            Guard {
                is_sure: guard.is_sure && best.iter().chain(&others).all(has_it),
                ..guard.clone()
            }
        });
        guards.splice(0..0, inner);
        // A closure's frame and its caller's may both list a guard.
        let mut seen = BTreeSet::new();
        guards.retain(|guard| seen.insert((guard.since.span, guard.named.lock().class.clone())));
        Chosen {
            best,
            others,
            guards,
            confidence,
            is_guess: false,
            n_stacks,
        }
    }
}

/// Describes a lock and a place that acquires it.
pub(super) fn described(
    workspace: &Workspace,
    acquisition: &Acquisition,
    named: &Named,
    place: &Place,
) -> HangLock {
    let class = named.lock().class.clone();
    HangLock {
        expression: named.expression().filter(|_| workspace.is_wrapper(&class)),
        class,
        lock_type: acquisition.lock_type.to_string(),
        mode: acquisition.mode,
        is_permit: acquisition.family == LockFamily::Semaphore,
        place: place.clone(),
    }
}

fn may_be_one(workspace: &Workspace, a: &LockRef, b: &LockRef) -> bool {
    a.class == b.class || workspace.may_be_one_lock(a, b)
}

fn excludes(held: &Acquisition, wanted: &Acquisition) -> bool {
    may_wait_for(wanted_mode(wanted), mode_of(held))
}

fn wanted_mode(wanted: &Acquisition) -> Mode {
    if wanted.family == LockFamily::Semaphore {
        Mode::Permit
    } else {
        mode_of(wanted)
    }
}

/// Returns the parties that keep the lock from the one at `party_idx`. Certainty presumes that the
/// dump has every stack.
pub(super) fn blockers(
    workspace: &Workspace,
    all: &[Chosen],
    party_idx: usize,
) -> Vec<HangBlocker> {
    let own = &all[party_idx];
    let Some(wanted) = own.best.first() else {
        return Vec::new();
    };
    let lock = wanted.named.lock();
    // A party with several stacks may wait for the guard of another of them.
    let passes_own_guards = mode_of(&wanted.acquisition) == Mode::Reentrant && own.n_stacks == 1;
    let guards = all.iter().enumerate();
    let guards = guards.flat_map(|(idx, other)| other.guards.iter().map(move |guard| (idx, guard)));
    let mut held: Vec<(usize, &Guard)> = guards
        .filter(|(_, guard)| may_be_one(workspace, guard.named.lock(), lock))
        .filter(|(_, guard)| excludes(&guard.acquisition, &wanted.acquisition))
        .filter(|(idx, _)| *idx != party_idx || !passes_own_guards)
        .collect();
    if let Some(container) = wanted
        .named
        .container()
        .filter(|_| workspace.is_wrapper(&lock.class))
        && held
            .iter()
            .any(|(_, guard)| guard.named.container() == Some(container))
    {
        held.retain(|(_, guard)| {
            guard
                .named
                .container()
                .is_none_or(|field| field == container)
        });
    }
    if held.is_empty() {
        return queued_writers(workspace, all, party_idx);
    }

    let sameness = |idx: usize, guard: &Guard| match idx == party_idx {
        true => wanted.named.sameness(&guard.named),
        false => Sameness::Unknown,
    };
    let is_only = held
        .iter()
        .all(|(idx, _)| *idx == held[0].0 && all[*idx].n_stacks == 1);
    if held
        .iter()
        .any(|(idx, guard)| guard.is_sure && sameness(*idx, guard) == Sameness::Same)
    {
        held.retain(|(idx, guard)| sameness(*idx, guard) == Sameness::Same);
    } else if held.iter().any(|(idx, _)| *idx != party_idx) {
        held.retain(|(idx, guard)| sameness(*idx, guard) != Sameness::Apart);
    }
    held.sort_by_key(|(idx, guard)| (!guard.is_sure, *idx));

    let blocker = |(idx, guard): (usize, &Guard)| {
        let sameness = sameness(idx, guard);
        let is_same = match (sameness, &lock.class) {
            (Sameness::Same, _) | (_, LockClass::Static(_)) => true,
            (Sameness::Apart, _) => false,
            (Sameness::Unknown, _) => {
                is_only && is_one_object(&wanted.named, &guard.named, workspace)
            }
        };
        let is_itself = idx == party_idx && (sameness == Sameness::Same || own.n_stacks == 1);
        HangBlocker {
            party: idx,
            kind: if is_itself {
                BlockerKind::Itself
            } else {
                BlockerKind::Holder
            },
            lock: described(workspace, &guard.acquisition, &guard.named, &guard.since),
            is_certain: guard.is_sure && is_same && guard.named.lock().class == lock.class,
        }
    };
    held.into_iter().map(blocker).collect()
}

/// Returns `true` if nothing suggests that two locks of one class are different objects.
fn is_one_object(a: &Named, b: &Named, workspace: &Workspace) -> bool {
    let is_element = |named: &Named| {
        let path = named.lock().path.as_ref();
        !named.lock().class.is_declaration()
            || path.is_some_and(|path| path.projections.contains(&Projection::Element))
    };
    let is_wrapper = workspace.is_wrapper(&a.lock().class);
    !is_element(a) && !is_element(b) && (!is_wrapper || a.container() == b.container())
}

/// Returns the writers that a reader queues behind.
fn queued_writers(workspace: &Workspace, all: &[Chosen], party_idx: usize) -> Vec<HangBlocker> {
    let wanted = &all[party_idx].best[0];
    let reader = &wanted.acquisition;
    // A lock that prefers readers has no queue, not even for an upgradable read.
    if reader.family != LockFamily::RwLock || reader.reentrant {
        return Vec::new();
    }
    let writers = all.iter().enumerate().filter_map(|(idx, other)| {
        let write = other.best.first()?;
        let is_writer = mode_of(reader).queues_behind(mode_of(&write.acquisition))
            && may_be_one(workspace, write.named.lock(), wanted.named.lock());
        is_writer.then(|| HangBlocker {
            party: idx,
            kind: BlockerKind::QueuedWriter,
            lock: described(workspace, &write.acquisition, &write.named, &write.place),
            is_certain: other.confidence == HangConfidence::Certain
                && is_one_object(&write.named, &wanted.named, workspace),
        })
    });
    writers.collect()
}

/// Returns the awaits at which a guard that excludes the acquisition is held.
pub(super) fn suspensions(workspace: &Workspace, wanted: &Candidate) -> Vec<HangSuspension> {
    let mut found: BTreeMap<Place, HangSuspension> = BTreeMap::new();
    for body in workspace.bodies() {
        for point in &body.points {
            let PointKind::Await { at } = point.kind else {
                continue;
            };
            for held in &point.held {
                if may_be_one(workspace, &held.acquisition.lock, wanted.named.lock())
                    && excludes(&held.acquisition, &wanted.acquisition)
                {
                    let first_call = held.chain.first().map(|step| step.span);
                    let since = Place {
                        span: first_call.unwrap_or(held.acquisition.span),
                        item: body.item.to_string(),
                    };
                    let entry = found.entry(since.clone());
                    entry.or_insert(HangSuspension { since, awaits: at });
                }
            }
        }
    }
    found.into_values().collect()
}

/// Returns cycles that share no party, the certain ones first.
pub(super) fn cycles(parties: &[HangParty], all: &[Chosen]) -> Vec<HangCycle> {
    let mut cycles: Vec<HangCycle> = Vec::new();
    let mut taken = BTreeSet::new();
    for is_certain in [true, false] {
        let found = disjoint_cycles(0..parties.len(), |party_idx| {
            let wait = parties[party_idx].wait.as_ref();
            let Some(wait) =
                wait.filter(|_| !all[party_idx].is_guess && !taken.contains(&party_idx))
            else {
                return Vec::new();
            };
            let is_sure = wait.confidence == HangConfidence::Certain && !wait.can_end;
            wait.blockers
                .iter()
                .filter(|blocker| !is_certain || (is_sure && blocker.is_certain))
                .map(|blocker| blocker.party)
                .collect()
        });
        for parties in found {
            taken.extend(parties.iter().copied());
            cycles.push(HangCycle {
                parties,
                is_certain,
            });
        }
    }
    cycles
}
