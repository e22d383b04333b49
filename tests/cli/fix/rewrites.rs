//! Tests of each rewrite and its preconditions. Fixed programs are compiled, formatted and run.
//!
//! In a program, a line that starts with `-` is only in the broken text, and one that starts with
//! `+` only in the fixed text.

use std::process::Command;

use crate::harness::Scratch;

const MANIFEST: &str = "[package]\nname = \"sample\"\nedition = \"2021\"\n\
    [dependencies]\ndashmap = \"6\"\ntokio = \"1\"\n[workspace]\n";

/// A stand-in for `dashmap` that panics where the real map deadlocks.
const DASHMAP: &str = "
use std::cell::{Ref, RefCell};
#[derive(Default)] pub struct DashMap<K, V>(RefCell<Vec<(K, V)>>);
pub struct Entry<'a, K, V>(Ref<'a, (K, V)>);
impl<K, V> Entry<'_, K, V> {
    pub fn key(&self) -> &K { &self.0.0 }
    pub fn value(&self) -> &V { &self.0.1 }
}
impl<K: PartialEq, V> DashMap<K, V> {
    pub fn insert(&self, key: K, value: V) { self.0.borrow_mut().push((key, value)) }
    pub fn remove(&self, key: &K) { self.0.borrow_mut().retain(|(own, _)| own != key) }
    pub fn len(&self) -> usize { self.0.borrow().len() }
    pub fn iter(&self) -> impl Iterator<Item = Entry<'_, K, V>> {
        (0..self.len()).map(|at| Entry(Ref::map(self.0.borrow(), |all| &all[at])))
    }
}";

/// Returns the lines of a program without the mark `other`.
fn side(program: &str, other: char) -> String {
    let lines = program
        .trim_start()
        .lines()
        .filter(|line| !line.starts_with(other));
    lines
        .map(|line| format!("{}\n", line.trim_start_matches(['+', '-'])))
        .collect()
}

#[track_caller]
fn succeeds(scratch: &Scratch, program: &str, arguments: &[&str]) {
    let output = Command::new(program)
        .args(arguments)
        .current_dir(&scratch.0)
        .output()
        .unwrap();
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(output.status.success(), "{program}: {text}");
}

/// Checks the fixed text, then that it compiles without warnings, is formatted, and runs.
#[track_caller]
pub(super) fn fixes(name: &str, program: &str) {
    let scratch = Scratch::new(&format!("rewrite-{name}"));
    scratch
        .package(&side(program, '+'))
        .write("Cargo.toml", MANIFEST);
    let run = scratch.fix(&["--fail-on", "warn"]);
    assert_eq!(
        scratch.text_of("src/lib.rs"),
        side(program, '-'),
        "{}",
        run.err
    );
    run.assert_exit(0, "not fixed: 0");

    scratch.write("dashmap.rs", DASHMAP);
    succeeds(
        &scratch,
        "rustc",
        &["--edition=2021", "--crate-type=lib", "dashmap.rs"],
    );
    let flags = [
        "--edition=2021",
        "-Dwarnings",
        "--extern=dashmap=libdashmap.rlib",
    ];
    succeeds(
        &scratch,
        "rustc",
        &[&flags[..], &["-o", "fixed", "src/lib.rs"]].concat(),
    );
    succeeds(
        &scratch,
        "rustfmt",
        &["--edition=2021", "--check", "src/lib.rs"],
    );
    succeeds(&scratch, &scratch.0.join("fixed").to_string_lossy(), &[]);
}

/// Checks that nothing is edited. A line that ends in `//~ REASON` must be refused for that reason.
#[track_caller]
pub(super) fn refuses(name: &str, program: &str) {
    let scratch = Scratch::new(&format!("refusal-{name}"));
    scratch.package(program).write("Cargo.toml", MANIFEST);
    let run = scratch.fix(&[]);
    assert_eq!(scratch.text_of("src/lib.rs"), program, "{}", run.err);
    for (number, line) in (1..).zip(program.lines()) {
        let Some((_, reason)) = line.split_once("//~ ") else {
            continue;
        };
        let place = format!("src/lib.rs:{number}:");
        let is_said = |said: &str| said.starts_with(&place) && said.contains(reason);
        assert!(
            run.err.lines().any(is_said),
            "{place} {reason}\n{}",
            run.err
        );
    }
}

