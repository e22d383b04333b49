//! Tests that a lock shared by several fields has one class, named after the field for which it was
//! created.

use interlock_source::{Edition, LockRef, Sources, Workspace};

fn workspace(text: &str) -> Workspace {
    Workspace::analyse(Sources::of_text("example", Edition::E2021, text))
}

fn classes(workspace: &Workspace) -> Vec<String> {
    workspace
        .lock_classes()
        .iter()
        .map(ToString::to_string)
        .collect()
}

/// Returns source for a front whose view receives the lock that the expression `people` creates.
fn front(people: &str) -> String {
    format!(
        "use std::sync::{{Arc, Mutex}};
        pub struct Front {{ users: Arc<Mutex<u8>> }}
        pub struct AView {{ people: Arc<Mutex<u8>> }}
        impl Front {{
            pub fn new() -> (Front, AView) {{
                let users = Arc::new(Mutex::new(0));
                let view = AView {{ people: {people} }};
                (Front {{ users }}, view)
            }}
            fn f(&self) {{ self.users.lock(); }}
        }}
        impl AView {{ fn g(&self) {{ self.people.lock(); }} }}"
    )
}

#[test]
fn the_type_whose_function_makes_a_lock_names_it() {
    assert_eq!(
        classes(&workspace(&front("users.clone()"))),
        ["example::Front::users"]
    );
    assert_eq!(
        classes(&workspace(&front("Arc::default()"))),
        ["example::AView::people", "example::Front::users"]
    );
}

#[test]
fn a_pattern_finds_a_lock_by_each_of_its_names() {
    let workspace = workspace(&front("users.clone()"));
    let by_name = |pattern| {
        workspace
            .find_locks(pattern)
            .iter()
            .map(ToString::to_string)
            .collect::<Vec<_>>()
    };
    assert_eq!(by_name("AView::people"), ["example::Front::users"]);
    assert_eq!(by_name("Front::users"), ["example::Front::users"]);
    assert!(by_name("Front::people").is_empty());
}

#[test]
fn a_parameter_that_every_caller_gives_one_lock_has_its_name() {
    let text = |other: &str| {
        format!(
            "use std::sync::{{Arc, Mutex}};
            pub struct Node {{ context: Arc<Mutex<u8>>, other: Arc<Mutex<u8>> }}
            impl Node {{ fn run(&self) {{ listen(self.context.clone()); listen(self.{other}.clone()); }} }}
            fn listen(context: Arc<Mutex<u8>>) {{ spawn(async move {{ context.lock(); }}); }}"
        )
    };
    assert_eq!(
        classes(&workspace(&text("context"))),
        ["example::Node::context"]
    );
    assert_eq!(
        classes(&workspace(&text("other"))),
        ["example::listen::context"]
    );
}

#[test]
fn fields_that_differ_may_still_be_one_lock() {
    let text = "use std::sync::{Arc, Mutex};
        pub struct A { a: Arc<Mutex<u8>>, b: Arc<Mutex<u8>>, c: Arc<Mutex<u8>> }
        pub struct V { one: Arc<Mutex<u8>> }
        impl A { fn f(&self) -> (V, V) { (V { one: self.a.clone() }, V { one: self.b.clone() }) } }
        fn g(a: &A, v: &V) { a.a.lock(); a.c.lock(); v.one.lock(); }";
    let workspace = workspace(text);
    let lock = |name| LockRef {
        class: workspace.find_locks(name)[0].clone(),
        path: None,
    };
    assert!(workspace.may_be_one_lock(&lock("A::a"), &lock("V::one")));
    assert!(!workspace.may_be_one_lock(&lock("A::c"), &lock("V::one")));
}

#[test]
fn a_field_that_several_functions_give_a_lock_names_it() {
    let text = |sibling: &str| {
        format!(
            "use std::sync::{{Arc, Mutex}};
            pub struct Reader {{ people: Arc<Mutex<u8>> }}
            pub struct Keeper {{ users: Arc<Mutex<u8>> }}
            fn start() -> (Keeper, Reader) {{
                let users = Arc::new(Mutex::new(0));
                {sibling}
                (Keeper {{ users: users.clone() }}, Reader {{ people: users }})
            }}
            fn other() -> Reader {{ let people = Arc::new(Mutex::new(0)); Reader {{ people }} }}
            fn f(keeper: &Keeper, reader: &Reader) {{ keeper.users.lock(); reader.people.lock(); }}"
        )
    };
    assert_eq!(classes(&workspace(&text(""))), ["example::Reader::people"]);
    let sibling = "let own = Arc::new(Mutex::new(0)); let second = Reader { people: own };";
    assert_eq!(
        classes(&workspace(&text(sibling))),
        ["example::Keeper::users", "example::Reader::people"]
    );
}

#[test]
fn what_a_function_takes_out_of_a_collection_is_an_element() {
    let text = "use std::{collections::BTreeMap, sync::{Arc, Mutex, MutexGuard}};
        type Map = BTreeMap<u8, Arc<Mutex<u8>>>;
        pub struct Clients { map: Mutex<Map> }
        impl Clients {
            async fn one(&self, id: &u8) -> Option<Arc<Mutex<u8>>> { Some(self.map.lock().unwrap().get(id)?.clone()) }
            fn all(&self) -> MutexGuard<'_, Map> { self.map.lock().unwrap() }
            async fn f(&self) { self.one(&1).await.unwrap().lock(); }
            fn g(&self) { let client = self.all().get(&1).unwrap().clone(); client.lock(); }
        }";
    assert_eq!(
        classes(&workspace(text)),
        ["example::Clients::map", "example::Clients::map[]"]
    );
}

#[test]
fn a_lock_is_not_named_after_what_it_guards() {
    let text = "use std::sync::{Arc, Mutex};
        pub struct Log { n: u8 }
        pub struct Reading<'a> { folder: &'a str, log: Log }
        pub struct View { log: Arc<Mutex<Log>> }
        impl View {
            fn new(log: Log) -> View { View { log: Arc::new(Mutex::new(log)) } }
            pub fn show(&self) { self.log.lock(); }
        }
        pub fn open(reading: Reading<'_>) -> View { let Reading { log, .. } = reading; View::new(log) }";
    assert_eq!(classes(&workspace(text)), ["example::View::log"]);
}
