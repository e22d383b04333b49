//! Scenarios for an operator's mistakes and repairs: exchanged, lost, old and damaged disks,
//! orphans, and servers that are added, replaced and removed.

use std::path::{Path, PathBuf};
use std::time::Duration;

use interlock_engine::api::{AckKind, Fetch, Request, Response, ServerState};
use interlock_engine::core::config::ConsumerConfig;
use interlock_engine::core::health::Options;
use interlock_engine::core::names::ServerId;
use interlock_engine::disk::{Open, SimulatedDisk, Vfs};
use interlock_engine::events::Event;
use interlock_engine::folder::{self, Identity};
use interlock_engine::sim::World;
use interlock_sync::random::Random;
use tokio::time::sleep;

use crate::harness::{Outcome, expect};
use crate::write_errors::{filled, leader, other_than};

const S1: ServerId = ServerId(1);
const S2: ServerId = ServerId(2);
const S3: ServerId = ServerId(3);
/// A time within which a majority elects a leader.
const ELECTION: Duration = Duration::from_secs(20);

/// Returns a copy of a stopped server's disk.
pub(crate) fn copy_of(disk: &SimulatedDisk) -> SimulatedDisk {
    sync_all(disk);
    let copy = disk.after_power_loss(&mut Random::from_seed(0));
    disk.power_on();
    copy
}

/// Returns the first file with `extension` whose path contains `part`, and its length without
/// the preallocated zeros.
fn find(disk: &SimulatedDisk, part: &str, extension: &str) -> Result<(PathBuf, usize), String> {
    let is_wanted = |path: &Path| {
        path.to_string_lossy().contains(part) && path.extension().is_some_and(|it| it == extension)
    };
    let found = disk.files().into_iter().find(|(path, _)| is_wanted(path));
    let (path, bytes) = found.ok_or(format!("no {extension} file in {part}"))?;
    let n_used = bytes.iter().rposition(|byte| *byte != 0).unwrap_or(0);
    Ok((path, n_used))
}

/// Cuts off the second half of the first file with `extension` whose path contains `part`.
pub(crate) fn cut_short(disk: &SimulatedDisk, part: &str, extension: &str) -> Outcome {
    let (path, n_used) = find(disk, part, extension)?;
    disk.corrupt(&path, |bytes| bytes.truncate(n_used / 2));
    Ok(())
}

pub(crate) fn flip_byte(disk: &SimulatedDisk, part: &str, extension: &str) -> Outcome {
    let (path, n_used) = find(disk, part, extension)?;
    disk.corrupt(&path, |bytes| bytes[n_used / 2] ^= 0x10);
    Ok(())
}

fn sync_all(disk: &SimulatedDisk) {
    for path in disk.files().into_keys() {
        disk.open(&path, Open::Read).unwrap().sync().unwrap();
        disk.sync_folder(path.parent().unwrap()).unwrap();
    }
}

/// Kills a server's process. Unlike a power loss, that keeps everything that was written.
fn kill(world: &mut World, id: ServerId) {
    sync_all(&world.disk(id));
    world.crash(id);
}

pub(crate) async fn boot_all(world: &mut World) {
    for id in world.ids().to_vec() {
        if world.server(id).is_none() {
            world.boot(id).await;
        }
    }
}

pub(crate) async fn stop_all(world: &mut World) {
    for id in world.running() {
        world.stop(id).await;
    }
}

/// Repeats a check for up to two minutes, and returns its last outcome.
pub(crate) async fn eventually(check: impl AsyncFn() -> Outcome) -> Outcome {
    for _ in 0..240 {
        if check().await.is_ok() {
            break;
        }
        sleep(Duration::from_millis(500)).await;
    }
    check().await
}

/// Returns a server's health as its status and the text of its problems and warnings.
fn health(world: &World, id: ServerId) -> (u16, String) {
    let report = world.server(id).unwrap().health(&Options::default());
    (report.http_status, format!("{:?}", report.problems))
}

