//! Tests that the workspace is read as cargo builds it: path dependencies, features, cfgs, included
//! files and library versions.

use std::process::Command;

use super::harness::{Run, Scratch, findings, interlock_in};

/// Returns a function that locks its argument twice.
fn bug(name: &str) -> String {
    format!("pub fn {name}(m: &std::sync::Mutex<u8>) {{ let _a = m.lock(); let _b = m.lock(); }}\n")
}

/// Returns the same function under a `cfg`.
fn bug_if(predicate: &str, name: &str) -> String {
    format!("#[cfg({predicate})] {}", bug(name))
}

fn package(scratch: &Scratch, folder: &str, rest: &str, text: &str) {
    let name = folder.rsplit('/').next().unwrap();
    let manifest =
        format!("[package]\nname = '{name}'\nversion = '1.0.0'\nedition = '2021'\n{rest}");
    scratch
        .write(&format!("{folder}/Cargo.toml"), manifest)
        .write(&format!("{folder}/src/lib.rs"), text);
}

fn run(scratch: &Scratch, folder: &str, arguments: &[&str]) -> Run {
    interlock_in(&scratch.0.join(folder), arguments)
}

/// Checks the functions that have findings, and returns the run, whose output is JSON.
#[track_caller]
fn check(scratch: &Scratch, folder: &str, flags: &[&str], expected: &[&str]) -> Run {
    let arguments = [&["check", "--message-format", "json"], flags].concat();
    let run = run(scratch, folder, &arguments);
    let name = |finding: &serde_json::Value| {
        let item = finding["primary"]["item"].as_str().unwrap();
        item.rsplit("::").next().unwrap().to_owned()
    };
    let mut names: Vec<String> = findings(&run).iter().map(name).collect();
    names.sort();
    assert_eq!(names, expected, "{}{}", run.out, run.err);
    run
}

#[test]
fn path_dependencies_are_read_as_their_dependents_build_them() {
    let scratch = Scratch::new("path-dependencies");
    let manifest = "[dependencies]
        near = { path = '../other/near', features = ['asked'], default-features = false }
        off = { path = '../off', optional = true }
        patched = '1'
        too-old = '2'
        [target.'cfg(target_os = \"none\")'.dependencies]
        foreign = { path = '../foreign' }
        [patch.crates-io]
        patched = { path = '../patched' }
        too-old = { path = '../too-old' }";
    package(&scratch, "app", manifest, "pub fn f() {}");
    for name in ["off", "patched", "too-old", "foreign", "far"] {
        package(&scratch, name, "", &bug(&name.replace('-', "_")));
    }
    package(
        &scratch,
        "other/near",
        "[features]\ndefault = ['usual']\nusual = []\nasked = ['dep:far']
         [dependencies]\nfar = { workspace = true, optional = true }",
        &(bug_if("feature = \"asked\"", "asked") + &bug_if("feature = \"usual\"", "usual")),
    );
    scratch
        .write("other/near/src/main.rs", bug("program"))
        .write(
            "other/Cargo.toml",
            "[workspace]\nmembers = ['near']\n[workspace.dependencies]\nfar = { path = '../far' }",
        );

    let built = ["asked", "far", "patched"];
    check(&scratch, "app", &[], &built).assert_exit(1, "\"../far/src/lib.rs\"");
    check(&scratch, "app", &["-p", "far"], &["far"]);
    check(&scratch, "app", &["-p", "app"], &[]);
    let more = ["asked", "far", "off", "patched", "usual"];
    check(&scratch, "app", &["-F", "off,near/usual"], &more);

    scratch.commit();
    check(&scratch, "app", &["--since", "HEAD"], &[]);
    run(&scratch, "app", &["baseline"]).assert_exit(0, "3 places");
    scratch.write("far/src/lib.rs", bug("far") + &bug("new"));
    check(&scratch, "app", &[], &["new"]);
    check(
        &scratch,
        "app",
        &["--since", "HEAD", "--no-baseline"],
        &["new"],
    );
}

