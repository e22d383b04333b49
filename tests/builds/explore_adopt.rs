//! Tests of the accepted results and saved schedules of `test --explore`, and of its CI recipes.

use super::harness::{Run, Scratch};
use super::support::recipe::{bash, command, recipe, step, value};

const ACCEPTED: &str = "interlock-accepted.toml";
const REGRESSIONS: &str = "interlock-regressions.toml";

/// A file called `fixed` fixes the race, which saves a build.
const RACE: &str = r#"
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
pub fn count_twice(is_atomic: bool) -> u32 {
    let count = AtomicU32::new(0);
    let add = || if is_atomic { count.fetch_add(1, SeqCst); } else { count.store(count.load(SeqCst) + 1, SeqCst) };
    std::thread::scope(|scope| { scope.spawn(add); add() });
    count.into_inner()
}
#[test] fn race() { assert_eq!(count_twice(std::path::Path::new("fixed").exists()), 2); }
#[test] fn sound() { assert_eq!(count_twice(true), 2); }
"#;

/// Only the recorded run sees both orders, and one of them is in a test.
const INVERSION: &str = "
use std::sync::{Arc, Mutex, mpsc};
#[derive(Default)] pub struct Shop { pub stock: Mutex<u32>, pub till: Mutex<u32> }
impl Shop {
    pub fn restock(&self) {
        let mut stock = self.stock.lock().unwrap();
        *stock += *self.till.lock().unwrap();
    }
}
#[test] fn inverted() {
    let shop = Arc::new(Shop::default());
    let (other, (done, wait)) = (shop.clone(), mpsc::channel());
    std::thread::spawn(move || done.send(other.restock()));
    wait.recv().unwrap();
    let till = shop.till.lock().unwrap();
    assert_eq!(*till, *shop.stock.lock().unwrap());
}
";

const ODD_HARNESS: &str = r#"
fn main() {
    let has = |flag: &str| std::env::args().any(|arg| arg == flag);
    assert!(has("--list"), "fails on purpose");
    if !has("--ignored") { println!("<b>1+1=2</b> | it's \"$odd\": test"); }
}
"#;

fn explore(scratch: &Scratch, arguments: &[&str]) -> Run {
    scratch.run(&[&["test", "--explore", "--executions=60"], arguments].concat())
}

/// Runs one execution of each test, which is too few to find the race or to pass.
fn explore_once(scratch: &Scratch, arguments: &[&str]) -> Run {
    scratch.run(&[&["test", "--explore", "--executions=1"], arguments].concat())
}

fn entries(scratch: &Scratch, file: &str) -> Vec<String> {
    let text = scratch.read(file);
    text.lines()
        .filter(|line| line.starts_with('"'))
        .map(str::to_owned)
        .collect()
}

/// Runs the first printed command that contains `flag`, in a shell.
fn paste(scratch: &Scratch, run: &Run, flag: &str) -> Run {
    let mut lines = run.err.lines().chain(run.out.lines());
    let line = lines
        .find(|line| line.contains(flag) && !line.starts_with("==>"))
        .unwrap();
    let (_, arguments) = line.split_once("cargo interlock ").unwrap();
    bash(scratch, &format!("cargo-interlock {arguments}"))
}

