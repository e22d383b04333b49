//! The programs of findings about channels, joins, notifications and futures that are not polled.

use interlock_source::internal::{NodeFacts, creation};

use interlock_lockgraph::program::{Access, Channel, Op, Policy, Wait};

use super::parties::Facts;
use super::scene::{Caption, Scene};
use super::{NO_FACTS, Staged, acts};
use crate::queries::waits::{self, Awaited, Waits};
use crate::rules::futurelock::BLOCKS;
use crate::rules::lost_wakeup::{ONLY_LISTENERS, SPAWNED};
use crate::{Finding, Place, Step};

/// Returns the program of a `guard-held-over-blocking-wait`.
pub(super) fn under_guard(facts: &Facts<'_>, waits: &Waits<'_>, finding: &Finding) -> Staged {
    let [held, wait, need] = acts(finding)[..] else {
        return Err(NO_FACTS.to_owned());
    };
    let held = facts.guard_at(&held.place, finding).ok_or(NO_FACTS)?;
    let need = facts.acquired_at(&need.place, finding).ok_or(NO_FACTS)?;

    let mut scene = Scene::default();
    let lock = scene.lock_like(&held.acquisition.lock.class.to_string(), &held.acquisition);
    let (holder, other) = (scene.task(), scene.task());
    scene.acquire(holder, lock, &held.acquisition, &held.place);
    scene.acquire(other, lock, &need.acquisition, &need.place);
    scene.push(other, Op::Release(lock), Caption::hidden(&need.place));
    if let Some(provide) = add_wait(&mut scene, waits, wait, (holder, other)) {
        scene.push(other, provide, Caption::hidden(&need.place));
    }
    Ok(scene)
}

/// Returns the program of a `wait-cycle`. Each task waits before it would end the wait of the task
/// before it.
pub(super) fn cycle(waits: &Waits<'_>, finding: &Finding) -> Staged {
    let acts = acts(finding);
    let (links, []) = acts.as_chunks::<2>() else {
        return Err(NO_FACTS.to_owned());
    };

    let mut scene = Scene::default();
    let mut provided = Vec::new();
    for [_, wait] in links {
        let task = scene.task();
        let next = (task + 1) % links.len();
        provided.extend(add_wait(&mut scene, waits, wait, (task, next)).map(|op| (next, op)));
    }
    for (task, op) in provided {
        scene.push(task, op, Caption::hidden(&links[task][0].place));
    }
    Ok(scene)
}

/// Returns the program of a `futurelock`.
pub(super) fn futurelock(finding: &Finding) -> Staged {
    let [first, second, wait] = acts(finding)[..] else {
        return Err(NO_FACTS.to_owned());
    };
    let name = finding.message.split('`').nth(1).ok_or(NO_FACTS)?;
    let take = |step: &Step| Caption::of_verb(&step.place, "take", &format!("`{name}`"));

    let mut scene = Scene::default();
    let (lock, task) = (scene.lock(name, Policy::Fifo), scene.task());
    let (future, holder, how) = if wait.message == BLOCKS {
        let sibling = scene.task();
        scene.share_worker();
        (sibling, second, Wait::Thread)
    } else {
        let future = add_paused_future(&mut scene, task, &second.place);
        (future, first, Wait::Task)
    };
    scene.push(
        future,
        Op::Acquire(lock, Access::Exclusive, Wait::Task),
        take(holder),
    );
    scene.push(future, Op::Await, Caption::hidden(&holder.place));
    scene.push(task, Op::Acquire(lock, Access::Exclusive, how), take(wait));
    Ok(scene)
}

