//! Tests that a tree cannot make the command run its programs, write elsewhere or forge output.

use std::fs::{File, Permissions, read_to_string};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::time::{Duration, UNIX_EPOCH};

use crate::harness::{Scratch, TWICE, interlock_in, interlock_with};

const AUDIT: &str = "[target]\npath = '.'\n[[claim]]\nid = 'c'\ntitle = 't'\n\
    [[claim.check]]\nkind = 'lint-absent'\nlint = 'reentrant-lock'\nwithin = 'twice'\n";

/// Writes a program that records its directory in the file `ran` and fails. Returns its path.
fn program(scratch: &Scratch, name: &str) -> String {
    let script = format!("#!/bin/sh\npwd >> '{}/ran'\nexit 1\n", scratch.0.display());
    let file = scratch.write(name, script).0.join(name);
    std::fs::set_permissions(&file, Permissions::from_mode(0o755)).unwrap();
    file.display().to_string()
}

/// Runs each command that asks git about the working tree, while git has to read `file` again.
fn assert_nothing_runs(scratch: &Scratch, file: &str) {
    for (seconds, (line, code)) in (1..).zip([
        ("check --since HEAD", 0),
        ("graph --since HEAD", 0),
        ("audit --no-run", 3),
        ("check --fix -A all", 0),
    ]) {
        let file = File::open(scratch.0.join(file)).unwrap();
        file.set_modified(UNIX_EPOCH + Duration::from_secs(seconds))
            .unwrap();
        let run = scratch.run(&Vec::from_iter(line.split(' ')));
        assert!(!scratch.0.join("ran").exists(), "{line}");
        run.assert_exit(code, "");
    }
}

#[test]
fn git_runs_no_filter_or_hook() {
    for key in [
        "filter.a.clean",
        "filter.a.process",
        "filter.x='y.Z.clean",
        "diff.a.textconv",
    ] {
        let scratch = Scratch::new("git-programs");
        let (kind, name) = key.rsplit_once('.').unwrap().0.split_once('.').unwrap();
        scratch.write(".gitattributes", format!("*.rs {kind}={name}\n"));
        scratch.package(TWICE).write("audit.toml", AUDIT).commit();
        scratch.git(&[
            "config",
            key,
            &program(&scratch, ".git/hooks/post-index-change"),
        ]);
        scratch.git(&["config", "filter.a.required", "true"]);
        assert_nothing_runs(&scratch, "src/lib.rs");
    }
}

#[test]
fn git_runs_no_filter_of_a_submodule() {
    let scratch = Scratch::new("git-submodule");
    let inner = Scratch(scratch.0.join("inner"));
    inner
        .write(".gitattributes", "data filter=a\n")
        .write("data", "1")
        .commit();
    scratch.package(TWICE).write("audit.toml", AUDIT).commit();
    inner.git(&[
        "config",
        "filter.a.clean",
        &program(&scratch, ".git/program"),
    ]);
    assert_nothing_runs(&scratch, "inner/data");

    inner.write("data", "2");
    scratch.run(&["--fix"]).assert_exit(101, "inner (dirty)");
}

#[test]
fn a_partial_clone_fetches_only_without_programs_of_its_own() {
    let scratch = Scratch::new("git-partial");
    scratch.package("pub fn f() {}").commit();
    scratch.package(TWICE).commit();
    scratch.git(&["config", "uploadpack.allowFilter", "true"]);
    scratch.git(&["clone", "--no-local", "--filter=blob:none", ".", "clone"]);

    let (clone, key) = (Scratch(scratch.0.join("clone")), "remote.origin.uploadpack");
    clone.git(&["config", key, &program(&scratch, "program")]);
    clone.run(&["--since", "HEAD~"]).assert_exit(101, "git");
    assert!(!scratch.0.join("ran").exists());
    clone.git(&["config", "--unset", key]);
    clone
        .run(&["--since", "HEAD~"])
        .assert_exit(1, "reentrant-lock");
}

