//! Tests of lock-order cycles: which can deadlock, and which locations a finding lists.

use interlock_lints::{Config, Finding, Level, run};
use interlock_lockgraph::LockGraph;
use interlock_source::{Edition, Sources, Workspace};

const SUPPORT: &str = "
use std::sync::{Arc, Mutex, RwLock};
pub struct S { a: Mutex<u32>, b: Mutex<u32>, c: Mutex<u32>, r: RwLock<u32>, q: RwLock<u32>, gate: Mutex<u32>, peers: Vec<Peer> }
pub struct Peer { gate: Mutex<u32> }
";

fn findings(code: &str) -> Vec<Finding> {
    let text = format!("{SUPPORT}\n{code}\n");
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
        .filter(|finding| finding.lint.id == "lock-order-inversion")
        .collect()
}

/// Asserts the levels of the findings for the given methods of `S`.
#[track_caller]
fn expect(methods: &str, levels: &[Level]) {
    let found = findings(&format!("impl S {{ {methods} }}"));
    assert_eq!(
        found
            .iter()
            .map(|finding| finding.level)
            .collect::<Vec<_>>(),
        levels,
        "{found:#?}"
    );
}

const AB: &str = "pub fn ab(&self) { let a = self.a.lock(); let b = self.b.lock(); }";
const BA: &str = "pub fn ba(&self) { let b = self.b.lock(); let a = self.a.lock(); }";

#[test]
fn every_place_that_closes_the_ring_is_named() {
    let twice = AB.replace("ab(", "again(");
    let found = findings(&format!("impl S {{ {AB} {twice} {BA} }}"));
    assert_eq!(found.len(), 1);
    for item in ["ab", "again", "ba"] {
        let path = format!("example::S::{item}");
        assert_eq!(
            found[0]
                .steps
                .iter()
                .filter(|step| step.place.item == path)
                .count(),
            2,
            "{item}"
        );
    }
}

#[test]
fn a_suppression_hides_no_ring_that_another_place_closes() {
    let allowed = AB.replace(
        "let b",
        "\n// interlock: allow(lock-order-inversion): runs at the start\nlet b",
    );
    let items = |methods: &str| -> Vec<String> {
        let found = findings(&format!("impl S {{ {methods} }}"));
        found
            .iter()
            .map(|finding| finding.primary.item.clone())
            .collect()
    };
    assert_eq!(items(&format!("{AB} {BA}")), ["example::S::ab"]);
    assert_eq!(items(&format!("{allowed}\n{BA}")), Vec::<String>::new());
    let again = AB.replace("ab(", "again(");
    assert_eq!(
        items(&format!("{allowed}\n{again}\n{BA}")),
        ["example::S::again"]
    );
}

#[test]
fn rings_among_the_locks_of_one_type_are_one_finding() {
    let [bc, cb] = [AB.replace("b.", "c."), BA.replace("b.", "c.")]
        .map(|method| method.replace("fn ", "fn c_"));
    let found = findings(&format!("impl S {{ {AB} {BA} {bc} {cb} }}"));
    assert_eq!(found.len(), 1);
    assert_eq!(
        found[0].locks,
        ["example::S::a", "example::S::b", "example::S::c"]
    );
}

#[test]
fn rings_that_share_no_lock_are_two_findings() {
    let other = [AB, BA]
        .concat()
        .replace("a.", "c.")
        .replace("b.", "gate.")
        .replace("fn ", "fn c_");
    assert_eq!(
        findings(&format!("impl S {{ {AB} {BA} {other} }}")).len(),
        2
    );
}

const READ_R_WRITE_Q: &str = "pub fn rq(&self) { let r = self.r.read(); let q = self.q.write(); }";
const READ_Q_READ_R: &str = "pub fn qr(&self) { let q = self.q.read(); let r = self.r.read(); }";

