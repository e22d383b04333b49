//! Tests of lists of operations, on `fixtures/scenarios`.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError};

use serde_json::Value;

use super::harness::{Run, Scratch, interlock_with};
use super::model_command::{lines, scratch};
use super::support::reader::blocks;
use super::support::recipe::read;
use super::validation::{closed, validate};

/// Returns the fixture with the library that `init` writes.
fn copy() -> MutexGuard<'static, Scratch> {
    static COPY: LazyLock<Mutex<Scratch>> = LazyLock::new(|| {
        let copy = Scratch::lasting("scenarios");
        copy.package("")
            .run(&["init", "--scenarios"])
            .assert_exit(0, "commit it");
        let copy = copy.with_fixture("scenarios");
        let manifest = read("fixtures/scenarios/Cargo.toml");
        copy.write(
            "Cargo.toml",
            manifest.replace("../../scenarios", "interlock-scenarios"),
        );
        Mutex::new(copy)
    });
    let copy = COPY.lock().unwrap_or_else(PoisonError::into_inner);
    for file in ["interlock-accepted.toml", "interlock-regressions.toml"] {
        let _ = std::fs::remove_file(copy.0.join(file));
    }
    copy
}

/// Runs `test --explore` with these words. The word `BUG` sets that variable.
fn explore(copy: &Scratch, line: &str) -> Run {
    let target = scratch("target");
    let mut variables = vec![("CARGO_TARGET_DIR", target.as_path())];
    let mut words = vec!["test", "--explore", "--locked"];
    for word in line.split(' ') {
        match word {
            "BUG" => variables.push((word, Path::new("1"))),
            _ => words.push(word),
        }
    }
    interlock_with(&copy.0, &variables, &words)
}

fn results(copy: &Scratch, line: &str) -> BTreeMap<String, Value> {
    let run = explore(copy, &format!("--format=json {line}"));
    validate(closed("explore-1.json"), &run.out).unwrap();
    let tests = lines(&run.out)
        .into_iter()
        .filter(|line| line["reason"] == "test");
    tests
        .map(|test| (test["path"].as_str().unwrap().to_owned(), test))
        .collect()
}

fn n_calls(test: &Value) -> usize {
    test["scenario"]["calls"].as_array().map_or(0, Vec::len)
}

#[test]
fn the_bugs_of_published_crates_are_found_and_shrunk() {
    let is_full = std::env::var("INTERLOCK_SCALE").is_ok_and(|scale| scale == "full");
    for seed in 0..if is_full { 5 } else { 1 } {
        let results = results(&copy(), &format!("--test=published --seed={seed} buggy"));
        for test in ["buggy_eyeball", "buggy_r2d2"].map(|name| &results[name]) {
            assert!((3..=5).contains(&n_calls(test)), "{test}");
            assert!(test["failure"]["story"]["race"].is_object(), "{test}");
        }
    }
}

#[test]
fn sound_types_pass() {
    let copy = copy();
    explore(&copy, "--test=published --steps=1500000 sound").assert_exit(0, "5 passed");
    explore(&copy, "--test=rules --steps=3500000").assert_exit(0, "0 failed");
    explore(&copy, "--test=published --executions=20 dashmap")
        .assert_exit(4, "pairs of operations untried");
}

#[test]
fn the_lists_of_the_manual_pass() {
    let [template, ending] = ["docs/guide/scenarios.md", "docs/scenarios.md"].map(|page| {
        let page = read(page);
        let (_, code) = blocks(&page)
            .find(|(language, _)| *language == "rust,ignore")
            .unwrap();
        code.to_owned()
    });
    let list = r#"Scenarios::new(|_| ())
        .async_op("get", async |_, call| call.keep(call.key()))
        .op("put", |_, call| call.value())"#;
    let copy = copy();
    copy.write(
        "tests/manual.rs",
        format!("{template}#[test] fn one() {{ {list}{ending} }}"),
    );
    explore(&copy, "--test=manual --steps=1500000").assert_exit(0, "2 passed");
}

#[test]
fn each_rule_fails_its_smallest_scenario() {
    let failing = [
        ("atomic_result", 2, "`take` returns 0, but no order"),
        ("invariant", 3, "assertion `left == right` failed"),
        (
            "cancelled_waiter",
            3,
            "`recv` waits for ever, but it returns",
        ),
        ("lock_taken_twice", 1, "deadlock!"),
        ("last_drop", 1, "`drop(handle)` waits for ever, and no call"),
        ("slow_worker", 1, "the worker has a bug"),
    ];
    let names = failing.map(|(name, ..)| name).join(" ");
    // This is the budget of the sound twins. With much less, finding a bug depends on the seed, and on
    // the layout of the code. Shrinking needs more.
    explore(
        &copy(),
        &format!("BUG --test=rules --steps=3500000 -- --exact {names}"),
    )
    .assert_exit(1, "0 passed; 6 failed");
    let results = results(
        &copy(),
        &format!("BUG --test=rules --steps=5000000 -- {names} unmarked never_returns"),
    );
    for (name, n_fewest, message) in failing {
        let test = &results[name];
        assert_eq!(n_calls(test), n_fewest, "{test}");
        assert!(
            test["failure"]["message"]
                .as_str()
                .unwrap()
                .starts_with(message),
            "{test}"
        );
        let actors = test["failure"]["story"]["actors"].as_array().unwrap();
        assert!(
            actors.iter().all(|actor| actor["kind"] == "thread"),
            "{test}"
        );
    }
    assert_eq!(results["unmarked_result"]["outcome"], "ok");
    assert_eq!(
        results["never_returns"]["words"],
        "not explored (`wait` has not returned in any scenario)"
    );
}

