//! Tests of records, stale verdicts, overrides, `audit diff` and directories of audits.

use super::audit_subject::{EDIT, HEAD, ORDER, SOURCE, SWITCH, TEST, TESTS, buggy, subject};
use super::validation::{closed, validate};

#[test]
fn a_record_holds_until_what_it_rests_on_changes() {
    let scratch = subject("stale", &[ORDER, TEST, EDIT, SWITCH]);
    let recorded = || scratch.run(&["audit", "--recorded"]);
    recorded().assert_exit(2, "--record first");
    scratch
        .run(&["audit", "--record"])
        .assert_exit(0, "VERIFIED ");
    validate(closed("audit-1.json"), &scratch.read("verdicts.json")).unwrap();
    recorded()
        .assert_exit(0, "VERIFIED ")
        .assert_exit(0, "Only the static checks ran today");

    scratch.package(&format!(
        "// A comment.\r\n{}",
        SOURCE.replace("    ", "\t")
    ));
    recorded().assert_exit(0, "VERIFIED ");

    scratch.package(&SOURCE.replace("self.retire();", "self.retire(); self.n_starts = 0;"));
    recorded()
        .assert_exit(4, "STALE")
        .assert_exit(4, "changed: `sample::Monitor::remap`")
        .assert_exit(4, "cargo interlock audit audit.toml --record\n");
    let one = scratch.run(&["audit", "--recorded", "--claim", "handoff"]);
    one.assert_exit(4, "audit audit.toml --record\n");
    scratch.run(&["audit"]).assert_exit(0, "last verified: ");

    scratch
        .package(SOURCE)
        .write("tests/remap.rs", TESTS.replace("== 1", "<= 1"));
    recorded().assert_exit(4, "in the executed source, changed: `tests/remap.rs`");
    scratch
        .write("tests/remap.rs", TESTS)
        .write("build.rs", "fn main() {}");
    recorded().assert_exit(4, "in the executed source, new: `build.rs`");
    std::fs::remove_file(scratch.0.join("build.rs")).unwrap();

    scratch.claim(&[ORDER, TEST, EDIT, &SWITCH.replace("no-stop", "other")]);
    recorded().assert_exit(4, "the manifest defines the claim differently");
    scratch
        .claim(&[ORDER, TEST, EDIT, SWITCH])
        .package(&buggy());
    recorded().assert_exit(3, "REFUTED");
}

#[test]
fn deciding_again_rewrites_only_a_record_that_differs() {
    let scratch = subject("renewed", &[ORDER, TEST, EDIT, SWITCH]);
    let record = || {
        scratch.commit();
        scratch
            .run(&["audit", "--record"])
            .assert_exit(0, "VERIFIED");
        scratch.read("verdicts.json")
    };
    let first = record();
    assert_eq!(record(), first);

    for (right, wrong) in [("HIGH", "LOW"), ("\"override\": null", "\"override\": {}")] {
        scratch.write("verdicts.json", first.replace(right, wrong));
        assert!(record().contains(right), "{wrong}");
    }
    scratch.write("tests/remap.rs", format!("{TESTS} #[test] fn more() {{}}"));
    record();
    scratch
        .run(&["audit", "--recorded"])
        .assert_exit(0, "VERIFIED ");
}

#[test]
fn a_renamed_function_is_found_by_its_digest() {
    let scratch = subject("renamed", &[ORDER, EDIT]);
    scratch
        .run(&["audit", "--record"])
        .assert_exit(0, "VERIFIED");
    let moved = SOURCE.replace("fn remap", "fn hand_over");
    scratch
        .package("pub mod watch;")
        .write("src/watch.rs", moved);
    let proposal =
        "in src/watch.rs now, since its code is the same: write `Monitor::hand_over` for it";
    scratch.run(&["audit"]).assert_exit(4, proposal);
    let run = scratch.run(&["audit", "--recorded"]);
    run.assert_exit(4, "STALE").assert_exit(4, proposal);
}

