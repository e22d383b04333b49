//! Tests of one lock with two names: a lock that a constructor stores in several fields, and access
//! paths that lead back to their own object.

use interlock_lints::{Certainty, Config, Finding, run};
use interlock_lockgraph::LockGraph;
use interlock_source::{Edition, Sources, Workspace};

/// Returns the findings of a source text at the default levels.
pub(crate) fn findings(text: &str) -> Vec<Finding> {
    let workspace = Workspace::analyse(Sources::of_text("example", Edition::E2021, text));
    run(
        &workspace,
        &LockGraph::build(&workspace),
        &Config::default(),
    )
    .findings
}

/// Checks that `lint` reports `text` with its `HOLE` filled by `bug`, and that nothing is reported with
/// `correct` in its place.
#[track_caller]
pub(crate) fn check_filled(lint: &str, text: &str, [bug, correct]: [&str; 2]) {
    let lints = |filling| {
        let shown = findings(&text.replace("HOLE", filling)).into_iter();
        let shown = shown.filter(|finding| finding.level != interlock_lints::Level::Note);
        Vec::from_iter(shown.map(|finding| finding.lint.id))
    };
    assert_eq!(lints(bug), [lint], "with `{bug}` in {text}");
    assert_eq!(lints(correct), [""; 0], "with `{correct}` in {text}");
}

/// Returns the lint id of each finding, with `true` if the finding is `derived`.
fn found(text: &str) -> Vec<(&'static str, bool)> {
    let findings = findings(text).into_iter();
    findings
        .map(|finding| {
            (
                finding.lint.id,
                matches!(finding.certainty, Certainty::Derived),
            )
        })
        .collect()
}

const REENTRANT: &str = "reentrant-lock";

/// Returns source for a shop that sells while holding its lock, and whose clerk is created by the
/// expression `clerk`.
fn shop(clerk: &str, constructor: &str) -> String {
    format!(
        "use std::sync::{{Arc, Mutex}};
        pub struct Shop {{ stock: Arc<Mutex<u8>>, clerk: Clerk }}
        pub struct Clerk {{ shelf: Arc<Mutex<u8>>, till: Arc<Mutex<u8>> }}
        impl Shop {{
            pub fn open() -> Shop {{
                let (stock, till) = (Arc::new(Mutex::new(1)), Arc::new(Mutex::new(0)));
                let clerk = {clerk};
                Shop {{ stock, clerk }}
            }}
            pub fn clear(&self) {{ let stock = self.stock.lock(); self.clerk.sell(); }}
        }}
        impl Clerk {{ {constructor} fn sell(&self) {{ self.shelf.lock(); }} }}"
    )
}

#[test]
fn a_clone_in_another_field_is_the_same_lock() {
    assert_eq!(
        found(&shop("Clerk { shelf: stock.clone(), till }", "")),
        [(REENTRANT, true)]
    );
}

#[test]
fn a_constructor_hands_its_parameters_on() {
    let new =
        "fn new(shelf: Arc<Mutex<u8>>, till: Arc<Mutex<u8>>) -> Clerk { Clerk { shelf, till } }";
    assert_eq!(
        found(&shop("Clerk::new(Arc::clone(&stock), till)", new)),
        [(REENTRANT, true)]
    );
    assert_eq!(found(&shop("Clerk::new(till.clone(), till)", new)), []);
}

#[test]
fn a_lock_of_its_own_is_another_one() {
    assert_eq!(
        found(&shop("Clerk { shelf: Arc::new(Mutex::new(2)), till }", "")),
        []
    );
}

#[test]
fn a_type_that_is_also_made_otherwise_tells_nothing() {
    let other = "fn alone(t: Arc<Mutex<u8>>) -> Shop { Shop { stock: Arc::default(), clerk: Clerk { shelf: t.clone(), till: t } } }";
    assert_eq!(
        found(&shop("Clerk { shelf: stock.clone(), till }", other)),
        []
    );
}

#[test]
fn a_field_that_is_assigned_later_tells_nothing() {
    let assigns = "fn move_to(&mut self, shelf: Arc<Mutex<u8>>) { self.shelf = shelf; }";
    assert_eq!(
        found(&shop("Clerk { shelf: stock.clone(), till }", assigns)),
        []
    );
}

