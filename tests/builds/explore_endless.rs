//! Tests of tests that are long or never end.

use super::harness::{Run, Scratch};

const HEAD: &str = "#![allow(unused)]
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::sync::{Arc, Mutex, mpsc};
use std::{thread, time::Duration};
";

/// A budget at which an execution is cut soon.
const SMALL: &str = "--steps=1200000";

fn explore(name: &str, tests: &str, arguments: &[&str]) -> Run {
    let scratch = Scratch::with_warm_target(&format!("endless-{name}"));
    scratch.package(&format!("{HEAD}{tests}"));
    scratch.run(&[&["test", "--explore"], arguments].concat())
}

#[test]
fn a_thread_that_spins_for_ever_fails_the_test_with_its_line() {
    let tests = "
    #[test] fn on_a_flag() {
        let is_ready = AtomicBool::new(false);
        let (_done, finished) = mpsc::channel::<()>();
        thread::scope(|scope| {
            scope.spawn(|| while !is_ready.load(SeqCst) { thread::yield_now() });
            finished.recv().unwrap();
        });
    }
    #[test] fn on_a_lock() {
        let is_ready = Mutex::new(false);
        thread::scope(|scope| drop(scope.spawn(|| while !*is_ready.lock().unwrap() {})));
    }";
    explore("spins", tests, &[SMALL])
        .assert_exit(1, "test on_a_flag ... FAILED")
        .assert_exit(1, "test on_a_lock ... FAILED")
        .assert_exit(1, "its threads spin or wait, and nothing changes")
        .assert_exit(1, "is_ready is false");
}

#[test]
fn a_spin_that_counts_its_rounds_is_named_at_the_time_limit() {
    let tests = "
    #[test] fn counts() {
        let (is_locked, mut n_rounds) = (AtomicBool::new(true), 0_u64);
        while is_locked.swap(true, SeqCst) { n_rounds += 1 }
        println!(\"{n_rounds}\");
    }";
    explore("counted-spin", tests, &["--time-limit=20s"])
        .assert_exit(4, "ran out of time")
        .assert_exit(4, "shorten the loop around src/lib.rs:");
}

#[test]
fn a_test_without_threads_fails_if_it_spins_and_passes_if_it_is_only_long() {
    let tests = "
    #[test] fn locks_twice() {
        let is_locked = AtomicBool::new(false);
        for _ in 0..2 { while is_locked.swap(true, SeqCst) {} }
    }
    #[test] fn counts_in_a_static() {
        static mut LEFT: u32 = 15_000_000;
        fn step() -> bool { unsafe { LEFT -= 1; LEFT > 0 } }
        let quit = AtomicBool::new(false);
        while !quit.load(SeqCst) && step() {}
    }";
    explore("alone", tests, &[])
        .assert_exit(1, "test locks_twice ... FAILED")
        .assert_exit(1, "is_locked is true")
        .assert_exit(1, "test counts_in_a_static ... ok (not concurrent)");
}

#[test]
fn a_loop_whose_state_moves_is_only_long() {
    let tests = "
    fn beside(work: fn(&AtomicBool)) { thread::spawn(move || work(&AtomicBool::new(false))).join().unwrap() }
    #[test] fn counts_on_its_stack() { beside(|quit| (0..u32::MAX).for_each(|_| _ = quit.load(SeqCst))) }
    #[test] fn counts_under_a_lock() {
        beside(|_| { let n = Box::new(Mutex::new(0)); while *n.lock().unwrap() < u32::MAX { *n.lock().unwrap() += 1 } })
    }
    #[test] fn counts_in_an_atomic() {
        beside(|_| { let n = Box::new(AtomicU64::new(0)); while n.load(SeqCst) < 1 << 32 { n.fetch_add(1, SeqCst); } })
    }
    fn step(n: &mut [u32]) -> bool { n[0] += 1; n[0] < u32::MAX }
    fn count(quit: &AtomicBool, n: &mut [u32]) { while !quit.load(SeqCst) && step(n) {} }
    #[test] fn counts_on_the_heap() { beside(|quit| count(quit, &mut vec![1])) }
    #[test] fn counts_in_zeroed_memory() { beside(|quit| count(quit, &mut vec![0; 9])) }
    #[test] fn counts_in_grown_memory() { beside(|quit| { let mut n = vec![1]; n.resize(99_999, 1); count(quit, &mut n[99_000..]) }) }
    #[test] fn counts_on_another_stack() {
        let mut n = [1];
        thread::scope(|scope| drop(scope.spawn(|| count(&AtomicBool::new(false), &mut n))));
    }
    #[test] fn has_a_deadline() {
        let quit = AtomicBool::new(false);
        thread::scope(|scope| {
            scope.spawn(|| while !quit.load(SeqCst) { thread::sleep(Duration::from_millis(1)) });
            thread::sleep(Duration::from_secs(80_000));
            quit.store(true, SeqCst);
        });
    }";
    explore("moves", tests, &[SMALL]).assert_exit(4, "0 failed; 8 not explored");
}