#[test]
fn a_damaged_record_is_refused_only_where_it_is_needed() {
    let scratch = subject("damaged-record", &[ORDER, EDIT]);
    scratch
        .run(&["audit", "--record"])
        .assert_exit(0, "VERIFIED");
    let record = scratch.read("verdicts.json");
    let saved = format!("\u{feff}{}", record.replace('\n', "\r\n"));
    scratch
        .write("verdicts.json", saved)
        .run(&["audit", "--recorded"])
        .assert_exit(0, "VERIFIED");

    let later = record.replace("\"schema\": 1", "\"schema\": 2");
    for (text, why) in [
        (&record[..99], "not the saved results"),
        (&later, "it has schema 2"),
    ] {
        scratch.write("verdicts.json", text);
        scratch.run(&["audit", "--recorded"]).assert_exit(2, why);
        scratch
            .run(&["audit"])
            .assert_exit(0, "saved results are ignored");
    }
}

#[test]
fn an_override_accepts_one_verdict_until_its_day() {
    let scratch = subject("override", &[]);
    scratch.package(&buggy());
    let audit = |accepts: &str, until: &str| {
        let table = format!(
            "[claim.override]\naccepts = '{accepts}'\nby = 'the team'\nreason = 'known'\nuntil = {until}"
        );
        scratch.claim(&[ORDER, EDIT, &table]).run(&["audit"])
    };
    audit("refuted", "9999-01-01")
        .assert_exit(0, "REFUTED      handoff")
        .assert_exit(0, "accepted by the team until 9999-01-01: known");
    audit("REFUTED", "'2001-01-01'").assert_exit(3, "expired after 2001-01-01");
    audit("INCONCLUSIVE", "9999-01-01").assert_exit(3, "accepts only the verdict INCONCLUSIVE");
    audit("REFUTED", "'soon'").assert_exit(2, "must be a day");
    audit("VERIFIED", "9999-01-01").assert_exit(2, "`accepts` must be one of");
}

#[test]
fn a_diff_compares_commits_and_records() {
    let scratch = subject("diff", &[ORDER, TEST, EDIT, SWITCH]);
    scratch.package(&buggy()).commit();
    scratch.package(SOURCE).commit();
    let diff = |words: &[&str]| scratch.run(&[&["audit", "diff"], words].concat());
    diff(&["HEAD", "HEAD~1", "--no-run"]).assert_exit(3, "| NOT RUN | REFUTED | worse |");
    diff(&["absent", "HEAD"]).assert_exit(2, "neither a file of saved results nor a git revision");
    diff(&["absent.json", "HEAD"]).assert_exit(2, "there are no saved");

    scratch
        .run(&["audit", "--message-format", "json=old.json"])
        .assert_exit(0, "VERIFIED ");
    scratch
        .claim(&[ORDER, EDIT])
        .run(&["audit", "--record"])
        .assert_exit(0, "VERIFIED ");
    diff(&["old.json", "old.json"]).assert_exit(0, "| same |");
    let weaker = diff(&["old.json", "verdicts.json", "--message-format", "json"]);
    validate(
        closed("audit-diff-1.json"),
        &weaker.assert_exit(4, "\"redefined\":true").out,
    )
    .unwrap();
}

