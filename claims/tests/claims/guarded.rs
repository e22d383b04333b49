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

pub(super) fn node(body: &str, flush: &str) -> String {
    NODE.replace("BODY", body).replace("FLUSH", flush)
}

/// Decides a claim whose control inserts `bug`, and returns it with the audit's exit code.
pub(super) fn decide(source: &str, check: &str, bug: &str) -> (ClaimResult, u8) {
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
pub(super) fn check(source: &str, keys: &str, expected: (&str, u8)) -> ClaimResult {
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
    for keys in ["kind = 'test'\ntset = 'appends'", "kind = 'test'\ntest = 1"] {
        assert_eq!(decide(&node("", ""), keys, "self.len();").1, 4);
    }
}

#[test]
fn a_stored_function_is_followed_like_any_other_code() {
    let shown = "impl std::fmt::Display for Node {
        fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result { write!(f, \"{}\", TOUCH) } }";
    let stored =
        |value: &str| format!("pub fn set(node: &mut Node) {{ node.hook = Box::new({value}); }}");
    let forms = [
        shown.to_owned() + &stored("|node| println!(\"{node}\")"),
        "pub struct Size(usize); impl From<&Node> for Size { fn from(this: &Node) -> Size { Size(THIS) } }"
            .to_owned() + &stored("|node| { let _: Size = node.into(); }"),
        stored("|this: &Node| std::thread::scope(|scope| { scope.spawn(|| THIS); })"),
        "trait Look { fn look(&self); } impl Look for Node { fn look(&self) { TOUCH; } }".to_owned()
            + &stored("Look::look"),
        "impl Node { const LOOK: fn(&Node) = |this| { THIS; }; }".to_owned() + &stored("Node::LOOK"),
        "fn wrap(node: &mut Node, inner: impl Fn(&Node, u8) + 'static) { node.hook = Box::new(move |node| inner(node, 1)); }
         pub fn set(node: &mut Node) { wrap(node, |this, _| { THIS; }); }".to_owned(),
    ];
    for form in forms {
        let program = |own: &str, other: &str| {
            let node = node("(self.hook)(self);", "").replace("dyn Fn(u8)", "dyn Fn(&Node)");
            node + &form.replace("TOUCH", own).replace("THIS", other)
        };
        check(
            &program("self.len()", "this.len()"),
            "",
            ("INCONCLUSIVE", 4),
        );
        check(&program("0", "0"), "", ("VERIFIED", 0));
    }
}

#[test]
fn a_stored_closure_that_waits_is_a_doubt() {
    let stored = "pub fn set(node: &mut Node, acks: Receiver<()>) { node.hook = Box::new(move |_| { acks.recv(); }); }";
    check(
        &(node("(self.hook)(1);", "") + stored),
        "",
        ("INCONCLUSIVE", 4),
    );
}

#[test]
fn a_callee_may_keep_a_guard_that_another_crate_takes() {
    let kept = "impl Node { fn keys(&self) -> other::Keys { other::take(&self.LOCK) } }";
    let source = |lock| {
        node("drop(log); let keys = self.keys(); self.len();", "") + &kept.replace("LOCK", lock)
    };
    check(&source("log"), "", ("INCONCLUSIVE", 4));
    check(&source("term"), "", ("VERIFIED", 0));
}

/// Checks that the block for the doubts of `fixed` resolves them, and does not resolve those of
/// `broken`.
#[track_caller]
fn check_notices(fixed: &str, broken: &str, keys: &str) {
    let result = check(fixed, keys, ("INCONCLUSIVE", 4));
    let (_, block) = result.remarks.last().unwrap().split_once('\n').unwrap();
    let block = block.replace("reason = \"\"", "reason = 'read'");
    let word = if keys.is_empty() {
        "VERIFIED"
    } else {
        "GUARDED"
    };
    check(fixed, &block, (word, 0));
    check(broken, &block, ("INCONCLUSIVE", 4));
}

#[test]
fn an_edit_around_a_guard_that_is_not_followed_is_a_new_doubt() {
    let fixed = node("let kept = other::keep(log); drop(kept); self.len();", "");
    let broken = fixed.replace("drop(kept);", "");
    check_notices(&fixed, &broken, "doubts = []");
    check_notices(&fixed, &broken, "");
}

#[test]
fn an_edit_of_unread_code_is_a_new_doubt() {
    let fixed = node("#[cfg(unread)] { [1].len(); }", "");
    check_notices(&fixed, &fixed.replace("[1]", "self"), "doubts = []");
}

#[test]
fn a_further_call_or_closure_of_a_recorded_name_is_a_new_doubt() {
    let twice = node("self.flush(); self.flush();", "");
    check_notices(&node("self.flush();", ""), &twice, "doubts = []");

    let fixed = node("(self.hook)(1);", "")
        + "pub fn set(node: &mut Node, one: Arc<Node>, two: Arc<Node>) {
            let _spare = Box::new(move |_: u8| { one.len(); });
            node.hook = Box::new(move |_| { (); }); }";
    check_notices(
        &fixed,
        &fixed.replace("{ (); }", "{ two.len(); }"),
        "doubts = []",
    );
}

#[test]
fn the_other_half_of_a_cycle_cannot_be_recorded() {
    let keys = "kind = 'acquired-before'\nfirst = 'Node::term'\nsecond = 'Node::log'\nwithin = 'Node::append'\n\
                doubts = ['a similar bug in Node::vote']";
    let source = node("drop(log); let term = self.term.lock(); self.len();", "")
        + "impl Node { pub fn vote(&self) { let log = self.log.lock(); let term = self.term.lock(); } }";
    let (result, exit_code) = decide(&source, keys, "self.term.lock();");
    let why = result.verdict.reason().unwrap_or_default();
    assert!(
        exit_code == 4 && why.contains("Node::vote` acquires"),
        "{why}"
    );

    let in_order = source.replace("let log = self.log.lock(); let term", "let term");
    assert_eq!(decide(&in_order, keys, "self.term.lock();").1, 0);
}

#[test]
fn a_map_has_blocking_guards_whichever_use_comes_last() {
    let source = "pub struct Node { log: dashmap::DashMap<u8, u8> }
        impl Node {
            pub async fn append(&self, mut log: Vec<u8>) { let entry = self.log.get(&1); log.push(1); USE; other::idle().await; }
            pub async fn put(&self) { self.log.insert(1, 1); }
            pub fn size(&self) -> usize { self.log.len() } }";
    let keys = "kind = 'lint-absent'\nlint = 'guard-across-await'\nlock = 'Node::log'\nwithin = 'Node::append'\ndoubts = []";
    let exit_code = |used| decide(&source.replace("USE", used), keys, "other::idle().await;").1;
    assert_eq!(
        (
            exit_code("drop(entry)"),
            exit_code("let kept = other::keep(entry)")
        ),
        (0, 4)
    );
}

#[test]
fn an_edit_on_a_way_that_reaches_the_lock_is_a_new_doubt() {
    let fixed = node("let lease = renew(); drop(log);", "")
        + "pub struct Lease(Arc<Node>); impl Drop for Lease { fn drop(&mut self) { self.0.len(); } }
           fn renew() -> Option<Lease> { current() }
           fn current() -> Option<Lease> { Some(Lease(other::node())).filter(|_| true) }";
    check_notices(&fixed, &fixed.replace("true", "false"), "doubts = []");
}

#[test]
fn a_guard_that_is_bumped_is_acquired_again() {
    let keys = "kind = 'acquired-before'\nfirst = 'Node::term'\nsecond = 'Node::log'\nwithin = 'Node::append'";
    let source = "use parking_lot::{Mutex, MutexGuard};
        pub struct Node { log: Mutex<Vec<u8>>, term: Mutex<u32> }
        impl Node { pub fn append(&self) {
            let mut term = self.term.lock(); let mut log = self.log.lock(); log.push(1);
            MutexGuard::bump(&mut GUARD); } }";
    let exit_code = |guard| decide(&source.replace("GUARD", guard), keys, "self.term.lock();").1;
    assert_eq!((exit_code("term"), exit_code("log")), (4, 0));
}

#[test]
fn the_assumption_for_a_wait_covers_nothing_else_in_its_function() {
    let scoped = "std::thread::scope(|scope| { scope.spawn(|| self.len()); });";
    check_notices(
        &node("self.flush();", ""),
        &node("self.flush();", scoped),
        "",
    );
}
