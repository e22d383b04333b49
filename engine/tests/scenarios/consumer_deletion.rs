//! Scenarios S-43 to S-45i and S-110: how inactive consumers are deleted, and what keeps a consumer
//! alive.

use std::sync::Arc;
use std::time::Duration;

use interlock_engine::api::{Fetch, FetchEnd, Request, Response};
use interlock_engine::core::config::ConsumerConfig;
use interlock_engine::core::names::ServerId;
use interlock_engine::failpoint;
use interlock_engine::sim::World;
use interlock_sync::token::CancellationToken;
use tokio::time::{Instant, sleep};

use crate::consumers::{
    FIRED, INTERVAL_MAX, LONG, NO_WAIT, SOON, ack, away_from_meta, created_ns, ephemeral,
    fill_meta, is_gone, is_here, key, meta_has, n_attempts, n_deletions, n_proposals, others,
    proposals, until_proposed, with_consumer, with_stream,
};
use crate::harness::{Outcome, expect};

/// Returns `true` if a server has a file of the consumer `name` in the directory of unreplicated
/// consumers.
fn has_folder(world: &World, id: ServerId, name: &str) -> bool {
    let folder = World::folder(id).join("consumers");
    world
        .disk(id)
        .files()
        .keys()
        .any(|path| path.starts_with(&folder) && path.to_string_lossy().contains(name))
}

scenario!(s_43_a_direct_consumer_in_a_cluster, "S-43", [DirectConsumerUsesMeta => "a direct consumer leaks"], async {
    let world = with_stream(43).await?;
    let here = others(&world, world.meta_leader().ok_or("no meta leader")?)[0];
    let engine = world.engine(here).ok_or("no engine")?;
    let direct = engine.add_direct_consumer("T", ConsumerConfig::default()).await.map_err(|error| format!("{error:?}"))?;
    let name = direct.key().name.clone();
    let (seqs, _) = world.fetch(here, "T", &name, Fetch { batch: 4, expires: Duration::from_secs(1) }).await?;
    expect(seqs == [1, 2, 3, 4], format!("delivered {seqs:?}"))?;
    let acked = |seq| Request::Ack {
        stream: "T".to_owned(),
        consumer: name.clone(),
        seq,
        kind: interlock_engine::api::AckKind::Ack,
    };
    for seq in seqs {
        expect(world.request(here, acked(seq)).await == Response::Done, "not acknowledged")?;
    }
    expect(engine.consumer_assignment(direct.key()).is_none(), "the meta layer knows of it")?;
    sleep(Duration::from_secs(4)).await;
    expect(has_folder(&world, here, &name) && engine.consumer(direct.key()).is_some(), "deleted too early")?;
    sleep(Duration::from_millis(2500)).await;
    expect(engine.consumer(direct.key()).is_none(), "a direct consumer leaks")?;
    expect(!has_folder(&world, here, &name), "its folder is left")?;
    expect(n_deletions(&world, here) == 1 && n_proposals(&world) == 0, "a removal was proposed")
});

scenario!(s_44_without_a_cluster, "S-44", [], async {
    let mut world = World::start(1, 44).await;
    let here = ServerId(1);
    world.create_stream("T", 1).await?;
    world.publish(here, "T.a", b"one").await?;
    world.create_consumer("T", ephemeral(1)).await?;
    sleep(Duration::from_secs(5)).await;
    expect(
        is_here(&world, here) && has_folder(&world, here, "T-C"),
        "deleted too early",
    )?;
    sleep(Duration::from_millis(1500)).await;
    expect(is_gone(&world), "an inactive consumer stays")?;
    expect(!has_folder(&world, here, "T-C"), "its folder is left")?;
    expect(
        n_deletions(&world, here) == 1 && n_proposals(&world) == 0,
        "a removal was proposed",
    )?;
    world.crash(here);
    world.boot(here).await;
    expect(
        is_gone(&world) && world.stream(here, "T").is_some(),
        "it is there again after a restart",
    )
});

