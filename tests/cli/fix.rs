//! Tests of `check --fix`: the files that it may edit, and its report. `rewrites` tests the edits.

mod hazards;
mod rewrites;

use crate::harness::{Run, Scratch, findings};

const BROKEN: &str = "use std::sync::Mutex;
pub fn step(queue: &Mutex<Vec<u32>>) {
    // Halve the last job.
    if let Some(job) = queue.lock().unwrap().pop() {
        queue.lock().unwrap().push(job / 2);
    }
}
";

const FIXED: &str = "use std::sync::Mutex;
pub fn step(queue: &Mutex<Vec<u32>>) {
    // Halve the last job.
    let job = queue.lock().unwrap().pop();
    if let Some(job) = job {
        queue.lock().unwrap().push(job / 2);
    }
}
";

impl Scratch {
    fn fix(&self, arguments: &[&str]) -> Run {
        self.run(&[&["check", "--fix", "--allow-no-vcs"], arguments].concat())
    }

    fn text_of(&self, path: &str) -> String {
        std::fs::read_to_string(self.0.join(path)).unwrap()
    }
}

#[test]
fn a_clean_tree_is_edited_and_the_rest_is_reported() {
    let scratch = Scratch::new("fix-clean");
    scratch.package(BROKEN).commit();
    let advice = "see whether 1 finding can be fixed automatically: --fix --dry-run";
    scratch.run(&[]).assert_exit(1, advice);
    scratch.run(&["--fix"]).assert_exit(
        0,
        "src/lib.rs:4: fixed [reentrant-lock]: bound `queue.lock()",
    );
    assert_eq!(scratch.text_of("src/lib.rs"), FIXED);

    let stubborn = "pub fn twice(n: &Mutex<u8>) -> u8 { let a = n.lock().unwrap(); *a + *n.lock().unwrap() }\n";
    scratch.package(&format!("{BROKEN}{stubborn}")).commit();
    let run = scratch.run(&["--fix", "--message-format", "json"]);
    run.assert_exit(
        1,
        "src/lib.rs:9:72: not fixed [reentrant-lock]: the guard is not a temporary",
    );
    let [left] = &findings(&run)[..] else {
        panic!("{}", run.out)
    };
    assert_eq!(left["primary"]["line"], 9);
}

#[test]
fn a_tree_that_git_cannot_restore_needs_a_flag() {
    let scratch = Scratch::new("fix-dirty");
    scratch.package(BROKEN);
    scratch.run(&["--fix"]).assert_exit(101, "--allow-no-vcs");
    scratch.commit();

    scratch.write("notes.txt", "");
    scratch
        .run(&["--fix"])
        .assert_exit(101, "notes.txt (dirty)");
    let staged = ["--fix", "--allow-staged"];
    scratch.run(&staged).assert_exit(101, "notes.txt (dirty)");
    scratch.git(&["add", "notes.txt"]);
    scratch
        .run(&["--fix"])
        .assert_exit(101, "notes.txt (staged)");
    assert_eq!(scratch.text_of("src/lib.rs"), BROKEN);
    scratch.run(&staged).assert_exit(0, "fixed: 1");

    scratch.package(&format!("{BROKEN}\n"));
    scratch
        .run(&["--fix", "--allow-dirty"])
        .assert_exit(0, "fixed: 1");
    scratch.run(&["--allow-dirty"]).assert_exit(2, "--fix");
}

#[test]
fn a_dry_run_prints_a_diff_that_git_applies() {
    for (name, broken, fixed) in [
        ("lf", BROKEN.to_owned(), FIXED.to_owned()),
        ("crlf", as_on_windows(BROKEN), as_on_windows(FIXED)),
    ] {
        let scratch = Scratch::new(&format!("fix-dry-{name}"));
        let run = scratch
            .package(broken.trim_end())
            .run(&["--fix", "--dry-run"]);
        run.assert_exit(1, "would fix: 1");
        assert_eq!(scratch.text_of("src/lib.rs"), broken.trim_end());
        scratch.write("fix.diff", &run.out).commit();
        scratch.git(&["apply", "fix.diff"]);
        assert_eq!(scratch.text_of("src/lib.rs"), fixed.trim_end());
    }
}

