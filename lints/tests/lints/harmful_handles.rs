//! Tests of the dropped and unread task handles that are warnings by default.

use interlock_lints::{Config, Level, run};
use interlock_lockgraph::LockGraph;
use interlock_source::{Edition, Sources, Workspace};

const PRELUDE: &str = "use std::sync::{Arc, atomic::{AtomicBool, Ordering::SeqCst}};
use tokio::{net::TcpListener, spawn, sync::mpsc, task::{JoinHandle, JoinSet}};
#[derive(Clone)] pub struct Db;
impl Db { async fn step(&self) {} fn flush(&self) {} fn load(&self) -> std::io::Result<()> { todo!() } }
async fn pump(db: Db) { loop { db.step().await } }
async fn follow(db: Db) -> std::io::Result<()> { loop { db.load()?; } }
";

/// Checks the marks with the lint at its default, and that each edit alone leaves no finding.
#[track_caller]
fn check(text: &str, twins: &[(&str, &str)]) {
    let text = format!("{PRELUDE}{text}");
    crate::marked::check_at("dropped-task-handle", None, &text);
    for (bug, fix) in twins {
        let twin = text.replace(bug, fix).replace("//~", "//");
        crate::marked::check_at("dropped-task-handle", None, &twin);
    }
}

#[test]
fn a_server_never_empties_its_set() {
    let text = "pub async fn serve(port: TcpListener) {
        let mut set = JoinSet::new();
        while let Ok(_) = port.accept().await {
            set.spawn(async {}); //~ warn pile up
            /* reap */
        }
        set.join_all().await;
    }";
    let batch = ("port.accept()", "files().next()");
    check(text, &[("/* reap */", "set.try_join_next();"), batch]);
    let list = text
        .replace("JoinSet::new", "Vec::new")
        .replace("set.spawn(async {})", "set.push(spawn(async {}))");
    check(&list, &[("/* reap */", "set.retain(is_running);")]);
}

#[test]
fn a_set_in_a_field_is_read_only_at_shutdown() {
    check(
        "pub struct Jobs { set: JoinSet<()> }
        impl Jobs {
            fn add(&mut self) { self.set.spawn(async {}); } //~ warn pile up
            pub async fn run(&mut self) { loop { self.add(); } }
            pub async fn close(&mut self) { while self.set.join_next().await.is_some() {} }
        }",
        &[
            ("self.add();", "self.add(); self.set.join_next().await;"),
            ("self.add();", "self.add(); outside::reap(&mut self.set);"),
        ],
    );
}

#[test]
fn a_set_of_services_is_only_shut_down() {
    check(
        "pub async fn run(db: Db) {
            let mut set = JoinSet::new();
            set.spawn(pump(db.clone())); //~ warn also this task
            set.spawn(pump(db));
            signal().await;
            set.shutdown().await;
        }
        async fn watch(set: &mut JoinSet<()>) { set.join_next().await; }",
        &[("signal()", "watch(&mut set)")],
    );
}

#[test]
fn a_timeout_only_detaches_a_task() {
    check(
        "pub async fn run(db: Db) {
            let mut task = spawn(pump(db)); //~ warn given up
            tokio::time::timeout(limit(), &mut task).await; /* end */
        }",
        &[("/* end */", "task.abort();"), ("fn run", "fn main")],
    );
}

#[test]
fn a_raced_task_goes_on_only_if_it_outlasts_its_channel() {
    let select = "loop { tokio::select! {
        Some(_) = own.recv() => {}
        Some(_) = all.recv() => { if write().await.is_err() { break } }
    } }";
    check(
        &format!(
            "pub async fn relay(mut own: mpsc::Receiver<u8>, mut all: mpsc::Receiver<u8>) {{
            let up = spawn( //~ warn given up
                async move {{ {select} }});
            let down = spawn(copy());
            tokio::select! {{ _ = up => {{}} _ = down => {{}} }}
        }}"
        ),
        &[(select, "while let Some(_) = own.recv().await {}")],
    );
}

#[test]
fn a_bounded_loop_piles_nothing_up() {
    check(
        "pub fn serve(port: std::net::TcpListener, mut n: u8) {
            let mut all = Vec::new();
            for _ in port.incoming() {
                all.push(std::thread::spawn(|| {})); //~ warn pile up
                n += 1;
                if n == 2 { log() }
            }
        }",
        &[("incoming()", "incoming().take(2)"), ("log()", "break")],
    );
}

#[test]
fn a_set_is_read_only_in_the_last_turn() {
    check(
        "fn add(set: &mut JoinSet<()>) { set.spawn(async {}); } //~ warn pile up
        async fn reap(set: &mut JoinSet<()>) { while set.join_next().await.is_some() {} }
        pub async fn run() {
            let mut set = JoinSet::new();
            loop { tokio::select! {
                _ = job() => add(&mut set),
                _ = signal() => { reap(&mut set).await; return; }
            } }
        }",
        &[("return;", "")],
    );
}

