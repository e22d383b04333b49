//! Scenarios in which a monitor is busy or slow to exit when its stream or consumer is changed,
//! removed or shut down.

use std::sync::Arc;
use std::time::Duration;

use interlock_engine::api::Request;
use interlock_engine::core::assignment::{Placement, RaftGroup, Step, plan};
use interlock_engine::core::config::{ConsumerConfig, StreamConfig};
use interlock_engine::core::names::{GroupName, ServerId};
use interlock_engine::failpoint;
use interlock_engine::sim::{Link, World};
use interlock_engine::slot::Slot;
use interlock_engine::stream::Stream;
use tokio::time::{sleep, timeout};

use crate::harness::{Outcome, expect};
use crate::write_errors::{MINUTE, SOON, filled, leader, node, other_than, replicated, stream};

/// The time for which an exit is delayed. It exceeds the engine's limits for requests and
/// shutdowns.
const SLOW: Duration = Duration::from_secs(65);
/// The time after which a replica that is cut off has given up its catch-up, and still waits for a
/// newer snapshot.
const CATCHUP_FAILED: Duration = Duration::from_secs(23);
const SECOND: Duration = Duration::from_secs(1);

/// The kind of replica whose monitors a scenario delays.
#[derive(Clone, Copy, Debug)]
enum Asset {
    Stream,
    Consumer,
}

/// The way in which a scenario keeps the monitors from being gone.
#[derive(Clone, Copy, Debug)]
enum Delay {
    /// Each monitor pauses at the end of its clean-up.
    AtExit,
    /// Each replica has another registered task, which is not marked as running.
    Registered,
}

/// An operator's action that ends at least one monitor.
#[derive(Clone, Copy, Debug)]
enum Change {
    Remap,
    Downgrade,
    MoveAway,
    Delete,
    Shutdown,
}

fn durable(replicas: u8) -> ConsumerConfig {
    ConsumerConfig {
        name: "C".to_owned(),
        durable: true,
        replicas,
        ..ConsumerConfig::default()
    }
}

fn slots(world: &World, asset: Asset) -> Vec<Slot> {
    let slot = |id: &ServerId| match asset {
        Asset::Stream => Some(world.stream(*id, "T")?.member().slot.clone()),
        Asset::Consumer => Some(world.consumer(*id, "T", "C")?.member().slot.clone()),
    };
    world.ids().iter().filter_map(slot).collect()
}

/// Requests the change. The response is ignored, because it may be a timeout.
async fn request(world: &World, asset: Asset, change: Change) -> Outcome {
    let replica = stream(world, leader(world)?)?;
    let mut peers = replica.member().group().peers;
    let (stream, consumer) = ("T".to_owned(), "C".to_owned());

    let request = match (asset, change) {
        (Asset::Stream, Change::Remap) => Request::StreamMove { stream, peers },
        (Asset::Consumer, Change::Remap) => Request::ConsumerRemap { stream, consumer },
        (Asset::Stream, Change::Downgrade) => Request::StreamUpdate(StreamConfig {
            replicas: 1,
            ..replica.config()
        }),
        (Asset::Consumer, Change::Downgrade) => Request::ConsumerCreate {
            stream,
            config: durable(1),
        },
        (_, Change::MoveAway) => {
            peers[2] = other_than(world, &peers)?;
            Request::StreamMove { stream, peers }
        }
        (Asset::Stream, Change::Delete) => Request::StreamDelete(stream),
        (Asset::Consumer, Change::Delete) => Request::ConsumerDelete { stream, consumer },
        (_, Change::Shutdown) => {
            let server = world.server(peers[0]).ok_or("no server")?;
            server.stop_engine().await;
            return Ok(());
        }
    };
    let _response = timeout(SOON, world.ask(request)).await;
    Ok(())
}