/// Sets up an inactive consumer whose server is waiting to propose its removal again. Returns the
/// world and that server.
async fn waiting_to_retry_removal() -> Result<(World, ServerId), String> {
    let world = with_consumer(ephemeral(1)).await?;
    let here = away_from_meta(&world).await?;
    world.network.lose_proposals(u64::MAX);
    // Wait for a fixed time, not for a proposal: with a mutation there may be no proposal.
    sleep(FIRED).await;
    Ok((world, here))
}

scenario!(s_45_the_server_quits, "S-45", [
    DeleteInactiveConsumerLocally => "the consumer's folder is gone",
    DeleteLocallyOnLoopExit => "the consumer's folder is gone",
], async {
    let (mut world, here) = waiting_to_retry_removal().await?;
    let server = world.server(here).ok_or("no server")?;
    let before = proposals(&world, here).len();
    let consumer = world.consumer(here, "T", "C");
    server.context().quit.cancel();
    sleep(Duration::from_millis(100)).await;
    expect(has_folder(&world, here, "T-C"), "the consumer's folder is gone")?;
    // Only the stream's consumer map and this test still hold a reference.
    let n_holders = consumer.as_ref().map_or(0, Arc::strong_count);
    expect(n_holders == 2, format!("{n_holders} hold the consumer: its tasks stay"))?;
    let lost = world.network.n_proposals();
    world.stop(here).await;
    expect(world.network.n_proposals() == lost && before == 1, "proposed after the quit signal")?;
    expect(has_folder(&world, here, "T-C"), "the consumer's folder is gone")?;
    world.boot(here).await;
    expect(world.until(SOON, |world| is_here(world, here)).await, "it is not there after the restart")?;
    expect(others(&world, here).into_iter().all(|other| meta_has(&world, other)), "the meta layer has removed it")
});

scenario!(s_45_the_cluster_quits, "S-45", [
    DeleteInactiveConsumerLocally => "the consumer's folder is gone",
    DeleteLocallyOnLoopExit => "the consumer's folder is gone",
], async {
    let (mut world, here) = waiting_to_retry_removal().await?;
    let server = world.server(here).ok_or("no server")?;
    let lost = world.network.n_proposals();
    let begun = Instant::now();
    server.stop_engine().await;
    expect(has_folder(&world, here, "T-C"), "the consumer's folder is gone")?;
    expect(!server.context().quit.is_cancelled(), "the server quits too")?;
    sleep(Duration::from_millis(100)).await;
    // The fatal-error handler and the heartbeat task belong to the server, and keep running.
    let n_running = server.context().tasks.n_running();
    expect(n_running == 2, format!("{n_running} tasks run {:?} after the engine was stopped", begun.elapsed()))?;
    sleep(Duration::from_secs(120)).await;
    expect(world.network.n_proposals() == lost, "proposed after the quit signal")?;
    world.stop(here).await;
    world.boot(here).await;
    expect(world.until(SOON, |world| is_here(world, here)).await, "it is not there after the restart")?;
    expect(has_folder(&world, here, "T-C"), "the consumer's folder is gone")
});

/// The reason why a removal is not committed.
#[derive(Clone, Copy)]
enum Obstacle {
    LostProposals,
    NoQuorum,
}

/// Sets up an inactive consumer whose server has just made its first attempt to propose the
/// removal. Returns the world and that server.
async fn hindered_by(obstacle: Obstacle) -> Result<(World, ServerId), String> {
    // The stream has no raft group, which keeps long waits cheap.
    let mut world = World::start(3, 28).await;
    world.create_stream("T", 1).await?;
    // The threshold gives the server time to notice that the meta leader is gone.
    let inactive_threshold = Duration::from_secs(30);
    world
        .create_consumer(
            "T",
            ConsumerConfig {
                inactive_threshold,
                ..ephemeral(1)
            },
        )
        .await?;
    let here = away_from_meta(&world).await?;

    match obstacle {
        Obstacle::LostProposals => world.network.lose_proposals(u64::MAX),
        Obstacle::NoQuorum => others(&world, here)
            .into_iter()
            .for_each(|other| world.crash(other)),
    }
    until_proposed(&world, here, 1).await?;
    Ok((world, here))
}

