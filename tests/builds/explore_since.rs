//! Tests of `test --explore --since`.

use super::harness::{Run, Scratch};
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

    let run = since_head(&shop, &SHOP.replace("-= 2", "-= 1").replace("hello", "hi"));
    run.assert_exit(0, "src/lib.rs:9: `sample::refund` is concurrent and has changed, but no test was seen to execute it");
    assert!(!run.out.contains("greeting"), "{}", run.out);

    let action = step(
        "Test and explore",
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
