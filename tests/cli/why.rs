//! Tests of `why` and `explain`.

use crate::harness::{Scratch, interlock_in, root};

const TWICE: &str = "use std::sync::Mutex;
pub fn twice(n: &Mutex<u8>) -> u8 {
    let first = n.lock().unwrap();
    let second = n.lock().unwrap();
    *first + *second
}
";

impl Scratch {
    /// Asks about the line of `src/lib.rs` that contains `code`, and returns the answer.
    #[track_caller]
    fn why(&self, code: &str, arguments: &[&str]) -> Answer {
        let text = std::fs::read_to_string(self.0.join("src/lib.rs")).unwrap();
        let line = text.lines().position(|line| line.contains(code)).unwrap() + 1;
        let run = self.run(&[&["why", &format!("src/lib.rs:{line}")], arguments].concat());
        run.assert_exit(0, "");
        Answer(run.out)
    }
}

struct Answer(String);

impl Answer {
    #[track_caller]
    fn says(&self, text: &str) -> &Answer {
        assert!(self.0.contains(text), "{text:?} is missing in:\n{}", self.0);
        self
    }

    #[track_caller]
    fn omits(&self, text: &str) -> &Answer {
        assert!(!self.0.contains(text), "{text:?} is in:\n{}", self.0);
        self
    }
}

#[test]
fn a_finding_is_reported_at_a_line_or_has_it_as_a_step_or_further_place() {
    let scratch = Scratch::new("why-reported");
    scratch.package(&TWICE.replace(
        "    *first",
        "    drop(second);\n    let third = n.lock().unwrap();\n    *first",
    ));
    let headline = "deny[reentrant-lock] at src/lib.rs:4:20";
    scratch
        .why("let second", &[])
        .says(&format!("reported: {headline}"))
        .omits("lowered")
        .omits("no finding");
    scratch
        .why("let first", &[])
        .says(&format!("step: {headline}"));
    scratch
        .why("let third", &[])
        .says(&format!("merged: {headline}"));
    scratch
        .why("let second", &["recursive_read"])
        .says("`recursive-read` does not find its kind of bug here")
        .says("other lint: `reentrant-lock`")
        .says("while `first` holds `sample::twice::n` (exclusive) from src/lib.rs:3:19");
}

#[test]
fn a_comment_or_the_baseline_hides_a_finding() {
    let scratch = Scratch::new("why-hidden");
    let comment = "// interlock: allow(reentrant-lock): shows a \x1b[2Jhang\npub fn";
    scratch.package(&TWICE.replace("pub fn", comment));
    let answer = scratch.why("let second", &[]);
    answer
        .says("suppressed: deny[reentrant-lock]")
        .says("by the comment at src/lib.rs:2:1: shows a ␛[2Jhang");

    scratch.package(TWICE).run(&["baseline"]).assert_exit(0, "");
    scratch
        .why("let second", &[])
        .says("in the baseline: deny[reentrant-lock]")
        .omits("reported");
    scratch
        .why("let second", &["--no-baseline"])
        .says("reported: deny");
}

#[test]
fn a_level_is_traced_to_its_setting() {
    let scratch = Scratch::new("why-level");
    let sleeps = "pub async fn nap() { std::thread::sleep(std::time::Duration::from_secs(9)); }\n";
    scratch.package(&format!("{TWICE}{sleeps}"));
    scratch
        .why("nap", &[])
        .says("lint is off: [blocking-in-async]")
        .says("`blocking-in-async` is `allow` by default");
    scratch
        .why("let first", &["blocking-in-async"])
        .says("would not find its kind of bug");
    scratch
        .why("let second", &["-A", "reentrant-lock"])
        .says("lint is off: [reentrant-lock]")
        .says("is `allow` on the command line");

    for (config, lint, origin) in [
        (
            "[lints]\nreentrant-lock = \"allow\"",
            "reentrant-lock",
            "`allow` in interlock.toml",
        ),
        (
            "[package.sample.lints]\nreentrant-lock = \"note\"",
            "reentrant-lock",
            "`note` for the package `sample`",
        ),
        (
            "lints-as-of = \"0.1\"",
            "lost-wakeup",
            "`note` because it is newer than `lints-as-of = \"0.1\"`",
        ),
        ("lints-as-of = \"0.1\"", "wait-cycle", "`allow` by default"),
    ] {
        scratch.write("interlock.toml", config);
        scratch
            .why("let second", &[lint])
            .says(origin)
            .omits("lowered");
    }
}

