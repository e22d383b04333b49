//! The programs of findings about channels, joins, notifications and futures that are not polled.

use interlock_source::internal::{NodeFacts, creation};

use interlock_lockgraph::program::{Access, Channel, Op, Policy, Wait};

use super::builder::{Caption, ProgramBuilder};
use super::parties::Facts;
use super::{NO_FACTS, Staged, acts};
use crate::Place;
use crate::findings::finding::Finding;
use crate::findings::step::{Step, StepKind};
use crate::queries::waits::{self, Awaited, Waits};

/// Returns the program of a `guard-held-over-blocking-wait`.
pub(super) fn under_guard(facts: &Facts<'_>, waits: &Waits<'_>, finding: &Finding) -> Staged {
    let [held, wait, need] = acts(finding)[..] else {
        return Err(NO_FACTS.to_owned());
    };
    let held = facts.guard_at(&held.place, finding).ok_or(NO_FACTS)?;
    let need = facts.acquired_at(&need.place, finding).ok_or(NO_FACTS)?;

    let mut builder = ProgramBuilder::default();
    let lock = builder.lock_like(&held.acquisition.lock.class.to_string(), &held.acquisition);
    let (holder, other) = (builder.task(), builder.task());
    builder.acquire(holder, lock, &held.acquisition, &held.place);
    builder.acquire(other, lock, &need.acquisition, &need.place);
    builder.push(other, Op::Release(lock), Caption::hidden(&need.place));
    if let Some(provide) = add_wait(&mut builder, waits, wait, (holder, other)) {
        builder.push(other, provide, Caption::hidden(&need.place));
    }
    Ok(builder)
}

/// Returns the program of a `wait-cycle`. Each task waits before it would end the wait of the task
/// before it.
pub(super) fn cycle(waits: &Waits<'_>, finding: &Finding) -> Staged {
    let acts = acts(finding);
    let (links, []) = acts.as_chunks::<2>() else {
        return Err(NO_FACTS.to_owned());
    };

    let mut builder = ProgramBuilder::default();
    let mut provided = Vec::new();
    for [_, wait] in links {
        let task = builder.task();
        let next = (task + 1) % links.len();
        provided.extend(add_wait(&mut builder, waits, wait, (task, next)).map(|op| (next, op)));
    }
    for (task, op) in provided {
        builder.push(task, op, Caption::hidden(&links[task][0].place));
    }
    Ok(builder)
}

/// Returns the program of a `futurelock`.
pub(super) fn futurelock(finding: &Finding) -> Staged {
    let [first, second, wait] = acts(finding)[..] else {
        return Err(NO_FACTS.to_owned());
    };
    let name = finding.subject.as_deref().ok_or(NO_FACTS)?;
    let take = |step: &Step| Caption::of_verb(&step.place, "take", &format!("`{name}`"));

    let mut builder = ProgramBuilder::default();
    let (lock, task) = (builder.lock(name, Policy::Fifo), builder.task());
    let (future, holder, how) = if wait.kind == StepKind::BlockedTask {
        let sibling = builder.task();
        builder.share_worker();
        (sibling, second, Wait::Thread)
    } else {
        let future = add_paused_future(&mut builder, task, &second.place);
        (future, first, Wait::Task)
    };
    builder.push(
        future,
        Op::Acquire(lock, Access::Exclusive, Wait::Task),
        take(holder),
    );
    builder.push(future, Op::Await, Caption::hidden(&holder.place));
    builder.push(task, Op::Acquire(lock, Access::Exclusive, how), take(wait));
    Ok(builder)
}

/// Returns the program of a `lost-wakeup` whose notification precedes the wait.
pub(super) fn lost_wakeup(finding: &Finding) -> Staged {
    let acts = acts(finding);
    let at = acts
        .iter()
        .position(|step| step.kind == StepKind::Notification);
    let at = at.ok_or("the search cannot simulate this kind of lost wake-up")?;
    let notify = &acts[at].place;

    let mut builder = ProgramBuilder::default();
    let (waiter, notifier) = (builder.task(), builder.task());
    let listen = match (&acts[..at], &acts[at + 1..]) {
        ([wait], []) => wait,
        ([listen, pause], []) => {
            let caption = Caption::new(&pause.place, "awaits something else");
            builder.push(waiter, Op::Await, caption);
            listen
        }
        ([spawn], [listen]) if spawn.kind == StepKind::ListenerSpawn => {
            let caption = Caption::new(&spawn.place, "spawns the waiter");
            builder.push(notifier, Op::Spawn(waiter), caption);
            listen
        }
        ([check, change @ ..], [listen]) => {
            let caption = Caption::new(&check.place, "finds that it has to wait");
            builder.push(waiter, Op::EndIfSet(0), caption);
            let change = change.first().map_or(notify, |step| &step.place);
            let caption = Caption::new(change, "has changed the condition that the waiter checks");
            builder.push(notifier, Op::Set(0), caption);
            listen
        }
        _ => return Err(NO_FACTS.to_owned()),
    };
    let caption = Caption::new(&listen.place, "waits for a notification");
    builder.push(waiter, Op::Listen(0, Wait::Task), caption);
    builder.push(
        notifier,
        Op::NotifyAll(0),
        Caption::new(notify, "notifies, but nobody listens"),
    );
    Ok(builder)
}

/// Makes `task` poll a new future and then stop polling it. Returns the future's index.
pub(super) fn add_paused_future(
    builder: &mut ProgramBuilder,
    task: usize,
    paused: &Place,
) -> usize {
    let future = builder.task();
    builder.share_worker();
    builder.push(task, Op::Spawn(future), Caption::hidden(paused));
    builder.push(task, Op::Await, Caption::hidden(paused));
    builder.push(
        task,
        Op::Pause(future),
        Caption::new(paused, "no longer polls its future"),
    );
    future
}

/// Appends the wait that `step` shows to `waiter`. Returns the operation by which `provider` ends
/// the wait, or `None` if the end of `provider` does.
fn add_wait(
    builder: &mut ProgramBuilder,
    waits: &Waits<'_>,
    step: &Step,
    (waiter, provider): (usize, usize),
) -> Option<Op> {
    let wait = waits
        .all
        .iter()
        .find(|wait| wait.node.span() == step.place.span);
    let (op, provide) = match wait.map(|wait| (wait, wait.awaited)) {
        Some((wait, Awaited::Room)) => {
            let channel = add_full_channel(builder, waits, wait);
            (
                Op::Send(channel, Wait::Thread),
                Some(Op::Recv(channel, Wait::Thread)),
            )
        }
        Some((_, Awaited::Message)) => {
            let channel = builder.channel(Channel {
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
    builder.push(waiter, op, Caption::new(&step.place, step.message()));
    provide
}

/// Adds the channel of a send, filled to the capacity that its constructor is given.
fn add_full_channel<'t>(
    builder: &mut ProgramBuilder,
    waits: &Waits<'t>,
    send: &waits::Wait<'t>,
) -> usize {
    let literal = creation(waits.trees, send.operation).and_then(|made| made.child(0));
    let capacity = literal.and_then(|size| size.integer()?.try_into().ok());
    let name = waits::name_of(waits.trees.node(send.operation.subject));
    match capacity {
        Some(0) => {}
        Some(capacity) => builder.assume(format!("{name} is full (capacity {capacity})")),
        None => builder.assume(format!("{name} is full")),
    }
    let capacity = capacity.unwrap_or(1);
    builder.channel(Channel {
        capacity,
        n_messages: capacity,
    })
}