/// Returns source for a ship that calls its field `me` while holding its lock. The code `make`
/// creates that field.
fn ship(make: &str) -> String {
    format!(
        "use std::sync::{{Arc, Mutex, Weak}};
        pub struct Ship {{ state: Mutex<u8>, me: Weak<Ship> }}
        impl Ship {{
            {make}
            pub fn load(&self) {{
                let state = self.state.lock();
                if let Some(me) = self.me.upgrade() {{ me.loaded(); }}
            }}
            fn loaded(&self) {{ self.state.lock(); }}
        }}"
    )
}

#[test]
fn an_object_that_knows_itself_is_an_assumption() {
    let make = "fn build() -> Arc<Ship> { Arc::new_cyclic(|me| Ship { state: Mutex::new(0), me: me.clone() }) }";
    assert_eq!(found(&ship(make)), [(REENTRANT, false)]);
}

#[test]
fn a_relative_is_another_object() {
    let make = "fn build(mother: &Arc<Ship>) -> Ship { Ship { state: Mutex::new(0), me: Arc::downgrade(mother) } }";
    assert_eq!(found(&ship(make)), []);
}

#[test]
fn a_guard_that_a_function_returns_leads_to_its_lock() {
    let text = |held: &str| {
        format!(
            "use std::sync::{{Mutex, RwLock, RwLockReadGuard}};
            struct List {{ first: Mutex<u32> }}
            static LIST: RwLock<List> = RwLock::new(List {{ first: Mutex::new(1) }});
            fn list() -> RwLockReadGuard<'static, List> {{ LIST.read().unwrap() }}
            fn head() -> u32 {{ *list().first.lock().unwrap() }}
            fn total() -> u32 {{ {held} *first + head() }}"
        )
    };
    let held = "let list = list(); let first = list.first.lock().unwrap();";
    assert!(found(&text(held)).contains(&(REENTRANT, true)));
    assert_eq!(
        found(&text("let first = &*list().first.lock().unwrap().clone();")),
        []
    );
}

#[test]
fn a_method_that_maps_an_option_yields_what_its_closure_yields() {
    let pool = |part: &str| {
        found(&format!(
            "use std::sync::{{Arc, Mutex}};
            struct Pool {{ main: Option<Arc<Mutex<u8>>>, spare: Mutex<u8> }}
            impl Pool {{
                fn f(&self) {{
                    let one = self.main.as_ref().map(|main| {part}).unwrap();
                    let _a = one.lock();
                    let _b = self.main.as_ref().unwrap().lock();
                }}
            }}"
        ))
    };
    assert_eq!(pool("&self.spare"), []);
    assert_eq!(pool("&**main"), [(REENTRANT, true)]);
}

#[test]
fn a_field_that_has_been_replaced_leads_elsewhere() {
    let log = |change: &str| {
        found(&format!(
            "use std::sync::{{Arc, Mutex}};
            struct Log {{ current: Arc<Mutex<u8>>, spare: Arc<Mutex<u8>> }}
            impl Log {{
                fn f(&mut self) {{
                    let old = self.current.clone();
                    {change}
                    let _from = old.lock();
                    let _to = self.current.lock();
                }}
            }}"
        ))
    };
    assert_eq!(log("self.current = Arc::default();"), []);
    assert_eq!(
        log("std::mem::swap(&mut self.current, &mut self.spare);"),
        []
    );
    assert_eq!(log("self.spare = Arc::default();"), [(REENTRANT, true)]);
}

#[test]
fn a_struct_of_two_places_leads_to_each_of_them() {
    let held = |depot: &str| {
        found(&format!(
            "use std::sync::Mutex;
            struct Depot {{ desk: Mutex<u8> }}
            struct Pair<'a>(&'a Depot, &'a Depot);
            impl Pair<'_> {{ fn count(&self) {{ self.1.desk.lock(); }} }}
            fn f(one: &Depot, other: &Depot) {{
                let _desk = {depot}.desk.lock();
                Pair(one, other).count();
            }}"
        ))
    };
    assert_eq!(held("other"), [(REENTRANT, true)]);
    assert_eq!(held("one"), []);
}

