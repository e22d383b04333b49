//! Tests recorded builds with unusual flags and sources, and those that fail.

use std::path::Path;
use std::process::Command;

use super::harness::{Run, Scratch, interlock_with, root};
use super::model_command::scratch;

/// An inversion whose locks get their names only from call stacks.
const BEHIND_A_HELPER: &str = "use std::sync::{Mutex, MutexGuard};
static A: Mutex<u8> = Mutex::new(0);
static B: Mutex<u16> = Mutex::new(0);
fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> { mutex.lock().unwrap() }
pub fn emit(all: &[Box<dyn Fn()>]) {
    let _a = locked(&A);
    for own in all { own() }
}
pub fn attach(all: &mut Vec<Box<dyn Fn()>>) {
    let _b = locked(&B);
    *locked(&A) += 1;
    all.push(Box::new(|| *locked(&B) += 1));
}
#[test]
fn both() {
    let mut all = Vec::new();
    attach(&mut all);
    emit(&all);
}
";

const NAMES: &str = "::A` and `";
const LOST_STACKS: &str = "call stacks have no lines";

fn package(name: &str, dependencies: &str, source: &str) -> Scratch {
    let package = Scratch::new(name);
    let manifest = format!(
        "[package]\nname = '{name}'\nedition = '2021'\n[workspace]\n[dependencies]\n{dependencies}\n"
    );
    package
        .write("Cargo.toml", manifest)
        .write("src/lib.rs", source);
    package
}

fn test(package: &Scratch, variables: &[(&str, &str)]) -> Run {
    let (target, mut all) = (scratch("target"), Vec::new());
    all.extend(
        variables
            .iter()
            .map(|(name, value)| (*name, Path::new(value))),
    );
    all.push(("CARGO_TARGET_DIR", &target));
    let _ = std::fs::remove_dir_all(package.0.join("record"));
    let line = "test --lib --format=short --fail-on=warn --record record";
    interlock_with(&package.0, &all, &Vec::from_iter(line.split(' ')))
}

#[test]
fn flags_that_change_paths_or_lines_change_no_finding() {
    let package = package("recorded-paths", "", BEHIND_A_HELPER);
    let root = package.0.canonicalize().unwrap().display().to_string();
    package.write("flags", "--remap-path-prefix\nsrc=/elsewhere\n");
    for flags in [
        format!("--remap-path-prefix={root}=/build"),
        format!("--remap-path-prefix {root}= --cap-lints=warn -Cdebuginfo=0"),
        format!("@{root}/flags"),
    ] {
        let run = test(&package, &[("RUSTFLAGS", &flags)]);
        run.assert_exit(1, NAMES);
        assert!(!run.out.contains(LOST_STACKS), "{}", run.out);
    }
}

#[test]
fn a_moved_workspace_keeps_its_stacks_without_a_new_build() {
    let package = package("recorded-moved", "", BEHIND_A_HELPER);
    test(&package, &[]).assert_exit(1, NAMES);
    let moved = Scratch::new("recorded-elsewhere");
    std::fs::rename(&package.0, &moved.0).unwrap();

    let run = test(&moved, &[]);
    run.assert_exit(1, NAMES);
    assert!(!run.err.contains("Compiling recorded-moved"), "{}", run.err);
    assert!(!run.out.contains(LOST_STACKS), "{}", run.out);
}

#[test]
#[cfg(target_os = "linux")]
fn a_run_that_lost_its_stacks_says_so() {
    let package = package("recorded-stripped", "", BEHIND_A_HELPER);
    test(&package, &[("RUSTFLAGS", "-Clink-arg=-s")]).assert_exit(1, LOST_STACKS);
}

#[test]
fn the_recorder_is_blamed_for_its_own_errors_only() {
    let package = package("recorded-errors", "other.path = 'other'", "");
    package
        .write("other/Cargo.toml", "[package]\nname = 'other'\n")
        .write("other/src/lib.rs", "pub type Lock = std::sync::Mutex<u8>;");
    let size = size_of::<std::sync::Mutex<u8>>();
    let sized = |ty: &str| format!("const _: () = assert!(size_of::<{ty}>() == {size});");
    for (source, message) in [
        (
            sized("std::sync::Mutex<u8>"),
            "error: lock recording causes this error",
        ),
        (
            sized("other::Lock"),
            "note: if plain cargo compiles `recorded_errors`",
        ),
    ] {
        test(package.write("src/lib.rs", source), &[]).assert_exit(101, message);
    }

    // With the real `std`, this function has another error, which hides that of the moved value.
    for (statement, code) in [("own.lok();", "E0599"), ("drop(own);", "E0382")] {
        let source =
            format!("pub fn f(own: std::sync::Mutex<u8>) -> other::Lock {{\n{statement}\nown }}");
        let run = test(package.write("src/lib.rs", source), &[]);
        run.assert_exit(101, code);
        assert!(!run.err.contains("causes this error"), "{}", run.err);
    }
}