fn as_on_windows(text: &str) -> String {
    format!(
        "\u{feff}{}",
        text.replace('\n', "\r\n").replace("    ", "\t")
    )
}

#[test]
#[cfg(unix)]
fn a_file_keeps_its_encoding_permissions_and_links() {
    use std::os::unix::fs::PermissionsExt;

    let scratch = Scratch::new("fix-file");
    scratch
        .package("pub mod jobs;\n")
        .write("real/jobs.rs", as_on_windows(BROKEN));
    let (real, link) = (
        scratch.0.join("real/jobs.rs"),
        scratch.0.join("src/jobs.rs"),
    );
    std::os::unix::fs::symlink(&real, &link).unwrap();
    let set_mode = |mode| std::fs::set_permissions(&real, PermissionsExt::from_mode(mode)).unwrap();

    set_mode(0o440);
    scratch.fix(&[]).assert_exit(1, "real/jobs.rs is read-only");
    set_mode(0o750);
    scratch.fix(&[]).assert_exit(0, "fixed: 1");
    assert_eq!(scratch.text_of("real/jobs.rs"), as_on_windows(FIXED));
    assert_eq!(real.metadata().unwrap().permissions().mode() & 0o777, 0o750);
    assert!(link.is_symlink());
}

#[test]
#[cfg(unix)]
fn files_outside_the_workspace_or_ignored_by_git_are_left() {
    let (outside, scratch) = (Scratch::new("fix-outside"), Scratch::new("fix-inside"));
    outside.write("far.rs", BROKEN);
    scratch.package("pub mod far;\npub mod made;\n");
    scratch
        .write("src/made.rs", BROKEN)
        .write("src/.gitignore", "made.rs\n");
    std::os::unix::fs::symlink(outside.0.join("far.rs"), scratch.0.join("src/far.rs")).unwrap();
    scratch.commit();

    scratch
        .run(&["--fix"])
        .assert_exit(1, "far.rs is outside the workspace")
        .assert_exit(1, "src/made.rs is ignored by git");
    assert_eq!(outside.text_of("far.rs"), BROKEN);
    assert_eq!(scratch.text_of("src/made.rs"), BROKEN);
}

#[test]
fn only_reported_findings_are_fixed() {
    let scratch = Scratch::new("fix-reported");
    let allowed = BROKEN.replace(
        "job / 2);",
        "job / 2); // interlock: allow(reentrant-lock): a demo",
    );
    scratch.package("pub mod old;\npub mod allowed;\n");
    scratch
        .write("src/old.rs", BROKEN)
        .write("src/allowed.rs", &allowed);
    scratch.run(&["baseline"]).assert_exit(0, "");
    scratch.package("pub mod old;\npub mod allowed;\npub mod new;\npub mod other;\n");
    scratch
        .write("src/new.rs", BROKEN)
        .write("src/other.rs", BROKEN);

    scratch
        .fix(&["-A", "all"])
        .assert_exit(0, "fixed: 0, not fixed: 0");
    scratch
        .fix(&["src/new.rs"])
        .assert_exit(0, "fixed: 1, not fixed: 0");
    assert_eq!(scratch.text_of("src/other.rs"), BROKEN);
    scratch.fix(&[]).assert_exit(0, "fixed: 1, not fixed: 0");
    let texts =
        ["old", "allowed", "new", "other"].map(|name| scratch.text_of(&format!("src/{name}.rs")));
    assert_eq!(texts, [BROKEN, &allowed, FIXED, FIXED]);
}

#[test]
fn a_run_stops_at_the_limit_of_analyses_and_the_next_goes_on() {
    let scratch = Scratch::new("fix-limit");
    let (head, statement) = BROKEN
        .trim_end()
        .trim_end_matches('}')
        .split_once("    //")
        .unwrap();
    scratch.package(&format!(
        "{head}{}}}\n",
        format!("    //{statement}").repeat(33)
    ));
    scratch
        .fix(&[])
        .assert_exit(1, "the limit of 32 analyses is reached")
        .assert_exit(1, "fixed: 32, not fixed: 1");
    scratch.fix(&[]).assert_exit(0, "fixed: 1, not fixed: 0");
}
