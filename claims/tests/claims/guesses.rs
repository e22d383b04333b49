//! Tests of the code that an audit guesses to run. Each rule has a program in which the guess is
//! right, and one in which it cannot be.

use super::guarded::{check, decide, node};

const DOUBTED: (&str, u8) = ("INCONCLUSIVE", 4);
const VERIFIED: (&str, u8) = ("VERIFIED", 0);

/// A type whose `TRAIT` acquires the lock.
const SHOWN: &str = "pub struct Shown(Arc<Node>);
impl std::fmt::TRAIT for Shown {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result { self.0.len(); Ok(()) } }";

/// Checks that `source` is in doubt, and that it is proven with `from` replaced by `to`.
#[track_caller]
fn check_twins(source: &str, (from, to): (&str, &str)) {
    check(source, "", DOUBTED);
    check(&source.replace(from, to), "", VERIFIED);
}

#[test]
fn a_stored_library_function_runs_the_traits_of_its_arguments() {
    let calling = node("(self.hook)(other::shown());", "")
        .replace("Fn(u8)", "Fn(&Shown) -> String")
        + &SHOWN.replace("TRAIT", "Display");
    for path in ["ToString::to_string", "Shown::to_string", "other::describe"] {
        let source = format!(
            "{calling} pub fn set(node: &mut Node, all: Vec<Shown>) {{ node.hook = Box::new({path}); }}"
        );
        check_twins(&source, ("self.0.len();", ""));
        check_twins(&source, ("node.hook = Box::new", "all.iter().map"));
    }
}

#[test]
fn a_failing_unwrap_shows_its_error() {
    let source = node("attempt().unwrap();", "")
        + &SHOWN.replace("TRAIT", "Debug")
        + "fn attempt() -> Result<u8, Shown> { Ok(1) }";
    check_twins(&source, ("<u8, Shown>", "<Shown, u8>"));
    check_twins(
        &source,
        ("Shown> {", "std::sync::mpsc::SendError<Shown>> {"),
    );
}

#[test]
fn a_boxed_error_is_one_of_the_error_types() {
    let error = "impl std::error::Error for Shown {}";
    let source = node("attempt().unwrap();", "")
        + &SHOWN.replace("TRAIT", "Debug")
        + "fn attempt() -> Result<u8, Box<dyn std::error::Error>> { Ok(1) }"
        + error;
    check_twins(&source, (error, ""));
}

#[test]
fn a_question_mark_on_an_option_converts_nothing() {
    let source = node("first();", "")
        + "pub struct Size; impl From<&Node> for Size { fn from(node: &Node) -> Size { node.len(); Size } }
           fn first() -> Result<u8, Size> { other::first()?; loop {} }";
    check_twins(&source, ("Result<u8, Size>", "Option<u8>"));
}

#[test]
fn a_type_parameter_has_only_the_functions_of_traits() {
    let source = node("make::<u8>();", "")
        + "static NODE: Node = other::NODE;
           fn make<K: other::Key>() { K::new(); }
           pub struct Size; impl other::Key for Size { fn new() { NODE.len(); } }";
    check_twins(&source, ("other::Key for", ""));
}

#[test]
fn a_variant_of_another_crate_runs_none_of_its_code() {
    let source = node("other::Error::full(1);", "")
        + "pub fn set(node: Arc<Node>) { other::on_error(move || node.len()); }";
    check_twins(&source, ("full", "Full"));
}

#[test]
fn the_types_that_a_test_passes_are_no_part_of_the_program() {
    let source = node("drop(value);", "").replace("append(&self)", "append<V>(&self, value: V)")
        + "pub struct Lease(Arc<Node>); impl Drop for Lease { fn drop(&mut self) { self.0.len(); } }
           pub fn run() { let node: Node = other::node(); node.append(Lease(other::node())); }";
    check_twins(&source, ("pub fn run", "#[test] fn run"));
}