#[test]
fn a_ticker_keeps_no_test_alive_but_may_end_a_long_wait() {
    let tests = r#"
    #[test] fn listens() {
        let (beats, inbox) = mpsc::channel();
        thread::spawn(move || while beats.send(()).is_ok() { thread::sleep(Duration::from_secs(1)) });
        for () in inbox {}
    }
    #[test] fn outlasts_a_lease() {
        let (expiry, expired) = mpsc::channel();
        thread::spawn(move || {
            for _ in 0..24 * 60 { thread::sleep(Duration::from_secs(60)) }
            expiry.send(()).unwrap();
        });
        expired.recv().unwrap();
    }"#;
    explore("ticker", tests, &[SMALL])
        .assert_exit(1, "test listens ... FAILED")
        .assert_exit(1, "only timers keep it running")
        .assert_exit(1, "hours of simulated time")
        .assert_exit(1, "test outlasts_a_lease ... ok");
}

#[test]
fn a_lease_whose_ticker_is_too_fast_to_follow_is_no_hang() {
    let tests = r#"
    fn await_lease(n_days: u64) {
        let (expiry, expired) = mpsc::channel();
        let end = std::time::Instant::now() + Duration::from_secs(n_days * 86_400);
        thread::spawn(move || {
            while std::time::Instant::now() < end { thread::sleep(Duration::from_millis(100)) }
            expiry.send(()).unwrap();
        });
        expired.recv().unwrap();
    }
    #[test] fn for_a_day() { await_lease(1) }
    #[test] fn for_ever() { await_lease(99_999) }"#;
    explore("fast-ticker", tests, &[SMALL])
        .assert_exit(1, "test for_a_day ... not explored")
        .assert_exit(1, "test for_ever ... FAILED");
}

#[test]
fn two_long_waits_in_a_row_are_no_hang() {
    let tests = "#[test] fn backs_off() {
        thread::spawn(|| loop { thread::sleep(Duration::from_millis(10)) });
        for _ in 0..2 { thread::sleep(Duration::from_secs(3_600)) }
    }";
    explore("two-waits", tests, &[]).assert_exit(4, "test backs_off ... not explored");
}

#[test]
fn a_call_that_only_counts_the_beats_of_a_ticker_has_two_days_to_return() {
    let tests = r#"
    pub fn count_beats(n_max: u64) {
        let (beats, inbox) = mpsc::channel();
        thread::spawn(move || while beats.send(()).is_ok() { thread::sleep(Duration::from_secs(10)) });
        let n_beats = Mutex::new(0);
        while *n_beats.lock().unwrap() < n_max { inbox.recv().unwrap(); *n_beats.lock().unwrap() += 1 }
    }
    #[test] fn for_ever() { count_beats(u64::MAX) }
    #[test] fn for_a_day() { count_beats(8_640) }"#;
    explore("beats", tests, &["--steps=400000"])
        .assert_exit(1, "test for_ever ... FAILED")
        .assert_exit(1, "48 hours of simulated time")
        .assert_exit(1, "test for_a_day ... ok");
}

