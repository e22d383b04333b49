//! Tests that a recorded build changes only those of the user's files that cargo's own would.

use std::fs;

use super::explore_build_steps::{project_with_writer, run_in_user};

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
