//! Tests of futures that are polled once, and so wait for no lock.

use crate::objects::{check_filled, findings};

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

#[test]
fn a_select_against_a_ready_future_leaves_the_wait_to_its_loser() {
    let race = "future::select(pin!(FUTURE), ready(())).await";
    let stored = "let end = future::select(ready(()), Box::pin(FUTURE)).await;";
    let rest = "if let future::Either::Left((_, rest)) = end { rest.await; }";
    check(&[
        [
            "future::select(pin!(FUTURE), future::pending()).await;",
            &format!("{race};"),
        ],
        [
            &format!("match {race} {{ Right((_, rest)) => {{ rest.await; }} _ => {{}} }}"),
            &format!("match {race} {{ Left((_, rest)) => {{ rest.await; }} _ => {{}} }}"),
        ],
        [
            &format!("if let Right(pair) = {race} {{ pair.1.await; }}"),
            &format!("if let Right((done, _rest)) = {race} {{ other::tell(done).await; }}"),
        ],
        [
            &format!("if let Right(pair) = {race} {{ let (_, rest) = pair; rest.await; }}"),
            &format!("if let Right(pair) = {race} {{ let (_, rest) = pair; drop(rest); }}"),
        ],
        [
            &format!("{stored} end.factor_first().1.await;"),
            &format!("{stored} drop(end);"),
        ],
        [
            &format!("async fn finish(end: End) {{ {rest} }} {stored} finish(end).await;"),
            &format!(
                "async fn finish(end: End) {{ {rest} }} {stored} drop(rows); finish(end).await;"
            ),
        ],
        [
            &format!("{stored} {rest}"),
            &format!("{stored} drop(rows); {rest}"),
        ],
    ]);
}

#[test]
fn a_loop_waits_if_only_the_success_of_its_poll_ends_it() {
    let pairs = [
        [
            "while POLL.is_none() { other::pause().await; }",
            "while POLL.is_none() && other::has_time() {}",
        ],
        [
            "loop { let got = POLL; let spare = other::spare(); if got.is_some() { break; } }",
            "loop { let got = POLL; let got = got.or_else(other::spare); if got.is_some() { break; } }",
        ],
        [
            "while POLL.is_none() { other::show(*rows); }",
            "let mut held = vec![rows]; while POLL.is_none() { held.clear(); }",
        ],
        [
            "loop { let n = if other::turn() { 1 } else { 2 }; if POLL.is_some() { break; } }",
            "loop { let log = if other::turn() { log } else { other::log() }; if POLL.is_some() { break; } }",
        ],
        ["while let None = POLL {}", "while let Some(_) = POLL {}"],
        [
            "while !POLL.is_some() {}",
            "while !POLL.is_some() { other::check_deadline()?; }",
        ],
        [
            "loop { if let Some(_) = POLL { break; } }",
            "loop { if let Some(_) = POLL { break; } if other::is_late() { return; } }",
        ],
        [
            "loop { let got = POLL; if got.is_some() { return; } }",
            "loop { other::work().await; if POLL.is_some() { other::tell(); } }",
        ],
        [
            "loop { let Some(_got) = POLL else { continue }; break; }",
            "loop { let Some(_got) = POLL else { break }; }",
        ],
        [
            "let got = loop { match POLL { Some(got) => break got, None => other::pause().await } };",
            "let mut rows = Some(rows); while POLL.is_none() { rows = None; }",
        ],
    ];
    for poll in [
        "future::poll_immediate(FUTURE).await",
        "FUTURE.now_or_never()",
    ] {
        for pair in pairs {
            let [bug, correct] = pair.map(|code| code.replace("POLL", poll));
            check(&[[&bug, &correct]]);
        }
    }
}

#[test]
fn a_loop_that_backs_off_closes_no_cycle() {
    let text = "use futures::future::poll_immediate; use tokio::sync::Mutex;
        pub struct Log { rows: Mutex<u8>, index: Mutex<u8> }
        pub async fn find(log: &Log) { let index = log.index.lock().await; log.rows.lock().await; }
        pub async fn add(log: &Log) { HOLE if poll_immediate(log.index.lock()).await.is_some() { break; } } }";
    let lock = "let rows = log.rows.lock().await;";
    check_filled(
        "lock-order-inversion",
        text,
        [&format!("{lock} loop {{"), &format!("loop {{ {lock}")],
    );
}

#[test]
fn a_single_poll_does_not_end_a_block_on() {
    let text = format!(
        "{TEXT} use futures::executor::block_on;
        fn append_now(log: &Log) {{ block_on(append(log)); }}
        fn finish<F: Future>(future: F) {{ block_on(async {{ future.await }}); }}"
    );
    for (code, waits) in [
        ("block_on(log.rows.lock())", true),
        ("append_now(log)", true),
        ("finish(append(log))", true),
        ("block_on(future::poll_immediate(append(log)))", false),
        ("block_on(other::work()); append(log).await", false),
    ] {
        let poll = format!("future::poll_immediate(async {{ {code}; }}).await;");
        let found = findings(&text.replace("HOLE", &poll));
        let is_found = found.iter().any(|own| own.lint.id == "reentrant-lock");
        assert_eq!(is_found, waits, "{code}");
    }
}
