//! Tests of `lost-wakeup`.

const PRELUDE: &str = "
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Arc, Condvar, Mutex};
use tokio::{select, sync::{Notify, watch}, time::{sleep, timeout}};
struct State { done: bool, n: u8 }
struct S { open: AtomicBool, other: AtomicBool, bell: Notify, state: Mutex<State>, jobs: Mutex<Vec<u8>>, cv: Condvar }
async fn io() { tokio::task::yield_now().await; }
";

const BROADCAST: &str = "fn open(s: &S) { s.open.store(true, SeqCst); s.bell.notify_waiters(); }";

const WAITER: &str = "fn wait(s: &S) {
    let mut g = s.state.lock().unwrap();
    while !s.open.load(SeqCst) && s.jobs.lock().unwrap().is_empty() && g.n == 0 { g = s.cv.wait(g).unwrap(); }
}";

#[track_caller]
fn check(opponent: &str, text: &str) {
    crate::marked::check("lost-wakeup", &format!("{PRELUDE}{opponent}\n{text}"));
}

#[test]
fn listener_must_exist_before_the_check() {
    check(
        BROADCAST,
        "async fn late(s: &S) { while !s.open.load(SeqCst) { s.bell.notified().await; } } //~ warn `open`
        fn is_open(s: &S) -> bool { s.open.load(SeqCst) }
        async fn through_call(s: &S) {
            let open = is_open(s);
            if open { return; }
            s.bell.notified().await; //~ warn
        }
        async fn listen(s: &S) { s.bell.notified().await; }
        async fn lazy(s: &S) {
            let rung = listen(s);
            if !is_open(s) { rung.await; } //~ warn
        }
        async fn early(s: &S) { loop { let rung = s.bell.notified(); if is_open(s) { return; } rung.await; } }
        async fn twice(s: &S) {
            if is_open(s) { return; }
            let rung = s.bell.notified();
            if !is_open(s) { rung.await; }
        }
        async fn replaced(s: &S) {
            let mut rung = Box::pin(s.bell.notified());
            while !is_open(s) { rung.as_mut().await; rung.set(s.bell.notified()); }
        }
        async fn other_branch(s: &S) {
            loop { select! { _ = s.bell.notified() => {}, _ = io() => { is_open(s); } } }
        }
        async fn afterwards(s: &S) { s.bell.notified().await; if is_open(s) { io().await; } }
        async fn unrelated(s: &S) { if !s.other.load(SeqCst) { s.bell.notified().await; } }
        async fn timed(s: &S, d: std::time::Duration) {
            while !is_open(s) { timeout(d, s.bell.notified()).await; }
            while !is_open(s) { select! { _ = s.bell.notified() => {}, _ = sleep(d) => {} } }
        }",
    );
}

#[test]
fn stored_permit_or_held_lock_closes_the_gap() {
    check(
        "fn open(s: &S) { s.open.store(true, SeqCst); s.bell.notify_waiters(); s.bell.notify_one(); }",
        "async fn late(s: &S) { if !s.open.load(SeqCst) { s.bell.notified().await; } }",
    );
    check(
        "fn ring(s: &S) { s.bell.notify_waiters(); }
        fn put(s: &S) { s.jobs.lock().unwrap().push(1); ring(s); }",
        "async fn locked(s: &S) {
            let jobs = s.jobs.lock().unwrap();
            if !jobs.is_empty() { return; }
            let rung = s.bell.notified();
            drop(jobs);
            rung.await;
        }
        async fn released(s: &S) {
            let jobs = s.jobs.lock().unwrap();
            if !jobs.is_empty() { return; }
            drop(jobs);
            s.bell.notified().await; //~ warn
        }
        async fn scoped(s: &S) {
            { let jobs = s.jobs.lock().unwrap(); if !jobs.is_empty() { return; } }
            s.bell.notified().await; //~ warn
        }
        async fn drains(s: &S) {
            loop { s.bell.notified().await; s.jobs.lock().unwrap().clear(); } //~ warn `jobs`
        }",
    );
}