#[test]
fn only_new_results_fail_and_failed_schedules_come_first() {
    let scratch = Scratch::with_warm_target("explore-accept");
    scratch.package(RACE);
    explore_once(&scratch, &["--accept"]).assert_exit(0, "with 2 tests");
    explore_once(&scratch, &[]).assert_exit(0, "2 accepted");
    explore(&scratch, &[])
        .assert_exit(1, "accepted as `not-explored`, but now it fails")
        .assert_exit(1, "now passing: sample/lib::sound");

    let saved = scratch.read(REGRESSIONS);
    let again = explore_once(&scratch, &["--seed=9", "--verbose"]);
    again
        .assert_exit(1, "1 failed")
        .assert_exit(1, "tried first");
    assert!(
        !again.out.contains("`cargo test` may fail"),
        "{}",
        again.out
    );
    explore(&scratch, &["--accept", "race"]).assert_exit(0, "1 accepted");
    assert_eq!(scratch.read(REGRESSIONS), saved);
    // Users commit fingerprints, so these must never change.
    assert_eq!(
        entries(&scratch, ACCEPTED),
        [
            r#""sample/lib::race" = ["fails #25466fbb", "races #b68ebdf3", "races #e1a58156"]"#,
            r#""sample/lib::sound" = ["not-explored"]"#
        ]
    );

    // The lines move, a test is renamed, one target is deleted, and another is not built.
    scratch.package(&format!("\n\n{}", RACE.replace("sound", "renamed")));
    scratch.write("examples/demo.rs", "fn main() {}");
    let unbuilt = r#""sample/example/demo::t" = ["hangs"]"#;
    let more = format!("{unbuilt}\n'sample/test/old::t' = ['fails']\n");
    scratch.write(ACCEPTED, scratch.read(ACCEPTED) + &more);
    explore(&scratch, &[])
        .assert_exit(0, "1 accepted")
        .assert_exit(0, "now gone: sample/lib::sound, sample/test/old::t\n");
    explore(&scratch, &["--accept", "renamed"]).assert_exit(0, "nothing new");

    scratch.write("fixed", "");
    std::thread::scope(|scope| {
        for shard in ["--shard=0/2", "--shard=1/2"] {
            let scratch = &scratch;
            scope.spawn(move || {
                explore(scratch, &["--accept", shard]).assert_exit(0, "0 failed");
            });
        }
    });
    assert_eq!(entries(&scratch, ACCEPTED), [unbuilt]);
    assert_eq!(scratch.read(REGRESSIONS), saved);

    std::fs::remove_file(scratch.0.join("fixed")).unwrap();
    check_unusable_files(&scratch);
}

/// Files switch on the bugs of `known` and `new`. Each bug needs one switch between two threads.
const TWO_BUGS: &str = r#"
use std::sync::{atomic::{AtomicU32, Ordering::SeqCst}, mpsc};
use std::{thread::{scope, sleep, spawn}, time::Duration};
fn has(file: &str) -> bool { std::path::Path::new(file).exists() }
fn loses_an_update(bug: &str) -> bool {
    let (count, is_on) = (AtomicU32::new(0), has(bug));
    let add = || count.store(count.load(SeqCst) + 1, SeqCst);
    scope(|scope| { scope.spawn(add); add() });
    is_on && count.into_inner() == 1
}
fn work() {
    let ((_first, requests), (_second, replies)) = (mpsc::channel::<()>(), mpsc::channel::<()>());
    if loses_an_update("known") { requests.recv().unwrap(); }
    if loses_an_update("new") { replies.recv().unwrap(); }
}
#[test] fn joins() { spawn(work).join().unwrap(); }
#[test] fn scoped() { scope(|scope| { scope.spawn(work); }); }
#[test] fn asserts() {
    assert!(!loses_an_update("known"));
    assert!(!loses_an_update("new"));
}
#[test] fn polls() {
    let (is_early, is_late) = (loses_an_update("known"), loses_an_update("new"));
    while is_early { sleep(Duration::from_millis(10)); }
    while is_late { sleep(Duration::from_millis(25)); }
}
#[test] fn dies() {
    let (sender, replies) = mpsc::channel();
    let own = sender.clone();
    spawn(move || {
        assert!(!loses_an_update("new"));
        if !loses_an_update("known") { own.send(()).unwrap() }
    });
    replies.recv().unwrap();
}
#[test] fn exits() {
    if loses_an_update("known") { std::process::exit(1) }
    if loses_an_update("new") { std::process::exit(2) }
}
#[test] fn fails_at_first() {
    assert!(!loses_an_update("new"));
    assert!(!has("known"));
}
"#;

