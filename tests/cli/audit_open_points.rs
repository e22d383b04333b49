//! Tests that an audit is not `ok` about what it could not see.

use super::audit_subject::one_command;
use super::harness::Scratch;

const LOCK: &str = "let mut shelf = self.shelf.lock().unwrap();";
const OLD: &str = "if !self.is_full() {";
const NEW: &str = "if shelf.len() < 100 {";

fn depot(lock: &str, condition: &str) -> String {
    format!(
        "pub struct Depot {{ shelf: std::sync::Mutex<Vec<u32>>, spare: std::sync::Mutex<Vec<u32>> }}
        impl Depot {{
            pub fn restock(&self) {{
                {lock}
                {condition}
                    println!();
                }}
            }}
            pub fn is_full(&self) -> bool {{ self.shelf.lock().unwrap().len() >= 100 }}
        }}"
    )
}

fn with_bug(name: &str) -> Scratch {
    let scratch = Scratch::new(&format!("open-points-{name}"));
    scratch.package(&depot(LOCK, OLD)).commit();
    scratch
}

#[test]
fn a_lock_that_is_taken_through_an_array_is_not_proven_free() {
    let scratch = with_bug("array");
    let through_array =
        "let all: Vec<_> = [&self.shelf].iter().map(|it| it.lock().unwrap()).collect();";
    scratch.package(&depot(through_array, OLD)).commit();
    one_command(&scratch, "HEAD", &[]).assert_exit(4, "the fix could not be verified");
}

#[test]
fn a_claimed_line_may_return_only_while_the_claim_has_no_new_doubt() {
    let scratch = with_bug("claimed-line");
    scratch.package(&depot(LOCK, NEW)).commit();
    one_command(&scratch, "HEAD", &["--out", "out"]).assert_exit(0, "audit result: ok");
    let later = |lock: &str| scratch.package(&depot(lock, OLD)).run(&["audit", "out"]);

    later(&format!("{LOCK} drop(shelf);")).assert_exit(0, "has been edited");
    let hidden = "let [shelf, spare] = [&self.shelf, &self.spare].map(|it| it.lock().unwrap());";
    later(hidden).assert_exit(3, "a line from before the fix again");
}

#[test]
fn a_range_says_that_a_shallow_clone_lacks_a_part_of_it() {
    let scratch = with_bug("shallow");
    let git = |words: &str| scratch.git(&Vec::from_iter(words.split(' ')));
    git("tag start");
    git("checkout -q -b side");
    for number in 0..4 {
        scratch.write("notes.md", number.to_string()).commit();
    }
    git("checkout -q -");
    scratch.package(&depot(LOCK, NEW)).commit();
    git("merge -q --no-ff side -m merge");
    one_command(&scratch, "start..HEAD", &[]).assert_exit(0, "audit result: ok");

    scratch.write(
        ".git/shallow",
        format!("{}\n", git("rev-parse side~3").trim()),
    );
    one_command(&scratch, "start..HEAD", &[]).assert_exit(0, "audit result: ok");

    let end = git("rev-parse side~1");
    scratch.write(".git/shallow", format!("{}\n", end.trim()));
    one_command(&scratch, "start..HEAD", &[])
        .assert_exit(0, "not verified (1 commit not read singly)")
        .assert_exit(0, "git fetch --unshallow");
}

#[test]
fn a_cycle_that_one_of_its_functions_only_hides_is_not_verified_in_the_other() {
    let bank = |locks: &str| {
        format!(
            "pub struct Bank {{ accounts: std::sync::Mutex<Vec<u32>>, log: std::sync::Mutex<Vec<u32>> }}
            impl Bank {{
                pub fn pay(&self, n: u32) {{
                    let mut accounts = self.accounts.lock().unwrap();
                    accounts.push(n);
                    self.log.lock().unwrap().push(n);
                }}
                pub fn report(&self) -> usize {{
                    {locks}
                    log.len() + accounts.len()
                }}
            }}"
        )
    };
    let scratch = Scratch::new("open-points-cycle");
    let singly =
        "let log = self.log.lock().unwrap();\nlet accounts = self.accounts.lock().unwrap();";
    scratch.package(&bank(singly)).commit();
    let hidden = "let [log, accounts] = [&self.log, &self.accounts].map(|it| it.lock().unwrap());";
    scratch.package(&bank(hidden)).commit();
    one_command(&scratch, "HEAD", &[])
        .assert_exit(4, "the fix could not be verified")
        .assert_exit(4, "the change may only hide it");

    scratch
        .package(&bank(hidden).replace("report", "summary"))
        .commit();
    let run = one_command(&scratch, "HEAD~2..HEAD", &[]);
    assert!(
        run.out
            .contains("`sample::Bank::report` is no longer found")
            && !run.out.contains("VERIFIED"),
        "{}",
        run.out
    );

    scratch.package(&bank(singly)).commit();
    let ordered =
        "let accounts = self.accounts.lock().unwrap();\nlet log = self.log.lock().unwrap();";
    scratch
        .package(&bank(ordered).replace("pay", "deposit"))
        .commit();
    one_command(&scratch, "HEAD", &[]).assert_exit(0, "audit result: ok\n");
}

#[test]
fn a_range_judges_a_function_that_it_renames_and_then_fixes() {
    let scratch = with_bug("renamed-first");
    for condition in [OLD, NEW] {
        scratch
            .package(&depot(LOCK, condition).replace("restock", "refill"))
            .commit();
    }
    one_command(&scratch, "HEAD~2..HEAD", &[]).assert_exit(0, "audit result: ok\n");
}

