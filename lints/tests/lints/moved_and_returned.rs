//! Tests of guards and values that are moved into a callee, which returns some of them.

use interlock_lints::{Config, run};
use interlock_lockgraph::LockGraph;
use interlock_source::{Edition, Sources, Workspace};

const SUPPORT: &str = "
use std::sync::{Arc, Mutex, MutexGuard};
use tokio::sync::OwnedSemaphorePermit;
type G<'a> = MutexGuard<'a, u32>;
pub struct Depot { shelf: Mutex<u32>, desk: Mutex<u32> }
pub struct Ticket { depot: Arc<Depot>, permit: Option<OwnedSemaphorePermit> }
impl Drop for Ticket {
    fn drop(&mut self) { if let Some(_permit) = self.permit.take() { *self.depot.shelf.lock().unwrap() += 1; } }
}
impl Ticket { fn void(mut self) -> Option<OwnedSemaphorePermit> { self.permit.take() } }
";

/// Counts the deadlocks reported in the given `Depot` methods.
fn found(methods: &str) -> usize {
    let text = format!("{SUPPORT}\nimpl Depot {{ {methods} }}\n");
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
        .filter(|finding| ["reentrant-lock", "lock-order-inversion"].contains(&finding.lint.id))
        .count()
}

fn found_in_pause(pause: &str) -> usize {
    found(&format!(
        "fn pause<'a>(&'a self, mut shelf: G<'a>, mut desk: G<'a>) -> (G<'a>, G<'a>) {{ {pause} (shelf, desk) }}
        pub fn f(&self) {{
            let mut shelf = self.shelf.lock().unwrap();
            let mut desk = self.desk.lock().unwrap();
            while *shelf < *desk {{ (shelf, desk) = self.pause(shelf, desk); }}
        }}"
    ))
}

fn found_with_ticket(end: &str) -> usize {
    found(&format!(
        "pub fn f(self: &Arc<Self>, permit: OwnedSemaphorePermit) {{
            let _shelf = self.shelf.lock().unwrap();
            let ticket = Ticket {{ depot: self.clone(), permit: Some(permit) }};
            {end}
        }}"
    ))
}

const LOCK_BOTH: &str = "shelf = self.shelf.lock().unwrap(); desk = self.desk.lock().unwrap();";

#[test]
fn a_callee_may_lock_again_what_it_has_dropped() {
    assert_eq!(
        found_in_pause(&format!(
            "if *desk > 9 {{ drop(desk); drop(shelf); {LOCK_BOTH} }}"
        )),
        0
    );
}

#[test]
fn a_guard_that_the_callee_keeps_is_held_there() {
    assert_eq!(
        found_in_pause(&format!("if *desk > 9 {{ drop(shelf); {LOCK_BOTH} }}")),
        1
    );
}

#[test]
fn a_guard_that_comes_out_of_a_value_runs_no_drop_of_that_value() {
    assert_eq!(found_with_ticket("drop(ticket.void());"), 0);
}

#[test]
fn the_value_itself_runs_its_drop() {
    assert_eq!(found_with_ticket("drop(ticket);"), 1);
}