#[test]
fn a_dependency_outside_the_repository_is_reported_on_request() {
    let scratch = Scratch::new("external-paths");
    let text = "pub fn caller(m: &std::sync::Mutex<u8>) { let _a = m.lock(); far::locks(m); }";
    package(
        &scratch,
        "app",
        "[dependencies]\nfar = { path = '../far' }",
        text,
    );
    let locks = "pub fn locks(m: &std::sync::Mutex<u8>) { let _b = m.lock(); }\n";
    package(&scratch, "far", "", &(bug("far") + locks));
    scratch.write("app/.git/HEAD", "");

    check(&scratch, "app", &[], &["locks"]).assert_exit(1, "`--external-paths` shows them");
    check(&scratch, "app", &["--external-paths"], &["far", "locks"]);
    check(&scratch, "app", &["-p", "far"], &["far", "locks"]);
    run(&scratch, "app", &["baseline"]).assert_exit(0, "1 place;");
}

#[test]
fn a_missing_path_dependency_is_named() {
    let scratch = Scratch::new("missing-path");
    package(
        &scratch,
        "app",
        "[dependencies]\ngone = { path = '../gone' }",
        "pub fn f() {}",
    );
    run(&scratch, "app", &["check"]).assert_exit(
        0,
        "not read: ../gone/Cargo.toml:1: a path dependency of `app`: no such file",
    );
}

#[test]
fn a_vendored_library_keeps_its_library_model() {
    let scratch = Scratch::new("vendored");
    let text = "pub fn f(m: &spin::Mutex<u8>) { let _a = m.lock(); let _b = m.lock(); }";
    package(
        &scratch,
        "app",
        "[dependencies]\nspin = { path = '../spin' }",
        text,
    );
    let source = "pub struct Mutex<T>(T); impl<T> Mutex<T> { pub fn lock(&self) -> u8 { 0 } }";
    package(&scratch, "spin", "", source);
    check(&scratch, "app", &[], &["f"]);
}

#[test]
fn an_audit_notices_changes_above_the_workspace() {
    let scratch = Scratch::new("audit-above");
    let text = "pub struct Node { log: std::sync::Mutex<u8> }
                pub fn append(node: &Node) { let _log = node.log.lock(); far::f(); }";
    package(
        &scratch,
        "app",
        "[dependencies]\nfar = { path = '../far' }",
        text,
    );
    package(&scratch, "far", "", "pub fn f() {}");
    let audit = "[target]\npath = '.'\n[[claim]]\nid = 'once'\ntitle = 'Once'
        check = [{ kind = 'lock-not-acquired-while', lock = 'Node::log', within = 'append' }]
        control = [{ edit = 'append', insert_before = 'far::f()', with = 'let b = node.log.lock();' }]";
    scratch.write("app/audit.toml", audit).commit();

    let clean = run(&scratch, "app", &["audit", "."]);
    assert!(!clean.assert_exit(0, "VERIFIED").out.contains("dirty"));
    scratch.write("far/src/lib.rs", "pub fn f() { }");
    let changed = run(&scratch, "app", &["audit", "."]).out;
    assert!(
        changed.contains("changes in `../far/src/lib.rs`"),
        "{changed}"
    );
}

#[test]
fn features_of_other_platforms_follow_the_resolver() {
    let scratch = Scratch::new("platform-features");
    let manifest = "[dependencies]\npool = { path = '../pool' }
        [target.'cfg(any(unix, windows))'.dependencies]
        pool = { path = '../pool', features = ['here'] }
        [target.'cfg(target_os = \"none\")'.dependencies]
        pool = { path = '../pool', features = ['there'] }
        [target.wasm32-unknown-unknown.dependencies]
        pool = { path = '../pool', features = ['there'] }";
    package(&scratch, "app", manifest, "");
    let text = bug_if("feature = \"here\"", "here") + &bug_if("feature = \"there\"", "there");
    package(&scratch, "pool", "[features]\nhere = []\nthere = []", &text);

    scratch.write(
        "Cargo.toml",
        "[workspace]\nmembers = ['app']\nresolver = '2'",
    );
    check(&scratch, "", &[], &["here"]);
    check(&scratch, "", &["--each-feature"], &["here", "there"]);
    // The second pass reads the feature once something on this platform can enable it.
    let manifest = format!("{manifest}\n[features]\nfull = ['pool/there']");
    package(&scratch, "app", &manifest, "");
    check(&scratch, "", &[], &["here", "there"]);
    check(&scratch, "", &["--no-second-pass"], &["here"]);
    scratch.write(
        "Cargo.toml",
        "[workspace]\nmembers = ['app']\nresolver = '1'",
    );
    check(&scratch, "", &["--no-second-pass"], &["here", "there"]);
}

