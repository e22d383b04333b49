//! Tests of `restart-before-join`.

/// Checks a type with a task, whose `start` and `restart` have these bodies.
#[track_caller]
fn check(start: &str, restart: &str) {
    let text = format!(
        "use std::sync::{{Arc, Mutex, RwLock, atomic::{{AtomicBool, Ordering::SeqCst}}}};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;
async fn step() {{}}
struct Crew {{
    task: Option<JoinHandle<()>>,
    tasks: std::collections::HashMap<u8, JoinHandle<()>>,
    rows: Arc<Mutex<Vec<u8>>>,
    names: Arc<Mutex<Vec<u8>>>,
    busy: Arc<AtomicBool>,
    token: CancellationToken,
    done: tokio::sync::mpsc::Receiver<()>,
    running: bool,
}}
impl Crew {{
    fn start(&mut self, key: u8) {{
        let (rows, busy, token) = (self.rows.clone(), self.busy.clone(), self.token.clone());
        {start}
    }}
    fn stop(&mut self) {{ if let Some(task) = self.task.take() {{ task.abort(); }} }}
    async fn again(&mut self, other: &mut Crew) {{
        {restart}
    }}
}}"
    );
    crate::marked::check("restart-before-join", &text);
}

/// Returns a `start` that spawns `code`, with a mark on the spawn's line.
fn start(code: &str, mark: &str) -> String {
    format!("let task = tokio::spawn(async move {{ {code} }}); {mark}\n self.task = Some(task);")
}

const WRITER: &str = "loop { rows.lock().unwrap().push(1); step().await; }";
const OBEYS: &str = "while !token.is_cancelled() { step().await; }";

#[test]
fn data_is_reset_between_an_abort_and_a_restart() {
    let start = start(WRITER, "");
    check(
        &start,
        "self.stop();\n self.rows.lock().unwrap().clear(); //~ warn resets\n self.start(0);",
    );
    check(
        &start,
        "self.stop(); self.names.lock().unwrap().clear(); self.start(0);",
    );
    check(
        &start,
        "self.stop(); self.rows.lock().unwrap().push(2); self.start(0);",
    );
    check(&start, "self.stop(); self.rows.lock().unwrap().clear();");
    check(
        &start,
        "self.rows.lock().unwrap().clear(); self.stop(); self.start(0);",
    );
}

#[test]
fn a_join_or_a_reply_ends_the_overlap() {
    for wait in [
        "let _ = task.await;",
        "self.done.recv().await;",
        "while !task.is_finished() {}",
    ] {
        let restart = format!(
            "let task = self.task.take().unwrap(); task.abort(); {wait} self.rows.lock().unwrap().clear(); self.start(0);"
        );
        check(&start(WRITER, ""), &restart);
    }
}

#[test]
fn a_successor_competes_for_a_port() {
    let bind = "let _port = std::net::TcpListener::bind(\"\");";
    let restart = "self.stop(); self.start(0);";
    check(
        &start(
            &format!("{bind} loop {{ step().await }}"),
            "//~ warn keeps this open",
        ),
        restart,
    );
    check(
        &start(&format!("loop {{ {bind} step().await }}"), ""),
        restart,
    );
    check(
        &start("query().bind(1); loop { step().await }", ""),
        restart,
    );

    let given = start("loop { _port.accept(); }", "");
    let warns = start("loop { _port.accept(); }", "//~ warn keeps this open");
    check(&format!("{bind} {warns}"), restart);
    check(
        &format!("{bind}\n {given}"),
        "self.stop(); std::fs::File::open(\"\");",
    );
}

#[test]
fn a_predecessor_that_is_only_asked_still_writes() {
    let restart = "self.token.cancel(); self.start(0);";

    check(
        &start(&format!("{OBEYS} busy.store(false, SeqCst);"), "//~ warn"),
        restart,
    );
    check(
        &start(&format!("rows.lock().unwrap().push(1); {OBEYS}"), ""),
        restart,
    );
    check(&start(WRITER, ""), "self.stop(); self.start(0);");
}

#[test]
fn a_handle_is_overwritten() {
    let store = "self.task = Some(tokio::spawn(async { loop { step().await } }));";
    let warns = format!("{store} //~ warn overwrites");
    check(&warns, "self.start(0); self.start(1);");
    check(&warns, "loop { step().await; self.start(0); }");
    check(store, "self.start(0); other.start(0);");
    check(store, "self.start(0); self.stop(); self.start(0);");
    check(store, "loop { self.start(0); self.stop(); }");
    check(
        store,
        "for crew in crews() { let crew: Crew = crew; crew.start(0); }",
    );
    for guard in [
        "if self.task.is_some() { return; }",
        "if self.running { return; }",
        "self.token.cancel();",
    ] {
        check(&format!("{guard} {store}"), "self.start(0); self.start(0);");
    }
    check(
        "self.tasks.insert(key, tokio::spawn(async { while more() {} }));",
        "self.start(0); self.start(0);",
    );
}

