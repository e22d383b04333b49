//! Tests the engine's lists of operations in `fixtures/engine-scenarios`, with and without a bug.

use std::path::Path;

use serde_json::Value;

use super::harness::{Scratch, interlock_with};
use super::model_command::{lines, scratch};

/// The runs share one copy and its saved schedules, so they are one test.
#[test]
fn the_lists_fail_only_with_their_mutations() {
    let copy = Scratch::lasting("engine-scenarios").with_fixture("engine-scenarios");

    for (list, mutation, fate) in [("store", "M-81", "wrong-result"), ("slot", "M-13", "stuck")] {
        let sound = explore(&copy, list, "");
        assert_eq!(sound["outcome"], "ok", "{sound}");

        let twin = explore(&copy, list, mutation);
        assert_eq!(twin["outcome"], "failed", "{twin}");
        let calls = twin["scenario"]["calls"].as_array().unwrap();
        assert!(calls.iter().any(|call| call["fate"] == fate), "{twin}");
    }
}

/// Returns the JSON line of one list. An empty `mutation` switches none on.
fn explore(copy: &Scratch, list: &str, mutation: &str) -> Value {
    let _ = std::fs::remove_file(copy.0.join("interlock-regressions.toml"));
    let run = interlock_with(
        &copy.0,
        &[
            ("CARGO_TARGET_DIR", &scratch("target")),
            ("INTERLOCK_MUTATION", Path::new(mutation)),
        ],
        &["test", "--explore", "--locked", "--format=json", list],
    );
    lines(&run.out)
        .into_iter()
        .find(|line| line["reason"] == "test")
        .unwrap_or_else(|| panic!("{}{}", run.out, run.err))
}