scenario!(a_shutdown_without_quorum_deletes_nothing, "S-00", [DeleteLocallyOnLoopExit => "the consumer's folder is gone"], async {
    for (is_engine_only, wait_s) in [(true, 0), (false, 0), (true, 200), (false, 200)] {
        let (mut world, here) = hindered_by(Obstacle::NoQuorum).await?;
        sleep(Duration::from_secs(wait_s)).await;
        expect(proposals(&world, here).is_empty(), "a proposal was sent")?;
        if is_engine_only {
            world.server(here).ok_or("no server")?.stop_engine().await;
            sleep(SOON).await;
        }
        world.stop(here).await;
        expect(has_folder(&world, here, "T-C"), "the consumer's folder is gone")?;
    }
    Ok(())
});

scenario!(every_kind_of_consumer_waits_for_the_commit, "S-00", [DeleteInactiveConsumerLocally => "gone before its removal was committed"], async {
    for (of_stream, replicas) in [(1, 1), (3, 1), (3, 3)] {
        for durable in [false, true] {
            let kind = format!("{replicas} of {of_stream} replicas, durable: {durable}");
            let world = World::start(3, 28).await;
            world.create_stream("T", of_stream).await?;
            let inactive_threshold = Duration::from_secs(5);
            world.create_consumer("T", ConsumerConfig { durable, inactive_threshold, ..ephemeral(replicas) }).await?;
            let here = away_from_meta(&world).await?;
            world.network.lose_proposals(1);
            sleep(SOON).await;
            expect(meta_has(&world, here), format!("{kind}: removed though the proposal was lost"))?;
            expect(is_here(&world, here), format!("{kind}: gone before its removal was committed"))?;
            expect(world.until(Duration::from_secs(60), is_gone).await, format!("{kind}: an inactive consumer stays"))?;
        }
    }
    Ok(())
});

/// Returns the next `n` waits between a server's attempts to propose the removal, to the second.
async fn next_waits(world: &World, here: ServerId, n: usize) -> Result<Vec<u64>, String> {
    let mut waits = Vec::new();
    while waits.len() < n {
        let (begun, n_before) = (Instant::now(), n_attempts(world, here));
        while n_attempts(world, here) == n_before {
            if begun.elapsed() > INTERVAL_MAX {
                return Err(format!(
                    "not proposed again within five minutes, after waits of {waits:?} s"
                ));
            }
            sleep(Duration::from_secs(1)).await;
        }
        waits.push(begun.elapsed().as_secs());
    }
    Ok(waits)
}

scenario!(the_timer_keeps_to_its_waits, "S-00", [
    NoRetryBackoff => "the waits do not double",
    UnboundedRetryInterval => "not proposed again within five minutes",
], async {
    for obstacle in [Obstacle::LostProposals, Obstacle::NoQuorum] {
        let (world, here) = hindered_by(obstacle).await?;
        let waits = next_waits(&world, here, 6).await?;
        // Each wait is measured to a second, and doubling doubles that error.
        let doubles = waits.windows(2).all(|pair| pair[1].abs_diff((2 * pair[0]).min(300)) <= 3);
        expect(doubles && waits[5].abs_diff(300) <= 1, format!("the waits do not double up to five minutes: {waits:?}"))?;
    }
    Ok(())
});

scenario!(many_lost_proposals_are_repeated, "S-00", [NoDeleteProposalRetry => "not proposed again"], async {
    let (world, here) = hindered_by(Obstacle::LostProposals).await?;
    next_waits(&world, here, 11).await?;
    // Let the last proposal be lost too.
    sleep(SOON).await;
    expect(is_here(&world, here) && proposals(&world, here).len() == 12, "the proposals were not lost")?;
    world.network.lose_proposals(0);
    expect(world.until(INTERVAL_MAX, is_gone).await, "not proposed again after twelve losses")
});

