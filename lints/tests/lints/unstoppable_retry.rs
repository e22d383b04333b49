//! Tests of `unstoppable-retry`.

/// Checks a joined task that runs `code`, beside a `helper`.
#[track_caller]
fn check(code: &str, helper: &str, end: &str) {
    let text = format!(
        "use std::time::Duration;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
fn is_over(token: &CancellationToken) -> bool {{ token.is_cancelled() }}
async fn helper() {{ {helper}
}}
async fn run(interval: Duration, pause: Duration) {{
    let token = CancellationToken::new();
    let own = token.clone();
    let task = tokio::spawn(async move {{ {code}
    }});
    token.cancel();
    {end}
}}"
    );
    crate::marked::check("unstoppable-retry", &text);
}

const JOIN: &str = "task.await;";
const RETRY: &str = "loop { if connect() { break } sleep(pause).await; }";

fn in_turn(code: &str) -> String {
    format!("while !own.is_cancelled() {{ {code}\n }}")
}

#[test]
fn an_inner_loop_ignores_the_signal() {
    check(&in_turn(&format!("{RETRY} //~ warn no effect")), "", "");
    check(
        &in_turn("while !connect() { sleep(pause).await; } //~ warn"),
        "",
        "",
    );
    check(&in_turn(RETRY), "", "task.abort();");
    check(
        &in_turn("while !connect() && !own.is_cancelled() { sleep(pause).await; }"),
        "",
        "",
    );
    check(
        &in_turn("while !connect() && !is_over(&own) { sleep(pause).await; }"),
        "",
        "",
    );
    check(&in_turn("loop { work()?; sleep(pause).await; }"), "", "");
}

#[test]
fn a_helper_ignores_the_signal() {
    let warns = format!("{RETRY} //~ warn");
    check(&in_turn("helper().await;"), &warns, "");
    check(&format!("helper().await; {}", in_turn("")), &warns, "");
    check(
        &in_turn("tokio::select! { _ = helper() => {}, _ = own.cancelled() => {} }"),
        RETRY,
        JOIN,
    );
    check(
        &in_turn("tokio::time::timeout(pause, helper()).await;"),
        RETRY,
        JOIN,
    );
    check(&in_turn(""), RETRY, JOIN);
}

#[test]
fn a_joined_task_never_reads_the_signal() {
    check(&format!("{RETRY} //~ warn"), "", JOIN);
    check(RETRY, "", "");
}

#[test]
fn a_bounded_loop_ends_by_itself() {
    for bounded in [
        "for _ in 0..3 { if connect() { break } sleep(pause).await; }",
        "let mut n = 0; while n < 3 { n += 1; sleep(pause).await; }",
        "while Instant::now() < end { sleep(pause).await; }",
        "loop { if start.elapsed() > pause { break } sleep(pause).await; }",
        "loop { match connect() { Err(_) if attempt > 3 => break, _ => sleep(pause).await } }",
    ] {
        check(&in_turn(bounded), "", JOIN);
    }
    check(
        &in_turn("let n = 0; while size() < n { sleep(pause).await; } //~ warn"),
        "",
        "",
    );
}

#[test]
fn a_join_waits_out_a_long_sleep() {
    check(
        &in_turn("sleep(Duration::from_secs(10)).await; //~ warn long sleep"),
        "",
        JOIN,
    );
    check(
        &in_turn("sleep(interval).await; //~ warn long sleep"),
        "",
        JOIN,
    );
    check(&in_turn("sleep(interval).await;"), "", "");
    for short in [
        "Duration::from_secs(9)",
        "pause",
        "INTERVAL",
        "interval.min(pause)",
    ] {
        check(&in_turn(&format!("sleep({short}).await;")), "", JOIN);
    }
    check(
        &in_turn("tokio::select! { _ = sleep(interval) => {}, _ = own.cancelled() => {} }"),
        "",
        JOIN,
    );
}

#[test]
fn a_success_is_no_bound_whatever_the_attempt_is_named() {
    for turn in [
        "match attempt().await { Ok(_) => break, Err(_) => {} }",
        "if let Ok(_) = connect_timeout(pause) { break }",
        "if connect(attempt).is_ok() { break }",
    ] {
        check(
            &in_turn(&format!("loop {{ {turn} sleep(pause).await; }} //~ warn")),
            "",
            "",
        );
    }
    for turn in [
        "match remaining() { None => break, _ => {} }",
        "if let None = remaining() { break }",
        "match orders.try_recv() { Ok(_) => break, _ => {} }",
    ] {
        check(
            &in_turn(&format!("loop {{ {turn} sleep(pause).await; }}")),
            "",
            "",
        );
    }
}

