//! Tests of a finding's opponent: which code can wait for the lock, and how certain that is.

use interlock_lints::{Config, Finding, Level, run};
use interlock_lockgraph::LockGraph;
use interlock_source::{Condition, Edition, Sources, Workspace};

const HEAD: &str = "
use std::pin::Pin;
use std::sync::{Arc, Mutex, RwLock};
use dashmap::DashMap;
async fn tick() {}
";

/// Returns the level of each finding of `lint` in `text`, with the message of the step that names
/// the opponent.
fn found(lint: &str, text: &str) -> Vec<(Level, String)> {
    let found = findings(lint, text).into_iter();
    found
        .map(|found| {
            (
                found.level,
                found.raised_by.map(|step| step.message).unwrap_or_default(),
            )
        })
        .collect()
}

fn findings(lint: &str, text: &str) -> Vec<Finding> {
    let workspace = Workspace::analyse(Sources::of_text(
        "example",
        Edition::E2021,
        &format!("{HEAD}{text}"),
    ));
    let report = run(
        &workspace,
        &LockGraph::build(&workspace),
        &Config::default(),
    );
    report
        .findings
        .into_iter()
        .filter(|finding| finding.lint.id == lint)
        .collect()
}

fn levels(lint: &str, text: &str) -> Vec<Level> {
    found(lint, text)
        .into_iter()
        .map(|(level, _)| level)
        .collect()
}

/// Returns source for a struct with a lock of type `field` and the given methods.
fn with(field: &str, methods: &str) -> String {
    format!("struct S {{ m: {field} }}\nimpl S {{ {methods} }}\n")
}

#[test]
fn a_guard_across_an_await_is_an_error_when_somebody_waits_for_it() {
    let level = |field: &str, methods: &str| levels("guard-across-await", &with(field, methods));
    let holds = "async fn f(&self) { let g = self.m.lock().unwrap(); tick().await; }";
    let reads = "async fn f(&self) { let g = self.m.read().unwrap(); tick().await; }";
    let (map, writes) = ("DashMap<u8, u8>", "fn w(&self) { self.m.insert(1, 2); }");
    let looks = "async fn f(&self) { let g = self.m.get(&1).unwrap(); tick().await; }";

    // A `std` guard pins the task to its thread, and it is unknown if a waiter runs on that thread.
    assert_eq!(level("Mutex<u8>", holds), [Level::Warn]);
    let sets = "fn w(&self) { *self.m.write().unwrap() = 1; }";
    assert_eq!(
        level("RwLock<u8>", &format!("{reads} {sets}")),
        [Level::Warn]
    );
    assert_eq!(level(map, &format!("{looks} {writes}")), [Level::Deny]);

    assert_eq!(level("RwLock<u8>", reads), []);
    assert_eq!(
        level(map, &format!("{looks} fn r(&self) {{ self.m.get(&2); }}")),
        []
    );
    let tries = "async fn f(&self) { let g = self.m.try_lock().unwrap(); tick().await; }";
    assert_eq!(level("Mutex<u8>", tries), []);
}

#[test]
fn nobody_waits_for_what_an_exclusive_receiver_owns() {
    let level = |field: &str, methods: &str| levels("guard-across-await", &with(field, methods));
    let holds = "async fn f(&mut self) { let g = self.m.lock().unwrap(); tick().await; }";
    let other = "fn w(&self) { *self.m.lock().unwrap() = 1; }";
    assert_eq!(level("Mutex<u8>", &format!("{holds} {other}")), []);
    assert_eq!(
        level(
            "Mutex<u8>",
            &holds.replace("&mut self", "self: Pin<&mut Self>")
        ),
        []
    );
    // Other code may hold a clone of the `Arc`.
    assert_eq!(
        level("Arc<Mutex<u8>>", &format!("{holds} {other}")).len(),
        1
    );
    // Both parties borrow the same object exclusively.
    let both = format!("{holds} {}", holds.replace("fn f", "fn g"));
    assert!(!level("Arc<Mutex<u8>>", &both).contains(&Level::Deny));
}

#[test]
fn a_lock_that_is_handed_over_is_waited_for_by_whoever_gets_it() {
    let text = with(
        "RwLock<u8>",
        "async fn f(&self) { let g = self.m.read().unwrap(); tick().await; } async fn w(&self) { set(&self.m); }",
    );
    let set = "fn set(m: &RwLock<u8>) { *m.write().unwrap() = 1; }";
    assert_eq!(
        levels("guard-across-await", &format!("{text} {set}")),
        [Level::Warn]
    );
}

