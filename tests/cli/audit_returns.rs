//! Tests of a fixed bug that returns in another form.

use super::audit_subject::one_command;
use super::harness::Scratch;

/// Returns a project with the audit `out` of a fix.
pub(super) fn audited(name: &str, before: &str, after: &str) -> Scratch {
    let scratch = Scratch::new(&format!("watches-{name}"));
    scratch.package(before).commit();
    scratch.package(after).commit();
    one_command(&scratch, "HEAD", &["--out", "out"]).assert_exit(0, "wrote");
    scratch
}

#[test]
fn a_finding_that_no_claim_rules_out_may_not_return_by_other_lines() {
    let source = |name: &str, condition: &str, rest: &str| {
        format!(
            "pub struct Depot {{ shelf: std::sync::Mutex<Vec<u32>> }}
            impl Depot {{
                pub fn {name}(&self, item: u32) {{
                    let mut shelf = self.shelf.lock().unwrap();
                    if {condition} {{ shelf.push(item); }}
                    {rest}
                }}
                pub fn is_full(&self) -> bool {{ self.shelf.lock().unwrap().len() >= 100 }}
                pub fn count(&self) -> usize {{ self.shelf.lock().unwrap().len() }}
            }}"
        )
    };
    let accepted = "// interlock: allow(reentrant-lock): no item has that number
        if item == u32::MAX { self.count(); }";
    for (name, rest) in [("restock", accepted), ("refill", "")] {
        let before = source("restock", "!self.is_full()", rest);
        let scratch = audited(name, &before, &source(name, "shelf.len() < 100", rest));
        let later = |condition| {
            let source = source(name, condition, rest);
            scratch.package(&source).run(&["audit", "out"])
        };
        later("shelf.len() < 200").assert_exit(0, "has been edited");
        later("self.count() < 100").assert_exit(3, "a finding is back");

        let moved =
            source("put", "self.count() < 100", rest).replace("push(item)", "insert(0, item)");
        (scratch.package(&moved).run(&["audit", "out"])).assert_exit(3, "a finding is back");
        scratch.run(&["baseline"]).assert_exit(0, "");
        (scratch.run(&["audit", "out"])).assert_exit(0, "not verified");
    }
}

#[test]
fn a_wake_up_of_the_wrong_waiters_is_known_under_any_names() {
    let source = |(awaited, other): (&str, &str), woken: &str| {
        format!(
            "use std::sync::{{Condvar, Mutex}};
            pub struct Queue {{ items: Mutex<Vec<u8>>, {awaited}: Condvar, {other}: Condvar }}
            impl Queue {{
                pub fn wait_for_room(&self) {{ drop(self.{other}.wait(self.items.lock().unwrap())); }}
                pub fn pop(&self) {{
                    let mut items = self.items.lock().unwrap();
                    while items.is_empty() {{ items = self.{awaited}.wait(items).unwrap(); }}
                    items.remove(0);
                    self.{woken}.notify_one();
                }}
            }}"
        )
    };
    let (old, new) = (("not_empty", "not_full"), ("readable", "writable"));
    let scratch = audited("wrong-waiters", &source(old, old.0), &source(old, old.1));
    let later = |woken| scratch.package(&source(new, woken)).run(&["audit", "out"]);
    later(new.1).assert_exit(0, "has been edited");
    later(new.0).assert_exit(3, "from before the fix again");

    let merged = source(new, new.0).replace("self.writable", "self.readable");
    (scratch.package(&merged).run(&["audit", "out"])).assert_exit(0, "has been edited");
}

