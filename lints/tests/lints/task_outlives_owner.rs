//! Tests of `task-outlives-owner`.

#[track_caller]
fn check(text: &str) {
    let prelude = "use std::sync::{Arc, Mutex, atomic::{AtomicBool, Ordering::SeqCst}};
use tokio::{spawn, sync::mpsc, task::{JoinHandle, JoinSet}};
async fn step() {}
struct Feed { task: Option<JoinHandle<()>>, set: JoinSet<()>, stop: Arc<AtomicBool>, jobs: mpsc::Sender<u8> }\n";
    crate::marked::check("task-outlives-owner", &format!("{prelude}{text}"));
}

const ENDLESS: &str = "spawn(async { loop { step().await } })";
const ABORT: &str = "if let Some(task) = &self.task { task.abort() }";

#[test]
fn a_stored_task_is_only_detached() {
    let text = |mark: &str, rest: &str| {
        format!(
            "impl Feed {{ fn start(&mut self) {{ self.task = Some({ENDLESS}); {mark}\n }} }} {rest}"
        )
    };
    let stop = format!("impl Feed {{ fn stop(&self) {{ {ABORT} }} }}");
    check(&text("//~ warn only detaches", ""));
    check(&text(
        "//~ warn",
        &format!("impl Feed {{ fn reset(&self) {{ {ABORT} }} }}"),
    ));
    check(&text(
        "//~ warn",
        &format!("{stop} fn run(mut feed: Feed) {{ feed.start(); }}"),
    ));
    check(&text("", &stop));
    check(&text(
        "",
        &format!("{stop} fn run(mut feed: Feed) {{ feed.start(); feed.stop(); }}"),
    ));
    check(&text(
        "",
        &format!("impl Drop for Feed {{ fn drop(&mut self) {{ {ABORT} }} }}"),
    ));
    check(&text(
        "",
        "impl Feed { fn stop(&self) { unknown().abort() } }",
    ));
    check(&text(
        "",
        "impl Feed { fn give(&mut self) { outside::keep(self.task.take()); } }",
    ));
    check("impl Feed { fn start(&mut self) { self.set.spawn(async { loop { step().await } }); } }");
}

#[test]
fn a_task_with_an_exit_is_not_endless() {
    for task in [
        "loop { if done() { break } }",
        "loop { if done() { return } }",
        "while more() {}",
        "tokio::select! { _ = step() => {}, _ = forever() => {} }",
    ] {
        check(&format!(
            "async fn forever() {{ loop {{}} }} impl Feed {{ fn start(&mut self) {{ self.task = Some(spawn(async {{ {task} }})); }} }}"
        ));
    }
}

#[test]
fn a_flag_that_nothing_sets_ends_no_task() {
    let text = |mark: &str, end: &str| {
        format!(
            "impl Feed {{
    fn start(&mut self) {{
        let stop = self.stop.clone();
        self.task = Some(spawn(async move {{ while !stop.load(SeqCst) {{}} }})); {mark}
    }}
    fn stop(&self) {{ self.stop.store(true, SeqCst); }}
}}
fn run(mut feed: Feed) {{ feed.start(); {end} }}"
        )
    };
    check(&text("//~ warn", ""));
    check(&text("", "feed.stop();"));
    check(&text("", "unknown().stop();"));
}

#[test]
fn a_task_keeps_its_owner_alive() {
    let text = |own: &str, task: &str, mark: &str| {
        format!(
            "impl Feed {{ fn start(self: &Arc<Self>) {{
    let own = {own};
    spawn(async move {{ {task} }}); {mark}
}} }}
impl Drop for Feed {{ fn drop(&mut self) {{ self.stop.store(true, SeqCst); }} }}"
        )
    };
    let task = "while !own.stop.load(SeqCst) {}";
    check(&text(
        "self.clone()",
        task,
        "//~ warn keeps its `Feed` alive",
    ));
    check(&text("Arc::clone(self)", task, "//~ warn"));
    check(&text(
        "Arc::downgrade(self)",
        &format!("let own = own.upgrade().unwrap(); {task}"),
        "//~ warn",
    ));
    check(&text(
        "Arc::downgrade(self)",
        "loop { let own = own.upgrade()?; if own.stop.load(SeqCst) { break } }",
        "",
    ));
    check(&text("self.stop.clone()", "while !own.load(SeqCst) {}", ""));
    check(&text(
        "Arc::downgrade(self)",
        "while let Some(own) = own.upgrade() {}",
        "",
    ));
}

#[test]
fn a_task_keeps_its_own_channel_open() {
    let text = |turn: &str, mark: &str| {
        format!(
            "impl Feed {{
    fn new() -> Arc<Feed> {{
        let (jobs, mut queue) = mpsc::channel(1);
        let feed = Arc::new(Feed {{ jobs, ..other() }});
        let own = feed.clone();
        spawn(async move {{ while let Some(job) = queue.recv().await {{ own.work(job); {turn} }} }}); {mark}
        feed
    }}
    fn work(&self, job: u8) {{}}
    fn add(&self) {{ self.jobs.try_send(1); }}
}}"
        )
    };
    check(&text("", "//~ warn this sender"));
    check(&text("if done() { break }", ""));
}

