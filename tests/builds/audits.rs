//! Tests of audit checks that run a model, on the fixture whose models fail in every way.

use crate::model_command::{Run, interlock, scratch};

fn audit(model: &str, bug: &str) -> Run {
    let manifest = format!(
        "[target]\npath = {:?}\n[[claim]]\nid = 'a'\ntitle = 'It holds'\n\
         check = [{{ kind = 'model', model = '{model}' }}]\ncontrol = [{{ bug = '{bug}' }}]",
        concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/model-faults")
    );
    let file = scratch("audits").join(format!("{model}-{bug}.toml"));
    std::fs::create_dir_all(scratch("audits")).unwrap();
    std::fs::write(&file, manifest).unwrap();
    interlock(&["audit", file.to_str().unwrap(), "--offline", "--quiet"])
}

#[track_caller]
fn check(model: &str, bug: &str, code: i32, expected: &[&str]) {
    let run = audit(model, bug);
    let is_said = expected.iter().all(|text| run.out.contains(text));
    assert!(run.code == code && is_said, "{}{}", run.out, run.err);
}

#[test]
fn the_report_says_how_much_was_explored_and_how_to_replay_the_twin() {
    let expected = [
        "complete up to 2 preemptions (30 schedules)",
        "cargo interlock model replay 'completes+T-1=",
        "It fails with the bug put back.",
    ];
    check("completes", "T-1", 0, &expected);
}

#[test]
fn a_failing_model_refutes_the_claim() {
    check(
        "aborts",
        "T-1",
        3,
        &["**REFUTED**: the model `aborts` fails"],
    );
}

#[test]
fn a_model_that_shows_nothing_verifies_nothing() {
    check(
        "completes",
        "T-9",
        4,
        &["the model lists no known bug `T-9` in `twins`"],
    );
    check("complete", "T-1", 4, &["no model is called `complete`"]);
    check(
        "misses_its_twins",
        "T-4",
        4,
        &["does not find its known bug `T-2`"],
    );
}
