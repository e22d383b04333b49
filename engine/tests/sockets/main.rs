//! Tests of the server and client sockets over loopback, with a stub in place of the engine and a
//! faulty proxy between the sockets.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod clients;
mod cluster;
mod pages;
mod peers;
#[path = "../ports/mod.rs"]
mod ports;
mod proxy;
mod released_paths;
#[path = "../retries/mod.rs"]
mod retries;
mod start;
mod stub_host;

use std::time::Duration;

/// Waits until the condition holds, and fails the test after two minutes.
async fn until(what: &str, holds: impl Fn() -> bool) {
    for _ in 0..12_000 {
        if holds() {
            return;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    panic!("never: {what}");
}

/// Advances a paused clock by a millisecond for each one in which the test's thread was idle. No
/// timeout then expires because the thread was slow or had no processor. Left alone, tokio would
/// jump to the next timeout while data is on its way through a socket.
fn count_only_idle_time() {
    const STEP: Duration = Duration::from_millis(1);
    tokio::spawn(async {
        loop {
            std::thread::sleep(STEP);
            tokio::time::sleep(STEP).await;
        }
    });
}

/// Returns a listener on a free port, and its address.
async fn listener() -> (tokio::net::TcpListener, String) {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    (listener, address)
}