#[test]
fn a_handle_is_overwritten_under_the_same_key() {
    let insert = "self.tasks.insert(key, tokio::spawn(async { loop { step().await } }))";
    check(
        &format!("{insert}; //~ warn"),
        "self.start(0); self.start(0);",
    );
    check(&format!("{insert};"), "self.start(0); self.start(1);");
    check(
        &format!("{insert};"),
        "for key in 0..2 { self.start(key); }",
    );
    check(
        &format!("let old = {insert};"),
        "self.start(0); self.start(0);",
    );
}

#[test]
fn a_handle_from_a_helper_is_overwritten_by_a_reload() {
    crate::marked::check(
        "restart-before-join",
        "struct Watcher { task: std::sync::Mutex<Option<std::thread::JoinHandle<()>>> }
fn watch() -> std::thread::JoinHandle<()> { std::thread::spawn(|| loop {}) }
impl Watcher {
    fn reload(&self) {
        let mut slot = self.task.lock().unwrap();
        *slot = Some(watch()); //~ warn
    }
}",
    );
}

#[test]
fn a_loop_repeats_a_key() {
    let insert = "self.tasks.insert(key, tokio::spawn(async { loop { step().await } }));";
    let warns = format!("{insert} //~ warn");
    check(&warns, "for _ in 0..2 { self.start(7); }");
    check(&warns, "let key = 7; loop { self.start(key.clone()); }");
    check(insert, "loop { self.start(fresh()); }");
    check(
        insert,
        "let mut key = 0; loop { key += 1; self.start(key); }",
    );
}

#[test]
fn an_entry_or_a_signal_is_overwritten() {
    let text = |task: &str, entry: &str, mark: &str, rest: &str| {
        let text = format!(
            "use tokio_util::sync::CancellationToken;
use std::sync::{{Arc, atomic::AtomicBool}};
struct Entry {{ task: tokio::task::JoinHandle<()> }}
struct Jobs {{ slot: Option<Entry>, token: CancellationToken, stop: Arc<AtomicBool> }}
impl Jobs {{
    fn start(&mut self, queue: std::sync::mpsc::Receiver<u8>) {{
        let token = CancellationToken::new();
        let stop = Arc::new(AtomicBool::new(false));
        let (own, flag) = (token.clone(), stop.clone());
        let task = tokio::spawn(async move {{ {task} }});
        {entry}; {mark}
    }}
    fn open(&mut self) {{ self.start(queue()); }}
    fn end(&self) {{ self.token.cancel(); self.stop.store(true, order()); }}
}}
fn run(mut jobs: Jobs) {{ jobs.open(); jobs.open(); }} {rest}"
        );
        crate::marked::check("restart-before-join", &text);
    };
    let (entry, obeys) = (
        "self.slot = Some(Entry { task })",
        "while !own.is_cancelled() {}",
    );
    text("loop {}", entry, "//~ warn", "");
    text(
        "loop {}",
        entry,
        "",
        "impl Drop for Entry { fn drop(&mut self) {} }",
    );
    text(
        "loop {}",
        "self.slot = Some((task, token.drop_guard()))",
        "",
        "",
    );
    text(
        "loop {}",
        "self.slot = Some(AbortOnDropHandle::new(task))",
        "",
        "",
    );
    text(
        "while queue.recv().is_ok() {}",
        entry,
        "",
        "fn end(entry: Entry) { entry.task.abort() }",
    );
    text(obeys, "self.token = token", "//~ warn", "");
    text(
        "while !own.is_cancelled() { queue.recv()?; }",
        "self.token = token",
        "",
        "",
    );
    text(
        "while !flag.load(order()) {}",
        "self.stop = stop",
        "//~ warn",
        "",
    );
}

#[test]
fn a_loop_over_connections_is_a_main_loop() {
    check(
        &start(
            "for _ in listener().incoming() { rows.lock().unwrap().push(1); step().await; }",
            "",
        ),
        "self.stop();\n self.rows.lock().unwrap().clear(); //~ warn resets\n self.start(0);",
    );
}

#[test]
fn a_loop_over_a_receiver_is_a_main_loop() {
    let start = start(
        "for row in queue { rows.lock().unwrap().push(row); step().await; }",
        "",
    );
    check(
        &format!("let (tx, queue) = std::sync::mpsc::channel(); keep(tx); {start}"),
        "self.stop();\n self.rows.lock().unwrap().clear(); //~ warn resets\n self.start(0);",
    );
}

#[test]
fn tasks_that_write_nothing_may_overlap() {
    check(
        &start(OBEYS, ""),
        "self.token.cancel(); self.token = CancellationToken::new(); self.start(0);",
    );
}

#[test]
fn a_handle_is_overwritten_through_a_guard() {
    crate::marked::check(
        "restart-before-join",
        "use std::sync::Mutex;
struct Crew { task: Mutex<Option<tokio::task::JoinHandle<()>>> }
impl Crew {
    fn start(&self) {
        let mut slot = self.task.lock().unwrap();
        *slot = Some(tokio::spawn(async { loop { step().await } })); //~ warn overwrites
    }
}
fn run(crew: &Crew) { crew.start(); crew.start(); }",
    );
}

