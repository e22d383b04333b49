//! Tests that an ordinary build of the tool's choosing keeps a copy of the work that it replaces.

use super::harness::Scratch;
use super::support::recipe::bash;

#[test]
fn an_audit_keeps_the_uncommitted_files_that_its_build_generates_again() {
    let package = Scratch::new("explore-saved-files");
    let manifest = "target.path = '.'\n[[claim]]\nid = 'a'\ntitle = 'A'\n\
                    check = [{ kind = 'test', test = 'passes', explore = true }]";
    let script = r#"fn main() {
        println!("cargo:rerun-if-changed=build.rs");
        for name in ["committed", "edited", "hidden", "ignored"] {
            std::fs::write(name, "generated").unwrap();
        }
    }"#;
    package
        .write("Cargo.toml", "package.name = 'app'\n[workspace]")
        .write("src/lib.rs", "#[test] fn passes() {}")
        .write("audit.toml", manifest)
        .write("build.rs", script)
        .write(".gitignore", "target\nignored")
        .write("committed", "old")
        .write("edited", "old")
        .write("hidden", "old");
    let steps = r#"git init -q; git add .; git -c user.name=A -c user.email=a@example.com commit -qm First
        git update-index --assume-unchanged hidden
        for name in edited hidden ignored untouched; do echo "my $name" >$name; done
        "$TOOL" audit"#;
    bash(&package, steps).assert_exit(4, "edited has changed during the build");

    assert_eq!(package.read("edited"), "generated");
    let kept = r#"echo "kept: $(cat target/interlock/replaced/*/* | sort | xargs).""#;
    bash(&package, kept).assert_exit(0, "kept: my edited my hidden my ignored.");
}
