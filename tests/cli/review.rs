//! Tests `check --since --format review`.

use crate::harness::{Run, Scratch, root};

const STREAM: &str = "use std::{sync::Mutex, thread::JoinHandle};
pub struct Stream { node: Option<u8>, monitor: Option<JoinHandle<()>> }
impl Stream {
    fn remove_node(&mut self) { self.node = None; }
    fn wait(&mut self) { self.monitor.take().unwrap().join().unwrap(); }
    pub fn reset(&mut self) { self.remove_node(); self.wait(); }
    pub fn delete(&mut self) { self.remove_node(); self.wait(); }
";
const WAITS: &str = "pub fn remap(&mut self) { self.remove_node(); self.wait(); }";
const HURRIES: &str = "pub fn remap(&mut self) { self.remove_node(); }";
const LOCKS: &str = "use std::sync::Mutex; pub struct S { a: Mutex<u8>, b: Mutex<u8> }\n";
const REVIEW: [&str; 5] = ["check", "--since", "HEAD", "--format", "review"];

fn stream(methods: &str) -> String {
    format!("{STREAM}{methods}\n}}\n")
}

fn review(name: &str, before: &str, after: &str) -> Run {
    let scratch = Scratch::new(&format!("review-{name}"));
    scratch.package(before).commit();
    scratch.package(after).run(&REVIEW)
}

/// Reviews a change beside an audit whose claim is about the function `fixed`.
fn audited_review(name: &str, fixed: &str, before: &str, after: &str) -> Run {
    let scratch = Scratch::new(&format!("review-{name}"));
    scratch
        .write("audit.toml", audit_of(fixed))
        .package(before)
        .commit();
    scratch.package(after).run(&REVIEW)
}

fn audit_of(function: &str) -> String {
    let check =
        format!("kind = 'lint-absent', lint = 'restart-before-join', within = '{function}'");
    format!("[target]\npath = '.'\n[[claim]]\nid = 'a'\ntitle = 'a'\ncheck = [{{ {check} }}]")
}

#[test]
fn siblings_are_compared_only_for_a_function_that_had_a_bug() {
    review("unaudited", &stream(""), &stream(HURRIES)).assert_exit(0, "**UNCHANGED**");
}

#[test]
fn a_changed_copy_of_read_data_is_no_write() {
    let source = "pub struct Shop { shelf: std::sync::RwLock<Vec<[usize; 4]>> }
    impl Shop {
        fn label(&self, tag: usize) -> [usize; 4] {
            let shelf = self.shelf.read().unwrap();
            let mut label = shelf[0];
            label[0] = tag;
            label
        }
        pub fn show(&self) { let n = self.shelf.read().unwrap().len(); self.label(0); }
    }";
    review("copy", source, &source.replace("label(0)", "label(n)")).assert_exit(0, "**UNCHANGED**");
}

#[test]
fn a_removed_wait_is_named_with_its_siblings_as_in_the_manual() {
    let page = std::fs::read_to_string(root().join("docs/check.md")).unwrap();
    let example = page
        .split("```")
        .find_map(|block| block.strip_prefix("markdown\n"));
    assert!(page.contains(&format!("-{WAITS}\n+{HURRIES}")));
    let run = audited_review("removed", "reset", &stream(WAITS), &stream(HURRIES));
    assert_eq!(run.assert_exit(0, "").out, example.unwrap());
}

#[test]
fn an_added_wait_names_the_sibling_that_lacks_it() {
    let with_other =
        |remap: &str| stream(&format!("{remap}\n{}", HURRIES.replace("remap", "shrink")));
    audited_review("added", "reset", &with_other(HURRIES), &with_other(WAITS))
        .assert_exit(0, "**READ CLOSELY**")
        .assert_exit(
            0,
            "have it (`src/lib.rs:6`, `src/lib.rs:7`); 1 lacks it (`src/lib.rs:9`)",
        );
}

#[test]
fn a_wait_that_moves_into_a_task_is_a_risk() {
    let detached = WAITS.replace("self.wait();", "std::thread::spawn(|| self.wait());");
    review("detached", &stream(WAITS), &stream(&detached)).assert_exit(0, "**READ CLOSELY**");
}

#[test]
fn a_new_place_needs_the_usual_step_unless_its_caller_has_it() {
    audited_review("new", "reset", &stream(""), &stream(HURRIES)).assert_exit(
        0,
        "`src/lib.rs:8`: `Stream::remap` now has `Stream::remove_node` without `Stream::wait`",
    );
    let with_caller = format!("{HURRIES} pub fn outer(&mut self) {{ self.remap(); self.wait(); }}");
    audited_review("caller", "reset", &stream(""), &stream(&with_caller))
        .assert_exit(0, "**CHANGED**");
}

#[test]
fn a_variant_in_a_plan_is_the_step_that_its_arm_takes() {
    let source = |last: &str| {
        stream(
            "pub fn take(&mut self, step: Step) { match step { Step::Remove => self.remove_node(), Step::Wait => self.wait() } }",
        ) + "pub enum Step { Remove, Wait }\n"
            + "pub fn shrink() -> Vec<Step> { vec![Step::Remove, Step::Wait] }\n"
            + &format!("pub fn grow(plan: &mut Vec<Step>) {{ plan.push(Step::Remove); {last} }}")
    };
    audited_review("plan", "shrink", &source("plan.push(Step::Wait);"), &source(""))
        .assert_exit(0, "no longer lists `Step::Wait` (`Stream::wait`). 1 other place with `Step::Remove` has it (`src/lib.rs:11`)");
}

#[test]
fn the_rename_of_a_callee_brings_no_warning() {
    let before = format!(
        "{LOCKS}impl S {{ fn get(&self) {{ drop(self.a.lock()); }}
        pub fn run(&self) {{ let _a = self.a.lock(); self.get(); }} }}"
    );
    let run = review("callee", &before, &before.replace("get", "look"));
    assert!(run.out.starts_with("**UNCHANGED**"), "{}", run.out);
}

