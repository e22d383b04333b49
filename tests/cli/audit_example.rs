//! Keeps the manual's example report equal to the command's output. `INTERLOCK_BLESS=1` rewrites it.

use std::process::Command;

use super::harness::{Scratch, root};

const PAGE: &str = "examples/audit-report.md";
const SECONDS: &str = "1798329600";
const MESSAGE: &str = "Fix the hang when a node joins\n\n\
    After a change of membership the leader stopped ticking, and the cluster froze at 0 % CPU.";

/// Runs a program at a fixed time and under a fixed name, so that commits have fixed ids.
fn output(scratch: &Scratch, program: &str, arguments: &[&str]) -> String {
    let mut command = Command::new(program);
    for role in ["AUTHOR", "COMMITTER"] {
        command.env(format!("GIT_{role}_NAME"), "test");
        command.env(format!("GIT_{role}_EMAIL"), "test@example.com");
        command.env(format!("GIT_{role}_DATE"), format!("{SECONDS} +0000"));
    }
    let output = command
        .args(arguments)
        .current_dir(&scratch.0)
        .env("SOURCE_DATE_EPOCH", SECONDS)
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn the_example_report_is_up_to_date() {
    let (scratch, fixture) = (Scratch::new("example"), root().join("fixtures/p0-3-fixed"));
    let read = |path: &str| std::fs::read_to_string(fixture.join(path)).unwrap();
    for entry in std::fs::read_dir(fixture.join("src")).unwrap() {
        let path = format!("src/{}", entry.unwrap().file_name().display());
        scratch.write(&path, read(&path));
    }
    scratch
        .write("Cargo.toml", read("Cargo.toml"))
        .git(&["init", "-q", "--object-format=sha1"]);

    let fixed = read("src/raft.rs");
    let hanging = fixed.replace(
        "guard.apply_conf_change",
        "self.raft_node.lock().await.apply_conf_change",
    );
    for (text, message) in [(hanging, "Add the cluster"), (fixed, MESSAGE)] {
        scratch.write("src/raft.rs", text).git(&["add", "-A"]);
        output(&scratch, "git", &["commit", "--no-gpg-sign", "-m", message]);
    }

    let tool = env!("CARGO_BIN_EXE_cargo-interlock");
    let report = output(
        &scratch,
        tool,
        &["interlock", "audit", "--from-fix", "HEAD"],
    );
    if std::env::var_os("INTERLOCK_BLESS").is_some_and(|value| value == "1") {
        std::fs::write(root().join(PAGE), &report).unwrap();
    }
    assert_eq!(std::fs::read_to_string(root().join(PAGE)).unwrap(), report);
}
