//! Tests of the second pass, which reads the code behind features that are off.

use crate::harness::{Scratch, TWICE, findings};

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
    let manifest = "[package]\nname = \"sample\"\nedition = \"2021\"\n[features]\na = []\nb = []\n[workspace]\n";
    scratch.package(source).write("Cargo.toml", manifest);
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
fn idle() {}
";
    let scratch = package(
        "large",
        &format!("{source}pub fn rest() {{ {} }}", "idle();\n".repeat(1100)),
    );
    assert_eq!(found(&scratch, &[]), ["warn a", "warn b", "warn a,b"]);
}
