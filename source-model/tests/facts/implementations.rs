//! Tests of which trait implementations a call may run. Type arguments narrow the choice, and a
//! large number of implementations is still followed.

use interlock_source::{Dispatch, Edition, PointKind, Sources, Workspace};

/// Returns, for each call in `f`, the line numbers of its possible targets and its kind of
/// dispatch.
fn called(text: &str) -> Vec<(Vec<u32>, Dispatch)> {
    let workspace = Workspace::analyse(Sources::of_text("t", Edition::E2021, text));
    let own = workspace.bodies().iter().filter(|body| body.item == "t::f");
    let calls = own
        .flat_map(|body| &body.points)
        .filter_map(|point| match &point.kind {
            PointKind::Call(call)
                if !call.targets.is_empty() || call.dispatch == Dispatch::Unknown =>
            {
                Some(call)
            }
            _ => None,
        });
    let line = |target| workspace.body(target).span.range.start.line;
    calls
        .map(|call| {
            (
                call.targets.iter().map(|target| line(*target)).collect(),
                call.dispatch,
            )
        })
        .collect()
}

const EVAL: &str = "use std::sync::Arc;
trait Lazy { fn eval(&self); }
trait Eager { fn eval(&self); }
impl Lazy for Arc<dyn Lazy> { fn eval(&self) {} }
struct Sum; impl Eager for Sum { fn eval(&self) {} }
";

#[test]
fn an_impl_for_one_trait_object_is_none_for_another() {
    assert_eq!(
        called(&format!("{EVAL}fn f(e: Arc<dyn Eager>) {{ e.eval(); }}")),
        [(vec![5], Dispatch::Direct)]
    );
    assert_eq!(
        called(&format!("{EVAL}fn f(e: Arc<dyn Lazy>) {{ e.eval(); }}")),
        [(vec![4], Dispatch::Direct)]
    );
}

#[test]
fn a_bound_is_met_by_a_trait_object_of_a_subtrait() {
    let text = "use std::sync::Arc;
trait Base { fn id(&self); }
trait Named: Base { }
trait Other { }
trait Shown { fn show(&self); }
impl<T: Base + ?Sized> Shown for Arc<T> { fn show(&self) {} }
";
    assert_eq!(
        called(&format!("{text}fn f(e: Arc<dyn Named>) {{ e.show(); }}")),
        [(vec![6], Dispatch::Direct)]
    );
    assert_eq!(
        called(&format!("{text}fn f(e: Arc<dyn Other>) {{ e.show(); }}")),
        []
    );
}

#[test]
fn a_method_of_a_supertrait_runs_for_types_of_the_subtrait_alone() {
    let text = "trait Weigh { fn weigh(&self) {} }
trait Parcel: Weigh { } trait Marked { }
struct Crate; impl Weigh for Crate { fn weigh(&self) {} } impl Parcel for Crate { } impl Marked for Crate { }
struct Bag<T>(T); impl<T> Weigh for Bag<T> { fn weigh(&self) {} } impl<T> Parcel for Bag<T> { }
struct Ship; impl Weigh for Ship { fn weigh(&self) {} }
impl<T: Weigh> Weigh for Option<T> { fn weigh(&self) {} }
";
    let of = |signature: &str| called(&format!("{text}fn f{signature} {{ p.weigh(); }}"));
    assert_eq!(of("(p: &dyn Parcel)"), [(vec![3, 4], Dispatch::Trait)]);
    assert_eq!(of("<P: Parcel>(p: P)"), [(vec![3, 4], Dispatch::Trait)]);
    assert_eq!(
        of("<P: Weigh + Marked>(p: P)"),
        [(vec![3], Dispatch::Direct)]
    );
    assert_eq!(of("(p: &dyn Weigh)"), [(vec![3, 4, 5, 6], Dispatch::Trait)]);
    // `Later` has a blanket implementation, so every implementor of `Weigh` remains a possible
    // target.
    let futures = "trait Later: Weigh { } impl<F: std::future::Future + Weigh> Later for F { }";
    assert_eq!(
        called(&format!(
            "{text}{futures} fn f(p: &dyn Later) {{ p.weigh(); }}"
        ))[0]
            .0,
        [3, 4, 5, 6]
    );
}

const HANDLERS: &str = "struct Put; struct Get; struct Desk; struct Till;
trait Handler<M> { fn handle(&self, message: M); }
impl Handler<Put> for Desk { fn handle(&self, message: Put) {} }
impl Handler<Get> for Desk { fn handle(&self, message: Get) {} }
impl Handler<Get> for Till { fn handle(&self, message: Get) {} }
";

#[test]
fn type_arguments_of_a_bound_choose_the_implementations() {
    let of = |signature: &str| called(&format!("{HANDLERS}fn f{signature} {{ h.handle(m); }}"));
    assert_eq!(
        of("(h: &dyn Handler<Put>, m: Put)"),
        [(vec![3], Dispatch::Direct)]
    );
    assert_eq!(
        of("<H: Handler<Get>>(h: H, m: Get)"),
        [(vec![4, 5], Dispatch::Trait)]
    );
    assert_eq!(
        of("<M, H: Handler<M>>(h: H, m: M)"),
        [(vec![3, 4, 5], Dispatch::Trait)]
    );
}

#[test]
fn arguments_choose_between_implementations_for_one_type() {
    let of = |message: &str| {
        called(&format!(
            "{HANDLERS}fn f(h: Desk, m: {message}) {{ h.handle(m); }}"
        ))
    };
    assert_eq!(of("Put"), [(vec![3], Dispatch::Direct)]);
    assert_eq!(of("Get"), [(vec![4], Dispatch::Direct)]);
    // The type of `made()` is unknown, so either implementation may run.
    let of_unknown = called(&format!("{HANDLERS}fn f(h: Desk) {{ h.handle(made()); }}"));
    assert_eq!(
        of_unknown,
        [(vec![], Dispatch::Unknown), (vec![3, 4], Dispatch::Trait)]
    );
}
