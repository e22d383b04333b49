//! Tests that an ordinary build of the tool's choosing keeps a copy of each file that it replaces.

use super::harness::Scratch;
use super::support::recipe::bash;

const SCRIPT: &str = r#"fn main() {
    use std::fs;
    println!("cargo:rerun-if-changed=build.rs\ncargo:rerun-if-env-changed=LD_LIBRARY_PATH");
    for name in ["same", "edited", "link", "../front/api", "new", "new"] {
        fs::write(name, "generated").unwrap();
    }
    fs::rename("new", "renamed").unwrap();
    let _ = fs::remove_dir_all("removed");
}"#;

fn project(name: &str, check: &str) -> Scratch {
    let top = Scratch::new(name);
    let manifest =
        format!("target.path = '.'\n[[claim]]\nid = 'a'\ntitle = 'A'\ncheck = [{check}]");
    top.write("app/Cargo.toml", "package.name = 'app'\n[workspace]")
        .write("app/src/lib.rs", "#[test] fn passes() {}")
        .write("app/audit.toml", &manifest)
        .write("app/build.rs", SCRIPT)
        .write("app/same", "generated")
        .write("app/edited", "A")
        .write("app/renamed", "B")
        .write("app/removed/deep/file", "C")
        .write("front/api", "D")
        .write("front/linked", "E");
    top
}

#[test]
fn an_audit_keeps_the_files_that_its_ordinary_build_replaces() {
    for (name, explores) in [("explore-saved-plain", false), ("explore-saved", true)] {
        let check = format!("{{ kind = 'test', test = 'passes', explore = {explores} }}");
        let top = project(name, &check);
        bash(&top, r#"cd app; ln -s ../front/linked link; "$TOOL" audit"#)
            .assert_exit(4, "front/api again; if you had edited it");

        assert_eq!(top.read("app/edited"), "generated");
        let kept = r#"find "${CARGO_TARGET_DIR:-app/target}/interlock/replaced" -type f -exec awk 1 {} + | sort | xargs echo kept:; echo end"#;
        bash(&top, kept).assert_exit(0, "kept: A B C D E\nend");
        // The script is not due again.
        bash(&top, "cd app; echo F >edited; cargo test").assert_exit(0, "");
        assert_eq!(top.read("app/edited"), "F\n");
    }
}

#[test]
fn a_file_that_is_too_large_to_save_is_read_only() {
    let top = project("explore-saved-large", "{ kind = 'test', test = 'passes' }");
    bash(&top, r#"cd app; truncate -s 300M edited; "$TOOL" audit"#)
        .assert_exit(4, "your files were read-only, because it would change");
    bash(&top, "head -c 1 app/edited; stat -c %s app/edited").assert_exit(0, "A314572800");
}