#[test]
fn a_failure_is_saved_replayed_accepted_and_pasted() {
    let copy = copy();
    let failed = &results(&copy, "BUG --test=rules atomic_result")["atomic_result"];
    explore(&copy, "BUG --test=rules --replay atomic_result")
        .assert_exit(1, "take -> 0  <- wrong result");
    explore(&copy, "--test=rules --replay atomic_result").assert_exit(0, "the failure is gone");
    explore(&copy, "BUG --test=rules -v --seed=9 atomic_result")
        .assert_exit(1, "had failed before");
    explore(&copy, "BUG --test=rules --accept atomic_result").assert_exit(0, "1 accepted");

    let pasted = failed["scenario"]["test"].as_str().unwrap();
    copy.write("tests/pasted.rs", copy.read("tests/rules.rs") + pasted);
    explore(&copy, "BUG --test=pasted atomic_result_").assert_exit(1, "The scenario has 2 calls");
    explore(&copy, "--test=pasted atomic_result_").assert_exit(0, "of 1 scenario)");
    copy.write(
        "tests/pasted.rs",
        copy.read("tests/pasted.rs").replace("\"take\"", "\"draw\""),
    );
    let token = failed["replay"]
        .as_str()
        .unwrap()
        .replace("/rules::", "/pasted::");
    explore(&copy, &format!("BUG --test=pasted --replay {token}"))
        .assert_exit(4, "no longer in the list");
}

#[test]
fn a_search_can_go_on_to_each_distinct_failure() {
    let copy = copy();
    explore(&copy, "BUG --test=rules --accept two_bugs").assert_exit(0, "1 accepted");
    explore(&copy, "BUG --test=rules --seed=5 two_bugs").assert_exit(0, "1 accepted");
    // One accepted failure does not cover the other.
    let accepted = copy.read("interlock-accepted.toml");
    let (first, _) = accepted.split_once("\", \"").unwrap();
    copy.write("interlock-accepted.toml", format!("{first}\"]\n"));
    explore(&copy, "BUG --test=rules two_bugs").assert_exit(1, "but now it");
    let run = explore(
        &copy,
        "BUG --test=rules --all-failures --steps=4000000 two_bugs",
    );
    run.assert_exit(1, "`take` returns")
        .assert_exit(1, "`recv` waits for ever")
        .assert_exit(1, "Failure 2: ");
    assert!(!run.out.contains("Failure 3"), "{}", run.out);
    assert!(!run.out.contains("cut short"), "{}", run.out);
    let endless = "--all-failures --executions=1000000 --time-limit=15s --accept";
    explore(
        &copy,
        &format!("BUG --test=rules {endless} lock_taken_twice"),
    )
    .assert_exit(0, "the search for further failures was cut short");
}

#[test]
fn a_failure_after_a_fault_is_shrunk_too() {
    let line = "--test=rules --faults=io --steps=500000 failed_write";
    explore(&copy(), line).assert_exit(0, "2 passed");
    explore(
        &copy(),
        "--test=rules --faults=io --steps=25000 failed_write",
    )
    .assert_exit(0, "combinations untried");
    explore(&copy(), &format!("BUG {line}"))
        .assert_exit(1, "after a fault: io")
        .assert_exit(1, "The scenario has 2 calls");
}

#[test]
fn a_list_that_a_fix_adds_is_the_evidence_of_its_audit() {
    let buggy = "pub fn take(next: &std::sync::Mutex<u8>) -> u8 {
        let number = *next.lock().unwrap();
        *next.lock().unwrap() = number + 1;
        number
    }";
    let fixed = "pub fn take(next: &std::sync::Mutex<u8>) -> u8 {
        let mut next = next.lock().unwrap();
        *next += 1;
        *next - 1
    }";
    let list = r#"use interlock_scenarios::{Scenarios, leak};
    #[test]
    fn numbers() {
        Scenarios::new(|_| leak(std::sync::Mutex::new(0))).op("take", |it, _| sample::take(it)).atomic().run();
    }"#;
    let project = Scratch::with_warm_target("scenarios-audit");
    project
        .package(buggy)
        .run(&["init", "--scenarios"])
        .assert_exit(0, "commit it");
    project
        .run(&["init", "--scenarios"])
        .assert_exit(2, "exists already");
    let library = "\n[dev-dependencies]\ninterlock-scenarios.path = 'interlock-scenarios'\n";
    project.write("Cargo.toml", project.read("Cargo.toml") + library);
    project.git(&["init", "-q"]);
    project.commit();
    project
        .write("src/lib.rs", fixed)
        .write("tests/list.rs", list)
        .commit();

    project
        .run(&["audit", "--from-fix", "HEAD", "--out", "audits/take"])
        .assert_exit(0, "old bug caught in 2 of 2 forms, 2 runs");
    assert!(project.read("audits/take/audit.toml").contains("numbers"));
    project.write("src/lib.rs", buggy);
    project
        .run(&["audit"])
        .assert_exit(3, "no order of the same calls");
}