fn rebuilt(world: &World, id: ServerId, name: &str) -> Outcome {
    let is_wanted =
        |event: &Event| matches!(event, Event::Rebuilding { asset, .. } if asset.contains(name));
    let events = world
        .server(id)
        .unwrap()
        .context()
        .events
        .matching(is_wanted);
    expect(
        !events.is_empty(),
        format!("{id} does not report that it rebuilds {name}"),
    )
}

/// Checks that a server has the ten messages that [`filled`] publishes.
fn has_messages(world: &World, id: ServerId) -> Outcome {
    let (found, wanted) = (
        world.payloads(id, "T"),
        Vec::from_iter((0..10).map(|n| vec![n])),
    );
    expect(
        found.starts_with(&wanted),
        format!("acknowledged messages are lost: {id} has {found:?}"),
    )
}

/// Checks that the stream is either not served or served with all its messages.
fn serves_no_less(world: &World) -> Outcome {
    world
        .stream_leader("T")
        .map_or(Ok(()), |id| has_messages(world, id))
}

/// Checks that every server becomes healthy, that exactly `holders` have the stream with all its
/// messages, and that the stream takes another.
pub(crate) async fn is_whole(world: &World, holders: &[ServerId]) -> Outcome {
    eventually(async || {
        for id in world.running() {
            let (status, problems) = health(world, id);
            expect(status == 200, format!("{id} is not healthy: {problems}"))?;
            if holders.contains(&id) {
                has_messages(world, id)?;
            } else {
                expect(
                    world.stream(id, "T").is_none(),
                    format!("{id} keeps the stream"),
                )?;
            }
        }
        let ack = world.publish(leader(world)?, "T.a", b"after").await?;
        expect(ack.seq > 10, format!("sequence {} is used again", ack.seq))
    })
    .await?;
    world.network.two_leaders().map_or(Ok(()), Err)
}

async fn publish_ten(world: &World) -> Outcome {
    eventually(async || leader(world).map(|_| ())).await?;
    for n in 0..10 {
        world.publish(leader(world)?, "T.a", &[n]).await?;
    }
    Ok(())
}

/// Starts a cluster in which only s1 and s2 have the messages, and then kills all servers.
async fn killed_with_s3_behind(seed: u64) -> Result<(World, String), String> {
    let mut world = World::start(3, seed).await;
    world.create_stream("T", 3).await?;
    sleep(Duration::from_secs(2)).await;
    let group = world.stream(S1, "T").ok_or("no stream")?.member().group();

    kill(&mut world, S3);
    publish_ten(&world).await?;
    kill(&mut world, S1);
    kill(&mut world, S2);
    Ok((world, group.name.as_str().to_owned()))
}

// ---- directories and disks ----

scenario!(
    s_120_exchanged_directories_are_refused,
    "S-120",
    [IgnoreFolderIdentity => "acknowledged messages are lost"],
    async {
        let mut world = filled(World::start(3, 120).await, 1).await?;
        let owner = leader(&world)?;
        let other = other_than(&world, &[owner])?;
        world.stop(owner).await;
        world.stop(other).await;
        world.exchange_folders(owner, other);

        let before = world.disk(owner).files();
        let has_started = [world.try_boot(owner).await, world.try_boot(other).await];
        sleep(ELECTION).await;
        serves_no_less(&world)?;
        expect(has_started == [false; 2], "a server starts on another's directory")?;
        expect(world.disk(owner).files() == before, "a refused directory was changed")?;

        world.exchange_folders(owner, other);
        boot_all(&mut world).await;
        is_whole(&world, &[owner]).await
    }
);

scenario!(
    s_121_an_empty_disk_waits_for_the_server_with_the_messages,
    "S-121",
    [NewFolderVotesAtOnce => "acknowledged messages are lost"],
    async {
        let (mut world, _) = killed_with_s3_behind(121).await?;
        world.replace_disk(S2);
        world.boot(S2).await;
        world.boot(S3).await;
        sleep(2 * ELECTION).await;
        serves_no_less(&world)?;
        let (status, problems) = health(&world, S2);
        expect(status != 200 && problems.contains("hears from s1"), problems)?;

        world.boot(S1).await;
        is_whole(&world, &[S1, S2, S3]).await
    }
);