scenario!(s_45c_loops_leave_no_timers, "S-45c", [LeakTimerPerRetry => "timers outlive their loops"], async {
    let (world, here) = waiting_to_retry_removal().await?;
    let (server, engine) = (world.server(here).ok_or("no server")?, world.engine(here).ok_or("no engine")?);
    let consumer = world.consumer(here, "T", "C").ok_or("no consumer")?;
    let n_before = server.context().tasks.n_running();
    let lost = world.network.n_proposals();
    for _ in 0..10 {
        let token = CancellationToken::new();
        for _ in 0..1000 {
            consumer.watch_until(&engine, token.clone());
        }
        sleep(FIRED).await;
        token.cancel();
    }
    expect(world.network.n_proposals() >= lost + 10_000, "the loops have not begun")?;
    sleep(Duration::from_millis(100)).await;
    let n_after = server.context().tasks.n_running();
    // With the mutation, the leader's own loop may also have advanced by one round.
    expect(n_after <= n_before, format!("timers outlive their loops: {n_before} tasks became {n_after}"))
});

scenario!(s_45d_a_client_may_be_at_work, "S-45d", [LookUpByConsumerSeq => "deleted while a client may be at work"], async {
    let backoff = [1, 30].map(Duration::from_secs).to_vec();
    let config = ConsumerConfig { backoff, filter: Some("T.eu".to_owned()), ..ephemeral(3) };
    let world = with_stream(45).await?;
    world.publish(ServerId(1), "T.eu", b"work").await?;
    world.create_consumer("T", config).await?;
    let here = world.consumer_leader("T", "C").ok_or("no leader")?;
    // Deliver the message twice: after the second delivery its backoff is 30 s.
    for _ in 0..2 {
        let (seqs, _) = world.fetch(here, "T", "C", Fetch { batch: 1, expires: Duration::from_secs(3) }).await?;
        expect(seqs == [11], format!("delivered {seqs:?}"))?;
    }
    sleep(Duration::from_secs(20)).await;
    expect(is_here(&world, here) && n_proposals(&world) == 0, "deleted while a client may be at work")?;
    let acked = world.request(here, ack(11)).await;
    expect(acked == Response::Done, format!("not acknowledged: {acked:?}"))?;
    // The timer checks again when the message would have been redelivered, and then counts from the
    // acknowledgement.
    expect(world.until(Duration::from_secs(17), is_gone).await, "an inactive consumer stays")
});

scenario!(s_45e_an_acknowledgement_when_the_timer_fires, "S-45e", [MarkActivityAfterAck => "an active consumer was deleted"], async {
    let config = ConsumerConfig { ack_wait: Duration::from_millis(100), ..ephemeral(1) };
    let world = with_consumer(config).await?;
    let here = world.consumer_leader("T", "C").ok_or("no leader")?;
    world.fetch(here, "T", "C", NO_WAIT).await?;
    sleep(Duration::from_millis(4900)).await;
    // The acknowledgement has arrived, but is processed only after the timer has fired.
    failpoint::hold("ack_before_processing");
    let processed = async {
        sleep(Duration::from_secs(3)).await;
        failpoint::release("ack_before_processing");
    };
    let (acked, ()) = tokio::join!(world.request(here, ack(1)), processed);
    expect(n_proposals(&world) == 0 && is_here(&world, here), "an active consumer was deleted")?;
    expect(acked == Response::Done, format!("not acknowledged: {acked:?}"))?;
    expect(world.until(SOON, is_gone).await, "an inactive consumer stays")
});

