//! Tests that `select!` and similar macros suspend a task only if their path resolves to a futures
//! library.

use interlock_source::{Edition, PointKind, Sources, Workspace};

fn load(text: &str) -> Workspace {
    Workspace::analyse(Sources::of_text("t", Edition::E2021, text))
}

/// Returns `true` if `text` has any await point.
fn suspends(text: &str) -> bool {
    let workspace = load(text);
    let mut points = workspace.bodies().iter().flat_map(|body| &body.points);
    points.any(|point| matches!(point.kind, PointKind::Await { .. }))
}

/// Counts the futures that are dropped without being polled.
fn n_dropped(text: &str) -> usize {
    let workspace = load(text);
    let points = workspace.bodies().iter().flat_map(|body| &body.points);
    points
        .filter(|point| matches!(point.kind, PointKind::FutureDropped { .. }))
        .count()
}

const CHANNELS: &str = "select! { recv(rx) -> got => drop(got), default => {} }";

#[test]
fn a_select_of_channels_suspends_no_task() {
    assert!(!suspends(&format!(
        "use crossbeam_channel::select; async fn f(rx: Rx) {{ {CHANNELS} }}"
    )));
    assert!(!suspends(&format!(
        "async fn f(rx: Rx) {{ crossbeam::{CHANNELS} }}"
    )));
    let used_whole =
        format!("#[macro_use] extern crate crossbeam_channel; async fn f(rx: Rx) {{ {CHANNELS} }}");
    assert!(!suspends(&used_whole));
}

#[test]
fn a_crate_may_import_itself_under_a_name() {
    let aliased =
        "extern crate self as own; async fn serve() {} mod inner { fn f() { own::serve(); } }";
    assert_eq!(n_dropped(aliased), 1);
}

#[test]
fn a_reexport_leads_to_the_macro() {
    let reexported = "mod channel { pub use crossbeam_channel::{Receiver, select}; }
        mod worker { use crate::channel::select; async fn f(rx: Rx) { select! { recv(rx) -> got => drop(got) } } }";
    assert!(!suspends(reexported));
    assert!(suspends(&reexported.replace("crossbeam_channel", "tokio")));
}

#[test]
fn where_no_path_leads_to_the_macro_the_code_around_decides() {
    let of_somebody = format!("use channels::select; fn f(rx: Rx) {{ {CHANNELS} }}");
    assert!(!suspends(&of_somebody));
    assert!(suspends(&of_somebody.replace("fn f", "async fn f")));
    assert!(!suspends(
        "async fn f(rx: Rx) { std::thread::spawn(move || { select! { recv(rx) -> got => {} } }); }"
    ));
}

#[test]
fn a_select_of_futures_suspends_its_task() {
    let of_futures =
        "async fn tick() {} async fn f() { select! { _ = tick() => {}, _ = tick() => {} } }";
    assert!(suspends(&format!("use tokio::select; {of_futures}")));
    assert!(suspends(&format!(
        "use futures_util::select_biased as select; {of_futures}"
    )));
}

#[test]
fn a_join_of_threads_polls_nothing() {
    let joins = "fn f() { let (a, b) = join!(left(), right()); }";
    assert!(!suspends(&format!(
        "use forks::join; fn left() {{}} fn right() {{}} {joins}"
    )));
    let polls = "use tokio::join; async fn left() {} async fn right() {} async fn f() { join!(left(), right()); }";
    assert!(suspends(polls));
}

#[test]
fn what_a_generator_yields_is_handed_on() {
    let yields = "async fn fetch() {} fn f() -> S { stream! { yield fetch(); } }";
    assert_eq!(n_dropped(yields), 0);
    assert_eq!(n_dropped(&yields.replace("yield fetch()", "fetch()")), 1);
}

#[test]
fn the_code_of_a_generator_runs_when_it_is_polled() {
    let suspends_in = |text: &str| {
        let workspace = load(text);
        let awaits = |body: &&interlock_source::Body| {
            body.points
                .iter()
                .any(|point| matches!(point.kind, PointKind::Await { .. }))
        };
        workspace
            .bodies()
            .iter()
            .filter(awaits)
            .map(|body| body.kind)
            .collect::<Vec<_>>()
    };
    let makes = "fn f() { Box::pin(stream! { if a { yield 1; } }); }";
    assert_eq!(suspends_in(makes), [interlock_source::BodyKind::AsyncBlock]);
    assert_eq!(
        suspends_in("async fn f() { stream_of!(next().await); }"),
        [interlock_source::BodyKind::AsyncFunction]
    );
}