/// Both lost updates end in one assertion, with one message.
const TWO_RACES: &str = r#"
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
fn hit(hits: &AtomicU32, is_racy: bool) {
    if is_racy { hits.store(hits.load(SeqCst) + 1, SeqCst) } else { hits.fetch_add(1, SeqCst); }
}
fn pay(paid: &AtomicU32, is_racy: bool) {
    if is_racy { paid.store(paid.load(SeqCst) + 1, SeqCst) } else { paid.fetch_add(1, SeqCst); }
}
#[test] fn totals() {
    let [known, new] = [true, false];
    let (hits, paid) = (AtomicU32::new(0), AtomicU32::new(0));
    let serve = || { hit(&hits, known); pay(&paid, new) };
    std::thread::scope(|scope| { scope.spawn(serve); serve() });
    assert!(hits.into_inner() + paid.into_inner() == 4);
}
"#;

#[test]
fn an_accepted_race_hides_no_other_in_its_assertion() {
    let scratch = Scratch::with_warm_target("explore-accept-one-of-two-races");
    scratch.package(TWO_RACES);
    let explore = |more: &[&str]| scratch.run(&[&["test", "--explore"], more].concat());
    explore(&["--accept"]).assert_exit(0, "1 accepted");
    let with_one_race = scratch.read(ACCEPTED);
    scratch.package(&format!("\n\n{TWO_RACES}"));
    explore(&["--seed=1"]).assert_exit(0, "1 accepted");

    scratch.package(&TWO_RACES.replace("[true, false]", "[true, true]"));
    explore(&[])
        .assert_exit(1, "between `paid.load(SeqCst)`")
        .assert_exit(1, "but now it races in another place");
    explore(&["--accept"]).assert_exit(0, "1 accepted");
    explore(&["--seed=2"]).assert_exit(0, "1 accepted");

    // An older file lists no race.
    let (without_race, _) = with_one_race.split_once(", \"races").unwrap();
    scratch.write(ACCEPTED, format!("{without_race}]\n"));
    explore(&[]).assert_exit(0, "1 accepted");
}

/// The first lost update is there from the start.
const SERVER: &str = r#"
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
#[derive(Default)] struct Server { hits: AtomicU32, paid: AtomicU32, price: AtomicU32 }
impl Server {
    fn serve(&self) {
        let hits = self.hits.load(SeqCst);
        self.hits.store(hits + 1, SeqCst);
        self.paid.fetch_add(1, SeqCst);
    }
    fn set_price(&self) { self.price.store(1, SeqCst) }
    fn has_price(&self) -> bool { self.price.load(SeqCst) == 1 }
}
#[test] fn totals() {
    let server = Server::default();
    server.set_price();
    let has_price = std::thread::scope(|scope| {
        let other = scope.spawn(|| { server.serve(); server.has_price() });
        server.serve();
        other.join().unwrap()
    });
    assert!(has_price && server.hits.into_inner() + server.paid.into_inner() == 4);
}
"#;

#[test]
fn an_accepted_race_survives_an_edit_of_its_function_but_hides_no_new_one() {
    let scratch = Scratch::with_warm_target("explore-accept-edited-race");
    let explore = |source: &str, more: &[&str]| {
        let _ = std::fs::remove_file(scratch.0.join(REGRESSIONS));
        scratch.package(source);
        scratch.run(&[&["test", "--explore"], more].concat())
    };
    let edited = |old: &str, new: &str| SERVER.replace(old, new);
    let payment = "self.paid.fetch_add(1, SeqCst);";
    let lost_payment = edited(
        payment,
        "self.paid.store(self.paid.load(SeqCst) + 1, SeqCst);",
    );
    explore(SERVER, &["--accept"]).assert_exit(0, "1 accepted");
    let logged = edited(payment, &format!("println!(\"paying\");\n{payment}"));
    explore(&logged, &["--seed=1"]).assert_exit(0, "accepted (fails)");
    explore(&logged, &["--executions=10"]).assert_exit(0, "(fails, in only 10 executions");
    explore(&logged, &["--steps=30000"]).assert_exit(0, "not traced to a listed race)");

    explore(&lost_payment, &[]).assert_exit(1, "between `self.paid.load(SeqCst)`");
    // This race interrupts no update.
    let late_price = edited("    server.set_price();\n", "").replace(
        "        server.serve();",
        "server.set_price(); server.serve();",
    );
    explore(&late_price, &[]).assert_exit(1, "but now it races in another place");
    explore(&late_price, &["--accept"]).assert_exit(0, "1 accepted");
    explore(&late_price, &["--seed=2"]).assert_exit(0, "accepted (fails)");
}

