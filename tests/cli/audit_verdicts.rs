//! Tests of what an audit says about the completeness of a fix, and of the evidence that it has.

use super::audit_from_fix::{DEPOT, fixed};
use super::audit_subject::{PACKAGE, one_command};
use super::harness::Scratch;

/// A cycle, which `sell` closes twice.
const SHOP: &str = "use std::sync::Mutex;
pub struct Shop { stock: Mutex<u32>, till: Mutex<u32>, safe: Mutex<u32> }
impl Shop {
    pub fn count(&self) { let _stock = self.stock.lock(); drop(self.till.lock()); }
    pub fn sell(&self) {
        { let till = self.till.lock(); /* first */ drop(self.stock.lock()); }
        { let till = self.till.lock(); /* second */ drop(self.stock.lock()); }
    }
}
";

const STOCK: &str = "use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
pub struct Stock { sold: AtomicU32, cash: AtomicU32 }
impl Stock {
    pub fn sell(&self, n: u32) { self.book(n) }
    pub async fn n_sold(&self) -> u32 { self.sold.load(SeqCst) }
    pub fn idle(&self) {}
    fn book(&self, n: u32) {
        let n = n.min(10);
        self.cash.store(self.cash.load(SeqCst) + n, SeqCst);
        self.sold.store(self.sold.load(SeqCst) + n, SeqCst);
    }
}
";

pub(super) fn history(name: &str, before: &str, after: &str) -> Scratch {
    let scratch = Scratch::new(&format!("verdicts-{name}"));
    scratch.package(before).commit();
    scratch.package(after).commit();
    scratch
}

fn released(source: &str, place: &str) -> String {
    source.replace(&format!("/* {place} */"), "drop(till);")
}

fn atomic(source: &str, field: &str) -> String {
    source.replace(&format!("store(self.{field}.load(SeqCst) + "), "fetch_add(")
}

#[test]
fn a_denied_step_with_other_arguments_is_an_incomplete_fix() {
    let source = |key: &str| {
        format!(
            "pub struct Shop {{ stock: std::sync::Mutex<u32> }}
            impl Shop {{
                fn book(&self, n: u32) {{ *self.stock.lock().unwrap() += n; }}
                pub fn sell(&self) {{ let stock = self.stock.lock().unwrap(); let n = *stock; self.book({key}); }}
            }}"
        )
    };
    let scratch = history("arguments", &source("*stock"), &source("n"));
    one_command(&scratch, "HEAD", &["--format=markdown"]).assert_exit(3, "the fix is incomplete");
}

#[test]
fn a_release_that_leaves_the_guard_held_is_an_incomplete_fix() {
    let source = |body: &str| {
        format!(
            "pub struct Shop {{ stock: std::sync::Mutex<Vec<u32>> }}
            impl Shop {{
                fn book(&self) {{ self.stock.lock().unwrap().push(1); }}
                pub fn sell(&self) {{ {body} }}
            }}"
        )
    };
    let with = |line: &str| format!("let stock = self.stock.lock().unwrap(); {line} self.book();");
    let by_if = "if let Some(_) = self.stock.lock().unwrap().first() { self.book() }";
    let by_match =
        "match self.stock.lock().unwrap().first() { Some(_) => self.book(), None => {} }";
    let (incomplete, named) = ((3, "the fix is incomplete"), (4, "1 remaining finding"));
    for (name, before, after, (code, result)) in [
        ("drop", with(""), with("drop(stock.clone());"), incomplete),
        (
            "shadow",
            with(""),
            with("let stock = stock.clone();"),
            incomplete,
        ),
        ("wildcard", with(""), with("let _ = stock;"), incomplete),
        (
            "copy",
            with("").replace("self.book()", "let _n = (stock.len(), self.book())"),
            with("let n = stock.len();").replace("self.book()", "let _n = (n, self.book())"),
            incomplete,
        ),
        (
            "other",
            with("let name = String::new();"),
            with("let name = String::new(); drop(name);"),
            named,
        ),
        ("match", by_if.to_owned(), by_match.to_owned(), incomplete),
        (
            "print",
            with(""),
            with("let n = stock.len(); println!(\"{n}\");"),
            named,
        ),
    ] {
        let scratch = history(name, &source(&before), &source(&after));
        one_command(&scratch, "HEAD", &["--format=markdown"]).assert_exit(code, result);
    }
}

