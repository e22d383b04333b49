//! Tests of the default output of `check`, and of the bugs that a suppression accepts.

use super::harness::{Scratch, findings};

const STORE: &str = "use std::sync::Mutex;
pub struct Store { items: Mutex<Vec<u32>> }
impl Store {
    pub fn len(&self) -> usize {
        self.items.lock().unwrap().len() //CALLEE
    }
    pub fn push(&self) -> usize {
        let items = self.items.lock().unwrap(); //GUARD
        self.len() //CALL
    }
}
";
const CLEAR: &str = "impl Store {
    pub fn clear(&self) -> usize { let all = self.items.lock().unwrap(); self.len() }
}
";
const CYCLE: &str = "use std::sync::Mutex as M;
static A: M<u8> = M::new(0);
static B: M<u8> = M::new(0);
pub fn forth() { let a = A.lock(); let b = B.lock(); }
pub fn load() { let b = B.lock(); let a = A.lock(); } //LOAD
";
const SERVE: &str = "pub fn serve() { let b = B.lock(); let a = A.lock(); }\n";
const DETACHED: &str = "pub fn start() { tokio::spawn(async {}); }\n";
const ALLOW: &str = "// interlock: allow(reentrant-lock, lock-order-inversion): never called\n";

fn package(name: &str, source: &str) -> Scratch {
    let scratch = Scratch::new(name);
    scratch.package(source);
    scratch
}

/// Returns the function of each finding's first step.
fn holders(scratch: &Scratch, options: &[&str]) -> Vec<String> {
    let run = scratch.run(&[&["--message-format", "json"], options].concat());
    let holder = |own: &serde_json::Value| own["steps"][0]["item"].as_str().unwrap().to_owned();
    findings(&run).iter().map(holder).collect()
}

#[test]
fn the_certain_hang_comes_first_and_notes_are_counted() {
    let scratch = package("harm", &[DETACHED, CYCLE, STORE].concat());
    scratch.write("interlock.toml", "lints-as-of = \"0.1\"\n");
    let run = scratch.run(&["-W", "lock-order-inversion"]);
    run.assert_exit(1, "1 note not shown")
        .assert_exit(1, "1. holds")
        .assert_exit(1, "lowered from");
    assert!(!run.out.contains("note["), "{}", run.out);
    assert!(scratch.run(&[]).out.starts_with("deny[reentrant-lock]"));
    for asked in [["--message-format", "full"], ["--fail-on", "note"]] {
        scratch
            .run(&asked)
            .assert_exit(1, "note[dropped-task-handle]");
    }
}

#[test]
fn only_a_deadlock_is_called_one() {
    let others = "pub fn borrows(cell: &std::cell::RefCell<u8>) { let a = cell.borrow(); cell.borrow_mut(); }
pub fn pair(all: &[Store], i: usize, j: usize) { let a = all[i].items.lock(); all[j].items.lock(); }
";
    let scratch = package("headlines", &[CYCLE, STORE, others].concat());
    scratch
        .run(&["--format=short", "--fail-on=note"])
        .assert_exit(
            1,
            "deny[reentrant-lock]: deadlock: `Store::items` is locked",
        )
        .assert_exit(1, "deny[lock-order-inversion]: deadlock: ")
        .assert_exit(1, "]: possible deadlock: ")
        .assert_exit(1, "deny[reentrant-lock]: `borrows::cell` is borrowed");
    for format in ["human", "markdown", "sarif", "github", "html"] {
        scratch
            .run(&["--format", format])
            .assert_exit(1, "deadlock: ");
    }
    assert!(!scratch.run(&["--format=json"]).out.contains("deadlock: "));
}

#[test]
fn findings_that_do_not_fit_get_one_whole_line() {
    let source: String = (0..60)
        .map(|n| format!("pub mod m{n} {{ {STORE} }}\n"))
        .collect();
    let out = package("many", &source).run(&[]).out;
    assert!((170..200).contains(&out.lines().count()), "{out}");
    assert_eq!(
        out.matches("is locked while it is already held").count(),
        60
    );
}