#[test]
fn listener_that_is_made_anew_misses_the_time_between_turns() {
    check(
        BROADCAST,
        "async fn anew(s: &S) {
            loop { select! { _ = s.bell.notified() => break, _ = io() => io().await } } //~ warn each turn
        }
        async fn after(s: &S) {
            loop { select! { _ = s.bell.notified() => break, _ = io() => {} } io().await; } //~ warn
        }
        async fn kept(s: &S) {
            let mut rung = Box::pin(s.bell.notified());
            loop { select! { _ = &mut rung => break, _ = io() => io().await } }
        }
        async fn ends(s: &S) {
            loop { select! { _ = s.bell.notified() => {}, _ = io() => { io().await; break } } }
        }
        async fn tests(s: &S) {
            while s.other.load(SeqCst) { select! { _ = s.bell.notified() => {}, _ = io() => io().await } }
        }",
    );
}

#[test]
fn condvar_state_must_change_under_the_mutex() {
    check(
        WAITER,
        "fn atomic(s: &S) { s.open.store(true, SeqCst); s.cv.notify_all(); } //~ warn `open`
        fn other_mutex(s: &S) { s.jobs.lock().unwrap().push(1); s.cv.notify_one(); } //~ warn `jobs`
        fn guarded(s: &S) { s.state.lock().unwrap().n = 1; s.cv.notify_all(); }
        fn between(s: &S) { s.open.store(true, SeqCst); drop(s.state.lock()); s.cv.notify_all(); }
        fn unrelated(s: &S) { s.other.store(true, SeqCst); s.open.load(SeqCst); s.cv.notify_all(); }
        fn inner(s: &S) { s.open.store(true, SeqCst); s.cv.notify_all(); }
        fn outer(s: &S) { let _g = s.state.lock(); inner(s); }",
    );
}

#[test]
fn condvar_wait_needs_a_predicate_and_a_loop() {
    check(
        "fn set(s: &S) { s.state.lock().unwrap().done = true; s.cv.notify_all(); }",
        "fn bare(s: &S) { s.cv.wait(s.state.lock().unwrap()); } //~ warn no condition
        fn outside(s: &S) {
            while !s.state.lock().unwrap().done { let g = s.state.lock().unwrap(); s.cv.wait(g); } //~ warn no condition
        }
        fn once(s: &S) { let g = s.state.lock().unwrap(); if !g.done { s.cv.wait(g); } } //~ warn again
        fn turn(s: &S) { let g = s.state.lock().unwrap(); if !g.done { s.cv.wait(g); } }
        fn turns(s: &S) { loop { turn(s); } }
        fn wrapper(s: &S, g: std::sync::MutexGuard<State>) { s.cv.wait(g); }
        fn exact(m: &parking_lot::Mutex<bool>, cv: &parking_lot::Condvar) {
            let mut g = m.lock();
            if !*g { cv.wait(&mut g); }
            cv.notify_all();
        }",
    );
}

#[test]
fn flag_for_several_waiters_needs_a_broadcast() {
    let waiter = "fn work(s: &S) { let mut g = s.state.lock().unwrap(); while !g.done { g = s.cv.wait(g).unwrap(); } }";
    let pool = "fn start(s: &'static S) { for _ in 0..4 { std::thread::spawn(move || work(s)); } }";
    let spawn = "std::thread::spawn(move || work(s));";
    let stop = "fn stop(s: &S) { s.state.lock().unwrap().done = true; s.cv.notify_one(); }";
    check(waiter, &format!("{pool} {stop} //~ warn `done`"));
    check(
        waiter,
        &format!("fn start(s: &'static S) {{ {spawn} {spawn} }} {stop} //~ warn"),
    );
    check(
        waiter,
        &format!("fn start(s: &'static S) {{ {spawn} }} {stop}"),
    );
    check(
        waiter,
        &format!("{pool} {}", stop.replace("notify_one", "notify_all")),
    );
    check(waiter, &format!("{pool} {}", stop.replace("true", "false")));
    check(
        &waiter.replace("!g.done", "g.n == 0"),
        &format!("{pool} {stop}"),
    );
    for rest in ["} s.cv.notify_one(); }", "} g.done = false; }"] {
        check(&waiter.replace("} }", rest), &format!("{pool} {stop}"));
    }
}

