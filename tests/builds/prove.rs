//! Tests `cargo interlock prove`, and the certainty that `check` shows afterwards.

use serde_json::Value;

use super::harness::{Run, Scratch, findings};
use super::support::target_folder;
use super::validation::{closed, validate};

/// A double lock that needs a constructor with arguments, an entry in the map and the right variant.
const DEPOT: &str = r#"
use std::collections::HashMap;
use std::sync::{Arc, Mutex};
pub enum Order { Count, Restock(u32) }
pub struct Limits { pub n_shelves: usize }
pub struct Depot { shelves: Mutex<HashMap<String, u32>>, _limits: Limits }
impl Depot {
    pub fn open(limits: Limits) -> Result<Arc<Depot>, String> {
        Ok(Arc::new(Depot { shelves: Mutex::default(), _limits: limits }))
    }
    pub fn add(&self, name: &str) { self.shelves.lock().unwrap().insert(name.to_owned(), 0); }
    fn serve(&self, name: &str, order: Order) {
        let shelves = self.shelves.lock().unwrap();
        if let (true, Order::Restock(_)) = (shelves.contains_key(name), order) {
            self.shelves.lock().unwrap().clear();
        }
    }
    pub fn restock(&self) { self.serve("", Order::Count) }
}
"#;

/// An inversion of two locks. `GATE` stands for the condition under which `audit` takes both.
const BANK: &str = "
use std::sync::Mutex;
#[derive(Default)]
pub struct Bank { accounts: Mutex<u32>, journal: Mutex<u32> }
impl Bank {
    pub fn deposit(&self) {
        let _accounts = self.accounts.lock().unwrap();
        let _journal = self.journal.lock().unwrap();
    }
    pub fn audit(&self, year: u32) {
        if GATE {
            let _journal = self.journal.lock().unwrap();
            let _accounts = self.accounts.lock().unwrap();
        }
    }
}
";

fn package(name: &str, source: &str) -> Scratch {
    let scratch = Scratch::with_warm_target(&format!("prove-{name}"));
    scratch.package(source);
    scratch
}

/// Returns the first finding of `check`.
fn finding(scratch: &Scratch) -> Value {
    findings(&scratch.run(&["check", "--message-format", "json"])).remove(0)
}

/// Runs `prove` on the first finding.
fn prove(scratch: &Scratch, options: &[&str]) -> Run {
    let finding = finding(scratch);
    let prefix = &finding["fingerprint"].as_str().unwrap()[..8];
    scratch.run(&[&["prove", prefix], options].concat())
}

fn read(scratch: &Scratch, path: &str) -> String {
    std::fs::read_to_string(scratch.0.join(path)).unwrap()
}

#[test]
fn a_proof_shows_in_every_format_until_the_source_changes() {
    let scratch = package("depot", DEPOT);
    let formats = "human full short steps json rustc-json sarif github gitlab junit markdown html";
    let n_mentions = |format| {
        let run = scratch.run(&["check", "--message-format", format]);
        run.out.matches("proven").count()
    };
    let before: Vec<usize> = formats.split(' ').map(n_mentions).collect();

    let documents = [
        "--message-format=human",
        "--message-format=json=proof.json",
        "--message-format=markdown=proof.md",
        "--message-format=html=proof.html",
    ];
    prove(
        &scratch,
        &[&documents[..], &["--export-test=test.rs"]].concat(),
    )
    .assert_exit(1, "hangs at the lines that the finding names")
    .assert_exit(1, "It holds that lock itself")
    .assert_exit(1, "src/lib.rs:15");
    validate(closed("prove-1.json"), &read(&scratch, "proof.json")).unwrap();
    assert!(read(&scratch, "proof.md").contains("**← for ever**"));
    assert!(read(&scratch, "proof.html").contains("<b>for ever</b>"));
    assert_eq!(read(&scratch, "src/lib.rs"), DEPOT);
    assert!(!scratch.0.join("Cargo.lock").exists());
    for (format, before) in formats.split(' ').zip(before) {
        assert!(n_mentions(format) > before, "{format}");
    }

    scratch.package(&DEPOT.replace(", 0)", ", 1)"));
    assert_eq!(finding(&scratch)["certainty"], "derived");
    scratch
        .run(&["check"])
        .assert_exit(1, "no longer matches this code");

    prove(&scratch, &["--with-test=test.rs"]).assert_exit(1, "proven: trial_");
    assert_eq!(finding(&scratch)["certainty"], "proven");
}