/// A worker whose heartbeats would drown it if the clock were sped up.
const SERVER: &str = "
    type Jobs = mpsc::Sender<(u32, Option<mpsc::Sender<()>>)>;
    fn start() -> Jobs {
        let (jobs, queue): (Jobs, _) = mpsc::channel();
        let beats = jobs.clone();
        thread::spawn(move || {
            let mut last = std::time::Instant::now();
            loop {
                thread::sleep(Duration::from_millis(1));
                let now = std::time::Instant::now();
                let n_due = (now - std::mem::replace(&mut last, now)).as_millis().min(20);
                for _ in 0..n_due { _ = beats.send((1_500, None)) }
            }
        });
        thread::spawn(move || for (size, done) in queue {
            let n = AtomicU64::new(0);
            for _ in 0..size { n.fetch_add(1, SeqCst); }
            done.map(|done| done.send(()));
        });
        jobs
    }
    fn use_up(jobs: Jobs) {
        for _ in 0..10 {
            let (done, result) = mpsc::channel();
            jobs.send((4_000, Some(done))).unwrap();
            result.recv().unwrap();
        }
    }";

#[test]
fn heartbeats_do_not_drown_a_test_in_work() {
    let tests = format!("{SERVER} #[test] fn serves() {{ use_up(start()) }}");
    explore("runaway", &tests, &[]).assert_exit(0, " executions)");
}

#[test]
fn beside_heartbeats_a_rare_loop_that_polls_for_a_timer_is_no_livelock() {
    let tests = "
    fn back_off(is_ready_later: bool) {
        let (jobs, is_taken, is_ready) = (start(), AtomicBool::new(false), AtomicBool::new(false));
        thread::scope(|scope| {
            scope.spawn(|| is_taken.store(true, SeqCst));
            if is_taken.load(SeqCst) {
                scope.spawn(|| { thread::sleep(Duration::from_millis(200)); is_ready.store(is_ready_later, SeqCst) });
                while !is_ready.load(SeqCst) { thread::yield_now() }
            }
        });
        use_up(jobs);
    }
    #[test] fn for_a_while() { back_off(true) }
    #[test] fn for_ever() { back_off(false) }
    #[test] fn until_a_watchdog_barks() {
        thread::spawn(|| { thread::sleep(Duration::from_millis(300)); std::process::exit(1) });
        back_off(false)
    }";
    explore("back-off", &format!("{SERVER}{tests}"), &["--pairs=0"])
        .assert_exit(1, "test for_a_while ... ok")
        .assert_exit(1, "2 failed (1 cause)")
        .assert_exit(1, "test for_ever ... FAILED");
}

/// Two threads work for long, and then lose an update, for which the test waits.
const LONG_WAIT: &str = "
fn run(add: fn(&AtomicU64), wait: fn(&AtomicU64, mpsc::Receiver<()>)) {
    let (n_done, n_rounds, (done, all_done)) = (AtomicU64::new(0), AtomicU64::new(0), mpsc::channel());
    let both = std::sync::Barrier::new(2);
    thread::scope(|scope| {
        for _ in 0..2 { scope.spawn(|| {
            for _ in 0..40_000 { n_rounds.fetch_add(1, SeqCst); }
            both.wait();
            add(&n_done);
            if n_done.load(SeqCst) == 2 { let _ = done.send(()); }
        }); }
        wait(&n_done, all_done);
    });
}
fn racy(n: &AtomicU64) { n.store(n.load(SeqCst) + 1, SeqCst) }
fn atomic(n: &AtomicU64) { n.fetch_add(1, SeqCst); }
fn poll(n: &AtomicU64, _: mpsc::Receiver<()>) { while n.load(SeqCst) != 2 { thread::sleep(Duration::from_millis(1)) } }
fn block(_: &AtomicU64, all_done: mpsc::Receiver<()>) {
    thread::spawn(|| loop { thread::sleep(Duration::from_millis(500)) });
    all_done.recv().unwrap()
}
#[test] fn polls() { run(racy, poll) }
#[test] fn blocks() { run(racy, block) }
#[test] fn polls_fixed() { run(atomic, poll) }
#[test] fn blocks_fixed() { run(atomic, block) }";

