//! Tests of the bundled client against real servers that stop, freeze or leave.

use interlock_engine::api::Publish;
use interlock_engine::client::{Client, ClientError, ClientOptions};
use interlock_engine::core::config::StreamConfig;
use interlock_engine::core::names::ServerId;

use crate::site::{Site, assert_has, until};

#[path = "../../examples/client.rs"]
mod example;

fn client(site: &Site, ids: &[u16]) -> Client {
    Client::new(ClientOptions::new(
        ids.iter().map(|id| site.client_address(*id)).collect(),
    ))
}

async fn publish(client: &Client, subject: &str) -> Result<u64, ClientError> {
    let publish = Publish {
        subject: subject.to_owned(),
        ..Publish::default()
    };
    Ok(client.publish(publish).await?.seq)
}

async fn leader(site: &Site, stream: &str) -> u16 {
    let info = client(site, &[1]).stream_info(stream).await.unwrap();
    u16::try_from(info.cluster.leader.unwrap().0).unwrap()
}

#[tokio::test]
async fn the_example_gets_its_orders_back() {
    let site = Site::with_stream(3);
    let orders = example::round_trip(vec![site.client_address(2)]).await;
    assert_eq!(orders.unwrap(), ["tea", "milk", "sugar"]);
}

#[tokio::test]
async fn concurrent_changes_of_a_configuration_all_count() {
    let site = Site::with_stream(3);
    let count = async |id| {
        let raise = |old: StreamConfig| StreamConfig {
            max_msgs: Some(old.max_msgs.unwrap_or(0) + 1),
            ..old
        };
        client(&site, &[id])
            .change_stream("S", raise)
            .await
            .unwrap();
    };
    tokio::join!(count(1), count(2), count(3), count(1));
    let info = client(&site, &[1]).stream_info("S").await.unwrap();
    assert_eq!(info.config.max_msgs, Some(4));
}

#[tokio::test]
async fn a_leader_that_is_stopped_hands_over_to_a_server_that_runs() {
    // Only server 1 ever starts an election.
    let mut site = Site::lay_out(5);
    for id in 2..=5 {
        site.edit(id, "election_max_ms = 400", "election_max_ms = 3600000");
    }
    site.start_all(1..=5);
    site.client("stream add S --replicas 5");
    site.until_all_hold("S", 0);
    site.fill("S");
    assert_eq!(leader(&site, "S").await, 1);
    // Server 2 would be the first choice, and was heard a moment ago.
    site.kill(2);
    site.stop(1);
    publish(&client(&site, &[3]), "S").await.unwrap();
}

#[tokio::test]
async fn a_frozen_server_is_left() {
    let site = Site::with_stream(3);
    let frozen = leader(&site, "S").await % 3 + 1;
    let client = client(&site, &[frozen, frozen % 3 + 1]);
    publish(&client, "S").await.unwrap();
    site.run(frozen, &format!("kill -STOP {}", site.pid(frozen)));
    let lost = publish(&client, "S").await;
    assert!(matches!(lost, Err(ClientError::Lost(_))), "{lost:?}");
    assert_eq!(publish(&client, "S").await.unwrap(), 2);
}

#[tokio::test]
async fn a_removed_server_is_left() {
    let mut site = Site::lay_out(3);
    site.start_all(1..=3);
    site.client("server remove 3");
    site.until_members(&[1, 2]);
    site.client("stream add S");
    site.until_log_has(3, "was removed");
    let client = client(&site, &[3, 1]);
    assert_eq!(publish(&client, "S").await.unwrap(), 1);
    assert_eq!(client.server(), Some(ServerId(1)));
}

#[tokio::test]
async fn error_10008_names_its_cause() {
    let mut site = Site::lay_out(3);
    site.start_all(1..=3);
    site.client("stream add ONE");
    site.fill("ONE");
    assert_eq!(leader(&site, "ONE").await, 1);
    let refusal = |site: &Site| {
        let asked = site.attempt(2, "interlock-engine publish ONE more --servers $SERVER");
        asked.unwrap_err()
    };

    site.stop(1);
    assert_has(
        &refusal(&site),
        "stream ONE has too few replicas without s1",
    );
    site.run(1, "rm -r data/streams");
    site.start(1);
    site.until_health_has(1, "is missing");
    assert_has(&refusal(&site), "does not run on s1: streams/ONE-");
    site.kill(1);
    site.kill(3);
    until("the connections have ended", || {
        let text = refusal(&site);
        let cause = "s2 is cut off from s1, s3, or they are down; try another server (10008)";
        text.contains(cause).then_some(()).ok_or(text)
    });
}