#[test]
fn a_lowered_finding_has_its_reason() {
    let scratch = Scratch::new("why-lowered");
    scratch
        .package("")
        .write("src/main.rs", format!("{TWICE}fn main() {{}}\n"));
    scratch
        .run(&["why", "src/main.rs:4"])
        .assert_exit(0, "reported: note[reentrant-lock]")
        .assert_exit(0, "lowered because nobody in this workspace runs it");

    scratch.package(
        &TWICE
            .replace("&Mutex<u8>", "&[Mutex<u8>], i: usize")
            .replace("n.lock", "n[i].lock"),
    );
    scratch
        .why("let second", &[])
        .says("lowered because it assumes");
}

#[test]
fn a_condition_rules_a_finding_out() {
    let scratch = Scratch::new("why-condition");
    scratch.package(
        "use std::sync::{Mutex, RwLock};
async fn pause() {}
pub struct Log { names: RwLock<Vec<u8>>, lines: Mutex<u8> }
impl Log {
    pub async fn show(&self) {
        let _names = self.names.read().unwrap();
        pause().await;
    }
    fn count(&self, is_locked: bool) {
        if !is_locked { *self.lines.lock().unwrap() += 1; }
    }
    pub fn write(&self) {
        let _lines = self.lines.lock().unwrap();
        self.count(true);
    }
}
",
    );
    scratch
        .why("pause().await", &[])
        .says("ruled out: [guard-across-await]")
        .says("by the condition `opponents`")
        .omits("`paths`");
    scratch
        .why("self.count(true)", &["reentrant-lock"])
        .says("by the condition `paths`")
        .omits("`opponents`");
}

