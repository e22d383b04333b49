//! Tests of two locations that only one function reaches. They can deadlock only if that function
//! runs twice concurrently.

use interlock_lints::{Config, Level, run};
use interlock_lockgraph::LockGraph;
use interlock_source::{Edition, Sources, Workspace};

/// Returns the levels of the findings of `lint` in methods of a type with two mutexes and a
/// reader-writer lock.
fn levels(lint: &str, methods: &str) -> Vec<Level> {
    let text = format!(
        "use std::sync::{{Arc, Mutex, RwLock}};
        pub struct S {{ a: Mutex<u8>, b: Mutex<u8>, limit: RwLock<u8> }}
        impl S {{ {methods} }}
        pub fn start(s: Arc<S>, n: u8) {{
            let other = s.clone(); std::thread::spawn(move || other.tick(n)); s.tick(n);
        }}"
    );
    let workspace = Workspace::analyse(Sources::of_text("example", Edition::E2021, &text));
    assert_eq!(workspace.coverage().unparsed, []);
    let report = run(
        &workspace,
        &LockGraph::build(&workspace),
        &Config::default(),
    );
    report
        .findings
        .iter()
        .filter(|finding| finding.lint.id == lint)
        .map(|finding| finding.level)
        .collect()
}

const AB: &str = "fn ab(&self) { let a = self.a.lock().unwrap(); *self.b.lock().unwrap() += *a; }";
const BA: &str = "fn ba(&self) { let b = self.b.lock().unwrap(); *self.a.lock().unwrap() += *b; }";
const READS: &str = "fn reads(&self) -> u8 { let first = self.limit.read().unwrap(); *first + *self.limit.read().unwrap() }";
const WRITES: &str = "fn writes(&self) { *self.limit.write().unwrap() += 1; }";

fn ring(callers: &str) -> Vec<Level> {
    levels("lock-order-inversion", &format!("{AB} {BA} {callers}"))
}

fn reads(callers: &str) -> Vec<Level> {
    levels("recursive-read", &format!("{READS} {WRITES} {callers}"))
}

#[test]
fn two_steps_of_one_function_are_a_warning() {
    assert_eq!(
        ring("fn tick(&self, n: u8) { self.ab(); self.ba(); }"),
        [Level::Warn]
    );
    assert_eq!(
        reads("fn tick(&self, n: u8) { self.reads(); self.writes(); }"),
        [Level::Warn]
    );
}

#[test]
fn a_second_way_to_one_of_the_places_is_an_error() {
    assert_eq!(
        ring("fn tick(&self, n: u8) { self.ab(); self.ba(); } pub fn stop(&self) { self.ba(); }"),
        [Level::Deny]
    );
    let callers = "fn tick(&self, n: u8) { self.reads(); self.writes(); } pub fn set(&self) { self.writes(); }
        pub fn get(&self) { self.reads(); }";
    assert_eq!(reads(callers), [Level::Deny]);
}

#[test]
fn an_exported_step_has_other_callers() {
    let methods = format!("pub {AB} pub {BA} fn tick(&self, n: u8) {{ self.ab(); self.ba(); }}");
    assert_eq!(levels("lock-order-inversion", &methods), [Level::Deny]);
}

#[test]
fn a_step_on_another_thread_is_an_error() {
    let tick = "fn tick(self: Arc<Self>, n: u8) {
        for _ in 0..2 { let other = self.clone(); std::thread::spawn(move || other.ab()); self.ba(); }
    }";
    assert_eq!(ring(tick), [Level::Deny]);
}

#[test]
fn a_further_doubt_makes_it_a_note() {
    let sometimes = "fn ab(&self, n: u8) {
        let a = if n > 3 { Some(self.a.lock().unwrap()) } else { None };
        *self.b.lock().unwrap() += 1;
    }";
    let ring = |callers: &str| {
        levels(
            "lock-order-inversion",
            &format!("{sometimes} {BA} {callers}"),
        )
    };
    assert_eq!(
        ring("fn tick(&self, n: u8) { self.ab(n); self.ba(); }"),
        [Level::Note]
    );
    assert_eq!(
        ring("pub fn x(&self, n: u8) { self.ab(n); } pub fn y(&self) { self.ba(); }"),
        [Level::Warn]
    );
}

#[test]
fn a_function_that_only_outside_code_calls_runs_on_any_number_of_threads() {
    assert_eq!(
        ring("pub fn both(&self) { self.ab(); self.ba(); }"),
        [Level::Deny]
    );
}

#[test]
fn workers_that_are_started_in_a_loop_run_twice_at_once() {
    let pool = "pub fn pool(self: Arc<Self>) {
        for n in 0..8 { let s = self.clone(); std::thread::spawn(move || if n > 3 { s.ab() } else { s.ba() }); }
    }";
    assert_eq!(ring(pool), [Level::Deny]);
}
