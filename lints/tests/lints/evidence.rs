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

/// Checks that `text` has both deadlocks at `deny` with the first filling of `HOLE`, and neither
/// with the second.
#[track_caller]
fn check_denied(text: &str, [racing, apart]: [&str; 2]) {
    assert_eq!(
        levels(&text.replace("HOLE", racing)),
        [Level::Deny; 2],
        "{racing} in {text}"
    );
    assert!(
        !levels(&text.replace("HOLE", apart)).contains(&Level::Deny),
        "{apart} in {text}"
    );
}

#[test]
fn threads_that_each_have_their_object_are_no_evidence() {
    for threads in [
        "let second = HOLE; spawn(move || one(&desk)); spawn(move || other(&second));",
        "let second = HOLE; spawn(move || one(&second)); other(&desk);",
        "for n in 0..2 { let own = HOLE; spawn(move || if n == 0 { one(&own) } else { other(&own) }); }",
        "async fn first(desk: Arc<Desk>) { one(&desk) } async fn last(desk: Arc<Desk>) { other(&desk) }
         tokio::spawn(first(HOLE)); tokio::spawn(last(desk));",
    ] {
        let text = format!("pub fn open() {{ let desk = Arc::new(Desk::default()); {threads} }}");
        check_denied(&text, ["desk.clone()", "Arc::new(Desk::default())"]);
    }
}

#[test]
fn a_thread_for_each_element_is_no_evidence() {
    let text = "pub fn open(desks: Vec<Arc<Desk>>) {
        for desk in desks { HOLE { let own = desk.clone(); spawn(move || { one(&own); other(&own) }); } }
    }";
    check_denied(text, ["for _ in 0..2", ""]);
    let text = "pub fn open(desks: &'static [Desk]) {
        HOLE { for (_, desk) in desks.iter().enumerate() { spawn(move || { one(desk); other(desk) }); } }
    }";
    check_denied(text, ["loop", ""]);
}

#[test]
fn new_objects_that_point_to_one_owner_share_its_locks() {
    let text = "struct Clerk { desk: Arc<Desk> }
    pub fn open(desk: Arc<Desk>) {
        let first = Clerk { desk: desk.clone() };
        let last = Clerk { desk };
        spawn(move || one(&first.desk));
        spawn(move || other(&last.desk));
    }";
    assert_eq!(levels(text), [Level::Deny; 2]);
}

#[test]
fn a_thread_is_evidence_only_until_it_is_joined() {
    let pushed = "let mut all = Vec::new(); for _ in 0..2 { all.push(spawn(move || one(desk))); }";
    let collected = "let all: Vec<_> = (0..2).map(|_| spawn(move || one(desk))).collect();";
    let join = "for thread in all { thread.join().unwrap(); }";
    for first in [pushed, collected] {
        for last in ["other(desk);", "spawn(move || other(desk));"] {
            let text = format!("pub fn open(desk: &'static Desk) {{ {first} HOLE }}");
            check_denied(
                &text,
                [&format!("{last} {join}"), &format!("{join} {last}")],
            );

            let text = format!(
                "fn load(desk: &'static Desk) {{ {first} HOLE }}
                pub fn open(desk: &'static Desk) {{ load(desk); {last} }}"
            );
            check_denied(&text, ["", join]);
        }
    }
}

#[test]
fn a_constructor_shares_its_object_after_a_loop_that_spawns() {
    let text = "impl Desk { pub fn open() -> Arc<Desk> {
        let desk = Arc::new(Desk { pens: Mutex::new(0), ink: Mutex::new(0), price: RwLock::new(0) });
        HOLE
        desk
    } }";
    let spawns = "for _ in 0..2 { let own = desk.clone(); spawn(move || one(&own)); }";
    check_denied(
        text,
        [
            &format!("{spawns} other(&desk);"),
            &format!("other(&desk); {spawns}"),
        ],
    );
}

#[test]
fn any_wait_that_the_handle_reaches_may_be_its_join() {
    let (thread, task) = (
        "spawn(move || one(desk))",
        "spawn(async move { one(desk) })",
    );
    let pushed = format!("let mut all = vec![]; let own = {thread}; all.push(own);");
    for (first, join) in [
        (pushed.clone(), "for own in all { own.join(); }"),
        (
            pushed.clone(),
            "all.into_iter().for_each(|own| own.join().unwrap());",
        ),
        (pushed, "join_all(all);"),
        (
            format!("let own = Some({thread});"),
            "if let Some(own) = own { own.join(); }",
        ),
        (
            format!("let own = tokio::{task};"),
            "tokio::try_join!(own);",
        ),
        (
            format!("let mut set = tokio::task::JoinSet::new(); set.{task};"),
            "set.shutdown().await;",
        ),
    ] {
        let text = format!(
            "fn join_all(all: Vec<std::thread::JoinHandle<()>>) {{ for own in all {{ own.join(); }} }}
            pub async fn open(desk: &'static Desk) {{ {first} HOLE }}"
        );
        check_denied(
            &text,
            [
                &format!("other(desk); {join}"),
                &format!("{join} other(desk);"),
            ],
        );
    }
}

#[test]
fn a_later_loop_or_another_branch_does_not_meet_a_thread() {
    let loops = "pub fn open(desk: &'static Desk) {
        let mut all = Vec::new();
        for _ in 0..2 { all.push(spawn(move || one(desk))); }
        HOLE
        for _ in 0..2 { spawn(move || other(desk)); }
    }";
    check_denied(loops, ["", "for thread in all { thread.join(); }"]);
    let branches = "pub fn open(desk: &'static Desk) {
        HOLE { if lib::test() { spawn(move || one(desk)); } else { spawn(move || other(desk)); } }
    }";
    check_denied(branches, ["loop", ""]);
}

