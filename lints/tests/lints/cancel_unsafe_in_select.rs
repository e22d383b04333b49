//! Tests of `cancel-unsafe-in-select`.

const PRELUDE: &str = "
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
use std::{collections::VecDeque, time::Duration};
use tokio::{io::AsyncReadExt, net::TcpStream, select, sync::{Semaphore, mpsc}, time::timeout};
struct S {
    peer: TcpStream, rx: mpsc::Receiver<u8>, tx: mpsc::Sender<u8>, queue: VecDeque<u8>, last: Option<u8>,
    slots: Semaphore, n: AtomicUsize, m: AtomicUsize, busy: AtomicBool, depth: u8, is_on: bool,
}
async fn io() { tokio::task::yield_now().await; }
async fn shutdown() { io().await; }
async fn handle(_: u8) { io().await; }
";

#[track_caller]
fn check(text: &str) {
    crate::marked::check("cancel-unsafe-in-select", &format!("{PRELUDE}{text}"));
}

/// Checks `step`, the body of a function that a `select!` in a loop may drop.
#[track_caller]
fn check_step(step: &str) {
    check(&format!(
        "async fn run(s: &mut S) {{ loop {{ select! {{ _ = step(s) => {{}}, _ = io() => {{}} }} }} }}
        async fn step(s: &mut S) -> Option<u8> {{
            {step}
        }}"
    ));
}

#[test]
fn partial_transfer_is_lost_only_if_the_loop_goes_on() {
    check(
        "async fn ticks(s: &mut S, b: &mut [u8]) {
            loop { select! { _ = s.peer.read_exact(b) => {}, _ = io() => continue } } //~ warn read_exact
        }
        async fn named(s: &mut S, b: &mut [u8]) {
            loop {
                let read = s.peer.read_exact(b); //~ warn
                select! { _ = read => {}, _ = io() => {} }
            }
        }
        async fn kept(s: &mut S, b: &mut [u8]) {
            let mut read = Box::pin(s.peer.read_exact(b));
            loop { select! { _ = &mut read => {}, _ = io() => {} } }
        }
        async fn safe(s: &mut S, b: &mut [u8]) {
            loop { select! { _ = s.peer.read(b) => {}, _ = io() => {} } }
        }
        async fn ends(s: &mut S, b: &mut [u8], n: u8) -> Result<(), u8> {
            loop {
                select! {
                    _ = s.peer.read_exact(b) => {}
                    _ = io() => match n { 0 => break, 1 => panic!(), 2 => Err(1)?, _ => return Ok(()) },
                    _ = shutdown() => {}
                    else => {}
                }
            }
            Ok(())
        }
        async fn fresh(all: Vec<TcpStream>, b: &mut [u8]) {
            for mut peer in all { select! { _ = peer.read_exact(b) => {}, _ = io() => {} } }
        }
        async fn once(s: &mut S, b: &mut [u8]) {
            select! { _ = s.peer.read_exact(b) => {}, _ = io() => {} }
        }
        async fn turn(s: &mut S, b: &mut [u8]) {
            select! { _ = s.peer.read_exact(b) => {}, _ = io() => {} } //~ warn
        }
        async fn turns(s: &mut S, b: &mut [u8]) { once(s, b).await; loop { turn(s, b).await; } }
        async fn each(all: Vec<S>, b: &mut [u8]) { for mut s in all { once(&mut s, b).await; } }",
    );
}

#[test]
fn buffer_of_the_future_is_dropped_with_it() {
    check_step(
        "let mut n = 0; let mut b = [0; 8]; loop { n += s.peer.read(&mut b[n..]).await.ok()?; } //~ warn",
    );
    check_step("let mut b = Vec::new(); loop { s.peer.read_buf(&mut b).await; } //~ warn");
    check_step("let mut b = Vec::new(); s.peer.read_buf(&mut b).await; None");
    check_step("let mut b = [0; 8]; s.peer.read(&mut b).await; None");
    check(
        "async fn run(s: &mut S, n: usize) {
            let mut b = [0; 8];
            loop { select! { _ = s.peer.read(&mut b[n..]) => {}, _ = io() => {} } }
        }",
    );
}

#[test]
fn timeout_loses_progress_if_it_is_retried() {
    check(
        "async fn retries(s: &mut S, b: &mut [u8], d: Duration) {
            loop {
                match timeout(d, s.peer.read_exact(b)).await { Ok(_) => return, Err(_) => continue } //~ warn
            }
        }
        async fn ignores(s: &mut S, b: &mut [u8], d: Duration) {
            loop {
                let result = timeout(d, s.peer.read_exact(b)).await; //~ warn
                if let Ok(_) = result { return; }
            }
        }
        async fn skips(s: &mut S, b: &mut [u8], d: Duration) {
            loop { let Ok(_) = timeout(d, s.peer.read_exact(b)).await else { continue }; } //~ warn
        }
        async fn gives_up(s: &mut S, b: &mut [u8], d: Duration) {
            loop { if timeout(d, s.peer.read_exact(b)).await.is_err() { break; } }
        }",
    );
}

