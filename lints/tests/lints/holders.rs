//! Tests that decide if the opponent uses the same object, for types that are constructed in
//! several places.

use interlock_lints::{Config, Level, run};
use interlock_lockgraph::LockGraph;
use interlock_source::{Edition, Sources, Workspace};

/// A cache that is constructed in two places and has a reader that locks it twice.
const CACHE: &str = "
use std::sync::{Arc, RwLock};
struct Cache { rows: RwLock<Vec<u8>> }
impl Cache {
    fn new() -> Cache { Cache { rows: RwLock::new(vec![]) } }
    fn of(rows: Vec<u8>) -> Cache { Cache { rows: RwLock::new(rows) } }
    fn show(&self) -> usize { let rows = self.rows.read().unwrap(); rows.len() + self.rows.read().unwrap().len() }
    fn add(&self) { self.rows.write().unwrap().push(1); }
}
struct Reader { cache: Arc<Cache> }
impl Reader { fn read(&self) { self.cache.show(); } }
struct Writer { cache: Arc<Cache> }
impl Writer { fn write(&self) { self.cache.add(); } }
";

/// Returns the levels of the `recursive-read` findings.
fn levels(text: &str) -> Vec<Level> {
    let workspace = Workspace::analyse(Sources::of_text(
        "example",
        Edition::E2021,
        &format!("{CACHE}{text}"),
    ));
    let report = run(
        &workspace,
        &LockGraph::build(&workspace),
        &Config::default(),
    );
    let found = report
        .findings
        .into_iter()
        .filter(|finding| finding.lint.id == "recursive-read");
    found.map(|found| found.level).collect()
}

#[test]
fn objects_that_are_made_for_two_holders_are_a_note() {
    let apart = "
        fn reader() -> Reader { let cache = Arc::new(Cache::new()); Reader { cache } }
        fn writer() -> Writer { let cache = Arc::new(Cache::of(vec![1])); Writer { cache } }";
    assert_eq!(levels(apart), [Level::Note]);
    let shared = "
        fn both() -> (Reader, Writer) {
            let cache = Arc::new(Cache::new());
            (Reader { cache: cache.clone() }, Writer { cache })
        }";
    assert_eq!(levels(shared), [Level::Deny]);
}

#[test]
fn whoever_holds_the_object_with_the_reader_is_the_other_party() {
    let text = "
        fn writer() -> Writer { let cache = Arc::new(Cache::new()); Writer { cache } }
        fn reader() -> Reader { let cache = Arc::new(Cache::of(vec![1])); Reader { cache } }
        impl Reader { fn fill(&self) { self.cache.add(); } }";
    assert_eq!(levels(text), [Level::Deny]);
}

#[test]
fn a_task_that_runs_both_one_after_the_other_is_a_note() {
    let desk = "
        struct Desk { front: Cache, back: Arc<Cache> }
        impl Desk {
            fn new() -> Desk { Desk { front: Cache::new(), back: Arc::new(Cache::of(vec![1])) } }
            fn read(&self) { self.front.show(); }
            fn fill(&self) { self.front.add(); }
        }";
    let in_turn = "fn work() { let desk = Desk::new(); desk.fill(); desk.read(); }";
    assert_eq!(levels(&format!("{desk}{in_turn}")), [Level::Note]);
    let started = "
        fn work() {
            let desk = Arc::new(Desk::new());
            let other = desk.clone();
            std::thread::spawn(move || other.fill());
            desk.read();
        }";
    assert_eq!(levels(&format!("{desk}{started}")), [Level::Deny]);
}
