//! Tests the counted search on `fixtures/races`: what it finds, how soon, and what it counts.

use std::sync::{LazyLock, Mutex, PoisonError};

use serde_json::Value;

use super::harness::{Run, Scratch};
use super::model_command::lines;

const N_RACES: usize = 12;

/// Runs the command in a copy of the fixture, with these saved schedules. Returns the new ones too.
fn run_with(saved: Option<&str>, arguments: &[&str]) -> (Run, Option<String>) {
    static COPY: LazyLock<Mutex<Scratch>> =
        LazyLock::new(|| Mutex::new(Scratch::lasting("explore-search").with_fixture("races")));
    let copy = COPY.lock().unwrap_or_else(PoisonError::into_inner);
    let file = copy.0.join("interlock-regressions.toml");
    match saved {
        Some(text) => std::fs::write(&file, text).unwrap(),
        None => _ = std::fs::remove_file(&file),
    }
    (copy.run(arguments), std::fs::read_to_string(file).ok())
}

fn explore_with(saved: Option<&str>, code: i32, arguments: &[&str]) -> Vec<Value> {
    let (run, _) = run_with(
        saved,
        &[&["test", "--explore", "--format=json"], arguments].concat(),
    );
    assert_eq!(run.code, code, "{}{}", run.out, run.err);
    let mut tests = lines(&run.out);
    tests.retain(|line| line["reason"] == "test");
    tests
}

/// Returns the JSON line of each test.
fn explore(code: i32, arguments: &[&str]) -> Vec<Value> {
    explore_with(None, code, arguments)
}

fn counts(test: &Value) -> [u64; 2] {
    ["whole_executions", "cut_executions"].map(|field| test[field].as_u64().unwrap())
}

#[test]
fn few_executions_find_every_race_and_the_least_number_every_missing_join() {
    let joins = include_str!("../../fixtures/races/src/joins.rs");
    let tests = explore(1, &["racy::", "--executions=30"]);
    assert_eq!(tests.len(), N_RACES);
    for test in tests {
        let message = test["failure"]["message"].as_str().unwrap_or_default();
        assert!(
            message.contains("raced") || message.contains("deadlock"),
            "{test}"
        );
        if joins.contains(test["path"].as_str().unwrap().trim_start_matches("racy::")) {
            assert!((2..6).contains(&counts(&test)[0]), "{test}");
        }
    }
}

#[test]
fn the_correct_twins_pass() {
    let tests = explore(0, &["correct::", "--executions=30"]);
    assert_eq!(Vec::from_iter(tests.iter().map(counts)), [[30, 0]; N_RACES]);
}

#[test]
fn long_tests_and_polling_loops_reach_their_end() {
    let tests = explore(0, &["budgets::", "--executions=6"]);
    assert_eq!(tests.len(), 4);
    for test in tests {
        let is_concurrent = test["path"] != "budgets::one_thread";
        assert_eq!(test["concurrent"], is_concurrent);
        assert_eq!(counts(&test), [6, 0], "{test}");
    }
}

#[test]
fn cut_executions_count_for_nothing_and_the_advised_steps_are_enough() {
    let name = "correct::an_update_after_a_lonely_setup";
    let needed = explore(0, &[name, "--executions=6"])[0]["steps"]
        .as_u64()
        .unwrap();
    let test = &explore(4, &[name, &format!("--steps={}", needed / 2)])[0];
    assert_eq!(counts(test), [1, 7]);

    let text = test.to_string();
    let advised = text.split("--steps ").skip(1).find_map(|rest| {
        rest.split(|letter: char| !letter.is_ascii_digit())
            .next()?
            .parse::<u64>()
            .ok()
    });
    explore(0, &[name, &format!("--steps={}", advised.expect(&text))]);
    explore(4, &[name, "--executions=5"]);
}

#[test]
fn only_the_seed_changes_the_samples() {
    let name = "correct::a_flush_beside_requests";
    let steps =
        |saved, seed| explore_with(saved, 0, &[name, "--executions=30", seed])[0]["steps"].clone();
    let first = steps(None, "--seed=1");
    assert_ne!(steps(None, "--seed=2"), first);

    let racy = name.replace("correct::", "racy::");
    let saved = run_with(None, &["test", "--explore", &racy]).1.unwrap();
    assert_eq!(counts(&explore_with(Some(&saved), 1, &[&racy])[0]), [0, 0]);
    let fixed = saved.replace(&racy, name);
    assert_eq!(steps(Some(&fixed), "--seed=1"), first);
}

#[test]
fn model_run_samples_beyond_a_long_setup_and_starves_a_thread_that_shares_nothing() {
    let names = [
        "racy::an_update_after_a_lonely_setup",
        "racy::a_thread_that_shares_no_object",
    ];
    let command = ["model", "run", "--overlay", "--format=json"];
    let results = lines(&run_with(None, &[&command[..], &names].concat()).0.out);
    for name in names {
        let line = results.iter().find(|line| line["name"] == name).unwrap();
        assert_eq!(line["verdict"]["kind"], "failed", "{line}");
        assert!(line["executions"].as_u64().unwrap() < 100, "{line}");
    }
}
