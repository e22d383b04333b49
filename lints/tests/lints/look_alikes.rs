//! Tests of correct code that resembles a bug, each paired with that bug.

use interlock_lints::{Config, Finding, Level, run};
use interlock_lockgraph::LockGraph;
use interlock_source::{Edition, Sources, Workspace};

fn findings(text: &str) -> Vec<Finding> {
    let text =
        format!("use std::sync::{{Arc, Weak}}; use parking_lot::*; use dashmap::DashMap;\n{text}");
    let workspace = Workspace::analyse(Sources::of_text("example", Edition::E2021, &text));
    assert_eq!(workspace.coverage().unparsed, []);
    let found = run(
        &workspace,
        &LockGraph::build(&workspace),
        &Config::default(),
    )
    .findings;
    found
        .into_iter()
        .filter(|finding| finding.level > Level::Note)
        .collect()
}

fn lints(text: &str) -> Vec<&'static str> {
    findings(text)
        .iter()
        .map(|finding| finding.lint.id)
        .collect()
}

/// Asserts that `lint` is silent when `HERE` is replaced by `harmless`, and fires when it is
/// replaced by `bug`.
#[track_caller]
fn check(lint: &str, text: &str, [harmless, bug]: [&str; 2]) {
    assert!(
        !lints(&text.replace("HERE", harmless)).contains(&lint),
        "{harmless}"
    );
    assert!(lints(&text.replace("HERE", bug)).contains(&lint), "{bug}");
}

#[test]
fn a_derived_clone_through_a_guard_is_no_guard() {
    let text = "#[derive(Clone)] pub struct Node { port: u16 }
        pub fn renew(nodes: &DashMap<u8, Node>) { let old = nodes.get(&1).map(|node| HERE).unwrap(); nodes.remove(&1); }";
    check("dashmap-guard-reentry", text, ["node.clone()", "node"]);
}

#[test]
fn a_trait_that_is_not_imported_has_no_methods() {
    let text = "pub struct Wallet; impl Wallet { pub fn key(&self) -> u8 { 1 } }
        pub trait Remote { async fn key(&self) -> u8; }
        impl Remote for Arc<Wallet> { async fn key(&self) -> u8 { 2 } }
        pub mod rpc { HERE pub fn show(wallet: &std::sync::Arc<crate::Wallet>) { wallet.key(); } }";
    for import in [
        "use crate::Remote;",
        "use crate::Remote as _;",
        "use super::*;",
        "mod all { pub use crate::Remote as _; } use all::*;",
    ] {
        check("unawaited-future", text, ["", import]);
    }
}

#[test]
fn a_question_mark_that_returns_drops_no_value() {
    let text = "pub struct Cache { last: Mutex<Vec<Block>> } pub struct Block { cache: Arc<Cache> }
        impl Drop for Block { fn drop(&mut self) { self.cache.last.lock().len(); } }
        impl Cache { pub fn get(&self) -> Option<Block> { let mut last = self.last.lock(); let block = last.pop()?; HERE } }";
    check("reentrant-lock", text, ["Some(block)", "None"]);
}

#[test]
fn readers_of_a_map_do_not_queue_behind_a_writer() {
    let text = "pub struct Table { rows: DashMap<u8, u8>, log: Mutex<u8> }
        impl Table {
            pub fn one(&self) { let row = self.rows.HERE(&1).unwrap(); let log = self.log.lock(); }
            pub fn other(&self) { let log = self.log.lock(); self.rows.contains_key(&1); }
            pub fn add(&self) { self.rows.insert(1, 1); }
        }";
    check("lock-order-inversion", text, ["get", "get_mut"]);
}

#[test]
fn a_second_lookup_finds_what_the_first_one_made() {
    let text = "pub struct Keys { all: RwLock<Vec<u8>> }
        impl Keys {
            fn get(&self) -> RwLockReadGuard<'_, Vec<u8>> { HERE self.all.write().push(1); self.all.read() }
            pub fn twice(&self) { let first = self.get(); let second = self.get(); }
        }";
    let lookup = "{ let all = self.all.read(); if !all.is_empty() { return all; } }";
    check(
        "reentrant-lock",
        text,
        [lookup, "let n = self.all.read().len();"],
    );
    assert_eq!(lints(&text.replace("HERE", lookup)), ["recursive-read"]);
}

#[test]
fn one_call_that_comes_back_to_two_locks_is_one_finding() {
    let text = "pub struct Store { a: Mutex<u8>, b: Mutex<u8> }
        impl Store {
            fn has(&self) -> bool { *self.a.lock() > 0 || *self.b.lock() > 0 }
            pub fn add(&self) { let a = self.a.lock(); let b = self.b.lock(); self.has(); }
        }";
    assert_eq!(lints(text), ["reentrant-lock"]);
}

