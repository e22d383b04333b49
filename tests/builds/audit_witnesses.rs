//! Tests of which bug a failing test is taken to show.

use super::audit_subject::one_command;
use super::harness::Scratch;

#[test]
fn a_test_gives_the_verdict_on_a_function_that_its_fix_renames() {
    let scratch = Scratch::with_warm_target("fix-renames");
    let source = |name: &str, count: &str| {
        format!(
            "#[derive(Default)]
pub struct Depot {{ shelf: std::sync::Mutex<Vec<u32>> }}
impl Depot {{
    pub fn count(&self) -> usize {{ self.shelf.lock().unwrap().len() }}
    fn {name}(&self) -> usize {{
        let shelf = self.shelf.lock().unwrap();
        shelf.len() + {count}
    }}
    pub fn report(&self) -> usize {{ self.{name}() }}
}}
#[test]
fn reports() {{ std::thread::spawn(|| Depot::default().report()).join().unwrap(); }}"
        )
    };
    scratch.package(&source("twice", "self.count()")).commit();
    scratch.package(&source("double", "shelf.len()")).commit();
    one_command(&scratch, "HEAD", &["--no-run"]).assert_exit(0, "1 bug without a verdict");
    one_command(&scratch, "HEAD", &["--test", "reports"]).assert_exit(0, "audit result: ok");
}