#[test]
fn a_reader_waits_behind_a_writer_that_waits_for_a_reader() {
    let writer = "pub fn w(&self) { *self.r.write().unwrap() = 1; }";
    expect(
        &[READ_R_WRITE_Q, READ_Q_READ_R, writer].concat(),
        &[Level::Deny],
    );
    let found = findings(&format!(
        "impl S {{ {READ_R_WRITE_Q} {READ_Q_READ_R} {writer} }}"
    ));
    assert!(
        found[0]
            .steps
            .iter()
            .any(|step| step.place.item == "example::S::w")
    );
}

#[test]
fn readers_share_a_lock_that_nobody_waits_to_write() {
    expect(&[READ_R_WRITE_Q, READ_Q_READ_R].concat(), &[]);
    let tries = "pub fn w(&self) { if let Ok(mut r) = self.r.try_write() { *r = 1; } }";
    expect(&[READ_R_WRITE_Q, READ_Q_READ_R, tries].concat(), &[]);
}

#[test]
fn a_gate_excludes_where_it_is_one_object() {
    let gated = |method: &str, gate: &str| {
        method.replace("{ let", &format!("{{ let gate = {gate}.lock(); let"))
    };
    expect(
        &[gated(AB, "self.gate"), gated(BA, "self.gate")].concat(),
        &[],
    );
    let of_peer = |method: &str| gated(method, "peer.gate").replace("&self", "&self, peer: &Peer");
    expect(&[of_peer(AB), of_peer(BA)].concat(), &[Level::Note]);
    // Only one of the two methods holds the gate.
    expect(
        &[gated(AB, "self.gate"), BA.to_owned()].concat(),
        &[Level::Deny],
    );
}

#[test]
fn methods_that_borrow_one_object_exclusively_may_not_meet() {
    let handler = |other: &str| {
        let [ab, ba] = [AB, BA].map(|method| method.replace("pub ", ""));
        let calls = "fn received(&mut self) { self.s.ab(); } fn notify(RECEIVER) { self.s.ba(); }";
        let calls = calls.replace("RECEIVER", other);
        findings(&format!(
            "impl S {{ {ab} {ba} }} pub struct Handler {{ s: Arc<S> }} impl Handler {{ {calls} }}"
        ))
    };
    let levels = |other: &str| {
        handler(other)
            .iter()
            .map(|finding| finding.level)
            .collect::<Vec<_>>()
    };
    assert_eq!(levels("&mut self"), [Level::Note]);
    assert_eq!(levels("&self"), [Level::Deny]);
}

#[test]
fn who_borrows_the_whole_may_not_meet_who_borrows_a_part() {
    let levels = |field: &str, way: &str| {
        let ab = AB.replace("&self", "&mut self").replace("self.", "self.s.");
        let ba = BA
            .replace("&self", "&mut self")
            .replace("self.", &format!("self.{way}.s."));
        let part = format!("pub struct Part {{ s: Arc<S> }} impl Part {{ {ab} }}");
        let found = findings(&format!(
            "{part} pub struct Whole {{ part: {field} }} impl Whole {{ {ba} }}"
        ));
        found
            .iter()
            .map(|finding| finding.level)
            .collect::<Vec<_>>()
    };
    assert_eq!(levels("Part", "part"), [Level::Note]);
    assert_eq!(
        levels("Arc<Mutex<Part>>", "part.lock().unwrap()"),
        [Level::Deny]
    );
}

#[test]
fn a_variable_that_one_run_locks_in_both_orders_is_no_ring() {
    let both = "{ let x = a.lock(); let y = b.lock(); } { let y = b.lock(); let x = a.lock(); }";
    let made = "let a = Arc::new(Mutex::new(1)); let b = Arc::new(Mutex::new(2));";
    assert_eq!(findings(&format!("pub fn f() {{ {made} {both} }}")), []);
    let other = "let (c, d) = (a.clone(), b.clone()); std::thread::spawn(move || { let y = d.lock(); let x = c.lock(); });";
    assert_eq!(
        findings(&format!("pub fn f() {{ {made} {other} {both} }}")).len(),
        1
    );
}