#[test]
fn a_long_test_fails_if_only_some_of_its_schedules_hang() {
    explore("long-wait", LONG_WAIT, &["--pairs=0"])
        .assert_exit(1, "test polls ... FAILED")
        .assert_exit(1, "test blocks ... FAILED")
        .assert_exit(1, "2 passed");
}

#[test]
fn a_schedule_that_outlasts_the_budget_is_no_pass() {
    let tests = "
    fn count(n: &AtomicU64, _: mpsc::Receiver<()>) {
        thread::spawn(|| loop { thread::sleep(Duration::from_millis(5)) });
        let n_rounds = AtomicU64::new(0);
        while n.load(SeqCst) != 2 { n_rounds.fetch_add((0..50).sum(), SeqCst); }
    }
    #[test] fn counts() { run(racy, count) }
    #[test] fn is_flaky() {
        let is_early = AtomicBool::new(false);
        thread::scope(|scope| { scope.spawn(|| is_early.store(true, SeqCst)); scope.spawn(|| assert!(is_early.load(SeqCst))); });
        run(atomic, count)
    }";
    let source = format!("{HEAD}{tests}{LONG_WAIT}");
    let scratch = Scratch::with_warm_target("endless-long-count");
    let explore = |more: &[&str]| scratch.run(&[&["test", "--explore", SMALL], more].concat());
    scratch.package(&source);
    explore(&["counts"])
        .assert_exit(4, "it keeps running, and may never end")
        .assert_exit(4, "others, in the loop around src/lib.rs:11");

    explore(&["is_flaky", "--accept"]).assert_exit(0, "accepted (fails");
    scratch.package(&source.replace("run(atomic, count)", "run(racy, count)"));
    explore(&["is_flaky"]).assert_exit(4, "it keeps running, and may never end");
}

#[test]
fn work_that_few_schedules_do_is_no_livelock() {
    let tests = "
    #[test] fn cold_cache() {
        let (is_warm, n_rounds) = (AtomicBool::new(false), AtomicU64::new(0));
        let work = |n| for _ in 0..n { n_rounds.fetch_add(1, SeqCst); };
        thread::scope(|scope| {
            scope.spawn(|| { work(100); is_warm.store(true, SeqCst) });
            thread::sleep(Duration::from_millis(1));
            if !is_warm.load(SeqCst) { work(3_000_000) }
        });
    }";
    explore("rare-work", tests, &[]).assert_exit(0, "1 passed");
}

#[test]
fn a_deadline_that_few_schedules_wait_for_is_no_hang() {
    let tests = "
    fn if_cold(slow: fn(&AtomicBool)) {
        let (is_warm, is_done) = (AtomicBool::new(false), AtomicBool::new(false));
        thread::scope(|scope| {
            scope.spawn(|| is_warm.store(true, SeqCst));
            thread::sleep(Duration::from_millis(1));
            if !is_warm.load(SeqCst) {
                scope.spawn(|| { thread::sleep(Duration::from_secs(900)); is_done.store(true, SeqCst) });
                slow(&is_done)
            }
        });
    }
    fn poll(is_done: &AtomicBool, period: Duration) { while !is_done.load(SeqCst) { thread::sleep(period) } }
    #[test] fn polls_slowly() { if_cold(|it| poll(it, Duration::from_millis(10))) }
    #[test] fn polls_fast() { if_cold(|it| poll(it, Duration::from_micros(100))) }
    #[test] fn only_sleeps() { if_cold(|_| ()) }
    #[test] fn waits_for_poller() {
        if_cold(|it| thread::scope(|scope| drop(scope.spawn(|| poll(it, Duration::from_millis(500))))))
    }";
    let scratch = Scratch::with_warm_target("endless-rare-wait");
    // On a busy machine, a plain run would take the slow path too.
    (scratch.package(&format!("{HEAD}{tests}"))).write("interlock.toml", "stress-loop = false");
    let run = scratch.run(&["test", "--explore", "--pairs=0"]);
    assert_eq!(
        run.out.matches("only after a very long wait").count(),
        3,
        "{}",
        run.out
    );
    run.assert_exit(4, "polls_fast ... not explored (it keeps running")
        .assert_exit(4, "3 passed");
}