#[test]
fn cfgs_come_from_the_first_source_of_rustflags() {
    let scratch = Scratch::new("rustflags");
    let names = [
        "of_build",
        "of_target",
        "of_other",
        "of_plain",
        "of_encoded",
    ];
    package(
        &scratch,
        "app",
        "",
        &names.map(|name| bug_if(name, name)).concat(),
    );
    let check = |variables: &[(&str, &str)], expected: &str| {
        let output = Command::new(env!("CARGO_BIN_EXE_cargo-interlock"))
            .args(["interlock", "check", "--message-format", "json"])
            .current_dir(scratch.0.join("app"))
            .env_remove("RUSTFLAGS")
            .env_remove("CARGO_ENCODED_RUSTFLAGS")
            .envs(variables.iter().copied())
            .output()
            .unwrap();
        let out = String::from_utf8(output.stdout).unwrap();
        let found = names
            .iter()
            .filter(|name| out.contains(&format!("app::{name}")));
        assert_eq!(found.collect::<Vec<_>>(), [&expected], "{out}");
    };

    let config = "[build]\nrustflags = '--cfg of_build'
        [target.wasm32-unknown-unknown]\nrustflags = ['--cfg', 'of_other']";
    scratch.write(".cargo/config.toml", config);
    check(&[], "of_build");
    let nearer = "[target.'cfg(all())']\nrustflags = ['--cfg=of_target']";
    scratch.write("app/.cargo/config.toml", nearer);
    check(&[], "of_target");

    let plain = ("RUSTFLAGS", "-g --cfg of_plain");
    check(&[plain], "of_plain");
    let encoded = ("CARGO_ENCODED_RUSTFLAGS", "--cfg\x1fof_encoded");
    check(&[plain, encoded], "of_encoded");
}

#[test]
fn included_configuration_may_be_cyclic_missing_or_broken() {
    let scratch = Scratch::new("included-configuration");
    let flags = "\u{feff}include = ['.cargo/config.toml']\r\nbuild.rustflags = '--cfg on'\r\n";
    scratch
        .package(&bug_if("on", "on"))
        .write(
            ".cargo/config.toml",
            "include = ['../flags.toml', 'gone.toml', 'broken.toml']",
        )
        .write(".cargo/broken.toml", "[")
        .write("flags.toml", flags);
    check(&scratch, "", &[], &["on"])
        .assert_exit(1, "`.cargo/gone.toml` is not read")
        .assert_exit(1, "`.cargo/broken.toml` is not read");
    check(scratch.write("flags.toml", ""), "", &[], &[]);
}

#[test]
fn the_earlier_state_has_the_included_files() {
    let scratch = Scratch::new("included-since");
    package(&scratch, "app", "", "include!(\"../../beside.rs\");");
    scratch
        .write("beside.rs", bug_if("panic = \"abort\"", "old"))
        .write(".cargo/config.toml", "include = ['more.toml']")
        .write(".cargo/more.toml", "profile.dev.panic = 'abort'")
        .commit();
    check(&scratch, "app", &[], &["old"]);
    check(&scratch, "app", &["--since", "HEAD"], &[]);
}

#[test]
fn an_audit_doubts_the_code_that_flags_leave_out() {
    let scratch = Scratch::new("audit-flags");
    let audit = "[target]\npath = '.'\n[[claim]]\nid = 'once'\ntitle = 'Once'
        check = [{ kind = 'lock-not-acquired-while', lock = 'Node::log', within = 'append' }]
        control = [{ edit = 'append', insert_before = 'f()', with = 'let b = node.log.lock();' }]";
    let text = "pub struct Node { log: std::sync::Mutex<u8> } fn f() {}
        pub fn append(node: &Node) {
            let _log = node.log.lock();
            f();
            #[cfg(any(panic = \"unwind\", target_feature = \"avx2\"))] let _b = node.log.lock();
        }";
    scratch.package(text).write("audit.toml", audit);
    scratch.write(".cargo/config.toml", "include = ['more.toml']");
    scratch.write(".cargo/more.toml", "").commit();
    scratch.run(&["audit"]).assert_exit(3, "REFUTED");
    scratch.write(".cargo/more.toml", "build.rustflags = '-Cpanic=abort'");
    scratch
        .run(&["audit"])
        .assert_exit(4, "INCONCLUSIVE")
        .assert_exit(4, "changes in `.cargo/more.toml`");
}

