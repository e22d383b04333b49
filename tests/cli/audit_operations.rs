//! Tests of the old operations of a fix that return in other words.

use super::audit_returns::audited;

/// Returns a type whose method `name` has this body.
fn till(name: &str, body: &str, rest: &str) -> String {
    format!(
        "use std::sync::atomic::{{fence, AtomicU64, Ordering, Ordering::*}};
        use std::sync::{{Condvar, Mutex}};
        pub struct Till {{ sold: AtomicU64, open: Mutex<u64>, closed: Condvar }}
        impl Till {{
            pub fn {name}(&self, n: u64) -> u64 {{
                {body}
            }}
            pub fn wait(&self) {{ drop(self.closed.wait_while(self.open.lock().unwrap(), |open| *open > 0)); }}
            pub fn peek(&self) -> u64 {{ self.sold.load(Relaxed) }}
            {rest}
        }}"
    )
}

#[test]
fn a_weaker_ordering_may_not_return_in_other_words() {
    let read = |ordering: &str| {
        format!("if self.sold.load(Ordering::{ordering}) > 0 {{\nreturn n;\n}}\n0")
    };
    let [before, after] = ["Relaxed", "Acquire"].map(|it| till("read", &read(it), ""));
    let scratch = audited("ordering", &before, &after);
    let later = |name: &str, body: &str| {
        scratch
            .package(&till(name, body, ""))
            .run(&["audit", "out"])
    };

    let back = "`Till::sold` gets `load Relaxed` again";
    later("read", "u64::from(self.sold.load(Relaxed) != 0) * n").assert_exit(3, back);
    later("read", "self.peek().min(n)").assert_exit(3, back);
    later("get", "self.sold.load(Relaxed).min(n)").assert_exit(3, back);
    for unfit in [
        "let seen = self.peek(); fence(Release); seen",
        "fence(Acquire); self.peek()",
    ] {
        later("read", unfit).assert_exit(3, back);
    }
    for harmless in [
        "self.sold.load(SeqCst).min(n)",
        "self.peek() + self.sold.load(Acquire).min(n)",
        "if self.sold.load(Ordering::Relaxed) > 0 {\nfence(Acquire);\nreturn n;\n}\n0",
    ] {
        later("read", harmless).assert_exit(0, "has been edited");
    }
    later("get", "self.peek() + self.sold.load(SeqCst).min(n)").assert_exit(0, "not verified");
}

#[test]
fn a_lost_update_may_not_return_in_other_words_but_its_load_may() {
    let load = "let seen = self.sold.load(Ordering::SeqCst);";
    let [before, after] = [
        &format!("{load}\nself.sold.store(seen + n, Ordering::SeqCst);\nn"),
        "self.sold.fetch_add(n, Ordering::SeqCst);\nn",
    ]
    .map(|body| till("sell", body, ""));
    let scratch = audited("lost-update", &before, &after);
    let later = |body: &str| {
        scratch
            .package(&till("sell", body, ""))
            .run(&["audit", "out"])
    };

    later("self.sold.store(self.peek() + n, Release);\n0")
        .assert_exit(3, "gets `load` and `store` again");
    later(&format!("{load}\nself.sold.swap(seen + n, SeqCst)"))
        .assert_exit(3, "a line from before");
    for harmless in [
        &format!("{load}\nif seen > 9 {{ return 0; }}\nself.sold.fetch_add(n, AcqRel)"),
        "let _open = self.open.lock();\nself.sold.store(self.peek() + n, Release);\n0",
    ] {
        later(harmless).assert_exit(0, "has been edited");
    }
    let exchange =
        "if self.sold.compare_exchange(seen, seen + n, SeqCst, SeqCst).is_ok() { return n; }";
    later(&format!("loop {{\n{load}\n{exchange}\n}}")).assert_exit(0, "has been edited");
    let renamed = till(
        "add",
        &format!("loop {{\nlet seen = self.sold.load(Acquire);\n{exchange}\n}}"),
        "",
    );
    (scratch.package(&renamed).run(&["audit", "out"])).assert_exit(0, "not verified");
    let reads = "static PRICES: std::sync::RwLock<u64> = std::sync::RwLock::new(1);\nlet price = PRICES.read().unwrap();";
    later(&format!(
        "{reads}\nself.sold.store(self.peek() + *price, Release);\n0"
    ))
    .assert_exit(3, "again");
}

