//! Tests of what exploring meets in a server's workspace: several members, and io_uring.

use super::harness::Scratch;

const RACE: &str = "
fn race() {
    use std::sync::atomic::{AtomicU8, Ordering::SeqCst};
    let n = AtomicU8::new(0);
    let add = || n.store(n.load(SeqCst) + 1, SeqCst);
    std::thread::scope(|scope| { scope.spawn(add); add() });
    assert_eq!(n.into_inner(), 2);
}";

#[test]
fn the_members_are_built_once_with_the_features_of_cargo_test() {
    let scratch = Scratch::new("explore-together");
    let manifest =
        |name: &str, rest: &str| format!("[package]\nname = '{name}'\nedition = '2024'\n{rest}");
    let root = "[workspace]\nresolver = '3'\nmembers = ['cli', 'store']\nexclude = ['base']";
    let test = format!("#[test]\nfn sells() {{ if base::IS_QUICK {{ race() }} }}{RACE}");
    scratch
        .write("Cargo.toml", root)
        .write(
            "base/Cargo.toml",
            manifest("base", "[features]\nquick = []"),
        )
        .write(
            "base/src/lib.rs",
            "pub const IS_QUICK: bool = cfg!(feature = \"quick\");",
        )
        .write(
            "cli/Cargo.toml",
            manifest(
                "cli",
                "[dependencies]\nbase = { path = '../base', features = ['quick'] }",
            ),
        )
        .write("cli/src/lib.rs", "#[test]\nfn parses() {}")
        .write(
            "store/Cargo.toml",
            manifest("store", "[dependencies]\nbase.path = '../base'"),
        )
        .write("store/src/lib.rs", test);

    let run = scratch.run(&["test", "--explore"]);
    run.assert_exit(1, "test sells ... FAILED")
        .assert_exit(1, "test parses ... ok");
    assert_eq!(run.err.matches("Compiling base").count(), 1, "{}", run.err);
    let replay = run
        .out
        .lines()
        .rfind(|line| line.contains("--replay"))
        .unwrap();
    let words = replay.split_whitespace().skip(2);
    let words = Vec::from_iter(words.map(|word| word.trim_matches('\'')));
    scratch.run(&words).assert_exit(1, "FAILED");

    // A token without the letter of a joint build has the features of its member alone.
    let old = "store/lib::sells=is1:rk:0:";
    scratch
        .run(&["test", "--explore", "--replay", old])
        .assert_exit(0, "Compiling base");
}

#[test]
fn io_uring_is_refused_so_that_a_fallback_runs() {
    let scratch = Scratch::with_warm_target("explore-ring");
    scratch.package(&format!(
        "unsafe extern \"C\" {{ fn syscall(number: i64, ...) -> i64; }}
        fn ring() -> std::io::Result<()> {{
            let is_made = unsafe {{ syscall(425, 4_u64, [0_u64; 15].as_mut_ptr()) }} >= 0;
            if is_made {{ Ok(()) }} else {{ Err(std::io::Error::last_os_error()) }}
        }}
        #[test]
        fn falls_back() {{ assert!(std::thread::spawn(|| ring().unwrap()).join().is_err()) }}
        #[test]
        fn races() {{ assert_eq!(ring().unwrap_err().kind(), std::io::ErrorKind::Unsupported); race() }}
        #[test]
        fn needs_it() {{ ring().unwrap(); race() }}
        {RACE}"
    ));
    scratch
        .run(&["test", "--explore"])
        .assert_exit(1, ", without io_uring)")
        .assert_exit(1, "test races ... FAILED")
        .assert_exit(1, "test needs_it ... not supported (io_uring_setup)")
        .assert_exit(1, "this is its bug: called `Result::unwrap()`");
}

