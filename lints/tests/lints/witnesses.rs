//! The witnesses of findings: their steps, their verdicts and their effect on the level.

use interlock_lints::{Config, Finding, FindingWitness, Level, WitnessVerdict, run, run_witnesses};
use interlock_lockgraph::LockGraph;
use interlock_source::{Edition, Sources, Workspace};

/// Returns the only finding of `lint` before and after the search, and its witness.
#[track_caller]
fn searched(lint: &str, text: &str) -> (Finding, Finding, FindingWitness) {
    let workspace = Workspace::analyse(Sources::of_text("example", Edition::E2021, text));
    let levels = [(lint.to_owned(), Level::Deny)].into();
    let mut report = run(
        &workspace,
        &LockGraph::build(&workspace),
        &Config { levels },
    );
    report.findings.retain(|finding| finding.lint.id == lint);
    let [before] = <[Finding; 1]>::try_from(report.findings.clone()).unwrap();
    let witness = run_witnesses(&workspace, &mut report).remove(&before.fingerprint);
    (before, report.findings.remove(0), witness.unwrap())
}

/// Checks the summary, and each step as "task line: what <- the steps that hold it up".
#[track_caller]
fn check_stuck(lint: &str, text: &str, expected: &[&str]) {
    let (before, after, witness) = searched(lint, text);
    assert_eq!(before, after, "a witness changes nothing about its finding");
    let steps = witness.steps.iter().map(|step| {
        let (task, line) = (
            &witness.tasks[step.task_idx],
            step.place.span.range.start.line,
        );
        let held_by: String = step
            .held_by
            .iter()
            .map(|at| format!(" <- {}", at + 1))
            .collect();
        format!("{task} {line}: {}{held_by}", step.what)
    });
    let lines = [witness.summary()].into_iter().chain(steps);
    let lines: Vec<String> = lines.map(|line| line.replace("example::", "")).collect();
    assert_eq!(lines, expected, "{lines:#?}");
}

#[track_caller]
fn check_lowered(lint: &str, text: &str, reason: &str) {
    let (before, after, witness) = searched(lint, text);
    assert_eq!(
        witness.verdict,
        WitnessVerdict::CannotGetStuck(reason.to_owned())
    );
    assert!(before.level > Level::Note);
    assert_eq!(
        (after.level, after.certainty),
        (Level::Note, before.certainty)
    );
}

const BANK: &str = "use std::sync::{Mutex, MutexGuard, RwLock};
pub struct S { a: Mutex<u8>, b: Mutex<u8>, gate: Mutex<()>, rw: RwLock<u8> }
impl S {";

#[test]
fn two_orders_get_stuck_at_the_call_that_returns_a_guard() {
    let text = "
        fn b(&self) -> MutexGuard<'_, u8> { self.b.lock().unwrap() }
        pub fn forth(&self) { let _a = self.a.lock(); let _b = self.b(); work(); }
        pub fn back(&self) { let _b = self.b(); let _a = self.a.lock(); } }";
    let expected = [
        "gets stuck if the threads or tasks run at once on the same objects",
        "forth 5: locks `S::a`",
        "back 6: locks `S::b`",
        "forth 5: waits to lock `S::b` <- 2",
        "back 6: waits to lock `S::a` <- 1",
    ];
    check_stuck("lock-order-inversion", &format!("{BANK}{text}"), &expected);
}

#[test]
fn a_writer_stands_between_two_readers_of_a_cycle() {
    let text = "
        pub fn forth(&self) { let _a = self.a.lock(); let _r = self.rw.read(); }
        pub fn back(&self) { let _r = self.rw.read(); let _a = self.a.lock(); }
        pub fn set(&self) { let _w = self.rw.write(); } }";
    let expected = [
        "gets stuck if the threads or tasks run at once on the same objects",
        "forth 4: locks `S::a`",
        "back 5: read-locks `S::rw`",
        "back 5: waits to lock `S::a` <- 1",
        "set 6: waits to write-lock `S::rw` <- 2",
        "forth 4: waits to read-lock `S::rw` <- 4",
    ];
    check_stuck("lock-order-inversion", &format!("{BANK}{text}"), &expected);
}

/// Returns the locks in the witness of the cycle of `a` and `b`, if `back` takes `gate` of the given
/// object between them.
fn locks_with_gate_of(object: &str) -> Vec<String> {
    let text = format!(
        "{BANK}
        pub fn forth(&self) {{ let _a = self.a.lock(); self.take_b(); }}
        fn take_b(&self) {{ let _g = self.gate.lock(); let _b = self.b.lock(); }}
        pub fn back(&self, other: &S) {{ let _b = self.b.lock(); self.take_a(other); }}
        fn take_a(&self, other: &S) {{ let _g = {object}.gate.lock(); let _a = self.a.lock(); }} }}"
    );
    let (_, _, witness) = searched("lock-order-inversion", &text);
    assert_eq!(witness.verdict, WitnessVerdict::Stuck);
    let name = |what: &str| what.rsplit("::").next().unwrap().replace('`', "");
    witness.steps.iter().map(|step| name(&step.what)).collect()
}