/// A lost update, beside a busy wait that speeds the clock up.
const BUSY_WAIT: &str = "
fn is_lost() -> bool {
    let n = AtomicU64::new(0);
    thread::scope(|scope| for _ in 0..2 { scope.spawn(|| n.store(n.load(SeqCst) + 1, SeqCst)); });
    n.into_inner() != 2
}
fn count_for(millis: u64) {
    let (is_over, n_rounds) = (AtomicBool::new(false), AtomicU64::new(0));
    thread::scope(|scope| {
        scope.spawn(|| { thread::sleep(Duration::from_millis(millis)); is_over.store(true, SeqCst) });
        while !is_over.load(SeqCst) { n_rounds.fetch_add(1, SeqCst); }
    });
}";

#[test]
fn a_failure_under_a_fast_clock_is_never_green() {
    let tests = "
    #[test] fn aborts() { let is_lost = is_lost(); count_for(60); if is_lost { std::process::abort() } }
    #[test] fn asserts_late() { let is_lost = is_lost(); count_for(20_000); assert!(!is_lost) }
    #[test] fn is_sound() { is_lost(); count_for(60) }";
    let scratch = Scratch::with_warm_target("endless-fast-clock");
    (scratch.package(&format!("{HEAD}{tests}{BUSY_WAIT}")))
        .write("interlock.toml", "stress-loop = false");
    (scratch.run(&["test", "--explore", "--pairs=0", SMALL]))
        .assert_exit(1, "test aborts ... FAILED")
        .assert_exit(
            1,
            "asserts_late ... not explored (it fails with a fast clock",
        )
        .assert_exit(1, "test is_sound ... ok");
}

#[test]
fn an_accepted_hang_that_keeps_running_leaves_the_budget_to_other_bugs() {
    let tests = "
    #[test] fn polls() {
        let is_done = AtomicBool::new(!is_lost());
        while !is_done.load(SeqCst) { thread::sleep(Duration::from_millis(5)) }
        let total = Mutex::new(0);
        thread::scope(|scope| for _ in 0..2 { scope.spawn(|| { *total.lock().unwrap() += 1 }); });
        assert_eq!(*total.lock().unwrap(), 2);
    }";
    let scratch = Scratch::with_warm_target("endless-accepted");
    let explore = |tests: &str, more: &[&str]| {
        scratch.package(&format!("{HEAD}{tests}{BUSY_WAIT}"));
        scratch.run(&[&["test", "--explore", SMALL], more].concat())
    };
    explore(tests, &["--accept"]).assert_exit(0, "accepted (fails");
    let split = "let seen = *total.lock().unwrap(); *total.lock().unwrap() = seen + 1";
    explore(&tests.replace("*total.lock().unwrap() += 1", split), &[]).assert_exit(1, "left: 1");
}

#[test]
fn a_wait_beside_heartbeats_that_outlasts_the_search_is_named() {
    let tests = "#[test] fn waits() { let (_done, result) = mpsc::channel::<()>(); start(); result.recv().unwrap() }";
    explore("open-wait", &format!("{tests}{SERVER}"), &[SMALL])
        .assert_exit(4, "the test waits at src/lib.rs:5 to the end");
}

