//! Tests the arguments and the formats of `test --explore`. The checks share one workspace, because its
//! build takes most of the time.

use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

use serde_json::json;

use super::harness::{Run, Scratch, command};
use super::validation::{closed, documents, validate};

const MANIFEST: &str = "[package]\nname = 'till'\nversion = '0.1.0'\nedition = '2021'\n";

const LIBRARY: &str = r#"#![cfg(test)]
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
fn twice(add: fn(&AtomicU32)) {
    let total = AtomicU32::new(0);
    std::thread::scope(|scope| {
        scope.spawn(|| add(&total));
        add(&total);
    });
    println!("both have paid");
    assert_eq!(total.into_inner(), 2, "a coin is lost");
}
#[test] fn pays() { twice(|total| { total.fetch_add(1, SeqCst); }); }
#[test] fn pays_hastily() { twice(|total| total.store(total.load(SeqCst) + 1, SeqCst)); }
#[test] fn opens() {}
#[test] #[ignore] fn rests() {}
"#;

const ODD_NAME: &str = "<b>bold</b> | it's odd";

const ODD_HARNESS: &str = r#"fn main() {
    let arguments = Vec::from_iter(std::env::args());
    assert!(arguments.contains(&"--list".into()), "fails on purpose");
    if !arguments.contains(&"--ignored".into()) {
        println!("NAME: test");
    }
}"#;

fn explore(scratch: &Scratch, arguments: &str) -> Run {
    let line = format!("test --explore --executions 60 {arguments}");
    scratch.run(&Vec::from_iter(line.split_whitespace()))
}

fn listed(scratch: &Scratch, arguments: &str) -> Vec<String> {
    let run = explore(scratch, &format!("{arguments} --list"));
    let lines = run.assert_exit(0, "").out.lines();
    lines
        .filter_map(|line| line.strip_suffix(": test"))
        .map(str::to_owned)
        .collect()
}

/// Runs the replay command of a report, with the words that a shell makes of it.
fn replay(scratch: &Scratch, report: &str) -> Run {
    let line = report
        .lines()
        .filter(|line| line.contains(" --replay "))
        .find_map(|line| Some(line.split_once("cargo interlock ")?.1))
        .unwrap();
    let script = format!("printf '%s\\n' {line}");
    let words = Command::new("sh")
        .args(["-c", &script])
        .output()
        .unwrap()
        .stdout;
    scratch.run(&Vec::from_iter(str::from_utf8(&words).unwrap().lines()))
}

#[test]
fn it_takes_the_arguments_of_cargo_test_and_reads_like_it() {
    let repository = Scratch::new("explore-command");
    repository.git(&["init", "-q"]);
    let scratch = Scratch(repository.0.join("backend"));
    let harnesses = "[[test]]\nname = 'odd'\nharness = false\ntest = false\n\
        [[test]]\nname = 'script'\nharness = false\ntest = false\n";
    scratch
        .write(
            "Cargo.toml",
            format!("{MANIFEST}{harnesses}[workspace]\nmembers = ['safe']\n"),
        )
        .write("src/lib.rs", LIBRARY)
        .write("src/main.rs", "fn main() {} #[test] fn opens() {}")
        .write("tests/odd.rs", ODD_HARNESS.replace("NAME", ODD_NAME))
        .write("tests/script.rs", "fn main() {}")
        .write("safe/Cargo.toml", MANIFEST.replace("till", "safe"))
        .write("safe/src/lib.rs", "")
        .write(
            "safe/examples/demo.rs",
            "fn main() {} #[test] fn shows() {}",
        );

    check_text(&scratch);
    check_documents(&scratch);
    check_selections(&scratch);
    check_shards(&scratch);
    check_custom_harnesses(&scratch);
    check_lines_come_before_the_end(&scratch);
}

fn check_text(scratch: &Scratch) {
    let run = explore(
        scratch,
        "--no-fail-fast -j1 --format json=out.json --format junit=out.xml --format github=out.github",
    );
    for line in [
        "test till/lib::opens ... ok (not concurrent)\n",
        "test till/bin/till::opens ... ok (not concurrent)\n",
        "test pays ... ok (60 executions)\n",
        "test rests ... ignored\n",
    ] {
        run.assert_exit(1, line);
    }
    let mut rest = run.out.as_str();
    for part in [
        "running 5 tests",
        "test pays_hastily ... FAILED\n",
        "failures:\n\n---- till/lib::pays_hastily ----\n",
        "a coin is lost",
        "src/lib.rs:13",
        "| both have paid",
        "test result: FAILED. 3 passed (2 not concurrent); 1 failed; 1 ignored; finished in",
        "next, to repeat it",
        "\n    cargo interlock test --explore --lib ",
        "\n",
    ] {
        let found = rest.split_once(part);
        rest = found.unwrap_or_else(|| panic!("{part}\n{}", run.out)).1;
    }
    assert_eq!(rest, "");
    replay(scratch, &run.out).assert_exit(1, "a coin is lost");
}

