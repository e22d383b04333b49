//! Tests of the reader of declared tests.

use super::*;

/// Writes a crate to a temporary directory, and returns its tests or the reason for giving up. An
/// ignored test ends in `?`. The option `on` is set, `off` is not, and all others are unknown.
fn read(files: &[(&str, &str)]) -> Result<String, String> {
    let name = format!(
        "interlock-declared-{}-{:?}",
        std::process::id(),
        std::thread::current().id()
    );
    let root = std::env::temp_dir().join(name);
    for (path, text) in files {
        let file = root.join(path);
        std::fs::create_dir_all(file.parent().unwrap()).unwrap();
        std::fs::write(file, text).unwrap();
    }
    let cfg = |option: &CfgExpr| match option.to_string().as_str() {
        "on" => Some(true),
        "off" => Some(false),
        _ => None,
    };
    let tests = declared_tests(&root.join(files[0].0), &cfg);
    std::fs::remove_dir_all(root).unwrap();

    let shown = |test: &DeclaredTest| {
        let mark = if test.is_ignored { "?" } else { "" };
        format!("{}{mark} ", test.path)
    };
    tests
        .map(|tests| tests.iter().map(shown).collect())
        .map_err(|at| at.reason)
}

#[track_caller]
fn check(text: &str, expected: &str) {
    assert_eq!(read(&[("lib.rs", text)]).as_deref(), Ok(expected));
}

#[track_caller]
fn check_unsettled(text: &str, expected: &str) {
    let reason = read(&[("lib.rs", text)]).unwrap_err();
    assert!(reason.contains(expected), "{reason}");
}

#[test]
fn module_files_are_found_as_the_compiler_finds_them() {
    let test = "#[test] fn t() {}";
    let files = [
        ("lib.rs", "mod a; #[path = \"x/y.rs\"] mod p;"),
        (
            "a.rs",
            "mod b; #[path = \"q.rs\"] mod q; mod i { #[path = \"r.rs\"] mod r; }",
        ),
        ("a/b/mod.rs", test),
        ("q.rs", test),
        ("a/i/r.rs", test),
        ("x/y.rs", "mod z;"),
        ("x/z.rs", test),
    ];
    let expected = "a::b::t a::q::t a::i::r::t p::z::t ";
    assert_eq!(read(&files).as_deref(), Ok(expected));
}

#[test]
fn a_byte_order_mark_and_crlf_change_nothing() {
    check(
        "\u{feff}/// A.\r\n#[tokio::test]\r\nasync fn t() {}\r\n",
        "t ",
    );
}

#[test]
fn an_unknown_option_matters_only_above_a_test() {
    check(
        "#[cfg(x)] fn f() {} #[cfg_attr(x, inline)] #[test] fn t() {}",
        "t ",
    );
    check("#[cfg(all(x, off))] #[test] fn t() {}", "");
    check_unsettled("#[cfg(x)] mod m { #[test] fn t() {} }", "cfg(x)");
    check_unsettled("#[test] #[cfg_attr(x, ignore)] fn t() {}", "cfg(x)");
    check_unsettled("#[cfg_attr(x, test)] fn t() {}", "cfg(x)");
    check_unsettled("#[cfg_attr(x, cfg(off))] #[test] fn t() {}", "cfg(x)");
}

#[test]
fn a_macro_is_passed_over_only_if_nothing_in_it_can_be_a_test() {
    check("macro_rules! m { () => { thread_local!(); } } m!();", "");
    check("macro_rules! m { () => { m!(); } } m!();", "");
    check("#[cfg(off)] unknown!();", "");
    check_unsettled("unknown!();", "`unknown!`");
    check_unsettled("include!(\"more.rs\");", "`include!`");
    check_unsettled("macro_rules! m { () => { unknown!(); } } m!();", "`m!`");
    check_unsettled(
        "macro_rules! m { ($a:meta) => { #[$a] fn t() {} } } m!(test);",
        "`m!`",
    );
    check_unsettled("cfg_if! { if #[cfg(on)] { mod more; } }", "`cfg_if!`");
    check_unsettled("#[rstest] fn t() {}", "`#[rstest]`");
    check_unsettled("use other::{test, x};", "`#[test]`");
}

#[test]
fn a_computed_value_of_a_model_is_not_guessed() {
    let model =
        |fields| format!("model! {{ /** Q? */ mod m = Model {{ {fields} }}; fn f() {{}} }}");
    check(
        &model("pinned: Some(1), limits: LIMITS"),
        "m::interlock_model ",
    );
    check_unsettled(&model("pinned: Some(1 + 1)"), "`pinned` is not a literal");
    check_unsettled(&model("twins: TWINS"), "`twins` is not a literal");
    check_unsettled(&model("search: Search::Delays { delays }"), "`search`");
}

#[test]
fn broken_source_is_left_to_the_compiler() {
    check_unsettled("mod gone;", "cannot be read");
    check_unsettled("#[path = \"lib.rs\"] mod again;", "a module of itself");
    check_unsettled("fn f( {", "");
    check_unsettled(&"mod m {".repeat(100_000), "");
}

/// A seeded generator of modules, which knows the tests that it writes.
struct Generator(u64);

impl Generator {
    fn below(&mut self, n: usize) -> usize {
        self.0 = self
            .0
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        usize::try_from(self.0 >> 33).unwrap() % n
    }

    /// Returns the text of some items, and the tests that are compiled.
    fn items(&mut self, prefix: &str) -> (String, String) {
        let conditions = [
            ("", true),
            ("#[cfg(any(x, on))]", true),
            ("#[cfg_attr(off, cfg(off))]", true),
            ("#[cfg(not(on))]", false),
            ("#[cfg_attr(on, cfg(all(x, off)))]", false),
        ];
        let (mut text, mut tests) = (String::new(), String::new());
        for at in 0..self.below(5) {
            let (condition, is_on) = conditions[self.below(conditions.len())];
            let name = format!("n{at}");
            let path = format!("{prefix}{name}");
            let (item, declared) = match self.below(5) {
                0 => (format!("#[test] fn {name}() {{}}"), format!("{path} ")),
                1 => (
                    format!("#[test] #[ignore] fn {name}() {{}}"),
                    format!("{path}? "),
                ),
                2 => (
                    format!("model! {{ /** Q */ mod {name} = Model {{}}; fn f() {{}} }}"),
                    format!("{path}::interlock_model "),
                ),
                3 if prefix.len() < 16 => {
                    let (items, declared) = self.items(&format!("{path}::"));
                    (format!("mod {name} {{ {items} }}"), declared)
                }
                _ => (
                    format!("fn {name}() {{ #[test] fn inner() {{}} }}"),
                    String::new(),
                ),
            };
            text += &format!("{condition} {item}\n");
            tests += if is_on { &declared } else { "" };
        }
        (text, tests)
    }
}

#[test]
fn generated_modules_give_their_tests_and_damaged_ones_no_panic() {
    for seed in 0..200 {
        let mut generator = Generator(seed);
        let (mut text, tests) = generator.items("");
        check(&text, &tests);
        if !text.is_empty() {
            text.remove(generator.below(text.len()));
            let _ = read(&[("lib.rs", &text)]);
        }
    }
}