/// Returns the finding levels for a loop that locks elements of a collection and keeps the guards.
fn in_loop(params: &str, before: &str, head: &str, lock: &str) -> Vec<Level> {
    let code = format!(
        "use std::collections::*; pub struct Regions {{ all: HashMap<u32, Mutex<u32>>, row: Vec<Mutex<u32>> }}
        impl Regions {{ pub fn alter(&self, {params}) {{
            {before} let mut held = Vec::new();
            for {head} {{ held.push({lock}.lock().unwrap()); }}
        }} }}"
    );
    findings(&code)
        .iter()
        .map(|finding| finding.level)
        .collect()
}

#[test]
fn locks_that_a_loop_keeps_in_the_callers_order_are_found() {
    let of_key = |params, before, head| in_loop(params, before, head, "self.all[id]");
    assert_eq!(of_key("ids: &[u32]", "", "id in ids"), [Level::Warn]);
    assert_eq!(
        of_key(
            "ids: &HashSet<u32>",
            "",
            "(at, id) in ids.iter().enumerate()"
        ),
        [Level::Warn]
    );
    assert_eq!(
        of_key("ids: impl IntoIterator<Item = u32>", "", "id in ids"),
        [Level::Warn]
    );
    assert_eq!(
        of_key("ids: &[u32]", "let own = ids.to_vec();", "id in &own"),
        [Level::Warn]
    );
    assert_eq!(
        in_loop("ids: &[u32]", "", "id in ids", "self.all.get(id).unwrap()"),
        [Level::Warn]
    );
}

#[test]
fn guards_that_are_collected_in_the_callers_order_are_found() {
    let of = |ids: &str| {
        let held = "ids.iter().map(|id| self.all[id].lock().unwrap()).collect::<Vec<_>>()";
        let regions =
            "use std::collections::*; pub struct Regions { all: HashMap<u32, Mutex<u32>> }";
        findings(&format!(
            "{regions} impl Regions {{ pub fn alter(&self, ids: {ids}) {{ let held = {held}; }} }}"
        ))
        .len()
    };
    assert_eq!((of("&[u32]"), of("&BTreeSet<u32>")), (1, 0));
}

#[test]
fn locks_that_a_loop_keeps_in_one_order_are_none() {
    let of_key = |params, before, head| in_loop(params, before, head, "self.all[id]");

    assert_eq!(of_key("ids: &BTreeSet<u32>", "", "id in ids"), []);
    assert_eq!(
        of_key(
            "ids: &[u32]",
            "let ids: BTreeSet<u32> = ids.iter().copied().collect();",
            "id in &ids"
        ),
        []
    );
    assert_eq!(
        of_key(
            "ids: &[u32]",
            "let mut own = ids.to_vec(); own.sort();",
            "id in &own"
        ),
        []
    );

    assert_eq!(in_loop("n: usize", "", "id in 0..n", "self.row[id]"), []);
    assert_eq!(
        in_loop(
            "ids: &[u32]",
            "",
            "(at, id) in ids.iter().enumerate()",
            "self.row[at]"
        ),
        []
    );
    assert_eq!(in_loop("n: usize", "", "one in &self.row", "one"), []);
    assert_eq!(in_loop("row: &[Mutex<u32>]", "", "one in row", "one"), []);
}

#[test]
fn exclusive_receivers_keep_each_other_out() {
    let exclusive = [AB, BA].concat().replace("&self", "&mut self");
    expect(&exclusive, &[]);
    let shared = |methods: &str| {
        let found = findings(&format!(
            "pub struct H {{ a: Arc<Mutex<u32>>, b: Arc<Mutex<u32>> }} impl H {{ {methods} }}"
        ));
        found
            .iter()
            .map(|finding| finding.level)
            .collect::<Vec<_>>()
    };
    assert_eq!(shared(&exclusive), [Level::Note]);
    assert_eq!(
        shared(&[&AB.replace("&self", "&mut self"), BA].concat()),
        [Level::Note]
    );
    assert_eq!(shared(&[AB, BA].concat()), [Level::Deny]);
}