#[test]
fn an_accepted_race_hides_none_of_a_new_caller() {
    let source = "use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
    fn bump(count: &AtomicU32) { count.store(count.load(SeqCst) + 1, SeqCst) }
    fn serve(hits: &AtomicU32, paid: &AtomicU32) {
        bump(hits);
        paid.fetch_add(1, SeqCst);
    }
    #[test] fn totals() {
        let (hits, paid) = (AtomicU32::new(0), AtomicU32::new(0));
        std::thread::scope(|scope| for _ in 0..2 { scope.spawn(|| serve(&hits, &paid)); });
        assert!(hits.into_inner() + paid.into_inner() == 4);
    }";
    let changed = source.replace("paid.fetch_add(1, SeqCst)", "bump(paid)");
    check_new_race("explore-accept-new-caller", source, &changed);
}

#[test]
fn an_accepted_race_hides_none_of_a_caller_that_loses_its_lock() {
    let source = "use std::sync::{RwLock, atomic::{AtomicU32, Ordering::SeqCst}};
    fn guard(lock: &RwLock<()>) -> impl Sized + '_ {
        lock.write().unwrap()
    }
    fn bump(count: &AtomicU32) { count.store(count.load(SeqCst) + 1, SeqCst) }
    fn serve(hits: &AtomicU32, paid: &AtomicU32, till: &RwLock<()>) {
        bump(hits);
        let _guard = guard(till);
        bump(paid);
    }
    #[test] fn totals() {
        let (hits, paid, till) = Default::default();
        std::thread::scope(|scope| for _ in 0..2 { scope.spawn(|| serve(&hits, &paid, &till)); });
        assert!(hits.into_inner() + paid.into_inner() == 4);
    }";
    let changed = source.replace("lock.write()", "lock.read()");
    check_new_race("explore-accept-lost-lock", source, &changed);
}

#[test]
fn an_accepted_race_hides_no_new_interruption_of_its_update() {
    let source = "use std::sync::{Mutex, atomic::{AtomicU32, Ordering::SeqCst}};
    fn hit(hits: &AtomicU32, lock: &Mutex<()>) {
        let _guard = lock.lock().unwrap();
        hits.store(hits.load(SeqCst) + 1, SeqCst)
    }
    fn import(hits: &AtomicU32, lock: &Mutex<()>) {
        let _held = lock.lock().unwrap();
        hits.fetch_add(100, SeqCst);
    }
    #[test] fn totals() {
        let (hits, lock) = Default::default();
        std::thread::scope(|scope| {
            scope.spawn(|| hit(&hits, &lock));
            scope.spawn(|| hits.fetch_add(1, SeqCst));
            scope.spawn(|| import(&hits, &lock));
        });
        assert_eq!(hits.into_inner(), 102);
    }";
    let changed = source.replace("let _held = lock.lock().unwrap();", "let _ = lock;");
    check_new_race("explore-accept-new-writer", source, &changed);
}

