//! Tests of a saved audit while its target changes: kept controls, `strict` and `audit rename`.

use interlock_claims::internal::Undo;
use interlock_source::{LoadOptions, Workspace};

use super::audit_subject::{PACKAGE, one_command};
use super::harness::Scratch;
use super::validation::{closed, documents, validate};

const TILL: &str = "use std::sync::{Condvar, Mutex};
pub struct Till { coins: Mutex<Vec<u32>>, paid: Condvar }
impl Till {
    pub fn pay(&self, coin: u32) {
        let mut held = self.coins.lock().unwrap();
        if held.len() < 9 {
            held.push(coin);
        }
    }
    pub fn count(&self) -> usize { self.coins.lock().unwrap().len() }
}
pub fn close(till: &Till) {
    let mut all = till.coins.lock().unwrap();
    all.clear();
    till.paid.notify_all();
}
";

const MANIFEST: &str = "# Till::coins was locked twice.
[target]
path = '.'
[audit]
strict = false
[fix]
pieces = ['Till::pay', 'sample::close']

[[claim]]
id = 'once'
title = '`Till::pay` locks the coins once'
check = [{ kind = 'lock-not-acquired-while', lock = 'Till::coins', within = 'Till::pay', doubts = [] }]
control = [{ undo = 'Till::pay' }]

[[claim]]
id = 'wakes'
title = 'Closing wakes everyone'
control = [{ undo = 'sample::close' }]
[[claim.check]]
kind = 'events'
within = 'sample::close'
require = [{ event = 'notify_all on Till::paid', under = 'Till::coins' }]

[[undo]]
function = 'Till::pay'
file = 'src/lib.rs'
diff = '''
         let mut held = self.coins.lock().unwrap();
-        if held.len() < 9 {
+        if self.count() < 9 {
             held.push(coin);
'''

[[undo]]
function = 'sample::close'
file = 'src/lib.rs'
diff = '''
     all.clear();
-    till.paid.notify_all();
'''
";

fn till(name: &str) -> Scratch {
    let scratch = Scratch::new(name);
    scratch.package(TILL).write("audit.toml", MANIFEST);
    scratch
}

#[track_caller]
fn assert_verified(scratch: &Scratch) {
    let run = scratch.run(&["audit"]);
    run.assert_exit(0, "The two claims are verified. Where");
}

#[test]
fn a_drafted_audit_needs_no_history_and_follows_its_workspace() {
    let scratch = Scratch::new("upkeep-drafted");
    let buggy = TILL.replace("held.len() <", "self.count() <");
    scratch.package(&buggy).commit();
    scratch.package(TILL).commit();
    one_command(&scratch, "HEAD", &["--out", "audits/pay"]).assert_exit(0, "VERIFIED");

    let copy = Scratch::new("upkeep-copy");
    copy.write(
        "audits/pay/audit.toml",
        scratch.read("audits/pay/audit.toml"),
    );
    let later = TILL
        .replace("held", "purse")
        .replace("        if ", "        let _ = coin;\n        if ");
    copy.write("rust/Cargo.toml", PACKAGE)
        .write("rust/src/lib.rs", later.replace('\n', "\r\n"));
    copy.run(&["audit", "audits/pay"])
        .assert_exit(0, "| **VERIFIED** |")
        .assert_exit(0, "Before, in `")
        .assert_exit(0, "if self.count() < 9");
    copy.write("rust/src/lib.rs", buggy)
        .run(&["audit"])
        .assert_exit(3, "REFUTED");
}

#[test]
fn new_doubts_and_lapsed_controls_fail_only_a_strict_audit() {
    let scratch = till("upkeep-strict");
    for (old, new, remark) in [
        (
            "held.push(coin);",
            "held.push(coin); std::sync::mpsc::channel::<u8>().1.recv();",
            "that the manifest does not list",
        ),
        (
            "held.len() < 9",
            "held.is_empty()",
            "control 1 could not be applied",
        ),
        (
            "self.coins.lock().unwrap().len()",
            "0",
            "control 1 did not make the check fail",
        ),
        (
            "pub fn count",
            "pub fn twice(&self) { let _a = self.coins.lock(); self.count(); }\npub fn count",
            "a bug in `sample::Till::twice`",
        ),
    ] {
        scratch.package(&TILL.replace(old, new));
        scratch
            .write("audit.toml", MANIFEST)
            .run(&["audit"])
            .assert_exit(0, "GUARDED      once")
            .assert_exit(0, remark);
        scratch
            .write("audit.toml", MANIFEST.replace("strict = false", ""))
            .run(&["audit"])
            .assert_exit(4, remark);
    }
}