#[test]
fn a_set_of_another_library_is_only_aborted() {
    check(
        "pub struct Actor { set: other::JoinSet<()> }
        impl Actor {
            fn add(&mut self) { self.set.spawn_local(async {}); } //~ warn pile up
            pub fn run(&mut self) { loop { self.add(); } self.set.abort_all(); }
        }",
        &[("self.add();", "self.add(); self.set.try_join_next();")],
    );
}

#[test]
fn a_closed_channel_is_no_failure_of_a_set() {
    check(
        "async fn work(out: mpsc::Sender<u8>) -> Result<(), Error> { Db.load()?; Ok(()) }
        pub async fn run(out: mpsc::Sender<u8>) {
            let mut set = JoinSet::new();
            set.spawn(work(out)); //~ warn fail unnoticed
        }",
        &[("Db.load()", "out.send(1).await")],
    );
}

#[test]
fn a_failed_listener_leaves_its_process_running() {
    check(
        "fn main() {
            spawn(async { while let Ok(_) = port().accept().await {} log(); }); //~ warn an error
        }",
        &[("log()", "std::process::exit(1)")],
    );
}

#[test]
fn a_logged_error_ends_periodic_work() {
    check(
        "async fn upkeep(mut timer: tokio::time::Interval) -> std::io::Result<()> {
            loop { timer.tick().await; Db.load().inspect_err(|error| warn!(error))?; }
        }
        pub fn start() { spawn(upkeep(timer())); } //~ warn an error ends",
        &[("timer.tick()", "peer().read()")],
    );
}

#[test]
fn main_returns_before_a_blocking_loop() {
    check(
        "async fn main() -> std::io::Result<()> {
            let player = tokio::task::spawn_blocking(|| loop { play() }); //~ warn process alive
            Db.load()?;
            player.await?
        }",
        &[("Db.load()?;", ""), ("play()", "if done() { break }")],
    );
}

#[test]
fn the_parent_of_a_token_stops_a_task_that_keeps_its_owner() {
    check(
        "use tokio_util::sync::CancellationToken;
        pub struct Hub { stop: CancellationToken }
        impl Hub {
            pub fn new(parent: CancellationToken) -> Hub { Hub { stop: CancellationToken::new() } }
            pub fn start(self: Arc<Self>) {
                let hub = self.clone();
                spawn(async move { while !hub.stop.is_cancelled() {} }); //~ warn alive
            }
        }
        impl Drop for Hub { fn drop(&mut self) { self.stop.cancel() } }",
        &[
            ("CancellationToken::new()", "parent.child_token()"),
            ("CancellationToken::new()", "parent"),
        ],
    );
}

#[test]
fn each_reload_starts_another_loop_through_a_helper() {
    check(
        "static STARTED: AtomicBool = AtomicBool::new(false);
        fn launch(work: impl Future<Output = ()>) -> JoinHandle<()> { spawn(work) }
        fn reload(db: Db) { /* guard */ launch(pump(db)); } //~ warn again and again
        fn main() { loop { reload(Db); } }",
        &[
            ("loop { reload", "for _ in 0..4 { reload"),
            ("/* guard */", "if STARTED.swap(true, SeqCst) { return; }"),
        ],
    );
}

#[test]
fn a_stop_leaves_a_loop_running() {
    check(
        "pub struct Node { db: Db, runtime: tokio::runtime::Runtime }
        impl Node {
            pub fn start(&self) { spawn(pump(self.db.clone())); } //~ warn its owner does
            pub fn stop(&self) { self.db.flush(); }
        }",
        &[
            ("spawn(pump", "self.runtime.spawn(pump"),
            ("stop(&self)", "stop(&self, job: u8)"),
        ],
    );
}

#[test]
fn each_object_of_a_library_leaves_a_loop() {
    check(
        "pub struct Cache { db: Db }
        impl Cache {
            pub fn new(db: Db) -> Cache { spawn(pump(db.clone())); Cache { db } } //~ warn each dropped owner
        } /* user */",
        &[("/* user */", "fn main() { Cache::new(Db); }"), ("loop { db.step", "while db.is_open() { db.step")],
    );
}

#[test]
fn a_server_holds_an_object_that_other_crates_make_too() {
    check(
        "pub struct Node { port: Arc<TcpListener> }
        impl Node {
            fn new(port: Arc<TcpListener>) -> Node {
                let node = Node { port };
                let port = node.port.clone();
                spawn(async move { loop { port.accept().await?; } }); //~ warn each dropped owner
                node
            }
        }
        fn main() { Node::new(port()); }
        pub fn embed() { Node::new(port()); }",
        &[("port.accept().await?;", "if closed(&port) { break }")],
    );
}

#[test]
fn a_service_is_only_aborted() {
    check(
        "async fn main() {
            let task = spawn(follow(Db)); //~ warn an error ends
            task.abort();
        }",
        &[("task.abort()", "report(task.await)")],
    );
}

#[test]
fn a_session_leaves_its_helper_behind() {
    check(
        "pub async fn session(db: Db, mut inbox: mpsc::Receiver<u8>) {
            let ping = spawn(pump(db)); //~ warn that it serves
            while let Some(_) = inbox.recv().await {} /* end */
        }",
        &[("/* end */", "ping.abort();")],
    );
}