/// Checks that a change leaves every replica alone while its old monitor is not gone, and goes on
/// afterwards.
async fn waits(asset: Asset, change: Change, delay: Delay) -> Outcome {
    let n_servers = if matches!(change, Change::MoveAway) {
        4
    } else {
        3
    };
    let world = filled(World::start(n_servers, 7).await, 3).await?;
    if matches!(asset, Asset::Consumer) {
        world.create_consumer("T", durable(3)).await?;
    }
    sleep(SECOND).await;
    let slots = slots(&world, asset);
    expect(slots.len() == 3, "a replica is missing")?;
    let before: Vec<_> = slots
        .iter()
        .map(|slot| (slot, slot.status().generation, slot.token()))
        .collect();
    // A shutdown closes the slot first, so only its own end shows whether it has waited.
    let is_shutdown = matches!(change, Change::Shutdown);
    let has_gone_on = |world: &World| {
        if is_shutdown {
            return world
                .ids()
                .iter()
                .any(|id| world.stream(*id, "T").is_none());
        }
        before.iter().any(|(slot, generation, _)| {
            slot.is_closed() || slot.status().generation != *generation
        })
    };

    let mut held = Vec::new();
    match delay {
        Delay::AtExit => failpoint::hold("monitor_exit_guard"),
        Delay::Registered => held.extend(slots.iter().map(Slot::hold)),
    }
    let watching = async {
        sleep(SLOW).await;
        let is_early = has_gone_on(&world);
        let is_signalled = before.iter().any(|(_, _, token)| token.is_cancelled());
        failpoint::release("monitor_exit_guard");
        drop(held);
        expect(!is_early, "it did not wait for the old monitor")?;
        expect(is_signalled, "no monitor was told to stop")
    };
    let (requested, watched) = tokio::join!(request(&world, asset, change), watching);
    requested.and(watched)?;

    expect(world.until(SOON, has_gone_on).await, "it does not go on")
}

/// Runs [`waits`] for streams and consumers, with both delays.
async fn always_waits(change: Change) -> Outcome {
    for asset in [Asset::Stream, Asset::Consumer] {
        for delay in [Delay::AtExit, Delay::Registered] {
            waits(asset, change, delay)
                .await
                .map_err(|symptom| format!("{change:?}, {asset:?}, {delay:?}: {symptom}"))?;
        }
    }
    Ok(())
}

scenario!(a_remap_waits, "S-00", [
    RemapSkipsMonitorWait => "Stream, AtExit: it did not wait",
    ConsumerSkipsMonitorWait => "Consumer, AtExit: it did not wait",
], always_waits(Change::Remap));

scenario!(a_downgrade_waits, "S-00", [
    DowngradeSkipsMonitorWait => "Stream, AtExit: it did not wait",
    ConsumerSkipsMonitorWait => "Consumer, AtExit: it did not wait",
], always_waits(Change::Downgrade));

scenario!(a_move_away_waits, "S-00", [StopWaitsOnRunningFlag => "it did not wait"], always_waits(Change::MoveAway));

scenario!(a_deletion_waits, "S-00", [StopWaitsOnRunningFlag => "it did not wait"], always_waits(Change::Delete));

scenario!(a_shutdown_waits, "S-00", [StopWaitsOnRunningFlag => "it did not wait"], always_waits(Change::Shutdown));

/// Pauses a follower's monitor before an entry that it is about to apply. Returns that follower.
async fn paused_in_a_batch(world: &World) -> Result<ServerId, String> {
    let via = leader(world)?;
    sleep(SECOND).await;
    failpoint::hold("apply_stream");
    let seen = failpoint::arrivals("apply_stream");
    let _unanswered = timeout(SECOND, world.publish(via, "T.a", b"paused")).await;
    expect(
        failpoint::arrivals("apply_stream") == seen + 3,
        "a monitor is not paused",
    )?;
    other_than(world, &[via])
}

async fn resume_batch() {
    sleep(SECOND / 2).await;
    failpoint::release("apply_stream");
}

scenario!(a_shutdown_in_a_batch_takes_a_snapshot, "S-00", [MonitorMissesEngineShutdown => "no snapshot was taken"], async {
    for is_engine_only in [true, false] {
        let world = replicated(7).await?;
        let id = paused_in_a_batch(&world).await?;
        let (server, node) = (world.server(id).ok_or("no server")?, node(&world, id)?);
        let applied = stream(&world, id)?.applied();
        expect(node.status().snapshot_index < applied, "there is a snapshot already")?;
        let stopping = async {
            if is_engine_only { server.stop_engine().await } else { server.shutdown().await }
        };
        tokio::join!(stopping, resume_batch());
        expect(node.status().snapshot_index >= applied, "no snapshot was taken")?;
    }
    Ok(())
});

/// Signals a monitor whose node runs, and checks that the monitor exits within a second.
async fn stops_at_once(stream: &Stream, state: &str) -> Outcome {
    let member = stream.member();
    let runs = member.slot.status().running && member.node().is_some_and(|node| !node.is_closed());
    expect(
        runs,
        format!("{state}: the monitor or its node has ended already"),
    )?;
    let stopped = timeout(SECOND, member.slot.stop()).await;
    expect(stopped.is_ok(), format!("{state}: the monitor stays"))
}

