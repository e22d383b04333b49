//! Tests that the next command clears up after one that was killed.

#[path = "../../undo/tests/killed/mod.rs"]
mod killed;

use std::fs;

use super::harness::interlock_with;

#[test]
fn the_journal_of_0_3_0_is_undone_except_for_later_work() {
    let (_top, project) = killed::project();
    let manifest = "package = { name = 'old', edition = '2021' }\nlib.path = 'lib.rs'";
    for (name, text) in [
        ("Cargo.toml", manifest),
        ("lib.rs", "#[test] fn passes() {}"),
        ("b", "later work"),
    ] {
        fs::write(project.join(name), text).unwrap();
    }

    let target = project.join("target");
    let run = interlock_with(
        &project,
        &[("CARGO_TARGET_DIR", &target)],
        &["test", "--explore"],
    );
    run.assert_exit(0, "are put back");
    let (_, rest) = run.err.split_once("from before the test is in ").unwrap();
    let kept = rest.lines().next().unwrap();
    let read = |name| fs::read_to_string(project.join(name)).unwrap();
    assert_eq!(["a", "b", kept].map(read), ["a", "later work", "b"]);
    assert!(!project.join("new").exists());
    assert!(!project.join(killed::JOURNAL).exists());
}