#[test]
fn a_select_goes_on_without_its_channel() {
    check(
        "pub fn export(db: Db, mut inbox: mpsc::Receiver<u8>) {
            spawn(async move { loop { tokio::select! { //~ warn channel closes
                Some(_) = inbox.recv() => {}
                _ = db.step() => {}
            } } });
        }",
        &[(
            "Some(_) = inbox.recv() => {}",
            "next = inbox.recv() => { if next.is_none() { break } }",
        )],
    );
}

#[test]
fn a_stored_handle_is_dropped_or_overwritten() {
    let text = "pub struct Feed { task: Option<JoinHandle<()>> }
        impl Feed {
            pub fn follow(&mut self) { self.task = Some(spawn(pump(Db))); } //~ warn
            fn reset(&self) { if let Some(task) = &self.task { task.abort() } }
        } /* more */";
    let guard = "impl Drop for Feed { fn drop(&mut self) { self.reset() } }";
    // The second pass leaves a distant `drop` empty.
    let unread = guard.replace("self.reset()", "");
    check(text, &[("/* more */", guard), ("/* more */", &unread)]);
    check(
        &format!(
            "{text} {guard} impl Feed {{ pub fn run(&mut self) {{ loop {{ self.follow(); }} }} }}"
        ),
        &[("self.follow();", "self.reset(); self.follow();")],
    );
}

#[test]
fn only_a_call_stops_the_task_of_a_handle_type() {
    check(
        "pub struct Link { task: JoinHandle<std::io::Result<()>> }
        impl Link {
            pub fn open() -> Link { Link { task: spawn(follow(Db)) } } //~ warn only if this is called
            pub fn abort(&self) { self.task.abort() }
        } /* more */",
        &[("/* more */", "impl Drop for Link { fn drop(&mut self) { self.abort() } }")],
    );
}

#[test]
fn a_stop_does_not_wait_for_a_task() {
    let text = |last: &str, other: &str| {
        format!(
            "pub struct Log {{ stop: Arc<AtomicBool>, tasks: Vec<JoinHandle<()>> }}
            impl Log {{
                pub fn start(&mut self, db: Db) {{
                    let stop = self.stop.clone();
                    drop(spawn(async move {{ while !stop.load(SeqCst) {{}} {last} }})); //~ warn does not wait
                    {other}
                }}
                pub async fn stop(self) {{
                    self.stop.store(true, SeqCst);
                    for task in self.tasks {{ task.await; }}
                }}
            }}"
        )
    };
    let kept = ("drop(", "self.tasks.push(");
    check(&text("db.flush();", ""), &[kept, ("db.flush();", "")]);
    check(&text("", "self.tasks.push(spawn(async {}));"), &[kept]);
}

#[test]
fn a_caller_discards_the_handle_of_a_service() {
    check(
        "fn start() -> JoinHandle<std::io::Result<()>> { spawn(follow(Db)) } //~ warn dropped here
        async fn main() { start(); }",
        &[
            ("start();", "start().await.unwrap().unwrap();"),
            ("start();", "loop { start(); }"),
        ],
    );
}

#[test]
fn a_panic_ends_only_the_service() {
    for task in [
        "async { follow(Db).await.unwrap() }",
        "follow(Db).map_err(|_| panic!())",
        "async { loop { Db.load().unwrap() } }",
    ] {
        check(
            &format!("fn main() {{ /* hook */ spawn({task}); }} //~ warn a panic ends"),
            &[("/* hook */", "std::panic::set_hook(exits());")],
        );
    }
}

#[test]
fn a_join_reads_only_the_panic() {
    check(
        "pub async fn run() {
            let task = spawn(follow(Db)); //~ warn never read
            if let Err(error) = task.await { report(error) }
        }",
        &[("task.await", "task.await.unwrap()")],
    );
}

#[test]
fn a_join_of_async_std_reads_the_result() {
    check(
        "pub async fn run() {
            tokio::spawn(follow(Db)).await.unwrap(); //~ warn never read
        }",
        &[("tokio::spawn(follow", "async_std::task::spawn(follow")],
    );
}

#[test]
fn a_harmless_handle_is_listed_only_for_a_level_or_a_suppression() {
    let counts = |comment: &str, level: Option<Level>| {
        let text = format!("pub fn run() {{\n{comment}\ntokio::spawn(async {{}}); }}");
        let workspace = Workspace::analyse(Sources::of_text("example", Edition::E2021, &text));
        let level = level.map(|level| ("dropped-task-handle".to_owned(), level));
        let config = Config {
            levels: level.into_iter().collect(),
        };
        let report = run(&workspace, &LockGraph::build(&workspace), &config);
        (report.findings.len(), report.suppressed.len())
    };
    assert_eq!(counts("", None), (0, 0));
    assert_eq!(counts("", Some(Level::Note)), (1, 0));
    assert_eq!(
        counts("// interlock: allow(dropped-task-handle): brief", None),
        (0, 1)
    );
}
