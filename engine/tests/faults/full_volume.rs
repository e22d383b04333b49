//! Tests with a full disk: under an unreplicated stream, under the leader of three replicas, and
//! with a block file that cannot grow.

use std::os::unix::fs::symlink;

use interlock_engine::client::ClientError;
use interlock_engine::core::api_error::ApiError;
use interlock_engine::core::write_error::ClientClass;

use crate::private_volume::PrivateVolume;
use crate::publishers::{check, compare, read};
use crate::retries::answered;
use crate::servers::{Servers, directly};

const NO_SPACE: &str = "No space left on device";
const CLASS: &str = "(class: out of space)";

/// Checks that the store of an unreplicated stream has failed: the health check reports the error,
/// and the engine is still enabled.
async fn expect_failed_store(servers: &Servers, why: &[&str]) {
    servers.until_red(1, &[&["\"STREAM\"", "write error: "], why].concat());
    let jsz = servers.jsz(1);
    let error = jsz["stream_detail"][0]["interlock"]["write_error"]
        .as_str()
        .unwrap_or_default();
    assert!(why.iter().all(|word| error.contains(word)), "{jsz}");
    assert_eq!(servers.gauge(1, "interlock_streams_failed"), Some(1));
    assert_eq!(servers.gauge(1, "interlock_engine_enabled"), Some(1));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stream_of_one_replica_latches_and_the_server_goes_on() {
    let mut servers = Servers::lay_out("full-alone", 1, 256 << 10);
    let volume = PrivateVolume::mount(&servers.data(1), "2m");
    servers.start_all(&volume.enter());

    let mut publisher = servers.stream("T", 1, None, 4096).await;
    let refused = publisher.publish_until_refused().await;
    assert!(
        matches!(&refused, ClientError::Refused(error) if error.err_code == ApiError::STORE_FAILED.err_code
            && error.write_class() == Some(ClientClass::Full)),
        "{refused}"
    );
    assert!(
        publisher.acknowledged.len() > 100,
        "{} fit",
        publisher.acknowledged.len()
    );
    expect_failed_store(&servers, &[NO_SPACE, CLASS]).await;
    // Reads still work, and adding space does not recover the failed store.
    let client = servers.client();
    let readable = read(&client, "T").await;
    assert!(
        readable.len() >= publisher.acknowledged.len(),
        "{} are readable",
        readable.len()
    );
    volume.resize("64m");
    assert!(
        publisher.publish().await.is_err(),
        "a failed store takes messages"
    );
    expect_failed_store(&servers, &[NO_SPACE, CLASS]).await;

    servers.kill(1);
    servers.start_all(&volume.enter());
    publisher
        .publish_up_to(publisher.acknowledged.len() + 100)
        .await;
    assert_eq!(check(&client, &[&publisher]).await.n_unacknowledged, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_of_three_goes_down_and_the_others_go_on() {
    let mut servers = Servers::lay_out("full-leader", 3, 1 << 20);
    let volume = PrivateVolume::mount(&servers.data(1), "6m");

    servers.start(1, &volume.enter());
    servers.start(2, &directly());
    servers.start(3, &directly());
    servers.until_healthy();

    let mut publisher = servers.stream("T", 3, Some(1), 16 << 10).await;
    publisher.publish_up_to(600).await;
    let why = ["the stream engine is not enabled: ", NO_SPACE, CLASS];
    servers.until_red(1, &why);
    let jsz = servers.jsz(1);
    assert_eq!(jsz["disabled"], true, "{jsz}");
    assert!(
        jsz["write_error"]
            .as_str()
            .is_some_and(|error| error.contains(CLASS)),
        "{jsz}"
    );
    assert_eq!(servers.gauge(1, "interlock_engine_enabled"), Some(0));

    let client = servers.client();
    let info = answered(|| client.stream_info("T")).await.unwrap();
    assert!(
        info.cluster.leader.is_some_and(|leader| leader.0 != 1),
        "{:?}",
        info.cluster
    );
    // A restart without more space does not help, and does no harm.
    servers.kill(1);
    servers.start(1, &volume.enter());
    servers.until_red(1, &why);

    volume.resize("256m");
    servers.kill(1);
    servers.start(1, &volume.enter());
    servers.until_healthy();
    publisher.publish_up_to(700).await;
    let compared = check(&client, &[&publisher]).await;
    servers.until_all_have("T", compared.n_kept + compared.n_unacknowledged);
}

/// Only the next block file is on a full volume.
#[tokio::test(flavor = "multi_thread")]
async fn a_block_that_takes_no_byte() {
    let mut servers = Servers::lay_out("full-block", 1, 32_000);
    let folder = servers.data(1).with_file_name("full");
    let volume = PrivateVolume::mount(&folder, "64k");
    volume.fill();
    servers.start_all(&volume.enter());
    let mut publisher = servers.stream("T", 1, None, 1000).await;
    publisher.publish_up_to(10).await;
    let block = servers.block_of_only_stream(2);
    symlink(folder.join("block"), &block).unwrap();
    let refused = publisher.publish_until_refused().await;
    assert!(
        matches!(&refused, ClientError::Refused(error) if error.err_code == ApiError::STORE_FAILED.err_code
            && error.write_class() == Some(ClientClass::Full)),
        "{refused}"
    );
    expect_failed_store(&servers, &["2.blk", NO_SPACE, CLASS]).await;
    let client = servers.client();
    compare(&read(&client, "T").await, &[&publisher]);
    servers.kill(1);
    std::fs::remove_file(block).unwrap();
    servers.start_all(&directly());
    publisher.publish_up_to(100).await;
    assert_eq!(check(&client, &[&publisher]).await.n_unacknowledged, 0);
}

/// Checks that these tests can detect a loss: with a mutation that acknowledges failed writes,
/// messages are missing.
#[tokio::test(flavor = "multi_thread")]
async fn failed_writes_that_are_acknowledged_are_missing() {
    let mut servers = Servers::lay_out("full-lies", 1, 32_000);
    let folder = servers.data(1).with_file_name("full");
    let volume = PrivateVolume::mount(&folder, "64k");
    volume.fill();
    servers.mutation = Some("M-61");
    servers.start_all(&volume.enter());
    let mut publisher = servers.stream("T", 1, None, 1000).await;
    publisher.publish_up_to(10).await;
    let block = servers.block_of_only_stream(2);
    symlink(folder.join("block"), &block).unwrap();
    publisher.publish_up_to(100).await;
    servers.kill(1);
    std::fs::remove_file(block).unwrap();
    servers.start_all(&directly());
    let n_kept = read(&servers.client(), "T").await.len();
    assert!(n_kept < 100, "M-61 shows no symptom");
}