#[test]
fn the_value_of_a_temporary_guard_is_bound_first() {
    fixes(
        "bind",
        r#"
use std::sync::Mutex;

pub fn matched(count: &Mutex<u32>, value: u32) {
-    match *count.lock().unwrap() {
+    let value_2 = *count.lock().unwrap();
+    match value_2 {
        0 => *count.lock().unwrap() = value,
        _ => println!("{value}"),
    }
}

pub fn repeated(queue: &Mutex<Vec<u32>>) -> u32 {
    let mut sum = 0;
-    'jobs: while let Some(job) = queue.lock().unwrap().pop() {
+    'jobs: loop {
+        let job = queue.lock().unwrap().pop();
+        let Some(job) = job else {
+            break;
+        };
        sum += job;
        if job == 1 {
            continue 'jobs;
        }
-        queue.lock().unwrap().push(job / 2)
+        queue.lock().unwrap().push(job / 2);
    }
    sum
}

pub fn iterated(queue: &Mutex<Vec<u32>>) {
-    'all: for job in queue.lock().unwrap().clone() {
+    let items = queue.lock().unwrap().clone();
+    'all: for job in items {
        queue.lock().unwrap().push(job + 1);
        continue 'all;
    }
}

fn store(queue: &Mutex<Vec<u32>>, length: usize) {
    queue.lock().unwrap().push(length as u32);
}

pub fn passed(queue: &Mutex<Vec<u32>>) {
-    store(queue, queue.lock().unwrap().len());
+    let value = queue.lock().unwrap().len();
+    store(queue, value);
}

pub fn second_branch(queue: &Mutex<Vec<u32>>, is_idle: bool) {
    if is_idle {
        println!("idle");
-    } else if let Some(job) = queue.lock().unwrap().pop() {
-        let text = "two
-        lines";
-        queue.lock().unwrap().push(job + text.len() as u32);
+    } else {
+        let job = queue.lock().unwrap().pop();
+        if let Some(job) = job {
+            let text = "two
+        lines";
+            queue.lock().unwrap().push(job + text.len() as u32);
+        }
    }
}

pub fn main() {
    let (count, queue) = (Mutex::new(0), Mutex::new(vec![4]));
    matched(&count, 7);
    assert_eq!(count.into_inner().unwrap(), 7);
    assert_eq!(repeated(&queue), 7);
    passed(&queue);
    iterated(&queue);
    second_branch(&queue, true);
    second_branch(&queue, false);
    assert_eq!(queue.into_inner().unwrap(), [0, 18]);
}
"#,
    );
}

#[test]
fn a_value_with_a_destructor_is_dropped_at_the_same_time() {
    fixes(
        "drops",
        r#"
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
use std::sync::Mutex;

static N_DROPPED: AtomicU32 = AtomicU32::new(0);

pub struct Job;

impl Job {
    fn run(&mut self, jobs: &Mutex<Vec<Job>>) {
        jobs.lock().unwrap().push(Job);
    }
}

impl Drop for Job {
    fn drop(&mut self) {
        N_DROPPED.fetch_add(1, SeqCst);
    }
}

pub fn replace(jobs: &Mutex<Vec<Job>>) -> u32 {
-    if let Some(_) = jobs.lock().unwrap().pop() {
-        jobs.lock().unwrap().push(Job);
+    {
+        let value = jobs.lock().unwrap().pop();
+        if let Some(_) = value {
+            jobs.lock().unwrap().push(Job);
+        }
    }
    N_DROPPED.load(SeqCst)
}

pub fn run(jobs: &Mutex<Vec<Job>>) -> u32 {
-    jobs.lock().unwrap().remove(0).run(jobs);
+    let mut value = jobs.lock().unwrap().remove(0);
+    value.run(jobs);
+    drop(value);
    N_DROPPED.load(SeqCst)
}

pub fn main() {
    let jobs = Mutex::new(vec![Job]);
    assert_eq!((replace(&jobs), run(&jobs)), (1, 2));
}
"#,
    );
}

#[test]
fn a_value_that_may_borrow_or_comes_too_late_is_not_bound() {
    refuses(
        "bind",
        r#"use std::sync::Mutex;
pub struct Shelf(Vec<u8>);
type Kept = other::Match<'static>;
pub struct Cache(Kept);
pub struct View<'a>(std::marker::PhantomData<&'a u8>);
impl Shelf {
    fn view(&self) -> Option<View<'_>> { None }
    fn foreign(&self) -> Option<other::Match> { None }
}
pub fn borrowed(m: &Mutex<Vec<u8>>) {
    if let Some(last) = m.lock().unwrap().last() { m.lock().unwrap().push(*last); } //~ may borrow
}
pub fn with_lifetime(m: &Mutex<Shelf>) {
    if let Some(_view) = m.lock().unwrap().view() { m.lock().unwrap().0.clear(); } //~ may borrow
}
pub fn foreign(m: &Mutex<Shelf>) {
    if let Some(_found) = m.lock().unwrap().foreign() { m.lock().unwrap().0.clear(); } //~ may borrow
}
pub fn in_place(m: &Mutex<Option<u8>>) {
    if let Some(ref mut n) = *m.lock().unwrap() { *n = m.lock().unwrap().unwrap(); } //~ may borrow
}
fn both(_: u8, _: usize, m: &Mutex<Vec<u8>>) { m.lock().unwrap().clear(); } //~ order of evaluation
pub fn second(m: &Mutex<Vec<u8>>, first: fn() -> u8) {
    both(first(), m.lock().unwrap().len(), m);
}
macro_rules! run { ($code:expr) => { $code } }
pub fn in_macro(m: &Mutex<Vec<u8>>) {
    run!(if let Some(n) = m.lock().unwrap().pop() { m.lock().unwrap().push(n); }); //~ in a macro
}
"#,
    );
}

