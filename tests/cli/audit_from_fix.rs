//! Tests of `audit --from-fix`, and of the controls that it drafts.

use super::audit_subject::{PACKAGE, commit_as, one_command};
use super::harness::{Scratch, interlock_in};

pub(super) const DEPOT: &str = "use std::sync::Mutex;
pub struct Depot { shelf: Mutex<u32> }
impl Depot {
    fn count(&self) -> u32 { *self.shelf.lock().unwrap() }
    pub fn restock(&self) {
        let mut shelf = self.shelf.lock().unwrap();
        *shelf += self.count();
    }
}
";

pub(super) fn fixed(text: &str) -> String {
    text.replace("+= self.count()", "+= 1")
}

/// Commits `DEPOT` and its fix, and returns the ids.
fn depot(name: &str) -> (Scratch, String, String) {
    let scratch = Scratch::new(name);
    let parent = scratch.package(DEPOT).commit();
    let fix = scratch.package(&fixed(DEPOT)).commit();
    (scratch, parent, fix)
}

#[test]
fn one_command_drafts_decides_and_reports() {
    let (scratch, parent, fix) = depot("fix-one");
    let run = one_command(&scratch, "HEAD", &["--message-format=json"]);
    run.assert_exit(0, "VERIFIED ")
        .assert_exit(0, &format!("audit --from-fix {parent:.12}..{fix:.12}"));
    assert_eq!(scratch.git(&["status", "--porcelain"]), "");

    one_command(&scratch, "HEAD", &["--record"]).assert_exit(2, "needs --out");
    one_command(&scratch, "HEAD", &["--out", "audits/hang", "--record"]).assert_exit(0, "wrote");
    assert!(scratch.read("audits/hang/report.md").contains("restock"));
    scratch
        .run(&["audit", "--recorded"])
        .assert_exit(0, "VERIFIED");
    scratch.commit();
    scratch.run(&["audit"]).assert_exit(0, "VERIFIED");
    scratch
        .package(DEPOT)
        .run(&["audit"])
        .assert_exit(3, "REFUTED");
}

#[test]
fn only_an_unedited_manifest_of_the_same_fix_is_replaced() {
    let (scratch, _, fix) = depot("fix-again");
    let again = |revision: &str| one_command(&scratch, revision, &["--out", "out"]);
    again("HEAD").assert_exit(0, "VERIFIED");
    let text = scratch.read("out/audit.toml");
    again("HEAD").assert_exit(0, "VERIFIED");
    assert_eq!(scratch.read("out/audit.toml"), text);

    scratch.write("notes", "").commit();
    again("HEAD").assert_exit(2, "belongs to another fix");
    for edited in [format!("# mine\n{text}"), format!("{text}# mine\n")] {
        scratch.write("out/audit.toml", &edited);
        again(&fix).assert_exit(2, "was edited");
        assert_eq!(scratch.read("out/audit.toml"), edited);
    }
}

#[test]
fn the_commit_is_decided_whatever_is_checked_out() {
    let (scratch, parent, fix) = depot("fix-elsewhere");
    let note = format!("these results are for commit {fix:.12}");
    one_command(scratch.package(DEPOT), "HEAD", &[]).assert_exit(0, &note);
    scratch.git(&["checkout", "-q", "--force", &parent]);
    let run = one_command(&scratch, &fix, &["--message-format=json"]);
    run.assert_exit(0, &note).assert_exit(0, "VERIFIED ");
    assert!(!run.out.contains("interlock-copy"), "{}", run.out);
}

#[test]
fn a_range_starts_at_the_merge_base_and_a_merge_at_its_first_parent() {
    let scratch = Scratch::new("fix-range");
    let base = scratch.package(DEPOT).commit();
    scratch.git(&["checkout", "-q", "-b", "side"]);
    commit_as(
        scratch.package(&fixed(DEPOT)),
        "End the deadlock of restock",
    );
    commit_as(scratch.package(&(fixed(DEPOT) + "\n")), "Answer the review");
    scratch.git(&["checkout", "-q", "main"]);
    let moved = scratch.write("notes", "").commit();

    let draft = |revision| scratch.run(&["audit", "new", "-q", "--from-fix", revision]);
    draft("main..side")
        .assert_exit(0, &format!("commit = \"{base}\""))
        .assert_exit(0, "End the deadlock of restock");
    draft("side..side").assert_exit(2, "has no commits");
    scratch.git(&["merge", "-q", "--no-ff", "-m", "merge", "side"]);
    draft("HEAD")
        .assert_exit(0, &format!("commit = \"{moved}\""))
        .assert_exit(0, "End the deadlock of restock");
    one_command(&scratch, &format!("{base}.."), &[]).assert_exit(0, "VERIFIED ");
}

#[test]
fn a_shallow_clone_is_told_to_fetch() {
    let (scratch, parent, _) = depot("fix-shallow");
    let address = format!("file://{}", scratch.0.display());
    scratch.git(&["clone", "-q", "--depth=1", &address, "clone"]);
    for revision in ["HEAD", &format!("{parent}..HEAD")] {
        let run = interlock_in(&scratch.0.join("clone"), &["audit", "--from-fix", revision]);
        run.assert_exit(2, "git fetch --unshallow");
    }
}