#[test]
fn others_rarely_have_what_a_function_has_just_made() {
    let levels = |filled: &str| {
        let found = findings(&format!(
            "pub struct H {{ a: Arc<RwLock<u32>>, b: Arc<RwLock<u32>> }}
            fn open() -> H {{ H {{ a: Arc::new(RwLock::new(1)), b: Arc::new(RwLock::new(1)) }} }}
            impl H {{
                fn fill(&self) {{ *self.b.write().unwrap() = 1; *self.a.write().unwrap() = 1; }}
                pub fn copy(&self, other: &H) {{
                    let new = open();
                    let a = self.a.read();
                    let b = self.b.read();
                    {filled}.fill();
                }}
            }}"
        ));
        found
            .iter()
            .map(|finding| finding.level)
            .collect::<Vec<_>>()
    };
    assert_eq!(levels("new"), [Level::Note]);
    assert_eq!(levels("other"), [Level::Warn]);
}

#[test]
fn locks_of_two_parts_are_not_those_of_one() {
    let levels = |other: &str| {
        let found = findings(&format!(
            "pub struct Pair {{ left: S, right: S }}
            impl S {{ {AB} }}
            impl Pair {{ pub fn cross(&self) {{ let b = self.left.b.lock(); let a = self.{other}.a.lock(); }} }}"
        ));
        found
            .iter()
            .map(|finding| finding.level)
            .collect::<Vec<_>>()
    };
    assert_eq!(levels("right"), [Level::Note]);
    assert_eq!(levels("left"), [Level::Deny]);
}

#[test]
fn a_reader_behind_a_writer_borrows_no_object_that_the_other_one_has_exclusively() {
    let levels = |receiver: &str| {
        let first = READ_R_WRITE_Q
            .replace("write", "read")
            .replace("&self", receiver);
        let writers = "pub fn w(&self) { *self.r.write().unwrap() = 1; } pub fn v(&self) { *self.q.write().unwrap() = 1; }";
        let found = findings(&format!(
            "pub struct H {{ r: Arc<RwLock<u32>>, q: Arc<RwLock<u32>>, m: Mutex<u32> }}
            impl H {{ {first} {} {writers} }}",
            READ_Q_READ_R.replace("q.read", "q.write"),
        ));
        found
            .iter()
            .map(|finding| finding.level)
            .collect::<Vec<_>>()
    };
    assert_eq!(levels("&mut self"), []);
    assert_eq!(levels("&self"), [Level::Deny]);
}

#[test]
fn many_readers_do_not_hide_a_writer() {
    let reader =
        |at| format!("pub fn r{at}(&self) {{ let r = self.r.read(); let q = self.q.read(); }}");
    let readers: String = (0..70).map(reader).collect();
    let writer = "pub fn w(&self) { let r = self.r.write(); let q = self.q.write(); }";
    expect(
        &[readers.as_str(), writer, READ_Q_READ_R].concat(),
        &[Level::Deny],
    );
}

#[test]
fn a_lock_of_the_ring_keeps_out_who_holds_it_already() {
    let again = "pub fn ba(&self) { let r = self.r.read(); let b = self.b.lock(); let again = self.r.read(); }";
    let writer = "pub fn w(&self) { let r = self.r.write(); let b = self.b.lock(); }";
    let is_writer_in_cycle = |reader: &str| {
        let found = findings(&format!("impl S {{ {reader} {writer} }}"));
        let mut steps = found[0].steps.iter();
        steps.any(|step| step.place.item == "example::S::w" && step.message.starts_with("holds"))
    };
    assert!(!is_writer_in_cycle(again));
    let once = again.replacen("let r = self.r.read();", "", 1);
    assert!(is_writer_in_cycle(&once));
}

