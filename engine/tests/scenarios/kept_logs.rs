//! Scenarios in which a store fails during a downgrade to one replica, so that only the kept raft
//! log has the acknowledged data. No later change, restart or repair may lose that log.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use interlock_engine::api::{AckKind, Fetch, MessageAt, Request, Response};
use interlock_engine::core::api_error::Effect;
use interlock_engine::core::assignment::RaftGroup;
use interlock_engine::core::config::{ConsumerConfig, StreamConfig};
use interlock_engine::core::meta::MetaChange;
use interlock_engine::core::names::{GroupName, ServerId};
use interlock_engine::core::write_error::WriteError;
use interlock_engine::disk::{Disk, Fault, Operation, Vfs};
use interlock_engine::failpoint;
use interlock_engine::folder::{self, Identity};
use interlock_engine::sim::World;
use tokio::time::sleep;

use crate::harness::{Outcome, expect};
use crate::operator::{boot_all, copy_of, cut_short, eventually, flip_byte, is_whole, stop_all};
use crate::write_errors::{
    EIO, MINUTE, SOON, break_store, filled, has_files, is_red, leader, node, other_than,
    replicated, stream,
};

/// A time after which a server that has started has cleared away unused directories.
const SWEPT: Duration = Duration::from_secs(45);
const FETCH: Fetch = Fetch {
    batch: 20,
    expires: Duration::ZERO,
};

/// Asks for a number of replicas, and waits until `owner` knows that they are assigned.
pub(crate) async fn resize(world: &World, owner: ServerId, replicas: u8) -> Outcome {
    let assigned = || world.engine(owner)?.stream_assignment("T");
    let config = assigned().ok_or("no stream")?.config;
    let request = Request::StreamUpdate(StreamConfig { replicas, ..config });
    let _response = tokio::time::timeout(SOON, world.request(owner, request)).await;
    let is_assigned = |_: &World| {
        assigned().is_some_and(|found| {
            found.group.peers.len() == usize::from(replicas) && found.group.has(owner)
        })
    };
    expect(world.until(MINUTE, is_assigned).await, "it is not resized")?;
    sleep(Duration::from_secs(2)).await;
    Ok(())
}

/// Downgrades the stream to its leader, whose store cannot sync, and returns that server.
async fn keep_log(world: &World) -> Result<ServerId, String> {
    let owner = leader(world)?;
    break_store(world, owner, Operation::Sync);
    resize(world, owner, 1).await?;
    expect(has_files(world, owner, "groups/S-T"), "no log is kept")?;
    Ok(owner)
}

/// Restarts a server on a disk that is still bad, and waits until it has swept its directory.
async fn restart_and_wait(world: &mut World, id: ServerId) {
    world.stop(id).await;
    world.boot(id).await;
    sleep(SWEPT).await;
}

/// Creates the consumer `C`, which acknowledges the first four messages.
async fn consume_four(world: &World) -> Outcome {
    let config = ConsumerConfig {
        name: "C".to_owned(),
        durable: true,
        ..ConsumerConfig::default()
    };
    world.create_consumer("T", config).await?;
    let fetch = Fetch { batch: 4, ..FETCH };
    for seq in world.fetch(leader(world)?, "T", "C", fetch).await?.0 {
        let ack = Request::Ack {
            stream: "T".to_owned(),
            consumer: "C".to_owned(),
            seq,
            kind: AckKind::Ack,
        };
        expect(world.ask(ack).await == Response::Done, "no confirmation")?;
    }
    Ok(())
}

/// Checks that `seq` is the next message of the consumer `C`.
async fn consumes_from(world: &World, via: ServerId, seq: u64) -> Outcome {
    eventually(async || {
        let has_leader = world.consumer_leader("T", "C").is_some();
        expect(has_leader, "the consumer has no leader")
    })
    .await?;
    let (seqs, _) = world.fetch(via, "T", "C", FETCH).await?;
    expect(seqs.first() == Some(&seq), format!("it delivers {seqs:?}"))
}

scenario!(a_kept_log_outlasts_growth_and_a_sweep, "S-00", [], async {
    let mut world = replicated(1).await?;
    let owner = keep_log(&world).await?;
    resize(&world, owner, 3).await?;
    restart_and_wait(&mut world, owner).await;

    world.crash(owner);
    world.boot(owner).await;
    is_whole(&world, world.ids()).await
});