#[test]
fn an_added_wake_up_may_move_but_not_go() {
    let close = |more: &str| format!("*self.open.lock().unwrap() = 0;\n{more}\nn");
    let [before, after] = ["", "self.closed.notify_all();"].map(|it| till("close", &close(it), ""));
    let scratch = audited("added-wake-up", &before, &after);
    let later = |source: String| scratch.package(&source).run(&["audit", "out"]);

    let replaced = close("self.peek();");
    later(till("close", &replaced, "")).assert_exit(3, "`notify_all` on `Till::closed`");
    let elsewhere = "pub fn end(&self) { self.closed.notify_all(); }";
    let remarked = close("self.peek(); // It is closed by now.");
    later(till("close", &remarked, elsewhere)).assert_exit(3, "gone again");
    let guard = "struct Wake<'a>(&'a Till); impl Drop for Wake<'_> { fn drop(&mut self) { self.0.closed.notify_all(); } }";
    let on_drop = till(
        "close",
        &format!("let _wake = Wake(self);\n{}", close("")),
        "",
    ) + guard;
    later(on_drop).assert_exit(0, "has been edited");
    let in_loop = close("for each in [&self.closed] { each.notify_all(); }");
    later(till("close", &in_loop, "")).assert_exit(0, "has been edited");
    let caller = "pub fn end(&self) { self.close(0); self.closed.notify_all(); }";
    later(till("close", &replaced, caller)).assert_exit(0, "has been edited");
    later(till("close", &replaced, caller).replace("closed", "ended"))
        .assert_exit(0, "has been edited");
}

#[test]
fn the_exchanges_and_fences_of_the_fix_itself_excuse_no_old_line() {
    let exchange = |from: u8, to: u8| {
        format!("self.sold.compare_exchange({from}, {to}, SeqCst, SeqCst).ok();")
    };
    let (swap, store) = ("self.sold.swap(1, SeqCst);", "self.sold.store(0, SeqCst);");
    let (relaxed, release) = (
        "self.sold.store(n, Relaxed);",
        "self.sold.store(n, Release);",
    );
    let cases = [
        [
            [swap, store],
            [&exchange(0, 1), &exchange(1, 0)],
            [&exchange(0, 1), store],
        ],
        [
            ["", relaxed],
            ["fence(Release);", release],
            ["fence(Release);", relaxed],
        ],
    ];
    for (idx, case) in cases.iter().enumerate() {
        let [before, after, later] =
            case.map(|[first, last]| till("run", &format!("{first}\nself.wait();\n{last}\nn"), ""));
        let scratch = audited(&format!("own-cure-{idx}"), &before, &after);
        (scratch.package(&later).run(&["audit", "out"])).assert_exit(3, "from before the fix");
    }
}

#[test]
fn a_read_that_a_fix_has_removed_may_come_back_for_another_reason() {
    let take = "self.sold.fetch_add(n, SeqCst) + n";
    let before = till(
        "take",
        "self.sold.fetch_add(n, SeqCst);\nself.sold.load(SeqCst)",
        "",
    );
    let scratch = audited("harmless-read", &before, &till("take", take, ""));
    let later = till(
        "take",
        &format!("assert!(self.sold.load(Relaxed) < 9);\n{take}"),
        "",
    );
    (scratch.package(&later).run(&["audit", "out"])).assert_exit(0, "has been edited");
}

#[test]
fn an_added_wake_up_may_become_one_of_the_kind_that_a_callee_has() {
    let helper = "fn nudge(&self) { self.closed.notify_one(); }";
    let close = |more: &str| {
        till(
            "close",
            &format!("if n > 0 {{ self.nudge(); }}\n{more}\nn"),
            helper,
        )
    };
    let scratch = audited(
        "other-wake-up",
        &close(""),
        &close("self.closed.notify_all();"),
    );
    let later = close("self.closed.notify_one();");
    (scratch.package(&later).run(&["audit", "out"])).assert_exit(0, "has been edited");
}

#[test]
fn a_blocking_send_may_return_in_a_thread_of_its_own() {
    let source = |body: &str| {
        format!(
            "pub struct Log {{ lines: std::sync::mpsc::SyncSender<u8> }}
            impl Log {{
                pub fn add(&'static self, n: u8) {{
                    {body}
                }}
            }}"
        )
    };
    let [before, after] =
        ["send", "try_send"].map(|it| source(&format!("self.lines.{it}(n).ok();")));
    let scratch = audited("spawned-send", &before, &after);
    let later = |body: &str| scratch.package(&source(body)).run(&["audit", "out"]);
    later("drop(self.lines.send(n + 1));").assert_exit(3, "gets `send` again");
    let locked = |send: &str| {
        format!(
            "static LOCK: std::sync::Mutex<()> = std::sync::Mutex::new(());\nlet held = LOCK.lock();\n{send}"
        )
    };
    let [before, after] =
        ["send", "try_send"].map(|it| source(&locked(&format!("self.lines.{it}(n).ok();"))));
    let under_lock = audited("locked-send", &before, &after);
    under_lock.package(&source(&locked(
        "drop(held);\ndrop(self.lines.send(n + 1));",
    )));
    under_lock
        .run(&["audit", "out"])
        .assert_exit(0, "has been edited");
    later("std::thread::spawn(move || self.lines.send(n + 1));").assert_exit(0, "has been edited");
}