#[test]
fn helpers_that_await_their_tasks_meet_in_a_join() {
    let text =
        "async fn first(desk: &'static Desk) { tokio::spawn(async move { one(desk) }).await; }
    async fn last(desk: &'static Desk) { tokio::spawn(async move { other(desk) }).await; }
    pub async fn open(desk: &'static Desk) { HOLE; }";
    check_denied(
        text,
        [
            "tokio::join!(first(desk), last(desk))",
            "first(desk).await; last(desk).await",
        ],
    );
}

#[test]
fn a_thread_shares_the_object_that_it_wraps() {
    let text = "struct Clerk { desk: Arc<Desk> }
    impl Clerk { fn new(desk: Arc<Desk>) -> Clerk { Clerk { desk } } }
    pub fn open(desk: Arc<Desk>) { loop {
        let desk = desk.clone();
        spawn(move || { let clerk = Clerk::new(HOLE); one(&clerk.desk); other(&clerk.desk) });
    } }";
    check_denied(text, ["desk", "Arc::default()"]);
}

#[test]
fn a_scope_ends_its_threads() {
    let text = "pub fn open(desk: &Desk) {
        std::thread::scope(|scope| { scope.spawn(|| one(desk)); HOLE scope.spawn(|| other(desk)); });
    }";
    check_denied(text, ["", "}); std::thread::scope(|scope| {"]);
}

#[test]
fn threads_that_take_turns_meet_if_many_run_their_spawner() {
    let text = "fn serve(desk: &'static Desk) {
        spawn(move || one(desk)).join();
        spawn(move || other(desk)).join();
    }
    pub fn open(desk: &'static Desk) { loop { HOLE; } }";
    check_denied(text, ["spawn(move || serve(desk))", "serve(desk)"]);
}

#[test]
fn a_cycle_of_readers_needs_a_writer_that_is_seen() {
    let text = "use std::sync::{Mutex, RwLock}; use std::thread::spawn;
    pub struct Shop { prices: RwLock<u8>, till: Mutex<u8> }
    fn sell(shop: &Shop) { let prices = shop.prices.read(); shop.till.lock(); }
    fn count(shop: &Shop) { let till = shop.till.lock(); shop.prices.read(); }
    fn raise(shop: &Shop) { shop.prices.write(); }
    pub fn open(shop: &'static Shop) {
        BEFORE; spawn(move || sell(shop)); spawn(move || count(shop)); AFTER;
    }";
    let with = |before, after| {
        levels_with(
            &Config::default(),
            &text.replace("BEFORE", before).replace("AFTER", after),
        )
    };
    assert_eq!(with("", "raise(shop)"), [Level::Deny]);
    assert_eq!(with("raise(shop)", ""), [Level::Warn]);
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

/// Returns the levels of a cycle whose threads each take two of the locks `a` to `d`, with or without
/// a level that the user has set.
fn levels_of_cycle(threads: &[&str]) -> Vec<Level> {
    let functions = threads.iter().enumerate().map(|(idx, locks)| {
        let (held, wanted) = locks.split_once(' ').unwrap();
        format!("pub fn f{idx}(s: &S) {{ let held = s.{held}(); s.{wanted}(); }}\n")
    });
    let text = format!(
        "use parking_lot::RwLock;
        pub struct S {{ a: RwLock<u8>, b: RwLock<u8>, c: RwLock<u8>, d: RwLock<u8> }}
        pub fn set(s: &S) {{ s.a.write(); s.b.write(); }}
        {}",
        String::from_iter(functions)
    );
    let chosen = Config {
        levels: [("lock-order-inversion".to_owned(), Level::Deny)].into(),
    };
    let levels = levels_with(&Config::default(), &text);
    assert_eq!(levels_with(&chosen, &text), levels);
    levels
}

#[test]
fn a_cycle_of_four_threads_is_a_warning() {
    let (ab, bc) = ("a.write b.write", "b.write c.write");
    assert_eq!(levels_of_cycle(&[ab, bc, "c.write a.write"]), [Level::Deny]);
    let four = [ab, bc, "c.write d.write", "d.write a.write"];
    assert_eq!(levels_of_cycle(&four), [Level::Warn]);
    let with_shortcut = [&four[..], &["b.write a.write"]].concat();
    assert_eq!(levels_of_cycle(&with_shortcut), [Level::Deny]);
}

#[test]
fn a_waiting_writer_counts_as_a_thread_of_its_cycle() {
    let (ab, ba) = ("a.read b.read", "b.read a.read");
    assert_eq!(levels_of_cycle(&[ab, ba]), [Level::Warn]);
    assert_eq!(levels_of_cycle(&[ab, "b.write a.read"]), [Level::Deny]);
    assert_eq!(levels_of_cycle(&[ab, ba, "b.write a.read"]), [Level::Deny]);
    let three = [ab, "b.write c.write", "c.write a.read"];
    assert_eq!(levels_of_cycle(&three), [Level::Warn]);
}