scenario!(
    the_kept_log_of_a_consumer_outlasts_them_too,
    "S-00",
    [],
    async {
        let mut world = replicated(2).await?;
        consume_four(&world).await?;
        let owner = leader(&world)?;
        let fault = Fault::always(Operation::Create, "consumers/T", EIO);
        world.disk(owner).fail(fault);
        resize(&world, owner, 1).await?;
        resize(&world, owner, 3).await?;
        restart_and_wait(&mut world, owner).await;

        world.crash(owner);
        world.boot(owner).await;
        consumes_from(&world, owner, 5).await
    }
);

scenario!(
    an_ended_log_that_stays_is_never_replayed,
    "S-00",
    [],
    async {
        let mut world = World::start(3, 3).await;
        world.create_stream("T", 3).await?;
        let owner = leader(&world)?;
        let fault = Fault::always(Operation::Remove, "groups/S-T", EIO);
        world.disk(owner).fail(fault);
        resize(&world, owner, 1).await?;
        for n in 0..10 {
            world.publish(owner, "T.a", &[n]).await?;
        }

        // The new group cannot start, so the next start looks for a kept log.
        let unfounded = Fault::always(Operation::Create, "groups/S-T", EIO);
        world.disk(owner).fail(unfounded);
        resize(&world, owner, 3).await?;
        restart_and_wait(&mut world, owner).await;

        world.crash(owner);
        world.boot(owner).await;
        is_whole(&world, world.ids()).await
    }
);

scenario!(an_orphan_comes_back_with_its_kept_log, "S-00", [], async {
    let mut world = replicated(4).await?;
    let owner = keep_log(&world).await?;
    world.crash(owner);
    stop_all(&mut world).await;

    // A group that failed to start leaves a directory without a log.
    let (disk, home) = (world.disk(owner), World::folder(owner));
    let unfounded = home.join(format!("groups/S-T-{:x}", u64::MAX));
    disk.create_folders(&unfounded).unwrap();
    for n_servers in [1, 3] {
        let identity = Identity::new("simulated", owner, n_servers);
        folder::adopt(&disk, &home, &identity, 1).unwrap();
    }
    for id in world.ids().to_vec().into_iter().filter(|id| *id != owner) {
        world.replace_disk(id);
    }
    boot_all(&mut world).await;
    sleep(SOON).await;

    let recover = Request::StreamRecover("T".to_owned());
    world.request(owner, recover).await;
    let n_messages = world.payloads(owner, "T").len();
    expect(n_messages == 10, format!("{n_messages} messages are back"))
});

scenario!(
    a_downgrade_that_a_server_never_sees_ends_its_log_too,
    "S-00",
    [],
    async {
        let world = World::start(3, 5).await;
        world.create_stream("T", 3).await?;
        sleep(SOON).await;
        let owner = other_than(&world, &[leader(&world)?])?;
        node(&world, owner)?.pause_apply();
        for n in 0..10 {
            world.publish(leader(&world)?, "T.a", &[n]).await?;
        }
        sleep(Duration::from_secs(1)).await;

        // A snapshot of the metadata shows a downgrade and the growth after it as this one change.
        let engine = world.meta_leader().and_then(|id| world.engine(id)).unwrap();
        let mut grown = engine.stream_assignment("T").ok_or("no stream")?;
        grown.group = RaftGroup {
            founders: vec![owner],
            grown_from: Some(grown.group.name),
            ..RaftGroup::fresh(GroupName::new("S-T-grown"), grown.group.peers)
        };
        engine
            .change(MetaChange::UpdateStream(grown))
            .await
            .unwrap();
        sleep(SOON).await;
        is_whole(&world, world.ids()).await
    }
);

scenario!(no_group_starts_behind_a_kept_log, "S-00", [], async {
    let mut world = replicated(6).await?;
    let owner = leader(&world)?;
    failpoint::hold("before_slot_stop");
    resize(&world, owner, 1).await?;
    // The store can still sync after this error, but the log is kept.
    let error = WriteError::other("an entry cannot be applied");
    stream(&world, owner)?.member().fail(error).await;
    failpoint::release("before_slot_stop");
    resize(&world, owner, 3).await?;

    restart_and_wait(&mut world, owner).await;
    is_whole(&world, world.ids()).await?;
    let n_logs = world
        .disk(owner)
        .list(&World::folder(owner).join("groups"))
        .unwrap()
        .len();
    expect(n_logs == 1, format!("{n_logs} logs are left"))
});

