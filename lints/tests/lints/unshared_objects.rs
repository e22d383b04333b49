//! Tests of objects that are not yet shared, or no longer shared, so that their locks have no
//! opponent.

use interlock_lints::{Config, Level, run};
use interlock_lockgraph::LockGraph;
use interlock_source::{Edition, Sources, Workspace};

const HEAD: &str = "
use std::sync::{Arc, Mutex};
use std::thread::{scope, spawn};
static ALL: Mutex<Vec<Arc<S>>> = Mutex::new(Vec::new());
async fn tick() {}
#[derive(Default)] pub struct S { a: Mutex<u8>, b: Mutex<u8> }
impl S {
    pub fn ab(&self) { let a = self.a.lock().unwrap(); *self.b.lock().unwrap() = *a; }
    fn ba(&self) { let b = self.b.lock().unwrap(); *self.a.lock().unwrap() = *b; }
    async fn waits(&self) { let a = self.a.lock().unwrap(); tick().await; }
";

/// Returns `true` if `lint` reports more than a note when `methods` are added to `S`.
fn finds(lint: &str, methods: &str) -> bool {
    let text = format!("{HEAD}{methods}\n}}");
    let workspace = Workspace::analyse(Sources::of_text("example", Edition::E2021, &text));
    let report = run(
        &workspace,
        &LockGraph::build(&workspace),
        &Config::default(),
    );
    report
        .findings
        .iter()
        .any(|finding| finding.lint.id == lint && finding.level > Level::Note)
}

/// Asserts for each pair that the first source is silent and its twin with the bug is reported.
fn compare(lint: &str, pairs: &[(&str, &str)]) {
    let expected: Vec<_> = pairs
        .iter()
        .map(|(silent, bug)| ((*silent, false), (*bug, true)))
        .collect();
    let found = |text| (text, finds(lint, text));
    let found: Vec<_> = pairs
        .iter()
        .map(|(silent, bug)| (found(*silent), found(*bug)))
        .collect();
    assert_eq!(found, expected);
}

#[test]
fn a_helper_has_the_object_alone_if_all_its_callers_have() {
    compare(
        "lock-order-inversion",
        &[
            (
                "pub fn close(&mut self) { self.ba(); }",
                "pub fn close(&self) { self.ba(); }",
            ),
            (
                "pub fn close(self) { self.ba(); }",
                "pub fn close(self: Arc<Self>) { self.ba(); }",
            ),
            (
                "pub fn close(&mut self) { self.flush(); } fn flush(&self) { self.ba(); }",
                "pub fn close(&mut self) { self.flush(); } pub fn flush(&self) { self.ba(); }",
            ),
            (
                "pub fn close(&mut self) { self.ba(); }",
                "pub fn close(&mut self) { self.ba(); } pub fn all(all: &[S]) { all.iter().for_each(Self::ba); }",
            ),
        ],
    );
}

#[test]
fn a_new_object_is_alone_until_others_get_it() {
    compare(
        "lock-order-inversion",
        &[
            (
                "pub fn new() -> Arc<S> { let s = Arc::new(S::default()); s.ba(); s }",
                "pub fn new() -> Arc<S> { let s = Arc::new(S::default()); let t = s.clone(); spawn(move || t.ab()); s.ba(); s }",
            ),
            (
                "pub fn add() { let s = Arc::new(S::default()); s.ba(); ALL.lock().unwrap().push(s); }",
                "pub fn add() { let s = Arc::new(S::default()); ALL.lock().unwrap().push(s.clone()); s.ba(); }",
            ),
            (
                "pub fn go() { for _ in 0..2 { let s = Arc::new(S::default()); s.ba(); spawn(move || s.ab()); } }",
                "pub fn go() { let s = Arc::new(S::default()); for _ in 0..2 { s.ba(); let s = s.clone(); spawn(move || s.ab()); } }",
            ),
        ],
    );
}

#[test]
fn an_object_is_alone_again_when_all_tasks_have_ended() {
    let all = |then: &str| {
        let start = "let t = s.clone(); all.push(spawn(move || t.ab()));";
        format!(
            "pub fn go() {{ let s = Arc::new(S::default()); let mut all = vec![]; for _ in 0..2 {{ {start} }} {then} s.ba(); }}"
        )
    };
    compare(
        "lock-order-inversion",
        &[
            (
                "pub fn go() { let s = S::default(); scope(|t| { t.spawn(|| s.ab()); }); s.ba(); }",
                "pub fn go() { let s = S::default(); scope(|t| { t.spawn(|| s.ab()); s.ba(); }); }",
            ),
            (
                &all("for one in all { one.join().unwrap(); }"),
                &all("all.pop().unwrap().join().unwrap();"),
            ),
        ],
    );
}

#[test]
fn branches_of_one_join_share_what_their_task_has_alone() {
    compare(
        "guard-across-await",
        &[(
            "pub async fn go(&mut self) { self.waits().await; self.waits().await; }",
            "pub async fn go(&mut self) { tokio::join!(self.waits(), self.waits()); }",
        )],
    );
}