#[test]
fn a_finding_may_not_return_in_a_helper_under_a_new_name_or_behind_a_feature() {
    let source = |name: &str, lock: &str, body: &str, rest: &str| {
        format!(
            "pub struct Depot {{ {lock}: std::sync::Mutex<Vec<u32>> }}
            impl Depot {{
                pub fn {name}(&self, item: u32) {{
                    {body}
                }}
                pub fn is_full(&self) -> bool {{ self.{lock}.lock().unwrap().len() >= 100 }}
                pub fn count(&self) -> usize {{ self.{lock}.lock().unwrap().len() }}
            }}
            pub struct Till {{ cash: std::sync::Mutex<u32> }}
            impl Till {{
                pub fn old(&self) {{ let _a = self.cash.lock(); let _b = self.cash.lock(); }}
                #[cfg(feature = \"extra\")]
                pub fn older(&self) {{ let _a = self.cash.lock(); let _b = self.cash.lock(); }}
            }}
            {rest}"
        )
    };
    let push_if = |lock: &str, condition: &str| {
        format!("let mut all = self.{lock}.lock().unwrap();\nif {condition} {{ all.push(item); }}")
    };
    let fixed = push_if("shelf", "all.len() < 100");
    let scratch = Scratch::new("watches-elsewhere");
    let write = |source: String| {
        let manifest = scratch.package(&source).read("Cargo.toml");
        scratch.write("Cargo.toml", manifest + "\n[features]\nextra = []")
    };
    write(source(
        "restock",
        "shelf",
        &push_if("shelf", "!self.is_full()"),
        "",
    ))
    .commit();
    write(source("refill", "shelf", &fixed, "")).commit();
    one_command(&scratch, "HEAD", &["--out", "out"]).assert_exit(0, "wrote");
    let later =
        |lock, body: &str, rest| write(source("refill", lock, body, rest)).run(&["audit", "out"]);

    for (condition, code, text) in [
        ("all.len() < 200", 0, "not verified"),
        ("self.count() < 100", 3, "a finding is back"),
    ] {
        let helper = push_if("rack", condition);
        scratch.write(
            "src/put.rs",
            format!("impl crate::Depot {{ pub fn put(&self, item: u32) {{ {helper} }} }}"),
        );
        later("rack", "self.put(item)", "mod put;").assert_exit(code, text);

        let optional =
            format!("{fixed}\n#[cfg(feature = \"extra\")] if {condition} {{ all.push(0); }}");
        later("shelf", &optional, "").assert_exit(code, text);
    }
}

#[test]
fn a_verified_cycle_may_not_return_behind_a_feature() {
    let source = |[outer, inner]: [&str; 2], rest: &str| {
        format!(
            "use std::sync::Mutex;
            pub struct Bank {{ accounts: Mutex<u8>, log: Mutex<u8> }}
            impl Bank {{
                pub fn pay(&self) {{ let _a = self.accounts.lock().unwrap(); let _b = self.log.lock().unwrap(); }}
                pub fn report(&self) {{
                    let _a = self.{outer}.lock().unwrap();
                    let _b = self.{inner}.lock().unwrap();
                }}
                {rest}
            }}"
        )
    };
    let (old, new) = (["log", "accounts"], ["accounts", "log"]);
    let scratch = audited("cycle-feature", &source(old, ""), &source(new, ""));
    for ([outer, inner], code, text) in [(new, 0, "result: ok"), (old, 3, "a finding is back")] {
        let rest = format!(
            "#[cfg(feature = \"metrics\")]
            pub fn export(&self) {{ let _a = self.{outer}.lock().unwrap(); let _b = self.{inner}.lock().unwrap(); }}"
        );
        let manifest = scratch.package(&source(new, &rest)).read("Cargo.toml");
        scratch.write("Cargo.toml", manifest + "[features]\nmetrics = []");
        scratch.run(&["audit", "out"]).assert_exit(code, text);
    }

    // This fix leaves `report` no part in the cycle.
    let apart = source(old, "").replace(
        "let _a = self.log.lock().unwrap();",
        "drop(self.log.lock().unwrap());",
    );
    let scratch = audited("cycle-copy", &source(old, ""), &apart);
    let copy = "pub fn export(&self) { let _a = self.log.lock().unwrap(); let _b = self.accounts.lock().unwrap(); }";
    scratch.package(&apart.replace("pub fn pay", &format!("{copy}\npub fn pay")));
    scratch
        .run(&["audit", "out"])
        .assert_exit(3, "a finding is back");
}

