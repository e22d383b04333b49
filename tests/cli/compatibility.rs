//! Tests that everything documented in the README and docs at commit 9eaf720 still works. The texts
//! below are copied from there and must never be updated.

use super::harness::{Run, Scratch, interlock_in, root};
use super::schemas::SOURCE;
use super::validation::documents;

const AUDIT: &str = r#"# The three deadlock fixes of the P0.3 document, as claims about the fixture that has them.

[target]
path = "../../fixtures/p0-3-fixed"

[[claim]]
id = "raft-loop-no-second-lock"
title = "The message loop applies conf changes through the guard it holds"
symptom = "The cluster freezes after initialisation and answers no client"
root_cause = "The loop holds the write guard of the raft node and asks for it again to apply a conf change"
origin = "P0.3 deadlock fix verification, fix 1"
[[claim.check]]
kind = "lock-not-acquired-while"
lock = "Cluster::raft_node"
within = "Cluster::run"
[[claim.control]]
title = "the conf change locks the node again"
edit = "Cluster::run"
replace = "guard.apply_conf_change(&cc)"
with = "self.raft_node.lock().await.apply_conf_change(&cc)"
matches = 1

[[claim]]
id = "monitor-takes-no-loop-lock"
title = "The heartbeat monitor asks for elections by channel and takes no lock of the loop"
symptom = "The cluster freezes 20 to 90 seconds after a stream timed out"
root_cause = "The monitor started the election itself, which locks the raft node that its caller holds"
origin = "P0.3 deadlock fix verification, fix 2"
[[claim.check]]
kind = "lock-not-reachable"
lock = "Cluster::raft_node"
from = "Monitor::check_timeouts"
[[claim.check]]
kind = "call-present"
call = "UnboundedSender::send"
within = "Monitor::check_timeouts"
[[claim.control]]
title = "the monitor campaigns itself"
edits = [
  { edit = "Monitor::check_timeouts", replace = "pub fn check_timeouts(&self, elections: &UnboundedSender<ElectionTrigger>)", with = "pub async fn check_timeouts(&self, cluster: &crate::raft::Cluster)", matches = 1 },
  { edit = "Monitor::check_timeouts", insert_at_start = "cluster.campaign().await;", matches = 1 },
]
checks = [1]

[[claim]]
id = "sweep-collects-before-removing"
title = "Expired heartbeats are removed after the iteration has ended"
symptom = "A node freezes silently at 0 % CPU after it logged a timeout"
root_cause = "remove() within the iteration of the same DashMap waits for the shard that the iterator holds"
origin = "P0.3 deadlock fix verification, fix 3"
[[claim.check]]
kind = "lint-absent"
lint = "dashmap-mutation-in-iteration"
within = "Heartbeats::sweep"
[[claim.control]]
title = "the entry is removed while it is iterated"
edit = "Heartbeats::sweep"
insert_before = "expired.push"
with = "self.last.remove(entry.key());"
matches = 1
"#;