#[test]
fn a_bug_that_vanishes_with_its_function_stands_in_the_result() {
    let source = |name: &str, is_fixed: bool| {
        let count = |own: &str| {
            if is_fixed {
                own.to_owned()
            } else {
                "self.count()".to_owned()
            }
        };
        format!(
            "pub struct Depot {{ shelf: std::sync::Mutex<Vec<u32>> }}
            impl Depot {{
                pub fn count(&self) -> usize {{ self.shelf.lock().unwrap().len() }}
                pub fn {name}(&self) -> usize {{ let all = self.shelf.lock().unwrap(); {} }}
                pub fn last(&self) -> usize {{ let all = self.shelf.lock().unwrap(); {} }}
            }}",
            count("all.len()"),
            count("all.len() - 1")
        )
    };
    let scratch = audited("vanished", &source("size", false), &source("length", true));
    let audit = || scratch.run(&["audit", "out"]);
    audit()
        .assert_exit(0, "not verified (1 bug without a verdict)")
        .assert_exit(0, "but not every bug has a verdict")
        .assert_exit(0, "Depot::size` is no longer found");

    let manifest = scratch.read("out/audit.toml");
    let (head, rest) = manifest.split_once("unsettled_bugs = [").unwrap();
    scratch.write(
        "out/audit.toml",
        head.to_owned() + rest.split_once("]\n").unwrap().1,
    );
    audit().assert_exit(0, "audit result: ok\n");
}

#[test]
fn an_audit_is_not_ok_once_an_unclaimed_part_of_the_fix_has_changed() {
    let source = |count: &str, wake: &str| {
        let rest = format!(
            "pub fn get(&self) -> u64 {{ *self.open.lock().unwrap() }}
            pub fn twice(&self) -> u64 {{ let open = self.open.lock().unwrap(); *open + {count} }}"
        );
        till("close", &format!("{wake}\nn"), &rest)
    };
    let after = source("*open", "self.closed.notify_all();");
    let scratch = audited("unclaimed-part", &source("self.get()", ""), &after);
    let later = |source: &str| scratch.package(source).run(&["audit", "out"]);
    later(&after).assert_exit(0, "audit result: ok (1 further change only watched)");
    later(&after.replace("notify_all", "notify_one"))
        .assert_exit(0, "not verified (1 watched function changed since the fix)");
}

#[test]
fn a_guarded_fix_is_led_to_a_test() {
    let [before, after] = [
        "let seen = *self.open.lock().unwrap();\n*self.open.lock().unwrap() = seen + n;\nn",
        "*self.open.lock().unwrap() += n;\nn",
    ]
    .map(|body| till("sell", body, ""));
    let report = audited("guarded-lead", &before, &after).read("out/report.md");
    assert!(
        report.contains("GUARDED") && report.contains("--test fix_holds"),
        "{report}"
    );
}

#[test]
fn the_old_operations_may_not_return_in_the_helper_of_the_fix() {
    let helper = |body: &str| {
        till(
            "sell",
            "self.count();\nn",
            &format!("fn count(&self) {{\n{body}\n}}"),
        )
    };
    let lost_update = "self.sold.store(self.sold.load(SeqCst) + 1, SeqCst);";
    let (add, wake) = (
        "self.sold.fetch_add(1, SeqCst);",
        "self.closed.notify_all();",
    );
    let before = till("sell", &format!("{lost_update}\nn"), "");
    let scratch = audited("own-helper", &before, &helper(&format!("{add}\n{wake}")));
    let later = |body: String| scratch.package(&helper(&body)).run(&["audit", "out"]);
    later(format!("{wake}\n{add}")).assert_exit(0, "has been edited");
    later(format!("{lost_update}\n{wake}")).assert_exit(3, "gets `load` and `store` again");
    later(format!("{add}\nself.peek();")).assert_exit(3, "gone again");
}

#[test]
fn the_proof_of_another_bug_does_not_excuse_a_lost_signal() {
    let get = "pub fn get(&self) -> u64 { *self.open.lock().unwrap() }";
    let source = |count: &str, wake: &str| {
        till(
            "twice",
            &format!("let open = self.open.lock().unwrap();\nlet sum = n + {count};\n{wake}\nsum"),
            get,
        )
    };
    let scratch = audited(
        "two-fixes",
        &source("self.get()", ""),
        &source("*open", "self.closed.notify_one();"),
    );
    scratch.package(&source("*open", ""));
    scratch
        .run(&["audit", "out"])
        .assert_exit(3, "watched-edits");
}

