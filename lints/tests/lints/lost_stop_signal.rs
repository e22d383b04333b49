//! Tests of `lost-stop-signal`.

#[track_caller]
fn check(text: &str) {
    let prelude = "use std::sync::{Arc, mpsc, atomic::{AtomicBool, Ordering::SeqCst}};
use std::thread::{JoinHandle, spawn};
use tokio::sync::{Notify, broadcast};
use tokio_util::sync::CancellationToken;
async fn step() {}\n";
    crate::marked::check("lost-stop-signal", &format!("{prelude}{text}"));
}

/// Checks a worker with a flag, whose `start` runs `before` and then spawns `task`.
#[track_caller]
fn check_worker(before: &str, task: &str, stop: &str, main: &str) {
    check(&format!(
        "struct Worker {{ running: Arc<AtomicBool>, thread: Option<JoinHandle<()>>, jobs: mpsc::Sender<u8> }}
impl Worker {{
    fn new() -> Worker {{ Worker {{ running: Arc::new(AtomicBool::new(true)), thread: None, jobs: mpsc::channel().0 }} }}
    fn start(&mut self, queue: mpsc::Receiver<u8>, port: std::net::TcpListener) {{
        let running = self.running.clone();
        {before}
        self.thread = Some(spawn(move || {{ {task}
        }}));
    }}
    fn stop(&mut self) {{ self.running.store(false, SeqCst); {stop} }}
}}
fn main() {{ let mut worker = Worker::new(); worker.start(a(), b()); worker.stop(); {main} }}"
    ));
}

const POLL: &str = "while running.load(SeqCst) {}";
const SET: &str = "running.store(true, SeqCst);";
const JOIN: &str = "self.thread.take().unwrap().join();";
const RESTART: &str = "worker.start(a(), b());";

#[test]
fn a_flag_is_reset_before_the_task_sees_it() {
    check_worker(&format!("{SET} //~ warn resets"), POLL, "", RESTART);
    check_worker(SET, POLL, JOIN, RESTART);
    check_worker(SET, POLL, "", "");
    check_worker(SET, POLL, "", "Worker::new().start(a(), b());");
    check_worker("", &format!("{SET} //~ warn resets\n {POLL}"), JOIN, "");
    check_worker("", &format!("{POLL} {SET}"), JOIN, "");
}

#[test]
fn a_signal_is_still_set_for_the_next_task() {
    check_worker("", &format!("{POLL} //~ warn still set"), JOIN, RESTART);
    check_worker("", POLL, JOIN, "Worker::new().start(a(), b());");
    let renew =
        "self.running = Arc::new(AtomicBool::new(true)); let running = self.running.clone();";
    check_worker(renew, POLL, JOIN, RESTART);
}

#[test]
fn a_task_is_blocked_between_two_checks() {
    let task = |wait: &str| format!("while running.load(SeqCst) {{ {wait}\n }}");
    check_worker("", &task("queue.recv(); //~ warn cannot see"), JOIN, "");
    check_worker("", &task("port.accept(); //~ warn cannot see"), "", "");
    check_worker("", &task("queue.recv();"), "", "");
    let read = "let socket: std::net::TcpStream = open(); socket.read(all());";
    check_worker("", &task(&format!("{read} //~ warn")), JOIN, "");
    check_worker("port.set_read_timeout(a());", &task(read), JOIN, "");
    check_worker("", &task("file().read(all());"), JOIN, "");
    check_worker("", &task("queue.recv_timeout(limit());"), JOIN, "");
    check_worker(
        "",
        &task("match mode() { 1 => { queue.recv(); } _ => {} }"),
        JOIN,
        "",
    );
    check_worker(
        "port.set_nonblocking(true);",
        &task("port.accept();"),
        JOIN,
        "",
    );
    for wake in [
        "self.jobs = other();",
        "TcpStream::connect(a());",
        "socket().shutdown(a());",
    ] {
        check_worker("", &task("queue.recv();"), &format!("{wake} {JOIN}"), "");
    }
}