/// Returns the finding levels for methods of `S` that call a trait whose two implementations lock
/// `a` and `b`.
fn dispatch_levels(methods: &str) -> Vec<Level> {
    let lock = |field: &str| format!("fn tell(&self) {{ let g = self.0.{field}.lock(); }}");
    let found = findings(&format!(
        "pub trait Tell {{ fn tell(&self); }}
        pub struct A(Arc<S>); impl Tell for A {{ {} }}
        pub struct B(Arc<S>); impl Tell for B {{ {} }}
        impl S {{ {methods} }}",
        lock("a"),
        lock("b")
    ));
    found.iter().map(|finding| finding.level).collect()
}

#[test]
fn a_ring_rests_on_one_choice_among_implementations_at_most() {
    let a_tells = "pub fn at(&self, t: &dyn Tell) { let a = self.a.lock(); t.tell(); }";
    let b_tells = "pub fn bt(&self, t: &dyn Tell) { let b = self.b.lock(); t.tell(); }";
    assert_eq!(dispatch_levels(&format!("{a_tells} {BA}")), [Level::Note]);
    assert_eq!(dispatch_levels(&format!("{a_tells} {b_tells}")), []);
}

#[test]
fn a_tree_is_locked_from_the_root_down() {
    let tree = "
        pub enum Tree { List(List), Map(Map), Leaf }
        pub struct List { all: Arc<Mutex<Vec<Tree>>> }
        pub struct Map { all: Arc<Mutex<std::collections::BTreeMap<u32, Tree>>> }
        pub fn show(tree: &Tree) {
            match tree {
                Tree::List(list) => { let all = list.all.lock().unwrap(); for one in all.iter() { show(one); } }
                Tree::Map(map) => { let all = map.all.lock().unwrap(); for (_, one) in all.iter() { show(one); } }
                Tree::Leaf => {}
            }
        }";
    let up = "pub fn up(list: &List, map: &Map) { let inner = map.all.lock(); let outer = list.all.lock(); }";
    assert_eq!(findings(tree), []);
    assert_eq!(findings(&format!("{tree} {up}")).len(), 1);
}

#[test]
fn a_function_that_calls_itself_can_lock_one_object_in_both_orders() {
    let turn = "pub fn turn(&self, n: u32) {
        if n == 0 { let a = self.a.lock(); self.turn(1); } else { let b = self.b.lock(); if n == 1 { self.turn(0); } }
    }";
    assert_eq!(findings(&format!("impl S {{ {turn} }}")).len(), 1);
}

#[test]
fn keys_that_every_caller_sorts_have_one_order() {
    let of = |given: &str| {
        let regions =
            "use std::collections::*; pub struct Regions { all: HashMap<u32, Mutex<u32>> }";
        let alter = "fn alter(&self, ids: &[u32]) { let mut held = Vec::new(); for id in ids { held.push(self.all[id].lock().unwrap()); } }";
        let caller = format!("pub fn f(&self, mut ids: Vec<u32>) {{ {given} }}");
        findings(&format!("{regions} impl Regions {{ {alter} {caller} }}")).len()
    };
    assert_eq!(of("ids.sort(); self.alter(&ids);"), 0);
    assert_eq!(
        of(
            "let ids: Vec<u32> = ids.into_iter().collect::<BTreeSet<_>>().into_iter().collect(); self.alter(&ids);"
        ),
        0
    );
    assert_eq!(
        of("self.resort(); let n = BTreeSet::from([1]); self.alter(&ids);"),
        1
    );
}

#[test]
fn an_upgradable_read_keeps_writers_out_and_excludes_a_second_one() {
    let cycle = |second: &str, mark: &str| {
        format!(
            "pub struct S {{ m: parking_lot::Mutex<u8>, rw: parking_lot::RwLock<u8> }}
            pub fn forth(s: &S) {{ let _u = s.rw.upgradable_read(); let _m = s.m.lock(); }}
            pub fn back(s: &S) {{ let _m = s.m.lock(); let _r = s.rw.{second}(); }} {mark}
            pub fn set(s: &S) {{ let _w = s.rw.write(); }}"
        )
    };
    crate::marked::check("lock-order-inversion", &cycle("read", ""));
    crate::marked::check(
        "lock-order-inversion",
        &cycle("upgradable_read", "//~ warn"),
    );
}