#[test]
fn a_removed_line_may_not_return_in_a_helper_of_any_file() {
    let source = |name: &str, wake: &str| {
        format!(
            "use std::sync::{{Condvar, Mutex}};
            pub struct Queue {{ state: Mutex<u8>, ready: Condvar }}
            impl Queue {{
                pub fn {name}(&self) {{
                    *self.state.lock().unwrap() = 1;
                    {wake}
                }}
            }}
            mod helpers;"
        )
    };
    let helpers = |wake: &str| format!("impl crate::Queue {{ pub fn wake(&self) {{ {wake} }} }}");
    let [one, all] = ["self.ready.notify_one();", "self.ready.notify_all();"];
    let scratch = Scratch::new("watches-helper-file");
    scratch
        .package(&source("close", one))
        .write("src/helpers.rs", "")
        .commit();
    scratch.package(&source("close", all)).commit();
    one_command(&scratch, "HEAD", &["--out", "out"]).assert_exit(0, "wrote");
    for name in ["close", "shut_down"] {
        for (wake, code) in [(all, 0), (one, 3)] {
            scratch
                .package(&source(name, "self.wake();"))
                .write("src/helpers.rs", helpers(wake));
            scratch.run(&["audit", "out"]).assert_exit(code, "");
        }
    }
}

#[test]
fn a_removed_line_belongs_to_its_type_wherever_that_moves() {
    let till = |name: &str, body: &str| {
        format!(
            "use std::sync::atomic::{{AtomicU32, Ordering::SeqCst}};
            pub struct Till {{ sold: AtomicU32, shop: crate::Shop }}
            impl Till {{
                pub fn {name}(&self) {{
                    {body}
                }}
            }}"
        )
    };
    let old = "self.sold.store(self.sold.load(SeqCst) + 1, SeqCst);";
    let new = "self.sold.fetch_add(1, SeqCst);";
    let shop = format!(
        "use std::sync::atomic::{{AtomicU32, Ordering::SeqCst}};
        pub struct Shop {{ sold: AtomicU32 }}
        impl Shop {{ pub fn count(&self) {{ {old} }} }}
        pub mod till;"
    );
    let scratch = Scratch::new("watches-moved-type");
    scratch
        .package(&shop)
        .write("src/till.rs", till("sell", old))
        .commit();
    scratch.write("src/till.rs", till("sell", new)).commit();
    one_command(&scratch, "HEAD", &["--out", "out"]).assert_exit(0, "wrote");

    let harmless = "self.sold.fetch_add(2, SeqCst);\nself.shop.count();";
    scratch.write("src/till.rs", till("sell", harmless));
    scratch
        .run(&["audit", "out"])
        .assert_exit(0, "not verified");
    std::fs::remove_file(scratch.0.join("src/till.rs")).unwrap();
    for (body, code) in [(new, 0), (old, 3)] {
        scratch.write("src/till/mod.rs", till("record", body));
        scratch.run(&["audit", "out"]).assert_exit(code, "");
    }
}