#[test]
fn a_program_hangs_if_for_days_only_a_dependency_ticks() {
    let library = "use std::{sync::{Mutex, mpsc}, thread, time::Duration};
    pub fn at_each_beat(job: impl Fn()) {
        let (beats, inbox) = mpsc::channel();
        thread::spawn(move || while beats.send(()).is_ok() { thread::sleep(Duration::from_secs(10)) });
        let n_beats = Mutex::new(0_u64);
        for () in inbox { *n_beats.lock().unwrap() += 1; job() }
    }";
    let scratch = Scratch::with_warm_target("endless-program");
    // A package by path would count as the program's own code.
    let manifest = scratch.package("").read("Cargo.toml") + "\n[dependencies]\nbeats = '1'";
    let source = "source.crates-io.replace-with = 'vendor'\nsource.vendor.directory = 'vendor'";
    scratch
        .write("Cargo.toml", manifest)
        .write(".cargo/config.toml", source)
        .write("vendor/beats/.cargo-checksum.json", r#"{"files":{}}"#)
        .write(
            "vendor/beats/Cargo.toml",
            "package = { name = 'beats', version = '1.0.0', edition = '2024' }",
        )
        .write("vendor/beats/src/lib.rs", library);
    for (job, code, text) in [
        ("()", 1, "only timers keep it running"),
        ("println!()", 4, "not explored"),
        ("_ = N.fetch_add(1, SeqCst)", 4, "not explored"),
    ] {
        let main = format!(
            "static N: AtomicU64 = AtomicU64::new(0); fn main() {{ beats::at_each_beat(|| {job}) }}"
        );
        scratch.write("src/main.rs", format!("{HEAD}{main}"));
        (scratch.run(&["run", "--explore", "--steps=400000"])).assert_exit(code, text);
    }
}

#[test]
fn a_test_that_cannot_end_is_also_searched_between_accesses_to_plain_memory() {
    let tests = "
    struct Total(std::cell::Cell<u64>);
    unsafe impl Sync for Total {}
    #[test] fn adds() {
        let (total, is_busy) = (&Total(0.into()), &AtomicBool::new(true));
        let add = move || { let total = total; while is_busy.load(SeqCst) {
            let before = total.0.replace(total.0.get() + 1);
            if total.0.get() != before + 1 { is_busy.store(false, SeqCst) }
        } };
        thread::scope(|scope| { scope.spawn(add); scope.spawn(add); });
        panic!();
    }";
    explore("plain-memory", tests, &[SMALL]).assert_exit(1, "saved the failing schedules");
}

#[test]
fn the_beginning_and_the_end_of_a_long_test_are_searched() {
    let tests = "
    #[test] fn announces_first() {
        static mut CELLS: [u8; 20_000] = [0; 20_000];
        let len = AtomicU64::new(0);
        thread::scope(|scope| {
            scope.spawn(|| for at in 0..20_000 { len.store(at as u64 + 1, SeqCst); unsafe { CELLS[at] = 1 } });
            for at in 0..20_000 {
                while len.load(SeqCst) <= at as u64 { thread::yield_now() }
                assert_eq!(unsafe { CELLS[at] }, 1);
            }
        });
    }
    #[test] fn does_not_join() {
        let (rows, busy) = (&AtomicU64::new(0), &AtomicBool::new(true));
        let (done, finished) = mpsc::channel();
        thread::scope(|scope| {
            scope.spawn(move || {
                for _ in 0..2_000_000 { rows.fetch_add(1, SeqCst); }
                done.send(()).unwrap();
                busy.store(false, SeqCst);
            });
            finished.recv().unwrap();
            assert!(!busy.load(SeqCst));
        });
    }";
    explore("long", tests, &[SMALL])
        .assert_exit(1, "test announces_first ... FAILED")
        .assert_exit(1, "test does_not_join ... FAILED");
}

