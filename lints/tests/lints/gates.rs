//! Tests of gates: an outer lock that all parties hold makes conflicting inner lock orders
//! harmless.

use interlock_lints::{Config, Level, run};
use interlock_lockgraph::LockGraph;
use interlock_source::{Edition, Sources, Workspace};

const HEAD: &str = "
use std::sync::{Arc, Mutex, RwLock};
async fn tick() {}
";

/// Counts the findings of `lint` in `text`.
fn found(lint: &str, text: &str) -> usize {
    let workspace = Workspace::analyse(Sources::of_text(
        "example",
        Edition::E2021,
        &format!("{HEAD}{text}"),
    ));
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
        .count()
}

const AB: &str = "fn ab(&self) { let a = self.a.lock().unwrap(); *self.b.lock().unwrap() += *a; }";
const BA: &str = "fn ba(&self) { let b = self.b.lock().unwrap(); *self.a.lock().unwrap() += *b; }";

/// Counts the lock cycles in a type whose public methods `x` and `y` call its private methods `ab`
/// and `ba`.
fn rings(x: &str, y: &str) -> usize {
    let fields = "big: RwLock<()>, a: Mutex<u8>, b: Mutex<u8>";
    let methods = format!("{AB} {BA} pub fn x(&self) {{ {x} }} pub fn y(&self) {{ {y} }}");
    found(
        "lock-order-inversion",
        &format!("pub struct S {{ {fields} }} impl S {{ {methods} }}"),
    )
}

#[test]
fn a_lock_that_all_callers_hold_is_a_gate() {
    let (writes, reads) = (
        "let _g = self.big.write().unwrap();",
        "let _g = self.big.read().unwrap();",
    );
    let call = |gate: &str, method: &str| format!("{gate} self.{method}();");
    assert_eq!(rings(&call(writes, "ab"), &call(writes, "ba")), 0);
    assert_eq!(rings(&call(writes, "ab"), &call(reads, "ba")), 0);
    assert_eq!(rings(&call(reads, "ab"), &call(reads, "ba")), 1);
    assert_eq!(rings(&call(writes, "ab"), &call("", "ba")), 1);
    // One of the two callers does not hold the gate.
    assert_eq!(
        rings(
            &call(writes, "ab"),
            &format!("self.ab(); {}", call(writes, "ba"))
        ),
        1
    );
    let released = "{ let _g = self.big.write().unwrap(); }";
    assert_eq!(rings(&call(released, "ab"), &call(released, "ba")), 1);
}

#[test]
fn the_lock_around_an_object_is_a_gate_of_its_own_locks() {
    let engine = |fields: &str, word: &str| {
        let calls = "pub fn x(&self) { self.engine.lock().unwrap().ab(); } pub fn y(&self) { let e = self.engine.lock().unwrap(); e.ba(); }";
        let (ab, ba) = (format!("{word} {AB}"), format!("{word} {BA}"));
        let text = format!(
            "{word} struct Engine {{ {fields} }} impl Engine {{ {ab} {ba} }}
            pub struct Api {{ engine: Arc<Mutex<Engine>> }} impl Api {{ {calls} }}"
        );
        found("lock-order-inversion", &text)
    };
    assert_eq!(engine("a: Mutex<u8>, b: Mutex<u8>", ""), 0);
    // Two engines may share locks that are behind an `Arc`.
    assert_eq!(engine("a: Arc<Mutex<u8>>, b: Arc<Mutex<u8>>", ""), 1);
    // Other crates can use a public engine without the outer lock.
    assert_eq!(engine("a: Mutex<u8>, b: Mutex<u8>", "pub"), 1);
}

#[test]
fn a_semaphore_with_one_permit_is_a_gate() {
    let ring = |permits: &str| {
        let method = |name: &str, [one, other]: [&str; 2]| {
            let locks = format!(
                "let x = self.{one}.lock().unwrap(); let y = self.{other}.lock().unwrap();"
            );
            format!(
                "pub async fn {name}(&self) {{ let _p = self.one.acquire().await.unwrap(); {locks} }}"
            )
        };
        let new = format!(
            "pub fn new() -> S {{ S {{ one: tokio::sync::Semaphore::new({permits}), a: Mutex::new(0), b: Mutex::new(0) }} }}"
        );
        let methods = [new, method("ab", ["a", "b"]), method("ba", ["b", "a"])].concat();
        let fields = "one: tokio::sync::Semaphore, a: Mutex<u8>, b: Mutex<u8>";
        found(
            "lock-order-inversion",
            &format!("pub struct S {{ {fields} }} impl S {{ {methods} }}"),
        )
    };
    assert_eq!((ring("1"), ring("2")), (0, 1));
}