#[test]
fn a_guard_is_dropped_after_its_last_use() {
    fixes(
        "await",
        r#"
use std::future::{pending, Future};
use std::sync::Mutex;
use std::task::{Context, Waker};

pub async fn flush(log: &Mutex<Vec<String>>) {
    let lines = log.lock().unwrap();
    let first = &lines[0];
    let length = first.len(); // The length is a copy.
+    drop(lines);
    // Wait for the disk.
    if length > 0 {
        pending::<()>().await;
    }
    pending::<()>().await;
}

pub async fn rotate(log: &Mutex<Vec<String>>, is_due: bool) {
    let mut lines = log.lock().unwrap();
    if is_due {
        lines.clear();
+        drop(lines);
        pending::<()>().await;
    }
}

pub fn main() {
    let log = Mutex::new(vec!["line".to_owned()]);
    let context = &mut Context::from_waker(Waker::noop());
    let (mut first, mut second) = (Box::pin(flush(&log)), Box::pin(rotate(&log, true)));
    assert!(first.as_mut().poll(context).is_pending() && log.try_lock().is_ok());
    assert!(second.as_mut().poll(context).is_pending() && log.try_lock().is_ok());
}
"#,
    );
}

#[test]
fn a_guard_that_is_still_needed_is_not_dropped() {
    refuses(
        "await",
        r#"use std::sync::Mutex;
async fn pause() {}
pub async fn used(m: &Mutex<Vec<u8>>) {
    let mut all = m.lock().unwrap();
    all.push(1);
    pause().await; //~ `all` is used
    all.push(2);
}
pub async fn formatted(m: &Mutex<Vec<u8>>) {
    let all = m.lock().unwrap();
    assert!(all.is_empty());
    pause().await; //~ `all` is used
    #[cfg(feature = "verbose")]
    println!("{all:?}");
}
pub async fn borrowed(m: &Mutex<Vec<u8>>) -> u8 {
    let all = m.lock().unwrap();
    let first = &all[0];
    pause().await; //~ `first` is used
    *first
}
pub async fn stored(m: &Mutex<Vec<u8>>) -> usize {
    let all = m.lock().unwrap();
    let mut seen = Vec::new();
    seen.push(&all[0]);
    pause().await; //~ `seen` may borrow
    seen.len()
}
pub async fn with_destructor(m: &Mutex<Vec<u8>>) {
    let mut all = m.lock().unwrap();
    let _rest = all.drain(1..);
    pause().await; //~ `_rest` may borrow
}
pub async fn in_loop(m: &Mutex<Vec<u8>>) {
    let mut all = m.lock().unwrap();
    loop {
        all.push(1);
        pause().await; //~ `all` is used
    }
}
pub async fn chained(m: &Mutex<Vec<u8>>) {
    if let Ok(all) = m.lock() && let Some(first) = all.first() {
        assert!(!all.is_empty());
        pause().await; //~ binds the guard
        println!("{first}");
    }
}
pub async fn exclusive(m: &Mutex<()>) {
    let _turn = m.lock().unwrap();
    pause().await; //~ only to exclude
}
"#,
    );
}

#[test]
fn a_discarded_guard_is_named() {
    fixes(
        "name",
        r#"
use std::sync::Mutex;

static TURN: Mutex<()> = Mutex::new(());

pub fn post(_guard: u8) -> bool {
-    let _ = TURN.lock().unwrap();
+    let _guard_2 = TURN.lock().unwrap();
    std::mem::size_of_val(&_guard) == 1
}

pub fn count(turn: &Mutex<()>, n: &mut u8) {
-    _ = turn.lock();
+    let _guard = turn.lock();
    *n += 1;
}

pub fn main() {
    count(&TURN, &mut 0);
    assert!(post(0));
}
"#,
    );
}

