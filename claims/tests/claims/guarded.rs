//! Tests of checks that record their doubts, of the order of two locks, and of assumptions that
//! would hide a bug.

use interlock_claims::{ClaimResult, ControlMode, Manifest, NotRunPolicy, Status, run_builds};
use interlock_source::{Edition, Sources, Workspace};

const NODE: &str = "
use std::sync::{Arc, Mutex, mpsc::Receiver};
pub struct Node { log: Mutex<Vec<u8>>, term: Mutex<u32>, acks: Receiver<()>, hook: Box<dyn Fn(u8)> }
impl Node {
    fn len(&self) -> usize { self.log.lock().unwrap().len() }
    fn flush(&self) { let _ = self.acks.recv();
        FLUSH }
    pub fn append(&self) { let mut log = self.log.lock().unwrap(); log.push(1);
        BODY }
}
";

const CHECK: &str = "kind = 'lock-not-acquired-while'\nlock = 'Node::log'\nwithin = 'Node::append'";
const RECORDED: &str = "doubts = ['Node::flush in Node::append -> Receiver::recv in Node::flush']";

fn node(body: &str, flush: &str) -> String {
    NODE.replace("BODY", body).replace("FLUSH", flush)
}

/// Decides a claim whose control inserts `bug`, and returns it with the audit's exit code.
fn decide(source: &str, check: &str, bug: &str) -> (ClaimResult, u8) {
    let manifest = format!(
        "[target]\npath = '.'\n[[claim]]\nid = 'c'\ntitle = 't'\n[[claim.check]]\n{check}\n\
         [[claim.control]]\nedit = 'Node::append'\ninsert_before = 'log.push(1)'\nwith = '{bug}'"
    );
    let manifest = Manifest::parse("audit.toml", &manifest).unwrap();
    let workspace = Workspace::analyse(Sources::of_text("example", Edition::E2021, source));
    let mut audit = run_builds(&manifest, &[&workspace], ControlMode::Run, &mut |_| ());
    let exit_code = audit.exit_code(NotRunPolicy::Allowed);
    (audit.claims.remove(0), exit_code)
}

#[track_caller]
fn check(source: &str, keys: &str, expected: (&str, u8)) -> ClaimResult {
    let (result, exit_code) = decide(source, &format!("{CHECK}\n{keys}"), "self.len();");
    let verdict = result.verdict.to_string();
    assert_eq!(
        (verdict.as_str(), exit_code),
        expected,
        "{:?}",
        result.verdict
    );
    result
}

#[test]
fn only_a_check_that_records_its_doubts_is_guarded() {
    let source = node("self.flush();", "");
    let result = check(&source, RECORDED, ("GUARDED", 0));
    assert_eq!(result.confidence, None);
    assert!(matches!(
        result.checks[0].outcome.status,
        Status::Unresolved(_)
    ));
    check(&source, "", ("INCONCLUSIVE", 4));
    check(&node("", ""), RECORDED, ("VERIFIED", 0));
}

#[test]
fn a_new_doubt_or_the_bug_fails_a_guarded_claim() {
    let joins = "other::handle().join();";
    check(&node("self.flush();", joins), RECORDED, ("INCONCLUSIVE", 4));
    let second = node("self.flush(); self.acks.recv();", "");
    check(&second, RECORDED, ("INCONCLUSIVE", 4));
    check(
        &node("self.flush();", "self.len();"),
        RECORDED,
        ("REFUTED", 3),
    );
}

#[test]
fn a_guarded_claim_needs_its_control() {
    let keys = format!("{CHECK}\n{RECORDED}");
    let (result, exit_code) = decide(&node("self.flush();", ""), &keys, "log.clear();");
    assert_eq!((result.verdict.is_guarded(), exit_code), (false, 4));
}

#[test]
fn the_block_of_a_new_doubt_records_every_call() {
    let source = node("self.flush(); self.acks.recv();", "self.acks.recv();");
    let result = check(&source, "doubts = []", ("INCONCLUSIVE", 4));
    assert_eq!(result.checks[0].outcome.evidence.len(), 2);
    let (_, block) = result.remarks[0].split_once('\n').unwrap();
    check(&source, block, ("GUARDED", 0));
}

