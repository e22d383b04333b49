//! Tests of the output formats of `check`, and of the destinations that they are written to.

use cargo_metadata::Message;
use serde_json::Value;

use super::harness::{Scratch, check_fixture};

const RING: &str = "pub struct Bank { a: std::sync::Mutex<u8>, b: std::sync::Mutex<u8> }
pub fn pay(bank: &Bank) { let _a = bank.a.lock(); /* é */ let _b = bank.b.lock(); }
pub fn refund(bank: &Bank) { let _b = bank.b.lock(); /* é */ let _a = bank.a.lock(); }
";

fn lost_futures(n_calls: usize) -> String {
    format!(
        "async fn sync() {{}}\npub fn close() {{\n{}}}\n",
        "sync();\n".repeat(n_calls)
    )
}

fn document(scratch: &Scratch, format: &str) -> String {
    scratch
        .run(&["--message-format", format])
        .assert_exit(1, "")
        .out
        .clone()
}

#[test]
fn the_terminal_starts_with_what_matters() {
    let scratch = Scratch::new("terminal");
    scratch
        .package(&(RING.to_owned() + &lost_futures(2)))
        .write("interlock.toml", "lints.unawaited-future = 'warn'");

    let text = document(&scratch, "human");
    let parts = [
        "deny[lock-order",
        "warn[unawaited-future] src/lib.rs:7:1",
        "read: 1 file",
        "  2     0  unawaited",
        "3 findings",
        "baseline",
    ];
    assert!(
        parts
            .map(|part| text.find(part).unwrap_or_else(|| panic!("{part}: {text}")))
            .is_sorted(),
        "{text}"
    );
    assert!(text.contains("│ sync();") && document(&scratch, "full").contains("│ sync();"));

    assert_eq!(document(&scratch, "short").lines().count(), 4);
    assert!(
        document(&scratch, "junit").contains(r#"tests="4" failures="1" errors="0" skipped="2""#)
    );
    check_fixture("p0-3-fixed", &["--message-format", "xml"])
        .assert_exit(2, "sarif, github, gitlab, junit");
}

#[test]
fn sarif_has_a_flow_for_each_thread_and_what_github_requires() {
    let log: Value =
        serde_json::from_str(&document(Scratch::new("sarif").package(RING), "sarif")).unwrap();
    for rule in log["runs"][0]["tool"]["driver"]["rules"]
        .as_array()
        .unwrap()
    {
        for key in ["shortDescription", "fullDescription"] {
            assert!(
                (1..=1024).contains(&rule[key]["text"].as_str().unwrap().len()),
                "{key} of {}",
                rule["id"]
            );
        }
    }

    let result = &log["runs"][0]["results"][0];
    assert_eq!(
        result["locations"][0]["physicalLocation"]["artifactLocation"]["uri"],
        "src/lib.rs"
    );
    assert!(result["partialFingerprints"]["interlock/v1"].is_string());
    let threads = result["codeFlows"][0]["threadFlows"].as_array().unwrap();
    assert_eq!(
        threads
            .iter()
            .map(|thread| &thread["message"]["text"])
            .collect::<Vec<_>>(),
        ["`sample::pay`", "`sample::refund`"]
    );
}

#[test]
fn code_hosts_get_paths_from_the_root_of_the_repository() {
    let scratch = Scratch::new("hosts");
    scratch
        .write("a,b/Cargo.toml", "[package]\nname = 'a'\nedition = '2021'")
        .write("a,b/src/lib.rs", lost_futures(12))
        .commit();
    let run = |format| scratch.run(&["check", "a,b", "--message-format", format]);
    let github = run("github");
    github
        .assert_exit(1, "::error file=a%2Cb/src/lib.rs,line=3,")
        .assert_exit(1, "title=3 more deny findings");
    assert_eq!(github.out.matches("::error ").count(), 10);
    let issues: Vec<Value> = serde_json::from_str(&run("gitlab").out).unwrap();
    assert_eq!(
        (issues.len(), issues[0]["location"]["path"].as_str()),
        (12, Some("a,b/src/lib.rs"))
    );
    assert_ne!(issues[0]["fingerprint"], issues[1]["fingerprint"]);
}

#[test]
fn an_editor_reads_our_diagnostics_with_those_of_the_compiler() {
    let scratch = Scratch::new("editor");
    let run = scratch
        .package(&format!("{RING}pub const N: u8 = \"\";"))
        .run(&["--message-format", "rustc-json", "--also-check"]);

    let mut messages: Vec<Message> =
        Message::parse_stream(run.assert_exit(101, "E0308").out.as_bytes())
            .map(Result::unwrap)
            .collect();
    assert!(matches!(messages.pop(), Some(Message::BuildFinished(end)) if !end.success));

    let [
        Message::CompilerMessage(theirs),
        ..,
        Message::CompilerMessage(ours),
    ] = &messages[..]
    else {
        panic!("{}", run.out)
    };
    assert_eq!(
        (&ours.package_id, &ours.target.name),
        (&theirs.package_id, &theirs.target.name)
    );
    let span = &ours.message.spans[0];
    assert_eq!(
        &RING[span.byte_start as usize..span.byte_end as usize],
        "lock()"
    );
    assert_eq!(run.out.matches("build-finished").count(), 1);
}

#[cfg(unix)]
#[test]
fn text_of_the_source_stays_text() {
    let (scratch, name) = (Scratch::new("hostile"), "a\n# b\u{1b}[2J\u{202e}.rs");
    scratch.package(&format!("#[path = {name:?}] pub mod a;"));
    scratch.write(
        &format!("src/{name}"),
        RING.replace('é', "\u{1b}[31m\u{9b}\u{202e}\r# b"),
    );
    for format in
        "human full short steps json rustc-json sarif github gitlab junit markdown".split(' ')
    {
        let text = document(&scratch, format);
        assert!(
            !text.contains(['\u{1b}', '\u{9b}', '\u{202e}', '\r']) && !text.contains("\n# b"),
            "{format}: {text:?}"
        );
    }
}

#[cfg(unix)]
#[test]
fn a_link_or_a_pipe_is_written_into() {
    let scratch = Scratch::new("special");
    let (link, pipe) = (scratch.0.join("link"), scratch.0.join("pipe"));
    std::os::unix::fs::symlink("real", &link).unwrap();
    document(scratch.package(RING).write("real", "old"), "short=link");
    assert!(
        link.is_symlink()
            && std::fs::read_to_string(scratch.0.join("real"))
                .unwrap()
                .contains("1 deny")
    );

    assert!(
        std::process::Command::new("mkfifo")
            .arg(&pipe)
            .status()
            .unwrap()
            .success()
    );
    let reader = std::thread::spawn(move || std::fs::read_to_string(pipe).unwrap());
    document(&scratch, "short=pipe");
    assert!(!scratch.0.join("pipe").is_file() && reader.join().unwrap().contains("1 deny"));

    scratch
        .run(&["--message-format", "short=real/below"])
        .assert_exit(101, "failed to write real/below");
}

#[test]
fn an_editor_gets_both_ends_of_a_span() {
    let scratch = Scratch::new("span-of-two-lines");
    scratch.package("pub fn f(m: &std::sync::Mutex<u8>) { let a = m.lock(); m.lock(\n); }");
    let run = scratch.run(&["--format=rustc-json"]);
    let line: serde_json::Value = serde_json::from_str(run.out.lines().next().unwrap()).unwrap();
    let span = &line["message"]["spans"][0];
    assert_eq!([&span["line_start"], &span["line_end"]], [1, 2], "{line}");
}
