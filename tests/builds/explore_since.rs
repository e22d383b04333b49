//! Tests of `test --explore --since`, and of two versions of one workspace.

use super::harness::{Run, Scratch, interlock_with};
use super::lasting_file::lasting_file;
use crate::support::recipe::{bash, step};

const SHOP: &str = r#"use std::sync::Mutex;
const PRICE: u32 = 3;
pub trait Sell: Sync { fn sell(&self); }
impl Sell for Mutex<u32> {
    fn sell(&self) { *self.lock().unwrap() += 1; }
}
#[inline(always)]
pub fn price(n: u32) -> u32 { n * PRICE }
pub fn refund(till: &Mutex<u32>) { *till.lock().unwrap() -= 2; }
pub fn greeting() -> &'static str { "hello" }
"#;

const TESTS: &str = "use sample::*;
#[test]
fn two_sales() {
    let till = std::sync::Mutex::new(0);
    let seller: &dyn Sell = &till;
    std::thread::scope(|scope| { scope.spawn(|| seller.sell()); seller.sell() });
    assert_eq!(till.into_inner().unwrap(), 2);
}
#[test]
fn priced() { assert!(price(1) > 0); }
";

fn shop(name: &str) -> Scratch {
    let shop = Scratch::new(name);
    shop.package(SHOP)
        .write("tests/shop.rs", TESTS)
        .write(".gitignore", "target\n");
    shop.git(&["init", "-q"]);
    shop.commit();
    shop
}

fn since_head(shop: &Scratch, source: &str) -> Run {
    shop.write("src/lib.rs", source);
    shop.run(&["test", "--explore", "--since=HEAD"])
}

#[test]
fn only_the_tests_that_execute_a_change_are_explored() {
    let shop = shop("explore-since");
    since_head(&shop, &format!("// A shop.\n{SHOP}"))
        .assert_exit(0, "0 passed; 0 failed; 2 not affected");
    since_head(&shop, &SHOP.replace("= 3", "= 4"))
        .assert_exit(0, "test priced ... ok")
        .assert_exit(0, "1 not affected");
    let racy = SHOP.replace(
        "*self.lock().unwrap() += 1;",
        "let n = *self.lock().unwrap(); *self.lock().unwrap() = n + 1;",
    );
    since_head(&shop, &racy)
        .assert_exit(1, "test two_sales ... FAILED")
        .assert_exit(1, "1 not affected");

    // `refund` names the new variant, so it is looked for, but it has not changed.
    let run = since_head(&shop, &format!("{SHOP}\npub enum Lock {{ Mutex }}"));
    run.assert_exit(0, "test two_sales ... ok");
    assert!(!run.out.contains("has changed"), "{}", run.out);

    let run = since_head(&shop, &SHOP.replace("-= 2", "-= 1").replace("hello", "hi"));
    run.assert_exit(0, "src/lib.rs:9: `sample::refund` is concurrent and has changed, but no test was seen to execute it");
    assert!(!run.out.contains("greeting"), "{}", run.out);

    let action = step(
        "Run the job",
        &[("explore", "true"), ("explore-since", "HEAD")],
    );
    bash(&shop, &action)
        .assert_exit(0, "::notice file=src/lib.rs,line=9")
        .assert_exit(0, "2 not affected");

    shop.write("Cargo.toml", shop.read("Cargo.toml") + "\n[features]\n");
    since_head(&shop, SHOP)
        .assert_exit(0, "the change of Cargo.toml could concern any")
        .assert_exit(0, "2 passed");
    shop.run(&["test", "--explore", "--since=nowhere"])
        .assert_exit(2, "is not a revision");
}

#[test]
fn a_selected_test_gets_its_full_search() {
    let shop = shop("explore-since-search");
    shop.write("src/lib.rs", SHOP.replace("+= 1", "+= 2 - 1"));
    let result = |flag: &str| {
        let run = shop.run(&["test", "--explore", "two_sales", flag]);
        let line = run.out.lines().find(|it| it.starts_with("test two_sales"));
        line.unwrap().to_owned()
    };
    assert_eq!(result("--since=HEAD"), result("--no-fail-fast"));
}

#[test]
fn a_function_that_only_runs_under_contention_selects_the_tests_of_its_callers() {
    let shop = shop("explore-since-callers");
    let source = |retry: &str| {
        let sell = "match self.try_lock() { Ok(mut n) => *n += 1, Err(_) => wait(self) }";
        let callees = "fn wait(till: &Mutex<u32>) { retry(till) }\nfn retry(till: &Mutex<u32>) {";
        SHOP.replace("*self.lock().unwrap() += 1;", sell) + callees + retry + "}"
    };
    shop.write("src/lib.rs", source("*till.lock().unwrap() += 1"))
        .commit();
    since_head(&shop, &source("*till.lock().unwrap() = 1"))
        .assert_exit(1, "test two_sales ... FAILED")
        .assert_exit(1, "1 not affected");
}

