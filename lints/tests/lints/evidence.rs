//! Tests of the evidence that a `deny` needs: two threads that are seen to run at once.

use interlock_lints::{Config, Level, run};
use interlock_lockgraph::LockGraph;
use interlock_source::{Edition, Sources, Workspace};

/// Two sides of each kind of deadlock. `one` and `other` lead to them through four calls.
const DESK: &str = "use std::sync::{Arc, Mutex, RwLock}; use std::thread::spawn;
#[derive(Default)]
pub struct Desk { pens: Mutex<u8>, ink: Mutex<u8>, price: RwLock<u8> }
impl Desk {
    fn fill(&self) { let pens = self.pens.lock(); self.ink.lock(); }
    fn quote(&self) { let price = self.price.read(); self.price.read(); }
    fn drain(&self) { let ink = self.ink.lock(); self.pens.lock(); }
    fn raise(&self) { self.price.write(); }
}
fn one(desk: &Desk) { one_2(desk) }
fn one_2(desk: &Desk) { one_3(desk) }
fn one_3(desk: &Desk) { desk.fill(); desk.quote(); }
fn other(desk: &Desk) { other_2(desk) }
fn other_2(desk: &Desk) { other_3(desk) }
fn other_3(desk: &Desk) { desk.drain(); desk.raise(); }
";

fn levels_with(config: &Config, text: &str) -> Vec<Level> {
    let workspace = Workspace::analyse(Sources::of_text("example", Edition::E2021, text));
    assert_eq!(workspace.coverage().unparsed, []);
    let report = run(&workspace, &LockGraph::build(&workspace), config);
    let deadlocks = report.findings.iter().filter(|it| !it.locks.is_empty());
    deadlocks.map(|finding| finding.level).collect()
}

/// Returns the levels of the inversion and of the recursive read.
fn levels(callers: &str) -> Vec<Level> {
    levels_with(&Config::default(), &format!("{DESK}{callers}"))
}

#[test]
fn two_threads_are_evidence_at_any_distance() {
    let threads = "pub fn open(desk: Arc<Desk>) {
        let second = desk.clone();
        spawn(move || one(&desk));
        spawn(move || other(&second));
    }";
    assert_eq!(levels(threads), [Level::Deny; 2]);
    assert_eq!(
        levels(&threads.replace("other(&second)", "other(&Desk::default())")),
        [Level::Warn; 2]
    );
}

#[test]
fn an_object_from_unknown_code_is_no_evidence() {
    let threads = "pub fn open() {
        spawn(|| one(&lib::load()));
        spawn(|| other(&lib::load()));
    }";
    assert_eq!(levels(threads), [Level::Warn; 2]);
}

#[test]
fn an_exported_function_is_evidence_also_if_the_workspace_calls_it() {
    let entries = "pub fn first(desk: &Desk) { one(desk) } pub fn last(desk: &Desk) { other(desk) }
    pub fn tidy() { last(&lib::load()) }";
    assert_eq!(levels(entries), [Level::Deny; 2]);
    assert_eq!(
        levels(&entries.replace("pub fn last", "fn last")),
        [Level::Warn; 2]
    );
}

#[test]
fn an_uncalled_function_is_evidence_only_if_it_is_given_the_object() {
    let entries =
        "pub fn first(desk: &Desk) { one(desk) } pub fn last(desk: &Desk) { other(desk) }";
    assert_eq!(levels(entries), [Level::Deny; 2]);
    let own = entries.replace("last(desk: &Desk) {", "last() { let desk = &lib::load();");
    assert_eq!(levels(&own), [Level::Warn; 2]);
}

#[test]
fn a_spawner_is_evidence_only_after_the_spawn() {
    let text = "fn serve(desk: Arc<Desk>) { for _ in 0..2 { let desk = desk.clone(); spawn(move || one(&desk)); } }
    pub fn open(desk: Arc<Desk>) { BEFORE; serve(desk.clone()); AFTER; }";
    let with = |before, after| levels(&text.replace("BEFORE", before).replace("AFTER", after));
    assert_eq!(with("", "other(&desk)"), [Level::Deny; 2]);
    assert_eq!(with("other(&desk)", ""), [Level::Warn; 2]);
}

#[test]
fn a_call_with_several_possible_targets_is_no_evidence() {
    let text = "trait Part { fn start(&self); fn stop(&self); }
    impl Part for Desk { fn start(&self) { one(self) } fn stop(&self) { other(self) } }
    impl Part for u8 { fn start(&self) {} fn stop(&self) {} }
    pub struct Shop { part: Box<dyn Part> }
    pub fn start(shop: &Shop) { shop.part.start() }
    pub fn stop(shop: &Shop) { shop.part.stop() }";
    assert_eq!(levels(text), [Level::Warn; 2]);
    assert_eq!(
        levels(&text.replace("dyn Part>", "Desk>")),
        [Level::Deny; 2]
    );
}

#[test]
fn a_guard_across_an_await_needs_a_waiter_that_is_seen() {
    let text = "pub struct Cache { rows: dashmap::DashMap<u8, u8> }
    async fn send(cache: &Cache) { let row = cache.rows.get(&1).unwrap(); lib::send().await; }
    async fn reply(cache: &Cache) { send(cache).await }
    async fn request(cache: &Cache) { reply(cache).await }
    pub async fn serve(cache: &Cache) { request(cache).await }
    fn store(cache: &Cache) { cache.rows.insert(1, 2); }
    pub async fn load(cache: &Cache) { store(cache) }";
    let levels = |text: &str| levels_with(&Config::default(), text);
    assert_eq!(levels(text), [Level::Deny]);
    let own = text.replace(
        "load(cache: &Cache) {",
        "load() { let cache = &lib::load();",
    );
    assert_eq!(levels(&own), [Level::Warn]);
}

#[test]
fn a_level_that_the_user_sets_needs_no_evidence() {
    let lints = ["lock-order-inversion", "recursive-read"];
    let config = Config {
        levels: lints.map(|id| (id.to_owned(), Level::Deny)).into(),
    };
    let entries = "pub fn first(desk: &Desk) { one(desk) } pub fn last() { other(&lib::load()) }";
    assert_eq!(levels(entries), [Level::Warn; 2]);
    assert_eq!(
        levels_with(&config, &format!("{DESK}{entries}")),
        [Level::Deny; 2]
    );
}
