//! Tests that tell unpolled futures from futures stored for other code to poll.

use interlock_lints::{Config, run};
use interlock_lockgraph::LockGraph;
use interlock_source::{Edition, Sources, Workspace};

/// Counts the `unawaited-future` findings in a method with the given body.
fn count_unawaited(body: &str) -> usize {
    let text = format!(
        "use std::{{future::Future, pin::Pin}};
        type Job = Pin<Box<dyn Future<Output = ()> + Send>>;
        async fn one() {{}}
        pub struct Slot {{ job: Option<Job>, now: Job }}
        impl Slot {{ pub fn set(&mut self) {{ {body} }} }}"
    );
    let workspace = Workspace::analyse(Sources::of_text("example", Edition::E2021, &text));
    assert_eq!(workspace.coverage().unparsed, []);
    let report = run(
        &workspace,
        &LockGraph::build(&workspace),
        &Config::default(),
    );
    report
        .findings
        .iter()
        .filter(|finding| finding.lint.id == "unawaited-future")
        .count()
}

#[test]
fn a_future_in_a_place_of_somebody_else_is_his_to_poll() {
    assert_eq!(count_unawaited("self.job.replace(Box::pin(one()));"), 0);
    assert_eq!(count_unawaited("self.job.insert(Box::pin(one()));"), 0);
    assert_eq!(
        count_unawaited("std::mem::replace(&mut self.now, Box::pin(one()));"),
        0
    );
    assert_eq!(count_unawaited("one();"), 1);
    assert_eq!(count_unawaited("Some(one());"), 1);
}

#[test]
fn a_written_type_does_not_hide_the_await() {
    crate::marked::check_with_twin(
        "unawaited-future",
        "pub async fn doze(bell: &tokio::sync::Notify) {
    let _ring: tokio::sync::futures::Notified<'_> = bell.notified(); //~ warn
    other::work();
}",
        ("other::work()", "_ring.await"),
    );
}
