//! Checks that a cluster recovers once the faults have ended.

use std::collections::BTreeSet;

use interlock_sync::time::{Duration, Instant, sleep};

use super::consumer_clients::{DURABLE, WORKER, ack, fetch};
use super::history::{History, Violation};
use super::invariants;
use super::operator::Operator;
use super::swarm::{Swarm, TestStream};
use super::world::World;
use crate::api::{ConsumerInfo, Request, Response};
use crate::core::names::ServerId;

/// The time that the cluster gets to recover after the last fault, before any server is restarted.
/// Elections and leadership transfers must finish, and lagging replicas must catch up.
const SETTLED_AFTER: Duration = Duration::from_secs(15);
/// The time within which the cluster must become healthy after all servers are restarted.
const HEALTHY_WITHIN: Duration = Duration::from_secs(180);
/// The time allowed for removing leftover directories and for all replicas to reach the same log
/// index.
const QUIET: Duration = Duration::from_secs(45);
/// The timeout for any operation in a cluster without faults.
const TIMEOUT: Duration = Duration::from_secs(60);
/// The polling interval.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Waits until `holds` returns `true`. A timeout is a violation.
pub(super) async fn until(
    world: &World,
    what: &str,
    holds: impl Fn(&World) -> bool,
) -> Result<(), Violation> {
    if world.until(TIMEOUT, holds).await {
        return Ok(());
    }
    Err(Violation::Broken(format!("there is never {what}")))
}

/// Ends all faults without restarting any server. Then checks that health checks report the write
/// errors, and that each stream with a working majority elects a leader.
pub(super) async fn settle(world: &World) -> Result<(), Violation> {
    world.network.heal();
    for id in world.ids() {
        world.disk(*id).heal();
        world.disk(*id).release_all();
    }
    sleep(SETTLED_AFTER).await;
    invariants::check_while_running(world)?;
    invariants::check_settled(world)?;
    for name in invariants::streams_with_quorum(world) {
        until(world, &format!("a leader of {name}"), |world| {
            world.stream_leader(&name).is_some()
        })
        .await?;
    }
    Ok(())
}

/// Restarts all servers and waits until they are healthy.
pub(super) async fn restart(
    world: &mut World,
    operator: &Operator,
    swarm: &Swarm,
) -> Result<(), Violation> {
    for id in world.ids().to_vec() {
        invariants::stop_gracefully(world, id).await?;
        if !world.try_boot(id).await {
            return Err(Violation::Broken(format!(
                "{id} does not start on a healthy disk"
            )));
        }
    }

    operator.finish(world).await?;

    let deadline = Instant::now() + HEALTHY_WITHIN;
    loop {
        let unhealthy = invariants::unhealthy(world);
        if unhealthy.is_empty() {
            break;
        }
        if Instant::now() >= deadline {
            return Err(Violation::Broken(format!(
                "not healthy after {HEALTHY_WITHIN:?}: {}",
                unhealthy.join("; ")
            )));
        }
        sleep(POLL_INTERVAL).await;
    }

    sleep(QUIET).await;
    if swarm.has_operator {
        Ok(())
    } else {
        invariants::check_nothing_rebuilt(world)
    }
}

/// Checks that a recovered cluster is usable: every server responds, and every stored message is
/// delivered.
pub(super) async fn check_use(
    world: &World,
    swarm: &Swarm,
    history: &History,
) -> Result<(), Violation> {
    check_deliveries(world, history).await?;
    if swarm.parts.contains(&TestStream::W) {
        drain_work_queue(world).await?;
    }
    for part in &swarm.parts {
        for id in world.running() {
            let (subject, payload) = (format!("{}.end", part.name()), format!("end {id}"));
            let published = world.publish(id, &subject, payload.as_bytes()).await;
            published.map_err(|answer| {
                Violation::Broken(format!("{} through {id}: {answer}", part.name()))
            })?;
        }
    }
    for part in [TestStream::A, TestStream::B] {
        check_consumers(world, part).await?;
    }
    Ok(())
}

/// Checks that the inactive consumers, and only those, have been removed.
async fn check_consumers(world: &World, part: TestStream) -> Result<(), Violation> {
    let kept = if part == TestStream::A {
        vec![DURABLE.to_owned()]
    } else {
        Vec::new()
    };
    let deadline = Instant::now() + TIMEOUT;
    loop {
        let answer = world
            .ask(Request::ConsumerNames(part.name().to_owned()))
            .await;
        if answer == Response::Names(kept.clone()) {
            return Ok(());
        }
        if Instant::now() >= deadline {
            return Err(Violation::Broken(format!(
                "the consumers of {} are {answer:?}, not {kept:?}",
                part.name()
            )));
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Checks that every stored message was acknowledged earlier or is delivered now.
async fn check_deliveries(world: &World, history: &History) -> Result<(), Violation> {
    let stream = TestStream::A.name();
    let held = invariants::agreed_contents(world, stream)?;
    let mut seen = drain(world, stream, DURABLE).await?;
    let acknowledged = history
        .deliveries
        .iter()
        .filter(|delivery| delivery.is_acknowledged);
    seen.extend(acknowledged.map(|delivery| delivery.seq));
    match held.keys().find(|seq| !seen.contains(seq)) {
        Some(seq) => Err(Violation::Broken(format!(
            "message {seq} of {stream} is delivered to nobody"
        ))),
        None => Ok(()),
    }
}

/// Drains the work queue and checks that it becomes empty.
async fn drain_work_queue(world: &World) -> Result<(), Violation> {
    let stream = TestStream::W.name();
    drain(world, stream, WORKER).await?;
    let is_empty = |seen: &World| {
        let on = |id: &ServerId| {
            seen.stream(*id, stream)
                .is_none_or(|found| found.totals().messages == 0)
        };
        seen.ids().iter().all(on)
    };
    until(world, "an end of the work queue", is_empty).await
}

/// Fetches and acknowledges messages until none are left. Returns the sequences received.
async fn drain(world: &World, stream: &str, consumer: &str) -> Result<BTreeSet<u64>, Violation> {
    let mut seen = BTreeSet::new();
    let deadline = Instant::now() + TIMEOUT;
    loop {
        let fetched = world
            .ask(fetch(stream, consumer, 50, Duration::from_secs(1)))
            .await;
        if let Response::Fetched(deliveries, _) = fetched {
            for delivery in deliveries {
                let seq = delivery.message.seq;
                let _outcome = world.ask(ack(stream, consumer, seq)).await;
                seen.insert(seq);
            }
        }

        let left = info(world, stream, consumer).await;
        if left
            .as_ref()
            .is_some_and(|info| info.n_pending == 0 && info.n_ack_pending == 0)
        {
            return Ok(seen);
        }
        if Instant::now() >= deadline {
            return Err(Violation::Broken(format!(
                "{stream} > {consumer} comes to no end: {left:?}"
            )));
        }
    }
}

async fn info(world: &World, stream: &str, consumer: &str) -> Option<ConsumerInfo> {
    let request = Request::ConsumerInfo {
        stream: stream.to_owned(),
        consumer: consumer.to_owned(),
    };
    match world.ask(request).await {
        Response::Consumer(info) => Some(*info),
        _ => None,
    }
}