#[test]
fn a_finding_is_not_fixed_by_reading_its_flag_elsewhere() {
    let source = |is_open: &str| {
        format!(
            "use std::sync::atomic::{{AtomicBool, Ordering::SeqCst}};
            pub struct Latch {{ open: AtomicBool, cached: AtomicBool, bell: tokio::sync::Notify }}
            impl Latch {{
                fn is_open(&self) -> bool {{ self.{is_open}.load(SeqCst) }}
                pub async fn wait(&self) {{ if !self.is_open() {{ self.bell.notified().await; }} }}
                pub fn open(&self) {{ self.open.store(true, SeqCst); self.bell.notify_waiters(); }}
                pub fn refresh(&self) {{ self.cached.store(self.open.load(SeqCst), SeqCst); }}
            }}"
        )
    };
    let scratch = history("cached", &source("open"), &source("cached"));
    one_command(&scratch, "HEAD", &["--format=markdown"])
        .assert_exit(0, "the fix could not be verified");
}

#[test]
fn a_task_that_moves_into_a_helper_is_still_leaked() {
    let spawn = "tokio::spawn(async move { loop { port.accept().await; } });";
    let source = |body: &str, helper: &str| {
        format!(
            "macro_rules! done {{ ($value:expr) => {{ return Ok($value) }} }}
            pub struct Actor;
            impl Actor {{
                pub fn act(port: tokio::net::TcpListener, n: u8) -> Result<(), ()> {{ {body} Ok(()) }}
                {helper}
            }}"
        )
    };
    let before = source(&format!("if n == 0 {{ done!(()); }} {spawn}"), "");
    let helper = format!("fn start(port: tokio::net::TcpListener) {{ {spawn} }}");
    let scratch = history(
        "moved-task",
        &before,
        &source("if n > 1 { done!(Self::start(port)); }", &helper),
    );
    one_command(&scratch, "HEAD", &[]).assert_exit(0, "the fix could not be verified");
}

#[test]
fn a_method_is_in_place_although_its_namesake_has_its_old_code() {
    let source = |own: &str, of_trait: &str| {
        format!(
            "use std::sync::atomic::{{AtomicBool, Ordering::SeqCst}};
            pub struct Gate(AtomicBool);
            pub trait Open {{ fn open(&self); }}
            impl Gate {{\n{own}\n}}
            impl Open for Gate {{\nfn open(&self) {{\n{of_trait}\n}}\n}}"
        )
    };
    let store = "self.0.store(true, SeqCst);";
    let moved = source(
        &format!("pub fn open(&self) {{\n{store}\n}}"),
        "Gate::open(self);",
    );
    let run = one_command(
        &history("namesake", &source("", store), &moved),
        "HEAD",
        &[],
    );
    run.assert_exit(0, "`src/lib.rs:11` | it is edited");
    assert!(!run.out.contains("since"), "{}", run.out);
}

#[test]
fn a_fix_that_leaves_a_path_is_refuted_until_that_is_gone() {
    let half = released(SHOP, "first");
    let scratch = history("half", SHOP, &half);
    one_command(&scratch, "HEAD", &["--out", "out", "--format=markdown"])
        .assert_exit(
            3,
            ": the fix is incomplete, and a deadlock in `Shop::sell` is left\n",
        )
        .assert_exit(3, "`src/lib.rs:7` | **REFUTED**")
        .assert_exit(
            3,
            "1. `src/lib.rs:6`: `Shop::sell` locks `stock` while it holds `till`",
        );
    for (format, failure) in [
        ("junit", "<failure"),
        ("sarif", "\"fail\""),
        ("json", "\"REFUTED\""),
    ] {
        scratch
            .run(&["audit", "out", "--format", format])
            .assert_exit(3, failure);
    }

    scratch.package(&released(&half, "second")).commit();
    scratch
        .run(&["audit", "out"])
        .assert_exit(0, "audit result: not verified (1 watched function changed");
    one_command(&scratch, "HEAD~2..HEAD", &[]).assert_exit(0, "audit result: ok\n");
}

/// A double lock in `sell`, and `more` methods.
fn selling(more: &str) -> String {
    format!(
        "pub struct Shop {{ stock: std::sync::Mutex<u32> }}
        impl Shop {{
            fn book(&self) {{ *self.stock.lock().unwrap() += 1; }}
            pub fn sell(&self) {{ let till = self.stock.lock(); /* first */ self.book(); }}
            {more}
        }}"
    )
}

const REFUND: &str = "pub fn refund(&self) { let _held = self.stock.lock(); self.book(); }";

