//! Tests that a client which does not read fills no server's memory, and loses nothing.

use std::time::Duration;

use interlock_engine::api::{Fetch, MessageAt, Publish, Request, Response};
use interlock_engine::client::{Client, ClientOptions};
use interlock_engine::core::config::ConsumerConfig;
use interlock_engine::net::FrameSource;
use interlock_engine::wire::{
    Greeting, Hello, Limit, Role, put_greeting, put_hello, put_request, response_of,
};
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;

use crate::retries::{LIMIT, answered};
use crate::site::Site;

/// The number and size of the messages in a test, which together exceed the bound.
const N_LARGE: u64 = 80;
const LARGE_BYTES: usize = 2 << 20;
const ADDED_MB_MAX: u64 = 128;

/// Starts two servers. The first has the stream `S`, and the second forwards to it.
fn site() -> (Site, Client) {
    let mut site = Site::lay_out(2);
    site.start_all(1..=2);
    site.add_on_first("S");
    site.insist(2, "interlock-engine stream info S --servers $SERVER");
    let client = Client::new(ClientOptions {
        timeout: LIMIT,
        ..ClientOptions::new(vec![site.client_address(1)])
    });
    (site, client)
}

fn message(n_bytes: usize) -> Publish {
    Publish {
        subject: "S".to_owned(),
        payload: vec![0; n_bytes],
        ..Publish::default()
    }
}

fn get(seq: u64) -> Request {
    Request::MessageGet {
        stream: "S".to_owned(),
        at: MessageAt::Sequence(seq),
    }
}

/// Sends requests to the second server, and returns the unread answers.
async fn flood(site: &Site, requests: impl Iterator<Item = Request>) -> FrameSource {
    let mut bytes = Vec::new();
    put_hello(&mut bytes, &Hello::new(String::new(), Role::Client));
    (1..)
        .zip(requests)
        .for_each(|(number, request)| put_request(&mut bytes, number, &request));
    let (answers, mut half) = TcpStream::connect(site.client_address(2))
        .await
        .unwrap()
        .into_split();
    tokio::spawn(async move {
        // Pings follow the requests, because a server closes a silent connection.
        while half.write_all(&bytes).await.is_ok() {
            bytes.clear();
            put_greeting(&mut bytes, &Greeting::Ping);
            tokio::time::sleep(Duration::from_secs(5)).await;
        }
    });
    let mut answers = FrameSource::new(answers, Limit::PEER);
    let _welcome = answers.next().await;
    answers
}

async fn next(answers: &mut FrameSource) -> Response {
    let response = async {
        loop {
            let frame = answers.next().await.unwrap().unwrap();
            if let Some(response) = response_of(&frame).unwrap() {
                break response;
            }
        }
    };
    tokio::time::timeout(LIMIT, response).await.unwrap()
}

/// Returns the peak memory of both servers in MB, once it has stopped growing.
async fn peaks(site: &Site) -> [u64; 2] {
    let peak = |id| {
        let line = site.run(id, &format!("grep VmHWM /proc/{}/status", site.pid(id)));
        line.split_whitespace()
            .nth(1)
            .unwrap()
            .parse::<u64>()
            .unwrap()
            / 1000
    };
    let mut last = [0; 2];
    while std::mem::replace(&mut last, [1, 2].map(peak)) != last {
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    last
}

async fn assert_bounded(site: &Site, before: [u64; 2]) {
    for (old, new) in before.into_iter().zip(peaks(site).await) {
        assert!(
            new.saturating_sub(old) <= ADDED_MB_MAX,
            "from {old} to {new} MB"
        );
    }
}

#[tokio::test]
async fn large_gets_after_a_small_one_wait_for_room_and_no_deletion_overtakes_them() {
    let (site, client) = site();
    client.publish(message(1)).await.unwrap();
    client.publish(message(LARGE_BYTES)).await.unwrap();
    let before = peaks(&site).await;

    let delete = Request::MessageDelete {
        stream: "S".to_owned(),
        seq: 2,
    };
    let gets = (1..=N_LARGE).map(|number| get(number.min(2)));
    let mut answers = flood(&site, gets.chain([delete])).await;
    assert_bounded(&site, before).await;
    for _ in 0..N_LARGE {
        assert!(matches!(next(&mut answers).await, Response::Message(_)));
    }
    assert_eq!(next(&mut answers).await, Response::Done);
}

#[tokio::test]
async fn waiting_fetches_that_get_a_large_message_wait_for_room() {
    let (site, client) = site();
    let names = (0..N_LARGE).map(|number| format!("C{number}"));
    for name in names.clone() {
        let config = ConsumerConfig {
            name,
            durable: true,
            ..ConsumerConfig::default()
        };
        answered(|| client.create_consumer("S", config.clone()))
            .await
            .unwrap();
    }
    let fetch = |consumer| Request::Fetch {
        stream: "S".to_owned(),
        consumer,
        fetch: Fetch {
            batch: 1,
            expires: LIMIT,
        },
    };
    let mut answers = flood(&site, names.map(fetch)).await;
    let before = peaks(&site).await;

    client.publish(message(LARGE_BYTES)).await.unwrap();
    assert_bounded(&site, before).await;
    for _ in 0..N_LARGE {
        assert!(matches!(next(&mut answers).await, Response::Fetched(all, _) if all.len() == 1));
    }
}

#[tokio::test]
async fn large_requests_wait_in_the_socket() {
    let (site, _client) = site();
    let before = peaks(&site).await;
    site.freeze(1);
    let _answers = flood(
        &site,
        (0..N_LARGE).map(|_| Request::Publish(message(LARGE_BYTES))),
    )
    .await;
    assert_bounded(&site, before).await;
}
