//! Tests of the check `graph-acyclic`.

use interlock_claims::{ControlMode, Manifest, run_builds};
use interlock_source::{Edition, Sources, Workspace};

const BANK: &str = "
use std::sync::Mutex;
pub struct Bank { a: Mutex<u8>, b: Mutex<u8>, hook: Box<dyn Fn()> }
pub fn forth(bank: &Bank) { let a = bank.a.lock(); let b = bank.b.lock(); drop((b, a)); }
pub fn other(bank: &Bank) { let b = bank.b.lock(); work(); drop(b); }
fn work() {}
";

/// Asserts that the verdict and its reason contain `expected`.
#[track_caller]
fn check(source: &str, (keys, assume): (&str, &str), expected: &str) {
    let manifest = format!(
        "[target]\npath = '.'\n[[claim]]\nid = 'a'\ntitle = 'No cycle'\nassume = [{assume}]\n\
         check = [{{ kind = 'graph-acyclic'{keys} }}]\n\
         control = [{{ edit = 'other', insert_before = 'drop(b)', with = 'drop(bank.a.lock());' }}]"
    );
    let manifest = Manifest::parse("audit.toml", &manifest).unwrap();
    let workspace = Workspace::analyse(Sources::of_text("example", Edition::E2021, source));
    let audit = run_builds(&manifest, &[&workspace], ControlMode::Run, &mut |_| ());
    let verdict = &audit.claims[0].verdict;
    let said = format!("{verdict}: {}", verdict.reason().unwrap_or_default());
    assert!(said.contains(expected), "{said}");
}

#[test]
fn an_inversion_refutes_and_one_order_verifies() {
    check(BANK, ("", ""), "VERIFIED");
    check(BANK, (", module = 'crate'", ""), "VERIFIED");
    check(
        &BANK.replace("work();", "drop(bank.a.lock());"),
        ("", ""),
        "REFUTED",
    );
}

#[test]
fn a_call_that_may_hide_an_edge_needs_the_assumption() {
    let source = BANK.replace("work();", "(bank.hook)();");
    let assume = "{ call = 'graph-acyclic', reason = 'hooks take no lock' }";
    check(&source, ("", ""), "assume `call = \"graph-acyclic\"`");
    check(&source, ("", assume), "VERIFIED");
    check(
        &BANK.replace("work();", "drop(bank.a.lock());"),
        ("", assume),
        "REFUTED",
    );
}

#[test]
fn a_module_without_locks_is_vacuous() {
    check(
        BANK,
        (", module = 'absent'", ""),
        "no function in `absent` holds a lock",
    );
}
