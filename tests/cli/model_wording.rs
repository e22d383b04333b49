//! Tests that the results of models are decided by their kinds, whatever their words.

use interlock_model_runner::internal::{self, StaticFacts};
use interlock_model_runner::{SetAside, ShardResults, StepRow};
use serde_json::{Value, json};

use super::harness::Scratch;
use super::validation::{closed, validate};

/// The fields that are only shown.
const TEXTS: [&str; 6] = ["what", "object", "object_name", "message", "notes", "cause"];

const NO_CHOICE: &str = "there was no step at which two tasks could go on, and nothing was chosen";
const IGNORED: &str = "the test is ignored: name it in full, or pass --include-ignored";
const ASSUMES_ORDER: &str =
    "the test's own code seems to assume the order in which one thread polls tasks";
const NOT_OVERLAID: &str =
    "the checker did not run it: it has to panic, or has a harness of its own";

fn run(name: &str, verdict: &str, notes: &[&str]) -> Value {
    json!({
        "reason": "model", "package": "p", "suite": "", "binary": "p", "path": name, "name": name,
        "kind": "overlaid", "shard": [0, 1], "verdict": {"kind": verdict}, "executions": 1,
        "prefixes": 0, "checked": 0, "bounds": [], "elapsed_ms": 1, "notes": notes,
    })
}

/// Returns an inversion whose acquisitions lie 100 steps before its end.
fn inversion() -> Value {
    let mut rows = vec![
        ("a", "takes", "lock Mutex 1"),
        ("b", "takes", "lock Mutex 2"),
    ];
    rows.extend([("c", "does", "send mpsc 1"); 100]);
    rows.extend([
        ("a", "STUCK", "lock Mutex 2"),
        ("b", "STUCK", "lock Mutex 1"),
    ]);
    let mut steps = Vec::new();
    for (number, (task, what, object)) in (1..).zip(rows) {
        steps.push(json!({
            "step": number, "task": task, "what": what, "object": object,
            "file": "a.rs", "line": number,
        }));
    }
    steps[102]["holders"] = json!([{"task": "b", "operation": "lock", "file": "a.rs", "line": 2}]);
    steps[103]["holders"] = json!([{"task": "a", "operation": "lock", "file": "a.rs", "line": 1}]);

    let mut run = run("inversion", "failed", &[]);
    run["failure"] = json!({"message": "deadlock! blocked tasks: [a, b]", "steps": steps});
    run
}

fn shard(runs: &[Value]) -> String {
    let start = json!({
        "reason": "start", "schema": 1, "workspace": "p", "command": "run", "shard": [0, 1],
        "scale": "ci", "budget_ms": 1,
    });
    let runs = String::from_iter(runs.iter().map(|run| format!("{run}\n")));
    format!("{start}\n{runs}{}\n", json!({"reason": "end"}))
}

/// Returns a shard of a version that wrote no kinds.
fn old_shard() -> String {
    let mut unchecked = run("unchecked", "nothing-explored", &[NO_CHOICE]);
    unchecked["verdict"]["cause"] = json!(NOT_OVERLAID);
    shard(&[
        inversion(),
        run("order", "failed", &[ASSUMES_ORDER]),
        run("sequential", "nothing-explored", &[NO_CHOICE]),
        run("skipped", "nothing-explored", &[IGNORED]),
        unchecked,
    ])
}

fn merge(scratch: &Scratch, shard: &str, format: &str) -> String {
    scratch.write("0.jsonl", shard);
    let merged = scratch.run(&[
        "model",
        "run",
        "--message-format",
        format,
        "--merge",
        "0.jsonl",
    ]);
    assert_eq!(merged.code, 1, "{}", merged.err);
    merged.out
}

/// Replaces every text below a value.
fn reword(field: &str, value: &mut Value, words: &str) {
    match value {
        Value::String(text) if TEXTS.contains(&field) => *text = words.to_owned(),
        Value::Array(items) => items.iter_mut().for_each(|item| reword(field, item, words)),
        Value::Object(fields) => {
            for (field, value) in fields {
                reword(field, value, words);
            }
        }
        _ => {}
    }
}

