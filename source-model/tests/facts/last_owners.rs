//! Tests that a `Drop` implementation runs only where a value exists and its last owner is dropped.
//!
//! The marker below an expression is `drop` if dropping its value runs a `Drop`, or `nothing`.

use interlock_source::{Dispatch, Edition, LineCol, PointKind, Workspace};

use crate::probe;

const SUPPORT: &str = "
use std::collections::HashMap;
use std::sync::{Arc, Mutex, Weak};
static LOG: Mutex<u32> = Mutex::new(0);
struct Entry { n: u32 }
impl Drop for Entry { fn drop(&mut self) { *LOG.lock().unwrap() -= 1; } }
#[derive(Clone)] struct Key { name: u32, entry: Option<Arc<Entry>> }
impl Key {
    fn plain(name: u32) -> Key { Key { name, entry: None } }
    fn owned(self) -> Key { Key { name: self.name, entry: self.entry } }
    fn entered(name: u32) -> Key { Key { name, entry: Some(Arc::new(Entry { n: 1 })) } }
}
";

#[track_caller]
fn check(text: &str) {
    probe::compare(
        &format!("{text}\n{SUPPORT}"),
        Edition::E2021,
        "nothing",
        drops,
    );
}

fn drops(workspace: &Workspace) -> Vec<(LineCol, String)> {
    let bodies = workspace
        .bodies()
        .iter()
        .filter(|body| body.item.ends_with("::f"));
    let calls = bodies
        .flat_map(|body| &body.points)
        .filter_map(|point| match &point.kind {
            PointKind::Call(call) if call.dispatch == Dispatch::Drop => {
                Some((point.span.range.start, "drop".to_owned()))
            }
            _ => None,
        });
    calls.collect()
}

#[test]
fn what_is_made_without_an_entry_drops_none() {
    check(
        "
fn f() {
    let plain = Key::plain(1);
              //^^^^^ nothing
    let entered = Key::entered(1);
                //^^^^^^^^^^^^ drop
}",
    );
}

#[test]
fn what_only_names_a_type_has_none_in_it() {
    check(
        "
struct Named { of: std::marker::PhantomData<Entry>, make: fn() -> Entry, seen: Weak<Entry> }
fn f(named: &mut Vec<Named>, to: &mut Vec<std::sync::mpsc::Sender<Entry>>, from: &mut Vec<std::sync::mpsc::Receiver<Entry>>) {
    let gone = named.pop();
                   //^^^ nothing
    let gone = to.pop();
                //^^^ nothing
    let gone = from.pop();
                  //^^^ drop
}",
    );
}

#[test]
fn a_clone_of_what_is_alive_is_not_the_last() {
    check(
        "
fn f(key: &Key, last: &Weak<Entry>) {
    let copy = key.clone().owned();
                 //^^^^^ nothing
    let upgraded = last.upgrade();
                      //^^^^^^^ drop
}",
    );
}

#[test]
fn a_clone_that_is_put_elsewhere_keeps_the_original_alive() {
    check(
        "
fn f(all: &mut Vec<Arc<Entry>>) {
    let kept = Arc::new(Entry { n: 1 });
                      //^^^^^ nothing
    all.push(kept.clone());
    let gone = Arc::new(Entry { n: 2 });
                      //^^^^^ drop
}",
    );
}

#[test]
fn what_is_taken_out_of_a_map_goes_and_what_insert_gives_back_does_not() {
    check(
        "
fn f(all: &mut HashMap<u32, Arc<Entry>>, entry: &Arc<Entry>) {
    all.insert(1, entry.clone());
      //^^^^^^ nothing
    let old = all.remove(&2);
                //^^^^^^ drop
}",
    );
}

#[test]
fn what_is_taken_out_of_a_field_goes_through_the_function_that_hands_it_on() {
    check(
        "
struct Shelf { last: Option<Arc<Entry>> }
impl Shelf { fn last(&mut self) -> Option<Arc<Entry>> { self.last.take() } }
fn f(shelf: &mut Shelf) {
    let last = shelf.last();
                   //^^^^ drop
}",
    );
}