#[test]
fn a_ring_that_other_places_close_is_not_told_as_a_second_lock() {
    let text = "pub struct Store { a: Mutex<u8>, b: Mutex<u8> }
        impl Store {
            fn both(&self) { let b = self.b.lock(); let a = self.a.lock(); }
            pub fn add(&self) { let a = self.a.lock(); self.both(); }
            pub fn show(&self) { self.both(); }
            fn count(&self) { self.last(); }
            fn last(&self) { let b = self.b.lock(); }
            HERE
        }";
    check(
        "lock-order-inversion",
        text,
        [
            "",
            "pub fn sum(&self) { let a = self.a.lock(); self.count(); }",
        ],
    );
}

#[test]
fn a_fingerprint_changes_when_one_of_its_rings_goes() {
    let fingerprint = |more: &str| {
        let pair = |first: &str, second: &str| {
            format!("{{ let x = self.{first}.lock(); let y = self.{second}.lock(); }}")
        };
        let (up, down) = (
            pair("a", "b") + &pair("b", "c"),
            pair("b", "a") + &pair("c", "b") + &pair("c", more),
        );
        let text = format!(
            "pub struct Store {{ a: Mutex<u8>, b: Mutex<u8>, c: Mutex<u8> }}
            impl Store {{ pub fn up(&self) {{ {up} }} pub fn down(&self) {{ {down} }} }}"
        );
        findings(&text).remove(0).fingerprint
    };
    assert_ne!(fingerprint("a"), fingerprint("b"));
}

#[test]
fn of_two_traits_with_one_method_the_imported_one_is_meant() {
    let text = "pub struct Worker; pub trait Counted { fn observe(&self); }
        impl bindings::Host for Worker { async fn observe(&self) { bindings::flush().await } }
        impl Counted for Worker { fn observe(&self) {} }
        pub mod exit { use HERE; pub fn run(worker: &crate::Worker) { worker.observe(); } }";
    check(
        "unawaited-future",
        text,
        ["crate::Counted", "bindings::Host"],
    );
}

#[test]
fn two_reads_of_a_lock_that_nobody_writes_are_no_warning() {
    let text = "pub struct Vault { key: Arc<RwLock<u8>> }
        impl Vault { pub fn show(&self) { let first = self.key.read(); let second = self.key.read(); } HERE }";
    check(
        "recursive-read",
        text,
        ["", "pub fn set(&self) { *self.key.write() = 1; }"],
    );
}

#[test]
fn a_guard_that_clippy_is_told_of_is_no_warning() {
    let text = "static TURN: Mutex<()> = Mutex::new(()); HERE pub async fn run() { let turn = TURN.lock(); db::fill().await; }";
    check(
        "guard-across-await",
        text,
        [
            "#[allow(clippy::await_holding_lock)]",
            "#[deny(clippy::await_holding_lock)]",
        ],
    );
}

#[test]
fn a_writer_counts_that_has_the_lock_under_another_name() {
    let text = "fn twice(lock: &RwLock<u8>) { let first = lock.read(); let second = lock.read(); }
        pub fn go() { let lock = Arc::new(RwLock::new(0)); let other = lock.clone(); HERE twice(&lock); }";
    check(
        "recursive-read",
        text,
        ["", "std::thread::spawn(move || { *other.write() = 1; });"],
    );
}

#[test]
fn the_last_block_that_is_on_is_the_value() {
    let text = "pub fn signal() -> impl Future { #[cfg(all())] { async { os::wait().await } HERE } #[cfg(any())] { other() } }";
    check("unawaited-future", text, ["", ";"]);
}

#[test]
fn an_empty_field_says_nothing_of_the_guard_beside_it() {
    let text = "use parking_lot::MutexGuard;
        struct Both<'a> { own: MutexGuard<'a, u8>, spare: Option<MutexGuard<'a, u8>> }
        fn both(lock: &Mutex<u8>) -> Both<'_> { Both { own: lock.lock(), spare: None } }
        pub fn f(lock: &Mutex<u8>) { let both = both(lock); if let None = &both.spare { HERE lock.lock(); } }";
    check("reentrant-lock", text, ["drop(both);", ""]);
}

#[test]
fn a_wrapper_that_does_more_than_acquire_is_followed() {
    let text = "use parking_lot::MutexGuard;
        static LOG: Mutex<u8> = Mutex::new(0);
        fn log() { *LOG.lock() += 1; }
        pub struct Own<T>(Mutex<T>);
        impl<T> Own<T> {
            pub fn lock(&self) -> MutexGuard<'_, T> { self.0.lock() }
            pub fn logged(&self) -> MutexGuard<'_, T> { log(); self.0.lock() }
            pub fn slow(&self) -> MutexGuard<'_, T> { self.0.try_lock().unwrap_or_else(|| Mutex::lock(&self.0)) }
            pub fn lock_if(&self, is_wanted: bool) -> Option<MutexGuard<'_, T>> { if is_wanted { Some(self.0.lock()) } else { None } }
        }
        pub fn f(own: &Own<u8>) { HERE; }";
    check(
        "reentrant-lock",
        text,
        [
            "let log = LOG.lock(); own.lock()",
            "let log = LOG.lock(); own.logged()",
        ],
    );
    check(
        "reentrant-lock",
        text,
        [
            "let g = own.lock(); own.lock_if(false)",
            "let g = own.lock(); own.slow()",
        ],
    );
}
