//! Tests of the callers that count as known, and of the budget for following calls.

use crate::marked::check;
use crate::spelling::{analysed, derived};

/// A type whose constructor is the only seen caller of `audit`, which inverts the order of `pay`.
const BANK: &str = "
    use std::sync::Mutex;
    /// The struct Bank.
    pub struct Bank { a: Mutex<u8>, b: Mutex<u8> }
    impl Bank {
        pub fn open() -> Bank {
            let bank = Bank { a: Mutex::new(0), b: Mutex::new(0) };
            bank.audit();
            bank
        }
        pub fn pay(&self) { let _a = self.a.lock(); let _b = self.b.lock(); }
    }";
const AUDIT: &str = "fn audit(&self) { let _b = self.b.lock(); let _a = self.a.lock(); }";

fn is_denied(text: &str) -> bool {
    derived(&analysed(text))
        .iter()
        .any(|finding| finding.starts_with("deny[lock-order-inversion]"))
}

#[test]
fn a_method_has_unknown_callers_if_it_is_exported_or_stored() {
    for (rest, is_open) in [
        ("// See Bank::audit.", false),
        ("pub use bank::Bank;", true),
        ("pub use bank::*;", true),
        ("pub fn open() -> bank::Bank { bank::Bank::open() }", true),
        ("pub fn get() -> &'static bank::Bank { todo!() }", true),
        ("static JOB: fn(&bank::Bank) = bank::Bank::audit;", true),
        ("fn job() -> fn(&bank::Bank) { bank::Bank::audit }", true),
    ] {
        let text = format!("mod bank {{ {BANK} impl Bank {{ pub {AUDIT} }} }} {rest}");
        assert_eq!(is_denied(&text), is_open, "{rest}");
    }
}

#[test]
fn a_trait_method_has_unknown_callers_if_its_trait_is_exported() {
    let text = format!(
        "mod audit {{ pub trait Audit {{ fn audit(&self); }} }}
        use audit::Audit; {BANK} impl Audit for Bank {{ {AUDIT} }}"
    );
    assert!(!is_denied(&text));
    assert!(is_denied(&text.replace("use audit", "pub use audit")));
}

#[test]
fn an_object_is_not_shared_once_all_its_threads_are_joined() {
    for (joins, is_shared) in [
        (
            "for task in tasks { task.join(); } for bank in 0..2 {}",
            false,
        ),
        (
            "let tasks = tasks.into_iter().rev(); for task in tasks { task.join(); }",
            false,
        ),
        (
            "for pair in [tasks] { for task in pair { task.join(); } }",
            false,
        ),
        ("for task in tasks { if maybe() { task.join(); } }", true),
    ] {
        let text = format!(
            "mod bank {{ {BANK} impl Bank {{ pub {AUDIT} }} }}
            pub fn run() {{
                let bank = std::sync::Arc::new(bank::Bank::open());
                let mut tasks = Vec::new(); let other = bank.clone();
                tasks.push(std::thread::spawn(move || other.pay()));
                {joins} bank.audit();
            }}"
        );
        assert_eq!(is_denied(&text), is_shared, "{joins}");
    }
}

#[test]
fn a_recursive_helper_does_not_use_up_the_budget() {
    check(
        "guard-across-await",
        "
        fn count(n: u8) -> u8 { if n < 3 { n } else { count(n - 1) + count(n - 2) + count(n - 3) } }
        async fn pause() { tokio::task::yield_now().await }
        fn wait() { futures::executor::block_on(pause()) } //~ warn
        fn work() { count(9); wait(); }
        pub async fn run(lock: &std::sync::Mutex<u8>) { let _held = lock.lock(); work(); }",
    );
}

#[test]
fn recursion_that_does_not_settle_is_counted() {
    let note = |n_functions: usize| {
        let ring = (0..n_functions).map(|idx| format!("fn f{idx}() {{ f{}() }}", idx + 1));
        let last = format!("fn f{n_functions}() {{ drop(M.lock()); f0() }}");
        let text = format!(
            "static M: std::sync::Mutex<u8> = todo!(); {} {last}",
            String::from_iter(ring)
        );
        interlock_source::internal::cuts_note(&analysed(&text))
    };
    assert_eq!(note(3), None);
    assert!(
        note(12)
            .unwrap()
            .ends_with("1 for locks in recursive functions")
    );
}