#[test]
fn a_stall_outlasts_a_loop_of_the_other_thread() {
    let tests = "
    #[test] fn reads_in_a_gap() {
        let (is_whole, rounds) = (AtomicBool::new(true), AtomicU64::new(0));
        let (start, started) = mpsc::channel();
        thread::scope(|scope| {
            scope.spawn(|| { is_whole.store(false, SeqCst); start.send(()).unwrap(); is_whole.store(true, SeqCst) });
            started.recv().unwrap();
            for _ in 0..9_000 { rounds.fetch_add(1, SeqCst); }
            assert!(is_whole.load(SeqCst));
        });
    }";
    // Without a clock, `--max-delay` is no limit.
    for (n_rounds, seed) in [("9_000", "0"), ("60_000", "3"), ("60_000", "5")] {
        // This leaves out the stress loop, which finds the race on a busy machine.
        let arguments = ["--executions=30", "--seed", seed];
        explore("stall", &tests.replace("9_000", n_rounds), &arguments)
            .assert_exit(1, "test reads_in_a_gap ... FAILED");
    }
}

#[test]
fn a_stall_outlasts_yields_even_before_the_first_step_of_a_thread() {
    let tests = "
    #[test] fn yields_in_a_gap() {
        let (has_begun, has_ended) = (AtomicBool::new(false), AtomicBool::new(false));
        thread::scope(|scope| {
            scope.spawn(|| { has_begun.store(true, SeqCst); has_ended.store(true, SeqCst) });
            while !has_begun.load(SeqCst) { thread::yield_now() }
            for _ in 0..100 { thread::yield_now() }
            assert!(has_ended.load(SeqCst));
        });
    }
    #[test] fn one_starts_late() {
        let is_up: [AtomicBool; 6] = Default::default();
        thread::scope(|scope| {
            for is_up in &is_up { scope.spawn(|| is_up.store(true, SeqCst)); }
            for _ in 0..100 { thread::yield_now() }
            let late = Vec::from_iter((0..6).filter(|at| !is_up[*at].load(SeqCst)));
            assert_ne!(late, [3]);
        });
    }
    fn has_started_while(mut waits: impl FnMut(u32) -> bool) -> bool {
        let is_up = AtomicBool::new(false);
        thread::scope(|scope| {
            scope.spawn(|| is_up.store(true, SeqCst));
            (0..).take_while(|round| waits(*round)).any(|_| is_up.load(SeqCst))
        })
    }
    #[test] fn yields_for_long() { assert!(has_started_while(|round| { thread::yield_now(); round < 5_000 })) }
    #[test] fn spins_for_long() { assert!(has_started_while(|round| round < 10_000)) }
    fn yields_until(is_done: impl Fn() -> bool) -> bool { (0..1_000).any(|_| { thread::yield_now(); is_done() }) }
    #[test] fn all_start_late() {
        let n_up = AtomicU64::new(0);
        thread::scope(|scope| {
            for _ in 0..4 { scope.spawn(|| n_up.fetch_add(1, SeqCst)); }
            assert!(yields_until(|| n_up.load(SeqCst) > 0));
        });
    }
    #[test] fn ends_late() {
        let idle = thread::spawn(|| ());
        assert!(yields_until(|| idle.is_finished()));
    }
    #[test] fn ends_late_after_its_signal() {
        let is_done = AtomicBool::new(false);
        thread::scope(|scope| {
            let worker = scope.spawn(|| is_done.store(true, SeqCst));
            while !is_done.load(SeqCst) { thread::yield_now() }
            assert!(yields_until(|| worker.is_finished()));
        });
    }
    #[test] fn is_late_the_second_time() {
        let ((sender, jobs), done) = (mpsc::channel(), Arc::new(AtomicU64::new(0)));
        let own = done.clone();
        thread::spawn(move || for job in jobs { own.store(job, SeqCst) });
        sender.send(1).unwrap();
        while done.load(SeqCst) != 1 { thread::yield_now() }
        sender.send(2).unwrap();
        assert!(yields_until(|| done.load(SeqCst) == 2));
    }
    #[test] fn yields_for_ever() { assert!(has_started_while(|_| { thread::yield_now(); true })) }
    #[test] fn yields_past_the_delay() {
        let start = std::time::Instant::now();
        assert!(has_started_while(|_| { thread::yield_now(); start.elapsed().as_millis() < 12 }))
    }";
    for seed in ["0", "1", "2"] {
        explore("yields", tests, &["--executions=100", "--seed", seed])
            .assert_exit(1, "test yields_in_a_gap ... FAILED")
            .assert_exit(1, "test one_starts_late ... FAILED")
            .assert_exit(1, "test yields_for_long ... FAILED")
            .assert_exit(1, "test spins_for_long ... FAILED")
            .assert_exit(1, "test all_start_late ... FAILED")
            .assert_exit(1, "test ends_late ... FAILED")
            .assert_exit(1, "test ends_late_after_its_signal ... FAILED")
            .assert_exit(1, "test is_late_the_second_time ... FAILED")
            .assert_exit(1, "test yields_for_ever ... ok")
            .assert_exit(1, "test yields_past_the_delay ... ok");
    }
}

