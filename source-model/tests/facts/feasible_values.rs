//! Tests that a callee's effects are ruled out by facts other than a value's variant: its fields,
//! emptiness, type or constant value.
//!
//! The marker below a call names the lock that it acquires, or `nothing`.

use interlock_source::{Edition, LineCol, PointKind, Workspace};

use crate::probe;

const SUPPORT: &str = "
use std::sync::{Arc, Mutex};
struct Order { now: bool, tag: Option<u32> }
struct Depot { shelf: Mutex<u32>, desk: Mutex<u32> }
impl Depot {
    fn open(&self, held: bool) { let wanted = !held; if wanted { self.desk.lock().unwrap(); } }
    fn mark(&self, tag: Option<u32>) { tag.map(|tag| *self.shelf.lock().unwrap() = tag); }
    fn name(&self, tag: Option<&u32>) { tag.as_ref().and_then(|tag| { *self.shelf.lock().unwrap() = **tag; Some(1) }); }
    fn order(&self, order: &Order) { if order.now { self.desk.lock().unwrap(); } }
    fn each(&self, ids: &[u32]) { for id in ids.iter() { *self.shelf.lock().unwrap() = *id; } }
    fn fill(&self, ids: Vec<u32>) { if ids.is_empty() { return; } self.desk.lock().unwrap(); }
    fn hold<const HELD: bool>(&self) { if !HELD { self.desk.lock().unwrap(); } }
    fn sync<M: Mode>(&self) { if M::SYNC { self.desk.lock().unwrap(); } }
    fn tell<T: Tell>(&self, told: T) { told.tell(self); }
    fn tell_all(&self, told: &dyn Tell) { told.tell(self); }
    fn pass(&self, told: Arc<dyn Tell>) { self.tell_all(&*told); }
    fn each_of<T: Tell>(&self, told: Vec<T>) { for one in &told { one.tell(self); } }
    fn hand_on<T: Tell>(&self, told: Vec<T>) { self.each_of(told); }
}
impl<T: Tell> Tell for Option<T> { fn tell(&self, depot: &Depot) { if let Some(own) = self { own.tell(depot); } } }
trait Mode { const SYNC: bool; }
struct Fast; impl Mode for Fast { const SYNC: bool = false; }
struct Safe; impl Mode for Safe { const SYNC: bool = true; }
trait Tell { fn tell(&self, depot: &Depot); }
#[derive(Clone)] struct Quiet; impl Tell for Quiet { fn tell(&self, _: &Depot) {} }
#[derive(Clone)] struct Loud; impl Tell for Loud { fn tell(&self, depot: &Depot) { depot.shelf.lock().unwrap(); } }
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

/// Returns the locks acquired by the calls in the function `f`.
fn effects(workspace: &Workspace) -> Vec<(LineCol, String)> {
    let mut found = Vec::new();
    for body in workspace
        .bodies()
        .iter()
        .filter(|body| body.item == "example::f")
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
fn a_variable_stands_for_its_condition() {
    check(
        "
fn f(d: &Depot) {
    d.open(true);
    //^^^^ nothing
    d.open(false);
    //^^^^ d.desk
}",
    );
}

#[test]
fn a_closure_of_an_option_runs_where_there_is_something() {
    check(
        "
fn f(d: &Depot) {
    d.mark(None);
    //^^^^ nothing
    d.mark(Some(1));
    //^^^^ d.shelf
    d.name(None);
    //^^^^ nothing
    d.name(Some(&1));
    //^^^^ d.shelf
}",
    );
}

#[test]
fn a_struct_expression_says_what_its_fields_are() {
    check(
        "
fn f(d: &Depot, own: Order) {
    d.order(&Order { now: false, tag: None });
    //^^^^^ nothing
    let later = Order { now: false, tag: None };
    d.order(&later);
    //^^^^^ nothing
    d.order(&Order { now: true, tag: None });
    //^^^^^ d.desk
    d.order(&own);
    //^^^^^ d.desk
    let mut changed = Order { now: false, tag: None };
    changed.now = own.now;
    d.order(&changed);
    //^^^^^ d.desk
}",
    );
}

#[test]
fn a_loop_over_nothing_has_no_turn() {
    check(
        "
fn f(d: &Depot, ids: &[u32]) {
    d.each(&[]);
    //^^^^ nothing
    d.each(&[1]);
    //^^^^ d.shelf
    d.each(ids);
    //^^^^ d.shelf
    d.fill(Vec::new());
    //^^^^ nothing
    d.fill(vec![1]);
    //^^^^ d.desk
}",
    );
}

#[test]
fn a_constant_parameter_chooses_a_branch() {
    check(
        "
fn f(d: &Depot) {
    d.hold::<true>();
    //^^^^^^^^^^^^ nothing
    d.hold::<false>();
    //^^^^^^^^^^^^^ d.desk
    d.sync::<Fast>();
    //^^^^^^^^^^^^ nothing
    d.sync::<Safe>();
    //^^^^^^^^^^^^ d.desk
}",
    );
}

#[test]
fn the_type_of_an_argument_chooses_the_implementation() {
    check(
        "
fn f(d: &Depot, told: &dyn Tell) {
    d.tell(Quiet);
    //^^^^ nothing
    d.tell(Loud);
    //^^^^ d.shelf
    d.tell_all(&Quiet);
    //^^^^^^^^ nothing
    d.pass(Arc::new(Quiet));
    //^^^^ nothing
    d.pass(Arc::new(Loud));
    //^^^^ d.shelf
    d.tell_all(told);
    //^^^^^^^^ d.shelf
}",
    );
}

#[test]
fn the_type_that_a_parameter_stands_for_chooses_the_implementation() {
    check(
        "
fn f<T: Tell>(d: &Depot, quiet: Vec<Quiet>, loud: Vec<Loud>, one: Option<Quiet>, other: Option<Loud>, open: Vec<T>) {
    d.hand_on(quiet.clone());
    //^^^^^^^ nothing
    d.each_of(quiet);
    //^^^^^^^ nothing
    d.each_of(loud.clone());
    //^^^^^^^ d.shelf
    d.hand_on(loud);
    //^^^^^^^ d.shelf
    d.hand_on(open);
    //^^^^^^^ d.shelf
    one.tell(d);
      //^^^^ nothing
    other.tell(d);
        //^^^^ d.shelf
}",
    );
}