#[test]
fn a_guard_is_not_named_if_holding_it_may_do_harm() {
    refuses(
        "name",
        r#"use std::sync::{Arc, Mutex, mpsc::Receiver};
pub struct Desk { turn: Mutex<()>, other: Mutex<u8>, count: u8 }
impl Desk {
    fn enter(&self) { drop(self.turn.lock()); }
    fn bump(&mut self) { self.count += 1; }
    fn shared(&self) -> Arc<Desk> { unimplemented!() }
    pub fn again(&self) {
        let _ = self.turn.lock(); //~ the same lock is acquired
        self.enter();
    }
    pub async fn suspended(&self) {
        let _ = self.turn.lock(); //~ the task is suspended
        tokio::task::yield_now().await;
    }
    pub fn waiting(&self, news: &Receiver<u8>) {
        let _ = self.turn.lock(); //~ `recv` may wait
        news.recv().unwrap();
    }
    pub fn calling(&self, callback: fn()) {
        let _ = self.turn.lock(); //~ target is unknown
        callback();
    }
    pub fn changing(&mut self) {
        let _ = self.turn.lock(); //~ would borrow `self`
        self.bump();
    }
    pub fn temporary(&self) {
        let _ = self.shared().turn.lock(); //~ outlive a temporary
        println!();
    }
    pub fn forwards(&self) {
        let _ = self.turn.lock(); //~ would cause a finding of `lock-order-inversion`
        *self.other.lock().unwrap() += 1;
    }
    pub fn backwards(&self) {
        let _other = self.other.lock();
        self.enter();
    }
}
"#,
    );
}

#[test]
fn an_edit_that_fails_does_not_stop_the_others() {
    let scratch = Scratch::new("rewrite-halved");
    let function = |name: &str, lock: &str| {
        format!("pub fn {name}() {{\n    let _ = A.lock();\n    drop({lock}.lock());\n}}\n")
    };
    let text = format!(
        "use std::sync::Mutex;\n{}{}{}{}pub fn back() {{ let _b = B.lock(); drop(A.lock()); }}\n",
        ["A", "B", "C"]
            .map(|name| format!("static {name}: Mutex<()> = Mutex::new(());\n"))
            .concat(),
        function("first", "C"),
        function("second", "B"),
        function("third", "C"),
    );
    scratch
        .package(&text)
        .fix(&["--fail-on", "warn"])
        .assert_exit(1, "fixed: 2, not fixed: 1");
    let fixed = text.replace(
        "_ = A.lock();\n    drop(C",
        "_guard = A.lock();\n    drop(C",
    );
    assert_eq!(scratch.text_of("src/lib.rs"), fixed);
}

#[test]
fn keys_are_removed_after_the_loop() {
    fixes(
        "remove",
        r#"
use dashmap::DashMap;

pub fn sweep(beats: &DashMap<String, u64>, now: u64) -> u32 {
    let mut n_late = 0;
+    let mut removed_keys = Vec::new();
    for beat in beats.iter() {
        if *beat.value() < now {
-            beats.remove(beat.key());
+            removed_keys.push(beat.key().clone());
            n_late += 1;
            println!("{} is late", beat.key());
        }
    }
+    for removed_key in removed_keys {
+        beats.remove(&removed_key);
+    }
    n_late
}

pub fn main() {
    let beats = DashMap::default();
    beats.insert("late".to_owned(), 1);
    beats.insert("early".to_owned(), 9);
    assert_eq!((sweep(&beats, 5), beats.len()), (1, 1));
}
"#,
    );
}

#[test]
fn a_loop_that_would_notice_the_delay_is_left() {
    refuses(
        "remove",
        r#"use dashmap::DashMap;
fn announce() {}
#[derive(PartialEq, Eq, Hash)] pub struct Id(u8);
pub fn leaves(map: &DashMap<u8, u8>) -> Option<()> {
    for entry in map.iter() {
        entry.value().checked_sub(1)?;
        map.remove(entry.key()); //~ `?` may leave the loop
    }
    None
}
pub fn outer(map: &DashMap<u8, u8>) {
    'all: loop {
        for entry in map.iter() {
            map.remove(entry.key()); //~ `break 'all` may leave the loop
            break 'all;
        }
    }
}
pub fn announces(map: &DashMap<u8, u8>) {
    for entry in map.iter() {
        map.remove(entry.key()); //~ a call after the removal
        announce();
    }
}
pub fn uses_result(map: &DashMap<u8, u8>) {
    for entry in map.iter() {
        let _old = map.remove(entry.key()); //~ in another way
    }
}
pub fn inserts(map: &DashMap<u8, u8>) {
    for entry in map.iter() {
        map.insert(*entry.key(), 0); //~ in another way
    }
}
pub fn unique_keys(map: &DashMap<Id, u8>) {
    for entry in map.iter() {
        map.remove(entry.key()); //~ `Clone`
    }
}
"#,
    );
}