#[test]
fn a_wait_beside_the_signal_or_under_a_timeout_is_not_blocked() {
    let text = |wait: &str, end: &str| {
        format!(
            "async fn run(mut queue: tokio::sync::mpsc::Receiver<u8>) {{
    let token = CancellationToken::new();
    let own = token.clone();
    let task = tokio::spawn(async move {{ while !own.is_cancelled() {{ {wait}
    }} }});
    token.cancel(); {end} task.await;
}}"
        )
    };
    check(&text("queue.recv().await; //~ warn", ""));
    check(&text("queue.recv().await;", "task.abort();"));
    check(&text(
        "tokio::time::timeout(limit(), queue.recv()).await;",
        "",
    ));
    check(&text(
        "tokio::select! { _ = queue.recv() => {}, _ = step() => {} }",
        "",
    ));
}

#[test]
fn one_notification_stops_one_task() {
    let text = |stop: &str| {
        format!(
            "fn run() {{
    let quit = Arc::new(Notify::new());
    for _ in 0..4 {{
        let quit = quit.clone();
        tokio::spawn(async move {{ loop {{ tokio::select! {{ _ = quit.notified() => break, _ = step() => {{}} }} }} }});
    }}
    {stop}
}}"
        )
    };
    check(&text("quit.notify_one(); //~ warn only one"));
    check(&text("quit.notify_waiters();"));
    check(&text("for _ in 0..4 { quit.notify_one(); }"));
    check(&text("quit.notify_one(); quit.notify_one();"));
}

#[test]
fn a_subscription_comes_too_late() {
    let wait = "tokio::select! { _ = own.recv() => break, _ = step() => {} }";
    let text = |name: &str, code: &str| {
        format!("async fn run({name}: broadcast::Sender<()>, stopped: &AtomicBool) {{ {code}\n }}")
    };
    let subscribe = "let mut own = quit.subscribe();";
    check(&text(
        "quit",
        &format!("loop {{ {subscribe} //~ warn\n {wait} step().await; }}"),
    ));
    check(&text("quit", &format!("loop {{ {subscribe} {wait} }}")));
    check(&text(
        "quit",
        &format!("{subscribe} loop {{ {wait} step().await; }}"),
    ));
    check(&text(
        "news",
        &format!("loop {{ let mut own = news.subscribe(); {wait} step().await; }}"),
    ));
    check(&text(
        "quit",
        &format!("while !stopped.load(SeqCst) {{ {subscribe} {wait} step().await; }}"),
    ));
    check(&text(
        "quit",
        &format!("tokio::spawn(async move {{ {subscribe} //~ note\n loop {{ {wait} }} }});"),
    ));
    check(&text(
        "quit",
        &format!(
            "tokio::spawn(async move {{ step().await; {subscribe} //~ warn\n loop {{ {wait} }} }});"
        ),
    ));
    check(&text(
        "quit",
        &format!(
            "loop {{ step().await; {subscribe} tokio::spawn(async move {{ loop {{ {wait} }} }}); }}"
        ),
    ));
}

#[test]
fn an_inner_loop_or_a_helper_uses_up_the_signal() {
    let text = |inner: &str, helper: &str| {
        format!(
            "fn run(quit: mpsc::Receiver<()>) {{
    'all: loop {{
        if quit.try_recv().is_ok() {{ break; }}
        {inner}
    }}
}}
fn session(quit: &mpsc::Receiver<()>) -> bool {{ loop {{ if quit.try_recv().is_ok() {{ return true; }} {helper}
}} }}"
        )
    };
    check(&text(
        "loop { if quit.try_recv().is_ok() { break; } } //~ warn uses up",
        "",
    ));
    check(&text(
        "loop { if quit.try_recv().is_ok() { break 'all; } }",
        "",
    ));
    check(&text(
        "loop { if quit.try_recv().is_ok() { done = true; break; } }",
        "",
    ));
    check(&text(
        "loop { if quit.try_recv().is_ok() { break; } } break;",
        "",
    ));
    check(&text("session(&quit);", "//~ warn uses up"));
    check(&text("if session(&quit) { break; }", ""));
}