#[test]
fn the_test_of_a_race_gives_no_verdict_on_a_deadlock_of_the_same_function() {
    let source = |name: &str, count: &str, report: &str| {
        format!(
            "use std::sync::atomic::{{AtomicU8, Ordering::SeqCst}};
pub struct Shop {{ items: std::sync::Mutex<Vec<u8>>, sold: AtomicU8, hook: Box<dyn Fn(&Shop) + Sync> }}
impl Shop {{
    pub fn new() -> Shop {{ Shop {{ items: Vec::new().into(), sold: 0.into(), hook: Box::new(|shop| shop.report()) }} }}
    pub fn report(&self) {{ println!(\"{{:?}}\", self.items.lock().unwrap()) }}
    pub fn sell(&self, item: u8) {{ self.{name}(item) }}
    fn {name}(&self, item: u8) {{
        {count}
        let mut items = self.items.lock().unwrap();
        if item == 0 {{ {report} }}
        items.push(item);
    }}
}}
#[test]
fn two_sales() {{
    let shop = Shop::new();
    std::thread::scope(|scope| {{ scope.spawn(|| shop.sell(1)); shop.sell(2) }});
    assert_eq!(shop.sold.into_inner(), 2);
}}"
        )
    };
    let scratch = Scratch::with_warm_target("fix-two-bugs");
    let lost_update = "self.sold.store(self.sold.load(SeqCst) + 1, SeqCst);";
    for (name, open) in [
        ("record", "1 claim GUARDED"),
        ("note", "1 bug without a verdict"),
    ] {
        scratch
            .package(&source("record", lost_update, "self.report()"))
            .commit();
        let fix = source(name, "self.sold.fetch_add(1, SeqCst);", "(self.hook)(self)");
        scratch.package(&fix).commit();
        one_command(&scratch, "HEAD", &["--test", "two_sales"])
            .assert_exit(0, &format!("not verified ({open}"));
    }
}

#[test]
fn the_saved_schedule_of_another_bug_does_not_make_a_fix_incomplete() {
    let scratch = Scratch::with_warm_target("fix-other-schedule");
    let source = |count: &str| {
        format!(
            "use std::sync::atomic::{{AtomicU8, Ordering::SeqCst}};
#[derive(Default)]
pub struct Shop {{ items: std::sync::Mutex<Vec<u8>>, sold: AtomicU8 }}
impl Shop {{
    pub fn count(&self) -> usize {{ self.items.lock().unwrap().len() }}
    pub fn sell(&self, item: u8) {{
        self.sold.store(self.sold.load(SeqCst) + 1, SeqCst);
        let items = self.items.lock().unwrap();
        if item == 0 {{ dbg!({count}, items.capacity()); }}
    }}
}}
#[test]
fn two_sales() {{
    let shop = Shop::default();
    std::thread::scope(|scope| {{ scope.spawn(|| shop.sell(1)); shop.sell(2) }});
    assert_eq!(shop.sold.into_inner(), 2);
}}"
        )
    };
    scratch.package(&source("self.count()"));
    scratch
        .run(&["test", "--explore"])
        .assert_exit(1, "saved the failing schedules");
    scratch.commit();
    scratch.package(&source("items.len()")).commit();
    one_command(&scratch, "HEAD", &["--format=markdown"])
        .assert_exit(0, "not verified (1 test failed with the fix");
}

#[test]
fn a_fix_that_only_leads_its_test_around_the_deadlock_is_incomplete() {
    let source = |report: &str| {
        format!(
            "#[derive(Default)]
pub struct Depot {{ shelf: std::sync::Mutex<Vec<u32>> }}
impl Depot {{
    pub fn count(&self) -> usize {{ self.shelf.lock().unwrap().len() }}
    pub fn twice(&self) -> usize {{
        let shelf = self.shelf.lock().unwrap();
        shelf.len() + self.count()
    }}
    pub fn report(&self) -> usize {{ {report} }}
}}
#[test]
fn reports() {{ std::thread::spawn(|| Depot::default().report()).join().unwrap(); }}"
        )
    };
    let scratch = Scratch::with_warm_target("fix-bypass");
    scratch.package(&source("self.twice()")).commit();
    scratch.package(&source("2 * self.count()")).commit();
    one_command(
        &scratch,
        "HEAD",
        &["--test", "reports", "--format=markdown"],
    )
    .assert_exit(3, "incomplete")
    .assert_exit(
        3,
        "the call in `Depot::report` by which the test `reports` ran into it",
    );
}

#[test]
fn a_test_that_still_hangs_on_a_fault_makes_a_fix_incomplete() {
    let source = |on_error: &str| {
        format!(
            "use std::{{fs, io::{{self, Write}}, path::Path, thread::{{self, Thread}}}};
fn save(path: &Path, waiter: &Thread) -> io::Result<()> {{
    fs::write(path, b\"x\"){on_error}?;
    Ok(waiter.unpark())
}}
fn export(path: &Path, waiter: &Thread) -> io::Result<()> {{
    let mut file = fs::File::create(path){on_error}?;
    file.write_all(b\"x\")?;
    Ok(waiter.unpark())
}}
pub fn wait_for(is_export: bool) {{
    let (waiter, path) = (thread::current(), std::env::temp_dir().join(\"file\"));
    thread::spawn(move || _ = if is_export {{ export(&path, &waiter) }} else {{ save(&path, &waiter) }});
    thread::park();
}}
#[test] fn saves() {{ wait_for(false) }}
#[test] fn exports() {{ wait_for(true) }}"
        )
    };
    let scratch = Scratch::with_warm_target("fix-half-fault");
    scratch.package(&source("")).commit();
    scratch
        .package(&source(".inspect_err(|_| waiter.unpark())"))
        .commit();
    one_command(
        &scratch,
        "HEAD",
        &["--faults", "--test", "saves", "--test", "exports"],
    )
    .assert_exit(3, "the fix is incomplete");
}

#[test]
fn an_older_test_shows_the_race_that_a_verified_fix_leaves() {
    let source = |sell: &str, pay: &str| {
        format!(
            "use std::sync::atomic::{{AtomicU8, Ordering::SeqCst}};
#[derive(Default)]
pub struct Shop {{ pub sold: AtomicU8, pub cash: AtomicU8 }}
impl Shop {{
    pub fn sell(&self) {{
        {sell}
    }}
    pub fn pay(&self) {{
        {pay}
    }}
}}"
        )
    };
    let test = |call: &str, field: &str| {
        format!(
            "#[test] fn {call}s() {{
                let shop = sample::Shop::default();
                std::thread::scope(|scope| {{ scope.spawn(|| shop.{call}()); shop.{call}() }});
                assert_eq!(shop.{field}.into_inner(), 2);
            }}"
        )
    };
    let slow = "let cash = self.cash.load(SeqCst);\nprintln!(\"paid\");\nself.cash.store(cash + 1, SeqCst);";
    for (pay, code, result) in [
        (
            "self.cash.store(self.cash.load(SeqCst) + 1, SeqCst);",
            3,
            "REFUTED",
        ),
        (
            &slow.replace("paid", "pays"),
            0,
            "not verified (1 test failed with the fix",
        ),
        ("self.cash.fetch_add(1, SeqCst);", 0, "audit result: ok"),
    ] {
        let scratch = Scratch::with_warm_target("fix-older-race");
        scratch
            .package(&source(
                "self.sold.store(self.sold.load(SeqCst) + 1, SeqCst);",
                slow,
            ))
            .write("tests/pays.rs", test("pay", "cash"))
            .commit();
        scratch
            .package(&source("self.sold.fetch_add(1, SeqCst);", pay))
            .write("tests/sells.rs", test("sell", "sold"));
        std::fs::rename(
            scratch.0.join("tests/pays.rs"),
            scratch.0.join("tests/moved.rs"),
        )
        .unwrap();
        scratch.commit();
        one_command(&scratch, "HEAD", &[]).assert_exit(code, result);
    }
}

#[test]
fn an_older_test_is_tried_if_only_contention_leads_it_to_the_fix() {
    let source = |reload: &str| {
        format!(
            "use std::sync::atomic::{{AtomicU8, Ordering::SeqCst}};
pub fn pay(cash: &AtomicU8) {{
    let seen = cash.load(SeqCst);
    if cash.compare_exchange(seen, seen + 1, SeqCst, SeqCst).is_err() {{ pay_late(cash, seen) }}
}}
fn pay_late(cash: &AtomicU8, seen: u8) {{
    {reload}
    cash.store(seen + 1, SeqCst);
}}"
        )
    };
    let test = |n_threads: u8| {
        format!(
            "#[test] fn by_{n_threads}() {{
                let cash = 0.into();
                std::thread::scope(|scope| for _ in 0..{n_threads} {{ scope.spawn(|| sample::pay(&cash)); }});
                assert_eq!(cash.into_inner(), {n_threads});
            }}"
        )
    };
    let scratch = Scratch::with_warm_target("fix-contended");
    scratch
        .package(&source(""))
        .write(
            "tests/old.rs",
            format!(
                "macro_rules! declare {{ () => {{ {} }} }} declare!();",
                test(3)
            ),
        )
        .commit();
    let fix = source("let seen = seen.max(cash.load(SeqCst));");
    scratch
        .package(&fix)
        .write("tests/new.rs", test(2))
        .commit();
    one_command(&scratch, "HEAD", &[]).assert_exit(3, "the fix is incomplete");
}

#[test]
fn the_last_line_names_the_older_tests_that_fail_on_one_thread_or_are_not_tried() {
    let source = |count: &str| {
        format!(
            "pub fn count(shelf: &std::sync::Mutex<Vec<u8>>, is_exact: bool) -> usize {{
    let items = shelf.lock().unwrap();
    if is_exact {{ {count} }} else {{ items.capacity() }}
}}"
        )
    };
    let call = "sample::count(&vec![1].into(), false)";
    let smoke = |number| {
        format!(
            "#[test] fn smoke_{number}() {{ std::thread::spawn(|| {call}).join().unwrap(); }}\n"
        )
    };
    let tests = String::from_iter((0..6).map(smoke))
        + &format!("#[test] fn counts() {{ assert_eq!({call}, 1) }}");
    let scratch = Scratch::with_warm_target("fix-many-older");
    scratch
        .package(&source("shelf.lock().unwrap().len()"))
        .write("tests/old.rs", tests)
        .commit();
    scratch
        .package(&source("items.len()").replace("capacity()", "capacity() + 1"))
        .commit();
    one_command(&scratch, "HEAD", &[])
        .assert_exit(0, "not verified (1 test failed with the fix")
        .assert_exit(0, "2 older tests not tried");
}

#[test]
fn an_older_test_shows_that_a_larger_constant_is_no_fix() {
    let source = |capacity: u8| {
        format!(
            "const CAPACITY: usize = {capacity};
pub fn fill(n_items: u8) {{
    let (sender, _receiver) = std::sync::mpsc::sync_channel(CAPACITY);
    (0..n_items).for_each(|item| sender.send(item).unwrap());
}}"
        )
    };
    let test = |n_items: u8| {
        format!(
            "#[test] fn by_{n_items}() {{ std::thread::spawn(|| sample::fill({n_items})).join().unwrap() }}"
        )
    };
    let scratch = Scratch::with_warm_target("fix-constant");
    scratch
        .package(&source(1))
        .write("tests/old.rs", test(3))
        .commit();
    scratch
        .package(&source(2))
        .write("tests/new.rs", test(2))
        .commit();
    one_command(&scratch, "HEAD", &[]).assert_exit(0, "not verified (1 test failed with the fix");
}
