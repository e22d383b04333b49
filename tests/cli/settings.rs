//! Tests of lint levels, report scope, suppressions, and the encodings in which users save files.

use std::process::Command;

use super::harness::{Scratch, interlock_in};

const BUG: &str =
    "pub fn twice(m: &std::sync::Mutex<u8>) {\n    let _a = m.lock();\n    let _b = m.lock();\n}\n";

fn members(name: &str) -> Scratch {
    let scratch = Scratch::new(name);
    scratch.write("Cargo.toml", "[workspace]\nmembers = ['old', 'new']\n");
    for member in ["old", "new"] {
        scratch.write(
            &format!("{member}/Cargo.toml"),
            format!("[package]\nname = '{member}'\nedition = '2021'\n"),
        );
        scratch.write(&format!("{member}/src/lib.rs"), BUG);
    }
    scratch
}

#[test]
fn the_last_level_wins() {
    let scratch = members("levels");

    scratch
        .run(&["-D", "reentrant-lock", "-A", "all"])
        .assert_exit(0, "nothing found");
    scratch
        .run(&["-A", "all", "-W", "reentrant_lock"])
        .assert_exit(0, "0 deny, 2 warn");
    scratch
        .run(&["-W", "reentrant-lock", "-D", "warnings"])
        .assert_exit(1, "0 deny, 2 warn");
    scratch
        .run(&["-A", "reentrant"])
        .assert_exit(2, "did you mean `reentrant-lock`?");

    scratch.write(
        "old/Cargo.toml",
        "[package]\nname = 'old'\n[package.metadata.interlock.lints]\nreentrant-lock = 'note'",
    );
    scratch.run(&[]).assert_exit(1, "1 deny, 0 warn, 1 note");
    scratch
        .run(&["config", "--show"])
        .assert_exit(0, "[package.old.lints]\nreentrant-lock = \"note\"");

    scratch
        .write(
            "interlock.toml",
            "[package.old.lints]\nreentrant-lock = 'warn'",
        )
        .run(&[])
        .assert_exit(1, "1 deny, 1 warn");
    scratch
        .run(&["-D", "reentrant-lock"])
        .assert_exit(1, "2 deny");
    scratch
        .write("interlock.toml", "[package.olds.lints]")
        .run(&[])
        .assert_exit(2, "did you mean `old`?");
}

#[test]
fn a_folder_or_a_path_narrows_the_report() {
    let scratch = members("scope");
    let inside = scratch.0.join("old/src");
    interlock_in(&inside, &[])
        .assert_exit(1, "1 finding:")
        .assert_exit(1, "`--workspace` has 1 more");
    interlock_in(&inside, &["--workspace"]).assert_exit(1, "2 findings:");
    scratch
        .run(&["check", "new/src/lib.rs"])
        .assert_exit(1, "1 finding:")
        .assert_exit(1, "new/src/lib.rs:3");
    scratch
        .run(&["check", "absent.rs"])
        .assert_exit(2, "absent.rs");
    Scratch::new("single")
        .write("lone.rs", BUG)
        .run(&["check", "lone.rs"])
        .assert_exit(1, "lone.rs:3");
}

#[test]
fn init_pins_the_lints_of_this_release() {
    let scratch = members("init");
    scratch.run(&["init"]).assert_exit(0, "interlock.toml");
    scratch
        .run(&["init"])
        .assert_exit(2, "has a configuration already");
    let shown = scratch.run(&["config", "--show"]);
    assert!(
        !shown
            .assert_exit(0, "# interlock.toml")
            .out
            .contains("# lints-as-of"),
        "add the new lint to `RELEASES`"
    );
    scratch.run(&[]).assert_exit(1, "2 deny");
    scratch
        .write("interlock.toml", "lints-as-of = '0.0'")
        .run(&[])
        .assert_exit(0, "0 deny, 0 warn, 2 note");
    scratch
        .run(&["config", "--show"])
        .assert_exit(0, "# lints-as-of");
}

#[test]
fn an_older_release_makes_notes_of_new_defaults() {
    let scratch = Scratch::new("settings-new-defaults");
    scratch.package(
        "pub struct Shop { stock: tokio::sync::Mutex<u32>, till: tokio::sync::Mutex<u32> }
        impl Shop {
            pub async fn sell(&self) { let _stock = self.stock.lock().await; *self.till.lock().await += 1; }
            pub async fn count(&self) { let _both = tokio::join!(self.stock.lock(), self.till.lock()); }
            pub async fn serve(&self, span: tracing::Span) { let _in = span.enter(); self.sell().await }
        }",
    );
    let with = |settings: &str| scratch.write("interlock.toml", settings).run(&[]);
    with("lints-as-of = '0.4'").assert_exit(1, "1 deny, 1 warn, 0 note");
    with("lints-as-of = '0.3'").assert_exit(0, "0 deny, 0 warn, 2 note");
    with("lints-as-of = '0.3'\nlints.guard-across-await = 'warn'")
        .assert_exit(0, "0 deny, 1 warn, 1 note");
}

#[test]
fn init_offers_the_rule_for_task_handles() {
    let scratch = Scratch::new("init-handles");
    scratch.package("pub fn f() { std::thread::spawn(|| ()); }");
    scratch.run(&["init"]).assert_exit(0, "interlock.toml");
    scratch.run(&[]).assert_exit(0, "nothing found");

    let offered = std::fs::read_to_string(scratch.0.join("interlock.toml")).unwrap();
    let accepted = offered.replace("# unawaited-task-handle", "unawaited-task-handle");
    scratch
        .write("interlock.toml", &accepted)
        .run(&[])
        .assert_exit(1, "deny[unawaited-task-handle]");
}