#[test]
fn the_bug_in_another_form_and_a_lost_subject_stay_red() {
    let scratch = till("upkeep-red");
    let moved = TILL
        .replace("coin: u32) {", "coin: u32) { self.twice();")
        .replace(
            "pub fn count",
            "fn twice(&self) { let _a = self.coins.lock(); self.count(); }\npub fn count",
        );
    let kind = "'call-absent-under-lock', call = 'Till::count'";
    scratch
        .write(
            "audit.toml",
            MANIFEST.replace("'lock-not-acquired-while'", kind),
        )
        .package(&moved)
        .run(&["audit"])
        .assert_exit(4, "INCONCLUSIVE once");

    let (kept, _) = TILL.split_once("pub fn close").unwrap();
    scratch
        .package(&format!("{kept}mod door {{ pub fn close() {{}} }}"))
        .run(&["audit"])
        .assert_exit(4, "no function is called `sample::close`");
}

#[test]
fn a_namesake_a_move_and_a_lost_feature_change_no_verdict() {
    let scratch = till("upkeep-moved");
    scratch
        .write(
            "audit.toml",
            MANIFEST.replace("[audit]", "features = ['gone']\n[audit]"),
        )
        .write("src/copy.rs", TILL.split("pub fn close").next().unwrap());
    let later = TILL.replace(
        "pub fn close",
        "mod copy;\nmod night { use super::Till;\npub fn close",
    ) + "}";
    assert_verified(scratch.package(&later));

    scratch
        .package(&later.replace("held.len() <", "self.count() <"))
        .run(&["audit"])
        .assert_exit(3, "REFUTED      once");
    scratch
        .package(&later)
        .run(&["audit", "rename"])
        .assert_exit(0, "+within = 'sample::night::close'");
    assert_verified(&scratch);
}

#[test]
fn every_format_says_that_a_stored_rule_only_keeps_an_edit() {
    let scratch = till("upkeep-partly");
    let run = |format: &str| scratch.run(&["audit", "--claim=wakes", "--format", format]);
    run("markdown").assert_exit(0, "The rest of the change is not verified.");
    for format in ["html", "sarif", "junit", "github-summary"] {
        let text = run(format).out;
        assert!(text.contains("not that it cures the bug"), "{text}");
    }
    assert_eq!(
        documents(&run("in-toto").out)[0]["predicate"]["result"],
        "WARNED"
    );

    let listed =
        "[fix]\nunguarded = [{ within = 'sample::close', code = 'all.clear();', why = 'no rule' }]";
    scratch.write("audit.toml", MANIFEST.replace("[fix]", listed));
    let json = scratch.run(&["audit", "--format=json"]).out;
    validate(closed("audit-1.json"), &json).unwrap();
    let fix = &documents(&json)[0]["fix"];
    assert_eq!(fix["guarded"], "partly");
    assert_eq!(fix["pieces"][0]["guarded"], true);
    assert_eq!(fix["pieces"][1]["reason"], "no rule");
}

#[test]
fn an_upgrade_turns_drafted_rules_into_watches_and_keeps_the_rest() {
    let scratch = till("upkeep-upgrade");
    scratch
        .run(&["audit", "upgrade"])
        .assert_exit(0, "nothing was changed");
    let drafted = MANIFEST.replace("kind = 'events'", "kind = 'events'\ndoubts = []");
    let harmless = TILL.replace("all.clear();", "all.clear(); drop(all);");
    scratch
        .write("audit.toml", &drafted)
        .package(&harmless)
        .run(&["audit"])
        .assert_exit(3, "REFUTED      wakes");
    scratch
        .package(&TILL.replace("till.paid.notify_all();", ""))
        .run(&["audit", "upgrade"])
        .assert_exit(2, "has its code from before the fix again");

    scratch
        .package(TILL)
        .run(&["audit", "upgrade", "--dry-run"])
        .assert_exit(0, "+[[watch]]");
    assert_eq!(scratch.read("audit.toml"), drafted);
    scratch
        .run(&["audit", "upgrade"])
        .assert_exit(0, "the claim `wakes` showed no bug");
    assert!(
        scratch
            .read("audit.toml")
            .starts_with("# Till::coins was locked twice.")
    );
    scratch
        .package(&harmless)
        .run(&["audit"])
        .assert_exit(0, "VERIFIED     once");
    scratch
        .package(&TILL.replace("till.paid.notify_all();", ""))
        .run(&["audit"])
        .assert_exit(3, "REFUTED      watched-edits");
}