/// Checks at the default level a task that runs `task`, and that `restart` replaces.
#[track_caller]
fn check_hand_off(task: &str, restart: &str, mark: &str) {
    let text = format!(
        "use std::sync::{{Arc, Mutex, atomic::{{AtomicBool, AtomicU8, Ordering::SeqCst}}}};
use tokio::{{sync::Notify, task::JoinHandle}};
async fn step() {{}}
struct State {{ owner: u8, n_rows: u8 }}
struct Feed {{ is_busy: AtomicBool, n_tasks: AtomicU8, state: Mutex<State>, names: dashmap::DashSet<u8>, bell: Notify }}
struct Busy(Arc<Feed>);
impl Drop for Busy {{ fn drop(&mut self) {{ self.0.is_busy.store(false, SeqCst); }} }}
async fn watch(feed: Arc<Feed>, id: u8) {{ {task} }}
fn start(feed: &Arc<Feed>) -> JoinHandle<()> {{ tokio::spawn(watch(feed.clone(), 1)) }} {mark}
pub async fn run(feed: Arc<Feed>) {{ let old = start(&feed); {restart} start(&feed); }}"
    );
    crate::marked::check_at("restart-before-join", None, &text);
}

const CLAIM: &str = "if feed.is_busy.swap(true, SeqCst) { return; }";
const RELEASE: &str = "feed.is_busy.store(false, SeqCst);";
const WAIT: &str = "feed.bell.notified().await;";
const RING: &str = "feed.bell.notify_one();";

#[test]
fn a_successor_meets_its_predecessor_wherever_that_cleans_up() {
    for task in [
        format!("{CLAIM} {WAIT} {RELEASE}"),
        format!(
            "{CLAIM} loop {{ tokio::select! {{ _ = feed.bell.notified() => break, _ = step() => {{}} }} }} {RELEASE}"
        ),
        format!(
            "{CLAIM} loop {{ tokio::select! {{ _ = feed.bell.notified() => {{ {RELEASE} return }} _ = step() => {{}} }} }}"
        ),
        format!("{CLAIM} let _busy = Busy(feed.clone()); {WAIT}"),
        format!("if !feed.names.insert(id) {{ return; }} {WAIT} feed.names.remove(&id);"),
    ] {
        for stop in [RING, "old.abort();"] {
            check_hand_off(&task, stop, "//~ warn may not have made this change yet");
            check_hand_off(&task, &format!("{stop} let _ = old.await;"), "");
        }
    }
}

#[test]
fn a_clean_up_that_the_successor_does_not_need_is_no_bug() {
    let state = "feed.state.lock().unwrap()";
    for task in [
        format!("{WAIT} {RELEASE}"),
        format!("feed.n_tasks.fetch_add(1, SeqCst); {WAIT} feed.n_tasks.fetch_sub(1, SeqCst);"),
        format!("{state}.owner = id; {WAIT} {state}.n_rows = 0;"),
        format!(
            "{state}.owner = id; {WAIT} let mut state = {state}; if state.owner == id {{ state.owner = 0; }}"
        ),
        format!("feed.names.insert(id); {WAIT} feed.names.remove(&id);"),
        format!("while feed.is_busy.swap(true, SeqCst) {{ step().await }} {WAIT} {RELEASE}"),
        // The signal is a call to work.
        format!("{CLAIM} while more() {{ {WAIT} }} {RELEASE}"),
    ] {
        check_hand_off(&task, RING, "");
    }
    let task = format!("{CLAIM} {WAIT} {RELEASE}");
    check_hand_off(&task, &format!("old.abort(); {RELEASE}"), "");
    let in_turn = format!("let _turn = {state}; {task}");
    check_hand_off(&in_turn, RING, "");

    // A late write harms a successor that asks for nothing, but a skipped one does not.
    let task = format!("{state}.owner = id; {WAIT} {state}.owner = 0;");
    check_hand_off(&task, RING, "//~ warn");
    check_hand_off(&task, "old.abort();", "");
}

#[test]
fn a_flag_that_each_task_gets_anew_is_not_handed_off() {
    let text = "use std::sync::{Arc, atomic::{AtomicBool, Ordering::SeqCst}};
pub struct Feed { is_busy: Arc<AtomicBool>, quit: Option<tokio::sync::watch::Sender<bool>> }
impl Feed {
    pub fn restart(&mut self) {
        if let Some(tx) = self.quit.take() { let _ = tx.send(true); }
        let (tx, mut rx) = tokio::sync::watch::channel(false);
        let is_busy = self.is_busy.clone();
        tokio::spawn(async move { is_busy.store(true, SeqCst); let _ = rx.changed().await; is_busy.store(false, SeqCst); }); //~ warn
        self.quit = Some(tx);
    }
}";
    let fresh = "self.is_busy = Arc::new(AtomicBool::new(false)); let is_busy";
    crate::marked::check_with_twin("restart-before-join", text, ("let is_busy", fresh));
}