/// A flag with one notification. `start` spawns its waiters with `SPAWNS`.
const BELL: &str = "#[derive(Default)]
struct Bell { rung: Mutex<bool>, changed: Condvar }
impl Bell {
    fn ring(&self) { let mut rung = self.rung.lock().unwrap(); *rung = true; self.changed.notify_one(); } MARK
    fn listen(&self) { let mut rung = self.rung.lock().unwrap(); while !*rung { rung = self.changed.wait(rung).unwrap(); } }
}
#[derive(Clone)]
struct Room { door: Arc<Bell> }
impl Room {
    fn new() -> Room { Room { door: Arc::new(Bell::default()) } }
    fn behind(door: Arc<Bell>) -> Room { Room { door } }
}
fn start(shared: Arc<Bell>) { use std::thread::spawn; SPAWNS }";

#[test]
fn one_waiter_for_each_object_needs_no_broadcast() {
    let (new, listen) = (
        "Arc::new(Bell::default())",
        "let own = bell.clone(); spawn(move || own.listen());",
    );
    let enter = "let own = room.clone(); spawn(move || own.door.listen());";
    for [bug, correct] in [
        [
            format!("let bell = {new}; for _ in 0..4 {{ {listen} }}"),
            format!("for _ in 0..4 {{ let bell = {new}; {listen} }}"),
        ],
        [
            format!("let bell = {new}; {listen} {listen}"),
            format!("let bell = {new}; {listen} let bell = {new}; {listen}"),
        ],
        [
            format!("for _ in 0..4 {{ let bell = {new}; {listen} bell.listen(); }}"),
            format!("(0..4).for_each(|_| {{ let bell = {new}; {listen} bell.ring(); }});"),
        ],
        [
            format!("for _ in 0..4 {{ let room = Room::behind(shared.clone()); {enter} }}"),
            format!("for _ in 0..4 {{ let room = Room::new(); {enter} }}"),
        ],
        [
            format!(
                "let one = {new}; let all: Vec<_> = (0..4).map(|_| one.clone()).collect(); for bell in &all {{ {listen} }}"
            ),
            format!(
                "let all: Vec<_> = (0..4).map(|_| {new}).collect(); for bell in &all {{ {listen} }}"
            ),
        ],
        [
            format!("for _ in 0..4 {{ let mut bell = {new}; bell = shared.clone(); {listen} }}"),
            format!("for _ in 0..4 {{ let mut bell = {new}; {listen} }}"),
        ],
    ] {
        check(
            "",
            &BELL
                .replace("SPAWNS", &bug)
                .replace("MARK", "//~ warn only one"),
        );
        check("", &BELL.replace("SPAWNS", &correct).replace("MARK", ""));
    }

    let spawns = format!(
        "for _ in 0..4 {{ let (bell, other) = ({new}, OTHER); spawn(move || both(&bell, &other)); }}"
    );
    let text = BELL.replace("SPAWNS", &spawns)
        + "fn both(one: &Bell, other: &Bell) { one.listen(); other.listen(); }";
    check(
        "",
        &text
            .replace("OTHER", "shared.clone()")
            .replace("MARK", "//~ warn"),
    );
    check("", &text.replace("OTHER", new).replace("MARK", ""));
}