#[test]
fn a_bug_keeps_its_identity_through_a_rename() {
    let before = selling(REFUND);
    for (old, new) in [("stock", "shelf"), ("Shop", "Store"), ("book", "note")] {
        let half = released(&before, "first").replace(old, new);
        let scratch = history(&format!("half-{new}"), &before, &half);
        one_command(&scratch, "HEAD", &[]).assert_exit(3, "the fix is incomplete");

        let scratch = history(&format!("only-{new}"), &before, &before.replace(old, new));
        let run = one_command(&scratch, "HEAD", &[]);
        assert!(
            run.code == 4 && !run.err.contains("introduces"),
            "{new}: {}",
            run.err
        );
    }
}

#[test]
fn a_renamed_lock_is_told_from_a_new_one() {
    let before = selling(REFUND);
    let half = released(
        &selling(&format!(
            "{REFUND} pub fn log(&self) {{ drop(self.log.lock()); }}"
        )),
        "first",
    )
    .replace("stock: ", "log: std::sync::Mutex<u32>, stock: ")
    .replace("stock", "shelf");
    one_command(&history("new-lock", &before, &half), "HEAD", &[])
        .assert_exit(3, "the fix is incomplete");
}

#[test]
fn a_commit_in_the_middle_of_a_range_is_aimed_only_at_what_it_edits() {
    let numbered = |n: u32| {
        selling(&format!(
            "pub fn tick(&self) {{ *self.stock.lock().unwrap() = {n}; }}"
        ))
    };
    let scratch = history("middle", &numbered(0), &numbered(1));
    for n in 2..=18 {
        scratch.package(&numbered(n)).commit();
    }
    one_command(&scratch, "HEAD~18..HEAD", &[]).assert_exit(4, "2 commits not read singly");
}

#[test]
fn a_function_that_always_had_a_removed_line_is_not_blamed() {
    let lock = "let mut items = self.items.lock().unwrap();";
    let queue = |more: &str| {
        format!(
            "pub struct Queue {{ items: std::sync::Mutex<Vec<u8>>, filled: std::sync::Condvar }}
            impl Queue {{\npub fn push(&self) {{\n{lock}\nitems.push(1);\nself.filled.notify_one();\n}}\n{more}\n}}"
        )
    };
    let fill =
        |wake: &str| format!("pub fn fill(&self) {{\n{lock}\nitems.extend([1, 2]);\n{wake}\n}}");
    let [one, all] = ["self.filled.notify_one();", "self.filled.notify_all();"];
    let scratch = history("also-in", &queue(&fill(one)), &queue(&fill(all)));
    one_command(&scratch, "HEAD", &["--out", "out"]).assert_exit(0, "not verified");
    let audit = |source: &str| scratch.package(source).run(&["audit", "out"]);
    audit(&queue("")).assert_exit(0, "has been removed or renamed");
    let shared = queue(&fill(one)).replace(one, "self.wake();")
        + &format!("impl Queue {{ fn wake(&self) {{ {one} }} }}");
    audit(&shared).assert_exit(3, "`Queue::wake` has a line");
}

#[test]
fn a_path_behind_a_feature_is_left_too() {
    let before = selling(&format!("#[cfg(feature = \"refunds\")] {REFUND}"));
    let scratch = Scratch::new("verdicts-path-of-feature");
    let manifest = format!("{PACKAGE}\n[features]\nrefunds = []");
    scratch
        .write("Cargo.toml", manifest)
        .write("src/lib.rs", &before)
        .commit();
    scratch
        .write("src/lib.rs", released(&before, "first"))
        .commit();
    one_command(&scratch, "HEAD", &[]).assert_exit(3, "a deadlock in `Shop::refund` is left");
}

#[test]
fn a_range_has_the_bugs_of_its_commits_as_they_are_at_its_end() {
    let (buggy, fixed) = (selling(""), released(&selling(""), "first"));
    let edited = |source: &str| source.replace("+= 1", "+= 2");
    let scratch = history("fix-undone", &buggy, &fixed);
    scratch.package(&edited(&buggy)).commit();
    one_command(&scratch, "HEAD~2..HEAD", &[]).assert_exit(3, "the fix is incomplete");

    scratch.package(&fixed).commit();
    let with_bug = scratch.git(&["rev-parse", "--short=7", "HEAD^"]);
    one_command(&scratch, "HEAD~2..HEAD", &[])
        .assert_exit(0, "a deadlock in `Shop::sell` is fixed")
        .assert_exit(0, &format!("Before, in `{}`", with_bug.trim()));
}