#[test]
fn a_vendored_tokio_is_recorded_offline_unless_its_patches_fail() {
    let source = "#[test] fn both() {
        let (a, b) = (tokio::sync::Mutex::new(0), tokio::sync::Mutex::new(0));
        drop((a.try_lock(), b.try_lock()));
    }";
    let package = package(
        "recorded-vendored",
        "tokio = { version = '1', features = ['sync'] }",
        source,
    );
    package.write(
        "Cargo.lock",
        std::fs::read(root().join("fixtures/recorded/Cargo.lock")).unwrap(),
    );
    let mut cargo = Command::new("cargo");
    cargo.args(["vendor", "--respect-source-config"]);
    let vendored = cargo.current_dir(&package.0).output().unwrap();
    assert!(vendored.status.success(), "{vendored:?}");
    package.write(".cargo/config.toml", vendored.stdout);
    // The target directory is not shared, because it remembers the libraries that are not recorded.
    let home = package.0.join("home");
    let target = package.0.join("target");
    let variables = [("CARGO_HOME", &*home), ("CARGO_TARGET_DIR", &*target)];
    let test = |setting| {
        interlock_with(
            &package.0,
            &variables,
            &["test", "--lib", "--offline", setting],
        )
    };

    let run = test("--config=profile.dev.debug=0");
    run.assert_exit(0, "1 passed");
    assert!(!run.out.contains("are not recorded"), "{}", run.out);

    let sums = "vendor/tokio/.cargo-checksum.json";
    let mut checksums: serde_json::Value = serde_json::from_str(&package.read(sums)).unwrap();
    checksums["files"] = serde_json::json!({});
    package.write(sums, checksums.to_string());

    // This name hides the hooks from the patched code.
    let lib = "vendor/tokio/src/lib.rs";
    package.write(
        lib,
        package.read(lib) + "extern crate self as interlock_recorder;",
    );
    // Only another setting makes cargo compile a vendored crate again.
    test("--config=profile.dev.debug=1")
        .assert_exit(0, "1 passed")
        .assert_exit(
            0,
            "are not recorded: it does not compile with the tool's instrumentation",
        );

    std::fs::remove_file(package.0.join("vendor/tokio/src/runtime/handle.rs")).unwrap();
    test("--config=profile.dev.debug=2").assert_exit(0, "the patch `runtime-handle` does not fit");
}

#[test]
fn a_stuck_test_lets_the_others_clean_up() {
    let scratch = Scratch::with_warm_target("recorded-clean-up");
    scratch.package(
        r#"#[test] fn deadlocks() {
            let lock = std::sync::Mutex::new(());
            let _first = lock.lock();
            let _second = lock.lock();
        }
        #[test] fn swaps() {
            let old = std::fs::read("settings").unwrap();
            std::fs::write("settings", "the test's").unwrap();
            std::thread::sleep(std::time::Duration::from_secs(3));
            std::fs::write("settings", old).unwrap();
        }"#,
    );
    scratch.write("settings", "mine");
    let run = scratch.run(&["test", "--lib", "--", "--test-threads=2"]);
    run.assert_exit(1, "test swaps ... ok");
    assert_eq!(scratch.read("settings"), "mine");
}

#[test]
#[cfg(all(target_os = "linux", target_env = "gnu"))]
fn a_test_that_outlives_its_stuck_worker_cleans_up_and_fails() {
    let scratch = Scratch::with_warm_target("recorded-watchdog");
    scratch.package(
        r#"#![cfg(test)]
        unsafe extern "C" { safe fn atexit(handler: extern "C" fn()) -> i32; }
        extern "C" fn last() { std::fs::write("handler", "ran").unwrap() }
        extern "C" fn first() { atexit(last); }
        #[used] #[unsafe(link_section = ".init_array")] static FIRST: extern "C" fn() = first;
        #[test] fn gives_up() {
            std::thread::spawn(|| {
                let lock = std::sync::Mutex::new(());
                let _first = lock.lock();
                let _second = lock.lock();
            });
            std::thread::sleep(std::time::Duration::from_secs(3));
        }"#,
    );
    scratch
        .run(&["test", "--lib"])
        .assert_exit(1, "test gives_up ... ok")
        .assert_exit(1, "error: test failed");
    assert_eq!(scratch.read("handler"), "ran");
}