#[test]
fn an_object_hands_out_its_spent_token() {
    let text = |given: &str, pause: &str, user: &str, mark: &str| {
        check(&format!(
            "fn launch(token: CancellationToken) {{
    spawn(move || while !token.is_cancelled() {{}}); {mark}
}}
#[derive(Default)]
struct Pump {{ token: CancellationToken, turns: u8 }}
impl Pump {{
    fn resume(&mut self) {{ self.turns = 0; maybe().map(|_| launch({given})); }}
    fn pause(&mut self) {{ self.token.cancel(); {pause} }}
}}
fn run(mut pump: Pump, mut other: Pump) {{ {user} }}"
        ));
    };
    let (given, both) = ("self.token.clone()", "pump.resume(); pump.pause();");
    for user in [
        "pump.pause(); pump.resume();",
        "for _ in 0..2 { BOTH }",
        "while let Some(_) = more() { BOTH work()?; }",
    ] {
        text(given, "", &user.replace("BOTH", both), "//~ warn still set");
    }
    for user in [
        "BOTH",
        "pump.pause(); other.resume();",
        "pump.pause(); pump = Pump::default(); pump.resume();",
        "pump.resume(); loop { pump.pause(); }",
        "loop { BOTH if done() { break } }",
        "while more() { BOTH }",
        "loop { let mut pump: Pump = make(); BOTH }",
    ] {
        text(given, "", &user.replace("BOTH", both), "");
    }
    for renew in [
        "self.token = Default::default();",
        "std::mem::take(&mut self.token);",
    ] {
        text(given, renew, &format!("loop {{ {both} }}"), "");
    }
}

#[test]
fn a_ticker_lets_a_blocked_task_see_its_signal() {
    let source = |pause: &str, mark: &str| {
        format!(
            "use std::sync::{{Arc, atomic::{{AtomicBool, Ordering::SeqCst}}, mpsc}}; use std::thread;
            pub fn run() {{
                let stop = Arc::new(AtomicBool::new(false));
                let seen = stop.clone();
                let (ticks, inbox) = mpsc::channel();
                thread::spawn(move || loop {{ {pause}; ticks.send(1).ok(); }});
                let worker = thread::spawn(move || while !seen.load(SeqCst) {{ inbox.recv().ok(); }}); {mark}
                stop.store(true, SeqCst);
                worker.join().ok();
            }}"
        )
    };
    crate::marked::check("lost-stop-signal", &source("read_key()", "//~ warn"));
    crate::marked::check("lost-stop-signal", &source("thread::sleep(PAUSE)", ""));
}

#[test]
fn a_closure_that_is_only_defined_requests_no_stop() {
    for (stop, mark) in [
        ("other.cancel();", "//~ warn still set"),
        ("ctrlc::set_handler(move || other.cancel());", ""),
        ("let end = move || other.cancel();", ""),
    ] {
        check(&format!(
            "fn work(token: CancellationToken) {{
    tokio::spawn(async move {{ while !token.is_cancelled() {{ step().await; }} }}); {mark}
}}
fn main() {{ let token = CancellationToken::new(); let other = token.clone(); {stop} work(token); end(); }}"
        ));
    }
}

#[test]
fn a_helper_restarts_under_a_condition() {
    check_worker(
        "self.running.store(true, SeqCst); //~ warn resets",
        "while running.load(SeqCst) {}",
        "",
        "fn apply(worker: &mut Worker) { if on() { worker.start(a(), b()); } }
        mpsc::channel::<u8>().1.try_recv(); apply(&mut worker);",
    );
}