#[test]
fn a_long_story_is_folded_and_keeps_its_acquisitions() {
    let chain = |name: &str, (first, second): (&str, &str)| {
        let calls = (1..6).map(|n| format!("fn {name}{n}() {{ {name}{}() }}\n", n + 1));
        format!(
            "static {first}: std::sync::Mutex<u8> = std::sync::Mutex::new(0);
            pub fn {name}() {{ let g = {first}.lock(); {name}1() }}
            fn {name}6() {{ let g = {second}.lock(); }}\n{}",
            String::from_iter(calls)
        )
    };
    let scratch = package(
        "folded",
        &(chain("f", ("A", "B")) + &chain("g", ("B", "A"))),
    );
    scratch
        .run(&[])
        .assert_exit(1, "steps 3 to 6 are not shown")
        .assert_exit(1, "8. .. and waits")
        .assert_exit(1, "9. holds");
    assert!(
        !scratch
            .run(&["--message-format", "full"])
            .out
            .contains("are not shown")
    );
}

#[test]
fn an_uncertain_place_is_not_passed_off_as_deny() {
    let sometimes = CLEAR.replace(
        "self.items.lock().unwrap()",
        "if lib::test() { Some(self.items.lock()) } else { None }",
    );
    let mark = "also: src/lib.rs:13 (not deny on their own)";
    let scratch = package("weaker", &[STORE, &sometimes].concat());
    scratch.run(&[]).assert_exit(1, mark);
    scratch.package(&[STORE, CLEAR].concat());
    assert!(!scratch.run(&[]).out.contains(mark));
}

#[test]
fn one_cause_is_one_finding() {
    let scratch = package("cause", &[STORE, CLEAR].concat());
    scratch
        .run(&[])
        .assert_exit(1, "1 finding: 1 deny")
        .assert_exit(1, "also: src/lib.rs:13");
    scratch.package(
        "static L: std::sync::RwLock<u8> = std::sync::RwLock::new(0);
        pub fn get() { let first = L.read(); fill() }
        pub fn fill() { drop(L.read()); drop(L.write()); }",
    );
    scratch
        .run(&["-A", "reentrant-lock", "--fail-on", "note"])
        .assert_exit(1, "[recursive-read]");
    scratch.run(&[]).assert_exit(1, "1 finding: 1 deny");
}

#[test]
fn the_headline_names_the_party_that_runs_most() {
    let listen = "pub fn listen() { loop { std::thread::spawn(|| serve()); } }";
    let scratch = package("party", &[CYCLE, SERVE, listen].concat());
    scratch
        .run(&["--message-format", "short"])
        .assert_exit(1, "`sample::serve` can wait");
}

#[test]
fn a_suppression_at_a_holder_accepts_that_holder() {
    for line in ["//GUARD\n", "//CALL\n"] {
        let scratch = package("holder", &STORE.replace(line, ALLOW));
        scratch.run(&[]).assert_exit(0, "1 suppressed");
        scratch.package(&(STORE.replace(line, ALLOW) + CLEAR));
        assert_eq!(holders(&scratch, &[]), ["sample::Store::clear"]);
    }

    let cycle = CYCLE.replace("//LOAD\n", ALLOW);
    let scratch = package("holder", &cycle);
    scratch.run(&[]).assert_exit(0, "1 suppressed");
    scratch
        .package(&(cycle + SERVE))
        .run(&[])
        .assert_exit(1, "sample::serve");
}

#[test]
fn a_suppression_at_a_guard_hides_no_second_bug_under_it() {
    let store = STORE.replace("//GUARD\n", ALLOW);
    let caller = "pub fn dead(store: &Store) { let all = store.items.lock(); store.push(); }";
    let cycles = CYCLE.replace(
        "} //LOAD\n",
        &format!("{ALLOW} drop(a); let c = C.lock(); }}"),
    ) + "\nstatic C: M<u8> = M::new(0); pub fn back() { let c = C.lock(); let b = B.lock(); }";
    for source in [
        store.replace("self.len()", "self.len();\nself.len()"),
        store + caller,
        cycles,
    ] {
        let run = package("second", &source).run(&["--message-format", "json"]);
        run.assert_exit(1, "could mean another bug");
    }
}