#[test]
#[cfg(all(target_os = "linux", target_env = "gnu"))]
fn a_test_of_the_package_proves_what_no_written_one_reaches() {
    let scratch = package("own-test", &BANK.replace("GATE", "year == 1999"));
    let test = "#[test]
fn year_end() {
    let bank = sample::Bank::default();
    std::thread::scope(|scope| { scope.spawn(|| bank.audit(1999)); bank.deposit() });
}";
    scratch.write("tests/bank.rs", test);
    prove(&scratch, &[]).assert_exit(1, "proven: year_end");
}

#[test]
fn an_inversion_is_proven_only_by_a_test_that_reaches_it() {
    let scratch = package("bank", &BANK.replace("GATE", "year == 1999"));
    scratch.write("test.rs", "// mine");
    let run = prove(&scratch, &["--export-test=test.rs"]);
    run.assert_exit(4, "did not get stuck");
    let (_, copy) = run.err.split_once("its old content is in ").unwrap();
    assert_eq!(read(&scratch, copy.lines().next().unwrap()), "// mine");
    assert_ne!(finding(&scratch)["certainty"], "proven");

    let test = read(&scratch, "test.rs").replace("audit(1)", "audit(1999)");
    // An editor's byte order mark and line endings change nothing.
    scratch.write("test.rs", format!("\u{feff}{}", test.replace('\n', "\r\n")));
    prove(&scratch, &["--with-test=test.rs"])
        .assert_exit(1, "src/lib.rs:8")
        .assert_exit(1, "`audit` waits for `Bank::accounts`");
    assert_eq!(finding(&scratch)["certainty"], "proven");

    scratch.package(
        &BANK
            .replace("GATE", "year == 1999")
            .replace("let _journal =", "*")
            .replace("journal.lock().unwrap()", "journal.lock().unwrap() += 1"),
    );
    scratch.run(&["prove"]).assert_exit(0, "no finding");
}

#[test]
fn a_panic_or_another_hang_proves_nothing() {
    let scratch = package("elsewhere", &BANK.replace("GATE", "year > 0"));
    scratch.write(
        "test.rs",
        "use super::*;
        #[test] fn panics() { panic!(\"deadlock! or so\") }
        #[test] fn waits() { let (_tx, rx) = std::sync::mpsc::channel::<u8>(); rx.recv().unwrap(); }
        #[test] fn first_lock() { let b = Bank::default(); let _own = b.accounts.lock(); b.deposit() }
        #[test] fn one_party() { let b = Bank::default(); let _own = b.journal.lock(); b.deposit() }",
    );
    prove(&scratch, &["--with-test=test.rs"])
        .assert_exit(4, "panics: failed without a hang")
        .assert_exit(4, "first_lock: got stuck elsewhere, at src/lib.rs:7")
        .assert_exit(4, "one_party: got stuck behind another guard")
        .assert_exit(4, "waits: never ended, but nothing waits at src/lib.rs:8")
        .assert_exit(4, "not proven");
    assert_ne!(finding(&scratch)["certainty"], "proven");

    scratch.write("test.rs", "#[test]\nfn broken() { missing() }");
    prove(&scratch, &["--with-test=test.rs"]).assert_exit(101, "test.rs:2: cannot find function");
    scratch.write("test.rs", "");
    prove(&scratch, &["--with-test=test.rs"]).assert_exit(2, "no `#[test]` function");
}

#[test]
fn a_wait_at_the_right_line_for_another_guard_proves_nothing() {
    let source = "
        use std::sync::Mutex;
        pub fn inner(log: &Mutex<u8>) { let _b = log.lock(); }
        pub fn outer(log: &Mutex<u8>) {
            let _a = log.lock();
            inner(log);
        }";
    let scratch = package("holder", source);
    let test = "#[test] fn own() { let log = 0.into(); let _own = std::sync::Mutex::lock(&log); super::inner(&log) }";
    scratch.write("test.rs", test);
    prove(&scratch, &["--with-test=test.rs"]).assert_exit(4, "guard, which main took at test:1");
    prove(&scratch, &[]).assert_exit(1, "proven: trial_01");
}

#[test]
fn a_guard_across_an_await_is_proven_without_a_runtime() {
    let source = "
        use std::sync::Mutex;
        static CONFIG: Mutex<u8> = Mutex::new(0);
        pub async fn reload() {
            let mut config = CONFIG.lock().unwrap();
            std::future::pending::<()>().await;
            *config += 1;
        }
        pub async fn serve() -> u8 { *CONFIG.lock().unwrap() }";
    prove(&package("await", source), &[]).assert_exit(1, "in_turns");
}

#[test]
fn tests_that_do_not_compile_are_dropped() {
    let source = "
        use std::sync::Mutex;
        pub struct Log { lines: Mutex<u32> }
        impl Log {
            pub fn new(_file: std::fs::File) -> Log { Log::empty() }
            pub fn empty() -> Log { Log { lines: Mutex::new(0) } }
            pub async fn flush(&self) { let _a = self.lines.lock(); let _b = self.lines.lock(); }
        }";
    prove(&package("dropped", source), &["--message-format=json"])
        .assert_exit(1, "did not compile: the trait bound `File: Default`")
        .assert_exit(1, "Log::empty()");
}