#[test]
fn one_task_for_each_notify_needs_no_broadcast() {
    crate::marked::check_with_twin(
        "lost-wakeup",
        &format!(
            "{PRELUDE}
        async fn work(s: Arc<S>) {{ while !s.open.load(SeqCst) {{ s.bell.notified().await; }} }}
        fn stop(s: &S) {{ s.open.store(true, SeqCst); s.bell.notify_one(); }} //~ warn only one
        fn make() -> Arc<S> {{ Arc::new(S {{ bell: Notify::new(), ..other::rest() }}) }}
        fn start() {{ let s = make(); for _ in 0..4 {{ tokio::spawn(work(s.clone())); }} }}"
        ),
        (
            "let s = make(); for _ in 0..4 {",
            "for _ in 0..4 { let s = make();",
        ),
    );
}

#[test]
fn watch_without_a_receiver_discards_the_value() {
    let text = |made: &str, send: &str| {
        format!(
            "struct W {{ tx: watch::Sender<u8> }}
            async fn new() -> W {{ {made} W {{ tx }} }}
            fn get(w: &W) -> u8 {{ *w.tx.subscribe().borrow() }}
            fn set(w: &W) {{ {send}\n }}"
        )
    };
    for made in [
        "let (tx, _) = watch::channel(0);",
        "let (tx, _rx) = watch::channel(0);",
        "let (tx, rx) = watch::channel(0); drop(rx);",
    ] {
        check(
            "",
            &text(made, "let _ = w.tx.send(1); //~ warn no receiver"),
        );
    }
    for made in [
        "let (tx, rx) = watch::channel(0); keep(rx);",
        "let (tx, _rx) = watch::channel(0); io().await;",
    ] {
        check("", &text(made, "let _ = w.tx.send(1);"));
    }
    let made = "let (tx, _) = watch::channel(0);";
    check(
        &text(made, ""),
        "impl Drop for W { fn drop(&mut self) { let _ = self.tx.send(1); } }",
    );
    check("", &text(made, "w.tx.send(1).ok(); //~ warn"));
    check(
        "",
        &text(made, "if w.tx.send(1).is_err() { w.tx.send_replace(1); }"),
    );
}