#[test]
fn an_accepted_race_hides_none_that_a_data_file_opens() {
    let scratch = Scratch::with_warm_target("explore-accept-unlisted-race");
    scratch.package(&TWO_RACES.replace("false]", "std::path::Path::new(\"rare\").exists()]"));
    let explore = |flag: &str| scratch.run(&["test", "--explore", flag]);
    explore("--accept").assert_exit(0, "1 accepted");
    scratch.write("rare", "");
    explore("--seed=1")
        .assert_exit(1, "between `paid.load(SeqCst)`")
        .assert_exit(1, "the entry `races` without a number accepts all");

    let listed = scratch.read(ACCEPTED);
    let (without_race, _) = listed.split_once(", \"races").unwrap();
    let all_races = format!("{without_race}, \"races\"]\n");
    scratch.write(ACCEPTED, &all_races);
    explore("--seed=1").assert_exit(0, "accepted (fails)");
    explore("--accept").assert_exit(0, "nothing new");
    assert_eq!(scratch.read(ACCEPTED), all_races);
}

#[test]
fn many_accepted_orders_hide_no_further_one() {
    let source = "use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
    fn start(up: &[AtomicBool; 6]) -> Option<usize> {
        up[5].store(true, SeqCst);
        std::thread::scope(|scope| {
            scope.spawn(|| up[0].store(true, SeqCst));
            scope.spawn(|| up[1].store(true, SeqCst));
            scope.spawn(|| up[2].store(true, SeqCst));
            scope.spawn(|| up[3].store(true, SeqCst));
            scope.spawn(|| up[4].store(true, SeqCst));
            for _ in 0..5 { std::thread::yield_now() }
            up.iter().position(|it| !it.load(SeqCst))
        })
    }
    #[test] fn starts() { assert_eq!(start(&Default::default()), None) }";
    let (last, first) = ("up[5].store(true, SeqCst)", "scope.spawn(|| up[0]");
    let changed = (source.replace(&format!("{last};"), ""))
        .replace(first, &format!("scope.spawn(|| {last});\n{first}"));
    check_new_race("explore-accept-many-orders", source, &changed);
}

#[test]
fn an_accepted_order_hides_no_other_in_its_assertion() {
    let source = "use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
    fn start(is_open: &AtomicBool, is_warm: &AtomicBool) -> bool {
        is_warm.store(true, SeqCst);
        std::thread::scope(|scope| {
            scope.spawn(|| is_open.store(true, SeqCst));
            std::thread::yield_now();
            let was_open = is_open.load(SeqCst);
            was_open && is_warm.load(SeqCst)
        })
    }
    #[test] fn starts() { assert!(start(&false.into(), &false.into())) }";
    let (warm, pause) = ("is_warm.store(true, SeqCst)", "std::thread::yield_now();");
    let changed = (source.replace(&format!("{warm};"), ""))
        .replace(pause, &format!("scope.spawn(|| {warm});\n{pause}"));
    check_new_race("explore-accept-new-order", source, &changed);
}

/// Checks that a test's accepted race covers it at any seed and after a harmless edit, but not once it has another.
fn check_new_race(name: &str, source: &str, changed: &str) {
    let scratch = Scratch::with_warm_target(name);
    let explore = |source: &str, flag: &str| {
        let _ = std::fs::remove_file(scratch.0.join(REGRESSIONS));
        scratch.package(source);
        scratch.run(&["test", "--explore", flag])
    };
    explore(source, "--accept").assert_exit(0, "1 accepted");
    let logged = source.replacen("{\n", "{\nprintln!();\n", 1);
    explore(&logged, "--seed=1").assert_exit(0, "accepted (fails)");
    explore(changed, "--seed=1").assert_exit(1, "but now it races in another place");
    explore(changed, "--accept").assert_exit(0, "1 accepted");
    explore(changed, "--seed=2").assert_exit(0, "accepted (fails)");
}

