//! Tests of which changes `audit --from-fix` takes for a fix, and what it claims of them.

use super::audit_from_fix::{DEPOT, fixed};
use super::audit_subject::{commit_as, one_command};
use super::harness::Scratch;

#[test]
fn a_change_that_moves_or_adds_a_bug_is_no_fix() {
    let scratch = Scratch::new("fix-moved");
    scratch.package(DEPOT).commit();
    let moved = "pub fn restock(&self) { self.put() }\nfn put(&self) {";
    scratch
        .package(&DEPOT.replace("pub fn restock(&self) {", moved))
        .commit();
    one_command(&scratch, "HEAD", &[]).assert_exit(4, "a bug that the change does not remove");

    let pair = |one: &str, two: &str| {
        let locks = |order: &str| {
            format!(
                "let _x = self.{}.lock(); let _y = self.{}.lock();",
                &order[..1],
                &order[1..]
            )
        };
        format!(
            "pub struct Pair {{ a: std::sync::Mutex<u8>, b: std::sync::Mutex<u8> }}
            impl Pair {{ pub fn one(&self) {{ {} }} pub fn two(&self) {{ {} }} }}",
            locks(one),
            locks(two)
        )
    };
    scratch.package(&pair("ab", "ab")).commit();
    for (one, two, exit_code) in [("ab", "ba", 4), ("ba", "ab", 3), ("ab", "ab", 0)] {
        scratch.package(&pair(one, two)).commit();
        one_command(&scratch, "HEAD", &[]).assert_exit(exit_code, "");
    }
}

#[test]
fn a_fix_that_renames_its_function_gets_no_claim_and_says_why() {
    let scratch = Scratch::new("fix-renamed");
    scratch.package(DEPOT).commit();
    scratch
        .package(&fixed(DEPOT).replace("restock", "refill"))
        .commit();
    one_command(&scratch, "HEAD", &[]).assert_exit(0, "Depot::restock`, which the change renames");
}

#[test]
fn a_change_that_only_hides_the_guard_is_no_fix() {
    let scratch = Scratch::new("fix-hidden");
    let hidden = DEPOT.replace("*shelf +=", "let mut shelf = other::keep(shelf); *shelf +=");
    scratch.package(DEPOT).commit();
    scratch.package(&hidden).commit();
    one_command(&scratch, "HEAD", &[]).assert_exit(4, "a bug that the change may only hide");

    scratch.package(&fixed(&hidden)).commit();
    one_command(&scratch, "HEAD~2..HEAD", &[]).assert_exit(0, "**Open point.**");
}

#[test]
fn a_call_that_left_the_lock_is_watched_whatever_the_message_says() {
    for (name, call) in [
        ("hook", "(self.hook)()"),
        ("sleep", "std::thread::sleep(PAUSE)"),
    ] {
        let scratch = Scratch::new(&format!("fix-moved-{name}"));
        let before = DEPOT
            .replace("Mutex<u32> }", "Mutex<u32>, hook: Box<dyn Fn()> }")
            .replace("+= self.count();", &format!("+= 1; {call};"));
        scratch.package(&before).commit();
        commit_as(
            scratch.package(&before.replace("+= 1;", "+= 1; drop(shelf);")),
            "Tidy up",
        );
        one_command(&scratch, "HEAD", &["--out", "out"]).assert_exit(0, "wrote");
        assert!(
            scratch
                .read("out/audit.toml")
                .contains("while it holds `shelf`")
        );
        scratch
            .package(&before)
            .run(&["audit", "out"])
            .assert_exit(3, "REFUTED");
    }
}

#[test]
fn a_change_that_adds_or_keeps_a_deadlock_gets_no_claim_about_its_calls() {
    let scratch = Scratch::new("fix-adding");
    scratch.package(&fixed(DEPOT)).commit();
    commit_as(scratch.package(DEPOT), "Fix a hang");
    one_command(&scratch, "HEAD", &[]).assert_exit(4, "the change adds a deadlock");

    let noting = DEPOT.replace("let mut", "note(); let mut") + "fn note() {}";
    commit_as(scratch.package(&noting), "Fix a hang");
    one_command(&scratch, "HEAD", &[]).assert_exit(
        4,
        "not verified (no check or test for the bug; 1 remaining finding)",
    );
    scratch.package(&(noting + "\nfn idle() {}")).commit();
    scratch
        .run(&["audit", "--from-fix=HEAD", "--no-run", "-p", "sample"])
        .assert_exit(4, "..HEAD -p sample\n");
}

#[test]
fn a_fix_is_not_said_to_work_while_the_lock_is_still_reached() {
    let scratch = Scratch::new("fix-spinning");
    scratch.package(DEPOT).commit();
    scratch
        .package(&DEPOT.replace(
            "*shelf += self.count();",
            "while self.shelf.try_lock().is_err() {}",
        ))
        .commit();
    one_command(&scratch, "HEAD", &[]).assert_exit(
        0,
        "**Fix.** The old path is gone. The bug may remain in src/lib.rs:7",
    );
}

#[test]
fn an_unresolved_call_reaches_a_dependent_crate_only_through_a_trait() {
    let library = DEPOT
        .replace("*shelf +=", "other::part(self).refresh(); *shelf +=")
        .replace("fn count", "pub fn count")
        + "pub trait Refresh { fn refresh(&self); }";
    for (header, word) in [
        ("impl", "VERIFIED"),
        ("impl sample::Refresh for", "GUARDED"),
    ] {
        let scratch = Scratch::new(&format!("fix-dependent-{word}"));
        let program = format!(
            "struct Till(sample::Depot); {header} Till {{ fn refresh(&self) {{ self.0.count(); }} }} fn main() {{}}"
        );
        scratch
            .package(&library)
            .write("src/bin/till.rs", program)
            .commit();
        scratch.package(&fixed(&library)).commit();
        one_command(&scratch, "HEAD", &[]).assert_exit(0, &format!("| **{word}**"));
    }
}

#[test]
fn a_title_may_name_a_numbered_static() {
    let scratch = Scratch::new("fix-numbered");
    let function = |name: &str| {
        format!(
            "pub fn {name}() {{ static CACHE: std::sync::Mutex<u8> = std::sync::Mutex::new(0); let _one = CACHE.lock(); AGAIN }}\n"
        )
    };
    for again in ["drop(CACHE.lock());", ""] {
        scratch
            .package(&(function("one") + &function("two")).replace("AGAIN", again))
            .commit();
    }
    one_command(&scratch, "HEAD", &[]).assert_exit(0, "CACHE#2");
}

#[test]
fn a_title_may_name_the_lock_in_an_element_of_a_map() {
    let scratch = Scratch::new("fix-element");
    let source = "pub struct Pool { all_slots: dashmap::DashMap<u8, std::sync::Mutex<u8>> }
        impl Pool { pub fn fill(&self) { let slot = self.all_slots.get(&1).unwrap(); let _one = slot.lock(); AGAIN } }";
    for again in ["drop(slot.lock());", ""] {
        scratch.package(&source.replace("AGAIN", again)).commit();
    }
    one_command(&scratch, "HEAD", &[]).assert_exit(0, "all_slots[]");
}