#[test]
fn a_requested_feature_is_checked_if_its_package_is_read() {
    let scratch = Scratch::new("dependency-features");
    let manifest = "[dependencies]\nunread = '1'\nnear = { path = '../far', package = 'far' }";
    package(&scratch, "app", manifest, "pub fn f() {}");
    package(&scratch, "far", "", "");
    run(&scratch, "app", &["-F", "unread/f"]).assert_exit(0, "");
    for request in ["near/f", "near?/f", "other/f"] {
        assert!(
            run(&scratch, "app", &["-F", request])
                .err
                .contains("check --features")
        );
    }
}

#[test]
fn cfgs_of_a_build_script_are_on_or_named() {
    let scratch = Scratch::new("build-script");
    let script = r#"fn main() {
        println!("cargo:rustc-cfg=always");
        if probe() { println!("cargo::rustc-cfg=probed"); }
    }"#;
    scratch
        .package(&(bug_if("always", "always") + &bug_if("probed", "probed")))
        .write("build.rs", script);
    check(&scratch, "", &[], &["always"]).assert_exit(1, "`--cfg probed`");
    let given = check(&scratch, "", &["--cfg", "probed"], &["always", "probed"]);
    assert!(!given.out.contains("`--cfg probed`"));
}

#[test]
fn an_included_file_belongs_to_the_including_module() {
    let scratch = Scratch::new("include");
    let text = r#"
        pub mod inner {
            include!("parts/store.rs");
            pub fn twice(store: &self::Store) { let _a = store.0.lock(); locks(store); }
        }
        #[cfg(off)] include!("off.rs");
        include!(concat!(env!("CARGO_MANIFEST_DIR"), "/top.in"));"#;
    let store = "use std::sync::Mutex; pub struct Store(Mutex<u8>); mod below;
                 fn locks(store: &Store) { let _b = store.0.lock(); }";
    scratch
        .package(text)
        .write("src/parts/store.rs", store)
        .write("src/parts/below.rs", bug("below"))
        .write("src/off.rs", bug("off"))
        .write("top.in", bug("top"));
    check(&scratch, "", &[], &["below", "locks", "top"]).assert_exit(1, "src/parts/store.rs");
}

#[test]
fn an_include_that_is_not_followed_is_named() {
    let scratch = Scratch::new("bad-include");
    let text = r#"pub fn f() {}
        include!("lib.rs");
        include!("../../outside.txt");
        include!(concat!(env!("OUT_DIR"), "/made.rs"));
        include!("gone.rs");
        include!("ring.rs");"#;
    package(&scratch, "app", "", text);
    scratch
        .write("outside.txt", bug("outside"))
        .write("app/src/ring.rs", "include!(\"lib.rs\");");
    check(&scratch, "app", &[], &[])
        .assert_exit(0, "`lib.rs` names its own file")
        .assert_exit(0, "`../../outside.txt` is outside the package")
        .assert_exit(0, "is not read: src/lib.rs:4")
        .assert_exit(0, "src/gone.rs")
        .assert_exit(0, "part of itself");
}

#[test]
fn each_crate_has_its_own_version_of_a_library() {
    let scratch = Scratch::new("versions");
    for (name, version) in [("old", "0.12"), ("new", "0.13")] {
        let text = format!(
            "pub fn {name}(l: &parking_lot::RwLock<u8>) {{ let _a = l.write(); l.read_recursive(); }}"
        );
        package(
            &scratch,
            name,
            &format!("[dependencies]\nparking_lot = '{version}'"),
            &text,
        );
    }
    scratch.write("Cargo.toml", "[workspace]\nmembers = ['old', 'new']");
    check(&scratch, "", &[], &["old"]);

    // Only the lock file tells which version an open requirement stands for.
    let manifest = "[package]\nname = 'old'\nversion = '1.0.0'\n[dependencies]\nparking_lot = '*'";
    let lock = "version = 4
        [[package]]\nname = 'old'\nversion = '1.0.0'\ndependencies = ['parking_lot 0.12.5']
        [[package]]\nname = 'parking_lot'\nversion = '0.12.5'
        [[package]]\nname = 'parking_lot'\nversion = '0.13.0'";
    scratch
        .write("old/Cargo.toml", manifest)
        .write("Cargo.lock", lock);
    assert!(
        !check(&scratch, "", &[], &["old"])
            .out
            .contains("Cargo.lock")
    );

    scratch.write("Cargo.lock", lock.replace("version = 4", "version = 9"));
    check(&scratch, "", &[], &["old"]).assert_exit(1, "has the unknown version 9");
    scratch.write("Cargo.lock", "<<<<<<< HEAD");
    check(&scratch, "", &[], &[]).assert_exit(0, "`Cargo.lock` is not read");
}