#[test]
fn taken_value_is_lost_at_a_later_await() {
    check_step("let v = s.rx.recv().await?; io().await; Some(v) //~ warn `recv`");
    check_step("let v = s.queue.pop_front()?; let w = v + 1; handle(w).await; None //~ warn");
    check_step("let mut all = Vec::new(); loop { all.push(s.rx.recv().await?); } //~ warn");
    check_step("let v = s.last.take()?; handle(v).await; None //~ warn `take`");
    check_step("let mut v = s.rx.recv().await; while v == Some(0) { v = s.rx.recv().await; } None");
    check_step("let v = s.last.take(); let w = if v.is_some() { v } else { io().await; None }; w");
    check_step("s.rx.recv().await");
    check_step("io().await; let v = s.rx.recv().await?; Some(v)");
    check_step("let _v = s.rx.recv().await?; io().await; None");
    check_step("let v = s.rx.recv().await?; s.last = Some(v); handle(v).await; None");
    check_step("loop { let v = s.rx.recv().await?; s.queue.push_back(v); }");
    check_step("loop { let v = s.rx.recv().await?; if v > 1 { return Some(v); } }");
    check_step("let mut own = vec![1]; let v = own.pop()?; handle(v).await; None");
    check_step("let v = s.queue.iter().next()?; handle(*v).await; None");
}

#[test]
fn taken_value_is_followed_out_of_helpers_and_into_sends() {
    check(
        "async fn get(s: &mut S) -> u8 { s.rx.recv().await.unwrap() } //~ warn
        async fn run(s: &mut S) {
            loop { select! { _ = async { let v = get(s).await; handle(v).await } => {}, _ = io() => {} } }
        }
        async fn forward(s: &mut S) {
            loop { select! { _ = s.tx.send(s.queue.pop_front().unwrap()) => {}, _ = io() => {} } } //~ warn
        }
        async fn relay(s: &mut S) {
            while let Some(v) = s.rx.recv().await { select! { _ = s.tx.send(v) => {}, _ = io() => {} } } //~ warn
        }
        async fn puts_back(s: &mut S) {
            while let Some(v) = s.rx.recv().await { select! { _ = s.tx.send(v) => {}, _ = io() => s.last = Some(v) } }
        }
        async fn sheds(s: &mut S, d: Duration) {
            while let Some(v) = s.rx.recv().await { select! { _ = s.tx.send(v) => {}, _ = tokio::time::sleep(d) => {} } }
        }
        async fn in_handler(s: &mut S) {
            loop { select! { Some(v) = s.rx.recv() => handle(v).await, _ = io() => {} } }
        }",
    );
}

#[test]
fn change_is_not_undone_after_a_cancelled_await() {
    check_step(
        "s.slots.acquire().await.unwrap().forget(); io().await; s.slots.add_permits(1); None //~ warn `slots`",
    );
    check_step("s.n.fetch_add(1, SeqCst); io().await; s.n.fetch_sub(1, SeqCst); None //~ warn");
    check_step("s.busy.swap(true, SeqCst); io().await; s.busy.store(false, SeqCst); None //~ warn");
    check_step("s.queue.insert(0, 1); io().await; s.queue.remove(0) //~ warn");
    check_step("s.queue.pop_front(); io().await; s.queue.push_back(1); None //~ warn `queue`");
    check_step("loop { s.queue.pop_front(); io().await; s.queue.push_back(1); }");
    check_step("s.depth += 1; io().await; s.depth -= 1; None //~ warn");
    check_step("s.is_on = true; io().await; s.is_on = false; None //~ warn");
    check_step("s.n.fetch_add(1, SeqCst); io().await; s.m.fetch_sub(1, SeqCst); None");
    check_step("s.n.fetch_add(1, SeqCst); io().await; s.n.fetch_add(1, SeqCst); None");
    check_step("io().await; s.depth += 1; s.depth -= 1; io().await; None");
    check_step("let mut n = 0; n += 1; io().await; n -= 1; None");
}

#[test]
fn abort_cancels_a_task() {
    check(
        "async fn run(s: &'static S) {
            let task = tokio::spawn(async move {
                s.n.fetch_add(1, SeqCst); //~ warn
                io().await;
                s.n.fetch_sub(1, SeqCst);
            });
            task.abort();
        }",
    );
}