#[test]
fn a_stop_leaves_one_task_out() {
    let text = |mark: &str, stop: &str| {
        format!(
            "impl Feed {{ fn start(&self) {{ {ENDLESS}; {mark}\n }} fn stop(&self) {{ {stop} }} }}"
        )
    };
    check(&text("//~ warn other work", ABORT));
    check(&text(
        "//~ warn other work",
        "self.stop.store(true, SeqCst);",
    ));
    check(&text("", "self.stop.load(SeqCst);"));
    check(&format!(
        "fn serve(other: JoinHandle<()>) {{ {ENDLESS}; other.abort(); }} //~ warn"
    ));
    check(&format!(
        "fn serve(other: JoinHandle<()>) {{ other.abort(); {ENDLESS}; }}"
    ));
    check(&format!(
        "fn main() {{ let other = spawn(step()); {ENDLESS}; other.abort(); }}"
    ));
}

#[test]
fn each_short_lived_owner_leaves_a_task() {
    let text = |mark: &str, user: &str| {
        format!(
            "struct Cache {{}} impl Cache {{ fn new() -> Self {{ {ENDLESS}; Self {{}} }} fn get(&self) {{}} }} {mark}\n fn run() {{ {user} }}"
        )
    };
    check(&text(
        "//~ warn each `Cache`",
        "let cache = Cache::new(); drop(cache);",
    ));
    check(&text(
        "//~ warn",
        "loop { let cache = Cache::new(); cache.get(); }",
    ));
    check(&text("", "let cache = Cache::new(); cache.get();"));
    check(&text(
        "",
        "loop { let cache = Cache::new(); all().push(cache); }",
    ));
}

#[test]
fn an_early_return_skips_the_abort() {
    let text = |name: &str, code: &str| {
        format!(
            "fn {name}() -> Option<()> {{ first()?; let task = {ENDLESS}; {code}\n task.abort(); last()?; None }}"
        )
    };
    check(&text("serve", "work()?; //~ warn returns before"));
    check(&text("serve", ""));
    check(&text("serve", "if done() { task.abort(); return None; }"));
    check(&text("main", "work()?;"));
}

#[test]
fn a_task_keeps_its_own_set_alive() {
    let text = |task: &str, mark: &str, stop: &str| {
        format!(
            "struct Node {{ set: Mutex<JoinSet<()>> }}
impl Node {{
    fn start(self: &Arc<Self>) {{
        let own = self.clone();
        self.set.lock().unwrap().spawn(async move {{ {task} {{ own.work(); }} }}); {mark}
    }}
    fn stop(&self) {{ {stop} }}
}}"
        )
    };
    check(&text("loop", "//~ warn owner's set", ""));
    check(&text("loop", "", "self.set.lock().unwrap().abort_all();"));
    check(&text("while more()", "", ""));
}

#[test]
fn a_subscriber_holds_its_publisher() {
    let text = |task: &str, end: &str, mark: &str| {
        check(&format!(
            "struct Bus {{ senders: Mutex<Vec<mpsc::Sender<u8>>>, log: Arc<Log> }}
impl Bus {{
    fn subscribe(&self) -> mpsc::Receiver<u8> {{
        let (sender, receiver) = mpsc::channel(1);
        self.senders.lock().unwrap().push(sender);
        receiver
    }}
}}
async fn run(bus: Arc<Bus>) {{
    let mut events = bus.subscribe();
    let own = bus.clone();
    let log = bus.log.clone();
    let task = spawn(async move {{ {task} }}); {mark}
    {end}
}}"
        ));
    };
    let task = "while let Some(_) = events.recv().await { own.work(); }";
    text(task, "task.await;", "//~ warn keeps the sender");
    text(task, "other().clear(); drop(bus);", "//~ warn");
    text(task, "bus.work();", "");
    text(task, "bus.senders.lock().unwrap().clear(); task.await;", "");
    text(task, "task.abort(); task.await;", "");
    text(&task.replace("own", "log"), "task.await;", "");
    for (turn, mark) in [
        (
            "let Some(_) = events.recv().await else { break };",
            "//~ warn",
        ),
        (
            "match events.recv().await { None => break, _ => {} }",
            "//~ warn",
        ),
        (
            "match events.recv().await { Some(0) => break, _ => {} }",
            "",
        ),
        ("let Ok(_) = events.try_recv() else { break };", ""),
        (
            "let Ok(_) = timeout(limit(), events.recv()).await else { break };",
            "",
        ),
    ] {
        text(
            &format!("loop {{ {turn} own.work(); }}"),
            "task.await;",
            mark,
        );
    }
}

