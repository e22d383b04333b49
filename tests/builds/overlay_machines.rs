//! Tests that a model's verdict does not depend on the machine's speed, settings or toolchains.

use std::os::unix::fs::PermissionsExt;
use std::process::Command;

use super::harness::{Run, Scratch, interlock_with};

const RACE: &str = "use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
#[test]
fn counts() {
    let n = AtomicU32::new(0);
    let bump = || n.store(n.load(SeqCst) + 1, SeqCst);
    std::thread::scope(|scope| { scope.spawn(bump); bump() });
    assert_eq!(n.into_inner(), 2, \"lost update\");
}";

const OVERLAY: [&str; 4] = ["model", "run", "--overlay", "--schedules=100"];

fn package(name: &str, source: &str, config: &str) -> Scratch {
    let scratch = Scratch::new(name);
    scratch.package(source).write(".cargo/config.toml", config);
    scratch
}

fn script(scratch: &Scratch, name: &str, body: &str) {
    scratch.write(name, format!("#!/bin/bash\n{body}\n"));
    std::fs::set_permissions(scratch.0.join(name), PermissionsExt::from_mode(0o755)).unwrap();
}

fn overlay(scratch: &Scratch, options: &[&str]) -> Run {
    scratch.run(&[&OVERLAY, options].concat())
}

#[test]
fn an_ordinary_build_in_the_build_directory_is_not_used() {
    let scratch = package("machine-build-dir", RACE, "build.build-dir = 'built'");
    let mut cargo = Command::new("cargo");
    cargo.args(["test", "--no-run", "--target=x86_64-unknown-linux-gnu"]);
    assert!(
        cargo
            .current_dir(&scratch.0)
            .output()
            .unwrap()
            .status
            .success()
    );
    overlay(&scratch, &[]).assert_exit(1, "lost update");
}

#[test]
fn a_build_without_instrumentation_does_not_pass() {
    let scratch = package(
        "machine-stripped",
        RACE,
        "build.rustc-workspace-wrapper = './strip'",
    );
    script(&scratch, "strip", r#"exec "${@/-Cpasses*/-g}""#);
    overlay(&scratch, &[]).assert_exit(4, "built without instrumentation");
}

#[test]
fn a_signal_to_the_own_process_arrives_in_every_execution() {
    let source = r#"static DONE: std::sync::OnceLock<()> = std::sync::OnceLock::new();
unsafe extern "C" {
    fn signal(number: i32, handler: extern "C" fn(i32)) -> usize;
    fn kill(process: u32, number: i32) -> i32;
}
extern "C" fn handle(_: i32) { DONE.get_or_init(|| ()); }
#[test]
fn stops() {
    const SIGUSR1: i32 = 10;
    unsafe { signal(SIGUSR1, handle) };
    std::thread::spawn(|| unsafe { kill(std::process::id(), SIGUSR1) });
    DONE.wait();
}"#;
    overlay(&package("machine-signal", source, ""), &[]).assert_exit(0, "sampled 100");
}

#[test]
fn a_failure_stands_if_there_is_no_time_to_repeat_it() {
    let source = r#"#[test]
fn slows_down() {
    assert!(std::fs::create_dir("mark").is_err(), "the first run");
    loop { std::hint::black_box(String::new()); }
}"#;
    overlay(&package("machine-slow", source, ""), &["--budget=2s"])
        .assert_exit(1, "the first run")
        .assert_exit(1, "no time to record the steps");
}

#[test]
fn a_project_with_an_old_compiler_builds_the_scheduler_with_another() {
    let scratch = package("machine-old", RACE, "");
    script(
        &scratch,
        "old",
        r#"[[ $1 == -V ]] && echo 'rustc 1.80.1' || exec rustc "$@""#,
    );
    let path = format!("{}:{}", scratch.0.display(), std::env::var("PATH").unwrap());
    let (rustc, cache) = (scratch.0.join("old"), scratch.0.join("cache"));
    let variables = [
        ("PATH", path.as_ref()),
        ("RUSTC", rustc.as_path()),
        ("INTERLOCK_SCHEDULER_DIR", &cache),
    ];
    let run = || interlock_with(&scratch.0, &variables, &OVERLAY);

    script(&scratch, "rustup", "");
    run().assert_exit(101, "needs Rust 1.88.0, and the project has 1.80.1");
    let rustup = r#"case $* in
toolchain*) printf 'a (default)\nb\n' ;;
which*\ a\ *) echo old ;;
which*) echo rustc ;;
*) echo "asked to $*" >&2; exit 1 ;;
esac"#;
    script(&scratch, "rustup", rustup);
    run().assert_exit(101, "asked to run b cargo build");
}

#[test]
fn the_configured_environment_is_set_without_the_overlay_too() {
    // Cargo gives the compiler the same variables, so `env!` has the right answers.
    let source = r#"#[test] fn reads() {
        macro_rules! same { ($($name:literal)*) => { $(assert_eq!(std::env::var($name).unwrap(), env!($name));)* } }
        same!("NEAR" "FAR" "KEPT" "FORCED" "RELATIVE" "MERGED");
    }"#;
    let near = "target.'cfg(all())'.runner = 'false'
        [env]
        NEAR = 'near'
        KEPT = 'near'
        FORCED = { value = 'near', force = true }
        MERGED.value = 'near'";
    let far = "[env]
        NEAR = 'far'
        FAR = 'far'
        RELATIVE = { value = 'far', relative = true }
        MERGED = { value = 'far', relative = true }";
    let scratch = package("machine-env", source, near);
    scratch.write("far/home/config.toml", far);
    let home = scratch.0.join("far/home");
    let inherited = ["CARGO_HOME", "KEPT", "FORCED"].map(|name| (name, &*home));
    interlock_with(
        &scratch.0,
        &inherited,
        &["model", "run", "--own-tests", "--lib"],
    )
    .assert_exit(0, "1 model as asked");
}
