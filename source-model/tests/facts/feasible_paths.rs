//! Tests that a callee's effects are ruled out by the caller's arguments and by branch conditions.
//!
//! The marker below a call names the lock that it acquires, or `nothing`.

use interlock_source::{Edition, LineCol, PointKind, Workspace};

use crate::probe;

const SUPPORT: &str = "
use std::sync::{Arc, Mutex};
#[derive(PartialEq)] enum Kind { Full, Delta }
struct Depot { shelf: Mutex<u32>, desk: Mutex<u32>, tag: Option<u32>, kind: Kind, closed: bool }
impl Depot {
    fn mark(&self, tag: Option<u32>) { if let Some(tag) = tag { *self.shelf.lock().unwrap() = tag; } }
    fn name(&self, tag: Option<u32>) { let Some(tag) = tag else { return }; *self.shelf.lock().unwrap() = tag; }
    fn save(&self, kind: Kind) { match kind { Kind::Full => { self.shelf.lock().unwrap(); } _ => { self.desk.lock().unwrap(); } } }
    fn pass(&self, tag: Option<u32>) { self.mark(tag) }
    fn close(&self) { if !self.closed { self.desk.lock().unwrap(); } }
    fn shut(&self, quietly: bool) { if !quietly { self.desk.lock().unwrap(); } }
    fn full(&self) { if self.kind == Kind::Full { self.shelf.lock().unwrap(); } }
    fn either(&self, tag: Option<u32>) { if tag.is_none() { self.shelf.lock().unwrap(); } self.mark(tag) }
}
";

#[track_caller]
fn check(text: &str) {
    probe::compare(
        &format!("{text}\n{SUPPORT}"),
        Edition::E2021,
        "nothing",
        effects,
    );
}

/// Returns the locks acquired by calls in functions whose name starts with `f`.
fn effects(workspace: &Workspace) -> Vec<(LineCol, String)> {
    let mut found = Vec::new();
    for body in workspace
        .bodies()
        .iter()
        .filter(|body| body.item.rsplit("::").next().unwrap().starts_with("f"))
    {
        for point in body
            .points
            .iter()
            .filter(|point| matches!(point.kind, PointKind::Call(_)))
        {
            for effect in workspace.effects(body, point) {
                found.push((
                    point.span.range.start,
                    effect.acquisition.lock.path.as_ref().unwrap().to_string(),
                ));
            }
        }
    }
    found
}

#[test]
fn none_keeps_out_what_needs_some() {
    check(
        "
fn f(d: &Depot) {
    d.mark(None);
    //^^^^ nothing
    d.mark(Some(1));
    //^^^^ d.shelf
    d.name(None);
    //^^^^ nothing
    d.name(d.tag);
    //^^^^ d.shelf
}",
    );
}

#[test]
fn a_function_between_hands_it_on() {
    check(
        "
fn f(d: &Depot, tag: Option<u32>) {
    d.pass(None);
    //^^^^ nothing
    d.pass(tag);
    //^^^^ d.shelf
}",
    );
}

#[test]
fn a_variant_chooses_the_arm() {
    check(
        "
fn f(d: &Depot, kind: Kind) {
    d.save(Kind::Full);
    //^^^^ d.shelf
    d.save(Kind::Delta);
    //^^^^ d.desk
}",
    );
}

#[test]
fn a_branch_of_the_caller_excludes_one_of_the_callee() {
    check(
        "
fn f(d: &Depot) {
    if d.closed {
        d.close();
        //^^^^^ nothing
    }
    d.close();
    //^^^^^ d.desk
}
fn f_returns(d: &Depot, tag: Option<u32>) {
    if tag.is_some() {
        return;
    }
    d.mark(tag);
    //^^^^ nothing
}",
    );
}

#[test]
fn a_lock_that_both_branches_take_is_taken() {
    check(
        "
fn f(d: &Depot) {
    d.either(None);
    //^^^^^^ d.shelf
}",
    );
}

#[test]
fn a_filtered_option_says_nothing_of_the_whole() {
    check(
        "
fn f(d: &Depot, tag: Option<u32>) {
    if let Some(tag) = tag.filter(|tag| *tag > 1) { return; }
    d.mark(tag);
    //^^^^ d.shelf
}",
    );
}

#[test]
fn a_literal_and_a_comparison_exclude_a_branch() {
    check(
        "
fn f(d: &Depot) {
    d.shut(true);
    //^^^^ nothing
    d.shut(false);
    //^^^^ d.desk
    if d.kind != Kind::Full {
        d.full();
        //^^^^ nothing
    }
    d.full();
    //^^^^ d.shelf
}",
    );
}

#[test]
fn an_assignment_ends_what_a_branch_has_shown() {
    check(
        "
fn f(d: &mut Depot) {
    if d.closed {
        d.closed = false;
        d.close();
        //^^^^^ d.desk
        d.closed = true;
        d.close();
        //^^^^^ nothing
    }
}",
    );
}

#[test]
fn an_error_holds_no_guard_of_the_value_that_is_not_there() {
    check(
        "
fn keep<'a>(d: &'a Depot, n: u32) -> Result<std::sync::MutexGuard<'a, u32>, String> {
    let shelf = d.shelf.lock().unwrap();
    if n == 0 { return Err(String::new()); }
    Ok(shelf)
}
fn free(_: u32) {}
fn f(d: &Depot) {
    match keep(d, 1) {
        //^^^^ d.shelf
        Ok(_) => {}
        Err(_) => d.close(),
                  //^^^^^ d.desk
    }
}",
    );
}
