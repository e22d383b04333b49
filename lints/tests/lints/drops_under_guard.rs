//! Tests of a `Drop` that acquires a lock, for values dropped while a guard of that lock is held.

use interlock_lints::{Config, Level, run};
use interlock_lockgraph::LockGraph;
use interlock_source::{Edition, Sources, Workspace};

const SUPPORT: &str = "
use std::{collections::HashMap, sync::{Arc, Mutex}};
static LIVE: Mutex<Vec<Guest>> = Mutex::new(Vec::new());
pub struct Guest; impl Drop for Guest { fn drop(&mut self) { LIVE.lock().unwrap().len(); } }
pub struct Hotel { rooms: Mutex<HashMap<u8, Stay>>, suite: Mutex<Option<Stay>> }
pub struct Stay { hotel: Arc<Hotel> }
impl Drop for Stay {
    fn drop(&mut self) { self.hotel.rooms.lock().unwrap().len(); self.hotel.suite.lock().unwrap().is_some(); }
}
type Tenant = Stay;
pub struct Lease { tenant: Tenant }
fn lease(hotel: &Arc<Hotel>) -> Lease { Lease { tenant: Stay { hotel: hotel.clone() } } }
";

/// Counts the `reentrant-lock` findings in a `Hotel` method with the given body.
fn found(body: &str) -> usize {
    found_in(Edition::E2021, body)
}

