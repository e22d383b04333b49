//! Tests that a model's verdict does not depend on the machine's speed, settings or toolchains.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use super::harness::{Run, Scratch, interlock_with, root};
use super::lasting_file::lasting_file;
use super::model_command::lines;

const RACE: &str = "use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
#[test]
fn counts() {
    let n = AtomicU32::new(0);
    let bump = || n.store(n.load(SeqCst) + 1, SeqCst);
    std::thread::scope(|scope| { scope.spawn(bump); bump() });
    assert_eq!(n.into_inner(), 2, \"lost update\");
}";

const LOCKS: &str = "#[test] fn locks() { drop(std::sync::Mutex::new(0).lock()) }";

const OVERLAY: [&str; 4] = ["model", "run", "--overlay", "--schedules=100"];

fn package(name: &str, source: &str, config: &str) -> Scratch {
    let scratch = Scratch::new(name);
    scratch.package(source).write(".cargo/config.toml", config);
    scratch
}

pub(super) fn script(scratch: &Scratch, name: &str, body: &str) {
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
    cargo.args(["test", "--no-run", "--target=host-tuple"]);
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
fn the_users_wrappers_run_and_a_changed_one_causes_a_new_build() {
    let source = format!("const _: () = assert!(cfg!(all(outer, inner)), \"not wrapped\");{RACE}");
    let config = "[build]\nrustc-wrapper = './outer'\nrustc-workspace-wrapper = './inner'";
    let scratch = package("machine-wrapped", &source, config);
    script(&scratch, "outer", r#"exec "$@" --cfg=outer"#);
    script(&scratch, "inner", r#"exec "$@" --cfg=inner"#);
    overlay(&scratch, &[]).assert_exit(1, "lost update");

    let variables = [("RUSTC_WRAPPER", Path::new("./inner"))];
    interlock_with(&scratch.0, &variables, &OVERLAY).assert_exit(101, "not wrapped");
}

#[test]
fn a_tokio_that_does_not_compile_with_its_patches_lets_tests_fail_but_not_pass() {
    let source = format!("{RACE}{LOCKS}");
    let scratch = package(
        "machine-unpatched",
        &source,
        "build.rustc-wrapper = './break'",
    );
    let tokio = "\n[dependencies.tokio]\nversion = '1'\nfeatures = ['rt']\n";
    let lock_file = std::fs::read(root().join("fixtures/twins/Cargo.lock")).unwrap();
    scratch
        .write("Cargo.toml", scratch.read("Cargo.toml") + tokio)
        .write("Cargo.lock", lock_file);
    script(
        &scratch,
        "break",
        r#"[[ $* != *--cfg=feature=?rt-multi-thread* ]] && exec "$@""#,
    );

    let cause = "it does not compile with the tool's instrumentation";
    overlay(&scratch, &["counts"])
        .assert_exit(1, "lost update")
        .assert_exit(1, cause);
    // This run compiles nothing.
    overlay(&scratch, &["locks"]).assert_exit(4, cause);
}

#[test]
fn the_locks_of_a_tokio_without_a_runtime_are_followed() {
    let source = "#[test]
fn locks_twice() {
    static LOCK: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());
    std::thread::spawn(|| (LOCK.try_lock(), LOCK.blocking_lock()));
    std::thread::sleep(std::time::Duration::from_secs(1));
}";
    let scratch = package("machine-sync-only", source, "");
    let tokio = "\n[dependencies.tokio]\nversion = '1'\nfeatures = ['sync']\n";
    let lock_file = std::fs::read(root().join("fixtures/twins/Cargo.lock")).unwrap();
    scratch
        .write("Cargo.toml", scratch.read("Cargo.toml") + tokio)
        .write("Cargo.lock", lock_file);
    overlay(&scratch, &[]).assert_exit(1, "deadlock");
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
    let mark = std::fs::read("mark").unwrap();
    std::fs::write("mark", "x").unwrap();
    assert!(!mark.is_empty(), "the first run");
    loop { std::hint::black_box(String::new()); }
}"#;
    let scratch = package("machine-slow", source, "");
    let _mark = lasting_file(&scratch.0.join("mark"));
    overlay(&scratch, &["--budget=2s"])
        .assert_exit(1, "the first run")
        .assert_exit(1, "no time to record the steps");
}

#[test]
fn a_project_with_an_old_compiler_builds_the_scheduler_with_another() {
    let scratch = package("machine-old", RACE, "");
    script(
        &scratch,
        "old",
        r#"[[ $1 == -*V ]] || exec rustc "$@"; rustc "$1" | sed '1s/.*/rustc 1.80.1/'"#,
    );
    let path = format!("{}:{}", scratch.0.display(), std::env::var("PATH").unwrap());
    let rustc = scratch.0.join("old");
    let cache = scratch.0.join("cache");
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
    .assert_exit(0, "ok. 1 passed");
}

#[test]
fn the_scheduler_builds_without_a_registry_and_in_spite_of_a_new_lint() {
    let scratch = package(
        "machine-offline",
        RACE,
        "net.offline = true\nbuild.rustc = './stricter'",
    );
    // To optimise the scheduler a second time would take a minute.
    script(
        &scratch,
        "stricter",
        r#"exec rustc "$@" -Dunsafe_code -Copt-level=0"#,
    );
    let home = scratch.0.join("home");
    let variables = ["CARGO_HOME", "INTERLOCK_SCHEDULER_DIR"].map(|name| (name, &*home));
    interlock_with(&scratch.0, &variables, &OVERLAY).assert_exit(1, "lost update");
}

#[test]
fn remapped_paths_and_a_configured_runner_change_no_step() {
    let config = format!(
        "build.rustflags = ['--remap-path-prefix', '/=/build', '--remap-path-prefix=src=x']\n\
         target.{}-unknown-linux-gnu.runner = 'nice'",
        std::env::consts::ARCH
    );
    overlay(&package("machine-remapped", RACE, &config), &[]).assert_exit(1, "╭─[src/lib.rs:5:");
}

/// With the mangling v0, a library's calls of `core` have the user's types in their names. The legacy
/// mangling has a few needless steps of its own, which stored replay tokens count.
#[test]
fn the_new_mangling_adds_no_steps_inside_libraries() {
    let source = "struct Job;
#[test]
fn sends() {
    let (sender, receiver) = std::sync::mpsc::channel();
    std::thread::spawn(move || sender.send(Job));
    receiver.recv().unwrap();
}";
    let n_executions = |name, config| {
        let run = package(name, source, config).run(&[
            "model",
            "run",
            "--overlay",
            "--preemptions=2",
            "--format=json",
        ]);
        let mut lines = lines(&run.assert_exit(0, "complete").out).into_iter();
        lines.find(|line| line["name"] == "sends").unwrap()["executions"]
            .as_u64()
            .unwrap()
    };
    let v0 = "build.rustflags = ['-Csymbol-mangling-version=v0']";
    assert!(n_executions("machine-v0", v0) <= n_executions("machine-default", ""));
}

#[test]
fn a_compiler_that_leaves_atomics_alone_fails_the_canary() {
    let scratch = package(
        "machine-blind",
        RACE,
        "build.rustflags = ['-Cllvm-args=-tsan-instrument-atomics=0']",
    );
    overlay(&scratch, &[]).assert_exit(4, "threads: a known race was missed");
    let run = scratch.run(&["test", "--explore", "--accept", "--executions=10"]);
    run.assert_exit(4, "no failure counts as accepted");
    assert!(!scratch.0.join("interlock-accepted.toml").exists());
}

#[test]
fn a_recorder_that_goes_blind_fails_its_canary_even_after_a_success() {
    let scratch = package(
        "machine-unrecorded",
        LOCKS,
        "target.'cfg(unix)'.runner = 'bash runner'",
    );
    let test =
        |variables: &[(&str, &Path)]| interlock_with(&scratch.0, variables, &["test", "--lib"]);
    script(&scratch, "runner", r#"exec "$@""#);
    test(&[]).assert_exit(0, "nothing found");

    let missed = "a deliberate lock-order bug with the locks of this compiler's `std` was missed";
    script(&scratch, "wrapper", r#"exec "${@/--extern=std=*/-g}""#);
    test(&[("RUSTC_WRAPPER", &scratch.0.join("wrapper"))]).assert_exit(4, missed);
    script(&scratch, "runner", r#"INTERLOCK_RECORD= exec "$@""#);
    test(&[]).assert_exit(4, missed);

    // The first success is still kept.
    script(&scratch, "runner", r#"[[ $1 != *canary* ]] && exec "$@""#);
    test(&[]).assert_exit(0, "nothing found");
}

#[test]
fn the_canaries_build_with_the_flags_that_the_workspace_builds_with() {
    let scratch = package(
        "machine-flags",
        RACE,
        "build.rustflags = ['-Clink-arg=@options']",
    );
    scratch
        .write("options", "-g")
        .write("src/main.rs", "fn main() {}");
    let run = overlay(&scratch, &[]);
    assert!(
        !run.assert_exit(1, "lost update").out.contains("self-test"),
        "{}",
        run.out
    );
    let flags = [("RUSTFLAGS", Path::new("-Cpanic=abort -Clink-arg=@options"))];
    interlock_with(&scratch.0, &flags, &["run"]).assert_exit(0, "nothing found");
}

#[test]
fn another_system_is_told_of_the_stand_ins_before_anything_is_built() {
    let scratch = package("machine-other", RACE, "build.rustc = './other'");
    script(
        &scratch,
        "other",
        r#"[[ $1 == -vV ]] && rustc -vV | sed 's/^host: .*/host: aarch64-apple-darwin/'"#,
    );
    scratch
        .run(&["model", "run", "--overlay", "--offline"])
        .assert_exit(101, "this run uses replacements")
        .assert_exit(101, "docker run");
}
