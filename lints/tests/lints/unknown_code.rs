//! Tests of futures that are handed to code which the analysis does not know.

use crate::objects::check_filled;

#[test]
fn an_unknown_function_may_poll_the_future_of_a_thread() {
    for start in [
        "pub fn start() { std::thread::spawn(|| HOLE(async { sweep().await })).join(); }",
        "pub fn start() { std::thread::spawn(|| HOLE(sweep())).join().unwrap(); }",
        "pub async fn start() { tokio::task::spawn_blocking(|| HOLE(sweep())).await.unwrap(); }",
    ] {
        let text = format!("async fn sweep() {{}} {start}");
        check_filled("unawaited-future", &text, ["", "other::drive"]);
    }
}

#[test]
fn an_unknown_macro_may_poll_a_future() {
    check_filled(
        "unawaited-future",
        "async fn sweep() {} pub async fn run() { HOLE }",
        [
            "_ = sweep();",
            "other::race! { _ = sweep() => {}, _ = sweep() => {} }",
        ],
    );
}