#[test]
fn a_guessed_conversion_counts_without_the_guard_if_it_locks_twice() {
    let source = node("drop(log); other::keep(self.into());", "")
        + "pub struct Size; impl From<&Node> for Size {
               fn from(node: &Node) -> Size { let log = node.log.lock(); (node.hook)(1); Size } }
           pub fn set(node: &mut Node, own: Arc<Node>) { node.hook = Box::new(move |_| { own.len(); }); }";
    check_twins(&source, ("(node.hook)", "drop(log); (node.hook)"));
}

#[test]
fn the_pattern_none_binds_no_guard() {
    let source = "pub struct Node { log: dashmap::DashMap<u8, u8> }
        impl Node { pub fn append(&self, mut log: Vec<u8>) -> Option<u8> {
            match self.log.get(&1) { None => return None, Some(entry) => { log.push(1); } };
            self.log.insert(1, 1) } }";
    let keys = "kind = 'lock-not-acquired-while'\nlock = 'Node::log'\nwithin = 'Node::append'";
    let (result, exit_code) = decide(source, keys, "self.log.clear();");
    assert_eq!(exit_code, 0, "{:?}", result.verdict);
}

#[test]
fn a_closure_in_a_static_may_be_the_stored_function() {
    let source = node("(self.hook)(self);", "").replace("Fn(u8)", "Fn(&Node)")
        + "pub static LOOK: fn(&Node) = |node: &Node| { node.len(); };";
    check_twins(&source, ("node.len();", ""));
}

/// Items that acquire the lock in `touch`, without being given the node.
const TOUCHING: &str = "static NODE: Node = other::NODE; fn touch() { NODE.len(); }
pub struct Id; impl std::fmt::Display for Id {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result { SHOW; Ok(()) } }";

/// Checks a body whose `items` call `touch`, or else show an `Id`.
#[track_caller]
fn check_touches(body: &str, items: &str) {
    let show = if items.contains("touch()") {
        "()"
    } else {
        "touch()"
    };
    check_twins(
        &(node(body, "") + &TOUCHING.replace("SHOW", show) + items),
        ("NODE.len();", ""),
    );
}

#[test]
fn a_trait_that_closures_implement_runs_them() {
    check_touches(
        "tell(other::first());",
        "pub trait Listener { fn hear(&self); } impl<F: Fn()> Listener for F { fn hear(&self) { self() } }
         fn tell(listener: &dyn Listener) { listener.hear() }
         pub fn make() -> Box<dyn Listener> { Box::new(|| touch()) }",
    );
}

#[test]
fn a_generic_function_gets_its_arguments_however_it_is_reached() {
    let show = "fn show<T: std::fmt::Display>(value: T) { value.to_string(); }";
    check_touches("Some(Id).map(show);", show);
    check_touches(
        "(self.hook)(1);",
        &format!("{show} pub fn set(node: &mut Node) {{ node.hook = Box::new(show); }}"),
    );
    check_touches(
        "let text: Text = Id.into();",
        "pub struct Text(String);
         impl<T: std::fmt::Display> From<T> for Text { fn from(value: T) -> Text { Text(value.to_string()) } }",
    );
    check_touches(
        "put(Loud);",
        "trait Sink { fn put(&self, value: impl std::fmt::Display); } struct Loud; struct Mute;
         impl Sink for Loud { fn put(&self, value: impl std::fmt::Display) { value.to_string(); } }
         impl Sink for Mute { fn put(&self, value: impl std::fmt::Display) {} }
         fn put<S: Sink>(sink: S) { sink.put(Id) }",
    );
}

