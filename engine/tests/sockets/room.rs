//! Tests that a client which does not read cannot fill the server's memory.

use std::sync::atomic::Ordering;
use std::time::Duration;

use interlock_engine::api::{Fetch, MessageAt, Publish, Request, Response};
use interlock_engine::net::FrameSource;
use interlock_engine::wire::{Hello, Limit, Role, put_hello, put_request, response_of};
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;

use crate::clients::Server;
use crate::until;

const N_REQUESTS: u64 = 150;

/// Sends a request many times, and returns the unread answers.
async fn flood(server: &Server, request: &Request) -> FrameSource {
    let mut bytes = Vec::new();
    put_hello(&mut bytes, &Hello::new(String::new(), Role::Client));
    (1..=N_REQUESTS).for_each(|number| put_request(&mut bytes, number, request));
    let (answers, mut half) = TcpStream::connect(&server.address)
        .await
        .unwrap()
        .into_split();
    tokio::spawn(async move {
        let _closed = half.write_all(&bytes).await;
        half.forget();
    });
    let mut answers = FrameSource::new(answers, Limit::PEER);
    let _welcome = answers.next().await;
    answers
}

/// Returns the number of megabytes that the host has handled once it is given no more.
async fn at_rest(server: &Server) -> u64 {
    let count = || server.host.last_seq.load(Ordering::Relaxed);
    until("the host is busy", || count() > 8).await;
    let mut last = 0;
    while std::mem::replace(&mut last, count()) != last {
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    last
}

async fn n_errors(mut answers: FrameSource) -> u64 {
    let mut n_errors = 0;
    for _ in 0..N_REQUESTS {
        let response = response_of(&answers.next().await.unwrap().unwrap()).unwrap();
        n_errors += u64::from(matches!(response, Some(Response::Error(_))));
    }
    n_errors
}

fn fetch(consumer: &str) -> Request {
    let (stream, consumer) = ("LARGE".to_owned(), consumer.to_owned());
    Request::Fetch {
        stream,
        consumer,
        fetch: Fetch {
            batch: 1,
            expires: Duration::from_secs(60),
        },
    }
}

#[tokio::test]
async fn reads_wait_until_their_answers_have_room() {
    let get = Request::MessageGet {
        stream: "LARGE".to_owned(),
        at: MessageAt::Sequence(1),
    };
    for request in [get, fetch("ready")] {
        let server = Server::new().await;
        let answers = flood(&server, &request).await;
        assert!(at_rest(&server).await < 64);
        assert_eq!(n_errors(answers).await, 0);
    }
}

#[tokio::test]
async fn waiting_fetches_all_run_and_answers_beyond_the_room_are_dropped() {
    let server = Server::new().await;
    let answers = flood(&server, &fetch("late")).await;
    assert_eq!(at_rest(&server).await, N_REQUESTS);
    server.host.is_down.send_replace(true);
    tokio::time::sleep(Duration::from_millis(200)).await;
    let n_kept = N_REQUESTS - n_errors(answers).await;
    assert!((60..128).contains(&n_kept), "{n_kept}");
}

#[tokio::test]
async fn large_requests_wait_in_the_socket() {
    let server = Server::new().await;
    let publish = Publish {
        subject: "stuck".to_owned(),
        payload: vec![0; 1 << 20],
        ..Publish::default()
    };
    let _answers = flood(&server, &Request::Publish(publish)).await;
    assert!(at_rest(&server).await <= 16);
}
