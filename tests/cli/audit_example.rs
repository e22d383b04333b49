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
    let scratch = Scratch::new("example").with_fixture("p0-3-fixed");
    // The ids of the commits are in the report, and must not change with a dependency.
    std::fs::remove_file(scratch.0.join("Cargo.lock")).unwrap();
    scratch.git(&["init", "-q", "--object-format=sha1"]);

    let fixed = scratch.read("src/raft.rs");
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
