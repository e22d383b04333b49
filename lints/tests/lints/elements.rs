//! Tests of locks in collections: elements that a function looks up for its caller, and elements
//! known to be distinct.

use interlock_lints::{Config, run};
use interlock_lockgraph::LockGraph;
use interlock_source::{Edition, Sources, Workspace};

const HOTEL: &str = "
use std::{collections::HashMap, sync::Arc};
use parking_lot::Mutex;
type Room = Arc<Mutex<u32>>;
pub struct Guest { room: u32 }
pub struct Hotel { rooms: Mutex<HashMap<u32, Room>>, till: Mutex<u32>, spare: Room }
";

/// Returns the ids of the lints that report these `Hotel` methods.
fn lints(methods: &str) -> Vec<&'static str> {
    let text = format!("{HOTEL}\nimpl Hotel {{ {methods} }}\n");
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
        .map(|finding| finding.lint.id)
        .collect()
}

fn with_look_up(body: &str) -> Vec<&'static str> {
    lints(&format!(
        "fn room(&self, id: u32) -> Result<Room, ()> {{ let rooms = self.rooms.lock(); {body} }}
        pub fn book(&self, id: u32) {{ let room = self.room(id).unwrap(); let room = room.lock(); *self.till.lock() += 1; }}
        pub fn count(&self) {{
            let rooms = self.rooms.lock(); let till = self.till.lock();
            for room in rooms.values() {{ *room.lock() += 1; }}
        }}"
    ))
}

#[test]
fn a_clone_of_what_was_looked_up_is_an_element() {
    for body in [
        "let room = rooms.get(&id); let room = match room { Some(room) => room, None => return Err(()) }; Ok(room.clone())",
        "let Some(room) = rooms.get(&id) else { return Err(()); }; Ok(Arc::clone(room))",
        "let room = rooms.get(&id).ok_or(())?; Ok(room.clone())",
        "rooms.get(&id).cloned().ok_or(())",
        "if let Some(room) = rooms.get(&id) { Ok(room.clone()) } else { Err(()) }",
    ] {
        assert_eq!(with_look_up(body), ["lock-order-inversion"], "{body}");
    }
}

#[test]
fn what_may_be_something_else_is_no_element() {
    for body in [
        "let Some(room) = rooms.get(&id) else { return Ok(self.spare.clone()); }; Ok(room.clone())",
        "let mut room = &rooms[&id]; room = &self.spare; Ok(room.clone())",
        "let room = &rooms[&id]; let (room, _) = (&self.spare, 0); Ok(room.clone())",
    ] {
        assert!(with_look_up(body).is_empty(), "{body}");
    }
}

#[test]
fn elements_in_variables_are_two_where_their_keys_are_compared() {
    let moves = |asks: &str| {
        lints(&format!(
            "pub fn change(&self, guest: &Guest, to: &u32) {{
                let mut rooms = self.rooms.lock();
                let old = rooms.entry(guest.room).or_default().clone();
                let old = old.lock();
                {asks}
                let Some(new) = rooms.get(to).cloned() else {{ return }};
                let new = new.lock();
            }}"
        ))
    };
    assert!(moves("if guest.room == *to { return; }").is_empty());
    assert_eq!(moves("if guest.room == 0 { return; }"), ["reentrant-lock"]);
}

#[test]
fn two_results_of_an_opaque_lookup_are_only_a_note() {
    let text = format!("{HOTEL} pub trait Cache {{ fn get(&self, id: u32) -> Room; }}
        pub fn f(cache: &dyn Cache) {{ let (a, b) = (cache.get(1), cache.get(2)); let held = a.lock(); b.lock(); }}");
    let workspace = Workspace::analyse(Sources::of_text("example", Edition::E2021, &text));
    let report = run(
        &workspace,
        &LockGraph::build(&workspace),
        &Config::default(),
    );
    let levels: Vec<_> = report
        .findings
        .iter()
        .map(|finding| finding.level)
        .collect();
    assert_eq!(levels, [interlock_lints::Level::Note]);
}