fn found_in(edition: Edition, body: &str) -> usize {
    let text = format!("{SUPPORT}\nimpl Hotel {{ pub fn f(self: &Arc<Self>) {{ {body} }} }}\n");
    let workspace = Workspace::analyse(Sources::of_text("example", edition, &text));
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
fn what_leaves_a_collection_goes_under_the_guard() {
    for body in [
        "self.rooms.lock().unwrap().remove(&1);",
        "let mut rooms = self.rooms.lock().unwrap(); let gone = rooms.remove(&1);",
        "self.rooms.lock().unwrap().clear();",
        "self.rooms.lock().unwrap().retain(|id, _| *id > 1);",
        "self.suite.lock().unwrap().take();",
        "LIVE.lock().unwrap().pop();",
        "let mut rooms = self.rooms.lock().unwrap(); let all: HashMap<_, _> = std::mem::take(&mut rooms); drop(all);",
    ] {
        assert_eq!(found(body), 1, "{body}");
    }
}

#[test]
fn what_outlives_the_guard_is_the_fix() {
    for body in [
        "let gone = self.rooms.lock().unwrap().remove(&1); drop(gone);",
        "let all = std::mem::take(&mut *self.rooms.lock().unwrap()); drop(all);",
        "let all: HashMap<_, _> = std::mem::take(&mut self.rooms.lock().unwrap()); drop(all);",
        "let gone = self.suite.lock().unwrap().take();",
        "let gone = LIVE.lock().unwrap().pop();",
    ] {
        assert_eq!(found(body), 0, "{body}");
    }
}

#[test]
fn what_has_another_name_is_dropped_too() {
    assert_eq!(
        found("let lease = lease(self); let rooms = self.rooms.lock().unwrap(); drop(lease);"),
        1
    );
    assert_eq!(
        found("let lease = lease(self); let rooms = self.rooms.lock().unwrap(); drop(rooms);"),
        0
    );
}

#[test]
fn what_a_closure_hands_out_goes_later() {
    let under_guard = |made: &str| {
        found(&format!(
            "let gone = {made}; let guard = self.suite.lock().unwrap(); drop(gone); drop(guard);"
        ))
    };

    for made in [
        "self.rooms.lock().map(|mut rooms| rooms.remove(&1))",
        "self.rooms.lock().ok().and_then(|mut rooms| rooms.remove(&1))",
        "Some(1).map(|_| Stay { hotel: self.clone() })",
    ] {
        assert_eq!(under_guard(made), 1, "{made}");
        assert_eq!(
            found(&format!(
                "let gone = {made}; drop(gone); let guard = self.suite.lock().unwrap();"
            )),
            0,
            "{made}"
        );
    }

    for made in [
        "self.rooms.lock().map(|rooms| rooms.len())",
        "self.rooms.lock().unwrap().insert(1, Stay { hotel: self.clone() })",
        "self.rooms.lock().map(|mut rooms| rooms.insert(1, Stay { hotel: self.clone() }))",
        "Some(&Arc::new(Stay { hotel: self.clone() })).and_then(|stay| Some(stay.clone()))",
    ] {
        assert_eq!(under_guard(made), 0, "{made}");
    }
}

#[test]
fn an_assignment_drops_what_was_there() {
    let new = "Some(Stay { hotel: self.clone() })";
    assert_eq!(found(&format!("*self.suite.lock().unwrap() = {new};")), 1);
    for body in [
        format!(
            "let mut suite = self.suite.lock().unwrap(); if suite.is_none() {{ *suite = {new}; }}"
        ),
        format!(
            "let mut suite = self.suite.lock().unwrap(); if let Some(_) = &*suite {{ return; }} *suite = {new};"
        ),
        format!(
            "let mut suite = self.suite.lock().unwrap(); let old = suite.take(); *suite = {new}; drop(suite);"
        ),
    ] {
        assert_eq!(found(&body), 0, "{body}");
    }
}

#[test]
fn the_parts_of_a_condition_go_in_reverse() {
    let last = |taken: &str, asked: &str| {
        let next = "let next = Some(Stay { hotel: self.clone() });";
        found_in(
            Edition::E2024,
            &format!("{next} {taken} if let Some(stay) = next && {asked} {{ at(); }}"),
        )
    };
    assert_eq!(
        last("", "let Some(_) = stay.hotel.rooms.lock().unwrap().get(&1)"),
        0
    );
    assert_eq!(last("", "let Ok(rooms) = stay.hotel.rooms.lock()"), 0);
    assert_eq!(
        last(
            "let rooms = self.rooms.lock().unwrap();",
            "rooms.is_empty()"
        ),
        1
    );
}

/// Counts the `reentrant-lock` findings where a shop drops a value that may own a clerk.
fn found_where_dropped(clerk: &str) -> usize {
    let text = format!(
        "
use std::{{ops::Deref, sync::{{Arc, Mutex, MutexGuard}}}};
pub struct Till {{ coins: Mutex<u8> }}
pub struct Hand(Arc<Till>);
impl Deref for Hand {{ type Target = Till; fn deref(&self) -> &Till {{ &self.0 }} }}
{clerk}
pub struct Shop {{ clerk: Arc<Clerk>, others: Mutex<Vec<Arc<Clerk>>> }}
impl Shop {{
    pub fn f(&self) {{
        let guard = self.clerk.lock();
        self.others.lock().unwrap().clear();
    }}
}}
"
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
fn what_a_guard_borrows_is_not_dropped() {
    let own = "
pub struct Clerk { coins: Mutex<u8> }
impl Clerk { fn lock(&self) -> MutexGuard<'_, u8> { self.coins.lock().unwrap() } }
impl Drop for Clerk { fn drop(&mut self) { *self.lock() = 0; } }";
    assert_eq!(found_where_dropped(own), 0);
    for till in ["Arc<Till>", "Hand"] {
        let shared = format!(
            "
pub struct Clerk {{ till: {till} }}
impl Clerk {{ fn lock(&self) -> MutexGuard<'_, u8> {{ self.till.coins.lock().unwrap() }} }}
impl Drop for Clerk {{ fn drop(&mut self) {{ *self.lock() = 0; }} }}"
        );
        assert_eq!(found_where_dropped(&shared), 1, "{till}");
    }
    let generic = "
pub struct Clerk<P: Deref<Target = Till> = Arc<Till>> { till: P }
impl<P: Deref<Target = Till>> Clerk<P> { fn lock(&self) -> MutexGuard<'_, u8> { self.till.coins.lock().unwrap() } }
impl<P: Deref<Target = Till>> Drop for Clerk<P> { fn drop(&mut self) { *self.lock() = 0; } }";
    assert_eq!(found_where_dropped(generic), 1);
}

#[test]
fn what_a_panic_drops_is_not_followed() {
    let body = |end: &str| {
        format!(
            "let rooms = self.rooms.lock().unwrap(); let stay = lease(self); if rooms.is_empty() {{ {end} }} drop(rooms);"
        )
    };
    assert_eq!(found(&body("return;")), 1);
    assert_eq!(found(&body("panic!(\"no rooms\");")), 0);
}

#[test]
fn a_drop_within_a_callee_is_a_note_unless_it_locks_a_static() {
    let levels = |then: &str| {
        let text = format!(
            "{SUPPORT} fn visit() {{ let _guest = Guest {{}}; }} fn stay(hotel: &Arc<Hotel>) {{ lease(hotel); }} pub fn f(hotel: &Arc<Hotel>) {{ let live = LIVE.lock().unwrap(); {then} }}"
        );
        let workspace = Workspace::analyse(Sources::of_text("example", Edition::E2021, &text));
        let findings = run(
            &workspace,
            &LockGraph::build(&workspace),
            &Config::default(),
        )
        .findings;
        findings
            .iter()
            .map(|finding| finding.level)
            .collect::<Vec<_>>()
    };
    assert_eq!(levels("let _guest = Guest {};"), [Level::Warn]);
    assert_eq!(levels("visit();"), [Level::Warn]);
    assert_eq!(
        levels("let rooms = hotel.rooms.lock(); stay(hotel);"),
        [Level::Note]
    );
}