#[test]
fn without_a_manifest_every_audit_runs_and_the_table_is_kept() {
    let scratch = subject("all", &[]);
    std::fs::remove_file(scratch.0.join("audit.toml")).unwrap();
    scratch
        .run(&["audit"])
        .assert_exit(101, "there is no audit manifest");
    let manifest = format!("{HEAD}{ORDER}{EDIT}").replace("'.'", "'../..'");
    let remote = manifest.replace("path = '../..'", "repository = 'r'\ncommit = 'c'");
    scratch
        .write("audits/one/audit.toml", &manifest)
        .write("audits/remote/audit.toml", remote)
        .write(
            "audits/README.md",
            "Above.\n<!-- verdicts -->\nold\n<!-- /verdicts -->\nBelow.\n",
        );

    let run = scratch.run(&["audit", "--record"]);
    run.assert_exit(0, "| `one` |  | 1 VERIFIED | 1 of 1 |")
        .assert_exit(0, "skipped the audit remote");
    let recalled = scratch.run(&["audit", "--recorded"]);
    recalled.assert_exit(0, "| 1 of 1 | recorded on ");
    let readme = scratch.read("audits/README.md");
    assert!(readme.starts_with("Above.") && readme.ends_with("Below.\n"));
    assert!(
        readme.contains("1 VERIFIED") && !readme.lines().any(|line| line == "old"),
        "{readme}"
    );

    let wrong = manifest.replace("['Monitor::stop']", "['Monitor::stop', 'Monitor::stop']");
    scratch.write(
        "audits/two/audit.toml",
        wrong.replace("'handoff'", "'twice'"),
    );
    scratch
        .run(&["audit", "--out", "out"])
        .assert_exit(3, "REFUTED      twice");
    assert!(scratch.read("out/one/report.html").contains("VERIFIED"));
    scratch
        .run(&["audit", "--claim", "handoff"])
        .assert_exit(0, "1 VERIFIED");
    scratch
        .run(&["audit", "--claim", "handof"])
        .assert_exit(2, "did you mean `handoff`");
}

#[test]
fn a_record_covers_every_file_of_the_build() {
    let scratch = subject("built-files", &[TEST, SWITCH]);
    let manifest = "[package]\nname = 'sample'\nedition = '2021'\n[workspace]\n\
                    [dependencies]\ndep = '1'\n[patch.crates-io]\ndep = { path = 'dep' }\n";
    let more = "#[path = \"../.shared/m.rs\"] mod m; const _: &str = include_str!(\"data.txt\");";
    let files = [
        ("Cargo.toml", manifest),
        (
            "dep/Cargo.toml",
            "[package]\nname = 'dep'\nversion = '1.0.0'\n",
        ),
        ("dep/src/lib.rs", ""),
        (".shared/m.rs", ""),
        ("src/data.txt", ""),
        (".cargo/config.toml", "include = ['more.toml']\n"),
        (".cargo/more.toml", ""),
    ];
    scratch.package(&format!("{SOURCE}{more}"));
    for (name, text) in files {
        scratch.write(name, text);
    }
    scratch
        .run(&["audit", "--record", "--offline"])
        .assert_exit(0, "VERIFIED");

    for (name, text) in files {
        let run = scratch
            .write(name, format!("{text}a = 1"))
            .run(&["audit", "--recorded"]);
        run.assert_exit(4, &format!("changed: `{name}`"));
        scratch.write(name, text);
    }
    let formatted = SOURCE.replace("n_starts: u8 }", "n_starts: u8,\n}");
    scratch
        .write("src/lib.rs", formatted + more)
        .write("Cargo.toml", format!("{manifest}# A comment."));
    scratch
        .run(&["audit", "--recorded"])
        .assert_exit(0, "VERIFIED");
}

#[test]
fn a_record_covers_the_declared_order_and_the_commit_of_a_control() {
    let check = "[[claim.check]]\nkind = 'order'\nwithin = 'Monitor::remap'\norder = 'a'\n";
    let scratch = subject(
        "record-inputs",
        &[check, "[[claim.control]]\ncommit = 'HEAD~1'"],
    );
    let order = "[[order]]\nid = 'a'\nrequire = ['stop']\nbefore = 'start'\n";
    scratch
        .write("interlock.toml", order)
        .package(&buggy())
        .commit();
    scratch.package(SOURCE).commit();
    scratch
        .run(&["audit", "--record"])
        .assert_exit(0, "VERIFIED");

    scratch.write("interlock.toml", format!("{order}after = 'retire'"));
    scratch
        .run(&["audit", "--recorded"])
        .assert_exit(4, "defines the claim differently");
    scratch.write("interlock.toml", order).commit();
    scratch
        .run(&["audit", "--recorded"])
        .assert_exit(4, "`HEAD~1` names another commit");
}