scenario!(s_45f_a_polled_consumer, "S-45f", [IgnoreNoWaitPullActivity => "a polled consumer was deleted"], async {
    let config = ConsumerConfig { filter: Some("T.none".to_owned()), ..ephemeral(1) };
    let world = with_consumer(config).await?;
    for _ in 0..60 {
        let fetched = world.fetch(ServerId(1), "T", "C", NO_WAIT).await;
        expect(fetched == Ok((vec![], FetchEnd::NoMessages)), format!("a polled consumer was deleted: {fetched:?}"))?;
        sleep(Duration::from_secs(2)).await;
    }
    // A waiting fetch also keeps the consumer alive, and both its start and its end count as
    // activity.
    for _ in 0..4 {
        let fetch = Fetch { batch: 1, expires: Duration::from_secs(20) };
        let fetched = world.fetch(ServerId(1), "T", "C", fetch).await;
        expect(fetched == Ok((vec![], FetchEnd::Timeout)), format!("deleted under a waiting request: {fetched:?}"))?;
        sleep(Duration::from_secs(4)).await;
    }
    expect(world.until(SOON, is_gone).await, "an inactive consumer stays")
});

scenario!(s_45g_a_threshold_that_changes, "S-45g", [SignalAssignmentTooEarly => "the new deadline is not used"], async {
    for replicas in [1, 3] {
        let world = with_consumer(ephemeral(replicas)).await?;
        let set = async |seconds| {
            let inactive_threshold = Duration::from_secs(seconds);
            world.create_consumer("T", ConsumerConfig { inactive_threshold, ..ephemeral(replicas) }).await
        };
        sleep(Duration::from_secs(3)).await;
        set(60).await?;
        sleep(Duration::from_secs(50)).await;
        expect(!is_gone(&world) && n_proposals(&world) == 0, "the old deadline was used")?;
        // Lower the threshold again, which is a second change.
        set(5).await?;
        expect(world.until(FIRED, is_gone).await, format!("the new deadline is not used with {replicas} replicas"))?;
    }
    Ok(())
});

scenario!(s_45h_inactive_over_a_restart, "S-45h", [], async {
    for replicas in [1, 3] {
        let mut world = with_consumer(ephemeral(replicas)).await?;
        // Compact the meta log, so that the consumer is restored from the meta layer's snapshot and
        // not from the log.
        fill_meta_of_all(&world).await?;
        expect(!is_gone(&world), "deleted while it was used")?;
        for id in world.ids().to_vec() {
            world.stop(id).await;
        }
        sleep(Duration::from_secs(3600)).await;
        for id in world.ids().to_vec() {
            world.boot(id).await;
        }
        expect(
            world
                .until(SOON, |world| world.consumer_leader("T", "C").is_some())
                .await,
            "it does not come back",
        )?;
        expect(
            world.until(Duration::from_secs(75), is_gone).await,
            "a ghost after the restart",
        )?;
        sleep(Duration::from_secs(120)).await;
        expect(is_gone(&world), "it was made again")?;
        let n_here: usize = world.ids().iter().map(|id| n_deletions(&world, *id)).sum();
        expect(
            n_here == usize::from(replicas),
            format!("{n_here} deletions of {replicas} replicas"),
        )?;
    }
    Ok(())
});

/// Grows the meta log until it is compacted, while a client keeps the consumer active.
async fn fill_meta_of_all(world: &World) -> Outcome {
    let polling = async {
        loop {
            let _fetched = world.fetch(ServerId(1), "T", "C", NO_WAIT).await;
            sleep(Duration::from_secs(2)).await;
        }
    };
    tokio::select! {
        filled = fill_meta(world, world.meta_leader().unwrap_or(ServerId(1))) => filled,
        () = polling => Ok(()),
    }
}