#[test]
fn a_guessed_conversion_is_followed_into_others_and_into_statics() {
    let outer = |code: &str| {
        format!(
            "pub struct Row; impl From<u8> for Row {{ fn from(_: u8) -> Row {{ {code}; Row }} }}"
        )
    };
    let inner = "pub struct Key; impl From<Id> for Key { fn from(_: Id) -> Key { touch(); Key } }";
    let lazy = "static LAZY: std::sync::LazyLock<()> = std::sync::LazyLock::new(|| touch());";
    let converts = "let row: Row = 1u8.into();";
    check_touches(converts, &(outer("let key: Key = Id.into()") + inner));
    check_touches(converts, &(outer("*LAZY") + lazy));
    check_touches(
        &format!("drop(log); {converts}"),
        &(outer("let log = NODE.log.lock(); let key: Key = Id.into()") + inner),
    );
}

#[test]
fn a_guessed_conversion_may_return_a_guard() {
    let source = node("drop(log); let view: View = self.into(); self.len();", "")
        + "pub struct View<'a>(std::sync::MutexGuard<'a, Vec<u8>>);
           impl<'a> From<&'a Node> for View<'a> { fn from(node: &'a Node) -> View<'a> { View(node.log.lock().unwrap()) } }";
    check_twins(&source, ("View(node.log.lock().unwrap())", "loop {}"));
}

#[test]
fn the_error_of_a_library_may_hold_one_of_the_workspace() {
    for result in ["std::io::Result<u8>", "anyhow::Result<u8>"] {
        check_touches(
            "if let Err(error) = attempt() { println!(\"{error}\"); }",
            &format!("impl std::error::Error for Id {{}} fn attempt() -> {result} {{ loop {{}} }}"),
        );
    }
    check_touches(
        "let row: Row = \"1\".parse().unwrap();",
        "pub struct Row; impl std::str::FromStr for Row { type Err = Id; fn from_str(_: &str) -> Result<Row, Id> { Err(Id) } }",
    );
}

#[test]
fn a_local_lock_may_hold_values_of_any_type() {
    check_touches(
        "drop(log); let all = std::sync::RwLock::new(Vec::new()); all.write().unwrap().push(Id);
         let log = self.log.lock(); all.write().unwrap().clear();",
        "impl Drop for Id { fn drop(&mut self) { touch() } }",
    );
}

#[test]
fn only_the_collection_selects_a_from_iterator() {
    let source = node("[1].into_iter().collect::<Bag<_>>();", "")
        + "static NODE: Node = other::NODE; pub struct Bag<T>(T);
           impl<T> FromIterator<T> for Bag<T> { fn from_iter<I>(_: I) -> Self { NODE.len(); loop {} } }";
    check_twins(&source, ("::<Bag<_>>", "::<Vec<_>>"));
}

#[test]
fn any_stored_function_may_be_the_field_that_a_check_names() {
    let keys = "kind = 'call-absent-under-lock'\ncall = 'hook'\nlock = 'Node::log'\nwithin = 'Node::append'";
    let exit_code = |body| decide(&node(body, "(self.hook)(1);"), keys, "(self.hook)(1);").1;
    assert_eq!(exit_code("let run = &self.hook; run(1);"), 4);
    assert_eq!(exit_code("let run = &self.hook; drop(log); run(1);"), 0);
}

#[test]
fn only_a_send_with_a_message_waits_for_a_receiver() {
    check_twins(&node("other::peer().send(1);", ""), ("send(1)", "send()"));
}

#[test]
fn a_search_that_is_cut_is_a_doubt() {
    // Each implementation calls all of them.
    let source = |n_types: usize| {
        let calls = "next.pass(next);".repeat(n_types);
        let each = (0..n_types).map(|n| format!("struct R{n}; impl Relay for R{n} {{ fn pass(&self, next: &dyn Relay) {{ {calls} }} }}"));
        node("start(other::relay());", "")
            + "trait Relay { fn pass(&self, next: &dyn Relay); } fn start(first: &dyn Relay) { first.pass(first) }"
            + &each.collect::<String>()
    };
    check(&source(3), "", VERIFIED);
    let verdict = check(&source(101), "", DOUBTED).verdict;
    assert!(
        verdict.reason().unwrap().contains("the search stops after"),
        "{verdict:?}"
    );
}