#[test]
fn the_panic_of_a_library_at_that_refusal_fails_no_program() {
    let scratch = Scratch::new("explore-ring-panic");
    let library = "unsafe extern \"C\" { fn syscall(number: i64, ...) -> i64; }
        fn ring() -> i64 { unsafe { syscall(425, 4_u64, [0_u64; 15].as_mut_ptr()) } }
        pub fn start() { assert!(ring() >= 0) }
        pub fn try_start() -> bool { ring() >= 0 }";
    let program =
        |worker: &str| format!("fn main() {{ std::thread::spawn(|| {worker}).join().ok(); }}");
    scratch
        .write(
            ".cargo/config.toml",
            "source.crates-io.replace-with = 'here'\nsource.here.directory = 'vendor'",
        )
        .write("vendor/ring/.cargo-checksum.json", r#"{"files":{}}"#)
        .write(
            "vendor/ring/Cargo.toml",
            "[package]\nname = 'ring'\nversion = '1.0.0'\nedition = '2024'",
        )
        .write("vendor/ring/src/lib.rs", library)
        .write(
            "Cargo.toml",
            "[package]\nname = 'log'\nedition = '2024'\n[dependencies]\nring = '1'\n[workspace]",
        )
        .write("src/main.rs", program("ring::start()"));
    scratch
        .run(&["run", "--explore"])
        .assert_exit(0, "without io_uring");
    scratch.write("src/main.rs", program("{ ring::try_start(); panic!() }"));
    assert_ne!(scratch.run(&["run", "--explore"]).code, 0);
}

#[test]
fn a_macro_among_the_members_turns_its_features_on_and_runs_no_test() {
    let scratch = Scratch::new("explore-together-macro");
    let manifest =
        |name: &str, rest: &str| format!("[package]\nname = '{name}'\nedition = '2024'\n{rest}");
    let derive = "[lib]\nproc-macro = true\n[dependencies]\nbase = { path = '../base', features = ['quick'] }";
    scratch
        .write(
            "Cargo.toml",
            "[workspace]\nresolver = '3'\nmembers = ['base', 'derive']",
        )
        .write(
            "base/Cargo.toml",
            manifest("base", "[features]\nquick = []"),
        )
        .write(
            "base/src/lib.rs",
            "#[cfg(feature = \"quick\")]\n#[test]\nfn is_quick() {}",
        )
        .write("derive/Cargo.toml", manifest("derive", derive))
        .write(
            "derive/src/lib.rs",
            "#[test]\nfn writes() { std::fs::write(\"made\", \"\").unwrap() }",
        );
    scratch
        .run(&["test", "--explore"])
        .assert_exit(0, "test is_quick ... ok");
    assert!(!scratch.0.join("derive/made").exists());
}

/// A store whose counter exists only with a feature, which another member turns on.
fn shop(name: &str, add: &str) -> Scratch {
    let scratch = Scratch::new(name);
    let manifest =
        |name: &str, rest: &str| format!("[package]\nname = '{name}'\nedition = '2024'\n{rest}");
    let till = "[dependencies]\nstore = { path = '../store', features = ['sales'] }";
    scratch
        .write(
            "Cargo.toml",
            "[workspace]\nresolver = '3'\nmembers = ['store', 'till']",
        )
        .write("till/Cargo.toml", manifest("till", till))
        .write("till/src/lib.rs", "#[test]\nfn sells() {}")
        .write(
            "store/Cargo.toml",
            manifest("store", "[features]\nsales = []"),
        )
        .write("store/src/lib.rs", store(add));
    scratch
}

fn store(add: &str) -> String {
    format!(
        r#"#![cfg(feature = "sales")]
use std::sync::atomic::{{AtomicU8, Ordering::SeqCst}};
pub fn sell(n: &AtomicU8) {{
    {add};
}}
#[test]
fn sells() {{
    let n = AtomicU8::new(0);
    std::thread::scope(|scope| {{ scope.spawn(|| sell(&n)); sell(&n) }});
    assert_eq!(n.into_inner(), 2);
}}
"#
    )
}

const RACY_ADD: &str = "n.store(n.load(SeqCst) + 1, SeqCst)";

#[test]
fn a_job_audits_a_fix_in_the_build_of_the_workspace() {
    let scratch = shop("explore-audit-together", RACY_ADD);
    scratch.commit();
    scratch.write("store/src/lib.rs", store("n.fetch_add(1, SeqCst)"));
    scratch.commit();

    let job = scratch.run(&["ci", "--since=HEAD^", "--parts=fix,explore"]);
    job.assert_exit(0, "VERIFIED");
    assert!(!job.err.contains("unread"), "{}", job.err);
    let (_, auditing) = job.err.split_once("==> cargo interlock audit").unwrap();
    assert!(!auditing.contains("Compiling store"), "{}", job.err);

    let draft = ["audit", "--from-fix=HEAD", "--workspace", "--out=out"];
    scratch.run(&draft).assert_exit(0, "VERIFIED");
    scratch.run(&["audit", "out"]).assert_exit(0, "VERIFIED");

    // `--lib` would also build a library whose tests are off.
    let till = scratch.read("till/Cargo.toml");
    scratch
        .write("till/Cargo.toml", format!("{till}\n[lib]\ntest = false"))
        .write("till/src/lib.rs", "#[test]\nfn sells() { gone() }")
        .write(
            "store/tests/namesake.rs",
            "#[test]\nfn sells() { panic!() }",
        );
    scratch.run(&["audit", "out"]).assert_exit(0, "VERIFIED");

    // Without the key, as in an older audit, the member is built alone.
    let manifest = scratch.read("out/audit.toml");
    scratch.write("out/audit.toml", manifest.replace("workspace = true\n", ""));
    let alone = scratch.run(&["audit", "out", "--workspace"]);
    alone.assert_exit(4, "no test is called `sells`");
}

#[test]
fn an_accepted_failure_refutes_no_change() {
    let scratch = shop("explore-audit-accepted", RACY_ADD);
    (scratch.run(&["test", "--explore", "--accept"])).assert_exit(0, "1 accepted");
    scratch.commit();
    let tidied =
        "let sold = n.load(SeqCst);\n    n.fetch_or(0, SeqCst);\n    n.store(sold + 1, SeqCst)";
    scratch.write("store/src/lib.rs", store(tidied));
    scratch.commit();

    let audit = || scratch.run(&["audit", "--from-fix=HEAD", "--workspace"]);
    audit().assert_exit(
        0,
        "not verified (no check or test for the bug; 1 test failed",
    );
    std::fs::remove_file(scratch.0.join("interlock-accepted.toml")).unwrap();
    scratch.git(&["commit", "--quiet", "--all", "--amend", "--no-edit"]);
    audit().assert_exit(3, "the fix is incomplete");
}

#[test]
fn a_plain_test_of_the_workspace_needs_no_namesake_of_its_target() {
    let scratch = shop("audit-namesake", "n.fetch_add(1, SeqCst)");
    let gated = "[features]\ndb = []\n[[test]]\nname = 'api'\nrequired-features = ['db']";
    let audit = "[target]\npath = '.'\nworkspace = true\n\
        [[claim]]\nid = 'sells'\ntitle = 'It sells'\n\
        [[claim.check]]\nkind = 'test'\ntest = 'sells'\npackage = 'store'\ntarget = 'api'";
    scratch
        .write(
            "till/Cargo.toml",
            format!("{}\n{gated}", scratch.read("till/Cargo.toml")),
        )
        .write("till/tests/api.rs", "")
        .write(
            "store/tests/api.rs",
            "#[test]\nfn sells() { store::sell(&255.into()); panic!(\"sold out\") }",
        )
        .write("audit.toml", audit);
    scratch
        .run(&["audit", "audit.toml"])
        .assert_exit(3, "sold out");
}

#[test]
fn an_accepted_failure_refutes_a_fix_of_half_its_race() {
    let scratch = shop("explore-audit-half", RACY_ADD);
    let with_two_tests = |add: &str| {
        let one = store(add);
        let (_, test) = one.split_once("#[test]").unwrap();
        let other = test
            .replace("sells", "sells_more")
            .replace("new(0)", "new(7)")
            .replace(", 2)", ", 9)");
        format!("{one}#[test]{other}")
    };
    scratch.write("store/src/lib.rs", with_two_tests(RACY_ADD));
    (scratch.run(&["test", "--explore", "--accept"])).assert_exit(0, "2 accepted");
    scratch.commit();
    let half = format!("if n.load(SeqCst) < 7 {{ n.fetch_add(1, SeqCst); }} else {{ {RACY_ADD} }}");
    scratch.write("store/src/lib.rs", with_two_tests(&half));
    scratch.commit();

    let audit = scratch.run(&["audit", "--from-fix=HEAD", "--workspace"]);
    audit.assert_exit(3, "the fix is incomplete");
    let job = scratch.run(&["ci", "--since=HEAD^", "--parts=fix,explore"]);
    assert!(job.out.contains("incomplete"), "{}", job.out);
}

#[test]
fn a_job_searches_an_accepted_test_again_only_if_it_passes() {
    let scratch = shop("explore-audit-once", RACY_ADD);
    scratch.write(
        "interlock-accepted.toml",
        "version = 1\n[tests]\n\"store/lib::sells\" = [\"fails\", \"races\"]\n",
    );
    (scratch.run(&["test", "--explore", "--accept"])).assert_exit(0, "1 accepted");
    scratch.commit();
    let job_for = |add: &str, more: &[&str]| {
        scratch.write("store/src/lib.rs", store(add));
        scratch.commit();
        scratch.run(&[&["ci", "--since=HEAD^", "--parts=fix,explore"], more].concat())
    };

    let job = job_for("let sold = n.load(SeqCst); n.store(sold + 1, SeqCst)", &[]);
    job.assert_exit(0, "skipped 1 accepted test");
    assert!(!job.err.contains("still failed"), "{}", job.err);
    // A test that another change does not reach may still be a witness of this one.
    let job = job_for("n.fetch_add(1, SeqCst)", &["--since=explore=HEAD"]);
    job.assert_exit(0, "VERIFIED");
    let job = scratch.run(&["ci", "--since=HEAD^", "--parts=fix,explore"]);
    job.assert_exit(0, "VERIFIED");
}

#[test]
fn a_change_of_tests_alone_is_built_for_no_audit() {
    let scratch = shop("audit-only-tests", RACY_ADD);
    let one = store(RACY_ADD);
    let (_, test) = one.split_once("#[test]").unwrap();
    let audit_with = |name: &str, data: &str| {
        let added = format!("#[test]{}", test.replace("sells", name));
        scratch.write("store/src/lib.rs", format!("{one}{added}"));
        scratch.write("store/limits.txt", data);
        scratch.write("store/tests/more.rs", format!("#[test] fn {name}() {{}}"));
        scratch.commit();
        scratch.run(&["audit", "--from-fix=HEAD", "--workspace"])
    };
    scratch.write("store/limits.txt", "1").commit();

    let audit = audit_with("sells_more", "1");
    audit.assert_exit(4, "changes only tests");
    assert!(!audit.err.contains("Compiling"), "{}", audit.err);
    // Any other file may be what the fix has changed.
    audit_with("sells_again", "2").assert_exit(3, "the fix is incomplete");
}

#[test]
fn an_accepted_race_does_not_cover_a_failure_in_every_schedule() {
    let scratch = shop("explore-accepted-always", RACY_ADD);
    let explore = |more: &[&str]| scratch.run(&[&["test", "--explore"], more].concat());
    explore(&["--accept"]).assert_exit(0, "1 accepted");

    scratch.write("store/src/lib.rs", store(&RACY_ADD.replace("+ 1", "+ 3")));
    explore(&[]).assert_exit(1, "but now no schedule that was tried passes");
    explore(&["--accept"]).assert_exit(0, "1 accepted");
    explore(&[]).assert_exit(0, "1 accepted");
}

#[test]
fn an_accepted_race_refutes_no_fix_of_another_one_in_its_function() {
    let scratch = shop("explore-audit-other-race", RACY_ADD);
    let with_hits = |add: &str| {
        let hit = "if n.load(SeqCst) > 7 { HITS.store(HITS.load(SeqCst) + 1, SeqCst) }";
        let one = store(&format!("{add};\n    {hit}"));
        let (_, test) = one.split_once("#[test]").unwrap();
        let other = (test.replace("sells", "hits").replace("new(0)", "new(7)"))
            .replace("n.into_inner()", "HITS.load(SeqCst)");
        format!("{one}static HITS: AtomicU8 = AtomicU8::new(0);\n#[test]{other}")
    };
    scratch.write("store/src/lib.rs", with_hits(RACY_ADD));
    (scratch.run(&["test", "--explore", "--accept"])).assert_exit(0, "2 accepted");
    scratch.commit();
    scratch.write("store/src/lib.rs", with_hits("n.fetch_add(1, SeqCst)"));
    scratch.commit();

    let audit = scratch.run(&["audit", "--from-fix=HEAD", "--workspace"]);
    audit
        .assert_exit(0, "VERIFIED     sells-passes")
        .assert_exit(0, "not verified (1 test failed with the fix");
}