#[test]
fn an_old_wait_may_return_in_a_loop() {
    let wait = "open = self.closed.wait(open).unwrap();";
    let source = |body: &str| {
        till(
            "take",
            &format!("let mut open = self.open.lock().unwrap();\n{body}\n*open"),
            "",
        )
    };
    let after = source("open = self.closed.wait_while(open, |open| *open < n).unwrap();");
    let scratch = audited(
        "wait-loop",
        &source(&format!("if *open < n {{\n{wait}\n}}")),
        &after,
    );
    scratch.package(&source(&format!("while *open < n {{\n{wait}\n}}")));
    scratch
        .run(&["audit", "out"])
        .assert_exit(0, "audit result");
}

#[test]
fn an_added_lock_may_move_or_give_way_to_another_but_not_go() {
    let lock = "let _one_at_a_time = self.open.lock().unwrap();";
    let sell = |lock: &str, amount: &str, rest: &str| {
        let body = format!("{lock}\nself.sold.store(self.peek() + {amount}, SeqCst);\nn");
        till("sell", &body, rest)
    };
    let scratch = audited("added-lock", &sell("", "n", ""), &sell(lock, "n", ""));
    let later = |source: String| scratch.package(&source).run(&["audit", "out"]);

    later(sell("let twice = 2 * n;", "twice", "")).assert_exit(3, "`lock` on `Till::open`");
    let caller = format!("pub fn sell_one(&self) {{ {lock} self.sell(1); }}");
    later(sell("let twice = 2 * n;", "twice", &caller)).assert_exit(0, "has been edited");
    let other = "static SALES: Mutex<()> = Mutex::new(());\nlet _sale = SALES.lock().unwrap();";
    later(sell(other, "n", "")).assert_exit(0, "has been edited");
    later(sell("", "2 * n", "").replace("sell(&self", "sell(&mut self"))
        .assert_exit(0, "has been edited");
}

#[test]
fn an_added_wake_up_may_give_way_to_one_on_another_object() {
    let close = |more: &str| {
        till(
            "close",
            &format!("*self.open.lock().unwrap() = 0;\n{more}\nn"),
            "",
        )
    };
    let scratch = audited(
        "split-signal",
        &close(""),
        &close("self.closed.notify_all();"),
    );
    let other = close("EMPTY.notify_all();") + "static EMPTY: Condvar = Condvar::new();";
    (scratch.package(&other).run(&["audit", "out"])).assert_exit(3, "gone again");
    let waiter = "drop(EMPTY.wait_while(self.open.lock().unwrap(), |open| *open > 0)); self.closed.notify_one(); }";
    let moved = other.replace(
        "drop(self.closed.wait_while(self.open.lock().unwrap(), |open| *open > 0)); }",
        waiter,
    );
    (scratch.package(&moved).run(&["audit", "out"])).assert_exit(0, "has been edited");
}

#[test]
fn a_store_alone_is_not_the_lost_update_of_a_renamed_function() {
    let [before, after] = [
        "self.sold.store(self.sold.load(SeqCst) + n, SeqCst);\nn",
        "self.sold.fetch_add(n, SeqCst)",
    ]
    .map(|body| till("sell", body, ""));
    let scratch = audited("reset", &before, &after);
    let capped = "self.sold.fetch_update(SeqCst, SeqCst, |sold| sold.checked_add(n)).unwrap_or(0)";
    scratch.package(&till(
        "add",
        capped,
        "pub fn reset(&self) { self.sold.store(0, Release); }",
    ));
    (scratch.run(&["audit", "out"])).assert_exit(0, "not verified");
    let setter = "fn set(&self, n: u64) { self.sold.store(n, Release); }";
    scratch.package(&till("add", "self.set(self.peek() + n);\nn", setter));
    (scratch.run(&["audit", "out"])).assert_exit(3, "gets `load` and `store` again");
}

#[test]
fn a_verified_function_that_has_lost_an_added_signal_is_not_ok() {
    let source = |count: &str, call: &str, rest: &str| {
        let body = format!("let open = self.open.lock().unwrap();\n{call}\nn + {count}");
        let get = "pub fn get(&self) -> u64 { *self.open.lock().unwrap() }";
        till("twice", &body, &format!("{get}\n{rest}"))
    };
    let fixed = |rest: &str| source("*open", "self.wake();", rest);
    let after = fixed("fn wake(&self) { self.closed.notify_all(); }");
    let scratch = audited("lost-addition", &source("self.get()", "", ""), &after);
    let later = |source: &str| scratch.package(source).run(&["audit", "out"]);
    later(&after).assert_exit(0, "audit result: ok\n");
    let in_one_caller =
        "fn wake(&self) {}\npub fn end(&self) { self.twice(0); self.closed.notify_all(); }";
    later(&fixed(in_one_caller)).assert_exit(0, "not verified (1 watched");
}