#[test]
fn without_a_claim_the_message_says_what_was_tried() {
    let (scratch, ..) = depot("fix-nothing");
    scratch
        .package(&(fixed(DEPOT) + "pub fn idle() {}"))
        .commit();
    let run = one_command(&scratch, "HEAD", &["--out", "out"]);
    run.assert_exit(4, "tests: it adds or changes none")
        .assert_exit(4, "commit a test that fails or hangs");
    assert!(run.out.is_empty() && !scratch.0.join("out").exists());

    scratch.write("notes", "").commit();
    one_command(&scratch, "HEAD", &[]).assert_exit(4, "changes no Rust file");
}

#[test]
fn the_features_and_cfgs_of_the_changed_lines_are_turned_on() {
    let features = "[workspace]\n[features]\ndefault = ['d']\na = []\nb = []\nd = []\nother = []\n";
    let gated = |predicate: &str| format!("pub fn f() {{}}\n#[cfg({predicate})]\npub mod outer;");
    let (nested, plain) = ("#[cfg(feature = \"b\")]\npub mod depot;", "pub mod depot;");
    let statement = DEPOT.replace("*shelf +=", "#[cfg(feature = \"b\")]\n*shelf +=");
    let exclusive = gated("feature = \"a\"")
        + "\n#[cfg(all(feature = \"a\", feature = \"d\"))]\ncompile_error!(\"\");";
    let cases = [
        (
            gated("feature = \"a\""),
            nested,
            DEPOT,
            "features = [\"a\", \"b\"]\n",
        ),
        (gated("all()"), plain, &statement, "features = [\"b\"]\n"),
        (
            gated("any(test, unstable)"),
            plain,
            DEPOT,
            "cfg = [\"unstable\"]\n",
        ),
        (
            gated("target_os = \"ios\""),
            plain,
            DEPOT,
            "target_os = \\\"ios\\\"\"]",
        ),
        (
            exclusive,
            plain,
            DEPOT,
            "features = [\"a\"]\ndefault_features = false",
        ),
    ];
    for (root, outer, text, expected) in cases {
        let scratch = Scratch::new("fix-features");
        scratch.package(&root).write("src/outer/mod.rs", outer);
        scratch.write("Cargo.toml", format!("{PACKAGE}{features}"));
        scratch.write("src/outer/depot.rs", text).commit();
        scratch.write("src/lib.rs", format!("// A comment is no code.\n{root}"));
        scratch.write("src/outer/depot.rs", fixed(text)).commit();
        one_command(&scratch, "HEAD", &["--out", "out"]).assert_exit(0, "wrote");
        let manifest = scratch.read("out/audit.toml");
        assert!(manifest.contains(expected), "{manifest}");
    }
}

#[test]
fn a_feature_that_hides_a_changed_line_stays_off_and_is_named() {
    let scratch = Scratch::new("fix-either");
    let root = "#[cfg(not(feature = \"a\"))]\npub mod one;\n#[cfg(feature = \"a\")]\npub mod two;";
    scratch.package(root);
    scratch.write(
        "Cargo.toml",
        format!("{PACKAGE}[workspace]\n[features]\na = []\n"),
    );
    for text in [DEPOT, &fixed(DEPOT)] {
        scratch
            .write("src/one.rs", text)
            .write("src/two.rs", text)
            .commit();
    }
    let run = scratch.run(&["audit", "new", "-q", "--from-fix", "HEAD"]);
    run.assert_exit(0, "src/two.rs:7 is behind `cfg(feature = \"a\")`");
}

#[test]
fn a_package_outside_the_workspace_is_audited_or_named() {
    let scratch = Scratch::new("fix-outside");
    scratch.package("pub fn f() {}");
    scratch.write("tool/Cargo.toml", format!("{PACKAGE}[workspace]\n"));
    scratch.write("tool/src/lib.rs", DEPOT).commit();
    scratch.write("tool/src/lib.rs", fixed(DEPOT)).commit();
    one_command(&scratch, "HEAD", &["--out", "out"]).assert_exit(0, "VERIFIED ");
    assert!(
        scratch
            .read("out/audit.toml")
            .contains("path = \"../tool\"")
    );

    let named = |manifest| one_command(&scratch, "HEAD", &["--manifest-path", manifest]);
    named("Cargo.toml").assert_exit(4, "`--manifest-path tool/Cargo.toml`");
    named("tool/Cargo.toml").assert_exit(0, "VERIFIED ");
    let alone = scratch.run(&["audit", "--manifest-path", "Cargo.toml"]);
    alone.assert_exit(2, "--from-fix");
}

#[test]
fn only_the_files_that_are_analysed_are_needed() {
    let scratch = Scratch::new("fix-blob");
    scratch.package("include!(\"depot.in\");\npub fn f() {}");
    scratch
        .write("src/depot.in", DEPOT)
        .write("video", "large")
        .commit();
    let blob = scratch.git(&["rev-parse", "HEAD:video"]);
    scratch.package("include!(\"depot.in\");\npub fn g() {}");
    scratch
        .write("src/depot.in", fixed(DEPOT))
        .write("video", "small")
        .commit();
    let object = format!(".git/objects/{}/{}", &blob[..2], &blob[2..]);
    std::fs::remove_file(scratch.0.join(object)).unwrap();
    // A sparse file takes no room, and is over the limit of a whole copy.
    let large = std::fs::File::create(scratch.0.join("untracked")).unwrap();
    large.set_len(if cfg!(unix) { 2 << 30 } else { 0 }).unwrap();

    one_command(&scratch, "HEAD", &["--out", "out"]).assert_exit(0, "VERIFIED ");
    scratch.run(&["audit", "out"]).assert_exit(0, "VERIFIED ");
}