#[test]
fn a_helper_does_the_sleeping() {
    let text = |name: &str, code: &str, mark: &str| {
        let text = format!(
            "fn {name}() {{ {code} }}
fn run(stop: &std::sync::atomic::AtomicBool) {{
    while !stop.load(order()) {{ while !connect() {{ {name}(); }} }} {mark}
}}"
        );
        crate::marked::check("unstoppable-retry", &text);
    };
    text("back_off", "std::thread::sleep(time());", "//~ warn");
    text("work", "std::thread::sleep(time());", "");
    text("back_off", "count();", "");
    text(
        "back_off",
        "for _ in 0..3 { std::thread::sleep(time()); }",
        "",
    );
}

#[test]
fn a_loop_with_two_sleeps_is_reported_once() {
    let code = "while !connect() { sleep(pause).await; reset(); sleep(pause).await; } //~ warn";
    check(&in_turn(code), "", "");
}

#[test]
fn the_loop_of_a_caller_obeys_the_signal() {
    crate::marked::check(
        "unstoppable-retry",
        r"
use std::{sync::{Arc, atomic::{AtomicBool, Ordering::SeqCst}}, thread::sleep};
fn dial() { while !connect() { sleep(time()); } } //~ warn
fn run(stop: &AtomicBool) { while !stop.load(SeqCst) { dial(); } }
",
    );
}

#[test]
fn a_signal_that_is_only_logged_stops_no_loop() {
    crate::marked::check(
        "unstoppable-retry",
        r"
use std::{sync::{Arc, atomic::{AtomicBool, Ordering::SeqCst}}, thread::sleep};
fn run(stop: &AtomicBool) {
    log(stop.load(SeqCst));
    while !connect() { sleep(time()); }
}
",
    );
}

#[test]
fn a_clone_of_a_signal_is_a_signal() {
    crate::marked::check(
        "unstoppable-retry",
        r"
use std::{sync::{Arc, atomic::{AtomicBool, Ordering::SeqCst}}, thread::sleep};
fn run(stop: Arc<AtomicBool>) {
    let own = stop.clone();
    while !own.load(SeqCst) {
        while !connect() { sleep(time()); } //~ warn
    }
}
",
    );
}

#[test]
fn a_command_asks_for_a_stop_and_an_event_does_not() {
    crate::marked::check(
        "unstoppable-retry",
        r"
enum Message { Stop, Stopped }
async fn run() {
    let (tx, mut rx) = tokio::sync::mpsc::channel(1);
    let task = tokio::spawn(async move {
        while let Some(message) = rx.recv().await {
            if let Message::Stop = message { break }
            while !connect() { tokio::time::sleep(time()).await; } //~ warn
        }
    });
    tx.send(Message::Stop).await;
    task.await;
}
",
    );
    crate::marked::check(
        "unstoppable-retry",
        r"
enum Message { Stop, Stopped }
async fn run() {
    let (tx, mut rx) = tokio::sync::mpsc::channel(1);
    let task = tokio::spawn(async move {
        while let Some(message) = rx.recv().await {
            if let Message::Stop = message { break }
            while !connect() { tokio::time::sleep(time()).await; }
        }
    });
    tx.send(Message::Stopped).await;
    task.await;
}
",
    );
}

#[test]
fn a_deadline_is_a_timer_and_not_a_name() {
    crate::marked::check_with_twin(
        "unstoppable-retry",
        r#"use tokio::{net::TcpStream, sync::mpsc::Receiver, time::{Duration, sleep}};
pub async fn dial(token: tokio_util::sync::CancellationToken, mut timeout: Receiver<()>, pause: Duration) {
    while !token.is_cancelled() {
        let mut end = Box::pin(sleep(pause));
        loop { tokio::select! { _ = timeout.recv() => break, r = TcpStream::connect("") => if r.is_ok() { break } } sleep(pause).await; } //~ warn
    }
}"#,
        ("timeout.recv()", "&mut end"),
    );
}