const SHARD: &str = concat!(
    r#"{"reason":"start","schema":1,"version":"0.1.0","workspace":"mycrate","command":"run","shard":[0,1],"#,
    r#""scale":"ci","budget_ms":60000}"#,
    "\n",
    r#"{"reason":"model","package":"mycrate","suite":"model-shuttle","binary":"models","path":"hand_off","#,
    r#""name":"hand_off","kind":"interlock","shard":[0,1],"twin":null,"description":{"protocol":1,"#,
    r#""name":"hand_off","question":"Does the successor of a stopped\nmonitor run?","#,
    r#""property":"after all tasks ended, the last group's monitor has run","engine":"shuttle","#,
    r#""search":{"kind":"bounded","preemptions":3},"twins":[{"bug":"M-02","symptom":"unmonitored","#,
    r#""found_within":1}],"pinned":294,"file":"tests/models.rs","source":"5f1e"},"#,
    r#""verdict":{"kind":"complete-up-to","preemptions":3},"words":"complete up to 3 preemptions","fine":true,"#,
    r#""executions":294,"prefixes":0,"checked":200,"bounds":[{"preemptions":0,"executions":1,"bounded":true},"#,
    r#"{"preemptions":1,"executions":7,"bounded":true},{"preemptions":2,"executions":64,"bounded":true},"#,
    r#"{"preemptions":3,"executions":222,"bounded":true}],"elapsed_ms":1234,"failure":null,"replay":null,"#,
    r#""notes":[]}"#,
    "\n",
    r#"{"reason":"twin","judgement":"caught","package":"mycrate","suite":"model-shuttle","binary":"models","#,
    r#""path":"hand_off","name":"hand_off","kind":"interlock","shard":[0,1],"twin":{"bug":"M-02","#,
    r#""symptom":"unmonitored","found_within":1},"description":{"protocol":1,"name":"hand_off","#,
    r#""question":"Does the successor of a stopped\nmonitor run?","property":"after all tasks ended,"#,
    r#" the last group's monitor has run","engine":"shuttle","search":{"kind":"bounded","preemptions":3},"#,
    r#""twins":[{"bug":"M-02","symptom":"unmonitored","found_within":1}],"pinned":294,"file":"tests/models.rs","#,
    r#""source":"5f1e"},"verdict":{"kind":"failed"},"words":"failed","fine":true,"executions":15,"prefixes":0,"#,
    r#""checked":200,"bounds":[],"elapsed_ms":1234,"failure":{"message":"stream s1 is unmonitored","execution":15,"#,
    r#""preemptions":1,"scheduler":"bounded","token":"b1.AQEC","steps":[{"step":1,"task":"starter","#,
    r#""file":"src/slot.rs","line":43,"what":"takes","object":"mutex `slot`","made":null,"held_by":null,"#,
    r#""holders":[],"quiet":false,"class":null},{"step":2,"task":"stopper","file":"src/slot.rs","line":61,"#,
    r#""what":"STUCK lock","object":"mutex `slot`","made":{"file":"src/slot.rs","line":12},"#,
    r#""held_by":"starter since src/slot.rs:43","holders":[],"quiet":false,"class":null}],"steps_total":2,"#,
    r#""steps_quiet":0,"steps_file":null,"classes":["mycrate::Slot::state"],"lints":[]},"#,
    r#""replay":"hand_off+M-02=b1.AQEC","notes":[]}"#,
    "\n",
    r#"{"reason":"end","models":1,"models_fine":1,"twins":1,"twins_caught":1,"executions":294,"exit_code":0,"#,
    r#""notes":[]}"#,
    "\n",
);

const LINTS: &str = "dashmap-guard-reentry dashmap-mutation-in-iteration dropped-task-handle guard-across-await
    let-underscore-guard lock-order-inversion recursive-read reentrant-lock suppression-without-reason
    temporary-guard-extended unawaited-future unused-suppression";

