//! Tests with full volumes that are large enough for a reserve: removing messages makes room, and
//! no server needs a restart.

use interlock_engine::client::ClientError;
use interlock_engine::core::api_error::Effect;
use interlock_engine::core::write_error::ClientClass;

use crate::private_volume::PrivateVolume;
use crate::publishers::{Publisher, check};
use crate::retries::answered;
use crate::servers::Servers;
use crate::until;

const PAYLOAD_BYTES: usize = 128 << 10;

/// Starts a server on a volume of each size.
fn start(name: &str, sizes: &[&str]) -> (Servers, Vec<PrivateVolume>) {
    let mut servers = Servers::lay_out(name, sizes.len() as u16, 8 << 20);
    let mut volumes = Vec::new();
    for (server, size) in (1..).zip(sizes) {
        let volume = PrivateVolume::mount(&servers.data(server), size);
        servers.start(server, &volume.enter());
        volumes.push(volume);
    }
    servers.until_healthy();
    (servers, volumes)
}

/// Publishes until a message is refused for lack of space, and returns the error's text.
async fn fill(publisher: &mut Publisher) -> String {
    // An election may fail a message too.
    for _ in 0..5 {
        if let ClientError::Refused(error) = publisher.publish_until_refused().await
            && error.write_class() == Some(ClientClass::Full)
        {
            assert_eq!(error.effect(), Some(Effect::None), "{error}");
            return error.to_string();
        }
    }
    panic!("messages fail, but not for lack of space");
}

fn until_freed(volumes: &[PrivateVolume]) {
    for volume in volumes {
        until("the space is free", || {
            (volume.stream_kib() < 512).then_some(())
        });
    }
}

/// Fills the volumes with messages and purges them. Then lets another program fill the volumes,
/// before a purge and before a deletion.
async fn removals_make_room(name: &str, sizes: &[&str], replicas: u8) {
    let (mut servers, volumes) = start(name, sizes);
    let client = servers.client();
    let mut bystander = servers.stream("B", replicas, None, 100).await;
    bystander.publish_up_to(5).await;
    let mut publisher = servers.stream("T", replicas, None, PAYLOAD_BYTES).await;

    fill(&mut publisher).await;
    assert!(publisher.acknowledged.len() > 30);
    assert!(answered(|| publisher.last_is_there()).await.unwrap());
    answered(|| client.purge_stream("T", None, 0))
        .await
        .unwrap();
    until_freed(&volumes);

    publisher
        .publish_up_to(publisher.acknowledged.len() + 32)
        .await;
    volumes.iter().for_each(PrivateVolume::fill);
    until("a warning", || {
        servers.page(1, "/healthz")?.1.find("the disk is full")
    });
    answered(|| client.purge_stream("T", None, 0))
        .await
        .unwrap();
    until_freed(&volumes);

    publisher
        .publish_up_to(publisher.acknowledged.len() + 8)
        .await;
    volumes.iter().for_each(PrivateVolume::fill);
    fill(&mut publisher).await;
    servers.delete_stream("T").await;
    until_freed(&volumes);
    servers.until_healthy();

    for (server, volume) in (1..).zip(&volumes) {
        servers.kill(server);
        servers.start(server, &volume.enter());
    }
    servers.until_healthy();
    check(&client, &[&bystander]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn removals_make_room_on_a_standalone_server() {
    removals_make_room("reserve-alone", &["16m"], 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn removals_make_room_for_one_replica_in_a_cluster() {
    removals_make_room("reserve-one", &["16m"; 3], 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn removals_make_room_for_three_replicas() {
    removals_make_room("reserve-three", &["16m"; 3], 3).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn added_space_ends_the_refusals_before_it_ends_the_reclaiming() {
    let (servers, volumes) = start("reserve-grown", &["8m"]);
    let mut publisher = servers.stream("T", 1, None, PAYLOAD_BYTES).await;
    fill(&mut publisher).await;
    volumes[0].resize("64m");
    publisher
        .publish_up_to(publisher.acknowledged.len() + 1)
        .await;
    servers.client().purge_stream("T", None, 0).await.unwrap();
    until_freed(&volumes);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_that_would_not_fit_is_refused() {
    let (servers, _volumes) = start("reserve-large", &["8m"]);
    let mut large = servers.stream("T", 1, None, 4 << 20).await;
    fill(&mut large).await;
    let mut small = Publisher::new(servers.client(), "T", "q", 100);
    assert_eq!(small.publish().await.unwrap(), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_with_space_spares_its_full_followers() {
    let (servers, volumes) = start("reserve-followers", &["256m", "16m", "16m"]);
    let mut publisher = servers.stream("T", 3, Some(1), PAYLOAD_BYTES).await;
    let refused = fill(&mut publisher).await;
    assert!(!refused.contains("s1"), "{refused}");

    servers.delete_stream("T").await;
    until_freed(&volumes);
    let mut next = servers.stream("U", 3, None, PAYLOAD_BYTES).await;
    next.publish_up_to(5).await;
    servers.until_all_have("U", 5);
}

#[tokio::test(flavor = "multi_thread")]
async fn one_full_disk_of_three_fails_alone_and_can_start_again() {
    let (mut servers, volumes) = start("reserve-minority", &["16m", "256m", "256m"]);
    let mut publisher = servers.stream("T", 3, Some(1), PAYLOAD_BYTES).await;
    publisher.publish_up_to(140).await;
    servers.until_red(1, &["not enabled", "(class: out of space)"]);

    let client = servers.client();
    check(&client, &[&publisher]).await;
    servers.delete_stream("T").await;
    servers.kill(1);
    // A deletion takes no space on a tmpfs, but elsewhere it needs the rest of the reserve.
    volumes[0].run(&["sh", "-c", r#"test -s "$0/reserve""#]);
    volumes[0].fill();
    servers.start(1, &volumes[0].enter());
    until_freed(&volumes);
    servers.until_healthy();
}