#[test]
fn a_wait_deep_in_the_work_is_for_a_reply() {
    crate::marked::check_with_twin(
        "lost-stop-signal",
        "use std::sync::{Arc, mpsc::Receiver, atomic::{AtomicBool, Ordering::SeqCst}};
fn next(queue: &Receiver<u8>) { queue.recv(); } //~ warn
fn work(queue: &Receiver<u8>) { next(queue) }
fn run(queue: Receiver<u8>) {
    let stop = Arc::new(AtomicBool::new(false));
    let own = stop.clone();
    let worker = std::thread::spawn(move || while !own.load(SeqCst) { next(&queue) });
    stop.store(true, SeqCst);
    worker.join();
}",
        ("next(&queue)", "work(&queue)"),
    );
}

#[test]
fn a_task_may_clear_the_flag_that_it_has_seen() {
    crate::marked::check_with_twin(
        "lost-stop-signal",
        "use std::sync::{Arc, atomic::{AtomicBool, Ordering::SeqCst}};
pub fn run() {
    let stop = Arc::new(AtomicBool::new(false));
    let own = stop.clone();
    std::thread::spawn(move || loop {
        if other::is_due() { own.store(false, SeqCst); } //~ warn
        while !own.load(SeqCst) { other::work(); }
    });
    stop.store(true, SeqCst);
}",
        ("other::is_due()", "own.load(SeqCst)"),
    );
}

#[test]
fn a_start_that_tests_the_flag_is_no_restart() {
    crate::marked::check_with_twin("lost-stop-signal", "use std::sync::{Arc, atomic::{AtomicBool, Ordering::SeqCst}};
pub struct Mill { halt: Arc<AtomicBool> }
impl Mill {
    fn round(&self) {
        let halt = self.halt.clone();
        let worker = std::thread::spawn(move || while !halt.load(SeqCst) { other::work() }); //~ warn
        self.halt.store(true, SeqCst);
        worker.join();
    }
    pub fn run(&self) { self.round(); if other::is_due() { self.round(); } }
}", ("other::is_due()", "!self.halt.load(SeqCst)"));
}

#[test]
fn a_loop_that_polls_a_count_waits_for_the_tasks() {
    crate::marked::check_with_twin(
        "lost-stop-signal",
        "use std::sync::atomic::{AtomicBool, AtomicU8, Ordering::SeqCst};
static STOP: AtomicBool = AtomicBool::new(false);
static N_TASKS: AtomicU8 = AtomicU8::new(0);
pub fn start() { std::thread::spawn(|| while !STOP.load(SeqCst) { other::work() }); }
pub fn pause() { STOP.store(true, SeqCst); other::log(); STOP.store(false, SeqCst); } //~ warn",
        ("other::log();", "while N_TASKS.load(SeqCst) > 0 {}"),
    );
}

#[test]
fn a_replaced_token_is_not_the_next_tasks() {
    crate::marked::check_with_twin("lost-stop-signal", "use tokio_util::sync::CancellationToken;
pub struct Leg { root: CancellationToken, own: Option<CancellationToken> }
impl Leg {
    pub fn new() -> Leg { let root = CancellationToken::new(); Leg { own: Some(root.clone()), root } }
    pub fn wire(&mut self) {
        if let Some(old) = self.own.as_ref() { old.cancel(); }
        let token = self.own.clone().unwrap();
        tokio::spawn(async move { while !token.is_cancelled() { other::io().await } }); //~ warn
    }
}", ("as_ref()", "replace(self.root.child_token())"));
}

#[test]
fn an_outer_loop_may_end_by_its_flag() {
    crate::marked::check_with_twin(
        "lost-stop-signal",
        "use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
pub struct S { running: AtomicBool, stop: tokio::sync::Notify }
pub async fn serve(s: &S) { while other::is_due() {
    tokio::select! { _ = s.stop.notified() => return, _ = other::connect() => {} }
    loop { tokio::select! { _ = s.stop.notified() => break, _ = other::read() => {} } } //~ warn
} }",
        ("other::is_due()", "s.running.load(SeqCst)"),
    );
}