const CELL: &str = "#[lock(mutex)] pub struct Cell<T>;
impl<T> Cell<T> { #[acquire(exclusive)] pub fn grab(&self) -> Ticket<T> {} }
#[guard(blocking)] pub struct Ticket<T>;
impl<T> Deref for Ticket<T> { type Target = T; }
";

const MANIFEST: &str = "[package]\nname = 'sample'\nedition = '2021'\n[workspace]\n";
const BUG: &str =
    "pub fn twice(m: &std::sync::Mutex<u8>) { let _a = m.lock(); let _b = m.lock(); }";

fn run(scratch: &Scratch, line: &str) -> Run {
    scratch.run(&line.split_whitespace().collect::<Vec<_>>())
}

fn read(scratch: &Scratch, file: &str) -> String {
    std::fs::read_to_string(scratch.0.join(file)).unwrap()
}

#[track_caller]
fn has_fields(object: &serde_json::Value, fields: &str) {
    for field in fields.split_whitespace() {
        assert!(
            object.pointer(&format!("/{field}")).is_some(),
            "no {field} in {object}"
        );
    }
}

#[test]
fn check_keeps_its_options_formats_and_exit_codes() {
    let scratch = Scratch::new("compatible-check");
    run(&scratch, "check").assert_exit(101, "Cargo.toml");
    run(scratch.package("pub struct Empty;"), "check --no-cache")
        .assert_exit(5, "nothing was analysed");
    assert!(!scratch.0.join("target").exists());

    scratch.package(BUG);
    for line in [
        "",
        "check --manifest-path Cargo.toml",
        "check -p sample",
        "check --message-format human",
    ] {
        run(&scratch, line).assert_exit(1, "deny[reentrant-lock]");
    }
    run(&scratch, "check --exclude sample").assert_exit(0, "");
    run(&scratch, "check --stats").assert_exit(1, "lock-like receivers");
    run(&scratch, "check --fail-on loud").assert_exit(2, "loud");

    run(
        &scratch,
        "check --message-format markdown --message-format json=report.jsonl",
    )
    .assert_exit(1, "# ");
    assert_eq!(
        read(&scratch, "report.jsonl"),
        run(&scratch, "check --message-format json").out
    );

    scratch.package(&format!(
        "// interlock: allow(reentrant-lock): another instance\n{BUG}"
    ));
    run(&scratch, "check").assert_exit(0, "");
    scratch.package(&format!("{BUG} // interlock: allow(reentrant-lock)"));
    run(&scratch, "check").assert_exit(1, "suppression-without-reason");
}

#[test]
fn features_cfgs_and_targets_choose_the_code() {
    let scratch = Scratch::new("compatible-features");
    scratch.package(&format!(
        "fn f() {{}} #[cfg(any(loom, feature = \"b\", not(feature = \"a\")))] {BUG}"
    ));
    scratch.write(
        "Cargo.toml",
        format!("{MANIFEST}[features]\ndefault = ['a']\na = []\nb = []\n"),
    );
    run(scratch.write("tests/bug.rs", BUG), "check").assert_exit(0, "0 deny, 1 warn");
    for option in [
        "--features b",
        "--all-features",
        "--no-default-features",
        "--cfg loom",
        "--all-targets",
    ] {
        run(&scratch, &format!("check {option}")).assert_exit(1, "reentrant-lock");
    }
}

#[test]
fn the_configuration_keeps_its_keys_and_places() {
    let scratch = Scratch::new("compatible-config");
    scratch.package(BUG).write(
        "Cargo.toml",
        format!("{MANIFEST}[workspace.metadata.interlock.lints]\nreentrant-lock = 'warn'"),
    );
    for (level, code) in [("note", 1), ("warn", 1), ("deny", 0)] {
        run(&scratch, &format!("check --fail-on {level}")).assert_exit(code, "reentrant-lock");
    }

    let with = |text: &str| run(scratch.write("interlock.toml", text), "check");
    scratch.package(BUG);
    for (level, code) in [("allow", 0), ("note", 0), ("warn", 1), ("deny", 1)] {
        with(&format!(
            "fail-on = 'warn'\n[lints]\nreentrant-lock = '{level}'"
        ))
        .assert_exit(code, "");
    }
    with("[lint]").assert_exit(2, "did you mean");

    let suite = "[[model-suite]]\npackage = 'sample'\ncfg = ['loom']\nfeatures = []\nno-default-features = true\n";
    with(&format!(
        "{suite}test = ['loom']\n{suite}lib = true\nown-tests = true"
    ))
    .assert_exit(1, "reentrant-lock");

    scratch
        .package(
            &BUG.replace("std::sync::Mutex", "store::Cell")
                .replace("lock", "grab"),
        )
        .write("models/store.rs", CELL);
    with("").assert_exit(0, "nothing found");
    with(&format!(
        "[[model]]\ncrate = 'store'\nsource = '''{CELL}'''"
    ))
    .assert_exit(1, "reentrant-lock");
    with("[[model]]\ncrate = 'store'\nfiles = ['models/store.rs']")
        .assert_exit(1, "reentrant-lock");
}

#[test]
fn every_lint_keeps_its_name() {
    for lint in LINTS.split_whitespace() {
        interlock_in(root(), &["explain", lint]).assert_exit(0, "Why it matters");
    }
}

#[test]
fn the_json_lines_keep_their_fields() {
    let scratch = Scratch::new("compatible-json");
    let lines = documents(&run(scratch.package(SOURCE), "check --message-format json").out);
    let line = |reason: &str| lines.iter().find(|line| line["reason"] == reason).unwrap();

    assert_eq!(lines[0]["schema"], 1);
    has_fields(line("start"), "version workspace");
    has_fields(
        line("finding"),
        "lint level certainty message fingerprint locks help",
    );
    has_fields(
        &line("finding")["primary"],
        "file line column end_line end_column item",
    );
    has_fields(
        &line("finding")["steps"][0],
        "file line column end_line end_column item message",
    );
    has_fields(
        line("suppressed"),
        "lint level certainty message fingerprint locks primary steps justification",
    );
    has_fields(
        lines.last().unwrap(),
        "files lines unparsed/0/file unparsed/0/line unparsed/0/reason receivers/lock receivers/other receivers/unknown
        calls/resolved calls/unknown macros_unread bodies cfg_skipped files_unreached effects_cut_off build_scripts
        notes unknown_causes unknown_receivers/0/cause unknown_receivers/0/count",
    );
}

#[test]
fn the_graph_keeps_its_formats_and_fields() {
    let scratch = Scratch::new("compatible-graph");
    run(scratch.package(SOURCE), "graph --format dot").assert_exit(0, "digraph");
    let graph = &documents(&run(&scratch, "graph --format json").out)[0];
    assert_eq!(graph["schema"], 1);
    has_fields(graph, "version workspace cycles/0/edges cycles/0/classes");
    has_fields(
        &graph["nodes"][0],
        "id class name family lock_type acquisitions",
    );
    let edge = &graph["edges"][0];
    has_fields(
        edge,
        "id from to item places in_cycle gates held_chain chain/0/place chain/0/item chain/0/callee",
    );
    has_fields(&edge["held"], "place mode operation wait must variable");
    has_fields(&edge["acquired"], "place mode operation wait item assumed");
}

#[test]
fn the_audit_keeps_its_manifest_options_and_exit_codes() {
    let scratch = Scratch::new("compatible-audit");
    let fixture = |name: &str| root().join("fixtures").join(name).display().to_string();
    let audit = AUDIT.replace(
        "\"../../fixtures/p0-3-fixed\"",
        &format!("{:?}", fixture("p0-3-fixed")),
    );

    run(scratch.write("audit.toml", &audit), "audit audit.toml").assert_exit(0, "VERIFIED");
    assert_eq!(
        run(&scratch, "audit . --out report/")
            .assert_exit(0, "VERIFIED")
            .out,
        ""
    );
    assert!(read(&scratch, "report/report.md").contains("raft-loop-no-second-lock"));
    run(&scratch, "audit . --no-controls").assert_exit(4, "INCONCLUSIVE");
    scratch
        .run(&["audit", ".", "--target", &fixture("p0-3-buggy")])
        .assert_exit(3, "REFUTED");

    scratch.write(
        "audit.toml",
        format!("{audit}[[claim]]\nid = 'a'\ntitle = 't'\n[[claim.check]]\nkind = 'test'\n"),
    );
    run(&scratch, "audit .").assert_exit(4, "NOT RUN");
    run(&scratch, "audit . --allow-not-run").assert_exit(0, "NOT RUN");
    run(scratch.write("audit.toml", "[[claims]]"), "audit .").assert_exit(2, "claims");
}

#[test]
fn the_options_of_model_still_parse() {
    let scratch = Scratch::new("compatible-model");
    // With a missing manifest, the run fails after parsing the arguments and before any build.
    let model = |line: &str| {
        run(
            &scratch,
            &format!("model {line} --manifest-path absent/Cargo.toml"),
        )
    };

    for line in [
        "list",
        "run",
        "run one two --verbose",
        "replay NAME=TOKEN",
        "run --cfg loom --test loom",
        "run --cfg loom --lib mpsc",
        "run --own-tests --features shuttle --test models",
        "run --budget 60s --hang-after 30s --memory 4GiB --jobs 2 --shard 0/4",
        "run --overlay -p pool --lib get",
        "run --overlay -p pool --add-test race.rs",
        "run --overlay -p pool --also flume --keep-std",
    ] {
        model(line).assert_exit(101, "absent");
    }
    model("run --no-such-option").assert_exit(2, "--no-such-option");
}

#[test]
fn a_shard_is_still_merged_into_every_format() {
    let scratch = Scratch::new("compatible-merge");
    scratch.write("0.jsonl", SHARD);
    for format in ["human", "json", "junit", "markdown"] {
        let line = format!(
            "model run --merge 0.jsonl --message-format {format} --message-format json=all.jsonl"
        );
        run(&scratch, &line).assert_exit(0, "hand");
    }
    let merged = documents(&read(&scratch, "all.jsonl"));
    for (line_idx, line) in documents(SHARD).iter().enumerate() {
        line.as_object()
            .unwrap()
            .keys()
            .for_each(|field| has_fields(&merged[line_idx], field));
    }
}
