//! Tests that the replay tokens of released versions still lead to their failures.
//!
//! The tokens are never written anew. They count steps of compiled code, and are known to hold for Rust 1.95
//! and 1.100 on x86-64 and the fixtures' lock files.

use serde_json::Value;

use super::harness::{Scratch, interlock_with, root};
use super::model_command::{lines, scratch};
use super::overlay::command_with;
use super::{faults_cancel, faults_capacity, faults_io};

#[test]
fn the_tokens_of_09bd164_replay() {
    check_replays(include_str!("../../fixtures/overlaid/tokens-09bd164.tsv"));
}

#[test]
fn the_tokens_of_5d022d72_replay() {
    check_replays(include_str!("../../fixtures/overlaid/tokens-5d022d72.tsv"));
}

/// These are tokens of `test --explore`, without faults and with each kind of fault.
#[test]
fn the_tokens_of_b5f97a15_replay() {
    let table = include_str!("../../fixtures/tokens-b5f97a15.tsv");
    let rows = Vec::from_iter(table.lines().skip(1));
    assert!(rows.len() >= 30);
    for row in rows {
        let [fixture, target, token, failure] = row.split('\t').collect::<Vec<_>>()[..] else {
            panic!("a row has four fields: {row}");
        };
        let mut arguments = vec!["test", "--explore", "--locked", target, "--replay", token];
        if fixture == "overlaid" {
            arguments.push("--package=stock");
        }
        // Cargo confuses two copies of a package that share a target directory.
        let run = match fixture {
            "cancels" => faults_cancel::run(&arguments),
            "capacity" => faults_capacity::run(&arguments),
            "io-faults" => faults_io::run(&arguments),
            _ => interlock_with(
                &root().join("fixtures").join(fixture),
                &[("CARGO_TARGET_DIR", &scratch("target"))],
                &arguments,
            ),
        };
        // A replay that had to search for the failure would print another token.
        run.assert_exit(1, failure).assert_exit(1, token);
        assert!(!run.out.contains("no longer fits"), "{row}\n{}", run.out);
    }
}

/// These are saved schedules of a scenario, a pair and a program, with that release's copy of the library.
#[test]
fn the_tokens_of_3455d8c5_replay() {
    let fixture = Scratch::new("stored-tokens").with_fixture("stored-3455d8c5");
    let saved: toml::Table = fixture.read("interlock-regressions.toml").parse().unwrap();
    for (name, line) in [
        (
            "meter/test/list::closes",
            "test|--test=list|--replay|closes",
        ),
        (
            "meter/test/pair::gallons + litres",
            "test|--test=pair|--replay|gallons + litres",
        ),
        (
            "meter/example/close::main()",
            "run|--example=close|--replay|close",
        ),
    ] {
        let arguments = Vec::from_iter(line.split('|').chain(["--explore"]));
        let run = interlock_with(
            &fixture.0,
            &[("CARGO_TARGET_DIR", &scratch("target"))],
            &arguments,
        );
        run.assert_exit(1, saved["tests"][name][0].as_str().unwrap());
        assert!(!run.out.contains("no longer fits"), "{name}\n{}", run.out);
    }
}

fn check_replays(table: &str) {
    let rows = Vec::from_iter(table.lines().skip(1));
    assert!(rows.len() >= 20);
    for row in rows {
        let [target, token, failure] = row.split('\t').collect::<Vec<_>>()[..] else {
            panic!("a row has three fields: {row}");
        };
        let (code, out, err) = command_with(&[
            "replay",
            token,
            "--overlay",
            "--locked",
            "--manifest-path=fixtures/overlaid/Cargo.toml",
            "--package=stock",
            "--format=json",
            "--test",
            target,
        ]);
        let fails_so = |line: &Value| {
            line["failure"]["message"]
                .as_str()
                .is_some_and(|it| it.contains(failure))
        };
        assert!(
            code == 1 && lines(&out).iter().any(fails_so),
            "{row}\n{out}{err}"
        );
        assert!(!out.contains("no longer fits"), "{row}\n{out}");
    }
}