#[test]
fn a_thread_does_not_wait_for_the_locks_of_another() {
    let ring = |statics: &str, a: &str, b: &str| {
        let nested = |name: &str, first: &str, second: &str| {
            format!("pub fn {name}() {{ {first} {second} }}")
        };
        let both = [nested("ab", a, b), nested("ba", b, a)].concat();
        found("lock-order-inversion", &format!("{statics} {both}"))
    };

    let own = "thread_local! { static A: Mutex<u8> = Mutex::new(0); static B: Mutex<u8> = Mutex::new(0); }";
    let shared = "static A: Mutex<u8> = Mutex::new(0); static B: Mutex<u8> = Mutex::new(0);";
    let within = |first: &str, second: &str| {
        let inner = format!("{second}.with(|two| *two.lock().unwrap() += *one);");
        format!("{first}.with(|one| {{ let one = one.lock().unwrap(); {inner} }});")
    };

    assert_eq!(
        found(
            "lock-order-inversion",
            &format!(
                "{own} pub fn ab() {{ {} }} pub fn ba() {{ {} }}",
                within("A", "B"),
                within("B", "A")
            )
        ),
        0
    );
    assert_eq!(
        ring(
            shared,
            "let a = A.lock().unwrap();",
            "let b = B.lock().unwrap();"
        ),
        1
    );
}

#[test]
fn who_waits_at_a_gate_waits_for_no_lock_behind_it() {
    let awaits = |gate: &str| {
        let holds = "async fn hold(&self) { let a = self.a.lock().unwrap(); tick().await; }";
        let takes = "fn take(&self) { *self.a.lock().unwrap() += 1; }";
        let calls = format!(
            "pub async fn x(&self) {{ {gate} self.hold().await; }} pub async fn y(&self) {{ {gate} self.take(); }}"
        );
        let text = format!(
            "pub struct S {{ big: tokio::sync::Mutex<()>, a: Mutex<u8> }} impl S {{ {holds} {takes} {calls} }}"
        );
        found("guard-across-await", &text)
    };
    assert_eq!(
        (awaits("let _g = self.big.lock().await;"), awaits("")),
        (0, 1)
    );

    let reads = |gate: &str| {
        let twice = "fn twice(&self) -> u8 { let t = self.t.read().unwrap(); *t + *self.t.read().unwrap() }";
        let writes = "fn write(&self) { *self.t.write().unwrap() += 1; }";
        let calls = format!(
            "pub fn x(&self) {{ {gate} self.twice(); }} pub fn y(&self) {{ {gate} self.write(); }}"
        );
        found(
            "recursive-read",
            &format!(
                "pub struct S {{ big: Mutex<()>, t: RwLock<u8> }} impl S {{ {twice} {writes} {calls} }}"
            ),
        )
    };
    assert_eq!(
        (reads("let _g = self.big.lock().unwrap();"), reads("")),
        (0, 1)
    );
}

#[test]
fn a_function_that_is_also_stored_has_no_gate() {
    let gated = |call: &str| format!("let _big = self.big.write().unwrap(); self.{call}();");
    assert_eq!(rings(&gated("ab"), &gated("ba")), 0);
    assert_eq!(
        rings(&gated("ab"), &(gated("ba") + "other::jobs([Self::ba]);")),
        1
    );
}

/// A shop whose journal is a trait object that refers back to a shop. `sell` calls it.
const SHOP: &str = "use std::sync::Arc; use parking_lot::{Mutex, RwLock};
trait Journal { fn note(&self); }
pub struct Shop { journal: RwLock<Option<Box<dyn Journal>>>, prices: RwLock<u8>, stock: Mutex<u8> }
struct Book { shop: Arc<Shop> }
impl Journal for Book {
    fn note(&self) { let stock = self.shop.stock.lock(); self.shop.prices.write(); }
}
impl Shop {
    pub fn restock(&self) { let gate = self.journal.write(); let prices = self.prices.write(); self.stock.lock(); }
    pub fn sell(&self) { if let Some(journal) = self.journal.read().as_ref() { journal.note(); } }
}";

fn levels(text: &str) -> Vec<Level> {
    let findings = crate::objects::findings(text);
    findings.iter().map(|finding| finding.level).collect()
}

#[test]
fn the_lock_around_an_object_that_refers_back_is_an_assumed_gate() {
    assert_eq!(levels(SHOP), [Level::Warn]);
    let weak = SHOP
        .replace("Arc<Shop>", "std::sync::Weak<Shop>")
        .replace(
            "{ let stock",
            "{ let shop = self.shop.upgrade().unwrap(); let stock",
        )
        .replace("self.shop.stock", "shop.stock")
        .replace("self.shop.prices", "shop.prices");
    assert_eq!(levels(&weak), [Level::Warn]);
    let readers = SHOP.replace("prices.write()", "prices.read()")
        + "pub fn raise(shop: &Shop) { shop.prices.write(); }";
    assert_eq!(levels(&readers), [Level::Warn]);

    for (gated, open) in [
        ("let gate = self.journal.write();", ""),
        ("self.journal.write()", "self.journal.read()"),
        (
            "pub fn sell",
            "pub fn audit(book: &Book) { book.note(); } pub fn sell",
        ),
        (
            "pub fn sell",
            "pub fn pay(&self) { let stock = self.stock.lock(); self.prices.write(); } pub fn sell",
        ),
    ] {
        assert_eq!(levels(&SHOP.replace(gated, open)), [Level::Deny], "{open}");
    }
}

#[test]
fn the_locks_around_the_elements_of_a_list_are_no_gate() {
    let text = SHOP
        .replace(
            "RwLock<Option<Box<dyn Journal>>>",
            "Vec<RwLock<Option<Box<dyn Journal>>>>",
        )
        .replace("self.journal.write", "self.journal[0].write")
        .replace("self.journal.read", "self.journal[1].read");
    assert_eq!(levels(&text), [Level::Deny]);
}