#[test]
fn a_run_says_when_features_hide_most_of_the_code() {
    let scratch = Scratch::new("features-hint");
    let gated = "#[cfg(feature = \"sync\")] pub mod sync;";
    package(&scratch, "app", "[features]\nsync = []\nother = []", gated);
    scratch
        .write("app/src/sync.rs", "mod cache;")
        .write("app/src/sync/cache.rs", "pub fn f() {}");

    let hint = "cargo interlock check --features sync\n";
    run(&scratch, "app", &["check"]).assert_exit(0, hint);
    run(&scratch, "app", &["check", "--no-second-pass"]).assert_exit(5, hint);
    scratch.write("app/src/lib.rs", format!("{gated} pub fn g() {{}}"));
    assert!(run(&scratch, "app", &["check"]).err.contains(hint));
    assert!(
        !run(&scratch, "app", &["check", "-F", "sync"])
            .err
            .contains("--features")
    );
}

#[test]
fn each_feature_reads_every_optional_part_and_reports_it_once() {
    let scratch = Scratch::new("each-feature");
    let text = bug("always")
        + &bug_if("feature = \"b\"", "with_b")
        + &bug_if("not(feature = \"usual\")", "unusual")
        + "#[cfg(all(feature = \"a\", not(feature = \"b\")))] mod alone;
           pub fn inside(m: &std::sync::Mutex<u8>) {
               let _a = m.lock();
               #[cfg(all(feature = \"b\", not(feature = \"a\")))] let _b = m.lock();
           }";
    let features = "[features]\ndefault = ['usual']\nusual = []\na = []\nb = []\nidle = []";
    package(&scratch, "app", features, &text);
    let allowed = format!(
        "// interlock: allow(reentrant-lock): a test\n{}",
        bug("allowed")
    );
    scratch.write("app/src/alone.rs", bug("only_a") + &allowed);

    let plain = check(&scratch, "app", &[], &["always", "with_b"]);
    let all = ["always", "inside", "only_a", "unusual", "with_b"];
    let merged = check(&scratch, "app", &["--each-feature"], &all);
    let fingerprint = findings(&plain)[0]["fingerprint"].to_string();
    merged
        .assert_exit(1, &fingerprint)
        .assert_exit(1, "src/alone.rs")
        .assert_exit(1, "findings of 5 builds");

    run(&scratch, "app", &["baseline", "--each-feature"]).assert_exit(0, "5 places");
    check(&scratch, "app", &["--each-feature"], &[]);
    check(&scratch, "app", &[], &[]);
}

#[test]
fn each_feature_skips_and_names_a_build_that_does_not_compile() {
    let scratch = Scratch::new("each-feature-compile-error");
    let both = "all(feature = \"a\", feature = \"b\")";
    let neither = "not(any(feature = \"a\", feature = \"b\"))";
    let text = format!(
        "#[cfg({both})] compile_error!(\"only one\");\n#[cfg({neither})] compile_error!(\"one\");\n"
    ) + &bug_if(both, "both")
        + &bug_if(neither, "neither")
        + &bug_if("feature = \"b\"", "with_b")
        + &bug_if("feature = \"extra\"", "extra");
    let features = "[features]\ndefault = ['a']\na = []\nb = []\nextra = []";
    package(&scratch, "app", features, &text);

    check(&scratch, "app", &["--each-feature"], &["extra", "with_b"])
        .assert_exit(
            1,
            "`--all-features` is skipped: it reaches the `compile_error!` at src/lib.rs:1",
        )
        .assert_exit(1, "`--no-default-features` is skipped");
}