#[test]
fn a_fix_that_ends_a_guard_sooner_but_too_late_is_incomplete() {
    let source = |after_check: &str, count: &str| {
        format!(
            "pub struct Depot {{ shelf: std::sync::Mutex<Vec<u32>> }}
            impl Depot {{
                pub fn restock(&self) {{
                    let shelf = self.shelf.lock().unwrap();
                    let is_full = self.is_full();
                    {after_check}
                    println!(\"{{is_full}}\");
                }}
                pub fn is_full(&self) -> bool {{
                    {count}
                    n >= 100
                }}
            }}"
        )
    };
    let count = "let shelf = self.shelf.lock().unwrap();\nlet n = shelf.len();";
    for (idx, (after_check, new_count)) in [
        ("", format!("{count}\ndrop(shelf);")),
        (
            "",
            "let n = {\nlet shelf = self.shelf.lock().unwrap();\nshelf.len()\n};".to_owned(),
        ),
        ("", count.replace("unwrap()", "unwrap().clone()")),
        ("drop(shelf);", count.to_owned()),
    ]
    .into_iter()
    .enumerate()
    {
        let scratch = Scratch::new(&format!("watches-late-release-{idx}"));
        scratch.package(&source("", count)).commit();
        scratch.package(&source(after_check, &new_count)).commit();
        one_command(&scratch, "HEAD", &["--out", "out"]).assert_exit(3, "incomplete");
    }
}

#[test]
fn a_cycle_whose_outer_guard_is_dropped_too_late_is_not_fixed() {
    let source = |rest: &str| {
        format!(
            "use std::sync::Mutex;
            pub struct Bank {{ accounts: Mutex<Vec<u8>>, log: Mutex<Vec<u8>> }}
            impl Bank {{
                pub fn pay(&self) {{ let _a = self.accounts.lock().unwrap(); self.log.lock().unwrap().push(1); }}
                pub fn report(&self) -> usize {{
                    let log = self.log.lock().unwrap();
                    let accounts = self.accounts.lock().unwrap();
                    {rest}
                }}
            }}"
        )
    };
    let scratch = Scratch::new("watches-late-cycle");
    scratch
        .package(&source("log.len() + accounts.len()"))
        .commit();
    scratch
        .package(&source(
            "let n = log.len();\ndrop(log);\nn + accounts.len()",
        ))
        .commit();
    one_command(&scratch, "HEAD", &["--out", "out"]).assert_exit(3, "incomplete");
}

#[test]
fn two_steps_that_a_fix_has_swapped_may_not_be_swapped_back() {
    let source = |first: &str, second: &str, rest: &str| {
        format!(
            "use std::sync::atomic::{{AtomicBool, AtomicU8, Ordering::SeqCst}};
            pub struct Slot {{ value: AtomicU8, is_ready: AtomicBool }}
            impl Slot {{
                pub fn publish(&self, value: u8) {{
                    {rest}
                    {first}
                    {second}
                }}
            }}"
        )
    };
    let (write, signal) = (
        "self.value.store(value, SeqCst);",
        "self.is_ready.store(true, SeqCst);",
    );
    let (before, after) = (source(signal, write, ""), source(write, signal, ""));
    let scratch = audited("swapped", &before, &after);
    let later = |first, second| {
        let source = source(first, second, "assert!(value > 0);");
        scratch.package(&source).run(&["audit", "out"])
    };
    later(write, signal).assert_exit(0, "has been edited");
    later(signal, write).assert_exit(3, "from before the fix again");
}

#[test]
fn a_fix_that_adds_a_denied_finding_is_not_verified() {
    let source = |count: &str, rest: &str| {
        format!(
            "pub struct Depot {{ shelf: std::sync::Mutex<Vec<u32>>, cash: std::sync::Mutex<u32> }}
            impl Depot {{
                pub fn count(&self) -> usize {{ self.shelf.lock().unwrap().len() }}
                pub fn twice(&self) -> usize {{
                    let shelf = self.shelf.lock().unwrap();
                    shelf.len() + {count}
                }}
                {rest}
            }}"
        )
    };
    let relock = "pub fn pay(&self) { let _a = self.cash.lock(); let _b = self.cash.lock(); }";
    let scratch = Scratch::new("watches-new-denial");
    scratch.package(&source("self.count()", "")).commit();
    scratch.package(&source("shelf.len()", relock)).commit();
    one_command(&scratch, "HEAD", &[])
        .assert_exit(0, "not verified (the change adds 1 denied finding");
}

#[test]
fn the_old_condition_of_a_signal_or_a_wait_may_not_return() {
    let source = |(wake, wait): (&str, &str), rest: &str| {
        format!(
            "pub struct Queue {{ items: std::sync::Mutex<Vec<u8>>, filled: std::sync::Condvar }}
            impl Queue {{
                pub fn push(&self) {{
                    let mut items = self.items.lock().unwrap();
                    items.push(1);
                    {rest}
                    {wake} {{
                        self.filled.notify_one();
                        {rest}
                    }}
                }}
                pub fn pop(&self) {{
                    let mut items = self.items.lock().unwrap();
                    {rest}
                    {wait} items.is_empty() {{
                        {rest}
                        items = self.filled.wait(items).unwrap();
                    }}
                    items.pop();
                }}
            }}"
        )
    };
    let (old, new) = (("if items.len() == 1", "if"), ("", "while"));
    let scratch = audited("conditions", &source(old, ""), &source(new, ""));
    let later = |lines| {
        scratch
            .package(&source(lines, "dbg!();"))
            .run(&["audit", "out"])
    };
    later(new).assert_exit(0, "been edited");
    later((old.0, new.1)).assert_exit(3, "`Queue::push` has a line");
    later((new.0, old.1)).assert_exit(3, "a lost wake-up in `Queue::pop` is back");
}

#[test]
fn a_range_tells_of_a_lost_edit_beside_a_fixed_deadlock() {
    let source = |count: &str, tick: &str| {
        format!(
            "use std::sync::{{Mutex, atomic::{{AtomicU8, Ordering::SeqCst}}}};
            pub struct Depot {{ shelf: Mutex<Vec<u32>>, ticks: AtomicU8 }}
            impl Depot {{
                pub fn count(&self) -> usize {{ self.shelf.lock().unwrap().len() }}
                pub fn twice(&self) -> usize {{
                    let shelf = self.shelf.lock().unwrap();
                    shelf.len() + {count}
                }}
                pub fn tick(&self) {{
                    {tick}
                }}
            }}"
        )
    };
    let racy = "self.ticks.store(self.ticks.load(SeqCst) + 1, SeqCst);";
    let scratch = Scratch::new("watches-range");
    scratch.package(&source("self.count()", racy)).commit();
    let fixed = source("shelf.len()", "self.ticks.fetch_add(1, SeqCst);");
    scratch.package(&fixed).commit();
    one_command(&scratch, "HEAD", &[]).assert_exit(0, "ok (1 further change only watched)");
    scratch.package(&source("shelf.len()", racy)).commit();
    one_command(&scratch, "HEAD~2..HEAD", &[])
        .assert_exit(0, "not verified (1 bug without a verdict");
}

#[test]
fn a_condition_around_a_logged_call_of_a_callee_is_half_a_fix() {
    let source = |log: &str| {
        format!(
            "pub struct Shop {{ stock: std::sync::Mutex<Vec<u32>>, is_verbose: bool }}
            impl Shop {{
                fn len(&self) -> usize {{ self.stock.lock().unwrap().len() }}
                fn log(&self) {{ {log} }}
                pub fn add(&self) {{ let _stock = self.stock.lock().unwrap(); self.log(); }}
            }}"
        )
    };
    let log = "println!(\"{}\", self.len());";
    let scratch = Scratch::new("watches-logged");
    scratch.package(&source(log)).commit();
    scratch
        .package(&source(&format!("if self.is_verbose {{ {log} }}")))
        .commit();
    one_command(&scratch, "HEAD", &[]).assert_exit(3, "the fix is incomplete");
}

#[test]
fn a_fix_that_leads_one_caller_around_a_deadlock_is_not_verified() {
    let source = |count: &str, report: &str| {
        format!(
            "pub struct Depot {{ shelf: std::sync::Mutex<Vec<u32>>, cash: std::sync::Mutex<u32> }}
            impl Depot {{
                pub fn count(&self) -> usize {{ self.shelf.lock().unwrap().len() }}
                pub fn twice(&self) -> usize {{ let shelf = self.shelf.lock().unwrap(); shelf.len() + {count} }}
                pub fn pay(&self) {{ let _a = self.cash.lock(); let _b = self.cash.lock(); }}
                pub fn report(&self) {{ {report} }}
            }}"
        )
    };
    let scratch = Scratch::new("watches-avoided");
    scratch
        .package(&source("self.count()", "self.pay()"))
        .commit();
    scratch
        .package(&source("shelf.len()", "drop(self.cash.lock())"))
        .commit();
    one_command(&scratch, "HEAD", &[]).assert_exit(0, "not verified (1 bug without a verdict");
}