#[test]
fn a_type_that_cannot_be_made_is_named_and_nothing_is_built() {
    let source = "
        pub mod peer {
            pub struct Peer(std::net::TcpStream);
            pub fn dial() -> Peer { Peer(std::net::TcpStream::connect(\"127.0.0.1:0\").unwrap()) }
        }
        pub fn send(_to: &peer::Peer, log: &std::sync::Mutex<u8>) {
            let _a = log.lock();
            let _b = log.lock();
        }";
    let scratch = package("obstacle", source);
    prove(&scratch, &["--export-test=test.rs"])
        .assert_exit(4, "no `Peer` can be made: `dial` uses the network");
    assert!(read(&scratch, "test.rs").contains("// Call `sample::send`."));
    assert!(
        !target_folder::leased()
            .unwrap()
            .join("interlock/prove")
            .exists()
    );
}

#[test]
fn made_up_arguments_are_local_and_nothing_is_deleted() {
    let source = "
        use std::{net::SocketAddr, path::Path, sync::Mutex};
        pub struct Node(Mutex<u8>);
        impl Node {
            pub fn new(_dir: &Path, _at: SocketAddr, _url: &str, _port: u16) -> Node { Node(0.into()) }
            pub fn wipe(&mut self) { let _ = std::fs::remove_dir_all(\"data\"); }
            pub fn reset(&mut self) {}
            pub fn tick(&self) { let _a = self.0.lock(); let _b = self.0.lock(); }
        }";
    let scratch = package("arguments", source);
    prove(&scratch, &["--export-test=test.rs", "--no-run"]).assert_exit(0, "");
    let test = read(&scratch, "test.rs");
    let call =
        "Node::new(&temp_path(), SocketAddr::from(([127, 0, 0, 1], 0)), \"http://127.0.0.1:0\", 0)";
    assert!(test.contains(call), "{test}");
    assert!(test.contains(".reset()"), "{test}");
    assert!(!test.contains(".wipe()"), "{test}");
    assert!(
        !target_folder::leased()
            .unwrap()
            .join("interlock/prove")
            .exists()
    );
}

#[test]
fn a_method_of_a_trait_is_called_although_the_type_has_one_of_that_name() {
    let source = "
        #[derive(Default)]
        pub struct Log(std::sync::Mutex<u8>);
        impl Log { pub fn flush(&self) {} }
        pub trait Sink { fn flush(&self); }
        impl Sink for Log { fn flush(&self) { let _a = self.0.lock(); let _b = self.0.lock(); } }";
    prove(&package("hidden", source), &[]).assert_exit(1, "<Log as Sink>::flush(&the_log)");
}

#[test]
fn a_fingerprint_must_name_one_finding_with_a_hang() {
    let scratch = package("usage", DEPOT);
    let fingerprint = finding(&scratch)["fingerprint"]
        .as_str()
        .unwrap()
        .to_owned();
    scratch.run(&["prove"]).assert_exit(0, &fingerprint[..12]);
    let upper = fingerprint.to_uppercase();
    let export = ["prove", &upper, "--export-test=test.rs", "--no-run"];
    scratch.run(&export).assert_exit(0, "");
    prove(&scratch, &["--with-test=absent.rs"]).assert_exit(2, "absent.rs: no such file");
    scratch.write("test.rs", "// Appended to: ../other.rs");
    prove(&scratch, &["--with-test=test.rs"]).assert_exit(2, "not a source file of the workspace");

    let fixed = DEPOT.replace("self.shelves.lock().unwrap().clear()", "drop(shelves)");
    scratch.package(&fixed);
    for gone in [fingerprint.as_str(), ""] {
        scratch
            .run(&["prove", gone])
            .assert_exit(2, "no finding's id");
    }

    scratch.package("async fn step() {}\npub fn start() { step(); }");
    prove(&scratch, &[]).assert_exit(4, "findings of `unawaited-future` cannot be proven");
}

#[test]
fn a_proof_holds_only_for_its_features_and_flags() {
    let source = "
        pub fn flush(log: &std::sync::Mutex<u8>) {
            let _a = log.lock();
            if is_eager() { let _b = log.lock(); }
        }
        fn is_eager() -> bool { cfg!(feature = \"eager\") }";
    let scratch = package("features", source);
    let manifest = read(&scratch, "Cargo.toml") + "[features]\neager = []\n";
    scratch.write("Cargo.toml", manifest);
    prove(&scratch, &["--features=eager"]).assert_exit(1, "proven: trial_01");

    let is_proven = |options: &[&str]| {
        let run = scratch.run(&[&["check", "--message-format=json"], options].concat());
        findings(&run)[0]["certainty"] == "proven"
    };
    assert!(is_proven(&["--features=eager"]));
    assert!(is_proven(&["--all-features", "--package=sample"]));
    assert!(!is_proven(&[]));
    assert!(!is_proven(&["--features=eager", "--cfg=other"]));
    scratch.write("build.rs", "fn main() {}");
    assert!(!is_proven(&["--features=eager"]));
}

#[test]
fn two_double_locks_prove_no_inversion() {
    let source = "
        use std::sync::Mutex;
        pub struct Account(Mutex<u8>);
        pub fn transfer(from: &Account, to: &Account) {
            let _from = from.0.lock();
            let _to = to.0.lock();
        }";
    let scratch = package("twice", source);
    prove(&scratch, &["--export-test=test.rs", "--no-run"]).assert_exit(0, "");
    let test = read(&scratch, "test.rs");
    assert!(!test.contains("(&the_account, &the_account)"), "{test}");

    let test = "use super::*;
        fn alone() { let own = Account(0.into()); transfer(&own, &own) }
        #[test] fn twice() { std::thread::scope(|s| { s.spawn(alone); s.spawn(alone); }) }";
    scratch.write("test.rs", test);
    prove(&scratch, &["--with-test=test.rs"]).assert_exit(4, "stuck behind another guard");
    prove(&scratch, &[]).assert_exit(1, "proven: trial_01");
}

#[test]
fn no_value_is_made_by_a_function_that_acts_outside_the_test() {
    let source = "
        pub struct Helper;
        impl Default for Helper {
            fn default() -> Helper { let _ = std::process::Command::new(\"true\").status(); Helper }
        }
        #[derive(Default)]
        pub struct Node(std::sync::Mutex<u8>, Box<Helper>);
        impl Node {
            pub fn fresh() -> Node { let _ = std::fs::remove_dir_all(\"data\"); todo!() }
            pub fn signal(&mut self, pid: i32) { unsafe { libc::kill(pid, 0) }; }
            pub fn tick(&self) { let _a = self.0.lock(); let _b = self.0.lock(); }
        }";
    let scratch = package("harmful", source);
    prove(&scratch, &["--export-test=test.rs", "--no-run"]).assert_exit(0, "");
    let test = read(&scratch, "test.rs");
    assert!(test.contains(".tick()"), "{test}");
    for call in ["default()", "fresh()", "signal("] {
        assert!(!test.contains(call), "{test}");
    }
}

#[test]
fn mutable_fields_borrow_clones_of_one_object() {
    let source = "
        use std::sync::{Arc, Mutex};
        #[derive(Clone, Default)]
        pub struct Context { a: Arc<Mutex<u8>>, b: Arc<Mutex<u8>> }
        pub struct Up<'a> {
            /** Not & mut. */ name: &'a str,
            context: &'a mut Context,
            rest: (&'a str, Option<&'a mut [u8]>, &'a mut dyn std::fmt::Debug),
        }
        pub struct Down<'a>(&'a mut Context);
        impl Up<'_> {
            pub fn go(&mut self) { let _a = self.context.a.lock(); let _b = self.context.b.lock(); }
        }
        impl<'a> Down<'a> {
            pub fn new(_: &str, _: &mut u8, context: &'a mut Context) -> Self { Down(context) }
            pub fn go(&self) { let _b = self.0.b.lock(); let _a = self.0.a.lock(); }
        }";
    prove(&package("mutable", source), &[]).assert_exit(1, "proven: trial_01");
}

#[test]
fn returned_futures_are_awaited() {
    let source = "
        use std::{future::Future, pin::Pin, sync::Mutex};
        type Later<'a> = Pin<Box<dyn Future<Output = ()> + Send + 'a>>;
        pub struct Log(Mutex<bool>);
        impl Log {
            pub fn new() -> impl Future<Output = Log> { async { Log(false.into()) } }
            pub fn soil(&self) -> Later<'_> { Box::pin(async { *self.0.lock().unwrap() = true }) }
        }
        pub trait Sink { type Done<'a> where Self: 'a; fn flush(&self) -> Self::Done<'_>; }
        impl Sink for Log {
            type Done<'a> = Later<'a>;
            fn flush(&self) -> Self::Done<'_> {
                Box::pin(async move {
                    let is_dirty = self.0.lock().unwrap();
                    if *is_dirty { let _again = self.0.lock(); }
                })
            }
        }";
    prove(&package("futures", source), &[])
        .assert_exit(1, "block_on(Log::new())")
        .assert_exit(1, "block_on(the_log.soil())")
        .assert_exit(1, "block_on(the_log.flush())");
}
