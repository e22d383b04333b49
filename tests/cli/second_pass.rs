//! Tests of the second pass, which reads the code behind features that are off.

use crate::harness::{Scratch, TWICE, findings};

const MANIFEST: &str =
    "[package]\nname = \"sample\"\nedition = \"2021\"\n[features]\na = []\nb = []\n[workspace]\n";

const METER: &str = "pub struct Meter { count: std::sync::Mutex<u32> }
impl Meter {
    pub fn tick(&self) { *self.count.lock().unwrap() += 1; }
    pub fn report(&self) {
        let _count = self.count.lock().unwrap();
        #[cfg(feature = \"a\")]
        self.tick();
    }
}
";

const MODULES: &str = "pub fn plain() {}
#[cfg(feature = \"a\")] pub mod a;
#[cfg(feature = \"b\")] pub mod b;
";

fn package(name: &str, source: &str) -> Scratch {
    let scratch = Scratch::new(&format!("second-pass-{name}"));
    scratch.package(source).write("Cargo.toml", MANIFEST);
    scratch.write("src/a.rs", TWICE).write("src/b.rs", TWICE);
    scratch
}

/// Returns the level and the features of each finding.
fn found(scratch: &Scratch, flags: &[&str]) -> Vec<String> {
    let run = scratch.run(&[&["check", "--format=json"], flags].concat());
    assert!(run.out.contains("coverage"), "{}", run.err);
    let brief = |finding: &serde_json::Value| {
        let [level, message] = ["level", "message"].map(|key| finding[key].as_str().unwrap());
        let features = message.split(" (with --features").nth(1).unwrap_or("");
        format!("{level}{}", features.trim_end_matches(')'))
    };
    findings(&run).iter().map(brief).collect()
}

#[test]
fn a_finding_names_its_feature_and_is_at_most_a_warning() {
    let scratch = package("level", METER);
    assert_eq!(found(&scratch, &["-Dreentrant-lock"]), ["warn a"]);
    assert_eq!(found(&scratch, &["--features=a"]), ["deny"]);
    for place in ["src/lib.rs:3", "src/lib.rs:7"] {
        scratch
            .run(&["why", place])
            .assert_exit(0, "second pass: warn[reentrant-lock]");
    }
    for (release, expected) in [("0.1", "note a"), ("0.2", "warn a")] {
        scratch.write("interlock.toml", format!("lints-as-of = \"{release}\""));
        assert_eq!(found(&scratch, &[]), [expected]);
    }
}

#[test]
fn flags_and_settings_leave_features_off() {
    let scratch = package("off", MODULES);
    assert_eq!(found(&scratch, &[]), ["warn a", "warn b"]);
    assert_eq!(found(&scratch, &["--features=b"]), ["deny"]);
    assert!(found(&scratch, &["--no-second-pass"]).is_empty());
    assert!(found(&scratch, &["--no-default-features"]).is_empty());
    scratch.write("interlock.toml", "skip-features = [\"*/a\"]");
    assert_eq!(found(&scratch, &[]), ["warn b"]);
}

#[test]
fn of_two_exclusive_features_one_is_read_and_the_other_named() {
    let scratch = package("exclusive", MODULES);
    scratch.write(
        "src/a.rs",
        format!("#[cfg(feature = \"b\")] compile_error!(\"one\");\n{TWICE}"),
    );
    assert_eq!(found(&scratch, &[]), ["warn a"]);
    scratch.run(&[]).assert_exit(0, "(see --each-feature): b");
}

#[test]
fn a_suppression_in_such_code_is_used() {
    let comment = "self.tick(); // interlock: allow(reentrant-lock): known";
    let scratch = package("suppressed", &METER.replace("self.tick();", comment));
    scratch
        .run(&["--fail-on=note"])
        .assert_exit(0, "1 suppressed");
}

#[test]
fn a_baseline_and_an_earlier_revision_have_the_findings() {
    let scratch = package("known", MODULES);
    scratch.write("src/b.rs", "").git(&["init"]);
    scratch.commit();
    scratch.run(&["baseline"]).assert_exit(0, "with 1 place");
    scratch.write("src/b.rs", TWICE);
    assert_eq!(found(&scratch, &[]), ["warn b"]);
    assert_eq!(
        found(&scratch, &["--since=HEAD", "--no-baseline"]),
        ["warn b"]
    );
}

#[test]
fn every_format_and_option_copes_with_the_added_files() {
    let scratch = package("formats", MODULES);
    for format in "human steps rustc-json sarif github gitlab junit markdown html".split(' ') {
        let flags = [
            "--format",
            format,
            "--witness",
            "--fix",
            "--allow-no-vcs",
            "--allow-dirty",
            "-psample",
        ];
        scratch.run(&flags).assert_exit(0, "a.rs");
    }
}

#[test]
fn the_two_passes_do_not_replace_each_others_cache() {
    let scratch = package("cache", MODULES);
    let written = |flags: &[&str]| {
        scratch.run(flags);
        ["facts.pack", "facts.features.pack"].map(|name| {
            let pack = scratch.0.join("target/interlock").join(name);
            pack.metadata().unwrap().modified().unwrap()
        })
    };
    let first = written(&[]);
    assert_eq!([written(&["graph"]), written(&[])], [first, first]);
}