fn check_documents(scratch: &Scratch) {
    let text = scratch.read("out.json");
    validate(closed("explore-1.json"), &text).unwrap();
    let lines = documents(&text);
    let tests = lines[1..6]
        .iter()
        .map(|test| json!([test["name"], test["outcome"], test["concurrent"]]));
    let expected = [
        json!(["till/bin/till::opens", "ok", false]),
        json!(["till/lib::opens", "ok", false]),
        json!(["till/lib::pays", "ok", true]),
        json!(["till/lib::pays_hastily", "failed", true]),
        json!(["till/lib::rests", "ignored", null]),
    ];
    assert_eq!(Vec::from_iter(tests), expected);
    assert_eq!(lines[3]["whole_executions"], 60);

    let alone = documents(&explore(scratch, "--lib --format json pays -- --exact").out);
    assert_eq!(alone.len(), 3);
    for field in ["name", "whole_executions", "cut_executions"] {
        assert_eq!(alone[1][field], lines[3][field], "{field}");
    }

    let github = scratch.read("out.github");
    assert!(
        github.contains("::error file=backend/src/lib.rs,line="),
        "{github}"
    );

    let junit = scratch.read("out.xml");
    assert!(
        junit.contains(r#"<testsuite name="till/lib" tests="4" failures="1" errors="0""#),
        "{junit}"
    );
}

fn check_selections(scratch: &Scratch) {
    for (arguments, expected) in [
        ("--bins --", "till/bin/till::opens"),
        ("pays -- --skip hast", "till/lib::pays"),
        ("-- --ignored", "till/lib::rests"),
        ("-- --exact till/lib::opens", "till/lib::opens"),
        ("--workspace --example d*o --", "safe/example/demo::shows"),
    ] {
        assert_eq!(listed(scratch, arguments), [expected], "{arguments}");
    }
    for (arguments, code, expected) in [
        ("-q rests -- --include-ignored", 0, "\n.\n"),
        ("opens", 0, "doctests are left out"),
        (
            "-v -j1 hastily",
            1,
            "--explore --jobs=1 --executions 60 --accept",
        ),
        ("payz", 5, "no test matches `payz`"),
        ("--no-run", 0, "Executable "),
        // The example's package is no default member.
        ("--example demo", 2, "matches no target"),
    ] {
        explore(scratch, arguments).assert_exit(code, expected);
    }
}

fn check_shards(scratch: &Scratch) {
    assert_eq!(listed(scratch, "--shard 0/2 --"), ["till/lib::rests"]);
    assert_eq!(
        listed(scratch, "--shard 1/2 --"),
        [
            "till/bin/till::opens",
            "till/lib::opens",
            "till/lib::pays",
            "till/lib::pays_hastily"
        ]
    );
    explore(scratch, "--lib hastily --shard 0/2 --format junit")
        .assert_exit(0, "1 in other shards")
        .assert_exit(0, "tests=\"0\"");
}

fn check_custom_harnesses(scratch: &Scratch) {
    let run = explore(
        scratch,
        "--test odd --format markdown=out.md --format junit=out.xml --format github=out.txt",
    );
    run.assert_exit(1, &format!("test {ODD_NAME} ... FAILED"));
    for (file, expected) in [
        (
            "out.md",
            "| `till/test/odd::<b>bold</b> \\| it's odd` | FAILED |",
        ),
        ("out.xml", "name=\"&lt;b&gt;bold&lt;/b&gt; | it's odd\""),
        (
            "out.txt",
            "title=till/test/odd%3A%3A<b>bold</b> | it's odd::FAILED",
        ),
    ] {
        let text = scratch.read(file);
        assert!(text.contains(expected), "{text}");
    }
    replay(scratch, &run.out).assert_exit(1, "fails on purpose");

    explore(scratch, "--test script").assert_exit(
        4,
        "test till/test/script::main ... not explored (it does not list",
    );
}

/// The second test would run for hours, so the first one's line cannot have waited for it.
fn check_lines_come_before_the_end(scratch: &Scratch) {
    let endless = "fn main() {} #[test] fn first() {} #[test] fn second() {
        let lock = std::sync::Mutex::new(());
        std::thread::scope(|scope| for _ in 0..8 { scope.spawn(|| drop(lock.lock())); });
    }";
    scratch.write("src/main.rs", endless);
    scratch.write("interlock.toml", "test.second.executions = 100_000_000");
    let mut child = command()
        .args("test --explore --bins -- --test-threads 1".split(' '))
        .current_dir(&scratch.0)
        .env("CI", "true")
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(child.stdout.take().unwrap())
        .lines()
        .map(Result::unwrap);
    let has_line = lines.any(|line| line.starts_with("test first ... ok"));
    let script = format!("kill -INT {}", child.id());
    Command::new("sh").args(["-c", &script]).status().unwrap();
    let rest = String::from_iter(lines);
    assert_eq!(child.wait().unwrap().code(), Some(4), "{rest}");
    assert!(has_line);
    assert!(rest.contains("the run was interrupted"), "{rest}");
}