#[test]
fn a_rename_a_test_and_other_line_endings_get_one_line() {
    let before = stream(HURRIES);
    let after = before
        .replace("remove_node", "unlink")
        .replace("wait", "settle")
        .replace('\n', "\r\n");
    let test = "#[test] fn t() { std::thread::spawn(|| ()).join().unwrap(); }";
    let run = review("ordinary", &before, &format!("\u{feff}{after}{test}"));
    assert_eq!(run.assert_exit(0, "**UNCHANGED**").out.lines().count(), 1);
}

#[test]
fn guards_and_lock_orders_are_compared() {
    let source = |body: &str| {
        format!(
            "{LOCKS}fn save() {{}}\npub fn one(s: &S) {{ let _a = s.a.lock(); save(); }}\npub fn two(s: &S) {{ {body} }}"
        )
    };
    let guarded = source("let _a = s.a.lock(); save();");
    audited_review("guard", "one", &guarded, &source("save();")).assert_exit(
        0,
        "no longer calls `save` while it holds `a`. 1 other place with `save` has it (`src/lib.rs:3`)",
    );
    review(
        "order",
        &guarded,
        &source("let _a = s.a.lock(); save(); let _b = s.b.lock();"),
    )
    .assert_exit(
        0,
        "`src/lib.rs:4`: `sample::two` now locks `S::b` while it holds `S::a`",
    );
}

#[test]
fn a_split_section_is_named_and_its_fix_is_no_risk() {
    let source = |body: &str| {
        format!(
            "{LOCKS}fn get(s: &S) -> u8 {{ *s.a.lock().unwrap() }}\npub fn add(s: &S) {{ {body} }}"
        )
    };
    let whole = source("*s.a.lock().unwrap() += 1;");
    let split = source("let next = get(s) + 1;\n*s.a.lock().unwrap() = next;");
    review("split", &whole, &split).assert_exit(
        0,
        "now reads `S::a` (line 3) and writes it (line 4) under two separate locks",
    );
    assert_eq!(
        review("merged", &split, &whole)
            .assert_exit(0, "**CHANGED**")
            .out
            .lines()
            .count(),
        1
    );
}

