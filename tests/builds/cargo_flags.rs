//! Tests that cargo's flags take effect in every command that builds.

use std::path::Path;

use crate::harness::{Run, Scratch, TWICE, findings, interlock_with};

const PROFILES: &str = "
[profile.ship]
inherits = 'release'
lto = true
strip = true
panic = 'abort'
";

/// A library whose `is_special` needs its feature, and a profile without debug assertions.
const BASE: &str =
    r#"pub fn is_special() -> bool { cfg!(all(feature = "extra", not(debug_assertions))) }"#;

const PLAIN_TEST: &str = r#"#[test] fn is_plain() {
    assert!(!std::thread::spawn(middle::is_special).join().unwrap(), "special build");
}"#;

/// Writes a workspace in which `top`, whose library is `source`, depends on `base` through `middle`.
fn chain(name: &str, source: &str) -> Scratch {
    let scratch = Scratch::new(&format!("flags-{name}"));
    scratch.write(
        "Cargo.toml",
        format!("[workspace]\nresolver = '2'\nmembers = ['base', 'middle', 'top']{PROFILES}"),
    );
    for (name, table, source) in [
        ("base", "[features]\nextra = []", BASE),
        (
            "middle",
            "[dependencies]\nbase.path = '../base'",
            "pub use base::*;",
        ),
        ("top", "[dependencies]\nmiddle.path = '../middle'", source),
    ] {
        scratch.write(
            &format!("{name}/Cargo.toml"),
            format!("[package]\nname = '{name}'\nedition = '2021'\n{table}"),
        );
        scratch.write(&format!("{name}/src/lib.rs"), source);
    }
    scratch
}

fn run(scratch: &Scratch, line: &str) -> Run {
    scratch.run(&Vec::from_iter(line.split_whitespace()))
}

fn first_fingerprint(check: &Run) -> String {
    findings(check)[0]["fingerprint"]
        .as_str()
        .unwrap()
        .to_owned()
}

#[test]
fn the_overlay_and_its_replay_get_a_members_feature_and_the_profile() {
    let scratch = chain("overlay", PLAIN_TEST);
    let overlay = |flags| {
        run(
            &scratch,
            &format!("model run --overlay --schedules 2 --profile ship {flags}"),
        )
    };
    overlay("-p top --all-features").assert_exit(0, "");
    overlay("--all-features").assert_exit(1, "special build");
    overlay("--features nonesuch").assert_exit(101, "nonesuch");

    let failed = overlay("--workspace --exclude middle --features extra");
    let (_, replay) = failed
        .assert_exit(1, "special build")
        .out
        .split_once("replay: cargo interlock")
        .unwrap();
    run(&scratch, &replay.lines().next().unwrap().replace('\'', ""))
        .assert_exit(1, "special build");
}

#[test]
fn models_get_a_members_feature_and_the_profile() {
    let scratch = chain("models", PLAIN_TEST);
    let models = |flags| run(&scratch, &format!("model run --own-tests {flags}"));
    models("--frozen").assert_exit(101, "lock file");
    models("--release").assert_exit(0, "is_plain");
    models("--release -F base/extra").assert_exit(1, "special build");
    models("-p top -F extra").assert_exit(101, "extra");
}

#[test]
fn a_members_feature_is_selected_under_the_first_resolver() {
    let scratch = Scratch::new("flags-resolver");
    scratch
        .write(
            "Cargo.toml",
            "package.name = 'root'\nworkspace.members = ['part']",
        )
        .write("src/lib.rs", "")
        .write(
            "part/Cargo.toml",
            "[package]\nname = 'part'\nedition = '2018'\n[features]\nextra = []",
        )
        .write(
            "part/src/lib.rs",
            format!("#![cfg(feature = \"extra\")]\n{TWICE}#[test] fn gated() {{}}"),
        );
    run(&scratch, "model run --own-tests -F part/extra").assert_exit(0, "gated");
    let id = first_fingerprint(&run(&scratch, "check --format json -F part/extra"));
    run(&scratch, &format!("prove {id} -F part/extra")).assert_exit(1, "proven");
}

#[test]
fn a_recorded_run_is_joined_with_the_code_of_its_profile() {
    let scratch = Scratch::new("flags-recorded");
    scratch.write(
        ".cargo/config.toml",
        "profile.quick.inherits = 'test'\nprofile.test.debug-assertions = false",
    );
    scratch.package(
        "use std::sync::Mutex;
        static A: Mutex<u8> = Mutex::new(0);
        static B: Mutex<u8> = Mutex::new(0);
        pub fn forth() { let _a = A.lock().unwrap(); let _b = B.lock().unwrap(); }
        #[cfg(debug_assertions)]
        pub fn back() {}
        #[cfg(not(debug_assertions))]
        pub fn back() { let _b = B.lock().unwrap(); let _a = A.lock().unwrap(); }
        #[test] fn one() { forth() }
        #[test] fn other() { back() }",
    );
    for flags in ["", "--profile quick"] {
        run(
            &scratch,
            &format!("test --lib --fail-on warn {flags} -- --test-threads 1"),
        )
        .assert_exit(1, "deny[lock-order-inversion]");
    }
}