/// Grows a stream with one replica while the other servers cannot join. Returns its server.
async fn grow_alone(world: &World) -> Result<ServerId, String> {
    let owner = leader(world)?;
    for id in world.ids().iter().filter(|id| **id != owner) {
        let fault = Fault::always(Operation::Create, "groups/S-T", EIO);
        world.disk(*id).fail(fault);
    }
    resize(world, owner, 3).await?;
    Ok(owner)
}

/// Restarts all servers on healthy disks.
pub(crate) async fn repair_all(world: &mut World) {
    stop_all(world).await;
    for id in world.ids() {
        world.disk(*id).heal();
    }
    boot_all(world).await;
}

scenario!(a_reset_does_not_wipe_the_only_copy, "S-00", [], async {
    let mut world = filled(World::start(3, 7).await, 1).await?;
    let owner = grow_alone(&world).await?;
    world.publish(owner, "T.a", b"in the log").await?;
    stream(&world, owner)?.diverge();
    let _unanswered = world.publish(owner, "T.a", b"causes the reset").await;
    sleep(SOON).await;

    repair_all(&mut world).await;
    is_whole(&world, world.ids()).await
});

scenario!(
    a_reset_wipes_only_if_a_peer_has_the_log,
    "S-00",
    [],
    async {
        let world = replicated(17).await?;
        let follower = other_than(&world, &[leader(&world)?])?;
        let marker = stream(&world, follower)?.store().folder().join("marker");
        world.disk(follower).create_folders(&marker).unwrap();
        let group = stream(&world, follower)?.member().group().name;
        for id in world.ids() {
            world.network.cut_group(follower, *id, group.as_str());
        }

        for is_heard in [false, true] {
            let before = stream(&world, follower)?;
            before.diverge();
            world.publish(leader(&world)?, "T.a", b"resets").await?;
            sleep(SOON).await;
            let is_reset = !Arc::ptr_eq(&before, &stream(&world, follower)?);
            let is_wiped = !world.disk(follower).exists(&marker);
            expect(
                is_reset && is_wiped == is_heard,
                format!("reset: {is_reset}, wiped: {is_wiped}"),
            )?;
            world.network.heal();
            sleep(SOON).await;
        }
        is_whole(&world, world.ids()).await
    }
);

scenario!(
    a_consumer_that_cannot_load_does_not_save,
    "S-00",
    [],
    async {
        let mut world = filled(World::start(1, 8).await, 1).await?;
        consume_four(&world).await?;
        let owner = leader(&world)?;
        let fault = Fault::always(Operation::Read, "consumers/T", EIO);
        world.disk(owner).fail(fault);
        restart_and_wait(&mut world, owner).await;

        repair_all(&mut world).await;
        sleep(SOON).await;
        consumes_from(&world, owner, 5).await
    }
);

/// Waits until the health check of `id` names the repair, and then accepts the loss.
pub(crate) async fn accept_loss_when_asked(world: &mut World, id: ServerId) -> Outcome {
    let asks = |world: &World| is_red(world, id, "--accept-loss");
    expect(world.until(MINUTE, asks).await, "no consent is asked for")?;
    world.stop(id).await;
    folder::accept_loss(&world.disk(id), &World::folder(id)).unwrap();
    world.boot(id).await;
    Ok(())
}

scenario!(
    a_kept_log_that_is_copied_to_a_new_disk_founds_its_group,
    "S-00",
    [],
    async {
        let mut world = replicated(9).await?;
        let owner = keep_log(&world).await?;
        resize(&world, owner, 3).await?;

        world.crash(owner);
        folder::mark_restored(&world.disk(owner), &World::folder(owner)).unwrap();
        world.boot(owner).await;
        is_whole(&world, world.ids()).await
    }
);

scenario!(
    the_copy_of_a_failed_founding_keeps_its_store,
    "S-00",
    [],
    async {
        let mut world = filled(World::start(3, 10).await, 1).await?;
        let owner = leader(&world)?;
        let fault = Fault::always(Operation::Write, "groups/S-T", EIO);
        world.disk(owner).fail(fault);
        resize(&world, owner, 3).await?;

        world.crash(owner);
        folder::mark_restored(&world.disk(owner), &World::folder(owner)).unwrap();
        world.boot(owner).await;
        accept_loss_when_asked(&mut world, owner).await?;
        is_whole(&world, world.ids()).await
    }
);

scenario!(
    a_founder_with_a_damaged_log_keeps_the_only_store,
    "S-00",
    [],
    async {
        let mut world = filled(World::start(3, 11).await, 1).await?;
        let owner = grow_alone(&world).await?;
        stop_all(&mut world).await;
        cut_short(&world.disk(owner), "groups/S-T", "snapshot")?;

        repair_all(&mut world).await;
        accept_loss_when_asked(&mut world, owner).await?;
        is_whole(&world, world.ids()).await
    }
);