#[test]
fn a_back_reference_that_is_set_late_leads_back() {
    let hub = |set: &str, setter: &str| {
        format!(
            "use std::sync::{{Arc, Mutex, OnceLock, Weak}};
            pub struct Hub {{ state: Mutex<u8>, worker: Worker }}
            pub struct Worker {{ hub: OnceLock<Weak<Hub>> }}
            impl Hub {{
                pub fn open(other: Arc<Hub>) -> Arc<Hub> {{
                    let hub = Arc::new(Hub {{ state: Mutex::new(0), worker: Worker {{ hub: OnceLock::new() }} }});
                    {set}
                    hub
                }}
                pub fn go(&self) {{ let state = self.state.lock().unwrap(); self.worker.tick(); }}
                fn note(&self) {{ *self.state.lock().unwrap() += 1; }}
            }}
            impl Worker {{
                {setter}
                fn tick(&self) {{ if let Some(hub) = self.hub.get().and_then(|hub| hub.upgrade()) {{ hub.note(); }} }}
            }}"
        )
    };
    let assumes = |set: &str, setter: &str, words: &str| {
        let found = findings(&hub(set, setter));
        assert!(
            matches!(&found[..], [Finding { certainty: Certainty::Assumed(text), .. }] if text.contains(words)),
            "{found:#?}"
        );
    };
    assumes(
        "hub.worker.hub.set(Arc::downgrade(&hub)).ok();",
        "",
        "leads back",
    );
    let setter = "fn belong(&self, hub: Weak<Hub>) { self.hub.set(hub).ok(); }";
    assumes(
        "hub.worker.belong(Arc::downgrade(&hub));",
        setter,
        "leads back",
    );
    // A known limit: a pointer that is set from a parameter is not seen to differ.
    assumes(
        "hub.worker.hub.set(Arc::downgrade(&other)).ok();",
        "",
        "lock one object",
    );
}

/// Returns the findings for two nested locks that are looked up in a map keyed by type.
fn by_type(first: &str, second: &str) -> Vec<(&'static str, bool)> {
    found(&format!(
        "use std::any::Any;
        use std::sync::Mutex;
        pub struct Shelf(u8);
        pub struct Till(u8);
        pub struct Parts {{ all: Vec<Box<dyn Any + Send + Sync>> }}
        impl Parts {{
            fn get<T: 'static>(&self) -> Option<&T> {{
                for part in &self.all {{ if let Some(part) = part.downcast_ref::<T>() {{ return Some(part); }} }}
                None
            }}
            fn lent<T: 'static>(&self) -> std::sync::MutexGuard<'_, Vec<T>> {{
                self.get::<Mutex<Vec<T>>>().unwrap().lock().unwrap()
            }}
        }}
        pub fn f(parts: &Parts) {{ let one = {first}; let other = {second}; }}"
    ))
}

#[test]
fn a_map_by_type_has_another_lock_for_each_type() {
    let of = |ty: &str| format!("parts.get::<Mutex<{ty}>>().unwrap().lock().unwrap()");
    assert_eq!(by_type(&of("Shelf"), &of("Shelf")), [(REENTRANT, false)]);
    assert_eq!(by_type(&of("u8"), &of("u8")), [(REENTRANT, false)]);
    assert_eq!(by_type(&of("Shelf"), &of("Till")), []);
    assert_eq!(by_type(&of("u8"), &of("u16")), []);
    assert_eq!(by_type(&of("Vec<Shelf>"), &of("Vec<Till>")), []);
}

#[test]
fn a_type_that_callers_choose_tells_no_lock() {
    assert_eq!(by_type("parts.lent::<Shelf>()", "parts.lent::<Till>()"), []);
}

#[test]
fn an_accessor_may_compute_before_it_returns_its_field() {
    crate::marked::check_with_twin(
        "reentrant-lock",
        "use std::sync::Mutex;
pub struct S { a: Mutex<u8>, b: Mutex<u8>, n: u8 }
impl S {
    fn get(&self) -> &Mutex<u8> { let pair = (self.n, [0]); &self.a }
    pub fn both(&self) { let a = self.a.lock(); self.get().lock(); } //~ warn
}",
        ("[0]", "[return &self.b]"),
    );
}
