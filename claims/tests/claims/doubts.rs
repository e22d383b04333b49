//! Tests each rule of `claims/docs/doubts.md` with code that re-acquires a lock on a hidden path, and a
//! variant that takes a different lock.

use interlock_claims::{
    ClaimResult, Confidence, ControlMode, Manifest, Status, Verdict, run_builds,
};
use interlock_source::{Edition, LoadOptions, Sources, Workspace};

const NODE: &str = "
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, mpsc};
pub struct Node { log: Mutex<Vec<u8>>, other: Mutex<u32>, hook: Box<dyn Fn()> }
pub struct Handle(Arc<Node>);
static NODE: LazyLock<Node> = LazyLock::new(|| unreachable!());
impl Node {
    fn touch(&self) -> u8 { drop(self.TOUCHED.lock()); 0 }
    async fn stop(&self) {}
}
";

const NO_REENTRY: &str = "
[[claim.check]]
kind = 'lock-not-acquired-while'
lock = 'Node::log'
within = 'append'
[[claim.control]]
edit = 'append'
insert_before = 'log.push(1)'
with = 'let again = node.log.lock();'
";

fn decide(text: &str, claim: &str) -> ClaimResult {
    decide_in(
        &Workspace::analyse(Sources::of_text("example", Edition::E2021, text)),
        claim,
    )
}

fn decide_in(workspace: &Workspace, claim: &str) -> ClaimResult {
    let manifest = format!("[target]\npath = '.'\n[[claim]]\nid = 'c'\ntitle = 't'\n{claim}");
    let manifest =
        Manifest::parse("audit.toml", &manifest).unwrap_or_else(|error| panic!("{error}"));
    assert_eq!(workspace.coverage().unparsed, []);
    run_builds(&manifest, &[workspace], ControlMode::Run, &mut |_| ())
        .claims
        .remove(0)
}

/// Builds a test program. `LOCK` in `body` expands to the statements that acquire the guard, which
/// come first if `body` has no `LOCK`.
fn program(touched: &str, items: &str, body: &str) -> String {
    let body = if body.contains("LOCK") {
        body.to_owned()
    } else {
        format!("LOCK {body}")
    };
    let body = body.replace(
        "LOCK",
        "let mut log = node.log.lock().unwrap(); log.push(1);",
    );
    format!(
        "{NODE}{items}\npub async fn append(node: &Arc<Node>, handle: &Handle, n: u8) {{ {body} }}"
    )
    .replace("TOUCHED", touched)
}

#[track_caller]
fn check_twins(items: &str, body: &str) {
    assert_ne!(
        decide(&program("log", items, body), NO_REENTRY).checks[0]
            .outcome
            .status,
        Status::Pass,
        "{body}"
    );
    assert_eq!(
        decide(&program("other", items, body), NO_REENTRY).verdict,
        Verdict::Verified,
        "{body}"
    );
}

#[track_caller]
fn check_doubt(text: &str, claim: &str, expected: &str) {
    let verdict = decide(text, claim).verdict;
    assert!(
        matches!(&verdict, Verdict::Inconclusive(why) if why.contains(expected)),
        "{verdict:?}"
    );
}

fn passes(check: &str, body: &str) -> bool {
    let claim = format!("[[claim.check]]\nwithin = 'append'\n{check}");
    decide(
        &format!("{NODE} pub async fn append(node: &Node, n: u8, is_idle: bool) {{ {body} }}")
            .replace("TOUCHED", "log"),
        &claim,
    )
    .checks[0]
        .outcome
        .status
        == Status::Pass
}

fn assuming(about: &str) -> String {
    format!("{NO_REENTRY}[[claim.assume]]\n{about}\nreason = 'read it'\n")
}

#[test]
fn the_traits_of_the_standard_library_are_followed() {
    check_twins(
        "impl Drop for Handle { fn drop(&mut self) { self.0.touch(); } }",
        "let mut all = vec![Handle(node.clone())]; LOCK all.truncate(0);",
    );
    check_twins(
        "impl From<&Handle> for u8 { fn from(own: &Handle) -> u8 { own.0.touch() } }",
        "log.push(handle.into());",
    );
    check_twins(
        "impl PartialEq for Handle { fn eq(&self, _: &Self) -> bool { self.0.touch() == 0 } }",
        "[handle].contains(&handle);",
    );
    check_twins(
        "struct Id(u8); impl Default for Id { fn default() -> Id { Id(NODE.touch()) } }",
        "let id: Id = None.unwrap_or_default();",
    );
}