#[test]
fn code_that_is_not_analysed_says_so() {
    let scratch = Scratch::new("why-skipped");
    scratch.package(
        "#[cfg(feature = \"extra\")] mod extra;
#[cfg(test)] mod tests { fn in_tests() {} }
#[cfg(custom)] mod flagged;
pub struct NoCode;
pub fn partly() {
    #[cfg(target_os = \"none\")]
    elsewhere();
    #[cfg(target_os = \"redox\")]
    fn inner() {
        nested();
    }
    quote::quote!(fn #name);
}
fn broken() -> {}
",
    );
    let manifest =
        "[package]\nname = \"sample\"\nedition = \"2021\"\n[features]\nextra = []\n[workspace]\n";
    scratch.write("Cargo.toml", manifest);
    for (code, reason) in [
        ("in_tests", "`cfg(test)` is false"),
        ("NoCode", "the line is not inside an analysed function"),
        ("elsewhere", "`cfg(target_os = \"none\")` is false"),
        ("nested", "`cfg(target_os = \"redox\")` is false"),
        ("#name", "`quote!` is not expanded"),
        ("broken", "the code could not be parsed"),
    ] {
        scratch
            .why(code, &[])
            .says(&format!("not analysed: {reason}"))
            .omits("no finding");
    }
    scratch
        .why("in_tests", &["--all-targets"])
        .says("test code")
        .omits("not analysed");

    for (file, reason) in [
        (
            "src/extra.rs",
            "with `--features extra`:\nsrc/extra.rs:4\nreported",
        ),
        ("tests/all.rs", "or examples; `--all-targets` includes it"),
        ("src/orphan.rs", "no target of `sample` includes the file"),
        ("src/flagged.rs", "module is behind `cfg("),
    ] {
        scratch
            .write(file, TWICE)
            .run(&["why", &format!("{file}:4")])
            .assert_exit(0, reason);
    }
}

#[test]
fn an_unknown_receiver_has_the_cause_that_the_statistics_give() {
    let scratch = Scratch::new("why-unknown");
    scratch.package("pub fn f() {\n    let held = missing().lock();\n}\n");
    let answer = scratch.why("let held", &[]);
    let prefix = "unknown: the type of the receiver of `lock`: ";
    let cause = answer
        .says(prefix)
        .0
        .lines()
        .find_map(|line| line.strip_prefix(prefix));
    scratch
        .run(&["--stats"])
        .assert_exit(0, &format!("1 {} (src/lib.rs:2", cause.unwrap()));
    answer.says("unknown: cannot tell which function the call at column 16");
}

#[test]
fn a_place_is_found_from_anywhere_and_a_bad_one_is_named() {
    let scratch = Scratch::new("why-place");
    scratch.package(TWICE);
    let absolute = format!("{}/src/lib.rs:4", scratch.0.display());
    let inside = scratch.0.join("src");
    for (folder, place) in [
        (&*inside, "lib.rs:4"),
        (&inside, "src/lib.rs:4:20:"),
        (root(), &absolute),
    ] {
        interlock_in(folder, &["why", place]).assert_exit(0, "src/lib.rs:4\nreported");
    }

    for (place, message) in [
        ("src/lib.rs", "is not FILE:LINE"),
        (":4", "is not FILE:LINE"),
        ("src/lib.rs:0", "lines count from 1"),
        ("src/lib.rs:7", "ends at line 6"),
        ("src/lib.rs:99999999999", "no file has that many lines"),
        ("src/lob.rs:1", "src/lob.rs: No such file"),
        ("src:1", "is not a file"),
    ] {
        scratch.run(&["why", place]).assert_exit(2, message);
    }
    scratch
        .run(&["why", "src/lib.rs:4", "reentrant-look"])
        .assert_exit(2, "`reentrant-lock`");
}

/// Each `//~` gives a part of the answer for its line.
const MISSED: &str = "use std::sync::{Arc, Mutex, RwLock};
pub struct S { a: Mutex<u8>, b: Mutex<String>, n: usize, hook: Box<dyn Fn()>, slow: tokio::sync::Mutex<u8> }
pub struct Left { list: Arc<Mutex<Vec<u8>>> }
pub struct Right { items: Arc<Mutex<Vec<u8>>>, other: Arc<Mutex<String>> }
pub fn alike(l: &Left, r: &Right) {
    let _l = l.list.lock(); //~ identity: cannot tell whether these are the same lock: `l.list`
    r.items.lock().unwrap().clear(); //~ but are declared separately
    r.other.lock().unwrap().clear();
}
pub struct Tree { n: Mutex<u8>, child: Box<Tree> }
pub fn descend(t: &Tree) {
    let _n = t.n.lock();
    let _m = t.child.n.lock(); //~ identity: cannot tell whether these are the same lock: `t.n`
}
impl S {
    fn bump(&self) { *self.a.lock().unwrap() += 1; } //~ the closure that is stored in the field `run`
    fn notify(&self) { (self.hook)() }
    pub fn job(self: Arc<S>) -> Job { Job { run: Box::new(move || self.bump()) } }
    pub fn hooked(&self) {
        let _a = self.a.lock(); //~ it is a closure that was stored or passed in
        self.notify();
        let _again = self.a.try_lock(); //~ but the second does not wait
        let _b = self.b.lock(); //~ no code is seen to wait for them in the reverse order
    }
    pub fn lost(&self) {
        let me = missing(self);
        let _a = self.a.lock(); //~ `sample::S::bump` has this name
        me.bump(); //~ type: the receiver's type is unknown, starting from `missing`
    }
    pub fn ended(&self) {
        let _a = missing(self.a.lock().unwrap()); //~ type: `lock` on `std::Mutex<{scalar}>`
        self.bump(); //~ it is passed to `missing`
    }
    pub async fn waits(&self, mut rx: tokio::sync::mpsc::Receiver<u8>) {
        let _s = self.slow.lock().await; //~ is held during `recv`
        rx.recv().await; //~ needs a lock that blocks its thread
        self.size().await; //~ assumed never to suspend
    }
    async fn size(&self) -> usize { self.n }
    pub fn blocks(&self) {
        let _a = self.a.lock(); //~ which counts as an await only if
        futures::executor::block_on(ready()); //~ library: while `sample::S::a`
    }
}
async fn ready() -> u8 { 1 }
pub struct Job { run: Box<dyn Fn()> }
pub struct G { gate: Mutex<()>, x: RwLock<u8>, y: RwLock<u8> }
pub fn forth(g: &G) { let _g = g.gate.lock(); let _x = g.x.write(); let _y = g.y.write(); }
pub fn back(g: &G) { let _g = g.gate.lock(); let _y = g.y.write();
    let _x = g.x.write(); } //~ but both first take `sample::G::gate`
pub fn all(list: &[Mutex<u8>]) {
    let _all: Vec<_> = list.iter().map(|m| m.lock().unwrap()).collect(); //~ treated as one
    missing();
}
pub fn add(set: &mut tokio::task::JoinSet<()>) {
    set.spawn(ready()); //~ `set`, whose results may be collected by code that the analysis cannot follow
    tokio::spawn(async { while missing() {} }); //~ has a way out (`while` at
    launch(ready()); //~ is dropped at
    launch(fallible()); //~ seems to serve only one peer or request
    let mut own = tokio::task::JoinSet::new();
    own.spawn(ready()); //~ results are collected by `join_next` at
    own.join_next();
}
async fn fallible() -> anyhow::Result<()> { missing()?; Ok(()) }
fn launch<T>(work: impl Future<Output = T>) -> tokio::task::JoinHandle<T> {
    tokio::spawn(work) //~ each caller is checked instead
}
pub fn call_back(gate: &std::sync::Mutex<u8>, hook: Option<Box<dyn Fn()>>) {
    let _held = gate.lock().unwrap();
    hook.as_ref().unwrap()(); //~ `hook` at line
}
pub struct Owner { task: tokio::task::JoinHandle<u8> }
pub fn start() -> Owner {
    other::spawn(ready()); //~ it is not a function that the tool knows to spawn
    let task = tokio::spawn(ready()); //~ stored in `task`
    Owner { task }
}
pub fn peek(total: &std::sync::Mutex<u32>) -> u32 {
    let n = *total.lock().unwrap(); //~ it is dereferenced
    n + 1
}
";

#[test]
fn a_miss_is_traced_to_a_condition_a_type_or_an_identity() {
    let scratch = Scratch::new("why-missed");
    scratch.package(MISSED);
    for line in MISSED.lines() {
        if let Some((_, expected)) = line.split_once("//~ ") {
            scratch.why(line, &[]).says(expected);
        }
    }
    scratch.why("r.other", &[]).omits("identity");
}

#[test]
fn a_panic_that_aborts_is_noticed() {
    let scratch = Scratch::new("why-abort");
    scratch.package(
        "pub fn watch(port: std::net::TcpListener) {
            std::thread::spawn(move || loop { port.accept().unwrap(); });
        }",
    );
    scratch.why("spawn", &[]).says("a panic ends this task");

    let path = scratch.0.join("Cargo.toml");
    let manifest = std::fs::read_to_string(&path).unwrap();
    std::fs::write(path, manifest + "\n[profile.release]\npanic = 'abort'\n").unwrap();
    scratch
        .why("spawn", &[])
        .says("may end the process with it");
}