#[test]
fn a_word_in_an_attribute_is_a_function_only_if_it_is_in_scope() {
    let source = node("other::write(&Row(1));", "")
        + "#[derive(Serialize)] pub struct Row(#[serde(serialize_with = \"brief\")] u8);
           static NODE: Node = other::NODE;
           use formats::brief; mod formats { pub fn brief() { super::NODE.len(); } }";
    check_twins(&source, ("use formats::brief;", ""));
}

#[test]
fn awaiting_a_set_of_tasks_is_a_wait() {
    for wait in [
        "tokio::task::JoinSet::new().join_all()",
        "tokio::task::LocalSet::new()",
    ] {
        let source =
            node(&format!("(); {wait}.await;"), "").replace("pub fn append", "pub async fn append");
        check_twins(&source, ("(); tokio", "drop(log); tokio"));
    }
}

#[test]
fn an_unknown_combinator_may_keep_the_guard_of_its_future() {
    let source = "pub struct Node { log: tokio::sync::Mutex<Vec<u8>>, term: tokio::sync::Mutex<u8> }
        impl Node { pub async fn append(&self) {
            let mut log = self.log.lock().await; log.push(1); drop(log);
            self.LOCK.lock().then(|guard| async move { self.log.lock().await; drop(guard) }).await; } }";
    let keys = "kind = 'lock-not-acquired-while'\nlock = 'Node::log'\nwithin = 'Node::append'";
    let exit_code = |lock| {
        decide(
            &source.replace("LOCK", lock),
            keys,
            "self.log.lock().await;",
        )
        .1
    };
    assert_eq!((exit_code("log"), exit_code("term")), (4, 0));
}

#[test]
fn the_signature_selects_the_impl_of_a_returned_collection() {
    let source = node("numbers();", "")
        + "pub struct Set; impl FromIterator<u8> for Set {
            fn from_iter<I: IntoIterator<Item = u8>>(_: I) -> Set {
                let node: &Node = other::node(); node.len(); Set } }";
    let returned = source.clone() + "fn numbers() -> Set { vec![1u8].into_iter().collect() }";
    check_twins(&returned, ("numbers() -> Set", "numbers() -> Vec<u8>"));
    let passed = source + "fn numbers() -> Vec<u8> { other::all(vec![1u8].into_iter().collect()) }";
    check(&passed, "", DOUBTED);
}

#[test]
fn a_transmuted_value_may_be_of_any_type_with_a_drop() {
    for body in [
        "let _ticket: Ticket = unsafe { std::mem::transmute(self) };",
        "let _ticket: Ticket = unsafe { std::mem::MaybeUninit::zeroed().assume_init() };",
        "let _ticket: Ticket = if log.is_empty() { return } else { unsafe { std::mem::transmute(1usize) } };",
    ] {
        let source = node(body, "")
            + "pub struct Ticket(&'static Node); impl Drop for Ticket { fn drop(&mut self) { self.0.len(); } }";
        check_twins(&source, ("self.0.len();", ""));
    }
}

#[test]
fn a_pipe_in_memory_waits_for_another_task() {
    for (stream, from) in [
        (
            "let mut near: tokio::io::DuplexStream = other::near();",
            "io::DuplexStream",
        ),
        ("let (mut near, far) = tokio::io::duplex(8);", "io::duplex"),
    ] {
        let body = format!("{stream} near.read_u8().await;");
        let source = node(&body, "").replace("pub fn append", "pub async fn append");
        check_twins(&source, (from, "fs::File"));
    }
}

#[test]
fn code_behind_a_false_constant_refutes_no_claim() {
    let source = node("if { let on = TRACES; on } { self.len(); }", "");
    check(
        &format!("{source} const TRACES: bool = false;"),
        "",
        VERIFIED,
    );
    check(
        &format!("{source} const TRACES: bool = true;"),
        "",
        ("REFUTED", 3),
    );
}