#[test]
fn a_writer_that_a_program_runs_is_named_before_one_that_nobody_calls() {
    let named = |callers: &str| {
        let text = with(
            "RwLock<u8>",
            "fn f(&self) { let g = self.m.read().unwrap(); let h = self.m.read().unwrap(); }
            fn old(&self) { self.m.write().unwrap(); }
            fn new(&self) { self.m.write().unwrap(); }",
        );
        let found = findings("recursive-read", &format!("{text} {callers}"));
        found
            .into_iter()
            .filter_map(|found| found.raised_by)
            .map(|step| step.place.item.to_string())
            .collect::<Vec<_>>()
    };
    let starts = "fn start(s: Arc<S>) { let t = s.clone(); std::thread::spawn(move || s.METHOD()); std::thread::spawn(move || t.METHOD()); }";
    assert_eq!(named(&starts.replace("METHOD", "new")), ["example::S::new"]);
    assert_eq!(named(&starts.replace("METHOD", "old")), ["example::S::old"]);
}

#[test]
fn branches_of_a_join_share_a_variable() {
    let holds = "async { let g = m.lock().unwrap(); tick().await; }";
    let level = |branch: &str| {
        let text = format!(
            "async fn main() {{ let m = Mutex::new(1); tokio::join!({holds}, {branch}); }}"
        );
        levels("guard-across-await", &text)
    };
    assert_eq!(level("async { *m.lock().unwrap() = 2; }"), [Level::Deny]);
    assert!(!level("tick()").contains(&Level::Deny));
}

#[test]
fn the_task_of_the_other_party_is_named() {
    let text = "
        fn start(m: Arc<RwLock<u8>>) {
            let other = m.clone();
            std::thread::spawn(move || { *other.write().unwrap() = 1; });
            let (a, b) = (m.read().unwrap(), m.read().unwrap());
        }";
    let found = found("recursive-read", text);
    assert_eq!(
        found.iter().map(|(level, _)| *level).collect::<Vec<_>>(),
        [Level::Deny]
    );
    assert!(
        found[0]
            .1
            .starts_with("in the task or thread that `example::start` starts, `write`"),
        "{found:?}"
    );
}

#[test]
fn a_phase_that_is_over_is_no_error() {
    let state = "
        struct State { rows: RwLock<Vec<u8>>, done: Mutex<bool>, ready: tokio::sync::Notify }
        impl State {
            fn sort(&self) { self.rows.write().unwrap().sort(); }
            fn finish(&self) { self.sort(); SIGNAL }
            async fn wait(&self) { WAIT }
            fn show(&self) -> usize { let a = self.rows.read().unwrap(); a.len() + self.rows.read().unwrap().len() }
        }";
    let level = |signal: &str, wait: &str| {
        levels(
            "recursive-read",
            &state.replace("SIGNAL", signal).replace("WAIT", wait),
        )
    };

    assert_eq!(
        level(
            "self.ready.notify_waiters();",
            "self.ready.notified().await;"
        ),
        [Level::Warn]
    );
    assert_eq!(level("", "self.ready.notified().await;"), [Level::Deny]);

    // An await of something other than the signal does not order the two parties.
    assert_eq!(
        level("self.ready.notify_waiters();", "tick().await;"),
        [Level::Deny]
    );

    // A signal that is awaited in a loop fires repeatedly, so the phase never ends.
    assert_eq!(
        level(
            "self.ready.notify_one();",
            "loop { self.ready.notified().await; }"
        ),
        [Level::Deny]
    );
}

#[test]
fn conditions_can_be_switched_off() {
    let text = with(
        "RwLock<u8>",
        "async fn f(&self) { let g = self.m.read().unwrap(); tick().await; }",
    );
    let sources = Sources::of_text("example", Edition::E2021, &format!("{HEAD}{text}"))
        .ignoring(&[Condition::Opponents]);
    let workspace = Workspace::analyse(sources);
    let report = run(
        &workspace,
        &LockGraph::build(&workspace),
        &Config::default(),
    );
    assert_eq!(report.findings.len(), 1);
}

#[test]
fn a_thread_that_the_holder_waits_for_hangs_with_it() {
    let waits = |start: &str| {
        let methods = format!(
            "async fn h(self: Arc<Self>) {{ let g = self.m.read().unwrap(); {start}; }}
            fn count(&self) {{ *self.m.write().unwrap() += 1; }}"
        );
        levels("guard-across-await", &with("RwLock<u8>", &methods))
    };
    assert_eq!(
        waits("tokio::task::spawn_blocking(move || self.count()).await"),
        [Level::Deny]
    );
    assert_eq!(waits("tick().await"), [Level::Warn]);
}