/// Returns the first example under a heading of `explain`.
fn example(text: &str, heading: &str) -> String {
    let (_, section) = text.split_once(&format!("\n{heading}:\n")).unwrap();
    let lines = section.lines().skip_while(|line| !line.starts_with("    "));
    let code = lines.map_while(|line| line.strip_prefix("    ").or(line.is_empty().then_some("")));
    code.flat_map(|line| [line, "\n"]).collect()
}

#[test]
fn explain_shows_examples_that_behave_as_it_says() {
    let scratch = Scratch::new("explain-examples");
    let mut fixable = Vec::new();
    for lint in interlock_lints::lints() {
        let text = interlock_in(root(), &["explain", lint.id]).out;
        assert!(
            !text.contains("```rust,") && !text.contains("//~"),
            "{text}"
        );
        let (_, fix) = text.split_once("\nAutomatic fix:\n").unwrap();
        fixable.extend((!fix.contains("cannot fix the findings")).then_some(lint.id));

        for (heading, fires) in [("Reported", true), ("Not reported", false)] {
            let code = &example(&text, heading);
            let config = code.lines().map_while(|line| line.strip_prefix("// "));
            let config: Vec<&str> = config.filter(|_| code.starts_with("// [[")).collect();
            assert_eq!(
                text.contains("belongs in interlock.toml"),
                !config.is_empty()
            );
            scratch
                .write("example.rs", code)
                .write("interlock.toml", config.join("\n"));
            let run = scratch.run(&[
                "check",
                "example.rs",
                "-W",
                lint.id,
                "--message-format",
                "short",
            ]);
            let has_finding = run.out.contains(&format!("[{}]", lint.id));
            assert_eq!(
                has_finding, fires,
                "{} under {heading}: {}{}",
                lint.id, run.out, run.err
            );
        }
    }
    assert_eq!(
        fixable,
        [
            "dashmap-guard-reentry",
            "dashmap-mutation-in-iteration",
            "guard-across-await",
            "let-underscore-guard",
            "lock-order-inversion",
            "recursive-read",
            "reentrant-lock",
            "temporary-guard-extended",
        ]
    );
}

#[test]
fn a_violation_of_the_declared_lock_order_is_reported() {
    let scratch = Scratch::new("why-lock-order");
    scratch
        .package(
            "use std::sync::Mutex; pub struct S { a: Mutex<u8>, b: Mutex<u8> }
pub fn back(s: &S) { let _b = s.b.lock();
    let _a = s.a.lock(); }",
        )
        .write(
            "interlock.toml",
            "[[lock-order]]\nlocks = [\"S::a\", \"S::b\"]\n",
        );
    scratch
        .why("s.a.lock()", &["lock-order-violation"])
        .says("reported")
        .omits("ruled out");
}