#[test]
fn a_test_that_always_fails_hides_no_schedule_that_never_ends() {
    let source = "use std::{sync::atomic::{AtomicU32, Ordering::SeqCst}, thread};
    #[test] fn counts() {
        let n = AtomicU32::new(0);
        thread::scope(|scope| for _ in 0..2 { scope.spawn(|| n.fetch_add(1, SeqCst)); });
        while n.load(SeqCst) != 2 { thread::yield_now() }
        assert_eq!(n.load(SeqCst), 3);
    }";
    let scratch = Scratch::with_warm_target("explore-accept-always-failing");
    let explore = |more: &[&str]| scratch.run(&[&["test", "--explore"], more].concat());
    scratch.package(source);
    explore(&["--accept"]).assert_exit(0, "accepted (fails)");
    scratch.package(&source.replace("fetch_add(1,", "store(n.load(SeqCst) + 1,"));
    explore(&[]).assert_exit(4, "it keeps running, and may never end");
}

#[test]
fn an_accepted_failure_hides_no_other() {
    let scratch = Scratch::with_warm_target("explore-accept-one-of-two");
    scratch.package(TWO_BUGS).write("known", "");
    let explore =
        |more: &[&str]| scratch.run(&[&["test", "--explore", "--pairs=0"], more].concat());
    explore(&["--accept"]).assert_exit(0, "7 accepted");
    scratch.package(&format!("\n\n{TWO_BUGS}"));
    explore(&["--seed=1"]).assert_exit(0, "7 accepted");

    scratch.write("new", "");
    explore(&[])
        .assert_exit(1, "7 failed")
        .assert_exit(1, "a message on `work::replies`")
        .assert_exit(
            1,
            "joins is accepted as `hangs`, but now it hangs in another place",
        );

    for file in [ACCEPTED, REGRESSIONS] {
        std::fs::remove_file(scratch.0.join(file)).unwrap();
    }
    explore(&["--accept"]).assert_exit(0, "7 accepted");
    explore(&["--seed=2"]).assert_exit(0, "7 accepted");

    // Such an entry excuses no lack of a verdict.
    explore(&["--executions=1", "asserts"]).assert_exit(4, "1 not explored");
    explore(&["--executions=1", "asserts", "--accept"]).assert_exit(0, "1 accepted");
    explore(&["--executions=1", "asserts"]).assert_exit(0, "1 accepted");
}

/// Each test fails in one way without the file `new`, and with it in another that prints no new panic.
const SILENT_ENDS: &str = r#"
fn is_new() -> bool { std::path::Path::new("new").exists() }
fn survives_a_panic() { std::thread::spawn(|| panic!("expected")).join().unwrap_err(); }
struct AtExit(fn());
impl Drop for AtExit { fn drop(&mut self) { self.0() } }
thread_local! {
    static PANICS: AtExit = AtExit(survives_a_panic);
    static HANGS: AtExit = AtExit(|| { let lock = std::sync::Mutex::new(()); drop((lock.lock(), lock.lock())) });
}
#[test] fn exits() {
    survives_a_panic();
    if is_new() { std::process::exit(101) }
    panic!("known");
}
#[test] fn resumes() {
    std::panic::catch_unwind(|| panic!("expected")).unwrap_err();
    if is_new() { std::panic::resume_unwind(Box::new(1)) }
    panic!("known");
}
#[test] fn errs_before_a_panic() -> Result<(), &'static str> {
    PANICS.with(|_| ());
    Err(if is_new() { "lost" } else { "known" })
}
#[test] fn errs_before_a_hang() -> Result<(), &'static str> {
    HANGS.with(|_| ());
    if is_new() { Err("lost") } else { Ok(()) }
}
#[test] fn resumes_in_place_of_an_error() -> Result<(), &'static str> {
    let panic = std::thread::spawn(|| panic!("expected")).join().unwrap_err();
    if is_new() { std::panic::resume_unwind(panic) }
    Err("known")
}
#[test] fn has_a_silent_hook() {
    std::panic::set_hook(Box::new(|_| ()));
    assert!(!is_new());
    panic!("known");
}
"#;