#[test]
fn an_accepted_finding_is_named_and_refutes_nothing() {
    let scratch = history("accepted", SHOP, &released(SHOP, "first"));
    scratch.run(&["baseline"]).assert_exit(0, "wrote");
    one_command(&scratch, "HEAD", &[])
        .assert_exit(0, "while it holds `till`, which closes a cycle (accepted).")
        .assert_exit(
            0,
            "audit result: not verified (no check or test for the bug; 1 remaining finding)",
        );
}

#[test]
fn two_bugs_of_one_function_are_two_claims_and_an_older_cycle_is_not_new() {
    let older = "impl Shop {
        pub fn bank(&self) { let _till = self.till.lock(); drop(self.safe.lock()); }
        pub fn open(&self) { let _safe = self.safe.lock(); drop(self.till.lock()); }
    }";
    let before = SHOP.replace("/* second */", "drop(self.till.lock());") + older;
    let after = released(&released(SHOP, "first"), "second") + older;
    one_command(&history("two", &before, &after), "HEAD", &[])
        .assert_exit(0, "| Deadlock: `till` is locked twice |")
        .assert_exit(
            0,
            "| Deadlock: `stock` and `till` are locked in opposite orders |",
        )
        .assert_exit(0, "audit result: ok\n");
}

#[test]
fn code_behind_a_feature_is_read() {
    for (code, exit_code, verdict) in [
        ("std::io::stderr().lock()", 0, "VERIFIED "),
        ("self.count()", 3, "the fix is incomplete"),
    ] {
        let gated = DEPOT.replace(
            "*shelf +=",
            &format!("#[cfg(feature = \"log\")]\nlet _ = {code};\n*shelf +="),
        );
        let scratch = Scratch::new("verdicts-feature");
        for source in [&gated, &fixed(&gated)] {
            let manifest = format!("{PACKAGE}[workspace]\n[features]\nlog = []\n");
            scratch
                .package(source)
                .write("Cargo.toml", manifest)
                .commit();
        }
        one_command(&scratch, "HEAD", &["--out", "out"]).assert_exit(exit_code, verdict);
        assert!(
            scratch
                .read("out/audit.toml")
                .contains("\nfeatures = [\"log\"]")
        );
    }
}

#[test]
fn a_removed_line_fails_wherever_it_returns_without_its_replacement() {
    let after = atomic(&atomic(STOCK, "sold"), "cash");
    let scratch = history("lines", STOCK, &after);
    one_command(&scratch, "HEAD", &["--out", "out"]).assert_exit(0, "audit result: not verified");
    for (old, new) in [
        ("10", "20"),
        ("book", "note"),
        ("n, SeqCst)", "n,\nSeqCst,\n)"),
    ] {
        let audit = |source: &str| {
            scratch
                .package(&source.replace(old, new))
                .run(&["audit", "out"])
        };
        audit(&atomic(STOCK, "sold"))
            .assert_exit(3, "has a line from before the fix again: `self.cash.store(");
        audit(&after).assert_exit(0, "not verified");
    }
    let old_line = "self.cash.store(self.cash.load(SeqCst) + n, SeqCst);";
    let helper = after
        .replace("self.cash.fetch_add(n, SeqCst);", "self.pay(n);")
        .replace(
            "pub fn idle(&self) {}",
            &format!("fn pay(&self, n: u32) {{ {old_line} }}"),
        );
    (scratch.package(&helper).run(&["audit", "out"])).assert_exit(3, "`Stock::pay` has a line");
    let moved = atomic(STOCK, "sold").replace("book", "note");
    (scratch
        .package("mod stock;")
        .write("src/stock.rs", moved)
        .run(&["audit", "out"]))
    .assert_exit(3, "`Stock::note` has a line");

    let both = after.replace(
        "let n =",
        "self.cash.store(self.cash.load(SeqCst) + n, SeqCst);\nlet n =",
    );
    scratch
        .package(&both)
        .run(&["audit", "out"])
        .assert_exit(0, "has been edited");
}