#[test]
fn a_bounded_wait_is_outlasted_after_many_call_stacks() {
    let tests = "
    fn count(depth: u32, n: &AtomicU64) {
        if depth == 0 { n.fetch_add(1, SeqCst); } else { count(depth - 1, n); count(depth - 1, n) }
    }
    fn any_starts(pause: fn()) {
        let (n, n_up) = (AtomicU64::new(0), AtomicU64::new(0));
        thread::scope(|scope| { scope.spawn(|| count(7, &n)); count(7, &n) });
        thread::scope(|scope| {
            for _ in 0..4 { scope.spawn(|| n_up.fetch_add(1, SeqCst)); }
            assert!((0..1_000).any(|_| { pause(); n_up.load(SeqCst) > 0 }));
        });
    }
    #[test] fn yields() { any_starts(thread::yield_now) }
    #[test] fn spins() { any_starts(|| ()) }";
    explore("late-wait", tests, &[]).assert_exit(1, "2 failed");
}

#[test]
fn a_larger_delay_loses_no_short_wait_and_takes_no_backlog_for_a_hang() {
    let tests = "
    fn start() -> Arc<AtomicBool> {
        let is_up = Arc::new(AtomicBool::new(false));
        let own = is_up.clone();
        thread::spawn(move || own.store(true, SeqCst));
        is_up
    }
    #[test] fn waits_last() {
        let is_up = start(); while !is_up.load(SeqCst) { thread::yield_now() }
        let is_up = start(); while !is_up.load(SeqCst) { thread::yield_now() }
        let is_up = start();
        assert!((0..5_000).any(|_| { thread::yield_now(); is_up.load(SeqCst) }));
    }
    #[test] fn feeds() {
        let (n_done, (sender, jobs)) = (AtomicU64::new(0), mpsc::channel());
        thread::scope(|scope| {
            scope.spawn(|| for () in jobs { n_done.fetch_add(1, SeqCst); thread::sleep(Duration::from_millis(20)) });
            while n_done.load(SeqCst) == 0 { sender.send(()).unwrap(); thread::yield_now() }
            drop(sender);
        });
    }";
    explore("long-delay", tests, &["--max-delay=1s", "--steps=3000000"])
        .assert_exit(1, "test waits_last ... FAILED")
        .assert_exit(1, "test feeds ... not explored (it keeps running");
}

#[test]
fn a_small_test_gets_every_schedule_with_few_preemptions() {
    let tests = "
    #[test] fn all_count() {
        let n = AtomicU64::new(0);
        let work = || {
            let seen = n.load(SeqCst);
            if n.compare_exchange(seen, seen + 1, SeqCst, SeqCst).is_err() { n.store(n.load(SeqCst) + 1, SeqCst) }
            n.fetch_add(1, SeqCst)
        };
        thread::scope(|scope| { scope.spawn(work); scope.spawn(work); });
        assert_eq!(n.load(SeqCst), 4);
    }";
    let scratch = Scratch::with_warm_target("endless-small");
    scratch.package(&format!("{HEAD}{tests}"));
    for seed in 0..10 {
        let _ = std::fs::remove_file(scratch.0.join("interlock-regressions.toml"));
        let run = scratch.run(&["test", "--explore", &format!("--seed={seed}")]);
        run.assert_exit(1, "test all_count ... FAILED");
    }
}