#[test]
fn a_rename_is_found_without_history() {
    let scratch = till("upkeep-rename");
    for (old, new) in [
        ("coins", "cash"),
        ("paid", "rung"),
        ("pay", "insert"),
        ("close", "shut"),
        ("Till", "Register"),
    ] {
        scratch
            .package(&TILL.replace(old, new))
            .write("audit.toml", MANIFEST);
        scratch
            .run(&["audit"])
            .assert_exit(4, "`cargo interlock audit rename`");
        scratch
            .run(&["audit", "rename"])
            .assert_exit(0, &format!("{new}` now"));
        assert_verified(&scratch);
    }
}

#[test]
fn history_shows_several_renames_and_those_in_old_code() {
    let scratch = till("upkeep-history");
    scratch.commit();
    scratch
        .package(
            &TILL
                .replace("Till", "Register")
                .replace("coins", "cash")
                .replace("pay", "insert")
                .replace("count", "size"),
        )
        .commit();
    scratch
        .run(&["audit", "rename"])
        .assert_exit(0, "++        if self.size() < 9");
    assert_verified(&scratch);
}

#[test]
fn a_stated_rename_changes_only_its_item() {
    let scratch = till("upkeep-stated");
    let saved = |text: &str| format!("\u{feff}{}", text.replace('\n', "\r\n"));
    let manifest = MANIFEST.replace("doubts = []", "doubts = ['Till::coins in Bank::coins']");
    scratch
        .package(&TILL.replace("coins", "cash"))
        .write("audit.toml", saved(&manifest));
    let rename = |arguments: &[&str]| scratch.run(&[&["audit", "rename"], arguments].concat());
    rename(&["Till::coins", "money"]).assert_exit(2, "nothing called `Till::money`");
    rename(&["Till::coins", "a'b"]).assert_exit(2, "neither a name nor a path");
    rename(&["Till::notes", "cash"]).assert_exit(2, "no manifest has");
    rename(&["Till::coins", "cash", "--dry-run"]).assert_exit(0, "under = 'Till::cash'");
    assert_eq!(scratch.read("audit.toml"), saved(&manifest));

    rename(&["Till::coins", "cash"]).assert_exit(0, "wrote");
    let expected = manifest
        .replace("'Till::coins", "'Till::cash")
        .replace(".coins", ".cash");
    assert_eq!(scratch.read("audit.toml"), saved(&expected));
}

#[test]
fn a_damaged_undo_is_an_error_of_the_manifest() {
    let scratch = till("upkeep-damaged");
    for (old, new, why) in [
        (
            "undo = 'Till::pay'",
            "undo = 'pay'",
            "no `[[undo]]` is called `pay`",
        ),
        ("-    till.paid", "é    till.paid", "starts with none of"),
        (
            "-    till.paid",
            "     till.paid",
            "the diff changes no code",
        ),
    ] {
        scratch
            .write("audit.toml", MANIFEST.replace(old, new))
            .run(&["audit"])
            .assert_exit(2, why);
    }
}

#[test]
fn one_similar_line_is_no_rename() {
    let scratch = till("upkeep-unlike");
    scratch.commit();
    for later in [
        "pub struct Door;\nimpl Door {\n}\n",
        "pub struct Till;\npub fn open(till: &Till) {\n}\n",
    ] {
        scratch
            .package(later)
            .run(&["audit", "rename"])
            .assert_exit(0, "no rename was detected");
    }
}

#[test]
fn undoing_a_whole_fix_restores_modules_and_dependencies_but_no_test() {
    let (old, new) = (Scratch::new("upkeep-old"), Scratch::new("upkeep-new"));
    old.package("mod spin;\npub fn wait() { spin::wait() }\n#[cfg(test)]\nmod cases;\n")
        .write("src/spin.rs", "pub fn wait() {}\n")
        .write("src/cases.rs", "fn old() {}\n")
        .write(
            "Cargo.toml",
            format!("{PACKAGE}[dependencies]\nlog = '0.4'\n"),
        );
    new.package("pub fn wait() {}\n#[cfg(test)]\nmod cases;\n#[test]\nfn ends() {}\n")
        .write("src/cases.rs", "fn new() {}\n");
    let [old, new] = [&old, &new].map(|scratch| {
        Workspace::load(&LoadOptions {
            manifest_path: Some(scratch.0.join("Cargo.toml")),
            ..LoadOptions::default()
        })
        .unwrap()
    });

    let edits = Undo::of_fix((&old, &new), "parent").unwrap().edits;
    let text = String::from_iter(edits.iter().map(|edit| edit.code.text()));
    let changed = Vec::from_iter(text.lines().filter(|line| !line.starts_with(' ')));
    assert_eq!(
        changed,
        [
            "+mod spin {",
            "+}",
            "+pub fn wait() { spin::wait() }",
            "+[dependencies]",
            "+log = \"0.4\""
        ]
    );
}