scenario!(
    s_45i_deleted_while_its_server_was_away,
    "S-45i",
    [],
    async {
        for (replicas, by_snapshot) in [(1, false), (1, true), (3, true)] {
            let mut world = with_consumer(ConsumerConfig {
                inactive_threshold: LONG,
                ..ephemeral(replicas)
            })
            .await?;
            let here = away_from_meta(&world).await?;
            let group = world
                .engine(here)
                .and_then(|engine| engine.consumer_assignment(&key()))
                .ok_or("not assigned")?;
            world.fetch(here, "T", "C", NO_WAIT).await?;
            world.stop(here).await;
            let via = others(&world, here)[0];
            let request = Request::ConsumerDelete {
                stream: "T".to_owned(),
                consumer: "C".to_owned(),
            };
            let deleted = world.request(via, request).await;
            expect(
                deleted == Response::Done,
                format!("not deleted: {deleted:?}"),
            )?;
            if by_snapshot {
                fill_meta(&world, via).await?;
            }
            world.boot(here).await;
            expect(world.until(SOON, is_gone).await, "a stale consumer stays")?;
            sleep(Duration::from_secs(60)).await;
            expect(
                is_gone(&world) && !has_folder(&world, here, "T-C"),
                "its folder is left",
            )?;
            let folder = World::folder(here)
                .join("groups")
                .join(group.group.name.as_str());
            let left = world
                .disk(here)
                .files()
                .into_keys()
                .find(|path| path.starts_with(&folder));
            expect(left.is_none(), format!("{left:?} is left"))?;
            expect(
                world.consumer_leader("T", "C").is_none() && n_proposals(&world) == 0,
                "a removal was proposed",
            )?;
        }
        Ok(())
    }
);

/// Returns `true` if the consumer has a leader and exists on exactly the servers that it is
/// assigned to, or is completely deleted.
fn is_whole(world: &World) -> bool {
    let assigned = world
        .engine(ServerId(1))
        .and_then(|engine| engine.consumer_assignment(&key()));
    let Some(assigned) = assigned else {
        return is_gone(world);
    };
    let created = Some(assigned.created_ns);
    world.ids().iter().all(|id| {
        is_here(world, *id) == assigned.group.has(*id) && created_ns(world, *id) == created
    }) && world.consumer_leader("T", "C").is_some()
}

scenario!(s_110_inactive_while_its_stream_moves, "S-110", [], async {
    for round in 0..8_u64 {
        let world = World::start(4, 110 + round).await;
        world.create_stream("T", 3).await?;
        world.publish(ServerId(1), "T.a", b"one").await?;
        world.create_consumer("T", ephemeral(3)).await?;
        let assigned = world
            .engine(ServerId(1))
            .and_then(|engine| engine.stream_assignment("T"))
            .ok_or("no stream")?;
        let mut peers = assigned.group.peers;
        if round % 2 == 1 {
            let other = world
                .ids()
                .iter()
                .copied()
                .find(|id| !peers.contains(id))
                .ok_or("no other server")?;
            peers[usize::try_from(round / 2 % 3).unwrap()] = other;
        }
        // The timer fires between 5.1 and 6 s.
        sleep(Duration::from_millis(4900 + 150 * round)).await;
        let via = world.meta_leader().ok_or("no meta leader")?;
        let _moved = world
            .request(
                via,
                Request::StreamMove {
                    stream: "T".to_owned(),
                    peers,
                },
            )
            .await;
        expect(
            world.until(Duration::from_secs(120), is_whole).await,
            format!("round {round}: half a consumer"),
        )?;
        expect(
            world.until(Duration::from_secs(120), is_gone).await,
            format!("round {round}: the consumer is a ghost"),
        )?;
        world.publish(ServerId(1), "T.a", b"two").await?;
        let n_groups = |world: &World| -> usize {
            let engines = world.ids().iter().filter_map(|id| world.engine(*id));
            engines.map(|engine| engine.groups().len()).sum()
        };
        // Only the three nodes of the stream's own group remain once the stream has moved.
        let moved = world
            .until(Duration::from_secs(60), |world| n_groups(world) == 3)
            .await;
        expect(
            moved,
            format!("round {round}: {} nodes are left", n_groups(&world)),
        )?;
    }
    Ok(())
});