#[test]
fn a_warning_is_removed_by_a_fix_and_not_by_a_comment() {
    let buggy =
        format!("{LOCKS}pub fn f(s: &S) {{\nlet _a = s.a.lock();\nlet _b = s.a.lock();\n}}");
    let fixed = buggy.replace("let _b = s.a.lock();", "");
    review("brought", &fixed, &buggy).assert_exit(1, "**NEW WARNINGS**");
    review("fixed", &buggy, &fixed)
        .assert_exit(0, "**FEWER WARNINGS**")
        .assert_exit(0, "`src/lib.rs:4` (old): deny `reentrant-lock`");
    let allowed = buggy.replace(
        "let _a",
        "// interlock: allow(reentrant-lock): never called\nlet _a",
    );
    review("allowed", &buggy, &allowed)
        .assert_exit(0, "**CHANGED**: 1 warning no longer reported.");
}

#[test]
fn new_events_take_one_line_and_many_lost_ones_are_counted() {
    let source = |body: &str| {
        String::from_iter(
            (0..60).map(|idx| format!("pub fn f{idx}(to: &std::sync::Condvar) {{ {body} }}\n")),
        )
    };
    let (silent, waking) = (source(""), source("to.notify_one();"));
    assert_eq!(
        review("added-many", &silent, &waking).out.lines().count(),
        1
    );

    let run = review("lost-many", &waking, &silent);
    let n_left_out = 60 - run.out.matches("notify_one").count();
    run.assert_exit(0, &format!("And {n_left_out} more."));
    assert!((250..=285).contains(&run.out.split_whitespace().count()));
}

#[test]
fn a_short_review_spells_out_each_risk_of_a_function() {
    let source = |body: &str| format!("pub fn f(task: std::thread::JoinHandle<()>) {{ {body} }}");
    review(
        "each",
        &source("task.thread().unpark();\ntask.join().unwrap();"),
        &source(""),
    )
    .assert_exit(0, "no longer joins `task`")
    .assert_exit(0, "no longer calls `unpark`");
}

#[test]
fn broken_code_is_not_called_unchanged() {
    review("broken", &stream(""), &(stream("") + "fn f() { let = ; }"))
        .assert_exit(0, "**INCOMPLETE**");
}

#[test]
fn code_behind_a_feature_is_reviewed_if_it_is_in_scope() {
    let scratch = Scratch::new("review-feature");
    scratch.package("#[cfg(feature = \"x\")] pub mod stream;\npub fn f() {}");
    scratch.write(
        "Cargo.toml",
        scratch.read("Cargo.toml") + "[features]\nx = []\n",
    );
    scratch.write("src/stream.rs", stream(WAITS)).commit();
    scratch.write("src/stream.rs", stream(HURRIES));
    scratch
        .run(&REVIEW)
        .assert_exit(0, "`src/stream.rs:8` (old)");
    scratch
        .run(&[&REVIEW[..], &["src/lib.rs"]].concat())
        .assert_exit(0, "**UNCHANGED**");
}

#[test]
fn the_format_and_a_change_point_to_each_other() {
    let scratch = Scratch::new("review-hint");
    scratch.package(&stream("")).commit();
    scratch.run(&REVIEW[..3]).assert_exit(0, "--format review");
    scratch
        .run(&["check", "--format", "review"])
        .assert_exit(2, "--since");
}

#[test]
fn a_wait_for_the_engines_monitor_is_named_with_its_siblings() {
    const WAIT: &str = "stream.member().slot.stop().await;";

    // The files that define the wait and use it are enough, and the whole engine takes seconds.
    let scratch = Scratch::new("review-engine");
    let users = ["consumer/mod.rs", "engine/mod.rs", "stream/mod.rs"];
    for file in users
        .iter()
        .chain(&["lib.rs", "slot.rs", "member.rs", "engine/removal.rs"])
    {
        let text = std::fs::read(root().join("engine/src").join(file)).unwrap();
        scratch.write(&format!("src/{file}"), text);
    }
    scratch.write("audit.toml", audit_of("Engine::recreate"));
    scratch.package(&scratch.read("src/lib.rs")).commit();
    let text = scratch.read("src/engine/removal.rs");
    let line = 1 + text.lines().position(|own| own.contains(WAIT)).unwrap();

    let run = scratch
        .write("src/engine/removal.rs", text.replace(WAIT, ""))
        .run(&REVIEW);
    let place =
        format!("removal.rs:{line}` (old): `Engine::recreate` no longer calls `Slot::stop`");
    run.assert_exit(0, &place);
    for file in users {
        assert!(run.out.contains(&format!("`src/{file}:")), "{}", run.out);
    }
}