/// Returns the program of a `lost-wakeup` whose notification precedes the wait.
pub(super) fn lost_wakeup(finding: &Finding) -> Staged {
    let acts = acts(finding);
    let at = acts.iter().position(|step| step.message == ONLY_LISTENERS);
    let at = at.ok_or("no program describes this kind of lost wake-up")?;
    let notify = &acts[at].place;

    let mut scene = Scene::default();
    let (waiter, notifier) = (scene.task(), scene.task());
    let listen = match (&acts[..at], &acts[at + 1..]) {
        ([wait], []) => wait,
        ([listen, pause], []) => {
            let caption = Caption::new(&pause.place, "awaits something else");
            scene.push(waiter, Op::Await, caption);
            listen
        }
        ([spawn], [listen]) if spawn.message == SPAWNED => {
            let caption = Caption::new(&spawn.place, "spawns the waiter");
            scene.push(notifier, Op::Spawn(waiter), caption);
            listen
        }
        ([check, change @ ..], [listen]) => {
            let caption = Caption::new(&check.place, "finds that it has to wait");
            scene.push(waiter, Op::EndIfSet(0), caption);
            let change = change.first().map_or(notify, |step| &step.place);
            let caption = Caption::new(change, "has changed what the waiter tests");
            scene.push(notifier, Op::Set(0), caption);
            listen
        }
        _ => return Err(NO_FACTS.to_owned()),
    };
    let caption = Caption::new(&listen.place, "waits for a notification");
    scene.push(waiter, Op::Listen(0, Wait::Task), caption);
    scene.push(
        notifier,
        Op::NotifyAll(0),
        Caption::new(notify, "notifies, but nobody listens"),
    );
    Ok(scene)
}

/// Makes `task` poll a new future and then stop polling it. Returns the future's index.
pub(super) fn add_paused_future(scene: &mut Scene, task: usize, paused: &Place) -> usize {
    let future = scene.task();
    scene.share_worker();
    scene.push(task, Op::Spawn(future), Caption::hidden(paused));
    scene.push(task, Op::Await, Caption::hidden(paused));
    scene.push(
        task,
        Op::Pause(future),
        Caption::new(paused, "no longer polls its future"),
    );
    future
}

/// Appends the wait that `step` shows to `waiter`. Returns the operation by which `provider` ends
/// the wait, or `None` if the end of `provider` does.
fn add_wait(
    scene: &mut Scene,
    waits: &Waits<'_>,
    step: &Step,
    (waiter, provider): (usize, usize),
) -> Option<Op> {
    let wait = waits
        .all
        .iter()
        .find(|own| own.node.span() == step.place.span);
    let (op, provide) = match wait.map(|wait| (wait, wait.awaited)) {
        Some((wait, Awaited::Room)) => {
            let channel = add_full_channel(scene, waits, wait);
            (
                Op::Send(channel, Wait::Thread),
                Some(Op::Recv(channel, Wait::Thread)),
            )
        }
        Some((_, Awaited::Message)) => {
            let channel = scene.channel(Channel {
                capacity: usize::MAX,
                n_messages: 0,
            });
            (
                Op::Recv(channel, Wait::Thread),
                Some(Op::Send(channel, Wait::Thread)),
            )
        }
        Some((_, Awaited::Signal | Awaited::Arrival)) => (
            Op::Listen(waiter, Wait::Thread),
            Some(Op::NotifyOne(waiter)),
        ),
        // A scope, a pool's job and the holder of a permit also release their waiter by ending.
        Some((_, Awaited::End)) | None => (Op::Join(provider, Wait::Thread), None),
    };
    scene.push(waiter, op, Caption::new(&step.place, &step.message));
    provide
}

/// Adds the channel of a send, filled to the capacity that its constructor is given.
fn add_full_channel<'t>(scene: &mut Scene, waits: &Waits<'t>, send: &waits::Wait<'t>) -> usize {
    let literal = creation(waits.trees, send.operation).and_then(|made| made.child(0));
    let capacity = literal.and_then(|size| size.integer()?.try_into().ok());
    let name = waits::name_of(waits.trees.node(send.operation.subject));
    match capacity {
        Some(0) => {}
        Some(capacity) => scene.assume(format!("{name} is full (capacity {capacity})")),
        None => scene.assume(format!("{name} is full")),
    }
    let capacity = capacity.unwrap_or(1);
    scene.channel(Channel {
        capacity,
        n_messages: capacity,
    })
}