#[test]
fn an_accepted_failure_hides_none_that_prints_no_new_panic() {
    let scratch = Scratch::with_warm_target("explore-accept-silent-ends");
    scratch.package(SILENT_ENDS);
    let explore =
        |more: &[&str]| scratch.run(&[&["test", "--explore", "--pairs=0"], more].concat());
    explore(&["--accept"]).assert_exit(0, "6 accepted");
    explore(&["--seed=1"]).assert_exit(0, "6 accepted");
    scratch.write("new", "");
    explore(&[]).assert_exit(1, "6 failed");
}

/// Two tests that use one slot disturb each other.
const SLOTS: &str = r#"
static SLOTS: std::sync::Mutex<[u8; 4]> = std::sync::Mutex::new([0; 4]);
fn keeps(slot: usize, value: u8) {
    SLOTS.lock().unwrap()[slot] = value;
    let found = SLOTS.lock().unwrap()[slot];
    assert_eq!(found, value);
}
#[test] fn slot_a() { keeps(0, 1) }
#[test] fn slot_b() { keeps(0, 2) }
#[test] fn slot_c() { keeps(1, 3); work() }
#[test] fn slot_d() { keeps(if has("careless") { 1 } else { 2 }, 4) }
"#;

/// With the file `new`, one more assertion fails, and only while both tests run.
const PAIR_WITH_TWO_BUGS: &str = r#"
use std::sync::atomic::{AtomicU8, Ordering::SeqCst};
static SLOT: AtomicU8 = AtomicU8::new(0);
static N_USERS: AtomicU8 = AtomicU8::new(0);
fn keeps(value: u8) {
    SLOT.store(value, SeqCst);
    assert_eq!(SLOT.load(SeqCst), value);
    let n_others = N_USERS.fetch_add(1, SeqCst);
    N_USERS.fetch_sub(1, SeqCst);
    assert!(n_others == 0 || !std::path::Path::new("new").exists(), "crowded");
}
#[test] fn one() { keeps(1) }
#[test] fn two() { keeps(2) }
"#;

#[test]
fn an_accepted_pair_is_searched_for_other_failures() {
    let scratch = Scratch::with_warm_target("explore-accept-pair-twice");
    scratch.package(PAIR_WITH_TWO_BUGS);
    let explore = |flag: &str| scratch.run(&["test", "--explore", flag]);
    explore("--accept").assert_exit(0, "1 accepted");
    explore("--seed=1").assert_exit(0, "1 accepted");
    scratch.write("new", "");
    explore("--seed=1").assert_exit(1, "crowded");
}

#[test]
fn an_accepted_test_or_pair_hides_no_other_pair() {
    let scratch = Scratch::with_warm_target("explore-accept-pairs");
    (scratch.package(&format!("{TWO_BUGS}{SLOTS}"))).write("known", "");
    let explore = |flag: &str| scratch.run(&["test", "--explore", "slot_", flag]);
    explore("--accept").assert_exit(0, "; 2 pairs tried; 4 pairs left");
    explore("--seed=1").assert_exit(0, "2 accepted");
    scratch.write("careless", "");
    explore("--seed=1").assert_exit(1, "slot_c + slot_d ... FAILED");

    let old = r#"tests = { "sample/lib::slot_c" = ["hangs"], "sample/lib::slot_a + slot_b" = ["fails"] }"#;
    scratch.write(ACCEPTED, format!("version = 1\n{old}"));
    std::fs::remove_file(scratch.0.join(REGRESSIONS)).unwrap();
    explore("--seed=1").assert_exit(1, "slot_c + slot_d ... FAILED");
}