#[test]
fn a_renamed_callee_hides_no_later_holder() {
    let source = STORE.replace("//CALLEE\n", ALLOW);
    let scratch = package("renamed-callee", &source);
    scratch.commit();
    let renamed = (source + CLEAR)
        .replace("fn len", "fn size")
        .replace("self.len", "self.size");
    assert_eq!(
        holders(scratch.package(&renamed), &["--since", "HEAD"]),
        ["sample::Store::clear"]
    );
}

#[test]
fn a_suppression_in_a_callee_hides_no_later_bug_of_another_lock() {
    let locks = ["A", "B", "C"].map(|own| format!("static {own}: Mutex<u8> = Mutex::new(0);\n"));
    let twice = [
        "fn h(m: &Mutex<u8>) { drop(m.lock()) }",
        "pub fn f() { let a = A.lock(); h(&A) }",
        "pub fn z() { let b = B.lock(); h(&B) }",
    ];
    let cycle = [
        "fn h() { drop(B.lock()) }",
        "pub fn f() { let a = A.lock(); h() } pub fn g() { let b = B.lock(); drop(A.lock()) }",
        "pub fn z() { let c = C.lock(); h() } pub fn y() { let b = B.lock(); drop(C.lock()) }",
    ];
    for [callee, old, new] in [twice, cycle] {
        let source = format!(
            "use std::sync::Mutex; {}{callee} {ALLOW}{old}\n",
            locks.concat()
        );
        let scratch = package("another-lock", &source);
        scratch.commit();
        scratch.run(&[]).assert_exit(0, "1 suppressed");
        scratch
            .package(&(source + new))
            .run(&["--since", "HEAD"])
            .assert_exit(1, "older than this caller");
    }
}

#[test]
fn a_suppression_in_a_callee_hides_no_later_holder() {
    let source = STORE.replace("//CALLEE\n", ALLOW);
    let scratch = package("callee", &source);
    scratch.commit();
    scratch.run(&["baseline"]).assert_exit(0, "0 places");
    scratch
        .run(&["--since", "HEAD"])
        .assert_exit(0, "1 suppressed");

    scratch.package(&(source + CLEAR));
    scratch
        .run(&["--no-baseline"])
        .assert_exit(0, "hides 2 holders");
    scratch.run(&["baseline"]).assert_exit(0, "not added");
    for options in [
        &[][..],
        &["--since", "HEAD"],
        &["--no-baseline", "--since", "HEAD"],
    ] {
        assert_eq!(holders(&scratch, options), ["sample::Store::clear"]);
    }
    scratch.run(&["baseline", "--accept-new"]);
    scratch.run(&[]).assert_exit(0, "suppressed");
}

#[test]
fn notes_enter_a_baseline_only_if_they_fail() {
    let scratch = package("notes", &[DETACHED, STORE].concat());
    scratch.write("interlock.toml", "lints-as-of = \"0.1\"\n");
    scratch.run(&["baseline"]).assert_exit(0, "with 1 place");
    scratch
        .run(&["baseline", "--accept-new", "--notes"])
        .assert_exit(0, "with 2 places");
    scratch.write(
        "interlock.toml",
        "lints-as-of = \"0.1\"\nfail-on = \"note\"",
    );
    scratch
        .run(&["baseline", "--accept-new"])
        .assert_exit(0, "with 2 places");
    scratch.write("interlock.toml", "lints-as-of = \"0.1\"");
    scratch.run(&["baseline"]).assert_exit(0, "with 2 places");
}

#[test]
fn silence_says_what_was_not_looked_for() {
    let scratch = package("silence", &STORE.replace("self.len()", "0"));
    scratch
        .run(&[])
        .assert_exit(0, "looked at 2 lock operations")
        .assert_exit(0, "joins");
    assert!(!scratch.run(&["-W", "wait-cycle"]).out.contains("joins"));
}