scenario!(
    s_121_a_stream_waits_although_the_meta_log_has_rejoined,
    "S-121",
    [NewFolderFoundsStreamLogs => "acknowledged messages are lost"],
    async {
        let (mut world, group) = killed_with_s3_behind(122).await?;
        world.replace_disk(S2);
        for id in [S2, S3] {
            world.network.cut_group(S1, id, &group);
            world.network.cut_group(id, S1, &group);
        }
        boot_all(&mut world).await;
        sleep(2 * ELECTION).await;
        expect(!world.engine(S2).unwrap().is_recovering(), "the meta log has not rejoined")?;
        serves_no_less(&world)?;

        world.network.heal();
        is_whole(&world, &[S1, S2, S3]).await
    }
);

scenario!(
    s_122_a_log_that_is_cut_short_is_rebuilt_in_a_group,
    "S-122",
    [IgnoreLogMark => "acknowledged messages are lost"],
    async {
        let (mut world, group) = killed_with_s3_behind(123).await?;
        cut_short(&world.disk(S2), &group, "log")?;
        world.boot(S2).await;
        world.boot(S3).await;
        sleep(2 * ELECTION).await;
        serves_no_less(&world)?;

        world.boot(S1).await;
        is_whole(&world, &[S1, S2, S3]).await?;
        rebuilt(&world, S2, "T")
    }
);

scenario!(
    s_123_a_store_that_is_cut_short_is_refused_alone,
    "S-123",
    [IgnoreStoreMark => "acknowledged messages are lost"],
    async {
        let mut world = filled(World::start(1, 123).await, 1).await?;
        world.stop(S1).await;
        let backup = copy_of(&world.disk(S1));
        cut_short(&world.disk(S1), "streams/T", "blk")?;

        world.boot(S1).await;
        sleep(Duration::from_secs(1)).await;
        serves_no_less(&world)?;
        let (status, problems) = health(&world, S1);
        expect(status != 200 && problems.contains("folder repair"), problems)?;
        expect(world.publish(S1, "T.a", b"x").await.is_err(), "a damaged stream takes a message")?;

        world.stop(S1).await;
        world.mount(S1, backup);
        world.boot(S1).await;
        is_whole(&world, &[S1]).await
    }
);

scenario!(
    s_123_a_damaged_store_is_rebuilt_in_a_group,
    "S-123",
    [],
    async {
        let mut world = filled(World::start(3, 124).await, 3).await?;
        for (id, damage) in [S1, S2].into_iter().zip([cut_short, flip_byte]) {
            is_whole(&world, &[S1, S2, S3]).await?;
            world.stop(id).await;
            damage(&world.disk(id), "streams/T", "blk")?;
            world.boot(id).await;
        }
        is_whole(&world, &[S1, S2, S3]).await?;
        // A missing end is only fetched again, which is no event.
        rebuilt(&world, S2, "T")
    }
);

scenario!(
    s_124_an_orphan_is_set_aside_and_comes_back,
    "S-124",
    [DeleteOrphans => "acknowledged messages are lost"],
    async {
        let mut world = filled(World::start(1, 124).await, 1).await?;
        world.stop(S1).await;
        let list = World::folder(S1).join("assignments");
        world.disk(S1).remove_file(&list).unwrap();
        world.boot(S1).await;
        sleep(Duration::from_secs(40)).await;

        let (_, warnings) = health(&world, S1);
        let answer = world.ask(Request::StreamRecover("T".to_owned())).await;
        has_messages(&world, S1).map_err(|symptom| format!("{symptom}: {answer:?}"))?;
        expect(warnings.contains("stream recover"), format!("health names no orphan: {warnings}"))?;
        let is_reported = |event: &Event| matches!(event, Event::OrphansSetAside { .. });
        let events = world.server(S1).unwrap().context().events.matching(is_reported);
        expect(events.len() == 1, format!("{events:?}"))?;

        world.stop(S1).await;
        world.boot(S1).await;
        sleep(Duration::from_secs(40)).await;
        let (_, warnings) = health(&world, S1);
        expect(!warnings.contains("stream recover"), format!("the warning stays: {warnings}"))?;
        is_whole(&world, &[S1]).await
    }
);

