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
