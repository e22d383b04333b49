//! Tests that a recorded build changes only those of the user's files that cargo's own would.

use std::fs;

use super::explore_build_steps::{project_with_writer, run_in_user};
use super::harness::Scratch;
use super::support::recipe::bash;

#[test]
fn a_build_script_changes_only_what_it_would_under_cargo() {
    let top = project_with_writer("recorded-own", "nobody");
    let script = r#"fn main() {
        println!("cargo:rerun-if-changed=build.rs");
        std::fs::write("limit", "1").unwrap();
    }"#;
    top.write("user/build.rs", script).write(
        "user/src/main.rs",
        r#"fn main() { println!("limit {}", include!("../limit")); }"#,
    );
    run_in_user(&top, r#""$TOOL" test"#).assert_exit(0, "reads ... ok");

    top.write("user/limit", "21");
    for (command, code, text) in [
        ("test", 101, r#"left: "21""#),
        ("run", 0, "limit 21"),
        ("build", 0, "built "),
    ] {
        fs::remove_dir_all(top.0.join("user/target/interlock")).unwrap();
        run_in_user(&top, &format!(r#""$TOOL" {command}"#)).assert_exit(code, text);
        assert_eq!(top.read("user/limit"), "21", "{command}");
    }

    run_in_user(&top, r#"touch build.rs; "$TOOL" run"#).assert_exit(0, "limit 1\n");
}

#[test]
fn a_macro_or_a_dependencys_script_changes_only_what_it_would_under_cargo() {
    for writer in ["macro", "script"] {
        let top = project_with_writer(&format!("recorded-{writer}"), writer);
        let test = || run_in_user(&top, r#""$TOOL" test --lib"#);
        test().assert_exit(0, "reads ... ok");

        top.write("user/limit", "21");
        fs::remove_dir_all(top.0.join("user/target/interlock")).unwrap();
        test().assert_exit(101, r#"left: "21""#);
        assert_eq!(top.read("user/limit"), "21", "{writer}");
    }
}

#[test]
fn the_ordinary_build_is_that_of_the_command_and_fails_in_its_format() {
    let top = project_with_writer("recorded-as-typed", "nobody");
    let script = r#"fn main() {
        let name = format!("asset-{}", std::process::id());
        std::fs::write(&name, "1").unwrap();
        println!("cargo:rerun-if-changed=build.rs\ncargo:rustc-env=ASSET={name}");
    }"#;
    let source = r#"/// ```
        /// std::fs::read(user::ASSET).unwrap();
        /// ```
        pub const ASSET: &str = env!("ASSET");
        #[test] fn is_unfinished() { missing() }"#;
    top.write("user/build.rs", script)
        .write("user/src/lib.rs", source);
    run_in_user(&top, r#""$TOOL" test --doc"#).assert_exit(0, "1 passed");
    run_in_user(&top, r#""$TOOL" test --message-format json"#)
        .assert_exit(101, r#""reason":"compiler-message""#);
}

#[test]
fn a_program_is_not_started_again_for_the_build_of_another_command() {
    let top = project_with_writer("recorded-once", "nobody");
    let program = r#"fn main() {
        let script = "echo >> starts; for it in target/interlock/recorded-*; do touch $it/steps-change-files; done";
        std::process::Command::new("sh").args(["-c", script]).status().unwrap();
        std::process::exit(1);
    }"#;
    top.write("user/src/main.rs", program);
    run_in_user(&top, r#""$TOOL" run"#).assert_exit(101, "`cargo run` ended");
    assert_eq!(top.read("user/starts"), "\n");
}

#[test]
fn no_option_or_slip_lets_a_script_replace_an_edit() {
    let top = project_with_writer("recorded-options", "nobody");
    let script = r#"fn main() {
        println!("cargo:rerun-if-changed=build.rs");
        std::fs::write("limit", "1").unwrap();
    }"#;
    top.write("user/build.rs", script)
        .write("user/src/bin/first.rs", "fn main() {}")
        .write("user/src/bin/second.rs", "fn main() {}")
        .write(
            "user/tests/build_script_output.rs",
            "#[test] fn is_no_script() {}",
        );
    let run = |command: &str| run_in_user(&top, &format!(r#""$TOOL" {command}"#));
    run("test --test build_script_output").assert_exit(0, "is_no_script ... ok");

    let flags = r#"--config 'build.rustflags=["--cfg", "test"]'"#;
    run_in_user(&top, &format!("cargo build {flags}")).assert_exit(0, "");
    top.write("user/limit", "21");
    run(&format!("build {flags}")).assert_exit(0, "");
    assert_eq!(top.read("user/limit"), "21");
    run_in_user(&top, "cargo build").assert_exit(0, "");

    top.write("user/limit", "21");
    fs::remove_dir_all(top.0.join("user/target/interlock")).unwrap();
    run(r#"run -qp user --bin first --config 'build.rustc-wrapper=""'"#).assert_exit(0, "");
    assert_eq!(top.read("user/limit"), "21");

    top.write("user/build.rs", format!("{script}\n"));
    run("run").assert_exit(101, "could not determine which binary");
    run("run --bin 'f*'").assert_exit(101, "does not support glob patterns");
    assert_eq!(top.read("user/limit"), "21");
}

/// Checks that the tool's test reads a limit of 2 again, after a `build` for another one.
fn assert_limit_is_renewed(top: &Scratch, build: &str) {
    for limit in [2, 1] {
        run_in_user(top, &format!("LIMIT={limit} {build}")).assert_exit(0, "");
        run_in_user(top, r#"LIMIT=2 "$TOOL" test --lib"#).assert_exit(101, r#"left: "2""#);
    }
}

#[test]
fn the_files_of_a_path_dependency_are_those_that_cargo_would_have() {
    let top = project_with_writer("recorded-sibling", "nobody");
    let script = r#"fn main() {
        println!("cargo:rerun-if-env-changed=LIMIT");
        let limit = std::env::var("LIMIT").unwrap();
        if std::fs::read_to_string("limit").ok() != Some(limit.clone()) {
            std::fs::write("limit", limit).unwrap();
        }
    }"#;
    let manifest =
        "package.name = 'user'\nworkspace = {}\ndependencies.sibling.path = '../sibling'";
    // The file is outside the project, so only the ordinary build can tell that it is stale.
    let test = r#"#[test] fn reads() { assert_eq!(std::fs::read_to_string("../sibling/limit").unwrap(), "1"); }"#;
    bash(&top, "git init -q user").assert_exit(0, "");
    top.write("user/Cargo.toml", manifest)
        .write("user/src/lib.rs", test)
        .write(
            "sibling/Cargo.toml",
            "package.name = 'sibling'\nworkspace = {}",
        )
        .write("sibling/src/lib.rs", "")
        .write("sibling/build.rs", script);
    assert_limit_is_renewed(&top, "cargo build");
}

#[test]
fn run_builds_the_libraries_of_all_members_as_cargo_does() {
    let top = Scratch::new("recorded-members");
    let script = r#"fn main() {
        println!("cargo:rerun-if-changed=build.rs");
        std::fs::write("limit", "1").unwrap();
    }"#;
    top.write("user/Cargo.toml", "workspace.members = ['app', 'tables']")
        .write("user/app/Cargo.toml", "package.name = 'app'")
        .write("user/app/src/main.rs", "fn main() {}")
        .write("user/tables/Cargo.toml", "package.name = 'tables'")
        .write(
            "user/tables/src/lib.rs",
            r#"pub const LIMIT: u8 = include!("../limit");"#,
        )
        .write("user/tables/build.rs", script);
    for command in ["run", "run --explore"] {
        run_in_user(
            &top,
            &format!(r#"rm -rf target tables/limit; "$TOOL" {command}"#),
        )
        .assert_exit(0, "");
        assert_eq!(top.read("user/tables/limit"), "1");
    }

    // Cargo refuses this program before it runs the script that is due.
    let manifest = "package.name = 'app'\ndependencies.tables.path = '../tables'\n\
        bin = [{ name = 'app', required-features = ['tables/all'] }]";
    top.write("user/app/Cargo.toml", manifest)
        .write(
            "user/tables/Cargo.toml",
            "package.name = 'tables'\nfeatures.all = []",
        )
        .write("user/tables/limit", "21");
    for command in ["run", "run --explore"] {
        run_in_user(&top, &format!(r#"rm -rf target; "$TOOL" {command}"#))
            .assert_exit(101, "requires the features");
        assert_eq!(top.read("user/tables/limit"), "21");
    }
}

#[test]
fn a_macro_that_writes_only_what_differs_leaves_no_stale_file() {
    let top = Scratch::new("recorded-sparing-macro");
    let macros = r#"#[proc_macro] pub fn export(_: proc_macro::TokenStream) -> proc_macro::TokenStream {
        let limit = std::env::var("LIMIT").unwrap();
        if std::fs::read_to_string("limit").ok() != Some(limit.clone()) {
            std::fs::write("limit", limit).unwrap();
        }
        "const _: &str = env!(\"LIMIT\");".parse().unwrap()
    }"#;
    let test = r#"macros::export!(); #[test] fn reads() { assert_eq!(std::fs::read_to_string("limit").unwrap(), "1"); }"#;
    let manifest = |name: &str, rest: &str| {
        format!("package = {{ name = '{name}', edition = '2021' }}\n{rest}")
    };
    top.write(
        "user/Cargo.toml",
        manifest(
            "user",
            "workspace = {}\ndependencies.macros.path = 'macros'",
        ),
    )
    .write("user/src/lib.rs", test)
    .write(
        "user/macros/Cargo.toml",
        manifest("macros", "lib.proc-macro = true"),
    )
    .write("user/macros/src/lib.rs", macros);
    assert_limit_is_renewed(&top, "cargo test --lib --no-run");
    assert_eq!(top.read("user/limit"), "2");
}

#[test]
fn with_a_build_dir_no_command_makes_a_script_due() {
    let top = Scratch::new("recorded-build-dir");
    let script = r#"fn main() {
        println!("cargo:rerun-if-changed=.");
        std::fs::write("../limit", "1").unwrap();
    }"#;
    let settings = "build.build-dir = '{workspace-root}/../builds/{workspace-path-hash}'";
    top.write("user/Cargo.toml", "package.name = 'user'\nworkspace = {}")
        .write("user/.cargo/config.toml", settings)
        .write("user/build.rs", script)
        .write("user/src/lib.rs", "#[test] fn passes() {}");
    run_in_user(&top, "for _ in 1 2 3; do cargo test --lib; done").assert_exit(0, "");

    top.write("limit", "21");
    for command in ["check", "test --lib", "test --lib --explore"] {
        let commands = format!(r#""$TOOL" {command} && cargo test --lib"#);
        run_in_user(&top, &commands).assert_exit(0, "passes ... ok");
        assert_eq!(top.read("limit"), "21", "{command}");
    }

    // Cargo takes the setting from the working directory, or from an option.
    run_in_user(&top, "mkdir ../beside; mv .cargo ../beside").assert_exit(0, "");
    for (folder, option, mode) in [
        ("../beside", "--manifest-path=../user/Cargo.toml", ""),
        (
            "../beside",
            "--manifest-path=../user/Cargo.toml",
            "--explore",
        ),
        (".", "--config=../beside/.cargo/config.toml", ""),
    ] {
        let cargo = format!("cargo test --lib {option}");
        let commands = format!(
            r#"cd {folder}; {cargo}; echo 21 > ../limit; "$TOOL" test --lib {option} {mode}; {cargo}"#
        );
        run_in_user(&top, &commands).assert_exit(0, "passes ... ok");
        assert_eq!(top.read("limit"), "21\n", "{option}");
    }
}

#[test]
fn checkouts_that_share_a_build_dir_keep_their_own_builds() {
    let top = Scratch::new("recorded-shared-build-dir");
    top.write(".cargo/config.toml", "build.build-dir = 'builds'");
    for name in ["other", "user"] {
        let test = format!(r#"#[test] fn is_user() {{ assert_eq!("{name}", "user"); }}"#);
        top.write(
            &format!("{name}/Cargo.toml"),
            "package.name = 'same'\nworkspace = {}",
        )
        .write(&format!("{name}/src/lib.rs"), test);
    }
    run_in_user(&top, r#""$TOOL" test --lib"#).assert_exit(0, "is_user ... ok");
    run_in_user(&top, r#"cd ../other; "$TOOL" test --lib"#).assert_exit(101, "is_user ... FAILED");
}