scenario!(
    a_standalone_server_takes_its_stream_into_a_cluster,
    "S-00",
    [],
    async {
        let mut world = filled(World::start(1, 1).await, 1).await?;
        world.stop(S1).await;
        world.add_machine();
        world.add_machine();
        expect(!world.try_boot(S1).await, "it starts in another form")?;

        let member = Identity::new("simulated", S1, 3);
        folder::adopt(&world.disk(S1), &World::folder(S1), &member, 1).unwrap();
        boot_all(&mut world).await;
        eventually(async || {
            let answer = world
                .request(S1, Request::StreamRecover("T".to_owned()))
                .await;
            has_messages(&world, S1).map_err(|_| format!("{answer:?}"))
        })
        .await?;
        is_whole(&world, &[S1]).await
    }
);

scenario!(
    two_lost_disks_wait_until_the_loss_is_accepted,
    "S-00",
    [],
    async {
        let mut world = filled(World::start(3, 2).await, 3).await?;
        is_whole(&world, &[S1, S2, S3]).await?;
        stop_all(&mut world).await;
        world.replace_disk(S2);
        world.replace_disk(S3);
        boot_all(&mut world).await;
        sleep(ELECTION).await;
        expect(
            world.meta_leader().is_none(),
            "one disk of three has a majority",
        )?;
        let (_, problems) = health(&world, S2);
        expect(problems.contains("--accept-loss"), problems)?;

        for id in [S2, S3] {
            world.stop(id).await;
            folder::accept_loss(&world.disk(id), &World::folder(id)).unwrap();
            world.boot(id).await;
        }
        is_whole(&world, &[S1, S2, S3]).await
    }
);

scenario!(
    backups_of_different_ages_continue_from_the_latest,
    "S-00",
    [],
    async {
        let (mut world, _) = killed_with_s3_behind(3).await?;
        for id in [S1, S2, S3] {
            folder::mark_restored(&world.disk(id), &World::folder(id)).unwrap();
        }
        world.boot(S3).await;
        world.boot(S2).await;
        sleep(ELECTION).await;
        expect(
            world.meta_leader().is_none(),
            "two backups do not wait for the third",
        )?;

        world.boot(S1).await;
        is_whole(&world, &[S1, S2, S3]).await
    }
);

/// Does what `folder repair --restored --accept-loss` does to a stopped server.
fn restore(world: &World, id: ServerId) {
    folder::mark_restored(&world.disk(id), &World::folder(id)).unwrap();
    folder::accept_loss(&world.disk(id), &World::folder(id)).unwrap();
}

scenario!(
    one_restored_server_keeps_the_others_from_founding,
    "S-00",
    [],
    async {
        let mut world = filled(World::start(3, 5).await, 3).await?;
        stop_all(&mut world).await;
        world.replace_disk(S2);
        world.replace_disk(S3);
        restore(&world, S2);
        folder::accept_loss(&world.disk(S3), &World::folder(S3)).unwrap();

        world.boot(S2).await;
        world.boot(S3).await;
        sleep(ELECTION).await;
        let term = world.engine(S3).unwrap().meta().unwrap().status().term;
        expect(term == 0, "a second cluster is founded")?;
        world.boot(S1).await;
        is_whole(&world, &[S1, S2, S3]).await
    }
);

scenario!(
    backups_from_before_a_new_server_wait_for_it,
    "S-00",
    [],
    async {
        let mut world = World::start(2, 6).await;
        sleep(ELECTION).await;
        stop_all(&mut world).await;
        let backups = [S1, S2].map(|id| (id, copy_of(&world.disk(id))));
        let server = world.add_machine();
        boot_all(&mut world).await;
        sleep(ELECTION).await;
        let address = "s3:7501".to_owned();
        world.ask(Request::ServerAdd { server, address }).await;
        sleep(ELECTION).await;
        world = filled(world, 3).await?;
        is_whole(&world, &[S1, S2, S3]).await?;

        stop_all(&mut world).await;
        restore(&world, S3);
        for (id, backup) in backups {
            world.mount(id, backup);
            restore(&world, id);
            world.boot(id).await;
        }
        sleep(ELECTION).await;
        expect(
            world.meta_leader().is_none(),
            "the old backups form a cluster of their own",
        )?;
        world.boot(S3).await;
        is_whole(&world, &[S1, S2, S3]).await
    }
);