#[test]
fn cargo_and_rustc_run_where_nobody_can_put_a_toolchain_file() {
    let scratch = Scratch::new("neutral");
    let program = program(scratch.package(TWICE), "program");
    interlock_with(&scratch.0, &[("CARGO", program.as_ref())], &[]);
    interlock_with(&scratch.0, &[("RUSTC", program.as_ref())], &["--target=a"]);
    assert_eq!(read_to_string(scratch.0.join("ran")).unwrap(), "/\n/\n");
}

#[test]
fn rustc_gets_only_the_flags_about_the_processor() {
    let scratch = Scratch::new("processor-flags");
    let (named, rustc) = (program(&scratch, "named"), program(&scratch, "rustc"));
    let flags = format!("-Clinker={named} -C target-cpu=x @more -Zcodegen-backend={named}");
    scratch
        .package(TWICE)
        .write("rustc", "#!/bin/sh\necho \"$PWD $# $3\" >&2\nexit 1\n")
        .write(
            ".cargo/config.toml",
            format!("[build]\nrustc-wrapper = '{named}'\nrustflags = '{flags}'"),
        );
    interlock_with(&scratch.0, &[("RUSTC", rustc.as_ref())], &["--format=json"])
        .assert_exit(1, "rustc: / 3 -Ctarget-cpu=x;");
    assert!(!scratch.0.join("ran").exists());
}

#[test]
fn nothing_is_written_through_a_link_of_the_tree() {
    let (scratch, outside) = (Scratch::new("links"), Scratch::new("links-outside"));
    scratch.package(TWICE).write("audit.toml", AUDIT);
    for name in ["interlock.baseline", "verdicts.json", "out.sarif"] {
        symlink(outside.0.join(name), scratch.0.join(name)).unwrap();
    }
    symlink(&outside.0, scratch.0.join("out")).unwrap();
    let refused = |line: &str| {
        interlock_in(&scratch.0, &Vec::from_iter(line.split(' ')))
            .assert_exit(101, "symbolic link");
    };

    refused("baseline --accept-new");
    refused("audit --record");
    scratch.commit();
    refused("--no-baseline --message-format sarif=out.sarif");
    refused("audit --out out");
    refused("audit new --out out");
    assert_eq!(outside.0.read_dir().unwrap().count(), 0);
}

#[test]
fn a_name_starts_no_line_and_no_workflow_command() {
    let scratch = Scratch::new("forged");
    let name = "::error::forged ##[error]\n::error::second.rs";
    scratch
        .write(name, TWICE)
        .write("audit.toml", AUDIT)
        .package(&format!(
            "#[path = \"../{name}\"] pub mod a; #[path = \"no{name}\"] mod b;"
        ));
    for line in [
        "check --stats",
        "--message-format short",
        "--message-format github",
        "--message-format steps",
        "--message-format markdown",
        "--message-format json",
        "graph --propose",
        "why src/lib.rs:1",
        "audit",
        "prove",
        "baseline",
    ] {
        let run = scratch.run(&Vec::from_iter(line.split(' ')));
        let all = run.out + &run.err;
        for own in all.lines().filter(|own| !own.starts_with("::error file=")) {
            let own = own.trim_start();
            assert!(
                !own.starts_with("::")
                    && !own.contains("##[error")
                    && !own.starts_with("\\::error::second"),
                "{line}: {all}"
            );
        }
    }
}

#[test]
fn a_title_is_no_heading() {
    let scratch = Scratch::new("heading");
    let control = "[[claim.control]]\ntitle = '# Forged'\npatch = 'bug.diff'\n";
    scratch
        .package("pub fn twice() {}\n")
        .write("audit.toml", [AUDIT, control].concat());
    scratch.write(
        "bug.diff",
        format!("--- a/src/lib.rs\n+++ b/src/lib.rs\n@@ -1 +1 @@\n-pub fn twice() {{}}\n+{TWICE}"),
    );
    let run = scratch.run(&["audit"]);
    assert!(run.out.contains("\n\\# Forged"), "{}{}", run.out, run.err);
}
