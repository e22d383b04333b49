//! Tests of `declared-order`: which function is blamed, and which paths are left alone.

const BETWEEN: &str = r#"// after = "remove"
// require = ["Slot::stop"]
// before = "Slot::start""#;

const UNTIL_RETURN: &str = r#"// after = "remove"
// require = ["stop"]"#;

#[track_caller]
fn check(order: &str, code: &str) {
    let items =
        "pub struct Slot; impl Slot { fn remove(&self) {} fn stop(&self) {} fn start(&self) {} }";
    crate::marked::check(
        "declared-order",
        &format!("// [[order]]\n{order}\n{items}\n{code}"),
    );
}

#[test]
fn a_breach_is_reported_once_in_the_innermost_function() {
    check(
        BETWEEN,
        "
        fn launch(s: &Slot) { s.start() }
        fn remap(s: &Slot) {
            s.remove();
            launch(s); //~ warn without `Slot::stop`
        }
        pub fn outer(s: &Slot) { remap(s) }
        pub fn right(s: &Slot) { s.remove(); s.stop(); launch(s) }",
    );
}

#[test]
fn a_path_that_rests_on_an_unresolved_call_is_silent() {
    check(
        BETWEEN,
        "pub fn f(s: &Slot) { s.remove(); other::get().stop(); s.start() }",
    );
}

#[test]
fn a_function_may_leave_the_obligation_to_its_callers() {
    let code = "
        fn retire(s: &Slot) { s.remove() }
        pub fn right(s: &Slot) { retire(s); s.stop() }";
    check(UNTIL_RETURN, code);
    check(
        UNTIL_RETURN,
        &format!("{code}\npub fn wrong(s: &Slot) {{ retire(s) }} //~ warn"),
    );
}

#[test]
fn a_caller_that_never_returns_fulfils_nothing() {
    check(
        UNTIL_RETURN,
        "
        fn retire(s: &Slot) { s.remove() } //~ warn can return
        pub fn serve(s: &Slot) { loop { retire(s) } }",
    );
}

#[test]
fn callers_may_make_the_required_call_first() {
    check(
        "// require = [\"stop\"]\n// before = \"start\"",
        "
        fn launch(s: &Slot) { s.start() }
        pub fn right(s: &Slot) { s.stop(); launch(s) }
        pub fn wrong(s: &Slot) { launch(s); s.stop() } //~ warn",
    );
}

#[test]
fn a_caller_with_an_earlier_breach_fulfils_nothing() {
    check(
        "// require = [\"stop\"]\n// before = \"start\"",
        "
        fn launch(s: &Slot) { s.start() } //~ warn
        pub fn wrong(s: &Slot) { s.start(); launch(s); s.stop() } //~ warn",
    );
}

#[test]
fn within_selects_the_functions() {
    check(
        &format!("{UNTIL_RETURN}\n// within = \"inside\""),
        "
        fn inside(s: &Slot) { s.remove() } //~ warn
        pub fn caller(s: &Slot) { inside(s); s.stop() }
        pub fn outside(s: &Slot) { s.remove() }",
    );
}

#[test]
fn a_path_that_may_be_impossible_is_silent() {
    check(
        BETWEEN,
        "
        use std::thread::{scope, spawn};
        pub fn joined(s: &Slot) { s.remove(); spawn(|| s.stop()).join().unwrap(); s.start() }
        pub fn scoped(s: &Slot) { s.remove(); scope(|t| { t.spawn(|| s.stop()); }); s.start() }
        pub fn twice(s: &Slot, n: u8) { if n == 0 { s.remove() } if n != 0 {} else { s.stop() } s.start() }
        pub fn detached(s: &Slot) {
            s.remove();
            spawn(|| s.stop());
            s.start(); //~ warn without `Slot::stop`
        }",
    );
}
