//! Tests that a callback called from a closure runs under the guards of the code that runs the
//! closure.

use interlock_lints::{Config, run};
use interlock_lockgraph::LockGraph;
use interlock_source::{Edition, Sources, Workspace};

/// Counts the `reentrant-lock` findings when `with_first` forwards its callback with the given
/// code.
fn found(hands_on: &str) -> usize {
    let text = format!(
        "pub struct Peers {{ all: std::sync::Mutex<Vec<u8>> }}
        impl Peers {{
            fn with_all<R>(&self, f: impl FnOnce(&[u8]) -> R) -> R {{ f(&self.all.lock().unwrap()) }}
            fn with_first<R>(&self, f: impl FnOnce(&u8) -> R) -> Option<R> {{ {hands_on} }}
            pub fn repeat(&self) {{ self.with_first(|first| self.all.lock().unwrap().push(*first)); }}
        }}"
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
fn a_callback_within_the_closure_runs_under_the_guard() {
    assert_eq!(found("self.with_all(|all| Some(f(&all[0])))"), 1);
    assert_eq!(found("self.with_all(|all| all.first().map(f))"), 1);
}

#[test]
fn a_callback_after_the_closure_does_not() {
    assert_eq!(
        found("self.with_all(|all| all.first().copied()).as_ref().map(f)"),
        0
    );
}