#[test]
fn a_destructor_that_only_drops_the_handle_does_not_fix_a_leaked_task() {
    let source = |in_drop: Option<&str>| {
        let destructor =
            in_drop.map(|body| format!("impl Drop for Pump {{ fn drop(&mut self) {{ {body} }} }}"));
        format!(
            "pub struct Pump {{ task: Option<tokio::task::JoinHandle<()>> }}
            async fn beat() {{}}
            impl Pump {{
                pub fn new() -> Pump {{
                    let task = tokio::spawn(async {{ loop {{ beat().await }} }});
                    Pump {{ task: Some(task) }}
                }}
                pub fn abort(&self) {{ if let Some(task) = &self.task {{ task.abort() }} }}
            }}
            {}",
            destructor.unwrap_or_default()
        )
    };
    let bare = (source(None).replace(
        "Option<tokio::task::JoinHandle<()>>",
        "tokio::task::JoinHandle<()>",
    ))
    .replace("task: Some(task)", "task")
    .replace(
        "if let Some(task) = &self.task { task.abort() }",
        "self.task.abort()",
    );
    let scratch = Scratch::new("open-points-destructor");
    for (body, is_fix) in [
        (
            "if let Some(task) = self.task.take() { task.abort() }",
            true,
        ),
        ("if let Some(task) = self.task.take() { drop(task) }", false),
        ("self.task.take();", false),
        ("self.task = None;", false),
    ] {
        scratch.package(&bare).commit();
        scratch.package(&source(Some(body))).commit();
        let run = one_command(&scratch, "HEAD", &[]);
        assert_eq!(run.out.contains("GUARDED"), is_fix, "{body}: {}", run.out);
        assert!(!run.out.contains("VERIFIED"), "{body}: {}", run.out);
    }
}

#[test]
fn a_comparison_of_two_objects_does_not_prove_their_order() {
    let bank = |fee: &str| {
        format!(
            "pub struct Account {{ pub id: u32, pub balance: std::sync::Mutex<i64> }}
            pub fn transfer(from: &Account, to: &Account, n: i64) {{
                let fee = {fee};
                let mut source = from.balance.lock().unwrap();
                let mut target = to.balance.lock().unwrap();
                *source -= n + fee;
                *target += n;
            }}
            pub fn swap(one: &Account, other: &Account) {{ transfer(one, other, 1); transfer(other, one, 1) }}"
        )
    };
    let scratch = Scratch::new("open-points-comparison");
    scratch.package(&bank("0")).commit();
    scratch
        .package(&bank("i64::from(from.id > to.id)"))
        .commit();
    let run = one_command(&scratch, "HEAD", &[]);
    run.assert_exit(0, "not verified (1 claim GUARDED")
        .assert_exit(0, "are held at once");
}

#[test]
fn a_deadlock_that_moves_to_another_lock_is_not_ok() {
    let scratch = with_bug("other-lock");
    let moved = "let spare = self.spare.lock().unwrap();";
    let source = depot(
        &format!("{LOCK}\n{moved}"),
        "if shelf.len() < spare.len() {",
    );
    let sort = "pub fn sort(&self) { let _spare = self.spare.lock(); let _shelf = self.shelf.lock(); }\npub fn is_full";
    scratch
        .package(&source.replace("pub fn is_full", sort))
        .commit();
    one_command(&scratch, "HEAD", &["--out", "out"])
        .assert_exit(0, "brings another deadlock there");
    scratch
        .run(&["audit", "out"])
        .assert_exit(0, "not verified");
}

#[test]
fn a_use_of_the_lock_behind_another_platform_stands_in_the_result() {
    let scratch = Scratch::new("open-points-platform");
    let other = "#[cfg(target_os = \"haiku\")]\npub fn clear(&self) { let _shelf = self.shelf.lock(); self.is_full(); }\npub fn is_full";
    for condition in [OLD, NEW] {
        scratch
            .package(&depot(LOCK, condition).replace("pub fn is_full", other))
            .commit();
    }
    one_command(&scratch, "HEAD", &[])
        .assert_exit(0, "`shelf` is also used at src/lib.rs:10")
        .assert_exit(0, "not verified");
}

#[test]
fn a_range_that_takes_back_the_fix_of_a_race_is_not_ok() {
    let source = |condition: &str, count: &str| {
        depot(LOCK, condition)
            + &format!(
                "\nuse std::sync::atomic::{{AtomicU8, Ordering::SeqCst}};\npub fn sell(sold: &AtomicU8) {{\n{count}\n}}"
            )
    };
    let racy = "sold.store(sold.load(SeqCst) + 1, SeqCst);";
    let scratch = Scratch::new("open-points-taken-back");
    for (condition, count) in [
        (OLD, racy),
        (NEW, racy),
        (NEW, "sold.fetch_add(1, SeqCst);"),
        (NEW, racy),
    ] {
        scratch.package(&source(condition, count)).commit();
    }
    one_command(&scratch, "HEAD~3..HEAD~", &[]).assert_exit(0, "audit result: ok");
    one_command(&scratch, "HEAD~3..HEAD", &[])
        .assert_exit(0, "has its old code again at the end")
        .assert_exit(0, "not verified");
}