scenario!(
    the_damaged_store_of_a_sole_voter_is_repaired,
    "S-00",
    [],
    async {
        let mut world = filled(World::start(3, 19).await, 1).await?;
        let owner = grow_alone(&world).await?;
        world.publish(owner, "T.a", &[10]).await?;
        stop_all(&mut world).await;
        flip_byte(&world.disk(owner), "streams/T", "blk")?;

        repair_all(&mut world).await;
        let asks = |world: &World| is_red(world, owner, "--accept-loss");
        expect(world.until(MINUTE, asks).await, "no repair is asked for")?;
        world.stop(owner).await;
        let intact = repair_and_restart(&mut world, owner).await?;
        sleep(MINUTE).await;

        // The consent lasts for one start.
        repair_all(&mut world).await;
        sleep(SOON).await;
        for id in world.ids() {
            let found = world.payloads(*id, "T");
            expect(found == intact, format!("{id} has {found:?}"))?;
        }
        let seq = world.publish(owner, "T.a", b"after").await?.seq;
        expect(seq == 12, format!("the next sequence is {seq}"))
    }
);

scenario!(
    a_backup_from_before_the_growth_founds_no_second_group,
    "S-00",
    [],
    async {
        let mut world = World::start(3, 12).await;
        world.create_stream("T", 1).await?;
        let owner = leader(&world)?;
        world.stop(owner).await;
        let backup = copy_of(&world.disk(owner));
        world.boot(owner).await;
        sleep(SOON).await;
        resize(&world, owner, 3).await?;
        for n in 0..10 {
            world.publish(owner, "T.a", &[n]).await?;
        }
        is_whole(&world, world.ids()).await?;

        let group = stream(&world, owner)?.member().group().name;
        world.stop(owner).await;
        folder::mark_restored(&backup, &World::folder(owner)).unwrap();
        folder::accept_loss(&backup, &World::folder(owner)).unwrap();
        world.mount(owner, backup);
        for id in world.running() {
            world.network.cut_group(id, owner, group.as_str());
        }
        world.boot(owner).await;
        let waits = |world: &World| is_red(world, owner, "is missing; it has no vote until");
        expect(world.until(MINUTE, waits).await, "it ignores silent peers")?;
        world.network.heal();
        is_whole(&world, world.ids()).await
    }
);

/// Leaves a stopped server with ten messages in its store, and an eleventh only in a kept log.
async fn stopped_with_kept_log(seed: u64) -> Result<(World, ServerId), String> {
    let mut world = replicated(seed).await?;
    repair_all(&mut world).await;
    sleep(SOON).await;
    world.publish(leader(&world)?, "T.a", &[10]).await?;
    let owner = keep_log(&world).await?;
    world.crash(owner);
    Ok((world, owner))
}

/// Returns the one damaged path of a stopped server, which no peer may be said to have.
async fn damaged_only_copy(world: &World, id: ServerId) -> Result<PathBuf, String> {
    let inspection = folder::inspect(Arc::new(world.disk(id)), &World::folder(id)).await;
    let inspection = inspection.unwrap();
    let mut damaged = inspection.findings().filter(|found| found.state.is_err());
    let found = damaged.next().ok_or("nothing is damaged")?;
    expect(
        !found.is_replicated,
        format!("it is left to peers: {found:?}"),
    )?;
    Ok(found.path.clone())
}

/// Repairs the store of a stopped server, and starts the server as its operator would. Returns which
/// of the eleven messages are intact.
async fn repair_and_restart(world: &mut World, id: ServerId) -> Result<Vec<Vec<u8>>, String> {
    let store = damaged_only_copy(world, id).await?;
    let disk = Disk::in_place(Arc::new(world.disk(id)));
    let repair = folder::repair_stream(&disk, &World::folder(id), &store, 1).unwrap();

    world.boot(id).await;
    accept_loss_when_asked(world, id).await?;
    let is_intact = |n: &u8| !repair.lost[0].contains(&(u64::from(*n) + 1));
    Ok((0..=10).filter(is_intact).map(|n| vec![n]).collect())
}

