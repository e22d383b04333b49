//! Tests of guards inside other values (returned tuples, enum variants, generic wrappers) and of
//! guards whose state follows a flag.
//!
//! Each `at()` marks a point, and the marker below it lists the locks held there.

use interlock_source::{Edition, Held, LineCol, PointKind, Workspace};

use crate::probe;

const SUPPORT: &str = "
use std::sync::{Mutex, MutexGuard};
use std::task::Poll;
use dashmap::{DashMap, try_result::TryResult};
type G<'a> = MutexGuard<'a, u32>;
fn at() {}
struct Depot { shelf: Mutex<u32>, desk: Mutex<u32>, bays: DashMap<u32, u32> }
impl Depot {
    fn both(&self) -> (G<'_>, G<'_>) { (self.shelf.lock().unwrap(), self.desk.lock().unwrap()) }
}
";

#[track_caller]
fn check(text: &str) {
    for edition in [Edition::E2021, Edition::E2024] {
        probe::compare(&format!("{text}\n{SUPPORT}"), edition, "", markers);
    }
}

fn markers(workspace: &Workspace) -> Vec<(LineCol, String)> {
    let points = workspace.bodies().iter().flat_map(|body| &body.points);
    let markers =
        points.filter(|point| matches!(&point.kind, PointKind::Call(call) if call.name == "at"));
    markers
        .map(|point| (point.span.range.start, described(&point.held)))
        .collect()
}

fn described(held: &[Held]) -> String {
    let locks = held.iter().map(|held| {
        format!(
            "{} {}",
            if held.must { "held" } else { "maybe" },
            held.acquisition.lock.path.as_ref().unwrap()
        )
    });
    if held.is_empty() {
        "free".to_owned()
    } else {
        locks.collect::<Vec<_>>().join(", ")
    }
}

#[test]
fn each_guard_of_a_returned_tuple_has_its_position() {
    check(
        "
fn f(d: &Depot) {
    let (shelf, desk) = d.both();
    at();
  //^^ held d.shelf, held d.desk
    drop(shelf);
    at();
  //^^ held d.desk
}
fn g(d: &Depot) {
    let (_shelf, _) = d.both();
    at();
  //^^ held d.shelf
}",
    );
}

#[test]
fn positions_last_through_a_result_and_a_future() {
    check(
        "
async fn open(d: &Depot, late: bool) -> Result<(G<'_>, G<'_>), ()> {
    if late { return Err(()); }
    Ok(d.both())
}
async fn f(d: &Depot) -> Result<(), ()> {
    let (_n, _desk) = {
        let (shelf, desk) = open(d, false).await?;
        at();
      //^^ held d.shelf, held d.desk
        (*shelf, desk)
    };
    at();
  //^^ held d.desk
    Ok(())
}",
    );
}

#[test]
fn a_returned_tuple_comes_apart_by_its_fields() {
    check(
        "
fn f(d: &Depot) {
    let pair = d.both();
    drop(pair.1);
    at();
  //^^ held d.shelf
}
fn g(d: &Depot) {
    let _desk = d.both().1;
    at();
  //^^ held d.desk
}",
    );
}

#[test]
fn nested_tuples_keep_their_positions() {
    check(
        "
fn nested(d: &Depot) -> (u32, (G<'_>, G<'_>)) { (1, d.both()) }
fn f(d: &Depot) {
    let (_, (_shelf, desk)) = nested(d);
    drop(desk);
    at();
  //^^ held d.shelf
}",
    );
}

#[test]
fn a_closure_may_change_positions() {
    check(
        "
fn f(d: &Depot) {
    let (first, _second) = Some(d.both()).map(|(a, b)| (b, a)).unwrap();
    drop(first);
    at();
  //^^ maybe d.shelf, maybe d.desk
}",
    );
}

#[test]
fn guards_that_are_handed_back_have_the_callees_positions() {
    check(
        "
fn turn<'a>(a: G<'a>, b: G<'a>) -> (G<'a>, G<'a>) { (b, a) }
fn f(d: &Depot) {
    let (shelf, desk) = d.both();
    let (first, _second) = turn(shelf, desk);
    drop(first);
    at();
  //^^ held d.shelf
}",
    );
}

#[test]
fn a_variant_without_room_holds_no_guard() {
    check(
        "
fn f(d: &Depot) {
    match d.bays.try_get(&1) {
        TryResult::Present(_bay) => {
            at();
          //^^ held d.bays
        }
        TryResult::Absent | TryResult::Locked => {
            at();
          //^^ free
        }
    }
}",
    );
}

