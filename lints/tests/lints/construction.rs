//! Tests of code that runs only while an object is being constructed, before it is shared.

use interlock_lints::{Config, Level, run};
use interlock_lockgraph::LockGraph;
use interlock_source::{Edition, Sources, Workspace};

const HEAD: &str = "
use std::sync::{Arc, LazyLock, RwLock};
use std::thread::spawn;
";

/// Returns the levels of all findings that need a second party.
fn levels(text: &str) -> Vec<Level> {
    let workspace = Workspace::analyse(Sources::of_text(
        "example",
        Edition::E2021,
        &format!("{HEAD}{text}"),
    ));
    let report = run(
        &workspace,
        &LockGraph::build(&workspace),
        &Config::default(),
    );
    let ids = ["lock-order-inversion", "recursive-read"];
    let found = report
        .findings
        .into_iter()
        .filter(|finding| ids.contains(&finding.lint.id));
    found.map(|finding| finding.level).collect()
}

/// Returns source in which `init` locks the store in the opposite order to `commit`, which runs on
/// a thread.
fn chain(new: &str, methods: &str) -> String {
    format!(
        "pub struct Store {{ tips: RwLock<u8>, links: RwLock<u8> }}
        impl Store {{ fn open() -> Store {{ Store {{ tips: RwLock::new(1), links: RwLock::new(1) }} }} }}
        pub struct Headers {{ store: Arc<Store> }}
        impl Headers {{
            fn init(&self) {{
                let links = self.store.links.write().unwrap();
                let tips = self.store.tips.write().unwrap();
            }}
            fn commit(&self) {{
                let tips = self.store.tips.write().unwrap();
                let links = self.store.links.write().unwrap();
            }}
        }}
        pub struct Chain {{ headers: Arc<Headers> }}
        impl Chain {{
            pub fn new() -> Chain {{
                let store = Arc::new(Store::open());
                let headers = Arc::new(Headers {{ store }});
                let worker = Arc::clone(&headers);
                {new}
                Chain {{ headers }}
            }}
            pub fn start(&self) {{
                let headers = Arc::clone(&self.headers);
                spawn(move || headers.commit());
            }}
            {methods}
        }}"
    )
}

#[test]
fn a_constructor_has_its_object_to_itself_until_it_starts_a_thread() {
    assert_eq!(levels(&chain("headers.init();", "")), []);
    assert_eq!(
        levels(&chain(
            "pool::named(|at| format!(\"worker-{at}\")); headers.init();",
            ""
        )),
        []
    );
    assert_eq!(
        levels(&chain(
            "spawn(move || worker.commit()); headers.init();",
            ""
        )),
        [Level::Deny]
    );
    assert_eq!(
        levels(&chain(
            "headers.init();",
            "pub fn reset(&self) { self.headers.init(); }"
        )),
        [Level::Deny]
    );
}

#[test]
fn a_program_has_its_statics_to_itself_until_it_starts_a_thread() {
    let program = |main: &str| {
        levels(&format!(
            "static NAME: LazyLock<RwLock<String>> = LazyLock::new(|| RwLock::new(String::new()));
            fn set(name: &str) {{ NAME.write().unwrap().push_str(name); }}
            fn show() {{ let name = NAME.read().unwrap(); let again = NAME.read().unwrap(); }}
            fn main() {{ {main} }}"
        ))
    };
    assert_eq!(program("set(\"a\"); spawn(|| show());"), []);
    assert_eq!(program("spawn(|| show()); set(\"a\");"), [Level::Deny]);
}

#[test]
fn what_a_function_does_before_it_starts_a_thread_may_meet_it() {
    let service = |start: &str| {
        levels(&format!(
            "pub struct Service {{ names: Arc<RwLock<u8>> }}
            impl Service {{
                fn connect(&self) {{ *self.names.write().unwrap() += 1; }}
                fn show(&self) {{ let name = self.names.read().unwrap(); let again = self.names.read().unwrap(); }}
                pub fn start(self: Arc<Self>) {{ {start} }}
            }}"
        ))
    };
    assert_eq!(
        service("self.connect(); spawn(move || { self.connect(); self.show() });"),
        [Level::Warn]
    );
    assert_eq!(
        service("let own = Arc::clone(&self); spawn(move || self.show()); own.connect();"),
        [Level::Deny]
    );
}

#[test]
fn a_constructor_that_is_given_an_object_of_its_type_shares_that_one() {
    let child = |param: &str, way: &str| {
        levels(&format!(
            "pub struct Node {{ names: RwLock<u8>, lines: RwLock<u8> }}
            impl Node {{
                pub fn child({param}) -> Arc<Node> {{
                    let node = Arc::new(Node {{ names: RwLock::new(1), lines: RwLock::new(1) }});
                    let names = {way}.names.write().unwrap();
                    let lines = {way}.lines.write().unwrap();
                    node.clone()
                }}
                pub fn show(&self) {{ let b = self.lines.write().unwrap(); let a = self.names.write().unwrap(); }}
            }}"
        ))
    };
    assert_eq!(child("parent: &Arc<Node>", "parent"), [Level::Deny]);
    assert_eq!(child("", "node"), []);
}