scenario!(
    a_damaged_store_is_repaired_and_takes_over_its_kept_log,
    "S-00",
    [],
    async {
        let (mut world, owner) = stopped_with_kept_log(13).await?;
        flip_byte(&world.disk(owner), "streams/T", "blk")?;
        let intact = repair_and_restart(&mut world, owner).await?;
        sleep(SOON).await;
        let found = world.payloads(owner, "T");
        expect(found == intact, format!("it has {found:?}, not {intact:?}"))?;
        let seq = world.publish(owner, "T.a", b"after").await?.seq;
        expect(seq == 12, format!("the next sequence is {seq}"))
    }
);

scenario!(
    a_damaged_kept_log_is_given_up_by_the_operator,
    "S-00",
    [],
    async {
        let (mut world, owner) = stopped_with_kept_log(14).await?;
        flip_byte(&world.disk(owner), "groups/S-T", "log")?;
        let log = damaged_only_copy(&world, owner).await?;
        folder::discard(&world.disk(owner), &World::folder(owner), &log, 1).unwrap();

        world.boot(owner).await;
        is_whole(&world, &[owner]).await
    }
);

/// Checks that every server answers each kind of read with one of these errors.
async fn refuses_reads(world: &World, codes: &[u16]) -> Outcome {
    let (stream, at) = ("T".to_owned(), MessageAt::Sequence(10));
    let reads = [
        Request::MessageGet {
            stream: stream.clone(),
            at: at.clone(),
        },
        Request::MessageGetDirect {
            stream: stream.clone(),
            at,
        },
        Request::ConsumerInfo {
            stream: stream.clone(),
            consumer: "C".to_owned(),
        },
        Request::Fetch {
            stream,
            consumer: "C".to_owned(),
            fetch: FETCH,
        },
    ];
    for id in world.running() {
        for read in &reads {
            let answer = world.request(id, read.clone()).await;
            let is_refused =
                matches!(&answer, Response::Error(error) if codes.contains(&error.err_code));
            expect(is_refused, format!("{id} answers {read:?} with {answer:?}"))?;
        }
    }
    Ok(())
}

scenario!(no_read_passes_a_kept_log, "S-00", [], async {
    let mut world = replicated(15).await?;
    consume_four(&world).await?;
    let owner = keep_log(&world).await?;
    refuses_reads(&world, &[10077]).await?;

    // The new replicas are empty, and one of their servers then leads the consumer.
    resize(&world, owner, 3).await?;
    sleep(SOON).await;
    refuses_reads(&world, &[10077, 10008]).await?;
    world.crash(owner);
    sleep(SOON).await;
    expect(
        world.consumer_leader("T", "C").is_some(),
        "no consumer leads",
    )?;
    refuses_reads(&world, &[10008]).await?;

    world.boot(owner).await;
    is_whole(&world, world.ids()).await?;
    consumes_from(&world, owner, 5).await
});

scenario!(
    a_consumer_may_be_created_although_its_info_is_refused,
    "S-00",
    [],
    async {
        let world = replicated(23).await?;
        let owner = keep_log(&world).await?;
        let config = ConsumerConfig {
            name: "C".to_owned(),
            durable: true,
            ..ConsumerConfig::default()
        };
        let stream = "T".to_owned();
        let answer = world
            .request(owner, Request::ConsumerCreate { stream, config })
            .await;
        let is_open =
            matches!(&answer, Response::Error(error) if error.effect() == Some(Effect::Unknown));
        expect(is_open, format!("it answers {answer:?}"))
    }
);

scenario!(
    a_grown_group_never_starts_without_its_snapshot,
    "S-00",
    [],
    async {
        let mut world = filled(World::start(3, 16).await, 1).await?;
        let owner = leader(&world)?;
        let fault = Fault::always(Operation::SyncFolder, "groups/S-T", EIO);
        world.disk(owner).fail(fault);
        resize(&world, owner, 3).await?;
        world.stop(owner).await;
        world.boot(owner).await;
        sleep(Duration::from_secs(2)).await;

        // A power loss could keep a segment, and lose the snapshot whose name was never synced.
        let groups = World::folder(owner).join("groups");
        let mut files = world.disk(owner).files().into_keys();
        let is_segment = |path: &PathBuf| path.extension().is_some_and(|kind| kind == "log");
        let segment = files.find(|path| path.starts_with(&groups) && is_segment(path));
        expect(
            segment.is_none(),
            format!("{segment:?} precedes the snapshot"),
        )?;

        world.stop(owner).await;
        world.disk(owner).heal();
        cut_short(&world.disk(owner), "groups/S-T", "snapshot")?;
        world.boot(owner).await;
        accept_loss_when_asked(&mut world, owner).await?;
        is_whole(&world, world.ids()).await
    }
);
