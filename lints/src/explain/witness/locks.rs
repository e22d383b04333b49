//! The programs of findings in which every wait is for a lock.

use std::collections::BTreeMap;

use interlock_lockgraph::program::Op;
use interlock_source::{AccessPath, LockClass, LockFamily, Mode, Projection};

use super::builder::{Caption, ProgramBuilder};
use super::parties::{Facts, Party, Taken};
use super::{MAX_TASKS, NO_FACTS, Staged, acts, waits};
use crate::findings::finding::Finding;
use crate::findings::step::{Step, StepKind};

/// The identity of an outer lock: its class and, unless it is a static, a lock of the cycle and the
/// path from that lock's owner to the outer lock.
type GateKey<'a> = (&'a LockClass, Option<(&'a LockClass, &'a [Projection])>);

/// Returns the program of a `lock-order-inversion`.
pub(super) fn cycle(facts: &Facts<'_>, finding: &Finding) -> Staged {
    let story = finding.story().0;
    let threads: Vec<&[&Step]> = story.split_inclusive(|step| step.ends_thread()).collect();
    if threads.len() > MAX_TASKS {
        return Err(format!("the cycle has more than {MAX_TASKS} tasks"));
    }
    if !story.iter().any(|step| step.holds()) {
        let last = acts(finding).pop().ok_or(NO_FACTS)?;
        let each = facts.acquired_at(&last.place, finding).ok_or(NO_FACTS)?;
        return Ok(two_objects(finding, [&each, &each]));
    }

    let party = |steps: &&[&Step]| {
        let held = steps.iter().find(|step| step.holds())?;
        facts.party(steps, held, steps.last()?)
    };
    let parties: Option<Vec<Party>> = threads.iter().map(party).collect();
    let parties = parties.ok_or(NO_FACTS)?;
    if let [only] = &parties[..] {
        return Ok(two_objects(finding, [only.held(), &only.wanted]));
    }

    let mut builder = ring(&parties);
    for (at, steps) in threads.iter().enumerate() {
        for writer in steps.iter().filter(|step| step.queues_readers()) {
            add_waiter(
                &mut builder,
                facts,
                (finding, writer),
                (at + 1) % threads.len(),
            )?;
        }
    }
    Ok(builder)
}

/// Returns the program of a lock that its holder acquires again.
pub(super) fn reentry(facts: &Facts<'_>, finding: &Finding) -> Staged {
    let acts = acts(finding);
    let (held, again) = acts.first().zip(acts.last()).ok_or(NO_FACTS)?;
    let party = facts
        .party(&finding.story().0, held, again)
        .ok_or(NO_FACTS)?;
    let (held, wanted) = (party.held(), &party.wanted);
    if held.acquisition.family == LockFamily::Cell {
        return Err("a second borrow panics, and does not wait".to_owned());
    }

    let name = wanted.acquisition.lock.class.to_string();
    let mut builder = ProgramBuilder::default();
    let (lock, task) = (builder.lock_like(&name, &held.acquisition), builder.task());
    if let Some(parked_at) = &party.parked_at {
        let future = waits::add_paused_future(&mut builder, task, parked_at);
        builder.acquire(future, lock, &held.acquisition, &held.place);
        builder.push(future, Op::Await, Caption::hidden(&held.place));
    } else {
        builder.acquire(task, lock, &held.acquisition, &held.place);
    }
    builder.acquire(task, lock, &wanted.acquisition, &wanted.place);
    if party.has_time_limit {
        builder.limit_time(task);
    }

    let only_reads = [held, wanted]
        .iter()
        .all(|taken| taken.acquisition.mode == Mode::Shared);
    match &finding.raised_by {
        Some(writer) => add_waiter(&mut builder, facts, (finding, writer), lock)?,
        None if only_reads && !held.acquisition.upgradable => {
            return Err("the finding names no writer".to_owned());
        }
        None => {}
    }
    Ok(builder)
}

/// Returns the program of a blocking guard that is held across an await.
pub(super) fn across_await(facts: &Facts<'_>, finding: &Finding) -> Staged {
    let [held, parked, ..] = acts(finding)[..] else {
        return Err(NO_FACTS.to_owned());
    };
    let held = facts.guard_at(&held.place, finding).ok_or(NO_FACTS)?;
    let guard = &held.acquisition;
    if guard.reentrant && guard.family == LockFamily::Mutex {
        return Err(
            "the lock is re-entrant, so other tasks on the same thread can take it".to_owned(),
        );
    }
    let mut waiter = finding.raised_by.iter();
    if facts.is_on_own_thread(&held.place)
        || waiter.any(|step| step.kind == StepKind::DelayedWaiter)
    {
        return Err(
            "the task with the guard, or the one that waits for it, has a thread of its own"
                .to_owned(),
        );
    }

    let mut builder = ProgramBuilder::default();
    let (lock, task) = (
        builder.lock_like(&guard.lock.class.to_string(), guard),
        builder.task(),
    );
    builder.acquire(task, lock, guard, &held.place);
    builder.push(
        task,
        Op::Await,
        Caption::new(&parked.place, "is suspended with the guard"),
    );
    match &finding.raised_by {
        Some(waiter) => add_waiter(&mut builder, facts, (finding, waiter), lock)?,
        None if guard.mode == Mode::Shared => {
            return Err("the finding names no code that waits for the guard".to_owned());
        }
        None => {
            builder.assume("a second task runs the same code");
            let second = builder.task();
            builder.acquire(second, lock, guard, &held.place);
        }
    }

    builder.assume("both tasks need the same worker thread");
    builder.share_worker();
    Ok(builder)
}