#[test]
fn code_that_could_not_be_read_before_is_not_new() {
    let source = format!(
        "{LOCKS}pub fn idle() {{}}\npub fn f(s: &S) {{ let _a = s.a.lock(); let _b = s.b.lock(); }}"
    );
    let run = review("repaired", &source.replace("_b =", "= ="), &source);
    assert!(
        !run.assert_exit(0, "**INCOMPLETE**")
            .out
            .contains("now locks")
    );
}

#[test]
fn a_gap_in_an_unchanged_file_is_not_part_of_the_change() {
    let source = "pub fn f() {}\nfn g() { let = ; }";
    review("old-gap", source, source).assert_exit(0, "**UNCHANGED**");
}

#[test]
fn the_first_line_leads_to_the_most_changed_function() {
    let source = |one: &str, two: &str| {
        format!(
            "pub struct S {{ a: std::sync::Condvar, b: std::sync::Condvar }}
            pub fn one(s: &S) {{ {one} }}
            pub fn two(s: &S) {{\n{two} }}"
        )
    };
    let after = source("s.a.notify_all();", "s.b.notify_one(); s.b.notify_all();");
    review("ranked", &source("", ""), &after).assert_exit(
        0,
        "is edited in `sample::two` (`src/lib.rs:4`), `sample::one` (`src/lib.rs:2`).",
    );
}

#[test]
fn a_step_does_not_lack_itself() {
    let after = stream("").replace(
        "{ self.monitor.take()",
        "{ self.remove_node(); self.monitor.take()",
    ) + "pub fn stop(stream: &mut Stream) { stream.wait(); }";
    let run = review("itself", &stream(""), &after);
    assert!(
        !run.assert_exit(0, "")
            .out
            .contains("without `Stream::wait`"),
        "{}",
        run.out
    );
}

#[test]
fn a_lost_join_is_named_unless_something_does_its_work() {
    let source = |end: &str| {
        format!(
            "use std::thread::{{JoinHandle, sleep, spawn}};
            pub fn run(early: bool) {{ let a = spawn(|| ()); let b = spawn(|| ());\n{end} }}"
        )
    };
    let (one, both) = (
        "a.join().unwrap();",
        "a.join().unwrap();\nb.join().unwrap();",
    );
    let branches = "if early { a.join().unwrap(); return; }\na.join().unwrap();";
    for (before, after, is_lost) in [
        (one, "sleep(Default::default());", true),
        (both, one, true),
        (branches, "if early { return; }\na.join().unwrap();", true),
        (branches, one, false),
        (both, "for it in [a, b] { it.join().unwrap(); }", false),
        (one, "Some(a).map(JoinHandle::join);", false),
    ] {
        let run = review("join", &source(before), &source(after));
        assert_eq!(
            run.out.contains("(old): `sample::run`"),
            is_lost,
            "{after}: {}",
            run.out
        );
    }
}

#[test]
fn another_instance_or_a_repeated_comparison_splits_no_section() {
    let source = |body: &str| format!("{LOCKS}pub fn add(s: &S, other: &S) {{ {body} }}");
    for after in [
        "let n = *other.a.lock().unwrap(); *s.a.lock().unwrap() += n;",
        "let n = *s.a.lock().unwrap(); let mut a = s.a.lock().unwrap(); if *a == n { *a = n + 1; }",
    ] {
        let run = review(
            "unsplit",
            &source("*s.a.lock().unwrap() += 1;"),
            &source(after),
        );
        assert_eq!(
            run.assert_exit(0, "CHANGED").out.lines().count(),
            1,
            "{}",
            run.out
        );
    }
}

#[test]
fn a_wake_up_that_another_helper_still_makes_is_not_lost() {
    let source = |flush: &str, call: &str| {
        format!(
            "pub struct S {{ room: std::sync::Condvar }}
            {flush}
            fn close(s: &S) {{ s.room.notify_all(); }}
            pub fn end(s: &S) {{ {call} close(s); }}"
        )
    };
    let before = source("fn flush(s: &S) { s.room.notify_all(); }", "flush(s);");
    review("helpers", &before, &source("", "")).assert_exit(0, "**CHANGED**");
}