#[test]
fn a_failed_or_cancelled_start_drops_the_token() {
    let text = |handle: &str, setup: &str, user: &str, mark: &str| {
        check(&format!("use tokio_util::sync::CancellationToken;
struct Link {{ task: JoinHandle<()>, token: CancellationToken }}
async fn pump() {{ loop {{ step().await }} }}
fn launch(token: CancellationToken, work: impl Future) -> JoinHandle<()> {{
    let task = spawn(async move {{ tokio::select! {{ _ = token.cancelled() => {{}}, _ = work => {{}} }} }}); {mark}
    {handle}
}}
impl Link {{
    async fn open() -> Option<Link> {{
        first()?;
        let token = CancellationToken::new();
        let task = launch(token.clone(), pump());
        {setup}
        Some(Link {{ task, token }})
    }}
    fn close(&self) {{ self.token.cancel(); }}
}}
fn end(link: Link) {{ link.close(); }}
async fn run() {{ {user} }}"));
    };
    let (handled, raced) = (
        "if let Some(_) = Link::open().await {}",
        "tokio::time::timeout(limit(), Link::open()).await;",
    );
    text("task", "greet()?;", handled, "//~ warn ends early");
    text("task", "step().await;", raced, "//~ warn ends early");
    text("task", "step().await;", handled, "");
    text("task", "", raced, "");
    text("task", "greet()?;", "Link::open().await.unwrap();", "");
    text("Guard::new(task)", "greet()?;", handled, "");
    for safe in [
        "let _guard = token.clone().drop_guard();",
        "all().push(token.clone());",
        "token.cancel();",
    ] {
        text("task", &format!("{safe} greet()?;"), handled, "");
    }
    let dropped = format!("{handled} }} impl Drop for Link {{ fn drop(&mut self) {{}}");
    text("task", "greet()?;", &dropped, "");
}

#[test]
fn another_method_of_an_unknown_value_stops_nothing() {
    check(&format!(
        "impl Feed {{
    fn start(&mut self) {{ self.task = Some({ENDLESS}); }} //~ warn only detaches
    fn stop(&self) {{ {ABORT} }}
}}
fn run(mut feed: Feed) {{ feed.start(); unknown().frobnicate(); }}"
    ));
}

#[test]
fn only_a_constructor_ties_a_task_to_its_result() {
    let text = |ty: &str, value: &str, mark: &str| {
        check(&format!(
            "struct Clock {{ id: u8 }}
impl Clock {{
    fn start() -> {ty} {{
        {ENDLESS}; {mark}
        {value}
    }}
}}
fn run() {{ let made = Clock::start(); drop(made); }}"
        ));
    };
    text("Clock", "Clock { id: 0 }", "//~ warn");
    text("String", "banner()", "");
}

#[test]
fn a_token_is_given_up_beside_its_spawn() {
    let text = |setup: &str, mark: &str| {
        check(&format!(
            "use tokio_util::sync::CancellationToken;
struct Link {{ task: JoinHandle<()>, token: CancellationToken }}
impl Link {{
    async fn open() -> Option<Link> {{
        let token = CancellationToken::new();
        let own = token.clone();
        let task = spawn(async move {{ while !own.is_cancelled() {{ step().await }} }}); {mark}
        {setup}
        Some(Link {{ task, token }})
    }}
    fn close(&self) {{ self.token.cancel(); }}
}}
fn end(link: Link) {{ link.close(); }}
async fn run() {{ if let Some(link) = Link::open().await {{ end(link); }} }}"
        ));
    };
    text("greet()?;", "//~ warn ends early");
    text(
        "greet()?; all().push(token.clone());",
        "//~ warn ends early",
    );
    text("all().push(token.clone()); greet()?;", "");
}

#[test]
fn a_dropped_subscriber_leaves_its_task_with_the_publisher() {
    check(
        "struct Bus { senders: Mutex<Vec<mpsc::Sender<u8>>> }
impl Bus {
    fn subscribe(&self) -> mpsc::Receiver<u8> {
        let (sender, receiver) = mpsc::channel(1);
        self.senders.lock().unwrap().push(sender);
        receiver
    }
}
struct View { bus: Arc<Bus> }
fn watch(bus: Arc<Bus>) -> View {
    let mut events = bus.subscribe();
    let own = bus.clone();
    spawn(async move { while let Some(_) = events.recv().await { own.work(); } }); //~ warn keeps the sender
    View { bus }
}
fn run(bus: Arc<Bus>) { let view = watch(bus); drop(view); }",
    );
}

#[test]
fn the_drop_of_an_outer_object_may_stop_the_task() {
    crate::marked::check_with_twin("task-outlives-owner", "use std::sync::{Arc, atomic::{AtomicBool, Ordering::SeqCst}};
pub struct Tape { stop: AtomicBool }
impl Tape {
    fn listen(&self) { while !self.stop.load(SeqCst) { other::work() } }
    fn halt(&self) { self.stop.store(true, SeqCst) }
}
impl Drop for Tape { fn drop(&mut self) { self.halt() } }
pub fn start(tape: &Arc<Tape>) { let own = tape.clone(); std::thread::spawn(move || own.listen()); } //~ warn
pub struct Deck(Arc<Tape>);
impl Drop for Deck { fn drop(&mut self) { other::log() } }", ("other::log()", "self.0.halt()"));
}