#[test]
fn old_code_fails_under_new_names_and_the_fixed_code_does_not() {
    // Far from the fix, `cash` is updated as `sold` was.
    let far = "let n = n + 1;\nlet n = n + 2;\nlet n = n + 3;\nself.sold.store";
    let old = STOCK.replace("self.sold.store", far);
    let new = atomic(&old, "sold");
    let scratch = history("new-names", &old, &new);
    one_command(&scratch, "HEAD", &["--out", "out"]).assert_exit(0, "wrote");

    let field = |source: &str| {
        source
            .replace(" sold:", " total:")
            .replace(".sold", ".total")
    };
    let edits: [&dyn Fn(&str) -> String; 4] = [
        &field,
        &|source| {
            source
                .replace(" n ", " k ")
                .replace(" n:", " k:")
                .replace(" n.", " k.")
                .replace("n, SeqCst", "k, SeqCst")
        },
        &|source| field(source).replace("n + 3", "n * 3"),
        &|source| field(source).replace("book", "enter"),
    ];
    for edit in edits {
        let audit = |source| scratch.package(&edit(source)).run(&["audit", "out"]);
        audit(&new).assert_exit(0, "note: `Stock::book` has been");
        audit(&old).assert_exit(3, "from before the fix again");
    }
}

#[test]
fn a_fix_that_renames_its_function_is_watched_like_any_other() {
    let renamed = |source: &str| source.replace("book", "enter");
    let scratch = history("renaming-fix", STOCK, &renamed(&atomic(STOCK, "sold")));
    one_command(&scratch, "HEAD", &["--out", "out"]).assert_exit(0, "wrote");
    for old in [renamed(STOCK), STOCK.to_owned()] {
        let audit = scratch.package(&old).run(&["audit", "out"]);
        audit.assert_exit(3, "from before the fix again");
    }
}

#[test]
fn a_removed_lock_is_told_from_another_that_is_taken_alike() {
    let source = |lines: &[&str]| {
        format!(
            "use std::sync::Mutex;
            pub struct Bus {{ config: Mutex<u8>, sent: Mutex<u8>, stats: Mutex<u8> }}
            impl Bus {{ pub fn reload(&self) {{ drop(self.config.lock()); }}
            pub fn send(&self, notify: fn()) {{\n{}\nnotify();\n}} }}",
            lines.join("\n")
        )
    };
    let [config, sent, stats] = ["config", "sent", "stats"]
        .map(|name| format!("let _{name} = self.{name}.lock().unwrap();"));
    let scratch = history("other-lock", &source(&[&config, &sent]), &source(&[&sent]));
    one_command(&scratch, "HEAD", &["--out", "out"]).assert_exit(0, "wrote");
    let later = |lines: &[&str]| scratch.package(&source(lines)).run(&["audit", "out"]);
    later(&[&stats, &sent]).assert_exit(0, "has been edited");
    later(&[&config]).assert_exit(3, "from before the fix again");

    let renamed = |lines: &[&str]| source(lines).replace("fn send", "fn deliver");
    let scratch = history(
        "other-lock-renamed",
        &source(&[&config, &sent]),
        &renamed(&[&sent]),
    );
    one_command(&scratch, "HEAD", &["--out", "out"]).assert_exit(0, "wrote");
    let audit = scratch
        .package(&renamed(&[&config, &sent]))
        .run(&["audit", "out"]);
    audit.assert_exit(3, "`Bus::deliver` has a line from before the fix again");
}

#[test]
fn a_sibling_that_was_always_alike_is_no_old_code() {
    let flags = |ready: &str| {
        format!(
            "use std::sync::atomic::{{AtomicBool, Ordering::*}};
            pub struct Flags {{ ready: AtomicBool, verbose: AtomicBool }}
            impl Flags {{\n{ready}\npub fn is_verbose(&self) -> bool {{\nself.verbose.load(Relaxed)\n}}\n}}"
        )
    };
    let getter = |order: &str| {
        flags(&format!(
            "pub fn is_ready(&self) -> bool {{\nself.ready.load({order})\n}}"
        ))
    };
    let scratch = history("sibling", &getter("Relaxed"), &getter("Acquire"));
    one_command(&scratch, "HEAD", &["--out", "out"]).assert_exit(0, "wrote");
    let later = |source: &str| scratch.package(source).run(&["audit", "out"]);
    later(&flags("").replace("ready: AtomicBool,", "")).assert_exit(0, "removed or renamed");
    later(&getter("SeqCst")).assert_exit(0, "has been edited");
    later(&getter("Relaxed").replace("ready", "done")).assert_exit(3, "from before the fix again");
}