#[test]
fn a_large_workspace_keeps_the_callees_callers_and_opposite_orders() {
    let source = "use std::sync::Mutex;
pub struct S { x: Mutex<u8>, y: Mutex<u8>, z: Mutex<u8>, w: Mutex<u8> }
impl S {
    pub fn forth(&self) { let _x = self.x.lock(); let _y = self.y.lock(); }
    #[cfg(feature = \"a\")]
    pub fn back(&self) { let _y = self.y.lock(); let _x = self.x.lock(); }
    pub fn holds(&self) { let _z = self.z.lock(); self.between(); }
    fn between(&self) { self.trace(); }
    fn trace(&self) { #[cfg(feature = \"b\")] let _z = self.z.lock(); }
    #[cfg(all(feature = \"a\", feature = \"b\"))]
    pub fn outer(&self) { let _w = self.w.lock(); self.middle(); }
    fn middle(&self) { self.inner(); }
    fn inner(&self) { let _w = self.w.lock(); }
}
";
    let scratch = large_package("large", source);
    assert_eq!(found(&scratch, &[]), ["warn a", "warn b", "warn a,b"]);
}

/// Returns a package that is too large to be analysed again as a whole.
fn large_package(name: &str, source: &str) -> Scratch {
    let calls = "idle();\n".repeat(1100);
    package(
        name,
        &format!("{source}\nfn idle() {{}}\npub fn rest() {{ {calls} }}"),
    )
}

#[test]
fn no_finding_rests_on_a_caller_that_was_left_out() {
    let source = "use std::sync::Arc; use tokio::sync::Notify;
pub struct Owner { pub wake: Arc<Notify> }
#[cfg(feature = \"a\")]
impl Owner {
    pub fn new() -> Self {
        let wake = Arc::new(Notify::new());
        let own = wake.clone();
        tokio::spawn(async move { loop { own.notified().await; } });
        Owner { wake }
    }
}
pub fn run() { #[cfg(feature = \"a\")] let _owner = Owner::new(); }";
    let scratch = large_package("caller", source);
    scratch.write(
        "Cargo.toml",
        format!("{MANIFEST}[dependencies]\ntokio = \"1\""),
    );
    assert_eq!(found(&scratch, &[]), ["warn a"]);
    scratch.write("src/main.rs", "fn main() { sample::run(); }");
    assert!(found(&scratch, &[]).is_empty());
}

#[test]
fn a_path_may_name_a_module_that_is_off() {
    let scratch = package("path", MODULES);
    assert_eq!(found(&scratch, &["src/a.rs"]), ["warn a"]);
    assert_eq!(found(&scratch, &["src/lib.rs", "src/b.rs"]), ["warn b"]);
}

#[test]
fn a_macro_may_add_the_predicate() {
    let source = "use std::sync::Mutex;
macro_rules! cfg_a { ($($item:item)*) => { $(#[cfg(feature = \"a\")] $item)* } }
pub struct S(Mutex<u8>);
cfg_a! {
    pub fn free(lock: &Mutex<u8>) { let _x = lock.lock(); let _y = lock.lock(); }
    impl S { pub fn method(&self) { let _x = self.0.lock(); let _y = self.0.lock(); } }
    pub mod a;
}";
    assert_eq!(found(&large_package("macro", source), &[]), ["warn a"; 3]);
}

#[test]
fn code_that_needs_a_feature_off_is_left_to_each_feature() {
    let source = MODULES.replace(
        "feature = \"a\"",
        "all(feature = \"a\", not(feature = \"b\"))",
    );
    let scratch = package("negated", &source);
    assert_eq!(found(&scratch, &[]), ["warn b"]);
    scratch
        .run(&[])
        .assert_exit(0, "--each-feature is more thorough");
    assert_eq!(found(&scratch, &["--each-feature"]).len(), 2);
}

#[test]
fn unread_code_fails_only_if_its_feature_is_on() {
    let scratch = package("unread", MODULES);
    scratch.write("src/a.rs", "fn f( {");
    scratch
        .run(&["--fail-on-unread"])
        .assert_exit(0, "not read in that pass: src/a.rs");
    scratch
        .run(&["--fail-on-unread", "--features=a"])
        .assert_exit(4, "not read");
}

#[test]
fn a_crate_that_is_wholly_behind_a_feature_is_analysed() {
    let scratch = package("wholly", "#[cfg(feature = \"a\")] pub mod a;");
    scratch.run(&[]).assert_exit(0, "1 finding");
    scratch.run(&["baseline"]).assert_exit(0, "with 1 place");
}

#[test]
fn a_feature_that_implies_a_refused_one_stays_off() {
    let scratch = package("implied", MODULES);
    scratch.write(
        "Cargo.toml",
        MANIFEST.replace("b = []", "b = [\"c\"]\nc = [\"a\"]"),
    );
    scratch.write("src/a.rs", "compile_error!(\"no\");");
    assert!(found(&scratch, &[]).is_empty());
    scratch
        .run(&[])
        .assert_exit(0, "(see --each-feature): a, b, c");
}

#[test]
fn a_suppression_is_unused_only_if_no_feature_needs_it() {
    let scratch = Scratch::new("unused-in-each-feature");
    scratch.package(
        "pub fn f(m: &std::sync::Mutex<u8>) {
            #[cfg(feature = \"a\")]
            let a = m.lock();
            let b = m.lock(); // interlock: allow(reentrant-lock): needed with `a`
        }
        pub fn g() {} // interlock: allow(reentrant-lock): never needed
        ",
    );
    scratch.write(
        "Cargo.toml",
        scratch.read("Cargo.toml") + "[features]\na = []\n",
    );
    scratch
        .run(&["--each-feature", "--format=short"])
        .assert_exit(1, "src/lib.rs:6:")
        .assert_exit(1, "1 finding:");
}