#[track_caller]
fn check_decisions(shard: &str) {
    let shards = [ShardResults::read("0.jsonl", shard).unwrap()];
    let mut runs = internal::merge(&shards).runs;
    let set_aside = [
        None,
        None,
        Some(SetAside::NoChoice),
        Some(SetAside::Ignored),
        None,
    ];
    assert_eq!(
        Vec::from_iter(runs.iter().map(|run| run.set_aside())),
        set_aside
    );
    assert!(!runs[0].assumes_order());
    assert!(runs[1].assumes_order());

    let failure = runs[0].failure.as_mut().unwrap();
    assert_eq!(failure.kind, internal::FailureKind::Deadlock);
    let shown = failure
        .step_rows(0)
        .into_iter()
        .filter_map(|row| match row {
            internal::StepRow::Step(step) => Some(step.step),
            internal::StepRow::LeftOut(_) => None,
        });
    assert_eq!(Vec::from_iter(shown), [1, 2, 103, 104]);
    StaticFacts::default().add_lints(failure);
    assert_eq!(
        Vec::from_iter(failure.lints.iter().map(|lint| &lint.id)),
        ["lock-order-inversion"]
    );

    // The released types have no kinds, so they keep the words that their users read.
    let released = interlock_model_runner::merge(&shards).runs;
    assert_eq!(released[2].set_aside(), Some(SetAside::NoChoice));
    assert_eq!(released[3].set_aside(), Some(SetAside::Ignored));
    let failure = released[0].failure.as_ref().unwrap();
    assert_eq!(
        failure.steps.iter().filter(|step| step.is_stuck()).count(),
        2
    );
    assert_eq!(
        failure.step_rows(0).pop(),
        failure.steps.last().map(StepRow::Step)
    );
}

#[test]
fn a_shard_without_kinds_is_read_by_its_words() {
    check_decisions(&old_shard());
}

#[test]
fn rewording_steps_failures_and_notes_changes_no_decision() {
    let typed = merge(&Scratch::new("reworded"), &old_shard(), "json");
    validate(closed("model-1.json"), &typed).unwrap();
    let lines = typed
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).unwrap());
    let mut runs = Vec::from_iter(lines.filter(|line| line["reason"] == "model"));

    // Most of these words have a meaning in older versions.
    for words in [
        "",
        "other words",
        "STUCK",
        "OVERTAKEN",
        "the test never ends",
        NO_CHOICE,
        IGNORED,
        ASSUMES_ORDER,
    ] {
        for run in &mut runs {
            reword("", run, words);
        }
        check_decisions(&shard(&runs));
    }
}

#[test]
fn kinds_of_a_later_version_lose_no_failure() {
    let mut run = inversion();
    run["failure"]["kind"] = json!("later");
    for field in ["kind", "object_kind", "mode"] {
        run["failure"]["steps"][103][field] = json!("later");
    }
    let text = merge(&Scratch::new("later-kinds"), &shard(&[run]), "human");
    assert!(text.contains("a.rs:104"), "{text}");
}

#[test]
fn every_format_explains_a_hang_with_the_end_of_its_output() {
    let mut failed = inversion();
    failed["failure"]["explanation"] = json!(["the reader has ended"]);
    failed["failure"]["output"] = json!("\u{1b}[2J```\ndisk full\n");
    let mut hung = run("socket", "hung", &[]);
    hung["explanation"] = json!(["main waits for a socket"]);
    hung["output"] = json!("listening");
    let shard = shard(&[failed, hung]);

    let scratch = Scratch::new("explained-hang");
    for format in ["human", "markdown", "junit", "github", "json"] {
        let text = merge(&scratch, &shard, format);
        for part in [
            "the reader has ended",
            "disk full",
            "main waits for a socket",
            "listening",
        ] {
            assert!(text.contains(part), "{format}: {text}");
        }
        assert!(!text.contains('\u{1b}'), "{format}: {text}");
    }
    validate(closed("model-1.json"), &merge(&scratch, &shard, "json")).unwrap();
}
