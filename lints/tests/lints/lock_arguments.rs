//! Tests of locks passed as arguments, where callers determine their identity and order.

use interlock_lints::{Config, Level, run};
use interlock_lockgraph::LockGraph;
use interlock_source::{Edition, Sources, Workspace};

const SUPPORT: &str = "
use std::sync::Mutex;
pub struct Shop { till: Mutex<u8>, safe: Mutex<u8> }
fn both(a: &Mutex<u8>, b: &Mutex<u8>) { let a = a.lock().unwrap(); *b.lock().unwrap() += *a; }
fn one_by_one(a: &Mutex<u8>, b: &Mutex<u8>) { let n = *a.lock().unwrap(); *b.lock().unwrap() += n; }
fn handed_on(a: &Mutex<u8>, b: &Mutex<u8>) { both(a, b); }
";

fn found(code: &str) -> Vec<&'static str> {
    let text = format!("{SUPPORT}\n{code}\n");
    let workspace = Workspace::analyse(Sources::of_text("example", Edition::E2021, &text));
    assert_eq!(workspace.coverage().unparsed, []);
    let findings = run(
        &workspace,
        &LockGraph::build(&workspace),
        &Config::default(),
    )
    .findings;
    findings.iter().map(|finding| finding.lint.id).collect()
}

#[test]
fn one_lock_that_is_given_twice_is_locked_twice() {
    let of = |callee: &str| {
        found(&format!(
            "impl Shop {{ pub fn f(&self) {{ {callee}(&self.till, &self.till); }} }}"
        ))
    };
    assert_eq!(of("both"), ["reentrant-lock"]);
    assert_eq!(of("handed_on"), ["reentrant-lock"]);
    assert_eq!(of("one_by_one"), [""; 0]);
}

#[test]
fn locks_that_are_given_in_both_orders_make_a_ring() {
    let of = |callee: &str, second: &str| {
        let first = format!("pub fn f(&self) {{ {callee}(&self.till, &self.safe); }}");
        found(&format!(
            "impl Shop {{ {first} pub fn g(&self) {{ {callee}({second}); }} }}"
        ))
    };
    assert_eq!(
        of("both", "&self.safe, &self.till"),
        ["lock-order-inversion"]
    );
    assert_eq!(of("both", "&self.till, &self.safe"), [""; 0]);
    assert_eq!(of("one_by_one", "&self.safe, &self.till"), [""; 0]);
}

/// Returns the lints that report accounts paying each other, with `caller` as an extra method.
fn accounts(before: &str, caller: &str) -> Vec<&'static str> {
    found(&format!(
        "pub struct Account {{ id: u64, sum: Mutex<u8>, parts: Vec<Account> }}
        impl Account {{
            pub fn pay(&self, to: &Account) {{ {before} let own = self.sum.lock().unwrap(); *to.sum.lock().unwrap() += *own; }}
            {caller}
        }}"
    ))
}

#[test]
fn two_objects_that_callers_name_in_any_order_are_found() {
    assert_eq!(accounts("", ""), ["lock-order-inversion"]);
    assert_eq!(
        accounts("if self.id > to.id { return to.pay(self); }", ""),
        [""; 0]
    );
    assert_eq!(
        accounts(
            "",
            "pub fn gather(&self) { for part in &self.parts { self.pay(part); } }"
        ),
        [""; 0]
    );

    let handed_on = "pub fn send(&self, to: &Account) { self.pay(to); }";
    assert_eq!(accounts("", handed_on), ["lock-order-inversion"]);

    let named = "fn close(&self, id: u64) { let rest = Account::open(id); self.pay(&rest); }
        fn open(id: u64) -> Account { Account { id, sum: Mutex::new(0), parts: Vec::new() } }";
    assert_eq!(accounts("", named), [""; 0]);

    let unseen = "pub fn settle(&self, all: &dyn elsewhere::All) { let other = all.next(); self.pay(&other); }";
    assert_eq!(accounts("", unseen), [""; 0]);

    // External code may still call the method that only forwards both accounts.
    assert_eq!(
        accounts("", &format!("{handed_on} {named}")),
        ["lock-order-inversion"]
    );
}

#[test]
fn a_task_is_told_which_locks_it_is_given() {
    let one = "async fn one(a: Arc<Mutex<u32>>, b: Arc<Mutex<u8>>) { let x = a.lock(); let y = b.lock(); }";
    let two =
        "fn two(a: Arc<Mutex<u32>>, b: Arc<Mutex<u8>>) { let y = b.lock(); let x = a.lock(); }";

    let levels = |order: &str| {
        let start = format!("tokio::spawn(one({order})); std::thread::spawn(move || two(a, b));");
        let made = "let a = Arc::new(Mutex::new(0u32)); let b = Arc::new(Mutex::new(0u8));";
        let clones = "let (c, d) = (a.clone(), b.clone());";
        let text = format!(
            "use std::sync::{{Arc, Mutex}};\n{one}\n{two}\npub fn start() {{ {made} {clones} {start} }}"
        );
        let workspace = Workspace::analyse(Sources::of_text("example", Edition::E2021, &text));
        let found = run(
            &workspace,
            &LockGraph::build(&workspace),
            &Config::default(),
        )
        .findings;
        let orders = found
            .iter()
            .filter(|finding| finding.lint.id == "lock-order-inversion");
        orders.map(|finding| finding.level).collect::<Vec<_>>()
    };

    assert_eq!(levels("c, d"), [Level::Deny]);
    assert_eq!(levels("a.clone(), b.clone()"), [Level::Deny]);
}