#[test]
fn every_kind_of_comment_suppresses_or_is_told() {
    let scratch = Scratch::new("comments");
    for form in [
        "//! @\nfn other() {}",
        "/// @",
        "/* @ */",
        "/*\n * @\n */",
        "// @",
    ] {
        let with = |words: &str| {
            scratch
                .package(&format!("{}\n{BUG}", form.replace('@', words)))
                .run(&[])
        };
        with("Interlock: Allow(Reentrant_Lock): two objects").assert_exit(0, "1 suppressed");
        scratch
            .run(&["-A", "reentrant-lock"])
            .assert_exit(0, "nothing found");
        with("interlock: allow(reentrant-lock)").assert_exit(1, "suppression-without-reason");
        with("interlock: allow(recursive-read): stale").assert_exit(1, "unused-suppression");
        with("interlock: allow(recursive-read, check-then-act): one is off")
            .assert_exit(1, "1 finding:");
        with("Interlock: a safety device").assert_exit(1, "1 finding:");
    }
}

fn utf16(text: &str) -> Vec<u8> {
    text.encode_utf16().flat_map(u16::to_le_bytes).collect()
}

#[test]
fn a_configuration_is_read_as_people_save_it() {
    let (scratch, text) = (
        members("saved"),
        "\u{feff}[lints]\r\nReentrant-Lock = 'Warn' # größer\r\n",
    );
    for bytes in [
        text.into(),
        utf16(text),
        utf16(&text[3..]),
        text.replace('\n', "").into(),
    ] {
        scratch
            .write("interlock.toml", bytes)
            .run(&[])
            .assert_exit(0, "2 warn");
    }
    scratch
        .write("interlock.toml", b"[lints]\n# gr\xf6\xdfer\n")
        .run(&[])
        .assert_exit(2, "interlock.toml:2: not valid UTF-8");
}

#[test]
fn unreadable_source_is_named_once_with_its_line() {
    let scratch = Scratch::new("unreadable");
    scratch.package(&format!("mod bad;\n{BUG}"));
    let cases = [
        (
            b"\n\n// gr\xf6\xdfer\n".to_vec(),
            "src/bad.rs:3: not valid UTF-8: save it as UTF-8",
        ),
        (utf16("fn f() {}"), "save it as UTF-8"),
        (
            b"fn a() {}\n\n\nfn b() { ) }\n".to_vec(),
            "src/bad.rs:4: a bracket",
        ),
    ];

    for (bytes, message) in cases {
        assert!(
            !scratch
                .write("src/bad.rs", bytes)
                .run(&[])
                .assert_exit(1, message)
                .out
                .contains("no analysed target includes")
        );
    }
}

#[test]
fn workspaces_that_share_a_target_folder_have_a_cache_each() {
    let (one, other, shared) = (
        members("cache-one"),
        members("cache-other"),
        Scratch::new("cache-shared"),
    );
    for scratch in [&one, &other, &one] {
        Command::new(env!("CARGO_BIN_EXE_cargo-interlock"))
            .current_dir(&scratch.0)
            .env("CARGO_TARGET_DIR", &shared.0)
            .output()
            .unwrap();
    }
    assert_eq!(
        std::fs::read_dir(shared.0.join("interlock"))
            .unwrap()
            .count(),
        2
    );
}

#[test]
fn the_configuration_is_found_in_any_letter_case() {
    let scratch = Scratch::new("letter-case");
    scratch.package("pub fn f(n: &std::sync::Mutex<u8>) { let a = n.lock(); let b = n.lock(); }");
    scratch.run(&[]).assert_exit(1, "reentrant-lock");
    scratch.write("Interlock.toml", "[lints]\nreentrant-lock = 'warn'\n");
    scratch.run(&[]).assert_exit(0, "reentrant-lock");
}

#[test]
fn every_library_model_is_listed_with_its_versions() {
    let run = crate::harness::interlock_in(crate::harness::root(), &["models"]);
    let files = std::fs::read_dir(crate::harness::root().join("source-model/models")).unwrap();
    let n_files = files
        .filter(|file| file.as_ref().unwrap().path().extension().unwrap() == "rs")
        .count();
    assert_eq!(run.out.lines().count(), n_files);
    for line in run.out.lines() {
        assert!(line.ends_with(|c: char| c.is_ascii_digit()), "{line}");
    }
}

#[test]
fn locks_of_one_rank_do_not_join_two_declared_orders() {
    let scratch = Scratch::new("equal-ranks");
    scratch.package("use std::sync::Mutex;
        pub struct Pair { a: Mutex<u8>, b: Mutex<u8> }
        pub struct Log { first: Mutex<u8>, c: Mutex<u8> }
        pub fn f(pair: &Pair, log: &Log) { drop(log.first.lock()); drop(pair.b.lock()); let _c = log.c.lock(); drop(pair.a.lock()); }");
    for (first, result) in [
        ("'Pair::*'", "nothing found"),
        ("'Pair::a', 'Pair::b'", "lock-order-violation"),
    ] {
        let orders = format!(
            "[[lock-order]]\nlocks = ['Log::first', {first}]\n[[lock-order]]\nlocks = ['Pair::b', 'Log::c']"
        );
        let run = scratch.write("interlock.toml", orders).run(&[]);
        assert!(run.out.contains(result), "{}{}", run.out, run.err);
    }
}