#[test]
fn a_future_that_is_ready_at_once_parks_no_task() {
    let level = |other: &str| {
        let holds = "async fn f(&self) { let g = self.m.lock().unwrap(); self.n(1).await; }";
        levels(
            "guard-across-await",
            &with(
                "Mutex<u8>",
                &format!("{holds} async fn n(&self, n: u8) -> u8 {{ {other} }}"),
            ),
        )
    };
    assert_eq!(level("n + 1"), []);
    assert_eq!(
        level("tokio::task::yield_now().await; n + 1"),
        [Level::Warn]
    );
    // `block_on` parks the thread.
    assert_eq!(
        level("futures::executor::block_on(tokio::task::yield_now()); n + 1"),
        []
    );
    let blocks = "futures::executor::block_on(async { tokio::task::yield_now().await }); n + 1";
    assert_eq!(level(blocks), [Level::Warn]);
}

#[test]
fn who_borrows_the_whole_takes_turns_with_its_parts() {
    let level = |made: &str, whole: &str| {
        let text = format!(
            "
struct Rate(u8);
struct Port {{ m: Arc<RwLock<Rate>> }}
trait Line {{ fn lock(&mut self) -> Arc<RwLock<Rate>>; fn show(&mut self); }}
impl Line for Port {{
    fn lock(&mut self) -> Arc<RwLock<Rate>> {{ self.m.clone() }}
    fn show(&mut self) {{ let a = self.m.read().unwrap(); let b = self.m.read().unwrap(); }}
}}
struct Socket {{ m: Arc<RwLock<Rate>> }}
impl Line for Socket {{
    fn lock(&mut self) -> Arc<RwLock<Rate>> {{ self.m.clone() }}
    fn show(&mut self) {{ self.m.write().unwrap().0 += 1; }}
}}
fn port(common: &Arc<RwLock<Rate>>) -> Port {{ Port {{ m: {made} }} }}
fn socket() -> Socket {{ Socket {{ m: Arc::new(RwLock::new(Rate(2))) }} }}
{whole}"
        );
        levels("recursive-read", &text)
    };
    let any = "
enum Any { Port(Port), Socket(Socket) }
impl Any {
    fn line(&mut self) -> &mut dyn Line { match self { Any::Port(port) => port, Any::Socket(socket) => socket } }
    fn set(&mut self) { self.line().lock().write().unwrap().0 = 1; self.line().show(); }
}";
    let boxed = "
struct Any { line: Box<dyn Line> }
impl Any { fn set(&mut self) { self.line.lock().write().unwrap().0 = 1; self.line.show(); } }";

    for whole in [any, boxed] {
        assert_eq!(
            level("Arc::new(RwLock::new(Rate(1)))", whole),
            [Level::Note],
            "{whole}"
        );
        // Two ports may share one lock.
        assert_eq!(level("common.clone()", whole), [Level::Warn], "{whole}");
    }

    // The port is behind an `Arc`, so other code can use it while its owner is borrowed.
    let shared = boxed
        .replace("Box<dyn Line>", "Arc<Mutex<Port>>")
        .replace("self.line.", "self.line.lock().unwrap().");
    assert_eq!(
        level("Arc::new(RwLock::new(Rate(1)))", &shared),
        [Level::Warn]
    );

    // Another thread has a clone of the lock.
    let given = format!(
        "{any} fn give(port: &mut Port) {{ let m = port.lock(); std::thread::spawn(move || m.write().unwrap().0 = 3); }}"
    );
    assert_ne!(
        level("Arc::new(RwLock::new(Rate(1)))", &given),
        [Level::Note]
    );
}

#[test]
fn whoever_waits_for_a_lock_behind_a_pointer_is_named() {
    let named = |field: &str, look: &str, write: &str| {
        let methods = format!(
            "async fn f(&self) {{ let g = self.m.{look}.unwrap(); tick().await; }} async fn w(&self) {{ self.m.{write}; }}"
        );
        found("guard-across-await", &with(field, &methods))
    };
    let waits = "waits meanwhile, and blocks the thread that the holder may need to go on";
    assert_eq!(
        named("Arc<DashMap<u8, u8>>", "get(&1)", "insert(1, 2)"),
        [(Level::Deny, format!("`insert` {waits}"))]
    );
    assert_eq!(
        named("Arc<RwLock<u8>>", "read()", "write()"),
        [(
            Level::Warn,
            "`write` waits meanwhile; if it runs on the holder's thread, both hang".to_owned()
        )]
    );
}
