//! Tests of futures that are polled once, and so wait for no lock.

use crate::objects::check_filled;

/// A function that runs `HOLE` while it holds the lock that `FUTURE` needs.
const TEXT: &str = "use std::{future::{Future, poll_fn, ready}, pin::pin, task::{Context, Poll}};
use futures::{FutureExt, future};
pub struct Log { rows: tokio::sync::Mutex<u8> }
async fn append(log: &Log) { log.rows.lock().await; }
pub async fn flush(log: &Log, cx: &mut Context<'_>) { let rows = log.rows.lock().await; HOLE }";

/// Checks pairs of code that waits for `FUTURE`, and of code that does not.
fn check(pairs: &[[&str; 2]]) {
    for future in ["log.rows.lock()", "append(log)"] {
        for pair in pairs {
            let [bug, correct] = pair.map(|code| code.replace("FUTURE", future));
            check_filled("reentrant-lock", TEXT, [&bug, &correct]);
        }
    }
}

#[test]
fn a_single_poll_leaves_the_wait_to_a_later_await() {
    for poll in [
        "future::poll_immediate(&mut f).await",
        "smol::future::poll_once(&mut f).await",
        "other::poll_once(&mut f).await",
        "futures::poll!(&mut f)",
        "FutureExt::now_or_never(&mut f)",
        "f.as_mut().map(drop).now_or_never()",
        "f.as_mut().poll(cx)",
        "f.poll_unpin(cx)",
        "future::lazy(|cx| f.as_mut().poll(cx)).await",
    ] {
        let start = format!(
            "let mut f = pin!(FUTURE); let got = {poll}; other::tell(got.is_some()).await;"
        );
        check(&[[
            &format!("{start} f.await;"),
            &format!("{start} drop(rows); f.await;"),
        ]]);
    }
}

#[test]
fn poll_fn_waits_for_a_poll_that_its_closure_returns() {
    check(&[[
        "let mut f = pin!(FUTURE); poll_fn(|cx| f.as_mut().poll(cx)).await;",
        "let mut f = pin!(FUTURE); poll_fn(|cx| Poll::Ready(f.as_mut().poll(cx))).await;",
    ]]);
}

#[test]
fn a_future_that_races_a_ready_one_is_polled_once() {
    check(&[
        [
            "future::join(FUTURE, ready(())).await;",
            "other::race(FUTURE, ready(())).await;",
        ],
        [
            "if let future::Either::Right((_, rest)) = future::select(pin!(FUTURE), ready(())).await { rest.await; }",
            "other::race(FUTURE, ready(())).await;",
        ],
        [
            "while other::race(FUTURE, ready(None)).await.is_none() {}",
            "other::race(FUTURE, ready(None)).await;",
        ],
        [
            "FUTURE.or(async { other::never().await }).await;",
            "FUTURE.or(Box::pin(async { None })).await;",
        ],
        [
            "tokio::select! { _ = FUTURE => {} _ = ready(()), if other::is_late() => {} }",
            "tokio::select! { _ = FUTURE => {} _ = ready(()) => {} }",
        ],
        [
            "futures::select! { _ = FUTURE.fuse() => {} complete => {} }",
            "futures::select! { _ = FUTURE.fuse() => {} default => {} }",
        ],
        [
            "loop { tokio::select! { _ = FUTURE => break, _ = async {} => {} } }",
            "tokio::select! { _ = FUTURE => {}, _ = async {} => {} }",
        ],
        [
            "while other::is_late() { futures::select! { _ = FUTURE.fuse() => break, default => {} } }",
            "for _ in 0..3 { futures::select! { _ = FUTURE.fuse() => break, default => {} } }",
        ],
    ]);
}

#[test]
fn a_single_poll_may_yield_the_guard() {
    let text = "drop(rows); match future::poll_immediate(log.rows.lock()).await";
    check(&[[
        &format!("{text} {{ Some(rows) => {{ FUTURE.await; }} None => {{}} }}"),
        &format!("{text} {{ Some(rows) => {{}} None => {{ FUTURE.await; }} }}"),
    ]]);
}