#[test]
fn an_enum_of_the_workspace_holds_a_guard_in_some_variants() {
    check(
        "
enum Entry<'a> { Open(G<'a>), Busy(u32), Shut }
fn enter(d: &Depot, n: u32) -> Poll<Entry<'_>> {
    if n > 1 { Poll::Ready(Entry::Open(d.shelf.lock().unwrap())) } else { Poll::Pending }
}
fn f(d: &Depot) {
    match enter(d, 1) {
        Poll::Pending | Poll::Ready(Entry::Busy(_)) => {
            at();
          //^^ free
        }
        Poll::Ready(_) => {
            at();
          //^^ maybe d.shelf
        }
    }
}
fn g(d: &Depot) {
    match enter(d, 1) {
        Poll::Ready(_) => {}
        _ => {
            at();
          //^^ free
        }
    }
    match enter(d, 1) {
        Poll::Pending => {}
        _ => {
            at();
          //^^ maybe d.shelf
        }
    }
}",
    );
}

#[test]
fn a_generic_function_hands_on_what_its_closure_yields() {
    check(
        "
fn measured<R>(work: impl FnOnce() -> R) -> R { work() }
fn ignored<R>(work: impl FnOnce() -> R) -> u32 { work(); 0 }
fn f(d: &Depot) {
    let _n = ignored(|| d.desk.lock().unwrap());
    at();
  //^^ free
    let shelf = measured(|| d.shelf.lock().unwrap());
    at();
  //^^ held d.shelf
    drop(shelf);
    at();
  //^^ free
}",
    );
}

#[test]
fn a_generic_wrapper_holds_its_guard() {
    check(
        "
struct Noted<T>(T);
impl<T> Noted<T> { fn new(inner: T) -> Self { Self(inner) } }
struct Size<T>(usize, fn(T));
impl<T> Size<T> { fn of(_: T) -> Self { Self(0, drop) } }
fn f(d: &Depot) {
    let _size = Size::of(d.desk.lock().unwrap());
    at();
  //^^ free
    let noted = Noted::new(d.shelf.lock().unwrap());
    at();
  //^^ held d.shelf
    drop(noted);
    at();
  //^^ free
}",
    );
}

#[test]
fn a_flag_that_is_set_behind_a_drop_shows_it() {
    check(
        "
fn f(d: &Depot) {
    let shelf = d.shelf.lock().unwrap();
    let mut changed = false;
    if *shelf > 1 {
        drop(shelf);
        changed = true;
    }
    if changed {
        at();
      //^^ free
    } else {
        at();
      //^^ maybe d.shelf
    }
}",
    );
}

#[test]
fn a_flag_that_was_true_at_a_drop_shows_it() {
    check(
        "
fn f(d: &Depot, n: u32) {
    let away = n > 1;
    let shelf = d.shelf.lock().unwrap();
    if away { drop(shelf); }
    if away {
        at();
      //^^ free
    }
    at();
  //^^ maybe d.shelf
}",
    );
}

#[test]
fn a_flag_that_is_set_elsewhere_too_shows_nothing() {
    check(
        "
fn f(d: &Depot, n: u32) {
    let shelf = d.shelf.lock().unwrap();
    let mut changed = false;
    if *shelf > 1 { drop(shelf); changed = true; }
    if n > 1 { changed = true; }
    if changed {
        at();
      //^^ maybe d.shelf
    }
}
fn g(d: &Depot, n: u32) {
    let shelf = d.shelf.lock().unwrap();
    let mut changed = false;
    if *shelf > 1 { drop(shelf); changed = true; }
    changed |= n > 1;
    if changed {
        at();
      //^^ maybe d.shelf
    }
}
fn h(d: &Depot, n: u32) {
    let shelf = d.shelf.lock().unwrap();
    let mut changed = false;
    if *shelf > 1 { drop(shelf); changed = true; }
    std::mem::swap(&mut changed, &mut true);
    if changed {
        at();
      //^^ maybe d.shelf
    }
}
fn i(d: &Depot, n: u32) {
    let shelf = d.shelf.lock().unwrap();
    let mut changed = false;
    if *shelf > 1 { drop(shelf); changed = true; }
    (0..n).for_each(|_| changed = true);
    if changed {
        at();
      //^^ maybe d.shelf
    }
}",
    );
}
