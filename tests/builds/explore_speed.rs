//! Tests that a search patches the code and switches threads in user space, and that an ordinary test
//! cannot tell.

use serde_json::Value;

use super::harness::{Scratch, command};

const SOURCE: &str = r#"
#![cfg(test)]
use std::cell::Cell;
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
use std::sync::{Barrier, Mutex, mpsc};
use std::{fs, thread};

unsafe extern "C" {
    safe fn gettid() -> i32;
    safe fn pthread_sigmask(how: i32, new: &[u64; 16], old: &mut [u64; 16]) -> i32;
}

fn general_code() -> [u8; 48] {
    unsafe { *(Option::<u8>::is_some as *const [u8; 48]) }
}

#[test]
fn hooks_are_patched_out_until_a_panic() {
    let nop = [0x0f, 0x1f, 0x44, 0, 0];
    assert!(general_code().windows(5).any(|bytes| bytes == nop));
    std::panic::catch_unwind(|| panic!()).unwrap_err();
    assert!(general_code().windows(5).all(|bytes| bytes != nop));
}

#[test]
fn a_switch_needs_no_kernel() {
    let (sender, receiver) = mpsc::sync_channel(0);
    thread::spawn(move || (0..200).for_each(|n| sender.send(n).unwrap()));
    assert_eq!(receiver.iter().count(), 200);
    let status = fs::read_to_string("/proc/thread-self/status").unwrap();
    let counts = status.lines().filter_map(|line| line.split_once("ctxt_switches:"));
    assert!(counts.map(|(_, n)| n.trim().parse::<u32>().unwrap()).sum::<u32>() < 50);
}

fn check_threads_differ<T: PartialEq + Send>(look: fn(u64) -> T) {
    thread_local!(static NUMBER: Cell<u64> = Cell::new(0));
    let barrier = &Barrier::new(2);
    thread::scope(|scope| {
        let threads = [1, 2].map(|n| {
            thread::Builder::new().name(n.to_string()).spawn_scoped(scope, move || {
                NUMBER.set(n);
                barrier.wait();
                look(n);
                barrier.wait();
                assert_eq!(NUMBER.get(), n);
                look(n)
            })
        });
        let [first, second] = threads.map(|thread| thread.unwrap().join().unwrap());
        assert!(first != second);
    });
}

#[test]
fn threads_have_ids() {
    check_threads_differ(|_| gettid());
}

#[test]
fn threads_have_names() {
    check_threads_differ(|_| fs::read("/proc/thread-self/comm").unwrap());
}

#[test]
fn threads_have_signal_masks() {
    check_threads_differ(|n| {
        let mut old = [0; 16];
        pthread_sigmask(0, &[n; 16], &mut old);
        old
    });
}

fn nest(depth: u32, innermost: &dyn Fn()) {
    depth.checked_sub(1).map_or_else(innermost, |depth| nest(depth, innermost));
}

#[test]
fn race_in_deep_calls_after_a_panic() {
    let count = AtomicU32::new(0);
    let add = || {
        let lock = Mutex::new(());
        let _ = std::panic::catch_unwind(|| nest(60, &|| drop(lock.lock().map(|_| panic!()))));
        nest(60, &|| count.store(count.load(SeqCst) + 1, SeqCst));
    };
    thread::scope(|scope| {
        scope.spawn(add);
        add();
    });
    assert_eq!(count.into_inner(), 2);
}

#[test]
fn shows_a_hash() {
    use std::hash::{BuildHasher, RandomState};
    panic!("{}", RandomState::new().hash_one(0));
}
"#;

#[test]
fn the_fast_paths_are_taken_and_change_no_result() {
    let scratch = Scratch::with_warm_target("explore-speed");
    scratch.package(SOURCE);
    let results = explore(&scratch, "", "xterm");
    assert_eq!(results.len(), 7);
    for result in &results {
        let path = result["path"].as_str().unwrap();
        let fails = path.starts_with("race") || path == "shows_a_hash";
        assert_eq!(
            result["outcome"],
            if fails { "failed" } else { "ok" },
            "{result}"
        );
    }

    let with_terminal = results
        .iter()
        .find(|result| result["path"] == "shows_a_hash");
    let without = explore(&scratch, "shows_a_hash", "no-such-terminal");
    assert_eq!(
        with_terminal.unwrap()["failure"]["message"]
            .as_str()
            .unwrap(),
        without[0]["failure"]["message"]
    );
}

fn explore(scratch: &Scratch, filter: &str, terminal: &str) -> Vec<Value> {
    let output = command()
        .current_dir(&scratch.0)
        .args([
            "test",
            "--explore",
            "--format=json",
            "--executions=60",
            filter,
        ])
        .env("TERM", terminal)
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    let lines = serde_json::Deserializer::from_slice(&output.stdout).into_iter::<Value>();
    lines
        .map(Result::unwrap)
        .filter(|line| line["reason"] == "test")
        .collect()
}
