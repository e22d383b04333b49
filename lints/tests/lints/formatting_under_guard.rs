//! Tests of the workspace's `Display` and `Debug` implementations, which run when a value is
//! formatted.

use interlock_lints::{Config, run};
use interlock_lockgraph::LockGraph;
use interlock_source::{Edition, Sources, Workspace};

const SUPPORT: &str = "
use std::{fmt, sync::{Arc, Mutex}};
pub struct Shop { till: Mutex<u8> }
impl fmt::Display for Shop {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result { write!(f, \"{}\", self.till.lock().unwrap()) }
}
impl fmt::Debug for Shop { fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result { f.write_str(\"Shop\") } }
";

/// Counts the `reentrant-lock` findings in a method that runs `shows` while holding the `till`
/// lock.
fn found(shows: &str) -> usize {
    let text = format!(
        "{SUPPORT}\nimpl Shop {{ pub fn f(self: &Arc<Self>) {{ let till = self.till.lock(); {shows} }} }}"
    );
    let workspace = Workspace::analyse(Sources::of_text("example", Edition::E2021, &text));
    assert_eq!(workspace.coverage().unparsed, []);
    let findings = run(
        &workspace,
        &LockGraph::build(&workspace),
        &Config::default(),
    )
    .findings;
    findings
        .iter()
        .filter(|finding| finding.lint.id == "reentrant-lock")
        .count()
}

#[test]
fn what_a_text_shows_runs_its_display() {
    for shows in [
        "println!(\"{}\", self);",
        "println!(\"{:?} {1}\", self, self);",
        "println!(\"{self:>8}\");",
        "println!(\"{shop}\", shop = self);",
        "let text = self.to_string();",
        "tracing::info!(shop = %self, \"sold\");",
        "tracing::info!(target: \"sales\", n = %1, \"sold {}\", self);",
    ] {
        assert_eq!(found(shows), 1, "{shows}");
    }
}

#[test]
fn what_is_shown_otherwise_or_later_runs_none() {
    for shows in [
        "println!(\"{:?}\", self);",
        "println!(\"{self:?} {{self}}\");",
        "tracing::info!(shop = ?self, \"sold\");",
        "drop(till); println!(\"{}\", self);",
    ] {
        assert_eq!(found(shows), 0, "{shows}");
    }
}
