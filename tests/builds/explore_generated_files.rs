//! Tests that a suite has the features for which the user's build has generated its files.

use super::harness::Scratch;
use super::support::recipe::bash;

#[test]
fn a_member_that_writes_files_gets_no_feature_that_cargo_would_not_test() {
    let members = Scratch::new("explore-generated-features");
    let write_member = |name: &str, manifest: &str, source: &str| {
        let package = format!("package = {{ name = '{name}', edition = '2021' }}\n{manifest}");
        members
            .write(&format!("{name}/Cargo.toml"), package)
            .write(&format!("{name}/src/lib.rs"), source);
    };
    let on_base = |features: &str| {
        format!(
            "dependencies.base = {{ path = '../base', default-features = false, features = [{features}] }}"
        )
    };
    write_member(
        "base",
        "features = { default = [], extra = [] }",
        r#"#[test] fn plain() { assert!(!cfg!(feature = "extra")) }"#,
    );
    write_member("middle", &on_base(""), "");
    write_member(
        "app",
        "dependencies.middle.path = '../middle'",
        "#[test] fn passes() {}",
    );
    write_member("other", &format!("build-{}", on_base("'extra'")), "");
    members
        .write(
            "Cargo.toml",
            "workspace = { members = ['app', 'other'], resolver = '2' }",
        )
        .write("other/build.rs", "fn main() {}")
        .write(
            "base/build.rs",
            r#"fn main() { std::fs::write(".header", cfg!(feature = "extra").to_string()).unwrap() }"#,
        );
    let explore = |selection: &str| {
        bash(
            &members,
            &format!(r#"unset CARGO_TARGET_DIR; "$TOOL" test --explore {selection}"#),
        )
    };
    explore("-p base -p other").assert_exit(0, "plain ... ok");

    write_member("other", &on_base("'extra'"), "");
    write_member("middle", &on_base(""), "pub use base::*;");
    write_member(
        "base",
        "features = { default = [], extra = [] }",
        r#"pub const ON: [bool; 2] = [cfg!(feature = "default"), cfg!(feature = "extra")];"#,
    );
    members.write(
        "app/src/lib.rs",
        "#[test] fn passes() { assert_eq!(middle::ON, [false, true]) }",
    );
    explore("-p app -p other").assert_exit(0, "passes ... ok");

    // Here the writer has the same features in both builds, and only its generator has others.
    write_member("app", &format!("build-{}", on_base("")), "");
    write_member("other", &format!("build-{}", on_base("'extra'")), "");
    members
        .write("base/build.rs", "fn main() {}")
        .write(
            "app/build.rs",
            r#"fn main() { std::fs::write(".on", base::ON[1].to_string()).unwrap() }"#,
        )
        .write("app/src/main.rs", "fn main() {}");
    let run = |selection: &str| {
        bash(
            &members,
            &format!(r#"unset CARGO_TARGET_DIR; "$TOOL" run --explore {selection}"#),
        )
    };
    run("").assert_exit(101, "as with `-p app`");
    run("-p app").assert_exit(0, "");
}

#[test]
fn generated_files_are_compared_again_when_the_selection_changes() {
    let write = r#"if std::fs::read_to_string(&path).ok() != Some(text.clone()) { std::fs::write(path, text).unwrap() }"#;
    let script = format!(
        r#"fn main() {{ println!("cargo:rerun-if-changed=build.rs");
        let (path, text) = ("has-extra", cfg!(feature = "extra").to_string()); {write} }}"#
    );
    let macros = format!(
        r#"use proc_macro::TokenStream as Code;
        #[proc_macro] pub fn export(input: Code) -> Code {{
        let (path, text) = ("a/has-extra", input.to_string()); {write} Code::new() }}"#
    );
    let exports = r#"#[cfg(feature = "extra")] macros::export!(true); #[cfg(not(feature = "extra"))] macros::export!(false);"#;
    let test = r#"#[test] fn agrees() {
        assert_eq!(std::fs::read_to_string("has-extra").unwrap(), cfg!(feature = "extra").to_string());
    }"#;

    for (file, writer) in [
        ("a/build.rs", script),
        ("a/src/lib.rs", [exports, test].concat()),
    ] {
        let members = Scratch::new("explore-other-selection");
        members
            .write("Cargo.toml", "workspace.members = ['a', 'b']")
            .write(
                "a/Cargo.toml",
                "package.name = 'a'\nfeatures.extra = []\ndependencies.macros.path = '../macros'",
            )
            .write(
                "b/Cargo.toml",
                "package.name = 'b'\ndependencies.a = { path = '../a', features = ['extra'] }",
            )
            .write(
                "macros/Cargo.toml",
                "package = { name = 'macros', edition = '2021' }\nlib.proc-macro = true",
            )
            .write("macros/src/lib.rs", &macros)
            .write("a/src/lib.rs", test)
            .write("b/src/lib.rs", "")
            .write(file, writer);
        for (selection, has_extra) in [("-p a", "false"), ("-p a -p b", "true")] {
            bash(
                &members,
                &format!(r#"unset CARGO_TARGET_DIR; "$TOOL" test --explore {selection}"#),
            )
            .assert_exit(0, "agrees ... ok");
            assert_eq!(members.read("a/has-extra"), has_extra, "{file}");
        }
    }
}

#[test]
fn the_printed_replay_keeps_the_selection_for_which_files_were_generated() {
    let members = Scratch::new("explore-replay-selection");
    let script = r#"fn main() {
        println!("cargo:rerun-if-changed=build.rs");
        std::fs::write("config.h", cfg!(feature = "tls").to_string()).unwrap();
    }"#;
    let on_sys = |name: &str, features: &str| {
        format!(
            "package.name = '{name}'\ndependencies.sys = {{ path = '../sys', features = [{features}] }}"
        )
    };
    members
        .write(
            "Cargo.toml",
            "workspace = { members = ['a', 'b'], exclude = ['sys'] }",
        )
        .write("sys/Cargo.toml", "package.name = 'sys'\nfeatures.tls = []")
        .write("sys/build.rs", script)
        .write("sys/src/lib.rs", "")
        .write("a/Cargo.toml", on_sys("a", ""))
        .write("a/src/lib.rs", "#[test] fn fails() { panic!() }")
        .write("b/Cargo.toml", on_sys("b", "'tls'"))
        .write("b/src/lib.rs", "");
    let run = |arguments: &str| {
        bash(
            &members,
            &format!(r#"unset CARGO_TARGET_DIR; "$TOOL" test --explore {arguments}"#),
        )
    };
    let search = run("");
    search.assert_exit(1, "fails ... FAILED");
    let (_, printed) = (search.out.rsplit_once("cargo interlock test --explore ")).unwrap();

    members.write("sys/config.h", "edited");
    run(printed.lines().next().unwrap()).assert_exit(1, "explicit panic");
    assert_eq!(members.read("sys/config.h"), "edited");
}