#[test]
fn a_callees_guard_counts_only_if_both_tasks_mean_one_object() {
    assert_eq!(locks_with_gate_of("self"), ["a", "gate", "b", "b", "gate"]);
    assert_eq!(locks_with_gate_of("other"), ["a", "b", "b", "a"]);
}

#[test]
fn two_objects_are_locked_by_two_callers() {
    let text = "use std::sync::Mutex; pub struct Account { sum: Mutex<u8> }
        pub fn pay(from: &Account, to: &Account) { let _f = from.sum.lock();
            let _t = to.sum.lock(); }";
    let expected = [
        "gets stuck if two callers pass the same two objects in opposite orders",
        "pay 2: locks `Account::sum of x`",
        "pay (2) 2: locks `Account::sum of y`",
        "pay 3: waits to lock `Account::sum of y` <- 2",
        "pay (2) 3: waits to lock `Account::sum of x` <- 1",
    ];
    check_stuck("lock-order-inversion", text, &expected);
}

#[test]
fn a_second_read_queues_behind_a_writer() {
    let text = "
        pub fn get(&self) { let _r = self.rw.read(); self.len(); }
        fn len(&self) { let _r = self.rw.read(); }
        pub fn set(&self) { let _w = self.rw.write(); } }";
    let expected = [
        "gets stuck if the threads or tasks run at once on the same objects",
        "get 4: read-locks `S::rw`",
        "set 6: waits to write-lock `S::rw` <- 1",
        "get 5: waits to read-lock `S::rw` <- 2",
    ];
    check_stuck("recursive-read", &format!("{BANK}{text}"), &expected);
}

#[test]
fn a_removal_waits_for_the_shard_of_the_iterator() {
    let text = "pub fn sweep(map: &dashmap::DashMap<u8, u8>) {
        for entry in map.iter() {
            map.remove(entry.key()); } }";
    let expected = [
        "gets stuck if the keys are in one shard of `sweep::map`",
        "sweep 2: read-locks a shard of `sweep::map` in `iter`",
        "sweep 3: waits to write-lock a shard of `sweep::map` in `remove` <- 1",
    ];
    check_stuck("dashmap-mutation-in-iteration", text, &expected);
}

#[test]
fn a_suspended_holder_lacks_the_thread_that_its_waiter_blocks() {
    let text = "
        pub async fn hold(&self) { let _a = self.a.lock();
            tokio::task::yield_now().await; }
        pub async fn get(&self) { let _a = self.a.lock(); } }";
    let expected = [
        "gets stuck if both tasks need the same worker thread, and the threads or tasks run at once on the same objects",
        "hold 4: locks `S::a`",
        "hold 5: is suspended with the guard",
        "get 6: waits to lock `S::a` <- 1",
        "hold 5: cannot go on: its thread is blocked <- 3",
    ];
    check_stuck("guard-across-await", &format!("{BANK}{text}"), &expected);
}

#[test]
fn a_send_under_a_guard_waits_for_a_receiver_that_needs_it() {
    let text = "static STATE: std::sync::Mutex<u8> = std::sync::Mutex::new(0);
        pub fn run() { let (tx, rx) = std::sync::mpsc::sync_channel(16);
            std::thread::spawn(move || for _ in rx {
                let _s = STATE.lock(); });
            loop { let _s = STATE.lock();
                tx.send(1); } }";
    let expected = [
        "gets stuck if `tx` is full (capacity 16), and both sides lock the same object",
        "run 5: locks `STATE`",
        "run 6: waits for room in `tx` <- 3",
        "run (2) 4: waits to lock `STATE` <- 1",
    ];
    check_stuck("guard-held-over-blocking-wait", text, &expected);
}

#[test]
fn a_notification_falls_between_the_check_and_the_wait() {
    let text = "use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
        pub struct Latch { open: AtomicBool, bell: tokio::sync::Notify }
        impl Latch { pub async fn wait(&self) { if !self.open.load(SeqCst) {
            self.bell.notified().await; } }
        pub fn open(&self) { self.open.store(true, SeqCst); self.bell.notify_waiters(); } }";
    let expected = [
        "gets stuck if no later notification follows, and the condition at src/lib.rs:3 takes this branch",
        "wait 3: finds that it has to wait",
        "open 5: has changed the condition that the waiter checks",
        "open 5: notifies, but nobody listens",
        "wait 4: waits for a notification <- 3",
    ];
    check_stuck("lost-wakeup", text, &expected);
}

#[test]
fn a_holder_on_a_thread_of_its_own_is_neither_shown_stuck_nor_lowered() {
    let text = "static A: std::sync::Mutex<u8> = std::sync::Mutex::new(0);
        async fn hold() { let _a = A.lock(); net::answer().await; }
        pub async fn get() { let _a = A.lock(); }
        pub fn start() { std::thread::spawn(|| futures::executor::block_on(hold())); }";
    let (before, after, witness) = searched("guard-across-await", text);
    assert!(
        witness
            .summary()
            .starts_with("not searched: the task with the guard, or")
    );
    assert_eq!(before, after);
}

