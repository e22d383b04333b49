//! Tests of programs in which the obvious edit would not compile, or would behave differently.

use super::rewrites::{fixes, refuses};

#[test]
fn a_value_that_only_looks_owned_keeps_its_guard() {
    refuses(
        "looks-owned",
        r#"use std::{borrow::Cow, sync::Mutex};
async fn pause() {}
pub struct Unique(u8);
pub struct Label(Cow<'static, str>);
impl Label { fn lent(&self) -> Cow<str> { Cow::Borrowed(&self.0) } }
pub fn not_clone(m: &Mutex<Vec<Unique>>) {
    match m.lock().unwrap().first().unwrap().clone() { _own => drop(m.lock()) } //~ may borrow
}
pub fn shorter(m: &Mutex<(Label, Cow<'static, str>)>) {
    match m.lock().unwrap().0.lent() { _text => drop(m.lock()) } //~ may borrow
}
pub async fn text(m: &Mutex<String>) -> usize {
    let all = m.lock().unwrap();
    let copy = all.as_str().clone();
    pause().await; //~ may borrow
    copy.len()
}
pub async fn destructured(m: &Mutex<Vec<(u8, String)>>) -> bool {
    let all = m.lock().unwrap();
    let text = all.first().map(|(_, text)| text);
    pause().await; //~ `text` is used
    text.is_some()
}
pub async fn iterated(m: &Mutex<Vec<String>>) -> bool {
    let all = m.lock().unwrap();
    let first = (&*all).into_iter().next();
    pause().await; //~ may borrow
    first.is_some()
}
pub struct Shown(std::sync::Arc<dyn ToString>);
impl Label { fn shown(&self) -> std::sync::Arc<dyn ToString + '_> { std::sync::Arc::new(&self.0) } }
pub fn object(m: &Mutex<Label>) {
    match m.lock().unwrap().shown() { _own => drop(m.lock()) } //~ may borrow
}
pub fn sliced(m: &Mutex<Vec<u8>>, range: std::ops::Range<usize>) {
    if let [1] = m.lock().unwrap()[range] { drop(m.lock()) } //~ may borrow
}
pub async fn twice_borrowed(m: &Mutex<Vec<String>>) -> usize {
    let all = m.lock().unwrap();
    let first = &all[0];
    let copy = (&first).to_owned();
    pause().await; //~ may borrow
    copy.len()
}
"#,
    );
}

#[test]
fn a_value_that_depends_on_its_position_is_not_bound() {
    refuses(
        "position",
        r#"use std::sync::Mutex;
pub struct Job;
impl Drop for Job { fn drop(&mut self) {} }
impl Job {
    fn run(&self, m: &Mutex<Vec<Job>>) -> bool { m.lock().is_ok() } //~ after the branch
}
pub fn in_condition(m: &Mutex<Vec<Job>>) {
    if m.lock().unwrap().remove(0).run(m) { println!("dropped by now"); }
    println!("done");
}
pub fn lent(m: &Mutex<Vec<String>>, first: fn() -> &'static str) -> bool {
    first().contains(match m.lock().unwrap().pop() {
        Some(ref text) => { drop(m.lock()); text.as_str() } //~ `ref` pattern
        None => "",
    })
}
fn next(n: u8) -> u8 { n }
pub fn shadowed(m: &Mutex<Vec<u8>>) {
    while let Some(n) = m.lock().unwrap().pop().map(next) {
        fn next(_: u8) -> u8 { 0 }
        m.lock().unwrap().push(next(n)); //~ may shadow
    }
}
"#,
    );
}

#[test]
fn coercions_and_destructors_stay_in_place() {
    fixes(
        "in-place",
        r#"
use std::fmt::Debug;
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
use std::sync::Mutex;

static N_DROPPED: AtomicU32 = AtomicU32::new(0);

pub struct Ticket(u8);

impl Drop for Ticket {
    fn drop(&mut self) {
        N_DROPPED.fetch_add(1, SeqCst);
    }
}

pub fn copied(tickets: &Mutex<Vec<Ticket>>) -> u32 {
-    match tickets.lock().unwrap().remove(0) {
-        Ticket(number) => tickets.lock().unwrap().push(Ticket(number)),
+    {
+        let value = tickets.lock().unwrap().remove(0);
+        match value {
+            Ticket(number) => tickets.lock().unwrap().push(Ticket(number)),
+        }
    }
    N_DROPPED.load(SeqCst)
}

fn log(_: Option<Box<dyn Debug>>, tickets: &Mutex<Vec<Ticket>>) {
    tickets.lock().unwrap().clear();
}

pub fn coerced(tickets: &Mutex<Vec<Ticket>>) {
-    log(Some(Box::new(tickets.lock().unwrap().len())), tickets);
+    let value = tickets.lock().unwrap().len();
+    log(Some(Box::new(value)), tickets);
}

pub fn main() {
    let tickets = Mutex::new(vec![Ticket(1)]);
    assert_eq!(copied(&tickets), 1);
    coerced(&tickets);
}
"#,
    );
}

#[test]
fn a_guard_that_is_lent_moved_or_without_data_is_not_dropped() {
    refuses(
        "lent",
        r#"use std::sync::Mutex;
async fn pause() {}
pub async fn parameter(m: &Mutex<String>, mut name: &str) -> usize {
    let all = m.lock().unwrap();
    name = &all;
    pause().await; //~ `name` may borrow
    name.len()
}
pub async fn through_reference(m: &Mutex<String>) -> usize {
    let all = m.lock().unwrap();
    let mut name: &str = "";
    let slot = &mut name;
    *slot = &all;
    pause().await; //~ `slot` may borrow
    name.len()
}
pub async fn partly_moved(m: &Mutex<String>) {
    let pair = (m.lock().unwrap(), String::new());
    pair.1.into_bytes();
    pause().await; //~ more than the guard
}
pub async fn pinned(m: &Mutex<String>) {
    let mut all = m.lock().unwrap();
    all.clear();
    tokio::pin!(all);
    pause().await; //~ may move the guard
}
pub async fn without_data(m: &Mutex<()>) {
    let turn = m.lock().unwrap();
    let _ = &turn;
    pause().await; //~ only to exclude
}
"#,
    );
}

#[test]
fn a_guard_is_not_named_past_an_indirect_borrow_or_wait() {
    refuses(
        "indirect",
        r#"use std::sync::{LazyLock, Mutex, atomic::{AtomicBool, Ordering}};
static TURN: Mutex<()> = Mutex::new(());
static LIMIT: LazyLock<u8> = LazyLock::new(|| { drop(TURN.lock()); 1 });
pub struct Turns;
impl Iterator for Turns {
    type Item = ();
    fn next(&mut self) -> Option<()> { drop(TURN.lock()); None }
}
pub fn aliased(all: &mut Vec<Mutex<u8>>) {
    let first = all.first();
    if let Some(one) = first {
        let _ = one.lock(); //~ would borrow `all`
        all.clear();
    }
}
pub fn called_back() -> usize {
    let _ = TURN.lock(); //~ the same lock is acquired
    Turns.count()
}
pub fn initialising() -> u8 {
    let _ = TURN.lock(); //~ initialiser of a static
    *LIMIT
}
fn spin(done: &AtomicBool) { while !done.load(Ordering::SeqCst) {} }
pub fn polling(done: &AtomicBool) {
    let _ = TURN.lock(); //~ may wait or never end
    spin(done);
}
"#,
    );
}

#[test]
fn a_removal_that_may_be_disabled_or_redirected_is_left() {
    refuses(
        "redirected",
        r#"use dashmap::DashMap;
pub fn conditional(map: &DashMap<u8, u8>) {
    for entry in map.iter() {
        #[cfg(not(feature = "keep"))]
        map.remove(entry.key()); //~ an attribute
    }
}
pub fn switched<'a>(mut map: &'a DashMap<u8, u8>, other: &'a DashMap<u8, u8>) {
    for entry in map.iter() {
        map.remove(entry.key()); //~ valid after the loop
        map = other;
    }
}
"#,
    );
}

#[test]
fn a_computed_key_is_moved() {
    fixes(
        "computed-key",
        r#"
use dashmap::DashMap;

pub fn sweep(map: &DashMap<u8, u8>) {
+    let mut removed_keys = Vec::new();
    for entry in map.iter() {
-        map.remove(&(entry.key() + 1));
+        removed_keys.push(entry.key() + 1);
    }
+    for removed_key in removed_keys {
+        map.remove(&removed_key);
+    }
}

pub fn main() {
    sweep(&DashMap::default());
}
"#,
    );
}

#[test]
fn capitalised_and_disabled_variables_count() {
    refuses(
        "odd-variables",
        r#"use std::sync::Mutex;
async fn pause() {}
pub async fn capitalised(m: &Mutex<Vec<u8>>) -> u8 {
    let all = m.lock().unwrap();
    let Some(First) = all.first() else { return 0 };
    pause().await; //~ `First`
    *First
}
pub fn disabled(m: &Mutex<Option<u8>>) {
    match *m.lock().unwrap() { #[cfg(other)] Some(ref mut n) => *n += 1, _ => drop(m.lock()) } //~ may borrow
}
"#,
    );
}

#[test]
fn a_literal_pattern_or_repeat_does_not_hide_the_code() {
    fixes(
        "literal-arm",
        r"pub fn rotate(m: &std::sync::Mutex<Vec<u8>>, n: u8) -> [(); 2] {
    [match n {
        0 => {
+            let job = m.lock().unwrap().pop();
+            if let Some(job) = job {
-            if let Some(job) = m.lock().unwrap().pop() {
                m.lock().unwrap().push(job);
            }
        }
        _ => {}
    }; 2]
}
fn main() {
    rotate(&vec![1].into(), 0);
}
",
    );
}