#[test]
fn a_proof_gets_a_dependencys_feature_and_the_profile() {
    let scratch = chain("prove",
        "static M: std::sync::Mutex<u8> = std::sync::Mutex::new(0);
        #[cfg(not(debug_assertions))]
        pub fn twice() { let _a = M.lock().unwrap(); if middle::is_special() { *M.lock().unwrap() = 1; } }");
    let flags = "--workspace --features extra --profile ship";
    let id = first_fingerprint(&run(&scratch, &format!("check --format json {flags}")));
    run(&scratch, &format!("prove {flags} --exclude top"))
        .assert_exit(0, "there is no finding that `prove` could write a test for");
    run(
        &scratch,
        &format!("prove {id} {flags} --export-test test.rs"),
    )
    .assert_exit(1, "proven");
    assert!(
        std::fs::read_to_string(scratch.0.join("test.rs"))
            .unwrap()
            .contains(flags)
    );
    run(&scratch, &format!("check {flags}")).assert_exit(1, "proven");
}

#[test]
fn a_drafted_audit_keeps_the_features_and_the_profile() {
    let scratch = chain(
        "audit",
        "pub fn is_right() -> bool { !middle::is_special() }\n",
    );
    scratch.commit();
    scratch.write(
        "top/src/lib.rs",
        "pub fn is_right() -> bool { true }\n#[test]\nfn holds() { assert!(std::thread::spawn(is_right).join().unwrap()) }\n",
    );
    scratch.commit();

    for flags in ["--features extra", "--all-features"] {
        run(
            &scratch,
            &format!("audit --from-fix HEAD --out audit --release {flags}"),
        )
        .assert_exit(0, "VERIFIED");
        run(&scratch, "audit audit").assert_exit(0, "--profile=release");
    }
    // In another profile the control goes unnoticed, which fails only a strict audit.
    let strict = scratch
        .read("audit/audit.toml")
        .replace("strict = false", "strict = true");
    scratch.write("audit/audit.toml", strict);
    run(&scratch, "audit audit --profile dev").assert_exit(4, "audit audit --profile dev");
    let draft = run(&scratch, "audit new --from-fix HEAD -p t*");
    draft.assert_exit(0, "packages = [\"top\"]");
}

#[test]
fn copies_build_offline_from_sources_that_git_ignores() {
    for (name, ignored) in [
        ("vendor", "vendor"),
        ("both", "vendor\n.cargo"),
        ("file", "data.rs"),
    ] {
        let scratch = Scratch::new(&format!("flags-ignored-{name}"));
        let manifest =
            "[package]\nname = 'sample'\nedition = '2021'\n[workspace]\n[dependencies]\nkept = '1'";
        scratch
            .write("app/.gitignore", ignored)
            .write("app/Cargo.toml", manifest)
            .write(
                "app/.cargo/config.toml",
                "[source]\ncrates-io.replace-with = 'own'\nown.directory = 'vendor'",
            )
            .write(
                "app/vendor/kept/Cargo.toml",
                "[package]\nname = 'kept'\nversion = '1.0.0'",
            )
            .write("app/vendor/kept/.cargo-checksum.json", r#"{"files":{}}"#)
            .write("app/vendor/kept/src/lib.rs", "pub mod data;")
            .write("app/vendor/kept/src/data.rs", "pub const ONE: u8 = 1;")
            .write("app/src/lib.rs", "pub fn two() -> u8 { kept::data::ONE }\n")
            .commit();
        let fixed = "pub fn two() -> u8 { 2 }\n#[test]\nfn is_two() { assert_eq!(std::thread::spawn(two).join().unwrap(), 2) }\n";
        scratch.write("app/src/lib.rs", fixed).commit();
        scratch.write("app/src/lib.rs", TWICE);

        let home = scratch.0.join("target/home");
        let remap = format!(
            "--remap-path-prefix={}=/build",
            std::env::temp_dir().display()
        );
        let variables = [
            ("CARGO_HOME", home.as_path()),
            ("CARGO_ENCODED_RUSTFLAGS", Path::new(&remap)),
        ];
        let offline = |words: &[&str]| {
            interlock_with(
                &scratch.0,
                &variables,
                &[words, &["--offline", "--manifest-path=app/Cargo.toml"]].concat(),
            )
        };
        // No commit has the ignored part of a crate, so only today's files build.
        if name != "file" {
            offline(&["audit", "--from-fix=HEAD"]).assert_exit(0, "VERIFIED");
        }
        let id = first_fingerprint(&offline(&["check", "--format=json"]));
        offline(&["prove", &id]).assert_exit(1, "proven");
    }
}