#[test]
fn a_fix_without_a_test_gets_the_outline_of_one() {
    let stock = STOCK.to_owned()
        + "struct Feed(Stock);
        impl Feed { pub fn book(&self) { self.0.book(1) } }
        impl Iterator for Feed { type Item = (); fn next(&mut self) -> Option<()> { Some(self.book()) } }";
    one_command(&history("leads", &stock, &atomic(&stock, "sold")), "HEAD", &[])
        .assert_exit(0, "reach the changed code: `Stock::sell`. Others that may use the same shared state: `Stock::n_sold`.")
        .assert_exit(0, r#".op("sell", |it, _call| it.sell(todo!("n")))"#)
        .assert_exit(0, r#".async_op("n_sold", async |it, _call| it.n_sold().await)"#);
}

#[test]
fn a_finding_is_called_what_it_is_and_a_wrapper_fixes_none() {
    let meter = |code: &str| {
        format!(
            "pub struct Meter {{ total: std::sync::Mutex<u32> }}\nimpl Meter {{ pub fn add(&self) {{\n{code}\n}} }}"
        )
    };
    let split =
        meter("let seen = *self.total.lock().unwrap();\n*self.total.lock().unwrap() = seen + 1;");
    one_command(
        &history(
            "update",
            &split,
            &meter("*self.total.lock().unwrap() += 1;"),
        ),
        "HEAD",
        &[],
    )
    .assert_exit(0, "## 1. Lost update: `total`")
    .assert_exit(
        0,
        "**Cause.** The lock is released between the read and the write.",
    )
    .assert_exit(
        0,
        "1. `src/lib.rs:3`: in `Meter::add`, the state is read here",
    )
    .assert_exit(0, "audit result: not verified (1 claim GUARDED)");

    let before = "async fn listen(port: tokio::net::TcpListener) -> std::io::Result<()> { port.accept().await?; Ok(()) }
        pub async fn run(port: tokio::net::TcpListener) -> Result<(), tokio::task::JoinError> {
            let server = tokio::spawn(listen(port));
            let _ = server.await?;
            Ok(())
        }";
    let limited = before.replace(
        "let _ = server.await?;",
        "if tokio::time::timeout(LIMIT, server).await.is_err() { eprintln!() }",
    );
    let scratch = history("wrapper", before, &limited);
    one_command(&scratch, "HEAD", &[]).assert_exit(0, "the fix could not be verified");
    scratch
        .package(before)
        .run(&["check"])
        .assert_exit(0, "the error that it returns is never read");
}

#[test]
fn a_rule_of_the_author_shows_no_cause_and_ignores_a_branch_that_unwinds() {
    let source = |calls: &str| {
        format!(
            "fn release() {{}}\nfn save() {{}}\npub fn close(result: std::thread::Result<()>) {{
            if let Err(panic) = result {{ release(); std::panic::resume_unwind(panic); }}
            {calls}
        }}"
        )
    };
    let scratch = history(
        "author",
        &source("release(); save();"),
        &source("save(); release();"),
    );
    let check =
        "kind = 'events', within = 'close', forbid = [{ event = 'save', after = 'release' }]";
    let claim = format!(
        "id = 'a'\ntitle = 'a'\nroot_cause = 'Gremlins'\ncheck = [{{ {check} }}]\ncontrol = [{{ commit = 'HEAD^' }}]"
    );
    scratch.write("audit.toml", format!("[target]\npath = '.'\n[[claim]]\n{claim}")).run(&["audit"])
        .assert_exit(0, "VERIFIED ")
        .assert_exit(0, "**Cause, according to the author.** Gremlins. No finding or run of this audit shows a bug.");
}

#[test]
fn an_accepted_cycle_is_named_where_it_is_left() {
    let source = |first: &str, second: &str| {
        format!(
            "pub struct Bank {{ a: std::sync::Mutex<u32>, b: std::sync::Mutex<u32> }}
            impl Bank {{
                pub fn forward(&self) {{ let _a = self.a.lock(); drop(self.b.lock()); }}
                pub fn back(&self) {{ let _x = self.{first}.lock(); drop(self.{second}.lock()); }}
                pub fn total(&self) {{ let _b = self.b.lock(); drop(self.a.lock()); }}
            }}"
        )
    };
    let scratch = Scratch::new("verdicts-accepted-cycle");
    scratch.package(&source("b", "a"));
    scratch.run(&["baseline"]).assert_exit(0, "");
    scratch.commit();
    scratch.package(&source("a", "b")).commit();
    one_command(&scratch, "HEAD", &["--format=markdown"])
        .assert_exit(0, "`Bank::total` locks `a` while it holds `b`");
}
