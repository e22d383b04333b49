//! Mistakes whose outcome takes long or needs another clock, in virtual time.

use std::sync::Arc;
use std::time::Duration;

use interlock_engine::api::{Publish, Request, Response};
use interlock_engine::core::config::StreamConfig;
use interlock_engine::core::health::Options;
use interlock_engine::core::names::ServerId;
use interlock_engine::disk::{Disk, SimulatedDisk, Vfs};
use interlock_engine::server::{Server, Settings};
use interlock_engine::sim::{SimulatedNetwork, World};
use interlock_sync::time::WallClock;
use tokio::time::sleep;

use crate::site::assert_has;

const ONE: ServerId = ServerId(1);
const THREE: ServerId = ServerId(3);
/// A time after which a server has looked for orphans.
const SWEPT: Duration = Duration::from_secs(35);
const LIMIT: Duration = Duration::from_secs(120);

async fn with_message(n_servers: u8) -> World {
    let world = World::start(n_servers.into(), 20).await;
    world.create_stream("S", n_servers).await.unwrap();
    world.publish(ONE, "S.a", b"first").await.unwrap();
    world
}

async fn until_all_hold(world: &World, payloads: &[&[u8]]) {
    let holds = |world: &World, id: ServerId| {
        let health = world.server(id).unwrap().health(&Options::default());
        health.http_status == 200 && world.payloads(id, "S") == payloads
    };
    let all_hold = |world: &World| world.ids().iter().all(|id| holds(world, *id));
    assert!(world.until(LIMIT, all_hold).await);
}

#[tokio::test(start_paused = true)]
async fn streams_whose_assignments_were_deleted_are_set_aside_and_come_back() {
    let mut world = with_message(1).await;
    world.stop(ONE).await;
    let file = World::folder(ONE).join("assignments");
    world.disk(ONE).remove_file(&file).unwrap();
    world.boot(ONE).await;
    sleep(SWEPT).await;

    let health = world.server(ONE).unwrap().health(&Options::default());
    assert_has(&health.problems[0].error, "keeps the orphaned streams S");
    let answer = world.ask(Request::StreamRecover("S".to_owned())).await;
    assert!(matches!(answer, Response::Stream(_)), "{answer:?}");
    world.publish(ONE, "S.a", b"second").await.unwrap();

    world.stop(ONE).await;
    world.boot(ONE).await;
    sleep(SWEPT).await;
    until_all_hold(&world, &[b"first", b"second"]).await;
}

#[tokio::test(start_paused = true)]
async fn an_old_disk_that_returns_after_its_replacement_catches_up() {
    let mut world = with_message(3).await;
    world.stop(THREE).await;
    let old = world.replace_disk(THREE);
    world.boot(THREE).await;
    until_all_hold(&world, &[b"first"]).await;
    world.publish(ONE, "S.a", b"second").await.unwrap();
    until_all_hold(&world, &[b"first", b"second"]).await;

    world.stop(THREE).await;
    world.mount(THREE, old);
    world.boot(THREE).await;
    sleep(SWEPT).await;
    until_all_hold(&world, &[b"first", b"second"]).await;
}

#[tokio::test(start_paused = true)]
async fn a_clock_that_is_set_back_loses_nothing() {
    const HOUR_NS: u64 = 3_600_000_000_000;
    let (disk, network) = (SimulatedDisk::default(), SimulatedNetwork::new(1));

    for (n_starts, hour) in [(1, 500_000), (2, 499_999), (3, 1)] {
        let server = Server::start_at(
            Settings::new(ONE, vec![ONE], World::folder(ONE)),
            Disk::in_place(Arc::new(disk.clone())),
            network.endpoint(ONE, n_starts),
            WallClock::starting_at(hour * HOUR_NS),
        );
        let server = server.await.unwrap();
        let config = StreamConfig {
            name: "S".to_owned(),
            max_age: Some(Duration::from_secs(600)),
            ..StreamConfig::default()
        };
        let publish = Publish {
            subject: "S".to_owned(),
            ..Publish::default()
        };
        server.handle(Request::StreamCreate(config)).await;
        server.handle(Request::Publish(publish)).await;
        sleep(SWEPT).await;

        let answer = server.handle(Request::StreamInfo("S".to_owned())).await;
        assert!(
            matches!(&answer, Response::Stream(info) if info.totals.messages == n_starts),
            "{answer:?}"
        );
        server.shutdown().await;
    }
}
