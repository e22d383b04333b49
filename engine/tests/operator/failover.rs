//! Tests of the bundled client against real servers that stop, freeze or leave.

use interlock_engine::api::{MessageAt, Publish};
use interlock_engine::client::{Client, ClientError, ClientOptions};
use interlock_engine::core::config::StreamConfig;
use interlock_engine::core::names::ServerId;

use crate::retries::{LIMIT, answered};
use crate::site::Site;

#[path = "../../examples/client.rs"]
mod example;

fn client(site: &Site, ids: &[u16]) -> Client {
    let addresses = ids.iter().map(|id| site.client_address(*id)).collect();
    Client::new(ClientOptions {
        timeout: LIMIT,
        ..ClientOptions::new(addresses)
    })
}

fn message(text: &str) -> Publish {
    Publish {
        subject: "S".to_owned(),
        payload: text.into(),
        ..Publish::default()
    }
}

/// Publishes a message that is stored once, however often it is sent.
async fn publish(client: &Client, text: &str) -> Result<u64, ClientError> {
    let msg_id = Some(text.to_owned());
    Ok(client
        .publish(Publish {
            msg_id,
            ..message(text)
        })
        .await?
        .seq)
}

#[tokio::test]
async fn the_example_gets_its_orders_back() {
    // The example ends at its first error, so each attempt needs a cluster of its own.
    let orders = answered(async || {
        let site = Site::with_stream(3);
        let round_trip = example::round_trip(vec![site.client_address(2)]);
        tokio::time::timeout(LIMIT, round_trip).await.unwrap()
    });
    assert_eq!(orders.await.unwrap(), ["tea", "milk", "sugar"]);
}

#[tokio::test]
async fn concurrent_changes_of_a_configuration_all_count() {
    let site = Site::with_stream(3);
    let add = async |id, subject: &str| {
        let with_subject = |mut config: StreamConfig| {
            config.subjects.push(subject.to_owned());
            config.subjects.sort();
            config.subjects.dedup();
            config
        };
        let client = client(&site, &[id]);
        answered(|| client.change_stream("S", with_subject))
            .await
            .unwrap();
    };
    tokio::join!(add(1, "a"), add(2, "b"), add(3, "c"), add(1, "d"));
    let client = client(&site, &[1]);
    let info = answered(|| client.stream_info("S")).await.unwrap();
    assert_eq!(info.config.subjects, ["S", "a", "b", "c", "d"]);
}

/// A server stops without a successor if none answers within a second, so the test may need
/// another cluster.
#[test]
fn a_leader_that_is_stopped_hands_over_to_a_server_that_runs() {
    let hand_over = || {
        // The other servers wait for up to an hour before they start an election.
        let mut site = Site::lay_out(5);
        for id in 2..=5 {
            site.edit(id, "election_max_ms = 1000", "election_max_ms = 3600000");
        }
        site.start_all(1..=5);
        site.client("stream add S --replicas 5");
        site.fill("S");
        site.verify("S");
        if site.stream_leader("S") != 1 {
            return Err("s1 does not lead".to_owned());
        }

        // Server 2 would be the first choice, and was heard a moment ago.
        site.kill(2);
        site.stop(1);
        site.try_client("publish S more")
    };
    (1..6)
        .fold(hand_over(), |last, _| last.or_else(|_| hand_over()))
        .unwrap();
}

#[tokio::test]
async fn a_frozen_server_is_left() {
    let site = Site::with_stream(3);
    let follower = site.stream_leader("S") % 3 + 1;
    let client = client(&site, &[follower, follower % 3 + 1]);
    assert_eq!(answered(|| publish(&client, "before")).await.unwrap(), 1);

    // The client's task does not run between these lines, so it stays with this server.
    site.freeze(u16::try_from(client.server().unwrap().0).unwrap());
    let lost = client.publish(message("lost")).await;
    assert!(matches!(lost, Err(ClientError::Lost(_))), "{lost:?}");

    let seq = answered(|| publish(&client, "after")).await.unwrap();
    let second = answered(|| client.message("S", MessageAt::Sequence(2)))
        .await
        .unwrap();
    assert_eq!((seq, str::from_utf8(&second.payload)), (2, Ok("after")));
}

#[tokio::test]
async fn a_removed_server_is_left() {
    let mut site = Site::lay_out(3);
    site.start_all(1..=3);
    site.client("server remove 3");
    site.until_members(&[1, 2]);
    site.client("stream add S");
    site.until_log_has(3, "was removed");
    // Each attempt begins at the removed server.
    let stored = answered(async || {
        let client = client(&site, &[3, 1]);
        Ok((publish(&client, "first").await?, client.server()))
    });
    assert_eq!(stored.await.unwrap(), (1, Some(ServerId(1))));
}

#[test]
fn error_10008_names_its_cause() {
    let mut site = Site::lay_out(3);
    site.start_all(1..=3);
    site.add_on_first("ONE");
    site.fill("ONE");
    let publish = "interlock-engine publish ONE more --servers $SERVER";

    site.stop(1);
    site.until_refused(2, publish, "stream ONE has too few replicas without s1");
    site.run(1, "rm -r data/streams");
    site.start(1);
    site.until_health_has(1, "is missing");
    site.until_refused(2, publish, "does not run on s1: streams/ONE-");
    site.kill(1);
    site.kill(3);
    let cause = "s2 is cut off from s1, s3, or they are down; try another server (10008)";
    site.until_refused(2, publish, cause);
}