#[test]
fn task_that_starts_late_misses_a_single_broadcast() {
    let case = |task: &str, notifier: &str, run: &str, mark: &str| {
        check(
            &format!("async fn task(s: &S) {{ {task} }}"),
            &format!(
                "fn {notifier} s.bell.notify_waiters(); }} {mark}
                fn start(s: &'static S) {{ tokio::spawn(task(s)); }}
                async fn run(s: &'static S) {{ {run} }}"
            ),
        );
    };
    let (task, warn) = ("s.bell.notified().await;", "//~ warn not listen yet");
    let (stop, ring) = ("stop(s: &S) {", "ring(s: &S) {");
    let accepts = "loop { io().await; tokio::spawn(task(s)); }";
    case(task, stop, accepts, warn);
    case(task, ring, accepts, "");
    case(task, stop, "for _ in 0..2 { tokio::spawn(task(s)); }", "");
    case(task, "stop(s: &S, t: T) { t.abort();", accepts, "");
    case(
        task,
        ring,
        "io().await; start(s); ring(s); io().await;",
        warn,
    );
    case(task, ring, "start(s); io().await; ring(s);", "");
    case(task, ring, "ring(s); start(s);", "");
    case(task, ring, "start(s); loop { ring(s); }", "");
    case(&format!("io().await; {task}"), stop, "", warn);
    case(&format!("ready.send(()).await; {task}"), stop, "", "");

    let tests = "let rung = s.bell.notified(); if !s.open.load(SeqCst) { rung.await; }";
    let sets = |flag: &str| format!("{stop} s.{flag}.store(true, SeqCst);");
    case(tests, &sets("open"), accepts, "");
    case(tests, &sets("other"), accepts, warn);
}

#[test]
fn a_subscription_at_creation_keeps_the_channel_open() {
    let source = |keep: &str, mark: &str| {
        format!(
            "use tokio::sync::watch;
            pub struct Height {{ now: watch::Sender<u8>, keep: Option<watch::Receiver<u8>> }}
            impl Height {{
                pub fn new() -> Height {{ let (now, _) = watch::channel(0); Height {{ keep: {keep}, now }} }}
                pub fn set(&self) {{ let _ = self.now.send(1); }} {mark}
                pub fn get(&self) -> u8 {{ *self.now.subscribe().borrow() }}
            }}"
        )
    };
    crate::marked::check("lost-wakeup", &source("None", "//~ warn"));
    crate::marked::check("lost-wakeup", &source("Some(now.subscribe())", ""));
}

#[test]
fn a_notification_without_any_change_wakes_nobody_for_good() {
    let source = |test: &str, first: &str, other: &str, mark: &str| {
        format!(
            "use std::sync::{{Condvar, Mutex}};
            pub struct Gate {{ open: Mutex<bool>, bell: Condvar, log: Mutex<u8> }}
            impl Gate {{
                pub fn pass(&self) {{
                    let mut open = self.open.lock().unwrap();
                    while {test} {{ open = self.bell.wait(open).unwrap(); }}
                }}
                pub fn ring(&self, alias: &Mutex<bool>) {{ {first} self.bell.notify_all(); }} {mark}
                pub fn other(&self) {{ *self.{other}.lock().unwrap() = Default::default(); }}
            }}"
        )
    };
    let check = |text: String| crate::marked::check("lost-wakeup", &text);
    check(source("!*open", "", "log", "//~ warn nothing changes"));
    check(source("!*open", "", "open", ""));
    check(source(
        "!*open",
        "*alias.lock().unwrap() = true;",
        "log",
        "",
    ));
    check(source("!*open && is_early()", "", "log", ""));
}

#[test]
fn a_lock_of_a_lower_layer_is_not_the_notifiers_state() {
    let wait = "fn a(s: &S) { b(s) } fn b(s: &S) { c(s) } fn c(s: &S) { s.jobs.lock().unwrap().push(1); }
        async fn wait(s: &S) { while s.jobs.lock().unwrap().is_empty() { s.bell.notified().await; } }";
    check("fn ring(s: &S) { a(s); s.bell.notify_waiters(); }", wait);
    check(
        "fn ring(s: &S) { b(s); s.bell.notify_waiters(); }",
        &format!("{wait} //~ warn"),
    );
}

#[test]
fn a_reader_that_waits_for_a_change_sees_no_old_value() {
    crate::marked::check_with_twin("lost-wakeup", "pub struct Flag { level: tokio::sync::watch::Sender<u8> }
impl Flag {
    pub fn new() -> Flag { let (level, _) = tokio::sync::watch::channel(0); Flag { level } }
    pub fn raise(&self) { let _ = self.level.send(1); } //~ warn
    pub async fn follow(&self) { let mut seen = self.level.subscribe(); other::io().await; seen.borrow(); }
}", ("other::io()", "seen.changed()"));
}

#[test]
fn a_pause_that_listens_too_is_no_gap() {
    crate::marked::check_with_twin(
        "lost-wakeup",
        "pub struct S { bell: tokio::sync::Notify }
pub fn ring(s: &S) { s.bell.notify_waiters(); }
pub async fn serve(s: &S) { loop { tokio::select! {
    _ = s.bell.notified() => break, //~ warn
    _ = other::accept() => tokio::select! { _ = other::pause() => {}, _ = other::end() => return },
} } }",
        ("other::end()", "s.bell.notified()"),
    );
}

#[test]
fn a_timed_wait_that_its_caller_repeats_loses_nothing() {
    crate::marked::check_with_twin("lost-wakeup", "use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
pub struct S { open: AtomicBool, bell: tokio::sync::Notify }
pub fn open(s: &S) { s.open.store(true, SeqCst); s.bell.notify_waiters(); }
async fn pause(s: &S) { if !s.open.load(SeqCst) { tokio::time::timeout(other::LIMIT, s.bell.notified()).await; } } //~ warn
pub async fn run(s: &S) { pause(s).await; }", ("pause(s).await;", "loop { pause(s).await; }"));
}
