//! Tests that `cargo interlock model list` reads from the source what a build would list.

use std::path::Path;
use std::process::Command;

use crate::model_command::{lines, model, scratch};
use serde_json::Value;

const LIST: [&str; 6] = [
    "list",
    "--manifest-path",
    "fixtures/listed/Cargo.toml",
    "--offline",
    "--message-format",
    "json",
];

/// Returns the exit code and the JSON lines of a listing, without times and the report's notes.
fn listing(arguments: &[&str]) -> (i32, Vec<Value>) {
    let run = model(&[&LIST, arguments].concat());
    let mut lines = lines(&run.out);
    assert!(!lines.is_empty(), "{}", run.err);
    for line in &mut lines {
        let varying = if line["reason"] == "end" {
            "notes"
        } else {
            "elapsed_ms"
        };
        line[varying] = Value::Null;
    }
    (run.code, lines)
}

#[track_caller]
fn check(arguments: &[&str], code: i32, names: &str) {
    let read = listing(arguments);
    assert_eq!(read, listing(&[arguments, &["--build"]].concat()));
    let listed: Vec<&str> = read
        .1
        .iter()
        .filter_map(|line| line["name"].as_str())
        .collect();
    assert_eq!((read.0, listed.join(" ").as_str()), (code, names));
}

#[test]
fn models_are_listed_as_if_built() {
    check(&[], 0, "computed defaults every_field on_loom");
    check(&["--test", "extra"], 5, "");
}

#[test]
fn tests_are_listed_as_if_built() {
    let of_lib = "queue::ends::both tests::ignored tests::ignored_by_a_feature tests::plain";
    check(
        &["--own-tests"],
        0,
        &format!("first second by_hand {of_lib}"),
    );
    check(
        &["--own-tests", "--lib", "--no-default-features"],
        0,
        of_lib,
    );
    check(
        &["--own-tests", "--lib", "--features", "extra"],
        0,
        &format!("{of_lib} tests::with_a_feature"),
    );
}

/// Lists in a target directory of its own. Returns stdout and stderr, and `true` if cargo built.
fn list_afresh(name: &str, arguments: &[&str]) -> (String, bool) {
    let target = scratch(name);
    let _ = std::fs::remove_dir_all(&target);
    list_in(&target, arguments)
}

/// Returns stdout and stderr of a listing, and `true` if `target` has a build.
fn list_in(target: &Path, arguments: &[&str]) -> (String, bool) {
    let output = Command::new(env!("CARGO_BIN_EXE_cargo-interlock"))
        .args(["interlock", "model"])
        .args(&LIST[..4])
        .args(arguments)
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .env_remove("CI")
        .env("INTERLOCK_SCALE", "full")
        .env("CARGO_TARGET_DIR", target)
        // No model runs, and optimising the checkers would take most of the time.
        .env("RUSTFLAGS", "-Copt-level=0")
        .output()
        .unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(output.status.success(), "{text}");
    (text, target.join("interlock/interlock-model").exists())
}

#[test]
fn a_target_is_built_only_if_its_source_does_not_settle_it() {
    let (text, is_built) = list_afresh("listed-models", &["--test", "models"]);
    assert!(!is_built && text.contains("2000 schedules"), "{text}");

    let (text, is_built) = list_afresh("listed-lib", &["--own-tests", "--lib"]);
    assert!(!is_built && text.contains("`--build`"), "{text}");
    assert!(
        text.contains("2 models, 0 known bugs; 2 tests ignored"),
        "{text}"
    );

    // A build in a new directory would compile the checkers once more.
    let (text, is_built) = list_in(&scratch("target"), &["--own-tests", "--test", "generated"]);
    let reason = "building `generated` to list it: tests/generated.rs:9: `cases!` may generate";
    assert!(is_built && text.contains(reason), "{text}");
}

#[test]
fn a_feature_that_does_not_exist_is_an_error_of_the_build() {
    let run = model(&[LIST.as_slice(), &["--features", "no-such-feature"]].concat());
    assert_eq!(run.code, 101, "{}{}", run.out, run.err);
}

#[test]
fn options_that_a_build_script_or_flags_set_are_left_to_the_build() {
    let script = r#"fn main() { println!("cargo:rustc-cfg=feature=\"late\""); }"#;
    let config = |flag| format!("[build]\nrustflags = [\"--cfg\", {flag:?}]");
    let (late, file) = ("feature=\"late\"", ".cargo/config.toml");
    let cases = [
        ("script", late, "build.rs", script.to_owned()),
        ("flags", late, file, config(late)),
        ("tool", "miri", file, config("miri")),
    ];
    for (name, cfg, file, text) in cases {
        let root = scratch(&format!("listed-{name}"));
        let manifest = "[package]\nname = \"sample\"\nedition = \"2021\"\n[workspace]\n";
        let source = format!("#[test] fn plain() {{}}\n#[cfg({cfg})] #[test] fn late() {{}}");
        let files = [
            ("Cargo.toml", manifest),
            ("src/lib.rs", &source),
            (file, &text),
        ];
        for (file, text) in files {
            std::fs::create_dir_all(root.join(file).with_file_name("")).unwrap();
            std::fs::write(root.join(file), text).unwrap();
        }
        let output = Command::new(env!("CARGO_BIN_EXE_cargo-interlock"))
            .args(["interlock", "model", "list", "--own-tests"])
            .current_dir(&root)
            .env_remove("RUSTFLAGS")
            .env_remove("CARGO_ENCODED_RUSTFLAGS")
            .env("CARGO_TARGET_DIR", root.join("target"))
            .output()
            .unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        assert!(text.contains("2 models"), "{name}: {text}");
    }
}