#[test]
fn the_block_of_assumptions_resolves_every_doubt() {
    let source = node("self.flush(); self.acks.recv();", "");
    let result = check(&source, "", ("INCONCLUSIVE", 4));
    let (_, block) = result.remarks[0].split_once('\n').unwrap();
    let block = block.replace("reason = \"\"", "reason = 'read'");
    assert_eq!(check(&source, &block, ("VERIFIED", 0)).assumed.len(), 2);
}

#[test]
fn an_assumption_on_the_path_of_the_control_does_not_count() {
    let assume = "[[claim.assume]]\ncall = 'Node::flush in Node::append'\nreason = 'read'";
    let source = node("self.flush();", "");
    check(&source, assume, ("VERIFIED", 0));

    let control = "[[claim.control]]\nedit = 'Node::flush'\ninsert_at_end = 'self.len();'";
    let keys = format!("{CHECK}\n{assume}\n{control}");
    let (result, exit_code) = decide(&source, &keys, "self.len();");
    let why = result.verdict.reason().unwrap_or_default();
    assert!(
        exit_code == 4 && why.contains("would hide the bug"),
        "{why}"
    );
}

#[test]
fn a_stored_closure_counts_if_it_fits_and_reaches_the_lock() {
    let with = |other: &str| node("(self.hook)(1);", "") + other;
    let stored = "pub fn set(node: &mut Node, other: Arc<Node>) { node.hook = Box::new(move |_| { other.len(); }); }";
    check(&with(stored), "", ("INCONCLUSIVE", 4));
    let of_two = stored
        .replace("|_|", "|_, _|")
        .replace("node.hook =", "let _ =");
    check(&with(&of_two), "", ("VERIFIED", 0));
    let run = "pub fn sum(nodes: Vec<Node>) -> usize { nodes.iter().map(|own| own.len()).sum() }";
    check(&with(run), "", ("VERIFIED", 0));
}

#[test]
fn a_type_parameter_is_the_types_that_the_workspace_gives_it() {
    let source = |given: &str| {
        format!(
            "use std::sync::{{Arc, Mutex}};
            pub struct Node<V> {{ log: Mutex<Vec<V>> }}
            impl<V: From<u8>> Node<V> {{
                fn len(&self) -> usize {{ self.log.lock().unwrap().len() }}
                #[rustfmt::skip]
                pub fn append(&self) {{ let mut log = self.log.lock().unwrap(); log.push(1); log.clear(); }}
            }}
            pub struct Lease(Arc<Node<u8>>);
            impl Drop for Lease {{ fn drop(&mut self) {{ self.0.len(); }} }}
            pub fn run(node: &Node<{given}>) {{ node.append(); }}"
        )
    };
    check(&source("u8"), "", ("VERIFIED", 0));
    check(&source("Lease"), "", ("INCONCLUSIVE", 4));
}

#[test]
fn one_lock_is_acquired_before_another() {
    let keys = "kind = 'acquired-before'\nfirst = 'Node::term'\nsecond = 'Node::log'\nwithin = 'Node::append'";
    let exit_code = |body: &str, flush: &str| {
        let source = node(body, flush) + "pub fn vote(node: &Node) { drop(node.term.lock()); }";
        decide(&source, keys, "drop(self.term.lock());").1
    };
    assert_eq!(exit_code("drop(log); drop(self.term.lock());", ""), 0);
    assert_eq!(exit_code("drop(self.term.lock());", ""), 3);
    assert_eq!(
        exit_code("", "let log = self.log.lock(); drop(self.term.lock());"),
        4
    );
}

#[test]
fn a_misspelt_key_never_passes() {
    let keys = "kind = 'test'\ntset = 'appends'";
    assert_eq!(decide(&node("", ""), keys, "self.len();").1, 4);
}