#[test]
fn timeout_in_a_helper_loses_progress_if_a_caller_tries_again() {
    let case = |helper: &str, caller: &str, mark: &str| {
        let helper = helper.replace("READ", "timeout(D, s.peer.read_u32()).await");
        check(&format!(
            "async fn get(s: &mut S) -> R {{ {helper} }} {mark}
            async fn relay(s: &mut S) -> R {{ get(s).await }}
            async fn fresh() -> R {{ let mut s = open(); get(&mut s).await }}
            async fn run(s: &mut S, all: Vec<S>) -> R {{ {caller} }}"
        ));
    };
    let polls = "loop { if let Some(n) = get(s).await? { return Ok(n); } }";
    let idle = "match READ { Ok(n) => Ok(Some(n?)), Err(_) => Ok(None) }";
    for helper in [
        idle,
        "let Ok(n) = READ else { return Ok(None) }; Ok(Some(n?))",
        "let n = READ; if let Ok(n) = n { Ok(Some(n?)) } else { Ok(None) }",
        "loop { if let Err(_) = READ { return Ok(None); } }",
        "Ok(READ.ok())",
    ] {
        case(helper, polls, "//~ warn");
    }
    for helper in [
        "Ok(Some(READ??))",
        "match READ { Ok(n) => n, Err(_) => fail() }",
    ] {
        case(helper, polls, "");
    }
    for caller in [
        "loop { match relay(s).await { Ok(Some(_)) => break, Ok(None) | Err(_) => {} } }",
        "let mut own = open(); while let Ok(_) = get(&mut own).await { io().await; }",
        "loop { let Some(_) = get(s).await? else { continue }; }",
    ] {
        case(idle, caller, "//~ warn");
    }
    for caller in [
        "while let Some(_) = get(s).await? {}",
        "loop { match get(s).await? { Some(_) => {}, None => break } }",
        "for mut own in all { if let Ok(None) = get(&mut own).await {} }",
    ] {
        case(idle, caller, "");
    }

    let fails = "READ.map_err(|_| E::Timeout)?";
    let on = |error: &str| {
        format!("loop {{ match get(s).await {{ Err({error}) => {{}}, _ => break }} }}")
    };
    case(fails, &on("E::Timeout"), "//~ warn");
    case(fails, &on("_"), "");
}

#[test]
fn a_future_that_waits_only_while_it_has_nothing_loses_nothing() {
    let source = |test: &str, mark: &str| {
        format!(
            "async fn next(slot: &mut Option<u8>) -> Option<u8> {{
                let item = slot.take(); {mark}
                if item.{test}() {{ tokio::task::yield_now().await; }}
                item
            }}
            pub async fn run(slot: &mut Option<u8>) {{
                loop {{ tokio::select! {{ _ = next(slot) => {{}} _ = tokio::time::sleep(PAUSE) => {{}} }} }}
            }}"
        )
    };
    crate::marked::check("cancel-unsafe-in-select", &source("is_some", "//~ warn"));
    crate::marked::check("cancel-unsafe-in-select", &source("is_none", ""));
}

#[test]
fn a_plural_names_events_and_not_a_stop() {
    for (branch, mark) in [("interrupts", "//~ warn"), ("interrupted", "")] {
        let text = format!(
            "async fn serve(mut peer: tokio::net::TcpStream, mut {branch}: Line, frame: &mut [u8]) {{
                loop {{ tokio::select! {{
                    _ = peer.read_exact(frame) => {{}} {mark}
                    _ = {branch}.recv() => {{}}
                }} }}
            }}"
        );
        crate::marked::check("cancel-unsafe-in-select", &text);
    }
}

#[test]
fn a_future_in_a_variable_has_taken_nothing() {
    crate::marked::check_with_twin("cancel-unsafe-in-select", "use tokio::sync::mpsc::Receiver;
async fn take(jobs: &mut Receiver<u8>) -> Option<u8> { let next = jobs.recv(); let job = next.await; other::io().await; job } pub async fn serve(mut jobs: Receiver<u8>) { loop { tokio::select! { _ = other::tick() => {}, job = take(&mut jobs) => other::work(job) } } } //~ warn", ("let job = next.await; other::io().await;", "other::io().await; let job = next.await;"));
}

#[test]
fn a_block_that_a_helper_spawns_is_not_dropped() {
    crate::marked::check_with_twin("cancel-unsafe-in-select", "use std::sync::atomic::{AtomicU8, Ordering::SeqCst};
static N_OPEN: AtomicU8 = AtomicU8::new(0);
async fn run(work: impl Future) { work.await; }
async fn serve() { run(async { N_OPEN.fetch_add(1, SeqCst); other::io().await; N_OPEN.fetch_sub(1, SeqCst); }).await } pub async fn top() { loop { tokio::select! { _ = other::tick() => {}, _ = serve() => {} } } } //~ warn", ("work.await", "tokio::spawn(work)"));
}

#[test]
fn a_flag_of_a_lower_layer_may_stay_set() {
    crate::marked::check_with_twin(
        "cancel-unsafe-in-select",
        "use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
static BUSY: AtomicBool = AtomicBool::new(false);
async fn query() { send().await }
async fn send() { BUSY.store(true, SeqCst); other::io().await; BUSY.store(false, SeqCst); } //~ warn
pub async fn top() { loop { tokio::select! { _ = other::tick() => {}, _ = send() => {} } } }",
        ("_ = send()", "_ = query()"),
    );
}