#[test]
fn a_derive_comes_to_the_fields() {
    let items = "#[derive(Debug)] struct Outer<'a>(&'a Handle);
        impl std::fmt::Debug for Handle {
            fn fmt(&self, _: &mut std::fmt::Formatter) -> std::fmt::Result { self.0.touch(); Ok(()) }
        }";
    check_twins(items, r#"println!("{:?}", Outer(handle));"#);
}

#[test]
fn a_derive_calls_what_its_attributes_name() {
    let items = r#"#[derive(serde::Serialize)] struct Entry { #[serde(skip_serializing_if = "is_old")] term: u8 }
        fn is_old(term: &u8) -> bool { *term < NODE.touch() }"#;
    check_twins(items, "serde_json::to_string(&Entry { term: n });");
}

#[test]
fn a_lazy_static_runs_its_initialiser() {
    check_twins(
        "static FIRST: LazyLock<u8> = LazyLock::new(|| NODE.touch());",
        "log.push(*FIRST);",
    );
}

#[test]
fn another_crate_runs_what_it_is_given() {
    check_twins("", "backoff::retry(|| node.touch());");
    check_twins("", "backoff::with_lock(&node.TOUCHED);");
    let writer = "impl std::io::Write for Handle { fn flush(&mut self) -> std::io::Result<()> { self.0.touch(); Ok(()) } }";
    check_twins(
        writer,
        "let mut out = std::io::BufWriter::new(Handle(node.clone())); LOCK out.flush();",
    );
}

#[test]
fn waiting_for_a_task_is_waiting_for_its_locks() {
    check_twins("", "std::thread::spawn(|| NODE.touch()).join();");
    check_twins("", "tokio::spawn(async { NODE.touch() }).await;");
    check_twins(
        "",
        "std::thread::scope(|scope| { scope.spawn(|| node.touch()); });",
    );
    check_twins(
        "",
        "for _ in 0..n { if node.TOUCHED.try_lock().is_ok() { break; } }",
    );

    check_doubt(
        &program(
            "other",
            "",
            "let (_, reply) = mpsc::channel::<u8>(); reply.recv();",
        ),
        NO_REENTRY,
        "may wait for another task",
    );
    assert_eq!(
        decide(
            &program("log", "", "std::thread::spawn(|| NODE.touch());"),
            NO_REENTRY
        )
        .verdict,
        Verdict::Verified
    );
}

#[test]
fn a_guard_lives_on_where_it_is_handed() {
    check_twins(
        "fn finish(node: &Node, log: MutexGuard<Vec<u8>>) { node.touch(); }",
        "finish(node, log);",
    );
    check_doubt(
        &program("other", "", "std::mem::forget(log);"),
        NO_REENTRY,
        "may keep a guard",
    );
}

#[test]
fn a_stored_function_is_a_doubt_until_somebody_vouches_for_it() {
    let items = "pub fn install(node: &mut Node) { node.hook = Box::new(|| { NODE.touch(); }); }";
    check_twins(items, "(node.hook)();");
    let text = program("log", items, "\n(node.hook)();");
    let advice = "assume `call = \"hook in example::append\"`";
    check_doubt(&text, NO_REENTRY, advice);
    check_doubt(&text, &assuming("call = 'stop'"), advice);
    check_doubt(&text, &assuming("call = 'hook in Node::touch'"), advice);
    let result = decide(&text, &assuming("call = 'hook in append'"));
    assert_eq!(result.confidence, Some(Confidence::Low));
    assert_eq!(
        (result.verdict, result.assumed.len(), result.remarks.len()),
        (Verdict::Verified, 1, 0)
    );
}

#[test]
fn an_assumption_that_is_not_needed_is_told() {
    let result = decide(&program("other", "", ""), &assuming("call = 'hook'"));
    assert_eq!(
        (result.verdict, result.assumed.len()),
        (Verdict::Verified, 0)
    );
    assert!(
        result.remarks[0].contains("is not needed"),
        "{:?}",
        result.remarks
    );
}

#[test]
fn an_assumption_does_not_hide_a_counterexample() {
    assert_eq!(
        decide(
            &program("log", "", "node.touch();"),
            &assuming("call = 'Node::touch'")
        )
        .verdict,
        Verdict::Refuted
    );
}

#[test]
fn code_that_was_not_read_is_in_the_way() {
    let text = program("log", "", r#"#[cfg(feature = "metrics")] node.touch();"#);
    check_doubt(&text, NO_REENTRY, "cfg(feature = \"metrics\")");
    let result = decide(&text, &assuming("cfg = 'feature = \"metrics\"'"));
    assert_eq!(result.verdict, Verdict::Verified);
    assert!(
        result.unread[0].starts_with("1 place behind"),
        "{:?}",
        result.unread
    );
    check_doubt(
        &program(
            "other",
            r#"include!(concat!(env!("OUT_DIR"), "/more.rs"));"#,
            "",
        ),
        NO_REENTRY,
        "include!",
    );
}

#[test]
fn a_call_is_present_only_on_a_live_path() {
    let is_present = |body| passes("kind = 'call-present'\ncall = 'Node::touch'", body);
    for live in [
        "node.touch();",
        "for _ in 0..n { node.touch(); }",
        "let call = || node.touch(); call();",
    ] {
        assert!(is_present(live), "{live}");
    }
    for dead in [
        "if false { node.touch(); }",
        "return; node.touch();",
        "let call = || node.touch();",
        "other::make().touch();",
    ] {
        assert!(!is_present(dead), "{dead}");
    }
}

#[test]
fn a_future_is_polled_only_if_nothing_can_come_between() {
    let is_polled = |body| passes("kind = 'lint-absent'\nlint = 'unawaited-future'", body);
    assert!(is_polled(
        "let stop = node.stop(); node.touch(); stop.await;"
    ));
    assert!(!is_polled(
        "let stop = node.stop(); if is_idle { return; } stop.await;"
    ));
    assert!(!is_polled(
        "let stop = node.stop(); if is_idle { stop.await; }"
    ));
    assert!(!is_polled(
        "tokio::time::timeout(limit, async { node.stop() }).await;"
    ));
    assert!(!is_polled(
        "if matches!(n, 0).then(|| node.stop()).is_some() { return; } node.touch();"
    ));
    assert!(!is_polled(
        "tokio::select! { biased; _ = async {} => {} _ = node.stop() => {} }"
    ));
}

#[test]
fn a_guard_that_the_next_statement_consumes_guards_nothing() {
    let is_kept = |body| passes("kind = 'lint-absent'\nlint = 'let-underscore-guard'", body);
    assert!(is_kept("let turn = node.other.lock().ok(); node.touch();"));
    assert!(!is_kept(
        "let turn = node.other.lock().ok(); let turn = turn.map(|own| *own); node.touch();"
    ));
}

#[test]
fn the_silence_of_a_lint_that_knows_only_common_shapes_proves_nothing() {
    let check = "kind = 'lint-absent'\nlint = 'wait-cycle'";
    let assumed = format!("{check}\n[[claim.assume]]\ncall = 'wait-cycle'\nreason = 'enough'");
    assert!(!passes(check, "node.touch();"));
    assert!(passes(&assumed, "node.touch();"));
}

#[test]
fn a_control_calls_only_what_is_declared() {
    let claim = NO_REENTRY.replace("let again", "node.flush_all(); let again");
    check_doubt(
        &program("other", "", ""),
        &claim,
        "`flush_all`, which is declared nowhere",
    );
}

#[test]
fn the_same_bug_in_a_twin_function_is_a_doubt() {
    let twin = "pub mod old { pub fn append(node: &crate::Node) { let log = node.log.lock(); node.touch(); } }";
    let claim = NO_REENTRY.replace("'append'", "'crate::append'");
    check_doubt(
        &program("log", twin, ""),
        &claim,
        "`example::old::append`, which has the same name",
    );
    assert_eq!(
        decide(&program("other", twin, ""), &claim).verdict,
        Verdict::Verified
    );
}

#[test]
fn a_renaming_is_answered_with_the_line_to_write() {
    let text = program("other", "", "");
    check_doubt(
        &text.replace("fn append", "fn add"),
        NO_REENTRY,
        "write `within = \"example::add\"`",
    );
    check_doubt(
        &text.replace("log:", "wal:").replace(".log", ".wal"),
        NO_REENTRY,
        "write `lock = \"Node::wal\"`",
    );
    check_doubt(
        &text,
        &NO_REENTRY.replace("log.push", "held.push"),
        "write `insert_before = \"log.push(1)\"`",
    );
}

#[test]
fn a_verdict_rests_on_every_callee_that_was_followed() {
    let rests_on = |shown: &str, unused: &str| {
        let items = format!(
            "impl std::ops::Not for &Handle {{ type Output = u8; fn not(self) -> u8 {{ {shown} }} }} fn unused() -> u8 {{ {unused} }}"
        );
        decide(&program("other", &items, "log.push(!handle);"), NO_REENTRY).rests_on
    };
    assert_ne!(rests_on("1", "1"), rests_on("2", "1"));
    assert_eq!(rests_on("1", "1"), rests_on("1", "2"));
}

#[test]
fn controls_that_share_an_analysis_are_judged_each_by_its_own_edit() {
    let (mut text, mut manifest) = (
        NODE.replace("TOUCHED", "other"),
        "[target]\npath = '.'\n".to_owned(),
    );
    for n in 0..20 {
        text += &format!(
            "pub fn f{n}(node: &Node) {{ let mut log = node.log.lock().unwrap(); log.push(1); }}\n"
        );
        let claim = NO_REENTRY.replace("append", &format!("f{n}"));
        let claim = if n % 3 == 0 {
            claim.replace("node.log", "node.other")
        } else {
            claim
        };
        manifest += &format!("[[claim]]\nid = 'c{n}'\ntitle = 't'\n{claim}");
    }

    let workspace = Workspace::analyse(Sources::of_text("example", Edition::E2021, &text));
    let audit = run_builds(
        &Manifest::parse("audit.toml", &manifest).unwrap(),
        &[&workspace],
        ControlMode::Run,
        &mut |_| (),
    );

    let verified: Vec<bool> = audit
        .claims
        .iter()
        .map(|claim| claim.verdict == Verdict::Verified)
        .collect();
    assert_eq!(verified, (0..20).map(|n| n % 3 != 0).collect::<Vec<_>>());
}

#[test]
fn pasted_checks_are_a_doubt() {
    let both = format!("{NO_REENTRY}[[claim]]\nid = 'd'\ntitle = 'something else'\n{NO_REENTRY}");
    check_doubt(
        &program("other", "", ""),
        &both,
        "`d` has the same checks and controls",
    );
}

#[test]
fn a_lock_that_a_caller_holds_is_a_doubt() {
    let claim = "[[claim.check]]\nkind = 'call-present'\ncall = 'Node::touch'\nwithin = 'scan'";
    let text = |touched| program(touched, "fn scan() { NODE.touch(); }", "scan();");
    check_doubt(
        &text("log"),
        claim,
        "which its caller `example::append` holds",
    );
    assert_eq!(decide(&text("other"), claim).verdict, Verdict::Verified);
}

#[test]
fn a_call_under_the_guard_of_a_callee_is_a_doubt() {
    let claim = NO_REENTRY
        .replace(
            "lock-not-acquired-while'",
            "call-absent-under-lock'\ncall = 'persist'",
        )
        .replace("node.log.lock()", "persist()");
    let items =
        "fn persist() {} fn flush(node: &Node) { let held = node.TOUCHED.lock(); persist(); }";
    check_doubt(
        &program("log", items, "flush(node); LOCK"),
        &claim,
        "under a callee's guard",
    );
    assert_eq!(
        decide(&program("other", items, "flush(node); LOCK"), &claim).verdict,
        Verdict::Verified
    );
}

#[test]
fn an_alias_of_another_build_is_in_the_way() {
    let items = "#[cfg(not(loud))] use quiet as note; #[cfg(loud)] use noisy as note; fn quiet() {} fn noisy() { NODE.touch(); }";
    check_doubt(
        &program("log", items, "note();"),
        NO_REENTRY,
        "has another `note`",
    );
}

#[test]
fn a_stored_function_that_locks_twice_by_itself_is_in_the_way() {
    let items = "pub fn install(node: &mut Node) { node.hook = Box::new(|| { let log = NODE.log.lock(); NODE.touch(); }); }";
    check_twins(items, "(node.hook)(); LOCK");
}

#[test]
fn a_guard_that_a_closure_returns_is_held() {
    check_twins(
        "",
        "{ LOCK } let held = (n > 0).then(|| node.TOUCHED.lock().unwrap()); drop(node.log.lock());",
    );
}

#[test]
fn a_variable_goes_under_a_guard_that_outlives_it() {
    let items = "impl Drop for Handle { fn drop(&mut self) { self.0.touch(); } }";
    check_twins(
        items,
        "{ LOCK } let all = vec![Handle(node.clone())]; node.log.lock().unwrap().push(2)",
    );
    check_twins(
        items,
        "{ LOCK } let held; let all = vec![Handle(node.clone())]; held = node.log.lock();",
    );
}

#[test]
fn a_loop_polls_through_its_callees() {
    let items = "fn is_done() -> bool { *NODE.other.lock().unwrap() > 0 } fn pause() { std::thread::yield_now() }";
    check_doubt(
        &program("other", items, "while !is_done() { pause(); }"),
        NO_REENTRY,
        "may wait for another task",
    );
}

#[test]
fn nobody_can_vouch_for_every_acquisition() {
    let text = program(
        "log",
        "static FIRST: LazyLock<u8> = LazyLock::new(|| NODE.touch());",
        "log.push(*FIRST);",
    );
    check_doubt(
        &text,
        &assuming("call = 'Mutex::lock'"),
        "assume `call = \"FIRST in example::append\"`",
    );
}

#[test]
fn a_constant_argument_may_keep_a_call_from_running() {
    let is_present = |given| {
        let body = format!(
            "fn go(node: &Node, is_due: bool) {{ if is_due {{ node.touch(); }} }} go(node, {given});"
        );
        passes("kind = 'call-present'\ncall = 'Node::touch'", &body)
    };
    assert!(is_present("is_idle") && !is_present("false"));
}

#[test]
fn a_wait_for_a_lock_whose_holder_waits_for_ours_is_a_doubt() {
    let relay = |then: &str| {
        let items = format!(
            "pub fn relay(node: &Node) {{ let other = node.other.lock().unwrap(); {then} }}"
        );
        program("log", &items, "drop(node.other.lock());")
    };
    check_doubt(
        &relay("node.touch();"),
        NO_REENTRY,
        "may wait for a task that waits for its lock",
    );
    assert_eq!(
        decide(&relay("drop(other); node.touch();"), NO_REENTRY).verdict,
        Verdict::Verified
    );
}

#[test]
fn a_claim_that_speaks_of_another_lock_than_its_check_is_a_doubt() {
    let items = "pub struct Peer { raft_node: Mutex<u8> } pub fn step(peer: &Peer) { drop(peer.raft_node.lock()); }";
    let text = program("log", items, "");
    let claim = |cause: &str| format!("root_cause = '{cause}'\n{NO_REENTRY}");
    check_doubt(
        &text,
        &claim("It locked the raft node twice"),
        "text is about `example::Peer::raft_node`",
    );
    assert_eq!(
        decide(&text, &claim("It locked the log of the raft node twice")).verdict,
        Verdict::Verified
    );
}

#[test]
fn a_default_feature_cannot_be_assumed_away() {
    let verdict = |default: &str| {
        let root = std::env::temp_dir().join(format!(
            "interlock-default-{default}-{}",
            std::process::id()
        ));
        let features = format!("default = ['{default}']\nfull = ['eager']\neager = []\nplain = []");
        let package = format!(
            "[package]\nname = 'example'\nedition = '2021'\n[workspace]\n[features]\n{features}"
        );
        std::fs::create_dir_all(root.join("src")).expect("a temporary folder");
        std::fs::write(root.join("Cargo.toml"), package).expect("a temporary file");
        let text = program("log", "", "#[cfg(feature = \"eager\")] node.touch();");
        std::fs::write(root.join("src/lib.rs"), text).expect("a temporary file");

        let options = LoadOptions {
            dir: root.clone(),
            offline: true,
            no_default_features: true,
            ..LoadOptions::default()
        };
        let workspace = Workspace::load(&options).expect("the crate loads");
        let verdict = decide_in(&workspace, &assuming("cfg = 'feature = \"eager\"'")).verdict;
        std::fs::remove_dir_all(&root).expect("the folder is ours");
        verdict
    };

    assert!(
        matches!(verdict("full"), Verdict::Inconclusive(why) if why.contains("is a default feature"))
    );
    assert_eq!(verdict("plain"), Verdict::Verified);
}

#[test]
fn a_guard_that_is_sent_lives_on_in_the_channel() {
    let sends = |sent: &str| {
        let channel = "let (sender, receiver) = tokio::sync::oneshot::channel();";
        program(
            "log",
            "",
            &format!("{channel} let _ = sender.send({sent}); node.touch(); drop(receiver);"),
        )
    };
    check_doubt(&sends("log"), NO_REENTRY, "may keep a guard");
    assert_eq!(
        decide(&sends("drop(log)"), NO_REENTRY).verdict,
        Verdict::Verified
    );
}

#[test]
fn erased_values_behind_a_guard_may_be_of_any_type() {
    let items = "impl Drop for Handle { fn drop(&mut self) { self.0.touch(); } }
        static LEASES: Mutex<Vec<Box<dyn Send>>> = Mutex::new(Vec::new());";
    check_twins(items, "LEASES.lock().unwrap().clear();");
}

#[test]
fn conditional_attributes_run_code() {
    check_twins(
        "#[cfg_attr(traced, tracing::instrument(fields(n = match depth() { n => n })))]
        fn step() {} fn depth() -> u8 { NODE.touch() }",
        "step();",
    );
}

#[test]
fn variables_without_a_plain_binding_are_followed() {
    check_twins("", "let Run = || node.touch(); LOCK Run();");
    check_twins(
        "fn second<F: Fn() -> u8>((_n, run): (u8, F)) { run(); }",
        "let run = || node.touch(); LOCK second((1, run));",
    );
}