/// A task that holds an async mutex, and then runs `code`, in which `s.get()` locks it again.
fn relocking(code: &str) -> String {
    format!(
        "pub struct S {{ m: tokio::sync::Mutex<u8> }}
        impl S {{ async fn get(&self) {{ let _m = self.m.lock().await; }} }}
        pub async fn run(s: &S, stop: &tokio::sync::Notify, d: std::time::Duration) {{
            let _m = s.m.lock().await; {code} }}"
    )
}

const AGAINST_TIMER: &str = "tokio::select! { _ = s.get() => {} _ = tokio::time::sleep(d) => {} }";

#[test]
fn a_lock_that_is_raced_against_a_timer_cannot_get_stuck() {
    let reason = "the wait of `run` has a time limit";
    check_lowered("reentrant-lock", &relocking(AGAINST_TIMER), reason);
}

#[test]
fn a_timer_that_may_not_end_the_wait_lowers_nothing() {
    let select = |future: &str, rival: &str| {
        format!("tokio::select! {{ _ = {future} => {{}} _ = {rival} => {{}} }}")
    };
    let sleep = "tokio::time::sleep(d)";
    for code in [
        format!("loop {{ {AGAINST_TIMER} }}"),
        format!("async fn both(s: &S) {{ {AGAINST_TIMER} s.get().await }} both(s).await"),
        format!(
            "async fn b(s: &S) {{ futures::executor::block_on(s.get()) }} {}",
            select("b(s)", sleep)
        ),
        "tokio::time::timeout(d, net::send(s.get().await)).await;".to_owned(),
        select("net::send(s.get().await)", sleep),
        select("s.get()", "stop.notified()"),
        select("s.get()", "dev::sleep(d)"),
        select("s.get()", "tokio::time::sleep(d), if on"),
        select("s.get()", "tokio::time::sleep(Duration::MAX)"),
    ] {
        let (before, after, witness) = searched("reentrant-lock", &relocking(&code));
        assert_eq!(
            (witness.verdict, after),
            (WitnessVerdict::Stuck, before),
            "{code}"
        );
    }
}

#[test]
fn a_wait_in_a_select_is_stuck_only_if_no_other_branch_ends_it() {
    let text = relocking(&format!("for _ in 0..3 {{ {AGAINST_TIMER} }}"));
    let summary = searched("reentrant-lock", &text).2.summary();
    assert_eq!(
        summary,
        "gets stuck if no other branch of the `select!` ends the wait"
    );
}

#[test]
fn a_helper_that_locks_its_parameter_is_shown_by_its_callers() {
    let text = "
        pub fn get(&self) { let _a = rd(&self.rw);
            rd(&self.rw); }
        pub fn set(&self) { let _w = wr(&self.rw); } }
        fn rd<X>(m: &RwLock<X>) -> std::sync::RwLockReadGuard<X> { m.read().unwrap() }
        fn wr<X>(m: &RwLock<X>) -> std::sync::RwLockWriteGuard<X> { m.write().unwrap() }";
    let expected = [
        "gets stuck if the threads or tasks run at once on the same objects",
        "get 4: read-locks `S::rw`",
        "set 6: waits to write-lock `S::rw` <- 1",
        "get 5: waits to read-lock `S::rw` <- 2",
    ];
    check_stuck("recursive-read", &format!("{BANK}{text}"), &expected);
}

#[test]
fn a_finding_with_further_places_is_not_lowered_by_its_first() {
    let endless = "tokio::select! { _ = s.get() => {} _ = std::future::pending::<()>() => {} }";
    let text = relocking(&format!("{AGAINST_TIMER}\n{endless}"));
    let (before, after, witness) = searched("reentrant-lock", &text);
    assert!(
        matches!(witness.verdict, WitnessVerdict::NotSearched(_)),
        "{witness:?}"
    );
    assert_eq!(before, after);
}

/// Returns a cycle of `n_locks` statics.
fn ring(n_locks: usize) -> String {
    let link = |at: usize| {
        format!(
            "static L{at}: std::sync::Mutex<u8> = std::sync::Mutex::new(0);
            pub fn f{at}() {{ let _a = L{at}.lock(); let _b = L{}.lock(); }}\n",
            (at + 1) % n_locks
        )
    };
    (0..n_locks).map(link).collect()
}

#[test]
fn a_long_cycle_is_cut_off_or_refused_and_keeps_its_level() {
    let verdict = |n_locks: usize| {
        let (before, after, witness) = searched("lock-order-inversion", &ring(n_locks));
        assert_eq!(before, after);
        witness.summary()
    };
    assert_eq!(
        verdict(5),
        "gets stuck if the threads or tasks run at once on the same objects"
    );
    assert_eq!(
        verdict(12),
        "the search stopped at its limit of 50000 states"
    );
    assert_eq!(
        verdict(13),
        "not searched: the cycle has more than 12 tasks"
    );
}