/// Scales a stream up, and cuts a new replica off while it fetches the messages. Returns the world
/// and that replica.
async fn cut_off_in_a_catchup() -> Result<(World, Arc<Stream>), String> {
    let world = filled(World::start(3, 7).await, 1).await?;
    let one = leader(&world)?;
    let joining = other_than(&world, &[one])?;
    // The delay makes the catch-up last longer than the interval at which the test polls.
    world.network.set_link(Link {
        delay: Duration::from_millis(30),
        ..Link::default()
    });
    let config = StreamConfig {
        replicas: 3,
        ..stream(&world, one)?.config()
    };

    let fetches =
        |world: &World| stream(world, joining).is_ok_and(|stream| stream.is_catching_up());
    let cutting = async {
        world.until(MINUTE, fetches).await;
        world.network.isolate(joining, world.ids());
    };
    let _response = tokio::join!(
        timeout(SECOND, world.ask(Request::StreamUpdate(config))),
        cutting
    );
    expect(fetches(&world), "it does not catch up")?;

    let replica = stream(&world, joining)?;
    Ok((world, replica))
}

scenario!(the_signal_ends_a_busy_monitor, "S-00", [MonitorWatchesNodeQuitOnly => "in a batch: the monitor stays"], async {
    let world = replicated(7).await?;
    let replica = stream(&world, paused_in_a_batch(&world).await?)?;
    tokio::join!(stops_at_once(&replica, "in a batch"), resume_batch()).0?;

    let (_world, replica) = cut_off_in_a_catchup().await?;
    stops_at_once(&replica, "in a catch-up").await?;

    let (_world, replica) = cut_off_in_a_catchup().await?;
    sleep(CATCHUP_FAILED).await;
    stops_at_once(&replica, "after a failed catch-up").await
});

// A replica that lacks entries is reopened before a downgrade, so this scenario uses a remap, whose
// plan begins with the same two steps.
scenario!(the_catchup_state_outlasts_the_monitor, "S-00", [RemapSkipsMonitorWait => "it did not wait"], async {
    let (world, replica) = cut_off_in_a_catchup().await?;
    sleep(CATCHUP_FAILED).await;
    let member = replica.member();
    let generation = member.slot.status().generation;
    // Let the new assignment through, but no newer snapshot.
    world.network.heal();
    for to in world.ids() {
        world.network.cut_group(leader(&world)?, *to, member.group().name.as_str());
    }
    failpoint::hold("monitor_exit_guard");
    let _unanswered = timeout(5 * SECOND, request(&world, Asset::Stream, Change::Remap)).await;
    expect(member.slot.status().generation == generation, "it did not wait for the old monitor")?;
    expect(member.node().is_none() && member.slot.status().running, "the plan has not reached the wait")?;
    expect(replica.is_catching_up(), "the catch-up state is cleared under the monitor")
});

/// Returns a group with this name for each combination of the other fields' typical values.
fn groups_named(name: &str) -> Vec<RaftGroup> {
    let ids = |numbers: &[u64]| numbers.iter().copied().map(ServerId).collect::<Vec<_>>();
    let edits: [&dyn Fn(&mut RaftGroup); 6] = [
        &|group| group.peers = ids(&[1, 2, 3, 4]),
        &|group| group.founders = ids(&[1]),
        &|group| group.target = Some(ids(&[1, 2, 4])),
        &|group| group.predecessors = vec![GroupName::new("old")],
        &|group| group.grown_from = Some(GroupName::new("alone")),
        &|group| group.preferred = None,
    ];

    let mut groups = vec![RaftGroup::fresh(GroupName::new(name), ids(&[1, 2, 3]))];
    for edit in edits {
        let mut edited = groups.clone();
        edited.iter_mut().for_each(edit);
        groups.extend(edited);
    }
    groups
}

// A server that gets a meta snapshot sees a renaming together with any later change of the group.
scenario!(every_renaming_plans_a_new_monitor, "S-00", [ReuseNodeAfterGroupRename => "unmonitored"], async {
    let at = |group| Some(Placement { group, created_ns: 1 });
    let (olds, news) = (groups_named("old"), groups_named("new"));
    for (old, new) in olds.iter().flat_map(|old| news.iter().map(move |new| (old, new))) {
        let mut steps = plan(ServerId(1), at(old), at(new), true);
        steps.retain(|step| matches!(step, Step::StopSlot | Step::CreateGroup | Step::SpawnMonitor));
        if steps != [Step::StopSlot, Step::CreateGroup, Step::SpawnMonitor] {
            return Err(format!("unmonitored: {steps:?} from {old:?} to {new:?}"));
        }
    }
    Ok(())
});