#[test]
fn a_change_that_cannot_be_placed_selects_all_tests_and_a_document_none() {
    let shop = shop("explore-since-unplaced");
    shop.write("build.rs", "mod tables;\nfn main() { tables::write() }")
        .write("tables.rs", "pub fn write() {}")
        .write(
            "src/main.rs",
            r#"fn main() { print!("{:?}", ["cases/one.txt", "templates/{name}.md"]) }"#,
        )
        .commit();
    shop.write("docs/Guide.MD", "Sell.")
        .write("LICENSE-MIT", "");
    since_head(&shop, SHOP).assert_exit(0, "2 not affected");
    for (file, text) in [
        ("tables.rs", "pub fn write() { println!() }"),
        ("settings/test.txt", "quick"),
        (".cargo/config.toml", "[build]"),
        ("notices.json", "[]"),
        ("cases/one.txt", "A test may walk this folder."),
        ("templates/mail/hello.md", "Hello."),
        ("tests/fixtures/page.md", "A page."),
        ("tests/fixtures/input.rs", "fn main() {}"),
    ] {
        shop.write(file, text);
        since_head(&shop, SHOP)
            .assert_exit(0, &format!("the change of {file} could concern any"))
            .assert_exit(0, "2 passed");
        shop.commit();
    }
}

/// A dependency that only an example uses makes the tool build a mirror of the workspace.
#[test]
fn two_checkouts_can_share_a_target_directory() {
    let both = Scratch::new("two-checkouts");
    let target = both.0.join("target");
    for (checkout, body, code) in [("old", "", 0), ("new", "panic!()", 1)] {
        let manifest = "[package]\nname = 'shop'\nedition = '2024'\n[dev-dependencies]\nplot.path = 'plot'\n[workspace]";
        both.write(&format!("{checkout}/Cargo.toml"), manifest)
            .write(&format!("{checkout}/.git/HEAD"), "")
            .write(
                &format!("{checkout}/plot/Cargo.toml"),
                "[package]\nname = 'plot'\nedition = '2024'",
            )
            .write(&format!("{checkout}/plot/src/lib.rs"), "")
            .write(
                &format!("{checkout}/examples/chart.rs"),
                "use plot as _;\nfn main() {}",
            )
            .write(
                &format!("{checkout}/src/lib.rs"),
                format!("#[test]\nfn sells() {{ {body} }}"),
            );
        interlock_with(
            &both.0.join(checkout),
            &[("CARGO_TARGET_DIR", &target)],
            &["test", "--explore"],
        )
        .assert_exit(code, "test sells ... ");
    }
}

#[test]
fn a_failure_of_the_run_that_selects_a_test_is_not_forgotten() {
    let shop = shop("explore-since-first-run");
    let _lasting = lasting_file(&shop.0.join("visits"));
    let test = r#"#[test] fn visited() {
        let script = "[ -s visits ] || { echo >> visits; false; }";
        assert!(std::process::Command::new("sh").args(["-c", script]).status().unwrap().success());
    }"#;
    since_head(&shop, &format!("{SHOP}{test}")).assert_exit(4, "test visited ... not explored");
}

#[test]
fn a_pairs_failure_counts_unless_the_unselected_partner_has_it_alone() {
    let source = "
use std::sync::atomic::{AtomicU8, Ordering::SeqCst};
static LEVEL: AtomicU8 = AtomicU8::new(0);
#[test] fn changed() {
    LEVEL.store(1, SeqCst);
}
#[test] fn old() {
    LEVEL.store(2, SeqCst);
    let count = AtomicU8::new(0);
    let add = || count.store(count.load(SeqCst) + 1, SeqCst);
    std::thread::scope(|scope| { scope.spawn(add); add() });
    assert_eq!(count.into_inner(), 2);
}
";
    let shop = shop("explore-since-partner");
    shop.write("src/lib.rs", source).write("tests/shop.rs", "");
    shop.commit();
    let edited = |text| source.replace("store(1, SeqCst);", text);
    since_head(&shop, &edited("store(3, SeqCst);")).assert_exit(0, "1 pair tried");
    let racy = edited("store(1, SeqCst); assert_eq!(LEVEL.load(SeqCst), 1);");
    since_head(&shop, &racy).assert_exit(1, "pair changed + old ... FAILED");
}