/// Mounts a follower's disk from before the stream existed. With `steps_down`, both groups get
/// another leader first, which knows nothing of the follower's acknowledgements.
async fn mount_old_disk(steps_down: bool) -> Outcome {
    let mut world = World::start(3, 4).await;
    let id = other_than(&world, &[world.meta_leader().ok_or("no leader")?])?;
    sleep(Duration::from_secs(2)).await;
    world.stop(id).await;
    let old = copy_of(&world.disk(id));
    world.boot(id).await;
    sleep(Duration::from_secs(2)).await;
    world.create_stream("T", 3).await?;
    publish_ten(&world).await?;
    is_whole(&world, &[S1, S2, S3]).await?;

    world.stop(id).await;
    if steps_down {
        stop_all(&mut world).await;
    }
    world.mount(id, old);
    boot_all(&mut world).await;
    is_whole(&world, &[S1, S2, S3]).await?;
    let n_rejoins = world.engine(id).unwrap().meta().unwrap().status().n_rejoins;
    expect(steps_down || n_rejoins > 0, "the old log is not noticed")
}

scenario!(
    an_old_disk_is_noticed_by_the_same_leader,
    "S-00",
    [],
    mount_old_disk(false)
);

scenario!(
    an_old_disk_catches_up_with_another_leader,
    "S-00",
    [],
    mount_old_disk(true)
);

scenario!(a_damaged_meta_log_is_rebuilt, "S-00", [], async {
    let mut world = filled(World::start(3, 5).await, 1).await?;
    let owner = leader(&world)?;
    kill(&mut world, owner);
    flip_byte(&world.disk(owner), "/meta/", "log")?;
    world.boot(owner).await;
    is_whole(&world, &[owner]).await?;
    rebuilt(&world, owner, "metadata")
});

scenario!(
    a_lost_consumer_log_brings_no_acknowledged_message_back,
    "S-00",
    [],
    async {
        let mut world = filled(World::start(3, 6).await, 3).await?;
        let durable = ConsumerConfig {
            name: "C".to_owned(),
            durable: true,
            ..ConsumerConfig::default()
        };
        world.create_consumer("T", durable).await?;
        sleep(Duration::from_secs(2)).await;
        let group = world
            .consumer(S2, "T", "C")
            .ok_or("no consumer")?
            .member()
            .group();
        let next = async |world: &World| {
            let fetch = Fetch {
                batch: 1,
                expires: Duration::from_secs(1),
            };
            Ok::<_, String>(world.fetch(S2, "T", "C", fetch).await?.0)
        };

        kill(&mut world, S3);
        sleep(ELECTION).await;
        expect(next(&world).await? == [1], "another first message")?;
        let (stream, consumer) = ("T".to_owned(), "C".to_owned());
        world
            .ask(Request::Ack {
                stream,
                consumer,
                seq: 1,
                kind: AckKind::Ack,
            })
            .await;
        kill(&mut world, S1);
        kill(&mut world, S2);

        let log = World::folder(S2).join("groups").join(group.name.as_str());
        world.disk(S2).remove_folder(&log).unwrap();
        world.boot(S2).await;
        world.boot(S3).await;
        sleep(2 * ELECTION).await;
        expect(
            world.consumer_leader("T", "C").is_none(),
            "a consumer leads without its state",
        )?;

        world.boot(S1).await;
        is_whole(&world, &[S1, S2, S3]).await?;
        rebuilt(&world, S2, "C")?;
        let found = next(&world).await?;
        expect(
            found == [2],
            format!("the consumer continues with {found:?}"),
        )
    }
);