fn check_unusable_files(scratch: &Scratch) {
    scratch.write(REGRESSIONS, "version = 2\n");
    explore(scratch, &["race"]).assert_exit(1, "has version 2");
    assert_eq!(scratch.read(REGRESSIONS), "version = 2\n");
    scratch.write(ACCEPTED, "version = 1\n=======\n");
    explore(scratch, &[]).assert_exit(2, "accepted.toml:2: an unresolved merge conflict");

    // Permissions do not stop root, but a link is never written through.
    scratch.write("empty.toml", "version = 1\n");
    for file in [ACCEPTED, REGRESSIONS] {
        std::fs::remove_file(scratch.0.join(file)).unwrap();
        std::os::unix::fs::symlink("empty.toml", scratch.0.join(file)).unwrap();
    }
    explore(scratch, &["race"]).assert_exit(1, "warning: the failing schedules are not saved");
    explore(scratch, &["race", "--accept"]).assert_exit(101, "1 failed");
}

#[test]
fn the_action_fails_until_the_advised_commands_have_run() {
    let scratch = Scratch::new("explore-action");
    scratch
        .package(INVERSION)
        .write("tests/odd.rs", ODD_HARNESS)
        .write("target/made", "");
    let manifest = scratch.read("Cargo.toml") + "[[test]]\nname = 'odd'\nharness = false\n";
    scratch.write("Cargo.toml", manifest);
    let recipe = recipe("Running and exploring tests");
    let junit = value(&recipe, "junit:");
    let job = |part: &str| {
        let shard = value(&recipe, "shard:").replace("${{ matrix.part }}", part);
        let inputs = [
            ("test", value(&recipe, " test:")),
            ("test-args", "--lib"),
            ("explore", value(&recipe, " explore:")),
            (
                "explore-args",
                "--executions 20 --verbose\n--format=markdown=out.md -- --skip *",
            ),
            ("shard", &shard),
            ("junit", junit),
        ];
        bash(&scratch, &step("Run the job", &inputs))
    };
    let report = |name: &str| scratch.read(&format!("{junit}/{name}.xml"));

    let second = job("1");
    assert!(!scratch.0.join(junit).join("test.xml").exists());
    let mut markdown = scratch.read("out.md");
    let first = job("0");
    markdown += &scratch.read("out.md");
    first.assert_exit(1, "\n::error file=src/lib.rs");
    assert!(report("test").contains("<failure"));
    let explored = report("explore-0") + &report("explore-1");
    assert_eq!(explored.matches("<testcase ").count(), 2, "{explored}");
    assert_eq!(explored.matches("<failure ").count(), 1, "{explored}");

    assert!(!explored.contains("<b>"), "{explored}");
    let mut html = String::new();
    let events = pulldown_cmark::Parser::new_ext(&markdown, pulldown_cmark::Options::ENABLE_TABLES);
    pulldown_cmark::html::push_html(&mut html, events);
    assert!(html.contains("&lt;b&gt;1+1=2&lt;/b&gt; | it's"), "{html}");
    assert!(!html.contains("<b>"), "{html}");
    let failed = if second.code == 1 { &second } else { &first };
    paste(&scratch, failed, "--replay").assert_exit(1, "fails on purpose");

    paste(&scratch, failed, "--accept").assert_exit(0, "1 accepted");
    paste(&scratch, &first, "interlock baseline").assert_exit(0, "wrote");
    job("0").assert_exit(0, "the baseline hides");
    let other_service = format!(
        "CI_NODE_INDEX=2 CI_NODE_TOTAL=2\n{} --executions 20",
        command(&recipe)
    );
    bash(&scratch, &other_service).assert_exit(0, "0 failed");
    assert!(scratch.read("explore.xml").contains("failures=\"0\""));
}

#[test]
fn the_job_names_a_test_that_fails_in_its_recorded_run() {
    let scratch = Scratch::with_warm_target("job-failed-test");
    scratch.package("#[test] fn adds() { assert_eq!(1 + 1, 3, \"<b>odd\") } #[test] fn idles() {}");
    let run = scratch.run(&["ci", "--parts=test", "--format=markdown"]);
    run.assert_exit(101, "FAILED in test\n\n- **FAILED**: `adds` fails (test)")
        .assert_exit(101, "failed: <b>odd\n");
    assert!(!run.out.contains("idles"), "{}", run.out);
}