#[test]
fn a_search_that_is_cut_is_counted() {
    let source = |n_calls: usize| {
        let calls = (0..n_calls).map(|n| format!("fn f{n}() -> u8 {{ f{}() }}\n", n + 1));
        format!(
            "static C: std::sync::OnceLock<u8> = std::sync::OnceLock::new();
            pub fn f{n_calls}() -> u8 {{ *C.get_or_init(|| f0()) }}\n{}",
            String::from_iter(calls)
        )
    };
    let scratch = package("cut", &source(600));
    scratch
        .run(&[])
        .assert_exit(0, "cut at their budget: 1 for initialisers");
    let run = scratch.package(&source(3)).run(&[]);
    assert!(!run.assert_exit(0, "reentrant-init").out.contains("budget"));
}

#[test]
fn why_names_a_nested_workspace() {
    let scratch = package("nested", DETACHED);
    scratch
        .write(
            "inner/Cargo.toml",
            "[package]\nname = \"inner\"\nedition = \"2021\"\n[workspace]",
        )
        .write("inner/src/lib.rs", STORE);
    for options in [&[][..], &["--manifest-path", "Cargo.toml"]] {
        scratch
            .run(&[&["why", "inner/src/lib.rs:5"], options].concat())
            .assert_exit(0, "nested workspace");
    }
}

#[test]
fn a_huge_file_and_a_huge_graph_name_their_limits() {
    let locks = (0..1800).map(|n| format!("static M{n}: Mutex<u8> = Mutex::new(0);\npub fn f{n}() {{ let g = M{n}.lock(); f{}(); }}\n", n + 1));
    let scratch = package(
        "huge",
        &format!(
            "mod big; use std::sync::Mutex;\n{}",
            String::from_iter(locks)
        ),
    );
    scratch.write("src/big.rs", " ".repeat(17 << 20));
    scratch
        .run(&[])
        .assert_exit(0, "16 MiB")
        .assert_exit(0, "; 1 part not read");
    scratch
        .run(&["graph", "--format", "json"])
        .assert_exit(2, "--focus");
}

#[test]
fn a_flag_fails_on_code_that_was_not_read() {
    let scratch = package("unread", DETACHED);
    scratch.run(&["--fail-on-unread"]).assert_exit(0, "");
    scratch.package(&[DETACHED, "mod missing;"].concat());
    scratch
        .run(&["--fail-on-unread"])
        .assert_exit(4, "1 part not read");
    scratch
        .package(DETACHED)
        .write("broken/Cargo.toml", "[")
        .write(
            "Cargo.toml",
            "package.name = 'a'\nworkspace.members = ['broken']",
        );
    scratch
        .run(&["--fail-on-unread"])
        .assert_exit(4, "a member of the workspace");
}

#[test]
fn prove_takes_the_printed_id_also_behind_a_baseline() {
    let source = "static M: std::sync::Mutex<u8> = std::sync::Mutex::new(0);
        fn inner() { drop(M.lock()) }\nfn outer() { inner() }
        pub fn old() { let g = M.lock(); outer() }\n";
    let scratch = package("id", source);
    scratch.run(&["baseline"]);
    scratch.package(&[source, "pub fn new() { let g = M.lock(); outer() }"].concat());
    for options in [&[][..], &["--no-baseline"]] {
        let out = scratch.run(options).out;
        let id = &out.split_once("  id: ").unwrap().1[..8];
        scratch.run(&["prove", id, "--export-test", "test.rs", "--no-run"]);
        assert!(
            std::fs::read_to_string(scratch.0.join("test.rs"))
                .unwrap()
                .contains(id)
        );
    }
}

#[test]
fn a_finding_in_a_function_that_a_macro_defines_is_in_the_file_of_the_macro() {
    let scratch = package("defined", "#[macro_use] mod saving; saver!();");
    scratch.write(
        "src/saving.rs",
        "macro_rules! saver { () => { pub fn save(path: &str) -> std::io::Result<()> {
            let _ = std::fs::write(path, data());
            Ok(())
        } } }",
    );
    scratch
        .run(&["-W", "swallowed-io-error"])
        .assert_exit(0, "src/saving.rs:2");
}