// ---- servers ----

/// Repeats a request about servers until the cluster lists exactly `wanted`, all with a vote.
async fn until_members(world: &World, request: Request, wanted: &[ServerId]) -> Outcome {
    eventually(async || {
        let via = world.meta_leader().ok_or("no leader")?;
        let answer = world.request(via, request.clone()).await;
        let Response::Servers(all) = world.request(via, Request::ServerList).await else {
            return Err(format!("{answer:?}"));
        };
        let found = all.iter().map(|info| (info.server, info.state));
        expect(
            found.eq(wanted.iter().map(|id| (*id, ServerState::Member))),
            format!("{answer:?}"),
        )
    })
    .await
}

async fn add_server(world: &mut World) -> Result<ServerId, String> {
    let server = world.add_machine();
    world.boot(server).await;
    let address = format!("{server}:7501");
    until_members(world, Request::ServerAdd { server, address }, world.ids()).await?;
    Ok(server)
}

async fn remove_server(world: &mut World, server: ServerId, heir: Option<ServerId>) -> Outcome {
    let mut staying = world.ids().to_vec();
    staying.retain(|id| *id != server);
    until_members(world, Request::ServerRemove { server, heir }, &staying).await?;
    world.stop(server).await;
    world.remove_machine(server);
    Ok(())
}

scenario!(a_dead_server_is_replaced, "S-00", [], async {
    let mut world = filled(World::start(3, 7).await, 3).await?;
    world.crash(S1);
    let heir = add_server(&mut world).await?;
    remove_server(&mut world, S1, Some(heir)).await?;
    is_whole(&world, &[S2, S3, heir]).await?;

    // The new server has a vote in both groups.
    world.crash(S2);
    is_whole(&world, &[S3, heir]).await
});

scenario!(
    a_live_server_hands_its_only_copy_to_its_heir,
    "S-00",
    [],
    async {
        let mut world = filled(World::start(3, 8).await, 1).await?;
        let owner = leader(&world)?;
        let heir = add_server(&mut world).await?;
        remove_server(&mut world, owner, Some(heir)).await?;
        is_whole(&world, &[heir]).await
    }
);

scenario!(the_meta_leader_is_removed, "S-00", [], async {
    let mut world = filled(World::start(3, 9).await, 2).await?;
    let removed = world.meta_leader().ok_or("no leader")?;
    remove_server(&mut world, removed, None).await?;
    is_whole(&world, world.ids()).await
});

scenario!(a_stream_moves_off_a_server_and_back, "S-00", [], async {
    let world = filled(World::start(3, 10).await, 2).await?;
    let first = world
        .stream(leader(&world)?, "T")
        .unwrap()
        .member()
        .group()
        .peers;
    let second = vec![first[0], other_than(&world, &first)?];
    for peers in [second, first] {
        let stream = "T".to_owned();
        let answer = world
            .ask(Request::StreamMove {
                stream,
                peers: peers.clone(),
            })
            .await;
        expect(matches!(answer, Response::Stream(_)), format!("{answer:?}"))?;
        is_whole(&world, &peers).await?;
    }
    Ok(())
});

scenario!(the_roster_survives_a_meta_snapshot, "S-00", [], async {
    let mut world = filled(World::start(3, 11).await, 3).await?;
    let heir = add_server(&mut world).await?;
    remove_server(&mut world, S1, Some(heir)).await?;
    let before = world.engine(S2).unwrap().roster();

    stop_all(&mut world).await;
    world.replace_disk(heir);
    boot_all(&mut world).await;
    is_whole(&world, &[S2, S3, heir]).await?;
    let status = world.engine(S2).unwrap().meta().unwrap().status();
    expect(status.snapshot_index > 0, "no snapshot was taken")?;
    for id in world.running() {
        let engine = world.engine(id).unwrap();
        let (roster, servers) = (engine.roster(), engine.servers());
        expect(
            roster == before && servers == world.ids(),
            format!("{id}: {servers:?}, {roster:?}"),
        )?;
    }
    Ok(())
});