/// Adds a task that only acquires the lock at `lock_idx`, as `step` shows it.
fn add_waiter(
    builder: &mut ProgramBuilder,
    facts: &Facts<'_>,
    (finding, step): (&Finding, &Step),
    lock_idx: usize,
) -> Result<(), String> {
    let waiter = facts.acquired_at(&step.place, finding).ok_or(NO_FACTS)?;
    let task = builder.task();
    builder.acquire(task, lock_idx, &waiter.acquisition, &waiter.place);
    Ok(())
}

/// Returns two runs of code that locks two objects of one class, in opposite orders.
fn two_objects(finding: &Finding, acquisitions: [&Taken; 2]) -> ProgramBuilder {
    let class = finding.locks.first().map_or("", String::as_str);
    let mut builder = ProgramBuilder::default();
    let like = &acquisitions[0].acquisition;
    let [x, y] = ["x", "y"].map(|object| builder.lock_like(&format!("{class} of {object}"), like));
    for order in [[x, y], [y, x]] {
        let task = builder.task();
        for (lock, taken) in order.into_iter().zip(acquisitions) {
            builder.acquire(task, lock, &taken.acquisition, &taken.place);
        }
    }
    builder.assume("two callers pass the same two objects in opposite orders");
    builder
}

/// Returns one task for each party. Party `i` holds lock `i`, and waits for the next. Of its other
/// guards, only those that a second party takes too are kept.
fn ring(parties: &[Party]) -> ProgramBuilder {
    let mut builder = ProgramBuilder::default();
    for party in parties {
        let held = &party.held().acquisition;
        builder.lock_like(&held.lock.class.to_string(), held);
    }

    let keys: Vec<Vec<Option<GateKey<'_>>>> = parties.iter().map(gate_keys).collect();
    let is_common = |key: &GateKey<'_>| {
        let takers = keys.iter().filter(|party| party.contains(&Some(*key)));
        takers.count() > 1
    };
    let mut gates = BTreeMap::new();
    for (party, keys) in parties.iter().zip(&keys) {
        let task = builder.task();
        for (at, (guard, key)) in party.guards.iter().zip(keys).enumerate() {
            let lock = match key.filter(is_common) {
                _ if at == party.held_idx => task,
                Some(key) => *gates
                    .entry(key)
                    .or_insert_with(|| builder.lock_like(&key.0.to_string(), &guard.acquisition)),
                None => continue,
            };
            builder.acquire(task, lock, &guard.acquisition, &guard.place);
        }

        let (wanted, next) = (&party.wanted, (task + 1) % parties.len());
        builder.acquire(task, next, &wanted.acquisition, &wanted.place);
        if party.has_time_limit {
            builder.limit_time(task);
        }
    }
    builder
}

/// Returns the identity of each guard's lock, or `None` if another party's lock of that class may
/// be another object. A map or a semaphore admits several holders, and is no gate.
fn gate_keys(party: &Party) -> Vec<Option<GateKey<'_>>> {
    let mut cycle = [party.held(), &party.wanted].map(|taken| &taken.acquisition.lock);
    cycle.sort();

    let mut classes: Vec<&LockClass> = cycle.iter().map(|lock| &lock.class).collect();
    let mut keys = Vec::new();
    for Taken { acquisition, .. } in &party.guards {
        let (class, path) = (&acquisition.lock.class, acquisition.lock.path.as_ref());
        let is_lock = matches!(acquisition.family, LockFamily::Mutex | LockFamily::RwLock);
        let beside = (cycle.iter())
            .find_map(|lock| Some((&lock.class, path_from_owner(lock.path.as_ref()?, path?)?)));
        let is_known = matches!(class, LockClass::Static(_)) || beside.is_some();
        let key = (
            class,
            beside.filter(|_| !matches!(class, LockClass::Static(_))),
        );
        keys.push((is_lock && is_known && !classes.contains(&class)).then_some(key));
        classes.push(class);
    }
    keys
}

/// Returns the steps that lead from the object with the field `lock` to `gate`.
fn path_from_owner<'a>(lock: &AccessPath, gate: &'a AccessPath) -> Option<&'a [Projection]> {
    let (_, owner) = lock.projections.split_last()?;
    let is_comparable = lock.root == gate.root && lock.is_exact() && gate.is_exact();
    gate.projections
        .strip_prefix(owner)
        .filter(|_| is_comparable)
}
